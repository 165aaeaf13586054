//! Resolves the label sets of an Alertmanager alert one by one, as their hosts and checks recover.

use std::collections::BTreeSet;

use canary_insight::Course;

use crate::down::Failure;
use crate::ledger::alert::Alert;
use crate::ledger::cover::Cover;
use crate::ledger::labels::AlertLabels;
use crate::notify::alertmanager::of_check;
use crate::round::impact::Impact;
use crate::round::{Round, has_recovered, is_current};
use crate::types::component::{Component, ComponentId};

/// Resolves the label sets whose components have recovered while others are still down.
pub(crate) fn end_recovered(alert: &mut Alert, members: &[&Impact], round: &Round<'_>) {
    label_late_checks(&mut alert.cover, round);
    let mut label_sets = std::mem::take(&mut alert.cover.label_sets);
    for set in label_sets.all.values_mut().filter(|of| !of.is_over && !of.components.is_empty()) {
        let are_well = set.components.iter().all(|id| match alert.cover.lists(*id) {
            true => !alert.cover.covers(*id),
            false => has_recovered(*id, alert, round),
        });
        let mut failures = alert.cover.covered().filter_map(|id| round.down.failures.get(&id));
        set.is_over = are_well && failures.any(Failure::goes_on);
    }
    // A host may have come back with packet loss, which gets no alert of its own.
    if label_sets.all.values().any(|set| set.is_over) {
        for Impact { incident, .. } in members.iter().copied() {
            if is_current(incident) && incident.course == Course::Impairment {
                label_sets.add(AlertLabels::of(&incident.culprit, round.snapshot), []);
            }
        }
    }
    alert.cover.label_sets = label_sets;
}

/// An alert also covers a check whose result from another zone arrived after the notification. Some
/// label set must stay open for that check.
fn label_late_checks(cover: &mut Cover, round: &Round<'_>) {
    let label_sets = cover.label_sets.all.values();
    if !cover.label_sets.names_hosts {
        return;
    }
    let has_lasting_set = label_sets.clone().any(|set| set.components.is_empty());
    let labelled: BTreeSet<_> = label_sets.flat_map(|set| &set.components).copied().collect();
    for (id, failure) in &round.down.failures {
        let is_check = matches!(failure.component, Component::Check { .. });
        if !is_check || !cover.covers(*id) || labelled.contains(id) {
            continue;
        }
        let own = of_check(*id, round);
        let mut known = cover.label_sets.all.keys();
        if own.of_checks.is_empty() {
            if !has_lasting_set {
                cover.label_sets.add(labels_of_cause(*id, cover).unwrap_or_default(), [*id]);
            }
        } else if cover.lists(id.as_straggler()) {
            // Its labels may route it to people who don't hear about its cause.
            cover.label_sets.add(own, [*id]);
        } else if let Some(labels) = known.find(|labels| labels.of_checks == own.of_checks) {
            cover.label_sets.add(labels.clone(), [*id]);
        } else if !has_lasting_set {
            cover.label_sets.add(own, [*id]);
        }
    }
}

/// A straggler without labels shares the labels of its cause, because new labels could page again.
fn labels_of_cause(check: ComponentId, cover: &Cover) -> Option<AlertLabels> {
    let mut label_sets = cover.label_sets.all.iter();
    let (labels, _) =
        label_sets.find(|(_, set)| set.components.iter().any(|id| cover.lists(id.as_cause())))?;
    cover.lists(check.as_straggler()).then(|| labels.clone())
}
