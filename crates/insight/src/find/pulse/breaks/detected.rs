//! The result and the tolerance of time that all searches for breaks share.

use std::ops::Range;
use std::time::Duration;

use canary_core::Time;

use crate::types::facts::pulse::{BreakKind, Location};

/// The stalls of one break begin within this time: a beat, and the error of the clocks.
pub(in crate::find::pulse) const AT_ONCE: Duration = Duration::from_millis(350);

/// A break that has no number and no text yet.
pub(super) struct DetectedBreak {
    pub(super) kind: BreakKind,
    pub(super) location: Location,
    pub(super) at: Time,
    pub(super) length: Duration,
    /// The ends of the connections that showed it.
    pub(super) pairs: Vec<[usize; 2]>,
}

/// The times that count as simultaneous with this one.
pub(super) fn around(at: Time) -> Range<Time> {
    at.back(AT_ONCE)..at + AT_ONCE
}
