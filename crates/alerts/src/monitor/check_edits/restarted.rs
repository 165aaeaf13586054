//! Finds the edits that come with a peer's restart, by comparing the rows of its two runs.
//!
//! When Kubernetes replaces pods, each new bot starts with the new checks and an empty data
//! directory. No bot ever has both forms in its settings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use canary_core::{
    CheckEdit, CheckId, CheckList, CheckTarget, HostChecks, Instance, NodeName, Row, ServiceCheck,
    Snapshot,
};

/// Pods are all alike, so a sample shows the edits of a large mesh.
const WATCHED_MAX: usize = 64;

/// The latest row with checks of some peers, and the run that it's from.
#[derive(Debug, Default)]
pub(super) struct RestartedPeers(BTreeMap<NodeName, (Instance, Arc<Row>)>);

impl RestartedPeers {
    pub(super) fn read(&mut self, snapshot: &Snapshot) -> Vec<CheckEdit> {
        self.0.retain(|name, _| snapshot.member(name).is_some());
        let mut edits = Vec::new();
        for member in snapshot.present().filter(|_| !snapshot.is_restricted).take(WATCHED_MAX) {
            let Some(row) = member.row.as_ref().filter(|row| row.has_checks()) else { continue };
            let (name, instance) = (member.record.name.clone(), member.record.instance);
            if let Some((run, before)) = self.0.insert(name, (instance, Arc::clone(row)))
                && run != instance
            {
                let [before, after] = [&before, row].map(|row| row.checks().unwrap_or_default());
                let mut removed = only_in(&before, &after, snapshot);
                let mut added = only_in(&after, &before, snapshot);
                edits.extend(CheckEdit::take_from(&mut removed, &mut added));
            }
        }
        if self.0.len() > 2 * WATCHED_MAX {
            self.0.clear();
        }
        edits
    }
}

/// A row only has the ids of the checks that its bot leaves to others.
fn only_in(one: &HostChecks, other: &HostChecks, snapshot: &Snapshot) -> CheckList {
    let own = &ids(one) - &ids(other);
    let measured = one.results.iter().map(|result| &result.check);
    let known = measured.chain(snapshot.check_labels.checks());
    let listed = known.filter(|check| own.contains(&check.id()) && is_configured(check));
    listed.map(|check| (check.clone(), 0)).collect()
}

fn ids(checks: &HostChecks) -> BTreeSet<CheckId> {
    let measured = checks.results.iter().map(|result| result.check.id());
    measured.chain(checks.others.iter().copied()).collect()
}

fn is_configured(check: &ServiceCheck) -> bool {
    check.kind().target() != CheckTarget::Discovered
}
