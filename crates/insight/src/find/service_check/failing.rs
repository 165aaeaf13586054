//! A check that fails: for which hosts, since when, and how.

use std::time::Duration;

use canary_core::{
    CheckKind, CheckResult, CheckState, CheckedBy, Failure, Labels, NodeName, Record, ServiceCheck,
    Site, Snapshot, Time,
};

use super::column::CheckColumn;
use super::lasting::{reason, row, works};
use crate::model::MODEL;
use crate::model::impact::Tolerance;
use crate::model::limits::{CHECKS_MISSING_MAX, TIME_ERROR};
use crate::types::facts::Hold;
use crate::types::facts::pairs::FailureCount;
use crate::types::facts::service_check::CheckLocation;

/// The request of a URL takes up to so many round trips: name, connection, TLS and answer.
const URL_ROUND_TRIPS: u32 = 4;
/// By then a host has failed four times in a row, and the page hasn't been sent yet.
const STEADY_AFTER: Duration = Duration::from_secs(18);

/// A check that fails for some hosts.
#[derive(Debug)]
pub(super) struct FailingCheck<'a> {
    pub(super) check: &'a ServiceCheck,
    pub(super) column: &'a CheckColumn,
    /// The hosts for which it fails, sorted by name. There is at least one.
    pub(super) hosts: Vec<FailingHost<'a>>,
    /// How many hosts have measured it since it began to fail.
    pub(super) measured: usize,
    /// How many have not.
    pub(super) missing: usize,
    pub(super) scope: CheckLocation,
    pub(super) since: Time,
    /// The most frequent failure.
    pub(super) failure: Failure,
    /// The HTTP status.
    pub(super) status: Option<u16>,
    /// Why it fails, if the kind of failure does not show that.
    pub(super) reason: Option<String>,
    /// Why its impact is no reason for an incident. Only a check that fails at times has one.
    pub(super) hold: Option<Hold>,
    /// Whether many of the requests of its hosts fail.
    pub(super) fails_often: bool,
    /// Whether it works only in other sites, where its address may belong to other devices.
    pub(super) is_of_site: bool,
    /// Whether it works again for any of its hosts.
    is_recovering: bool,
}

/// A host for which a check fails.
#[derive(Debug)]
pub(super) struct FailingHost<'a> {
    pub(super) record: &'a Record,
    /// Its latest failure.
    pub(super) result: &'a CheckResult,
}

impl<'a> FailingCheck<'a> {
    /// `None` if it does not fail now.
    pub(super) fn new(
        check: &'a ServiceCheck,
        by: &'a CheckedBy,
        column: &'a CheckColumn,
        snapshot: &Snapshot,
    ) -> Option<Self> {
        let failures = column.failures(by).into_iter();
        let hosts: Vec<_> =
            failures.map(|(record, result)| FailingHost { record, result }).collect();
        let since = column.since(hosts.iter().map(|host| host.result.since).min()?);
        let kinds = hosts.iter().filter_map(|host| match host.result.state {
            CheckState::Failed(failure) => Some(failure),
            _ => None,
        });
        let failure = FailureCount::by_frequency(kinds).first()?.failure;
        let is_impaired = failure == Failure::TooLarge;
        let reason = hosts.iter().find_map(|host| reason(host.record, check, failure, snapshot));
        let spared = spared(by, &hosts, since);
        let measured = hosts.len() + spared.len();
        let impact = column.impact();
        let is_outage = !column.comes_and_goes || is_down(by);
        let tolerance = tolerance(check, by);
        // A working path causes no other failures, and a short one not even timeouts.
        let may_be_line = failure == Failure::Timeout && tolerance.length() > 0.0;
        Some(Self {
            hold: Hold::for_impact(&impact, tolerance).filter(|_| !is_outage && may_be_line),
            fails_often: !is_impaired && (is_outage || impact.is_critical()),
            is_of_site: is_of_site(check, by, |host| has_host(&hosts, host), snapshot),
            is_recovering: by
                .results
                .iter()
                .any(|(host, result)| !result.state.is_failed() && has_host(&hosts, &host.name)),
            check,
            column,
            measured,
            missing: (by.results.len() + by.others.len()).saturating_sub(measured),
            scope: scope(by, column, &hosts, &spared),
            since,
            failure,
            status: hosts.iter().find_map(|host| host.result.status),
            reason,
            hosts,
        })
    }

    pub(super) fn kind(&self) -> CheckKind {
        self.check.kind()
    }

    /// The names of the hosts for which it fails, sorted.
    pub(super) fn names(&self) -> impl Iterator<Item = &'a NodeName> {
        self.hosts.iter().map(|host| &host.record.name)
    }

    pub(super) fn fails_for(&self, name: &NodeName) -> bool {
        has_host(&self.hosts, name)
    }

    pub(super) fn fails_for_any(&self, nodes: &[NodeName]) -> bool {
        nodes.iter().any(|node| self.fails_for(node))
    }

    /// Whether it fails only for hosts of a sorted list.
    pub(super) fn is_within(&self, nodes: &[NodeName]) -> bool {
        self.names().all(|host| nodes.binary_search(host).is_ok())
    }

    /// Whether it has failed often enough, and still does.
    pub(super) fn is_beyond_chance(&self) -> bool {
        self.column.search.fit.nats >= MODEL.opens_failing && self.column.search.fit.goes_on()
    }

    /// Whether it is clear for which hosts it fails, or it has lasted too long to wait for that.
    pub(super) fn is_decided(&self, now: Time) -> bool {
        let column = self.column;
        let is_clear = match self.scope {
            CheckLocation::AtTimes => column.comes_and_goes && column.search.lead >= 0.0,
            // Whichever hosts they are, the culprit is the same.
            CheckLocation::Way => true,
            _ if !column.search.blames_service() => true,
            _ => self.hosts.len() == self.measured && !self.is_recovering,
        };
        is_clear || !column.comes_and_goes && now.since(self.since) >= MODEL.undecided_max
    }

    /// Whether a loss of packets can be the cause: it times out, and most hosts soon get an answer.
    pub(super) fn may_be_loss(&self, by: &CheckedBy) -> bool {
        let lengths = self.hosts.iter().map(|host| host.result.at.since(host.result.since));
        let lasting = lengths.filter(|length| *length >= MODEL.undecided_max).count();
        self.failure == Failure::Timeout
            && (!is_down(by) || self.is_recovering)
            && 2 * lasting < self.hosts.len()
    }

    /// Whether the server itself has answered. One host that differs does not change this.
    pub(super) fn is_answered(&self) -> bool {
        self.status.is_some() || matches!(self.failure, Failure::Tls | Failure::Protocol)
    }

    /// Whether a device answers, but loses large packets.
    pub(super) fn is_impaired(&self) -> bool {
        self.failure == Failure::TooLarge
    }

    /// Whether nothing has answered, neither the server nor its host.
    pub(super) fn is_silent(&self) -> bool {
        matches!(self.failure, Failure::Timeout | Failure::Unreachable | Failure::Dns)
    }

    /// Whether it fails because a name is not resolved.
    pub(super) fn lacks_name(&self) -> bool {
        match self.kind() {
            CheckKind::Gateway | CheckKind::NameServer => false,
            CheckKind::Dns => true,
            _ => self.failure == Failure::Dns,
        }
    }
}

/// Whether other hosts measure a check, and none of them is in the site of a host that `suffers`.
pub(super) fn is_of_site(
    check: &ServiceCheck,
    by: &CheckedBy,
    suffers: impl Fn(&NodeName) -> bool,
    snapshot: &Snapshot,
) -> bool {
    let mut suffering = Vec::new();
    let mut others = Vec::new();
    for (host, _) in &by.results {
        let sites = if suffers(&host.name) { &mut suffering } else { &mut others };
        sites.extend(row(host, snapshot).map(|row| Site::of(host, row, check)));
    }
    suffering.dedup();
    !others.is_empty() && suffering.iter().all(|site| !others.contains(site))
}

/// Whether a check has failed without a pause for most of its hosts, whatever it did before.
fn is_down(by: &CheckedBy) -> bool {
    let failing = by.results.iter().filter(|(_, result)| result.state.is_failed());
    let lasting = failing.filter(|(_, result)| result.at.since(result.since) >= CHECKS_MISSING_MAX);
    2 * lasting.count() > by.results.len()
}

/// Whether a check fails neither for long, nor for all of several hosts at once. Errors and lost
/// packets cause such failures by chance.
pub(super) fn is_sporadic(by: &CheckedBy) -> bool {
    let mut failing = by.results.iter().filter(|(_, result)| result.state.is_failed());
    let is_short = failing.all(|(_, result)| result.at.since(result.since) < CHECKS_MISSING_MAX);
    is_short && (works(by) || by.results.len() == 1)
}

/// The limits of the paths to a target, by the time that its good results take.
fn tolerance(check: &ServiceCheck, by: &CheckedBy) -> Tolerance {
    let round_trips =
        if matches!(check.kind(), CheckKind::Http | CheckKind::Grpc) { URL_ROUND_TRIPS } else { 1 };
    let good = by.results.iter().filter_map(|(_, result)| match result.state {
        CheckState::Ok(Some(latency)) => Some(latency / round_trips),
        _ => None,
    });
    Tolerance::new(good)
}

fn has_host(hosts: &[FailingHost<'_>], name: &NodeName) -> bool {
    hosts.binary_search_by(|host| host.record.name.cmp(name)).is_ok()
}

/// The labels of each other host for which a check has worked `since` it began to fail.
fn spared<'a>(by: &'a CheckedBy, failing: &[FailingHost<'_>], since: Time) -> Vec<&'a Labels> {
    let mut spared = Vec::new();
    for (host, result) in &by.results {
        let has_worked = !result.state.is_failed() && result.at > since + TIME_ERROR;
        if has_worked && !has_host(failing, &host.name) {
            spared.push(&host.labels);
        }
    }
    spared
}

fn scope(
    by: &CheckedBy,
    column: &CheckColumn,
    failing: &[FailingHost<'_>],
    spared: &[&Labels],
) -> CheckLocation {
    if failing.len() == 1 {
        return CheckLocation::Host;
    }
    if column.is_flaky() && works(by) {
        return CheckLocation::AtTimes;
    }
    if spared.is_empty() {
        return CheckLocation::Service;
    }
    let spares_many = spared.len() * MODEL.nearly > failing.len();
    // A server may also reject some hosts every time, for their address or their trust store.
    let mut lengths = failing.iter().map(|host| host.result.at.since(host.result.since));
    let is_steady = !column.comes_and_goes && lengths.all(|length| length >= STEADY_AFTER);
    if column.search.blames_service() && column.is_answered() && spares_many && !is_steady {
        return CheckLocation::AtTimes;
    }
    let failing: Vec<_> = failing.iter().map(|host| &host.record.labels).collect();
    common_label(&failing, spared).map_or(CheckLocation::Way, CheckLocation::Label)
}

/// The label that all failing hosts have, and no spared one. The zone goes first.
pub(super) fn common_label(failing: &[&Labels], spared: &[&Labels]) -> Option<String> {
    let common = failing.first()?.iter().filter(|&(key, value)| {
        failing.iter().all(|labels| labels.value(key) == Some(value))
            && spared.iter().all(|labels| labels.value(key) != Some(value))
    });
    let (key, value) = common.min_by_key(|(key, _)| (*key != "zone", *key))?;
    Some(format!("{key}={value}"))
}
