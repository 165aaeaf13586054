//! Shows operators each receiver's open alerts, and why other faults got no notification.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Snapshot, Time, Wall};
use canary_insight::clock::apart;
use canary_insight::setup::DeliveryFailure;
use canary_insight::{Assessment, Effect, Id, IncidentState, NotificationRecord, Severity, Tense};

use crate::delivery::outbox::Outbox;
use crate::down::Down;
use crate::holds::reason::Reason;
use crate::ledger::alert::Alert;
use crate::ledger::peers::Peers;
use crate::resolve::stragglers;
use crate::types::filter::AlertFilter;
use crate::types::limits::PEER_TIME_ERROR;
use crate::types::selection::Selection;
use crate::types::slot::RECEIVERS_MAX;

/// Everything that one bot knows about the mesh's notifications.
#[derive(Clone, Debug, Default)]
pub struct AlertOverview {
    /// This bot's receivers in order, followed by those that only other bots have.
    pub receivers: Vec<ReceiverState>,
    /// Recent notifications, oldest first.
    pub notifications: Vec<NotificationRecord>,
}

/// What one receiver has and hasn't been notified of.
#[derive(Clone, Debug, Default)]
pub struct ReceiverState {
    /// Its number on this bot. `None` if only other bots have this receiver.
    pub number: Option<usize>,
    /// See [`NotificationRecord::receiver`].
    pub key: u64,
    /// Which incidents the receiver wants. `None` if only other bots have this receiver.
    pub filter: Option<AlertFilter>,
    /// Which nodes, paths and checks it hears about, as far as this bot knows.
    pub selection: Selection,
    /// How often it gets a reminder.
    pub remind: Option<Duration>,
    /// Open and recently resolved alerts.
    pub alerts: Vec<AlertState>,
    /// The faults that the receiver wasn't notified of.
    pub unsent: Vec<UnsentFault>,
    /// The bots whose latest delivery to this receiver failed, and when, if they say so.
    pub failures: BTreeMap<NodeName, (DeliveryFailure, Option<Time>)>,
}

/// An alert at one receiver.
#[derive(Clone, Debug)]
pub struct AlertState {
    /// The id by which the receiver knows the alert.
    pub id: Id,
    /// `None` if only a legacy list or a 0.2 file has the alert, and no bot has seen its incident since.
    pub severity: Option<Severity>,
    /// Empty if only a legacy list or a 0.2 file has the alert, and no bot has seen its incident since.
    pub headline: String,
    /// The checks that joined the alert after its notification.
    pub joined: BTreeSet<String>,
    /// When the fault started.
    pub since: Wall,
    /// When the fault ended. `None` while the alert is open.
    pub until: Option<Wall>,
    /// When the latest notification was sent.
    pub sent_at: Wall,
    /// Who sent the latest notification, if the journal has it.
    pub sender: Option<NodeName>,
}

/// An incident, host or check that a receiver wasn't notified of.
#[derive(Clone, Debug)]
pub struct UnsentFault {
    /// `None` for a host or check.
    pub incident: Option<Arc<IncidentState>>,
    /// The name of the host or check, or the incident's headline.
    pub subject: String,
    /// This bot's latest decision about the fault.
    pub reason: Reason,
}

impl AlertOverview {
    pub(crate) fn new(
        outboxes: &[Outbox],
        down: &Down,
        notifications: Vec<NotificationRecord>,
        snapshot: &Snapshot,
        assessment: &Assessment,
    ) -> Self {
        let mut by_receiver: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for notification in &notifications {
            by_receiver.entry(notification.receiver).or_default().push(notification);
        }
        let mut receivers = Vec::new();
        for outbox in outboxes {
            let own = by_receiver.remove(&outbox.key).unwrap_or_default();
            let alerts = outbox.scheduler.ledger.alerts();
            receivers.push(ReceiverState {
                number: Some(outbox.number),
                key: outbox.key,
                filter: Some(outbox.receiver.filter),
                selection: outbox.receiver.selection.clone(),
                remind: outbox.receiver.remind,
                alerts: alerts.map(|alert| AlertState::of_record(alert, &own, down)).collect(),
                unsent: unsent(outbox, &own, assessment),
                failures: failures(outbox, snapshot),
            });
        }
        for (key, own) in by_receiver {
            let alerts = open_at_other_receiver(&own, snapshot);
            receivers.push(ReceiverState { key, alerts, ..ReceiverState::default() });
        }
        Self { receivers, notifications }
    }
}

impl AlertState {
    fn of_record(alert: &Alert, notifications: &[&NotificationRecord], down: &Down) -> Self {
        let notification = notifications.iter().rfind(|notification| {
            notification.alert == alert.id
                && notification.effect.leaves_open()
                && apart(notification.at, alert.sent_at) <= PEER_TIME_ERROR
        });
        let recorded = alert.summary.as_ref().map(|summary| &summary.headline);
        let joined = stragglers::covered(alert).filter_map(|id| down.component(id));
        Self {
            id: alert.id,
            severity: alert.severity,
            headline: notification.map(|of| &of.headline).or(recorded).cloned().unwrap_or_default(),
            joined: joined.map(ToString::to_string).collect(),
            since: alert.since,
            until: (!alert.is_open).then_some(alert.until),
            sent_at: alert.sent_at,
            sender: notification.map(|notification| notification.sender.clone()),
        }
    }

    fn of_opening(notification: &NotificationRecord) -> Self {
        Self {
            id: notification.alert,
            severity: Some(notification.severity),
            headline: notification.headline.clone(),
            joined: BTreeSet::new(),
            since: notification.since,
            until: None,
            sent_at: notification.at,
            sender: Some(notification.sender.clone()),
        }
    }
}

/// This bot has no ledger for the receiver, so the legacy lists must confirm that an alert is open.
/// The ids in those lists may lack their lowest bits.
fn open_at_other_receiver(
    notifications: &[&NotificationRecord],
    snapshot: &Snapshot,
) -> Vec<AlertState> {
    let lists = snapshot.present().filter_map(|node| node.row.as_ref()?.sent_alerts());
    let lines = lists.flat_map(|list| list.alerts).filter(|line| line.is_open);
    let open: BTreeSet<_> = lines.map(|line| line.incident / RECEIVERS_MAX as u64).collect();
    let mut latest: BTreeMap<_, _> =
        notifications.iter().map(|notification| (notification.alert, *notification)).collect();
    latest
        .retain(|id, of| of.effect.leaves_open() && open.contains(&(id.0 / RECEIVERS_MAX as u64)));
    latest.into_values().map(AlertState::of_opening).collect()
}

fn unsent(
    outbox: &Outbox,
    notifications: &[&NotificationRecord],
    assessment: &Assessment,
) -> Vec<UnsentFault> {
    let reasons = &outbox.scheduler.reasons;
    let mut faults = Vec::new();
    let mut subjects = BTreeSet::new();
    for decision in &reasons.of_components {
        let subject = decision.component.to_string();
        // A check is a separate component in each zone.
        if subjects.insert((subject.clone(), decision.reason.name())) {
            faults.push(UnsentFault { incident: None, subject, reason: decision.reason.clone() });
        }
    }
    for incident in assessment.incidents() {
        let Some(mut reason) = reasons.of(incident) else { continue };
        let mut own = notifications.iter().filter(|notification| has_named(notification, incident));
        let was_sent = own.clone().any(|notification| notification.effect.leaves_open());
        // The fault may have ended before this bot's turn.
        if !incident.is_open() && own.any(|notification| notification.effect == Effect::Dropped) {
            reason = &Reason::Failed(Time::ZERO);
        }
        let is_reported = match reason {
            Reason::CoveredBy(alert) => was_sent || *alert == incident.id,
            // An open incident may have become more severe since the notification.
            _ => was_sent && !incident.is_open(),
        };
        if !is_reported && !incident.is_replaced {
            let tense = if incident.is_open() { Tense::Present } else { Tense::Past };
            let subject = incident.headline(tense);
            faults.push(UnsentFault {
                incident: Some(Arc::clone(incident)),
                subject,
                reason: reason.clone(),
            });
        }
    }
    faults
}

/// Compares times as well, because an incident that comes back has the same id.
fn has_named(notification: &NotificationRecord, incident: &IncidentState) -> bool {
    notification.incidents.contains(&incident.id)
        && notification.at >= incident.since
        && incident.closed.is_none_or(|closed| notification.since <= closed)
}

fn failures(
    outbox: &Outbox,
    snapshot: &Snapshot,
) -> BTreeMap<NodeName, (DeliveryFailure, Option<Time>)> {
    let slot = outbox.scheduler.slot;
    let mut failures = BTreeMap::new();
    for peer in Peers::read(snapshot, &[], slot, snapshot.now).others {
        if let Some(how) = peer.delivery.failures.get(&peer.position) {
            let at = peer.delivery.failed_at.get(&peer.position).copied();
            failures.insert(peer.name.clone(), (*how, at));
        }
    }
    if let Some(how) = outbox.sender.failure {
        failures.insert(snapshot.me.name.clone(), (how, Some(outbox.sender.failed_at)));
    }
    failures
}
