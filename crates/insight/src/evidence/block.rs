//! A rectangle of the matrix, and how well it explains the bad pairs.

use canary_core::{NodeName, Time};
use fixedbitset::FixedBitSet;

use crate::evidence::matrix::Index;
use crate::evidence::{Evidence, contradiction};

/// Bad pairs that are sampled per source to estimate when a fault began.
const SAMPLED: usize = 8;
/// One in this many failed attempts may have started before the fault that made it fail.
const EARLY: usize = 20;

/// All pairs from some nodes to some others, or the pairs in both directions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Block {
    pub(crate) from: FixedBitSet,
    pub(crate) to: FixedBitSet,
    pub(crate) both: bool,
    /// If there are any, it has only the pairs from each of these groups to the nodes outside it.
    parts: Vec<(FixedBitSet, FixedBitSet)>,
}

/// The pairs of a block in one direction: from each of some sources to each of some targets.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Direction<'a> {
    pub(crate) from: &'a FixedBitSet,
    pub(crate) to: &'a FixedBitSet,
}

/// How well a cause explains the evidence, in nats.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Score {
    /// Weight of the bad pairs that it explains and nothing else does.
    pub(crate) gained: f64,
    /// The failed attempts of these pairs.
    pub(crate) failures: f64,
    /// How many bad pairs it covers, explained before or not.
    pub(crate) bad: usize,
    /// How many good pairs it covers, and their total weight. Good pairs contradict the cause.
    pub(crate) good: usize,
    pub(crate) against: f64,
    /// `gained` without `against` and the price of the cause.
    pub(crate) value: f64,
}

impl Block {
    pub(crate) fn new(from: FixedBitSet, to: FixedBitSet, both: bool) -> Self {
        Self { from, to, both, parts: Vec::new() }
    }

    pub(crate) fn one_way(from: FixedBitSet, to: FixedBitSet) -> Self {
        Self::new(from, to, false)
    }

    /// All pairs between different parts of all nodes. Without parts, all pairs.
    pub(crate) fn across(parts: &[FixedBitSet], all: &FixedBitSet) -> Self {
        let parts = parts.iter().map(|part| (part & all, all.difference(part).collect())).collect();
        Self { parts, ..Self::one_way(all.clone(), all.clone()) }
    }

    /// A block in both directions. The sides are sorted, so two blocks between the same sides are
    /// equal.
    pub(crate) fn between(one: FixedBitSet, other: FixedBitSet) -> Self {
        let (from, to) = if one <= other { (one, other) } else { (other, one) };
        Self::new(from, to, true)
    }

    /// The side with fewer nodes. If both have as many, it is `to`.
    pub(crate) fn smaller_side(&self) -> &FixedBitSet {
        if self.is_to_smaller() { &self.to } else { &self.from }
    }

    /// The side that is not the smaller one.
    pub(crate) fn larger_side(&self) -> &FixedBitSet {
        if self.is_to_smaller() { &self.from } else { &self.to }
    }

    fn is_to_smaller(&self) -> bool {
        self.to.count_ones(..) <= self.from.count_ones(..)
    }

    /// The same kind of block with these nodes on its smaller side, against all others.
    pub(crate) fn with_side(&self, side: &FixedBitSet, all: &FixedBitSet) -> Self {
        let mut other = all.clone();
        other.difference_with(side);
        match (self.both, self.to.count_ones(..) <= self.from.count_ones(..)) {
            (true, _) => Self::between(side.clone(), other),
            (false, true) => Self::one_way(other, side.clone()),
            (false, false) => Self::one_way(side.clone(), other),
        }
    }

    /// The same kind of block with these nodes in place of its larger side.
    pub(crate) fn with_larger_side(&self, side: &FixedBitSet) -> Self {
        match (self.both, self.to.count_ones(..) <= self.from.count_ones(..)) {
            (true, _) => Self::between(side.clone(), self.smaller_side().clone()),
            (false, true) => Self { from: side.clone(), ..self.clone() },
            (false, false) => Self { to: side.clone(), ..self.clone() },
        }
    }

    /// The same block without a node; `None` if a side would be empty.
    pub(crate) fn without(&self, node: Index) -> Option<Self> {
        let mut rest = self.clone();
        rest.from.set(node, false);
        rest.to.set(node, false);
        let is_one = rest.from.is_clear() || rest.to.is_clear();
        let rest = if self.both { Self::between(rest.from, rest.to) } else { rest };
        (!is_one).then_some(rest)
    }

    /// Sources and targets of each direction. No source occurs twice.
    pub(crate) fn directions(&self) -> impl Iterator<Item = Direction<'_>> {
        let back = self.both.then_some(Direction { from: &self.to, to: &self.from });
        let there = self.parts.is_empty().then_some(Direction { from: &self.from, to: &self.to });
        there
            .into_iter()
            .chain(back)
            .chain(self.parts.iter().map(|(from, to)| Direction { from, to }))
    }

    /// The other ends of the pairs of a node, in whichever direction.
    pub(crate) fn peers_of(&self, node: Index) -> impl Iterator<Item = &FixedBitSet> {
        let ways = self.directions().flat_map(|Direction { from, to }| [(from, to), (to, from)]);
        ways.filter(move |(own, _)| own.contains(node)).map(|(_, peers)| peers)
    }

    /// Whether at least half of the pairs of the smaller block are in the other one, too.
    pub(crate) fn mostly_overlaps(&self, other: &Self) -> bool {
        2 * self.common(other) >= self.common(self).min(other.common(other))
    }

    /// The share of its pairs that are in another block, too.
    pub(crate) fn share_in(&self, other: &Self) -> f64 {
        self.common(other) as f64 / self.common(self).max(1) as f64
    }

    /// The number of pairs that are in both.
    fn common(&self, other: &Self) -> usize {
        let ways =
            self.directions().flat_map(|one| other.directions().map(move |other| (one, other)));
        ways.map(|(a, b)| a.from.intersection_count(b.from) * a.to.intersection_count(b.to)).sum()
    }

    /// Whether it covers a pair.
    pub(crate) fn covers(&self, source: Index, target: Index) -> bool {
        let is_within =
            |Direction { from, to }: Direction<'_>| from.contains(source) && to.contains(target);
        self.directions().any(is_within)
    }

    /// Estimates when the fault began, from the first failures of some pairs of each source. Pairs
    /// that failed long before are left out. Successes from before that time do not contradict the
    /// fault. None if no first failure is known, or if one side is a single node: then all
    /// successes count.
    pub(crate) fn began(&self, evidence: &Evidence<'_>) -> Option<Time> {
        if self.from.count_ones(..) == 1 || self.to.count_ones(..) == 1 {
            return None;
        }
        let mut firsts = Vec::new();
        for Direction { from, to } in self.directions() {
            for source in from.intersection(&evidence.witnesses) {
                let bad = &evidence.bad[source];
                let some = bad.iter().step_by(bad.len() / SAMPLED + 1);
                let some = some.filter(|bad| to.contains(bad.target));
                firsts.extend(some.map(|bad| bad.first));
            }
        }
        firsts.sort_unstable();
        let median = firsts.get(firsts.len() / 2)?;
        let earliest = median.back(evidence.matrix.pair_interval());
        let of_it = &firsts[firsts.partition_point(|first| *first < earliest)..];
        of_it.get(of_it.len() / EARLY).copied()
    }

    /// Sums up the evidence that the block covers. `explained` has for each source the targets whose
    /// pairs other causes explain. It may be empty.
    pub(crate) fn weigh(&self, evidence: &Evidence<'_>, explained: &[FixedBitSet]) -> Score {
        let mut score = Score::default();
        let began = self.began(evidence);
        for Direction { from, to } in self.directions() {
            for source in from.intersection(&evidence.witnesses) {
                for (streak, weight, targets) in &evidence.streaks[source] {
                    let bad = targets.intersection_count(to);
                    let known = explained.get(source).filter(|_| bad > 0);
                    let new = (bad - known.map_or(0, |known| in_all(targets, to, known))) as f64;
                    score.bad += bad;
                    score.gained += new * weight;
                    score.failures += new * f64::from(*streak);
                }
                let good = evidence.contradicting(source, to, began);
                score.good += good;
                score.against += contradiction() * good as f64;
            }
        }
        score
    }

    /// How many of its pairs worked when they were measured last, however long ago that was.
    pub(crate) fn working(&self, evidence: &Evidence<'_>) -> usize {
        let sources = self
            .directions()
            .flat_map(|Direction { from, to }| from.ones().map(move |at| (at, to)));
        sources.map(|(source, to)| evidence.contradicting(source, to, None)).sum()
    }

    /// The side from which no row arrives. Its nodes may also be down.
    pub(crate) fn silent_side(&self, evidence: &Evidence<'_>) -> Option<&FixedBitSet> {
        let is_heard = |index: usize| evidence.matrix.node(index).is_some_and(|node| node.is_heard);
        [&self.from, &self.to].into_iter().find(|side| !side.ones().any(is_heard))
    }

    /// The names of nodes outside the block that still reach both sides.
    pub(crate) fn bridges(&self, evidence: &Evidence<'_>) -> Vec<NodeName> {
        let began = self.began(evidence);
        let reaches = |node: usize, side: &FixedBitSet| {
            evidence.works(node, began).is_some_and(|works| !works.is_disjoint(side))
        };
        let outside = evidence
            .witnesses
            .ones()
            .filter(|node| !self.from.contains(*node) && !self.to.contains(*node));
        let both = outside.filter(|node| reaches(*node, &self.from) && reaches(*node, &self.to));
        let mut names: Vec<_> =
            both.filter_map(|node| Some(evidence.matrix.node(node)?.name().clone())).collect();
        names.sort_unstable();
        names
    }
}

/// The number of nodes that are in all three sets.
fn in_all(a: &FixedBitSet, b: &FixedBitSet, c: &FixedBitSet) -> usize {
    let words = a.as_slice().iter().zip(b.as_slice()).zip(c.as_slice());
    words.map(|((a, b), c)| (a & b & c).count_ones() as usize).sum()
}
