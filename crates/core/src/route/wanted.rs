//! The traces that the search for a broken or lossy link needs from the tracer.

use crate::context::members::Slot;
use crate::row::route::trace::Flow;

/// One of the flows to a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FlowId {
    pub(crate) slot: Slot,
    pub(crate) number: usize,
}

/// A flow to trace.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WantedTrace {
    pub(crate) id: FlowId,
    /// `None` if the trace chooses the ports.
    pub(crate) flow: Option<Flow>,
}
