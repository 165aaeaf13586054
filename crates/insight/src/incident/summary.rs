//! Sums up the bad pairs of a cause: how they fail, since when, and how badly.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{Failure, FailureDetail, LatencyCode, PortShare, Time};

use crate::detail::ecmp;
use crate::evidence::low_loss;
use crate::evidence::matrix::{Index, attempts};
use crate::evidence::unsteady::{STEADY_AFTER, Unsteady};
use crate::evidence::{Evidence, Layer};
use crate::search::block::Block;

/// A summary of the bad pairs of a cause.
pub(crate) struct FailureSummary {
    /// The kinds of failure, the most frequent first.
    pub(crate) kinds: Vec<(Failure, usize)>,
    /// The note that most of them have in common.
    pub(crate) failure_detail: Option<FailureDetail>,
    /// The size of the largest packets that arrive, if larger ones are lost.
    pub(crate) packet_bytes_max: Option<u16>,
    /// When they began to be bad.
    pub(crate) since: Option<Time>,
    pub(crate) streak: u8,
    /// Medians over the slow pairs: the latency now, and the usual one.
    pub(crate) slow: Duration,
    pub(crate) usual: Duration,
    /// The share of packets that are lost, from 0 to 1.
    pub(crate) lost: f64,
    /// The share of attempts to connect that fail, if only some do.
    pub(crate) fails: f64,
    /// How many of them fail, if they are always the same ones.
    pub(crate) same_ports: Option<PortShare>,
    /// Whether many targets sometimes answered that they have no such bot.
    pub(crate) is_refused_at_times: bool,
}

impl FailureSummary {
    /// The most frequent kind of failure.
    pub(crate) fn main(&self) -> Option<Failure> {
        self.kinds.first().map(|(kind, _)| *kind)
    }
}

/// Sums up the bad pairs of a block.
pub(crate) fn summarize(block: &Block, evidence: &Evidence<'_>) -> FailureSummary {
    let mut kinds: BTreeMap<Failure, usize> = BTreeMap::new();
    let (mut firsts, mut slow, mut usual, mut streak) = (Vec::new(), Vec::new(), Vec::new(), 0);
    let (mut lost, mut pairs, mut failure_details) = (0.0, 0_u32, Vec::new());
    for (from, to) in block.directions() {
        for source in from.intersection(&evidence.witnesses) {
            let Some(row_data) = evidence.matrix.node(source).map(|node| &node.row_data) else {
                continue;
            };
            for bad in evidence.bad[source].iter().filter(|bad| to.contains(bad.target)) {
                if let Some(kind) = bad.kind {
                    *kinds.entry(kind).or_default() += 1;
                }
                firsts.extend(bad.first);
                pairs += 1;
                failure_details.extend(bad.detail);
                streak = streak.max(bad.streak);
                if let (Layer::Lossy, Some(quality)) =
                    (evidence.layer, row_data.quality.get(bad.target))
                {
                    lost += quality.lost();
                }
            }
            let is_of = |target: u32| to.contains(target as Index);
            let slower = row_data.slow.iter().flatten().filter(|_| evidence.layer == Layer::Slow);
            for pair in slower.filter(|pair| is_of(pair.target) && pair.nats() > 0.0) {
                slow.extend(pair.now);
                usual.push(pair.usual);
            }
        }
    }
    firsts.sort_unstable();
    // One of the pairs may have been broken long before by another cause.
    let earliest = firsts
        .get(firsts.len() / 2)
        .map(|median| median.back(evidence.matrix.pair_interval() * 2 + Duration::from_secs(10)));
    let since = firsts.iter().find(|first| earliest.is_some_and(|at| **first >= at)).copied();
    let mut kinds: Vec<_> = kinds.into_iter().collect();
    kinds.sort_by_key(|(kind, count)| (Reverse(*count), *kind));
    // A note on only a few pairs may be older than the fault.
    let is_of_most = |failure_detail: &FailureDetail| {
        failure_details.iter().filter(|other| *other == failure_detail).count() * 2 > pairs as usize
    };
    let failure_detail =
        [FailureDetail::Accepted, FailureDetail::Gateway].into_iter().find(is_of_most);
    let packet_bytes_max =
        failure_details.into_iter().filter_map(FailureDetail::packet_bytes_max).max();
    let (fails, is_refused_at_times) = match evidence.layer {
        Layer::Unsteady | Layer::Lossy => failing_share(block, evidence),
        Layer::Failing | Layer::Large | Layer::LowLoss | Layer::Slow => (0.0, false),
    };
    let same_ports = (fails > 0.0).then(|| ecmp::failing_share(block, evidence)).flatten();
    FailureSummary {
        kinds,
        failure_detail,
        packet_bytes_max,
        since,
        streak,
        slow: median(slow),
        usual: median(usual),
        lost: match evidence.layer {
            Layer::LowLoss => low_loss::lost(block, evidence),
            _ => lost / f64::from(pairs.max(1)),
        },
        fails,
        same_ports,
        is_refused_at_times,
    }
}

/// The share of recent attempts that failed, and whether many targets refused some of them.
fn failing_share(block: &Block, evidence: &Evidence<'_>) -> (f64, bool) {
    let (mut failed, mut all, mut steady, mut unsteady, mut refused) = (0, 0, 0, 0, 0);
    let mut first = None;
    for (from, to) in block.directions() {
        for source in from.intersection(&evidence.witnesses) {
            let Some(node) = evidence.matrix.node(source) else { continue };
            let is_of = |pair: &&Unsteady| to.contains(pair.target as usize);
            let before = unsteady;
            for pair in node.row_data.unsteady.iter().filter(is_of) {
                let counts = pair.counts();
                (failed, all) = (failed + counts.0, all + counts.1);
                unsteady += 1;
                refused += usize::from(pair.was_refused);
                first = Some(first.map_or(pair.first, |first: Time| first.min(pair.first)));
            }
            let known = node.row_data.known.intersection_count(to);
            steady += known.saturating_sub(unsteady - before);
        }
    }
    // Pairs that did not fail were measured as often as the others.
    let lasting = first.map(|first| evidence.matrix.now().since(first)).unwrap_or_default();
    let turns = attempts(lasting, evidence.matrix.pair_interval()).min(STEADY_AFTER as u8);
    let all = f64::from(all) + steady as f64 * f64::from(turns);
    (f64::from(failed) / all.max(1.0), refused * 8 > unsteady)
}

fn median(mut latencies: Vec<LatencyCode>) -> Duration {
    latencies.sort_unstable();
    latencies.get(latencies.len() / 2).map_or(Duration::ZERO, |median| median.decode())
}
