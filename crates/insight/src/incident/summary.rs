//! Sums up the bad pairs of a cause: how they fail, since when, and how badly.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{Failure, FailureDetail, Flaw, LatencyCode, PortShare, Time};
use fixedbitset::FixedBitSet;

use crate::detail::ecmp;
use crate::evidence::block::{Block, Direction};
use crate::evidence::counts::AttemptCounts;
use crate::evidence::matrix::NodeState;
use crate::evidence::{BadPair, Evidence};
use crate::limits::TIME_ERROR;
use crate::model::{Layer, MODEL};
use crate::search::rates::RatedCause;

/// A summary of the bad pairs of a cause.
#[derive(Debug, Default)]
pub(crate) struct FailureSummary {
    /// The kinds of failure, the most frequent first.
    pub(crate) kinds: Vec<(Failure, usize)>,
    /// The detail that most of them have in common.
    pub(crate) failure_detail: Option<FailureDetail>,
    /// The size of the largest packets that arrive, if larger ones are lost.
    pub(crate) packet_bytes_max: Option<u16>,
    /// When they began to be bad.
    pub(crate) since: Option<Time>,
    pub(crate) streak: u8,
    /// The number of bad pairs.
    pub(crate) pairs: usize,
    /// Only for attempts that go wrong now and then.
    pub(crate) rates: Rates,
}

/// How often attempts go wrong. Shares are from 0 to 1, and of all attempts.
#[derive(Debug, Default)]
pub(crate) struct Rates {
    pub(crate) bad: f64,
    pub(crate) failed: f64,
    /// Failed attempts of pairs that have not worked since.
    pub(crate) failing: f64,
    /// Whether failures are what users see of it: they are frequent, or most of what goes wrong.
    pub(crate) fails_often: bool,
    /// The time from the first tenth of the bad attempts to the last.
    pub(crate) lasted: Duration,
    /// Medians over the slow attempts: their latency, and the usual one.
    pub(crate) slow: Duration,
    pub(crate) usual: Duration,
    /// How many connections fail, if they are always the same ones.
    pub(crate) same_ports: Option<PortShare>,
}

impl FailureSummary {
    /// The most frequent kind of failure.
    pub(crate) fn main(&self) -> Option<Failure> {
        self.kinds.first().map(|(kind, _)| *kind)
    }
}

/// Sums up the failing pairs of a block.
pub(crate) fn summarize(block: &Block, evidence: &Evidence<'_>) -> FailureSummary {
    let (mut all, mut firsts): (Vec<&BadPair>, _) = (Vec::new(), Vec::new());
    for Direction { from, to } in block.directions() {
        for source in from.intersection(&evidence.witnesses) {
            let own = evidence.bad[source].iter().filter(|bad| to.contains(bad.target));
            let Some(NodeState { silence, .. }) = evidence.matrix.node(source) else { continue };
            // The first row after a silence does not show how long its pairs have failed.
            firsts.extend(own.clone().map(|bad| bad.first).filter(|at| !silence.contains(at)));
            all.extend(own);
        }
    }
    if firsts.is_empty() {
        firsts.extend(all.iter().map(|bad| bad.first));
    }
    firsts.sort_unstable();
    // One of the pairs may have been broken long before by another cause.
    let earliest = firsts
        .get(firsts.len() / 2)
        .map(|median| median.back(evidence.matrix.pair_interval() * 2 + Duration::from_secs(10)));
    let details = || all.iter().filter_map(|bad| bad.detail);
    // A detail of only a few pairs may be older than the fault.
    let is_of_most =
        |detail: &FailureDetail| details().filter(|other| other == detail).count() * 2 > all.len();
    FailureSummary {
        kinds: by_frequency(all.iter().filter_map(|bad| bad.kind)),
        failure_detail: [FailureDetail::Accepted, FailureDetail::Gateway]
            .into_iter()
            .find(is_of_most),
        packet_bytes_max: details().filter_map(FailureDetail::packet_bytes_max).max(),
        since: firsts.into_iter().find(|first| earliest.is_some_and(|at| *first >= at)),
        streak: all.iter().map(|bad| bad.streak).max().unwrap_or_default(),
        pairs: all.len(),
        rates: Rates::default(),
    }
}

/// Sums up the attempts that a cause made go wrong.
pub(crate) fn summarize_rates(
    RatedCause { block, fit, .. }: &RatedCause,
    counts: &AttemptCounts<'_>,
) -> FailureSummary {
    let (mut all, mut pairs, mut failing) = (Vec::new(), 0, 0.0);
    let mut packet_bytes_max = None;
    for Direction { from, to } in block.directions() {
        for source in from.intersection(&counts.evidence.witnesses) {
            let Some(node) = counts.evidence.matrix.node(source) else { continue };
            let flawed =
                counts.flawed(source, counts.evidence.layer).filter(|flaw| fit.has(flaw.step));
            let flawed =
                flawed.map(|flaw| flaw.flawed).filter(|flawed| to.contains(flawed.target as usize));
            let (mut targets, mut unanswered) = (BTreeSet::new(), 0_u32);
            for flawed in flawed {
                let bad = node.row_data.bad(counts.evidence.layer);
                let pair = bad.binary_search_by_key(&flawed.target, |pair| pair.target);
                let pair = pair.ok().map(|position| &bad[position]);
                packet_bytes_max =
                    packet_bytes_max.max(pair.and_then(|pair| pair.detail?.packet_bytes_max()));
                let goes_on = pair.is_some_and(|pair| {
                    flawed.at + TIME_ERROR >= pair.first && !pair.is_intermittent()
                });
                unanswered += u32::from(goes_on);
                targets.insert(flawed.target);
                all.push(flawed);
            }
            failing += f64::from(unanswered) * lasting_share(node, to, counts.evidence);
            pairs += targets.len();
        }
    }
    all.sort_unstable_by_key(|flawed| flawed.at);
    let at =
        |tenths: usize| all.get(all.len().saturating_sub(1) * tenths / 10).map(|flawed| flawed.at);
    let slow = all.iter().filter_map(|flawed| match flawed.flaw? {
        Flaw::Slow { total, usual } => Some((total, usual)),
        Flaw::Failed(_) | Flaw::Retransmitted => None,
    });
    let (slow, usual) = slow.unzip();
    let failures = || all.iter().filter_map(|flawed| flawed.failure());
    let share = |attempts: usize| (attempts as f64 / fit.all.max(1.0)).min(1.0);
    let failed = failures().count();
    // Less one standard deviation, so that the first few attempts do not overstate it.
    let fails_often = share(failed - failed.isqrt()) >= MODEL.fails_often || 2 * failed > all.len();
    let rates = Rates {
        bad: share(all.len()),
        failed: share(failed),
        fails_often,
        failing: share(failing as usize),
        lasted: at(9).zip(at(1)).map_or(Duration::ZERO, |(late, early)| late.since(early)),
        slow: median(slow),
        usual: median(usual),
        same_ports: ecmp::failing_share(block, counts.evidence),
    };
    FailureSummary {
        kinds: by_frequency(failures()),
        packet_bytes_max,
        since: at(0),
        pairs,
        rates,
        ..FailureSummary::default()
    }
}

/// The share of the failures of a source that will last. In a large mesh its window is too short to
/// hold the next attempt of a pair, so the pairs that failed earlier and work again must show this.
fn lasting_share(node: &NodeState, targets: &FixedBitSet, evidence: &Evidence<'_>) -> f64 {
    let (row, now, turn) = (&node.row_data, evidence.matrix.now(), evidence.matrix.pair_interval());
    let window: Duration = row.attempts.spans.iter().map(|span| span.to.since(span.from)).sum();
    if evidence.layer != Layer::Lossy || window > turn * 3 {
        return 1.0;
    }
    let recovered = row.flickering(now, turn).filter(|flicker| targets.contains(flicker.target));
    let failing = row.failing.iter().filter(|pair| targets.contains(pair.target as usize));
    (1.0 - 3.0 * recovered.count() as f64 / failing.count().max(1) as f64).max(0.0)
}

/// Counts failures by kind. The most frequent comes first.
pub(crate) fn by_frequency(failures: impl Iterator<Item = Failure>) -> Vec<(Failure, usize)> {
    let mut kinds: BTreeMap<Failure, usize> = BTreeMap::new();
    failures.for_each(|kind| *kinds.entry(kind).or_default() += 1);
    let mut kinds: Vec<_> = kinds.into_iter().collect();
    kinds.sort_by_key(|(kind, count)| (Reverse(*count), *kind));
    kinds
}

fn median(mut latencies: Vec<LatencyCode>) -> Duration {
    latencies.sort_unstable();
    latencies.get(latencies.len() / 2).map_or(Duration::ZERO, |median| median.decode())
}
