//! Removes a dead node from the mesh.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{ConnectInfo, Path, Query, State};
use canary_core::{NodeName, NotRemoved, is_invisible};
use http::{HeaderMap, StatusCode};
use serde::Deserialize;
#[cfg(test)]
use utoipa::IntoParams;

use super::response::ApiError;
use crate::state::Api;
use crate::token::is_operator;

/// The maximum length of the author's name in characters, because the name is part of a sentence.
const BY_CHARS_MAX: usize = 80;

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Author {
    /// Who is making the change, in 1 to 80 characters. Default: the client's address.
    #[cfg_attr(test, param(min_length = 1, max_length = 80))]
    pub(super) by: Option<String>,
}

/// Remove a dead node from the mesh, which resolves its incident.
///
/// The request needs a token from `--operator-token-file`. Every bot records an event that says who
/// removed the node. If the node's bot starts again, the node rejoins the mesh.
#[cfg_attr(test, utoipa::path(
    delete,
    path = "/api/v2/nodes/{name}",
    params(("name" = String, Path, description = "The name of the node."), Author),
    responses(
        (status = 204, description = "The node was removed."),
        (status = 403, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The token is read-only."),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "No node has this name."),
        (status = 409, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The node is not dead."),
        super::views::Refusals
    )
))]
pub(super) async fn remove(
    State(api): State<Arc<Api>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    name: Result<Path<String>, PathRejection>,
    author: Result<Query<Author>, QueryRejection>,
) -> Result<StatusCode, ApiError> {
    let (Path(name), Query(Author { by })) = (name?, author?);
    let by = operator(&api, &headers, peer, by, "removing nodes")?;
    let unknown = || ApiError::not_found("no node has this name; /api/v2/nodes lists them all");
    let name: NodeName = name.parse().map_err(|_| unknown())?;
    match api.source.remove(name, by).await {
        Ok(()) => Ok(StatusCode::NO_CONTENT),
        Err(NotRemoved::Unknown) => Err(unknown()),
        Err(why @ NotRemoved::Lives) => Err(ApiError::new(StatusCode::CONFLICT, why.to_string())),
        Err(why @ NotRemoved::Busy) => {
            Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, why.to_string()))
        }
    }
}

/// Verifies that a request may make a `change` to the mesh, and returns its author.
pub(super) fn operator(
    api: &Api,
    headers: &HeaderMap,
    peer: SocketAddr,
    by: Option<String>,
    change: &str,
) -> Result<String, ApiError> {
    let by = by.unwrap_or_else(|| peer.ip().to_canonical().to_string());
    if !(1..=BY_CHARS_MAX).contains(&by.chars().count()) || by.chars().any(is_invisible) {
        let detail = format!("by must have 1 to {BY_CHARS_MAX} visible characters");
        return Err(ApiError::bad_request(detail));
    }
    if is_operator(api, headers) {
        return Ok(by);
    }
    let detail = if api.operators.get().is_empty() {
        format!(
            "this bot does not allow {change}; give it a mesh token and --operator-token-file, or set operatorToken.existingSecret.name in the Helm chart"
        )
    } else {
        "this token is read-only; pass an operator token instead, with --token-file".to_owned()
    };
    Err(ApiError::new(StatusCode::FORBIDDEN, detail))
}
