//! Remembers why an incident got no notification, for as long as the diagnosis lists the incident.

use std::collections::BTreeMap;

use canary_core::Wall;
use canary_insight::{Id, IncidentState};

use crate::holds::reason::{Decision, Reason, Wait};
use crate::round::impact::Impact;
use crate::round::{Round, is_current};
use crate::types::component::{Component, ComponentId};

#[derive(Debug, Default)]
pub(crate) struct Reasons {
    /// The latest reason for each incident, keyed by its id and when it opened.
    of_incidents: BTreeMap<(Id, Wall), Reason>,
    /// The decisions about any other hosts and checks that no alert covers.
    pub(crate) of_components: Vec<Decision>,
}

impl Reasons {
    pub(crate) fn of(&self, incident: &IncidentState) -> Option<&Reason> {
        self.of_incidents.get(&(incident.id, incident.opened))
    }

    pub(crate) fn update(
        &mut self,
        impacts: &[Impact],
        decisions: &BTreeMap<ComponentId, Decision>,
        round: &Round<'_>,
    ) {
        let mut before = std::mem::take(&mut self.of_incidents);
        for incident in round.assessment.incidents() {
            let key = (incident.id, incident.opened);
            let reason = before.remove(&key).unwrap_or_else(|| first_reason(incident, round));
            self.of_incidents.insert(key, reason);
        }
        let mut rest: BTreeMap<_, _> = decisions.iter().collect();
        for Impact { incident, components, .. } in
            impacts.iter().filter(|of| is_current(&of.incident))
        {
            let mut ids = components.clone();
            ids.push(Component::Paths(incident.id).id());
            let own = ids.iter().filter_map(|id| decisions.get(id));
            let own = own.filter(|decision| !decision.component.is_milder_than(incident.severity));
            let Some(reason) = own.map(|decision| &decision.reason).min_by_key(|of| rank(of))
            else {
                continue;
            };
            // If an alert covers only some components, the others keep their own reasons.
            if !matches!(reason, Reason::CoveredBy(_)) {
                for id in &ids {
                    rest.remove(id);
                }
            }
            let reason = match (reason, &incident.silence) {
                (Reason::Excepted(_), Some(silence)) => Reason::SilencedBy(silence.clone()),
                _ => reason.clone(),
            };
            self.of_incidents.insert((incident.id, incident.opened), reason);
        }
        let rest = rest
            .into_values()
            .filter(|of| !matches!(of.reason, Reason::CoveredBy(_)) && of.component.is_down());
        self.of_components = rest.cloned().collect();
    }
}

/// The reason for an incident that has had no decision yet.
fn first_reason(incident: &IncidentState, round: &Round<'_>) -> Reason {
    match &incident.silence {
        Some(silence) => Reason::SilencedBy(silence.clone()),
        None if !round.is_selected(incident) => Reason::Filtered,
        None if incident.severity < round.filter.severity_min => Reason::BelowSeverity,
        None => {
            Reason::WaitingUntil(round.now.time + round.filter.time_left(incident), Wait::Lasting)
        }
    }
}

/// The component that's closest to being notified supplies the reason for its incident.
fn rank(reason: &Reason) -> u8 {
    match reason {
        Reason::CoveredBy(_) => 0,
        Reason::Sent | Reason::Failed(_) => 1,
        Reason::WaitingUntil(..) => 2,
        Reason::SilencedBy(_) | Reason::Filtered | Reason::BelowSeverity => 3,
        Reason::Excepted(_) => 4,
    }
}
