//! Keeps a check below the connection limit of a firewall, once its faster rate has met one.

use std::ops::Range;
use std::time::Duration;

use crate::util::time::Time;

/// `ufw limit` refuses the sixth connection of a source in 30 s. One is left for people.
const CONNECTIONS_MAX: usize = 4;
const WINDOW: Duration = Duration::from_secs(31);
/// After this time the faster rate gets another try. The refusal may have had another cause.
const LIMITED_FOR: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug, Default)]
pub(super) struct Throttle {
    /// When the latest connections leave the window, the oldest first.
    counted_until: [Time; CONNECTIONS_MAX],
    /// From the begin of the faster rate until its last connection leaves the window.
    hurried: Range<Time>,
    limited_until: Time,
}

impl Throttle {
    pub(super) fn is_limited(&self, now: Time) -> bool {
        now < self.limited_until
    }

    /// Whether a further connection stays below the limit.
    pub(super) fn has_room(&self, now: Time) -> bool {
        now >= self.counted_until[0]
    }

    /// Whether the faster rate has left no room for a connection at this time.
    pub(super) fn is_exceeded(&self, at: Time) -> bool {
        self.hurried.contains(&at) && !self.has_room(at)
    }

    /// Whether the faster rate has not yet filled a whole window.
    pub(super) fn has_just_sped_up(&self, at: Time) -> bool {
        at.since(self.hurried.start) < WINDOW
    }

    /// Notes that the next connection comes early.
    pub(super) fn hurry(&mut self, now: Time) {
        let start = if self.hurried.contains(&now) { self.hurried.start } else { now };
        self.hurried = start..now + WINDOW;
    }

    pub(super) fn count(&mut self, at: Time) {
        self.counted_until.rotate_left(1);
        self.counted_until[CONNECTIONS_MAX - 1] = at + WINDOW;
    }

    pub(super) fn limit(&mut self, now: Time) {
        self.limited_until = now + LIMITED_FOR;
    }

    /// Leaves no room for a whole window.
    pub(super) fn fill(&mut self, now: Time) {
        self.counted_until.fill(now + WINDOW);
    }
}
