//! Creates the notifications about components that no open alert covers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::Time;
use canary_insight::Severity;

use super::candidates::{Candidate, Context, Destination};
use super::compose::{compose, free_id, take_group};
use super::storm::BATCH_INTERVAL;
use crate::down::isolation::Isolation;
use crate::down::partition::Partition;
use crate::holds::reason::{Decision, Reason, Wait};
use crate::holds::turn::{Outcome, Turn};
use crate::holds::{Hold, Step, hold};
use crate::ledger::alert::Alert;
use crate::notification::Notification;
use crate::round::Round;
use crate::types::component::{Component, ComponentId};
use crate::types::limits::{SAME_FAULT_WITHIN, TURN_LENGTH};

/// By then several bots have tried to send the notification, and a receiver has had time to restart.
const OVERDUE_AFTER: Duration = Duration::from_secs(300);

/// This bot's wait to send the notification about one component.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pending {
    pub(crate) turn: Turn,
    pub(crate) isolation: Isolation,
    /// For a critical notification, since when it has been due. Unlike `turn`, this survives a
    /// restart of the turns. Waiting for a batch doesn't count.
    page_due_since: Option<Time>,
    /// When the page started waiting for a batch.
    batched_at: Option<Time>,
}

impl Pending {
    fn new(now: Time) -> Self {
        let isolation = Isolation::None;
        Self { turn: Turn::new(now), isolation, page_due_since: None, batched_at: None }
    }

    /// Makes a page wait for the next batch, and returns when that batch goes out. Later pages,
    /// such as those from across a partition, mustn't postpone it again.
    fn wait_for_batch(&mut self, next: Option<Time>, now: Time) -> Option<Time> {
        let next = next?;
        let until = next.min(*self.batched_at.get_or_insert(now) + BATCH_INTERVAL);
        if until <= now {
            return None;
        }
        self.turn.postpone(now);
        self.page_due_since = Some(now);
        Some(until)
    }

    /// Whether a batch or the receiver has held up a page that no other bot can have sent.
    pub(crate) fn is_delayed(&self, component: &Component, round: &Round<'_>) -> bool {
        let is_cut_off = self.isolation != Isolation::None || round.lone_wait.is_some();
        let has_failed = component.is_down() && self.turn.has_failed();
        !is_cut_off && (self.batched_at.is_some() || has_failed)
    }
}

/// The components that need a notification.
#[derive(Debug, Default)]
pub(crate) struct NewFailures {
    /// The components whose fault has lasted for `wait`.
    pub(crate) pending: BTreeMap<ComponentId, Pending>,
    /// The latest round's decisions.
    pub(crate) decisions: BTreeMap<ComponentId, Decision>,
}

impl NewFailures {
    /// Decides about each component, and returns the notifications that this bot has to send now.
    pub(crate) fn due(&mut self, context: &Context<'_>) -> Vec<Notification> {
        let partition = context.partition();
        let mut unnotified = self.decide_all(context, partition.as_ref());
        let mut notifications: Vec<Notification> = Vec::new();
        while let Some(first) = self.first_due(&unnotified) {
            let group = take_group(first, &mut unnotified, context);
            let Some(mut notification) = compose(&group, partition.as_ref(), context) else {
                continue;
            };
            if !matches!(group[0].destination, Destination::Raised(_) | Destination::Resent(_)) {
                let id = free_id(notification.incident.id, &notifications, context);
                Arc::make_mut(&mut notification.incident).id = id;
            }
            notifications.push(notification.with_flapping(context.round.filter));
        }
        notifications
    }

    /// Returns the components that need a notification.
    fn decide_all(
        &mut self,
        context: &Context<'_>,
        partition: Option<&Partition>,
    ) -> Vec<Candidate> {
        let now = context.round.now;
        let before = std::mem::take(self).pending;
        let mut orders = BTreeMap::new();
        let mut unnotified = Vec::new();
        for mut candidate in context.candidates(partition) {
            let Candidate { id, isolation, impact, .. } = candidate;
            let mut pending = before.get(&id).copied().unwrap_or(Pending::new(now.time));
            if std::mem::replace(&mut pending.isolation, isolation) > isolation {
                // The nodes come back one at a time, and only then say what they've sent.
                pending.turn = Turn::new(now.time + TURN_LENGTH);
            }
            if candidate.facts.is_due() && candidate.facts.severity == Severity::Critical {
                pending.page_due_since.get_or_insert(now.time);
                candidate.facts.batch_at = pending.wait_for_batch(context.batch_at, now.time);
                candidate.is_batched = pending.batched_at.is_some();
            }
            candidate.facts.turn = pending.turn;
            let facts = &candidate.facts;
            if facts.is_due() {
                // Computing an order takes a pass over all bots, so an incident's components share one.
                let network = facts.component.network().map(str::to_owned);
                let order =
                    *orders.entry((impact, isolation, network, facts.severity)).or_insert_with(
                        || context.order(&candidate, partition, pending.turn.due_since()),
                    );
                candidate.facts.rank = order.rank;
                candidate.is_takeover = order.is_takeover;
                if order.delay.length > candidate.facts.delay.length {
                    candidate.facts.delay = order.delay;
                }
            }
            let reason = match hold(Step::Failure(&candidate.facts), now.time) {
                None => Reason::Sent,
                Some(Hold::Listed(reason)) => reason,
                Some(_) => continue,
            };
            let component = candidate.facts.component.clone();
            if reason.needs_notification() {
                if candidate.facts.lasts_at.is_none() {
                    self.pending.insert(id, pending);
                }
                unnotified.push(candidate);
            }
            self.decisions.insert(id, Decision { component, reason });
        }
        unnotified
    }

    /// The index of the most severe component whose notification goes out now.
    fn first_due(&self, unnotified: &[Candidate]) -> Option<usize> {
        let due = (0..unnotified.len())
            .filter(|at| self.decisions[&unnotified[*at].id].reason == Reason::Sent);
        due.rev().max_by_key(|at| unnotified[*at].facts.severity)
    }

    pub(crate) fn has_page_due(&self) -> bool {
        self.pending.values().any(|pending| pending.page_due_since.is_some())
    }

    /// Whether a page has been due for minutes, and no bot has delivered it.
    pub(crate) fn is_overdue(&self, now: Time) -> bool {
        let mut times = self.pending.values().filter_map(|pending| pending.page_due_since);
        times.any(|since| now.since(since) >= OVERDUE_AFTER)
    }

    /// Whether a host or check that failed along with this alert's fault is about to get its own
    /// alert. A batch may be minutes away, so it doesn't count.
    pub(crate) fn has_rest_of(&self, alert: &Alert, round: &Round<'_>) -> bool {
        let times = alert.since.back(SAME_FAULT_WITHIN)..=alert.sent_at;
        round.down.failures.iter().any(|(id, failure)| {
            let began = round.wall(failure.began);
            // An alert may outlast several outages of the components that it lists.
            let is_of_later_outage = alert.cover.lists(*id) && began <= alert.until;
            let reason = self.decisions.get(id).map(|decision| &decision.reason);
            failure.severity() == Severity::Critical
                && reason.is_some_and(Reason::needs_notification)
                && !matches!(reason, Some(Reason::WaitingUntil(_, Wait::Batch)))
                && (times.contains(&began) || is_of_later_outage)
        })
    }

    /// Records that the receiver didn't accept a notification. Returns its first component's wait.
    pub(crate) fn fail(
        &mut self,
        notification: &Notification,
        outcome: Outcome,
        now: Time,
    ) -> Option<Pending> {
        let mut first = None;
        for component in notification.components() {
            if let Some(pending) = self.pending.get_mut(&component) {
                pending.turn.fail(outcome, now);
                first.get_or_insert(*pending);
            }
        }
        first
    }
}
