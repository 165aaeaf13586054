//! The checks in a Kubernetes cluster: which of them shows the cause, and the words for it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{CheckKind, CheckedBy, NodeName, ServiceCheck, Snapshot, Time};

use super::Checks;
use crate::cluster::is_service;
use crate::incident::finding::Finding;
use crate::incident::{Culprit, Kind, Severity, Subkind};
use crate::model::Layer;

/// Pods of DNS and kube-proxy are replaced, and it takes time until the bots know that. So a fault
/// that may be such a change must last this long.
const CHANGE_MAX: Duration = Duration::from_secs(40);

/// The state of the checks in a cluster.
#[derive(Debug, Default)]
pub(super) struct Cluster {
    /// Whether any bot has the checks of a cluster.
    is_there: bool,
    /// When a DNS pod last explained why look-ups fail.
    dns_explained_at: Option<Time>,
    /// The nodes that ask cluster DNS for a name that must exist.
    asking_dns: BTreeSet<NodeName>,
    /// Whether that fails for any node, or a DNS pod is not reached.
    is_dns_broken: bool,
}

impl Cluster {
    /// Leaves out the checks that only fail because of another fault, and joins those of NodePorts.
    pub(super) fn prepare(
        &mut self,
        checks: &mut Checks,
        findings: &mut [Finding],
        snapshot: &Snapshot,
    ) {
        use CheckKind::{ApiServer, Dns, DnsPod, KubeProxy, NameServer, Node, NodePort, Service};
        let now = snapshot.now.time;
        self.is_there =
            checks.keys().any(|check| matches!(check.kind(), Service | KubeProxy | DnsPod))
                || checks.keys().any(ServiceCheck::is_of_cluster);
        checks.retain(|check, _| check.kind() != Node);
        let look_ups =
            checks.iter().filter(|(check, _)| check.kind() == Dns && check.is_of_cluster());
        let results = look_ups.flat_map(|(_, by)| &by.results);
        self.is_dns_broken = results.clone().any(|(_, result)| result.state.is_failed());
        self.asking_dns = results.map(|(host, _)| host.name.clone()).collect();
        if !self.is_there {
            return;
        }
        // If no pod connects to another one, it is one fault, and the checks are its evidence.
        let is_wide = |fault: &&mut Finding| is_hard(fault) && fault.culprit.is_shared();
        if let Some(fault) = findings.iter_mut().find(is_wide) {
            let failed = std::mem::take(checks).into_iter().filter(|(_, by)| failed(by) > 0);
            fault.evidence.extend(failed.map(|(check, _)| format!("{check} fails, too")));
            self.dns_explained_at = Some(now);
        }
        let is_cut = |node: &NodeName| {
            findings.iter().filter(|fault| is_hard(fault)).any(|fault| match &fault.culprit {
                Culprit::Node(name) => name == node || fault.kind == Kind::HostCutOff,
                _ => fault.pairs.sources.contains(node) || fault.pairs.targets.contains(node),
            })
        };
        let is_behind_cut = |check: &ServiceCheck| check.node().is_some_and(|node| is_cut(&node));
        let is_broken = |by: &CheckedBy| failed(by) * 2 > by.results.len();
        let pods: Vec<_> = checks.iter().filter(|(check, _)| check.kind() == DnsPod).collect();
        let broken = pods.iter().filter(|(_, by)| is_broken(by)).count();
        // If all pods fail, the Service is the cause.
        let are_apart = 0 < broken && broken < pods.len();
        if are_apart || pods.iter().any(|(check, _)| is_behind_cut(check)) {
            self.dns_explained_at = Some(now);
        }
        let is_explained = self.dns_explained_at.is_some_and(|at| now.since(at) < CHANGE_MAX / 2);
        let without_services = without_services(checks);
        let mut ports: Checks = BTreeMap::new();
        checks.retain(|check, by| match check.kind() {
            DnsPod => are_apart && is_broken(by) && !is_behind_cut(check),
            NameServer | Dns | ApiServer => {
                by.results.retain(|(host, _)| !without_services.contains(&host.name));
                check.kind() == ApiServer || !is_explained
            }
            // The result is about the node that has the port, and not about the bot that measures.
            NodePort => {
                let node = check.node().filter(|node| !is_cut(node));
                let record = node.and_then(|node| match snapshot.member(&node) {
                    Some(member) => member.is_listed().then_some(&member.record),
                    None => (node == snapshot.me.name).then_some(&snapshot.me),
                });
                let port = check.as_str().split('/').next().and_then(|port| port.parse().ok());
                if let (Some(record), Some(port), Some((_, result))) =
                    (record, port, by.results.first())
                {
                    let results = &mut ports.entry(port).or_default().results;
                    results.push((Arc::clone(record), result.clone()));
                }
                false
            }
            _ => true,
        });
        checks.extend(ports);
        self.is_dns_broken |= is_explained;
    }

    /// Removes the report that bots resolve no names, if the checks of cluster DNS judge that. They
    /// name the cause, and notice a repair sooner. They cannot judge the names of other sites.
    pub(super) fn drop_unresolved(&self, findings: &mut Vec<Finding>, snapshot: &Snapshot) {
        let is_outside =
            |host: &str| host.contains('.') && !is_service(host) && host.parse::<IpAddr>().is_err();
        findings.retain(|finding| {
            let nodes = match &finding.culprit {
                _ if finding.subkind != Some(Subkind::NamesNotResolved) => return true,
                Culprit::Node(node) => std::slice::from_ref(node),
                Culprit::Nodes(group) => &group.nodes,
                _ => return true,
            };
            !nodes.iter().all(|node| self.asking_dns.contains(node))
                || !self.is_dns_broken
                    && snapshot.nodes().any(|node| is_outside(node.record.target.host()))
        });
    }

    /// Puts the finding about these checks in the words of Kubernetes. `is_for_all` is whether they
    /// fail for all hosts.
    pub(super) fn explain(
        &self,
        finding: &mut Finding,
        checks: &[ServiceCheck],
        is_for_all: bool,
        lasting: Duration,
    ) {
        use CheckKind::{ApiServer, DnsPod, KubeProxy, NameServer, NodePort, Service};
        const PODS: &str = "`kubectl -n kube-system get pods -o wide`";
        let has = |kind| checks.iter().any(|check| check.kind() == kind);
        let is_dns = has(NameServer)
            || checks.iter().any(|check| check.kind() == CheckKind::Dns && check.is_of_cluster());
        let advice = match () {
            () if !self.is_there => return,
            () if has(KubeProxy) => format!("kube-proxy does not work, so Services lead to old pods or to none; {PODS}"),
            () if has(DnsPod) => format!("look at this pod of CoreDNS, and at its node; {PODS}"),
            () if has(Service) => format!("pods reach each other, but not through a Service: look at kube-proxy; {PODS}"),
            () if has(NodePort) => "other nodes do not reach this port there: look at the firewalls of the nodes, and at kube-proxy".to_owned(),
            () if has(ApiServer) && is_for_all => "it is down, or has lost etcd; `kubectl get --raw '/readyz?verbose'`".to_owned(),
            () if is_dns && is_for_all => format!("look at CoreDNS and its configuration; {PODS}"),
            () if is_dns || has(ApiServer) => format!("look at kube-proxy and masquerading there, at the conntrack table and at the MTU; {PODS}"),
            () => return,
        };
        finding.sentence.advise(advice);
        if has(Service) || has(KubeProxy) {
            finding.severity = Severity::Critical;
        }
        let is_sure = is_for_all && !has(DnsPod) && !has(KubeProxy) && !has(NodePort);
        finding.is_due &= is_sure || lasting >= CHANGE_MAX;
    }
}

/// The nodes from which a Service does not work, while it works from others.
fn without_services(checks: &Checks) -> Vec<NodeName> {
    let partly = checks
        .iter()
        .filter(|(check, by)| check.kind() == CheckKind::Service && failed(by) < by.results.len());
    let failed =
        partly.flat_map(|(_, by)| &by.results).filter(|(_, result)| result.state.is_failed());
    failed.map(|(host, _)| host.name.clone()).collect()
}

fn is_hard(fault: &Finding) -> bool {
    matches!(fault.cause, Some((Layer::Failing, _)))
}

fn failed(by: &CheckedBy) -> usize {
    by.results.iter().filter(|(_, result)| result.state.is_failed()).count()
}

/// A check of the cluster in words.
pub(super) fn subject(check: &ServiceCheck) -> Option<String> {
    Some(match check.kind() {
        CheckKind::Service => format!("the Service {}", check.service()),
        CheckKind::NodePort => format!("the NodePort {}", check.service()),
        CheckKind::KubeProxy => "kube-proxy".to_owned(),
        CheckKind::DnsPod => format!("the DNS pod {} on {}", check.host(), check.node()?),
        _ => return None,
    })
}
