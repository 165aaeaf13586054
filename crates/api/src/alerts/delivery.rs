//! Brings one message to one receiver.

use std::time::{Duration, SystemTime};

use bytes::Bytes;
use canary_core::{MeshName, NodeName};
use canary_insight::{DueAlert, MessageKind};
use http::{HeaderMap, HeaderValue, StatusCode};

use super::chat::Notice;
use super::message::{self, Reporter};
use super::receiver::{AlertProtocol, AlertReceiver};
use crate::outbound::{Delivered, Link, Post, PostError};

/// The timeout of one message. It is shorter than the turn of the next bot, which would otherwise
/// send the same message.
const TIMEOUT: Duration = Duration::from_secs(10);
/// A smaller difference between two clocks may come from the `Date` header, which has whole seconds,
/// or from the time of the request.
const CLOCK_ERROR_MILLIS: u64 = 5000;

impl AlertReceiver {
    pub(super) async fn send(
        &self,
        message: &DueAlert,
        from: &Reporter<'_>,
        version: &str,
        link: &mut Link,
    ) -> Result<Delivered, PostError> {
        let assumed = clock_ahead_millis(link, from);
        let sent = self.post(message, from, version, link).await;
        // Alertmanager judges the times of an alert by its own clock, which its answer has shown.
        let was_wrong = assumed.abs_diff(clock_ahead_millis(link, from)) > CLOCK_ERROR_MILLIS;
        if self.protocol == AlertProtocol::Alertmanager && was_wrong {
            return self.post(message, from, version, link).await;
        }
        sent
    }

    async fn post(
        &self,
        message: &DueAlert,
        from: &Reporter<'_>,
        version: &str,
        link: &mut Link,
    ) -> Result<Delivered, PostError> {
        let mut tokens = self.tokens().map_err(|why| PostError::later("token", why))?;
        let notice = Notice::of(message, from);
        let json = |body: serde_json::Value| {
            (vec![("content-type", "application/json".to_owned())], body.to_string())
        };
        let (texts, body) = match self.protocol {
            AlertProtocol::Alertmanager => {
                let now = from.now();
                json(message::for_alertmanager(message, from, now, clock_ahead_millis(link, from)))
            }
            AlertProtocol::Webhook => json(notice.for_webhook()),
            AlertProtocol::Slack => json(notice.for_slack()),
            AlertProtocol::Mattermost => json(notice.for_mattermost()),
            AlertProtocol::Teams => json(notice.for_teams()),
            AlertProtocol::Discord => json(notice.for_discord()),
            AlertProtocol::GoogleChat => json(notice.for_google_chat()),
            AlertProtocol::PagerDuty => {
                // The key belongs into the body, and not into a header.
                let header = std::mem::take(&mut tokens).header();
                let key = header.as_ref().and_then(|header| header.to_str().ok()?.split_once(' '));
                json(notice.for_pagerduty(key.map_or("", |(_, key)| key)))
            }
            AlertProtocol::Ntfy => notice.for_ntfy(),
        };
        let mut headers = HeaderMap::new();
        for (name, text) in texts {
            if let Ok(value) = HeaderValue::try_from(text) {
                headers.insert(name, value);
            }
        }
        let post = Post {
            receiver: &self.url,
            credentials: &tokens,
            tls: &self.tls,
            version,
            headers,
            body: Bytes::from(body),
            timeout: TIMEOUT,
            is_temporary: &|status| {
                status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS
            },
            is_for_all: self.protocol == AlertProtocol::Alertmanager,
        };
        post.send(link).await
    }

    /// Sends a test alert and its end to this one receiver in the name of a node, and returns what it
    /// answered to each message. The alert of an Alertmanager ends by itself after some minutes:
    /// if it ended at once, no person would be notified.
    ///
    /// # Errors
    ///
    /// If the receiver does not accept a message. The text says why.
    pub async fn test(
        &self,
        mesh: &MeshName,
        node: &NodeName,
        version: &str,
    ) -> Result<Vec<String>, String> {
        let kinds = match self.protocol {
            AlertProtocol::Alertmanager => &[MessageKind::Opened][..],
            _ => &[MessageKind::Opened, MessageKind::Ended],
        };
        let from = Reporter::new(mesh, node, self.page());
        let mut answers = Vec::new();
        for kind in kinds {
            let message = message::test(*kind, node, canary_net::clock::wall());
            let answer = self.send(&message, &from, version, &mut Link::default()).await;
            let answer = answer.map_err(|problem| match self.protocol {
                AlertProtocol::Alertmanager if problem.kind.starts_with("404") => {
                    let why = problem.why;
                    format!("{why}; if it is no Alertmanager, write the URL with its path")
                }
                _ => problem.why,
            })?;
            let missed = answer.missed.iter().map(|why| format!(", but {why}"));
            answers.push(format!("{}{}", answer.status, missed.collect::<String>()));
        }
        Ok(answers)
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
