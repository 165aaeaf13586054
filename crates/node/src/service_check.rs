//! Measures services outside the mesh: those that the operator named, and those that this host itself
//! relies on. The core decides when.
//!
//! Other bots cannot add a check: a measurement is only carried out if the service is in the settings
//! of this bot or in the configuration of its host. [`address_policy`] limits the addresses.

pub(crate) mod address_policy;
mod dns;
mod host;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::str::FromStr;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bytes::Bytes;
use canary_core::limits::SERVICE_CHECKS_MAX;
use canary_core::{CheckReport, Failure, PlannedCheck, ServiceCheck, Target, TargetError, Wall};
use canary_net::origin::{DialError, Origin, OriginError};
use canary_net::tls::Set;
use canary_net::{Live, LogThrottle};
use http::{Request, StatusCode, header};
use http_body_util::Full;
use tokio::net::UdpSocket;
use tokio::sync::mpsc;

use crate::connect::connect_any;
use crate::connect::failure::{ErrorSource, connect_error_source, error_source};
use crate::connect::resolve::Resolver;
use crate::driver::channels::Command;
use address_policy::{DNS_PORT, Forbidden, Purpose, allow};
use dns::{DnsAnswer, Record};
use host::{HostConfig, NAME_SERVERS_MAX, ResolverConfig};

/// How long a measurement may take.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long its look-up may take. It ends first, so that a silent name server does not look like a
/// silent service.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(4);
/// How often the configuration of this host is read again. It changes with its network.
const HOST_INTERVAL: Duration = Duration::from_secs(30);
/// If something is missing in it, it is read again after this time. Another program may be writing it.
const HOST_REPEAT: Duration = Duration::from_secs(1);
/// Most checks of one host that `host` adds: a gateway, an API server and the name servers.
const HOST_CHECKS_MAX: usize = 2 + NAME_SERVERS_MAX;
/// A packet to this port of a gateway makes the kernel ask for its hardware address. The port is
/// reserved for packets without an answer (RFC 863).
const DISCARD_PORT: u16 = 9;
/// How long to wait for an error after this packet.
const GATEWAY_TIMEOUT: Duration = Duration::from_secs(1);

/// A setting that adds checks of services outside the mesh.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Check {
    /// The name servers and the default gateway of this host and, in Kubernetes, the API server.
    Host,
    /// A name that the name servers of this host must know.
    Dns(String),
    /// A port that must accept connections.
    Tcp(Target),
    /// A port that must not accept connections.
    Closed(Target),
    /// A URL that must be answered with a status from 200 to 399.
    Http(Box<Origin>),
}

/// Why a text is no [`Check`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckError {
    /// It has none of the forms.
    #[error(
        "it is no check; write host, dns:NAME, tcp:HOST:PORT, closed:HOST:PORT, or a URL with http or https"
    )]
    Form,
    /// The name of a `dns:` check is no domain name.
    #[error("it has no domain name; write dns:NAME, such as dns:db.example.net")]
    Name,
    /// The target of a `tcp:` or `closed:` check is invalid.
    #[error("{0}")]
    Target(TargetError),
    /// The URL is invalid.
    #[error("{0}")]
    Url(OriginError),
    /// The text is too long, or has invisible characters.
    #[error(transparent)]
    Text(#[from] canary_core::CheckTextError),
    /// The address is not allowed.
    #[error("{0}; choose another address")]
    Forbidden(Forbidden),
}

/// Why a bot cannot have all of these checks.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChecksError {
    /// There are too many.
    #[error(
        "there are {count} checks, and a bot has at most {SERVICE_CHECKS_MAX}; remove some (host counts as {HOST_CHECKS_MAX})"
    )]
    Many {
        /// How many there are.
        count: usize,
    },
    /// Two URLs have the same text, because it has no query.
    #[error("two URLs differ only in their query, and both are shown as {0}; use another path")]
    Alike(String),
}

impl FromStr for Check {
    type Err = CheckError;

    fn from_str(text: &str) -> Result<Self, CheckError> {
        if text.eq_ignore_ascii_case("host") {
            return Ok(Self::Host);
        }
        text.parse::<ServiceCheck>()?;
        let (scheme, rest) = text.split_once(':').ok_or(CheckError::Form)?;
        let target = || rest.parse::<Target>().map_err(CheckError::Target);
        let (check, host) = match scheme.to_ascii_lowercase().as_str() {
            "dns" if dns::is_name(rest) => (Self::Dns(rest.to_ascii_lowercase()), String::new()),
            "dns" => return Err(CheckError::Name),
            "tcp" => (Self::Tcp(target()?), target()?.host().to_owned()),
            "closed" => (Self::Closed(target()?), target()?.host().to_owned()),
            "http" | "https" => {
                let origin: Origin = text.parse().map_err(CheckError::Url)?;
                let host = origin.host().to_owned();
                (Self::Http(Box::new(origin)), host)
            }
            _ => return Err(CheckError::Form),
        };
        address_policy::allow_host(&host).map_err(CheckError::Forbidden)?;
        // This text may be longer than the given one.
        Service::Given(check.clone()).text().parse::<ServiceCheck>()?;
        Ok(check)
    }
}

impl Check {
    /// Whether it needs authorities to trust.
    pub fn is_secure(&self) -> bool {
        matches!(self, Self::Http(origin) if origin.is_secure())
    }

    /// Verifies that a bot can have all of these checks.
    pub fn verify_all(checks: &[Self]) -> Result<(), ChecksError> {
        let mut texts = BTreeMap::new();
        for check in checks {
            let text = Service::Given(check.clone()).text();
            if *texts.entry(text.clone()).or_insert(check) != check {
                return Err(ChecksError::Alike(text));
            }
        }
        let of_host = if checks.contains(&Self::Host) { HOST_CHECKS_MAX - 1 } else { 0 };
        let count = texts.len() + of_host;
        if count > SERVICE_CHECKS_MAX { Err(ChecksError::Many { count }) } else { Ok(()) }
    }
}

/// A service to measure.
#[derive(Clone, Debug)]
enum Service {
    Gateway(Ipv4Addr),
    NameServer(IpAddr),
    ApiServer(SocketAddr),
    Given(Check),
}

impl Service {
    /// The text by which all bots know it. It has no query, which may contain a key.
    fn text(&self) -> String {
        match self {
            Self::Gateway(address) => format!("gateway:{address}"),
            Self::NameServer(address) => format!("name-server:{address}"),
            Self::ApiServer(address) => format!("api-server:{address}"),
            Self::Given(Check::Host) => "host".to_owned(),
            Self::Given(Check::Dns(name)) => format!("dns:{name}"),
            Self::Given(Check::Tcp(target)) => format!("tcp:{target}"),
            Self::Given(Check::Closed(target)) => format!("closed:{target}"),
            Self::Given(Check::Http(origin)) => origin.to_string(),
        }
    }

    /// Whether this host had it, and now has no such service at all.
    fn is_lost(&self, host: &HostConfig) -> bool {
        match self {
            Self::Gateway(_) => !host.has_default_route,
            Self::NameServer(_) => !host.resolver.has_servers,
            Self::ApiServer(_) | Self::Given(_) => false,
        }
    }
}

/// Why there is no result.
#[derive(Debug)]
enum Problem {
    /// The service does not work.
    Failed(Failure),
    /// This host could not try, or the service has too many clients to answer this one.
    NotTried,
    /// The address is not allowed.
    Forbidden(Forbidden),
}

impl Problem {
    fn of_connect(error: &io::Error) -> Self {
        match connect_error_source(error) {
            ErrorSource::Network(failure) => Self::Failed(failure),
            ErrorSource::ThisHost => Self::NotTried,
        }
    }

    fn of_dial(error: &DialError) -> Self {
        match error {
            DialError::Connect { source, .. } => Self::of_connect(source),
            // The peer may also close the connection.
            DialError::Tls { source, .. } => match error_source(source) {
                ErrorSource::Network(Failure::Reset) => Self::Failed(Failure::Reset),
                _ => Self::Failed(Failure::Tls),
            },
            DialError::Http { .. } => Self::Failed(Failure::Protocol),
        }
    }
}

/// The services that this bot measures.
#[derive(Debug)]
pub(crate) struct Checker {
    given: Vec<Check>,
    resolver: Resolver,
    /// The authorities to trust at `https`.
    trust: Live<Set>,
    known: Mutex<Known>,
    refused: LogThrottle,
}

#[derive(Clone, Debug, Default)]
struct Known {
    services: BTreeMap<ServiceCheck, Service>,
    host: HostConfig,
}

impl Checker {
    pub(crate) fn new(given: Vec<Check>, trust: Live<Set>) -> Self {
        // Names of checks do not influence what this bot reports about its own look-ups.
        let resolver = Resolver::for_checks();
        Self { given, resolver, trust, known: Mutex::default(), refused: LogThrottle::new() }
    }

    /// Sends the checks to the driver whenever they change. Never returns.
    pub(crate) async fn follow_host(&self, commands: mpsc::Sender<Command>) {
        let mut sent = Vec::new();
        let mut alarm = canary_net::Alarm::default();
        loop {
            let mut host = HostConfig::read();
            if !host.has_default_route || !host.resolver.has_servers {
                alarm.after(HOST_REPEAT).await;
                host = HostConfig::read();
            }
            let planned = self.plan(host);
            if planned != sent {
                sent.clone_from(&planned);
                // If the driver has ended, nothing needs the checks.
                let _ = commands.send(Command::PlannedChecks(planned)).await;
            }
            alarm.after(HOST_INTERVAL).await;
        }
    }

    /// Replaces the services by those that this host relies on now.
    fn plan(&self, host: HostConfig) -> Vec<PlannedCheck> {
        let named = self.given.iter().filter(|check| **check != Check::Host);
        let mut services: Vec<_> =
            named.map(|check| (Service::Given(check.clone()), false)).collect();
        if self.given.contains(&Check::Host) {
            // Some networks of containers have a link-local gateway on the host itself.
            let gateway = host.gateway.filter(|address| !address.is_link_local());
            let servers = host.resolver.servers.iter();
            let implied = gateway.map(Service::Gateway).into_iter();
            let implied = implied.chain(servers.map(|address| Service::NameServer(*address)));
            let implied = implied.chain(host.api_server.map(Service::ApiServer));
            // If nothing replaces a service, the host has lost it. That is a fault.
            let before = canary_net::lock(&self.known).services.clone();
            let lost = before.into_values().filter(|service| service.is_lost(&host));
            services.extend(implied.chain(lost).map(|service| (service, true)));
        }
        let mut known = Known { host, ..Known::default() };
        let mut planned = Vec::new();
        for (service, is_implied) in services {
            // The parser of the settings has checked the text.
            let Ok(check) = service.text().parse::<ServiceCheck>() else { continue };
            known.services.insert(check.clone(), service);
            planned.push(PlannedCheck { check, is_implied });
        }
        *canary_net::lock(&self.known) = known;
        planned
    }

    /// Measures one service. `None` if this host cannot do that, or if it has no such check.
    pub(crate) async fn measure(&self, check: &ServiceCheck) -> Option<CheckReport> {
        let known = canary_net::lock(&self.known).clone();
        let service = known.services.get(check)?;
        let measured = if service.is_lost(&known.host) {
            Err(Problem::Failed(Failure::Unreachable))
        } else {
            self.measure_service(service, &known.host.resolver).await
        };
        match measured {
            Ok(report) => Some(report),
            Err(Problem::Failed(failure)) => {
                Some(CheckReport { outcome: Err(failure), status: None, expires: None })
            }
            Err(Problem::NotTried) => None,
            Err(Problem::Forbidden(why)) => {
                if let Some(left_out) = self.refused.allows() {
                    tracing::warn!(%check, %why, left_out, "a check is not measured; correct --check");
                }
                None
            }
        }
    }

    async fn measure_service(
        &self,
        service: &Service,
        resolver: &ResolverConfig,
    ) -> Result<CheckReport, Problem> {
        if let Service::Given(Check::Closed(target)) = service {
            let addresses = match self.addresses(target).await {
                // Without an address, no connection was tried.
                Err(Problem::Failed(_)) => return Err(Problem::NotTried),
                found => found?,
            };
            return is_closed(&addresses, target.host()).await;
        }
        let answering = self.ask(service, resolver);
        let answered = tokio::time::timeout(TIMEOUT, answering).await;
        answered.unwrap_or(Err(Problem::Failed(Failure::Timeout)))
    }

    /// Measures a service that must answer.
    async fn ask(
        &self,
        service: &Service,
        resolver: &ResolverConfig,
    ) -> Result<CheckReport, Problem> {
        match service {
            Service::Gateway(address) => gateway(*address).await,
            Service::NameServer(server) => {
                let domain = resolver.domain.as_deref().unwrap_or(".");
                let begun = Instant::now();
                let answer = query(*server, domain, Record::Soa, resolver).await?;
                match answer.code {
                    DnsAnswer::SERVER_FAILED => Err(Problem::Failed(Failure::Dns)),
                    _ => Ok(works(Some(begun.elapsed()))),
                }
            }
            Service::ApiServer(address) => connects(&[*address], &address.ip().to_string()).await,
            Service::Given(Check::Dns(name)) => resolves(name, resolver).await,
            Service::Given(Check::Tcp(target)) => {
                connects(&self.addresses(target).await?, target.host()).await
            }
            Service::Given(Check::Http(origin)) => self.responds(origin).await,
            Service::Given(Check::Host | Check::Closed(_)) => Err(Problem::NotTried),
        }
    }

    async fn addresses(&self, target: &Target) -> Result<Vec<SocketAddr>, Problem> {
        let resolved = self.resolver.resolve(target, LOOK_UP_TIMEOUT).await;
        resolved.map_err(|error| match error.is_own_fault() {
            true => Problem::NotTried,
            false => Problem::Failed(Failure::Dns),
        })
    }

    /// Requests a URL. Redirects count as an answer, and are not followed.
    async fn responds(&self, origin: &Origin) -> Result<CheckReport, Problem> {
        let target = Target::new(origin.host(), origin.port()).map_err(|_| Problem::NotTried)?;
        let addresses = allowed(&self.addresses(&target).await?, origin.host())?;
        let begun = Instant::now();
        let (stream, _) =
            connect_any(&addresses).await.map_err(|error| Problem::of_connect(&error))?;
        let (mut sender, certificate) = origin
            .speak_over(stream, self.trust.get().client.clone())
            .await
            .map_err(|error| Problem::of_dial(&error))?;
        let request = Request::get(origin.path())
            .header(header::HOST, origin.authority())
            .header(header::USER_AGENT, concat!("canary-bot/", env!("CARGO_PKG_VERSION")))
            .header(header::CONNECTION, "close")
            .body(Full::new(Bytes::new()))
            .map_err(|_| Problem::NotTried)?;
        let response = sender.send_request(request).await;
        let failure = |error: hyper::Error| match error.is_parse() {
            true => Failure::Protocol,
            false => Failure::Reset,
        };
        let status = response.map_err(|error| Problem::Failed(failure(error)))?.status();
        if status == StatusCode::TOO_MANY_REQUESTS {
            return Err(Problem::NotTried);
        }
        let is_well = status.is_success() || status.is_redirection();
        Ok(CheckReport {
            outcome: if is_well { Ok(Some(begun.elapsed())) } else { Err(Failure::Protocol) },
            status: Some(status.as_u16()),
            expires: certificate
                .map(|facts| Wall::from_unix_millis(facts.expires_unix().saturating_mul(1000))),
        })
    }
}

fn works(took: Option<Duration>) -> CheckReport {
    CheckReport { outcome: Ok(took), status: None, expires: None }
}

/// The addresses of a service that checks may connect to.
fn allowed(addresses: &[SocketAddr], host: &str) -> Result<Vec<SocketAddr>, Problem> {
    let (mut allowed, mut forbidden) = (Vec::new(), None);
    for address in addresses {
        match allow(*address, Purpose::Service { host }) {
            Ok(()) => allowed.push(*address),
            Err(why) => forbidden = Some(why),
        }
    }
    match forbidden {
        Some(why) if allowed.is_empty() => Err(Problem::Forbidden(why)),
        _ => Ok(allowed),
    }
}

async fn connects(addresses: &[SocketAddr], host: &str) -> Result<CheckReport, Problem> {
    let connected = connect_any(&allowed(addresses, host)?).await;
    let (_, took) = connected.map_err(|error| Problem::of_connect(&error))?;
    Ok(works(Some(took)))
}

/// Checks that a port accepts no connection. Most firewalls do not answer.
async fn is_closed(addresses: &[SocketAddr], host: &str) -> Result<CheckReport, Problem> {
    let addresses = allowed(addresses, host)?;
    let Ok(connected) = tokio::time::timeout(TIMEOUT, connect_any(&addresses)).await else {
        return Ok(works(None));
    };
    let Err(error) = connected else { return Err(Problem::Failed(Failure::Other)) };
    let is_cut =
        matches!(error.kind(), io::ErrorKind::NetworkUnreachable | io::ErrorKind::NetworkDown);
    match connect_error_source(&error) {
        // Without a route, nothing was tried.
        ErrorSource::Network(_) if !is_cut => Ok(works(None)),
        ErrorSource::Network(_) | ErrorSource::ThisHost => Err(Problem::NotTried),
    }
}

/// Sends a question to a name server of this host.
async fn query(
    server: IpAddr,
    name: &str,
    record: Record,
    resolver: &ResolverConfig,
) -> Result<DnsAnswer, Problem> {
    let address = SocketAddr::new(server, DNS_PORT);
    allow(address, Purpose::Dns { servers: &resolver.servers }).map_err(Problem::Forbidden)?;
    dns::ask(address, name, record).await.map_err(|error| Problem::of_connect(&error))
}

/// Looks a name up. Like the system, it asks the next name server if one does not answer or fails.
async fn resolves(name: &str, resolver: &ResolverConfig) -> Result<CheckReport, Problem> {
    let mut problem = Problem::NotTried;
    let begun = Instant::now();
    for server in &resolver.servers {
        for record in [Record::A, Record::Aaaa] {
            match query(*server, name, record, resolver).await {
                Ok(DnsAnswer { code: 0, has_records: true }) => {
                    return Ok(works(Some(begun.elapsed())));
                }
                // The name may only have addresses of the other family.
                Ok(DnsAnswer { code: 0, .. }) if record == Record::A => {}
                Ok(answer) if answer.is_unknown() => {
                    problem = Problem::Failed(Failure::Dns);
                    break;
                }
                Ok(_) => return Err(Problem::Failed(Failure::Dns)),
                Err(error) => {
                    problem = error;
                    break;
                }
            }
        }
    }
    Err(problem)
}

/// Checks that a gateway is there. Many gateways answer no connection, but each must answer requests
/// for its hardware address.
async fn gateway(address: Ipv4Addr) -> Result<CheckReport, Problem> {
    let to = SocketAddr::from((address, DISCARD_PORT));
    allow(to, Purpose::Service { host: "" }).map_err(Problem::Forbidden)?;
    let begun = Instant::now();
    let sent = async {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?;
        socket.connect(to).await?;
        socket.send(&[]).await?;
        socket.recv(&mut [0]).await
    };
    match tokio::time::timeout(GATEWAY_TIMEOUT, sent).await {
        Ok(Ok(_)) => Ok(works(Some(begun.elapsed()))),
        // It says that nothing listens at this port.
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
            Ok(works(Some(begun.elapsed())))
        }
        // Any other error comes from a firewall, here or at the gateway.
        Ok(Err(_)) | Err(_) => match host::neighbour_answers(address) {
            Some(true) => Ok(works(None)),
            Some(false) => Err(Problem::Failed(Failure::Unreachable)),
            None => Err(Problem::NotTried),
        },
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    #[test]
    fn a_check_is_read_and_its_text_has_no_secrets() {
        for (text, shown) in [
            ("dns:DB.example", "dns:db.example"),
            ("tcp:db.example:5432", "tcp:db.example:5432"),
            ("TCP:[fd00::1]:5432", "tcp:[fd00::1]:5432"),
            ("closed:10.0.0.9:23", "closed:10.0.0.9:23"),
            ("https://pay.example/health?key=secret", "https://pay.example/health"),
            ("http://127.0.0.1:8000", "http://127.0.0.1:8000/"),
        ] {
            let check: Check = text.parse().unwrap();
            assert_eq!(Service::Given(check).text(), shown, "{text}");
        }
        assert_eq!("Host".parse(), Ok(Check::Host));
        for (text, why) in [
            ("db.example", "write host, dns:NAME"),
            ("udp:db:53", "write host, dns:NAME"),
            ("dns:db:53", "write dns:NAME"),
            ("dns:", "write dns:NAME"),
            ("tcp:db", "port"),
            ("https://user:secret@a", "no place for a user"),
            ("http://169.254.169.254/latest", "link-local or metadata"),
            ("tcp:[::ffff:169.254.169.254]:80", "link-local or metadata"),
            ("tcp:0.0.0.0:80", "not the address of a host"),
        ] {
            let error = text.parse::<Check>().unwrap_err().to_string();
            assert!(error.contains(why), "{text}: {error}");
        }
    }

    #[tokio::test]
    async fn only_planned_checks_are_measured() {
        let checker = Checker::new(vec!["tcp:localhost:1".parse().unwrap()], Live::default());
        let planned = checker.plan(HostConfig::default());
        assert_eq!(planned.len(), 1);
        assert!(!planned[0].is_implied);
        let foreign = "tcp:127.0.0.1:1".parse().unwrap();
        assert_eq!(checker.measure(&foreign).await, None);
    }

    #[test]
    fn checks_that_would_be_dropped_are_refused() {
        let verify = |texts: &[String]| {
            Check::verify_all(&texts.iter().map(|text| text.parse().unwrap()).collect::<Vec<_>>())
        };
        let ports = |count: usize| (1..=count).map(|port| format!("tcp:db:{port}"));
        let host = || std::iter::once("host".to_owned());
        assert_eq!(verify(&ports(32).chain(ports(1)).collect::<Vec<_>>()), Ok(()));
        assert_eq!(verify(&ports(27).chain(host()).collect::<Vec<_>>()), Ok(()));
        let many = Err(ChecksError::Many { count: 33 });
        assert_eq!(verify(&ports(33).collect::<Vec<_>>()), many);
        assert_eq!(verify(&ports(28).chain(host()).collect::<Vec<_>>()), many);
        let url = |query| format!("https://pay.example/health?{query}");
        let alike = Err(ChecksError::Alike("https://pay.example/health".to_owned()));
        assert_eq!(verify(&[url("a"), url("b")]), alike);
        assert_eq!(verify(&[url("a"), url("a")]), Ok(()));
    }

    #[tokio::test]
    async fn a_host_that_loses_its_gateway_and_name_servers_reports_them_as_failed() {
        let checker = Checker::new(vec![Check::Host], Live::default());
        let plan = |gateway: Option<Ipv4Addr>, server: Option<&str>| {
            let servers: Vec<IpAddr> = server.iter().map(|ip| ip.parse().unwrap()).collect();
            let has_servers = server.is_some();
            let resolver = ResolverConfig { servers, has_servers, domain: None };
            let has_default_route = gateway.is_some();
            let host = HostConfig { resolver, has_default_route, gateway, api_server: None };
            let planned = checker.plan(host).into_iter();
            planned.map(|planned| planned.check.to_string()).collect::<Vec<_>>()
        };
        let both = ["gateway:10.0.0.1", "name-server:10.0.0.2"];
        assert_eq!(plan(Some(Ipv4Addr::new(10, 0, 0, 1)), Some("10.0.0.2")), both);
        assert_eq!(plan(None, None), both);
        for check in both {
            let report = checker.measure(&check.parse().unwrap()).await.unwrap();
            assert_eq!(report.outcome, Err(Failure::Unreachable), "{check}");
        }
        // Another one replaces them. The host itself answers at a link-local gateway.
        let link_local = Some(Ipv4Addr::new(169, 254, 1, 1));
        assert_eq!(plan(link_local, Some("10.0.0.3")), ["name-server:10.0.0.3"]);
    }

    #[tokio::test]
    async fn the_status_of_a_page_shows_whether_it_works() {
        for (status, expected) in
            [(204, Some(true)), (302, Some(true)), (503, Some(false)), (429, None)]
        {
            let page = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let text = format!("http://{}/", page.local_addr().unwrap());
            tokio::spawn(async move {
                let (mut stream, _) = page.accept().await.unwrap();
                let head = format!("HTTP/1.1 {status} Test\r\nContent-Length: 0\r\n\r\n");
                assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
                stream.write_all(head.as_bytes()).await.unwrap();
            });
            let checker = Checker::new(vec![text.parse().unwrap()], Live::default());
            checker.plan(HostConfig::default());
            let report = checker.measure(&text.parse().unwrap()).await;
            assert_eq!(report.map(|report| report.outcome.is_ok()), expected, "{status}");
        }
    }

    #[tokio::test]
    async fn connections_to_services_are_measured() {
        let open = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        // This socket has a port and does not listen.
        let closed = tokio::net::TcpSocket::new_v4().unwrap();
        closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let outcome = async |kind: &str, address: SocketAddr| {
            let text = format!("{kind}:{address}");
            let checker = Checker::new(vec![text.parse().unwrap()], Live::default());
            checker.plan(HostConfig::default());
            checker.measure(&text.parse().unwrap()).await.unwrap().outcome
        };
        let (open, closed) = (open.local_addr().unwrap(), closed.local_addr().unwrap());
        assert!(outcome("tcp", open).await.unwrap().is_some());
        assert_eq!(outcome("closed", open).await, Err(Failure::Other));
        assert_eq!(outcome("tcp", closed).await, Err(Failure::Refused));
        assert_eq!(outcome("closed", closed).await, Ok(None));
    }
}
