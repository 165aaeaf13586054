//! Plants faults of a few seconds at most, and compares them with the breaks that the pulse finds.

use std::time::Duration;

use canary_insight::pulse::{Break, BreakKind};
use fastrand::Rng;

use super::case::{Case, Location};
use super::script::world;
use super::truth::name;
use crate::bots::Bots;
use crate::trial::{Detail, Form, Outcome, Score, Trial};
use crate::world::{Effect, HostId, Impairment, World};

/// The faults of each case, and the time from one to the next.
const FAULTS: (usize, u64) = (8, 20);
/// In a larger mesh, only the first so many hosts run a whole bot.
const BOTS_MAX: usize = 20;
/// The error that the begin of a break may have.
const BEGIN_ERROR: u64 = 200;

struct Planted {
    kind: BreakKind,
    location: Location,
    length: Duration,
    at_millis: u64,
}

/// The scores of short faults.
pub fn scores() -> Vec<Score> {
    vec![
        Score::new("found", Form::Share, "interruptions, freezes and dropped connections found")
            .at_least(90.0),
        Score::new("wrong", Form::Count, "wrong or false findings").at_most(0.0),
    ]
}

/// The mesh of a case, with short faults in place of its own.
#[derive(Clone, Debug)]
pub struct ShortFaults {
    /// The mesh.
    pub case: Case,
    /// If it is given, all faults are breaks of a host that last so long.
    pub length: Option<Duration>,
}

impl Trial for ShortFaults {
    fn replay(&self) -> String {
        let arguments = format!("--generate 1 --seed {} --brief", self.case.seed);
        let Some(length) = self.length else { return arguments };
        format!("{arguments} --length {}ms --nodes {}", length.as_millis(), self.case.hosts())
    }

    fn play(&self, _: Detail) -> Outcome {
        let (planted, mut found) = play(&self.case, self.length);
        let title = self.case.clone().healthy().to_string();
        let mut outcome = Outcome { title, ..Outcome::default() };
        outcome.script.extend(found.iter().map(describe));
        for fault in planted {
            let fitting = found.extract_if(.., |found| fits(&self.case, &fault, found)).next();
            outcome.tally.add("found", fitting.is_some());
            if fitting.is_none() {
                let Planted { kind, location, length, at_millis } = fault;
                let text = format!("{kind:?} at {location:?} for {length:?} ({at_millis})");
                outcome.misses.push(text);
            }
            // A partial break claims no location.
            found.retain(|of| of.kind != BreakKind::Partial || !is_at(&fault, of));
        }
        outcome.tally.count("wrong", found.len());
        outcome.misses.extend(found.iter().map(|of| format!("wrong: {}", describe(of))));
        outcome
    }
}

fn describe(found: &Break) -> String {
    format!("{} ({})", found.text, found.at.unix_millis())
}

fn play(case: &Case, fixed: Option<Duration>) -> (Vec<Planted>, Vec<Break>) {
    let mut rng = Rng::with_seed(case.seed);
    let mut world = world(case, &mut rng);
    let mut bots = Bots::with_chat();
    world.ids().take(BOTS_MAX).for_each(|host| bots.attach(&world, host));
    let mut watch = |world: &mut World, seconds: u64| {
        (0..seconds).for_each(|_| bots.run_second(world));
    };
    watch(&mut world, 30 + case.hosts() as u64 / 40);
    let mut planted = Vec::new();
    for _ in 0..FAULTS.0 {
        use BreakKind::*;
        let host = rng.usize(..case.hosts());
        let location = [Location::Host(host), Location::Uplink(case.sites[host].0)][rng.usize(..2)];
        let millis = |least: f64, rng: &mut Rng| {
            Duration::from_millis((least * 10_f64.powf(rng.f64())) as u64)
        };
        let (kind, location, length) = match (fixed, rng.u8(..6)) {
            (Some(length), _) => (Stalled, Location::Host(host), length),
            (_, 0) => (ProcessPaused, Location::Host(host), millis(500.0, &mut rng)),
            (_, 1) => (MachinePaused, Location::Host(host), millis(500.0, &mut rng)),
            (_, 2) => (Cut, location, Duration::ZERO),
            _ => (Stalled, location, millis(200.0, &mut rng)),
        };
        world.run(Duration::from_millis(rng.u64(..100)));
        planted.push(Planted { kind, location, length, at_millis: world.wall().unix_millis() });
        if matches!(kind, Stalled | MachinePaused) {
            let sites = 0..case.sites.len();
            let row = |from| sites.clone().map(|to| case.covers(location, from, to)).collect();
            let packets = sites.clone().map(row).collect();
            world.impair(vec![Impairment { packets, effect: Effect::Drop(1.0), share: 1.0 }]);
        }
        match kind {
            Cut => world.forget_connections(|from, to| case.covers(location, from.0, to.0)),
            Stalled => {}
            _ => world.pause(HostId(host)),
        }
        world.run(length);
        world.impair(Vec::new());
        world.resume(HostId(host));
        watch(&mut world, fixed.map_or(FAULTS.1, |length| 2 + 2 * length.as_secs()));
    }
    let interval = world.snapshot(HostId(0)).map_or(0, |of| of.publish_interval.as_secs());
    watch(&mut world, 2 * interval);
    let pulse = &bots.observation(HostId(0)).expect("the first bot runs").main.pulse;
    (planted, pulse.breaks.iter().map(|found| Break::clone(found)).collect())
}

fn is_at(fault: &Planted, found: &Break) -> bool {
    found.at.unix_millis().abs_diff(fault.at_millis) <= BEGIN_ERROR
}

/// Whether a break has the kind, the time and the pairs of a fault.
fn fits(case: &Case, fault: &Planted, found: &Break) -> bool {
    let is_named = |host| found.location.nodes().iter().any(|of| of.as_str() == name(host));
    let agrees = |host| case.covers(fault.location, 0, host) == (is_named(0) != is_named(host));
    found.kind == fault.kind
        && is_at(fault, found)
        && (case.hosts() == 2 || (0..case.hosts()).all(agrees))
}
