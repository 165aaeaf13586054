//! How long a cause must last before it becomes an incident.

use std::time::Duration;

use canary_core::Note;

use super::Facts;
use crate::cause::Cause;
use crate::evidence::{Evidence, Layer};
use crate::finding::Finding;
use crate::limits::{
    ATTEMPT, BROKEN_STREAK, HOLD, HOLD_QUALITY, PROPAGATION, RESULTS_MISSING_MAX, UNSETTLED_FACTOR,
};

/// A reason to wait, when it applies, and for how long.
struct Reason(fn(&Facts<'_>) -> bool, fn(&Facts<'_>) -> Duration);

/// How long a finding must blame the same culprit. The longest time applies.
const UNCHANGED: &[Reason] = &[
    // All rows that the fault changes arrive within this time.
    Reason(|_| true, |_| HOLD),
    // Slowness and loss come and go.
    Reason(|facts| !facts.evidence.layer.is_hard(), |_| HOLD_QUALITY),
];

/// How long ago a cause must have begun. The longest time applies.
const LASTING: &[Reason] = &[
    // Pairs that recover sooner are intermittent.
    Reason(|facts| facts.evidence.layer == Layer::Failing, |_| HOLD),
    // Once half of the pairs of two nodes have been measured, it is clear whether more fails than
    // the path between them.
    Reason(
        |facts| !facts.is_clear() && facts.is_path(),
        |facts| until_known(facts.evidence.matrix.pair_interval() / 2),
    ),
    // All pairs that would contradict a block, or the fault of a node, must have been measured.
    Reason(
        |facts| !facts.is_clear() && !facts.is_path(),
        |facts| until_known(facts.evidence.matrix.pair_interval()),
    ),
    // The target accepts connections and does not answer. The next attempts show whether large
    // packets are lost.
    Reason(
        |facts| !facts.is_clear() && facts.is_path() && facts.summary.note == Some(Note::Accepted),
        |facts| until_known((facts.evidence.matrix.pair_interval() + ATTEMPT) * 2),
    ),
    // If one of several parallel links is broken, some of the many pairs that use it always fail
    // several times in a row.
    Reason(
        |facts| facts.is_path_of_unsteady_node(),
        |facts| facts.evidence.matrix.pair_interval() * u32::from(BROKEN_STREAK),
    ),
    // Many results are missing. After this time the cause is stated without them.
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

/// Delays failures of nodes that lose packets, because some of their pairs always fail for a
/// moment.
pub(crate) fn wait_for_lossy_paths(findings: &mut [Finding], evidence: &Evidence<'_>) {
    for finding in findings {
        let Some((_, cause @ (Cause::Block(_) | Cause::Path { .. }))) = &finding.cause else {
            continue;
        };
        if !cause.block(evidence).sides().0.is_disjoint(&evidence.lossy) {
            finding.unchanged_for *= UNSETTLED_FACTOR;
        }
    }
}
