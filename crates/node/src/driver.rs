//! The task that owns the core. It feeds inputs to the core, carries out the outputs, and publishes
//! snapshots.

pub(crate) mod refused_clients;

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use canary_core::{
    BurstId, CallError, CallId, CheckReport, ConnectId, Core, NoTrace, NodeName, Output,
    PortResult, ProbeId, Record, Request, RequestId, Response, Route, Secured, ServiceCheck,
    Snapshot, Trace, TraceId, addresses, check_path,
};
use canary_net::tls::{Facts, PeerNames};
use canary_net::{Alarm, Boxed, RefusedClients};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;

use crate::channels::{Command, End, Identity};
use crate::clock;
use crate::discovery::Discovery;
use crate::impostor::Impostor;
use crate::old_bots;
use crate::prober::{Probed, Prober};
use crate::service_check::Checker;
use crate::service_check::closed::is_open;
use crate::transport::traffic::Traffic;
use crate::transport::{IncomingRequest, Links, MeshService, Refused};

/// Shortest time between two snapshots. A change in between is part of the next snapshot.
const SNAPSHOT_INTERVAL: Duration = Duration::from_millis(250);
/// A snapshot takes time for each member. So if there is no new event, the pause between two
/// snapshots is this long for each member, up to the limit.
const SNAPSHOT_PAUSE_PER_MEMBER: Duration = Duration::from_millis(2);
const SNAPSHOT_PAUSE_MAX: Duration = Duration::from_secs(1);
/// Most inputs handled before the outputs are carried out, so that neither side starves the other.
const INPUTS_PER_TURN: usize = 64;
/// How long a peer's certificate counts for the earliest expiry that is reported.
const PEER_EXPIRY_KEPT: Duration = Duration::from_secs(300);
/// How often the driver closes idle connections and reports refused hosts.
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);

/// How long a bot that ends lets its own probes and those of its peers finish, so that it abandons
/// no handshake.
const FINISH: Duration = Duration::from_millis(250);

/// Transport counters, which the core does not have.
#[derive(Clone, Debug)]
pub struct NodeStats {
    /// Messages and bytes of the mesh.
    pub traffic: Arc<Traffic>,
    /// Counters of the accept loop of the mesh port.
    pub port: Arc<canary_net::Stats>,
    pub(crate) service: Arc<MeshService>,
    pub(crate) links: Arc<Links>,
    pub(crate) pulse_refused: Arc<AtomicU64>,
}

impl NodeStats {
    /// The bytes of the connections that this bot has opened to its peers.
    #[doc(hidden)]
    pub fn meter(&self) -> &crate::connect::meter::Meter {
        self.links.meter()
    }

    /// Counts of everything refused before it reached the core, by the `reason` label of the
    /// metrics.
    pub fn by_reason(&self) -> Vec<(String, u64)> {
        let Refused { unreadable, busy, tokenless, impostors, joins_limited, overdrawn } =
            self.service.refused();
        let own = [
            ("malformed", unreadable + self.links.malformed()),
            ("driver_busy", busy),
            ("mesh_overdrawn", overdrawn),
            ("joins_limited", joins_limited),
            // A name could not be resolved, so its last good addresses were used.
            ("lookup_stale", self.links.stale_lookups()),
            ("mesh_token", tokenless),
            ("mesh_impostor", impostors),
            ("mesh_pulse", self.pulse_refused.load(Ordering::Relaxed)),
            ("refused_clients_full", self.port.refused.crowded_out()),
        ];
        let of_port = self.port.by_reason();
        let of_port = of_port.into_iter().map(|(reason, count)| (format!("mesh_{reason}"), count));
        own.into_iter().map(|(reason, count)| (reason.to_owned(), count)).chain(of_port).collect()
    }
}

/// Result of a finished task: a probe, a call, or a check of a service outside the mesh.
#[derive(Debug)]
enum Done {
    Probe(ProbeId, Probed),
    Call(CallId, Result<Response, CallError>),
    Trace(TraceId, Result<Trace, String>),
    Burst(BurstId, Vec<PortResult>),
    Check(ServiceCheck, Option<CheckReport>),
    ServiceRoute(RequestId, Result<Box<Route>, NoTrace>),
    Connect(ConnectId, Option<bool>),
}

/// The parts that a driver is built from.
#[derive(Debug)]
pub(crate) struct Parts {
    pub(crate) core: Core,
    pub(crate) prober: Arc<Prober>,
    pub(crate) links: Arc<Links>,
    /// Client for old bots. `None` if this bot does not speak their protocol.
    pub(crate) old_bots: Option<old_bots::Host>,
    /// Measures services outside the mesh.
    pub(crate) checker: Arc<Checker>,
    pub(crate) can_trace: bool,
    pub(crate) commands: mpsc::Receiver<Command>,
    pub(crate) arrivals: mpsc::Receiver<IncomingRequest>,
    pub(crate) snapshots: watch::Sender<Arc<Snapshot>>,
    pub(crate) me: watch::Sender<Identity>,
    /// Clients that the mesh port refuses.
    pub(crate) refused: Arc<RefusedClients>,
    /// How long a client counts as refused after its latest refusal.
    pub(crate) refused_pause: Duration,
    /// Tasks that the bot needs. If one of them ends, the bot ends.
    pub(crate) tasks: JoinSet<&'static str>,
}

#[derive(Debug)]
pub(crate) struct Driver {
    parts: Parts,
    /// Probes and calls under way.
    running: JoinSet<Done>,
    /// Reply channels for the requests of peers that the core has not answered yet.
    replies: HashMap<RequestId, oneshot::Sender<Result<Response, Impostor>>>,
    /// The number of the latest request.
    latest: u64,
    /// The earliest expiry among the certificates that peers presented recently, and when it was
    /// recorded.
    soonest: Option<(u64, Instant)>,
    /// When the last snapshot was published.
    shown_at: Instant,
    /// The shortest time until the next snapshot, unless there is a new event.
    pause: Duration,
    /// Number of the first event that is not in the last snapshot.
    unpublished_from: u64,
    /// When the last sweep ran.
    swept_at: Instant,
    has_published_nat: bool,
    alarm: Alarm,
}

/// Why the driver woke up.
enum Event {
    /// A task that the bot needs ended unexpectedly.
    Ended(&'static str),
    Command(Command),
    Done(Result<Done, JoinError>),
    Request(IncomingRequest),
    /// A deadline was reached.
    Due,
}

impl Driver {
    pub(crate) fn new(parts: Parts) -> Self {
        Self {
            parts,
            running: JoinSet::new(),
            replies: HashMap::new(),
            latest: 0,
            soonest: None,
            shown_at: Instant::now(),
            pause: SNAPSHOT_INTERVAL,
            unpublished_from: 0,
            swept_at: Instant::now(),
            has_published_nat: false,
            alarm: Alarm::default(),
        }
    }

    /// Drives the core until the bot has left the mesh or must stop.
    pub(crate) async fn drive(mut self) -> End {
        loop {
            while let Some(output) = self.parts.core.poll_output() {
                if let Some(end) = self.carry_out(output) {
                    tokio::time::sleep(FINISH).await;
                    return end;
                }
            }
            self.show();
            self.sweep();
            let event = self.event().await;
            if let Some(end) = self.take(event) {
                return end;
            }
            let now = clock::now();
            if self.parts.core.poll_timeout().is_some_and(|at| at <= now.time) {
                self.parts.core.handle_timeout(now);
            }
        }
    }

    /// Publishes the identity of this bot if it changed, and a snapshot if one is due.
    fn show(&mut self) {
        let identity = Identity::of(&self.parts.core);
        if self.parts.me.borrow().differs(&identity) {
            self.parts.me.send_replace(identity);
        }
        if self.shown_at.elapsed() >= self.pause().max(SNAPSHOT_INTERVAL) {
            self.publish_snapshot();
        }
    }

    fn publish_snapshot(&mut self) {
        let now = clock::now().time;
        let unresolved = self.parts.links.unresolved();
        self.parts.core.handle_unresolved(unresolved.map(|lasting| now.back(lasting)));
        let snapshot = self.parts.core.snapshot(clock::now());
        let pause = SNAPSHOT_PAUSE_PER_MEMBER * snapshot.members.len() as u32;
        self.pause = pause.clamp(SNAPSHOT_INTERVAL, SNAPSHOT_PAUSE_MAX);
        let tls = self.parts.prober.guard.tls.get();
        canary_net::tls::expect_peers(&tls, &snapshot.me.mesh, snapshot.present().count());
        self.parts.snapshots.send_replace(Arc::new(snapshot));
        self.shown_at = Instant::now();
        self.unpublished_from = self.parts.core.events().next();
    }

    /// The latest time for the next snapshot. Most snapshots are published while the driver is
    /// awake for another reason, because an extra wake-up costs more than a snapshot.
    fn show_at(&self) -> Instant {
        self.shown_at + self.pause() + SNAPSHOT_INTERVAL
    }

    /// How long the next snapshot may wait after the last one.
    fn pause(&self) -> Duration {
        if self.has_news() {
            Duration::ZERO
        } else if self.parts.core.is_calm() {
            SNAPSHOT_PAUSE_MAX.min(self.parts.core.pair_interval() / 3)
        } else {
            self.pause
        }
    }

    /// Whether there is an event that the last snapshot does not have.
    fn has_news(&self) -> bool {
        self.parts.core.events().next() > self.unpublished_from
    }

    fn sweep(&mut self) {
        if self.swept_at.elapsed() >= SWEEP_INTERVAL {
            self.parts.links.sweep();
            self.report_refused();
            self.swept_at = Instant::now();
        }
    }

    /// Reports the hosts that this bot refuses to the core, which publishes them in the mesh.
    fn report_refused(&mut self) {
        let Parts { refused, refused_pause, prober, snapshots, .. } = &self.parts;
        let clients = refused.lasting(*refused_pause);
        let hosts = refused_clients::hosts(
            &clients,
            &snapshots.borrow(),
            &prober.resolver,
            &prober.guard.proxies,
        );
        self.parts.core.handle_refused(hosts, clock::now());
    }

    async fn event(&mut self) -> Event {
        let timeout = self.parts.core.poll_timeout();
        let due = timeout.map_or(SNAPSHOT_PAUSE_MAX, |at| at.since(clock::now().time));
        let wake = (Instant::now() + due).min(self.show_at());
        // While probes follow each other, each of them postpones the next deadline. To set the alarm
        // every time would cost more than to wake up too early now and then.
        let kept = self.alarm.set_for().filter(|_| !self.running.is_empty());
        let wake = kept.map_or(wake, |kept| kept.min(wake));
        tokio::select! {
            // Handle waiting events before the timer: an answer that is already in the queue is not
            // a timeout.
            biased;
            Some(ended) = self.parts.tasks.join_next() => {
                Event::Ended(ended.unwrap_or("a task that panicked"))
            }
            Some(command) = self.parts.commands.recv() => Event::Command(command),
            Some(done) = self.running.join_next() => Event::Done(done),
            Some(arrived) = self.parts.arrivals.recv() => Event::Request(arrived),
            () = self.alarm.wait(wake) => Event::Due,
        }
    }

    /// Handles an event, and more waiting events of the same kind.
    fn take(&mut self, event: Event) -> Option<End> {
        match event {
            Event::Ended(task) => {
                tracing::error!(
                    task,
                    "an internal task ended unexpectedly, so the bot is stopping; please report \
                     this bug"
                );
                return Some(End::Failed);
            }
            Event::Command(command) => self.command(command),
            Event::Done(done) => {
                self.done(done);
                for _ in 0..INPUTS_PER_TURN {
                    let Some(done) = self.running.try_join_next() else { break };
                    self.done(done);
                }
            }
            Event::Request(arrived) => {
                self.arrived(arrived);
                for _ in 0..INPUTS_PER_TURN {
                    let Ok(arrived) = self.parts.arrivals.try_recv() else { break };
                    self.arrived(arrived);
                }
            }
            Event::Due => {}
        }
        None
    }

    fn command(&mut self, command: Command) {
        match command {
            Command::Discovered(Discovery::Listings(listings)) => {
                self.parts.core.handle_listings(listings, clock::now());
            }
            Command::Discovered(Discovery::Targets(targets)) => {
                self.parts.prober.resolver.configure(&targets);
                self.parts.core.handle_seeds(targets, clock::now());
            }
            Command::Discovered(Discovery::Labels(labels)) => {
                self.parts.core.handle_labels(labels, clock::now());
            }
            Command::Pending(pending) => self.parts.core.handle_pending(pending, clock::now()),
            Command::Stored(list) => self.parts.core.handle_stored(list, clock::now()),
            Command::StoredBeforeRename(list) => {
                self.parts.core.handle_stored_before_rename(list, clock::now());
            }
            Command::Roll(nodes) => self.parts.core.handle_roll(nodes, clock::now()),
            Command::Remove { name, by, reply } => {
                // The caller may have gone away.
                let _ = reply.send(self.parts.core.remove_node(&name, &by, clock::now()));
            }
            Command::SentAlerts(alerts) => {
                self.parts.core.handle_sent_alerts(alerts, clock::now());
            }
            Command::CheckLabels(labels) => self.parts.core.set_check_labels(labels),
            Command::Rules(rules) => {
                self.parts.core.handle_rules(rules, clock::now());
                // A host that joins right after `config apply` asks for them.
                self.publish_snapshot();
            }
            Command::Publish { entry, is_urgent } => {
                self.parts.core.handle_entry(entry, is_urgent, clock::now());
            }
            Command::Search(order) => self.parts.core.handle_search(order.as_ref(), clock::now()),
            Command::FindRoute { source, target, reply } => {
                let id = self.expect_reply(reply);
                if source == self.parts.core.record().name
                    && check_path::of_target(&target).is_some()
                {
                    return self.trace_service(id, target);
                }
                self.parts.core.find_route(id, &source, target, clock::now());
            }
            Command::CheckEdits(edits) => self.parts.core.set_check_edits(edits),
            Command::Baselines(stored) => self.parts.core.handle_baselines(stored),
            Command::PlannedChecks(checks) => {
                self.parts.core.handle_planned_checks(checks, clock::now());
            }
            Command::Leave => self.parts.core.leave(clock::now()),
        }
    }

    fn arrived(&mut self, arrived: IncomingRequest) {
        // The peer gave up while its request waited. A bot that is behind must not work for nothing.
        if arrived.reply.is_closed() && !arrived.request.has_goodbye() {
            return;
        }
        if let Some(names) = &arrived.names
            && let Err(impostor) = check_identity(&self.parts.core, &arrived.request, names)
        {
            let _ = arrived.reply.send(Err(impostor));
            return;
        }
        let id = self.expect_reply(arrived.reply);
        if let Request::Route { source, target } = &arrived.request
            && *source == self.parts.core.record().instance
            && check_path::of_target(target).is_some()
        {
            return self.trace_service(id, target.clone());
        }
        self.parts.core.handle_request(id, arrived.request, clock::now());
    }

    /// Answers a request for the route to a service. The core has no addresses of services.
    fn trace_service(&mut self, id: RequestId, target: NodeName) {
        let checker = Arc::clone(&self.parts.checker);
        let prober = Some(Arc::clone(&self.parts.prober)).filter(|_| self.parts.can_trace);
        self.run(async move {
            let route = match prober {
                None => Err(NoTrace::Off),
                Some(prober) => Box::pin(checker.route(target, &prober)).await,
            };
            Done::ServiceRoute(id, route.map(Box::new))
        });
    }

    /// Numbers a request that the core will answer.
    fn expect_reply(&mut self, reply: oneshot::Sender<Result<Response, Impostor>>) -> RequestId {
        self.latest += 1;
        let id = RequestId(self.latest);
        // If the caller has gone away, this sender is closed. It is removed when the reply is due.
        self.replies.insert(id, reply);
        id
    }

    /// Records the certificate of a peer, and passes on the expiry to publish: that of our own
    /// certificate, or else the earliest that peers presented recently.
    fn record_certificate(&mut self, id: ProbeId, presented: Secured) {
        let soonest = match self.soonest {
            Some((expires, at))
                if expires < presented.expires && at.elapsed() < PEER_EXPIRY_KEPT =>
            {
                expires
            }
            _ => {
                self.soonest = Some((presented.expires, Instant::now()));
                presented.expires
            }
        };
        let own = self.parts.prober.guard.tls.get().own.as_ref().map(Facts::expires_unix);
        if own.is_none() {
            self.parts.core.handle_peer_certificate(id, presented.expires);
        }
        self.parts.core.handle_secured(Secured { expires: own.unwrap_or(soonest), ..presented });
    }

    /// Publishes the address of the NAT of this host when a peer has reported it.
    fn publish_nat(&mut self) {
        let address = self.parts.links.nat_address().filter(|_| !self.has_published_nat);
        if let Some(entry) = address.and_then(addresses::nat_entry) {
            self.parts.core.handle_entry(entry, true, clock::now());
            self.has_published_nat = true;
        }
    }

    fn done(&mut self, done: Result<Done, JoinError>) {
        match done {
            Ok(Done::Probe(id, Probed { report, secured, failed })) => {
                if let Some(presented) = secured {
                    self.record_certificate(id, presented);
                }
                if let Some(flow) = failed {
                    self.parts.core.handle_failed_connection(id, flow);
                }
                self.parts.core.handle_probe(id, report, clock::now());
            }
            Ok(Done::Call(id, result)) => {
                self.publish_nat();
                self.parts.core.handle_response(id, result, clock::now());
            }
            Ok(Done::Trace(id, result)) => self.parts.core.handle_trace(id, result, clock::now()),
            Ok(Done::Burst(id, results)) => {
                self.parts.core.handle_burst(id, &results, clock::now());
            }
            Ok(Done::Check(check, report)) => {
                self.parts.core.handle_check(&check, report, clock::now());
            }
            Ok(Done::ServiceRoute(id, route)) => {
                if let Some(reply) = self.replies.remove(&id) {
                    let _ = reply.send(Ok(Response::Route(route)));
                }
            }
            Ok(Done::Connect(id, is_open)) => {
                self.parts.core.handle_connect(id, is_open, clock::now());
            }
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(_) => {}
        }
    }

    fn run(&mut self, task: impl Future<Output = Done> + Send + 'static) {
        let task: Boxed<Done> = Box::pin(task);
        self.running.spawn(task);
    }

    fn carry_out(&mut self, output: Output) -> Option<End> {
        match output {
            Output::Probe { id, peer, packets, .. } => {
                let prober = Arc::clone(&self.parts.prober);
                let old_bots = self.parts.old_bots.clone();
                self.run(async move {
                    Done::Probe(
                        id,
                        old_bots::probe(&prober, old_bots.as_ref(), &peer, packets).await,
                    )
                });
            }
            Output::Call { id, target, peer, request, timeout } => {
                let links = Arc::clone(&self.parts.links);
                if old_bots::may_reach_old_bot(peer.as_deref(), &request)
                    && let Some(old_bots) = self.parts.old_bots.clone()
                {
                    let heartbeat =
                        |peer: &Record| self.parts.core.heartbeat_of(peer.instance).unwrap_or(0);
                    let peer = peer.map(|peer| (Arc::clone(&peer), heartbeat(&peer)));
                    self.run(async move {
                        let asked = pin!(old_bots.call_peer(peer, &target, request));
                        Done::Call(id, links.within(&target, timeout, asked).await)
                    });
                    return None;
                }
                self.run(async move {
                    // Pinned here, because a future that is passed by value is stored in the task
                    // twice.
                    let asked = pin!(async {
                        links.ask_v2(&target, request).await.map_err(|error| error.call)
                    });
                    Done::Call(id, links.within(&target, timeout, asked).await)
                });
            }
            Output::Trace { id, peer, flow, patience } => {
                let prober = Arc::clone(&self.parts.prober);
                self.run(async move {
                    let traced = Box::pin(prober.trace(&peer.target, flow, patience)).await;
                    Done::Trace(id, traced.map_err(|error| error.to_string()))
                });
            }
            Output::Burst { id, peer, target, source_ports, patience } => {
                let prober = Arc::clone(&self.parts.prober);
                self.run(async move {
                    Done::Burst(
                        id,
                        prober.burst(&peer.target, target, &source_ports, patience).await,
                    )
                });
            }
            Output::Reply { to, response } => {
                if let Some(reply) = self.replies.remove(&to) {
                    let _ = reply.send(Ok(response));
                }
            }
            Output::Check(check) => {
                let checker = Arc::clone(&self.parts.checker);
                self.run(async move {
                    let report = checker.measure(&check).await;
                    Done::Check(check, report)
                });
            }
            Output::Connect { id, target, node } => {
                let links = Arc::clone(&self.parts.links);
                let prober = Arc::clone(&self.parts.prober);
                self.run(async move {
                    let is_open = is_open(links.untrusted(), &prober, &target, &node).await;
                    Done::Connect(id, is_open)
                });
            }
            Output::NameTaken(holder) => return Some(End::NameTaken(holder)),
            Output::Left => return Some(End::Left),
        }
        None
    }
}

/// Checks that a peer's certificate is valid for the node that the peer claims to be. The
/// certificate must contain the node's name or the host of its target.
fn check_identity(core: &Core, request: &Request, names: &PeerNames) -> Result<(), Impostor> {
    let speaker = match request {
        Request::Join(record) => record,
        // The core rejects unknown peers anyway.
        Request::Exchange(exchange) => {
            match exchange.from.and_then(|instance| core.record_of(instance)) {
                Some(record) => record,
                None => return Ok(()),
            }
        }
        // The service has checked the sender of a request for a route.
        Request::Identify | Request::IndirectProbe(_) | Request::Route { .. } => return Ok(()),
    };
    Impostor::unless(names, speaker)
}
