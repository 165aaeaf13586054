//! Finds the fewest causes that explain the pairs that fail now. [`rates`] does the same for
//! attempts that go wrong only now and then.
//!
//! The *value* of a cause is the weight of the bad pairs that only it explains, minus the weight of
//! the good pairs that it covers, minus its price. The search has three steps:
//!
//! 1. It keeps the causes of open incidents, the *incumbents*, while they still explain something.
//! 2. It takes the best of the [`candidates`] for the remaining pairs, improves its [`shape`], and
//!    repeats that until no cause is better than chance.
//! 3. It drops causes that the others make unnecessary.

use std::collections::BTreeSet;

use fixedbitset::FixedBitSet;

use crate::model::limits::{CAUSES_MAX, COMPARED_PAIRS_MAX};
use crate::model::{Layer, MODEL};
use crate::read::Evidence;
use crate::read::block::{Block, Direction, Score};
use crate::read::groups::LabelGroups;
use crate::read::matrix::Index;
use crate::types::cause::Cause;

mod background;
mod candidates;
pub(crate) mod fit;
pub(crate) mod lateness;
mod moves;
mod partition;
mod ranking;
pub(crate) mod rates;
mod shape;

use candidates::candidates;

/// An incumbent block is given up if a rival is better by this many nats. The first results may have
/// shown other sides than all results do.
const INCUMBENT_DEFICIT_MAX: f64 = 2.0 * MODEL.lead_sure;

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

/// The value of these causes together.
fn total_value(causes: &[ScoredCause]) -> f64 {
    causes.iter().map(|cause| cause.score.value).sum()
}

/// The pairs that are explained: for each source, their targets.
type ExplainedPairs = Vec<FixedBitSet>;

/// The search in one layer.
pub(crate) struct OutageSearch<'a> {
    pub(crate) evidence: &'a Evidence<'a>,
    pub(crate) groups: &'a LabelGroups,
    /// The causes of open incidents.
    pub(crate) incumbents: &'a BTreeSet<Cause>,
    /// Causes of worse layers. The pairs that they cover need no other explanation.
    pub(crate) worse: &'a [Cause],
}

impl OutageSearch<'_> {
    /// The causes, the best first.
    pub(crate) fn explain(&self) -> Vec<ScoredCause> {
        let mut explained = self.explained_by(self.worse);
        let mut found: Vec<ScoredCause> = Vec::new();
        self.keep_incumbents(&mut found, &mut explained);
        while found.len() < CAUSES_MAX {
            let Some(best) = self.best(&explained) else { break };
            if self.has_no_pattern(&best, &explained) {
                break;
            }
            for chosen in self.whole_or_parts(best, &explained) {
                self.mark(&chosen.cause, &mut explained);
                found.push(chosen);
            }
        }
        self.prune(&mut found);
        found
    }

    /// An incumbent stays as long as it explains something, and no rival is far better.
    fn keep_incumbents(&self, found: &mut Vec<ScoredCause>, explained: &mut ExplainedPairs) {
        for incumbent in self.incumbents {
            let stated = self.score(incumbent.clone(), explained);
            let stated = self.extended(stated, explained);
            let is_known = found.iter().any(|found| found.cause == stated.cause);
            // A single bad pair that remains is a path, if others still reach the node.
            let is_path_by_now = !matches!(stated.cause, Cause::Path { .. })
                && stated.score.bad == 1
                && stated.score.good > 0;
            if !stated.is_accepted() || is_known || is_path_by_now {
                continue;
            }
            let stated = self.compared(stated, explained);
            let is_beaten =
                matches!(stated.cause, Cause::Block(_)) && stated.margin < -INCUMBENT_DEFICIT_MAX;
            if is_beaten && !self.has_lost_all_apart() {
                continue;
            }
            self.mark(&stated.cause, explained);
            found.push(stated);
        }
    }

    /// Whether this bot hears no other node, but has not lost them all together. Its own network
    /// is then the cheapest cause of all failures, although it cannot explain the earlier ones.
    fn has_lost_all_apart(&self) -> bool {
        let mut others = self.evidence.all.clone();
        others.remove(self.evidence.matrix.me);
        self.evidence.failed_apart(&others)
    }

    /// Whether very many failures remain, and even the most causes that the search may take could
    /// not explain them.
    fn has_no_pattern(&self, best: &ScoredCause, explained: &ExplainedPairs) -> bool {
        let left = Block::across(&[], &self.evidence.all).weigh(self.evidence, explained);
        best.score.gained * (CAUSES_MAX as f64) < left.gained && left.bad > COMPARED_PAIRS_MAX
    }

    /// The cause with its best nodes, or its parts if they explain the evidence at least as well.
    fn whole_or_parts(&self, found: ScoredCause, explained: &ExplainedPairs) -> Vec<ScoredCause> {
        let parts = self.split(&found, explained);
        let whole = self.with_best_nodes(found, explained);
        let is_better_in_parts = parts.len() > 1
            && parts.iter().all(ScoredCause::is_accepted)
            && total_value(&parts) >= whole.score.value;
        if is_better_in_parts { parts } else { vec![whole] }
    }

    /// The cause that explains the remaining pairs best, if it is better than chance.
    fn best(&self, explained: &ExplainedPairs) -> Option<ScoredCause> {
        let mut scored = self.scored_candidates(explained);
        scored.sort_by(|a, b| {
            b.score.value.total_cmp(&a.score.value).then_with(|| a.cause.cmp(&b.cause))
        });
        let best = scored.first().filter(|best| best.is_accepted())?.clone();
        let margin = self.margin(&best, &scored);
        Some(ScoredCause { margin, ..best })
    }

    fn scored_candidates(&self, explained: &ExplainedPairs) -> Vec<ScoredCause> {
        let causes = candidates(self.evidence, self.groups, explained);
        causes.into_iter().map(|cause| self.score(cause, explained)).collect()
    }

    /// Compares the cause of an open incident with its rivals again, so that its confidence follows
    /// the evidence. Very many pairs leave no doubt, and comparing would take long.
    fn compared(&self, stated: ScoredCause, explained: &ExplainedPairs) -> ScoredCause {
        if stated.score.bad > COMPARED_PAIRS_MAX {
            return stated;
        }
        let margin = self.margin(&stated, &self.scored_candidates(explained));
        // Its lower price only keeps it open. It is no evidence.
        ScoredCause { margin: margin - self.incumbent_discount(&stated.cause), ..stated }
    }

    /// By how many nats the price of a cause is lower if it is an incumbent.
    fn incumbent_discount(&self, cause: &Cause) -> f64 {
        (1.0 - MODEL.incumbent_price) * cause.price(self.evidence, self.groups)
    }

    /// By how many nats a cause is better than its best rival among `others`, and than chance.
    fn margin(&self, best: &ScoredCause, others: &[ScoredCause]) -> f64 {
        let rivals = others.iter().filter(|other| self.is_rival(best, other));
        best.score.value - rivals.map(|rival| rival.score.value).fold(0.0, f64::max)
    }

    /// Whether another cause is a different explanation of about the same pairs.
    fn is_rival(&self, best: &ScoredCause, other: &ScoredCause) -> bool {
        other.score.value > 0.0
            && other.score.gained >= best.score.gained * MODEL.rival_share
            && other.cause != best.cause
            && !other.cause.has_same_culprit(&best.cause)
            && self.overlap(best, other)
            && !self.is_same_silent_node(&best.cause, &other.cause)
            && !self.evidence.have_same_required_pairs(
                &best.cause.block(self.evidence),
                &other.cause.block(self.evidence),
            )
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
        if self.is_ruled_out(&cause, &score) {
            score.value = f64::NEG_INFINITY;
        }
        ScoredCause { cause, score, margin: score.value }
    }

    /// Whether a cause is no explanation, however many bad pairs it covers.
    fn is_ruled_out(&self, cause: &Cause, score: &Score) -> bool {
        match cause {
            Cause::Block(block) => self.is_no_unit(&block.from) || self.is_no_unit(&block.to),
            // Failures without a pattern are not the fault of all paths if most paths work.
            // Nodes that are lost show nothing about the paths between the others.
            Cause::Shared { .. } => score.good + self.pairs_to_lost(cause) > score.bad,
            Cause::From(source) => self.failed_targets_are_mostly_dead(*source),
            // If no pair to the node fails, this only blames its row, too.
            Cause::Node(node) => {
                self.is_reached_by_all(*node) && self.failed_targets_are_mostly_dead(*node)
            }
            Cause::To(_) | Cause::Path { .. } => false,
        }
    }

    /// Whether the nodes of a side failed independently, and no label joins them.
    fn is_no_unit(&self, side: &FixedBitSet) -> bool {
        self.evidence.failed_apart(side) && !self.groups.are_whole(side)
    }

    /// How many failing pairs of a cause lead to nodes whose rows do not arrive.
    fn pairs_to_lost(&self, cause: &Cause) -> usize {
        let Evidence { bad, lost, witnesses, .. } = self.evidence;
        let mut pairs = 0;
        for Direction { from, to } in cause.block(self.evidence).directions() {
            let all = from.intersection(witnesses).flat_map(|source| &bad[source]);
            pairs +=
                all.filter(|bad| to.contains(bad.target) && lost[bad.target].is_some()).count();
        }
        pairs
    }

    fn is_reached_by_all(&self, node: Index) -> bool {
        self.evidence.streaks.iter().flatten().all(|streak| !streak.targets.contains(node))
    }

    /// Whether a node reaches some others, and most nodes that it does not reach are dead. If most
    /// nodes die, blaming the few survivors would otherwise be the simplest explanation.
    fn failed_targets_are_mostly_dead(&self, source: Index) -> bool {
        let bad = &self.evidence.bad[source];
        let dead = bad.iter().filter(|bad| self.is_dead(bad.target)).count();
        self.evidence.layer == Layer::Failing
            && dead * 2 >= bad.len()
            && self.evidence.good[source].ones().any(|target| !self.is_dead(target))
    }

    fn is_dead(&self, node: Index) -> bool {
        self.evidence.matrix.node(node).is_some_and(|node| !node.status.is_present())
    }

    /// Drops causes whose pairs the other causes explain as well, the weakest first.
    fn prune(&self, found: &mut Vec<ScoredCause>) {
        for position in (0..found.len()).rev() {
            if found.len() == 1 {
                break;
            }
            let others = found[..position].iter().chain(&found[position + 1..]);
            let others = others.map(|other| &other.cause);
            let by_others = self.explained_by(self.worse.iter().chain(others));
            let given_others = self.score(found[position].cause.clone(), &by_others);
            if given_others.score.value < 0.0 {
                found.remove(position);
            }
        }
    }

    fn explained_by<'c>(&self, causes: impl IntoIterator<Item = &'c Cause>) -> ExplainedPairs {
        let mut explained = vec![FixedBitSet::new(); self.evidence.len()];
        for cause in causes {
            self.mark(cause, &mut explained);
        }
        explained
    }

    /// Adds the pairs of a cause to those that are explained.
    fn mark(&self, cause: &Cause, explained: &mut ExplainedPairs) {
        for Direction { from, to } in cause.block(self.evidence).directions() {
            for source in from.intersection(&self.evidence.witnesses) {
                explained[source].union_with(to);
            }
        }
    }
}
