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
    /// Calls a new partner at once if this bot lacks a watcher. Until then, its death would be
    /// noticed late.
    pub(crate) fn seek_watcher(&self, cx: &mut Context) {
        if self.watchers_called < WATCHERS && !cx.members.rules().is_empty() {
            cx.deadlines.timers.set_earlier(Timer::Watch, cx.now.time);
        }
    }

    /// Calls the watchers, and sets the time of the next call.
    pub(crate) fn call_watchers(&mut self, may_exchange: bool, cx: &mut Context) {
        let watchers = if may_exchange { watchers(cx) } else { Vec::new() };
        // Bots that start together must not go on calling at the same time.
        let has_new_watcher = watchers.len() > self.watchers_called;
        let random = cx.rng.f64();
        let share = if has_new_watcher { random } else { 0.9 + 0.1 * random };
        cx.deadlines.timers.set(Timer::Watch, cx.now.time + WATCH_INTERVAL.mul_f64(share));
        self.watchers_called = watchers.len();
        if watchers.is_empty() {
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
        for watcher in watchers {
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
