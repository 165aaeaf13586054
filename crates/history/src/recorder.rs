//! Turns the snapshots of a bot into records: a row for each source and minute, and each change of
//! state with its time.

mod copies;
mod membership;
mod own;
mod presence;
mod request_errors;
mod service_check;
mod track;

use std::time::Duration;

use canary_core::{NodeName, Snapshot, Status, Time, Wall};

use self::copies::Copies;
use self::membership::Membership;
pub use self::membership::NODES_EVERY;
use self::own::OwnPairs;
use self::service_check::CheckTracks;
use self::track::{Clock, Pace, Track};
use crate::keepers::COPIES_ALL_MAX;
use crate::minute::Minute;
use crate::segment::{Change, Record, Spreads};

/// After a longer pause between two snapshots, this bot may have missed changes of other nodes.
const PAUSE_MAX: Duration = Duration::from_secs(20);
/// After a longer pause between two snapshots, this bot may have stood still.
const STALL_MIN: Duration = Duration::from_secs(5);

/// Records the measurements of this bot, and copies those of the nodes whose keeper it is.
#[derive(Debug, Default)]
pub struct Recorder {
    minute: Minute,
    /// The time of the previous snapshot.
    observed_at: Option<Time>,
    /// The number of other members in the previous snapshot.
    member_count: usize,
    own: OwnPairs,
    copies: Copies,
    checks: CheckTracks,
    membership: Membership,
    /// Changes that have not been returned yet.
    changes: Vec<Change>,
}

impl Recorder {
    /// Reads a snapshot. Returns the records of the previous minute if a new one has begun.
    pub fn observe(&mut self, snapshot: &Snapshot) -> Vec<Record> {
        let now = snapshot.now.time;
        let previous = self.observed_at.replace(now);
        if let Some(then) = previous.filter(|then| now.since(*then) > STALL_MIN) {
            self.own.note_stall(then, self.clock(snapshot));
        }
        let is_continuous = previous.is_some_and(|then| now.since(then) <= PAUSE_MAX);
        if !is_continuous {
            self.copies.set_complete(false);
        }

        let minute = Minute::of(snapshot.now.wall);
        let is_new_minute = minute != self.minute;
        let mut records = Vec::new();
        if is_new_minute && self.minute != Minute::default() {
            records = self.take(snapshot);
            self.copies.set_complete(is_continuous);
        }
        let has_changed = is_new_minute || snapshot.members.len() != self.member_count;
        if has_changed || snapshot.present().nth(COPIES_ALL_MAX).is_none() {
            self.copies.choose(snapshot, is_continuous);
        }
        if has_changed {
            records.extend(self.membership.record_nodes(snapshot, minute));
        }
        if is_new_minute {
            records.extend(self.membership.record_members(snapshot, minute, false));
        }
        self.minute = minute;
        self.member_count = snapshot.members.len();

        let clock = self.clock(snapshot);
        self.own.read(snapshot, clock, &mut self.changes);
        self.copies.read(snapshot, clock, &mut self.changes);
        self.end_pairs_to_departed(snapshot, clock);
        self.checks.read(self.copies.sources(), snapshot, clock, &mut self.changes);
        records
    }

    /// The nodes that this bot copies, and whose rows it did not see in all of the current minute.
    pub fn missed(&self, snapshot: &Snapshot) -> impl Iterator<Item = &NodeName> {
        self.copies.incomplete(snapshot)
    }

    /// The last records before the bot ends.
    pub fn finish(&mut self, snapshot: &Snapshot) -> Vec<Record> {
        let mut records = self.take(snapshot);
        records.extend(self.membership.record_members(snapshot, self.minute, true));
        records
    }

    /// The records since the last minute began. The next call of [`observe`](Self::observe) returns
    /// only later ones, so call this before the bot ends.
    pub fn take(&mut self, snapshot: &Snapshot) -> Vec<Record> {
        let mut records = self.records(None, snapshot, snapshot.now.wall);
        self.checks.add_to(&mut records, snapshot, self.clock(snapshot), snapshot.now.wall);
        self.checks.clear(|source| *source == snapshot.me.name || self.copies.contains(source));
        self.changes.clear();
        self.copies.forget_departed(snapshot);
        for tracks in self.copies.tracks_mut().chain([self.own.tracks_mut()]) {
            tracks.retain(|name, _| snapshot.me.name == *name || snapshot.member(name).is_some());
            tracks.values_mut().for_each(Track::clear);
        }
        self.own.prune_counters();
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
            rows.push(self.own.row(snapshot, clock, until));
        }
        rows.extend(self.copies.rows(wanted, snapshot, clock, until));
        rows.retain(|row| !row.samples.is_empty() || row.source == *me && only_accepts(snapshot));
        let changes = self.changes.iter().cloned().map(Record::Change);
        let all = Vec::from_iter(self.own.spreads().chain(self.checks.spreads(me)));
        let spreads = Spreads { source: me.clone(), minute: self.minute, all };
        let spreads = (!spreads.all.is_empty()).then_some(Record::Spreads(spreads));
        rows.into_iter().map(Record::Row).chain(changes).chain(spreads).collect()
    }

    /// Ends the pairs to nodes that left the mesh.
    fn end_pairs_to_departed(&mut self, snapshot: &Snapshot, clock: Clock) {
        for member in snapshot.members.iter().filter(|member| member.status == Status::Left) {
            for tracks in self.copies.tracks_mut().chain([self.own.tracks_mut()]) {
                if let Some(track) = tracks.get_mut(&member.record.name)
                    && track.valid_from.is_some()
                {
                    track.end(member.since, Pace::of(snapshot, None, Some(member)), clock);
                }
            }
        }
    }
}

/// Whether the rules give this bot no pair to measure. Its empty row then shows that it ran, and so
/// that its record of incidents is complete.
fn only_accepts(snapshot: &Snapshot) -> bool {
    snapshot.present().next().is_some()
        && !snapshot.nodes().any(|member| snapshot.dials(&member.record))
}
