//! The connection that a probe measures. It takes timestamps next to its system calls.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use bytes::{Buf, BytesMut};
use canary_core::{KernelTiming, Secured, Target};
use canary_net::Guard;
use canary_net::arrival::{self, timestamp_arrivals};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_util::either::Either;

use super::{ProbeError, Progress};
use crate::connect::failure::connect_error_source;
use crate::connect::meter::{Meter, Metered};
use crate::connect::resolve::Resolver;
use crate::connect::via::Via;
use crate::connect::{LatestFlow, connect_with, tcp_info, tls};

/// The target of a probe, and its addresses.
#[derive(Clone, Debug)]
pub(super) struct ProbeTarget<'a> {
    pub(super) target: &'a Target,
    pub(super) addresses: Vec<SocketAddr>,
    pub(super) resolve: Duration,
    /// The largest TCP segment in both directions in bytes. `None` lets the kernels choose.
    pub(super) segment_max: Option<u16>,
    /// The TLS configuration. `None` uses the sessions that all probes share.
    pub(super) client: Option<Arc<rustls::ClientConfig>>,
    /// The latest attempt to connect.
    pub(super) flow: LatestFlow,
    pub(super) via: Option<Via>,
    pub(super) meter: Arc<Meter>,
}

impl<'a> ProbeTarget<'a> {
    pub(super) async fn find(
        target: &'a Target,
        timeout: Duration,
        resolver: &Resolver,
    ) -> Result<Self, ProbeError> {
        let begun = Instant::now();
        let addresses = resolver.resolve(target, timeout).await?;
        let is_address = target.host().parse::<std::net::IpAddr>().is_ok();
        let resolve = if is_address { Duration::ZERO } else { begun.elapsed() };
        Ok(Self { resolve, ..Self::at(target, addresses, resolver) })
    }

    /// A target whose addresses are known.
    pub(super) fn at(target: &'a Target, addresses: Vec<SocketAddr>, resolver: &Resolver) -> Self {
        let (resolve, flow) = (Duration::ZERO, LatestFlow::default());
        let (via, meter) = (resolver.via, Arc::clone(&resolver.meter));
        Self { target, addresses, resolve, segment_max: None, client: None, flow, via, meter }
    }

    pub(super) async fn dial(
        &self,
        guard: &Guard,
        progress: &mut Progress,
    ) -> Result<Dialled, ProbeError> {
        let (stream, connect) = self.connect().await?;
        *progress = Progress::Connected;
        self.secure(stream, connect, guard).await
    }

    /// Connects, and returns the connection and the time that this took.
    pub(super) async fn connect(&self) -> Result<(TcpStream, Duration), ProbeError> {
        connect_with(&self.addresses, self.segment_max, self.via, &self.flow)
            .await
            .map_err(|error| ProbeError::caused_by(connect_error_source(&error), &error))
    }

    pub(super) async fn secure(
        &self,
        stream: TcpStream,
        connect: Duration,
        guard: &Guard,
    ) -> Result<Dialled, ProbeError> {
        timestamp_arrivals(&stream);
        let stamps = Stamps { kernel: tcp_info::timing(&stream), ..Stamps::default() };
        let clock = Arc::new(Mutex::new(stamps));
        let (waiting, stamps) = (BytesMut::new(), Arc::clone(&clock));
        let stream = Metered::new(stream, self.target, &self.meter);
        let stamped = Stamped { stream, waiting, is_shaking: true, clock: stamps };
        // The TLS settings may be replaced at any time. One probe uses the same ones from start to
        // end.
        let set = guard.tls.get();
        let begun = Instant::now();
        let host = self.target.host();
        let shared = || set.resuming(host, self.target.port());
        let client = self.client.clone().or_else(shared);
        let mut stream = tls::secure(client, host, stamped).await?;
        match &mut stream {
            Either::Left(plain) => plain.is_shaking = false,
            Either::Right(secured) => secured.get_mut().0.is_shaking = false,
        }
        let tls = set.client.is_some().then(|| begun.elapsed());
        let secured = tls::agreed(&stream);
        // Discard the timestamps of the handshake: they do not belong to the request.
        take_lap(&clock);
        Ok(Dialled { stream, clock, scheme: tls::scheme(&set), connect, tls, secured })
    }
}

/// Opens a connection for another measurement than a probe. `None` if that fails.
#[cfg(target_os = "linux")]
pub(crate) async fn open(
    target: &Target,
    addresses: Vec<SocketAddr>,
    segment_max: u16,
    resolver: &Resolver,
    guard: &Guard,
) -> Option<Dialled> {
    let peer = ProbeTarget {
        segment_max: Some(segment_max),
        ..ProbeTarget::at(target, addresses, resolver)
    };
    let (stream, connect) = peer.connect().await.ok()?;
    peer.secure(stream, connect, guard).await.ok()
}

/// A connection to be measured on.
#[derive(Debug)]
pub(crate) struct Dialled {
    pub(crate) stream: tls::Channel<Stamped>,
    pub(crate) clock: Arc<Mutex<Stamps>>,
    pub(super) scheme: &'static str,
    pub(super) connect: Duration,
    pub(super) tls: Option<Duration>,
    pub(super) secured: Option<Secured>,
}

impl Dialled {
    /// The TCP socket of this connection.
    pub(crate) fn socket(&self) -> &TcpStream {
        match &self.stream {
            Either::Left(plain) => plain.stream.socket(),
            Either::Right(secured) => secured.get_ref().0.stream.socket(),
        }
    }
}

/// When the request was sent, and when the last part of its answer arrived.
#[derive(Debug, Default)]
pub(crate) struct Stamps {
    pub(super) sent: Option<Instant>,
    pub(super) received: Option<Instant>,
    pub(crate) kernel: Option<KernelTiming>,
}

/// Returns the time from the send to the last arrival, and resets both for the next request. `None`
/// if nothing was read after the send: data that a peer sent earlier is not an answer.
pub(crate) fn take_lap(clock: &Mutex<Stamps>) -> Option<Duration> {
    let mut stamps = canary_net::lock(clock);
    let (sent, received) = (stamps.sent.take(), stamps.received.take());
    received?.checked_duration_since(sent?)
}

/// A socket that takes timestamps next to its system calls. It buffers writes until they are
/// flushed, so that one system call sends them.
#[derive(Debug)]
pub(crate) struct Stamped {
    stream: Metered,
    /// Data that was written, but not flushed yet.
    waiting: BytesMut,
    /// During a TLS handshake, data is sent only before a read. So the last message of the
    /// handshake shares a packet with the request. With two packets under way, the kernel would
    /// repeat one after a few milliseconds (RFC 8985 section 7.2), and a busy target would look
    /// like lost packets.
    is_shaking: bool,
    clock: Arc<Mutex<Stamps>>,
}

impl Stamped {
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.waiting.is_empty() {
            let before = Instant::now();
            let sent = ready!(Pin::new(&mut self.stream).poll_write(cx, &self.waiting))?;
            if sent == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.waiting.advance(sent);
            canary_net::lock(&self.clock).sent.get_or_insert(before);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for Stamped {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.is_shaking {
            ready!(self.poll_send(cx))?;
        }
        let before = buf.filled().len();
        let arrival = ready!(arrival::poll_read(self.stream.socket(), cx, buf))?;
        if buf.filled().len() > before {
            let (read, ago) = (Instant::now(), arrival.elapsed());
            let kernel = tcp_info::timing(self.stream.socket());
            let mut stamps = canary_net::lock(&self.clock);
            let arrived = read.checked_sub(ago);
            // If the arrival is before the send, the wall clock was changed in between. Use the
            // time of the read instead.
            stamps.received = arrived.filter(|at| Some(*at) >= stamps.sent).or(Some(read));
            // Keep the first round-trip time. Later values include the time that the other bot
            // takes to answer.
            let rtt = stamps.kernel.map(|first| first.rtt).filter(|rtt| !rtt.is_zero());
            let kernel = kernel.map(|now| KernelTiming { rtt: rtt.unwrap_or(now.rtt), ..now });
            stamps.kernel = kernel.or(stamps.kernel);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Stamped {
    fn poll_write(
        mut self: Pin<&mut Self>,
        _cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.waiting.extend_from_slice(buf);
        Poll::Ready(Ok(buf.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.is_shaking { Poll::Ready(Ok(())) } else { self.poll_send(cx) }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
