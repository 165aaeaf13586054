//! Finds the route that was recorded during an incident.

use std::time::Duration;

use canary_core::{NodeName, Snapshot, Wall};
use canary_history::Record;
use canary_insight::Impairment;

use crate::incidents::events_of;
use crate::json::{Culprit, ExplainedPairs, Incident, NodeRoute, OrNewer};
use crate::nodes::node;
use crate::reading::Reading;
use crate::stored::episodes::{Episode, Note, events};

/// The route is recorded so long after an incident was opened. The bots have made their own traces
/// of the fault by then.
pub(crate) const ROUTE_AFTER: Duration = Duration::from_secs(8);
/// The first host of a service records its route. Others may have come before it since.
const HOSTS_ASKED: usize = 3;

/// The pair that stands for all pairs of an incident. If it can, it leads to the culprit, from a node
/// that answers, and to another zone.
pub fn example(incident: &Incident, snapshot: &Snapshot) -> Option<[NodeName; 2]> {
    let ExplainedPairs { sources, targets, both_ways, .. } = &incident.pairs;
    let ends = |names: &[String]| -> Vec<NodeName> {
        names.first().into_iter().chain(names.last()).filter_map(|name| name.parse().ok()).collect()
    };
    let (sources, targets) = (ends(sources), ends(targets));
    let pairs = sources.iter().flat_map(|one| targets.iter().map(move |other| [one, other]));
    let turned = pairs.clone().filter(|_| *both_ways).map(|[one, other]| [other, one]);
    let zone = |name: &NodeName| canary_history::zone(&node(snapshot, name)?.labels);
    let flaws = |[source, target]: &[&NodeName; 2]| {
        let is_culprit = matches!(&incident.culprit, OrNewer::Known(Culprit::Node { node }) if node == source.as_str());
        let is_silent = snapshot.member(source).is_some_and(|of| !of.status.is_present());
        (is_silent, is_culprit, zone(source) == zone(target))
    };
    let pairs = pairs.chain(turned).filter(|[one, other]| one != other);
    pairs.min_by_key(flaws).map(|pair| pair.map(NodeName::clone))
}

/// The best recorded route of an incident.
pub fn route_of(records: &[Record], episode: &Episode, now: Wall) -> Option<NodeRoute> {
    let (since, until) = (episode.since, episode.until.unwrap_or(now));
    let near = events(records).filter(|of| of.at >= since && of.at.back(8 * ROUTE_AFTER) <= until);
    let notes = near.filter_map(|event| serde_json::from_str::<Note>(&event.text).ok());
    let routes =
        notes.filter(|note| note.state.id == episode.incident.id).filter_map(|of| of.route);
    routes.max_by_key(|of| [&of.there.now, &of.there.before, &of.back.now].map(Option::is_some))
}

/// The same, if needed from the bots at its ends. Only a few bots record it.
pub async fn recorded_route(
    reading: &Reading,
    records: &[Record],
    episode: &Episode,
) -> Option<NodeRoute> {
    let snapshot = reading.source.snapshot();
    let now = snapshot.now.wall;
    let mut route = route_of(records, episode, now);
    let ends = example(&episode.incident, &snapshot).into_iter().flatten();
    let hosts =
        episode.affected.hosts.iter().flatten().filter(|_| is_of_path(episode.impairment()));
    for bot in ends.chain(hosts.take(HOSTS_ASKED).cloned()) {
        if route.is_none() && snapshot.member(&bot).is_some_and(|of| of.status.is_present()) {
            let theirs = events_of(reading, &bot, (episode.since, episode.since), 0).await;
            route = route_of(&theirs, episode, now);
        }
    }
    route
}

/// Whether the fault of a service lies on the way to it. No other one gets the packets of a trace.
pub(crate) fn is_of_path(impairment: Option<Impairment>) -> bool {
    matches!(impairment, Some(Impairment::Loss | Impairment::SlowPath))
}
