//! Tests the counts of attempts in a row, and the section that carries them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::support::{
    Mock, World, answer_timed, at, deliver, entry, fails, run, well, with_members,
};
use canary_core::limits::FLAWS_MAX;
use canary_core::{
    Attempts, Cell, EventKind, Exchange, Failure, Flaw, Frame, KernelTiming, Output, Roster, Row,
    Wall,
};

#[test]
fn a_frame_counts_its_attempts_and_lists_those_that_failed() {
    let (mut core, [_, wren]) = with_members(["owl", "wren"]);
    let (mut has_failed, mut frames) = (false, BTreeMap::new());
    for from in (0..60_000).step_by(1_000) {
        run(&mut core, from, from + 1_000, |output, now| match output {
            Output::Probe { peer, .. } if *peer == wren && now > 30_000 && !has_failed => {
                has_failed = true;
                fails(output, Failure::Timeout)
            }
            _ => well(output),
        });
        let row = core.snapshot(at(from + 1_000)).own_row;
        frames.extend(row.map(|row| (row.frame().version(), row.attempts().unwrap())));
    }
    let span: Duration = frames.values().map(|attempts| attempts.span).sum();
    let count: u32 = frames.values().map(|attempts| attempts.count).sum();
    // Each of the two nodes is measured every three seconds.
    let expected = 2.0 * span.as_secs_f64() / 3.0;
    assert!(count > 30 && (f64::from(count) - expected).abs() <= 3.0, "{count} in {span:?}");
    let flaws = frames.values().flat_map(|attempts| &attempts.flaws);
    let flaws: Vec<_> = flaws.map(|(index, _, flaw)| (*index, *flaw)).collect();
    assert_eq!(flaws, [(2, Flaw::Failed(Failure::Timeout))]);
}

#[test]
fn a_retransmission_counts_if_the_probe_waited_for_it() {
    for (waited_millis, expected) in [(3, (0, 0)), (200, (1, 0)), (1_000, (1, 1))] {
        let (mut core, _) = with_members(["owl"]);
        let kernel = Some(KernelTiming { retransmissions: 1, ..KernelTiming::default() });
        let connect = Duration::from_millis(waited_millis);
        let mut has_waited = false;
        let mut frames = BTreeMap::new();
        for from in (0..40_000).step_by(1_000) {
            run(&mut core, from, from + 1_000, |output, now| match output {
                Output::Probe { peer, .. } if now > 15_000 && !has_waited => {
                    has_waited = true;
                    Mock::Probe(answer_timed(peer, |timing| {
                        timing.connect = connect;
                        timing.kernel = kernel;
                    }))
                }
                _ => well(output),
            });
            let Some(row) = core.snapshot(at(from + 1_000)).own_row else { continue };
            let counts = (row.attempts().unwrap().flaws.len(), row.long_attempts().len());
            frames.insert(row.frame().version(), counts);
        }
        assert_eq!(frames.into_values().max(), Some(expected), "{waited_millis} ms");
    }
}

/// The row that another bot makes of a frame with these attempts and this many unknown sections.
fn received(attempts: &Attempts, unknown: u32) -> Row {
    let roster = Roster::new(["me", "owl"].map(|name| name.parse().unwrap()));
    let wall = Wall::from_unix_millis(1 << 40);
    let plain = Frame::new(1, roster.id(), wall, &[Cell::default(); 2]);
    let (kind, cells) = plain.sections().next().unwrap();
    let others = (0..unknown).map(|number| (100 + number, &b"?"[..]));
    let sent =
        Frame::from_sections(1, roster.id(), wall, [(kind, &*cells)].into_iter().chain(others));
    let sent = sent.unwrap().with_unresolved(Some(Duration::from_secs(7))).with_attempts(attempts);
    let sections: Vec<_> = sent.sections().collect();
    let sections = sections.iter().map(|(kind, packed)| (*kind, &**packed));
    let frame = Frame::from_sections(1, roster.id(), sent.wall(), sections).unwrap();
    Row::new(Arc::new(frame), Some(roster), Duration::ZERO, at(0).time)
}

#[test]
fn no_data_is_dropped_if_a_frame_has_more_sections_than_released_bots_pass_on() {
    let flaws = vec![(1, Duration::from_secs(2), Flaw::Retransmitted)];
    let attempts = Attempts { span: Duration::from_secs(10), count: 3, wake_ups: (4, 1), flaws };
    for kinds in [0, 6, 7] {
        let row = received(&attempts, kinds);
        assert_eq!(row.attempts().as_ref(), Some(&attempts), "{kinds}");
        assert_eq!(row.frame().unresolved(), Some(Duration::from_secs(7)), "{kinds}");
    }
}

#[test]
fn attempts_with_too_many_flaws_are_ignored() {
    for (count, flaws) in [(2, 3), (1_000, FLAWS_MAX + 1)] {
        let flaws = vec![(1, Duration::ZERO, Flaw::Retransmitted); flaws];
        assert_eq!(received(&Attempts { count, flaws, ..Attempts::default() }, 0).attempts(), None);
    }
}

#[test]
fn a_probe_that_fails_after_the_goodbye_of_its_target_is_no_result() {
    let (mut core, [owl]) = with_members(["owl"]);
    run(&mut core, 0, 10_000, |output, _| well(output));
    let mut world = World::new(|output: &Output, _| match output {
        Output::Probe { .. } => fails(output, Failure::Reset).after(40),
        _ => well(output),
    });
    let mut times = (10_000..20_000).step_by(20);
    let now = times.find(|now| {
        world.step(&mut core, *now);
        world.probes_open() > 0
    });
    let now = now.unwrap();
    let mut goodbye = entry(&owl, 99);
    goodbye.line.left = true;
    deliver(&mut core, &owl, Exchange { entries: vec![goodbye], ..Exchange::default() }, at(now));
    world.step(&mut core, now + 40);

    let events = core.snapshot(at(now + 40)).events;
    let last = events.since(0).last().unwrap();
    assert_eq!(last.kind, EventKind::Left(owl.name.clone()));
}
