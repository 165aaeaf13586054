//! Latency and loss of a pair, a service or an incident over time.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::response::Response;
use canary_queries::chart::{draw, incident};
use canary_queries::nodes::unknown;
use canary_queries::reading::{LARGE_QUERY, SMALL_QUERY};
use canary_queries::service_name::Service;
use http::HeaderMap;
use serde::Deserialize;
#[cfg(test)]
use utoipa::IntoParams;

use super::history::DEFAULT_PERIOD;
use super::incident::search::find_in_own_network;
use super::period::long_period_of;
use super::questions::Questions;
use super::response::{ApiError, answer};
use crate::state::Api;

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct Filter {
    /// A node, or a service check by name or definition.
    target: String,
    /// The other node of the pair. For a service check, a node to chart on a line of its own.
    source: Option<String>,
    /// The start of the period, as for `/api/v2/history`. Default: an hour before the end.
    #[cfg_attr(test, param(example = "-2h"))]
    from: Option<String>,
    /// The end of the period. Default: now.
    #[cfg_attr(test, param(example = "now"))]
    to: Option<String>,
}

/// Latency, its spread and loss over time, for a pair or a service check.
///
/// A pair has one line per direction, and a service check has one per zone. Each line has at most
/// 400 points, and the period may be up to 400 days long.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/chart",
    params(Filter),
    responses(
        (status = 200, body = canary_queries::json::Chart),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "No node or check has this name."),
        crate::v2::views::Refusals
    )
))]
pub(crate) async fn chart(
    State(api): State<Arc<Api>>,
    questions: Questions,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(Filter { target, source, from, to }) = filter?;
    let now = api.source.snapshot().now.wall;
    let period = long_period_of(from.as_deref(), to.as_deref(), DEFAULT_PERIOD, now)?;
    let source = source.map(|name| name.parse().map_err(|_| unknown(&name))).transpose()?;
    let size = if source.is_some() { SMALL_QUERY } else { LARGE_QUERY };
    let work = |reading| async move {
        Ok(answer(&headers, &draw(reading, source, &target, period).await?))
    };
    questions.ask_about(period, size, work).await
}

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct IncidentFilter {
    /// If the incident has recurred, selects the one that was open within two minutes of this time.
    /// Default: the latest.
    #[cfg_attr(test, param(example = "now"))]
    time: Option<String>,
    /// If the incident is about several services, the one to chart. Default: the first.
    target: Option<String>,
}

/// The measurements behind an incident, with some time before and after it.
///
/// For paths, there's one line per direction, which combines up to nine paths.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/incidents/{id}/chart",
    params(("id" = String, Path, description = "The id of the incident or of its alert."), IncidentFilter),
    responses(
        (status = 200, body = canary_queries::json::IncidentChart),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "No bot that was asked has a record of this incident."),
        crate::v2::views::Refusals
    )
))]
pub(crate) async fn incident_chart(
    State(api): State<Arc<Api>>,
    questions: Questions,
    headers: HeaderMap,
    id: Result<Path<String>, PathRejection>,
    filter: Result<Query<IncidentFilter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let (Path(id), Query(IncidentFilter { time, target })) = (id?, filter?);
    let snapshot = api.source.snapshot();
    let which = super::incident::Filter::near(time).which(snapshot.now.wall)?;
    let service = match target {
        Some(name) => Service::called(&name, &BTreeSet::new(), &snapshot)?,
        None => None,
    };
    let work = |reading| async move {
        let (reading, found) = find_in_own_network(reading, &*api.source, &id, which).await?;
        Ok(answer(&headers, &incident::draw(reading, &found.episode, service.as_ref()).await))
    };
    questions.ask(SMALL_QUERY, work).await
}
