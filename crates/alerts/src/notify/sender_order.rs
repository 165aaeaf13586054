//! Decides this bot's position among the senders, and how long it waits if it can't hear the others.

use std::time::Duration;

use canary_core::{Attempt, Failure, NodeName, Snapshot, Time};
use canary_insight::cluster::{pod_network_id, rank_among_lost};
use canary_insight::roll::Participant;
use canary_insight::{Course, Culprit, IncidentState, STARTED_TOGETHER, Severity};

use super::candidates::{Candidate, Context};
use crate::down::Down;
use crate::down::isolation::Isolation;
use crate::down::partition::Partition;
use crate::holds::facts::{Delay, Facts};
use crate::holds::reason::Wait;
use crate::ledger::scope::near_side;
use crate::round::Round;
use crate::round::impact::Impact;
use crate::types::component::ComponentId;
use crate::types::filter::ReceiverKind;
use crate::types::limits::TURN_LENGTH;

/// The length of a turn for a bot that the others see as alive, but that can't learn what they've sent.
const LONG_TURN: Duration = Duration::from_secs(300);
/// How many lone bots send to a chat in the first long turn. The number doubles with each turn, so
/// the last survivor of 5,000 hosts gets its turn within an hour.
const LONE_SENDERS: usize = 5;
/// A bot that has lost fewer nodes than this skips the long turns. It may be the only one that can
/// reach the chat, and a few duplicates are the lesser evil.
const LONE_TURNS_FROM: usize = 16;

/// See [`Context::order`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Order {
    pub(crate) rank: usize,
    pub(crate) is_takeover: bool,
    pub(crate) delay: Delay,
}

impl Context<'_> {
    /// This bot's position in the order of senders, and its delay if it can't hear the others.
    /// `since` is when the component became due.
    pub(crate) fn order(
        &self,
        candidate: &Candidate,
        partition: Option<&Partition>,
        since: Time,
    ) -> Order {
        let Round { peers, snapshot, receiver_kind, .. } = self.round;
        let incident = candidate.impact.map(|position| &*self.impacts[position].incident);
        let mut last = self.affected_hosts();
        if let Some(network) = candidate.facts.component.network().filter(|_| incident.is_none()) {
            last.extend(blind_in(network, snapshot));
        }
        last.sort_unstable();
        let is_alone = candidate.isolation == Isolation::Alone;
        let mut delay = long_turn(incident, is_alone, snapshot, since, *receiver_kind);
        if *receiver_kind == ReceiverKind::Chat && delay.is_zero() {
            delay = self.round.lone_wait.unwrap_or_default();
        }
        let is_takeover = peers.rank(&last) > 0;
        // A partition doesn't restart an incident's wait, so each sender keeps its turn.
        let is_down = candidate.facts.component.is_down();
        let returned = if is_down { self.returned(since) } else { Vec::new() };
        let rank = peers.rank_among_connected(&last, &returned);
        let held =
            partition.and_then(|partition| self.held_until(&candidate.facts, incident?, partition));
        let delay = match held.map(|until| until.since(since)) {
            Some(held) if held > delay => Delay { length: held, reason: Wait::LargerSide },
            _ => Delay { length: delay, reason: Wait::LoneBots },
        };
        Order { rank, is_takeover, delay }
    }

    /// The blamed hosts of all incidents that may need a notification. One notification may be
    /// about several incidents, so they all share one order of senders.
    fn affected_hosts(&self) -> Vec<NodeName> {
        let mut hosts = Vec::new();
        for (Impact { incident, scope, .. }, matched) in
            self.impacts.iter().zip(self.matched_alerts)
        {
            let has_alert = matched.alert.is_some_and(|(sent, _)| sent >= Some(incident.severity));
            if !has_alert && scope.has_sides() {
                hosts.extend_from_slice(near_side(&incident.culprit, &incident.pairs));
            }
        }
        hosts
    }

    /// On the smaller side of a new partition, a warning waits until the partition ends or is
    /// reported. This bot is only the first sender because of the partition, and the others
    /// couldn't learn what it sent. Critical packet loss doesn't wait, because this may be the only
    /// bot that has found it.
    fn held_until(
        &self,
        facts: &Facts,
        incident: &IncidentState,
        partition: &Partition,
    ) -> Option<Time> {
        let can_wait = facts.severity == Severity::Warning && incident.course != Course::Setup;
        let is_cut_off = partition.isolation > Isolation::None || self.round.snapshot.isolated;
        let began = partition.from + STARTED_TOGETHER;
        (can_wait && is_cut_off).then(|| began + self.round.filter.wait + TURN_LENGTH)
    }

    /// The senders that were lost during a component's `wait`, sorted. Their own wait starts later.
    fn returned(&self, due_since: Time) -> Vec<&NodeName> {
        let Round { peers, down, filter, .. } = self.round;
        let mut names = Vec::from_iter(peers.others.iter().map(|peer| peer.name));
        names.retain(|name| {
            let repaired_at = down.repaired_at(ComponentId::of_host(name, None));
            repaired_at.is_some_and(|at| due_since.since(at) < filter.wait)
        });
        names.sort_unstable();
        names
    }
}

/// How long this bot waits before sending to a chat, if it has lost several nodes and hears none.
pub(crate) fn lone_wait(down: &Down, main: &Snapshot, hidden: &[NodeName]) -> Option<Duration> {
    let lost = down.failures.values().filter(|of| of.goes_on()).filter_map(|of| of.main_host());
    let is_alone = Isolation::new(lost.clone(), main, hidden) == Isolation::Alone;
    let rank = lost.clone().filter(|name| **name < main.me.name).count();
    let turns = if lost.count() < LONE_TURNS_FROM { 0 } else { (rank / LONE_SENDERS + 1).ilog2() };
    is_alone.then(|| (LONG_TURN + TURN_LENGTH) * turns)
}

/// How long this bot leaves a fault to other bots that see it too, but can't say what they've sent.
/// `since` is when the fault became due.
fn long_turn(
    incident: Option<&IncidentState>,
    is_alone: bool,
    snapshot: &Snapshot,
    since: Time,
    receiver_kind: ReceiverKind,
) -> Duration {
    let is_own =
        incident.map_or(is_alone, |of| of.culprit == Culprit::Node(snapshot.me.name.clone()));
    // The wait is limited, because a proxy may be refusing all bots.
    if is_own && is_refused(snapshot) {
        return LONG_TURN;
    }
    // Every bot in a cluster may have this incident.
    if incident.is_some_and(|incident| incident.id == pod_network_id())
        && receiver_kind != ReceiverKind::Alertmanager
    {
        return LONG_TURN * rank_among_lost(snapshot, since) as u32;
    }
    Duration::ZERO
}

/// Whether the other bots respond, but reject this bot's token or certificate.
fn is_refused(snapshot: &Snapshot) -> bool {
    let others = snapshot.nodes().count();
    if others == 0 {
        return snapshot.join_failures.iter().any(|join| join.failure.is_some_and(is_refusal));
    }
    let refusing = snapshot.nodes().filter(|node| {
        matches!(node.pair.latest(), Some((Attempt::Failed(failure), _)) if is_refusal(failure))
    });
    // In a mesh of two, the bots refuse each other, so neither must wait.
    refusing.count() > (others / 2).max(1)
}

fn is_refusal(failure: Failure) -> bool {
    matches!(failure, Failure::Auth | Failure::Tls)
}

/// The other nodes that reach no peer on an additional network, sorted. Without an incident, they
/// don't know of any failed host there.
fn blind_in(network: &str, main: &Snapshot) -> Vec<NodeName> {
    let blind = main.present().filter(|node| {
        Participant::of(node, network).is_none_or(|participant| participant.is_alone())
    });
    blind.map(|node| node.record.name.clone()).collect()
}
