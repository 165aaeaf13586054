//! Incidents and their culprits.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{AlertMessage, NodeRoute, OrNewer};

/// Incidents, open ones first.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Incidents {
    pub incidents: Vec<Incident>,
    /// Parts of the requested period in which the answering bot recorded no measurements, so that
    /// it may have missed incidents. With `at`, another bot may have the record. Absent without a
    /// time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gaps: Option<Vec<Gap>>,
    /// Possible problems that are no incidents yet, the oldest first. Absent if there are none, with
    /// a time, and with `state=closed`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<WaitingFinding>,
}

/// A possible problem that is no incident yet. It may disappear without becoming one.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct WaitingFinding {
    /// The id that its incident would have, if it opened now.
    pub id: String,
    /// The kind that its incident would have.
    pub kind: String,
    /// The cause that it would blame.
    #[schema(value_type = Culprit)]
    pub culprit: OrNewer<Culprit>,
    /// When the answering bot found it.
    pub found_at: String,
    /// Why it waits, such as `too_new` or `results_missing`. Later releases add reasons.
    pub reasons: Vec<String>,
    /// The kind, the culprit and the reasons in one sentence.
    pub summary: String,
}

/// A problem in the mesh, which is open or closed.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct Incident {
    /// The id of the incident. All bots give the same id to the same problem with the same culprit,
    /// also when the problem comes back.
    pub id: String,
    /// The kind of problem, such as `bot_down`, `partition` or `path_slow`. Later releases add
    /// kinds.
    pub kind: String,
    /// A more exact kind, such as `some_connections_fail`. Null if `kind` is exact enough. Later
    /// releases add subkinds.
    pub subkind: Option<String>,
    /// `warning` or `critical`.
    pub severity: String,
    /// How sure the bot is: `low`, `medium` or `high`.
    pub confidence: String,
    /// `open` or `closed`.
    pub state: String,
    /// When the problem began: the time of the first failed probe.
    pub since: String,
    /// When the answering bot opened the incident.
    pub opened_at: String,
    /// When the incident ended. Null while it is open.
    pub closed_at: Option<String>,
    /// The cause of the problem: nodes, paths or a join target.
    #[schema(value_type = Culprit)]
    pub culprit: OrNewer<Culprit>,
    /// The pairs that the incident explains.
    pub pairs: ExplainedPairs,
    /// The evidence for the incident, one sentence per entry.
    pub evidence: Vec<String>,
    /// The incident in about ten words. It has the past tense if the incident is over, and in a
    /// response to a request with `at`.
    #[serde(default)]
    #[schema(required)]
    pub headline: String,
    /// The incident in one sentence.
    pub summary: String,
    /// The last part of `summary`: more about the cause, and what to do.
    #[serde(default)]
    #[schema(required)]
    pub advice: String,
    /// How often the incident was opened again.
    pub reopened: u32,
    /// The reason, the author and the end of the silence that covers the incident. Absent if it is
    /// not planned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub planned: Option<String>,
    /// The additional network that the incident is about. Absent if it is about the network of the
    /// request. Only a request for its own network lists its pairs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network: Option<String>,
    /// Parts of the texts, for programs that write their own. Absent if an earlier release has
    /// recorded the incident.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parts: Option<IncidentParts>,
    /// The checks that it is about. Absent if it has none, or if an earlier release has recorded it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub services: Option<AffectedServices>,
    /// The link or router that loses its packets. Absent if none is named.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lossy_part: Option<LossyPart>,
}

/// The checks that fail or are impaired in an incident.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct AffectedServices {
    /// Their whole texts.
    pub checks: Vec<String>,
    /// The nodes that have measured the fault of any of them.
    pub nodes: Vec<String>,
}

/// A part of the network that loses packets.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct LossyPart {
    /// `link`, `router`, `gateway` or `stretch`. Later releases add kinds.
    pub kind: String,
    /// Its addresses in the traces.
    pub addresses: Vec<String>,
    /// The routes that were compared during the fault, first those that pass it.
    #[serde(default)]
    pub routes: Vec<RouteLoss>,
}

/// The attempts to connect that took one route. Each is one packet.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct RouteLoss {
    /// A host at its start.
    pub source: String,
    /// A host at its end.
    pub target: String,
    /// The addresses of its routers. Null for one that did not answer.
    pub hops: Vec<Option<String>>,
    /// Whether it passes the lossy part. The answers may take another route.
    pub passes: bool,
    pub sent: u32,
    /// The attempts without an answer.
    pub lost: u32,
}

/// One incident from its begin to its end, with all that its page shows.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct IncidentRecord {
    /// As it is now if it is open, and otherwise at its worst.
    pub incident: Incident,
    /// The additional network that it is about. Null for that of the request.
    pub network: Option<String>,
    /// Whether a silence covered it from its begin.
    pub began_silenced: bool,
    /// The pair or the services that have suffered, as parameters of `/api/v2/chart`.
    pub charts: Vec<ChartSubject>,
    /// The route of one of them during the fault. Null if none is recorded.
    pub route: Option<NodeRoute>,
    /// If it came back while its alert was open, every occurrence, oldest first. `incident` is then
    /// the latest one, with the start of the first. Absent otherwise.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub occurrences: Vec<Occurrence>,
    /// The messages about it, oldest first.
    pub messages: Vec<AlertMessage>,
    /// The nodes and checks that acknowledging it can cover. Empty if it's over, or if only a silence
    /// of the whole mesh would cover it.
    pub silence_covers: Vec<String>,
    /// The same in words. There are several if receivers were told different things under its id.
    #[serde(default)]
    pub silence_choices: Vec<super::SilenceChoice>,
    /// The steps for its kind, in Markdown. Links are relative to `runbook_url`.
    pub runbook: String,
    /// The path at which this bot serves those steps as a page.
    pub runbook_url: String,
}

/// One of several times that an incident was open.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Occurrence {
    pub since: String,
    /// Null if it's still open.
    pub until: Option<String>,
}

/// A pair, or a service.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct ChartSubject {
    /// Null for a service that no single host has lost.
    pub source: Option<String>,
    pub target: String,
    /// The subject in words.
    pub title: String,
}

/// Parts of the texts of an incident. Each is absent if the incident has none.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(default)]
pub struct IncidentParts {
    /// The lost packets, such as `5% of packets from zone a to zone b`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub loss: Option<String>,
    /// The latency, such as `about 80 ms instead of 1.5 ms`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latency: Option<String>,
    /// The two sides of a fault in both directions, the lost one first, such as `zone b and zone a`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sides: Option<String>,
    /// Whether the nodes on one side of a cut may be down instead.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub side_may_be_down: bool,
    /// The fault of a service that works: `loss`, `slow_path`, `slow_answer`, `slow_look_up`, `errors`
    /// or `dead_address`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_fault: Option<String>,
    /// The services whose checks fail, as the headline names them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<FailingService>,
    /// The part of `advice` that stays true after the repair: the router or gateway at which packets
    /// ended, or the reason for a refusal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub found: Option<String>,
    /// The `summary` of a planned incident without the words about its silence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary_without_silence: Option<String>,
    /// When the breaks of the pulse began that `evidence` describes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub breaks: Vec<String>,
}

/// The services of an incident, and what's wrong with them.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct FailingService {
    /// Such as `db and web`, or `the gateway 10.0.0.1`.
    pub name: String,
    /// How many services the name stands for.
    pub count: usize,
    /// `down`, `failing`, `intermittent`, `unreachable`, `open` or `unmeasured`.
    pub symptom: String,
}

/// The cause of the problem: nodes, paths or a join target.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Culprit {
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
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct Group {
    /// `key=value` if the group is all nodes with this label, or all but a few of them. Null if no
    /// label describes the group.
    pub label: Option<String>,
    /// Whether the group is all nodes outside the other group, or all but a few of them.
    pub is_rest: bool,
    pub nodes: Vec<String>,
}

/// All pairs from the sources to the targets.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct ExplainedPairs {
    pub sources: Vec<String>,
    pub targets: Vec<String>,
    /// Whether the pairs in the opposite direction are included.
    pub both_ways: bool,
    /// How many of these pairs have the problem.
    pub explained: usize,
    /// How many of these pairs do not have the problem, which is evidence against the incident.
    pub contradicting: usize,
}

/// A period without a record.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct Gap {
    pub from: String,
    pub to: String,
}
