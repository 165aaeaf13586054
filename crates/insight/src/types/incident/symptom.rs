//! What an incident does to the paths of the mesh.

/// How the paths of an incident are affected. Several kinds can have the same symptom, and most
/// decisions only depend on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathSymptom {
    /// Connections fail, or large packets are lost.
    Failing(Cut),
    /// Some packets are lost or held up.
    Lossy(Spread),
    /// Round trips take too long.
    Slow(Spread),
    /// The paths may be fine, but a node's measurements can't be trusted.
    Unreliable,
    /// The incident isn't about the quality of paths between nodes.
    None,
}

/// Which paths fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Cut {
    /// Those to a bot, although its host responds.
    Bot,
    /// Those to a node of which there's no sign of life.
    Node,
    /// Those from this host, which has lost all other nodes.
    ThisHost,
    /// Those to a node that is alive.
    Inbound,
    /// Those from a node that others can reach.
    Outbound,
    /// Those between two groups, in both directions.
    Partition,
    /// Those from one group to another.
    OneWay,
    /// Individual paths.
    Path,
}

/// Which paths are lossy or slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Spread {
    /// Those to and from one node.
    Node,
    /// Those between groups of nodes.
    Group,
    /// Those between two nodes.
    Path,
}
