//! The service of the mesh port. It answers probes and requests for the details of a pair itself,
//! and forwards all other requests to the driver.

mod auth;
pub(super) mod counters;
mod handlers;
pub(super) mod refusal;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use canary_core::limits::Rate;
use canary_core::{Request, Response, Snapshot};
use canary_net::tls::PeerNames;
use canary_net::{Guard, Quota, Rates, RefusedClients};
use canary_rpc::{Calls, ConnectError, ErrorCode, HEALTH_SERVICE, Health, RequestContext, Service};
use tokio::sync::{mpsc, oneshot, watch};

use self::counters::{Counters, Reason, Refused};
use super::MESSAGE_BYTES_MAX;
use super::old_bots::{self, OldBotCalls};
use crate::channels::Identity;
use crate::clock;
use crate::history::Historian;
use crate::impostor::Impostor;
use crate::mesh_file::{self, FileKeeper};
use crate::transport::traffic::Traffic;

/// How long the driver may take for an answer. It may have to identify a joining bot twice, and to
/// wait for the scheduler.
const ANSWER_TIME: Duration = Duration::from_secs(5);
/// Limit of failed joins per client. Each join makes a bot connect to an address. Successful joins
/// do not count.
const JOINS_FAILING: Rate = Rate { per_second: 2.0, burst: 64.0 };
/// The most bytes of messages in flight. The total fits fourteen messages of the maximum length, and
/// one address gets three. Most messages are a few hundred bytes long.
const IN_FLIGHT_BYTES_MAX: usize = 8 << 20;
const IN_FLIGHT_BYTES_PER_ADDRESS_MAX: usize = 2 << 20;
/// Largest request to join in bytes: a name, a target and labels.
const JOIN_BYTES_MAX: usize = 16 * 1024;
/// Largest request in bytes of methods with few or no parameters.
pub(super) const SHORT_REQUEST_BYTES_MAX: usize = 1024;
/// The driver is stuck if its latest snapshot is older than this. It publishes one at least every
/// second.
const STUCK_AFTER: Duration = Duration::from_secs(10);

/// The method that load balancers call.
const HEALTH_CHECK: &str = "/grpc.health.v1.Health/Check";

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
    pub(super) snapshot: watch::Receiver<Arc<Snapshot>>,
    driver: mpsc::Sender<IncomingRequest>,
    traffic: Arc<Traffic>,
    /// Limits failed joins per client.
    joins: Rates,
    /// Limits the bytes of messages under way.
    pub(crate) quota: Arc<Quota>,
    pub(super) guard: Guard,
    /// Clients that this bot refuses. It may have to report them to the mesh.
    clients: Arc<RefusedClients>,
    pub(super) counters: Counters,
    /// Answers requests about the past. Empty if this bot records nothing.
    historian: OnceLock<Arc<dyn Historian>>,
    /// Answers requests about the mesh file. Empty if this bot keeps none.
    pub(super) file_keeper: OnceLock<Arc<dyn FileKeeper>>,
}

impl MeshService {
    pub(crate) fn new(
        me: watch::Receiver<Identity>,
        snapshot: watch::Receiver<Arc<Snapshot>>,
        driver: mpsc::Sender<IncomingRequest>,
        traffic: Arc<Traffic>,
        guard: Guard,
        clients: Arc<RefusedClients>,
    ) -> Arc<Self> {
        Arc::new(Self {
            me,
            snapshot,
            driver,
            traffic,
            joins: Rates::new(JOINS_FAILING),
            quota: Quota::new(
                IN_FLIGHT_BYTES_MAX,
                IN_FLIGHT_BYTES_PER_ADDRESS_MAX,
                Arc::clone(&guard.proxies),
            ),
            guard,
            clients,
            counters: Counters::default(),
            historian: OnceLock::new(),
            file_keeper: OnceLock::new(),
        })
    }

    /// Largest body of a request to this path, in bytes.
    pub(crate) fn body_max(path: &str) -> usize {
        match path {
            "/mesh.v2.MeshService/Exchange" | "/mesh.v2.MeshService/SyncFile" => {
                MESSAGE_BYTES_MAX + 5
            }
            "/mesh.v2.MeshService/Join" => JOIN_BYTES_MAX,
            old_bots::PUSH_PATH => old_bots::MESSAGE_BYTES_MAX + 5,
            HEALTH_CHECK => SHORT_REQUEST_BYTES_MAX,
            path if path.starts_with("/mesh.v2.") => SHORT_REQUEST_BYTES_MAX,
            _ => old_bots::SHORT_BYTES_MAX,
        }
    }

    /// The numbers of refused requests so far.
    pub(crate) fn refused(&self) -> Refused {
        self.counters.read()
    }

    /// Checks a request before its body is read. Returns the refusal, or `None` if it may pass.
    pub(super) fn refuse_early<B, A: Default>(
        &self,
        guard: &Guard,
        request: &http::Request<B>,
    ) -> Option<http::Response<A>> {
        if let Some(refusal) = refusal::if_unsupported(request) {
            self.counters.count(Reason::Unreadable);
            return Some(refusal);
        }
        self.check_token(guard, request)
    }

    pub(super) async fn ask_driver(
        &self,
        ctx: &RequestContext,
        request: Request,
    ) -> Result<Response, ConnectError> {
        let (reply, answer) = oneshot::channel();
        let names = ctx.extensions().get::<PeerNames>().cloned();
        self.driver.try_send(IncomingRequest { request, names, reply }).map_err(|_| {
            self.counters.count(Reason::Busy);
            let later = http::HeaderMap::from_iter([(
                http::header::RETRY_AFTER,
                http::HeaderValue::from_static("1"),
            )]);
            ConnectError::new(ErrorCode::ResourceExhausted, "too many requests; try again later")
                .with_headers(later)
        })?;
        match tokio::time::timeout(ANSWER_TIME, answer).await {
            Ok(Ok(Ok(response))) => Ok(response),
            Ok(Ok(Err(impostor))) => Err(self.refuse_impostor(ctx, &impostor)),
            Ok(Err(_)) => {
                Err(ConnectError::new(ErrorCode::Unavailable, "the bot is shutting down"))
            }
            Err(_) => Err(ConnectError::new(ErrorCode::DeadlineExceeded, "the request timed out")),
        }
    }

    /// Sets the history that answers other bots. Only the first call has an effect.
    pub(crate) fn answer_from(&self, historian: Arc<dyn Historian>) {
        let _ = self.historian.set(historian);
    }

    /// Sets who answers about the mesh file. Only the first call has an effect.
    pub(crate) fn keep_file_with(&self, keeper: Arc<dyn FileKeeper>) {
        let _ = self.file_keeper.set(keeper);
    }

    /// Whether the whole mesh is on this host, as far as this bot can tell.
    pub(super) fn is_on_loopback(&self) -> bool {
        let snapshot = self.snapshot.borrow();
        !snapshot.is_restricted && mesh_file::is_loopback(&snapshot.me.target)
    }

    /// A bot that has no history, or keeps it to itself, answers like a release that has none.
    pub(super) fn historian(&self) -> Result<&Arc<dyn Historian>, ConnectError> {
        let is_shared = !self.snapshot.borrow().is_restricted;
        let historian = self.historian.get().filter(|_| is_shared);
        historian.ok_or_else(|| {
            ConnectError::new(ErrorCode::Unimplemented, "this bot doesn't share its history")
        })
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
    let mut services: Vec<(_, _, Arc<dyn Calls>)> = vec![
        (PROTOCOLS[1], handlers::METHODS.as_slice(), service),
        (HEALTH_SERVICE, Health::METHODS, health),
    ];
    if let Some(old_bots) = old_bots {
        services.push((PROTOCOLS[0], old_bots.methods(), old_bots));
    }
    Service::new(services, PROTOCOLS)
}
