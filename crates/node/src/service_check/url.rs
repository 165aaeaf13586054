//! Requests a URL as curl would. Redirects count as an answer, and are not followed.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::os::fd::AsRawFd as _;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use canary_core::check_path::PathReport;
use canary_core::{CheckReport, Failure, Target, Wall};
use canary_net::origin::Origin;
use canary_net::outbound::{self, Proxy};
use canary_net::tls::{Facts, Set};
use canary_net::{Stream, Tokens};
use http::{HeaderMap, HeaderName, HeaderValue, header};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{AlertDescription, CertificateError, ClientConfig};
use tokio::io::AsyncWriteExt as _;

use super::address_policy::{Forbidden, Purpose, allow, is_metadata_name};
use super::problem::{MeasureError, addresses, allowed, handshake};
use crate::connect::failure::{ErrorSource, error_source};
use crate::connect::resolve::Resolver;
use crate::connect::{connect_any, tcp_info};

/// The options that a URL may have.
pub(super) const OPTIONS: [&str; 8] =
    ["name", "rtt", "loss", "judge", "status", "timeout", "token-file", "header-file"];
/// The default timeout, and the longest one. The next result must come before the last one is too old.
const TIMEOUTS: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(20));
/// After this time without an answer through the proxy, a direct connection is tried as well.
const PROXY_HEAD_START: Duration = Duration::from_secs(2);
/// How long to wait for the addresses of a name that the proxy resolves. Behind a proxy, many hosts
/// have no name server for such names.
const GUARD_TIMEOUT: Duration = Duration::from_secs(1);
/// Most certificates of a server whose ends are tested. No valid chain is longer.
const CHAIN_MAX: usize = 10;
/// A request that has waited for a lost packet takes at least this long. A faster one may have its
/// answer before the server reports a needless retransmission.
const STALL_MIN: Duration = Duration::from_millis(200);
const TOO_MANY_REQUESTS: u16 = 429;

/// A request, and what its answer must be.
#[derive(Debug)]
pub(super) struct Request {
    url: Origin,
    statuses: Vec<RangeInclusive<u16>>,
    timeout: Duration,
    headers: HeaderMap,
    /// The whole validity of the certificate that expires first, once it is known.
    pub(super) lifetime: OnceLock<Duration>,
    /// The addresses of the server, if this host has resolved its name.
    pub(super) addresses: OnceLock<Vec<IpAddr>>,
}

impl Request {
    /// Reads the options of a URL, and the files that they name. This may block.
    pub(super) fn of(url: &Origin) -> Result<Self, String> {
        let status = |text: &str| {
            let (from, to) = text.split_once('-').unwrap_or((text, text));
            let (from, to) = (from.parse().ok()?, to.parse().ok()?);
            (200 <= from && from <= to && to < 600).then_some(from..=to)
        };
        let given = url.options().filter(|(name, _)| *name == "status");
        let statuses: Option<Vec<_>> = given.map(|(_, text)| status(text)).collect();
        let mut statuses = statuses
            .ok_or_else(|| format!("{url}: write a status such as status=401 or status=200-299"))?;
        statuses.extend(statuses.is_empty().then_some(200..=399));
        let timeout = url.option("timeout").map_or(Ok(TIMEOUTS.0), humantime::parse_duration).ok();
        let timeout = timeout.filter(|timeout| !timeout.is_zero() && *timeout <= TIMEOUTS.1);
        let timeout = timeout
            .ok_or_else(|| format!("{url}: write a timeout up to 20s, such as timeout=10s"))?;
        let agent = concat!("canary-bot/", env!("CARGO_PKG_VERSION"));
        let mut headers = HeaderMap::new();
        headers.extend(HeaderValue::try_from(url.authority()).map(|host| (header::HOST, host)));
        headers.insert(header::USER_AGENT, HeaderValue::from_static(agent));
        headers.insert(header::ACCEPT, HeaderValue::from_static("*/*"));
        headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        let login = outbound::authorization(&Tokens::new(outbound::token(url)?));
        headers.extend(login.map(|login| (header::AUTHORIZATION, login)));
        let read = |line: &String| -> Option<(HeaderName, HeaderValue)> {
            let (name, value) = line.split_once(':')?;
            Some((name.trim().parse().ok()?, value.trim().parse().ok()?))
        };
        let given: Option<HeaderMap> =
            outbound::lines(url, "header-file")?.iter().map(read).collect();
        // They replace headers of the same name.
        headers.extend(
            given.ok_or_else(|| format!("{url}: write each line of header-file as NAME: VALUE"))?,
        );
        Ok(Self {
            url: url.clone(),
            statuses,
            timeout,
            headers,
            lifetime: OnceLock::new(),
            addresses: OnceLock::new(),
        })
    }

    /// Measures the URL. If that fails through a proxy, the URL also works if it is reached directly.
    pub(super) async fn measure(
        &self,
        proxy: Option<Proxy>,
        resolver: &Resolver,
        trust: &Set,
    ) -> Result<CheckReport, MeasureError> {
        let within = async |proxy: Option<&Proxy>| {
            let answered =
                tokio::time::timeout(self.timeout, self.ask(proxy, resolver, trust)).await;
            answered.unwrap_or(Err(MeasureError::Failed(Failure::Timeout)))
        };
        let Some(proxy) = proxy else { return within(None).await };
        self.guard(resolver).await?;
        let is_good = |result: &Result<CheckReport, _>| {
            result.as_ref().is_ok_and(|report| report.outcome.is_ok())
        };
        let (mut proxied, mut direct) = (Box::pin(within(Some(&proxy))), Box::pin(within(None)));
        let proxied = match tokio::time::timeout(PROXY_HEAD_START, &mut proxied).await {
            Ok(result) => result,
            Err(_) => tokio::select! {
                result = &mut proxied => result,
                result = &mut direct => return if is_good(&result) { result } else { proxied.await },
            },
        };
        if is_good(&proxied) {
            return proxied;
        }
        // An answer of the service says more than a failure of the proxy.
        direct.await.or(proxied)
    }

    /// The proxy chooses the address, so none that this host knows for the name may be forbidden.
    async fn guard(&self, resolver: &Resolver) -> Result<(), MeasureError> {
        let host = self.url.host();
        if is_metadata_name(host) {
            return Err(Forbidden::Metadata.into());
        }
        let found =
            addresses(resolver, &target(&self.url)?, GUARD_TIMEOUT).await.unwrap_or_default();
        Ok(found.into_iter().try_for_each(|address| allow(address, Purpose::Service { host }))?)
    }

    async fn ask(
        &self,
        proxy: Option<&Proxy>,
        resolver: &Resolver,
        trust: &Set,
    ) -> Result<CheckReport, MeasureError> {
        let server = proxy.map_or(&self.url, Proxy::server);
        // The look-up ends first, so that a silent name server does not look like a silent service.
        let found = addresses(resolver, &target(server)?, self.timeout * 4 / 5).await?;
        let found = allowed(&found, server.host())?;
        if proxy.is_none() {
            self.addresses.get_or_init(|| found.iter().map(SocketAddr::ip).collect());
        }
        let begun = Instant::now();
        let (mut stream, connected_in) =
            connect_any(&found).await.map_err(|error| MeasureError::of_connect(&error))?;
        let mut path = handshake(&stream, connected_in);
        // The stream stays open until its counters are read.
        let socket = stream.as_raw_fd();
        if let Some(proxy) = proxy {
            // The way behind the proxy cannot be told from the server.
            path.round_trip = None;
            let opened = proxy.tunnel(&mut stream, &self.url).await;
            opened.map_err(|error| {
                MeasureError::Explained(Failure::Unreachable, error.to_string())
            })?;
        }
        let (mut stream, chain): (Box<dyn Stream>, _) = if self.url.is_secure() {
            let mut config =
                ClientConfig::clone(trust.client.as_ref().ok_or(MeasureError::NotTried)?);
            config.alpn_protocols = vec![b"http/1.1".to_vec()];
            // A resumed session would show the certificates of an earlier one.
            config.resumption = rustls::client::Resumption::disabled();
            let name = ServerName::try_from(self.url.host().to_owned())
                .map_err(|_| MeasureError::NotTried)?;
            let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
            let stream = connector.connect(name.clone(), stream).await.map_err(problem)?;
            let chain = stream.get_ref().1.peer_certificates().map(<[_]>::to_vec);
            (Box::new(stream), chain.map(|chain| (chain, name)))
        } else {
            (Box::new(stream), None)
        };
        stream.write_all(&self.head(proxy)).await.map_err(problem)?;
        stream.flush().await.map_err(problem)?;
        let status = outbound::read_status(&mut stream).await.map_err(problem)?;
        let took = begun.elapsed();
        if took >= connected_in + STALL_MIN {
            path.lost = path.lost.max(tcp_info::lost(&socket).try_into().unwrap_or(u8::MAX));
        }
        let round_trips = if self.url.is_secure() { 3 } else { 2 };
        let of_network = path.round_trip.unwrap_or_default() * round_trips;
        path.answer = (path.lost == 0).then(|| took.saturating_sub(of_network));
        let is_well = self.statuses.iter().any(|range| range.contains(&status));
        if !is_well && status == TOO_MANY_REQUESTS {
            return Err(MeasureError::NotTried);
        }
        let first = chain.and_then(|(chain, name)| first_to_expire(&chain, &name, trust));
        if let Some(first) = &first {
            self.lifetime.get_or_init(|| first.lifetime());
        }
        Ok(CheckReport {
            outcome: if is_well { Ok(Some(took)) } else { Err(Failure::Protocol) },
            status: Some(status),
            path: if is_well { path } else { PathReport::default() },
            expires: first
                .map(|first| Wall::from_unix_millis(first.expires_unix().saturating_mul(1000))),
        })
    }

    fn head(&self, proxy: Option<&Proxy>) -> Vec<u8> {
        let (target, login) = outbound::request_target(&self.url, proxy);
        let login = login.iter().map(|login| (&header::PROXY_AUTHORIZATION, login));
        let mut head = format!("GET {target} HTTP/1.1\r\n").into_bytes();
        for (name, value) in self.headers.iter().chain(login) {
            head.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
        }
        head.extend(b"\r\n");
        head
    }
}

fn target(url: &Origin) -> Result<Target, MeasureError> {
    Target::new(url.host(), url.port()).map_err(|_| MeasureError::NotTried)
}

/// Explains an error of a connection. Only a bad certificate is a failure of the kind `Tls`, because
/// incidents blame the certificate for it.
fn problem(error: io::Error) -> MeasureError {
    use AlertDescription as Alert;
    use CertificateError as Bad;
    use rustls::Error;
    let Some(tls) = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) else {
        return match error_source(&error) {
            ErrorSource::Network(failure) => MeasureError::Failed(failure),
            ErrorSource::ThisHost => MeasureError::NotTried,
        };
    };
    let why = match tls {
        Error::InvalidCertificate(bad) => match bad {
            Bad::Expired | Bad::ExpiredContext { .. } => "a certificate has expired",
            Bad::NotValidYet | Bad::NotValidYetContext { .. } => {
                "a certificate is not valid yet, or the clock of this host is behind"
            }
            Bad::NotValidForName | Bad::NotValidForNameContext { .. } => {
                "the certificate is for another name"
            }
            Bad::UnknownIssuer => {
                "the authority is not trusted, or an intermediate certificate is missing"
            }
            _ => "the certificate is not accepted",
        },
        Error::InvalidMessage(_) => "the port does not use TLS",
        Error::AlertReceived(Alert::CertificateRequired) => {
            "the server requires a client certificate"
        }
        Error::AlertReceived(Alert::UnrecognisedName) => "the server does not serve this name",
        Error::AlertReceived(Alert::ProtocolVersion | Alert::HandshakeFailure)
        | Error::PeerIncompatible(_) => "there is no common version or cipher of TLS",
        _ => "the TLS handshake failed",
    };
    let is_certificate = matches!(tls, Error::InvalidCertificate(_));
    let failure = if is_certificate { Failure::Tls } else { Failure::Protocol };
    MeasureError::Explained(failure, format!("{why} ({tls})"))
}

/// The certificate with which the chain of a server stops being valid. One that the chain does not need
/// does not count.
fn first_to_expire(
    chain: &[CertificateDer<'_>],
    name: &ServerName<'_>,
    trust: &Set,
) -> Option<Facts> {
    let (own, others) = chain.split_first()?;
    let verifier = trust.verifier()?;
    let mut all: Vec<_> =
        chain.iter().take(CHAIN_MAX).filter_map(|der| Facts::of(der).ok()).collect();
    let (own_end, now) = (all.first()?.not_after, SystemTime::now());
    all.retain(|facts| now <= facts.not_after && facts.not_after <= own_end);
    all.sort_by_key(|facts| facts.not_after);
    let is_needed = |facts: &Facts| {
        let after = UnixTime::since_unix_epoch(Duration::from_secs(facts.expires_unix() + 1));
        facts.not_after == own_end
            || verifier.verify_server_cert(own, others, name, &[], after).is_err()
    };
    all.into_iter().find(is_needed)
}

#[cfg(test)]
mod tests;
