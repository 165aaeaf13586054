//! Serves the state of a bot to clients that have a token. The API reads snapshots and stores no
//! state of the mesh itself.

mod alerts;
#[doc(hidden)]
pub mod fuzz;
mod metrics;
mod page;
mod pair_matrix;
mod push;
mod server;
#[cfg(test)]
mod tests;
mod v1;
mod v2;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::ConnectInfo;
use canary_core::{
    Detail, MemberView, NoTrace, NodeName, NotRemoved, Route, SentAlerts, Snapshot, Wall,
};
use canary_history::{Note, Record, Wanted};
use canary_insight::Report;
use canary_net::{Accepted, Boxed, Guard, IpNet, Limits, Live, Peer, PortTls, Stats, Tokens};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

pub use alerts::{AlertProtocol, AlertReceiver};
pub use push::{Push, PushProtocol};
pub use v2::{OPENAPI, marks, open_at_end};

/// The source of the data that the API serves.
pub trait Source: Send + Sync + 'static {
    /// The current state of the mesh, as this bot sees it.
    fn snapshot(&self) -> Arc<Snapshot>;
    /// Time since the bot last published a snapshot.
    fn snapshot_age(&self) -> Duration;
    /// The current problems of the mesh, as far as this bot can see them.
    fn report(&self) -> Arc<Report>;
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
    fn recall(&self, wanted: Wanted) -> Recalling {
        drop(wanted);
        Box::pin(async { Recalled::default() })
    }
    /// Records events.
    fn remember(&self, notes: Vec<Note>) {
        drop(notes);
    }
    /// The state of the history.
    fn history(&self) -> HistoryState {
        HistoryState::default()
    }
    /// Sends a mark to all other bots.
    fn spread_mark(&self, text: &str) {
        let _ = text;
    }
    /// Publishes in the mesh which alerts a receiver has. Returns false if the bot is too busy.
    fn publish_sent_alerts(&self, alerts: SentAlerts) -> bool {
        drop(alerts);
        true
    }
    /// Returns the marks that other bots sent since the last call.
    fn peer_marks(&self) -> Vec<PeerMark> {
        Vec::new()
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
}

/// The size of a history in memory: some days of a small mesh, and more than a day of 200 hosts.
pub const HISTORY_MEMORY_BYTES: u64 = 8 << 20;

/// Where to store the history, and how much of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryConfig {
    /// The directory of this bot's files. `None` to keep the history in memory.
    pub directory: Option<PathBuf>,
    /// The most bytes that it may have.
    pub bytes_max: u64,
}

impl Default for HistoryConfig {
    fn default() -> Self {
        Self { directory: None, bytes_max: HISTORY_MEMORY_BYTES }
    }
}

/// The result of removing a node.
pub type Removing = Pin<Box<dyn Future<Output = Result<(), NotRemoved>> + Send>>;

/// The details that a node has about one of its pairs, and their age, or why the node did not
/// answer.
pub type DetailFuture = Pin<Box<dyn Future<Output = Result<(Detail, Duration), String>> + Send>>;

/// Counters of the mesh's transport.
#[derive(Clone, Debug, Default)]
pub struct Transport {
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

/// How much detail `/metrics` has about each pair. The number of series grows with the number of
/// pairs, and the metrics database has to store all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum MetricsLevel {
    /// No series of pairs, only of the bot and its mesh.
    Off,
    /// Counters, the time of the last success, and sums of the phases.
    Pairs,
    /// Also histograms.
    #[default]
    Histograms,
}

/// The content of `/metrics` and `/metrics/mesh`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metrics {
    /// How much detail each pair has.
    pub level: MetricsLevel,
    /// Whether only three bots report each node in `/metrics`, and not all. With many nodes this
    /// saves most series of [`MetricsLevel::Off`].
    pub nodes_shared: bool,
    /// Whether to add the families of old (Go) bots: `node_count`, and with histograms also `rtt`.
    pub legacy: bool,
    /// The maximum number of pairs that have series in `/metrics/mesh`.
    pub pairs_max: usize,
}

impl Default for Metrics {
    fn default() -> Self {
        Self {
            level: MetricsLevel::default(),
            nodes_shared: false,
            legacy: true,
            pairs_max: 10_000,
        }
    }
}

/// The content of the API port, and the metrics and alerts that the bot sends.
#[derive(Clone, Debug)]
pub struct Content {
    /// The content of `/metrics`.
    pub metrics: Metrics,
    /// Tokens that also allow removing nodes from the mesh. If there are none, no client can remove
    /// nodes.
    pub operators: Live<Tokens>,
    /// Whether the bot serves the page for browsers at `/`.
    pub page: bool,
    /// Pairs of source and target that get series in `/metrics/mesh` before all others.
    pub pins: Vec<(NodeName, NodeName)>,
    /// The receivers to which the bot pushes its metrics.
    pub pushes: Vec<Push>,
    /// The receiver to which the bot sends alerts about incidents.
    pub alerts: Option<AlertReceiver>,
    /// Where to store the history.
    pub history: HistoryConfig,
}

impl Default for Content {
    fn default() -> Self {
        Self {
            metrics: Metrics::default(),
            operators: Live::default(),
            page: true,
            pins: Vec::new(),
            pushes: Vec::new(),
            alerts: None,
            history: HistoryConfig::default(),
        }
    }
}

/// The configuration of the API port.
#[derive(Clone, Debug)]
pub struct Config {
    /// The accepted tokens, and the TLS settings.
    pub guard: Guard,
    /// The content of the API port.
    pub content: Content,
    /// The version of the program, for `/version` and the metrics.
    pub version: &'static str,
}

/// The API port may use one in this many of the file descriptors that the process may open.
const API_PORT_SHARE: u64 = 8;

/// The limits of the API port, which hold for clients without a token, too.
fn port_limits(proxies: Arc<[IpNet]>) -> Limits {
    let limits = Limits {
        proxies,
        handshakes: 256,
        handshakes_per_address: 32,
        handshake_time: Duration::from_secs(5),
        connections: 512,
        connections_per_address: 128,
        header_bytes: 16 * 1024,
        headers: 64,
        // Each stream can hold a part of a response that the client does not read.
        streams: 16,
        header_time: Duration::from_secs(30),
        idle_time: Duration::from_secs(120),
        pings: true,
        write_timeout: Duration::from_secs(20),
        window_bytes: 64 * 1024,
        drain_time: Duration::from_secs(1),
        // Clients of this port may use HTTP/1, and this works only with HTTP/2.
        coalesced_bytes_max: 0,
    };
    limits.fit(canary_net::accept::descriptors_max(), API_PORT_SHARE)
}

/// Records events, and sends changes to the watching clients.
async fn watch(live: Arc<v2::live::Live>, source: Arc<dyn Source>, stop: CancellationToken) {
    let mut alarm = canary_net::Alarm::default();
    let mut recorded = 0;
    while !stop.is_cancelled() {
        let snapshot = source.snapshot();
        for mark in source.peer_marks() {
            live.receive(mark, snapshot.now.wall);
        }
        live.update(&snapshot, &source.report(), source.history());
        let notes = live.notes_after(&mut recorded, snapshot.now.wall);
        if !notes.is_empty() {
            source.remember(notes);
        }
        stop.run_until_cancelled(alarm.tick(v2::live::CHECK_INTERVAL)).await;
        // The diagnosis wakes up at the same instant. Let it finish its report first.
        tokio::task::yield_now().await;
    }
}

/// Serves the API on `listener` until `stop`.
pub async fn serve(
    listener: TcpListener,
    config: Config,
    source: Arc<dyn Source>,
    stop: CancellationToken,
) {
    let port = Arc::new(Stats::default());
    let port_tls = PortTls::Api(config.guard.tls.clone());
    let limits = port_limits(Arc::clone(&config.guard.proxies));
    let live = Arc::new(v2::live::Live::default());
    canary_net::spawn(watch(Arc::clone(&live), Arc::clone(&source), stop.clone()));
    let (pushes, alerts) = (config.content.pushes.clone(), config.content.alerts.clone());
    let api = Arc::new(server::state::Api::new(config, source, live, Arc::clone(&port)));
    let mut pushing = tokio::task::JoinSet::new();
    for (push, counts) in pushes.into_iter().zip(api.pushes.iter()) {
        let push: Boxed<_> =
            Box::pin(push::run(Arc::clone(&api), push, Arc::clone(counts), stop.clone()));
        pushing.spawn(push);
    }
    if let Some((receiver, counts)) = alerts.zip(api.alerts.clone()) {
        let alerts: Boxed<_> =
            Box::pin(alerts::run(Arc::clone(&api), receiver, counts, stop.clone()));
        pushing.spawn(alerts);
    }
    let router = server::routes::router(api);
    let service = move |mut request: Accepted| {
        let peer = request
            .extensions()
            .get::<Peer>()
            .map_or_else(|| SocketAddr::from(([0, 0, 0, 0], 0)), |peer| peer.0);
        request.extensions_mut().insert(ConnectInfo(peer));
        let answer = router.clone().oneshot(request.map(axum::body::Body::new));
        async { answer.await.unwrap_or_else(|never| match never {}) }
    };
    let service = canary_net::service(service);
    canary_net::accept::serve(listener, port_tls, limits, port, stop, None, service).await;
    // The push tasks end by themselves soon after the stop.
    pushing.join_all().await;
}
