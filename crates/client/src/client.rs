//! The client that commands use to talk to the API of a running bot.

mod connection;
mod credentials;
mod endpoint;
mod error;
pub mod local_bot;
mod requests;
mod response;
mod test_key;

use std::sync::OnceLock;
use std::time::Duration;

use canary_config::api_address::Api;
use canary_config::own_address;
use canary_config::tokens::TokenSource;
use canary_net::Token;
use canary_net::origin::Origin;
use canary_net::tls::Material;
use canary_net::url::encoded;
use http::HeaderValue;

pub use self::credentials::read_token;
use self::endpoint::Endpoint;
pub use self::error::AskError;
pub use self::requests::Reply;

/// The default time limit for a complete response.
const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 256 << 20;
/// Advice for a user without a token.
const WANTS_TOKEN: &str = "requires a token; pass one with --token-file";

/// A client for the API of one bot.
#[derive(Debug)]
pub struct Client {
    /// Addresses at which the bot may listen. The first one that accepts a connection is used.
    endpoints: Vec<Endpoint>,
    /// The index of that endpoint. All later requests go there, and no other endpoint gets the token.
    chosen: OnceLock<usize>,
    /// Whether an endpoint that tries HTTPS has turned out to speak it.
    speaks_https: OnceLock<bool>,
    token: Option<Token>,
    /// User and password for a proxy in front of the bot, as a value of `Authorization`.
    proxy_login: Option<HeaderValue>,
    /// Advice for the user if the bot does not accept the token, or requires one.
    advice: String,
    /// The authorities to trust with `https`; the system's authorities if empty.
    ca: Vec<Material>,
    /// The CA of this host's mesh. It's trusted along with the system's authorities.
    mesh_ca: Option<Material>,
    /// See [`Api::is_unverified`]. It applies only to endpoints on this host.
    is_unverified: bool,
    /// Other possible reasons why no bot was found.
    warnings: Vec<String>,
    /// The longest time until a response is complete.
    timeout: Duration,
    /// How long to keep repeating a request that the server is too busy for.
    busy_wait: Duration,
    /// The additional network that all requests are about.
    network: Option<String>,
}

impl Client {
    /// Creates a client for a bot at one of these endpoints. There must be at least one.
    fn new(endpoints: Vec<Endpoint>) -> Self {
        Self {
            endpoints,
            chosen: OnceLock::new(),
            speaks_https: OnceLock::new(),
            token: None,
            proxy_login: None,
            advice: WANTS_TOKEN.to_owned(),
            ca: Vec::new(),
            mesh_ca: None,
            is_unverified: false,
            warnings: Vec::new(),
            timeout: TIMEOUT,
            busy_wait: requests::BUSY_WAIT_MAX,
            network: None,
        }
    }

    /// Creates a client for the bot that a user names: a URL, or a host with an optional port.
    pub fn named(text: &str) -> Result<Self, AskError> {
        let (endpoint, login) = Endpoint::parse(text)?;
        Ok(Self { proxy_login: login.map(credentials::basic_auth), ..Self::new(vec![endpoint]) })
    }

    /// Whether the user named a proxy in front of the bot.
    pub(crate) fn has_proxy(&self) -> bool {
        self.proxy_login.is_some()
    }

    /// Keeps only the endpoint with this URL, if it gets the token and its URL has an address; `None`
    /// if there is no such endpoint. A name may lead to other hosts.
    pub(crate) fn only_at(mut self, url: &str) -> Option<Self> {
        self.endpoints.retain(|endpoint| {
            endpoint.gets_token && endpoint.url == url && endpoint.url.starts_with("http://")
        });
        (!self.endpoints.is_empty()).then_some(self)
    }

    /// Sets the token. `advice` tells the user what to do if the bot does not accept it.
    #[must_use]
    pub fn with_token(self, token: Option<Token>, advice: String) -> Self {
        Self { token, advice, ..self }
    }

    /// Sets the token from a file that the user named. It is sent to every endpoint.
    pub fn with_token_from(mut self, path: &str) -> Result<Self, AskError> {
        let token = read_token(path)?;
        self.endpoints.iter_mut().for_each(|endpoint| endpoint.gets_token = true);
        let warning = TokenSource::first_warning(path.as_ref());
        let source = warning.as_deref().unwrap_or(path);
        let advice =
            format!("rejected the token in {source}; pass a different one with --token-file");
        Ok(self.with_token(Some(token), advice))
    }

    /// Sets the authorities to trust.
    #[must_use]
    pub fn trusting(self, ca: Vec<Material>) -> Self {
        Self { ca, is_unverified: false, ..self }
    }

    fn also_trusting(self, mesh_ca: Option<Material>) -> Self {
        Self { mesh_ca, ..self }
    }

    pub(crate) fn trusting_api(self, api: Api) -> Self {
        Self { ca: api.ca, is_unverified: api.is_unverified, ..self }
    }

    /// Sets other possible reasons why no bot is found.
    #[must_use]
    pub(crate) fn with_warnings(self, warnings: Vec<String>) -> Self {
        Self { warnings, ..self }
    }

    /// Selects an additional network.
    #[must_use]
    pub fn in_network(self, network: Option<&str>) -> Self {
        Self { network: network.map(str::to_owned), ..self }
    }

    /// Adds the selected network to a path or a URL.
    pub fn with_network(&self, path: String) -> String {
        let Some(network) = &self.network else { return path };
        let mark = if path.contains('?') { '&' } else { '?' };
        format!("{path}{mark}network={}", encoded(network))
    }

    /// Waits longer for responses.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Returns a 429 at once, for a caller that repeats requests in its own way.
    pub fn without_retries(self) -> Self {
        Self { busy_wait: Duration::ZERO, ..self }
    }

    /// The URL in use, for messages.
    pub fn url(&self) -> String {
        let endpoint = self.endpoints.get(self.chosen.get().copied().unwrap_or(0));
        endpoint.map(|endpoint| self.url_of(endpoint)).unwrap_or_default()
    }

    /// Whether nobody on the network can read the requests. Call this after the first one.
    pub fn is_confidential(&self) -> bool {
        let origin = self.url().parse::<Origin>();
        origin.is_ok_and(|origin| origin.is_secure() || own_address::is_loopback(origin.host()))
    }

    fn url_of(&self, endpoint: &Endpoint) -> String {
        match self.speaks_https.get() {
            Some(true) => endpoint.https_url(),
            _ => endpoint.url.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;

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
            assert_eq!(Client::named(text).unwrap().url(), url, "{text}");
        }
        for text in ["", "ftp://owl", "owl:port", "http://", "a b"] {
            assert!(matches!(Client::named(text), Err(AskError::Url(_))), "{text}");
        }
        for text in ["me:secret@owl:port", "http://me:sec/ret@", "ftp://me:secret@owl"] {
            let refused = Client::named(text).unwrap_err().to_string();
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
            let client = Client::named(text).unwrap();
            assert_eq!(client.url(), url, "{text}");
            let sent = client.proxy_login.clone().unwrap();
            let expected = format!("Basic {}", STANDARD.encode(login));
            assert_eq!(sent.to_str().unwrap(), expected, "{text}");
            assert!(!format!("{client:?}").contains(&expected), "{client:?}");
        }
    }
}
