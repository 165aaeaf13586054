//! The set-up of the bots, and the test of their receivers.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A reason why the mesh may send no alert, or a setting that differs between hosts.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct SetupProblem {
    /// `delivery_fails`, `would_not_start`, `needs_restart`, `no_receiver`, `one_receiver`,
    /// `other_receivers`, `other_mesh_tokens`, `other_api_tokens`, `other_checks`,
    /// `older_revision`,
    /// `revision_unstored`, `entries_unusable`, `entries_overridden`, `checks_unmatched` or
    /// `other_admin_keys`.
    pub kind: String,
    /// The problem and its remedy. It names some of the nodes.
    pub summary: String,
    /// The number of nodes that have the problem.
    pub nodes: usize,
}

/// The settings that the answering bot runs with, compared with its files as they are now.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Setup {
    /// The answering bot.
    pub node: String,
    /// A digest of its receivers of alerts, with their options. 0 if it has none.
    pub receivers_digest: u32,
    /// A digest of its `--watchdog-url`. Null if it has none.
    pub watchdog_digest: Option<u32>,
    /// Whether it runs a revision of the mesh file, which may add to its own receivers.
    #[serde(default)]
    pub has_mesh_file: bool,
    /// Its configuration file. Null if it has none.
    pub config_file: Option<String>,
    /// Whether its files have other settings than those in force.
    pub needs_restart: bool,
    /// Why the bot would not start with these files, with its own user and variables.
    pub errors: Vec<String>,
    /// The other expected nodes, by their mesh tokens.
    #[serde(default)]
    pub mesh_tokens: Vec<TokenGroup>,
    /// The file on its host with the key for a test alert. Null if it has none.
    pub test_key_file: Option<String>,
}

/// The proof that a test of the alerts comes from the user who runs the bot.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct NewAlertTest {
    /// The contents of the `test_key_file` that `/api/v2/setup` names.
    pub key: String,
}

/// Nodes that have the same tokens.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct TokenGroup {
    /// A fingerprint of each token, or 0. The nodes present the first token. Null for nodes that
    /// are dead, have just started, run an earlier release, or are not known here yet.
    pub fingerprints: Option<Vec<u32>>,
    pub nodes: Vec<String>,
}

impl Setup {
    pub const PATH: &str = "/api/v2/setup";
}

/// The results of a test alert.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct AlertTest {
    /// One result for each receiver of the answering bot.
    pub receivers: Vec<ReceiverTest>,
    /// The result of one call of its `--watchdog-url`. Null if it has none.
    pub watchdog: Option<ReceiverTest>,
}

#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct ReceiverTest {
    /// The name of the receiver, if it has one, and its URL without the secret parts.
    pub receiver: String,
    /// Its answers to the test alert and to its end. Empty if it refused one.
    pub answers: Vec<String>,
    /// Why it did not accept a message. Null if it accepted all.
    pub problem: Option<String>,
}
