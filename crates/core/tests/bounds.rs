//! Tests the limits for data, messages and work that a peer can cause. Peers must not use up the
//! capacity that a bot reserves for itself.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::support::{
    Mock, admit, answer_of, answer_timed, at, core, deliver, deliver_row, deliver_undrained, drain,
    edited, fails, idle, news_of, nothing_new, orders, reached, record, refusals, run, status,
    suspicion, well, with_frame, with_members, with_records, with_roster,
};
use canary_core::limits::{HEARD_PER_INTRODUCER_MAX, HOLDINGS_FLOOR, MEMBERS_MAX};
use canary_core::{
    CallError, Cell, Config, Core, EventKind, Exchange, Failure, Frame, Instance, KernelTiming,
    Labels, Lines, MemberList, NodeName, Output, ProbeReport, Record, Refusal, Request, RequestId,
    Response, Roster, State, Status, Target, Wall,
};

fn ghost(number: u64) -> Arc<Record> {
    let (host, port) = (format!("192.0.2.{}", number % 250 + 1), 1000 + (number / 250) as u16);
    let (target, instance) = (Target::new(&host, port).unwrap(), Instance(1 << 40 | number));
    Arc::new(edited(&record(&format!("ghost-{number}")), |new| {
        new.target = target;
        new.instance = instance;
    }))
}

fn introductions(nodes: impl Iterator<Item = Arc<Record>>) -> Exchange {
    with_records(nodes.map(|node| news_of(&node, 1)))
}

/// Passes on a row with its own roster. It is short on the wire and needs much more memory.
fn deliver_large_row(core: &mut Core, source: &Record, number: u64, names: usize, now: u64) {
    let name = |index| format!("{number:x}.{index:x}").parse::<NodeName>().unwrap();
    let (roster, cells) = (Roster::new((0..names).map(name)), vec![Cell::default(); names]);
    let frame = Frame::new(1, roster.id(), Wall::from_unix_millis(1), &cells);
    deliver(core, &record("liar"), with_frame(source, frame), at(now));
    deliver(core, &record("liar"), with_roster(&roster), at(now));
}

#[test]
fn rows_of_nodes_that_never_answered_take_limited_memory() {
    let (mut core, [liar]) = with_members(["liar"]);
    deliver(&mut core, &liar, introductions((0..400).map(ghost)), at(1));
    let mut largest = 0;
    for number in 0..400 {
        deliver_large_row(&mut core, &ghost(number), number, 4000, 2);
        let held: usize = core
            .snapshot(at(3))
            .members
            .iter()
            .filter_map(|member| member.row.as_ref()?.roster().cloned())
            .map(|roster| 48 * roster.names().len())
            .sum();
        largest = largest.max(held);
    }
    assert!(largest <= 2 * HOLDINGS_FLOOR, "{largest} bytes of rosters");
    assert!(refusals(&core, Refusal::RowsFull) > 300);
    // There is no more space for rows of ghosts, but still for the row of a known member.
    for number in 400..600 {
        deliver(&mut core, &liar, introductions(std::iter::once(ghost(number))), at(3));
        deliver_large_row(&mut core, &ghost(number), number, 1 + number as usize % 50, 3);
    }
    deliver_large_row(&mut core, &liar, 9999, 3, 3);
    assert!(core.snapshot(at(5000)).member(&liar.name).unwrap().row.is_some());
}

#[test]
fn refused_joiners_leave_room_for_other_events() {
    let (mut core, _) = with_members(["owl"]);
    let mut refused = |joiner: Arc<Record>, now| {
        core.handle_request(RequestId(1), Request::Join(joiner), at(now));
        let calls: Vec<_> = orders(&mut core).collect();
        for output in calls {
            if let Output::Call { id, request: Request::Identify, .. } = output {
                let error = CallError { failure: Failure::Timeout, detail: "no answer".to_owned() };
                core.handle_response(id, Err(error), at(now));
            }
        }
        let events = core.snapshot(at(now)).events;
        let of_joiners =
            events.since(0).filter(|event| matches!(event.kind, EventKind::NotLetIn(_)));
        let has_owl = events.since(0).any(|event| matches!(event.kind, EventKind::Joined(_)));
        (of_joiners.count(), has_owl)
    };
    for again in 0..20 {
        assert_eq!(refused(ghost(0), 1 + again * 100_000), (1, true), "one that tries again");
    }
    let last = (1..500).map(|number| refused(ghost(number), 2_000_000)).last();
    let (of_joiners, has_owl) = last.unwrap();
    assert!((60..=70).contains(&of_joiners) && has_owl, "{of_joiners}");
}

#[test]
fn nodes_that_never_answered_change_no_interval_and_are_not_listed() {
    let (mut core, [liar]) = with_members(["liar"]);
    let before = (core.pair_interval(), core.publish_interval());
    for round in 0..8 {
        deliver(
            &mut core,
            &liar,
            introductions((round * 500..round * 500 + 500).map(ghost)),
            at(1 + round),
        );
    }
    assert_eq!((core.pair_interval(), core.publish_interval()), before);
    let snapshot = core.snapshot(at(10));
    assert_eq!(
        snapshot.present().map(|member| member.record.name.as_str()).collect::<Vec<_>>(),
        ["liar"]
    );
    assert!(
        snapshot.members.len() <= HEARD_PER_INTRODUCER_MAX + 1
            && snapshot.unproven == snapshot.members.len() - 1
    );
}

#[test]
fn reported_nodes_do_not_displace_a_dead_node_that_once_answered() {
    let (mut core, [heron]) = with_members(["heron"]);
    let liars: Vec<_> = (0..16).map(|number| record(&format!("liar-{number}"))).collect();
    for liar in &liars {
        admit(&mut core, liar, at(0));
    }
    drain(&mut core);
    // The heron dies.
    idle(&mut core, (0..=10_000).step_by(20));
    deliver(&mut core, &liars[0], suspicion(&heron, 3000, true), at(10_000));
    idle(&mut core, (10_020..=11_000).step_by(20));
    assert_eq!(status(&core, &heron, at(11_000)), Status::Dead);
    for (index, liar) in (0_u64..).zip(&liars) {
        deliver(
            &mut core,
            liar,
            introductions((index * 500..index * 500 + 500).map(ghost)),
            at(11_001),
        );
    }
    let snapshot = core.snapshot(at(11_002));
    assert!(snapshot.member(&heron.name).is_some() && snapshot.members.len() < MEMBERS_MAX);
    assert!(refusals(&core, Refusal::UnprovenFull) > 0);
}

#[test]
fn requests_of_peers_do_not_delay_the_own_row_or_digests() {
    let fat = |number: u64| {
        let labels = (0..16).map(|key| (format!("key-{key}"), "v".repeat(120)));
        Arc::new(edited(&ghost(number), |new| new.labels = Labels::new(labels).unwrap()))
    };
    // With these intervals, a calm mesh does not send fewer digests.
    let config = Config { probe_interval: Duration::from_secs(10), ..Config::default() };
    let (mut core, liar, honest) = (core(config), record("liar"), record("honest"));
    admit(&mut core, &liar, at(0));
    admit(&mut core, &honest, at(0));
    for number in 0..60 {
        deliver(&mut core, &liar, introductions(std::iter::once(fat(number))), at(1));
    }
    let (mut digests, mut answered, mut probes) = (0, 0, BTreeMap::new());
    for millis in (100..30_000_u64).step_by(20) {
        if millis % 160 == 0 {
            let wants_records = (0..60).map(|number| fat(number).instance).collect();
            deliver_undrained(
                &mut core,
                &liar,
                Exchange { wants_records, ..Exchange::default() },
                at(millis),
            );
        }
        core.handle_timeout(at(millis));
        while let Some(output) = core.poll_output() {
            match output {
                Output::Reply { response: Response::Exchange(answer), .. } => {
                    answered += answer.packed_len();
                }
                Output::Call { id, request: Request::Exchange(exchange), .. } => {
                    digests += usize::from(exchange.range.is_some());
                    core.handle_response(id, Ok(nothing_new(&exchange)), at(millis));
                }
                Output::Probe { id, peer, .. } => {
                    probes.insert(id, peer);
                }
                _ => {}
            }
        }
        for (id, peer) in std::mem::take(&mut probes) {
            core.handle_probe(id, answer_of(&peer), at(millis));
        }
    }
    assert!(digests >= 55, "{digests} digests in 30 s, two a second are due");
    let share = Config::default().gossip_rate_max as usize / 2 * 30 + (1 << 20);
    assert!(answered < share, "{answered} bytes of answers");
    assert!(core.snapshot(at(30_000)).own_row.is_some());
}

/// Runs a core with one member, `owl`. Every probe of it ends with `report`.
fn measure(core: &mut Core, report: impl Fn(&Record) -> ProbeReport, until: u64) {
    run(core, 0, until, |output, _| match output {
        Output::Probe { peer, .. } => Mock::Probe(report(peer)),
        output => well(output),
    });
}

#[test]
fn a_pair_that_this_host_cannot_probe_is_a_local_failure() {
    let (mut core, [owl]) = with_members(["owl"]);
    measure(&mut core, |_| ProbeReport::Discarded, 60_000);
    let snapshot = core.snapshot(at(60_000));
    let seen = snapshot.member(&owl.name).unwrap();
    assert!(seen.pair.main().failures[usize::from(Failure::Local.code())] > 0);
    assert_eq!(seen.status, Status::Alive);
    let cell = snapshot.own_row.unwrap().cell_of(&owl.name).unwrap();
    assert_eq!(cell.state, State::Failed(Failure::Local));
}

#[test]
fn a_node_that_only_others_reach_is_listed_as_a_failed_pair() {
    let (mut core, [owl]) = with_members(["owl"]);
    deliver(&mut core, &owl, introductions([ghost(1), ghost(2)].into_iter()), at(0));
    // The owl publishes that it reaches the first ghost.
    let names = [ghost(1).name.clone(), ghost(2).name.clone()];
    let roster = Roster::new(names.clone());
    deliver_row(&mut core, &owl, &roster, &[reached(), Cell::default()], at(1));
    let report = |peer: &Record| {
        if peer.name == owl.name {
            answer_of(peer)
        } else {
            ProbeReport::Failed(Failure::Unreachable)
        }
    };
    measure(&mut core, report, 20_000);
    let snapshot = core.snapshot(at(20_000));
    let listed: Vec<_> = snapshot.nodes().map(|member| member.record.name.clone()).collect();
    assert!(listed.contains(&names[0]) && !listed.contains(&names[1]), "{listed:?}");
    let cell = snapshot.own_row.as_ref().unwrap().cell_of(&names[0]).unwrap();
    assert_eq!(cell.state, State::Failed(Failure::Unreachable));
}

#[test]
fn a_member_can_get_only_a_few_invented_nodes_listed() {
    let (mut core, [liar]) = with_members(["liar"]);
    deliver(&mut core, &liar, introductions((0..100).map(ghost)), at(0));
    let roster = Roster::new((0..100).map(|number| ghost(number).name.clone()));
    deliver_row(&mut core, &liar, &roster, &[reached(); 100], at(1));
    let report = |peer: &Record| {
        if peer.name == liar.name { answer_of(peer) } else { ProbeReport::Failed(Failure::Refused) }
    };
    measure(&mut core, report, 120_000);
    let listed = core.snapshot(at(120_000)).nodes().count();
    assert!(
        listed <= 1 + canary_core::limits::VOUCHED_MIN,
        "{listed} of a hundred ghosts are listed"
    );
}

#[test]
fn a_latency_that_contains_a_retransmission_is_marked() {
    let (mut core, [owl]) = with_members(["owl"]);
    let kernel =
        Some(KernelTiming { rtt: Duration::from_millis(1), retransmissions: 2, segments: 9 });
    measure(&mut core, |peer| answer_timed(peer, |timing| timing.kernel = kernel), 15_000);
    let snapshot = core.snapshot(at(15_000));
    let cell = snapshot.own_row.as_ref().unwrap().cell_of(&owl.name).unwrap();
    assert_eq!(cell.retransmissions, 2);
    let pair = &snapshot.member(&owl.name).unwrap().pair;
    // One of the probes may have been large. Retransmissions of a large probe do not count as
    // packet loss.
    let small = pair.main().successes - 1;
    assert!(
        small > 1
            && (2 * small..=2 * small + 2).contains(&pair.main().retransmissions)
            && pair.main().segments == 9 * pair.main().successes
    );
}

#[test]
fn only_a_new_bot_has_nodes_that_never_answered_in_its_row() {
    let lists_ghosts = |core: &mut Core, now: u64| {
        idle(core, (now..now + 1000).step_by(20));
        let row = core.snapshot(at(now + 1000)).own_row.expect("a row is published");
        let roster = row.roster().unwrap();
        (1..=20).any(|number| roster.position(&ghost(number).name).is_some())
    };
    let peer = record("peer");
    let young = || with_members(["peer"]).0;
    let mut flooded = young();
    for few in 0..6 {
        deliver(
            &mut flooded,
            &peer,
            introductions((few * 340..few * 340 + 340).map(ghost)),
            at(100),
        );
    }
    assert!(!lists_ghosts(&mut flooded, 12_000), "one peer cannot make a roster long");
    let mut core = young();
    deliver(&mut core, &peer, introductions((1..=10).map(ghost)), at(100));
    assert!(lists_ghosts(&mut core, 200), "all that start together have one roster");
    idle(&mut core, (1200..90_000).step_by(20));
    deliver(&mut core, &peer, introductions((11..=20).map(ghost)), at(90_000));
    assert!(!lists_ghosts(&mut core, 90_000), "only a bot that started just now lists them");
}

#[test]
fn two_digests_of_a_large_mesh_cover_all_members_in_equal_parts() {
    let mut core = core(Config::default());
    let peer = record("peer");
    admit(&mut core, &peer, at(0));
    deliver(&mut core, &peer, introductions((1..=299).map(ghost)), at(0));
    // Each exchange also has the recent changes.
    let mut ranges = Vec::new();
    run(&mut core, 20, 30_000, |output, now| {
        if let Output::Call { request: Request::Exchange(exchange), .. } = output
            && let Some(range) = exchange.range
            && now > 12_000
        {
            let lines = exchange.lines.as_ref().map_or(0, Lines::count);
            ranges.push((range.low(), range.high(), exchange.entries.len() + lines));
        }
        well(output)
    });
    assert!(ranges.len() > 20, "{} digests", ranges.len());
    for pair in ranges.windows(2) {
        let [(low, high, entries), (next, end, others)] = pair else { panic!("two") };
        let goes_on = high.0.checked_add(1) == Some(next.0) && *end == Instance(u64::MAX);
        let begins = *high == Instance(u64::MAX) && *next == Instance(0);
        assert!(goes_on || begins, "from {low:?} to {high:?}, then from {next:?} to {end:?}");
        assert!((150..=152).contains(entries) && (150..=152).contains(others), "{pair:?}");
    }
}

#[test]
fn a_host_that_was_suspended_for_days_finds_its_mesh_again() {
    let (mut core, _) = with_members(["peer", "owl"]);
    run(&mut core, 20, 10_000, |output, _| well(output));
    // After a long pause, the network recovers later than the main loop.
    let woken = 3 * 24 * 3600 * 1000;
    run(&mut core, woken, woken + 20_000, |output, _| fails(output, Failure::Timeout));
    let held = core.snapshot(at(woken + 20_000)).members.len();
    assert_eq!(held, 2, "it would be alone for good");
    run(&mut core, woken + 20_000, woken + 60_000, |output, _| well(output));
    let snapshot = core.snapshot(at(woken + 60_000));
    assert!(snapshot.members.iter().all(|member| member.status == Status::Alive));
}

#[test]
fn a_small_mesh_remembers_fewer_ends_than_a_large_one_and_keeps_the_latest() {
    for (nodes, expected) in [(1, 8_192), (150, 9_000)] {
        let (mut core, _) = with_members(["owl"]);
        for number in 1..nodes {
            admit(&mut core, &record(&format!("node-{number}")), at(10));
        }
        run(&mut core, 20, 10_000, |output, _| well(output));
        let ends = (1..=9_000).rev().map(|age| (Instance(age), Duration::from_millis(age)));
        core.handle_stored(MemberList { expected: Vec::new(), ended: ends.collect() }, at(10_000));
        let ended = core.snapshot(at(10_000)).ended;
        assert!(
            ended.keys().map(|instance| instance.0).eq(1..=expected),
            "{nodes}: {}",
            ended.len()
        );
    }
}
