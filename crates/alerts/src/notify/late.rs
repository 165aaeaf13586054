//! Reports a fault that ended before the receiver accepted its notification.
//!
//! Otherwise, people might never hear about a fault that cut off the receiver. A receiver that only
//! wants critical alerts gets the report if no other one was paged.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{Time, Wall};
use canary_insight::Severity;
use canary_insight::clock::ClockStep;
use canary_insight::limits::{CLOSED_KEPT, CLOSED_MAX, RECOVERY_TIME};

use super::missed::Missed;
use super::new_failures::{NewFailures, Pending};
use crate::down::isolation::Isolation;
use crate::holds::reason::Reason;
use crate::holds::turn::{Outcome, Turn};
use crate::ledger::Ledger;
use crate::ledger::alert::Alert;
use crate::ledger::scope::{Scope, near_side};
use crate::notification::Notification;
use crate::round::Round;
use crate::types::limits::TURN_LENGTH;

/// A first notification that the receiver hasn't accepted.
#[derive(Debug)]
struct Unsent {
    notification: Notification,
    pending: Pending,
    due_since: Time,
    /// When the fault last needed a notification.
    seen_at: Time,
    /// Whether an incident from the diagnosis describes the fault.
    is_diagnosed: bool,
}

/// What happens to an unsent notification in one round.
enum Fate {
    Waits,
    Due(Box<Notification>),
    /// The receiver has heard about the fault some other way, or doesn't need to.
    Needless,
    Dropped,
}

#[derive(Debug, Default)]
pub(crate) struct LateReports {
    unsent: Vec<Unsent>,
    pub(crate) missed: Missed,
    /// How many faults were never reported, because no attempt succeeded in time.
    pub(crate) dropped: u64,
    /// The dropped notifications that aren't in the journal yet.
    pub(crate) lost: Vec<Notification>,
}

impl LateReports {
    /// Forgets the reports that haven't been sent, without counting them as dropped.
    pub(crate) fn abandon(&mut self) {
        self.unsent.clear();
        self.missed = Missed::default();
    }

    /// Takes over the reports that the old form of an edited receiver never accepted.
    pub(crate) fn inherit(&mut self, old: &mut Self) {
        self.unsent = std::mem::take(&mut old.unsent);
        self.missed = std::mem::take(&mut old.missed);
    }

    pub(crate) fn waiting(&self) -> usize {
        self.unsent.len()
    }

    pub(crate) fn follow_clock(&mut self, step: ClockStep) {
        for unsent in &mut self.unsent {
            step.apply([&mut Arc::make_mut(&mut unsent.notification.incident).since]);
        }
    }

    /// Records that the receiver didn't accept a notification. `pending` is set if the fault continues.
    pub(crate) fn fail(
        &mut self,
        notification: &Notification,
        pending: Option<Pending>,
        outcome: Outcome,
        now: Time,
    ) {
        self.missed.fail(notification, outcome, now);
        let Some(pending) = pending else {
            for unsent in self.unsent.iter_mut().filter(|unsent| unsent.is_about(notification)) {
                unsent.pending.turn.fail(outcome, now);
            }
            return;
        };
        self.remove(notification);
        if self.unsent.len() >= CLOSED_MAX {
            let oldest = self.unsent.remove(0);
            self.drop_notification(oldest.notification);
        }
        let due_since = pending.turn.due_since();
        let notification = notification.clone();
        self.unsent.push(Unsent {
            notification,
            pending,
            due_since,
            seen_at: now,
            is_diagnosed: false,
        });
    }

    /// Forgets the unsent notifications that this one makes redundant.
    pub(crate) fn remove(&mut self, notification: &Notification) {
        self.unsent.retain(|unsent| !unsent.is_about(notification));
    }

    /// The reports that this bot has to send now. `awaits_batch` says if a storm is holding pages back.
    pub(crate) fn due(
        &mut self,
        new_failures: &NewFailures,
        awaits_batch: bool,
        ledger: &Ledger,
        round: &Round<'_>,
    ) -> Vec<Notification> {
        self.missed.update(new_failures, ledger, round);
        let mut notifications = Vec::new();
        for mut unsent in std::mem::take(&mut self.unsent) {
            match unsent.fate(new_failures, ledger, round) {
                Fate::Waits => {}
                Fate::Due(notification) => notifications.push(*notification),
                Fate::Needless => continue,
                Fate::Dropped => {
                    self.missed.forget(&unsent.notification.components());
                    self.drop_notification(unsent.notification);
                    continue;
                }
            }
            self.unsent.push(unsent);
        }
        if awaits_batch || new_failures.has_page_due() {
            self.missed.wait();
        } else {
            notifications.extend(self.report_missed(ledger, round));
        }
        notifications
    }

    /// The report about missed failures that aren't, or are no longer, in an unsent notification.
    fn report_missed(&mut self, ledger: &Ledger, round: &Round<'_>) -> Option<Notification> {
        let unsent =
            self.unsent.iter().flat_map(|unsent| unsent.notification.components()).collect();
        let report = self.missed.report(&unsent, ledger, round)?;
        if round.filter.wants_late_reports() || !self.missed.were_paged_elsewhere(&unsent, round) {
            return Some(as_late_report(report, round));
        }
        self.missed.drop_all_but(&unsent);
        self.drop_notification(report);
        None
    }

    fn drop_notification(&mut self, notification: Notification) {
        self.lost.push(notification);
        self.dropped += 1;
    }
}

impl Unsent {
    fn is_about(&self, notification: &Notification) -> bool {
        let own = self.notification.components();
        let scope = Scope::of(&self.notification.members[0]);
        !own.is_disjoint(&notification.components())
            || notification.members.iter().any(|member| scope.is_within(&Scope::of(member)))
    }

    fn fate(&mut self, new_failures: &NewFailures, ledger: &Ledger, round: &Round<'_>) -> Fate {
        let now = round.now.time;
        let first = &self.notification.members[0];
        let latest = round.assessment.incidents().find(|one| one.id == first.id);
        self.is_diagnosed |= latest.is_some();
        let components = self.notification.components();
        if let Some(pending) =
            components.iter().find_map(|component| new_failures.pending.get(component))
        {
            self.pending.turn = pending.turn;
            self.seen_at = now;
            return Fate::Waits;
        }
        let mut decisions =
            components.iter().filter_map(|component| new_failures.decisions.get(component));
        let is_settled =
            decisions.any(|of| matches!(of.reason, Reason::CoveredBy(_) | Reason::SilencedBy(_)));
        let is_reported = ledger.alerts().any(|alert| self.is_reported_by(alert, round));
        if is_settled || is_reported || latest.is_some_and(|latest| latest.is_replaced) {
            return Fate::Needless;
        }
        let closed = match latest {
            Some(latest) => latest.closed,
            None if self.is_diagnosed || now.since(self.seen_at) > CLOSED_KEPT => {
                return Fate::Dropped;
            }
            None => Some(round.wall(self.seen_at)),
        };
        let Some(closed) = closed else { return Fate::Waits };
        // The fault may continue with a different symptom, which would be a new failure.
        if !round.filter.is_at_once() && round.now.wall.since(closed) < RECOVERY_TIME {
            self.pending.turn.postpone(now);
            return Fate::Waits;
        }
        if std::mem::take(&mut self.pending.isolation) > Isolation::Half {
            // The other bots need one turn to say what they've sent.
            self.pending.turn = Turn::new(now + TURN_LENGTH);
        }
        let rank = round.peers.rank(near_side(&first.culprit, &first.pairs));
        if now < self.pending.turn.begins_at(rank, Duration::ZERO) {
            return Fate::Waits;
        }
        if !round.filter.wants_late_reports() && self.was_paged_elsewhere(round) {
            return Fate::Dropped;
        }
        Fate::Due(Box::new(self.report(closed, round).with_rank(rank)))
    }

    /// A bot that was cut off saw the fault differently from all the others, so any notification
    /// about paths since the fault started counts as reporting it.
    fn is_reported_by(&self, alert: &Alert, round: &Round<'_>) -> bool {
        let first = &self.notification.members[0];
        let was_cut_off = self.notification.is_from_minority && alert.sent_at >= first.since;
        let is_recent = alert.is_open || alert.sent_at >= round.wall(self.due_since);
        let is_same = round.slot.key(alert.id) == round.slot.key(self.notification.incident.id)
            || Scope::of(first).resembles(&alert.scope);
        was_cut_off && alert.scope.has_paths() || is_recent && is_same
    }

    /// Whether other receivers were paged for each of the incidents.
    fn was_paged_elsewhere(&self, round: &Round<'_>) -> bool {
        let due_since = round.wall(self.due_since);
        let recent = round.others.pages().filter(|page| page.is_open || page.sent_at >= due_since);
        let recent = Vec::from_iter(recent);
        self.notification.members.iter().map(|member| Scope::of(member)).all(|scope| {
            // A bot that was cut off saw the same fault from the other side.
            let is_any_enough = self.notification.is_from_minority;
            recent
                .iter()
                .any(|page| scope.is_within(&page.scope) || is_any_enough && page.scope.has_paths())
        })
    }

    fn report(&self, closed: Wall, round: &Round<'_>) -> Notification {
        let mut notification = self.notification.clone();
        notification.close(closed, &[]);
        as_late_report(notification, round)
    }
}

fn as_late_report(mut notification: Notification, round: &Round<'_>) -> Notification {
    // A fault that's already over is never critical.
    if !round.filter.is_at_once() {
        notification.severity = Severity::Warning;
    }
    Arc::make_mut(&mut notification.incident).severity = notification.severity;
    notification.cover.components.clear();
    notification.raises.clear();
    notification
}
