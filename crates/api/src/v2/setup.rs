//! Lets the running bot test its own set-up.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, State};
use axum::{Extension, Json};
use canary_delivery::alerts::receivers_digest;
use canary_delivery::alerts::trial::Receivers;
use canary_delivery::alerts::watchdog::Watchdog;
use canary_queries::json::{AlertTest, Setup, TokenGroup};
use futures_util::future::OptionFuture;
use http::{HeaderMap, StatusCode};

use super::response::ApiError;
use crate::state::Api;
use crate::token::is_operator;

/// Whether this bot's files have changed since it loaded its settings.
///
/// The bot rereads the files as its own user and with its own environment, but doesn't apply them.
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
    Json(Setup {
        mesh_tokens,
        node: snapshot.me.name.to_string(),
        receivers_digest: receivers_digest(receivers.all.as_ref()),
        watchdog_digest: receivers.watchdog.as_ref().map(Watchdog::digest),
        config_file: files.path,
        needs_restart: files.needs_restart,
        errors: files.errors,
    })
}

/// Send a test alert and its resolution to each of this bot's receivers.
///
/// The bot also pings its watchdog once. A request from another host needs a token from
/// `--operator-token-file`. The response can take up to 100 seconds.
#[cfg_attr(test, utoipa::path(
    post,
    path = "/api/v2/alerts/test",
    responses(
        (status = 200, body = AlertTest),
        (status = 403, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The token is read-only."),
        (status = 409, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "Another test is running."),
        super::views::Refusals
    )
))]
pub(super) async fn test_alert(
    State(api): State<Arc<Api>>,
    Extension(receivers): Extension<Arc<Receivers>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
) -> Result<Json<AlertTest>, ApiError> {
    if !is_operator(&api, &headers) && !is_on_this_host(peer, &headers) {
        let detail =
            "running a test from a different host needs a token from --operator-token-file";
        return Err(ApiError::new(StatusCode::FORBIDDEN, detail));
    }
    let Ok(_only_test) = receivers.tests.try_acquire() else {
        return Err(ApiError::new(
            StatusCode::CONFLICT,
            "another test is running; try again later",
        ));
    };
    let call = OptionFuture::from(receivers.watchdog.as_ref().map(|of| of.test(api.version)));
    let (receivers, watchdog) = tokio::join!(receivers.test(&*api.source, api.version), call);
    let receivers = receivers.into_iter().map(Into::into).collect();
    let watchdog = watchdog.map(Into::into);
    Ok(Json(AlertTest { receivers, watchdog }))
}

/// Whether the client has an address of this host, and does not say that it is a proxy.
fn is_on_this_host(client: SocketAddr, headers: &HeaderMap) -> bool {
    let is_proxy =
        ["forwarded", "x-forwarded-for", "via"].iter().any(|name| headers.contains_key(*name));
    // The kernel sends to an own address from that address.
    let source = || {
        let socket = std::net::UdpSocket::bind(SocketAddr::new(unspecified(client), 0))?;
        socket.connect(client)?;
        socket.local_addr()
    };
    let is_own = client.ip().to_canonical().is_loopback()
        || source().is_ok_and(|source| source.ip() == client.ip());
    is_own && !is_proxy
}

fn unspecified(like: SocketAddr) -> std::net::IpAddr {
    match like {
        SocketAddr::V4(_) => std::net::Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => std::net::Ipv6Addr::UNSPECIFIED.into(),
    }
}
