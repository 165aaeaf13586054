//! The error responses of the mesh port, each in the protocol that the client speaks.

use canary_rpc::{ConnectError, ErrorCode};
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode, header};

/// A stream that a client can keep open forever.
const HEALTH_WATCH: &str = "/grpc.health.v1.Health/Watch";

/// Refuses compression, JSON and health watches. `None` for any other request.
pub(super) fn if_unsupported<B, A: Default>(request: &Request<B>) -> Option<Response<A>> {
    let headers = request.headers();
    let status = StatusCode::UNSUPPORTED_MEDIA_TYPE;
    // Decompressing a message can cost far more than sending it, and no bot compresses its
    // messages. A watch is refused because it never ends.
    if is_compressed(headers) || request.uri().path() == HEALTH_WATCH {
        let mut response = refusal(headers, status, ErrorCode::Unimplemented, None);
        if response.status() != status {
            let identity = HeaderValue::from_static("identity");
            response.headers_mut().insert("grpc-accept-encoding", identity);
        }
        return Some(response);
    }
    // A few bytes of JSON can become large structures, and no bot sends JSON.
    let content_type = headers.get(header::CONTENT_TYPE)?.as_bytes();
    if content_type.windows(4).any(|part| part.eq_ignore_ascii_case(b"json")) {
        let mut response = Response::new(A::default());
        *response.status_mut() = status;
        return Some(response);
    }
    None
}

fn is_compressed(headers: &HeaderMap) -> bool {
    ["grpc-encoding", "content-encoding", "connect-content-encoding"]
        .into_iter()
        .filter_map(|name| headers.get(name))
        .any(|coding| !coding.as_bytes().eq_ignore_ascii_case(b"identity"))
}

pub(super) fn unauthenticated<A: Default>(request: &HeaderMap) -> Response<A> {
    let why = Some("the mesh token is missing or wrong");
    refusal(request, StatusCode::UNAUTHORIZED, ErrorCode::Unauthenticated, why)
}

/// The response that asks a client to try again later.
pub(crate) fn retry_later<A: Default>(request: &HeaderMap) -> Response<A> {
    too_many(request, ErrorCode::ResourceExhausted)
}

/// The response to a request that exceeds a limit. gRPC clients receive the code.
pub(super) fn too_many<A: Default>(request: &HeaderMap, code: ErrorCode) -> Response<A> {
    let mut response = refusal(request, StatusCode::TOO_MANY_REQUESTS, code, None);
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    response
}

/// The response to a request that did not arrive or was not answered in time.
pub(crate) fn timed_out<A: Default>(request: &HeaderMap) -> Response<A> {
    refusal(request, StatusCode::REQUEST_TIMEOUT, ErrorCode::DeadlineExceeded, None)
}

/// The response to a message that is too long.
pub(crate) fn too_long<A: Default>(request: &HeaderMap) -> Response<A> {
    let why = Some("the message is too long");
    refusal(request, StatusCode::PAYLOAD_TOO_LARGE, ErrorCode::ResourceExhausted, why)
}

/// An empty response that refuses a request with these headers. A gRPC client receives the gRPC
/// code and message, every other client the HTTP status.
fn refusal<A: Default>(
    request: &HeaderMap,
    status: StatusCode,
    code: ErrorCode,
    message: Option<&'static str>,
) -> Response<A> {
    let mut response = Response::new(A::default());
    match canary_net::refused_call(request, code.grpc_code(), message) {
        Some(headers) => *response.headers_mut() = headers,
        None => *response.status_mut() = status,
    }
    response
}

pub(crate) fn malformed(why: impl std::fmt::Display) -> ConnectError {
    ConnectError::new(ErrorCode::InvalidArgument, format!("the message is malformed: {why}"))
}

pub(crate) fn unexpected() -> ConnectError {
    ConnectError::new(ErrorCode::Internal, "the response does not match the request")
}
