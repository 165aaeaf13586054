//! How often old bots measure, and how often they may be measured.

use std::time::Duration;

use canary_core::{Config, OutsideGossip};

use crate::old_bot::is_old_bot;

/// Interval at which an old bot measures one random other node.
const MEASURE_INTERVAL: Duration = Duration::from_secs(3);
/// After this many measurements for each node of the mesh, an old bot has measured every node,
/// except for one in 3,000.
const MEASUREMENTS_PER_NODE: u32 = 8;

/// The facts about old bots that [`canary_core::Core::with_outside_gossip`] needs.
pub fn outside_gossip(config: &Config) -> OutsideGossip {
    let probe_rate_max = config.original_rate_max;
    OutsideGossip { contains: is_old_bot, probe_rate_max, results_valid_for }
}

/// The time within which an old bot measures each of this many other nodes.
fn results_valid_for(nodes: usize) -> Duration {
    let nodes = u32::try_from(nodes).unwrap_or(u32::MAX);
    MEASURE_INTERVAL.saturating_mul(nodes.saturating_mul(MEASUREMENTS_PER_NODE))
}
