//! The reasons why the confidence of a finding is not high.

use crate::types::incident::{Confidence, Culprit};

/// A reason for a lower confidence.
#[derive(Clone, Debug)]
pub(crate) enum Doubt {
    /// Another cause explains the failures almost as well.
    CloseCause,
    /// This culprit explains the counts almost as well. `None` stands for chance.
    CloseRival(Option<Culprit>),
    /// Another cause explains it better now, but is no incident yet.
    BetterCause,
    /// The results of many nodes are missing.
    ManyResultsMissing,
    /// Another cause is possible, but less likely.
    PossibleCause,
    /// This culprit is possible, but less likely. `None` stands for chance.
    PossibleRival(Option<Culprit>),
    FewMeasurements,
    FewTurns,
    SomePairsWork,
    /// The blamed nodes have not published their results.
    OwnResultsMissing,
    /// No label names the nodes of a block.
    UnnamedNodes,
    /// No label names the groups that share a cause.
    UnnamedGroups,
    /// The mesh has no labels, so a fault between zones looks like one of all paths.
    HiddenZones,
    PartOfWiderFault,
    /// One side of a cut may be down instead.
    SilentSide,
    /// The address of a bot that seems down has also refused connections while it was running.
    RefusedWhileRunning,
    /// All other nodes refuse this one, so they may be down instead.
    RefusedByAll,
    /// Another fault of the matrix began at the same time.
    SimultaneousFault,
    /// A fault of the network began at about the time at which a check began to fail.
    NetworkFaultNearby,
    /// It is not clear for which hosts a check fails.
    HostsUnclear,
    /// A fault of the pods on all nodes looks the same as one on this node.
    AllNodesLookAlike,
}

impl Doubt {
    /// The highest confidence that a finding with this doubt can have.
    pub(crate) fn confidence_max(&self) -> Confidence {
        match self {
            Self::CloseCause
            | Self::CloseRival(_)
            | Self::BetterCause
            | Self::ManyResultsMissing => Confidence::Low,
            _ => Confidence::Medium,
        }
    }
}
