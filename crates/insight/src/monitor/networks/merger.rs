//! Adds the incidents of further networks to those of the main network.
//!
//! A host that dies fails on all its networks, and must be one incident. So an incident of a further
//! network waits some seconds for the main network to explain it. If it does not, the incident is
//! shown until it ends.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Now, Snapshot, Status, Wall};

use super::shared::SharedOutage;
use super::{Main, translate};
use crate::model::limits::EVENTS_MAX;
use crate::types::assessment::Assessment;
use crate::types::finding::wall;
use crate::types::incident::{Change, Course, Culprit, Id, IncidentEvent, IncidentState, Kind};
use crate::wording::networks as wording;
use crate::wording::verdict::worst_of;

/// How long the main network may take to show the same outage, and any other problem.
const OUTAGE_WAIT: Duration = Duration::from_secs(6);
const OTHER_WAIT: Duration = Duration::from_secs(30);

/// The state and the problems of one further network.
#[derive(Debug)]
pub struct Assessed {
    /// Its name.
    pub name: String,
    /// Its state.
    pub snapshot: Arc<Snapshot>,
    /// Its problems.
    pub report: Assessment,
}

/// Remembers which incidents of further networks are shown.
#[derive(Debug, Default)]
pub struct Merger {
    incidents: BTreeMap<Id, Followed>,
    /// For each network, the outage of the bots that are alone in it.
    shared: BTreeMap<String, SharedOutage>,
    /// For each opening of an incident about a host that is up, a network on which it answers.
    living: BTreeMap<(Id, Wall), String>,
    /// The events of all networks, with numbers of their own.
    events: VecDeque<IncidentEvent>,
    /// The number of the latest event of the main network.
    main_sequence: u64,
}

#[derive(Debug, Default)]
struct Followed {
    /// Its state in the latest opening that the main network did not explain.
    shown: Option<Arc<IncidentState>>,
    /// When the main network last explained it.
    explained_at: Option<Wall>,
}

impl Followed {
    fn may_show(&mut self, incident: &IncidentState, is_explained: bool, now: Wall) -> bool {
        if self.shown.as_ref().is_some_and(|shown| shown.opened == incident.opened) {
            return true;
        }
        let wait = if incident.course == Course::Outage { OUTAGE_WAIT } else { OTHER_WAIT };
        let has_waited = now.since(incident.opened) >= wait;
        if is_explained && (incident.is_open() || !has_waited) {
            self.explained_at = Some(now);
        }
        match self.explained_at.filter(|at| *at >= incident.opened) {
            // A host is back on its networks at slightly different times.
            Some(at) => !incident.seems_over && incident.last_sign.since(at) >= wait,
            None => has_waited,
        }
    }
}

impl Merger {
    /// Makes the report of the main network that of all networks.
    pub fn merge(&mut self, main: &mut Assessment, snapshot: &Snapshot, further: &mut [Assessed]) {
        for event in &main.events {
            if event.sequence > self.main_sequence {
                self.main_sequence = event.sequence;
                self.add_event(event.change, &event.incident, event.at);
            }
        }
        // The end of an incident keeps what was known last.
        let is_over = |one: &&Arc<IncidentState>| one.seems_over || !one.is_open();
        let over: BTreeSet<_> =
            main.incidents().filter(is_over).map(|one| (one.id, one.opened)).collect();
        self.living.retain(|opening, _| over.contains(opening));
        let mut known = BTreeSet::new();
        for one in further.iter_mut() {
            known.extend(self.follow_network(one, Main { snapshot, report: main }));
            self.find_living(main, one);
        }
        for incident in main.open.iter_mut().chain(&mut main.closed) {
            if let Some(network) = self.living.get(&(incident.id, incident.opened)) {
                let text = &mut Arc::make_mut(incident).text;
                wording::add_host_is_up(network, text, &mut main.verdict);
            }
        }
        self.incidents.retain(|id, _| known.contains(id));

        let shown = self.incidents.values().filter_map(|followed| followed.shown.clone());
        let (open, closed): (Vec<_>, Vec<_>) = shown.partition(|incident| incident.is_open());
        main.closed.extend(closed);
        main.closed.sort_by_key(|incident| Reverse(incident.closed));
        main.events = self.events.iter().cloned().collect();
        add_open(main, open);
        let faulty = further.iter().find(|one| main.is_green && !one.report.is_green);
        if let Some(Assessed { name, report, .. }) = faulty {
            main.is_green = false;
            main.verdict = wording::without_incident(name, &report.open, &report.coverage);
        }
    }

    /// Returns the ids of all incidents of a network.
    fn follow_network(&mut self, further: &mut Assessed, main: Main<'_>) -> BTreeSet<Id> {
        let Assessed { name, snapshot, report } = further;
        let outage = self.shared.entry(name.clone()).or_default();
        let shared = outage.update(name, main.snapshot, snapshot, report).cloned();
        let hides_own = outage.hides_own;
        let mut known = BTreeSet::new();
        if let Some(shared) = shared {
            if shared.is_open() {
                report.verdict = worst_of(&shared, 0);
            }
            let is_explained = main.explains(&shared, translate(shared.id, name));
            self.follow(&shared, name, is_explained, report.now);
            known.insert(shared.id);
        }
        // A closed incident that came back is listed twice.
        for incident in report.incidents().filter(|incident| known.insert(incident.id)) {
            let is_explained = hides_own || main.explains(incident, translate(incident.id, name));
            self.follow(incident, name, is_explained, report.now);
        }
        known
    }

    /// Notes the hosts that the main network has lost, and that have answered on a further one since.
    fn find_living(&mut self, main: &Assessment, Assessed { name, snapshot, .. }: &Assessed) {
        for incident in main.open.iter().filter(|incident| !incident.seems_over) {
            let (Kind::NodeUnreachable, None, Culprit::Node(node)) =
                (incident.kind, incident.subkind, &incident.culprit)
            else {
                continue;
            };
            let Some(alive) = snapshot.member(node).filter(|of| of.status == Status::Alive) else {
                continue;
            };
            // A host that boots is back on its networks at slightly different times.
            let since = incident.since.max(wall(alive.since, main.now));
            if wall(alive.evidence_at, main.now).since(since) > OUTAGE_WAIT {
                self.living.insert((incident.id, incident.opened), name.clone());
            }
        }
    }

    fn follow(&mut self, incident: &IncidentState, network: &str, is_explained: bool, now: Now) {
        let followed = self.incidents.entry(incident.id).or_default();
        let may_show = followed.may_show(incident, is_explained, now.wall);
        let mut state = match followed.shown.as_deref() {
            _ if may_show => incident.clone(),
            // It ended and came back between two observations.
            Some(former) if former.is_open() => {
                IncidentState { closed: Some(former.last_sign), ..former.clone() }
            }
            _ => return,
        };
        state.network = Some(network.to_owned());
        wording::add_to_headline(network, &mut state);
        let state = Arc::new(state);
        let before = followed.shown.replace(Arc::clone(&state));
        let is_new = before.as_ref().is_none_or(|before| before.opened != state.opened);
        let before = before.filter(|_| !is_new);
        if is_new {
            let open = IncidentState { closed: None, ..IncidentState::clone(&state) };
            self.add_event(Change::Opened, &Arc::new(open), now.wall);
        }
        if !state.is_open() && before.as_ref().is_none_or(|before| before.is_open()) {
            self.add_event(Change::Closed, &state, now.wall);
        } else if before.is_some_and(|of| (of.kind, of.severity) != (state.kind, state.severity)) {
            self.add_event(Change::Changed, &state, now.wall);
        }
    }

    fn add_event(&mut self, change: Change, incident: &Arc<IncidentState>, at: Wall) {
        let sequence = self.events.back().map_or(1, |last| last.sequence + 1);
        if self.events.len() >= EVENTS_MAX {
            self.events.pop_front();
        }
        self.events.push_back(IncidentEvent { sequence, at, change, incident: incident.clone() });
    }
}

/// Adds open incidents, and lets the verdict name the worst of all.
fn add_open(main: &mut Assessment, further: Vec<Arc<IncidentState>>) {
    if further.is_empty() {
        return;
    }
    main.open.extend(further);
    main.open.sort_by_key(|incident| (incident.silence.is_some(), Reverse(incident.severity)));
    let first = &main.open[0];
    main.is_green = false;
    main.verdict = worst_of(first, main.open.len() - 1);
    main.quoted = Some(first.id);
    main.silence.clone_from(&first.silence);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::incident::{Confidence, IncidentText, Pairs, Severity};

    fn at(second: u64) -> Wall {
        Wall::from_unix_millis(1_000_000 + 1_000 * second)
    }

    /// The first second at which an outage is shown. It opens at second 0.
    fn shown_at(ends: u64, explained: std::ops::Range<u64>) -> Option<u64> {
        let mut followed = Followed::default();
        (0..100).find(|second| {
            let incident = IncidentState {
                id: Id(1),
                kind: Kind::NodeUnreachable,
                subkind: None,
                culprit: Culprit::unknown(),
                since: at(0),
                last_sign: at(ends.min(*second)),
                course: Course::Outage,
                outages: Vec::new(),
                opened: at(0),
                closed: (*second > ends).then(|| at(ends)),
                seems_over: false,
                is_replaced: false,
                severity: Severity::Critical,
                confidence: Confidence::High,
                pairs: Pairs::default(),
                way: None,
                checks: Vec::new(),
                reopened: 0,
                silence: None,
                network: None,
                text: IncidentText::default(),
            };
            followed.may_show(&incident, explained.contains(second), at(*second))
        })
    }

    #[test]
    fn an_outage_is_shown_unless_the_main_network_explains_all_of_it() {
        assert_eq!(shown_at(99, 0..0), Some(6), "only this network fails");
        assert_eq!(shown_at(2, 0..0), Some(6), "the same for a moment");
        assert_eq!(shown_at(99, 4..100), None, "the main network notices a dead host later");
        assert_eq!(shown_at(44, 0..41), None, "the host is back on this network a little later");
        assert_eq!(shown_at(99, 0..41), Some(46), "the host is back without this network");
        assert_eq!(shown_at(2, 3..9), None, "a short outage of the host");
    }
}
