//! The incidents that this bot has measured in an additional network.
//!
//! Each waits some seconds, because the main network may explain it. Once it is open there, it
//! stays open until it ends in its own network.

use std::time::Duration;

use canary_core::Wall;

use super::{MainNetwork, MeasuredNetwork, OUTAGE_WAIT};
use crate::model::limits::OBSERVE_INTERVAL;
use crate::types::facts::Hold;
use crate::types::facts::networks::Origin;
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Course, IncidentState};

/// How long the main network may take to show the same problem, if it is no outage.
const OTHER_WAIT: Duration = Duration::from_secs(30);

/// If this bot `shares_outage` with others that are alone, it adds no incident of its own.
pub(super) fn findings(
    network: &MeasuredNetwork<'_>,
    shares_outage: bool,
    main: MainNetwork<'_>,
) -> Vec<Finding> {
    let now = network.assessment.now.wall;
    let mut findings = Vec::new();
    for incident in network.assessment.incidents() {
        let key = Key::of_network(incident.id);
        let previous = main.tracker.previous_of_network(&key).map(|previous| &previous.origin);
        let is_listed = main.tracker.is_open(&key);
        let is_wanted = match incident.is_open() {
            true => is_listed || !shares_outage && !main.explains(incident, network.name),
            // The tracker needs its last state.
            false => is_listed && matches!(previous, Some(Origin::Measured { .. })),
        };
        if !is_wanted {
            continue;
        }
        let explained_at = match previous {
            Some(Origin::Measured { explained_at }) => *explained_at,
            _ => (incident.opened != now).then(|| now.back(OBSERVE_INTERVAL)),
        };
        let mut state = IncidentState::clone(incident);
        state.set_network(network.name);
        let mut finding = Finding::of_network(state, Origin::Measured { explained_at });
        if !is_listed {
            finding.holds.extend(hold(incident, explained_at, now));
        }
        findings.push(finding);
    }
    findings
}

fn hold(incident: &IncidentState, explained_at: Option<Wall>, now: Wall) -> Option<Hold> {
    let wait = if incident.course == Course::Outage { OUTAGE_WAIT } else { OTHER_WAIT };
    match explained_at {
        // A host is back on its networks at slightly different times.
        Some(at) if incident.seems_over || incident.last_sign.since(at) < wait => {
            Some(Hold::MayBeRepaired)
        }
        None if now.since(incident.opened) < wait => Some(Hold::TooNew),
        Some(_) | None => None,
    }
}
