//! Packs the ledgers of all receivers into one row entry.

use canary_core::limits::{ENTRY_BYTES_MAX, SENT_ALERTS_MAX};
use canary_core::{RowEntry, Time, Topic};
use canary_insight::clock::advanced;

use crate::ledger::alert::Alert;
use crate::ledger::cover::Cover;
use crate::ledger::peers::{FaultState, LISTS_COMPONENTS, PackedAlerts};
use crate::ledger::{Entry, revision};
use crate::scheduler::AlertScheduler;

/// A long component list must leave this many bytes of the row entry for each remaining open alert.
const ROOM_PER_ALERT: usize = 200;
const _: () = assert!(ROOM_PER_ALERT * SENT_ALERTS_MAX < ENTRY_BYTES_MAX);

/// The alerts that a bot publishes, open ones first.
pub(crate) struct Published<'a>(Vec<(&'a AlertScheduler, &'a Entry)>);

impl<'a> Published<'a> {
    pub(crate) fn of(schedulers: impl IntoIterator<Item = &'a AlertScheduler>) -> Self {
        let mut all = Vec::new();
        for scheduler in schedulers {
            all.extend(scheduler.ledger.published().into_iter().map(|entry| (scheduler, entry)));
        }
        all.sort_by_key(|(_, entry)| !entry.alert.is_open);
        all.truncate(SENT_ALERTS_MAX);
        Self(all)
    }

    /// The row entry needs replacing when these change.
    pub(crate) fn revisions(&self) -> Vec<(FaultState, Alert)> {
        self.0.iter().map(|(_, entry)| (entry.state, revision(&entry.alert))).collect()
    }

    /// Open alerts get space first.
    pub(crate) fn pack(self, now: Time) -> Option<RowEntry> {
        let Self(mut all) = self;
        let open = all.iter().filter(|(_, entry)| entry.alert.is_open).count();
        let mut packed = PackedAlerts::after(LISTS_COMPONENTS.to_vec());
        // Adjacent copies of an alert for different receivers share their component list.
        all[..open].sort_by_key(|(_, entry)| entry.alert.id);
        for (position, (scheduler, entry)) in all.iter().enumerate() {
            let now = advanced(scheduler.now, now);
            let receiver = scheduler.slot.position;
            let room = ENTRY_BYTES_MAX - ROOM_PER_ALERT * (open.saturating_sub(position + 1));
            if packed.add(receiver, entry.state, &entry.alert, now, room) {
                continue;
            }
            let mut bare = Alert { cover: Cover::default(), ..entry.alert.clone() };
            bare.cover.label_sets.clone_from(&entry.alert.cover.label_sets);
            if !packed.add(receiver, entry.state, &bare, now, room) {
                bare.cover = Cover::default();
                packed.add(receiver, entry.state, &bare, now, ENTRY_BYTES_MAX);
            }
        }
        RowEntry::new(Topic::Alerts, packed.bytes)
    }
}
