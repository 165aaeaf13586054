//! A notification to a receiver. The history stores it as an event.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A message that a receiver has accepted, or never got.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct AlertMessage {
    /// The id of its alert.
    pub id: String,
    /// `opened`, `raised` to critical, `ended`, `reminded`, `tested`, or `dropped` if it was due
    /// and never arrived.
    pub effect: String,
    pub severity: String,
    pub headline: String,
    pub receiver: String,
    pub sender: String,
    /// When it was accepted or given up.
    pub at: String,
    /// When the fault began.
    pub since: String,
    /// The ids of up to eight incidents that it is about.
    pub incidents: Vec<String>,
}
