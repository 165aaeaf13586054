//! Decides when probes use large packets: rarely while they arrive, at once after a hint, and often
//! while they are lost.

use crate::limits::{LARGE_EVERY, LARGE_EVERY_LOST};
use crate::pair::Pair;
use crate::pair::packets::Packets;
use crate::util::time::Time;

/// The schedule of large packets for one pair.
#[derive(Debug, Default)]
pub(crate) struct MtuDiscovery {
    /// Turns since the start.
    turn: u32,
    /// When large packets were last tried.
    tried_at: Time,
    /// Whether an operation other than a probe hung, possibly because large packets are lost.
    is_hinted: bool,
}

impl MtuDiscovery {
    /// The packets of the next scheduled probe. `spread` differs between pairs, so that they do not
    /// all try large packets at the same time. Large packets are also due if they were last tried
    /// before `round_at`.
    pub(crate) fn next(&mut self, pair: &Pair, spread: u64, round_at: Time, now: Time) -> Packets {
        self.turn = self.turn.wrapping_add(1);
        let turn = spread.wrapping_add(self.turn.into());
        let is_due = if pair.loses_large() {
            turn.is_multiple_of(LARGE_EVERY_LOST.into())
        } else {
            turn.is_multiple_of(LARGE_EVERY.into()) || self.is_hinted || self.tried_at < round_at
        };
        if !is_due {
            return Self::between(pair);
        }
        self.tried_at = now;
        self.is_hinted = false;
        if pair.loses_large() { Packets::Again } else { Packets::Full }
    }

    /// The packets of a probe outside the schedule.
    pub(crate) fn between(pair: &Pair) -> Packets {
        if pair.loses_large() {
            Packets::Small
        } else if pair.hangs() {
            // The node accepted the connection and then did not answer. With TLS, the cause may be
            // that the large packets of the handshake are lost.
            Packets::Full
        } else {
            Packets::Normal
        }
    }

    /// Records that an operation with this node hung that may have needed large packets.
    pub(crate) fn hint(&mut self) {
        self.is_hinted = true;
    }
}
