//! Joins failing checks by their cause, and makes one finding of them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use canary_core::check_path::{self, CheckPath, Phase};
use canary_core::{CheckKind, CheckTarget, NodeName, ServiceCheck, Snapshot};

use super::CheckResults;
use super::failing::FailingCheck;
use super::lasting::{culprit_of, note, row};
use super::needs::SpareServers;
use super::together::{self, Leader};
use crate::model::MODEL;
use crate::model::limits::{LASTS_MIN, RESOLVING_HOSTS_MAX};
use crate::types::clock::wall;
use crate::types::facts::service_check::{
    CheckFailure, CheckLocation, CheckProblem, FailingChecks, RecentResults, RequestError,
};
use crate::types::facts::{Doubt, Hold, Statement};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Group, Kind, Severity};

/// Checks with the same key have one cause. A check that began to fail together with others has the
/// key of their `leader`.
pub(super) fn key(
    failing: &FailingCheck<'_>,
    leader: Option<&Leader>,
    servers: &Servers<'_>,
) -> Key {
    match (&failing.scope, failing.kind()) {
        (CheckLocation::Host, _) => Key::checks(&failing.hosts[0].record.name),
        (CheckLocation::Label(label), _) => Key::checks(label),
        (CheckLocation::Service | CheckLocation::AtTimes, CheckKind::NameServer) => {
            Key::name_servers()
        }
        (CheckLocation::Way, CheckKind::NameServer) => Key::way_to_name_servers(),
        _ => {
            // A server that answers may fail for each of its names for another reason.
            let is_dead = !failing.is_answered() && !failing.lacks_name();
            let first = servers.first_of(leader.map_or(failing.check, |of| &of.check), is_dead);
            together::key(first, leader.map_or(0, |leader| leader.outage))
        }
    }
}

/// The checks that connect to a server, each with its addresses.
#[derive(Default)]
pub(super) struct Servers<'a>(BTreeMap<&'a ServiceCheck, BTreeSet<IpAddr>>);

impl<'a> Servers<'a> {
    /// It is empty if no check is `failing`.
    pub(super) fn new(
        failing: &[FailingCheck<'_>],
        checks: &'a CheckResults,
        snapshot: &Snapshot,
    ) -> Self {
        if failing.is_empty() {
            return Self::default();
        }
        let connecting = checks.keys().filter(|check| is_connection(check));
        Self(connecting.map(|check| (check, addresses(check, checks, snapshot))).collect())
    }

    /// The first of all checks that connect to the same server.
    fn first_of<'b>(&'b self, own: &'b ServiceCheck, is_dead: bool) -> &'b ServiceCheck {
        let Some(own_addresses) = self.0.get(own) else { return own };
        let host = own.host();
        let first = self.0.iter().find(|(other, addresses)| {
            other.host() == host || is_dead && !own_addresses.is_disjoint(addresses)
        });
        first.map_or(own, |(first, _)| first)
    }
}

/// Whether a check connects to its host, so that it fails if that host is down.
fn is_connection(check: &ServiceCheck) -> bool {
    let kind = check.kind();
    !matches!(kind.target(), CheckTarget::Name | CheckTarget::Firewall)
        && !matches!(kind, CheckKind::Gateway | CheckKind::NameServer)
}

/// The addresses of a service, as some hosts have resolved them.
fn addresses(check: &ServiceCheck, checks: &CheckResults, snapshot: &Snapshot) -> BTreeSet<IpAddr> {
    let results = checks[check].results.iter().take(RESOLVING_HOSTS_MAX);
    results.filter_map(|(host, _)| note(host, check, snapshot)?.address).collect()
}

/// The finding about checks that fail `together`. There is at least one.
pub(super) fn from_checks(
    key: Key,
    together: &[&FailingCheck<'_>],
    checks: &CheckResults,
    snapshot: &Snapshot,
) -> Finding {
    let now = snapshot.now;
    let facts = facts(together, checks, snapshot);
    let since = together.iter().map(|one| one.since).min().unwrap_or(now.time);
    let culprit = culprit(together, &facts.hosts);
    let is_critical = is_critical(together, &SpareServers::new(checks));
    let failures = together.iter().flat_map(|one| &one.hosts);
    let mut finding = Finding {
        key,
        severity: if is_critical { Severity::Critical } else { Severity::Warning },
        since: Some(wall(since, now)),
        last_sign: failures.map(|host| wall(host.result.at, now)).max(),
        lasts_min: LASTS_MIN,
        ..Finding::new(Kind::CheckFailed, culprit, Statement::Check(CheckProblem::Failing(facts)))
    };
    let lasted = now.time.since(since);
    let awaits_loss = together.iter().all(|one| one.awaits_loss(checks, now.time));
    if awaits_loss
        || together
            .iter()
            .any(|one| lasted < one.wait_max(checks, snapshot) && lacks_results(one, checks))
    {
        finding.hold(Hold::ResultsMissing);
    }
    let beyond_chance: Vec<_> = together.iter().filter(|one| one.is_beyond_chance()).collect();
    if beyond_chance.is_empty() {
        finding.hold(Hold::MayBeChance);
    } else if !beyond_chance.iter().any(|one| one.is_decided(now.time)) {
        finding.hold(Hold::CulpritUnclear);
    }
    if together.iter().all(|one| one.hold.is_some()) {
        finding.holds.extend(together[0].hold);
    }
    // Checks that fail together are no independent evidence.
    if together.iter().all(|one| one.column.search.fit.nats < MODEL.opens + MODEL.lead_sure) {
        finding.doubt(Doubt::FewMeasurements);
    }
    if together
        .iter()
        .all(|one| one.hosts.len() < one.measured && one.column.search.lead < MODEL.lead)
    {
        finding.doubt(Doubt::HostsUnclear);
    }
    finding
}

/// Whether a check is down for several hosts, or for all. Hosts with a spare DNS server don't count.
fn is_critical(together: &[&FailingCheck<'_>], spares: &SpareServers<'_>) -> bool {
    let mut all_hosts = BTreeSet::new();
    let mut fails_often = false;
    let mut is_down_for_all = false;
    for one in together {
        let mut hosts = Vec::from_iter(one.names());
        hosts.retain(|host| spares.working(one.check, host).is_none());
        if one.fails_often && !hosts.is_empty() {
            fails_often = true;
            is_down_for_all |= hosts.len() == one.measured + one.missing;
        }
        all_hosts.extend(hosts);
    }
    is_down_for_all || fails_often && all_hosts.len() > 1
}

/// Without these results, a fault of the service looks like one of the first hosts that measured
/// it, or the cause was not measured yet.
fn lacks_results(one: &FailingCheck<'_>, checks: &CheckResults) -> bool {
    one.missing > 0
        || one.may_follow_from_other(checks)
        || one.has_silent_gateway(checks)
        || one.awaits_devices(checks)
}

fn culprit(together: &[&FailingCheck<'_>], hosts: &[NodeName]) -> Culprit {
    let first = together[0];
    match &first.scope {
        CheckLocation::Host if first.measured > 1 => Culprit::Node(hosts[0].clone()),
        CheckLocation::Label(label) => Culprit::Nodes(Group {
            label: Some(label.clone()),
            is_rest: false,
            nodes: hosts.to_vec(),
        }),
        _ => culprit_of(together.iter().map(|one| one.check)),
    }
}

fn facts(
    together: &[&FailingCheck<'_>],
    checks: &CheckResults,
    snapshot: &Snapshot,
) -> FailingChecks {
    let first = together[0];
    let hosts: BTreeSet<_> = together.iter().flat_map(|one| one.names()).cloned().collect();
    let all = together.iter().map(|one| failure(one, snapshot));
    let recent =
        RecentResults { failed: first.column.search.fit.bad, all: first.column.search.fit.all };
    FailingChecks {
        all: all.collect(),
        hosts: hosts.into_iter().collect(),
        scope: first.scope.clone(),
        is_of_site: first.is_of_site,
        at_times: first.column.comes_and_goes.then_some(recent),
        results: together.iter().map(|one| checks[one.check].results.len()).sum(),
    }
}

fn failure(one: &FailingCheck<'_>, snapshot: &Snapshot) -> CheckFailure {
    let rows = one.hosts.iter().take(RESOLVING_HOSTS_MAX).filter_map(|of| row(of.record, snapshot));
    let paths: Vec<_> =
        rows.filter_map(|row| check_path::of_check(row, one.check, snapshot.now.time)).collect();
    let is_accepted =
        !paths.is_empty() && paths.iter().all(|path| path.phases.has_failed_after_connection());
    CheckFailure {
        check: one.check.clone(),
        failing: one.hosts.len(),
        measured: one.measured,
        error: RequestError { failure: one.failure, status: one.status, is_accepted },
        new_address: paths.iter().find_map(CheckPath::new_address),
        reason: one.reason.clone(),
        is_in_handshake: paths.iter().any(|path| path.phases.failed == Some(Phase::Tls)),
    }
}
