//! Remembers the failures that recovered while their page waited for a batch or for the receiver.
//!
//! The next page names them. If nothing is still down, they get a late report of their own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use canary_core::Time;
use canary_insight::limits::{CLOSED_KEPT, RECOVERY_TIME};
use canary_insight::{IncidentState, Severity, Tense};

use super::new_failures::NewFailures;
use crate::holds::turn::{Outcome, Turn};
use crate::ledger::Ledger;
use crate::ledger::alert::Alert;
use crate::notification::{MessageKind, Notification};
use crate::round::{Round, is_current, undiagnosed};
use crate::types::component::{Component, ComponentId};
use crate::types::ids;
use crate::types::limits::PEER_TIME_ERROR;

/// A failure that was due for a page.
#[derive(Debug)]
struct Outage {
    component: Component,
    began: Time,
    due_since: Time,
    /// When the page was last due.
    seen_at: Time,
}

#[derive(Debug, Default)]
pub(crate) struct Missed {
    outages: BTreeMap<ComponentId, Outage>,
    /// This bot's turn to send the late report.
    turn: Option<Turn>,
}

impl Missed {
    /// Adds the failures whose page is delayed, and forgets those that no longer need a notification.
    pub(crate) fn update(
        &mut self,
        new_failures: &NewFailures,
        ledger: &Ledger,
        round: &Round<'_>,
    ) {
        let now = round.now.time;
        for (id, pending) in &new_failures.pending {
            let component = &new_failures.decisions[id].component;
            if pending.is_delayed(component, round) {
                let due_since = pending.turn.due_since();
                let began = round.down.failures.get(id).map_or(due_since, |failure| failure.began);
                let outage =
                    Outage { component: component.clone(), began, due_since, seen_at: now };
                self.outages.entry(*id).or_insert(outage).seen_at = now;
            }
        }
        self.outages.retain(|id, outage| {
            let is_suppressed =
                new_failures.decisions.get(id).is_some_and(|of| !of.reason.needs_notification());
            !is_suppressed
                && now.since(outage.seen_at) < CLOSED_KEPT
                && !ledger.alerts().any(|alert| outage.is_named_by(alert, round))
        });
    }

    /// Forgets failures that another late report has dealt with.
    pub(crate) fn forget(&mut self, components: &BTreeSet<ComponentId>) {
        self.outages.retain(|id, _| !components.contains(id));
    }

    /// The missed failures that have recovered, each with its name.
    pub(crate) fn recovered(&self, round: &Round<'_>) -> Vec<(ComponentId, String)> {
        let mut recovered = Vec::new();
        for (id, outage) in self.outages.iter().filter(|(id, _)| !round.down.goes_on(**id)) {
            match (&outage.component, outage.incident(round)) {
                (Component::Paths(_), None) => {}
                (Component::Paths(_), Some(incident)) => {
                    recovered.push((*id, incident.headline(Tense::Past)));
                }
                (component, _) => recovered.push((*id, component.to_string())),
            }
        }
        recovered
    }

    /// The late report, if it's this bot's turn to send it. Other reports handle those in `leave_out`.
    pub(crate) fn report(
        &mut self,
        leave_out: &BTreeSet<ComponentId>,
        ledger: &Ledger,
        round: &Round<'_>,
    ) -> Option<Notification> {
        let now = round.now.time;
        let mut over = Vec::new();
        for (id, outage) in self.outages.iter().filter(|(id, _)| !leave_out.contains(id)) {
            let is_quiet = round.filter.is_at_once() || now.since(outage.seen_at) >= RECOVERY_TIME;
            if !is_quiet || round.down.goes_on(*id) {
                over.clear();
                break;
            }
            over.push(outage);
        }
        let mut members =
            undiagnosed::describe(over.iter().map(|of| (&of.component, of.began)), round);
        members.extend(over.iter().filter_map(|outage| outage.incident(round)).cloned());
        if members.is_empty()
            || ledger.alert(ids::missed_failures()).is_some_and(|alert| alert.is_open)
        {
            self.turn = None;
            return None;
        }
        let rank = round.peers.rank_among_connected(&[], &[]);
        if now < self.turn.get_or_insert(Turn::new(now)).begins_at(rank, Duration::ZERO) {
            return None;
        }
        let ended = over.iter().map(|outage| outage.seen_at).max()?;
        let mut notification = Notification::about(members, MessageKind::Opened, round.snapshot);
        Arc::make_mut(&mut notification.incident).id = ids::missed_failures();
        notification.close(round.wall(ended), &[]);
        notification
            .note_recovered(&over.iter().map(|outage| &outage.component).collect::<Vec<_>>());
        Some(notification.with_rank(rank))
    }

    /// Whether other receivers were paged for all failures except those in `leave_out`.
    pub(crate) fn were_paged_elsewhere(
        &self,
        leave_out: &BTreeSet<ComponentId>,
        round: &Round<'_>,
    ) -> bool {
        let mut own = self.outages.iter().filter(|(id, _)| !leave_out.contains(id));
        own.all(|(_, outage)| round.others.pages().any(|page| outage.is_named_by(page, round)))
    }

    /// Restarts the turns for the late report.
    pub(crate) fn wait(&mut self) {
        self.turn = None;
    }

    /// Records that the receiver didn't accept a notification, which may be the late report.
    pub(crate) fn fail(&mut self, notification: &Notification, outcome: Outcome, now: Time) {
        if let Some(turn) =
            self.turn.as_mut().filter(|_| notification.incident.id == ids::missed_failures())
        {
            turn.fail(outcome, now);
        }
    }

    /// Gives up on all failures except those in `keep`.
    pub(crate) fn drop_all_but(&mut self, keep: &BTreeSet<ComponentId>) {
        self.outages.retain(|id, _| keep.contains(id));
    }
}

impl Outage {
    /// For the paths of an incident, returns that incident once it's over.
    fn incident<'a>(&self, round: &Round<'a>) -> Option<&'a Arc<IncidentState>> {
        let Component::Paths(id) = self.component else { return None };
        let latest = round.assessment.incidents().find(|incident| incident.id == id);
        latest.filter(|incident| !is_current(incident) && !incident.is_replaced)
    }

    fn is_named_by(&self, alert: &Alert, round: &Round<'_>) -> bool {
        let id = self.component.id();
        if alert.id == ids::missed_failures() {
            return alert.sent_at > round.wall(self.seen_at);
        }
        // A late report, a resolved alert, or one from across a partition only has the component in
        // its scope. A warning about packet loss or latency in the same scope says nothing about an
        // outage.
        let is_severe_enough = !self.component.is_down()
            || alert.is_outage
            || alert.severity == Some(Severity::Critical);
        let is_in_scope =
            is_severe_enough && alert.scope.has_component(&self.component, &round.snapshot.me.name);
        alert.sent_at >= round.wall(self.due_since).back(PEER_TIME_ERROR)
            && (alert.cover.lists(id) || alert.cover.lists(id.as_missed()) || is_in_scope)
    }
}
