//! Groups the incidents that no alert covers, and decides when this bot opens an alert about them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use canary_core::Time;

use super::alert::Alert;
use super::labels::AlertLabels;
use super::ledger::Ledger;
use super::matching::Harm;
use super::message::{DueAlert, MessageKind};
use super::round::{Round, is_current};
use super::scope::{Scope, near_side};
use super::sender::Outcome;
use super::turn::{Isolation, Turn, cut_off_id, deferral};
use crate::find::cluster::pod_network_id;
use crate::model::limits::{ALERT_QUIET_MIN, ALERT_TURN};
use crate::types::finding::wall;
use crate::types::incident::{Id, IncidentState, Severity};

/// An alert that the receiver should have.
#[derive(Debug)]
struct Draft {
    /// The most important first.
    members: Vec<Arc<IncidentState>>,
    due_since: Time,
    turn: Turn,
    /// The worst since it was due. The others must first get time to say what they have sent.
    isolation: Isolation,
}

impl Draft {
    fn has(&self, incident: Id) -> bool {
        self.members.iter().any(|member| member.id == incident)
    }

    /// A bot that was cut off has seen the fault differently from all others. Any message about pairs
    /// since it began has also told this.
    fn is_reported_by_others(&self, ledger: &Ledger) -> bool {
        let mut later = ledger.alerts().filter(|alert| alert.sent_at >= self.members[0].since);
        self.isolation > Isolation::Half && later.any(|alert| alert.scope.has_pairs())
    }

    /// Whether this bot would have sent it if it could. People may otherwise never learn of a fault
    /// that has cut off the receiver.
    fn is_owed(&self) -> bool {
        self.turn.has_failed() || self.isolation > Isolation::Half
    }
}

#[derive(Debug, Default)]
pub(super) struct Drafts {
    all: Vec<Draft>,
    /// How many were never reported, because no attempt worked while their incidents were known.
    pub(super) dropped: u64,
}

impl Drafts {
    /// The openings that this bot has to send now. `free` are the incidents without an open alert.
    pub(super) fn due(
        &mut self,
        mut free: Vec<Harm>,
        ledger: &Ledger,
        round: &Round<'_>,
    ) -> Vec<DueAlert> {
        free.retain(|harm| harm.incident.silence.is_none() && !is_reported(harm, ledger, round));
        let mut before = std::mem::take(&mut self.all);
        let mut messages = Vec::new();
        while let Some(members) = take_group(&mut free, round) {
            let former =
                before.iter().position(|draft| members.iter().any(|one| draft.has(one.id)));
            let mut draft = match former {
                Some(position) => Draft { members, ..before.remove(position) },
                None => new_draft(members, round.now.time),
            };
            if round.matcher.is_grouping {
                let isolation = Isolation::since(draft.members[0].since, round);
                draft.isolation = draft.isolation.max(isolation);
            }
            if is_current(&draft.members[0]) || !draft.is_reported_by_others(ledger) {
                messages.extend(opening(&draft, ledger, round));
            }
            self.all.push(draft);
        }
        for draft in before {
            if draft.is_owed() && round.matcher.filter.wants_late_reports() {
                messages.extend(self.report_late(draft, ledger, round));
            }
        }
        // Several drafts may have the shared id.
        let mut ids = BTreeSet::new();
        messages.retain(|message| ids.insert(message.incident.id));
        messages
    }

    /// Keeps a draft whose fault is over until it is sent, or until another bot has told the fault.
    fn report_late(
        &mut self,
        mut draft: Draft,
        ledger: &Ledger,
        round: &Round<'_>,
    ) -> Option<DueAlert> {
        let first = &draft.members[0];
        let Some(latest) = round.assessment.incidents().find(|one| one.id == first.id) else {
            self.dropped += 1;
            return None;
        };
        let harm = Harm::new(latest, round.snapshot);
        let due_since = wall(draft.due_since, round.now);
        let mut recent =
            ledger.alerts().filter(|alert| alert.is_open || alert.sent_at >= due_since);
        let is_reported = draft.is_reported_by_others(ledger)
            || recent.any(|alert| {
                round.matcher.find(&harm, alert).is_some()
                    || harm.scope.is_mostly_within(&alert.scope)
            });
        let is_continued = self.all.iter().any(|other| {
            let is_part = harm.scope.is_mostly_within(&Scope::of(&other.members[0]));
            other.has(first.id) || latest.is_replaced || is_part
        });
        if is_reported || is_continued || latest.silence.is_some() {
            return None;
        }
        let mut message = None;
        if let Some(closed) = latest.closed {
            if draft.members[0].is_open() && draft.isolation > Isolation::Half {
                draft.turn.fail(Outcome::PausedUntil(round.now.time), round.now.time);
            }
            draft.members[0] = Arc::clone(latest);
            message = opening(&draft, ledger, round);
            message.iter_mut().for_each(|message| message.close(closed, &[]));
        }
        self.all.push(draft);
        message
    }

    /// Notes that the receiver did not accept an opening.
    pub(super) fn fail(&mut self, message: &DueAlert, outcome: Outcome, now: Time) {
        let first = message.members.first().unwrap_or(&message.incident);
        if let Some(draft) = self.all.iter_mut().find(|draft| draft.has(first.id)) {
            draft.turn.fail(outcome, now);
        }
    }

    /// Notes that it accepted one.
    pub(super) fn remove(&mut self, message: &DueAlert) {
        self.all.retain(|draft| message.members.iter().all(|member| !draft.has(member.id)));
    }

    /// How many the receiver has not accepted, although this bot sent them.
    pub(super) fn waiting(&self) -> usize {
        self.all.iter().filter(|draft| draft.turn.has_failed()).count()
    }
}

fn new_draft(members: Vec<Arc<IncidentState>>, now: Time) -> Draft {
    Draft { members, due_since: now, turn: Turn::new(now), isolation: Isolation::None }
}

/// Whether an alert that has ended was about this incident. It needs a new one only if it goes on.
fn is_reported(harm: &Harm, ledger: &Ledger, round: &Round<'_>) -> bool {
    let incident = &harm.incident;
    let wait = round.matcher.filter.wait.max(ALERT_QUIET_MIN);
    ledger.alerts().any(|alert| {
        !alert.is_open
            && (incident.opened <= alert.sent_at || !incident.is_open())
            && round.latest_sign(incident).since(alert.until) < wait
            && round.matcher.find(harm, alert).is_some()
    })
}

/// The severity of an alert about an incident. `None` if it is too early or too late for one.
fn severity(incident: &IncidentState, round: &Round<'_>) -> Option<Severity> {
    let filter = round.matcher.filter;
    let severity = filter.severity(incident)?;
    if is_current(incident) {
        return Some(severity);
    }
    // Nothing critical is sent about a fault that is over.
    filter.series(incident).map(|_| Severity::Warning)
}

/// Removes the first incident that is due, and all that belong to its alert.
fn take_group(free: &mut Vec<Harm>, round: &Round<'_>) -> Option<Vec<Arc<IncidentState>>> {
    let severity_min = Some(round.matcher.filter.severity_min);
    let position = free.iter().position(|harm| severity(&harm.incident, round) >= severity_min)?;
    if !round.matcher.is_grouping {
        return Some(vec![free.remove(position).incident]);
    }
    let first = Arc::clone(&free[position].incident);
    let mut alert = Alert::new(first.id, round.now.wall);
    DueAlert::new(first, MessageKind::Opened).describe(&mut alert);
    let members = free.extract_if(.., |harm| round.matcher.find(harm, &alert).is_some());
    let mut members: Vec<_> = members.map(|harm| harm.incident).collect();
    members.retain(|member| is_current(member) || member.id == alert.id);
    Some(members)
}

/// The message of a draft, if it is the turn of this bot.
fn opening(draft: &Draft, ledger: &Ledger, round: &Round<'_>) -> Option<DueAlert> {
    let Draft { members, due_since, turn, isolation } = draft;
    let first = &members[0];
    let mut id = first.id;
    if *isolation > Isolation::Half && id != pod_network_id() {
        match ledger.alert(cut_off_id()).filter(|alert| alert.is_open) {
            None => id = cut_off_id(),
            Some(shared) if shared.sent_at >= first.since => return None,
            Some(_) => {}
        }
    }
    let rank = round.peers.rank(id, near_side(&first.culprit, &first.pairs));
    let deferred = deferral(first, round.snapshot, *due_since, round.forgets);
    let filter = round.matcher.filter;
    let mut delay = isolation.delay(!filter.has_lasted(first));
    if turn.has_failed() {
        // After a repair, the others need one turn to say what they have sent.
        delay = if first.is_open() { Duration::ZERO } else { delay.min(ALERT_TURN) };
    }
    if !turn.has_come(rank, delay, round.now.time) || round.now.time < *due_since + deferred {
        return None;
    }
    let mut message = DueAlert::about(members.clone(), MessageKind::Opened, round.snapshot);
    Arc::make_mut(&mut message.incident).id = id;
    if id == cut_off_id() {
        message.labels = AlertLabels::default();
    }
    message.severity = match severity(first, round) {
        Some(severity) => severity,
        // It began with a member that is due, or it is over.
        None if is_current(first) || filter.is_at_once() => first.severity,
        None => Severity::Warning,
    };
    Some(message.with_series(filter).with_rank(rank))
}
