//! Records the alerts that one receiver has been notified of.
//!
//! Every bot has a copy, which it merges with its file and with the other bots' rows. For each
//! alert, the latest notification wins.

pub(crate) mod alert;
#[cfg(test)]
mod convergence;
pub(crate) mod cover;
pub(crate) mod label_sets;
pub(crate) mod labels;
pub(crate) mod peers;
pub(crate) mod receiver_list;
pub(crate) mod scope;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::time::Duration;

use canary_core::limits::SENT_ALERTS_MAX;
use canary_core::{NodeName, Now, SentAlert, SentAlerts, Time, Wall};
use canary_insight::clock::wall;
use canary_insight::{Id, Severity};

use self::alert::Alert;
use self::cover::Cover;
use self::peers::{FaultState, Peer, Peers, read_alerts};
use crate::types::limits::{ALERTS_MAX, KEEPERS, PEER_TIME_ERROR, TURNS_MAX};
use crate::types::slot::Slot;

/// Two copies of an alert whose times differ by less than this are about one notification.
const SAME_SENDING_WITHIN: Duration = Duration::from_secs(3);
/// How long a resolution stays in the rows. After that, it's only published if a bot has missed it.
const RESOLUTION_PUBLISHED: Duration = Duration::from_secs(3600);
/// How long a resolution is kept for such a bot. By default, a node that's off for longer is forgotten.
const RESOLUTION_KEPT: Duration = Duration::from_secs(7 * 24 * 3600);
/// How long a bot waits for each bot ahead of it to publish an alert that's in no row.
const PUBLISH_TURN: Duration = Duration::from_secs(2);

/// An alert, and who publishes it.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) alert: Alert,
    /// The state of the fault as this bot sees it.
    pub(crate) state: FaultState,
    /// The strongest state in the other bots' rows.
    pub(crate) state_of_others: FaultState,
    /// Whether this bot sent the latest notification.
    pub(crate) is_mine: bool,
    /// Whether this bot's evidence of the fault comes from results that no other bot has yet.
    pub(crate) is_witness: bool,
    is_published: bool,
    /// Since when this bot has known something that no row says.
    lacking_since: Option<Time>,
    /// How many components the alert listed and covered in the previous round.
    component_counts: (usize, usize),
    copies: RowCopies,
}

/// The copies of one alert in the other bots' rows.
#[derive(Clone, Copy, Debug, Default)]
struct RowCopies {
    has_older: bool,
    equal: EqualCopy,
}

/// Which other bots already publish everything that this bot would.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum EqualCopy {
    #[default]
    None,
    AfterMe,
    BeforeMe,
}

/// The alerts in another bot's row. They're only unpacked and merged when they change.
#[derive(Debug, Default)]
struct MergedRow {
    digest: u64,
    copies: Vec<CopySummary>,
}

/// Everything that a bot needs to remember about a copy of an alert after merging it.
#[derive(Clone, Copy, Debug)]
struct CopySummary {
    id: Id,
    version: u64,
    is_open: bool,
    state: FaultState,
    /// `None` if the copy lists no components. A row may be out of room for them.
    components_digest: Option<u64>,
    /// `None` if the copy has no key prefixes.
    keys_digest: Option<u64>,
}

impl CopySummary {
    fn new(state: FaultState, copy: &Alert) -> Self {
        let Alert { id, version, is_open, ref cover, ref key_prefixes, .. } = *copy;
        let is_listing = cover.is_complete || !cover.components.is_empty();
        Self {
            id,
            version,
            is_open,
            state,
            components_digest: is_listing.then(|| components_digest(cover)),
            keys_digest: (!key_prefixes.is_empty()).then(|| digest(key_prefixes)),
        }
    }
}

fn components_digest(cover: &Cover) -> u64 {
    digest(&(&cover.components, &cover.label_sets))
}

fn digest(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[derive(Debug)]
pub(crate) struct Ledger {
    slot: Slot,
    /// Keyed by [`Slot::key`].
    pub(crate) entries: BTreeMap<Id, Entry>,
    rows: BTreeMap<NodeName, MergedRow>,
}

impl Ledger {
    pub(crate) fn new(slot: Slot) -> Self {
        Self { slot, entries: BTreeMap::new(), rows: BTreeMap::new() }
    }

    /// Follows the receiver to its place in another list, which changes the keys.
    pub(crate) fn move_to(&mut self, slot: Slot) {
        self.slot = slot;
        self.rows.clear();
        for entry in std::mem::take(&mut self.entries).into_values() {
            self.entries.insert(slot.key(entry.alert.id), entry);
        }
    }

    pub(crate) fn alert(&self, id: Id) -> Option<&Alert> {
        Some(&self.entries.get(&self.slot.key(id))?.alert)
    }

    pub(crate) fn alerts(&self) -> impl Iterator<Item = &Alert> {
        self.entries.values().map(|entry| &entry.alert)
    }

    /// Records a notification that this bot has sent.
    pub(crate) fn record(&mut self, alert: Alert) {
        let key = self.slot.key(alert.id);
        self.merge(alert);
        if let Some(entry) = self.entries.get_mut(&key) {
            entry.is_mine = true;
            entry.is_published = true;
            entry.state =
                if entry.alert.is_open { FaultState::Ongoing } else { FaultState::Unknown };
        }
    }

    /// Adopts a copy of an alert, unless the ledger has a newer one.
    pub(crate) fn merge(&mut self, mut copy: Alert) {
        let key = self.slot.key(copy.id);
        let Some(Entry { alert, is_mine, .. }) = self.entries.get_mut(&key) else {
            return self.insert(key, copy);
        };
        let is_same_state = copy.is_open == alert.is_open;
        if copy.is_open && alert.is_open {
            alert.add_raises(&copy.raises);
            copy.raises.clone_from(&alert.raises);
            alert.add_key_prefixes(&copy.key_prefixes);
            copy.key_prefixes.clone_from(&alert.key_prefixes);
        }
        if copy.version == alert.version && is_same_state && alert.summary.is_some() {
            // Two bots can give their notifications the same version, for example in a partition.
            if copy.severity > alert.severity && copy.summary.is_some() {
                alert.severity = copy.severity;
                alert.summary = copy.summary;
            }
            alert.scope.add(&copy.scope);
            alert.until = alert.until.max(copy.until);
            alert.cover.merge(&copy.cover);
            return;
        }
        if !copy.supersedes(alert) {
            if alert.has_fault_of(&copy) {
                alert.cover.extend(&copy.cover);
            }
            return;
        }
        *is_mine &= copy.version == alert.version;
        if copy.summary.is_none() && alert.summary.is_some() && alert.is_open {
            alert.advance(copy.is_open, copy.sent_at);
            alert.version = copy.version;
            alert.severity = alert.severity.max(copy.severity);
            // The legacy list has no components, so the sender may have named more.
            alert.cover.is_complete = false;
            return;
        }
        if copy.has_fault_of(alert) {
            copy.cover.extend(&alert.cover);
        }
        *alert = copy;
    }

    /// If the ledger is full, forgets the oldest alert, preferring resolved ones.
    fn insert(&mut self, key: Id, alert: Alert) {
        let entry = Entry {
            alert,
            state: FaultState::Unknown,
            state_of_others: FaultState::Unknown,
            is_mine: false,
            is_witness: false,
            is_published: false,
            lacking_since: None,
            component_counts: (0, 0),
            copies: RowCopies::default(),
        };
        self.entries.insert(key, entry);
        if self.entries.len() > ALERTS_MAX {
            let oldest = self.alerts().min_by_key(|alert| (alert.is_open, alert.sent_at));
            self.entries.remove(&oldest.map_or(key, |alert| self.slot.key(alert.id)));
        }
    }

    /// Merges the other bots' rows.
    pub(crate) fn read(&mut self, peers: &Peers<'_>, now: Now) {
        self.entries
            .retain(|_, of| of.alert.is_open || now.wall.since(of.alert.sent_at) < RESOLUTION_KEPT);
        for entry in self.entries.values_mut() {
            entry.copies = RowCopies::default();
            entry.state_of_others = FaultState::Unknown;
            // The clock may have been set back.
            entry.alert.until = entry.alert.until.min(now.wall);
            entry.alert.sent_at = entry.alert.sent_at.min(now.wall);
            entry.alert.cover.began = entry.alert.cover.began.min(now.wall);
            entry.alert.cover.listed_at = entry.alert.cover.listed_at.min(now.wall);
        }
        let mut before = std::mem::take(&mut self.rows);
        let mut copies = Vec::new();
        for peer in &peers.others {
            let row = self.merge_row(peer, before.remove(peer.name).unwrap_or_default());
            let legacy_list = self.merge_legacy_list(peer, &row, now);
            copies.extend(row.copies.iter().chain(&legacy_list).map(|copy| (peer.name, *copy)));
            if !row.copies.is_empty() {
                self.rows.insert(peer.name.clone(), row);
            }
        }
        let mut digests = BTreeMap::new();
        for (peer, copy) in copies {
            let key = self.slot.key(copy.id);
            let Some(entry) = self.entries.get_mut(&key) else { continue };
            let own = *digests.entry(key).or_insert_with(|| components_digest(&entry.alert.cover));
            entry.count(copy, own, peers.is_before_me(peer));
        }
    }

    fn merge_row(&mut self, peer: &Peer<'_>, before: MergedRow) -> MergedRow {
        let digest = digest(&(peer.position, peer.packed));
        if digest == before.digest {
            return before;
        }
        let mut copies = Vec::new();
        for (state, copy) in read_alerts(peer.packed, peer.position, peer.packed_at) {
            copies.push(CopySummary::new(state, &copy));
            // A 0.6.0 bot credits the new form of a receiver with what the old one got.
            if !(peer.is_last_release && self.has_only_inherited(&copy)) {
                self.merge(copy);
            }
        }
        MergedRow { digest, copies }
    }

    /// Whether a copy records a notification that went to the receiver's old form.
    fn has_only_inherited(&self, copy: &Alert) -> bool {
        let inherited = self.alert(copy.id).filter(|alert| alert.is_inherited() && copy.is_open);
        inherited.is_some_and(|alert| copy.sent_at.since(alert.sent_at) < SAME_SENDING_WITHIN)
    }

    /// Merges the alerts that a peer has only in its legacy list.
    fn merge_legacy_list(
        &mut self,
        peer: &Peer<'_>,
        row: &MergedRow,
        now: Now,
    ) -> Vec<CopySummary> {
        let mut copies = Vec::new();
        for listed in &peer.legacy_list {
            if row.copies.iter().all(|copy| self.slot.key(copy.id) != Id(listed.incident)) {
                let (state, copy) = self.read_legacy_entry(listed, now);
                copies.push(CopySummary::new(state, &copy));
                self.merge(copy);
            }
        }
        // With several receivers, an id in the legacy list lacks its lowest bits.
        for id in peer.delivery.incidents.iter().filter(|id| self.slot.key(**id) != **id) {
            self.entries.entry(self.slot.key(*id)).and_modify(|entry| entry.alert.id = *id);
        }
        copies
    }

    /// Turns an entry of the legacy list into an alert. It has no version, so its time decides instead.
    fn read_legacy_entry(&self, listed: &SentAlert, now: Now) -> (FaultState, Alert) {
        let state = if listed.is_seen { FaultState::Ongoing } else { FaultState::Unknown };
        let sent_at = wall(listed.at, now);
        let mut copy =
            Alert { is_open: listed.is_open, ..Alert::new(Id(listed.incident), sent_at) };
        let Some(known) = self.alert(copy.id) else { return (state, copy) };
        copy.id = known.id;
        let is_same_state = known.is_open == copy.is_open;
        // Each bot estimates when a notification was sent, so the times differ a little.
        let error = if is_same_state { PEER_TIME_ERROR } else { Duration::ZERO };
        if sent_at.since(known.sent_at) > error {
            copy.version = copy.version.max(known.version.saturating_add(1));
            // A second opening means that the alert was raised. A 0.2 file has no send time to compare.
            let is_raised = is_same_state && known.is_open && known.version > 0;
            copy.severity = is_raised.then_some(Severity::Critical);
        } else if is_same_state && known.sent_at.since(sent_at) <= error {
            copy = known.clone();
        } else {
            copy.version = 0;
        }
        (state, copy)
    }

    /// Decides which alerts this bot publishes. A few keepers publish them all, so that a restart
    /// loses none. Any other bot only publishes what's missing from the rows of the bots ahead of
    /// it.
    pub(crate) fn choose_published(&mut self, peers: &Peers<'_>, now: Now) {
        for entry in self.entries.values_mut() {
            let Entry { alert, copies, .. } = entry;
            let is_needed = alert.is_open
                || now.wall.since(alert.sent_at) < RESOLUTION_PUBLISHED
                || copies.has_older;
            let rank = if is_needed { peers.rank(&[]) } else { 0 };
            // Every bot sees a component recover, so let the keepers publish the change first.
            let counts = (alert.cover.components.len(), alert.cover.covered().count());
            let has_changed = std::mem::replace(&mut entry.component_counts, counts) != counts;
            let since = entry.lacking_since.filter(|_| !has_changed).unwrap_or(now.time);
            entry.lacking_since = (is_needed && copies.equal == EqualCopy::None).then_some(since);
            let turn = PUBLISH_TURN * rank.min(TURNS_MAX) as u32;
            let is_due = entry.lacking_since.is_some_and(|since| now.time.since(since) >= turn);
            let knows_best = alert.is_open && (entry.is_mine || entry.is_witness);
            let goes_on = entry.is_published && copies.equal != EqualCopy::BeforeMe || knows_best;
            entry.is_published = is_needed && (rank < KEEPERS || is_due || goes_on);
        }
    }

    /// The alerts for this bot's row, most important first.
    pub(crate) fn published(&self) -> Vec<&Entry> {
        let mut published: Vec<_> = self.entries.values().filter(|one| one.is_published).collect();
        published.sort_by_key(|entry| Reverse((entry.alert.is_open, entry.alert.sent_at)));
        published
    }
}

impl Entry {
    fn count(&mut self, copy: CopySummary, own_digest: u64, is_before_me: bool) {
        let state = copy.state;
        let is_current = copy.version == self.alert.version && copy.is_open == self.alert.is_open;
        let has_components = copy.components_digest.is_none_or(|digest| digest == own_digest);
        let has_keys = copy.keys_digest.is_none_or(|of| of == digest(&self.alert.key_prefixes));
        let has_state = state >= self.state || !copy.is_open;
        let is_equal = is_current && has_components && has_keys && has_state;
        self.copies.has_older |= !is_current;
        if is_equal {
            let equal = if is_before_me { EqualCopy::BeforeMe } else { EqualCopy::AfterMe };
            self.copies.equal = self.copies.equal.max(equal);
        }
        if copy.is_open && (is_current || state == FaultState::Ongoing) {
            self.state_of_others = self.state_of_others.max(state);
        }
    }

    /// The alert as an entry of the legacy list.
    pub(crate) fn legacy_entry(&self, slot: Slot, now: Now) -> SentAlert {
        SentAlert {
            incident: slot.key(self.alert.id).0,
            at: now.time.back(now.wall.since(self.alert.sent_at)),
            is_open: self.alert.is_open,
            is_seen: self.state == FaultState::Ongoing,
        }
    }
}

/// The parts of an alert whose changes must reach the rows and the file.
pub(crate) fn revision(alert: &Alert) -> Alert {
    let time = Wall::default();
    let cover = Cover { began: time, listed_at: time, ..alert.cover.clone() };
    Alert { sent_at: time, since: time, until: time, cover, ..alert.clone() }
}

/// Builds the legacy list. If space runs out, open alerts take priority, then the most recent.
pub(crate) fn sent_alerts(
    receiver: u64,
    legacy_list: impl Iterator<Item = SentAlert>,
) -> SentAlerts {
    let mut alerts: Vec<_> = legacy_list.collect();
    alerts.sort_by_key(|alert| Reverse((alert.is_open, alert.at)));
    alerts.truncate(SENT_ALERTS_MAX);
    alerts.sort_unstable_by_key(|alert| alert.incident);
    SentAlerts { receiver, alerts }
}
