//! The state that all handlers share.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use canary_core::{Histogram, NodeName};
use canary_net::{Guard, Stats};
use tokio::sync::Semaphore;

use crate::alerts::counts::AlertCounts;
use crate::metrics::push::counts::Counts;
use crate::v2::live::Live;
use crate::{Config, Content, Source};

/// The bot publishes a snapshot every second. If the latest one is older than this, the main loop
/// is stuck.
pub(crate) const STUCK_AFTER: Duration = Duration::from_secs(10);

/// The state that all handlers share.
pub(crate) struct Api {
    pub(crate) source: Arc<dyn Source>,
    pub(crate) guard: Guard,
    /// Tokens that also allow changes to the mesh.
    pub(crate) operators: canary_net::Live<canary_net::Tokens>,
    pub(crate) metrics: crate::Metrics,
    pub(crate) pins: Vec<(NodeName, NodeName)>,
    pub(crate) has_page: bool,
    pub(crate) version: &'static str,
    pub(crate) requests: Requests,
    pub(crate) port: Arc<Stats>,
    /// Limits the scrapes whose families are written whole.
    pub(crate) whole_scrapes: Arc<Semaphore>,
    pub(crate) live: Arc<Live>,
    /// The counters of each push receiver.
    pub(crate) pushes: Arc<[Arc<Counts>]>,
    /// `None` if the bot sends no alerts.
    pub(crate) alerts: Option<Arc<AlertCounts>>,
}

/// The maximum number of concurrent scrapes whose families are written whole. Each of them holds
/// megabytes until the client has read the response.
const WHOLE_SCRAPES_MAX: usize = 2;

impl Api {
    pub(crate) fn new(
        config: Config,
        source: Arc<dyn Source>,
        live: Arc<Live>,
        port: Arc<Stats>,
    ) -> Self {
        let Config {
            guard,
            content:
                Content { metrics, operators, page: has_page, pins, pushes, alerts, history: _ },
            version,
        } = config;
        Self {
            source,
            guard,
            operators,
            metrics,
            pins,
            has_page,
            version,
            requests: Requests::default(),
            port,
            whole_scrapes: Arc::new(Semaphore::new(WHOLE_SCRAPES_MAX)),
            live,
            pushes: pushes.iter().map(|push| Arc::new(Counts::new(push.protocol))).collect(),
            alerts: alerts.map(|_| Arc::default()),
        }
    }
}

/// Route, method and status of a request. Each has a small set of values, so that clients cannot
/// create any number of series.
pub(crate) type Key = (String, &'static str, u16);

/// Durations from the start of a request to the start of its response.
#[derive(Debug, Default)]
pub(crate) struct Requests(Mutex<BTreeMap<Key, Histogram>>);

impl Requests {
    pub(crate) fn observe(&self, key: Key, begun: Instant) {
        canary_net::lock(&self.0).entry(key).or_default().observe(begun.elapsed());
    }

    /// Returns all durations that were recorded so far.
    pub(crate) fn all(&self) -> Vec<(Key, Histogram)> {
        let counted = canary_net::lock(&self.0);
        counted.iter().map(|(key, histogram)| (key.clone(), *histogram)).collect()
    }
}
