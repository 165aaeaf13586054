//! The source of faults that the matrix shows.
//!
//! It explains the *layers* of the matrix one after the other, the worst first, and tells each what
//! the others found. Pairs that fail each time, or lose all large packets, are judged here by their
//! state. Attempts that go wrong now and then are judged by counts, in `intermittent.rs`. For each
//! layer, `search` finds the causes, and `assess` turns them into findings.

mod assess;
mod classify;
mod ecmp;
mod effect;
pub(crate) mod ended;
mod episodes;
mod intermittent;
mod notices;
mod one_way;
mod pattern;
mod quorum;
mod summary;

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use canary_core::{Failure, NodeName, Snapshot, Time};

use self::assess::Scene;
use self::assess::failing::Background;
use self::ended::{CauseWithPairs, EndedCauses};
use self::intermittent::IntermittentLayers;
use self::pattern::PairSet;
use super::search::OutageSearch;
use crate::model::limits::{ATTEMPT, COMPARED_PAIRS_MAX};
use crate::model::{Layer, MODEL};
use crate::read::Evidence;
use crate::read::block::Block;
use crate::read::failures::Treat;
use crate::read::groups::LabelGroups;
use crate::read::matrix::{FailingPair, Index, Matrix};
use crate::read::outages::{KnownOutages, OpenOutage};
use crate::track::{Fate, Tracker};
use crate::types::cause::Cause;
use crate::types::clock::apart;
use crate::types::facts::pulse::Fact;
use crate::types::facts::{Doubt, Hold, Remark};
use crate::types::finding::{Finding, Key, MatrixCause};
use crate::types::incident::{Confidence, Kind, Pairs, PathSymptom};

/// The state that one observation of the matrix passes on to the next.
#[derive(Debug, Default)]
pub(crate) struct Diagnosis {
    ended: EndedCauses,
    outages: KnownOutages,
    /// The outages that the latest observation found with high confidence, and that had no incident.
    unopened: Vec<FoundOutage>,
    intermittent: IntermittentLayers,
    /// The cause that fits all pairs which have never worked, if there is one.
    first_day: Option<Cause>,
    /// Many pairs that fail steadily, and that no cause fits.
    without_cause: PairSet,
    /// For how long this bot has stood still in all.
    stalled: Duration,
    /// When it last stood still for a whole attempt.
    latest_stall: Range<Time>,
}

/// A cause of pairs that fail each time.
#[derive(Clone, Debug)]
struct FoundOutage {
    cause: Cause,
    block: Block,
    since: Time,
}

impl FoundOutage {
    fn to_open(&self) -> OpenOutage {
        OpenOutage { block: self.block.clone(), since: self.since }
    }

    fn into_cause(self) -> CauseWithPairs {
        CauseWithPairs { cause: self.cause, block: self.block }
    }
}

/// The result of a layer of pairs that fail each time.
#[derive(Debug, Default)]
struct LayerResult {
    /// All causes that the search found.
    causes: Vec<Cause>,
    findings: Vec<Finding>,
    /// One for each finding.
    outages: Vec<FoundOutage>,
}

impl LayerResult {
    fn append(&mut self, other: Self) {
        self.causes.extend(other.causes);
        self.findings.extend(other.findings);
        self.outages.extend(other.outages);
    }
}

impl Diagnosis {
    pub(crate) fn ended(&self) -> &EndedCauses {
        &self.ended
    }

    /// The changes of latency that last, and are no incidents.
    pub(crate) fn notices(&self) -> &[Fact] {
        self.intermittent.notices()
    }

    /// The findings of all layers, the worst layer first.
    pub(crate) fn findings(
        &mut self,
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> Vec<Finding> {
        self.ended.forget(&matrix.freed);
        let open = tracker.incumbents(Layer::Failing);
        let evidence = self.evidence(Layer::Failing, matrix);
        let mut failing = self.search(evidence.as_ref(), &[], tracker, snapshot);
        let mut patterns = Vec::from_iter(self.find_pattern(
            evidence.as_ref(),
            &mut failing,
            matrix,
            tracker,
            snapshot,
        ));
        patterns.extend(self.find_never_worked(&mut failing, matrix, tracker, snapshot));
        let broken = self.record_outages(&failing, &open, matrix, tracker);
        let large = self.evidence(Layer::Large, matrix);
        let large = self.search(large.as_ref(), &failing.causes, tracker, snapshot);

        self.hold_remainders(&mut failing, matrix);
        let present = failing.outages.into_iter().map(FoundOutage::into_cause).collect();
        self.ended.update(matrix, &open, present, snapshot.now.time);
        self.intermittent.update(&broken, &self.outages, matrix, tracker, snapshot);

        let mut findings = failing.findings;
        findings.extend(large.findings);
        findings.extend_from_slice(self.intermittent.findings());
        doubt_coincidences(&mut findings, matrix.pair_interval().max(MODEL.together));
        findings.extend(patterns);
        findings
    }

    /// The evidence of a layer of pairs that fail each time.
    fn evidence<'a>(&self, layer: Layer, matrix: &'a Matrix) -> Option<Evidence<'a>> {
        Evidence::from_failures_and_deaths(matrix, layer, |source, pair| {
            if self.is_explained(layer, source, pair, matrix) {
                return Treat::Ignore;
            }
            let target = pair.target as usize;
            let is_aside = matrix.node(source).is_some_and(|node| node.set_aside.contains(target));
            match matrix.node(target) {
                Some(node) if is_aside && node.status.is_present() => Treat::Ignore,
                Some(node) if is_aside => Treat::CountSince(node.evidence_at),
                _ => Treat::Count,
            }
        })
    }

    /// Whether a failure is left from a cause that has ended, or is probable under a loss.
    fn is_explained(
        &self,
        layer: Layer,
        source: Index,
        pair: &FailingPair,
        matrix: &Matrix,
    ) -> bool {
        let mut lossy = self.intermittent.lossy(layer).iter();
        layer == Layer::Failing && self.ended.is_outdated(source, pair)
            || lossy.any(|lossy| lossy.explains(source, pair, matrix))
    }

    /// The finding about many pairs that no cause fits. When it begins, it takes the place of the
    /// causes that are held.
    fn find_pattern(
        &mut self,
        evidence: Option<&Evidence<'_>>,
        failing: &mut LayerResult,
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> Option<Finding> {
        if let Some(evidence) = evidence {
            let mut fitting = Vec::new();
            let mut unclear = Vec::new();
            for (finding, outage) in failing.findings.iter_mut().zip(&failing.outages) {
                if tracker.is_open(&finding.key) || fits_its_pairs(finding) {
                    fitting.push(&outage.block);
                } else {
                    unclear.push(finding);
                }
            }
            let unexplained = PairSet::outside(&fitting, evidence);
            if unexplained.is_pattern(matrix) {
                self.without_cause = PairSet::new(matrix, |source, pair| {
                    self.without_cause.has(source, pair) || unexplained.has(source, pair)
                });
                for finding in unclear {
                    finding.hold(Hold::CulpritUnclear);
                }
            }
        }
        self.without_cause.without_cause(matrix, snapshot)
    }

    /// Explains the pairs that have never worked, apart from those that a cause covers. If one
    /// cause fits them, it is added to the others. Otherwise their pattern is returned.
    fn find_never_worked(
        &mut self,
        failing: &mut LayerResult,
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> Option<Finding> {
        let pairs = PairSet::new(matrix, |source, pair| {
            let target = pair.target as usize;
            matrix.has_never_worked(source, target)
                && matrix.node(target).is_some_and(|node| node.status.is_present())
                && !self.is_explained(Layer::Failing, source, pair, matrix)
                && !failing.outages.iter().any(|outage| outage.block.covers(source, target))
        });
        self.first_day = None;
        // An open pattern goes on while its pairs are repaired one after the other.
        let is_open = tracker.is_open(&Key::pattern(Kind::NeverWorked));
        if (1..=COMPARED_PAIRS_MAX).contains(&pairs.len()) && !is_open {
            let evidence = Evidence::from_failures(matrix, Layer::Failing, |source, pair| {
                if pairs.has(source, pair) { Treat::Count } else { Treat::Ignore }
            });
            let mut found = self.search(evidence.as_ref(), &[], tracker, snapshot);
            if let ([finding], [outage]) = (&mut found.findings[..], &found.outages[..])
                && finding.pairs.explained >= pairs.len()
                && finding.pairs.contradicting == 0
                && outage.block.from.is_disjoint(&outage.block.to)
            {
                let has_rules = !matrix.required().rules().is_empty();
                finding.remarks.push(Remark::NeverWorked { has_rules });
                self.first_day = Some(outage.cause.clone());
                failing.append(found);
                return None;
            }
        }
        pairs.never_worked(matrix, snapshot)
    }

    /// Explains a layer of pairs that fail each time. The pairs of `worse` causes need no explanation.
    fn search(
        &self,
        evidence: Option<&Evidence<'_>>,
        worse: &[Cause],
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> LayerResult {
        let Some(evidence) = evidence else { return LayerResult::default() };
        let lossy = self.intermittent.lossy(evidence.layer);
        let groups = &LabelGroups::from_labels(evidence);
        let incumbents = &self.incumbents(evidence, tracker);
        let causes = OutageSearch { evidence, groups, incumbents, worse }.explain();

        let scene = Scene { evidence, groups, snapshot };
        let background = Background { lossy, found: &causes, outages: &self.outages };
        let mut result = LayerResult::default();
        for found in &causes {
            result.causes.push(found.cause.clone());
            let Some(finding) = scene.assess_failing(found, background) else { continue };
            let Some(MatrixCause { cause, .. }) = finding.cause.clone() else { continue };
            let lasting = finding.since.map(|since| snapshot.now.wall.since(since));
            let since = snapshot.now.time.back(lasting.unwrap_or_default());
            let mut block = cause.block(evidence);
            // The failures of the others arrive only after the repair.
            block.both |= finding.kind.is_cut_off();
            if is_behind_dead_nodes(&block, evidence) && !tracker.is_open(&finding.key) {
                continue;
            }
            result.outages.push(FoundOutage { block, cause, since });
            result.findings.push(finding);
        }
        result
    }

    /// The causes of open incidents that the search prefers to equally good ones.
    fn incumbents(&self, evidence: &Evidence<'_>, tracker: &Tracker) -> BTreeSet<Cause> {
        // If the indexes refer to other nodes now, a group may have grown. So the search begins again.
        if evidence.matrix.is_renumbered {
            return BTreeSet::new();
        }
        let mut causes = tracker.incumbents(evidence.layer);
        if evidence.layer == Layer::Failing {
            causes.retain(|cause| {
                !self.ended.has_ended(cause) && self.first_day.as_ref() != Some(cause)
            });
        }
        // Traces arrive later than failures, and may show that a node is one of many behind a firewall.
        causes.retain(|cause| cause.node().is_none_or(|node| !evidence.rejected.contains(node)));
        causes
    }

    /// Records the outages that have an incident. Returns the pairs that the counts must leave out.
    fn record_outages(
        &mut self,
        failing: &LayerResult,
        open: &BTreeSet<Cause>,
        matrix: &Matrix,
        tracker: &Tracker,
    ) -> Vec<Block> {
        let mut with_incident = Vec::new();
        let mut huge = Vec::new();
        self.unopened.clear();
        for (finding, outage) in failing.findings.iter().zip(&failing.outages) {
            let is_open = open.contains(&outage.cause);
            if is_open || tracker.has_claimed(&finding.pairs) {
                with_incident.push(outage.to_open());
            }
            if !is_open && finding.confidence == Confidence::High {
                self.unopened.push(outage.clone());
            }
            // Very many pairs that fail are no sample of a loss, even before their incident opens.
            let pairs = &finding.pairs;
            if pairs.explained > COMPARED_PAIRS_MAX.max(pairs.contradicting * MODEL.nearly) {
                huge.push(outage.block.clone());
            }
        }
        self.outages.update(&with_incident, matrix);
        with_incident.into_iter().map(|outage| outage.block).chain(huge).collect()
    }

    /// The remainder of a repaired outage is only known once its pairs are measured again.
    fn hold_remainders(&self, failing: &mut LayerResult, matrix: &Matrix) {
        let repaired = self.ended.unconfirmed(matrix);
        for (finding, outage) in failing.findings.iter_mut().zip(&failing.outages) {
            if repaired.iter().any(|ended| outage.block.mostly_overlaps(&ended.block)) {
                finding.hold(Hold::MayBeRepaired);
            }
        }
    }

    /// Records the outages whose incidents have just opened. They may be repaired before the next
    /// observation, which must not take their remains for another fault. This needs high
    /// confidence: on a lossy link, several attempts in a row can fail by chance.
    pub(crate) fn record_opened(&mut self, matrix: &Matrix, tracker: &Tracker) {
        let open = tracker.incumbents(Layer::Failing);
        let mut opened = std::mem::take(&mut self.unopened);
        opened.retain(|outage| open.contains(&outage.cause));
        if opened.is_empty() {
            return;
        }
        let outages: Vec<_> = opened.iter().map(FoundOutage::to_open).collect();
        self.outages.update(&outages, matrix);
        let causes = opened.into_iter().map(FoundOutage::into_cause).collect();
        self.ended.update(matrix, &open, causes, matrix.now());
    }

    /// Why the finding of an open incident is gone.
    pub(crate) fn fate(&self, gone: &Finding, matrix: &Matrix) -> Fate {
        let Some(MatrixCause { layer, cause }) = &gone.cause else { return Fate::Over };
        if self.still_fails(*layer, cause, matrix) {
            return Fate::Replaced;
        }
        let fate = self.intermittent.fate(*layer, cause, matrix);
        if fate != Fate::Over || *layer != Layer::Failing {
            return fate;
        }
        let is_unconfirmed = self.ended.has_no_results(cause, matrix)
            || self.ended.unconfirmed(matrix).iter().any(|ended| ended.cause == *cause);
        if is_unconfirmed { Fate::Unconfirmed } else { Fate::Over }
    }

    /// Whether most pairs of a cause fail each time now.
    fn still_fails(&self, layer: Layer, cause: &Cause, matrix: &Matrix) -> bool {
        let layer = if layer == Layer::Large { Layer::Large } else { Layer::Failing };
        let evidence = Evidence::from_failures_and_deaths(matrix, layer, |source, failing| {
            if self.ended.is_outdated(source, failing) { Treat::Ignore } else { Treat::Count }
        });
        let Some(evidence) = &evidence else { return false };
        let score = cause.block(evidence).weigh(evidence, &[]);
        score.bad > score.good
    }

    /// Takes the pairs that have never worked, and those of the pattern, out of all searches.
    fn set_aside(&mut self, matrix: &mut Matrix) {
        self.without_cause = self.without_cause.remainder(matrix);
        matrix.set_aside(|matrix, source, pair| {
            self.without_cause.has(source, pair)
                || matrix.has_never_worked(source, pair.target as usize)
        });
    }

    /// Forgets the attempts that failed in an outage, so that they do not look like a loss of packets
    /// after it. Also forgets those behind a cut: only the last ones arrive, after its repair, and
    /// they do not show what happened there. A time in which this bot stood still is an outage, too,
    /// and so are the `pauses` of other bots.
    pub(crate) fn forget_explained(
        &mut self,
        matrix: &mut Matrix,
        pauses: &[(NodeName, Range<Time>)],
        snapshot: &Snapshot,
    ) {
        let now = snapshot.now.time;
        let stall = snapshot.stalled.saturating_sub(self.stalled);
        self.stalled = snapshot.stalled;
        if stall >= ATTEMPT {
            self.latest_stall = now.back(stall + ATTEMPT)..now + ATTEMPT;
        }
        self.set_aside(matrix);
        let cuts = CutsFromHere::new(matrix, &self.outages);
        let pauses = pauses.iter().filter_map(|(node, time)| Some((matrix.index(node)?, time)));
        let pauses: Vec<_> = pauses.collect();
        matrix.forget_flaws(|source, flawed| {
            let target = flawed.target as usize;
            let at = flawed.at;
            flawed.layer() != Layer::Slow && self.outages.explain(source, target, at)
                || target == cuts.me
                    && flawed.failure().is_some()
                    && self.latest_stall.contains(&at)
                || flawed.failure() == Some(Failure::Timeout)
                    && pauses.iter().any(|(node, time)| *node == target && time.contains(&at))
                || cuts.hid(source, at) && cuts.hid(target, at)
                || self.intermittent.is_of_earlier_fault(source, flawed)
        });
    }
}

/// Whether nothing holds a finding, or it has several pairs and nearly all of them fail.
fn fits_its_pairs(finding: &Finding) -> bool {
    let Pairs { explained, contradicting, .. } = finding.pairs;
    finding.has_no_hold() || explained > 2 && explained >= contradicting * MODEL.nearly
}

/// Whether a cause explains only the silence of nodes whose news would pass dead nodes.
fn is_behind_dead_nodes(block: &Block, evidence: &Evidence<'_>) -> bool {
    if evidence.matrix.required().rules().is_empty() {
        return false;
    }
    let mut sources = evidence.bad.iter().enumerate();
    sources.all(|(source, pairs)| {
        let mut covered = pairs.iter().filter(|pair| block.covers(source, pair.target));
        covered.all(|pair| evidence.matrix.node(pair.target).is_some_and(|node| node.is_hidden))
    })
}

/// When nodes were behind a cut, seen from this bot.
struct CutsFromHere<'a> {
    me: Index,
    outages: &'a KnownOutages,
    /// For each node, the latest time in which its rows did not arrive.
    silences: Vec<Range<Time>>,
}

impl<'a> CutsFromHere<'a> {
    fn new(matrix: &Matrix, outages: &'a KnownOutages) -> Self {
        let nodes = if outages.is_empty() { 0 } else { matrix.len() };
        let silences = (0..nodes).map(|index| matrix.node(index).map(|node| node.silence.clone()));
        Self { me: matrix.me, outages, silences: silences.map(Option::unwrap_or_default).collect() }
    }

    fn hid(&self, node: Index, at: Time) -> bool {
        self.silences.get(node).is_some_and(|silence| silence.contains(&at))
            && self.outages.explain(self.me, node, at)
    }
}

/// Lowers the confidence of findings that began `within` this time of another one of their layer,
/// unless that one is far smaller. Two faults rarely do, while the parts of one always do.
fn doubt_coincidences(findings: &mut [Finding], within: Duration) {
    for position in 0..findings.len() {
        let finding = &findings[position];
        // It coincides with itself, too.
        if findings.iter().filter(|other| coincides(finding, other, within)).count() > 1 {
            findings[position].doubt(Doubt::SimultaneousFault);
        }
    }
}

fn coincides(finding: &Finding, other: &Finding, within: Duration) -> bool {
    let (Some(since), Some(other_since)) = (finding.since, other.since) else { return false };
    // A starved host is its own witness.
    finding.kind.symptom() != PathSymptom::Unreliable
        && other.kind.symptom() != PathSymptom::Unreliable
        && finding.layer() == other.layer()
        && apart(since, other_since) <= within
        && 2 * other.pairs.explained >= finding.pairs.explained
}
