//! Facts about a Kubernetes cluster: which nodes have no bot, and why.

use canary_core::{NodeName, Wall};

/// The most nodes without a bot that are listed. The others are only counted.
pub const MISSING_LISTED_MAX: usize = 32;

/// Which nodes should have a bot, and which have none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Census {
    /// The namespace of the bots.
    pub namespace: String,
    /// Why the latest request failed. The rest is then from the latest one that worked.
    pub problem: Option<Problem>,
    /// The number of nodes on which the DaemonSet should run.
    pub expected: usize,
    /// How many of them have no bot.
    pub lacking: usize,
    /// Some of those, the overdue ones first.
    pub missing: Vec<Missing>,
    /// Whether the bots may not list the pods of cluster DNS.
    pub hides_dns_pods: bool,
}

/// A part of a cluster that the bots do not see.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BlindSpot {
    Nodes(Problem),
    Zones,
    DnsPods,
}

/// Why the API server did not list the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Problem {
    /// It does not answer, or answers with an error.
    Unavailable,
    /// The service account lacks the permission.
    Forbidden,
}

/// A node without a bot.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Missing {
    /// Its name.
    pub node: NodeName,
    /// Since when it has had no bot.
    pub since: Wall,
    /// Whether that is a fault.
    pub phase: Phase,
    /// Its state in Kubernetes.
    pub state: State,
    /// The reason that Kubernetes gives, such as `ImagePullBackOff`. It may be empty.
    pub reason: String,
}

/// Whether it is a fault that a node has no bot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Phase {
    /// It has had no bot for too long.
    Overdue,
    /// Its bot may be starting.
    Waiting,
    /// The node is being added, drained or deleted, so it may be down.
    Excused,
    /// Kubernetes is still installing its bot, or keeps the node drained. This is a warning.
    Delayed,
}

impl Phase {
    /// Whether Kubernetes reports that it is working on the node.
    pub(crate) fn is_planned(self) -> bool {
        matches!(self, Self::Excused | Self::Delayed)
    }
}

/// The state of a node without a bot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum State {
    /// Its pods could not be listed.
    Unknown,
    /// Kubernetes reports that the node is not ready.
    NotReady,
    /// It has no pod of the DaemonSet.
    NoPod,
    /// Its pod has not started.
    Pending,
    /// The container has ended.
    Stopped,
    /// Its pod was deleted, and does not go away.
    Terminating,
    /// Its pod runs.
    Running,
}

/// Nodes that have been without a bot for too long.
#[derive(Clone, Debug)]
pub(crate) struct MissingBots {
    pub(crate) census: Census,
    /// At least one. The first one stands for all.
    pub(crate) nodes: Vec<Missing>,
}

/// A fact about Kubernetes that is added to a fault of the mesh.
#[derive(Clone, Debug)]
pub(crate) enum ClusterRemark {
    /// The CNI plugin sets the MTU.
    OverlayMtu,
    /// A full conntrack table looks like a lossy node.
    Conntrack,
    /// This bot reaches the other nodes, but none of their pods.
    NoPodAnswers,
    /// The nodes of the failing pairs reach each other.
    NodesAnswer,
    /// All paths fail, and it is not known whether the nodes reach each other.
    MayBePolicy,
    /// The own address of the blamed node answers.
    NodeAnswers(NodeName),
    /// The same, while open connections to its pod work, too.
    OnlyNewConnectionsFail,
    /// The state of the pod on the blamed node, as evidence.
    PodState(Missing),
    /// The state of the pod is the reason for the fault. The node itself may answer.
    PodIsReason { pod: Missing, node_answers: bool },
    /// How to find out why the blamed node has no bot.
    InspectMissing { namespace: String, pod: Missing },
    /// How to list the pods of the blamed node.
    InspectPods(NodeName),
}
