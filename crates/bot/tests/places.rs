//! Incidents name the way, the link and the hop of a fault, with real routers in network namespaces.
//!
//! This needs root, iproute2 and iptables. Otherwise the test is skipped. `CANARY_TEST_RUNS=40` tests
//! each fault so many times, and `CANARY_TEST_FAULT` only those with this text in their names.

#![cfg(target_os = "linux")]

use std::sync::Mutex;
use std::time::Duration;

use crate::support::lab::inside;
use crate::support::zones::{LINKS, Zones, on_link};
use crate::support::{Bot, alone, patience, secs, settle, wait_at_rest};
use serde_json::Value;

/// How many meshes run at once.
const MESHES: usize = 8;
/// The test pauses for this many times as long as it took to ask the bots.
const REST: u32 = 40;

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
    addresses.into_iter().map(|address| format!("end after {}", address.to_string())).collect()
}

/// The words for one of the parallel links.
fn between(link: u8) -> String {
    format!("link between {} and {}", on_link(link, 1), on_link(link, 2))
}

/// The words for lost packets in one direction.
fn sends(from: &str, to: &str) -> Vec<String> {
    vec![format!("of the packets from zone={from} (2 nodes) to zone={to} ")]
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
                never: [sends(to, from), vec!["always the same".to_owned()]].concat(),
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
                never: vec!["always the same".to_owned()],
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

/// Causes a fault in a new mesh. Returns how long it took until every bot named it, or what was wrong.
fn run(zones: &Zones, fault: &Fault, number: usize) -> Result<Duration, String> {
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
        Some(text) => Err(format!("misleading: {text}")),
        None => taken.ok_or_else(|| format!("not named: {shown:#?}")),
    }
}

#[test]
fn incidents_name_the_direction_the_link_and_the_hop_of_a_fault() {
    let _turn = alone();
    let runs = std::env::var("CANARY_TEST_RUNS").map_or(2, |runs| runs.parse().unwrap());
    let waiting = (0..runs).flat_map(|number| FAULTS.iter().map(move |fault| (fault, number)));
    let wanted = std::env::var("CANARY_TEST_FAULT").unwrap_or_default();
    let waiting = waiting.filter(|(fault, _)| fault.name.contains(&wanted));
    let (waiting, results) = (Mutex::new(waiting), Mutex::new(Vec::new()));
    // Each mesh takes a network that is free, so they are built one after the other.
    let next = || waiting.lock().map(|mut all| Some((all.next()?, Zones::build()?))).unwrap();
    std::thread::scope(|scope| {
        for _ in 0..MESHES {
            scope.spawn(|| {
                while let Some(((fault, number), zones)) = next() {
                    let result = run(&zones, fault, number);
                    results.lock().unwrap().push((fault.name, result));
                }
            });
        }
    });
    let results = results.into_inner().unwrap();
    let mut too_often_wrong: Vec<&str> = Vec::new();
    for Fault { name, .. } in FAULTS {
        let of_fault = || results.iter().filter(|(of, _)| of == name).map(|(_, result)| result);
        let mut times: Vec<_> = of_fault().flatten().collect();
        times.sort_unstable();
        let wrong: Vec<_> = of_fault().filter_map(|result| result.as_ref().err()).collect();
        let (median, worst) = (times.get(times.len() / 2), times.last());
        eprintln!(
            "{name}: {} right, median {median:.0?}, worst {worst:.0?}; wrong: {wrong:#?}",
            times.len()
        );
        // Packets are lost by chance, so one run in twenty may fail. In a series, none may mislead.
        let is_misleading = runs >= 20 && wrong.iter().any(|why| why.starts_with("misleading"));
        too_often_wrong
            .extend((is_misleading || wrong.len() > usize::div_ceil(runs, 20)).then_some(*name));
    }
    assert!(too_often_wrong.is_empty(), "{too_often_wrong:?}");
}
