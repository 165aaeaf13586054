//! Builds the state of the API port from its configuration.

use std::sync::Arc;

use canary_delivery::alerts::Receivers;
use canary_delivery::push::counts::Counts;
use canary_net::Stats;
use tokio::sync::Semaphore;

use crate::config::{Config, Content};
use crate::metrics::{Exporter, WHOLE_SCRAPES_MAX};
use crate::source::Source;
use crate::state::{Api, Requests};
use crate::v2::live::Live;

/// The state that all handlers share, and the state that only the metrics or API v2 need.
pub(crate) struct Parts {
    pub(crate) api: Arc<Api>,
    pub(crate) exporter: Arc<Exporter>,
    pub(crate) live: Arc<Live>,
    pub(crate) receivers: Arc<Receivers>,
}

impl Parts {
    pub(crate) fn new(
        config: Config,
        source: Arc<dyn Source>,
        live: Arc<Live>,
        port: Arc<Stats>,
    ) -> Self {
        let Config { guard, content, destinations, version, port_forward, test_key } = config;
        let Content { metrics, operators, page: has_page, pins, pushes, .. } = content;
        let requests = Requests::default();
        let api = Arc::new(Api {
            source,
            guard,
            operators,
            has_page,
            port_forward,
            test_key,
            version,
            requests,
            port,
        });
        let exporter = Arc::new(Exporter {
            api: Arc::clone(&api),
            metrics,
            pins,
            whole_scrapes: Arc::new(Semaphore::new(WHOLE_SCRAPES_MAX)),
            pushes: pushes.iter().map(|push| Arc::new(Counts::new(push.protocol))).collect(),
            destinations: destinations.clone(),
        });
        Self { api, exporter, live, receivers: Arc::new(Receivers::new(destinations)) }
    }
}
