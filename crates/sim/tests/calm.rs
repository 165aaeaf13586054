//! Tests the savings of a large mesh that is calm, and that trouble ends them on all bots.

use std::time::Duration;

use canary_core::{Config, Labels, RowState};
use canary_sim::{HostId, Link, World};

/// Few more than 50, because the time of a run grows with the square.
const HOSTS: usize = 60;
const FULL_INTERVAL: Duration = Duration::from_secs(3);
const CALM_AFTER: Duration = Duration::from_secs(135);

fn zone_of(host: HostId) -> usize {
    host.0 % 2
}

/// A mesh in two zones that has had the time to become calm.
fn mesh(config: Config) -> World {
    let mut world = World::new(1, config, Link::default());
    for host in (0..HOSTS).map(HostId) {
        let labels = Labels::new([("zone".to_owned(), zone_of(host).to_string())]).unwrap();
        let targets: Vec<_> = (0..host.0.min(3)).map(HostId).collect();
        world.add_labelled(&format!("bot-{}", host.0), labels, &targets);
    }
    world.run(CALM_AFTER);
    world
}

/// How many bots measure less often than at the full rate.
fn calm_bots(world: &World) -> usize {
    world.snapshots().filter(|snapshot| snapshot.pair_interval > FULL_INTERVAL).count()
}

/// Runs a mesh, and checks that every bot has a current row of every other one all the time.
fn run_with_current_rows(world: &mut World, seconds: u64) {
    for _ in 0..seconds {
        world.run(Duration::from_secs(1));
        for snapshot in world.snapshots() {
            let is_current = |member| snapshot.row_state(member) == RowState::Current;
            assert!(snapshot.members.iter().all(is_current), "{}", snapshot.me.name);
        }
    }
}

#[test]
fn a_calm_mesh_sends_less_until_one_host_loses_packets() {
    let mut world = mesh(Config::default());
    assert_eq!(calm_bots(&world), HOSTS);
    let (within, between) = world.traffic_during(zone_of, |world| run_with_current_rows(world, 30));
    assert!((within.probes + between.probes) / HOSTS as u64 <= 30 * 17, "{within:?} {between:?}");
    assert!(between.gossip_bytes * 5 < within.gossip_bytes, "{within:?} {between:?}");

    world.set_way_of(HostId(7), Some(Link { loss: 0.03, ..Link::default() }));
    world.run(Duration::from_secs(15));
    assert_eq!(calm_bots(&world), 0);
}

#[test]
fn the_only_node_outside_a_large_zone_gets_no_more_gossip_than_others() {
    let mut world = World::new(1, Config::default(), Link::default());
    let zone_of = |host: HostId| usize::from(host.0 == 7);
    for host in (0..2 * HOSTS).map(HostId) {
        let labels = Labels::new([("zone".to_owned(), zone_of(host).to_string())]).unwrap();
        world.add_labelled(&format!("bot-{}", host.0), labels, &[HostId(0)][..host.0.min(1)]);
    }
    world.run(Duration::from_secs(25));
    let (within, between) = world.traffic_during(zone_of, |world| world.run(FULL_INTERVAL * 7));
    // Its calls and those to it are both between zones.
    let normal = 2 * within.calls / (2 * HOSTS as u64);
    assert!(between.calls < normal * 3 / 2, "{within:?} {between:?}");
}

#[test]
fn a_mesh_with_a_chosen_rate_keeps_it_and_rows_arrive_despite_a_cut_within_a_zone() {
    let mut world = mesh(Config { probe_rate_max: 49.0, ..Config::default() });
    assert_eq!(calm_bots(&world), 0);

    for host in world.ids().filter(|host| zone_of(*host) == 1 && host.0 != 7) {
        world.cut(HostId(7), host, true);
    }
    world.run(Duration::from_secs(40));
    run_with_current_rows(&mut world, 20);
}
