//! The sentences about Kubernetes.

use canary_core::NodeName;

use super::sentence::Draft;
use crate::format::{count, inflect, list};
use crate::types::facts::cluster::{
    BlindSpot, Census, ClusterRemark, MISSING_LISTED_MAX, Missing, MissingBots, Phase, Problem,
    State,
};

const OVERLAY: &str = "look at the overlay or the CNI plugin";

pub(super) fn describe(MissingBots { census, nodes }: &MissingBots) -> Draft {
    let first = &nodes[0];
    let mut draft = Draft::new(format!("{} had none", count_bots(census, nodes)), why(first));
    draft.append(inspect_missing(&census.namespace, first));
    draft.evidence.extend(nodes.iter().map(|one| format!("{}: {}", one.node, why(one))));
    draft
}

pub(super) fn add_remark(remark: &ClusterRemark, draft: &mut Draft) {
    match remark {
        ClusterRemark::OverlayMtu => {
            draft.insert("the MTU that the CNI plugin sets must leave room for the overlay");
        }
        ClusterRemark::Conntrack => draft.insert("a full conntrack table has the same effect"),
        ClusterRemark::NoPodAnswers => draft.advise(format!(
            "the other nodes answer, their pods do not: {OVERLAY}, here or on all nodes; \
             `kubectl -n kube-system get pods -o wide`"
        )),
        ClusterRemark::NodesAnswer => draft.advise(format!(
            "the nodes reach each other, their pods do not: {OVERLAY}, and for a NetworkPolicy"
        )),
        ClusterRemark::MayBePolicy => draft.advise(
            "look for a NetworkPolicy that denies the traffic of the bots, and at the CNI plugin: \
             `kubectl get networkpolicy -A`",
        ),
        ClusterRemark::NodeAnswers(node) => {
            draft.advise(format!("{node} answers, its pods do not: {OVERLAY}"));
        }
        ClusterRemark::OnlyNewConnectionsFail => {
            draft.insert("the node itself answers, so look for a NetworkPolicy, too");
        }
        ClusterRemark::PodState(pod) => draft.evidence.push(why(pod)),
        ClusterRemark::PodIsReason { pod, node_answers } => {
            let mut advice = why(pod);
            if *node_answers {
                advice = format!("{} answers, but {advice}", pod.node);
            }
            if pod.state == State::Pending && pod.phase != Phase::Delayed {
                advice += "; look at its CNI plugin";
            }
            draft.advise(advice);
        }
        ClusterRemark::InspectMissing { namespace, pod } => {
            draft.append(inspect_missing(namespace, pod));
        }
        ClusterRemark::InspectPods(node) => draft.append(inspect_pods(node)),
    }
}

/// The verdict if no incident is open, but a node has no bot.
pub(super) fn nodes_without_bot(census: &Census) -> String {
    let reason = match census.missing.first() {
        None => String::new(),
        Some(first) if first.phase == Phase::Excused => {
            format!(": {} is being added, drained or deleted", first.node)
        }
        Some(first) => format!(": {}", why(first)),
    };
    format!("No fault is known, but only {} none{reason}.", count_bots(census, &census.missing))
}

/// A sentence for the end of the verdict, about a part of a cluster that the bots do not see.
pub(super) fn blind_spot(spot: BlindSpot) -> &'static str {
    match spot {
        BlindSpot::Zones => "The zones of the nodes are not known.",
        BlindSpot::DnsPods => "The pods of cluster DNS are not checked one by one.",
        BlindSpot::Nodes(Problem::Unavailable) => {
            "The API server does not list the nodes, so a new node without a bot is not noticed."
        }
        BlindSpot::Nodes(Problem::Forbidden) => {
            "The bots may not list the nodes of the cluster, so a node without a bot is not noticed."
        }
    }
}

/// Such as `3 of 4 nodes have a bot; n4 has`.
fn count_bots(census: &Census, missing: &[Missing]) -> String {
    let with_bot = census.expected.saturating_sub(census.lacking);
    let others = if census.lacking > MISSING_LISTED_MAX { ", among others," } else { "" };
    format!(
        "{with_bot} of {} {} a bot; {}{others} {}",
        count(census.expected, "node"),
        inflect(with_bot, "has", "have"),
        list(missing.iter().map(|one| &one.node)),
        inflect(missing.len(), "has", "have"),
    )
}

/// Why a node has no bot.
fn why(Missing { state, reason, .. }: &Missing) -> String {
    let why = match state {
        State::Unknown => "the state of its pod is not known",
        State::NotReady => "Kubernetes reports that the node is not ready",
        State::NoPod => "no pod was made for it, perhaps because of Pod Security or a quota",
        State::Pending => "its pod has not started",
        State::Stopped if is_crashing(reason) => {
            "its bot fails to start or keeps crashing; after an upgrade, check the new values"
        }
        State::Stopped => "its bot has stopped",
        State::Terminating => "its old pod does not end, perhaps because of the CNI plugin",
        State::Running => {
            "its pod runs, but is not in the mesh: look at the overlay or the CNI plugin"
        }
    };
    if reason.is_empty() { why.to_owned() } else { format!("{why} ({reason})") }
}

/// Between two back-offs, Kubernetes gives the reason for which the container last ended.
fn is_crashing(reason: &str) -> bool {
    matches!(reason, "CrashLoopBackOff" | "Error")
}

/// The command that shows why a node has no bot.
fn inspect_missing(namespace: &str, Missing { node, state, reason, .. }: &Missing) -> String {
    match state {
        State::Stopped if is_crashing(reason) => {
            format!(
                "`kubectl -n {namespace} logs -l app.kubernetes.io/name=canary-bot --tail 3 --prefix`"
            )
        }
        State::NotReady => format!("`kubectl describe node {node}`"),
        State::NoPod | State::Pending | State::Terminating => {
            format!("`kubectl -n {namespace} events --types Warning`")
        }
        State::Unknown | State::Stopped | State::Running => inspect_pods(node),
    }
}

fn inspect_pods(node: &NodeName) -> String {
    format!("`kubectl get pods -A -o wide --field-selector spec.nodeName={node}`")
}
