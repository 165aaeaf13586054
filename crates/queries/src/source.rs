//! Where queries get their data. The daemon and the simulator implement these traits.

use std::pin::Pin;
use std::sync::Arc;

use canary_core::{NoTrace, NodeName, Route, Snapshot, Wall};
use canary_history::{Cell, Extent, Record, Selection, StoredEvent, Summary, Wanted};
use canary_insight::Assessment;
use canary_insight::silences::Silence;

use crate::budget::Permit;

/// A bot's current view of one network.
pub trait MeshSource: Send + Sync + 'static {
    /// The current state of the mesh, as this bot sees it.
    fn snapshot(&self) -> Arc<Snapshot>;

    /// The current problems of the mesh, as far as this bot can see them.
    fn report(&self) -> Arc<Assessment>;
}

/// The history of that network, as this bot and its peers have recorded it.
pub trait HistorySource: MeshSource {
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

    /// Sums up the measurements of a node, from the records of this bot and of others.
    fn summarize(&self, selection: Selection, permit: &Permit) -> Summarizing {
        let recalling = self.recall(selection.wanted(), permit);
        Box::pin(async move { Summary::of(&selection, recalling.await.records) })
    }

    /// How far back this bot's history goes.
    fn extent(&self) -> Extent {
        Extent::default()
    }

    /// The bytes that this bot's events of some minutes take when they're read.
    fn event_bytes(&self, _minutes: &Cell) -> u64 {
        0
    }

    /// Records events.
    fn remember(&self, events: Vec<StoredEvent>) {
        drop(events);
    }

    /// The silences that this bot knows.
    fn silences(&self) -> Vec<Silence> {
        Vec::new()
    }

    /// The breaks and facts of the pulse.
    fn pulse(&self) -> Arc<canary_insight::pulse::View> {
        Arc::default()
    }

    /// Returns the marks that other bots sent since the last call.
    fn peer_marks(&self) -> Vec<PeerMark> {
        Vec::new()
    }

    /// The additional networks by name, each with its history if this bot measures it separately.
    fn network_histories(&self) -> Vec<(String, Option<Arc<dyn HistorySource>>)> {
        Vec::new()
    }
}

impl std::fmt::Debug for dyn HistorySource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("HistorySource")
    }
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
