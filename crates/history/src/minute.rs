//! The unit of time in which numbers are recorded.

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
