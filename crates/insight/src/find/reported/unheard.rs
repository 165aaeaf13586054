//! Keeps the incidents about the clock and the certificate of a node open while its rows do not
//! arrive. A missing row is no repair.

use canary_core::{Snapshot, Status};

use super::clocks::Clocks;
use crate::track::Tracker;
use crate::types::finding::Finding;
use crate::types::incident::{Culprit, Kind};

/// The findings that are not `present` only because rows are missing.
pub(crate) fn findings(
    present: &[Finding],
    tracker: &Tracker,
    clocks: &Clocks,
    snapshot: &Snapshot,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for missing in tracker.missing(present) {
        if is_unknown(missing.finding, clocks, snapshot)
            && !present.iter().any(|new| supersedes(new, missing.finding))
        {
            findings.push(missing.repeat());
        }
    }
    findings
}

fn supersedes(new: &Finding, old: &Finding) -> bool {
    new.culprit == old.culprit && new.kind == Kind::CertificateExpired
}

/// Whether the node of a finding is dead, or so many others are that no clock can be checked.
fn is_unknown(finding: &Finding, clocks: &Clocks, snapshot: &Snapshot) -> bool {
    let Culprit::Node(name) = &finding.culprit else { return false };
    let is_of_clock = finding.kind == Kind::ClockWrong;
    if !is_of_clock && finding.kind != Kind::CertificateExpiring {
        return false;
    }
    let needs_all = is_of_clock && clocks.is_undecided();
    let mut dead = snapshot.nodes().filter(|node| node.status == Status::Dead);
    dead.any(|node| needs_all || node.record.name == *name)
}
