//! Facts about the quorums that a cut divides.

use canary_core::NodeName;

/// The state of one quorum in a cut.
#[derive(Clone, Debug)]
pub(crate) struct Quorum {
    pub(crate) name: String,
    /// The number of all its members.
    pub(crate) size: usize,
    pub(crate) majority: Majority,
}

/// Which side of a cut has the majority of a quorum.
#[derive(Clone, Debug)]
pub(crate) enum Majority {
    /// All members still reach each other.
    NotSeparated,
    /// This side has it.
    Held(QuorumSide),
    /// Both sides reach one, through members that reach both.
    ReachedByBoth,
    /// This side reaches one, with members that reach both sides.
    Reached(QuorumSide),
    /// Only this side can have it, but its members are silent.
    Possible(QuorumSide),
    /// No side has it. The sides have so many members.
    Lost { members: [usize; 2] },
    /// It depends on the members whose state is `unknown`.
    Unknown { members: [usize; 2], unknown: Vec<NodeName> },
}

/// One side of a cut.
#[derive(Clone, Debug)]
pub(crate) struct QuorumSide {
    /// The label of its nodes, if they have one.
    pub(crate) label: Option<String>,
    /// The nodes that name it otherwise.
    pub(crate) nodes: Vec<NodeName>,
    /// How many members of the quorum count for it.
    pub(crate) members: usize,
}
