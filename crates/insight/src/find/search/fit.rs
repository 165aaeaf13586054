//! The sequential test: when, and how often, did the attempts of a cause go wrong more than the
//! other causes and chance explain?
//!
//! In each step of the window, a cause is either active or not. While it is active, it makes a share
//! of the attempts go wrong: its *rate*. A run of active steps is an *episode*, and the end of the
//! last episode is its *last sign*. The test tries a few rates, finds the episodes with the most
//! evidence for each, and refines the best rate. Steps that contradict the cause are evidence for
//! health.

mod episodes;

use std::ops::Range;
use std::time::Duration;

use canary_core::Time;

use self::episodes::{Episodes, end_of_run, runs, sum_of_steps};
use crate::model::impact::Activity;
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
    /// Whether there is any covered pair.
    pub(super) has_covered: bool,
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
        sum_of_steps(steps, self.active)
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
            let end = end_of_run(self.active, step);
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
    pub(super) const NONE: Self = Self {
        free: StepCounts::NONE,
        covered: StepCounts::NONE,
        by_others: [0.0; STEPS],
        has_covered: false,
    };

    /// Finds the times and the rate with which a cause explains these attempts best. `chance` is the
    /// share that goes wrong by chance. In one `turn`, each source makes one attempt.
    pub(super) fn fit(&self, chance: f64, turn: Duration) -> Fit {
        let test = RateTest::new(self, chance);
        let mut best = test.try_rate(MODEL.rates[0]);
        for rate in &MODEL.rates[1..] {
            let tried = test.try_rate(*rate);
            if tried.episodes.nats >= best.episodes.nats {
                best = tried;
            }
        }
        if best.episodes.nats <= 0.0 {
            return Fit::default();
        }
        let bad: Steps = std::array::from_fn(|step| self.free.bad[step] + self.covered.bad[step]);
        let all: Steps = std::array::from_fn(|step| self.free.all[step] + self.covered.all[step]);
        let expected: Steps =
            std::array::from_fn(|step| chance as f32 * all[step] + self.by_others[step]);

        let active = best.episodes.active;
        let expected_sum = sum_of_steps(&expected, active);
        let rate = (sum_of_steps(&bad, active) - expected_sum)
            / (sum_of_steps(&all, active) - expected_sum).max(1.0);
        let refined = test.try_rate(rate.clamp(RATE_MIN, RATE_MAX));
        let chosen = if refined.episodes.nats >= best.episodes.nats { &refined } else { &best };
        let mut fit = chosen.to_fit();

        // A cause begins and ends within a step, and may come in waves. So other causes must exceed
        // the rate of its own attempts in each step.
        let mut baseline = [0.0; STEPS];
        for episode in runs(fit.active) {
            baseline[episode].fill(fit.rate as f32);
        }
        fit.rates = vec![0.0; STEPS];
        for step in 0..STEPS {
            let seen = (bad[step] - expected[step]) / (all[step] - expected[step]).max(1.0);
            fit.rates[step] = baseline[step].max(seen).min(1.0);
        }
        fit.is_recent = fit.quiet() <= turn + MODEL.step * 2;
        // On average, it began in the middle of its first step.
        let first = fit.steps().start;
        let before_it_began = f64::from(all[first] - bad[first]).max(0.0) / 2.0;
        fit.all = fit.sum(&all) - before_it_began;
        fit.bad = fit.sum(&bad);
        fit
    }
}

/// The counts of a block in the form that each tried rate needs.
struct RateTest {
    chance: f64,
    free: Outcomes,
    /// The covered pairs, in the steps in which no other cause is active.
    undisturbed: Option<Outcomes>,
    /// The same in the remaining steps.
    disturbed: Vec<DisturbedStep>,
}

/// The bad and the good attempts in each step.
struct Outcomes {
    bad: [f64; STEPS],
    good: [f64; STEPS],
}

struct DisturbedStep {
    step: usize,
    expected: Expected,
    bad: f64,
    all: f64,
}

impl Outcomes {
    fn new(counts: &StepCounts) -> Self {
        let mut outcomes = Self { bad: [0.0; STEPS], good: [0.0; STEPS] };
        for step in 0..STEPS {
            outcomes.bad[step] = f64::from(counts.bad[step]);
            outcomes.good[step] = (f64::from(counts.all[step]) - outcomes.bad[step]).max(0.0);
        }
        outcomes
    }

    fn add_to(&self, nats_by_step: &mut [f64; STEPS], weights: AttemptWeights) {
        for (step, nats) in nats_by_step.iter_mut().enumerate() {
            *nats += self.bad[step] * weights.bad;
            *nats += self.good[step] * weights.good;
        }
    }
}

impl RateTest {
    fn new(counts: &BlockCounts, chance: f64) -> Self {
        let free = Outcomes::new(&counts.free);
        let mut test = Self { chance, free, undisturbed: None, disturbed: Vec::new() };
        if !counts.has_covered {
            return test;
        }
        let undisturbed = test.undisturbed.insert(Outcomes::new(&counts.covered));
        test.disturbed.reserve(STEPS);
        for step in (0..STEPS).filter(|step| counts.by_others[*step] != 0.0) {
            let all = f64::from(counts.covered.all[step]);
            let by_others = f64::from(counts.by_others[step]) / all;
            let expected = Expected { by_chance: chance, by_others };
            let bad = undisturbed.bad[step].min(all);
            test.disturbed.push(DisturbedStep { step, expected, bad, all });
            undisturbed.bad[step] = 0.0;
            undisturbed.good[step] = 0.0;
        }
        test
    }

    /// The episodes and the evidence of a cause with a given rate.
    fn try_rate(&self, rate: f64) -> TriedRate {
        // The weights save the logarithms.
        let weights = Expected { by_chance: self.chance, by_others: 0.0 }.weights(rate);
        let mut nats_by_step = [0.0; STEPS];
        self.free.add_to(&mut nats_by_step, weights);
        if let Some(undisturbed) = &self.undisturbed {
            undisturbed.add_to(&mut nats_by_step, weights);
        }
        for DisturbedStep { step, expected, bad, all } in &self.disturbed {
            nats_by_step[*step] += expected.nats(*bad, *all, rate);
        }
        TriedRate { rate, episodes: Episodes::best(&nats_by_step), nats_by_step }
    }
}

/// The evidence for a cause with one rate.
struct TriedRate {
    rate: f64,
    nats_by_step: [f64; STEPS],
    episodes: Episodes,
}

impl TriedRate {
    fn to_fit(&self) -> Fit {
        let Episodes { nats, active } = self.episodes;
        let nats_by_step = self.nats_by_step.to_vec();
        let mut fit = Fit { active, rate: self.rate, nats, nats_by_step, ..Fit::default() };
        fit.weigh_pauses();
        fit
    }
}
