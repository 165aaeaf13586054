//! The rules that state which nodes must reach each other, and which must not.
//!
//! Every bot gets the same rules, and applies those that start at itself. A pair is *required* if
//! a reach rule matches it and no never rule does. Without any reach rule, every pair is required
//! that no never rule matches. A bot connects only to the targets of its required pairs.
//!
//! The rules are matched once against each node. The result is its [`Role`], and two roles decide
//! a pair with a few operations on bits.

mod rule;
pub(crate) mod shape;

pub use self::rule::{Limits, Rule, RuleError, RuleId, RuleKind, Side, read_limits};
use crate::identity::Record;
use crate::limits::RULES_MAX;
use crate::util::hash::stable_hash;

/// The rules of one bot, in the order in which they were given.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    all: Vec<Rule>,
    reach: RuleSet,
    both_ways: RuleSet,
    /// The position of each rule `same:KEY`.
    same: Vec<usize>,
}

/// There are more rules than a bot can hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "there are {0} reachability rules, but the limit is {RULES_MAX}; use labels to select nodes"
)]
pub struct TooManyRules(usize);

/// Some of the rules of a bot: one bit for each position.
type RuleSet = u128;

/// The sides of the rules that match one node. Nodes with equal roles have the same pairs.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Role {
    first_sides: RuleSet,
    second_sides: RuleSet,
    /// The never rules that are about its mesh port, or about all its ports.
    closing: RuleSet,
    /// A hash of its label for each rule `same:KEY`.
    same: Vec<u64>,
}

/// Whether a pair must work, may work, or must not work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// It must work, and is measured.
    Required,
    /// It may work or not, and is not measured.
    NotRequired,
    /// It must not work.
    Forbidden,
}

impl Need {
    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Required => "required",
            Self::NotRequired => "not_required",
            Self::Forbidden => "forbidden",
        }
    }
}

impl Rules {
    /// No rules: all pairs are required.
    pub const NONE: Self = Self { all: Vec::new(), reach: 0, both_ways: 0, same: Vec::new() };

    /// Collects rules. One that is given twice counts once.
    ///
    /// # Errors
    ///
    /// If there are too many.
    pub fn new(given: impl IntoIterator<Item = Rule>) -> Result<Self, TooManyRules> {
        let mut rules = Self::NONE;
        for rule in given {
            if !rules.all.contains(&rule) {
                rules.all.push(rule);
            }
        }
        if rules.all.len() > RULES_MAX {
            return Err(TooManyRules(rules.all.len()));
        }
        for (position, rule) in rules.all.iter().enumerate() {
            rules.reach |= bit(position, rule.kind() == RuleKind::Reach);
            rules.both_ways |= bit(position, rule.is_both_ways());
            rules.same.extend(rule.same_key().map(|_| position));
        }
        Ok(rules)
    }

    /// The rules of one kind, as their setting has them.
    pub fn texts(&self, kind: RuleKind) -> Vec<String> {
        self.all.iter().filter(|rule| rule.kind() == kind).map(ToString::to_string).collect()
    }

    /// Whether there is no rule.
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// All rules. [`Self::matching`] returns positions in this list.
    pub fn all(&self) -> &[Rule] {
        &self.all
    }

    /// A number that is equal on bots with the same rules, in any order. 0 if there are none.
    pub fn digest(&self) -> u32 {
        let sum = self.all.iter().fold(0_u32, |sum, rule| sum.wrapping_add(rule.id().0));
        if self.is_empty() { 0 } else { sum.max(1) }
    }

    /// Matches a node against all rules.
    pub fn role(&self, node: &Record) -> Role {
        let mut role = Role::default();
        for (position, rule) in self.all.iter().enumerate() {
            let [first, second] = rule.sides_of(node);
            role.first_sides |= bit(position, first);
            role.second_sides |= bit(position, second);
            let has_mesh_port = rule.port().is_none_or(|port| port == node.target.port());
            role.closing |= bit(position, rule.kind() == RuleKind::Never && has_mesh_port);
            if let Some(key) = rule.same_key() {
                role.same.push(stable_hash(node.labels.value(key).unwrap_or_default().bytes()));
            }
        }
        role
    }

    /// Decides the pair from a node with the role `source` to one with the role `target`.
    pub fn need(&self, source: &Role, target: &Role) -> Need {
        let matching = self.matching_set(source, target);
        if matching & target.closing != 0 {
            Need::Forbidden
        } else if self.reach == 0 || matching & self.reach != 0 {
            Need::Required
        } else {
            Need::NotRequired
        }
    }

    /// Whether the pair of two nodes is required. For many pairs, keep their roles instead.
    pub fn requires(&self, source: &Record, target: &Record) -> bool {
        self.need(&self.role(source), &self.role(target)) == Need::Required
    }

    /// The rule that decides a pair. `None` if no rule does.
    pub fn deciding(&self, source: &Role, target: &Role) -> Option<&Rule> {
        let matching = self.matching_set(source, target);
        let closing = positions(matching & target.closing);
        self.all.get(closing.chain(positions(matching & self.reach)).next()?)
    }

    /// The positions of the rules that apply to a pair. No reach rule applies to a forbidden pair.
    pub fn matching(&self, source: &Role, target: &Role) -> impl Iterator<Item = usize> + use<> {
        let matching = self.matching_set(source, target);
        let is_forbidden = matching & target.closing != 0;
        positions(if is_forbidden { matching & !self.reach } else { matching })
    }

    fn matching_set(&self, source: &Role, target: &Role) -> RuleSet {
        let forward = source.first_sides & target.second_sides;
        let backward = source.second_sides & target.first_sides & self.both_ways;
        let mut matching = forward | backward;
        for (position, (one, other)) in self.same.iter().zip(source.same.iter().zip(&target.same)) {
            matching &= !bit(*position, one != other);
        }
        matching
    }

    /// The role that a node would have without the rules `same:KEY`.
    fn without_same(&self, role: &Role) -> Role {
        let same = self.same.iter().fold(0, |all, position| all | bit(*position, true));
        Role {
            first_sides: role.first_sides & !same,
            second_sides: role.second_sides & !same,
            closing: role.closing,
            same: Vec::new(),
        }
    }
}

fn bit(position: usize, is_set: bool) -> RuleSet {
    RuleSet::from(is_set) << position
}

fn positions(mut set: RuleSet) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let position = (set != 0).then(|| set.trailing_zeros() as usize)?;
        set &= set - 1;
        Some(position)
    })
}
