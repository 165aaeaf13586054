//! Decides whose results still arrive.

use canary_core::{MemberView, NodeName, Snapshot, Status};

/// Whether a node is dead, or its probes to this bot are overdue. No probe tests a node that only dials
/// out, so its death is known late.
pub(super) fn is_silent(member: &MemberView, snapshot: &Snapshot) -> bool {
    let is_overdue = snapshot.now.time.since(member.evidence_at) > 2 * member.interval;
    !member.status.is_present() || is_overdue && !snapshot.dials(&member.record)
}

/// Whether the contact with a node is broken, even if its row is not old yet.
pub(super) fn is_interrupted(member: &MemberView, snapshot: &Snapshot) -> bool {
    member.status != Status::Alive
        || is_silent(member, snapshot) && snapshot.rules.requires(&member.record, &snapshot.me)
}

pub(super) fn has_not_left(member: &MemberView) -> bool {
    member.status != Status::Left
}

/// The other known nodes that have not left.
pub(super) fn others(snapshot: &Snapshot) -> impl Iterator<Item = &MemberView> {
    snapshot.nodes().filter(|member| has_not_left(member))
}

/// Whether the results of a node arrive. If not, earlier ones say nothing about the present.
pub(super) fn is_current(snapshot: &Snapshot, source: &NodeName) -> bool {
    snapshot.member(source).is_some_and(|member| snapshot.row_state(member).unmeasured().is_none())
}
