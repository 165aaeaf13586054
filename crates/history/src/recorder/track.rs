//! Accumulates the probe results of one pair into a sample for each minute.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{
    Failure, LatencyCode, MemberView, NodeName, Now, Row as Published, Snapshot, Time, Wall,
    is_slow,
};

use crate::minute::Minute;
use crate::sample::{Latency, Sample};
use crate::seconds::{Seconds, period};
use crate::segment::{Change, Row};
use crate::spread::Spread;

/// The most latencies of a pair and minute from which the median is taken. Pairs are measured at
/// most once a second.
pub(super) const LATENCIES_MAX: usize = 64;
/// After this bot has stalled, a pair only counts as measured if its probe was at most this late.
const LATE_MAX: Duration = Duration::from_secs(2);
/// The evidence from which a pair is slower than usual, in tenths of a nat. Three slow probes in a
/// row reach it, as in the matrix of the present.
const SLOWER_FROM: u8 = 45;

/// The minute that is recorded, and the present time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Clock {
    pub(super) minute: Minute,
    pub(super) now: Now,
}

impl Clock {
    /// The same clock, set back to an earlier time.
    pub(super) fn back_to(self, time: Time) -> Self {
        let time = time.min(self.now.time);
        Self { now: Now { time, wall: self.wall_at(time) }, ..self }
    }

    pub(super) fn wall_at(self, time: Time) -> Wall {
        self.now.wall.back(self.now.time.since(time))
    }

    /// The seconds of the minute between two times.
    fn seconds(self, from: Time, to: Time) -> Seconds {
        Seconds::of(self.minute, &period(self.wall_at(from), self.wall_at(to)))
    }
}

/// How far apart the results of a pair are.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pace {
    /// As planned.
    pub(super) interval: Duration,
    /// At most. A success is then no longer valid, as in the matrix of the present.
    pub(super) valid: Duration,
}

impl Pace {
    /// The pace of a pair. `None` stands for this bot.
    pub(super) fn of(
        snapshot: &Snapshot,
        source: Option<&MemberView>,
        target: Option<&MemberView>,
    ) -> Self {
        // The results of other nodes arrive later than those of this bot.
        let late = source.map_or(Duration::ZERO, |_| snapshot.publish_interval);
        Self {
            interval: target.map_or(snapshot.pair_interval, |target| target.interval),
            valid: snapshot.success_valid_for(source, target).saturating_add(late),
        }
    }

    /// The pace of this many results together.
    pub(super) fn times(self, results: u16) -> Self {
        let more = self.interval.saturating_mul(results.saturating_sub(1).into());
        Self { interval: self.interval + more, valid: self.valid + more }
    }
}

/// The result of one probe.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProbeResult {
    pub(super) failure: Option<Failure>,
    pub(super) is_accepted: bool,
    pub(super) latency: Option<LatencyCode>,
    /// When the probe started.
    pub(super) at: Time,
}

impl ProbeResult {
    /// The record of a change to this result. `had_failed` describes the result before it.
    pub(super) fn to_change(
        self,
        source: &NodeName,
        target: &NodeName,
        had_failed: bool,
        clock: Clock,
    ) -> Change {
        Change {
            at: clock.wall_at(self.at),
            source: source.clone(),
            target: target.clone(),
            failure: self.failure,
            is_accepted: self.is_accepted,
            failed_before: had_failed && self.failure.is_some(),
        }
    }
}

/// The tracks of one source, by target.
pub(super) type Tracks = BTreeMap<NodeName, Track>;

/// The results of one pair in the current minute.
#[derive(Debug, Default)]
pub(super) struct Track {
    pub(super) sample: Sample,
    latencies: Vec<LatencyCode>,
    pub(super) latest: Option<ProbeResult>,
    /// The seconds of the minute in which the state was known, up to `valid_from`.
    measured: Seconds,
    /// The time from which the latest result applies. `None` if it no longer does.
    pub(super) valid_from: Option<Time>,
    /// Whether this bot may have stalled, or missed rows of the source, since the latest result.
    pub(super) is_stalled: bool,
    /// The round trips of this bot's own probes, and the latest one.
    spread: Spread,
    round_trip: Option<Duration>,
}

impl Track {
    pub(super) fn add_round_trip(&mut self, took: Duration) {
        self.spread.count(took, self.round_trip.replace(took));
    }

    /// `None` without a round trip in this minute.
    pub(super) fn spread(&self, target: &NodeName) -> Option<(NodeName, Spread)> {
        (!self.spread.is_empty()).then(|| (target.clone(), self.spread.clone()))
    }

    /// Whether the latest result is a failure.
    pub(super) fn has_failed(&self) -> bool {
        self.latest.is_some_and(|latest| latest.failure.is_some())
    }

    /// `valid_from`, unless the latest result has expired by `at`. A dead node is rarely probed, so
    /// a failure stays valid until the next result.
    fn unexpired_from(&self, at: Time, pace: Pace) -> Option<Time> {
        let limit = if self.is_stalled { pace.interval + LATE_MAX } else { pace.valid };
        self.valid_from.filter(|from| self.has_failed() || at.since(*from) <= limit)
    }

    /// Notes that this bot may have been stalled from `since` until now.
    pub(super) fn stall(&mut self, since: Time, clock: Clock) {
        self.is_stalled = true;
        if let Some(from) = self.valid_from.filter(|_| self.has_failed()) {
            self.measured = self.measured | clock.seconds(from, since);
            self.valid_from = Some(clock.now.time);
        }
    }

    /// Notes that the target left the mesh. The latest result says nothing about later times.
    pub(super) fn end(&mut self, left_at: Time, pace: Pace, clock: Clock) {
        // A dead node that is removed counts as having left at its last heartbeat.
        let until = if self.has_failed() { clock.now.time } else { left_at };
        if let Some(from) = self.unexpired_from(until, pace) {
            self.measured = self.measured | clock.seconds(from, until);
        }
        self.valid_from = None;
    }

    /// Adds a result. Returns whether the state of the pair changed.
    pub(super) fn add(&mut self, result: ProbeResult, pace: Pace, clock: Clock) -> bool {
        let at = result.at;
        let from = self.unexpired_from(at, pace).unwrap_or(at).min(at);
        self.measured = self.measured | clock.seconds(from, at) | clock.seconds(at, at);
        self.valid_from = Some(at);
        self.is_stalled = false;
        if let Some(latency) = result.latency
            && self.latencies.len() < LATENCIES_MAX
        {
            self.latencies.push(latency);
        }
        match self.latest.replace(result) {
            Some(old) => old.failure != result.failure || old.is_accepted != result.is_accepted,
            // A pair that works from the start did not change.
            None => result.failure.is_some() || result.is_accepted,
        }
    }

    /// The sample of the minute up to `until`. `None` if the state of the pair is not latest.
    pub(super) fn sample(&self, pace: Pace, clock: Clock, until: Wall) -> Option<Sample> {
        let latest = self.latest?;
        let rest = self.unexpired_from(clock.now.time, pace).map(|from| clock.wall_at(from)..until);
        let rest = rest.map_or(Seconds::NONE, |rest| Seconds::of(clock.minute, &rest));
        let measured = self.measured | rest;
        if self.sample.attempts == 0 && measured == Seconds::NONE {
            return None;
        }
        let mut latencies = self.latencies.clone();
        latencies.sort_unstable();
        let carried_over = latest.latency.filter(|_| self.sample.attempts == 0);
        let median = latencies.get(latencies.len() / 2).copied().or(carried_over);
        let worst = latencies.last().copied().or(carried_over);
        let latency = median.zip(worst).map(|(median, worst)| Latency { median, worst });
        Some(Sample {
            latency,
            failure: latest.failure,
            is_accepted: latest.is_accepted,
            baseline: self
                .sample
                .baseline
                .filter(|baseline| median.is_some_and(|now| is_slow(now, *baseline))),
            unmeasured: !measured,
            ..self.sample
        })
    }

    /// Starts a new minute. The latest result carries over.
    pub(super) fn clear(&mut self) {
        self.sample = Sample::default();
        self.measured = Seconds::NONE;
        self.latencies.clear();
        self.spread = Spread::default();
    }
}

/// The row of a source, in which valid results hold up to `until`.
pub(super) fn to_row(
    source: &NodeName,
    tracks: &Tracks,
    snapshot: &Snapshot,
    clock: Clock,
    until: Wall,
) -> Row {
    let publisher = snapshot.member(source);
    let samples = tracks.iter().filter_map(|(target, track)| {
        let pace = Pace::of(snapshot, publisher, snapshot.member(target));
        Some((target.clone(), track.sample(pace, clock, until)?))
    });
    Row { source: source.clone(), minute: clock.minute, samples: samples.collect() }
}

/// Adds the baseline latencies of the pairs that are slow in a published row.
pub(super) fn read_baselines(row: &Published, tracks: &mut Tracks) {
    let Some((roster, slower)) = row.roster().zip(row.frame().slower()) else { return };
    for pair in slower.into_iter().filter(|pair| pair.suspicion >= SLOWER_FROM) {
        let target = roster.names().get(pair.place as usize);
        if let Some(track) = target.and_then(|target| tracks.get_mut(target)) {
            track.sample.baseline = Some(pair.baseline);
        }
    }
}
