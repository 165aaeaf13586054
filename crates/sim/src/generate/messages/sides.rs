//! Sorts the messages of a case by the side of a cut that sent them.

use std::sync::Arc;
use std::time::Duration;

use canary_alerts::MessageKind;
use canary_insight::IncidentState;

use crate::bots::Message;
use crate::generate::case::{Case, Pattern};
use crate::generate::observer::IncidentKey;
use crate::generate::play::Played;

/// The messages of so many sides are scored, the largest first.
const SIDES_MAX: usize = 2;

/// A message that opens an alert, or makes it more severe.
#[derive(Clone, Debug)]
pub(super) struct SentMessage {
    /// Counted from the end of the warm-up.
    pub(super) at: Duration,
    /// With the severity of the message.
    pub(super) incident: Arc<IncidentState>,
    /// The incidents that it is about. None is more severe than the message.
    pub(super) members: Vec<Arc<IncidentState>>,
    /// Whether another incident took the place of the first of them later.
    pub(super) was_replaced: bool,
    /// When its alert ended.
    pub(super) ended: Option<Duration>,
}

/// The messages from one side of a cut. Without a cut, there is one side.
#[derive(Clone, Debug)]
pub(super) struct SideMessages {
    /// The hosts that can exchange results while all faults are active.
    pub(super) hosts: Vec<usize>,
    pub(super) sent: Vec<SentMessage>,
}

impl Played {
    pub(super) fn sides(&self, case: &Case) -> Vec<SideMessages> {
        case.sides().into_iter().take(SIDES_MAX).map(|hosts| self.side(case, hosts)).collect()
    }

    /// A message counts for a side if one of its bots sent it, or if they could learn of it and did
    /// not send it themselves.
    fn side(&self, case: &Case, hosts: Vec<usize>) -> SideMessages {
        let openings = self.messages.iter().filter(|one| one.alert.kind == MessageKind::Opened);
        let own: Vec<_> = openings.clone().filter(|one| hosts.contains(&one.sender.0)).collect();
        let mut sent = Vec::new();
        for message in openings {
            let is_new = !own.iter().any(|other| is_copy(other, message));
            if hosts.contains(&message.sender.0) || is_new && self.reaches(case, message, hosts[0])
            {
                sent.push(self.sent_message(message));
            }
        }
        SideMessages { hosts, sent }
    }

    /// Whether no lasting cut lay between the sender of a message and a host.
    fn reaches(&self, case: &Case, message: &Message, host: usize) -> bool {
        let at = message.sent.saturating_sub(self.warm_up);
        let mut then = case.clone();
        then.faults
            .retain(|fault| fault.is_active(at) && !matches!(fault.pattern, Pattern::Periodic(..)));
        then.sides().iter().any(|side| side.contains(&host) && side.contains(&message.sender.0))
    }

    fn sent_message(&self, message: &Message) -> SentMessage {
        let alert = &message.alert;
        let leader = alert.members.first().unwrap_or(&alert.incident);
        let mut incident = Arc::clone(&alert.incident);
        Arc::make_mut(&mut incident).severity = alert.severity;
        let mut members = alert.members.clone();
        for member in &mut members {
            Arc::make_mut(member).severity = member.severity.min(alert.severity);
        }
        let end = self.messages.iter().find(|other| {
            other.alert.kind == MessageKind::Ended
                && other.alert.incident.id == alert.incident.id
                && other.arrived >= message.arrived
        });
        SentMessage {
            members,
            ended: end.map(|end| end.arrived.saturating_sub(self.warm_up)),
            at: message.arrived.saturating_sub(self.warm_up),
            incident,
            was_replaced: self.replaced.contains(&IncidentKey::new(message.sender, leader)),
        }
    }
}

fn is_copy(one: &Message, other: &Message) -> bool {
    one.alert.incident.id == other.alert.incident.id && one.alert.severity == other.alert.severity
}
