//! All deadlines of a bot, on both of its clocks.

use crate::context::local_health::LocalHealth;
use crate::context::members::Slot;
use crate::context::output::{CallId, ProbeId};
use crate::util::priority_queue::Queue;
use crate::util::time::{ActiveTime, Time};

/// Timers for this bot's own actions, on the clock of the driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// The next regular gossip exchange.
    Tick,
    /// The next call to the watchers.
    Watch,
    /// The next push of broadcasts.
    Push,
    /// The next frame or patch of the own row.
    Publish,
    /// Regular maintenance: retention, silent members, forgotten nodes.
    Housekeeping,
    /// The next pair whose turn has come may be measured.
    Budget,
    /// The next dial of a dead member.
    Dial(Slot),
    /// The next trace of a route.
    Trace,
    /// The next request for admission at a target.
    Seed(u32),
    /// The next check of another holder of our name.
    Contest,
    /// The end of the wait for other bots when this bot leaves.
    Leave,
}

/// Deadlines for other bots, on the active clock, which stops while this bot's loop does not
/// run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PeerDeadline {
    /// A probe has been unanswered for too long.
    SlowProbe(ProbeId),
    /// A call has been unanswered for too long.
    SlowCall(CallId),
    /// The second own probe of a verification is due.
    Repeat(Slot),
    /// A verification ends.
    VerificationTimeout(Slot),
    /// A suspect is considered dead.
    Death(Slot),
}

/// A deadline of any kind.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Due {
    Timer(Timer),
    /// The next measurement of the pair to this member.
    Turn(Slot),
    Peer(PeerDeadline),
}

/// All deadlines, each with its time.
#[derive(Debug, Default)]
pub(crate) struct Deadlines {
    /// When each timer ends.
    pub(crate) timers: Queue<Timer, Time>,
    /// When each pair is measured next.
    pub(crate) turns: Queue<Slot, Time>,
    /// No turn is due before this time, because the budget of probes is used up.
    pub(crate) turns_paused_until: Time,
    /// Until when this bot waits for others.
    pub(crate) peers: Queue<PeerDeadline, ActiveTime>,
}

impl Deadlines {
    /// The earliest deadline, with its expected time on the clock of the driver.
    pub(crate) fn next(&self, local_health: &LocalHealth) -> Option<(Time, Due)> {
        let timer = self.timers.first().map(|(at, timer)| (at, Due::Timer(timer)));
        let turn = self.turns.first();
        let turn = turn.map(|(at, slot)| (at.max(self.turns_paused_until), Due::Turn(slot)));
        let peer = self.peers.first().map(|(at, peer)| (local_health.time_of(at), Due::Peer(peer)));
        timer.into_iter().chain(turn).chain(peer).min_by_key(|(at, _)| *at)
    }

    /// Removes and returns the earliest deadline, if it is due.
    pub(crate) fn take(&mut self, local_health: &LocalHealth, now: Time) -> Option<(Time, Due)> {
        let (at, due) = self.next(local_health).filter(|(at, _)| *at <= now)?;
        match due {
            Due::Timer(timer) => self.timers.cancel(timer),
            Due::Turn(slot) => self.turns.cancel(slot),
            Due::Peer(peer) => self.peers.cancel(peer),
        }
        Some((at, due))
    }
}
