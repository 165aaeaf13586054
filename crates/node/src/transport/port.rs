//! The mesh port: which service answers a request, and limits for its time and its memory.

use std::net::IpAddr;
use std::os::fd::BorrowedFd;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use canary_net::arrival::Arrival;
use canary_net::token::Verdict;
use canary_net::{
    Accepted, BeforeHttp, Guard, Held, IpNet, Metered, Peer, PortTls, Quota, Refusal, Refused,
    Takeover,
};
use canary_rpc::{AnswerBody, Service};
use http::{HeaderMap, Response, header};
use http_body_util::{Either, Empty};
use hyper::body::Body as _;
use tokio_util::sync::CancellationToken;
use tower_service::Service as _;

use super::old_bots::{self, OldBotCalls};
use super::server::counters::Reason;
use super::server::refusal::{retry_later, timed_out, too_long};
use super::server::{MeshService, SHORT_REQUEST_BYTES_MAX, services};
use crate::transport::probe_codec::ProbeRequest;

/// Time limit from the headers of a request to its answer. It is longer than the limit for the
/// driver, and longer than the transfer of half a megabyte on a slow path.
const REQUEST_TIME: Duration = Duration::from_secs(10);

/// The mesh port may use one in this many of the file descriptors of this process. The rest is for
/// the API and for outgoing connections.
const MESH_PORT_SHARE: u64 = 2;

type PortResponse = Response<Held<Either<AnswerBody, Empty<Bytes>>>>;

/// Limits for the clients of the mesh port. All bots of a mesh of two thousand may connect through
/// one proxy, and so share one address.
fn limits(proxies: Arc<[IpNet]>) -> canary_net::Limits {
    let limits = canary_net::Limits {
        proxies,
        handshakes: 1024,
        handshakes_per_address: 64,
        handshake_time: Duration::from_secs(5),
        connections: 8192,
        connections_per_address: 4096,
        header_bytes: 16 * 1024,
        headers: 64,
        streams: 16,
        header_time: Duration::from_secs(10),
        // Peers close connections that they have not used for fifty seconds.
        idle_time: Duration::from_secs(60),
        // Not needed: every response ends, and a connection without requests is closed.
        pings: false,
        write_timeout: Duration::from_secs(10),
        // Half of the longest message, which therefore arrives in two round trips.
        window_bytes: 256 * 1024,
        drain_time: Duration::from_millis(500),
        coalesced_bytes_max: canary_net::COALESCED_BYTES_MAX,
    };
    limits.fit(canary_net::accept::descriptors_max(), MESH_PORT_SHARE)
}

/// Serves the mesh port until `stop`: `mesh.v2` and, with `old_bots`, the Go program's.
pub(crate) async fn serve(
    door: impl Into<canary_net::Door>,
    service: Arc<MeshService>,
    old_bots: Option<Arc<dyn OldBotCalls>>,
    pulse: Option<(&'static [u8], Takeover)>,
    guard: Guard,
    stats: Arc<canary_net::Stats>,
    stop: CancellationToken,
) {
    let port_tls = PortTls::Mesh(guard.tls.clone());
    let limits = limits(Arc::clone(&guard.proxies));
    let port = Arc::new(Port {
        services: services(Arc::clone(&service), old_bots.clone()),
        service,
        old_bots,
        guard,
        common_probe: OnceLock::new(),
    });
    let known = Arc::clone(&port);
    let serving = canary_net::accept::serve(
        door,
        port_tls,
        limits,
        stats,
        stop.clone(),
        BeforeHttp {
            shortcut: Some(Arc::new(
                move |read: &[u8], arrival, socket: BorrowedFd<'_>, is_proven| {
                    known.probed(read, arrival, socket, is_proven)
                },
            )),
            takeover: pulse,
        },
        canary_net::service(move |request| Arc::clone(&port).answer(request)),
    );
    tokio::select! {
        () = stop.cancelled() => {}
        () = serving => {}
    }
}

struct Port {
    service: Arc<MeshService>,
    services: Service,
    old_bots: Option<Arc<dyn OldBotCalls>>,
    guard: Guard,
    /// The first fast probe without a token. Nearly all others have the same bytes, and need not be
    /// decoded.
    common_probe: OnceLock<Vec<u8>>,
}

impl Port {
    /// Answers a probe that arrived as one fast probe. `None` for any other data, and for a caller
    /// without a valid token.
    fn probed(
        &self,
        read: &[u8],
        arrival: Arrival,
        socket: BorrowedFd<'_>,
        is_token_proven: bool,
    ) -> Option<Vec<u8>> {
        let tokens = self.guard.tokens.get();
        let is_admitted = is_token_proven || tokens.is_empty();
        if is_admitted && self.common_probe.get().is_some_and(|common| common == read) {
            return self.service.probed(arrival, socket);
        }
        let request = ProbeRequest::read(read)?;
        if request.filling == 0 && request.token.is_none() {
            self.common_probe.get_or_init(|| read.to_vec());
        }
        if !is_admitted {
            let token = http::HeaderValue::from_bytes(request.token?).ok()?;
            (tokens.judge(Some(&token)) == Verdict::Valid).then_some(())?;
        }
        self.service.probed(arrival, socket)
    }

    async fn answer(self: Arc<Self>, mut request: Accepted) -> PortResponse {
        if let Some(refused) = self.refuse(&mut request) {
            return refused;
        }
        let address = address_of(&request);
        // A refusal has to use the protocol of the caller.
        let kind = request.headers().get(header::CONTENT_TYPE).cloned();
        let asked = HeaderMap::from_iter(kind.map(|kind| (header::CONTENT_TYPE, kind)));
        let most = MeshService::body_max(request.uri().path());
        let quota = self.quota(request.uri().path(), most);
        let quota_permit = quota.map(|quota| Arc::new(Mutex::new(quota.open(address))));
        let refused = Refused::default();
        let request =
            request.map(|body| Metered::new(body, most, quota_permit.clone(), refused.clone()));
        let answer = self.services.clone().call(request);
        // The time limit includes reading the request, so that a client cannot stall it with half a
        // message.
        let answer = tokio::time::timeout(REQUEST_TIME, answer).await;
        drop(quota_permit);
        let Ok(Ok(response)) = answer else {
            self.service.counters.count(Reason::Unreadable);
            return empty(timed_out(&asked));
        };
        if refused.get() == Some(Refusal::Long) {
            self.service.counters.count(Reason::Unreadable);
            return empty(too_long(&asked));
        }
        // A response counts as under way until the client has read it.
        let mut held = quota.map(|quota| quota.open(address));
        let bytes = usize::try_from(response.body().size_hint().lower()).unwrap_or(usize::MAX);
        if refused.get().is_some() || held.as_mut().is_some_and(|held| held.add(bytes).is_err()) {
            self.service.counters.count(Reason::Overdrawn);
            return empty(retry_later(&asked));
        }
        self.service.counters.count_if_refusal(&response);
        response.map(|body| Held::new(Either::Left(body), held))
    }

    /// Refuses a request before its body is read. None if it may pass.
    fn refuse(&self, request: &mut Accepted) -> Option<PortResponse> {
        if let Some(refusal) = self.service.refuse_early(&self.guard, request) {
            return Some(empty(refusal));
        }
        if self.old_bots.as_ref().is_some_and(|old_bots| old_bots.reserve(request).is_err()) {
            self.service.counters.count(Reason::Busy);
            return Some(empty(retry_later(request.headers())));
        }
        None
    }

    /// The quota that counts the messages of a request to this path, if they can be long. Pushes
    /// of old bots have their own limit, so that they cannot fill this quota and block probes.
    fn quota(&self, path: &str, most: usize) -> Option<&Arc<Quota>> {
        (path != old_bots::PUSH_PATH && most > SHORT_REQUEST_BYTES_MAX)
            .then_some(&self.service.quota)
    }
}

/// The address from which a request came.
pub(crate) fn address_of<B>(request: &http::Request<B>) -> IpAddr {
    request.extensions().get::<Peer>().map_or(IpAddr::from([0, 0, 0, 0]), |peer| peer.0.ip())
}

fn empty(response: Response<Empty<Bytes>>) -> PortResponse {
    response.map(|empty| Held::new(Either::Right(empty), None))
}

#[cfg(test)]
mod tests;
