//! Parts of a minute. Numbers are recorded per minute, but a pair may be measured only in a part
//! of it.

use std::ops::{BitAnd, BitOr, Not, Range, RangeInclusive};
use std::time::Duration;

use canary_core::Wall;

use crate::minute::{Cell, Minute};

/// A set of seconds of one minute.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seconds(u64);

impl Seconds {
    /// No second.
    pub const NONE: Self = Self(0);
    /// The whole minute.
    pub const ALL: Self = Self((1 << 60) - 1);

    /// The seconds of `minute` that a period touches.
    pub fn of(minute: Minute, period: &Range<Wall>) -> Self {
        let millis =
            |at: Wall| at.unix_millis().saturating_sub(minute.start().unix_millis()).min(60_000);
        let (from, to) = (millis(period.start), millis(period.end));
        if from >= to {
            return Self::NONE;
        }
        Self((1 << to.div_ceil(1_000)) - (1 << (from / 1_000)))
    }

    /// Whether it has the second of a time.
    pub fn contains(self, at: Wall) -> bool {
        self.0 >> (at.unix_millis() / 1_000 % 60) & 1 == 1
    }

    /// How many seconds it has.
    pub(crate) fn count(self) -> u64 {
        self.0.count_ones().into()
    }

    /// The periods of successive seconds, in the order of time.
    pub fn periods(self, minute: Minute) -> impl Iterator<Item = Range<Wall>> {
        let wall = move |second: u32| {
            Wall::from_unix_millis(minute.start().unix_millis() + u64::from(second) * 1_000)
        };
        let mut rest = self.0;
        std::iter::from_fn(move || {
            let first = (rest != 0).then(|| rest.trailing_zeros())?;
            let end = first + (rest >> first).trailing_ones();
            rest = rest >> end << end;
            Some(wall(first)..wall(end))
        })
    }

    /// Adds the seconds that are so much later than its own, or earlier.
    pub(crate) fn widened(self, seconds: i64) -> Self {
        let by = seconds.unsigned_abs().min(60);
        self | Self::from_bits(if seconds < 0 { self.0 >> by } else { self.0 << by })
    }

    /// Bit 0 is the first second of the minute.
    pub(crate) const fn from_bits(bits: u64) -> Self {
        Self(bits & Self::ALL.0)
    }

    pub(crate) const fn bits(self) -> u64 {
        self.0
    }
}

impl BitAnd for Seconds {
    type Output = Self;
    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl BitOr for Seconds {
    type Output = Self;
    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl Not for Seconds {
    type Output = Self;
    fn not(self) -> Self {
        Self::from_bits(!self.0)
    }
}

/// The time from `from` up to `to`. If they are equal, it is that moment.
pub fn period(from: Wall, to: Wall) -> Range<Wall> {
    from..to.max(Wall::from_unix_millis(from.unix_millis().saturating_add(1)))
}

/// The minutes of a period. A period that ends with a full minute does not include the next one.
pub fn minutes(period: &Range<Wall>) -> RangeInclusive<Minute> {
    let first = Minute::of(period.start);
    first..=Minute::of(period.end.back(Duration::from_millis(1))).max(first)
}

/// The same as a cell.
pub fn cell(period: &Range<Wall>) -> Cell {
    let (first, last) = minutes(period).into_inner();
    first..last.plus(1)
}

/// The parts of a period without a record. `unmeasured` returns those of one minute.
pub fn gaps(period: &Range<Wall>, unmeasured: impl Fn(Minute) -> Seconds) -> Vec<Range<Wall>> {
    let (first, last) = minutes(period).into_inner();
    let parts = (first.0..=last.0).map(Minute).flat_map(|at| unmeasured(at).periods(at));
    let parts = parts.map(|part| part.start.max(period.start)..part.end.min(period.end));
    let mut gaps: Vec<Range<Wall>> = Vec::new();
    for part in parts.filter(|part| !part.is_empty()) {
        match gaps.last_mut() {
            Some(gap) if gap.end == part.start => gap.end = part.end,
            _ => gaps.push(part),
        }
    }
    gaps
}
