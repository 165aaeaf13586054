//! Facts about rules, and about failing pairs that no single cause fits.

use std::time::Duration;

use canary_core::NodeName;
use canary_core::reach::Rule;

use super::pairs::FailureCount;
use crate::read::NamedPair;

/// The state of the rules of one bot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReachState {
    /// Each rule, in the order in which they were given.
    pub rules: Vec<RuleState>,
    /// Mistakes in the rules, and bots that do not apply the same ones. One sentence each.
    pub problems: Vec<String>,
    /// The nodes that only dead ones connect with this bot, sorted. They may be alive or dead.
    pub hidden: Vec<NodeName>,
}

/// The pairs of one rule, by their state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleState {
    /// The rule.
    pub rule: Rule,
    /// All pairs to which it applies.
    pub pairs: usize,
    /// Pairs that work within their limits, or that are closed as they must be.
    pub holding: usize,
    /// Pairs that fail or exceed a limit, or that are open and must not be.
    pub broken: usize,
    /// Pairs of a never rule that cannot be tested, because of NAT or a shared address.
    pub untestable: usize,
}

impl RuleState {
    /// Pairs without a recent result. A forbidden pair has none while its target is dead.
    pub fn not_measured(&self) -> usize {
        self.pairs.saturating_sub(self.holding + self.broken + self.untestable)
    }
}

/// The network does not do what a rule states.
#[derive(Clone, Debug)]
pub(crate) enum ReachProblem {
    Breaches(Breaches),
    Excess(Excess),
}

/// The pairs of a never rule that accept connections.
#[derive(Clone, Debug)]
pub(crate) struct Breaches {
    /// `None` if only other bots have the rule.
    pub(crate) rule: Option<Rule>,
    pub(crate) port: Option<u16>,
    /// Those that their sources list, sorted. There is at least one.
    pub(crate) listed: Vec<NamedPair>,
    /// The number of all of them.
    pub(crate) open: usize,
    /// How many pairs of the rule are closed.
    pub(crate) closed: usize,
}

/// The pairs of a reach rule that exceed one of its limits.
#[derive(Clone, Debug)]
pub(crate) struct Excess {
    pub(crate) rule: Rule,
    pub(crate) exceeded: Exceeded,
    /// Sorted.
    pub(crate) listed: Vec<NamedPair>,
    /// The number of all pairs of the rule.
    pub(crate) all: usize,
}

/// The measured value that exceeds a limit.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Exceeded {
    /// The median round trip of the slow pairs.
    Rtt(Duration),
    /// The share of lost packets, from 0 to 1.
    Loss(f64),
}

/// Failing pairs that no single cause fits.
#[derive(Clone, Debug)]
pub(crate) struct Pattern {
    /// Whether none of them has ever worked.
    pub(crate) never_worked: bool,
    /// Whether this bot has rules, which then require these pairs.
    pub(crate) has_rules: bool,
    pub(crate) failing: usize,
    /// The number of all measured pairs.
    pub(crate) all: usize,
    pub(crate) failures: Vec<FailureCount>,
    /// Rules that match most of them.
    pub(crate) parts: Vec<Rule>,
    /// How many of them these rules do not match.
    pub(crate) left_out: usize,
}

/// A mistake in the rules, or a bot that does not apply them.
#[derive(Clone, Debug)]
pub(crate) enum RuleProblem {
    /// No chain of required pairs leads from this bot to the nodes `apart`. It had pairs with the
    /// nodes that `left`.
    Split { me: NodeName, apart: Vec<NodeName>, left: Vec<NodeName> },
    /// These bots have other rules than this one.
    Differ { me: NodeName, has_rules: bool, differing: Vec<NodeName> },
    /// These bots run a release without rules.
    TooOld(Vec<NodeName>),
    /// No node is on this side of a rule.
    Unmatched { rule: Rule, side: String },
}
