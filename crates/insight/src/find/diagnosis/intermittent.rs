//! Searches the layers in which attempts go wrong now and then. A search is expensive, and the
//! counts change only once in each step. So its result is kept until the next step.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{Snapshot, Time};

use super::assess::Scene;
use super::assess::failing::LossyBlock;
use super::episodes::{Episodes, KnownFaults};
use super::notices::LatencyChanges;
use super::summary::summarize_rates;
use crate::find::search::fit::FittedBlock;
use crate::find::search::rates::{FittedCause, RateSearch};
use crate::model::{Layer, MODEL};
use crate::read::Evidence;
use crate::read::attempts::FlawedAttempt;
use crate::read::block::Block;
use crate::read::counts::{AttemptCounts, SlowAttempts};
use crate::read::groups::LabelGroups;
use crate::read::long_paths::LongPaths;
use crate::read::matrix::{Index, Matrix};
use crate::read::outages::KnownOutages;
use crate::track::{Fate, Tracker};
use crate::types::cause::Cause;
use crate::types::facts::pairs::FlawRates;
use crate::types::facts::pulse::Fact;
use crate::types::facts::{Hold, Statement};
use crate::types::finding::Finding;
use crate::types::incident::Severity;

/// The layers of counts, the worst first.
const LAYERS: [Layer; 3] = [Layer::Lossy, Layer::Large, Layer::Slow];

/// The result of the latest search.
#[derive(Debug, Default)]
pub(super) struct IntermittentLayers {
    next_search: Time,
    /// The open outages that the latest search left out.
    outages: BTreeSet<Cause>,
    layers: BTreeMap<Layer, IntermittentLayer>,
    findings: Vec<Finding>,
    changes: LatencyChanges,
    /// The earlier faults that the latest search has told apart from a new one.
    earlier: Vec<EarlierLoss>,
}

/// Pairs that lost packets for another reason until some time.
#[derive(Debug)]
struct EarlierLoss {
    block: Block,
    until: Time,
}

/// The state of one layer.
#[derive(Debug)]
struct IntermittentLayer {
    /// The share of attempts that go wrong by chance.
    chance: f64,
    /// Since when attempts count.
    since: Time,
    /// The causes that are or were incidents, with the time when they were open last.
    last_open: BTreeMap<Cause, Time>,
    /// The causes of the latest search.
    causes: Vec<FittedCause>,
    /// The pairs of those that go on, or have left failing pairs behind.
    lossy: Vec<LossyBlock>,
    faults: KnownFaults,
}

impl Default for IntermittentLayer {
    fn default() -> Self {
        Self {
            chance: MODEL.healthy_max,
            since: Time::default(),
            last_open: BTreeMap::new(),
            causes: Vec::new(),
            lossy: Vec::new(),
            faults: KnownFaults::default(),
        }
    }
}

impl IntermittentLayers {
    pub(super) fn findings(&self) -> &[Finding] {
        &self.findings
    }

    pub(super) fn notices(&self) -> &[Fact] {
        self.changes.notices()
    }

    /// Whether an attempt belongs to an earlier fault, and must not choose the culprit of a new one.
    pub(super) fn is_of_earlier_fault(&self, source: Index, flawed: &FlawedAttempt) -> bool {
        self.earlier.iter().any(|EarlierLoss { block, until }| {
            flawed.layer() == Layer::Lossy
                && flawed.at <= *until
                && block.covers(source, flawed.target as usize)
        })
    }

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
        let now = snapshot.now.time;
        let outages = tracker.incumbents(Layer::Failing);
        if now < self.next_search && self.outages == outages && !matrix.is_renumbered {
            return;
        }
        self.next_search = now + MODEL.step;
        self.outages = outages;
        self.earlier.clear();
        let before = std::mem::take(&mut self.findings);
        let mut delays_by_loss = Vec::new();
        for layer in LAYERS {
            let state = self.layers.entry(layer).or_default();
            state.causes.clear();
            state.lossy.clear();
            state.faults.forget(state.since, now);
            let evidence = &Evidence::without_pairs(matrix, layer);
            let counts = AttemptCounts::from_flaws(
                evidence,
                SlowAttempts::HighImpact,
                state.since,
                broken,
                known,
            );
            let Some(mut counts) = counts else { continue };
            if layer == Layer::Slow {
                counts.leave_out(LongPaths::find(matrix, snapshot));
            }
            let counts = &counts;
            let groups = &LabelGroups::from_labels(evidence);
            let incumbents = &incumbents(layer, &before, matrix, tracker);
            let worse = if layer == Layer::Slow { &delays_by_loss[..] } else { &[] };
            let search = RateSearch { counts, groups, incumbents, worse };
            let causes = search.explain(&mut state.chance);

            let scene = Scene { evidence, groups, snapshot };
            for found in causes.iter().filter(|found| !found.fit.is_over()) {
                let is_open = incumbents.contains(&found.cause);
                if layer == Layer::Lossy
                    && !is_open
                    && search.hides_new_fault(found, &causes, state.chance)
                {
                    let until = counts.time(&found.fit.latest_episode()).start;
                    self.earlier.push(EarlierLoss { block: found.block.clone(), until });
                    self.next_search = now;
                    continue;
                }
                let earlier = finding_of(&before, layer, &found.cause);
                let open = is_open.then(|| earlier.map_or(Severity::Warning, |one| one.severity));
                state.assess(found, open, scene, counts, &mut self.findings);
            }
            match layer {
                Layer::Lossy => {
                    delays_by_loss = causes.iter().map(|loss| delay_by(loss, counts)).collect();
                }
                Layer::Large => state.add_remains(&causes, counts),
                Layer::Failing | Layer::Slow => {}
            }
            state.forget_closed(&causes, incumbents, known, counts);
            state.causes = causes;
        }
        self.changes.update(broken, known, &delays_by_loss, matrix, tracker, snapshot);
    }

    /// The pairs that go wrong at times in the same way as the pairs of a layer that fail each time.
    pub(super) fn lossy(&self, layer: Layer) -> &[LossyBlock] {
        let counted = if layer == Layer::Failing { Layer::Lossy } else { layer };
        self.layers.get(&counted).map_or(&[], |state| &state.lossy)
    }

    /// Why the finding of an incident is gone, if its pairs do not fail now.
    pub(super) fn fate(&self, layer: Layer, cause: &Cause, matrix: &Matrix) -> Fate {
        let causes = self.layers.get(&layer).map_or(&[][..], |state| &state.causes);
        if causes.iter().any(|found| found.cause == *cause) {
            // A slow host may turn out to be a starved one, which is another incident.
            return if is_due(&self.findings, layer, cause) { Fate::Replaced } else { Fate::Over };
        }
        let block = cause.block(&Evidence::without_pairs(matrix, layer));
        if layer == Layer::Failing && self.lossy(layer).iter().any(|loss| loss.has_episode(&block))
        {
            return Fate::Episode;
        }
        let mut fate = Fate::Over;
        for successor in causes.iter().filter(|found| block.mostly_overlaps(&found.block)) {
            match finding_of(&self.findings, layer, &successor.cause) {
                Some(finding) if finding.has_no_hold() => return Fate::Replaced,
                Some(_) => fate = Fate::Undecided,
                None => {}
            }
        }
        fate
    }
}

impl IntermittentLayer {
    /// Adds the finding of a cause that goes on, and records its pairs. `open` is the severity of
    /// its incident, if it has one.
    fn assess(
        &mut self,
        found: &FittedCause,
        open: Option<Severity>,
        scene: Scene<'_>,
        counts: &AttemptCounts<'_>,
        findings: &mut Vec<Finding>,
    ) {
        let layer = scene.evidence.layer;
        let is_open = open.is_some();
        let mut summary = summarize_rates(found, counts);
        let recalled = self.faults.recall(found, counts);
        if let Some(episodes) = &recalled {
            summary.impact.activity = episodes.activity();
            summary.rates.lasted = summary.impact.activity.span;
            summary.since = Some(episodes.start());
        }
        let mut lossy = LossyBlock {
            block: found.block.clone(),
            pairs: summary.pairs,
            failing_share: failing_share(layer, summary.rates),
            is_due: false,
        };
        // A long queue also loses packets, and that is the worse news.
        let follows_loss = !is_open && is_due(findings, Layer::Lossy, &found.cause);
        if !follows_loss
            && let Some(mut finding) = scene.assess_intermittent(found, summary, is_open, counts)
        {
            if let Statement::Pairs(pairs) = &finding.statement
                && pairs.summary.impact.stays_critical()
            {
                finding.severity = finding.severity.max(open.unwrap_or(Severity::Warning));
            }
            if !finding.holds.contains(&Hold::TooMild) {
                let episodes = recalled.unwrap_or_else(|| Episodes::stored(found, counts));
                self.faults.remember(&found.block, episodes);
            }
            if is_open {
                finding.holds.clear();
            } else if !self.has_recent_evidence(found, scene.snapshot) {
                finding.hold(Hold::MayBeOver);
            }
            // It explains failures as soon as it is certain, even if it is no incident yet.
            lossy.is_due = finding.holds.iter().all(|hold| *hold == Hold::NotLasting);
            // A waiting one would take the place of the finding about pairs that lose all large packets.
            if finding.has_no_hold() || layer != Layer::Large {
                findings.push(finding);
            }
        }
        self.lossy.push(lossy);
    }

    /// Old evidence and one flaw by chance open nothing. To come back, a cause needs as much new
    /// evidence as it needed to begin.
    fn has_recent_evidence(&self, found: &FittedCause, snapshot: &Snapshot) -> bool {
        let Some(last_open) = self.last_open.get(&found.cause) else {
            return found.fit.recent_nats(MODEL.forgotten_after) >= MODEL.explains;
        };
        let closed_for = snapshot.now.time.since(*last_open) + snapshot.publish_interval;
        found.fit.recent_nats(closed_for) >= MODEL.opens
    }

    /// Large packets are tried again only after some turns, so failing pairs outlast their cause.
    fn add_remains(&mut self, causes: &[FittedCause], counts: &AttemptCounts<'_>) {
        for found in causes {
            if found.fit.is_over() && found.fit.quiet() < MODEL.forgotten_after {
                let block = found.block.clone();
                let pairs = summarize_rates(found, counts).pairs;
                self.lossy.push(LossyBlock { block, pairs, failing_share: 0.0, is_due: false });
            }
        }
    }

    /// Lets the counts begin after an incident that is long over, so that its evidence does not
    /// choose the culprit of the next fault. Causes that are more recent keep all their attempts.
    fn forget_closed(
        &mut self,
        causes: &[FittedCause],
        open: &BTreeSet<Cause>,
        outages: &KnownOutages,
        counts: &AttemptCounts<'_>,
    ) {
        let now = counts.evidence.matrix.now();
        self.last_open.retain(|_, at| now.since(*at) < MODEL.window);
        self.last_open.extend(open.iter().map(|cause| (cause.clone(), now)));
        let mut latest_end = None;
        let mut needed_starts = Vec::new();
        for found in causes {
            let time = counts.time(&found.fit.steps());
            if open.contains(&found.cause) || now.since(time.end) < MODEL.forgotten_after {
                needed_starts.push(time.start);
            } else if self.was_open(found, counts.evidence) || outages.overlap(&found.block) {
                latest_end = latest_end.max(Some(time.end));
            }
        }
        if let Some(end) = latest_end {
            self.since = needed_starts.into_iter().fold(end, Time::min);
        }
    }

    /// Whether the pairs of a cause had an incident. With rules, that may have had another culprit.
    fn was_open(&self, found: &FittedCause, evidence: &Evidence<'_>) -> bool {
        let mut blocks = self.last_open.keys().map(|cause| cause.block(evidence));
        blocks.any(|block| block.mostly_overlaps(&found.block))
    }
}

/// The causes of open incidents that the search prefers to equally good ones. `before` has the
/// findings of the previous search.
fn incumbents(
    layer: Layer,
    before: &[Finding],
    matrix: &Matrix,
    tracker: &Tracker,
) -> BTreeSet<Cause> {
    let mut causes = tracker.incumbents(layer);
    // Pairs that always lose large packets have an incident that ends when they arrive.
    if layer == Layer::Large {
        causes.retain(|cause| is_due(before, layer, cause));
    }
    if matrix.is_renumbered {
        causes.retain(|cause| *cause == Cause::EVERYWHERE);
    }
    causes
}

/// The largest share of attempts that fail in one pair of a cause. Pairs that still fail do so by
/// chance, too, if as many have recovered.
fn failing_share(layer: Layer, rates: FlawRates) -> f64 {
    let FlawRates { bad_share, failed_share, still_failing_share, .. } = rates;
    match layer {
        // Only few attempts have large packets.
        Layer::Large => f64::from(2.0 * still_failing_share < bad_share),
        _ => failed_share.min(2.0 * (failed_share - still_failing_share)) * MODEL.unevenness,
    }
}

/// The slow attempts that a loss explains. A retransmission that the source did not see looks like
/// one. A fault that only makes connections fail causes none.
fn delay_by(loss: &FittedCause, counts: &AttemptCounts<'_>) -> FittedBlock {
    let FlawRates { bad_share, failed_share, .. } = summarize_rates(loss, counts).rates;
    let retransmitted = 1.0 - failed_share / bad_share.max(f64::EPSILON);
    let fit = loss.fit.weakened((retransmitted * MODEL.packets_both_ways).min(1.0));
    FittedBlock { block: loss.block.clone(), fit }
}

fn finding_of<'a>(findings: &'a [Finding], layer: Layer, cause: &Cause) -> Option<&'a Finding> {
    findings.iter().find(|finding| {
        finding.cause.as_ref().is_some_and(|own| own.layer == layer && own.cause == *cause)
    })
}

/// Whether a cause has a finding that is open, or that nothing holds.
fn is_due(findings: &[Finding], layer: Layer, cause: &Cause) -> bool {
    finding_of(findings, layer, cause).is_some_and(Finding::has_no_hold)
}
