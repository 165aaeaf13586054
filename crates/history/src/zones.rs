//! The figures of a report for each pair of zones.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::NodeName;

use crate::sample::lost_share;
use crate::summary::{Counts, Stats};
use crate::totals::Totals;

/// Sums up pairs by the zones of their nodes.
#[derive(Debug, Default)]
pub struct Zones {
    /// Sorted.
    names: Vec<String>,
    /// The position of the zone of each node that has one.
    positions: BTreeMap<NodeName, usize>,
    figures: BTreeMap<[usize; 2], ZoneFigures>,
}

/// The paths between two zones, or within one.
#[derive(Debug, Default)]
pub struct ZoneFigures {
    /// The seconds in which a pair was up or down, summed over all pairs, without the outages of hosts.
    measured: u64,
    /// The seconds of the best-measured pair of each part that has ended, and of the current one.
    covered: u64,
    covered_now: u64,
    /// The part of them in which it was down or had a short break.
    pub(crate) unavailable: Duration,
    stats: Stats,
    /// The packets lost from the first zone to the second, and those lost on the way back.
    lost: [u64; 2],
}

impl Zones {
    /// Takes the zone of each node.
    pub fn new(zones: BTreeMap<NodeName, String>) -> Self {
        let mut names = Vec::from_iter(zones.values().cloned());
        names.sort_unstable();
        names.dedup();
        let positions = zones
            .into_iter()
            .map(|(node, zone)| (node, names.partition_point(|name| *name < zone)));
        Self { positions: positions.collect(), names, figures: BTreeMap::new() }
    }

    /// `None` if a node has no zone.
    pub(crate) fn of(&mut self, [one, other]: [&NodeName; 2]) -> Option<&mut ZoneFigures> {
        let mut key = [*self.positions.get(one)?, *self.positions.get(other)?];
        key.sort_unstable();
        Some(self.figures.entry(key).or_default())
    }

    /// Adds the probes from one node to another.
    pub(crate) fn add_stats(&mut self, [source, target]: [&NodeName; 2], stats: &Stats) {
        let is_reversed = self.positions.get(source) > self.positions.get(target);
        let Some(figures) = self.of([source, target]) else { return };
        let forward = usize::from(is_reversed);
        figures.stats.add(stats);
        figures.lost[forward] += stats.counts.lost[0];
        figures.lost[1 - forward] += stats.counts.lost[1];
    }

    pub(crate) fn end_part(&mut self) {
        for figures in self.figures.values_mut() {
            figures.covered += std::mem::take(&mut figures.covered_now);
        }
    }

    /// All pairs of zones with a record, sorted by their names.
    pub fn all(&self) -> impl Iterator<Item = ([&str; 2], &ZoneFigures)> {
        self.figures.iter().map(|(key, figures)| (key.map(|at| self.names[at].as_str()), figures))
    }
}

impl ZoneFigures {
    /// Adds the seconds in which one pair was measured in the current part.
    pub(crate) fn add_measured(&mut self, seconds: u64) {
        self.measured += seconds;
        self.covered_now = self.covered_now.max(seconds);
    }

    /// The sums so far.
    pub fn totals(&self) -> Totals {
        Totals {
            measured_seconds: self.measured,
            covered_seconds: self.covered,
            unavailable: self.unavailable,
            answered: self.stats.counts.answered(),
            lost: self.lost,
        }
    }

    /// `None` if nothing was measured.
    pub fn availability(&self) -> Option<f64> {
        (self.measured > 0).then(|| 1.0 - self.unavailable.as_secs_f64() / self.measured as f64)
    }

    /// The median latency.
    pub fn median(&self) -> Option<Duration> {
        self.stats.median()
    }

    /// The share of lost packets, on average over both directions. `None` if it is not known.
    pub fn loss(&self) -> Option<f64> {
        let Counts { attempts, failures, losses, lost: [there, back] } = self.stats.counts;
        let answered = attempts.saturating_sub(failures) as f64;
        lost_share(there + back, 2.0 * answered).filter(|_| losses == 0 || there + back > 0)
    }

    /// The packets lost on one way, and their share. Way 0 leads from the first zone to the second.
    pub fn lost(&self, way: usize) -> (u64, Option<f64>) {
        let answered = self.stats.counts.answered() as f64;
        (self.lost[way], self.loss().and(lost_share(self.lost[way], answered)))
    }
}
