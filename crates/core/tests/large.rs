//! Tests when large packets are sent, and the reports about pairs that lose them.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::support::{
    Mock, admit, answer_of, at, core, drain, record, run, status, well, with_members,
};
use canary_core::limits::LARGE_EVERY;
use canary_core::{
    Attempt, CallError, Config, Core, Failure, FailureDetail, Output, Packets, ProbeReport, Record,
    Request, State, Status,
};

const INTERVAL: u64 = 3000;

/// Returns the result of a probe while large packets to `owl` are lost. `bytes_max` is the largest
/// size that arrives.
fn limited(output: &Output, owl: &Record, bytes_max: u16) -> Mock {
    let Output::Probe { peer, packets, .. } = output else { return well(output) };
    match packets {
        _ if peer.name != owl.name => Mock::Probe(answer_of(peer)),
        Packets::Normal | Packets::Small => Mock::Probe(answer_of(peer)),
        Packets::Full | Packets::Again => {
            Mock::Probe(answer_of(peer).with_detail(Some(FailureDetail::LargeLost(None))))
                .after(700)
        }
        Packets::Largest => Mock::Probe(
            ProbeReport::Discarded.with_detail(Some(FailureDetail::LargeLost(Some(bytes_max)))),
        )
        .after(2800),
    }
}

fn two() -> (Core, Arc<Record>, Arc<Record>) {
    let (mut core, [owl, wren]) = with_members(["owl", "wren"]);
    drain(&mut core);
    (core, owl, wren)
}

/// Returns the published cell of a pair.
fn published(core: &Core, of: &Record, now: u64) -> (State, Option<FailureDetail>) {
    let row = core.snapshot(at(now)).own_row.unwrap();
    let cells = row.cells();
    let view = cells.iter().find(|view| *view.target == of.name).unwrap();
    (view.cell.state, view.note)
}

#[test]
fn one_probe_in_twenty_of_a_pair_is_large_and_pairs_are_not_in_step() {
    let mut core = core(Config::default());
    let nodes: Vec<_> = (0..40).map(|index| record(&format!("node-{index:02}"))).collect();
    nodes.iter().for_each(|node| admit(&mut core, node, at(0)));
    let mut turns = BTreeMap::<_, Vec<Packets>>::new();
    run(&mut core, 20, 100 * INTERVAL, |output, _| {
        if let Output::Probe { peer, packets, .. } = output {
            turns.entry(peer.name.clone()).or_default().push(*packets);
        }
        well(output)
    });
    let mut firsts = BTreeMap::<_, usize>::new();
    for turns in turns.values() {
        let large = turns.iter().filter(|packets| **packets == Packets::Full).count();
        assert!(large.abs_diff(turns.len() / LARGE_EVERY as usize) <= 1, "{large}: {turns:?}");
        let first = turns.iter().position(|packets| *packets == Packets::Full).unwrap();
        assert!(first < LARGE_EVERY as usize, "{turns:?}");
        *firsts.entry(first).or_default() += 1;
    }
    assert!(firsts.len() > 8 && firsts.values().all(|count| *count < 12), "{firsts:?}");
}

#[test]
fn a_pair_that_loses_large_packets_fails_with_their_size_and_its_node_lives() {
    let (mut core, owl, wren) = two();
    let until = (u64::from(LARGE_EVERY) + 4) * INTERVAL;
    let (mut looked_for, mut largest) = (0, Vec::new());
    run(&mut core, 20, until, |output, now| {
        if let Output::Probe { packets: Packets::Largest, .. } = output {
            looked_for += 1;
        }
        if let Output::Probe { packets: Packets::Full, peer, .. } = output {
            largest.push((peer.name.clone(), now));
        }
        limited(output, &owl, 1400)
    });
    let lost = (State::Failed(Failure::Timeout), Some(FailureDetail::LargeLost(Some(1400))));
    assert_eq!(published(&core, &owl, until), lost);
    assert!(matches!(published(&core, &wren, until), (State::Ok { .. }, None)));
    assert_eq!(looked_for, 1, "the size is found once");
    let found = largest.iter().find(|(name, _)| *name == owl.name).unwrap().1;
    assert!(
        largest
            .iter()
            .any(|(name, at)| *name == wren.name && (found..found + 2 * INTERVAL).contains(at)),
        "where large packets are lost once, all pairs are tried: {largest:?}"
    );
    assert_eq!(status(&core, &owl, at(until)), Status::Alive);
    let snapshot = core.snapshot(at(until));
    let pair = &snapshot.member(&owl.name).unwrap().pair;
    assert!(matches!(pair.latest(), Some((Attempt::Failed(Failure::Timeout), _))));
    assert!(pair.detail(at(until).time).latest.is_some(), "small probes keep their latency");
    // The note ends as soon as a large packet arrives.
    run(&mut core, until, until + 3 * INTERVAL, |output, _| well(output));
    assert!(matches!(published(&core, &owl, until + 3 * INTERVAL), (State::Ok { .. }, None)));
}

/// Returns the time of the next large probe to `owl` after `from`.
fn next_large(
    core: &mut Core,
    owl: &Record,
    from: u64,
    mut mock: impl FnMut(&Output) -> Mock,
) -> u64 {
    let mut tried = None;
    run(core, from, from + 30 * INTERVAL, |output, now| {
        if let Output::Probe { peer, packets: Packets::Full, .. } = output
            && peer.name == owl.name
        {
            tried.get_or_insert(now);
        }
        mock(output)
    });
    tried.unwrap() - from
}

#[test]
fn a_large_probe_follows_soon_after_an_exchange_that_hangs() {
    let (mut core, owl, _) = two();
    run(&mut core, 20, 2 * INTERVAL, |output, _| well(output));
    let took = next_large(&mut core, &owl, 2 * INTERVAL, |output| match output {
        Output::Call { request: Request::Exchange(_), peer: Some(peer), .. }
            if peer.name == owl.name =>
        {
            let (failure, detail) = (Failure::Timeout, String::new());
            Mock::Call(Err(CallError { failure, detail })).after(3000)
        }
        output => well(output),
    });
    assert!(took < 4 * INTERVAL, "{took} ms");
}

#[test]
fn a_large_probe_follows_soon_after_a_connection_without_an_answer() {
    let (mut core, owl, _) = two();
    run(&mut core, 20, 2 * INTERVAL, |output, _| well(output));
    let hangs = ProbeReport::Failed(Failure::Timeout).with_detail(Some(FailureDetail::Accepted));
    let took = next_large(&mut core, &owl, 2 * INTERVAL, |output| match output {
        Output::Probe { peer, .. } if peer.name == owl.name => {
            Mock::Probe(hangs.clone()).after(3000)
        }
        output => well(output),
    });
    assert!(took < 3 * INTERVAL, "{took} ms");
    let now = 32 * INTERVAL;
    assert_eq!(
        published(&core, &owl, now),
        (State::Failed(Failure::Timeout), Some(FailureDetail::Accepted))
    );
}
