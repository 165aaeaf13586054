//! How the API refuses requests. Each group of routes uses the format that its clients understand.

use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, HeaderValue, StatusCode, header};
use serde_json::json;

use crate::v2;

/// The gRPC code for an unknown method.
const UNIMPLEMENTED: u32 = 12;

/// The format of refusals in a group of routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    /// The format of old (Go) bots: a gRPC code and a message as JSON. Unknown paths use it, too.
    V1,
    /// RFC 9457, for API v2.
    Problem,
    /// A line of text, for scrapers.
    Text,
    /// gRPC, gRPC-Web or Connect, depending on the request.
    Call,
}

/// Why a request is refused before a handler sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The request has no token.
    NoToken,
    /// The token is not valid for this bot.
    WrongToken,
    /// The token in the header of the page is not valid. The status is not 401, because a browser
    /// would then forget the password of a proxy in front of the bot.
    WrongOwnToken,
    /// The client sent wrong tokens too often.
    TooMany,
    /// Nothing is served at this path.
    NoSuchPath,
    /// The path does not support this method.
    NoSuchMethod,
}

impl Refusal {
    const fn status(self) -> StatusCode {
        match self {
            Self::NoToken | Self::WrongToken => StatusCode::UNAUTHORIZED,
            Self::WrongOwnToken => StatusCode::FORBIDDEN,
            Self::TooMany => StatusCode::TOO_MANY_REQUESTS,
            Self::NoSuchPath => StatusCode::NOT_FOUND,
            Self::NoSuchMethod => StatusCode::METHOD_NOT_ALLOWED,
        }
    }

    /// The gRPC code as a number, and its name in Connect.
    const fn code(self) -> (u32, &'static str) {
        match self {
            Self::NoToken | Self::WrongToken | Self::WrongOwnToken => (16, "unauthenticated"),
            Self::TooMany => (8, "resource_exhausted"),
            Self::NoSuchPath => (5, "not_found"),
            Self::NoSuchMethod => (UNIMPLEMENTED, "unimplemented"),
        }
    }

    /// The message, which is the text of old (Go) bots if they have one for this refusal.
    const fn message(self) -> &'static str {
        match self {
            Self::NoToken => "no token provided",
            Self::WrongToken | Self::WrongOwnToken => "auth failed",
            Self::TooMany => "too many failed authentications; try again later",
            Self::NoSuchPath => "Not Found",
            Self::NoSuchMethod => "Method Not Allowed",
        }
    }

    /// How to correct the request.
    const fn advice(self) -> &'static str {
        match self {
            Self::NoToken | Self::WrongToken => {
                "send one of this bot's tokens as `Authorization: Bearer TOKEN`"
            }
            Self::WrongOwnToken => "this bot does not recognise the token",
            Self::TooMany => self.message(),
            Self::NoSuchPath => "API v2 has no such path; see /docs",
            Self::NoSuchMethod => {
                "this endpoint does not support that method; see the Allow header"
            }
        }
    }

    const fn line(self) -> &'static str {
        match self {
            Self::NoToken | Self::WrongToken | Self::WrongOwnToken => "Unauthorized\n",
            Self::TooMany => "Too many failed authentications\n",
            Self::NoSuchPath => "Not Found\n",
            Self::NoSuchMethod => "Method Not Allowed\n",
        }
    }

    /// Returns the response to a request with these headers.
    pub(crate) fn answer(self, dialect: Dialect, asked: &HeaderMap) -> Response {
        let ((code, name), message) = (self.code(), self.message());
        // For a gRPC client, an unknown path is an unknown method.
        let grpc_code = if self == Self::NoSuchPath { UNIMPLEMENTED } else { code };
        if matches!(dialect, Dialect::Call | Dialect::V1)
            && let Some(headers) = canary_net::refused_call(asked, grpc_code, Some(message))
        {
            return (headers, ()).into_response();
        }
        let mut response =
            match dialect {
                Dialect::V1 => (self.status(), Json(json!({ "code": code, "message": message })))
                    .into_response(),
                Dialect::Problem => v2::refuse(self.status(), self.advice()),
                Dialect::Text => (self.status(), self.line()).into_response(),
                Dialect::Call => (self.status(), Json(json!({ "code": name, "message": message })))
                    .into_response(),
            };
        let headers = response.headers_mut();
        match self {
            Self::NoToken => headers.insert(
                header::WWW_AUTHENTICATE,
                // No error code, because the client may not have known that a token is required
                // (RFC 6750 section 3.1).
                HeaderValue::from_static("Bearer realm=\"canary-bot\""),
            ),
            Self::WrongToken => headers.insert(
                header::WWW_AUTHENTICATE,
                HeaderValue::from_static(
                    "Bearer realm=\"canary-bot\", error=\"invalid_token\", error_description=\"auth failed\"",
                ),
            ),
            Self::TooMany => {
                headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"))
            }
            Self::WrongOwnToken | Self::NoSuchPath | Self::NoSuchMethod => None,
        };
        response
    }
}
