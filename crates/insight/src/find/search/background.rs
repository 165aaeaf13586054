//! Explains the attempts without the cause that is tested: by chance, and by the other causes.
//!
//! A pair is *covered* if another cause has it, and *free* otherwise. A cause gets no evidence from
//! the attempts of covered pairs that the other causes are expected to make go wrong.

use std::collections::BTreeMap;

use fixedbitset::FixedBitSet;

use crate::find::search::fit::{BlockCounts, Expected, Fit, StepCounts};
use crate::model::{Layer, MODEL, STEPS};
use crate::read::block::{Block, Direction};
use crate::read::counts::{AttemptCounts, Steps};
use crate::read::matrix::Index;

/// The explanation of the attempts without the cause that is tested.
#[derive(Debug)]
pub(super) struct Background {
    /// The share of attempts that go wrong by chance.
    chance: f64,
    /// By source: the targets that no other cause covers.
    pub(super) free: Vec<FixedBitSet>,
    /// By source: the remaining targets.
    covered: Vec<FixedBitSet>,
    /// By source.
    flaws: Vec<SourceFlaws>,
    others: Vec<OtherCause>,
}

#[derive(Debug)]
struct OtherCause {
    fit: Fit,
    /// By source: the targets that it covers.
    targets: Vec<FixedBitSet>,
}

/// A cause that is part of a background.
pub(super) struct GivenCause<'a> {
    pub(super) block: &'a Block,
    pub(super) fit: &'a Fit,
}

/// Pairs in which the same share of attempts is expected to go wrong.
pub(super) struct PairClass<'a> {
    pub(super) expected: Expected,
    /// By source: the targets.
    pub(super) targets: &'a [FixedBitSet],
}

impl Background {
    pub(super) fn new<'c>(
        counts: &AttemptCounts<'_>,
        chance: f64,
        causes: impl Iterator<Item = GivenCause<'c>>,
    ) -> Self {
        let mut free = counts.measured.clone();
        let mut others = Vec::new();
        for GivenCause { block, fit } in causes {
            let mut targets = vec![FixedBitSet::new(); free.len()];
            for Direction { from, to } in block.directions() {
                for source in from.ones() {
                    targets[source] = to & &counts.measured[source];
                    free[source].difference_with(to);
                }
            }
            others.push(OtherCause { fit: fit.clone(), targets });
        }
        let covered = counts.measured.iter().zip(&free).map(|(all, free)| all ^ free).collect();
        let sources = free.iter().enumerate();
        let flaws = sources.map(|(source, free)| SourceFlaws::new(counts, source, free)).collect();
        Self { chance, free, covered, flaws, others }
    }

    /// Finds the times and the rate with which a cause of these pairs explains the attempts best.
    pub(super) fn fit(&self, counts: &AttemptCounts<'_>, block: &Block) -> Fit {
        self.count(counts, block).fit(self.chance, counts.evidence.matrix.pair_interval())
    }

    /// The pairs of each other cause, with its effect in the time of `fit`. The worst comes first,
    /// and the free pairs last.
    pub(super) fn classes_during(&self, fit: &Fit) -> Vec<PairClass<'_>> {
        let by_chance = self.chance;
        let steps = f64::from(fit.active_steps().max(1));
        let mut classes = Vec::new();
        for other in &self.others {
            let expected = Expected { by_chance, by_others: fit.sum(&other.fit.rates) / steps };
            classes.push(PairClass { expected, targets: &other.targets });
        }
        let expected = Expected { by_chance, by_others: 0.0 };
        classes.push(PairClass { expected, targets: &self.free });
        classes.sort_by(|a, b| b.expected.by_others.total_cmp(&a.expected.by_others));
        classes
    }

    /// The share of attempts that went wrong in free pairs, and in all pairs before the first cause
    /// began. Without such attempts, it is the highest one of a healthy mesh.
    pub(super) fn observed_chance(&self, counts: &AttemptCounts<'_>) -> f64 {
        let all_pairs = Block::across(&[], &counts.evidence.all);
        let BlockCounts { free, covered, .. } = self.count(counts, &all_pairs);
        let began = self.others.iter().map(|other| other.fit.steps().start).min().unwrap_or(STEPS);
        let bad: f32 = free.bad.iter().chain(&covered.bad[..began]).sum();
        let all: f32 = free.all.iter().chain(&covered.all[..began]).sum();
        let share = (f64::from(bad) + 1.0) / (f64::from(all) + 1.0 / MODEL.healthy_max);
        let is_lossy = counts.evidence.layer == Layer::Lossy;
        share.clamp(if is_lossy { MODEL.lossy_min } else { MODEL.healthy_min }, MODEL.healthy_max)
    }

    /// Sums up the attempts of a block.
    fn count(&self, counts: &AttemptCounts<'_>, block: &Block) -> BlockCounts {
        let mut sums = BlockCounts::NONE;
        let BlockCounts { free, covered, by_others, has_covered } = &mut sums;
        let mut free_untimed = [0.0; STEPS];
        let mut covered_untimed = [0.0; STEPS];
        // By other cause: the attempts that it covers.
        let mut of_others = vec![[0.0; STEPS]; self.others.len()];
        for Direction { from, to } in block.directions() {
            for source in from.intersection(&counts.evidence.witnesses) {
                counts.add_attempts(&mut free.all, source, to, &self.free[source]);
                let flaws = &self.flaws[source];
                flaws.free.add_to(&mut free.bad, &mut free_untimed, to);
                if self.covered[source].is_disjoint(to) {
                    continue;
                }
                *has_covered = true;
                counts.add_attempts(&mut covered.all, source, to, &self.covered[source]);
                flaws.covered.add_to(&mut covered.bad, &mut covered_untimed, to);
                for (attempts, other) in of_others.iter_mut().zip(&self.others) {
                    counts.add_attempts(attempts, source, to, &other.targets[source]);
                }
            }
        }
        remove_untimed(free, &free_untimed);
        if !*has_covered {
            return sums;
        }
        let with_untimed = covered.all;
        remove_untimed(covered, &covered_untimed);
        for (attempts, other) in of_others.iter().zip(&self.others) {
            for ((bad, attempts), rate) in by_others.iter_mut().zip(attempts).zip(&other.fit.rates)
            {
                *bad += attempts * rate;
            }
        }
        for step in 0..STEPS {
            by_others[step] *= covered.all[step] / with_untimed[step].max(f32::EPSILON);
        }
        sums
    }
}

/// The attempts of one source that went wrong or show nothing.
#[derive(Debug)]
struct SourceFlaws {
    free: FlawsByTarget,
    covered: FlawsByTarget,
}

impl SourceFlaws {
    fn new(counts: &AttemptCounts<'_>, source: Index, free: &FixedBitSet) -> Self {
        let mut by_target = BTreeMap::<u32, PairFlaws>::new();
        for attempt in &counts.bad[source] {
            by_target.entry(attempt.target).or_default().bad.push(attempt.step);
        }
        for attempt in &counts.untimed[source] {
            by_target.entry(attempt.target).or_default().untimed.push(attempt.step);
        }
        let pairs = by_target.into_iter().map(|(target, flaws)| (target as Index, flaws));
        let (free, covered) = pairs.partition(|(target, _)| free.contains(*target));
        Self { free: FlawsByTarget(free), covered: FlawsByTarget(covered) }
    }
}

/// Each tested cause reads the attempts of only some targets.
#[derive(Debug)]
struct FlawsByTarget(Vec<(Index, PairFlaws)>);

/// The step of each such attempt of one pair.
#[derive(Debug, Default)]
struct PairFlaws {
    bad: Vec<u8>,
    untimed: Vec<u8>,
}

impl FlawsByTarget {
    /// Counts the attempts that lead `to` these targets.
    fn add_to(&self, bad: &mut Steps, untimed: &mut Steps, to: &FixedBitSet) {
        for (_, flaws) in self.0.iter().filter(|(target, _)| to.contains(*target)) {
            for step in &flaws.bad {
                bad[usize::from(*step)] += 1.0;
            }
            for step in &flaws.untimed {
                untimed[usize::from(*step)] += 1.0;
            }
        }
    }
}

/// Subtracts the attempts that show nothing. The number of all attempts is an estimate, so this
/// must not take it below the number of bad ones.
fn remove_untimed(counts: &mut StepCounts, untimed: &Steps) {
    for ((all, bad), untimed) in counts.all.iter_mut().zip(&counts.bad).zip(untimed) {
        *all = (*all - untimed).max(bad.min(*all));
    }
}
