//! Counts the attempts of this bot from one frame to the next.

use std::collections::VecDeque;
use std::time::Duration;

use crate::context::members::Slot;
use crate::limits::{FLAWS_MAX, SLOW_MIN};
use crate::row::Frame;
use crate::row::section::attempts::{Attempts, Flaw};
use crate::util::time::Time;

/// The attempts that the next frame publishes.
#[derive(Debug)]
pub(crate) struct AttemptLog {
    /// When the first of them was counted, and the number of attempts before it.
    from: (Time, u32),
    count: u32,
    wake_ups: (u32, u32),
    flaws: VecDeque<LoggedFlaw>,
}

#[derive(Debug)]
struct LoggedFlaw {
    at: Time,
    /// The number of attempts up to this one.
    count: u32,
    target: Slot,
    flaw: Flaw,
    is_long: bool,
}

impl AttemptLog {
    pub(crate) fn new(now: Time) -> Self {
        Self { from: (now, 0), count: 0, wake_ups: (0, 0), flaws: VecDeque::new() }
    }

    /// Counts an attempt. If there are too many flaws, the oldest attempts are dropped whether they
    /// went wrong or not, so that the share of flaws stays right.
    pub(crate) fn add(&mut self, target: Slot, flaw: Option<Flaw>, is_long: bool, now: Time) {
        self.count = self.count.saturating_add(1);
        let count = self.count;
        self.flaws.extend(flaw.map(|flaw| LoggedFlaw { at: now, count, target, flaw, is_long }));
        if self.flaws.len() > FLAWS_MAX
            && let Some(LoggedFlaw { at, count, .. }) = self.flaws.pop_front()
        {
            self.from = (at, count);
        }
    }

    /// Counts a wake-up. It is late if an answer that took as long would count as slow.
    pub(crate) fn woke_up(&mut self, delay: Duration) {
        let (all, late) = self.wake_ups;
        self.wake_ups = (all.saturating_add(1), late.saturating_add(u32::from(delay > SLOW_MIN)));
    }

    /// Adds the attempts to a frame that is published now.
    pub(crate) fn add_to(
        self,
        frame: Frame,
        index_of: impl Fn(Slot) -> Option<u32>,
        now: Time,
    ) -> Frame {
        let Self { from, count, wake_ups, .. } = self;
        let mut flaws = Vec::new();
        let mut long = Vec::new();
        for LoggedFlaw { at, target, flaw, is_long, .. } in self.flaws {
            let Some(index) = index_of(target) else { continue };
            if is_long {
                long.push(flaws.len() as u8);
            }
            flaws.push((index, now.since(at), flaw));
        }
        let attempts = Attempts { span: now.since(from.0), count: count - from.1, wake_ups, flaws };
        frame.with_attempts(&attempts).with_long_attempts(long)
    }
}
