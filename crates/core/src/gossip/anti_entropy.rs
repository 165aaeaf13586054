//! Digests: summaries of all members, by which two bots find out what each of them is missing.

use std::cmp::Reverse;
use std::time::Duration;

use super::Gossip;
use crate::context::Context;
use crate::context::liveness::Status;
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::identity::Instance;
use crate::limits::{
    DIGEST_ENTRIES_MAX, DIGEST_ENTRIES_MIN, SUSPICIONS_MAX, UNPROVEN_FORGET_AFTER,
};
use crate::message::digest::{Entry, Lines};
use crate::message::{Exchange, InstanceRange, Suspicion};
use crate::util::time::Moment;

/// Members that changed within this time are in every digest of a large mesh.
const CHANGED_LATELY: Duration = Duration::from_secs(10);

impl Gossip {
    /// Creates the next digest. In a large mesh it covers one range of members, and those members
    /// of other ranges that changed recently. If `advances` is true, the digest after it covers the
    /// next range.
    pub(super) fn digest(&mut self, advances: bool, cx: &Context) -> Exchange {
        let now = cx.now;
        let members = cx.members.len();
        if members <= DIGEST_ENTRIES_MIN {
            return self.digest_of(InstanceRange::ALL, Vec::new(), cx);
        }
        // The range ends before the first member that is left out. The next digest begins there, or
        // at the start.
        let entries_max = members.div_ceil(members.div_ceil(DIGEST_ENTRIES_MAX).max(2));
        let low = self.cursor;
        let rest = InstanceRange::new(low, InstanceRange::ALL.high()).unwrap_or(InstanceRange::ALL);
        let left_out = cx.members.in_range(rest).nth(entries_max);
        let left_out =
            left_out.and_then(|slot| cx.members.get(slot)).map(|member| member.record.instance);
        if advances {
            self.cursor = left_out.unwrap_or(InstanceRange::ALL.low());
        }
        let range = left_out
            .and_then(|left_out| InstanceRange::new(low, Instance(left_out.0.saturating_sub(1))))
            .unwrap_or(rest);
        let mut lately: Vec<_> = cx
            .members
            .others()
            .filter(|(_, member)| {
                !range.contains(member.record.instance)
                    && now.time.since(member.changed_at) < CHANGED_LATELY
            })
            .map(|(slot, member)| (Reverse(member.changed_at), slot))
            .collect();
        lately.sort_unstable();
        let lately = lately
            .into_iter()
            .map(|(_, slot)| slot)
            .take(entries_max)
            .chain((!range.contains(cx.record().instance)).then_some(ME));
        let entries = lately.filter_map(|slot| self.entry(slot, cx)).collect();
        self.digest_of(range, entries, cx)
    }

    /// A digest of a whole range, as lines, with entries of some members of other ranges.
    fn digest_of(&self, range: InstanceRange, entries: Vec<Entry>, cx: &Context) -> Exchange {
        let lines = Some(Lines::of_all(&self.entries_in(range, cx)));
        Exchange { range: Some(range), entries, lines, ..Exchange::default() }
    }

    /// The entries of a range, in order of instances. Nodes that died long ago are left out: bots
    /// that started later do not know them.
    pub(crate) fn entries_in(&self, range: InstanceRange, cx: &Context) -> Vec<Entry> {
        let is_worth = |slot: &Slot| {
            cx.members.get(*slot).is_some_and(|member| is_accepted_by_peers(member, cx.now))
        };
        let slots = cx.members.in_range(range).filter(is_worth);
        // Reserve everything at once: growing took a tenth of the time of an exchange.
        let mut entries = Vec::with_capacity(cx.members.len());
        entries.extend(slots.filter_map(|slot| self.entry(slot, cx)));
        entries
    }

    /// The entry of a member in a digest. `None` if the member has been silent for more than half
    /// of the time for which silent members are kept.
    pub(crate) fn entry(&self, slot: Slot, cx: &Context) -> Option<Entry> {
        let now = cx.now;
        let member = cx.members.get(slot)?;
        if slot != ME && member.liveness.silence(now) > cx.config.retain_nodes / 2 {
            return None;
        }
        Some(member.entry(self.rows.version_to_report(slot, now.time), now.time))
    }
}

/// Members that were suspected or lost recently, for peers that missed the push of the suspicion.
pub(super) fn recent_suspicions(cx: &Context) -> Vec<Suspicion> {
    let now = cx.now.time;
    let lately =
        cx.members.others().filter(|(_, member)| now.since(member.changed_at) < CHANGED_LATELY);
    let candidates = lately
        .filter(|(_, member)| matches!(member.liveness.status(), Status::Suspect | Status::Dead));
    candidates.filter_map(|(_, member)| member.suspicion(now)).take(SUSPICIONS_MAX).collect()
}

/// Whether a peer that does not know a member would accept it. Peers do not accept nodes that died
/// long ago.
pub(crate) fn is_accepted_by_peers(member: &Member, now: Moment) -> bool {
    member.is_present() || member.liveness.silence(now) <= UNPROVEN_FORGET_AFTER
}
