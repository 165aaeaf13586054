//! Checks whether large packets reach a target, and finds the largest size that does.
//!
//! The request is padded until it fills one packet. If the target's kernel does not acknowledge
//! this packet, it was lost by chance or because of its size. To find out which, the prober sends
//! several such packets at once, and similar data in small packets. This tests only the path to the
//! target: requests are large, answers are not.

use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use canary_core::Timing;
use canary_net::Guard;
use rustls::client::Resumption;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::dial::{Dialled, ProbeTarget};
use super::fast_probe::{encode_request, exchange};
use super::{Late, ProbeAnswer, ProbeError, Progress};
use crate::connect::{SMALL_SEGMENT, tcp_info};

/// How long to wait for the acknowledgement of a large packet, in addition to two round trips. By
/// then the kernel has sent the packet three times.
const ACK_TIMEOUT: Duration = Duration::from_millis(700);
/// The smallest packet that is tested, in bytes. Every network carries it.
const PACKET_MIN: u16 = SMALL_SEGMENT + 40;
/// Number of large packets that must all be lost before their size is considered the cause. With 20
/// % packet loss, one connection in thirty hangs this long by chance.
const LARGE_TRIED: usize = 3;
/// In the search for the largest packet: sizes tested at once, and the most rounds.
const SIZES_AT_ONCE: u16 = 8;
const ROUNDS_MAX: usize = 6;
/// Bytes that a TLS record adds to its data (RFC 8446 section 5.2).
const RECORD_BYTES: usize = 22;
/// How often to check whether a packet was acknowledged.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// The result of a request that fills a packet of this many bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sent {
    Arrived(u16),
    /// The connection was established, but this packet or a large packet of the TLS handshake was
    /// lost.
    Lost(u16),
    /// The request could not be sent.
    Unknown,
}

/// Measures by a fast probe that fills a packet. A packet without acknowledgement counts as lost at
/// `lost_at` or before. The error is then [`Late::FullPacket`].
pub(super) async fn fast_probe_full_packet(
    peer: &ProbeTarget<'_>,
    guard: &Guard,
    lost_at: Instant,
    progress: &mut Progress,
) -> Result<ProbeAnswer, ProbeError> {
    let unanswered = |is_lost| ProbeError::Late(Late::FullPacket { is_lost });
    let (stream, connect) = peer.connect().await?;
    *progress = Progress::Connected;
    reset_on_close(&stream, true);
    let ack_timeout =
        || (ACK_TIMEOUT + 2 * connect).min(lost_at.saturating_duration_since(Instant::now()));
    let secured = timeout(ack_timeout(), peer.secure(stream, connect, guard)).await;
    let dialled = secured.map_err(|_| unanswered(true))??;
    *progress = Progress::FastProbe;
    let watched = socket2::SockRef::from(dialled.socket()).try_clone()?;
    let request = encode_request(peer, guard, &dialled, Some(room(peer, &dialled)));
    let request = request.ok_or_else(|| unanswered(false))?;
    let mut exchanged = pin!(exchange(peer, dialled, request));
    let answer = match timeout(ack_timeout(), &mut exchanged).await {
        Ok(answer) => answer?,
        Err(_) if !tcp_info::segments(&watched).is_none_or(|sent| sent.have_arrived) => {
            return Err(unanswered(true));
        }
        // The packet arrived, and the other bot is slow to answer.
        Err(_) => exchanged.await?,
    };
    reset_on_close(&watched, false);
    // Without an answer in the expected form, the target does not support fast probes of this size.
    answer.ok_or_else(|| unanswered(false))
}

/// Whether the TLS handshake of a small probe took much longer than a round trip. Then the target
/// lacks CPU time, and a large probe may have timed out for this reason.
pub(super) fn shows_slow_handshake(timing: &Timing) -> bool {
    timing.tls.is_some_and(|tls| tls > timing.connect + ACK_TIMEOUT / 2)
}

/// The number of bytes with which a request fills one packet.
fn room(peer: &ProbeTarget<'_>, dialled: &Dialled) -> usize {
    let data_max = tcp_info::segments(dialled.socket()).map_or(0, |segments| segments.data_max);
    let other = match (dialled.tls, peer.via) {
        (Some(_), _) => RECORD_BYTES,
        (None, Some(_)) => canary_net::Preamble::BYTES,
        (None, None) => 0,
    };
    data_max.saturating_sub(other).min(canary_net::SHORTCUT_BYTES_MAX)
}

/// With `reset`, closing the socket resets the connection. Otherwise the kernel would send a lost
/// packet again for minutes after the probe has ended.
fn reset_on_close(socket: &impl std::os::fd::AsFd, reset: bool) {
    let _ = socket2::SockRef::from(socket).set_linger(reset.then_some(Duration::ZERO));
}

/// Sends a request and waits until the target's kernel has acknowledged it. Without `bytes`, the
/// request fills one packet.
pub(super) async fn deliver(peer: &ProbeTarget<'_>, guard: &Guard, bytes: Option<usize>) -> Sent {
    let Ok(Ok((stream, connect))) = timeout(ACK_TIMEOUT * 2, peer.connect()).await else {
        return Sent::Unknown;
    };
    reset_on_close(&stream, true);
    let Some(packet) = packet_bytes(&stream) else { return Sent::Unknown };
    let sending = async {
        let mut dialled = peer.secure(stream, connect, guard).await?;
        let bytes = bytes.unwrap_or_else(|| room(peer, &dialled));
        let request = encode_request(peer, guard, &dialled, Some(bytes)).unwrap_or_default();
        dialled.stream.write_all(&request).await?;
        dialled.stream.flush().await?;
        while !tcp_info::segments(dialled.socket()).is_none_or(|sent| sent.have_arrived) {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        Ok::<_, ProbeError>(())
    };
    match timeout(ACK_TIMEOUT + 2 * connect, sending).await {
        Ok(Ok(())) => Sent::Arrived(packet),
        Ok(Err(_)) => Sent::Unknown,
        Err(_) => Sent::Lost(packet),
    }
}

/// The size of the largest packet that a connection sends, in bytes.
fn packet_bytes(stream: &TcpStream) -> Option<u16> {
    let segments = tcp_info::segments(stream)?;
    let headers = headers(stream.peer_addr().ok()?.is_ipv6());
    let data = segments.data_max.min(canary_net::SHORTCUT_BYTES_MAX);
    u16::try_from(data + segments.options + usize::from(headers)).ok()
}

/// Bytes of the headers of IP and TCP, without options.
fn headers(is_ipv6: bool) -> u16 {
    if is_ipv6 { 60 } else { 40 }
}

impl<'a> ProbeTarget<'a> {
    /// The same target, over connections with small packets.
    pub(super) fn by_small_packets(&self) -> Self {
        Self { segment_max: Some(SMALL_SEGMENT), ..self.clone() }
    }

    /// The same target with its own store of TLS sessions, if TLS sessions are used. A resumed
    /// handshake fits into small packets, so that only the request is large.
    fn with_sessions(&self, guard: &Guard) -> Self {
        let set = guard.tls.get();
        let client = set.resuming(self.target.host(), self.target.port()).map(|config| {
            let mut config = rustls::ClientConfig::clone(&config);
            config.resumption = Resumption::in_memory_sessions(1);
            Arc::new(config)
        });
        Self { client, ..self.clone() }
    }

    /// Fills the store with `count` TLS sessions. Each later connection uses one of them.
    async fn open_sessions(&self, guard: &Guard, count: usize) {
        if self.client.is_none() {
            return;
        }
        let small = self.by_small_packets();
        let one = || async {
            let mut progress = Progress::Dialling;
            let asked = super::fast_probe::fast_probe(&small, guard, &mut progress);
            timeout(ACK_TIMEOUT * 2, asked).await.is_ok()
        };
        together((0..count).map(|_| one())).await;
    }
}

/// Whether packets are lost because of their size. Call this after a large packet was lost and a
/// small one arrived.
pub(super) async fn is_size_to_blame(peer: &ProbeTarget<'_>, guard: &Guard) -> bool {
    let large = ProbeTarget { segment_max: None, ..peer.with_sessions(guard) };
    large.open_sessions(guard, LARGE_TRIED + 1).await;
    let small = large.by_small_packets();
    let (large, in_parts) = tokio::join!(
        together((0..LARGE_TRIED).map(|_| deliver(&large, guard, None))),
        deliver(&small, guard, Some(3 * usize::from(SMALL_SEGMENT))),
    );
    large.iter().all(|sent| matches!(sent, Sent::Lost(_))) && matches!(in_parts, Sent::Arrived(_))
}

/// The sizes of packets on the path to a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PacketSizes {
    /// The largest packet that arrives, in bytes including the IP header.
    pub arrives: u16,
    /// The largest packet that this host sends on this path, up to the tested maximum of 9,268
    /// bytes.
    pub sent: u16,
}

/// Finds the largest packet that gets to a target. `None` if the target cannot be reached.
pub(super) async fn largest(peer: &ProbeTarget<'_>, guard: &Guard) -> Option<PacketSizes> {
    let peer = peer.with_sessions(guard);
    peer.open_sessions(guard, 1).await;
    let sent_max = match deliver(&peer, guard, None).await {
        Sent::Arrived(packet) => return Some(PacketSizes { arrives: packet, sent: packet }),
        Sent::Lost(packet) if !is_size_to_blame(&peer, guard).await => {
            return Some(PacketSizes { arrives: packet, sent: packet });
        }
        Sent::Lost(packet) => packet,
        Sent::Unknown => return None,
    };
    let headers = headers(peer.addresses.first()?.is_ipv6());
    let (mut low, mut high) = (PACKET_MIN.max(headers + SMALL_SEGMENT), sent_max);
    let mut has_arrived = false;
    for _ in 0..ROUNDS_MAX {
        if high <= low + 1 && has_arrived {
            break;
        }
        let step = |number: u16| {
            let way = u32::from(high - low) * u32::from(number) / u32::from(SIZES_AT_ONCE + 1);
            low + way as u16
        };
        let mut sizes: Vec<_> = (0..=SIZES_AT_ONCE).map(step).collect();
        sizes.dedup();
        // Sizes up to `low` are known to arrive.
        sizes.retain(|size| !has_arrived || *size > low);
        peer.open_sessions(guard, sizes.len()).await;
        let sized = |size: &u16| ProbeTarget { segment_max: Some(size - headers), ..peer.clone() };
        let sized: Vec<_> = sizes.iter().map(sized).collect();
        let sent = together(sized.iter().map(|peer| deliver(peer, guard, None))).await;
        let arrived = sent.iter().filter_map(|sent| match sent {
            Sent::Arrived(packet) => Some(*packet),
            Sent::Lost(_) | Sent::Unknown => None,
        });
        let arrived = arrived.max();
        has_arrived |= arrived.is_some();
        low = arrived.map_or(low, |packet| packet.max(low));
        let lost = sent.iter().filter_map(|sent| match sent {
            Sent::Lost(packet) if *packet > low => Some(*packet),
            _ => None,
        });
        high = lost.min().map_or(high, |packet| packet.min(high));
    }
    has_arrived.then_some(PacketSizes { arrives: low, sent: sent_max })
}

/// Runs futures concurrently, and returns their results in order.
async fn together<F: Future>(futures: impl Iterator<Item = F>) -> Vec<F::Output> {
    let mut running: Vec<_> = futures.map(|future| (Box::pin(future), None)).collect();
    std::future::poll_fn(|cx| {
        for (future, result) in running.iter_mut().filter(|(_, result)| result.is_none()) {
            if let Poll::Ready(ready) = Pin::as_mut(future).poll(cx) {
                *result = Some(ready);
            }
        }
        let is_done = running.iter().all(|(_, result)| result.is_some());
        if is_done { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    running.into_iter().filter_map(|(_, result)| result).collect()
}
