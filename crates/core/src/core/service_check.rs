//! Checks of services outside the mesh.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Core, Snapshot};
use crate::check_edits::CheckEdits;
use crate::check_labels::CheckLabels;
use crate::context::PartnerRows;
use crate::context::members::ME;
use crate::identity::Record;
use crate::limits::{DISCOVERED_CHECKS_LISTED_MAX, SERVICE_CHECKS_LISTED_MAX};
use crate::row::check_kind::{CheckKind, CheckTarget};
use crate::row::check_path::{CheckReport, StoredBaselines};
use crate::row::service_check::{
    CheckId, CheckResult, CheckState, PackedCheck, ServiceCheck, entries,
};
use crate::service_check::schedule::PlannedCheck;
use crate::util::time::Now;

/// The results of one check on all hosts that have it.
#[derive(Clone, Debug, Default)]
pub struct CheckedBy {
    /// The hosts that measured it recently, with their results.
    pub results: Vec<(Arc<Record>, CheckResult)>,
    /// The hosts without a recent result. Most of them leave the check to others.
    pub others: Vec<Arc<Record>>,
}

impl Snapshot {
    /// Whether any row has a check that fails. This costs much less than [`Self::checks`].
    pub fn has_failed_check(&self) -> bool {
        let rows = self.present().filter_map(|member| member.row.as_ref()).chain(&self.own_row);
        let mut packed = rows.filter_map(|row| row.packed_checks());
        packed.any(|(packed, _)| entries(packed).any(PackedCheck::fails))
    }

    /// All checks of services outside the mesh, with the results of the hosts whose rows arrive.
    pub fn checks(&self) -> BTreeMap<ServiceCheck, CheckedBy> {
        let heard = self.present().filter(|member| self.row_state(member).is_heard());
        let others = heard.filter_map(|member| Some((&member.record, member.row.as_ref()?)));
        let own = self.own_row.as_ref().map(|row| (&self.me, row));
        let mut all: BTreeMap<ServiceCheck, CheckedBy> = BTreeMap::new();
        let mut left: Vec<(CheckId, &Arc<Record>)> = Vec::new();
        let mut results = Vec::new();
        for (record, row) in own.into_iter().chain(others) {
            let Some(checks) = row.checks() else { continue };
            left.extend(checks.others.into_iter().map(|id| (id, record)));
            results.extend(checks.results.into_iter().map(|result| (record, result)));
        }
        // Each node may have a gateway and a NodePort of its own, which can fill the list. Failing
        // checks get the room first, and then the services that the nodes share.
        results.sort_by_key(|(_, result)| {
            let is_per_node =
                matches!(result.check.kind(), CheckKind::Gateway | CheckKind::NodePort);
            (!result.state.is_failed(), is_per_node)
        });
        let mut discovered = 0;
        for (record, result) in results {
            if !all.contains_key(&result.check) {
                let is_discovered = result.check.kind().target() == CheckTarget::Discovered;
                let is_full = is_discovered && discovered >= DISCOVERED_CHECKS_LISTED_MAX;
                if is_full || all.len() >= SERVICE_CHECKS_LISTED_MAX {
                    continue;
                }
                discovered += usize::from(is_discovered);
            }
            let checked = all.entry(result.check.clone()).or_default();
            match result.state {
                CheckState::Unmeasured => checked.others.push(Arc::clone(record)),
                _ => checked.results.push((Arc::clone(record), result)),
            }
        }
        let names: BTreeMap<CheckId, ServiceCheck> =
            all.keys().map(|check| (check.id(), check.clone())).collect();
        for (id, record) in left {
            if let Some(checked) = names.get(&id).and_then(|check| all.get_mut(check)) {
                checked.others.push(Arc::clone(record));
            }
        }
        for checked in all.values_mut() {
            checked.results.sort_by(|(one, _), (other, _)| one.name.cmp(&other.name));
            checked.others.sort_by(|one, other| one.name.cmp(&other.name));
        }
        all
    }
}

impl Core {
    /// Replaces the labels of the checks.
    pub fn set_check_labels(&mut self, mut labels: CheckLabels) {
        labels.succeed(&self.check_labels);
        self.check_labels = labels.into();
    }

    /// Replaces the edits that link the forms of each check.
    pub fn set_check_edits(&mut self, edits: Arc<CheckEdits>) {
        let mut labels = CheckLabels::clone(&self.check_labels);
        labels.set_edits(edits);
        self.check_labels = labels.into();
    }

    /// Replaces the checks of services outside the mesh. Other bots cannot add any.
    pub fn handle_planned_checks(&mut self, checks: Vec<PlannedCheck>, now: Now) {
        self.take_input(None, now);
        self.service_checks.plan(checks, &self.cx);
    }

    /// Continues with the baselines that the checks had in the previous run.
    pub fn handle_baselines(&mut self, stored: StoredBaselines) {
        self.service_checks.resume(stored);
    }

    /// Handles the result of a measurement that [`Output::Check`](crate::Output::Check) ordered.
    /// `None` if this host could not carry it out.
    pub fn handle_check(&mut self, check: &ServiceCheck, report: Option<CheckReport>, now: Now) {
        self.take_input(None, now);
        self.service_checks.measured(check, report, &mut self.cx);
    }

    /// Orders the measurements that are due, and publishes the latest results.
    pub(super) fn poll_service_checks(&mut self, rows: &PartnerRows) {
        let own_row = self.gossip.rows.row(ME).cloned();
        let interval = self.publish_interval().max(self.gossip.relay_time(&self.cx));
        self.service_checks.take_over_baselines(&self.check_labels);
        let polled = self.service_checks.poll(rows, own_row.as_deref(), interval, &mut self.cx);
        if let Some(to_publish) = polled {
            for entry in to_publish.entries {
                self.publisher.publish_entry(entry, false, &mut self.cx);
            }
            let (checks, is_urgent) = (to_publish.checks, to_publish.is_urgent);
            self.publisher.publish_checks(checks, is_urgent, &mut self.cx);
        }
    }
}
