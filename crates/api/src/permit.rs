//! Keeps a permit for memory until a large response has been sent.

use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::header;
use http_body_util::BodyExt as _;
use hyper::body::Body as _;

struct Holding<T> {
    bytes: Bytes,
    _permit: T,
}

impl<T> AsRef<[u8]> for Holding<T> {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Keeps a permit for as long as these bytes are in memory.
pub(crate) fn hold(bytes: Bytes, permit: impl Send + 'static) -> Bytes {
    Bytes::from_owner(Holding { bytes, _permit: permit })
}

/// Keeps a permit until the client has the whole response.
pub(crate) fn hold_until_sent(
    response: Response,
    permit: Arc<impl Send + Sync + 'static>,
) -> Response {
    let (mut head, body) = response.into_parts();
    if let Some(length @ 1..) = body.size_hint().exact() {
        head.headers.insert(header::CONTENT_LENGTH, length.into());
    }
    let body =
        body.map_frame(move |frame| frame.map_data(|bytes| hold(bytes, Arc::clone(&permit))));
    Response::from_parts(head, Body::new(body))
}
