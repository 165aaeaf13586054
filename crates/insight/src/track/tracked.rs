//! The life of one finding: it waits, becomes an incident, and changes.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Now, Time, Wall};

use super::same_fault::FaultFacts;
use crate::model::Layer;
use crate::model::impact::REPEATS_MIN;
use crate::model::limits::{
    CLOSE_AFTER, CLOSE_AFTER_MAX, GAP, LASTS_MIN, RECOVERY_TIME, REOPENED_WITHIN,
    REPAIR_KNOWN_WITHIN, UNSETTLED_FACTOR,
};
use crate::types::assessment::WaitingFinding;
use crate::types::clock::{ClockStep, later, wall};
use crate::types::facts::networks::NetworkIncident;
use crate::types::facts::service_check::{CheckLocation, CheckProblem};
use crate::types::facts::{Hold, Statement};
use crate::types::finding::Finding;
use crate::types::incident::{
    Change, Course, Cut, Impairment, IncidentState, Kind, PathSymptom, Severity,
};
use crate::wording;

/// The length of a brief outage. Between hosts that probe each other, it would have an incident.
const BRIEF: Range<Duration> = Duration::from_secs(10)..RECOVERY_TIME;

/// A finding, and its incident once that is open.
#[derive(Debug)]
pub(super) struct TrackedFinding {
    pub(super) finding: Finding,
    pub(super) incident: Option<Arc<IncidentState>>,
    /// The latest state with the largest extent. The incident is remembered in this state.
    pub(super) worst: Option<Arc<IncidentState>>,
    /// When its checks last failed from every node.
    everywhere_at: Option<Time>,
    /// When the fault began.
    pub(super) since: Wall,
    /// When it was found for the first time.
    pub(super) found_at: Time,
    /// When it was found for the last time.
    pub(super) seen_at: Time,
    /// Whether it has shown lost hosts at some time. At a repair, old rows give it another kind.
    pub(super) has_lost_hosts: bool,
    /// See [`IncidentState`].
    last_sign: Wall,
    /// Since when it has blamed the same culprit.
    same_since: Time,
    returns: Returns,
    /// Set while the findings have another kind or culprit than the incident.
    change: Option<PendingChange>,
}

/// How an incident has come back after it was over.
#[derive(Clone, Debug, Default)]
pub(super) struct Returns {
    /// How often it was closed, and opened again.
    pub(super) reopened: u32,
    /// The longest pause after which it came back. Very long ones do not count.
    pub(super) pause_max: Duration,
    /// See [`IncidentState`].
    pub(super) outages: Vec<Range<Wall>>,
}

#[derive(Clone, Copy, Debug)]
struct PendingChange {
    kind: Kind,
    since: Time,
}

/// How bad an incident is. The fields are in the order of their importance.
#[derive(PartialEq, PartialOrd)]
struct Extent {
    severity: Severity,
    /// The lossy part is found late, and people need it most.
    has_lossy_part: bool,
    pairs: usize,
    checks: usize,
}

impl Extent {
    fn new(incident: &IncidentState) -> Self {
        let IncidentState { severity, pairs, checks, .. } = incident;
        let has_lossy_part = incident.lossy_part.is_some();
        Self { severity: *severity, has_lossy_part, pairs: pairs.explained, checks: checks.len() }
    }
}

impl IncidentState {
    /// Until when its fault may have lasted. Its record and its alert end with this time.
    pub fn lasts_until(&self, now: Wall) -> Wall {
        later(self.last_sign, REPAIR_KNOWN_WITHIN).min(now)
    }
}

/// Whether checks are failing from every node that runs them.
fn fails_everywhere(finding: &Finding) -> bool {
    let Statement::Check(CheckProblem::Failing(checks)) = &finding.statement else { return false };
    checks.scope == CheckLocation::Service
}

/// Whether it is certain that some hosts cannot be reached.
fn shows_lost_hosts(finding: &Finding) -> bool {
    finding.network().is_none()
        && finding.has_no_hold()
        && matches!(finding.kind.symptom(), PathSymptom::Failing(Cut::Node | Cut::Partition))
}

fn is_brief(outage: &Range<Wall>) -> bool {
    BRIEF.contains(&outage.end.since(outage.start))
}

impl TrackedFinding {
    pub(super) fn new(finding: Finding, since: Wall, returns: Returns, now: Time) -> Self {
        Self {
            finding,
            incident: None,
            worst: None,
            everywhere_at: None,
            since,
            found_at: now,
            seen_at: now,
            has_lost_hosts: false,
            last_sign: since,
            same_since: now,
            returns,
            change: None,
        }
    }

    pub(super) fn follow_clock(&mut self, step: ClockStep) {
        step.apply([&mut self.since, &mut self.last_sign]);
        step.apply(self.finding.since.iter_mut().chain(&mut self.finding.last_sign));
        for outage in &mut self.returns.outages {
            step.apply([&mut outage.start, &mut outage.end]);
        }
        for incident in self.incident.iter_mut().chain(&mut self.worst) {
            let incident = Arc::make_mut(incident);
            step.apply([&mut incident.since, &mut incident.last_sign]);
            incident.outages.clone_from(&self.returns.outages);
        }
    }

    /// Takes the finding of the present observation. Returns how that changed the incident.
    pub(super) fn see(&mut self, finding: Finding, now: Now) -> Option<Change> {
        let seemed_over = self.incident.as_ref().is_some_and(|incident| incident.seems_over);
        if seemed_over {
            self.returns.pause_max = self.returns.pause_max.max(now.time.since(self.seen_at));
        }
        self.seen_at = now.time;
        self.has_lost_hosts |= shows_lost_hosts(&finding);
        // Later rows may report an earlier failure. A failure that is repaired does not change when
        // the incident began.
        self.since = finding.since.map_or(self.since, |since| since.min(self.since));
        if self.finding.culprit != finding.culprit {
            self.same_since = now.time;
        }
        self.record_times(&finding, seemed_over, now);
        if self.delays_change(&finding, now.time) {
            return None;
        }
        self.finding = finding;
        let is_due = self.has_lasted(now.time) && self.finding.has_no_hold();
        if self.incident.is_none() && !is_due {
            return None;
        }
        let incident = Arc::new(self.state(now.wall));
        if fails_everywhere(&self.finding) {
            self.everywhere_at = Some(now.time);
        }
        if self.is_worst(&incident, now.time) {
            self.worst = Some(Arc::clone(&incident));
        }
        match self.incident.replace(incident) {
            None => Some(Change::Opened),
            Some(before) if before.kind.symptom() != self.finding.kind.symptom() => {
                Some(Change::Changed)
            }
            Some(before) if before.severity != self.finding.severity => Some(Change::Changed),
            Some(_) => None,
        }
    }

    /// Whether a new state is remembered instead of the worst one so far.
    fn is_worst(&self, new: &IncidentState, now: Time) -> bool {
        let Some(worst) = &self.worst else { return true };
        // A repair mixes old failures with new successes, which says nothing about the outage.
        let is_mixed = self
            .everywhere_at
            .is_some_and(|at| at < now && now.since(at) < at.since(self.found_at));
        !new.seems_over && !is_mixed && Extent::new(worst) <= Extent::new(new)
    }

    /// Notes until when the fault has lasted, and the times of its outages.
    fn record_times(&mut self, finding: &Finding, seemed_over: bool, now: Now) {
        let is_new = self.found_at == now.time;
        let now = now.wall;
        self.last_sign = finding.last_sign.unwrap_or(now.back(REPAIR_KNOWN_WITHIN));
        let outages = &mut self.returns.outages;
        if let Some(incident) = finding.network_incident() {
            outages.clone_from(&incident.state.outages);
            return;
        }
        // The clock may have been set back.
        outages.retain(|outage| outage.start <= now && now.since(outage.end) < REOPENED_WITHIN);
        if finding.course() != Course::Outage {
            return;
        }
        let began = finding.since.unwrap_or(self.since);
        match outages.last_mut() {
            // It may have begun before a restart of this bot.
            None if is_new => outages.push(self.since..now),
            Some(latest) if began <= latest.end && (is_new || seemed_over) => {
                // Old rows make it seem to have had no pause.
                outages.push(now.back(REPAIR_KNOWN_WITHIN)..now);
            }
            Some(latest) if began <= latest.end => latest.end = now,
            None | Some(_) => outages.push(began..now),
        }
    }

    /// Its recent outages, oldest first.
    pub(super) fn outages(&self) -> &[Range<Wall>] {
        &self.returns.outages
    }

    /// Its latest outage, if that is brief.
    pub(super) fn brief_outage(&self) -> Option<&Range<Wall>> {
        self.outages().last().filter(|outage| is_brief(outage))
    }

    /// The incident at its worst, as it is remembered.
    pub(super) fn closed(&self, now: Now) -> Option<IncidentState> {
        Some(IncidentState {
            closed: Some(wall(self.seen_at, now)),
            last_sign: self.last_sign,
            outages: self.returns.outages.clone(),
            ..IncidentState::clone(self.worst.as_ref()?)
        })
    }

    /// Whether a finding with another kind or culprit than the incident is still ignored. At the
    /// beginning and the end of a fault, old and new rows are mixed. So a change must last.
    fn delays_change(&mut self, finding: &Finding, now: Time) -> bool {
        let kind = finding.kind;
        let pending = self.change.take();
        // The tracker of an additional network has waited already.
        let Some(incident) = self.incident.as_ref().filter(|one| one.network.is_none()) else {
            return false;
        };
        let has_other_culprit = finding.cause.is_some() && incident.culprit != finding.culprit;
        if incident.kind == kind && !has_other_culprit {
            return false;
        }
        let since = match pending {
            Some(change) if change.kind == kind => change.since,
            _ => now,
        };
        if now.since(since) >= finding.lasts_min.max(LASTS_MIN) * 2 {
            return false;
        }
        self.change = Some(PendingChange { kind, since });
        true
    }

    fn has_lasted(&self, now: Time) -> bool {
        let needed = self.finding.lasts_min;
        now.since(self.same_since) >= needed
            || now.since(self.found_at) >= needed * UNSETTLED_FACTOR
            || self.completes_series()
    }

    /// Whether it has returned so often that it need not last.
    fn completes_series(&self) -> bool {
        let brief = self.outages().iter().filter(|outage| is_brief(outage));
        shows_lost_hosts(&self.finding)
            && self.brief_outage().is_some()
            && brief.count() >= REPEATS_MIN
    }

    fn state(&self, now: Wall) -> IncidentState {
        let finding = &self.finding;
        if let Some(NetworkIncident { state, .. }) = finding.network_incident() {
            let opened = self.incident.as_ref().map_or(state.opened, |incident| incident.opened);
            return IncidentState { opened, ..state.clone() };
        }
        IncidentState {
            id: finding.key.id(),
            kind: finding.kind,
            culprit: finding.culprit.clone(),
            since: self.since,
            last_sign: self.last_sign,
            course: finding.course(),
            outages: self.returns.outages.clone(),
            opened: self.incident.as_ref().map_or(now, |incident| incident.opened),
            closed: None,
            seems_over: false,
            is_replaced: false,
            severity: finding.severity,
            confidence: finding.confidence,
            pairs: finding.pairs.clone(),
            way: finding.way(),
            lossy_part: finding.lossy_part().map(|found| found.part.clone()),
            routes: finding.lossy_part().map(|found| found.routes.clone()).unwrap_or_default(),
            checks: finding.checks(),
            check_hosts: finding.check_hosts(),
            impairment: finding.impairment(),
            reopened: self.returns.reopened,
            silence: None,
            network: None,
            text: wording::describe(finding, self.since, self.returns.reopened, now),
        }
    }

    /// Why it is no incident yet. `None` if it is one, or was not found `now`.
    pub(super) fn waiting(&self, now: Now) -> Option<WaitingFinding> {
        if self.incident.is_some() || self.seen_at != now.time {
            return None;
        }
        let Finding { key, kind, culprit, holds, .. } = &self.finding;
        let mut holds = holds.clone();
        if !self.has_lasted(now.time) {
            holds.push(Hold::TooNew);
        }
        holds.sort_unstable();
        holds.dedup();
        let checks_with_errors = match &self.finding.statement {
            Statement::Check(of) if of.impairment() == Some(Impairment::Errors) => of.checks(),
            _ => Vec::new(),
        };
        Some(WaitingFinding {
            checks_with_errors,
            id: key.id(),
            kind: *kind,
            culprit: culprit.clone(),
            pairs: self.finding.pairs.clone(),
            network: None,
            found_at: wall(self.found_at, now),
            last_sign: self.last_sign,
            holds,
        })
    }

    /// Marks an open incident for which there is no new evidence.
    pub(super) fn mark_seems_over(&mut self) {
        if let Some(incident) = &mut self.incident
            && !incident.seems_over
        {
            let incident = Arc::make_mut(incident);
            incident.seems_over = true;
            wording::add_seems_over(&mut incident.text);
        }
    }

    /// How long it is kept without evidence. This grows each time it comes back.
    pub(super) fn close_after(&self) -> Duration {
        let Returns { reopened, pause_max, .. } = self.returns;
        let doubled = CLOSE_AFTER * 2u32.pow(reopened.min(8));
        let time = match self.finding.layer() {
            _ if self.incident.is_none() => GAP,
            // The counts have shown the end already.
            Some(Layer::Lossy | Layer::Slow) if reopened == 0 => LASTS_MIN,
            // They may miss one episode of a fault that comes and goes.
            Some(Layer::Lossy | Layer::Slow) => doubled + pause_max * 2,
            _ => doubled,
        };
        time.min(CLOSE_AFTER_MAX)
    }

    /// The facts of its latest state.
    pub(super) fn facts(&self) -> FaultFacts<'_> {
        let mut facts = match &self.incident {
            Some(incident) => FaultFacts::from(&**incident),
            None => FaultFacts::from(&self.finding),
        };
        facts.layer = self.finding.layer();
        facts.since = self.since;
        facts.explained_max = self.worst.as_ref().map_or(0, |worst| worst.pairs.explained);
        facts
    }
}
