//! The holds and the doubts of a cause whose pairs fail each time.
//!
//! It is held until the results that could contradict it have arrived, and while chance could
//! explain its failures.

use std::time::Duration;

use canary_core::limits::LARGE_EVERY_LOST;
use canary_core::{Failure, FailureDetail};
use fixedbitset::FixedBitSet;

use super::{PairCounts, Scene};
use crate::find::diagnosis::classify::{Classified, is_last_witness_of};
use crate::find::diagnosis::summary::summarize;
use crate::find::search::ScoredCause;
use crate::model::limits::{ATTEMPT, LASTS_MIN, PROPAGATION, RESULTS_MISSING_MAX};
use crate::model::{Layer, MODEL};
use crate::read::block::{Block, Score};
use crate::read::matrix::{FailingPair, Index, Matrix};
use crate::read::outages::KnownOutages;
use crate::types::cause::Cause;
use crate::types::facts::pairs::FailureSummary;
use crate::types::facts::{Doubt, Hold};
use crate::types::finding::Finding;
use crate::types::incident::Kind;

/// A cause without a label has high confidence after each pair was measured so many times.
const TURNS_SURE: u32 = 3;

/// Pairs in which some attempts go wrong.
#[derive(Debug)]
pub(crate) struct LossyBlock {
    pub(crate) block: Block,
    /// How many of them have shown it.
    pub(crate) pairs: usize,
    /// The largest share of attempts that fail in one of its pairs.
    pub(crate) failing_share: f64,
    /// Whether it is an incident, or nothing holds it.
    pub(crate) is_due: bool,
}

impl LossyBlock {
    /// Whether it makes the failures in a row of one pair probable.
    pub(crate) fn explains(&self, source: Index, failing: &FailingPair, matrix: &Matrix) -> bool {
        let target = failing.target as usize;
        let Some(node) = matrix.node(source) else { return false };
        if !self.is_due {
            return false;
        }
        let streak = failing.streak(node.holds_at, matrix.interval_of(target));
        let chance = self.failing_share.min(MODEL.fails_by_chance_max);
        f64::from(streak) * -chance.ln() < MODEL.explains && self.block.covers(source, target)
    }

    /// Whether an outage was one episode of it: it has the same pairs, or is wider and often fails.
    pub(crate) fn has_episode(&self, outage: &Block) -> bool {
        self.is_due
            && outage.share_in(&self.block) >= 1.0 - 1.0 / MODEL.nearly as f64
            && (self.failing_share >= MODEL.fails_often
                || self.failing_share > 0.0 && self.block.share_in(outage) >= 0.5)
    }
}

/// The other faults around a cause. They show how often attempts fail without it.
#[derive(Clone, Copy)]
pub(crate) struct Background<'a> {
    pub(crate) lossy: &'a [LossyBlock],
    /// All causes that the search found. The failures of large ones are no chance.
    pub(crate) found: &'a [ScoredCause],
    pub(crate) outages: &'a KnownOutages,
}

/// One cause, and all that is known about it.
struct FailingCause<'a> {
    scene: Scene<'a>,
    background: Background<'a>,
    found: &'a ScoredCause,
    classified: Classified,
    summary: FailureSummary,
    /// The score of all its pairs, also of those that other causes explain.
    score: Score,
}

/// How well the results that have arrived show a cause.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Support {
    /// The failures alone show it, so that no other result can contradict it.
    Clear,
    /// Enough results have arrived to show it.
    Enough,
    /// The failures may seem to have a pattern that they do not have.
    ResultsMissing,
}

/// How long a cause must have lasted, and why.
struct Wait {
    lasts: Duration,
    reason: Hold,
}

impl Scene<'_> {
    /// The finding of one cause.
    pub(crate) fn assess_failing(
        self,
        found: &ScoredCause,
        background: Background<'_>,
    ) -> Option<Finding> {
        let summary = summarize(&found.cause.block(self.evidence), self.evidence);
        let classified = self.classify(&found.cause, &summary)?;
        let score = classified.block.weigh(self.evidence, &[]);
        let counts =
            PairCounts { bad: score.bad.saturating_sub(summary.unrequired), good: score.good };
        let mut finding = self.finding(&found.cause, &classified, &summary, counts)?;
        let cause = FailingCause { scene: self, background, found, classified, summary, score };

        finding.lasts_min = LASTS_MIN;
        let support = cause.support();
        let wait = cause.wait(support);
        if cause.lasted() < wait.lasts {
            finding.hold(wait.reason);
        }
        if !cause.beats_chance() {
            finding.hold(Hold::MayBeChance);
        }
        cause.doubt_evidence(support, &mut finding);
        cause.doubt_kind(&mut finding);
        Some(finding)
    }
}

impl FailingCause<'_> {
    fn support(&self) -> Support {
        if self.is_clear() {
            return Support::Clear;
        }
        let evidence = self.scene.evidence;
        let block = &self.classified.block;
        // Any few failures fit a cause of all paths, and a lossy link always has some. So nearly all
        // pairs must have shown such a cause.
        let is_doubtful = matches!(self.found.cause, Cause::Shared { .. })
            || self.background.lossy.iter().any(|lossy| lossy.failing_share > MODEL.healthy_min);
        if is_doubtful && block.working(evidence) * MODEL.nearly > self.score.bad {
            return Support::ResultsMissing;
        }
        // Only successes after the beginning of the block contradict it, so those must have arrived.
        let results = evidence.results_since(self.summary.since.max(block.began(evidence)));
        // Missing rows hardly make a pattern that is exactly a group with a label.
        if results.is_nearly_complete() && (results.is_half_complete() || self.has_label()) {
            Support::Enough
        } else {
            Support::ResultsMissing
        }
    }

    fn is_clear(&self) -> bool {
        let evidence = self.scene.evidence;
        let me = evidence.matrix.me;
        let has_tried_all = evidence.bad[me].len() + 1 >= evidence.all.count_ones(..);
        // A bot that hears no other one may be cut off itself.
        if self.scene.snapshot.isolated && self.found.cause.node() != Some(me) && !has_tried_all {
            return false;
        }
        match self.found.cause {
            Cause::Path { to, .. } => is_last_witness_of(to, evidence),
            Cause::Block(_) | Cause::Shared { .. } => false,
            _ => self.nearly_all_fail(),
        }
    }

    /// The attempts that could contradict the cause must have ended, and their results arrived.
    fn wait(&self, support: Support) -> Wait {
        let turn = self.turn();
        let (lasts, reason) = match (support, &self.found.cause) {
            (Support::Clear, _) => (LASTS_MIN, Hold::TooNew),
            (Support::ResultsMissing, _) => (RESULTS_MISSING_MAX, Hold::ResultsMissing),
            _ if self.is_within_loss() => (MODEL.undecided_max, Hold::MayBeLoss),
            // If a target accepts connections, only the next attempts show whether large packets hang.
            (_, Cause::Path { .. })
                if self.summary.failure_detail == Some(FailureDetail::Accepted) =>
            {
                (turn * 2 + ATTEMPT + PROPAGATION * 2, Hold::ResultsMissing)
            }
            (_, Cause::Path { .. }) => (LASTS_MIN, Hold::TooNew),
            _ => (turn + PROPAGATION * 2, Hold::ResultsMissing),
        };
        Wait { lasts: lasts.max(LASTS_MIN), reason }
    }

    /// Losses come in bursts, so some pairs of a much wider loss fail for a while.
    fn is_within_loss(&self) -> bool {
        self.background.lossy.iter().any(|lossy| {
            (lossy.is_due || self.scene.is_layer(Layer::Large))
                && lossy.pairs > 2 * self.score.bad
                && lossy.block.mostly_overlaps(&self.classified.block)
        })
    }

    fn beats_chance(&self) -> bool {
        // The first test is stricter, and far cheaper.
        self.nats_against(MODEL.fails_by_chance_max) >= MODEL.opens_failing
            || self.nats_against(self.chance()) >= MODEL.opens_failing
    }

    /// The evidence for the cause, if an attempt fails with this probability without it.
    fn nats_against(&self, chance: f64) -> f64 {
        let ScoredCause { cause, score, .. } = self.found;
        let price = cause.price(self.scene.evidence, self.scene.groups) + score.against;
        score.failures * -chance.ln() - price
    }

    /// How probably an attempt fails without the cause: as often as the attempts around it.
    fn chance(&self) -> f64 {
        // A large packet is not repeated at once, so one loss shows less.
        let is_large = self.scene.is_layer(Layer::Large);
        let mut chance = if is_large { MODEL.healthy_min } else { MODEL.fails_by_chance_min };
        for lossy in self.background.lossy {
            if lossy.block.mostly_overlaps(&self.classified.block) {
                chance = chance.max(lossy.failing_share);
            }
        }
        chance.max(self.share_of_other_failures()).min(MODEL.fails_by_chance_max)
    }

    /// The share of other pairs that failed lately: in the whole mesh, or among those that have an
    /// end in common with the cause, whichever is larger.
    fn share_of_other_failures(&self) -> f64 {
        let evidence = self.scene.evidence;
        let ends = self.ends();
        let explained = self.large_blocks();
        let mut everywhere = FailedShare::default();
        let mut near = FailedShare::default();
        for (source, node) in evidence.matrix.nodes().filter(|(_, node)| node.is_witness) {
            let failing = evidence.bad[source].iter().map(|bad| bad.target).filter(|target| {
                !explained
                    .iter()
                    .any(|one| one.covers(source, *target) || one.covers(*target, source))
            });
            let flickers =
                node.row_data.flickering(evidence.matrix.now(), evidence.matrix.pair_interval());
            let flickers = flickers.filter(|flicker| {
                self.scene.is_layer(Layer::Failing)
                    && !self.background.outages.explain(source, flicker.target, flicker.at)
            });
            for target in failing.chain(flickers.map(|flicker| flicker.target)) {
                everywhere.failed += 1;
                near.failed += usize::from(ends.contains(source) || ends.contains(target));
            }
            let known = &node.row_data.known;
            everywhere.pairs += known.count_ones(..);
            near.pairs += if ends.contains(source) {
                known.count_ones(..)
            } else {
                known.intersection_count(&ends)
            };
        }
        everywhere.share().max(near.share())
    }

    /// The smaller side of the cause, or both ends of a path.
    fn ends(&self) -> FixedBitSet {
        let block = &self.classified.block;
        let mut ends = block.smaller_side().clone();
        if block.larger_side().count_ones(..) == 1 {
            ends.union_with(block.larger_side());
        }
        ends
    }

    /// The pairs of this cause, and of all others that are at least as large as a node.
    fn large_blocks(&self) -> Vec<Block> {
        let evidence = self.scene.evidence;
        let witnesses = evidence.witnesses.count_ones(..);
        let mut blocks = vec![self.classified.block.clone()];
        for other in self.background.found {
            if other.cause.node().is_some() || other.score.bad >= witnesses {
                blocks.push(other.cause.block(evidence));
            }
        }
        blocks
    }

    /// Adds the doubts whether these pairs have one cause.
    fn doubt_evidence(&self, support: Support, finding: &mut Finding) {
        let margin = self.found.margin;
        if margin < MODEL.explains_failing {
            finding.doubt(Doubt::CloseCause);
        }
        if support == Support::ResultsMissing {
            finding.doubt(Doubt::ManyResultsMissing);
        }
        if margin < MODEL.lead {
            finding.doubt(Doubt::PossibleCause);
        }
        if self.found.score.value < MODEL.lead_sure {
            finding.doubt(Doubt::FewMeasurements);
        }
        if !self.nearly_all_fail() {
            finding.doubt(Doubt::SomePairsWork);
        }
        let turns_per_attempt =
            if self.scene.is_layer(Layer::Large) { LARGE_EVERY_LOST } else { 1 };
        let is_young = self.lasted() < self.turn() * (TURNS_SURE * turns_per_attempt);
        if support != Support::Clear && !self.has_label() && is_young {
            finding.doubt(Doubt::FewTurns);
        }
        if matches!(self.found.cause, Cause::Block(_)) && self.has_unnamed_sides() {
            finding.doubt(Doubt::UnnamedNodes);
        }
    }

    /// Adds the doubts about another kind of problem that looks the same.
    fn doubt_kind(&self, finding: &mut Finding) {
        let evidence = self.scene.evidence;
        let node = self.found.cause.node().and_then(|node| evidence.matrix.node(node));
        match self.classified.kind {
            Kind::Partition if self.classified.block.silent_side(evidence).is_some() => {
                finding.doubt(Doubt::SilentSide);
            }
            Kind::BotDown
                if node.is_some_and(|node| node.refused_while_running(self.summary.since)) =>
            {
                finding.doubt(Doubt::RefusedWhileRunning);
            }
            Kind::HostCutOff if self.summary.main_failure() == Some(Failure::Refused) => {
                finding.doubt(Doubt::RefusedByAll);
            }
            _ => {}
        }
    }

    fn has_unnamed_sides(&self) -> bool {
        let groups = self.scene.groups;
        let block = &self.classified.block;
        let mut sides = [&block.from, &block.to].into_iter();
        !groups.are_all(block)
            && sides.all(|side| side.count_ones(..) == 1 || !groups.has_name(side))
    }

    fn has_label(&self) -> bool {
        self.scene.groups.has_name(self.classified.block.smaller_side())
    }

    fn nearly_all_fail(&self) -> bool {
        self.score.good * MODEL.nearly <= self.score.bad
    }

    fn lasted(&self) -> Duration {
        let now = self.scene.snapshot.now.time;
        self.summary.since.map_or(Duration::ZERO, |began| now.since(began))
    }

    /// The time in which each pair is measured once.
    fn turn(&self) -> Duration {
        self.scene.evidence.matrix.pair_interval() + ATTEMPT
    }
}

/// How many of some pairs failed.
#[derive(Default)]
struct FailedShare {
    failed: usize,
    pairs: usize,
}

impl FailedShare {
    fn share(&self) -> f64 {
        self.failed as f64 / self.pairs.max(1) as f64
    }
}
