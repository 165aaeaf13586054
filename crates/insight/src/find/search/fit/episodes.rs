//! Chooses the steps in which a cause was active. A set of steps has one bit for each.

use std::ops::Range;

use crate::model::{MODEL, STEPS};

/// A choice of the steps in which a cause is active.
#[derive(Clone, Copy)]
pub(super) struct Episodes {
    /// The evidence of these steps, minus the price of each episode after the first.
    pub(super) nats: f64,
    /// One bit for each step.
    pub(super) active: u128,
}

impl Episodes {
    const NONE: Self = Self { nats: 0.0, active: 0 };

    /// The choice with the most evidence (Viterbi 1967).
    pub(super) fn best(nats_by_step: &[f64]) -> Self {
        let mut best = Self::NONE;
        let mut step = 0;
        // An episode begins only in a step with evidence for the cause.
        while let Some(skipped) = nats_by_step[step..].iter().position(|nats| *nats > 0.0) {
            step = best.add_episode(nats_by_step, step + skipped);
        }
        best
    }

    /// Follows an episode from its first step, and takes it if that gives more evidence. Returns the
    /// step from which a new episode is as good as this one.
    fn add_episode(&mut self, nats_by_step: &[f64], first: usize) -> usize {
        // A new episode keeps the earlier ones only if they are worth its price.
        let earlier = Self { nats: self.nats - MODEL.episode, ..*self };
        let earlier = if earlier.nats > 0.0 { earlier } else { Self::NONE };
        let mut running = earlier.nats;
        let mut best_end = None;
        let mut end = first;
        for nats in &nats_by_step[first..] {
            running += nats;
            end += 1;
            if running > self.nats {
                self.nats = running;
                best_end = Some(end);
            } else if running <= 0.0 || running <= self.nats - MODEL.episode {
                break;
            }
        }
        if let Some(best_end) = best_end {
            self.active = earlier.active | ((1 << best_end) - (1 << first));
        }
        end
    }
}

/// The first step after this one whose bit differs from that of this one.
pub(super) fn end_of_run(bits: u128, step: usize) -> usize {
    let rest = bits >> step;
    let length = if rest & 1 == 1 { rest.trailing_ones() } else { rest.trailing_zeros() };
    (step + length as usize).min(STEPS)
}

/// The runs of steps whose bits are set, the oldest first.
pub(super) fn runs(mut bits: u128) -> impl Iterator<Item = Range<usize>> {
    std::iter::from_fn(move || {
        let start = bits.trailing_zeros() as usize;
        if start >= STEPS {
            return None;
        }
        let end = end_of_run(bits, start);
        bits = bits >> end << end;
        Some(start..end)
    })
}

/// The sum over the steps whose bits are set.
pub(super) fn sum_of_steps(steps: &[f32], bits: u128) -> f64 {
    let numbers = runs(bits).flat_map(|run| steps.get(run).unwrap_or_default());
    numbers.map(|number| f64::from(*number)).sum()
}
