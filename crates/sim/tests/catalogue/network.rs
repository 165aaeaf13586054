//! Faults of the network between the nodes.

use std::time::Duration;

use canary_core::Failure;
use canary_sim::{Effect, World};

use super::checks::DATABASE;
use super::mesh::{ALL, Mesh, ZONE_A, ZONE_B, delay};
use super::{Scenario, scenario};

const DROP_ALL: Effect = Effect::Drop(1.0);
const FIREWALL: Effect = Effect::Block(Failure::Timeout);

pub(super) const OUTAGES: &[Scenario] = &[
    scenario(
        "The WAN link between the zones fails, and both sides can reach the receiver",
        |mesh| mesh.impair_both_ways(ZONE_A, ZONE_B, DROP_ALL),
        Mesh::heal,
    ),
    scenario(
        "A firewall drops connections from zone a to zone b",
        |mesh| mesh.impair(ZONE_A, ZONE_B, FIREWALL),
        Mesh::heal,
    ),
    scenario(
        "A firewall drops connections from app-1 to db-2",
        |mesh| mesh.impair("app-1", "db-2", FIREWALL),
        Mesh::heal,
    ),
    scenario(
        "A tunnel between the zones drops packets larger than 1,400 bytes",
        |mesh| mesh.impair_both_ways(ZONE_A, ZONE_B, Effect::SizeLimit(1400)),
        Mesh::heal,
    ),
    scenario(
        "Some of the parallel links between the zones drop everything",
        |mesh| mesh.impair_share(ZONE_A, ZONE_B, DROP_ALL, 0.25),
        Mesh::heal,
    ),
];

pub(super) const IMPAIRMENTS: &[Scenario] = &[
    scenario(
        "A bad cable on web-3 drops 10% of packets",
        |mesh| mesh.impair_both_ways("web-3", ALL, Effect::Drop(0.1)),
        Mesh::heal,
    ),
    scenario(
        "0.7% of packets to db-1 are lost",
        |mesh| mesh.impair(ALL, "db-1", Effect::Drop(0.007)),
        Mesh::heal,
    ),
    scenario(
        "5% of packets from zone a to zone b are lost",
        |mesh| mesh.impair(ZONE_A, ZONE_B, Effect::Drop(0.05)),
        Mesh::heal,
    ),
    scenario(
        "15% of packets between app-1 and db-2 are lost",
        |mesh| mesh.impair_both_ways("app-1", "db-2", Effect::Drop(0.15)),
        Mesh::heal,
    ),
    scenario(
        "8% of packets are lost on only some paths between the zones",
        |mesh| mesh.impair_both_ways("web-1 app-1", "web-3 db-2", Effect::Drop(0.08)),
        Mesh::heal,
    ),
    scenario(
        "Half of the paths to db-2 slow down",
        |mesh| mesh.impair_both_ways("web-1 app-1 app-2", "db-2", delay(40)),
        Mesh::heal,
    ),
    scenario(
        "Round trips to db-2 take 80 ms longer",
        |mesh| mesh.impair_both_ways("db-2", ALL, delay(40)),
        Mesh::heal,
    ),
    scenario(
        "Traffic between the zones takes a 60 ms detour",
        |mesh| mesh.impair_both_ways(ZONE_A, ZONE_B, delay(30)),
        Mesh::heal,
    ),
    scenario(
        "Round trips between app-1 and db-2 take 80 ms longer",
        |mesh| mesh.impair_both_ways("app-1", "db-2", delay(40)),
        Mesh::heal,
    ),
    scenario(
        "The network card of db-1 falls back to a low speed",
        |mesh| mesh.set("db-1", World::slow_bursts, Duration::from_millis(60)),
        |mesh| mesh.set("db-1", World::slow_bursts, Duration::ZERO),
    ),
];

/// These faults stop by themselves.
pub(super) const FLAPPING: &[Scenario] = &[
    scenario("The link of web-3 goes down for 15 seconds every minute", flap_link, |_| {}),
    scenario("The WAN link goes down for 15 seconds every minute", flap_wan_link, |_| {}),
    scenario("The bot on app-1 is in a crash loop", crash_repeatedly, |_| {}),
    scenario("The database goes down for 20 seconds every minute", flap_database, |_| {})
        .checking(&[DATABASE]),
    scenario("The link of db-2 drops out for 400 ms every 30 seconds", interrupt_link, |_| {}),
    scenario("The hypervisor pauses db-2 for 800 ms every 30 seconds", pause_machine, |_| {}),
    scenario("A firewall between the zones keeps losing its state", forget_connections, |_| {}),
];

/// Enough for the bots to see a pattern.
const REPEATS: usize = 4;

fn flap_link(mesh: &mut Mesh) {
    let host = mesh.host("web-3");
    for _ in 0..REPEATS {
        mesh.world.silence(host, true);
        mesh.bots.pagers[0].set_loss(host, 1.0);
        mesh.pass(15);
        mesh.world.silence(host, false);
        mesh.bots.pagers[0].set_loss(host, 0.0);
        mesh.pass(45);
    }
}

fn flap_wan_link(mesh: &mut Mesh) {
    for _ in 0..REPEATS {
        mesh.impair_both_ways(ZONE_A, ZONE_B, DROP_ALL);
        mesh.pass(15);
        mesh.heal();
        mesh.pass(45);
    }
}

fn crash_repeatedly(mesh: &mut Mesh) {
    for _ in 0..REPEATS {
        mesh.crash("app-1");
        mesh.pass(20);
        mesh.start("app-1");
        mesh.pass(40);
    }
}

fn flap_database(mesh: &mut Mesh) {
    for _ in 0..REPEATS {
        mesh.fail_check(ALL, DATABASE, Failure::Refused);
        mesh.pass(20);
        mesh.repair_checks();
        mesh.pass(40);
    }
}

fn interrupt_link(mesh: &mut Mesh) {
    for _ in 0..REPEATS {
        mesh.impair_both_ways("db-2", ALL, DROP_ALL);
        mesh.world.run(Duration::from_millis(400));
        mesh.heal();
        mesh.pass(30);
    }
}

fn pause_machine(mesh: &mut Mesh) {
    let host = mesh.host("db-2");
    let pause = Duration::from_millis(800);
    for _ in 0..REPEATS {
        for other in mesh.hosts(ALL) {
            mesh.world.interrupt(host, other, pause);
        }
        mesh.world.pause(host);
        mesh.world.run(pause);
        mesh.world.resume(host);
        mesh.pass(30);
    }
}

fn forget_connections(mesh: &mut Mesh) {
    let zone_b = mesh.hosts(ZONE_B);
    for _ in 0..REPEATS {
        mesh.world.forget_connections(|from, to| zone_b.contains(&from) != zone_b.contains(&to));
        mesh.pass(40);
    }
}
