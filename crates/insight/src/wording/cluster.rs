//! The sentences about Kubernetes.

use canary_core::NodeName;

use super::sentence::Draft;
use crate::format::{capitalized, count, inflect, list};
use crate::types::facts::cluster::{
    BlindSpot, Census, ClusterRemark, MISSING_LISTED_MAX, Missing, MissingBots, Phase, Problem,
    State,
};

const OVERLAY: &str = "Check the overlay network or the CNI plugin";

pub(super) fn describe(MissingBots { census, nodes }: &MissingBots) -> Draft {
    let first = &nodes[0];
    let mut draft = Draft::new(
        format!("No bot has been running on {}", missing(census, nodes)),
        capitalized(why(first)),
    );
    draft.evidence.push(count_bots(census));
    draft.append(inspect_missing(&census.namespace, first));
    draft.evidence.extend(nodes.iter().map(|one| format!("{}: {}", one.node, why(one))));
    draft
}

pub(super) fn add_remark(remark: &ClusterRemark, draft: &mut Draft) {
    match remark {
        ClusterRemark::OverlayMtu => {
            draft.insert("The CNI plugin's MTU must leave room for the overlay's headers");
        }
        ClusterRemark::Conntrack => draft.insert("A full conntrack table has the same effect"),
        ClusterRemark::NoPodAnswers => draft.advise(format!(
            "The other nodes respond, but their pods don't. {OVERLAY}, on this node or on all of \
             them. Run `kubectl -n kube-system get pods -o wide`"
        )),
        ClusterRemark::NodesAnswer => draft.advise(format!(
            "The nodes can reach each other, but their pods can't. {OVERLAY}, and look for a NetworkPolicy"
        )),
        ClusterRemark::MayBePolicy => draft.advise(
            "Check the CNI plugin, and look for a NetworkPolicy that blocks the bots. Run \
             `kubectl get networkpolicy -A`",
        ),
        ClusterRemark::NodeAnswers(node) => {
            draft.advise(format!("{node} responds, but its pods don't. {OVERLAY}"));
        }
        ClusterRemark::OnlyNewConnectionsFail => {
            draft.insert("The node itself responds, so look for a NetworkPolicy too");
        }
        ClusterRemark::PodState(pod) => draft.evidence.push(why(pod)),
        ClusterRemark::PodIsReason { pod, node_answers } => {
            let mut advice = if *node_answers {
                format!("{} responds, but {}", pod.node, why(pod))
            } else {
                capitalized(why(pod))
            };
            if pod.state == State::Pending && pod.phase != Phase::Delayed {
                advice += ". Check its CNI plugin";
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
    let missing = missing(census, &census.missing);
    format!("No incidents, but only {}. There's none on {missing}{reason}.", count_bots(census))
}

/// A sentence for the end of the verdict, about a part of a cluster that the bots do not see.
pub(super) fn blind_spot(spot: BlindSpot) -> &'static str {
    match spot {
        BlindSpot::Zones => "The nodes' zones are unknown.",
        BlindSpot::DnsPods => "Cluster DNS pods aren't checked individually.",
        BlindSpot::Nodes(Problem::Unavailable) => {
            "The API server isn't listing nodes, so a new node without a bot would go unnoticed."
        }
        BlindSpot::Nodes(Problem::Forbidden) => {
            "The bots aren't allowed to list the cluster's nodes, so a node without a bot would go unnoticed."
        }
    }
}

/// Such as `3 of 4 nodes have a bot`.
fn count_bots(census: &Census) -> String {
    let with_bot = census.expected.saturating_sub(census.lacking);
    let have = inflect(with_bot, "has", "have");
    format!("{with_bot} of {} {have} a bot", count(census.expected, "node"))
}

/// The names of the nodes without a bot.
fn missing(census: &Census, nodes: &[Missing]) -> String {
    let names = list(nodes.iter().map(|one| &one.node));
    if census.lacking > MISSING_LISTED_MAX { format!("{names} (among others)") } else { names }
}

/// Why a node has no bot.
fn why(Missing { state, reason, .. }: &Missing) -> String {
    let why = match state {
        State::Unknown => "the state of its pod is unknown",
        State::NotReady => "Kubernetes reports that the node is not ready",
        State::NoPod => "no pod was created for it, perhaps because of Pod Security or a quota",
        State::Pending => "its pod hasn't started",
        State::Stopped if is_crashing(reason) => {
            "its bot fails to start or keeps crashing, perhaps because of new chart values"
        }
        State::Stopped => "its bot has stopped",
        State::Terminating => "its old pod is stuck terminating, perhaps because of the CNI plugin",
        State::Running => {
            "its pod is running but hasn't joined the mesh, so check the overlay network or the CNI plugin"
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
                "Run `kubectl -n {namespace} logs -l app.kubernetes.io/name=canary-bot --tail 3 --prefix`"
            )
        }
        State::NotReady => format!("Run `kubectl describe node {node}`"),
        State::NoPod | State::Pending | State::Terminating => {
            format!("Run `kubectl -n {namespace} events --types Warning`")
        }
        State::Unknown | State::Stopped | State::Running => inspect_pods(node),
    }
}

fn inspect_pods(node: &NodeName) -> String {
    format!("Run `kubectl get pods -A -o wide --field-selector spec.nodeName={node}`")
}
