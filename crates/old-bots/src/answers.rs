//! The answers that a host gives to its own core in place of an old bot. They depend on what was
//! found at the old bot's address.

use std::sync::Arc;
use std::time::Duration;

use canary_core::limits::{INCARNATION_MAX, INCARNATION_ROOM};
use canary_core::{
    Entry, Exchange, Instance, JoinAnswer, Line, NodeName, Record, Snapshot, Target,
};

use crate::old_bot::{is_old_bot, record_for};

/// No host makes a larger heartbeat, because nothing could advance it.
const HEARTBEAT_MAX: u64 = 1 << 62;

/// The answer if a stuck old bot is at the target.
pub(crate) const STUCK: JoinAnswer = JoinAnswer::Deferred {
    why: "it responds, but is stuck: it isn't measuring anything or admitting nodes; restart it",
    pause: Some(Duration::from_secs(15)),
};
/// The answer if this bot asks the old bot later, in its turn, or if another new bot asks it.
pub(crate) const IN_TURN: JoinAnswer = JoinAnswer::Deferred {
    why: "it is an old (Go) bot, and new bots take turns contacting it",
    pause: None,
};

/// The answer after an old bot called `name` at `target` has admitted this bot.
pub(crate) fn admitted(snapshot: &Snapshot, name: &NodeName, target: &Target) -> JoinAnswer {
    if *name == snapshot.me.name {
        return JoinAnswer::NameTaken(Arc::new(record_for(name, target, None)));
    }
    let held = snapshot.member(name);
    match held.filter(|held| held.status.is_present() && held.record.target != *target) {
        // The same old bot at another address: keep the known record.
        Some(held) if is_old_bot(&held.record) => JoinAnswer::Admitted(Arc::clone(&held.record)),
        Some(held) => JoinAnswer::Unreachable(format!(
            "the old (Go) bot there has the same name as the node {name} at {}",
            held.record.target
        )),
        None => JoinAnswer::Admitted(Arc::new(record_for(name, target, held))),
    }
}

/// The record of an old bot at `target` that reports the name `name`. `expected` is the old bot
/// that the core asked for.
pub(crate) fn identified(
    snapshot: &Snapshot,
    name: &NodeName,
    target: &Target,
    expected: Option<Arc<Record>>,
) -> Arc<Record> {
    let held = snapshot.member(name);
    // Old bots have no incarnation, so hosts choose one. Above the limit for unconfirmed reports,
    // accept only the known incarnation and the next one.
    let most = INCARNATION_MAX + INCARNATION_ROOM;
    let largest = held.map_or(most, |held| held.record.incarnation.next().0.max(most));
    match expected {
        Some(old_bot)
            if old_bot.name == *name
                && old_bot.target == *target
                && old_bot.incarnation.0 <= largest =>
        {
            old_bot
        }
        _ => Arc::new(record_for(name, target, held)),
    }
}

/// Whether the heartbeat of an old bot is so large that it must be false. The old bot cannot refute
/// it, because no larger one is possible.
pub(crate) fn is_heartbeat_invalid(heartbeat: u64) -> bool {
    heartbeat >= HEARTBEAT_MAX
}

/// Gossip that proves that an old bot is alive. `heartbeat` is the latest known one, and the gossip
/// contains the next.
pub(crate) fn sign_of_life(old_bot: &Record, heartbeat: u64, to: Option<Instance>) -> Exchange {
    let line = Line { heartbeat: heartbeat.saturating_add(1), ..Line::default() };
    let entry = Entry { instance: old_bot.instance, line };
    Exchange { from: Some(old_bot.instance), to, entries: vec![entry], ..Exchange::default() }
}
