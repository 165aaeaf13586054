//! Live changes: a journal of events, and a stream for watching clients.
//!
//! One task checks for changes once a second. It encodes each message once for all watchers, so
//! that many watchers cost little more than one. A watcher that does not read misses messages and
//! then gets `reload`. Until then, it costs nothing.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use canary_core::{Events, RowState, Snapshot, Version, Wall};
use canary_history::{StoredEvent, when};
use canary_insight::Assessment;
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, broadcast};

use super::Problem;
use super::views::{state_code, time};
use crate::json::{Event, Pair, Verdict};
use crate::lost_packets::LostPackets;
use crate::pair_matrix::PairMatrix;
use crate::{HistoryState, PeerMark};

/// How often to check for changes.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of stored events.
const EVENTS_MAX: usize = 1_024;
/// The maximum number of concurrent watchers. Each holds a connection.
pub(super) const WATCHERS_MAX: usize = 64;
/// How many checks a watcher may be behind before it misses messages.
const BEHIND_MAX: usize = 16;
/// The maximum number of changed pairs that are sent after one check. If more pairs change at once,
/// it is cheaper for a client to read the whole matrix.
const PAIRS_MAX: usize = 256;
/// The stream sends a `tick` after this many checks, to show that the connection is alive.
const QUIET_POLLS: u64 = 5;
/// The maximum number of marks per minute. More marks would displace other events.
const MARKS: (usize, Duration) = (30, Duration::from_secs(60));

/// The topics of the stream.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "lowercase")]
pub(super) enum Topic {
    Verdict,
    Incident,
    Node,
    Pair,
    Mark,
    Alert,
}

impl Topic {
    pub(super) const ALL: [Self; 6] =
        [Self::Verdict, Self::Incident, Self::Node, Self::Pair, Self::Mark, Self::Alert];

    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Verdict => "verdict",
            Self::Incident => "incident",
            Self::Node => "node",
            Self::Pair => "pair",
            Self::Mark => "mark",
            Self::Alert => "alert",
        }
    }

    /// Reads a list of topics from a query. No list means all topics.
    pub(super) fn list(topics: Option<&str>) -> Result<Vec<Self>, Problem> {
        let Some(topics) = topics else { return Ok(Self::ALL.to_vec()) };
        let named = |name: &str| Self::ALL.into_iter().find(|topic| topic.as_str() == name);
        let unknown = || {
            Problem::bad_request(
                "topics must be some of verdict, incident, node, pair, mark and alert, separated by commas",
            )
        };
        let names = topics.split(',').map(str::trim).filter(|name| !name.is_empty());
        let topics: Vec<_> =
            names.map(|name| named(name).ok_or_else(unknown)).collect::<Result<_, _>>()?;
        if topics.is_empty() { Err(unknown()) } else { Ok(topics) }
    }

    /// Returns the topic of an event, by the prefix of its kind.
    pub(super) fn of(event: &Event) -> Self {
        match event.kind.as_str() {
            kind if kind.starts_with("incident") => Self::Incident,
            kind if kind.starts_with("path") => Self::Pair,
            kind if kind == "mark" || kind.starts_with("silence") => Self::Mark,
            kind if kind.starts_with("alert") => Self::Alert,
            _ => Self::Node,
        }
    }
}

/// One message of the stream (WHATWG HTML, section 9.2). A message without a topic is for all
/// watchers.
#[derive(Debug)]
pub(super) struct Message {
    pub(super) topic: Option<Topic>,
    /// The sequence number of an event. `None` for messages that are not stored.
    pub(super) id: Option<u64>,
    pub(super) text: String,
}

impl Message {
    fn new(topic: Topic, id: Option<u64>, data: &impl Serialize) -> Self {
        Self { topic: Some(topic), id, text: spell(topic.as_str(), id, data) }
    }

    fn for_all(event: &str, field: &str, value: impl Serialize) -> Self {
        Self {
            topic: None,
            id: None,
            text: spell(event, None, &serde_json::json!({ field: value })),
        }
    }
}

pub(super) fn spell(event: &str, id: Option<u64>, data: &impl Serialize) -> String {
    // The JSON has no line breaks, so no text in it can end the message.
    let data = serde_json::to_string(data).expect("messages are texts and numbers");
    let id = id.map(|id| format!("id: {id}\n")).unwrap_or_default();
    format!("{id}event: {event}\ndata: {data}\n\n")
}

/// The journal and the watchers.
#[derive(Debug)]
pub(crate) struct Live {
    state: Mutex<Journal>,
    pub(super) messages: broadcast::Sender<Arc<Vec<Message>>>,
    pub(super) permits: Arc<Semaphore>,
    pub(super) lost: Mutex<LostPackets>,
}

/// The stored events, and the positions up to which the sources were read.
#[derive(Debug, Default)]
struct Journal {
    events: Events<Arc<Event>, EVENTS_MAX>,
    /// The positions up to which the events of the mesh and the events of incidents were read.
    read: (u64, u64),
    verdict: String,
    history_problem: Option<String>,
    updates: u64,
    marks: VecDeque<Wall>,
    /// `None` while there is no watcher.
    sent: Option<Sent>,
}

/// The last sent state of every pair.
#[derive(Debug)]
struct Sent {
    names: Vec<canary_core::NodeName>,
    /// Which of these nodes were not dead. When a node dies, earlier successes to it become stale.
    present: Vec<bool>,
    rows: Vec<SentRow>,
}

#[derive(Debug)]
struct SentRow {
    version: Option<Version>,
    row: RowState,
    /// One byte per pair, as in the packed form of the matrix.
    states: Box<[u8]>,
}

/// The result of adding a mark.
#[derive(Debug)]
pub(super) enum Marked {
    Set(Arc<Event>),
    TooMany,
}

impl Default for Live {
    fn default() -> Self {
        Self {
            state: Mutex::default(),
            lost: Mutex::default(),
            messages: broadcast::channel(BEHIND_MAX).0,
            permits: Arc::new(Semaphore::new(WATCHERS_MAX)),
        }
    }
}

impl Live {
    fn journal(&self) -> MutexGuard<'_, Journal> {
        canary_net::lock(&self.state)
    }

    /// Reads new events and changes, and sends them to the watchers.
    pub(crate) fn update(
        &self,
        snapshot: &Arc<Snapshot>,
        report: &Assessment,
        history: HistoryState,
    ) {
        canary_net::lock(&self.lost).observe(snapshot);
        let mut journal = self.journal();
        let watched = self.messages.receiver_count() > 0;
        let messages = journal.update(snapshot, report, history, watched);
        if watched && !messages.is_empty() {
            // An error means that the last watcher has just disconnected.
            let _ = self.messages.send(Arc::new(messages));
        }
    }

    /// Returns the events with a larger sequence number, oldest first.
    pub(super) fn after(&self, sequence: u64) -> Vec<Arc<Event>> {
        let journal = self.journal();
        journal.events.after(|event| event.sequence <= sequence).cloned().collect()
    }

    /// Adds a mark.
    pub(super) fn mark(&self, text: String, now: Wall) -> Marked {
        let mut journal = self.journal();
        let since = now.back(MARKS.1);
        journal.marks.retain(|at| *at > since && *at <= now);
        if journal.marks.len() >= MARKS.0 {
            return Marked::TooMany;
        }
        journal.marks.push_back(now);
        Marked::Set(self.add_mark(&mut journal, now, |sequence| Event::mark(sequence, now, text)))
    }

    /// Adds a mark that was set at another bot.
    pub(crate) fn receive(&self, mark: PeerMark, now: Wall) {
        let PeerMark { at, node, text } = mark;
        let event = |sequence| Event::mark(sequence, at, text).of_node(&node);
        self.add_mark(&mut self.journal(), now, event);
    }

    /// Adds an event of a silence, a break or a message.
    pub(crate) fn add(&self, event: Event, now: Wall) {
        self.add_mark(&mut self.journal(), now, |sequence| Event { sequence, ..event });
    }

    fn add_mark(
        &self,
        journal: &mut Journal,
        now: Wall,
        event: impl FnOnce(u64) -> Event,
    ) -> Arc<Event> {
        journal.begin(now);
        let event = journal.push(event);
        let message = Message::new(Topic::of(&event), Some(event.sequence), &*event);
        let _ = self.messages.send(Arc::new(vec![message]));
        event
    }

    /// Returns the events since `recorded` as records of the history. Failures of paths are left
    /// out, because the history has them with the measurements.
    pub(crate) fn events_after(&self, recorded: &mut u64, now: Wall) -> Vec<StoredEvent> {
        let events = self.after(*recorded);
        *recorded = events.last().map_or(*recorded, |event| event.sequence);
        let events = events.iter().filter(|event| Topic::of(event) != Topic::Pair);
        let stored = |event: &Arc<Event>| StoredEvent {
            // The times of incidents are those of most clocks, and not always those of this host.
            at: when::parse(&event.at, now)
                .ok()
                .filter(|_| event.incident.is_none() && event.silence.is_none())
                .unwrap_or(now),
            text: serde_json::to_string(&**event).expect("an event is texts and numbers"),
        };
        events.map(stored).collect()
    }
}

impl Journal {
    /// The first sequence number is derived from the time, so that numbers increase across
    /// restarts. They stay small enough for JavaScript.
    fn begin(&mut self, now: Wall) {
        if self.events.next() == 0 {
            self.events.skip(now.unix_millis().saturating_mul(1_000).clamp(1, 1 << 52));
        }
    }

    fn push(&mut self, event: impl FnOnce(u64) -> Event) -> Arc<Event> {
        Arc::clone(self.events.push(|sequence| Arc::new(event(sequence))))
    }

    fn update(
        &mut self,
        snapshot: &Arc<Snapshot>,
        report: &Assessment,
        history: HistoryState,
        watched: bool,
    ) -> Vec<Message> {
        self.begin(snapshot.now.wall);
        self.updates += 1;
        let mut messages = Vec::new();
        let (mesh_from, incidents_after) = self.read;
        for event in snapshot.events.since(mesh_from) {
            // Events that were dropped before they were read also leave a gap in these numbers.
            self.events.skip(event.sequence.saturating_sub(self.read.0));
            self.read.0 = event.sequence + 1;
            let event = self.push(|sequence| Event::of_mesh(sequence, event));
            messages.push(Message::new(Topic::of(&event), Some(event.sequence), &*event));
        }
        for event in report.events.iter().filter(|event| event.sequence > incidents_after) {
            self.events.skip(event.sequence.saturating_sub(self.read.1 + 1));
            self.read.1 = event.sequence;
            let event = self.push(|sequence| Event::of_incident(sequence, event));
            messages.push(Message::new(Topic::Incident, Some(event.sequence), &*event));
        }
        if self.verdict != report.verdict || self.history_problem != history.trouble {
            self.verdict.clone_from(&report.verdict);
            self.history_problem.clone_from(&history.trouble);
            let verdict = Verdict::of(report, snapshot).with_history(history);
            messages.push(Message::new(Topic::Verdict, None, &verdict));
        }
        if watched {
            self.compare(snapshot, &mut messages);
        } else {
            self.sent = None;
        }
        if self.updates.is_multiple_of(QUIET_POLLS) {
            messages.push(Message::for_all("tick", "as_of", time(snapshot.now.wall)));
        }
        messages
    }

    /// Sends the pairs whose state changed since the last check. Unchanged rows are skipped.
    fn compare(&mut self, snapshot: &Arc<Snapshot>, messages: &mut Vec<Message>) {
        let matrix = PairMatrix::of(Arc::clone(snapshot));
        let names: Vec<_> =
            (0..matrix.nodes().len()).map(|index| matrix.name(index).clone()).collect();
        let present: Vec<_> =
            matrix.nodes().iter().map(|node| node.row != RowState::Dead).collect();
        let mut is_read_again = false;
        let sent = match self.sent.take() {
            Some(sent) if sent.names == names => {
                is_read_again = sent.present != present;
                sent.rows
            }
            // If the nodes changed, the rows cannot be compared. Without watchers, no earlier state
            // was recorded.
            Some(_) | None => {
                messages.push(Message::for_all("reload", "nodes_changed", true));
                Vec::new()
            }
        };
        let mut sent = sent.into_iter();
        let (mut changes, mut rows) = (Vec::new(), Vec::with_capacity(names.len()));
        for (source, node) in matrix.nodes().iter().enumerate() {
            let before = sent.next();
            // The bot's own results are newer than its published row, so they are read every time.
            let version = matrix
                .member(source)
                .map(|member| member.row.as_ref().map_or(0, |row| row.version()));
            let is_unchanged =
                |row: &SentRow| version.is_some() && row.version == version && row.row == node.row;
            if !is_read_again && before.as_ref().is_some_and(is_unchanged) {
                rows.extend(before);
                continue;
            }
            let cells = matrix.row(source);
            let states: Box<[_]> = cells.iter().map(state_code).collect();
            if let Some(before) = before {
                let pairs = states.iter().zip(&before.states).zip(&cells).enumerate();
                changes.extend(
                    pairs
                        .filter(|(_, ((now, before), _))| now != before)
                        .map(|(target, (_, cell))| (source, target, *cell)),
                );
            }
            rows.push(SentRow { version, row: node.row, states });
        }
        self.sent = Some(Sent { names, present, rows });
        if changes.len() <= PAIRS_MAX {
            messages.extend(changes.iter().map(|(source, target, cell)| {
                Message::new(Topic::Pair, None, &Pair::of(&matrix, *source, *target, cell))
            }));
        } else {
            messages.push(Message::for_all("reload", "pairs_changed", changes.len()));
        }
    }
}
