//! Serves the state of a bot to clients that have a token. The API reads snapshots and stores no
//! state of the mesh itself.

mod config;
mod dashboard;
mod etag;
#[doc(hidden)]
pub mod fuzz;
mod html;
pub mod json;
mod lost_packets;
mod metrics;
mod page;
mod pair_matrix;
mod permit;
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

pub use config::{Config, Content, HISTORY_MEMORY_BYTES, HistoryConfig};
pub use metrics::config::{Metrics, MetricsLevel};
pub use server::serve::serve;
pub use source::{
    DetailFuture, FileReview, HistoryState, Messages, NetworkSource, Removing, Source, Transport,
};
pub use v2::OPENAPI;
