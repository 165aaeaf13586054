//! How long a cause must last before it becomes an incident.

use std::time::Duration;

use canary_core::FailureDetail;

use super::Facts;
use crate::evidence::Layer;
use crate::limits::{ATTEMPT, BROKEN_STREAK, HOLD, HOLD_QUALITY, PROPAGATION, RESULTS_MISSING_MAX};

/// A reason to wait, when it applies, and for how long. Its comment names a fault that is blamed on
/// a wrong culprit without it.
struct Reason(fn(&Facts<'_>) -> bool, fn(&Facts<'_>) -> Duration);

/// How long a finding must blame the same culprit. The longest time applies.
const UNCHANGED: &[Reason] = &[
    // Rows arrive one after the other. The first ones of a zone cut show only a part of it.
    Reason(|_| true, |_| HOLD),
    // Slowness and loss come and go. If half of the flows of a zone are lost, the first pairs that
    // show it have a pattern by chance.
    Reason(|facts| !facts.evidence.layer.is_hard(), |_| HOLD_QUALITY),
    // If the uplink of a zone goes up and down, the rows of the zone arrive late. Until then, only
    // the connections to the zone seem to fail.
    Reason(
        |facts| facts.evidence.layer == Layer::Unsteady && facts.is_one_way_block(),
        |_| HOLD_QUALITY * 2,
    ),
];

/// How long ago a cause must have begun. The longest time applies.
const LASTING: &[Reason] = &[
    // Pairs that recover sooner are intermittent. If two machines have one address, some pairs of
    // the node fail at every moment, but not the same ones.
    Reason(|facts| facts.evidence.layer == Layer::Failing, |_| HOLD),
    // All pairs that would contradict a block, or the fault of a node, must have been measured. If
    // pairs are measured rarely, a cut hides the few nodes that still reach both sides.
    Reason(
        |facts| !facts.is_clear() && !facts.is_path(),
        |facts| until_known(facts.evidence.matrix.pair_interval()),
    ),
    // The target accepts connections and does not answer. If the path loses the large packets of a
    // TLS handshake, only the next attempts show this.
    Reason(
        |facts| {
            !facts.is_clear()
                && facts.is_path()
                && facts.summary.failure_detail == Some(FailureDetail::Accepted)
        },
        |facts| until_known((facts.evidence.matrix.pair_interval() + ATTEMPT) * 2),
    ),
    // If one of several parallel links is broken, some of the many pairs that use it always fail
    // several times in a row.
    Reason(
        |facts| !facts.is_clear() && facts.is_path_of_unsteady_node(),
        |facts| facts.evidence.matrix.pair_interval() * u32::from(BROKEN_STREAK),
    ),
    // Beside a broken path, a few such pairs look like a small partition. The more pairs fail
    // together, the sooner chance is ruled out. A path has two.
    Reason(
        |facts| facts.score.bad < BROKEN_STREAK.into() && facts.is_block_of_unsteady_node(),
        |facts| {
            let turns = 2 * u32::from(BROKEN_STREAK) / facts.score.bad.max(2) as u32;
            facts.evidence.matrix.pair_interval() * turns
        },
    ),
    // While many results are missing, one path that loses large packets looks like a whole zone.
    // After this time the cause is stated without them.
    Reason(|facts| !facts.is_known(), |_| RESULTS_MISSING_MAX),
];

/// The time until all attempts of a turn have ended, and all bots know their results.
fn until_known(turn: Duration) -> Duration {
    turn + ATTEMPT + PROPAGATION * 2
}

fn longest(reasons: &[Reason], facts: &Facts<'_>) -> Duration {
    let applying = reasons.iter().filter(|Reason(applies, _)| applies(facts));
    applying.map(|Reason(_, time)| time(facts)).max().unwrap_or_default()
}

/// How long a finding must blame the same culprit before it becomes an incident.
pub(super) fn unchanged(facts: &Facts<'_>) -> Duration {
    longest(UNCHANGED, facts)
}

/// How long a cause must have lasted before it becomes an incident.
pub(super) fn lasting(facts: &Facts<'_>) -> Duration {
    longest(LASTING, facts)
}
