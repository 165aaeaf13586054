//! Sends alerts about incidents to an Alertmanager or to a webhook.
//!
//! [`AlertPlanner`] decides which messages this bot has to send. A message that is not delivered
//! stays due, so there is no queue here.

pub(crate) mod counts;
mod message;
pub(crate) mod receiver;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use canary_core::{MeshName, NodeName, SentAlerts, Wall};
use canary_insight::{AlertMessage, AlertPlanner, MessageKind};
use http::{HeaderValue, StatusCode, header};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::push::request::{Connection, Delivered, FailureThrottle, Post, Problem};
use crate::server::state::Api;
use counts::AlertCounts;
pub use receiver::{AlertProtocol, AlertReceiver};

/// How often to look for messages. Incidents change once a second at most.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout of one message. It is shorter than the turn of the next bot, which would otherwise
/// send the same message.
const TIMEOUT: Duration = Duration::from_secs(10);
/// After this time, the bot publishes which messages it has sent before it sends more.
const SENDING_MAX: Duration = Duration::from_secs(4);
/// The first and the longest pause after a failure.
const PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// The longest pause that a receiver may request.
const PAUSE_ASKED_MAX: Duration = Duration::from_secs(300);

/// The bot that sends a message.
#[derive(Clone, Copy, Debug)]
struct Reporter<'a> {
    mesh: &'a MeshName,
    node: &'a NodeName,
}

impl AlertReceiver {
    async fn send(
        &self,
        message: &AlertMessage,
        from: Reporter<'_>,
        now: Wall,
        version: &str,
        connection: &mut Option<Connection>,
    ) -> Result<Delivered, Problem> {
        let body = match self.protocol {
            AlertProtocol::Alertmanager => message::for_alertmanager(message, from, now),
            AlertProtocol::Webhook => message::for_webhook(message, from),
        };
        let post = Post {
            receiver: &self.url,
            credentials: &self.credentials,
            tls: &self.tls,
            version,
            body: Bytes::from(body.to_string()),
        };
        let json = HeaderValue::from_static("application/json");
        let describe = |headers: &mut http::HeaderMap| {
            headers.insert(header::CONTENT_TYPE, json);
        };
        let is_temporary = |status: StatusCode| {
            status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS
        };
        let sending = post.send(describe, is_temporary, connection);
        tokio::time::timeout(TIMEOUT, sending).await.unwrap_or_else(|_| {
            let why = format!("no answer within {} s", TIMEOUT.as_secs());
            Err(Problem::later("late", why))
        })
    }

    /// Sends a test alert and its end in the name of a node, and returns what the receiver answered
    /// to each message. The alert of an Alertmanager ends by itself after some minutes:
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
            AlertProtocol::Webhook => &[MessageKind::Opened, MessageKind::Ended],
        };
        let now = canary_net::clock::wall();
        let mut answers = Vec::new();
        for kind in kinds {
            let message = message::test(*kind, node, now);
            let from = Reporter { mesh, node };
            let answer = self.send(&message, from, now, version, &mut None).await;
            let answer = answer.map_err(|problem| match self.protocol {
                AlertProtocol::Alertmanager if problem.kind.starts_with("404") => {
                    let why = problem.why;
                    format!("{why}; if it is no Alertmanager, write the URL with its path")
                }
                _ => problem.why,
            });
            answers.push(answer?.status.to_string());
        }
        Ok(answers)
    }
}

/// Sends alerts until `stop`. Then the other bots take over.
pub(crate) async fn run(
    api: Arc<Api>,
    receiver: AlertReceiver,
    counts: Arc<AlertCounts>,
    stop: CancellationToken,
) {
    let forgets = receiver.protocol == AlertProtocol::Alertmanager;
    let mut sender = AlertPlanner::new(receiver.id(), forgets);
    let mut delivery = Delivery::new(&receiver, api.version, &counts);
    let mut published: Option<SentAlerts> = None;
    let mut alarm = canary_net::Alarm::default();
    while !stop.is_cancelled() {
        let (snapshot, report) = (api.source.snapshot(), api.source.report());
        let due = sender.due(&snapshot, &report);
        let begun = Instant::now();
        for message in due {
            // The other bots must learn what was sent before their turn.
            if begun.elapsed() >= SENDING_MAX {
                break;
            }
            // The time of the report would be old after a slow answer.
            let now = || api.source.snapshot().now.time;
            let from = Reporter { mesh: &snapshot.me.mesh, node: &snapshot.me.name };
            let sending = delivery.send(&message, from, report.now.wall);
            match stop.run_until_cancelled(sending).await {
                Some(Sent::Accepted) => sender.sent(&message, now()),
                Some(Sent::Refused) => sender.refused(&message, now()),
                Some(Sent::Failed) => {
                    sender.failed(&message, now());
                    break;
                }
                Some(Sent::Later) | None => break,
            }
        }
        // Alerts are rare. A firewall may forget a connection that is idle for a long time.
        delivery.connection = None;
        counts.waiting.store(sender.waiting() as u64, Relaxed);
        counts.dropped.store(sender.dropped(), Relaxed);
        let sent = sender.published(&snapshot);
        let is_known = published.as_ref().is_some_and(|before| before.says_the_same(&sent));
        if !is_known && api.source.publish_sent_alerts(sent.clone()) {
            published = Some(sent);
        }
        stop.run_until_cancelled(alarm.after(POLL_INTERVAL)).await;
    }
}

/// The result of an attempt.
enum Sent {
    Accepted,
    /// The receiver works, and does not accept this message.
    Refused,
    /// The receiver did not answer, or it cannot accept messages now.
    Failed,
    /// There was no attempt, because the latest one failed a moment ago.
    Later,
}

/// The connection to a receiver, and what happened on it.
struct Delivery<'a> {
    receiver: &'a AlertReceiver,
    version: &'a str,
    counts: &'a AlertCounts,
    connection: Option<Connection>,
    throttle: FailureThrottle,
    is_failing: bool,
    pause: Duration,
    next: Instant,
}

impl<'a> Delivery<'a> {
    fn new(receiver: &'a AlertReceiver, version: &'a str, counts: &'a AlertCounts) -> Self {
        Self {
            receiver,
            version,
            counts,
            connection: None,
            throttle: FailureThrottle::default(),
            is_failing: false,
            pause: PAUSES.0,
            next: Instant::now(),
        }
    }

    async fn send(&mut self, message: &AlertMessage, from: Reporter<'_>, now: Wall) -> Sent {
        if Instant::now() < self.next {
            return Sent::Later;
        }
        let Self { receiver, version, counts, .. } = *self;
        let sent = receiver.send(message, from, now, version, &mut self.connection).await;
        let Err(problem) = sent else {
            counts.sent.fetch_add(1, Relaxed);
            self.pause = PAUSES.0;
            if std::mem::take(&mut self.is_failing) {
                tracing::info!(receiver = %receiver.url, "the receiver of alerts accepts them again");
            }
            return Sent::Accepted;
        };
        self.connection = None;
        self.is_failing = true;
        counts.failed.fetch_add(1, Relaxed);
        if let Some(left_out) = self.throttle.allows(&problem.kind) {
            tracing::warn!(
                receiver = %receiver.url,
                incident = %message.incident.id,
                why = problem.why,
                left_out,
                "the receiver of alerts did not accept one; this bot and others try again"
            );
        }
        if !problem.is_temporary {
            return Sent::Refused;
        }
        let asked = problem.wait.map(|asked| asked.min(PAUSE_ASKED_MAX)).unwrap_or_default();
        self.next = Instant::now() + self.pause.mul_f64(0.5 + fastrand::f64()).max(asked);
        self.pause = (self.pause * 2).min(PAUSES.1);
        Sent::Failed
    }
}
