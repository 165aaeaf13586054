//! The file that configures the whole mesh. None of these responses has any of its secrets.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The checks, receivers and reachability rules that are in force on the answering bot.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct MeshFile {
    /// The answering bot.
    pub node: String,
    /// The name of its mesh, which a revision must be signed for. It's empty if the mesh has none.
    pub mesh_name: String,
    /// The key whose revisions it accepts. Null if it has none.
    pub admin_public_key: Option<String>,
    /// Whether its mesh port has TLS and credentials, or is on loopback.
    pub can_carry_secrets: bool,
    /// The revision that it runs. Null if it has none.
    pub revision: Option<Revision>,
    /// The number to sign the next revision with.
    pub next_revision: u32,
    /// That revision as TOML. Secrets appear as the variables and paths that they came from.
    pub text: String,
    /// Its local entries in the same form.
    pub local_text: String,
    /// Why it doesn't run everything in them.
    pub problems: Vec<String>,
}

impl MeshFile {
    pub const PATH: &str = "/api/v2/config";
}

/// One signed version of the mesh file.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct Revision {
    pub number: u32,
    /// Tells apart two revisions that were given the same number at the same time.
    pub id: String,
    /// By the administrator's clock.
    pub applied_at: String,
    /// Who applied it.
    pub by: String,
}

/// A new revision of the mesh file.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewRevision {
    /// The signed file in Base64, as `canary-bot config apply` creates it.
    pub file: String,
    /// Whether to only compare it with the revision in force.
    #[serde(default)]
    pub dry_run: bool,
}

/// How a new revision differs from the previous one.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct RevisionChanges {
    pub changes: Vec<EntryChange>,
    /// Whether the revision in force is the same in every way, so that there's nothing to publish.
    pub is_same: bool,
    /// Whether the mesh would hear less with it, for example because it removes a receiver.
    pub needs_confirmation: bool,
    /// The names of the receivers, checks and filter values that this applies to. `reach` stands for
    /// rules that split the mesh, and `everything` for an empty file.
    #[serde(default)]
    #[schema(required)]
    pub to_confirm: Vec<String>,
    /// What is probably a mistake, such as a check that no node would run.
    pub warnings: Vec<String>,
}

/// One entry that differs.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct EntryChange {
    /// `added`, `edited` or `removed`.
    pub kind: String,
    /// `check`, `receiver`, `watchdog`, `reach` or `never`.
    pub subject: String,
    /// The entry's name, or else its address or rule.
    pub name: String,
    /// The keys whose values differ, if it was edited.
    pub keys: Vec<String>,
}

/// Which nodes run the same revision as the answering bot.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Rollout {
    /// The answering bot's revision. Null if it has none.
    pub revision: Option<Revision>,
    /// Whether it knows the whole mesh, and no node in it has a newer revision.
    pub is_current: bool,
    /// The number of live nodes, including the answering bot but not old (Go) bots.
    pub live_nodes: usize,
    /// The expected nodes that don't run all of it.
    pub behind: Vec<NodeBehind>,
    /// `disk` once a live node has stored it, `memory` if none of those that run it has a data
    /// directory, and otherwise `failing`.
    #[serde(default)]
    #[schema(required)]
    pub storage: String,
}

impl Rollout {
    pub const PATH: &str = "/api/v2/config/rollout";
}

/// A node that doesn't run a revision.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct NodeBehind {
    pub node: String,
    /// `down`, `older_release`, `no_key`, `other_key`, `no_tls`, `refused`, `pending` or
    /// `incomplete`.
    pub reason: String,
    /// The same in words.
    pub summary: String,
}
