//! The fixed flows to one node: their routes, and how many of their attempts are lost.
//!
//! The first trace of a flow chooses its ports. It has no attempts during a trace, because the kernel
//! allows a pair of ports once at a time.

use std::net::{IpAddr, SocketAddr};

use crate::limits::{FLOW_TRACES_MAX, LOSSY_FLOW_TRACES_MAX, SEARCH_FLOWS, TRACE_HOPS_MAX};
use crate::row::route::ecmp_ports::PortResult;
use crate::row::route::flow_counts::FlowCount;
use crate::row::route::trace::{Flow, Trace};

/// So many flows are traced twice in any case. That shows whether a flow keeps its route.
const RECHECKED: usize = 2;
/// If at least so many attempts at once are all lost, the whole way was down.
const OUTAGE_MIN: usize = 3;

/// The flows to one node. Each has a number.
#[derive(Clone, Debug)]
pub struct FlowTable(Vec<FixedFlow>);

#[derive(Clone, Debug, Default)]
struct FixedFlow {
    /// `None` before its first trace.
    flow: Option<Flow>,
    count: FlowCount,
    /// The traces that were ordered, whatever their results.
    traces: u8,
    has_arrived: bool,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    NeedsTrace,
    Tracing,
    Counting,
}

/// A flow that needs a trace. The smallest one goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TraceTurn {
    /// Its traces so far, if it is counting already. Otherwise zero.
    round: u8,
    /// The number of the flow.
    pub number: usize,
}

impl FlowTable {
    /// The flows to one of so many nodes.
    pub fn new(targets: usize) -> Self {
        Self(vec![FixedFlow::default(); SEARCH_FLOWS / targets.max(1)])
    }

    /// The next flow to trace.
    pub fn untraced(&self) -> Option<TraceTurn> {
        let flows = self.0.iter().enumerate();
        flows.filter_map(|(number, fixed)| Some(TraceTurn { round: fixed.round()?, number })).min()
    }

    /// Notes that a flow is being traced. Returns its ports, unless the trace has to choose them.
    pub fn begin_trace(&mut self, number: usize) -> Option<Flow> {
        let fixed = self.0.get_mut(number)?;
        fixed.stage = Stage::Tracing;
        fixed.traces += 1;
        fixed.flow
    }

    /// Takes the result of the trace of a flow. `None` if it could not be made.
    pub fn traced(&mut self, number: usize, trace: Option<&Trace>) {
        let Some(fixed) = self.0.get_mut(number).filter(|fixed| fixed.stage == Stage::Tracing)
        else {
            return;
        };
        if let Some(trace) = trace {
            fixed.add(trace);
        }
        let is_done = fixed.is_complete() && (number >= RECHECKED || fixed.traces > 1);
        let is_last = fixed.traces >= FLOW_TRACES_MAX;
        fixed.stage = if is_done || is_last { Stage::Counting } else { Stage::NeedsTrace };
    }

    /// The address of the node, once a flow is traced.
    pub fn address(&self) -> Option<SocketAddr> {
        self.counting().find_map(|fixed| Some(fixed.flow?.target))
    }

    /// The source ports for the next attempts at that address.
    pub fn ports(&self) -> Vec<u16> {
        let address = self.address();
        let flows = self.counting().filter_map(|fixed| fixed.flow);
        flows.filter(|flow| Some(flow.target) == address).map(|flow| flow.source_port).collect()
    }

    /// Counts one attempt from each of these ports.
    pub fn count(&mut self, results: &[PortResult]) {
        if results.len() >= OUTAGE_MIN && results.iter().all(|result| !result.is_answered) {
            return;
        }
        for PortResult { source_port, is_answered } in results {
            let mut flows = self.0.iter_mut();
            let fixed = flows.find(|of| of.flow.is_some_and(|of| of.source_port == *source_port));
            if let Some(FixedFlow { count, .. }) = fixed {
                count.sent = count.sent.saturating_add(1);
                count.lost = count.lost.saturating_add((!is_answered).into());
            }
        }
    }

    /// The flows whose attempts have begun.
    pub fn counts(&self) -> Vec<FlowCount> {
        let begun = self.0.iter().filter(|of| of.stage == Stage::Counting || of.count.sent > 0);
        let traced = begun.filter(|fixed| fixed.flow.is_some());
        traced.map(|fixed| fixed.count.clone()).collect()
    }

    fn counting(&self) -> impl Iterator<Item = &FixedFlow> {
        self.0.iter().filter(|fixed| fixed.stage == Stage::Counting)
    }
}

impl FixedFlow {
    fn is_complete(&self) -> bool {
        self.has_arrived && !self.count.hops.contains(&None)
    }

    /// See [`TraceTurn`]. `None` if it needs no trace. The more packets a link loses, the more traces
    /// it takes to see the routers behind it.
    fn round(&self) -> Option<u8> {
        let may_show_more = self.count.lost > 0 && self.traces < LOSSY_FLOW_TRACES_MAX;
        match self.stage {
            Stage::NeedsTrace => Some(0),
            Stage::Counting if may_show_more && !self.is_complete() => Some(self.traces),
            Stage::Counting | Stage::Tracing => None,
        }
    }

    /// Adds the routers of a trace to those of the earlier ones.
    fn add(&mut self, trace: &Trace) {
        // The ports were in use, so the trace took others.
        if self.flow.replace(trace.flow) != Some(trace.flow) {
            self.count = FlowCount::default();
            self.has_arrived = false;
        }
        let mut new: Vec<Option<IpAddr>> =
            trace.hops.iter().map(|hop| hop.map(|hop| hop.address)).collect();
        if !trace.has_arrived() {
            // Further routers may follow.
            new.push(None);
        }
        let hops = &mut self.count.hops;
        // A lost packet at the end of a trace looks like one more router.
        let length = match (self.has_arrived, trace.has_arrived()) {
            (true, true) => hops.len().min(new.len()),
            (true, false) => hops.len(),
            (false, true) => new.len(),
            (false, false) => hops.len().max(new.len()),
        };
        hops.resize(length.min(TRACE_HOPS_MAX), None);
        for (known, new) in hops.iter_mut().zip(new) {
            self.count.has_changed |= known.zip(new).is_some_and(|(known, new)| known != new);
            *known = known.or(new);
        }
        self.has_arrived |= trace.has_arrived();
    }
}
