//! Finds the fewest causes that explain why some attempts lose packets, fail or are slow.
//!
//! The search takes the best cause, then the best one given the first, and so on. Then it chooses
//! each cause again, given all others. Causes that have ended stay part of the explanation while
//! their attempts are in the window, so that no other cause is found in their remains.

use std::collections::{BTreeMap, BTreeSet};

use fixedbitset::FixedBitSet;

use crate::evidence::block::Block;
use crate::evidence::counts::{AttemptCounts, TargetAndStep};
use crate::evidence::matrix::Index;
use crate::limits::{CANDIDATES_MAX, RATED_CAUSES_MAX, REGROUPED_MAX};
use crate::model::{Layer, MODEL, STEPS};
use crate::search::cause::Cause;
use crate::search::fit::{Background, Fit, FittedBlock};
use crate::search::groups::LabelGroups;
use crate::search::lateness::Lateness;
use crate::search::partition;

/// A cause with its test.
#[derive(Clone, Debug)]
pub(crate) struct RatedCause {
    pub(crate) cause: Cause,
    pub(crate) block: Block,
    pub(crate) fit: Fit,
    /// The evidence without the price of the cause, in nats.
    pub(crate) value: f64,
    /// By how many nats it is more probable than all its rivals together, and the best of them.
    pub(crate) lead: f64,
    pub(crate) rival: Option<Cause>,
    /// Whether a cause with more evidence covers most of its pairs.
    pub(crate) is_within_another: bool,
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
    pub(crate) fn explain(&self, chance: &mut f64) -> Vec<RatedCause> {
        let mut found = self.search(*chance, &[]);
        // A cause between several groups also fits the sum of a few causes, each of one group.
        let shared = found.iter().find(|found| found.cause.is_between_unnamed_groups());
        if let Some(RatedCause { cause: Cause::Shared { parts, .. }, .. }) = shared {
            let apart = self.search(*chance, &parts[..parts.len() - 1]);
            // Within the error of the model, such groups win only in a mesh without labels.
            let misfit = if self.groups.is_empty() { -MODEL.misfit_max } else { MODEL.misfit_max };
            if self.value(&apart, *chance) > self.value(&found, *chance) * (1.0 - misfit) {
                found = apart;
            }
        }
        let causes = found.iter().map(|found| (&found.block, &found.fit));
        *chance = Background::new(self.counts, *chance, causes).observed_chance(self.counts);
        found.sort_by(|a, b| b.value.total_cmp(&a.value));
        for position in 1..found.len() {
            let (better, rest) = found.split_at_mut(position);
            let covers = |wider: &RatedCause| {
                wider.fit.steps().end > rest[0].fit.steps().start
                    && wider.block.mostly_overlaps(&rest[0].block)
            };
            rest[0].is_within_another = better.iter().any(covers);
            // One source probes in batches, so all its probes may meet the same spikes of a wider
            // fault. A slow node is slow for the other sources, too.
            if let (true, Layer::Slow, Some(node)) =
                (rest[0].is_within_another, self.counts.evidence.layer, rest[0].cause.node())
            {
                let inbound = Cause::To(node).block(self.counts.evidence);
                let fit = self.background(better, *chance).fit(self.counts, &inbound);
                rest[0].value = rest[0].value.min(2.0 * fit.nats);
            }
        }
        found
    }

    fn background(&self, found: &[RatedCause], chance: f64) -> Background {
        let causes = found.iter().map(|found| (&found.block, &found.fit));
        let causes = causes.chain(self.worse.iter().map(|worse| (&worse.block, &worse.fit)));
        Background::new(self.counts, chance, causes)
    }

    /// Takes one cause after the other. If there are groups to keep `apart`, it begins with a cause
    /// for each, and takes none between several groups without a label.
    fn search(&self, chance: f64, apart: &[FixedBitSet]) -> Vec<RatedCause> {
        let (mut found, evidence, may_share) = (Vec::new(), self.counts.evidence, apart.is_empty());
        for group in apart {
            let cause = Cause::between(group, &evidence.all.difference(group).collect(), evidence);
            let background = self.background(&found, chance);
            found.extend(cause.map(|cause| self.rate(cause, &background)));
        }
        let best =
            |found: &[RatedCause]| self.best(&self.background(found, chance), found, may_share);
        while found.iter().filter(|found| !found.fit.is_over()).count() < RATED_CAUSES_MAX
            && found.len() < 2 * RATED_CAUSES_MAX
            // The next one would be weaker still.
            && found.last().is_none_or(|last| last.value >= MODEL.opens || self.bonus(last) > 0.0)
            && let Some(best) = best(&found)
        {
            found.push(best);
        }
        for _ in 0..if found.len() > 1 { found.len() } else { 0 } {
            found.remove(0);
            found.extend(best(&found));
        }
        found
    }

    /// Tests one cause, without its rivals.
    fn rate(&self, cause: Cause, background: &Background) -> RatedCause {
        let block = cause.block(self.counts.evidence);
        let fit = background.fit(self.counts, &block);
        let value = fit.nats - cause.price(self.counts.evidence, self.groups);
        RatedCause { cause, block, fit, value, lead: value, rival: None, is_within_another: false }
    }

    /// The evidence of these causes together, without their prices.
    fn value(&self, found: &[RatedCause], chance: f64) -> f64 {
        let of = |(position, one): (usize, &RatedCause)| {
            let background = self.background(&found[..position], chance);
            self.rate(one.cause.clone(), &background).value + self.bonus(one)
        };
        found.iter().enumerate().map(of).sum()
    }

    /// The cause of an open incident stays until another one leads it.
    fn bonus(&self, RatedCause { cause, fit, .. }: &RatedCause) -> f64 {
        if self.incumbents.contains(cause) {
            MODEL.lead + MODEL.misfit_usual * fit.nats
        } else {
            0.0
        }
    }

    /// The cause that explains best what the background does not, if it is better than chance.
    fn best(
        &self,
        background: &Background,
        taken: &[RatedCause],
        may_share: bool,
    ) -> Option<RatedCause> {
        let evidence = self.counts.evidence;
        let mut rated = BTreeMap::new();
        let rate = |rated: &mut BTreeMap<Cause, RatedCause>, cause: Cause| {
            let is_new =
                !rated.contains_key(&cause) && taken.iter().all(|taken| taken.cause != cause);
            if is_new && (may_share || !cause.is_between_unnamed_groups()) {
                rated.insert(cause.clone(), self.rate(cause, background));
            }
        };
        self.candidates(background).into_iter().for_each(|cause| rate(&mut rated, cause));
        // Groups without a label begin as the best cause, as the best node, or as single nodes.
        let starts: [fn(&Cause) -> bool; 3] = [
            |cause| !matches!(cause, Cause::Path { .. }),
            |cause| matches!(cause, Cause::Node(_)),
            |cause| *cause == Cause::EVERYWHERE,
        ];
        let mut tried = BTreeSet::new();
        let is_large = evidence.len() > REGROUPED_MAX;
        for is_start in starts.into_iter().chain([starts[0]]).take(if is_large { 1 } else { 4 }) {
            let start = rated
                .values()
                .filter(|rated| is_start(&rated.cause))
                .max_by(|a, b| a.value.total_cmp(&b.value));
            let Some(start) =
                start.filter(|start| start.value > 0.0 && tried.insert(start.cause.clone()))
            else {
                continue;
            };
            if is_large
                && self.incumbents.contains(&start.cause)
                && !matches!(start.cause, Cause::Block(_))
            {
                continue;
            }
            let groups = partition::of(&start.cause, &start.block, evidence.len());
            for groups in partition::improve(groups, &start.fit, self.counts, background) {
                partition::cause(&groups, evidence)
                    .into_iter()
                    .for_each(|cause| rate(&mut rated, cause));
            }
        }
        let rank = |rated: &RatedCause| rated.value + self.bonus(rated);
        // A starved host is a cause of its own, so it is no part of a group.
        let is_starved = |rated: &&RatedCause| {
            rated.value >= MODEL.opens
                && rated.cause.node().is_some_and(|node| {
                    Lateness::classify(&rated.block, &rated.fit, self.counts)
                        == Lateness::OneHost(node)
                })
        };
        let best = rated
            .values()
            .find(is_starved)
            .or_else(|| rated.values().max_by(|a, b| rank(a).total_cmp(&rank(b))))
            .filter(|best| rank(best) >= MODEL.explains)?;
        // A cause of the same attempts is another name for it, and one of other pairs is no rival.
        // An incident between groups without a label does not say which node is in which.
        let is_rival = |rival: &&RatedCause| {
            (rival.fit.bad, (rival.fit.all * 100.0).round())
                != (best.fit.bad, (best.fit.all * 100.0).round())
                && ![best, rival].iter().all(|of| of.cause.is_between_unnamed_groups())
                && rival.value > best.value - 2.0 * MODEL.lead_sure
                && 2 * self.shared(best, rival) >= best.fit.bad.min(rival.fit.bad) as usize
        };
        let rivals: Vec<_> = rated.values().filter(is_rival).collect();
        let odds: f64 = rivals.iter().map(|rival| (rival.value - best.value).exp()).sum();
        let rival = rivals.into_iter().max_by(|a, b| a.value.total_cmp(&b.value));
        let lead = -(odds + (-best.value).exp()).ln();
        Some(RatedCause { lead, rival: rival.map(|rival| rival.cause.clone()), ..best.clone() })
    }

    /// How many of the attempts that one cause explains, another one explains as well.
    fn shared(&self, one: &RatedCause, other: &RatedCause) -> usize {
        let is_of = |rated: &RatedCause, source: Index, TargetAndStep { target, step }| {
            rated.fit.has(step) && rated.block.covers(source, target as usize)
        };
        let by_source = self.counts.bad.iter().enumerate();
        let all = by_source.flat_map(|(source, bad)| bad.iter().map(move |bad| (source, *bad)));
        all.filter(|(source, bad)| is_of(one, *source, *bad) && is_of(other, *source, *bad)).count()
    }

    /// Causes that have a name: nodes, paths, groups with a label, and what all of them share. A lost
    /// or delayed packet affects the attempts of both its hosts, so each covers both directions.
    fn candidates(&self, background: &Background) -> BTreeSet<Cause> {
        let evidence = self.counts.evidence;
        let (mut of_nodes, mut of_paths) = (vec![0.0; evidence.len()], Vec::new());
        for (source, bad) in self.counts.bad.iter().enumerate() {
            for TargetAndStep { target, step } in bad {
                // Recent attempts count more, because an older cause has been found already.
                let (target, recent) =
                    (*target as usize, (f32::from(*step) / STEPS as f32).powi(2));
                let weight =
                    recent * if background.free[source].contains(target) { 1.0 } else { 0.25 };
                of_nodes[source] += weight;
                of_nodes[target] += weight;
                of_paths.push(((source.min(target), source.max(target)), weight));
            }
        }
        of_paths.sort_unstable_by_key(|(path, _)| *path);
        let of_paths = of_paths.chunk_by(|(a, _), (b, _)| a == b);
        let paths =
            heaviest(of_paths.map(|path| (path[0].0, path.iter().map(|(_, weight)| weight).sum())));
        let paths = paths.into_iter().map(|(from, to)| Cause::Path { from, to, both: true });
        // Of two nodes, neither is to blame more than their path.
        let nodes = heaviest(
            of_nodes.iter().copied().enumerate().filter(|_| evidence.present.count_ones(..) > 2),
        );
        let weight = |nodes: &FixedBitSet| {
            nodes.ones().map(|node| of_nodes[node]).sum::<f32>() / nodes.count_ones(..) as f32
        };
        let groups = heaviest(self.groups.iter().map(|group| (group, weight(&group.nodes))));
        let mut causes: BTreeSet<_> = paths.chain(nodes.into_iter().map(Cause::Node)).collect();
        for (at, group) in groups.iter().enumerate() {
            let rest = evidence.all.difference(&group.nodes).collect();
            let others = groups[at + 1..]
                .iter()
                .filter(|other| other.key == group.key)
                .take(CANDIDATES_MAX / 4);
            let others = others.map(|other| &other.nodes).chain([&rest]);
            causes.extend(others.filter_map(|other| Cause::between(&group.nodes, other, evidence)));
        }
        causes.extend(Cause::shared(evidence, self.groups));
        causes.extend(self.incumbents.iter().cloned());
        causes
    }
}

/// The items with the greatest weights.
fn heaviest<T>(items: impl Iterator<Item = (T, f32)>) -> Vec<T> {
    let mut items: Vec<_> = items.filter(|(_, weight)| *weight > 0.0).collect();
    items.sort_by(|(_, a), (_, b)| b.total_cmp(a));
    items.into_iter().take(CANDIDATES_MAX).map(|(item, _)| item).collect()
}
