//! Brings alerts to Alertmanagers, chat tools, pagers, mailboxes and webhooks.
//!
//! [`canary_alerts::Monitor`] decides what is sent, and when. This module carries out its requests.
//!
//! One bot sends a message to all receivers at the same moment. The replicas of an Alertmanager need
//! that: each starts its timer when an alert arrives. If their timers differ, one replica reports
//! the end while another still reports the alert, and people get both a second time.

mod alertmanager;
pub mod audience;
mod chat;
mod delivery;
pub mod former;
mod mail;
mod markup;
mod message;
pub mod receiver;
mod receivers;
pub mod released;
mod service;
mod telegram;
#[cfg(test)]
mod tests;
pub mod trial;
pub mod watchdog;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use canary_alerts::{Answer, Notification, Request, Undelivered};
use canary_core::Snapshot;
use canary_insight::setup::DeliveryFailure;
use canary_net::Live;
use canary_net::tls::Set;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio_util::sync::CancellationToken;

use self::message::Reporter;
use self::receivers::Numbered;
use crate::outbound::{FailureThrottle, Link, PostError};
use crate::source::AlertSource;
pub use receiver::{
    AlertProtocol, AlertReceiver, receiver_label, receiver_name, receiver_settings,
    receivers_digest,
};
pub use receivers::{Destinations, Receivers};

/// How often to look for messages. Incidents change once a second at most. It is not a whole second,
/// so that an end does not arrive just when a timer of Alertmanager fires.
const POLL_INTERVAL: Duration = Duration::from_millis(997);

/// How people reach the dashboard of this bot. Notifications link to it.
#[derive(Debug)]
pub struct Dashboard {
    /// The API port.
    pub port: u16,
    /// The certificates of that port.
    pub tls: Live<Set>,
    /// In Kubernetes, the arguments of `kubectl` that forward a port of this pod.
    pub port_forward: Option<String>,
}

/// Sends notifications until `stop`. Then the other bots take over.
pub async fn run(
    source: Arc<dyn AlertSource>,
    receivers: Arc<Receivers>,
    dashboard: Option<Dashboard>,
    version: &'static str,
    stop: CancellationToken,
) {
    let mut couriers = FuturesUnordered::new();
    let mut settings = receivers.configured.get();
    loop {
        for number in receivers.update(&settings, &*source) {
            let courier = Courier {
                source: &*source,
                number,
                dashboard: dashboard.as_ref(),
                version,
                link: Link::default(),
                throttle: FailureThrottle::default(),
                is_failing: false,
                is_removed: false,
            };
            couriers.push(courier.run(&receivers));
        }
        settings = loop {
            tokio::select! {
                () = stop.cancelled() => return,
                changed = receivers.configured.other_than(&settings) => break changed,
                Some(()) = couriers.next() => {}
            }
        };
    }
}

/// Carries out the requests for one receiver.
struct Courier<'a> {
    source: &'a dyn AlertSource,
    number: usize,
    dashboard: Option<&'a Dashboard>,
    version: &'static str,
    link: Link,
    throttle: FailureThrottle,
    /// Whether the latest message failed.
    is_failing: bool,
    /// Whether the receiver is no longer in the settings. It often no longer works either.
    is_removed: bool,
}

impl Courier<'_> {
    /// Returns once the receiver has been removed, and its alerts have ended.
    async fn run(mut self, receivers: &Receivers) {
        let Self { source, number, .. } = self;
        let mut alarm = canary_net::Alarm::default();
        while let Some(Numbered { receiver, place }) = receivers.get(number, source) {
            self.is_removed = place.is_none();
            while let Some(request) = source.next_alert_request(number) {
                let answer = tokio::select! {
                    answer = self.carry_out(&receiver, &request) => answer,
                    never = keep_polling(source, number) => match never {},
                };
                source.answer_alert_request(number, answer);
            }
            // Alerts are rare. A firewall may forget a connection that is idle for a long time.
            self.link.close();
            alarm.tick(POLL_INTERVAL).await;
        }
    }

    async fn carry_out(&mut self, receiver: &AlertReceiver, request: &Request) -> Answer {
        let url = &receiver.url;
        match request {
            Request::Send(message) => self.send(receiver, message).await,
            Request::Connect if receiver.connects(&mut self.link).await => Ok(()),
            Request::Connect => {
                if let Some(left_out) = self.allows_warning("connect") {
                    tracing::warn!(
                        receiver = %receiver_label(receiver), left_out,
                        "cannot connect to the alert receiver; this bot and others will retry"
                    );
                }
                Err(Undelivered::temporary(DeliveryFailure::NoConnection))
            }
            Request::Prepare => {
                self.link.prepare(url).await;
                let tokens = receiver.tokens(&mut self.link).await;
                tokens.map(drop).map_err(|_| Undelivered::temporary(DeliveryFailure::Credentials))
            }
        }
    }

    async fn send(&mut self, receiver: &AlertReceiver, message: &Notification) -> Answer {
        let Self { source, version, .. } = *self;
        let snapshot = source.snapshot();
        let page = receiver.page().or_else(|| self.own_page(&snapshot));
        let from = Reporter {
            tunnel: self.tunnel().filter(|_| receiver.page().is_none()),
            clock_behind_millis: message::behind_millis(snapshot.now, source.report().now),
            ..Reporter::new(&snapshot.me.mesh, &snapshot.me.name, page)
        };
        let result = receiver.send(message, &from, version, &mut self.link).await;
        let was_failing = std::mem::replace(&mut self.is_failing, result.is_err());
        let answer = result.map_err(|problem| self.log_failure(receiver, message, &problem))?;
        if let Some(effect) = message.effect().filter(|_| message.retried_for.is_none()) {
            let (effect, severity) = (effect.as_str(), message.severity.as_str());
            tracing::info!(receiver = %receiver_label(receiver), id = %message.incident.id, effect, severity, "alert sent: {}", message.headline);
        }
        if was_failing {
            tracing::info!(
                receiver = %receiver_label(receiver),
                "the alert receiver is accepting notifications again"
            );
        }
        if !answer.missed.is_empty() && self.allows_warning("replica").is_some() {
            let why = answer.missed.join("; ");
            let problem = match receiver.protocol {
                AlertProtocol::Mail => "a recipient did not get a notification; check the address",
                _ => "one Alertmanager address did not accept an alert; check that replica",
            };
            tracing::warn!(receiver = %receiver_label(receiver), why, "{problem}");
        }
        answer.rest.map_or(Ok(()), Err)
    }

    fn allows_warning(&mut self, kind: &str) -> Option<u64> {
        self.throttle.allows(kind).filter(|_| !self.is_removed)
    }

    fn log_failure(
        &mut self,
        receiver: &AlertReceiver,
        message: &Notification,
        problem: &PostError,
    ) -> Undelivered {
        if let Some(left_out) = self.allows_warning(&problem.kind) {
            tracing::warn!(
                receiver = %receiver_label(receiver),
                incident = %message.incident.id,
                why = problem.why,
                left_out,
                "the alert receiver did not accept a notification; this bot and others will retry"
            );
        }
        Undelivered {
            failure: problem.failure(),
            is_temporary: problem.is_temporary,
            pause: problem.wait.unwrap_or_default(),
            deferred: None,
        }
    }

    /// The URL of the page of this bot, at the host at which other bots reach it.
    fn own_page(&self, snapshot: &Snapshot) -> Option<String> {
        self.page_at(snapshot.me.target.host())
    }

    fn tunnel(&self) -> Option<message::Tunnel> {
        let Dashboard { port, port_forward, .. } = self.dashboard?;
        let command = format!("kubectl {} {port}", port_forward.as_ref()?);
        Some(message::Tunnel { command, page: self.page_at("localhost")? })
    }

    fn page_at(&self, host: &str) -> Option<String> {
        let Dashboard { port, tls, .. } = self.dashboard?;
        let scheme = if tls.get().api.is_some() { "https" } else { "http" };
        let target = canary_core::Target::new(host, *port).ok()?;
        Some(format!("{scheme}://{target}/"))
    }
}

/// Lets the bot publish that it waits for an answer. There is no further request until then.
async fn keep_polling(source: &dyn AlertSource, number: usize) -> Infallible {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        source.next_alert_request(number);
    }
}
