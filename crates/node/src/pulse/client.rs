//! Opens the connections of the pulse, and sends on them.

use std::io::{self, ErrorKind};
use std::time::Duration;

use canary_core::Instance;
use canary_core::pulse::{Bursts, Dial, Outcome, Purpose, Reading};
use canary_net::Guard;
use futures_util::FutureExt as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use super::kernel;
use super::wire::{BEAT, Hello, SEGMENT_BYTES_MAX, Use, Welcome};
use crate::connect::resolve::Resolver;
use crate::connect::tcp_info;
use crate::prober::dial::{self, Dialled, take_lap};

/// The time limit for opening a connection.
const OPEN_TIMEOUT: Duration = Duration::from_secs(3);
/// The kernel sends a packet again that was only overtaken. The peer reports that it has it twice
/// when the late one arrives, which may be this long after the rest of a burst.
const OVERTAKEN_BY_MAX: Duration = Duration::from_millis(200);
/// The time limit for an answer that is due. It allows five retransmissions.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(8);
/// A burst leaves this room for the header of a TLS record.
const RECORD_BYTES: usize = 32;

#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) guard: Guard,
    pub(crate) resolver: Resolver,
    /// The Service is looked up so seldom that one failure must not count as a lasting one.
    pub(crate) service_resolver: Resolver,
}

impl Client {
    /// Returns the result of a dial, and the connection if it is for beats.
    pub(super) async fn carry_out(&self, dial: &Dial, me: Instance) -> (Outcome, Option<Dialled>) {
        let opening = timeout(OPEN_TIMEOUT, Box::pin(self.open(dial, me)));
        let Ok(Some((mut dialled, wanted, welcome))) = opening.await else {
            tracing::debug!(target = %dial.peer.target, "a pulse connection was not accepted");
            return (Outcome::Failed, None);
        };
        let is_relayed = dialled.socket().local_addr().is_ok_and(|own| own.port() != welcome.port);
        let outcome = match wanted {
            Use::Beats => {
                return (Outcome::Held { peer: welcome.instance, is_relayed }, Some(dialled));
            }
            Use::Burst(bytes) => {
                timeout(ANSWER_TIMEOUT, burst(&mut dialled, bytes, is_relayed)).await.ok().flatten()
            }
            Use::Silence(silence) => {
                match timeout(silence + ANSWER_TIMEOUT, dialled.stream.read_u8()).await {
                    // The peer has ended, unless a proxy closes idle connections in this way.
                    Ok(Err(error))
                        if error.kind() == ErrorKind::UnexpectedEof
                            && !(is_relayed && dial.peer.instance.is_some()) =>
                    {
                        None
                    }
                    read => Some(Outcome::Silence { has_survived: matches!(read, Ok(Ok(_))) }),
                }
            }
        };
        (outcome.unwrap_or(Outcome::Failed), None)
    }

    async fn open(&self, dial: &Dial, from: Instance) -> Option<(Dialled, Use, Welcome)> {
        let resolver =
            if dial.peer.instance.is_some() { &self.resolver } else { &self.service_resolver };
        let addresses = resolver.resolve(&dial.peer.target, OPEN_TIMEOUT).await.ok()?;
        let mut dialled = dial::open(
            &dial.peer.target,
            addresses,
            SEGMENT_BYTES_MAX,
            &self.resolver,
            &self.guard,
        )
        .await?;
        let wanted = match dial.purpose {
            Purpose::Beats => Use::Beats,
            Purpose::Silence(silence) => Use::Silence(silence),
            Purpose::Burst => {
                let bytes = tcp_info::segments(dialled.socket())?.data_max * Bursts::PACKETS;
                Use::Burst(bytes.saturating_sub(RECORD_BYTES).try_into().ok()?)
            }
        };
        let token = self.guard.token_header();
        let token = token.as_ref().map_or(&[][..], http::HeaderValue::as_bytes);
        send(&mut dialled, &Hello { wanted, from, token }.write()).await.ok()?;
        let mut welcome = [0; Welcome::BYTES];
        dialled.stream.read_exact(&mut welcome).await.ok()?;
        let welcome = Welcome::read(welcome);
        let is_expected = dial.peer.instance.is_none_or(|instance| instance == welcome.instance);
        let is_readable = kernel::reading(dialled.socket()) != Reading::Closed;
        (is_expected && is_readable).then_some((dialled, wanted, welcome))
    }
}

async fn send(dialled: &mut Dialled, bytes: &[u8]) -> io::Result<()> {
    dialled.stream.write_all(bytes).await?;
    dialled.stream.flush().await
}

async fn burst(dialled: &mut Dialled, bytes: u16, is_relayed: bool) -> Option<Outcome> {
    let lost = |dialled: &Dialled| match kernel::reading(dialled.socket()) {
        Reading::Open(state) => Some(state.retransmitted.saturating_sub(state.duplicates)),
        Reading::Reset | Reading::Closed => None,
    };
    let (before, greeting) = (lost(dialled)?, take_lap(&dialled.clock)?);
    // The greeting includes the time that a busy peer took. The handshake ends at a proxy.
    let handshake = canary_net::lock(&dialled.clock).kernel.filter(|_| !is_relayed);
    let round_trip = handshake.map_or(greeting, |kernel| kernel.rtt);
    send(dialled, &vec![0; bytes.into()]).await.ok()?;
    let waited = Duration::from_micros(dialled.stream.read_u32().await.ok()?.into());
    // The second round trip allows for jitter, and for a kernel that paces its packets.
    let excess = take_lap(&dialled.clock)?.saturating_sub(waited + round_trip * 2);
    if lost(dialled)? > before {
        tokio::time::sleep(round_trip + OVERTAKEN_BY_MAX).await;
    }
    Some(Outcome::Burst { has_lost: lost(dialled)? > before, excess })
}

/// Sends a beat without waiting. Returns the state of the socket from just before.
pub(super) fn beat(dialled: &mut Dialled) -> Reading {
    let reading = kernel::reading(dialled.socket());
    match send(dialled, &BEAT).now_or_never() {
        Some(Ok(())) => reading,
        // A reset that follows the peer's own end is reported as a broken pipe.
        Some(Err(error)) if error.kind() == ErrorKind::ConnectionReset => Reading::Reset,
        Some(Err(_)) | None => Reading::Closed,
    }
}
