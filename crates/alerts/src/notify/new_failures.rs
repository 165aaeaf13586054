//! Makes the messages about the victims that no open alert covers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Time, Wall};
use canary_insight::limits::RECOVERY_TIME;
use canary_insight::{Id, Severity};

use super::candidates::{Candidate, Destination, Facts};
use super::storm::BATCH_INTERVAL;
use super::{alertmanager, consequences};
use crate::down::Excuse;
use crate::down::isolation::{Isolation, side};
use crate::down::origin::Origin;
use crate::down::partition::Cut;
use crate::holds::turn::{Outcome, Turn};
use crate::holds::{Decision, Reason, Wait, decide};
use crate::ledger::alert::Alert;
use crate::ledger::labels::AlertLabels;
use crate::notification::wording::{add_batch, add_missed};
use crate::notification::{DueAlert, MessageKind, undiagnosed};
use crate::round::impact::Impact;
use crate::round::{Round, is_current};
use crate::types::component::{Victim, VictimId};
use crate::types::filter::Copies;
use crate::types::ids;
use crate::types::limits::TURN_LENGTH;

/// By then several bots have tried a message, and a receiver has had the time for a restart.
const OVERDUE_AFTER: Duration = Duration::from_secs(300);

/// The wait of this bot for the message about one victim.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pending {
    pub(crate) turn: Turn,
    pub(crate) isolation: Isolation,
    /// If it is critical, since when it has been due. A turn may begin again, and the wait for a batch
    /// doesn't count.
    page_due_since: Option<Time>,
    /// When it began to wait for a batch.
    batched_at: Option<Time>,
}

impl Pending {
    fn new(now: Time) -> Self {
        let isolation = Isolation::None;
        Self { turn: Turn::new(now), isolation, page_due_since: None, batched_at: None }
    }

    /// Lets a page wait for the next batch, and returns when that leaves. Further pages, such as those
    /// from across a partition, must not put it off again.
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
    pub(crate) fn is_delayed(&self, victim: &Victim, round: &Round<'_>) -> bool {
        let is_cut_off = self.isolation != Isolation::None || round.lone_wait.is_some();
        let has_failed = victim.is_down() && self.turn.has_failed();
        !is_cut_off && (self.batched_at.is_some() || has_failed)
    }
}

/// The victims that need a message.
#[derive(Debug, Default)]
pub(crate) struct News {
    /// Those whose fault has lasted.
    pub(crate) pending: BTreeMap<VictimId, Pending>,
    /// Those of the latest round.
    pub(crate) decisions: BTreeMap<VictimId, Decision>,
}

impl News {
    /// Decides about each victim, and returns the messages that this bot has to send now.
    pub(crate) fn due(&mut self, facts: &Facts<'_>) -> Vec<DueAlert> {
        let cut = facts.cut();
        let mut news = self.decide_all(facts, cut.as_ref());
        let mut messages: Vec<DueAlert> = Vec::new();
        while let Some(first) = self.first_due(&news) {
            let group = take_group(first, &mut news, facts);
            let Some(mut message) = compose(&group, cut.as_ref(), facts) else { continue };
            if message.severity_before.is_none() {
                let id = free_id(message.incident.id, &messages, facts);
                Arc::make_mut(&mut message.incident).id = id;
            }
            messages.push(message.with_series(facts.round.filter));
        }
        messages
    }

    /// Returns the victims that are news.
    fn decide_all(&mut self, facts: &Facts<'_>, cut: Option<&Cut>) -> Vec<Candidate> {
        let Round { filter, now, .. } = facts.round;
        let before = std::mem::take(self).pending;
        let mut orders = BTreeMap::new();
        let mut news = Vec::new();
        for mut candidate in facts.candidates(cut) {
            let Candidate { id, isolation, impact, .. } = candidate;
            let mut pending = before.get(&id).copied().unwrap_or(Pending::new(now.time));
            if std::mem::replace(&mut pending.isolation, isolation) > isolation {
                // The nodes come back one after the other, and then say what they have sent.
                pending.turn = Turn::new(now.time + TURN_LENGTH);
            }
            if candidate.case.is_due() && candidate.case.severity == Severity::Critical {
                pending.page_due_since.get_or_insert(now.time);
                candidate.case.batch_at = pending.wait_for_batch(facts.batch_at, now.time);
                candidate.is_batched = pending.batched_at.is_some();
            }
            let turn = pending.turn;
            let case = &candidate.case;
            if case.is_due() {
                // Each order takes time for every bot, so the victims of an incident share one.
                let network = case.victim.network().map(str::to_owned);
                let order = *orders
                    .entry((impact, isolation, network, case.severity))
                    .or_insert_with(|| facts.order(&candidate, cut, turn.due_since()));
                candidate.case.rank = order.rank;
                candidate.is_takeover = order.is_takeover;
                if order.delay.0 > candidate.case.delay.0 {
                    candidate.case.delay = order.delay;
                }
            }
            let reason = decide(&candidate.case, filter.severity_min, turn, now.time);
            let victim = candidate.case.victim.clone();
            if reason.is_news() {
                if candidate.case.lasts_at.is_none() {
                    self.pending.insert(id, pending);
                }
                news.push(candidate);
            }
            self.decisions.insert(id, Decision { victim, reason });
        }
        news
    }

    /// The position of the most severe victim whose message leaves now.
    fn first_due(&self, news: &[Candidate]) -> Option<usize> {
        let due = (0..news.len()).filter(|at| self.decisions[&news[*at].id].reason == Reason::Sent);
        due.rev().max_by_key(|at| news[*at].case.severity)
    }

    pub(crate) fn has_page_due(&self) -> bool {
        self.pending.values().any(|pending| pending.page_due_since.is_some())
    }

    /// Whether a page has been due for minutes, and no bot has delivered it.
    pub(crate) fn is_overdue(&self, now: Time) -> bool {
        let mut times = self.pending.values().filter_map(|pending| pending.page_due_since);
        times.any(|since| now.since(since) >= OVERDUE_AFTER)
    }

    /// Whether a host or check that failed with the fault of an alert is about to get its own. A batch
    /// may be minutes away, so it doesn't count.
    pub(crate) fn has_rest_of(&self, alert: &Alert, round: &Round<'_>) -> bool {
        let times = alert.since.back(RECOVERY_TIME)..=alert.sent_at;
        round.down.failures.iter().any(|(id, failure)| {
            let began = round.wall(failure.began);
            // An alert may outlast several outages of the victims that it lists.
            let is_of_later_outage = alert.cover.lists(*id) && began <= alert.until;
            let reason = self.decisions.get(id).map(|decision| &decision.reason);
            failure.severity() == Severity::Critical
                && reason.is_some_and(Reason::is_news)
                && !matches!(reason, Some(Reason::WaitingUntil(_, Wait::Batch)))
                && (times.contains(&began) || is_of_later_outage)
        })
    }

    /// Notes that the receiver did not accept a message. Returns the wait of its first victim.
    pub(crate) fn fail(
        &mut self,
        message: &DueAlert,
        outcome: Outcome,
        now: Time,
    ) -> Option<Pending> {
        let mut first = None;
        for victim in message.victims() {
            if let Some(pending) = self.pending.get_mut(&victim) {
                pending.turn.fail(outcome, now);
                first.get_or_insert(*pending);
            }
        }
        first
    }
}

/// Removes a victim that is due, and all that its message takes along. That victim comes first.
fn take_group(position: usize, news: &mut Vec<Candidate>, facts: &Facts<'_>) -> Vec<Candidate> {
    let first = news.remove(position);
    let mut fault = Alert::new(Id(0), Wall::default());
    if let Some(impact) = first.impact {
        DueAlert::new(Arc::clone(&facts.impacts[impact].incident), MessageKind::Opened)
            .describe(&mut fault);
    }
    let others = news.extract_if(.., |other| takes_along(&first, other, &fault, facts));
    let mut group: Vec<_> = others.collect();
    group.insert(0, first);
    group
}

/// `fault` describes the incident of the `first` victim.
fn takes_along(first: &Candidate, other: &Candidate, fault: &Alert, facts: &Facts<'_>) -> bool {
    // A failure that may soon be over must not make a warning critical.
    if other.destination != first.destination || other.case.severity > first.case.severity {
        return false;
    }
    // Under a heavy loss, hosts seem dead now and then.
    let is_of_loss = !fault.is_outage
        && other.case.lasts_at.is_some()
        && fault.scope.has_victim(&other.case.victim, &facts.round.snapshot.me.name);
    if is_of_loss {
        return false;
    }
    // A pager ignores what is new in an alert that is open, so a raise takes nothing else along.
    let is_raise = matches!(first.destination, Destination::Raised(_));
    if other.impact == first.impact || is_raise {
        return true;
    }
    let is_down =
        other.case.severity == Severity::Critical && !matches!(other.case.victim, Victim::Pairs(_));
    let impact = other.impact.map(|position| &facts.impacts[position]);
    let is_related = impact.is_some_and(|impact| {
        is_current(&impact.incident)
            && (impact.began_with(fault, facts.round) || impact.scope.is_same(&fault.scope))
    });
    facts.round.is_grouping() && (is_down || is_related || other.is_batched)
}

/// The message about a group of victims. `None` if nothing describes them.
fn compose(group: &[Candidate], cut: Option<&Cut>, facts: &Facts<'_>) -> Option<DueAlert> {
    let Facts { impacts, ledger, round, .. } = facts;
    let first = &group[0];
    let positions: BTreeSet<_> = group.iter().filter_map(|candidate| candidate.impact).collect();
    let mut members: Vec<_> =
        positions.iter().map(|at| Arc::clone(&impacts[*at].incident)).collect();
    let mut unworded: Vec<_> =
        group.iter().filter(|one| one.impact.is_none()).map(|one| one.id).collect();
    let mut following = Vec::new();
    if first.case.severity == Severity::Critical {
        following = consequences::unnamed(ledger, round);
    }
    unworded.extend(&following);
    members.extend(undiagnosed::incidents(unworded.into_iter(), round));
    if members.is_empty() {
        return None;
    }

    let raised = match first.destination {
        Destination::Raised(alert) => ledger.alert(alert),
        Destination::New | Destination::Shared | Destination::Older => None,
    };
    let mut message = match raised {
        Some(alert) => DueAlert {
            severity_before: alert.severity,
            ..DueAlert::of_alert(alert, members, MessageKind::Opened)
        },
        None => DueAlert::about(members, MessageKind::Opened, round.snapshot),
    };
    message.severity = first.case.severity;
    message.cover.victims.extend(following.iter().map(|id| (id.as_consequence(), false)));
    let explained = positions.iter().flat_map(|at| &impacts[*at].victims);
    list_victims(&mut message, group, explained.copied().collect(), facts);
    note_delayed(&mut message, group, facts);
    message.is_of_cut = is_of_cut(first, round);
    let cut = cut.filter(|_| first.destination == Destination::Shared);
    let are_all_upgraded = round.peers.are_all_upgraded(round.snapshot);
    message.raises.extend(raised.filter(|_| are_all_upgraded).map(|warning| warning.version));
    if round.copies == Copies::Needed && are_all_upgraded {
        message.cover.places = match cut {
            Some(cut) => alertmanager::of_cut(&cut.lost, round),
            None => alertmanager::of_news(group, &following, impacts, round),
        };
        if raised.is_some_and(|alert| alert.cover.places.all.is_empty()) {
            message.cover.places.add(message.labels.clone(), []);
        }
    }
    if let Some(cut) = cut {
        let side = side(round.snapshot, &round.assessment.reach.hidden);
        message.describe_cut(&side, &cut.lost);
        message.labels = AlertLabels::default();
        let has_lasted = group.iter().any(|candidate| has_lasted(candidate, facts));
        let id = match has_lasted {
            true => cut.shared_id,
            false => ids::flapping_partition(cut.shared_id, cut.isolation == Isolation::Alone),
        };
        Arc::make_mut(&mut message.incident).id = id;
    } else if raised.is_none() && is_of_smaller_side(first, &message, round) {
        let incident = Arc::make_mut(&mut message.incident);
        incident.id = ids::from_smaller_side(incident.id);
    }
    Some(DueAlert { is_takeover: first.is_takeover, ..message })
}

/// Lists the failures of a batch, and those that have recovered while a page was waiting.
fn note_delayed(message: &mut DueAlert, group: &[Candidate], facts: &Facts<'_>) {
    if message.severity < Severity::Critical {
        return;
    }
    let incident = Arc::make_mut(&mut message.incident);
    if group.iter().any(|candidate| candidate.is_batched) {
        let down = group.iter().map(|one| &one.case.victim).filter(|victim| victim.is_down());
        add_batch(incident, &down.map(ToString::to_string).collect());
    }
    let (ids, names): (Vec<_>, BTreeSet<_>) = facts.missed.iter().cloned().unzip();
    add_missed(incident, &names);
    message.cover.victims.extend(ids.into_iter().map(|id| (id.as_missed(), false)));
}

/// Whether a message is about a check or an older fault, whose id the larger side of a cut may need.
/// That side could not learn that the id is open.
fn is_of_smaller_side(first: &Candidate, message: &DueAlert, round: &Round<'_>) -> bool {
    round.is_grouping()
        && (first.destination == Destination::Older || !message.incident.checks.is_empty())
        && round.cut_since(Time::default()).isolation != Isolation::None
}

/// Whether a victim is due because its fault has lasted, and not only because it repeats.
fn has_lasted(candidate: &Candidate, facts: &Facts<'_>) -> bool {
    match (&candidate.case.victim, candidate.impact) {
        (Victim::Pairs(_), Some(at)) => facts.round.filter.has_lasted(&facts.impacts[at].incident),
        _ => candidate.case.lasts_at.is_none(),
    }
}

/// Whether a victim may only fail because this bot is cut off from most nodes.
fn is_of_cut(candidate: &Candidate, round: &Round<'_>) -> bool {
    let failure = round.down.failures.get(&candidate.id);
    let isolation = match failure.map(|failure| &failure.origin) {
        Some(Origin::Unknown) => round.cut_since(Time::default()).isolation,
        _ => candidate.isolation,
    };
    round.lone_wait.is_some() || isolation > Isolation::Half
}

/// Lists the hosts and checks of a group, and those `explained` ones that pause in a series of outages.
fn list_victims(
    message: &mut DueAlert,
    group: &[Candidate],
    explained: BTreeSet<VictimId>,
    Facts { impacts, ledger, round, .. }: &Facts<'_>,
) {
    let failures = &round.down.failures;
    let mut new = Vec::new();
    let mut began = message.incident.outages.last().map_or(message.incident.since, |of| of.start);
    for candidate in group {
        let Some(failure) = failures.get(&candidate.id) else {
            // The forms of an alert say for how long it covers the pairs of an incident.
            message.cover.victims.insert(candidate.id, false);
            let impact = candidate.impact.filter(|_| candidate.case.severity == Severity::Critical);
            let early = impact.map(|at| impacts[at].checks_not_yet_down(round)).unwrap_or_default();
            message.cover.victims.extend(early.into_iter().map(|id| (id, true)));
            continue;
        };
        message.cover.victims.insert(candidate.id, true);
        let own = round.wall(failure.began);
        began = if new.is_empty() { own } else { began.min(own) };
        new.push(&failure.victim);
    }
    let mut has_old = false;
    for id in explained {
        let failure = &failures[&id];
        let is_covered = ledger.alerts().any(|alert| alert.is_open && alert.cover.covers(id));
        let is_silenced = matches!(failure.excuse, Some(Excuse::Silence(_)));
        has_old |= (is_covered || is_silenced)
            && failure.goes_on()
            && failure.severity() == message.severity;
        let is_paused = failure.is_repaired && failure.excuse.is_none() && !is_covered;
        if is_paused && new.is_empty() && failure.severity() <= message.severity {
            message.cover.victims.insert(id, true);
        }
    }
    message.cover.began = began;
    // A bot that does not see the victims of an outage leaves it to others to list them.
    let mut impacts = group.iter().filter_map(|candidate| candidate.impact).map(|at| &impacts[at]);
    message.cover.is_complete = !impacts.any(Impact::has_unseen_victims);
    if has_old && message.severity_before.is_none() {
        message.describe_new(&new, began, round.now.wall);
    }
}

/// A pager ignores an id that is open. All bots find the same other one.
fn free_id(mut id: Id, others: &[DueAlert], Facts { ledger, round, .. }: &Facts<'_>) -> Id {
    while ledger.alert(id).is_some_and(|alert| alert.is_open)
        || others.iter().any(|other| round.share.key(other.incident.id) == round.share.key(id))
    {
        id = ids::next_after(id);
    }
    id
}
