//! The matrix of all pairs.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The matrix of all nodes that belong to the mesh, alive or dead.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Matrix {
    #[serde(flatten)]
    pub head: Head,
    /// A row for every node, in the order of `nodes`.
    pub rows: Vec<Row>,
}

/// The properties of the whole matrix.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Head {
    /// The answering bot.
    pub node: String,
    /// The time of this state.
    pub as_of: String,
    /// `total`, `request`, `jitter`, `loss` (failed probes) or `packets` (lost packets).
    pub metric: String,
    /// The unit of the values: `seconds` or `ratio`.
    pub unit: String,
    /// Says which nodes of an earlier time could not be asked for their own records.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub away: Option<String>,
    /// The nodes of the rows and of the columns, in this order.
    pub nodes: Vec<Column>,
}

#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Column {
    pub name: String,
    /// `alive`, `suspect` or `dead`.
    pub state: String,
    /// Whether new results of the node reach the answering bot.
    pub visible: bool,
    pub labels: BTreeMap<String, String>,
}

/// The results of one source for all nodes.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Row {
    pub source: String,
    /// Time since the source published this row. Null if it has not published any.
    pub age_seconds: Option<f64>,
    /// One state for every node: `ok`, `unknown`, `stale`, `self`, `not_required`, `forbidden`, or
    /// how the latest probe failed, such as `timeout`.
    pub states: Vec<Cow<'static, str>>,
    /// One value for every node: the metric in its unit. Null if the state is not `ok`, but `loss`
    /// has a value for failed pairs, too.
    pub values: Vec<Option<f64>>,
    /// The nodes to which the latency is above its baseline.
    #[serde(default)]
    #[schema(required)]
    pub slower: Vec<Slower>,
    /// The other nodes whose `total` is slow: by a few slow probes, or by a retransmission. Absent if
    /// there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spikes: Vec<String>,
}

/// A node to which the latency is above its baseline.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Slower {
    pub target: String,
    /// The baseline duration of a probe.
    pub usual_seconds: f64,
}
