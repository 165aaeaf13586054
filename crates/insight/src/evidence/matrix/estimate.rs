//! Estimates the attempts of a source that does not count them: a released bot, or an old one.

use std::ops::Range;
use std::time::Duration;

use canary_core::{CellNews, Failure, FailureDetail, Flaw, Row, Slower, State, Time, is_slow};

use crate::evidence::attempts::FlawedAttempt;

/// How often the source of a row measures and publishes.
#[derive(Clone, Copy, Debug)]
pub(super) struct SourceTiming {
    pub(super) pair_interval: Duration,
    /// Results that are older than this show that the source has no time to measure.
    pub(super) behind_after: Duration,
    pub(super) publish_interval: Duration,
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
    pace: SourceTiming,
    slower: Vec<Slower>,
    pub(super) count: f64,
    pub(super) flawed: Vec<FlawedAttempt>,
}

impl Estimate {
    pub(super) fn new(row: &Row, span: Range<Time>, pace: SourceTiming) -> Self {
        let slower = row.frame().slower().unwrap_or_default();
        Self { span, pace, slower, count: 0.0, flawed: Vec::new() }
    }

    /// Reads a cell. `failed_at` is the latest known attempt of its pair, if that failed. Only
    /// pairs that are `regular` are measured at the usual interval.
    pub(super) fn add(
        &mut self,
        target: u32,
        news: &CellNews,
        failed_at: Option<Time>,
        is_regular: bool,
    ) {
        let interval = self.pace.pair_interval;
        let is_regular = is_regular && !self.pace.is_old_bot;
        let length = self.span.end.since(self.span.start);
        // A frame repeats the attempts of earlier frames, and a patch has only changes.
        let attempts = match news.is_patch {
            false if is_regular => length.div_duration_f64(interval),
            false if news.attempted > self.span.start => 1.0,
            _ => 0.0,
        };
        self.count += attempts;
        let mut add = |flaw: Flaw, count: f64, from: Time, to: Time| {
            let at = |number: u32| to.back(to.since(from).mul_f64(f64::from(number) / count));
            self.flawed.extend((0..count.round() as u32).map(|number| FlawedAttempt {
                at: at(number),
                target,
                flaw: Some(flaw),
            }));
        };
        match news.cell.state {
            State::Unknown | State::Failed(Failure::Local) => {}
            State::Failed(_) if news.note.is_some_and(FailureDetail::is_large_lost) => {}
            State::Failed(kind) => {
                // A source publishes a change at once, so the attempts in between failed, too.
                let from = failed_at
                    .unwrap_or(news.attempted.back(interval))
                    .max(self.span.start.back(interval));
                let turns = news.attempted.since(from).div_duration_f64(interval);
                add(
                    Flaw::Failed(kind),
                    if is_regular { turns } else { turns.min(1.0) },
                    from,
                    news.attempted,
                );
            }
            State::Ok { total, .. } => {
                let (from, to) = (self.span.start, self.span.end);
                let slower =
                    self.slower.binary_search_by_key(&news.place, |pair| pair.place as usize);
                let usual = slower.ok().map(|position| self.slower[position].usual);
                match usual.filter(|usual| is_slow(total, *usual)) {
                    _ if news.cell.retransmissions > 0 && attempts > 0.0 => {
                        add(
                            Flaw::Retransmitted,
                            f64::from(news.cell.retransmissions).min(attempts.ceil()),
                            from,
                            to,
                        );
                    }
                    Some(usual) => {
                        // Parts of an attempt add up over the frames, at another time for each pair.
                        let phase = (self.pace.source + target as usize) as f64 * 0.618;
                        let turns = |at: Time| {
                            (at.since(Time::ZERO).div_duration_f64(interval) + phase).floor()
                        };
                        let whole = if is_regular && attempts > 0.0 {
                            turns(to) - turns(from)
                        } else {
                            attempts
                        };
                        add(Flaw::Slow { total, usual }, whole, from, to);
                    }
                    None => {}
                }
            }
        }
    }
}
