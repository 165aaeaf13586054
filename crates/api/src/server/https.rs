//! Sends clients on other hosts to HTTPS, if the API port has TLS but also accepts plain text.

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use canary_net::Unencrypted;
use http::uri::Authority;
use http::{StatusCode, header};

use crate::token::OWN_HEADER;

/// Health checks carry no secret, and many load balancers can't verify a private CA.
const HEALTH_PATHS: [&str; 3] = ["/livez", "/readyz", "/grpc.health.v1.Health/Check"];
const REASON: &str = "This bot only accepts plain HTTP from its own host, because anyone on the \
    network can read the token. Use an address that begins with https://.";
/// The gRPC code.
const FAILED_PRECONDITION: u32 = 9;

/// A client with a token is refused instead of redirected, or it would send the token in plain text
/// for ever without anyone noticing.
pub(super) async fn require(request: Request, next: Next) -> Response {
    if request.extensions().get::<Unencrypted>().is_none() {
        return next.run(request).await;
    }
    let headers = request.headers();
    let has_token = headers.contains_key(header::AUTHORIZATION) || headers.contains_key(OWN_HEADER);
    if !has_token && HEALTH_PATHS.contains(&request.uri().path()) {
        return next.run(request).await;
    }
    if let Some(refusal) = canary_net::refused_call(headers, FAILED_PRECONDITION, Some(REASON)) {
        return (refusal, ()).into_response();
    }
    match https_url(&request).filter(|_| !has_token) {
        // Browsers remember a permanent redirect, even after HTTPS has been turned off.
        Some(url) => Redirect::temporary(&url).into_response(),
        None => (StatusCode::BAD_REQUEST, format!("{REASON}\n")).into_response(),
    }
}

fn https_url(request: &Request) -> Option<String> {
    let authority = match request.uri().authority() {
        Some(authority) => authority.clone(),
        None => Authority::try_from(request.headers().get(header::HOST)?.as_bytes()).ok()?,
    };
    let port = authority.port_u16().unwrap_or(80);
    Some(format!("https://{}:{port}{}", authority.host(), request.uri().path_and_query()?))
}
