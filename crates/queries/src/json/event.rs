//! Events and marks. The history stores events in this form, too.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{AlertMessage, Break, Incident, Silence};

/// Events, oldest first.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Events {
    pub events: Vec<Event>,
    /// The value of `after` for the next request: the sequence number of the last event in this
    /// response or, if there is none, the `after` of this request.
    pub next_after: u64,
}

/// An event of the mesh, or a mark.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
// Most events have none of the large parts, and a bot keeps many. So those are boxed.
pub struct Event {
    /// The sequence number, which grows by one with each event.
    pub sequence: u64,
    /// When the answering bot noticed the event, by its own clock.
    pub at: String,
    /// The kind of event, such as `node_died`, `path_failed`, `incident_opened`, `notice` or `mark`. Later
    /// releases add kinds.
    pub kind: String,
    /// The node that the event is about, or at which a mark was set. Null if it is not about one
    /// node, and for marks that were set at the answering bot.
    pub node: Option<String>,
    /// How the probe failed, in `path_failed`.
    pub failure: Option<String>,
    /// The incident as it was at that time, in `incident_opened`, `incident_changed` and
    /// `incident_closed`.
    pub incident: Option<Box<Incident>>,
    /// More information, such as the text of a mark or a notice, or a reason.
    pub text: Option<String>,
    /// The silence, in `silence_set` and `silence_ended`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silence: Option<Box<Silence>>,
    /// The break, in `break`. Then `at` is its begin.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub r#break: Option<Box<Break>>,
    /// The message, in `alert_sent` and `alert_dropped`. Then `node` is its sender.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alert: Option<Box<AlertMessage>>,
}

/// A change that people made to the network.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMark {
    /// What was done, such as "kernel 6.12 on rack 7": 1 to 200 characters on one line.
    #[schema(min_length = 1, max_length = 200)]
    pub text: String,
}
