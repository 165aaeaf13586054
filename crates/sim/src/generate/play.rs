//! Plays a case with whole bots, and records their incidents, their messages and their history.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fastrand::Rng;

use super::case::{Case, Location};
use super::observer::{IncidentKey, Observer};
use super::past::Past;
use super::script::Script;
use crate::bots::{Behaviour, Bots, Message, Pager};
use crate::trial::Detail;
use crate::world::{HostId, World};

/// In a larger mesh, only so many hosts of each side run a whole bot, and the others only its core.
/// The cost of the diagnosis grows with the cube of their number.
const BOTS_MAX: usize = 20;

/// All that the bots of one case have reported, sent and recorded.
#[derive(Debug)]
pub(super) struct Played {
    /// Up to two bots of the largest side. There is at least one.
    pub(super) observers: Vec<Observer>,
    pub(super) messages: Vec<Message>,
    /// The incidents of all bots whose place another one has taken.
    pub(super) replaced: BTreeSet<IncidentKey>,
    pub(super) past: Past,
    pub(super) warm_up: Duration,
    pub(super) watched: Duration,
}

impl Played {
    /// All bots reach the receiver, whatever the fault is.
    pub(super) fn play(case: &Case, detail: Detail) -> Self {
        let mut rng = Rng::with_seed(case.seed);
        let mut script = Script::new(case, &mut rng);
        let bystanders = choose_bystanders(case, &mut rng);
        // Each side is scored by its own messages, so lone bots must not take turns as for a chat.
        let mut bots = Bots::new(vec![Pager::new(0, Behaviour::IgnoresOpen)]);
        let mut observers = BTreeMap::new();
        let mut replaced = BTreeSet::new();
        let mut past = Past::new(case);
        loop {
            for host in script.world.running().filter(|host| !bystanders.contains(host)) {
                bots.attach(&script.world, host);
            }
            bots.run_second(&mut script.world);
            past.observe(&script.world, script.at());
            let mut has_open_incident = false;
            for host in script.world.running() {
                let Some(observation) = bots.observation(host) else { continue };
                let observer = observers.entry(host).or_insert_with(|| Observer::new(host, detail));
                observer.observe(&observation.main, script.world.run_of(host), script.at());
                let assessment = &observation.main.assessment;
                has_open_incident |= !assessment.open.is_empty();
                let closed = assessment.closed.iter().filter(|incident| incident.is_replaced);
                replaced.extend(closed.map(|incident| IncidentKey::new(host, incident)));
            }
            if script.is_over(has_open_incident) {
                break;
            }
            script.change(&mut rng);
        }
        let watched = script.world.elapsed();
        Self {
            observers: choose_observers(case, observers, &script.world, &mut rng),
            messages: bots.pagers.swap_remove(0).messages,
            replaced,
            past,
            warm_up: watched - script.at(),
            watched,
        }
    }
}

/// The hosts of each side that run only a core.
fn choose_bystanders(case: &Case, rng: &mut Rng) -> BTreeSet<HostId> {
    let mut bystanders = BTreeSet::new();
    for mut hosts in case.sides() {
        rng.shuffle(&mut hosts);
        bystanders.extend(hosts.into_iter().skip(BOTS_MAX).map(HostId));
    }
    bystanders
}

/// Prefers bots that have run all the time, and then those without a fault of their own. Their
/// incidents play no part in the choice.
fn choose_observers(
    case: &Case,
    mut all: BTreeMap<HostId, Observer>,
    world: &World,
    rng: &mut Rng,
) -> Vec<Observer> {
    let side = case.sides().swap_remove(0);
    let mut observers: Vec<_> = side.iter().filter_map(|host| all.remove(&HostId(*host))).collect();
    rng.shuffle(&mut observers);
    observers.sort_by_key(|observer| {
        let own = Location::Host(observer.host.0);
        let has_fault = case.faults.iter().any(|fault| fault.location == own);
        (world.run_of(observer.host), has_fault)
    });
    observers.truncate(2);
    observers
}
