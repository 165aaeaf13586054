//! Step 1: reads the rows into the evidence for the searches, one layer of the matrix at a time.
//!
//! [`matrix`] stores the contents of all rows. [`Evidence`] is one layer of it at one moment:
//!
//! * For pairs that fail each time, it has the *bad* pairs and the *good* ones. Each failure in a
//!   row supports a cause that covers its pair. Each good pair contradicts the cause, if it was
//!   measured after the cause began.
//! * For attempts that go wrong now and then, it has only the nodes. [`counts`] has the attempts.
//!
//! Only the rows of *witnesses* count: nodes whose rows arrive and have recent results.

pub(crate) mod attempts;
pub(crate) mod block;
pub(crate) mod counts;
pub(crate) mod failures;
pub(crate) mod goodbye;
pub(crate) mod groups;
pub(crate) mod long_paths;
pub(crate) mod lost;
pub(crate) mod matrix;
pub(crate) mod outages;
pub(crate) mod removals;
mod required_part;

use std::time::Duration;

use canary_core::{Failure, FailureDetail, NodeName, Time};
use fixedbitset::FixedBitSet;

use crate::model::limits::{ALIVE_AFTER, ATTEMPT, LASTS_MIN, PROPAGATION};
use crate::model::{Layer, MODEL};
use crate::read::matrix::{Index, Matrix, NodeState};

/// One direction between two nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NamedPair {
    pub(crate) source: NodeName,
    pub(crate) target: NodeName,
}

/// The weight of a working pair against a cause, in nats.
pub(crate) fn contradiction() -> f64 {
    ((1.0 - MODEL.unexplained_max) / (1.0 - MODEL.fails_under_cause)).ln()
}

/// A failing pair of one source.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BadPair {
    pub(crate) target: Index,
    /// Its evidence for a cause that covers it, in nats.
    pub(crate) weight: f64,
    /// Failed attempts in a row.
    pub(crate) streak: u8,
    /// Start of the first of the failed attempts.
    pub(crate) first: Time,
    /// The kind of the failure. `None` if only large packets are lost.
    pub(crate) kind: Option<Failure>,
    /// More details of the failure.
    pub(crate) detail: Option<FailureDetail>,
    /// Whether the source does not measure the pair, and it only stands for the death of the target.
    pub(crate) is_implied: bool,
}

/// The bad pairs of one source that have the same number of failures in a row.
#[derive(Clone, Debug)]
pub(crate) struct Streak {
    pub(crate) failures: u8,
    /// The weight of each pair, in nats.
    pub(crate) weight: f64,
    pub(crate) targets: FixedBitSet,
}

/// A node that others fail to reach, and whose rows do not arrive.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LostNode {
    /// The median of the first failures of all sources.
    at: Time,
    /// Whether its host answers that it has no such bot.
    is_refused: bool,
}

/// Since when a source has measured its pairs.
#[derive(Clone, Copy, Debug, Default)]
struct MeasuredSince {
    /// All pairs except those with old bots, which are measured rarely.
    without_old_bots: Time,
    all: Time,
}

/// One layer of the matrix.
#[derive(Debug)]
pub(crate) struct Evidence<'a> {
    pub(crate) matrix: &'a Matrix,
    pub(crate) layer: Layer,
    /// Expected nodes: those that are present, and those that are missing.
    pub(crate) all: FixedBitSet,
    /// Those of them that are present: alive or suspected.
    pub(crate) present: FixedBitSet,
    /// Nodes whose rows are evidence.
    pub(crate) witnesses: FixedBitSet,
    /// The pairs that fail, by source, sorted by target. This and the following fields are only
    /// filled in the layers of pairs that fail each time.
    pub(crate) bad: Vec<Vec<BadPair>>,
    /// The same as sets of targets, which are faster to count.
    pub(crate) streaks: Vec<Vec<Streak>>,
    /// By node: whether it is lost.
    pub(crate) lost: Vec<Option<LostNode>>,
    /// The lost nodes whose connections a firewall rejects.
    pub(crate) rejected: FixedBitSet,
    /// By source: pairs that were good when they were last measured, as far as this bot knows.
    pub(crate) good: Vec<FixedBitSet>,
    /// The same without old bots, which are measured rarely. Empty if there are none.
    good_without_old_bots: Vec<FixedBitSet>,
    /// By source: how recent its good pairs are.
    good_since: Vec<MeasuredSince>,
}

/// Counts nodes by whether they have measured all their pairs since a given time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Completeness {
    /// Nodes that are present, take part in gossip, and have time to measure.
    nodes: usize,
    /// Those of them whose rows hold: no newer state of a pair is missing.
    current: usize,
    /// The current nodes that have measured all pairs since the given time.
    complete: usize,
}

impl Completeness {
    /// Whether nearly all nodes whose rows hold have measured all pairs.
    pub(crate) fn is_nearly_complete(self) -> bool {
        (self.current - self.complete) * MODEL.nearly <= self.current
    }

    /// Whether at least half of all nodes have measured all pairs.
    pub(crate) fn is_half_complete(self) -> bool {
        self.complete * 2 >= self.nodes
    }
}

impl<'a> Evidence<'a> {
    /// The nodes of a layer, without their pairs.
    pub(crate) fn without_pairs(matrix: &'a Matrix, layer: Layer) -> Self {
        let mut all = empty(matrix);
        let mut witnesses = empty(matrix);
        let mut present = empty(matrix);
        for (index, node) in matrix.nodes().filter(|(_, node)| node.expected) {
            all.insert(index);
            // Earlier attempts stay a fair sample, even if the latest ones have not arrived. A node
            // whose link goes up and down is dead now and then.
            let is_recent = node.status.is_present()
                || matrix.now().since(node.row_data.framed_at) < MODEL.undecided_max;
            witnesses.set(index, if layer.is_hard() { node.is_witness } else { is_recent });
            present.set(index, node.status.is_present());
        }
        Self {
            matrix,
            layer,
            all,
            present,
            witnesses,
            bad: vec![Vec::new(); matrix.len()],
            streaks: vec![Vec::new(); matrix.len()],
            lost: vec![None; matrix.len()],
            rejected: empty(matrix),
            good: vec![FixedBitSet::new(); matrix.len()],
            good_without_old_bots: Vec::new(),
            good_since: vec![MeasuredSince::default(); matrix.len()],
        }
    }

    /// The working pairs of a source that contradict a fault which `began` at that time; `None` if
    /// the source has not measured its pairs since. Without a time, all working pairs contradict
    /// it.
    pub(crate) fn works(&self, source: Index, began: Option<Time>) -> Option<&FixedBitSet> {
        let since = self.good_since[source];
        match began {
            Some(began) if since.without_old_bots < began => None,
            Some(began) if since.all < began => {
                Some(self.good_without_old_bots.get(source).unwrap_or(&self.good[source]))
            }
            _ => Some(&self.good[source]),
        }
    }

    /// How many pairs of a source with these targets contradict a fault which `began` at that time.
    /// If the source has not measured all pairs since, only pairs that failed and work again count:
    /// on a link that loses packets some pairs always fail, and as many recover.
    pub(crate) fn contradicting(
        &self,
        source: Index,
        targets: &FixedBitSet,
        began: Option<Time>,
    ) -> usize {
        if let Some(works) = self.works(source, began) {
            return works.intersection_count(targets);
        }
        // The layer of large packets does not record which pairs recovered.
        if self.layer != Layer::Failing {
            return 0;
        }
        let Some(node) = self.matrix.node(source) else { return 0 };
        let Some(began) = began else { return 0 };
        let recovered = node.row_data.recovered.iter();
        recovered.filter(|pair| targets.contains(pair.target as usize) && pair.at > began).count()
    }

    /// Since when a node has measured all its pairs, except those with old bots, as far as its
    /// row shows.
    fn measured_since(&self, node: &NodeState) -> Time {
        let interval = node.interval.max(self.matrix.pair_interval());
        // Large packets are tried in the turn after their first loss was detected.
        let tried =
            if self.layer == Layer::Large { interval + PROPAGATION } else { Duration::ZERO };
        node.holds_at.back(interval + ATTEMPT + tried)
    }

    /// Counts the nodes that have measured all their pairs since something `began`.
    pub(crate) fn results_since(&self, began: Option<Time>) -> Completeness {
        let mut results = Completeness::default();
        for (index, node) in self.matrix.nodes() {
            if self.present.contains(index) && node.can_gossip && !node.is_behind {
                let is_complete = began.is_none_or(|began| self.measured_since(node) >= began);
                results.nodes += 1;
                results.current += usize::from(node.row_holds);
                results.complete += usize::from(node.row_holds && is_complete);
            }
        }
        results
    }

    /// Whether a node is alive although its connections have failed since `began`: there is later
    /// evidence of it. In the first seconds there cannot be any, so a node counts as alive while
    /// its rows arrive.
    pub(crate) fn is_alive_since(&self, index: Index, began: Option<Time>) -> bool {
        let Some(node) = self.matrix.node(index) else { return false };
        let Some(began) = began else { return node.is_heard };
        let has_later_evidence = node.evidence_at > began + ALIVE_AFTER;
        let has_just_begun = self.matrix.now() < began + LASTS_MIN;
        node.is_heard && (has_later_evidence || has_just_begun)
    }

    /// The price of naming one of all nodes, in nats.
    pub(crate) fn name_price(&self) -> f64 {
        (self.all.count_ones(..).max(2) as f64).ln()
    }

    /// The number of node indexes.
    pub(crate) fn len(&self) -> usize {
        self.matrix.len()
    }
}

/// An empty set with room for all nodes.
pub(crate) fn empty(matrix: &Matrix) -> FixedBitSet {
    FixedBitSet::with_capacity(matrix.len())
}
