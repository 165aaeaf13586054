//! Limits how often this bot dials unproven addresses, at which no node has answered yet. Otherwise
//! peers could direct its traffic at a third party.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::identity::Target;
use crate::limits::{
    Backoff, DIAL_HOLDS_MAX, JOINER_BACKOFF_MAX, Rate, UNPROVEN_BACKOFF, UNPROVEN_DIALS,
};
use crate::util::time::Time;
use crate::util::token_bucket::Bucket;

/// Limit on failed dial-backs to joiners. Successful ones are free, so a mesh of a thousand may
/// join at three seeds at once.
const JOIN_DIALS: Rate = Rate { per_second: 20.0, burst: 512.0 };

/// An unproven address that failed when it was dialled, or that has not answered yet.
#[derive(Debug)]
struct Hold {
    backoff: Duration,
    not_before: Time,
    /// Why a joiner could not be reached there. Until `not_before`, the same answer is given again
    /// without a new dial.
    why: Option<Arc<str>>,
}

/// The limits on dials of unproven addresses.
#[derive(Debug)]
pub(crate) struct DialLimiter {
    addresses: BTreeMap<Target, Hold>,
    /// Budget for failed dials of unproven members.
    unproven: Bucket,
    /// Budget for failed dials of joiners.
    joiners: Bucket,
}

impl DialLimiter {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            addresses: BTreeMap::new(),
            unproven: Bucket::new(UNPROVEN_DIALS, now),
            joiners: Bucket::new(JOIN_DIALS, now),
        }
    }

    /// Charges a dial of an unproven address to the budget. If the dial is not allowed now, returns
    /// the earliest time for it.
    pub(crate) fn admit(&mut self, target: &Target, now: Time) -> Result<(), Time> {
        let hold = self.addresses.get(target);
        if let Some(hold) = hold.filter(|hold| hold.not_before > now) {
            return Err(hold.not_before);
        }
        if self.unproven.take(1.0, now) {
            // Until the address answers, further claims to it cause no new dial.
            let backoff = hold.map_or(UNPROVEN_BACKOFF.first, |hold| hold.backoff);
            self.insert(target, Hold { backoff, not_before: now + backoff, why: None });
            return Ok(());
        }
        Err(now + self.unproven.wait(1.0, now).max(Duration::from_millis(50)))
    }

    /// Charges a dial of an unproven member that other members reach to the budget, without a pause
    /// of its address. Returns false if the budget is used up.
    pub(crate) fn charge_unproven(&mut self, now: Time) -> bool {
        self.unproven.take(1.0, now)
    }

    /// The same for a dial that can wait. It leaves half of the budget to new members.
    pub(crate) fn charge_spare(&mut self, now: Time) -> bool {
        self.unproven.level(now) > UNPROVEN_DIALS.burst / 2.0 && self.charge_unproven(now)
    }

    /// Refunds the dial of an unproven address that answered.
    pub(crate) fn refund_unproven(&mut self) {
        self.unproven.refund(1.0);
    }

    /// Charges a dial-back to a joiner to the budget. Returns false if the budget is used up.
    pub(crate) fn may_dial_joiner(&mut self, now: Time) -> bool {
        self.joiners.take(1.0, now)
    }

    /// Refunds the dial-back to a joiner that answered.
    pub(crate) fn refund_joiner(&mut self) {
        self.joiners.refund(1.0);
    }

    /// Why a joiner could not be reached at this address a moment ago. `None` if the address may be
    /// dialled.
    pub(crate) fn why_unreachable(&self, target: &Target, now: Time) -> Option<String> {
        let hold = self.addresses.get(target).filter(|hold| hold.not_before > now)?;
        hold.why.as_ref().map(ToString::to_string)
    }

    /// Blocks an unproven address for a while after a failed dial. The time doubles with every
    /// failure.
    pub(crate) fn failed(&mut self, target: &Target, why: Option<&str>, now: Time) {
        let Backoff { first, longest } = UNPROVEN_BACKOFF;
        let longest = if why.is_some() { JOINER_BACKOFF_MAX } else { longest };
        let backoff =
            self.addresses.get(target).map_or(first, |hold| (hold.backoff * 2).min(longest));
        self.insert(target, Hold { backoff, not_before: now + backoff, why: why.map(Arc::from) });
    }

    /// Handles a dial of an unproven address that this host could not carry out in time. This is no
    /// evidence about the address, so the next turn of the pair, at `turn`, does not wait for the
    /// guard. An address that failed before stays blocked.
    pub(crate) fn probe_discarded(&mut self, target: &Target, turn: Time) {
        let hold = self
            .addresses
            .get_mut(target)
            .filter(|hold| hold.backoff <= UNPROVEN_BACKOFF.first && hold.why.is_none());
        if let Some(hold) = hold {
            hold.not_before = hold.not_before.min(turn);
        }
    }

    /// Allows one dial of an address now. If it fails, the pauses go on.
    pub(crate) fn end_pause(&mut self, target: &Target, now: Time) {
        if let Some(hold) = self.addresses.get_mut(target) {
            hold.not_before = hold.not_before.min(now);
        }
    }

    fn insert(&mut self, target: &Target, hold: Hold) {
        if self.addresses.len() >= DIAL_HOLDS_MAX && !self.addresses.contains_key(target) {
            let soonest = self
                .addresses
                .iter()
                .min_by_key(|(_, hold)| hold.not_before)
                .map(|(target, _)| target.clone());
            if let Some(soonest) = soonest {
                self.addresses.remove(&soonest);
            }
        }
        self.addresses.insert(target.clone(), hold);
    }

    /// Unblocks an address at which a node answered.
    pub(crate) fn remove(&mut self, target: &Target) {
        self.addresses.remove(target);
    }

    pub(crate) fn expire(&mut self, now: Time) {
        self.addresses.retain(|_, hold| hold.not_before + UNPROVEN_BACKOFF.longest > now);
    }
}
