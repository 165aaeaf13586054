//! The few partners of a large mesh with which this bot gossips.
//!
//! A bot that gossips with all members in turn needs a new connection for nearly every message. So
//! each bot chooses some neighbours at random. News still reaches all bots in a few hops.

use crate::context::members::{ME, Members, Slot};
use crate::limits::{FAR_NEIGHBOURS, NEIGHBOURS_MAX};

/// Selects the neighbours. All partners stand on a ring, in an order that differs from bot to bot.
/// The neighbours are those that follow a position on it.
#[derive(Debug, Default)]
pub(super) struct Neighbours {
    position: u64,
}

impl Neighbours {
    /// The neighbours among the partners of the own zone, which are `near`, and all others.
    pub(super) fn among(&self, near: Vec<Slot>, far: Vec<Slot>, members: &Members) -> Vec<Slot> {
        let of_all = self.first(NEIGHBOURS_MAX, [&near[..], &far[..]].concat(), members);
        if near.is_empty() {
            return of_all;
        }
        // A far partner is not chosen more often than without zones. Otherwise all bots of a large
        // zone would choose the few nodes outside it.
        let mut neighbours = self.first(FAR_NEIGHBOURS, far, members);
        neighbours.retain(|slot| of_all.contains(slot));
        neighbours.extend(self.first(NEIGHBOURS_MAX - neighbours.len(), near, members));
        neighbours
    }

    /// The first partners on the ring. A partner that is new or back is among them as likely as any
    /// other.
    fn first(&self, count: usize, partners: Vec<Slot>, members: &Members) -> Vec<Slot> {
        if partners.len() <= count {
            return partners;
        }
        let instance = |slot| members.get(slot).map_or(0, |member| member.record.instance.0);
        let me = instance(ME);
        let distance = |slot| scattered(me, instance(slot)).wrapping_sub(self.position);
        let mut ring: Vec<_> = partners.into_iter().map(|slot| (distance(slot), slot)).collect();
        ring.select_nth_unstable(count);
        ring[..count].iter().map(|(_, slot)| *slot).collect()
    }

    /// Replaces about one neighbour, so that no unlucky choice lasts.
    pub(super) fn move_on(&mut self, members: &Members) {
        self.position = self.position.wrapping_add(u64::MAX / members.present().max(1) as u64);
    }
}

/// The place of a partner on the ring of a bot.
pub(super) fn scattered(bot: u64, partner: u64) -> u64 {
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    let mixed = (bot.rotate_left(32) ^ partner).wrapping_mul(ODD);
    (mixed ^ mixed >> 32).wrapping_mul(ODD)
}
