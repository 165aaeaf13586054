//! Counts the attempts of any set of pairs, step by step through the window.
//!
//! A row lists each attempt that went wrong, but has only one number for all its attempts. So the
//! attempts of a source are assumed to be spread evenly over its pairs and over the time of a
//! frame. Attempts during a known outage of their pair do not count.

use std::ops::Range;

use canary_core::Time;
use fixedbitset::FixedBitSet;

use crate::model::limits::FITTED_CAUSES_MAX;
use crate::model::{Layer, MODEL, STEPS};
use crate::read::attempts::{FlawedAttempt, FrameAttempts};
use crate::read::block::Block;
use crate::read::long_paths::LongPaths;
use crate::read::matrix::Index;
use crate::read::outages::{IgnoredTime, KnownOutages};
use crate::read::{Evidence, empty};

/// A frame counts as at least this long, so that a rate of attempts is always finite.
const FRAME_SECS_MIN: f64 = 0.001;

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

/// Targets of one source whose attempts do not count in some steps, because of an outage.
#[derive(Clone, Debug)]
pub(crate) struct Gap {
    pub(crate) targets: FixedBitSet,
    /// One bit for each step.
    pub(crate) steps: u128,
}

impl Gap {
    fn has_step(&self, step: usize) -> bool {
        self.steps >> step & 1 == 1
    }
}

/// Which of the attempts that were slower than usual count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SlowAttempts {
    /// Those that applications feel. The waves of a working line then hide no fault, and take no
    /// part in choosing its culprit.
    HighImpact,
    All,
}

impl SlowAttempts {
    fn counts(self, flawed: &FlawedAttempt, layer: Layer) -> bool {
        flawed.layer() == layer
            && (layer != Layer::Slow || self == Self::All || flawed.slowness >= 1.0)
    }
}

/// The attempts of all pairs in one layer: those that lost packets or failed, those that lost
/// large packets, or the slow ones.
#[derive(Clone, Debug)]
pub(crate) struct AttemptCounts<'a> {
    pub(crate) evidence: &'a Evidence<'a>,
    /// When the first step begins.
    start: Time,
    /// Earlier attempts do not count.
    since: Time,
    slow: SlowAttempts,
    /// By source: the attempts of each of its pairs.
    pub(crate) per_pair: Vec<Steps>,
    /// By source: the targets whose attempts count.
    pub(crate) measured: Vec<FixedBitSet>,
    /// By source: its gaps. Each target is in one of them at most.
    pub(crate) gaps: Vec<Vec<Gap>>,
    /// The paths that do not count, because they are too long to suffer.
    pub(crate) long_paths: LongPaths,
    old_bots: FixedBitSet,
    /// How often an old bot is measured, as a share of how often other nodes are.
    old_bot_weight: f32,
    /// By source: the target and the step of each attempt that went wrong.
    pub(crate) bad: Vec<Vec<TargetAndStep>>,
    /// The same for attempts that show nothing: one that lost a packet is neither slow nor fast.
    pub(crate) untimed: Vec<Vec<TargetAndStep>>,
}

impl<'a> AttemptCounts<'a> {
    /// `None` if no attempt went wrong. The pairs that are `broken` have an incident already.
    pub(crate) fn from_flaws(
        evidence: &'a Evidence<'a>,
        slow: SlowAttempts,
        since: Time,
        broken: &[Block],
        outages: &KnownOutages,
    ) -> Option<Self> {
        let matrix = evidence.matrix;
        let mut flawed = matrix.nodes().flat_map(|(_, node)| &node.row_data.attempts.flawed);
        if !flawed.any(|flawed| slow.counts(flawed, evidence.layer)) {
            return None;
        }
        let start = window_start(matrix.now());
        let mut counts = Self {
            evidence,
            start,
            since: since.max(start),
            slow,
            per_pair: Vec::new(),
            measured: vec![FixedBitSet::new(); matrix.len()],
            gaps: vec![Vec::new(); matrix.len()],
            long_paths: LongPaths::default(),
            old_bots: empty(matrix),
            old_bot_weight: 1.0,
            bad: vec![Vec::new(); matrix.len()],
            untimed: vec![Vec::new(); matrix.len()],
        };
        counts.find_measured_pairs(broken);
        counts.find_gaps(outages);
        for source in evidence.witnesses.ones() {
            counts.read_flaws(source);
        }
        if counts.bad.iter().all(Vec::is_empty) {
            return None;
        }
        counts.per_pair = vec![[0.0; STEPS]; matrix.len()];
        for (index, node) in matrix.nodes() {
            if !node.can_gossip {
                counts.old_bots.insert(index);
                counts.old_bot_weight = matrix.weight_of(node) as f32;
            }
            for frame in &node.row_data.attempts.spans {
                counts.spread_frame(index, frame);
            }
        }
        Some(counts)
    }

    /// Leaves out the attempts of paths that are too long to suffer from a delay.
    pub(crate) fn leave_out(&mut self, long_paths: LongPaths) {
        long_paths.remove_from(&mut self.measured);
        self.long_paths = long_paths;
        for source in self.evidence.witnesses.ones() {
            self.read_flaws(source);
        }
    }

    fn read_flaws(&mut self, source: Index) {
        self.bad[source] = self.targets_and_steps(source, self.evidence.layer);
        if self.evidence.layer == Layer::Slow {
            self.untimed[source] = self.targets_and_steps(source, Layer::Lossy);
        }
    }

    /// The same counts, as if no attempt had gone wrong before a step.
    pub(crate) fn without_flaws_before(&self, step: usize) -> Self {
        let mut later = self.clone();
        later.since = self.since.max(self.time(&(step..STEPS)).start);
        for attempts in &mut later.bad {
            attempts.retain(|attempt| usize::from(attempt.step) >= step);
        }
        later
    }

    /// Finds the pairs between witnesses that have a result and are not `broken`.
    fn find_measured_pairs(&mut self, broken: &[Block]) {
        let Evidence { matrix, witnesses, .. } = self.evidence;
        for (source, node) in matrix.nodes().filter(|(source, _)| witnesses.contains(*source)) {
            let mut measured = &node.row_data.known & witnesses;
            measured.grow(matrix.len());
            measured.remove(source);
            measured.difference_with(&node.set_aside);
            for peers in broken.iter().flat_map(|block| block.peers_of(source)) {
                measured.difference_with(peers);
            }
            self.measured[source] = measured;
        }
    }

    /// Finds the steps in which measured pairs had an outage.
    fn find_gaps(&mut self, outages: &KnownOutages) {
        for IgnoredTime { block, time } in outages.ignored_times(self.evidence) {
            let mut steps = 0;
            for step in self.step(time.start)..=self.step(time.end) {
                steps |= 1 << step;
            }
            for source in self.evidence.witnesses.ones() {
                for peers in block.peers_of(source) {
                    let targets = peers & &self.measured[source];
                    add_gap(&mut self.gaps[source], Gap { targets, steps });
                }
            }
        }
    }

    /// Spreads the attempts of one frame evenly over the steps of its time.
    fn spread_frame(&mut self, source: Index, frame: &FrameAttempts) {
        if frame.to <= self.since {
            return;
        }
        // Both are in steps since the start of the window.
        let from = frame.from.max(self.since).since(self.start).div_duration_f64(MODEL.step);
        let to = frame.to.since(self.start).div_duration_f64(MODEL.step);
        let frame_secs = frame.to.since(frame.from).as_secs_f64().max(FRAME_SECS_MIN);
        let per_step = frame.per_pair * MODEL.step.as_secs_f64() / frame_secs;
        for step in from as usize..(to.ceil() as usize).min(STEPS) {
            let part = to.min(step as f64 + 1.0) - from.max(step as f64);
            self.per_pair[source][step] += (per_step * part) as f32;
        }
    }

    fn targets_and_steps(&self, source: Index, layer: Layer) -> Vec<TargetAndStep> {
        self.flawed(source, layer)
            .map(|flaw| TargetAndStep { target: flaw.flawed.target, step: flaw.step as u8 })
            .collect()
    }

    /// The attempts of a source that went wrong in a layer and count, each with its step.
    pub(crate) fn flawed(
        &self,
        source: Index,
        layer: Layer,
    ) -> impl Iterator<Item = FlawInStep<'a>> {
        let node = self.evidence.matrix.node(source);
        let all = node.into_iter().flat_map(|node| &node.row_data.attempts.flawed);
        all.filter(move |flawed| flawed.at > self.since && self.slow.counts(flawed, layer))
            .filter_map(move |flawed| self.with_step(source, flawed))
    }

    /// An attempt with its step; `None` if its pair does not count in that step.
    fn with_step(&self, source: Index, flawed: &'a FlawedAttempt) -> Option<FlawInStep<'a>> {
        let target = flawed.target as usize;
        if !self.measured[source].contains(target) {
            return None;
        }
        let step = self.step(flawed.at);
        let mut gaps = self.gaps[source].iter();
        let is_in_gap = gaps.any(|gap| gap.has_step(step) && gap.targets.contains(target));
        (!is_in_gap).then_some(FlawInStep { flawed, step })
    }

    /// An attempt at the very end of a step belongs to it, as in the time of its frame.
    fn step(&self, at: Time) -> usize {
        let micros = at.micros().saturating_sub(self.start.micros());
        let step = micros.saturating_sub(1) / MODEL.step.as_micros() as u64;
        (step as usize).min(STEPS - 1)
    }

    /// The number of pairs with the targets that are in both sets. Old bots count less.
    fn pairs(&self, targets: &FixedBitSet, among: &FixedBitSet) -> f32 {
        let old_bots = if self.old_bot_weight < 1.0 {
            self.old_bots
                .ones()
                .filter(|bot| targets.contains(*bot) && among.contains(*bot))
                .count()
        } else {
            0
        };
        let words = targets.as_slice().iter().zip(among.as_slice());
        let both: u32 = words.map(|(one, other)| (one & other).count_ones()).sum();
        both as f32 - old_bots as f32 * (1.0 - self.old_bot_weight)
    }

    /// Adds to `sums` the attempts of a source to reach the targets that are in both sets.
    pub(crate) fn add_attempts(
        &self,
        sums: &mut Steps,
        source: Index,
        to: &FixedBitSet,
        among: &FixedBitSet,
    ) {
        let pairs = self.pairs(to, among);
        if pairs <= 0.0 {
            return;
        }
        let per_pair = &self.per_pair[source];
        if self.gaps[source].is_empty() {
            for step in 0..STEPS {
                sums[step] += per_pair[step] * pairs;
            }
            return;
        }
        let mut pairs = [pairs; STEPS];
        for gap in self.gaps[source].iter().filter(|gap| !gap.targets.is_disjoint(to)) {
            let broken = self.pairs(to, &(&gap.targets & among));
            for step in (0..STEPS).filter(|step| gap.has_step(*step)) {
                pairs[step] -= broken;
            }
        }
        for step in 0..STEPS {
            sums[step] += per_pair[step] * pairs[step];
        }
    }

    /// The time of these steps.
    pub(crate) fn time(&self, steps: &Range<usize>) -> Range<Time> {
        self.start + MODEL.step * steps.start as u32..self.start + MODEL.step * steps.end as u32
    }
}

/// When the first step begins. Steps have fixed times, so that they have the same attempts in the
/// next observation.
fn window_start(now: Time) -> Time {
    let step_micros = MODEL.step.as_micros() as u64;
    let end = Time::from_micros((now.micros() / step_micros + 1) * step_micros);
    end.back(MODEL.window)
}

/// Adds a gap, and splits the gaps that share targets with it. Each gap slows down every search, so
/// their number is limited.
fn add_gap(gaps: &mut Vec<Gap>, mut new: Gap) {
    if gaps.len() >= FITTED_CAUSES_MAX {
        return;
    }
    for mut known in std::mem::take(gaps) {
        let common = Gap { targets: &known.targets & &new.targets, steps: known.steps | new.steps };
        known.targets.difference_with(&common.targets);
        new.targets.difference_with(&common.targets);
        gaps.extend([known, common]);
    }
    gaps.push(new);
    gaps.retain(|gap| !gap.targets.is_clear());
}
