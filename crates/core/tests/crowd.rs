//! Tests that the bots of a large mesh do not all turn to one node at once, and that they leave a
//! busy node the time to catch up.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use canary_core::limits::{
    BUSY_RECORDS, BUSY_TARGET_WAIT, INQUIRERS, JOIN_TIMEOUT, NEIGHBOURS_MAX,
};
use canary_core::{
    Config, Core, Exchange, Failure, JoinAnswer, Output, Record, Request, RequestId, Response,
    Suspicion,
};

use crate::support::{
    Mock, World, admit, answer, at, core, core_of, deliver_undrained, fails, orders, peer_of,
    record, run, suspicion, well,
};

fn nodes(count: usize) -> Vec<Arc<Record>> {
    (0..count).map(|index| record(&format!("n{index:03}"))).collect()
}

/// A core that has measured each of so many members after 10 s.
fn mesh(count: usize) -> (Core, Vec<Arc<Record>>) {
    let (mut core, members) = (core(Config::default()), nodes(count));
    members.iter().for_each(|member| admit(&mut core, member, at(0)));
    run(&mut core, 0, 10_000, |output, _| well(output));
    (core, members)
}

/// The timeouts of the joins at a target from second 10 to second 130.
fn joins(members: usize, result: impl Fn(&Output) -> Mock) -> Vec<Duration> {
    let (mut core, _) = mesh(members);
    core.handle_seeds(vec!["seed:8081".parse().unwrap()], at(10_000));
    let mut timeouts = Vec::new();
    run(&mut core, 10_000, 130_000, |output, _| match output {
        Output::Call { request: Request::Join(_), timeout, .. } => {
            timeouts.push(*timeout);
            result(output)
        }
        _ => well(output),
    });
    timeouts
}

fn join_answer(answer: JoinAnswer) -> Mock {
    Mock::Call(Ok(Response::Join(answer)))
}

#[test]
fn a_join_that_timed_out_is_repeated_with_more_time() {
    let timeouts = joins(0, |output| fails(output, Failure::Timeout));
    assert_eq!(timeouts[..3], [JOIN_TIMEOUT, BUSY_TARGET_WAIT, BUSY_TARGET_WAIT]);
    let timeouts = joins(0, |output| fails(output, Failure::Refused));
    assert_eq!(timeouts[..3], [JOIN_TIMEOUT; 3]);
}

#[test]
fn a_target_is_asked_less_often_if_it_is_busy_or_the_mesh_is_large() {
    let refuses: fn(&Output) -> Mock = |output| fails(output, Failure::Refused);
    let is_busy: fn(&Output) -> Mock = |_| join_answer(JoinAnswer::Busy);
    // The target is a name, or a load balancer, so it is asked again and again.
    let admits: fn(&Output) -> Mock = |_| join_answer(JoinAnswer::Admitted(record("n000")));
    for (what, members, result, expected) in [
        ("refuses a small mesh", 5, refuses, 35..55),
        ("is busy", 5, is_busy, 9..16),
        ("refuses a large mesh", 400, refuses, 4..7),
        ("admits a small mesh", 5, admits, 23..26),
        ("admits a large mesh", 400, admits, 4..7),
    ] {
        let asked = joins(members, result).len();
        assert!(expected.contains(&asked), "a target that {what} was asked {asked} times");
    }
}

#[test]
fn a_target_that_fails_once_is_asked_again_soon_in_a_large_mesh_too() {
    let (mut core, members) = mesh(400);
    core.handle_seeds(vec!["seed:8081".parse().unwrap()], at(10_000));
    let mut times = Vec::new();
    run(&mut core, 10_000, 60_000, |output, now| match output {
        Output::Call { request: Request::Join(_), .. } => {
            times.push(now);
            match times.len() {
                2 => fails(output, Failure::Refused),
                _ => join_answer(JoinAnswer::Admitted(Arc::clone(&members[0]))),
            }
        }
        _ => well(output),
    });
    assert!(times[1] - times[0] >= 20_000 && times[2] - times[1] < 8000, "{times:?}");
}

/// A seed with so many members takes 10 s to admit a bot, and 4 s for each message. Returns the times
/// of all probes and messages to the seed after that in milliseconds, and the members of the bot.
fn after_a_slow_admission(members: usize) -> (Vec<u64>, usize) {
    let (mut seed, _) = mesh(members);
    let mut newcomer = core_of("newcomer", Config::default(), 2);
    let (seed_record, own) = (Arc::clone(seed.record()), Arc::clone(newcomer.record()));
    admit(&mut seed, &own, at(10_000));
    newcomer.handle_seeds(vec![seed_record.target.clone()], at(0));
    let mut times = Vec::new();
    run(&mut newcomer, 0, 60_000, |output, now| {
        let is_to_seed = peer_of(output) == Some(&seed_record);
        times.extend(is_to_seed.then_some(now));
        match output {
            Output::Call { request: Request::Join(_), .. } => {
                join_answer(JoinAnswer::Admitted(Arc::clone(&seed_record))).after(10_000)
            }
            Output::Call { request: Request::Exchange(exchange), timeout, .. } if is_to_seed => {
                let answer = answer(&mut seed, &own, (**exchange).clone(), at(10_000));
                let delay = if *timeout == BUSY_TARGET_WAIT { 4000 } else { 0 };
                Mock::Call(Ok(Response::Exchange(Box::new(answer)))).after(delay)
            }
            _ => well(output),
        }
    });
    (times, newcomer.snapshot(at(60_000)).members.len())
}

#[test]
fn a_target_that_a_crowd_keeps_busy_is_only_asked_for_its_members() {
    let (times, members) = after_a_slow_admission(60);
    assert_eq!((&times[..2], members), (&[10_000, 14_000][..], 61));
    assert!((30_000..51_000).contains(&times[2]), "{times:?}");
    let (times, _) = after_a_slow_admission(3);
    assert!(times[2] < 14_200, "a small mesh: {times:?}");
}

#[test]
fn a_bot_that_stood_still_does_not_blame_a_joiner_for_a_timeout() {
    let answer_after = |is_running: bool| {
        let mut core = core(Config::default());
        core.handle_request(RequestId(1), Request::Join(record("owl")), at(0));
        let Some(Output::Call { id, .. }) = core.poll_output() else { panic!("no dial-back") };
        if is_running {
            run(&mut core, 0, 1500, |_, _| Mock::Nothing);
        }
        core.handle_response(id, Err(Failure::Timeout.into()), at(1500));
        orders(&mut core).find_map(|output| match output {
            Output::Reply { response: Response::Join(answer), .. } => Some(answer),
            _ => None,
        })
    };
    assert!(matches!(answer_after(true), Some(JoinAnswer::Unreachable(_))));
    assert!(matches!(answer_after(false), Some(JoinAnswer::Busy)));
}

#[test]
fn a_bot_that_is_behind_sends_a_newcomer_few_records() {
    let records_at = |now| {
        let (mut core, members) = mesh(300);
        let wants_records = members.iter().map(|member| member.instance).collect();
        let request = Exchange { wants_records, ..Exchange::default() };
        answer(&mut core, &members[0], request, at(now)).records.len()
    };
    assert_eq!(records_at(10_000), 300);
    assert_eq!(records_at(12_000), BUSY_RECORDS);
}

#[test]
fn few_bots_of_a_large_mesh_ask_a_suspected_node_unless_many_are_suspected() {
    let asked_of_200 = |pause: u64| {
        let (mut core, members) = mesh(8 * INQUIRERS);
        let mut asked = 0;
        let mut world = World::new(|output: &Output, _| {
            if let Output::Call { request: Request::Exchange(sent), peer: Some(peer), .. } = output
            {
                let is_about_peer = |about: &Suspicion| about.instance == peer.instance;
                asked +=
                    usize::from(sent.suspicions.len() == 1 && is_about_peer(&sent.suspicions[0]));
            }
            well(output)
        });
        for (suspect, number) in members[1..=200].iter().zip(0..) {
            let now = 10_000 + number * pause;
            deliver_undrained(&mut core, &members[0], suspicion(suspect, 0, false), at(now));
            world.step(&mut core, now);
        }
        asked
    };
    assert!((10..50).contains(&asked_of_200(100)), "{}", asked_of_200(100));
    assert!(asked_of_200(0) >= 180, "{}", asked_of_200(0));
}

#[test]
fn a_bot_gossips_with_few_neighbours_and_replaces_them_slowly() {
    let (mut core, _) = mesh(300);
    run(&mut core, 10_000, 60_000, |output, _| well(output));
    let mut called = BTreeSet::new();
    run(&mut core, 60_000, 260_000, |output, _| {
        if let Output::Call { target, .. } = output {
            called.insert(target.clone());
        }
        well(output)
    });
    assert!((NEIGHBOURS_MAX + 1..NEIGHBOURS_MAX + 25).contains(&called.len()), "{}", called.len());
}

#[test]
fn a_bot_that_is_cut_off_stops_asking_peers_for_probes() {
    let (mut core, _) = mesh(200);
    let mut asked = 0;
    run(&mut core, 10_000, 20_000, |output, now| {
        let is_indirect = matches!(output, Output::Call { request: Request::IndirectProbe(_), .. });
        asked += usize::from(is_indirect && now > 13_000);
        fails(output, Failure::Timeout).after(3000)
    });
    assert!(asked < 50, "{asked}");
}
