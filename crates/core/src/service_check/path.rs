//! The record of the path from this host to one service: its latest attempts, and its baselines.

use std::collections::VecDeque;
use std::time::Duration;

use crate::limits::{CHECK_ATTEMPTS_MAX, CHECK_LOSS_WINDOW, CHECK_RESULT_MAX};
use crate::pair::baseline::Usual;
use crate::row::cell::Failure;
use crate::row::check_path::{CheckPath, PathAttempt, PathReport, Timed};
use crate::row::latency_code::LatencyCode;
use crate::row::ping_loss::PingLoss;
use crate::util::time::Time;

/// A baseline begins with so many measurements. A pair has three times as many in that time.
const FIRST_MEASUREMENTS: usize = 5;

/// The path to one service.
#[derive(Debug, Default)]
pub(super) struct Path {
    count: u8,
    /// The attempts of the last [`CHECK_LOSS_WINDOW`], the oldest first.
    attempts: VecDeque<PathAttempt>,
    round_trip: Baseline,
    answer: Baseline,
}

/// The baseline of a pair, for a time that is measured less often.
#[derive(Debug, Default)]
struct Baseline {
    usual: Usual,
    /// The measurements until the usual time is known.
    first: Vec<Duration>,
}

impl Baseline {
    fn add(&mut self, took: Duration, at: Time) -> Timed {
        let timed = Timed { took: LatencyCode::encode(took), exceeded: self.usual.exceeded(took) };
        if self.usual.is_known() {
            self.usual.measured(took, at);
            return timed;
        }
        self.first.push(took);
        // The very first measurement also fills caches, so it is left out.
        if self.first.len() > FIRST_MEASUREMENTS {
            let first = std::mem::take(&mut self.first);
            while !self.usual.is_known() {
                first[1..].iter().for_each(|took| self.usual.measured(*took, at));
            }
        }
        timed
    }
}

impl Path {
    /// Adds a measurement that began at this time.
    pub(super) fn add(&mut self, at: Time, failure: Option<Failure>, report: PathReport) {
        self.count = self.count.wrapping_add(1);
        self.attempts.push_back(PathAttempt {
            at,
            failure,
            lost: report.lost,
            round_trip: report.round_trip.map(|took| self.round_trip.add(took, at)),
            answer: report.answer.map(|took| self.answer.add(took, at)),
        });
    }

    pub(super) fn expire(&mut self, now: Time) {
        self.attempts.retain(|attempt| now.since(attempt.at) < CHECK_LOSS_WINDOW);
    }

    /// The recent loss, if each measurement has so many round trips.
    pub(super) fn loss(&self, round_trips: u8) -> PingLoss {
        let mut loss = PingLoss::default();
        for attempt in &self.attempts {
            loss.lost += u32::from(attempt.lost);
            loss.sent += u32::from(attempt.lost);
            if attempt.failure.is_none() {
                loss.sent += u32::from(round_trips);
            }
        }
        loss
    }

    /// The part that other bots get. It covers several frames, because they may miss one.
    pub(super) fn published(&self, now: Time) -> CheckPath {
        let latest =
            self.attempts.iter().skip(self.attempts.len().saturating_sub(CHECK_ATTEMPTS_MAX));
        let recent = latest.filter(|attempt| now.since(attempt.at) < CHECK_RESULT_MAX);
        CheckPath {
            count: self.count,
            usual: self.round_trip.usual.latency().or(self.answer.usual.latency()),
            attempts: recent.copied().collect(),
        }
    }
}
