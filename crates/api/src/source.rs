//! Where the API gets its data. The program implements [`Source`] for a running bot.

use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use canary_alerts::{AlertCounts, AlertOverview, Answer, Request, WatchdogState};
use canary_core::{Detail, MemberView, NoTrace, NodeName, NotRemoved, Route, Snapshot, Wall};
use canary_history::{Minute, Record, StoredEvent, Summary, Wanted};
use canary_insight::setup::DeliveryFailure;
use canary_insight::silences::Silence;
use canary_insight::{Assessment, NotificationRecord};
use canary_net::Boxed;

use crate::permit::Permit;

/// The source of the data that the API serves.
pub trait Source: Send + Sync + 'static {
    /// The current state of the mesh, as this bot sees it.
    fn snapshot(&self) -> Arc<Snapshot>;
    /// Time since the bot last published a snapshot.
    fn snapshot_age(&self) -> Duration;
    /// The current problems of the mesh, as far as this bot can see them.
    fn report(&self) -> Arc<Assessment>;
    /// The counters of the transport.
    fn transport(&self) -> Transport;
    /// Removes a dead node from the mesh on every bot. `by` names who requested it.
    fn remove(&self, name: NodeName, by: String) -> Removing;
    /// Requests from the node `source` the details of its pair to `target`, which only that node
    /// has.
    fn describe(&self, source: MemberView, target: NodeName) -> DetailFuture;
    /// Finds the route from one node to another.
    fn route(&self, source: NodeName, target: NodeName) -> Routing {
        drop((source, target));
        Box::pin(async { Err(NoTrace::Off) })
    }
    /// Returns recorded measurements, of this bot and of others where this bot has gaps.
    fn recall(&self, wanted: Wanted, _permit: &Permit) -> Recalling {
        drop(wanted);
        Box::pin(async { Recalled::default() })
    }
    /// Sums up the measurements of a node in at most a day.
    fn summarize(
        &self,
        source: NodeName,
        minutes: RangeInclusive<Minute>,
        permit: &Permit,
    ) -> Summarizing {
        let recalling = self.recall(Wanted::for_summary(&source, None, &minutes), permit);
        Box::pin(async move { Summary::of(&minutes, recalling.await.records) })
    }
    /// Records events.
    fn remember(&self, events: Vec<StoredEvent>) {
        drop(events);
    }
    /// The state of the history.
    fn history(&self) -> HistoryState {
        HistoryState::default()
    }
    /// Sends a mark to all other bots.
    fn spread_mark(&self, text: &str) {
        let _ = text;
    }
    /// See [`canary_alerts::Monitor::next_request`].
    fn next_alert_request(&self, _receiver: usize) -> Option<Request> {
        None
    }

    /// See [`canary_alerts::Monitor::answer`].
    fn answer_alert_request(&self, _receiver: usize, _answer: Answer) {}

    /// See [`canary_alerts::Monitor::record_test`].
    fn record_alert_test(&self, _receiver: usize, _failure: Option<DeliveryFailure>) {}

    /// The counters of the messages to the receivers of alerts.
    fn alert_counts(&self) -> AlertCounts {
        AlertCounts::default()
    }

    /// The name of an address in DNS, if it has one.
    fn name_of(&self, _address: std::net::IpAddr) -> Boxed<Option<String>> {
        Box::pin(async { None })
    }

    /// See [`canary_alerts::Monitor::alert_overview`].
    fn alert_overview(&self) -> AlertOverview {
        AlertOverview::default()
    }

    /// See [`canary_alerts::Monitor::new_notifications`].
    fn new_notifications(&self, _cursor: &mut u64) -> Vec<NotificationRecord> {
        Vec::new()
    }

    /// See [`canary_alerts::Monitor::is_watchdog_due`].
    fn is_watchdog_due(&self, _url: u64) -> bool {
        false
    }

    /// See [`canary_alerts::Monitor::record_watchdog_call`].
    fn record_watchdog_call(&self, _failure: Option<DeliveryFailure>) {}

    /// See [`canary_alerts::Monitor::watchdog_state`].
    fn watchdog_state(&self) -> WatchdogState {
        WatchdogState::default()
    }

    /// Compares the files of this bot with the settings in force.
    fn review_files(&self) -> Boxed<FileReview> {
        Box::pin(async { FileReview::default() })
    }
    /// The silences that this bot knows.
    fn silences(&self) -> Vec<Silence> {
        Vec::new()
    }
    /// Adds a silence, or its end, and sends it to all other bots.
    fn add_silence(&self, silence: Silence) {
        drop(silence);
    }
    /// The further networks of the bot, by name.
    fn networks(&self) -> Vec<(String, NetworkSource)> {
        Vec::new()
    }
    /// The breaks and facts of the pulse.
    fn pulse(&self) -> Arc<canary_insight::pulse::View> {
        Arc::default()
    }
    /// Lets the pulse look for the idle timeout again.
    fn test_idle_timeout(&self) {}
    /// Returns the marks that other bots sent since the last call.
    fn peer_marks(&self) -> Vec<PeerMark> {
        Vec::new()
    }
}

/// Where the data of a further network comes from.
#[derive(Clone)]
pub enum NetworkSource {
    /// Its own bot.
    Own(Arc<dyn Source>),
    /// The main network stands for it.
    Main,
    /// This host takes no part in it.
    Absent,
}

impl std::fmt::Debug for NetworkSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("NetworkSource")
    }
}

/// The configuration files of a bot, compared with the settings in force.
#[derive(Clone, Debug, Default)]
pub struct FileReview {
    /// The configuration file. `None` if the bot has none.
    pub path: Option<String>,
    /// Whether the files have other settings.
    pub needs_restart: bool,
    /// Why the bot would not start with them.
    pub errors: Vec<String>,
}

/// The result of a request for a route.
pub type Routing = Pin<Box<dyn Future<Output = Result<Route, NoTrace>> + Send>>;

/// Recorded measurements.
#[derive(Clone, Debug, Default)]
pub struct Recalled {
    /// The records, in no order.
    pub records: Vec<Record>,
    /// Nodes whose measurements are missing, and why.
    pub unanswered: Vec<(NodeName, String)>,
}

/// The result of a request for recorded measurements.
pub type Recalling = Pin<Box<dyn Future<Output = Recalled> + Send>>;

/// The result of a request for a summary.
pub type Summarizing = Pin<Box<dyn Future<Output = Summary> + Send>>;

/// A mark that was set at another bot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerMark {
    /// When it was set, by the clock of this bot.
    pub at: Wall,
    /// The bot at which it was set.
    pub node: NodeName,
    /// Its text.
    pub text: String,
}

/// Where the history is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistoryState {
    /// Whether there is a directory for it.
    pub is_on_disk: bool,
    /// Its size in bytes.
    pub bytes: u64,
    /// Why it cannot be written to disk. `None` if there is no problem.
    pub trouble: Option<String>,
    /// The number of its files in which this run has found damage.
    pub damaged: usize,
    /// Whether the bot has just started, and fetches missing records from other bots.
    pub is_restoring: bool,
}

/// The result of removing a node.
pub type Removing = Pin<Box<dyn Future<Output = Result<(), NotRemoved>> + Send>>;

/// The details that a node has about one of its pairs, and their age, or why the node did not
/// answer.
pub type DetailFuture = Pin<Box<dyn Future<Output = Result<(Detail, Duration), String>> + Send>>;

/// Counters of the mesh's transport.
#[derive(Clone, Debug, Default)]
pub struct Transport {
    /// The bytes of the connections to peers.
    pub traffic: crate::json::Traffic,
    /// Messages and their bytes, by kind and direction.
    pub messages: Vec<Messages>,
    /// Connections and requests that were refused before they reached the core, by reason.
    pub refused: Vec<(String, u64)>,
    /// Log lines that were lost, by reason. Empty if the process uses another logger.
    pub log_lost: Vec<(&'static str, u64)>,
}

/// Messages of one kind in one direction.
#[derive(Clone, Copy, Debug)]
pub struct Messages {
    /// The purpose of the messages.
    pub kind: &'static str,
    /// `in` or `out`.
    pub direction: &'static str,
    /// The number of messages.
    pub count: u64,
    /// Their total size.
    pub bytes: u64,
}
