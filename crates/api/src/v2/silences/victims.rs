//! The entries of a silence that covers an incident.

use std::collections::BTreeSet;

use canary_core::Snapshot;
use canary_insight::Severity;
use canary_insight::networks::only_in;
use canary_insight::silences::covers_node;
use canary_queries::json::{Culprit, Group, Incident, OrNewer};
use canary_queries::nodes::nodes;

use crate::Source;

/// Its checks, its blamed hosts, or the smaller side of a fault between two. Empty if it has none of these.
pub(crate) fn covers(incident: &Incident, snapshot: &Snapshot) -> Vec<String> {
    // The fault of one host must not mute a service for all others.
    let is_of_host = matches!(incident.culprit, OrNewer::Known(Culprit::Node { .. }));
    if let Some(services) = incident.services.as_ref().filter(|_| !is_of_host) {
        return titles(&services.checks, snapshot);
    }
    let OrNewer::Known(culprit) = &incident.culprit else { return Vec::new() };
    let entries = match culprit {
        Culprit::Node { node } | Culprit::Path { target: node, .. } => vec![node.clone()],
        Culprit::Nodes { group } => entries(group, snapshot),
        Culprit::Groups { from, to, .. } if from.nodes != to.nodes => {
            // A side that is heard may be healthy, and must still page for its own faults.
            let sides = [to, from].into_iter();
            let side = sides.min_by_key(|side| (is_heard(side, snapshot), side.nodes.len()));
            entries(side.unwrap_or(to), snapshot)
        }
        Culprit::Groups { .. } | Culprit::Target { .. } => Vec::new(),
    };
    match &incident.network {
        Some(network) => entries.iter().map(|entry| only_in(network, entry)).collect(),
        None => entries,
    }
}

/// Each check by its name, unless a node or another check has that, too.
fn titles(texts: &[String], snapshot: &Snapshot) -> Vec<String> {
    let all = snapshot.checks();
    let mut titles = Vec::new();
    for check in all.keys().filter(|check| texts.iter().any(|text| text == check.as_str())) {
        let title = check.title();
        let is_unique = all.keys().filter(|other| other.is_called(title)).count() == 1
            && !nodes(snapshot).any(|node| covers_node(title, node));
        titles.push(if is_unique { title.to_owned() } else { check.to_string() });
    }
    titles
}

fn is_heard(group: &Group, snapshot: &Snapshot) -> bool {
    let mut heard = snapshot.present().map(|member| &member.record).chain([&snapshot.me]);
    heard.any(|node| group.nodes.iter().any(|name| name == node.name.as_str()))
}

/// The label of a group, if exactly its nodes have it. Otherwise their names.
fn entries(group: &Group, snapshot: &Snapshot) -> Vec<String> {
    let Some(label) = &group.label else { return group.nodes.clone() };
    let labelled = nodes(snapshot).filter(|node| covers_node(label, node));
    let labelled: BTreeSet<_> = labelled.map(|node| node.name.as_str()).collect();
    let is_exact = labelled == group.nodes.iter().map(String::as_str).collect();
    if is_exact { vec![label.clone()] } else { group.nodes.clone() }
}

/// The same for the id of an open incident, or of an alert about some, with the severity to silence.
/// `None` for any other text.
pub(super) fn covers_of_id(id: &str, bot: &dyn Source) -> Option<(BTreeSet<String>, Severity)> {
    let (snapshot, report, overview) = (bot.snapshot(), bot.report(), bot.alert_overview());
    let mut own: Vec<_> = report.open.iter().filter(|open| open.id.to_string() == id).collect();
    if own.is_empty() {
        let latest =
            overview.notifications.iter().rfind(|message| message.alert.to_string() == id)?;
        own.extend(report.open.iter().filter(|open| latest.incidents.contains(&open.id)));
    }
    let of_incidents = own.iter().map(|open| open.severity).max()?;
    // The person may have seen only a warning, although the incident is critical by now.
    let alerts = overview.receivers.iter().flat_map(|receiver| &receiver.alerts);
    let open_alerts = alerts.filter(|alert| alert.until.is_none() && alert.id.to_string() == id);
    let of_alert = open_alerts.filter_map(|alert| alert.severity).max().unwrap_or(of_incidents);
    let entries = own.iter().flat_map(|open| covers(&Incident::of(open), &snapshot));
    Some((entries.collect(), of_incidents.min(of_alert)))
}
