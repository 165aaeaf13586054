//! The JSON shapes of API v2. The handlers write them, and the commands read them.
//!
//! Times are RFC 3339 in UTC, and missing values are `null`. Enumerations are lower-case words in a
//! `String`, because later releases add words. The comments of shapes and fields are the text of
//! `docs/openapi.json`.
//!
//! The shapes of stored events and of responses about the past are defined in `canary-queries`.
//!
//! A new field must be an `Option`, or have `serde(default)` if no command shows it. Otherwise a
//! command cannot read the response of an older bot, and a bot cannot read its stored events.
//! `schema(value_type)` or `schema(required)` documents that this release always sends the field.

#![allow(missing_docs, reason = "a comment would become a part of the OpenAPI document")]

mod alerts;
mod matrix;
mod node;
mod pair;
mod reach;
mod service_check;
mod setup;
mod verdict;

use serde::{Deserialize, Serialize};

pub use alerts::*;
pub use canary_queries::json::*;
pub use matrix::*;
pub use node::*;
pub use pair::*;
pub use reach::*;
pub use service_check::*;
pub use setup::*;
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
