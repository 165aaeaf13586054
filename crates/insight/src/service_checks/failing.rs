//! A check that fails: for which hosts, and which other faults can explain it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use canary_core::{
    CheckKind, CheckResult, CheckState, CheckedBy, Failure, Labels, NodeName, Now, Record,
    ServiceCheck, Snapshot, Time, Wall,
};

use super::Checks;
use super::column::CheckColumn;
use super::lasting::note;
use crate::incident::finding::{Finding, wall};
use crate::incident::summary::by_frequency;
use crate::incident::{Culprit, Kind, Pairs};
use crate::limits::{CHECKS_MISSING_MAX, TIME_ERROR};
use crate::model::{Layer, MODEL};

/// Where the fault is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// At the service: it works for no host.
    Service,
    /// On one host.
    Host,
    /// On the way from all hosts with this label.
    Label(String),
    /// On the way from some hosts that have no label in common.
    Way,
    /// At the service: it fails for one host after the other, and works in between.
    AtTimes,
}

/// A service that fails for some hosts.
#[derive(Debug)]
pub(super) struct Failing<'a> {
    pub(super) check: &'a ServiceCheck,
    pub(super) column: &'a CheckColumn,
    /// The hosts for which it fails, sorted by name.
    pub(super) hosts: Vec<&'a NodeName>,
    /// The latest failure of each.
    pub(super) failed: Vec<(&'a Record, &'a CheckResult)>,
    /// How many hosts have measured it since it began to fail.
    pub(super) measured: usize,
    /// How many have not.
    pub(super) missing: usize,
    pub(super) scope: Scope,
    pub(super) since: Time,
    /// The most frequent failure.
    pub(super) failure: Failure,
    pub(super) status: Option<u16>,
    /// Why its TLS handshake fails.
    pub(super) reason: Option<String>,
}

impl<'a> Failing<'a> {
    pub(super) fn of(
        check: &'a ServiceCheck,
        by: &'a CheckedBy,
        column: &'a CheckColumn,
        snapshot: &Snapshot,
    ) -> Option<Self> {
        let failed = column.failures(by);
        let since = column.since(failed.iter().map(|(_, result)| result.since).min()?);
        let hosts: Vec<_> = failed.iter().map(|(host, _)| &host.name).collect();
        let works = by.results.iter().filter(|(_, result)| !result.state.is_failed());
        let spared = works.clone().filter(|(host, result)| {
            result.at > since + TIME_ERROR && hosts.binary_search(&&host.name).is_err()
        });
        let spared: Vec<_> = spared.map(|(host, _)| &host.labels).collect();
        let labels: Vec<_> = failed.iter().map(|(host, _)| &host.labels).collect();
        let scope = match hosts.len() {
            1 => Scope::Host,
            _ if column.is_flaky() && works.count() > 0 => Scope::AtTimes,
            _ if spared.is_empty() => Scope::Service,
            _ if column.blames_service()
                && column.is_answered()
                && spared.len() * MODEL.nearly > hosts.len() =>
            {
                Scope::AtTimes
            }
            _ => common(&labels, &spared).map_or(Scope::Way, Scope::Label),
        };
        let kinds = failed.iter().filter_map(|(_, result)| match result.state {
            CheckState::Failed(failure) => Some(failure),
            _ => None,
        });
        let (failure, _) = *by_frequency(kinds).first()?;
        let measured = hosts.len() + spared.len();
        Some(Self {
            check,
            column,
            hosts,
            measured,
            missing: (by.results.len() + by.others.len()).saturating_sub(measured),
            scope,
            since,
            failure,
            status: failed.iter().find_map(|(_, result)| result.status),
            reason: failed
                .iter()
                .filter(|_| check.kind() == CheckKind::Http)
                .filter(|_| matches!(failure, Failure::Tls | Failure::Protocol))
                .find_map(|(host, _)| note(host, check, snapshot)?.reason),
            failed,
        })
    }

    /// Whether the test has shown this fault, and for which hosts it is.
    pub(super) fn is_shown(&self, now: Time) -> bool {
        let CheckColumn { fit, lead, comes_and_goes, .. } = self.column;
        let is_decided = match self.scope {
            Scope::AtTimes => *comes_and_goes && *lead >= 0.0,
            // Whichever hosts they are, the culprit is the same.
            Scope::Way => true,
            _ => self.hosts.len() == self.measured || !self.column.blames_service(),
        };
        fit.nats >= MODEL.opens_failing
            && fit.goes_on()
            && (is_decided || !comes_and_goes && now.since(self.since) >= MODEL.undecided_max)
    }

    pub(super) fn kind(&self) -> CheckKind {
        self.check.kind()
    }

    /// Whether a fault of the network explains it: it gets no answer, and only from one side of the
    /// fault. A fault that all paths share makes it fail here and there.
    pub(super) fn crosses(&self, fault: &Finding, now: Now) -> bool {
        let Pairs { sources, targets, .. } = &fault.pairs;
        let is_within =
            |side: &[NodeName]| self.hosts.iter().all(|host| side.binary_search(host).is_ok());
        let is_silent =
            matches!(self.failure, Failure::Timeout | Failure::Unreachable | Failure::Dns);
        let can_explain = match fault.cause {
            // A fault that drops packets makes no service refuse connections.
            _ if fault.failure == Some(Failure::Timeout) && self.failure == Failure::Refused => {
                false
            }
            _ if is_mild_loss(fault) && self.column.fit.exceeds(MODEL.fails_often) => false,
            Some((Layer::Failing, _)) => true,
            // A mild loss never becomes an incident, so it must not hide one.
            Some((Layer::Lossy, _)) if fault.subkind.is_none() => is_silent && fault.is_due,
            Some((Layer::Lossy, _)) => {
                fault.is_due || now.time.since(self.since) < MODEL.undecided_max
            }
            Some((Layer::Large, _)) => {
                self.failure == Failure::Timeout
                    && matches!(self.kind(), CheckKind::ApiServer | CheckKind::Http)
            }
            _ => false,
        };
        can_explain
            && match &fault.culprit {
                // The last witness of a lost node may be cut off or refused itself.
                Culprit::Node(_)
                    if matches!(fault.kind, Kind::NodeUnreachable | Kind::BotDown)
                        && sources.len() + targets.len() == 2 =>
                {
                    let began = wall(self.failed[0].1.since, now);
                    let is_alike = if fault.kind == Kind::BotDown {
                        fault.failure == Some(self.failure)
                            && now.wall.since(began) < MODEL.undecided_max
                    } else {
                        is_silent
                    };
                    is_alike && fault.since.is_some_and(|at| is_about(at, began))
                }
                Culprit::Node(node) => {
                    let is_large = matches!(fault.cause, Some((Layer::Large, _)));
                    (fault.kind == Kind::NodeLossy || is_large)
                        && is_within(std::slice::from_ref(node))
                }
                // The only path of a mesh stands for the links of both hosts.
                Culprit::Path { .. } if self.measured + self.missing == 2 => self.hosts.len() == 1,
                culprit if culprit.is_shared() => self.scope != Scope::Service,
                Culprit::Groups { .. } => is_within(sources) || is_within(targets),
                _ => false,
            }
    }

    /// Whether the server itself has answered. One host that differs does not change this.
    fn is_answered(&self) -> bool {
        self.status.is_some() || matches!(self.failure, Failure::Tls | Failure::Protocol)
    }

    /// Whether it fails because a name is not resolved.
    fn is_nameless(&self) -> bool {
        match self.kind() {
            CheckKind::Gateway | CheckKind::NameServer => false,
            CheckKind::Dns => true,
            _ => self.failure == Failure::Dns,
        }
    }

    /// Whether a fault of another service can be the cause.
    pub(super) fn needs(&self, other: &ServiceCheck) -> bool {
        match other.kind() {
            // If the service refuses or answers, there is a way to it.
            CheckKind::Gateway => {
                let is_silent =
                    matches!(self.failure, Failure::Dns | Failure::Timeout | Failure::Unreachable);
                self.kind() != CheckKind::Gateway && is_silent
            }
            CheckKind::NameServer => self.is_nameless(),
            CheckKind::Dns => {
                self.is_nameless()
                    && self.kind() != CheckKind::Dns
                    && other.service().eq_ignore_ascii_case(self.check.host())
            }
            _ => false,
        }
    }

    /// Whether it only fails because its hosts lack something, or because its name is not found.
    pub(super) fn is_explained(&self, lacking: &Lacking<'_>, failing: &[Self]) -> bool {
        let is_within =
            |hosts: &BTreeSet<&NodeName>| self.hosts.iter().all(|host| hosts.contains(host));
        let names =
            if self.kind() == CheckKind::Dns { &lacking.name_server } else { &lacking.names };
        let is_lookup = |other: &Self| {
            other.kind() == CheckKind::Dns
                && self.needs(other.check)
                && self.hosts.iter().all(|host| other.hosts.contains(host))
        };
        self.kind() != CheckKind::Gateway && !self.is_answered() && is_within(&lacking.gateway)
            || self.is_nameless() && is_within(names)
            || failing.iter().any(is_lookup)
    }

    /// Whether a service that it needs has not been measured since it began to fail. That service may
    /// be the cause.
    pub(super) fn may_follow(&self, checks: &Checks) -> bool {
        let is_old = |(host, result): &(Arc<Record>, CheckResult)| {
            !result.state.is_failed()
                && result.at <= self.since + TIME_ERROR
                && self.hosts.binary_search(&&host.name).is_ok()
        };
        let mut needed = checks.iter().filter(|(check, _)| self.needs(check));
        needed.any(|(_, by)| by.results.iter().any(is_old))
    }

    /// Checks with the same key have one cause. Those of one address have the key of the first.
    pub(super) fn key(&self, checks: &Checks, snapshot: &Snapshot) -> String {
        // A server that answers may fail for each of its names for another reason.
        let is_dead = !self.is_answered() && !self.is_nameless();
        let own = addresses(self.check, checks, snapshot);
        let is_beside = |other: &&ServiceCheck| {
            is_connection(other)
                && (other.host() == self.check.host()
                    || is_dead && !own.is_disjoint(&addresses(other, checks, snapshot)))
        };
        let first = checks.keys().find(is_beside).filter(|_| is_connection(self.check));
        match (&self.scope, self.kind()) {
            (Scope::Host, _) => format!("checks {}", self.hosts[0]),
            (Scope::Label(label), _) => format!("checks {label}"),
            // If one fails after the other, it is one incident.
            (Scope::Service | Scope::AtTimes, CheckKind::NameServer) => {
                "checks name-server".to_owned()
            }
            (Scope::Way, CheckKind::NameServer) => "checks way to name-server".to_owned(),
            _ => format!("checks {}", first.unwrap_or(self.check)),
        }
    }
}

/// Whether a fault is a loss between many hosts under which few connections fail.
pub(super) fn is_mild_loss(fault: &Finding) -> bool {
    fault.kind == Kind::GroupLossy && fault.subkind.is_none()
}

/// The addresses of a service, as some hosts have resolved them.
fn addresses(check: &ServiceCheck, checks: &Checks, snapshot: &Snapshot) -> BTreeSet<IpAddr> {
    /// Enough for names whose addresses change in turn, and cheap in a large mesh.
    const HOSTS: usize = 8;
    let hosts = checks.get(check).into_iter().flat_map(|by| &by.results).take(HOSTS);
    hosts.filter_map(|(host, _)| note(host, check, snapshot)?.address).collect()
}

/// Whether a check connects to its host, so that it fails if that host is down.
fn is_connection(check: &ServiceCheck) -> bool {
    !matches!(
        check.kind(),
        CheckKind::Dns | CheckKind::Closed | CheckKind::Gateway | CheckKind::NameServer
    )
}

/// The hosts that lack what other services need.
#[derive(Debug)]
pub(super) struct Lacking<'a> {
    /// Hosts whose gateway fails.
    gateway: BTreeSet<&'a NodeName>,
    /// Hosts of which no name server works.
    name_server: BTreeSet<&'a NodeName>,
    /// These, and hosts whose look-ups are not answered.
    pub(super) names: BTreeSet<&'a NodeName>,
}

impl<'a> Lacking<'a> {
    pub(super) fn of(failing: &[Failing<'a>], checks: &Checks) -> Self {
        let mut answered: BTreeMap<&NodeName, Time> = BTreeMap::new();
        let servers = checks.iter().filter(|(check, _)| check.kind() == CheckKind::NameServer);
        for (host, result) in servers.flat_map(|(_, by)| &by.results) {
            if !result.state.is_failed() {
                let latest = answered.entry(&host.name).or_insert(result.at);
                *latest = result.at.max(*latest);
            }
        }
        let hosts = |kind| {
            let of_kind = failing.iter().filter(move |one| one.kind() == kind);
            of_kind.flat_map(|one| one.hosts.iter().map(move |host| (one, *host)))
        };
        // The host uses its next name server.
        let has_other = |one: &Failing<'_>, host: &NodeName| {
            answered.get(host).is_some_and(|at| *at > one.since + TIME_ERROR)
        };
        let is_without = |(one, host): &(&Failing<'_>, &NodeName)| !has_other(one, host);
        let name_server: BTreeSet<_> =
            hosts(CheckKind::NameServer).filter(is_without).map(|(_, host)| host).collect();
        // If the answer is that there is no such name, other names are found.
        let unanswered = hosts(CheckKind::Dns).filter(|(one, _)| one.failure != Failure::Dns);
        let unanswered = unanswered.filter(is_without).map(|(_, host)| host);
        Self {
            gateway: hosts(CheckKind::Gateway).map(|(_, host)| host).collect(),
            names: name_server.iter().copied().chain(unanswered).collect(),
            name_server,
        }
    }
}

/// The label that all of these nodes have, and none of the others. The zone goes first.
fn common(of: &[&Labels], others: &[&Labels]) -> Option<String> {
    let is_common = |(key, value): &(&str, &str)| {
        let has = |labels: &&Labels| labels.value(key) == Some(*value);
        of.iter().all(has) && !others.iter().any(has)
    };
    let labels = of.first()?.iter().filter(is_common);
    let (key, value) = labels.min_by_key(|(key, _)| (*key != "zone", *key))?;
    Some(format!("{key}={value}"))
}

/// Whether two faults began at about the same time, as far as checks can tell.
pub(super) fn is_about(one: Wall, other: Wall) -> bool {
    one.since(other).max(other.since(one)) < CHECKS_MISSING_MAX
}
