//! The sequential test: when, and how often, did the attempts of a cause go wrong more than the
//! other causes and chance explain?

use std::ops::Range;
use std::time::Duration;

use canary_core::Time;
use fixedbitset::FixedBitSet;

use crate::evidence::block::{Block, Direction};
use crate::evidence::counts::{AttemptCounts, Steps, TargetAndStep};
use crate::model::{MODEL, STEPS, evidence};

/// The explanation of the attempts without the cause that is tested.
#[derive(Debug, Default)]
pub(crate) struct Background {
    /// The share of attempts that go wrong by chance.
    pub(crate) chance: f64,
    /// By source: the targets that no other cause covers, and the remaining ones.
    pub(crate) free: Vec<FixedBitSet>,
    covered: Vec<FixedBitSet>,
    /// Other causes, each with the targets that it covers by source.
    others: Vec<(Fit, Vec<FixedBitSet>)>,
}

/// The attempts of some pairs.
#[derive(Clone, Debug)]
struct StepCounts {
    bad: Steps,
    all: Steps,
}

/// The attempts that ended at one time: those that went wrong, and all.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedCount {
    pub(crate) at: Time,
    pub(crate) bad: f64,
    pub(crate) all: f64,
}

/// The pairs of a cause, and its effect on their attempts.
#[derive(Debug)]
pub(crate) struct FittedBlock {
    pub(crate) block: Block,
    pub(crate) fit: Fit,
}

/// How well a cause explains the attempts of its pairs.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Fit {
    /// One bit for each step in which it was active.
    active: u128,
    /// The share of attempts that it made go wrong in that time, and in each step.
    pub(crate) rate: f64,
    rates: Vec<f32>,
    /// The attempts in that time, and those that went wrong.
    pub(crate) all: f64,
    pub(crate) bad: f64,
    /// The evidence for it in nats, and that of each step.
    pub(crate) nats: f64,
    by_step: Vec<f64>,
    /// The evidence for health since its last sign, and in the longest of its earlier pauses.
    health: f64,
    health_in_pause: f64,
    /// Whether its last sign is about one turn old. Sources count their attempts by frame and make
    /// them in batches, so a shorter pause may be one without attempts, or one lucky batch.
    is_recent: bool,
}

impl StepCounts {
    const NONE: Self = Self { bad: [0.0; STEPS], all: [0.0; STEPS] };
}

impl Fit {
    /// Tests results without another cause: for each time, the bad ones and all.
    pub(crate) fn from_counts(
        results: impl Iterator<Item = TimedCount>,
        chance: f64,
        turn: Duration,
        now: Time,
    ) -> Self {
        let number = |at: Time| at.micros() / MODEL.step.as_micros() as u64;
        let mut sums = StepCounts::NONE;
        for TimedCount { at, bad, all } in results {
            let age = number(now).saturating_sub(number(at)) as usize;
            let step = (STEPS - 1).saturating_sub(age);
            sums.bad[step] += bad as f32;
            sums.all[step] += all as f32;
        }
        let background = Background { chance, ..Background::default() };
        background.test(&(sums, StepCounts::NONE, [0.0; STEPS]), turn)
    }

    /// The same with a share of its effect.
    pub(crate) fn weakened(&self, share: f64) -> Self {
        Self { rates: self.rates.iter().map(|rate| rate * share as f32).collect(), ..self.clone() }
    }

    /// The same in these steps only.
    pub(crate) fn within(&self, steps: u128) -> Self {
        Self { active: self.active & steps, ..Self::default() }
    }

    pub(crate) fn has(&self, step: impl Into<usize>) -> bool {
        self.active >> step.into() & 1 == 1
    }

    /// From its beginning to its last sign.
    pub(crate) fn steps(&self) -> Range<usize> {
        let end = (u128::BITS - self.active.leading_zeros()) as usize;
        end.min(self.active.trailing_zeros() as usize)..end
    }

    /// The sum over the steps in which it was active.
    pub(crate) fn sum(&self, steps: &[f32]) -> f64 {
        let active = steps.iter().enumerate().filter(|(step, _)| self.has(*step));
        active.map(|(_, number)| f64::from(*number)).sum()
    }

    /// Whether so many attempts went wrong that a cause with this rate cannot be the only one.
    pub(crate) fn exceeds(&self, rate: f64) -> bool {
        self.rate > rate && evidence(self.bad, self.all, self.rate, rate) >= MODEL.opens
    }

    /// Whether it had more than one episode.
    pub(crate) fn has_returned(&self) -> bool {
        self.steps().len() > self.active.count_ones() as usize
    }

    /// Whether the cause has ended. A cause that comes and goes needs a pause that it never had.
    pub(crate) fn is_over(&self) -> bool {
        let pause = if self.quiet() < MODEL.pause_max { self.health_in_pause } else { 0.0 };
        !self.is_recent && self.health > MODEL.closes.max(2.0 * pause)
    }

    /// Whether it is active now, or comes and goes and has just been active.
    pub(crate) fn goes_on(&self) -> bool {
        self.health < MODEL.explains / 2.0
            && (self.is_recent || self.quiet() < MODEL.forgotten_after)
            || self.is_recent && self.health < self.health_in_pause
    }

    /// The evidence that it goes on now, from the attempts of at most this time.
    pub(crate) fn recent_nats(&self, time: Duration) -> f64 {
        let steps = self.by_step.iter().rev().take(time.div_duration_f64(MODEL.step) as usize);
        steps.rev().fold(0.0, |sum, nats| f64::max(sum + nats, 0.0))
    }

    /// The time since its last sign.
    pub(crate) fn quiet(&self) -> Duration {
        MODEL.step * (STEPS - self.steps().end) as u32
    }
}

impl Background {
    pub(crate) fn new<'c>(
        counts: &AttemptCounts<'_>,
        chance: f64,
        causes: impl Iterator<Item = (&'c Block, &'c Fit)>,
    ) -> Self {
        let (mut free, mut others) = (counts.measured.clone(), Vec::new());
        for (block, fit) in causes {
            let mut covered = vec![FixedBitSet::new(); free.len()];
            for Direction { from, to } in block.directions() {
                for source in from.ones() {
                    covered[source] = to & &counts.measured[source];
                    free[source].difference_with(to);
                }
            }
            others.push((fit.clone(), covered));
        }
        let covered = counts.measured.iter().zip(&free).map(|(all, free)| all ^ free).collect();
        Self { chance, free, covered, others }
    }

    /// The share of attempts that each other cause makes go wrong in the time of `fit`, with its
    /// targets by source. The worst comes first, and the free pairs last.
    pub(crate) fn during(&self, fit: &Fit) -> Vec<(f64, &[FixedBitSet])> {
        let steps = f64::from(fit.active.count_ones().max(1));
        let others = self
            .others
            .iter()
            .map(|(other, targets)| (fit.sum(&other.rates) / steps, &targets[..]));
        let mut classes: Vec<_> = others.chain([(0.0, &self.free[..])]).collect();
        classes.sort_by(|(a, _), (b, _)| b.total_cmp(a));
        classes
    }

    /// The evidence of `bad` among `all` attempts for a cause with this rate, if other causes make
    /// the share `explained` of them go wrong.
    pub(crate) fn evidence(&self, bad: f64, all: f64, rate: f64, explained: f64) -> f64 {
        let expected = (self.chance + explained).min(0.95);
        let with = expected + rate * (1.0 - expected);
        let uneven = self.chance + (expected - self.chance) * MODEL.unevenness;
        evidence(bad, all, with, uneven.min(with))
    }

    /// Sums up the attempts of a block: those of free pairs, and those of pairs that other causes
    /// cover. Also returns how many of the latter these causes make go wrong.
    fn sums(&self, counts: &AttemptCounts<'_>, block: &Block) -> (StepCounts, StepCounts, Steps) {
        let (mut free, mut covered, mut explained) =
            (StepCounts::NONE, StepCounts::NONE, [0.0; STEPS]);
        let mut untimed = [[0.0; STEPS]; 2];
        let mut of_others = vec![[0.0; STEPS]; self.others.len()];
        for Direction { from, to } in block.directions() {
            for source in from.intersection(&counts.evidence.witnesses) {
                counts.add_attempts(&mut free.all, source, to, &self.free[source]);
                counts.add_attempts(&mut covered.all, source, to, &self.covered[source]);
                for (sums, (_, targets)) in of_others.iter_mut().zip(&self.others) {
                    counts.add_attempts(sums, source, to, &targets[source]);
                }
                let [free_untimed, covered_untimed] = &mut untimed;
                for (attempts, [free, covered]) in [
                    (&counts.bad, [&mut free.bad, &mut covered.bad]),
                    (&counts.untimed, [free_untimed, covered_untimed]),
                ] {
                    for TargetAndStep { target, step } in
                        attempts[source].iter().filter(|one| to.contains(one.target as usize))
                    {
                        let is_free = self.free[source].contains(*target as usize);
                        (if is_free { &mut *free } else { &mut *covered })[usize::from(*step)] +=
                            1.0;
                    }
                }
            }
        }
        for (step, explained) in explained.iter_mut().enumerate() {
            let before = covered.all[step];
            let others = of_others.iter().zip(&self.others);
            *explained =
                others.filter_map(|(all, (fit, _))| Some(all[step] * fit.rates.get(step)?)).sum();
            for (sums, untimed) in [&mut free, &mut covered].into_iter().zip(&untimed) {
                sums.all[step] =
                    (sums.all[step] - untimed[step]).max(sums.bad[step].min(sums.all[step]));
            }
            *explained *= covered.all[step] / before.max(f32::EPSILON);
        }
        (free, covered, explained)
    }

    /// The share of attempts that went wrong in free pairs, and in all pairs before the first cause
    /// began. Without such attempts, it is the highest one of a healthy mesh.
    pub(crate) fn observed_chance(&self, counts: &AttemptCounts<'_>) -> f64 {
        let (free, covered, _) = self.sums(counts, &Block::across(&[], &counts.evidence.all));
        let began = self.others.iter().map(|(fit, _)| fit.steps().start).min().unwrap_or(STEPS);
        let [bad, all] = [(free.bad, covered.bad), (free.all, covered.all)]
            .map(|(free, covered)| f64::from(free.iter().chain(&covered[..began]).sum::<f32>()));
        ((bad + 1.0) / (all + 1.0 / MODEL.healthy_max)).clamp(MODEL.healthy_min, MODEL.healthy_max)
    }

    /// Finds the times and the rate with which a cause of these pairs explains the attempts best.
    pub(crate) fn fit(&self, counts: &AttemptCounts<'_>, block: &Block) -> Fit {
        self.test(&self.sums(counts, block), counts.evidence.matrix.pair_interval())
    }

    /// The same for attempts that are summed up. In one `turn`, each source makes one.
    fn test(
        &self,
        (free, covered, explained): &(StepCounts, StepCounts, Steps),
        turn: Duration,
    ) -> Fit {
        let fit_with = |rate: f64| {
            let [of_bad, of_good] = [1.0, 0.0].map(|bad| self.evidence(bad, 1.0, rate, 0.0));
            let nats = std::array::from_fn(|step| {
                let (bad, all) = (f64::from(free.bad[step]), f64::from(free.all[step]));
                let of_free = bad * of_bad + (all - bad).max(0.0) * of_good;
                let (bad, all) = (f64::from(covered.bad[step]), f64::from(covered.all[step]));
                if explained[step] == 0.0 {
                    return of_free + bad * of_bad + (all - bad).max(0.0) * of_good;
                }
                of_free + self.evidence(bad.min(all), all, rate, f64::from(explained[step]) / all)
            });
            Fit { rate, ..episodes(&nats) }
        };
        let best = MODEL.rates.map(fit_with).into_iter().max_by(|a, b| a.nats.total_cmp(&b.nats));
        let Some(best) = best.filter(|best| best.nats > 0.0) else { return Fit::default() };
        let bad: Steps = std::array::from_fn(|step| free.bad[step] + covered.bad[step]);
        let all: Steps = std::array::from_fn(|step| free.all[step] + covered.all[step]);
        let by_others: Steps =
            std::array::from_fn(|step| self.chance as f32 * all[step] + explained[step]);
        let [sum_bad, sum_all, others] = [&bad, &all, &by_others].map(|steps| best.sum(steps));
        let rate = (sum_bad - others) / (sum_all - others).max(1.0);
        let refined = fit_with(rate.clamp(MODEL.rates[0] / 2.0, MODEL.rates[3]));
        let best = if refined.nats >= best.nats { refined } else { best };
        // A cause begins and ends within a step, and may come in waves. So other causes must exceed
        // the rate of its own attempts in each step.
        let rate_in = |step: usize| {
            let usual = if best.has(step) { best.rate as f32 } else { 0.0 };
            let seen = (bad[step] - by_others[step]) / (all[step] - by_others[step]).max(1.0);
            usual.max(seen).min(1.0)
        };
        let rates = (0..STEPS).map(rate_in).collect();
        let is_recent = best.quiet() <= turn + MODEL.step * 2;
        // On average, it began in the middle of its first step.
        let first = best.steps().start;
        let before = f64::from(all[first] - bad[first]).max(0.0) / 2.0;
        Fit { all: best.sum(&all) - before, bad: best.sum(&bad), rates, is_recent, ..best }
    }
}

/// The steps with the largest sum of evidence, if each further episode has a price (Viterbi 1967).
fn episodes(nats: &[f64; STEPS]) -> Fit {
    // The best sum and its steps, if the cause is active in the latest step and if it is not.
    let (mut on, mut off) = ((f64::NEG_INFINITY, 0_u128), (0.0, 0_u128));
    for (step, nats) in nats.iter().enumerate() {
        let begins = f64::max(off.0 - MODEL.episode, 0.0);
        let begins = (begins, if begins > 0.0 { off.1 } else { 0 });
        let before = if on.0 > begins.0 { on } else { begins };
        on = (before.0 + nats, before.1 | 1 << step);
        off = if on.0 > off.0 { on } else { off };
    }
    let mut fit = Fit { nats: off.0, active: off.1, by_step: nats.to_vec(), ..Fit::default() };
    let (mut step, mut shown, mut again) = (fit.steps().start, 0.0, 0.0);
    while step < STEPS {
        let is_active = fit.has(step);
        let end = (step..STEPS).find(|next| fit.has(*next) != is_active).unwrap_or(STEPS);
        let sum: f64 = nats[step..end].iter().sum();
        // After the end of a cause, it takes as much evidence to come back as to begin.
        let was_over =
            shown >= MODEL.opens && fit.health > MODEL.closes.max(2.0 * fit.health_in_pause);
        if is_active && (!was_over || again + sum >= MODEL.opens) {
            fit.health_in_pause = fit.health_in_pause.max(std::mem::take(&mut fit.health));
            (shown, again) = (shown + sum, 0.0);
        } else {
            fit.health -= sum;
            again += (sum - MODEL.episode).max(0.0);
        }
        step = end;
    }
    fit
}
