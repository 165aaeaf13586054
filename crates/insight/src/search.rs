//! Finds the fewest causes that explain the pairs that fail now. The search takes the best cause,
//! then the best one for the remaining pairs, and so on. Finally it drops causes that are not
//! needed. [`rates`] does the same for attempts that go wrong only now and then.

use std::collections::BTreeSet;

use fixedbitset::FixedBitSet;

use crate::evidence::Evidence;
use crate::evidence::block::{Block, Direction, Score};
use crate::evidence::matrix::Index;
use crate::limits::{CAUSES_MAX, COMPARED_PAIRS_MAX};
use crate::model::{Layer, MODEL};
use crate::search::cause::Cause;
use crate::search::groups::LabelGroups;

mod candidates;
pub(crate) mod cause;
pub(crate) mod fit;
pub(crate) mod groups;
pub(crate) mod lateness;
mod partition;
pub(crate) mod rates;
mod shape;

use candidates::candidates;

/// A cause that was found, with its score.
#[derive(Clone, Debug)]
pub(crate) struct ScoredCause {
    pub(crate) cause: Cause,
    pub(crate) score: Score,
    /// By how many nats it is better than the best other cause of about the same pairs.
    pub(crate) margin: f64,
}

impl ScoredCause {
    fn is_accepted(&self) -> bool {
        self.score.value >= MODEL.explains_failing
    }
}

/// The pairs that are explained: for each source, their targets.
type ExplainedPairs = Vec<FixedBitSet>;

/// The search in one layer.
pub(crate) struct OutageSearch<'a> {
    pub(crate) evidence: &'a Evidence<'a>,
    pub(crate) groups: &'a LabelGroups,
    /// Causes that are stated already.
    pub(crate) incumbents: &'a BTreeSet<Cause>,
    /// Causes of worse layers. The pairs that they cover need no other explanation.
    pub(crate) worse: &'a [Cause],
}

impl OutageSearch<'_> {
    /// The causes, the best first.
    pub(crate) fn explain(&self) -> Vec<ScoredCause> {
        let mut explained = self.explained_by(self.worse);
        let mut found: Vec<ScoredCause> = Vec::new();
        // A stated cause stays as long as it explains something, and no rival is far better.
        for incumbent in self.incumbents {
            let stated = self.extended(self.score(incumbent.clone(), &explained), &explained);
            let is_known = found.iter().any(|found| found.cause == stated.cause);
            // A single bad pair that remains is a path, if others still reach the node.
            let is_path_by_now = !matches!(stated.cause, Cause::Path { .. })
                && stated.score.bad == 1
                && stated.score.good > 0;
            if stated.is_accepted() && !is_known && !is_path_by_now {
                let stated = self.compared(stated, &explained);
                // The first results may have shown other sides than all results do.
                if matches!(stated.cause, Cause::Block(_)) && stated.margin < -2.0 * MODEL.lead_sure
                {
                    continue;
                }
                mark(self.evidence, &stated.cause, &mut explained);
                found.push(stated);
            }
        }
        while found.len() < CAUSES_MAX {
            let Some(best) = self.best(&explained) else { break };
            // If even all causes together could not explain the failures, they have no pattern.
            let left = Block::across(&[], &self.evidence.all).weigh(self.evidence, &explained);
            if best.score.gained * (CAUSES_MAX as f64) < left.gained
                && left.bad > COMPARED_PAIRS_MAX
            {
                break;
            }
            let parts = self.split(&best, &explained);
            let whole = self.with_best_nodes(best, &explained);
            let value =
                |parts: &[ScoredCause]| parts.iter().map(|part| part.score.value).sum::<f64>();
            let is_better_in_parts = parts.len() > 1
                && parts.iter().all(ScoredCause::is_accepted)
                && value(&parts) >= whole.score.value;
            let chosen = if is_better_in_parts { parts } else { vec![whole] };
            chosen.iter().for_each(|found| mark(self.evidence, &found.cause, &mut explained));
            found.extend(chosen);
        }
        self.prune(&mut found);
        found
    }

    /// The cause that explains the remaining pairs best, if it is better than chance.
    fn best(&self, explained: &ExplainedPairs) -> Option<ScoredCause> {
        let candidates = candidates(self.evidence, self.groups, explained);
        let mut scored: Vec<ScoredCause> =
            candidates.into_iter().map(|cause| self.score(cause, explained)).collect();
        scored.sort_by(|a, b| {
            b.score.value.total_cmp(&a.score.value).then_with(|| a.cause.cmp(&b.cause))
        });
        let best = scored.first().filter(|best| best.is_accepted())?.clone();
        Some(self.with_margin(best, scored))
    }

    /// Compares the cause of an open incident with its rivals again, so that its confidence follows
    /// the evidence. Very many pairs leave no doubt, and comparing would take long.
    fn compared(&self, stated: ScoredCause, explained: &ExplainedPairs) -> ScoredCause {
        if stated.score.bad > COMPARED_PAIRS_MAX {
            return stated;
        }
        let rivals = candidates(self.evidence, self.groups, explained).into_iter();
        let rivals = rivals.map(|cause| self.score(cause, explained)).collect();
        // Its lower price only keeps it open. It is no evidence.
        let discount =
            (1.0 - MODEL.incumbent_price) * stated.cause.price(self.evidence, self.groups);
        let stated = self.with_margin(stated, rivals);
        ScoredCause { margin: stated.margin - discount, ..stated }
    }

    fn with_margin(&self, best: ScoredCause, rivals: Vec<ScoredCause>) -> ScoredCause {
        // The same block in another direction does not compete with it.
        let both_ways = best.cause.both_ways();
        let is_rival = |rival: &ScoredCause| {
            rival.score.value > 0.0
                && rival.score.gained >= best.score.gained * MODEL.rival_share
                && rival.cause != best.cause
                && rival.cause.node().is_none_or(|node| Some(node) != best.cause.node())
                && self.overlap(&best, rival)
                && (both_ways.is_none() || rival.cause.both_ways() != both_ways)
                && !self.is_same_silent_node(&best.cause, &rival.cause)
        };
        let rivals = rivals.into_iter().filter(is_rival);
        let rival = rivals.map(|rival| rival.score.value).fold(0.0, f64::max);
        ScoredCause { margin: best.score.value - rival, ..best }
    }

    /// Whether two causes explain mostly the same pairs. Otherwise both may be true.
    fn overlap(&self, best: &ScoredCause, rival: &ScoredCause) -> bool {
        let by_best = self.explained_by([&best.cause]);
        let others = rival.cause.block(self.evidence).weigh(self.evidence, &by_best);
        others.gained <= rival.score.gained / 2.0
    }

    /// Whether one cause is a silent node, and the other one only the paths from some nodes to it.
    /// Broken paths do not explain that nothing arrives from the node.
    fn is_same_silent_node(&self, best: &Cause, rival: &Cause) -> bool {
        let (Cause::To(node) | Cause::Node(node)) = *best else { return false };
        let block = rival.block(self.evidence);
        let side = block.smaller_side();
        self.evidence.matrix.node(node).is_some_and(|node| !node.is_heard)
            && side.contains(node)
            && side.count_ones(..) == 1
    }

    fn score(&self, cause: Cause, explained: &ExplainedPairs) -> ScoredCause {
        let mut score = cause.block(self.evidence).weigh(self.evidence, explained);
        let share = if self.incumbents.contains(&cause) { MODEL.incumbent_price } else { 1.0 };
        let price = share * cause.price(self.evidence, self.groups);
        score.value = score.gained - score.against - price;
        if let Cause::Block(block) = &cause
            && [&block.from, &block.to]
                .into_iter()
                .any(|side| self.evidence.failed_apart(side) && !self.groups.are_whole(side))
        {
            score.value = f64::NEG_INFINITY;
        }
        // Failures without a pattern are not the fault of all paths if most paths work.
        // Nodes that are lost show nothing about the paths between the others.
        if matches!(cause, Cause::Shared { .. })
            && score.good + self.pairs_to_lost(&cause) > score.bad
        {
            score.value = f64::NEG_INFINITY;
        }
        let source = match cause {
            Cause::From(source) => Some(source),
            // If no pair to the node fails, this only blames its row, too.
            Cause::Node(node) if self.is_reached_by_all(node) => Some(node),
            _ => None,
        };
        if source.is_some_and(|source| self.failed_targets_are_mostly_dead(source)) {
            score.value = f64::NEG_INFINITY;
        }
        ScoredCause { cause, score, margin: score.value }
    }

    /// How many failing pairs of a cause lead to nodes whose rows do not arrive.
    fn pairs_to_lost(&self, cause: &Cause) -> usize {
        let Evidence { bad, lost, .. } = self.evidence;
        let of_direction = |Direction { from, to }: Direction<'_>| {
            let all = from.intersection(&self.evidence.witnesses).flat_map(|source| &bad[source]);
            all.filter(|bad| to.contains(bad.target) && lost[bad.target].is_some()).count()
        };
        cause.block(self.evidence).directions().map(of_direction).sum()
    }

    fn is_reached_by_all(&self, node: Index) -> bool {
        self.evidence.streaks.iter().flatten().all(|(.., targets)| !targets.contains(node))
    }

    /// Whether a node reaches some others, and most nodes that it does not reach are dead. If most
    /// nodes die, blaming the few survivors would otherwise be the simplest explanation.
    fn failed_targets_are_mostly_dead(&self, source: Index) -> bool {
        let is_dead = |target: Index| {
            self.evidence.matrix.node(target).is_some_and(|node| !node.status.is_present())
        };
        let bad = &self.evidence.bad[source];
        let dead = bad.iter().filter(|bad| is_dead(bad.target)).count();
        self.evidence.layer == Layer::Failing
            && dead * 2 >= bad.len()
            && self.evidence.good[source].ones().any(|target| !is_dead(target))
    }

    /// Drops causes whose pairs the other causes explain as well, the weakest first.
    fn prune(&self, found: &mut Vec<ScoredCause>) {
        for at in (0..found.len()).rev() {
            let others = found
                .iter()
                .enumerate()
                .filter(|(other, _)| *other != at)
                .map(|(_, found)| &found.cause);
            let by_others = self.explained_by(self.worse.iter().chain(others));
            if found.len() > 1 && self.score(found[at].cause.clone(), &by_others).score.value < 0.0
            {
                found.remove(at);
            }
        }
    }

    fn explained_by<'c>(&self, causes: impl IntoIterator<Item = &'c Cause>) -> ExplainedPairs {
        let mut explained = vec![FixedBitSet::new(); self.evidence.len()];
        causes.into_iter().for_each(|cause| mark(self.evidence, cause, &mut explained));
        explained
    }
}

fn mark(evidence: &Evidence<'_>, cause: &Cause, explained: &mut ExplainedPairs) {
    for Direction { from, to } in cause.block(evidence).directions() {
        for source in from.intersection(&evidence.witnesses) {
            explained[source].union_with(to);
        }
    }
}
