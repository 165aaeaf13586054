//! The states of single pairs in a row: they fail, work again, or are slow.

use std::ops::Range;
use std::time::Duration;

use canary_core::limits::LARGE_EVERY_LOST;
use canary_core::{Delay, Failure, FailureDetail, NodeName, PortShare, Time};

use super::Index;
use crate::model::limits::{PROPAGATION, REPEATED_WITHIN};

/// An interval counts as at least this long, so that a number of turns is always finite.
const INTERVAL_SECS_MIN: f64 = 0.001;
/// The most turns that count for failures in a row. The sum then fits into a byte.
const TURNS_MAX: f64 = 100.0;

/// A pair that fails.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FailingPair {
    pub(crate) target: u32,
    pub(crate) kind: Failure,
    pub(crate) detail: Option<FailureDetail>,
    /// Start of the first failed attempt in a row.
    pub(crate) first: Time,
    /// When that failure was published.
    pub(super) published: Time,
    /// Start of the latest failed attempt that was published.
    pub(crate) latest: Time,
}

/// A pair that works again.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecoveredPair {
    pub(crate) target: u32,
    /// Start of the first attempt that was answered.
    pub(crate) at: Time,
}

/// A pair that failed in its latest turns although its target answers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Flicker {
    pub(crate) target: Index,
    /// When it recovered, or when its latest attempt failed.
    pub(crate) at: Time,
}

/// A pair in which the same source ports fail every time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SamePorts {
    pub(crate) target: u32,
    /// For how long they have failed.
    pub(crate) lasting: Duration,
    pub(crate) share: PortShare,
}

/// A pair that is much slower than usual.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SlowPair {
    pub(crate) target: u32,
    /// How much longer each direction takes, if that is known.
    pub(crate) delay: Option<Delay>,
}

/// The certificate that a peer presented.
#[derive(Clone, Debug)]
pub(crate) struct PresentedCertificate {
    pub(crate) name: NodeName,
    pub(crate) expires: u64,
}

/// A node to which the traces of a source are refused.
#[derive(Clone, Debug)]
pub(crate) struct RefusedTrace {
    pub(crate) target: NodeName,
    /// Whether a firewall reported it. A host without a bot sends no such report.
    pub(crate) is_by_firewall: bool,
}

/// A node that refused the connections of a source, and answers again.
#[derive(Debug)]
pub(super) struct EndedRefusal {
    pub(super) target: Index,
    pub(super) time: Range<Time>,
}

impl FailingPair {
    /// Whether another connection was answered during the latest failed attempt.
    pub(crate) fn is_intermittent(&self) -> bool {
        self.detail == Some(FailureDetail::Intermittent)
    }

    /// Whether its source could not try, and a lack of CPU time may be the reason.
    pub(super) fn may_lack_time(&self) -> bool {
        self.kind == Failure::Local && self.detail != Some(FailureDetail::Exhausted)
    }

    /// Whether only its large packets are lost.
    pub(super) fn is_large_lost(&self) -> bool {
        self.detail.is_some_and(FailureDetail::is_large_lost)
    }

    /// How many attempts in a row failed. The source published no other state until `holds_at`.
    pub(crate) fn streak(&self, holds_at: Time, interval: Duration) -> u8 {
        let lasting = holds_at.since(self.published + PROPAGATION);
        let turns = lasting.as_secs_f64() / interval.as_secs_f64().max(INTERVAL_SECS_MIN);
        if self.is_large_lost() {
            return ((turns / f64::from(LARGE_EVERY_LOST)) as u8).saturating_add(1);
        }
        let repeated = u8::from(lasting >= REPEATED_WITHIN);
        (turns.min(TURNS_MAX) as u8).saturating_add(1 + repeated)
    }
}

/// Sets the entry of a target in a sorted list of failing pairs, or removes it if there is no `new`
/// failure. Returns the former entry.
pub(super) fn update_failing(
    list: &mut Vec<FailingPair>,
    target: u32,
    new: Option<FailingPair>,
) -> Option<FailingPair> {
    let position = match list.binary_search_by_key(&target, |pair| pair.target) {
        Ok(position) => position,
        Err(position) => {
            if let Some(new) = new {
                list.insert(position, new);
            }
            return None;
        }
    };
    let Some(new) = new else { return Some(list.remove(position)) };
    let before = list[position];
    list[position] = if before.is_intermittent() {
        // The pair worked in between, so the failures are not in a row.
        new
    } else {
        FailingPair { first: before.first, published: before.published, ..new }
    };
    Some(before)
}
