//! Records a bot's events, and answers queries about the past: the history of a path, a chart, a report,
//! an incident, or the whole mesh at one moment.
//!
//! `canary-history` stores and judges measurements. This crate adds the incidents, silences and labels
//! of that time, and collects the records from other bots through a [`HistorySource`]. It has no HTTP,
//! so the simulator runs the same queries as the API.

pub mod budget;
pub mod chart;
pub mod convert;
mod error;
pub mod incidents;
pub mod json;
pub mod moment;
pub mod networks;
pub mod nodes;
pub mod pair;
pub mod period;
pub mod reading;
pub mod record;
pub mod report;
pub mod route;
mod sentences;
pub mod service_check;
pub mod service_name;
mod service_paths;
mod source;
pub mod stored;
pub mod words;

pub use error::QueryError;
pub use source::{HistorySource, MeshSource, PeerMark, Recalled, Recalling, Routing, Summarizing};
