//! A check is down if it fails for several hosts, or for all living hosts that have it.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::limits::{CHECK_FAILURES_MIN, CHECK_INTERVAL};
use canary_core::{
    CheckKind, CheckResult, CheckState, CheckedBy, Failure, Record, ServiceCheck, Snapshot, Time,
};

use super::{Exception, Excuse, Inputs, Sighting, Sightings};
use crate::alerts::victim::{Victim, VictimId};
use crate::conclude::silences::ActiveSilences;
use crate::find::service_check::{
    POD_CHANGE_MAX, Successes, join_node_ports, leave_out_unable_hosts,
};
use crate::model::limits::{CHECK_ATTEMPT, CHECKS_MISSING_MAX};
use crate::types::incident::Severity;

/// With the default timeout, the failure of a host shows so long after its begin: an attempt, its
/// repeat, and their publication.
const FAILURE_SHOWS: Duration = CHECK_ATTEMPT.saturating_mul(CHECK_FAILURES_MIN + 1);
/// For so long a failing DNS pod may still get look-ups. Kubernetes needs up to 50 s to give up a lost
/// node, and then takes its pod out of the Service.
const DNS_POD_ASKED_MAX: Duration = POD_CHANGE_MAX.saturating_mul(2);

/// The latest result of one host.
#[derive(Clone, Copy)]
struct HostResult<'a> {
    host: &'a Record,
    result: &'a CheckResult,
}

/// The results of one check.
struct Results<'a> {
    check: &'a ServiceCheck,
    failed: Vec<HostResult<'a>>,
    good: Vec<HostResult<'a>>,
    /// Whether a living host has the check, and no result that counts.
    lacks_any: bool,
    /// Whether it works for some hosts, and is a look-up while a DNS pod may be replaced.
    follows_dns_pod: bool,
}

/// Adds each check in each zone that has a result.
pub(super) fn read(inputs: Inputs<'_>, successes: &mut Successes, sightings: &mut Sightings) {
    let Inputs { main, silences, assessment, .. } = inputs;
    let silences = ActiveSilences::new(silences, main, assessment.now);
    let mut checks = main.checks();
    // These only explain faults of the mesh.
    checks.retain(|check, _| check.kind() != CheckKind::Node);
    join_node_ports(&mut checks, &[], main);
    leave_out_unable_hosts(&mut checks, main);
    successes.read(&checks);
    let has_changing_dns_pod =
        checks.iter().any(|(check, by)| is_changing_dns_pod(check, by, main));
    for (check, by) in &checks {
        let mut results = Results::new(check, by, inputs);
        let is_look_up = matches!(check.kind(), CheckKind::NameServer | CheckKind::Dns);
        results.follows_dns_pod = has_changing_dns_pod && is_look_up && !results.good.is_empty();
        let all = results.failed.iter().chain(&results.good);
        let zones: BTreeSet<_> = all.map(|one| zone(one.host)).collect();
        let worked_at = successes.latest(check, results.failed.iter().map(|one| &one.host.name));
        for severity in Severity::ALL {
            let since = results.failing_since(&results.failed, severity);
            let excuse = since.and_then(|_| results.excuse(by, severity, &silences, inputs));
            for zone in &zones {
                match since.and_then(|since| results.sighting(zone, since, severity)) {
                    Some(sighting) => {
                        let excuse = excuse.clone().or(results.silence(zone, &silences));
                        sightings.failing.push(Sighting { worked_at, excuse, ..sighting });
                    }
                    None if results.good.is_empty() => {}
                    None => {
                        let victim = VictimId::of_check(check, zone, severity);
                        sightings.working.push((victim, main.now.time));
                    }
                }
            }
        }
    }
}

/// Whether a check is of a DNS pod that has just begun to fail. Kubernetes may be replacing it.
fn is_changing_dns_pod(check: &ServiceCheck, by: &CheckedBy, main: &Snapshot) -> bool {
    let failed = by.results.iter().filter(|(_, result)| result.state.is_failed());
    let began = failed.map(|(_, result)| result.since).min();
    check.kind() == CheckKind::DnsPod
        && began.is_some_and(|began| main.now.time.since(began) < DNS_POD_ASKED_MAX)
}

fn zone(host: &Record) -> &str {
    host.labels.value("zone").unwrap_or_default()
}

impl<'a> Results<'a> {
    fn new(check: &'a ServiceCheck, by: &'a CheckedBy, inputs: Inputs<'_>) -> Self {
        let lacks_any = !by.others.is_empty();
        let mut results =
            Self { check, failed: Vec::new(), good: Vec::new(), lacks_any, follows_dns_pod: false };
        for (host, result) in by.results.iter().filter(|(host, _)| !inputs.is_starved(&host.name)) {
            // An attempt that began while its host was cut off says nothing about the service.
            let member = inputs.main.member(&host.name);
            let is_old = member.is_some_and(|member| result.at <= member.since + CHECK_ATTEMPT);
            if is_old {
                results.lacks_any = true;
            } else if result.state.is_failed() {
                results.failed.push(HostResult { host, result });
            } else {
                results.good.push(HostResult { host, result });
            }
        }
        results
    }

    /// Since when these failed results have been enough for a severity.
    fn failing_since(&self, failed: &[HostResult<'_>], severity: Severity) -> Option<Time> {
        if severity == Severity::Warning {
            return failed.iter().map(|one| one.result.since).min();
        }
        let unanswered = failed.iter().filter(|one| !is_impaired(one.result));
        let mut times: Vec<_> = unanswered.map(|one| one.result.since).collect();
        times.sort_unstable();
        match times[..] {
            // One outage has hit both between two of their measurements.
            [first, second, ..] if second.since(first) <= CHECK_INTERVAL + CHECK_ATTEMPT => {
                Some(first)
            }
            [_, second, ..] => Some(second),
            [only] if self.good.is_empty() && !self.lacks_any => Some(only),
            _ => None,
        }
    }

    /// `None` if it fails for no host of this zone.
    fn sighting(&self, name: &str, since: Time, severity: Severity) -> Option<Sighting> {
        let own = self.failed.iter().filter(|one| zone(one.host) == name);
        let first = own.clone().map(|one| one.result.since).min()?;
        let latest = own.map(|one| one.result.at).max()?;
        // A single host may have failed long before it became the only one.
        let shows_within = if self.failed.len() > 1 { CHECKS_MISSING_MAX } else { FAILURE_SHOWS };
        Some(Sighting {
            victim: Victim::Check { check: self.check.clone(), zone: name.to_owned(), severity },
            failed: first.max(since)..latest,
            shows_within,
            is_total: self.good.is_empty(),
            worked_at: None,
            unanswered_since: None,
            excuse: None,
        })
    }

    /// The excuse of the check in all zones.
    fn excuse(
        &self,
        by: &CheckedBy,
        severity: Severity,
        silences: &ActiveSilences<'_>,
        Inputs { main, assessment, .. }: Inputs<'_>,
    ) -> Option<Excuse> {
        if let Some(silence) = silences.of_check(self.check, by) {
            return Some(Excuse::Silence(silence));
        }
        if silences.cover_side(&assessment.reach.hidden) {
            return Some(Excuse::Exception(Exception::SilencedSide));
        }
        let mut unsilenced = self.failed.clone();
        unsilenced.retain(|one| silences.of_node(one.host).is_none());
        let Some(since) = self.failing_since(&unsilenced, severity) else {
            let silence = self.failed.iter().find_map(|one| silences.of_node(one.host));
            return silence.map(Excuse::Silence);
        };
        self.exception_of_pod(since, main).map(Excuse::Exception)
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

    /// The silence of the hosts of a zone for which it fails, if all of them have one.
    fn silence(&self, name: &str, silences: &ActiveSilences<'_>) -> Option<Excuse> {
        let mut silence = None;
        for one in self.failed.iter().filter(|one| zone(one.host) == name) {
            silence = Some(silences.of_node(one.host)?);
        }
        silence.map(Excuse::Silence)
    }
}

/// Whether a device answers, but loses large packets.
fn is_impaired(result: &CheckResult) -> bool {
    result.check.kind() == CheckKind::Ping && result.state == CheckState::Failed(Failure::Other)
}
