//! Facts that the pulse finds: breaks, faults that last, and counters of hosts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::pulse::{Counter, Rise};
use canary_core::{NodeName, Time, Wall};

use super::hold::Hold;
use crate::model::impact::Tolerance;

/// The results at one time.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct View {
    /// The latest breaks, in the order of their numbers.
    pub breaks: Vec<Arc<Break>>,
    /// How many breaks have named this bot's node since its start.
    pub own_breaks: BTreeMap<BreakKind, u64>,
    /// The facts that hold now, and counters that rose recently.
    pub facts: Vec<Fact>,
}

/// The connections that a fault affects.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Location {
    /// Those of one node.
    Node(NodeName),
    /// Those between two nodes.
    Path([NodeName; 2]),
    /// Those between some nodes and all others. The text is their label, such as `zone=a`.
    Group(Option<String>, Vec<NodeName>),
    /// Those between nodes with different values of this label.
    Between(String),
    /// All connections.
    Everywhere,
    /// Those between two groups of nodes.
    Sides([Vec<NodeName>; 2]),
}

impl Location {
    /// The nodes that it names, sorted. Of two sides, these are the nodes of the first one.
    pub fn nodes(&self) -> &[NodeName] {
        match self {
            Self::Node(name) => std::slice::from_ref(name),
            Self::Path(names) => names,
            Self::Group(_, names) | Self::Sides([names, _]) => names,
            Self::Between(_) | Self::Everywhere => &[],
        }
    }

    /// Its label, such as `zone=a` or `zone=*`.
    pub fn label(&self) -> Option<String> {
        match self {
            Self::Group(label, _) => label.clone(),
            Self::Between(key) => Some(format!("{key}=*")),
            _ => None,
        }
    }

    /// The lower-case name of its variant, as in the API.
    pub fn scope(&self) -> &'static str {
        match self {
            Self::Node(_) => "node",
            Self::Path(_) => "path",
            Self::Group(..) => "group",
            Self::Between(_) => "between",
            Self::Everywhere => "everywhere",
            Self::Sides(_) => "sides",
        }
    }
}

/// A short interruption.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Break {
    /// Counts up from 1 in each process.
    pub number: u64,
    /// Its kind.
    pub kind: BreakKind,
    /// Where it was.
    pub location: Location,
    /// When it began.
    pub at: Wall,
    /// How long connections stood still, or the pause lasted.
    pub length: Duration,
    /// The break in a few sentences.
    pub text: String,
    /// Whether the location is one node, and its bot ran all the time.
    pub(crate) has_bot_run: bool,
    pub(crate) repetition: Repetition,
    pub(crate) time: Time,
    /// Some of the pairs that showed it.
    pub(crate) pairs: Vec<[NodeName; 2]>,
}

/// The kinds of breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum BreakKind {
    /// The connections stood still.
    Stalled,
    /// Open connections broke while new ones worked.
    Cut,
    /// The same for connections through the Kubernetes Service, and not for direct ones.
    ServiceCut,
    /// Some connections stood still or broke, and others at the same location did not.
    Partial,
    /// A whole machine did not run.
    MachinePaused,
    /// A bot did not run, while its host answered.
    ProcessPaused,
}

impl BreakKind {
    /// All kinds.
    pub const ALL: &[Self] = &[
        Self::Stalled,
        Self::Cut,
        Self::ServiceCut,
        Self::Partial,
        Self::MachinePaused,
        Self::ProcessPaused,
    ];

    /// The lower-case name, as in metrics and APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Stalled => "stalled",
            Self::Cut => "cut",
            Self::ServiceCut => "service_cut",
            Self::Partial => "partial",
            Self::MachinePaused => "machine_paused",
            Self::ProcessPaused => "process_paused",
        }
    }
}

/// Something that holds for a time. It is shown and recorded, and causes no alert.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Fact {
    /// Its kind.
    pub kind: FactKind,
    /// Where it holds.
    pub location: Location,
    /// Since when it has held.
    pub since: Wall,
    /// The latest time for which it is known.
    pub until: Wall,
    /// The fact in a sentence or two. Empty if the kind says all.
    pub text: String,
}

/// The kinds of facts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum FactKind {
    /// A short break of this node would have been found.
    Watched,
    /// The bot does not see the counters of its host.
    CountersHidden,
    /// A counter of the host rose.
    Counter(Counter),
    /// Beats are lost.
    Loss,
    /// Bursts lose packets, or are slow.
    Bursts,
    /// Connections are dropped after at most this silence.
    IdleTimeout(Duration),
    /// Round trips take longer than before, and that is no incident. The probes find this.
    Latency,
}

impl FactKind {
    /// The lower-case name, as in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Watched => "watched",
            Self::CountersHidden => "counters_hidden",
            Self::Counter(_) => "counter",
            Self::Loss => "loss",
            Self::Bursts => "bursts",
            Self::IdleTimeout(_) => "idle_timeout",
            Self::Latency => "latency",
        }
    }
}

/// Which connections of a location are affected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Direction {
    Both,
    From,
    To,
}

/// How often a break has happened today, including this time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Repetition {
    pub(crate) count: u32,
    /// When the count began. `None` stands for midnight.
    pub(crate) since: Option<Wall>,
}

/// The symptom of a fault that lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PulseSymptom {
    Loss,
    BurstsFail,
    BurstsSlow,
}

/// A fault of held connections that lasts.
#[derive(Clone, Debug)]
pub(crate) struct LastingFault {
    pub(crate) symptom: PulseSymptom,
    pub(crate) location: Location,
    /// The labels of its two sides, if it has such.
    pub(crate) labels: Option<[String; 2]>,
    pub(crate) direction: Direction,
    /// The share of the beats that are lost, or of the connections whose bursts are bad.
    pub(crate) share: f64,
    /// How many beats were lost. This limits the precision of `share`.
    pub(crate) lost: f64,
    /// How many of its connections have a result.
    pub(crate) path_count: usize,
    /// When it began. Only a loss shows this.
    pub(crate) since: Option<Time>,
    /// When the latest period with a loss began.
    pub(crate) latest: Option<Time>,
    /// Whether another location explains the results almost as well.
    pub(crate) has_rival: bool,
    /// The limits of its paths.
    pub(crate) tolerance: Tolerance,
    /// Whether it goes on, and is worse than a working path may be.
    pub(crate) has_impact: bool,
    /// Why it must not open an incident now.
    pub(crate) hold: Option<Hold>,
}

/// Where idle connections are dropped.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum IdleRoute<'a> {
    ThroughService,
    Zones { from: &'a str, to: &'a str },
    Nodes { from: &'a NodeName, to: &'a NodeName },
}

/// A fact of the pulse that is added to a finding.
#[derive(Clone, Debug)]
pub(crate) enum PulseRemark {
    /// The latest breaks of the culprit, newest first.
    Breaks(Vec<Arc<Break>>),
    /// A counter of a blamed host rose. It `explains` the fault, or is only evidence.
    Counter { node: NodeName, rise: Rise, explains: bool },
    /// The bot of the blamed host does not see its counters.
    CountersHidden(NodeName),
}
