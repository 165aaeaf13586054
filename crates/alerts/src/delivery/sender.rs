//! Decides when the notifications for one receiver leave this bot.
//!
//! The driver runs one [`Request`] at a time and passes back its [`Answer`]. An undelivered
//! notification stays due, so the queue only holds one round's notifications.

use std::collections::VecDeque;
use std::time::Duration;

use canary_core::{Time, stable_hash};
use canary_insight::Sight;
use canary_insight::setup::DeliveryFailure;

use super::deferred::DeferredMail;
use crate::holds::turn::Outcome;
use crate::holds::{Hold, Step, hold};
use crate::ledger::peers::PeerAttempts;
use crate::notification::{Notification, Recipients};

/// If a response takes longer than this, the bot tells the others that it's waiting for one.
const ANSWER_LATE: Duration = Duration::from_secs(4);
/// The first pause after a failure. It doubles up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The longest pause that a receiver may request.
const PAUSE_ASKED_MAX: Duration = Duration::from_secs(300);
/// How often [`Request::Prepare`] runs. Alerts may be months apart, and the bot must already know
/// the receiver's address when DNS fails.
const PREPARE_INTERVAL: Duration = Duration::from_secs(60);
/// How long a bot that was cut off waits after the repair, to learn what the others have sent.
const REJOIN_PAUSE: Duration = Duration::from_secs(30);

/// Something that the driver has to do for one receiver.
#[derive(Clone, Debug)]
pub enum Request {
    /// Send a notification.
    Send(Box<Notification>),
    /// Try to connect, without sending anything.
    Connect,
    /// Look up the receiver's address, and read its credentials.
    Prepare,
}

/// The result of a [`Request`].
pub type Answer = Result<(), Undelivered>;

/// Why a [`Request`] failed.
#[derive(Clone, Copy, Debug)]
pub struct Undelivered {
    /// How the request failed.
    pub failure: DeliveryFailure,
    /// Whether a retry may work. If not, the receiver has refused the request.
    pub is_temporary: bool,
    /// The pause that the receiver asked for, or zero.
    pub pause: Duration,
    /// If some recipients of a mail did get it, those of the others that are worth another attempt.
    pub deferred: Option<Recipients>,
}

impl Undelivered {
    /// A failure that may clear up at any time.
    pub fn temporary(failure: DeliveryFailure) -> Self {
        Self { failure, is_temporary: true, pause: Duration::ZERO, deferred: None }
    }
}

/// Where this bot is in a partition, relative to the receiver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Side {
    /// This bot hears all nodes.
    #[default]
    Whole,
    /// This bot hears most nodes, and has no reason to doubt that it can reach the receiver.
    Larger,
    Untested,
    WithReceiver,
    /// This bot can't reach the receiver, and has lost some nodes too.
    CutOff,
}

#[derive(Debug)]
struct Running {
    request: Request,
    since: Time,
}

/// The deliveries to one receiver.
#[derive(Debug, Default)]
pub(crate) struct Sender {
    /// Why the latest delivery failed.
    pub(crate) failure: Option<DeliveryFailure>,
    /// When that was, or when this bot started if it was in an earlier run.
    pub(crate) failed_at: Time,
    pub(crate) sent: u64,
    pub(crate) failed: u64,
    pub(crate) deferred: DeferredMail,
    queue: VecDeque<Notification>,
    running: Option<Running>,
    outcomes: Vec<(Notification, Outcome)>,
    side: Side,
    /// How many nodes this bot heard in the latest round.
    visible: usize,
    /// Whether a connection has succeeded since the latest failure.
    has_connected: bool,
    /// Whether to test if connections work again, even though no notification is due.
    is_test_due: bool,
    /// Whether the latest response was slow. If so, the next one probably will be too.
    is_slow: bool,
    /// How many attempts in a row have failed.
    failures: u32,
    paused_until: Time,
    /// When the pause after a repaired partition ends.
    rejoined_at: Time,
    prepare_at: Time,
    /// When this bot announced that it's about to send.
    announced_at: Option<Time>,
    /// Adds jitter, so that the bots' pauses differ.
    pub(crate) seed: u64,
}

impl Sender {
    /// Whether the latest round's notifications have all been dealt with.
    pub(crate) fn is_idle(&self) -> bool {
        self.queue.is_empty() && self.running.is_none()
    }

    /// Starts a round with the notifications that are due.
    pub(crate) fn begin(&mut self, notifications: Vec<Notification>) {
        self.queue = notifications.into();
    }

    /// Like [`Self::begin`], for a receiver that would show every copy of a notification.
    /// Notifications become due at different times on different bots, so two turns may start at
    /// once. A bot that isn't first therefore announces its notification, and the others wait.
    pub(crate) fn begin_alone(
        &mut self,
        notifications: Vec<Notification>,
        others: PeerAttempts,
        now: Time,
    ) {
        self.begin(notifications);
        let earlier = self.announced_at;
        let may_send = self.side != Side::CutOff && now >= self.paused_until;
        let is_takeover = self.queue.iter().any(|notification| notification.is_takeover);
        let announced_at = (may_send && is_takeover).then(|| earlier.unwrap_or(now));
        let step = Step::Queued { peers: others, has_announced: earlier.is_some(), announced_at };
        let held = hold(step, now);
        self.announced_at = announced_at.filter(|_| held != Some(Hold::PeerIsSending));
        if held.is_some() {
            self.queue.clear();
        }
    }

    /// Tests the connection if a partition may separate this bot from the receiver. Just trying to
    /// send wouldn't reveal a partition that ends while the bot is connecting.
    pub(crate) fn follow_partition(&mut self, sight: Sight, others: PeerAttempts, now: Time) {
        let cannot_connect =
            others.cannot_connect || self.failure == Some(DeliveryFailure::NoConnection);
        if sight.visible == sight.nodes {
            self.rejoin(Side::Whole, now);
        } else if sight.visible * 2 > sight.nodes && !cannot_connect {
            self.rejoin(Side::Larger, now);
        } else if matches!(self.side, Side::Whole | Side::Larger) {
            self.side = Side::Untested;
        } else if self.side == Side::CutOff && sight.visible > self.visible {
            // The partition may be over even though a node is still lost. Without a test now, the
            // next page would discover the repair and then wait out the whole pause.
            self.is_test_due = true;
        }
        self.visible = sight.visible;
    }

    pub(crate) fn set_failure(&mut self, failure: Option<DeliveryFailure>, now: Time) {
        (self.failure, self.failed_at) = (failure, now);
    }

    /// If the receiver itself was down, another bot's later delivery shows that it's back. It says
    /// nothing about this bot's own connection or credentials.
    pub(crate) fn note_delivery_by_other(&mut self, at: Time) {
        let is_later = at > self.failed_at;
        self.failure.take_if(|of| is_later && (of.is_outage() || *of == DeliveryFailure::NoAnswer));
    }

    /// Postpones this round's notifications.
    fn postpone(&mut self, until: Time) {
        let outcome = Outcome::PausedUntil(until);
        self.outcomes.extend(self.queue.drain(..).map(|notification| (notification, outcome)));
    }

    /// Returns the outcomes since the last call, each with its notification.
    pub(crate) fn take_outcomes(&mut self) -> Vec<(Notification, Outcome)> {
        std::mem::take(&mut self.outcomes)
    }

    /// Returns `None` while a request is in flight.
    pub(crate) fn next_request(&mut self, now: Time) -> Option<Request> {
        if self.running.is_some() {
            return None;
        }
        if hold(Step::Sending { paused_until: self.paused_until }, now).is_some() {
            self.postpone(self.paused_until);
        }
        let request = if self.needs_connection_test() {
            Request::Connect
        } else if let Some(notification) = self.queue.pop_front() {
            Request::Send(Box::new(notification))
        } else if let Some(retry) = self.deferred.due(now).filter(|_| now >= self.paused_until) {
            Request::Send(Box::new(retry.clone()))
        } else if now >= self.prepare_at {
            self.prepare_at = now + PREPARE_INTERVAL;
            Request::Prepare
        } else {
            return None;
        };
        self.running = Some(Running { request: request.clone(), since: now });
        Some(request)
    }

    fn needs_connection_test(&self) -> bool {
        let had_no_connection = self.failure == Some(DeliveryFailure::NoConnection);
        let may_fail = self.side == Side::CutOff || had_no_connection && !self.has_connected;
        self.side == Side::Untested || self.is_test_due || may_fail && !self.queue.is_empty()
    }

    /// Records the result of the request in flight.
    pub(crate) fn answer(&mut self, answer: Answer, now: Time) {
        let Some(Running { request, since }) = self.running.take() else { return };
        match request {
            Request::Send(notification) => {
                self.is_slow = now.since(since) >= ANSWER_LATE;
                match notification.retried_for {
                    Some(recipients) => self.record_retry(&notification, recipients, answer, now),
                    None => self.record_delivery(*notification, answer, now),
                }
            }
            Request::Connect => self.record_connection(answer, now),
            Request::Prepare => self.record_preparation(answer, now),
        }
        // Other bots may have sent the remaining notifications by now.
        if now.since(since) >= ANSWER_LATE {
            self.queue.clear();
        }
    }

    fn record_delivery(&mut self, notification: Notification, answer: Answer, now: Time) {
        let problem = answer.err();
        if let Some(problem) = problem.filter(|problem| problem.deferred.is_none()) {
            let outcome = self.record_failure(problem, now);
            return self.outcomes.push((notification, outcome));
        }
        self.sent += 1;
        self.failures = 0;
        self.set_failure(problem.map(|problem| problem.failure), now);
        let deferred = problem.and_then(|problem| problem.deferred);
        self.deferred.add(&notification, deferred.unwrap_or_default(), now);
        self.outcomes.push((notification, Outcome::Accepted));
    }

    /// A retry never pauses the receiver, so one full mailbox can't delay the next page.
    fn record_retry(
        &mut self,
        notification: &Notification,
        recipients: Recipients,
        answer: Answer,
        now: Time,
    ) {
        let deferred = match answer {
            Err(Undelivered { deferred: Some(deferred), .. }) => deferred,
            Err(Undelivered { is_temporary: true, .. }) => recipients,
            _ => Recipients::default(),
        };
        self.deferred.record(notification, deferred, now);
        self.failed += u64::from(answer.is_err());
        // A retry leaves out the recipients that were refused, so it says nothing about them.
        if self.failure != Some(DeliveryFailure::MailRefused) {
            self.set_failure(answer.err().map(|problem| problem.failure), now);
        }
    }

    fn record_connection(&mut self, answer: Answer, now: Time) {
        let was_test = std::mem::take(&mut self.is_test_due);
        match answer {
            Ok(()) => {
                self.has_connected = true;
                self.failure
                    .take_if(|failure| was_test && *failure == DeliveryFailure::NoConnection);
                if self.side != Side::Whole {
                    self.rejoin(Side::WithReceiver, now);
                }
            }
            Err(problem) if !self.queue.is_empty() => {
                self.record_failure(problem, now);
                self.postpone(self.paused_until);
            }
            Err(_) => self.lose_connection(),
        }
    }

    fn record_preparation(&mut self, answer: Answer, now: Time) {
        match answer {
            Ok(()) => {
                self.failure.take_if(|failure| *failure == DeliveryFailure::Credentials);
                self.is_test_due = self.failure == Some(DeliveryFailure::NoConnection);
            }
            Err(problem) if self.failure == Some(problem.failure) => {}
            Err(problem) => self.set_failure(Some(problem.failure), now),
        }
    }

    fn record_failure(&mut self, problem: Undelivered, now: Time) -> Outcome {
        self.failed += 1;
        self.set_failure(Some(problem.failure), now);
        if problem.failure == DeliveryFailure::NoConnection {
            self.lose_connection();
        }
        if !problem.is_temporary {
            return Outcome::Refused;
        }
        let pause = (PAUSE_MIN * 2_u32.pow(self.failures.min(8))).min(PAUSE_MAX);
        let percent = 50 + stable_hash((self.seed ^ self.failed).to_le_bytes().into_iter()) % 100;
        let pause = (pause * percent as u32 / 100).max(problem.pause.min(PAUSE_ASKED_MAX));
        self.failures = self.failures.saturating_add(1);
        self.paused_until = now + pause;
        Outcome::PausedUntil(self.paused_until)
    }

    fn lose_connection(&mut self) {
        self.has_connected = false;
        if self.side != Side::Whole {
            self.side = Side::CutOff;
        }
    }

    fn rejoin(&mut self, side: Side, now: Time) {
        if std::mem::replace(&mut self.side, side) == Side::CutOff {
            self.rejoined_at = now + REJOIN_PAUSE;
            self.paused_until = self.rejoined_at;
        }
    }

    /// Whether this bot's turn would go unused, because it can't connect or has just rejoined.
    pub(crate) fn is_blocked(&self, now: Time) -> bool {
        self.side == Side::CutOff
            || self.failure == Some(DeliveryFailure::NoConnection)
            || now < self.rejoined_at
    }

    /// Whether the other bots should wait for this bot's delivery instead of sending the
    /// notification too. A bot that never gets a response mustn't hold them up.
    pub(crate) fn is_waiting(&self, now: Time) -> bool {
        let since = match &self.running {
            Some(Running { request: Request::Send(_), since }) => since,
            Some(Running { request: Request::Connect, .. }) => return false,
            _ => return self.announced_at.is_some() && now >= self.paused_until,
        };
        match self.failure {
            None => self.announced_at.is_some() || self.is_slow || now.since(*since) >= ANSWER_LATE,
            Some(DeliveryFailure::NoAnswer) => false,
            // The other bots are about to retry too.
            Some(_) => now > *since,
        }
    }
}
