//! The wait of this bot before it sends a message that the receiver lacks.

use std::time::Duration;

use canary_core::Time;

use crate::types::limits::{TURN_LENGTH, TURNS_MAX};

/// The pause after a message that the receiver did not get.
const RETRIED_AFTER: Duration = Duration::from_secs(5);
/// The longest pause after one that it refused. It doubles each time: the settings are probably wrong.
const REFUSED_PAUSE_MAX: Duration = Duration::from_secs(600);

/// The result of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Accepted,
    /// The receiver works, and does not accept this message.
    Refused,
    /// The receiver cannot get messages before this time.
    PausedUntil(Time),
}

/// One message that the receiver lacks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Turn {
    due_since: Time,
    /// The turns of the bots count from this time.
    since: Time,
    paused_until: Option<Time>,
    refusals: u32,
}

impl Turn {
    pub(crate) fn new(since: Time) -> Self {
        Self { due_since: since, since, paused_until: None, refusals: 0 }
    }

    pub(crate) fn due_since(&self) -> Time {
        self.due_since
    }

    /// When the `rank` bots before this one have had their turns, after a `delay` for all.
    pub(crate) fn begins_at(&self, rank: usize, delay: Duration) -> Time {
        let first = self.since.max(self.due_since + delay);
        let turn = first + TURN_LENGTH * rank.min(TURNS_MAX) as u32;
        turn.max(self.paused_until.unwrap_or(turn))
    }

    /// Lets the turns begin no sooner than this.
    pub(crate) fn postpone(&mut self, until: Time) {
        self.since = self.since.max(until);
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.paused_until.is_some()
    }

    /// The turns begin again, so only one bot sends when the receiver is back.
    pub(crate) fn fail(&mut self, outcome: Outcome, now: Time) {
        if let Outcome::PausedUntil(until) = outcome {
            self.since = until;
            self.paused_until = Some(until + RETRIED_AFTER);
            return;
        }
        self.refusals = (self.refusals + 1).min(16);
        self.since = now;
        self.paused_until =
            Some(now + (RETRIED_AFTER * (1 << self.refusals)).min(REFUSED_PAUSE_MAX));
    }
}
