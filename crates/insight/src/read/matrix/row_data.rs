//! The contents of the row of one node, kept up to date from its frames and patches.
//!
//! A *frame* has a cell for every pair, and the attempts since the previous frame. A *patch* has
//! only the pairs that changed. A cell shows only the latest attempt, so this file remembers since
//! when a pair fails and when it recovered.

use std::time::Duration;

use canary_core::{
    Attempts, CellNews, FailingPorts, Failure, FailureDetail, Flaw, Incarnation, Instance,
    LatencyCode, Lost, ReachOutcome, Row, State, Time, TraceEnd, Unmeasured, Version, unmeasured,
};
use fixedbitset::FixedBitSet;

use super::estimate::{Estimate, SourceTiming};
use super::pairs::{
    EndedRefusal, FailingPair, Flicker, PresentedCertificate, RecoveredPair, RefusedTrace,
    SamePorts, SlowPair, update_failing,
};
use super::{Index, UNKNOWN_NODE};
use crate::model::impact::slowness;
use crate::model::limits::ENDED_KEPT;
use crate::model::{Layer, MODEL};
use crate::read::attempts::{FlawedAttempt, FrameAttempts, LostPackets, RecentAttempts, WakeUps};

/// A source counts as if it measured at most this many times as often as this bot, so that one row
/// cannot outweigh all others.
const PACE_MAX: f64 = 16.0;

/// The contents of the row of one node.
#[derive(Debug, Default)]
pub(crate) struct RowData {
    /// The process that wrote the row.
    succession: Option<(Incarnation, Instance)>,
    version: Version,
    /// The time of the latest frame that was read, by this bot's clock.
    pub(crate) framed_at: Time,
    /// Start of the latest attempt that it reported, by this bot's clock.
    pub(crate) attempted_at: Time,
    /// Nodes for which it has a result.
    pub(crate) known: FixedBitSet,
    /// Nodes that it has reached at any time, also in an earlier process.
    pub(crate) has_worked: FixedBitSet,
    /// The outcome of its rules. `None` if its release has no rules.
    pub(crate) reach: Option<ReachOutcome>,
    /// Those of the `known` ones that it reached, but had no time to measure in its latest turns.
    pub(crate) overdue: FixedBitSet,
    /// Nodes that it fails to reach, in ascending order.
    pub(crate) failing: Vec<FailingPair>,
    /// Nodes that only its small packets reach, in ascending order.
    pub(crate) large_lost: Vec<FailingPair>,
    /// Nodes that it failed to reach lately, and reaches again, in ascending order.
    pub(crate) recovered: Vec<RecoveredPair>,
    /// Nodes that refused it and answer again. The matrix empties this list.
    pub(super) ended_refusals: Vec<EndedRefusal>,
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
    /// Nodes to which the same source ports fail every time.
    pub(crate) same_ports: Vec<SamePorts>,
    pub(crate) refused_traces: Vec<RefusedTrace>,
    /// Nodes to which it is much slower than usual.
    pub(crate) delays: Vec<SlowPair>,
    /// Frames in a row in which most cells were old.
    old_frames: u8,
}

/// A row, with all that is needed to read it.
pub(super) struct RowToRead<'a> {
    pub(super) row: &'a Row,
    /// The process that wrote it.
    pub(super) succession: (Incarnation, Instance),
    /// The node index of each position in its roster.
    pub(super) positions: &'a [u32],
    /// The nodes that are present and are measured at the usual interval.
    pub(super) regular: &'a FixedBitSet,
    /// The nodes that the source must reach. `None` stands for all.
    pub(super) required: Option<&'a FixedBitSet>,
    pub(super) now: Time,
    pub(super) timing: SourceTiming,
}

impl RowToRead<'_> {
    /// The node at a position of the roster, if it is known here and its pair is required.
    fn target(&self, position: usize) -> Option<u32> {
        let target =
            self.positions.get(position).copied().filter(|target| *target != UNKNOWN_NODE)?;
        self.required.is_none_or(|required| required.contains(target as usize)).then_some(target)
    }
}

/// Counts the cells whose age shows whether their source has time to measure.
#[derive(Default)]
struct CellAges {
    all: u32,
    old: u32,
}

impl RowData {
    /// Makes room for this many nodes.
    pub(super) fn grow(&mut self, nodes: usize) {
        self.known.grow(nodes);
        self.overdue.grow(nodes);
        self.has_worked.grow(nodes);
    }

    /// Removes a node, because its index will be assigned to another one.
    pub(super) fn forget(&mut self, index: Index) {
        if index < self.known.len() {
            self.known.set(index, false);
            self.overdue.set(index, false);
            self.has_worked.set(index, false);
        }
        self.failing.retain(|failing| failing.target as usize != index);
        self.large_lost.retain(|failing| failing.target as usize != index);
        self.recovered.retain(|recovered| recovered.target as usize != index);
        self.attempts.forget(index as u32);
        self.same_ports.retain(|pair| pair.target as usize != index);
        self.delays.retain(|pair| pair.target as usize != index);
    }

    /// Reads the parts of a row that are new.
    pub(super) fn read(&mut self, input: &RowToRead<'_>) {
        let RowToRead { row, now, timing, .. } = *input;
        if self.succession != Some(input.succession) {
            self.start_process(input.succession);
        }
        if self.version >= row.version() {
            return;
        }
        let is_new_frame = row.frame().version() > self.version;
        let previous_frame_at = self.framed_at;
        self.framed_at = now.back(row.frame_age(now));
        self.forget_old_recoveries(now);
        if is_new_frame {
            // A frame has a cell for every node that its source knows.
            self.known.clear();
            self.overdue.clear();
        }
        let counted = row.attempts();
        self.counts_attempts = counted.is_some();
        // If a frame was missed, its attempts are unknown. So at most those of one frame count.
        let from = previous_frame_at.max(self.framed_at.back(timing.publish_interval));
        let mut estimate =
            counted.is_none().then(|| Estimate::new(row, from..self.framed_at, timing));
        let ages = self.read_cells(input, estimate.as_mut());
        self.version = row.version();
        if let Some(estimate) = &mut estimate {
            self.unframed.append(&mut estimate.flawed);
        }
        if !is_new_frame {
            return;
        }
        self.failing.retain(|pair| self.known.contains(pair.target as usize));
        let is_mostly_old = ages.all > 1 && ages.old * 2 > ages.all;
        self.old_frames = if is_mostly_old { self.old_frames.saturating_add(1) } else { 0 };
        self.read_details(input);
        if let Some(counted) = counted {
            self.add_counted_frame(counted, input);
        } else if let Some(estimate) = estimate {
            self.add_frame(self.framed_at.since(from), estimate.count, WakeUps::default(), input);
        }
        self.add_failures_of_same_ports(timing.pair_interval);
    }

    /// Drops the results of pairs that are no longer required, because a node has other labels.
    pub(super) fn keep_only(&mut self, required: &FixedBitSet) {
        self.failing.retain(|pair| required.contains(pair.target as usize));
        self.large_lost.retain(|pair| required.contains(pair.target as usize));
        self.known.intersect_with(required);
        self.overdue.intersect_with(required);
    }

    /// Begins to read the rows of a new process. The failures of the previous one may be over.
    fn start_process(&mut self, succession: (Incarnation, Instance)) {
        self.succession = Some(succession);
        self.version = 0;
        self.framed_at = Time::ZERO;
        self.attempted_at = Time::ZERO;
        self.failing.clear();
        self.large_lost.clear();
        self.recovered.clear();
        self.known.clear();
        self.overdue.clear();
    }

    fn forget_old_recoveries(&mut self, now: Time) {
        if now.since(self.first_recovered) >= ENDED_KEPT {
            self.recovered.retain(|recovered| now.since(recovered.at) < ENDED_KEPT);
            let first = self.recovered.iter().map(|recovered| recovered.at).min();
            self.first_recovered = first.unwrap_or(now);
        }
    }

    /// Reads the new cells, and passes them to the estimate if there is one.
    fn read_cells(
        &mut self,
        input: &RowToRead<'_>,
        mut estimate: Option<&mut Estimate>,
    ) -> CellAges {
        let timing = &input.timing;
        let mut ages = CellAges::default();
        for news in input.row.news(self.version) {
            let Some(target) = input.target(news.place) else { continue };
            let is_regular = input.regular.contains(target as usize);
            // Failures do not count, except `Local`. A pair that fails is soon measured less often,
            // so its age shows nothing about the source.
            let age_counts =
                matches!(news.cell.state, State::Ok { .. } | State::Failed(Failure::Local));
            if age_counts && is_regular && !news.is_patch {
                ages.all += 1;
                ages.old += u32::from(news.cell.age() > timing.behind_after);
            }
            self.attempted_at = self.attempted_at.max(news.attempted);
            if news.lost != Lost::default() {
                let lost = LostPackets { at: self.framed_at, target, lost: news.lost };
                self.attempts.lost.push_back(lost);
            }
            if let Some(estimate) = &mut estimate {
                estimate.add(target, &news, self.latest_failure(target), input.regular);
            }
            let valid_for = if is_regular { timing.valid_for } else { timing.to_old_bot_valid_for };
            if (target as usize) < self.overdue.len() {
                self.overdue.set(target as usize, is_overdue(&news, valid_for));
            }
            self.read_state(target, &news);
        }
        ages
    }

    /// The start of the latest attempt of a pair, if the pair fails.
    fn latest_failure(&self, target: u32) -> Option<Time> {
        let position = self.failing.binary_search_by_key(&target, |pair| pair.target).ok()?;
        Some(self.failing[position].latest)
    }

    /// Updates the lists of failing and recovered pairs from one cell.
    fn read_state(&mut self, target: u32, news: &CellNews) {
        let CellNews { cell, note: detail, attempted, .. } = *news;
        if target as usize >= self.known.len() {
            return;
        }
        let is_known = cell.state != State::Unknown;
        self.known.set(target as usize, is_known);
        if matches!(cell.state, State::Ok { .. }) || detail.is_some_and(shows_answer) {
            self.has_worked.insert(target as usize);
        }
        let failure = match cell.state {
            State::Failed(kind) => Some(FailingPair {
                target,
                kind,
                detail,
                first: attempted,
                published: attempted + cell.age(),
                latest: attempted,
            }),
            State::Unknown | State::Ok { .. } => None,
        };
        // If small packets arrive, the node is reachable, whatever else is wrong.
        let large_lost = failure.filter(FailingPair::is_large_lost);
        let failing = failure.filter(|pair| !pair.is_large_lost());
        let failing_before = update_failing(&mut self.failing, target, failing);
        let large_lost_before = update_failing(&mut self.large_lost, target, large_lost);
        // A failure only hides that large packets are lost, so their loss is not new after it.
        if large_lost.is_some() && large_lost_before.is_none() && failing_before.is_none() {
            self.unframed.push(FlawedAttempt::new(attempted, target, None));
        }
        if failing.is_some() {
            if let Ok(position) = self.position_in_recovered(target) {
                self.recovered.remove(position);
            }
        } else if is_known && let Some(before) = failing_before {
            self.add_recovery(&before, attempted);
        }
    }

    /// Records that a pair works again since the attempt that started `at` this time.
    fn add_recovery(&mut self, failure: &FailingPair, at: Time) {
        let target = failure.target;
        if failure.kind.is_refusal() {
            let time = failure.first..at;
            self.ended_refusals.push(EndedRefusal { target: target as usize, time });
        }
        self.first_recovered = self.first_recovered.min(at);
        match self.position_in_recovered(target) {
            Ok(position) => self.recovered[position] = RecoveredPair { target, at },
            Err(position) => self.recovered.insert(position, RecoveredPair { target, at }),
        }
    }

    fn position_in_recovered(&self, target: u32) -> Result<usize, usize> {
        self.recovered.binary_search_by_key(&target, |recovered| recovered.target)
    }

    /// Reads the certificates, slow pairs, failing ports and traces of a new frame.
    fn read_details(&mut self, input: &RowToRead<'_>) {
        let row = input.row;
        self.expires = row.frame().secured().map(|secured| secured.expires);
        self.presented = row.peer_certificates().map(|all| {
            all.into_iter().map(|(name, expires)| PresentedCertificate { name, expires }).collect()
        });
        self.reach = row.reach();
        let worked = self.reach.iter().flat_map(|reach| &reach.worked);
        self.has_worked
            .extend(worked.filter_map(|position| Some(input.target(*position as usize)? as usize)));
        self.delays = Vec::new();
        for pair in row.frame().slower().into_iter().flatten() {
            if let Some(target) = input.target(pair.place as usize) {
                self.delays.push(SlowPair { target, delay: pair.delay });
            }
        }
        self.same_ports = Vec::new();
        for FailingPorts { place, lasting, share } in row.failing_ports() {
            if let Some(target) = input.target(place) {
                self.same_ports.push(SamePorts { target, lasting, share });
            }
        }
        self.refused_traces = Vec::new();
        for dated in row.routes(input.now) {
            let is_by_firewall = match dated.trace.end {
                TraceEnd::Rejected(_) => true,
                TraceEnd::Refused => false,
                _ => continue,
            };
            self.refused_traces.push(RefusedTrace { target: dated.target, is_by_firewall });
        }
    }

    /// Adds the attempts of a new frame whose source has counted them.
    fn add_counted_frame(&mut self, counted: Attempts, input: &RowToRead<'_>) {
        let long = input.row.long_attempts();
        for (number, (position, age, flaw)) in (0..).zip(counted.flaws) {
            if let Some(target) = input.target(position as usize) {
                let attempt = FlawedAttempt::new(self.framed_at.back(age), target, Some(flaw));
                self.unframed.push(FlawedAttempt { is_long: long.contains(&number), ..attempt });
            }
        }
        let (all, late) = counted.wake_ups;
        let length = counted.span.min(MODEL.window);
        self.add_frame(length, f64::from(counted.count), WakeUps { all, late }, input);
    }

    /// Adds the attempts of a new frame, with all flaws since the previous one.
    fn add_frame(
        &mut self,
        length: Duration,
        attempts: f64,
        wake_ups: WakeUps,
        input: &RowToRead<'_>,
    ) {
        let timing = &input.timing;
        let per_pair = attempts / self.measured_pairs(input).max(timing.old_bot_weight);
        let per_pair_max = PACE_MAX * (1.0 + length.div_duration_f64(timing.pair_interval));
        let frame = FrameAttempts {
            from: self.framed_at.back(length),
            to: self.framed_at,
            per_pair: per_pair.min(per_pair_max),
            wake_ups,
        };
        let round_trips = self.round_trips();
        for flawed in &mut self.unframed {
            if let Some(Flaw::Slow { total, baseline }) = flawed.flaw {
                let size = slowness(total.decode() / round_trips, baseline.decode() / round_trips);
                flawed.slowness = size as f32;
            }
        }
        self.unframed.sort_by_key(|flawed| flawed.at);
        self.attempts.add(frame, std::mem::take(&mut self.unframed), timing.flaws_max);
    }

    /// The number of pairs that share the attempts of a frame. Dead nodes are not among the counted
    /// attempts. Old bots are, but less often.
    fn measured_pairs(&self, input: &RowToRead<'_>) -> f64 {
        let dead = self.failing.iter().filter(|pair| !input.regular.contains(pair.target as usize));
        let answering = self.known.count_ones(..).saturating_sub(dead.count());
        let regular = self.known.intersection_count(input.regular).min(answering);
        regular as f64 + (answering - regular) as f64 * input.timing.old_bot_weight
    }

    /// Adds the failures that are expected from ports that fail every time. These ports show what
    /// share of the attempts fails, even if no probe has happened to take them.
    fn add_failures_of_same_ports(&mut self, pair_interval: Duration) {
        for &SamePorts { target, share, .. } in &self.same_ports {
            let fails_every = pair_interval * share.tried.into() / share.failed.max(1).into();
            if !self.attempts.has_failed(target, fails_every, self.framed_at) {
                let flaw = Some(Flaw::Failed(Failure::Timeout));
                self.attempts.flawed.push_back(FlawedAttempt::new(self.framed_at, target, flaw));
            }
        }
    }

    /// The round trips of one of its probes: connect, the TLS handshake if there is one, and request.
    pub(crate) fn round_trips(&self) -> u32 {
        if self.expires.is_some() { 3 } else { 2 }
    }

    /// The round trip of one of its probes. A lost packet delays only one of the two times.
    pub(crate) fn round_trip(&self, total: LatencyCode, request: Option<LatencyCode>) -> Duration {
        let of_total = total.decode() / self.round_trips();
        request.map_or(of_total, |request| request.decode().min(of_total))
    }

    /// Whether a frame of its present process was read.
    pub(crate) fn has_frame(&self) -> bool {
        self.version > 0
    }

    /// Whether it fails to reach a node.
    pub(super) fn fails(&self, target: Index) -> bool {
        self.latest_failure(target as u32).is_some()
    }

    /// The pairs that are bad now in a layer.
    pub(crate) fn bad(&self, layer: Layer) -> &[FailingPair] {
        if layer == Layer::Large { &self.large_lost } else { &self.failing }
    }

    /// Whether it has no time to measure: its results are old, or it could not try a pair for an
    /// unknown reason and often wakes up late.
    pub(super) fn has_no_time(&self) -> bool {
        let untried = self.failing.iter().filter(|failing| failing.may_lack_time());
        let since = untried.map(|failing| failing.first.min(self.framed_at)).min();
        let late_share =
            since.and_then(|at| self.attempts.late_share(&[at.back(MODEL.lasts)..self.framed_at]));
        self.old_frames > 1 || late_share.is_some_and(|share| share > MODEL.starved)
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
}

/// Whether a failure shows that some connections of its pair are answered.
fn shows_answer(detail: FailureDetail) -> bool {
    detail == FailureDetail::Intermittent || detail.is_large_lost()
}

/// Whether a cell is a success that its source had no time to repeat.
fn is_overdue(news: &CellNews, valid_for: Duration) -> bool {
    let target_is_present = true;
    let reason = unmeasured(news.cell.state.into(), news.cell.age(), valid_for, target_is_present);
    reason == Some(Unmeasured::SourceBusy)
}
