//! Findings that need no failing result: certificates that expire soon, and checks without any
//! result. Only a good measurement ends them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{
    CheckKind, CheckNote, CheckedBy, Failure, Record, Row, ServiceCheck, Snapshot, Time, check_path,
};

use super::CheckResults;
use crate::model::expiry;
use crate::model::limits::{CHECKS_LISTED, LASTS_MIN, NAMES_LISTED, SETUP_LASTS_MIN};
use crate::track::Tracker;
use crate::types::clock::wall;
use crate::types::facts::Statement;
use crate::types::facts::service_check::CheckProblem;
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind, Severity};

/// A check without any result is an incident after this time. Each host has tried several times.
const UNMEASURED_MAX: Duration = Duration::from_secs(60);
/// The same if a host has tried, and says why it got no result.
const UNMEASURABLE_MAX: Duration = Duration::from_secs(15);

/// The details that a host publishes about a check.
pub(super) fn note(host: &Record, check: &ServiceCheck, snapshot: &Snapshot) -> Option<CheckNote> {
    row(host, snapshot)?.check_note(check)
}

/// Why a check fails on a host, if the kind of failure doesn't say it all.
pub fn reason(
    host: &Record,
    check: &ServiceCheck,
    failure: Failure,
    snapshot: &Snapshot,
) -> Option<String> {
    use Failure::{Dns, Protocol, Tls, TooLarge, Unreachable};
    // With any other failure, the note is about a later attempt that had no result.
    let has_reason = matches!(failure, Dns | Protocol | Tls | TooLarge | Unreachable);
    has_reason.then(|| note(host, check, snapshot)?.reason).flatten()
}

pub(super) fn row<'a>(host: &Record, snapshot: &'a Snapshot) -> Option<&'a Row> {
    match snapshot.member(&host.name) {
        Some(member) if host.name != snapshot.me.name => member.row.as_deref(),
        _ => snapshot.own_row.as_deref(),
    }
}

/// Leaves out the hosts that say why they cannot measure a failing check. Their results will not
/// come, so it can fail for all hosts without them.
pub fn leave_out_unable_hosts(checks: &mut CheckResults, snapshot: &Snapshot) {
    for (check, by) in checks {
        if by.results.iter().any(|(_, result)| result.state.is_failed()) {
            by.others
                .retain(|host| note(host, check, snapshot).is_none_or(|of| of.reason.is_none()));
        }
    }
}

/// Whether a check works for any host.
pub(super) fn works(by: &CheckedBy) -> bool {
    by.results.iter().any(|(_, result)| !result.state.is_failed())
}

/// The findings from the latest reading of all results.
#[derive(Debug, Default)]
pub(super) struct LastingProblems {
    expiring: Vec<Finding>,
    /// Since when each check has had no result.
    unmeasured_since: BTreeMap<ServiceCheck, Time>,
    /// Those that have had none for too long, by the reason that a host gives.
    unmeasured: BTreeMap<Option<String>, Vec<ServiceCheck>>,
}

impl LastingProblems {
    pub(super) fn read(&mut self, checks: &CheckResults, tracker: &Tracker, snapshot: &Snapshot) {
        let now = snapshot.now.time;
        let mut before = std::mem::take(self);
        for (check, by) in checks {
            let shows_certificate =
                works(by) || by.results.iter().any(|(_, one)| one.expires.is_some());
            if shows_certificate {
                self.expiring.extend(expiring(check, by, snapshot));
            } else {
                let key = Key::kind(Kind::CertificateExpiring, &culprit_of([check]));
                self.expiring.extend(tracker.previous().find(|old| old.key == key).cloned());
            }
            if by.results.is_empty() {
                let since = before.unmeasured_since.remove(check).unwrap_or(now);
                self.unmeasured_since.insert(check.clone(), since);
                let reason = by.others.iter().find_map(|host| note(host, check, snapshot)?.reason);
                let limit = if reason.is_some() {
                    UNMEASURABLE_MAX
                } else {
                    UNMEASURED_MAX * check_path::stretch(check)
                };
                if now.since(since) >= limit {
                    self.unmeasured.entry(reason).or_default().push(check.clone());
                }
            }
        }
    }

    pub(super) fn expiring(&self) -> impl Iterator<Item = &Finding> {
        self.expiring.iter()
    }

    /// The findings about the checks that have no result, and are not known to be `failing`. Many with
    /// one reason are one, and so are all pings that the kernel forbids.
    pub(super) fn unmeasured(
        &self,
        failing: &BTreeSet<ServiceCheck>,
        snapshot: &Snapshot,
    ) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (reason, checks) in &self.unmeasured {
            let checks: Vec<_> =
                checks.iter().filter(|check| !failing.contains(check)).cloned().collect();
            let is_one_fault = checks.len() > NAMES_LISTED
                || checks.len() > 1 && checks.iter().all(|check| check.kind() == CheckKind::Ping);
            let together = if is_one_fault { checks.len() } else { 1 };
            for checks in checks.chunks(together) {
                let since =
                    checks.iter().filter_map(|check| self.unmeasured_since.get(check)).min();
                let problem =
                    CheckProblem::Unmeasured { checks: checks.to_vec(), reason: reason.clone() };
                findings.push(Finding {
                    key: Key::checks(&checks[0]),
                    since: since.map(|since| wall(*since, snapshot.now)),
                    lasts_min: LASTS_MIN,
                    ..Finding::new(Kind::CheckFailed, culprit_of(checks), Statement::Check(problem))
                });
            }
        }
        findings
    }
}

/// Blames checks by their names, or counts them if there are many. The text is an alert label and part
/// of incident ids, so it must not follow changes in how lists are formatted.
pub fn culprit_of<'a>(checks: impl IntoIterator<Item = &'a ServiceCheck>) -> Culprit {
    let titles: Vec<_> = checks.into_iter().map(ServiceCheck::title).collect();
    Culprit::Target(match titles.len() {
        ..=CHECKS_LISTED => titles.join(", "),
        all => format!("{} and {} more", titles[..NAMES_LISTED].join(", "), all - NAMES_LISTED),
    })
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
        lasts_min: SETUP_LASTS_MIN,
        ..Finding::new(Kind::CertificateExpiring, culprit_of([check]), statement)
    })
}
