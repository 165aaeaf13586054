//! Resolves the label sets of an Alertmanager alert one by one, as their hosts and checks recover.

use std::collections::BTreeSet;

use canary_insight::Course;

use super::recovery::has_recovered;
use crate::down::Failure;
use crate::ledger::alert::Alert;
use crate::ledger::cover::Cover;
use crate::ledger::labels::AlertLabels;
use crate::round::impact::Impact;
use crate::round::{Round, is_current};
use crate::types::component::{Victim, VictimId};

/// Ends the places whose victims have recovered while others are still down.
pub(crate) fn end_recovered(alert: &mut Alert, members: &[&Impact], round: &Round<'_>) {
    place_late_checks(&mut alert.cover, round);
    let mut places = std::mem::take(&mut alert.cover.places);
    for place in places.all.values_mut().filter(|of| !of.is_over && !of.victims.is_empty()) {
        let are_well = place.victims.iter().all(|id| match alert.cover.lists(*id) {
            true => !alert.cover.covers(*id),
            false => has_recovered(*id, alert, round),
        });
        let mut failures = alert.cover.covered().filter_map(|id| round.down.failures.get(&id));
        place.is_over = are_well && failures.any(Failure::goes_on);
    }
    // A victim may have returned with a loss, which gets no alert of its own.
    if places.all.values().any(|place| place.is_over) {
        for Impact { incident, .. } in members.iter().copied() {
            if is_current(incident) && incident.course == Course::Impairment {
                places.add(AlertLabels::of(&incident.culprit, round.snapshot), []);
            }
        }
    }
    alert.cover.places = places;
}

/// An alert also covers a check whose result in a further zone has arrived after its message. Some
/// place must stay open for it.
fn place_late_checks(cover: &mut Cover, round: &Round<'_>) {
    let places = cover.places.all.values();
    if !cover.places.names_hosts || places.clone().any(|place| place.victims.is_empty()) {
        return;
    }
    let placed: BTreeSet<_> = places.flat_map(|place| &place.victims).copied().collect();
    for (id, failure) in &round.down.failures {
        if matches!(failure.victim, Victim::Check { .. })
            && cover.covers(*id)
            && !placed.contains(id)
        {
            cover.places.add(labels_of_cause(*id, cover).unwrap_or_default(), [*id]);
        }
    }
}

/// A straggler shares the labels of its cause, because new labels could page again.
fn labels_of_cause(check: VictimId, cover: &Cover) -> Option<AlertLabels> {
    let mut places = cover.places.all.iter();
    let (labels, _) =
        places.find(|(_, place)| place.victims.iter().any(|id| cover.lists(id.as_cause())))?;
    cover.lists(check.as_straggler()).then(|| labels.clone())
}
