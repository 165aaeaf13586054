//! Whether the bots of a further network still reach any peer there. A bot that is alone blames its
//! own host, so only the main mesh can show that others are alone, too.

use canary_core::reach::{Need, Role, Rules};
use canary_core::{MemberView, NodeName, Snapshot, Status};

use crate::roll::Part;

/// The state of the required pairs of one bot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Contact {
    /// It has just started, or has no peer.
    Unknown,
    Connected,
    LostOnlyPeer,
    LostAllPeers,
}

impl Contact {
    const ALL: [Self; 4] = [Self::Unknown, Self::Connected, Self::LostOnlyPeer, Self::LostAllPeers];

    /// That of this bot. `own` is its snapshot of the network.
    pub(crate) fn of(own: &Snapshot) -> Self {
        let rules = own.rules();
        let me = rules.role(&own.me);
        let mut lost = 0;
        for peer in own.nodes().filter(|node| is_pair(rules, &me, &rules.role(&node.record))) {
            if peer.status.is_present() {
                return Self::Connected;
            }
            lost += usize::from(peer.status == Status::Dead);
        }
        match lost {
            0 => Self::Unknown,
            1 => Self::LostOnlyPeer,
            _ => Self::LostAllPeers,
        }
    }

    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Connected => "connected",
            Self::LostOnlyPeer => "lost-one",
            Self::LostAllPeers => "lost-all",
        }
    }

    /// A word of a later release is [`Self::Unknown`].
    pub(crate) fn parse(word: &str) -> Self {
        Self::ALL.into_iter().find(|contact| contact.word() == word).unwrap_or(Self::Unknown)
    }

    pub(crate) fn is_alone(self) -> bool {
        matches!(self, Self::LostOnlyPeer | Self::LostAllPeers)
    }
}

/// This bot, and the running bots of a network that required pairs lead to. Only these can see the
/// same incidents there.
pub(crate) struct Island<'a> {
    /// This bot is the first.
    hosts: Vec<(&'a NodeName, Contact)>,
    /// Whether it has all running bots of the network.
    is_whole: bool,
}

impl<'a> Island<'a> {
    /// `contact` is that of this bot.
    pub(crate) fn find(network: &str, main: &'a Snapshot, contact: Contact) -> Self {
        let rules = main.rules();
        let host = |member: &'a MemberView| {
            let contact = Part::of(member, network)?.contact;
            Some(Host { name: &member.record.name, contact, role: rules.role(&member.record) })
        };
        let mut outside: Vec<_> = main.present().filter_map(host).collect();
        let mut pending = vec![Host { name: &main.me.name, contact, role: rules.role(&main.me) }];
        let mut hosts = Vec::new();
        while let Some(host) = pending.pop() {
            pending.extend(outside.extract_if(.., |other| is_pair(rules, &host.role, &other.role)));
            hosts.push((host.name, host.contact));
        }
        Self { hosts, is_whole: outside.is_empty() }
    }

    /// The other hosts.
    pub(crate) fn others(&self) -> impl Iterator<Item = (&'a NodeName, Contact)> {
        self.hosts[1..].iter().copied()
    }

    pub(super) fn has_others_alone(&self) -> bool {
        self.others().any(|(_, contact)| contact.is_alone())
    }

    pub(super) fn has_connection(&self) -> bool {
        self.with(Contact::Connected).next().is_some()
    }

    /// Its hosts, sorted.
    pub(super) fn names(&self) -> Vec<NodeName> {
        let mut names: Vec<_> = self.hosts.iter().map(|(name, _)| (*name).clone()).collect();
        names.sort_unstable();
        names
    }

    /// The name that tells it from the other islands of its network, if there are any.
    pub(super) fn first_of_several(&self) -> Option<&NodeName> {
        self.hosts.iter().map(|(name, _)| *name).min().filter(|_| !self.is_whole)
    }

    /// The host that is the only peer of several others.
    pub(super) fn hub(&self) -> Option<&NodeName> {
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
    role: Role,
}

/// Whether either of two nodes must reach the other.
fn is_pair(rules: &Rules, one: &Role, other: &Role) -> bool {
    rules.need(one, other) == Need::Required || rules.need(other, one) == Need::Required
}
