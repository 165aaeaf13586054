//! Further traces that locate one fault between this bot and a node.
//!
//! One trace shows only where its own packets end. A survey adds ports that fail and ports that
//! work, and repeats the trace that was made for comparison with the same ports. If that one now
//! fails, the earlier one shows which router came next.

use std::collections::VecDeque;

use super::Kept;
use crate::context::members::Slot;
use crate::identity::NodeName;
use crate::limits::{SURVEY_FAILING, SURVEY_TRACES_PER_MESH, TRACE_AGAIN_AFTER};
use crate::row::route::ecmp_ports::SortedFlows;
use crate::row::route::trace::Flow;
use crate::util::time::Time;

/// Working ports that are traced. They show the links that remain.
const WORKING_MAX: usize = 4;

/// One trace of a survey.
#[derive(Clone, Debug)]
pub(super) struct Step {
    pub(super) target: NodeName,
    pub(super) flow: Flow,
    /// Whether these ports are known to fail.
    pub(super) fails: bool,
    /// An earlier trace with the same ports.
    before: Option<Kept>,
}

/// The traces about one fault.
#[derive(Debug)]
pub(super) struct Survey {
    /// The pair that shows the fault. The survey ends when this pair is well again.
    pub(super) slot: Slot,
    pub(super) begun: Time,
    /// Whether only some ports of this pair fail.
    pub(super) is_of_ports: bool,
    waiting: VecDeque<Step>,
    traces: Vec<Kept>,
}

impl Survey {
    /// A survey for a pair that fails completely. `baseline` reached a node of the same zone.
    pub(super) fn new(slot: Slot, baseline: Option<Kept>, now: Time) -> Self {
        let repeat = |baseline: Kept| Step {
            target: baseline.target.clone(),
            flow: baseline.trace.flow,
            fails: false,
            before: Some(baseline),
        };
        let waiting = baseline.map(repeat).into_iter().collect();
        Self { slot, begun: now, is_of_ports: false, waiting, traces: Vec::new() }
    }

    /// Adds ports of the pair that fail and that work. The more `nodes` see the fault, the fewer
    /// ports each of them traces, because routers answer only some packets a second.
    pub(super) fn with_ports(
        mut self,
        target: &NodeName,
        flows: &SortedFlows,
        nodes: usize,
    ) -> Self {
        let count =
            (SURVEY_TRACES_PER_MESH / nodes.max(1)).clamp(SURVEY_FAILING.0, SURVEY_FAILING.1);
        let step =
            |flow: &Flow, fails| Step { target: target.clone(), flow: *flow, fails, before: None };
        let working = flows.working.iter().take(count.div_ceil(2).min(WORKING_MAX));
        self.waiting.extend(working.map(|flow| step(flow, false)));
        self.waiting.extend(flows.failing.iter().take(count).map(|flow| step(flow, true)));
        Self { is_of_ports: true, ..self }
    }

    /// Whether a survey for another pair would show more.
    pub(super) fn yields_to(&self, other: &Self) -> bool {
        other.is_of_ports && !self.is_of_ports || other.begun.since(self.begun) >= TRACE_AGAIN_AFTER
    }

    pub(super) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(super) fn next_step(&mut self) -> Option<Step> {
        self.waiting.pop_front()
    }

    /// Keeps the result of a step. The step of an earlier survey is ignored.
    pub(super) fn keep(&mut self, step: Step, ordered_at: Time, trace: Kept) {
        // With other ports, the packets took another link.
        if ordered_at < self.begun || trace.trace.flow != step.flow {
            return;
        }
        self.traces.extend(step.before.filter(|_| !trace.trace.has_arrived()));
        self.traces.push(trace);
    }

    pub(super) fn traces(&self) -> &[Kept] {
        &self.traces
    }
}
