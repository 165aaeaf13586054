//! The recent attempts of one source: how many there were, and each one that went wrong.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use canary_core::{Failure, Flaw, Lost, Time};

use crate::model::{Layer, MODEL};

/// The attempts that one frame of a row reports.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FrameAttempts {
    pub(crate) from: Time,
    pub(crate) to: Time,
    /// The attempts of each pair, on average.
    pub(crate) per_pair: f64,
    pub(crate) wake_ups: WakeUps,
}

/// How often a source woke up to probe or gossip.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WakeUps {
    pub(crate) all: u32,
    /// Those that were late for lack of CPU time.
    pub(crate) late: u32,
}

/// An attempt that went wrong.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FlawedAttempt {
    /// When it ended.
    pub(crate) at: Time,
    pub(crate) target: u32,
    /// `None` if only its large packets were lost.
    pub(crate) flaw: Option<Flaw>,
    /// Whether it was answered after over a second.
    pub(crate) is_long: bool,
    /// The size of its impact, if it was slow.
    pub(crate) slowness: f32,
}

impl FlawedAttempt {
    pub(crate) fn new(at: Time, target: u32, flaw: Option<Flaw>) -> Self {
        Self { at, target, flaw, is_long: false, slowness: 0.0 }
    }

    /// The kind of its failure, if it failed.
    pub(crate) fn failure(&self) -> Option<Failure> {
        if let Some(Flaw::Failed(kind)) = self.flaw { Some(kind) } else { None }
    }

    /// The layer in which it counts.
    pub(crate) fn layer(&self) -> Layer {
        match self.flaw {
            None => Layer::Large,
            Some(Flaw::Slow { .. }) => Layer::Slow,
            Some(Flaw::Failed(_) | Flaw::Retransmitted) => Layer::Lossy,
        }
    }
}

/// The packets of one pair that were lost in a known direction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LostPackets {
    /// The time of the frame that reported them.
    pub(crate) at: Time,
    pub(crate) target: u32,
    pub(crate) lost: Lost,
}

/// The attempts of one source within the window, the oldest frame first.
#[derive(Debug, Default)]
pub(crate) struct RecentAttempts {
    /// The time and the number of attempts of each frame.
    pub(crate) spans: VecDeque<FrameAttempts>,
    pub(crate) flawed: VecDeque<FlawedAttempt>,
    /// Lost packets whose direction is known.
    pub(crate) lost: VecDeque<LostPackets>,
    /// The end of the latest frame that was dropped for lack of room.
    pub(crate) dropped_until: Time,
}

impl RecentAttempts {
    /// Adds the attempts of a frame, and drops the oldest frames beyond the limits.
    pub(crate) fn add(
        &mut self,
        frame: FrameAttempts,
        flawed: Vec<FlawedAttempt>,
        flaws_max: usize,
    ) {
        self.spans.push_back(frame);
        self.flawed.extend(flawed);
        while self.spans.len() > 1 {
            let oldest_end = self.spans[0].to;
            if self.flawed.len() > flaws_max {
                self.dropped_until = oldest_end;
            } else if frame.to.since(oldest_end) <= MODEL.window {
                break;
            }
            self.spans.pop_front();
            while self.flawed.front().is_some_and(|flawed| flawed.at <= oldest_end) {
                self.flawed.pop_front();
            }
        }
        let too_many = self.lost.len().saturating_sub(flaws_max);
        let too_old = self.lost.partition_point(|lost| frame.to.since(lost.at) > MODEL.window);
        self.lost.drain(..too_many.max(too_old));
    }

    /// The share of its wake-ups in these times that were late; `None` if it has reported none.
    /// Each frame counts the same, because a starved source wakes up less often.
    pub(crate) fn late_share(&self, times: &[Range<Time>]) -> Option<f64> {
        let mut frames = 0.0;
        let mut shares = 0.0;
        for frame in &self.spans {
            let WakeUps { all, late } = frame.wake_ups;
            if all > 0 && times.iter().any(|time| frame.to > time.start && frame.from < time.end) {
                frames += 1.0;
                shares += f64::from(late.min(all)) / f64::from(all);
            }
        }
        (frames > 0.0).then(|| shares / frames)
    }

    /// Whether an attempt to reach this target failed in the time before `now`.
    pub(crate) fn has_failed(&self, target: u32, within: Duration, now: Time) -> bool {
        let mut recent =
            self.flawed.iter().rev().take_while(|flawed| now.since(flawed.at) < within);
        recent.any(|flawed| flawed.target == target && flawed.failure().is_some())
    }

    /// Forgets a target, because another node gets its index.
    pub(crate) fn forget(&mut self, target: u32) {
        self.flawed.retain(|flawed| flawed.target != target);
        self.lost.retain(|lost| lost.target != target);
    }
}
