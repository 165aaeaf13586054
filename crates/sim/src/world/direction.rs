//! Faults that affect only one direction, and the clocks with which bots find that direction.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{BothEnds, Time};

use super::{HostId, Link, World, set_or_remove};

/// The faults of packets from one host to another, in addition to their [`Link`].
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct OneWay {
    /// Additional delay.
    pub delay: Duration,
    /// Additional share of packets lost, from 0 to 1.
    pub loss: f64,
}

/// The clock with which a host notes when probes leave and arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clock {
    /// By how many microseconds it is ahead, modulo 2^32.
    pub ahead_micros: u32,
    /// By how many parts per million it is too fast.
    pub drift_ppm: i32,
}

impl Clock {
    fn read(self, at: Time) -> u32 {
        let micros = i128::from(at.micros());
        let drifted = micros + micros * i128::from(self.drift_ppm) / 1_000_000;
        (drifted as u32).wrapping_add(self.ahead_micros)
    }
}

#[derive(Debug, Default)]
pub(super) struct Directions {
    faults: BTreeMap<(HostId, HostId), OneWay>,
    clocks: BTreeMap<HostId, Clock>,
}

impl Directions {
    /// Adds the fault of a direction to its link.
    pub(super) fn apply(&self, link: Link, from: HostId, to: HostId) -> Link {
        let Some(fault) = self.faults.get(&(from, to)) else { return link };
        Link { delay: link.delay + fault.delay, loss: link.loss + fault.loss, ..link }
    }

    /// The facts of both hosts about a probe. The last argument has the packets of the handshake
    /// that were lost on the way to the target, and on the way back.
    pub(super) fn both_ends(
        &self,
        (source, sent): (HostId, Time),
        (target, arrived): (HostId, Time),
        [lost_there, lost_back]: [u32; 2],
    ) -> Option<BothEnds> {
        let (here, there) = (self.clocks.get(&source)?, self.clocks.get(&target)?);
        Some(BothEnds {
            handshake_retransmissions: lost_there + lost_back,
            peer_retransmissions: lost_back,
            transit_micros: there.read(arrived).wrapping_sub(here.read(sent)),
        })
    }
}

impl World {
    /// Delays or loses packets from one host to another; `None` repairs this. The other direction
    /// does not change.
    pub fn set_one_way(&mut self, from: HostId, to: HostId, fault: Option<OneWay>) {
        set_or_remove(&mut self.directions.faults, (from, to), fault);
    }

    /// Gives a host a clock for probes. Only probes between two such hosts show a direction.
    pub fn set_clock(&mut self, id: HostId, clock: Clock) {
        self.directions.clocks.insert(id, clock);
    }
}
