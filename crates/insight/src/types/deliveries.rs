//! The state of the deliveries of a bot, as it publishes it in its row.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::limits::SENT_ALERTS_MAX;
use canary_core::{Reader, Row, RowEntry, Time, Topic, put_varint};

use crate::types::facts::setup::DeliveryFailure;
use crate::types::incident::Id;

/// A bot that claims to wait for a receiver for longer than this has stopped publishing.
const WAITING_MAX: Duration = Duration::from_secs(150);

/// One form of a receiver that has replaced another, each by its identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the names say it")]
pub struct ReceiverEdit {
    pub old: u64,
    pub new: u64,
}

impl ReceiverEdit {
    /// Enough to edit every receiver four times during one outage.
    pub const COUNT_MAX: usize = 64;

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self { old: reader.varint().ok()?, new: reader.varint().ok()? })
    }
}

/// The state of the deliveries of one bot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeliveryEntry {
    /// Why the latest delivery to a receiver failed.
    pub failure: Option<DeliveryFailure>,
    /// One bit for each receiver to which this bot is about to send, or that is slow to answer.
    pub waiting: u16,
    /// The incidents of its open alerts. With several receivers, the list of sent alerts lacks the
    /// last bits of their ids.
    pub incidents: BTreeSet<Id>,
    /// The failure of each receiver, by its position.
    pub failures: BTreeMap<u8, DeliveryFailure>,
    /// Whether a receiver has lacked a critical message for so long that the watchdog must page.
    pub is_overdue: bool,
    /// One bit for each receiver to which this bot cannot send now, so that it gets no turn.
    pub blocked: u16,
    /// One bit for each receiver that was removed, and that this bot only keeps to end its alerts.
    pub removed: u16,
    /// When each of the `failures` happened.
    pub failed_at: BTreeMap<u8, Time>,
    /// What has become of the `removed` receivers, if they were only edited.
    pub edits: BTreeSet<ReceiverEdit>,
}

impl DeliveryEntry {
    /// Whether its latest delivery could connect.
    pub fn connects(&self) -> bool {
        self.failure != Some(DeliveryFailure::NoConnection)
    }

    /// Whether it can't send to the receiver at this position.
    pub fn is_blocked(&self, position: u8) -> bool {
        self.blocked >> position & 1 == 1
    }

    /// Whether the receiver at this position was removed from its settings.
    pub fn is_removed(&self, position: u8) -> bool {
        self.removed >> position & 1 == 1
    }

    /// The form for a row. It is empty while all is well.
    pub fn pack(&self, now: Time) -> Option<RowEntry> {
        let mut packed = Vec::new();
        if *self != Self::default() {
            put_varint(&mut packed, self.failure.map_or(0, DeliveryFailure::code).into());
            put_varint(&mut packed, self.waiting.into());
            put_varint(&mut packed, self.incidents.len() as u64);
            self.incidents.iter().for_each(|id| put_varint(&mut packed, id.0));
            packed.push(self.failures.len() as u8);
            for (position, failure) in &self.failures {
                packed.push(*position);
                put_varint(&mut packed, failure.code().into());
            }
            packed.push(self.is_overdue.into());
            put_varint(&mut packed, self.blocked.into());
            if self.removed != 0 || !self.failed_at.is_empty() {
                put_varint(&mut packed, self.removed.into());
            }
            for at in self.failed_at.values() {
                put_varint(&mut packed, now.since(*at).as_secs());
            }
            for edit in self.edits.iter().filter(|_| self.removed != 0) {
                put_varint(&mut packed, edit.old);
                put_varint(&mut packed, edit.new);
            }
        }
        RowEntry::new(Topic::Deliveries, packed)
    }

    /// Reads the entry from a row. `None` if it is absent or malformed.
    pub fn of(row: &Row, now: Time) -> Option<Self> {
        let (packed, age) = row.entry(Topic::Deliveries, now)?;
        let mut reader = Reader(packed);
        let failure = DeliveryFailure::of_code(reader.varint().ok()?.try_into().ok()?);
        let waiting = reader.varint().ok()?.try_into().ok()?;
        let count = reader.varint().unwrap_or(0);
        let ids: Vec<_> = (0..count).map_while(|_| reader.varint().ok()).collect();
        let incidents = ids.into_iter().take(SENT_ALERTS_MAX).map(Id).collect();
        let mut failures = BTreeMap::new();
        for _ in 0..reader.byte().unwrap_or(0) {
            let position = reader.byte().ok()?;
            failures.insert(
                position,
                DeliveryFailure::of_code(reader.varint().ok()?.try_into().ok()?)?,
            );
        }
        let waiting = if age < WAITING_MAX { waiting } else { 0 };
        let is_overdue = reader.byte().is_ok_and(|flag| flag != 0);
        let blocked = reader.varint().unwrap_or(0).try_into().ok()?;
        let removed = reader.varint().unwrap_or(0).try_into().ok()?;
        let ages = std::iter::from_fn(|| reader.varint().ok().map(Duration::from_secs));
        let times = ages.map(|before| now.back(age.saturating_add(before)));
        let failed_at = failures.keys().copied().zip(times).collect();
        let edits = std::iter::from_fn(|| ReceiverEdit::read(&mut reader));
        let edits = edits.take(ReceiverEdit::COUNT_MAX).collect();
        Some(Self {
            failure,
            waiting,
            incidents,
            failures,
            is_overdue,
            blocked,
            removed,
            failed_at,
            edits,
        })
    }
}
