//! Reminds a receiver of everything that's still open, in one notification.
//!
//! A reminder changes no alert, so it isn't in the ledger. Bots learn of it from the journal, and
//! the worst that a lost record can cause is a second reminder.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Now, Wall};
use canary_insight::clock::ClockStep;
use canary_insight::{Course, IncidentState, Severity};

use crate::down::Suppression;
use crate::holds::turn::{Outcome, Turn};
use crate::ledger::alert::Alert;
use crate::notification::{MessageKind, Notification, wording};
use crate::round::{Round, is_current, undiagnosed};
use crate::types::ids;

/// An alert with a fault that continues and isn't silenced.
pub(crate) struct OpenAlert {
    severity: Severity,
    sent_at: Wall,
    /// Only the parts that haven't recovered. Never empty.
    faults: Vec<Arc<IncidentState>>,
}

impl OpenAlert {
    /// `members` are the alert's open incidents.
    pub(crate) fn new(
        alert: &Alert,
        members: &[Arc<IncidentState>],
        round: &Round<'_>,
    ) -> Option<Self> {
        let mut down =
            Vec::from_iter(alert.cover.covered().filter_map(|id| round.down.failures.get(&id)));
        down.retain(|failure| failure.component.is_down());
        // An incident may also be about hosts and checks that have recovered, or have other alerts.
        let mut faults = members.to_vec();
        faults.retain(|incident| {
            let is_among_down = incident.course == Course::Outage && !down.is_empty();
            is_current(incident) && incident.silence.is_none() && !is_among_down
        });
        down.retain(|of| of.goes_on() && !matches!(of.suppression, Some(Suppression::Silence(_))));
        let mut outages =
            undiagnosed::describe(down.iter().map(|of| (&of.component, of.began)), round);
        // A restarted bot has only seen the latest part of an outage.
        for outage in &mut outages {
            let since = &mut Arc::make_mut(outage).since;
            *since = alert.cover.began.max(alert.since).min(*since);
        }
        faults.splice(..0, outages);
        let severity = alert.severity.unwrap_or(Severity::Warning);
        (!faults.is_empty()).then_some(Self { severity, sent_at: alert.sent_at, faults })
    }
}

#[derive(Debug, Default)]
pub(crate) struct Reminders {
    /// `None` if the receiver wants none.
    pub(crate) interval: Option<Duration>,
    /// When any bot last sent one.
    sent_at: Wall,
    turn: Option<Turn>,
}

impl Reminders {
    pub(crate) fn follow_clock(&mut self, step: ClockStep) {
        step.apply([&mut self.sent_at]);
    }

    /// Records a reminder from the journal.
    pub(crate) fn note_sent(&mut self, at: Wall) {
        self.sent_at = self.sent_at.max(at);
    }

    /// The reminder, if the receiver hasn't heard of one of these alerts for the interval, and this
    /// bot has to send it now.
    pub(crate) fn due(
        &mut self,
        mut open: Vec<OpenAlert>,
        round: &Round<'_>,
    ) -> Option<Notification> {
        let now = round.now;
        // The clock may have been set back.
        self.sent_at = self.sent_at.min(now.wall);
        let heard_at = open.iter().map(|alert| alert.sent_at.max(self.sent_at)).min();
        let is_due = heard_at.zip(self.interval).is_some_and(|(at, of)| now.wall.since(at) >= of);
        // After a collapse, thousands of bots may be alone.
        if !is_due || round.lone_wait.is_some_and(|wait| !wait.is_zero()) {
            self.turn = None;
            return None;
        }
        let rank = round.peers.rank_among_connected(&[], &[]);
        if now.time < self.turn.get_or_insert(Turn::new(now.time)).begins_at(rank, Duration::ZERO) {
            return None;
        }
        open.sort_by_key(|alert| (Reverse(alert.severity), alert.sent_at));
        let members = Vec::from_iter(open.iter().flat_map(|alert| &alert.faults).cloned());
        let since = members.iter().map(|member| member.since).min()?;
        let mut incident = IncidentState::clone(&members[0]);
        (incident.id, incident.since, incident.severity) =
            (ids::reminder(), since, open[0].severity);
        let headline = wording::describe_reminder(&mut incident, &members, now.wall);
        let reminder = Notification::new(Arc::new(incident), MessageKind::Reminder);
        Some(Notification { headline, members, ..reminder }.with_rank(rank))
    }

    /// Records the outcome of this bot's reminder.
    pub(crate) fn record(&mut self, outcome: Outcome, now: Now) {
        if outcome == Outcome::Accepted {
            self.note_sent(now.wall);
        } else if let Some(turn) = &mut self.turn {
            turn.fail(outcome, now.time);
        }
    }
}
