//! Faults of checked services, and of the paths to them.

use std::time::Duration;

use canary_core::Failure;
use canary_sim::{Effect, Server};

use super::mesh::{self, Mesh, SERVICES, ZONE_B, delay};
use super::{Scenario, scenario};

pub(super) const DATABASE: &str = "tcp:10.8.0.50:5432#name=postgres";
pub(super) const SHOP: &str = "https://shop.example.com/health#name=shop";
const SWITCH: &str = "ping:10.8.0.1#name=core-switch";
const DNS_SERVERS: [&str; 2] = ["name-server:10.0.0.2", "name-server:10.0.0.3"];
const DNS_NAME: &str = "dns:api.example.com";
const GATEWAY: &str = "gateway:10.0.0.1";
const TELNET: &str = "closed:10.8.0.50:23";

pub(super) const ALL: &[Scenario] = &[
    scenario(
        "The database stops responding",
        |mesh| mesh.fail_check(mesh::ALL, DATABASE, Failure::Timeout),
        Mesh::repair_checks,
    )
    .checking(&[DATABASE]),
    scenario(
        "The database refuses connections",
        |mesh| mesh.fail_check(mesh::ALL, DATABASE, Failure::Refused),
        Mesh::repair_checks,
    )
    .checking(&[DATABASE]),
    scenario(
        "Only app-2 can't reach the database",
        |mesh| mesh.fail_check("app-2", DATABASE, Failure::Timeout),
        Mesh::repair_checks,
    )
    .checking(&[DATABASE]),
    scenario(
        "Zone b can't reach the database",
        |mesh| mesh.fail_check(ZONE_B, DATABASE, Failure::Timeout),
        Mesh::repair_checks,
    )
    .checking(&[DATABASE]),
    scenario(
        "The shop returns HTTP 502",
        |mesh| mesh.fail_check(mesh::ALL, SHOP, Failure::Protocol),
        Mesh::repair_checks,
    )
    .checking(&[SHOP]),
    scenario(
        "The shop returns HTTP 502 for 20% of requests",
        |mesh| shop(mesh).errors = Some((0.2, Failure::Protocol)),
        |mesh| shop(mesh).errors = None,
    )
    .checking(&[SHOP]),
    scenario(
        "The shop takes 3 seconds to respond",
        |mesh| mesh.world.slow_service(&SHOP.parse().unwrap(), Some(Duration::from_secs(3))),
        |mesh| mesh.world.slow_service(&SHOP.parse().unwrap(), None),
    )
    .checking(&[SHOP]),
    scenario(
        "Round trips from zone b to the database take 80 ms longer",
        |mesh| mesh.impair_both_ways(ZONE_B, SERVICES, delay(40)),
        Mesh::heal,
    )
    .checking(&[DATABASE]),
    scenario(
        "10% of packets to and from the database are lost",
        |mesh| mesh.impair_both_ways(mesh::ALL, SERVICES, Effect::Drop(0.1)),
        Mesh::heal,
    )
    .checking(&[DATABASE]),
    scenario(
        "A switch stops responding to pings",
        |mesh| mesh.fail_check(mesh::ALL, SWITCH, Failure::Timeout),
        Mesh::repair_checks,
    )
    .checking(&[SWITCH]),
    scenario(
        "One of two DNS servers goes down",
        |mesh| mesh.fail_check(mesh::ALL, DNS_SERVERS[0], Failure::Timeout),
        Mesh::repair_checks,
    )
    .checking(&DNS_SERVERS),
    scenario(
        "Both DNS servers go down, so the shop's name doesn't resolve",
        |mesh| {
            mesh.fail_check(mesh::ALL, DNS_SERVERS[0], Failure::Timeout);
            mesh.fail_check(mesh::ALL, DNS_SERVERS[1], Failure::Timeout);
        },
        Mesh::repair_checks,
    )
    .checking(&[DNS_SERVERS[0], DNS_SERVERS[1], SHOP]),
    scenario(
        "A DNS record is deleted",
        |mesh| mesh.fail_check(mesh::ALL, DNS_NAME, Failure::Dns),
        Mesh::repair_checks,
    )
    .checking(&[DNS_NAME]),
    scenario(
        "web-2 loses its default gateway",
        |mesh| mesh.fail_check("web-2", GATEWAY, Failure::Timeout),
        Mesh::repair_checks,
    )
    .checking(&[GATEWAY, DATABASE]),
    scenario(
        "A port that should be closed accepts connections",
        |mesh| mesh.fail_check(mesh::ALL, TELNET, Failure::PortOpen),
        Mesh::repair_checks,
    )
    .checking(&[TELNET]),
];

fn shop(mesh: &mut Mesh) -> &mut Server {
    mesh.world.server(&SHOP.parse().unwrap())
}
