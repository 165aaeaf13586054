//! Decides when this bot calls the watchdog, an external service that pages if the calls stop.
//!
//! Each bot publishes the result of its latest call. That ranks the bots, and the first one calls.

use std::time::Duration;

use canary_core::{
    NodeName, Reader, Row, RowEntry, Snapshot, Time, Topic, put_varint, stable_hash,
};
use canary_insight::setup::DeliveryFailure;
use canary_insight::{Assessment, DeliveryEntry, Output};

use crate::holds::LEARNING_TIME;

/// The pause after a successful call, and between any two calls by the same bot.
const INTERVAL: Duration = Duration::from_secs(60);
/// The pause before another bot retries a failed call.
const RETRIED_AFTER: Duration = Duration::from_secs(5);
/// How long to wait for each bot ahead of this one, in case it hangs. Making a call and publishing
/// the result takes less time than this.
const TURN: Duration = Duration::from_secs(45);

/// One call to the watchdog's URL.
#[derive(Clone, Debug)]
pub struct WatchdogCall {
    /// The bot that made the call.
    pub caller: NodeName,
    /// When the call finished.
    pub at: Time,
    /// `None` if the call succeeded.
    pub failure: Option<DeliveryFailure>,
}

/// The watchdog calls of this bot and of the bots that it hears.
#[derive(Clone, Debug, Default)]
pub struct WatchdogState {
    /// The latest call by any of these bots.
    pub latest: Option<WatchdogCall>,
    /// A bot with an overdue critical notification. While there is one, no bot calls.
    pub stopped_by: Option<NodeName>,
}

/// A bot's position in the order of callers. Hashes of the names break ties.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
    Worked(u64),
    Untried(u64),
    FailedAt(Time),
}

/// A bot that's configured with the watchdog's URL.
struct Caller {
    standing: Standing,
    latest: Option<WatchdogCall>,
}

impl Caller {
    fn new(name: &NodeName, latest: Option<WatchdogCall>) -> Self {
        let hash = stable_hash(name.as_str().bytes());
        let standing = match &latest {
            None => Standing::Untried(hash),
            Some(call) if call.failure.is_none() => Standing::Worked(hash),
            Some(call) => Standing::FailedAt(call.at),
        };
        Self { standing, latest }
    }

    /// Returns `None` if the bot has a different URL, or none.
    fn read(name: &NodeName, row: &Row, url: u64, now: Time) -> Option<Self> {
        let (bytes, age) = row.entry(Topic::Watchdog, now)?;
        let mut reader = Reader(bytes);
        reader.varint().ok().filter(|theirs| *theirs == url)?;
        let has_called = reader.byte().ok()? != 0;
        let failure = DeliveryFailure::of_code(reader.varint().ok()?.try_into().ok()?);
        let call = WatchdogCall { caller: name.clone(), at: now.back(age), failure };
        Some(Self::new(name, has_called.then_some(call)))
    }
}

#[derive(Debug)]
pub(crate) struct Watchdog {
    /// Identifies the URL across bots.
    pub(crate) url: u64,
    own: Option<WatchdogCall>,
    /// Whether any call has succeeded since this bot started.
    has_worked: bool,
    /// Turns count from this time. It's kept even if the latest caller dies.
    due_at: Time,
    pub(crate) state: WatchdogState,
}

impl Watchdog {
    pub(crate) fn new(url: u64, now: Time, outputs: &mut Vec<Output>) -> Self {
        let new = Self {
            url,
            own: None,
            has_worked: false,
            due_at: now + LEARNING_TIME,
            state: WatchdogState::default(),
        };
        outputs.extend(new.entry());
        new
    }

    /// Whether this bot should call now. It doesn't if one of its critical notifications `is_overdue`.
    pub(crate) fn is_due(
        &mut self,
        snapshot: &Snapshot,
        assessment: &Assessment,
        is_overdue: bool,
    ) -> bool {
        let now = snapshot.now.time;
        let me = Caller::new(&snapshot.me.name, self.own.clone());
        self.state.stopped_by = is_overdue.then(|| snapshot.me.name.clone());
        let mut rank = 0;
        for node in snapshot.present() {
            let name = &node.record.name;
            let is_hidden = assessment.reach.hidden.binary_search(name).is_ok();
            let Some(row) = node.row.as_deref().filter(|_| !is_hidden) else { continue };
            if DeliveryEntry::of(row, now).is_some_and(|entry| entry.is_overdue) {
                self.state.stopped_by.get_or_insert_with(|| name.clone());
            }
            let Some(other) = Caller::read(name, row, self.url, now) else { continue };
            rank += u32::from(other.standing < me.standing);
            if let Some(call) = other.latest {
                self.note(call);
            }
        }
        if self.state.stopped_by.is_some() || assessment.is_outdated(now) {
            self.due_at = self.due_at.max(now);
            return false;
        }
        let has_paused = self.own.as_ref().is_none_or(|own| now.since(own.at) >= INTERVAL);
        // This bot may be the only one with a route out, so it doesn't wait for all the others to try.
        let is_failing = self.state.latest.as_ref().is_some_and(|call| call.failure.is_some());
        let retries = self.has_worked && is_failing;
        has_paused && (retries || now >= self.due_at + TURN * rank)
    }

    fn note(&mut self, call: WatchdogCall) {
        let pause = if call.failure.is_some() { RETRIED_AFTER } else { INTERVAL };
        self.due_at = self.due_at.max(call.at + pause);
        if self.state.latest.as_ref().is_none_or(|latest| latest.at <= call.at) {
            self.state.latest = Some(call);
        }
    }

    /// Records a call by this bot, and returns the row entry that publishes it.
    pub(crate) fn record(&mut self, call: WatchdogCall) -> Option<Output> {
        self.note(call.clone());
        self.has_worked |= call.failure.is_none();
        self.own = Some(call);
        self.entry()
    }

    /// The entry's age is the age of the latest call. Later releases may append fields.
    fn entry(&self) -> Option<Output> {
        let mut bytes = Vec::new();
        put_varint(&mut bytes, self.url);
        bytes.push(self.own.is_some().into());
        let failure = self.own.as_ref().and_then(|call| call.failure);
        put_varint(&mut bytes, failure.map_or(0, DeliveryFailure::code).into());
        Output::entry(RowEntry::new(Topic::Watchdog, bytes), true)
    }
}
