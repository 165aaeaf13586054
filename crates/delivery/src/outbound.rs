//! One request to a receiver of metrics or alerts, and why it failed.

mod addresses;
pub(crate) mod secrets;

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use canary_alerts::Undelivered;
use canary_insight::setup::DeliveryFailure;
use canary_net::connect::{ADDRESSES_MAX, connect_first};
use canary_net::origin::{DialError, Origin};
use canary_net::outbound::{self, Proxy};
use canary_net::tls::Set;
use canary_net::{Live, LogThrottle, Token, Tokens};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, header};
use http_body_util::{BodyExt as _, Full, Limited};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio::time::{timeout, timeout_at};

use self::addresses::ServerAddresses;
use self::secrets::Secrets;

/// The maximum number of bytes to read from a response body, and the time to wait for the body
/// after the status was received.
const ANSWER_BYTES_MAX: usize = 64 * 1024;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// The time to resolve a name, to connect, and to open a tunnel and TLS.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The time to read a file with credentials.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// A proxy that has not answered after this time may not reach the receiver.
const PROXY_PATIENCE: Duration = Duration::from_secs(15);
/// How long to wait for DNS if no request needs the answer yet.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(6);

/// Limits log lines about failures. A new kind of failure is logged immediately, and the same kind
/// once per minute.
#[derive(Default)]
pub(crate) struct FailureThrottle {
    kind: String,
    line: LogThrottle,
}

impl FailureThrottle {
    pub(crate) fn allows(&mut self, kind: &str) -> Option<u64> {
        if self.kind != kind {
            (self.kind, self.line) = (kind.to_owned(), LogThrottle::new());
        }
        self.line.allows()
    }
}

/// Why a request was not delivered.
#[derive(Debug)]
pub(crate) struct PostError {
    /// The kind of failure, which stays the same when the text changes.
    pub(crate) kind: String,
    pub(crate) why: String,
    /// The status of the answer, if there was one.
    pub(crate) status: Option<StatusCode>,
    /// The body of that answer, without any secret of the request.
    pub(crate) body: String,
    /// Whether a retry can succeed.
    pub(crate) is_temporary: bool,
    /// The delay that the receiver requested.
    pub(crate) wait: Option<Duration>,
    /// Whether the request may not have reached the receiver.
    may_be_the_way: bool,
}

impl PostError {
    pub(crate) fn later(kind: &str, why: String) -> Self {
        let (kind, body) = (kind.to_owned(), String::new());
        Self { kind, why, status: None, body, is_temporary: true, wait: None, may_be_the_way: true }
    }

    /// A mail server has said no, for now or for good.
    pub(crate) fn of_mail_server(why: String, is_temporary: bool) -> Self {
        Self { is_temporary, ..Self::later("mail", why) }
    }

    /// The part that bots publish.
    pub(crate) fn failure(&self) -> DeliveryFailure {
        match (self.status, self.kind.as_str()) {
            (Some(status), _) => DeliveryFailure::Refused(status.as_u16()),
            (None, "dial") => DeliveryFailure::NoConnection,
            (None, "token") => DeliveryFailure::Credentials,
            (None, "mail") if self.is_temporary => DeliveryFailure::MailDeferred,
            (None, "mail") => DeliveryFailure::MailRefused,
            (None, _) => DeliveryFailure::NoAnswer,
        }
    }

    pub(crate) fn late(timeout: Duration) -> Self {
        Self::later("late", format!("no response within {} s", timeout.as_secs()))
    }

    /// The error for an answer whose status says that the request succeeded, and whose body does not.
    pub(crate) fn in_body(request: &Post<'_>, answer: &Delivered) -> Self {
        let text = request.without_secrets(&String::from_utf8_lossy(&answer.body));
        let why = format!("{}, with an error: {}", answer.status, words(&text));
        Self { status: Some(answer.status), is_temporary: false, ..Self::later("body", why) }
    }
}

impl From<DialError> for PostError {
    fn from(error: DialError) -> Self {
        Self::later("dial", canary_net::with_causes(&error))
    }
}

fn not_connected(receiver: &Origin, source: io::Error) -> PostError {
    DialError::Connect { origin: receiver.to_string(), source }.into()
}

type Connection = hyper::client::conn::http1::SendRequest<Full<Bytes>>;

/// The state that a bot keeps between requests to one receiver.
#[derive(Default)]
pub(crate) struct Link {
    connection: Option<Connection>,
    /// Whether the proxy failed, and a direct connection worked.
    avoids_proxy: bool,
    /// The receiver and its proxy, by their host and port.
    servers: BTreeMap<String, ServerAddresses>,
    /// The addresses at which a connection was made and the request failed, the latest last.
    failed_at: Vec<SocketAddr>,
    reading: Option<JoinHandle<Result<Option<Token>, String>>>,
    /// The `Date` of the latest answer, and when it came.
    pub(crate) date: Option<(SystemTime, Instant)>,
}

impl Link {
    pub(crate) fn close(&mut self) {
        self.connection = None;
    }

    /// Resolves the name that the next request will need.
    pub(crate) async fn prepare(&mut self, receiver: &Origin) {
        let proxy = Proxy::of(receiver).filter(|_| !self.avoids_proxy);
        let server = proxy.as_ref().map_or(receiver, Proxy::server);
        // The request reports a failure.
        let _ = timeout(PREPARE_TIMEOUT, self.look_up(server)).await;
    }

    /// Whether a connection to the receiver can be made, with TLS if it needs that.
    pub(crate) async fn connects(&mut self, receiver: &Origin, tls: &Live<Set>) -> bool {
        for proxy in Proxy::of(receiver).iter().map(Some).chain([None]) {
            let connecting = async {
                let server = proxy.map_or(receiver, Proxy::server);
                let addresses = self.look_up(server).await.unwrap_or_default();
                Self::default().connect(receiver, tls, &addresses, proxy).await
            };
            if matches!(timeout(CONNECT_TIMEOUT, connecting).await, Ok(Ok(_))) {
                return true;
            }
        }
        false
    }

    /// Reuses the previous connection if it is still open. It notes the address of a new one, in case
    /// the request fails there.
    async fn connect(
        &mut self,
        receiver: &Origin,
        tls: &Live<Set>,
        addresses: &[SocketAddr],
        proxy: Option<&Proxy>,
    ) -> Result<Connection, PostError> {
        if let Some(mut warm) = self.connection.take()
            && warm.ready().await.is_ok()
        {
            return Ok(warm);
        }
        let failed = |error| not_connected(receiver, error);
        let mut stream = connect_first(addresses).await.map_err(failed)?;
        self.failed_at.extend(stream.peer_addr());
        if let Some(proxy) = proxy {
            proxy.tunnel(&mut stream, receiver).await.map_err(failed)?;
        }
        Ok(receiver.speak_over(stream, tls.get().client.clone()).await?.0)
    }

    /// Opens a direct connection, for a protocol other than HTTP.
    pub(crate) async fn dial(&mut self, server: &Origin) -> Result<TcpStream, PostError> {
        let connecting = async {
            let mut addresses = self.look_up(server).await?;
            addresses.sort_by_key(|address| self.failed_at.iter().position(|at| at == address));
            connect_first(&addresses).await
        };
        let stream = timeout(CONNECT_TIMEOUT, connecting).await;
        stream.unwrap_or_else(|late| Err(late.into())).map_err(|why| not_connected(server, why))
    }

    /// Later requests try these addresses last.
    pub(crate) fn note_failure(&mut self, addresses: &[SocketAddr]) {
        self.failed_at.retain(|failed| !addresses.contains(failed));
        self.failed_at.extend(addresses);
        self.failed_at.drain(..self.failed_at.len().saturating_sub(ADDRESSES_MAX));
    }

    /// Reads the credentials that a URL names, on another thread. A read that hangs, as on a lost
    /// mount, is awaited again by the next call, so that such threads do not pile up.
    pub(crate) async fn read_token(&mut self, url: &Origin) -> Result<Option<Token>, String> {
        if url.option("token-file").is_none() {
            return Ok(None);
        }
        let owned = url.clone();
        let read = || tokio::task::spawn_blocking(move || outbound::token(&owned));
        let reading = timeout(READ_TIMEOUT, self.reading.get_or_insert_with(read)).await;
        let token = reading.map_err(|_| format!("{url}: timed out reading the token-file"))?;
        self.reading = None;
        token.map_err(|error| error.to_string())?
    }

    /// The addresses of a server. If DNS fails or hangs, these are the last known ones.
    async fn look_up(&mut self, server: &Origin) -> io::Result<Vec<SocketAddr>> {
        if let Some(address) = server.address() {
            return Ok(vec![address]);
        }
        let addresses = self.servers.entry(server.authority().to_owned()).or_default();
        let before = addresses.known().to_vec();
        let name = (server.host().to_owned(), server.port());
        let found = addresses.refresh(move || Ok(name.to_socket_addrs()?.collect())).await?;
        if !found.iter().any(|address| before.contains(address)) {
            // The server has moved, and its old address may swallow requests.
            self.connection = None;
        }
        Ok(found)
    }
}

/// A request to a receiver.
pub(crate) struct Post<'a> {
    pub(crate) method: Method,
    pub(crate) receiver: &'a Origin,
    /// The first token is sent to the receiver.
    pub(crate) credentials: &'a Tokens,
    /// A token that's in the path or the body instead.
    pub(crate) other_token: Option<&'a Token>,
    pub(crate) tls: &'a Live<Set>,
    /// The version of this program.
    pub(crate) version: &'a str,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    /// The time for the answer, once there is a connection.
    pub(crate) timeout: Duration,
    /// Whether a request that got this status may be retried.
    pub(crate) is_temporary: &'a (dyn Fn(StatusCode) -> bool + Sync),
    /// Whether each address of the receiver is a replica that needs the request.
    pub(crate) is_for_all: bool,
}

/// The answer of a receiver that accepted a request.
#[derive(Debug)]
pub(crate) struct Delivered {
    pub(crate) status: StatusCode,
    pub(crate) body: Bytes,
    /// Why other replicas did not accept it.
    pub(crate) missed: Vec<String>,
}

/// A receiver has taken a notification, by any protocol.
#[derive(Debug)]
pub(crate) struct Accepted {
    /// Its status code, with the words that go with it.
    pub(crate) response: String,
    /// Why some of its replicas or recipients didn't get the notification.
    pub(crate) missed: Vec<String>,
    /// What's left to do, if those were recipients of a mail.
    pub(crate) rest: Option<Undelivered>,
}

impl Post<'_> {
    /// Sends the request through the proxy of this host, or directly if that fails. The way that
    /// worked last is tried first.
    pub(crate) async fn send(&self, link: &mut Link) -> Result<Delivered, PostError> {
        let Some(proxy) = Proxy::of(self.receiver) else {
            return self.send_by(None, link).await;
        };
        let ways = if link.avoids_proxy { [None, Some(&proxy)] } else { [Some(&proxy), None] };
        let mut problems = Vec::new();
        for way in ways {
            let may_stall = way.is_some() && problems.is_empty() && !self.receiver.is_secure();
            let answer = tokio::select! {
                answer = self.send_by(way, link) => answer,
                () = self.proxy_stalls(), if may_stall => Err(PostError::late(PROXY_PATIENCE)),
            };
            link.avoids_proxy = way.is_none() && answer.is_ok();
            match answer {
                Err(mut problem) if problem.may_be_the_way => {
                    let way = way
                        .map(|proxy| format!("through the proxy {}", proxy.server().authority()));
                    problem.why =
                        format!("{}: {}", way.as_deref().unwrap_or("directly"), problem.why);
                    problems.push(problem);
                }
                answered => return answered,
            }
        }
        let why = format!("{}; {}", problems[0].why, problems[1].why);
        // An answer says more than a failed connection.
        let answered = problems.iter().position(|problem| problem.status.is_some());
        Err(PostError { why, ..problems.swap_remove(answered.unwrap_or(0)) })
    }

    /// Removes this request's secrets from a text in its response.
    pub(crate) fn without_secrets(&self, text: &str) -> String {
        let mut secrets = Secrets::of_url(self.receiver);
        for token in self.credentials.first().into_iter().chain(self.other_token) {
            secrets.add(token.reveal());
        }
        secrets.add_header(self.credentials.basic());
        let proxy = Proxy::of(self.receiver);
        secrets.add_header(outbound::request_target(self.receiver, proxy.as_ref()).1);
        secrets.hide_in(text)
    }

    /// Returns if the proxy is slow, and the receiver accepts a direct connection. Without a tunnel,
    /// a proxy that cannot connect looks the same as a receiver that is slow.
    async fn proxy_stalls(&self) {
        tokio::time::sleep(PROXY_PATIENCE).await;
        let addresses = Link::default().look_up(self.receiver).await.unwrap_or_default();
        if connect_first(&addresses).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Sends the request once: to the first address that connects, or to each replica.
    async fn send_by(
        &self,
        proxy: Option<&Proxy>,
        link: &mut Link,
    ) -> Result<Delivered, PostError> {
        let deadline = tokio::time::Instant::now() + CONNECT_TIMEOUT;
        let server = proxy.map_or(self.receiver, Proxy::server);
        let found = timeout_at(deadline, link.look_up(server))
            .await
            .unwrap_or_else(|late| Err(late.into()));
        let mut addresses = found.map_err(|source| not_connected(self.receiver, source))?;
        let mut warm = link.connection.take().filter(|sender| !sender.is_closed());
        // An address may accept connections and serve nothing.
        addresses.sort_by_key(|address| link.failed_at.iter().position(|failed| failed == address));
        let is_for_all = self.is_for_all && proxy.is_none() && addresses.len() > 1;
        let replicas = addresses.chunks(if is_for_all { 1 } else { ADDRESSES_MAX });
        let attempts = replicas.map(|addresses| {
            let mut own =
                Link { connection: warm.take().filter(|_| !is_for_all), ..Link::default() };
            async move {
                let connecting = own.connect(self.receiver, self.tls, addresses, proxy);
                let answer = match timeout_at(deadline, connecting).await {
                    Ok(Ok(sender)) => timeout(self.timeout, self.exchange(sender, proxy, &mut own))
                        .await
                        .unwrap_or_else(|_| Err(PostError::late(self.timeout))),
                    Ok(Err(problem)) => Err(problem),
                    Err(_) => Err(not_connected(self.receiver, io::ErrorKind::TimedOut.into())),
                };
                (addresses[0], answer, own)
            }
        });
        let (mut best, mut missed) =
            (Err(PostError::later("dial", "no address".to_owned())), Vec::new());
        for (address, answer, own) in futures_util::future::join_all(attempts).await {
            if let Err(problem) = &answer {
                missed.push(format!("at {address}: {}", problem.why));
                link.note_failure(&own.failed_at);
            }
            link.date = own.date.or(link.date);
            if best.is_err() {
                link.connection = own.connection.filter(|_| answer.is_ok());
                best = answer;
            }
        }
        best.map(|delivered| Delivered { missed, ..delivered })
    }

    async fn exchange(
        &self,
        mut sender: Connection,
        proxy: Option<&Proxy>,
        link: &mut Link,
    ) -> Result<Delivered, PostError> {
        let receiver = self.receiver;
        let (target, login) = outbound::request_target(receiver, proxy);
        let request = Request::builder().method(&self.method).uri(target);
        let mut request = request.header(header::HOST, receiver.authority());
        if let Some(headers) = request.headers_mut() {
            headers.extend(self.headers.clone());
            headers.extend(login.map(|value| (header::PROXY_AUTHORIZATION, value)));
            let login = outbound::authorization(self.credentials);
            headers.extend(login.map(|value| (header::AUTHORIZATION, value)));
            let agent = HeaderValue::try_from(format!("canary-bot/{}", self.version));
            headers.extend(agent.map(|agent| (header::USER_AGENT, agent)));
        }
        let broken = |error: &dyn std::error::Error| {
            PostError::later("broken", canary_net::with_causes(error))
        };
        let request = request.body(Full::new(self.body.clone())).map_err(|error| broken(&error))?;
        let response = sender.send_request(request).await.map_err(|error| broken(&error))?;
        link.date = date(response.headers(), header::DATE).map(|date| (date, Instant::now()));
        let status = response.status();
        let wait = retry_after(response.headers());
        let moved = moved_to(receiver, response.headers()).filter(|_| status.is_redirection());
        // The status decides the result, even if the body cannot be read.
        let reading = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect();
        let body = match timeout(ANSWER_TIMEOUT, reading).await {
            Ok(Ok(body)) => {
                link.connection = Some(sender);
                body.to_bytes()
            }
            _ => Bytes::new(),
        };
        if status.is_success() {
            return Ok(Delivered { status, body, missed: Vec::new() });
        }
        let body = self.without_secrets(str::from_utf8(&body).unwrap_or_default());
        let why = match moved {
            Some(moved) => format!(
                "{status}: redirects are not followed; if {} is the receiver, use that URL",
                words(&self.without_secrets(&moved.to_string()))
            ),
            None if !body.trim().is_empty() => format!("{status}: {}", words(&body)),
            None => status.to_string(),
        };
        // Without a tunnel, the proxy itself may have answered, with any status. A server that asks
        // for a pause gets it.
        let may_be_the_way =
            proxy.is_some() && !receiver.is_secure() && status != StatusCode::TOO_MANY_REQUESTS;
        let (kind, is_temporary) = (status.to_string(), (self.is_temporary)(status));
        Err(PostError { kind, why, status: Some(status), body, is_temporary, wait, may_be_the_way })
    }
}

/// Returns the delay that a receiver requests: a number of seconds or a date (RFC 9110 section
/// 10.2.3). A date is compared with the `Date` header of the response, if there is one.
pub(crate) fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    // Some chat tools give fractions of a second.
    if let Ok(seconds) = headers.get(header::RETRY_AFTER)?.to_str().ok()?.trim().parse() {
        return Duration::try_from_secs_f64(seconds).ok();
    }
    let now = date(headers, header::DATE).unwrap_or_else(SystemTime::now);
    Some(date(headers, header::RETRY_AFTER)?.duration_since(now).unwrap_or_default())
}

fn date(headers: &HeaderMap, name: header::HeaderName) -> Option<SystemTime> {
    httpdate::parse_http_date(headers.get(name)?.to_str().ok()?).ok()
}

/// Returns the target of a redirect (RFC 9110 section 10.2.2).
pub(crate) fn moved_to(receiver: &Origin, headers: &HeaderMap) -> Option<Origin> {
    let location = headers.get(header::LOCATION)?.to_str().ok()?;
    let scheme = if receiver.is_secure() { "https" } else { "http" };
    let whole = if location.starts_with("//") {
        format!("{scheme}:{location}")
    } else if location.starts_with('/') {
        format!("{scheme}://{}{location}", receiver.authority())
    } else {
        location.to_owned()
    };
    let moved: Origin = whole.parse().ok()?;
    Some(if receiver.has_secret_path() { moved.with_secret_path() } else { moved })
}

/// Returns the first 200 characters of a response on one line.
pub(crate) fn words(text: &str) -> String {
    text.trim().chars().take(200).map(|c| if c.is_control() { ' ' } else { c }).collect()
}
