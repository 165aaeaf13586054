//! Services outside the mesh, such as name servers. The hosts for which a service fails show where
//! the fault is: at the service, on the way from a group of hosts, or on one host.

mod cluster;
mod finding;
mod lasting;
mod repairs;
mod results;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use canary_core::{
    CheckKind, CheckResult, CheckState, CheckedBy, Failure, Labels, NodeName, Now, Record,
    ServiceCheck, Snapshot, Time,
};

use self::finding::finding;
use self::lasting::{Lasting, note, works};
use self::repairs::{Repairs, is_about};
use self::results::RecentResults;
use crate::evidence::Layer;
use crate::incident::finding::{Finding, wall};
use crate::incident::{Confidence, Culprit, Kind, Pairs, Subkind};
use crate::limits::{CHECK_ATTEMPT, CHECKS_EXACT, CHECKS_READ, CLOSE_AFTER_MAX};
use crate::model::MODEL;
use crate::text::count;

/// All checks, with their results.
type Checks = BTreeMap<ServiceCheck, CheckedBy>;

/// The latest findings about failing checks that are due, each with its checks and the number of their
/// results.
type Stated = Vec<(Finding, Vec<ServiceCheck>, usize)>;

/// Finds the problems of services.
#[derive(Debug, Default)]
pub(crate) struct Services {
    repairs: Repairs,
    results: RecentResults,
    cluster: cluster::Cluster,
    lasting: Lasting,
    /// When all results were read last.
    read_at: Option<Time>,
    stated: Stated,
}

impl Services {
    /// Adds the findings about services. Removes those that only follow from a name server that fails.
    pub(crate) fn add(&mut self, snapshot: &Snapshot, findings: &mut Vec<Finding>) {
        let now = snapshot.now.time;
        let cut_off: Vec<_> = findings.iter().filter_map(cut_off).collect();
        self.repairs.update(&cut_off, now);
        self.repairs.read(findings, now);
        self.repairs.claim_look_ups(findings, now);
        let is_read = self.read_at.is_some_and(|at| now.since(at) < CHECKS_READ);
        let is_calm = self.results.is_empty() && self.stated.is_empty();
        if !is_read || !is_calm || snapshot.has_failed_check() {
            let mut checks = snapshot.checks();
            self.cluster.prepare(&mut checks, findings, snapshot);
            self.read_at = Some(now);
            self.results.read(&checks, now);
            self.lasting.read(&checks, snapshot);
            // A result that is gone is no repair, and says nothing new about the cause.
            self.stated.retain(|(_, own, results)| {
                let all: Vec<_> = own.iter().filter_map(|check| checks.get(check)).collect();
                all.iter().map(|by| by.results.len()).sum::<usize>() < *results
                    && all.iter().any(|by| !by.others.is_empty())
                    && !all.iter().any(|by| works(by))
            });
            findings.extend(self.stated.iter().map(|(finding, ..)| finding.clone()));
            let Self { repairs, results, cluster, stated, .. } = self;
            add_failing(&checks, &cut_off, repairs, (results, cluster), stated, snapshot, findings);
        }
        self.cluster.drop_unresolved(findings, snapshot);
        findings.extend(self.lasting.expiring().cloned());
        let unmeasured = self.lasting.unmeasured().filter(|(check, _)| {
            !is_stated(&self.stated, check) && !self.repairs.hosts.contains_key(&snapshot.me.name)
        });
        findings.extend(unmeasured.map(|(_, finding)| finding.clone()));
    }
}

fn is_stated(stated: &Stated, check: &ServiceCheck) -> bool {
    stated.iter().any(|(_, checks, _)| checks.contains(check))
}

fn add_failing(
    checks: &Checks,
    cut_off: &[BTreeSet<NodeName>],
    repairs: &mut Repairs,
    (results, cluster): (&RecentResults, &cluster::Cluster),
    stated: &mut Stated,
    snapshot: &Snapshot,
    findings: &mut Vec<Finding>,
) {
    let is_cut_off = |failing: &Failing<'_>| {
        let is_within =
            |nodes: &BTreeSet<NodeName>| failing.hosts.iter().all(|host| nodes.contains(*host));
        cut_off.iter().any(is_within)
    };
    let mut failing: Vec<_> =
        checks.iter().filter_map(|(check, by)| Failing::of(check, by, results, snapshot)).collect();
    failing.iter().for_each(|failing| name_gateway(failing, findings));
    failing.retain(|failing| !is_cut_off(failing));
    failing.retain(|failing| {
        let Some(fault) = findings.iter_mut().find(|fault| failing.crosses(fault, snapshot.now))
        else {
            return true;
        };
        fault.evidence.push(format!(
            "{} fails for {}, too",
            failing.check,
            count(failing.hosts.len(), "host")
        ));
        let hosts = failing.hosts.iter().copied().cloned().collect();
        repairs.update(&[hosts], snapshot.now.time);
        false
    });
    let moves =
        |one: &Failing<'_>| results.moves(one.check, |host| !repairs.hosts.contains_key(host));
    // A server that answers with an error, or has failed for other hosts, may do so for any client.
    // So hosts are blamed only if they keep failing while the others keep working.
    let is_chance = |one: &Failing<'_>| {
        (one.is_answered() || moves(one) > 0.0)
            && one.hosts.len() < one.measured
            && one.scope != Scope::AtTimes
            && results.lead(one.check, &one.hosts) < MODEL.lead_sure
    };
    for one in failing.iter_mut().filter(|one| is_chance(one)) {
        let is_other = |host: &NodeName| one.hosts.binary_search(&host).is_err();
        let mut beside = checks.keys().filter(|check| check.host() == one.check.host());
        if beside.any(|check| results.count(check, is_other).0 > 0) {
            one.scope = Scope::AtTimes;
        }
    }
    let lacking = Lacking::of(&failing, checks);
    findings.retain(|finding| !follows(finding, &lacking.names, snapshot));
    let roots = failing.iter().filter(|one| !one.is_explained(&lacking, &failing));
    let mut causes: BTreeMap<String, Vec<&Failing<'_>>> = BTreeMap::new();
    for root in roots.filter(|root| !is_stated(stated, root.check)) {
        causes.entry(root.key(checks, snapshot)).or_default().push(root);
    }
    for (key, all) in causes {
        let mut finding = finding(key, &all, checks, snapshot);
        // Such a fault has moved on before all hosts have measured it.
        finding.is_due |=
            all.iter().any(|one| one.scope == Scope::AtTimes && moves(one) >= MODEL.opens_failing);
        finding.is_due &= all.iter().any(|one| repairs.fails_after_repair(one, checks, snapshot));
        finding.is_due &= !all.iter().all(|one| is_chance(one));
        // Failures of one host do not reopen the incident of a service that works for the others.
        finding.is_due &= !repairs.at_times_ended.contains_key(&finding.key)
            || !all.iter().all(|one| {
                one.scope == Scope::AtTimes
                    && results.is_over(one.check, |host| one.hosts != [host])
            });
        let evidence = |one: &&Failing<'_>| {
            let is_of_hosts = !matches!(one.scope, Scope::Service | Scope::AtTimes);
            results.evidence(one.check, is_of_hosts.then_some(&one.hosts))
        };
        // Checks that fail together are no independent evidence.
        let evidence = all.iter().map(evidence).fold(0.0, f64::max);
        finding.is_due &= evidence >= MODEL.opens_failing;
        if evidence < MODEL.opens + MODEL.lead_sure {
            finding.doubt(Confidence::Medium, "only few measurements show it");
        }
        if finding.since.is_some_and(|since| repairs.began_about(since)) {
            finding.doubt(Confidence::Medium, "another fault began at about that time");
        }
        let failed: Vec<_> = all.iter().map(|one| one.check).collect();
        let lasting = all.iter().map(|one| snapshot.now.time.since(one.since)).max();
        let is_for_all = all[0].scope == Scope::Service;
        cluster.explain(&mut finding, &failed, is_for_all, lasting.unwrap_or_default());
        if findings.iter().any(|kept| kept.key == finding.key) {
            continue;
        }
        let is_held = repairs.at_times.contains_key(&finding.key);
        if all[0].scope == Scope::AtTimes && (finding.is_due || is_held) {
            let (bad, measured) = results.count(all[0].check, |_| true);
            finding.evidence.push(format!(
                "{bad} of {measured} recent results of {} are failures",
                all[0].check
            ));
            finding.is_due = true;
            let earlier =
                repairs.at_times.remove(&finding.key).into_iter().flat_map(|(_, own)| own);
            let own = earlier.chain(failed.into_iter().cloned()).collect();
            repairs.at_times.insert(finding.key.clone(), (finding.clone(), own));
        }
        if finding.is_due {
            let own: Vec<_> = all.iter().map(|one| one.check.clone()).collect();
            let results =
                own.iter().filter_map(|check| Some(checks.get(check)?.results.len())).sum();
            stated.push((finding.clone(), own, results));
        }
        findings.push(finding);
    }
    // For such a service, a good result of each host is no repair.
    let is_over = |check: &ServiceCheck| {
        checks.get(check).is_none_or(|by| {
            works(by) && results.is_over(check, |_| true)
                || results.has_settled(check, snapshot.now.time)
        })
    };
    repairs.end_at_times(is_over, snapshot.now.time);
    for (held, _) in repairs.at_times.values() {
        if findings.iter().all(|found| found.key != held.key) {
            findings.push(held.clone());
        }
    }
}

/// Adds a gateway to the cut of the hosts for which it fails. It is the first hop, so it places the
/// cut, while other checks only follow from it.
fn name_gateway(failing: &Failing<'_>, findings: &mut [Finding]) {
    let is_within =
        |side: &[NodeName]| failing.hosts.iter().all(|host| side.binary_search(host).is_ok());
    for cut in findings.iter_mut().filter(|_| failing.kind() == CheckKind::Gateway) {
        let is_cut =
            matches!(cut.kind, Kind::Partition | Kind::HostCutOff) && cut.subkind.is_none();
        if is_cut && (is_within(&cut.pairs.sources) || is_within(&cut.pairs.targets)) {
            let (gateway, hosts) = (failing.check.host(), count(failing.hosts.len(), "host"));
            cut.sentence.insert(&format!("the gateway {gateway} of {hosts} does not answer"));
        }
    }
}

/// The nodes whose network is broken, as the matrix shows it. Services must fail for them, too.
fn cut_off(finding: &Finding) -> Option<BTreeSet<NodeName>> {
    let is_hard = matches!(&finding.cause, None | Some((Layer::Failing, _)));
    let is_cut = matches!(
        finding.kind,
        Kind::NodeUnreachable
            | Kind::HostCutOff
            | Kind::OutboundBroken
            | Kind::Partition
            | Kind::OneWay
    ) || finding.subkind == Some(Subkind::NoNewConnections);
    let nodes = match &finding.culprit {
        _ if !is_hard || !is_cut => return None,
        Culprit::Node(node) => std::slice::from_ref(node),
        Culprit::Nodes(group) => &group.nodes,
        // The service is on the larger side.
        Culprit::Groups { from, to, .. } => match from.nodes.len() <= to.nodes.len() {
            true => &from.nodes,
            false => &to.nodes,
        },
        Culprit::Path { .. } | Culprit::Target(_) => return None,
    };
    Some(nodes.iter().cloned().collect())
}

/// Whether a finding only says that names are not resolved on hosts whose name server fails.
fn follows(finding: &Finding, without_names: &BTreeSet<&NodeName>, snapshot: &Snapshot) -> bool {
    let is_without = |node: &NodeName| without_names.contains(node);
    match &finding.culprit {
        Culprit::Node(node) => {
            finding.subkind == Some(Subkind::NamesNotResolved) && is_without(node)
        }
        Culprit::Nodes(group) => {
            finding.subkind == Some(Subkind::NamesNotResolved) && group.nodes.iter().any(is_without)
        }
        Culprit::Target(target) => {
            let mut failures = snapshot.join_failures.iter();
            is_without(&snapshot.me.name)
                && failures.any(|join| {
                    join.failure == Some(Failure::Dns) && join.target.to_string() == *target
                })
        }
        Culprit::Path { .. } | Culprit::Groups { .. } => false,
    }
}

/// Where the fault is.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Scope {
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
struct Failing<'a> {
    check: &'a ServiceCheck,
    /// The hosts for which it fails, sorted by name.
    hosts: Vec<&'a NodeName>,
    /// How many hosts have measured it since it began to fail.
    measured: usize,
    /// How many have not.
    missing: usize,
    scope: Scope,
    since: Time,
    /// The most frequent failure.
    failure: Failure,
    status: Option<u16>,
    /// Why its TLS handshake fails.
    reason: Option<String>,
}

impl<'a> Failing<'a> {
    fn of(
        check: &'a ServiceCheck,
        by: &'a CheckedBy,
        recent: &RecentResults,
        snapshot: &Snapshot,
    ) -> Option<Self> {
        let fails = |result: &CheckResult| result.state.is_failed();
        let failed = || by.results.iter().filter(|(_, result)| fails(result));
        let since = failed().map(|(_, result)| result.since).min()?;
        let works = by.results.iter().filter(|(_, result)| !fails(result));
        // When the fault ends, hosts notice it one after the other. A host that has not measured the
        // service since then shows nothing.
        let recovered = works.clone().filter(|(_, result)| result.has_recovered);
        let recovered = recovered.map(|(_, result)| result.since).max();
        let recovered = recovered.filter(|at| *at > since + CHECKS_EXACT);
        let (mut failed, mut further): (Vec<_>, Vec<_>) =
            failed().partition(|(host, _)| recent.is_settled_on(check, &host.name));
        further.retain(|(_, result)| recovered.is_none_or(|at| result.at > at + CHECKS_EXACT));
        // A single failure of one further host does not move a fault that has settled.
        let is_single = matches!(further[..], [(_, one)] if one.at < one.since + CHECK_ATTEMPT);
        if failed.is_empty() || !is_single {
            failed.extend(further);
            failed.sort_by_key(|(host, _)| &host.name);
        }
        let works: Vec<_> = works
            .filter(|(_, result)| result.at > since + CHECKS_EXACT)
            .map(|(by, _)| by)
            .collect();
        let mut kinds: BTreeMap<Failure, usize> = BTreeMap::new();
        for (_, result) in &failed {
            if let CheckState::Failed(failure) = result.state {
                *kinds.entry(failure).or_default() += 1;
            }
        }
        let (failure, _) = kinds.into_iter().max_by_key(|(_, times)| *times)?;
        let has_just_recovered = |(_, result): &(_, CheckResult)| {
            !result.state.is_failed()
                && result.has_recovered
                && result.since < since
                && since.since(result.since) < CLOSE_AFTER_MAX
                && !recent.has_settled(check, result.since)
        };
        let is_at_times = by.results.iter().any(has_just_recovered);
        let labels: Vec<_> = failed.iter().map(|(by, _)| &by.labels).collect();
        let scope = match (&failed[..], &works[..]) {
            ([_, _, ..], []) => Scope::Service,
            _ if is_at_times => Scope::AtTimes,
            ([_], _) => Scope::Host,
            _ => common(&labels, &works.iter().map(|by| &by.labels).collect::<Vec<_>>())
                .map_or(Scope::Way, Scope::Label),
        };
        let measured = failed.len() + works.len();
        Some(Self {
            check,
            hosts: failed.iter().map(|(by, _)| &by.name).collect(),
            measured,
            missing: by.results.len() + by.others.len() - measured,
            scope,
            since,
            failure,
            status: failed.iter().find_map(|(_, result)| result.status),
            reason: failed
                .iter()
                .filter(|_| check.kind() == CheckKind::Http)
                .filter(|_| matches!(failure, Failure::Tls | Failure::Protocol))
                .find_map(|(host, _)| note(host, check, snapshot)?.reason),
        })
    }

    fn kind(&self) -> CheckKind {
        self.check.kind()
    }

    /// Whether a fault of the network explains it: it gets no answer, and only from one side of the
    /// fault. A fault that all paths share makes it fail here and there.
    fn crosses(&self, fault: &Finding, now: Now) -> bool {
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
                // The last witness of a silent node may have lost its own link instead.
                Culprit::Node(_)
                    if fault.kind == Kind::NodeUnreachable
                        && sources.len() + targets.len() == 2 =>
                {
                    is_silent && fault.since.is_some_and(|at| is_about(at, wall(self.since, now)))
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

    /// Whether the server itself has answered.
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
    fn needs(&self, other: &ServiceCheck) -> bool {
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
    fn is_explained(&self, lacking: &Lacking<'_>, failing: &[Self]) -> bool {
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
    fn may_follow(&self, checks: &Checks) -> bool {
        let is_old = |(host, result): &(Arc<Record>, CheckResult)| {
            !result.state.is_failed()
                && result.at <= self.since + CHECKS_EXACT
                && self.hosts.binary_search(&&host.name).is_ok()
        };
        let mut needed = checks.iter().filter(|(check, _)| self.needs(check));
        needed.any(|(_, by)| by.results.iter().any(is_old))
    }

    /// Checks with the same key have one cause. Those of one address have the key of the first.
    fn key(&self, checks: &Checks, snapshot: &Snapshot) -> String {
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
struct Lacking<'a> {
    /// Hosts whose gateway fails.
    gateway: BTreeSet<&'a NodeName>,
    /// Hosts of which no name server works.
    name_server: BTreeSet<&'a NodeName>,
    /// These, and hosts whose look-ups are not answered.
    names: BTreeSet<&'a NodeName>,
}

impl<'a> Lacking<'a> {
    fn of(failing: &[Failing<'a>], checks: &Checks) -> Self {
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
            answered.get(host).is_some_and(|at| *at > one.since + CHECKS_EXACT)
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
