//! Services that need each other. Most need the gateway and a name server, and those with a host
//! name need its look-up. A check gets no finding while a service that it needs fails.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{CheckKind, CheckResult, Failure, NodeName, ServiceCheck, Time};

use super::CheckResults;
use super::failing::FailingCheck;
use crate::model::limits::TIME_ERROR;
use crate::types::assessment::DependentCheck;
use crate::types::finding::Key;

/// The hosts that lack a service which others need.
#[derive(Debug, Default)]
pub(super) struct LackingHosts<'a> {
    /// Hosts whose gateway fails.
    gateway: BTreeSet<&'a NodeName>,
    /// Hosts of which no name server works.
    name_server: BTreeSet<&'a NodeName>,
    /// These, and hosts whose look-ups are not answered.
    pub(super) names: BTreeSet<&'a NodeName>,
}

impl<'a> LackingHosts<'a> {
    pub(super) fn new(failing: &[FailingCheck<'a>], checks: &CheckResults) -> Self {
        let answered = latest_name_server_answers(checks);
        let mut lacking = Self::default();
        for one in failing {
            // The other hosts use their next name server.
            let unanswered = one
                .names()
                .filter(|host| answered.get(host).is_none_or(|at| *at <= one.since + TIME_ERROR));
            match one.kind() {
                CheckKind::Gateway => lacking.gateway.extend(one.names()),
                CheckKind::NameServer => lacking.name_server.extend(unanswered),
                // If the answer is that there is no such name, other names are found.
                CheckKind::Dns if one.failure != Failure::Dns => lacking.names.extend(unanswered),
                _ => {}
            }
        }
        lacking.names.extend(&lacking.name_server);
        lacking
    }
}

/// When any name server last answered each host.
fn latest_name_server_answers(checks: &CheckResults) -> BTreeMap<&NodeName, Time> {
    let mut answered = BTreeMap::new();
    let servers = checks.iter().filter(|(check, _)| check.kind() == CheckKind::NameServer);
    for (host, result) in servers.flat_map(|(_, by)| &by.results) {
        if !result.state.is_failed() {
            let latest = answered.entry(&host.name).or_insert(result.at);
            *latest = result.at.max(*latest);
        }
    }
    answered
}

/// The DNS servers of each host. While one of them answers, the failure of another is only a warning.
#[derive(Debug)]
pub struct SpareServers<'a>(BTreeMap<&'a NodeName, Vec<&'a CheckResult>>);

impl<'a> SpareServers<'a> {
    /// Finds the DNS servers of each host among these results.
    pub fn new(checks: &'a CheckResults) -> Self {
        let mut hosts: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let servers = checks.iter().filter(|(check, _)| check.kind() == CheckKind::NameServer);
        for (host, result) in servers.flat_map(|(_, by)| &by.results) {
            hosts.entry(&host.name).or_default().push(result);
        }
        Self(hosts)
    }

    /// If the check is of a DNS server, the latest results of the host's other servers.
    pub fn others(
        &self,
        check: &ServiceCheck,
        host: &NodeName,
    ) -> impl Iterator<Item = &'a CheckResult> {
        let servers = self.0.get(host).filter(|_| check.kind() == CheckKind::NameServer);
        servers.into_iter().flatten().copied().filter(move |result| result.check != *check)
    }

    /// The good result of a server that stands in for this one.
    pub fn working(&self, check: &ServiceCheck, host: &NodeName) -> Option<&'a CheckResult> {
        self.others(check, host).find(|result| !result.state.is_failed())
    }
}

/// Pairs each `dependent` check with the findings about services that it needs.
pub(super) fn causes_of(
    dependent: &[&FailingCheck<'_>],
    findings: &BTreeMap<Key, Vec<&FailingCheck<'_>>>,
) -> Vec<DependentCheck> {
    let mut causes = Vec::new();
    for one in dependent {
        for (key, together) in findings {
            let mut needed = together.iter().filter(|other| one.needs(other.check));
            if needed.any(|other| one.names().any(|host| other.fails_for(host))) {
                causes.push(one.depending_on(key));
            }
        }
    }
    causes
}

impl FailingCheck<'_> {
    pub(super) fn depending_on(&self, cause: &Key) -> DependentCheck {
        DependentCheck { check: self.check.clone(), cause: cause.id() }
    }

    /// Whether a fault of another service can be the cause.
    pub(super) fn needs(&self, other: &ServiceCheck) -> bool {
        match other.kind() {
            // If the service refuses or answers, there is a way to it.
            CheckKind::Gateway => self.kind() != CheckKind::Gateway && self.is_silent(),
            CheckKind::NameServer => self.lacks_name(),
            CheckKind::Dns => {
                self.lacks_name()
                    && self.kind() != CheckKind::Dns
                    && other.service().eq_ignore_ascii_case(self.check.host())
            }
            _ => false,
        }
    }

    /// Whether the failing gateway of its hosts can be the cause.
    pub(super) fn lacks_gateway(&self, lacking: &LackingHosts<'_>) -> bool {
        let needs_gateway = self.kind() != CheckKind::Gateway && !self.is_answered();
        needs_gateway && self.names().all(|host| lacking.gateway.contains(host))
    }

    /// Whether it only fails because names are not resolved, or because its name is not found.
    pub(super) fn follows_from_other(&self, lacking: &LackingHosts<'_>, failing: &[Self]) -> bool {
        // An unanswered look-up must not explain itself.
        let nameless =
            if self.kind() == CheckKind::Dns { &lacking.name_server } else { &lacking.names };
        if self.lacks_name() && self.names().all(|host| nameless.contains(host)) {
            return true;
        }
        let mut look_ups = failing.iter().filter(|other| other.kind() == CheckKind::Dns);
        look_ups
            .any(|other| self.needs(other.check) && self.names().all(|host| other.fails_for(host)))
    }

    /// Whether a service that it needs has not been measured since it began to fail. That service may
    /// be the cause.
    pub(super) fn may_follow_from_other(&self, checks: &CheckResults) -> bool {
        let needed = checks.iter().filter(|(check, _)| self.needs(check));
        needed.flat_map(|(_, by)| &by.results).any(|(host, result)| {
            !result.state.is_failed()
                && result.at <= self.since + TIME_ERROR
                && self.fails_for(&host.name)
        })
    }
}
