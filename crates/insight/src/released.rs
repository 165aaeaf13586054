//! The frozen types that the library exports, and their conversion from and to the inner ones.
//!
//! Programs have literals and patterns of these structs, so no field may be added. Their methods
//! convert, and call the inner types.

pub mod sentences;

use std::sync::Arc;
use std::time::Duration;

use canary_core::{Now, Snapshot, Wall};

use crate::conclude::silences::{Silence, SilenceMarker};
use crate::types::assessment::Assessment;
use crate::types::facts::coverage::{Coverage, Sight};
use crate::types::incident::{
    Change, Confidence, Culprit, Id, IncidentEvent, IncidentState, IncidentText, Kind, Pairs,
    Severity, Subkind, SummaryParts,
};
use crate::wording;

/// The problems that one observation found.
#[derive(Clone, Debug)]
pub struct Report {
    /// When the snapshot was made.
    pub now: Now,
    /// The state of the mesh in one sentence.
    pub verdict: String,
    /// Whether all nodes reach each other: every pair was measured in its latest turns and works,
    /// every target has admitted this bot, and there is no other problem.
    pub is_green: bool,
    /// Open incidents, the most severe first.
    pub open: Vec<Arc<Incident>>,
    /// Closed incidents, newest first.
    pub closed: Vec<Arc<Incident>>,
    /// Changes of incidents, oldest first.
    pub events: Vec<Event>,
    /// How much of the mesh this bot sees.
    pub sight: Sight,
    /// How many pairs are measured, and why others are not.
    pub coverage: Coverage,
}

impl Report {
    /// A green report that should have been replaced long ago. Its pairs count as not measured.
    #[must_use]
    pub fn outdated(&self, age: Duration) -> Self {
        Self::from_assessment(&self.to_assessment().outdated(age))
    }

    pub(crate) fn from_assessment(assessment: &Assessment) -> Self {
        Self {
            now: assessment.now,
            verdict: assessment.verdict.clone(),
            is_green: assessment.is_green,
            open: assessment.open.iter().map(|state| Incident::from_state(state)).collect(),
            closed: assessment.closed.iter().map(|state| Incident::from_state(state)).collect(),
            events: assessment.events.iter().map(Event::from_inner).collect(),
            sight: assessment.sight,
            coverage: assessment.coverage,
        }
    }

    pub(crate) fn to_assessment(&self) -> Assessment {
        let mut open: Vec<_> = self.open.iter().map(|incident| incident.to_state()).collect();
        for state in &mut open {
            Arc::make_mut(state).last_sign = self.now.wall;
        }
        Assessment {
            now: self.now,
            verdict: self.verdict.clone(),
            quoted: None,
            silence: None,
            is_green: self.is_green,
            open,
            closed: self.closed.iter().map(|incident| incident.to_state()).collect(),
            waiting: Vec::new(),
            dependent_checks: Vec::new(),
            reach: Arc::default(),
            network: None,
            networks: Vec::new(),
            events: self.events.iter().map(Event::to_inner).collect(),
            sight: self.sight,
            coverage: self.coverage,
        }
    }
}

/// A problem that exists, or that existed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incident {
    /// Identifies the culprit and its problem. All bots compute the same id, and it stays the same
    /// if the incident comes back.
    pub id: Id,
    /// The kind of problem.
    pub kind: Kind,
    /// The exact problem; `None` if the kind is specific enough.
    pub subkind: Option<Subkind>,
    /// The node, path or address to blame.
    pub culprit: Culprit,
    /// When the network broke: the time of the first bad attempt, not when this bot noticed it.
    pub since: Wall,
    /// When this bot opened the incident.
    pub opened: Wall,
    /// When there was evidence for it for the last time; `None` while it is open.
    pub closed: Option<Wall>,
    /// Whether it was closed although its pairs still fail, because another incident explains them.
    pub is_replaced: bool,
    /// The severity.
    pub severity: Severity,
    /// How sure the model is.
    pub confidence: Confidence,
    /// Which pairs it explains.
    pub pairs: Pairs,
    /// The evidence for it, one sentence each.
    pub evidence: Vec<String>,
    /// A summary in one sentence.
    pub summary: String,
    /// The last part of the summary: more about the cause, and what to do.
    pub advice: String,
    /// How often it came back.
    pub reopened: u32,
}

impl Incident {
    /// The name of its kind, as in metrics and APIs.
    pub fn kind_name(&self) -> &'static str {
        self.kind.name_with(self.subkind)
    }

    /// Whether the incident is open.
    pub fn is_open(&self) -> bool {
        self.closed.is_none()
    }

    /// The reason, the author and the end of the silence that covers it, if there is one.
    pub fn planned(&self) -> Option<&str> {
        sentences::silence(&self.evidence)
    }

    fn from_state(state: &IncidentState) -> Arc<Self> {
        Arc::new(Self {
            id: state.id,
            kind: state.kind,
            subkind: state.subkind,
            culprit: state.culprit.clone(),
            since: state.since,
            opened: state.opened,
            closed: state.closed,
            is_replaced: state.is_replaced,
            severity: state.severity,
            confidence: state.confidence,
            pairs: state.pairs.clone(),
            evidence: state.text.evidence.clone(),
            summary: state.text.summary.clone(),
            advice: state.text.advice.clone(),
            reopened: state.reopened,
        })
    }

    fn to_state(&self) -> Arc<IncidentState> {
        Arc::new(IncidentState {
            network: None,
            id: self.id,
            kind: self.kind,
            subkind: self.subkind,
            culprit: self.culprit.clone(),
            since: self.since,
            opened: self.opened,
            // The released planner sends each alert at once, and needs none of these three.
            last_sign: self.closed.unwrap_or(self.opened),
            course: crate::Course::Setup,
            outages: Vec::new(),
            closed: self.closed,
            seems_over: sentences::seems_over(&self.advice),
            is_replaced: self.is_replaced,
            lossy_part: None,
            routes: Vec::new(),
            check_hosts: Vec::new(),
            impairment: None,
            severity: self.severity,
            confidence: self.confidence,
            pairs: self.pairs.clone(),
            // No released method needs the direction.
            way: None,
            checks: sentences::checks(self.subkind, &self.evidence),
            reopened: self.reopened,
            silence: self.planned().map(str::to_owned),
            text: IncidentText {
                summary: self.summary.clone(),
                advice: self.advice.clone(),
                evidence: self.evidence.clone(),
                // No released method makes a headline.
                parts: SummaryParts::default(),
            },
        })
    }
}

/// One change of one incident.
#[derive(Clone, Debug)]
pub struct Event {
    /// Counts up from 1 in each process.
    pub sequence: u64,
    /// When it happened.
    pub at: Wall,
    /// The change.
    pub change: Change,
    /// The incident after the change.
    pub incident: Arc<Incident>,
}

impl Event {
    fn from_inner(event: &IncidentEvent) -> Self {
        let IncidentEvent { sequence, at, change, .. } = *event;
        Self { sequence, at, change, incident: Incident::from_state(&event.incident) }
    }

    fn to_inner(&self) -> IncidentEvent {
        let Self { sequence, at, change, .. } = *self;
        IncidentEvent { sequence, at, change, incident: self.incident.to_state() }
    }
}

/// The marks of the incidents of one bot.
#[derive(Debug, Default)]
pub struct Planned(SilenceMarker);

impl Planned {
    /// Marks the open incidents that active silences cover, and those that ended as planned ones.
    pub fn mark(&mut self, report: &mut Report, silences: &[Silence], snapshot: &Snapshot) {
        let mut assessment = report.to_assessment();
        self.0.mark(&mut assessment, silences, snapshot);
        // A report has only the sentence of its verdict, and not the facts to decide it again.
        if let Some(first) = assessment.open.first() {
            if first.id != report.open[0].id {
                assessment.verdict = wording::verdict::worst_of(first, assessment.open.len() - 1);
            }
            if let Some(silence) = &first.silence {
                wording::silences::add_to_sentence(silence, &mut assessment.verdict);
            }
        }
        *report = Report::from_assessment(&assessment);
    }
}

/// The inner form of a report. Like the next two, it isn't a method, because the library would export it.
pub fn to_assessment(report: &Report) -> Assessment {
    report.to_assessment()
}

/// The inner form of an incident.
pub fn to_state(incident: &Incident) -> Arc<IncidentState> {
    incident.to_state()
}

/// The frozen form of an incident.
pub fn from_state(state: &IncidentState) -> Arc<Incident> {
    Incident::from_state(state)
}
