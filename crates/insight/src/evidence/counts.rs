//! Counts the attempts of any set of pairs, step by step through the window.

use std::ops::Range;

use canary_core::Time;
use fixedbitset::FixedBitSet;

use crate::evidence::attempts::FlawedAttempt;
use crate::evidence::block::Block;
use crate::evidence::matrix::Index;
use crate::evidence::outages::KnownOutages;
use crate::evidence::{Evidence, empty};
use crate::limits::RATED_CAUSES_MAX;
use crate::model::{Layer, MODEL, STEPS};

/// A number for each step of the window, the oldest first.
pub(crate) type Steps = [f32; STEPS];

/// One attempt of a known source. It is small, because the searches read many of them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TargetAndStep {
    pub(crate) target: u32,
    pub(crate) step: u8,
}

/// An attempt that went wrong, and the step in which it ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FlawInStep<'a> {
    pub(crate) flawed: &'a FlawedAttempt,
    pub(crate) step: usize,
}

/// The attempts of all pairs in one layer: those that lost packets or failed, those that lost
/// large packets, or the slow ones.
#[derive(Debug)]
pub(crate) struct AttemptCounts<'a> {
    pub(crate) evidence: &'a Evidence<'a>,
    /// When the first step begins.
    start: Time,
    /// Earlier attempts do not count.
    since: Time,
    /// By source: the attempts of each of its pairs.
    pub(crate) per_pair: Vec<Steps>,
    /// By source: the targets whose attempts count.
    pub(crate) measured: Vec<FixedBitSet>,
    /// By source: targets whose attempts do not count in some steps, because of an outage. Each step
    /// has one bit, and each target is in one set at most.
    pub(crate) gaps: Vec<Vec<(FixedBitSet, u128)>>,
    /// Old bots, and how much less often than others they are measured.
    old_bots: (FixedBitSet, f32),
    /// By source: the target and the step of each attempt that went wrong.
    pub(crate) bad: Vec<Vec<TargetAndStep>>,
    /// The same for attempts that show nothing: one that lost a packet is neither slow nor fast.
    pub(crate) untimed: Vec<Vec<TargetAndStep>>,
}

impl<'a> AttemptCounts<'a> {
    /// `None` if no attempt went wrong. The pairs that are `broken` have an incident already.
    pub(crate) fn from_flaws(
        evidence: &'a Evidence<'a>,
        since: Time,
        broken: &[Block],
        outages: &KnownOutages,
    ) -> Option<Self> {
        let is_of_layer = |flawed: &FlawedAttempt| flawed.layer() == evidence.layer;
        let mut nodes = evidence.matrix.nodes();
        nodes.find(|(_, node)| node.row_data.attempts.flawed.iter().any(is_of_layer))?;
        let (matrix, step) = (evidence.matrix, MODEL.step.as_micros() as u64);
        // Steps have fixed times, so that they have the same attempts in the next observation.
        let start = Time::from_micros((matrix.now().micros() / step + 1) * step).back(MODEL.window);
        let mut counts = Self {
            evidence,
            start,
            since: since.max(start),
            per_pair: Vec::new(),
            measured: vec![FixedBitSet::new(); matrix.len()],
            gaps: vec![Vec::new(); matrix.len()],
            old_bots: (empty(matrix), 1.0),
            bad: vec![Vec::new(); matrix.len()],
            untimed: vec![Vec::new(); matrix.len()],
        };
        let steps = |time: Range<Time>| {
            (counts.step(time.start)..=counts.step(time.end)).fold(0, |all, step| all | 1 << step)
        };
        let outages =
            outages.ignored_times(evidence).map(|ignored| (ignored.block, steps(ignored.time)));
        let outages: Vec<_> = outages.collect();
        for (source, node) in
            matrix.nodes().filter(|(source, _)| evidence.witnesses.contains(*source))
        {
            let mut measured = &node.row_data.known & &evidence.witnesses;
            measured.grow(matrix.len());
            measured.remove(source);
            let broken = broken.iter().flat_map(|block| block.peers_of(source));
            broken.for_each(|peers| measured.difference_with(peers));
            for (block, steps) in &outages {
                for peers in block.peers_of(source) {
                    add_gap(&mut counts.gaps[source], peers & &measured, *steps);
                }
            }
            counts.measured[source] = measured;
            let of = |layer| {
                counts
                    .flawed(source, layer)
                    .map(|FlawInStep { flawed, step }| TargetAndStep {
                        target: flawed.target,
                        step: step as u8,
                    })
                    .collect()
            };
            let untimed = if evidence.layer == Layer::Slow { of(Layer::Lossy) } else { Vec::new() };
            (counts.bad[source], counts.untimed[source]) = (of(evidence.layer), untimed);
        }
        if counts.bad.iter().all(Vec::is_empty) {
            return None;
        }
        counts.per_pair = vec![[0.0; STEPS]; matrix.len()];
        for (index, node) in matrix.nodes() {
            if !node.can_gossip {
                counts.old_bots.0.insert(index);
                counts.old_bots.1 = matrix.weight_of(node) as f32;
            }
            for span in node.row_data.attempts.spans.iter().filter(|span| span.to > counts.since) {
                let [from, to] = [span.from.max(since), span.to]
                    .map(|at| at.since(start).div_duration_f64(MODEL.step));
                let per_step = span.per_pair * MODEL.step.as_secs_f64()
                    / span.to.since(span.from).as_secs_f64().max(0.001);
                for step in from as usize..(to.ceil() as usize).min(STEPS) {
                    let part = to.min(step as f64 + 1.0) - from.max(step as f64);
                    counts.per_pair[index][step] += (per_step * part) as f32;
                }
            }
        }
        Some(counts)
    }

    /// The attempts of a source that went wrong in a layer, each with its step.
    pub(crate) fn flawed(
        &self,
        source: Index,
        layer: Layer,
    ) -> impl Iterator<Item = FlawInStep<'a>> {
        let all = self
            .evidence
            .matrix
            .node(source)
            .into_iter()
            .flat_map(|node| &node.row_data.attempts.flawed);
        let counts = move |flawed: &&FlawedAttempt| {
            flawed.at > self.since
                && flawed.layer() == layer
                && self.measured[source].contains(flawed.target as usize)
        };
        let all =
            all.filter(counts).map(|flawed| FlawInStep { flawed, step: self.step(flawed.at) });
        all.filter(move |FlawInStep { flawed, step }| {
            let mut gaps = self.gaps[source].iter();
            !gaps.any(|(of, steps)| steps >> step & 1 == 1 && of.contains(flawed.target as usize))
        })
    }

    /// An attempt at the very end of a step belongs to it, as in the span of its frame.
    fn step(&self, at: Time) -> usize {
        let step = at.since(self.start).as_micros().saturating_sub(1) / MODEL.step.as_micros();
        (step as usize).min(STEPS - 1)
    }

    /// The number of pairs with the targets that are in both sets. Old bots count less.
    fn pairs(&self, targets: &FixedBitSet, among: &FixedBitSet) -> f32 {
        let (old_bots, weight) = &self.old_bots;
        let is_counted = |old_bot: &Index| targets.contains(*old_bot) && among.contains(*old_bot);
        let old = if *weight < 1.0 { old_bots.ones().filter(is_counted).count() } else { 0 };
        targets.intersection_count(among) as f32 - old as f32 * (1.0 - weight)
    }

    /// Adds the attempts of a source to reach the targets that are in both sets.
    pub(crate) fn add_attempts(
        &self,
        sums: &mut Steps,
        source: Index,
        to: &FixedBitSet,
        among: &FixedBitSet,
    ) {
        let (pairs, attempts) = (self.pairs(to, among), &self.per_pair[source]);
        if pairs <= 0.0 {
            return;
        }
        let mut pairs = [pairs; STEPS];
        for (targets, steps) in self.gaps[source].iter().filter(|(of, _)| !of.is_disjoint(to)) {
            let broken = self.pairs(to, &(targets & among));
            (0..STEPS).filter(|step| steps >> step & 1 == 1).for_each(|step| pairs[step] -= broken);
        }
        (0..STEPS).for_each(|step| sums[step] += attempts[step] * pairs[step]);
    }

    /// The time of these steps.
    pub(crate) fn time(&self, steps: &Range<usize>) -> Range<Time> {
        self.start + MODEL.step * steps.start as u32..self.start + MODEL.step * steps.end as u32
    }
}

/// Adds steps to the gaps of these targets. Each set costs every search time, so there are only few.
fn add_gap(gaps: &mut Vec<(FixedBitSet, u128)>, mut targets: FixedBitSet, steps: u128) {
    if gaps.len() >= RATED_CAUSES_MAX {
        return;
    }
    for (mut known, earlier) in std::mem::take(gaps) {
        let common = &known & &targets;
        known.difference_with(&common);
        targets.difference_with(&common);
        gaps.extend([(known, earlier), (common, earlier | steps)]);
    }
    gaps.push((targets, steps));
    gaps.retain(|(targets, _)| !targets.is_clear());
}
