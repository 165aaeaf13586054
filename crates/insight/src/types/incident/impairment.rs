//! The faults of services that still work.

use std::time::Duration;

/// A time that was too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Delay {
    /// The time now.
    pub took: Duration,
    /// The baseline time, or the limit of the check.
    pub baseline: Duration,
}

/// A way in which a service that works can be bad.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Impairment {
    /// Packets on its path are lost.
    Loss,
    /// The round trip of its path is longer than usual.
    SlowPath,
    /// The server takes longer than usual.
    SlowAnswer,
    /// The look-up of its name takes longer than usual.
    SlowLookUp,
    /// Some of its requests fail.
    Errors,
    /// An address of its name does not answer, and another one does.
    DeadAddress,
}

impl Impairment {
    /// An earlier one may be the cause of a later one.
    pub const ALL: [Self; 6] = [
        Self::Loss,
        Self::SlowPath,
        Self::SlowAnswer,
        Self::SlowLookUp,
        Self::Errors,
        Self::DeadAddress,
    ];

    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Loss => "loss",
            Self::SlowPath => "slow_path",
            Self::SlowAnswer => "slow_answer",
            Self::SlowLookUp => "slow_look_up",
            Self::Errors => "errors",
            Self::DeadAddress => "dead_address",
        }
    }

    /// The word for the state of such a service.
    pub const fn state(self) -> &'static str {
        match self {
            Self::Loss => "lossy",
            Self::SlowPath | Self::SlowAnswer | Self::SlowLookUp => "slow",
            Self::Errors | Self::DeadAddress => "degraded",
        }
    }

    pub(crate) fn is_delay(self) -> bool {
        matches!(self, Self::SlowPath | Self::SlowAnswer | Self::SlowLookUp)
    }
}
