//! Sums up the bad pairs of a cause: how they fail, since when, and how badly.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::{FailureDetail, Flaw, Time};
use fixedbitset::FixedBitSet;

use super::ecmp;
use crate::find::search::rates::FittedCause;
use crate::model::Layer;
use crate::model::impact::Impact;
use crate::model::limits::TIME_ERROR;
use crate::read::attempts::FlawedAttempt;
use crate::read::block::{Block, Direction};
use crate::read::counts::AttemptCounts;
use crate::read::matrix::{Index, NodeState};
use crate::read::{BadPair, Evidence};
use crate::types::facts::pairs::{FailureCount, FailureSummary, FlawRates};

/// The pairs of one fault begin to fail within two turns and this time.
const SPREAD: Duration = Duration::from_secs(10);

/// Sums up the failing pairs of a block.
pub(super) fn summarize(block: &Block, evidence: &Evidence<'_>) -> FailureSummary {
    let mut pairs: Vec<&BadPair> = Vec::new();
    let mut first_failures = Vec::new();
    let mut unrequired = 0;
    for Direction { from, to } in block.directions() {
        for source in from.intersection(&evidence.witnesses) {
            let Some(node) = evidence.matrix.node(source) else { continue };
            for pair in evidence.bad[source].iter().filter(|bad| to.contains(bad.target)) {
                pairs.push(pair);
                let required = evidence.matrix.required();
                let is_required =
                    required.has(source, pair.target) || required.has(pair.target, source);
                unrequired += usize::from(!is_required);
                // The first row after a silence does not show how long its pairs have failed.
                if !node.silence.contains(&pair.first) {
                    first_failures.push(pair.first);
                }
            }
        }
    }
    if first_failures.is_empty() {
        first_failures.extend(pairs.iter().map(|pair| pair.first));
    }
    let all = pairs.len();
    pairs.retain(|pair| !pair.is_implied);
    FailureSummary {
        failures: FailureCount::by_frequency(pairs.iter().filter_map(|pair| pair.kind)),
        failure_detail: detail_of_most(&pairs),
        packet_bytes_max: pairs.iter().filter_map(|pair| pair.detail?.packet_bytes_max()).max(),
        since: beginning(first_failures, evidence.matrix.pair_interval()),
        streak: pairs.iter().map(|pair| pair.streak).max().unwrap_or_default(),
        unrequired,
        pairs: all - unrequired,
        ..FailureSummary::default()
    }
}

/// A detail of only a few pairs may be older than the fault.
fn detail_of_most(pairs: &[&BadPair]) -> Option<FailureDetail> {
    [FailureDetail::Accepted, FailureDetail::Gateway].into_iter().find(|detail| {
        pairs.iter().filter(|pair| pair.detail == Some(*detail)).count() * 2 > pairs.len()
    })
}

/// The earliest failure near the median. Another cause may have broken a pair long before.
fn beginning(mut first_failures: Vec<Time>, turn: Duration) -> Option<Time> {
    first_failures.sort_unstable();
    let earliest = first_failures.get(first_failures.len() / 2)?.back(turn * 2 + SPREAD);
    first_failures.into_iter().find(|first| *first >= earliest)
}

/// Sums up the attempts that a cause made go wrong.
pub(super) fn summarize_rates(found: &FittedCause, counts: &AttemptCounts<'_>) -> FailureSummary {
    let mut flaws = CauseFlaws::default();
    for Direction { from, to } in found.block.directions() {
        for source in from.intersection(&counts.evidence.witnesses) {
            flaws.add_source(source, to, found, counts);
        }
    }
    flaws.attempts.sort_unstable_by_key(|attempt| attempt.at);
    let mut rates = flaws.rates(found.fit.all);
    let failures = flaws.attempts.iter().filter_map(|attempt| attempt.failure());
    rates.same_ports = ecmp::failing_share(&found.block, counts.evidence);
    FailureSummary {
        failures: FailureCount::by_frequency(failures),
        packet_bytes_max: flaws.packet_bytes_max,
        since: flaws.time_after(0),
        pairs: flaws.pairs,
        impact: Impact { activity: found.fit.activity(), ..Impact::default() },
        rates,
        ..FailureSummary::default()
    }
}

/// The attempts that one cause made go wrong.
#[derive(Default)]
struct CauseFlaws<'a> {
    attempts: Vec<&'a FlawedAttempt>,
    /// The number of their pairs.
    pairs: usize,
    /// How many of them belong to pairs that will go on failing.
    still_failing: f64,
    packet_bytes_max: Option<u16>,
    /// The round trips of the slow ones.
    slow: Vec<Duration>,
    /// Their baseline round trips.
    baseline: Vec<Duration>,
}

impl<'a> CauseFlaws<'a> {
    fn add_source(
        &mut self,
        source: Index,
        targets: &FixedBitSet,
        found: &FittedCause,
        counts: &'a AttemptCounts<'_>,
    ) {
        let layer = counts.evidence.layer;
        let Some(node) = counts.evidence.matrix.node(source) else { return };
        let bad_now = node.row_data.bad(layer);
        let mut flawed_targets = BTreeSet::new();
        let mut unanswered = 0_u32;
        for flaw in counts.flawed(source, layer) {
            let attempt = flaw.flawed;
            if !found.fit.has(flaw.step) || !targets.contains(attempt.target as usize) {
                continue;
            }
            self.attempts.push(attempt);
            flawed_targets.insert(attempt.target);
            if let Some(Flaw::Slow { total, baseline }) = attempt.flaw {
                self.slow.push(total.decode() / node.row_data.round_trips());
                self.baseline.push(baseline.decode() / node.row_data.round_trips());
            }
            let position = bad_now.binary_search_by_key(&attempt.target, |pair| pair.target);
            let Ok(pair) = position.map(|position| &bad_now[position]) else { continue };
            let bytes_max = pair.detail.and_then(FailureDetail::packet_bytes_max);
            self.packet_bytes_max = self.packet_bytes_max.max(bytes_max);
            if attempt.at + TIME_ERROR >= pair.first && !pair.is_intermittent() {
                unanswered += 1;
            }
        }
        self.still_failing += f64::from(unanswered) * lasting_share(node, targets, counts.evidence);
        self.pairs += flawed_targets.len();
    }

    /// The shares among so many attempts in all.
    fn rates(&mut self, all: f64) -> FlawRates {
        let bad = self.attempts.len();
        let failed = self.attempts.iter().filter(|attempt| attempt.failure().is_some()).count();
        FlawRates {
            bad_share: share(bad, all),
            failed_share: share(failed, all),
            still_failing_share: share(self.still_failing as usize, all),
            lasted: match (self.time_after(1), self.time_after(9)) {
                (Some(early), Some(late)) => late.since(early),
                _ => Duration::ZERO,
            },
            latest: self.time_after(10),
            slow: median(&mut self.slow),
            baseline: median(&mut self.baseline),
            same_ports: None,
        }
    }

    /// When so many tenths of the attempts had been made. They must be sorted by time.
    fn time_after(&self, tenths: usize) -> Option<Time> {
        let position = self.attempts.len().saturating_sub(1) * tenths / 10;
        Some(self.attempts.get(position)?.at)
    }
}

fn share(attempts: usize, all: f64) -> f64 {
    (attempts as f64 / all.max(1.0)).min(1.0)
}

/// The share of the failures of a source that will last. In a large mesh its window is too short to
/// hold the next attempt of a pair, so the pairs that failed earlier and work again must show this.
fn lasting_share(node: &NodeState, targets: &FixedBitSet, evidence: &Evidence<'_>) -> f64 {
    let row = &node.row_data;
    let turn = evidence.matrix.pair_interval();
    let window: Duration = row.attempts.spans.iter().map(|span| span.to.since(span.from)).sum();
    if evidence.layer != Layer::Lossy || window > turn * 3 {
        return 1.0;
    }
    let flickers = row.flickering(evidence.matrix.now(), turn);
    let recovered = flickers.filter(|flicker| targets.contains(flicker.target)).count();
    let failing = row.failing.iter().filter(|pair| targets.contains(pair.target as usize)).count();
    (1.0 - 3.0 * recovered as f64 / failing.max(1) as f64).max(0.0)
}

fn median(latencies: &mut [Duration]) -> Duration {
    latencies.sort_unstable();
    latencies.get(latencies.len() / 2).copied().unwrap_or_default()
}
