//! The messages between bots, as plain data. The transport encodes and decodes them.

pub(crate) mod digest;

use std::sync::Arc;
use std::time::Duration;

use crate::identity::{Incarnation, Instance, MeshName, NodeName, Record};
use crate::row::cell::Failure;
use crate::row::roster::{PackedRoster, RosterId};
use crate::row::route::trace::{NoTrace, Route};
use crate::row::{Frame, Patch, Row, Version};
use crate::util::time::Time;
use digest::{Entry, Lines};

/// A request between bots.
#[derive(Clone, Debug)]
pub enum Request {
    /// Asks to join the mesh, with the record of the sender.
    Join(Arc<Record>),
    /// Asks for the record of the receiver.
    Identify,
    /// Exchanges gossip.
    Exchange(Box<Exchange>),
    /// Asks the receiver to probe this node and to report the result.
    IndirectProbe(Instance),
    /// Asks for the route from one node to another. If the receiver is not the source, it passes
    /// the request on.
    Route {
        /// The node that traces.
        source: Instance,
        /// The node to trace.
        target: NodeName,
    },
}

/// The answer to a [`Request`].
#[derive(Clone, Debug)]
pub enum Response {
    /// To [`Request::Join`].
    Join(JoinAnswer),
    /// To [`Request::Identify`].
    Identify(Arc<Record>),
    /// To [`Request::Exchange`].
    Exchange(Box<Exchange>),
    /// To [`Request::Exchange`]: the sender has to join first.
    NotAdmitted,
    /// To [`Request::Exchange`] for another node, with the record of the node that answers.
    NotMe(Arc<Record>),
    /// To [`Request::IndirectProbe`].
    IndirectProbe(Answer),
    /// To [`Request::Route`].
    Route(Result<Box<Route>, NoTrace>),
    /// To any request: the peer is alive, but has no time to handle it.
    Busy,
    /// To [`Request::Exchange`]: the peer is alive, but its answer has a type of a later release.
    /// To [`Request::Route`]: the peer is of a release that does not know this request.
    Unknown,
}

/// The result of a join.
#[derive(Clone, Debug)]
pub enum JoinAnswer {
    /// The sender was admitted. This is the record of the node that admitted it.
    Admitted(Arc<Record>),
    /// The target is the address of the sender itself.
    Yourself,
    /// Another living node has the name of the sender.
    NameTaken(Arc<Record>),
    /// A former incarnation of the name was larger than the one of the sender, which has to try
    /// again with a larger one.
    Outdated(Incarnation),
    /// The sender cannot be reached at its target, for this reason.
    Unreachable(String),
    /// The node that answers belongs to another mesh, which has this name.
    OtherMesh(MeshName),
    /// The sender has to try again later.
    Busy,
    /// A node answers at the target, and cannot admit the sender now. The driver detects this. It
    /// is never sent.
    Deferred {
        /// Why, and what to do about it.
        why: &'static str,
        /// The shortest pause before the next request. `None` if the baseline is enough.
        pause: Option<Duration>,
    },
    /// An answer that only a later release knows, by its number on the wire.
    Unknown(i32),
}

/// The result of an indirect probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The peer reached the node.
    Reached,
    /// The peer did not reach the node.
    Failed(Failure),
    /// The peer does not know the node, or has no capacity for the probe.
    Unknown,
}

/// A gossip message. Each side reports what it has, requests what it is missing, and sends what the
/// other side is missing.
#[derive(Clone, Debug, Default)]
pub struct Exchange {
    /// The sender.
    pub from: Option<Instance>,
    /// The intended receiver. `None` if any node may handle the message.
    pub to: Option<Instance>,
    /// The range of instances for which `lines`, or else `entries`, are complete: the sender does
    /// not know a member of this range that they do not list. `None` if the message only pushes
    /// changes.
    pub range: Option<InstanceRange>,
    /// Summaries of members: their incarnation, heartbeat and row version.
    pub entries: Vec<Entry>,
    /// The same for members of the range, identified by their places in it.
    pub lines: Option<Lines>,
    /// Records of members.
    pub records: Vec<Heard>,
    /// Rows and parts of rows.
    pub rows: Vec<RowNews>,
    /// Rosters that rows refer to.
    pub rosters: Vec<PackedRoster>,
    /// Suspected members: no bot could reach them.
    pub suspicions: Vec<Suspicion>,
    /// A hash of the missing nodes that the sender knows. A digest and its answer contain it. 0 if
    /// there are none, or if the release of the sender does not support it.
    pub missing_digest: u64,
    /// Missing nodes: the sender expects them in the mesh, and considers them dead.
    pub missing: Vec<Instance>,
    /// Instances whose record the receiver should send.
    pub wants_records: Vec<Instance>,
    /// Instances whose row the receiver should send, with the version that the sender already has.
    pub wants_rows: Vec<(Instance, Version)>,
    /// Rosters that the receiver should send.
    pub wants_rosters: Vec<RosterId>,
    /// Number of parts that were left out on arrival because they were malformed, too many, or of a
    /// later release. It is never sent.
    pub unread: u32,
}

/// A range of instances. It includes both ends and is never empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InstanceRange {
    low: Instance,
    high: Instance,
}

impl InstanceRange {
    /// Every instance.
    pub const ALL: Self = Self { low: Instance(0), high: Instance(u64::MAX) };
    /// A range without any node, because no node has the instance 0.
    pub const NOBODY: Self = Self { low: Instance(0), high: Instance(0) };

    /// The range from `low` to `high`. `None` if `high` is smaller than `low`.
    pub fn new(low: Instance, high: Instance) -> Option<Self> {
        (low <= high).then_some(Self { low, high })
    }

    /// The first instance.
    pub fn low(self) -> Instance {
        self.low
    }

    /// The last instance.
    pub fn high(self) -> Instance {
        self.high
    }

    pub(crate) fn contains(self, instance: Instance) -> bool {
        self.bounds().contains(&instance)
    }

    pub(crate) fn bounds(self) -> std::ops::RangeInclusive<Instance> {
        self.low..=self.high
    }
}

/// The record of a member, with the information that the sender has about its liveness.
#[derive(Clone, Debug)]
pub struct Heard {
    /// Its record.
    pub record: Arc<Record>,
    /// The version of its row in which a pair last changed its state, as of its highest heartbeat.
    /// 0 if none did.
    pub changed: Version,
    /// Its highest heartbeat.
    pub heartbeat: u64,
    /// Time since that heartbeat was made.
    pub age: Duration,
    /// Whether the member left.
    pub left: bool,
}

impl Heard {
    /// For a node that sent its record just now.
    pub(crate) fn answered(record: Arc<Record>) -> Self {
        Self { record, changed: 0, heartbeat: 0, age: Duration::ZERO, left: false }
    }
}

/// An update of a row: a frame, patches, or both.
#[derive(Clone, Debug)]
pub struct RowNews {
    /// The node whose row it is.
    pub source: Instance,
    /// A whole row with its age. `None` if the receiver only lacks patches.
    pub frame: Option<(Arc<Frame>, Duration)>,
    /// Patches in ascending order of their versions. They all count as old as the latest version of
    /// the row.
    pub patches: Vec<Arc<Patch>>,
    /// Age of the latest version.
    pub age: Duration,
}

/// A suspicion: no bot could reach this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Suspicion {
    /// Which incarnation of which node.
    pub instance: Instance,
    /// Time since the first failure.
    pub age: Duration,
    /// Whether every attempt was refused.
    pub refused: bool,
}

impl RowNews {
    /// The update for a peer that has `version` of the row. `None` if the peer is up to date.
    pub(crate) fn since(source: Instance, row: &Row, version: Version, now: Time) -> Option<Self> {
        if version >= row.version() {
            return None;
        }
        let whole = version < row.frame().version();
        let frame = whole.then(|| (Arc::clone(row.frame()), row.frame_age(now)));
        let patches = row.patches_since(version).to_vec();
        Some(Self { source, frame, patches, age: row.age(now) })
    }

    /// The version of the row after this update. 0 if the update is empty.
    pub fn version(&self) -> Version {
        let frame = self.frame.as_ref().map_or(0, |(frame, _)| frame.version());
        self.patches.last().map_or(frame, |patch| patch.version().max(frame))
    }

    /// The share of an exchange that this update uses, in bytes. It is the packed size, or two
    /// bytes for each cell if that is more, because reading a cell costs as much.
    pub(crate) fn weight(&self) -> usize {
        self.packed_len().max(2 * self.cells_len())
    }

    /// The number of cells in the frame and the patches.
    pub fn cells_len(&self) -> usize {
        let frame = self.frame.as_ref().map_or(0, |(frame, _)| frame.cells_len());
        frame + self.patches.iter().map(|patch| patch.cells_len()).sum::<usize>()
    }

    pub(crate) fn packed_len(&self) -> usize {
        let frame = self.frame.as_ref().map_or(0, |(frame, _)| frame.packed_len());
        16 + frame + self.patches.iter().map(|patch| patch.packed_len()).sum::<usize>()
    }
}

impl Request {
    /// Whether it reports that a node left. It matters even if its sender no longer waits.
    pub fn has_goodbye(&self) -> bool {
        matches!(self, Self::Exchange(exchange) if exchange.entries.iter().any(|entry| entry.line.left))
    }
}

impl Exchange {
    /// Approximate number of bytes on the wire. The error is a few bytes per element.
    pub fn packed_len(&self) -> usize {
        let entries: usize = self.entries.iter().map(Entry::packed_len).sum();
        let lines = self.lines.as_ref().map_or(0, Lines::packed_len);
        let records: usize = self.records.iter().map(|heard| heard.record.packed_len() + 8).sum();
        let rows: usize = self.rows.iter().map(RowNews::packed_len).sum();
        let rosters: usize = self.rosters.iter().map(|roster| roster.packed_len() + 4).sum();
        let missing = if self.missing_digest == 0 { 0 } else { 9 } + 8 * self.missing.len();
        let wants = 9 * self.wants_records.len()
            + 14 * self.wants_rows.len()
            + 18 * self.wants_rosters.len();
        48 + entries
            + lines
            + records
            + rows
            + rosters
            + wants
            + missing
            + 16 * self.suspicions.len()
    }

    /// Whether it is a digest, which is complete for a range. Otherwise it only pushes changes.
    pub fn is_digest(&self) -> bool {
        self.range.is_some()
    }

    /// Whether it contains nothing that is worth sending.
    pub fn is_empty(&self) -> bool {
        self.range.is_none()
            && self.entries.is_empty()
            && self.lines.is_none()
            && self.records.is_empty()
            && self.rows.is_empty()
            && self.rosters.is_empty()
            && self.suspicions.is_empty()
            && self.missing.is_empty()
            && self.wants_records.is_empty()
            && self.wants_rows.is_empty()
            && self.wants_rosters.is_empty()
    }
}
