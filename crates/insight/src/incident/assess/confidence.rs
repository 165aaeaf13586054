//! How sure a cause is.

use canary_core::Failure;

use super::Facts;
use crate::incident::{Confidence, Kind};

/// A reason why a cause is not certain.
struct Reason {
    /// The highest confidence if this reason applies.
    confidence_max: Confidence,
    /// Follows `medium confidence:` in the evidence.
    why: &'static str,
    applies: fn(&Facts<'_>) -> bool,
}

/// The confidence is high, unless one of these reasons applies. Each comment names a fault in which
/// the culprit may be wrong.
const REASONS: &[Reason] = &[
    // In a mesh of two, either node may be the broken one.
    Reason {
        confidence_max: Confidence::Low,
        why: "another cause explains the failures almost as well",
        applies: |facts| facts.found.margin < 2.0,
    },
    // If most rows do not arrive, a node that few bots reach looks like one failing path.
    Reason {
        confidence_max: Confidence::Low,
        why: "the results of many nodes are missing",
        applies: |facts| !facts.is_known(),
    },
    // The lossy uplink of one node may look like that of its small zone.
    Reason {
        confidence_max: Confidence::Medium,
        why: "another cause is possible, but less likely",
        applies: |facts| facts.found.margin < 4.0,
    },
    // If pairs are measured rarely, a part of a cut may look like a path of its own.
    Reason {
        confidence_max: Confidence::Medium,
        why: "only few measurements show it",
        applies: |facts| facts.found.score.value < 8.0,
    },
    // Hosts that lose power together look like a cut.
    Reason {
        confidence_max: Confidence::Medium,
        why: "no results arrive from one side, so its nodes may be down instead",
        applies: |facts| {
            facts.kind == Kind::Partition && facts.block.silent_side(facts.evidence).is_some()
        },
    },
    // If all other bots crash, the last one sees the same as if a firewall rejected it.
    Reason {
        confidence_max: Confidence::Medium,
        why: "connections are refused, so all other nodes may be down instead",
        applies: |facts| {
            facts.kind == Kind::HostCutOff && facts.summary.main() == Some(Failure::Refused)
        },
    },
];

/// The confidence in a cause, and the reasons why it is not higher.
pub(super) fn of(facts: &Facts<'_>) -> (Confidence, Vec<String>) {
    let reasons: Vec<_> = REASONS.iter().filter(|reason| (reason.applies)(facts)).collect();
    let confidence =
        reasons.iter().map(|reason| reason.confidence_max).min().unwrap_or(Confidence::High);
    let decisive = reasons.into_iter().filter(|reason| reason.confidence_max == confidence);
    let words = |reason: &Reason| format!("{} confidence: {}", confidence.as_str(), reason.why);
    (confidence, decisive.map(words).collect())
}
