//! Planned maintenance.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The silences that are active or scheduled, by their begin.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct Silences {
    pub silences: Vec<Silence>,
    /// Always empty, because every supported release obeys silences.
    pub ignored_by: Vec<String>,
    /// Always empty, because every supported release obeys silences of warnings.
    #[serde(default)]
    pub severity_ignored_by: Vec<String>,
    /// Whether the token of the request is that of an operator.
    #[serde(default)]
    pub may_change: bool,
    /// True if the bot has no operator tokens, so that no request can change a silence. Absent
    /// otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_read_only: bool,
    /// The user that a trusted proxy has named, who would be the author of a change. Absent if
    /// there's none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

/// A period in which a part of the mesh causes no alerts.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct Silence {
    pub id: String,
    /// Names of nodes, labels as `key=value`, checks, or `*` for the whole mesh.
    pub covers: Vec<String>,
    /// The entries of `covers` that came from an incident or alert, each with the highest severity that
    /// is silenced: `warning` or `critical`. Their downtime is never planned maintenance.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub severity_limits: BTreeMap<String, String>,
    /// The entries of `covers` that are only silenced as some nodes see them, each with the names
    /// or labels of those nodes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub from_nodes: BTreeMap<String, Vec<String>>,
    /// True if it was set by the id of an alert or incident, and only covers that fault. Absent
    /// otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_acknowledgement: bool,
    /// True if each entry leaves `covers` when it recovers, and the silence ends with the last one.
    /// `until` is then only the latest possible end. Absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ends_at_recovery: bool,
    pub reason: String,
    /// Who set it.
    pub by: String,
    pub from: String,
    /// When it ends, or when a person ended it.
    pub until: String,
    /// `scheduled`, `active` or `ended`.
    pub state: String,
    /// Who ended it. Null if no person did.
    pub ended_by: Option<String>,
    /// The schedule of a maintenance window, such as `Sunday 02:00 Europe/Berlin`. The list has
    /// each window's current or next occurrence. Absent for any other silence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<String>,
}

/// What acknowledging an id would cover.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct SilenceChoice {
    /// The receivers that were told this. Empty if the incident has no alert.
    pub receivers: Vec<String>,
    /// The nodes and checks in words, such as `db from web-1 (warnings only)`.
    pub subject: String,
}

/// The announcement of planned maintenance. Its texts have at most 16,000 bytes together.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewSilence {
    /// What to silence: node names, labels as `key=value`, checks, or `*` for the whole mesh. The id
    /// of an open incident or alert acknowledges it, which covers exactly the nodes and checks that it
    /// names, from the same nodes and up to the same severity.
    pub covers: Vec<String>,
    /// The receiver whose alert is meant. It's required if receivers were told different things under
    /// one id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receiver: Option<String>,
    /// The reason for the silence, such as "new uplink".
    pub reason: String,
    /// Accept a reason that's also the name of a node, label or check. By default, that's taken for
    /// a command line without a reason, and refused.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_reason_explicit: bool,
    /// How long it lasts, such as `2h`. At most 7 days. If `covers` only has ids, you can leave it
    /// out, and the silence lasts until their faults are over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub duration: Option<String>,
    /// When it starts, such as `22:00`, `tomorrow 06:00`, `+2h` or RFC 3339. Times without an offset
    /// are UTC. At most 31 days ahead. Default: now.
    pub from: Option<String>,
    /// Who is creating it, in 1 to 80 characters. Default: the client's address. If a proxy
    /// in `--proxy-address` sends `Canary-User`, that's used instead.
    pub by: Option<String>,
}
