//! Copies of the rows of all nodes, and of the rosters that they refer to.
//!
//! Only the source of a row writes it. All other bots store a copy and pass it on. Versions order
//! the copies. A copy cannot be read before its roster has arrived.
//!
//! [`Replication`] owns the copies and their rules: what each side of an exchange is missing, what
//! fits into a message, and how much memory the rows of other nodes may use. It reads [`Members`]
//! and never changes them. It reports what it received, and its caller decides how to react.

mod copies;
mod memory;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use self::copies::Copies;
use self::memory::Memory;
use crate::context::counters::Refusal;
use crate::context::members::{ME, Members, Slot};
use crate::identity::Instance;
use crate::limits::{EXCHANGE_CONTENT_BYTES_MAX, WANT_TIMEOUT, WANTS_MAX};
use crate::message::digest::Line;
use crate::message::{Exchange, RowNews};
use crate::row::roster::{PackedRoster, Roster, RosterId};
use crate::row::{Merge, Row, Version};
use crate::util::time::Time;

/// Whole frames are pushed, and urgent patches passed on, only while they are younger than this.
const FRAME_IS_NEWS: Duration = Duration::from_secs(2);

/// A loss of large packets is news for longer, because its patch may arrive with a digest.
const LARGE_LOST_IS_NEWS: Duration = Duration::from_secs(10);

/// A message counts as full after this many rows did not fit.
const LEFT_OUT_MAX: usize = 16;

/// The first copy of a row leaves so many bytes of the credit of a hub, and a newer copy without news
/// twice as many. Otherwise these would use it up all the time, and neither news nor a large row
/// would ever fit.
pub(super) const NEWS_RESERVE: usize = EXCHANGE_CONTENT_BYTES_MAX / 3;

/// Which side has an older version of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outdated {
    /// This bot has an older version, or none (0), and should request the newer one.
    Ours(Version),
    /// The peer has an older version, or none.
    Theirs,
    /// Neither has to send anything now.
    Neither,
}

/// Events in a received row to which the caller has to react.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Received {
    /// Its source pushed a change. Pass on everything after this version.
    pub(crate) push_since: Option<Version>,
    /// Its source just detected that large packets are lost.
    pub(crate) tells_of_large_lost: bool,
}

/// The rows of all nodes, including our own, with their rosters.
#[derive(Debug)]
pub(crate) struct Replication {
    /// Older rows are dropped.
    age_max: Duration,
    /// Older rows are neither passed on nor accepted, because they would be dropped soon.
    age_sent_max: Duration,
    /// Indexed by the index of the member's slot. An entry with another slot belongs to a former
    /// member.
    copies: Vec<(Slot, Copies)>,
    rosters: BTreeMap<RosterId, Arc<Roster>>,
    /// Rosters to request, with the members whose rows refer to them. Some rows may have been
    /// replaced since.
    missing: BTreeSet<(RosterId, Slot)>,
    /// When each missing roster was last requested.
    requested: BTreeMap<RosterId, Time>,
    /// The memory that the rows and rosters of other nodes use.
    memory: Memory,
}

impl Replication {
    /// Creates an empty store. Rows are dropped when they are older than `age_max`.
    pub(crate) fn new(age_max: Duration) -> Self {
        Self {
            age_max,
            age_sent_max: age_max / 2,
            copies: Vec::new(),
            rosters: BTreeMap::new(),
            missing: BTreeSet::new(),
            requested: BTreeMap::new(),
            memory: Memory::default(),
        }
    }

    fn copies_of(&self, slot: Slot) -> Option<&Copies> {
        let (held, copies) = self.copies.get(slot.index())?;
        (*held == slot).then_some(copies)
    }

    fn copies_of_mut(&mut self, slot: Slot) -> &mut Copies {
        if self.copies.len() <= slot.index() {
            self.copies.resize_with(slot.index() + 1, || (slot, Copies::default()));
        }
        let stored = &mut self.copies[slot.index()];
        if stored.0 != slot {
            *stored = (slot, Copies::default());
        }
        &mut stored.1
    }
}

/// Lookup.
impl Replication {
    /// The latest readable row of a member.
    pub(crate) fn row(&self, slot: Slot) -> Option<&Arc<Row>> {
        self.copies_of(slot)?.readable()
    }

    /// The average size of the stored rows on the wire, in bytes.
    pub(crate) fn average_len(&self, members: &Members) -> f64 {
        let (mut rows, mut bytes) = (0_usize, 0);
        for row in members.all().filter_map(|(slot, _)| self.row(slot)) {
            rows += 1;
            bytes += row.packed_len();
        }
        bytes as f64 / rows.max(1) as f64
    }

    /// The latest stored version, readable or not. 0 if there is none.
    pub(crate) fn version(&self, slot: Slot) -> Version {
        self.copies_of(slot).map_or(0, Copies::version)
    }

    /// The same, but 0 if that version is too old to be passed on.
    pub(crate) fn version_to_report(&self, slot: Slot, now: Time) -> Version {
        let fresh = self
            .copies_of(slot)
            .filter(|copies| now.since(copies.version_at()) <= self.age_sent_max);
        fresh.map_or(0, Copies::version)
    }
}

/// Requests.
impl Replication {
    /// Compares a row with the version that a peer reports. `refresh` returns the time after which
    /// the next whole row of a source should have arrived without a request.
    pub(crate) fn compare(
        &self,
        slot: Slot,
        reported: Line,
        is_digest: bool,
        refresh: impl FnOnce() -> Duration,
        now: Time,
    ) -> Outdated {
        let (held, held_at, requested) =
            self.copies_of(slot).map_or((0, Time::ZERO, 0), |copies| {
                (copies.version(), copies.version_at(), copies.requested(now, WANT_TIMEOUT))
            });
        if reported.version > held.max(requested) {
            // A newer row without a changed state is not worth a message of its own. Our next
            // digests bring it, unless they get lost.
            let is_news = held == 0 || reported.changed > held;
            let waits = is_digest && !is_news && now < held_at + refresh();
            return if waits { Outdated::Neither } else { Outdated::Ours(held) };
        }
        if is_digest && reported.version < held { Outdated::Theirs } else { Outdated::Neither }
    }

    /// Records that this version was requested from a peer. Until it arrives, no other peer is
    /// asked for it.
    pub(crate) fn record_request(&mut self, slot: Slot, version: Version, now: Time) {
        self.copies_of_mut(slot).request(version, now);
    }

    /// Whether there is memory for more rows of a member.
    pub(crate) fn has_room(&self, slot: Slot, members: &Members) -> bool {
        self.memory.may_take(0, is_known(slot, members), members)
    }

    /// The rosters to request from a peer: rows refer to them, and no peer was asked for them
    /// recently. The first one to be asked is the peer that sent such a row, and it has the roster.
    pub(crate) fn missing_rosters(&mut self, now: Time) -> Vec<RosterId> {
        let mut wanted: Vec<RosterId> = Vec::new();
        let mut next = Some(RosterId(0));
        while let Some(first) = next.filter(|_| wanted.len() < WANTS_MAX) {
            let mut missing = self.missing.range((first, ME)..);
            let waited = missing.find(|(roster, slot)| self.waits_for(*roster, *slot));
            let is_due = |roster: &RosterId| {
                let asked_at = self.requested.get(roster);
                asked_at.is_none_or(|at| now.since(*at) >= WANT_TIMEOUT)
            };
            wanted.extend(waited.map(|(roster, _)| *roster).filter(is_due));
            // One row that waits for this roster is enough. Continue with the next roster.
            next = waited.and_then(|(roster, _)| roster.0.checked_add(1).map(RosterId));
        }
        self.requested.extend(wanted.iter().map(|roster| (*roster, now)));
        wanted
    }

    /// Forgets that these rosters were requested.
    pub(crate) fn withdraw_rosters(&mut self, rosters: &[RosterId]) {
        for roster in rosters {
            self.requested.remove(roster);
        }
    }

    fn waits_for(&self, roster: RosterId, slot: Slot) -> bool {
        self.copies_of(slot).is_some_and(|copies| copies.waits_for(roster))
    }
}

/// Received data.
impl Replication {
    /// Stores a frame, patches or both that a peer sent. Versions that are already stored change
    /// nothing.
    pub(crate) fn receive_row(
        &mut self,
        news: &RowNews,
        members: &Members,
        now: Time,
    ) -> Result<Received, Refusal> {
        let slot = members.of_instance(news.source).ok_or(Refusal::RowUnknown)?;
        if slot == ME {
            return Ok(Received::default());
        }
        if news.age > self.age_sent_max {
            return Err(Refusal::RowOld);
        }
        let held = self.version(slot);
        if news.version() <= held {
            // The same push arrives from several peers.
            return Ok(Received::default());
        }
        let is_known = is_known(slot, members);
        let bytes_before = self.copies_of(slot).map_or(0, Copies::bytes);
        // A row that replaces one of the same size is accepted even if there is no room for more.
        let more = news.packed_len().saturating_sub(bytes_before);
        if !self.memory.may_take(more, is_known, members) {
            return Err(Refusal::RowsFull);
        }
        if let Some((frame, age)) = &news.frame
            && frame.version() > held
        {
            let roster = self.rosters.get(&frame.roster());
            let mut row = Row::new(Arc::clone(frame), None, *age, now);
            if roster.is_some_and(|roster| row.supply(roster).is_err()) {
                return Err(Refusal::RowMismatch);
            }
            if roster.is_some() {
                self.copies_of_mut(slot).replace(Arc::new(row));
            } else {
                let unread = self.copies_of_mut(slot).replace_unread(row);
                if let Some(roster) = unread {
                    self.missing.remove(&(roster, slot));
                    self.requested.remove(&roster);
                }
                self.missing.insert((frame.roster(), slot));
            }
        }
        let copies = self.copies_of_mut(slot);
        let before = copies.version();
        // Like the source, push urgent patches. Everything else waits for the regular exchange of
        // digests.
        let is_recent = news.age < FRAME_IS_NEWS;
        let (mut is_urgent, mut tells_of_large_lost) = (false, false);
        for patch in &news.patches {
            match copies.extend(patch, news.age, now) {
                Merge::Taken => {
                    is_urgent |= is_recent && patch.is_urgent();
                    tells_of_large_lost |=
                        news.age < LARGE_LOST_IS_NEWS && patch.tells_of_large_lost();
                }
                Merge::Known => {}
                Merge::Gap => break,
            }
        }
        copies.end_request();
        let (frame, bytes) = (copies.frame_version(), copies.bytes());
        self.memory.replace(bytes_before, bytes, is_known);
        // Pass on all received patches, even those that were already stored here. A peer that lacks
        // one of them could not read the later ones.
        let first = news.patches.first();
        let came_after =
            first.map_or(before, |first| first.version().saturating_sub(1).max(frame)).min(before);
        Ok(Received { push_since: is_urgent.then_some(came_after), tells_of_large_lost })
    }

    /// Stores a roster that a peer sent. Returns how many of the rows that refer to it do not match
    /// it.
    pub(crate) fn receive_roster(
        &mut self,
        packed: &PackedRoster,
        members: &Members,
    ) -> Result<usize, Refusal> {
        let id = packed.id();
        let listed = self.missing.range((id, ME)..).take_while(|(missing, _)| *missing == id);
        let waiting: Vec<_> =
            listed.map(|(_, slot)| *slot).filter(|slot| self.waits_for(id, *slot)).collect();
        for slot in &waiting {
            self.missing.remove(&(id, *slot));
        }
        let held = self.rosters.get(&id).cloned();
        if waiting.is_empty() {
            return if held.is_none() { Err(Refusal::RosterUnwanted) } else { Ok(0) };
        }
        self.requested.remove(&id);
        let roster = match held {
            Some(roster) => roster,
            None => {
                let roster = packed.unpack(members.by_name().map(|(name, _)| name));
                let is_known = waiting.iter().any(|slot| is_known(*slot, members));
                if !self.memory.may_take(roster.bytes(), is_known, members) {
                    waiting.into_iter().for_each(|slot| self.copies_of_mut(slot).drop_unread());
                    return Err(Refusal::RowsFull);
                }
                self.memory.replace(0, roster.bytes(), is_known);
                self.rosters.insert(id, Arc::clone(&roster));
                roster
            }
        };
        let fits = |slot: &Slot| self.copies_of_mut(*slot).supply(&roster);
        Ok(waiting.len() - waiting.iter().copied().filter(fits).count())
    }
}

/// Sent data.
impl Replication {
    /// The update of a row for peers that have version `since` of it. `None` if there is nothing
    /// newer, or if they need a whole row that is too old to be pushed.
    pub(crate) fn news(
        &self,
        slot: Slot,
        source: Instance,
        since: Version,
        now: Time,
    ) -> Option<RowNews> {
        let row = self.row(slot)?;
        let news = RowNews::since(source, row, since, now)?;
        (news.frame.is_none() || row.age(now) < FRAME_IS_NEWS).then_some(news)
    }

    /// The stored ones of the `wanted` rosters, as many as fit into a message.
    pub(crate) fn rosters(&self, wanted: &[RosterId]) -> impl Iterator<Item = PackedRoster> {
        let mut room = EXCHANGE_CONTENT_BYTES_MAX;
        let fits = move |roster: &&Arc<Roster>| {
            let len = roster.packed_len();
            let fits = len <= room;
            room -= if fits { len } else { 0 };
            fits
        };
        wanted.iter().filter_map(|id| self.rosters.get(id)).filter(fits).map(|roster| roster.pack())
    }

    /// Adds rows to an answer. `lacking` has the versions that the peer already has. Changes come
    /// before whole rows, and the rows that are the most versions behind come first. Returns
    /// whether all fit into `room`.
    pub(crate) fn add_rows(
        &self,
        answer: &mut Exchange,
        lacking: BTreeMap<Slot, Version>,
        mut room: usize,
        members: &Members,
        now: Time,
    ) -> bool {
        let has_hubs = members.shape().nodes_per_hub() > 0.0;
        // A hub has the whole rows of all others waiting for each of its spokes.
        let reserve = |slot: Slot, version: Version| match members.get(slot) {
            _ if !has_hubs => 0,
            _ if version == 0 => NEWS_RESERVE,
            Some(source) if source.liveness.changed() > version => 0,
            _ => 2 * NEWS_RESERVE,
        };
        let mut lacking: Vec<_> = lacking.into_iter().collect();
        lacking.sort_by_cached_key(|&(slot, version)| {
            let lag = self.version(slot).saturating_sub(version);
            let is_whole = self.row(slot).is_none_or(|row| version < row.frame().version());
            (reserve(slot, version), is_whole, Reverse(lag))
        });
        let mut left_out = 0;
        for (slot, version) in lacking {
            if left_out == LEFT_OUT_MAX || has_hubs && room <= reserve(slot, version) {
                break;
            }
            let row = self.row(slot).filter(|row| row.age(now) <= self.age_sent_max);
            let news = members.get(slot).zip(row).and_then(|(member, row)| {
                RowNews::since(member.record.instance, row, version, now)
            });
            let Some(news) = news else { continue };
            let len = news.weight();
            if len > room || answer.rows.len() >= WANTS_MAX {
                left_out += 1;
                continue;
            }
            room -= len;
            answer.rows.push(news);
        }
        left_out == 0
    }
}

/// The own row.
impl Replication {
    /// Stores a new version of the own row, for peers that request it.
    pub(crate) fn publish(&mut self, row: Arc<Row>) {
        self.copies_of_mut(ME).replace(row);
    }

    /// Stores a roster of the own row. Returns the stored copy if a peer has the same roster.
    pub(crate) fn share_roster(&mut self, roster: Arc<Roster>) -> Arc<Roster> {
        Arc::clone(self.rosters.entry(roster.id()).or_insert(roster))
    }
}

/// Expiry.
impl Replication {
    /// Call this when a member is back that was dead or had left. Its latest row is from before
    /// that.
    pub(crate) fn came_back(&mut self, slot: Slot) {
        self.copies_of_mut(slot).came_back();
    }

    /// Whether a member is back after it was lost, and no newer row of it has arrived.
    pub(crate) fn is_of_before(&self, slot: Slot) -> bool {
        self.copies_of(slot).is_some_and(Copies::is_of_before)
    }

    /// Drops the rows of a member that was removed or has a new incarnation.
    pub(crate) fn forget(&mut self, slot: Slot) {
        if self.copies_of(slot).is_some() {
            *self.copies_of_mut(slot) = Copies::default();
        }
    }

    /// Drops the rows of a member that are too old.
    pub(crate) fn expire(&mut self, slot: Slot, now: Time) {
        if self.version(slot) > 0 {
            let age_max = self.age_max;
            self.copies_of_mut(slot).expire(age_max, now);
        }
    }

    /// Drops rosters to which no row refers, except `own`, and recomputes the used memory. Called
    /// once a second.
    pub(crate) fn collect_garbage(&mut self, members: &Members, own: RosterId, now: Time) {
        let mut missing = std::mem::take(&mut self.missing);
        missing.retain(|(roster, slot)| self.waits_for(*roster, *slot));
        self.missing = missing;
        self.requested.retain(|_, asked_at| now.since(*asked_at) < WANT_TIMEOUT);

        let mut memory = Memory::default();
        let mut used = Vec::new();
        for (slot, member) in members.others() {
            memory.count_member(member.known);
            let Some(copies) = self.copies_of(slot) else { continue };
            memory.replace(0, copies.bytes(), member.known);
            for roster in copies.rosters() {
                // Nearly all rows have the same roster.
                if used.last() != Some(&(roster, member.known)) {
                    used.push((roster, member.known));
                }
            }
        }
        used.sort_unstable();
        let is_used = |roster: RosterId, by_known| used.binary_search(&(roster, by_known)).is_ok();
        // The memory of a roster counts for known members if a row of any of them refers to it.
        self.rosters.retain(|id, roster| {
            let (by_known, by_unknown) = (is_used(*id, true), is_used(*id, false));
            let keeps = by_known || by_unknown || *id == own;
            if keeps {
                memory.replace(0, roster.bytes(), by_known || !by_unknown);
            }
            keeps
        });
        self.memory = memory;
    }
}

fn is_known(slot: Slot, members: &Members) -> bool {
    members.get(slot).is_some_and(|member| member.known)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::row::Frame;
    use crate::row::cell::Cell;
    use crate::util::time::Wall;

    #[test]
    fn the_truth_table_of_a_reported_version() {
        let now = Time::ZERO + Duration::from_secs(3600);
        let mut replication = Replication::new(Duration::from_secs(600));
        let frame = |version| {
            let frame = Frame::new(version, RosterId(1), Wall::default(), &[Cell::default()]);
            Row::new(Arc::new(frame), None, Duration::ZERO, now)
        };
        replication.publish(Arc::new(frame(5)));
        let (digest, push) = (true, false);
        // Columns: the case, digest or push, the reported version, the version of the latest
        // changed state, the expected result.
        let table = [
            ("the same", digest, 5, 2, Outdated::Neither),
            ("an older one in a digest", digest, 4, 2, Outdated::Theirs),
            ("an older one in a push", push, 4, 2, Outdated::Neither),
            ("a newer one with a change", digest, 7, 6, Outdated::Ours(5)),
            ("a newer one without", digest, 7, 5, Outdated::Neither),
            ("a newer one without, in a push", push, 7, 5, Outdated::Ours(5)),
        ];
        for (what, is_digest, version, changed, expected) in table {
            let reported = Line { version, changed, ..Line::default() };
            let compare = |replication: &Replication, now| {
                replication.compare(ME, reported, is_digest, || Duration::from_secs(15), now)
            };
            assert_eq!(compare(&replication, now), expected, "{what}");
        }
    }

    #[test]
    fn a_roster_that_is_wanted_many_times_fills_one_message_at_most() {
        let mut replication = Replication::new(Duration::from_secs(600));
        let names = (0..1000).map(|number| format!("{number:0>200}").parse());
        let roster = Roster::new(names.map(|name| name.expect("a valid name")));
        let id = roster.id();
        replication.share_roster(roster);
        assert_eq!(replication.rosters(&vec![id; WANTS_MAX]).count(), 1);
    }
}
