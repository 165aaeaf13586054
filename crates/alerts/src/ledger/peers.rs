//! The bots that notify the same receiver: the alerts in their rows, and the order of their turns.

use canary_core::{
    NodeName, Now, Reader, Row, SentAlert, SentAlerts, Snapshot, Topic, Wall, stable_hash,
};
use canary_insight::rollout::is_last_release;
use canary_insight::{DeliveryEntry, Id, packed};

use super::alert::Alert;
use super::cover::{COMPONENTS_MAX, ComponentList};
use super::receiver_list::position_in;
use crate::types::slot::{RECEIVERS_MAX, Slot};

/// What one bot knows about the fault behind an open alert.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FaultState {
    /// The bot hasn't seen the fault, perhaps because it has just started.
    #[default]
    Unknown,
    /// The bot has seen the fault end.
    Over,
    /// The bot sees the fault, or is waiting to see if it comes back.
    Ongoing,
}

/// Starts every row entry, as in 0.6.0. It's too short for an alert, so readers skip it.
pub(crate) const LISTS_COMPONENTS: [u8; 2] = [1, 1];

/// The alerts of all receivers in a row entry, or of one receiver in a file.
#[derive(Debug, Default)]
pub(crate) struct PackedAlerts {
    pub(crate) bytes: Vec<u8>,
    /// The latest component list that wasn't empty.
    previous: ComponentList,
}

impl PackedAlerts {
    pub(crate) fn after(bytes: Vec<u8>) -> Self {
        Self { bytes, previous: ComponentList::new() }
    }

    /// Adds an alert for the receiver at `position`, unless the bytes would then exceed `max`.
    pub(crate) fn add(
        &mut self,
        position: u8,
        state: FaultState,
        alert: &Alert,
        now: Now,
        max: usize,
    ) -> bool {
        let mut bytes = vec![position, state as u8];
        alert.pack(&mut bytes, &self.previous, now.wall);
        let length = self.bytes.len();
        packed::put_bytes(&mut self.bytes, &bytes);
        if self.bytes.len() > max {
            self.bytes.truncate(length);
            return false;
        }
        if alert.summary.is_some() && !alert.cover.components.is_empty() {
            self.previous.clone_from(&alert.cover.components);
        }
        true
    }
}

/// The valid alerts in `bytes` for the receiver at `position`.
pub(crate) fn read_alerts(bytes: &[u8], position: u8, packed_at: Wall) -> Vec<(FaultState, Alert)> {
    let mut reader = Reader(bytes);
    let mut alerts = Vec::new();
    let mut previous = ComponentList::new();
    let mut components = 0;
    while let Some(bytes) = packed::read_bytes(&mut reader) {
        let [receiver, state, alert @ ..] = bytes else { continue };
        let Some(alert) = Alert::read(&mut Reader(alert), &previous, packed_at) else { continue };
        if !alert.cover.components.is_empty() {
            previous.clone_from(&alert.cover.components);
        }
        // Limit the total, because a few bytes are enough to repeat a long list.
        components += alert.cover.components.len();
        if components > COMPONENTS_MAX * RECEIVERS_MAX {
            break;
        }
        if *receiver == position {
            let state = [FaultState::Over, FaultState::Ongoing]
                .into_iter()
                .find(|known| *known as u8 == *state);
            alerts.push((state.unwrap_or_default(), alert));
        }
    }
    alerts
}

/// Another bot that has the same receiver.
pub(crate) struct Peer<'a> {
    pub(crate) name: &'a NodeName,
    /// See [`Slot::group`].
    group: u64,
    /// The receiver's position in the peer's list.
    pub(crate) position: u8,
    /// The packed alerts of all the peer's receivers, and when they were packed. After a total
    /// split, there are too many to unpack in every round.
    pub(crate) packed: &'a [u8],
    pub(crate) packed_at: Wall,
    /// The short list, which has only ids, times and two flags. Empty if the peer has other
    /// receivers too, or fewer, because its ids then have other bits replaced.
    pub(crate) legacy_list: Vec<SentAlert>,
    pub(crate) delivery: DeliveryEntry,
    pub(crate) is_last_release: bool,
}

impl<'a> Peer<'a> {
    fn read(name: &'a NodeName, row: &'a Row, slot: Slot, now: Now) -> Option<Self> {
        let SentAlerts { receiver: group, alerts: mut legacy_list } = row.sent_alerts()?;
        let has_same_list = group == slot.group;
        let position = if has_same_list { slot.position } else { position_in(row, slot)? };
        legacy_list.retain(|of| has_same_list && slot.key(Id(of.incident)) == Id(of.incident));
        let delivery = DeliveryEntry::of(row, now.time).unwrap_or_default();
        // A bot that has removed the receiver takes no turns with those that still notify it.
        if delivery.is_removed(position) && !slot.is_removed {
            return None;
        }
        let (packed, age) = row.entry(Topic::Alerts, now.time).unwrap_or_default();
        Some(Self {
            name,
            group,
            position,
            packed,
            packed_at: now.wall.back(age),
            legacy_list,
            delivery,
            is_last_release: row.frame().release().is_some_and(|of| is_last_release(of.as_str())),
        })
    }
}

/// What the other bots report about their attempts to reach the receiver.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PeerAttempts {
    /// Whether any of them is about to send, or is waiting for a response.
    pub(crate) is_sending: bool,
    pub(crate) is_sending_before_me: bool,
    pub(crate) cannot_connect: bool,
}

/// This bot, and the others that have the same receiver.
pub(crate) struct Peers<'a> {
    me: &'a NodeName,
    /// Decides the order of the turns. It's the lowest [`Slot::group`] among these bots.
    seed: u64,
    /// Whether this bot has published that it can't send to the receiver.
    is_blocked: bool,
    pub(crate) others: Vec<Peer<'a>>,
}

impl<'a> Peers<'a> {
    /// Leaves out the `hidden` nodes, because their rows don't arrive. `hidden` must be sorted.
    pub(crate) fn read(snapshot: &'a Snapshot, hidden: &[NodeName], slot: Slot, now: Now) -> Self {
        let mut others = Vec::new();
        for member in snapshot.present().filter(|of| hidden.binary_search(&of.record.name).is_err())
        {
            let row = member.row.as_deref();
            others.extend(row.and_then(|row| Peer::read(&member.record.name, row, slot, now)));
        }
        let own = snapshot.own_row.as_ref().and_then(|row| DeliveryEntry::of(row, now.time));
        let is_blocked = own.is_some_and(|own| own.is_blocked(slot.position));
        let seed = others.iter().map(|peer| peer.group).fold(slot.group, u64::min);
        Self { me: &snapshot.me.name, seed, is_blocked, others }
    }

    /// Whether any other bot still has the receiver in its settings.
    pub(crate) fn is_configured_elsewhere(&self) -> bool {
        self.others.iter().any(|peer| !peer.delivery.is_removed(peer.position))
    }

    pub(crate) fn attempts(&self) -> PeerAttempts {
        let mut attempts = PeerAttempts::default();
        for Peer { name, position, delivery, .. } in &self.others {
            let is_sending = delivery.waiting >> position & 1 == 1;
            attempts.is_sending |= is_sending;
            attempts.is_sending_before_me |= is_sending && self.is_before_me(name);
            attempts.cannot_connect |= !delivery.connects();
        }
        attempts
    }

    /// How many other bots come before this one. The affected hosts (`affected_hosts`, sorted) come
    /// last, because they may be unable to publish what they've sent.
    pub(crate) fn rank(&self, affected_hosts: &[NodeName]) -> usize {
        self.count_before(self.others.iter(), affected_hosts, &[])
    }

    /// Like [`Self::rank`], but skips the bots that can't send to the receiver, unless this one
    /// can't either. `returned` lists the bots that were lost when the fault started, sorted.
    pub(crate) fn rank_among_connected(
        &self,
        affected_hosts: &[NodeName],
        returned: &[&NodeName],
    ) -> usize {
        let connected = self
            .others
            .iter()
            .filter(|peer| self.is_blocked || !peer.delivery.is_blocked(peer.position));
        self.count_before(connected, affected_hosts, returned)
    }

    fn count_before<'p>(
        &self,
        peers: impl Iterator<Item = &'p Peer<'p>>,
        affected_hosts: &[NodeName],
        returned: &[&NodeName],
    ) -> usize {
        let own = self.priority(self.me, affected_hosts);
        let before = peers.filter(|peer| self.priority(peer.name, affected_hosts) > own);
        // Bots that have just returned may all miss that a notification is due, so they share a
        // single turn.
        let (counted, others): (Vec<_>, Vec<_>) =
            before.partition(|peer| returned.binary_search(&peer.name).is_err());
        counted.len() + others.len().min(1)
    }

    pub(crate) fn is_before_me(&self, peer: &NodeName) -> bool {
        self.priority(peer, &[]) > self.priority(self.me, &[])
    }

    /// The order is the same for all alerts, so two bots that give one fault different ids don't
    /// both send.
    fn priority<'n>(
        &self,
        name: &'n NodeName,
        affected_hosts: &[NodeName],
    ) -> (bool, u64, &'n NodeName) {
        let hash = stable_hash(name.as_str().bytes().chain([0xff]).chain(self.seed.to_le_bytes()));
        (affected_hosts.binary_search(name).is_err(), hash, name)
    }
}
