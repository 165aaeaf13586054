//! Finds the direction in which packets of a probe were lost.
//!
//! A host retransmits a packet if no acknowledgement arrives. It cannot know whether the packet was
//! lost or its acknowledgement, but both hosts together can:
//!
//! * In the handshake, the other host retransmits its own packets only if those were lost.
//! * A request that was lost arrives late. If it is on time and its answer is late, the answer was
//!   lost.
//!
//! `delay_direction.rs` finds the direction of a [`Delay`].

use std::ops::AddAssign;
use std::time::Duration;

use crate::measure::series::Timing;
use crate::row::cell::{Reader, put_varint};

/// A packet that was retransmitted is late by at least this many microseconds: Linux waits for 200
/// ms before it retransmits data.
const LATE: i32 = 150_000;

/// Lost packets of a pair whose direction is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lost {
    /// Packets that were lost on the way to the target.
    pub to_target: u64,
    /// Packets that were lost on the way back to the source.
    pub to_source: u64,
}

impl Lost {
    pub(crate) fn is_none(self) -> bool {
        self == Self::default()
    }
}

impl AddAssign for Lost {
    fn add_assign(&mut self, more: Self) {
        self.to_target = self.to_target.saturating_add(more.to_target);
        self.to_source = self.to_source.saturating_add(more.to_source);
    }
}

/// How much longer than usual each way of a slow pair takes. A way that did not change has 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delay {
    /// Additional microseconds on the way to the target.
    pub to_target_micros: u32,
    /// Additional microseconds on the way back to the source.
    pub to_source_micros: u32,
}

impl Delay {
    /// The additional time on the way to the target.
    pub fn to_target(self) -> Duration {
        Duration::from_micros(self.to_target_micros.into())
    }

    /// The additional time on the way back to the source.
    pub fn to_source(self) -> Duration {
        Duration::from_micros(self.to_source_micros.into())
    }

    pub(crate) fn has_same_ways(self, other: Self) -> bool {
        let ways = |delay: Self| (delay.to_target_micros > 0, delay.to_source_micros > 0);
        ways(self) == ways(other)
    }
}

/// How long the request of a pair usually takes to the target, and its answer back.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct UsualTransit(Option<[u32; 2]>);

impl UsualTransit {
    /// Returns the packets that were lost during a probe, as far as their direction is known. At
    /// most two for each direction: one of the handshake, and the request or its answer.
    pub(crate) fn locate(&mut self, timing: &Timing) -> Lost {
        let (Some(ends), Some(kernel), Some(request)) =
            (timing.both_ends, timing.kernel, timing.request)
        else {
            return Lost::default();
        };
        let request = u32::try_from(request.as_micros()).unwrap_or(u32::MAX);
        let transits = [ends.transit_micros, request.wrapping_sub(ends.transit_micros)];
        let later = |usual: [u32; 2]| {
            [0, 1].map(|way: usize| transits[way].wrapping_sub(usual[way]).cast_signed())
        };
        // If one of the clocks was changed, one way seems to take longer and the other one shorter.
        let later = self.0.map(later).filter(|later| later.iter().all(|later| *later > -LATE));
        if kernel.retransmissions == 0 && ends.peer_retransmissions == 0 {
            // Follows a shorter time at once and a longer one by half, because the shortest times
            // contain the least noise, and the clocks drift.
            let excess = later.unwrap_or_default().map(|later| later.max(0).unsigned_abs() / 2);
            self.0 = Some([0, 1].map(|way: usize| transits[way].wrapping_sub(excess[way])));
            return Lost::default();
        }
        let is_retransmitted = kernel.retransmissions > ends.handshake_retransmissions;
        let [is_request_lost, is_answer_lost] =
            later.unwrap_or_default().map(|later| is_retransmitted && later >= LATE);
        // The request also acknowledges the end of the handshake, and so does the last packet of a
        // TLS handshake. If that packet is lost, both hosts retransmit.
        let is_peers_lost = ends.peer_retransmissions > 0 && !is_request_lost;
        let is_own_lost = ends.handshake_retransmissions > 0 && ends.peer_retransmissions == 0;
        Lost {
            to_target: u64::from(is_own_lost) + u64::from(is_request_lost),
            to_source: u64::from(is_peers_lost) + u64::from(is_answer_lost),
        }
    }
}

/// Packs the counts of pairs in ascending order of their indices. Each has the number of indices
/// that are skipped before it, and both counts. `None` if there are none.
pub(crate) fn pack(lost: impl IntoIterator<Item = (u32, Lost)>) -> Option<Box<[u8]>> {
    let (mut packed, mut next) = (Vec::new(), 0);
    for (index, Lost { to_target, to_source }) in lost {
        put_varint(&mut packed, u64::from(index - next));
        put_varint(&mut packed, to_target);
        put_varint(&mut packed, to_source);
        next = index + 1;
    }
    (!packed.is_empty()).then(|| packed.into())
}

/// Reads counts up to the first one that is malformed.
pub(crate) fn unpack(packed: &[u8]) -> impl Iterator<Item = (usize, Lost)> + '_ {
    let (mut reader, mut next) = (Reader(packed), 0_usize);
    std::iter::from_fn(move || {
        let skipped = usize::try_from(reader.varint().ok()?).ok()?;
        let index = next.checked_add(skipped)?;
        next = index.checked_add(1)?;
        let (to_target, to_source) = (reader.varint().ok()?, reader.varint().ok()?);
        Some((index, Lost { to_target, to_source }))
    })
}
