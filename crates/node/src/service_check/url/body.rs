//! Reads the body of a response, in bounded time and memory.

use std::io::{self, Read as _};
use std::time::{Duration, Instant};

use http::{HeaderName, Response, Version, header};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use tokio::time::timeout_at;

use crate::service_check::http::io_cause;
use crate::service_check::problem::MeasureError;

/// A check stops reading here, and also stops decompressing.
const BYTES_MAX: usize = 1 << 20;
/// At the deadline, a page or a body of known length has hung if nothing arrived for this long, or
/// for half the time that it had. A slow download still passes, and so does a stream without a length.
const STALL: Duration = Duration::from_secs(2);

/// The start of a body, decompressed.
#[derive(Debug, Default)]
pub(super) struct Body {
    pub(super) bytes: Vec<u8>,
    pub(super) is_whole: bool,
}

/// Fails if the body breaks off. It only keeps the bytes if they are `wanted`.
pub(super) async fn read(
    response: &mut Response<Incoming>,
    deadline: Instant,
    is_wanted: bool,
) -> Result<Body, MeasureError> {
    let mut body = Body::default();
    if !is_wanted && header_of(response, header::CONTENT_TYPE).starts_with("text/event-stream") {
        return Ok(body);
    }
    let has_length = response.headers().contains_key(header::CONTENT_LENGTH);
    let is_chunked = response.headers().contains_key(header::TRANSFER_ENCODING);
    let ends_with_connection = !has_length && !is_chunked && response.version() != Version::HTTP_2;
    // A page is meant to end, although most applications don't say when.
    let must_end = has_length || header_of(response, header::CONTENT_TYPE).starts_with("text/html");
    let stall = STALL.min(deadline.saturating_duration_since(Instant::now()) / 2);
    let mut length = 0;
    let mut arrived_at = Instant::now();
    while length <= BYTES_MAX && !body.is_whole {
        match timeout_at(deadline.into(), response.body_mut().frame()).await {
            Ok(Some(Ok(frame))) => {
                let data = frame.into_data().unwrap_or_default();
                length += data.len();
                arrived_at = Instant::now();
                if is_wanted {
                    body.bytes.extend_from_slice(&data);
                }
            }
            Ok(None) => body.is_whole = true,
            // Many servers close it without ending TLS, and tiny ones without reading the request.
            Ok(Some(Err(error))) if ends_with_connection && is_bare_close(&error) => {
                body.is_whole = true;
            }
            Ok(Some(Err(_))) => {
                return Err(MeasureError::unexpected("it responds, but the response breaks off"));
            }
            Err(_) if must_end && arrived_at.elapsed() >= stall => {
                return Err(MeasureError::unexpected(
                    "it responds, but the response hangs halfway",
                ));
            }
            Err(_) => break,
        }
    }
    // How much more has arrived is a matter of chance, and mustn't decide the result.
    body.bytes.truncate(BYTES_MAX);
    match header_of(response, header::CONTENT_ENCODING).as_str() {
        "gzip" | "x-gzip" if is_wanted => decompressed(&body),
        "br" | "zstd" | "deflate" if is_wanted => {
            Err(MeasureError::unexpected("it responds, but with a compression other than gzip"))
        }
        _ => Ok(body),
    }
}

fn header_of(response: &Response<Incoming>, name: HeaderName) -> String {
    let value = response.headers().get(name).and_then(|value| value.to_str().ok());
    value.unwrap_or_default().trim().to_ascii_lowercase()
}

fn is_bare_close(error: &hyper::Error) -> bool {
    let kind = io_cause(error).map(io::Error::kind);
    matches!(kind, Some(io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset))
}

/// The check doesn't ask for compression, but object stores serve files as they were uploaded.
fn decompressed(body: &Body) -> Result<Body, MeasureError> {
    let mut bytes = Vec::new();
    let decoder = flate2::read::GzDecoder::new(&body.bytes[..]);
    let result = decoder.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes);
    if result.is_err() && body.is_whole {
        return Err(MeasureError::unexpected("it responds, but its gzip data is damaged"));
    }
    Ok(Body { is_whole: body.is_whole && bytes.len() <= BYTES_MAX, bytes })
}
