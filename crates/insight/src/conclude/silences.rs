//! Planned maintenance: the silences that a bot knows, and how they reach all other bots.
//!
//! A silence never changes, except that it can be ended. So every bot keeps the union of all
//! that it has read, and an end wins. A few bots, the keepers, publish all silences in their rows.
//! Any other bot publishes only those that would otherwise be lost. Rows have times relative to
//! their publication, so wrong clocks do not matter.
//!
//! Only the file of a bot depends on a wall clock. So bots remember which silences have expired, and
//! end a copy that comes back.

pub mod entries;
pub mod limits;
mod marker;
pub(crate) mod networks;
pub mod recoveries;
pub mod victims;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use canary_core::limits::SILENCES_BYTES_MAX;
use canary_core::{NodeName, Now, Snapshot, Time, Topic, Wall, is_invisible, joiners, stable_hash};

pub use self::entries::{EVERYTHING, covers_node};
pub use self::marker::{ActiveSilences, SilenceMarker, covers_service};

/// The longest silence. One that is forgotten must not hide faults for long.
pub const LENGTH_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// How far ahead a silence may begin.
pub const AHEAD_MAX: Duration = Duration::from_secs(31 * 24 * 3600);
/// The most bytes of the name of the person who ended a silence.
const PERSON_BYTES_MAX: usize = 600;
/// The most silences that a bot keeps, with those of both sides of a partition and ended ones.
const KEPT_MAX: usize = 4 * limits::COUNT_MAX;
/// How many bots publish all silences.
const KEEPERS: usize = 3;
/// The first line of the packed form. A bot without silences publishes it, too, which shows that it
/// honours them.
const FORMAT: &str = "1";
/// Starts the line of a stored file that has the hash of everything after it.
const CHECKSUM: &str = "checksum ";
/// The copies of a silence expire within this time of each other.
const COPIES_DIFFER_BY: Duration = Duration::from_secs(5);
/// Stands in place of the person who ended a silence, if an expired one came back.
const ENDED_BY_EXPIRY: &str = "its expiry";
const MICROS_PER_MILLI: i128 = 1000;

/// A period in which a part of the mesh causes no alerts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Silence {
    /// A random number.
    pub id: u32,
    /// Names of nodes, labels as `key=value`, checks, or [`EVERYTHING`]. Empty if this bot knows only
    /// that the silence was ended. An acknowledgement also has limits here; see [`entries`].
    pub covers: Vec<String>,
    /// Why it was set.
    pub reason: String,
    /// Who set it.
    pub by: String,
    /// When it begins.
    pub from: Time,
    /// When it ends by itself. An ended one is kept until then, because another bot may still have it.
    pub until: Time,
    /// When a person ended it, and who.
    pub ended: Option<(Time, String)>,
    /// The schedule, if this is one occurrence of a maintenance window. Each bot works those out
    /// for itself, so only their ends are packed.
    pub every: Option<Schedule>,
}

/// How a maintenance window was planned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// When it starts, as people wrote it.
    pub text: String,
    /// When the mesh file with the window was applied.
    pub applied_at: Wall,
}

impl Silence {
    /// Whether it holds at this time.
    pub fn is_active(&self, now: Time) -> bool {
        self.ended.is_none() && (self.from..self.until).contains(&now)
    }

    /// Whether its texts are lines within the limit.
    pub fn has_valid_texts(&self) -> bool {
        self.text_bytes() <= limits::BYTES_EACH_MAX
            && self.covers.iter().chain([&self.by]).all(|text| is_line(text))
            && !self.reason.contains(joiners::is_unprintable)
            && self.ended.as_ref().is_none_or(|(_, by)| by.len() <= PERSON_BYTES_MAX && is_line(by))
    }

    /// Each text is packed with one separator.
    fn text_bytes(&self) -> usize {
        self.covers.iter().chain([&self.reason, &self.by]).map(|text| text.len() + 1).sum()
    }

    fn state(&self) -> SilenceState {
        SilenceState { id: self.id, is_ended: self.ended.is_some() }
    }

    /// A line with tabs between its fields: id, begin, end, when a person ended it, the person,
    /// reason, and what it covers. The line of an ended silence stops after the person who ended it.
    /// Times are milliseconds after `now`.
    fn pack(&self, now: Time) -> String {
        let from = pack_time(self.from, now);
        let until = pack_time(self.until, now);
        let head = format!("{:x}\t{from}\t{until}", self.id);
        let reason = joiners::encode(&self.reason);
        match &self.ended {
            Some((at, by)) => format!("\n{head}\t{}\t{by}", pack_time(*at, now)),
            None => format!("\n{head}\t\t{}\t{reason}\t{}", self.by, self.covers.join("\t")),
        }
    }

    /// Reads a line that was packed `age` before `now`. `None` if it is invalid or has expired.
    fn unpack(line: &str, age: Duration, now: Time) -> Option<Self> {
        let mut fields = line.split('\t');
        let id = u32::from_str_radix(fields.next()?, 16).ok()?;
        let from = unpack_time(fields.next()?, age, now)?;
        let until = unpack_time(fields.next()?, age, now)?;
        let ended_at = fields.next()?;
        let person = fields.next()?.to_owned();
        let reason = joiners::decode(fields.next().unwrap_or_default());
        let covers = fields.map(str::to_owned).collect();
        let by = String::new();
        let mut silence = Self { id, covers, reason, by, from, until, ended: None, every: None };
        if ended_at.is_empty() {
            silence.by = person;
        } else {
            silence.ended = Some((unpack_time(ended_at, age, now)?, person));
        }
        // The limits are lenient, because the times of a peer differ a little from those that it
        // was given.
        let is_limited = until.since(from).as_secs() <= LENGTH_MAX.as_secs()
            && from.since(now) <= AHEAD_MAX + LENGTH_MAX;
        (is_limited && now < until && silence.has_valid_texts()).then_some(silence)
    }
}

fn is_line(text: &str) -> bool {
    !text.contains(is_invisible)
}

/// The milliseconds after `now`. They are negative for an earlier time.
fn pack_time(at: Time, now: Time) -> i128 {
    (i128::from(at.micros()) - i128::from(now.micros())) / MICROS_PER_MILLI
}

/// Reads a time that was packed `age` before `now`. A time before the start of the clock becomes 0.
fn unpack_time(text: &str, age: Duration, now: Time) -> Option<Time> {
    let after_micros = i128::from(text.parse::<i64>().ok()?) * MICROS_PER_MILLI;
    let age_micros = i128::try_from(age.as_micros()).ok()?;
    let micros = i128::from(now.micros()) + after_micros - age_micros;
    Some(Time::from_micros(u64::try_from(micros.max(0)).ok()?))
}

/// The valid silences of an entry that was packed `age` before `now`. An unknown format has none.
fn unpack(packed: &[u8], age: Duration, now: Time) -> impl Iterator<Item = Silence> {
    let mut lines = std::str::from_utf8(packed).unwrap_or_default().lines();
    let lines_max = if lines.next() == Some(FORMAT) { KEPT_MAX } else { 0 };
    lines.take(lines_max).filter_map(move |line| Silence::unpack(line, age, now))
}

/// All that can differ between two copies of a silence, apart from the error of their times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SilenceState {
    id: u32,
    is_ended: bool,
}

/// The entry with silences in the row of another bot.
struct PeerEntry<'a> {
    peer: &'a NodeName,
    packed: &'a [u8],
    age: Duration,
}

fn peer_entries(snapshot: &Snapshot) -> Vec<PeerEntry<'_>> {
    let mut entries = Vec::new();
    if snapshot.is_restricted {
        return entries;
    }
    for member in snapshot.present() {
        if let Some(row) = &member.row
            && let Some((packed, age)) = row.entry(Topic::Silences, snapshot.now.time)
        {
            entries.push(PeerEntry { peer: &member.record.name, packed, age });
        }
    }
    entries
}

/// The bots that publish all silences: of those that know silences, the ones whose names have the
/// lowest hashes. So all bots choose the same ones.
struct Keepers {
    hashes: Vec<u64>,
}

impl Keepers {
    fn choose(entries: &[PeerEntry<'_>], me: &NodeName) -> Self {
        let names = entries.iter().map(|entry| entry.peer).chain([me]);
        let mut hashes: Vec<_> = names.map(Self::hash).collect();
        hashes.sort_unstable();
        hashes.truncate(KEEPERS);
        Self { hashes }
    }

    fn include(&self, name: &NodeName) -> bool {
        self.hashes.contains(&Self::hash(name))
    }

    fn hash(name: &NodeName) -> u64 {
        stable_hash(name.as_str().bytes())
    }
}

/// The silences that a bot knows.
#[derive(Debug, Default)]
pub struct Silences {
    known: BTreeMap<u32, Silence>,
    /// Those that were read from a file. The clock may have been wrong then.
    restored: BTreeSet<u32>,
    /// When the silences in that file end. They have expired once most clocks show this time.
    stored_ends: BTreeMap<u32, Wall>,
    /// When that file was written.
    stored_at: Wall,
    /// The latest ones that have expired, the newest first.
    expired: VecDeque<u32>,
    /// Those in the row of this bot.
    published: BTreeSet<SilenceState>,
}

impl Silences {
    /// All silences: first those that no person has ended, by their begin, then the latest ends.
    pub fn all(&self) -> Vec<Silence> {
        let mut all: Vec<_> = self.known.values().cloned().collect();
        all.sort_by_key(|one| (one.ended.as_ref().map(|(at, _)| Reverse(*at)), one.from));
        all
    }

    /// Whether a silence has expired lately.
    pub fn has_expired(&self, id: u32) -> bool {
        self.expired.contains(&id)
    }

    /// Adds a silence, or its end.
    pub fn add(&mut self, silence: Silence) {
        let known = self.known.entry(silence.id).or_insert_with(|| silence.clone());
        known.ended = known.ended.take().or(silence.ended);
        if self.known.len() > KEPT_MAX
            && let Some(last) = self.all().pop()
        {
            self.known.remove(&last.id);
        }
    }

    /// Reads the rows of the other bots, and forgets silences that have expired. Returns the
    /// silences that this bot has to publish: the id of each, and whether it was ended.
    pub fn exchange(&mut self, snapshot: &Snapshot) -> BTreeSet<(u32, bool)> {
        let now = snapshot.now.time;
        self.expire(snapshot);
        let entries = peer_entries(snapshot);
        let keepers = Keepers::choose(&entries, &snapshot.me.name);
        let mut at_peers = BTreeSet::new();
        let mut at_keepers = BTreeSet::new();
        for entry in entries {
            for silence in unpack(entry.packed, entry.age, now) {
                at_peers.insert(silence.state());
                if keepers.include(entry.peer) {
                    at_keepers.insert(silence.state());
                }
                self.add_from_peer(silence);
            }
        }
        self.end_returned(now);
        let is_keeper = keepers.include(&snapshot.me.name);
        let published_before = std::mem::take(&mut self.published);
        for state in self.known.values().map(Silence::state) {
            // A bot that has begun to publish a silence goes on until a keeper has it.
            let awaits_keeper = published_before.contains(&state) && !at_keepers.contains(&state);
            if is_keeper || !at_peers.contains(&state) || awaits_keeper {
                self.published.insert(state);
            }
        }
        self.published.iter().map(|state| (state.id, state.is_ended)).collect()
    }

    /// Moves the silences that are over to the expired ones.
    fn expire(&mut self, snapshot: &Snapshot) {
        let mut over = Vec::new();
        self.known.retain(|id, silence| {
            let lasts = snapshot.now.time < silence.until;
            // A restored one ends too early if the clock of this host is ahead.
            if !lasts && !self.restored.contains(id) {
                over.push(*id);
            }
            lasts
        });
        self.stored_ends.retain(|id, end| {
            let has_passed = has_passed_for_most(*end, self.stored_at, snapshot);
            over.extend(has_passed.then_some(*id));
            !has_passed
        });
        for id in over {
            if !self.expired.contains(&id) {
                self.expired.push_front(id);
            }
        }
        self.expired.truncate(KEPT_MAX);
    }

    /// Ends the copies of expired silences. Such an end reaches all bots, like that by a person.
    fn end_returned(&mut self, now: Time) {
        for id in &self.expired {
            let Some(copy) = self.known.get_mut(id) else { continue };
            if copy.until.since(now) > COPIES_DIFFER_BY {
                copy.ended.get_or_insert_with(|| (now, ENDED_BY_EXPIRY.to_owned()));
            } else {
                self.known.remove(id);
            }
        }
    }

    /// The times of a peer replace those that were read from a file.
    fn add_from_peer(&mut self, silence: Silence) {
        if self.restored.remove(&silence.id)
            && let Some(known) = self.known.get_mut(&silence.id)
        {
            known.from = silence.from;
            known.until = silence.until;
        }
        self.add(silence);
    }

    /// The entry for the row of this bot. The oldest ends are left out if they don't fit.
    pub fn entry(&self, snapshot: &Snapshot) -> Vec<u8> {
        let mut packed = FORMAT.to_owned();
        for silence in self.all().iter().filter(|one| self.published.contains(&one.state())) {
            let line = silence.pack(snapshot.now.time);
            if packed.len() + line.len() <= SILENCES_BYTES_MAX {
                packed.push_str(&line);
            }
        }
        packed.into_bytes()
    }

    /// The text from which the next run of this bot restores the silences. The last lines have only
    /// the id of an expired silence. 0.6.0 skips the line with the checksum, as it does any invalid one.
    pub fn stored(&self, now: Now) -> String {
        let lines: String = self.all().iter().map(|silence| silence.pack(now.time)).collect();
        let expired: String = self.expired.iter().map(|id| format!("\n{id:x}")).collect();
        let body = format!("{lines}{expired}\n");
        let checksum = stable_hash(body.bytes());
        format!("{}\n{FORMAT}\n{CHECKSUM}{checksum:x}{body}", now.wall.unix_millis())
    }

    /// Adds the silences of [`Self::stored`]. Returns false if the text is damaged, but still uses
    /// its intact lines.
    pub fn restore(&mut self, text: &str, now: Now) -> bool {
        let Some((first_line, rest)) = text.split_once('\n') else { return false };
        let Ok(stored_at_millis) = first_line.parse() else { return false };
        // A line that was cut short may name another node, such as db-1 instead of db-12.
        let packed = rest.rsplit_once('\n').map_or("", |(complete, _)| complete);
        self.stored_at = Wall::from_unix_millis(stored_at_millis);
        let age = now.wall.since(self.stored_at);
        for silence in unpack(packed.as_bytes(), age, now.time) {
            self.restored.insert(silence.id);
            self.add(silence);
        }
        for silence in unpack(packed.as_bytes(), Duration::ZERO, now.time) {
            let left_millis = silence.until.since(now.time).as_millis() as u64;
            let end = Wall::from_unix_millis(stored_at_millis.saturating_add(left_millis));
            self.stored_ends.insert(silence.id, end);
        }
        let ids = packed.lines().skip(1).filter_map(|line| u32::from_str_radix(line, 16).ok());
        self.expired.extend(ids.take(KEPT_MAX));
        self.end_returned(now.time);
        is_intact(rest)
    }
}

/// Checks a file after its first line. One that 0.6.0 wrote has no checksum.
fn is_intact(text: &str) -> bool {
    let Some(lines) = text.strip_prefix(FORMAT).filter(|rest| rest.ends_with('\n')) else {
        return false;
    };
    let Some(checked) = lines.strip_prefix(&format!("\n{CHECKSUM}")) else { return true };
    let (checksum, body) = checked.split_at(checked.find('\n').unwrap_or_default());
    u64::from_str_radix(checksum, 16) == Ok(stable_hash(body.bytes()))
}

/// Whether a time has passed by the clocks of most bots. One clock alone decides nothing. Half of
/// them are enough if all bots were restarted since `stored_at`: more hosts boot with a late clock
/// than with an early one.
fn has_passed_for_most(at: Wall, stored_at: Wall, snapshot: &Snapshot) -> bool {
    let rows = snapshot.present().filter_map(|member| member.row.as_ref());
    let offsets: Vec<_> =
        rows.map(|row| row.clock_offset_millis(snapshot.now)).chain([0]).collect();
    let own = snapshot.now.wall.unix_millis();
    let passed = offsets.iter().filter(|by| own.saturating_add_signed(**by) >= at.unix_millis());
    let passed = passed.count();
    // An incarnation is the time of a start in milliseconds.
    let mut starts = snapshot.present().map(|member| member.record.incarnation.0);
    let decides_tie = starts.all(|start| start >= stored_at.unix_millis());
    passed > (offsets.len() / 2).max(1) || 2 * passed == offsets.len() && decides_tie
}

/// Whether another bot publishes this silence, or its end. Also true if no other bot could.
pub fn is_passed_on(silence: &Silence, snapshot: &Snapshot) -> bool {
    let entries = peer_entries(snapshot);
    let mut published =
        entries.iter().flat_map(|entry| unpack(entry.packed, entry.age, snapshot.now.time));
    entries.is_empty() || published.any(|other| other.state() == silence.state())
}
