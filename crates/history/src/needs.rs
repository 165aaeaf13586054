//! Applies the rules of a bot to records, which name nodes and do not have their labels.
//!
//! A report counts a pair that was required at the start or the end of its period. An answer about one
//! pair uses the start and the end of the last day of its period.

use std::collections::BTreeMap;

use canary_core::reach::{Need, Role, Rules};
use canary_core::{NodeName, Record};

/// Decides pairs by the rules and labels of some moments. The default has no rules.
#[derive(Clone, Debug, Default)]
pub struct Needs(Vec<Moment>);

#[derive(Clone, Debug)]
struct Moment {
    rules: Rules,
    roles: BTreeMap<NodeName, Role>,
}

impl Needs {
    /// Matches nodes against rules.
    pub fn new<'a>(rules: &Rules, nodes: impl Iterator<Item = &'a Record>) -> Self {
        if rules.is_empty() {
            return Self::default();
        }
        let roles = nodes.map(|node| (node.name.clone(), rules.role(node))).collect();
        Self(vec![Moment { rules: rules.clone(), roles }])
    }

    /// Requires the pairs that one of the two requires.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        let has_rules = self.has_rules() && other.has_rules();
        if has_rules { Self([self.0, other.0].concat()) } else { Self::default() }
    }

    /// Whether there is any rule.
    pub fn has_rules(&self) -> bool {
        !self.0.is_empty()
    }

    /// Decides a pair. `None` without rules, and if the labels of one of its nodes are not known.
    pub fn between(&self, source: &NodeName, target: &NodeName) -> Option<Need> {
        let needs = self.0.iter().filter_map(|Moment { rules, roles }| {
            Some(rules.need(roles.get(source)?, roles.get(target)?))
        });
        needs.min_by_key(|need| *need != Need::Required)
    }

    /// Whether a pair is known not to be required.
    pub fn excludes(&self, source: &NodeName, target: &NodeName) -> bool {
        self.between(source, target).is_some_and(|need| need != Need::Required)
    }
}
