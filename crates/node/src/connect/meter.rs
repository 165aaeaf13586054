//! Counts the bytes of the connections that this bot opens to its peers.
//!
//! Both directions count, with the headers of IP and TCP. Only the bot that opens a connection knows
//! the zone of the other end, and the sum over all bots has each byte of the mesh once.

use std::collections::HashSet;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use canary_core::pulse::ZONE;
use canary_core::{Snapshot, Target};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use super::tcp_info;

/// How often the kernel is asked about a connection that stays open.
const COUNT_INTERVAL: Duration = Duration::from_secs(5);
/// The headers of IP and TCP with timestamps.
const IPV4_HEADER_BYTES: u64 = 52;
const IPV6_HEADER_BYTES: u64 = 72;
/// The packets that end a connection after its socket is closed.
const CLOSING_PACKETS: u64 = 2;

/// The bytes of all connections so far.
#[doc(hidden)]
#[derive(Debug)]
pub struct Meter {
    since: Instant,
    /// The targets of the nodes in other zones.
    far: Mutex<HashSet<Target>>,
    within_zone: AtomicU64,
    between_zones: AtomicU64,
}

impl Default for Meter {
    fn default() -> Self {
        let (within_zone, between_zones) = Default::default();
        Self { since: Instant::now(), far: Mutex::default(), within_zone, between_zones }
    }
}

impl Meter {
    /// How long it has counted.
    pub fn elapsed(&self) -> Duration {
        self.since.elapsed()
    }

    /// Bytes exchanged with nodes of the own zone, or if either end has no zone.
    pub fn within_zone(&self) -> u64 {
        self.within_zone.load(Ordering::Relaxed)
    }

    /// Bytes exchanged with nodes of other zones.
    pub fn between_zones(&self) -> u64 {
        self.between_zones.load(Ordering::Relaxed)
    }

    /// Reads the zones of the nodes.
    pub(crate) fn update_zones(&self, snapshot: &Snapshot) {
        let own = snapshot.me.labels.value(ZONE);
        let mut far = HashSet::new();
        for record in snapshot.members.iter().map(|member| &member.record) {
            if own.zip(record.labels.value(ZONE)).is_some_and(|(own, other)| own != other) {
                far.insert(record.target.clone());
            }
        }
        *canary_net::lock(&self.far) = far;
    }

    fn add(&self, target: &Target, bytes: u64) {
        let is_far = canary_net::lock(&self.far).contains(target);
        let counter = if is_far { &self.between_zones } else { &self.within_zone };
        counter.fetch_add(bytes, Ordering::Relaxed);
    }
}

/// A connection whose bytes are counted.
#[derive(Debug)]
pub(crate) struct Metered {
    socket: TcpStream,
    meter: Arc<Meter>,
    target: Target,
    counted: u64,
    counted_at: Instant,
}

impl Metered {
    pub(crate) fn new(socket: TcpStream, target: &Target, meter: &Arc<Meter>) -> Self {
        let (meter, target) = (Arc::clone(meter), target.clone());
        Self { socket, meter, target, counted: 0, counted_at: Instant::now() }
    }

    pub(crate) fn socket(&self) -> &TcpStream {
        &self.socket
    }

    fn count(&mut self, packets_to_come: u64) {
        self.counted_at = Instant::now();
        let Some(carried) = tcp_info::carried(&self.socket) else { return };
        let is_ipv6 = self.socket.local_addr().is_ok_and(|own| own.ip().to_canonical().is_ipv6());
        let header = if is_ipv6 { IPV6_HEADER_BYTES } else { IPV4_HEADER_BYTES };
        let total = carried.data_bytes + (carried.packets + packets_to_come) * header;
        self.meter.add(&self.target, total.saturating_sub(self.counted));
        self.counted = total;
    }
}

impl Drop for Metered {
    fn drop(&mut self) {
        self.count(CLOSING_PACKETS);
    }
}

impl AsyncRead for Metered {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(cx, buf)
    }
}

impl AsyncWrite for Metered {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write_vectored(cx, bufs);
        // After the write, so that it does not delay a measurement.
        if self.counted_at.elapsed() >= COUNT_INTERVAL {
            self.count(0);
        }
        written
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
