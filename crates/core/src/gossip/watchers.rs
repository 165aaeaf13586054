//! Regular calls by which two partners know that this bot is alive.
//!
//! In a mesh with rules, few nodes may dial a bot, or none. Its death would then be noticed late.
//! So it calls two partners, its *watchers*, every few seconds. They verify it when the calls stop.
//! The call is a digest of no node. It carries recent changes in both directions.

use super::{Gossip, anti_entropy};
use crate::context::members::{ME, Slot};
use crate::context::{Context, Leg, Timer};
use crate::limits::{WATCH_INTERVAL, WATCHERS};
use crate::membership::missing_list::{digest_of, missing};
use crate::message::{Exchange, InstanceRange};
use crate::util::hash::rendezvous;

impl Gossip {
    /// Calls the watchers, and sets the time of the next call.
    pub(crate) fn call_watchers(&mut self, may_exchange: bool, cx: &mut Context) {
        let pause = WATCH_INTERVAL.mul_f64(0.9 + 0.1 * cx.rng.f64());
        cx.deadlines.timers.set(Timer::Watch, cx.now.time + pause);
        if !may_exchange {
            return;
        }
        let mut exchange = Exchange {
            range: Some(InstanceRange::NOBODY),
            entries: self.entry(ME, cx).into_iter().collect(),
            suspicions: anti_entropy::recent_suspicions(cx),
            missing_digest: digest_of(&missing(cx)),
            ..Exchange::default()
        };
        // The answer refutes a suspicion only if the call has an older heartbeat of the suspect.
        let suspects = exchange.suspicions.iter().map(|suspicion| suspicion.instance);
        let suspects = suspects.filter_map(|instance| cx.members.of_instance(instance));
        exchange.entries.extend(suspects.filter_map(|slot| self.entry(slot, cx)));
        for watcher in watchers(cx) {
            self.send_exchange(watcher, exchange.clone(), Leg::Push, cx);
        }
    }
}

/// Crowded partners come first: all other nodes get their news from them.
fn watchers(cx: &Context) -> Vec<Slot> {
    let mut partners = cx.members.partners(|member| member.can_gossip);
    partners.sort_by_cached_key(|slot| {
        let member = cx.members.get(*slot)?;
        Some((!member.is_crowded, rendezvous(&member.record.name, &cx.record().name)))
    });
    partners.truncate(WATCHERS);
    partners
}
