//! Facts about members that take no part in gossip. The core gets them from its driver.

use std::time::Duration;

use crate::identity::Record;

/// Which members take no part in gossip, and at which pace they are measured and measure.
///
/// The core probes such a member and asks it for its own heartbeat, but never about other nodes.
/// Other members publish its row.
#[derive(Clone, Copy, Debug)]
pub struct OutsideGossip {
    /// Whether the node with this record takes no part in gossip.
    pub contains: fn(&Record) -> bool,
    /// Probes per second that all bots together may send to one such member.
    pub probe_rate_max: f64,
    /// How long the successes of such a member stay valid if the mesh has this many other nodes.
    pub results_valid_for: fn(usize) -> Duration,
}

impl OutsideGossip {
    /// All members take part in gossip.
    pub(crate) const NONE: Self = Self {
        contains: |_| false,
        probe_rate_max: f64::INFINITY,
        results_valid_for: |_| Duration::ZERO,
    };
}
