//! Tests when each node is measured.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::support::{
    Mock, World, admit, answer_of, answer_timed, at, core, deliver, introduction, record, run, well,
};
use canary_core::{Config, Failure, KernelTiming, Output, ProbeReport, Request};

#[test]
fn nodes_that_joined_together_are_not_probed_in_step() {
    let (interval, probe_interval) = (10_000, Duration::from_secs(10));
    let mut core = core(Config { probe_interval, probe_rate_max: 1000.0, ..Config::default() });
    let nodes: Vec<_> = (0..60).map(|index| record(&format!("node-{index:02}"))).collect();
    nodes.iter().for_each(|node| admit(&mut core, node, at(0)));
    let mut turns = BTreeMap::<_, Vec<u64>>::new();
    run(&mut core, 20, 3 * interval, |output, now| match output {
        Output::Probe { peer, .. } => {
            turns.entry(peer.name.clone()).or_default().push(now);
            Mock::Probe(answer_of(peer))
        }
        _ => well(output),
    });
    assert_eq!(turns.len(), nodes.len());
    assert!(
        turns.values().all(|turns| turns[0] < interval / 4),
        "somebody waits for the first measurement: {turns:?}"
    );
    assert!(
        turns.values().all(|turns| turns[1] < interval * 5 / 4),
        "somebody waits for the second: {turns:?}"
    );
    // After the first probes, each quarter of an interval has about a quarter of the probes.
    for quarter in 1..12 {
        let probes = turns.values().flatten().filter(|at| *at * 4 / interval == quarter).count();
        assert!(probes * 2 < nodes.len(), "{probes} probes in quarter {quarter}: {turns:?}");
    }
}

/// Returns the time in milliseconds of the second probe of a node that was learned from a peer. The
/// first probe ended with `report`.
fn second_dial(report: ProbeReport) -> u64 {
    let mut core = core(Config::default());
    let (peer, owl) = (record("peer"), record("owl"));
    admit(&mut core, &peer, at(0));
    deliver(&mut core, &peer, introduction(&owl), at(0));
    let mut dialled = Vec::new();
    run(&mut core, 20, 20_000, |output, now| match output {
        Output::Probe { peer, .. } if peer.name == owl.name => {
            dialled.push(now);
            Mock::Probe(report.clone())
        }
        Output::Probe { peer, .. } => Mock::Probe(answer_of(peer)),
        _ => Mock::Nothing,
    });
    dialled[1]
}

#[test]
fn a_discarded_first_probe_is_repeated_sooner_than_a_failed_one() {
    assert!(second_dial(ProbeReport::Discarded) < 1_700);
    assert!(
        second_dial(ProbeReport::Failed(Failure::Refused)) > 2_000,
        "an address that failed is left alone"
    );
}

#[test]
fn turns_close_to_each_other_are_taken_together() {
    let config = Config::default();
    let interval = config.probe_interval.as_millis() as u64;
    let mut core = core(config);
    let nodes: Vec<_> = (0..40).map(|index| record(&format!("node-{index:02}"))).collect();
    nodes.iter().for_each(|node| admit(&mut core, node, at(0)));
    let mut turns = BTreeMap::<_, Vec<u64>>::new();
    run(&mut core, 20, 50 * interval, |output, now| match output {
        Output::Probe { peer, .. } => {
            turns.entry(peer.name.clone()).or_default().push(now);
            Mock::Probe(answer_of(peer))
        }
        output => well(output),
    });
    // Just after the start, the turns are not one interval apart yet.
    let settled = |turns: &Vec<u64>| -> Vec<u64> {
        turns.iter().copied().filter(|turn| *turn > 5 * interval).collect()
    };
    let turns: Vec<_> = turns.values().map(settled).collect();
    let instants: BTreeSet<_> = turns.iter().flatten().collect();
    let all: usize = turns.iter().map(Vec::len).sum();
    assert!(all > 7 * instants.len(), "{all} turns at {} instants", instants.len());
    let expected = 45 * nodes.len();
    assert!(all.abs_diff(expected) * 50 < expected, "{all} turns instead of {expected}");
    let longest = turns.iter().flat_map(|turns| turns.windows(2)).map(|two| two[1] - two[0]).max();
    assert!(longest.unwrap() < interval * 6 / 5, "{longest:?} ms between two turns of a pair");
}

/// The times in milliseconds of the digests that a bot sends in 20 s. An answer takes `latency`.
/// With `loses`, the kernel retransmits a packet in the probes of one node.
fn digests(members: usize, latency: u64, loses: bool) -> Vec<u64> {
    let mut core = core(Config::default());
    (0..members).for_each(|index| admit(&mut core, &record(&format!("node-{index:02}")), at(0)));
    let mut times = Vec::new();
    let mut world = World::new(|output: &Output, now| match output {
        Output::Call { request: Request::Exchange(exchange), .. } if exchange.range.is_some() => {
            times.extend((now >= 20_000).then_some(now));
            well(output).after(latency)
        }
        Output::Probe { peer, .. } if loses && peer.name.as_str() == "node-01" => {
            let kernel = Some(KernelTiming { retransmissions: 1, ..KernelTiming::default() });
            Mock::Probe(answer_timed(peer, |timing| timing.kernel = kernel))
        }
        _ => well(output),
    });
    (1..40_000).for_each(|now| world.step(&mut core, now));
    times
}

#[test]
fn digests_follow_each_other_in_pairs_and_a_calm_mesh_of_medium_size_needs_half_of_them() {
    for (what, times, all, following) in [
        ("a small mesh", digests(4, 1, false), 40, 0),
        ("a mesh with few probes", digests(20, 1, false), 40, 20),
        ("a calm mesh", digests(40, 1, false), 20, 0),
        ("packets are lost", digests(40, 1, true), 40, 20),
        ("answers are late, too", digests(40, 700, true), 40, 0),
        ("a larger mesh", digests(80, 1, false), 40, 20),
    ] {
        let at_once = times.windows(2).filter(|two| two[1] - two[0] < 10).count();
        assert!(times.len().abs_diff(all) <= 2, "{what}: {times:?}");
        assert!(at_once.abs_diff(following) <= 1, "{what}: {times:?}");
    }
}

/// The times in milliseconds of the probes of a bot with 200 other nodes, in 20 s after its start
/// is over. Each probe takes `latency` milliseconds.
fn probes_at_the_rate_limit(latency: u64) -> Vec<u64> {
    let mut core = core(Config::default());
    (0..200).for_each(|index| admit(&mut core, &record(&format!("node-{index:03}")), at(0)));
    let mut times = Vec::new();
    let mut world = World::new(|output: &Output, now| match output {
        Output::Probe { .. } => {
            times.extend((now >= 10_000).then_some(now));
            well(output).after(latency)
        }
        _ => well(output),
    });
    (1..30_000).for_each(|now| world.step(&mut core, now));
    times
}

#[test]
fn at_the_rate_limit_probes_follow_each_other_in_batches() {
    let times = probes_at_the_rate_limit(1);
    let groups = times.windows(2).filter(|two| two[1] - two[0] > 1).count();
    assert!(times.len() > 6 * groups, "{} probes in {groups} groups", times.len());
    assert!(times.is_sorted_by(|a, b| a < b), "two probes began at once");
}

#[test]
fn the_rate_limit_is_reached_and_kept_at_any_latency() {
    for latency in [1, 15, 300] {
        let probes = probes_at_the_rate_limit(latency).len();
        assert!((950..=1013).contains(&probes), "{probes} probes in 20 s at {latency} ms");
    }
}
