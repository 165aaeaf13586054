//! The part of an additional network to which this bot belongs. Rules may split a network into several.

use canary_core::reach::Role;
use canary_core::{NodeName, Snapshot};

use super::Participant;
use super::contact::{Contact, is_pair};

/// This bot, and the running bots of a network that required pairs lead to. Only these can see the
/// same incidents there.
pub(crate) struct Island<'a> {
    /// This bot is the first.
    hosts: Vec<(&'a NodeName, Contact)>,
    /// Whether it has all running bots of the network.
    is_whole: bool,
    /// Whether a bot that still has a peer lists an incident.
    pub(crate) is_reported: bool,
}

impl<'a> Island<'a> {
    /// `contact` is that of this bot.
    pub(crate) fn find(network: &str, main: &'a Snapshot, contact: Contact) -> Self {
        let rules = &main.rules;
        let mut outside = Vec::new();
        for member in main.present() {
            let Some(Participant { contact, has_incident, .. }) = Participant::of(member, network)
            else {
                continue;
            };
            let role = rules.role(&member.record);
            outside.push(Host { name: &member.record.name, contact, has_incident, role });
        }
        let role = rules.role(&main.me);
        let mut pending = vec![Host { name: &main.me.name, contact, has_incident: false, role }];
        let mut hosts = Vec::new();
        let mut is_reported = false;
        while let Some(host) = pending.pop() {
            pending.extend(outside.extract_if(.., |other| is_pair(rules, &host.role, &other.role)));
            hosts.push((host.name, host.contact));
            is_reported |= host.has_incident && host.contact == Contact::Connected;
        }
        Self { hosts, is_whole: outside.is_empty(), is_reported }
    }

    /// The other hosts.
    pub(crate) fn others(&self) -> impl Iterator<Item = (&'a NodeName, Contact)> {
        self.hosts[1..].iter().copied()
    }

    pub(crate) fn has_others_alone(&self) -> bool {
        self.others().any(|(_, contact)| contact.is_alone())
    }

    pub(crate) fn has_connection(&self) -> bool {
        self.with(Contact::Connected).next().is_some()
    }

    /// The hosts that are alone.
    pub(crate) fn alone(&self) -> impl Iterator<Item = &NodeName> {
        self.with(Contact::LostOnlyPeer).chain(self.with(Contact::LostAllPeers))
    }

    /// The name that tells it from the other islands of its network, if there are any.
    pub(crate) fn first_of_several(&self) -> Option<&NodeName> {
        self.hosts.iter().map(|(name, _)| *name).min().filter(|_| !self.is_whole)
    }

    /// The host that is the only peer of several others.
    pub(crate) fn hub(&self) -> Option<&NodeName> {
        let mut hubs = self.with(Contact::LostAllPeers);
        let hub = hubs.next()?;
        let has_spokes = self.with(Contact::LostOnlyPeer).count() > 1;
        (has_spokes && hubs.next().is_none()).then_some(hub)
    }

    fn with(&self, wanted: Contact) -> impl Iterator<Item = &NodeName> {
        self.hosts.iter().filter(move |(_, contact)| *contact == wanted).map(|(name, _)| *name)
    }
}

struct Host<'a> {
    name: &'a NodeName,
    contact: Contact,
    has_incident: bool,
    role: Role,
}
