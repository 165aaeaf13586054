//! Tests the diagnosis: breaks something in a settled mesh, and compares the incidents that
//! whole bots report with the real fault.
//!
//! A test run is right if every observer names the culprit in time, and no observer names anything
//! else.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::{Config, Labels, NodeName};
use canary_insight::{Change, Confidence, Culprit, IncidentState};
use fastrand::Rng;

use self::wording::Wording;
use crate::bots::Bots;
use crate::invariant;
use crate::world::{Clock, HostId, Link, World};

mod expect;
mod faults;
mod service_check;
mod trial;
mod wording;

pub use expect::{Expect, Fault};
pub use faults::ALL;
pub use service_check::ten_checks;
pub use trial::{NamedFault, scores};

/// All faults: those of the mesh, then those of services outside it.
pub fn all() -> impl Iterator<Item = &'static Fault> {
    ALL.iter().chain(service_check::ALL)
}

/// The longest time from the detection of a fault until an incident names its culprit.
const NAMED_WITHIN: Duration = Duration::from_secs(15);
/// The most observers in a mesh of more than twenty. The bots that the fault affects are added to
/// them.
const OBSERVERS_MAX: usize = 12;

/// The culprit of a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Blame {
    /// A node.
    Node(HostId),
    /// The path between two hosts, in one direction or both.
    Path(HostId, HostId),
    /// The paths between two groups.
    Groups(Vec<HostId>, Vec<HostId>),
    /// Several hosts.
    Nodes(Vec<HostId>),
    /// Services outside the mesh, by the texts of their checks. An incident may begin with one of
    /// them.
    Service(String),
}

/// A mesh to break.
#[derive(Debug)]
pub struct Mesh {
    /// The world.
    pub world: World,
    /// The random numbers for the fault.
    pub rng: Rng,
    /// The zone of each host, whether or not it has a label.
    pub zones: Vec<usize>,
    labelled: bool,
    bots: Bots,
    observers: Vec<Observer>,
    /// All changes of incidents that the observers reported.
    claims: Vec<Claim>,
    wording: Wording,
}

/// A host that runs a whole bot.
#[derive(Debug)]
struct Observer {
    host: HostId,
    /// The number of the process whose incidents count.
    run: u64,
    /// The latest event that was read.
    sequence: u64,
}

#[derive(Clone, Debug)]
struct Claim {
    observer: HostId,
    at: Duration,
    change: Change,
    incident: std::sync::Arc<IncidentState>,
}

/// The result of one test run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// Observers that could have named the culprit.
    pub observers: usize,
    /// For observers that named the culprit: how long each one took, shortest first.
    pub named: Vec<Duration>,
    /// Other incidents that were reported, with the number of observers and the greatest
    /// confidence.
    pub wrong: Vec<(String, usize, Confidence)>,
    /// Whether two observers on one side gave different ids to the same incident.
    pub disagree: bool,
    /// Incidents that were still open two minutes after the repair.
    pub left_open: usize,
    /// For right incidents that were open at the repair: how long after it each one was closed,
    /// shortest first.
    pub closed: Vec<Duration>,
    /// How many culprits all observers together should have named.
    pub expected: usize,
    /// The longest time that this may take.
    pub bound: Duration,
    /// All changes of incidents, in order.
    pub log: Vec<String>,
}

impl Outcome {
    /// Whether all observers named the right culprit in time and nothing else, and closed every
    /// incident after the repair.
    pub fn is_right(&self) -> bool {
        let in_time = self.named.iter().filter(|taken| **taken <= self.bound).count();
        self.wrong.is_empty() && in_time >= self.expected && self.left_open == 0
    }

    /// Whether an observer blamed a wrong culprit with high confidence.
    pub fn is_misleading(&self) -> bool {
        self.wrong.iter().any(|(.., confidence)| *confidence == Confidence::High)
    }
}

impl Mesh {
    fn new(nodes: usize, seed: u64, labelled: bool, fault: &Fault) -> Self {
        let rng = Rng::with_seed(seed ^ 0x1d5e_c7ed);
        let mut world = World::new(seed, (fault.config)(), Link::default());
        let zone_count = if nodes < 8 { 2 } else { 4 };
        let zones: Vec<_> = (0..nodes).map(|index| index * zone_count / nodes).collect();
        world.add_routers(&zones, seed);
        if fault.has_pulse {
            world.start_pulses(seed);
        }
        for (index, zone) in zones.iter().enumerate() {
            let seeds: Vec<_> = (0..index.min(3)).map(HostId).collect();
            let id =
                world.add_labelled(&format!("bot-{index:03}"), labels(*zone, labelled), &seeds);
            world.set_clock(id, Clock { ahead_micros: 0, drift_ppm: 0 });
        }
        Self {
            world,
            rng,
            zones,
            labelled,
            bots: Bots::with_chat(),
            observers: Vec::new(),
            claims: Vec::new(),
            wording: Wording::default(),
        }
    }

    /// Adds another bot.
    pub fn join(&mut self, index: usize) {
        let zone = self.zones.last().copied().unwrap_or_default();
        self.zones.push(zone);
        let id = self.world.add_labelled(
            &format!("bot-{index:03}"),
            labels(zone, self.labelled),
            &[HostId(0), HostId(1), HostId(2)],
        );
        self.world.set_clock(id, Clock { ahead_micros: 0, drift_ppm: 0 });
    }

    /// A random host at which no other bot joins, so that the remaining bots find each other again.
    pub fn any(&mut self) -> HostId {
        HostId(self.rng.usize(3..self.zones.len()))
    }

    /// A random host that is not one of these.
    pub fn any_but(&mut self, not: &[HostId]) -> HostId {
        loop {
            let id = HostId(self.rng.usize(..self.zones.len()));
            if !not.contains(&id) {
                return id;
            }
        }
    }

    /// All hosts of a zone.
    pub fn zone(&self, zone: usize) -> Vec<HostId> {
        self.zones
            .iter()
            .enumerate()
            .filter(|(_, of)| **of == zone)
            .map(|(index, _)| HostId(index))
            .collect()
    }

    /// All hosts but these.
    pub fn all_but(&self, not: &[HostId]) -> Vec<HostId> {
        (0..self.zones.len()).map(HostId).filter(|id| !not.contains(id)).collect()
    }

    /// Runs the simulation, and observes at the pace of real bots.
    pub fn run(&mut self, duration: Duration) {
        let end = self.world.elapsed() + duration;
        while self.world.elapsed() < end {
            self.world.run(Duration::from_secs(1).min(end - self.world.elapsed()));
            self.observe();
        }
    }

    fn observe(&mut self) {
        self.observers.iter().for_each(|observer| self.bots.attach(&self.world, observer.host));
        self.bots.observe(&mut self.world);
        let at = self.world.elapsed();
        for Observer { host, run, sequence } in &mut self.observers {
            let runs = self.world.runs_freely(*host) && self.world.run_of(*host) == *run;
            let Some(assessment) = self.bots.assessment(*host).filter(|_| runs) else { continue };
            assessment.open.iter().for_each(|incident| self.wording.add(*host, incident));
            for event in assessment.events.iter().filter(|event| event.sequence > *sequence) {
                self.claims.push(Claim {
                    observer: *host,
                    at,
                    change: event.change,
                    incident: event.incident.clone(),
                });
            }
            *sequence = assessment.events.last().map_or(*sequence, |event| event.sequence);
        }
    }

    /// Chooses the observers: all bots of a small mesh, or some bots of a large one and those that
    /// the fault affects.
    fn choose_observers(&mut self, concerned: &[HostId]) {
        let mut all: Vec<_> = self.world.running().collect();
        if all.len() > 20 {
            self.rng.shuffle(&mut all);
            all.truncate(OBSERVERS_MAX);
            all.extend(concerned);
            all.sort_unstable();
            all.dedup();
        }
        self.observers = all
            .into_iter()
            .map(|host| Observer { host, run: self.world.run_of(host), sequence: 0 })
            .collect();
    }

    /// Observers whose process has not restarted, and runs freely.
    fn watching(&self) -> Vec<HostId> {
        let runs =
            |id: HostId, run: u64| self.world.runs_freely(id) && self.world.run_of(id) == run;
        self.observers.iter().filter(|of| runs(of.host, of.run)).map(|of| of.host).collect()
    }

    fn name(&self, id: HostId) -> NodeName {
        self.world.name(id).clone()
    }

    fn is_blamed(&self, blame: &Blame, incident: &IncidentState, expect: &Expect) -> bool {
        let is_node = |(blame, _): &(Blame, _)| {
            if let Blame::Node(id) = blame { Some(self.name(*id)) } else { None }
        };
        let down: BTreeSet<_> = expect.blames.iter().filter_map(is_node).collect();
        let names = |ids: &[HostId]| ids.iter().map(|id| self.name(*id)).collect::<BTreeSet<_>>();
        match (blame, &incident.culprit) {
            (Blame::Node(id), Culprit::Node(name)) => *name == self.name(*id),
            (Blame::Nodes(ids), Culprit::Nodes(group)) => names(ids).iter().eq(&group.nodes),
            (Blame::Service(checks), Culprit::Target(blamed)) => checks.contains(blamed.as_str()),
            (Blame::Path(a, b), Culprit::Path { source, target, .. }) => {
                names(&[*a, *b]) == BTreeSet::from([source.clone(), target.clone()])
            }
            (Blame::Groups(a, b), Culprit::Groups { from, to, .. }) => {
                let (one, other): (BTreeSet<_>, BTreeSet<_>) =
                    (from.nodes.iter().cloned().collect(), to.nodes.iter().cloned().collect());
                let (a, b) = (names(a), names(b));
                // For other nodes that are down, no observer can know on which side they are.
                let is = |seen: &BTreeSet<NodeName>, is: &BTreeSet<NodeName>| {
                    seen.symmetric_difference(is).all(|name| down.contains(name))
                };
                (is(&one, &a) && is(&other, &b)) || (is(&one, &b) && is(&other, &a))
            }
            // A group of one is a node, and two groups of one are a path.
            (Blame::Groups(a, b), Culprit::Node(name)) => {
                [a, b].iter().any(|side| side.len() == 1 && names(side).contains(name))
            }
            _ => false,
        }
    }
}

fn labels(zone: usize, labelled: bool) -> Labels {
    let label = || ("zone".to_owned(), char::from(b'a' + zone as u8).to_string());
    Labels::new(labelled.then(label)).expect("labels of a play are valid")
}

/// Tests faults, each in a settled mesh.
#[derive(Debug)]
pub struct Scorer {
    nodes: usize,
    seed: u64,
    labelled: bool,
}

impl Scorer {
    /// Uses meshes of this many nodes. If `labelled` is set, each node has a label with its zone.
    pub fn new(nodes: usize, seed: u64, labelled: bool) -> Self {
        Self { nodes, seed, labelled }
    }

    /// Tests one fault; `None` if it makes no sense in a mesh of this size.
    pub fn play(&self, fault: &Fault) -> Option<Outcome> {
        fault.fits(self.nodes).then(|| {
            let config = (fault.config)();
            play(&mut Mesh::settled(self.nodes, self.seed, self.labelled, fault), fault, &config)
        })
    }
}

/// How often each pair is measured.
fn pair_interval(nodes: usize, config: &Config) -> Duration {
    config.probe_interval.max(Duration::from_secs_f64(nodes as f64 / config.probe_rate_max))
}

impl Mesh {
    fn settled(nodes: usize, seed: u64, labelled: bool, fault: &Fault) -> Self {
        let mut mesh = Self::new(nodes, seed, labelled, fault);
        let pair_interval = pair_interval(nodes, &(fault.config)());
        mesh.world.run_until(Duration::from_secs(60) + pair_interval * 4, invariant::all_know_all);
        mesh.world.run(pair_interval * 2 + Duration::from_secs(10));
        mesh
    }
}

fn play(mesh: &mut Mesh, fault: &Fault, config: &Config) -> Outcome {
    let pair_interval = pair_interval(mesh.zones.len(), config);
    let mut expect = Expect::default();
    (fault.choose)(mesh, &mut expect);
    mesh.choose_observers(&expect.watched());
    // The bots must learn the baseline values before they can detect a change.
    let published = mesh.world.publish_interval();
    mesh.run(if fault.needs_warmth { published * 10 } else { Duration::from_secs(12) });
    let begun = mesh.world.elapsed();
    (fault.act)(mesh, &mut expect);
    let acted = mesh.world.elapsed();
    // If a pair times out, this is known after its turn and the timeout of the attempt. If a pair
    // is slower than usual, this must have been published three times.
    let detected = if fault.needs_warmth {
        published * 3
    } else {
        pair_interval * fault.turns + config.probe_timeout
    };
    let bound = NAMED_WITHIN + detected;
    let bound = bound + if fault.causes > 1 { acted - begun } else { Duration::ZERO };
    mesh.run(
        (bound + Duration::from_secs(5)).saturating_sub(acted - begun).max(Duration::from_secs(5)),
    );
    let watching = mesh.watching();
    let missing = mesh.wording.missing(&expect, &watching);
    let repaired = mesh.world.elapsed();
    (fault.repair)(mesh, &mut expect);
    mesh.run(if fault.needs_warmth {
        published * 10 + Duration::from_secs(60)
    } else {
        Duration::from_secs(130) + pair_interval * 2
    });
    let (named, agree) = named(mesh, &expect, begun, &watching);
    let expected = expect
        .blames
        .iter()
        .map(|(blame, _)| watching.iter().filter(|id| expect.can_name(**id, blame)).count())
        .sum();
    let wrong = [wrong(mesh, &expect), mesh.wording.untrue(&expect), missing].concat();
    Outcome {
        observers: watching.len(),
        named,
        wrong,
        disagree: !agree,
        left_open: open_at_end(mesh),
        closed: closed(mesh, repaired),
        expected,
        bound,
        log: log(mesh, begun),
    }
}

fn log(mesh: &Mesh, begun: Duration) -> Vec<String> {
    let line = |claim: &Claim| {
        let at = claim.at.as_secs_f64() - begun.as_secs_f64();
        let (by, change, incident) =
            (mesh.world.name(claim.observer), claim.change.as_str(), &claim.incident);
        let confidence = incident.confidence.as_str();
        format!(
            "{at:6.1} s  {by} {change} {} {} ({confidence}): {} {}",
            incident.kind_name(),
            incident.culprit,
            incident.text.summary,
            incident.text.evidence.join("; ")
        )
    };
    mesh.claims.iter().map(line).chain(mesh.wording.texts()).collect()
}

/// When the observers named the expected culprits, and whether they gave each one a single id.
fn named(
    mesh: &Mesh,
    expect: &Expect,
    begun: Duration,
    watching: &[HostId],
) -> (Vec<Duration>, bool) {
    let mut named = Vec::new();
    let mut agree = true;
    for (blame, kinds) in &expect.blames {
        let mut ids = BTreeSet::new();
        for observer in watching.iter().filter(|observer| expect.can_name(**observer, blame)) {
            let right = mesh.claims.iter().find(|claim| {
                claim.observer == *observer
                    && claim.at > begun
                    && claim.change != Change::Closed
                    && expect::allows(kinds, claim.incident.kind)
                    && mesh.is_blamed(blame, &claim.incident, expect)
            });
            if let Some(claim) = right {
                named.push(claim.at - begun);
                ids.insert(claim.incident.id);
            }
        }
        agree &= ids.len() <= 1;
    }
    named.sort_unstable();
    (named, agree)
}

fn wrong(mesh: &Mesh, expect: &Expect) -> Vec<(String, usize, Confidence)> {
    let mut wrong: Vec<(String, BTreeSet<HostId>, Confidence)> = Vec::new();
    for claim in mesh.claims.iter().filter(|claim| claim.change != Change::Closed) {
        let said = expect.blames.iter().chain(&expect.also);
        if said.into_iter().any(|(blame, kinds)| {
            expect::allows(kinds, claim.incident.kind)
                && mesh.is_blamed(blame, &claim.incident, expect)
        }) {
            continue;
        }
        let what = format!("{} {}", claim.incident.kind_name(), claim.incident.culprit);
        match wrong.iter_mut().find(|(known, ..)| *known == what) {
            Some((_, by, confidence)) => {
                by.insert(claim.observer);
                *confidence = (*confidence).max(claim.incident.confidence);
            }
            None => wrong.push((what, BTreeSet::from([claim.observer]), claim.incident.confidence)),
        }
    }
    wrong.into_iter().map(|(what, by, confidence)| (what, by.len(), confidence)).collect()
}

/// How long incidents that were open at the repair remained open.
fn closed(mesh: &Mesh, repaired: Duration) -> Vec<Duration> {
    let is_of_before = |closed: &Claim| {
        let same = |claim: &&Claim| {
            claim.observer == closed.observer && claim.incident.id == closed.incident.id
        };
        let before = mesh.claims.iter().filter(same).take_while(|claim| claim.at <= repaired);
        before.last().is_some_and(|claim| claim.change != Change::Closed)
    };
    let closed = mesh.claims.iter().filter(|claim| claim.change == Change::Closed);
    let closed = closed.filter(|claim| claim.at > repaired && is_of_before(claim));
    let mut first = std::collections::BTreeMap::new();
    for claim in closed {
        first.entry((claim.observer, claim.incident.id)).or_insert(claim.at - repaired);
    }
    let mut taken: Vec<_> = first.into_values().collect();
    taken.sort_unstable();
    taken
}

fn open_at_end(mesh: &Mesh) -> usize {
    let mut open = BTreeSet::new();
    for claim in &mesh.claims {
        let key = (claim.observer, claim.incident.id);
        if claim.change == Change::Closed {
            open.remove(&key)
        } else {
            open.insert(key)
        };
    }
    let watching = mesh.watching();
    open.into_iter().filter(|(observer, _)| watching.contains(observer)).count()
}
