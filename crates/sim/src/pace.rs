//! How often a real bot runs its diagnosis.

use std::time::Duration;

use canary_insight::Sight;

/// The CPU time of an observation, for each pair and for each failing one.
const COST: (Duration, Duration) = (Duration::from_nanos(10), Duration::from_nanos(550));

/// How long a real bot waits after an observation of so many nodes and failing pairs.
pub(crate) fn pause_after(sight: Sight) -> Duration {
    let cost = COST.0 * sight.nodes.pow(2) as u32 + COST.1 * sight.failed as u32;
    canary_insight::pause_after(cost, cost)
}
