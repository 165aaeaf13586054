//! Finds the checks that nobody runs, because their nodes are down or have left.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use canary_core::limits::SERVICE_CHECKS_LISTED_MAX;
use canary_core::{CheckTarget, CheckedBy, MemberView, ServiceCheck, Snapshot, Status, Time};
use canary_insight::absence::{Absence, Absences};

/// Every verdict counts these checks, and a large outage mustn't make that slow.
const ROWS_READ_MAX: usize = 64;

/// The last node that ran a check.
pub(super) struct LastRunner<'a> {
    node: &'a MemberView,
    absence: Option<Absence>,
}

impl LastRunner<'_> {
    /// Its last sign of life.
    pub(super) fn seen_at(&self) -> Time {
        self.node.evidence_at
    }

    pub(super) fn reason(&self) -> String {
        let state = match self.absence {
            Some(Absence::Rebooting) => "is rebooting",
            Some(Absence::Overdue) => "shut down and didn't come back",
            Some(Absence::Stopped | Absence::Removed) => "was stopped",
            None if self.node.status == Status::Dead => "is unreachable",
            None => "isn't sending results",
        };
        format!("no node is running it: {} {state}", self.node.record.name)
    }
}

fn is_heard(node: &MemberView, snapshot: &Snapshot) -> bool {
    node.status.is_present() && snapshot.row_state(node).is_heard()
}

/// The checks in the last rows of silent nodes that aren't among the `running` ones.
pub(super) fn unattended<'a>(
    running: &BTreeMap<ServiceCheck, CheckedBy>,
    snapshot: &'a Snapshot,
) -> BTreeMap<ServiceCheck, LastRunner<'a>> {
    let mut silent: Vec<_> = snapshot.nodes().filter(|node| !is_heard(node, snapshot)).collect();
    let mut found = BTreeMap::new();
    if silent.is_empty() {
        return found;
    }
    silent.sort_by_key(|node| Reverse(node.evidence_at));
    let absences = Absences::new(snapshot);
    for node in silent.into_iter().take(ROWS_READ_MAX) {
        let absence = absences.of(node);
        let Some(checks) = node.row.as_ref().and_then(|row| row.checks()) else { continue };
        for result in checks.results {
            let is_wanted = match absence {
                Some(Absence::Removed) => false,
                // Nobody misses the gateway of a host that was taken out of service.
                Some(Absence::Stopped) => result.check.kind().target() != CheckTarget::Discovered,
                _ => true,
            };
            let has_room = running.len() + found.len() < SERVICE_CHECKS_LISTED_MAX;
            if is_wanted && has_room && !running.contains_key(&result.check) {
                found.entry(result.check).or_insert(LastRunner { node, absence });
            }
        }
    }
    found
}
