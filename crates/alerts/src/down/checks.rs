//! Finds the checks that are down: failing on several hosts, or on every live host that runs them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::limits::{CHECK_FAILURES_MIN, CHECK_INTERVAL, PING_INTERVAL};
use canary_core::{
    CheckKind, CheckResult, CheckState, CheckedBy, Failure, Record, ServiceCheck, Snapshot, Time,
    check_path,
};
use canary_insight::Severity;
use canary_insight::limits::{CHECK_ATTEMPT, CHECKS_MISSING_MAX, RECOVERY_TIME, TIME_ERROR};
use canary_insight::service_check::{
    POD_CHANGE_MAX, SpareServers, Successes, join_node_ports, leave_out_unable_hosts,
};
use canary_insight::silences::ActiveSilences;
use canary_insight::silences::entries::Fault;

use super::{Attempts, Exception, Failing, Inputs, Readings, Suppression, Working};
use crate::types::component::Component;

/// How long a check's failure on one host takes to show with the default timeout: an attempt, a
/// retry, and the time to publish them.
const FAILURE_SHOWS: Duration = CHECK_ATTEMPT.saturating_mul(CHECK_FAILURES_MIN + 1);
/// How long a failing DNS pod may still get lookups. Kubernetes takes up to 50 s to give up on a
/// lost node, and only then removes its pod from the Service.
const DNS_POD_ASKED_MAX: Duration = POD_CHANGE_MAX.saturating_mul(2);

/// One host's latest result.
#[derive(Clone, Copy)]
struct HostResult<'a> {
    host: &'a Record,
    result: &'a CheckResult,
    /// When the check entered this state.
    since: Time,
}

impl HostResult<'_> {
    /// When the latest failed attempt ended. A row only has the latest result, so after a recovery
    /// this assumes the shortest possible pause before the first success.
    fn failure_ended(&self) -> Option<Time> {
        let CheckResult { check, state, since, at, has_recovered, .. } = self.result;
        let normal = if check.kind() == CheckKind::Ping { PING_INTERVAL } else { CHECK_INTERVAL };
        let pause = match check_path::interval(check) {
            Some(interval) => interval.min(RECOVERY_TIME),
            None => normal.saturating_sub(TIME_ERROR),
        };
        if state.is_failed() { Some(*at) } else { has_recovered.then(|| since.back(pause)) }
    }

    /// The earliest time at which the latest attempt can have started.
    fn attempt_started(&self) -> Time {
        let took = match self.result.state {
            CheckState::Ok(Some(took)) => took + TIME_ERROR,
            _ => CHECK_ATTEMPT,
        };
        self.result.at.back(took).max(self.result.since)
    }
}

/// The results of one check, classified for one severity.
struct Results<'a> {
    check: &'a ServiceCheck,
    severity: Severity,
    failed: Vec<HostResult<'a>>,
    good: Vec<HostResult<'a>>,
    /// Whether a live host runs the check but has no usable result.
    lacks_any: bool,
    /// Whether this is a DNS lookup that works on some hosts while Kubernetes may replace a DNS pod.
    follows_dns_pod: bool,
}

/// Adds a reading for each check in each zone that has a result.
pub(super) fn read(
    mut checks: BTreeMap<ServiceCheck, CheckedBy>,
    inputs: Inputs<'_>,
    successes: &mut Successes,
    readings: &mut Readings,
) {
    let Inputs { main, silences, assessment, .. } = inputs;
    // Node checks only serve to explain faults in the mesh.
    checks.retain(|check, _| check.kind() != CheckKind::Node);
    join_node_ports(&mut checks, main);
    leave_out_unable_hosts(&mut checks, main);
    successes.read(&checks);
    let has_changing_dns_pod =
        checks.iter().any(|(check, by)| is_changing_dns_pod(check, by, main));
    let spares = SpareServers::new(&checks);
    for severity in Severity::ALL {
        let silences =
            ActiveSilences::new(silences, Fault::of_check(severity), main, assessment.now);
        for (check, by) in &checks {
            let mut results = Results::new(check, by, severity, &spares, inputs);
            let is_lookup = matches!(check.kind(), CheckKind::NameServer | CheckKind::Dns);
            results.follows_dns_pod = has_changing_dns_pod && is_lookup && !results.good.is_empty();
            if severity == Severity::Critical && results.good.is_empty() {
                readings.unproven.insert(check.clone());
            }
            let all = results.failed.iter().chain(&results.good);
            let zones: BTreeSet<_> = all.map(|one| zone(one.host)).collect();
            let worked_at =
                successes.latest(check, results.failed.iter().map(|one| &one.host.name));
            let since = results.failing_since(&results.failed);
            let suppression = since.and_then(|_| results.suppression(by, &silences, inputs));
            for zone in zones {
                match since.and_then(|since| results.failing(zone, since)) {
                    Some(failing) => {
                        let suppression = suppression.clone().or(results.silence(zone, &silences));
                        readings.failing.push(Failing { worked_at, suppression, ..failing });
                    }
                    None => readings.working.extend(results.working(zone, main.now.time)),
                }
            }
        }
    }
}

/// Whether this checks a DNS pod that has just started failing. Kubernetes may be replacing the pod.
fn is_changing_dns_pod(check: &ServiceCheck, by: &CheckedBy, main: &Snapshot) -> bool {
    let failed = by.results.iter().filter(|(_, result)| result.state.is_failed());
    let began = failed.map(|(_, result)| result.since).min();
    check.kind() == CheckKind::DnsPod
        && began.is_some_and(|began| main.now.time.since(began) < DNS_POD_ASKED_MAX)
}

pub(super) fn zone(host: &Record) -> &str {
    host.labels.value("zone").unwrap_or_default()
}

impl<'a> Results<'a> {
    fn new(
        check: &'a ServiceCheck,
        by: &'a CheckedBy,
        severity: Severity,
        spares: &SpareServers<'a>,
        inputs: Inputs<'_>,
    ) -> Self {
        let mut results = Self {
            check,
            severity,
            failed: Vec::new(),
            good: Vec::new(),
            lacks_any: !by.others.is_empty(),
            follows_dns_pod: false,
        };
        for (host, result) in by.results.iter().filter(|(host, _)| !inputs.is_starved(&host.name)) {
            // An attempt that started while its host was cut off says nothing about the service.
            let member = inputs.main.member(&host.name);
            let is_old = member.is_some_and(|member| result.at <= member.since + CHECK_ATTEMPT);
            let own = HostResult { host, result, since: result.since };
            if is_old {
                results.lacks_any = true;
            } else if !result.state.is_failed() {
                results.good.push(own);
            } else if severity == Severity::Warning {
                results.failed.push(own);
            } else if let Some(result) = spares.working(check, &host.name) {
                results.good.push(HostResult { host, result, since: result.since });
            } else {
                // DNS has been down since its last server failed.
                let others = spares.others(check, &host.name).map(|other| other.since);
                results.failed.push(HostResult { since: others.fold(own.since, Time::max), ..own });
            }
        }
        results
    }

    fn component(&self, zone: &str) -> Component {
        Component::Check {
            check: self.check.clone(),
            zone: zone.to_owned(),
            severity: self.severity,
        }
    }

    /// Returns `None` if the check doesn't work on any host, in any zone.
    fn working(&self, name: &str, now: Time) -> Option<Working> {
        let mut good = Vec::from_iter(self.good.iter().filter(|one| zone(one.host) == name));
        if good.is_empty() {
            good.extend(&self.good);
        }
        let success_started = good.iter().map(|one| one.attempt_started()).max()?;
        // If the check keeps failing on a single host, that's only a warning.
        let failed = self
            .failed
            .iter()
            .filter(|one| zone(one.host) == name && one.result.at.since(one.since) < RECOVERY_TIME);
        let ends = good.into_iter().chain(failed).filter_map(HostResult::failure_ended);
        let attempts =
            Attempts { failure_ended: ends.max().unwrap_or(Time::ZERO), success_started };
        Some(Working {
            component: self.component(name),
            evidence_at: now,
            attempts: Some(attempts),
        })
    }

    /// Since when the `failed` results have been enough for this severity.
    fn failing_since(&self, failed: &[HostResult<'_>]) -> Option<Time> {
        if self.severity == Severity::Warning {
            return failed.iter().map(|one| one.since).min();
        }
        let unanswered = failed.iter().filter(|one| !is_impaired(one.result));
        let mut times: Vec<_> = unanswered.map(|one| one.since).collect();
        times.sort_unstable();
        match times[..] {
            // A single outage hit both hosts between two of their attempts.
            [first, second, ..] if second.since(first) <= CHECK_INTERVAL + CHECK_ATTEMPT => {
                Some(first)
            }
            [_, second, ..] => Some(second),
            [only] if self.good.is_empty() && !self.lacks_any => Some(only),
            _ => None,
        }
    }

    /// Returns `None` if the check doesn't fail on any host in this zone.
    fn failing(&self, name: &str, since: Time) -> Option<Failing> {
        let own = self.failed.iter().filter(|one| zone(one.host) == name);
        let first = own.clone().map(|one| one.since).min()?;
        let latest = own.map(|one| one.result.at).max()?;
        // The check may have failed on a single host long before that host became the only one.
        let shows_within = if self.failed.len() > 1 { CHECKS_MISSING_MAX } else { FAILURE_SHOWS };
        let good = self.good.iter().filter(|one| zone(one.host) == name);
        Some(Failing {
            component: self.component(name),
            failed: first.max(since)..latest,
            shows_within,
            is_total: self.good.is_empty(),
            worked_at: None,
            zone_worked_at: good.map(|one| one.result.at).max(),
            unanswered_since: None,
            suppression: None,
        })
    }

    /// The suppression that applies to the check in every zone.
    fn suppression(
        &self,
        by: &CheckedBy,
        silences: &ActiveSilences<'_>,
        Inputs { main, assessment, .. }: Inputs<'_>,
    ) -> Option<Suppression> {
        if let Some(silence) = silences.of_check(self.check, by) {
            return Some(Suppression::Silence(silence));
        }
        if silences.cover_side(&assessment.reach.hidden) {
            return Some(Suppression::Exception(Exception::SilencedSide));
        }
        let mut unsilenced = self.failed.clone();
        unsilenced.retain(|one| silences.of_result(self.check, one.host).is_none());
        let Some(since) = self.failing_since(&unsilenced) else {
            let silence =
                self.failed.iter().find_map(|one| silences.of_result(self.check, one.host));
            return silence.map(Suppression::Silence);
        };
        self.exception_of_pod(since, main).map(Suppression::Exception)
    }

    fn exception_of_pod(&self, since: Time, main: &Snapshot) -> Option<Exception> {
        let node = self.check.node().and_then(|node| main.member(&node));
        if node.is_some_and(|node| !node.status.is_present()) {
            return Some(Exception::Hidden);
        }
        let is_of_pod = matches!(
            self.check.kind(),
            CheckKind::DnsPod | CheckKind::KubeProxy | CheckKind::NodePort
        );
        let is_new = main.now.time.since(since) < POD_CHANGE_MAX;
        (is_of_pod && is_new || self.follows_dns_pod).then_some(Exception::PodMayBeReplaced)
    }

    /// The silence on the hosts in this zone where the check fails, if they're all silenced.
    fn silence(&self, name: &str, silences: &ActiveSilences<'_>) -> Option<Suppression> {
        let mut silence = None;
        for one in self.failed.iter().filter(|one| zone(one.host) == name) {
            silence = Some(silences.of_result(self.check, one.host)?);
        }
        silence.map(Suppression::Silence)
    }
}

/// Whether a device responds but drops large packets.
fn is_impaired(result: &CheckResult) -> bool {
    result.state == CheckState::Failed(Failure::TooLarge)
}
