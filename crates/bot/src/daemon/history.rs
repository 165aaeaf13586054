//! The history of a running bot. One thread records its snapshots, writes the files and reads them,
//! so that a slow disk never delays a measurement or the API.

mod files;
mod missed_marks;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use canary_api::{HistoryConfig, HistoryState, PeerMark};
use canary_core::{MemberView, NodeName};
use canary_history::{
    Minute, Record, Recorder, Store, StoredEvent, Wanted, add, candidates, keepers, missing, moved,
    packed, packed_latest, zone,
};
use canary_net::{Boxed, LogThrottle, clock};
use canary_node::{Historian, Mark, Reader, Recall, RecallError};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tracing::{info, warn};

use crate::daemon::diagnosis::Explained;
use files::Directory;
pub(crate) use files::test_directory;

/// How often a snapshot is recorded. Pairs are measured at most once a second.
const RECORD_INTERVAL: Duration = Duration::from_secs(1);
/// Most requests that wait for the thread.
const WAITING_MAX: usize = 64;
/// The longest answer to another bot in bytes. A message of the mesh holds more.
const ANSWER_BYTES_MAX: usize = 384 << 10;
/// One request covers at most this many minutes, so that its answer is short enough.
const REQUEST_MINUTES_MAX: u32 = 7 * 24 * 60;
/// The same for a request for all pairs of a source, which needs much more memory. A matrix needs
/// one minute.
const ROW_MINUTES_MAX: u32 = 10;
/// The most events that wait for the thread.
const EVENTS_MAX: usize = 4_096;
/// If two clocks differ by more milliseconds, their minutes are not the same. A copy then shows the
/// state at a second better than the record of the source.
const CLOCKS_APART_MAX: u64 = 2_000;
/// The most keepers that are asked for the rows of a node that does not answer.
const KEEPERS_ASKED: usize = 4;
/// The most marks of other bots per minute, as for those that clients set at this bot.
const MARKS_MAX: (usize, Duration) = (30, Duration::from_secs(60));

/// If a bot starts within this time after it stopped, an incident that is still there is the same
/// one. After a longer time, it may have been over in between.
const RESTART_MAX: Duration = Duration::from_secs(600);
/// Incidents that have been open for longer than this count as new after a restart.
const OPEN_MAX: Duration = Duration::from_secs(7 * 24 * 3600);

/// An order for the thread.
#[derive(Debug)]
enum Order {
    Read(Wanted, oneshot::Sender<Vec<Record>>),
    /// Write everything, and end.
    Close(oneshot::Sender<()>),
}

/// The history of one bot.
#[derive(Debug)]
pub(crate) struct Archive {
    reader: Reader,
    orders: SyncSender<Order>,
    /// Events for the thread. They are no orders, so that requests cannot crowd them out.
    events: Arc<Mutex<Vec<StoredEvent>>>,
    state: Arc<Mutex<HistoryState>>,
    marks: Arc<Mutex<Marks>>,
}

/// Answers other bots. It does not keep the bot alive, because the bot owns it.
#[derive(Debug)]
struct Answerer {
    orders: SyncSender<Order>,
    marks: Arc<Mutex<Marks>>,
}

/// Marks that were set at other bots, until the API reads them.
#[derive(Debug, Default)]
struct Marks {
    waiting: Vec<PeerMark>,
    received: Vec<Instant>,
}

impl Archive {
    /// Starts to record the snapshots of a bot, and answers the requests of other bots.
    pub(crate) fn start(
        reader: Reader,
        config: &HistoryConfig,
        explained: Explained,
    ) -> std::io::Result<Arc<Self>> {
        let (orders, received) = sync_channel(WAITING_MAX);
        let state = Arc::<Mutex<HistoryState>>::default();
        let events = Arc::<Mutex<Vec<StoredEvent>>>::default();
        let keeper = Keeper {
            events: Arc::clone(&events),
            reader: reader.clone(),
            recorder: Recorder::default(),
            directory: config.directory.clone(),
            bytes_max: config.bytes_max,
            explained,
            state: Arc::clone(&state),
            waiting: Vec::new(),
            written: Minute::default(),
        };
        std::thread::Builder::new()
            .name("history".to_owned())
            .spawn(move || keeper.run(&received))?;
        let marks = Arc::<Mutex<Marks>>::default();
        let answerer = Answerer { orders: orders.clone(), marks: Arc::clone(&marks) };
        reader.answer_from(Arc::new(answerer));
        Ok(Arc::new(Self { reader, orders, events, state, marks }))
    }

    /// Writes what was recorded, and stops recording.
    pub(crate) async fn close(&self) {
        let (done, closed) = oneshot::channel();
        if self.orders.try_send(Order::Close(done)).is_ok() {
            let _ = tokio::time::timeout(RECORD_INTERVAL, closed).await;
        }
    }

    /// Where the records are, and whether they can be written.
    pub(crate) fn state(&self) -> HistoryState {
        canary_net::lock(&self.state).clone()
    }

    /// Stores events. If the disk hangs for long, the latest ones are lost.
    pub(crate) fn record_events(&self, events: Vec<StoredEvent>) {
        let mut waiting = canary_net::lock(&self.events);
        waiting.extend(events);
        waiting.truncate(EVENTS_MAX);
    }

    /// The marks of other bots that arrived since the last call.
    pub(crate) fn take_marks(&self) -> Vec<PeerMark> {
        std::mem::take(&mut canary_net::lock(&self.marks).waiting)
    }

    /// Sends a mark to all present bots.
    pub(crate) fn spread(self: &Arc<Self>, text: &str) {
        let snapshot = self.reader.snapshot();
        let mark =
            Mark { node: snapshot.me.name.clone(), text: text.to_owned(), age: Duration::ZERO };
        for member in snapshot.present().filter(|member| member.takes_part) {
            let (reader, member, mark) = (self.reader.clone(), member.clone(), mark.clone());
            canary_net::spawn(async move {
                if let Err(error) = reader.mark(&member, mark).await {
                    tracing::debug!(%error, "a node did not take a mark");
                }
            });
        }
    }

    async fn read(&self, wanted: Wanted) -> Option<Vec<Record>> {
        let (reply, answer) = oneshot::channel();
        self.orders.try_send(Order::Read(wanted, reply)).ok()?;
        answer.await.ok()
    }

    /// Returns records of this bot and, where they have gaps, of others. Also returns the nodes
    /// whose measurements are missing, and why.
    pub(crate) async fn recall(
        self: Arc<Self>,
        wanted: Wanted,
    ) -> (Vec<Record>, Vec<(NodeName, String)>) {
        let snapshot = self.reader.snapshot();
        let is_of_events = |source: &&NodeName| {
            wanted.target.as_ref() == Some(*source) && **source != snapshot.me.name
        };
        if let Some(source) = wanted.source.as_ref().filter(is_of_events) {
            // Only a node itself has its events.
            let Some(member) = snapshot.member(source) else { return Default::default() };
            return match self.request(member, source, &wanted).await {
                Ok(records) => (records, Vec::new()),
                Err(error) => (Vec::new(), vec![(source.clone(), error.to_string())]),
            };
        }
        let Some(own) = self.read(wanted.clone()).await else {
            let why = "this bot has too many requests for its history".to_owned();
            return (Vec::new(), vec![(snapshot.me.name.clone(), why)]);
        };
        let mut records: BTreeMap<Option<NodeName>, Vec<Record>> = BTreeMap::new();
        for record in own {
            records.entry(record.source().cloned()).or_default().push(record);
        }
        let me = &snapshot.me.name;
        let sources: Vec<_> = match &wanted.source {
            Some(source) => vec![source],
            None => snapshot.nodes().map(|member| &member.record.name).chain([me]).collect(),
        };
        let mut asking = JoinSet::new();
        for source in sources {
            let held = records.get(&Some(source.clone())).map_or(&[][..], Vec::as_slice);
            let is_held = missing(held, source, &wanted.minutes) == 0;
            // A bot that was restarted may have lost its measurements, and others have copies.
            if source == me && (is_held || wanted.target.as_ref() == Some(me)) {
                continue;
            }
            let (archive, source, wanted) = (Arc::clone(&self), source.clone(), wanted.clone());
            asking.spawn(async move { archive.ask(source, is_held, wanted).await });
        }
        let mut unanswered = Vec::new();
        while let Some(asked) = asking.join_next().await {
            let Ok((name, mut others, why)) = asked else { continue };
            let held = records.entry(Some(name.clone())).or_default();
            if name != *me {
                // The source has all its results, and this bot only copies of some.
                std::mem::swap(held, &mut others);
            }
            add(held, others);
            if let Some(why) = why
                && missing(held, &name, &wanted.minutes) > 0
            {
                unanswered.push((name, why));
            }
        }
        unanswered.sort_unstable();
        (records.into_values().flatten().collect(), unanswered)
    }

    /// Requests the row of a node from the node itself, and then from its keepers. The node may be
    /// this bot, or no longer a member. `is_held` is true if this bot has a copy of every minute.
    async fn ask(
        self: Arc<Self>,
        name: NodeName,
        is_held: bool,
        wanted: Wanted,
    ) -> (NodeName, Vec<Record>, Option<String>) {
        let snapshot = self.reader.snapshot();
        let (is_me, member) = (name == snapshot.me.name, snapshot.member(&name));
        let present = member.filter(|member| member.status.is_present());
        let (mut records, mut why) = (Vec::new(), None);
        let knows_better = |member: &MemberView| {
            let offset = member.row.as_ref().map_or(0, |row| row.clock_offset_millis(snapshot.now));
            // Bots of the first release have no history, and count a request for it as malformed.
            member.reports_missing
                && (wanted.source.is_some() || offset.unsigned_abs() <= CLOCKS_APART_MAX)
        };
        if let Some(member) = present.filter(|member| !is_held || knows_better(member)) {
            match self.request(member, &name, &wanted).await {
                Ok(others) => records = others,
                Err(error) => why = Some(error.to_string()),
            }
        }
        if is_held || missing(&records, &name, &wanted.minutes) == 0 {
            return (name, records, None);
        }
        let all = candidates(&snapshot);
        let source = if is_me { Some(&snapshot.me) } else { member.map(|member| &member.record) };
        let copies = keepers(&name, source.and_then(|source| zone(&source.labels)), &all);
        let copies = copies.into_iter().filter_map(|keeper| snapshot.member(keeper));
        // A person waits, so they are asked at the same time.
        let mut asking = JoinSet::new();
        for keeper in copies.take(KEEPERS_ASKED) {
            let (archive, keeper) = (Arc::clone(&self), keeper.clone());
            let (name, wanted) = (name.clone(), wanted.clone());
            asking.spawn(async move { archive.request(&keeper, &name, &wanted).await });
        }
        while let Some(asked) = asking.join_next().await {
            // Bots of earlier releases have no copies. The source has the better reason.
            if let Ok(Ok(others)) = asked {
                add(&mut records, others);
            }
        }
        if missing(&records, &name, &wanted.minutes) == 0 {
            return (name, records, None);
        }
        let of = wanted.target.map_or_else(String::new, |target| format!(" of {target}"));
        let why = why.unwrap_or_else(|| match is_me || present.is_some() {
            true => format!("{name} has no record{of} at this time"),
            false => format!("{name} is down, and no other node has its record{of} at this time"),
        });
        (name, records, Some(why))
    }

    async fn request(
        &self,
        member: &MemberView,
        source: &NodeName,
        wanted: &Wanted,
    ) -> Result<Vec<Record>, RecallError> {
        // The notes of a keeper are not those of the source.
        let events = wanted.events && wanted.source.is_some() && member.record.name == *source;
        let wanted =
            Wanted { source: Some(source.clone()), events, nodes: false, ..wanted.clone() };
        let mut records = Vec::new();
        for part in parts(&wanted) {
            let request = Recall {
                source: source.clone(),
                target: part.target.clone(),
                minutes: (part.minutes.start().0, part.minutes.end().0),
                now: self.reader.snapshot().now.wall,
                notes: events,
            };
            let segment = self.reader.recall(member, request).await?;
            let malformed = |error: canary_history::FormatError| {
                RecallError::Unanswered(member.record.name.clone(), error.to_string())
            };
            canary_history::read(&segment, &part, &mut |record| records.push(record))
                .map_err(malformed)?;
        }
        Ok(records)
    }
}

/// A request for only the events of a node. A pair of a node with itself has no measurements.
fn events_of(node: &NodeName, minutes: RangeInclusive<Minute>) -> Wanted {
    let node = Some(node.clone());
    Wanted { source: node.clone(), target: node, nodes: false, ..Wanted::all(minutes) }
}

/// Splits a request into parts whose answers are short enough. An answer has some minutes more than
/// its part, because clocks differ. They must not count twice.
fn parts(wanted: &Wanted) -> impl Iterator<Item = Wanted> {
    let (first, last) = (wanted.minutes.start().0, wanted.minutes.end().0);
    (first..=last).step_by(REQUEST_MINUTES_MAX as usize).map(move |first| {
        let last = last.min(first.saturating_add(REQUEST_MINUTES_MAX - 1));
        Wanted { minutes: Minute(first)..=Minute(last), ..wanted.clone() }
    })
}

/// Puts the events last, the latest first. An answer that is too long then lacks old events, and
/// no measurements.
fn measurements_first(records: Vec<Record>) -> Vec<Record> {
    let (measurements, events): (Vec<_>, Vec<_>) =
        records.into_iter().partition(|record| record.source().is_some());
    measurements.into_iter().chain(events.into_iter().rev()).collect()
}

impl Historian for Answerer {
    fn recall(&self, request: Recall) -> Boxed<Option<Vec<u8>>> {
        let ahead = i64::try_from(clock::wall().unix_millis()).unwrap_or(i64::MAX)
            - i64::try_from(request.now.unix_millis()).unwrap_or(i64::MAX);
        let (first, last) = request.minutes;
        let length_max =
            if request.target.is_some() { REQUEST_MINUTES_MAX } else { ROW_MINUTES_MAX };
        let last = last.min(first.saturating_add(length_max));
        let shift = ahead / 60_000;
        let is_of_events = request.target.as_ref() == Some(&request.source);
        // Different clocks may also differ by a part of a minute.
        let wanted = Wanted {
            minutes: Minute(first).plus(shift - 1)..=Minute(last).plus(shift + 1),
            source: Some(request.source),
            target: request.target,
            events: request.notes,
            nodes: false,
        };
        let (reply, answer) = oneshot::channel();
        let is_sent = self.orders.try_send(Order::Read(wanted, reply)).is_ok();
        Box::pin(async move {
            let records = answer.await.ok().filter(|_| is_sent)?;
            let records: Vec<_> = records.into_iter().map(|record| moved(record, -ahead)).collect();
            // A bot that was away asks only for events. It needs the latest marks most.
            Some(match is_of_events {
                true => packed_latest(records, ANSWER_BYTES_MAX),
                false => packed(&measurements_first(records), ANSWER_BYTES_MAX),
            })
        })
    }

    fn mark(&self, mark: Mark) -> bool {
        let at = clock::wall().back(mark.age);
        let mut marks = canary_net::lock(&self.marks);
        marks.received.retain(|at| at.elapsed() < MARKS_MAX.1);
        if marks.received.len() >= MARKS_MAX.0 {
            return false;
        }
        marks.received.push(Instant::now());
        marks.waiting.push(PeerMark { at, node: mark.node, text: mark.text });
        true
    }
}

/// The thread that owns the store.
struct Keeper {
    reader: Reader,
    recorder: Recorder,
    events: Arc<Mutex<Vec<StoredEvent>>>,
    directory: Option<PathBuf>,
    bytes_max: u64,
    explained: Explained,
    state: Arc<Mutex<HistoryState>>,
    /// Records that are written when the minute is over. A bot that crashes again and again then
    /// leaves few files.
    waiting: Vec<Record>,
    /// The minute in which records were stored last.
    written: Minute,
}

impl Keeper {
    fn run(mut self, orders: &Receiver<Order>) {
        // Opening the store may take time on a slow disk, so this thread does it.
        let mut store = match &self.directory {
            Some(path) => Store::new(canary_api::HISTORY_MEMORY_BYTES)
                .with_disk(Box::new(Directory::new(path)), self.bytes_max),
            None => Store::new(self.bytes_max),
        };
        if self.directory.is_some() {
            self.report(&store);
            self.resume(&store);
        }
        let mut due = Instant::now();
        self.written = Minute::of(self.reader.snapshot().now.wall);
        loop {
            match orders.recv_timeout(due.saturating_duration_since(Instant::now())) {
                Ok(Order::Read(wanted, reply)) => {
                    // The request may have been cancelled.
                    let _ = reply.send(self.read(&mut store, &wanted));
                }
                Ok(Order::Close(done)) => {
                    self.finish(&mut store);
                    let _ = done.send(());
                    return;
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            // Requests must not delay the recording, however many there are.
            if Instant::now() < due {
                continue;
            }
            if self.reader.is_over() {
                return self.finish(&mut store);
            }
            self.record(&mut store);
            due = Instant::now() + RECORD_INTERVAL;
        }
    }

    /// Passes on what the last run of this bot knew.
    fn resume(&self, store: &Store) {
        let snapshot = self.reader.snapshot();
        let (me, now) = (&snapshot.me.name, snapshot.now.wall);
        let members = store.members(me, now);
        let stopped = members.as_ref().map(|members| members.at);
        self.reader.restore(members.map(|members| members.aged(now)).unwrap_or_default());
        if stopped.is_none_or(|stopped| now.back(RESTART_MAX) > stopped) {
            return;
        }
        let first = Minute::of(now.back(OPEN_MAX));
        let events = events_of(me, first..=Minute::of(now));
        let mut records = Vec::new();
        // Each request for the history reports the files that cannot be read.
        let _ = store.read(&events, &mut |record| records.push(record));
        self.explained.resume(canary_api::open_at_end(&records, now));
    }

    /// Records the present state, and stores the previous minute if it is over.
    fn record(&mut self, store: &mut Store) {
        let snapshot = self.reader.snapshot();
        self.take_events();
        self.waiting.extend(self.recorder.observe(&snapshot));
        let minute = Minute::of(snapshot.now.wall);
        if minute != self.written {
            self.write(store);
            self.written = minute;
        }
    }

    fn take_events(&mut self) {
        self.waiting.extend(canary_net::lock(&self.events).drain(..).map(Record::Event));
    }

    fn finish(&mut self, store: &mut Store) {
        self.take_events();
        self.waiting.extend(self.recorder.finish(&self.reader.snapshot()));
        self.write(store);
    }

    fn read(&mut self, store: &mut Store, wanted: &Wanted) -> Vec<Record> {
        // A minute may have begun since the latest recording.
        self.record(store);
        let snapshot = self.reader.snapshot();
        let mut records = Vec::new();
        for (file, error) in store.read(wanted, &mut |record| records.push(record)) {
            static UNREAD: LogThrottle = LogThrottle::new();
            if let Some(left_out) = UNREAD.allows() {
                warn!(file, %error, left_out, "cannot read a file of the history");
            }
        }
        // The records of this minute are not in the store.
        if *wanted.minutes.end() >= Minute::of(snapshot.now.wall).plus(-1) {
            let is_wanted = |record: &Record| {
                record.source().zip(wanted.source.as_ref()).is_none_or(|(of, wanted)| of == wanted)
            };
            let latest = self.waiting.iter().cloned().chain(self.recorder.so_far(&snapshot));
            let latest: Vec<_> = latest.filter(is_wanted).collect();
            // This release packs them, so it can also read them.
            let latest = packed(&latest, usize::MAX);
            let _ = canary_history::read(&latest, wanted, &mut |record| records.push(record));
        }
        records
    }

    fn write(&mut self, store: &mut Store) {
        store.write(self.reader.snapshot().now.wall, &std::mem::take(&mut self.waiting));
        self.report(store);
    }

    /// Publishes the size of the store and its problem, and logs a new problem.
    fn report(&self, store: &Store) {
        let trouble = store.trouble().map(str::to_owned);
        let size = store.size();
        let mut state = canary_net::lock(&self.state);
        if trouble != state.trouble {
            let directory = self.directory.as_deref().unwrap_or(std::path::Path::new("")).display();
            match &trouble {
                Some(why) => warn!(
                    %directory,
                    why,
                    "cannot store the history on disk: it is kept in memory, and lost at the end of this process"
                ),
                None => info!(%directory, "the history is stored on disk again"),
            }
        }
        *state = HistoryState {
            is_on_disk: self.directory.is_some(),
            bytes: size.disk + size.memory,
            trouble,
        };
    }
}

#[cfg(test)]
mod tests {
    use canary_history::{Row, Sample};

    use super::*;

    fn name(text: &str) -> NodeName {
        text.parse().unwrap()
    }

    /// Asks for a week. Returns what is read from a store with these records, and the answer.
    async fn ask(target: Option<&str>, stored: Vec<Record>) -> (Wanted, Vec<Record>) {
        let (orders, received) = sync_channel(1);
        let answer = Answerer { orders, marks: Arc::default() }.recall(Recall {
            source: name("duck"),
            target: target.map(name),
            minutes: (1_000, 1_000 + REQUEST_MINUTES_MAX),
            now: clock::wall(),
            notes: true,
        });
        let Ok(Order::Read(wanted, reply)) = received.try_recv() else { panic!("nothing is read") };
        reply.send(stored).unwrap();
        let mut records = Vec::new();
        canary_history::read(&answer.await.unwrap(), &wanted, &mut |record| records.push(record))
            .unwrap();
        (wanted, records)
    }

    #[tokio::test]
    async fn many_events_do_not_crowd_measurements_out_of_an_answer() {
        let minute = |minute: Minute| {
            let samples = vec![(name("owl"), Sample::default())];
            let stored = StoredEvent { at: minute.start(), text: "x".repeat(10_000) };
            [Record::Row(Row { source: name("duck"), minute, samples }), Record::Event(stored)]
        };
        let stored = (1_000..1_100).map(Minute).flat_map(minute).collect();
        let (_, answer) = ask(Some("owl"), stored).await;
        assert_eq!(missing(&answer, &name("duck"), &(Minute(1_000)..=Minute(1_099))), 0);
    }

    #[tokio::test]
    async fn another_bot_cannot_make_this_one_read_whole_rows_of_a_week() {
        let (wanted, _) = ask(None, Vec::new()).await;
        assert!(*wanted.minutes.end() < Minute(1_020), "{wanted:?}");
    }

    #[test]
    fn each_minute_is_in_one_part_of_a_long_request() {
        let wanted = Wanted::all(Minute(0)..=Minute(11_000));
        let parts: Vec<_> = parts(&wanted).map(|part| part.minutes).collect();
        assert_eq!(parts, [Minute(0)..=Minute(10_079), Minute(10_080)..=Minute(11_000)]);
    }
}
