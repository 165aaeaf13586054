//! One alert as every bot records it: its impact, its subject and its latest notification.

use std::collections::BTreeSet;

use canary_core::{Reader, Wall, put_varint};
use canary_insight::clock::apart;
use canary_insight::{Culprit, Id, IncidentState, Kind, Severity, packed};

use super::cover::{ComponentList, Cover};
use super::label_sets::PartialLabelSets;
use super::labels::AlertLabels;
use super::scope::Scope;
use crate::types::limits::PEER_TIME_ERROR;

/// The most names that a row holds for each group in a culprit.
const NAMES_MAX: usize = 12;
/// Each side of a partition may raise its own warning. More sides than this rarely reach a pager.
const RAISES_MAX: usize = 8;
/// Likewise, each side may have its own mesh ID.
const KEY_PREFIXES_MAX: usize = 4;
/// Fits a mesh name and a mesh ID. PagerDuty refuses a whole key above 255 bytes.
const KEY_PREFIX_BYTES_MAX: usize = 128;
/// The version of an alert that only an earlier form of the receiver has accepted. It's lower than
/// that of any notification, so the record of whichever bot sends it again wins.
const INHERITED: u64 = 1;

/// An alert that a receiver has been notified of. Its times use this bot's clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Alert {
    /// The id of the alert's first incident. It never changes.
    pub(crate) id: Id,
    /// Orders the alert's notifications. It's the time of the latest one in milliseconds, unless
    /// the previous version was already higher.
    pub(crate) version: u64,
    /// When the latest notification was sent.
    pub(crate) sent_at: Wall,
    /// False once the alert has resolved.
    pub(crate) is_open: bool,
    /// `None` if only a legacy list or a 0.2 file has the alert, and no bot has seen its incident since.
    pub(crate) severity: Option<Severity>,
    /// When the fault started.
    pub(crate) since: Wall,
    /// The latest time at which the fault is known to have been going on.
    pub(crate) until: Wall,
    /// Whether all connections failed at first.
    pub(crate) is_outage: bool,
    pub(crate) scope: Scope,
    /// `None` if only a legacy list or a 0.2 file has the alert, and no bot has seen its incident since.
    pub(crate) summary: Option<Summary>,
    pub(crate) cover: Cover,
    /// The versions at which the alert became critical. PagerDuty has an extra key for each.
    pub(crate) raises: BTreeSet<u64>,
    /// See [`Notification::key_prefixes`](crate::Notification::key_prefixes).
    pub(crate) key_prefixes: BTreeSet<String>,
}

/// Lets a bot resolve an alert whose incident it hasn't seen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    pub(crate) kind: Kind,
    pub(crate) culprit: Culprit,
    /// In the past tense.
    pub(crate) headline: String,
    pub(crate) labels: AlertLabels,
}

impl Alert {
    /// An open alert about which nothing is known but its id.
    pub(crate) fn new(id: Id, sent_at: Wall) -> Self {
        Self {
            id,
            version: sent_at.unix_millis(),
            sent_at,
            is_open: true,
            severity: None,
            since: sent_at,
            until: sent_at,
            is_outage: false,
            scope: Scope::default(),
            summary: None,
            cover: Cover::default(),
            raises: BTreeSet::new(),
            key_prefixes: BTreeSet::new(),
        }
    }

    /// The copy for the new form of an edited receiver.
    pub(crate) fn for_successor(&self) -> Self {
        Self { version: INHERITED, ..self.clone() }
    }

    /// Whether the receiver has been edited since it got this alert, and so may not have it.
    pub(crate) fn is_inherited(&self) -> bool {
        self.version == INHERITED && self.is_open
    }

    /// Records another notification.
    pub(crate) fn advance(&mut self, is_open: bool, sent_at: Wall) {
        self.version = sent_at.unix_millis().max(self.version.saturating_add(1));
        self.sent_at = sent_at;
        self.is_open = is_open;
        if !is_open {
            self.cover = Cover::default();
            self.raises.clear();
            self.key_prefixes.clear();
        }
    }

    pub(crate) fn add_raises(&mut self, raises: &BTreeSet<u64>) {
        self.raises = self.raises.union(raises).take(RAISES_MAX).copied().collect();
    }

    pub(crate) fn add_key_prefixes(&mut self, prefixes: &BTreeSet<String>) {
        let all = self.key_prefixes.union(prefixes);
        self.key_prefixes = all.take(KEY_PREFIXES_MAX).cloned().collect();
    }

    /// Whether this copy records the same notification as `other`, or a later one.
    pub(crate) fn supersedes(&self, other: &Self) -> bool {
        if self.version == other.version {
            return other.is_open || !self.is_open;
        }
        self.version > other.version
    }

    /// Whether both copies are open and about one fault. Each side of a partition may have sent one.
    pub(crate) fn has_fault_of(&self, other: &Self) -> bool {
        self.is_open && other.is_open && apart(self.since, other.since) <= PEER_TIME_ERROR
    }

    /// A stand-in for the alert's incidents.
    pub(crate) fn incident(&self) -> IncidentState {
        let mut incident = IncidentState::unknown(self.id, self.since);
        incident.network.clone_from(&self.scope.network);
        if let Some(summary) = &self.summary {
            incident.kind = summary.kind;
            incident.culprit = summary.culprit.clone();
        }
        incident
    }

    /// Later releases may append fields. `previous` is the component list that was packed last.
    pub(crate) fn pack(&self, out: &mut Vec<u8>, previous: &ComponentList, now: Wall) {
        put_varint(out, self.id.0);
        put_varint(out, self.version);
        for time in [self.sent_at, self.since, self.until] {
            packed::put_age(out, time, now);
        }
        out.extend([self.is_open, self.is_outage].map(u8::from));
        self.scope.pack(out);
        let Some(summary) = &self.summary else { return };
        packed::put_severity(out, self.severity.unwrap_or(Severity::Warning));
        summary.pack(out);
        self.cover.pack(out, previous, now);
        out.extend([self.severity.is_none().into(), self.raises.len() as u8]);
        for version in &self.raises {
            put_varint(out, *version);
        }
        self.cover.label_sets.pack(out);
        out.push(self.key_prefixes.len() as u8);
        for prefix in &self.key_prefixes {
            packed::put_text(out, prefix);
        }
        self.cover.label_sets.pack_of_checks(out);
    }

    /// Reads an alert that was packed at `packed_at`. Returns `None` if it's malformed.
    pub(crate) fn read(
        reader: &mut Reader<'_>,
        previous: &ComponentList,
        packed_at: Wall,
    ) -> Option<Self> {
        let mut alert = Self {
            id: Id(reader.varint().ok()?),
            // A higher version would leave no room for the next notification.
            version: reader.varint().ok().filter(|version| *version < u64::MAX / 2)?,
            sent_at: packed::read_age(reader, packed_at)?,
            since: packed::read_age(reader, packed_at)?,
            until: packed::read_age(reader, packed_at)?,
            is_open: packed::read_flag(reader)?,
            is_outage: packed::read_flag(reader)?,
            scope: Scope::read(reader)?,
            severity: packed::read_severity(reader),
            summary: Summary::read(reader),
            cover: Cover::read(reader, previous, packed_at).unwrap_or_default(),
            raises: BTreeSet::new(),
            key_prefixes: BTreeSet::new(),
        };
        let lacks_severity = packed::read_flag(reader).unwrap_or_default();
        alert.severity.take_if(|_| lacks_severity);
        let raises = 0..reader.byte().unwrap_or_default();
        alert.add_raises(&raises.map_while(|_| reader.varint().ok()).collect());
        let label_sets = PartialLabelSets::read(reader).unwrap_or_default();
        let prefixes = 0..reader.byte().unwrap_or_default();
        let prefixes = prefixes.map_while(|_| packed::read_text(reader));
        let prefixes = prefixes.filter(|prefix| prefix.len() <= KEY_PREFIX_BYTES_MAX);
        alert.add_key_prefixes(&prefixes.map(str::to_owned).collect());
        alert.cover.label_sets = label_sets.complete(reader);
        Some(alert)
    }
}

impl Summary {
    fn pack(&self, out: &mut Vec<u8>) {
        packed::put_kind(out, self.kind);
        packed::put_culprit(out, &self.culprit, NAMES_MAX);
        packed::put_text(out, &self.headline);
        self.labels.pack(out);
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            kind: packed::read_kind(reader)?,
            culprit: packed::read_culprit(reader)?,
            headline: packed::read_text(reader)?.to_owned(),
            labels: AlertLabels::read(reader)?,
        })
    }
}
