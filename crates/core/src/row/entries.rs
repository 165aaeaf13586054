//! Data that other parts of a bot publish in its row. The core passes it on without reading it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Frame, Row};
use crate::limits::{ENTRY_BYTES_MAX, SILENCES_BYTES_MAX};
use crate::row::cell::{Reader, put_varint};
use crate::row::section::kind;
use crate::util::time::Time;

/// The subject of an entry. A row has at most one entry of each. The order determines the numbers on
/// the wire, so add new topics at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u32)]
pub enum Topic {
    /// Planned maintenance.
    Silences = kind::TOPICS,
    /// The nodes of the Kubernetes cluster.
    Cluster,
    /// The stalls of held connections.
    Pulse,
    /// Notes about the results of checks.
    Checks,
    /// The lifetime of the own certificate.
    Certificate,
    /// Digests of the settings.
    Settings,
    /// The state of the deliveries of alerts.
    Deliveries,
    /// The source leaves for a restart or a reboot. This entry travels with its goodbye.
    Returning,
    /// The nodes that are expected back.
    Restarts,
    /// The addresses of the host.
    Addresses,
    /// The packets that ping checks have lost.
    PingLoss,
    /// The additional networks in which the source takes part.
    Networks,
    /// The source takes part in a large mesh that may be calm. The core reads this entry itself.
    Calm,
    /// The record of the alerts that people were told.
    Alerts,
    /// The open incidents that the source has found.
    Incidents,
    /// The baseline loss of the paths on which the source sends beats.
    BaselineLoss,
    /// The address from which peers get the connections of a source behind NAT.
    Nat,
    /// The flows that the source measures to find a lossy link.
    Flows,
    /// The latest measurements of the paths to services.
    CheckPaths,
    /// The messages that receivers of alerts have accepted, or never got.
    Messages,
    /// The latest call of the source to the URL of the watchdog.
    Watchdog,
    /// The rest of [`Self::CheckPaths`].
    CheckDetails,
    /// The mesh ID that the source puts into the keys of its pages.
    MeshId,
    /// The Kubernetes ConfigMap in which the source can store alerts and silences.
    StateStore,
    /// The receivers of the source, for bots that have a different list.
    Receivers,
    /// The revision of the mesh file that the source runs.
    Revision,
    /// The latest edits of checks.
    CheckEdits,
}

impl Topic {
    fn bytes_max(self) -> usize {
        if self == Self::Silences { SILENCES_BYTES_MAX } else { ENTRY_BYTES_MAX }
    }
}

/// The packed data of one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowEntry {
    kind: u32,
    packed: Box<[u8]>,
}

impl RowEntry {
    /// `None` if the data is too long for the topic. Empty data removes the topic.
    pub fn new(topic: Topic, packed: Vec<u8>) -> Option<Self> {
        let kind = topic as u32;
        (packed.len() <= topic.bytes_max()).then(|| Self { kind, packed: packed.into() })
    }
}

/// The entry of [`Topic::Calm`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct CalmEntry {
    pub(crate) has_fixed_rate: bool,
    /// The longer pair interval, while rows that were measured with it may still be in use.
    /// Otherwise zero.
    pub(crate) interval: Duration,
}

impl CalmEntry {
    /// `None` removes the entry.
    pub(crate) fn pack(entry: Option<Self>) -> RowEntry {
        let bytes = |entry: Self| vec![entry.has_fixed_rate.into(), entry.interval.as_secs() as u8];
        RowEntry { kind: Topic::Calm as u32, packed: entry.map(bytes).unwrap_or_default().into() }
    }
}

/// The entries of this bot, each with the time at which it was given.
#[derive(Debug, Default)]
pub(crate) struct Entries(BTreeMap<u32, (Time, Box<[u8]>)>);

impl Entries {
    pub(crate) fn has(&self, topic: Topic) -> bool {
        self.0.contains_key(&(topic as u32))
    }

    pub(crate) fn replace(&mut self, RowEntry { kind, packed }: RowEntry, now: Time) {
        self.0.insert(kind, (now, packed));
        self.0.retain(|_, (_, packed)| !packed.is_empty());
    }
}

impl Frame {
    /// Adds entries. The frame is published at `now`.
    pub(crate) fn with_entries(self, entries: &Entries, now: Time) -> Self {
        entries.0.iter().fold(self, |frame, (kind, (given_at, packed))| {
            let mut dated = Vec::new();
            put_varint(&mut dated, now.since(*given_at).as_millis() as u64);
            dated.extend(packed);
            frame.and(Some((*kind, dated.into())))
        })
    }

    /// Adds an entry that was given just now.
    #[must_use]
    pub fn with_entry(self, entry: RowEntry) -> Self {
        let mut entries = Entries::default();
        entries.replace(entry, Time::ZERO);
        self.with_entries(&entries, Time::ZERO)
    }
}

impl Row {
    /// `None` if the source does not take part in a calm mesh.
    pub(crate) fn calm_entry(&self) -> Option<CalmEntry> {
        let (packed, _) = self.entry(Topic::Calm, Time::ZERO)?;
        let [flags, seconds, ..] = *packed else { return None };
        let interval = Duration::from_secs(seconds.into());
        Some(CalmEntry { has_fixed_rate: flags & 1 == 1, interval })
    }

    /// The data of a topic, and how long before `now` its source gave it. This age does not depend
    /// on wall clocks.
    pub fn entry(&self, topic: Topic, now: Time) -> Option<(&[u8], Duration)> {
        let mut reader = Reader(self.frame.carried.get(topic as u32)?);
        let age = Duration::from_millis(reader.varint().ok()?);
        (reader.0.len() <= topic.bytes_max()).then(|| (reader.0, age + self.frame_age(now)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_keep_their_numbers_on_the_wire() {
        let topics = [Topic::Silences, Topic::Calm, Topic::Alerts, Topic::CheckDetails];
        assert_eq!(topics.map(|topic| topic as u32), [512, 524, 525, 533]);
    }
}
