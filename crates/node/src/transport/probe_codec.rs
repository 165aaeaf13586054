//! Fast probes: a request and its answer as fixed sequences of bytes.
//!
//! A probe is plain HTTP/2 (RFC 9113, with HPACK literals: RFC 7541), which any server can answer.
//! Its SETTINGS contain [`MARK`]. The mark means that the client sends no other request on this
//! connection, and that it can read an answer of this form. Proxies do not forward SETTINGS. To
//! decode a fast probe, we encode its values again and compare. If one byte differs, HTTP/2 has to
//! read the data.
//!
//! The answer contains the time that the request waited at the other host, which had to wake up and
//! may have been busy. The measured time minus this wait is the round-trip time of the network.

use std::time::Duration;

use canary_rpc::client::EMPTY_MESSAGE;
use http::uri::Authority;

/// The method that a probe calls.
pub(crate) const PROBE_PATH: &str = "/mesh.v2.MeshService/Probe";

/// A SETTINGS parameter that no specification defines. Its value is the version of the format. A
/// server that does not know a parameter ignores it (RFC 9113 section 6.5.2).
const MARK: [u8; 6] = [0xf0, 0xcb, 0, 0, 0, 1];
/// Another such parameter. Its value is the time that a request waited, in nanoseconds.
const WAITED: [u8; 2] = [0xf0, 0xcc];
/// The longest wait that fits into the parameter. It also stands for all longer ones.
pub(crate) const WAITED_MAX: Duration = Duration::from_nanos(u32::MAX as u64);
/// Disables server push (section 6.5.2).
const ENABLE_PUSH_OFF: [u8; 6] = [0, 2, 0, 0, 0, 0];
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Types and flags of frames (section 6).
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const ACK: u8 = 1;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const FRAME_HEAD: usize = 9;

/// The first stream of a client (section 5.1.1).
const STREAM: u8 = 1;

/// Complete fields, name and value, of HPACK's static table (RFC 7541 appendix A).
const METHOD_POST: u8 = 0x83;
const SCHEME_HTTP: u8 = 0x86;
const SCHEME_HTTPS: u8 = 0x87;
const STATUS_200: u8 = 0x88;
/// Names of that table. A literal value follows, which is not added to the dynamic table (section
/// 6.2.2).
const AUTHORITY: &[u8] = &[0x01];
const PATH: &[u8] = &[0x04];
const CONTENT_TYPE: &[u8] = &[0x0f, 31 - 15];
/// The same for a value that must never be added to a table (section 6.2.3).
const AUTHORIZATION: &[u8] = &[0x1f, 23 - 15];
/// A literal name follows.
const NAMED: u8 = 0;

const GRPC: &[u8] = b"application/grpc";

/// Longest fast probe in bytes. Longer requests are left to HTTP/2.
const PROBE_BYTES_MAX: usize = canary_net::SHORTCUT_BYTES_MAX;
/// Initial buffer size in bytes. Most fast probes fit, because names and tokens are short.
const PROBE_BYTES_EXPECTED: usize = 320;

/// The values in the request of a fast probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProbeRequest<'a> {
    /// Whether the connection uses TLS.
    pub(crate) https: bool,
    /// Host and port of the peer.
    pub(crate) authority: &'a str,
    /// The value of `Authorization`, if the mesh has a token.
    pub(crate) token: Option<&'a [u8]>,
    /// Length of the padding in a last header, in bytes. It makes the request fill a packet. 0
    /// omits the header. Releases that do not support it answer by HTTP/2.
    pub(crate) filling: usize,
}

impl<'a> ProbeRequest<'a> {
    /// Encodes the request. `None` if it would be too long.
    pub(crate) fn write(&self) -> Option<Vec<u8>> {
        let mut encoded = Vec::with_capacity(PROBE_BYTES_EXPECTED + self.filling);
        encoded.extend(PREFACE);
        frame(&mut encoded, SETTINGS, 0, 0, [ENABLE_PUSH_OFF, MARK].as_flattened());
        frame_with(&mut encoded, HEADERS, END_HEADERS, STREAM, |fields| {
            fields.extend([METHOD_POST, if self.https { SCHEME_HTTPS } else { SCHEME_HTTP }]);
            field(fields, PATH, PROBE_PATH.as_bytes());
            field(fields, AUTHORITY, self.authority.as_bytes());
            field(fields, CONTENT_TYPE, GRPC);
            named(fields, b"te", b"trailers");
            if let Some(token) = self.token {
                field(fields, AUTHORIZATION, token);
            }
            if self.filling > 0 {
                named(fields, FILLING, &vec![FILLED_WITH; self.filling]);
            }
        });
        frame(&mut encoded, DATA, END_STREAM, STREAM, &EMPTY_MESSAGE);
        (encoded.len() <= PROBE_BYTES_MAX).then_some(encoded)
    }

    /// Pads the request to this many bytes if it is shorter. It can end up one byte shorter,
    /// because the encoded length of the padding itself varies in size.
    pub(crate) fn filled_to(self, bytes: usize) -> Self {
        let length = |filling: usize| {
            Self { filling, ..self }.write().map_or(usize::MAX, |encoded| encoded.len())
        };
        let mut filling = bytes.saturating_sub(length(1)) + 1;
        while filling > 0 && length(filling) > bytes {
            filling -= 1;
        }
        Self { filling, ..self }
    }

    /// Decodes a request. `None` if the bytes are anything else, or if bytes follow.
    pub(crate) fn read(encoded: &'a [u8]) -> Option<Self> {
        let settings = FRAME_HEAD + ENABLE_PUSH_OFF.len() + MARK.len();
        let (_, rest) = encoded.split_at_checked(PREFACE.len() + settings + FRAME_HEAD)?;
        let (https, rest) = match rest {
            [METHOD_POST, SCHEME_HTTP, rest @ ..] => (false, rest),
            [METHOD_POST, SCHEME_HTTPS, rest @ ..] => (true, rest),
            _ => return None,
        };
        let (_, rest) = value(rest, PATH)?;
        let (authority, rest) = value(rest, AUTHORITY)?;
        let (_, rest) = value(rest, CONTENT_TYPE)?;
        let (_, rest) = value(rest.get(NAMED_TE..)?, &[])?;
        let (token, rest) = match value(rest, AUTHORIZATION) {
            Some((token, rest)) => (Some(token), rest),
            None => (None, rest),
        };
        let filling = value(rest, FILLING_NAME).map_or(0, |(filling, _)| filling.len());
        let authority = std::str::from_utf8(authority).ok()?;
        let request = Self { https, authority, token, filling };
        let is_whole = request.write()? == encoded
            && request.authority.parse::<Authority>().is_ok()
            && request
                .token
                .is_none_or(|token| token.iter().all(|byte| matches!(byte, b' '..=b'~')));
        is_whole.then_some(request)
    }
}

/// The header that pads a request: its name, its encoded name, and the byte that its value repeats.
const FILLING: &[u8] = b"filling";
const FILLING_NAME: &[u8] = b"\0\x07filling";
const FILLED_WITH: u8 = b'-';

/// Bytes of the encoded name `te`, which stands before its value.
const NAMED_TE: usize = 4;

/// The result of reading an answer, which may not have arrived completely.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ParsedResponse<'a> {
    Whole {
        /// The gRPC body: a prefix of five bytes and the message.
        body: &'a [u8],
        /// Time from the arrival of the request to its answer.
        waited: Duration,
    },
    /// The start of an answer. More bytes can follow.
    Part,
    /// Some other data: HTTP/2 has to read the answer.
    Another,
}

/// Encodes the answer to a [`ProbeRequest`] with this body, after the request `waited` this long.
/// `None` if it would be too long.
pub(crate) fn encode_response(body: &[u8], waited: Duration) -> Option<Vec<u8>> {
    let waited = u32::try_from(waited.as_nanos()).unwrap_or(u32::MAX).to_be_bytes();
    let mut encoded = Vec::with_capacity(PROBE_BYTES_EXPECTED);
    frame_with(&mut encoded, SETTINGS, 0, 0, |settings| {
        settings.extend(WAITED.iter().chain(&waited).chain(&MARK));
    });
    frame(&mut encoded, SETTINGS, ACK, 0, &[]);
    frame_with(&mut encoded, HEADERS, END_HEADERS, STREAM, |fields| {
        fields.push(STATUS_200);
        field(fields, CONTENT_TYPE, GRPC);
    });
    frame(&mut encoded, DATA, 0, STREAM, body);
    frame_with(&mut encoded, HEADERS, END_HEADERS | END_STREAM, STREAM, |fields| {
        named(fields, b"grpc-status", b"0");
    });
    (encoded.len() <= PROBE_BYTES_MAX).then_some(encoded)
}

/// Offsets in an answer: of the time that its request waited, and of its body.
const WAITED_AT: usize = FRAME_HEAD + WAITED.len();
const BODY_AT: usize = FRAME_HEAD + WAITED.len() + 4 + MARK.len() // SETTINGS
    + FRAME_HEAD // their acknowledgement
    + FRAME_HEAD + 1 + CONTENT_TYPE.len() + 1 + GRPC.len() // HEADERS
    + FRAME_HEAD;

/// Parses a partly received answer. Missing bytes are read as zero.
pub(crate) fn parse_response(encoded: &[u8]) -> ParsedResponse<'_> {
    let byte = |at: usize| encoded.get(at).copied().unwrap_or_default();
    let waited = u32::from_be_bytes([0, 1, 2, 3].map(|at| byte(WAITED_AT + at)));
    let waited = Duration::from_nanos(waited.into());
    let length = u32::from_be_bytes([9, 8, 7, 6].map(|back| byte(BODY_AT - back))) >> 8;
    let length = length as usize;
    if length > PROBE_BYTES_MAX {
        return ParsedResponse::Another;
    }
    let come = encoded.get(BODY_AT..).unwrap_or_default();
    let mut body = come[..come.len().min(length)].to_vec();
    body.resize(length, 0);
    match (encode_response(&body, waited), come.get(..length)) {
        (Some(whole), Some(body)) if whole == encoded => ParsedResponse::Whole { body, waited },
        (Some(whole), _) if whole.starts_with(encoded) => ParsedResponse::Part,
        _ => ParsedResponse::Another,
    }
}

fn frame(encoded: &mut Vec<u8>, kind: u8, flags: u8, stream: u8, payload: &[u8]) {
    frame_with(encoded, kind, flags, stream, |encoded| encoded.extend(payload));
}

/// Adds a frame whose payload a function appends.
fn frame_with(
    encoded: &mut Vec<u8>,
    kind: u8,
    flags: u8,
    stream: u8,
    payload: impl FnOnce(&mut Vec<u8>),
) {
    let start = encoded.len();
    encoded.extend([0, 0, 0, kind, flags, 0, 0, 0, stream]);
    payload(encoded);
    let length = u32::try_from(encoded.len() - start - FRAME_HEAD).unwrap_or(u32::MAX);
    encoded[start..start + 3].copy_from_slice(&length.to_be_bytes()[1..]);
}

fn field(fields: &mut Vec<u8>, name: &[u8], value: &[u8]) {
    fields.extend(name);
    text(fields, value);
}

fn named(fields: &mut Vec<u8>, name: &[u8], value: &[u8]) {
    fields.push(NAMED);
    text(fields, name);
    text(fields, value);
}

/// Encodes a string without Huffman coding (RFC 7541 section 5.2): its length with a 7-bit prefix,
/// then its bytes.
fn text(fields: &mut Vec<u8>, text: &[u8]) {
    match u8::try_from(text.len()) {
        Ok(length @ ..127) => fields.push(length),
        _ => {
            fields.push(127);
            let mut rest = text.len() - 127;
            while rest >= 128 {
                fields.push((rest % 128) as u8 | 128);
                rest /= 128;
            }
            fields.push(rest as u8);
        }
    }
    fields.extend(text);
}

/// Returns the string after a name, and the bytes that follow it.
fn value<'a>(fields: &'a [u8], name: &[u8]) -> Option<(&'a [u8], &'a [u8])> {
    let (&first, mut rest) = fields.strip_prefix(name)?.split_first()?;
    let mut length = usize::from(first);
    if length >= 127 {
        let mut shift = 0;
        loop {
            let (&byte, after) = rest.split_first()?;
            length += usize::from(byte & 127).checked_shl(shift)?;
            (rest, shift) = (after, shift + 7);
            if byte < 128 {
                break;
            }
            if shift > 14 {
                return None;
            }
        }
    }
    rest.split_at_checked(length)
}

/// Checks arbitrary bytes for the fuzzer: if they decode as a fast probe, encoding it returns the
/// same bytes.
pub(crate) fn foreign(bytes: &[u8]) {
    if let Some(request) = ProbeRequest::read(bytes) {
        assert_eq!(request.write().as_deref(), Some(bytes));
    }
    if let ParsedResponse::Whole { body, waited } = parse_response(bytes) {
        assert_eq!(encode_response(body, waited).as_deref(), Some(bytes));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use buffa::Message as _;
    use bytes::BytesMut;
    use canary_rpc::messages::mesh::ProbeResponse;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    const BODY: &[u8] = b"\0\0\0\0\x0bone message";
    const WAIT: Duration = Duration::from_nanos(0x0102_0304);

    fn requests() -> Vec<ProbeRequest<'static>> {
        static LONG: [u8; 1031] = [b'x'; 1031];
        [None, Some(&b"Bearer short"[..]), Some(&LONG[..127]), Some(&LONG)]
            .into_iter()
            .flat_map(|token| {
                ["host.example:8081", "[2001:db8::1]:1"].map(|authority| ProbeRequest {
                    https: token.is_some(),
                    authority,
                    token,
                    filling: token.map_or(0, <[u8]>::len),
                })
            })
            .collect()
    }

    /// Copies of `encoded` in which one byte differs, for every position.
    fn flipped(encoded: &[u8]) -> impl Iterator<Item = Vec<u8>> {
        (0..encoded.len()).flat_map(move |at| {
            [1, 0x20, 0x80, 0xff].map(|bits| {
                let mut other = encoded.to_vec();
                other[at] ^= bits;
                other
            })
        })
    }

    #[test]
    fn what_is_written_is_read() {
        for request in requests() {
            assert_eq!(ProbeRequest::read(&request.write().unwrap()), Some(request));
        }
        let answer = encode_response(BODY, WAIT).unwrap();
        assert_eq!(parse_response(&answer), ParsedResponse::Whole { body: BODY, waited: WAIT });
        let late = encode_response(BODY, Duration::from_secs(9)).unwrap();
        assert_eq!(parse_response(&late), ParsedResponse::Whole { body: BODY, waited: WAITED_MAX });
    }

    /// Other releases send and read these bytes, so they must not change. The expected bytes were
    /// not written by this encoder.
    #[test]
    fn the_bytes_of_fast_probes_never_change() {
        macro_rules! corpus {
            ($name:literal) => {
                include_bytes!(concat!("../../../../fuzz/corpus/fast_probe/", $name))
            };
        }
        let request = |token| ProbeRequest {
            https: false,
            authority: "host.example:8081",
            token,
            filling: 0,
        };
        assert_eq!(ProbeRequest::read(corpus!("question")), Some(request(None)));
        assert_eq!(
            ProbeRequest::read(corpus!("question-with-token")),
            Some(request(Some(b"Bearer secret")))
        );
        let ParsedResponse::Whole { body, waited } = parse_response(corpus!("answer")) else {
            unreachable!()
        };
        assert_eq!(waited, WAIT);
        let ((name, ..), peer_view) = crate::transport::decode_probe_response(body).unwrap();
        assert_eq!((name.as_str(), peer_view), ("owl", None));
    }

    /// Earlier releases answer without the view of the other host, and skip it in an answer.
    #[test]
    fn the_view_of_the_other_host_follows_the_released_bytes() {
        let released = include_bytes!("../../../../fuzz/corpus/fast_probe/answer");
        let ParsedResponse::Whole { body, .. } = parse_response(released) else { unreachable!() };
        let mut answer = ProbeResponse::decode_from_slice(&body[5..]).unwrap();
        let encode = |answer: &ProbeResponse| {
            let body = canary_rpc::client::framed(answer);
            encode_response(&body, WAIT).unwrap()
        };
        assert_eq!(encode(&answer), released);
        (answer.arrived_us, answer.retransmissions) = (0x0403_0201, 1);
        let encoded = encode(&answer);
        let ParsedResponse::Whole { body: longer, .. } = parse_response(&encoded) else {
            unreachable!()
        };
        assert_eq!(longer[5..], [&body[5..], &[0x25, 1, 2, 3, 4, 0x28, 1]].concat());
        let (identity, view) = crate::transport::decode_probe_response(longer).unwrap();
        assert_eq!(identity, crate::transport::decode_probe_response(body).unwrap().0);
        let view = view.unwrap();
        assert_eq!((view.arrived_micros, view.retransmissions), (0x0403_0201, 1));
    }

    #[test]
    fn a_damaged_request_is_not_decoded() {
        for request in requests() {
            let encoded = request.write().unwrap();
            for end in 0..encoded.len() {
                assert_eq!(ProbeRequest::read(&encoded[..end]), None);
            }
            assert_eq!(ProbeRequest::read(&[&encoded[..], b"\0"].concat()), None);
            for other in flipped(&encoded) {
                // The changed byte may result in another valid scheme, host or token.
                if let Some(read) = ProbeRequest::read(&other) {
                    assert_ne!(read, request);
                    assert_eq!(read.write().unwrap(), other);
                    assert_eq!(read.authority.len(), request.authority.len());
                    assert_eq!(read.token.map(<[u8]>::len), request.token.map(<[u8]>::len));
                }
            }
        }
    }

    #[test]
    fn an_answer_that_is_cut_short_is_a_part_and_a_flipped_one_is_not_taken_for_it() {
        let encoded = encode_response(BODY, WAIT).unwrap();
        for end in 0..encoded.len() {
            assert_eq!(parse_response(&encoded[..end]), ParsedResponse::Part, "{end}");
        }
        assert_eq!(parse_response(&[&encoded[..], b"\0"].concat()), ParsedResponse::Another);
        let (mut other_bodies, mut other_waits) = (0, 0);
        for other in flipped(&encoded) {
            match parse_response(&other) {
                // HTTP/2 cannot detect a changed message or waiting time either.
                ParsedResponse::Whole { body, waited } => {
                    assert_eq!(encode_response(body, waited).unwrap(), other);
                    assert!(body.len() == BODY.len() && (body != BODY) != (waited != WAIT));
                    *if body == BODY { &mut other_waits } else { &mut other_bodies } += 1;
                }
                // The length is now larger, so that more bytes would have to follow.
                ParsedResponse::Part | ParsedResponse::Another => {}
            }
        }
        assert_eq!((other_bodies, other_waits), (4 * BODY.len(), 4 * 4));
    }

    #[test]
    fn a_request_is_padded_to_the_byte_or_one_less() {
        for request in requests() {
            for bytes in (400..700).chain([1448, 8948]) {
                let request = ProbeRequest { filling: 0, ..request };
                let (least, filled) = (request.write().unwrap().len(), request.filled_to(bytes));
                let length = filled.write().unwrap().len();
                let is_full = length == bytes || length + 1 == bytes;
                assert!(is_full || least + 12 > bytes, "{length} of {bytes}, at least {least}");
                assert_eq!(ProbeRequest::read(&filled.write().unwrap()), Some(filled));
            }
        }
    }

    #[test]
    fn what_is_too_long_is_not_written() {
        let authority = "x".repeat(PROBE_BYTES_MAX);
        let request = ProbeRequest { https: false, authority: &authority, token: None, filling: 0 };
        assert_eq!(request.write(), None);
        assert_eq!(encode_response(&[0; PROBE_BYTES_MAX], WAIT), None);
    }

    /// An independent HTTP/2 server accepts the request.
    #[tokio::test]
    async fn a_request_is_plain_http2() {
        for request in requests() {
            let (mut near, far) = tokio::io::duplex(1 << 16);
            near.write_all(&request.write().unwrap()).await.unwrap();
            let mut server = h2::server::handshake(far).await.unwrap();
            let (received, mut respond) = server.accept().await.unwrap().unwrap();
            let (head, mut body) = received.into_parts();
            assert_eq!(head.method, http::Method::POST);
            assert_eq!(head.uri.path(), PROBE_PATH);
            assert_eq!(head.uri.authority().unwrap(), request.authority);
            assert_eq!(head.uri.scheme_str(), Some(if request.https { "https" } else { "http" }));
            assert_eq!(head.headers["content-type"], "application/grpc");
            assert_eq!(head.headers["te"], "trailers");
            assert_eq!(
                head.headers.get("authorization").map(http::HeaderValue::as_bytes),
                request.token
            );
            assert_eq!(body.data().await.unwrap().unwrap(), &EMPTY_MESSAGE[..]);
            assert!(body.data().await.is_none(), "the request ends with its message");
            respond.send_response(http::Response::new(()), true).unwrap();
        }
    }

    /// An independent HTTP/2 client accepts the answer.
    #[tokio::test]
    async fn an_answer_is_plain_http2() {
        let (near, mut far) = tokio::io::duplex(1 << 16);
        let (mut sender, connection) = h2::client::handshake(near).await.unwrap();
        let driving = tokio::spawn(connection);
        sender = sender.ready().await.unwrap();
        let request = http::Request::post("http://host:1/").body(()).unwrap();
        let (response, _) = sender.send_request(request, true).unwrap();
        // Wait until the request has arrived before answering it.
        let mut asked = BytesMut::new();
        while !asked.windows(5).any(|part| part == [END_HEADERS | END_STREAM, 0, 0, 0, STREAM]) {
            far.read_buf(&mut asked).await.unwrap();
        }
        far.write_all(&encode_response(BODY, WAIT).unwrap()).await.unwrap();
        let response = response.await.unwrap();
        assert_eq!(response.status(), 200);
        assert_eq!(response.headers()["content-type"], "application/grpc");
        let mut body = response.into_body();
        assert_eq!(body.data().await.unwrap().unwrap(), BODY);
        let trailers = body.trailers().await.unwrap().unwrap();
        assert_eq!(trailers["grpc-status"], "0");
        drop(sender);
        driving.abort();
    }
}
