//! The contents of the row of one node, read frame by frame.

use std::time::Duration;

use canary_core::{
    CellNews, FailingPorts, Failure, FailureDetail, Incarnation, Instance, LatencyCode, Lost, Row,
    Slower, State, Time, Unmeasured, Version, unmeasured,
};
use fixedbitset::FixedBitSet;

use super::{Index, UNKNOWN_NODE, attempts};
use crate::evidence::quality::{Cusum, Quality, RecentlyLost, Slow};
use crate::evidence::unsteady::{SamePorts, Unsteadiness};
use crate::limits::{ENDED_KEPT, PROPAGATION, REPEATED_WITHIN};

/// The contents of the row of one node.
#[derive(Debug, Default)]
pub(crate) struct RowData {
    succession: Option<(Incarnation, Instance)>,
    version: Version,
    /// The time of the latest frame that was read, by this bot's clock.
    pub(crate) framed_at: Time,
    /// Start of the latest attempt that it reported, by this bot's clock.
    pub(crate) attempted_at: Time,
    /// Nodes for which it has a result.
    pub(crate) known: FixedBitSet,
    /// Those of them that it reached, but had no time to measure in its latest turns.
    pub(crate) overdue: FixedBitSet,
    /// Nodes that it fails to reach, in ascending order.
    pub(crate) failing: Vec<Failing>,
    /// Nodes that only its small packets reach, in ascending order.
    pub(crate) large_lost: Vec<Failing>,
    /// Nodes that it failed to reach lately, and reaches again, in ascending order.
    pub(crate) recovered: Vec<Recovered>,
    /// None of them recovered before this time.
    first_recovered: Time,
    /// When its certificate expires.
    pub(crate) expires: Option<u64>,
    /// Nodes that it fails to reach now and then.
    pub(crate) unsteady: Unsteadiness,
    /// Packet loss by node; empty in a mesh that is too large.
    pub(crate) quality: Vec<Quality>,
    /// Pairs that lost packets in the latest frames.
    pub(crate) lost: RecentlyLost,
    /// Pairs that may be slower than usual, in ascending order; `None` if the source does not know
    /// the usual latency, or does not publish it.
    pub(crate) slow: Option<Vec<Slow>>,
    /// Whether any pair is slow, or loses packets.
    pub(crate) is_worse: bool,
    /// Frames in a row in which most cells were old.
    pub(super) behind: u8,
}

/// How often the source of a row measures and publishes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pace {
    pub(super) pair_interval: Duration,
    /// Results that are older than this show that the source has no time to measure.
    pub(super) behind_after: Duration,
    pub(super) attempts_per_frame: u8,
    /// The largest age of a valid success.
    pub(super) valid_for: Duration,
    /// The same for a pair to an old bot, which is measured less often.
    pub(super) to_old_bot_valid_for: Duration,
}

/// A pair that fails.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Failing {
    pub(crate) target: u32,
    pub(crate) kind: Failure,
    pub(crate) detail: Option<FailureDetail>,
    /// Start of the first failed attempt in a row, and when its failure was published.
    pub(crate) first: Time,
    published: Time,
    /// Start of the latest failed attempt that was published.
    pub(crate) latest: Time,
}

/// A pair that works again.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Recovered {
    pub(crate) target: u32,
    /// Start of the first attempt that was answered.
    pub(crate) at: Time,
}

impl Failing {
    /// Whether another connection was answered during the latest failed attempt.
    pub(crate) fn is_intermittent(&self) -> bool {
        self.detail == Some(FailureDetail::Intermittent)
    }

    /// How many attempts in a row failed. The source published no other state until `holds_at`.
    pub(crate) fn streak(&self, holds_at: Time, interval: Duration) -> u8 {
        let lasting = holds_at.since(self.published + PROPAGATION);
        let turns = lasting.as_secs_f64() / interval.as_secs_f64().max(0.001);
        let repeated = u8::from(lasting >= REPEATED_WITHIN);
        (turns.min(100.0) as u8).saturating_add(1 + repeated)
    }
}

fn slow_pairs(row: &Row, positions: &[u32]) -> Option<Vec<Slow>> {
    let slow = |pair: Slower| {
        let target =
            positions.get(pair.place as usize).copied().filter(|target| *target != UNKNOWN_NODE)?;
        let cusum = Cusum::published(pair.suspicion);
        Some(Slow { target, cusum, usual: pair.usual, now: None, delay: pair.delay })
    };
    let mut pairs: Vec<_> = row.frame().slower()?.into_iter().filter_map(slow).collect();
    pairs.sort_unstable_by_key(|pair| pair.target);
    Some(pairs)
}

fn same_ports(row: &Row, positions: &[u32]) -> impl Iterator<Item = (u32, SamePorts)> {
    row.failing_ports().filter_map(|FailingPorts { place: position, lasting, share }| {
        let target = positions.get(position).copied().filter(|target| *target != UNKNOWN_NODE)?;
        Some((target, SamePorts { lasting, share }))
    })
}

impl RowData {
    pub(super) fn fit(&mut self, nodes: usize, has_quality: bool) {
        self.known.grow(nodes);
        self.overdue.grow(nodes);
        if has_quality {
            self.quality.resize(nodes, Quality::default());
        } else {
            (self.quality, self.slow) = (Vec::new(), None);
            self.lost.clear();
            self.is_worse = false;
        }
    }

    /// Removes a node, because its index will be assigned to another one.
    pub(super) fn forget(&mut self, index: Index) {
        if index < self.known.len() {
            self.known.set(index, false);
            self.overdue.set(index, false);
        }
        self.failing.retain(|failing| failing.target as usize != index);
        self.large_lost.retain(|failing| failing.target as usize != index);
        self.recovered.retain(|recovered| recovered.target as usize != index);
        self.unsteady.forget(index as u32);
        self.lost.forget(index as u32);
        if let Some(quality) = self.quality.get_mut(index) {
            *quality = Quality::default();
        }
        if let Some(slow) = &mut self.slow {
            slow.retain(|slow| slow.target as usize != index);
        }
    }

    /// Reads the cells of a row that are new.
    pub(super) fn read(
        &mut self,
        row: &Row,
        succession: (Incarnation, Instance),
        positions: &[u32],
        present: &FixedBitSet,
        now: Time,
        pace: Pace,
    ) {
        let Pace { pair_interval, behind_after, attempts_per_frame, .. } = pace;
        if self.succession != Some(succession) {
            // This is a new process. Failures of the previous process may be over.
            (self.succession, self.version, self.framed_at) = (Some(succession), 0, Time::ZERO);
            self.attempted_at = Time::ZERO;
            self.failing.clear();
            self.large_lost.clear();
            self.recovered.clear();
            self.unsteady.clear();
            self.known.clear();
            self.overdue.clear();
            self.quality.fill(Quality::default());
            self.lost.clear();
            self.slow = None;
        }
        if self.version >= row.version() {
            return;
        }
        let framed_at = now.back(row.frame_age(now));
        let is_new_frame = row.frame().version() > self.version;
        let read_until = std::mem::replace(&mut self.framed_at, framed_at);
        // The first frame does not show how long a time it covers.
        let since = if read_until == Time::ZERO { framed_at } else { read_until };
        // If a frame was missed, its losses are unknown. So count at most the attempts of one
        // frame.
        let attempts = attempts(framed_at.since(since), pair_interval).min(attempts_per_frame);
        if now.since(self.first_recovered) >= ENDED_KEPT {
            self.recovered.retain(|recovered| now.since(recovered.at) < ENDED_KEPT);
            let first = self.recovered.iter().map(|recovered| recovered.at).min();
            self.first_recovered = first.unwrap_or(now);
        }
        if is_new_frame {
            // A frame has a cell for every node that its source knows.
            self.known.clear();
            self.overdue.clear();
            self.slow = slow_pairs(row, positions).filter(|_| !self.quality.is_empty());
            self.expires = row.frame().secured().map(|secured| secured.expires);
            self.unsteady.begin_frame();
            self.unsteady.set_same_ports(same_ports(row, positions), framed_at);
        }
        let (mut old, mut all) = (0, 0);
        for news in row.news(self.version) {
            let Some(target) =
                positions.get(news.place).copied().filter(|target| *target != UNKNOWN_NODE)
            else {
                continue;
            };
            // Failures do not count, except `Local`. A pair that fails is soon measured less often,
            // so its age shows nothing about the source.
            if matches!(news.cell.state, State::Ok { .. } | State::Failed(Failure::Local))
                && !news.is_patch
                && present.contains(target as usize)
            {
                all += 1;
                old += u32::from(news.cell.age() > behind_after);
            }
            // A frame repeats attempts of earlier frames. Patches are no fair sample, because they
            // contain only changes.
            let is_sample = !news.is_patch && news.attempted > read_until;
            // Old bots are measured less often.
            let attempts = if present.contains(target as usize) { attempts } else { 1 };
            self.attempted_at = self.attempted_at.max(news.attempted);
            match news.cell.state {
                // The source could not try, so this shows nothing about the path.
                State::Unknown | State::Failed(Failure::Local) => {}
                State::Failed(kind) if !news.note.is_some_and(FailureDetail::is_large_lost) => {
                    self.unsteady.see(target, Some(kind), news.attempted, pair_interval);
                    if news.note == Some(FailureDetail::Intermittent) {
                        self.unsteady.interrupt(target);
                    }
                }
                State::Ok { .. } | State::Failed(_) => {
                    self.unsteady.see(target, None, news.attempted, pair_interval);
                }
            }
            let within = if present.contains(target as usize) {
                pace.valid_for
            } else {
                pace.to_old_bot_valid_for
            };
            let is_overdue = unmeasured(news.cell.state.into(), news.cell.age(), within, true)
                == Some(Unmeasured::SourceBusy);
            if (target as usize) < self.overdue.len() {
                self.overdue.set(target as usize, is_overdue);
            }
            self.take(target, news, is_sample.then_some(attempts));
        }
        if is_new_frame {
            let known = &self.known;
            self.failing.retain(|failing| known.contains(failing.target as usize));
            self.behind = if all > 1 && old * 2 > all { self.behind.saturating_add(1) } else { 0 };
        }
        self.version = row.version();
        self.is_worse = self.quality.iter().any(Quality::is_worse)
            || self.slow.as_ref().is_some_and(|slow| !slow.is_empty());
    }

    /// Stores the latest total latency of a pair; `None` if it failed.
    fn timed(&mut self, target: u32, total: Option<LatencyCode>) {
        if let Some(slow) = &mut self.slow
            && let Ok(position) = slow.binary_search_by_key(&target, |slow| slow.target)
        {
            slow[position].now = total;
        }
    }

    fn recovered_at(&self, target: u32) -> Result<usize, usize> {
        self.recovered.binary_search_by_key(&target, |recovered| recovered.target)
    }

    /// Reads one cell. `attempts` is the number of attempts that it sums up; `None` if it is no
    /// fair sample.
    fn take(&mut self, target: u32, news: CellNews, attempts: Option<u8>) {
        let CellNews { cell, note: detail, attempted, lost, .. } = news;
        let index = target as usize;
        if index >= self.known.len() {
            return;
        }
        self.known.set(index, cell.state != State::Unknown);
        let failing = match cell.state {
            State::Failed(kind) => {
                let published = attempted + cell.age();
                Some(Failing {
                    target,
                    kind,
                    detail,
                    first: attempted,
                    published,
                    latest: attempted,
                })
            }
            State::Unknown | State::Ok { .. } => None,
        };
        // Small packets arrive, so the node is reachable, whatever else is wrong.
        let is_large = |failing: &Failing| failing.detail.is_some_and(FailureDetail::is_large_lost);
        follow(&mut self.large_lost, target, failing.filter(is_large));
        let failing = failing.filter(|failing| !is_large(failing));
        let did_fail = follow(&mut self.failing, target, failing);
        if failing.is_some() {
            if let Ok(position) = self.recovered_at(target) {
                self.recovered.remove(position);
            }
        } else if did_fail && cell.state != State::Unknown {
            let recovered = Recovered { target, at: attempted };
            self.first_recovered = self.first_recovered.min(attempted);
            match self.recovered_at(target) {
                Ok(position) => self.recovered[position] = recovered,
                Err(position) => self.recovered.insert(position, recovered),
            }
        }
        match cell.state {
            State::Unknown => {}
            State::Failed(_) => {
                if attempts.is_some() {
                    self.lost.sample(target, 0, Lost::default());
                }
                self.timed(target, None);
            }
            State::Ok { total, .. } => {
                if let (Some(quality), Some(attempts)) = (self.quality.get_mut(index), attempts) {
                    quality.sample(cell.retransmissions, attempts);
                    self.lost.sample(target, cell.retransmissions, lost);
                }
                self.timed(target, Some(total));
            }
        }
    }
}

/// Updates a list of pairs that fail in some way. Returns whether this pair was in it.
fn follow(list: &mut Vec<Failing>, target: u32, now: Option<Failing>) -> bool {
    let position = list.binary_search_by_key(&target, |failing| failing.target);
    match (now, position) {
        // The pair worked in between, so the failures are not in a row.
        (Some(now), Ok(position)) if list[position].is_intermittent() => list[position] = now,
        (Some(now), Ok(position)) => {
            let Failing { first, published, .. } = list[position];
            list[position] = Failing { first, published, ..now };
        }
        (Some(now), Err(position)) => list.insert(position, now),
        (None, Ok(position)) => drop(list.remove(position)),
        (None, Err(_)) => {}
    }
    position.is_ok()
}
