//! Sends alerts about incidents to Alertmanagers, chat tools, pagers and webhooks.
//!
//! [`canary_insight::AlertScheduler`] decides which messages this bot has to send. A message that is
//! not delivered stays due, so there is no queue here.
//!
//! One bot sends a message to all receivers at the same moment. The replicas of an Alertmanager need
//! that: each starts its timer when an alert arrives. If their timers differ, one replica reports
//! the end while another still reports the alert, and people get both a second time.

mod chat;
pub(crate) mod counts;
pub(crate) mod deliveries;
mod delivery;
mod message;
pub(crate) mod receiver;
mod share;
mod stored;
#[cfg(test)]
mod tests;
pub(crate) mod trial;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use canary_core::{SentAlerts, Snapshot, Status};
use canary_insight::setup::{DeliveryFailure, alerted_by_others, awaited_by_others};
use canary_insight::{Assessment, DueAlert, Id, IncidentState, MessageKind, OpenAlerts};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::outbound::{FailureThrottle, Link, PostError};
use crate::state::Api;
use counts::AlertCounts;
use deliveries::Deliveries;
use message::{Place, Reporter};
pub use receiver::{AlertProtocol, AlertReceiver, receivers_digest};
use share::Share;
use stored::Stored;

/// How often to look for messages. Incidents change once a second at most. It is not a whole second,
/// so that an end does not arrive just when a timer of Alertmanager fires.
const POLL_INTERVAL: Duration = Duration::from_millis(997);
/// After this time, the bot publishes which messages it has sent before it sends more, or that it
/// waits for an answer.
const SENDING_MAX: Duration = Duration::from_secs(4);
/// The first and the longest pause after a failure.
const PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// The longest pause that a receiver may request.
const PAUSE_ASKED_MAX: Duration = Duration::from_secs(300);
/// How often the name of a receiver is resolved, so that its address is known when DNS fails.
const LOOK_UP_INTERVAL: Duration = Duration::from_secs(60);
/// How often, and after which pause, an end is sent to an Alertmanager again. A replica that missed
/// it would notify people again.
const ENDS_REPEATED: (u32, Duration) = (4, Duration::from_secs(10));

/// How long a bot that was cut off waits after the repair. By then it knows what the others sent.
const REJOIN_PAUSE: Duration = Duration::from_secs(30);

/// Sends alerts until `stop`. Then the other bots take over. `port` is the address of the API port.
pub(crate) async fn run(
    api: Arc<Api>,
    deliveries: Arc<Deliveries>,
    counts: Arc<AlertCounts>,
    port: Option<SocketAddr>,
    stop: CancellationToken,
) {
    let lists = Mutex::default();
    let senders = deliveries.receivers.iter().flat_map(Share::all).map(|(receiver, share)| {
        let sender = Sender {
            api: &api,
            deliveries: &deliveries,
            receiver,
            share,
            counts: &counts,
            port,
            link: Link::default(),
            throttle: FailureThrottle::default(),
            is_in_minority: false,
            is_cut_off: false,
            pause: PAUSES.0,
            next: Instant::now(),
            places: BTreeMap::new(),
            ends: Vec::new(),
            clock_behind_millis: 0,
        };
        sender.run(&lists)
    });
    stop.run_until_cancelled(futures_util::future::join_all(senders)).await;
}

/// The alerts that all receivers have: as they are, and as they were published last.
type Lists = Mutex<(SentAlerts, Option<SentAlerts>)>;

/// The result of an attempt.
#[derive(Clone, Copy)]
enum Sent {
    Accepted,
    /// The receiver works, and does not accept this message.
    Refused,
    /// The receiver cannot get messages now. The next attempt is after this time.
    Paused(Duration),
}

/// Sends the messages of one receiver.
struct Sender<'a> {
    api: &'a Api,
    deliveries: &'a Deliveries,
    receiver: &'a AlertReceiver,
    share: Share,
    counts: &'a AlertCounts,
    port: Option<SocketAddr>,
    link: Link,
    throttle: FailureThrottle,
    /// Whether most nodes are dead for this bot.
    is_in_minority: bool,
    /// Whether this bot reaches neither the receiver nor most nodes.
    is_cut_off: bool,
    pause: Duration,
    next: Instant,
    /// The labels of each alert when it opened. With other labels, it would be another alert.
    places: BTreeMap<Id, Place>,
    /// Ends to repeat, and when.
    ends: Vec<(Instant, DueAlert)>,
    /// See [`Reporter::clock_behind_millis`].
    clock_behind_millis: i64,
}

impl Sender<'_> {
    async fn run(mut self, lists: &Lists) {
        let (source, counts, share) = (&self.api.source, self.counts, self.share);
        let forgets = self.receiver.protocol == AlertProtocol::Alertmanager;
        // A program that embeds the bot may not have reviewed the options. Then the defaults apply.
        let filter = self.receiver.filter().unwrap_or_default();
        let mut stored = Stored::parse(&source.read_file(&stored::file(self.receiver)), share);
        let mut planner = share.planner(forgets).with_filter(filter).with_stored(stored.alerts());
        self.set_failure(stored.failure());
        let (mut waiting, mut dropped) = (0, 0);
        let mut look_up = Instant::now();
        let mut alarm = canary_net::Alarm::default();
        loop {
            self.follow_cut(&source.snapshot()).await;
            let (snapshot, report) = (source.snapshot(), source.report());
            self.follow(&report, &snapshot);
            self.clock_behind_millis = message::behind_millis(snapshot.now, report.now);
            let begun = Instant::now();
            for planned in planner.due(&snapshot, &share.report(&report)) {
                // The other bots must learn what was sent before their turn.
                if begun.elapsed() >= SENDING_MAX {
                    break;
                }
                let mut known = report.open.iter().chain(&report.closed);
                let found = known.find(|known| share.id(known.id) == planned.incident.id);
                let mut incident = IncidentState::clone(&planned.incident);
                match found {
                    Some(found) => incident.id = found.id,
                    None if share.id(incident.id) == incident.id => stored.describe(&mut incident),
                    // It is an alert at another receiver.
                    None => continue,
                }
                let message = DueAlert { incident: Arc::new(incident), ..planned.clone() };
                let sent = self.send(&message, &snapshot).await;
                // The time of the report would be old after a slow answer.
                let now = source.snapshot().now.time;
                match sent {
                    Sent::Accepted => planner.sent(&planned, now),
                    Sent::Refused => planner.refused(&planned, now),
                    // The turns of the bots begin after the pause, which may end for all at once.
                    Sent::Paused(pause) => planner.failed(&planned, now + pause),
                }
                if forgets && matches!((sent, message.kind), (Sent::Accepted, MessageKind::Ended)) {
                    let times = (1..=ENDS_REPEATED.0).map(|times| begun + ENDS_REPEATED.1 * times);
                    self.ends.extend(times.map(|at| (at, message.clone())));
                }
            }
            self.store(&mut stored, planner.open_alerts(&snapshot), &report, &snapshot);
            self.publish(planner.published(&snapshot), &stored, lists);
            // All receivers count together.
            let before = std::mem::replace(&mut waiting, planner.waiting() as u64);
            counts.waiting.fetch_add(waiting.wrapping_sub(before), Relaxed);
            if before > 0 && waiting == 0 && dropped == planner.dropped() {
                self.forget_outage();
            }
            let before = std::mem::replace(&mut dropped, planner.dropped());
            counts.dropped.fetch_add(dropped - before, Relaxed);
            while let Some(index) = self.ends.iter().position(|(at, _)| *at <= begun)
                && begun.elapsed() < SENDING_MAX
            {
                let (_, end) = self.ends.swap_remove(index);
                self.send(&end, &snapshot).await;
            }
            // Alerts are rare. A firewall may forget a connection that is idle for a long time.
            self.link.close();
            if begun >= look_up {
                self.link.prepare(&self.receiver.url).await;
                self.review().await;
                look_up = begun + LOOK_UP_INTERVAL;
            }
            self.deliveries.set_waiting(share.number(), false);
            self.deliveries.publish(&**source);
            alarm.tick(POLL_INTERVAL).await;
        }
    }

    fn failure(&self) -> Option<DeliveryFailure> {
        self.deliveries.failure(self.share.number())
    }

    fn set_failure(&self, failure: Option<DeliveryFailure>) {
        self.deliveries.set_failure(self.share.number(), failure);
    }

    /// Call this when no message waits any more. If the receiver itself was down, another bot has
    /// shown that it is back.
    fn forget_outage(&self) {
        if self.failure().is_some_and(is_outage) {
            self.set_failure(None);
        }
    }

    /// Finds the failures and the repairs that show without a message. Alerts may be months apart.
    async fn review(&mut self) {
        let credentials = self.receiver.tokens(&mut self.link).await;
        match self.failure() {
            _ if credentials.is_err() => self.set_failure(Some(DeliveryFailure::Credentials)),
            Some(DeliveryFailure::Credentials) => self.set_failure(None),
            Some(DeliveryFailure::NoConnection) => {
                let connects = self.connects().await;
                self.set_failure((!connects).then_some(DeliveryFailure::NoConnection));
            }
            _ => {}
        }
    }

    async fn connects(&mut self) -> bool {
        self.link.connects(&self.receiver.url, &self.receiver.tls).await
    }

    /// Notes the begin and the end of a cut, whether or not a message is due. An attempt to send does
    /// not show a cut that ends while the bot connects, and its message would repeat that of another.
    async fn follow_cut(&mut self, snapshot: &Snapshot) {
        let dead = snapshot.nodes().filter(|node| node.status == Status::Dead).count();
        let is_in_minority = dead > snapshot.present().count();
        let was_in_minority = std::mem::replace(&mut self.is_in_minority, is_in_minority);
        if is_in_minority && !was_in_minority {
            self.is_cut_off = !self.connects().await;
        } else if !is_in_minority && self.is_cut_off {
            self.is_cut_off = false;
            self.next = Instant::now() + REJOIN_PAUSE;
        }
    }

    /// Tells the other bots that a message takes long, so that they do not send it, too. A bot that
    /// cannot connect, or never gets an answer, must not hold them up. Never returns.
    async fn announce_wait(
        api: &Api,
        deliveries: &Deliveries,
        share: Share,
        may_arrive: bool,
    ) -> Infallible {
        // After a failure, the other bots are about to try again, too.
        let has_failed = deliveries.failure(share.number()).is_some();
        tokio::time::sleep(if has_failed { POLL_INTERVAL } else { SENDING_MAX }).await;
        deliveries.set_waiting(share.number(), may_arrive);
        deliveries.publish(&*api.source);
        std::future::pending().await
    }

    /// Keeps only what belongs to the present incidents.
    fn follow(&mut self, report: &Assessment, snapshot: &Snapshot) {
        let mut before = std::mem::take(&mut self.places);
        for incident in report.open.iter().chain(&report.closed) {
            // Each bot names its own node in this incident, and all must give it the same labels.
            let place = || match incident.id == canary_insight::cluster::pod_network_id() {
                true => Place::new(),
                false => message::place(&incident.culprit, snapshot),
            };
            let known = before.remove(&incident.id);
            self.places.entry(incident.id).or_insert_with(|| known.unwrap_or_else(place));
        }
        self.ends.retain(|(_, end)| report.open.iter().all(|open| open.id != end.incident.id));
    }

    /// Writes the file of this receiver if its contents have changed.
    fn store(
        &self,
        stored: &mut Stored,
        alerts: Option<OpenAlerts>,
        report: &Assessment,
        snapshot: &Snapshot,
    ) {
        let lasting = self.failure().filter(|failure| !is_outage(*failure));
        let mut has_changed = stored.set_failure(lasting);
        if let Some(alerts) = alerts {
            has_changed |= stored.update(alerts, &report.open, self.share);
        }
        if self.share.number.is_some() {
            has_changed |= stored.learn_ids(alerted_by_others(snapshot));
        }
        if has_changed {
            self.api.source.write_file(&stored::file(self.receiver), stored.text());
        }
    }

    fn publish(&self, planned: SentAlerts, stored: &Stored, lists: &Lists) {
        let ids = planned.alerts.iter().filter_map(|alert| stored.whole_id(alert.incident));
        self.deliveries.set_incidents(self.share.number(), ids.collect());
        let (list, published) = &mut *canary_net::lock(lists);
        self.share.update(list, planned);
        let is_known = published.as_ref().is_some_and(|before| before.says_the_same(list));
        if !is_known && self.api.source.publish_sent_alerts(list.clone()) {
            *published = Some(list.clone());
        }
    }

    /// The URL of the page of this bot, at the host at which other bots reach it.
    fn own_page(&self, snapshot: &Snapshot) -> Option<String> {
        let port = self.port.filter(|_| self.api.has_page)?.port();
        let scheme = if self.api.guard.tls.get().api.is_some() { "https" } else { "http" };
        let target = canary_core::Target::new(snapshot.me.target.host(), port).ok()?;
        Some(format!("{scheme}://{target}/"))
    }

    async fn send(&mut self, message: &DueAlert, snapshot: &Snapshot) -> Sent {
        if Instant::now() < self.next {
            return Sent::Paused(self.next - Instant::now());
        }
        let Self { api, deliveries, receiver, share, counts, .. } = *self;
        let is_awaited = awaited_by_others(snapshot, share.group) >> share.number() & 1 == 1;
        if is_awaited && receiver.protocol != AlertProtocol::Alertmanager {
            return Sent::Paused(POLL_INTERVAL);
        }
        if self.is_cut_off {
            self.is_cut_off = !self.connects().await;
            if self.is_cut_off {
                self.note_failure(message, &PostError::later("dial", "no connection".to_owned()));
            }
            let pause = if self.is_cut_off { self.pause } else { REJOIN_PAUSE };
            self.next = Instant::now() + pause;
            return Sent::Paused(pause);
        }
        let may_arrive = match self.failure() {
            Some(DeliveryFailure::NoAnswer) => false,
            Some(DeliveryFailure::NoConnection) => {
                tokio::time::timeout(POLL_INTERVAL, self.connects()).await == Ok(true)
            }
            _ => true,
        };
        let page = receiver.page().or_else(|| self.own_page(snapshot));
        let from = Reporter {
            checks: snapshot.checks().into_keys().collect(),
            place: self.places.get(&message.incident.id).cloned().unwrap_or_default(),
            clock_behind_millis: self.clock_behind_millis,
            ..Reporter::new(&snapshot.me.mesh, &snapshot.me.name, page)
        };
        let answer = tokio::select! {
            answer = receiver.send(message, &from, api.version, &mut self.link) => answer,
            never = Self::announce_wait(api, deliveries, share, may_arrive) => match never {},
        };
        let was_failing = self.failure().is_some();
        let problem = match answer {
            Ok(answer) => {
                self.set_failure(None);
                counts.sent.fetch_add(1, Relaxed);
                self.pause = PAUSES.0;
                if was_failing {
                    tracing::info!(receiver = %receiver.url, "the receiver of alerts accepts them again");
                }
                if !answer.missed.is_empty() && self.throttle.allows("replica").is_some() {
                    let why = answer.missed.join("; ");
                    tracing::warn!(receiver = %receiver.url, why, "an address of the Alertmanager did not accept an alert; check that replica");
                }
                return Sent::Accepted;
            }
            Err(problem) => problem,
        };
        self.is_cut_off = problem.kind == "dial" && self.is_in_minority;
        self.note_failure(message, &problem);
        if !problem.is_temporary {
            return Sent::Refused;
        }
        let asked = problem.wait.map(|asked| asked.min(PAUSE_ASKED_MAX)).unwrap_or_default();
        let pause = self.pause.mul_f64(0.5 + fastrand::f64()).max(asked);
        (self.next, self.pause) = (Instant::now() + pause, (self.pause * 2).min(PAUSES.1));
        Sent::Paused(pause)
    }

    fn note_failure(&mut self, message: &DueAlert, problem: &PostError) {
        self.set_failure(Some(failure_of(problem)));
        self.counts.failed.fetch_add(1, Relaxed);
        if let Some(left_out) = self.throttle.allows(&problem.kind) {
            tracing::warn!(
                receiver = %self.receiver.url,
                incident = %message.incident.id,
                why = problem.why,
                left_out,
                "the receiver of alerts did not accept one; this bot and others try again"
            );
        }
    }
}

/// Whether the receiver itself was down, so that the next attempt of any bot may work.
fn is_outage(failure: DeliveryFailure) -> bool {
    matches!(failure, DeliveryFailure::Refused(429 | 500..))
}

fn failure_of(problem: &PostError) -> DeliveryFailure {
    match (problem.status, problem.kind.as_str()) {
        (Some(status), _) => DeliveryFailure::Refused(status.as_u16()),
        (None, "dial") => DeliveryFailure::NoConnection,
        (None, "token") => DeliveryFailure::Credentials,
        (None, _) => DeliveryFailure::NoAnswer,
    }
}
