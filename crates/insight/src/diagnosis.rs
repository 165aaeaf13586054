//! Explains the layers of the matrix one after the other, and tells each what the others found.

use std::collections::BTreeMap;

use canary_core::{Snapshot, Time};

use crate::evidence::counts::Counts;
use crate::evidence::ended::{EndedCauses, KnownOutages};
use crate::evidence::matrix::Matrix;
use crate::evidence::{Evidence, Layer};
use crate::incident::assess::Scene;
use crate::incident::assess::failing::{Lossy, Noise};
use crate::incident::finding::Finding;
use crate::incident::summary::{Rates, summarize_rates};
use crate::incident::tracker::{Fate, Tracker};
use crate::model::MODEL;
use crate::search::block::Block;
use crate::search::cause::Cause;
use crate::search::groups::Groups;
use crate::search::rates::RatedCause;
use crate::search::{Search, rates};

/// The state that one observation of the matrix passes on to the next.
#[derive(Debug, Default)]
pub(crate) struct Diagnosis {
    ended: EndedCauses,
    outages: KnownOutages,
    /// The causes of lost packets, and the pairs of those that go on.
    losses: Vec<RatedCause>,
    lossy: Vec<Lossy>,
    /// The share of attempts that go wrong by chance, in each layer of counts.
    chance: BTreeMap<Layer, f64>,
    /// The findings of these layers, and when they are searched again.
    rated: (Found, Time),
}

/// The findings of one observation.
#[derive(Debug, Default)]
pub(crate) struct Found {
    pub(crate) failing: Vec<Finding>,
    pub(crate) others: Vec<Finding>,
    /// The causes in the layers of counts, each with its pairs. Those that go on also have whether
    /// they are open or due.
    rated: Vec<(Layer, Cause, Block, Option<bool>)>,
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
        let outages = blocks.iter().filter(|(cause, ..)| open.contains(cause));
        let outages: Vec<_> = outages.map(|(_, block, since)| (block.clone(), *since)).collect();
        self.outages.update(&outages, matrix);
        found.failing = failing;
        found.others = self.hard(Layer::Large, &mut causes, matrix, tracker, snapshot).0;
        let blocks = blocks.into_iter().map(|(cause, block, _)| (cause, block)).collect();
        self.ended.update(matrix, &open, blocks, snapshot.now.time);
        let broken: Vec<_> = outages.into_iter().map(|(block, _)| block).collect();
        // Counts change step by step.
        if snapshot.now.time >= self.rated.1 || matrix.is_renumbered {
            let mut rated = Found::default();
            for layer in [Layer::Lossy, Layer::Slow] {
                self.rated(layer, &broken, &mut rated, matrix, tracker, snapshot);
            }
            self.rated = (rated, snapshot.now.time + MODEL.step);
        }
        found.others.extend(self.rated.0.others.iter().cloned());
        found.rated.clone_from(&self.rated.0.rated);
        found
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
        let lossy = if layer == Layer::Failing { &self.lossy[..] } else { &[] };
        let says_nothing = |source, failing: &_| {
            self.ended.is_outdated(source, failing)
                || lossy.iter().any(|lossy| lossy.explains(source, failing, matrix))
        };
        let Some(evidence) = &Evidence::of(matrix, layer, says_nothing) else {
            return Default::default();
        };
        let groups = &Groups::of(evidence);
        let mut incumbents = tracker.incumbents(layer);
        // If the indexes refer to other nodes now, a group may have grown. So the search begins again.
        incumbents.retain(|cause| {
            !matrix.is_renumbered && (layer == Layer::Large || !self.ended.has_ended(cause))
        });
        let causes = Search { evidence, groups, incumbents: &incumbents, worse }.explain();
        let noise = Noise { lossy, found: &causes, outages: &self.outages };
        let scene = Scene { evidence, groups, snapshot };
        let findings: Vec<_> =
            causes.iter().filter_map(|cause| scene.failing(cause, noise)).collect();
        let with_pairs = |finding: &Finding| {
            let (_, cause) = finding.cause.as_ref()?;
            let since = snapshot.now.time.back(snapshot.now.wall.since(finding.since?));
            Some((cause.clone(), cause.block(evidence), since))
        };
        let blocks = findings.iter().filter_map(with_pairs).collect();
        worse.extend(causes.into_iter().map(|found| found.cause));
        (findings, blocks)
    }

    /// Adds the findings of a layer of counts. The `broken` pairs have an incident already.
    fn rated(
        &mut self,
        layer: Layer,
        broken: &[Block],
        found: &mut Found,
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) {
        let evidence = &Evidence::of_nodes(matrix, layer);
        let ways = broken.iter().flat_map(Block::directions);
        let broken: Vec<_> = ways.flat_map(|(from, to)| [(from, to), (to, from)]).collect();
        let (mut causes, mut lossy) = (Vec::new(), Vec::new());
        if let Some(counts) = &Counts::of(evidence, &broken) {
            let (groups, mut incumbents) = (&Groups::of(evidence), tracker.incumbents(layer));
            incumbents.retain(|cause| !matrix.is_renumbered || *cause == Cause::EVERYWHERE);
            let chance = self.chance.entry(layer).or_insert(MODEL.healthy.1);
            // A retransmission that the source did not see looks like a slow attempt.
            let worse = if layer == Layer::Slow { &self.losses[..] } else { &[] };
            causes =
                rates::Search { counts, groups, incumbents: &incumbents, worse }.explain(chance);
            for cause in &causes {
                let mut is_due = None;
                if !cause.fit.is_over() {
                    let summary = summarize_rates(cause, counts);
                    let is_new = !incumbents.contains(&cause.cause);
                    // Pairs that still fail do so by chance, too, if as many have recovered.
                    let Rates { failed, failing, .. } = summary.rates;
                    let share = failed.min(2.0 * (failed - failing)) * MODEL.unevenness;
let pairs = summary.pairs;
                    let finding =
                        Scene { evidence, groups, snapshot }.rated(cause, summary, counts);
                    // A long queue also loses packets, and that is the worse news.
                    let is_lossy = |other: &Finding| {
                        other.cause == Some((Layer::Lossy, cause.cause.clone())) && other.is_due
                    };
                    let finding = finding.filter(|_| !is_new || !found.others.iter().any(is_lossy));
                    let finding = finding
                        .map(|finding| Finding { is_due: finding.is_due || !is_new, ..finding });
                    is_due = finding.as_ref().map(|finding| finding.is_due);
                    let (block, is_open) = (cause.block.clone(), is_due == Some(true));
                    lossy.push(Lossy { block, pairs, share, is_open });
                    found.others.extend(finding);
                }
                found.rated.push((layer, cause.cause.clone(), cause.block.clone(), is_due));
            }
        }
        if layer == Layer::Lossy {
            (self.losses, self.lossy) = (causes, lossy);
        }
    }

    /// Decides what happens to an incident whose finding is gone.
    pub(crate) fn fate<'a>(
        &'a self,
        matrix: &'a Matrix,
        found: &'a Found,
    ) -> impl Fn(&Finding) -> Fate + 'a {
        move |finding| {
            let Some((layer, cause)) = &finding.cause else { return Fate::Over };
            let hard = if *layer == Layer::Large { Layer::Large } else { Layer::Failing };
            let is_outdated = |source, failing: &_| self.ended.is_outdated(source, failing);
            let still_fails = Evidence::of(matrix, hard, is_outdated).is_some_and(|evidence| {
                let score = cause.block(&evidence).weigh(&evidence, |_, _| false);
                score.bad > score.good
            });
            let rated = || found.rated.iter().filter(|(of, ..)| of == layer);
            if still_fails {
                return Fate::Replaced;
            } else if rated().all(|(_, other, ..)| other != cause) {
                let block = cause.block(&Evidence::of_nodes(matrix, *layer));
                let successors = rated().filter(|(_, _, other, _)| block.mostly_overlaps(other));
                match successors.filter_map(|(.., is_due)| *is_due).max() {
                    Some(true) => return Fate::Replaced,
                    Some(false) => return Fate::Undecided,
                    None => {}
                }
            }
            Fate::Over
        }
    }

    /// Forgets the attempts that failed in an outage, so that they do not look like a loss of packets
    /// after it.
    pub(crate) fn forget_explained(&self, matrix: &mut Matrix) {
        matrix.forget_flaws(|source, flawed| {
            !flawed.is_slow() && self.outages.explain(source, flawed.target as usize, flawed.at)
        });
    }
}
