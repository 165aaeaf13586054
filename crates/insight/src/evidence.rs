//! The input of the model: for each layer, the bad pairs with their weights, and the good pairs.

pub(crate) mod ended;
pub(crate) mod loss_chances;
pub(crate) mod low_loss;
pub(crate) mod matrix;
pub(crate) mod quality;
pub(crate) mod unsteady;

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::{Failure, FailureDetail, Time};
use fixedbitset::FixedBitSet;

use crate::evidence::loss_chances::Chances;
use crate::evidence::matrix::{Failing, Index, Matrix, Node, Recovered, attempts};
use crate::evidence::quality::{Quality, Slow};
use crate::evidence::unsteady::{STEADY_AFTER, Unsteady};
use crate::limits::{ALIVE_AFTER, ATTEMPT, BROKEN_STREAK, CAUSES_MAX, HOLD, PROPAGATION, TOGETHER};

/// Nearly all nodes have reported if at most one in this many has not.
const NEARLY: usize = 10;

/// A way in which pairs can be bad. The model explains each layer separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Layer {
    /// Pairs that fail.
    Failing,
    /// Pairs in which small packets arrive and large ones do not.
    Large,
    /// Pairs that fail now and then.
    Unsteady,
    /// Pairs in which packets are lost.
    Lossy,
    /// Pairs that have lost a few packets for minutes.
    LowLoss,
    /// Pairs that are slower than usual.
    Slow,
}

/// Probabilities that a pair fails: under a cause, and by chance. The second is the share of pairs
/// that fail now, with [`CHANCES`] failures added, within these bounds. It is smaller in a large
/// mesh. There one failure weighs more, because naming one of many paths costs more.
const FAILS_UNDER_CAUSE: f64 = 0.985;
const FAILS_BY_CHANCE: f64 = 0.02;
const FAILS_BY_CHANCE_MIN: f64 = 0.000_2;
const CHANCES: usize = 20;
/// Probability that a pair fails by chance if it also loses packets.
const FAILS_BY_LOSS: f64 = 0.4;
/// A pair loses packets if the evidence for it is above this, in nats. Less may be chance.
const LOSES: f64 = 4.0;
/// The same limit for the mean over a row or a column. A loss of 1 % yields a third of it.
const ALL_LOSE: f64 = 0.5;
/// Evidence of packet loss from a pair that failed for a moment, in nats. If more than one pair in
/// four did, the mean exceeds [`ALL_LOSE`].
const FLICKERS: f64 = 2.0;
/// A node is unsteady if its connections with more than one in this many nodes fail for moments. A
/// broken link between two zones affects only the pairs of these zones.
const UNSTEADY_ONE_IN: usize = 10;
/// Weight of an answered attempt against a path on which every fourth attempt fails, in nats.
const ANSWERED: f64 = 0.3;
/// A problem can only be general if there are more bad pairs than this.
const GENERAL_FROM: usize = 100;
/// The most failures in a row that count. More add no evidence.
const STREAK_MAX: u8 = 5;

impl Layer {
    pub(crate) const ALL: [Self; 6] =
        [Self::Failing, Self::Large, Self::Unsteady, Self::Lossy, Self::LowLoss, Self::Slow];

    /// Whether its pairs fail each time, and not only now and then.
    pub(crate) fn is_hard(self) -> bool {
        matches!(self, Self::Failing | Self::Large)
    }

    /// Whether its pairs lose packets, although their attempts are answered.
    pub(crate) fn is_loss(self) -> bool {
        matches!(self, Self::Lossy | Self::LowLoss)
    }

    /// The most causes that one observation finds.
    pub(crate) fn causes_max(self) -> usize {
        if self.is_hard() { CAUSES_MAX } else { CAUSES_MAX / 6 }
    }

    /// How many nats better than chance a cause must explain the matrix. Packet loss needs more:
    /// among a thousand paths, some lose packets repeatedly by chance alone.
    pub(crate) fn accepted(self, is_path: bool) -> f64 {
        match self {
            Self::Failing | Self::Large => 2.0,
            Self::Slow => 6.0,
            Self::Unsteady | Self::Lossy | Self::LowLoss if is_path => 14.0,
            Self::Unsteady | Self::Lossy | Self::LowLoss => 12.0,
        }
    }
}

/// A bad pair of one source.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bad {
    pub(crate) target: Index,
    pub(crate) weight: f64,
    /// Failed attempts in a row.
    pub(crate) streak: u8,
    /// Start of the first of the failed attempts; `None` if the layer does not store it.
    pub(crate) first: Option<Time>,
    /// The kind of the failure.
    pub(crate) kind: Option<Failure>,
    /// More details of the failure.
    pub(crate) detail: Option<FailureDetail>,
}

impl Bad {
    /// A pair that works, but loses packets or is slow.
    fn of_quality(target: Index, weight: f64) -> Self {
        Self { target, weight, streak: 1, first: None, kind: None, detail: None }
    }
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
    /// Nodes whose rows or columns lose packets. Only [`Layer::Failing`] uses it.
    lossy: FixedBitSet,
    /// Probability that a pair fails by chance. Only [`Layer::Failing`] uses it.
    by_chance: f64,
    /// How often frames report a loss. Only [`Layer::LowLoss`] uses it.
    pub(crate) chances: Chances,
    /// By source, sorted by target.
    pub(crate) bad: Vec<Vec<Bad>>,
    /// By node, if the rows of the node do not arrive: when it was lost, and whether its host
    /// answers that it has no such bot.
    lost: Vec<Option<(Time, bool)>>,
    /// By source: pairs that were good when they were last measured, as far as this bot knows.
    pub(crate) good: Vec<FixedBitSet>,
    /// The same without old bots, which are measured rarely. Empty if there are none.
    good_lately: Vec<FixedBitSet>,
    /// By source: since when it has measured all pairs except those with old bots, and since
    /// when it has measured all pairs. For slowness and loss, both are the time of the latest
    /// frame.
    good_since: Vec<(Time, Time)>,
}

/// Counts nodes by whether they have measured all their pairs since a given time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Results {
    /// Nodes that are present, take part in gossip, and have time to measure.
    nodes: usize,
    /// Those of them whose rows hold: no newer state of a pair is missing.
    current: usize,
    /// Those of the latter that have measured all pairs since the given time.
    complete: usize,
}

impl Results {
    /// Whether nearly all nodes whose rows hold have measured all pairs.
    pub(crate) fn are_nearly_complete(self) -> bool {
        (self.current - self.complete) * NEARLY <= self.current
    }

    /// Whether at least half of all nodes have measured all pairs.
    pub(crate) fn are_of_half(self) -> bool {
        self.complete * 2 >= self.nodes
    }
}

impl<'a> Evidence<'a> {
    /// The evidence of one layer; `None` if no pair is bad. If a failure `is_outdated`, the present
    /// state of its pair is unknown.
    pub(crate) fn of(
        matrix: &'a Matrix,
        layer: Layer,
        is_outdated: impl Fn(Index, &Failing) -> bool,
    ) -> Option<Self> {
        let chances =
            if layer == Layer::LowLoss { Chances::of(matrix) } else { Chances::default() };
        let is_bad = |row_data: &matrix::RowData| match layer {
            Layer::Failing => !row_data.failing.is_empty(),
            Layer::Large => !row_data.large_lost.is_empty(),
            Layer::Unsteady => row_data.unsteady.is_any(),
            Layer::Lossy | Layer::Slow => row_data.is_worse,
            Layer::LowLoss => {
                row_data.lost.frames().any(|(_, frames)| chances.weight(frames) > 0.0)
            }
        };
        let is_witness = |node: &Node| match layer {
            Layer::Failing | Layer::Large | Layer::Unsteady => node.is_witness,
            Layer::Lossy | Layer::LowLoss => node.has_samples,
            Layer::Slow => node.has_samples && node.row_data.slow.is_some(),
        };
        if !matrix.nodes().any(|(_, node)| is_witness(node) && is_bad(&node.row_data)) {
            return None;
        }
        let (mut all, mut witnesses, mut present) = (empty(matrix), empty(matrix), empty(matrix));
        let (mut regular, mut old_bot_interval) = (empty(matrix), Duration::ZERO);
        for (index, node) in matrix.nodes().filter(|(_, node)| node.expected) {
            all.set(index, true);
            witnesses.set(index, is_witness(node));
            present.set(index, node.status.is_present());
            regular.set(index, node.can_gossip);
            old_bot_interval = if node.can_gossip {
                old_bot_interval
            } else {
                old_bot_interval.max(node.interval)
            };
        }
        let mut evidence = Self {
            matrix,
            layer,
            all,
            present,
            witnesses,
            lossy: if layer == Layer::Failing { lossy(matrix) } else { empty(matrix) },
            by_chance: FAILS_BY_CHANCE,
            chances,
            bad: vec![Vec::new(); matrix.len()],
            lost: vec![None; matrix.len()],
            good: vec![empty(matrix); matrix.len()],
            good_lately: if old_bot_interval > Duration::ZERO {
                vec![empty(matrix); matrix.len()]
            } else {
                Vec::new()
            },
            good_since: vec![(Time::ZERO, Time::ZERO); matrix.len()],
        };
        if layer == Layer::Failing {
            evidence.by_chance = evidence.by_chance(&is_outdated);
        }
        let mut total = 0;
        for (index, node) in matrix.nodes().filter(|(_, node)| is_witness(node)) {
            let bad = evidence.bad_of(index, &is_outdated);
            total += bad.len();
            // Pairs with dead nodes are rarely measured, so an old success contradicts nothing.
            let mut good = node.row_data.known.clone();
            good.intersect_with(&evidence.present);
            good.set(index, false);
            for failing in &node.row_data.failing {
                good.set(failing.target as usize, false);
            }
            if layer == Layer::Unsteady {
                good.difference_with(node.row_data.unsteady.targets());
            }
            bad.iter().for_each(|bad| good.set(bad.target, false));
            evidence.bad[index] = bad;
            if let Some(lately) = evidence.good_lately.get_mut(index) {
                lately.clone_from(&good);
                lately.intersect_with(&regular);
            }
            evidence.good[index] = good;
            evidence.good_since[index] = if layer.is_hard() || layer == Layer::Unsteady {
                let lately = evidence.measured_since(node);
                (lately, lately.back(old_bot_interval.saturating_sub(matrix.pair_interval())))
            } else {
                (node.row_data.framed_at, node.row_data.framed_at)
            };
        }
        if layer == Layer::Failing {
            evidence.lost = evidence.lost();
        }
        let good: usize = evidence.good.iter().map(|good| good.count_ones(..)).sum();
        // If most pairs are worse than usual, all hosts are overloaded, and no single cause stands
        // out.
        // Ports that fail every time do not come from overload.
        let has_same_ports = || {
            let mut pairs = matrix.nodes().flat_map(|(_, node)| node.row_data.unsteady.iter());
            layer == Layer::Unsteady && pairs.any(|pair| pair.same_ports.is_some())
        };
        let is_general =
            !layer.is_hard() && total > GENERAL_FROM && total > 2 * good && !has_same_ports();
        (total > 0 && !is_general).then_some(evidence)
    }

    fn bad_of(&self, source: Index, is_outdated: &impl Fn(Index, &Failing) -> bool) -> Vec<Bad> {
        let Some(node) = self.matrix.node(source) else { return Vec::new() };
        let is_target = |target: Index| target != source && self.all.contains(target);
        match self.layer {
            Layer::Failing => {
                let bad = |failing: &Failing| {
                    let streak = failing
                        .streak(node.holds_at, self.matrix.interval_of(failing.target as usize));
                    let loses = self.lossy.contains(source)
                        || self.lossy.contains(failing.target as usize)
                        || node
                            .row_data
                            .quality
                            .get(failing.target as usize)
                            .is_some_and(|quality| quality.lossy.nats() > LOSES)
                        || node
                            .row_data
                            .unsteady
                            .get(failing.target)
                            .is_some_and(|pair| pair.weight() > 0.0);
                    let is_chance = loses && streak < BROKEN_STREAK;
                    let by_chance = if is_chance { FAILS_BY_LOSS } else { self.by_chance };
                    let weight =
                        f64::from(streak.min(STREAK_MAX)) * (FAILS_UNDER_CAUSE / by_chance).ln();
                    let (first, kind) = (Some(failing.first), Some(failing.kind));
                    let (target, detail) = (failing.target as usize, failing.detail);
                    let bad = Bad { target, weight, streak, first, kind, detail };
                    let lasts = !is_outdated(source, failing) && !failing.is_intermittent();
                    (is_target(bad.target) && lasts).then_some(bad)
                };
                node.row_data.failing.iter().filter_map(bad).collect()
            }
            Layer::Unsteady if !node.row_data.unsteady.is_any() => Vec::new(),
            Layer::Unsteady => {
                let bad = |pair: &Unsteady| {
                    let bad = Bad {
                        target: pair.target as usize,
                        weight: pair.weight(),
                        streak: 1,
                        first: Some(pair.first),
                        kind: Some(pair.kind),
                        detail: None,
                    };
                    (is_target(bad.target) && bad.weight > 0.0).then_some(bad)
                };
                node.row_data.unsteady.iter().filter_map(bad).collect()
            }
            Layer::Large => {
                let bad = |failing: &Failing| {
                    let target = failing.target as usize;
                    let streak = failing.streak(node.holds_at, self.matrix.interval_of(target));
                    let weight = f64::from(streak.min(STREAK_MAX))
                        * (FAILS_UNDER_CAUSE / FAILS_BY_CHANCE).ln();
                    let (first, detail) = (Some(failing.first), failing.detail);
                    is_target(target).then_some(Bad {
                        target,
                        weight,
                        streak,
                        first,
                        kind: None,
                        detail,
                    })
                };
                node.row_data.large_lost.iter().filter_map(bad).collect()
            }
            Layer::LowLoss => {
                let bad = |(target, frames): (u32, u32)| {
                    let (target, weight) = (target as Index, self.chances.weight(frames));
                    (weight > 0.0 && is_target(target)).then(|| Bad::of_quality(target, weight))
                };
                node.row_data.lost.frames().filter_map(bad).collect()
            }
            Layer::Lossy | Layer::Slow if !node.row_data.is_worse => Vec::new(),
            Layer::Lossy | Layer::Slow => {
                let fails: BTreeSet<_> =
                    node.row_data.failing.iter().map(|failing| failing.target as usize).collect();
                let quality = &node.row_data.quality;
                let bad = |(target, weight): (Index, f64)| {
                    let is_bad = weight > 0.0 && is_target(target) && !fails.contains(&target);
                    is_bad.then(|| Bad::of_quality(target, weight))
                };
                if self.layer == Layer::Lossy {
                    let weigh = |(target, quality): (_, &Quality)| (target, quality.lossy.nats());
                    return quality.iter().enumerate().map(weigh).filter_map(bad).collect();
                }
                let weigh = |slow: &Slow| {
                    let target = slow.target as Index;
                    // Latency that comes from lost packets counts as loss, not as slowness.
                    let loses = quality.get(target).is_some_and(|pair| pair.lossy.nats() > LOSES);
                    (target, if loses { 0.0 } else { slow.nats() })
                };
                node.row_data.slow.iter().flatten().map(weigh).filter_map(bad).collect()
            }
        }
    }

    /// When each node whose rows do not arrive was lost: the median over all sources that fail to
    /// reach it.
    fn lost(&self) -> Vec<Option<(Time, bool)>> {
        let mut failures: Vec<(Vec<Time>, usize)> = vec![(Vec::new(), 0); self.len()];
        for bad in self.bad.iter().flatten() {
            if self.matrix.node(bad.target).is_some_and(|node| !node.is_heard) {
                let (firsts, refused) = &mut failures[bad.target];
                firsts.extend(bad.first);
                *refused += usize::from(bad.kind.is_some_and(Failure::is_refusal));
            }
        }
        let median = |(mut firsts, refused): (Vec<Time>, usize)| {
            firsts.sort_unstable();
            Some((*firsts.get(firsts.len() / 2)?, refused * 2 > firsts.len()))
        };
        failures.into_iter().map(median).collect()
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
            || lost.windows(2).any(|pair| pair[1].0.since(pair[0].0) > TOGETHER)
    }

    /// Estimates from all pairs how probably a pair fails by chance.
    fn by_chance(&self, is_outdated: impl Fn(Index, &Failing) -> bool) -> f64 {
        let (mut fails, mut known) = (0, 0);
        for (source, node) in self.matrix.nodes().filter(|(_, node)| node.is_witness) {
            known += node.row_data.known.count_ones(..);
            let is_bad = |failing: &&Failing| {
                self.all.contains(failing.target as usize) && !is_outdated(source, failing)
            };
            fails += node.row_data.failing.iter().filter(is_bad).count();
        }
        let share = (fails + CHANCES) as f64 / known.max(1) as f64;
        share.clamp(FAILS_BY_CHANCE_MIN, FAILS_BY_CHANCE)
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
        let is_since = |recovered: &&Recovered| {
            targets.contains(recovered.target as usize)
                && began.is_some_and(|began| recovered.at > began)
        };
        recovered.iter().filter(is_since).count()
    }

    /// Start of the first failed attempt of a pair. For slow and lossy pairs it is the time of the
    /// latest frame, because older rows do not contradict them.
    pub(crate) fn began(&self, source: Index, bad: &Bad) -> Option<Time> {
        match self.layer {
            Layer::Failing | Layer::Large | Layer::Unsteady => bad.first,
            Layer::Lossy | Layer::LowLoss | Layer::Slow => Some(self.good_since[source].0),
        }
    }

    /// Since when a node has measured all its pairs, except those with old bots, as far as its
    /// row shows.
    fn measured_since(&self, node: &Node) -> Time {
        let interval = node.interval.max(self.matrix.pair_interval());
        // Large packets are tried in the turn after their first loss was detected.
        let tried =
            if self.layer == Layer::Large { interval + PROPAGATION } else { Duration::ZERO };
        node.holds_at.back(interval + ATTEMPT + tried)
    }

    /// Counts the nodes that have measured all their pairs since something `began`.
    pub(crate) fn results_since(&self, began: Option<Time>) -> Results {
        let mut results = Results::default();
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

    /// Weight of a good pair of a source against a cause that `began` at that time, in nats.
    pub(crate) fn contradiction(&self, source: Index, began: Option<Time>) -> f64 {
        match self.layer {
            Layer::Failing | Layer::Large => {
                ((1.0 - FAILS_BY_CHANCE) / (1.0 - FAILS_UNDER_CAUSE)).ln()
            }
            // The latest frame sums up several attempts, and only those since `began` count. The
            // pair's cumulative sum already includes earlier frames.
            Layer::Lossy => {
                let lasting = began.map(|began| self.good_since[source].0.since(began));
                let attempts =
                    lasting.map_or(u8::MAX, |time| attempts(time, self.matrix.pair_interval()));
                0.6 * f64::from(attempts.min(self.matrix.attempts_per_frame))
            }
            Layer::LowLoss => self.chances.contradiction(),
            Layer::Slow => 1.5,
            Layer::Unsteady => {
                let lasting = began.map(|began| self.good_since[source].0.since(began));
                let attempts =
                    lasting.map_or(u8::MAX, |time| attempts(time, self.matrix.pair_interval()));
                ANSWERED * f64::from(attempts.min(STEADY_AFTER as u8))
            }
        }
    }

    /// Whether a node is alive although its connections have failed since `began`: there is later
    /// evidence of it. In the first seconds there cannot be any, so a node counts as alive while
    /// its rows arrive.
    pub(crate) fn is_alive_since(&self, index: Index, began: Option<Time>) -> bool {
        let now = self.matrix.now();
        let is_late =
            |began: Time, node: &Node| node.evidence_at > began + ALIVE_AFTER || now < began + HOLD;
        self.matrix
            .node(index)
            .is_some_and(|node| node.is_heard && began.is_none_or(|began| is_late(began, node)))
    }

    /// Whether connections of a node with several others fail for moments, in either direction.
    /// Those with the node `except` do not count.
    pub(crate) fn is_unsteady(&self, index: Index, except: Index) -> bool {
        let flickers = |source: Index, target: Index| {
            let pairs = self.matrix.node(source).map(|node| &node.row_data.unsteady);
            pairs.and_then(|pairs| pairs.get(target as u32)).is_some_and(Unsteady::flickers)
        };
        let others = self.present.ones().filter(|other| *other != except);
        let others = others.filter(|other| flickers(index, *other) || flickers(*other, index));
        others.count() > (self.present.count_ones(..) / UNSTEADY_ONE_IN).max(1)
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

/// Nodes that lose packets to or from most others, or with many pairs that fail only for a moment.
fn lossy(matrix: &Matrix) -> FixedBitSet {
    let mut sums = vec![(0.0, 0.0); matrix.len()];
    let mut add = |source: Index, target: Index, nats: f64| {
        sums[source].0 += nats;
        sums[target].1 += nats;
    };
    for (source, node) in matrix.nodes() {
        for (target, quality) in
            node.row_data.quality.iter().enumerate().filter(|_| node.row_data.is_worse)
        {
            add(source, target, quality.lossy.nats());
        }
        for pair in node.row_data.unsteady.iter().filter(|pair| pair.flickers()) {
            add(source, pair.target as usize, FLICKERS);
        }
    }
    let mut lossy = empty(matrix);
    let others = matrix.nodes().count().saturating_sub(1) as f64;
    for (index, (row, column)) in sums.into_iter().enumerate() {
        lossy.set(index, row.max(column) > ALL_LOSE * others);
    }
    lossy
}

pub(crate) fn empty(matrix: &Matrix) -> FixedBitSet {
    FixedBitSet::with_capacity(matrix.len())
}
