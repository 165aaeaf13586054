//! The history of a running bot. One thread records its snapshots, writes the files and reads them,
//! so that a slow disk never delays a measurement or the API.

mod answerer;
mod copied_summaries;
mod durability;
mod files;
mod former_name;
mod keeper;
mod marks;
mod missed_copies;
mod missed_marks;
mod open_incidents;
mod restore;
mod summaries;

use std::collections::BTreeMap;
use std::sync::mpsc::{SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use canary_api::{HistoryConfig, HistoryState};
use canary_core::{MemberView, NodeName, Snapshot};
use canary_history::{
    Candidate, Cell, DAY, Minute, Record, StoredEvent, Wanted, add, candidates, keepers, missing,
};
use canary_node::{Reader, Recall, RecallError};
use canary_queries::PeerMark;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use self::answerer::{Answerer, REQUEST_MINUTES_MAX, ROW_MINUTES_MAX};
use self::durability::ActionWriter;
use self::keeper::{Keeper, Order, Shared};
use self::marks::Marks;
use crate::diagnosis::Explained;

/// Most requests that wait for the thread.
const WAITING_MAX: usize = 64;
/// How long a bot that stops waits for its disk. The rest of the shutdown takes up to 3 s, and both
/// the systemd unit and the chart allow 10 s.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// A full queue usually has room again within milliseconds.
const CLOSE_RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// The most events that wait for the thread.
const EVENTS_MAX: usize = 4_096;
/// If two clocks differ by more milliseconds, their minutes are not the same. A copy then shows the
/// state at a second better than the record of the source.
const CLOCKS_APART_MAX: u64 = 2_000;
/// The most keepers that are asked for the rows of a node that does not answer.
const KEEPERS_ASKED: usize = 4;
/// With rules, a few hubs answer for all other nodes. A bot requests so many rows at the same time,
/// so that it does not fill their queues.
const ROWS_AT_ONCE: usize = WAITING_MAX / 4;
/// With so few members, even a busy bot can afford to ask each of them.
const SMALL_MESH: usize = 16;
/// Bots of earlier releases answer with at most so many minutes of whole rows.
const ROW_MINUTES_MIN: i64 = 10;

/// The members that did not answer a part of a request. Its other parts skip them.
type Failed = Arc<Mutex<BTreeMap<NodeName, RecallError>>>;

/// The history of one bot.
#[derive(Debug)]
pub(crate) struct Archive {
    reader: Reader,
    explained: Explained,
    orders: SyncSender<Order>,
    shared: Arc<Mutex<Shared>>,
    marks: Arc<Mutex<Marks>>,
    action_writer: Arc<ActionWriter>,
}

/// Whether requests that no user waits for are put off. If all bots of a large mesh start at once,
/// they would keep it from forming.
fn must_wait(snapshot: &Snapshot) -> bool {
    snapshot.members.len() > SMALL_MESH && snapshot.is_busy()
}

impl Archive {
    /// Starts to record the snapshots of a bot, and answers the requests of other bots.
    pub(crate) fn start(
        reader: Reader,
        config: &HistoryConfig,
        explained: Explained,
    ) -> std::io::Result<Arc<Self>> {
        let (orders, received) = sync_channel(WAITING_MAX);
        let shared = Arc::<Mutex<Shared>>::default();
        canary_net::lock(&shared).state.is_restoring = true;
        let has_directory = config.directory.is_some();
        let (bot, config, of_keeper) = (reader.clone(), config.clone(), Arc::clone(&shared));
        // Opening the store may take time on a slow disk, so the thread does it.
        let of_bot = explained.clone();
        let run = move || Keeper::open(bot, config, of_bot, of_keeper).run(&received);
        std::thread::Builder::new().name("history".to_owned()).spawn(run)?;
        let marks = Arc::<Mutex<Marks>>::default();
        let driver = Arc::downgrade(&explained.driver);
        let action_writer =
            Arc::new(ActionWriter::new(has_directory, orders.clone(), Arc::clone(&marks), driver));
        reader.answer_from(Arc::new(Answerer {
            orders: orders.clone(),
            marks: Arc::clone(&marks),
            action_writer: Arc::clone(&action_writer),
        }));
        Ok(Arc::new(Self { reader, explained, orders, shared, marks, action_writer }))
    }

    /// Writes what was recorded, and stops recording. That includes the members, which the next run
    /// needs if its join targets are gone.
    pub(crate) async fn close(self: Arc<Self>) {
        let (done, closed) = oneshot::channel();
        let closing = async {
            let mut order = Order::Close(done);
            while let Err(TrySendError::Full(refused)) = self.orders.try_send(order) {
                order = refused;
                tokio::time::sleep(CLOSE_RETRY_INTERVAL).await;
            }
            // An error means that the thread has already ended.
            let _ = closed.await;
        };
        if tokio::time::timeout(CLOSE_TIMEOUT, closing).await.is_err() {
            tracing::warn!(
                "stopping without saving the latest history and members; check the disk of \
                 --data-dir"
            );
        }
    }

    /// Where the records are, and whether they and the other files can be written.
    pub(crate) fn state(&self) -> HistoryState {
        let mut state = canary_net::lock(&self.shared).state.clone();
        state.trouble = state.trouble.or_else(|| self.explained.driver.files.trouble());
        state
    }

    /// The bytes that the events of some minutes take when they're read.
    pub(crate) fn event_bytes(&self, minutes: &Cell) -> u64 {
        let days = minutes.start.floor(DAY)..minutes.end.max(minutes.start);
        canary_net::lock(&self.shared).event_bytes.range(days).map(|(_, bytes)| bytes).sum()
    }

    /// Stores events. If the disk hangs for long, the latest ones are lost.
    pub(crate) fn record_events(&self, events: Vec<StoredEvent>) {
        let waiting = &mut canary_net::lock(&self.shared).events;
        waiting.extend(events);
        waiting.truncate(EVENTS_MAX);
    }

    /// The marks of other bots that arrived since the last call.
    pub(crate) fn take_marks(&self) -> Vec<PeerMark> {
        canary_net::lock(&self.marks).take()
    }

    /// The answer of the thread. `None` if it has too many orders.
    async fn order<T>(&self, order: impl FnOnce(oneshot::Sender<T>) -> Order) -> Option<T> {
        let (reply, answer) = oneshot::channel();
        self.orders.try_send(order(reply)).ok()?;
        answer.await.ok()
    }

    async fn read(&self, wanted: Wanted) -> Option<Vec<Record>> {
        self.order(|reply| Order::Read(wanted, reply)).await
    }

    /// Returns records of this bot and, where they have gaps, of others. Also returns the nodes
    /// whose measurements are missing, and why.
    pub(crate) async fn recall(
        self: Arc<Self>,
        wanted: Wanted,
    ) -> (Vec<Record>, Vec<(NodeName, String)>) {
        let (mut records, mut unanswered, failed) =
            (Vec::new(), BTreeMap::new(), Failed::default());
        // The recording goes on between two days, and only one day of each copy is in memory.
        let length = if wanted.is_of_minutes() { REQUEST_MINUTES_MAX } else { DAY };
        for day in parts(&wanted, length) {
            let (mut found, missing) = self.recall_day(day, &failed).await;
            records.append(&mut found);
            unanswered.extend(missing);
        }
        (records, unanswered.into_iter().collect())
    }

    async fn recall_day(
        self: &Arc<Self>,
        wanted: Wanted,
        failed: &Failed,
    ) -> (Vec<Record>, Vec<(NodeName, String)>) {
        let snapshot = self.reader.snapshot();
        let is_of_events = |source: &&NodeName| {
            wanted.target.as_ref() == Some(*source) && **source != snapshot.me.name
        };
        if let Some(source) = wanted.source.as_ref().filter(is_of_events) {
            // Only a node itself has its events.
            let member = snapshot.member(source).filter(|member| snapshot.dials(&member.record));
            let Some(member) = member else { return Default::default() };
            return match self.request_once(member, source, &wanted, failed).await {
                Ok(records) => (records, Vec::new()),
                Err(error) => (Vec::new(), vec![(source.clone(), error.to_string())]),
            };
        }
        let Some(own) = self.read(wanted.clone()).await else {
            let why = "this bot is handling too many history requests".to_owned();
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
        let (mut asking, mut answers) = (JoinSet::new(), Vec::new());
        for source in sources {
            let held = records.get(&Some(source.clone())).map_or(&[][..], Vec::as_slice);
            let is_held = missing(held, source, &wanted.minutes) == 0;
            // A bot that was restarted may have lost its measurements, and others have copies.
            if source == me && (is_held || wanted.target.as_ref() == Some(me)) {
                continue;
            }
            let (archive, source, wanted) = (Arc::clone(self), source.clone(), wanted.clone());
            let failed = failed.clone();
            asking.spawn(async move { archive.ask(source, is_held, wanted, failed).await });
            if asking.len() >= ROWS_AT_ONCE && !snapshot.rules.is_empty() {
                answers.extend(asking.join_next().await);
            }
        }
        while let Some(asked) = asking.join_next().await {
            answers.push(asked);
        }
        let mut unanswered = Vec::new();
        for asked in answers {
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
        (records.into_values().flatten().collect(), unanswered)
    }

    /// Requests the row of a node from the node itself, and then from its keepers. The node may be
    /// this bot, or no longer a member. `is_held` is true if this bot has a copy of every minute.
    async fn ask(
        self: Arc<Self>,
        name: NodeName,
        is_held: bool,
        wanted: Wanted,
        failed: Failed,
    ) -> (NodeName, Vec<Record>, Option<String>) {
        let snapshot = self.reader.snapshot();
        let (is_me, member) = (name == snapshot.me.name, snapshot.member(&name));
        let present = member.filter(|member| member.status.is_present());
        let dialled = present.filter(|member| snapshot.dials(&member.record));
        let (mut records, mut why) = (Vec::new(), None);
        let knows_better = |member: &MemberView| {
            let offset = member.row.as_ref().map_or(0, |row| row.clock_offset_millis(snapshot.now));
            has_history(member)
                && (wanted.source.is_some() || offset.unsigned_abs() <= CLOCKS_APART_MAX)
        };
        if let Some(member) = dialled.filter(|member| !is_held || knows_better(member)) {
            match self.request_once(member, &name, &wanted, &failed).await {
                Ok(others) => records = others,
                Err(error) => why = Some(error.to_string()),
            }
        }
        if is_held || missing(&records, &name, &wanted.minutes) == 0 {
            return (name, records, None);
        }
        // A person waits, so they are asked at the same time.
        let mut asking = JoinSet::new();
        for keeper in copies(&snapshot, &name).into_iter().take(KEEPERS_ASKED) {
            let (archive, keeper) = (Arc::clone(&self), keeper.clone());
            let (name, wanted, failed) = (name.clone(), wanted.clone(), failed.clone());
            asking
                .spawn(async move { archive.request_once(&keeper, &name, &wanted, &failed).await });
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
        let of =
            wanted.target.map_or_else(String::new, |target| format!(" of its probes to {target}"));
        let why = why.unwrap_or_else(|| match is_me || present.is_some() {
            true if !is_me && dialled.is_none() => format!(
                "the reachability rules don't let this bot connect to {name}, and no copy of \
                 {name}'s record{of} was found for that time"
            ),
            true => format!("{name} has no record{of} for that time"),
            false => format!("{name} is down, and no other node has its record{of} for that time"),
        });
        (name, records, Some(why))
    }

    /// Like [`request`](Self::request), unless the member has failed before.
    async fn request_once(
        &self,
        member: &MemberView,
        source: &NodeName,
        wanted: &Wanted,
        failed: &Failed,
    ) -> Result<Vec<Record>, RecallError> {
        let name = &member.record.name;
        if let Some(error) = canary_net::lock(failed).get(name) {
            return Err(error.clone());
        }
        let answer = self.request(member, source, wanted).await;
        answer
            .inspect_err(|error| drop(canary_net::lock(failed).insert(name.clone(), error.clone())))
    }

    /// Requests records of `source` from a member, in parts whose answers are short enough.
    async fn request(
        &self,
        member: &MemberView,
        source: &NodeName,
        wanted: &Wanted,
    ) -> Result<Vec<Record>, RecallError> {
        // The notes of a keeper are not those of the source.
        let events = wanted.events && wanted.source.is_some() && member.record.name == *source;
        let mut rest =
            Wanted { source: Some(source.clone()), events, nodes: false, ..wanted.clone() };
        let length = if wanted.target.is_some() { REQUEST_MINUTES_MAX } else { ROW_MINUTES_MAX };
        let mut records = Vec::new();
        while let Some(part) = parts(&rest, length).next() {
            let (segment, mut found) = (self.segment(member, source, &part).await?, Vec::new());
            canary_history::read(&segment, &part, &mut |record| found.push(record)).map_err(
                |error| RecallError::Unanswered(member.record.name.clone(), error.to_string()),
            )?;
            let (first, mut last) = part.minutes.into_inner();
            if wanted.target.is_none() {
                let rows = found.iter().filter(|record| matches!(record, Record::Row(_)));
                last = rows
                    .map(Record::minute)
                    .fold(first.plus(ROW_MINUTES_MIN - 1).min(last), Minute::max);
            }
            records.extend(found.into_iter().filter(|record| record.minute() <= last));
            rest.minutes = last.plus(1)..=*wanted.minutes.end();
        }
        Ok(records)
    }

    async fn segment(
        &self,
        member: &MemberView,
        source: &NodeName,
        wanted: &Wanted,
    ) -> Result<Vec<u8>, RecallError> {
        let request = Recall {
            source: source.clone(),
            target: wanted.target.clone(),
            minutes: (wanted.minutes.start().0, wanted.minutes.end().0),
            now: self.reader.snapshot().now.wall,
            notes: wanted.events,
        };
        self.reader.recall(member, request).await
    }
}

/// Bots of the Go program have no history.
fn has_history(member: &MemberView) -> bool {
    member.status.is_present() && member.takes_part
}

/// Whether a member has a history, and the rules let this bot connect to it.
fn can_ask(snapshot: &Snapshot, member: &MemberView) -> bool {
    has_history(member) && snapshot.dials(&member.record)
}

/// The other bots that store the measurements of a node and can be asked, the best first.
fn copies<'a>(snapshot: &'a Snapshot, name: &NodeName) -> Vec<&'a MemberView> {
    let all = candidates(snapshot);
    let keepers = keepers(&Candidate::named(name, snapshot), &all, &snapshot.rules).into_iter();
    let keepers = keepers.filter_map(|keeper| snapshot.member(keeper));
    let mut keepers: Vec<_> = keepers.filter(|of| can_ask(snapshot, of)).collect();
    if is_gone(snapshot, name) {
        // Bots that started later may not have fetched its records yet.
        keepers.sort_by_key(|keeper| keeper.record.incarnation);
    }
    keepers
}

fn is_gone(snapshot: &Snapshot, name: &NodeName) -> bool {
    *name != snapshot.me.name && !snapshot.member(name).is_some_and(|of| of.status.is_present())
}

/// Splits a request into parts of so many minutes. An answer has some minutes more than its part,
/// because clocks differ. They must not count twice.
fn parts(wanted: &Wanted, length: u32) -> impl Iterator<Item = Wanted> + use<> {
    let (first, last, wanted) = (wanted.minutes.start().0, wanted.minutes.end().0, wanted.clone());
    (first..=last).step_by(length as usize).map(move |first| {
        let last = last.min(first.saturating_add(length - 1));
        Wanted { minutes: Minute(first)..=Minute(last), ..wanted.clone() }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_minute_is_in_one_part_of_a_long_request() {
        let wanted = Wanted::all(Minute(0)..=Minute(11_000));
        let parts: Vec<_> = parts(&wanted, REQUEST_MINUTES_MAX).map(|part| part.minutes).collect();
        assert_eq!(parts, [Minute(0)..=Minute(10_079), Minute(10_080)..=Minute(11_000)]);
    }
}
