//! Records the paths to services. They are the targets of a further row of their source, so each is
//! stored, copied and requested like a pair.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::check_path::{self, OUTAGE_FAILURES, PathAttempt, Timed};
use canary_core::limits::{CHECK_INTERVAL, CHECK_PAUSE_PER_BOT};
use canary_core::{
    CheckId, Instance, NodeName, Record as Node, Row as Published, ServiceCheck, Snapshot, Time,
    Version, Wall,
};

use super::presence::is_silent;
use super::request_errors::RequestErrors;
use super::track::{Clock, Pace, ProbeResult, Track};
use crate::segment::{Change, Record, Row};
use crate::spread::Spread;

/// The paths of this bot, and those of the nodes whose rows it copies.
#[derive(Debug, Default)]
pub(super) struct CheckTracks(BTreeMap<NodeName, Source>);

#[derive(Debug)]
struct Source {
    instance: Instance,
    /// The version of the frame that was read last.
    version: Version,
    paths: BTreeMap<CheckId, PathTrack>,
}

#[derive(Debug)]
struct PathTrack {
    /// The count of the attempts that were read.
    read: Option<u8>,
    /// Whether the latest frame has the path.
    is_published: bool,
    result_max: Duration,
    /// The longest planned time between two attempts.
    interval: Duration,
    /// Whether the latest frame lacks an attempt that was due. The host has left the check to others,
    /// or does not count its results.
    is_overdue: bool,
    /// See [`CheckHistory`](crate::CheckHistory).
    network: Target,
    server: Target,
    look_up: Option<Target>,
    errors: RequestErrors,
    /// Whether the latest attempt was a repeat that succeeded.
    has_good_repeat: bool,
}

#[derive(Debug)]
struct Target {
    name: NodeName,
    track: Track,
}

impl Target {
    fn new(name: NodeName) -> Self {
        Self { name, track: Track::default() }
    }

    fn add_round_trip(&mut self, timed: Option<Timed>) {
        if let Some(timed) = timed {
            self.track.add_round_trip(timed.took.decode());
        }
    }

    fn add_losses(&mut self, count: u8) {
        self.track.sample.losses = self.track.sample.losses.saturating_add(count.into());
    }

    fn count(&mut self, attempt: &PathAttempt) {
        let sample = &mut self.track.sample;
        sample.attempts = sample.attempts.saturating_add(1);
        sample.failures = sample.failures.saturating_add(attempt.failure.is_some().into());
    }

    /// Returns whether its state changed.
    fn add(
        &mut self,
        attempt: &PathAttempt,
        timed: Option<Timed>,
        pace: Pace,
        clock: Clock,
    ) -> bool {
        let PathAttempt { at, failure, is_accepted, .. } = *attempt;
        self.count(attempt);
        let sample = &mut self.track.sample;
        sample.baseline = timed.and_then(|timed| timed.exceeded).or(sample.baseline);
        let latency = timed.map(|timed| timed.took);
        self.track.add(ProbeResult { failure, is_accepted, latency, at }, pace, clock)
    }
}

impl PathTrack {
    fn new(check: &ServiceCheck) -> Self {
        Self {
            read: None,
            is_published: true,
            is_overdue: false,
            result_max: check_path::result_max(check),
            interval: CHECK_INTERVAL * check_path::stretch(check),
            network: Target::new(check_path::target_name(check)),
            server: Target::new(check_path::server_name(check)),
            look_up: check_path::look_up_name(check).map(Target::new),
            errors: RequestErrors::default(),
            has_good_repeat: false,
        }
    }

    /// Attempts arrive with the next frame, also those of this bot.
    fn pace(&self, snapshot: &Snapshot) -> Pace {
        let valid = self.result_max.saturating_add(snapshot.publish_interval);
        Pace { interval: valid, valid }
    }

    /// The same for the time since its latest attempt.
    fn present_pace(&self, snapshot: &Snapshot) -> Pace {
        let valid = self.interval * 2;
        if self.is_overdue { Pace { interval: valid, valid } } else { self.pace(snapshot) }
    }

    fn has_old_failure(&self) -> bool {
        self.network.track.has_failed() && (self.is_overdue || !self.is_published)
    }

    /// Notes that a frame of this time had no further attempt.
    fn note_frame(&mut self, published_at: Time, snapshot: &Snapshot) {
        let pause = self.interval.max(CHECK_PAUSE_PER_BOT * snapshot.members.len() as u32);
        // An attempt may take half an interval, and begin late.
        let valid_from = self.network.track.valid_from;
        self.is_overdue = valid_from.is_some_and(|at| published_at.since(at) > pause * 7 / 4);
    }

    /// Adds an attempt of `source`, and the changes of state that it shows.
    fn read(
        &mut self,
        attempt: &PathAttempt,
        source: &NodeName,
        (pace, clock): (Pace, Clock),
        changes: &mut Vec<Change>,
    ) {
        let recovery = self.early_recovery(attempt.at);
        self.errors.add(attempt);
        self.has_good_repeat = attempt.is_repeat() && attempt.failure.is_none();
        if attempt.is_repeat() {
            // It counts as a request, but the failure before it holds for the interval.
            self.count_losses(attempt);
            self.network.count(attempt);
            return;
        }
        if let Some(recovery) = recovery
            && self.network.track.add(recovery, pace, clock)
        {
            changes.push(recovery.to_change(source, &self.network.name, true, clock));
        }
        let had_failed = self.network.track.has_failed();
        if self.add(attempt, pace, clock) {
            let PathAttempt { at, failure, is_accepted, .. } = *attempt;
            let result = ProbeResult { failure, is_accepted, latency: None, at };
            changes.push(result.to_change(source, &self.network.name, had_failed, clock));
        }
    }

    /// The end of the latest failure, if it counts for only a part of the time until `next`.
    fn early_recovery(&self, next: Time) -> Option<ProbeResult> {
        let track = &self.network.track;
        let failed_at = track.valid_from.filter(|_| self.has_good_repeat && track.has_failed())?;
        let at = failed_at + next.since(failed_at).mul_f64(self.errors.failure_weight()?);
        Some(ProbeResult { failure: None, is_accepted: false, latency: None, at })
    }

    /// Adds a regular attempt. Returns whether the state of the path changed.
    fn add(&mut self, attempt: &PathAttempt, pace: Pace, clock: Clock) -> bool {
        if attempt.answer.is_some() || attempt.may_hide_loss {
            self.server.add(attempt, attempt.answer, pace, clock);
            self.server.add_losses(attempt.may_hide_loss.into());
        }
        if let Some(look_up) = self.look_up.as_mut().filter(|_| attempt.look_up.is_some()) {
            look_up.add(attempt, attempt.look_up, pace, clock);
            look_up.add_losses(attempt.has_dead_address.into());
        }
        if attempt.failure.is_some() {
            self.end_old_success(attempt.at, pace, clock);
        }
        self.count_losses(attempt);
        self.network.add(attempt, attempt.round_trip, pace, clock)
    }

    fn count_losses(&mut self, attempt: &PathAttempt) {
        if attempt.failed_before >= OUTAGE_FAILURES {
            // Its packets were lost to the outage, also if it ends with this attempt.
        } else if attempt.failure.is_none() {
            self.network.add_losses(attempt.lost);
        } else {
            let [unanswered, _] = &mut self.network.track.sample.lost;
            *unanswered = unanswered.saturating_add(attempt.lost.into());
        }
    }

    /// A host that has left a check to others measures again when it fails for them. Its latest success
    /// says nothing about the time before that failure.
    fn end_old_success(&mut self, failed_at: Time, pace: Pace, clock: Clock) {
        let track = &mut self.network.track;
        let Some(worked_at) = track.valid_from.filter(|_| !track.has_failed()) else { return };
        if failed_at.since(worked_at) > self.interval * 3 / 2 {
            track.end(worked_at + self.interval, pace, clock);
        }
    }
}

impl CheckTracks {
    /// Reads the new attempts of this bot and of the nodes that it has `copied`.
    pub(super) fn read<'a>(
        &mut self,
        copied: impl Iterator<Item = &'a NodeName>,
        snapshot: &Snapshot,
        clock: Clock,
        changes: &mut Vec<Change>,
    ) {
        let others = copied.filter_map(|name| snapshot.member(name));
        let others = others.map(|member| (&member.record, &member.row));
        for (node, row) in others.chain([(&snapshot.me, &snapshot.own_row)]) {
            let Some(row) = row else { continue };
            let new = Source {
                instance: node.instance,
                version: Version::default(),
                paths: BTreeMap::new(),
            };
            let source = self.0.entry(node.name.clone()).or_insert(new);
            if source.instance != node.instance || source.version != row.frame().version() {
                source.read(node, row, snapshot, clock, changes);
            }
        }
    }

    /// Adds a row of the minute for each source among `records`. Results hold up to `until`.
    pub(super) fn add_to(
        &self,
        records: &mut Vec<Record>,
        snapshot: &Snapshot,
        clock: Clock,
        until: Wall,
    ) {
        let rows = records.iter().filter(|record| matches!(record, Record::Row(_)));
        // A bot without peers has no pair.
        let sources = rows.filter_map(Record::source).chain([&snapshot.me.name]);
        let sources: BTreeSet<_> = sources.cloned().collect();
        for source in sources {
            let paths = self.0.get(&source).into_iter().flat_map(|source| source.paths.values());
            // The results of a node hold only for as long as it was heard.
            let gone = snapshot.member(&source).filter(|member| is_silent(member, snapshot));
            let clock = gone.map_or(clock, |member| clock.back_to(member.row_holds_at));
            let until = if gone.is_some() { clock.now.wall } else { until };
            let mut samples = Vec::new();
            for path in paths {
                for Target { name, track } in
                    [&path.network, &path.server].into_iter().chain(&path.look_up)
                {
                    let sample = track.sample(path.present_pace(snapshot), clock, until);
                    samples.extend(sample.map(|sample| (name.clone(), sample)));
                }
            }
            samples.sort_by(|(one, _), (other, _)| one.cmp(other));
            if !samples.is_empty() {
                records.push(Record::Row(Row { source, minute: clock.minute, samples }));
            }
        }
    }

    /// The latencies of this bot's own attempts. DNS lookups have none, to save room.
    pub(super) fn spreads(&self, me: &NodeName) -> impl Iterator<Item = (NodeName, Spread)> {
        let paths = self.0.get(me).into_iter().flat_map(|source| source.paths.values());
        let targets = paths.flat_map(|path| [&path.network, &path.server]);
        targets.filter_map(|Target { name, track }| track.spread(name))
    }

    /// Begins a new minute. Only the sources that are `kept` have their paths in it.
    pub(super) fn clear(&mut self, is_kept: impl Fn(&NodeName) -> bool) {
        self.0.retain(|name, _| is_kept(name));
        for source in self.0.values_mut() {
            source.paths.retain(|_, path| path.is_published);
            for path in source.paths.values_mut() {
                path.network.track.clear();
                path.server.track.clear();
                path.look_up.iter_mut().for_each(|look_up| look_up.track.clear());
            }
        }
    }
}

impl Source {
    fn read(
        &mut self,
        node: &Node,
        row: &Published,
        snapshot: &Snapshot,
        clock: Clock,
        changes: &mut Vec<Change>,
    ) {
        let has_restarted = self.instance != node.instance;
        self.instance = node.instance;
        self.version = row.frame().version();
        let published = check_path::of_row(row, clock.now.time);
        for (id, track) in &mut self.paths {
            track.is_published = published.contains_key(id);
            track.read = track.read.filter(|_| !has_restarted);
        }
        if published.keys().any(|id| !self.paths.contains_key(id)) {
            for result in row.checks().unwrap_or_default().results {
                let id = result.check.id();
                if published.contains_key(&id) {
                    self.paths.entry(id).or_insert_with(|| PathTrack::new(&result.check));
                }
            }
        }
        for (id, path) in published {
            let Some(track) = self.paths.get_mut(&id) else { continue };
            let pace = track.pace(snapshot);
            let read = track.read.replace(path.count);
            if read.is_some_and(|read| path.has_gap_since(read))
                && !track.network.track.has_failed()
            {
                track.network.track.valid_from = None;
            }
            for attempt in path.since(read) {
                if node.name == snapshot.me.name && !attempt.is_repeat() {
                    track.network.add_round_trip(attempt.round_trip);
                    track.server.add_round_trip(attempt.answer);
                }
                track.read(attempt, &node.name, (pace, clock), changes);
            }
            track.note_frame(clock.now.time.back(row.frame_age(clock.now.time)), snapshot);
        }
        self.end_old_failures(row, snapshot, clock);
    }

    /// A host may leave a check to others after a failure. That holds only while its row reports it.
    fn end_old_failures(&mut self, row: &Published, snapshot: &Snapshot, clock: Clock) {
        if !self.paths.values().any(PathTrack::has_old_failure) {
            return;
        }
        let results = row.checks().unwrap_or_default().results;
        let failed = results.iter().filter(|result| result.state.is_failed());
        let failed: BTreeSet<_> = failed.map(|result| result.check.id()).collect();
        for (id, path) in &mut self.paths {
            let is_over = path.has_old_failure() && !failed.contains(id);
            if let Some(failed_at) = path.network.track.valid_from.filter(|_| is_over) {
                let until = failed_at + path.interval;
                path.network.track.end(until, path.pace(snapshot), clock.back_to(until));
            }
        }
    }
}
