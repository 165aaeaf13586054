//! Nodes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Measured;

/// One page of nodes, sorted by name.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Nodes {
    pub nodes: Vec<Node>,
    /// The `page_token` of the next page. Null on the last page.
    pub next_page_token: Option<String>,
}

/// One node.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Node {
    pub name: String,
    /// Whether the node is the answering bot.
    pub is_self: bool,
    /// `alive`, `suspect`, `dead` or `left`.
    pub state: String,
    /// Why it has left: `stopped`, `rebooting`, `overdue` if it didn't come back in time, or
    /// `removed`. Absent in the other states.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub absence: Option<String>,
    /// Since when the node has been in this state. Null for the answering bot.
    pub since: Option<String>,
    /// The address at which other nodes reach this node.
    pub target: String,
    /// Up to 16 addresses of its host. Absent if it publishes none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<String>,
    pub labels: BTreeMap<String, String>,
    /// The release that the node runs. Null for an old (Go) bot, and before the first results of
    /// the node.
    pub version: Option<String>,
    /// The revision of the mesh file that the node runs. Absent if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<u32>,
    /// Why that isn't the newest revision. Absent if it is, or if the mesh has no file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision_problem: Option<String>,
    /// The incarnation of the node: larger after every restart.
    pub incarnation: u64,
    /// When the node last showed a sign of life. Null for the answering bot.
    pub last_evidence_at: Option<String>,
    /// Time since the node last published its results. Null before the first time.
    pub row_age_seconds: Option<f64>,
    /// How far the clock of the node is ahead of the clock of the answering bot, estimated from the
    /// results that the node published. Null for the answering bot, and before the first results.
    pub clock_offset_seconds: Option<f64>,
    /// Whether new results of the node reach the answering bot. If not, the state of its pairs is
    /// unknown.
    pub visible: bool,
    /// Whether the node is an old (Go) bot that answers although its own loops are stuck. Until it
    /// is restarted, it measures nothing and admits no other bot.
    pub stuck: bool,
    /// When the certificate of the node expires. If the node has none, this is the earliest expiry
    /// of the certificates that peers recently presented to it. Null without TLS.
    pub certificate_expires_at: Option<String>,
    /// The results of the answering bot for this node. Null for the answering bot itself.
    pub reached: Option<Measured>,
}

/// One node, with counts of its pairs in both directions.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct NodeDetail {
    #[serde(flatten)]
    pub node: Node,
    /// Pairs from this node to others, by their state.
    pub outbound: Counts,
    /// Pairs from others to this node, by their state.
    pub inbound: Counts,
}

#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct Counts {
    pub ok: usize,
    pub failed: usize,
    pub unknown: usize,
    pub stale: usize,
    /// Pairs that no rule requires, or that one forbids. Absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_required: Option<usize>,
}
