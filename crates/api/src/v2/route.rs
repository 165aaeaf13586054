//! The route of packets between two nodes, in both directions.

use std::sync::Arc;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::Response;
use canary_core::NodeName;
use canary_queries::nodes::unknown;
use canary_queries::route::{between, to_service};
use canary_queries::service_name::Service;
use http::HeaderMap;
use serde::Deserialize;
#[cfg(test)]
use utoipa::IntoParams;

use super::response::{ApiError, answer};
use crate::state::Api;

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// One node.
    source: String,
    /// The other node, or a service check by name or definition.
    target: String,
}

/// The route between two nodes, in both directions.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/route",
    params(Filter),
    responses(
        (status = 200, body = canary_queries::json::NodeRoute),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "No node has this name."),
        super::views::Refusals
    )
))]
pub(super) async fn route(
    State(api): State<Arc<Api>>,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(Filter { source, target }) = filter?;
    let snapshot = api.source.snapshot();
    let known = |name: &str| {
        let name = name.parse::<NodeName>().ok();
        name.filter(|name| *name == snapshot.me.name || snapshot.member(name).is_some())
    };
    let source = known(&source).ok_or_else(|| unknown(&source))?;
    if let Some(Service { check, .. }) =
        Service::called(&target, &[source.clone()].into(), &snapshot)?
    {
        return Ok(answer(&headers, &to_service(&*api.source, &source, &check).await));
    }
    let target = known(&target).ok_or_else(|| unknown(&target))?;
    if source == target {
        let detail = "source and target are the same node";
        return Err(ApiError::bad_request(detail));
    }
    Ok(answer(&headers, &between(&*api.source, &source, &target).await))
}
