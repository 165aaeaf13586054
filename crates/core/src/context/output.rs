//! Orders of the core to its driver, and the reports that the driver returns.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::identity::{Incarnation, Instance, NodeName, Record, Target};
use crate::message::{Request, Response};
use crate::pair::packets::Packets;
use crate::pair::series::Timing;
use crate::row::cell::Failure;
use crate::row::route::trace::Flow;
use crate::row::section::failure_detail::FailureDetail;
use crate::row::service_check::ServiceCheck;

/// The number of an order. Probes, calls and checks share one sequence, so a larger number means
/// a later order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Order(u64);

impl Order {
    #[cfg(test)]
    pub(crate) fn new(number: u64) -> Self {
        Self(number)
    }
}

/// Identifies a probe from its order to its report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProbeId(pub(crate) Order);

/// Identifies a call from its order to its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub(crate) Order);

/// Identifies a trace from its order to its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TraceId(pub(crate) Order);

/// Identifies a burst from its order to its results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BurstId(pub(crate) Order);

/// Identifies a bare connection from its order to its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectId(pub(crate) Order);

/// Identifies the request of a peer from its arrival to the reply. The transport chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// An order to the driver.
#[derive(Debug)]
pub enum Output {
    /// Measure this target, and report by [`Core::handle_probe`](crate::Core::handle_probe) after
    /// at most the configured probe timeout.
    Probe {
        /// Identifies it in the report.
        id: ProbeId,
        /// The node to dial, at its target. Another node may answer there.
        peer: Arc<Record>,
        /// The size of its packets.
        packets: Packets,
    },
    /// Send a request to a peer, and report by
    /// [`Core::handle_response`](crate::Core::handle_response).
    Call {
        /// Identifies it in the report.
        id: CallId,
        /// Where to dial.
        target: Target,
        /// The expected peer. `None` if any node may answer.
        peer: Option<Arc<Record>>,
        /// The request.
        request: Request,
        /// The time after which the call has failed. The connection has to be there within
        /// [`CONNECT_TIMEOUT`](crate::limits::CONNECT_TIMEOUT).
        timeout: Duration,
    },
    /// Trace the route to a node, and report by [`Core::handle_trace`](crate::Core::handle_trace)
    /// after at most some seconds.
    Trace {
        /// Identifies it in the report.
        id: TraceId,
        /// The node to trace.
        peer: Arc<Record>,
        /// The connection that failed, whose ports and address the trace has to use. `None` if any
        /// will do.
        flow: Option<Flow>,
        /// How long each router may take to answer.
        patience: Duration,
    },
    /// Try to connect from each of these ports at once, and report by
    /// [`Core::handle_burst`](crate::Core::handle_burst).
    Burst {
        /// Identifies it in the report.
        id: BurstId,
        /// The node to connect to.
        peer: Arc<Record>,
        /// The address of the node at which a probe failed.
        target: SocketAddr,
        /// The ports of this host. For 0, the kernel chooses one.
        source_ports: Vec<u16>,
        /// How long the node may take to answer.
        patience: Duration,
    },
    /// Answer a peer's request.
    Reply {
        /// The request to answer.
        to: RequestId,
        /// The answer.
        response: Response,
    },
    /// Measure a service outside the mesh, and report by
    /// [`Core::handle_check`](crate::Core::handle_check).
    Check(ServiceCheck),
    /// Try to connect to a port that must be closed, send nothing, and report by
    /// [`Core::handle_connect`](crate::Core::handle_connect) after at most some seconds.
    Connect {
        /// Identifies it in the report.
        id: ConnectId,
        /// Where to dial. The host is one that a peer claims.
        target: Target,
        /// The node that should be there.
        node: Arc<Record>,
    },
    /// Another living node already had our name when this bot started. The bot must not run.
    NameTaken(Arc<Record>),
    /// All goodbyes have been sent. The process may end.
    Left,
}

/// How a probe ended.
#[derive(Clone, Debug)]
pub enum ProbeReport {
    /// A node answered.
    Answered {
        /// The measured times.
        timing: Timing,
        /// The name of the node that answered.
        name: NodeName,
        /// The incarnation of that node.
        incarnation: Incarnation,
        /// The instance of that node.
        instance: Instance,
    },
    /// It failed.
    Failed(Failure),
    /// This host could not carry out the probe in time, because it lacks CPU time or file
    /// descriptors. The result is discarded, because it shows nothing about the network.
    Discarded,
    /// A report with an additional detail.
    Detailed(Box<Self>, FailureDetail),
}

impl ProbeReport {
    /// Adds a detail to the report.
    #[must_use]
    pub fn with_detail(self, failure_detail: Option<FailureDetail>) -> Self {
        match failure_detail {
            Some(failure_detail) => Self::Detailed(Box::new(self), failure_detail),
            None => self,
        }
    }

    /// Splits the report from its detail.
    pub fn apart(self) -> (Self, Option<FailureDetail>) {
        match self {
            Self::Detailed(report, failure_detail) => (report.apart().0, Some(failure_detail)),
            report => (report, None),
        }
    }
}

/// Why a call has no response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallError {
    /// The kind of failure.
    pub failure: Failure,
    /// A description for people.
    pub detail: String,
}

impl From<Failure> for CallError {
    fn from(failure: Failure) -> Self {
        Self { failure, detail: failure.as_str().to_owned() }
    }
}

/// Outputs that the driver has not taken yet, and the number of the latest order.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    waiting: VecDeque<Output>,
    latest: Order,
}

impl Outbox {
    /// Returns the number for a new order.
    pub(crate) fn number(&mut self) -> Order {
        self.latest.0 += 1;
        self.latest
    }

    /// The number of the latest order.
    pub(crate) fn latest(&self) -> Order {
        self.latest
    }

    pub(crate) fn push(&mut self, output: Output) {
        self.waiting.push_back(output);
    }

    pub(crate) fn take(&mut self) -> Option<Output> {
        self.waiting.pop_front()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }
}
