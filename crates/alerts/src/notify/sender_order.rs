//! The place of this bot among the senders, and its waits when it can't hear the others.

use std::time::Duration;

use canary_core::{Attempt, Failure, NodeName, Snapshot, Time};
use canary_insight::cluster::{pod_network_id, rank_among_lost};
use canary_insight::{Culprit, IncidentState};

use crate::down::Down;
use crate::down::isolation::Isolation;
use crate::types::filter::ReceiverKind;
use crate::types::limits::TURN_LENGTH;

/// The turn of a bot that is alive for the others, and can never learn what they have sent.
const LONG_TURN: Duration = Duration::from_secs(300);
/// So many lone bots send to a chat in the first long turn. Each later turn has twice as many, so the
/// last survivor of 5,000 hosts has its turn within an hour.
const LONE_SENDERS: usize = 5;
/// A bot that has lost fewer nodes takes no such turns. It may be the only one that reaches the chat,
/// and a few further messages are the smaller harm.
const LONE_TURNS_FROM: usize = 16;

/// If this bot has lost several nodes and hears none, how long it waits before it sends to a chat.
pub(crate) fn lone_wait(down: &Down, main: &Snapshot, hidden: &[NodeName]) -> Option<Duration> {
    let lost = down.failures.values().filter(|of| of.goes_on()).filter_map(|of| of.main_host());
    let is_alone = Isolation::new(lost.clone(), main, hidden) == Isolation::Alone;
    let rank = lost.clone().filter(|name| **name < main.me.name).count();
    let turns = if lost.count() < LONE_TURNS_FROM { 0 } else { (rank / LONE_SENDERS + 1).ilog2() };
    is_alone.then(|| (LONG_TURN + TURN_LENGTH) * turns)
}

/// How long this bot leaves a fault to others that see it, too, and cannot tell it what they have
/// sent. The fault has been due `since` this time.
pub(crate) fn long_turn(
    incident: Option<&IncidentState>,
    is_alone: bool,
    snapshot: &Snapshot,
    since: Time,
    receiver_kind: ReceiverKind,
) -> Duration {
    let is_own =
        incident.map_or(is_alone, |of| of.culprit == Culprit::Node(snapshot.me.name.clone()));
    // The wait has a limit, because a proxy may refuse all bots.
    if is_own && is_refused(snapshot) {
        return LONG_TURN;
    }
    // All bots of a cluster may have this incident.
    if incident.is_some_and(|incident| incident.id == pod_network_id())
        && receiver_kind != ReceiverKind::Alertmanager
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
