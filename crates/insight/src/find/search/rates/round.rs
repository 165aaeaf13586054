//! One round of the search: finds the best cause, given the causes that are taken already.
//!
//! It tests the candidates that have a name, then groups without a label that start from the best of
//! them. The *lead* of the winner is the logarithm of its odds against chance and all its rivals.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use super::candidates::candidates;
use super::{FittedCause, RateSearch, UnnamedGroups};
use crate::find::search::background::Background;
use crate::find::search::lateness::Lateness;
use crate::find::search::partition;
use crate::model::MODEL;
use crate::model::limits::REGROUPED_MAX;
use crate::read::counts::TargetAndStep;
use crate::read::matrix::Index;
use crate::types::cause::Cause;

/// A cause that is worse by this many nats is too improbable to change the lead.
const RIVAL_DEFICIT_MAX: f64 = 2.0 * MODEL.lead_sure;
/// Numbers of attempts are compared in hundredths, because their sums have rounding errors.
const ATTEMPT_RESOLUTION: f64 = 100.0;

/// The kind of cause from which a search for groups without a label starts.
#[derive(Clone, Copy)]
enum Start {
    AnyButPath,
    Node,
    /// Each node starts in a group of its own.
    Everywhere,
}

impl Start {
    /// The last start continues from the best result of the earlier ones.
    const ALL: [Self; 4] = [Self::AnyButPath, Self::Node, Self::Everywhere, Self::AnyButPath];

    fn allows(self, cause: &Cause) -> bool {
        match self {
            Self::AnyButPath => !matches!(cause, Cause::Path { .. }),
            Self::Node => matches!(cause, Cause::Node(_)),
            Self::Everywhere => *cause == Cause::EVERYWHERE,
        }
    }
}

pub(super) struct Round<'a> {
    search: &'a RateSearch<'a>,
    taken: &'a [FittedCause],
    background: Background,
    unnamed: UnnamedGroups,
    /// The causes that this round has tested. They are large, and the map moves its values.
    tested: BTreeMap<Cause, Box<FittedCause>>,
}

impl<'a> Round<'a> {
    pub(super) fn new(
        search: &'a RateSearch<'a>,
        taken: &'a [FittedCause],
        chance: f64,
        unnamed: UnnamedGroups,
    ) -> Self {
        let background = search.background(taken, chance);
        Self { search, taken, background, unnamed, tested: BTreeMap::new() }
    }

    /// The cause that explains best what the background does not, if it is better than chance.
    pub(super) fn best(mut self) -> Option<FittedCause> {
        let RateSearch { counts, groups, incumbents, .. } = *self.search;
        for cause in candidates(counts, groups, &self.background) {
            self.test(cause);
        }
        for cause in incumbents {
            self.test(cause.clone());
        }
        self.test_unnamed_groups();
        Some(self.with_lead(self.winner()?))
    }

    /// Tests a cause, unless it is known or excluded.
    fn test(&mut self, cause: Cause) {
        let is_taken = self.taken.iter().any(|taken| taken.cause == cause);
        let is_excluded =
            self.unnamed == UnnamedGroups::Excluded && cause.is_between_unnamed_groups();
        if is_taken || is_excluded {
            return;
        }
        if let Entry::Vacant(entry) = self.tested.entry(cause) {
            let tested = self.search.test(entry.key().clone(), &self.background);
            entry.insert(Box::new(tested));
        }
    }

    fn tested(&self) -> impl Iterator<Item = &FittedCause> {
        self.tested.values().map(Box::as_ref)
    }

    /// Searches for groups without a label, and tests the causes between them. That is expensive in
    /// a large mesh, so it has only one start there, and none from an incumbent that is no block.
    fn test_unnamed_groups(&mut self) {
        let RateSearch { counts, incumbents, .. } = *self.search;
        let evidence = counts.evidence;
        let is_large = evidence.len() > REGROUPED_MAX;
        let starts = if is_large { &Start::ALL[..1] } else { &Start::ALL[..] };
        let mut tried = BTreeSet::new();
        for start in starts {
            let allowed = self.tested().filter(|tested| start.allows(&tested.cause));
            let best = allowed.max_by(|a, b| a.value.total_cmp(&b.value));
            let Some(FittedCause { cause, block, fit, .. }) = best.filter(|best| best.value > 0.0)
            else {
                continue;
            };
            let is_new = tried.insert(cause.clone());
            let is_settled =
                is_large && incumbents.contains(cause) && !matches!(cause, Cause::Block(_));
            if !is_new || is_settled {
                continue;
            }
            let groups = partition::from_cause(cause, block, evidence.len());
            for groups in partition::improve(groups, fit, counts, &self.background) {
                if let Some(cause) = partition::cause(&groups, evidence) {
                    self.test(cause);
                }
            }
        }
    }

    /// The tested cause with the highest rank, if it is better than chance.
    fn winner(&self) -> Option<&FittedCause> {
        // A starved host is a cause of its own, so it is no part of a group.
        let best = match self.tested().find(|tested| self.is_starved_host(tested)) {
            Some(starved) => starved,
            None => self.tested().max_by(|a, b| self.rank(a).total_cmp(&self.rank(b)))?,
        };
        (self.rank(best) >= MODEL.explains).then_some(best)
    }

    fn rank(&self, tested: &FittedCause) -> f64 {
        tested.value + self.search.bonus(tested)
    }

    fn is_starved_host(&self, tested: &FittedCause) -> bool {
        let Some(node) = tested.cause.node() else { return false };
        tested.value >= MODEL.opens
            && Lateness::classify(&tested.block, &tested.fit, self.search.counts)
                == Lateness::OneHost(node)
    }

    /// The winner with its lead and its best rival.
    fn with_lead(&self, best: &FittedCause) -> FittedCause {
        let rivals: Vec<_> = self.tested().filter(|other| self.is_rival(best, other)).collect();
        let odds_of_rivals: f64 = rivals.iter().map(|rival| (rival.value - best.value).exp()).sum();
        let odds_of_chance = (-best.value).exp();
        let lead = -(odds_of_rivals + odds_of_chance).ln();
        let rival = rivals.into_iter().max_by(|a, b| a.value.total_cmp(&b.value));
        FittedCause { lead, rival: rival.map(|rival| rival.cause.clone()), ..best.clone() }
    }

    /// Whether another cause is a different explanation of mostly the same attempts.
    fn is_rival(&self, best: &FittedCause, other: &FittedCause) -> bool {
        // A cause of exactly the same attempts is another name for it.
        let is_same = other.fit.bad == best.fit.bad
            && (other.fit.all * ATTEMPT_RESOLUTION).round()
                == (best.fit.all * ATTEMPT_RESOLUTION).round();
        // An incident between groups without a label does not say which node is in which.
        let are_both_unnamed =
            best.cause.is_between_unnamed_groups() && other.cause.is_between_unnamed_groups();
        !is_same
            && !are_both_unnamed
            && other.value > best.value - RIVAL_DEFICIT_MAX
            && 2 * self.explained_by_both(best, other) >= best.fit.bad.min(other.fit.bad) as usize
    }

    /// How many attempts that went wrong two causes have in common.
    fn explained_by_both(&self, one: &FittedCause, other: &FittedCause) -> usize {
        let mut common = 0;
        for (source, attempts) in self.search.counts.bad.iter().enumerate() {
            for &attempt in attempts {
                if explains(one, source, attempt) && explains(other, source, attempt) {
                    common += 1;
                }
            }
        }
        common
    }
}

/// Whether an attempt is in the pairs and in the time of a cause.
fn explains(tested: &FittedCause, source: Index, attempt: TargetAndStep) -> bool {
    tested.fit.has(attempt.step) && tested.block.covers(source, attempt.target as usize)
}
