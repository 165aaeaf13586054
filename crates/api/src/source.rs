//! Where the API gets its data. The program implements [`Source`] for a running bot.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use canary_alerts::{AlertCounts, AlertOverview};
use canary_core::{Detail, MemberView, NodeName, NotRemoved};
use canary_delivery::AlertSource;
use canary_insight::rollout::Stamp;
use canary_insight::silences::Silence;
use canary_insight::silences::victims::Victim;
use canary_insight::{Id, NotificationRecord};
use canary_net::Boxed;
use canary_queries::HistorySource;
use canary_queries::json::{Event, MeshFile, Revision, RevisionChanges};
use http::StatusCode;

/// The source of the data that the API serves.
pub trait Source: HistorySource + AlertSource {
    /// Time since the bot last published a snapshot.
    fn snapshot_age(&self) -> Duration;
    /// The counters of the transport.
    fn transport(&self) -> Transport;
    /// Removes a dead node from the mesh on every bot. `by` names who requested it.
    fn remove(&self, name: NodeName, by: String) -> Removing;
    /// Requests from the node `source` the details of its pair to `target`, which only that node
    /// has.
    fn describe(&self, source: MemberView, target: NodeName) -> DetailFuture;
    /// The state of the history.
    fn history(&self) -> HistoryState {
        HistoryState::default()
    }
    /// Sends a mark to all other bots.
    fn spread_mark(&self, _text: &str) {}
    /// Waits until the mark that was just set is on a disk.
    fn store_mark(&self, _text: String) -> Storing {
        Box::pin(async { Ok(()) })
    }
    /// Notes that all events so far were passed to [`HistorySource::remember`]. The future ends if
    /// someone can't wait for the next regular round.
    fn end_round(&self) -> Boxed<()> {
        Box::pin(std::future::pending())
    }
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

    /// See [`canary_alerts::Monitor::alert_victims`].
    fn alert_victims(&self, _id: Id) -> Vec<(usize, Vec<Victim>)> {
        Vec::new()
    }

    /// Compares the files of this bot with the settings in force.
    fn review_files(&self) -> Boxed<FileReview> {
        Box::pin(async { FileReview::default() })
    }
    /// The bot's copy of the mesh file. `None` if it keeps none.
    fn mesh_file(&self) -> Option<Arc<dyn MeshFileSource>> {
        None
    }
    /// Adds a silence, or its end, and sends it to all other bots. The future waits until it's on
    /// a disk.
    fn add_silence(&self, _silence: Silence) -> Storing {
        Box::pin(async { Ok(()) })
    }
    /// Whether a silence with this id has expired. The mesh would end another one at once.
    fn has_expired_silence(&self, _id: u32) -> bool {
        false
    }
    /// The additional networks of the bot, by name.
    fn networks(&self) -> Vec<(String, NetworkSource)> {
        Vec::new()
    }
    /// Lets the pulse look for the idle timeout again.
    fn test_idle_timeout(&self) {}
}

/// A bot's copy of the mesh file.
pub trait MeshFileSource: Send + Sync {
    /// What is in force, without secrets.
    fn describe(&self) -> MeshFile;
    /// The revision in force, with its short form.
    fn revision(&self) -> Option<(Revision, Stamp)>;
    /// Compares a signed file with that revision, and puts it into force unless it's a dry run. An
    /// error has the status of the response, and says why.
    fn submit(
        &self,
        file: Vec<u8>,
        is_dry_run: bool,
    ) -> Boxed<Result<RevisionChanges, (StatusCode, String)>>;
    /// The changes of the configuration since the last call.
    fn take_events(&self) -> Vec<Event>;
}

/// Where the data of an additional network comes from.
#[derive(Clone)]
pub enum NetworkSource {
    /// Its own bot.
    Own(Arc<dyn Source>),
    /// The main network stands for it.
    Main,
    /// This host takes no part in it.
    Absent,
}

impl NetworkSource {
    /// Its history, if it has its own.
    pub fn history(&self) -> Option<Arc<dyn HistorySource>> {
        match self {
            Self::Own(source) => Some(Arc::clone(source) as _),
            Self::Main | Self::Absent => None,
        }
    }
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
    /// How far back each resolution goes.
    pub extent: canary_history::Extent,
}

/// The result of storing a mark or a silence on this host or another.
pub type Storing = Boxed<Result<(), Unstored>>;

/// Why a mark or a silence is only in memory. No other bot has stored it either.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unstored {
    /// This bot runs without a data directory.
    NoDirectory,
    /// Its disk doesn't work, for this reason.
    Failed(String),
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
    pub traffic: canary_queries::json::Traffic,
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
