//! Findings that need no failing result: certificates that expire soon, and checks without any
//! result. Only a good measurement ends them.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{CheckNote, CheckedBy, Record, ServiceCheck, Snapshot, Time};

use super::CheckResults;
use crate::expiry;
use crate::facts::Statement;
use crate::facts::service_check::CheckProblem;
use crate::finding::{Finding, Key, wall};
use crate::incident::{Culprit, Kind, Severity, Subkind};
use crate::limits::{LASTS_MIN, SETUP_LASTS_MIN};

/// A check without any result is an incident after this time. Each host has tried several times.
const UNMEASURED_MAX: Duration = Duration::from_secs(60);
/// The same if a host has tried, and says why it got no result.
const UNMEASURABLE_MAX: Duration = Duration::from_secs(15);

/// The details that a host publishes about a check.
pub(super) fn note(host: &Record, check: &ServiceCheck, snapshot: &Snapshot) -> Option<CheckNote> {
    let row = match snapshot.member(&host.name) {
        Some(member) if host.name != snapshot.me.name => &member.row,
        _ => &snapshot.own_row,
    };
    row.as_ref()?.check_note(check)
}

/// Whether a check works for any host.
pub(super) fn works(by: &CheckedBy) -> bool {
    by.results.iter().any(|(_, result)| !result.state.is_failed())
}

#[derive(Debug, Default)]
pub(super) struct LastingProblems {
    expiring: BTreeMap<ServiceCheck, Finding>,
    /// Since when each check has had no result.
    unmeasured_since: BTreeMap<ServiceCheck, Time>,
    /// The findings of those that have had none for too long.
    unmeasured: BTreeMap<ServiceCheck, Finding>,
}

impl LastingProblems {
    pub(super) fn read(&mut self, checks: &CheckResults, snapshot: &Snapshot) {
        let now = snapshot.now.time;
        let mut before = std::mem::take(self);
        for (check, by) in checks {
            let shows_certificate =
                works(by) || by.results.iter().any(|(_, one)| one.expires.is_some());
            let expiring = if shows_certificate {
                expiring(check, by, snapshot)
            } else {
                before.expiring.remove(check)
            };
            if let Some(finding) = expiring {
                self.expiring.insert(check.clone(), finding);
            }
            if by.results.is_empty() {
                let since = before.unmeasured_since.remove(check).unwrap_or(now);
                self.unmeasured_since.insert(check.clone(), since);
                let reason = by.others.iter().find_map(|host| note(host, check, snapshot)?.reason);
                let limit = if reason.is_some() { UNMEASURABLE_MAX } else { UNMEASURED_MAX };
                if now.since(since) >= limit {
                    let finding = unmeasured(check, reason, since, snapshot);
                    self.unmeasured.insert(check.clone(), finding);
                }
            }
        }
    }

    pub(super) fn expiring(&self) -> impl Iterator<Item = &Finding> {
        self.expiring.values()
    }

    pub(super) fn unmeasured(&self) -> &BTreeMap<ServiceCheck, Finding> {
        &self.unmeasured
    }
}

fn unmeasured(
    check: &ServiceCheck,
    reason: Option<String>,
    since: Time,
    snapshot: &Snapshot,
) -> Finding {
    let statement = Statement::Check(CheckProblem::Unmeasured { check: check.clone(), reason });
    Finding {
        key: Key::checks(check),
        subkind: Some(Subkind::CheckFailed),
        since: Some(wall(since, snapshot.now)),
        lasts_min: LASTS_MIN,
        ..Finding::new(Kind::TargetUnanswered, Culprit::Target(check.to_string()), statement)
    }
}

fn expiring(check: &ServiceCheck, by: &CheckedBy, snapshot: &Snapshot) -> Option<Finding> {
    let expires = by.results.iter().filter_map(|(_, result)| result.expires).min()?;
    let mut witnesses = by.results.iter().filter(|(_, result)| result.expires == Some(expires));
    let lifetime = witnesses.find_map(|(host, _)| note(host, check, snapshot)?.lifetime);
    let left = expires.since(snapshot.now.wall);
    if left > expiry::warning(lifetime) {
        return None;
    }
    let statement = Statement::Check(CheckProblem::CertificateExpires(expires));
    Some(Finding {
        severity: if left <= expiry::critical(lifetime) {
            Severity::Critical
        } else {
            Severity::Warning
        },
        since: Some(expires.back(expiry::warning(lifetime))),
        lasts_min: SETUP_LASTS_MIN,
        ..Finding::new(Kind::CertificateExpiring, Culprit::Target(check.to_string()), statement)
    })
}
