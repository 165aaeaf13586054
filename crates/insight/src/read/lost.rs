//! Tells nodes that died one by one from nodes behind one cut.
//!
//! A node is *lost* if others fail to reach it and its rows do not arrive. Nodes behind a cut are
//! lost at about the same time, and their hosts do not answer. A host that refuses connections is
//! reachable, unless the refusal comes from a firewall.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::{Failure, Time};
use fixedbitset::FixedBitSet;

use crate::model::MODEL;
use crate::read::{BadPair, Evidence, LostNode, empty};

/// With this many witnesses or fewer, nodes behind one cut may be lost a whole turn apart.
const FEW_WITNESSES: usize = 4;

/// The bad pairs of all sources that lead to one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct FailuresToNode {
    /// When the failures of each pair began.
    firsts: Vec<Time>,
    /// How many of the pairs are refused.
    pub(crate) refused: usize,
}

impl FailuresToNode {
    pub(crate) fn add(&mut self, bad: &BadPair) {
        self.firsts.push(bad.first);
        self.refused += usize::from(bad.kind.is_some_and(Failure::is_refusal));
    }

    /// The number of pairs.
    pub(crate) fn count(&self) -> usize {
        self.firsts.len()
    }

    /// The median of the times at which the failures began; `None` if there are none.
    pub(crate) fn median_first(&mut self) -> Option<Time> {
        if self.firsts.is_empty() {
            return None;
        }
        let middle = self.firsts.len() / 2;
        let (_, median, _) = self.firsts.select_nth_unstable(middle);
        Some(*median)
    }
}

impl Evidence<'_> {
    /// Finds the lost nodes from the bad pairs, and those of them that a firewall rejects.
    pub(super) fn add_lost_nodes(&mut self) {
        let mut by_node = vec![FailuresToNode::default(); self.len()];
        for bad in self.bad.iter().flatten() {
            if self.matrix.node(bad.target).is_some_and(|node| !node.is_heard) {
                by_node[bad.target].add(bad);
            }
        }
        for (node, mut failures) in by_node.into_iter().enumerate() {
            let Some(at) = failures.median_first() else { continue };
            // If its address has just refused while its bot ran, a firewall does that.
            let has_firewall =
                self.matrix.node(node).is_some_and(|node| node.refused_while_running(Some(at)));
            let is_refused = failures.refused * 2 > failures.count() && !has_firewall;
            self.lost[node] = Some(LostNode { at, is_refused });
        }
        self.rejected = self.behind_firewall();
        for node in self.rejected.ones() {
            if let Some(lost) = &mut self.lost[node] {
                lost.is_refused = false;
            }
        }
    }

    /// The lost nodes that are behind a rejecting firewall. Only some pairs are traced, so a node
    /// without a trace follows the nodes that were lost with it.
    fn behind_firewall(&self) -> FixedBitSet {
        let mut by_host = empty(self.matrix);
        let mut by_firewall = empty(self.matrix);
        for (_, witness) in self.matrix.witnesses() {
            for trace in &witness.row_data.refused_traces {
                let refused = if trace.is_by_firewall { &mut by_firewall } else { &mut by_host };
                refused.extend(self.matrix.index(&trace.target));
            }
        }
        let traced = by_firewall.difference(&by_host).filter_map(|node| self.lost[node]);
        let traced_times: BTreeSet<Time> = traced.map(|lost| lost.at).collect();
        let together = self.together();
        let mut rejected = FixedBitSet::new();
        for node in self.all.difference(&by_host) {
            if let Some(LostNode { at, is_refused: true }) = self.lost[node]
                && traced_times.range(at.back(together)..=at + together).next().is_some()
            {
                rejected.grow_and_insert(node);
            }
        }
        rejected
    }

    /// Whether the nodes of a side failed independently, and not because the path to them is cut.
    /// This is so if none of their rows arrives, and either one of their hosts answers that it has
    /// no such bot, or they were lost one after the other.
    pub(crate) fn failed_apart(&self, side: &FixedBitSet) -> bool {
        if side.count_ones(..) < 2 || self.matrix.hears_any(side) {
            return false;
        }
        let mut lost: Vec<LostNode> = side.ones().filter_map(|index| self.lost[index]).collect();
        lost.sort_unstable_by_key(|node| node.at);
        lost.iter().any(|node| node.is_refused)
            || lost.windows(2).any(|pair| pair[1].at.since(pair[0].at) > self.together())
    }

    /// Nodes whose failures begin at most this long after one another may have one cause. These
    /// times depend on the turns of the probes, and the error of their median shrinks with the
    /// square root of the number of witnesses.
    pub(crate) fn together(&self) -> Duration {
        let witnesses = self.witnesses.count_ones(..).max(FEW_WITNESSES);
        let turns = (FEW_WITNESSES as f64).sqrt() / (witnesses as f64).sqrt();
        self.matrix.pair_interval().mul_f64(turns).max(MODEL.together)
    }
}
