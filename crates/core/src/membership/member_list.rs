//! The members of the mesh, as a bot stores them for its next run.

use std::sync::Arc;
use std::time::Duration;

use crate::identity::{Instance, Record};
use crate::row::latency_code::LatencyCode;

/// The members of the mesh, as one bot knew them at one time. The bot stores the list and passes it
/// to its next run, by [`Core::handle_stored`](crate::Core::handle_stored).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberList {
    /// The nodes that the mesh expects.
    pub expected: Vec<ExpectedNode>,
    /// Nodes that left or were removed, with the time since the latest evidence of each.
    pub ended: Vec<(Instance, Duration)>,
}

/// A node that the mesh expects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedNode {
    /// The node.
    pub record: Arc<Record>,
    /// How long it has been silent. Zero if it is alive.
    pub silence: Duration,
    /// The baseline latency from this bot to it, if it is known.
    pub baseline: Option<LatencyCode>,
}
