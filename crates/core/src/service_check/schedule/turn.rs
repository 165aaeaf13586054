//! The turns of a bot that otherwise leaves a check to others. They find a firewall that only blocks
//! this host.
//!
//! A turn is only published if it fails twice in a row. Single samples from changing hosts would say
//! little about loss or latency, and would blur what the regular checkers measure.

use std::time::Duration;

use crate::limits::CHECK_REPEAT;
use crate::util::time::Time;

/// The regular checkers pause this much longer, which frees a sixth of their rate.
pub(super) const STRETCH: f64 = 1.2;
/// That sixth of three checkers' rate is one attempt in this many normal pauses.
pub(super) const PAUSES_PER_TURN: u32 = 2;

#[derive(Debug)]
pub(super) struct Turn {
    /// The time in which every bot that takes turns has one.
    round: Duration,
    due: Time,
    /// When the attempt began that the next one has to confirm.
    failed_at: Option<Time>,
}

impl Turn {
    /// `place` is a hash of the bot and the check, so that bots that start together don't take their
    /// turns together.
    pub(super) fn new(round: Duration, place: u16, now: Time) -> Self {
        let wait = round.mul_f64(f64::from(place) / f64::from(u16::MAX));
        Self { round, due: now + wait, failed_at: None }
    }

    /// Keeps this bot's place in the round while bots come and go.
    pub(super) fn resize(&mut self, round: Duration, now: Time) {
        if round != self.round && self.failed_at.is_none() {
            self.due = now + round.mul_f64(self.due.since(now).div_duration_f64(self.round));
        }
        self.round = round;
    }

    pub(super) fn is_due(&self, now: Time) -> bool {
        now >= self.due
    }

    /// Handles the end of an attempt. If it confirms a failure, returns when that began.
    pub(super) fn end(&mut self, has_failed: bool, ordered_at: Time, now: Time) -> Option<Time> {
        let failed_before = self.failed_at.take();
        if has_failed && failed_before.is_none() {
            self.failed_at = Some(ordered_at);
            self.due = now + CHECK_REPEAT;
            return None;
        }
        self.due = ordered_at + self.round;
        failed_before.filter(|_| has_failed)
    }
}
