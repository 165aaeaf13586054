//! Everything that a bot sends to outside services: notifications, watchdog calls and pushed metrics.
//!
//! `canary-alerts` decides what to send and when. This crate has the format of each service, the HTTP
//! requests, and the handling of their failures.

pub mod alerts;
pub mod labels;
mod outbound;
pub mod push;
pub mod runbook;
mod source;
pub mod version;

pub use source::{AlertSource, MetricSource};
