//! A TCP connection of a check. The protocol gets a stream, while the kernel's counters stay readable.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use canary_core::check_path::{Measurement, Phase};
use canary_core::limits::CHECK_STALL_MIN;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;

use super::connection::{self, Connection, LateAnswers};
use super::problem::{MeasureError, until};
use crate::connect::{SMALL_SEGMENT, tcp_info};

/// So much data about fills a packet of Ethernet.
const FULL_PACKET_BYTES: u64 = 1400;
/// The start of a handshake record of TLS 1.2.
const HANDSHAKE_RECORD: [u8; 3] = [22, 3, 3];

pub(super) struct Link {
    connection: Connection,
    /// The addresses that this one has overtaken get their time meanwhile.
    late: Option<JoinHandle<LateAnswers>>,
    /// The bytes of the last phase with large packets.
    large_bytes: u64,
    got_handshake: Arc<AtomicBool>,
}

impl Link {
    /// Connects to the first address that responds.
    pub(super) async fn open(
        addresses: &[SocketAddr],
        deadline: Instant,
        measurement: &mut Measurement,
    ) -> Result<Self, MeasureError> {
        let (connection, overtaken) =
            until(deadline, connection::open(addresses, measurement)).await?;
        let late = (!overtaken.is_empty()).then(|| tokio::spawn(overtaken.wait()));
        Ok(Self { connection, late, large_bytes: 0, got_handshake: Arc::default() })
    }

    /// The time of its own handshake.
    pub(super) fn took(&self) -> Duration {
        self.connection.took
    }

    pub(super) fn socket(&self) -> Socket {
        Socket {
            stream: Arc::clone(&self.connection.stream),
            got_handshake: Arc::clone(&self.got_handshake),
        }
    }

    /// Whether the server has sent a TLS handshake record since the last call. rustls refuses a
    /// renegotiation without telling its caller.
    pub(super) fn take_handshake(&self) -> bool {
        self.got_handshake.swap(false, Ordering::Relaxed)
    }

    /// Notes a phase that has just ended, if it had larger packets than the one before and took longer.
    pub(super) fn note_large(&mut self, phase: Phase, measurement: &mut Measurement) {
        let before = self.large_bytes;
        // An earlier phase has already shown how full packets fare.
        if before >= FULL_PACKET_BYTES {
            return;
        }
        let received = tcp_info::progress(&self.connection.stream).received_bytes;
        self.large_bytes = received.saturating_sub(before);
        let longest = measurement.large_phase.and_then(|other| measurement.phases.time(other));
        let is_large = self.large_bytes > before.max(SMALL_SEGMENT.into());
        if is_large && measurement.phases.time(phase) > longest {
            measurement.large_phase = Some(phase);
        }
    }

    /// Adds the round trip and the lost packets to a successful measurement.
    pub(super) async fn record(self, measurement: &mut Measurement) {
        self.connection.record(measurement).await;
        if let Some(late) = self.late {
            late.await.unwrap_or_default().record(measurement);
        }
        let phases = [Phase::Tls, Phase::Answer].into_iter();
        let Some(longest) = phases.filter_map(|of| measurement.phases.time(of)).max() else {
            return;
        };
        let progress = tcp_info::progress(&self.connection.stream);
        measurement.is_reordered = progress.is_reordered;
        // Without a wait, a repeated packet may have been needless.
        if longest >= progress.round_trip.unwrap_or_default() + CHECK_STALL_MIN {
            let lost = progress.repeated.saturating_sub(self.connection.opened.repeated);
            measurement.lost = measurement.lost.saturating_add(lost.try_into().unwrap_or(u8::MAX));
        }
    }
}

/// The stream of a [`Link`]. The connection stays open until both are dropped.
pub(super) struct Socket {
    stream: Arc<TcpStream>,
    got_handshake: Arc<AtomicBool>,
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            ready!(self.stream.poll_read_ready(cx))?;
            let start = buffer.filled().len();
            match self.stream.try_read_buf(buffer) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                result => {
                    let is_handshake = buffer.filled()[start..].starts_with(&HANDSHAKE_RECORD);
                    self.got_handshake.fetch_or(is_handshake, Ordering::Relaxed);
                    return Poll::Ready(result.map(drop));
                }
            }
        }
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.stream.poll_write_ready(cx))?;
            match self.stream.try_write(bytes) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                result => return Poll::Ready(result),
            }
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
