//! The public API: a builder, and a handle to a running bot.

mod networks;
mod reader;
mod way_back;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use canary_core::reach::Rules;
use canary_core::{
    Config, ConfigError, Core, Labels, NodeName, Release, ServiceCheck, Snapshot, Target,
    TargetError,
};
use canary_net::tls::Set;
use canary_net::{Boxed, Door, Guard, Live};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::Instrument as _;

use crate::channels::{Command, End, Identity};
use crate::clock;
use crate::clock::StallWatch;
use crate::cluster::Platform;
use crate::connect::resolve::Resolver;
use crate::connect::via::Via;
use crate::discovery::{Seed, discover, fixed_targets};
use crate::driver::{Driver, NodeStats, Parts};
use crate::old_bots::{self, Bridge, Protocol};
use crate::prober::Prober;
use crate::query::history::Recaller;
use crate::query::pair_details::Describer;
use crate::service_check::Checker;
use crate::service_check::setting::CheckSetting;
use crate::transport::traffic::Traffic;
use crate::transport::{IncomingRequest, Links, MeshService, serve};

pub use reader::Reader;
pub use way_back::WayBack;

/// Most requests of peers that wait for the driver. Further requests are refused and counted.
const ARRIVALS_WAITING_MAX: usize = 1024;
/// Most commands that wait for the driver. Discovery and the handle send only a few.
const COMMANDS_WAITING_MAX: usize = 16;

/// Why a bot did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The configuration cannot work.
    #[error("invalid configuration: {}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Config(Vec<ConfigError>),
    /// The mesh port cannot be listened on.
    #[error("cannot listen on {address}; choose a different address or port for the mesh")]
    Listen {
        /// The requested address.
        address: SocketAddr,
        /// The error of the operating system.
        #[source]
        source: io::Error,
    },
    /// The address listened on cannot be dialled by others.
    #[error(
        "other bots cannot connect to {address}; set the address at which they can reach this bot"
    )]
    Target {
        /// The address listened on.
        address: SocketAddr,
        /// Why it is not a valid target.
        #[source]
        source: TargetError,
    },
    /// The operating system returned no random numbers.
    #[error("cannot get random numbers from the system: {0}")]
    Random(getrandom::Error),
}

/// Configures a bot before it starts.
#[derive(Clone, Debug)]
pub struct Builder {
    name: NodeName,
    listen: SocketAddr,
    target: Option<Target>,
    host: Option<String>,
    labels: Labels,
    rules: Rules,
    seeds: Vec<Seed>,
    remove_unlisted: bool,
    waits_for_stored: bool,
    has_same_targets: bool,
    has_fixed_rate: bool,
    is_restricted: bool,
    routes: bool,
    pulse: bool,
    config: Config,
    guard: Guard,
    protocol: Protocol,
    checks: Vec<CheckSetting>,
    checks_trust: Live<Set>,
    platform: watch::Receiver<Platform>,
    checks_worked: Vec<ServiceCheck>,
    via: Option<Via>,
}

impl Builder {
    /// The address and port that the mesh port listens on; port 0 takes a free one. Default:
    /// `127.0.0.1:0`.
    #[must_use]
    pub fn listen(mut self, address: SocketAddr) -> Self {
        self.listen = address;
        self
    }

    /// The address at which other bots connect to this bot. Default: the address listened on.
    #[must_use]
    pub fn target(mut self, target: Target) -> Self {
        self.target = Some(target);
        self
    }

    /// The host at which other bots connect to this bot. The port is the one listened on.
    #[must_use]
    pub fn host(mut self, host: &str) -> Self {
        self.host = Some(host.to_owned());
        self
    }

    /// Labels that describe this node to the whole mesh.
    #[must_use]
    pub fn labels(mut self, labels: Labels) -> Self {
        self.labels = labels;
        self
    }

    /// Which nodes must reach each other, and which must not. All bots of a mesh need the same
    /// rules. Default: all must reach each other.
    #[doc(hidden)]
    #[must_use]
    pub fn rules(mut self, rules: Rules) -> Self {
        self.rules = rules;
        self
    }

    /// Adds an address to join at. The bot's own address may be among them.
    #[must_use]
    pub fn seed(mut self, seed: Seed) -> Self {
        self.seeds.push(seed);
        self
    }

    /// Whether the `dns:` names among the addresses to join at are the list of members. If so, a
    /// dead node that they no longer list is not expected any more. Use this only for names that
    /// list every host, whether it is healthy or not. Default: no.
    #[must_use]
    pub fn remove_unlisted(mut self, remove: bool) -> Self {
        self.remove_unlisted = remove;
        self
    }

    /// Whether the bot waits for the list of members that it stored before a restart. Until it has
    /// the list, for a limited time, it does not claim to know which nodes the mesh expects. Use this
    /// if `serve_api` stores the history in a directory. Default: no.
    #[must_use]
    pub fn wait_for_stored_members(mut self, wait: bool) -> Self {
        self.waits_for_stored = wait;
        self
    }

    /// Whether the bot has the seeds of the run that stored its members. If so, it joins at these
    /// members if no seed admits it. Default: no.
    #[doc(hidden)]
    #[must_use]
    pub fn same_seeds(mut self, are_same: bool) -> Self {
        self.has_same_targets = are_same;
        self
    }

    /// Whether the bot keeps the default rate of probes while a large mesh is calm. It keeps any
    /// other rate in any case. Default: no.
    #[doc(hidden)]
    #[must_use]
    pub fn fixed_rate(mut self, is_fixed: bool) -> Self {
        self.has_fixed_rate = is_fixed;
        self
    }

    /// Whether the bot only shares members and measurements with its peers. Default: no.
    #[doc(hidden)]
    #[must_use]
    pub fn restricted(mut self, is_restricted: bool) -> Self {
        self.is_restricted = is_restricted;
        self
    }

    /// Whether the bot traces the routes to nodes that it does not reach, and those that users ask
    /// for, and looks for broken parallel links. This needs Linux. Default: yes.
    #[must_use]
    pub fn routes(mut self, routes: bool) -> Self {
        self.routes = routes;
        self
    }

    /// Whether the bot holds connections to a few peers, to find short breaks, low loss and cut
    /// connections. This needs Linux, and starts a thread. Default: yes.
    #[must_use]
    pub fn pulse(mut self, pulse: bool) -> Self {
        self.pulse = pulse;
        self
    }

    /// Intervals, rates and retention.
    #[must_use]
    pub fn config(mut self, config: Config) -> Self {
        self.config = config;
        self
    }

    /// TLS in both directions, the mesh tokens, and the proxies whose address many clients share.
    /// The bot presents the first token to its peers. Default: plain text, no token.
    #[must_use]
    pub fn guard(mut self, guard: Guard) -> Self {
        self.guard = guard;
        self
    }

    /// The protocols that this bot speaks. Default: `mesh.v2`, and the Go program's with peers that
    /// support nothing else.
    #[must_use]
    pub fn protocol(mut self, protocol: Protocol) -> Self {
        self.protocol = protocol;
        self
    }

    /// The service checks of this bot, and the TLS settings for `https`. Bots with the same check
    /// share the work. Default: none.
    #[must_use]
    pub fn checks(mut self, checks: Vec<CheckSetting>, trust: Live<Set>) -> Self {
        (self.checks, self.checks_trust) = (checks, trust);
        self
    }

    /// The facts about the Kubernetes cluster that the bot runs in. Default: none.
    #[doc(hidden)]
    #[must_use]
    pub fn platform(mut self, platform: watch::Receiver<Platform>) -> Self {
        self.platform = platform;
        self
    }

    /// The services of this host that worked in the previous run, and are therefore expected.
    #[doc(hidden)]
    #[must_use]
    pub fn checks_worked(mut self, checks: Vec<ServiceCheck>) -> Self {
        self.checks_worked = checks;
        self
    }

    /// Listens and starts the bot. It runs on the current tokio runtime until it leaves the mesh or
    /// its handle is dropped.
    pub async fn start(self) -> Result<Bot, StartError> {
        let (listener, address, core) = self.open().await?;
        Ok(self.assemble(listener.into(), address, core))
    }

    /// Opens the mesh port, and creates the core for it.
    async fn open(&self) -> Result<(TcpListener, SocketAddr, Core), StartError> {
        let problems = self.config.problems();
        if !problems.is_empty() {
            return Err(StartError::Config(problems));
        }
        let listen_error = |source| StartError::Listen { address: self.listen, source };
        let listener =
            canary_net::bind(self.listen).and_then(TcpListener::from_std).map_err(listen_error)?;
        if self.listen.is_ipv6() {
            // The answers to one source port must always take the same one of several links.
            crate::connect::tcp_info::fix_flow_label(&listener);
        }
        let address = listener.local_addr().map_err(listen_error)?;
        let core = self.core(address)?;
        Ok((listener, address, core))
    }

    /// Connects the parts of a bot, and starts its tasks.
    fn assemble(self, door: Door, address: SocketAddr, mut core: Core) -> Bot {
        let can_trace = self.can_trace();
        let host_name = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let target = &core.record().target.clone();
        let names = vec![self.name.as_str().to_owned(), host_name, target.host().to_owned()];
        let mut resolver = Resolver::new(target, address.ip()).listening_at(address, names);
        resolver.via = self.via;
        // Without its targets, the first snapshot would say that this bot has nothing to wait for.
        let targets = fixed_targets(&self.seeds);
        resolver.configure(&targets);
        core.handle_seeds(targets, clock::now());
        // Channels between the parts.
        let (me, me_seen) = watch::channel(Identity::of(&core));
        let (snapshots, snapshot) = watch::channel(Arc::new(core.snapshot(clock::now())));
        let (arrivals_in, arrivals) = mpsc::channel(ARRIVALS_WAITING_MAX);
        let (commands_in, commands) = mpsc::channel(COMMANDS_WAITING_MAX);
        let (traffic, port) = (Arc::<Traffic>::default(), Arc::<canary_net::Stats>::default());
        let stalls = Arc::new(StallWatch::new());
        let stop = CancellationToken::new();

        let links = Links::new(
            resolver.clone(),
            self.guard.clone(),
            Arc::clone(&traffic),
            snapshot.clone(),
        );
        let links = Arc::new(links);
        let service = MeshService::new(
            me_seen,
            snapshot.clone(),
            arrivals_in.clone(),
            Arc::clone(&traffic),
            self.guard.clone(),
            Arc::clone(&port.refused),
        );
        let bridge = self.bridge(&links, &snapshot, arrivals_in, commands_in.clone());
        let host_of_old_bots = bridge.as_ref().map(Bridge::host);
        let old_bots =
            bridge.as_ref().map(|bridge| bridge.service(Arc::clone(&self.guard.proxies)));

        // The bot cannot work without any of these tasks.
        let mut tasks = JoinSet::new();
        let (pulse_refused, is_idle_test_due) = (Arc::default(), Arc::default());
        #[cfg(not(target_os = "linux"))]
        let pulse = None;
        #[cfg(target_os = "linux")]
        let pulse = self.pulse.then(|| {
            use crate::pulse::{Client, Parts, run, server};
            let parts = Parts {
                client: Arc::new(Client {
                    guard: self.guard.clone(),
                    resolver: resolver.clone(),
                    service_resolver: Resolver::new(target, address.ip()),
                }),
                snapshot: snapshot.clone(),
                platform: self.platform.clone(),
                commands: commands_in.clone(),
                is_idle_test_due: Arc::clone(&is_idle_test_due),
            };
            tasks.spawn(named("pulse", run(parts)));
            server::takeover(self.guard.clone(), snapshot.clone(), Arc::clone(&pulse_refused))
        });
        let (guard, counted) = (self.guard.clone(), Arc::clone(&port));
        let serving =
            serve(door, Arc::clone(&service), old_bots, pulse, guard, counted, stop.clone());
        tasks.spawn(named("mesh port", serving));
        let watching = Arc::clone(&stalls);
        tasks.spawn(named("stall watch", async move { watching.watch().await }));
        let (platform, driver) = (self.platform.clone(), commands_in.clone());
        // If the driver has ended, nothing needs the targets.
        let found = async move |found| _ = driver.send(Command::Discovered(found)).await;
        let finding = discover(self.seeds, resolver.clone(), self.remove_unlisted, platform, found);
        tasks.spawn(named("discovery", finding));
        if let Some(bridge) = bridge {
            tasks.spawn(named("bridge to old (Go) bots", bridge.run()));
        }
        let mut checks = self.checks;
        checks.retain(|check| check.runs_on(core.record()));
        let checker =
            Arc::new(Checker::new(checks, self.checks_trust).expecting(self.checks_worked));
        let (following, commands_of_checks) = (Arc::clone(&checker), commands_in.clone());
        let following =
            async move { following.follow_host(self.platform, commands_of_checks).await };
        tasks.spawn(named("checks of services", following));

        let refused = Arc::clone(&port.refused);
        let reader = Reader {
            snapshot,
            commands: commands_in,
            stats: NodeStats { traffic, port, service, links: Arc::clone(&links), pulse_refused },
            is_idle_test_due,
            checker: Arc::clone(&checker),
            describer: Describer::new(Arc::clone(&links), tokio::runtime::Handle::current()),
            recaller: Recaller::new(Arc::clone(&links), tokio::runtime::Handle::current()),
        };
        let prober = Prober::of_bot(self.config.probe_timeout, self.guard, resolver, stalls);
        let driver = Driver::new(Parts {
            core,
            prober: Arc::new(prober),
            links,
            old_bots: host_of_old_bots,
            checker,
            can_trace,
            commands,
            arrivals,
            snapshots,
            me,
            refused,
            refused_pause: crate::driver::refused_clients::pause(self.config.join_interval),
            tasks,
        });
        let driving = tokio::spawn(drive(driver, stop.clone()).in_current_span());
        Bot { address, reader, driving, stop: stop.clone(), _stop: stop.drop_guard() }
    }

    /// The bridge to old bots, if this bot speaks their protocol.
    fn bridge(
        &self,
        links: &Arc<Links>,
        snapshot: &watch::Receiver<Arc<Snapshot>>,
        driver: mpsc::Sender<IncomingRequest>,
        commands: mpsc::Sender<Command>,
    ) -> Option<Bridge> {
        let (events, events_out) = mpsc::channel(old_bots::bridge::EVENTS_WAITING_MAX);
        self.uses_v1().then(|| {
            let network = old_bots::Network {
                links: Arc::clone(links),
                snapshot: snapshot.clone(),
                events,
                driver,
                commands,
                probe_timeout: self.config.probe_timeout,
            };
            Bridge::new(network, events_out, self.protocol == Protocol::Auto)
        })
    }

    /// The core of a bot that listens on `address`.
    fn core(&self, address: SocketAddr) -> Result<Core, StartError> {
        let target = match &self.target {
            Some(target) => target.clone(),
            None if self.host.is_none() && address.ip().is_unspecified() => {
                return Err(StartError::Target { address, source: TargetError::Host });
            }
            None => {
                let host = self.host.clone().unwrap_or_else(|| address.ip().to_string());
                Target::new(&host, address.port())
                    .map_err(|source| StartError::Target { address, source })?
            }
        };
        let seed = getrandom::u64().map_err(StartError::Random)?;
        let (config, name, labels) = (self.config.clone(), self.name.clone(), self.labels.clone());
        let core = Core::new(config, name, target, labels, seed, clock::now())
            .with_outside_gossip(old_bots::outside_gossip(&self.config))
            .with_rules(self.rules.clone(), self.has_credentials());
        let core = if self.waits_for_stored { core.awaiting_stored() } else { core };
        let core = if self.has_same_targets { core.with_same_targets() } else { core };
        let core = if self.has_fixed_rate { core.with_fixed_rate() } else { core };
        let core = if self.is_restricted { core.restricted() } else { core };
        let core = if self.can_trace() { core.with_routes() } else { core };
        Ok(match Release::new(env!("CARGO_PKG_VERSION")) {
            Some(release) => core.with_release(release),
            None => core,
        })
    }

    fn can_trace(&self) -> bool {
        self.routes && cfg!(target_os = "linux")
    }

    /// Whether old bots can be in this mesh. They do not support mesh tokens, client
    /// certificates or mesh names.
    fn uses_v1(&self) -> bool {
        self.protocol != Protocol::V2
            && !self.has_credentials()
            && self.config.mesh_name.as_str().is_empty()
    }

    /// Whether peers need a mesh token or a certificate.
    fn has_credentials(&self) -> bool {
        !self.guard.tokens.get().is_empty() || self.guard.tls.get().requires_certificates
    }
}

/// Runs the driver until it ends or `stop` is cancelled. Then stops all other tasks of the bot.
async fn drive(driver: Driver, stop: CancellationToken) -> End {
    let end = tokio::select! {
        end = driver.drive() => end,
        () = stop.cancelled() => End::Left,
    };
    stop.cancel();
    end
}

/// Wraps a task so that it returns its name. The driver logs the name if the task ends
/// unexpectedly.
fn named(
    name: &'static str,
    task: impl Future<Output = ()> + Send + 'static,
) -> Boxed<&'static str> {
    Box::pin(async move {
        task.await;
        name
    })
}

/// A running bot. Dropping the handle stops the bot without notice to its peers. They detect that
/// as they detect a crash.
#[derive(Debug)]
pub struct Bot {
    address: SocketAddr,
    reader: Reader,
    driving: JoinHandle<End>,
    /// Cancelled when the bot has ended.
    stop: CancellationToken,
    _stop: DropGuard,
}

impl Bot {
    /// Creates a builder for a bot with this name, which must be unique in its mesh.
    pub fn builder(name: NodeName) -> Builder {
        Builder {
            name,
            listen: SocketAddr::from(([127, 0, 0, 1], 0)),
            target: None,
            host: None,
            labels: Labels::default(),
            rules: Rules::NONE,
            seeds: Vec::new(),
            remove_unlisted: false,
            waits_for_stored: false,
            has_same_targets: false,
            has_fixed_rate: false,
            is_restricted: false,
            routes: true,
            pulse: true,
            config: Config::default(),
            guard: Guard::default(),
            protocol: Protocol::default(),
            checks: Vec::new(),
            checks_worked: Vec::new(),
            via: None,
            checks_trust: Live::default(),
            platform: watch::channel(Platform::default()).1,
        }
    }

    /// The address that the mesh port listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The latest snapshot.
    pub fn snapshot(&self) -> Arc<Snapshot> {
        self.reader.snapshot()
    }

    /// A channel with the latest snapshot. Clone it to wait for changes.
    pub fn watch(&self) -> watch::Receiver<Arc<Snapshot>> {
        self.reader.snapshot.clone()
    }

    /// Waits for a snapshot for which `done` returns true. Returns `None` if the bot ends first.
    pub async fn wait_for(&self, mut done: impl FnMut(&Snapshot) -> bool) -> Option<Arc<Snapshot>> {
        let mut snapshot = self.watch();
        let found = snapshot.wait_for(|snapshot| done(snapshot)).await.ok()?;
        Some(Arc::clone(&found))
    }

    /// A reader for other parts of this process.
    pub fn reader(&self) -> Reader {
        self.reader.clone()
    }

    /// Waits until the bot ends by itself.
    pub async fn ended(&mut self) -> End {
        (&mut self.driving).await.unwrap_or(End::Failed)
    }

    /// Leaves the mesh and stops the bot. This takes about a second at most, or seven if its rules
    /// let it dial no other node.
    pub async fn leave(mut self) -> End {
        // If the driver has ended, there is nothing to leave.
        let _ = self.reader.commands.send(Command::Leave).await;
        self.ended().await
    }
}
