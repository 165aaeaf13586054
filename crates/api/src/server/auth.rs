//! Checks the tokens of requests to the API.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use canary_net::Tokens;
use canary_net::token::Verdict;
use http::{HeaderMap, HeaderName, header};

use crate::server::refusals::{Dialect, Refusal};
use crate::state::Api;

/// Carries the token when a proxy in front of the bot needs `Authorization` for itself, for example
/// because it asks browsers for a password. The page always uses this header. Its value has the
/// same form as `Authorization`.
const OWN_HEADER: HeaderName = HeaderName::from_static("canary-authorization");

/// Checks both headers. One valid token is enough.
fn authenticate(tokens: &Tokens, headers: &HeaderMap) -> Verdict {
    let [own, usual] =
        [OWN_HEADER, header::AUTHORIZATION].map(|name| tokens.judge(headers.get(name)));
    if own == Verdict::Missing || usual == Verdict::Valid { usual } else { own }
}

/// Whether a request has a token that allows changes to the mesh.
pub(crate) fn is_operator(api: &Api, headers: &HeaderMap) -> bool {
    authenticate(&api.operators.get(), headers) == Verdict::Valid
}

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
