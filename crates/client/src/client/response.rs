//! Reads responses, and turns unexpected ones into errors that say what to do.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use canary_insight::format::printable;
use canary_queries::json::Problem;
use http::{HeaderMap, HeaderValue, Response, StatusCode, header};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper::body::Incoming;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::error::AskError;
use super::{Client, RESPONSE_BYTES_MAX, WANTS_TOKEN};

impl Client {
    /// Returns the body of a response if it has the expected status.
    pub(super) async fn expect_status(
        &self,
        response: Response<Incoming>,
        expected: StatusCode,
    ) -> Result<Incoming, AskError> {
        let retry_after = response.headers().get(header::RETRY_AFTER);
        let retry_after = retry_after
            .and_then(|value| value.to_str().ok()?.parse().ok())
            .map(Duration::from_secs);
        match response.status() {
            status if status == expected => Ok(response.into_body()),
            StatusCode::UNAUTHORIZED => Err(self.unauthorized(response.headers())),
            status => {
                let Some(problem) = read_json::<Problem>(response).await else {
                    return Err(AskError::Status { url: self.url(), status, retry_after });
                };
                Err(AskError::Refused(printable(&problem.detail)))
            }
        }
    }

    pub(super) async fn read_body(
        &self,
        response: Response<Incoming>,
        expected: StatusCode,
    ) -> Result<Bytes, AskError> {
        let body = self.expect_status(response, expected).await?;
        match Limited::new(body, RESPONSE_BYTES_MAX).collect().await {
            Ok(body) => Ok(body.to_bytes()),
            Err(why) if why.is::<LengthLimitError>() => Err(AskError::Large { url: self.url() }),
            Err(why) => Err(AskError::Broken { url: self.url(), why }),
        }
    }

    /// The error for a response that doesn't have the expected structure.
    pub fn unreadable(&self, why: impl fmt::Display) -> AskError {
        AskError::Answer { url: self.url(), why: printable(&why.to_string()) }
    }

    /// Turns a response with status 401 into an error. Either a proxy or the bot sent it.
    fn unauthorized(&self, headers: &HeaderMap) -> AskError {
        let mut challenges = headers.get_all(header::WWW_AUTHENTICATE).iter();
        if challenges
            .any(|challenge| challenge.as_bytes().to_ascii_lowercase().starts_with(b"basic"))
        {
            let advice = match self.has_proxy() {
                true => "it does not accept the username and password in --server",
                false => {
                    "it requires a username and password; pass them with --server \
                     http://USER:PASSWORD@HOST or https://…"
                }
            };
            return AskError::Proxy { url: self.url(), advice };
        }
        let endpoint = self.chosen.get().and_then(|index| self.endpoints.get(*index));
        let was_sent = endpoint.is_none_or(|endpoint| endpoint.gets_token);
        let advice = if was_sent { self.advice.clone() } else { WANTS_TOKEN.to_owned() };
        AskError::Unauthorized { url: self.url(), advice }
    }
}

/// Passes a response on, unless it shows that the user picked the wrong port or scheme.
pub(super) async fn check_port(
    response: Response<Incoming>,
    url: &str,
    is_https: bool,
) -> Result<Response<Incoming>, AskError> {
    let content_type = response.headers().get(header::CONTENT_TYPE).map(HeaderValue::as_bytes);
    let is_text = content_type.is_some_and(|kind| kind.starts_with(b"text/"));
    let has_challenge = response.headers().contains_key(header::WWW_AUTHENTICATE);
    let url = url.to_owned();
    match response.status() {
        // A TLS port answers plain HTTP with text. The API itself refuses requests with JSON.
        StatusCode::BAD_REQUEST if is_text && !is_https => Err(AskError::Plain(url)),
        StatusCode::TEMPORARY_REDIRECT if !is_https && is_to_https(response.headers()) => {
            Err(AskError::Plain(url))
        }
        // A mesh port that requires a token sends an empty response.
        StatusCode::UNAUTHORIZED if content_type.is_none() && !has_challenge => {
            Err(AskError::MeshPort(url))
        }
        // Any other mesh port says "unimplemented". The API's errors have another content type.
        status @ StatusCode::NOT_FOUND if content_type == Some(b"application/json") => {
            let body: Value = read_json(response).await.unwrap_or_default();
            match body["code"] == "unimplemented" {
                true => Err(AskError::MeshPort(url)),
                false => Err(AskError::Status { url, status, retry_after: None }),
            }
        }
        _ => Ok(response),
    }
}

fn is_to_https(headers: &HeaderMap) -> bool {
    headers.get(header::LOCATION).is_some_and(|url| url.as_bytes().starts_with(b"https://"))
}

async fn read_json<T: DeserializeOwned>(response: Response<Incoming>) -> Option<T> {
    let body = Limited::new(response.into_body(), RESPONSE_BYTES_MAX).collect().await.ok()?;
    serde_json::from_slice(&body.to_bytes()).ok()
}
