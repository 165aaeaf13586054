//! Brings one message to one receiver.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use canary_alerts::{MessageKind, Notification};
use canary_net::Token;
use canary_net::origin::Origin;
use http::{HeaderMap, HeaderValue, StatusCode};
use serde_json::Value;
use tokio::time::timeout;

use super::alertmanager;
use super::chat::Notice;
use super::mail::{self, Mailer};
use super::message::Reporter;
use super::receiver::{ALERTMANAGER_PATH, AlertProtocol, AlertReceiver};
use super::telegram::{self, Chat};
use crate::outbound::{Accepted, Delivered, Link, Post, PostError};
use crate::version;

/// The time for an answer. A receiver that is slow has the message, and would show a second one, too.
const TIMEOUT: Duration = Duration::from_secs(60);
/// An Alertmanager merges copies, and a replica that hangs must not delay the others.
const ALERTMANAGER_TIMEOUT: Duration = Duration::from_secs(10);
/// The query for an Alertmanager's version delays a page by at most this time.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The most places in one request. By default, nginx refuses a body of more than 1 MB.
const BATCH_MAX: usize = 100;
/// A smaller difference between two clocks may come from the `Date` header, which has whole seconds,
/// or from the time of the request.
const CLOCK_ERROR_MILLIS: u64 = 5000;

impl AlertReceiver {
    /// Whether a connection can be made, with TLS if the receiver needs that.
    pub(super) async fn connects(&self, link: &mut Link) -> bool {
        match self.protocol {
            AlertProtocol::Mail => mail::connects(&self.url, &self.tls, link).await,
            _ => link.connects(&self.url, &self.tls).await,
        }
    }

    pub(super) async fn send(
        &self,
        message: &Notification,
        from: &Reporter<'_>,
        version: &str,
        link: &mut Link,
    ) -> Result<Accepted, PostError> {
        let Delivered { status, missed, .. } = match self.protocol {
            AlertProtocol::Mail => return self.send_mail(message, from, link).await,
            AlertProtocol::Telegram => {
                self.post(message, from, version, link).await.map_err(telegram::explain)
            }
            AlertProtocol::PagerDuty => self.send_to_pagerduty(message, from, version, link).await,
            AlertProtocol::Alertmanager => {
                self.send_to_alertmanager(message, from, version, link).await
            }
            _ => self.post(message, from, version, link).await,
        }?;
        Ok(Accepted { response: status.to_string(), missed, rest: None })
    }

    async fn send_mail(
        &self,
        message: &Notification,
        from: &Reporter<'_>,
        link: &mut Link,
    ) -> Result<Accepted, PostError> {
        let tokens = self.tokens(link).await.map_err(unusable)?;
        let mailer = Mailer::new(&self.url, tokens.first()).map_err(unusable)?;
        mailer.send(message, from, &self.tls, link).await
    }

    /// Alertmanager notifies at once about an alert that began before its `group_wait`, perhaps before
    /// it has grouped the rest of the request. So a version that allows it first gets all alerts as if
    /// they began now, and then their true start.
    async fn send_to_alertmanager(
        &self,
        message: &Notification,
        from: &Reporter<'_>,
        version: &str,
        link: &mut Link,
    ) -> Result<Delivered, PostError> {
        let has_several = message.opens_or_raises() && message.routed.len() > 1;
        if has_several && self.rereads_start(version, link).await {
            let mut fresh = message.clone();
            Arc::make_mut(&mut fresh.incident).since = from.now();
            self.send_batches(&fresh, from, version, link).await?;
        }
        self.send_batches(message, from, version, link).await
    }

    /// Whether an earlier start in a second request ends `group_wait`. From version 0.30 on, only the
    /// alert that creates a group can do that. Without a version, the page must not risk the wait.
    async fn rereads_start(&self, version: &str, link: &mut Link) -> bool {
        let status = timeout(STATUS_TIMEOUT, self.alertmanager_status(version, link)).await;
        let status = status.ok().flatten().unwrap_or_default();
        let text = status["versionInfo"]["version"].as_str().unwrap_or_default();
        version::is_before(text, [0, 30])
    }

    async fn alertmanager_status(&self, version: &str, link: &mut Link) -> Option<Value> {
        let path = self.url.path().replacen(ALERTMANAGER_PATH, "/api/v2/status", 1);
        let request = Post {
            method: http::Method::GET,
            receiver: &self.url_with(&path)?,
            credentials: &self.tokens(link).await.ok()?,
            other_token: None,
            tls: &self.tls,
            version,
            headers: HeaderMap::new(),
            body: Bytes::new(),
            timeout: STATUS_TIMEOUT,
            is_temporary: &|_| false,
            is_for_all: false,
        };
        serde_json::from_slice(&request.send(link).await.ok()?.body).ok()
    }

    async fn send_batches(
        &self,
        message: &Notification,
        from: &Reporter<'_>,
        version: &str,
        link: &mut Link,
    ) -> Result<Delivered, PostError> {
        let mut batches = message.routed.chunks(BATCH_MAX);
        let mut part =
            Notification { routed: batches.next().unwrap_or_default().to_vec(), ..message.clone() };
        let assumed = clock_ahead_millis(link, from);
        let mut sent = self.post(&part, from, version, link).await;
        // Alertmanager judges the times of an alert by its own clock, which its answer has shown.
        if assumed.abs_diff(clock_ahead_millis(link, from)) > CLOCK_ERROR_MILLIS {
            sent = self.post(&part, from, version, link).await;
        }
        let mut delivered = sent?;
        for batch in batches {
            part.routed = batch.to_vec();
            delivered = self.post(&part, from, version, link).await?;
        }
        Ok(delivered)
    }

    /// PagerDuty notifies nobody about a key that is open. So an alert that becomes critical gets a new
    /// key, and that of its warning is resolved.
    async fn send_to_pagerduty(
        &self,
        message: &Notification,
        from: &Reporter<'_>,
        version: &str,
        link: &mut Link,
    ) -> Result<Delivered, PostError> {
        let mut delivered = self.post(message, from, version, link).await?;
        for end in resolutions_of_other_keys(message) {
            match self.post(&end, from, version, link).await {
                Ok(answer) => delivered = answer,
                Err(problem) if message.kind == MessageKind::Ended => return Err(problem),
                // The page has arrived, so the record must get its key.
                Err(PostError { why, .. }) => {
                    tracing::warn!(
                        receiver = %super::receiver_label(self), why,
                        "a warning will stay open until its critical alert is resolved"
                    );
                }
            }
        }
        Ok(delivered)
    }

    async fn post(
        &self,
        message: &Notification,
        from: &Reporter<'_>,
        version: &str,
        link: &mut Link,
    ) -> Result<Delivered, PostError> {
        let mut tokens = self.tokens(link).await.map_err(unusable)?;
        // These two take the token in the body or the path, and not in a header.
        let other_token = match self.protocol {
            AlertProtocol::PagerDuty | AlertProtocol::Telegram => {
                std::mem::take(&mut tokens).first().cloned()
            }
            _ => None,
        };
        let mut url = self.request_url();
        let notice = Notice::of(message, from);
        let json =
            |body: Value| (vec![("content-type", "application/json".to_owned())], body.to_string());
        let (texts, body) = match self.protocol {
            AlertProtocol::Alertmanager => {
                let now = from.now();
                json(alertmanager::body(message, from, now, clock_ahead_millis(link, from)))
            }
            AlertProtocol::Webhook => json(notice.for_webhook()),
            AlertProtocol::Mail => unreachable!("`send` passes mail to `send_mail`"),
            AlertProtocol::Slack => json(notice.for_slack()),
            AlertProtocol::Mattermost => json(notice.for_mattermost()),
            AlertProtocol::Teams => json(notice.for_teams()),
            AlertProtocol::Discord => json(notice.for_discord()),
            AlertProtocol::GoogleChat => json(notice.for_google_chat()),
            AlertProtocol::PagerDuty => {
                json(notice.for_pagerduty(other_token.as_ref().map_or("", Token::reveal)))
            }
            AlertProtocol::Ntfy => notice.for_ntfy(),
            AlertProtocol::Telegram => {
                let path = telegram::path(&url, other_token.as_ref());
                url = self.url_with(&path.map_err(unusable)?).unwrap_or(url);
                json(Chat::of(&self.url).map_err(unusable)?.body(&notice))
            }
        };
        let mut headers = HeaderMap::new();
        for (name, text) in texts {
            if let Ok(value) = HeaderValue::try_from(text) {
                headers.insert(name, value);
            }
        }
        let is_alertmanager = self.protocol == AlertProtocol::Alertmanager;
        let post = Post {
            method: http::Method::POST,
            receiver: &url,
            credentials: &tokens,
            other_token: other_token.as_ref(),
            tls: &self.tls,
            version,
            headers,
            body: Bytes::from(body),
            timeout: if is_alertmanager { ALERTMANAGER_TIMEOUT } else { TIMEOUT },
            is_temporary: &|status| {
                status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS
            },
            is_for_all: is_alertmanager,
        };
        let answer = post.send(link).await?;
        if reports_error(&answer.body) {
            return Err(PostError::in_body(&post, &answer));
        }
        Ok(answer)
    }

    /// The URL for a request. Discord confirms a message only if it is asked to wait.
    fn request_url(&self) -> Origin {
        if self.protocol != AlertProtocol::Discord {
            return self.url.clone();
        }
        let mut path = self.discord_path_without_slack().unwrap_or_else(|| self.url.path().into());
        if !path.contains("wait=") {
            path += if path.contains('?') { "&wait=true" } else { "?wait=true" };
        }
        self.url_with(&path).unwrap_or_else(|| self.url.clone())
    }

    /// The webhook behind Discord's Slack-compatible URL, which doesn't know Slack's blocks. `None`
    /// for any other URL.
    pub(super) fn discord_path_without_slack(&self) -> Option<String> {
        let whole = self.url.path();
        let (path, query) = whole.split_at(whole.find('?').unwrap_or(whole.len()));
        let webhook = path.trim_end_matches('/').strip_suffix("/slack")?;
        (self.protocol == AlertProtocol::Discord).then(|| format!("{webhook}{query}"))
    }

    /// Another path on the same server.
    fn url_with(&self, path: &str) -> Option<Origin> {
        let scheme = if self.url.is_secure() { "https" } else { "http" };
        let url: Origin = format!("{scheme}://{}{path}", self.url.authority()).parse().ok()?;
        Some(url.with_secret_path())
    }
}

/// The credentials can't be read, or don't suit the receiver.
fn unusable(why: String) -> PostError {
    PostError::later("token", why)
}

/// A notification goes out under its first key prefix and its first raise. This returns a resolution
/// for every other key that the alert may have at PagerDuty.
fn resolutions_of_other_keys(message: &Notification) -> Vec<Notification> {
    let mut ends = Vec::new();
    if message.kind != MessageKind::Ended && message.raises.is_empty() {
        return ends;
    }
    let mut end = Notification { kind: MessageKind::Ended, ..message.clone() };
    loop {
        while end.raises.pop_first().is_some() {
            ends.push(end.clone());
        }
        end.key_prefixes.pop_first();
        if end.key_prefixes.is_empty() {
            return ends;
        }
        end.raises.clone_from(&message.raises);
        ends.push(end.clone());
    }
}

/// Whether the body of an answer with a status 2xx reports an error. Several chat tools answer so.
pub(super) fn reports_error(body: &[u8]) -> bool {
    let Ok(Value::Object(fields)) = serde_json::from_slice(body) else {
        // A connector of Teams
        return body.starts_with(b"Webhook message delivery failed");
    };
    fields.iter().any(|(name, value)| match name.as_str() {
        "ok" | "success" => *value == false,
        "errcode" => value.as_i64().is_some_and(|code| code != 0),
        "code" => value.as_i64().is_some_and(|code| (400..600).contains(&code)),
        "error" | "errors" => has_content(value),
        "status" | "result" => ["error", "fail", "failed", "failure"].iter().any(|of| value == of),
        _ => false,
    })
}

fn has_content(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(is_set) => *is_set,
        Value::Number(number) => number.as_i64() != Some(0),
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => items.iter().any(has_content),
        Value::Object(fields) => fields.values().any(has_content),
    }
}

/// How far the clock of the receiver is ahead of that of the mesh. 0 if that is unknown or little.
fn clock_ahead_millis(link: &Link, from: &Reporter<'_>) -> i64 {
    let Some((date, received)) = link.date else { return 0 };
    let there = (date + received.elapsed()).duration_since(SystemTime::UNIX_EPOCH);
    let there = i64::try_from(there.unwrap_or_default().as_millis()).unwrap_or(i64::MAX);
    let ahead = there.saturating_sub_unsigned(from.now().unix_millis());
    if ahead.unsigned_abs() > CLOCK_ERROR_MILLIS { ahead } else { 0 }
}
