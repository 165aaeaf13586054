//! The bots that send alerts to the same receiver: the alerts in their rows, and their order.

use canary_core::{InnerTopic, NodeName, Now, Reader, Row, SentAlert, Snapshot, Wall, stable_hash};
use canary_insight::{DeliveryEntry, Id, packed};

use super::alert::Alert;
use super::cover::{COMPONENTS_MAX, ComponentList};
use crate::types::slot::{RECEIVERS_MAX, Slot};

/// The state of the fault of an open alert, as one bot knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FaultState {
    /// It has not seen the fault, perhaps because it has just started.
    #[default]
    Unknown,
    /// It has seen the fault end.
    Over,
    /// It sees the fault, or waits for its return.
    Ongoing,
}

/// Begins the entry of a bot that lists victims. Released bots skip it as a malformed alert.
pub(crate) const LISTS_COMPONENTS: [u8; 2] = [1, 1];

/// The alerts of all receivers in the entry of a row, or those of one in a file.
#[derive(Debug, Default)]
pub(crate) struct PackedAlerts {
    pub(crate) bytes: Vec<u8>,
    /// The latest list of victims that was not empty.
    previous: ComponentList,
}

impl PackedAlerts {
    pub(crate) fn after(bytes: Vec<u8>) -> Self {
        Self { bytes, previous: ComponentList::new() }
    }

    /// Adds one alert of the receiver at a position, if the bytes then stay within a limit.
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

/// The valid alerts of one receiver in these bytes.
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
        // A few bytes can repeat a long list.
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
    /// The packed alerts of all its receivers, and when they were packed. After a total split, they
    /// are too many to unpack in every round.
    pub(crate) packed: &'a [u8],
    pub(crate) packed_at: Wall,
    /// The alerts in the list that all releases publish. It has only ids and times.
    pub(crate) legacy_list: Vec<SentAlert>,
    pub(crate) delivery: DeliveryEntry,
    generation: Generation,
}

/// How the release of a peer alerts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Generation {
    /// Up to 0.2: one alert for each incident, and no ledger.
    PerIncident,
    /// 0.3: a ledger, which lists no components.
    WithLedger,
    /// It notifies about every host and check that is down.
    Current,
}

impl<'a> Peer<'a> {
    fn read(name: &'a NodeName, row: &'a Row, slot: Slot, now: Now) -> Option<Self> {
        let mut legacy_list = row.sent_alerts().filter(|list| list.receiver == slot.group)?.alerts;
        legacy_list.retain(|listed| slot.key(Id(listed.incident)) == Id(listed.incident));
        let entry = InnerTopic::Alerts.read(row, now.time);
        let (packed, age) = entry.unwrap_or_default();
        let generation = match entry {
            None => Generation::PerIncident,
            Some(_) if packed.starts_with(&LISTS_COMPONENTS) => Generation::Current,
            Some(_) => Generation::WithLedger,
        };
        Some(Self {
            name,
            packed,
            packed_at: now.wall.back(age),
            legacy_list,
            delivery: DeliveryEntry::of(row, now.time).unwrap_or_default(),
            generation,
        })
    }
}

/// The reports of the other bots about their attempts to reach the receiver.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PeerAttempts {
    /// Whether one is about to send, or waits for an answer.
    pub(crate) is_sending: bool,
    pub(crate) is_sending_before_me: bool,
    pub(crate) cannot_connect: bool,
}

/// This bot, and the others that have the same receiver.
pub(crate) struct Peers<'a> {
    me: &'a NodeName,
    slot: Slot,
    /// Whether this bot has published that it cannot send to the receiver.
    is_blocked: bool,
    pub(crate) others: Vec<Peer<'a>>,
    /// Whether one of them is of a release that sends one alert for each incident.
    pub(crate) has_per_incident_peer: bool,
}

impl<'a> Peers<'a> {
    /// The `hidden` nodes, which are sorted, are left out. Their rows do not arrive.
    pub(crate) fn read(snapshot: &'a Snapshot, hidden: &[NodeName], slot: Slot, now: Now) -> Self {
        let mut others = Vec::new();
        for member in snapshot.present().filter(|of| hidden.binary_search(&of.record.name).is_err())
        {
            let row = member.row.as_deref();
            others.extend(row.and_then(|row| Peer::read(&member.record.name, row, slot, now)));
        }
        let has_per_incident_peer =
            others.iter().any(|peer| peer.generation == Generation::PerIncident);
        let own = snapshot.own_row.as_ref().and_then(|row| DeliveryEntry::of(row, now.time));
        let is_blocked = own.is_some_and(|own| own.is_blocked(slot.position));
        Self { me: &snapshot.me.name, slot, is_blocked, others, has_per_incident_peer }
    }

    /// Whether no node with this receiver runs release 0.3 or earlier. Such a bot ends an alert only
    /// by its id and by the labels of its subject. A dead one may return, and do that.
    pub(crate) fn are_all_upgraded(&self, snapshot: &Snapshot) -> bool {
        let nodes = snapshot.nodes().filter(|node| node.expected || node.status.is_present());
        let mut rows = nodes.filter_map(|node| node.row.as_deref());
        rows.all(|row| {
            let entry = InnerTopic::Alerts.read(row, snapshot.now.time);
            entry.is_some_and(|(bytes, _)| bytes.starts_with(&LISTS_COMPONENTS))
                || row.sent_alerts().is_none_or(|list| list.receiver != self.slot.group)
        })
    }

    pub(crate) fn attempts(&self) -> PeerAttempts {
        let mut attempts = PeerAttempts::default();
        for Peer { name, delivery, .. } in &self.others {
            let is_sending = delivery.waiting >> self.slot.position & 1 == 1;
            attempts.is_sending |= is_sending;
            attempts.is_sending_before_me |= is_sending && self.is_before_me(name, Id(0));
            attempts.cannot_connect |= !delivery.connects();
        }
        attempts
    }

    /// How many of the others come before this bot for one alert. The `components` of its fault, which
    /// are sorted, come last: they may not be able to publish what they have sent.
    pub(crate) fn rank(&self, alert: Id, components: &[NodeName]) -> usize {
        self.count_before(self.others.iter(), alert, components, &[])
    }

    /// The same without the bots that cannot send to the receiver, unless this one cannot either. The
    /// `returned` ones, which are sorted, were lost while the fault began.
    pub(crate) fn rank_among_connected(
        &self,
        alert: Id,
        components: &[NodeName],
        returned: &[&NodeName],
    ) -> usize {
        let connected = self
            .others
            .iter()
            .filter(|peer| self.is_blocked || !peer.delivery.is_blocked(self.slot.position));
        self.count_before(connected, alert, components, returned)
    }

    fn count_before<'p>(
        &self,
        peers: impl Iterator<Item = &'p Peer<'p>>,
        alert: Id,
        components: &[NodeName],
        returned: &[&NodeName],
    ) -> usize {
        let own = self.priority(self.me, alert, components);
        let before = peers.filter(|peer| self.priority(peer.name, alert, components) > own);
        // Bots that list no victims or have just returned may all lack a message, so together they get
        // one turn.
        let (counted, others): (Vec<_>, Vec<_>) = before.partition(|peer| {
            peer.generation != Generation::WithLedger && returned.binary_search(&peer.name).is_err()
        });
        counted.len() + others.len().min(1)
    }

    pub(crate) fn is_before_me(&self, peer: &NodeName, alert: Id) -> bool {
        self.priority(peer, alert, &[]) > self.priority(self.me, alert, &[])
    }

    /// All alerts have the same order, so two bots that give one fault different ids do not both
    /// send. Released bots order by the id.
    fn priority<'n>(
        &self,
        name: &'n NodeName,
        alert: Id,
        components: &[NodeName],
    ) -> (bool, u64, &'n NodeName) {
        let id = if self.has_per_incident_peer {
            alert.0 & !self.slot.ignored_bits
        } else {
            self.slot.group
        };
        let hash = stable_hash(name.as_str().bytes().chain([0xff]).chain(id.to_le_bytes()));
        (self.has_per_incident_peer || components.binary_search(name).is_err(), hash, name)
    }
}
