//! Retries a mail for the recipients that the server deferred while it accepted others.
//!
//! The ledger counts such a mail as delivered, because another bot would send it to everyone again.
//! Only its sender knows who's missing.

use std::time::Duration;

use canary_core::Time;

use crate::ledger::Ledger;
use crate::notification::{MessageKind, Notification, Recipients};

/// The pause is a quarter of the time waited so far, within these limits. Greylisting takes anything
/// from seconds to an hour.
const PAUSE_MIN: Duration = Duration::from_secs(15);
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// The bots retry any other notification for about as long.
const RETRIED_FOR: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug)]
struct Retry {
    notification: Notification,
    since: Time,
    due_at: Time,
}

/// The latest mail about each alert that some recipients still lack.
#[derive(Debug, Default)]
pub(crate) struct DeferredMail(Vec<Retry>);

impl DeferredMail {
    /// Records the first delivery of a notification, which replaces any earlier one about its alert.
    pub(crate) fn add(&mut self, notification: &Notification, deferred: Recipients, now: Time) {
        self.0.retain(|retry| retry.notification.incident.id != notification.incident.id);
        if !deferred.is_empty() {
            let notification = Notification { retried_for: Some(deferred), ..notification.clone() };
            self.0.push(Retry { notification, since: now, due_at: now + PAUSE_MIN });
        }
    }

    /// Records who still lacks a notification after a retry.
    pub(crate) fn record(&mut self, notification: &Notification, deferred: Recipients, now: Time) {
        self.0.retain_mut(|retry| {
            if retry.notification.incident.id != notification.incident.id {
                return true;
            }
            let waited = now.since(retry.since);
            retry.notification.retried_for = Some(deferred);
            retry.due_at = now + (waited / 4).clamp(PAUSE_MIN, PAUSE_MAX);
            !deferred.is_empty() && waited < RETRIED_FOR
        });
    }

    /// Forgets the mail that's no longer true, so that no page arrives after its resolution.
    pub(crate) fn forget_outdated(&mut self, ledger: &Ledger) {
        self.0.retain(|Retry { notification, .. }| match notification.kind {
            MessageKind::Reminder => ledger.alerts().any(|alert| alert.is_open),
            kind => ledger
                .alert(notification.incident.id)
                .is_some_and(|alert| alert.is_open == (kind != MessageKind::Ended)),
        });
    }

    pub(crate) fn due(&self, now: Time) -> Option<&Notification> {
        self.0.iter().find(|retry| retry.due_at <= now).map(|retry| &retry.notification)
    }

    pub(crate) fn waiting(&self) -> usize {
        self.0.len()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::Arc;

    use canary_core::Wall;
    use canary_insight::setup::DeliveryFailure::{self, MailDeferred, MailRefused, NoConnection};
    use canary_insight::{Id, IncidentState};

    use super::*;
    use crate::delivery::sender::{Answer, Request, Sender, Undelivered};
    use crate::holds::turn::Outcome;
    use crate::ledger::alert::Alert;
    use crate::types::slot::Slot;

    fn second(number: u64) -> Time {
        Time::ZERO + Duration::from_secs(number)
    }

    fn partly(failure: DeliveryFailure, deferred: &[usize]) -> Answer {
        let deferred = Some(deferred.iter().copied().collect());
        Err(Undelivered { deferred, ..Undelivered::temporary(failure) })
    }

    /// A sender that has got this answer to a page.
    fn after(answer: Answer) -> Sender {
        let incident = Arc::new(IncidentState::unknown(Id(1), Wall::default()));
        let mut sender = Sender::default();
        sender.begin(vec![Notification::new(incident, MessageKind::Opened)]);
        assert!(matches!(sender.next_request(second(0)), Some(Request::Send(_))));
        sender.answer(answer, second(0));
        assert!(matches!(sender.take_outcomes()[..], [(_, Outcome::Accepted)]));
        sender
    }

    /// Who the sender tries again in this second.
    fn retried(sender: &mut Sender, at: u64, answer: Answer) -> Option<Recipients> {
        while let Some(request) = sender.next_request(second(at)) {
            if let Request::Send(notification) = request {
                sender.answer(answer, second(at));
                assert!(sender.take_outcomes().is_empty());
                return notification.retried_for;
            }
            sender.answer(Ok(()), second(at));
        }
        None
    }

    #[test]
    fn only_deferred_recipients_get_another_attempt() {
        let mut sender = after(partly(MailDeferred, &[1, 2]));
        for (at, answer, expected) in [
            (10, Ok(()), &[][..]),
            (15, Err(Undelivered::temporary(NoConnection)), &[1, 2]),
            (30, partly(MailDeferred, &[2]), &[1, 2]),
            (45, Ok(()), &[2]),
            (900, Ok(()), &[]),
        ] {
            let recipients = retried(&mut sender, at, answer).unwrap_or_default();
            assert_eq!(recipients, expected.iter().copied().collect(), "after {at} s");
        }
        assert_eq!(sender.failure, None);
    }

    #[test]
    fn a_refused_recipient_stays_a_problem_when_the_others_have_the_mail() {
        for deferred in [&[][..], &[1]] {
            let mut sender = after(partly(MailRefused, deferred));
            assert_eq!(retried(&mut sender, 15, Ok(())).is_some(), !deferred.is_empty());
            assert_eq!(sender.failure, Some(MailRefused));
        }
    }

    #[test]
    fn a_page_is_not_retried_once_its_alert_has_resolved() {
        for is_open in [true, false] {
            let mut sender = after(partly(MailDeferred, &[1]));
            let mut ledger = Ledger::new(Slot::default());
            ledger.merge(Alert { is_open, ..Alert::new(Id(1), Wall::default()) });
            sender.deferred.forget_outdated(&ledger);
            assert_eq!(retried(&mut sender, 15, Ok(())).is_some(), is_open);
        }
    }
}
