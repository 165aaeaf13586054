//! Tests the promises of the mesh with real processes on loopback.

use std::process::Command;
use std::time::{Duration, Instant};

use crate::support::kernel;
use crate::support::tools::Running;
use crate::support::{
    Bot, Plan, all_know_all, alone, beside_others, calls_dead, eventually, fitting, full_matrix,
    get_json, mesh, mesh_of, only_missing, patience, plans, plans_at, plans_with, secs, settle,
    suspects, throughout, wait, wait_at_rest,
};

const PROBE_TIMEOUT_NANOS: u64 = 3_000_000_000;
/// Bots publish latencies as codes that are accurate to 0.05%.
const CODE_ERROR: f64 = 1.0005;
/// The number of threads that read the matrices of a large mesh.
const LOOKERS: usize = 8;

/// Starts `count` bots at the same time. Returns how long it takes after the last start until every
/// bot has all nodes, and until every bot has a result for every pair.
fn start_together(count: usize, limit: Duration) -> (Vec<Bot>, Option<Duration>, Option<Duration>) {
    let plans = plans(count);
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    let started = Instant::now();
    let mut waiting: Vec<_> = bots.iter().collect();
    let known = wait(limit, || {
        waiting.retain(|bot| bot.nodes().is_none_or(|known| known.len() + 1 < count));
        waiting.is_empty()
    });
    let known = known.map(|_| started.elapsed());
    // The matrix of a hundred bots has megabytes of text. Reading it repeatedly would be the
    // heaviest load of all, and reading one bot after another would take minutes on a busy machine.
    let has_all = |bot: &Bot| bot.measured() >= count * (count - 1);
    let full = std::thread::scope(|scope| {
        let looking = bots.chunks(count.div_ceil(LOOKERS)).map(|some| {
            scope.spawn(move || {
                let mut waiting: Vec<_> = some.iter().collect();
                wait_at_rest(limit, 2, || {
                    while waiting.last().is_some_and(|bot| has_all(bot)) {
                        waiting.pop();
                    }
                    waiting.is_empty()
                })
            })
        });
        let looking: Vec<_> = looking.collect();
        looking.into_iter().map(|one| one.join().unwrap()).collect::<Option<Vec<_>>>()
    });
    (bots, known, full.map(|_| started.elapsed()))
}

/// Sends a signal to the last bot and removes it from the list. Waits until all other bots have
/// dropped it, and no other node.
fn fault_is_known_to_all(bots: &mut Vec<Bot>, signal: &str) {
    let victim = bots.pop().unwrap();
    victim.signal(signal);
    let limit = patience(secs(6));
    let dropped = wait(limit, || only_missing(bots, victim.name()));
    eprintln!("{} others, SIG{signal}: dropped by all after {dropped:?}", bots.len());
    assert!(
        dropped.is_some(),
        "{} others, SIG{signal}: not dropped by all within {limit:?}",
        bots.len()
    );
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_bot_stopped_for_a_minute_comes_back_without_a_false_latency() {
    let _turn = beside_others();
    let bots = mesh(5);
    let victim = &bots[4];
    victim.signal("STOP");
    let longest = (PROBE_TIMEOUT_NANOS as f64 * CODE_ERROR) as u64;
    let honest = |bot: &Bot| {
        for sample in bot.samples() {
            assert!(
                sample.nanos.is_none_or(|nanos| nanos <= longest),
                "{} serves {sample:?}",
                bot.name()
            );
        }
    };
    throughout(secs(60), || bots[..4].iter().for_each(honest));
    victim.signal("CONT");
    let back = wait(secs(15), || {
        bots.iter().for_each(honest);
        all_know_all(&bots) && full_matrix(&bots)
    });
    eprintln!("back after {back:?}");
    assert!(back.is_some(), "not back within 15 s");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn all_but_one_killed_and_started_again_are_one_mesh() {
    let _turn = beside_others();
    let mut bots = mesh(6);
    // The survivor is not a join target. It must find the others, or they must find it.
    for bot in &mut bots[..5] {
        bot.kill();
    }
    let survivor = bots.pop().unwrap();
    eventually!(secs(15), || survivor.lists_count(0));
    let mut again: Vec<_> = bots.iter().map(|bot| bot.plan.start()).collect();
    again.push(survivor);
    settle(&again);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_bot_restarted_at_another_port_is_in_and_its_old_address_is_forgotten() {
    let _turn = beside_others();
    let mut bots = mesh(4);
    let mut moved = bots.pop().unwrap();
    moved.kill();
    bots.push(moved.plan.on_free_ports().start());
    settle(&bots);
    let (path, target) = (format!("/api/v2/nodes/{}", moved.name()), bots[3].plan.target());
    let knows = |bot: &Bot| get_json(bot.api(), &path).is_some_and(|node| node["target"] == target);
    eventually!(secs(10), || bots.iter().all(knows));
    // No bot must connect to the old address any more. The listener waits longer than the interval
    // in which dead nodes are retried.
    let old = std::net::TcpListener::bind((moved.plan.address, moved.plan.mesh_port)).unwrap();
    old.set_nonblocking(true).unwrap();
    let dialled = wait(secs(12), || old.accept().is_ok());
    assert!(dialled.is_none(), "the old address was dialled again after {dialled:?}");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_second_bot_with_the_name_of_a_living_one_exits_with_code_four() {
    let _turn = beside_others();
    let bots = mesh(3);
    let mut plan = plans(1).remove(0);
    plan.name = bots[2].name().to_owned();
    plan.seeds = vec![bots[0].plan.target()];
    let mut twin = plan.start();
    let status = twin.ended(secs(10)).expect("the twin ends");
    assert_eq!(status.code(), Some(4));
    let log = twin.log();
    assert!(log.contains("the name is taken") && log.contains(&bots[2].plan.target()), "{log}");
    assert!(all_know_all(&bots));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn another_bot_at_a_dead_ones_address_does_not_keep_the_dead_alive() {
    let _turn = beside_others();
    let mut bots = mesh(4);
    let mut dead = bots.pop().unwrap();
    dead.kill();
    let mut heir = dead.plan.clone();
    heir.name = "heir".to_owned();
    bots.push(heir.start());
    let dropped = wait(patience(secs(6)), || bots.iter().all(|bot| bot.omits(dead.name())));
    assert!(dropped.is_some(), "the dead one is kept alive");
    settle(&bots);
}

#[test]
fn a_terminated_bot_leaves_within_three_seconds_without_a_suspicion() {
    let _turn = beside_others();
    for signal in ["TERM", "INT"] {
        let mut bots = mesh_of(&plans_with(4, &["--debug"]));
        let mut leaving = bots.pop().unwrap();
        leaving.signal(signal);
        let status = leaving.ended(patience(secs(3))).expect("it ends in time");
        assert_eq!(status.code(), Some(0), "{}", leaving.log());
        let dropped = wait(patience(secs(2)), || bots.iter().all(|bot| bot.omits(leaving.name())));
        assert!(dropped.is_some(), "a goodbye arrives at once");
        let log = bots[0].log();
        assert!(log.contains("the node left") && !suspects(&log), "{log}");
        // After a crash, the log must report a suspected node.
        bots.pop().unwrap().kill();
        eventually!(secs(30), || bots.iter().any(|bot| suspects(&bot.logged())));
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_own_address_among_the_targets_is_fine_and_names_are_looked_up() {
    // Old (Go) bots exited if their own address was in the list.
    let _turn = beside_others();
    let mut plans = plans_at([127, 0, 0, 1].into(), 2);
    let [first, second] = [0, 1].map(|index| format!("localhost:{}", plans[index].mesh_port));
    plans.iter_mut().for_each(|plan| plan.seeds = vec![format!("dns:{first}"), second.clone()]);
    mesh_of(&plans);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_mesh_on_ipv6_is_a_mesh() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::IPV6_LOOPBACK]) {
        return;
    }
    let address = std::net::IpAddr::from(std::net::Ipv6Addr::LOCALHOST);
    mesh_of(&plans_at(address, 3));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn as_the_first_process_of_a_container_a_bot_still_leaves_on_sigterm() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::USER_NAMESPACES]) {
        return;
    }
    let plan = plans(1).remove(0);
    let mut command = Command::new("unshare");
    // The first process of a PID namespace receives only signals that it handles.
    command.args(["--user", "--map-root-user", "--pid", "--fork", "--kill-child", "--"]);
    command.arg(env!("CARGO_BIN_EXE_canary-bot"));
    let mut outer = plan.start_by(command);
    eventually!(secs(10), || outer.nodes().is_some(), "it starts");
    let inner =
        std::fs::read_to_string(format!("/proc/{0}/task/{0}/children", outer.pid())).unwrap();
    assert!(Command::new("kill").args(["-TERM", inner.trim()]).status().unwrap().success());
    let status = outer.ended(secs(3)).expect("it ends within 3 s");
    assert_eq!(status.code(), Some(0));
}

mod exclusive {
    use super::*;

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn forty_bots_started_at_one_instant_are_a_whole_mesh_and_survive_faults() {
        let _turn = alone();
        let (known_in, full_in) = (patience(secs(3)), patience(secs(6)));
        let in_time = |known: Option<Duration>, full: Option<Duration>| {
            known.is_some_and(|known| known <= known_in) && full.is_some_and(|full| full <= full_in)
        };
        let start = || {
            let (bots, known, full) = start_together(40, secs(60));
            eprintln!(
                "40 bots: all know all after {known:?}, every pair at every bot after {full:?}"
            );
            assert!(known.is_some() && full.is_some(), "the mesh did not form");
            (bots, known, full)
        };
        // Every attempt must form a mesh. Only its time is the best of three, because other programs
        // share this machine.
        let (mut bots, mut known, mut full) = start();
        for _ in 0..2 {
            if !in_time(known, full) {
                drop(std::mem::take(&mut bots));
                (bots, known, full) = start();
            }
        }
        assert!(in_time(known, full), "known after {known:?}, full after {full:?}");
        // All bots must still run.
        assert!(bots.iter_mut().all(Bot::running));
        for fault in ["KILL", "STOP"] {
            fault_is_known_to_all(&mut bots, fault);
        }
    }

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn a_hundred_bots_started_at_one_instant_are_a_whole_mesh() {
        let _turn = alone();
        // All bots share the machine, and each has two threads. The time depends on the machine, and a
        // slower one runs fewer bots. But all of them must form one mesh.
        let count = fitting(100);
        let (mut bots, known, full) = start_together(count, secs(240));
        eprintln!(
            "{count} bots: all know all after {known:?}, every pair at every bot after {full:?}"
        );
        assert!(known.is_some() && full.is_some(), "known after {known:?}, full after {full:?}");
        assert!(bots.iter_mut().all(Bot::running));
        eventually!(secs(30), || all_know_all(&bots), "a bot lost a member");
    }

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn a_crash_and_a_stop_are_known_to_all_in_small_meshes() {
        let _turn = alone();
        std::thread::scope(|scope| {
            for count in [2, 3, 5] {
                for signal in ["KILL", "STOP"] {
                    scope.spawn(move || fault_is_known_to_all(&mut mesh(count), signal));
                }
            }
        });
    }

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn a_starved_machine_causes_no_false_death() {
        let _turn = alone();
        let mut bots = mesh(20);
        let cores = std::thread::available_parallelism().unwrap().get();
        let busy = |_| Running::start(Command::new("sh").args(["-c", "while :; do :; done"]));
        let load: Vec<_> = (0..2 * cores).map(busy).collect();
        throughout(secs(60), || {
            for bot in &bots {
                let known = bot.nodes();
                assert!(
                    known.as_ref().is_none_or(|known| known.len() == 19),
                    "{} knows only {known:?}",
                    bot.name()
                );
            }
        });
        drop(load);
        settle(&bots);
        for bot in &mut bots {
            let log = bot.log();
            assert!(!calls_dead(&log), "{log}");
        }
    }
}
