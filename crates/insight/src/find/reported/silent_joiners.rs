//! Keeps the incident about a refused host open when the host stops asking. Its link may have died.
//! Only its admission is a repair.

use std::net::IpAddr;
use std::sync::Arc;

use canary_core::{MemberView, Snapshot};

use crate::model::limits::{REFUSALS_END_WITHIN, SILENT_JOINER_KEPT};
use crate::read::removals::is_removed;
use crate::track::Tracker;
use crate::types::facts::Statement;
use crate::types::facts::reported::{LastRequest, Reported};
use crate::types::finding::Finding;
use crate::types::incident::Culprit;

/// The findings that are not `present` only because their hosts have stopped asking.
pub(crate) fn findings(
    present: &[Finding],
    tracker: &Tracker,
    snapshot: &Snapshot,
) -> Vec<Finding> {
    let now = snapshot.now.time;
    let mut findings = Vec::new();
    for missing in tracker.missing(present).filter(|one| one.is_recent(now)) {
        let mut finding = missing.repeat();
        let Statement::Reported(Reported::RefusedHost(joiner)) = &mut finding.statement else {
            continue;
        };
        let last = joiner.last_request.get_or_insert_with(|| LastRequest {
            reported_at: missing.seen_at,
            known: Arc::new(snapshot.nodes().map(|node| node.record.name.clone()).collect()),
        });
        if now.since(last.reported_at) < SILENT_JOINER_KEPT
            && !is_settled(&finding.culprit, last, snapshot)
        {
            findings.push(finding);
        }
    }
    findings
}

/// Whether the host was admitted, or its node was removed.
fn is_settled(host: &Culprit, last: &LastRequest, snapshot: &Snapshot) -> bool {
    if let Culprit::Node(name) = host {
        let Some(member) = snapshot.member(name) else { return false };
        return member.status.is_present() || is_removed(member, snapshot);
    }
    let address = host.to_string();
    snapshot.present().any(|member| may_have_asked(member, &address, last, snapshot))
}

/// Whether a node may be the host that asked from this address. Behind NAT or a proxy, it has another
/// one.
fn may_have_asked(
    member: &MemberView,
    address: &str,
    last: &LastRequest,
    snapshot: &Snapshot,
) -> bool {
    let host = member.record.target.host();
    let is_new = member.since + REFUSALS_END_WITHIN > last.reported_at;
    let is_comparable = host.parse::<IpAddr>().is_ok() && snapshot.dials(&member.record);
    let ended_refusals = member.since <= last.reported_at + REFUSALS_END_WITHIN;
    let has_new_name = !last.known.contains(&member.record.name);
    is_new && (host == address || ended_refusals || has_new_name && !is_comparable)
}
