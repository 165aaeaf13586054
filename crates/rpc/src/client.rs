//! Unary calls by gRPC over one HTTP/2 connection.

use bytes::{BufMut as _, Bytes, BytesMut};
use canary_net::{Boxed, Stream};
use connectrpc::ErrorCode;
use h2::client::SendRequest;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use percent_encoding::percent_decode;

/// A gRPC message that is not compressed and has no bytes.
pub const EMPTY_MESSAGE: [u8; 5] = [0; 5];
/// A flag and a length stand before each message.
const PREFIX_BYTES: usize = 5;
/// The initial flow-control window of HTTP/2 (RFC 9113 section 6.9.2).
const WINDOW_BYTES: u32 = 65_535;
/// Longest list of headers in bytes that an answer may have.
const HEADER_BYTES_MAX: u32 = 16 * 1024;
/// Longest part of a foreign content type that is shown.
const TYPE_CHARS_MAX: usize = 64;

/// Moves the bytes of a connection. Its calls advance only while this future is polled.
pub type Connection = Boxed<Result<(), h2::Error>>;

/// Makes calls on one connection; clones share it, and the last one closes it.
#[derive(Clone, Debug)]
pub struct Caller(SendRequest<Bytes>);

/// The address and the headers of a call.
#[derive(Clone, Debug)]
pub struct Head {
    /// Scheme, authority and path.
    pub uri: String,
    /// The value of `Authorization`, if there is a token.
    pub token: Option<HeaderValue>,
    /// Longest message in bytes that is taken as an answer.
    pub answer_max: usize,
}

/// Why a call has no answer.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The connection failed, or the peer reset the call.
    #[error("the connection failed: {0}")]
    Connection(#[from] h2::Error),
    /// The URI is invalid.
    #[error("cannot build the request: {0}")]
    Request(#[from] http::Error),
    /// The peer refused the call by a status of gRPC.
    #[error("it responded with gRPC status {code}")]
    Refused {
        /// As gRPC numbers it.
        code: u32,
        /// The peer's words.
        message: String,
    },
    /// Something that does not speak gRPC refused the call.
    #[error("it responded with HTTP status {0}")]
    Http(StatusCode),
    /// Something that does not speak gRPC answered with content of this type.
    #[error("it responded with {0} instead of gRPC")]
    Foreign(String),
    /// The answer is not one message of gRPC.
    #[error("{0}")]
    Malformed(&'static str),
}

impl CallError {
    /// The status of gRPC by which the peer refused the call.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { code, .. } => ErrorCode::from_grpc_code(*code),
            _ => None,
        }
    }
}

/// Begins a connection on which answers of up to `answer_max` bytes come without a pause.
///
/// # Errors
///
/// If the connection fails at once.
pub fn connect(
    stream: Box<dyn Stream>,
    answer_max: usize,
) -> Boxed<Result<(Caller, Connection), h2::Error>> {
    let window = u32::try_from(answer_max).unwrap_or(u32::MAX >> 1).max(WINDOW_BYTES);
    let mut builder = h2::client::Builder::new();
    builder.enable_push(false).max_header_list_size(HEADER_BYTES_MAX);
    if window > WINDOW_BYTES {
        builder.initial_window_size(window).initial_connection_window_size(window);
    }
    Box::pin(async move {
        let (sender, connection) = builder.handshake(stream).await?;
        Ok((Caller(sender), Box::pin(connection) as Connection))
    })
}

/// A message as gRPC sends it.
pub fn framed(message: &impl buffa::Message) -> Bytes {
    let length = message.encoded_len();
    let mut frame = BytesMut::with_capacity(PREFIX_BYTES + length as usize);
    frame.put_u8(0);
    frame.put_u32(length);
    message.encode(&mut frame);
    frame.freeze()
}

/// The one message that a body of gRPC holds.
///
/// # Errors
///
/// If it holds another number of messages, or a compressed one.
pub fn message_of(body: &[u8]) -> Result<&[u8], &'static str> {
    let (prefix, message) =
        body.split_at_checked(PREFIX_BYTES).ok_or("the response contains no message")?;
    if prefix[0] != 0 {
        return Err("the response is compressed");
    }
    let length = u32::from_be_bytes([prefix[1], prefix[2], prefix[3], prefix[4]]);
    if length as usize != message.len() {
        return Err("the response is not a single message");
    }
    Ok(message)
}

impl Caller {
    /// Calls a method with a [`framed`] message, and waits for the message of the answer.
    ///
    /// # Errors
    ///
    /// If there is no such answer.
    pub fn call(&self, head: Head, message: Bytes) -> Boxed<Result<Bytes, CallError>> {
        Box::pin(self.clone().ask(head, message))
    }

    async fn ask(self, head: Head, message: Bytes) -> Result<Bytes, CallError> {
        let mut request = http::Request::post(&head.uri)
            .header(header::CONTENT_TYPE, "application/grpc")
            .header(header::TE, "trailers")
            .body(())?;
        if let Some(token) = head.token {
            request.headers_mut().insert(header::AUTHORIZATION, token);
        }
        let mut sender = self.0.ready().await?;
        let (response, mut body) = sender.send_request(request, false)?;
        body.send_data(message, true)?;
        let response = response.await?;
        // A refusal may come with a long page, or with one that never ends: its head says enough.
        let early = match refusal(response.headers()) {
            Some((code @ 1.., message)) => return Err(CallError::Refused { code, message }),
            _ if !response.status().is_success() => return Err(CallError::Http(response.status())),
            early => early,
        };
        if let Some(kind) = response.headers().get(header::CONTENT_TYPE)
            && !kind.as_bytes().starts_with(b"application/grpc")
        {
            // People read it on a terminal: visible ASCII, and not much of it.
            let kind = kind.to_str().unwrap_or("an unreadable content type");
            return Err(CallError::Foreign(kind.chars().take(TYPE_CHARS_MAX).collect()));
        }
        let mut incoming = response.into_body();
        let mut answer = BytesMut::new();
        while let Some(chunk) = incoming.data().await {
            let chunk = chunk?;
            incoming.flow_control().release_capacity(chunk.len())?;
            if answer.len() + chunk.len() > head.answer_max + PREFIX_BYTES {
                return Err(CallError::Malformed("the response is too long"));
            }
            answer.put(chunk);
        }
        let trailers = incoming.trailers().await?;
        match early.or_else(|| trailers.as_ref().and_then(refusal)) {
            Some((0, _)) => {}
            Some((code, message)) => return Err(CallError::Refused { code, message }),
            None => return Err(CallError::Malformed("the response has no gRPC status")),
        }
        message_of(&answer).map_err(CallError::Malformed)?;
        Ok(answer.split_off(PREFIX_BYTES).freeze())
    }
}

/// The status of a call with the peer's words, if it is among these headers.
fn refusal(headers: &HeaderMap) -> Option<(u32, String)> {
    let code = headers.get("grpc-status")?.to_str().ok()?.parse().ok()?;
    let message = headers.get("grpc-message").map(HeaderValue::as_bytes).unwrap_or_default();
    Some((code, percent_decode(message).decode_utf8_lossy().into_owned()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    /// Calls a server that answers with this status and content type, then with a message and these
    /// trailers. Without trailers its answer never ends.
    async fn called(
        status: u16,
        kind: &str,
        end: Option<&[(&'static str, &'static str)]>,
    ) -> Result<Bytes, String> {
        let (near, far) = tokio::io::duplex(1 << 16);
        let answer = http::Response::builder().status(status).header("content-type", kind);
        let answer = answer.body(()).unwrap();
        let serving = async {
            let mut connection = h2::server::handshake(far).await.unwrap();
            let (_request, mut respond) = connection.accept().await.unwrap().unwrap();
            let mut body = respond.send_response(answer, false).unwrap();
            body.send_data(Bytes::from_static(&[0, 0, 0, 0, 1, 7]), false).unwrap();
            if let Some(end) = end {
                let named = |(name, value): &(&'static str, &'static str)| {
                    (name.parse().unwrap(), value.parse().unwrap())
                };
                body.send_trailers(end.iter().map(named).collect()).unwrap();
            }
            while connection.accept().await.is_some() {}
            std::future::pending::<()>().await;
        };
        let calling = async {
            let (caller, connection) = connect(Box::new(near), 16).await.unwrap();
            let uri = "http://owl:1/mesh.v2.MeshService/Probe".to_owned();
            let head = Head { uri, token: None, answer_max: 16 };
            tokio::select! {
                answer = caller.call(head, Bytes::from_static(&EMPTY_MESSAGE)) => answer,
                _ = connection => unreachable!("the server holds the connection"),
            }
        };
        tokio::select! {
            answer = calling => answer.map_err(|error| error.to_string()),
            () = serving => unreachable!("the server stays"),
        }
    }

    #[tokio::test]
    async fn answers_refusals_and_other_protocols_are_distinguished() {
        const GRPC: &str = "application/grpc+proto";
        let ok = Some(&[("grpc-status", "0")][..]);
        assert_eq!(called(200, GRPC, ok).await.unwrap(), [7][..]);
        for (status, kind, end, expected) in [
            (200, GRPC, Some(&[("grpc-status", "7")][..]), "it responded with gRPC status 7"),
            (200, GRPC, Some(&[("x", "y")][..]), "the response has no gRPC status"),
            (200, "text/html", None, "it responded with text/html instead of gRPC"),
            (200, "\u{9b}2J", None, "it responded with an unreadable content type instead of gRPC"),
            (401, "text/html", None, "it responded with HTTP status 401 Unauthorized"),
            (502, "text/html", None, "it responded with HTTP status 502 Bad Gateway"),
        ] {
            assert_eq!(called(status, kind, end).await.unwrap_err(), expected);
        }
    }

    #[test]
    fn a_body_that_is_not_one_message_is_refused() {
        assert_eq!(message_of(&[0, 0, 0, 0, 1, 7]), Ok(&[7][..]));
        assert_eq!(message_of(&EMPTY_MESSAGE), Ok(&[][..]));
        for body in [&[][..], &[0; 4], &[1, 0, 0, 0, 0], &[0, 0, 0, 0, 1], &[0; 6]] {
            assert!(message_of(body).is_err(), "{body:?}");
        }
    }
}
