//! The findings about pairs that fail each time.

use std::time::Duration;

use canary_core::limits::LARGE_EVERY_LOST;
use canary_core::{Failure, FailureDetail};
use fixedbitset::FixedBitSet;

use super::Scene;
use crate::evidence::block::Block;
use crate::evidence::matrix::{FailingPair, Index, Matrix};
use crate::evidence::outages::KnownOutages;
use crate::incident::finding::Finding;
use crate::incident::kind::is_last_witness_of;
use crate::incident::summary::summarize;
use crate::incident::{Confidence, Kind};
use crate::limits::{ATTEMPT, HOLD, PROPAGATION, RESULTS_MISSING_MAX};
use crate::model::{Layer, MODEL};
use crate::search::ScoredCause;
use crate::search::cause::Cause;

/// Pairs in which some attempts go wrong.
#[derive(Debug)]
pub(crate) struct Lossy {
    pub(crate) block: Block,
    /// How many of them have shown it.
    pub(crate) pairs: usize,
    /// The largest share of attempts that fail in one of its pairs.
    pub(crate) share: f64,
    /// Whether it is an incident.
    pub(crate) is_open: bool,
}

impl Lossy {
    /// Whether it makes so many failures in a row probable.
    pub(crate) fn explains(&self, source: Index, failing: &FailingPair, matrix: &Matrix) -> bool {
        let target = failing.target as usize;
        let Some(node) = matrix.node(source).filter(|_| self.is_open) else { return false };
        let streak = failing.streak(node.holds_at, matrix.interval_of(target));
        let chance = self.share.min(MODEL.fails_by_chance_max);
        f64::from(streak) * -chance.ln() < MODEL.explains && self.block.covers(source, target)
    }
}

/// The inputs for estimating how often attempts fail by chance.
#[derive(Clone, Copy)]
pub(crate) struct Noise<'a> {
    pub(crate) lossy: &'a [Lossy],
    /// All causes that the search found. The failures of large ones are no chance.
    pub(crate) found: &'a [ScoredCause],
    pub(crate) outages: &'a KnownOutages,
}

impl Scene<'_> {
    /// The finding of one cause.
    pub(crate) fn failing(&self, found: &ScoredCause, noise: Noise<'_>) -> Option<Finding> {
        let (evidence, cause) = (self.evidence, &found.cause);
        let summary = summarize(&cause.block(evidence), evidence);
        let (kind, culprit, block) = self.classify(cause, &summary)?;
        let score = block.weigh(evidence, &[]);
        let mut finding =
            self.finding(cause, (kind, culprit, &block), &summary, (score.bad, score.good));
        let me = evidence.matrix.me;
        let has_tried_all = evidence.bad[me].len() + 1 >= evidence.all.count_ones(..);
        // Whether the failures alone show the cause, so that no other result can contradict it.
        let is_clear = match cause {
            // A bot that hears no other one may be cut off itself.
            _ if self.snapshot.isolated && cause.node() != Some(me) && !has_tried_all => false,
            Cause::Path { to, .. } => is_last_witness_of(*to, evidence),
            Cause::Block(_) | Cause::Shared { .. } => false,
            _ => score.good * MODEL.nearly <= score.bad,
        };
        // If most rows are missing, failures seem to have a pattern that they do not have. That this
        // pattern is exactly a group with a label is unlikely.
        // Only successes after the beginning of the block contradict it, so those must have arrived.
        let results = evidence.results_since(summary.since.max(block.began(evidence)));
        // Any few failures fit a cause of all paths, and a lossy link always has some. So nearly all
        // pairs must have shown such a cause.
        let working = block.working(evidence);
        let is_doubtful = matches!(cause, Cause::Shared { .. })
            || noise.lossy.iter().any(|lossy| lossy.share > MODEL.healthy_min);
        let is_shown = !is_doubtful || working * MODEL.nearly <= score.bad;
        let is_known = is_clear
            || is_shown
                && results.is_nearly_complete()
                && (results.is_half_complete() || self.groups.has_name(block.smaller_side()));
        // The attempts that could contradict the cause must have ended, and their results arrived.
        // If a target accepts connections, only the next attempts show whether large packets hang.
        let turn = evidence.matrix.pair_interval() + ATTEMPT;
        let is_around = |lossy: &Lossy| {
            (lossy.is_open || evidence.layer == Layer::Large)
                && lossy.pairs > 2 * score.bad
                && lossy.block.mostly_overlaps(&block)
        };
        let wait = match cause {
            _ if is_clear => Duration::ZERO,
            _ if !is_known => RESULTS_MISSING_MAX,
            // Losses come in bursts, so some pairs of a lossy link fail for a while.
            _ if noise.lossy.iter().any(is_around) => MODEL.undecided_max,
            Cause::Path { .. } if summary.failure_detail != Some(FailureDetail::Accepted) => {
                Duration::ZERO
            }
            Cause::Path { .. } => turn * 2 + ATTEMPT + PROPAGATION * 2,
            _ => turn + PROPAGATION * 2,
        };
        let lasting = summary.since.map(|began| self.snapshot.now.time.since(began));
        let price = cause.price(evidence, self.groups) + found.score.against;
        let passes =
            |chance: f64| found.score.failures * -chance.ln() - price >= MODEL.opens_failing;
        finding.unchanged_for = HOLD;
        finding.is_due = lasting.unwrap_or_default() >= wait.max(HOLD)
            && (passes(MODEL.fails_by_chance_max) || passes(self.chance(&block, noise)));
        let is_silent = kind == Kind::Partition && block.silent_side(evidence).is_some();
        let is_refused = kind == Kind::HostCutOff && summary.main() == Some(Failure::Refused);
        let node = cause.node().and_then(|node| evidence.matrix.node(node));
        let turns = if evidence.layer == Layer::Large { 3 * LARGE_EVERY_LOST } else { 3 };
        for (applies, confidence_max, why) in [
            (
                found.margin < MODEL.explains_failing,
                Confidence::Low,
                "another cause explains the failures almost as well",
            ),
            (!is_known, Confidence::Low, "the results of many nodes are missing"),
            (
                found.margin < MODEL.lead,
                Confidence::Medium,
                "another cause is possible, but less likely",
            ),
            (
                found.score.value < MODEL.lead_sure,
                Confidence::Medium,
                "only few measurements show it",
            ),
            (score.good * MODEL.nearly > score.bad, Confidence::Medium, "some of its pairs work"),
            (
                !is_clear
                    && !self.groups.has_name(block.smaller_side())
                    && lasting.unwrap_or_default() < turn * turns,
                Confidence::Medium,
                "these pairs have been measured only a few times",
            ),
            (
                matches!(cause, Cause::Block(_))
                    && !self.groups.are_all(&block)
                    && [&block.from, &block.to]
                        .iter()
                        .all(|side| side.count_ones(..) == 1 || !self.groups.has_name(side)),
                Confidence::Medium,
                "no label names these nodes, so it may be a part of a wider fault",
            ),
            (
                is_silent,
                Confidence::Medium,
                "no results arrive from one side, so its nodes may be down instead",
            ),
            (
                kind == Kind::BotDown
                    && node.is_some_and(|node| node.refused_while_running(summary.since)),
                Confidence::Medium,
                "its address has also refused connections while the bot was running",
            ),
            (
                is_refused,
                Confidence::Medium,
                "connections are refused, so all other nodes may be down instead",
            ),
        ] {
            if applies {
                finding.doubt(confidence_max, why);
            }
        }
        Some(finding)
    }

    /// How probably an attempt of a block fails without its cause: as often as attempts around it.
    fn chance(&self, block: &Block, noise: Noise<'_>) -> f64 {
        let evidence = self.evidence;
        let is_large = |found: &&ScoredCause| {
            found.cause.node().is_some() || found.score.bad >= evidence.witnesses.count_ones(..)
        };
        let large: Vec<_> =
            noise.found.iter().filter(is_large).map(|found| found.cause.block(evidence)).collect();
        let mut ends: FixedBitSet = block.smaller_side().clone();
        if block.larger_side().count_ones(..) == 1 {
            ends.union_with(block.larger_side());
        }
        // Pairs that failed, and all pairs: in the whole mesh, and those with one of these ends.
        let [mut everywhere, mut near] = [(0, 0); 2];
        for (source, node) in evidence.matrix.nodes().filter(|(_, node)| node.is_witness) {
            let is_explained = |target: &Index| {
                large
                    .iter()
                    .chain([block])
                    .any(|block| block.covers(source, *target) || block.covers(*target, source))
            };
            let failing = evidence.bad[source]
                .iter()
                .map(|bad| bad.target)
                .filter(|target| !is_explained(target));
            let flickers =
                node.row_data.flickering(evidence.matrix.now(), evidence.matrix.pair_interval());
            let flickers = flickers.filter(|flicker| {
                evidence.layer == Layer::Failing
                    && !noise.outages.explain(source, flicker.target, flicker.at)
            });
            for target in failing.chain(flickers.map(|flicker| flicker.target)) {
                everywhere.0 += 1;
                near.0 += usize::from(ends.contains(source) || ends.contains(target));
            }
            let known = &node.row_data.known;
            everywhere.1 += known.count_ones(..);
            near.1 += if ends.contains(source) {
                known.count_ones(..)
            } else {
                known.intersection_count(&ends)
            };
        }
        let around = noise.lossy.iter().filter(|lossy| lossy.block.mostly_overlaps(block));
        let rates = around.map(|lossy| lossy.share);
        // A large packet is not repeated at once, so one loss shows less.
        let least = if evidence.layer == Layer::Large {
            MODEL.healthy_min
        } else {
            MODEL.fails_by_chance_min
        };
        let shares = [everywhere, near].map(|(failed, all)| failed as f64 / all.max(1) as f64);
        rates.chain(shares).fold(least, f64::max).min(MODEL.fails_by_chance_max)
    }
}
