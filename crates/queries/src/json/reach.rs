//! The rules that state which nodes must reach each other, and which must not.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The rules of the answering bot, and how far they are known to hold.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Reach {
    #[serde(flatten)]
    pub state: RulesState,
    /// The decision about the pair of the request. Absent if it names none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pair: Option<PairRules>,
}

/// Rules, and the mistakes in them.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct RulesState {
    /// The rules, in the order in which they were given. Without a `reach` rule, every pair is
    /// required that no `never` rule forbids.
    pub rules: Vec<RuleState>,
    /// One sentence for each problem: a rule matches no node, the rules split the mesh, or bots
    /// have other rules or are too old for rules.
    pub problems: Vec<String>,
}

/// One rule, and its pairs by state. The last four counts add up to `pairs`.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct RuleState {
    /// `reach` or `never`.
    pub kind: String,
    /// Its text, such as `role=spoke->role=hub`.
    pub rule: String,
    /// The pairs to which it applies. Each direction counts.
    pub pairs: usize,
    /// Pairs that work within the limits of the rule, or that are closed as they must be.
    pub holding: usize,
    /// Pairs that fail or exceed a limit, or that are open and must not be.
    pub broken: usize,
    /// Pairs without a recent result. A forbidden pair is not tested while its target is dead.
    pub not_measured: usize,
    /// Forbidden pairs that cannot be tested, because the target is behind another NAT or shares its address.
    pub untestable: usize,
}

/// The rules that apply to one pair.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct PairRules {
    /// The node that connects.
    pub source: String,
    /// The node that accepts.
    pub target: String,
    /// `required`, `not_required` or `forbidden`.
    pub need: String,
    /// The text of the rule that decides it. Null if no rule does.
    pub decided_by: Option<String>,
    /// Additional rules that apply to it, such as a `never` rule for another port.
    pub further_rules: Vec<AdditionalRule>,
}

/// A rule that applies to a pair, and does not decide it.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct AdditionalRule {
    /// `reach` or `never`.
    pub kind: String,
    /// Its text.
    pub rule: String,
}
