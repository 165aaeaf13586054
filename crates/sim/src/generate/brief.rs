//! Plants faults of a few seconds at most, and compares them with the breaks that the pulse finds.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Duration;

use canary_insight::Insight;
use canary_insight::pulse::{Break, BreakKind};
use fastrand::Rng;

use super::case::{Case, Location};
use super::script::world;
use super::truth::name;
use crate::world::{Effect, HostId, Impairment, World};

/// The faults of each case, and the time from one to the next.
const FAULTS: (usize, u64) = (8, 20);
/// The share of the faults that must be found.
const FOUND_MIN: f64 = 0.9;
/// The error that the begin of a break may have.
const BEGIN_ERROR: u64 = 200;

#[derive(Debug)]
struct Planted {
    kind: BreakKind,
    location: Location,
    length: Duration,
    at_millis: u64,
}

/// Plays cases, and prints each miss and the scores. Returns whether they reach the goals. With
/// `length`, all faults are breaks of a host that last so long.
pub fn run(
    cases: impl Iterator<Item = Case>,
    length: Option<Duration>,
    out: &mut impl Write,
) -> io::Result<bool> {
    let (mut scores, mut wrong) = (BTreeMap::<_, [u32; 2]>::new(), 0);
    for case in cases {
        let (planted, mut found) = play(&case, length);
        let mut misses = Vec::new();
        for fault in planted {
            let is_found =
                found.extract_if(.., |found| fits(&case, &fault, found)).next().is_some();
            let [right, all] = scores.entry(fault.kind.as_str()).or_default();
            (*right, *all) = (*right + u32::from(is_found), *all + 1);
            // A partial break claims no location.
            found.retain(|of| of.kind != BreakKind::Partial || !is_at(&fault, of));
            misses.extend((!is_found).then(|| {
                format!(
                    "missed: {:?} at {:?} for {:?} ({})",
                    fault.kind, fault.location, fault.length, fault.at_millis
                )
            }));
        }
        wrong += found.len();
        misses
            .extend(found.iter().map(|of| format!("wrong: {} ({})", of.text, of.at.unix_millis())));
        if !misses.is_empty() {
            writeln!(out, "{}\n  {}", misses.join("\n"), case.clone().healthy())?;
            writeln!(out, "  replay: canary-sim --generate 1 --seed {} --brief", case.seed)?;
        }
    }
    scores
        .iter()
        .try_for_each(|(kind, [right, all])| writeln!(out, "{kind}: {right} of {all} found"))?;
    writeln!(out, "wrong or false: {wrong}")?;
    let [right, all] =
        [0, 1].map(|index| scores.values().map(|of| f64::from(of[index])).sum::<f64>());
    Ok(wrong == 0 && right >= FOUND_MIN * all)
}

fn play(case: &Case, fixed: Option<Duration>) -> (Vec<Planted>, Vec<Break>) {
    let (mut rng, mut insight) = (Rng::with_seed(case.seed), Insight::new());
    let mut world = world(case, &mut rng);
    let mut watch = |world: &mut World, seconds: u64| {
        for _ in 0..seconds {
            world.run(Duration::from_secs(1));
            world.snapshot(HostId(0)).map(|snapshot| insight.observe(&snapshot));
        }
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
    (planted, insight.pulse().breaks.iter().map(|found| Break::clone(found)).collect())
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
