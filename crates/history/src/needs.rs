//! Applies the rules of a bot to records, which name nodes and do not have their labels.

use std::collections::BTreeMap;

use canary_core::reach::{Need, Role, Rules};
use canary_core::{NodeName, Snapshot};

/// Decides pairs by the present rules and labels. The default has no rules.
#[derive(Clone, Debug, Default)]
pub struct Needs {
    rules: Rules,
    /// Empty without rules.
    roles: BTreeMap<NodeName, Role>,
}

impl Needs {
    /// Matches all nodes that a bot knows against its rules.
    pub fn of(snapshot: &Snapshot) -> Self {
        let rules = snapshot.rules();
        if rules.is_empty() {
            return Self::default();
        }
        let nodes = snapshot.members.iter().map(|member| &member.record).chain([&snapshot.me]);
        let roles = nodes.map(|node| (node.name.clone(), rules.role(node))).collect();
        Self { rules: rules.clone(), roles }
    }

    /// Whether the bot has any rule.
    pub fn has_rules(&self) -> bool {
        !self.rules.is_empty()
    }

    /// Decides a pair. `None` without rules, and if the mesh has forgotten one of its nodes.
    pub fn between(&self, source: &NodeName, target: &NodeName) -> Option<Need> {
        Some(self.rules.need(self.roles.get(source)?, self.roles.get(target)?))
    }

    /// Whether a pair is known not to be required.
    pub fn excludes(&self, source: &NodeName, target: &NodeName) -> bool {
        self.between(source, target).is_some_and(|need| need != Need::Required)
    }
}
