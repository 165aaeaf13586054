//! Estimates the attempts of a source that does not count them, such as a Go bot.
//!
//! Its row has only the latest state of each pair. The estimate assumes one attempt in each turn,
//! and that all attempts since the previous frame had the published result.

use std::ops::Range;
use std::time::Duration;

use canary_core::{CellNews, Failure, FailureDetail, Flaw, Row, Slower, State, Time, is_slow};
use fixedbitset::FixedBitSet;

use crate::read::attempts::FlawedAttempt;

/// The golden ratio. Its multiples are spread evenly over a turn.
const PHASE_STEP: f64 = 0.618;

/// How often the source of a row measures and publishes.
#[derive(Clone, Copy, Debug)]
pub(super) struct SourceTiming {
    pub(super) pair_interval: Duration,
    /// Results that are older than this show that the source has no time to measure.
    pub(super) behind_after: Duration,
    pub(super) publish_interval: Duration,
    /// The most attempts that went wrong that are stored for it.
    pub(super) flaws_max: usize,
    /// How often an old bot is measured, as a share of how often other nodes are.
    pub(super) old_bot_weight: f64,
    /// Whether the source is an old bot.
    pub(super) is_old_bot: bool,
    /// The index of the source.
    pub(super) source: usize,
    /// The largest age of a valid success.
    pub(super) valid_for: Duration,
    /// The same for a pair to an old bot, which is measured less often.
    pub(super) to_old_bot_valid_for: Duration,
}

/// The attempts that the new cells of a row suggest.
#[derive(Debug)]
pub(super) struct Estimate {
    /// The time of its frame.
    span: Range<Time>,
    timing: SourceTiming,
    slower: Vec<Slower>,
    pub(super) count: f64,
    pub(super) flawed: Vec<FlawedAttempt>,
}

impl Estimate {
    pub(super) fn new(row: &Row, span: Range<Time>, timing: SourceTiming) -> Self {
        let slower = row.frame().slower().unwrap_or_default();
        Self { span, timing, slower, count: 0.0, flawed: Vec::new() }
    }

    /// Reads a cell. `failed_at` is the latest known attempt of its pair, if that failed. Only the
    /// `regular` targets are measured at the usual interval.
    pub(super) fn add(
        &mut self,
        target: u32,
        news: &CellNews,
        failed_at: Option<Time>,
        regular: &FixedBitSet,
    ) {
        let is_regular = regular.contains(target as usize) && !self.timing.is_old_bot;
        // A frame repeats the attempts of earlier frames, and a patch has only changes.
        let attempts = if news.is_patch {
            0.0
        } else if is_regular {
            self.turns_in(&self.span)
        } else if news.attempted > self.span.start {
            1.0
        } else {
            0.0
        };
        self.count += attempts;
        match news.cell.state {
            State::Unknown | State::Failed(Failure::Local) => {}
            State::Failed(_) if news.note.is_some_and(FailureDetail::is_large_lost) => {}
            State::Failed(kind) => {
                // A source publishes a change at once, so the attempts in between failed, too.
                let interval = self.timing.pair_interval;
                let from = failed_at.unwrap_or(news.attempted.back(interval));
                let time = from.max(self.span.start.back(interval))..news.attempted;
                let turns = self.turns_in(&time);
                let count = if is_regular { turns } else { turns.min(1.0) };
                self.add_flaws(target, Flaw::Failed(kind), count, time);
            }
            State::Ok { .. } if news.cell.retransmissions > 0 && attempts > 0.0 => {
                let count = f64::from(news.cell.retransmissions).min(attempts.ceil());
                self.add_flaws(target, Flaw::Retransmitted, count, self.span.clone());
            }
            State::Ok { total, .. } => {
                let slower =
                    self.slower.binary_search_by_key(&news.place, |pair| pair.place as usize);
                let Ok(position) = slower else { return };
                let baseline = self.slower[position].baseline;
                if is_slow(total, baseline) {
                    let count = if is_regular && attempts > 0.0 {
                        self.whole_turns(target)
                    } else {
                        attempts
                    };
                    self.add_flaws(
                        target,
                        Flaw::Slow { total, baseline },
                        count,
                        self.span.clone(),
                    );
                }
            }
        }
    }

    fn turns_in(&self, time: &Range<Time>) -> f64 {
        time.end.since(time.start).div_duration_f64(self.timing.pair_interval)
    }

    /// How many turns of a pair end in the time of the frame. Parts of a turn add up over the
    /// frames, at another time for each pair.
    fn whole_turns(&self, target: u32) -> f64 {
        let phase = (self.timing.source + target as usize) as f64 * PHASE_STEP;
        let at_start = self.turns_in(&(Time::ZERO..self.span.start)) + phase;
        let at_end = self.turns_in(&(Time::ZERO..self.span.end)) + phase;
        at_end.floor() - at_start.floor()
    }

    /// Adds `count` attempts with a flaw, spread evenly over a time.
    fn add_flaws(&mut self, target: u32, flaw: Flaw, count: f64, time: Range<Time>) {
        let length = time.end.since(time.start);
        for number in 0..count.round() as u32 {
            let at = time.end.back(length.mul_f64(f64::from(number) / count));
            self.flawed.push(FlawedAttempt::new(at, target, Some(flaw)));
        }
    }
}
