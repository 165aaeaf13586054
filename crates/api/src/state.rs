//! The state that all handlers share.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use canary_core::Histogram;
use canary_net::{Guard, Stats};

use crate::Source;
use crate::test_key::TestKey;

/// The bot publishes a snapshot every second. If the latest one is older than this, the main loop
/// is stuck.
pub(crate) const STUCK_AFTER: Duration = Duration::from_secs(10);

/// The state that all handlers share.
pub(crate) struct Api {
    pub(crate) source: Arc<dyn Source>,
    pub(crate) guard: Guard,
    /// Tokens that also allow changes to the mesh.
    pub(crate) operators: canary_net::Live<canary_net::Tokens>,
    pub(crate) test_key: Option<TestKey>,
    pub(crate) has_page: bool,
    /// See [`Config::port_forward`](crate::Config::port_forward).
    pub(crate) port_forward: Option<String>,
    pub(crate) version: &'static str,
    pub(crate) requests: Requests,
    pub(crate) port: Arc<Stats>,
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
