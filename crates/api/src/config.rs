//! The settings of the API port and of the history.

use std::path::PathBuf;

use canary_core::NodeName;
use canary_delivery::alerts::{AlertReceiver, Destinations};
use canary_delivery::push::Push;
use canary_net::{Guard, Live, Tokens};

use crate::metrics::config::Metrics;
use crate::test_key::TestKey;

/// The size of a history in memory: some days of a small mesh, and more than a day of 200 hosts.
pub const HISTORY_MEMORY_BYTES: u64 = 8 << 20;

/// Where to store the history, and how much of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryConfig {
    /// The directory of this bot's files. `None` to keep the history in memory.
    pub directory: Option<PathBuf>,
    /// The most bytes that it may have.
    pub bytes_max: u64,
    /// Makes callers end a literal with `..Default::default()`, so that fields can be added.
    #[doc(hidden)]
    pub _non_exhaustive: (),
}

impl Default for HistoryConfig {
    fn default() -> Self {
        Self { directory: None, bytes_max: HISTORY_MEMORY_BYTES, _non_exhaustive: () }
    }
}

/// The content of the API port, and the metrics and alerts that the bot sends.
#[derive(Clone, Debug)]
pub struct Content {
    /// The content of `/metrics`.
    pub metrics: Metrics,
    /// Tokens that also allow removing nodes and setting silences. If there are none, no client can
    /// do that.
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
    /// Makes callers end a literal with `..Default::default()`, so that fields can be added.
    #[doc(hidden)]
    pub _non_exhaustive: (),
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
            _non_exhaustive: (),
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
    /// The receivers of alerts and the watchdog. These count, and not those of `content`.
    pub destinations: Live<Destinations>,
    /// The version of the program, for `/version` and the metrics.
    pub version: &'static str,
    /// In Kubernetes, the arguments of `kubectl` that forward a port to the bots, such as
    /// `-n canary port-forward daemonset/canary-bot`.
    pub port_forward: Option<String>,
    /// `None` if only operators can test alerts.
    pub test_key: Option<TestKey>,
}

impl Config {
    /// One without a watchdog.
    pub fn new(guard: Guard, content: Content, version: &'static str) -> Self {
        let destinations = Live::new(Destinations {
            receivers: content.alerts.clone(),
            watchdog: None,
            windows: Vec::new(),
        });
        Self { guard, content, destinations, version, port_forward: None, test_key: None }
    }
}
