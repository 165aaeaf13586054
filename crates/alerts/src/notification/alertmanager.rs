//! Alertmanager routes and mutes by labels. So it gets an alert once for each *place*: each dead
//! host, and each other incident.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use canary_insight::{IncidentState, Severity};

use super::{DueAlert, RoutedAlert};
use crate::ledger::alert::Alert;
use crate::ledger::cover::Cover;
use crate::ledger::label_sets::Place;
use crate::ledger::labels::AlertLabels;
use crate::round::Round;
use crate::types::component::VictimId;

/// Lists the places of a message. `open` is the record of its alert, unless the message opens that.
pub(crate) fn route(message: &mut DueAlert, open: Option<&Alert>, round: &Round<'_>) {
    let mut places = BTreeMap::new();
    if let Some(alert) = open {
        places = all_places(&alert.cover, &message.labels, round);
    }
    let before = places.clone();
    if message.is_news() {
        places.extend(all_places(&message.cover, &message.labels, round));
    }
    let has_several = places.len() > 1;
    let mut routed = Vec::new();
    for (labels, is_over) in places {
        let own = own_incident(message, &labels, round).filter(|_| has_several);
        let incident = own.unwrap_or_else(|| Arc::clone(&message.incident));
        routed.push(RoutedAlert {
            is_new: !before.contains_key(&labels),
            labels,
            incident,
            is_over,
        });
    }
    message.routed = routed;
}

/// The recorded places and those of further hosts, each with whether it is over.
fn all_places(
    cover: &Cover,
    subject: &AlertLabels,
    round: &Round<'_>,
) -> BTreeMap<AlertLabels, bool> {
    let mut all = BTreeMap::new();
    for (labels, Place { victims, is_over }) in &cover.places.all {
        // It may have got a further victim since its end.
        let is_needed = victims.is_empty() || victims.iter().any(|id| cover.covers(*id));
        all.insert(labels.clone(), *is_over && !is_needed);
    }
    if all.is_empty() {
        all.insert(subject.clone(), false);
    }
    if !cover.places.names_hosts {
        return all;
    }
    let named: BTreeSet<_> = cover.places.all.keys().map(|labels| labels.node.as_str()).collect();
    let further = round.assessment.networks.iter().map(|network| Some(network.name.as_str()));
    let nodes =
        round.snapshot.nodes().map(|node| &node.record.name).chain([&round.snapshot.me.name]);
    for name in nodes.filter(|name| !named.contains(name.as_str())) {
        let mut ids = further.clone().chain([None]).map(|network| VictimId::of_host(name, network));
        if ids.clone().any(|id| cover.lists(id)) {
            all.insert(AlertLabels::of_host(name, round.snapshot), !ids.any(|id| cover.covers(id)));
        }
    }
    all
}

/// Describes the checks and warnings with these labels. Dead hosts share the text of the message, so
/// that one notification can show it.
fn own_incident(
    message: &DueAlert,
    labels: &AlertLabels,
    round: &Round<'_>,
) -> Option<Arc<IncidentState>> {
    let mut members = message.members.clone();
    members.retain(|member| AlertLabels::of(&member.culprit, round.snapshot) == *labels);
    let first = members.first()?;
    let is_of_hosts = first.checks.is_empty() && first.severity == Severity::Critical;
    (!is_of_hosts).then(|| DueAlert::of_members(members, message.kind).incident)
}
