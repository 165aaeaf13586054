//! The JSON shapes of API v2. Times are RFC 3339 in UTC, missing values are `null`, and
//! enumerations are lower-case words.

use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

use canary_core::{
    EventKind, Failure, FailureDetail, MemberView, NodeName, Outcome, Snapshot, Status, Unmeasured,
    Wall,
};
use canary_insight::{Change, Culprit as Blamed, Group as Nodes, Report, Severity, Subkind};
use serde::Serialize;
#[cfg(test)]
use utoipa::{IntoResponses, ToSchema};

#[cfg(test)]
use super::Problem;
use crate::HistoryState;
use crate::pair_matrix::{Cell, MeasuredTime};

/// How long nodes that left are listed beside the verdict, and the maximum number of them. A day is
/// long enough for questions on the next morning.
const GONE_FOR: Duration = Duration::from_secs(24 * 3600);
const GONE_MAX: usize = 16;

/// The state of the mesh.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Verdict {
    /// The state of the mesh in one sentence.
    verdict: String,
    /// Whether no critical incident is open.
    healthy: bool,
    /// Whether there is no problem at all: every pair was measured recently and works, every join
    /// target has accepted this bot, and no incident is open.
    green: bool,
    /// The worst severity of an open incident: `warning` or `critical`; null if none is open.
    severity: Option<&'static str>,
    /// The time of this verdict.
    as_of: String,
    /// The answering bot.
    node: String,
    /// Whether the answering bot knows other nodes but receives nothing from them.
    isolated: bool,
    /// Counts of nodes.
    nodes: NodeCounts,
    /// Counts of the pairs whose source is visible, by state.
    pairs: PairCounts,
    /// All pairs of all nodes, measured or not.
    coverage: Coverage,
    /// Open incidents by severity.
    incidents: IncidentCounts,
    /// Nodes that left or were removed in the last 24 hours, latest first. At most 16 are listed.
    left: Vec<Gone>,
    /// Why the answering bot cannot store its history on disk. Null if there is no problem.
    history_problem: Option<String>,
    /// Counts of the checks of services outside the mesh. Absent if no node has any.
    #[serde(skip_serializing_if = "Option::is_none")]
    checks: Option<CheckCounts>,
}

/// Services outside the mesh, by state.
#[derive(Debug, Default, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct CheckCounts {
    /// Services that work for all nodes that measure them.
    ok: usize,
    /// Services that fail for some nodes or for all.
    failed: usize,
    /// Services that no node has measured recently.
    not_measured: usize,
}

impl CheckCounts {
    fn of(snapshot: &Snapshot) -> Option<Self> {
        let mut counts = Self::default();
        let checks = snapshot.checks();
        for by in checks.values() {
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

/// A node that left the mesh or was removed from it.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct Gone {
    /// The name of the node.
    name: String,
    /// When the node left or was removed.
    at: String,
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

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct NodeCounts {
    /// Nodes that belong to the mesh, alive or dead, including the answering bot.
    known: usize,
    /// Nodes whose new results reach the answering bot, including that bot itself.
    visible: usize,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct PairCounts {
    /// Pairs whose latest probe succeeded.
    ok: usize,
    /// Pairs whose latest probe failed.
    failed: usize,
    /// Pairs without a known result.
    unknown: usize,
}

/// How much of the mesh is measured. Only if every pair is measured, the verdict can say that all
/// nodes reach each other.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct Coverage {
    /// Nodes that belong to the mesh, alive or dead, including the answering bot.
    expected_nodes: usize,
    /// Pairs between these nodes. Each direction counts as one pair.
    expected_pairs: usize,
    /// Pairs that were measured recently, and pairs that fail.
    measured_pairs: usize,
    /// All other pairs, by reason. The reasons are those of `not_measured` in a pair.
    not_measured: BTreeMap<&'static str, usize>,
    /// The coverage in plain words.
    summary: String,
}

impl Coverage {
    fn of(coverage: &canary_insight::Coverage) -> Self {
        Self {
            expected_nodes: coverage.nodes,
            expected_pairs: coverage.pairs(),
            measured_pairs: coverage.ok + coverage.failed,
            not_measured: Unmeasured::ALL
                .into_iter()
                .map(|why| (why.as_str(), coverage.unmeasured(why)))
                .collect(),
            summary: coverage.summary(),
        }
    }
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct IncidentCounts {
    critical: usize,
    warning: usize,
}

impl Verdict {
    pub(crate) fn of(report: &Report, snapshot: &Snapshot) -> Self {
        let count = |severity: Severity| {
            report.open.iter().filter(|incident| incident.severity == severity).count()
        };
        let (critical, warning) = (count(Severity::Critical), count(Severity::Warning));
        Self {
            verdict: report.verdict.clone(),
            healthy: critical == 0,
            green: report.is_green,
            severity: report
                .open
                .iter()
                .map(|incident| incident.severity)
                .max()
                .map(Severity::as_str),
            as_of: time(report.now.wall),
            node: snapshot.me.name.as_str().to_owned(),
            isolated: snapshot.isolated,
            nodes: NodeCounts { known: report.sight.nodes, visible: report.sight.visible },
            pairs: PairCounts {
                ok: report.sight.ok,
                failed: report.sight.failed,
                unknown: report.sight.unknown,
            },
            coverage: Coverage::of(&report.coverage),
            incidents: IncidentCounts { critical, warning },
            left: Gone::all(snapshot),
            history_problem: None,
            checks: CheckCounts::of(snapshot),
        }
    }

    /// Adds the state of the history.
    pub(super) fn with_history(self, history: HistoryState) -> Self {
        Self { history_problem: history.trouble, ..self }
    }
}

/// The numbers of a verdict about an earlier time.
#[derive(Debug)]
pub(super) struct Earlier {
    pub(super) at: Wall,
    pub(super) sentence: String,
    /// The nodes of the mesh, and those with a record.
    pub(super) nodes: (usize, usize),
    /// Pairs that worked, that failed, and without a record.
    pub(super) pairs: (usize, usize, usize),
    /// Failed pairs that no open incident explains.
    pub(super) unexplained: usize,
    /// Open incidents: critical ones and warnings.
    pub(super) incidents: (usize, usize),
    /// Whether there is a record of incidents.
    pub(super) has_incidents: bool,
}

impl Verdict {
    /// The verdict about an earlier time, by the node that answers.
    pub(super) fn of_earlier(earlier: Earlier, node: &NodeName) -> Self {
        let Earlier { at, sentence, nodes, pairs, unexplained, incidents, has_incidents } = earlier;
        let (ok, failed, unknown) = pairs;
        let (critical, warning) = incidents;
        let (all, measured) = (ok + failed + unknown, ok + failed);
        let severity = match incidents {
            (0, 0) => None,
            (0, _) => Some(Severity::Warning.as_str()),
            _ => Some(Severity::Critical.as_str()),
        };
        Self {
            verdict: sentence,
            healthy: critical == 0 && measured > 0 && unexplained == 0,
            green: failed + unknown == 0 && measured > 0 && severity.is_none() && has_incidents,
            severity,
            as_of: time(at),
            node: node.as_str().to_owned(),
            isolated: false,
            nodes: NodeCounts { known: nodes.0, visible: nodes.1 },
            pairs: PairCounts { ok, failed, unknown },
            coverage: Coverage {
                expected_nodes: nodes.0,
                expected_pairs: all,
                measured_pairs: measured,
                not_measured: BTreeMap::from([("no_record", unknown)]),
                summary: format!("{measured} of {all} pairs have a record"),
            },
            incidents: IncidentCounts { critical, warning },
            left: Vec::new(),
            history_problem: None,
            checks: None,
        }
    }
}

/// A period without a record.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Gap {
    from: String,
    to: String,
}

impl Gap {
    pub(super) fn of(period: &std::ops::Range<Wall>) -> Self {
        Self { from: time(period.start), to: time(period.end) }
    }
}

/// A problem in the mesh, which is open or closed.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Incident {
    /// The id of the incident. All bots give the same id to the same problem with the same culprit,
    /// also when the problem comes back.
    id: String,
    /// The kind of problem, such as `bot_down`, `partition` or `path_slow`. Later releases add
    /// kinds.
    kind: &'static str,
    /// A more exact kind, such as `some_connections_fail`. Null if `kind` is exact enough. Later
    /// releases add subkinds.
    subkind: Option<&'static str>,
    /// `warning` or `critical`.
    severity: &'static str,
    /// How sure the bot is: `low`, `medium` or `high`.
    confidence: &'static str,
    /// `open` or `closed`.
    state: &'static str,
    /// When the problem began: the time of the first failed probe.
    since: String,
    /// When the answering bot opened the incident.
    opened_at: String,
    /// When the incident ended. Null while it is open.
    closed_at: Option<String>,
    /// The cause of the problem: nodes, paths or a join target.
    culprit: Culprit,
    /// The pairs that the incident explains.
    pairs: ExplainedPairs,
    /// The evidence for the incident, one sentence per entry.
    evidence: Vec<String>,
    /// The incident in one sentence.
    summary: String,
    /// The last part of `summary`: more about the cause, and what to do.
    advice: String,
    /// How often the incident was opened again.
    reopened: u32,
}

/// The cause of the problem: nodes, paths or a join target.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
enum Culprit {
    /// A node.
    Node { node: String },
    /// Several nodes.
    Nodes { group: Group },
    /// The path from one node to another, or the paths in both directions.
    Path { source: String, target: String, both_ways: bool },
    /// The paths from one group to another, or the paths in both directions.
    Groups { from: Group, to: Group, both_ways: bool },
    /// A join target.
    Target { target: String },
}

/// A group of nodes.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct Group {
    /// `key=value` if the group is all nodes with this label, or all but a few of them. Null if no
    /// label describes the group.
    label: Option<String>,
    /// Whether the group is all nodes outside the other group, or all but a few of them.
    is_rest: bool,
    nodes: Vec<String>,
}

/// All pairs from the sources to the targets.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct ExplainedPairs {
    sources: Vec<String>,
    targets: Vec<String>,
    /// Whether the pairs in the opposite direction are included.
    both_ways: bool,
    /// How many of these pairs have the problem.
    explained: usize,
    /// How many of these pairs do not have the problem, which is evidence against the incident.
    contradicting: usize,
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
    /// There were too many failed authentications.
    #[response(status = 429, content_type = "application/problem+json")]
    Often(Problem),
}

/// An event of the mesh, or a mark.
#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct Event {
    /// The sequence number, which grows by one with each event.
    pub(crate) sequence: u64,
    /// When the answering bot noticed the event, by its own clock.
    pub(super) at: String,
    /// The kind of event, such as `node_died`, `path_failed`, `incident_opened` or `mark`. Later
    /// releases add kinds.
    pub(crate) kind: &'static str,
    /// The node that the event is about, or at which a mark was set. Null if it is not about one
    /// node, and for marks that were set at the answering bot.
    node: Option<String>,
    /// How the probe failed, in `path_failed`.
    failure: Option<&'static str>,
    /// The incident as it was at that time, in `incident_opened`, `incident_changed` and
    /// `incident_closed`.
    incident: Option<Incident>,
    /// More information, such as the text of a mark or a reason.
    text: Option<String>,
}

impl Event {
    /// Converts an event of the mesh.
    pub(crate) fn of_mesh(sequence: u64, event: &canary_core::Event) -> Self {
        let base = |kind| Self { sequence, at: time(event.wall), kind, ..Self::default() };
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
                Self { failure: Some(failure.as_str()), text, ..node("path_failed", name) }
            }
            EventKind::PathRecovered(name) => Self {
                text: Some("an attempt of this bot succeeded".to_owned()),
                ..node("path_recovered", name)
            },
            EventKind::Stalled(lasted) => text(
                "bot_stalled",
                format!("the loop of this bot did not run for {:.1} s", lasted.as_secs_f64()),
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
    pub(crate) fn of_incident(sequence: u64, event: &canary_insight::Event) -> Self {
        let kind = match event.change {
            Change::Opened => "incident_opened",
            Change::Changed => "incident_changed",
            Change::Closed => "incident_closed",
        };
        Self {
            sequence,
            at: time(event.at),
            kind,
            incident: Some(Incident::of(&event.incident)),
            ..Self::default()
        }
    }

    /// Adds the node that the event is about.
    pub(super) fn of_node(mut self, node: &NodeName) -> Self {
        self.node = Some(node.as_str().to_owned());
        self
    }

    /// Creates a mark.
    pub(crate) fn mark(sequence: u64, at: Wall, text: String) -> Self {
        Self { sequence, at: time(at), kind: "mark", text: Some(text), ..Self::default() }
    }
}

impl Incident {
    pub(crate) fn of(incident: &canary_insight::Incident) -> Self {
        let pairs = &incident.pairs;
        Self {
            id: incident.id.to_string(),
            kind: incident.kind_name(),
            subkind: incident
                .subkind
                .filter(|subkind| !Subkind::KINDS.contains(subkind))
                .map(Subkind::as_str),
            severity: incident.severity.as_str(),
            confidence: incident.confidence.as_str(),
            state: if incident.is_open() { "open" } else { "closed" },
            since: time(incident.since),
            opened_at: time(incident.opened),
            closed_at: incident.closed.map(time),
            culprit: Culprit::of(&incident.culprit),
            pairs: ExplainedPairs {
                sources: names(&pairs.sources),
                targets: names(&pairs.targets),
                both_ways: pairs.both_ways,
                explained: pairs.explained,
                contradicting: pairs.contradicting,
            },
            evidence: incident.evidence.clone(),
            summary: incident.summary.clone(),
            advice: incident.advice.clone(),
            reopened: incident.reopened,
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

/// Formats a time as RFC 3339 in UTC, in milliseconds. A time after the year 9999 comes from a
/// broken clock and is shown as the end of that year.
pub(crate) fn time(at: Wall) -> String {
    const YEAR_9999_END: u64 = 253_402_300_799_999;
    humantime::format_rfc3339_millis(
        UNIX_EPOCH + Duration::from_millis(at.unix_millis().min(YEAR_9999_END)),
    )
    .to_string()
}

/// The latest probe of a pair, and statistics of recent probes.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Measured {
    /// `ok`, `failed`, `unknown`, or `stale` if the latest result is too old.
    state: &'static str,
    /// Why the current state of the pair is unknown: `source_dead`, `source_silent` (the results of
    /// the source do not arrive), `source_busy` (the source had no time to measure), `never` (the
    /// source has not measured the pair yet) or `old` (a newer result is missing, or the target has
    /// died since the latest one). Null if the state is known. Later releases add reasons.
    not_measured: Option<&'static str>,
    /// How the latest probe failed, such as `timeout` or `refused`. Null if it did not fail. Later
    /// releases add kinds.
    failure: Option<&'static str>,
    /// More about the failure. Null if nothing more is known. `accepted`: the host accepts
    /// connections, but its bot does not answer. `gateway`: a proxy answers that it cannot reach
    /// the bot. `large_packets_lost`: small packets arrive, but large ones do not.
    /// `intermittent`: other connections were answered at the same time. Later releases add notes.
    failure_note: Option<&'static str>,
    /// The size in bytes of the largest packets that arrive, if larger packets are lost. Null if no
    /// such limit is known.
    packet_bytes_max: Option<u16>,
    /// Duration of the latest probe: connect, TLS and first request. Null if the probe failed.
    rtt_seconds: Option<f64>,
    /// The usual value of `rtt_seconds`, if the pair is slower now. Null if it is not slower than
    /// usual, or if the usual value is not known yet.
    usual_rtt_seconds: Option<f64>,
    /// How much longer than usual a packet takes from the source to the target. 0 if only the way
    /// back takes longer. Null if the pair is not slower than usual, or if the direction is not
    /// clear.
    delay_to_target_seconds: Option<f64>,
    /// How much longer than usual a packet takes on the way back, from the target to the source.
    /// Null if `delay_to_target_seconds` is null.
    delay_to_source_seconds: Option<f64>,
    /// Round-trip time of a request alone, without the processing time of the target. Null if it is
    /// not known, or if the latest probe failed.
    request_seconds: Option<f64>,
    /// Smoothed difference between successive round-trip times (RFC 3550). Null before the second
    /// successful probe, and after a failed one.
    jitter_seconds: Option<f64>,
    /// Share of failed probes among the latest 64, from 0 to 1. Null before the first probe.
    loss_ratio: Option<f64>,
    /// TCP segments that the kernel of the source retransmitted because packets were lost. The
    /// source counts them from one full publication of its results to the next.
    retransmissions: u32,
    /// Packets that were lost on the way from the source to the target, as far as the direction is
    /// known. Counted like `retransmissions`.
    lost_to_target: u64,
    /// Packets that were lost on the way back, from the target to the source. Counted like
    /// `retransmissions`.
    lost_to_source: u64,
    /// When the latest probe began, by the clock of the source. Null before the first probe.
    attempted_at: Option<String>,
    /// Time since the latest probe began, by the clock of the answering bot.
    age_seconds: Option<f64>,
}

impl Measured {
    pub(super) fn of(cell: &Cell) -> Self {
        let seconds = |time: Option<MeasuredTime>| time.map(|time| time.duration().as_secs_f64());
        Self {
            state: cell.word(),
            not_measured: cell.unmeasured.map(Unmeasured::as_str),
            failure: cell.failure().map(Failure::as_str),
            failure_note: cell.detail.map(FailureDetail::as_str),
            packet_bytes_max: cell.detail.and_then(FailureDetail::packet_bytes_max),
            rtt_seconds: seconds(cell.total),
            usual_rtt_seconds: cell.usual.map(|usual| usual.decode().as_secs_f64()),
            delay_to_target_seconds: cell.delay.map(|delay| delay.to_target().as_secs_f64()),
            delay_to_source_seconds: cell.delay.map(|delay| delay.to_source().as_secs_f64()),
            request_seconds: seconds(cell.request),
            jitter_seconds: seconds(cell.jitter),
            loss_ratio: cell.loss,
            retransmissions: cell.retransmissions,
            lost_to_target: cell.lost.to_target,
            lost_to_source: cell.lost.to_source,
            attempted_at: cell.attempted.map(time),
            age_seconds: cell.age.map(|age| age.as_secs_f64()),
        }
    }
}

/// The bit that marks a stale state.
const STALE: u8 = 0x80;

/// Encodes the state of a pair as a byte.
pub(super) fn state_code(cell: &Cell) -> u8 {
    let state = match cell.latest {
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
