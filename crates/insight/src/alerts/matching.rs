//! Decides whether an incident is a part of the fault that an alert is about.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use canary_core::reach::{Need, Role};
use canary_core::{NodeName, Snapshot, Wall};

use super::alert::Alert;
use super::filter::AlertFilter;
use super::scope::Scope;
use super::share::Share;
use crate::model::MODEL;
use crate::model::limits::{ALERT_REPLACED, REOPENED_WITHIN};
use crate::types::finding::apart;
use crate::types::incident::{Course, IncidentState, Subkind};

/// A check may show a fault this much later than the probes: it is measured less often.
const CHECK_LATER: Duration = Duration::from_secs(10);

/// An incident with its scope.
#[derive(Clone, Debug)]
pub(super) struct Harm {
    pub(super) incident: Arc<IncidentState>,
    pub(super) scope: Scope,
}

impl Harm {
    /// A culprit may have nodes that the rules connect with none of its other side. They do not
    /// suffer, and are left out of the pairs.
    pub(super) fn new(incident: &Arc<IncidentState>, snapshot: &Snapshot) -> Self {
        let mut incident = Arc::clone(incident);
        if !snapshot.rules().is_empty() && incident.subkind != Some(Subkind::ForbiddenConnection) {
            let pairs = &mut Arc::make_mut(&mut incident).pairs;
            keep_connected(&mut pairs.sources, &pairs.targets, snapshot);
            keep_connected(&mut pairs.targets, &pairs.sources, snapshot);
        }
        Self { scope: Scope::of(&incident), incident }
    }
}

/// Keeps the nodes that have a required pair with one of the `others`, if there are any.
fn keep_connected(nodes: &mut Vec<NodeName>, others: &[NodeName], snapshot: &Snapshot) {
    let roles: BTreeSet<_> = others.iter().filter_map(|other| role(other, snapshot)).collect();
    let rules = snapshot.rules();
    let mut connected = nodes.clone();
    connected.retain(|node| {
        let Some(own) = role(node, snapshot) else { return true };
        roles.iter().any(|other| {
            [rules.need(&own, other), rules.need(other, &own)].contains(&Need::Required)
        })
    });
    if !connected.is_empty() {
        *nodes = connected;
    }
}

fn role(node: &NodeName, snapshot: &Snapshot) -> Option<Role> {
    let record =
        if *node == snapshot.me.name { &snapshot.me } else { &snapshot.member(node)?.record };
    Some(snapshot.rules().role(record))
}

/// How an incident belongs to an alert, the strongest way first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Match {
    /// It has the id of the alert, or about the same pairs or checks. If both sides of a cut have
    /// sent an alert, an incident belongs to both.
    Same,
    /// It lies within the scope of the alert, or began with it.
    Part,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Matcher {
    pub(super) share: Share,
    pub(super) filter: AlertFilter,
    /// Otherwise an incident only continues the alert of one that it has replaced.
    pub(super) is_grouping: bool,
    /// Every pair is measured once in this time.
    pub(super) pair_interval: Duration,
}

impl Matcher {
    pub(super) fn has_id(&self, incident: &IncidentState, alert: &Alert) -> bool {
        self.share.key(incident.id) == self.share.key(alert.id)
    }

    pub(super) fn find(&self, harm: &Harm, alert: &Alert) -> Option<Match> {
        let Harm { incident, scope } = harm;
        if self.has_id(incident, alert) {
            return Some(Match::Same);
        }
        if !self.is_grouping {
            return self.is_successor(harm, alert).then_some(Match::Part);
        }
        let is_together = self.began_at(harm, alert.since);
        let is_older = !is_together && incident.since < alert.since;
        // Without this, a lasting warning would keep the alert of a pager open without end.
        if is_older && incident.severity < self.filter.severity_min {
            return None;
        }
        if scope.is_same(&alert.scope) {
            return Some(Match::Same);
        }
        // A part that was repaired long ago, and fails again, is news.
        let is_new = incident.course == Course::Outage
            && incident.since.since(alert.sent_at) > REOPENED_WITHIN
            && self.filter.has_lasted(incident);
        let is_inside =
            !is_older && !is_new && alert.scope.has_sides() && scope.is_within(&alert.scope);
        (is_inside || is_together && may_share_cause(harm, alert)).then_some(Match::Part)
    }

    /// Whether an incident began at about this time.
    pub(super) fn began_at(&self, harm: &Harm, time: Wall) -> bool {
        let later = if harm.scope.has_pairs() { Duration::ZERO } else { CHECK_LATER };
        apart(harm.incident.since, time) <= MODEL.together + self.pair_interval + later
    }

    /// A fault that began after the alert is news, even if it hides the old one.
    fn is_successor(&self, harm: &Harm, alert: &Alert) -> bool {
        let Harm { incident, scope } = harm;
        let is_nested = scope.is_within(&alert.scope) || alert.scope.is_within(scope);
        let was_there = apart(incident.since, alert.since) <= ALERT_REPLACED;
        (scope.is_same(&alert.scope) || is_nested && was_there)
            && alert.severity >= Some(incident.severity)
    }
}

/// An outage here and a slow path there have two causes, even if they began together.
fn may_share_cause(Harm { incident, scope }: &Harm, alert: &Alert) -> bool {
    let is_alike = (incident.course == Course::Outage) == alert.is_outage
        || !scope.has_pairs()
        || !alert.scope.has_pairs()
        || scope.is_mostly_within(&alert.scope)
        || alert.scope.is_mostly_within(scope);
    let have_harm = !scope.is_empty() && !alert.scope.is_empty();
    is_alike && have_harm && scope.network == alert.scope.network && incident.silence.is_none()
}
