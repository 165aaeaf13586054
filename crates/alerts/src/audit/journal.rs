//! Keeps all bots' recent notifications, so that any bot can say who was notified.
//!
//! No alert depends on the journal, only the time of the next reminder. A bot publishes its own
//! notifications for a few minutes, and again whenever a node joins or returns. The longest-running
//! bots then also publish everyone else's, because the senders may be gone.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::{
    Instance, Now, Reader, RowEntry, Snapshot, Time, Topic, Version, Wall, put_varint,
};
use canary_insight::clock::{ClockSteps, apart};
use canary_insight::{Effect, Latest, NotificationRecord, Output, packed};

use crate::types::limits::{KEEPERS, SAME_FAULT_WITHIN};

pub(crate) const FILE: &str = "messages";
/// The first byte of the file.
const FORMAT: u8 = 1;
/// Older notifications survive only as events in the history.
const NOTIFICATIONS_MAX: usize = 256;
/// Every frame repeats the row entry, so it only has room for about 70 notifications.
const ENTRY_BYTES_MAX: usize = 8 * 1024;
/// Long enough for a row to spread through even a large mesh.
const PUBLISHED_FOR: Duration = Duration::from_secs(180);

#[derive(Debug)]
struct Entry {
    /// Increases in the order in which this bot learned of the notifications.
    number: u64,
    notification: NotificationRecord,
}

#[derive(Debug, Default)]
pub(crate) struct Journal {
    /// The notifications of open alerts come first, then the rest, newest first.
    entries: Vec<Entry>,
    /// The number of the latest entry, and of the latest one restored from the file.
    latest: u64,
    restored: u64,
    /// The frame version last read from each bot.
    frames: BTreeMap<Instance, Version>,
    /// The bot instances that were present last time, sorted by name.
    present: Vec<Instance>,
    /// When a new instance last appeared.
    joined_at: Option<Time>,
    clock: ClockSteps,
    published: Latest<Vec<u64>>,
    stored: Latest<Vec<u64>>,
}

impl Journal {
    /// All notifications, oldest first.
    pub(crate) fn notifications(&self) -> Vec<NotificationRecord> {
        let mut all: Vec<_> = self.entries.iter().map(|entry| entry.notification.clone()).collect();
        all.sort_by_key(|notification| (notification.at, notification.serial));
        all
    }

    /// The notifications that this run has learned of since the last call with the same `cursor`.
    pub(crate) fn added_since(&self, cursor: &mut u64) -> Vec<NotificationRecord> {
        let after = std::mem::replace(cursor, self.latest).max(self.restored);
        let new = self.entries.iter().filter(|entry| entry.number > after);
        let mut added: Vec<_> = new.map(|entry| entry.notification.clone()).collect();
        added.sort_by_key(|notification| (notification.at, notification.serial));
        added
    }

    /// The notifications that this receiver has accepted.
    pub(crate) fn delivered_to(&self, receiver: u64) -> impl Iterator<Item = &NotificationRecord> {
        let all = self.entries.iter().map(|entry| &entry.notification);
        all.filter(move |of| of.receiver == receiver && of.effect != Effect::Dropped)
    }

    pub(crate) fn add(&mut self, notification: NotificationRecord) {
        if self.entries.iter().any(|entry| is_same(&entry.notification, &notification)) {
            return;
        }
        self.latest += 1;
        self.entries.push(Entry { number: self.latest, notification });
        self.entries
            .sort_by_key(|entry| Reverse((entry.notification.at, entry.notification.serial)));
        let mut alerts = BTreeSet::new();
        let mut open = BTreeSet::new();
        for Entry { number, notification } in &self.entries {
            let is_latest = alerts.insert((notification.receiver, notification.alert));
            // The record of a resolution may never arrive, so open alerts mustn't fill the journal.
            if is_latest && notification.effect.leaves_open() && open.len() < NOTIFICATIONS_MAX / 8
            {
                open.insert(*number);
            }
        }
        self.entries.sort_by_key(|entry| !open.contains(&entry.number));
        self.entries.truncate(NOTIFICATIONS_MAX);
    }

    /// Returns false if some of the bytes are malformed.
    fn add_packed(&mut self, mut reader: Reader<'_>, packed_at: Wall) -> bool {
        let mut is_whole = true;
        while !reader.0.is_empty() {
            let Some(bytes) = packed::read_bytes(&mut reader) else { return false };
            match NotificationRecord::read(bytes, packed_at) {
                Some(notification) => self.add(notification),
                None => is_whole = false,
            }
        }
        is_whole
    }

    /// Returns `None` if the file is damaged.
    pub(crate) fn restore(&mut self, text: &str) -> Option<()> {
        let bytes = STANDARD.decode(text.trim()).ok()?;
        let mut reader = Reader(bytes.strip_prefix(&[FORMAT])?);
        let stored_at = Wall::from_unix_millis(reader.varint().ok()?);
        let is_whole = self.add_packed(reader, stored_at);
        self.restored = self.latest;
        is_whole.then_some(())
    }

    /// Reads the other bots' rows, and outputs the row entry and the file if they've changed.
    pub(crate) fn exchange(&mut self, snapshot: &Snapshot, now: Now, outputs: &mut Vec<Output>) {
        if let Some(step) = self.clock.read(now) {
            for Entry { notification, .. } in &mut self.entries {
                step.apply([&mut notification.at, &mut notification.since]);
            }
        }
        self.read_rows(snapshot, now);
        if !self.entries.is_empty() {
            outputs.extend(self.row_entry(snapshot, now));
            outputs.extend(self.file(now.wall));
        }
    }

    fn read_rows(&mut self, snapshot: &Snapshot, now: Now) {
        let before = std::mem::take(&mut self.frames);
        for node in snapshot.nodes() {
            let Some(row) = &node.row else { continue };
            let Some((bytes, age)) = row.entry(Topic::Messages, now.time) else { continue };
            let version = row.frame().version();
            self.frames.insert(node.record.instance, version);
            if before.get(&node.record.instance) != Some(&version) {
                self.add_packed(Reader(bytes), now.wall.back(age));
            }
        }
    }

    /// Returns whether a node has recently joined or returned. A node that was only suspected
    /// doesn't count, because rows must stay small during packet loss.
    fn note_present(&mut self, snapshot: &Snapshot) -> bool {
        let now = snapshot.now.time;
        let present: Vec<_> = snapshot.present().map(|node| node.record.instance).collect();
        if present != self.present {
            let before = BTreeSet::from_iter(std::mem::replace(&mut self.present, present));
            if self.present.iter().any(|run| !before.contains(run)) {
                self.joined_at = Some(now);
            }
        }
        self.joined_at.is_some_and(|at| now.since(at) < PUBLISHED_FOR)
    }

    fn row_entry(&mut self, snapshot: &Snapshot, now: Now) -> Option<Output> {
        let me = &snapshot.me;
        let has_newcomer = self.note_present(snapshot);
        let is_keeper = has_newcomer && is_keeper(snapshot);
        let mut bytes = Vec::new();
        let mut numbers = Vec::new();
        for Entry { number, notification } in &self.entries {
            let is_needed = has_newcomer || apart(now.wall, notification.at) < PUBLISHED_FOR;
            if is_needed
                && (is_keeper || notification.sender == me.name)
                && bytes.len() < ENTRY_BYTES_MAX
            {
                notification.pack(&mut bytes, now.wall);
                numbers.push(*number);
            }
        }
        let is_urgent = numbers.iter().any(|number| !self.published.value().contains(number));
        if !self.published.replace(numbers) {
            return None;
        }
        Output::entry(RowEntry::new(Topic::Messages, bytes), is_urgent)
    }

    fn file(&mut self, now: Wall) -> Option<Output> {
        if !self.stored.replace(self.entries.iter().map(|entry| entry.number).collect()) {
            return None;
        }
        // After a restart, the clock may be behind the stored times.
        let stored_at = self.entries.iter().map(|entry| entry.notification.at).fold(now, Wall::max);
        let mut bytes = vec![FORMAT];
        put_varint(&mut bytes, stored_at.unix_millis());
        for entry in &self.entries {
            entry.notification.pack(&mut bytes, stored_at);
        }
        Some(Output::File { name: FILE.to_owned(), text: STANDARD.encode(bytes) })
    }
}

/// Every bot that tried to send a notification drops it separately, but that counts as one drop.
fn is_same(one: &NotificationRecord, other: &NotificationRecord) -> bool {
    let is_copy = one.sender == other.sender && one.serial == other.serial;
    let is_same_loss =
        one.effect == Effect::Dropped && apart(one.since, other.since) < SAME_FAULT_WITHIN;
    one.alert == other.alert
        && one.receiver == other.receiver
        && one.effect == other.effect
        && (is_copy || is_same_loss)
}

fn is_keeper(snapshot: &Snapshot) -> bool {
    let me = &snapshot.me;
    let others = snapshot.present().filter(|node| node.takes_part).map(|node| &node.record);
    let older = others.filter(|of| (of.incarnation, &of.name) < (me.incarnation, &me.name));
    older.count() < KEEPERS
}
