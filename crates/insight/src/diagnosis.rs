//! Explains the layers of the matrix one after the other, and tells each what the others found.

mod counted;
pub(crate) mod ended;

use std::ops::Range;
use std::time::Duration;

use canary_core::{Snapshot, Time};

use self::counted::Counted;
use self::ended::{CauseWithPairs, EndedCauses};
use crate::evidence::Evidence;
use crate::evidence::block::Block;
use crate::evidence::matrix::Matrix;
use crate::evidence::outages::{KnownOutages, OpenOutage};
use crate::incident::assess::Scene;
use crate::incident::assess::failing::Noise;
use crate::incident::finding::{Finding, doubt_coincidences};
use crate::incident::tracker::{Fate, Tracker};
use crate::incident::{Confidence, Pairs};
use crate::limits::{ATTEMPT, COMPARED_PAIRS_MAX};
use crate::model::{Layer, MODEL};
use crate::search::OutageSearch;
use crate::search::cause::Cause;
use crate::search::groups::LabelGroups;

/// The state that one observation of the matrix passes on to the next.
#[derive(Debug, Default)]
pub(crate) struct Diagnosis {
    ended: EndedCauses,
    outages: KnownOutages,
    /// The outages that the latest observation found with high confidence, and that had no incident.
    unopened: Vec<(Cause, Block, Time)>,
    counted: Counted,
    /// For how long this bot has stood still in all, and when it last did so for a whole attempt.
    stalled: (Duration, Range<Time>),
}

/// The findings of one observation.
#[derive(Debug, Default)]
pub(crate) struct Found {
    pub(crate) failing: Vec<Finding>,
    pub(crate) others: Vec<Finding>,
}

impl Diagnosis {
    pub(crate) fn ended(&self) -> &EndedCauses {
        &self.ended
    }

    pub(crate) fn findings(
        &mut self,
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> Found {
        self.ended.forget(&matrix.freed);
        let (mut found, mut causes) = (Found::default(), Vec::new());
        let (failing, blocks) = self.hard(Layer::Failing, &mut causes, matrix, tracker, snapshot);
        let open = tracker.incumbents(Layer::Failing);
        let outages = failing.iter().zip(&blocks).filter(|(finding, (cause, ..))| {
            open.contains(cause) || tracker.has_claimed(&finding.pairs)
        });
        let outages: Vec<_> = outages
            .map(|(_, (_, block, since))| OpenOutage { block: block.clone(), since: *since })
            .collect();
        self.outages.update(&outages, matrix);
        let is_unopened = |(cause, ..): &&(Cause, _, _)| !open.contains(cause);
        let sure = failing.iter().zip(&blocks).filter(|of| of.0.confidence == Confidence::High);
        self.unopened = sure.map(|(_, found)| found).filter(is_unopened).cloned().collect();
        // Very many pairs that fail are no sample of a loss, even before their incident opens.
        let is_huge = |Pairs { explained, contradicting, .. }: &Pairs| {
            *explained > COMPARED_PAIRS_MAX.max(contradicting * MODEL.nearly)
        };
        let huge = failing.iter().zip(&blocks).filter(|(finding, _)| is_huge(&finding.pairs));
        let huge = huge.map(|(_, (_, block, _))| block);
        let broken: Vec<_> =
            outages.iter().map(|outage| &outage.block).chain(huge).cloned().collect();
        found.failing = failing;
        found.others = self.hard(Layer::Large, &mut causes, matrix, tracker, snapshot).0;
        // The remainder of a repaired outage is only known once its pairs are measured again.
        for ended in self.ended.unconfirmed(matrix) {
            for (finding, (_, block, _)) in found.failing.iter_mut().zip(&blocks) {
                finding.is_due &= !block.mostly_overlaps(&ended.block);
            }
        }
        let blocks =
            blocks.into_iter().map(|(cause, block, _)| CauseWithPairs { cause, block }).collect();
        self.ended.update(matrix, &open, blocks, snapshot.now.time);
        self.counted.update(&broken, &self.outages, matrix, tracker, snapshot);
        found.others.extend(self.counted.findings.iter().cloned());
        for findings in [&mut found.failing, &mut found.others] {
            doubt_coincidences(findings, matrix.pair_interval().max(MODEL.together));
        }
        found
    }

    /// Records the outages whose incidents have just opened. They may be repaired before the next
    /// observation, which must not take their remains for another fault. This needs high
    /// confidence: on a lossy link, several attempts in a row can fail by chance.
    pub(crate) fn record_opened(&mut self, matrix: &Matrix, tracker: &Tracker) {
        let open = tracker.incumbents(Layer::Failing);
        let opened = self.unopened.drain(..).filter(|(cause, ..)| open.contains(cause));
        let (times, causes): (Vec<_>, Vec<_>) = opened
            .map(|(cause, block, since)| {
                (OpenOutage { block: block.clone(), since }, CauseWithPairs { cause, block })
            })
            .unzip();
        if !causes.is_empty() {
            self.outages.update(&times, matrix);
            self.ended.update(matrix, &open, causes, matrix.now());
        }
    }

    /// The findings of a layer of pairs that fail each time, and their causes with their pairs and
    /// their beginnings. Pairs of the `worse` causes need no explanation; it adds its own.
    fn hard(
        &self,
        layer: Layer,
        worse: &mut Vec<Cause>,
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> (Vec<Finding>, Vec<(Cause, Block, Time)>) {
        let lossy = self.counted.lossy(layer);
        let says_nothing = |source, failing: &_| {
            layer == Layer::Failing && self.ended.is_outdated(source, failing)
                || lossy.iter().any(|lossy| lossy.explains(source, failing, matrix))
        };
        let Some(evidence) = &Evidence::from_failures(matrix, layer, says_nothing) else {
            return Default::default();
        };
        let groups = &LabelGroups::from_labels(evidence);
        let mut incumbents = tracker.incumbents(layer);
        // If the indexes refer to other nodes now, a group may have grown. So the search begins again.
        incumbents.retain(|cause| {
            !matrix.is_renumbered && (layer == Layer::Large || !self.ended.has_ended(cause))
        });
        // Traces arrive later than failures, and may show that a node is one of many behind a firewall.
        incumbents
            .retain(|cause| cause.node().is_none_or(|node| !evidence.rejected.contains(node)));
        let causes = OutageSearch { evidence, groups, incumbents: &incumbents, worse }.explain();
        let noise = Noise { lossy, found: &causes, outages: &self.outages };
        let scene = Scene { evidence, groups, snapshot };
        let findings: Vec<_> =
            causes.iter().filter_map(|cause| scene.failing(cause, noise)).collect();
        let with_pairs = |finding: &Finding| {
            let (_, cause) = finding.cause.as_ref()?;
            let lasting = finding.since.map(|since| snapshot.now.wall.since(since));
            let since = snapshot.now.time.back(lasting.unwrap_or_default());
            Some((cause.clone(), cause.block(evidence), since))
        };
        let blocks = findings.iter().filter_map(with_pairs).collect();
        worse.extend(causes.into_iter().map(|found| found.cause));
        (findings, blocks)
    }

    /// Decides what happens to an incident whose finding is gone.
    pub(crate) fn fate<'a>(&'a self, matrix: &'a Matrix) -> impl Fn(&Finding) -> Fate + 'a {
        move |finding| {
            let Some((layer, cause)) = &finding.cause else { return Fate::Over };
            let hard = if *layer == Layer::Large { Layer::Large } else { Layer::Failing };
            let is_outdated = |source, failing: &_| self.ended.is_outdated(source, failing);
            let still_fails =
                Evidence::from_failures(matrix, hard, is_outdated).is_some_and(|evidence| {
                    let score = cause.block(&evidence).weigh(&evidence, &[]);
                    score.bad > score.good
                });
            let is_unconfirmed =
                || self.ended.unconfirmed(matrix).iter().any(|ended| ended.cause == *cause);
            match self.counted.fate(*layer, cause, matrix) {
                _ if still_fails => Fate::Replaced,
                Fate::Over if *layer == Layer::Failing && is_unconfirmed() => Fate::Unconfirmed,
                fate => fate,
            }
        }
    }

    /// Forgets the attempts that failed in an outage, so that they do not look like a loss of packets
    /// after it. Also forgets those behind a cut: only the last ones arrive, after its repair, and
    /// they do not show what happened there. A time in which this bot stood still is an outage, too.
    pub(crate) fn forget_explained(&mut self, matrix: &mut Matrix, snapshot: &Snapshot) {
        let before = std::mem::replace(&mut self.stalled.0, snapshot.stalled);
        let (stall, now) = (snapshot.stalled.saturating_sub(before), snapshot.now.time);
        if stall >= ATTEMPT {
            self.stalled.1 = now.back(stall + ATTEMPT)..now + ATTEMPT;
        }
        let silence = |index| Some(matrix.node(index)?.silence.clone());
        let nodes = if self.outages.is_empty() { 0 } else { matrix.len() };
        let (me, silences): (_, Vec<_>) = (matrix.me, (0..nodes).map(silence).collect());
        matrix.forget_flaws(|source, flawed| {
            let (target, at) = (flawed.target as usize, flawed.at);
            let was_behind_cut = |node: usize| {
                matches!(silences.get(node), Some(Some(silence)) if silence.contains(&at))
                    && self.outages.explain(me, node, at)
            };
            flawed.layer() != Layer::Slow && self.outages.explain(source, target, at)
                || target == me && flawed.failure().is_some() && self.stalled.1.contains(&at)
                || was_behind_cut(source) && was_behind_cut(target)
        });
    }
}
