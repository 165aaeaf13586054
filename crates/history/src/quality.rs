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
use crate::sample::PACKETS;
use crate::seconds::{Seconds, minutes};
use crate::summary::{Counts, SUMMARY_MINUTES, States, Summary};

type Runs = Vec<(u32, States)>;

/// Sums up the summaries of all sources, one day after the other.
#[derive(Debug)]
pub struct Quality {
    sides: [BTreeSet<NodeName>; 2],
    period: Range<Wall>,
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
        (
            lost,
            (answered > 0 && is_known)
                .then(|| lost as f64 / (answered as f64 * PACKETS + lost as f64)),
        )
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
        Self { sides, period, day, waiting, any_down, medians, figures }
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
            let mut targets =
                sides.flat_map(|side| &self.sides[1 - side]).filter(|to| *to != source);
            let first = targets.next().cloned();
            (source.clone(), first.filter(|first| targets.all(|other| other == first)))
        };
        self.sides[0].union(&self.sides[1]).map(with_target).collect()
    }

    /// Adds the summary of a source for the present day.
    pub fn add(&mut self, source: &NodeName, summary: Summary) {
        let mut backs = self.waiting.remove(source).unwrap_or_default();
        for (target, pair) in summary.0 {
            let is_of = |way: &usize| {
                self.sides[*way].contains(source) && self.sides[1 - *way].contains(&target)
            };
            let Some(way) = (0..2).find(is_of).filter(|_| target != *source) else { continue };
            self.figures.ways[way].add(pair.counts);
            self.figures.worst = self.figures.worst.max(pair.worst.map(LatencyCode::decode));
            pair.medians.iter().for_each(|median| *self.medians.entry(*median).or_default() += 1);
            match backs.remove(&target) {
                Some(back) => self.count(&pair.runs, &back),
                None => {
                    self.waiting.entry(target).or_default().insert(source.clone(), pair.runs);
                }
            }
        }
        backs.values().for_each(|back| self.count(back, &[]));
    }

    /// Ends a day, after the summaries of all sources.
    pub fn end_day(&mut self) {
        let alone = std::mem::take(&mut self.waiting).into_values().flatten();
        alone.for_each(|(_, runs)| self.count(&runs, &[]));
        let any_down = self.any_down.iter_mut().map(|seconds| std::mem::take(seconds).count());
        self.figures.any_down += any_down.sum::<u64>();
        self.day = self.day.plus(SUMMARY_MINUTES.into());
    }

    /// Counts the seconds of both directions of a pair.
    fn count(&mut self, there: &[(u32, States)], back: &[(u32, States)]) {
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
            let length = runs[0].0.min(runs[1].0).min(whole).max(1);
            let asked = Seconds::of(minute, &self.period);
            let refused = one.refused & other.known() | other.refused & one.known();
            let down = (one.silent | other.silent | refused) & asked;
            self.figures.down += down.count() * u64::from(length);
            self.figures.up +=
                ((one.works | other.works) & asked & !down).count() * u64::from(length);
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
