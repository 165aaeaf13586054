//! The thread that records the snapshots of a bot, and owns its store.

mod summarising;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use canary_api::{HistoryConfig, HistoryState};
use canary_core::{NodeName, Now, Snapshot, Wall};
use canary_history::{
    Cell, FormatError, Members, Minute, Moving, ReadError, RecentFiles, Record, Recorder,
    Selection, Store, StoredEvent, Summary, Visitor, Wanted, moved, packed,
};
use canary_net::LogThrottle;
use canary_node::Reader;
use tokio::sync::oneshot;
use tracing::{info, warn};

use self::summarising::Summarising;
use super::files::Directory;
use super::former_name::FormerName;
use crate::diagnosis::Explained;

/// How often a snapshot is recorded. Pairs are measured at most once a second.
pub(super) const RECORD_INTERVAL: Duration = Duration::from_secs(1);
/// If a bot starts within this time after it stopped, an incident that is still there is the same
/// one. After a longer time, it may have been over in between.
const RESTART_MAX: Duration = Duration::from_secs(600);
/// Incidents that have been open for longer than this count as new after a restart.
const OPEN_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// A clock has jumped, or differs from another one, by more than so many milliseconds.
const CLOCK_EXACT: u64 = 2_000;
/// After the start, so many files are checked for damage with each snapshot.
const CHECKED_AT_ONCE: usize = 4;

/// An order for the thread.
#[derive(Debug)]
pub(super) enum Order {
    Read(Wanted, oneshot::Sender<Vec<Record>>),
    /// Sum up the measurements of a node, for a bot whose clock is so many milliseconds behind.
    Sum(Selection, i64, oneshot::Sender<Summary>),
    /// Store summaries and events of other bots. The answer is whether there's no room for more
    /// days.
    Keep(Copies, oneshot::Sender<bool>),
    /// Store records of other bots. The answer is whether the store is full.
    Write(Vec<Record>, oneshot::Sender<bool>),
    /// Write the waiting events now. An error says why they're only in memory.
    Flush(oneshot::Sender<Result<(), String>>),
    /// Write everything, and end.
    Close(oneshot::Sender<()>),
}

/// What other bots have stored about whole hours or days.
#[derive(Debug, Default)]
pub(super) struct Copies {
    /// Each has one cell and one source, and the times of the store.
    pub(super) summaries: Vec<(Cell, NodeName, Summary)>,
    pub(super) events: Vec<Record>,
}

/// The data that the thread shares with the tasks of the API.
#[derive(Debug, Default)]
pub(super) struct Shared {
    /// Events for the thread. They are no orders, so that requests cannot crowd them out.
    pub(super) events: Vec<StoredEvent>,
    pub(super) state: HistoryState,
    /// Milliseconds by which the clock of this host is behind that of the store.
    pub(super) behind: i64,
    /// The bytes that each day's events take when they're read.
    pub(super) event_bytes: BTreeMap<Minute, u64>,
    /// Whether the store is open, and `lost` has the times before this run.
    pub(super) is_open: bool,
    /// Periods whose records other bots may have, and this one does not.
    pub(super) lost: Vec<Range<Wall>>,
    /// The minutes in which the copies of other nodes have gaps.
    pub(super) missed: BTreeMap<NodeName, RangeInclusive<Minute>>,
    pub(super) former_name: Option<FormerName>,
    /// Whether the bot has looked for the files of a previous run under its name, and found none.
    pub(super) is_without_files: bool,
}

/// The store has the times of the clock that most nodes agree on. So its records stay right when the
/// clock of this host is corrected. Orders have the times of this host.
pub(super) struct Keeper {
    reader: Reader,
    explained: Explained,
    shared: Arc<Mutex<Shared>>,
    directory: Option<PathBuf>,
    store: Store,
    /// They are dropped with each snapshot.
    recent: RecentFiles,
    recorder: Recorder,
    /// The snapshot that was recorded last.
    latest: Arc<Snapshot>,
    /// Milliseconds by which the clock of this host is behind that of the store.
    behind: i64,
    /// Records that are written when the minute is over. A bot that crashes again and again then
    /// leaves few files.
    waiting: Vec<Record>,
    /// The files of earlier runs that were not checked yet, and those that are damaged.
    unchecked: Vec<String>,
    damaged: BTreeSet<String>,
    /// The first minute of the files that were checked.
    checked_from: Option<Minute>,
    /// When the next snapshot is due.
    record_at: Instant,
    summarising: Summarising,
}

/// The wall-clock time at which the monotonic clock began. It changes if the wall clock is set.
fn origin(now: Now) -> i64 {
    now.wall.unix_millis() as i64 - (now.time.micros() / 1_000) as i64
}

fn shifted(at: Wall, millis: i64) -> Wall {
    Wall::from_unix_millis(at.unix_millis().saturating_add_signed(millis))
}

impl Keeper {
    pub(super) fn open(
        reader: Reader,
        HistoryConfig { directory, bytes_max, .. }: HistoryConfig,
        explained: Explained,
        shared: Arc<Mutex<Shared>>,
    ) -> Self {
        let store = match &directory {
            Some(path) => Store::new(canary_api::HISTORY_MEMORY_BYTES)
                .with_disk(Box::new(Directory::new(path)), bytes_max),
            None => Store::new(bytes_max),
        };
        let (latest, unchecked) = (reader.snapshot(), store.files());
        let (recorder, behind, waiting, damaged) = Default::default();
        Self {
            reader,
            explained,
            shared,
            directory,
            store,
            recent: RecentFiles::default(),
            recorder,
            latest,
            behind,
            waiting,
            unchecked,
            damaged,
            checked_from: None,
            record_at: Instant::now(),
            summarising: Summarising::default(),
        }
    }

    pub(super) fn run(mut self, orders: &Receiver<Order>) {
        if self.directory.is_some() {
            self.report();
            self.resume();
        } else {
            canary_net::lock(&self.shared).is_without_files = true;
        }
        self.find_lost();
        loop {
            let due =
                self.summarising.next_step().map_or(self.record_at, |at| at.min(self.record_at));
            // A request may have been cancelled.
            match orders.recv_timeout(due.saturating_duration_since(Instant::now())) {
                Ok(Order::Read(wanted, reply)) => {
                    let mut records = Vec::new();
                    self.read(&wanted, 0, &mut |record| records.push(record));
                    let _ = reply.send(records);
                }
                Ok(Order::Sum(selection, ahead, reply)) if !reply.is_closed() => {
                    let summary = self.sum_up(&selection, ahead, &reply);
                    let _ = reply.send(summary);
                }
                Ok(Order::Keep(copies, reply)) => {
                    self.keep_copies(copies);
                    let _ = reply.send(self.store.has_enough_days());
                }
                Ok(Order::Write(records, reply)) => {
                    let records: Vec<_> =
                        records.into_iter().map(|of| moved(of, self.behind)).collect();
                    self.store.write(self.now(), &records);
                    self.report();
                    let _ = reply.send(self.store.is_full());
                }
                Ok(Order::Flush(reply)) => {
                    self.record();
                    self.write();
                    let _ = reply.send(self.store.trouble().map_or(Ok(()), |why| Err(why.into())));
                }
                Ok(Order::Close(done)) => {
                    self.finish();
                    // After a change of address, the next run needs the directory's lock at once.
                    drop(self);
                    let _ = done.send(());
                    return;
                }
                Ok(Order::Sum(..)) | Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            // Requests must not delay the recording, however many there are.
            if Instant::now() < self.record_at {
                self.summarise_next();
                continue;
            }
            if self.reader.is_over() {
                return self.finish();
            }
            self.record();
            self.check_files();
            self.recent = RecentFiles::default();
            self.record_at = Instant::now() + RECORD_INTERVAL;
        }
    }

    /// The time of the latest snapshot, by the clock of the store.
    fn now(&self) -> Wall {
        shifted(self.latest.now.wall, self.behind)
    }

    /// Passes on what the last run of this bot knew.
    fn resume(&self) {
        let (me, now) = (&self.latest.me.name, self.now());
        let members = self.store.members(now);
        let stopped = members.as_ref().filter(|of| of.by == *me).map(|members| members.at);
        canary_net::lock(&self.shared).is_without_files = stopped.is_none();
        match members {
            Some(members) if members.by != *me => {
                let former = FormerName { name: members.by.clone(), stopped_at: members.at };
                canary_net::lock(&self.shared).former_name = Some(former);
                self.reader.restore_after_rename(members.aged(now));
            }
            own => self.reader.restore(own.map(|members| members.aged(now)).unwrap_or_default()),
        }
        if stopped.is_none_or(|stopped| now.back(RESTART_MAX) > stopped) {
            return;
        }
        let events = Wanted::events_of(me, Minute::of(now.back(OPEN_MAX))..=Minute::of(now));
        let mut records = Vec::new();
        // The check of the files reports those that cannot be read.
        let _ = self.store.read(&events, &mut |record| records.push(record));
        self.explained.resume(canary_queries::stored::events::open_at_end(&records, now));
    }

    /// Notes the times before and after the stored records, and the days whose files are gone.
    fn find_lost(&mut self) {
        self.check_files();
        let missing = self.store.find_missing(self.now());
        let (now, mut shared) = (self.now(), canary_net::lock(&self.shared));
        let held = self.store.span(now).map(RangeInclusive::into_inner);
        let (first, end) =
            held.map_or((now, now), |(first, last)| (first.start(), last.plus(1).start()));
        let earlier = Some(Wall::default()..first).filter(|_| !self.store.is_full());
        shared.lost.extend([end..now].into_iter().chain(earlier).filter(|lost| !lost.is_empty()));
        shared.lost.extend(missing.iter().rev().map(|days| days.start.start()..days.end.start()));
        shared.is_open = true;
    }

    /// Looks for damage in some more files, the latest first, and for missing times between them.
    fn check_files(&mut self) {
        for _ in 0..CHECKED_AT_ONCE {
            let Some(file) = self.unchecked.pop() else { return };
            match self.store.check(&file) {
                Ok(Some(minutes)) => {
                    let later = self.checked_from.replace(*minutes.start());
                    let hole = later.map(|later| minutes.end().plus(1).start()..later.start());
                    canary_net::lock(&self.shared)
                        .lost
                        .extend(hole.filter(|hole| !hole.is_empty()));
                }
                Ok(None) => {}
                Err(error) => self.unreadable(file, &error),
            }
        }
    }

    fn unreadable(&mut self, file: String, error: &ReadError) {
        if matches!(error, ReadError::Io(_) | ReadError::Format(FormatError::Later(_))) {
            static UNREAD: LogThrottle = LogThrottle::new();
            if let Some(left_out) = UNREAD.allows() {
                warn!(file, %error, left_out, "cannot read a history file");
            }
        } else if self.damaged.insert(file.clone()) {
            warn!(
                file,
                %error,
                "a history file is corrupt; fetching its records from other nodes; check the disk"
            );
            let lost = self.store.give_up(&file, error).map(|minutes| {
                let ends = [minutes.start().start(), minutes.end().start().min(self.now())];
                shifted(ends[0], -self.behind)..shifted(ends[1], -self.behind)
            });
            canary_net::lock(&self.shared).lost.extend(lost.filter(|lost| !lost.is_empty()));
            self.report();
        }
    }

    /// Records the present state, and stores the previous minute if it is over.
    fn record(&mut self) {
        let snapshot = self.reader.snapshot();
        let is_new_minute = Minute::of(snapshot.now.wall) != Minute::of(self.latest.now.wall);
        self.follow_clock(&snapshot);
        canary_net::lock(&self.shared).behind = self.behind;
        if is_new_minute {
            let (minute, missed) =
                (Minute::of(self.latest.now.wall), &mut canary_net::lock(&self.shared).missed);
            for source in self.recorder.missed(&snapshot) {
                let first =
                    missed.get(source).map_or(minute, |minutes| minute.min(*minutes.start()));
                missed.insert(source.clone(), first..=minute);
            }
        }
        let records = self.recorder.observe(&snapshot);
        self.latest = snapshot;
        self.keep(records);
        if is_new_minute {
            self.write();
            self.summarising.resume();
        }
    }

    /// Finds out by how much the clock of this host is wrong.
    fn follow_clock(&mut self, snapshot: &Snapshot) {
        let jump = origin(snapshot.now) - origin(self.latest.now);
        let has_jumped = jump.unsigned_abs() > CLOCK_EXACT;
        if has_jumped {
            let records = self.recorder.take(&self.latest);
            self.waiting.extend(records.into_iter().map(|record| moved(record, self.behind)));
        }
        let mut rows =
            snapshot.present().filter(|of| of.takes_part).filter_map(|of| of.row.as_ref());
        match (rows.next(), rows.next()) {
            (_, Some(_)) => {
                let behind = origin(self.explained.report().now) - origin(snapshot.now);
                if behind.abs_diff(self.behind) > CLOCK_EXACT {
                    self.behind = if behind.unsigned_abs() > CLOCK_EXACT { behind } else { 0 };
                }
            }
            _ if !has_jumped => {}
            // Of two clocks, the wrong one is known only when it is corrected.
            (Some(row), None)
                if row.clock_offset_millis(snapshot.now).unsigned_abs() <= CLOCK_EXACT =>
            {
                self.write();
                self.store.move_own(snapshot.now.wall, jump - std::mem::take(&mut self.behind));
            }
            _ => {
                self.store.move_own(snapshot.now.wall, 0);
                self.behind = 0;
            }
        }
    }

    /// Adds records, and the events that wait.
    fn keep(&mut self, records: Vec<Record>) {
        let events = std::mem::take(&mut canary_net::lock(&self.shared).events);
        let all = events.into_iter().map(Record::Event).chain(records);
        self.waiting.extend(all.map(|record| moved(record, self.behind)));
    }

    fn finish(&mut self) {
        self.latest = self.reader.snapshot();
        let mut records = self.recorder.finish(&self.latest);
        // Bots that stopped earlier have missed this goodbye. If the host comes back under another name,
        // nothing else tells them that this run has ended.
        if self.latest.settled {
            let mut list = self.latest.member_list();
            list.ended.push((self.latest.me.instance, Duration::ZERO));
            let (at, by) = (self.latest.now.wall, self.latest.me.name.clone());
            records.retain(|record| !matches!(record, Record::Members(_)));
            records.push(Record::Members(Members { at, by, list }));
        }
        self.keep(records);
        self.write();
    }

    /// Visits records with the times of a clock that is so many milliseconds behind this host's.
    fn read(&mut self, asked: &Wanted, ahead: i64, visitor: &mut dyn Visitor) {
        // A minute may have begun since the latest recording.
        self.record();
        let shift = self.behind.saturating_add(ahead);
        let (first, last) = asked.minutes.clone().into_inner();
        let minutes = first.plus(shift / 60_000 - 1)..=last.plus(shift / 60_000 + 1);
        let wanted = &Wanted { minutes, ..asked.clone() };
        let millis = shift.saturating_neg();
        let mut moving = Moving { visitor, millis, minutes: asked.minutes.clone() };
        // A report asks for one node after the other, so the same files are read again.
        let is_of_node = wanted.source.is_some() && wanted.target.is_none();
        let recent = is_of_node.then_some(&mut self.recent);
        for (file, error) in self.store.visit(wanted, &mut moving, recent) {
            self.unreadable(file, &error);
        }
        // The records of this minute are not in the store.
        if *wanted.minutes.end() >= Minute::of(self.now()).plus(-1) || !self.waiting.is_empty() {
            let segment = self.unwritten(wanted.source.as_ref());
            let _ = canary_history::read(&segment, wanted, &mut |record| moving.record(record));
        }
    }

    /// A segment with the records that aren't in the store yet, of one source or of all.
    fn unwritten(&self, source: Option<&NodeName>) -> Vec<u8> {
        let so_far = self.recorder.so_far_of(source, &self.latest);
        let so_far = so_far.into_iter().map(|of| moved(of, self.behind));
        let mut latest = Vec::from_iter(self.waiting.iter().cloned().chain(so_far));
        latest.retain(|record| record.source().zip(source).is_none_or(|(of, source)| of == source));
        packed(&latest, usize::MAX)
    }

    fn write(&mut self) {
        self.store.write(self.now(), &std::mem::take(&mut self.waiting));
        self.report();
    }

    /// Publishes the size of the store and its problem, and logs a new problem.
    fn report(&self) {
        let trouble = self.store.trouble().or(self.summarising.trouble()).map(str::to_owned);
        let size = self.store.size();
        let mut shared = canary_net::lock(&self.shared);
        shared.event_bytes = self.store.event_bytes();
        let state = &mut shared.state;
        if trouble != state.trouble {
            let directory = self.directory.as_deref().unwrap_or(std::path::Path::new("")).display();
            match &trouble {
                Some(why) => warn!(
                    %directory,
                    why,
                    "cannot write history to disk; keeping it in memory, where it is lost when \
                     this process exits"
                ),
                None => info!(%directory, "writing history to disk again"),
            }
        }
        *state = HistoryState {
            is_on_disk: self.directory.is_some(),
            bytes: size.disk + size.memory,
            trouble,
            damaged: self.damaged.len(),
            extent: self.store.extent(),
            ..*state
        };
    }
}
