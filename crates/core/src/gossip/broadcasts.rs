//! Broadcasts of new information. Each is pushed at once, to a few peers, a few times.

use std::time::Duration;

use super::Gossip;
use crate::context::counters::Refusal;
use crate::context::liveness::Status;
use crate::context::members::Slot;
use crate::context::request_budget::Priority;
use crate::context::{Context, Leg, Timer};
use crate::identity::Instance;
use crate::limits::{
    BROADCASTS_MAX, EXCHANGE_CONTENT_BYTES_MAX, PUSH_FANOUT, PUSH_INTERVAL, PUSHES_PER_BROADCAST,
    PUSHES_PER_ROW, RECORDS_PER_EXCHANGE_MAX, ROWS_PER_PUSH, SUSPICIONS_MAX,
};
use crate::message::Exchange;
use crate::row::Version;

/// No exchange begins below this credit: its digest alone would exceed the rate.
pub(super) const CREDIT_MIN: f64 = 0.0;
/// Pause before the next attempt if there is no peer to push to, or no credit.
const PUSH_RETRY: Duration = Duration::from_millis(500);

/// The kind of information, and the node that it is about. The most urgent kind comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Broadcast {
    Suspicion(Instance),
    Liveness(Instance),
    Record(Instance),
    Row(Instance),
}

/// The state of a broadcast that is still to be pushed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Waiting {
    /// How many pushes are left.
    pushes: u8,
    /// For a row: the version that peers already have, before the changes to push.
    since: Version,
}

impl Gossip {
    pub(crate) fn spread_suspicion(&mut self, slot: Slot, cx: &mut Context) {
        self.spread_about(slot, Broadcast::Suspicion, cx);
    }

    pub(crate) fn spread_liveness(&mut self, slot: Slot, cx: &mut Context) {
        self.spread_about(slot, Broadcast::Liveness, cx);
    }

    pub(crate) fn spread_record(&mut self, slot: Slot, cx: &mut Context) {
        self.spread_about(slot, Broadcast::Record, cx);
    }

    /// Cancels the push of a record.
    pub(crate) fn cancel_record_push(&mut self, instance: Instance) {
        self.broadcasts.remove(&Broadcast::Record(instance));
    }

    /// Pushes the changes of the own row after version `since`.
    pub(crate) fn spread_own_row(&mut self, since: Version, cx: &mut Context) {
        self.spread(Broadcast::Row(cx.record().instance), since, cx);
    }

    /// Passes on a row that its source pushed, with all changes after version `since`.
    pub(crate) fn spread_row(&mut self, source: Instance, since: Version, cx: &mut Context) {
        self.spread(Broadcast::Row(source), since, cx);
    }

    fn spread_about(
        &mut self,
        slot: Slot,
        broadcast: impl FnOnce(Instance) -> Broadcast,
        cx: &mut Context,
    ) {
        if let Some(member) = cx.members.get(slot) {
            let broadcast = broadcast(member.record.instance);
            self.spread(broadcast, 0, cx);
        }
    }

    fn spread(&mut self, broadcast: Broadcast, since: Version, cx: &mut Context) {
        self.calm.disturb(cx.now.time);
        let is_row = matches!(broadcast, Broadcast::Row(_));
        // While rows change all the time, the regular exchanges bring them as soon as pushes would,
        // and bring each only once.
        let is_own = broadcast == Broadcast::Row(cx.record().instance);
        if is_row && !is_own && self.row_pushes.level(cx.now.time) < 1.0 {
            return;
        }
        let held = self.broadcasts.get(&broadcast);
        if held.is_none() && self.broadcasts.len() >= BROADCASTS_MAX {
            return cx.refuse(Refusal::BroadcastsFull);
        }
        let since = held.map_or(since, |held| held.since.min(since));
        let pushes = if is_row { PUSHES_PER_ROW } else { PUSHES_PER_BROADCAST };
        self.broadcasts.insert(broadcast, Waiting { pushes, since });
        self.schedule_push(cx);
    }

    /// Schedules a push of the waiting broadcasts, unless an earlier one is due.
    pub(super) fn schedule_push(&mut self, cx: &mut Context) {
        if self.broadcasts.is_empty() {
            return;
        }
        // This refutes a suspicion of this bot. It cannot wait until the host is less busy.
        let refutes = self.broadcasts.contains_key(&Broadcast::Liveness(cx.record().instance));
        let pause = if refutes { PUSH_INTERVAL } else { cx.load.stretched(PUSH_INTERVAL) };
        cx.deadlines.timers.set_earlier(Timer::Push, cx.now.time.max(self.pushed_at + pause));
    }

    /// Pushes the broadcasts to a few peers.
    pub(crate) fn push(&mut self, cx: &mut Context) {
        let now = cx.now;
        if self.broadcasts.is_empty() {
            return;
        }
        // Suspicions and their refutations take a few bytes and wait for nothing. They come
        // first in the order of broadcasts.
        let urgent = matches!(
            self.broadcasts.first_key_value(),
            Some((Broadcast::Suspicion(_) | Broadcast::Liveness(_), _))
        );
        let mut partners = self.gossipers(cx);
        if partners.is_empty() && !self.pause_between_messages(cx).is_zero() {
            // No partner will ever take pushes. The next digests carry the news.
            return self.broadcasts.clear();
        }
        if partners.is_empty() || !urgent && !cx.may_send(Priority::Changes) {
            cx.deadlines.timers.set(Timer::Push, now.time + PUSH_RETRY);
            return;
        }
        if self.own_credit(now.time) < CREDIT_MIN && !urgent {
            cx.refuse(Refusal::GossipRate);
            cx.deadlines.timers.set(Timer::Push, now.time + PUSH_RETRY);
            return;
        }
        self.pushed_at = now.time;
        let exchange = self.broadcasts_to_push(cx);
        // A large push counts as several.
        let others = exchange.rows.iter().filter(|news| news.source != cx.record().instance);
        let pushes = others.count().div_ceil(ROWS_PER_PUSH);
        self.row_pushes.charge(pushes as f64, now.time);
        // Rows that did not fit travel with the regular exchanges.
        self.broadcasts.split_off(&Broadcast::Row(Instance(0)));
        self.schedule_push(cx);
        if exchange.is_empty() {
            return;
        }
        for index in 0..PUSH_FANOUT.min(partners.len()) {
            let chosen = cx.rng.usize(index..partners.len());
            partners.swap(index, chosen);
            self.send_exchange(partners[index], exchange.clone(), Leg::Push, cx);
        }
    }

    fn broadcasts_to_push(&mut self, cx: &Context) -> Exchange {
        let (now, mut exchange) = (cx.now, Exchange::default());
        let mut room = EXCHANGE_CONTENT_BYTES_MAX
            .min(self.own_credit(now.time).max(0.0) as usize / PUSH_FANOUT);
        let broadcasts: Vec<_> =
            self.broadcasts.iter().map(|(broadcast, waiting)| (*broadcast, *waiting)).collect();
        for (broadcast, waiting) in broadcasts {
            let (Broadcast::Suspicion(instance)
            | Broadcast::Liveness(instance)
            | Broadcast::Record(instance)
            | Broadcast::Row(instance)) = broadcast;
            let slot = cx.members.of_instance(instance);
            let member = slot.and_then(|slot| cx.members.get(slot));
            match (broadcast, member) {
                (_, None) => {}
                (Broadcast::Suspicion(_), Some(member)) => {
                    if let Some(suspicion) = member
                        .suspicion(now.time)
                        .filter(|_| member.liveness.status() == Status::Suspect)
                    {
                        if exchange.suspicions.len() >= SUSPICIONS_MAX {
                            continue;
                        }
                        exchange.suspicions.push(suspicion);
                    }
                }
                (Broadcast::Liveness(_), Some(member)) => {
                    exchange.entries.push(member.entry(0, now.time));
                }
                (Broadcast::Record(_), Some(member)) => {
                    let len = member.record.packed_len();
                    if len > room || exchange.records.len() >= RECORDS_PER_EXCHANGE_MAX {
                        continue;
                    }
                    room -= len;
                    exchange.records.push(member.heard(now.time));
                }
                (Broadcast::Row(_), Some(_)) => {
                    let news = slot
                        .and_then(|slot| self.rows.news(slot, instance, waiting.since, now.time));
                    if let Some(news) = news {
                        let len = news.weight();
                        if len > room {
                            continue;
                        }
                        room -= len;
                        exchange.rows.push(news);
                    }
                }
            }
            if waiting.pushes > 1 && member.is_some() {
                self.broadcasts
                    .insert(broadcast, Waiting { pushes: waiting.pushes - 1, ..waiting });
            } else {
                self.broadcasts.remove(&broadcast);
            }
        }
        exchange
    }
}
