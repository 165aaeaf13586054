//! Lets the bots agree on a fault near a limit.
//!
//! All bots read the same rows, but at different moments, and a restarted bot has fewer of them. So
//! one bot may find that a fault has passed a limit, while another one just does not. That one
//! follows if it has the same finding, so that its verdict is not green beside an incident.

use std::collections::BTreeSet;

use canary_core::Snapshot;

use crate::types::facts::Hold;
use crate::types::finding::Finding;
use crate::types::incident::Id;

/// Bots with several receivers publish the number of the receiver in these bits of an id.
const RECEIVER_BITS: u64 = 0xff;

/// Removes the holds of findings for which another bot has an open incident. `published` has the ids
/// that the bots list. An incident with an open alert counts too.
pub(crate) fn follow_others(
    findings: &mut [Finding],
    published: impl Iterator<Item = Id>,
    snapshot: &Snapshot,
) {
    let mut near: Vec<_> = findings.iter_mut().filter(|one| is_near_limit(one)).collect();
    if near.is_empty() {
        return;
    }
    let mut open: BTreeSet<_> = published.map(|id| id.0 & !RECEIVER_BITS).collect();
    for sent in snapshot.present().filter_map(|member| member.row.as_ref()?.sent_alerts()) {
        let alerts = sent.alerts.iter().filter(|alert| alert.is_open && alert.is_seen);
        open.extend(alerts.map(|alert| alert.incident & !RECEIVER_BITS));
    }
    for finding in &mut near {
        if open.contains(&(finding.key.id().0 & !RECEIVER_BITS)) {
            finding.holds.clear();
        }
    }
}

/// Whether a fault has an impact and goes on, and only needs more time.
fn is_near_limit(finding: &Finding) -> bool {
    let mut holds = finding.holds.iter();
    !finding.has_no_hold()
        && holds.all(|hold| matches!(hold, Hold::NotLasting | Hold::CulpritUnclear))
}
