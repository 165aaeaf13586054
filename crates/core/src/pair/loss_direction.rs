//! Finds the direction in which packets of a probe were lost.
//!
//! A host retransmits a packet if no acknowledgement arrives. It cannot know whether the packet was
//! lost or its acknowledgement, but both hosts together can:
//!
//! * In the handshake, the other host retransmits its own packets only if those were lost.
//! * A request that was lost arrives late. If it is on time and its answer is late, the answer was
//!   lost.
//!
//! `delay_direction.rs` finds the direction of a [`Delay`](crate::Delay).

use crate::pair::series::Timing;
use crate::row::section::lost::Lost;

/// A packet that was retransmitted is late by at least this many microseconds: Linux waits for 200
/// ms before it retransmits data.
const LATE_MICROS: i32 = 150_000;

/// How long a request took to the target, and its answer back. Both include the offset between the
/// two clocks and wrap around, so only differences have a meaning.
#[derive(Clone, Copy, Debug)]
struct Transit {
    request_micros: u32,
    answer_micros: u32,
}

/// How much longer than usual a request and its answer took.
#[derive(Clone, Copy, Debug, Default)]
struct Lateness {
    request_micros: i32,
    answer_micros: i32,
}

/// The baseline transit of a pair. `None` before the first probe without lost packets.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BaselineTransit(Option<Transit>);

impl BaselineTransit {
    /// Returns the packets that were lost during a probe, as far as their direction is known. At
    /// most two for each direction: one of the handshake, and the request or its answer.
    pub(crate) fn locate(&mut self, timing: &Timing) -> Lost {
        let (Some(ends), Some(kernel), Some(request)) =
            (timing.both_ends, timing.kernel, timing.request)
        else {
            return Lost::default();
        };
        let round_trip_micros = u32::try_from(request.as_micros()).unwrap_or(u32::MAX);
        let transit = Transit {
            request_micros: ends.transit_micros,
            answer_micros: round_trip_micros.wrapping_sub(ends.transit_micros),
        };
        let late = self.lateness(transit);
        if kernel.retransmissions == 0 && ends.peer_retransmissions == 0 {
            self.0 = Some(Transit {
                request_micros: next_baseline(transit.request_micros, late.request_micros),
                answer_micros: next_baseline(transit.answer_micros, late.answer_micros),
            });
            return Lost::default();
        }
        let is_retransmitted = kernel.retransmissions > ends.handshake_retransmissions;
        let is_request_lost = is_retransmitted && late.request_micros >= LATE_MICROS;
        let is_answer_lost = is_retransmitted && late.answer_micros >= LATE_MICROS;
        // The request also acknowledges the end of the handshake, and so does the last packet of a
        // TLS handshake. If that packet is lost, both hosts retransmit.
        let is_peers_lost = ends.peer_retransmissions > 0 && !is_request_lost;
        let is_own_lost = ends.handshake_retransmissions > 0 && ends.peer_retransmissions == 0;
        Lost {
            to_target: u64::from(is_own_lost) + u64::from(is_request_lost),
            to_source: u64::from(is_peers_lost) + u64::from(is_answer_lost),
        }
    }

    /// Compares a transit with the baseline. The result is zero if they cannot be compared.
    fn lateness(&self, transit: Transit) -> Lateness {
        let Some(baseline) = self.0 else { return Lateness::default() };
        let request_micros =
            transit.request_micros.wrapping_sub(baseline.request_micros).cast_signed();
        let answer_micros =
            transit.answer_micros.wrapping_sub(baseline.answer_micros).cast_signed();
        // If one of the clocks was changed, one way seems to take longer and the other one shorter.
        if request_micros <= -LATE_MICROS || answer_micros <= -LATE_MICROS {
            return Lateness::default();
        }
        Lateness { request_micros, answer_micros }
    }
}

/// The baseline transit of one way after another probe. It follows a shorter time at once, because the
/// shortest times contain the least noise. It follows a longer one by half, because clocks drift.
fn next_baseline(transit_micros: u32, late_micros: i32) -> u32 {
    transit_micros.wrapping_sub(late_micros.max(0).unsigned_abs() / 2)
}
