//! Turns the snapshots of a bot into records: a row for each source and minute, and each change of
//! state with its time.

mod presence;
mod service_check;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Attempt, CellNews, ExpectedNode, Failure, FailureDetail, Instance, LatencyCode, MemberView,
    NodeName, Now, Pair, Row as Published, Snapshot, State, Status, Time, Version, Wall, is_slow,
};

use self::presence::{has_not_left, is_current, is_interrupted, is_silent, others};
use self::service_check::CheckTracks;
use crate::keepers::{COPIES_ALL_MAX, Candidate, candidates, is_keeper};
use crate::members::Members;
use crate::minute::Minute;
use crate::sample::{Latency, Sample};
use crate::seconds::{Seconds, period};
use crate::segment::{Change, Nodes, Record, Row};

/// The nodes of the mesh are recorded when they change, and at least this often in minutes.
pub const NODES_EVERY: u32 = 10;
/// The members are listed when they change, and this often in minutes. So the latest files have a
/// list, and the removal of old files never costs the only one.
const MEMBERS_EVERY: u32 = 60;
/// A list of this many members is about as long as the measurements of one minute. In a larger mesh,
/// lists have longer pauses.
const MEMBERS_PER_MINUTE: usize = 200;
/// Two results of a pair are the same if their probes began within this time of each other. Bots
/// publish the age of a probe in steps of an eighth of a second, and messages need time.
const SAME_PROBE: Duration = Duration::from_millis(700);
/// The most latencies of a pair and minute from which the median is taken. Pairs are measured at
/// most once a second.
const LATENCIES_MAX: usize = 64;
/// After a longer pause between two snapshots, this bot may have missed changes of other nodes.
const PAUSE_MAX: Duration = Duration::from_secs(20);
/// After a longer pause between two snapshots, this bot may have stood still.
const STALL_MIN: Duration = Duration::from_secs(5);
/// If it did, its pairs count as measured only if their probes were at most this late.
const LATE_MAX: Duration = Duration::from_secs(2);
/// The evidence from which a pair is slower than usual, in tenths of a nat. Three slow probes in a
/// row reach it, as in the matrix of the present.
const SLOWER_FROM: u8 = 45;

/// Records the measurements of this bot, and copies those of the nodes whose keeper it is.
#[derive(Debug, Default)]
pub struct Recorder {
    minute: Minute,
    /// The time of the previous snapshot.
    observed: Option<Time>,
    own: BTreeMap<NodeName, Track>,
    /// The own pairs of the previous snapshot. Most of them are the same in the next one.
    read: Vec<Arc<Pair>>,
    copies: BTreeMap<NodeName, Copied>,
    /// The nodes from which the keepers were chosen, and those that need keepers, with whether they
    /// were present.
    candidates: Vec<Candidate>,
    sources: Vec<(NodeName, bool)>,
    nodes: Vec<(NodeName, Status)>,
    /// The stored members, with whether each was alive and its usual latency was known, and those
    /// that had ended.
    stored: (Vec<(Instance, bool, bool)>, Vec<Instance>),
    /// When they were stored.
    stored_at: Minute,
    /// The number of other members in the previous snapshot.
    members: usize,
    checks: CheckTracks,
    /// Changes that were not returned yet.
    changes: Vec<Change>,
}

/// The row of another node.
#[derive(Debug, Default)]
struct Copied {
    version: Version,
    instance: u64,
    /// The probes of the latest frame, and those of earlier ones that no pair has got.
    attempts: u32,
    /// Whether the row was current during all of this minute. If not, the copy may lack failures,
    /// and is recorded only if the node is gone.
    is_whole: bool,
    /// Whether the node has just joined, and its first row has not arrived.
    is_new: bool,
    /// Whether the contact with the node was broken in the previous snapshot.
    was_interrupted: bool,
    pairs: BTreeMap<NodeName, Track>,
}

/// The results of one pair in the current minute.
#[derive(Debug, Default)]
struct Track {
    sample: Sample,
    latencies: Vec<LatencyCode>,
    /// The latest result. `None` before the first one.
    state: Option<Known>,
    /// The counters of the bot's own pair up to which results were read.
    counted: ProbeCounters,
    /// The seconds of the minute in which the state was known, up to `open`.
    measured: Seconds,
    /// Since when the latest result holds. `None` if it no longer does.
    open: Option<Time>,
    /// Whether this bot may have stood still since the latest result, or missed rows of the source.
    is_stalled: bool,
}

/// The minute that is recorded, and the present time.
#[derive(Clone, Copy, Debug)]
struct Clock {
    minute: Minute,
    now: Now,
}

impl Clock {
    /// The same at an earlier time.
    fn back_to(self, time: Time) -> Self {
        let time = time.min(self.now.time);
        Self { now: Now { time, wall: wall_of(self.now, time) }, ..self }
    }

    /// The seconds of the minute between two times.
    fn seconds(self, from: Time, to: Time) -> Seconds {
        Seconds::of(self.minute, &period(wall_of(self.now, from), wall_of(self.now, to)))
    }
}

/// How far apart the results of a pair are.
#[derive(Clone, Copy, Debug)]
struct Pace {
    /// As planned.
    interval: Duration,
    /// At most. A success is then no longer valid, as in the matrix of the present.
    valid: Duration,
}

impl Pace {
    /// The pace of a pair. `None` stands for this bot.
    fn of(snapshot: &Snapshot, source: Option<&MemberView>, target: Option<&MemberView>) -> Self {
        // The results of other nodes arrive later than those of this bot.
        let late = source.map_or(Duration::ZERO, |_| snapshot.publish_interval);
        Self {
            interval: target.map_or(snapshot.pair_interval, |target| target.interval),
            valid: snapshot.success_valid_for(source, target).saturating_add(late),
        }
    }

    /// The pace of so many results together.
    fn times(self, results: u16) -> Self {
        let more = self.interval.saturating_mul(results.saturating_sub(1).into());
        Self { interval: self.interval + more, valid: self.valid + more }
    }
}

#[derive(Clone, Copy, Debug)]
struct Known {
    failure: Option<Failure>,
    is_accepted: bool,
    latency: Option<LatencyCode>,
    /// When its probe began.
    at: Time,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct ProbeCounters {
    successes: u64,
    /// By the code of their kind.
    failures: [u64; Failure::ALL.len()],
    losses: u64,
    lost: [u64; 2],
}

impl ProbeCounters {
    /// The kind of a failure that `before` does not have. A silence comes first.
    fn failure_since(&self, before: &Self) -> Option<Failure> {
        let counts = Failure::ALL.into_iter().zip(self.failures.iter().zip(before.failures));
        let new = counts.filter(|(_, (now, before))| *now > before).map(|(kind, _)| kind);
        new.min_by_key(|kind| kind.is_answer())
    }
}

impl Track {
    /// Whether the latest result is a failure.
    fn has_failed(&self) -> bool {
        self.state.is_some_and(|known| known.failure.is_some())
    }

    /// Since when the latest result holds, if it still does at this time. A dead node is probed
    /// rarely, so a failure holds until the next result.
    fn held(&self, at: Time, pace: Pace) -> Option<Time> {
        let limit = if self.is_stalled { pace.interval + LATE_MAX } else { pace.valid };
        self.open.filter(|open| self.has_failed() || at.since(*open) <= limit)
    }

    /// Notes that this bot may have stood still since a time.
    fn stall(&mut self, since: Time, clock: Clock) {
        self.is_stalled = true;
        if let Some(open) = self.open.filter(|_| self.has_failed()) {
            self.measured = self.measured | clock.seconds(open, since);
            self.open = Some(clock.now.time);
        }
    }

    /// Notes that the target left the mesh. The latest result says nothing about later times.
    fn end(&mut self, left_at: Time, pace: Pace, clock: Clock) {
        // A dead node that is removed counts as having left at its last heartbeat.
        let until = if self.has_failed() { clock.now.time } else { left_at };
        if let Some(open) = self.held(until, pace) {
            self.measured = self.measured | clock.seconds(open, until);
        }
        self.open = None;
    }

    /// Adds a result. Returns whether the state of the pair changed.
    fn add(&mut self, known: Known, pace: Pace, clock: Clock) -> bool {
        let from = self.held(known.at, pace).unwrap_or(known.at).min(known.at);
        self.measured =
            self.measured | clock.seconds(from, known.at) | clock.seconds(known.at, known.at);
        (self.open, self.is_stalled) = (Some(known.at), false);
        let before = self.state.map(|before| (before.failure, before.is_accepted));
        self.state = Some(known);
        if let Some(latency) = known.latency
            && self.latencies.len() < LATENCIES_MAX
        {
            self.latencies.push(latency);
        }
        // A pair that works from the start did not change.
        before.unwrap_or_default() != (known.failure, known.is_accepted)
    }

    /// The sample of the minute up to `until`. `None` if the state of the pair is not known.
    fn sample(&self, pace: Pace, clock: Clock, until: Wall) -> Option<Sample> {
        let known = self.state?;
        let rest = self.held(clock.now.time, pace).map(|open| wall_of(clock.now, open)..until);
        let rest = rest.map_or(Seconds::NONE, |rest| Seconds::of(clock.minute, &rest));
        let measured = self.measured | rest;
        if self.sample.attempts == 0 && measured == Seconds::NONE {
            return None;
        }
        let mut latencies = self.latencies.clone();
        latencies.sort_unstable();
        let held = known.latency.filter(|_| self.sample.attempts == 0);
        let median = latencies.get(latencies.len() / 2).copied().or(held);
        let worst = latencies.last().copied().or(held);
        let latency = median.zip(worst).map(|(median, worst)| Latency { median, worst });
        Some(Sample {
            latency,
            failure: known.failure,
            is_accepted: known.is_accepted,
            usual: self.sample.usual.filter(|usual| median.is_some_and(|now| is_slow(now, *usual))),
            unmeasured: !measured,
            ..self.sample
        })
    }

    fn clear(&mut self) {
        (self.sample, self.measured) = (Sample::default(), Seconds::NONE);
        self.latencies.clear();
    }
}

impl Recorder {
    /// Reads a snapshot. Returns the records of the previous minute if a new one has begun.
    pub fn observe(&mut self, snapshot: &Snapshot) -> Vec<Record> {
        let minute = Minute::of(snapshot.now.wall);
        let now = snapshot.now.time;
        let observed = self.observed.replace(now);
        if let Some(then) = observed.filter(|then| now.since(*then) > STALL_MIN) {
            let clock = self.clock(snapshot);
            self.own.values_mut().for_each(|track| track.stall(then, clock));
        }
        let is_steady = observed.is_some_and(|then| now.since(then) <= PAUSE_MAX);
        self.copies.values_mut().for_each(|copied| copied.is_whole &= is_steady);
        let mut records = Vec::new();
        if minute != self.minute && self.minute != Minute::default() {
            records = self.take(snapshot);
            self.copies.values_mut().for_each(|copied| copied.is_whole = is_steady);
        }
        let has_changed = minute != self.minute || snapshot.members.len() != self.members;
        if has_changed || snapshot.present().nth(COPIES_ALL_MAX).is_none() {
            self.choose_copies(snapshot, is_steady);
        }
        if has_changed {
            records.extend(self.see_nodes(snapshot, minute));
            if minute != self.minute {
                records.extend(self.list_members(snapshot, minute, false));
            }
            (self.minute, self.members) = (minute, snapshot.members.len());
        }
        self.read_own(snapshot);
        if let Some(row) = &snapshot.own_row {
            read_usual(row, &mut self.own);
        }
        self.read_others(snapshot);
        self.read_left(snapshot);
        let clock = self.clock(snapshot);
        self.checks.read(self.copies.keys(), snapshot, clock, &mut self.changes);
        records
    }

    /// The nodes that this bot copies, and whose rows it did not see in all of the current minute.
    pub fn missed(&self, snapshot: &Snapshot) -> impl Iterator<Item = &NodeName> {
        let copies = self.copies.iter();
        let missed =
            copies.filter(|(source, copied)| !copied.is_whole || !is_current(snapshot, source));
        missed.map(|(source, _)| source)
    }

    /// The last records before the bot ends.
    pub fn finish(&mut self, snapshot: &Snapshot) -> Vec<Record> {
        let mut records = self.take(snapshot);
        records.extend(self.list_members(snapshot, self.minute, true));
        records
    }

    /// The records since the last minute began. The next call of [`observe`](Self::observe) returns
    /// only later ones, so call this before the bot ends.
    pub fn take(&mut self, snapshot: &Snapshot) -> Vec<Record> {
        let mut records = self.records(None, snapshot, snapshot.now.wall);
        self.checks.add_to(&mut records, snapshot, self.clock(snapshot), snapshot.now.wall);
        self.checks.clear(|source| *source == snapshot.me.name || self.copies.contains_key(source));
        self.changes.clear();
        self.copies.retain(|source, _| snapshot.member(source).is_some_and(has_not_left));
        self.sources.retain(|(source, _)| snapshot.member(source).is_some_and(has_not_left));
        let tracks = self.copies.values_mut().map(|copied| &mut copied.pairs);
        for pairs in tracks.chain([&mut self.own]) {
            pairs.retain(|name, track| {
                track.clear();
                snapshot.me.name == *name || snapshot.member(name).is_some()
            });
        }
        records
    }

    /// The records of the current minute, which is not over. Valid results hold until its end,
    /// because the clock of a bot that asks may be a little ahead.
    pub fn so_far(&self, snapshot: &Snapshot) -> Vec<Record> {
        self.so_far_of(None, snapshot)
    }

    /// The same with only the row of one source, if one is `wanted`.
    #[doc(hidden)]
    pub fn so_far_of(&self, wanted: Option<&NodeName>, snapshot: &Snapshot) -> Vec<Record> {
        let until = self.minute.plus(1).start();
        let mut records = self.records(wanted, snapshot, until);
        self.checks.add_to(&mut records, snapshot, self.clock(snapshot), until);
        records.retain(
            |of| !matches!(of, Record::Row(row) if wanted.is_some_and(|one| *one != row.source)),
        );
        records
    }

    fn clock(&self, snapshot: &Snapshot) -> Clock {
        Clock { minute: self.minute, now: snapshot.now }
    }

    /// The records of the current minute, in which valid results hold up to `until`.
    fn records(&self, wanted: Option<&NodeName>, snapshot: &Snapshot, until: Wall) -> Vec<Record> {
        let me = &snapshot.me.name;
        let clock = self.clock(snapshot);
        let mut rows = Vec::new();
        if wanted.is_none_or(|wanted| wanted == me) {
            rows.push(row(me, &self.own, snapshot, clock, until));
        }
        for (source, copied) in &self.copies {
            let is_wanted = wanted.is_none_or(|wanted| wanted == source);
            let Some(member) = snapshot.member(source).filter(|_| is_wanted) else { continue };
            if is_silent(member, snapshot) && (copied.is_whole || !member.status.is_present()) {
                // The node may never return, and its own record with it.
                let clock = clock.back_to(member.row_holds_at);
                rows.push(row(source, &copied.pairs, snapshot, clock, clock.now.wall));
            } else if copied.is_whole && is_current(snapshot, source) {
                rows.push(row(source, &copied.pairs, snapshot, clock, until));
            }
        }
        rows.retain(|row| !row.samples.is_empty() || row.source == *me && only_accepts(snapshot));
        let changes = self.changes.iter().cloned().map(Record::Change);
        rows.into_iter().map(Record::Row).chain(changes).collect()
    }

    /// Ends the pairs to nodes that left the mesh.
    fn read_left(&mut self, snapshot: &Snapshot) {
        let clock = self.clock(snapshot);
        for member in snapshot.members.iter().filter(|member| member.status == Status::Left) {
            let copies = self.copies.values_mut().map(|copied| &mut copied.pairs);
            let rows = copies.chain([&mut self.own]);
            for track in rows.filter_map(|pairs| pairs.get_mut(&member.record.name)) {
                if track.open.is_some() {
                    track.end(member.since, Pace::of(snapshot, None, Some(member)), clock);
                }
            }
        }
    }

    fn read_own(&mut self, snapshot: &Snapshot) {
        let (me, now) = (&snapshot.me.name, snapshot.now);
        let clock = self.clock(snapshot);
        for (index, member) in snapshot.nodes().enumerate() {
            match self.read.get_mut(index) {
                Some(read) if Arc::ptr_eq(read, &member.pair) => continue,
                Some(read) => *read = Arc::clone(&member.pair),
                None => self.read.push(Arc::clone(&member.pair)),
            }
            let series = member.pair.main();
            let counted = ProbeCounters {
                successes: series.successes,
                failures: series.failures,
                losses: series.retransmissions,
                lost: [member.pair.lost().to_target, member.pair.lost().to_source],
            };
            let name = &member.record.name;
            let track = match self.own.get_mut(name) {
                Some(track) if track.counted == counted => continue,
                Some(track) => track,
                None => self.own.entry(name.clone()).or_default(),
            };
            let before = std::mem::replace(&mut track.counted, counted);
            // The counters begin again if the mesh forgot the node in the meantime.
            let new = |now: u64, before: u64| {
                u16::try_from(now.checked_sub(before).unwrap_or(now)).unwrap_or(u16::MAX)
            };
            let failures = new(counted.failures.iter().sum(), before.failures.iter().sum());
            let successes = new(counted.successes, before.successes);
            let sample = &mut track.sample;
            sample.attempts = sample.attempts.saturating_add(successes).saturating_add(failures);
            sample.failures = sample.failures.saturating_add(failures);
            let losses = new(counted.losses, before.losses);
            sample.losses = sample.losses.saturating_add(losses);
            sample.lost = [0, 1].map(|way| {
                sample.lost[way].saturating_add(new(counted.lost[way], before.lost[way]))
            });
            let Some((attempt, wall)) = member.pair.latest() else { continue };
            let begun = now.time.back(now.wall.since(wall));
            let pace =
                Pace::of(snapshot, None, Some(member)).times(successes.saturating_add(failures));
            if let (Attempt::Ok(_), Some(failure)) = (attempt, counted.failure_since(&before))
                && let Some(worked) = track.state.filter(|known| known.failure.is_none())
            {
                // The pair failed and recovered between two snapshots. The failed probe began
                // between the two that were answered.
                let at = begun.back(begun.since(worked.at) / 2);
                let failure = Some(failure);
                track.add(Known { failure, is_accepted: false, latency: None, at }, pace, clock);
                self.changes.push(Change {
                    at: wall_of(now, at),
                    source: me.clone(),
                    target: name.clone(),
                    failure,
                    is_accepted: false,
                    failed_before: false,
                });
            }
            let failed_before = track.has_failed();
            let (failure, latency, begun) = match attempt {
                Attempt::Ok(timing) => (None, Some(LatencyCode::encode(timing.total())), begun),
                Attempt::Failed(failure) if failed_before => (Some(failure), None, begun),
                Attempt::Failed(failure) => {
                    (Some(failure), None, member.pair.failing_since().unwrap_or(begun))
                }
            };
            let is_accepted = member.pair.note() == Some(FailureDetail::Accepted);
            if track.add(Known { failure, is_accepted, latency, at: begun }, pace, clock) {
                let (at, source, target) = (wall_of(now, begun), me.clone(), name.clone());
                let failed_before = failed_before && failure.is_some();
                self.changes.push(Change {
                    at,
                    source,
                    target,
                    failure,
                    is_accepted,
                    failed_before,
                });
            }
        }
    }

    fn read_others(&mut self, snapshot: &Snapshot) {
        let clock = self.clock(snapshot);
        for (source, copied) in &mut self.copies {
            let is_current = is_current(snapshot, source);
            copied.is_new &= !is_current;
            if copied.is_new {
                continue;
            }
            copied.is_whole &= is_current;
            let Some(member) = snapshot.member(source) else { continue };
            let Some(row) = &member.row else { continue };
            let instance = member.record.instance.0;
            if copied.instance != instance {
                *copied = Copied { instance, ..Copied::default() };
            }
            let is_interrupted = is_interrupted(member, snapshot);
            if copied.was_interrupted && !is_interrupted {
                // A row has only the latest results, so it lacks the failures of a short cut.
                copied.pairs.values_mut().for_each(|track| track.is_stalled = true);
            }
            copied.was_interrupted = is_interrupted;
            if row.version() != copied.version && row.roster().is_some() {
                read_row(source, row, copied, snapshot, clock, &mut self.changes);
                copied.version = row.version();
            }
            read_usual(row, &mut copied.pairs);
        }
    }

    /// Decides whose rows this bot copies. `is_steady` is true if it has seen the time before.
    fn choose_copies(&mut self, snapshot: &Snapshot, is_steady: bool) {
        let candidates = candidates(snapshot);
        let source = |member: &MemberView| (member.record.name.clone(), member.status.is_present());
        let sources: Vec<_> = others(snapshot).map(source).collect();
        if candidates == self.candidates && sources == self.sources {
            return;
        }
        let rules = snapshot.rules();
        let me = Candidate::new(&snapshot.me, rules);
        let mut former = std::mem::take(&mut self.copies);
        for MemberView { record, status, .. } in others(snapshot) {
            let copied = former.remove(&record.name);
            // A bot that is cut off is the only candidate. It must not copy the rows of all nodes
            // when they come back.
            let may_copy = status.is_present() || copied.is_some();
            if !may_copy || !is_keeper(&me, &Candidate::new(record, rules), &candidates, rules) {
                continue;
            }
            let was_there = self.sources.binary_search_by(|(name, _)| name.cmp(&record.name));
            let is_new =
                is_steady && was_there.is_err() && record.incarnation > snapshot.me.incarnation;
            let instance = record.instance.0;
            let new = Copied { instance, is_whole: is_new, is_new, ..Copied::default() };
            self.copies.insert(record.name.clone(), copied.unwrap_or(new));
        }
        // The rest has left the mesh, and is kept until its last minute is recorded.
        self.copies.append(&mut former);
        self.candidates = candidates;
        self.sources = sources;
    }

    /// Records the nodes of the mesh.
    fn see_nodes(&mut self, snapshot: &Snapshot, minute: Minute) -> Option<Record> {
        let mut nodes: Vec<_> = others(snapshot)
            .filter(|member| member.expected || member.status.is_present())
            .map(|member| (member.record.name.clone(), member.status))
            .chain([(snapshot.me.name.clone(), Status::Alive)])
            .collect();
        nodes.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        let is_due = minute.0.is_multiple_of(NODES_EVERY);
        if nodes == self.nodes && !is_due {
            return None;
        }
        self.nodes.clone_from(&nodes);
        Some(Record::Nodes(Nodes { at: snapshot.now.wall, nodes }))
    }

    /// Lists the members for the next run of this bot, if they changed or the latest list is old.
    /// `is_last` is true when the bot stops.
    fn list_members(
        &mut self,
        snapshot: &Snapshot,
        minute: Minute,
        is_last: bool,
    ) -> Option<Record> {
        // Until the bot knows which nodes the mesh expects, the list of its last run is better.
        if !snapshot.settled {
            return None;
        }
        let list = snapshot.member_list();
        let state = |node: &ExpectedNode| {
            (node.record.instance, node.silence.is_zero(), node.usual.is_some())
        };
        let expected = list.expected.iter().map(state).collect();
        let mut ended: Vec<_> = list.ended.iter().map(|(instance, _)| *instance).collect();
        ended.sort_unstable();
        let has_end = ended.iter().any(|node| self.stored.1.binary_search(node).is_err());
        let stored = (expected, ended);
        // The next run would report a node that ended as missing, so this does not wait.
        let pause = (snapshot.members.len() / MEMBERS_PER_MINUTE) as u32;
        let has_waited = minute.0.abs_diff(self.stored_at.0) >= pause;
        let is_due = stored != self.stored && (has_end || is_last || has_waited);
        if !is_due && !minute.0.is_multiple_of(MEMBERS_EVERY) {
            return None;
        }
        (self.stored, self.stored_at) = (stored, minute);
        let (at, by) = (snapshot.now.wall, snapshot.me.name.clone());
        Some(Record::Members(Members { at, by, list }))
    }
}

/// The row of a source, in which valid results hold up to `until`.
fn row(
    source: &NodeName,
    pairs: &BTreeMap<NodeName, Track>,
    snapshot: &Snapshot,
    clock: Clock,
    until: Wall,
) -> Row {
    let publisher = snapshot.member(source);
    let samples = pairs.iter().filter_map(|(target, track)| {
        let pace = Pace::of(snapshot, publisher, snapshot.member(target));
        Some((target.clone(), track.sample(pace, clock, until)?))
    });
    Row { source: source.clone(), minute: clock.minute, samples: samples.collect() }
}

/// Adds the usual latencies of the pairs that are slow in a published row.
fn read_usual(row: &Published, pairs: &mut BTreeMap<NodeName, Track>) {
    let Some((roster, slower)) = row.roster().zip(row.frame().slower()) else { return };
    for pair in slower.into_iter().filter(|pair| pair.suspicion >= SLOWER_FROM) {
        let target = roster.names().get(pair.place as usize);
        if let Some(track) = target.and_then(|target| pairs.get_mut(target)) {
            track.sample.usual = Some(pair.usual);
        }
    }
}

/// Adds the new results of a published row.
fn read_row(
    source: &NodeName,
    row: &Published,
    copied: &mut Copied,
    snapshot: &Snapshot,
    clock: Clock,
    changes: &mut Vec<Change>,
) {
    let Some(roster) = row.roster() else { return };
    let (now, publisher) = (clock.now, snapshot.member(source));
    // All bots of this program are measured at the same pace. That saves a search for each cell.
    let any = snapshot
        .members
        .first()
        .filter(|_| snapshot.members.iter().all(|member| member.takes_part));
    let common = any.map(|target| Pace::of(snapshot, publisher, Some(target)));
    // A frame has the losses of all probes since the previous one, so all of them must count.
    let targets = roster.names().len().saturating_sub(1).max(1) as u32;
    if row.frame().version() > copied.version {
        copied.attempts %= targets;
        copied.attempts = copied.attempts.saturating_add(row.attempts().map_or(0, |all| all.count));
    }
    let per_pair = (copied.attempts / targets).clamp(1, LATENCIES_MAX as u32) as u16;
    for CellNews { place: index, cell, note: detail, attempted, is_patch, lost } in
        row.news(copied.version)
    {
        let (Some(target), false) = (roster.names().get(index), cell.state == State::Unknown)
        else {
            continue;
        };
        let track = match copied.pairs.get_mut(target) {
            Some(track) => track,
            None => copied.pairs.entry(target.clone()).or_default(),
        };
        let is_new = track.state.is_none_or(|known| attempted.since(known.at) > SAME_PROBE);
        // Each full publication has the retransmissions since the previous one.
        if !is_patch {
            track.sample.losses = track.sample.losses.saturating_add(cell.retransmissions.into());
            for (sum, lost) in track.sample.lost.iter_mut().zip([lost.to_target, lost.to_source]) {
                *sum = sum.saturating_add(u16::try_from(lost).unwrap_or(u16::MAX));
            }
        }
        let (failure, latency) = match cell.state {
            State::Ok { total, .. } => (None, Some(total)),
            State::Failed(failure) => (Some(failure), None),
            State::Unknown => continue,
        };
        let is_other = track.state.is_none_or(|known| known.failure != failure);
        if !is_new && !is_other {
            continue;
        }
        let attempts = if is_patch || is_other || failure.is_some() { 1 } else { per_pair };
        track.sample.attempts = track.sample.attempts.saturating_add(attempts);
        track.sample.failures = track.sample.failures.saturating_add(u16::from(failure.is_some()));
        let is_accepted = detail == Some(FailureDetail::Accepted);
        let failed_before = track.has_failed() && failure.is_some();
        let pace = common.unwrap_or_else(|| Pace::of(snapshot, publisher, snapshot.member(target)));
        if track.add(Known { failure, is_accepted, latency, at: attempted }, pace, clock) {
            let (at, source, target) = (wall_of(now, attempted), source.clone(), target.clone());
            changes.push(Change { at, source, target, failure, is_accepted, failed_before });
        }
    }
}

fn wall_of(now: Now, at: Time) -> Wall {
    now.wall.back(now.time.since(at))
}

/// Whether the rules give this bot no pair to measure. Its empty row then shows that it ran, and so
/// that its record of incidents is complete.
fn only_accepts(snapshot: &Snapshot) -> bool {
    snapshot.present().next().is_some()
        && !snapshot.nodes().any(|member| snapshot.dials(&member.record))
}
