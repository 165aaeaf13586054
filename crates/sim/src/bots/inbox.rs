//! The messages that a receiver has accepted, and which of them page a person.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_alerts::{MessageKind, Notification};
use canary_core::Wall;
use canary_insight::Id;

use crate::world::HostId;

/// The default `resolve_timeout` of Alertmanager.
const FORGETS_AFTER: Duration = Duration::from_secs(300);

/// How a receiver treats the messages that it accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behaviour {
    /// It shows each message.
    Chat,
    /// It takes only critical alerts, as with `#severity=critical`. An id that is open does not page
    /// again.
    CriticalOnly,
    /// It merges the copies of an alert, and ends one that is not repeated, as Alertmanager does.
    Forgetful,
    /// It ignores an id that is open, even with a higher severity, as PagerDuty does.
    IgnoresOpen,
}

/// A message that a receiver has accepted.
#[derive(Clone, Debug)]
pub struct Message {
    /// The host of the bot that sent it.
    pub sender: HostId,
    /// When the bot began to connect, counted from the begin of the world.
    pub sent: Duration,
    /// The same on the wall clock.
    pub wall: Wall,
    /// When the receiver got it.
    pub arrived: Duration,
    /// Its contents.
    pub alert: Notification,
    /// Whether it notifies a person of a fault. An end never does.
    pub is_page: bool,
}

impl Message {
    /// Its contents in one line.
    pub(crate) fn describe(&self) -> String {
        let Notification { kind, severity, incident, headline, .. } = &self.alert;
        let word = if *kind == MessageKind::Ended { "resolved" } else { severity.as_str() };
        let is_ignored = *kind != MessageKind::Ended && !self.is_page;
        format!("{word} {}{}: {headline}", incident.id, if is_ignored { " (no page)" } else { "" })
    }
}

/// The open alerts of a receiver.
#[derive(Debug)]
pub(super) struct Inbox {
    pub(super) behaviour: Behaviour,
    /// The latest message of each.
    open: BTreeMap<Id, Message>,
}

impl Inbox {
    pub(super) fn new(behaviour: Behaviour) -> Self {
        Self { behaviour, open: BTreeMap::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// The message as the receiver lists it. `None` if it only repeats an earlier one.
    pub(super) fn take(&mut self, mut message: Message) -> Option<Message> {
        let id = message.alert.incident.id;
        let merges = self.behaviour == Behaviour::Forgetful;
        if message.alert.kind == MessageKind::Reminder {
            return Some(message);
        }
        if message.alert.kind == MessageKind::Ended {
            let was_open = self.open.remove(&id).is_some();
            return (was_open || !merges).then_some(message);
        }
        let before = self.open.get(&id).map(|open| open.alert.severity);
        let is_raised = Some(message.alert.severity) > before;
        let is_repeated = message.alert.kind == MessageKind::Repeated;
        message.alert.kind = MessageKind::Opened;
        message.is_page = match self.behaviour {
            Behaviour::Chat => true,
            Behaviour::CriticalOnly | Behaviour::Forgetful => is_raised,
            Behaviour::IgnoresOpen => before.is_none(),
        };
        let mut latest = message.clone();
        latest.alert.severity =
            before.map_or(latest.alert.severity, |of| of.max(latest.alert.severity));
        self.open.insert(id, latest);
        (is_raised || !is_repeated).then_some(message)
    }

    /// The ends of the alerts that it forgets now.
    pub(super) fn forget(&mut self, now: Duration) -> Vec<Message> {
        let mut ends = Vec::new();
        if self.behaviour != Behaviour::Forgetful {
            return ends;
        }
        self.open.retain(|_, latest| {
            let is_forgotten = now >= latest.arrived + FORGETS_AFTER;
            if is_forgotten {
                let alert = Notification { kind: MessageKind::Ended, ..latest.alert.clone() };
                ends.push(Message { sent: now, arrived: now, alert, is_page: false, ..*latest });
            }
            !is_forgotten
        });
        ends
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use canary_alerts::MessageKind::{Ended, Opened, Repeated};
    use canary_insight::Severity::{Critical, Warning};
    use canary_insight::{IncidentState, Severity};

    use super::*;

    fn message(kind: MessageKind, severity: Severity, second: u64) -> Message {
        let incident = Arc::new(IncidentState::unknown(Id(1), Wall::default()));
        let alert = Notification { severity, ..Notification::new(incident, kind) };
        let at = Duration::from_secs(second);
        let wall = Wall::default();
        Message { sender: HostId(0), sent: at, wall, arrived: at, alert, is_page: false }
    }

    #[test]
    fn each_receiver_pages_as_the_real_one_does() {
        let sent = [
            (Opened, Warning),
            (Opened, Warning),
            (Opened, Critical),
            (Ended, Critical),
            (Opened, Critical),
        ];
        for (behaviour, pages) in [
            (Behaviour::Chat, [true, true, true, false, true]),
            (Behaviour::Forgetful, [true, false, true, false, true]),
            (Behaviour::IgnoresOpen, [true, false, false, false, true]),
        ] {
            let mut inbox = Inbox::new(behaviour);
            let listed = sent.map(|(kind, severity)| inbox.take(message(kind, severity, 0)));
            assert_eq!(listed.map(|of| of.is_some_and(|of| of.is_page)), pages, "{behaviour:?}");
        }
    }

    #[test]
    fn a_forgetful_receiver_ends_an_alert_that_is_not_repeated() {
        let mut inbox = Inbox::new(Behaviour::Forgetful);
        inbox.take(message(Opened, Critical, 0));
        inbox.take(message(Repeated, Critical, 60));
        assert!(inbox.forget(Duration::from_secs(359)).is_empty());
        assert_eq!(inbox.forget(Duration::from_secs(360)).len(), 1);
        assert!(inbox.take(message(Repeated, Critical, 400)).is_some_and(|again| again.is_page));
    }
}
