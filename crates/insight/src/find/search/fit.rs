//! The sequential test: when, and how often, did the attempts of a cause go wrong more than the
//! other causes and chance explain?
//!
//! In each step of the window, a cause is either active or not. While it is active, it makes a share
//! of the attempts go wrong: its *rate*. A run of active steps is an *episode*, and the end of the
//! last episode is its *last sign*. The test tries a few rates, finds the episodes with the most
//! evidence for each, and refines the best rate. Steps that contradict the cause are evidence for
//! health.

use std::ops::Range;
use std::time::Duration;

use canary_core::Time;

use crate::model::harm::Activity;
use crate::model::{MODEL, STEPS, nats};
use crate::read::block::Block;
use crate::read::counts::Steps;

/// Chance and other causes explain at most this share of the attempts, so that the evidence of a
/// good attempt stays finite.
const EXPECTED_MAX: f64 = 0.95;
/// The refined rate is at least half of the lowest one that is tried first.
const RATE_MIN: f64 = MODEL.rates[0] / 2.0;
/// It is at most the highest one, so that a single good attempt does not rule a cause out.
const RATE_MAX: f64 = MODEL.rates[MODEL.rates.len() - 1];

/// The shares of attempts that go wrong without the cause that is tested.
#[derive(Clone, Copy, Debug)]
pub(super) struct Expected {
    pub(super) by_chance: f64,
    pub(super) by_others: f64,
}

/// The evidence of one attempt for a cause, in nats.
#[derive(Clone, Copy, Debug)]
pub(super) struct AttemptWeights {
    pub(super) bad: f64,
    pub(super) good: f64,
}

impl Expected {
    /// The evidence of `bad` among `all` attempts for a further cause with this rate.
    fn nats(self, bad: f64, all: f64, rate: f64) -> f64 {
        let without = (self.by_chance + self.by_others).min(EXPECTED_MAX);
        let with = without + rate * (1.0 - without);
        // The other causes may affect these pairs more than their average pair.
        let uneven = self.by_chance + (without - self.by_chance) * MODEL.unevenness;
        nats(bad, all, with, uneven.min(with))
    }

    /// The same for a single attempt.
    pub(super) fn weights(self, rate: f64) -> AttemptWeights {
        AttemptWeights { bad: self.nats(1.0, 1.0, rate), good: self.nats(0.0, 1.0, rate) }
    }
}

/// The attempts of some pairs in each step: those that went wrong, and all.
#[derive(Clone, Debug)]
pub(super) struct StepCounts {
    pub(super) bad: Steps,
    pub(super) all: Steps,
}

impl StepCounts {
    const NONE: Self = Self { bad: [0.0; STEPS], all: [0.0; STEPS] };
}

/// The attempts of the pairs of a block: the input of the test.
#[derive(Debug)]
pub(super) struct BlockCounts {
    /// The attempts of the pairs that no other cause covers.
    pub(super) free: StepCounts,
    /// The attempts of the remaining pairs.
    pub(super) covered: StepCounts,
    /// How many attempts of the covered pairs the other causes make go wrong.
    pub(super) by_others: Steps,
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
    /// The share of attempts that it made go wrong in that time.
    pub(crate) rate: f64,
    /// The same for each step.
    pub(super) rates: Vec<f32>,
    /// The attempts in that time.
    pub(crate) all: f64,
    /// Those of them that went wrong.
    pub(crate) bad: f64,
    /// The evidence for it in nats.
    pub(crate) nats: f64,
    /// The evidence of each step, whether the cause was active in it or not.
    nats_by_step: Vec<f64>,
    /// The evidence for health since its last sign.
    health: f64,
    /// The evidence for health in the longest of its earlier pauses.
    health_in_pause: f64,
    /// Whether its last sign is about one turn old. Sources count their attempts by frame and make
    /// them in batches, so a shorter pause may be one without attempts, or one lucky batch.
    is_recent: bool,
}

impl Fit {
    /// Tests results without another cause. `chance` is the share that goes wrong by chance. In one
    /// `turn`, each source makes one attempt.
    pub(crate) fn from_counts(
        results: impl Iterator<Item = TimedCount>,
        chance: f64,
        turn: Duration,
        now: Time,
    ) -> Self {
        let step_micros = MODEL.step.as_micros() as u64;
        let mut counts = BlockCounts::NONE;
        for TimedCount { at, bad, all } in results {
            let steps_ago = (now.micros() / step_micros).saturating_sub(at.micros() / step_micros);
            let step = (STEPS - 1).saturating_sub(steps_ago as usize);
            counts.free.bad[step] += bad as f32;
            counts.free.all[step] += all as f32;
        }
        counts.fit(chance, turn)
    }

    /// The same fit with a share of its effect.
    pub(crate) fn weakened(&self, share: f64) -> Self {
        Self { rates: self.rates.iter().map(|rate| rate * share as f32).collect(), ..self.clone() }
    }

    /// A fit that is active only in those of its steps whose bits are set.
    pub(crate) fn within(&self, steps: u128) -> Self {
        Self { active: self.active & steps, ..Self::default() }
    }

    /// Whether it was active in a step.
    pub(crate) fn has(&self, step: impl Into<usize>) -> bool {
        self.active >> step.into() & 1 == 1
    }

    /// The number of steps in which it was active.
    pub(super) fn active_steps(&self) -> u32 {
        self.active.count_ones()
    }

    /// The steps from its beginning to its last sign.
    pub(crate) fn steps(&self) -> Range<usize> {
        let end = (u128::BITS - self.active.leading_zeros()) as usize;
        end.min(self.active.trailing_zeros() as usize)..end
    }

    /// The steps of its latest episode.
    pub(crate) fn latest_episode(&self) -> Range<usize> {
        let end = self.steps().end;
        let pause = (0..end).rfind(|step| !self.has(*step));
        pause.map_or(0, |step| step + 1)..end
    }

    /// When it was active.
    pub(crate) fn activity(&self) -> Activity {
        Activity {
            active: MODEL.step * self.active_steps(),
            span: MODEL.step * self.steps().len() as u32,
            episodes: (self.active & !(self.active << 1)).count_ones(),
        }
    }

    /// The sum over the steps in which it was active.
    pub(crate) fn sum(&self, steps: &[f32]) -> f64 {
        let active = steps.iter().enumerate().filter(|(step, _)| self.has(*step));
        active.map(|(_, number)| f64::from(*number)).sum()
    }

    /// Whether so many attempts went wrong that a cause with this rate cannot be the only one.
    pub(crate) fn exceeds(&self, rate: f64) -> bool {
        self.rate > rate && nats(self.bad, self.all, self.rate, rate) >= MODEL.opens
    }

    /// Whether it had more than one episode.
    pub(crate) fn has_returned(&self) -> bool {
        self.steps().len() > self.active_steps() as usize
    }

    /// Whether the cause has ended. A cause that comes and goes needs a pause that it never had.
    pub(crate) fn is_over(&self) -> bool {
        let pause = if self.quiet() < MODEL.pause_max { self.health_in_pause } else { 0.0 };
        !self.is_recent && self.health > health_to_end(pause)
    }

    /// Whether it is active now, or comes and goes and has just been active.
    pub(crate) fn goes_on(&self) -> bool {
        let is_not_contradicted = self.health < MODEL.explains / 2.0;
        if self.is_recent {
            is_not_contradicted || self.health < self.health_in_pause
        } else {
            is_not_contradicted && self.quiet() < MODEL.forgotten_after
        }
    }

    /// The evidence that it goes on now, from the attempts of at most this time.
    pub(crate) fn recent_nats(&self, time: Duration) -> f64 {
        let steps = time.div_duration_f64(MODEL.step) as usize;
        let recent = &self.nats_by_step[self.nats_by_step.len().saturating_sub(steps)..];
        recent.iter().fold(0.0, |sum, nats| f64::max(sum + nats, 0.0))
    }

    /// The time since its last sign.
    pub(crate) fn quiet(&self) -> Duration {
        MODEL.step * (STEPS - self.steps().end) as u32
    }

    /// Finds the evidence for health after the last sign and in the pauses.
    fn weigh_pauses(&mut self) {
        // The evidence of the episodes so far.
        let mut shown = 0.0;
        // The evidence of episodes after an end that were too weak to bring the cause back.
        let mut since_end = 0.0;
        let mut step = self.steps().start;
        while step < STEPS {
            let is_active = self.has(step);
            let end = (step..STEPS).find(|next| self.has(*next) != is_active).unwrap_or(STEPS);
            let nats: f64 = self.nats_by_step[step..end].iter().sum();
            // After the end of a cause, it takes as much evidence to come back as to begin.
            let was_over =
                shown >= MODEL.opens && self.health > health_to_end(self.health_in_pause);
            if is_active && (!was_over || since_end + nats >= MODEL.opens) {
                self.health_in_pause = self.health_in_pause.max(self.health);
                self.health = 0.0;
                shown += nats;
                since_end = 0.0;
            } else {
                self.health -= nats;
                since_end += (nats - MODEL.episode).max(0.0);
            }
            step = end;
        }
    }
}

/// The evidence for health with which a cause is over: clearly more than in its earlier pauses.
fn health_to_end(health_in_pause: f64) -> f64 {
    MODEL.closes.max(2.0 * health_in_pause)
}

impl BlockCounts {
    pub(super) const NONE: Self =
        Self { free: StepCounts::NONE, covered: StepCounts::NONE, by_others: [0.0; STEPS] };

    /// Finds the times and the rate with which a cause explains these attempts best. `chance` is the
    /// share that goes wrong by chance. In one `turn`, each source makes one attempt.
    pub(super) fn fit(&self, chance: f64, turn: Duration) -> Fit {
        let tried = MODEL.rates.into_iter().map(|rate| self.fit_with_rate(rate, chance));
        let best = tried.max_by(|a, b| a.nats.total_cmp(&b.nats));
        let Some(best) = best.filter(|best| best.nats > 0.0) else { return Fit::default() };
        let bad: Steps = std::array::from_fn(|step| self.free.bad[step] + self.covered.bad[step]);
        let all: Steps = std::array::from_fn(|step| self.free.all[step] + self.covered.all[step]);
        let expected: Steps =
            std::array::from_fn(|step| chance as f32 * all[step] + self.by_others[step]);

        let expected_sum = best.sum(&expected);
        let rate = (best.sum(&bad) - expected_sum) / (best.sum(&all) - expected_sum).max(1.0);
        let refined = self.fit_with_rate(rate.clamp(RATE_MIN, RATE_MAX), chance);
        let mut fit = if refined.nats >= best.nats { refined } else { best };

        // A cause begins and ends within a step, and may come in waves. So other causes must exceed
        // the rate of its own attempts in each step.
        fit.rates.reserve_exact(STEPS);
        for step in 0..STEPS {
            let usual = if fit.has(step) { fit.rate as f32 } else { 0.0 };
            let seen = (bad[step] - expected[step]) / (all[step] - expected[step]).max(1.0);
            fit.rates.push(usual.max(seen).min(1.0));
        }
        fit.is_recent = fit.quiet() <= turn + MODEL.step * 2;
        // On average, it began in the middle of its first step.
        let first = fit.steps().start;
        let before_it_began = f64::from(all[first] - bad[first]).max(0.0) / 2.0;
        fit.all = fit.sum(&all) - before_it_began;
        fit.bad = fit.sum(&bad);
        fit
    }

    /// The episodes and the evidence of a cause with a given rate.
    fn fit_with_rate(&self, rate: f64, chance: f64) -> Fit {
        let weights = Expected { by_chance: chance, by_others: 0.0 }.weights(rate);
        let mut nats_by_step = Vec::with_capacity(STEPS);
        for step in 0..STEPS {
            let bad = f64::from(self.free.bad[step]);
            let all = f64::from(self.free.all[step]);
            let of_free = bad * weights.bad + (all - bad).max(0.0) * weights.good;
            let bad = f64::from(self.covered.bad[step]);
            let all = f64::from(self.covered.all[step]);
            nats_by_step.push(if self.by_others[step] == 0.0 {
                // The weights save the logarithms.
                of_free + bad * weights.bad + (all - bad).max(0.0) * weights.good
            } else {
                let by_others = f64::from(self.by_others[step]) / all;
                of_free + Expected { by_chance: chance, by_others }.nats(bad.min(all), all, rate)
            });
        }
        let Episodes { nats, active } = Episodes::best(&nats_by_step);
        let mut fit = Fit { active, rate, nats, nats_by_step, ..Fit::default() };
        fit.weigh_pauses();
        fit
    }
}

/// A choice of the steps in which a cause is active.
#[derive(Clone, Copy)]
struct Episodes {
    /// The evidence of these steps, minus the price of each episode after the first.
    nats: f64,
    /// One bit for each step.
    active: u128,
}

impl Episodes {
    const NONE: Self = Self { nats: 0.0, active: 0 };

    /// The choice with the most evidence (Viterbi 1967).
    fn best(nats_by_step: &[f64]) -> Self {
        let mut best = Self::NONE;
        // The best of the choices that are active in the latest step.
        let mut running = Self { nats: f64::NEG_INFINITY, active: 0 };
        for (step, nats) in nats_by_step.iter().enumerate() {
            // A new episode keeps the earlier ones only if they are worth its price.
            let earlier = Self { nats: best.nats - MODEL.episode, ..best };
            let restarted = if earlier.nats > 0.0 { earlier } else { Self::NONE };
            let before = if running.nats > restarted.nats { running } else { restarted };
            running = Self { nats: before.nats + nats, active: before.active | 1 << step };
            if running.nats > best.nats {
                best = running;
            }
        }
        best
    }
}
