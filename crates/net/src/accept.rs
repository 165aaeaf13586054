//! One accept loop for both ports.
//!
//! Each connection has its own task. Limits apply to everything that a client can hold: connections
//! in total and per address, bytes and number of headers, streams, the time to the first request,
//! and the time for which a response may stay unread.

use std::convert::Infallible;
use std::error::Error;
use std::future::Future;
use std::io::{
    self,
    ErrorKind::{ConnectionAborted, ConnectionReset},
};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use canary_core::RefusedFor;
use http_body_util::BodyExt as _;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::{Body, Incoming};
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use ipnet::IpNet;
use rustls::ServerConfig;
use rustls::pki_types::UnixTime;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;
use tracing::{debug, error, warn};

use crate::Boxed;
use crate::alarm::aligned;
use crate::arrival::timestamp_arrivals;
use crate::handshakes::Handshakes;
use crate::http_stream::HttpStream;
use crate::listener::{Door, Listener};
use crate::live::Live;
use crate::log_throttle::LogThrottle;
use crate::quota::{Full, Quota};
use crate::refused_clients::{RefusedClients, why_refused};
use crate::shortcut::{
    Channel, SHORTCUT_BYTES_MAX, Seen, Shortcut, acknowledge_with_answers, begin,
};
use crate::takeover::{BeforeHttp, Taken, Takeover};
use crate::tls::{Facts, PeerNames, Set, check_resumed, revoked};
use crate::unread::Unread;
use crate::write_timeout::WriteTimeout;

/// Limits for clients. Whatever exceeds a limit is closed or refused, and counted in [`Stats`].
#[derive(Clone, Debug)]
pub struct Limits {
    /// Most connections. Each takes a file descriptor, and memory for the responses to its open
    /// requests.
    pub connections: usize,
    /// Most connections of one address, so that one client cannot take all of them.
    pub connections_per_address: usize,
    /// Most bytes in the headers of one request.
    pub header_bytes: u32,
    /// Most headers of one request.
    pub headers: usize,
    /// Most requests under way on one connection.
    pub streams: u32,
    /// Time limit for the first request. On HTTP/1, it also applies from a response to the end of
    /// the next request's headers.
    pub header_time: Duration,
    /// Longest time from one request to the next on a connection. Pings do not count as requests.
    pub idle_time: Duration,
    /// Whether to send pings to HTTP/2 clients. Responses that never end need this.
    pub pings: bool,
    /// How long a response may stay unread, and how long a connection may take to close.
    pub write_timeout: Duration,
    /// Most bytes that a client may send before the server reads them: of one request, and of all
    /// requests on a connection.
    pub window_bytes: u32,
    /// How long open requests may continue after the port was closed.
    pub drain_time: Duration,
    /// Most TLS handshakes under way. An additional one ends the oldest.
    pub handshakes: usize,
    /// Most TLS handshakes of one address under way.
    pub handshakes_per_address: usize,
    /// Time limit of a TLS handshake.
    pub handshake_time: Duration,
    /// Proxies behind which many clients share one address. The limits per address do not apply to
    /// them.
    pub proxies: Arc<[IpNet]>,
    /// Parts of a response up to this many bytes are collected and sent as one packet. Only for a
    /// port whose clients use HTTP/2; see [`HttpStream`].
    pub coalesced_bytes_max: usize,
}

impl Limits {
    /// Reduces the limits to fit the number of file descriptors that this process may open. This
    /// port may use one in `share` of them, and one address three quarters of that. The rest is for
    /// other ports and for outgoing connections.
    #[must_use]
    pub fn fit(mut self, descriptors: u64, share: u64) -> Self {
        let most = usize::try_from(descriptors / share).unwrap_or(usize::MAX).max(4);
        self.connections = self.connections.min(most);
        self.connections_per_address =
            self.connections_per_address.min((self.connections / 4 * 3).max(2));
        self
    }
}

/// The number of file descriptors that this process may open.
pub fn descriptors_max() -> u64 {
    rustix::process::getrlimit(rustix::process::Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Counters of a port.
#[derive(Debug, Default)]
pub struct Stats {
    /// Connections closed at once because there were too many in all.
    pub full: AtomicU64,
    /// Connections closed at once because their address had too many.
    pub address_full: AtomicU64,
    /// Connections closed because no request came in time, the first or an additional one.
    pub idle: AtomicU64,
    /// Connections closed because a response was not read in time.
    pub unread: AtomicU64,
    /// How often the system could not accept a connection because no file descriptor was free.
    pub failed: AtomicU64,
    /// TLS handshakes that were ended because too many were under way, in total or of their
    /// address.
    pub handshakes_full: AtomicU64,
    /// TLS handshakes that failed: plain text, or a missing or wrong certificate. A client that only
    /// goes away does not count.
    pub handshakes_failed: AtomicU64,
    /// TLS handshakes that exceeded their time limit.
    pub handshakes_late: AtomicU64,
    /// Clients that are refused, either by a failed handshake or by the service.
    pub refused: Arc<RefusedClients>,
}

impl Stats {
    /// All counters, by the `reason` label of the metrics.
    pub fn by_reason(&self) -> [(&'static str, u64); 8] {
        [
            ("connections_full", &self.full),
            ("address_full", &self.address_full),
            ("handshakes_full", &self.handshakes_full),
            ("handshakes_failed", &self.handshakes_failed),
            ("handshakes_late", &self.handshakes_late),
            ("idle", &self.idle),
            ("unread", &self.unread),
            ("accept_failed", &self.failed),
        ]
        .map(|(reason, counter)| (reason, counter.load(Ordering::Relaxed)))
    }
}

/// The encryption of a port. It is read again for every connection, so that new settings apply at
/// once.
#[derive(Clone, Debug)]
pub enum PortTls {
    /// Plain text, whatever the settings are.
    Plain,
    /// The settings of the mesh port.
    Mesh(Live<Set>),
    /// The settings of the API port.
    Api(Live<Set>),
}

impl PortTls {
    /// The TLS settings for a new connection. `None` for plain text.
    fn current(&self) -> Option<Tls> {
        let (live, is_mesh) = match self {
            Self::Plain => return None,
            Self::Mesh(live) => (live, true),
            Self::Api(live) => (live, false),
        };
        let set = live.get();
        let config = if is_mesh { set.mesh.clone() } else { set.api.clone() }?;
        let accepts_plain_text =
            if is_mesh { set.mesh_accepts_plain_text() } else { set.api_accepts_plain_text };
        Some(Tls {
            config,
            accepts_plain_text,
            shared: set.is_shared().then(|| (live.clone(), set)),
        })
    }
}

/// The TLS settings of one connection.
struct Tls {
    config: Arc<ServerConfig>,
    accepts_plain_text: bool,
    /// With shared TLS: the current settings, and those that `config` belongs to.
    shared: Option<(Live<Set>, Arc<Set>)>,
}

/// In the extensions of a request if the handshake of its connection proved a mesh token.
#[derive(Clone, Copy, Debug)]
pub struct TokenProven;

/// In the extensions of a request that came to an API port with TLS in plain text, from another host.
#[derive(Clone, Copy, Debug)]
pub struct Unencrypted;

/// What the handshake of a connection proved.
enum Proof {
    None,
    Unencrypted,
    Names(PeerNames),
    Token,
}

/// The address of the client. Every request has it in its extensions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer(pub SocketAddr);

/// A request as the services receive it.
pub type Accepted = Request<Incoming>;

/// A response as the accept loop sends it.
pub type Answered = Response<UnsyncBoxBody<Bytes, Box<dyn Error + Send + Sync>>>;

/// Answers requests. Its type is the same for every port, so that the HTTP server is compiled once.
pub type Service = Arc<dyn Fn(Accepted) -> Boxed<Answered> + Send + Sync>;

/// Converts a function to a [`Service`].
pub fn service<S, F, B>(answer: S) -> Service
where
    S: Fn(Accepted) -> F + Send + Sync + 'static,
    F: Future<Output = Response<B>> + Send + 'static,
    B: Body<Data = Bytes> + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    Arc::new(move |request| {
        let answer = answer(request);
        Box::pin(async move { answer.await.map(|body| body.map_err(Into::into).boxed_unsync()) })
    })
}

/// How long to wait after the system could not accept a connection. It has no free file
/// descriptors, so an immediate retry would fail as well.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// How often connections are checked within their idle time. So they may stay open a tenth longer.
const IDLE_POLLS: u32 = 10;
/// Most bytes of one unread response that HTTP/2 holds.
const SEND_BUFFER_BYTES: usize = 32 * 1024;
/// The response to a client that uses plain HTTP on an API port with TLS.
const NOT_PLAIN: &[u8] = b"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n\
    Content-Length: 66\r\nConnection: close\r\n\r\n\
    This port speaks HTTPS: use an address that begins with https://.\n";
/// Most bytes to read from such a client. Closing a connection with unread data would discard the
/// response.
const NOT_PLAIN_BYTES_MAX: u64 = 64 * 1024;
/// The first byte of a TLS connection (RFC 8446 section 5.1).
const HANDSHAKE_RECORD: u8 = 22;
/// How often an HTTP/2 client gets a ping, and how long it may take to answer.
const PING: (Duration, Duration) = (Duration::from_secs(20), Duration::from_secs(10));

/// Serves `service` at `door` until `stop`. Open requests may then continue for a while, before
/// the remaining connections are closed.
pub fn serve(
    door: impl Into<Door>,
    port_tls: PortTls,
    limits: Limits,
    stats: Arc<Stats>,
    stop: CancellationToken,
    before_http: impl Into<BeforeHttp>,
    service: Service,
) -> Boxed<()> {
    let BeforeHttp { shortcut, takeover } = before_http.into();
    let door = door.into();
    if let (Some(_), Door::Socket(listener)) = (&shortcut, &door) {
        timestamp_arrivals(listener);
        if port_tls.current().is_none() {
            acknowledge_with_answers(listener);
        }
    }
    let port = Arc::new(Port {
        builder: builder(&limits),
        handshakes: Handshakes::new(limits.handshakes),
        refused: LogThrottle::default(),
        unread: Unread::new(),
        stop,
        limits,
        stats,
        shortcut,
        takeover,
        service,
        has_browsers: matches!(port_tls, PortTls::Api(_)),
    });
    boxed_accept(port, door, port_tls)
}

/// Not generic, so that the HTTP server is compiled in this crate alone.
#[inline(never)]
fn boxed_accept(port: Arc<Port>, door: Door, port_tls: PortTls) -> Boxed<()> {
    Box::pin(accept(port, door, port_tls))
}

async fn accept(port: Arc<Port>, door: Door, port_tls: PortTls) {
    let mut listener = match Listener::new(door) {
        Ok(listener) => listener,
        Err(error) => return error!(%error, "cannot listen for connections"),
    };
    let Port { limits, stats, .. } = &*port;
    let quota = |most, of_address| Quota::new(most, of_address, Arc::clone(&limits.proxies));
    let permits = quota(limits.connections, limits.connections_per_address);
    let handshaking = quota(usize::MAX, limits.handshakes_per_address);
    let failing = LogThrottle::default();
    let mut connections = JoinSet::new();
    let mut buffer = vec![0; SHORTCUT_BYTES_MAX];
    // A task of its own is not polled for each connection. It ends when the set is dropped.
    let (mut watching, watched) = (JoinSet::new(), Arc::clone(&port));
    watching.spawn(async move {
        watched.unread.watch(watched.limits.write_timeout, &watched.stats.unread).await;
    });
    let mut stopped = std::pin::pin!(port.stop.cancelled());
    loop {
        let accepted = tokio::select! {
            biased;
            () = &mut stopped => break,
            Some(_) = connections.join_next() => continue,
            accepted = listener.accept() => accepted,
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            // The client closed the connection before it was accepted.
            Err(error) if matches!(error.kind(), ConnectionAborted | ConnectionReset) => continue,
            Err(error) => {
                stats.failed.fetch_add(1, Ordering::Relaxed);
                if let Some(left_out) = failing.allows() {
                    warn!(
                        %error, left_out,
                        "cannot accept a connection; if this persists, raise the open file limit"
                    );
                }
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let permit = match permits.take(peer.ip()) {
            Ok(permit) => permit,
            Err(Full::All) => {
                stats.full.fetch_add(1, Ordering::Relaxed);
                continue;
            }
            Err(Full::Address) => {
                stats.address_full.fetch_add(1, Ordering::Relaxed);
                continue;
            }
        };
        let tls = port_tls.current();
        let shortcut = port.shortcut.as_ref().filter(|_| tls.is_none());
        let seen = shortcut.map_or(Seen::Nothing, |known| Seen::at(&stream, known, &mut buffer));
        // Already answered. Dropping the socket sends the response together with the FIN.
        if matches!(seen, Seen::End) {
            continue;
        }
        // Send packets at once: responses are small, and clients wait for them.
        let _ = stream.set_nodelay(true);
        let Ok(stream) = TcpStream::from_std(stream) else {
            stats.failed.fetch_add(1, Ordering::Relaxed);
            continue;
        };
        let port = Arc::clone(&port);
        let stream = WriteTimeout::new(stream, port.limits.write_timeout);
        let Some(tls) = tls else {
            connections.spawn(async move {
                let _permit = permit;
                port.serve_connection(Either::Left(stream), peer, Proof::None, seen).await;
            });
            continue;
        };
        let Ok(of_address) = handshaking.take(peer.ip()) else {
            stats.handshakes_full.fetch_add(1, Ordering::Relaxed);
            continue;
        };
        connections.spawn(async move {
            let _permit = permit;
            let shaken = port.shake(&tls, stream, peer).await;
            drop(of_address);
            if let Some(stream) = shaken {
                port.serve_shaken(stream, peer, tls).await;
            }
        });
    }
    drop(listener);
    let drained = async { while connections.join_next().await.is_some() {} };
    if tokio::time::timeout(port.limits.drain_time, drained).await.is_err() {
        debug!("closing connections that did not finish in time");
    }
    connections.shutdown().await;
}

/// A client that connects to one of its own host's addresses has that address as its source.
fn is_on_this_host(peer: SocketAddr, stream: &TcpStream) -> bool {
    peer.ip().to_canonical().is_loopback()
        || stream.local_addr().is_ok_and(|local| local.ip() == peer.ip())
}

fn is_of_tls(error: &io::Error) -> bool {
    error.get_ref().is_some_and(<dyn Error + Send + Sync>::is::<rustls::Error>)
}

fn presents_nothing(error: &io::Error) -> bool {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    matches!(inner, Some(rustls::Error::NoCertificatesPresented))
}

/// Answers a client that uses plain HTTP. The first byte shows this: an HTTP method begins with a
/// capital letter, and a TLS handshake does not.
async fn refuse_plain(stream: &mut WriteTimeout) -> io::Result<()> {
    let mut first = [0];
    stream.stream().peek(&mut first).await?;
    if !first[0].is_ascii_uppercase() {
        return Ok(());
    }
    stream.write_all(NOT_PLAIN).await?;
    stream.shutdown().await?;
    tokio::io::copy(&mut stream.take(NOT_PLAIN_BYTES_MAX), &mut tokio::io::sink()).await?;
    let error = rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType);
    Err(io::Error::new(io::ErrorKind::InvalidData, error))
}

fn builder(limits: &Limits) -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(limits.header_time)
        .max_headers(limits.headers)
        // hyper requires at least 8 KiB.
        .max_buf_size((limits.header_bytes as usize).max(8 * 1024));
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(limits.pings.then_some(PING.0))
        .keep_alive_timeout(PING.1)
        .max_header_list_size(limits.header_bytes)
        .max_concurrent_streams(limits.streams)
        .initial_stream_window_size(limits.window_bytes)
        .initial_connection_window_size(limits.window_bytes)
        .max_send_buf_size(SEND_BUFFER_BYTES)
        .max_pending_accept_reset_streams(20);
    builder
}

/// The data that all connections of a port share.
struct Port {
    limits: Limits,
    stats: Arc<Stats>,
    builder: auto::Builder<TokioExecutor>,
    service: Service,
    shortcut: Option<Shortcut>,
    takeover: Option<(&'static [u8], Takeover)>,
    unread: Arc<Unread>,
    handshakes: Handshakes,
    /// Limits how often the log reports a refused client.
    refused: LogThrottle,
    stop: CancellationToken,
    /// Whether people open this port in a browser, and may forget `https://`.
    has_browsers: bool,
}

impl Port {
    /// Runs the TLS handshake with a client, unless it sends plain text and may do so. If the
    /// client is refused, counts that and returns `None`.
    async fn shake(
        &self,
        tls: &Tls,
        mut stream: WriteTimeout,
        peer: SocketAddr,
    ) -> Option<Channel> {
        let (number, crowded_out) = self.handshakes.begin(&self.stats.handshakes_full);
        let shaking = async {
            if tls.accepts_plain_text {
                let mut first = [0];
                stream.stream().peek(&mut first).await?;
                if first != [HANDSHAKE_RECORD] {
                    return Ok(Either::Left(stream));
                }
            } else if self.has_browsers {
                refuse_plain(&mut stream).await?;
            }
            stream.holds_writes = true;
            let mut stream = TlsAcceptor::from(Arc::clone(&tls.config)).accept(stream).await?;
            stream.get_mut().0.holds_writes = false;
            Ok(Either::Right(Box::new(stream)))
        };
        let shaken = tokio::select! {
            shaken = tokio::time::timeout(self.limits.handshake_time, shaking) => shaken,
            _ = crowded_out => return None,
        };
        self.handshakes.end(number);
        match shaken {
            // The next handshake of this client is a full one, which fails with a reason.
            Ok(Ok(Either::Right(stream)))
                if check_resumed(stream.get_ref().1, UnixTime::now()).is_err() =>
            {
                self.stats.handshakes_failed.fetch_add(1, Ordering::Relaxed);
                None
            }
            Ok(Ok(stream)) => Some(stream),
            // A health check only connects, and a bot that stops may be in a handshake.
            Ok(Err(error)) if !is_of_tls(&error) => {
                debug!(%peer, %error, "a client disconnected during the TLS handshake");
                None
            }
            Ok(Err(error)) => {
                self.stats.handshakes_failed.fetch_add(1, Ordering::Relaxed);
                let why = why_refused(&error);
                if let Some(why) = why {
                    self.stats.refused.record(peer.ip(), why);
                }
                self.log_refusal(&error, why.filter(|_| tls.shared.is_some()), peer);
                None
            }
            Err(_) => {
                self.stats.handshakes_late.fetch_add(1, Ordering::Relaxed);
                None
            }
        }
    }

    /// `shared` is the reason of the refusal, on a port with shared TLS.
    fn log_refusal(&self, error: &io::Error, shared: Option<RefusedFor>, peer: SocketAddr) {
        match self.refused.allows() {
            Some(left_out) if shared == Some(RefusedFor::TokenWrong) => {
                warn!(
                    %peer, left_out,
                    "refused a peer with a different mesh token; use the same token on both"
                );
            }
            Some(left_out) if shared == Some(RefusedFor::Plain) => {
                warn!(
                    %peer, left_out,
                    "refused a plaintext client; if it's a bot, it needs --tls shared"
                );
            }
            Some(left_out) if shared.is_none() && presents_nothing(error) => warn!(
                %peer,
                left_out,
                "refused a client without a certificate; to admit such clients, including old (Go) \
                 bots, set --client-auth optional"
            ),
            Some(left_out) => {
                warn!(%peer, %error, left_out, "refused a client: the TLS handshake failed");
            }
            None => debug!(%peer, %error, "a TLS handshake failed"),
        }
    }

    /// Serves a connection after its handshake. With shared TLS, it ends when its token is removed.
    async fn serve_shaken(&self, stream: Channel, peer: SocketAddr, tls: Tls) {
        let certificate = match &stream {
            Either::Left(plain) if self.has_browsers && !is_on_this_host(peer, plain.stream()) => {
                return self
                    .serve_connection(stream, peer, Proof::Unencrypted, Seen::Nothing)
                    .await;
            }
            Either::Left(_) => None,
            Either::Right(stream) => stream.get_ref().1.peer_certificates().and_then(<[_]>::first),
        };
        let (proof, member) = match (certificate, tls.shared) {
            (None, _) => (Proof::None, None),
            (Some(certificate), Some(shared)) => {
                (Proof::Token, Some((shared, certificate.clone())))
            }
            (Some(certificate), None) => {
                // Parsing cannot fail: the handshake has verified this certificate.
                let names = Facts::of(certificate).map(|facts| facts.names).unwrap_or_default();
                (Proof::Names(names), None)
            }
        };
        let is_revoked = async {
            let ((live, set), certificate) = member?;
            revoked(&live, set, &certificate).await;
            Some(())
        };
        tokio::select! {
            biased;
            Some(()) = is_revoked => debug!(%peer, "closing a connection: its mesh token was removed"),
            () = self.serve_connection(stream, peer, proof, Seen::Nothing) => {}
        }
    }

    /// Answers requests that the shortcut supports, and passes everything else to HTTP.
    async fn serve_connection(&self, stream: Channel, peer: SocketAddr, proof: Proof, seen: Seen) {
        // When the first request has to be complete.
        let due = Instant::now() + self.limits.header_time;
        let shortcut = self.shortcut.as_ref();
        let client = (peer, matches!(proof, Proof::Token));
        let begun = begin(stream, client, seen, shortcut, due, &self.stats.idle, &self.stop).await;
        let Some((stream, read)) = begun else { return };
        if let Some((preface, takeover)) = &self.takeover
            && let Some(request) = read.strip_prefix(*preface).map(<[u8]>::to_vec)
        {
            let names = if let Proof::Names(names) = proof { Some(names) } else { None };
            let taken = Taken { channel: stream, request, peer, names, is_token_proven: client.1 };
            self.stop.run_until_cancelled(takeover(taken)).await;
        } else {
            // The builder reads the first bytes before HTTP/2 writes. From then on, HTTP/2 flushes
            // whenever it is woken, as [`HttpStream`] requires.
            let stream = HttpStream::after(read, stream, self.limits.coalesced_bytes_max);
            // Boxed: most connections only use the shortcut, and do not need this memory.
            Box::pin(self.serve_http(stream, due, peer, proof)).await;
        }
    }

    async fn serve_http(
        &self,
        stream: HttpStream<Channel>,
        due: Instant,
        peer: SocketAddr,
        proof: Proof,
    ) {
        // When the latest request arrived, or the client last accepted a part of a response.
        let active = Arc::new(Mutex::new(None));
        let latest = Arc::clone(&active);
        let gone = CancellationToken::new();
        let (given_up, unread) = (gone.clone(), Arc::clone(&self.unread));
        let service = Arc::clone(&self.service);
        let stamped = hyper::service::service_fn(move |mut request: Accepted| {
            *crate::lock(&latest) = Some(Instant::now());
            request.extensions_mut().insert(Peer(peer));
            match &proof {
                Proof::None => {}
                Proof::Unencrypted => _ = request.extensions_mut().insert(Unencrypted),
                Proof::Names(names) => _ = request.extensions_mut().insert(names.clone()),
                Proof::Token => _ = request.extensions_mut().insert(TokenProven),
            }
            let in_pieces = request.version() == hyper::Version::HTTP_2;
            let (answer, unread, gone, latest) =
                (service(request), Arc::clone(&unread), given_up.clone(), Arc::clone(&latest));
            async move {
                let answer = answer.await;
                let watched = answer.map(|body| unread.watched(body, in_pieces, &gone, &latest));
                Ok::<_, Infallible>(watched)
            }
        });
        let connection = self.builder.serve_connection(TokioIo::new(stream), stamped);
        let mut connection = std::pin::pin!(connection);
        // The header timeout does not cover the time to the first bytes, because the detection of
        // HTTP/1 or HTTP/2 has no timeout.
        let silence = tokio::time::sleep_until(due);
        let mut silence = std::pin::pin!(silence);
        let mut closing = false;
        loop {
            tokio::select! {
                ended = connection.as_mut() => {
                    if let Err(error) = ended {
                        debug!(%peer, error = %error, "a connection ended");
                    }
                    return;
                }
                () = gone.cancelled() => {
                    debug!(%peer, "the client did not read a response");
                    return;
                }
                () = silence.as_mut() => {
                    if closing {
                        // The time for open requests is over.
                        return;
                    }
                    let until = crate::lock(&active).map(|latest| latest + self.limits.idle_time);
                    if let Some(until) = until.filter(|until| *until > Instant::now()) {
                        // One wake-up checks many connections.
                        silence.as_mut().reset(aligned(until, self.limits.idle_time / IDLE_POLLS));
                        continue;
                    }
                    self.stats.idle.fetch_add(1, Ordering::Relaxed);
                    if until.is_none() {
                        return;
                    }
                    // Let a response that is still under way finish.
                    closing = true;
                    silence.as_mut().reset(Instant::now() + self.limits.write_timeout);
                    connection.as_mut().graceful_shutdown();
                }
                () = self.stop.cancelled(), if !closing => {
                    closing = true;
                    silence.as_mut().reset(Instant::now() + self.limits.write_timeout);
                    connection.as_mut().graceful_shutdown();
                }
            }
        }
    }
}
