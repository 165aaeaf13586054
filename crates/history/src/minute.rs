//! The unit of time in which numbers are recorded.

use std::ops::Range;

use canary_core::Wall;

/// A minute of the wall clock, counted from the Unix epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Minute(pub u32);

impl Minute {
    const MILLIS: u64 = 60_000;

    /// The minute that contains `at`.
    pub fn of(at: Wall) -> Self {
        Self(u32::try_from(at.unix_millis() / Self::MILLIS).unwrap_or(u32::MAX))
    }

    /// The first minute that begins at `at` or later.
    pub fn at_or_after(at: Wall) -> Self {
        Self(u32::try_from(at.unix_millis().div_ceil(Self::MILLIS)).unwrap_or(u32::MAX))
    }

    /// The first minute of its hour, its day, or another `length` of time, in UTC.
    #[must_use]
    pub fn floor(self, length: u32) -> Self {
        Self(self.0 - self.0 % length)
    }

    /// The hour, the day or another `length` of time that it is in.
    pub fn cell(self, length: u32) -> Cell {
        self.floor(length)..self.floor(length).plus(length.into())
    }

    pub(crate) fn of_second(second: u64) -> Self {
        Self(u32::try_from(second / 60).unwrap_or(u32::MAX))
    }

    /// Its first second, in Unix time.
    pub(crate) fn second(self) -> u64 {
        u64::from(self.0) * 60
    }

    /// When it begins.
    pub fn start(self) -> Wall {
        Wall::from_unix_millis(u64::from(self.0) * Self::MILLIS)
    }

    /// The minute that is `minutes` later, or earlier if the number is negative.
    #[must_use]
    pub fn plus(self, minutes: i64) -> Self {
        let sum = i64::from(self.0).saturating_add(minutes);
        Self(u32::try_from(sum.max(0)).unwrap_or(u32::MAX))
    }
}

/// The minutes of an hour.
pub const HOUR: u32 = 60;
/// The minutes of a day.
pub const DAY: u32 = 24 * HOUR;

/// Some minutes whose measurements are summed up.
pub type Cell = Range<Minute>;

/// Divides some minutes at each multiple of a `length`.
pub fn divided(minutes: &Cell, length: u32) -> impl Iterator<Item = Cell> + use<> {
    let (start, end) = (minutes.start, minutes.end);
    let firsts = (start.floor(length).0..end.0).step_by(length as usize).map(Minute);
    let cells = firsts.map(move |first| first.max(start)..first.plus(length.into()).min(end));
    cells.filter(|cell| !cell.is_empty())
}

/// The parts of sorted cells that lie within some minutes.
pub fn clipped(cells: &[Cell], minutes: &Cell) -> Vec<Cell> {
    let touched = cells[overlapping(cells, minutes)].iter();
    touched.map(|cell| cell.start.max(minutes.start)..cell.end.min(minutes.end)).collect()
}

/// The positions of those of some sorted cells that have any of these minutes.
pub(crate) fn overlapping(cells: &[Cell], minutes: &Cell) -> Range<usize> {
    let first = cells.partition_point(|cell| cell.end <= minutes.start);
    first..cells.partition_point(|cell| cell.start < minutes.end).max(first)
}
