//! The ways in which a request can fail, each with advice for the user.

use std::io;
use std::time::Duration;

use canary_config::flags::Key;
use canary_net::tls::TlsError;
use http::StatusCode;

use super::RESPONSE_BYTES_MAX;

/// Why a request to a bot failed.
#[derive(Debug, thiserror::Error)]
pub enum AskError {
    #[error("{0} is not a valid API address; use HOST:PORT, http://HOST:PORT or https://HOST:PORT")]
    Url(String),
    #[error("{0}")]
    Token(String),
    #[error(
        "cannot connect to {url}: {why}; check that a bot is running there and that this is its \
         API port"
    )]
    Connect { url: String, why: io::Error },
    #[error(
        "no bot is responding on this host; start it, or query a different one with --server \
         HOST:PORT{tried}"
    )]
    Nowhere { tried: String },
    #[error(
        "cannot establish a TLS connection to {url}: {why}; check that the API uses TLS, that its \
         certificate is valid for this name, and that --ca-cert-path points to its CA (api-ca.pem, \
         if init created the mesh)"
    )]
    Tls { url: String, why: io::Error },
    #[error(transparent)]
    Trust(#[from] TlsError),
    #[error("{url} did not respond within {} s: the bot is hung or its host is overloaded; query a \
        different bot with --server HOST:PORT", timeout.as_secs())]
    Late { url: String, timeout: Duration },
    #[error(
        "no response from {url}: {why}; check that this is the bot's API port, and whether it \
         needs https"
    )]
    Broken { url: String, why: Box<dyn std::error::Error + Send + Sync> },
    #[error("the response from {url} is larger than {} MB; use the dashboard for a mesh of this \
        size", RESPONSE_BYTES_MAX >> 20)]
    Large { url: String },
    #[error("{0} does not accept plain HTTP; use https://HOST:PORT")]
    Plain(String),
    #[error("{url} {advice}")]
    Unauthorized { url: String, advice: String },
    #[error("a proxy in front of {url} rejected the request: {advice}")]
    Proxy { url: String, advice: &'static str },
    #[error("{0} is a bot's mesh port; use its API port, which is usually \
        {port}", port = Key::ApiPort.flag().default)]
    MeshPort(String),
    #[error(
        "{url} returned {status}; check that this is a bot's API port, and that the URL's path and \
         scheme (http or https) are right"
    )]
    Status { url: String, status: StatusCode, retry_after: Option<Duration> },
    #[error(
        "cannot parse the response from {url}: {why}; if that bot runs a different version, query \
         another one with --server HOST:PORT"
    )]
    Answer { url: String, why: String },
    #[error("cannot remove {node} from the mesh: {why}")]
    Kept { node: String, why: String },
    #[error("no node is named {0}; run `canary-bot nodes` to list them")]
    Node(String),
    /// The bot explains why it does not accept a parameter.
    #[error("{0}")]
    Refused(String),
}

impl AskError {
    pub(super) fn broken(
        url: &str,
        why: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Self {
        Self::Broken { url: url.to_owned(), why: why.into() }
    }
}
