//! Large packets that are lost while small ones arrive.

use canary_insight::Kind;

use super::{CUT, Expect, Fault, PATH, each_pair, fault, one, two, zone};
use crate::score::Mesh;
use crate::world::HostId;

/// The largest packets that arrive.
const BYTES_MAX: Option<u16> = Some(1400);

/// Each pair tries large packets only once in this many turns.
const fn seldom_tried(fault: Fault) -> Fault {
    Fault { turns: canary_core::limits::LARGE_EVERY, ..fault }
}

fn others(mesh: &Mesh, id: HostId) -> Vec<HostId> {
    mesh.all_but(&[id])
}

fn limit_node(mesh: &mut Mesh, expect: &Expect, bytes_max: Option<u16>) {
    let id = expect.first();
    for other in others(mesh, id) {
        mesh.world.limit_packets(id, other, bytes_max);
        mesh.world.limit_packets(other, id, bytes_max);
    }
}

fn limit_groups(mesh: &mut Mesh, expect: &Expect, bytes_max: Option<u16>) {
    each_pair(expect, |a, b| {
        mesh.world.limit_packets(a, b, bytes_max);
        mesh.world.limit_packets(b, a, bytes_max);
    });
}

pub(super) const PATH_ONE_WAY: Fault = seldom_tried(fault(
    "large packets lost, path",
    two,
    |mesh, expect| {
        let (a, b) = expect.path();
        mesh.world.limit_packets(a, b, BYTES_MAX);
        expect.blame_path(PATH);
    },
    |mesh, expect| {
        let (a, b) = expect.path();
        mesh.world.limit_packets(a, b, None);
    },
));

pub(super) const NODE: Fault = seldom_tried(fault(
    "large packets lost, node",
    one,
    |mesh, expect| {
        limit_node(mesh, expect, BYTES_MAX);
        expect.blame_first(&[Kind::InboundBroken]);
    },
    |mesh, expect| limit_node(mesh, expect, None),
));

pub(super) const ZONE: Fault = seldom_tried(fault(
    "large packets lost, zone",
    zone,
    |mesh, expect| {
        limit_groups(mesh, expect, BYTES_MAX);
        expect.blame_groups(CUT);
    },
    |mesh, expect| limit_groups(mesh, expect, None),
));
