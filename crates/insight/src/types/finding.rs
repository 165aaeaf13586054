//! A problem at one moment. It becomes an incident once it has lasted, and nothing holds it.

mod absorb;
mod key;

use std::time::Duration;

use canary_core::{Failure, NodeName, ServiceCheck, Wall};

pub(crate) use self::absorb::{Findings, Knowledge, SourceOutput};
pub(crate) use self::key::Key;
pub use self::key::{check_outage_id, outage_id};
use super::cause::Cause;
use super::facts::links::{LossSearch, LossyPart};
use super::facts::networks::{NetworkIncident, Origin};
use super::facts::pulse::Direction;
use super::facts::reach::ReachProblem;
use super::facts::reported::Reported;
use super::facts::service_check::CheckProblem;
use super::facts::{Doubt, Hold, Remark, Statement};
use super::incident::{
    Confidence, Course, Culprit, Impairment, IncidentState, Kind, Pairs, Severity, Way,
};
use crate::model::Layer;

/// A problem that one observation found.
#[derive(Clone, Debug)]
pub(crate) struct Finding {
    pub(crate) key: Key,
    /// `None` if the present matrix does not show it.
    pub(crate) cause: Option<MatrixCause>,
    pub(crate) kind: Kind,
    pub(crate) severity: Severity,
    pub(crate) confidence: Confidence,
    /// Why the confidence is not higher.
    pub(crate) doubts: Vec<Doubt>,
    pub(crate) culprit: Culprit,
    /// When it began; `None` if that is unknown.
    pub(crate) since: Option<Wall>,
    /// When the latest measurement showed it. `None` if its end would be published at once.
    pub(crate) last_sign: Option<Wall>,
    pub(crate) pairs: Pairs,
    pub(crate) statement: Statement,
    /// Further facts, in the order in which they were added.
    pub(crate) remarks: Vec<Remark>,
    /// How long it must blame the same culprit before it becomes an incident.
    pub(crate) lasts_min: Duration,
    /// Other reasons why it must not become an incident yet.
    pub(crate) holds: Vec<Hold>,
}

/// A cause, and the layer of the matrix in which the search found it.
#[derive(Clone, Debug)]
pub(crate) struct MatrixCause {
    pub(crate) layer: Layer,
    pub(crate) cause: Cause,
}

impl Finding {
    /// A finding with the usual severity of its kind and high confidence. It opens at once.
    pub(crate) fn new(kind: Kind, culprit: Culprit, statement: Statement) -> Self {
        Self {
            key: Key::kind(kind, &culprit),
            cause: None,
            kind,
            severity: kind.severity(),
            confidence: Confidence::High,
            doubts: Vec::new(),
            culprit,
            since: None,
            last_sign: None,
            pairs: Pairs::default(),
            statement,
            remarks: Vec::new(),
            lasts_min: Duration::ZERO,
            holds: Vec::new(),
        }
    }

    /// The same for a problem that a node reports.
    pub(crate) fn reported(kind: Kind, culprit: Culprit, problem: Reported) -> Self {
        Self::new(kind, culprit, Statement::Reported(problem))
    }

    /// The finding that lists an incident of an additional network.
    pub(crate) fn of_network(state: IncidentState, origin: Origin) -> Self {
        let IncidentState { id, kind, severity, confidence, since, last_sign, .. } = state;
        let culprit = state.culprit.clone();
        Self {
            key: Key::of_network(id),
            severity,
            confidence,
            since: Some(since),
            last_sign: Some(last_sign),
            pairs: state.pairs.clone(),
            ..Self::new(
                kind,
                culprit,
                Statement::Network(Box::new(NetworkIncident { state, origin })),
            )
        }
    }

    /// The incident of an additional network that it lists.
    pub(crate) fn network_incident(&self) -> Option<&NetworkIncident> {
        match &self.statement {
            Statement::Network(incident) => Some(incident),
            _ => None,
        }
    }

    /// The additional network that it is about.
    pub(crate) fn network(&self) -> Option<&str> {
        self.network_incident()?.state.network.as_deref()
    }

    /// Keeps the finding from becoming an incident in this observation.
    pub(crate) fn hold(&mut self, reason: Hold) {
        if !self.holds.contains(&reason) {
            self.holds.push(reason);
        }
    }

    /// It still has to last for `lasts_min`, which the tracker checks.
    pub(crate) fn has_no_hold(&self) -> bool {
        self.holds.is_empty()
    }

    /// Lowers the confidence. Only the reasons for the lowest level are kept.
    pub(crate) fn doubt(&mut self, reason: Doubt) {
        let confidence_max = reason.confidence_max();
        if confidence_max < self.confidence {
            self.confidence = confidence_max;
            self.doubts.clear();
        }
        if confidence_max == self.confidence {
            self.doubts.push(reason);
        }
    }

    /// The layer of the matrix that shows it.
    pub(crate) fn layer(&self) -> Option<Layer> {
        self.cause.as_ref().map(|found| found.layer)
    }

    /// Whether the matrix shows that its pairs fail each time.
    pub(crate) fn is_outage(&self) -> bool {
        self.layer() == Some(Layer::Failing)
    }

    /// Whether it's about checks that no node runs.
    pub(crate) fn is_unassigned_check(&self) -> bool {
        matches!(self.statement, Statement::Check(CheckProblem::Unassigned { .. }))
    }

    /// How it goes on and ends.
    pub(crate) fn course(&self) -> Course {
        match &self.statement {
            Statement::Pairs(pairs) if pairs.layer == Layer::Failing => Course::Outage,
            Statement::Pattern(_) => Course::Outage,
            Statement::Network(incident) => incident.state.course,
            Statement::Check(CheckProblem::Failing(checks)) if checks.at_times.is_none() => {
                Course::Outage
            }
            Statement::Pairs(_)
            | Statement::Check(CheckProblem::Failing(_) | CheckProblem::Impaired(_))
            | Statement::Reach(ReachProblem::Excess(_))
            | Statement::RepeatedBreaks(_)
            | Statement::LastingPulse(_)
            | Statement::Reported(Reported::LateResults | Reported::UnresolvedNames { .. }) => {
                Course::Impairment
            }
            Statement::Check(_)
            | Statement::Reach(_)
            | Statement::Reported(_)
            | Statement::MissingBots(_) => Course::Setup,
        }
    }

    /// How most of its pairs fail.
    pub(crate) fn failure(&self) -> Option<Failure> {
        match &self.statement {
            Statement::Pairs(pairs) => pairs.summary.main_failure(),
            _ => None,
        }
    }

    /// The one direction in which packets are lost or late, if that is known.
    pub(crate) fn way(&self) -> Option<Way> {
        match &self.statement {
            Statement::Pairs(pairs) if matches!(self.kind, Kind::SomeConnectionsFail(_)) => {
                pairs.impacted
            }
            // Connections fail whichever direction loses their packets.
            Statement::Pairs(_) if !self.kind.is_plain() => None,
            Statement::Pairs(_) if self.kind == Kind::ObserverUnreliable => None,
            Statement::Pairs(pairs) => pairs.lost.or(pairs.delay.map(|delay| delay.way)),
            Statement::LastingPulse(fault) => match fault.direction {
                Direction::From => Some(Way::From),
                Direction::To => Some(Way::To),
                Direction::Both => None,
            },
            _ => None,
        }
    }

    /// The link or router that loses its packets, if that is known.
    pub(crate) fn lossy_part(&self) -> Option<&LossyPart> {
        self.remarks.iter().find_map(|remark| match remark {
            Remark::LossSearch(LossSearch::Found(found)) => Some(found),
            _ => None,
        })
    }

    /// The hosts for which its checks fail or are impaired.
    pub(crate) fn check_hosts(&self) -> Vec<NodeName> {
        match &self.statement {
            Statement::Check(problem) => problem.hosts(),
            _ => Vec::new(),
        }
    }

    /// How its services are bad, if they work.
    pub(crate) fn impairment(&self) -> Option<Impairment> {
        match &self.statement {
            Statement::Check(problem) => problem.impairment(),
            _ => None,
        }
    }

    /// The failing checks that it is about.
    pub(crate) fn checks(&self) -> Vec<ServiceCheck> {
        match &self.statement {
            Statement::Check(problem) => problem.checks(),
            _ => Vec::new(),
        }
    }
}
