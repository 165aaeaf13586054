//! The requests that commands can make.

use std::io::{self, IsTerminal as _, Write as _};
use std::time::Duration;

use bytes::Bytes;
use canary_insight::format::printable;
use canary_net::url::{encoded, query};
use canary_queries::json::{NewMark, Verdict, WARNING_HEADER};
use http::{Method, Response, StatusCode, header};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::error::AskError;
use super::{Client, RESPONSE_BYTES_MAX};

/// How long a command waits for a bot that's handling too many queries.
pub(super) const BUSY_WAIT_MAX: Duration = Duration::from_secs(60);

/// When to repeat a request that the bot had no room for.
fn retry_after(response: &Response<Incoming>) -> Option<Duration> {
    let seconds: u16 = response.headers().get(header::RETRY_AFTER)?.to_str().ok()?.parse().ok()?;
    let is_busy = response.status() == StatusCode::TOO_MANY_REQUESTS;
    is_busy.then(|| Duration::from_secs(seconds.max(1).into()))
}

/// A response of a bot.
#[derive(Debug)]
pub struct Reply<T> {
    pub shape: T,
    /// The same for `--json`, with the fields of a newer release.
    pub json: Value,
}

impl Client {
    /// Whether the bot answers and its own loop runs. The result never depends on other bots, and
    /// the request needs no token.
    pub async fn is_alive(&self) -> Result<bool, AskError> {
        self.passes("/livez").await
    }

    /// Whether the verdict of the bot is green. The request needs no token.
    pub async fn is_green(&self) -> Result<bool, AskError> {
        self.passes("/readyz?mesh").await
    }

    /// Whether a health check succeeds.
    async fn passes(&self, path: &str) -> Result<bool, AskError> {
        match self.fetch(path).await {
            Ok(_) => Ok(true),
            Err(AskError::Status { status: StatusCode::SERVICE_UNAVAILABLE, .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Sends a GET request for `path`, and parses the response as JSON.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, AskError> {
        let answer = self.fetch(path).await?;
        serde_json::from_slice(&answer).map_err(|why| self.unreadable(why))
    }

    /// Sends a POST request without a body, and parses the response as JSON.
    pub async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: Option<Value>,
    ) -> Result<T, AskError> {
        let answer = self.request(Method::POST, path, body, StatusCode::OK).await?;
        serde_json::from_slice(&answer).map_err(|why| self.unreadable(why))
    }

    /// Streams a response of the type `accept`. The timeout applies to each chunk, not to the whole.
    /// `arrived` gets the unconsumed text after each chunk, and may drain it. Returns what is left.
    pub async fn follow(
        &self,
        path: &str,
        accept: &'static str,
        mut arrived: impl FnMut(&mut Vec<u8>),
    ) -> Result<Vec<u8>, AskError> {
        let response = self.send_patiently(Method::GET, path, Bytes::new(), Some(accept)).await?;
        let mut body = self.expect_status(response, StatusCode::OK).await?;
        let mut text = Vec::new();
        while let Some(frame) = self.within_timeout(async { Ok(body.frame().await) }).await? {
            let frame = frame.map_err(|why| AskError::broken(&self.url(), why))?;
            text.extend(frame.into_data().unwrap_or_default());
            if text.len() > RESPONSE_BYTES_MAX {
                return Err(AskError::Large { url: self.url() });
            }
            arrived(&mut text);
        }
        Ok(text)
    }

    /// The same as [`get`](Self::get) for a command that has `--json`.
    pub async fn reply<T: DeserializeOwned>(&self, path: &str) -> Result<Reply<T>, AskError> {
        let json: Value = self.get(path).await?;
        Ok(Reply { shape: T::deserialize(&json).map_err(|why| self.unreadable(why))?, json })
    }

    /// The verdict, now or at an earlier time.
    pub async fn verdict(&self, at: Option<&str>) -> Result<Reply<Verdict>, AskError> {
        self.reply(&query("/api/v2/verdict", &[("at", at)])).await
    }

    /// The network that the answers are about, such as `main network`. `None` if the bot has only
    /// one. Only the verdict of the present lists the networks.
    pub async fn network_name(&self) -> Option<String> {
        let verdict: Verdict = self.get("/api/v2/verdict").await.ok()?;
        match verdict.network {
            Some(name) => Some(format!("{} network", printable(&name))),
            None => (!verdict.networks.is_empty()).then(|| "main network".to_owned()),
        }
    }

    /// Removes a dead node from the mesh. `by` names the person who removes it.
    pub async fn remove(&self, node: &str, by: &str) -> Result<(), AskError> {
        let path = format!("/api/v2/nodes/{}?by={}", encoded(node), encoded(by));
        match self.request(Method::DELETE, &path, None, StatusCode::NO_CONTENT).await {
            Err(AskError::Refused(why)) => Err(AskError::Kept { node: node.to_owned(), why }),
            other => other.map(drop),
        }
    }

    /// Sets a mark, which the bot sends to the others.
    pub async fn mark(&self, text: &str) -> Result<(), AskError> {
        let mark = Some(serde_json::json!(NewMark { text: text.to_owned() }));
        self.request(Method::POST, "/api/v2/marks", mark, StatusCode::CREATED).await.map(drop)
    }

    /// Sends a request, and returns the body of the response if it has the `expected` status.
    pub async fn request(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
        expected: StatusCode,
    ) -> Result<Bytes, AskError> {
        let body = body.map(|body| Bytes::from(body.to_string())).unwrap_or_default();
        let response = self.send_patiently(method, path, body, None).await?;
        if let Some(warning) = response.headers().get(WARNING_HEADER) {
            let warning = printable(&String::from_utf8_lossy(warning.as_bytes()));
            let _ = writeln!(io::stderr(), "canary-bot: warning: {warning}");
        }
        self.within_timeout(self.read_body(response, expected)).await
    }

    /// Sends a request again while the bot is too busy for it, and says when to come back.
    async fn send_patiently(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        accept: Option<&str>,
    ) -> Result<Response<Incoming>, AskError> {
        let mut waited = Duration::ZERO;
        loop {
            let sending = self.send(method.clone(), path, body.clone(), accept);
            let response = self.within_timeout(sending).await?;
            let pause = retry_after(&response).filter(|pause| waited + *pause <= self.busy_wait);
            let Some(pause) = pause.filter(|_| method == Method::GET) else { return Ok(response) };
            if waited.is_zero() && io::stderr().is_terminal() {
                let _ = writeln!(io::stderr(), "canary-bot: waiting for the bot's other queries");
            }
            tokio::time::sleep(pause).await;
            waited += pause;
        }
    }

    async fn within_timeout<T>(
        &self,
        request: impl Future<Output = Result<T, AskError>>,
    ) -> Result<T, AskError> {
        let late = |_| AskError::Late { url: self.url(), timeout: self.timeout };
        tokio::time::timeout(self.timeout, request).await.map_err(late)?
    }

    async fn fetch(&self, path: &str) -> Result<Bytes, AskError> {
        self.request(Method::GET, path, None, StatusCode::OK).await
    }
}
