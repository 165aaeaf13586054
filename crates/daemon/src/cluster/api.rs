//! Reads and writes objects at the API server, with the service account of the pod.

use std::path::PathBuf;
use std::time::Duration;

use canary_client::{AskError, Client};
use canary_insight::cluster::Problem;
use canary_net::Token;
use canary_net::tls::Material;
use canary_net::url::query;
use http::{Method, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::objects::{Metadata, Object};

/// The directory with the credentials of the service account, in every pod that mounts them.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// Longest token of a service account in bytes.
const TOKEN_BYTES_MAX: u64 = 16 * 1024;
/// The objects on one page. A Node has up to 20 kB, and one page at a time is in memory.
const PAGE: &str = "200";
/// No list is read further. Kubernetes supports 5,000 nodes.
const PAGES_MAX: usize = 100;
/// The shortest and the longest pause before a request is repeated. An API server that sheds load
/// chooses it by `Retry-After`.
pub(super) const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// How often such a request is sent.
const ATTEMPTS: usize = 3;

/// Why a request failed.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Failed {
    pub(super) problem: Problem,
    pub(super) why: String,
}

/// The reason for a failure. The text of the error itself is advice about a bot.
fn reason(error: AskError) -> String {
    match error {
        AskError::Connect { url, why } => {
            format!("cannot connect to the API server at {url}: {why}")
        }
        AskError::Tls { url, why } => {
            format!("cannot establish a TLS connection to the API server at {url}: {why}")
        }
        AskError::Late { url, .. } => format!("the API server at {url} did not respond in time"),
        AskError::Broken { url, why } => format!("no response from the API server at {url}: {why}"),
        AskError::Answer { url, why } => {
            format!("cannot parse the response from the API server at {url}: {why}")
        }
        AskError::Unauthorized { .. } | AskError::Trust(_) => error.to_string(),
        _ => "the API server returned an unusable response".to_owned(),
    }
}

#[derive(Debug, Deserialize)]
struct Page {
    metadata: Metadata,
    items: Option<Vec<Object>>,
}

/// The API server.
#[derive(Clone, Debug)]
pub(super) struct Api {
    pub(super) url: String,
    pub(super) token: PathBuf,
    pub ca: PathBuf,
}

impl Api {
    /// The API server, as described by the environment of the pod.
    pub(super) fn of_pod() -> Result<Self, String> {
        let variable = |name: &str| {
            std::env::var(name)
                .map_err(|_| format!("{name} is not set, so this isn't a Kubernetes pod"))
        };
        let host = variable("KUBERNETES_SERVICE_HOST")?;
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        let url = format!("https://{host}:{}", variable("KUBERNETES_SERVICE_PORT")?);
        let file = |name| PathBuf::from(ACCOUNT).join(name);
        let api = Self { url, token: file("token"), ca: file("ca.crt") };
        api.server().map(|_| api)
    }

    /// Kubelet replaces the token before it expires, so it is read for each request.
    fn server(&self) -> Result<Client, String> {
        let path = self.token.display();
        let text = canary_net::files::read(&self.token, TOKEN_BYTES_MAX)
            .map_err(|error| format!("cannot read {path}: {error}"))?;
        // A signed token is longer than the tokens of this program.
        let token = Token::of_another(String::from_utf8_lossy(&text).trim())
            .map_err(|error| format!("{path}: {error}"))?;
        let server = Client::named(&self.url)
            .map_err(|_| format!("{} is not a valid API server address", self.url))?;
        let server = server.trusting(vec![Material::File(self.ca.clone())]).without_retries();
        Ok(server.with_token(Some(token), "rejected the pod's service account token".to_owned()))
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Failed> {
        let failed = |problem, why| Failed { problem, why };
        let mut attempts = 0;
        loop {
            attempts += 1;
            let server = self.server().map_err(|why| failed(Problem::Unavailable, why))?;
            let (status, retry_after) = match server.get(path).await {
                Ok(answer) => return Ok(answer),
                Err(AskError::Status { status, retry_after, .. }) => (status, retry_after),
                Err(error) => return Err(failed(Problem::Unavailable, reason(error))),
            };
            let why = format!("the API server returned {status} for {path}");
            match status {
                StatusCode::TOO_MANY_REQUESTS if attempts < ATTEMPTS => {}
                StatusCode::FORBIDDEN => return Err(failed(Problem::Forbidden, why)),
                _ => return Err(failed(Problem::Unavailable, why)),
            }
            tokio::time::sleep(retry_after.unwrap_or_default().clamp(PAUSE, PAUSE_MAX)).await;
        }
    }

    /// Sends one request. Returns the object in the response, or else the status that the API server
    /// refused the request with.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Result<Value, StatusCode>, String> {
        let expected = if method == Method::POST { StatusCode::CREATED } else { StatusCode::OK };
        match self.server()?.request(method, path, body, expected).await {
            Ok(object) => serde_json::from_slice(&object)
                .map(Ok)
                .map_err(|error| format!("cannot parse the API server's response: {error}")),
            Err(AskError::Status { status, .. }) => Ok(Err(status)),
            Err(error) => Err(reason(error)),
        }
    }

    /// Reads a list page by page, and keeps the results of `keep` until `is_enough`. If a page fails,
    /// also with 410 for a list that is too old, the whole list fails: a part of it would look like
    /// deleted objects.
    pub(super) async fn list<T>(
        &self,
        (path, selector): (&str, Option<(&str, &str)>),
        mut keep: impl FnMut(Object) -> Option<T>,
        is_enough: impl Fn(&[T]) -> bool,
    ) -> Result<Vec<T>, Failed> {
        let (mut all, mut next) = (Vec::new(), None);
        for _ in 0..PAGES_MAX {
            let mut parameters = vec![("limit", Some(PAGE))];
            parameters.extend(selector.map(|(kind, value)| (kind, Some(value))));
            parameters.push(("continue", next.as_deref()));
            let page: Page = self.get(&query(path, &parameters)).await?;
            all.extend(page.items.into_iter().flatten().filter_map(&mut keep));
            if page.metadata.r#continue.is_empty() || is_enough(&all) {
                return Ok(all);
            }
            next = Some(page.metadata.r#continue);
        }
        Err(Failed { problem: Problem::Unavailable, why: format!("{path} has too many pages") })
    }
}
