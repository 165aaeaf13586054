//! Time types. The core never reads a clock: it gets the time as an argument.

use std::fmt;
use std::ops::Add;
use std::time::Duration;

/// A point on the monotonic clock of the host, in microseconds from an arbitrary origin. The clock
/// includes the time for which the host was suspended.
///
/// Only differences have a meaning, and only on one host. Bots therefore send ages to each other.
/// The driver must choose an origin that is older than the longest retention. Otherwise old ages
/// would be cut short.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time(u64);

impl Time {
    /// The origin.
    pub const ZERO: Self = Self(0);

    /// The point `micros` microseconds after the origin.
    pub const fn from_micros(micros: u64) -> Self {
        Self(micros)
    }

    /// Microseconds since the origin.
    pub const fn micros(self) -> u64 {
        self.0
    }

    /// The time from `earlier` to this point. Zero if `earlier` is later.
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }

    /// The point `ago` before this one, but not before the origin.
    pub fn back(self, ago: Duration) -> Self {
        Self(self.0.saturating_sub(micros(ago)))
    }
}

impl Add<Duration> for Time {
    type Output = Self;

    fn add(self, rhs: Duration) -> Self {
        Self(self.0.saturating_add(micros(rhs)))
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// Wall-clock time in milliseconds since the Unix epoch.
///
/// It is only a label for people. The clocks of hosts disagree and may step, so no decision depends
/// on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Wall(u64);

impl Wall {
    /// The instant `millis` milliseconds after the Unix epoch.
    pub const fn from_unix_millis(millis: u64) -> Self {
        Self(millis)
    }

    /// Milliseconds since the Unix epoch.
    pub const fn unix_millis(self) -> u64 {
        self.0
    }

    /// The time from `earlier` to this one; zero if that is later.
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }

    /// The time `ago` before this one.
    pub fn back(self, ago: Duration) -> Self {
        Self(self.0.saturating_sub(u64::try_from(ago.as_millis()).unwrap_or(u64::MAX)))
    }
}

impl fmt::Display for Wall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03}", self.0 / 1000, self.0 % 1000)
    }
}

/// A point on the active clock of a core. This clock stands still while the bot's own loop does
/// not run.
///
/// It measures how long other nodes have been silent, and when a suspect is considered dead. A
/// stall of this bot therefore never counts against them. [`Time`] dates and orders events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ActiveTime(Time);

impl ActiveTime {
    /// The clock of a core that starts at `time`.
    pub const fn starting_at(time: Time) -> Self {
        Self(time)
    }

    /// The time from `earlier` to this point. Zero if `earlier` is later.
    pub const fn since(self, earlier: Self) -> Duration {
        self.0.since(earlier.0)
    }

    /// The point `ago` before this one.
    pub fn back(self, ago: Duration) -> Self {
        Self(self.0.back(ago))
    }
}

impl Add<Duration> for ActiveTime {
    type Output = Self;

    fn add(self, rhs: Duration) -> Self {
        Self(self.0 + rhs)
    }
}

/// The current time on all clocks that a core uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Moment {
    /// Dates and orders events.
    pub time: Time,
    /// Shown to people. No decision depends on it.
    pub wall: Wall,
    /// Measures how long others have been silent.
    pub active: ActiveTime,
}

impl Moment {
    /// The part that the driver reads.
    pub(crate) fn read(self) -> Now {
        Now { time: self.time, wall: self.wall }
    }

    /// The active clock at `time`, if the loop has not stalled since.
    pub fn active_at(self, time: Time) -> ActiveTime {
        self.active.back(self.time.since(time))
    }
}

/// Both clocks of the host, read together by the driver of the core.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// Dates and orders events.
    pub time: Time,
    /// Shown to people. No decision depends on it.
    pub wall: Wall,
}
