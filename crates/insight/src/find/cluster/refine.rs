//! Adds the knowledge of Kubernetes to faults between the bots of a cluster.
//!
//! The bots run in pods, and also check the own addresses of the nodes. If a node answers while its
//! pod does not, the fault is in the network of the pods. A node that Kubernetes is removing is no
//! fault at all. An outage is held until both are known.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{CheckKind, Failure, NodeName, Snapshot, Status, Time};

use super::entry::is_plain;
use super::{CENSUS_WAIT, Clusters, ListedNode};
use crate::model::Layer;
use crate::model::limits::LASTS_MIN;
use crate::types::facts::cluster::{ClusterRemark, Phase, State};
use crate::types::facts::pairs::PairsRemark;
use crate::types::facts::{Doubt, Hold, Remark};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Group, Kind, Severity};

/// How long an outage waits for the answer of the node's own address.
const NODE_WAIT: Duration = Duration::from_secs(8);

/// A bot got an answer from the own address of a node.
struct NodeAnswer {
    bot: NodeName,
    node: NodeName,
    at: Time,
}

/// The state of one outage in a cluster.
#[derive(Clone, Copy)]
struct ClusterOutage {
    /// Whether the nodes of its pairs have reached each other since it began.
    nodes_answer: bool,
    /// For how long this bot has found it.
    found_for: Duration,
}

impl Clusters {
    /// Adds holds and remarks to the faults between the bots of a cluster.
    pub(crate) fn refine(&mut self, findings: &mut [Finding], snapshot: &Snapshot) {
        if self.nodes.is_empty() {
            return;
        }
        let now = snapshot.now.time;
        let mut found_at = BTreeMap::new();
        let mut answers = None;
        for finding in findings.iter_mut().filter(|finding| self.has_both_sides(finding)) {
            let first = self.found_at.get(&finding.key).copied().unwrap_or(now);
            found_at.insert(finding.key.clone(), first);
            // People do not log in to pods.
            finding
                .remarks
                .retain(|one| !matches!(one, Remark::Pairs(PairsRemark::JumpHost { .. })));
            match finding.layer() {
                Some(Layer::Failing) => {
                    let answers = answers.get_or_insert_with(|| node_answers(snapshot));
                    let nodes_answer = nodes_answer(finding, answers, snapshot);
                    let outage = ClusterOutage { nodes_answer, found_for: now.since(first) };
                    self.refine_outage(finding, outage, snapshot);
                }
                Some(Layer::Large) => remark(finding, ClusterRemark::OverlayMtu),
                Some(Layer::Lossy) if matches!(finding.culprit, Culprit::Node(_)) => {
                    remark(finding, ClusterRemark::Conntrack);
                }
                _ => {}
            }
        }
        self.found_at = found_at;
        self.blame_pod_network(findings, snapshot);
    }

    /// Whether the matrix shows a finding, and both sides of its pairs have bots of a cluster.
    fn has_both_sides(&self, finding: &Finding) -> bool {
        finding.cause.is_some()
            && finding.pairs.sources.iter().any(|node| self.nodes.contains(node))
            && finding.pairs.targets.iter().any(|node| self.nodes.contains(node))
    }

    fn refine_outage(&self, finding: &mut Finding, outage: ClusterOutage, snapshot: &Snapshot) {
        if finding.kind.is_cut_off() && outage.nodes_answer {
            finding.key = Key::pod_network();
            return;
        }
        if !outage.nodes_answer && outage.found_for < NODE_WAIT {
            finding.hold(Hold::NodeNotChecked);
        }
        // A node leaves the census as soon as its bot is back, which is before its paths recover.
        if matches!(&finding.culprit, Culprit::Node(node) if has_just_returned(node, snapshot)) {
            finding.hold(Hold::NodeNotChecked);
        }
        let lost = lost_nodes(finding);
        let is_expected =
            lost.iter().any(|node| self.is_expected(node, outage.found_for, snapshot));
        if !lost.is_empty() && !is_expected {
            if lost.iter().all(|node| self.phase(node, snapshot) == Some(Phase::Delayed)) {
                finding.severity = Severity::Warning;
            } else {
                finding.hold(Hold::NodeMayBeRemoved);
            }
        }
        match finding.culprit.clone() {
            // People copy the commands with this name.
            Culprit::Node(node) if is_plain(node.as_str()) => {
                self.explain_node(finding, node, outage);
            }
            _ if outage.nodes_answer => remark(finding, ClusterRemark::NodesAnswer),
            culprit if culprit.is_shared() => remark(finding, ClusterRemark::MayBePolicy),
            _ => {}
        }
    }

    /// Whether Kubernetes may be removing a node that has been unreachable for this long.
    pub fn may_remove(&self, node: &NodeName, time: Duration, snapshot: &Snapshot) -> bool {
        let is_in_cluster = self.nodes.contains(node) || self.listed(node).is_some();
        is_in_cluster && !self.is_expected(node, time, snapshot)
    }

    /// Whether the cluster still expects a node that has been unreachable for this long.
    fn is_expected(&self, node: &NodeName, unreachable_for: Duration, snapshot: &Snapshot) -> bool {
        if let Some(phase) = self.phase(node, snapshot) {
            return !phase.is_planned();
        }
        let is_dead = snapshot.member(node).is_some_and(|node| !node.status.is_present());
        let wait = if is_dead { CENSUS_WAIT } else { CENSUS_WAIT / 3 };
        !self.knows_nodes() || unreachable_for >= wait
    }

    /// Adds the remarks about the one node that an outage blames.
    fn explain_node(&self, finding: &mut Finding, node: NodeName, outage: ClusterOutage) {
        let node_answers = outage.nodes_answer;
        let listed = self.listed(&node);
        let pod = listed.map(|listed| listed.missing);
        let pod = pod.filter(|pod| finding.kind.is_down() && pod.state != State::Unknown);
        if let Some(pod) = pod {
            remark(finding, ClusterRemark::PodState(pod.clone()));
        }
        // The pods of a dead node neither start nor end, so their state is no reason.
        let reason = pod.filter(|pod| match pod.state {
            State::Running => false,
            State::NotReady => true,
            _ => node_answers || finding.kind == Kind::BotDown,
        });
        if let Some(pod) = reason {
            remark(finding, ClusterRemark::PodIsReason { pod: pod.clone(), node_answers });
        } else if node_answers && finding.kind == Kind::NoNewConnections {
            // Open connections show that the overlay works. A full table lets a few new ones pass.
            remark(finding, ClusterRemark::OnlyNewConnectionsFail);
        } else if node_answers && finding.kind != Kind::BotDown {
            remark(finding, ClusterRemark::NodeAnswers(node.clone()));
        }
        let command = match listed {
            Some(ListedNode { census, missing }) => ClusterRemark::InspectMissing {
                namespace: census.namespace.clone(),
                pod: missing.clone(),
            },
            None => ClusterRemark::InspectPods(node),
        };
        remark(finding, command);
    }

    /// Blames the network of the pods, if this bot is cut off while that of the nodes works.
    fn blame_pod_network(&mut self, findings: &mut [Finding], snapshot: &Snapshot) {
        let Some(cut) = findings.iter_mut().find(|one| one.kind.is_cut_off()) else {
            self.reaches_no_pods = false;
            return;
        };
        // A bot that has started during the fault knows the others only from the API server.
        let mut joins = snapshot.join_failures.iter();
        let is_left_out = cut.cause.is_none()
            && self.lists_running_pod()
            && joins.any(|join| join.failure.is_some_and(Failure::is_silence));
        self.reaches_no_pods |= is_left_out || cut.key == Key::pod_network();
        if self.reaches_no_pods {
            cut.key = Key::pod_network();
            cut.doubt(Doubt::AllNodesLookAlike);
            remark(cut, ClusterRemark::NoPodAnswers);
        }
    }

    /// Whether the API server says that a pod runs whose bot is not in the mesh.
    fn lists_running_pod(&self) -> bool {
        let sure = self.censuses().filter(|census| census.problem.is_none());
        sure.flat_map(|census| &census.missing).any(|missing| missing.state == State::Running)
    }
}

fn has_just_returned(node: &NodeName, snapshot: &Snapshot) -> bool {
    snapshot.member(node).is_some_and(|member| {
        member.status == Status::Alive && snapshot.now.time.since(member.since) < LASTS_MIN
    })
}

/// The nodes that an outage blames, if it looks the same as their removal from the cluster.
fn lost_nodes(finding: &Finding) -> &[NodeName] {
    match &finding.culprit {
        Culprit::Node(node) if finding.kind.is_down() && is_plain(node.as_str()) => {
            std::slice::from_ref(node)
        }
        // Nodes that are deleted together look like a cut.
        Culprit::Groups { from: Group { label: None, is_rest: false, nodes }, .. } => nodes,
        _ => &[],
    }
}

fn remark(finding: &mut Finding, remark: ClusterRemark) {
    finding.remarks.push(Remark::Cluster(remark));
}

fn node_answers(snapshot: &Snapshot) -> Vec<NodeAnswer> {
    let mut answers = Vec::new();
    for (check, by) in snapshot.checks().iter().filter(|(one, _)| one.kind() == CheckKind::Node) {
        let Some(node) = check.node() else { continue };
        for (bot, result) in by.results.iter().filter(|(_, result)| !result.state.is_failed()) {
            answers.push(NodeAnswer { bot: bot.name.clone(), node: node.clone(), at: result.at });
        }
    }
    answers
}

/// Whether a node of the pairs of an outage has answered, clearly after the outage began.
fn nodes_answer(outage: &Finding, answers: &[NodeAnswer], snapshot: &Snapshot) -> bool {
    let now = snapshot.now;
    let began = outage.since.map(|since| now.time.back(now.wall.since(since)));
    answers.iter().any(|answer| {
        outage.pairs.include(&answer.bot, &answer.node)
            && began.is_none_or(|began| answer.at > began + LASTS_MIN / 2)
    })
}
