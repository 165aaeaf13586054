//! How evenly the rules spread gossip over the nodes.
//!
//! A bot gossips with the nodes that it must reach. Without rules, each node gets as many calls as
//! it makes: its *load* is 1. Each of two hubs with a thousand spokes has a load of 500. Each of a
//! thousand hosts that only one monitor dials has a load of 1/1000.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Need, Role, Rules};
use crate::limits::{CROWDED_LOAD, HUB_DIGESTS_PER_SECOND};

/// The nodes at which gossip is uneven.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shape {
    /// The roles of nodes that so many others dial that these must call them less often.
    crowded: BTreeSet<Role>,
    /// The roles of nodes that dial no other node, so that their callers must visit them.
    mute: BTreeSet<Role>,
    load_max: f64,
    /// How many mute nodes there are for each of their callers, at most.
    mute_per_caller: f64,
}

impl Shape {
    /// The shape of a mesh whose nodes have these roles. A rule `same:KEY` spreads gossip evenly,
    /// so it is left out.
    pub(crate) fn new<'a>(rules: &Rules, roles: impl Iterator<Item = &'a Role>) -> Self {
        let mut counts: BTreeMap<Role, f64> = BTreeMap::new();
        for role in roles {
            *counts.entry(rules.without_same(role)).or_default() += 1.0;
        }
        let mut loads: BTreeMap<&Role, f64> = BTreeMap::new();
        let mut mute = BTreeSet::new();
        for (source, sources) in &counts {
            let is_dialled = |target: &&Role| rules.need(source, target) == Need::Required;
            let dialled: Vec<_> = counts.keys().filter(is_dialled).collect();
            let with_itself: f64 = dialled.iter().map(|target| counts[*target]).sum();
            if with_itself == f64::from(dialled.contains(&source)) {
                mute.insert(source.clone());
            }
            for target in dialled {
                *loads.entry(target).or_default() += sources / with_itself;
            }
        }
        let mut shape = Self::default();
        for (role, load) in loads {
            shape.load_max = shape.load_max.max(load);
            if load > CROWDED_LOAD {
                shape.crowded.insert(role.clone());
            }
            if mute.contains(role) {
                shape.mute.insert(role.clone());
                shape.mute_per_caller = shape.mute_per_caller.max(1.0 / load);
            }
        }
        shape
    }

    pub(crate) fn is_crowded(&self, role: &Role, rules: &Rules) -> bool {
        !self.crowded.is_empty() && self.crowded.contains(&rules.without_same(role))
    }

    pub(crate) fn is_mute(&self, role: &Role, rules: &Rules) -> bool {
        !self.mute.is_empty() && self.mute.contains(&rules.without_same(role))
    }

    pub(crate) fn mute_per_caller(&self) -> f64 {
        self.mute_per_caller
    }

    /// How many nodes get their rows from one hub. 0 if gossip is about even.
    pub(crate) fn nodes_per_hub(&self) -> f64 {
        let most = self.load_max.max(self.mute_per_caller);
        if most > CROWDED_LOAD { most } else { 0.0 }
    }

    /// The time in which a hub exchanges one digest with each of these nodes.
    pub(crate) fn hub_round(&self) -> Duration {
        Duration::from_secs_f64(self.nodes_per_hub() / HUB_DIGESTS_PER_SECOND)
    }
}
