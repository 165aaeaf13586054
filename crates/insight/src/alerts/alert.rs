//! The state of the alert about one incident at one receiver.

use std::time::Duration;

use canary_core::{SentAlert, Time};

use super::message::MessageKind;
use crate::model::limits::{
    ALERT_DISAGREED, ALERT_OPEN_MIN, ALERT_REFUSED_MAX, ALERT_REFUSED_MIN, ALERT_REMEMBERED,
    ALERT_REPEATED, ALERT_REPEATED_BY_OTHERS, ALERT_REPLACED, ALERT_RETRIED, ALERT_TURN,
    ALERT_TURNS_MAX,
};
use crate::types::incident::Severity;

/// So many bots repeat an open alert often, so that it does not end while a dead one is replaced.
const REPEATERS: usize = 2;
/// Bots see the same change of an incident within this time.
const BOTS_DIFFER_BY: Duration = Duration::from_secs(5);
/// An alert is raised no sooner after its opening, so that other bots tell the two messages apart.
const RAISED_AFTER: Duration = ALERT_TURN.saturating_add(BOTS_DIFFER_BY);
/// A bot measures a fault that has outlasted its restart within this time.
const FOUND_AGAIN_WITHIN: Duration = Duration::from_secs(12);

/// The latest message that the receiver got, apart from repetitions.
#[derive(Clone, Copy, Debug)]
pub(super) struct LatestMessage {
    pub(super) at: Time,
    /// Whether it opened the alert. Otherwise it ended it.
    pub(super) is_open: bool,
    /// Whether this bot sent it.
    pub(super) is_mine: bool,
}

/// The state of the alert about one incident.
#[derive(Debug, Default)]
pub(super) struct AlertState {
    pub(super) latest: Option<LatestMessage>,
    /// When this bot repeated that message, or learned of it.
    repeated_at: Time,
    /// Since when this bot has seen the incident. `None` if it does not see it now.
    pub(super) seen_since: Option<Time>,
    /// When any bot knew the incident last.
    pub(super) known_at: Time,
    /// When another bot last published that it sees the incident.
    seen_by_others_at: Time,
    /// Since when a message has been missing at the receiver.
    pub(super) missing_since: Option<Time>,
    /// Until when this bot does not send that message again, because the receiver did not accept it.
    pub(super) paused_until: Option<Time>,
    /// How often in a row the receiver refused it.
    refusals: u32,
    /// The highest severity that this bot saw since the alert was opened.
    pub(super) severity: Option<Severity>,
    /// The severity of the alert at the receiver. Bots do not publish it, so for the alert of another
    /// bot it is the one that this bot would have sent.
    pub(super) severity_sent: Option<Severity>,
    /// This bot tried to open the alert, and no bot has done so. It still opens it, and then ends it,
    /// if the incident is over: otherwise no person would learn of one that cut off the receiver.
    pub(super) is_owed: bool,
    /// Whether the alert may come from a file, and this bot has not seen its incident.
    may_be_outdated: bool,
    /// Whether the latest message only counts as that of this bot. Several bots may adopt it.
    pub(super) is_adopted: bool,
}

/// The position of this bot among those that could send a message about one incident.
#[derive(Clone, Copy, Debug)]
pub(super) struct SenderRole {
    /// How many bots come before it.
    pub(super) rank: usize,
    /// Whether the receiver ends alerts that are not repeated.
    pub(super) receiver_forgets: bool,
    /// Whether another bot still sees the incident.
    pub(super) is_seen_by_others: bool,
}

impl AlertState {
    /// Whether the receiver shows the alert, as far as this bot knows.
    pub(super) fn is_open(&self) -> bool {
        self.latest.is_some_and(|latest| latest.is_open)
    }

    /// Whether this bot sent the latest message.
    pub(super) fn is_mine(&self) -> bool {
        self.latest.is_some_and(|latest| latest.is_mine)
    }

    /// The message that the receiver lacks.
    pub(super) fn missing(&self, role: SenderRole, now: Time) -> Option<MessageKind> {
        let is_missing = match (self.seen_since, self.latest) {
            (Some(_), None) => true,
            (Some(seen), Some(LatestMessage { at, is_open: false, .. })) => {
                seen > at || now.since(at) >= ALERT_DISAGREED
            }
            (Some(_), Some(LatestMessage { is_open: true, .. })) => {
                return self.needs_repeat(role, now).then_some(MessageKind::Repeated);
            }
            (None, Some(LatestMessage { at, is_open: true, .. })) => {
                let was_shown = !role.receiver_forgets || now.since(at) >= ALERT_OPEN_MIN;
                was_shown && !role.is_seen_by_others
            }
            (None, _) => self.is_owed,
        };
        is_missing.then_some(if self.is_open() { MessageKind::Ended } else { MessageKind::Opened })
    }

    /// Notes the severity that this bot sees now.
    pub(super) fn raise(&mut self, severity: Option<Severity>, now: Time) {
        self.severity = self.severity.max(severity);
        // Bots see a change some seconds apart, so the sender may have seen this one already.
        let is_fresh = self.latest.is_some_and(|latest| now.since(latest.at) < BOTS_DIFFER_BY);
        if self.is_open() && !self.is_mine() && (is_fresh || self.severity_sent.is_none()) {
            self.severity_sent = self.severity;
        }
    }

    /// The severity that the alert has at the receiver, if it may now be raised to a higher one.
    pub(super) fn lower_severity(&self, severity: Severity, now: Time) -> Option<Severity> {
        let opened_at = self.latest.filter(|latest| latest.is_open)?.at;
        self.severity_sent.filter(|sent| *sent < severity && now.since(opened_at) >= RAISED_AFTER)
    }

    /// Stops trying to open the alert.
    pub(super) fn give_up(&mut self) {
        if std::mem::take(&mut self.is_owed) {
            self.paused_until = None;
        }
    }

    fn needs_repeat(&self, role: SenderRole, now: Time) -> bool {
        // Some further bots repeat it less often, because the first ones may not reach the receiver.
        let is_repeater = role.rank < REPEATERS || self.is_mine();
        let interval = if is_repeater { ALERT_REPEATED } else { ALERT_REPEATED_BY_OTHERS };
        role.receiver_forgets
            && role.rank < ALERT_TURNS_MAX
            && now.since(self.repeated_at) >= interval
    }

    /// Notes that the receiver accepted a message of this bot.
    pub(super) fn record_sent(&mut self, kind: MessageKind, severity: Severity, now: Time) {
        if kind == MessageKind::Repeated {
            self.repeated_at = now;
            self.paused_until = None;
        } else {
            let is_open = kind == MessageKind::Opened;
            self.restart(LatestMessage { at: now, is_open, is_mine: true }, now);
        }
        self.severity_sent = Some(severity);
        if kind == MessageKind::Opened {
            self.severity = Some(severity);
        }
    }

    /// Notes that the receiver did not get a message.
    pub(super) fn record_failure(&mut self, kind: MessageKind, now: Time) {
        self.is_owed |= kind == MessageKind::Opened && !self.is_open();
        self.missing_since = Some(now);
        self.paused_until = Some(now + ALERT_RETRIED);
    }

    /// Notes that the receiver refused a message.
    pub(super) fn record_refusal(&mut self, kind: MessageKind, now: Time) {
        self.record_failure(kind, now);
        let pause = ALERT_REFUSED_MIN * 2_u32.saturating_pow(self.refusals.min(16));
        self.refusals = self.refusals.saturating_add(1);
        self.paused_until = Some(now + pause.min(ALERT_REFUSED_MAX));
    }

    /// Takes over a message that another bot knows of, if it is newer.
    pub(super) fn learn(&mut self, sent: &SentAlert, now: Time) {
        let is_news = match self.latest {
            None => true,
            // The times of one message differ a little, because each bot estimates them.
            Some(latest) if latest.is_open == sent.is_open => sent.at > latest.at + ALERT_TURN,
            Some(latest) => sent.at > latest.at,
        };
        if is_news {
            // A second opening has made the alert more severe.
            let is_raised = self.is_open() && sent.is_open;
            self.restart(LatestMessage { at: sent.at, is_open: sent.is_open, is_mine: false }, now);
            self.severity_sent = if is_raised { Some(Severity::Critical) } else { self.severity };
            let is_restored = now.since(sent.at) >= ALERT_REMEMBERED;
            self.may_be_outdated = sent.is_open && !sent.is_seen && is_restored;
        }
    }

    /// Takes over an open alert of the previous run. Each message that another bot knows is newer.
    pub(super) fn restore(&mut self, started: Time) {
        if self.latest.is_none() {
            let at = started.back(ALERT_REMEMBERED);
            self.restart(LatestMessage { at, is_open: true, is_mine: false }, started);
            self.known_at = started;
            self.may_be_outdated = true;
        }
    }

    /// Ends a restored alert without a message if its fault began well after the restart. The file
    /// may be outdated, and must not hide a new fault.
    pub(super) fn end_if_outdated(&mut self, fault_began: Time, started: Time, now: Time) {
        let is_new = fault_began.since(started) > FOUND_AGAIN_WITHIN;
        if std::mem::take(&mut self.may_be_outdated) && is_new {
            let at = fault_began.back(BOTS_DIFFER_BY);
            self.restart(LatestMessage { at, is_open: false, is_mine: true }, now);
        }
    }

    /// Makes an open alert that of this bot, if no other one says that it sees the incident. Then this
    /// bot publishes it, and the others do not take it for an orphan.
    pub(super) fn adopt_unless(&mut self, is_seen_by_others: bool, now: Time) {
        if is_seen_by_others {
            self.seen_by_others_at = now;
        }
        if let Some(latest) = self.latest.as_mut().filter(|latest| latest.is_open) {
            let is_alone = now.since(latest.at.max(self.seen_by_others_at)) >= ALERT_REPLACED;
            if !latest.is_mine && is_alone && self.seen_since.is_some() {
                (latest.is_mine, self.is_adopted) = (true, true);
            }
        }
    }

    /// For how long no bot has known the incident.
    pub(super) fn unknown_for(&self, now: Time) -> Duration {
        now.since(self.latest.map_or(self.known_at, |latest| latest.at.max(self.known_at)))
    }

    /// Whether it is kept although this bot does not see its incident.
    pub(super) fn is_remembered(&self, receiver_forgets: bool, now: Time) -> bool {
        match self.latest {
            None => false,
            // The receiver has ended it by then. If the incident comes back, it is reported again.
            Some(latest) if latest.is_open && receiver_forgets => {
                self.unknown_for(now) < ALERT_DISAGREED
            }
            Some(latest) if latest.is_open => self.unknown_for(now) < ALERT_REMEMBERED,
            Some(latest) => now.since(latest.at) < ALERT_REMEMBERED,
        }
    }

    /// For how long this bot has seen the incident.
    pub(super) fn seen_for(&self, now: Time) -> Option<Duration> {
        self.seen_since.map(|since| now.since(since))
    }

    /// Begins again after a message that opened or ended the alert.
    fn restart(&mut self, latest: LatestMessage, now: Time) {
        *self = Self {
            latest: Some(latest),
            repeated_at: now,
            seen_since: self.seen_since,
            known_at: self.known_at,
            severity: if latest.is_open { self.severity } else { None },
            severity_sent: self.severity_sent,
            ..Self::default()
        };
    }
}
