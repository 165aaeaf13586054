//! Records how open incidents change between their events, and the routes of their pairs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Snapshot, Time, Wall};
use canary_history::{Record, StoredEvent};
use canary_insight::{Assessment, Id, Impairment, IncidentState as Open};
use canary_net::Boxed;

use super::history::episodes::{Episode, Note, events};
use super::history::past::{events_of, node};
use super::history::questions::Reading;
use super::route::{between, to_service};
use crate::Source;
use crate::json::{Culprit, ExplainedPairs, Incident, NodeRoute, OrNewer};

/// The least time between two notes of an incident. It grows by a share of the incident's age, so
/// that one whose extent changes all the time has few notes.
const PAUSE_MIN: Duration = Duration::from_secs(3);
const PAUSE_SHARE: u32 = 16;
/// An answer reads a day before its period, so it finds a note of each incident that is open.
const PAUSE_MAX: Duration = Duration::from_secs(6 * 3600);
/// The extent has changed if it differs by more than this share.
const CHANGE_SHARE: usize = 16;
/// The route is recorded so long after an incident was opened. The bots have made their own traces
/// of the fault by then.
const ROUTE_AFTER: Duration = Duration::from_secs(8);
/// Besides the two ends of a route, so many bots record it.
const ROUTE_COPIES: usize = 2;
/// The first host of a service records its route. Others may have come before it since.
const HOSTS_ASKED: usize = 3;

/// The open incidents, as they were recorded last.
#[derive(Debug, Default)]
pub(crate) struct Notes(BTreeMap<Id, Noted>);

#[derive(Debug)]
struct Noted {
    opened: Time,
    at: Time,
    state: Arc<Open>,
    has_route: bool,
}

/// The pair that stands for all pairs of an incident. If it can, it leads to the culprit, from a node
/// that answers, and to another zone.
pub(super) fn example(incident: &Incident, snapshot: &Snapshot) -> Option<[NodeName; 2]> {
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
pub(super) fn route_of(records: &[Record], episode: &Episode, now: Wall) -> Option<NodeRoute> {
    let (since, until) = (episode.since, episode.until.unwrap_or(now));
    let near = events(records).filter(|of| of.at >= since && of.at.back(8 * ROUTE_AFTER) <= until);
    let notes = near.filter_map(|event| serde_json::from_str::<Note>(&event.text).ok());
    let routes =
        notes.filter(|note| note.state.id == episode.incident.id).filter_map(|of| of.route);
    routes.max_by_key(|of| [&of.there.now, &of.there.before, &of.back.now].map(Option::is_some))
}

/// The same, if needed from the bots at its ends. Only a few bots record it.
pub(super) async fn recorded_route(
    reading: &Reading,
    records: &[Record],
    episode: &Episode,
) -> Option<NodeRoute> {
    let snapshot = reading.source.snapshot();
    let now = snapshot.now.wall;
    let mut route = route_of(records, episode, now);
    let ends = example(&episode.incident, &snapshot).into_iter().flatten();
    let hosts = episode.victims.hosts.iter().flatten().filter(|_| is_of_path(episode.impairment()));
    for bot in ends.chain(hosts.take(HOSTS_ASKED).cloned()) {
        if route.is_none() && snapshot.member(&bot).is_some_and(|of| of.status.is_present()) {
            let theirs = events_of(reading, &bot, (episode.since, episode.since), 0).await;
            route = route_of(&theirs, episode, now);
        }
    }
    route
}

/// Whether the fault of a service lies on the way to it. No other one gets the packets of a trace.
fn is_of_path(impairment: Option<Impairment>) -> bool {
    matches!(impairment, Some(Impairment::Loss | Impairment::SlowPath))
}

impl Notes {
    /// Returns the tasks that trace and record routes.
    pub(crate) fn observe(
        &mut self,
        source: &Arc<dyn Source>,
        snapshot: &Snapshot,
        report: &Assessment,
    ) -> Vec<Boxed<()>> {
        let mut traces: Vec<Boxed<()>> = Vec::new();
        let now = snapshot.now.time;
        self.0.retain(|id, _| report.open.iter().any(|open| open.id == *id));
        for open in &report.open {
            let first =
                || Noted { opened: now, at: now, state: Arc::clone(open), has_route: false };
            let noted = self.0.entry(open.id).or_insert_with(first);
            let age = now.since(noted.opened);
            let pause = now.since(noted.at);
            if pause >= PAUSE_MAX
                || pause >= PAUSE_MIN + age / PAUSE_SHARE && differ(&noted.state, open)
            {
                (noted.at, noted.state) = (now, Arc::clone(open));
                remember(&**source, open, None);
            }
            if age >= ROUTE_AFTER
                && !std::mem::replace(&mut noted.has_route, true)
                && let Some(trace) = trace(source, open, snapshot)
            {
                let (source, id) = (Arc::clone(source), open.id);
                traces.push(Box::pin(async move {
                    let route = trace.await;
                    let report = source.report();
                    if let Some(state) =
                        report.open.iter().chain(&report.closed).find(|of| of.id == id)
                    {
                        remember(&*source, state, Some(route));
                    }
                }));
            }
        }
        traces
    }
}

fn differ(before: &Open, now: &Open) -> bool {
    let [few, many] = [before, now].map(|state| state.pairs.explained);
    few.abs_diff(many) > few.max(many) / CHANGE_SHARE
        || (&before.pairs.sources, &before.pairs.targets)
            != (&now.pairs.sources, &now.pairs.targets)
        || before.silence != now.silence
        || before.lossy_part != now.lossy_part
        || (&before.checks, &before.check_hosts) != (&now.checks, &now.check_hosts)
        || (before.confidence, before.subkind, &before.culprit)
            != (now.confidence, now.subkind, &now.culprit)
}

/// Traces the route of an incident, if this bot is one of the few that record it.
fn trace(source: &Arc<dyn Source>, open: &Open, snapshot: &Snapshot) -> Option<Boxed<NodeRoute>> {
    let source = Arc::clone(source);
    let me = snapshot.me.name.clone();
    if is_of_path(open.impairment) && open.check_hosts.first() == Some(&me) {
        let check = open.checks.first()?.clone();
        return Some(Box::pin(async move { to_service(&*source, &me, &check).await }));
    }
    let before_me = snapshot.present().filter(|member| member.record.name < me).count();
    let pair = example(&Incident::of(open), snapshot);
    let [from, to] = pair.filter(|pair| pair.contains(&me) || before_me < ROUTE_COPIES)?;
    Some(Box::pin(async move { between(&*source, &from, &to).await }))
}

fn remember(source: &dyn Source, state: &Open, route: Option<NodeRoute>) {
    let note = Note { state: Incident::of(state), route };
    let text = serde_json::to_string(&note).expect("a note is texts and numbers");
    source.remember(vec![StoredEvent { at: source.snapshot().now.wall, text }]);
}
