//! Serves the state of a bot to clients that have a token. The API reads snapshots and stores no
//! state of the mesh itself.

mod alerts;
mod config;
mod etag;
#[doc(hidden)]
pub mod fuzz;
mod html;
pub mod json;
mod lost_packets;
mod metrics;
mod outbound;
mod page;
mod pair_matrix;
mod permit;
mod runbook;
/// The shapes of `canary-queries` with their OpenAPI schemas. Compiling them a second time keeps the
/// generator out of the product's build.
#[cfg(test)]
#[allow(dead_code, unreachable_pub, unused_imports, reason = "only the schemas are used")]
#[path = "../../queries/src"]
mod schemas {
    pub(crate) mod json;
}
mod server;
mod source;
mod state;
#[cfg(test)]
mod tests;
mod token;
mod v1;
mod v2;
mod version;

pub use alerts::released::{read_released_alerts, released_alerts_file};
pub use alerts::trial::TEST_TIMEOUT;
pub use alerts::watchdog::Watchdog;
pub use alerts::{AlertProtocol, AlertReceiver, receiver_settings, receivers_digest};
pub use config::{Config, Content, HISTORY_MEMORY_BYTES, HistoryConfig};
pub use metrics::config::{Metrics, MetricsLevel};
pub use metrics::push::{Push, PushProtocol};
pub use server::serve::serve;
pub use source::{
    DetailFuture, FileReview, HistoryState, Messages, NetworkSource, Removing, Source, Transport,
};
pub use v2::OPENAPI;
