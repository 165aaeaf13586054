//! The paths that work, but are lossy or slow according to an open incident.

use canary_insight::{Kind, Subkind};
use canary_queries::json::{ExplainedPairs, Incident};

/// The kinds of incident whose paths still pass their probes.
const KINDS: [Kind; 6] = [
    Kind::NodeLossy,
    Kind::GroupLossy,
    Kind::PathLossy,
    Kind::NodeSlow,
    Kind::GroupSlow,
    Kind::PathSlow,
];

/// The paths of all open incidents about packet loss or latency.
#[derive(Debug)]
pub(crate) struct Degraded<'a>(Vec<&'a ExplainedPairs>);

impl<'a> Degraded<'a> {
    pub(crate) fn new(open: &'a [Incident]) -> Self {
        let mut paths = Vec::new();
        for incident in open {
            // The sources and targets of such an incident also enclose healthy paths.
            let is_scattered = incident.known_subkind() == Some(Subkind::LimitExceeded);
            if !is_scattered && incident.known_kind().is_some_and(|kind| KINDS.contains(&kind)) {
                paths.push(&incident.pairs);
            }
        }
        Self(paths)
    }

    pub(crate) fn includes(&self, source: &str, target: &str) -> bool {
        self.0.iter().any(|pairs| {
            leads(pairs, source, target) || pairs.both_ways && leads(pairs, target, source)
        })
    }

    /// Counts the paths in each state, such as `4 ok, 8 degraded`. `ok` includes the degraded ones.
    pub(crate) fn count(&self, ok: usize, others: &[(usize, &str)]) -> String {
        let affected =
            self.0.iter().map(|pairs| pairs.explained.saturating_add(pairs.contradicting));
        let degraded = affected.fold(0, usize::saturating_add).min(ok);
        crate::text::counts(&[&[(ok - degraded, "ok"), (degraded, "degraded")], others].concat())
    }
}

/// The bot sends the names in order.
fn leads(pairs: &ExplainedPairs, source: &str, target: &str) -> bool {
    pairs.sources.binary_search_by(|name| name.as_str().cmp(source)).is_ok()
        && pairs.targets.binary_search_by(|name| name.as_str().cmp(target)).is_ok()
}
