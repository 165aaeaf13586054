//! How good the network between two sets of nodes was in a period.
//!
//! A pair of nodes is **down** in a second if a probe in either direction got no answer, or was
//! refused while the bot of its target ran. It is **up** if it is not down and a direction worked.
//! All other seconds are not measured. Availability is up ÷ (up + down), over all pairs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use canary_core::{LatencyCode, NodeName, Wall};

use crate::minute::Minute;
use crate::needs::Needs;
use crate::sample::lost_share;
use crate::seconds::{Seconds, minutes};
use crate::summary::{Counts, SUMMARY_MINUTES, States, Summary};

type Runs = Vec<(u32, States)>;

/// Sums up the summaries of all sources, one day after the other.
#[derive(Debug)]
pub struct Quality {
    sides: [BTreeSet<NodeName>; 2],
    period: Range<Wall>,
    needs: Needs,
    /// Times of planned maintenance, each with the nodes that it covers.
    planned: Vec<(Range<Wall>, BTreeSet<NodeName>)>,
    /// The first minute of the present day.
    day: Minute,
    /// Pairs of which one direction has arrived, by the node whose summary is missing.
    waiting: BTreeMap<NodeName, BTreeMap<NodeName, Runs>>,
    /// The seconds of the day in which any pair was down.
    any_down: Vec<Seconds>,
    /// How many hours of a pair had each median.
    medians: BTreeMap<LatencyCode, u64>,
    figures: Figures,
}

/// The figures of a period.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Figures {
    /// The number of pairs. Both directions are one pair.
    pub pairs: u64,
    /// The seconds in which a pair was up, summed over all pairs.
    pub up: u64,
    /// The same for down.
    pub down: u64,
    /// The same for down during planned maintenance. They are not part of `down`.
    pub planned_down: u64,
    /// The seconds in which at least one pair was down.
    pub any_down: u64,
    /// The median of the hourly medians of all directions.
    pub median: Option<Duration>,
    /// The largest latency.
    pub worst: Option<Duration>,
    /// The probes from the first side to the second, and those of the second side.
    pub ways: [Counts; 2],
}

impl Figures {
    /// The packets that were lost on one way, and their share. `None` without an answered probe,
    /// and if no loss has a direction, as in the records of earlier releases.
    /// The probes of both sides use each way, one for requests and the other for answers.
    pub fn lost(&self, way: usize) -> (u64, Option<f64>) {
        let lost = self.ways[way].lost[0] + self.ways[1 - way].lost[1];
        let answered: u64 =
            self.ways.iter().map(|of| of.attempts.saturating_sub(of.failures)).sum();
        let is_known = self.ways.iter().all(|of| of.losses == 0)
            || self.ways.iter().any(|of| of.lost != [0; 2]);
        (lost, lost_share(lost, answered as f64).filter(|_| is_known))
    }
}

impl Quality {
    /// Begins a report about all pairs with one node on each side. The sides may overlap.
    pub fn new(sides: [BTreeSet<NodeName>; 2], period: Range<Wall>) -> Self {
        let [one, other] = [0, 1].map(|side| sides[side].len() as u64);
        let both = sides[0].intersection(&sides[1]).count() as u64;
        let figures = Figures { pairs: one * other - both * (both + 1) / 2, ..Figures::default() };
        let (day, any_down) =
            (Minute::of(period.start), vec![Seconds::NONE; SUMMARY_MINUTES as usize]);
        let (waiting, medians) = Default::default();
        let needs = Needs::default();
        Self { sides, period, needs, planned: Vec::new(), day, waiting, any_down, medians, figures }
    }

    /// Counts a pair apart while it is down in one of these times, and has a node of that time.
    #[must_use]
    pub fn with_planned(self, planned: Vec<(Range<Wall>, BTreeSet<NodeName>)>) -> Self {
        Self { planned, ..self }
    }

    /// Leaves out the directions that are not required, and pairs that have no other.
    #[must_use]
    pub fn with_needs(mut self, needs: Needs) -> Self {
        if !needs.has_rules() {
            return self;
        }
        let [one, other] = &self.sides;
        for a in one {
            let is_shared = other.contains(a);
            // A pair whose nodes are on both sides counts once.
            let partners = other.iter().filter(|b| *b > a || !is_shared || !one.contains(*b));
            let excluded = partners.filter(|b| needs.excludes(a, b) && needs.excludes(b, a));
            self.figures.pairs -= excluded.count() as u64;
        }
        Self { needs, ..self }
    }

    /// Whether a node of this side, 0 or 1, must reach a node of the other one.
    pub fn is_required_from(&self, side: usize) -> bool {
        self.sides[side].iter().any(|source| self.targets(source, 1 - side).next().is_some())
    }

    /// The nodes of a side that `source` must reach.
    fn targets(&self, source: &NodeName, side: usize) -> impl Iterator<Item = &NodeName> {
        self.sides[side].iter().filter(move |to| *to != source && !self.needs.excludes(source, to))
    }

    /// The parts of the period that have one summary each.
    pub fn days(&self) -> Vec<RangeInclusive<Minute>> {
        let (first, last) = minutes(&self.period).into_inner();
        let firsts = (first.0..=last.0).step_by(SUMMARY_MINUTES as usize).map(Minute);
        firsts.map(|first| first..=first.plus(i64::from(SUMMARY_MINUTES) - 1).min(last)).collect()
    }

    /// The nodes whose summaries are needed, each with its target if it has only one.
    pub fn sources(&self) -> Vec<(NodeName, Option<NodeName>)> {
        let with_target = |source: &NodeName| {
            let sides = (0..2).filter(|side| self.sides[*side].contains(source));
            let mut targets = sides.flat_map(|side| self.targets(source, 1 - side));
            let first = targets.next()?;
            Some((source.clone(), targets.all(|other| other == first).then(|| first.clone())))
        };
        self.sides[0].union(&self.sides[1]).filter_map(with_target).collect()
    }

    /// Adds the summary of a source for the present day.
    pub fn add(&mut self, source: &NodeName, summary: Summary) {
        let mut backs = self.waiting.remove(source).unwrap_or_default();
        for (target, pair) in summary.0 {
            let is_of = |way: &usize| {
                self.sides[*way].contains(source) && self.sides[1 - *way].contains(&target)
            };
            let Some(way) = (0..2).find(is_of).filter(|_| target != *source) else { continue };
            if self.needs.excludes(source, &target) {
                continue;
            }
            self.figures.ways[way].add(pair.counts);
            self.figures.worst = self.figures.worst.max(pair.worst.map(LatencyCode::decode));
            pair.medians.iter().for_each(|median| *self.medians.entry(*median).or_default() += 1);
            match backs.remove(&target) {
                Some(back) => self.count([source, &target], &pair.runs, &back),
                None => {
                    self.waiting.entry(target).or_default().insert(source.clone(), pair.runs);
                }
            }
        }
        backs.iter().for_each(|(other, back)| self.count([source, other], back, &[]));
    }

    /// Ends a day, after the summaries of all sources.
    pub fn end_day(&mut self) {
        for (target, sources) in std::mem::take(&mut self.waiting) {
            sources.iter().for_each(|(source, runs)| self.count([source, &target], runs, &[]));
        }
        let any_down = self.any_down.iter_mut().map(|seconds| std::mem::take(seconds).count());
        self.figures.any_down += any_down.sum::<u64>();
        self.day = self.day.plus(SUMMARY_MINUTES.into());
    }

    /// Counts the seconds of both directions of a pair.
    fn count(&mut self, pair: [&NodeName; 2], there: &[(u32, States)], back: &[(u32, States)]) {
        let planned =
            self.planned.iter().filter(|(_, nodes)| pair.iter().any(|of| nodes.contains(*of)));
        let planned: Vec<_> = planned.map(|(time, _)| time.clone()).collect();
        let (first, last) = minutes(&self.period).into_inner();
        let rest = (SUMMARY_MINUTES, States::default());
        let mut ways = [there, back].map(|runs| runs.iter().copied().chain([rest]));
        let mut runs = [(0, States::default()); 2];
        let (mut minute, end) = (self.day, self.day.plus(SUMMARY_MINUTES.into()).min(last.plus(1)));
        while minute < end {
            for (run, way) in runs.iter_mut().zip(&mut ways).filter(|(run, _)| run.0 == 0) {
                *run = way.next().unwrap_or(rest);
            }
            let [(_, one), (_, other)] = runs;
            // The first and the last minute may belong to the period only in part.
            let whole = if minute == first { 1 } else { end.min(last).0.saturating_sub(minute.0) };
            let asked = Seconds::of(minute, &self.period);
            // The last result of a bot that is killed stays valid for a moment.
            let ran = |of: States| !(!of.known()).widened(1).widened(-1).widened(-1);
            let refused = one.refused & ran(other) | other.refused & ran(one);
            let failing = (one.silent | other.silent | refused) & asked;
            let whole = if failing == Seconds::NONE || planned.is_empty() { whole } else { 1 };
            let length = runs[0].0.min(runs[1].0).min(whole).max(1);
            let down = planned.iter().fold(failing, |down, time| down & !Seconds::of(minute, time));
            self.figures.planned_down += (failing & !down).count();
            self.figures.down += down.count() * u64::from(length);
            self.figures.up +=
                ((one.works | other.works) & asked & !failing).count() * u64::from(length);
            if down != Seconds::NONE {
                let any = self.any_down.iter_mut().skip((minute.0 - self.day.0) as usize);
                any.take(length as usize).for_each(|seconds| *seconds = *seconds | down);
            }
            runs.iter_mut().for_each(|run| run.0 -= length);
            minute = minute.plus(length.into());
        }
    }

    /// The figures, after the last day.
    pub fn figures(&self) -> Figures {
        let mut before = self.medians.values().sum::<u64>() / 2;
        let median = self
            .medians
            .iter()
            .find(|(_, count)| before.checked_sub(**count).map(|rest| before = rest).is_none());
        Figures { median: median.map(|(median, _)| median.decode()), ..self.figures }
    }
}
