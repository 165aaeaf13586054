//! Functions on culprits and kinds for other crates. They aren't methods, because every public method
//! of these types would become part of the frozen library.

use canary_core::NodeName;

use crate::types::incident::{Culprit, Kind};

/// The blamed nodes. Empty if the culprit is a path or an address.
pub fn nodes(culprit: &Culprit) -> &[NodeName] {
    culprit.nodes()
}

/// Blames one node, or several without a label. The names must be sorted.
pub fn on_nodes(nodes: Vec<NodeName>) -> Culprit {
    Culprit::from_nodes(nodes)
}

/// The culprit of an incident that no bot remembers.
pub fn unknown() -> Culprit {
    Culprit::unknown()
}

/// Whether a kind says that a node or its bot doesn't answer at all.
pub fn is_node_down(kind: Kind) -> bool {
    kind.is_down()
}
