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
pub mod past;
mod permit;
mod runbook;
mod server;
mod source;
mod state;
#[cfg(test)]
mod tests;
mod token;
mod v1;
mod v2;
mod version;
pub mod words;

pub use alerts::released::{read_released_alerts, released_alerts_file};
pub use alerts::trial::TEST_TIMEOUT;
pub use alerts::watchdog::Watchdog;
pub use alerts::{AlertProtocol, AlertReceiver, receiver_settings, receivers_digest};
pub use config::{Config, Content, HISTORY_MEMORY_BYTES, HistoryConfig};
pub use metrics::config::{Metrics, MetricsLevel};
pub use metrics::push::{Push, PushProtocol};
pub use permit::Permit;
pub use server::serve::serve;
pub use source::{
    DetailFuture, FileReview, HistoryState, Messages, NetworkSource, PeerMark, Recalled, Recalling,
    Removing, Routing, Source, Summarizing, Transport,
};
pub use v2::{OPENAPI, marks, missing_events, open_at_end};
