//! The wait of this bot before it sends a message that the receiver lacks.

use std::cmp::Ordering;
use std::time::Duration;

use canary_core::{Attempt, Failure, MemberView, Snapshot, Status, Time, Wall, stable_hash};

use super::round::Round;
use super::sender::Outcome;
use crate::find::cluster::{pod_network_id, rank_among_lost};
use crate::model::MODEL;
use crate::model::limits::{ALERT_TURN, ALERT_TURNS_MAX};
use crate::types::finding::wall;
use crate::types::incident::{Culprit, Id, IncidentState};

/// The pause after a message that the receiver did not get.
const RETRIED_AFTER: Duration = Duration::from_secs(5);
/// The longest pause after one that it refused. It doubles each time: the settings are probably wrong.
const REFUSED_PAUSE_MAX: Duration = Duration::from_secs(600);
/// How long a side of a cut waits for a larger one, which may need the turn of its second bot. A cut
/// of under a minute then gives no second alert.
const DEFERRED_BY: Duration = Duration::from_secs(25);
/// The turn of a bot that is alive for the others, and can never learn what they have sent.
const LONG_TURN: Duration = Duration::from_secs(300);

/// One message that the receiver lacks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turn {
    /// The turns of the bots count from this time.
    since: Time,
    paused_until: Option<Time>,
    refusals: u32,
}

impl Turn {
    pub(super) fn new(since: Time) -> Self {
        Self { since, paused_until: None, refusals: 0 }
    }

    /// Whether the `rank` bots before this one have had their turns, after a further `delay`.
    pub(super) fn has_come(&self, rank: usize, delay: Duration, now: Time) -> bool {
        let turn = self.since + delay + ALERT_TURN * rank.min(ALERT_TURNS_MAX) as u32;
        now >= turn.max(self.paused_until.unwrap_or(turn))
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

/// How much of the mesh this bot has lost since a fault began. Those that see more send first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Isolation {
    #[default]
    None,
    /// The other half has the first name.
    Half,
    Minority,
    Alone,
}

impl Isolation {
    pub(super) fn since(began: Wall, round: &Round<'_>) -> Self {
        let Round { snapshot, assessment, now, .. } = round;
        let (lost, lost_before): (Vec<_>, Vec<_>) =
            dead(snapshot).partition(|node| wall(node.since, *now) >= began.back(MODEL.together));
        let Some(first_lost) = lost.iter().map(|node| &node.record.name).min() else {
            return Self::None;
        };
        // With rules, a dead node also hides those behind it.
        let side = assessment.sight.visible;
        let lost = assessment.sight.nodes.saturating_sub(side + lost_before.len());
        let own = snapshot.present().map(|node| &node.record.name).chain([&snapshot.me.name]);
        match lost.cmp(&side) {
            Ordering::Greater if side == 1 => Self::Alone,
            Ordering::Greater => Self::Minority,
            Ordering::Equal if Some(first_lost) < own.min() => Self::Half,
            Ordering::Equal | Ordering::Less => Self::None,
        }
    }

    /// If a fault `has_pauses`, the others can tell it in those, and this bot learns of that.
    pub(super) fn delay(self, has_pauses: bool) -> Duration {
        match self {
            Self::None => Duration::ZERO,
            Self::Half => ALERT_TURN,
            Self::Minority => DEFERRED_BY,
            Self::Alone if has_pauses => ALERT_TURN * ALERT_TURNS_MAX as u32,
            Self::Alone => DEFERRED_BY * 2,
        }
    }
}

/// The id of the alerts of all bots that are cut off from most others. They cannot agree on another.
pub(super) fn cut_off_id() -> Id {
    Id(stable_hash("cut off from most nodes".bytes()))
}

/// The nodes that should be there, and that this bot does not hear.
pub(super) fn dead(snapshot: &Snapshot) -> impl Iterator<Item = &MemberView> {
    snapshot.nodes().filter(|node| node.status == Status::Dead && node.expected)
}

/// How long this bot leaves an incident to others that see it, too, and cannot tell it what they have
/// sent. The incident has been due `since` this time.
pub(super) fn deferral(
    incident: &IncidentState,
    snapshot: &Snapshot,
    since: Time,
    merges: bool,
) -> Duration {
    // The wait has a limit, because a proxy may refuse all bots.
    if incident.culprit == Culprit::Node(snapshot.me.name.clone()) && is_refused(snapshot) {
        return LONG_TURN;
    }
    // All bots of a cluster may have this incident.
    if incident.id == pod_network_id() && !merges {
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
