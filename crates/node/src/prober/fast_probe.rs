//! The fast probe: one fixed sequence of bytes in each direction.

use std::io;
use std::pin::Pin;
use std::task::Poll;

use canary_core::{BothEnds, Timing};
use canary_net::Guard;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, ReadBuf};

use super::dial::{Dialled, ProbeTarget, take_lap};
use super::{ProbeAnswer, ProbeError, Progress};
use crate::clock;
use crate::transport::probe_codec::{ParsedResponse, ProbeRequest};
use crate::transport::{decode_probe_response, probe_codec};

/// Initial buffer size for the answer to a fast probe: about 150 bytes and a name.
const ANSWER_EXPECTED: usize = 256;

/// Measures by a fast probe. `None` if the target has to be probed by HTTP/2 instead.
pub(super) async fn fast_probe(
    peer: &ProbeTarget<'_>,
    guard: &Guard,
    progress: &mut Progress,
) -> Result<Option<ProbeAnswer>, ProbeError> {
    let dialled = peer.dial(guard, progress).await?;
    *progress = Progress::FastProbe;
    let Some(request) = encode_request(peer, guard, &dialled, None) else { return Ok(None) };
    exchange(peer, dialled, request).await
}

/// The request for a target, padded to `filled_to` bytes. `None` if it would be too long.
pub(super) fn encode_request(
    peer: &ProbeTarget<'_>,
    guard: &Guard,
    dialled: &Dialled,
    filled_to: Option<usize>,
) -> Option<Vec<u8>> {
    let token = guard.token_header();
    let authority = peer.target.to_string();
    let request = ProbeRequest {
        https: dialled.tls.is_some(),
        authority: &authority,
        token: token.as_ref().map(http::HeaderValue::as_bytes),
        filling: 0,
    };
    match filled_to {
        Some(bytes) => request.filled_to(bytes).write(),
        None => request.write(),
    }
}

/// Sends a request and reads its answer.
pub(super) async fn exchange(
    peer: &ProbeTarget<'_>,
    mut dialled: Dialled,
    request: Vec<u8>,
) -> Result<Option<ProbeAnswer>, ProbeError> {
    if has_spoken(&mut dialled).await? {
        return Ok(None);
    }
    // Discard the timestamps of TLS messages after the handshake: they are not the answer.
    take_lap(&dialled.clock);
    let handshake = canary_net::lock(&dialled.clock).kernel;
    dialled.stream.write_all(&request).await?;
    dialled.stream.flush().await?;
    let mut read = Vec::with_capacity(ANSWER_EXPECTED);
    loop {
        match dialled.stream.read_buf(&mut read).await {
            Ok(1..) => {}
            Ok(0) if read.is_empty() => {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
            Err(error) if read.is_empty() => return Err(error.into()),
            // The target sent some data before it closed. HTTP/2 finds out why.
            Ok(0) | Err(_) => return Ok(None),
        }
        let (body, waited) = match probe_codec::parse_response(&read) {
            ParsedResponse::Part => continue,
            ParsedResponse::Another => return Ok(None),
            ParsedResponse::Whole { body, waited } => (body, waited),
        };
        let sent = canary_net::lock(&dialled.clock).sent;
        let (Ok(((name, incarnation, instance), peer_view)), Some(taken)) =
            (decode_probe_response(body), take_lap(&dialled.clock))
        else {
            return Ok(None);
        };
        let both_ends = peer_view.zip(handshake).zip(sent).map(|((peer_view, handshake), sent)| {
            let sent_micros = clock::micros_ago(sent.elapsed());
            BothEnds {
                handshake_retransmissions: handshake.retransmissions,
                peer_retransmissions: peer_view.retransmissions,
                transit_micros: peer_view.arrived_micros.wrapping_sub(sent_micros),
            }
        });
        let mut timing = Timing::new(dialled.connect, taken);
        timing.resolve = peer.resolve;
        timing.tls = dialled.tls;
        timing.request = taken.checked_sub(waited).filter(|_| waited < probe_codec::WAITED_MAX);
        timing.kernel = canary_net::lock(&dialled.clock).kernel;
        timing.both_ends = both_ends;
        let secured = dialled.secured;
        return Ok(Some(ProbeAnswer { name, incarnation, instance, timing, secured }));
    }
}

/// Whether the target sent data before the request.
async fn has_spoken(dialled: &mut Dialled) -> io::Result<bool> {
    std::future::poll_fn(|cx| {
        let mut byte = [0];
        let mut byte = ReadBuf::new(&mut byte);
        Poll::Ready(match Pin::new(&mut dialled.stream).poll_read(cx, &mut byte) {
            Poll::Pending => Ok(false),
            Poll::Ready(Err(error)) => Err(error),
            Poll::Ready(Ok(())) if byte.filled().is_empty() => {
                Err(io::ErrorKind::UnexpectedEof.into())
            }
            Poll::Ready(Ok(())) => Ok(true),
        })
    })
    .await
}
