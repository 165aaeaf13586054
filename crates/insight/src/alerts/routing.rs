//! Alertmanager routes and mutes by labels. So it gets an alert once for each *place*: each dead
//! host, and each other incident.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use canary_core::NodeName;

use super::alert::Alert;
use super::cases::Candidate;
use super::cover::Cover;
use super::cut::Cut;
use super::down::Failure;
use super::impact::Impact;
use super::isolation::Isolation;
use super::labels::AlertLabels;
use super::message::{DueAlert, RoutedAlert};
use super::places::{Place, Places};
use super::recovery::has_recovered;
use super::round::{Round, is_current};
use super::victim::{Victim, VictimId};
use crate::find::cluster::pod_network_id;
use crate::types::incident::{Course, IncidentState, Severity};

/// The labels of further hosts follow from the victims of their alert, so they take no room in rows.
const HOSTS_RECORDED_MAX: usize = 16;

/// Those of a bot that is cut off. It cannot tell which side suffers, so it blames no host.
pub(super) fn of_cut(lost: &[NodeName], round: &Round<'_>) -> Places {
    let mut places = Places::default();
    for name in lost.iter().chain([&round.snapshot.me.name]) {
        let zone = AlertLabels::of_host(name, round.snapshot).zone;
        places.add(AlertLabels { node: String::new(), zone }, []);
    }
    places
}

/// Those of any other news, and of the checks that follow from it.
pub(super) fn of_news(
    group: &[Candidate],
    consequences: &[VictimId],
    impacts: &[Impact],
    round: &Round<'_>,
) -> Places {
    let mut places = Places::default();
    let incidents = group.iter().filter_map(|one| one.impact).map(|at| &impacts[at].incident);
    // All bots must give this one the same labels.
    if incidents.clone().any(|incident| incident.id == pod_network_id()) {
        return places;
    }
    if let Some(cut) = own_cut(group, round) {
        places = of_cut(&cut.lost, round);
        for incident in incidents {
            places.add(AlertLabels::of(&incident.culprit, round.snapshot), []);
        }
        return places;
    }
    places.names_hosts = true;
    for Candidate { id, case, impact, .. } in group {
        let of_incident =
            impact.map(|at| AlertLabels::of(&impacts[at].incident.culprit, round.snapshot));
        match &case.victim {
            Victim::Host { .. } if places.all.len() >= HOSTS_RECORDED_MAX => {}
            Victim::Host { name, .. } => {
                places.add(AlertLabels::of_host(name, round.snapshot), [*id]);
            }
            Victim::Check { .. } => places.add(of_incident.unwrap_or_default(), [*id]),
            Victim::Pairs(_) => places.add(of_incident.unwrap_or_default(), []),
        }
    }
    for id in consequences {
        places.add(AlertLabels::default(), [*id]);
    }
    places
}

/// The cut in which this bot has lost the hosts of a group, if it is on the smaller side. Raises, and
/// messages without a wait, are not sent under the shared id.
fn own_cut(group: &[Candidate], round: &Round<'_>) -> Option<Cut> {
    let failures = group.iter().filter_map(|one| round.down.failures.get(&one.id));
    let began = failures.filter(|one| one.main_host().is_some()).map(|one| one.began).min()?;
    Some(round.cut_since(began)).filter(|cut| cut.isolation > Isolation::Half)
}

/// Ends the places whose victims have recovered while others are still down.
pub(super) fn end_recovered(alert: &mut Alert, members: &[&Impact], round: &Round<'_>) {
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

/// Lists the places of a message. `open` is the record of its alert, unless the message opens that.
pub(super) fn route(message: &mut DueAlert, open: Option<&Alert>, round: &Round<'_>) {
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
