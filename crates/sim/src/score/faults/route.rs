//! Faults of the routers of a zone. The bots must name the router, too.

use std::time::Duration;

use canary_insight::Kind;

use super::{CUT, Expect, Fault, PATH, double, each_pair, fault, intermittent, join_groups, zone};
use crate::score::Mesh;
use crate::score::wording::PARALLEL_LINK;
use crate::world::{PARALLEL_LINKS, Router, Wire};

/// How many answers a router sends a second if it limits them. Some real ones send even fewer.
const ANSWERS_LIMITED: f64 = 5.0;

fn last_zone(mesh: &Mesh) -> usize {
    mesh.zones.last().copied().unwrap_or_default()
}

fn wires(zone: usize) -> impl Iterator<Item = Wire> {
    let both = move |link| [true, false].map(|is_outbound| Wire { zone, link, is_outbound });
    (0..PARALLEL_LINKS).flat_map(both)
}

/// Expects that no router of another zone is named.
fn spare_other_zones(mesh: &Mesh, expect: &mut Expect) {
    for zone in 0..last_zone(mesh) {
        let routers = [Router::Inner(zone), Router::Border(zone)].map(Router::address);
        for address in routers.into_iter().chain(wires(zone).map(Wire::address)) {
            expect.never.extend([format!("after {address}"), format!("rejected by {address}")]);
        }
    }
}

/// Expects that a router before the parallel links of the last zone is named.
fn expect_router(mesh: &Mesh, expect: &mut Expect) {
    let zone = last_zone(mesh);
    let routers = [Router::Inner(zone), Router::Border(zone)];
    expect.says.push(routers.map(|router| format!("after {}", router.address())).to_vec());
}

/// Breaks one link of the last zone in these directions.
fn break_link(mesh: &mut Mesh, expect: &mut Expect, directions: &[bool]) {
    let (zone, link) = (last_zone(mesh), mesh.rng.u8(..PARALLEL_LINKS));
    for wire in wires(zone) {
        if wire.link == link && directions.contains(&wire.is_outbound) {
            mesh.world.routers().broken.insert(wire);
        } else {
            expect
                .never
                .extend(["avoid", "went on to"].map(|words| format!("{words} {}", wire.address())));
        }
    }
    spare_other_zones(mesh, expect);
    expect.says.push(vec![PARALLEL_LINK.to_owned()]);
    expect.blame_groups(&[Kind::GroupLossy]);
}

fn break_all_links(mesh: &mut Mesh, expect: &mut Expect) {
    let zone = last_zone(mesh);
    mesh.world.routers().broken.extend(wires(zone));
    // Connections that are already open end, too.
    each_pair(expect, |a, b| mesh.world.cut(a, b, true));
    spare_other_zones(mesh, expect);
    expect.blame_groups(CUT);
}

/// Chooses the last zone. The border routers of all other zones never answer.
fn zone_behind_silent_routers(mesh: &mut Mesh, expect: &mut Expect) {
    let others = (0..last_zone(mesh)).map(Router::Border);
    mesh.world.routers().silent.extend(others);
    zone(mesh, expect);
}

fn zone_with_few_answers(mesh: &mut Mesh, expect: &mut Expect) {
    mesh.world.routers().answers_max = Some(ANSWERS_LIMITED);
    zone(mesh, expect);
}

fn repair(mesh: &mut Mesh, expect: &mut Expect) {
    let routers = mesh.world.routers();
    routers.broken.clear();
    routers.rejecting.clear();
    routers.silent.clear();
    routers.answers_max = None;
    join_groups(mesh, expect);
}

fn broken_link(mesh: &mut Mesh, expect: &mut Expect) {
    break_link(mesh, expect, &[true, false]);
    expect_router(mesh, expect);
}

fn dead_hop(mesh: &mut Mesh, expect: &mut Expect) {
    break_all_links(mesh, expect);
    expect_router(mesh, expect);
}

pub(super) const LINK: Fault =
    intermittent(fault("one link of four broken", zone, broken_link, repair));

pub(super) const LINK_ONE_WAY: Fault = intermittent(fault(
    "one link of four broken one way",
    zone,
    |mesh, expect| {
        break_link(mesh, expect, &[true]);
        expect_router(mesh, expect);
    },
    repair,
));

pub(super) const LINK_SILENT_ROUTERS: Fault = intermittent(fault(
    "one link of four broken, silent routers",
    zone_behind_silent_routers,
    broken_link,
    repair,
));

/// With so few answers the place may stay unknown, but it must not be wrong.
pub(super) const LINK_FEW_ANSWERS: Fault = intermittent(fault(
    "one link of four broken, routers limit answers",
    zone_with_few_answers,
    |mesh, expect| break_link(mesh, expect, &[true]),
    repair,
));

/// Other pairs of the zone fail several times in a row by chance, so the path takes long.
pub(super) const LINK_AND_PATH: Fault = double(intermittent(fault(
    "one link of four broken, and a path cut",
    zone,
    |mesh, expect| {
        broken_link(mesh, expect);
        expect.chosen = vec![expect.groups.0[0], expect.groups.1[0]];
        let (a, b) = expect.path();
        mesh.world.cut(a, b, true);
        expect.blame_path(PATH);
        mesh.run(Duration::from_secs(80));
    },
    repair,
)));

pub(super) const DEAD_HOP: Fault = fault("dead hop", zone, dead_hop, repair);

pub(super) const DEAD_HOP_SILENT_ROUTERS: Fault =
    fault("dead hop, silent routers", zone_behind_silent_routers, dead_hop, repair);

pub(super) const DEAD_HOP_FEW_ANSWERS: Fault =
    fault("dead hop, routers limit answers", zone_with_few_answers, dead_hop, repair);

pub(super) const FIREWALL: Fault = fault(
    "rejecting firewall",
    zone,
    |mesh, expect| {
        let zone = last_zone(mesh);
        mesh.world.routers().rejecting.insert(Router::Border(zone));
        let unreachable = Some(canary_core::Failure::Unreachable);
        each_pair(expect, |a, b| {
            mesh.world.deny(a, b, unreachable);
            mesh.world.deny(b, a, unreachable);
        });
        // The firewall answers with the address at which a packet arrived.
        let inside = wires(zone).filter(|wire| wire.is_outbound).map(Wire::address);
        let addresses = inside.chain([Router::Border(zone).address()]);
        expect.says.push(addresses.map(|address| format!("rejected by {address}")).collect());
        spare_other_zones(mesh, expect);
        expect.blame_groups(CUT);
    },
    repair,
);
