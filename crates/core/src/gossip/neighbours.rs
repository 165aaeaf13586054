//! The few partners of a large mesh with which this bot gossips.
//!
//! A bot that gossips with all members in turn needs a new connection for nearly every message. So
//! each bot chooses some neighbours at random. News still reaches all bots in a few hops.

use crate::context::members::{ME, Members, Slot};
use crate::limits::NEIGHBOURS_MAX;

/// Selects the neighbours. All partners stand on a ring, in an order that differs from bot to bot.
/// The neighbours are those that follow a position on it.
#[derive(Debug, Default)]
pub(super) struct Neighbours {
    position: u64,
}

impl Neighbours {
    /// The neighbours among `partners`. A partner that is new or back becomes one as likely as any
    /// other.
    pub(super) fn among(&self, partners: Vec<Slot>, members: &Members) -> Vec<Slot> {
        if partners.len() <= NEIGHBOURS_MAX {
            return partners;
        }
        let instance = |slot| members.get(slot).map_or(0, |member| member.record.instance.0);
        let me = instance(ME);
        let distance = |slot| scattered(me, instance(slot)).wrapping_sub(self.position);
        let mut ring: Vec<_> = partners.into_iter().map(|slot| (distance(slot), slot)).collect();
        ring.select_nth_unstable(NEIGHBOURS_MAX);
        ring[..NEIGHBOURS_MAX].iter().map(|(_, slot)| *slot).collect()
    }

    /// Replaces about one neighbour, so that no unlucky choice lasts.
    pub(super) fn move_on(&mut self, members: &Members) {
        self.position = self.position.wrapping_add(u64::MAX / members.present().max(1) as u64);
    }
}

/// The place of a partner on the ring of a bot.
fn scattered(bot: u64, partner: u64) -> u64 {
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    let mixed = (bot.rotate_left(32) ^ partner).wrapping_mul(ODD);
    (mixed ^ mixed >> 32).wrapping_mul(ODD)
}
