//! Filters the failures for one receiver, before anything is grouped, batched or resolved.
//!
//! A failure that the receiver doesn't hear about is suppressed rather than removed. So it still
//! shows where a partition runs, and an alert that has already named it stays open for it.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{NodeName, ServiceCheck, Snapshot};
use canary_insight::Severity;

use super::isolation::{Isolation, side};
use super::{Down, Failure, Suppression};
use crate::types::component::{Component, ComponentId};
use crate::types::selection::Selection;

impl Down {
    /// A copy in which everything outside the selection is suppressed. `None` if there's nothing.
    pub(crate) fn selected(
        &self,
        selection: &Selection,
        snapshot: &Snapshot,
        hidden: &[NodeName],
    ) -> Option<Self> {
        if selection.is_everything() {
            return None;
        }
        let mut unselected = self.unselected_hosts(selection, snapshot, hidden);
        unselected.extend(self.unselected_checks(selection, snapshot));
        if unselected.is_empty() {
            return None;
        }
        let mut failures = self.failures.clone();
        for (_, failure) in failures.iter_mut().filter(|(id, _)| unselected.contains(id)) {
            failure.suppression.get_or_insert(Suppression::Filter);
        }
        let (edits, health) = (self.edits.clone(), self.health.clone());
        Some(Self { failures, receivers: self.receivers, edits, health, ..Self::default() })
    }

    fn unselected_hosts(
        &self,
        selection: &Selection,
        snapshot: &Snapshot,
        hidden: &[NodeName],
    ) -> BTreeSet<ComponentId> {
        let lost = self.failures.values().filter(|of| of.goes_on()).filter_map(Failure::main_host);
        // The larger side blames this one, and may be unable to say so.
        let mut own_side = Vec::new();
        if Isolation::new(lost, snapshot, hidden) > Isolation::None {
            own_side = side(snapshot, hidden);
            own_side.retain(|node| selection.has_any_node(std::slice::from_ref(node), snapshot));
            own_side.truncate(1);
        }
        let mut unselected = BTreeSet::new();
        for (id, failure) in &self.failures {
            let Component::Host { name, .. } = &failure.component else { continue };
            let is_cut_off_from = !own_side.is_empty() && failure.main_host().is_some();
            if !is_cut_off_from && !selection.has_any_node(std::slice::from_ref(name), snapshot) {
                unselected.insert(*id);
            }
        }
        unselected
    }

    fn unselected_checks(&self, selection: &Selection, snapshot: &Snapshot) -> Vec<ComponentId> {
        let mut by_check: BTreeMap<(&ServiceCheck, Severity), Vec<_>> = BTreeMap::new();
        for (id, failure) in &self.failures {
            if let Component::Check { check, zone, severity } = &failure.component {
                by_check.entry((check, *severity)).or_default().push((*id, zone.as_str()));
            }
        }
        let mut unselected = Vec::new();
        for ((check, _), zones) in by_check {
            for (id, zone) in &zones {
                // Zones measure a repair one by one, and the last one has no fault of its own.
                let began = self.failures[id].began;
                let mut others = zones.iter().filter(|(other, _)| other != id);
                let is_alone = others.all(|(other, _)| {
                    let other = &self.failures[other];
                    !other.goes_on() && other.down.end < began
                });
                if !selection.has_check(check, is_alone.then_some(zone), snapshot) {
                    unselected.push(*id);
                }
            }
        }
        unselected
    }
}
