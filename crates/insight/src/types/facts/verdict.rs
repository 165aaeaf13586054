//! The state of the whole mesh.
//!
//! Silence is not health: the verdict is green only if every pair was measured in its latest turns,
//! and works.

use std::sync::Arc;

use canary_core::reach::Rule;
use canary_core::{NodeName, Target, Unmeasured, Wall};

use super::cluster::Census;
use super::coverage::{Coverage, Sight};
use super::reported::JoinProblem;
use crate::types::incident::IncidentState;

/// The most important fact about the mesh.
#[derive(Clone, Debug)]
pub(crate) enum Verdict {
    /// All nodes reach each other, or all rules hold. Some nodes may have `left` lately.
    Green { nodes: usize, rules: Option<RulesHold>, left: Vec<NodeName> },
    /// The rules connect this bot with only so many nodes, including itself.
    Split { nodes: usize },
    /// So many pairs break a rule, and that is no incident yet.
    RuleBroken { rule: Rule, pairs: usize },
    /// So many pairs of a never rule have no recent test.
    NotTested { rule: Rule, pairs: usize },
    /// Incidents are open.
    Incidents(OpenIncidents),
    /// This bot knows no other node.
    NoPeer { me: NodeName, why: WhyNoPeer },
    /// So many of all pairs fail without an incident.
    Unexplained { failing: usize, pairs: usize },
    /// These nodes are dead without an incident.
    Dead(Vec<NodeName>),
    /// So many of all pairs are not measured, mostly for this reason and by these sources.
    NotMeasured { missing: usize, pairs: usize, why: Unmeasured, sources: Vec<NodeName> },
    /// So many of all pairs have not been measured since the repair of their fault.
    NotMeasuredSinceFault { failed: usize, pairs: usize },
    /// This bot has just started, and may not know all nodes.
    JustStarted { nodes: usize, me: NodeName },
    /// Other bots name nodes that this one does not know.
    UnknownNodes { nodes: usize, unknown: usize },
    /// A join target has not admitted this bot. It may be a node that this bot does not know.
    NotAdmitted { nodes: usize, target: Target },
    /// Nodes of a Kubernetes cluster have no bot, and that is no incident yet.
    NodesWithoutBot(Census),
    /// The bots of a Kubernetes cluster do not know yet which nodes it has.
    NoCensus,
    /// The verdict of an additional network in which all pairs work.
    NetworkGreen(NetworkPairs),
    /// The verdict of an additional network in which some do not, or are not measured.
    NetworkUnexplained(NetworkPairs),
    /// The main network works, and an additional one is in that state.
    OnlyMainWorks(NetworkPairs),
    /// An additional network has this incident, which the main one does not list.
    NetworkIncident(Arc<IncidentState>),
    /// This node has an incident in an additional network, and this bot knows no more about it.
    ReportedBy { node: NodeName, network: String },
}

impl Verdict {
    pub(crate) fn is_green(&self) -> bool {
        matches!(self, Self::Green { .. } | Self::NetworkGreen(_))
    }

    /// The incident with whose summary it begins.
    pub(crate) fn quoted(&self) -> Option<&IncidentState> {
        match self {
            Self::Incidents(OpenIncidents { worst: Worst::One(first), .. }) => Some(first),
            _ => None,
        }
    }
}

/// The pairs of one additional network.
#[derive(Clone, Debug)]
pub(crate) struct NetworkPairs {
    pub(crate) network: String,
    pub(crate) coverage: Coverage,
}

/// The pairs of a mesh with rules in which all is well.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RulesHold {
    pub(crate) required: usize,
    pub(crate) closed: usize,
    pub(crate) untestable: usize,
}

/// The open incidents, and what they leave unexplained.
#[derive(Clone, Debug)]
pub(crate) struct OpenIncidents {
    pub(crate) worst: Worst,
    /// The number of further incidents.
    pub(crate) more: usize,
    /// Failing pairs that no incident explains.
    pub(crate) unexplained: usize,
    /// Pairs that are not measured, although no incident blames their nodes.
    pub(crate) not_measured: usize,
    /// Set if this bot sees fewer nodes than the incidents imply.
    pub(crate) partial_sight: Option<Sight>,
}

/// The incidents with which a verdict begins.
#[derive(Clone, Debug)]
pub(crate) enum Worst {
    One(Arc<IncidentState>),
    /// Several incidents about nodes that are down.
    NodesDown {
        incidents: usize,
        nodes: Vec<NodeName>,
        since: Wall,
        /// Whether some of them may only be cut off.
        may_be_cut_off: bool,
    },
}

/// Why a bot knows no other node, while nothing is wrong.
#[derive(Clone, Debug)]
pub(crate) enum WhyNoPeer {
    NoTargets,
    Problem(JoinProblem),
    /// All its targets are this bot itself.
    OnlyItself,
    NoAnswerYet,
}
