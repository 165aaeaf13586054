//! Measures services outside the mesh: those that the operator named, and those that this host itself
//! relies on. The core decides when.
//!
//! Other bots cannot add a check: a measurement is only carried out if the service is in the settings
//! of this bot or in the configuration of its host. [`address_policy`] limits the addresses.

pub(crate) mod address_policy;
mod blocking;
pub(crate) mod closed;
mod cluster;
mod connection;
mod dns;
mod host;
mod ping;
mod problem;
mod route;
pub(crate) mod setting;
mod spares;
mod url;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use canary_core::check_path::Measurement;
use canary_core::limits::{NEIGHBOUR_KEPT_MAX, SERVICE_CHECKS_MAX};
use canary_core::{CheckNote, CheckReport, Failure, PlannedCheck, RowEntry, ServiceCheck, Target};
use canary_net::origin::Origin;
use canary_net::outbound::Proxy;
use canary_net::tls::Set;
use canary_net::{Live, LogThrottle};
use futures_util::future::join;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpStream, UdpSocket};
use tokio::sync::{mpsc, watch};

use crate::channels::Command;
use crate::cluster::{Part, Platform};
use crate::connect::resolve::Resolver;
use crate::netlink;
use address_policy::{Purpose, allow};
use blocking::Blocking;
use closed::is_closed;
use host::{Gateway, HostConfig, ResolverConfig};
use ping::{Pacer, Ping};
use problem::{MeasureError, addresses, echoes, fails, look_up, until, works};
use setting::{Check, CheckSetting, Checked, MYSQL_WARNING, text_of};
use spares::Spares;
use url::Request;

/// How long a connection to a port may take.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long its look-up may take. It ends first, so that a silent name server does not look like a
/// silent service.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(4);
/// How often the configuration of this host is read again. It changes with its network.
const HOST_INTERVAL: Duration = Duration::from_secs(30);
/// If something is missing in it, it is read again after this time. Another program may be writing it.
const HOST_REPEAT: Duration = Duration::from_secs(1);
/// A packet to this port of a gateway makes the kernel ask for its hardware address. The port is
/// reserved for packets without an answer (RFC 863).
const DISCARD_PORT: u16 = 9;
/// How long to wait for an error after this packet.
const GATEWAY_TIMEOUT: Duration = Duration::from_secs(1);
const PING_FORBIDDEN: &str = "the kernel forbids ping; `canary-bot doctor` says how to allow it";
/// How long to wait for the greeting of MySQL.
const GREETING_TIMEOUT: Duration = Duration::from_millis(200);

/// A service to measure.
#[derive(Clone, Debug)]
enum Service {
    Gateway(Gateway),
    NameServer(SocketAddr),
    ApiServer(Target),
    Cluster(Part),
    Given(Check),
    Device(Ping),
}

impl Service {
    fn of(setting: &CheckSetting) -> Self {
        match &setting.checked {
            Checked::Service(check) => Self::Given(check.clone()),
            Checked::Device(ping) => Self::Device(ping.clone()),
        }
    }

    /// The text by which all bots know it, without options.
    fn text(&self) -> String {
        match self {
            Self::Gateway(gateway) => format!("gateway:{}", gateway.address),
            Self::NameServer(address) => format!("name-server:{}", address.ip()),
            Self::ApiServer(address) => format!("api-server:{address}"),
            Self::Cluster(part) => cluster::describe(part).0,
            Self::Given(check) => text_of(check),
            Self::Device(ping) => format!("ping:{}", ping.target.host()),
        }
    }

    /// The port that each of its addresses must serve.
    fn port(&self) -> Option<u16> {
        match self {
            Self::Given(Check::Tcp(target)) => Some(target.port()),
            Self::Given(Check::Http(url)) => Some(url.port()),
            _ => None,
        }
    }

    /// Whether this host had it, and now has no such service at all.
    fn is_lost(&self, host: &HostConfig) -> bool {
        match self {
            Self::Gateway(gateway) => !host.has_route(gateway.is_for_v6),
            Self::NameServer(server) => {
                !host.resolver.has_servers && !host.resolver.servers.contains(server)
            }
            Self::ApiServer(_) | Self::Cluster(_) | Self::Given(_) | Self::Device(_) => false,
        }
    }
}

/// The services that this bot measures.
#[derive(Debug)]
pub(crate) struct Checker {
    given: Vec<CheckSetting>,
    resolver: Resolver,
    /// The authorities to trust at `https`.
    trust: Live<Set>,
    known: Mutex<Arc<Known>>,
    platform: Mutex<Platform>,
    cluster: cluster::Cluster,
    /// When each gateway last answered a packet, and when a port last greeted as MySQL.
    answered: Mutex<BTreeMap<ServiceCheck, Instant>>,
    pacer: Pacer,
    /// Limits the warnings about each check.
    warned: Mutex<BTreeMap<ServiceCheck, LogThrottle>>,
    /// The services of this host that worked in the previous run of the bot.
    worked: Vec<ServiceCheck>,
    notes: Mutex<BTreeMap<ServiceCheck, Vec<CheckNote>>>,
    /// When the latest route was traced.
    traced_at: Mutex<Option<Instant>>,
    blocking: Blocking,
    spares: Spares,
    commands: OnceLock<mpsc::Sender<Command>>,
}

/// The details of one measurement.
#[derive(Debug, Default)]
struct Details {
    /// See [`CheckNote`].
    lifetime: Option<Duration>,
    measurement: Measurement,
}

#[derive(Clone, Debug, Default)]
struct Known {
    services: BTreeMap<ServiceCheck, Service>,
    host: HostConfig,
}

impl Checker {
    pub(crate) fn new(given: Vec<CheckSetting>, trust: Live<Set>) -> Self {
        // Names of checks do not influence what this bot reports about its own look-ups.
        let resolver = Resolver::for_checks();
        let (known, platform, cluster, answered, pacer, warned, worked, notes, commands) =
            Default::default();
        Self {
            given,
            resolver,
            trust,
            known,
            platform,
            cluster,
            answered,
            pacer,
            warned,
            worked,
            notes,
            traced_at: Mutex::default(),
            blocking: Blocking::default(),
            spares: Spares::default(),
            commands,
        }
    }

    pub(crate) fn expecting(self, worked: Vec<ServiceCheck>) -> Self {
        Self { worked, ..self }
    }

    /// Sends the checks to the driver whenever they change. Never returns.
    pub(crate) async fn follow_host(
        &self,
        mut platform: watch::Receiver<Platform>,
        commands: mpsc::Sender<Command>,
    ) {
        self.commands.get_or_init(|| commands.clone());
        let mut sent = Vec::new();
        let mut alarm = canary_net::Alarm::default();
        // A router may have a million routes.
        let read = async || tokio::task::spawn_blocking(HostConfig::read).await.unwrap_or_default();
        loop {
            let mut host = read().await;
            let is_lost = |service: &Service| service.is_lost(&host);
            if canary_net::lock(&self.known).services.values().any(is_lost) {
                alarm.after(HOST_REPEAT).await;
                host = read().await;
            }
            *canary_net::lock(&self.platform) = platform.borrow_and_update().clone();
            let planned = self.plan(host);
            if planned != sent {
                sent.clone_from(&planned);
                // If the driver has ended, nothing needs the checks.
                let _ = commands.send(Command::PlannedChecks(planned)).await;
            }
            tokio::select! {
                () = alarm.after(HOST_INTERVAL) => {}
                Ok(()) = platform.changed() => {}
            }
        }
    }

    /// Replaces the services by those that this host relies on now.
    fn plan(&self, host: HostConfig) -> Vec<PlannedCheck> {
        let mut services = Vec::new();
        if self.given.contains(&Check::Host.into()) {
            let servers = host.resolver.servers.iter().copied().map(Service::NameServer);
            let implied = servers.chain(host.api_server.clone().map(Service::ApiServer));
            let implied = implied.chain(host.gateways().into_iter().map(Service::Gateway));
            // If nothing replaces a service, the host has lost it. That is a fault.
            let before = canary_net::lock(&self.known).services.clone();
            let lost = before.into_values().filter(|service| service.is_lost(&host));
            services.extend(implied.chain(lost).map(|service| (service, true)));
            let name = cluster::known_name(&host.resolver).filter(|_| host.api_server.is_some());
            services.extend(name.map(|name| (Service::Given(Check::Dns(name)), false)));
            let parts = canary_net::lock(&self.platform).parts.clone().into_iter();
            services.extend(
                parts.map(|part| (Service::Cluster(part.clone()), cluster::describe(&part).1)),
            );
        }
        let mut known = Known { host, ..Known::default() };
        let mut planned = Vec::new();
        let given = self.given.iter().filter(|setting| setting.check() != Some(&Check::Host));
        let given = given.map(|setting| (setting.to_string(), Service::of(setting), false));
        let found =
            services.into_iter().map(|(found, is_implied)| (found.text(), found, is_implied));
        for (text, service, is_implied) in given.chain(found) {
            // The parser of the settings has checked the text.
            let Ok(check) = text.parse::<ServiceCheck>() else { continue };
            if known.services.len() < SERVICE_CHECKS_MAX && !known.services.contains_key(&check) {
                known.services.insert(check.clone(), service);
                let is_implied = is_implied && !self.worked.contains(&check);
                planned.push(PlannedCheck { check, is_implied });
            }
        }
        canary_net::lock(&self.warned).retain(|check, _| known.services.contains_key(check));
        canary_net::lock(&self.notes).retain(|check, _| known.services.contains_key(check));
        canary_net::lock(&self.answered).retain(|check, _| known.services.contains_key(check));
        *canary_net::lock(&self.known) = Arc::new(known);
        planned
    }

    /// Measures one service. `None` if this host cannot do that, or if it has no such check.
    pub(crate) async fn measure(&self, check: &ServiceCheck) -> Option<CheckReport> {
        let known = Arc::clone(&canary_net::lock(&self.known));
        let service = known.services.get(check)?;
        let mut details = Details::default();
        let measured = if service.is_lost(&known.host) {
            Err(MeasureError::Failed(Failure::Unreachable))
        } else {
            self.ask(check, service, &known.host.resolver, &mut details).await
        };
        // Other texts may have secrets.
        let reason = match (&measured, service) {
            (
                Err(MeasureError::Explained(Failure::Tls | Failure::Protocol | Failure::Dns, why)),
                _,
            ) => why.split(" (").next(),
            (Err(MeasureError::Explained(_, why)), Service::Device(_)) => Some(why.as_str()),
            (Err(MeasureError::PingForbidden), _) => Some(PING_FORBIDDEN),
            (Err(MeasureError::Misconfigured(_)), _) => {
                Some("its address is not allowed, or its file cannot be read")
            }
            (Err(MeasureError::NotTried), Service::Given(Check::Http(_))) => {
                Some("status 429, or the host has no free socket")
            }
            (Err(MeasureError::NotTried), Service::Given(Check::Closed(_))) => {
                Some("name not resolved, or no route")
            }
            _ => None,
        };
        self.note(check, reason, &details);
        let report = self.report(check, measured)?;
        let mut measurement = details.measurement;
        measurement.phases.failed.take_if(|_| report.outcome.is_ok());
        if let Some(port) = service.port().filter(|_| report.outcome.is_ok()) {
            self.spares.test(check, port, &mut measurement).await;
        }
        Some(CheckReport { measurement, ..report })
    }

    /// The result of a measurement. It logs the errors that need an explanation.
    fn report(
        &self,
        check: &ServiceCheck,
        measured: Result<CheckReport, MeasureError>,
    ) -> Option<CheckReport> {
        match measured {
            Ok(report) => Some(report),
            Err(MeasureError::Failed(failure)) => Some(fails(failure)),
            Err(MeasureError::Explained(failure, why)) => {
                self.warn(check, "a check fails", why);
                Some(fails(failure))
            }
            Err(MeasureError::NotTried) => None,
            Err(MeasureError::PingForbidden) => {
                static LINES: LogThrottle = LogThrottle::new();
                if LINES.allows().is_some() {
                    tracing::warn!("checks by ping are not measured: {PING_FORBIDDEN}");
                }
                None
            }
            Err(MeasureError::Misconfigured(why)) => {
                self.warn(check, "a check is not measured; correct --check", why);
                None
            }
        }
    }

    /// Publishes more about a measurement than its result can hold.
    fn note(&self, check: &ServiceCheck, reason: Option<&str>, details: &Details) {
        let mut notes = canary_net::lock(&self.notes);
        let before = notes.remove(check).unwrap_or_default();
        let found = &details.measurement.found;
        let mut own = match found.is_empty() && !before.is_empty() {
            true => before.clone(),
            false => canary_core::addresses::notes(found.clone()),
        };
        // The row keeps the end of the certificate until a failure is confirmed.
        own[0].lifetime = details.lifetime.or(before.first().and_then(|note| note.lifetime));
        own[0].reason = reason.map(str::to_owned);
        let is_new = own != before;
        notes.insert(check.clone(), own);
        let all = notes.iter().flat_map(|(check, own)| own.iter().map(move |note| (check, note)));
        if is_new
            && let Some((commands, entry)) = self.commands.get().zip(RowEntry::of_checks(all))
            && commands.try_send(Command::Publish { entry, is_urgent: false }).is_err()
        {
            notes.insert(check.clone(), before);
        }
    }

    /// Logs a warning about a check, at most once a minute.
    fn warn(&self, check: &ServiceCheck, what: &str, why: String) {
        if canary_net::lock(&self.warned).entry(check.clone()).or_default().allows().is_some() {
            tracing::warn!(%check, why, "{what}");
        }
    }

    async fn ask(
        &self,
        check: &ServiceCheck,
        service: &Service,
        resolver: &ResolverConfig,
        details: &mut Details,
    ) -> Result<CheckReport, MeasureError> {
        let measurement = &mut details.measurement;
        match service {
            Service::Gateway(gateway) => self.gateway(check, *gateway, measurement).await,
            Service::NameServer(server) => dns::serves(*server, resolver, measurement).await,
            Service::Cluster(part) => self.cluster.measure(part, &self.resolver, resolver).await,
            Service::ApiServer(address) => {
                let account = canary_net::lock(&self.platform).account.clone();
                if let Some((trust, token)) = account {
                    let request = self.request(check, cluster::readiness(address, &token)?).await?;
                    let requested = request.measure(None, &self.resolver, &trust.get()).await;
                    *details = requested.details;
                    return requested.result;
                }
                Ok(self.connect(address, measurement).await?.1)
            }
            Service::Given(Check::Dns(name)) => dns::resolves(name, resolver, measurement).await,
            Service::Given(Check::Tcp(target)) => {
                let (stream, report) = self.connect(target, measurement).await?;
                if is_mysql(stream).await && self.note_answer(check).is_none() {
                    self.warn(check, "a check may lock this host out", MYSQL_WARNING.to_owned());
                }
                Ok(report)
            }
            Service::Given(Check::Closed(target)) => {
                // Without an address, no connection is tried.
                let found = addresses(&self.resolver, target, LOOK_UP_TIMEOUT).await;
                is_closed(&found.map_err(|_| MeasureError::NotTried)?, target.host()).await
            }
            Service::Given(Check::Http(url)) => {
                let request = self.request(check, Origin::clone(url)).await?;
                let requested =
                    request.measure(Proxy::of(url), &self.resolver, &self.trust.get()).await;
                *details = requested.details;
                requested.result
            }
            Service::Given(Check::Host) => Err(MeasureError::NotTried),
            Service::Device(ping) => self.ping(ping, measurement).await,
        }
    }

    /// Notes that a service has answered, and returns when it did so before.
    fn note_answer(&self, check: &ServiceCheck) -> Option<Instant> {
        canary_net::lock(&self.answered).insert(check.clone(), Instant::now())
    }

    async fn ping(
        &self,
        ping: &Ping,
        measurement: &mut Measurement,
    ) -> Result<CheckReport, MeasureError> {
        let found = look_up(&self.resolver, &ping.target, LOOK_UP_TIMEOUT, measurement).await?;
        // A row need not repeat an address that the text of the check has.
        if ping.target.host().parse::<IpAddr>().is_ok() {
            measurement.found.clear();
        }
        ping.measure(&found, &self.pacer, measurement).await
    }

    /// The request of a URL. Its files may be on a mount that hangs.
    async fn request(&self, check: &ServiceCheck, url: Origin) -> Result<Request, MeasureError> {
        let late = format!("{url}: a file is not read in time; look at its file system");
        let request = self.blocking.run(check, move || Request::of(&url)).await;
        request.unwrap_or(Err(late)).map_err(MeasureError::Misconfigured)
    }

    async fn connect(
        &self,
        target: &Target,
        measurement: &mut Measurement,
    ) -> Result<(TcpStream, CheckReport), MeasureError> {
        let deadline = Instant::now() + TIMEOUT;
        let found = look_up(&self.resolver, target, LOOK_UP_TIMEOUT, measurement).await?;
        let (connection, overtaken) =
            until(deadline, connection::open(&found, measurement)).await?;
        let ((), late) = join(connection.record(measurement), overtaken.wait()).await;
        late.record(measurement);
        Ok((connection.stream, works(Some(connection.took))))
    }

    /// Checks that a gateway is there. Many gateways answer no connection, but each must answer
    /// requests for its hardware address.
    async fn gateway(
        &self,
        check: &ServiceCheck,
        gateway: Gateway,
        measurement: &mut Measurement,
    ) -> Result<CheckReport, MeasureError> {
        let Gateway { address, interface, .. } = gateway;
        let to = host::on_link(address, DISCARD_PORT, interface);
        allow(to, Purpose::Gateway)?;
        if let Some(took) = ping::answers(to).await {
            self.note_answer(check);
            return Ok(echoes(took, measurement));
        }
        let begun = Instant::now();
        let sent = async {
            let socket = match to {
                SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?,
                SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).await?,
            };
            socket.connect(to).await?;
            socket.send(&[]).await?;
            socket.recv(&mut [0]).await
        };
        // It may say that nothing listens at this port. Any other error comes from a firewall, here
        // or at the gateway.
        let answer = tokio::time::timeout(GATEWAY_TIMEOUT, sent).await;
        if let Ok(Ok(_) | Err(io::ErrorKind::ConnectionRefused)) =
            answer.map(|sent| sent.map_err(|error| error.kind()))
        {
            self.note_answer(check);
            return Ok(echoes(begun.elapsed(), measurement));
        }
        let asked =
            self.blocking.run(check, move || netlink::neighbour_answers(address, interface));
        let answered_at = canary_net::lock(&self.answered).get(check).copied();
        match asked.await.ok_or(MeasureError::NotTried)? {
            // It has just fallen silent, and the kernel may only remember its hardware address.
            Some(true) if answered_at.is_some_and(|at| at.elapsed() < NEIGHBOUR_KEPT_MAX) => {
                Err(MeasureError::NotTried)
            }
            Some(true) => Ok(works(None)),
            Some(false) => Err(MeasureError::Failed(Failure::Unreachable)),
            // The kernel does not ask it, so silence only shows something if it has answered before.
            None if answered_at.is_some() => Err(MeasureError::Failed(Failure::Timeout)),
            None => Err(MeasureError::NotTried),
        }
    }
}

/// Whether a server sends the first packet of MySQL: a short length, the number 0 and the version 10.
async fn is_mysql(mut stream: TcpStream) -> bool {
    let mut head = [0; 5];
    let read = tokio::time::timeout(GREETING_TIMEOUT, stream.read_exact(&mut head)).await;
    matches!((read, head), (Ok(Ok(_)), [_, 0, 0, 0, 10]))
}

#[cfg(test)]
mod tests;
