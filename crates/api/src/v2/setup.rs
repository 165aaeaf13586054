//! Lets the running bot test its own set-up.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, QueryRejection};
use axum::extract::{Query, State};
use axum::{Extension, Json};
use canary_delivery::alerts::watchdog::Watchdog;
use canary_delivery::alerts::{AlertReceiver, Receivers, receivers_digest};
use canary_queries::json::{AlertTest, NewAlertTest, Setup, TokenGroup};
use futures_util::future::OptionFuture;
use http::{HeaderMap, StatusCode};
use serde::Deserialize;

use super::response::ApiError;
use crate::state::Api;
use crate::token::is_operator;

/// Whether this bot's files have changed since it loaded its settings.
///
/// The bot rereads the files as its own user and with its own environment.
#[cfg_attr(test, utoipa::path(get, path = "/api/v2/setup", responses((status = 200, body = Setup), super::views::Refusals)))]
pub(super) async fn setup(
    State(api): State<Arc<Api>>,
    Extension(receivers): Extension<Arc<Receivers>>,
) -> Json<Setup> {
    let files = api.source.review_files().await;
    let snapshot = api.source.snapshot();
    let mut mesh_tokens = Vec::new();
    for (tokens, nodes) in canary_insight::setup::mesh_tokens(&snapshot) {
        mesh_tokens.push(TokenGroup {
            fingerprints: tokens.map(|tokens| tokens.0.to_vec()),
            nodes: nodes.iter().map(ToString::to_string).collect(),
        });
    }
    let configured = receivers.configured.get();
    Json(Setup {
        has_mesh_file: api.source.mesh_file().is_some_and(|file| file.revision().is_some()),
        mesh_tokens,
        node: snapshot.me.name.to_string(),
        receivers_digest: receivers_digest(configured.receivers.as_ref()),
        watchdog_digest: configured.watchdog.as_ref().map(Watchdog::digest),
        config_file: files.path,
        needs_restart: files.needs_restart,
        errors: files.errors,
        test_key_file: api.test_key.as_ref().map(|key| key.path.display().to_string()),
    })
}

#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Tested {
    /// Only test the receiver with this name, and don't ping the watchdog.
    receiver: Option<String>,
}

/// Send a test alert and its resolution to each of this bot's receivers.
///
/// The bot also pings its watchdog once. The request needs a token from `--operator-token-file`,
/// unless its body has the bot's test key. The response can take up to 100 seconds.
#[cfg_attr(test, utoipa::path(
    post,
    path = "/api/v2/alerts/test",
    params(Tested),
    request_body = Option<NewAlertTest>,
    responses(
        (status = 200, body = AlertTest),
        (status = 403, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The token is read-only."),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The bot has no receiver with this name."),
        (status = 409, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "Another test is running."),
        super::views::Refusals
    )
))]
pub(super) async fn test_alert(
    State(api): State<Arc<Api>>,
    Extension(receivers): Extension<Arc<Receivers>>,
    headers: HeaderMap,
    tested: Result<Query<Tested>, QueryRejection>,
    body: Result<Bytes, BytesRejection>,
) -> Result<Json<AlertTest>, ApiError> {
    let Query(Tested { receiver: name }) = tested?;
    if !is_operator(&api, &headers) && !has_test_key(&api, body)? {
        let detail = "a test alert can page someone, so it needs an operator token; pass one with \
            --token-file, or run the command on the bot's host, with sudo or as its user";
        return Err(ApiError::new(StatusCode::FORBIDDEN, detail));
    }
    let Ok(_only_test) = receivers.tests.try_acquire() else {
        return Err(ApiError::new(
            StatusCode::CONFLICT,
            "another test is running; try again later",
        ));
    };
    let configured = receivers.configured.get();
    if let Some(name) = &name {
        AlertReceiver::verify_name(configured.receivers.as_ref(), name)
            .map_err(ApiError::not_found)?;
    }
    let watchdog = configured.watchdog.as_ref().filter(|_| name.is_none());
    let call = OptionFuture::from(watchdog.map(|of| of.test(api.version)));
    let tests = receivers.test(name.as_deref(), &*api.source, api.version);
    let (receivers, watchdog) = tokio::join!(tests, call);
    let receivers = receivers.into_iter().map(Into::into).collect();
    let watchdog = watchdog.map(Into::into);
    Ok(Json(AlertTest { receivers, watchdog }))
}

fn has_test_key(api: &Api, body: Result<Bytes, BytesRejection>) -> Result<bool, ApiError> {
    let body = body.map_err(|rejection| ApiError::bad_request(rejection.body_text()))?;
    if body.is_empty() {
        return Ok(false);
    }
    let test: Option<NewAlertTest> = serde_json::from_slice(&body)
        .map_err(|error| ApiError::bad_request(format!("invalid body: {error}")))?;
    let keys = test.zip(api.test_key.as_ref());
    Ok(keys.is_some_and(|(test, own)| own.key.is(test.key.trim())))
}
