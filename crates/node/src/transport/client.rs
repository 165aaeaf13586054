//! Calls to peers over one warm connection each.

use std::collections::HashMap;
use std::future::Future;
use std::io::ErrorKind;
use std::net::{IpAddr, UdpSocket};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::{Duration, Instant};

use buffa::Message;
use bytes::Bytes;
use canary_core::limits::CONNECT_TIMEOUT;
use canary_core::{
    CallError, Detail, Failure, FailureDetail, Instance, NodeName, Record, Request, Response,
    Snapshot, Target,
};
use canary_net::tls::Set;
use canary_net::{COALESCED_BYTES_MAX, FirstError, Guard, HttpStream, Live, Tokens};
use canary_old_bots::Unanswered;
use canary_rpc::ErrorCode;
use canary_rpc::client::{self, Caller, Head, framed};
use http::StatusCode;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{MESSAGE_BYTES_MAX, detail, pb, wire};
use crate::connect::failure::{ErrorSource, connect_error_source, error_source, first_failure};
use crate::connect::meter::{Meter, Metered};
use crate::connect::resolve::{LookupError, Resolver};
use crate::connect::{LatestFlow, SMALL_SEGMENT, connect_with, tls};
use crate::transport::traffic::{Direction, Kind, Traffic};

/// Most warm connections. At this limit, the one that was idle for longest is closed first.
const LINKS_MAX: usize = 512;
/// A connection without a call for this long is closed. In a large mesh, partners change all the
/// time.
const IDLE_MAX: Duration = Duration::from_secs(50);
/// How long an unused connection may take to close: it notifies its peer first.
const CLOSE_TIME: Duration = Duration::from_secs(1);
/// How long a call waits for a name that was never resolved. This is shorter than the timeout of
/// any call, so that the call can report the reason.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(1200);
/// How long a TLS handshake that hung is remembered: longer than the pause between two joins.
const HUNG_KEPT: Duration = Duration::from_secs(300);

/// A connection to a peer. Clones share it. It closes when the last clone is dropped.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    caller: Caller,
    tokens: Live<Tokens>,
    /// The TLS settings with which the connection was made.
    tls: Weak<Set>,
    scheme: &'static str,
    since: Instant,
    first_error: FirstError,
    driver: Arc<Driver>,
}

/// The task that moves the bytes of a connection.
#[derive(Debug)]
struct Driver {
    task: JoinHandle<()>,
    /// When it is dropped, the connection closes within [`CLOSE_TIME`].
    _open: DropGuard,
}

impl Link {
    /// Whether further calls may use it. Newer TLS settings may no longer trust the peer.
    fn is_usable(&self, current: &Arc<Set>) -> bool {
        !self.driver.task.is_finished() && self.tls.as_ptr() == Arc::as_ptr(current)
    }

    /// Calls a method of a peer with a [`framed`] message.
    pub(super) async fn call(
        &self,
        target: &Target,
        path: &str,
        message: Bytes,
    ) -> Result<Bytes, client::CallError> {
        let head = Head {
            uri: format!("{}://{target}{path}", self.scheme),
            token: self.tokens.get().header(),
            answer_max: MESSAGE_BYTES_MAX,
        };
        self.caller.call(head, message).await
    }
}

fn late(target: &Target, timeout: Duration) -> CallError {
    let detail = format!("{target} did not respond within {timeout:?}");
    CallError { failure: Failure::Timeout, detail }
}

/// Decodes an answer.
fn read<M: Message>(answer: &[u8]) -> Result<M, wire::Malformed> {
    M::decode_from_slice(answer).map_err(|error| error.to_string())
}

/// Warm connections by target.
#[derive(Debug)]
pub(crate) struct Links {
    resolver: Resolver,
    untrusted: Resolver,
    guard: Guard,
    traffic: Arc<Traffic>,
    snapshot: watch::Receiver<Arc<Snapshot>>,
    links: Mutex<HashMap<Target, (Link, Instant)>>,
    /// The start of each unfinished TLS handshake. Its certificates may be lost as large packets.
    hung: Mutex<HashMap<Target, Instant>>,
    malformed: AtomicU64,
    /// The first report counts, so that a site with several uplinks has one address.
    nat_address: OnceLock<IpAddr>,
}

impl Links {
    pub(crate) fn new(
        resolver: Resolver,
        guard: Guard,
        traffic: Arc<Traffic>,
        snapshot: watch::Receiver<Arc<Snapshot>>,
    ) -> Self {
        let untrusted = resolver.for_untrusted();
        Self {
            resolver,
            untrusted,
            guard,
            traffic,
            snapshot,
            links: Mutex::default(),
            hung: Mutex::default(),
            malformed: AtomicU64::new(0),
            nat_address: OnceLock::new(),
        }
    }

    /// The resolver for targets that peers claim, and at which no node has answered.
    pub(crate) fn untrusted(&self) -> &Resolver {
        &self.untrusted
    }

    /// How often the last good addresses of a name were used because it could not be resolved.
    pub(crate) fn stale_lookups(&self) -> u64 {
        self.resolver.stale()
    }

    /// How long names have not been resolved. `None` if the latest look-up was answered.
    pub(crate) fn unresolved(&self) -> Option<Duration> {
        self.resolver.unresolved()
    }

    /// Number of answers that could not be decoded.
    pub(crate) fn malformed(&self) -> u64 {
        self.malformed.load(Ordering::Relaxed)
    }

    /// Waits for the answer of a peer. The `timeout` covers everything from the connection attempt
    /// to the answer.
    pub(crate) async fn within(
        &self,
        target: &Target,
        timeout: Duration,
        asked: impl Future<Output = Result<Response, CallError>>,
    ) -> Result<Response, CallError> {
        match tokio::time::timeout(timeout, asked).await {
            Ok(result) => result,
            Err(_) => {
                // Drop the connection to a peer that does not answer. The next call makes a new
                // one.
                self.forget(target);
                Err(late(target, timeout))
            }
        }
    }

    /// Sends a request to a peer in our own protocol.
    pub(crate) async fn ask_v2(
        &self,
        target: &Target,
        request: Request,
    ) -> Result<Response, Unanswered> {
        let link = if matches!(request, Request::Join(_)) {
            // Ask the node that answers at this address now: names move, and one address may have
            // many nodes behind it.
            self.forget(target);
            let found_as = self.resolver.found_as(target);
            let link = self
                .dial(&self.resolver, target, found_as.as_deref().unwrap_or(target.host()))
                .await?;
            if found_as.is_none() {
                self.keep(target, &link);
            }
            link
        } else if let Some(link) = self.warm(target) {
            link
        } else {
            // Not a known member: use the resolver for untrusted targets.
            let is_untrusted = matches!(request, Request::Identify) && !self.is_members(target);
            let resolver = if is_untrusted { &self.untrusted } else { &self.resolver };
            let link = self.dial(resolver, target, target.host()).await?;
            self.keep(target, &link);
            link
        };
        // Boxed: otherwise every task that waits for this future would copy its 5 KB.
        let response = match Box::pin(self.ask(&link, target, request)).await {
            Ok(response) => response,
            // The peer is alive, but overloaded.
            Err(error) if error.code() == Some(ErrorCode::ResourceExhausted) => {
                return Ok(Response::Busy);
            }
            Err(error) => {
                let unimplemented = error.code() == Some(ErrorCode::Unimplemented)
                    || matches!(error, client::CallError::Http(StatusCode::NOT_FOUND));
                let mut call = self.explain(target, &error);
                if matches!(call.failure, Failure::Reset | Failure::Protocol) {
                    call.failure = first_failure(&link.first_error).unwrap_or(call.failure);
                }
                if call.failure == Failure::Reset && link.scheme == "http" {
                    call.detail.push_str("; does it require TLS?");
                }
                return Err(Unanswered { unimplemented, call });
            }
        };
        response.map_err(|why| {
            self.malformed.fetch_add(1, Ordering::Relaxed);
            malformed(target, &why).into()
        })
    }

    /// Requests the details of the pair from `member` to `target`. `from` is this bot's own
    /// instance.
    pub(crate) async fn describe(
        &self,
        member: &Record,
        from: Instance,
        target: &NodeName,
    ) -> Result<Detail, CallError> {
        let peer = &member.target;
        let link = self.link_to(member).await?;
        let request = pb::DescribeRequest {
            from: from.0,
            to: member.instance.0,
            target: target.as_str().to_owned(),
        };
        let request = framed(&request);
        self.traffic.count(Kind::Describe, Direction::Out, message_len(&request));
        let answer = self.call(&link, peer, "/mesh.v2.MeshService/Describe", request).await?;
        self.traffic.count(Kind::Describe, Direction::In, answer.len());
        read(&answer).map(detail::read).map_err(|why| malformed(peer, &why))
    }

    /// Calls a method of a peer with a [`framed`] message.
    pub(crate) async fn call(
        &self,
        link: &Link,
        target: &Target,
        path: &str,
        message: Bytes,
    ) -> Result<Bytes, CallError> {
        link.call(target, path, message).await.map_err(|error| self.explain(target, &error))
    }

    /// Converts the error of a failed call. A connection that failed is not used again.
    pub(super) fn explain(&self, target: &Target, error: &client::CallError) -> CallError {
        let call = explain(target, error);
        if call.failure == Failure::Reset || matches!(error, client::CallError::Connection(_)) {
            self.forget(target);
        }
        call
    }

    /// The instance of this bot.
    pub(super) fn own_instance(&self) -> Instance {
        self.snapshot.borrow().me.instance
    }

    pub(super) fn count(&self, kind: Kind, direction: Direction, bytes: usize) {
        self.traffic.count(kind, direction, bytes);
    }

    /// A warm connection to a member, if the rules allow one. Otherwise its address may even lead
    /// to another host.
    pub(super) async fn link_to(&self, member: &Record) -> Result<Link, CallError> {
        if !self.snapshot.borrow().dials(member) {
            let detail = "no reachability rule lets this bot connect to it".to_owned();
            return Err(CallError { failure: Failure::Unreachable, detail });
        }
        self.member_link(&member.target).await
    }

    pub(super) fn guard(&self) -> &Guard {
        &self.guard
    }

    /// A warm connection to the target of a member.
    pub(crate) async fn member_link(&self, target: &Target) -> Result<Link, CallError> {
        if let Some(link) = self.warm(target) {
            return Ok(link);
        }
        let link = self.dial(&self.resolver, target, target.host()).await?;
        self.keep(target, &link);
        Ok(link)
    }

    async fn ask(
        &self,
        link: &Link,
        target: &Target,
        request: Request,
    ) -> Result<Result<Response, wire::Malformed>, client::CallError> {
        let (kind, method, message) = match request {
            Request::Identify => {
                (Kind::Identify, "Identify", framed(&pb::IdentifyRequest::default()))
            }
            Request::Join(record) => {
                let node = Some(wire::node(&record)).into();
                (Kind::Join, "Join", framed(&pb::JoinRequest { node }))
            }
            Request::Exchange(exchange) => {
                let gossip = Some(wire::gossip(&exchange)).into();
                let request = pb::ExchangeRequest { gossip };
                (Kind::Exchange, "Exchange", framed(&request))
            }
            Request::Route { source, target: node } => {
                return self.ask_route((link, target), source, &node).await;
            }
            Request::IndirectProbe(instance) => {
                let request = pb::IndirectProbeRequest { instance: instance.0 };
                (Kind::IndirectProbe, "IndirectProbe", framed(&request))
            }
        };
        self.traffic.count(kind, Direction::Out, message_len(&message));
        let answer = link.call(target, &format!("/mesh.v2.MeshService/{method}"), message).await?;
        self.traffic.count(kind, Direction::In, answer.len());
        Ok(match kind {
            Kind::Identify => read(&answer).and_then(wire::record).map(Response::Identify),
            Kind::Join => read(&answer).and_then(wire::join_answer).map(Response::Join),
            Kind::Exchange => {
                let response = read(&answer).inspect(|response| self.note_caller(response));
                response.and_then(wire::exchange_answer)
            }
            _ => read(&answer).map(|answer| Response::IndirectProbe(wire::answer(&answer))),
        })
    }

    /// Notes the address from which a peer got our request, if it is none of this host.
    fn note_caller(&self, response: &pb::ExchangeResponse) {
        let Ok(seen) = response.caller.parse::<IpAddr>() else { return };
        if self.nat_address.get().is_none()
            && response.caller != self.snapshot.borrow().me.target.host()
            && UdpSocket::bind((seen, 0))
                .is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
        {
            self.nat_address.get_or_init(|| seen);
        }
    }

    /// The address of the NAT of this host, once a peer has reported one.
    pub(crate) fn nat_address(&self) -> Option<IpAddr> {
        self.nat_address.get().copied()
    }

    /// Whether a member with this target has answered this bot.
    fn is_members(&self, target: &Target) -> bool {
        self.snapshot
            .borrow()
            .members
            .iter()
            .any(|member| member.proven && member.record.target == *target)
    }

    /// Whether large packets seem to be lost on the path to a target. Then new connections
    /// use small ones, so that results still arrive.
    fn loses_large(&self, target: &Target) -> bool {
        let snapshot = Arc::clone(&self.snapshot.borrow());
        let at_target = snapshot.members.iter().filter(|member| member.record.target == *target);
        at_target.filter_map(|member| member.pair.note()).any(FailureDetail::is_large_lost)
            || canary_net::lock(&self.hung).contains_key(target)
    }

    /// Runs a TLS handshake. It is remembered if the call is given up before it ends.
    async fn watch_handshake<T>(&self, target: &Target, handshake: impl Future<Output = T>) -> T {
        let is_noted = {
            let mut hung = canary_net::lock(&self.hung);
            hung.len() < LINKS_MAX
                && !hung.contains_key(target)
                && hung.insert(target.clone(), Instant::now()).is_none()
        };
        let ended = handshake.await;
        if is_noted {
            canary_net::lock(&self.hung).remove(target);
        }
        ended
    }

    fn warm(&self, target: &Target) -> Option<Link> {
        let mut links = canary_net::lock(&self.links);
        let (link, used) = links.get_mut(target)?;
        if !link.is_usable(&self.guard.tls.get()) {
            links.remove(target);
            return None;
        }
        *used = Instant::now();
        Some(link.clone())
    }

    /// When the warm connection to a target was made. `None` if there is none.
    pub(crate) fn warm_since(&self, target: &Target) -> Option<Instant> {
        self.warm(target).map(|link| link.since)
    }

    fn forget(&self, target: &Target) {
        canary_net::lock(&self.links).remove(target);
    }

    /// The bytes of all connections to peers.
    pub(crate) fn meter(&self) -> &Meter {
        &self.resolver.meter
    }

    /// Closes connections that were not used recently, and updates the zones of the meter.
    pub(crate) fn sweep(&self) {
        let snapshot = Arc::clone(&self.snapshot.borrow());
        self.meter().update_zones(&snapshot);
        canary_net::lock(&self.hung).retain(|_, began| began.elapsed() < HUNG_KEPT);
        let mut links = canary_net::lock(&self.links);
        let set = self.guard.tls.get();
        links.retain(|_, (link, used)| link.is_usable(&set) && used.elapsed() < IDLE_MAX);
    }

    /// Connects to a peer whose certificate must be valid for `host`. Boxed: most calls reuse a
    /// connection and do not need the memory for this.
    async fn dial(
        &self,
        resolver: &Resolver,
        target: &Target,
        host: &str,
    ) -> Result<Link, CallError> {
        Box::pin(self.dial_now(resolver, target, host)).await
    }

    async fn dial_now(
        &self,
        resolver: &Resolver,
        target: &Target,
        host: &str,
    ) -> Result<Link, CallError> {
        let fail = |failure, why: &dyn std::fmt::Display| CallError {
            failure,
            detail: format!("cannot connect to {target}: {why}"),
        };
        let addresses =
            resolver.resolve(target, LOOKUP_TIMEOUT).await.map_err(|error| match error {
                LookupError::Local(_) => fail(Failure::Unreachable, &error),
                // The look-up did not run, so nothing is known about the peer.
                LookupError::NoThread(_) => fail(Failure::Timeout, &error),
                _ => fail(Failure::Dns, &error),
            })?;
        let flow = LatestFlow::default();
        let segment_max = self.loses_large(target).then_some(SMALL_SEGMENT);
        let connecting = connect_with(&addresses, segment_max, resolver.via, &flow);
        let Ok(connected) = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await else {
            return Err(late(target, CONNECT_TIMEOUT));
        };
        let (stream, _) = connected.map_err(|error| match connect_error_source(&error) {
            ErrorSource::Network(failure) => fail(failure, &error),
            // The cause is on this host, so nothing is known about the peer. A timeout is the
            // mildest failure to report.
            ErrorSource::ThisHost => fail(Failure::Timeout, &error),
        })?;
        let stream = Metered::new(stream, target, &resolver.meter);
        let set = self.guard.tls.get();
        // Do not resume a session here. Many exchanges share a connection, so a full handshake
        // costs little, and a peer that refuses it reports the reason.
        let stream = self
            .watch_handshake(target, tls::secure(set.client.clone(), host, stream))
            .await
            .map_err(|error| fail(Failure::Tls, &error))?;
        let stream = HttpStream::new(stream, COALESCED_BYTES_MAX);
        let first_error = stream.first_error();
        let (caller, connection) = client::connect(Box::new(stream), MESSAGE_BYTES_MAX)
            .await
            .map_err(|error| fail(Failure::Protocol, &error))?;
        let open = CancellationToken::new();
        let closing = open.clone();
        let task = canary_net::spawn(async move {
            let closed = async {
                closing.cancelled().await;
                tokio::time::sleep(CLOSE_TIME).await;
            };
            tokio::select! {
                ended = connection => {
                    if let Err(error) = ended {
                        tracing::debug!(%error, "a connection to a peer ended");
                    }
                }
                () = closed => {}
            }
        });
        let driver = Arc::new(Driver { task, _open: open.drop_guard() });
        let tokens = if set.proves_token() { Live::default() } else { self.guard.tokens.clone() };
        let (tls, scheme) = (Arc::downgrade(&set), tls::scheme(&set));
        Ok(Link { caller, tokens, tls, scheme, since: Instant::now(), first_error, driver })
    }

    fn keep(&self, target: &Target, link: &Link) {
        let mut links = canary_net::lock(&self.links);
        if links.len() >= LINKS_MAX {
            let oldest =
                links.iter().min_by_key(|(_, (_, used))| *used).map(|(target, _)| target.clone());
            oldest.and_then(|target| links.remove(&target));
        }
        links.insert(target.clone(), (link.clone(), Instant::now()));
    }
}

/// Length of a framed message in bytes, without the frame header.
fn message_len(framed: &Bytes) -> usize {
    framed.len() - client::EMPTY_MESSAGE.len()
}

fn malformed(target: &Target, why: &str) -> CallError {
    let detail = format!("{target} sent a malformed response: {why}");
    CallError { failure: Failure::Protocol, detail }
}

/// Converts the error of a failed call to a failure of the peer.
fn explain(target: &Target, error: &client::CallError) -> CallError {
    let (failure, detail) = match error {
        client::CallError::Connection(error) => match error.get_io() {
            Some(io) => {
                let failure = match error_source(io) {
                    ErrorSource::Network(failure) => failure,
                    ErrorSource::ThisHost => Failure::Timeout,
                };
                (failure, format!("the connection to {target} failed: {}", tls::words(io)))
            }
            None => (Failure::Reset, format!("{target} closed the connection without responding")),
        },
        // Our own API port sends this to a client without a token.
        client::CallError::Refused { message, .. } if message == "no token provided" => (
            Failure::Auth,
            format!("{target} is a bot's API port; use its mesh port, 8081 by default"),
        ),
        client::CallError::Refused { message, .. } => {
            let failure = match error.code() {
                Some(ErrorCode::DeadlineExceeded) => Failure::Timeout,
                Some(ErrorCode::Unauthenticated | ErrorCode::PermissionDenied) => Failure::Auth,
                Some(ErrorCode::Unavailable) => Failure::Reset,
                _ => Failure::Protocol,
            };
            let is_token = error.code() == Some(ErrorCode::Unauthenticated);
            let advice =
                if is_token { "; give this bot the same mesh token as the others" } else { "" };
            let message = wire::detail(message);
            (failure, format!("{target} responded with an error: {message}{advice}"))
        }
        client::CallError::Http(status) => {
            let failure = match status.as_u16() {
                401 | 403 => Failure::Auth,
                408 => Failure::Timeout,
                429 | 502..=504 => Failure::Reset,
                _ => Failure::Protocol,
            };
            (failure, format!("{target} responded with HTTP status {status}"))
        }
        client::CallError::Malformed(why) => return malformed(target, why),
        client::CallError::Foreign(kind) => {
            let kind = wire::detail(kind);
            (Failure::Protocol, format!("{target} is not a bot: it responded with {kind}"))
        }
        client::CallError::Request(why) => {
            (Failure::Protocol, format!("cannot build a request to {target}: {why}"))
        }
    };
    CallError { failure, detail }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[tokio::test]
    async fn a_connection_that_the_peer_closed_is_not_used_again() {
        let bot = crate::Bot::builder("owl".parse().unwrap()).start().await.unwrap();
        let target: Target = bot.address().to_string().parse().unwrap();
        let resolver = Resolver::new(&target, bot.address().ip());
        let links = Links::new(resolver, Guard::default(), Arc::default(), bot.watch());
        assert!(links.ask_v2(&target, Request::Identify).await.is_ok());
        assert!(links.warm_since(&target).is_some());
        bot.leave().await;
        let forgotten = async {
            while links.warm_since(&target).is_some() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(10), forgotten).await.unwrap();
    }
}
