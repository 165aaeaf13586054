//! Facts about the bad pairs of one cause in the matrix.

use std::time::Duration;

use canary_core::{Failure, FailureDetail, NodeName, PortShare, Status, Time};

use super::quorum::Quorum;
use super::route::FaultyRoute;
use crate::model::Layer;
use crate::model::impact::{Impact, Tolerance};
use crate::types::incident::{Culprit, Way};

/// All that the sentence about a cause in the matrix needs.
#[derive(Clone, Debug)]
pub(crate) struct BadPairs {
    pub(crate) layer: Layer,
    pub(crate) summary: FailureSummary,
    pub(crate) culprit: CulpritFacts,
    /// The direction in which packets are lost. `None` if it is both, or not clear.
    pub(crate) lost: Option<Way>,
    /// The direction in which packets take longer. `None` if it is both, or not clear.
    pub(crate) delay: Option<OneWayDelay>,
    /// The direction of the connections that go wrong. `None` if it is both, or not clear.
    pub(crate) impacted: Option<Way>,
}

/// A summary of the bad pairs of a cause.
#[derive(Clone, Debug, Default)]
pub(crate) struct FailureSummary {
    /// The kinds of failure, the most frequent first.
    pub(crate) failures: Vec<FailureCount>,
    /// The detail that most of them have in common.
    pub(crate) failure_detail: Option<FailureDetail>,
    /// The size of the largest packets that arrive, if larger ones are lost.
    pub(crate) packet_bytes_max: Option<u16>,
    /// When they began to be bad.
    pub(crate) since: Option<Time>,
    /// The most attempts in a row that failed.
    pub(crate) streak: u8,
    /// The number of bad pairs that only stand for the death of a node, and are not required in
    /// either direction.
    pub(crate) unrequired: usize,
    /// The number of all other bad pairs.
    pub(crate) pairs: usize,
    /// Only for attempts that go wrong now and then.
    pub(crate) rates: FlawRates,
    /// The effect of these attempts on applications.
    pub(crate) impact: Impact,
    /// The limits of their paths.
    pub(crate) tolerance: Tolerance,
    /// The index of a source on the side whose attempts go wrong, if those of the other side do not.
    pub(crate) impacted_source: Option<usize>,
}

impl FailureSummary {
    /// The most frequent kind of failure.
    pub(crate) fn main_failure(&self) -> Option<Failure> {
        self.failures.first().map(|first| first.failure)
    }
}

/// How often one kind of failure happened.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FailureCount {
    pub(crate) failure: Failure,
    pub(crate) count: usize,
}

impl FailureCount {
    /// Counts failures by kind. The most frequent comes first.
    pub(crate) fn by_frequency(failures: impl Iterator<Item = Failure>) -> Vec<Self> {
        let mut counts: Vec<Self> = Vec::new();
        for failure in failures {
            match counts.iter_mut().find(|known| known.failure == failure) {
                Some(known) => known.count += 1,
                None => counts.push(Self { failure, count: 1 }),
            }
        }
        counts.sort_by(|a, b| b.count.cmp(&a.count).then(a.failure.cmp(&b.failure)));
        counts
    }
}

/// How often attempts go wrong. Shares are from 0 to 1, and of all attempts.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FlawRates {
    /// The share of attempts with any flaw.
    pub(crate) bad_share: f64,
    /// The share of attempts that failed.
    pub(crate) failed_share: f64,
    /// The share of attempts that failed in pairs that have not worked since.
    pub(crate) still_failing_share: f64,
    /// The time from the first tenth of the bad attempts to the last.
    pub(crate) lasted: Duration,
    /// When the latest bad attempt ended.
    pub(crate) latest: Option<Time>,
    /// The median round trip of the slow attempts.
    pub(crate) slow: Duration,
    /// The median of their baseline round trips.
    pub(crate) baseline: Duration,
    /// How many connections fail, if they are always the same ones.
    pub(crate) same_ports: Option<PortShare>,
}

/// A delay in only one direction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OneWayDelay {
    pub(crate) way: Way,
    /// The median of the additional time.
    pub(crate) longer_by: Duration,
}

/// The culprit of a cause, with the facts that depend on its shape.
#[derive(Clone, Debug)]
pub(crate) enum CulpritFacts {
    Node(NodeFacts),
    Path(PathFacts),
    Groups(GroupsFacts),
    Shared(SharedFacts),
}

/// A node that is blamed.
#[derive(Clone, Debug)]
pub(crate) struct NodeFacts {
    pub(crate) name: NodeName,
    /// The host of its address.
    pub(crate) host: String,
    /// The direction of the bad pairs. `None` if it is both.
    pub(crate) way: Option<Way>,
    pub(crate) status: Status,
    /// Whether its rows arrive.
    pub(crate) is_heard: bool,
    /// Whether there is evidence of it from after the first failure.
    pub(crate) is_alive: bool,
    /// Whether it has made attempts of its own after the first failure.
    pub(crate) has_tried: bool,
    /// Whether its address has refused connections while its bot was running.
    pub(crate) refused_while_running: bool,
    /// Whether a firewall in front of it rejects packets.
    pub(crate) is_rejected: bool,
    pub(crate) shortage: Option<Shortage>,
    /// The number of other expected nodes that must reach it.
    pub(crate) others: usize,
    /// The nodes with which it has required pairs, if these are not all others.
    pub(crate) peers: Option<NamedSide>,
    /// Whether the results arrive of any other node that must reach it.
    pub(crate) has_witness: bool,
    /// The other nodes that are known to have tried to connect to it.
    pub(crate) inbound: Reach,
    /// How many nodes it fails to connect to.
    pub(crate) outbound_failing: usize,
    /// How many nodes it reaches. `None` if it has published nothing since the first failure.
    pub(crate) outbound_working: Option<usize>,
}

/// How many pairs fail, and how many work.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Reach {
    pub(crate) failing: usize,
    pub(crate) working: usize,
}

/// A problem that a node reported about itself, and that explains why its connections fail.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Shortage {
    /// It lacks descriptors, ports or memory.
    Resources,
    /// It has stopped measuring.
    Stopped,
}

/// A path that is blamed.
#[derive(Clone, Debug)]
pub(crate) struct PathFacts {
    pub(crate) source: NodeName,
    pub(crate) target: NodeName,
    pub(crate) both_ways: bool,
    /// Whether the other direction is known to work.
    pub(crate) back_works: bool,
    /// Whether the mesh has further nodes to compare with.
    pub(crate) has_others: bool,
}

/// The paths between two groups that are blamed.
#[derive(Clone, Debug)]
pub(crate) struct GroupsFacts {
    pub(crate) from: NamedSide,
    pub(crate) to: NamedSide,
    pub(crate) both_ways: bool,
    /// Whether the rules require any pair in the other direction.
    pub(crate) has_way_back: bool,
    /// For a partition: the nodes that reach both sides.
    pub(crate) bridges: Vec<NodeName>,
    /// For a partition: the size of a side from which no results arrive.
    pub(crate) silent_nodes: Option<usize>,
    /// Whether people miss the side `to` rather than `from`. Sentences name that side first.
    pub(crate) is_to_lost: bool,
}

/// One side of a fault between groups.
#[derive(Clone, Debug)]
pub(crate) struct NamedSide {
    pub(crate) nodes: Vec<NodeName>,
    /// The labels that together name these nodes, such as `zone=a`. Empty if there are none.
    pub(crate) labels: Vec<String>,
    /// Whether these are all nodes outside the other side.
    pub(crate) is_rest: bool,
}

/// Something that all paths share, or all paths between the groups of a label.
#[derive(Clone, Debug)]
pub(crate) struct SharedFacts {
    /// Such as `zone=*`. `None` for all paths.
    pub(crate) label: Option<String>,
    /// The number of groups.
    pub(crate) groups: usize,
}

/// A further fact about a cause in the matrix.
#[derive(Clone, Debug)]
pub(crate) enum PairsRemark {
    /// People can log in to `host` through `jump`.
    JumpHost { jump: NodeName, host: NodeName },
    /// Which side of a cut has the majority of each quorum, and how many more quorums there are.
    Quorums { listed: Vec<Quorum>, more: usize },
    /// Where the failing paths end.
    Route(FaultyRoute),
    /// So many of all probes were bad. `comes_and_goes` means that calm times are not counted.
    Counts { layer: Layer, bad: f64, all: f64, comes_and_goes: bool },
    /// This culprit may be the cause instead. `None` stands for chance.
    Rival(Option<Culprit>),
}
