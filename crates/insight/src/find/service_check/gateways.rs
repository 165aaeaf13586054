//! A gateway counts as working for as long as the kernel remembers its hardware address. Hosts forget
//! that address at different times, so a dead gateway seems to fail for one host after the other.

use std::time::Duration;

use canary_core::limits::{CHECK_INTERVAL, NEIGHBOUR_KEPT_MAX};
use canary_core::{CheckKind, CheckState, Snapshot};

use super::CheckResults;
use super::failing::FailingCheck;
use crate::model::limits::{CHECKS_MISSING_MAX, TIME_ERROR};

/// While a gateway fails for some hosts, discards the good results that only such a memory gave.
pub(super) fn discard_remembered(checks: &mut CheckResults) {
    for (_, by) in checks.iter_mut().filter(|(check, _)| check.kind() == CheckKind::Gateway) {
        let failed = by.results.iter().filter(|(_, result)| result.state.is_failed());
        let Some(since) = failed.map(|(_, result)| result.since).min() else { continue };
        let remembered = by.results.extract_if(.., |(_, result)| {
            result.state == CheckState::Ok(None) && result.at < since + NEIGHBOUR_KEPT_MAX
        });
        by.others.extend(remembered.map(|(host, _)| host));
    }
}

impl FailingCheck<'_> {
    /// For how long its finding waits for missing results.
    pub(super) fn wait_max(&self, checks: &CheckResults, snapshot: &Snapshot) -> Duration {
        // In a large mesh, a good result may only be waiting for the next row.
        let would_know = snapshot.publish_interval <= CHECK_INTERVAL;
        let awaits_gateway = match self.kind() {
            CheckKind::Gateway => self.missing > 0,
            _ => would_know && self.has_silent_gateway(checks),
        };
        if awaits_gateway { NEIGHBOUR_KEPT_MAX + CHECK_INTERVAL } else { CHECKS_MISSING_MAX }
    }

    /// Whether one of its hosts has had no result of its gateway since it began to fail.
    pub(super) fn has_silent_gateway(&self, checks: &CheckResults) -> bool {
        let gateways = checks.iter().filter(|(check, _)| check.kind() == CheckKind::Gateway);
        gateways.filter(|(check, _)| self.needs(check)).any(|(_, by)| {
            let old = by.results.iter().filter(|(_, result)| {
                !result.state.is_failed() && result.at <= self.since + TIME_ERROR
            });
            let mut hosts = old.map(|(host, _)| host).chain(&by.others);
            hosts.any(|host| self.fails_for(&host.name))
        })
    }
}
