//! Runs every scenario with fixed seeds, and tests that every checker detects an injected fault.

use std::time::Duration;

use canary_core::Config;
use canary_sim::invariant;
use canary_sim::scenario::{ALL, Fault, Scenario, detections};
use canary_sim::stage::{Observers, Setup, Stage};
use canary_sim::{HostId, Link, Release, World, table};

fn setup(nodes: usize, seed: u64) -> Setup {
    Setup { nodes, seed, ..Setup::default() }
}

fn keeps_its_promises(scenario: &Scenario, setup: Setup) {
    let stage = scenario.run(setup);
    let broken: Vec<_> = stage.findings.iter().filter(|finding| !finding.held).collect();
    assert!(broken.is_empty(), "{broken:#?}\nreplay: {}", table::replay(scenario, &stage.setup));
}

#[test]
fn every_scenario_keeps_its_promises() {
    for scenario in ALL {
        for (nodes, seed) in [(2, 1), (3, 8), (5, 2), (10, 3), (25, 4)] {
            keeps_its_promises(scenario, setup(nodes, seed));
        }
    }
}

#[test]
fn the_basic_promises_are_kept_with_more_seeds() {
    for name in ["start", "detect", "pause", "partition", "restart", "twins"] {
        let scenario = Scenario::named(name).unwrap();
        for (nodes, seed) in [(4, 9), (5, 10), (5, 11), (5, 12), (20, 13)] {
            keeps_its_promises(&scenario, setup(nodes, seed));
        }
    }
    for (name, nodes) in [("start", 40), ("detect", 40), ("churn", 40), ("start", 100)] {
        keeps_its_promises(&Scenario::named(name).unwrap(), setup(nodes, 14));
    }
}

#[test]
fn and_with_loss_and_with_observers_that_pause_or_starve() {
    for scenario in ALL {
        keeps_its_promises(scenario, Setup { loss: 0.05, ..setup(12, 5) });
        keeps_its_promises(scenario, Setup { observers: Observers::Pausing, ..setup(12, 6) });
        keeps_its_promises(scenario, Setup { observers: Observers::Starved, ..setup(12, 7) });
    }
}

/// Setups in which the search for failures once found an error.
#[test]
fn runs_that_once_broke_a_promise_keep_it() {
    let found = [
        // The nodes on the other side of a bridge were repeatedly considered dead.
        ("bridge", setup(10, 1)),
        ("bridge", setup(18, 2_726_036_433)),
        // A new bot considered a running node dead, because a node that had been cut off for a long
        // time reported it.
        ("chaos", setup(10, 5)),
        // A host was cut off and paused immediately afterwards. The checker counted the pause as
        // time since the cut.
        ("chaos", setup(16, 4_276_892_266)),
        // A node restarted while it refused the connections of another node. That node considered
        // it dead until the next update of its new incarnation.
        ("chaos", Setup { loss: 0.01, observers: Observers::Pausing, ..setup(15, 2_227_428_336) }),
        // A node that restarted behind a cut got no connection attempts for two minutes.
        ("chaos", setup(10, 9)),
        // A host that had been overloaded measured some pairs much too late.
        ("chaos", setup(10, 2_788_950_929)),
        // A clock that was extremely wrong led to an incarnation that every node rejected.
        ("chaos", setup(10, 17)),
        // All nodes took a failure that began before a silence ended for a broken path.
        ("detect", Setup { loss: 0.05, ..setup(8, 698_482_832) }),
        ("detect", setup(31, 3_510_284_261)),
        // All nodes had rediscovered a node at the same moment, so they measured it in lockstep.
        // None of them measured it just after it stopped.
        ("detect", setup(16, 1_453_419_891)),
        // After a pause, a host gave an earlier result a later time, at which an outage had already
        // begun.
        ("detect", Setup { loss: 0.01, observers: Observers::Pausing, ..setup(7, 2_703_055_797) }),
        // The push of a suspicion did not reach a few nodes, and they never got it later.
        ("detect", setup(79, 2_641_100_635)),
        ("detect", Setup { loss: 0.05, observers: Observers::Starved, ..setup(74, 3_669_691_516) }),
        // Answers to digests had no suspicions. A host that had been paused got them only when
        // another node contacted it.
        ("detect", Setup { observers: Observers::Pausing, ..setup(76, 1_894_097_324) }),
        // Messages that had waited for a paused host were treated as new. In one case they hid a
        // death, and in another case a running node.
        ("detect", Setup { loss: 0.05, observers: Observers::Pausing, ..setup(60, 1) }),
        // A probe whose second request was never answered counted as evidence at the time of its
        // timeout, three seconds after the answer to its first request.
        ("detect", Setup { loss: 0.05, ..setup(46, 676_974_119) }),
        ("detect", Setup { loss: 0.05, ..setup(56, 2_252_232_880) }),
        ("detect", Setup { loss: 0.01, ..setup(18, 2_067_735_132) }),
        ("detect", Setup { loss: 0.05, ..setup(46, 6) }),
        ("restart", Setup { loss: 0.05, ..setup(31, 691_983_568) }),
        (
            "restart",
            Setup { loss: 0.05, observers: Observers::Starved, ..setup(49, 4_006_095_772) },
        ),
        // An overloaded host discarded the first probe of a pair, and every later one at the same
        // moment of its turn.
        ("start", Setup { observers: Observers::Starved, ..setup(12, 3_137_039_477) }),
        ("start", Setup { observers: Observers::Starved, ..setup(40, 3) }),
        // Failures from before a silence, and later successes of indirect probes, looked like a
        // broken path after the node was gone.
        ("detect", Setup { loss: 0.05, observers: Observers::Pausing, ..setup(15, 19_256_707) }),
        // The checker counted the pause of the observer as an error of the mesh.
        (
            "restart",
            Setup { loss: 0.05, observers: Observers::Pausing, ..setup(34, 2_778_867_208) },
        ),
        // The checker used only the overloaded observer.
        ("pause", Setup { loss: 0.05, observers: Observers::Starved, ..setup(8, 3_093_650_988) }),
    ];
    for (name, setup) in found {
        keeps_its_promises(&Scenario::named(name).unwrap(), setup);
    }
}

/// A host that did not keep up requested indirect probes of a previously suspected node only after
/// 10 s, or never.
#[test]
fn in_a_small_mesh_an_earlier_suspicion_does_not_delay_a_detection() {
    for (nodes, observers) in [(2, Observers::Starved), (3, Observers::Pausing)] {
        let mut rows = Vec::new();
        let cell = Setup { observers, ..setup(nodes, 1) };
        table::detector(cell, &[0.05], &[observers], 1..21, &mut rows).unwrap();
        let rows = String::from_utf8(rows).unwrap();
        let worst = |row: &str| row.split(',').nth(7).unwrap().parse::<f64>();
        for row in rows.lines().skip(1) {
            assert!(worst(row).is_ok_and(|seconds| seconds <= 8.0), "{row}");
        }
    }
}

/// Bots that waited for answers asked more and more peers for the same data, and kept each other
/// busy without end.
#[test]
fn a_mesh_with_little_cpu_time_forms_and_calms_down() {
    let scenario = Scenario::named("start-on-little-cpu").unwrap();
    keeps_its_promises(&scenario, Setup { cpu: Some(0.012), ..setup(60, 1) });
}

/// The three targets answered each join after its sender had given up, and no mesh formed.
#[test]
#[ignore = "full tier: simulates 300 hosts for minutes"]
fn a_crowd_is_admitted_by_targets_with_little_cpu_time() {
    let mut stage = Stage::new(setup(300, 1));
    (0..3).for_each(|seed| stage.world.limit_cpu(HostId(seed), Some(0.015)));
    let known = stage.wait_known(Duration::from_secs(120));
    assert!(known.is_some(), "{}", invariant::gap(&stage.world, HostId(299)));
}

#[test]
fn a_thousand_know_each_other_from_three_seeds() {
    let mut stage = Stage::new(setup(1000, 1));
    let known = stage.wait_known(Duration::from_secs(10));
    assert!(known.is_some(), "not known to all within 10 s");
}

/// Checks that a promise with this prefix was broken.
#[track_caller]
fn assert_broken(stage: &Stage, promise: &str) {
    let mut broken = stage.findings.iter().filter(|finding| !finding.held);
    assert!(broken.any(|finding| finding.promise.starts_with(promise)), "{:#?}", stage.findings);
}

fn settled(nodes: usize) -> Stage {
    let mut stage = Stage::new(setup(nodes, 1));
    stage.settle();
    assert!(stage.findings.iter().all(|finding| finding.held), "{:?}", stage.findings);
    stage
}

#[test]
fn the_checker_of_false_deaths_fails_on_a_death_that_the_script_does_not_know() {
    let mut stage = settled(6);
    stage.world.silence(HostId(3), true);
    stage.run(Duration::from_secs(10));
    stage.world.silence(HostId(3), false);
    stage.conclude();
    assert_broken(&stage, "no living node is considered dead");
}

#[test]
fn the_checker_of_lies_fails_on_a_latency_in_an_outage() {
    let mut stage = settled(6);
    // The script records a cut between these hosts, but the simulated network does not have it.
    stage.cut(HostId(1), HostId(2));
    stage.world.cut(HostId(1), HostId(2), false);
    stage.run(Duration::from_secs(10));
    stage.conclude();
    assert_broken(&stage, "an outage is no latency");
}

#[test]
fn the_checker_of_the_timeout_fails_on_a_latency_above_it() {
    let config = Config { probe_timeout: Duration::from_secs(20), ..Config::default() };
    let mut stage = Stage::with_config(setup(3, 1), config);
    stage.settle();
    stage.world.set_link(Link { delay: Duration::from_secs(2), ..Link::default() });
    stage.run(Duration::from_secs(60));
    stage.conclude();
    assert_broken(&stage, "no latency is above");
}

#[test]
fn the_checker_of_green_verdicts_fails_on_bots_that_hardly_measure() {
    let config = Config { probe_interval: Duration::from_secs(3600), ..Config::default() };
    let mut stage = Stage::with_config(setup(4, 1), config);
    stage.settle();
    stage.run(Duration::from_secs(120));
    stage.conclude();
    assert_broken(&stage, "a green verdict is true");
}

#[test]
fn the_checkers_of_an_upgrade_fail_on_lost_data_and_suspicions() {
    let mut stage = settled(6);
    assert_eq!((stage.world.rows_cut_short(), invariant::false_suspicions(&stage.world)), (0, 0));
    // The published row has no data of the next release yet.
    stage.world.set_release(HostId(3), Release::Next);
    assert!(stage.world.rows_cut_short() > 0);
    stage.world.silence(HostId(3), true);
    let suspected =
        stage.wait(Duration::from_secs(10), |world| invariant::false_suspicions(world) > 0);
    assert!(suspected.is_some());
}

#[test]
fn the_checkers_of_the_whole_mesh_fail_while_one_is_lacking() {
    let mut stage = settled(6);
    stage.world.silence(HostId(3), true);
    stage.run(Duration::from_secs(10));
    assert!(stage.wait_known(Duration::from_secs(5)).is_none());
    assert!(stage.wait_whole(Duration::from_secs(5)).is_none());
    assert!(invariant::lacks(&stage.world).contains("bot-0003"));
    stage.found("whole", None, Duration::from_secs(5));
    assert_broken(&stage, "whole");
}

#[test]
fn the_checker_of_detection_fails_when_nothing_is_detected() {
    let mut stage = settled(6);
    let name = stage.world.name(HostId(3)).clone();
    let observers: Vec<_> = (0..3).map(HostId).collect();
    let detected = stage
        .wait_detected(std::slice::from_ref(&name), &observers, Duration::from_secs(5))
        .remove(0);
    assert!(detected.iter().all(Option::is_none));
    let crashed = detections(&mut stage, &[(Fault::Refused, HostId(3))]).remove(0);
    assert!(crashed.quantile(1.0).is_some_and(|taken| taken < Duration::from_secs(6)));
}

/// Runs a scenario with a wrong configuration, and returns the stage with its findings.
fn with_config(scenario: &str, nodes: usize, config: Config) -> Stage {
    let mut stage = Stage::with_config(short(nodes), config);
    Scenario::named(scenario).unwrap().run_on(&mut stage);
    stage
}

/// The same with a fault that the script does not include.
fn with_fault(scenario: &str, fault: impl FnOnce(&mut World)) -> Stage {
    let mut stage = Stage::new(short(6));
    fault(&mut stage.world);
    Scenario::named(scenario).unwrap().run_on(&mut stage);
    stage
}

fn short(nodes: usize) -> Setup {
    Setup { lasting: Duration::from_secs(10), ..setup(nodes, 1) }
}

#[test]
fn the_checkers_of_a_start_fail_when_one_is_cut_off() {
    let stage = with_fault("start", |world| world.silence(HostId(3), true));
    assert_broken(&stage, "every bot knows");
    assert_broken(&stage, "every bot holds");
    assert_broken(&stage, "no bot is stuck");
}

#[test]
fn the_checker_of_calm_fails_on_bots_that_talk_all_the_time() {
    let config = Config { gossip_interval: Duration::from_millis(100), ..Config::default() };
    assert_broken(&with_config("join", 6, config), "requests per bot");
}

#[test]
fn the_checker_of_a_start_on_little_cpu_fails_when_there_is_none() {
    let mut stage = Stage::new(Setup { cpu: Some(0.001), ..setup(20, 1) });
    Scenario::named("start-on-little-cpu").unwrap().run_on(&mut stage);
    assert_broken(&stage, "every bot knows every bot");
}

#[test]
fn the_checker_of_settling_fails_when_one_is_cut_off() {
    let stage = with_fault("detect", |world| world.silence(HostId(3), true));
    assert_broken(&stage, "the mesh settles");
}

#[test]
fn the_checker_of_healing_fails_when_a_pair_stays_cut() {
    let stage = with_fault("partition", |world| world.cut(HostId(1), HostId(2), true));
    assert_broken(&stage, "one mesh again");
}

#[test]
fn the_checker_of_a_stopped_peer_fails_on_bots_that_wait_too_long_for_answers() {
    let config = Config { probe_timeout: Duration::from_secs(3600), ..Config::default() };
    assert_broken(&with_config("pause", 6, config), "failures of a stopped peer");
}

#[test]
fn the_checkers_of_bridges_fail_on_bots_that_hardly_gossip() {
    let config = Config { gossip_interval: Duration::from_secs(120), ..Config::default() };
    assert_broken(&with_config("bridge", 20, config), "a partial partition settles");
}

#[test]
fn the_checker_of_measuring_on_fails_on_bots_that_hardly_measure() {
    let config = Config { probe_interval: Duration::from_secs(3600), ..Config::default() };
    assert_broken(&with_config("bridge", 20, config), "every pair is still measured");
}

#[test]
fn the_checkers_of_twins_fail_when_there_is_only_one() {
    let stage = with_fault("twins", |world| world.crash(HostId(1)));
    assert_broken(&stage, "a newcomer with a living name");
    assert_broken(&stage, "of two that live one yields");
}

#[test]
fn the_checkers_of_gossip_fail_on_bots_that_talk_all_the_time() {
    let config = Config {
        gossip_interval: Duration::from_millis(100),
        gossip_fanout: 4,
        gossip_rate_max: 100_000_000,
        ..Config::default()
    };
    let stage = with_config("start", 200, config);
    assert_broken(&stage, "gossip sent per bot");
    assert_broken(&stage, "gossip against");
}

#[test]
fn the_checker_of_rows_fails_on_one_that_grows_old() {
    let mut stage = settled(6);
    let before = invariant::oldest_row(&stage.world).unwrap();
    stage.world.silence(HostId(3), true);
    stage.run(Duration::from_secs(60));
    assert!(invariant::oldest_row(&stage.world).unwrap() > before + Duration::from_secs(40));
}
