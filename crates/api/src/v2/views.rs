//! Converts the state of a bot to the shapes that several handlers send.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::reach::Need;
use canary_core::{
    CheckedBy, EventKind, Failure, FailureDetail, MemberView, NodeName, Outcome, ServiceCheck,
    Snapshot, Status, Unmeasured, Wall,
};
use canary_insight::reach::ReachState;
use canary_insight::setup::{self, ProblemKind};
use canary_insight::{
    Assessment, Change, Course, Culprit as Blamed, Group as Nodes, Impairment, Kind, NetworkState,
    Severity, Subkind, SummaryParts, declared, format,
};
#[cfg(test)]
use utoipa::IntoResponses;

#[cfg(test)]
use super::Problem;
use crate::HistoryState;
pub(crate) use crate::json::time;
use crate::json::{
    AffectedServices, CheckCounts, Coverage, Culprit, Declaration, Declared, Event, ExplainedPairs,
    Gap, Gone, Group, Incident, IncidentCounts, IncidentParts, LossyPart, Measured, Network,
    NodeCounts, OrNewer, PairCounts, RouteLoss, RuleState, RulesState, SetupProblem, Verdict,
    WaitingFinding,
};
use crate::pair_matrix::{Cell, MeasuredTime};

/// How long nodes that left are listed beside the verdict, and the maximum number of them. A day is
/// long enough for questions on the next morning.
const GONE_FOR: Duration = Duration::from_secs(24 * 3600);
const GONE_MAX: usize = 16;

/// The word for a service that works now, and has an open incident.
pub(super) fn impairment(
    check: &ServiceCheck,
    by: &CheckedBy,
    report: &Assessment,
) -> Option<&'static str> {
    let works = !by.results.is_empty() && by.results.iter().all(|(_, of)| !of.state.is_failed());
    let open = report
        .open
        .iter()
        .filter(|of| works && of.course == Course::Impairment && of.checks.contains(check));
    // A service that fails at times has the incident of an outage.
    open.map(|of| of.impairment.unwrap_or(Impairment::Errors)).min().map(Impairment::state)
}

impl CheckCounts {
    fn of(checks: &BTreeMap<ServiceCheck, CheckedBy>, report: &Assessment) -> Option<Self> {
        let mut counts = Self::default();
        for (check, by) in checks {
            if let Some(word) = impairment(check, by, report) {
                *counts.impaired.entry(word.to_owned()).or_default() += 1;
            }
            let fails = by.results.iter().any(|(_, result)| result.state.is_failed());
            match by.results.is_empty() {
                true => counts.not_measured += 1,
                false if fails => counts.failed += 1,
                false => counts.ok += 1,
            }
        }
        (!checks.is_empty()).then_some(counts)
    }
}

impl Gone {
    fn all(snapshot: &Snapshot) -> Vec<Self> {
        let now = snapshot.now;
        let mut left: Vec<_> = snapshot
            .nodes()
            .filter(|node| node.status == Status::Left && now.time.since(node.since) <= GONE_FOR)
            .collect();
        left.sort_by(|a, b| b.since.cmp(&a.since).then(a.record.name.cmp(&b.record.name)));
        let gone = |node: &MemberView| Self {
            name: node.record.name.to_string(),
            at: time(now.wall.back(now.time.since(node.since))),
        };
        left.into_iter().take(GONE_MAX).map(gone).collect()
    }
}

impl Coverage {
    fn of(coverage: &canary_insight::Coverage) -> Self {
        Self {
            expected_nodes: coverage.nodes,
            expected_pairs: coverage.pairs(),
            measured_pairs: coverage.ok + coverage.failed,
            not_measured: Unmeasured::ALL
                .into_iter()
                .map(|why| (why.as_str().to_owned(), coverage.unmeasured(why)))
                .collect(),
            summary: coverage.summary(),
        }
    }
}

impl RulesState {
    pub(super) fn of(reach: &ReachState) -> Self {
        let rules = reach.rules.iter().map(|state| RuleState {
            kind: state.rule.kind().as_str().to_owned(),
            rule: state.rule.to_string(),
            pairs: state.pairs,
            holding: state.holding,
            broken: state.broken,
            not_measured: state.not_measured(),
            untestable: state.untestable,
        });
        Self { rules: rules.collect(), problems: reach.problems.clone() }
    }
}

impl SetupProblem {
    fn all(snapshot: &Snapshot) -> Vec<Self> {
        let mut problems = setup::problems(snapshot);
        // The problems of the rules have this one.
        problems.retain(|problem| problem.kind != ProblemKind::OtherRules);
        let shape = |problem: &setup::SetupProblem| Self {
            kind: problem.kind.as_str().to_owned(),
            summary: problem.summary(),
            nodes: problem.nodes.len(),
        };
        problems.iter().map(shape).collect()
    }
}

impl Declared {
    fn of(all: &[declared::Declared]) -> Option<Self> {
        let mut counted = Self::default();
        for one in all {
            let mut shape = Declaration {
                kind: one.kind.to_owned(),
                name: one.name.clone(),
                summary: None,
                is_by_design: false,
            };
            match &one.state {
                declared::State::Measured => counted.measured += 1,
                declared::State::Failing => counted.failing.push(shape),
                declared::State::NotTested(gap) => {
                    shape.summary = Some(one.summary(gap));
                    shape.is_by_design = !gap.can_be_closed();
                    counted.not_tested.push(shape);
                }
            }
        }
        (!all.is_empty()).then_some(counted)
    }
}

impl Verdict {
    pub(crate) fn of(report: &Assessment, snapshot: &Snapshot) -> Self {
        let checks = snapshot.checks();
        let count = |severity: Severity| {
            report.open.iter().filter(|incident| incident.severity == severity).count()
        };
        let (critical, warning) = (count(Severity::Critical), count(Severity::Warning));
        Self {
            verdict: report.verdict.clone(),
            healthy: critical == 0,
            green: Some(report.is_green),
            severity: report
                .open
                .iter()
                .map(|incident| incident.severity)
                .max()
                .map(|worst| worst.as_str().to_owned()),
            as_of: time(report.now.wall),
            node: snapshot.me.name.as_str().to_owned(),
            isolated: snapshot.isolated,
            nodes: NodeCounts { known: report.sight.nodes, visible: report.sight.visible },
            pairs: PairCounts {
                ok: report.sight.ok,
                failed: report.sight.failed,
                unknown: report.sight.unknown,
            },
            coverage: Some(Coverage::of(&report.coverage)),
            incidents: IncidentCounts { critical, warning },
            left: Some(Gone::all(snapshot)),
            history_problem: None,
            checks: CheckCounts::of(&checks, report),
            reach: Some(&*report.reach)
                .filter(|reach| **reach != ReachState::default())
                .map(RulesState::of),
            setup_problems: Some(SetupProblem::all(snapshot))
                .filter(|all| !all.is_empty() && report.network.is_none()),
            declared: Declared::of(&declared::all(report, &checks, snapshot)),
            network: report.network.clone(),
            networks: report.networks.iter().cloned().map(Network::of).collect(),
            quoted_incident: report.quoted.map(|id| id.to_string()),
            quoted_silence: report.silence.clone(),
        }
    }

    /// Adds the state of the history.
    pub(super) fn with_history(self, history: HistoryState) -> Self {
        Self { history_problem: history.trouble, ..self }
    }
}

impl Network {
    fn of(NetworkState { name, prefix, address, is_green, summary, .. }: NetworkState) -> Self {
        Self { name, prefix, address, green: is_green, summary }
    }
}

impl Gap {
    pub(super) fn of(period: &std::ops::Range<Wall>) -> Self {
        Self { from: time(period.start), to: time(period.end) }
    }
}

/// How any request may be refused.
#[cfg(test)]
#[derive(IntoResponses)]
#[expect(dead_code, reason = "it is read by the document alone")]
pub(crate) enum Refusals {
    /// A parameter is unknown or invalid.
    #[response(status = 400, content_type = "application/problem+json")]
    Parameter(Problem),
    /// The token is missing or wrong.
    #[response(status = 401, content_type = "application/problem+json")]
    Token(Problem),
    /// This path cannot respond with a type that the `Accept` header allows.
    #[response(status = 406, content_type = "application/problem+json")]
    Accept(Problem),
    /// There were too many failed authentications, or too many questions about the past at once.
    #[response(status = 429, content_type = "application/problem+json")]
    Often(Problem),
}

impl Event {
    fn new(sequence: u64, at: Wall, kind: &str) -> Self {
        Self { sequence, at: time(at), kind: kind.to_owned(), ..Self::default() }
    }

    /// Converts an event of the mesh.
    pub(crate) fn of_mesh(sequence: u64, event: &canary_core::Event) -> Self {
        let base = |kind| Self::new(sequence, event.wall, kind);
        let node =
            |kind, name: &NodeName| Self { node: Some(name.as_str().to_owned()), ..base(kind) };
        let text = |kind, text: String| Self { text: Some(text), ..base(kind) };
        match &event.kind {
            EventKind::Joined(name) => node("node_joined", name),
            EventKind::Restarted(name) => node("node_restarted", name),
            EventKind::Suspected(name) => node("node_suspected", name),
            EventKind::Died(name) => node("node_died", name),
            EventKind::Revived(name) => node("node_revived", name),
            EventKind::Left(name) => node("node_left", name),
            EventKind::Missing(name) => Self {
                text: Some("the mesh expects it, and it is dead".to_owned()),
                ..node("node_missing", name)
            },
            EventKind::Removed(name, why) => {
                Self { text: Some(why.to_string()), ..node("node_removed", name) }
            }
            EventKind::Forgotten(name) => node("node_forgotten", name),
            EventKind::PathFailed(name, failure) => {
                let text = Some("an attempt of this bot failed".to_owned());
                Self { failure: Some(word(*failure)), text, ..node("path_failed", name) }
            }
            EventKind::PathRecovered(name) => Self {
                text: Some("an attempt of this bot succeeded".to_owned()),
                ..node("path_recovered", name)
            },
            EventKind::Stalled(lasted) => text(
                "bot_stalled",
                format!("the loop of this bot did not run for {}", format::seconds(*lasted)),
            ),
            EventKind::Isolated => base("bot_isolated"),
            EventKind::Heard => base("bot_heard"),
            EventKind::NameConflict(target) => {
                text("name_conflict", format!("another living node has this name, at {target}"))
            }
            EventKind::NameRegained => base("name_regained"),
            EventKind::NotLetIn(why) => text("join_refused", why.clone()),
        }
    }

    /// Converts a change of an incident.
    pub(crate) fn of_incident(sequence: u64, event: &canary_insight::IncidentEvent) -> Self {
        let kind = match event.change {
            Change::Opened => "incident_opened",
            Change::Changed => "incident_changed",
            Change::Closed => "incident_closed",
        };
        Self {
            incident: Some(Box::new(Incident::of(&event.incident))),
            ..Self::new(sequence, event.at, kind)
        }
    }

    /// Adds the node that the event is about.
    pub(super) fn of_node(mut self, node: &NodeName) -> Self {
        self.node = Some(node.as_str().to_owned());
        self
    }

    /// Creates a mark.
    pub(crate) fn mark(sequence: u64, at: Wall, text: String) -> Self {
        Self { text: Some(text), ..Self::new(sequence, at, "mark") }
    }
}

impl Incident {
    pub(crate) fn of(incident: &canary_insight::IncidentState) -> Self {
        let network = incident.network.clone();
        // Clients would take them for pairs of the main network.
        let none = canary_insight::Pairs::default();
        let pairs = if network.is_some() { &none } else { &incident.pairs };
        let mut shape = Self {
            id: incident.id.to_string(),
            kind: incident.kind_name().to_owned(),
            subkind: incident
                .subkind
                .filter(|subkind| !Subkind::KINDS.contains(subkind))
                .map(|subkind| subkind.as_str().to_owned()),
            severity: incident.severity.as_str().to_owned(),
            confidence: incident.confidence.as_str().to_owned(),
            state: if incident.is_open() { "open" } else { "closed" }.to_owned(),
            since: time(incident.since),
            opened_at: time(incident.opened),
            closed_at: incident.closed.map(time),
            culprit: OrNewer::Known(Culprit::of(&incident.culprit)),
            pairs: ExplainedPairs {
                sources: names(&pairs.sources),
                targets: names(&pairs.targets),
                both_ways: pairs.both_ways,
                explained: pairs.explained,
                contradicting: pairs.contradicting,
            },
            evidence: incident.text.evidence.clone(),
            headline: String::new(),
            summary: incident.text.summary.clone(),
            advice: incident.text.advice.clone(),
            reopened: incident.reopened,
            planned: incident.silence.clone(),
            network,
            parts: Some(IncidentParts::new(&incident.text.parts)),
            services: (!incident.checks.is_empty()).then(|| AffectedServices {
                checks: incident.checks.iter().map(ToString::to_string).collect(),
                nodes: names(&incident.check_hosts),
            }),
            lossy_part: incident.lossy_part.as_ref().map(|part| LossyPart {
                kind: part.kind().to_owned(),
                addresses: part.addresses().iter().map(ToString::to_string).collect(),
                routes: incident.routes.iter().map(RouteLoss::of).collect(),
            }),
        };
        shape.write_headline(false);
        shape
    }

    /// `None` for the kinds that are subkinds in the library, and for those of newer releases.
    pub(crate) fn known_kind(&self) -> Option<Kind> {
        Kind::all().find(|kind| kind.as_str() == self.kind)
    }

    pub(super) fn is_critical(&self) -> bool {
        self.severity == Severity::Critical.as_str()
    }
}

impl RouteLoss {
    fn of(route: &canary_insight::links::RouteLoss) -> Self {
        Self {
            source: route.ends[0].to_string(),
            target: route.ends[1].to_string(),
            hops: route.hops.iter().map(|hop| hop.map(|address| address.to_string())).collect(),
            passes: route.passes,
            sent: route.sent,
            lost: route.lost,
        }
    }
}

impl IncidentParts {
    fn new(parts: &SummaryParts) -> Self {
        Self {
            loss: parts.loss.clone(),
            latency: parts.latency.clone(),
            sides: parts.sides.clone(),
            side_may_be_down: parts.side_may_be_down,
            service_fault: parts.impairment.map(|impairment| impairment.as_str().to_owned()),
            found: parts.found.clone(),
            summary_without_silence: parts.summary_without_silence.clone(),
            breaks: parts.breaks.iter().copied().map(time).collect(),
        }
    }
}

impl WaitingFinding {
    pub(super) fn new(finding: &canary_insight::WaitingFinding) -> Self {
        Self {
            id: finding.id.to_string(),
            kind: finding.kind_name().to_owned(),
            culprit: OrNewer::Known(Culprit::of(&finding.culprit)),
            found_at: time(finding.found_at),
            reasons: finding.holds.iter().map(|hold| hold.as_str().to_owned()).collect(),
            summary: finding.summary(),
        }
    }
}

impl Culprit {
    fn of(culprit: &Blamed) -> Self {
        match culprit {
            Blamed::Node(node) => Self::Node { node: node.as_str().to_owned() },
            Blamed::Nodes(nodes) => Self::Nodes { group: Group::of(nodes) },
            Blamed::Path { source, target, both_ways } => Self::Path {
                source: source.as_str().to_owned(),
                target: target.as_str().to_owned(),
                both_ways: *both_ways,
            },
            Blamed::Groups { from, to, both_ways } => {
                Self::Groups { from: Group::of(from), to: Group::of(to), both_ways: *both_ways }
            }
            Blamed::Target(target) => Self::Target { target: target.clone() },
        }
    }
}

impl Group {
    fn of(group: &Nodes) -> Self {
        Self { label: group.label.clone(), is_rest: group.is_rest, nodes: names(&group.nodes) }
    }
}

pub(super) fn names(names: &[NodeName]) -> Vec<String> {
    names.iter().map(|name| name.as_str().to_owned()).collect()
}

impl Measured {
    pub(super) fn of(cell: &Cell) -> Self {
        let seconds = |time: Option<MeasuredTime>| time.map(|time| time.duration().as_secs_f64());
        Self {
            state: cell.word().to_owned(),
            not_measured: cell.unmeasured.map(|why| why.as_str().to_owned()),
            failure: cell.failure().map(word),
            failure_note: cell.detail.map(|detail| detail.as_str().to_owned()),
            packet_bytes_max: cell.detail.and_then(FailureDetail::packet_bytes_max),
            rtt_seconds: seconds(cell.total),
            usual_rtt_seconds: cell.usual.map(|usual| usual.decode().as_secs_f64()),
            delay_to_target_seconds: cell.delay.map(|delay| delay.to_target().as_secs_f64()),
            delay_to_source_seconds: cell.delay.map(|delay| delay.to_source().as_secs_f64()),
            request_seconds: seconds(cell.request),
            jitter_seconds: seconds(cell.jitter),
            loss_ratio: cell.loss,
            retransmissions: cell.retransmissions,
            lost_to_target: Some(cell.lost.to_target),
            lost_to_source: Some(cell.lost.to_source),
            attempted_at: cell.attempted.map(time),
            age_seconds: cell.age.map(|age| age.as_secs_f64()),
        }
    }
}

/// The word for a kind of failure.
pub(super) fn word(failure: Failure) -> String {
    failure.as_str().to_owned()
}

/// The bit that marks a stale state.
const STALE: u8 = 0x80;
/// The states of pairs that are not required. They follow that of a node with itself.
const NOT_REQUIRED: u8 = 0x41;
const FORBIDDEN: u8 = 0x42;

/// Encodes the state of a pair as a byte.
pub(super) fn state_code(cell: &Cell) -> u8 {
    let state = match cell.latest {
        _ if cell.excluded == Some(Need::Forbidden) => FORBIDDEN,
        _ if cell.excluded.is_some() => NOT_REQUIRED,
        Outcome::Unknown => 0,
        Outcome::Ok => 1,
        Outcome::Failed(kind) => 2 + kind.code(),
    };
    if cell.is_stale() { state | STALE } else { state }
}

/// The labels of a node.
pub(super) fn labels_of(record: &canary_core::Record) -> BTreeMap<String, String> {
    record.labels.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}
