//! The contents of the row of one node, read frame by frame.

use std::ops::Range;
use std::time::Duration;

use canary_core::limits::LARGE_EVERY_LOST;
use canary_core::{
    CellNews, DatedTrace, Delay, FailingPorts, Failure, FailureDetail, Flaw, Incarnation, Instance,
    Lost, NodeName, PortShare, Row, State, Time, TraceEnd, Unmeasured, Version, unmeasured,
};
use fixedbitset::FixedBitSet;

use super::estimate::{Estimate, SourceTiming};
use super::{Index, UNKNOWN_NODE};
use crate::evidence::attempts::{FlawedAttempt, FrameAttempts, LostPackets, RecentAttempts};
use crate::limits::{ENDED_KEPT, PROPAGATION, REPEATED_WITHIN};
use crate::model::{Layer, MODEL};

/// A source counts as if it measured at most this many times as often as this bot, so that one row
/// cannot outweigh all others.
const PACE_MAX: f64 = 16.0;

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
    pub(crate) failing: Vec<FailingPair>,
    /// Nodes that only its small packets reach, in ascending order.
    pub(crate) large_lost: Vec<FailingPair>,
    /// Nodes that it failed to reach lately, and reaches again, in ascending order.
    pub(crate) recovered: Vec<RecoveredPair>,
    /// Nodes that refused it and answer again, with the period. The matrix empties this list.
    pub(super) ended_refusals: Vec<(Index, Range<Time>)>,
    /// No node of `recovered` recovered before this time.
    first_recovered: Time,
    /// When its certificate expires.
    pub(crate) expires: Option<u64>,
    /// The same for the certificates of its peers, if it has none of its own.
    pub(crate) presented: Option<Vec<PresentedCertificate>>,
    /// Whether its release counts its attempts, and tells its own certificate from those of peers.
    pub(crate) counts_attempts: bool,
    pub(crate) attempts: RecentAttempts,
    /// Attempts that went wrong since the latest frame.
    unframed: Vec<FlawedAttempt>,
    /// Nodes to which the same source ports fail every time, and for how long they have.
    pub(crate) same_ports: Vec<SamePorts>,
    /// Nodes to which its traces are refused, and whether a firewall reported that. A host without a
    /// bot sends no such report.
    pub(crate) refusals: Vec<(NodeName, bool)>,
    /// Nodes to which it is much slower than usual, and how much longer each way takes.
    pub(crate) delays: Vec<SlowPair>,
    /// Frames in a row in which most cells were old.
    behind: u8,
}

/// A pair that fails.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FailingPair {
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
pub(crate) struct RecoveredPair {
    pub(crate) target: u32,
    /// Start of the first attempt that was answered.
    pub(crate) at: Time,
}

/// A pair that failed in its latest turns although its target answers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Flicker {
    pub(crate) target: Index,
    /// When it recovered, or when its latest attempt failed.
    pub(crate) at: Time,
}

/// A pair in which the same source ports fail every time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SamePorts {
    pub(crate) target: u32,
    /// For how long they have failed.
    pub(crate) lasting: Duration,
    pub(crate) share: PortShare,
}

/// A pair that is much slower than usual.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SlowPair {
    pub(crate) target: u32,
    /// How much longer each direction takes, if that is known.
    pub(crate) delay: Option<Delay>,
}

/// The certificate that a peer presented.
#[derive(Clone, Debug)]
pub(crate) struct PresentedCertificate {
    pub(crate) name: NodeName,
    pub(crate) expires: u64,
}

impl FailingPair {
    /// Whether another connection was answered during the latest failed attempt.
    pub(crate) fn is_intermittent(&self) -> bool {
        self.detail == Some(FailureDetail::Intermittent)
    }

    /// How many attempts in a row failed. The source published no other state until `holds_at`.
    pub(crate) fn streak(&self, holds_at: Time, interval: Duration) -> u8 {
        let lasting = holds_at.since(self.published + PROPAGATION);
        let turns = lasting.as_secs_f64() / interval.as_secs_f64().max(0.001);
        if self.detail.is_some_and(FailureDetail::is_large_lost) {
            return ((turns / f64::from(LARGE_EVERY_LOST)) as u8).saturating_add(1);
        }
        let repeated = u8::from(lasting >= REPEATED_WITHIN);
        (turns.min(100.0) as u8).saturating_add(1 + repeated)
    }
}

impl RowData {
    pub(super) fn fit(&mut self, nodes: usize) {
        self.known.grow(nodes);
        self.overdue.grow(nodes);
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
        self.attempts.forget(index as u32);
        self.same_ports.retain(|pair| pair.target as usize != index);
        self.delays.retain(|pair| pair.target as usize != index);
    }

    /// Reads the cells of a row that are new.
    pub(super) fn read(
        &mut self,
        row: &Row,
        succession: (Incarnation, Instance),
        positions: &[u32],
        present: &FixedBitSet,
        now: Time,
        pace: SourceTiming,
    ) {
        if self.succession != Some(succession) {
            // This is a new process. Failures of the previous process may be over.
            (self.succession, self.version, self.framed_at) = (Some(succession), 0, Time::ZERO);
            self.attempted_at = Time::ZERO;
            self.failing.clear();
            self.large_lost.clear();
            self.recovered.clear();
            self.known.clear();
            self.overdue.clear();
        }
        if self.version >= row.version() {
            return;
        }
        let framed_at = now.back(row.frame_age(now));
        let is_new_frame = row.frame().version() > self.version;
        let read_until = std::mem::replace(&mut self.framed_at, framed_at);
        if now.since(self.first_recovered) >= ENDED_KEPT {
            self.recovered.retain(|recovered| now.since(recovered.at) < ENDED_KEPT);
            let first = self.recovered.iter().map(|recovered| recovered.at).min();
            self.first_recovered = first.unwrap_or(now);
        }
        if is_new_frame {
            // A frame has a cell for every node that its source knows.
            self.known.clear();
            self.overdue.clear();
            self.expires = row.frame().secured().map(|secured| secured.expires);
            self.presented = row.peer_certificates().map(|all| {
                all.into_iter()
                    .map(|(name, expires)| PresentedCertificate { name, expires })
                    .collect()
            });
        }
        let counted = row.attempts();
        self.counts_attempts = counted.is_some();
        // If a frame was missed, its attempts are unknown. So at most those of one frame count.
        let from = read_until.max(framed_at.back(pace.publish_interval));
        let mut estimate = counted.is_none().then(|| Estimate::new(row, from..framed_at, pace));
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
                old += u32::from(news.cell.age() > pace.behind_after);
            }
            self.attempted_at = self.attempted_at.max(news.attempted);
            if news.lost != Lost::default() {
                self.attempts.lost.push_back(LostPackets {
                    at: framed_at,
                    target,
                    lost: news.lost,
                });
            }
            if let Some(estimate) = &mut estimate {
                let before = self.failing.binary_search_by_key(&target, |failing| failing.target);
                let failed_at = before.ok().map(|position| self.failing[position].latest);
                estimate.add(target, &news, failed_at, present.contains(target as usize));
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
            self.take(target, news);
        }
        if is_new_frame {
            let known = &self.known;
            self.failing.retain(|failing| known.contains(failing.target as usize));
            self.behind = if all > 1 && old * 2 > all { self.behind.saturating_add(1) } else { 0 };
        }
        self.version = row.version();
        self.unframed.extend(estimate.iter_mut().flat_map(|estimate| estimate.flawed.drain(..)));
        if !is_new_frame {
            return;
        }
        let target = |position: usize| {
            positions.get(position).copied().filter(|target| *target != UNKNOWN_NODE)
        };
        let slower = row.frame().slower().into_iter().flatten();
        self.delays = slower
            .filter_map(|pair| {
                Some(SlowPair { target: target(pair.place as usize)?, delay: pair.delay })
            })
            .collect();
        let same = |FailingPorts { place, lasting, share }| {
            Some(SamePorts { target: target(place)?, lasting, share })
        };
        self.same_ports = row.failing_ports().filter_map(same).collect();
        let refusal = |dated: DatedTrace| match dated.trace.end {
            TraceEnd::Rejected(_) => Some((dated.target, true)),
            TraceEnd::Refused => Some((dated.target, false)),
            _ => None,
        };
        self.refusals = row.routes(now).into_iter().filter_map(refusal).collect();
        let (span, count, wake_ups) = match (counted, estimate) {
            (Some(counted), _) => {
                let flawed = |(position, age, flaw): (u32, Duration, Flaw)| {
                    Some(FlawedAttempt {
                        at: framed_at.back(age),
                        target: target(position as usize)?,
                        flaw: Some(flaw),
                    })
                };
                self.unframed.extend(counted.flaws.into_iter().filter_map(flawed));
                (counted.span.min(MODEL.window), f64::from(counted.count), counted.wake_ups)
            }
            (None, estimate) => {
                (framed_at.since(from), estimate.map_or(0.0, |estimate| estimate.count), (0, 0))
            }
        };
        // Dead nodes are not among the counted attempts. Old bots are, but less often.
        let answering = self.known.count_ones(..).saturating_sub(
            self.failing
                .iter()
                .filter(|failing| !present.contains(failing.target as usize))
                .count(),
        );
        let regular = self.known.intersection_count(present).min(answering);
        let pairs = regular as f64 + (answering - regular) as f64 * pace.old_bot_weight;
        let span = FrameAttempts {
            from: framed_at.back(span),
            to: framed_at,
            per_pair: (count / pairs.max(pace.old_bot_weight))
                .min(PACE_MAX * (1.0 + span.div_duration_f64(pace.pair_interval))),
            wake_ups,
        };
        self.unframed.sort_by_key(|flawed| flawed.at);
        self.attempts.add(span, std::mem::take(&mut self.unframed), pace.flaws_max);
        // Ports that fail every time show what share of the attempts fails, even if no probe has
        // happened to take them.
        for SamePorts { target, share: PortShare { tried, failed }, .. } in self.same_ports.clone()
        {
            let every = pace.pair_interval * tried.into() / failed.max(1).into();
            if !self.attempts.has_failed(target, every, framed_at) {
                self.attempts.flawed.push_back(FlawedAttempt {
                    at: framed_at,
                    target,
                    flaw: Some(Flaw::Failed(Failure::Timeout)),
                });
            }
        }
    }

    /// The pairs that are bad now in a layer.
    pub(crate) fn bad(&self, layer: Layer) -> &[FailingPair] {
        if layer == Layer::Large { &self.large_lost } else { &self.failing }
    }

    /// Whether it has no time to measure: its results are old, or it could not try a pair and often
    /// wakes up late.
    pub(super) fn has_no_time(&self) -> bool {
        let untried = self.failing.iter().filter(|failing| failing.kind == Failure::Local);
        let since = untried.map(|failing| failing.first.min(self.framed_at)).min();
        let late =
            since.and_then(|at| self.attempts.late_share(&[at.back(MODEL.lasts)..self.framed_at]));
        self.behind > 1 || late > Some(MODEL.starved)
    }

    /// The nodes that it failed to reach in its latest turns although they answer, with the time.
    pub(crate) fn flickering(
        &self,
        now: Time,
        interval: Duration,
    ) -> impl Iterator<Item = Flicker> {
        let recovered =
            self.recovered.iter().map(|pair| Flicker { target: pair.target as usize, at: pair.at });
        let intermittent = self.failing.iter().filter(|pair| pair.is_intermittent());
        let all = recovered.chain(
            intermittent.map(|pair| Flicker { target: pair.target as usize, at: pair.latest }),
        );
        all.filter(move |flicker| now.since(flicker.at) < interval * MODEL.flicker_turns)
    }

    fn recovered_at(&self, target: u32) -> Result<usize, usize> {
        self.recovered.binary_search_by_key(&target, |recovered| recovered.target)
    }

    /// Reads one cell.
    fn take(&mut self, target: u32, news: CellNews) {
        let CellNews { cell, note: detail, attempted, .. } = news;
        let index = target as usize;
        if index >= self.known.len() {
            return;
        }
        self.known.set(index, cell.state != State::Unknown);
        let failing = match cell.state {
            State::Failed(kind) => {
                let published = attempted + cell.age();
                Some(FailingPair {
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
        let is_large =
            |failing: &FailingPair| failing.detail.is_some_and(FailureDetail::is_large_lost);
        let large_lost = failing.filter(is_large);
        let failing = failing.filter(|failing| !is_large(failing));
        let before = follow(&mut self.failing, target, failing);
        // A failure only hides that large packets are lost, so that is no news after it.
        let was_bad = follow(&mut self.large_lost, target, large_lost).or(before).is_some();
        if large_lost.is_some() && !was_bad {
            self.unframed.push(FlawedAttempt { at: attempted, target, flaw: None });
        }
        if failing.is_some() {
            if let Ok(position) = self.recovered_at(target) {
                self.recovered.remove(position);
            }
        } else if let Some(before) = before.filter(|_| cell.state != State::Unknown) {
            if before.kind.is_refusal() {
                self.ended_refusals.push((index, before.first..attempted));
            }
            let recovered = RecoveredPair { target, at: attempted };
            self.first_recovered = self.first_recovered.min(attempted);
            match self.recovered_at(target) {
                Ok(position) => self.recovered[position] = recovered,
                Err(position) => self.recovered.insert(position, recovered),
            }
        }
    }
}

/// Updates a list of pairs that fail in some way. Returns the former entry of this pair.
fn follow(
    list: &mut Vec<FailingPair>,
    target: u32,
    now: Option<FailingPair>,
) -> Option<FailingPair> {
    let position = list.binary_search_by_key(&target, |failing| failing.target);
    let before = position.ok().map(|position| list[position]);
    match (now, position) {
        // The pair worked in between, so the failures are not in a row.
        (Some(now), Ok(position)) if list[position].is_intermittent() => list[position] = now,
        (Some(now), Ok(position)) => {
            let FailingPair { first, published, .. } = list[position];
            list[position] = FailingPair { first, published, ..now };
        }
        (Some(now), Err(position)) => list.insert(position, now),
        (None, Ok(position)) => drop(list.remove(position)),
        (None, Err(_)) => {}
    }
    before
}
