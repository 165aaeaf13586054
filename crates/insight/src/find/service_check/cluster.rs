//! The checks in a Kubernetes cluster. Many of them fail for one cause, so only the one that shows
//! the cause is kept.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use canary_core::CheckKind::{
    self, ApiServer, Dns, DnsPod, KubeProxy, NameServer, NodePort, Service,
};
use canary_core::{CheckedBy, NodeName, Record, ServiceCheck, Snapshot, Time};

use super::failing::FailingCheck;
use super::{CheckResults, remark};
use crate::find::cluster::is_service;
use crate::types::facts::service_check::{CheckLocation, CheckRemark, ClusterPart};
use crate::types::facts::{Hold, Remark};
use crate::types::finding::{Finding, Knowledge, SourceOutput};
use crate::types::incident::{Culprit, Severity};

/// Pods of DNS and kube-proxy are replaced, and it takes time until the bots know that. So a fault
/// that may be such a change must last this long.
pub const POD_CHANGE_MAX: Duration = Duration::from_secs(40);

/// The state of the checks in a cluster.
#[derive(Debug, Default)]
pub(super) struct ClusterChecks {
    /// Whether any bot has the checks of a cluster.
    is_cluster: bool,
    /// When another fault last explained why look-ups fail.
    dns_explained_at: Option<Time>,
    /// The nodes that ask cluster DNS for a name that must exist.
    asking_dns: BTreeSet<NodeName>,
    /// Whether that fails for any node, or a DNS pod is not reached.
    is_dns_broken: bool,
}

impl ClusterChecks {
    /// Leaves out the checks that only fail because of another fault, and joins those of NodePorts.
    pub(super) fn prepare(
        &mut self,
        checks: &mut CheckResults,
        faults: &[Finding],
        snapshot: &Snapshot,
        output: &mut SourceOutput,
    ) {
        let now = snapshot.now.time;
        self.is_cluster = checks.keys().any(|check| {
            matches!(check.kind(), Service | KubeProxy | DnsPod) || check.is_of_cluster()
        });
        // The own addresses of the nodes only refine faults of the mesh.
        checks.retain(|check, _| check.kind() != CheckKind::Node);
        self.read_look_ups(checks);
        if !self.is_cluster {
            return;
        }
        // If no pod connects to another one, it is one fault, and the checks are its evidence.
        if let Some(wide) = faults.iter().position(|one| one.is_outage() && one.culprit.is_shared())
        {
            for (check, by) in std::mem::take(checks) {
                if failures(&by) > 0 {
                    remark(output, wide, CheckRemark::AlsoFails { check, hosts: None });
                }
            }
            self.dns_explained_at = Some(now);
        }
        if keep_broken_dns_pods(checks, faults) {
            self.dns_explained_at = Some(now);
        }
        if self.dns_explained_at.is_some_and(|at| now.since(at) < POD_CHANGE_MAX / 2) {
            checks.retain(|check, _| !matches!(check.kind(), NameServer | Dns));
            self.is_dns_broken = true;
        }
        leave_out_hosts_without_services(checks);
        join_node_ports_except(checks, faults, snapshot);
    }

    fn read_look_ups(&mut self, checks: &CheckResults) {
        self.is_dns_broken = false;
        self.asking_dns.clear();
        for (_, by) in checks.iter().filter(|(check, _)| is_cluster_look_up(check)) {
            self.is_dns_broken |= failures(by) > 0;
            self.asking_dns.extend(by.results.iter().map(|(host, _)| host.name.clone()));
        }
    }

    /// The checks of cluster DNS say whether names are resolved. But while they work, they say
    /// nothing about the names of other sites.
    pub(super) fn knowledge(&self, snapshot: &Snapshot) -> Option<Knowledge> {
        if self.asking_dns.is_empty() {
            return None;
        }
        let mut hosts = snapshot.nodes().map(|node| node.record.target.host());
        if !self.is_dns_broken && hosts.any(is_name_outside_cluster) {
            return None;
        }
        Some(Knowledge::ClusterDnsChecks { hosts: self.asking_dns.clone() })
    }

    /// Adds the knowledge of Kubernetes to the finding about checks that fail `together`.
    pub(super) fn refine(&self, finding: &mut Finding, together: &[&FailingCheck<'_>], now: Time) {
        if !self.is_cluster {
            return;
        }
        let Some(part) = suspect(together) else { return };
        finding.remarks.push(Remark::Check(CheckRemark::Suspect(part)));
        if has(together, Service) || has(together, KubeProxy) {
            finding.severity = Severity::Critical;
        }
        let is_of_one_pod =
            [DnsPod, KubeProxy, NodePort].into_iter().any(|kind| has(together, kind));
        let may_be_change = is_of_one_pod || together[0].scope != CheckLocation::Service;
        if may_be_change && together.iter().all(|one| now.since(one.since) < POD_CHANGE_MAX) {
            finding.hold(Hold::PodMayBeReplaced);
        }
    }
}

/// The part of the cluster to which these checks point.
fn suspect(together: &[&FailingCheck<'_>]) -> Option<ClusterPart> {
    let is_dns =
        has(together, NameServer) || together.iter().any(|one| is_cluster_look_up(one.check));
    let is_for_all = together[0].scope == CheckLocation::Service;
    let in_order = [
        (has(together, KubeProxy), ClusterPart::KubeProxy),
        (has(together, DnsPod), ClusterPart::DnsPod),
        (has(together, Service), ClusterPart::Services),
        (has(together, NodePort), ClusterPart::NodePorts),
        (has(together, ApiServer) && is_for_all, ClusterPart::ApiServer),
        (is_dns && is_for_all, ClusterPart::Dns),
        (is_dns || has(together, ApiServer), ClusterPart::WayToServices),
    ];
    in_order.into_iter().find_map(|(applies, part)| applies.then_some(part))
}

fn has(checks: &[&FailingCheck<'_>], kind: CheckKind) -> bool {
    checks.iter().any(|one| one.kind() == kind)
}

/// Keeps the checks of only those DNS pods that are a cause of their own. Returns whether single
/// pods explain why some look-ups fail.
fn keep_broken_dns_pods(checks: &mut CheckResults, faults: &[Finding]) -> bool {
    let pods: Vec<_> = checks.iter().filter(|(check, _)| check.kind() == DnsPod).collect();
    let broken = pods.iter().filter(|(_, by)| is_broken(by)).count();
    // If all pods fail, the Service is the cause.
    let only_some_fail = 0 < broken && broken < pods.len();
    let is_any_cut = pods.iter().any(|(pod, _)| is_behind_cut(pod, faults));
    checks.retain(|check, by| {
        check.kind() != DnsPod || only_some_fail && is_broken(by) && !is_behind_cut(check, faults)
    });
    only_some_fail || is_any_cut
}

/// Cluster DNS and the API server are behind Services. So their results say nothing on a node from
/// which a Service does not work, while it works from others.
fn leave_out_hosts_without_services(checks: &mut CheckResults) {
    let mut without = BTreeSet::new();
    for (check, by) in &*checks {
        if check.kind() == Service && failures(by) < by.results.len() {
            let failed = by.results.iter().filter(|(_, result)| result.state.is_failed());
            without.extend(failed.map(|(host, _)| host.name.clone()));
        }
    }
    for (check, by) in checks {
        if matches!(check.kind(), NameServer | Dns | ApiServer) {
            by.results.retain(|(host, _)| !without.contains(&host.name));
        }
    }
}

/// Makes one check of each NodePort. Its results are about the nodes that have the port, and not
/// about the bots that measure.
pub fn join_node_ports(checks: &mut CheckResults, snapshot: &Snapshot) {
    join_node_ports_except(checks, &[], snapshot);
}

/// The same without the nodes that these faults have cut off.
fn join_node_ports_except(checks: &mut CheckResults, faults: &[Finding], snapshot: &Snapshot) {
    let mut ports = CheckResults::new();
    for (check, by) in checks.iter().filter(|(check, _)| check.kind() == NodePort) {
        if !is_behind_cut(check, faults)
            && let Some(node) = check.node().and_then(|node| listed_record(&node, snapshot))
            && let Some(Ok(port)) = check.as_str().split('/').next().map(str::parse)
            && let Some((_, result)) = by.results.first()
        {
            ports.entry(port).or_default().results.push((Arc::clone(node), result.clone()));
        }
    }
    checks.retain(|check, _| check.kind() != NodePort);
    checks.extend(ports);
}

fn listed_record<'a>(node: &NodeName, snapshot: &'a Snapshot) -> Option<&'a Arc<Record>> {
    match snapshot.member(node) {
        Some(member) => member.is_listed().then_some(&member.record),
        None => (*node == snapshot.me.name).then_some(&snapshot.me),
    }
}

/// Whether the node on which a service runs is part of an outage.
fn is_behind_cut(check: &ServiceCheck, faults: &[Finding]) -> bool {
    let Some(node) = check.node() else { return false };
    faults.iter().filter(|fault| fault.is_outage()).any(|fault| match &fault.culprit {
        Culprit::Node(name) => *name == node || fault.kind.is_cut_off(),
        _ => fault.pairs.have_node(&node),
    })
}

fn is_cluster_look_up(check: &ServiceCheck) -> bool {
    check.kind() == Dns && check.is_of_cluster()
}

fn is_name_outside_cluster(host: &str) -> bool {
    host.contains('.') && !is_service(host) && host.parse::<IpAddr>().is_err()
}

fn is_broken(by: &CheckedBy) -> bool {
    failures(by) * 2 > by.results.len()
}

fn failures(by: &CheckedBy) -> usize {
    by.results.iter().filter(|(_, result)| result.state.is_failed()).count()
}
