//! Delays or loses packets in one direction, and checks the direction that incidents name. Every
//! host has a clock with its own origin and drift. Only the direction counts here: whether the
//! culprit is exact is the subject of `insight.rs`.

use std::time::Duration;

use canary_core::{Config, Labels};
use canary_insight::Insight;
use canary_sim::{Clock, HostId, Link, OneWay, World};
use fastrand::Rng;

const DELAY: OneWay = OneWay { delay: Duration::from_millis(10), loss: 0.0 };
const LOSS: OneWay = OneWay { delay: Duration::ZERO, loss: 0.15 };
const LOW_LOSS: OneWay = OneWay { delay: Duration::ZERO, loss: 0.03 };
/// The bots learn the baseline latencies in this time.
const WARM_UP: Duration = Duration::from_secs(75);
/// A quarter of the hosts is in zone `b`, all others are in zone `a`.
const ZONE_PARTS: usize = 4;

#[derive(Clone, Copy, Debug)]
enum Location {
    Path,
    Node,
    Zone,
}

/// A fault in one direction.
#[derive(Clone, Copy, Debug)]
struct Case {
    /// Its name in tables.
    name: &'static str,
    fault: OneWay,
    location: Location,
    /// For how long it is watched.
    seconds: u32,
}

/// All cases. A single path, or a low loss, needs minutes to lose enough packets.
const CASES: [Case; 8] = [
    Case { name: "delay, path", fault: DELAY, location: Location::Path, seconds: 120 },
    Case { name: "delay, node", fault: DELAY, location: Location::Node, seconds: 120 },
    Case { name: "delay, zone", fault: DELAY, location: Location::Zone, seconds: 120 },
    Case { name: "loss, path", fault: LOSS, location: Location::Path, seconds: 420 },
    Case { name: "loss, node", fault: LOSS, location: Location::Node, seconds: 120 },
    Case { name: "loss, zone", fault: LOSS, location: Location::Zone, seconds: 120 },
    Case { name: "3% loss, node", fault: LOW_LOSS, location: Location::Node, seconds: 420 },
    Case { name: "3% loss, zone", fault: LOW_LOSS, location: Location::Zone, seconds: 420 },
];

/// The direction that incidents named.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Named {
    /// All observers named the direction after this many seconds, and still did in the end.
    Right(u32),
    /// In the end, some observer had an incident without a direction.
    Nothing,
    /// In the end, some observer had no incident.
    NoIncident,
    /// An observer named the other direction at some time, in this summary.
    Wrong(String),
}

fn mesh(nodes: usize, seed: u64, rng: &mut Rng) -> World {
    let mut world = World::new(seed, Config::default(), Link::default());
    for index in 0..nodes {
        let zone = if index < nodes / ZONE_PARTS { "b" } else { "a" };
        let labels =
            Labels::new([("zone".to_owned(), zone.to_owned())]).expect("the label is valid");
        let seeds = world.seeds_of(HostId(index));
        let id = world.add_labelled(&format!("bot-{index:03}"), labels, &seeds);
        world.set_clock(id, Clock { ahead_micros: rng.u32(..), drift_ppm: rng.i32(-100..=100) });
    }
    world.run(WARM_UP);
    world
}

/// Whether a summary names the direction from the first side, which has one of these names. `None`
/// if it names no direction.
fn is_from_first(summary: &str, first: &[String]) -> Option<bool> {
    let openings = ["packets from ", "packets to "];
    let (opening, rest) =
        openings.into_iter().find_map(|opening| Some((opening, summary.split_once(opening)?.1)))?;
    // Without a known direction, "from" shows which side measures.
    let has_direction = summary.contains(" are delayed, ") || summary.contains(" have been lost");
    if !has_direction || rest.starts_with("and from ") {
        return None;
    }
    // Some nodes of a zone, as in `2 nodes (a, b)`, are on the side of that zone.
    let is_count = rest.starts_with(|first: char| first.is_ascii_digit());
    let rest = rest.split_once('(').filter(|_| is_count).map_or(rest, |(_, names)| names);
    let is_first = first.iter().any(|name| rest.starts_with(name));
    Some(is_first == opening.ends_with("from "))
}

/// Breaks the direction from the first side to the second one, or the opposite one for odd seeds.
///
/// # Panics
///
/// If there are fewer than four nodes.
fn run(Case { fault, location, seconds, .. }: Case, nodes: usize, seed: u64) -> Named {
    let mut rng = Rng::with_seed(seed);
    let mut world = mesh(nodes, seed, &mut rng);
    let (one, zone) = (rng.usize(..nodes), nodes / ZONE_PARTS);
    let (first, second): (Vec<_>, Vec<_>) = match location {
        Location::Path => (vec![one], vec![(one + rng.usize(1..nodes)) % nodes]),
        Location::Node => (0..nodes).partition(|host| *host == one),
        Location::Zone => (0..nodes).partition(|host| *host >= zone),
    };
    let names = first.iter().map(|host| world.name(HostId(*host)).to_string());
    let zone_name = matches!(location, Location::Zone).then(|| "zone a".to_owned());
    let names: Vec<_> = names.chain(zone_name).collect();
    let is_outbound = seed.is_multiple_of(2);
    let (senders, receivers) = if is_outbound { (&first, &second) } else { (&second, &first) };
    for (from, to) in senders.iter().flat_map(|from| receivers.iter().map(move |to| (from, to))) {
        world.set_one_way(HostId(*from), HostId(*to), Some(fault));
    }
    let mut observers =
        [first[0], second[0], rng.usize(..nodes)].map(|host| (HostId(host), Insight::new()));
    let (mut named_after, mut is_named, mut is_open) = (None, false, false);
    for second in 1..=seconds {
        world.run(Duration::from_secs(1));
        (is_named, is_open) = (true, true);
        for (id, insight) in &mut observers {
            let report = insight.assess(&world.snapshot(*id).expect("no bot ends"));
            let mut is_right = false;
            for incident in &report.open {
                match is_from_first(&incident.text.summary, &names) {
                    Some(is_from_first) if is_from_first == is_outbound => is_right = true,
                    Some(_) => return Named::Wrong(incident.text.summary.clone()),
                    None => {}
                }
            }
            is_named &= is_right;
            is_open &= !report.open.is_empty();
        }
        named_after = named_after.or(is_named.then_some(second));
    }
    let unnamed = if is_open { Named::Nothing } else { Named::NoIncident };
    named_after.filter(|_| is_named).map_or(unnamed, Named::Right)
}

#[test]
fn the_direction_of_delay_and_of_loss_is_named_although_clocks_drift() {
    for (case, seed) in CASES.into_iter().flat_map(|case| [(case, 1), (case, 2)]) {
        let named = run(case, 8, seed);
        assert!(matches!(named, Named::Right(_)), "{}, seed {seed}: {named:?}", case.name);
    }
}
