//! Collects the pulse entries of all bots, and moves their times to the clock of this bot.
//!
//! An entry covers only the latest seconds of its source, and counts the beats of a connection
//! since it was opened. This file joins the entries: it keeps the stalls and pauses of the whole
//! [`WINDOW`], and the beats between each two entries.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Range, RangeTo};
use std::sync::Arc;
use std::time::Duration;

use canary_core::pulse::{Connection, Counter, Entry, Pause, Rise, Stall};
use canary_core::{NodeName, Now, Record, Row, Snapshot, Status, Time, Topic, Version, Wall};

use crate::model::MODEL;
use crate::types::clock::wall;

/// How far back beats and stalls show a location. At a loss of 0.5%, a host loses 18 beats in it.
pub(super) const WINDOW: Duration = Duration::from_secs(120);
/// An entry is overdue after two publish intervals and this time, which covers a long stall.
const ENTRY_DELAY_MAX: Duration = Duration::from_secs(15);
/// An entry seems younger than it is by the time that it travelled. The quickest of so many shows
/// the offset of its source's clock.
const OFFSETS_KEPT: usize = 8;
/// The wall clocks give a more exact offset. It is used if both offsets differ by less than this.
const OFFSETS_AGREE_MICROS: u64 = 200_000;
/// How long the rise of a counter is remembered.
const RISE_KEPT: Duration = Duration::from_secs(1800);
/// The most connections and pauses of a source, and the most stalls and counts of a connection.
const KEPT_MAX: usize = 128;

/// All bots with a pulse.
#[derive(Debug, Default)]
pub(super) struct PulseSources {
    by_name: BTreeMap<NodeName, PulseSource>,
}

/// One bot with a pulse.
#[derive(Debug)]
pub(super) struct PulseSource {
    pub(super) record: Arc<Record>,
    /// All its stalls and pauses of this time are known.
    pub(super) complete: Range<Time>,
    pub(super) pauses: VecDeque<Pause>,
    /// The latest rise of each counter.
    pub(super) rises: BTreeMap<Counter, DatedRise>,
    pub(super) are_counters_hidden: bool,
    pub(super) connections: Vec<ConnectionHistory>,
    /// The version of the row that was read last.
    version: Version,
    /// The end of `complete` on the clock of the source.
    read_until: Time,
    /// The offset of its clock that each of the latest entries suggests, the newest first.
    offsets_micros: VecDeque<i64>,
}

/// The rise of a counter, with its begin and end on the wall clock of this bot.
#[derive(Debug)]
pub(super) struct DatedRise {
    pub(super) rise: Rise,
    pub(super) since: Wall,
    pub(super) until: Wall,
}

/// One connection over several entries.
#[derive(Debug)]
pub(super) struct ConnectionHistory {
    /// When it was opened, on the clock of the source.
    opened: Time,
    /// Its latest state, with the stalls of all entries.
    pub(super) connection: Connection,
    /// The oldest comes first.
    pub(super) counts: VecDeque<BeatCount>,
}

/// The beats of a connection between two entries. There is at least one.
#[derive(Clone, Debug)]
pub(super) struct BeatCount {
    pub(super) period: Range<Time>,
    pub(super) beats: f64,
    pub(super) lost: f64,
}

/// How far the clock of this bot is ahead of the clock of a source.
#[derive(Clone, Copy)]
struct ClockOffset {
    micros: i64,
}

impl ClockOffset {
    fn between(local: Time, of_source: Time) -> Self {
        Self { micros: local.micros() as i64 - of_source.micros() as i64 }
    }

    fn to_local(self, of_source: Time) -> Time {
        Time::from_micros(of_source.micros().saturating_add_signed(self.micros))
    }
}

fn overdue_after(snapshot: &Snapshot) -> Duration {
    snapshot.publish_interval * 2 + ENTRY_DELAY_MAX
}

/// Older data is forgotten. It must outlast the wait for an overdue entry.
pub(super) fn kept_since(snapshot: &Snapshot) -> Time {
    snapshot.now.time.back(WINDOW.max(overdue_after(snapshot) * 3 / 2))
}

impl PulseSources {
    pub(super) fn get(&self, name: &NodeName) -> Option<&PulseSource> {
        self.by_name.get(name)
    }

    /// All sources, sorted by name.
    pub(super) fn iter(&self) -> impl Iterator<Item = &PulseSource> {
        self.by_name.values()
    }

    /// Adds the new entries of a snapshot, and forgets old data.
    pub(super) fn read(&mut self, snapshot: &Snapshot) {
        let kept_since = kept_since(snapshot);
        for member in snapshot.nodes() {
            if let Some(row) = &member.row {
                self.read_row(&member.record, row, kept_since, snapshot.now);
            }
        }
        if let Some(row) = &snapshot.own_row {
            self.read_row(&snapshot.me, row, kept_since, snapshot.now);
        }
        self.by_name.retain(|_, source| source.complete.end >= kept_since);
    }

    fn read_row(&mut self, record: &Arc<Record>, row: &Row, kept_since: Time, now: Now) {
        let version = row.frame().version();
        let is_read = self.get(&record.name).is_some_and(|known| {
            known.record.instance == record.instance && known.version == version
        });
        if is_read {
            return;
        }
        let Some((packed, age)) = row.entry(Topic::Pulse, now.time) else { return };
        let made = now.time.back(age);
        if made < kept_since {
            return;
        }
        let Ok(entry) = Entry::unpack(packed) else { return };
        let mut source = match self.by_name.remove(&record.name) {
            Some(known) if known.record.instance == record.instance => known,
            _ => PulseSource::new(record),
        };
        source.record = Arc::clone(record);
        source.version = version;
        source.add(entry, made, now);
        source.forget(kept_since, now);
        self.by_name.insert(record.name.clone(), source);
    }

    /// The time up to which all bots have reported, except those that are overdue or have left.
    pub(super) fn reported_until(&self, snapshot: &Snapshot) -> Time {
        let overdue = snapshot.now.time.back(overdue_after(snapshot));
        let mut until = snapshot.now.time;
        for (name, source) in &self.by_name {
            if (overdue..until).contains(&source.complete.end)
                && snapshot.member(name).is_none_or(|member| member.status != Status::Left)
            {
                until = source.complete.end;
            }
        }
        until
    }
}

impl PulseSource {
    fn new(record: &Arc<Record>) -> Self {
        Self {
            record: Arc::clone(record),
            complete: Range::default(),
            pauses: VecDeque::new(),
            rises: BTreeMap::new(),
            are_counters_hidden: false,
            connections: Vec::new(),
            version: 0,
            read_until: Time::ZERO,
            offsets_micros: VecDeque::new(),
        }
    }

    /// Adds an entry. On the clock of this bot, it was `made` at this time or earlier.
    fn add(&mut self, entry: Entry, made: Time, now: Now) {
        if entry.made.time < self.read_until {
            return;
        }
        let offset = self.estimate_offset(&entry, made, now);
        // Entries overlap, so only this period is new. It is on the clock of the source.
        let unread = self.read_until..entry.until.max(self.read_until);
        let has_gap = entry.since > unread.start;
        if has_gap {
            self.complete.start = offset.to_local(entry.since);
        }
        self.complete.end = offset.to_local(unread.end);
        self.read_until = unread.end;
        self.are_counters_hidden = entry.are_counters_hidden;
        for pause in entry.pauses.iter().filter(|pause| unread.contains(&pause.at)) {
            self.pauses.push_back(Pause { at: offset.to_local(pause.at), ..*pause });
        }
        for rise in entry.rises {
            self.add_rise(rise, offset, now);
        }
        for connection in entry.connections {
            self.add_connection(connection, &unread, offset);
        }
    }

    fn estimate_offset(&mut self, entry: &Entry, made: Time, now: Now) -> ClockOffset {
        self.offsets_micros.push_front(ClockOffset::between(made, entry.made.time).micros);
        self.offsets_micros.truncate(OFFSETS_KEPT);
        let quickest = self.offsets_micros.iter().copied().min().unwrap_or_default();
        let by_age = ClockOffset { micros: quickest };
        let made_by_wall = now.time.back(now.wall.since(entry.made.wall));
        let by_wall = ClockOffset::between(made_by_wall, entry.made.time);
        if by_wall.micros.abs_diff(by_age.micros) < OFFSETS_AGREE_MICROS { by_wall } else { by_age }
    }

    /// A rise that is already known keeps its times, even if the offset has changed.
    fn add_rise(&mut self, rise: Rise, offset: ClockOffset, now: Now) {
        let until = wall(offset.to_local(rise.until), now);
        let since = match self.rises.get(&rise.counter) {
            Some(known) if known.rise == rise => return,
            Some(known) if known.rise.since == rise.since => known.since,
            _ => wall(offset.to_local(rise.since), now),
        };
        self.rises.insert(rise.counter, DatedRise { rise, since, until });
    }

    /// Moves the connection to the end of the list, so that the list is sorted by the latest report.
    fn add_connection(&mut self, latest: Connection, unread: &Range<Time>, offset: ClockOffset) {
        let since = offset.to_local(latest.since);
        let until = offset.to_local(latest.until);
        let mut stalls = Vec::new();
        let mut counts = VecDeque::new();
        if let Some(index) = self.connections.iter().position(|known| known.is_about(&latest)) {
            let known = self.connections.remove(index);
            let beats = latest.beats.saturating_sub(known.connection.beats) as f64;
            let lost = beats.min(latest.lost.saturating_sub(known.connection.lost) as f64);
            stalls = known.connection.stalls;
            counts = known.counts;
            if beats > 0.0 {
                counts.push_back(BeatCount { period: known.connection.until..until, beats, lost });
            }
        }
        for stall in latest.stalls.iter().filter(|stall| unread.contains(&stall.at)) {
            stalls.push(Stall { at: offset.to_local(stall.at), ..*stall });
        }
        self.connections.push(ConnectionHistory {
            opened: latest.since,
            connection: Connection { since, until, stalls, ..latest },
            counts,
        });
    }

    fn forget(&mut self, kept_since: Time, now: Now) {
        self.rises.retain(|_, rise| now.wall.since(rise.until) < RISE_KEPT);
        self.pauses.retain(|pause| pause.at >= kept_since);
        self.pauses.drain(excess(self.pauses.len()));
        self.connections.retain(|history| history.connection.until >= kept_since);
        self.connections.drain(excess(self.connections.len()));
        for history in &mut self.connections {
            history.forget(kept_since, now.time);
        }
    }
}

impl ConnectionHistory {
    /// Whether this is the history of a connection in an entry of the same source.
    fn is_about(&self, reported: &Connection) -> bool {
        self.opened == reported.since
            && self.connection.peer == reported.peer
            && self.connection.is_service == reported.is_service
    }

    /// Beats are kept for longer, because they show for how long a loss has lasted.
    fn forget(&mut self, kept_since: Time, now: Time) {
        let stalls = &mut self.connection.stalls;
        stalls.retain(|stall| stall.at >= kept_since);
        stalls.drain(excess(stalls.len()));
        self.counts.retain(|count| count.period.end >= kept_since.min(now.back(MODEL.window)));
        self.counts.drain(excess(self.counts.len()));
    }
}

/// The oldest items of a list that is longer than [`KEPT_MAX`].
fn excess(len: usize) -> RangeTo<usize> {
    ..len.saturating_sub(KEPT_MAX)
}
