//! Incidents, and the events of their life.

pub(crate) mod assess;
pub(crate) mod finding;
pub(crate) mod kind;
pub(crate) mod summary;
pub(crate) mod tracker;

use std::fmt;

use canary_core::{NodeName, ServiceCheck, Wall, stable_hash};

/// The kind of problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// The host answers that nothing listens at the bot's port.
    BotDown,
    /// No other node reaches the node, and it sends no heartbeats.
    NodeUnreachable,
    /// This host reaches no other node.
    HostCutOff,
    /// No other node reaches the node, but it is alive and reaches others.
    InboundBroken,
    /// The node reaches no other node, but others reach it.
    OutboundBroken,
    /// Two groups of nodes do not reach each other.
    Partition,
    /// One group of nodes does not reach another, but the other direction works.
    OneWay,
    /// One node does not reach one other node.
    PathFailing,
    /// Packets to and from a node are lost.
    NodeLossy,
    /// Packets between two groups of nodes are lost.
    GroupLossy,
    /// Packets between two nodes are lost.
    PathLossy,
    /// A node is slower than usual for all others.
    NodeSlow,
    /// Two groups of nodes are slower to each other than usual.
    GroupSlow,
    /// Two nodes are slower to each other than usual.
    PathSlow,
    /// The host has no time to measure, so its results are old.
    ObserverUnreliable,
    /// A certificate expires soon.
    CertificateExpiring,
    /// Another living node has this bot's name.
    NameConflict,
    /// A target does not admit this bot.
    TargetUnanswered,
    /// Some nodes run another release than most, and the upgrade does not continue.
    VersionSkew,
    /// An old bot answers, but its own loops are stuck.
    OriginalStuck,
}

/// The name and the severity of a kind.
struct Entry(Kind, &'static str, Severity);

const KINDS: [Entry; 20] = [
    Entry(Kind::BotDown, "bot_down", Severity::Critical),
    Entry(Kind::NodeUnreachable, "node_unreachable", Severity::Critical),
    Entry(Kind::HostCutOff, "host_cut_off", Severity::Critical),
    Entry(Kind::InboundBroken, "inbound_broken", Severity::Critical),
    Entry(Kind::OutboundBroken, "outbound_broken", Severity::Critical),
    Entry(Kind::Partition, "partition", Severity::Critical),
    Entry(Kind::OneWay, "one_way", Severity::Critical),
    Entry(Kind::PathFailing, "path_failing", Severity::Warning),
    Entry(Kind::NodeLossy, "node_lossy", Severity::Warning),
    Entry(Kind::GroupLossy, "group_lossy", Severity::Warning),
    Entry(Kind::PathLossy, "path_lossy", Severity::Warning),
    Entry(Kind::NodeSlow, "node_slow", Severity::Warning),
    Entry(Kind::GroupSlow, "group_slow", Severity::Warning),
    Entry(Kind::PathSlow, "path_slow", Severity::Warning),
    Entry(Kind::ObserverUnreliable, "observer_unreliable", Severity::Warning),
    Entry(Kind::CertificateExpiring, "certificate_expiring", Severity::Warning),
    Entry(Kind::NameConflict, "name_conflict", Severity::Warning),
    Entry(Kind::TargetUnanswered, "target_unanswered", Severity::Warning),
    Entry(Kind::VersionSkew, "version_skew", Severity::Warning),
    Entry(Kind::OriginalStuck, "original_stuck", Severity::Warning),
];

impl Kind {
    /// All kinds.
    pub fn all() -> impl Iterator<Item = Self> {
        KINDS.iter().map(|Entry(kind, ..)| *kind)
    }

    fn entry(self) -> &'static Entry {
        KINDS.iter().find(|Entry(kind, ..)| *kind == self).expect("every kind has an entry")
    }

    /// The lower-case name, as in metrics and APIs.
    pub fn as_str(self) -> &'static str {
        self.entry().1
    }

    /// The usual severity. A certificate that expires within a day is more severe than this.
    pub fn severity(self) -> Severity {
        self.entry().2
    }
}

/// The exact problem, if [`Kind`] is not specific enough. Programs match `Kind` exhaustively, so
/// new problems are added here and not there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Subkind {
    /// A host asks to join and is refused: it has a wrong mesh token, or its certificate is not
    /// accepted.
    NodeRefused,
    /// Small packets arrive, large ones do not.
    LargePacketsLost,
    /// The clock of the host is wrong.
    ClockWrong,
    /// Host names are not resolved. The bots use the addresses that they resolved last, or
    /// fail to connect if the name server denies that the names exist.
    NamesNotResolved,
    /// The node is alive, but no new connection to or from it works.
    NoNewConnections,
    /// Some connections fail while others work.
    SomeConnectionsFail,
    /// Two machines answer at the address of the node.
    AddressConflict,
    /// The certificate of the node has expired, so no new connection to it works.
    CertificateExpired,
    /// A service outside the mesh does not work for some or all hosts.
    CheckFailed,
    /// The host lacks descriptors, ports, memory or CPU time, so its connections fail.
    HostExhausted,
    /// Held connections stand still for a moment, again and again.
    ShortBreaks,
    /// Open connections are cut again and again, while new ones work.
    ConnectionsCut,
    /// The whole machine is paused again and again.
    MachinePaused,
    /// Held connections lose packets. The loss may be too low for probes.
    BeatsLost,
    /// Bursts of packets fail or are slow, while single packets pass.
    TransfersSlow,
}

impl Subkind {
    /// Subkinds that people, alerts and APIs see as a kind of their own. The others only add detail
    /// to an incident of a known kind.
    pub const KINDS: &[Self] = &[
        Self::NodeRefused,
        Self::LargePacketsLost,
        Self::ClockWrong,
        Self::NamesNotResolved,
        Self::CheckFailed,
    ];

    /// The lower-case name, as in metrics and APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NodeRefused => "node_refused",
            Self::LargePacketsLost => "large_packets_lost",
            Self::ClockWrong => "clock_wrong",
            Self::NamesNotResolved => "names_not_resolved",
            Self::NoNewConnections => "no_new_connections",
            Self::SomeConnectionsFail => "some_connections_fail",
            Self::AddressConflict => "address_conflict",
            Self::CertificateExpired => "certificate_expired",
            Self::CheckFailed => "check_failed",
            Self::HostExhausted => "host_exhausted",
            Self::ShortBreaks => "short_breaks",
            Self::ConnectionsCut => "connections_cut",
            Self::MachinePaused => "machine_paused",
            Self::BeatsLost => "beats_lost",
            Self::TransfersSlow => "transfers_slow",
        }
    }
}

/// The severity of an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// Look soon.
    Warning,
    /// Act now.
    Critical,
}

impl Severity {
    /// All severities.
    pub const ALL: [Self; 2] = [Self::Warning, Self::Critical];

    /// The lower-case name, as in metrics and APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

/// How sure the model is: how much better the cause explains the matrix than the next best cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Confidence {
    /// Another cause explains the matrix about as well.
    Low,
    /// The cause explains the matrix better than any other.
    Medium,
    /// No other cause explains the matrix nearly as well.
    High,
}

impl Confidence {
    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Low => "low",
            Self::Medium => "medium",
            Self::High => "high",
        }
    }
}

/// The node, path or address that an incident blames.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Culprit {
    /// A node.
    Node(NodeName),
    /// Several nodes.
    Nodes(Group),
    /// The path from one node to another, or in both directions.
    Path {
        /// The node that measures.
        source: NodeName,
        /// The node that is measured.
        target: NodeName,
        /// Whether both directions are affected. Then the names are sorted.
        both_ways: bool,
    },
    /// The paths from one group to another, or in both directions.
    Groups {
        /// The nodes that measure.
        from: Group,
        /// The nodes that are measured.
        to: Group,
        /// Whether both directions are affected.
        both_ways: bool,
    },
    /// An address, such as a target to join at.
    Target(String),
}

impl Culprit {
    /// Whether it is something that all paths share, or all paths between the groups of a label.
    /// Then both sides are all nodes, and their label is such as `zone=*`, or there is none.
    pub fn is_shared(&self) -> bool {
        let is_all = |group: &Group| {
            group.label.as_ref().map_or(group.is_rest, |label| label.ends_with("=*"))
        };
        matches!(self, Self::Groups { from, to, .. } if from == to && is_all(from))
    }
}

/// A set of nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Group {
    /// `key=value` if these are all nodes with this label, or all but a few of them.
    pub label: Option<String>,
    /// Whether these are all nodes outside the other group, or all but a few of them.
    pub is_rest: bool,
    /// The nodes, sorted by name.
    pub nodes: Vec<NodeName>,
}

impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.label, self.is_rest) {
            (Some(label), _) => f.write_str(label),
            (None, true) => f.write_str("rest"),
            (None, false) => {
                let names: Vec<_> = self.nodes.iter().map(NodeName::as_str).collect();
                f.write_str(&names.join(","))
            }
        }
    }
}

impl fmt::Display for Culprit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let arrow = |both: bool| if both { "<->" } else { "->" };
        match self {
            Self::Groups { from, .. } if self.is_shared() && from.label.is_none() => {
                f.write_str("all <-> all")
            }
            Self::Node(name) => write!(f, "{name}"),
            Self::Nodes(group) => write!(f, "{group}"),
            Self::Path { source, target, both_ways } => {
                write!(f, "{source} {} {target}", arrow(*both_ways))
            }
            Self::Groups { from, to, both_ways } => write!(f, "{from} {} {to}", arrow(*both_ways)),
            Self::Target(target) => f.write_str(target),
        }
    }
}

/// The pairs that an incident explains: all pairs from some nodes to some nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pairs {
    /// The nodes that measure.
    pub sources: Vec<NodeName>,
    /// The nodes that are measured.
    pub targets: Vec<NodeName>,
    /// Whether the pairs in the other direction are included.
    pub both_ways: bool,
    /// How many of these pairs are bad.
    pub explained: usize,
    /// How many of these pairs are good, which contradicts the explanation.
    pub contradicting: usize,
}

impl Pairs {
    /// Whether all pairs of `others` are included.
    pub(crate) fn cover(&self, others: &Self) -> bool {
        let is_within = |nodes: &[NodeName], all: &[NodeName]| {
            nodes.iter().all(|node| all.binary_search(node).is_ok())
        };
        let are_among = |from: &[NodeName], to: &[NodeName]| {
            is_within(from, &self.sources) && is_within(to, &self.targets)
                || self.both_ways && is_within(from, &self.targets) && is_within(to, &self.sources)
        };
        are_among(&others.sources, &others.targets)
            && (!others.both_ways || are_among(&others.targets, &others.sources))
    }

    /// Whether at least one pair of `others` is included.
    pub(crate) fn overlap(&self, others: &Self) -> bool {
        let common = |nodes: &[NodeName], all: &[NodeName]| -> Vec<_> {
            nodes.iter().filter(|node| all.binary_search(node).is_ok()).cloned().collect()
        };
        let has_one = |from: &[NodeName], to: &[NodeName]| {
            let (sources, targets) = (common(from, &self.sources), common(to, &self.targets));
            // A node does not measure itself.
            sources.iter().any(|source| targets.iter().any(|target| source != target))
        };
        has_one(&others.sources, &others.targets)
            || (self.both_ways || others.both_ways) && has_one(&others.targets, &others.sources)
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
        let own = self.subkind.filter(|subkind| Subkind::KINDS.contains(subkind));
        own.map_or_else(|| self.kind.as_str(), Subkind::as_str)
    }

    /// Its failing checks. The evidence has a line for each, which begins with it. The first word
    /// of other lines has no scheme.
    pub(crate) fn checks(&self) -> impl Iterator<Item = ServiceCheck> {
        let lines = self.evidence.iter().filter(|_| self.subkind == Some(Subkind::CheckFailed));
        lines.filter_map(|line| {
            line.split(' ').next().filter(|word| word.contains(':'))?.parse().ok()
        })
    }

    /// Whether both incidents have a pair or a check in common.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.pairs.overlap(&other.pairs)
            || self.checks().any(|own| other.checks().any(|check| check == own))
    }

    /// Whether the incident is open.
    pub fn is_open(&self) -> bool {
        self.closed.is_none()
    }
}

/// A hash of the culprit and its problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Id(pub u64);

impl Id {
    /// The id of a text that names both.
    pub(crate) fn of(text: &str) -> Self {
        Self(stable_hash(text.bytes()))
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// How the state of an incident changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It was opened, or came back.
    Opened,
    /// Its kind or severity changed.
    Changed,
    /// It was closed.
    Closed,
}

impl Change {
    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Opened => "opened",
            Self::Changed => "changed",
            Self::Closed => "closed",
        }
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
    pub incident: std::sync::Arc<Incident>,
}
