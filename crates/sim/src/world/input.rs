//! Everything that can arrive at a host: packets, results and wake-ups.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    BothEnds, BurstId, CallError, CallId, CheckReport, ConnectId, Failure, FailureDetail, NodeName,
    PortResult, ProbeId, ProbeReport, Record, Request, Response, ServiceCheck, Target, Time, Trace,
    TraceId,
};
use canary_old_bots::Sample;

use super::HostId;

#[derive(Clone, Copy, Debug)]
pub(super) struct Waiting {
    pub(super) caller: HostId,
    pub(super) caller_run: u64,
    pub(super) call: CallId,
}

/// The request of a probe, when it arrives at the host that it measures.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProbeRequest {
    pub(super) prober: HostId,
    pub(super) prober_run: u64,
    pub(super) probe: ProbeId,
    /// When it was sent.
    pub(super) sent: Time,
    pub(super) connect: Duration,
    /// Segments that the prober's kernel has retransmitted so far.
    pub(super) retransmissions: u32,
    /// More details of the result.
    pub(super) detail: Option<FailureDetail>,
    /// `None` unless both hosts have a [`Clock`](super::Clock).
    pub(super) both_ends: Option<BothEnds>,
}

#[derive(Debug)]
pub(super) enum Input {
    Wake,
    /// A message between old bots and new ones.
    V1(V1),
    /// A starved process may run again.
    Thaw,
    ProbeRequest(ProbeRequest),
    /// The result of a check of a service outside the mesh.
    Checked(Box<Checked>),
    Request {
        request: Request,
        from: Waiting,
    },
    Response {
        call: CallId,
        result: Result<Response, CallError>,
        /// The host that answered; `None` if none did.
        from: Option<HostId>,
    },
    Probe {
        probe: ProbeId,
        report: ProbeReport,
        /// The host that answered; `None` if none did.
        from: Option<HostId>,
    },
    Trace {
        id: TraceId,
        result: Result<Trace, String>,
    },
    Connect {
        id: ConnectId,
        is_open: bool,
    },
    Burst {
        id: BurstId,
        results: Vec<PortResult>,
    },
}

impl Input {
    /// The host that sent the packet with this input; `None` if there was no packet.
    pub(super) fn sender(&self) -> Option<HostId> {
        match self {
            Self::Wake
            | Self::Thaw
            | Self::Checked(_)
            | Self::Trace { .. }
            | Self::Connect { .. }
            | Self::Burst { .. } => None,
            Self::V1(v1) => v1.sender(),
            Self::ProbeRequest(request) => Some(request.prober),
            Self::Request { from, .. } => Some(from.caller),
            Self::Response { from, .. } | Self::Probe { from, .. } => *from,
        }
    }
}

/// The result of a check of a service.
#[derive(Debug)]
pub(super) struct Checked {
    pub(super) check: ServiceCheck,
    /// `None` if the host could not try.
    pub(super) report: Option<CheckReport>,
}

/// A message of `mesh.v1`, or the request by which new bots recognize each other.
#[derive(Clone, Debug)]
pub(super) enum Message {
    Identify,
    Join(NodeName, Target),
    Ping(NodeName, Target),
    /// Reports a node.
    Discover(NodeName, Target),
    Push(Vec<Sample>),
    Rtt,
}

#[derive(Clone, Debug)]
pub(super) enum Reply {
    Empty,
    NewBot(Arc<Record>),
    /// The bot does not speak `mesh.v2`.
    Unimplemented,
    /// Its name, and the nodes that it knows.
    Joined(NodeName, Vec<(NodeName, Target)>),
    NotUnique,
}

#[derive(Debug)]
pub(super) enum V1 {
    /// A new bot checks its old bots.
    Update,
    /// A loop of an old bot.
    Join,
    Measure,
    Push,
    Ping,
    PingAgain(NodeName, u32),
    Call {
        message: Message,
        from: HostId,
        from_run: u64,
        number: u64,
    },
    Answer {
        number: u64,
        answer: Result<Reply, Failure>,
        from: Option<HostId>,
    },
    /// The time of the task that waits by this number is over. If the task needs it, `listening`
    /// has the process that listened at an address.
    Over {
        number: u64,
        listening: Option<(Target, Option<u64>)>,
    },
}

impl V1 {
    pub(super) fn sender(&self) -> Option<HostId> {
        match self {
            Self::Call { from, .. } => Some(*from),
            Self::Answer { from, .. } => *from,
            _ => None,
        }
    }
}
