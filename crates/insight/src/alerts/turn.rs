//! The wait of this bot before it sends a message that the receiver lacks.

use std::time::Duration;

use canary_core::{Attempt, Failure, NodeName, Snapshot, Time};

use super::down::Down;
use super::filter::Copies;
use super::isolation::Isolation;
use super::sender::Outcome;
use crate::find::cluster::{pod_network_id, rank_among_lost};
use crate::model::limits::{ALERT_TURN, ALERT_TURNS_MAX};
use crate::types::incident::{Culprit, IncidentState};

/// The pause after a message that the receiver did not get.
const RETRIED_AFTER: Duration = Duration::from_secs(5);
/// The longest pause after one that it refused. It doubles each time: the settings are probably wrong.
const REFUSED_PAUSE_MAX: Duration = Duration::from_secs(600);
/// The turn of a bot that is alive for the others, and can never learn what they have sent.
const LONG_TURN: Duration = Duration::from_secs(300);
/// So many lone bots send to a chat in the first long turn. Each later turn has twice as many, so the
/// last survivor of 5,000 hosts has its turn within an hour.
const LONE_SENDERS: usize = 5;
/// A bot that has lost fewer nodes takes no such turns. It may be the only one that reaches the chat,
/// and a few further messages are the smaller harm.
const LONE_TURNS_FROM: usize = 16;

/// One message that the receiver lacks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turn {
    due_since: Time,
    /// The turns of the bots count from this time.
    since: Time,
    paused_until: Option<Time>,
    refusals: u32,
}

impl Turn {
    pub(super) fn new(since: Time) -> Self {
        Self { due_since: since, since, paused_until: None, refusals: 0 }
    }

    pub(super) fn due_since(&self) -> Time {
        self.due_since
    }

    /// When the `rank` bots before this one have had their turns, after a `delay` for all.
    pub(super) fn begins_at(&self, rank: usize, delay: Duration) -> Time {
        let first = self.since.max(self.due_since + delay);
        let turn = first + ALERT_TURN * rank.min(ALERT_TURNS_MAX) as u32;
        turn.max(self.paused_until.unwrap_or(turn))
    }

    /// Lets the turns begin no sooner than this.
    pub(super) fn postpone(&mut self, until: Time) {
        self.since = self.since.max(until);
    }

    pub(super) fn has_failed(&self) -> bool {
        self.paused_until.is_some()
    }

    /// The turns begin again, so only one bot sends when the receiver is back.
    pub(super) fn fail(&mut self, outcome: Outcome, now: Time) {
        if let Outcome::PausedUntil(until) = outcome {
            self.since = until;
            self.paused_until = Some(until + RETRIED_AFTER);
            return;
        }
        self.refusals = (self.refusals + 1).min(16);
        self.since = now;
        self.paused_until =
            Some(now + (RETRIED_AFTER * (1 << self.refusals)).min(REFUSED_PAUSE_MAX));
    }
}

/// If this bot has lost several nodes and hears none, how long it waits before it sends to a chat.
pub(super) fn lone_wait(down: &Down, main: &Snapshot, hidden: &[NodeName]) -> Option<Duration> {
    let lost = down.failures.values().filter(|of| of.goes_on()).filter_map(|of| of.main_host());
    let is_alone = Isolation::new(lost.clone(), main, hidden) == Isolation::Alone;
    let rank = lost.clone().filter(|name| **name < main.me.name).count();
    let turns = if lost.count() < LONE_TURNS_FROM { 0 } else { (rank / LONE_SENDERS + 1).ilog2() };
    is_alone.then(|| (LONG_TURN + ALERT_TURN) * turns)
}

/// How long this bot leaves a fault to others that see it, too, and cannot tell it what they have
/// sent. The fault has been due `since` this time.
pub(super) fn long_turn(
    incident: Option<&IncidentState>,
    is_alone: bool,
    snapshot: &Snapshot,
    since: Time,
    copies: Copies,
) -> Duration {
    let is_own =
        incident.map_or(is_alone, |of| of.culprit == Culprit::Node(snapshot.me.name.clone()));
    // The wait has a limit, because a proxy may refuse all bots.
    if is_own && is_refused(snapshot) {
        return LONG_TURN;
    }
    // All bots of a cluster may have this incident.
    if incident.is_some_and(|incident| incident.id == pod_network_id()) && copies != Copies::Needed
    {
        return LONG_TURN * rank_among_lost(snapshot, since) as u32;
    }
    Duration::ZERO
}

/// Whether the other bots answer, and do not accept the token or the certificate of this one.
fn is_refused(snapshot: &Snapshot) -> bool {
    let others = snapshot.nodes().count();
    if others == 0 {
        return snapshot.join_failures.iter().any(|join| join.failure.is_some_and(is_refusal));
    }
    let refusing = snapshot.nodes().filter(|node| {
        matches!(node.pair.latest(), Some((Attempt::Failed(failure), _)) if is_refusal(failure))
    });
    // Two bots refuse each other, and neither may wait.
    refusing.count() > (others / 2).max(1)
}

fn is_refusal(failure: Failure) -> bool {
    matches!(failure, Failure::Auth | Failure::Tls)
}
