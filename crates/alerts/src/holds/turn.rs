//! Works out when it's this bot's turn to send a notification that the receiver still needs.

use std::time::Duration;

use canary_core::Time;

use crate::types::limits::{TURN_LENGTH, TURNS_MAX};

/// The pause after a notification that didn't reach the receiver.
const RETRIED_AFTER: Duration = Duration::from_secs(5);
/// The longest pause after a refusal. The pause doubles each time, as the settings are probably wrong.
const REFUSED_PAUSE_MAX: Duration = Duration::from_secs(600);

/// The result of sending a notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Accepted,
    /// The receiver is up, but rejected this notification.
    Refused,
    /// The receiver can't take notifications until this time.
    PausedUntil(Time),
}

/// This bot's turn to send one notification.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Turn {
    due_since: Time,
    /// The bots' turns count from this time.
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

    /// When the `rank` bots ahead of this one have had their turns, after a `delay` that applies to all.
    pub(crate) fn begins_at(&self, rank: usize, delay: Duration) -> Time {
        let first = self.since.max(self.due_since + delay);
        let turn = first + TURN_LENGTH * rank.min(TURNS_MAX) as u32;
        turn.max(self.paused_until.unwrap_or(turn))
    }

    /// Keeps the turns from starting before `until`.
    pub(crate) fn postpone(&mut self, until: Time) {
        self.since = self.since.max(until);
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.paused_until.is_some()
    }

    /// Restarts the turns, so that only one bot sends when the receiver is back.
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
