//! Collects the facts about each victim that [`decide`](super::decision::decide) needs.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{NodeName, Snapshot, Time};
use canary_insight::cluster::pod_network_id;
use canary_insight::limits::{CHECK_ATTEMPT, CLOSE_AFTER, RECOVERY_TIME};
use canary_insight::roll::Participant;
use canary_insight::{Course, Id, IncidentState, STARTED_TOGETHER, Severity};

use super::consequences;
use super::sender_order::long_turn;
use crate::down::isolation::Isolation;
use crate::down::partition::Partition;
use crate::down::{Exception, Failure, Suppression};
use crate::holds::{Facts, Wait};
use crate::ledger::Ledger;
use crate::ledger::scope::near_side;
use crate::round::impact::Impact;
use crate::round::{LEARNING_TIME, Round};
use crate::types::component::{Component, ComponentId};
use crate::types::filter::ReceiverKind;
use crate::types::limits::TURN_LENGTH;

/// How long after its wait a message waits for the diagnosis. A check may have begun to fail 15 s
/// after its fault, and its page must still arrive within 30 s.
const DIAGNOSIS_WAIT: Duration = Duration::from_secs(12);
/// A bot that is cut off waits for up to three such steps, so that the best view arrives first.
const LARGER_SIDE_STEP: Duration = Duration::from_millis(3300);

/// The open alerts to which one incident belongs.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MatchedAlerts {
    /// The most severe one.
    pub(crate) alert: Option<(Option<Severity>, Id)>,
    /// A warning that is about the same harm.
    pub(crate) warning: Option<Id>,
}

/// The alert in which a victim is named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Destination {
    New,
    /// That of all bots that are cut off from most others.
    Shared,
    /// That of the same bots about a fault that was due before their cut.
    Older,
    /// This open warning, which becomes critical.
    Raised(Id),
}

/// A victim, and its place in a message.
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    pub(crate) id: ComponentId,
    pub(crate) facts: Facts,
    /// The position of the incident that describes it.
    pub(crate) impact: Option<usize>,
    pub(crate) destination: Destination,
    pub(crate) isolation: Isolation,
    /// Whether other bots should send its message before this one.
    pub(crate) is_takeover: bool,
    /// Whether it has waited for the batch of a storm.
    pub(crate) is_batched: bool,
}

/// The inputs.
pub(crate) struct Context<'a> {
    pub(crate) impacts: &'a [Impact],
    /// One for each impact.
    pub(crate) matched_alerts: &'a [MatchedAlerts],
    pub(crate) ledger: &'a Ledger,
    /// When an alert last covered or named each victim that still fails.
    pub(crate) covered_at: &'a BTreeMap<ComponentId, Time>,
    /// Until when a storm holds further pages back.
    pub(crate) batch_at: Option<Time>,
    /// The failures that recovered while their page waited, each with its name.
    pub(crate) missed: &'a [(ComponentId, String)],
    pub(crate) round: &'a Round<'a>,
}

impl Context<'_> {
    /// The cut that began with the first lost host that needs a message.
    pub(crate) fn partition(&self) -> Option<Partition> {
        let lost = self.round.down.failures.iter().filter(|(id, failure)| {
            failure.goes_on()
                && failure.main_host().is_some()
                && failure.suppression.is_none()
                && self.covering_alert(**id).is_none()
        });
        let began = lost.map(|(_, failure)| failure.began).min()?;
        self.round.is_grouping().then(|| self.round.partition_since(began))
    }

    /// The victims that began to fail until this time were due before the cut. Under the shared id, a
    /// pager could ignore the only message that names them. A chat shows each message.
    fn older_until(&self, partition: Option<&Partition>) -> Option<Time> {
        let Round { filter, receiver_kind, .. } = self.round;
        let partition = partition.filter(|_| *receiver_kind != ReceiverKind::Chat)?;
        partition.older_fault_until(filter.wait.max(RECOVERY_TIME))
    }

    /// All hosts and checks that fail, and all incidents. The most important comes first.
    pub(crate) fn candidates(&self, partition: Option<&Partition>) -> Vec<Candidate> {
        let mut describing = BTreeMap::new();
        for (position, impact) in self.impacts.iter().enumerate().rev() {
            if impact.can_describe() {
                describing.extend(impact.components.iter().map(|component| (*component, position)));
            }
        }
        let older_until = self.older_until(partition);
        let mut candidates = Vec::new();
        for (id, failure) in &self.round.down.failures {
            let impact = describing.get(id).copied();
            // A check that fails for one host needs an incident of its own.
            let is_down = failure.severity() == Severity::Critical;
            if !failure.is_repaired && (is_down || impact.is_some()) {
                candidates.push(self.of_failure(*id, failure, impact, partition, older_until));
            }
        }
        candidates
            .extend((0..self.impacts.len()).filter_map(|impact| self.of_paths(impact, partition)));
        self.suppress_consequences(&mut candidates);
        candidates.sort_by_key(|candidate| candidate.impact.unwrap_or(usize::MAX));
        candidates
    }

    fn covering_alert(&self, component: ComponentId) -> Option<Id> {
        let mut open = self.ledger.alerts().filter(|alert| alert.is_open);
        open.find(|alert| alert.cover.covers(component)).map(|alert| alert.id)
    }

    fn suppression(&self, id: ComponentId, failure: &Failure) -> Option<Suppression> {
        let is_reported = consequences::is_reported(id, failure, self.ledger, self.round);
        failure
            .suppression
            .clone()
            .or(is_reported.then_some(Suppression::Exception(Exception::Consequence)))
    }

    /// A critical message that is due will name all consequences.
    fn suppress_consequences(&self, candidates: &mut [Candidate]) {
        let failures = &self.round.down.failures;
        let (following, others): (Vec<_>, Vec<_>) = candidates
            .iter_mut()
            .partition(|one| failures.get(&one.id).is_some_and(Failure::is_consequence));
        if others.iter().any(|one| one.facts.is_due() && one.facts.severity == Severity::Critical) {
            for candidate in following {
                candidate.facts.suppression = Some(Suppression::Exception(Exception::Consequence));
            }
        }
    }

    fn of_failure(
        &self,
        id: ComponentId,
        failure: &Failure,
        impact: Option<usize>,
        partition: Option<&Partition>,
        older_until: Option<Time>,
    ) -> Candidate {
        let partition = partition.filter(|partition| is_caused_by(partition, failure));
        let is_older = partition.is_some()
            && failure.component.is_down()
            && older_until.is_some_and(|until| failure.began <= until);
        // Each side has its own incident of the cut, and all need one id.
        let impact = impact.filter(|_| !is_older);
        // After an excuse or the end of its alert, only a new attempt shows that the fault lasts.
        let mut lasts_at = failure.down.start + self.round.filter.wait;
        if let Some(at) = failure.suppressed_at.max(self.covered_at.get(&id).copied()) {
            lasts_at = lasts_at.max(at + CHECK_ATTEMPT);
        }
        let has_lasted = failure.down.end.max(failure.down.start) >= lasts_at;
        let learned_at = self.round.started + LEARNING_TIME;
        // The warning of a check that is down goes with its critical message.
        let is_minor =
            impact.is_some_and(|of| self.impacts[of].incident.severity > failure.severity());
        let facts = Facts {
            component: failure.component.clone(),
            severity: failure.severity(),
            covered_by: self.covering_alert(id),
            suppression: self.suppression(id, failure),
            lasts_at: (!has_lasted || is_minor).then_some(lasts_at),
            batch_at: None,
            diagnosed_by: impact.is_none().then(|| lasts_at.max(learned_at) + DIAGNOSIS_WAIT),
            delay: (Duration::ZERO, Wait::Turn),
            rank: 0,
        };
        let mut candidate = self.with_destination(id, facts, impact, partition);
        if is_older {
            candidate.destination = Destination::Older;
        }
        candidate
    }

    /// `None` if its victims stand for it, or if it is over.
    fn of_paths(&self, position: usize, partition: Option<&Partition>) -> Option<Candidate> {
        let impact = &self.impacts[position];
        let incident = &impact.incident;
        let due = impact.severity(self.round);
        if due.is_none() && (impact.is_of_components || !incident.is_open() || incident.seems_over)
        {
            return None;
        }
        let severity = due.unwrap_or(incident.severity);
        let open = self.matched_alerts[position].alert.filter(|(sent, _)| *sent >= Some(severity));
        let lasts_at = self.round.now.time + self.round.filter.time_left(incident);
        let facts = Facts {
            component: Component::Paths(incident.id),
            severity,
            covered_by: open.map(|(_, id)| id).or_else(|| self.ended_alert(impact)),
            suppression: impact.silence(self.round).map(Suppression::Silence),
            lasts_at: due.is_none().then_some(lasts_at),
            batch_at: None,
            diagnosed_by: None,
            delay: (Duration::ZERO, Wait::Turn),
            rank: 0,
        };
        let mut failures =
            impact.components.iter().map(|component| &self.round.down.failures[component]);
        let partition =
            partition.filter(|partition| failures.any(|failure| is_caused_by(partition, failure)));
        Some(self.with_destination(facts.component.id(), facts, Some(position), partition))
    }

    /// An alert that has just ended, and was about this incident. It needs a new one only if it goes on.
    fn ended_alert(&self, impact: &Impact) -> Option<Id> {
        let Impact { incident, scope, .. } = impact;
        let Round { filter, slot, .. } = self.round;
        let mut ended = self.ledger.alerts().filter(|alert| !alert.is_open);
        let found = ended.find(|alert| {
            let outlasts = self.round.latest_sign(incident).since(alert.until);
            (incident.opened <= alert.sent_at || !incident.is_open())
                && outlasts < filter.wait.max(RECOVERY_TIME)
                && (slot.key(alert.id) == slot.key(incident.id) || scope.resembles(&alert.scope))
        });
        found.map(|alert| alert.id)
    }

    /// Adds the alert of a victim, and the waits that depend on it. It is harm of the `partition`, if any.
    fn with_destination(
        &self,
        id: ComponentId,
        mut facts: Facts,
        impact: Option<usize>,
        partition: Option<&Partition>,
    ) -> Candidate {
        let isolation = partition.map_or(Isolation::None, |partition| partition.isolation);
        let incident = impact.map(|position| &*self.impacts[position].incident);
        let warning = impact.and_then(|position| self.matched_alerts[position].warning);
        let is_of_pods = incident.is_some_and(|incident| incident.id == pod_network_id());
        let destination = match warning {
            Some(alert) if incident.is_some_and(|of| of.severity == Severity::Critical) => {
                Destination::Raised(alert)
            }
            _ if isolation > Isolation::Half && !is_of_pods => Destination::Shared,
            _ => Destination::New,
        };
        let steps = match isolation {
            Isolation::None => 0,
            Isolation::Half | Isolation::Minority => 1,
            Isolation::Alone if self.round.assessment.reach.hidden.is_empty() => 2,
            Isolation::Alone => 3,
        };
        facts.delay = (LARGER_SIDE_STEP * steps, Wait::LargerSide);
        if let Destination::Raised(alert) = destination
            && let Some(alert) = self.ledger.alert(alert).filter(|_| !self.round.is_grouping())
        {
            // Released bots tell a raise from the opening only by its time.
            let age = self.round.now.wall.since(alert.sent_at);
            let left = (TURN_LENGTH + CLOSE_AFTER / 2).checked_sub(age);
            facts.lasts_at = facts.lasts_at.or(left.map(|left| self.round.now.time + left));
        }
        Candidate {
            id,
            facts,
            impact,
            destination,
            isolation,
            is_takeover: false,
            is_batched: false,
        }
    }

    /// The blamed hosts of all incidents that may need a message. One message may be about several of
    /// them, so all have one order of senders.
    fn affected_hosts(&self) -> Vec<NodeName> {
        let mut hosts = Vec::new();
        for (Impact { incident, scope, .. }, matched) in
            self.impacts.iter().zip(self.matched_alerts)
        {
            let has_alert = matched.alert.is_some_and(|(sent, _)| sent >= Some(incident.severity));
            if !has_alert && scope.has_sides() {
                hosts.extend_from_slice(near_side(&incident.culprit, &incident.pairs));
            }
        }
        hosts
    }

    /// The place of this bot in the order of senders, and its wait if it cannot hear the others.
    /// `since` is when the victim became due.
    pub(crate) fn order(
        &self,
        candidate: &Candidate,
        partition: Option<&Partition>,
        since: Time,
    ) -> Order {
        let Round { peers, snapshot, receiver_kind, .. } = self.round;
        let incident = candidate.impact.map(|position| &*self.impacts[position].incident);
        let id = match candidate.destination {
            Destination::Raised(alert) => alert,
            Destination::New | Destination::Shared | Destination::Older => {
                incident.map_or(Id(0), |of| of.id)
            }
        };
        let mut last = self.affected_hosts();
        if let Some(network) = candidate.facts.component.network().filter(|_| incident.is_none()) {
            last.extend(blind_in(network, snapshot));
        }
        last.sort_unstable();
        let is_alone = candidate.isolation == Isolation::Alone;
        let mut delay = long_turn(incident, is_alone, snapshot, since, *receiver_kind);
        if *receiver_kind == ReceiverKind::Chat && delay.is_zero() {
            delay = self.round.lone_wait.unwrap_or_default();
        }
        let is_takeover = peers.rank(id, &last) > 0;
        // A cut does not begin the wait for an incident again, so each sender keeps its turn.
        let is_down = candidate.facts.component.is_down();
        let returned = if is_down { self.returned(since) } else { Vec::new() };
        let rank = peers.rank_among_connected(id, &last, &returned);
        let held =
            partition.and_then(|partition| self.held_until(&candidate.facts, incident?, partition));
        let delay = match held.map(|until| until.since(since)) {
            Some(held) if held > delay => (held, Wait::LargerSide),
            _ => (delay, Wait::LoneBots),
        };
        Order { rank, is_takeover, delay }
    }

    /// On the smaller side of a new cut, a warning waits for the end of the cut or for its message. The
    /// cut has made this bot the first sender, and the others could not learn what it sent. A critical
    /// loss does not wait, because no other bot may have found it.
    fn held_until(
        &self,
        facts: &Facts,
        incident: &IncidentState,
        partition: &Partition,
    ) -> Option<Time> {
        let can_wait = facts.severity == Severity::Warning && incident.course != Course::Setup;
        let is_cut_off = partition.isolation > Isolation::None || self.round.snapshot.isolated;
        let began = partition.from + STARTED_TOGETHER;
        (can_wait && is_cut_off).then(|| began + self.round.filter.wait + TURN_LENGTH)
    }

    /// The senders that were lost within the wait of a victim, sorted. Their own wait begins later.
    fn returned(&self, due_since: Time) -> Vec<&NodeName> {
        let Round { peers, down, filter, .. } = self.round;
        let mut names = Vec::from_iter(peers.others.iter().map(|peer| peer.name));
        names.retain(|name| {
            let repaired_at = down.repaired_at(ComponentId::of_host(name, None));
            repaired_at.is_some_and(|at| due_since.since(at) < filter.wait)
        });
        names.sort_unstable();
        names
    }
}

/// See [`Context::order`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Order {
    pub(crate) rank: usize,
    pub(crate) is_takeover: bool,
    pub(crate) delay: (Duration, Wait),
}

/// The other nodes that reach no peer in a further network, sorted. Without an incident, they know of
/// no victim there.
fn blind_in(network: &str, main: &Snapshot) -> Vec<NodeName> {
    let blind = main.present().filter(|node| {
        Participant::of(node, network).is_none_or(|participant| participant.is_alone())
    });
    blind.map(|node| node.record.name.clone()).collect()
}

/// Whether a victim is a host that was lost in a cut, or a check that began to fail with it.
fn is_caused_by(partition: &Partition, failure: &Failure) -> bool {
    let is_in_time = match &failure.component {
        Component::Host { network, .. } => network.is_none(),
        _ => failure.began.since(partition.from) <= RECOVERY_TIME,
    };
    failure.goes_on() && failure.began >= partition.from && is_in_time
}
