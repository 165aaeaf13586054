//! Sends requests to the API of a running bot, for the commands that people use.

pub(crate) mod local_bot;
pub(crate) mod older;

use std::fmt;
use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::OnceLock;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use canary_api::json::{NewMark, Problem, Verdict};
use canary_net::Token;
use canary_net::origin::{DialError, Origin};
use canary_net::tls::{Material, Materials, Mode, TlsError, local_client};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, Collected, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::client::older::Older;
use crate::settings::api_address::Api;
use crate::settings::flags;
use crate::settings::tokens::{TOKEN_FILE_BYTES_MAX, TokenSource};
use crate::text::printable;
use crate::url::{encoded, query};

/// The usual time until a response must be complete, and its largest size.
const TIMEOUT: Duration = Duration::from_secs(10);
const ANSWER_BYTES_MAX: usize = 256 << 20;

/// The API of a bot, and how to connect to it.
#[derive(Debug)]
pub(crate) struct Server {
    /// Addresses at which the bot may listen. The first one that accepts a connection is used.
    endpoints: Vec<Endpoint>,
    /// The index of that place. All later requests go there, and no other place gets the token.
    listening: OnceLock<usize>,
    token: Option<Token>,
    /// User and password for a proxy in front of the bot, as a value of `Authorization`.
    proxy_login: Option<HeaderValue>,
    /// Advice for the user if the bot does not accept the token, or requires one.
    advice: String,
    /// The authorities to trust with `https`; the system's authorities if empty.
    ca: Vec<Material>,
    /// See [`Api::is_unverified`]. It applies only to endpoints on this host.
    is_unverified: bool,
    /// Other possible reasons why no bot was found.
    warnings: Vec<String>,
    /// The longest time until a response is complete.
    timeout: Duration,
    /// The further network that all requests are about.
    network: Option<String>,
}

/// An address at which a bot may listen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    /// `http://HOST:PORT` or `https://HOST:PORT`, without a slash at its end. A path follows if the
    /// API is below one.
    pub(crate) url: String,
    /// Connect to this address instead of the URL's host. The certificate must match the URL's
    /// host.
    pub(crate) address: Option<SocketAddr>,
    /// Whether the token is sent there.
    pub(crate) gets_token: bool,
}

/// A response of a bot.
#[derive(Debug)]
pub(crate) struct Reply<T> {
    pub(crate) shape: T,
    /// The same for `--json`, with the fields of a newer release.
    pub(crate) json: Value,
}

/// Carries the bot's token if a proxy in front of the bot needs `Authorization`.
const TOKEN_BEHIND_PROXY: HeaderName = HeaderName::from_static("canary-authorization");

/// Advice for a user without a token.
const WANTS_TOKEN: &str = "wants a token; give it by --token-file";

/// Why a request to a bot failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AskError {
    #[error(
        "{0} is no address of a bot's API; write HOST:PORT, http://HOST:PORT or https://HOST:PORT"
    )]
    Url(String),
    #[error("{0}")]
    Token(String),
    #[error("cannot connect to {url}: {why}; does a bot run there, and is that its API port?")]
    Connect { url: String, why: io::Error },
    #[error("no bot answers on this host; start it, or name another by --server HOST:PORT{tried}")]
    Nowhere { tried: String },
    #[error(
        "no secure channel to {url}: {why}; does its API speak TLS, is its certificate for this name, and does --ca-cert-path name its authority?"
    )]
    Tls { url: String, why: io::Error },
    #[error(transparent)]
    Trust(#[from] TlsError),
    #[error("{url} did not answer within {} s: the bot hangs, or its host is overloaded; ask another one by --server HOST:PORT", timeout.as_secs())]
    Late { url: String, timeout: Duration },
    #[error("no answer from {url}: {why}; is that its API port, and is it https?")]
    Broken { url: String, why: Box<dyn std::error::Error + Send + Sync> },
    #[error("the answer of {url} has more than {} MB; look at a mesh of this size in the page", ANSWER_BYTES_MAX >> 20)]
    Large { url: String },
    #[error("{0} does not speak plain HTTP; write https://HOST:PORT")]
    Plain(String),
    #[error("{url} {advice}")]
    Unauthorized { url: String, advice: String },
    #[error("a proxy in front of {url} refuses the request: {advice}")]
    Proxy { url: String, advice: &'static str },
    #[error("{0} is the mesh port of a bot; give its API port, which is usually {port}", port = flags::default("api-port"))]
    MeshPort(String),
    #[error(
        "{url} answered {status}; is that the API port of a bot, and is its path right, and http or https?"
    )]
    Status { url: String, status: StatusCode, retry_after: Option<Duration> },
    #[error(
        "the answer of {url} cannot be read: {why}; if that is a bot of another release, ask another bot by --server HOST:PORT"
    )]
    Answer { url: String, why: String },
    #[error("{url}: {older}")]
    Older { url: String, older: Older },
    #[error("{node} stays in the mesh: {why}")]
    Kept { node: String, why: String },
    #[error("no node is called {0}; canary-bot nodes lists all")]
    Node(String),
    /// The bot explains why it does not accept a parameter.
    #[error("{0}")]
    Refused(String),
}

impl Server {
    /// Creates a server at one of these places. There must be at least one.
    pub(crate) fn new(endpoints: Vec<Endpoint>) -> Self {
        Self {
            endpoints,
            listening: OnceLock::new(),
            token: None,
            proxy_login: None,
            advice: WANTS_TOKEN.to_owned(),
            ca: Vec::new(),
            is_unverified: false,
            warnings: Vec::new(),
            timeout: TIMEOUT,
            network: None,
        }
    }

    /// The server that a user names: a URL, or a host with a port.
    pub(crate) fn named(text: &str) -> Result<Self, AskError> {
        let text = text.trim().trim_matches(canary_core::is_invisible);
        let (scheme, rest) =
            text.split_once("://").map_or(("", text), |(scheme, rest)| (scheme, rest));
        // An address that is copied from a browser may also have a query and a fragment. They
        // follow a slash, and may contain any character.
        let query = rest.find('/').and_then(|path| Some(path + rest[path..].find(['?', '#'])?));
        let rest = &rest[..query.unwrap_or(rest.len())];
        // A password may contain any character, and no message may show it.
        let (login, rest) =
            rest.rsplit_once('@').map_or((None, rest), |(login, rest)| (Some(login), rest));
        let rest = rest.split(['?', '#']).next().unwrap_or_default();
        let url = if scheme.is_empty() { with_scheme(rest) } else { format!("{scheme}://{rest}") };
        let url = url.trim_end_matches('/').to_owned();
        if url.parse::<Origin>().is_err() {
            return Err(AskError::Url(if scheme.is_empty() { rest.to_owned() } else { url }));
        }
        let server = Self::new(vec![Endpoint { url, address: None, gets_token: true }]);
        Ok(Self { proxy_login: login.map(basic), ..server })
    }

    /// Whether the user named a proxy in front of the bot.
    pub(crate) fn has_proxy(&self) -> bool {
        self.proxy_login.is_some()
    }

    /// Keeps only the place with this URL, if it gets the token and its URL has an address; `None`
    /// if there is no such place. A name may lead to other hosts.
    pub(crate) fn only_at(mut self, url: &str) -> Option<Self> {
        self.endpoints.retain(|endpoint| {
            endpoint.gets_token && endpoint.url == url && endpoint.url.starts_with("http://")
        });
        (!self.endpoints.is_empty()).then_some(self)
    }

    /// Sets the token. `advice` tells the user what to do if the bot does not accept it.
    #[must_use]
    pub(crate) fn with_token(self, token: Option<Token>, advice: String) -> Self {
        Self { token, advice, ..self }
    }

    /// Sets the token from a file that the user named. It is sent to every place.
    pub(crate) fn with_token_from(mut self, path: &str) -> Result<Self, AskError> {
        let token = Self::token_from(path)?;
        self.endpoints.iter_mut().for_each(|endpoint| endpoint.gets_token = true);
        let odd = TokenSource::first_warning(path.as_ref());
        let endpoint = odd.as_deref().unwrap_or(path);
        let advice =
            format!("does not accept the token in {endpoint}; give another by --token-file");
        Ok(self.with_token(Some(token), advice))
    }

    /// Sets the authorities to trust.
    #[must_use]
    pub(crate) fn trusting(self, ca: Vec<Material>) -> Self {
        Self { ca, is_unverified: false, ..self }
    }

    pub(crate) fn trusting_api(self, api: Api) -> Self {
        Self { ca: api.ca, is_unverified: api.is_unverified, ..self }
    }

    /// Sets other possible reasons why no bot is found.
    #[must_use]
    pub(crate) fn with_warnings(self, warnings: Vec<String>) -> Self {
        Self { warnings, ..self }
    }

    /// Selects a further network.
    #[must_use]
    pub(crate) fn in_network(self, network: Option<&str>) -> Self {
        Self { network: network.map(str::to_owned), ..self }
    }

    /// Adds the selected network to a path or a URL.
    pub(crate) fn with_network(&self, path: String) -> String {
        let Some(network) = &self.network else { return path };
        let mark = if path.contains('?') { '&' } else { '?' };
        format!("{path}{mark}network={}", encoded(network))
    }

    /// Waits longer for responses.
    #[must_use]
    pub(crate) fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Reads the first token of a file, or of the pipe that a shell creates for `<(COMMAND)`.
    pub(crate) fn token_from(path: &str) -> Result<Token, AskError> {
        let first = match std::fs::metadata(path) {
            Ok(found) if !found.is_file() => std::fs::File::open(path)
                .and_then(|pipe| io::read_to_string(io::Read::take(pipe, TOKEN_FILE_BYTES_MAX)))
                .map_err(|error| error.to_string())
                .and_then(|text| {
                    let line = text.lines().map(str::trim).find(|line| !line.is_empty());
                    Token::new(line.ok_or("it has no token")?).map_err(|why| why.to_string())
                })
                .map_err(|why| format!("{path}: {why}")),
            _ => TokenSource::first(path.as_ref()),
        };
        first.map_err(AskError::Token)
    }

    /// The URL in use, for messages.
    pub(crate) fn url(&self) -> String {
        let endpoint = self.endpoints.get(self.listening.get().copied().unwrap_or(0));
        endpoint.map(|endpoint| endpoint.url.clone()).unwrap_or_default()
    }

    /// Whether the bot answers and its own loop runs. The result never depends on other bots, and
    /// the request needs no token.
    pub(crate) async fn is_alive(&self) -> Result<bool, AskError> {
        self.affirms("/livez").await
    }

    /// Whether the verdict of the bot is green. The request needs no token.
    pub(crate) async fn is_green(&self) -> Result<bool, AskError> {
        self.affirms("/readyz?mesh").await
    }

    async fn affirms(&self, path: &str) -> Result<bool, AskError> {
        match self.in_time(self.fetch(path)).await {
            Ok(_) => Ok(true),
            Err(AskError::Status { status: StatusCode::SERVICE_UNAVAILABLE, .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Sends a GET request for `path`, and parses the response as JSON.
    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, AskError> {
        let answer = self.in_time(self.fetch(path)).await?;
        serde_json::from_slice(&answer).map_err(|why| self.unreadable(why))
    }

    /// Sends a POST request without a body, and parses the response as JSON.
    pub(crate) async fn post<T: DeserializeOwned>(&self, path: &str) -> Result<T, AskError> {
        let answer = self.change(Method::POST, path, None, StatusCode::OK).await?;
        serde_json::from_slice(&answer).map_err(|why| self.unreadable(why))
    }

    /// Sends a GET request for a text of the type `accept`, which may take long as long as parts of
    /// it arrive. `arrived` gets the text so far, and may remove from it. Returns the rest.
    pub(crate) async fn follow(
        &self,
        path: &str,
        accept: &'static str,
        mut arrived: impl FnMut(&mut Vec<u8>),
    ) -> Result<Vec<u8>, AskError> {
        let response =
            self.in_time(self.send(Method::GET, path, Bytes::new(), Some(accept))).await?;
        let (mut body, mut text) =
            (self.with_status(response, path, StatusCode::OK).await?, Vec::new());
        while let Some(frame) = self.in_time(async { Ok(body.frame().await) }).await? {
            let frame =
                frame.map_err(|why| AskError::Broken { url: self.url(), why: why.into() })?;
            text.extend(frame.into_data().unwrap_or_default());
            if text.len() > ANSWER_BYTES_MAX {
                return Err(AskError::Large { url: self.url() });
            }
            arrived(&mut text);
        }
        Ok(text)
    }

    /// The same as [`get`](Self::get) for a command that has `--json`.
    pub(crate) async fn reply<T: DeserializeOwned>(
        &self,
        path: &str,
    ) -> Result<Reply<T>, AskError> {
        let json: Value = self.get(path).await?;
        Ok(Reply { shape: T::deserialize(&json).map_err(|why| self.unreadable(why))?, json })
    }

    /// The verdict, now or at an earlier time.
    pub(crate) async fn verdict(&self, at: Option<&str>) -> Result<Reply<Verdict>, AskError> {
        let verdict: Reply<Verdict> = self.reply(&query("/api/v2/verdict", &[("at", at)])).await?;
        // A bot without `coverage` ignores `at`, and answers with the present.
        if at.is_some() && verdict.shape.coverage.is_none() {
            return Err(AskError::Older { url: self.url(), older: Older::without_parameter("at") });
        }
        Ok(verdict)
    }

    /// The network that the answers are about, such as `main network`. `None` if the bot has only
    /// one. Only the verdict of the present lists the networks.
    pub(crate) async fn network_name(&self) -> Option<String> {
        let verdict: Verdict = self.get("/api/v2/verdict").await.ok()?;
        match verdict.network {
            Some(name) => Some(format!("network {}", printable(&name))),
            None => (!verdict.networks.is_empty()).then(|| "main network".to_owned()),
        }
    }

    /// The error for a response that has another structure.
    pub(crate) fn unreadable(&self, why: impl fmt::Display) -> AskError {
        AskError::Answer { url: self.url(), why: printable(&why.to_string()) }
    }

    /// Removes a dead node from the mesh. `by` names the person who removes it.
    pub(crate) async fn remove(&self, node: &str, by: &str) -> Result<(), AskError> {
        let path = format!("/api/v2/nodes/{}?by={}", encoded(node), encoded(by));
        match self.change(Method::DELETE, &path, None, StatusCode::NO_CONTENT).await {
            Err(AskError::Refused(why)) => Err(AskError::Kept { node: node.to_owned(), why }),
            other => other.map(drop),
        }
    }

    /// Sets a mark, which the bot sends to the others.
    pub(crate) async fn mark(&self, text: &str) -> Result<(), AskError> {
        let mark = Some(serde_json::json!(NewMark { text: text.to_owned() }));
        self.change(Method::POST, "/api/v2/marks", mark, StatusCode::CREATED).await.map(drop)
    }

    /// Sends a request that changes the mesh, and returns the body of its answer.
    pub(crate) async fn change(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
        expected: StatusCode,
    ) -> Result<Bytes, AskError> {
        let body = body.map(|body| Bytes::from(body.to_string())).unwrap_or_default();
        self.in_time(async {
            self.body(self.send(method, path, body, None).await?, path, expected).await
        })
        .await
    }

    async fn in_time<T>(
        &self,
        request: impl Future<Output = Result<T, AskError>>,
    ) -> Result<T, AskError> {
        let late = |_| AskError::Late { url: self.url(), timeout: self.timeout };
        tokio::time::timeout(self.timeout, request).await.map_err(late)?
    }

    /// Returns the body of a response if it has the expected status.
    async fn with_status(
        &self,
        response: Response<Incoming>,
        path: &str,
        expected: StatusCode,
    ) -> Result<Incoming, AskError> {
        let retry_after = response.headers().get(header::RETRY_AFTER);
        let retry_after = retry_after
            .and_then(|value| value.to_str().ok()?.parse().ok())
            .map(Duration::from_secs);
        match response.status() {
            status if status == expected => Ok(response.into_body()),
            StatusCode::UNAUTHORIZED => Err(self.unauthorized(response.headers())),
            status => Err(match explained(response).await {
                Some(problem) => match Older::of_refusal(&problem, path) {
                    Some(older) => AskError::Older { url: self.url(), older },
                    None => AskError::Refused(problem.detail),
                },
                None => AskError::Status { url: self.url(), status, retry_after },
            }),
        }
    }

    async fn fetch(&self, path: &str) -> Result<Bytes, AskError> {
        let response = self.send(Method::GET, path, Bytes::new(), None).await?;
        self.body(response, path, StatusCode::OK).await
    }

    async fn body(
        &self,
        response: Response<Incoming>,
        path: &str,
        expected: StatusCode,
    ) -> Result<Bytes, AskError> {
        let body = self.with_status(response, path, expected).await?;
        match Limited::new(body, ANSWER_BYTES_MAX).collect().await {
            Ok(body) => Ok(body.to_bytes()),
            Err(why) if why.is::<LengthLimitError>() => Err(AskError::Large { url: self.url() }),
            Err(why) => Err(AskError::Broken { url: self.url(), why }),
        }
    }

    /// Sends a request to the first place that accepts a connection.
    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        accept: Option<&str>,
    ) -> Result<Response<Incoming>, AskError> {
        let known = self.listening.get().copied();
        let mut tried = String::new();
        for (number, endpoint) in self.endpoints.iter().enumerate() {
            if known.is_some_and(|known| known != number) {
                continue;
            }
            match self.send_to(endpoint, method.clone(), path, body.clone(), accept).await {
                Err(AskError::Connect { why, .. })
                    if known.is_none() && endpoint.address.is_some() =>
                {
                    tried.push_str(&format!("\n  {endpoint}: {why}"));
                }
                answer => {
                    // This fails if the place was already known.
                    let _ = self.listening.set(number);
                    return answer;
                }
            }
        }
        tried.extend(self.warnings.iter().map(|warning| format!("\n  {warning}")));
        Err(AskError::Nowhere { tried })
    }

    async fn send_to(
        &self,
        endpoint: &Endpoint,
        method: Method,
        path: &str,
        body: Bytes,
        accept: Option<&str>,
    ) -> Result<Response<Incoming>, AskError> {
        let url = || endpoint.url.clone();
        let origin: Origin = endpoint.url.parse().map_err(|_| AskError::Url(url()))?;
        let origin = match endpoint.address {
            Some(address) => origin.at(address),
            None => origin,
        };
        let materials =
            || Materials { mode: Mode::Edge, ca: self.ca.clone(), ..Materials::default() };
        let tls = match origin.is_secure() {
            false => None,
            true if self.is_unverified && endpoint.address.is_some() => Some(local_client()?),
            true => materials().load()?.client,
        };
        let broken =
            |why: Box<dyn std::error::Error + Send + Sync>| AskError::Broken { url: url(), why };
        let mut dialled = origin.dial(tls).await.map_err(|error| match error {
            DialError::Connect { source, .. } => AskError::Connect { url: url(), why: source },
            DialError::Tls { source, .. } => AskError::Tls { url: url(), why: source },
            DialError::Http { source, .. } => broken(source.into()),
        })?;
        let path = self.with_network(format!("{}{path}", origin.path().trim_end_matches('/')));
        let mut request =
            Request::builder().method(method).uri(path).header(header::HOST, origin.authority());
        if let Some(token) = self.token.as_ref().filter(|_| endpoint.gets_token) {
            let value = HeaderValue::from_str(&format!("Bearer {}", token.reveal()))
                .map_err(|error| broken(error.into()))?;
            let name = if self.has_proxy() { TOKEN_BEHIND_PROXY } else { header::AUTHORIZATION };
            request = request.header(name, value);
        }
        if let Some(login) = &self.proxy_login {
            request = request.header(header::AUTHORIZATION, login);
        }
        if let Some(accept) = accept {
            request = request.header(header::ACCEPT, accept);
        }
        if !body.is_empty() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        let request = request.body(Full::new(body)).map_err(|error| broken(error.into()))?;
        let response = dialled.send_request(request).await.map_err(|error| broken(error.into()))?;
        // A port with TLS answers plain HTTP in the same way, but with text. A bot refuses a
        // request with JSON.
        let kind = response.headers().get(header::CONTENT_TYPE);
        let is_text = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/"));
        if response.status() == StatusCode::BAD_REQUEST && is_text && !origin.is_secure() {
            return Err(AskError::Plain(url()));
        }
        unless_mesh_port(response, &endpoint.url).await
    }

    /// Turns a response with status 401 into an error. Either a proxy or the bot sent it.
    fn unauthorized(&self, headers: &HeaderMap) -> AskError {
        let mut wanted =
            headers.get_all(header::WWW_AUTHENTICATE).iter().map(HeaderValue::as_bytes);
        let is_basic =
            |wanted: &[u8]| wanted.get(..5).is_some_and(|kind| kind.eq_ignore_ascii_case(b"basic"));
        if wanted.any(is_basic) {
            let advice = match self.has_proxy() {
                true => "it does not accept the user and the password in --server",
                false => {
                    "it wants a user and a password; give them by --server http://USER:PASSWORD@HOST or https://…"
                }
            };
            return AskError::Proxy { url: self.url(), advice };
        }
        let endpoint = self.listening.get().and_then(|endpoint| self.endpoints.get(*endpoint));
        let was_sent = endpoint.is_none_or(|endpoint| endpoint.gets_token);
        let advice = if was_sent { self.advice.clone() } else { WANTS_TOKEN.to_owned() };
        AskError::Unauthorized { url: self.url(), advice }
    }
}

/// The words with which a bot refuses a request. `None` if the response has none.
async fn explained(response: Response<Incoming>) -> Option<Problem> {
    let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect().await.ok()?;
    let problem: Problem = serde_json::from_slice(&body.to_bytes()).ok()?;
    Some(Problem { detail: printable(&problem.detail), ..problem })
}

/// Returns the response, unless it comes from a mesh port. A mesh port answers without any content
/// if a mesh token is missing. Otherwise it answers that the method is not implemented.
async fn unless_mesh_port(
    response: Response<Incoming>,
    url: &str,
) -> Result<Response<Incoming>, AskError> {
    let headers = response.headers();
    let kind = headers.get(header::CONTENT_TYPE).map(HeaderValue::as_bytes);
    match response.status() {
        StatusCode::UNAUTHORIZED
            if kind.is_none() && !headers.contains_key(header::WWW_AUTHENTICATE) =>
        {
            Err(AskError::MeshPort(url.to_owned()))
        }
        // An API port sends errors with another content type.
        status @ StatusCode::NOT_FOUND if kind == Some(b"application/json") => {
            let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect().await;
            let said = body.map(Collected::to_bytes).unwrap_or_default();
            let said: Value = serde_json::from_slice(&said).unwrap_or_default();
            match said["code"] == "unimplemented" {
                true => Err(AskError::MeshPort(url.to_owned())),
                false => Err(AskError::Status { url: url.to_owned(), status, retry_after: None }),
            }
        }
        _ => Ok(response),
    }
}

/// User and password of a URL, encoded for HTTP Basic authentication (RFC 7617).
fn basic(login: &str) -> HeaderValue {
    let mut login: Vec<u8> = percent_encoding::percent_decode_str(login).collect();
    if !login.contains(&b':') {
        login.push(b':');
    }
    let text = format!("Basic {}", STANDARD.encode(login));
    let mut value =
        HeaderValue::from_str(&text).expect("base64 has only signs that a header may have");
    value.set_sensitive(true);
    value
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)?;
        match self.address {
            Some(address) if !self.url.ends_with(&address.to_string()) => {
                write!(f, " at {}", address.ip())
            }
            _ => Ok(()),
        }
    }
}

/// Completes `HOST:PORT` to a URL. Without a port, the usual one is added.
fn with_scheme(text: &str) -> String {
    let is_bare = text.parse::<Ipv6Addr>().is_ok();
    let text = if is_bare { format!("[{text}]") } else { text.to_owned() };
    let has_port = text.rsplit(']').next().is_some_and(|rest| rest.contains(':'));
    match has_port || text.contains('/') {
        true => format!("http://{text}"),
        false => format!("http://{text}:{}", flags::default("api-port")),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a_server_is_named_as_people_write_it() {
        for (text, url) in [
            ("http://owl:8080", "http://owl:8080"),
            ("https://owl:8080/", "https://owl:8080"),
            ("owl:8080", "http://owl:8080"),
            ("owl", "http://owl:8080"),
            ("::1", "http://[::1]:8080"),
            ("[::1]:9090", "http://[::1]:9090"),
            (" owl:8080\u{2069}", "http://owl:8080"),
            ("http://owl/net/canary/", "http://owl/net/canary"),
            ("owl/net/canary", "http://owl/net/canary"),
            ("http://owl:8080/?metric=loss#pair", "http://owl:8080"),
        ] {
            assert_eq!(Server::named(text).unwrap().url(), url, "{text}");
        }
        for text in ["", "ftp://owl", "owl:port", "http://", "a b"] {
            assert!(matches!(Server::named(text), Err(AskError::Url(_))), "{text}");
        }
        for text in ["me:secret@owl:port", "http://me:sec/ret@", "ftp://me:secret@owl"] {
            let refused = Server::named(text).unwrap_err().to_string();
            assert!(!refused.contains("sec"), "{refused}");
        }
    }

    #[test]
    fn a_user_and_a_password_are_for_a_proxy_and_never_shown() {
        for (text, url, login) in [
            ("http://me:secret@owl:80/canary", "http://owl:80/canary", "me:secret"),
            ("me:secret@owl", "http://owl:8080", "me:secret"),
            ("https://me:a%40b%3a/@owl", "https://owl", "me:a@b:/"),
            ("https://me@owl", "https://owl", "me:"),
        ] {
            let server = Server::named(text).unwrap();
            assert_eq!(server.url(), url, "{text}");
            let sent = server.proxy_login.clone().unwrap();
            let expected = format!("Basic {}", STANDARD.encode(login));
            assert_eq!(sent.to_str().unwrap(), expected, "{text}");
            assert!(!format!("{server:?}").contains(&expected), "{server:?}");
        }
    }
}
