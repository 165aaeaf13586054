//! Finds the fewest causes that explain why some attempts lose packets, fail or are slow.
//!
//! The search takes the best cause, then the best one given the first, and so on. Then it chooses
//! each cause again, given all others. Causes that have ended stay part of the explanation while
//! their attempts are in the window, so that no other cause is found in their remains.

mod candidates;
mod round;

use std::collections::BTreeSet;

use fixedbitset::FixedBitSet;

use self::round::Round;
use crate::find::search::background::{Background, GivenCause};
use crate::find::search::fit::{Fit, FittedBlock};
use crate::model::limits::FITTED_CAUSES_MAX;
use crate::model::{Layer, MODEL};
use crate::read::block::Block;
use crate::read::counts::AttemptCounts;
use crate::read::groups::LabelGroups;
use crate::types::cause::Cause;

/// A cause of attempts that go wrong now and then, with the rate and the times that fit it best.
#[derive(Clone, Debug)]
pub(crate) struct FittedCause {
    pub(crate) cause: Cause,
    pub(crate) block: Block,
    pub(crate) fit: Fit,
    /// The evidence minus the price of the cause, in nats.
    pub(crate) value: f64,
    /// By how many nats it is more probable than all its rivals together.
    pub(crate) lead: f64,
    /// The best of these rivals.
    pub(crate) rival: Option<Cause>,
    /// Whether a cause with more evidence covers most of its pairs.
    pub(crate) is_within_another: bool,
}

impl FittedCause {
    fn as_given(&self) -> GivenCause<'_> {
        GivenCause { block: &self.block, fit: &self.fit }
    }

    /// Whether it shares most pairs with another cause, and lasted until that one began.
    fn overlaps(&self, other: &Self) -> bool {
        self.fit.steps().end > other.fit.steps().start && self.block.mostly_overlaps(&other.block)
    }
}

/// Whether a search may take a cause between several groups that have no label.
#[derive(Clone, Copy, PartialEq, Eq)]
enum UnnamedGroups {
    Allowed,
    Excluded,
}

/// The search in one layer.
pub(crate) struct RateSearch<'a> {
    pub(crate) counts: &'a AttemptCounts<'a>,
    pub(crate) groups: &'a LabelGroups,
    /// The causes of open incidents.
    pub(crate) incumbents: &'a BTreeSet<Cause>,
    /// Causes of a worse layer. Each has the attempts that it explains in this one.
    pub(crate) worse: &'a [FittedBlock],
}

impl RateSearch<'_> {
    /// The causes, the best first. `chance` is the share of attempts that go wrong without a cause.
    /// It is estimated again.
    pub(crate) fn explain(&self, chance: &mut f64) -> Vec<FittedCause> {
        let found = self.search(*chance, &[]);
        let mut found = self.split_shared(found, *chance);
        let causes = found.iter().map(FittedCause::as_given);
        *chance = Background::new(self.counts, *chance, causes).observed_chance(self.counts);
        found.sort_by(|a, b| b.value.total_cmp(&a.value));
        for position in 1..found.len() {
            let (better, rest) = found.split_at_mut(position);
            self.compare_with_better(&mut rest[0], better, *chance);
        }
        found
    }

    /// Whether the latest episode of a cause is a new fault: a cause that is not `known` explains it
    /// better. The earlier episodes have paid the price of the old cause, so only the new one has one.
    pub(crate) fn hides_new_fault(
        &self,
        found: &FittedCause,
        known: &[FittedCause],
        chance: f64,
    ) -> bool {
        if !found.fit.has_returned() || found.value < MODEL.opens {
            return false;
        }
        let counts = &self.counts.without_flaws_before(found.fit.latest_episode().start);
        let latest = RateSearch { counts, ..*self };
        let to_beat = latest.background(&[], chance).fit(counts, &found.block).nats;
        let mut rivals = latest.search(chance, &[]).into_iter();
        rivals.any(|new| new.value > to_beat && known.iter().all(|old| old.cause != new.cause))
    }

    /// A cause between several groups without a label also fits the sum of a few causes, each of one
    /// group. Returns the better of the two explanations.
    fn split_shared(&self, found: Vec<FittedCause>, chance: f64) -> Vec<FittedCause> {
        let shared = found.iter().find(|found| found.cause.is_between_unnamed_groups());
        let Some(FittedCause { cause: Cause::Shared { parts, .. }, .. }) = shared else {
            return found;
        };
        // The paths of the last group all lead to one of the others, so it needs no cause.
        let apart = self.search(chance, &parts[..parts.len() - 1]);
        // Within the error of the model, such groups win only in a mesh without labels.
        let misfit = if self.groups.is_empty() { -MODEL.misfit_max } else { MODEL.misfit_max };
        let value_to_beat = self.value(&found, chance) * (1.0 - misfit);
        if self.value(&apart, chance) > value_to_beat { apart } else { found }
    }

    /// Finds out whether a cause lies within one of the `better` ones.
    fn compare_with_better(&self, found: &mut FittedCause, better: &[FittedCause], chance: f64) {
        found.is_within_another = better.iter().any(|wider| wider.overlaps(found));
        // One source probes in batches, so all its probes may meet the same spikes of a wider fault.
        // A slow node is slow for the other sources, too. Their attempts are half of its evidence.
        if found.is_within_another
            && self.counts.evidence.layer == Layer::Slow
            && let Some(node) = found.cause.node()
        {
            let inbound = Cause::To(node).block(self.counts.evidence);
            let fit = self.background(better, chance).fit(self.counts, &inbound);
            found.value = found.value.min(2.0 * fit.nats);
        }
    }

    /// The background of these causes and of those of a worse layer.
    fn background(&self, found: &[FittedCause], chance: f64) -> Background {
        let worse = self.worse.iter().map(|FittedBlock { block, fit }| GivenCause { block, fit });
        Background::new(self.counts, chance, found.iter().map(FittedCause::as_given).chain(worse))
    }

    /// Takes one cause after the other. If there are groups to keep `apart`, it begins with a cause
    /// for each, and takes none between several groups without a label.
    fn search(&self, chance: f64, apart: &[FixedBitSet]) -> Vec<FittedCause> {
        let evidence = self.counts.evidence;
        let unnamed =
            if apart.is_empty() { UnnamedGroups::Allowed } else { UnnamedGroups::Excluded };
        let mut found = Vec::new();
        for group in apart {
            let rest = evidence.all.difference(group).collect();
            if let Some(cause) = Cause::between(group, &rest, evidence) {
                found.push(self.test(cause, &self.background(&found, chance)));
            }
        }
        while self.may_find_more(&found) {
            let Some(best) = Round::new(self, &found, chance, unnamed).best() else { break };
            found.push(best);
        }
        if found.len() > 1 {
            // Choose each cause again, given all others.
            for _ in 0..found.len() {
                found.remove(0);
                let best = Round::new(self, &found, chance, unnamed).best();
                found.extend(best);
            }
        }
        found
    }

    /// Whether there is room for another cause, and it could become an incident.
    fn may_find_more(&self, found: &[FittedCause]) -> bool {
        let going_on = found.iter().filter(|found| !found.fit.is_over()).count();
        let has_room = going_on < FITTED_CAUSES_MAX && found.len() < 2 * FITTED_CAUSES_MAX;
        // The next cause would be weaker than the last one.
        has_room
            && found.last().is_none_or(|last| last.value >= MODEL.opens || self.bonus(last) > 0.0)
    }

    /// Tests one cause, without its rivals.
    fn test(&self, cause: Cause, background: &Background) -> FittedCause {
        let block = cause.block(self.counts.evidence);
        let fit = background.fit(self.counts, &block);
        let nats = fit.nats + self.counts.long_paths.nats_for(&block).min(fit.nats);
        let value = nats - cause.price(self.counts.evidence, self.groups);
        FittedCause { cause, block, fit, value, lead: value, rival: None, is_within_another: false }
    }

    /// The value of these causes together, each given the earlier ones.
    fn value(&self, found: &[FittedCause], chance: f64) -> f64 {
        let mut value = 0.0;
        for (position, one) in found.iter().enumerate() {
            let background = self.background(&found[..position], chance);
            value += self.test(one.cause.clone(), &background).value + self.bonus(one);
        }
        value
    }

    /// The nats by which another cause must lead to replace this one. Only the cause of an open
    /// incident has any.
    fn bonus(&self, tested: &FittedCause) -> f64 {
        if self.incumbents.contains(&tested.cause) {
            MODEL.lead + MODEL.misfit_baseline * tested.fit.nats
        } else {
            0.0
        }
    }
}
