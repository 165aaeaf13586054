//! The probe by two HTTP/2 requests, for targets that do not support fast probes.

use std::future::Future;
use std::task::Poll;

use bytes::Bytes;
use canary_core::{Failure, Record, Timing};
use canary_net::{COALESCED_BYTES_MAX, FirstError, Guard, HttpStream};
use canary_rpc::client::{self, EMPTY_MESSAGE, Head};

use super::dial::{Dialled, ProbeTarget, take_lap};
use super::{ProbeAnswer, ProbeError, Progress};
use crate::connect::failure::first_failure;
use crate::transport::old_bots::RTT_PATH;
use crate::transport::probe_codec::PROBE_PATH;
use crate::transport::read_probe_response;

/// Largest answer to a probe in bytes: a name and two numbers.
const ANSWER_BYTES_MAX: usize = 4096;

/// Measures by two requests of HTTP/2.
pub(super) async fn ask(
    peer: &ProbeTarget<'_>,
    old_bot: Option<&Record>,
    guard: &Guard,
    progress: &mut Progress,
) -> Result<ProbeAnswer, ProbeError> {
    let Dialled { stream, clock, scheme, connect, tls, secured } =
        peer.dial(guard, progress).await?;
    let stream = HttpStream::new(stream, COALESCED_BYTES_MAX);
    let first_error = stream.first_error();
    let (caller, mut connection) = client::connect(Box::new(stream), ANSWER_BYTES_MAX)
        .await
        .map_err(|error| with_first_failure(error.into(), &first_error))?;
    let path = if old_bot.is_some() { RTT_PATH } else { PROBE_PATH };
    let head = Head {
        uri: format!("{scheme}://{}{path}", peer.target),
        token: guard.token_header(),
        answer_max: ANSWER_BYTES_MAX,
    };
    let send_request = || caller.call(head.clone(), Bytes::from_static(&EMPTY_MESSAGE));
    let requests = async {
        let answer = send_request().await?;
        let Some(first_request) = take_lap(&clock) else {
            return Err(ProbeError::failed(
                Failure::Protocol,
                "it responded before the request was sent",
            ));
        };
        let (name, incarnation, instance) = match old_bot {
            // The answer is empty: the old bot was identified when it was admitted.
            Some(old_bot) if answer.is_empty() => {
                (old_bot.name.clone(), old_bot.incarnation, old_bot.instance)
            }
            Some(_) => {
                return Err(ProbeError::failed(
                    Failure::Protocol,
                    "expected an empty probe response from an old (Go) bot",
                ));
            }
            None => read_probe_response(&answer)
                .map_err(|why| ProbeError::failed(Failure::Protocol, why))?,
        };
        // The first answer proves the pair. If the second request fails, only its time is missing.
        let mut timing = Timing::new(connect, first_request);
        timing.resolve = peer.resolve;
        timing.tls = tls;
        let first = ProbeAnswer { name, incarnation, instance, timing, secured };
        *progress = Progress::Answered(first.clone());
        timing.request = send_request().await.ok().and_then(|_| take_lap(&clock));
        Ok::<_, ProbeError>(ProbeAnswer { timing, ..first })
    };
    let mut requests = std::pin::pin!(requests);
    // One task drives both. A switch to another task would be part of the measured time.
    let mut answer = std::future::poll_fn(|cx| {
        if let Poll::Ready(answer) = requests.as_mut().poll(cx) {
            return Poll::Ready(answer);
        }
        match connection.as_mut().poll(cx) {
            Poll::Ready(ended) => match requests.as_mut().poll(cx) {
                Poll::Ready(answer) => Poll::Ready(answer),
                Poll::Pending => Poll::Ready(Err(match ended {
                    Err(error) => error.into(),
                    Ok(()) => ProbeError::failed(
                        Failure::Reset,
                        "the connection was closed before the response arrived",
                    ),
                })),
            },
            Poll::Pending => requests.as_mut().poll(cx),
        }
    })
    .await
    .map_err(|ended| with_first_failure(ended, &first_error))?;
    answer.timing.kernel = canary_net::lock(&clock).kernel;
    Ok(answer)
}

/// Replaces the kind of failure by that of the first error on the connection.
fn with_first_failure(ended: ProbeError, first_error: &FirstError) -> ProbeError {
    match (ended, first_failure(first_error)) {
        (ProbeError::Failed(Failure::Protocol | Failure::Reset, None, detail), Some(failure)) => {
            ProbeError::failed(failure, detail)
        }
        (ended, _) => ended,
    }
}
