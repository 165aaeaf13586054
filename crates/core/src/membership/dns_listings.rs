//! DNS names that list the addresses of a mesh: a headless Service, or a name with several records.
//!
//! A listed address at which no bot answers is a host without a bot. A name can also be set to
//! decide which nodes belong to the mesh: a dead node that it no longer lists is not expected any
//! more.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::Membership;
use super::seeds::SeedState;
use crate::context::liveness::Status;
use crate::context::member::Member;
use crate::context::members::Slot;
use crate::context::per_member::PerMember;
use crate::context::{Context, PartnerRows};
use crate::identity::{Instance, NodeName, Target};
use crate::util::time::Time;

/// How long a dead node must be missing from the lists before it is ended. Name servers change one
/// after another.
const UNLISTED_FOR: Duration = Duration::from_secs(60);
/// If an answer lacks a living node that was listed within this time, the answer is incomplete.
/// Some name servers cut long answers, or leave out hosts that they consider unhealthy.
const LISTED_LATELY: Duration = Duration::from_secs(600);
/// Once the last answer is older than this, nothing is concluded from it.
const ANSWER_AGE_MAX: Duration = Duration::from_secs(15);

/// The addresses that a name lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// The name and the port, as configured by an operator.
    pub source: Target,
    /// Its addresses, each with that port.
    pub addresses: Vec<Target>,
    /// Whether the name decides which nodes belong to the mesh.
    pub decides: bool,
    /// Whether this bot joins at each address instead of at the name.
    pub is_joined: bool,
}

/// An address that a name lists, and at which no bot answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SilentAddress {
    /// The address.
    pub address: Target,
    /// The name that lists it.
    pub source: Target,
    /// Since when no bot answers there, as far as this bot knows.
    pub since: Time,
    /// The last node at this address, if it left.
    pub left: Option<NodeName>,
}

/// Whether the names list one member.
#[derive(Clone, Copy, Debug, Default)]
struct Listed {
    /// When a name last listed its address.
    at: Option<Time>,
    /// Since when the names that decide no longer list it. Set only for a dead node.
    dropped_since: Option<Time>,
}

/// The current lists of all names.
#[derive(Debug, Default)]
pub(crate) struct Listings {
    all: Arc<[Listing]>,
    answered_at: Time,
    members: PerMember<Listed>,
}

impl Listings {
    fn decides(&self) -> bool {
        self.all.iter().any(|listing| listing.decides)
    }

    /// Addresses that are called only to find out whether a bot is there. This bot joins at their
    /// name instead.
    pub(crate) fn watched(&self) -> impl Iterator<Item = &Target> {
        let names =
            self.all.iter().filter(|listing| !listing.is_joined && listing.addresses.len() > 1);
        names.flat_map(|listing| &listing.addresses)
    }
}

impl Membership {
    /// Handles the current lists, after all names have answered.
    pub(crate) fn set_listings(&mut self, listings: Vec<Listing>, cx: &mut Context) {
        let now = cx.now;
        let addresses = listings.iter().flat_map(|listing| &listing.addresses);
        let listed: BTreeSet<Target> = addresses.cloned().collect();
        let deciding = listings.iter().filter(|listing| listing.decides);
        let ports: BTreeSet<u16> = deciding.map(|listing| listing.source.port()).collect();
        let is_lacking = |(slot, member): (Slot, &Member)| {
            let was_listed = |at: Time| now.time.since(at) <= LISTED_LATELY;
            member.is_present()
                && self.listings.members.get(slot).at.is_some_and(was_listed)
                && !listed.contains(&member.record.target)
        };
        let is_complete = !cx.members.others().any(is_lacking);
        let all_are_listed = cx
            .members
            .others()
            .all(|(_, member)| !member.is_present() || listed.contains(&member.record.target));
        for (slot, member) in cx.members.others() {
            let state = self.listings.members.get_mut(slot);
            if listed.contains(&member.record.target) {
                *state = Listed { at: Some(now.time), dropped_since: None };
                continue;
            }
            // If a node died before this bot started, it is unknown whether the node was listed.
            // Assume that it was if all living nodes are.
            let was_listed = state.at.is_some()
                || all_are_listed && ports.contains(&member.record.target.port());
            let is_dropped = !ports.is_empty()
                && is_complete
                && was_listed
                && member.liveness.status() == Status::Dead;
            state.dropped_since = is_dropped.then(|| state.dropped_since.unwrap_or(now.time));
        }
        if *self.listings.all != *listings {
            self.listings.all = listings.into();
            self.refresh_seeds(cx);
        }
        self.listings.answered_at = now.time;
    }

    /// The join targets and their addresses, without those of this bot.
    pub(super) fn join_targets<'a>(&'a self, cx: &'a Context) -> impl Iterator<Item = &'a Target> {
        let me = cx.record();
        let others = self.seeds.listed().filter(|seed| !seed.is_answered_by(me.instance));
        let targets = others.map(|seed| &seed.target);
        let addresses = self.listings.all.iter().flat_map(|listing| &listing.addresses);
        targets.chain(addresses).filter(|target| **target != me.target)
    }

    /// Whether a member is dead, and the deciding names no longer list it.
    pub(crate) fn is_unlisted(&self, slot: Slot) -> bool {
        self.listings.members.get(slot).dropped_since.is_some()
    }

    /// Dead nodes that the deciding names have not listed for a while. `None` if no name decides.
    pub(crate) fn unlisted(&self, cx: &Context) -> Option<Vec<Instance>> {
        let now = cx.now;
        let listings = &self.listings;
        if !listings.decides() {
            return None;
        }
        let is_recent = now.time.since(listings.answered_at) <= ANSWER_AGE_MAX;
        let lasts = |slot: Slot| {
            is_recent
                && listings
                    .members
                    .get(slot)
                    .dropped_since
                    .is_some_and(|since| now.time.since(since) >= UNLISTED_FOR)
        };
        let unlisted = cx.members.others().filter(|(slot, _)| lasts(*slot));
        Some(unlisted.map(|(_, member)| member.record.instance).collect())
    }

    /// Ends dead nodes that are no longer listed, if another bot reports the same, or if no other
    /// bot uses such a name. Runs once a second.
    pub(crate) fn end_unlisted(&mut self, rows: &PartnerRows, cx: &mut Context) {
        let Some(unlisted) = self.unlisted(cx).filter(|unlisted| !unlisted.is_empty()) else {
            return;
        };
        let reported: Vec<_> = rows.iter().filter_map(|(_, row)| row.frame().unlisted()).collect();
        let is_agreed = |instance: &Instance| {
            reported.is_empty() || reported.iter().any(|reported| reported.contains(instance))
        };
        let names = self.listings.all.iter().filter(|listing| listing.decides);
        let names: Vec<_> = names.map(|listing| listing.source.host().to_owned()).collect();
        let why = format!("no longer listed by {}", names.join(", "));
        let agreed: Vec<Slot> = unlisted
            .iter()
            .filter(|instance| is_agreed(instance))
            .filter_map(|instance| cx.members.of_instance(*instance))
            .collect();
        agreed.into_iter().for_each(|slot| self.end(slot, why.clone(), cx));
    }

    /// Listed addresses at which no bot answers.
    pub(crate) fn silent_addresses(&self, cx: &Context) -> Vec<SilentAddress> {
        let mut silent = Vec::new();
        for listing in self.listings.all.iter() {
            let seeds = listing.addresses.iter().filter_map(|at| self.seeds.at(at));
            let (failing, answered): (Vec<_>, Vec<_>) = seeds.partition(|seed| seed.is_silent());
            for seed in failing {
                // A host may have a second address at which its bot does not listen.
                let is_v6 = |seed: &SeedState| seed.target.host().contains(':');
                let may_be_another = answered.iter().any(|other| is_v6(other) != is_v6(seed));
                let last = seed.held_by.as_ref().and_then(|name| cx.members.named(name));
                let last = last.or_else(|| cx.members.at(&seed.target));
                let last = last.and_then(|slot| cx.members.get(slot));
                let left = last.filter(|last| last.liveness.status() == Status::Left);
                // A dead node is reported as missing already, and a living one is measured.
                if may_be_another || last.is_some() != left.is_some() {
                    continue;
                }
                silent.push(SilentAddress {
                    address: seed.target.clone(),
                    source: listing.source.clone(),
                    since: seed.failing_since,
                    left: left.map(|left| left.record.name.clone()),
                });
            }
        }
        silent
    }
}
