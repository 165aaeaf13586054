//! Tests situations that no scenario covers, with fixed seeds.

use std::time::Duration;

use canary_core::{Config, Status};
use canary_sim::invariant::{
    all_know_all, dropped_by_all, false_deaths, full_matrix, is_settled, no_bogus_latency,
};
use canary_sim::{HostId, Link, World};

const SEEDS: std::ops::Range<u64> = 0..5;

fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}

/// Returns a mesh of `count` bots that start at the same time. The first three are the join
/// targets.
fn start(seed: u64, count: usize, link: Link) -> World {
    let mut world = World::new(seed, Config::default(), link);
    world.add_bots(count);
    world
}

fn settle(world: &mut World) {
    world.run_until(secs(30), is_settled).expect("a healthy mesh settles");
}

#[test]
fn the_same_seed_gives_the_same_run() {
    let run = |seed| {
        let mut world = start(seed, 20, Link { loss: 0.05, ..Link::default() });
        world.run(secs(5));
        world.crash(HostId(7));
        world.run(secs(10));
        world.fingerprint()
    };
    assert_eq!(run(1), run(1));
    assert_ne!(run(1), run(2));
}

#[test]
fn five_percent_loss_and_pauses_of_two_seconds_cause_no_false_death() {
    for seed in SEEDS {
        let mut world = start(seed, 20, Link { loss: 0.05, ..Link::default() });
        settle(&mut world);
        for round in 0..20 {
            let paused = HostId((round * 7 + seed as usize) % 20);
            world.pause(paused);
            world.run(secs(2));
            world.resume(paused);
            world.run(secs(1));
            let deaths = false_deaths(&world, |_, _| true);
            assert!(deaths.is_empty(), "seed {seed}, round {round}: {deaths:?}");
        }
    }
}

#[test]
fn all_but_one_restarted_are_one_mesh_again() {
    for seed in SEEDS {
        let mut world = start(seed, 10, Link::default());
        settle(&mut world);
        // The survivor is not a join target. It must find the others, or they must find it.
        for index in 0..9 {
            world.crash(HostId(index));
        }
        world.run(secs(20));
        for index in 0..9 {
            world.start(HostId(index), &[HostId(0), HostId(1), HostId(2)]);
        }
        let healed = world.run_until(secs(30), is_settled);
        assert!(healed.is_some(), "seed {seed}: not one mesh within 30 s");
    }
}

#[test]
fn a_goodbye_is_no_alarm() {
    for seed in SEEDS {
        let mut world = start(seed, 10, Link::default());
        settle(&mut world);
        let name = world.name(HostId(9)).clone();
        world.leave(HostId(9));
        let left = world.run_until(secs(3), |world| {
            let status = |id| world.member(id, &name).map(|member| member.status);
            world.running().all(|id| status(id) == Some(Status::Left))
        });
        assert!(left.is_some(), "seed {seed}");
    }
}

#[test]
fn a_settled_mesh_of_forty_gossips_little() {
    let mut world = start(3, 40, Link::default());
    settle(&mut world);
    world.run(secs(10));
    let before = world.gossip_bytes();
    world.run(secs(60));
    let per_bot_and_second = (world.gossip_bytes() - before) / 60 / 40;
    // Forty rows with forty cells of eight bytes every 10 s, and two digests per second with their
    // answers.
    assert!(per_bot_and_second < 8_000, "{per_bot_and_second} bytes a second");
}

#[test]
fn every_checker_fails_on_its_planted_fault() {
    let mut world = start(1, 5, Link::default());
    assert!(!all_know_all(&world) && !full_matrix(&world), "new bots know nothing");
    settle(&mut world);
    assert!(all_know_all(&world) && full_matrix(&world));
    assert!(!no_bogus_latency(&world, Duration::ZERO), "every latency is above zero");
    let name = world.name(HostId(4)).clone();
    assert!(!dropped_by_all(&world, &name), "all bots dropped a living node");
    // The checker has no information about this partition. It must report false deaths, and missing
    // pairs and nodes.
    world.put_on_island(HostId(4), 1);
    world.run(secs(20));
    assert!(!false_deaths(&world, |_, _| true).is_empty());
    assert!(!all_know_all(&world));
    // A new bot that no other node can reach leaves gaps in the matrix.
    world.put_on_island(HostId(4), 0);
    settle(&mut world);
    let newcomer = world.add("newcomer", &[]);
    world.silence(newcomer, true);
    world.run(secs(10));
    assert!(!full_matrix(&world));
}

#[test]
fn many_dead_do_not_keep_the_living_from_being_measured() {
    let config = Config { probe_rate_max: 5.0, ..Config::default() };
    let mut world = World::new(1, config, Link::default());
    world.add_bots(40);
    world.run_until(secs(60), full_matrix).expect("a healthy mesh settles");
    (2..40).for_each(|index| world.crash(HostId(index)));
    world.run(secs(120));
    let measured = |world: &World| {
        let snapshot = world.snapshot(HostId(0)).unwrap();
        snapshot.member(world.name(HostId(1))).unwrap().pair.main().successes
    };
    let before = measured(&world);
    world.run(secs(30));
    assert!(measured(&world) >= before + 5, "the living pair is measured every few seconds");
}
