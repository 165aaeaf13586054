//! Which nodes belong to an additional network. Each bot publishes its networks in its row of the main
//! mesh, so a node is expected even if it has never been reached on a network.

pub(crate) mod contact;
pub(crate) mod island;

use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Incarnation, Instance, MemberView, NodeName, Record, Row, RowEntry, Snapshot, Status, Target,
    Time, Topic,
};

use self::contact::Contact;
use crate::read::removals::is_removed;

/// The most additional networks of a bot.
pub const NETWORKS_MAX: usize = 4;
/// A bot that has run for so long has published its networks.
const PUBLISHED_AFTER: Duration = Duration::from_secs(6);

/// The bot of one node in one network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Participant {
    network: String,
    pub(crate) target: Target,
    incarnation: Incarnation,
    instance: Instance,
    /// Whether it lists an incident of that network that it has found itself.
    pub(crate) has_incident: bool,
    pub(crate) contact: Contact,
    /// How many of its forbidden pairs are closed or cannot be tested.
    pub(crate) closed_pairs: Option<usize>,
}

impl Participant {
    /// Whether it reaches none of its peers in that network.
    pub fn is_alone(&self) -> bool {
        self.contact.is_alone()
    }

    /// This bot. `own` is its snapshot of that network.
    pub(crate) fn new(network: &str, own: &Snapshot, contact: Contact, has_incident: bool) -> Self {
        let me = &own.me;
        let outcomes = own.own_row.as_ref().and_then(|row| row.reach()).unwrap_or_default().never;
        let closed = outcomes.iter().map(|of| (of.closed + of.ambiguous) as usize);
        Self {
            network: network.to_owned(),
            target: me.target.clone(),
            incarnation: me.incarnation,
            instance: me.instance,
            has_incident,
            contact,
            closed_pairs: Some(closed.sum()),
        }
    }

    /// Whether participants differ from those `before` in more than their counts. In a large mesh, the
    /// counts change every second after a start.
    pub(crate) fn is_news(participants: &[Self], before: &[Self]) -> bool {
        let mut pairs = participants.iter().zip(before);
        participants.len() != before.len()
            || pairs
                .any(|(now, old)| *old != Self { closed_pairs: old.closed_pairs, ..now.clone() })
    }

    /// The entry of a row: one line for each network. Later releases may add words.
    pub(crate) fn pack(participants: &[Self]) -> Option<RowEntry> {
        let lines: String = participants.iter().map(Self::line).collect();
        RowEntry::new(Topic::Networks, lines.into_bytes())
    }

    fn line(&self) -> String {
        let Self { network, target, incarnation, instance, has_incident, .. } = self;
        let contact = self.contact.word();
        let closed = self.closed_pairs.unwrap_or(0);
        format!(
            "{network} {target} {} {} {has_incident} {contact} {closed}\n",
            incarnation.0, instance.0
        )
    }

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        Some(Self {
            network: words.next()?.to_owned(),
            target: words.next()?.parse().ok()?,
            incarnation: Incarnation(words.next()?.parse().ok()?),
            instance: Instance(words.next()?.parse().ok()?),
            has_incident: words.next()?.parse().ok()?,
            contact: Contact::parse(words.next()?),
            closed_pairs: words.next().and_then(|word| word.parse().ok()),
        })
    }

    /// A member of the main mesh.
    pub fn of(member: &MemberView, network: &str) -> Option<Self> {
        Self::in_row(member.row.as_ref()?, network)
    }

    /// The participant that this bot has published.
    pub(crate) fn own(main: &Snapshot, network: &str) -> Option<Self> {
        Self::in_row(main.own_row.as_ref()?, network)
    }

    fn in_row(row: &Row, network: &str) -> Option<Self> {
        let (packed, _) = row.entry(Topic::Networks, Time::ZERO)?;
        let mut lines = std::str::from_utf8(packed).ok()?.lines().take(NETWORKS_MAX);
        Self::parse(lines.find(|line| line.split(' ').next() == Some(network))?)
    }
}

/// The additional networks in which a node takes part, by its row of the main mesh.
pub fn networks_in(row: &Row) -> Vec<String> {
    let packed = row.entry(Topic::Networks, Time::ZERO).map(|(packed, _)| packed);
    let text = packed.and_then(|packed| std::str::from_utf8(packed).ok()).unwrap_or_default();
    text.lines()
        .take(NETWORKS_MAX)
        .filter_map(Participant::parse)
        .map(|participant| participant.network)
        .collect()
}

/// The nodes that run now and take part in a network. `own` is the snapshot of that network.
pub fn present(network: &str, main: &Snapshot, own: &Snapshot) -> Vec<Arc<Record>> {
    let current = main.present().filter(|member| !member.row_is_of_before);
    current.filter_map(|member| record_in(network, member, own)).collect()
}

/// The record that a member of the main mesh has in a network.
fn record_in(network: &str, member: &MemberView, own: &Snapshot) -> Option<Arc<Record>> {
    let Participant { target, incarnation, instance, .. } = Participant::of(member, network)?;
    // Its bot could otherwise direct all others to any name or to their own hosts.
    let address: std::net::IpAddr = target.host().parse().ok()?;
    let Record { name, labels, .. } = Record::clone(&member.record);
    let record = Record::new(own.me.mesh.clone(), name, target, labels, incarnation, instance);
    (!address.is_loopback()).then(|| Arc::new(record))
}

/// Whether the bot of a network has found all nodes that it must reach.
pub(crate) fn is_complete(network: &str, main: &Snapshot, own: &Snapshot) -> bool {
    main.present().all(|member| match Participant::of(member, network) {
        Some(participant) => {
            let held = own.member(&member.record.name).filter(|held| held.is_listed());
            held.is_some_and(|held| held.record.target == participant.target)
                || !main.dials(&member.record)
        }
        None => main.now.time.since(member.since) >= PUBLISHED_AFTER,
    })
}

/// The dead nodes of a network that have left the main mesh, or run without that network now. A
/// goodbye is no repair, so a node that has failed before it stays while its incident is open.
pub fn gone(network: &str, main: &Snapshot, own: &Snapshot) -> Vec<NodeName> {
    // A bot that has not joined the main mesh knows nothing about it.
    let knows_the_mesh = main.settled && main.present().next().is_some();
    let dead = own.nodes().filter(|node| knows_the_mesh && node.status == Status::Dead);
    dead.filter(|node| is_gone(node, network, main)).map(|node| node.record.name.clone()).collect()
}

fn is_gone(dead: &MemberView, network: &str, main: &Snapshot) -> bool {
    match main.member(&dead.record.name) {
        // It may have left before this bot started.
        None => !has_incident(network, main),
        Some(member) if member.status == Status::Left => {
            member.since < dead.since || is_removed(member, main) || !has_incident(network, main)
        }
        Some(member) => {
            member.status == Status::Alive
                && main.now.time.since(member.since) >= PUBLISHED_AFTER
                && member.row.is_some()
                && !member.row_is_of_before
                && Participant::of(member, network).is_none()
        }
    }
}

/// Whether any bot has an incident in a network.
fn has_incident(network: &str, main: &Snapshot) -> bool {
    let participants = main.present().filter_map(|member| Participant::of(member, network));
    participants.chain(Participant::own(main, network)).any(|participant| participant.has_incident)
}
