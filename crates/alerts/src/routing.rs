//! Splits a notification into label sets, because Alertmanager routes and mutes by labels.
//!
//! Each dead host gets its own label set, and so does each other incident.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use canary_insight::{IncidentState, Severity};

use crate::ledger::alert::Alert;
use crate::ledger::cover::Cover;
use crate::ledger::label_sets::LabelSet;
use crate::ledger::labels::AlertLabels;
use crate::notification::{Notification, RoutedAlert};
use crate::round::{Round, undiagnosed};
use crate::types::component::{Component, ComponentId};

/// Fills in a notification's label sets. `open` is the record of its alert, if that's already open.
pub(crate) fn route(notification: &mut Notification, open: Option<&Alert>, round: &Round<'_>) {
    let mut label_sets = BTreeMap::new();
    if let Some(alert) = open {
        label_sets = all_label_sets(&alert.cover, &notification.labels, round);
    }
    let before = label_sets.clone();
    if notification.opens_or_raises() {
        label_sets.extend(all_label_sets(&notification.cover, &notification.labels, round));
    }
    let has_several = label_sets.len() > 1;
    let mut routed = Vec::new();
    for (labels, is_over) in label_sets {
        let mut own = None;
        if has_several {
            own = own_incident(notification, &labels, round);
            let is_exclusive = own.as_ref().is_some_and(|incident| {
                incident.checks.iter().all(|check| labels.are_of(check, round.snapshot))
            });
            if !is_exclusive && !labels.of_checks.is_empty() {
                own = own_checks(notification, open, &labels, round).or(own);
            }
        }
        let incident = own.unwrap_or_else(|| Arc::clone(&notification.incident));
        routed.push(RoutedAlert {
            is_new: !before.contains_key(&labels),
            labels,
            incident,
            is_over,
        });
    }
    notification.routed = routed;
}

/// The recorded label sets and those of any other hosts, each with whether it has resolved.
fn all_label_sets(
    cover: &Cover,
    own: &AlertLabels,
    round: &Round<'_>,
) -> BTreeMap<AlertLabels, bool> {
    let mut all = BTreeMap::new();
    for (labels, LabelSet { components, is_over }) in &cover.label_sets.all {
        // The label set may have gained a component since it resolved.
        let is_needed = components.is_empty() || components.iter().any(|id| cover.covers(*id));
        all.insert(labels.clone(), *is_over && !is_needed);
    }
    if all.is_empty() {
        all.insert(own.clone(), false);
    }
    if !cover.label_sets.names_hosts {
        return all;
    }
    let named: BTreeSet<_> =
        cover.label_sets.all.keys().map(|labels| labels.node.as_str()).collect();
    let additional = round.assessment.networks.iter().map(|network| Some(network.name.as_str()));
    let nodes =
        round.snapshot.nodes().map(|node| &node.record.name).chain([&round.snapshot.me.name]);
    for name in nodes.filter(|name| !named.contains(name.as_str())) {
        let mut ids =
            additional.clone().chain([None]).map(|network| ComponentId::of_host(name, network));
        if ids.clone().any(|id| cover.lists(id)) {
            all.insert(AlertLabels::of_host(name, round.snapshot), !ids.any(|id| cover.covers(id)));
        }
    }
    all
}

/// Describes only the checks with these labels, so that a team doesn't get another team's text.
fn own_checks(
    notification: &Notification,
    open: Option<&Alert>,
    labels: &AlertLabels,
    round: &Round<'_>,
) -> Option<Arc<IncidentState>> {
    let mut own = Vec::new();
    for (id, failure) in &round.down.failures {
        let Component::Check { check, severity: Severity::Critical, .. } = &failure.component
        else {
            continue;
        };
        let is_listed = notification.cover.lists(*id) || open.is_some_and(|of| of.cover.lists(*id));
        if is_listed && labels.are_of(check, round.snapshot) {
            own.push((&failure.component, failure.began));
        }
    }
    undiagnosed::describe(own.into_iter(), round).pop()
}

/// Describes the checks and warnings with these labels. Dead hosts all share the notification's
/// text, so that Alertmanager can show it when it groups them.
fn own_incident(
    notification: &Notification,
    labels: &AlertLabels,
    round: &Round<'_>,
) -> Option<Arc<IncidentState>> {
    let mut members = notification.members.clone();
    members.retain(|member| AlertLabels::of_incident(member, round.snapshot).contains(labels));
    let first = members.first()?;
    let is_of_hosts = first.checks.is_empty() && first.severity == Severity::Critical;
    (!is_of_hosts).then(|| Notification::of_members(members, notification.kind).incident)
}
