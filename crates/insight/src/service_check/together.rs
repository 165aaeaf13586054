//! Devices that fall silent together. They share a gateway or a switch, so they are one finding.

use std::collections::BTreeMap;

use canary_core::limits::CHECK_INTERVAL;
use canary_core::{CheckKind, ServiceCheck};

use super::CheckResults;
use super::failing::FailingCheck;
use crate::facts::service_check::Scope;
use crate::limits::{CHECK_ATTEMPT, TIME_ERROR};

/// The checks that fell silent together with a device.
#[derive(Debug, Default)]
pub(super) struct Groups {
    /// For each, the check whose key its finding has.
    leaders: BTreeMap<ServiceCheck, Leader>,
}

/// The check that gives a finding its key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Leader {
    pub(super) check: ServiceCheck,
    /// Above 0 if it fails again while other checks still have its earlier key.
    pub(super) outage: usize,
}

impl Groups {
    pub(super) fn leader(&self, check: &ServiceCheck) -> Option<&Leader> {
        self.leaders.get(check)
    }

    /// A check that `was_due` keeps its leader, even if that one works again. One that had an
    /// incident of its own before a restart stays a leader.
    pub(super) fn update(
        &mut self,
        failing: &[FailingCheck<'_>],
        was_due: impl Fn(&ServiceCheck) -> bool,
        is_resumed: impl Fn(&ServiceCheck) -> bool,
    ) {
        self.leaders.retain(|check, _| was_due(check));
        let mut silent: Vec<_> = failing.iter().filter(|one| one.may_be_behind_switch()).collect();
        silent.retain(|one| matches!(one.scope, Scope::Service | Scope::Way));
        silent.sort_by_key(|one| one.since);
        // Each check is measured at its own moment.
        let is_near = |one: &&FailingCheck<'_>, next: &&FailingCheck<'_>| {
            next.since.since(one.since) <= CHECK_INTERVAL + CHECK_ATTEMPT
        };
        for group in silent.chunk_by(is_near) {
            let checks = || group.iter().map(|one| one.check);
            if checks().all(|check| check.kind() != CheckKind::Ping) {
                continue;
            }
            let known = checks().filter_map(|check| self.leader(check)).min();
            let resumed = checks().filter(|check| is_resumed(check)).min();
            let new = resumed.or(checks().min()).map(|check| self.new_leader(check));
            let Some(first) = known.cloned().or(new) else { continue };
            for check in checks() {
                let leader = match is_resumed(check) {
                    true => Leader { check: check.clone(), outage: 0 },
                    false => first.clone(),
                };
                self.leaders.entry(check.clone()).or_insert(leader);
            }
        }
        for one in failing.iter().filter(|one| !was_due(one.check)) {
            let leader = self.new_leader(one.check);
            if leader.outage > 0 {
                self.leaders.entry(one.check.clone()).or_insert(leader);
            }
        }
    }

    /// Makes a leader of a check, with a key that no other check has.
    fn new_leader(&self, check: &ServiceCheck) -> Leader {
        let mut leader = Leader { check: check.clone(), outage: 0 };
        while self.leaders.values().any(|held| *held == leader) {
            leader.outage += 1;
        }
        leader
    }
}

impl FailingCheck<'_> {
    fn may_be_behind_switch(&self) -> bool {
        let connects = matches!(self.kind(), CheckKind::Ping | CheckKind::Tcp | CheckKind::Http);
        connects && self.is_silent() && !self.lacks_name()
    }

    /// Whether a device has not been measured since this check began to fail. It may follow.
    pub(super) fn awaits_devices(&self, checks: &CheckResults) -> bool {
        let mut devices = checks.iter().filter(|(check, _)| check.kind() == CheckKind::Ping);
        self.may_be_behind_switch()
            && devices.any(|(_, by)| {
                let mut results = by.results.iter().map(|(_, result)| result);
                !by.results.is_empty()
                    && results.all(|of| !of.state.is_failed() && of.at <= self.since + TIME_ERROR)
            })
    }
}
