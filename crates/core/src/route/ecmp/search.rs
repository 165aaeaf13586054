//! The part of this bot in the search for the link or router that loses packets.

use std::collections::BTreeMap;

use super::flows::{FlowTable, TraceTurn};
use super::{is_fit, order_burst};
use crate::context::Context;
use crate::context::members::Slot;
use crate::context::output::BurstId;
use crate::identity::{NodeName, Target};
use crate::limits::{SEARCH_AGAIN_AFTER, SEARCH_HOSTS, SEARCH_TIME};
use crate::route::wanted::{FlowId, WantedTrace};
use crate::row::route::ecmp_ports::PortResult;
use crate::row::route::flow_counts::{PairCounts, SearchCounts};
use crate::row::route::trace::Trace;
use crate::util::time::Time;

/// The nodes to which a bot has to measure fixed flows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchOrder {
    /// All bots that look for the same fault use the same number.
    pub search: u64,
    /// The other bots of the search.
    pub targets: Vec<NodeName>,
}

/// The flows of one search.
#[derive(Debug)]
pub(super) struct Search {
    number: u64,
    begun: Time,
    pairs: BTreeMap<Slot, Pair>,
}

#[derive(Debug)]
struct Pair {
    /// The target of the node. At another one, the flows say nothing.
    target: Target,
    flows: FlowTable,
    /// The attempts that are under way.
    sent: Option<BurstId>,
}

impl Pair {
    fn new(target: Target, targets: usize) -> Self {
        Self { target, flows: FlowTable::new(targets), sent: None }
    }
}

impl Search {
    /// A search for an order. It continues the `present` one if that has the same number, and
    /// as many targets.
    pub(super) fn new(order: &SearchOrder, present: Option<Self>, cx: &Context) -> Self {
        let slots = order.targets.iter().filter_map(|name| cx.members.named(name));
        let slots: Vec<_> = slots.take(SEARCH_HOSTS - 1).collect();
        let mut search = Self { number: order.search, begun: cx.now.time, pairs: BTreeMap::new() };
        let mut before = BTreeMap::new();
        if let Some(present) = present
            && present.number == order.search
            && present.pairs.len() == slots.len()
        {
            search.begun = present.begun;
            before = present.pairs;
        }
        for slot in &slots {
            let Some(member) = cx.members.get(*slot) else { continue };
            let new = Pair::new(member.record.target.clone(), slots.len());
            search.pairs.insert(*slot, before.remove(slot).unwrap_or(new));
        }
        search
    }

    fn is_running(&self, cx: &Context) -> bool {
        cx.now.time.since(self.begun) < SEARCH_TIME && cx.load.keeps_up()
    }

    /// Orders one attempt for each flow. Call it once a second.
    pub(super) fn send(&mut self, cx: &mut Context) {
        let is_repeated = cx.now.time.since(self.begun) >= SEARCH_AGAIN_AFTER;
        if is_repeated {
            self.begun = cx.now.time;
        }
        if !self.is_running(cx) {
            return;
        }
        let targets = self.pairs.len();
        for (slot, pair) in &mut self.pairs {
            let Some(member) = cx.members.get(*slot) else { continue };
            if is_repeated || pair.target != member.record.target {
                *pair = Pair::new(member.record.target.clone(), targets);
            }
            if let Some(address) = pair.flows.address().filter(|_| pair.sent.is_none()) {
                pair.sent = order_burst(*slot, address, pair.flows.ports(), cx);
            }
        }
    }

    /// Handles the results of attempts, if they are of this search.
    pub(super) fn ended(&mut self, id: BurstId, results: &[PortResult]) {
        if let Some(pair) = self.pairs.values_mut().find(|pair| pair.sent == Some(id)) {
            pair.sent = None;
            pair.flows.count(results);
        }
    }

    /// The next flow to trace. The pairs take turns.
    pub(super) fn next_trace(&mut self, cx: &Context) -> Option<WantedTrace> {
        if !self.is_running(cx) {
            return None;
        }
        let fit = self.pairs.iter().filter(|(slot, _)| cx.members.get(**slot).is_some_and(is_fit));
        let (TraceTurn { number, .. }, slot) =
            fit.filter_map(|(slot, pair)| Some((pair.flows.untraced()?, *slot))).min()?;
        let flow = self.pairs.get_mut(&slot)?.flows.begin_trace(number);
        Some(WantedTrace { id: FlowId { slot, number }, flow })
    }

    pub(super) fn traced(&mut self, id: FlowId, trace: Option<&Trace>) {
        if let Some(pair) = self.pairs.get_mut(&id.slot) {
            pair.flows.traced(id.number, trace);
        }
    }

    pub(super) fn counts(&self, cx: &Context) -> SearchCounts {
        let mut pairs = Vec::new();
        for (slot, pair) in &self.pairs {
            if let Some(member) = cx.members.get(*slot) {
                let target = member.record.name.clone();
                pairs.push(PairCounts { target, flows: pair.flows.counts() });
            }
        }
        SearchCounts { search: self.number, pairs }
    }
}
