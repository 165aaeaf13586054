//! Incidents name the way, the link and the hop of a fault, with real routers in network namespaces.
//!
//! This needs root, iproute2 and iptables. Otherwise the test is skipped. `CANARY_TEST_RUNS=40` tests
//! each fault so many times, and `CANARY_TEST_FAULT` only those with this text in their names.

#![cfg(target_os = "linux")]

use std::sync::Mutex;
use std::time::Duration;

use crate::support::kernel;
use crate::support::lab::inside;
use crate::support::zones::{LINKS, Zones, on_link};
use crate::support::{Bot, alone, patience, secs, settle, wait_at_rest};
use serde_json::Value;

/// How many meshes run at once.
const MESHES: usize = 8;
/// The test pauses for this many times as long as it took to ask the bots.
const REST: u32 = 40;
/// Packets are lost at random, so one run in this many may miss its fault. None may mislead.
const RUNS_PER_MISS: usize = 20;

struct Fault {
    name: &'static str,
    /// Causes the fault for the run with this number.
    cause: fn(&Zones, usize) -> Expected,
    /// The kind of its incident.
    kind: &'static str,
}

/// The words of the right incident.
#[derive(Default)]
struct Expected {
    /// Every bot must show one of each list.
    says: Vec<Vec<String>>,
    /// No bot may show these.
    never: Vec<String>,
}

fn rule(router: &str, rule: &str) {
    assert!(inside(router, &format!("iptables -I {rule}")), "{rule}");
}

fn after(addresses: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    addresses.into_iter().map(|address| format!("stop after {}", address.to_string())).collect()
}

/// The words for one of the parallel links.
fn between(link: u8) -> String {
    format!("link between {} and {}", on_link(link, 1), on_link(link, 2))
}

/// The words for lost packets in one direction.
fn sends(from: &str, to: &str) -> Vec<String> {
    vec![format!("of packets from zone {from} (2 nodes) to zone {to} ")]
}

const FAULTS: &[Fault] = &[
    Fault {
        name: "one lossy link of four",
        kind: "group_lossy",
        cause: |zones, run| {
            let link = run as u8 % LINKS;
            let drop = "-m statistic --mode random --probability 0.25 -j DROP";
            for router in &zones.routers()[..2] {
                rule(router, &format!("PREROUTING -t raw -i l{link} {drop}"));
            }
            let never = (0..LINKS).filter(|other| *other != link).map(between).collect();
            // Held connections that take the link stall, which must be no further incident.
            let never = [never, vec!["stalled".to_owned()]].concat();
            Expected { says: vec![vec![between(link)]], never }
        },
    },
    Fault {
        name: "a lossy direction",
        kind: "group_lossy",
        cause: |zones, run| {
            let (from, to) = if run % 2 == 0 { ("a", "b") } else { ("b", "a") };
            let source = zones.network(run % 2);
            let drop = "-m statistic --mode random --probability 0.15 -j DROP";
            rule(zones.routers()[1], &format!("FORWARD -s {source} {drop}"));
            Expected {
                says: vec![sends(from, to)],
                never: [sends(to, from), vec!["same source ports".to_owned()]].concat(),
            }
        },
    },
    Fault {
        name: "lost first packets of one zone",
        kind: "group_lossy",
        cause: |zones, _| {
            let source = zones.network(0);
            // A fifth would be close to the tolerated loss, where the time to an incident is chance.
            let drop = "-m statistic --mode random --probability 0.35 -j DROP";
            rule(zones.routers()[1], &format!("FORWARD -s {source} -p tcp --syn {drop}"));
            Expected {
                says: vec![vec!["new connections takes over a second".to_owned()]],
                never: vec!["same source ports".to_owned()],
            }
        },
    },
    Fault {
        name: "one broken link of four",
        kind: "group_lossy",
        cause: |zones, run| {
            let link = run as u8 % LINKS;
            for router in &zones.routers()[..2] {
                rule(router, &format!("PREROUTING -t raw -i l{link} -j DROP"));
            }
            let others = (0..LINKS).filter(|other| *other != link);
            let others = others.flat_map(|other| [on_link(other, 1), on_link(other, 2)]);
            let mut never: Vec<_> = others.map(|address| format!("avoid {address}")).collect();
            never.extend(after([zones.gateway(1)]));
            let broken = vec!["one of several parallel links is broken".to_owned()];
            Expected { says: vec![broken, after([zones.gateway(0), zones.middle_from_b()])], never }
        },
    },
    Fault {
        name: "a dead hop",
        kind: "partition",
        cause: |zones, _| {
            rule(zones.routers()[1], "PREROUTING -t raw -j DROP");
            Expected {
                says: vec![after([0, 1].map(|zone| zones.gateway(zone)))],
                never: Vec::new(),
            }
        },
    },
    Fault {
        name: "a rejecting firewall",
        kind: "partition",
        cause: |zones, _| reject(zones, "FORWARD -j REJECT --reject-with icmp-admin-prohibited"),
    },
    Fault {
        name: "a firewall that refuses one direction",
        kind: "one_way",
        cause: |zones, _| {
            let source = zones.network(0);
            reject(zones, &format!("FORWARD -s {source} -p tcp --syn -j REJECT"))
        },
    },
];

/// Adds a rule that rejects packets to the router in the middle.
fn reject(zones: &Zones, rejecting: &str) -> Expected {
    rule(zones.routers()[1], rejecting);
    let addresses = (0..LINKS).map(|link| on_link(link, 2).to_string());
    let addresses = addresses.chain([zones.middle_from_b()]);
    Expected {
        says: vec![addresses.map(|address| format!("rejected by {address}")).collect()],
        never: after([0, 1].map(|zone| zones.gateway(zone))),
    }
}

fn text(incident: &Value) -> String {
    format!("{} {}", incident["summary"].as_str().unwrap_or_default(), incident["evidence"])
}

/// How a run went wrong.
enum Miss {
    /// A bot showed this incident, which blames something else.
    Misleading(String),
    /// Not every bot named the fault in time. These incidents were open at the end.
    NotNamed(Vec<String>),
}

/// Causes a fault in a new mesh. Returns how long it took until every bot named it, or what was wrong.
fn run(zones: &Zones, fault: &Fault, number: usize) -> Result<Duration, Miss> {
    let bots = zones.start(&[]);
    settle(&bots);
    let is_green = |bot: &Bot| bot.verdict()["green"] == true;
    wait_at_rest(patience(secs(60)), REST, || bots.iter().all(is_green));
    let expected = (fault.cause)(zones, number);
    let (mut is_named, mut shown, mut misleading) = ([false; 4], Vec::new(), None);
    let taken = wait_at_rest(patience(secs(150)), REST, || {
        shown.clear();
        for (bot, is_named) in bots.iter().zip(&mut is_named) {
            for incident in bot.incidents() {
                let (text, kind) = (text(&incident), incident["kind"].as_str().unwrap_or_default());
                let says = |words: &String| text.contains(words);
                *is_named |=
                    kind == fault.kind && expected.says.iter().all(|any| any.iter().any(says));
                // All bots share one machine, so they may really be slow.
                let is_other =
                    kind != fault.kind && !kind.ends_with("_slow") && kind != "observer_unreliable";
                if is_other && incident["confidence"] == "high" || expected.never.iter().any(says) {
                    misleading.get_or_insert_with(|| text.clone());
                }
                shown.push(text);
            }
        }
        !is_named.contains(&false)
    });
    eprintln!(
        "{}, run {number}: after {taken:.0?}: {}",
        fault.name,
        shown.first().map_or("", |text| text)
    );
    match misleading {
        Some(text) => Err(Miss::Misleading(text)),
        None => taken.ok_or(Miss::NotNamed(shown)),
    }
}

/// The results of all runs of one fault.
struct Series {
    fault: &'static Fault,
    times: Vec<Duration>,
    misses: Vec<Miss>,
}

impl Series {
    fn runs(&self) -> usize {
        self.times.len() + self.misses.len()
    }

    fn is_misleading(&self) -> bool {
        self.misses.iter().any(|miss| matches!(miss, Miss::Misleading(_)))
    }

    /// Whether it has a single miss, and too few runs to tell bad luck from a bug.
    fn is_inconclusive(&self) -> bool {
        self.misses.len() == 1 && !self.is_misleading() && self.runs() < RUNS_PER_MISS
    }

    fn passes(&self) -> bool {
        !self.is_misleading() && self.misses.len() <= self.runs() / RUNS_PER_MISS
    }
}

/// Extends each series to this many runs.
fn play(all: Vec<&mut Series>, runs: usize) {
    let mut queue = Vec::new();
    for (index, series) in all.iter().enumerate() {
        queue.extend((series.runs()..runs).map(|number| (index, series.fault, number)));
    }
    let (queue, all) = (Mutex::new(queue), Mutex::new(all));
    // Each mesh takes a free network, so they are built one at a time, under the lock.
    let next = || {
        let mut queue = queue.lock().unwrap();
        Some((queue.pop()?, Zones::build().unwrap()))
    };
    std::thread::scope(|scope| {
        for _ in 0..MESHES {
            scope.spawn(|| {
                while let Some(((index, fault, number), zones)) = next() {
                    let result = run(&zones, fault, number);
                    let series = &mut all.lock().unwrap()[index];
                    match result {
                        Ok(time) => series.times.push(time),
                        Err(miss) => series.misses.push(miss),
                    }
                }
            });
        }
    });
}

mod exclusive {
    use super::*;

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn incidents_name_the_direction_the_link_and_the_hop_of_a_fault() {
        let _turn = alone();
        if kernel::lacks(&[kernel::NETWORK_NAMESPACES, kernel::FIREWALL, kernel::STATISTIC_MATCH]) {
            return;
        }
        let runs = std::env::var("CANARY_TEST_RUNS").map_or(2, |runs| runs.parse().unwrap());
        let wanted = std::env::var("CANARY_TEST_FAULT").unwrap_or_default();
        let faults = FAULTS.iter().filter(|fault| fault.name.contains(&wanted));
        let mut all: Vec<_> =
            faults.map(|fault| Series { fault, times: Vec::new(), misses: Vec::new() }).collect();
        assert!(
            runs > 0 && !all.is_empty(),
            "CANARY_TEST_RUNS or CANARY_TEST_FAULT selects nothing"
        );

        play(all.iter_mut().collect(), runs);
        play(all.iter_mut().filter(|series| series.is_inconclusive()).collect(), RUNS_PER_MISS);

        for Series { fault, times, misses } in &mut all {
            times.sort_unstable();
            let (median, worst) = (times.get(times.len() / 2), times.last());
            eprintln!(
                "{}: {} right, median {median:.0?}, worst {worst:.0?}",
                fault.name,
                times.len()
            );
            for miss in misses {
                match miss {
                    Miss::Misleading(incident) => eprintln!("  misleading: {incident}"),
                    Miss::NotNamed(incidents) => eprintln!("  not named: {incidents:#?}"),
                }
            }
        }
        all.retain(|series| !series.passes());
        let failed: Vec<_> = all.iter().map(|series| series.fault.name).collect();
        assert!(failed.is_empty(), "placed wrongly, or missed too often: {failed:?}");
    }
}
