//! The bots that send alerts to the same receiver, and their order for each incident.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::{MemberView, NodeName, Record, SentAlert, SentAlerts, Snapshot, stable_hash};

use crate::find::roll::Part;
use crate::find::roll::contact::Contact;
use crate::find::roll::island::Island;
use crate::types::incident::Id;

/// This bot, and the others that have the same receiver.
pub(super) struct Senders<'a> {
    me: &'a Record,
    /// Sorted by name.
    others: Vec<OtherSender<'a>>,
}

struct OtherSender<'a> {
    member: &'a MemberView,
    published: SentAlerts,
}

impl OtherSender<'_> {
    fn hashed_name(&self) -> u64 {
        stable_hash(self.member.record.name.as_str().bytes())
    }
}

impl<'a> Senders<'a> {
    pub(super) fn read(snapshot: &'a Snapshot, receiver: u64) -> Self {
        let mut others = Vec::new();
        for member in snapshot.present() {
            if let Some(published) = member.row.as_ref().and_then(|row| row.sent_alerts())
                && published.receiver == receiver
            {
                others.push(OtherSender { member, published });
            }
        }
        Self { me: &snapshot.me, others }
    }

    /// The hashed names of the other bots.
    pub(super) fn names(&self) -> impl Iterator<Item = u64> {
        self.others.iter().map(OtherSender::hashed_name)
    }

    /// The hashed names of those that have run for longer than this one by more than `lead`. An
    /// incarnation is the time of a start in milliseconds.
    pub(super) fn started_earlier(&self, lead: Duration) -> impl Iterator<Item = u64> {
        let limit = self.me.incarnation.0.saturating_sub(lead.as_millis() as u64);
        let earlier =
            self.others.iter().filter(move |other| other.member.record.incarnation.0 < limit);
        earlier.map(OtherSender::hashed_name)
    }

    /// The alerts that the other bots publish.
    pub(super) fn sent(&self) -> impl Iterator<Item = &SentAlert> {
        self.others.iter().flat_map(|other| &other.published.alerts)
    }

    /// The incidents that other bots still see.
    pub(super) fn seen(&self) -> BTreeSet<Id> {
        self.sent().filter(|alert| alert.is_seen).map(|alert| Id(alert.incident)).collect()
    }

    /// How many of the others come before this bot for one incident (rendezvous hashing).
    pub(super) fn rank(&self, incident: Id) -> usize {
        let own = priority(&self.me.name, incident);
        let names = self.others.iter().map(|other| &other.member.record.name);
        names.filter(|name| priority(name, incident) > own).count()
    }

    /// The same for an incident of a further network. Only the bots that can see it count. Those that
    /// are alone there come last, because they may not list it.
    pub(super) fn rank_in(&self, network: &str, incident: Id, snapshot: &Snapshot) -> usize {
        let contact = Part::own(snapshot, network).map_or(Contact::Unknown, |own| own.contact);
        let own = (!contact.is_alone(), priority(&self.me.name, incident));
        let sends = |name: &NodeName| {
            self.others.binary_search_by(|other| other.member.record.name.cmp(name)).is_ok()
        };
        let island = Island::find(network, snapshot, contact);
        let senders = island.others().filter(|(name, _)| sends(name));
        senders.filter(|(name, its)| (!its.is_alone(), priority(name, incident)) > own).count()
    }
}

/// The name decides between equal hashes.
fn priority(name: &NodeName, incident: Id) -> impl Ord {
    (stable_hash(name.as_str().bytes().chain([0xff]).chain(incident.0.to_le_bytes())), name)
}
