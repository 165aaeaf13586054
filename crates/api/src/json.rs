//! The JSON shapes of API v2. The handlers write them, and the commands read them.
//!
//! Times are RFC 3339 in UTC, and missing values are `null`. Enumerations are lower-case words in a
//! `String`, because later releases add words. The comments of shapes and fields are the text of
//! `docs/openapi.json`.
//!
//! A new field must be an `Option`, or have `serde(default)` if no command shows it. Otherwise a
//! command cannot read the response of an older bot, and a bot cannot read its stored events.
//! `schema(value_type)` or `schema(required)` documents that this release always sends the field.

#![allow(missing_docs, reason = "a comment would become a part of the OpenAPI document")]

mod alerts;
mod chart;
mod event;
mod history;
mod incident;
mod matrix;
mod node;
mod pair;
mod pulse;
mod reach;
mod route;
mod service_check;
mod setup;
mod silences;
mod verdict;

use std::time::{Duration, UNIX_EPOCH};

use canary_core::Wall;
use serde::{Deserialize, Serialize};

pub use alerts::*;
pub use chart::*;
pub use event::*;
pub use history::*;
pub use incident::*;
pub use matrix::*;
pub use node::*;
pub use pair::*;
pub use pulse::*;
pub use reach::*;
pub use route::*;
pub use service_check::*;
pub use setup::*;
pub use silences::*;
pub use verdict::*;

/// Why a request was refused (RFC 9457).
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Problem {
    /// What the status means.
    pub title: String,
    /// The status of the answer.
    pub status: u16,
    /// The error, or the remedy.
    pub detail: String,
}

/// A value that has another form in a newer release. That form is passed on unchanged.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(untagged)]
pub enum OrNewer<T> {
    Known(T),
    Newer(serde_json::Value),
}

/// Formats a time as RFC 3339 in UTC, in milliseconds. A time after the year 9999 comes from a
/// broken clock and is shown as the end of that year.
pub(crate) fn time(at: Wall) -> String {
    const YEAR_9999_END: u64 = 253_402_300_799_999;
    humantime::format_rfc3339_millis(
        UNIX_EPOCH + Duration::from_millis(at.unix_millis().min(YEAR_9999_END)),
    )
    .to_string()
}
