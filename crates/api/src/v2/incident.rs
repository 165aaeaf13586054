//! One incident, present or past: all that its page shows, and its route.

mod alerted;
pub(super) mod search;

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Extension;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::response::Response;
use canary_core::check_path::has_path;
use canary_core::{Snapshot, Wall};
use canary_delivery::alerts::Receivers;
use canary_delivery::runbook::Runbook;
use canary_history::when;
use canary_insight::silences::entries;
use canary_queries::incidents::search::{Found, Which};
use canary_queries::json::{ChartSubject, Incident, IncidentRecord, Occurrence, time};
use canary_queries::reading::{Reading, SMALL_QUERY};
use canary_queries::route::between;
use canary_queries::route::recorded::{example, recorded_route, route_of};
use canary_queries::stored::episodes::Episode;
use http::HeaderMap;
use serde::Deserialize;
#[cfg(test)]
use utoipa::IntoParams;

use self::alerted::Alerted;
use self::search::find;
use super::period::time_of;
use super::questions::Questions;
use super::response::{ApiError, answer};
use super::silences::victims::{self, Meaning};
use crate::source::Source;
use crate::state::Api;

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// A recurring incident keeps its id. This selects the latest occurrence that had started by
    /// this time. Default: now.
    #[cfg_attr(test, param(example = "now"))]
    at: Option<String>,
    /// Selects the occurrence that was open within two minutes of this time instead. Links in
    /// notifications use this.
    #[cfg_attr(test, param(example = "now"))]
    time: Option<String>,
}

impl Filter {
    pub(super) fn near(time: Option<String>) -> Self {
        Self { at: None, time }
    }

    pub(super) fn which(&self, now: Wall) -> Result<Which, ApiError> {
        match (&self.time, &self.at) {
            // The clock of the sender may be ahead.
            (Some(time), _) => match when::parse(time, now) {
                Ok(time) => Ok(Which::Near(time.min(now))),
                Err(error) => Err(ApiError::bad_request(error.to_string())),
            },
            (None, Some(at)) => time_of(at, now).map(Which::Latest),
            (None, None) => Ok(Which::Latest(now)),
        }
    }
}

/// One incident, with its route, notifications and runbook.
///
/// If this bot has no record of the incident, it asks other bots.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/incidents/{id}",
    params(("id" = String, Path, description = "The id of the incident or of its alert."), Filter),
    responses(
        (status = 200, body = canary_queries::json::IncidentRecord),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "No bot that was asked has a record of this incident."),
        super::views::Refusals
    )
))]
pub(super) async fn incident(
    State(api): State<Arc<Api>>,
    Extension(receivers): Extension<Arc<Receivers>>,
    questions: Questions,
    headers: HeaderMap,
    id: Result<Path<String>, PathRejection>,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let (Path(id), Query(filter)) = (id?, filter?);
    let which = filter.which(api.source.snapshot().now.wall)?;
    let work = |reading| async move {
        Ok(answer(&headers, &record(reading, &*api.source, &receivers, &id, which).await?))
    };
    questions.ask(SMALL_QUERY, work).await
}

async fn record(
    mut reading: Reading,
    bot: &dyn Source,
    receivers: &Receivers,
    id: &str,
    which: Which,
) -> Result<IncidentRecord, ApiError> {
    let Found { mut episode, mut records, witness, .. } = find(&reading, bot, id, which).await?;
    let Alerted { messages, mut occurrences } =
        Alerted::read(id, &episode, &witness, &reading, bot).await;
    let periods = Vec::from_iter(
        occurrences
            .iter()
            .map(|of| Occurrence { since: time(of.since), until: of.until.map(time) }),
    );
    // The link in a notification must show the fault as it is now.
    episode = occurrences.pop().unwrap_or(episode);
    bring_up_to_date(&mut episode, &reading);
    let mut meanings = victims::meanings(&episode.incident.id, bot, &receivers.names());
    meanings.retain(|meaning| episode.until.is_none() && !meaning.covers.is_empty());
    let entries = meanings.iter().flat_map(|meaning| entries::unpack(&meaning.covers));
    let silence_covers = BTreeSet::from_iter(entries.map(|entry| entry.name.to_owned()));
    let Incident { id, network, headline, .. } = episode.incident.clone();
    // Only the record of its own network has its pairs.
    if let Some(own) = network.as_deref().and_then(|name| reading.in_network(name))
        && let Ok(found) = find(&own, bot, &id, Which::Near(episode.since)).await
    {
        Found { episode, records, .. } = found;
        reading = own;
        bring_up_to_date(&mut episode, &reading);
    }
    let since = periods.first().map_or(&episode.incident.since, |first| &first.since).clone();
    let runbook = Runbook::of(&episode.incident);
    Ok(IncidentRecord {
        network,
        began_silenced: episode.began_silenced,
        charts: subjects(&episode, &reading.source.snapshot()),
        route: recorded_route(&reading, &records, &episode).await,
        messages,
        silence_covers: silence_covers.into_iter().collect(),
        silence_choices: meanings.iter().map(Meaning::choice).collect(),
        runbook: runbook.text(),
        runbook_url: runbook.path(),
        incident: Incident { headline, since, ..episode.incident },
        occurrences: periods,
    })
}

/// Replaces the worst state of an open incident by its present one.
fn bring_up_to_date(episode: &mut Episode, reading: &Reading) {
    let report = reading.source.report();
    let open = report.open.iter().find(|open| open.id.to_string() == episode.incident.id);
    if let Some(open) = open.filter(|_| episode.until.is_none()) {
        let Incident { since, lossy_part, .. } = episode.incident.clone();
        episode.incident = Incident { since, ..Incident::of(open) };
        // The search begins again after a restart.
        episode.incident.lossy_part = episode.incident.lossy_part.take().or(lossy_part);
    }
}

/// Its services, or else one of its pairs.
fn subjects(episode: &Episode, snapshot: &Snapshot) -> Vec<ChartSubject> {
    let mut subjects = Vec::new();
    // One host among several of its zone would not show in their line.
    let host =
        episode.affected.hosts.as_ref().filter(|hosts| hosts.len() == 1).and_then(BTreeSet::first);
    for check in episode.affected.checks.iter().filter(|check| has_path(check)) {
        let source = host.map(ToString::to_string);
        subjects.push(ChartSubject {
            source,
            target: check.to_string(),
            title: check.title().to_owned(),
        });
    }
    subjects.extend(example(&episode.incident, snapshot).map(|[source, target]| ChartSubject {
        title: format!("{source} ↔ {target}"),
        source: Some(source.to_string()),
        target: target.to_string(),
    }));
    subjects
}

/// The route of one of the paths that an incident affects.
///
/// If the incident is open, the bots run a fresh trace. With `at`, you get the recorded route.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/incidents/{id}/route",
    params(("id" = String, Path, description = "The id of the incident."), Filter),
    responses(
        (status = 200, body = canary_queries::json::NodeRoute),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The bot has no route of this incident."),
        super::views::Refusals
    )
))]
pub(super) async fn incident_route(
    State(api): State<Arc<Api>>,
    questions: Questions,
    headers: HeaderMap,
    id: Result<Path<String>, PathRejection>,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let (Path(id), Query(filter)) = (id?, filter?);
    let (snapshot, report) = (api.source.snapshot(), api.source.report());
    let open = report
        .open
        .iter()
        .find(|open| filter.at.is_none() && filter.time.is_none() && open.id.to_string() == id);
    if let Some([source, target]) = open.and_then(|open| example(&Incident::of(open), &snapshot)) {
        return Ok(answer(&headers, &between(&*api.source, &source, &target).await));
    }
    let now = snapshot.now.wall;
    let which = filter.which(now)?;
    let work = |reading| async move {
        let Found { episode, records, .. } = find(&reading, &*api.source, &id, which).await?;
        let route = route_of(&records, &episode, now)
            .ok_or_else(|| ApiError::not_found("this bot recorded no route for this incident"))?;
        Ok(answer(&headers, &route))
    };
    questions.ask(SMALL_QUERY, work).await
}
