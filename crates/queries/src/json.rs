//! The JSON shapes of stored events and of responses about the past. `canary_api::json` re-exports them,
//! and explains the rules for changing one.
//!
//! The API's tests compile these files a second time to generate the OpenAPI document, so they must
//! not use the rest of this crate.

#![allow(missing_docs, reason = "a comment would become a part of the OpenAPI document")]

mod chart;
mod event;
mod history;
mod incident;
mod notification;
mod pulse;
mod route;
mod silences;

use std::time::{Duration, UNIX_EPOCH};

use canary_core::Wall;
use serde::{Deserialize, Serialize};

pub use chart::*;
pub use event::*;
pub use history::*;
pub use incident::*;
pub use notification::*;
pub use pulse::*;
pub use route::*;
pub use silences::*;

/// A value that has another form in a newer release. That form is passed on unchanged.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(untagged)]
pub enum OrNewer<T> {
    Known(T),
    Newer(serde_json::Value),
}

/// Formats a time as RFC 3339 in UTC, in milliseconds. A time after the year 9999 comes from a
/// broken clock and is shown as the end of that year.
pub fn time(at: Wall) -> String {
    const YEAR_9999_END: u64 = 253_402_300_799_999;
    humantime::format_rfc3339_millis(
        UNIX_EPOCH + Duration::from_millis(at.unix_millis().min(YEAR_9999_END)),
    )
    .to_string()
}

/// Reads a time that [`time`] has written.
pub fn parse_time(text: &str) -> Option<Wall> {
    let since_epoch = humantime::parse_rfc3339(text).ok()?.duration_since(UNIX_EPOCH).ok()?;
    Some(Wall::from_unix_millis(since_epoch.as_millis().try_into().ok()?))
}
