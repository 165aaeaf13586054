//! The input of the searches. For pairs that fail now: their weights, and the pairs that work. For
//! attempts that go wrong now and then: their [`counts`].

pub(crate) mod attempts;
pub(crate) mod block;
pub(crate) mod counts;
pub(crate) mod matrix;
pub(crate) mod outages;

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::{Failure, FailureDetail, Time};
use fixedbitset::FixedBitSet;

use crate::evidence::matrix::{FailingPair, Index, Matrix, NodeState, RecoveredPair};
use crate::limits::{ALIVE_AFTER, ATTEMPT, HOLD, PROPAGATION};
use crate::model::{Layer, MODEL};

/// The weight of a working pair against a cause, in nats.
pub(crate) fn contradiction() -> f64 {
    ((1.0 - MODEL.unexplained_max) / (1.0 - MODEL.fails_under_cause)).ln()
}

/// A failing pair of one source.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BadPair {
    pub(crate) target: Index,
    pub(crate) weight: f64,
    /// Failed attempts in a row.
    pub(crate) streak: u8,
    /// Start of the first of the failed attempts.
    pub(crate) first: Time,
    /// The kind of the failure. `None` if only large packets are lost.
    pub(crate) kind: Option<Failure>,
    /// More details of the failure.
    pub(crate) detail: Option<FailureDetail>,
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
    /// The same as sets of targets, one for each number of failures in a row, with their weight.
    pub(crate) streaks: Vec<Vec<(u8, f64, FixedBitSet)>>,
    /// By node, if the rows of the node do not arrive: when it was lost, and whether its host
    /// answers that it has no such bot.
    pub(crate) lost: Vec<Option<(Time, bool)>>,
    /// Those of them whose connections a firewall rejects instead.
    pub(crate) rejected: FixedBitSet,
    /// By source: pairs that were good when they were last measured, as far as this bot knows.
    pub(crate) good: Vec<FixedBitSet>,
    /// The same without old bots, which are measured rarely. Empty if there are none.
    good_lately: Vec<FixedBitSet>,
    /// By source: since when it has measured all pairs except those with old bots, and since
    /// when it has measured all pairs.
    good_since: Vec<(Time, Time)>,
}

/// Counts nodes by whether they have measured all their pairs since a given time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Completeness {
    /// Nodes that are present, take part in gossip, and have time to measure.
    nodes: usize,
    /// Those of them whose rows hold: no newer state of a pair is missing.
    current: usize,
    /// Those of the latter that have measured all pairs since the given time.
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
        let (mut all, mut witnesses, mut present) = (empty(matrix), empty(matrix), empty(matrix));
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
            good_lately: Vec::new(),
            good_since: vec![(Time::ZERO, Time::ZERO); matrix.len()],
        }
    }

    /// The evidence of a layer of pairs that fail each time; `None` if no pair does. If a failure
    /// `is_outdated`, the present state of its pair is unknown.
    pub(crate) fn from_failures(
        matrix: &'a Matrix,
        layer: Layer,
        is_outdated: impl Fn(Index, &FailingPair) -> bool,
    ) -> Option<Self> {
        let is_large = layer == Layer::Large;
        let failing = |node: &'a NodeState| node.row_data.bad(layer);
        let witnesses = || matrix.nodes().filter(|(_, node)| node.is_witness);
        witnesses().find(|(_, node)| !failing(node).is_empty())?;
        let mut evidence = Self::without_pairs(matrix, layer);
        let old_bots = || matrix.nodes().filter(|(_, node)| node.expected && !node.can_gossip);
        let old_bot_interval = old_bots().map(|(_, node)| node.interval).max().unwrap_or_default();
        let by_chance =
            if is_large { MODEL.unexplained_max } else { evidence.by_chance(&is_outdated) };
        let of_failure = (MODEL.fails_under_cause / by_chance).ln();
        for (source, node) in witnesses() {
            let bad = |failing: &FailingPair| {
                let target = failing.target as usize;
                let streak = failing.streak(node.holds_at, matrix.interval_of(target));
                let weight = f64::from(streak.min(MODEL.streak_max)) * of_failure;
                let lasts = !is_outdated(source, failing) && !failing.is_intermittent();
                let (first, kind, detail) =
                    (failing.first, (!is_large).then_some(failing.kind), failing.detail);
                let counts = lasts && target != source && evidence.all.contains(target);
                counts.then_some(BadPair { target, weight, streak, first, kind, detail })
            };
            evidence.bad[source] = failing(node).iter().filter_map(bad).collect();
            let streaks = &mut evidence.streaks[source];
            for bad in &evidence.bad[source] {
                let known = streaks.iter().position(|(streak, ..)| *streak == bad.streak);
                let position = known.unwrap_or(streaks.len());
                streaks.extend(known.is_none().then(|| (bad.streak, bad.weight, empty(matrix))));
                streaks[position].2.insert(bad.target);
            }
            // Pairs with dead nodes are rarely measured, so an old success contradicts nothing.
            let mut good = node.row_data.known.clone();
            good.intersect_with(&evidence.present);
            good.remove(source);
            for failing in node.row_data.failing.iter().chain(failing(node)) {
                good.remove(failing.target as usize);
            }
            evidence.good[source] = good;
            let lately = evidence.measured_since(node);
            evidence.good_since[source] =
                (lately, lately.back(old_bot_interval.saturating_sub(matrix.pair_interval())));
        }
        if old_bot_interval > Duration::ZERO {
            let old_bots: FixedBitSet = old_bots().map(|(index, _)| index).collect();
            evidence.good_lately = evidence.good.clone();
            evidence.good_lately.iter_mut().for_each(|good| good.difference_with(&old_bots));
        }
        if !is_large {
            evidence.lost = evidence.lost();
            evidence.rejected = evidence.rejected();
            for node in evidence.rejected.ones() {
                evidence.lost[node] = evidence.lost[node].map(|(at, _)| (at, false));
            }
        }
        evidence.bad.iter().any(|bad| !bad.is_empty()).then_some(evidence)
    }

    /// When each node whose rows do not arrive was lost: the median over all sources that fail to
    /// reach it.
    fn lost(&self) -> Vec<Option<(Time, bool)>> {
        let mut failures: Vec<(Vec<Time>, usize)> = vec![(Vec::new(), 0); self.len()];
        for bad in self.bad.iter().flatten() {
            if self.matrix.node(bad.target).is_some_and(|node| !node.is_heard) {
                let (firsts, refused) = &mut failures[bad.target];
                firsts.push(bad.first);
                *refused += usize::from(bad.kind.is_some_and(Failure::is_refusal));
            }
        }
        let median = |(mut firsts, refused): (Vec<Time>, usize)| {
            let failed = firsts.len();
            (failed > 0).then(|| (*firsts.select_nth_unstable(failed / 2).1, refused * 2 > failed))
        };
        failures.into_iter().map(median).collect()
    }

    /// The lost nodes that are behind a rejecting firewall. Only some pairs are traced, so a node
    /// without a trace follows the nodes that were lost with it.
    fn rejected(&self) -> FixedBitSet {
        let [mut by_host, mut by_firewall] = [empty(self.matrix), empty(self.matrix)];
        let witnesses = self.matrix.nodes().filter(|(_, node)| node.is_witness);
        for (name, is_reported) in witnesses.flat_map(|(_, node)| &node.row_data.refusals) {
            if *is_reported { &mut by_firewall } else { &mut by_host }
                .extend(self.matrix.index(name));
        }
        let traced = by_firewall.difference(&by_host).filter_map(|node| Some(self.lost[node]?.0));
        let (traced, together): (BTreeSet<_>, _) = (traced.collect(), self.together());
        let is_rejected = |node: &Index| matches!(self.lost[*node], Some((at, true)) if traced.range(at.back(together)..=at + together).next().is_some());
        self.all.difference(&by_host).filter(is_rejected).collect()
    }

    /// Whether the nodes of a side failed independently, and not because the path to them is cut.
    /// This is so if none of their rows arrives, and either one of their hosts answers that it has
    /// no such bot, or they were lost one after the other.
    pub(crate) fn failed_apart(&self, side: &FixedBitSet) -> bool {
        let is_heard = |index| self.matrix.node(index).is_some_and(|node| node.is_heard);
        if side.count_ones(..) < 2 || side.ones().any(is_heard) {
            return false;
        }
        let mut lost: Vec<_> = side.ones().filter_map(|index| self.lost[index]).collect();
        lost.sort_unstable();
        lost.iter().any(|(_, is_refused)| *is_refused)
            || lost.windows(2).any(|pair| pair[1].0.since(pair[0].0) > self.together())
    }

    /// Nodes whose failures begin at most this long after one another may have one cause. With few
    /// witnesses, these times depend on the turns of their probes.
    pub(crate) fn together(&self) -> Duration {
        let witnesses = self.witnesses.count_ones(..).max(4) as f64;
        self.matrix.pair_interval().mul_f64(2.0 / witnesses.sqrt()).max(MODEL.together)
    }

    /// Estimates from all pairs how probably a pair fails by chance.
    fn by_chance(&self, is_outdated: impl Fn(Index, &FailingPair) -> bool) -> f64 {
        let (mut fails, mut known) = (0, 0);
        for (source, node) in self.matrix.nodes().filter(|(_, node)| node.is_witness) {
            known += node.row_data.known.count_ones(..);
            let is_bad = |failing: &&FailingPair| {
                self.all.contains(failing.target as usize) && !is_outdated(source, failing)
            };
            fails += node.row_data.failing.iter().filter(is_bad).count();
        }
        let share = (fails + MODEL.unexplained_pairs) as f64 / known.max(1) as f64;
        share.clamp(MODEL.unexplained_min, MODEL.unexplained_max)
    }

    /// The working pairs of a source that contradict a fault which `began` at that time; `None` if
    /// the source has not measured its pairs since. Without a time, all working pairs contradict
    /// it.
    pub(crate) fn works(&self, source: Index, began: Option<Time>) -> Option<&FixedBitSet> {
        let (lately, all) = self.good_since[source];
        match began {
            Some(began) if lately < began => None,
            Some(began) if all < began => {
                Some(self.good_lately.get(source).unwrap_or(&self.good[source]))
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
        let recovered = self.matrix.node(source).map_or(&[][..], |node| &node.row_data.recovered);
        let is_since = |recovered: &&RecoveredPair| {
            targets.contains(recovered.target as usize)
                && began.is_some_and(|began| recovered.at > began)
        };
        recovered.iter().filter(is_since).count()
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
        let now = self.matrix.now();
        let is_late = |began: Time, node: &NodeState| {
            node.evidence_at > began + ALIVE_AFTER || now < began + HOLD
        };
        self.matrix
            .node(index)
            .is_some_and(|node| node.is_heard && began.is_none_or(|began| is_late(began, node)))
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

pub(crate) fn empty(matrix: &Matrix) -> FixedBitSet {
    FixedBitSet::with_capacity(matrix.len())
}
