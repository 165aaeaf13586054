//! The requests of one attempt: the first one, and one for each redirect.
//!
//! Only the first connection measures the network. The later requests count as the server's time.

use std::time::{Duration, Instant};

use bytes::Bytes;
use canary_core::check_path::{Measurement, Phase};
use canary_core::{Failure, Target};
use canary_net::Stream;
use canary_net::origin::Origin;
use canary_net::outbound::{self, Proxy};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Version, header};
use http_body_util::Full;
use hyper::body::Incoming;
use url::{Position, Url};

use super::cookies::{Cookies, is_within};
use super::files::Files;
use crate::service_check::address_policy::{Forbidden, Purpose, allow, is_metadata_name};
use crate::service_check::handshake::{self, NO_COMMON_PROTOCOL};
use crate::service_check::http::{self as client, Exchange, NOT_HTTP, USER_AGENT};
use crate::service_check::link::Link;
use crate::service_check::probe::Attempt;
use crate::service_check::problem::{MeasureError, addresses, allowed, look_up, timed, until};

/// As in Go's and blackbox_exporter's client.
const REDIRECTS_MAX: usize = 10;
/// How long to wait for the addresses of a name that the proxy resolves. Behind a proxy, many hosts
/// have no DNS server for such names.
const GUARD_TIMEOUT: Duration = Duration::from_secs(1);

/// Chooses the proxy for a URL. The error names a variable whose proxy isn't supported.
pub(super) type ProxyOf = fn(&Origin) -> Result<Option<Proxy>, &'static str>;

pub(super) struct Visit<'a> {
    /// The URL that the check names.
    own: &'a Url,
    /// The same as the server sees it, which differs with `server-name`.
    first: Url,
    url: Url,
    method: Method,
    files: Files,
    cookies: Cookies,
    /// If the check has credentials, the cookies of its own origin. They may be a session.
    own_cookies: Option<Cookies>,
    redirects: usize,
    /// Whether the check's path is a secret, which a redirect may repeat.
    pub(super) hides_path: bool,
    proxy_of: ProxyOf,
    timeout: Duration,
    begun: Instant,
    /// The first connection, when it was begun, and whether it leads to a proxy.
    link: Option<Link>,
    connecting_at: Instant,
    is_proxied: bool,
}

impl<'a> Visit<'a> {
    pub(super) fn new(
        own: &'a Url,
        server_name: Option<&str>,
        method: &Method,
        files: Files,
        timeout: Duration,
        proxy_of: ProxyOf,
    ) -> Self {
        let mut first = own.clone();
        if server_name.is_some() {
            // The option has been validated as a host name.
            let _ = first.set_host(server_name);
        }
        let begun = Instant::now();
        Self {
            own,
            url: first.clone(),
            first,
            method: method.clone(),
            cookies: Cookies::default(),
            own_cookies: (!files.is_empty()).then(Cookies::default),
            files,
            redirects: 0,
            hides_path: false,
            proxy_of,
            timeout,
            begun,
            link: None,
            connecting_at: begun,
            is_proxied: false,
        }
    }

    pub(super) fn deadline(&self) -> Instant {
        self.begun + self.timeout
    }

    /// The time so far, without the first DNS lookup.
    pub(super) fn took(&self) -> Duration {
        self.connecting_at.elapsed()
    }

    /// Sends the first request.
    pub(super) async fn start(
        &mut self,
        attempt: &mut Attempt<'_>,
    ) -> Result<Exchange, MeasureError> {
        let proxy = self.proxy(attempt).await?;
        self.is_proxied = proxy.is_some();
        let sent = self.send(proxy.as_ref(), attempt).await;
        let measurement = &mut attempt.details.measurement;
        self.connecting_at += measurement.phases.time(Phase::LookUp).unwrap_or_default();
        if self.is_proxied {
            // The addresses are those of the proxy.
            measurement.found.clear();
        }
        let (link, exchange) = sent?;
        self.link = Some(link);
        Ok(exchange)
    }

    /// Prepares the next request, if the response is a redirect.
    pub(super) fn take_redirect(
        &mut self,
        response: &Response<Incoming>,
    ) -> Result<bool, MeasureError> {
        let status = response.status().as_u16();
        let location = response.headers().get(header::LOCATION);
        let Some(location) = location.filter(|_| matches!(status, 301..=303 | 307 | 308)) else {
            return Ok(false);
        };
        let is_own_origin = self.is_own_origin();
        let own_cookies = self.own_cookies.as_mut().filter(|_| is_own_origin);
        own_cookies.unwrap_or(&mut self.cookies).keep(&self.url, response.headers());
        self.redirects += 1;
        if self.redirects > REDIRECTS_MAX {
            return Err(MeasureError::unexpected("it redirects in a loop, or more than ten times"));
        }
        let next = self.url.join(&String::from_utf8_lossy(location.as_bytes())).ok();
        let next = next.filter(|url| matches!(url.scheme(), "http" | "https"));
        self.url =
            next.ok_or_else(|| MeasureError::unexpected("it redirects to an invalid URL"))?;
        // The rules of https://fetch.spec.whatwg.org/#http-redirect-fetch
        if status == 303 && self.method != Method::HEAD
            || status < 303 && self.method == Method::POST
        {
            self.method = Method::GET;
            self.files.body.clear();
        }
        if !self.files.body.is_empty() && !self.is_own_origin() {
            return Err(MeasureError::unexpected(
                "it redirects the request's body to another origin",
            ));
        }
        Ok(true)
    }

    /// Sends the request that a redirect has asked for.
    pub(super) async fn follow(
        &mut self,
        attempt: &mut Attempt<'_>,
    ) -> Result<Exchange, MeasureError> {
        let begun = Instant::now();
        let mut hop = attempt.fork(attempt.only.filter(|_| self.is_own_host()));
        let sent = match self.proxy(&hop).await {
            Ok(proxy) => self.send(proxy.as_ref(), &mut hop).await,
            Err(error) => Err(error),
        };
        let details = &mut attempt.details;
        details.measurement.phases.add(Phase::Answer, begun.elapsed());
        let path = if self.hides_path { "" } else { self.url.path() };
        let shown = format!("{}{path}", self.url.origin().ascii_serialization());
        details.remarks.push(format!("redirected to {shown}"));
        // A warning about the certificate of a sign-on provider would blame the wrong service.
        let (own, other) = (host(&self.first), host(&self.url));
        if is_within(own, other) || is_within(other, own) {
            details.certificate =
                details.certificate.into_iter().chain(hop.details.certificate).min();
        }
        sent.map(|(_, exchange)| exchange).map_err(|error| self.after_redirect(error))
    }

    /// Adds what the first connection has shown about the network.
    pub(super) async fn record(self, measurement: &mut Measurement) {
        if let Some(link) = self.link {
            link.record(measurement).await;
        }
        if self.is_proxied {
            // The way behind the proxy can't be told from the server.
            measurement.round_trip = None;
        }
    }

    /// The check's own server has responded, so no later failure may look like a fault of the path to it.
    fn after_redirect(&self, error: MeasureError) -> MeasureError {
        let why = match &error {
            MeasureError::Misconfigured(why) => why.split([',', ';']).next().unwrap_or_default(),
            MeasureError::Failed(Failure::Dns) => "its name doesn't resolve",
            MeasureError::Failed(Failure::Refused) => "connection refused",
            MeasureError::Failed(Failure::Reset) => "connection reset",
            MeasureError::Failed(failure) => failure.as_str(),
            MeasureError::Explained(_, reason) => reason,
            MeasureError::Tls { reason, .. } => reason,
            _ => return error,
        };
        let is_certificate = error.failure() == Some(Failure::Tls);
        let failure = if is_certificate { Failure::Tls } else { Failure::Protocol };
        let host = host(&self.url);
        let is_name = host.len() <= 48 && !host.contains(['"', '`', '*', '{', '}', '(', ')']);
        let to = if is_name { host } else { "another host" };
        MeasureError::Explained(failure, format!("after a redirect to {to}: {why}"))
    }

    fn is_own_origin(&self) -> bool {
        self.url.origin() == self.first.origin()
    }

    fn is_own_host(&self) -> bool {
        self.url.host() == self.first.host()
    }

    /// The server to reach for the current URL.
    fn server(&self) -> Result<Origin, MeasureError> {
        let named = if self.is_own_host() { self.own } else { &self.url };
        let port = self.url.port_or_known_default().unwrap_or_default();
        let text =
            format!("{}://{}:{port}", self.url.scheme(), named.host_str().unwrap_or_default());
        text.parse().map_err(|_| MeasureError::unexpected("its host name is invalid"))
    }

    /// A proxy chooses the address, so none that this host knows for the name may be forbidden.
    async fn proxy(&self, attempt: &Attempt<'_>) -> Result<Option<Proxy>, MeasureError> {
        let server = self.server()?;
        let proxy = (self.proxy_of)(&server).map_err(|name| {
            MeasureError::Explained(Failure::Unreachable, format!("{name} is not an HTTP proxy"))
        })?;
        if proxy.is_some() {
            if is_metadata_name(server.host()) {
                return Err(Forbidden::Metadata.into());
            }
            let found = addresses(&attempt.tools.resolver, &target(&server)?, GUARD_TIMEOUT).await;
            for address in found.unwrap_or_default() {
                allow(address, Purpose::Service { host: host(self.own) })?;
            }
        }
        Ok(proxy)
    }

    /// Uses HTTP/1.1, which costs both sides less, unless the server turns out to require HTTP/2.
    async fn send(
        &self,
        proxy: Option<&Proxy>,
        attempt: &mut Attempt<'_>,
    ) -> Result<(Link, Exchange), MeasureError> {
        let sent = self.send_as(Version::HTTP_11, proxy, attempt).await;
        let may_need_http2 = match &sent {
            Ok((_, exchange)) => {
                exchange.response.status() == StatusCode::HTTP_VERSION_NOT_SUPPORTED
            }
            // Some servers accept the handshake anyway, and hang up on the request.
            Err(MeasureError::Failed(Failure::Reset)) => {
                self.url.scheme() == "https" && self.method.is_safe()
            }
            Err(error) => matches!(error.public_reason(), Some(NOT_HTTP | NO_COMMON_PROTOCOL)),
        };
        if may_need_http2 && (proxy.is_none() || self.url.scheme() == "https") {
            let mut again = attempt.fork(attempt.only);
            if let Ok(sent) = self.send_as(Version::HTTP_2, proxy, &mut again).await {
                attempt.details = again.details;
                return Ok(sent);
            }
        }
        sent
    }

    async fn send_as(
        &self,
        version: Version,
        proxy: Option<&Proxy>,
        attempt: &mut Attempt<'_>,
    ) -> Result<(Link, Exchange), MeasureError> {
        let mut link = self.connect(proxy, attempt).await.map_err(|error| match error {
            MeasureError::Failed(failure) if proxy.is_some() && failure != Failure::Dns => {
                let why = format!("cannot connect to the proxy: {}", failure.as_str());
                MeasureError::Explained(Failure::Unreachable, why)
            }
            error => error,
        })?;
        let sent = until(self.deadline(), self.converse(&mut link, version, proxy, attempt)).await;
        let is_secured = attempt.details.measurement.phases.time(Phase::Tls).is_some();
        if sent.is_err() && is_secured && link.take_handshake() {
            return Err(MeasureError::unexpected(
                "the server asks to renegotiate TLS, which isn't supported",
            ));
        }
        Ok((link, sent?))
    }

    async fn connect(
        &self,
        proxy: Option<&Proxy>,
        attempt: &mut Attempt<'_>,
    ) -> Result<Link, MeasureError> {
        let server =
            target(&proxy.map_or_else(|| self.server(), |proxy| Ok(proxy.server().clone()))?)?;
        // The lookup ends first, so that a silent DNS server doesn't look like a silent service.
        let timeout = self.deadline().saturating_duration_since(Instant::now()) * 4 / 5;
        let found = if proxy.is_none() && self.is_own_host() {
            attempt.look_up(&server, timeout).await?
        } else {
            let measurement = &mut attempt.details.measurement;
            let found = look_up(&attempt.tools.resolver, &server, timeout, measurement).await?;
            // A redirect may only lead to loopback if the check itself is there.
            allowed(&found, if proxy.is_some() { server.host() } else { host(self.own) })?
        };
        Link::open(&found, self.deadline(), &mut attempt.details.measurement).await
    }

    /// Carries out the phases that follow the handshake of TCP.
    async fn converse(
        &self,
        link: &mut Link,
        version: Version,
        proxy: Option<&Proxy>,
        Attempt { trust, details, .. }: &mut Attempt<'_>,
    ) -> Result<Exchange, MeasureError> {
        let server = self.server()?;
        if let Some(proxy) = proxy {
            let mut socket = link.socket();
            let opening = proxy.tunnel(&mut socket, &server);
            let opened = timed(Phase::Connection, &mut details.measurement, opening).await;
            opened.map_err(|error| {
                MeasureError::Explained(Failure::Unreachable, error.to_string())
            })?;
        }
        let stream: Box<dyn Stream> = if server.is_secure() {
            let protocol = if version == Version::HTTP_2 { "h2" } else { "http/1.1" };
            Box::new(
                handshake::secure(link, host(&self.url), Some(protocol), trust, details).await?,
            )
        } else {
            Box::new(link.socket())
        };
        let request = self.request(version, &server, proxy).map_err(|_| {
            MeasureError::unexpected("its URL is too long, or has invalid characters")
        })?;
        let exchange =
            timed(Phase::Answer, &mut details.measurement, client::send(stream, request)).await?;
        link.note_large(Phase::Answer, &mut details.measurement);
        Ok(exchange)
    }

    fn request(
        &self,
        version: Version,
        server: &Origin,
        proxy: Option<&Proxy>,
    ) -> Result<Request<Full<Bytes>>, http::Error> {
        let mut headers = self.headers()?;
        let path = &self.url[Position::BeforePath..Position::AfterQuery];
        let uri = if version == Version::HTTP_2 {
            let host = headers.remove(header::HOST).unwrap_or(HeaderValue::from_static(""));
            format!("{}://{}{path}", self.url.scheme(), host.to_str().unwrap_or_default())
        } else if proxy.is_some() && !server.is_secure() {
            let (_, login) = outbound::request_target(server, proxy);
            headers.extend(login.map(|login| (header::PROXY_AUTHORIZATION, login)));
            format!("http://{}{path}", server.authority().trim_end_matches(":80"))
        } else {
            path.to_owned()
        };
        let builder = Request::builder().version(version).method(&self.method).uri(uri);
        let mut request = builder.body(Full::new(self.files.body.clone()))?;
        *request.headers_mut() = headers;
        Ok(request)
    }

    fn headers(&self) -> Result<HeaderMap, http::Error> {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, self.url[Position::BeforeHost..Position::AfterPort].parse()?);
        headers.insert(header::USER_AGENT, HeaderValue::from_static(USER_AGENT));
        headers.insert(header::ACCEPT, HeaderValue::from_static("*/*"));
        headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        if !self.files.body.is_empty() {
            headers.insert(header::CONTENT_TYPE, self.files.content_type());
        } else if [Method::POST, Method::PUT, Method::PATCH].contains(&self.method) {
            headers.insert(header::CONTENT_LENGTH, HeaderValue::from_static("0"));
        }
        let own_cookies = self.own_cookies.as_ref().filter(|_| self.is_own_origin());
        if let Some(cookies) = own_cookies.unwrap_or(&self.cookies).header(&self.url) {
            headers.insert(header::COOKIE, cookies.parse()?);
        }
        if self.is_own_origin() {
            // They replace headers of the same name.
            headers.extend(self.files.headers.clone());
        }
        Ok(headers)
    }
}

/// The host of a URL, without the brackets of an IPv6 address.
pub(super) fn host(url: &Url) -> &str {
    url.host_str().unwrap_or_default().trim_matches(['[', ']'])
}

fn target(url: &Origin) -> Result<Target, MeasureError> {
    Target::new(url.host(), url.port()).map_err(|_| MeasureError::NotTried)
}
