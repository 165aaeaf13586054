//! Requests a URL as curl would. Redirects count as an answer, and are not followed.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use canary_core::check_path::{Measurement, Phase};
use canary_core::limits::CHECK_STALL_MIN;
use canary_core::{CheckReport, Failure, Target, Wall};
use canary_net::Tokens;
use canary_net::origin::Origin;
use canary_net::outbound::{self, Proxy};
use canary_net::tls::{Facts, Set};
use futures_util::FutureExt as _;
use futures_util::future::try_join;
use http::{HeaderMap, HeaderName, HeaderValue, header};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{AlertDescription, CertificateError, ClientConfig};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::Details;
use super::address_policy::{Forbidden, Purpose, allow, is_metadata_name};
use super::connection::{self, Connection};
use super::problem::{MeasureError, addresses, fails, look_up, timed, until, works};
use crate::connect::failure::{ErrorSource, error_source};
use crate::connect::resolve::Resolver;
use crate::connect::{SMALL_SEGMENT, tcp_info};

/// The options that a URL may have.
pub(super) const OPTIONS: [&str; 9] =
    ["name", "every", "rtt", "loss", "judge", "status", "timeout", "token-file", "header-file"];
/// The default timeout, and the longest one. The next result must come before the last one is too old.
const TIMEOUTS: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(20));
/// After this time without an answer through the proxy, a direct connection is tried as well.
const PROXY_HEAD_START: Duration = Duration::from_secs(2);
/// How long to wait for the addresses of a name that the proxy resolves. Behind a proxy, many hosts
/// have no name server for such names.
const GUARD_TIMEOUT: Duration = Duration::from_secs(1);
/// Most certificates of a server whose ends are tested. No valid chain is longer.
const CHAIN_MAX: usize = 10;
/// So much data about fills a packet of Ethernet.
const FULL_PACKET_BYTES: u64 = 1400;
const TOO_MANY_REQUESTS: u16 = 429;

/// A request, and what its answer must be.
#[derive(Debug)]
pub(super) struct Request {
    url: Origin,
    statuses: Vec<RangeInclusive<u16>>,
    timeout: Duration,
    headers: HeaderMap,
}

/// The end of a request.
pub(super) struct Requested {
    pub(super) result: Result<CheckReport, MeasureError>,
    pub(super) details: Details,
}

impl Requested {
    fn is_good(&self) -> bool {
        self.result.as_ref().is_ok_and(|report| report.outcome.is_ok())
    }
}

struct Answer {
    status: u16,
    at: Instant,
    /// The one that expires first.
    certificate: Option<Facts>,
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
        let mut statuses = statuses.ok_or_else(|| {
            format!(
                "{url}: invalid status; use a code or a range, such as status=401 or status=200-299"
            )
        })?;
        statuses.extend(statuses.is_empty().then_some(200..=399));
        let timeout = url.option("timeout").map_or(Some(TIMEOUTS.0), canary_core::parse_duration);
        let timeout = timeout.filter(|timeout| !timeout.is_zero() && *timeout <= TIMEOUTS.1);
        let timeout = timeout.ok_or_else(|| {
            format!("{url}: invalid timeout; use a duration of up to 20s, such as timeout=10s")
        })?;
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
        headers.extend(given.ok_or_else(|| {
            format!("{url}: each line of the header-file must have the form NAME: VALUE")
        })?);
        Ok(Self { url: url.clone(), statuses, timeout, headers })
    }

    /// Measures the URL. If that fails through a proxy, the URL also works if it is reached directly.
    pub(super) async fn measure(
        &self,
        proxy: Option<Proxy>,
        resolver: &Resolver,
        trust: &Set,
    ) -> Requested {
        let Some(proxy) = proxy else { return self.request(None, resolver, trust).await };
        if let Err(error) = self.guard(resolver).await {
            return Requested { result: Err(error), details: Details::default() };
        }
        let mut proxied = Box::pin(self.request(Some(&proxy), resolver, trust));
        let mut direct = Box::pin(self.request(None, resolver, trust));
        let proxied = match tokio::time::timeout(PROXY_HEAD_START, &mut proxied).await {
            Ok(requested) => requested,
            Err(_) => tokio::select! {
                requested = &mut proxied => requested,
                direct = &mut direct => return if direct.is_good() { direct } else { proxied.await },
            },
        };
        if proxied.is_good() {
            return proxied;
        }
        // An answer of the service says more than a failure of the proxy.
        let direct = direct.await;
        if direct.result.is_ok() { direct } else { proxied }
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

    async fn request(&self, proxy: Option<&Proxy>, resolver: &Resolver, trust: &Set) -> Requested {
        let mut details = Details::default();
        let result = self.ask(proxy, resolver, trust, &mut details).await;
        if proxy.is_some() {
            // The addresses are those of the proxy, and the way behind it cannot be told from the server.
            details.measurement.found.clear();
            details.measurement.round_trip = None;
        }
        Requested { result, details }
    }

    async fn ask(
        &self,
        proxy: Option<&Proxy>,
        resolver: &Resolver,
        trust: &Set,
        Details { measurement, lifetime, .. }: &mut Details,
    ) -> Result<CheckReport, MeasureError> {
        let deadline = Instant::now() + self.timeout;
        let server = target(proxy.map_or(&self.url, Proxy::server))?;
        // The look-up ends first, so that a silent name server does not look like a silent service.
        let found = look_up(resolver, &server, self.timeout * 4 / 5, measurement).await?;
        let begun = Instant::now();
        let (mut connection, overtaken) =
            until(deadline, connection::open(&found, measurement)).await?;
        let answering =
            until(deadline, self.converse(&mut connection.stream, proxy, trust, measurement));
        let (answer, late) = try_join(answering, overtaken.wait().map(Ok)).await?;
        let is_well = self.statuses.iter().any(|range| range.contains(&answer.status));
        if is_well {
            connection.record(measurement).await;
            late.record(measurement);
            record_stall(&connection, measurement);
        } else if answer.status == TOO_MANY_REQUESTS {
            return Err(MeasureError::NotTried);
        }
        *lifetime = answer.certificate.as_ref().map(Facts::lifetime);
        let expires = answer.certificate.map(|first| first.expires_unix().saturating_mul(1000));
        let report =
            if is_well { works(Some(answer.at - begun)) } else { fails(Failure::Protocol) };
        Ok(CheckReport {
            status: Some(answer.status),
            expires: expires.map(Wall::from_unix_millis),
            ..report
        })
    }

    /// Carries out the phases that follow the handshake of TCP.
    async fn converse(
        &self,
        stream: &mut TcpStream,
        proxy: Option<&Proxy>,
        trust: &Set,
        measurement: &mut Measurement,
    ) -> Result<Answer, MeasureError> {
        if let Some(proxy) = proxy {
            let opened =
                timed(Phase::Connection, measurement, proxy.tunnel(stream, &self.url)).await;
            opened.map_err(|error| {
                MeasureError::Explained(Failure::Unreachable, error.to_string())
            })?;
        }
        if !self.url.is_secure() {
            let answer = timed(Phase::Answer, measurement, self.exchange(stream, proxy)).await?;
            note_large(Phase::Answer, stream, 0, measurement);
            return Ok(answer);
        }
        let mut config = ClientConfig::clone(trust.client.as_ref().ok_or(MeasureError::NotTried)?);
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        // A resumed session would show the certificates of an earlier one.
        config.resumption = rustls::client::Resumption::disabled();
        let name =
            ServerName::try_from(self.url.host().to_owned()).map_err(|_| MeasureError::NotTried)?;
        let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
        let securing = async { connector.connect(name.clone(), stream).await };
        let mut secured = timed(Phase::Tls, measurement, securing).await.map_err(problem)?;
        let of_tls = note_large(Phase::Tls, secured.get_ref().0, 0, measurement);
        let answer = timed(Phase::Answer, measurement, self.exchange(&mut secured, proxy)).await?;
        // Otherwise the handshake has shown how full packets fare.
        if of_tls < FULL_PACKET_BYTES {
            note_large(Phase::Answer, secured.get_ref().0, of_tls, measurement);
        }
        let chain = secured.get_ref().1.peer_certificates().unwrap_or_default();
        Ok(Answer { certificate: first_to_expire(chain, &name, trust), ..answer })
    }

    async fn exchange(
        &self,
        stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
        proxy: Option<&Proxy>,
    ) -> Result<Answer, MeasureError> {
        stream.write_all(&self.head(proxy)).await.map_err(problem)?;
        stream.flush().await.map_err(problem)?;
        let status = outbound::read_status(stream).await.map_err(problem)?;
        Ok(Answer { status, at: Instant::now(), certificate: None })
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

/// Notes a phase if it has had larger packets than the one `before`, and has taken longer. Returns the
/// bytes that it has received.
fn note_large(phase: Phase, stream: &TcpStream, before: u64, measurement: &mut Measurement) -> u64 {
    let bytes = tcp_info::progress(stream).received_bytes.saturating_sub(before);
    let longest = measurement.large_phase.and_then(|other| measurement.phases.time(other));
    if bytes > before.max(SMALL_SEGMENT.into()) && measurement.phases.time(phase) > longest {
        measurement.large_phase = Some(phase);
    }
    bytes
}

/// Adds the packets for which a request has waited after its handshake. Without a wait, a repeat may
/// have been needless.
fn record_stall(connection: &Connection, measurement: &mut Measurement) {
    let progress = tcp_info::progress(&connection.stream);
    measurement.is_reordered = progress.is_reordered;
    let mut times =
        [Phase::Tls, Phase::Answer].into_iter().filter_map(|of| measurement.phases.time(of));
    if times.any(|time| time >= progress.round_trip.unwrap_or_default() + CHECK_STALL_MIN) {
        let lost = progress.repeated.saturating_sub(connection.opened.repeated);
        measurement.lost = measurement.lost.saturating_add(lost.try_into().unwrap_or(u8::MAX));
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
                "a certificate is not valid yet, or this host's clock is behind"
            }
            Bad::NotValidForName | Bad::NotValidForNameContext { .. } => {
                "the certificate is for a different name"
            }
            Bad::UnknownIssuer => {
                "the CA is not trusted, or an intermediate certificate is missing"
            }
            _ => "the certificate was rejected",
        },
        Error::InvalidMessage(_) => "the port does not use TLS",
        Error::AlertReceived(Alert::CertificateRequired) => {
            "the server requires a client certificate"
        }
        Error::AlertReceived(Alert::UnrecognisedName) => {
            "the server does not recognise this host name"
        }
        Error::AlertReceived(Alert::ProtocolVersion | Alert::HandshakeFailure)
        | Error::PeerIncompatible(_) => "there is no TLS version or cipher in common",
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
