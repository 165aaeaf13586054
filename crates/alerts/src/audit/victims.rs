//! Tells acknowledgements which hosts and checks an alert names, and which have yet to recover.

use canary_core::{Snapshot, Time};
use canary_insight::silences::entries::Fault;
use canary_insight::silences::victims::{Subject, Victim, Victims};
use canary_insight::{Assessment, Course, IncidentState};

use crate::down::{Down, Failure};
use crate::ledger::alert::Alert;
use crate::ledger::labels::only_zone;
use crate::ledger::scope::Scope;
use crate::types::component::Component;
use crate::types::selection::Selection;

/// What one bot knows about the current faults.
pub(crate) struct Faults<'a> {
    pub(crate) down: &'a Down,
    pub(crate) assessment: &'a Assessment,
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) victims: &'a Victims<'a>,
}

impl Faults<'_> {
    /// What a receiver with this selection was told in an alert, as far as it still has a fault.
    pub(crate) fn named_by(&self, alert: &Alert, selection: &Selection) -> Vec<Victim> {
        let failures = alert.cover.covered().filter_map(|id| self.down.failures.get(&id));
        let listed = Vec::from_iter(failures.filter_map(|of| victim(of, self.victims)));
        let has_hosts = listed.iter().any(|victim| matches!(victim.subject, Subject::Node(..)));
        let mut named = Vec::new();
        for incident in self.assessment.open.iter().filter(|of| is_member(of, alert)) {
            let zone = only_zone(&incident.check_hosts, self.snapshot);
            let mut victims = self.victims.of_incident(incident);
            // The incident may also be about the hosts and checks of other teams and other alerts.
            victims.retain(|victim| match &victim.subject {
                subject if listed.iter().any(|other| other.subject == *subject) => false,
                Subject::Node(name, _) => !has_hosts || *name == self.snapshot.me.name,
                Subject::Check(check) => {
                    (incident.course != Course::Outage || alert.scope.has_check(check))
                        && selection.has_check(check, zone, self.snapshot)
                }
                Subject::Target(_) => true,
            });
            named.extend(victims);
        }
        named.extend(listed);
        // The person may have seen only a warning, although the fault is critical by now.
        for Victim { fault, .. } in &mut named {
            fault.severity = alert.severity.map_or(fault.severity, |of| of.min(fault.severity));
        }
        named
    }
}

/// The hosts and checks whose alerts couldn't resolve yet.
pub(crate) fn unrecovered(down: &Down, victims: &Victims<'_>, now: Time) -> Vec<Victim> {
    let failures = down.failures.values().filter(|failure| {
        failure.goes_on()
            || failure.is_repaired && (now < failure.recovers_at || failure.awaits_proof)
    });
    failures.filter_map(|failure| victim(failure, victims)).collect()
}

fn victim(failure: &Failure, victims: &Victims<'_>) -> Option<Victim> {
    match &failure.component {
        Component::Host { name, network } => {
            Some(Victim::of_node(name, network.as_deref(), Fault::of_paths(failure.severity())))
        }
        Component::Check { check, zone, severity } => {
            Some(victims.of_check(check, zone, *severity))
        }
        Component::Paths(_) => None,
    }
}

/// An incident with a better culprit has another id, but about the same scope.
fn is_member(incident: &IncidentState, alert: &Alert) -> bool {
    incident.id == alert.id
        || alert.cover.lists(Component::Paths(incident.id).id())
        || Scope::of(incident).is_within(&alert.scope)
}
