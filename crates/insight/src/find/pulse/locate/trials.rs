//! Good and bad results of held connections, and their likelihood.

use crate::model::MODEL;

/// The highest share of bad results that a cause is assumed to have. No fault follows the model
/// exactly, so a few good results must not rule it out.
pub(in crate::find::pulse) const RATE_MAX: f64 = 1.0 - MODEL.misfit_max;

/// The results of one connection.
#[derive(Clone, Copy, Debug)]
pub(in crate::find::pulse) struct Trials {
    pub(in crate::find::pulse) bad: f64,
    pub(in crate::find::pulse) all: f64,
    /// The share that goes wrong without a further cause.
    pub(in crate::find::pulse) chance: f64,
}

impl Trials {
    /// No result. The connection neither supports nor contradicts a cause.
    pub(in crate::find::pulse) const NONE: Self = Self { bad: 0.0, all: 0.0, chance: 0.0 };

    pub(in crate::find::pulse) fn one_good(chance: f64) -> Self {
        Self { bad: 0.0, all: 1.0, chance }
    }

    pub(in crate::find::pulse) fn one_bad(chance: f64) -> Self {
        Self { bad: 1.0, all: 1.0, chance }
    }

    /// How many bad results chance explains.
    pub(super) fn bad_by_chance(&self) -> f64 {
        self.all * self.chance
    }

    pub(super) fn likelihood_by_chance(&self) -> f64 {
        TrialSum { bad: self.bad, all: self.all }.likelihood(self.chance)
    }
}

/// The results of several connections together.
#[derive(Clone, Copy)]
pub(super) struct TrialSum {
    pub(super) bad: f64,
    pub(super) all: f64,
}

impl TrialSum {
    pub(super) fn new<'a>(connections: impl Iterator<Item = &'a Trials>) -> Self {
        let mut sum = Self { bad: 0.0, all: 0.0 };
        for trials in connections {
            sum.bad += trials.bad;
            sum.all += trials.all;
        }
        sum
    }

    pub(super) fn without(self, part: Self) -> Self {
        Self { bad: self.bad - part.bad, all: self.all - part.all }
    }

    /// The share of bad results.
    pub(super) fn rate(self) -> f64 {
        self.bad / self.all
    }

    /// The same within the limits of the model. It is defined even without results.
    pub(super) fn limited_rate(self) -> f64 {
        (self.bad / self.all.max(1.0)).clamp(MODEL.pulse_by_chance_min, RATE_MAX)
    }

    /// The logarithm of the probability of these results, if the share `rate` goes wrong.
    pub(super) fn likelihood(self, rate: f64) -> f64 {
        let Self { bad, all } = self;
        if all > 0.0 { bad * rate.ln() + (all - bad) * (1.0 - rate).ln() } else { 0.0 }
    }
}
