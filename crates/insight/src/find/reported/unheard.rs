//! Keeps the incidents about the clock and the certificate of a node open while its rows do not
//! arrive. A missing row is no repair.

use canary_core::{Snapshot, Status};

use super::clocks::Clocks;
use crate::track::Tracker;
use crate::types::finding::Finding;
use crate::types::incident::{Culprit, Kind, Subkind};

/// The latest findings of such incidents.
#[derive(Debug, Default)]
pub(crate) struct Unheard {
    latest: Vec<Finding>,
}

impl Unheard {
    /// The findings that are not `present` only because rows are missing.
    pub(crate) fn findings(
        &mut self,
        present: &[Finding],
        tracker: &Tracker,
        clocks: &Clocks,
        snapshot: &Snapshot,
    ) -> Vec<Finding> {
        self.latest.retain(|old| {
            tracker.is_open(&old.key) && !present.iter().any(|new| supersedes(new, old))
        });
        let unknown = self.latest.iter().filter(|old| is_unknown(old, clocks, snapshot));
        let unknown = unknown.cloned().collect();
        for finding in present {
            if is_of_clock(finding) || finding.kind == Kind::CertificateExpiring {
                self.latest.push(finding.clone());
            }
        }
        unknown
    }
}

fn is_of_clock(finding: &Finding) -> bool {
    finding.subkind == Some(Subkind::ClockWrong)
}

fn supersedes(new: &Finding, old: &Finding) -> bool {
    new.key == old.key
        || new.culprit == old.culprit && new.subkind == Some(Subkind::CertificateExpired)
}

/// Whether the node of a finding is dead, or so many others are that no clock can be checked.
fn is_unknown(finding: &Finding, clocks: &Clocks, snapshot: &Snapshot) -> bool {
    let Culprit::Node(name) = &finding.culprit else { return false };
    let needs_all = is_of_clock(finding) && clocks.is_undecided();
    let mut dead = snapshot.nodes().filter(|node| node.status == Status::Dead);
    dead.any(|node| needs_all || node.record.name == *name)
}
