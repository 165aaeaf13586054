//! Counts the attempts of any set of pairs, step by step through the window.

use std::ops::Range;

use canary_core::Time;
use fixedbitset::FixedBitSet;

use crate::evidence::attempts::Flawed;
use crate::evidence::matrix::Index;
use crate::evidence::{Evidence, empty};
use crate::model::{Layer, MODEL, STEPS};

/// A number for each step of the window, the oldest first.
pub(crate) type Steps = [f32; STEPS];

/// The attempts of all pairs in one layer: those that lost packets or failed, those that lost
/// large packets, or the slow ones.
#[derive(Debug)]
pub(crate) struct Counts<'a> {
    pub(crate) evidence: &'a Evidence<'a>,
    /// When the first step begins.
    start: Time,
    /// Earlier attempts do not count.
    since: Time,
    /// By source: the attempts of each of its pairs.
    pub(crate) per_pair: Vec<Steps>,
    /// By source: the targets whose attempts count.
    pub(crate) measured: Vec<FixedBitSet>,
    /// Old bots, and how much less often than others they are measured.
    old_bots: (FixedBitSet, f32),
    /// By source: the target and the step of each attempt that went wrong.
    pub(crate) bad: Vec<Vec<(u32, u8)>>,
    /// The same for attempts that show nothing: one that lost a packet is neither slow nor fast.
    pub(crate) untimed: Vec<Vec<(u32, u8)>>,
}

impl<'a> Counts<'a> {
    /// `None` if no attempt went wrong. The pairs that are `broken` have an incident already.
    pub(crate) fn of(
        evidence: &'a Evidence<'a>,
        since: Time,
        broken: &[(&FixedBitSet, &FixedBitSet)],
    ) -> Option<Self> {
        let is_of_layer = |flawed: &Flawed| flawed.layer() == evidence.layer;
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
            old_bots: (empty(matrix), 1.0),
            bad: vec![Vec::new(); matrix.len()],
            untimed: vec![Vec::new(); matrix.len()],
        };
        for (source, node) in
            matrix.nodes().filter(|(source, _)| evidence.witnesses.contains(*source))
        {
            let mut measured = &node.row_data.known & &evidence.witnesses;
            measured.grow(matrix.len());
            measured.remove(source);
            let broken = broken.iter().filter(|(from, _)| from.contains(source));
            broken.for_each(|(_, to)| measured.difference_with(to));
            counts.measured[source] = measured;
            let of = |layer| {
                counts
                    .flawed(source, layer)
                    .map(|(flawed, step)| (flawed.target, step as u8))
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
    ) -> impl Iterator<Item = (&'a Flawed, usize)> {
        let all = self
            .evidence
            .matrix
            .node(source)
            .into_iter()
            .flat_map(|node| &node.row_data.attempts.flawed);
        let counts = move |flawed: &&Flawed| {
            flawed.at > self.since
                && flawed.layer() == layer
                && self.measured[source].contains(flawed.target as usize)
        };
        // An attempt at the very end of a step belongs to it, as in the span of its frame.
        let step = |at: Time| {
            ((at.micros() - self.start.micros() - 1) / MODEL.step.as_micros() as u64) as usize
        };
        all.filter(counts).map(move |flawed| (flawed, step(flawed.at).min(STEPS - 1)))
    }

    /// The number of pairs with the targets that are in both sets. Old bots count less.
    pub(crate) fn pairs(&self, targets: &FixedBitSet, among: &FixedBitSet) -> f32 {
        let (old_bots, weight) = &self.old_bots;
        let is_counted = |old_bot: &Index| targets.contains(*old_bot) && among.contains(*old_bot);
        let old = if *weight < 1.0 { old_bots.ones().filter(is_counted).count() } else { 0 };
        targets.intersection_count(among) as f32 - old as f32 * (1.0 - weight)
    }

    /// The time of these steps.
    pub(crate) fn time(&self, steps: &Range<usize>) -> Range<Time> {
        self.start + MODEL.step * steps.start as u32..self.start + MODEL.step * steps.end as u32
    }
}
