//! Collects the facts that [`hold`](crate::holds::hold) needs about each component.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::Time;
use canary_insight::cluster::pod_network_id;
use canary_insight::limits::{CHECK_ATTEMPT, RECOVERY_TIME};
use canary_insight::{Id, Severity};

use super::consequences;
use crate::down::isolation::Isolation;
use crate::down::partition::Partition;
use crate::down::{Exception, Failure, Suppression};
use crate::holds::LEARNING_TIME;
use crate::holds::facts::{Delay, Facts, Status};
use crate::holds::reason::Wait;
use crate::ledger::Ledger;
use crate::ledger::alert::Alert;
use crate::round::impact::Impact;
use crate::round::{Round, is_current};
use crate::types::component::{Component, ComponentId};
use crate::types::filter::ReceiverKind;
use crate::types::limits::SAME_FAULT_WITHIN;

/// How long a notification waits for the diagnosis once `wait` is over. A check may start failing
/// 15 s after the fault, and its page must still arrive within 30 s.
const DIAGNOSIS_WAIT: Duration = Duration::from_secs(12);
/// A bot that's cut off waits up to three of these steps, so that the best view arrives first.
const LARGER_SIDE_STEP: Duration = Duration::from_millis(3300);

/// The open alerts that one incident belongs to.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MatchedAlerts {
    /// The most severe one.
    pub(crate) alert: Option<(Option<Severity>, Id)>,
    /// A warning about the same impact.
    pub(crate) warning: Option<Id>,
}

/// Which alert will name a component.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Destination {
    New,
    /// The alert shared by all bots that are cut off from most others.
    Shared,
    /// Those bots' alert about a fault that was already due before the partition.
    Older,
    /// This open warning, which becomes critical.
    Raised(Id),
    /// This open alert, which is sent again because its receiver has been edited.
    Resent(Id),
}

/// A component, and how it would fit into a notification.
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    pub(crate) id: ComponentId,
    pub(crate) facts: Facts,
    /// The index of the impact whose incident describes the component.
    pub(crate) impact: Option<usize>,
    pub(crate) destination: Destination,
    pub(crate) isolation: Isolation,
    /// Whether another bot should send the notification first.
    pub(crate) is_takeover: bool,
    /// Whether the component has waited for a batch during a storm.
    pub(crate) is_batched: bool,
}

/// The inputs for deciding about new failures.
pub(crate) struct Context<'a> {
    pub(crate) impacts: &'a [Impact],
    /// One for each impact.
    pub(crate) matched_alerts: &'a [MatchedAlerts],
    pub(crate) ledger: &'a Ledger,
    /// When an alert last covered or named each component that's still failing.
    pub(crate) covered_at: &'a BTreeMap<ComponentId, Time>,
    /// During a storm, when the next batch of pages goes out.
    pub(crate) batch_at: Option<Time>,
    /// The failures that recovered while their page was waiting, each with its name.
    pub(crate) missed: &'a [(ComponentId, String)],
    pub(crate) round: &'a Round<'a>,
}

impl Context<'_> {
    /// The partition that started with the first lost host that needs a notification.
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

    /// Components that started failing by this time were due before the partition. Under the shared
    /// id, a pager could ignore the only notification that names them. A chat shows every
    /// notification.
    fn older_until(&self, partition: Option<&Partition>) -> Option<Time> {
        let Round { filter, receiver_kind, .. } = self.round;
        let partition = partition.filter(|_| *receiver_kind != ReceiverKind::Chat)?;
        partition.older_fault_until(filter.wait.max(SAME_FAULT_WITHIN))
    }

    /// All failing hosts and checks, and all incidents, most important first.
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
            candidates.push(self.of_failure(*id, failure, impact, partition, older_until));
        }
        candidates.extend((0..self.impacts.len()).map(|impact| self.of_paths(impact, partition)));
        self.suppress_consequences(&mut candidates);
        candidates.sort_by_key(|candidate| candidate.impact.unwrap_or(usize::MAX));
        candidates
    }

    fn covering_alert(&self, component: ComponentId) -> Option<Id> {
        let open = self.ledger.alerts().filter(|alert| alert.is_open);
        let covering = open.filter(|alert| alert.cover.covers(component));
        covering.min_by_key(|alert| alert.is_inherited()).map(|alert| alert.id)
    }

    fn suppression(&self, id: ComponentId, failure: &Failure) -> Option<Suppression> {
        let is_reported = consequences::is_reported(id, failure, self.ledger, self.round);
        failure
            .suppression
            .clone()
            .or(is_reported.then_some(Suppression::Exception(Exception::Consequence)))
    }

    /// If a critical notification is due, it will name all the consequences.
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
        let status = if failure.is_repaired {
            Status::Recovered
        } else if failure.severity() < Severity::Critical && impact.is_none() {
            Status::OneHostWithoutIncident
        } else {
            Status::Failing
        };
        let partition = partition.filter(|partition| is_caused_by(partition, failure));
        let is_older = partition.is_some()
            && failure.component.is_down()
            && older_until.is_some_and(|until| failure.began <= until);
        // Each side has its own incident for the partition, but they all need the same id.
        let impact = impact.filter(|_| !is_older);
        // After a suppression or a resolution, only a new attempt shows that the fault continues.
        let mut lasts_at = failure.down.start + self.round.filter.wait;
        if let Some(at) = failure.suppressed_at.max(self.covered_at.get(&id).copied()) {
            lasts_at = lasts_at.max(at + CHECK_ATTEMPT);
        }
        let has_lasted = failure.down.end.max(failure.down.start) >= lasts_at;
        let learned_at = self.round.started + LEARNING_TIME;
        // When a check is down, its warning goes out with the critical notification.
        let is_minor = impact.map(|position| &self.impacts[position]).is_some_and(|impact| {
            impact.incident.severity > failure.severity() && !impact.has_silenced_page(self.round)
        });
        let facts = Facts {
            status,
            covered_by: self.covering_alert(id),
            suppression: self.suppression(id, failure),
            lasts_at: (!has_lasted || is_minor).then_some(lasts_at),
            diagnosed_by: impact.is_none().then(|| lasts_at.max(learned_at) + DIAGNOSIS_WAIT),
            ..Facts::new(failure.component.clone(), failure.severity(), self.round)
        };
        let mut candidate = self.with_destination(id, facts, impact, partition);
        if is_older && !matches!(candidate.destination, Destination::Resent(_)) {
            candidate.destination = Destination::Older;
        }
        candidate
    }

    fn of_paths(&self, position: usize, partition: Option<&Partition>) -> Candidate {
        let impact = &self.impacts[position];
        let incident = &impact.incident;
        let due = impact.severity(self.round);
        let status = match due {
            None if impact.is_of_components => Status::LeftToItsComponents,
            None if !is_current(incident) => Status::Recovered,
            _ => Status::Failing,
        };
        let severity = due.unwrap_or(incident.severity);
        let open = self.matched_alerts[position].alert.filter(|(sent, _)| *sent >= Some(severity));
        let lasts_at = self.round.now.time + self.round.filter.time_left(incident);
        let facts = Facts {
            status,
            covered_by: open.map(|(_, id)| id).or_else(|| self.ended_alert(impact)),
            suppression: impact.suppression(self.round),
            lasts_at: due.is_none().then_some(lasts_at),
            ..Facts::new(Component::Paths(incident.id), severity, self.round)
        };
        let mut failures =
            impact.components.iter().map(|component| &self.round.down.failures[component]);
        let partition =
            partition.filter(|partition| failures.any(|failure| is_caused_by(partition, failure)));
        self.with_destination(facts.component.id(), facts, Some(position), partition)
    }

    /// A just-resolved alert about this incident. The incident only needs a new alert if it continues.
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

    /// Chooses a component's alert, and adds the waits that depend on that choice. `partition` is
    /// the one that caused the failure, if any.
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
        let inherited =
            facts.covered_by.take_if(|id| self.ledger.alert(*id).is_some_and(Alert::is_inherited));
        let destination = match (inherited, warning) {
            (Some(alert), _) => Destination::Resent(alert),
            (_, Some(alert)) if incident.is_some_and(|of| of.severity == Severity::Critical) => {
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
        facts.delay = Delay { length: LARGER_SIDE_STEP * steps, reason: Wait::LargerSide };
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
}

/// Whether this is a host that was lost in the partition, or a check that started failing with it.
fn is_caused_by(partition: &Partition, failure: &Failure) -> bool {
    let is_in_time = match &failure.component {
        Component::Host { network, .. } => network.is_none(),
        _ => failure.began.since(partition.from) <= SAME_FAULT_WITHIN,
    };
    failure.goes_on() && failure.began >= partition.from && is_in_time
}
