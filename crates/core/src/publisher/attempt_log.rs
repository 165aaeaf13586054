//! Counts the attempts of this bot from one frame to the next.

use std::collections::VecDeque;
use std::time::Duration;

use crate::context::members::Slot;
use crate::limits::{FLAWS_MAX, SLOW_MIN};
use crate::row::section::attempts::{Attempts, Flaw};
use crate::util::time::Time;

/// The attempts that the next frame publishes.
#[derive(Debug)]
pub(crate) struct AttemptLog {
    /// When the first of them was counted, and the number of attempts before it.
    from: (Time, u32),
    count: u32,
    wake_ups: (u32, u32),
    /// Each with its time, and the count of attempts then.
    flaws: VecDeque<(Time, u32, Slot, Flaw)>,
}

impl AttemptLog {
    pub(crate) fn new(now: Time) -> Self {
        Self { from: (now, 0), count: 0, wake_ups: (0, 0), flaws: VecDeque::new() }
    }

    /// Counts an attempt. If there are too many flaws, the oldest attempts are dropped whether they
    /// went wrong or not, so that the share of flaws stays right.
    pub(crate) fn add(&mut self, slot: Slot, flaw: Option<Flaw>, now: Time) {
        self.count = self.count.saturating_add(1);
        self.flaws.extend(flaw.map(|flaw| (now, self.count, slot, flaw)));
        if self.flaws.len() > FLAWS_MAX
            && let Some((at, count, ..)) = self.flaws.pop_front()
        {
            self.from = (at, count);
        }
    }

    /// Counts a wake-up. It is late if an answer that took as long would count as slow.
    pub(crate) fn woke_up(&mut self, delay: Duration) {
        let (all, late) = self.wake_ups;
        self.wake_ups = (all.saturating_add(1), late.saturating_add(u32::from(delay > SLOW_MIN)));
    }

    /// The attempts for a frame that is published now.
    pub(crate) fn end(self, index_of: impl Fn(Slot) -> Option<u32>, now: Time) -> Attempts {
        let Self { from, count, wake_ups, flaws } = self;
        let flaw = |(at, _, slot, flaw)| Some((index_of(slot)?, now.since(at), flaw));
        let flaws = flaws.into_iter().filter_map(flaw).collect();
        Attempts { span: now.since(from.0), count: count - from.1, wake_ups, flaws }
    }
}
