//! Services outside the mesh, such as name servers. The hosts for which a service fails show where
//! the fault is: at the service, on the way from a group of hosts, or on one host.

mod cluster;
mod column;
mod failing;
mod finding;
mod lasting;
mod repairs;

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{CheckKind, CheckedBy, Failure, NodeName, ServiceCheck, Snapshot, Time};

use self::column::CheckColumn;
use self::failing::{Failing, Lacking, Scope, is_mild_loss};
use self::finding::finding;
use self::lasting::{Lasting, works};
use self::repairs::Repairs;
use crate::incident::finding::Finding;
use crate::incident::{Confidence, Culprit, Incident, Kind, Subkind};
use crate::limits::CHECKS_READ;
use crate::model::Layer;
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
    columns: BTreeMap<ServiceCheck, CheckColumn>,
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
        let is_calm = self.columns.is_empty() && self.stated.is_empty();
        if !is_read || !is_calm || snapshot.has_failed_check() {
            let mut checks = snapshot.checks();
            self.cluster.prepare(&mut checks, findings, snapshot);
            self.read_at = Some(now);
            let mut before = std::mem::take(&mut self.columns);
            let flaky = before.iter().filter(|(_, column)| column.is_flaky());
            let flaky: BTreeSet<_> = flaky.map(|(check, _)| check.host().to_owned()).collect();
            for (check, by) in &checks {
                let column = before.remove(check).unwrap_or_default();
                let column = column.read(by, flaky.contains(check.host()), snapshot);
                self.columns.extend(column.map(|column| (check.clone(), column)));
            }
            self.lasting.read(&checks, snapshot);
            // A result that is gone is no repair, and says nothing new about the cause.
            self.stated.retain(|(_, own, results)| {
                let all: Vec<_> = own.iter().filter_map(|check| checks.get(check)).collect();
                all.iter().map(|by| by.results.len()).sum::<usize>() < *results
                    && all.iter().any(|by| !by.others.is_empty())
                    && !all.iter().any(|by| works(by))
            });
            findings.extend(self.stated.iter().map(|(finding, ..)| finding.clone()));
            self.add_failing(&checks, &cut_off, snapshot, findings);
        }
        self.cluster.drop_unresolved(findings, snapshot);
        findings.extend(self.lasting.expiring().cloned());
        let unmeasured = self.lasting.unmeasured().filter(|(check, _)| {
            !is_stated(&self.stated, check) && !self.repairs.hosts.contains_key(&snapshot.me.name)
        });
        findings.extend(unmeasured.map(|(_, finding)| finding.clone()));
    }

    /// Whether a check of an incident without a finding still fails, with another culprit.
    pub(crate) fn is_replaced(&self, incident: &Incident) -> bool {
        incident.checks().any(|check| is_stated(&self.stated, &check))
    }

    /// Adds a finding for each cause of failing checks that no other fault explains.
    fn add_failing(
        &mut self,
        checks: &Checks,
        cut_off: &[BTreeSet<NodeName>],
        snapshot: &Snapshot,
        findings: &mut Vec<Finding>,
    ) {
        let Self { repairs, columns, cluster, stated, .. } = self;
        let of = |(check, by)| Failing::of(check, by, columns.get(check)?, snapshot);
        let mut failing: Vec<_> = checks.iter().filter_map(of).collect();
        let mut explained: BTreeSet<_> = failing.iter().map(|one| one.check.clone()).collect();
        failing.iter().for_each(|one| name_gateway(one, findings));
        failing.retain(|one| {
            if cut_off.iter().any(|nodes| one.hosts.iter().all(|host| nodes.contains(*host))) {
                return false;
            }
            let fault = findings.iter_mut().find(|fault| one.crosses(fault, snapshot.now));
            let Some(fault) = fault else { return true };
            // Further results may show more failures than it explains.
            if is_mild_loss(fault) {
                explained.remove(one.check);
            }
            let hosts = count(one.hosts.len(), "host");
            fault.evidence.push(format!("{} fails for {hosts}, too", one.check));
            repairs.update(&[one.hosts.iter().copied().cloned().collect()], snapshot.now.time);
            false
        });
        let lacking = Lacking::of(&failing, checks);
        findings.retain(|finding| !follows(finding, &lacking.names, snapshot));
        let mut causes: BTreeMap<String, Vec<&Failing<'_>>> = BTreeMap::new();
        for root in failing.iter().filter(|one| !one.is_explained(&lacking, &failing)) {
            explained.remove(root.check);
            if !is_stated(stated, root.check) {
                causes.entry(root.key(checks, snapshot)).or_default().push(root);
            }
        }
        causes.retain(|key, _| findings.iter().all(|kept| kept.key != *key));
        for (key, all) in causes {
            let mut finding = finding(key, &all, checks, snapshot);
            finding.is_due &=
                all.iter().any(|one| repairs.fails_after_repair(one, checks, snapshot));
            if finding.since.is_some_and(|since| repairs.began_about(since)) {
                finding.doubt(Confidence::Medium, "another fault began at about that time");
            }
            let own: Vec<_> = all.iter().map(|one| one.check.clone()).collect();
            let lasting = all.iter().map(|one| snapshot.now.time.since(one.since)).max();
            let is_for_all = all[0].scope == Scope::Service;
            cluster.explain(&mut finding, &own, is_for_all, lasting.unwrap_or_default());
            if finding.is_due {
                let results = own.iter().map(|check| checks[check].results.len()).sum();
                stated.push((finding.clone(), own, results));
            }
            findings.push(finding);
        }
        let explained = columns.iter_mut().filter(|(check, _)| explained.contains(check));
        explained.for_each(|(_, column)| column.clear());
    }
}

fn is_stated(stated: &Stated, check: &ServiceCheck) -> bool {
    stated.iter().any(|(_, checks, _)| checks.contains(check))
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
