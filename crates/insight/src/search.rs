//! Finds the fewest causes that explain the evidence best. The search takes the best cause, then
//! the best one for the remaining pairs, and so on. Finally it drops causes that are not needed.

use std::collections::BTreeSet;

use fixedbitset::FixedBitSet;

use crate::evidence::matrix::Index;
use crate::evidence::{Evidence, Layer};
use crate::limits::INCUMBENT_PRICE;
use crate::search::block::Score;
use crate::search::cause::Cause;
use crate::search::groups::Groups;

pub(crate) mod block;
mod candidates;
pub(crate) mod cause;
pub(crate) mod groups;
mod shape;

use candidates::candidates;

/// Two causes are rivals if the weaker one explains at least this share of what the other one does.
const RIVAL_SHARE: f64 = 0.7;

/// A cause that was found, with its score.
#[derive(Clone, Debug)]
pub(crate) struct ScoredCause {
    pub(crate) cause: Cause,
    pub(crate) score: Score,
    /// By how many nats it is better than the best other cause of about the same pairs.
    pub(crate) margin: f64,
}

/// The bad pairs that are explained: for each source, their positions in its list.
type Explained = Vec<FixedBitSet>;

/// The search in one layer.
pub(crate) struct Search<'a> {
    pub(crate) evidence: &'a Evidence<'a>,
    pub(crate) groups: &'a Groups,
    /// Causes that are stated already.
    pub(crate) incumbents: &'a BTreeSet<Cause>,
    /// Causes of worse layers. The pairs that they cover need no other explanation.
    pub(crate) worse: &'a [Cause],
}

impl Search<'_> {
    /// The causes, the best first.
    pub(crate) fn explain(&self) -> Vec<ScoredCause> {
        let mut explained = self.explained_by(self.worse);
        let mut found: Vec<ScoredCause> = Vec::new();
        // A stated cause stays as long as it explains something.
        for incumbent in self.incumbents {
            let stated = self.extended(self.score(incumbent.clone(), &explained), &explained);
            let is_known = found.iter().any(|found| found.cause == stated.cause);
            // A single bad pair that remains is a path, if others still reach the node.
            let is_path_by_now = self.evidence.layer.is_hard()
                && !matches!(stated.cause, Cause::Path { .. })
                && stated.score.bad == 1
                && stated.score.good > 0;
            if self.is_accepted(&stated) && !is_known && !is_path_by_now {
                mark(self.evidence, &stated.cause, &mut explained);
                found.push(stated);
            }
        }
        while found.len() < self.evidence.layer.causes_max() {
            let Some(best) = self.best(&explained) else { break };
            let parts = self.split(&best, &explained);
            let whole = self.with_best_nodes(best, &explained);
            let value =
                |parts: &[ScoredCause]| parts.iter().map(|part| part.score.value).sum::<f64>();
            let is_better_in_parts = parts.len() > 1
                && parts.iter().all(|part| self.is_accepted(part))
                && value(&parts) >= whole.score.value;
            let chosen = if is_better_in_parts { parts } else { vec![whole] };
            chosen.iter().for_each(|found| mark(self.evidence, &found.cause, &mut explained));
            found.extend(chosen);
        }
        self.prune(&mut found);
        found
    }

    /// The cause that explains the remaining pairs best, if it is better than chance.
    fn best(&self, explained: &Explained) -> Option<ScoredCause> {
        let candidates = candidates(self.evidence, self.groups, explained);
        let mut scored: Vec<ScoredCause> =
            candidates.into_iter().map(|cause| self.score(cause, explained)).collect();
        scored.sort_by(|a, b| {
            b.score.value.total_cmp(&a.score.value).then_with(|| a.cause.cmp(&b.cause))
        });
        let mut scored = scored.into_iter();
        let best = scored.next().filter(|best| self.is_accepted(best))?;
        // The same block in another direction does not compete with it.
        let both_ways = best.cause.both_ways();
        let is_rival = |rival: &ScoredCause| {
            rival.score.gained >= best.score.gained * RIVAL_SHARE
                && (both_ways.is_none() || rival.cause.both_ways() != both_ways)
                && !self.is_same_silent_node(&best.cause, &rival.cause)
        };
        let rivals = scored.filter(is_rival);
        let rival = rivals.map(|rival| rival.score.value).fold(0.0, f64::max);
        Some(ScoredCause { margin: best.score.value - rival, ..best })
    }

    /// Whether one cause is a silent node, and the other one only the paths from some nodes to it.
    /// Broken paths do not explain that nothing arrives from the node.
    fn is_same_silent_node(&self, best: &Cause, rival: &Cause) -> bool {
        let (Cause::To(node) | Cause::Node(node)) = *best else { return false };
        let block = rival.block(self.evidence);
        let (side, _) = block.sides();
        self.evidence.matrix.node(node).is_some_and(|node| !node.is_heard)
            && side.contains(node)
            && side.count_ones(..) == 1
    }

    fn is_accepted(&self, found: &ScoredCause) -> bool {
        found.score.value >= self.evidence.layer.accepted(matches!(found.cause, Cause::Path { .. }))
    }

    fn score(&self, cause: Cause, explained: &Explained) -> ScoredCause {
        let mut score = cause
            .block(self.evidence)
            .weigh(self.evidence, |source, at| explained[source].contains(at));
        let share = if self.incumbents.contains(&cause) { INCUMBENT_PRICE } else { 1.0 };
        let price = share * cause.price(self.evidence, self.groups);
        score.value = score.gained - score.against - price;
        if let Cause::Block(block) = &cause
            && [&block.from, &block.to]
                .into_iter()
                .any(|side| self.evidence.failed_apart(side) && !self.groups.has_name(side))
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

    fn is_reached_by_all(&self, node: Index) -> bool {
        let mut rows = self.evidence.bad.iter();
        rows.all(|row| row.binary_search_by_key(&node, |bad| bad.target).is_err())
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

    fn explained_by<'c>(&self, causes: impl IntoIterator<Item = &'c Cause>) -> Explained {
        let mut explained: Explained =
            self.evidence.bad.iter().map(|bad| FixedBitSet::with_capacity(bad.len())).collect();
        causes.into_iter().for_each(|cause| mark(self.evidence, cause, &mut explained));
        explained
    }
}

fn mark(evidence: &Evidence<'_>, cause: &Cause, explained: &mut Explained) {
    for (from, to) in cause.block(evidence).directions() {
        for source in from.intersection(&evidence.witnesses) {
            for (at, bad) in evidence.bad[source].iter().enumerate() {
                if to.contains(bad.target) {
                    explained[source].set(at, true);
                }
            }
        }
    }
}
