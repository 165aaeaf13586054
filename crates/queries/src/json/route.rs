//! The route between two nodes.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The route between two nodes. Each node traces its own direction for this response, unless it did
/// so in the last seconds.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct NodeRoute {
    pub source: String,
    pub target: String,
    /// The check, if the target is a service. It has no route back. Absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
    /// The result in one sentence.
    pub answer: String,
    /// During an incident about lost packets of this pair: a sentence that names the link or router
    /// that loses them, or says why none is named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loss: Option<String>,
    /// From the source to the target.
    pub there: RouteWay,
    /// From the target to the source.
    pub back: RouteWay,
    /// Traces about present faults from the zone of the source to the zone of the target, of at most
    /// eight sources. Some have ports that work. Without zones, they are those of this pair.
    #[serde(default)]
    pub alike: Vec<RouteTrace>,
}

/// The route in one direction.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct RouteWay {
    /// The latest trace. Null if there is none.
    pub now: Option<RouteTrace>,
    /// An earlier trace for comparison. If the latest one did not reach the target, it is the latest
    /// one that did, or that reached another node in its zone. Otherwise it is the latest one that
    /// did not, if there is one.
    pub before: Option<RouteTrace>,
    /// Why there is no new trace; null if there is one.
    pub problem: Option<String>,
}

/// One trace: connection attempts whose packets end at the first router, at the second one, and so
/// on.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct RouteTrace {
    pub at: String,
    /// The traced node.
    pub target: String,
    /// Its address and port.
    pub target_address: String,
    /// The source port of all packets. Routers choose one of several parallel links by it.
    pub source_port: u16,
    /// Whether a probe failed with the same ports.
    pub is_of_failure: bool,
    /// Whether these ports fail every time while others work: one of several parallel links is
    /// broken.
    pub others_work: bool,
    /// The routers in their order.
    pub hops: Vec<RouteHop>,
    /// How the trace ended: `reached`, `refused` by the target or a firewall, `rejected` by a router,
    /// `unreachable` because a router has no way to the target, `loop`, or `silent` if nothing behind
    /// the last router answered.
    pub end: String,
    /// The router that rejected the packets, or has no way to the target. Null for any other end.
    pub end_address: Option<String>,
}

/// One router.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct RouteHop {
    /// Null if the router did not answer.
    pub address: Option<String>,
    /// Time until it answered.
    pub rtt_seconds: Option<f64>,
}
