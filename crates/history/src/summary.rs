//! Summaries of the measurements of one source. They add up: the summary of a day is the sum of its
//! hours, and gives the same answers as its minutes.
//!
//! A summary has two parts for each target. Its [`Timeline`] has the states to the second, however
//! long the period is. Its [`Stats`] have the counts and latencies of each *cell*, which is a range
//! of minutes that the caller chooses.

mod expand;
mod packing;
mod stats;
mod tally;
mod timeline;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use canary_core::NodeName;

pub(crate) use self::packing::{Names, pack_block, unpack_block};
pub use self::stats::{Counts, Stats};
pub use self::tally::Tally;
pub(crate) use self::timeline::States;
pub use self::timeline::Timeline;
use crate::minute::{Cell, Minute, overlapping};

/// The most cells of a selection. A month has fewer hours.
pub const CELLS_MAX: usize = 1_024;
/// The most targets of a summary. A row may invent names.
const TARGETS_MAX: usize = 16_384;

/// Which measurements to sum up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    /// The node that measured.
    pub source: NodeName,
    /// Only targets with one of these names. A text that starts with `*` selects all names that
    /// contain the rest of it.
    pub targets: Vec<String>,
    /// In the order of time, and without overlaps.
    pub cells: Vec<Cell>,
    /// Whether the latencies of all cells may be put into one, which is much quicker.
    pub pools_latencies: bool,
}

impl Selection {
    /// Selects some targets.
    pub fn new(source: NodeName, targets: Vec<String>, cells: Vec<Cell>) -> Self {
        Self { source, targets, cells, pools_latencies: false }
    }

    /// Selects all targets.
    pub fn all(source: NodeName, cells: Vec<Cell>) -> Self {
        Self::new(source, vec!["*".to_owned()], cells)
    }

    /// Asks which sources a store has. The summary has each one as a target, with the whole days
    /// that are summarised for it, and nothing else.
    pub fn of_sources(minutes: Cell) -> Self {
        Self::all(nobody(), vec![minutes])
    }

    pub(crate) fn is_of_sources(&self) -> bool {
        self.source == nobody()
    }

    /// The same source and targets in other cells.
    #[must_use]
    pub fn with_cells(&self, cells: Vec<Cell>) -> Self {
        Self { source: self.source.clone(), targets: self.targets.clone(), cells, ..*self }
    }

    pub(crate) fn includes(&self, target: &str) -> bool {
        self.targets.iter().any(|text| match text.strip_prefix('*') {
            Some(part) => target.contains(part),
            None => target == text,
        })
    }
}

/// A name that stands for no single node.
pub(crate) fn nobody() -> NodeName {
    "*".parse().expect("a name may be any visible text")
}

/// The measurements of one source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// When the source measured anything.
    pub ran: Timeline,
    /// By target.
    pub series: BTreeMap<NodeName, Series>,
    /// The minutes of the longest stored cell that had to be divided, or 0. The counts of such a
    /// cell are shared out by time.
    pub coarsest: u32,
    /// See [`Selection::pools_latencies`].
    pub(crate) pools_latencies: bool,
}

/// The measurements of one target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Series {
    /// Its states.
    pub timeline: Timeline,
    /// One for each cell.
    pub cells: Vec<Stats>,
}

impl Summary {
    /// Adds a summary of other times. Whatever it has outside the `cells` is left out.
    pub fn add(&mut self, cells: &[Cell], other: Self, other_cells: &[Cell]) {
        if *self == Self::default() && cells == other_cells {
            *self = other;
            return;
        }
        self.add_ran(cells, &other.ran);
        self.coarsest = self.coarsest.max(other.coarsest);
        for (target, series) in &other.series {
            self.add_series(cells, target, series, other_cells);
        }
    }

    pub(crate) fn add_ran(&mut self, cells: &[Cell], ran: &Timeline) {
        self.ran.fill_cells(ran, cells);
    }

    pub(crate) fn add_series(
        &mut self,
        cells: &[Cell],
        target: &NodeName,
        other: &Series,
        other_cells: &[Cell],
    ) {
        let pools = self.pools_latencies;
        let coarsest = if let Some(series) = self.series.get_mut(target) {
            series.add(cells, other, other_cells, pools)
        } else {
            let mut series = Series::default();
            let coarsest = series.add(cells, other, other_cells, pools);
            if !series.is_empty() && self.series.len() < TARGETS_MAX {
                self.series.insert(target.clone(), series);
            }
            coarsest
        };
        self.coarsest = self.coarsest.max(coarsest);
    }

    /// The longest parts of the `cells` in which the source has no record, in the order of time.
    /// Gaps of up to `ignored` minutes are left out, unless they are a whole cell.
    pub fn lacking(&self, cells: &[Cell], ignored: u32) -> Vec<Cell> {
        let ran = self.ran.measured();
        let mut lacking = Vec::new();
        for cell in cells {
            for gap in ran.gaps(&(cell.start.start()..cell.end.start())).periods() {
                let whole = Minute::at_or_after(gap.start)..Minute::of(gap.end);
                if whole == *cell || whole.end > whole.start.plus(ignored.into()) {
                    lacking.push(whole);
                }
            }
        }
        lacking.sort_by_key(|gap| Reverse(gap.end.0 - gap.start.0));
        lacking.truncate(CELLS_MAX);
        lacking.sort_by_key(|gap| gap.start);
        lacking
    }

    /// Takes one of its `cells` out, as a summary of its own.
    pub fn take_cell(&mut self, cells: &[Cell], index: usize) -> Self {
        let mut taken = Self::default();
        let cell = &cells[index..=index];
        taken.add_ran(cell, &self.ran);
        for (target, series) in &mut self.series {
            let mut part = Series::default();
            part.timeline.fill_cells(&series.timeline, cell);
            part.cells.push(std::mem::take(&mut series.cells[index]));
            if !part.is_empty() {
                taken.series.insert(target.clone(), part);
            }
        }
        taken
    }

    /// Moves its states to the clock of another bot.
    pub fn shift(&mut self, seconds: i64) {
        self.ran.shift(seconds);
        self.series.values_mut().for_each(|series| series.timeline.shift(seconds));
    }

    /// Of two summaries of the same time, the one with the higher rank is kept. Only the source has
    /// the latencies of its probes, and they are worth a few seconds.
    pub(crate) fn rank(&self) -> u64 {
        let seconds = self.ran.seconds_in(&(0..u64::MAX));
        let mut cells = self.series.values().flat_map(|series| &series.cells);
        if cells.any(|cell| !cell.spread.is_empty()) { seconds + seconds / 30 } else { seconds }
    }
}

impl Series {
    /// The sum of its cells.
    pub fn total(&self) -> Stats {
        let mut total = Stats::default();
        self.cells.iter().for_each(|cell| total.add(cell));
        total
    }

    fn is_empty(&self) -> bool {
        self.timeline.is_empty() && self.cells.iter().all(Stats::is_empty)
    }

    /// Returns the minutes of the longest of the `other_cells` that it had to divide.
    fn add(&mut self, cells: &[Cell], other: &Self, other_cells: &[Cell], pools: bool) -> u32 {
        self.cells.resize_with(cells.len(), Stats::default);
        self.timeline.fill_cells(&other.timeline, cells);
        let mut coarsest = 0;
        for (stats, stored) in other.cells.iter().zip(other_cells) {
            for index in overlapping(cells, stored) {
                let cell = &cells[index];
                if cell.start <= stored.start && stored.end <= cell.end {
                    self.add_stats(index, stats, pools);
                    continue;
                }
                let Some((part, all)) = other.share(stored, cell) else { continue };
                if part.end - part.start < all {
                    coarsest = coarsest.max(stored.end.0 - stored.start.0);
                }
                self.add_stats(index, &stats.share(part, all), pools);
            }
        }
        coarsest
    }

    fn add_stats(&mut self, index: usize, stats: &Stats, pools: bool) {
        self.cells[index].counts.add(stats.counts);
        self.cells[if pools { 0 } else { index }].add_latencies(stats);
    }

    /// Which of the measured seconds of a `stored` cell lie in another one, and how many there are.
    fn share(&self, stored: &Cell, cell: &Cell) -> Option<(Range<u64>, u64)> {
        let [start, end, all] = [cell.start, cell.end, stored.end].map(|until| {
            self.timeline.seconds_in(&(stored.start.second()..until.min(stored.end).second()))
        });
        (start < end).then_some((start..end, all))
    }
}
