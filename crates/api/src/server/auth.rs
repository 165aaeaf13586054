//! Refuses requests to the API that have no valid token.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use canary_net::token::Verdict;

use crate::server::refusals::{Dialect, Refusal};
use crate::state::Api;
use crate::token::{OWN_HEADER, authenticate, is_operator};

/// Accepts requests with a valid token. Refuses all others in the dialect of their group of routes.
pub(crate) async fn require_token(
    State((api, dialect)): State<(Arc<Api>, Dialect)>,
    request: Request,
    next: Next,
) -> Response {
    let refusal = match authenticate(&api.guard.tokens.get(), request.headers()) {
        Verdict::Valid => return next.run(request).await,
        _ if is_operator(&api, request.headers()) => return next.run(request).await,
        _ if request.headers().contains_key(OWN_HEADER) => Refusal::WrongOwnToken,
        Verdict::Missing => Refusal::NoToken,
        Verdict::Invalid => Refusal::WrongToken,
    };
    let address = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|peer| peer.0.ip());
    let is_heard = address.is_none_or(|address| api.guard.failures.note(address));
    let refusal = if is_heard { refusal } else { Refusal::TooMany };
    refusal.answer(dialect, request.headers())
}
