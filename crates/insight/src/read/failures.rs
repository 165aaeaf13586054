//! Builds the evidence of a layer of pairs that fail each time.
//!
//! A pair fails almost surely under a cause, and rarely by chance. The weight of one failure is the
//! logarithm of that ratio. The weight of a pair is that of its failures in a row.

use std::time::Duration;

use canary_core::{Status, Time};
use fixedbitset::FixedBitSet;

use crate::model::{Layer, MODEL};
use crate::read::matrix::{FailingPair, Index, Matrix, NodeState};
use crate::read::{BadPair, Evidence, MeasuredSince, Streak, empty};

/// A death counts as so many failures in a row. A verification has failed at least as often.
const IMPLIED_STREAK: u8 = 3;

/// How the failure of a pair counts as evidence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Treat {
    /// A fault since its first failure.
    Count,
    /// A fault since this time. The pair had failed before for another reason.
    CountSince(Time),
    /// Nothing: it is outdated, or belongs to another search.
    Ignore,
}

impl<'a> Evidence<'a> {
    /// The evidence of a layer of pairs that fail each time; `None` if no pair does. `treat` says
    /// how the failure of each pair counts.
    pub(crate) fn from_failures(
        matrix: &'a Matrix,
        layer: Layer,
        treat: impl Fn(Index, &FailingPair) -> Treat,
    ) -> Option<Self> {
        Self::new(matrix, layer, treat, &empty(matrix))
    }

    /// The same, where each dead node also counts as unreachable for the witnesses that do not dial
    /// it. A node that only dials out has no other failing pairs.
    pub(crate) fn from_failures_and_deaths(
        matrix: &'a Matrix,
        layer: Layer,
        treat: impl Fn(Index, &FailingPair) -> Treat,
    ) -> Option<Self> {
        let mut dead = empty(matrix);
        if layer == Layer::Failing && !matrix.required().rules().is_empty() {
            let lost =
                matrix.nodes().filter(|(_, node)| node.expected && node.status == Status::Dead);
            dead.extend(lost.map(|(index, _)| index));
        }
        Self::new(matrix, layer, treat, &dead)
    }

    fn new(
        matrix: &'a Matrix,
        layer: Layer,
        treat: impl Fn(Index, &FailingPair) -> Treat,
        dead: &FixedBitSet,
    ) -> Option<Self> {
        if dead.is_clear()
            && matrix.witnesses().all(|(_, node)| node.row_data.bad(layer).is_empty())
        {
            return None;
        }
        let mut evidence = Self::without_pairs(matrix, layer);
        let by_chance = match layer {
            Layer::Large => MODEL.unexplained_max,
            _ => evidence.chance_of_failure(&treat),
        };
        let failure_weight = (MODEL.fails_under_cause / by_chance).ln();
        for (source, node) in matrix.witnesses() {
            evidence.bad[source] = evidence.bad_pairs(source, node, failure_weight, &treat);
        }
        evidence.add_implied_pairs(dead, failure_weight);
        for (source, _) in matrix.witnesses() {
            evidence.streaks[source] = group_by_streak(&evidence.bad[source], matrix);
        }
        evidence.add_good_pairs();
        if layer != Layer::Large {
            evidence.add_lost_nodes();
        }
        evidence.bad.iter().any(|bad| !bad.is_empty()).then_some(evidence)
    }

    /// Adds a bad pair to each `dead` node from each witness that does not dial it. It fails in the
    /// same way as a pair that is measured, if there is one.
    fn add_implied_pairs(&mut self, dead: &FixedBitSet, failure_weight: f64) {
        if dead.is_clear() {
            return;
        }
        let mut measured = vec![None; self.len()];
        self.bad.iter().flatten().for_each(|bad| measured[bad.target] = Some(*bad));
        for source in self.witnesses.ones() {
            let Some(dialled) = self.matrix.required().targets(source) else { continue };
            for target in dead.difference(dialled) {
                let Some(node) = self.matrix.node(target) else { continue };
                self.bad[source].push(BadPair {
                    target,
                    weight: f64::from(IMPLIED_STREAK) * failure_weight,
                    streak: IMPLIED_STREAK,
                    first: measured[target].map_or(node.evidence_at, |pair| pair.first),
                    kind: measured[target].and_then(|pair| pair.kind),
                    detail: None,
                    is_implied: true,
                });
            }
            self.bad[source].sort_by_key(|bad| bad.target);
        }
    }

    /// Estimates from all pairs the probability that a pair fails by chance.
    fn chance_of_failure(&self, treat: impl Fn(Index, &FailingPair) -> Treat) -> f64 {
        let mut failing = 0;
        let mut known = 0;
        for (source, node) in self.matrix.witnesses() {
            known += node.row_data.known.count_ones(..);
            for pair in &node.row_data.failing {
                if self.all.contains(pair.target as usize) && treat(source, pair) != Treat::Ignore {
                    failing += 1;
                }
            }
        }
        let share = (failing + MODEL.unexplained_pairs) as f64 / known.max(1) as f64;
        share.clamp(MODEL.unexplained_min, MODEL.unexplained_max)
    }

    /// The pairs from a source to expected nodes that still fail each time.
    fn bad_pairs(
        &self,
        source: Index,
        node: &NodeState,
        failure_weight: f64,
        treat: impl Fn(Index, &FailingPair) -> Treat,
    ) -> Vec<BadPair> {
        let mut bad = Vec::new();
        for pair in node.row_data.bad(self.layer) {
            let target = pair.target as usize;
            let first = match treat(source, pair) {
                Treat::Count => pair.first,
                Treat::CountSince(death) => pair.first.max(death),
                Treat::Ignore => continue,
            };
            if pair.is_intermittent() || target == source || !self.all.contains(target) {
                continue;
            }
            let streak = pair.streak(node.holds_at, self.matrix.interval_of(target));
            bad.push(BadPair {
                target,
                weight: f64::from(streak.min(MODEL.streak_max)) * failure_weight,
                streak,
                first,
                kind: (self.layer != Layer::Large).then_some(pair.kind),
                detail: pair.detail,
                is_implied: false,
            });
        }
        bad
    }

    /// Adds the pairs that work, and since when each source has measured them.
    fn add_good_pairs(&mut self) {
        let matrix = self.matrix;
        let mut old_bots = FixedBitSet::new();
        let mut old_bot_interval = Duration::ZERO;
        for (index, node) in matrix.nodes().filter(|(_, node)| node.expected && !node.can_gossip) {
            old_bots.grow_and_insert(index);
            old_bot_interval = old_bot_interval.max(node.interval);
        }
        let old_bot_delay = old_bot_interval.saturating_sub(matrix.pair_interval());
        for (source, node) in matrix.witnesses() {
            self.good[source] = self.good_targets(source, node);
            let since = self.measured_since(node);
            self.good_since[source] =
                MeasuredSince { without_old_bots: since, all: since.back(old_bot_delay) };
        }
        if old_bot_interval > Duration::ZERO {
            self.good_without_old_bots = self.good.clone();
            for good in &mut self.good_without_old_bots {
                good.difference_with(&old_bots);
            }
        }
    }

    /// The present nodes that a source reaches.
    fn good_targets(&self, source: Index, node: &NodeState) -> FixedBitSet {
        let mut good = node.row_data.known.clone();
        // Pairs with dead nodes are rarely measured, so an old success contradicts nothing.
        good.intersect_with(&self.present);
        good.remove(source);
        for pair in node.row_data.failing.iter().chain(node.row_data.bad(self.layer)) {
            good.remove(pair.target as usize);
        }
        good
    }
}

fn group_by_streak(bad_pairs: &[BadPair], matrix: &Matrix) -> Vec<Streak> {
    let mut streaks: Vec<Streak> = Vec::new();
    for bad in bad_pairs {
        if let Some(streak) = streaks.iter_mut().find(|streak| streak.failures == bad.streak) {
            streak.targets.insert(bad.target);
        } else {
            let mut targets = empty(matrix);
            targets.insert(bad.target);
            streaks.push(Streak { failures: bad.streak, weight: bad.weight, targets });
        }
    }
    streaks
}
