//! A rectangle of the matrix, and how well it explains the bad pairs.
//!
//! A block has two sides, `from` and `to`. Each bad pair in it is evidence for a fault of the
//! block. Each good pair in it is evidence against that, if it was measured after the fault began.

use canary_core::{NodeName, Time};
use fixedbitset::FixedBitSet;

use crate::read::matrix::Index;
use crate::read::{Evidence, Streak, contradiction};

/// Bad pairs that are sampled per source to estimate when a fault began.
const SAMPLED_PAIRS: usize = 8;
/// One in this many failed attempts may have started before the fault that made it fail.
const EARLY_ONE_IN: usize = 20;

/// All pairs from some nodes to some others, or the pairs in both directions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Block {
    pub(crate) from: FixedBitSet,
    pub(crate) to: FixedBitSet,
    /// Whether it also has the pairs in the opposite direction.
    pub(crate) both: bool,
    /// If there are any, it has only the pairs from each of these groups to the nodes outside it.
    parts: Vec<BlockGroup>,
}

/// One of the groups between which a block lies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct BlockGroup {
    inside: FixedBitSet,
    outside: FixedBitSet,
}

/// The pairs of a block in one direction: from each of some sources to each of some targets.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Direction<'a> {
    pub(crate) from: &'a FixedBitSet,
    pub(crate) to: &'a FixedBitSet,
}

impl Direction<'_> {
    fn reversed(self) -> Self {
        Self { from: self.to, to: self.from }
    }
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
    /// How many good pairs it covers. They contradict the cause.
    pub(crate) good: usize,
    /// The weight of these good pairs.
    pub(crate) against: f64,
    /// `gained` minus `against` and the price of the cause.
    pub(crate) value: f64,
}

impl Block {
    /// The pairs from some nodes to some others.
    pub(crate) fn one_way(from: FixedBitSet, to: FixedBitSet) -> Self {
        Self { from, to, both: false, parts: Vec::new() }
    }

    /// The pairs in both directions. The sides stay in this order.
    pub(crate) fn two_way(from: FixedBitSet, to: FixedBitSet) -> Self {
        Self { from, to, both: true, parts: Vec::new() }
    }

    /// The pairs in both directions. The sides are sorted, so two blocks between the same sides are
    /// equal.
    pub(crate) fn between(one: FixedBitSet, other: FixedBitSet) -> Self {
        if one <= other { Self::two_way(one, other) } else { Self::two_way(other, one) }
    }

    /// All pairs between different parts of all nodes. Without parts, all pairs.
    pub(crate) fn across(parts: &[FixedBitSet], all: &FixedBitSet) -> Self {
        let parts = parts
            .iter()
            .map(|part| BlockGroup { inside: part & all, outside: all.difference(part).collect() })
            .collect();
        Self { parts, ..Self::one_way(all.clone(), all.clone()) }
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
        if self.both {
            Self::between(side.clone(), other)
        } else if self.is_to_smaller() {
            Self::one_way(other, side.clone())
        } else {
            Self::one_way(side.clone(), other)
        }
    }

    /// The same kind of block with these nodes in place of its larger side.
    pub(crate) fn with_larger_side(&self, side: &FixedBitSet) -> Self {
        if self.both {
            Self::between(side.clone(), self.smaller_side().clone())
        } else if self.is_to_smaller() {
            Self { from: side.clone(), ..self.clone() }
        } else {
            Self { to: side.clone(), ..self.clone() }
        }
    }

    /// The same block without a node; `None` if a side would be empty.
    pub(crate) fn without(&self, node: Index) -> Option<Self> {
        let mut rest = self.clone();
        for side in [&mut rest.from, &mut rest.to] {
            // The set of one side may be too short for a node of the other.
            if side.contains(node) {
                side.set(node, false);
            }
        }
        if rest.from.is_clear() || rest.to.is_clear() {
            return None;
        }
        Some(if self.both { Self::between(rest.from, rest.to) } else { rest })
    }

    /// Sources and targets of each direction. No source occurs twice.
    pub(crate) fn directions(&self) -> impl Iterator<Item = Direction<'_>> {
        let forward = Direction { from: &self.from, to: &self.to };
        let there = self.parts.is_empty().then_some(forward);
        let back = self.both.then_some(forward.reversed());
        let across =
            self.parts.iter().map(|part| Direction { from: &part.inside, to: &part.outside });
        there.into_iter().chain(back).chain(across)
    }

    /// The other ends of the pairs of a node, in whichever direction.
    pub(crate) fn peers_of(&self, node: Index) -> impl Iterator<Item = &FixedBitSet> {
        let ways = self.directions().flat_map(|way| [way, way.reversed()]);
        ways.filter(move |way| way.from.contains(node)).map(|way| way.to)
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
        let mut pairs = 0;
        for own in self.directions() {
            for Direction { from, to } in other.directions() {
                pairs += own.from.intersection_count(from) * own.to.intersection_count(to);
            }
        }
        pairs
    }

    /// Whether it covers a pair.
    pub(crate) fn covers(&self, source: Index, target: Index) -> bool {
        self.directions().any(|way| way.from.contains(source) && way.to.contains(target))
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
                let sample = bad.iter().step_by(bad.len() / SAMPLED_PAIRS + 1);
                let covered = sample.filter(|bad| to.contains(bad.target));
                firsts.extend(covered.map(|bad| bad.first));
            }
        }
        firsts.sort_unstable();
        let median = firsts.get(firsts.len() / 2)?;
        let earliest = median.back(evidence.matrix.pair_interval());
        let of_fault = &firsts[firsts.partition_point(|first| *first < earliest)..];
        of_fault.get(of_fault.len() / EARLY_ONE_IN).copied()
    }

    /// Sums up the evidence that the block covers. `explained` has for each source the targets whose
    /// pairs other causes explain. It may be empty.
    pub(crate) fn weigh(&self, evidence: &Evidence<'_>, explained: &[FixedBitSet]) -> Score {
        let mut score = Score::default();
        let began = self.began(evidence);
        for Direction { from, to } in self.directions() {
            for source in from.intersection(&evidence.witnesses) {
                for Streak { failures, weight, targets } in &evidence.streaks[source] {
                    let bad = targets.intersection_count(to);
                    let known = match explained.get(source) {
                        Some(explained) if bad > 0 => count_in_all(targets, to, explained),
                        _ => 0,
                    };
                    let new = (bad - known) as f64;
                    score.bad += bad;
                    score.gained += new * weight;
                    score.failures += new * f64::from(*failures);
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
        let mut pairs = 0;
        for Direction { from, to } in self.directions() {
            for source in from.ones() {
                pairs += evidence.contradicting(source, to, None);
            }
        }
        pairs
    }

    /// The side from which no row arrives. Its nodes may also be down.
    pub(crate) fn silent_side(&self, evidence: &Evidence<'_>) -> Option<&FixedBitSet> {
        [&self.from, &self.to].into_iter().find(|side| !evidence.matrix.hears_any(side))
    }

    /// The names of nodes outside the block that still reach both sides.
    pub(crate) fn bridges(&self, evidence: &Evidence<'_>) -> Vec<NodeName> {
        let began = self.began(evidence);
        let mut names = Vec::new();
        for index in evidence.witnesses.ones() {
            if self.from.contains(index) || self.to.contains(index) {
                continue;
            }
            let Some(reached) = evidence.works(index, began) else { continue };
            if !reached.is_disjoint(&self.from) && !reached.is_disjoint(&self.to) {
                names.extend(evidence.matrix.node(index).map(|node| node.name().clone()));
            }
        }
        names.sort_unstable();
        names
    }
}

/// The number of nodes that are in all three sets.
fn count_in_all(a: &FixedBitSet, b: &FixedBitSet, c: &FixedBitSet) -> usize {
    let words = a.as_slice().iter().zip(b.as_slice()).zip(c.as_slice());
    words.map(|((a, b), c)| (a & b & c).count_ones() as usize).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_can_leave_a_block_whose_sets_have_different_lengths() {
        let block = Block::between((0..2).collect(), (2..5).collect());
        let rest = block.without(4).expect("both sides keep nodes");
        assert_eq!(rest.from.union(&rest.to).collect::<Vec<_>>(), [0, 1, 2, 3]);
    }
}
