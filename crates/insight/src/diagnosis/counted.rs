//! Searches the layers of counts, and keeps their result until the next step.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{Snapshot, Time};

use crate::evidence::Evidence;
use crate::evidence::block::Block;
use crate::evidence::counts::AttemptCounts;
use crate::evidence::matrix::Matrix;
use crate::evidence::outages::KnownOutages;
use crate::incident::assess::Scene;
use crate::incident::assess::failing::Lossy;
use crate::incident::finding::Finding;
use crate::incident::summary::{Rates, summarize_rates};
use crate::incident::tracker::{Fate, Tracker};
use crate::model::{Layer, MODEL};
use crate::search::cause::Cause;
use crate::search::fit::FittedBlock;
use crate::search::groups::LabelGroups;
use crate::search::rates::{RateSearch, RatedCause};

/// The layers of counts, the worst first.
const LAYERS: [Layer; 3] = [Layer::Lossy, Layer::Large, Layer::Slow];

/// The result of the latest search.
#[derive(Debug, Default)]
pub(super) struct Counted {
    /// When the next search is due, and the outages that this one left out.
    holds: (Time, BTreeSet<Cause>),
    /// The share of attempts that go wrong by chance, in each layer.
    chance: BTreeMap<Layer, f64>,
    causes: BTreeMap<Layer, Vec<RatedCause>>,
    /// The causes that are or were incidents, with the time when they were open last.
    stated: BTreeMap<Layer, BTreeMap<Cause, Time>>,
    /// Since when attempts count.
    since: BTreeMap<Layer, Time>,
    /// The pairs of the causes that go on, or have left failing pairs behind.
    lossy: BTreeMap<Layer, Vec<Lossy>>,
    pub(super) findings: Vec<Finding>,
}

impl Counted {
    /// Searches again if a step has passed, or the outages have changed. The pairs that are
    /// `broken` need no explanation.
    pub(super) fn update(
        &mut self,
        broken: &[Block],
        known: &KnownOutages,
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) {
        let outages = tracker.incumbents(Layer::Failing);
        if snapshot.now.time < self.holds.0 && self.holds.1 == outages && !matrix.is_renumbered {
            return;
        }
        self.holds = (snapshot.now.time + MODEL.step, outages);
        let before = std::mem::take(&mut self.findings);
        (self.causes, self.lossy) = Default::default();
        let mut delays = Vec::new();
        for layer in LAYERS {
            let evidence = &Evidence::without_pairs(matrix, layer);
            let since = self.since.get(&layer).copied().unwrap_or_default();
            let Some(counts) = &AttemptCounts::from_flaws(evidence, since, broken, known) else {
                continue;
            };
            let (groups, incumbents) =
                (&LabelGroups::from_labels(evidence), &mut tracker.incumbents(layer));
            // Pairs that always lose large packets have an incident that ends when they arrive.
            incumbents.retain(|cause| {
                layer != Layer::Large || is_due(&before, layer, cause) == Some(true)
            });
            incumbents.retain(|cause| !matrix.is_renumbered || *cause == Cause::EVERYWHERE);
            let chance = self.chance.entry(layer).or_insert(MODEL.healthy_max);
            let worse = if layer == Layer::Slow { &delays[..] } else { &[] };
            let causes = RateSearch { counts, groups, incumbents, worse }.explain(chance);
            for found in causes.iter().filter(|found| !found.fit.is_over()) {
                let is_open = incumbents.contains(&found.cause);
                self.add(found, is_open, Scene { evidence, groups, snapshot }, counts);
            }
            // Large packets are tried again only after some turns, so failing pairs outlast their cause.
            let has_remains = |found: &&RatedCause| {
                layer == Layer::Large
                    && found.fit.is_over()
                    && found.fit.quiet() < MODEL.forgotten_after
            };
            for found in causes.iter().filter(has_remains) {
                let (block, pairs) = (found.block.clone(), summarize_rates(found, counts).pairs);
                self.lossy.entry(layer).or_default().push(Lossy {
                    block,
                    pairs,
                    share: 0.0,
                    is_open: false,
                });
            }
            if layer == Layer::Lossy {
                delays.extend(causes.iter().map(|loss| delay_of(loss, counts)));
            }
            self.forget_closed(&causes, incumbents, counts);
            self.causes.insert(layer, causes);
        }
    }

    /// Lets the counts begin after an incident that is long over, so that its evidence does not
    /// choose the culprit of the next fault. Causes that are more recent keep all their attempts.
    fn forget_closed(
        &mut self,
        causes: &[RatedCause],
        open: &BTreeSet<Cause>,
        counts: &AttemptCounts<'_>,
    ) {
        let (layer, now) = (counts.evidence.layer, counts.evidence.matrix.now());
        let stated = self.stated.entry(layer).or_default();
        stated.retain(|_, at| now.since(*at) < MODEL.window);
        stated.extend(open.iter().map(|cause| (cause.clone(), now)));
        let time = |found: &&RatedCause| counts.time(&found.fit.steps());
        let (old, recent): (Vec<_>, Vec<_>) = causes.iter().partition(|found| {
            !open.contains(&found.cause) && now.since(time(found).end) >= MODEL.forgotten_after
        });
        let closed = old.iter().filter(|found| stated.contains_key(&found.cause));
        if let Some(ended) = closed.map(|found| time(found).end).max() {
            let needed = recent.iter().map(|found| time(found).start);
            self.since.insert(layer, needed.fold(ended, Time::min));
        }
    }

    /// Adds the finding of a cause that goes on.
    fn add(
        &mut self,
        found: &RatedCause,
        is_open: bool,
        scene: Scene<'_>,
        counts: &AttemptCounts<'_>,
    ) {
        let (layer, summary) = (scene.evidence.layer, summarize_rates(found, counts));
        // Pairs that still fail do so by chance, too, if as many have recovered.
        let (Rates { bad, failed, failing, .. }, pairs) = (&summary.rates, summary.pairs);
        let share = match layer {
            // Only few attempts have large packets.
            Layer::Large => f64::from(2.0 * failing < *bad),
            _ => failed.min(2.0 * (failed - failing)) * MODEL.unevenness,
        };
        // A long queue also loses packets, and that is the worse news.
        let follows = !is_open && is_due(&self.findings, Layer::Lossy, &found.cause) == Some(true);
        // Old evidence and one flaw by chance open nothing. To come back, a cause needs as much new
        // evidence as it needed to begin.
        let is_recent = match self.stated.get(&layer).and_then(|stated| stated.get(&found.cause)) {
            Some(at) => {
                let closed_for =
                    scene.snapshot.now.time.since(*at) + scene.snapshot.publish_interval;
                found.fit.recent_nats(closed_for) >= MODEL.opens
            }
            None => found.fit.recent_nats(MODEL.forgotten_after) >= MODEL.explains,
        };
        let finding = scene.rated(found, summary, counts).filter(|_| !follows);
        let finding = finding
            .map(|finding| Finding { is_due: finding.is_due && is_recent || is_open, ..finding });
        let is_open = finding.as_ref().is_some_and(|finding| finding.is_due);
        let lossy = Lossy { block: found.block.clone(), pairs, share, is_open };
        self.lossy.entry(layer).or_default().push(lossy);
        self.findings.extend(finding.filter(|_| is_open || layer != Layer::Large));
    }

    /// The pairs that go wrong at times in the way of a layer of pairs that fail each time.
    pub(super) fn lossy(&self, layer: Layer) -> &[Lossy] {
        let counted = if layer == Layer::Failing { Layer::Lossy } else { layer };
        self.lossy.get(&counted).map_or(&[], Vec::as_slice)
    }

    /// Decides what happens to an incident whose finding is gone, and whose pairs do not fail now.
    pub(super) fn fate(&self, layer: Layer, cause: &Cause, matrix: &Matrix) -> Fate {
        let causes = self.causes.get(&layer).map_or(&[][..], Vec::as_slice);
        if causes.iter().any(|found| found.cause == *cause) {
            // A slow host may turn out to be a starved one, which is another incident.
            let goes_on = is_due(&self.findings, layer, cause) == Some(true);
            return if goes_on { Fate::Replaced } else { Fate::Over };
        }
        let block = cause.block(&Evidence::without_pairs(matrix, layer));
        // An outage was an episode of a loss of the same pairs, or of a wider one that often fails.
        let has_it = |lossy: &Lossy| {
            lossy.is_open
                && block.share_in(&lossy.block) >= 1.0 - 1.0 / MODEL.nearly as f64
                && (lossy.share >= MODEL.fails_often
                    || lossy.share > 0.0 && lossy.block.share_in(&block) >= 0.5)
        };
        if layer == Layer::Failing && self.lossy(layer).iter().any(has_it) {
            return Fate::Episode;
        }
        let successors = causes.iter().filter(|found| block.mostly_overlaps(&found.block));
        match successors.filter_map(|found| is_due(&self.findings, layer, &found.cause)).max() {
            Some(true) => Fate::Replaced,
            Some(false) => Fate::Undecided,
            None => Fate::Over,
        }
    }
}

/// The slow attempts that a loss explains. A retransmission that the source did not see looks like
/// one. A fault that only makes connections fail causes none.
fn delay_of(loss: &RatedCause, counts: &AttemptCounts<'_>) -> FittedBlock {
    let Rates { bad, failed, .. } = summarize_rates(loss, counts).rates;
    let retransmitted = 1.0 - failed / bad.max(f64::EPSILON);
    let fit = loss.fit.weakened((retransmitted * MODEL.packets_both_ways).min(1.0));
    FittedBlock { block: loss.block.clone(), fit }
}

/// Whether the finding of a cause is open or due. `None` if it has no finding.
fn is_due(findings: &[Finding], layer: Layer, cause: &Cause) -> Option<bool> {
    let is_of = |finding: &&Finding| {
        finding.cause.as_ref().is_some_and(|(of, own)| (*of, own) == (layer, cause))
    };
    findings.iter().find(is_of).map(|finding| finding.is_due)
}
