//! Source ports that fail while others reach the same node. Routers choose one of several parallel
//! links by the ports of a connection, so such ports show that one of these links is broken.

use std::time::Duration;

use crate::row::route::trace::Flow;

/// How one attempt to connect ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortResult {
    /// The port of this host.
    pub source_port: u16,
    /// Whether the other host answered. It may have refused the connection.
    pub is_answered: bool,
}

/// How many connections to a node fail every time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortShare {
    /// Source ports that were tried. They were chosen without regard to earlier results.
    pub tried: u8,
    /// Those of them that failed in every attempt.
    pub failed: u8,
}

/// A pair in which the same source ports fail every time, and others work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailingPorts {
    /// The index of its cell in the row.
    pub place: usize,
    /// How long they had failed when the row was published.
    pub lasting: Duration,
    /// How many ports fail.
    pub share: PortShare,
}

/// The connections to one node that fail every time, and those that work. Neither list is empty.
#[derive(Clone, Debug)]
pub(crate) struct SortedFlows {
    pub(crate) failing: Vec<Flow>,
    pub(crate) working: Vec<Flow>,
}
