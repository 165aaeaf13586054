//! A token bucket.

use std::time::Duration;

use crate::limits::Rate;
use crate::util::time::Time;

/// Largest debt, as the seconds that it takes to earn it back. A burst that peers requested must
/// not keep this bot from sending for long.
const DEBT_MAX_SECONDS: f64 = 2.0;

/// Limits how often something may happen: a burst, and then a rate.
#[derive(Debug)]
pub struct Bucket {
    rate: Rate,
    tokens: f64,
    filled_at: Time,
}

impl Bucket {
    /// A full bucket.
    pub fn new(rate: Rate, now: Time) -> Self {
        Self { rate, tokens: rate.burst, filled_at: now }
    }

    /// The most tokens that it holds.
    pub(crate) fn burst(&self) -> f64 {
        self.rate.burst
    }

    /// The number of available tokens.
    pub fn level(&mut self, now: Time) -> f64 {
        let gained = now.since(self.filled_at).as_secs_f64() * self.rate.per_second;
        self.filled_at = self.filled_at.max(now);
        self.tokens = (self.tokens + gained).min(self.rate.burst);
        self.tokens
    }

    /// Takes `tokens` if they are available. Returns whether they were.
    pub fn take(&mut self, tokens: f64, now: Time) -> bool {
        let there = self.level(now) >= tokens;
        if there {
            self.tokens -= tokens;
        }
        there
    }

    /// Takes `tokens`, even if that leaves a debt. Use it for data that is already on its way and
    /// cannot be refused.
    pub(crate) fn charge(&mut self, tokens: f64, now: Time) {
        self.level(now);
        self.tokens = (self.tokens - tokens).max(-DEBT_MAX_SECONDS * self.rate.per_second);
    }

    /// Gives `tokens` back.
    pub fn refund(&mut self, tokens: f64) {
        self.tokens = (self.tokens + tokens).min(self.rate.burst);
    }

    /// Time until `tokens` are available. It is rounded up to whole microseconds, the resolution of
    /// the clock, so that zero always means that they can be taken.
    pub(crate) fn wait(&mut self, tokens: f64, now: Time) -> Duration {
        let lacking = tokens - self.level(now);
        if lacking <= 0.0 {
            Duration::ZERO
        } else {
            Duration::from_micros((lacking / self.rate.per_second * 1e6).ceil() as u64)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_available_after_the_returned_wait() {
        let now = Time::from_micros(1 << 50);
        let mut bucket = Bucket::new(Rate { per_second: 50.0, burst: 1.0 }, now);
        // Rounding errors can cause this when many small gains are added.
        bucket.tokens = 1.0 - 1e-9;
        assert!(!bucket.take(1.0, now));
        let wait = bucket.wait(1.0, now);
        assert_eq!(wait, Duration::from_micros(1));
        assert!(bucket.take(1.0, now + wait) && !bucket.wait(1.0, now + wait).is_zero());
    }
}
