//! The sequential test: when, and how often, did the attempts of a cause go wrong more than the
//! other causes and chance explain?

use std::ops::Range;

use fixedbitset::FixedBitSet;

use crate::evidence::counts::{Counts, Steps};
use crate::model::{MODEL, STEPS, evidence};
use crate::search::block::Block;

/// The rates that are tried first. The best one is then refined.
const RATES: [f64; 4] = [0.05, 0.15, 0.4, 0.9];

/// The explanation of the attempts without the cause that is tested.
#[derive(Debug)]
pub(crate) struct Background {
    /// The share of attempts that go wrong by chance.
    pub(crate) chance: f64,
    /// By source: the targets that no other cause covers.
    pub(crate) free: Vec<FixedBitSet>,
    /// Other causes, each with the targets that it covers by source.
    others: Vec<(Fit, Vec<FixedBitSet>)>,
}

/// The attempts of some pairs.
#[derive(Clone, Debug)]
struct Sums {
    bad: Steps,
    all: Steps,
}

/// How well a cause explains the attempts of its pairs.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Fit {
    /// From its beginning to its last sign.
    pub(crate) steps: Range<usize>,
    /// The share of attempts that it made go wrong in that time.
    pub(crate) rate: f64,
    /// The attempts in that time, and those that went wrong.
    pub(crate) all: f64,
    pub(crate) bad: f64,
    /// The evidence for it, in nats.
    pub(crate) nats: f64,
    /// The evidence for health since its last sign, and in the longest of its earlier pauses.
    pub(crate) health: f64,
    pub(crate) health_in_pause: f64,
}

impl Fit {
    /// Whether the cause has ended. A cause that comes and goes needs a pause that it never had.
    pub(crate) fn is_over(&self) -> bool {
        self.health > MODEL.closes.max(2.0 * self.health_in_pause)
    }
}

impl Background {
    pub(crate) fn new<'c>(
        counts: &Counts<'_>,
        chance: f64,
        causes: impl Iterator<Item = (&'c Block, &'c Fit)>,
    ) -> Self {
        let (mut free, mut others) = (counts.measured.clone(), Vec::new());
        for (block, fit) in causes {
            let mut covered = vec![FixedBitSet::new(); free.len()];
            for (from, to) in block.directions() {
                for source in from.ones() {
                    covered[source] = to & &counts.measured[source];
                    free[source].difference_with(to);
                }
            }
            others.push((fit.clone(), covered));
        }
        Self { chance, free, others }
    }

    /// Sums up the attempts of a block: those of free pairs, and those of pairs that other causes
    /// cover. Also returns how many of the latter these causes make go wrong.
    fn sums(&self, counts: &Counts<'_>, block: &Block) -> (Sums, Sums, Steps) {
        let none = Sums { bad: [0.0; STEPS], all: [0.0; STEPS] };
        let (mut free, mut covered, mut explained) = (none.clone(), none, [0.0; STEPS]);
        let add = |sums: &mut [f32], attempts: &[f32], pairs: f32| {
            if pairs > 0.0 {
                sums.iter_mut().zip(attempts).for_each(|(sum, attempts)| *sum += attempts * pairs);
            }
        };
        for (from, to) in block.directions() {
            for source in from.intersection(&counts.evidence.witnesses) {
                let attempts = &counts.per_pair[source];
                let free_pairs = counts.pairs(to, &self.free[source]);
                add(&mut free.all, attempts, free_pairs);
                for (fit, targets) in &self.others {
                    let pairs = counts.pairs(to, &targets[source]) * fit.rate as f32;
                    add(&mut explained[fit.steps.clone()], &attempts[fit.steps.clone()], pairs);
                }
                if !self.others.is_empty() {
                    add(
                        &mut covered.all,
                        attempts,
                        counts.pairs(to, &counts.measured[source]) - free_pairs,
                    );
                }
                for (target, step) in
                    counts.bad[source].iter().filter(|(target, _)| to.contains(*target as usize))
                {
                    let sums = if self.free[source].contains(*target as usize) {
                        &mut free
                    } else {
                        &mut covered
                    };
                    sums.bad[usize::from(*step)] += 1.0;
                }
            }
        }
        (free, covered, explained)
    }

    /// The share of the attempts of free pairs in a block that went wrong. Without attempts, it is
    /// the highest one of a healthy mesh.
    pub(crate) fn observed_chance(&self, counts: &Counts<'_>, block: &Block) -> f64 {
        let (free, ..) = self.sums(counts, block);
        let [bad, all] = [free.bad, free.all].map(|steps| f64::from(steps.iter().sum::<f32>()));
        ((bad + 1.0) / (all + 1.0 / MODEL.healthy.1)).clamp(MODEL.healthy.0, MODEL.healthy.1)
    }

    /// Finds the time and the rate with which a cause of these pairs explains the attempts best.
    pub(crate) fn fit(&self, counts: &Counts<'_>, block: &Block) -> Fit {
        let (free, covered, explained) = self.sums(counts, block);
        let expected = |step: usize| {
            (self.chance + f64::from(explained[step] / covered.all[step].max(f32::EPSILON)))
                .min(0.95)
        };
        let fit_with = |rate: f64| {
            let with = |without: f64| without + rate * (1.0 - without);
            let [of_bad, of_good] =
                [1.0, 0.0].map(|bad| evidence(bad, 1.0, with(self.chance), self.chance));
            let nats = (0..STEPS).map(|step| {
                let (bad, all) = (f64::from(free.bad[step]), f64::from(free.all[step]));
                let of_free = bad * of_bad + (all - bad).max(0.0) * of_good;
                if covered.all[step] == 0.0 {
                    return of_free;
                }
                let expected = expected(step);
                let uneven =
                    (self.chance + (expected - self.chance) * MODEL.unevenness).min(with(expected));
                of_free
                    + evidence(
                        covered.bad[step].into(),
                        covered.all[step].into(),
                        with(expected),
                        uneven,
                    )
            });
            Fit { rate, ..best_period(nats) }
        };
        let best = RATES.map(fit_with).into_iter().max_by(|a, b| a.nats.total_cmp(&b.nats));
        let Some(best) = best.filter(|best| best.nats > 0.0) else { return Fit::default() };
        let sum =
            |steps: &Steps, fit: &Fit| f64::from(steps[fit.steps.clone()].iter().sum::<f32>());
        let counted = |fit: Fit| Fit {
            all: sum(&free.all, &fit) + sum(&covered.all, &fit),
            bad: sum(&free.bad, &fit) + sum(&covered.bad, &fit),
            ..fit
        };
        let best = counted(best);
        let by_others = self.chance * best.all + sum(&explained, &best);
        let rate = (best.bad - by_others) / (best.all - by_others).max(1.0);
        let refined = counted(fit_with(rate.clamp(RATES[0] / 2.0, RATES[3])));
        if refined.nats >= best.nats { refined } else { best }
    }
}

/// The steps with the largest sum of evidence (CUSUM, Page 1954).
fn best_period(nats: impl Iterator<Item = f64>) -> Fit {
    let mut best = Fit::default();
    let (mut start, mut sum, mut peak, mut pause, mut total, mut total_at_best) =
        (0, 0.0, 0.0, 0.0, 0.0, 0.0);
    for (step, nats) in nats.enumerate() {
        if sum <= 0.0 {
            (start, sum, peak, pause) = (step, 0.0, 0.0, 0.0);
        }
        (sum, total) = (sum + nats, total + nats);
        peak = f64::max(peak, sum);
        pause = f64::max(pause, peak - sum);
        if sum > best.nats {
            (best.steps, best.nats, best.health_in_pause) = (start..step + 1, sum, pause);
        }
        // A weaker period after the best one is a sign, too, if it would explain its pairs.
        if sum == peak && sum > 0.0 && (sum >= best.nats || sum >= MODEL.opens) {
            total_at_best = total;
        }
    }
    Fit { health: total_at_best - total, ..best }
}
