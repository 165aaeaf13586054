//! The service of the mesh port. It answers probes and requests for the details of a pair itself,
//! and forwards all other requests to the driver.

use std::net::IpAddr;
use std::os::fd::BorrowedFd;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use buffa::Message as _;
use bytes::Bytes;
use canary_core::limits::Rate;
use canary_core::{
    Client, Instance, JoinAnswer, MemberView, RefusedFor, Request, Response, Snapshot,
};
use canary_net::arrival::Arrival;
use canary_net::tls::PeerNames;
use canary_net::token::Verdict;
use canary_net::{Guard, IpNet, LogThrottle, Peer, Quota, Rates, RefusedClients, TokenProven};
use canary_rpc::client::{EMPTY_MESSAGE, framed};
use canary_rpc::{
    AnswerFuture, Call, Calls, ConnectError, ErrorCode, HEALTH_SERVICE, Health, Method,
    RequestContext, Service,
};
use tokio::sync::{mpsc, oneshot, watch};

use super::old_bots::{self, OldBotCalls};
use super::{MESSAGE_BYTES_MAX, detail, pb, wire};
use crate::channels::Identity;
use crate::clock;
use crate::history::Historian;
use crate::impostor::Impostor;
use crate::transport::probe_codec;
use crate::transport::traffic::{Direction, Kind, Traffic};

/// Most memory for the decoded elements of one message, in bytes. Entries of a few bytes become
/// structs.
const ELEMENT_MEMORY_MAX: usize = 8 * MESSAGE_BYTES_MAX;
/// How long the driver may take for an answer. It may have to identify a joining bot twice, and to
/// wait for the scheduler.
const ANSWER_TIME: Duration = Duration::from_secs(5);

/// HTTP status codes that count as refused: the request was malformed, too long or not supported.
const REFUSING_HTTP: [u16; 6] = [400, 404, 405, 413, 415, 429];
/// The corresponding codes of gRPC.
const REFUSING_GRPC: [ErrorCode; 3] =
    [ErrorCode::InvalidArgument, ErrorCode::ResourceExhausted, ErrorCode::Unimplemented];

/// Limit of failed joins per client. Each join makes a bot connect to an address. Successful joins
/// do not count.
const JOINS_FAILING: Rate = Rate { per_second: 2.0, burst: 64.0 };
/// Most bytes of messages under way, in total and per address. That is room for fourteen messages
/// of the maximum length, and for three. Most messages have a few hundred bytes.
const BYTES_UNDER_WAY: (usize, usize) = (8 << 20, 2 << 20);
/// Largest request to join in bytes: a name, a target and labels.
const JOIN_BYTES_MAX: usize = 16 * 1024;
/// Largest request in bytes of methods with few or no parameters.
pub(super) const SHORT_REQUEST_BYTES_MAX: usize = 1024;
/// The driver is stuck if its latest snapshot is older than this. It publishes one at least every
/// second.
const STUCK_AFTER: Duration = Duration::from_secs(10);

/// A peer's request that waits for the driver.
#[derive(Debug)]
pub(crate) struct IncomingRequest {
    pub(crate) request: Request,
    /// The names in the certificate of the peer, if it presented one.
    pub(crate) names: Option<PeerNames>,
    pub(crate) reply: oneshot::Sender<Result<Response, Impostor>>,
}

/// Answers `mesh.v2`.
#[derive(Debug)]
pub(crate) struct MeshService {
    me: watch::Receiver<Identity>,
    snapshot: watch::Receiver<Arc<Snapshot>>,
    driver: mpsc::Sender<IncomingRequest>,
    traffic: Arc<Traffic>,
    /// Limits failed joins per client.
    joins: Rates,
    /// Limits the bytes of messages under way.
    pub(crate) quota: Arc<Quota>,
    proxies: Arc<[IpNet]>,
    /// Clients that this bot refuses. It may have to report them to the mesh.
    clients: Arc<RefusedClients>,
    counters: Counters,
    /// Answers requests about the past. Empty if this bot records nothing.
    historian: OnceLock<Arc<dyn Historian>>,
}

/// The counters behind [`Refused`].
#[derive(Debug, Default)]
struct Counters {
    unreadable: AtomicU64,
    busy: AtomicU64,
    tokenless: AtomicU64,
    impostors: AtomicU64,
    joins_limited: AtomicU64,
    overdrawn: AtomicU64,
}

/// Numbers of refused requests, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Refused {
    /// Messages that could not be decoded.
    pub(crate) unreadable: u64,
    /// Requests that arrived while the driver was overloaded.
    pub(crate) busy: u64,
    /// Requests without a valid token.
    pub(crate) tokenless: u64,
    /// Requests of peers that claimed to be another node than their certificate names.
    pub(crate) impostors: u64,
    /// Joins that have to be repeated later, because too many from the same address had failed.
    pub(crate) joins_limited: u64,
    /// Messages that have to be repeated later, because too many bytes were under way.
    pub(crate) overdrawn: u64,
}

impl MeshService {
    pub(crate) fn new(
        me: watch::Receiver<Identity>,
        snapshot: watch::Receiver<Arc<Snapshot>>,
        driver: mpsc::Sender<IncomingRequest>,
        traffic: Arc<Traffic>,
        proxies: Arc<[IpNet]>,
        clients: Arc<RefusedClients>,
    ) -> Arc<Self> {
        Arc::new(Self {
            me,
            snapshot,
            driver,
            traffic,
            joins: Rates::new(JOINS_FAILING),
            quota: Quota::new(BYTES_UNDER_WAY.0, BYTES_UNDER_WAY.1, Arc::clone(&proxies)),
            proxies,
            clients,
            counters: Counters::default(),
            historian: OnceLock::new(),
        })
    }

    /// Largest body of a request to this path, in bytes.
    pub(crate) fn body_max(path: &str) -> usize {
        match path {
            "/mesh.v2.MeshService/Exchange" => MESSAGE_BYTES_MAX + 5,
            "/mesh.v2.MeshService/Join" => JOIN_BYTES_MAX,
            old_bots::PUSH_PATH => old_bots::MESSAGE_BYTES_MAX + 5,
            HEALTH_CHECK => SHORT_REQUEST_BYTES_MAX,
            path if path.starts_with("/mesh.v2.") => SHORT_REQUEST_BYTES_MAX,
            _ => old_bots::SHORT_BYTES_MAX,
        }
    }

    /// Counts a message that exceeded the limit of bytes under way.
    pub(crate) fn count_overdrawn(&self) {
        self.counters.overdrawn.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a request that did not arrive in time or was too long.
    pub(crate) fn count_unread(&self) {
        self.counters.unreadable.fetch_add(1, Ordering::Relaxed);
    }

    /// The numbers of refused requests so far.
    pub(crate) fn refused(&self) -> Refused {
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Refused {
            unreadable: count(&self.counters.unreadable),
            busy: count(&self.counters.busy),
            tokenless: count(&self.counters.tokenless),
            impostors: count(&self.counters.impostors),
            joins_limited: count(&self.counters.joins_limited),
            overdrawn: count(&self.counters.overdrawn),
        }
    }

    /// Refuses requests that are compressed, in JSON or without a valid mesh token, and health
    /// watches. `None` if the request may pass. Health checks need no token, because a load
    /// balancer has none.
    pub(crate) fn refuse_early<B, A: Default>(
        &self,
        guard: &Guard,
        request: &http::Request<B>,
    ) -> Option<http::Response<A>> {
        let tokens = guard.tokens.get();
        let headers = request.headers();
        let kind = headers.get(http::header::CONTENT_TYPE);
        let packed = |name| {
            headers.get(name).is_some_and(|coding: &http::HeaderValue| {
                !coding.as_bytes().eq_ignore_ascii_case(b"identity")
            })
        };
        // Decompressing a message can cost far more than sending it, and no bot compresses its
        // messages. A watch is refused because it never ends.
        if packed("grpc-encoding")
            || packed("content-encoding")
            || packed("connect-content-encoding")
            || request.uri().path() == HEALTH_WATCH
        {
            self.counters.unreadable.fetch_add(1, Ordering::Relaxed);
            return Some(unimplemented(headers));
        }
        // A few bytes of JSON can become large structures, and no bot sends JSON.
        if kind.is_some_and(|kind| {
            kind.as_bytes().windows(4).any(|part| part.eq_ignore_ascii_case(b"json"))
        }) {
            self.counters.unreadable.fetch_add(1, Ordering::Relaxed);
            let mut response = http::Response::new(A::default());
            *response.status_mut() = http::StatusCode::UNSUPPORTED_MEDIA_TYPE;
            return Some(response);
        }
        let is_proven = request.extensions().get::<TokenProven>().is_some();
        if is_proven || tokens.is_empty() || request.uri().path() == HEALTH_CHECK {
            return None;
        }
        let why = match tokens.judge(request.headers().get(http::header::AUTHORIZATION)) {
            Verdict::Valid => return None,
            Verdict::Missing => RefusedFor::TokenMissing,
            Verdict::Invalid => RefusedFor::TokenWrong,
        };
        // Only bots send requests to join. Requests of browsers and health checks are not reported.
        if JOIN_PATHS.contains(&request.uri().path()) {
            self.record_refused(request.extensions().get(), why);
        }
        self.counters.tokenless.fetch_add(1, Ordering::Relaxed);
        static TOKENLESS: [LogThrottle; 2] = [LogThrottle::new(), LogThrottle::new()];
        let is_old_bot = request.uri().path().starts_with("/mesh.v1.");
        if let Some(left_out) = TOKENLESS[usize::from(is_old_bot)].allows() {
            let peer = request.extensions().get::<Peer>().map(|peer| peer.0.ip().to_string());
            let what = match is_old_bot {
                true => "an old (Go) bot stays outside: it cannot present a mesh token",
                false => "refused a peer: its mesh token is missing or wrong; give both the same",
            };
            tracing::warn!(peer, left_out, "{what}");
        }
        if request.extensions().get::<Peer>().is_some_and(|peer| !guard.failures.note(peer.0.ip()))
        {
            return Some(too_many(headers, ErrorCode::Unauthenticated));
        }
        let why = Some("the mesh token is missing or wrong");
        Some(refusal(headers, http::StatusCode::UNAUTHORIZED, ErrorCode::Unauthenticated, why))
    }

    /// The response to a request that exceeds the capacity of this port.
    pub(crate) fn busy<B, A: Default>(&self, request: &http::Request<B>) -> http::Response<A> {
        self.counters.busy.fetch_add(1, Ordering::Relaxed);
        later(request.headers())
    }

    /// Counts a response if it refuses a request. The RPC library refuses some requests itself, so
    /// that no handler sees them.
    pub(crate) fn record<B>(&self, answer: &http::Response<B>) {
        let code = answer
            .headers()
            .get("grpc-status")
            .and_then(|code| ErrorCode::from_grpc_code(code.to_str().ok()?.parse().ok()?));
        // Responses with Retry-After are already counted as `busy`.
        let busy = answer.headers().contains_key(http::header::RETRY_AFTER);
        if !busy
            && (REFUSING_HTTP.contains(&answer.status().as_u16())
                || code.is_some_and(|code| REFUSING_GRPC.contains(&code)))
        {
            self.counters.unreadable.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns the answer to a fast probe. `arrival` is when the probe arrived, and `socket` is its
    /// connection.
    pub(super) fn probed(&self, arrival: Arrival, socket: BorrowedFd<'_>) -> Option<Vec<u8>> {
        let answer = wire::fast_probe_response(&self.me.borrow().me, arrival, socket);
        let body = framed(&answer);
        let encoded = probe_codec::encode_response(&body, arrival.elapsed())?;
        self.count(Kind::Probe, 0, body.len() - EMPTY_MESSAGE.len());
        Some(encoded)
    }

    fn record_refused(&self, peer: Option<&Peer>, why: RefusedFor) {
        if let Some(peer) = peer {
            self.clients.record(peer.0.ip(), why);
        }
    }

    pub(super) async fn ask_driver(
        &self,
        ctx: &RequestContext,
        request: Request,
    ) -> Result<Response, ConnectError> {
        let (reply, answer) = oneshot::channel();
        let names = ctx.extensions().get::<PeerNames>().cloned();
        self.driver.try_send(IncomingRequest { request, names, reply }).map_err(|_| {
            self.counters.busy.fetch_add(1, Ordering::Relaxed);
            let later = http::HeaderMap::from_iter([(
                http::header::RETRY_AFTER,
                http::HeaderValue::from_static("1"),
            )]);
            ConnectError::new(ErrorCode::ResourceExhausted, "too many requests; come again later")
                .with_headers(later)
        })?;
        match tokio::time::timeout(ANSWER_TIME, answer).await {
            Ok(Ok(Ok(response))) => Ok(response),
            Ok(Ok(Err(impostor))) => Err(self.refuse(ctx, &impostor)),
            Ok(Err(_)) => Err(ConnectError::new(ErrorCode::Unavailable, "the bot is leaving")),
            Err(_) => Err(ConnectError::new(ErrorCode::DeadlineExceeded, "no answer in time")),
        }
    }

    fn refuse(&self, ctx: &RequestContext, impostor: &Impostor) -> ConnectError {
        self.counters.impostors.fetch_add(1, Ordering::Relaxed);
        self.record_refused(ctx.extensions().get(), RefusedFor::Impostor);
        static IMPOSTORS: LogThrottle = LogThrottle::new();
        if let Some(left_out) = IMPOSTORS.allows() {
            let peer = ctx.extensions().get::<Peer>().map(|peer| peer.0.ip().to_string());
            tracing::warn!(peer, %impostor, left_out, "refused a peer that speaks as another node than its certificate names");
        }
        ConnectError::new(ErrorCode::PermissionDenied, impostor.to_string())
    }

    /// Checks that `instance` is a member, and that the certificate of the caller belongs to it.
    fn member(
        &self,
        ctx: &RequestContext,
        snapshot: &Snapshot,
        instance: Instance,
    ) -> Result<(), ConnectError> {
        let is_trusted = |member: &MemberView| member.proven || !snapshot.dials(&member.record);
        let is_caller =
            |member: &&MemberView| member.record.instance == instance && is_trusted(member);
        let Some(member) = snapshot.members.iter().find(is_caller) else {
            return Err(ConnectError::new(ErrorCode::PermissionDenied, "join first"));
        };
        match ctx.extensions().get::<PeerNames>() {
            Some(names) => Impostor::unless(names, &member.record)
                .map_err(|impostor| self.refuse(ctx, &impostor)),
            None => Ok(()),
        }
    }

    fn count(&self, kind: Kind, received: usize, sent: usize) {
        self.traffic.count(kind, Direction::In, received);
        self.traffic.count(kind, Direction::Out, sent);
    }
}

/// The methods that only a joining bot calls: of `mesh.v2`, and of the Go program's.
const JOIN_PATHS: [&str; 2] = ["/mesh.v2.MeshService/Join", "/mesh.v1.MeshService/JoinMesh"];

/// The method that load balancers call.
const HEALTH_CHECK: &str = "/grpc.health.v1.Health/Check";
/// A stream that a client can keep open forever.
const HEALTH_WATCH: &str = "/grpc.health.v1.Health/Watch";

/// The response to a request that this port does not support.
fn unimplemented<A: Default>(asked: &http::HeaderMap) -> http::Response<A> {
    let status = http::StatusCode::UNSUPPORTED_MEDIA_TYPE;
    let mut response: http::Response<A> = refusal(asked, status, ErrorCode::Unimplemented, None);
    if response.status() != status {
        let identity = http::HeaderValue::from_static("identity");
        response.headers_mut().insert("grpc-accept-encoding", identity);
    }
    response
}

/// The response that asks a client to try again later.
pub(super) fn later<A: Default>(asked: &http::HeaderMap) -> http::Response<A> {
    too_many(asked, ErrorCode::ResourceExhausted)
}

/// The response to a request that exceeds a limit. gRPC clients receive the code.
fn too_many<A: Default>(asked: &http::HeaderMap, code: ErrorCode) -> http::Response<A> {
    let mut response = refusal(asked, http::StatusCode::TOO_MANY_REQUESTS, code, None);
    response.headers_mut().insert(http::header::RETRY_AFTER, http::HeaderValue::from_static("1"));
    response
}

/// The response to a request that did not arrive or was not answered in time.
pub(super) fn late<A: Default>(asked: &http::HeaderMap) -> http::Response<A> {
    refusal(asked, http::StatusCode::REQUEST_TIMEOUT, ErrorCode::DeadlineExceeded, None)
}

/// The response to a message that is too long.
pub(super) fn long<A: Default>(asked: &http::HeaderMap) -> http::Response<A> {
    let why = Some("the message is too long");
    refusal(asked, http::StatusCode::PAYLOAD_TOO_LARGE, ErrorCode::ResourceExhausted, why)
}

/// An empty response that refuses a request with these headers. A gRPC client receives the gRPC
/// code and message, every other client the HTTP status.
fn refusal<A: Default>(
    asked: &http::HeaderMap,
    status: http::StatusCode,
    code: ErrorCode,
    message: Option<&'static str>,
) -> http::Response<A> {
    let mut response = http::Response::new(A::default());
    match canary_net::refused_call(asked, code.grpc_code(), message) {
        Some(headers) => *response.headers_mut() = headers,
        None => *response.status_mut() = status,
    }
    response
}

pub(crate) fn malformed(why: impl std::fmt::Display) -> ConnectError {
    ConnectError::new(ErrorCode::InvalidArgument, format!("the message is malformed: {why}"))
}

pub(super) fn unexpected() -> ConnectError {
    ConnectError::new(ErrorCode::Internal, "the answer does not fit the request")
}

/// The methods of `mesh.v2`.
const METHODS: &[Method] = &[
    method("Probe"),
    method("Identify"),
    method("Join"),
    method("Exchange"),
    method("IndirectProbe"),
    method("Describe"),
    method("Recall"),
    method("Mark"),
    method("Trace"),
];

const fn method(name: &'static str) -> Method {
    Method { name, bytes_max: MESSAGE_BYTES_MAX, memory_max: ELEMENT_MEMORY_MAX }
}

impl Calls for MeshService {
    fn answer(self: Arc<Self>, call: Call) -> AnswerFuture {
        Box::pin(async move {
            let received = call.bytes()?.len();
            let (kind, answer) = match call.method {
                "Probe" => {
                    call.check()?;
                    (Kind::Probe, wire::probe_response(&self.me.borrow().me).encode_to_bytes())
                }
                "Identify" => {
                    call.check()?;
                    (Kind::Identify, wire::node(&self.me.borrow().introduction).encode_to_bytes())
                }
                "Join" => (Kind::Join, self.join(&call).await?),
                "Exchange" => (Kind::Exchange, self.exchange(&call).await?),
                "IndirectProbe" => (Kind::IndirectProbe, self.indirect_probe(&call).await?),
                "Recall" => (Kind::History, self.recall(&call).await?),
                "Mark" => (Kind::History, self.mark(&call)?),
                "Trace" => (Kind::Route, self.trace(&call).await?),
                _ => (Kind::Describe, self.describe(&call)?),
            };
            self.count(kind, received, answer.len());
            Ok(answer)
        })
    }
}

impl MeshService {
    async fn join(&self, call: &Call) -> Result<Bytes, ConnectError> {
        let request: pb::JoinRequest = call.request()?;
        let node = request.node.into_option().ok_or_else(|| malformed("the node is missing"))?;
        let record = wire::record(node).map_err(malformed)?;
        if canary_old_bots::is_old_bot(&record) {
            return Err(malformed("an old (Go) bot does not speak this protocol"));
        }
        // A member can send this request, too, for example if this bot cannot reach its target.
        let is_member = |member: &MemberView| member.status.is_present();
        let is_member = self.snapshot.borrow().member(&record.name).is_some_and(is_member);
        let peer = call.context.extensions().get::<Peer>().copied();
        let address = peer.map(|peer| peer.0.ip().to_canonical());
        let client = address
            .filter(|address| !self.proxies.iter().any(|proxy| proxy.contains(address)))
            .map(Client::of);
        let target = record.target.clone();
        let answer = if client.is_none_or(|client| self.joins.take(client)) {
            let request = Request::Join(record);
            let Response::Join(answer) = self.ask_driver(&call.context, request).await? else {
                return Err(unexpected());
            };
            answer
        } else {
            self.counters.joins_limited.fetch_add(1, Ordering::Relaxed);
            JoinAnswer::Busy
        };
        match (&answer, &peer) {
            // Other hosts may share the address, and still be refused.
            (JoinAnswer::Admitted(_), Some(peer)) if !is_member => {
                self.clients.forget(peer.0.ip());
            }
            // At the same address, it's the same host after a crash.
            (JoinAnswer::NameTaken(holder), _) if holder.target != target => {
                self.record_refused(peer.as_ref(), canary_core::name_taken(&holder.name));
            }
            (JoinAnswer::OtherMesh(_), _) => {
                self.record_refused(peer.as_ref(), RefusedFor::OtherMesh);
            }
            (JoinAnswer::Unreachable(_), _) if !is_member => {
                self.record_refused(peer.as_ref(), RefusedFor::Unreachable);
            }
            _ => {}
        }
        if let Some(client) = client
            && matches!(
                answer,
                JoinAnswer::Admitted(_) | JoinAnswer::Yourself | JoinAnswer::Outdated(_)
            )
        {
            self.joins.refund(&client);
        }
        Ok(wire::join_response(&answer).encode_to_bytes())
    }

    async fn exchange(&self, call: &Call) -> Result<Bytes, ConnectError> {
        let request: pb::ExchangeRequest = call.request()?;
        let gossip =
            request.gossip.into_option().ok_or_else(|| malformed("the gossip is missing"))?;
        let request = Request::Exchange(Box::new(wire::exchange(gossip)));
        let response = self.ask_driver(&call.context, request).await?;
        let mut response = wire::exchange_response(&response).ok_or_else(unexpected)?;
        response.caller = self.caller(call).map(|caller| caller.to_string()).unwrap_or_default();
        Ok(response.encode_to_bytes())
    }

    /// The address of a caller. That of a proxy says nothing about it.
    fn caller(&self, call: &Call) -> Option<IpAddr> {
        let address = call.context.extensions().get::<Peer>()?.0.ip().to_canonical();
        let is_proxy = self.proxies.iter().any(|proxy| proxy.contains(&address));
        (!is_proxy).then_some(address)
    }

    async fn indirect_probe(&self, call: &Call) -> Result<Bytes, ConnectError> {
        let request: pb::IndirectProbeRequest = call.request()?;
        let request = Request::IndirectProbe(Instance(request.instance));
        let Response::IndirectProbe(answer) = self.ask_driver(&call.context, request).await? else {
            return Err(unexpected());
        };
        Ok(wire::indirect_probe_response(answer).encode_to_bytes())
    }

    /// Checks that a member sent a request.
    pub(super) fn sent_by_member(
        &self,
        context: &RequestContext,
        from: u64,
    ) -> Result<(), ConnectError> {
        let snapshot = Arc::clone(&self.snapshot.borrow());
        self.member(context, &snapshot, Instance(from))
    }

    /// Checks that a member sent a request, and that it means this bot.
    pub(super) fn asked_by_member(
        &self,
        context: &RequestContext,
        from: u64,
        to: u64,
    ) -> Result<Arc<Snapshot>, ConnectError> {
        let snapshot = Arc::clone(&self.snapshot.borrow());
        self.member(context, &snapshot, Instance(from))?;
        if to != snapshot.me.instance.0 {
            let why = "another node answers here";
            return Err(ConnectError::new(ErrorCode::FailedPrecondition, why));
        }
        Ok(snapshot)
    }

    /// Sets the history that answers other bots. Only the first call has an effect.
    pub(crate) fn answer_from(&self, historian: Arc<dyn Historian>) {
        let _ = self.historian.set(historian);
    }

    /// A bot without a history answers like a release that has none.
    pub(super) fn historian(&self) -> Result<&Arc<dyn Historian>, ConnectError> {
        let none = || ConnectError::new(ErrorCode::Unimplemented, "this bot records no history");
        self.historian.get().ok_or_else(none)
    }

    fn describe(&self, call: &Call) -> Result<Bytes, ConnectError> {
        let request: pb::DescribeRequest = call.request()?;
        let snapshot = self.asked_by_member(&call.context, request.from, request.to)?;
        let target: canary_core::NodeName = request.target.parse().map_err(malformed)?;
        let unknown =
            || ConnectError::new(ErrorCode::NotFound, "this node does not know the target");
        let pair = &snapshot.member(&target).ok_or_else(unknown)?.pair;
        Ok(detail::pack(&pair.detail(snapshot.now.time)).encode_to_bytes())
    }
}

/// The protocols of the mesh port. Reflection describes both to clients, even if the Go program's
/// is off.
const PROTOCOLS: &[&str] = &["mesh.v1.MeshService", "mesh.v2.MeshService"];

/// All services of the mesh port. The health check reports a protocol as serving while this bot
/// supports it and the driver runs.
pub(super) fn services(
    service: Arc<MeshService>,
    old_bots: Option<Arc<dyn OldBotCalls>>,
) -> Service {
    let (snapshot, hosts_old_bots) = (service.snapshot.clone(), old_bots.is_some());
    let health = Health::new(Box::new(move |service| {
        let is_known = service.is_empty() || PROTOCOLS.contains(&service);
        let is_spoken = hosts_old_bots || service != PROTOCOLS[0];
        let age = clock::now().time.since(snapshot.borrow().now.time);
        is_known.then_some(is_spoken && age < STUCK_AFTER)
    }));
    let mut services: Vec<(_, _, Arc<dyn Calls>)> =
        vec![(PROTOCOLS[1], METHODS, service), (HEALTH_SERVICE, Health::METHODS, health)];
    if let Some(old_bots) = old_bots {
        services.push((PROTOCOLS[0], old_bots.methods(), old_bots));
    }
    Service::new(services, PROTOCOLS)
}
