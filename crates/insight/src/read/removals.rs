//! Nodes that were removed from the mesh, and are not expected back.

use canary_core::{MemberView, Snapshot, Status};

/// Whether a bot has published that a node was removed from the mesh.
pub(crate) fn is_removed(member: &MemberView, snapshot: &Snapshot) -> bool {
    let trusted = snapshot.nodes().filter(|_| !snapshot.is_restricted);
    let rows = trusted.filter_map(|member| member.row.as_ref());
    let mut ends = rows.chain(&snapshot.own_row).flat_map(|row| row.frame().ends());
    member.status == Status::Left && ends.any(|end| end.instance == member.record.instance)
}
