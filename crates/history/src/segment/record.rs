//! The records of a segment, and which of them a reader wants.

use std::ops::{Range, RangeInclusive};

use canary_core::{Failure, NodeName, Status, Wall};

use crate::members::Members;
use crate::minute::Minute;
use crate::sample::Sample;
use crate::seconds::{Seconds, minutes};
use crate::spread::Spread;

/// The pairs of one source in one minute, sorted by target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The node that measured.
    pub source: NodeName,
    /// The minute.
    pub minute: Minute,
    /// The targets with their samples.
    pub samples: Vec<(NodeName, Sample)>,
}

/// The latencies of the probes that a bot has sent in one minute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spreads {
    /// The bot.
    pub source: NodeName,
    /// The minute.
    pub minute: Minute,
    /// By target.
    pub all: Vec<(NodeName, Spread)>,
}

/// A time in which a node measured. It takes the place of the rows that show this, once those
/// are summarised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ran {
    /// The node.
    pub source: NodeName,
    /// The time.
    pub time: Range<Wall>,
}

impl Ran {
    /// The rows that it stands for. See [`Wanted::target`].
    pub(super) fn rows(&self) -> impl Iterator<Item = Row> {
        let (first, last) = minutes(&self.time).into_inner();
        (first.0..=last.0).map(Minute).map(|minute| {
            let unmeasured = !Seconds::of(minute, &self.time);
            let own = (self.source.clone(), Sample { unmeasured, ..Sample::default() });
            Row { source: self.source.clone(), minute, samples: vec![own] }
        })
    }
}

/// A change of the state of a pair.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Change {
    /// When the probe began that showed the new state.
    pub at: Wall,
    /// The node that measured.
    pub source: NodeName,
    /// The node that was measured.
    pub target: NodeName,
    /// How the pair fails since then. `None` if it works.
    pub failure: Option<Failure>,
    /// Whether the host accepts connections, although its bot does not answer.
    pub is_accepted: bool,
    /// Whether the pair failed before, too, but in another way.
    pub failed_before: bool,
}

/// The nodes that the mesh expected at one time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nodes {
    /// Since when.
    pub at: Wall,
    /// The nodes, sorted by name.
    pub nodes: Vec<(NodeName, Status)>,
}

/// An event: of a node, an incident, or a mark that a person set.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StoredEvent {
    /// When it happened.
    pub at: Wall,
    /// A JSON object. The API defines its fields.
    pub text: String,
}

/// One record of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// The pairs of a source in one minute.
    Row(Row),
    /// A change of the state of a pair.
    Change(Change),
    /// Only a reader that [sums up](super::Visitor::sums_up) gets these.
    Spreads(Spreads),
    /// A time in which a node measured.
    Ran(Ran),
    /// The nodes of the mesh changed.
    Nodes(Nodes),
    /// An event.
    Event(StoredEvent),
    /// The members of the mesh, for the next run of the bot.
    Members(Members),
}

impl Record {
    /// The node that measured. `None` if the record is no measurement.
    pub fn source(&self) -> Option<&NodeName> {
        match self {
            Self::Row(Row { source, .. }) | Self::Change(Change { source, .. }) => Some(source),
            Self::Spreads(Spreads { source, .. }) | Self::Ran(Ran { source, .. }) => Some(source),
            Self::Nodes(_) | Self::Event(_) | Self::Members(_) => None,
        }
    }

    /// The minute that the record is about.
    pub fn minute(&self) -> Minute {
        match self {
            Self::Row(row) => row.minute,
            Self::Change(change) => Minute::of(change.at),
            Self::Spreads(spreads) => spreads.minute,
            Self::Ran(ran) => Minute::of(ran.time.start),
            Self::Nodes(nodes) => Minute::of(nodes.at),
            Self::Event(event) => Minute::of(event.at),
            Self::Members(members) => Minute::of(members.at),
        }
    }
}

/// Which records of a segment are wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// The minutes.
    pub minutes: RangeInclusive<Minute>,
    /// Only pairs from this node. `None` for all.
    pub source: Option<NodeName>,
    /// Only pairs to this node. `None` for all. If it is also the source, the rows show which
    /// minutes have a record. A pair of the source with itself then has the seconds in which it
    /// measured nothing.
    pub target: Option<NodeName>,
    /// Whether to include events.
    pub events: bool,
    /// Whether to include the nodes and the members of the mesh.
    pub nodes: bool,
}

impl Wanted {
    /// Everything that was recorded in these minutes.
    pub fn all(minutes: RangeInclusive<Minute>) -> Self {
        Self { minutes, source: None, target: None, events: true, nodes: true }
    }

    /// Only the events of a node, and the minutes in which it measured. A pair of a node with
    /// itself has no measurements.
    pub fn events_of(node: &NodeName, minutes: RangeInclusive<Minute>) -> Self {
        let node = Some(node.clone());
        Self { source: node.clone(), target: node, nodes: false, ..Self::all(minutes) }
    }

    /// The measurements of a pair in some minutes, and in the one before, which shows how they
    /// begin.
    pub fn of_pair([source, target]: [&NodeName; 2], minutes: &RangeInclusive<Minute>) -> Self {
        let minutes = minutes.start().plus(-1)..=*minutes.end();
        let [source, target] = [source, target].map(|name| Some(name.clone()));
        Self { minutes, source, target, events: false, nodes: false }
    }

    /// Whether it wants no measurements, but only when they were taken.
    pub fn is_of_minutes(&self) -> bool {
        self.target.is_some() && self.target == self.source
    }

    pub(super) fn includes(&self, at: Wall) -> bool {
        self.minutes.contains(&Minute::of(at))
    }
}
