//! Tests how suspicions from other bots affect a core.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use crate::support::{
    Mock, World, admit, answer, answer_of, at, core, core_with_old, deliver, deliver_undrained,
    drain, edited, entry, fails, idle, introduction, news_of, orders, peer_of, record, run, status,
    suspicion, well, with_members, with_records,
};
use canary_core::{
    Answer, Config, Core, Entry, Exchange, Failure, Heard, Now, Output, Record, Request, RequestId,
    Response, Status, Suspicion,
};

/// Returns a core that admitted `peer` and learned `other` from it.
fn core_with_two() -> (Core, Arc<Record>, Arc<Record>) {
    let (peer, other) = (record("peer"), record("other"));
    let mut core = core(Config::default());
    admit(&mut core, &peer, at(0));
    deliver(&mut core, &peer, introduction(&other), at(0));
    (core, peer, other)
}

/// Advances the time to `millis`, as a driver does.
fn pass(core: &mut Core, from: u64, millis: u64) {
    idle(core, (from..=millis).step_by(20));
}

#[test]
fn an_old_suspicion_leaves_time_to_refute_it() {
    for range in [None, Some(canary_core::InstanceRange::ALL)] {
        let (mut core, peer, other) = core_with_two();
        pass(&mut core, 20, 1600);
        deliver(&mut core, &peer, Exchange { range, ..suspicion(&other, 1590, true) }, at(1600));
        pass(&mut core, 1620, 2060);
        assert_eq!(status(&core, &other, at(2060)), Status::Suspect, "{range:?}");
        pass(&mut core, 2080, 2140);
        assert_eq!(status(&core, &other, at(2140)), Status::Dead, "{range:?}");
    }
}

#[test]
fn a_suspicion_that_waited_while_the_host_was_paused_is_ignored() {
    let (mut core, peer, other) = core_with_two();
    pass(&mut core, 20, 100);
    // Six seconds later, the core receives a suspicion that arrived at an unknown time during the
    // pause.
    deliver(&mut core, &peer, suspicion(&other, 1400, true), at(6100));
    pass(&mut core, 6120, 6700);
    assert_eq!(status(&core, &other, at(6700)), Status::Alive);
}

#[test]
fn an_answer_to_an_old_request_does_not_refute_a_newer_suspicion() {
    let (mut core, peer, other) = core_with_two();
    let mut sent = None;
    for now in (20..=5000).step_by(20) {
        core.handle_timeout(at(now));
        for output in orders(&mut core) {
            if let Output::Call { id, peer: Some(to), request: Request::Exchange(_), .. } = output
                && to.name == peer.name
            {
                sent.get_or_insert((id, now));
            }
        }
        if sent.is_some() {
            break;
        }
    }
    let (call, now) = sent.unwrap();
    // Half a second later, another bot could not reach the peer. The earlier answer was lost and is
    // sent again.
    pass(&mut core, now + 20, now + 700);
    deliver(&mut core, &other, suspicion(&peer, 200, true), at(now + 700));
    assert_eq!(status(&core, &peer, at(now + 700)), Status::Suspect);
    let entries = vec![entry(&peer, 2)];
    let late = Exchange { from: Some(peer.instance), entries, ..Exchange::default() };
    core.handle_response(call, Ok(Response::Exchange(Box::new(late))), at(now + 720));
    assert_eq!(status(&core, &peer, at(now + 720)), Status::Suspect);
}

/// The digest entry of a node whose heartbeat took 300 ms to the peer that reports it.
fn relayed(node: &Record, heartbeat: u64) -> Entry {
    let mut entry = entry(node, heartbeat);
    entry.line.age = Duration::from_millis(300);
    entry
}

/// Advances the time while no probe succeeds, and returns the number of pushed suspicions. If
/// `peers_answer` is set, peers answer indirect probes and report that these failed, too.
fn pass_failing(core: &mut Core, from: u64, to: u64, peers_answer: bool) -> usize {
    let mut pushed = 0;
    run(core, from, to, |output, _| match output {
        Output::Call { request: Request::IndirectProbe(_), .. } if peers_answer => {
            Mock::Call(Ok(Response::IndirectProbe(Answer::Failed(Failure::Timeout))))
        }
        output => {
            if let Output::Call { request: Request::Exchange(exchange), .. } = output
                && exchange.range.is_none()
            {
                pushed += exchange.suspicions.len();
            }
            fails(output, Failure::Timeout)
        }
    });
    pushed
}

/// Returns the number of suspicions that the core sends in its answer to `peer`.
fn suspicions_sent(core: &mut Core, peer: &Record, now: Now) -> usize {
    let range = Some(canary_core::InstanceRange::ALL);
    answer(core, peer, Exchange { range, ..Exchange::default() }, now).suspicions.len()
}

#[test]
fn a_bot_that_is_cut_off_does_not_pass_on_its_suspicions() {
    for peers_answer in [true, false] {
        let (mut core, peers) = with_members(["one", "two", "three"]);
        drain(&mut core);
        let pushed = pass_failing(&mut core, 20, 3000, peers_answer);
        assert!(peers.iter().any(|peer| status(&core, peer, at(3000)) != Status::Alive));
        let sent = suspicions_sent(&mut core, &peers[0], at(3000));
        assert_eq!([pushed > 0, sent > 0], [peers_answer; 2], "{pushed} pushed, {sent} sent");
    }
}

#[test]
fn a_late_probe_result_is_no_sign_of_recent_contact() {
    let (mut core, peers) = with_members(["one", "two", "three"]);
    drain(&mut core);
    // The first request of the first probe is answered immediately, and its second request never.
    // Everything else gets no answer.
    let mut first = None;
    run(&mut core, 20, 2520, |output, now| match output {
        Output::Probe { peer, .. } if first.is_none() => {
            first = Some(now);
            Mock::Probe(answer_of(peer)).after(1500)
        }
        _ => Mock::Nothing,
    });
    assert!(first.is_some_and(|begun| begun < 900));
    assert!(peers.iter().any(|peer| status(&core, peer, at(2500)) == Status::Suspect));
    assert_eq!(suspicions_sent(&mut core, &peers[0], at(2500)), 0);
}

#[test]
fn long_intervals_between_messages_are_not_taken_for_isolation() {
    let mut core = core(Config {
        gossip_interval: Duration::from_secs(60),
        probe_interval: Duration::from_secs(60),
        ..Config::default()
    });
    let peers = ["one", "two", "three"].map(record);
    peers.iter().for_each(|peer| admit(&mut core, peer, at(0)));
    drain(&mut core);
    // At first, everything is answered. Later, only indirect probes are answered, after one second.
    let asked = Cell::new(None);
    let mut world = World::new(|output: &Output, now| match output {
        Output::Call { request: Request::IndirectProbe(_), .. } => {
            asked.set(asked.get().or(Some(now)));
            Mock::Call(Ok(Response::IndirectProbe(Answer::Failed(Failure::Timeout)))).after(1000)
        }
        output if now < 10_000 => well(output),
        _ => Mock::Nothing,
    });
    for now in (20..100_000).step_by(20) {
        world.step(&mut core, now);
        if asked.get().is_some_and(|at| at + 1400 == now) {
            assert!(suspicions_sent(&mut core, &peers[0], at(now)) > 0);
            return;
        }
    }
    panic!("no indirect probe was requested");
}

#[test]
fn broadcasts_and_indirect_probes_only_go_to_nodes_that_gossip() {
    let mut core = core_with_old(5.0);
    let old: Vec<_> = (0..40).map(|number| record(&format!("old-{number}"))).collect();
    let gossiper = record("peer");
    for (number, joiner) in (1..).zip(old.iter().chain([&gossiper])) {
        // The number of joins per second is limited.
        admit(&mut core, joiner, at(1000 * number));
    }
    drain(&mut core);
    let (mut pushed, mut gossiped, mut asked) = (0, 0, 0);
    let mut is_suspected = false;
    run(&mut core, 42_000, 52_000, |output, _| match output {
        Output::Call { request: Request::Exchange(exchange), .. } => {
            let old = peer_of(output).is_some_and(|peer| peer.name.as_str().starts_with("old"));
            assert!(!old || exchange.range.is_some(), "a broadcast to a node outside gossip");
            pushed += u32::from(exchange.range.is_none());
            gossiped += u32::from(!old && exchange.range.is_some());
            well(output)
        }
        Output::Call { request: Request::IndirectProbe(_), .. } => {
            assert_eq!(peer_of(output).unwrap().name, gossiper.name);
            asked += 1;
            Mock::Nothing
        }
        Output::Probe { peer, .. } if peer.name == old[0].name => {
            is_suspected = true;
            fails(output, Failure::Timeout)
        }
        output => well(output),
    });
    assert!(is_suspected && asked > 0 && pushed > 0, "{is_suspected} {asked} {pushed}");
    assert!(gossiped >= 10, "{gossiped} exchanges in ten seconds");
    core.leave(at(52_000));
    let notified = orders(&mut core).filter_map(|output| match output {
        Output::Call { peer, request: Request::Exchange(exchange), .. }
            if exchange.entries.iter().any(|entry| entry.line.left) =>
        {
            peer
        }
        _ => None,
    });
    assert_eq!(
        notified.map(|peer| peer.name.clone()).collect::<Vec<_>>(),
        std::slice::from_ref(&gossiper.name)
    );
}

#[test]
fn a_node_that_refuses_only_this_bot_stays_alive_in_its_latest_incarnation() {
    for restarts in [true, false] {
        let (mut core, [peer, other]) = with_members(["peer", "other"]);
        let heir = Arc::new(edited(&other, |new| {
            new.incarnation = canary_core::Incarnation(2);
            new.instance = canary_core::Instance(99);
        }));
        let mut world = World::new(|output: &Output, now| {
            let refused = peer_of(output).is_some_and(|peer| peer.name == other.name) && now > 1000;
            if refused { fails(output, Failure::Refused) } else { well(output) }
        });
        for millis in (20..60_000).step_by(20) {
            let now = at(millis);
            // A firewall rejects the connections from this core to the other node, but the peer has
            // new data from it.
            if millis % 500 == 0 {
                let latest = if restarts && millis > 5000 { &heir } else { &other };
                let news = Heard { age: Duration::from_millis(300), ..news_of(&heir, millis) };
                let records = with_records((millis > 5000).then_some(news));
                let entries = vec![relayed(latest, millis)];
                deliver_undrained(&mut core, &peer, Exchange { entries, ..records }, now);
            }
            world.step(&mut core, millis);
            assert_ne!(
                status(&core, &other, now),
                Status::Dead,
                "after {millis} ms, restarts: {restarts}"
            );
        }
        let held = core.member(&other.name).unwrap().record.instance;
        assert_eq!(held == heir.instance, restarts);
    }
}

#[test]
fn suspicions_about_half_of_a_mesh_do_not_delay_measurements() {
    const CUT: u64 = 12_000;
    let config = Config { probe_timeout: Duration::from_secs(10), ..Config::default() };
    let mut core = core(config.clone());
    let nodes: Vec<_> = (0..300).map(|index| record(&format!("node-{index:03}"))).collect();
    nodes.iter().for_each(|node| admit(&mut core, node, at(0)));
    // After the cut, only a bridge has data about half of the nodes, and requests to these nodes
    // are never answered.
    let beyond = |peer: &Record, millis: u64| millis >= CUT && peer.name.as_str() >= "node-150";
    let mut world = World::new(|output: &Output, now| match output {
        output if peer_of(output).is_some_and(|peer| beyond(peer, now)) => match output {
            Output::Probe { .. } => fails(output, Failure::Timeout).after(10_000),
            output => fails(output, Failure::Timeout).after(3000),
        },
        Output::Call { request: Request::IndirectProbe(_), .. } => {
            Mock::Call(Ok(Response::IndirectProbe(Answer::Failed(Failure::Timeout))))
        }
        output => well(output),
    });
    let mut most = 0;
    for millis in (20..CUT + 40_000).step_by(20) {
        let now = at(millis);
        if millis % 200 == 0 {
            let entries = nodes.iter().map(|node| relayed(node, millis)).collect();
            deliver_undrained(
                &mut core,
                &nodes[0],
                Exchange { entries, ..Exchange::default() },
                now,
            );
        }
        // Nodes on the same side suspect the others, too, and send indirect probe requests to this
        // core.
        if millis >= CUT {
            let of_node = |index: u64| Suspicion {
                instance: nodes[150 + index as usize % 150].instance,
                age: Duration::from_millis(1300),
                refused: false,
            };
            let suspicions = (0..8).map(|index| of_node(millis / 20 * 8 + index)).collect();
            deliver_undrained(
                &mut core,
                &nodes[1],
                Exchange { suspicions, ..Exchange::default() },
                now,
            );
            core.handle_request(
                RequestId(millis),
                Request::IndirectProbe(nodes[150 + (millis / 20) as usize % 150].instance),
                now,
            );
        }
        world.step(&mut core, millis);
        most = most.max(world.probes_open());
    }
    // The limit is twice 256 probes, plus the indirect probes for others: twenty per second during
    // a timeout of ten seconds, and a burst of 64.
    assert!(most <= 2 * 256 + 20 * 10 + 64, "{most} probes under way");
    let now = at(CUT + 40_000);
    let snapshot = core.snapshot(now);
    assert_eq!(snapshot.members.iter().filter(|member| member.status == Status::Dead).count(), 0);
    let begun =
        snapshot.members.iter().map(|member| member.pair.main().latest().unwrap().1).min().unwrap();
    let longest = Duration::from_millis(now.wall.unix_millis() - begun.unix_millis());
    // If a failing probe is still running, the pair skips its turn.
    assert!(
        longest < snapshot.pair_interval * 2 + config.probe_timeout * 2,
        "{longest:?}, every {:?}",
        snapshot.pair_interval
    );
}
