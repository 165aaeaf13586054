//! One request to a receiver of metrics or alerts, and why it failed.

use std::time::{Duration, SystemTime};

use bytes::Bytes;
use canary_net::origin::{DialError, Origin};
use canary_net::tls::Set;
use canary_net::{Live, LogThrottle, Tokens};
use http::{HeaderMap, HeaderValue, Request, StatusCode, header};
use http_body_util::{BodyExt as _, Full, Limited};

/// The maximum number of bytes to read from a response body, and the time to wait for the body
/// after the status was received.
const ANSWER_BYTES_MAX: usize = 64 * 1024;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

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
pub(crate) struct Problem {
    /// The kind of failure, which stays the same when the text changes.
    pub(crate) kind: String,
    pub(crate) why: String,
    /// Whether a retry can succeed.
    pub(crate) is_temporary: bool,
    /// The delay that the receiver requested.
    pub(crate) wait: Option<Duration>,
}

impl Problem {
    pub(crate) fn later(kind: &str, why: String) -> Self {
        Self { kind: kind.to_owned(), why, is_temporary: true, wait: None }
    }
}

impl From<DialError> for Problem {
    fn from(error: DialError) -> Self {
        Self::later("dial", canary_net::with_causes(&error))
    }
}

pub(crate) type Connection = hyper::client::conn::http1::SendRequest<Full<Bytes>>;

/// A request with a body.
pub(crate) struct Post<'a> {
    pub(crate) receiver: &'a Origin,
    /// The first token is sent to the receiver.
    pub(crate) credentials: &'a Live<Tokens>,
    pub(crate) tls: &'a Live<Set>,
    /// The version of this program.
    pub(crate) version: &'a str,
    pub(crate) body: Bytes,
}

/// The answer of a receiver that accepted a request.
#[derive(Debug)]
pub(crate) struct Delivered {
    pub(crate) status: StatusCode,
    pub(crate) body: Bytes,
}

impl Post<'_> {
    /// Sends the request, and reuses the previous connection if it is still open. `describe` adds
    /// headers. `is_temporary` returns whether a request that got this status may be retried.
    pub(crate) async fn send(
        self,
        describe: impl FnOnce(&mut HeaderMap),
        is_temporary: impl FnOnce(StatusCode) -> bool,
        connection: &mut Option<Connection>,
    ) -> Result<Delivered, Problem> {
        let Self { receiver, credentials: tokens, tls, version, body } = self;
        let mut warm = connection.take();
        if let Some(sender) = &mut warm
            && sender.ready().await.is_err()
        {
            warm = None;
        }
        let mut sender = match warm {
            Some(sender) => sender,
            None => receiver.dial(tls.get().client.clone()).await?,
        };
        let mut request = Request::post(receiver.path()).header(header::HOST, receiver.authority());
        if let Some(headers) = request.headers_mut() {
            describe(headers);
            headers.extend(credentials(&tokens.get()).map(|value| (header::AUTHORIZATION, value)));
            let agent = HeaderValue::try_from(format!("canary-bot/{version}"));
            headers.extend(agent.map(|agent| (header::USER_AGENT, agent)));
        }
        let broken = |error: &dyn std::error::Error| {
            Problem::later("broken", canary_net::with_causes(error))
        };
        let request = request.body(Full::new(body)).map_err(|error| broken(&error))?;
        let response = sender.send_request(request).await.map_err(|error| broken(&error))?;
        let status = response.status();
        let wait = retry_after(response.headers());
        let moved = moved_to(receiver, response.headers()).filter(|_| status.is_redirection());
        // The status decides the result, even if the body cannot be read.
        let reading = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect();
        let body = match tokio::time::timeout(ANSWER_TIMEOUT, reading).await {
            Ok(Ok(body)) => {
                *connection = Some(sender);
                body.to_bytes()
            }
            _ => Bytes::new(),
        };
        if status.is_success() {
            return Ok(Delivered { status, body });
        }
        let why = match (moved, String::from_utf8(body.to_vec())) {
            (Some(moved), _) => format!(
                "{status}: redirects are not followed; if {} is the receiver, write that URL",
                words(&moved.to_string())
            ),
            (None, Ok(text)) if !text.trim().is_empty() => {
                format!("{status}: {}", words(&without_secret(receiver, text)))
            }
            _ => status.to_string(),
        };
        Err(Problem { kind: status.to_string(), why, is_temporary: is_temporary(status), wait })
    }
}

/// Removes a secret path from a response. Some servers repeat the path that they do not know.
fn without_secret(receiver: &Origin, text: String) -> String {
    if !receiver.has_secret_path() {
        return text;
    }
    let whole = receiver.path();
    let (path, query) = whole.split_once('?').unwrap_or((whole, ""));
    let values = query.split('&').filter_map(|pair| Some(pair.split_once('=')?.1));
    let secrets = [whole, path].into_iter().chain(values.filter(|value| value.len() >= 4));
    let secrets = secrets.filter(|secret| secret.len() > 1);
    secrets.fold(text, |text, secret| text.replace(secret, "(hidden)"))
}

/// Returns the delay that a receiver requests: a number of seconds or a date (RFC 9110 section
/// 10.2.3). A date is compared with the `Date` header of the response, if there is one.
pub(super) fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = |name| headers.get(name)?.to_str().ok();
    let date = |text| httpdate::parse_http_date(text).ok();
    let wait = text(header::RETRY_AFTER)?;
    if let Ok(seconds) = wait.trim().parse() {
        return Some(Duration::from_secs(seconds));
    }
    let now = text(header::DATE).and_then(date).unwrap_or_else(SystemTime::now);
    Some(date(wait)?.duration_since(now).unwrap_or_default())
}

/// Returns the target of a redirect (RFC 9110 section 10.2.2).
pub(super) fn moved_to(receiver: &Origin, headers: &HeaderMap) -> Option<Origin> {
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

/// Sends `USER:PASSWORD` as basic authentication, and anything else as a bearer token. Bearer
/// tokens have no colon (RFC 6750).
fn credentials(tokens: &Tokens) -> Option<HeaderValue> {
    tokens.basic().or_else(|| tokens.header())
}
