//! Keeps the gossip of a large mesh within its zones, because clouds charge for bytes between them.
//!
//! Most neighbours of a bot are in its own zone. While the mesh is calm, the source of a row sends
//! each frame to one bot of every other zone, and the digests of that zone spread it. Other bots
//! pass it to another zone only if it is late there. So a wrong label or a lost message only delays
//! new latencies. Heartbeats and changes of state ignore zones.

use std::collections::BTreeMap;

use super::Gossip;
use super::neighbours::scattered;
use crate::context::member::Member;
use crate::context::members::{ME, Members, Slot};
use crate::context::{Context, Leg};
use crate::identity::ZONE;
use crate::limits::{ZONE_NODES_MIN, ZONES_MAX};
use crate::message::Exchange;

/// The zones that are large enough to spread rows themselves.
#[derive(Debug, Default)]
pub(crate) struct Zones {
    large: Vec<String>,
}

impl Zones {
    /// Counts the nodes of each zone. Zones play no part unless `is_large_mesh`.
    pub(crate) fn update(&mut self, is_large_mesh: bool, members: &Members) {
        self.large.clear();
        if !is_large_mesh {
            return;
        }
        let mut nodes: BTreeMap<&str, usize> = BTreeMap::new();
        let gossipers = members.all().filter(|(_, of)| of.is_present() && of.can_gossip);
        for zone in gossipers.filter_map(|(_, member)| zone_of(member)) {
            *nodes.entry(zone).or_default() += 1;
        }
        let nodes_min = ZONE_NODES_MIN.max(members.present() / ZONES_MAX);
        nodes.retain(|_, count| *count >= nodes_min);
        self.large.extend(nodes.into_keys().map(str::to_owned));
    }

    /// The zone of a member, if that is large.
    fn large_zone<'a>(&self, member: &'a Member) -> Option<&'a str> {
        zone_of(member).filter(|zone| self.large.iter().any(|large| large == zone))
    }

    /// Divides partners into those of this bot's own large zone, and the others.
    pub(super) fn near_and_far(
        &self,
        partners: Vec<Slot>,
        members: &Members,
    ) -> (Vec<Slot>, Vec<Slot>) {
        let Some(own) = self.large_zone(members.me()) else { return (Vec::new(), partners) };
        partners.into_iter().partition(|slot| members.get(*slot).and_then(zone_of) == Some(own))
    }

    /// Whether the zone of the member `receiver` brings it new frames, and `sender` is not in it.
    pub(crate) fn has_nearer_source(&self, receiver: Slot, sender: Slot, cx: &Context) -> bool {
        let zone = |slot| cx.members.get(slot).and_then(|member| self.large_zone(member));
        cx.calm_mesh.is_calm() && zone(receiver).is_some_and(|own| zone(sender) != Some(own))
    }
}

impl Gossip {
    /// Sends the own frame to one bot of each other large zone, while the mesh is calm. It is the
    /// same bot each time, so that the connection stays open.
    pub(crate) fn send_frame_to_zones(&mut self, cx: &mut Context) {
        let me = cx.record().instance;
        let frame = self.rows.news(ME, me, 0, cx.now.time);
        let Some(frame) = frame.filter(|_| cx.calm_mesh.is_calm()) else { return };
        let mut receivers: BTreeMap<&str, (u64, Slot)> = BTreeMap::new();
        let is_reached = |member: &Member| member.is_gossip_partner() && !member.pair.has_failed();
        for (slot, member) in cx.members.others().filter(|(_, member)| is_reached(member)) {
            if let Some(zone) = self.zones.large_zone(member) {
                let candidate = (scattered(me.0, member.record.instance.0), slot);
                let first = receivers.entry(zone).or_insert(candidate);
                *first = candidate.min(*first);
            }
        }
        receivers.retain(|zone, _| Some(*zone) != zone_of(cx.members.me()));
        let receivers: Vec<_> = receivers.into_values().collect();
        for (_, receiver) in receivers {
            let exchange = Exchange { rows: vec![frame.clone()], ..Exchange::default() };
            self.send_exchange(receiver, exchange, Leg::Push, cx);
        }
    }
}

fn zone_of(member: &Member) -> Option<&str> {
    member.record.labels.value(ZONE)
}
