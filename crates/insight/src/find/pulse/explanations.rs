//! Remembers the recent incidents of the probes. Results of the pulse from their pairs and their
//! time need no other explanation.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Now, Time};

use crate::model::MODEL;
use crate::model::limits::CLOSED_MAX;
use crate::track::same_fault::{FaultFacts, Link, is_same_fault};
use crate::types::facts::pulse::Break;
use crate::types::finding::Finding;
use crate::types::incident::{Id, IncidentState, Kind};

/// Breaks that are further apart than this are no series.
pub(super) const REPEATS_WITHIN: Duration = Duration::from_secs(1800);
/// A fault may begin this long before a probe or a reading of the counters shows it.
pub(super) const UNNOTICED: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(super) struct Explanations {
    incidents: BTreeMap<Id, Explanation>,
    now: Time,
}

/// An incident of the probes, and when its fault lasted.
#[derive(Debug)]
struct Explanation {
    incident: Arc<IncidentState>,
    period: Range<Time>,
}

impl Explanations {
    pub(super) fn update(&mut self, open: Vec<Arc<IncidentState>>, now: Now) {
        self.now = now.time;
        for incident in open {
            if incident.pairs.explained == 0 || is_of_pulse(incident.kind) {
                continue;
            }
            let start = match self.incidents.get(&incident.id) {
                Some(known) => known.period.start,
                None => now.time.back(now.wall.since(incident.since) + UNNOTICED),
            };
            self.incidents.insert(incident.id, Explanation { incident, period: start..now.time });
        }
        let kept = if self.incidents.len() > CLOSED_MAX { UNNOTICED } else { REPEATS_WITHIN };
        self.incidents.retain(|_, known| now.time.since(known.period.end) < kept);
    }

    /// Until when an incident has explained the faults of a pair.
    pub(super) fn until(&self, [one, other]: [&NodeName; 2]) -> Time {
        let recent = self.incidents.values().filter(|known| {
            self.now.since(known.period.end) < MODEL.window
                && known.incident.pairs.connect(one, other)
        });
        recent.map(|known| known.period.end).max().unwrap_or_default()
    }

    /// Whether an open incident has taken over from a finding of the pulse.
    pub(super) fn replace(&self, finding: &Finding) -> bool {
        let open = self.incidents.values().filter(|known| known.period.end == self.now);
        let mut open = open.map(|known| FaultFacts::from(&*known.incident));
        is_of_pulse(finding.kind)
            && open.any(|incident| is_same_fault(Link::SeenByProbes, finding.into(), incident))
    }

    /// The incidents that include most pairs of a break, at its time.
    pub(super) fn incidents_of(&self, found: &Break) -> impl Iterator<Item = Id> {
        self.incidents.values().filter(|known| known.includes(found)).map(|known| known.incident.id)
    }
}

impl Explanation {
    fn includes(&self, found: &Break) -> bool {
        let included =
            found.pairs.iter().filter(|[one, other]| self.incident.pairs.connect(one, other));
        self.period.contains(&found.time)
            && included.count() as f64 >= MODEL.most * found.pairs.len() as f64
    }
}

fn is_of_pulse(kind: Kind) -> bool {
    use Kind::{BeatsLost, ConnectionsCut, MachinePaused, ShortBreaks, TransfersSlow};
    matches!(
        kind,
        ShortBreaks(_) | ConnectionsCut(_) | MachinePaused(_) | BeatsLost(_) | TransfersSlow(_)
    )
}
