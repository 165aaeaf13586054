//! Faults of single nodes, and of several at once.

use canary_core::Failure;
use canary_sim::{Effect, Starvation, World};

use super::checks::{DATABASE, SHOP};
use super::mesh::{ALL, Mesh, ZONE_B};
use super::{Scenario, scenario};

pub(super) const NODES: &[Scenario] = &[
    scenario("The bot on web-2 crashes", |mesh| mesh.crash("web-2"), |mesh| mesh.start("web-2")),
    scenario("db-2 loses power", |mesh| mesh.power_off("db-2"), |mesh| mesh.start("db-2")),
    scenario(
        "db-2 loses power, and an operator removes it from the mesh",
        |mesh| mesh.power_off("db-2"),
        |mesh| mesh.world.remove(mesh.host("web-1"), mesh.host("db-2")),
    ),
    scenario(
        "app-2 doesn't come back from a reboot",
        |mesh| {
            mesh.stop("app-2");
            mesh.pass_minutes(14);
        },
        |mesh| mesh.start("app-2"),
    ),
    scenario(
        "app-2 is cut off from the other nodes, but can still reach the receiver",
        |mesh| mesh.set("app-2", World::put_on_island, 1),
        |mesh| mesh.set("app-2", World::put_on_island, 0),
    ),
    scenario(
        "Every host except web-1 loses power",
        |mesh| mesh.power_off("web-2 app-1 db-1 web-3 app-2 db-2"),
        |mesh| mesh.start("web-2 app-1 db-1 web-3 app-2 db-2"),
    ),
    scenario(
        "A firewall on db-1 drops inbound connections",
        |mesh| mesh.set("db-1", World::deny_inbound, Some(Failure::Timeout)),
        |mesh| mesh.set("db-1", World::deny_inbound, None),
    ),
    scenario(
        "A firewall on app-1 drops outbound connections",
        |mesh| mesh.set("app-1", World::deny_outbound, Some(Failure::Timeout)),
        |mesh| mesh.set("app-1", World::deny_outbound, None),
    ),
    scenario(
        "The connection tracking table on web-3 is full",
        |mesh| mesh.set("web-3", World::bar, Some(Failure::Timeout)),
        |mesh| mesh.set("web-3", World::bar, None),
    ),
    scenario(
        "app-1 runs out of source ports",
        |mesh| mesh.set("app-1", World::deny_outbound, Some(Failure::Local)),
        |mesh| mesh.set("app-1", World::deny_outbound, None),
    ),
    scenario(
        "app-1 is starved of CPU time",
        |mesh| mesh.set("app-1", World::starve, Some(Starvation::TWENTIETH)),
        |mesh| mesh.set("app-1", World::starve, None),
    ),
    scenario("Another machine takes the IP address of db-2", share_address, Mesh::heal),
];

pub(super) const GROUPED: &[Scenario] = &[
    scenario(
        "db-1 loses power, and takes the database with it",
        |mesh| {
            mesh.power_off("db-1");
            mesh.fail_check(ALL, DATABASE, Failure::Timeout);
        },
        |mesh| {
            mesh.start("db-1");
            mesh.repair_checks();
        },
    )
    .checking(&[DATABASE]),
    scenario("All of zone b loses power", |mesh| mesh.power_off(ZONE_B), |mesh| mesh.start(ZONE_B)),
    scenario(
        "Two unrelated hosts lose power",
        |mesh| mesh.power_off("web-2 db-2"),
        |mesh| mesh.start("web-2 db-2"),
    ),
    scenario(
        "The bots on three hosts crash",
        |mesh| mesh.crash("web-2 app-1 db-2"),
        |mesh| mesh.start("web-2 app-1 db-2"),
    ),
    scenario(
        "The database and the shop fail together",
        |mesh| {
            mesh.fail_check(ALL, DATABASE, Failure::Refused);
            mesh.fail_check(ALL, SHOP, Failure::Protocol);
        },
        Mesh::repair_checks,
    )
    .checking(&[DATABASE, SHOP]),
];

/// The other machine wins the ARP race half of the time, and refuses the connections.
fn share_address(mesh: &mut Mesh) {
    mesh.impair_share(ALL, "db-2", Effect::Block(Failure::Refused), 0.5);
    mesh.impair_share("db-2", ALL, Effect::Block(Failure::Refused), 0.5);
}
