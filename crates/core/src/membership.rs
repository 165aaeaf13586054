//! Membership: which nodes belong to the mesh, and which node holds a name.
//!
//! [`Membership`] decides how far to trust a report about a node, admits nodes that ask to join,
//! asks others for admission, defends the name of this bot, and remembers missing nodes until they
//! return or are known to have ended.

mod admission;
mod dns_listings;
mod incarnations;
pub(crate) mod member_list;
mod missing;
pub(crate) mod missing_list;
mod name_conflicts;
mod removal;
mod roll;
mod seeds;
mod stored_members;
mod vouch;

use std::collections::BTreeMap;
use std::sync::Arc;

use self::dns_listings::Listings;
use self::missing::Expected;
use self::name_conflicts::Naming;
use self::removal::Ends;
use self::seeds::Seeds;
use self::stored_members::Stored;
use crate::context::members::{ME, Slot};
use crate::context::per_member::PerMember;
use crate::context::{Context, Fact};
use crate::identity::{Incarnation, Instance, Labels, Record};
use crate::row::section::removal::End;
use crate::util::time::Time;

pub use self::dns_listings::{Listing, SilentAddress};
pub(crate) use self::incarnations::RecordSource;
pub use self::name_conflicts::Standing;
pub use self::removal::NotRemoved;
pub use self::seeds::JoinFailure;

/// Which nodes belong to the mesh.
#[derive(Debug)]
pub(crate) struct Membership {
    /// The name of this bot, and other nodes that claim it.
    naming: Naming,
    /// Whether this bot is asking the target of each member which node answers there.
    identifying: PerMember<bool>,
    /// The targets at which this bot joins.
    seeds: Seeds,
    /// Missing nodes: they are dead, but the mesh still expects them to return.
    expected: Expected,
    /// The addresses that DNS names list.
    listings: Listings,
    /// Dead nodes that this bot removed from the mesh.
    ends: Ends,
    /// Members from before the last restart of this bot.
    stored: Stored,
    /// Nodes that another mesh lists for this one.
    roll: roll::Roll,
    /// Whether peers need a mesh token or a certificate.
    are_credentials_required: bool,
}

impl Membership {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            naming: Naming::new(now),
            identifying: PerMember::default(),
            seeds: Seeds::new(now),
            expected: Expected::new(now),
            listings: Listings::default(),
            ends: Ends::default(),
            stored: Stored::default(),
            roll: roll::Roll::default(),
            are_credentials_required: false,
        }
    }

    pub(crate) fn set_credentials_required(&mut self, are_required: bool) {
        self.are_credentials_required = are_required;
    }

    /// Whether this bot holds its own name.
    pub(crate) fn standing(&self) -> &Standing {
        self.naming.standing()
    }

    /// Whether another living node holds the name of this bot.
    pub(crate) fn yields(&self) -> bool {
        self.naming.yields()
    }

    /// The record with which this bot identifies itself. While it yields its name, this is the
    /// record of the node that holds the name.
    pub(crate) fn introduction(&self, cx: &Context) -> Arc<Record> {
        match self.naming.standing() {
            Standing::Yielded(holder) => Arc::clone(holder),
            Standing::Starting | Standing::Member => Arc::clone(cx.record()),
        }
    }

    /// The dead nodes that this bot removed from the mesh recently.
    pub(crate) fn recent_ends(&self, cx: &Context) -> Vec<End> {
        self.ends.recent(cx.now.time)
    }

    /// Nodes that left or were removed, with the time of the latest evidence of each.
    pub(crate) fn ended(&self) -> Arc<BTreeMap<Instance, Time>> {
        self.expected.ended()
    }

    /// Remembers that a node left, when the node itself is forgotten.
    pub(crate) fn remember_end(&mut self, instance: Instance, at: Time) {
        self.expected.remember_end(instance, at);
    }

    /// Drops what was only true of the former incarnation of a member.
    pub(crate) fn restarted(&mut self, slot: Slot) {
        self.identifying.reset(slot);
        self.expected.restarted(slot);
    }

    /// Starts a new incarnation under the same name. Its number is larger than the own one and than
    /// `other`.
    pub(crate) fn reincarnate(&self, other: Incarnation, cx: &mut Context) {
        self.relabel(other, cx.record().labels.clone(), cx);
    }

    /// The same with these labels. Peers only take them from a new incarnation.
    pub(crate) fn relabel(&self, other: Incarnation, labels: Labels, cx: &mut Context) {
        let me = cx.members.me();
        let incarnation = other.max(me.record.incarnation).next();
        let instance = Instance(cx.rng.u64(1..));
        let record = Record { incarnation, instance, labels, ..(*me.record).clone() };
        let liveness = me.liveness.clone();
        cx.members.replace(ME, Arc::new(record), liveness, None, cx.now.time);
        cx.add(Fact::Reincarnated);
    }
}
