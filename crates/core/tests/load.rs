//! Tests how a core reduces its work on an overloaded host. Many bots can share a host and must not
//! overload it together.

use std::sync::Arc;
use std::time::Duration;

use crate::support::{
    Mock, World, admit, answer_of, at, core, deliver, deliver_undrained, drain, edited, entry,
    fails, introduction, orders, peer_of, record, run, status, suspicion, well,
};
use canary_core::{
    Answer, Config, Core, Exchange, Failure, JoinAnswer, Now, Output, ProbeReport, Record, Request,
    RequestId, Response, Status, Suspicion,
};

/// Returns a core that admitted this many nodes, with a probe rate that is high enough for all of
/// them.
fn core_with(count: usize) -> (Core, Vec<Arc<Record>>) {
    core_configured(count, Config { probe_rate_max: 1000.0, ..Config::default() })
}

fn core_configured(count: usize, config: Config) -> (Core, Vec<Arc<Record>>) {
    let mut core = core(config);
    let nodes: Vec<_> = (0..count).map(|index| record(&format!("node-{index:02}"))).collect();
    for node in &nodes {
        admit(&mut core, node, at(0));
    }
    (core, nodes)
}

/// The probes and exchanges of a core.
#[derive(Default)]
struct Done {
    probes: Vec<Arc<Record>>,
    exchanges: Vec<Exchange>,
}

/// Advances the time as a driver does. Probes end immediately with the result of `report`, or get
/// no answer if it returns `None`. No peer has new data.
fn drive(
    core: &mut Core,
    from: u64,
    to: u64,
    report: impl Fn(&Record) -> Option<ProbeReport>,
) -> Done {
    let mut done = Done::default();
    run(core, from, to, |output, _| match output {
        Output::Probe { peer, .. } => {
            done.probes.push(Arc::clone(peer));
            report(peer).map_or(Mock::Nothing, Mock::Probe)
        }
        Output::Call { request: Request::Exchange(exchange), .. }
            if peer_of(output).is_none_or(|peer| report(peer).is_some()) =>
        {
            done.exchanges.push((**exchange).clone());
            well(output)
        }
        _ => Mock::Nothing,
    });
    done
}

fn answered(peer: &Record) -> Option<ProbeReport> {
    Some(answer_of(peer))
}

fn discarded(_: &Record) -> Option<ProbeReport> {
    Some(ProbeReport::Discarded)
}

/// Returns the probes that were started within 20 ms after this time.
fn ordered(core: &mut Core, from: u64) -> Vec<(canary_core::ProbeId, Arc<Record>)> {
    (from..from + 20).for_each(|now| core.handle_timeout(at(now)));
    let probe = |output| match output {
        Output::Probe { id, peer, .. } => Some((id, peer)),
        _ => None,
    };
    orders(core).filter_map(probe).collect()
}

#[test]
fn the_number_of_running_probes_follows_the_capacity_of_the_host() {
    let (mut core, _) = core_with(60);
    let mut under_way = ordered(&mut core, 200);
    assert_eq!(under_way.len(), 16);
    for (now, expected) in [(220, 8), (240, 4), (260, 2), (280, 1), (300, 1)] {
        for (id, _) in under_way.drain(..) {
            core.handle_probe(id, ProbeReport::Discarded, at(now));
        }
        under_way = ordered(&mut core, now);
        assert_eq!(under_way.len(), expected, "at {now}");
    }
    // When the host keeps up again, all delayed pairs are measured, with more and more probes at
    // once.
    let mut most = 0;
    for now in (320..3000).step_by(20) {
        most = most.max(under_way.len());
        for (id, peer) in under_way.drain(..) {
            core.handle_probe(id, answer_of(&peer), at(now));
        }
        under_way = ordered(&mut core, now);
    }
    let snapshot = core.snapshot(at(3000));
    assert!(snapshot.members.iter().all(|member| member.pair.main().latest().is_some()));
    assert!((4..60).contains(&most), "{most}");
}

#[test]
fn the_capacity_of_the_host_does_not_shrink_while_it_is_not_used() {
    let (mut core, _) = core_with(3);
    drive(&mut core, 20, 120_000, answered);
    for index in 0..50 {
        admit(&mut core, &record(&format!("more-{index:02}")), at(120_000));
    }
    assert_eq!(ordered(&mut core, 120_200).len(), 16);
}

#[test]
fn nodes_that_never_answer_do_not_block_the_probes_of_others() {
    let (mut core, nodes) = core_with(60);
    for now in (20..400).step_by(20) {
        for (id, _) in ordered(&mut core, now) {
            core.handle_probe(id, ProbeReport::Discarded, at(now));
        }
    }
    // From now on, the host keeps up, but half of the nodes do not answer.
    let silent = |node: &Record| {
        nodes.iter().position(|other| other.name == node.name).is_some_and(|index| index % 2 == 0)
    };
    run(&mut core, 2000, 7500, |output, _| match output {
        output if peer_of(output).is_some_and(|peer| silent(peer)) => match output {
            Output::Probe { .. } => fails(output, Failure::Timeout).after(3000),
            _ => Mock::Nothing,
        },
        Output::Call { request: Request::IndirectProbe(_), .. } => Mock::Nothing,
        output => well(output),
    });
    let snapshot = core.snapshot(at(7500));
    let unmeasured = snapshot
        .members
        .iter()
        .filter(|member| member.pair.main().latest().is_none() && !silent(&member.record))
        .count();
    assert_eq!(unmeasured, 0);
}

#[test]
fn suspicions_do_not_keep_a_waiting_pair_from_its_turn() {
    // With this interval, the second turn of a pair comes after the test.
    let probe_interval = Duration::from_secs(20);
    let (mut core, nodes) =
        core_configured(60, Config { probe_interval, probe_rate_max: 1000.0, ..Config::default() });
    let mut under_way = ordered(&mut core, 100);
    let mut had_turns = under_way.clone();
    // Continues until only one probe runs at a time.
    for now in (110..190).step_by(10) {
        for (id, _) in under_way.drain(..) {
            core.handle_probe(id, ProbeReport::Discarded, at(now));
        }
        under_way = ordered(&mut core, now);
        had_turns.extend(under_way.clone());
    }
    let waits = nodes
        .iter()
        .skip(1)
        .find(|node| had_turns.iter().all(|(_, peer)| peer.name != node.name))
        .unwrap();
    for round in 0..10 {
        let now = 210 + 10 * round;
        deliver(&mut core, &nodes[0], suspicion(waits, 0, false), at(now));
        let entries = vec![entry(waits, 1000 + round)];
        deliver(&mut core, &nodes[0], Exchange { entries, ..Exchange::default() }, at(now + 5));
        assert_eq!(ordered(&mut core, now + 9).len(), 0);
    }
    for (id, peer) in under_way {
        core.handle_probe(id, answer_of(&peer), at(420));
    }
    // This ends before a call is overdue, because an overdue call would cause another probe.
    let done = drive(&mut core, 420, 1000, answered);
    assert_eq!(done.probes.iter().filter(|peer| peer.name == waits.name).count(), 1);
}

#[test]
fn an_overloaded_host_probes_less_and_less_often() {
    let (mut core, nodes) = core_with(10);
    let first = drive(&mut core, 20, 3020, discarded).probes.len();
    assert!(first >= nodes.len(), "{first}");
    drive(&mut core, 3020, 20_020, discarded);
    let later = drive(&mut core, 20_020, 40_020, discarded).probes.len();
    assert!((1..=3 * nodes.len()).contains(&later), "{later} probes in 20 s");
}

#[test]
fn an_overloaded_host_pushes_less_news() {
    let pushes = |report: fn(&Record) -> Option<ProbeReport>| {
        let (mut core, nodes) = core_with(5);
        drive(&mut core, 20, 10_020, report);
        let mut pushed = 0;
        for round in 0..50 {
            let now = 10_020 + 100 * round;
            let new = record(&format!("new-{round:02}"));
            deliver(&mut core, &nodes[0], introduction(&new), at(now));
            let done = drive(&mut core, now, now + 100, report);
            pushed += done.exchanges.iter().filter(|exchange| !exchange.records.is_empty()).count();
        }
        pushed
    };
    let (busy, calm) = (pushes(discarded), pushes(answered));
    assert!(busy > 0 && busy * 5 < calm, "{busy} pushes, else {calm}");
}

#[test]
fn an_overloaded_host_still_refutes_suspicions_at_once() {
    let (mut core, nodes) = core_with(5);
    drive(&mut core, 20, 10_020, discarded);
    let me = core.record().instance;
    deliver(&mut core, &nodes[0], introduction(&record("new")), at(10_020));
    drive(&mut core, 10_020, 12_020, discarded);
    // The core has just pushed a message, so the next one would have to wait.
    let suspicions = [me, nodes[1].instance]
        .map(|instance| Suspicion { instance, age: Duration::ZERO, refused: false })
        .to_vec();
    let exchange = Exchange { suspicions, ..Exchange::default() };
    deliver(&mut core, &nodes[0], exchange.clone(), at(12_020));
    drive(&mut core, 12_020, 12_140, discarded);
    deliver(&mut core, &nodes[0], exchange, at(12_140));
    let sent = drive(&mut core, 12_140, 12_280, discarded).exchanges;
    assert!(sent.iter().any(|exchange| exchange.range.is_none()
        && exchange.entries.iter().any(|entry| entry.instance == me)));
}

#[test]
fn an_overloaded_host_sends_no_inquiry_to_a_suspected_node() {
    for keeps_up in [true, false] {
        let (mut core, nodes) = core_with(40);
        drive(&mut core, 20, 1000, answered);
        let report = if keeps_up { answered } else { discarded };
        drive(&mut core, 1000, 6000, report);
        deliver_undrained(&mut core, &nodes[0], suspicion(&nodes[1], 0, false), at(6000));
        let asked = orders(&mut core).any(|output| match output {
            Output::Call { peer, request: Request::Exchange(exchange), .. } => {
                peer.is_some_and(|peer| peer.name == nodes[1].name)
                    && !exchange.suspicions.is_empty()
            }
            _ => false,
        });
        assert_eq!(asked, keeps_up);
    }
}

#[test]
fn a_node_that_is_alive_again_is_probed_at_once_unless_the_host_is_overloaded() {
    for keeps_up in [true, false] {
        // With these intervals, no overdue exchange causes a connection to the node, and its second
        // turn comes after the test.
        let (gossip_interval, probe_interval) = (Duration::from_secs(60), Duration::from_secs(120));
        let (mut core, nodes) =
            core_configured(3, Config { gossip_interval, probe_interval, ..Config::default() });
        let suspect = &nodes[1];
        let others = if keeps_up { answered } else { discarded };
        let report =
            |peer: &Record| if peer.name == suspect.name { answered(peer) } else { others(peer) };
        drive(&mut core, 20, 4000, report);
        deliver(&mut core, &nodes[0], suspicion(suspect, 0, true), at(4000));
        // The node answers no probes, so only other nodes can report that it is alive.
        let dies = 4000 + 1520;
        drive(&mut core, 4000, dies, |peer| {
            (peer.name != suspect.name).then(|| others(peer)).flatten()
        });
        assert_eq!(status(&core, suspect, at(dies)), Status::Dead);
        let entries = vec![entry(suspect, 1000)];
        deliver(&mut core, &nodes[0], Exchange { entries, ..Exchange::default() }, at(dies));
        assert_eq!(status(&core, suspect, at(dies)), Status::Alive);
        let probed =
            |done: Done| done.probes.iter().filter(|peer| peer.name == suspect.name).count();
        // The first probes are spread over 100 ms, which an overloaded host extends by a factor of
        // up to 16.
        let soon = if keeps_up { dies + 200 } else { dies + 1600 };
        assert_eq!(probed(drive(&mut core, dies, soon, report)), usize::from(keeps_up));
        assert!(probed(drive(&mut core, soon, dies + 400_000, report)) > 0);
    }
}

#[test]
fn a_member_is_admitted_again_without_a_dial_unless_it_is_suspected() {
    let (mut core, nodes) = core_with(3);
    let joiner = &nodes[1];
    let joined = |core: &mut Core, now: Now| {
        drain(core);
        core.handle_request(RequestId(7), Request::Join(Arc::clone(joiner)), now);
        orders(core).collect::<Vec<_>>()
    };
    let outputs = joined(&mut core, at(100));
    assert!(
        matches!(
            &outputs[..],
            [Output::Reply { response: Response::Join(JoinAnswer::Admitted(_)), .. }]
        ),
        "{outputs:?}"
    );
    let dials = |output: &Output| matches!(output, Output::Call { request: Request::Identify, .. });
    deliver(&mut core, &nodes[0], suspicion(joiner, 0, true), at(200));
    let outputs = joined(&mut core, at(220));
    assert!(outputs.iter().any(dials), "{outputs:?}");
    // The latest probe of this core failed, but no node is suspected yet.
    let (mut failing, nodes) = core_with(3);
    let probes = ordered(&mut failing, 200);
    let (id, peer) = probes.iter().find(|(_, peer)| peer.name == nodes[1].name).unwrap();
    failing.handle_probe(*id, ProbeReport::Failed(Failure::Timeout), at(220));
    assert_eq!(status(&failing, peer, at(220)), Status::Alive);
    let outputs = joined(&mut failing, at(220));
    assert!(outputs.iter().any(dials), "{outputs:?}");
    // The record in the new join request differs from the one that the node answered with earlier.
    let moved = Arc::new(edited(&nodes[2], |new| {
        new.target = canary_core::Target::new("elsewhere", 8081).unwrap();
    }));
    core.handle_request(RequestId(8), Request::Join(moved), at(240));
    let outputs: Vec<_> = orders(&mut core).collect();
    assert!(!outputs.iter().any(|output| matches!(output, Output::Reply { .. })), "{outputs:?}");
}

/// Returns the number of indirect probe requests that a host sends in 20 s about a node whose
/// probes time out, but whose heartbeat arrives every second.
fn asks_about_a_node_that_flaps(report: impl Fn(&Record) -> Option<ProbeReport>) -> usize {
    let (mut core, nodes) = core_with(20);
    let (victim, peer) = (&nodes[0], &nodes[1]);
    drive(&mut core, 20, 6000, &report);
    let mut asks = 0;
    let mut world = World::new(|output: &Output, _| match output {
        Output::Probe { peer, .. } if peer.name != victim.name => {
            Mock::Probe(report(peer).unwrap())
        }
        Output::Call { request: Request::IndirectProbe(about), .. } => {
            asks += usize::from(*about == victim.instance);
            Mock::Call(Ok(Response::IndirectProbe(Answer::Failed(Failure::Timeout))))
        }
        output if peer_of(output).is_some_and(|peer| peer.name == victim.name) => {
            fails(output, Failure::Timeout)
        }
        output => well(output),
    });
    for now in (6000..26_000).step_by(20) {
        if now % 1000 == 0 {
            let entries = vec![entry(victim, 10 + now / 1000)];
            deliver(&mut core, peer, Exchange { entries, ..Exchange::default() }, at(now));
        }
        world.step(&mut core, now);
    }
    asks
}

#[test]
fn an_overloaded_host_sends_few_indirect_probes_about_a_flapping_node() {
    let (by_a_sound_host, by_a_starved_one) =
        (asks_about_a_node_that_flaps(answered), asks_about_a_node_that_flaps(discarded));
    // Each time, the host asks three peers: once at the start, and then every 10 s.
    assert!(by_a_starved_one <= 9, "{by_a_starved_one} asks");
    assert!(by_a_sound_host > by_a_starved_one, "{by_a_sound_host} and {by_a_starved_one} asks");
}

#[test]
fn pairs_that_failed_during_an_overload_do_not_wait_for_a_long_interval() {
    let config = Config { probe_interval: Duration::from_secs(120), ..Config::default() };
    let (mut core, _) = core_configured(8, config);
    drive(&mut core, 20, 2000, answered);
    let failing = |core: &Core, now| {
        let members = core.snapshot(at(now)).members;
        members.iter().filter(|member| member.pair.failing_since().is_some()).count()
    };
    // The host stands still while the turns of all pairs come.
    drive(&mut core, 130_000, 130_100, |_| Some(ProbeReport::Failed(Failure::Reset)));
    assert_eq!(failing(&core, 130_100), 8);
    drive(&mut core, 130_100, 140_000, answered);
    assert_eq!(failing(&core, 140_000), 0);
}
