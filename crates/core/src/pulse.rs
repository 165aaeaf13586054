//! The pulse: connections that a bot holds to a few peers, with ten beats a second.
//!
//! The kernel of the peer acknowledges each beat, even if its bot is paused. So a beat that stays
//! unanswered shows a fault of the network or of the whole machine, and a beat that is sent late
//! shows a pause of this bot. The [`Entry`] in the bot's row reports both. One connection proves
//! nothing: the diagnosis compares the entries of all bots.
//!
//! A [`Pulse`] has a driver of its own, because its beats must not wait for gossip. Every [`BEAT`],
//! the driver reads the state of each socket, sends a beat on it, and calls [`Pulse::tick`]. It
//! carries out the [`Dial`]s, and closes the connections that the pulse no longer
//! [`wants`](Pulse::wants).

mod beats;
mod dial;
mod entry;
mod held;
mod ladder;
mod peers;

use std::collections::VecDeque;
use std::time::Duration;

pub use self::beats::{BEAT, Reading, SocketState};
use self::dial::Dials;
pub use self::dial::{Dial, DialId, Outcome, Peer, Purpose};
pub use self::entry::{
    Bursts, Connection, Counter, Entry, Hindrance, IdleLimit, Pause, Rise, Stall, StallKind,
};
use self::entry::{CONNECTIONS_MAX, PAUSES_MAX};
use self::held::Held;
pub use self::ladder::SILENCE_MAX;
use crate::core::Snapshot;
use crate::identity::Target;
pub use crate::identity::ZONE;
use crate::util::time::{Now, Time};

/// A tick that comes this much too late is a sign of overload.
const LATE: Duration = Duration::from_millis(50);
/// A late tick adds the first number to the strain, and each other one takes off 1. At the second
/// number the pulse rests, which needs more than a fifth of all ticks to be late.
const STRAIN: (u32, u32) = (4, 120);
/// It also rests if the bot has slowed its probes by this factor, after seconds of overload.
const SLOWED_MAX: u32 = 4;
/// The time between two ticks of a pulse without peers.
const IDLE_TICK: Duration = Duration::from_secs(1);
/// How long the pulse rests on an overloaded host.
const REST: Duration = Duration::from_secs(60);
/// An entry repeats a stall for two publish intervals and this time, because a bot may miss a frame
/// or observe seldom.
const REPEATED_FOR: Duration = Duration::from_secs(45);
/// A counter that rises again within this time continues its rise.
const SAME_RISE: Duration = Duration::from_secs(30);

/// The pulse of one bot.
#[derive(Debug)]
pub struct Pulse {
    held: Vec<Held>,
    dials: Dials,
    /// Connections that have ended, and that the entry still lists.
    ended: VecDeque<Connection>,
    pauses: VecDeque<Pause>,
    rises: Vec<Rise>,
    are_counters_hidden: bool,
    /// The entry has all stalls and pauses from this time on.
    complete_since: Time,
    repeated_for: Duration,
    ticked_at: Time,
    strain: u32,
    rests_until: Time,
    hindrance: Option<Hindrance>,
}

impl Pulse {
    /// Creates a pulse without peers. The counters of a host are hidden from a pod.
    pub fn new(are_counters_hidden: bool, now: Time) -> Self {
        Self {
            held: Vec::new(),
            dials: Dials::default(),
            ended: VecDeque::new(),
            pauses: VecDeque::new(),
            rises: Vec::new(),
            are_counters_hidden,
            complete_since: now,
            repeated_for: REPEATED_FOR,
            ticked_at: now,
            strain: 0,
            rests_until: now,
            hindrance: None,
        }
    }

    /// Chooses the peers. `service` is an address that leads to any bot. Returns when to call this
    /// again: the pause grows with the mesh, so that the cost does not.
    pub fn follow(&mut self, snapshot: &Snapshot, service: Option<&Target>, now: Time) -> Time {
        self.repeated_for = snapshot.publish_interval * 2 + REPEATED_FOR;
        if snapshot.pair_interval > snapshot.planned_interval * SLOWED_MAX {
            self.rests_until = now + REST;
        }
        let chosen = match now < self.rests_until {
            true => Err(Hindrance::Overload),
            false => peers::choose(snapshot, service),
        };
        let is_busy = snapshot.is_busy();
        self.hindrance = chosen.as_ref().err().copied().or(is_busy.then_some(Hindrance::Overload));
        let chosen = chosen.unwrap_or_default();
        // A peer may be considered dead during a stall, whose end must still be seen.
        let is_needless = |held: &mut Held| !chosen.contains(held.peer()) && !held.is_undecided();
        self.ended.extend(self.held.extract_if(.., is_needless).filter_map(|mut held| held.end()));
        for (index, peer) in chosen.into_iter().enumerate() {
            let has_ladder = index == 0 || peer.instance.is_none();
            match self.held.iter_mut().find(|held| *held.peer() == peer) {
                Some(held) => held.set_ladder(has_ladder),
                None if is_busy => {}
                None => self.held.push(Held::new(peer, now)),
            }
        }
        now + Duration::from_millis(5 * snapshot.members.len().max(200) as u64)
    }

    /// The time from the latest tick to the next.
    pub fn tick_interval(&self) -> Duration {
        if self.held.is_empty() { IDLE_TICK } else { BEAT }
    }

    /// Takes the state of each socket from just before its beat. Returns the connections to open.
    pub fn tick(&mut self, readings: &[(DialId, Reading)], now: Time) -> Vec<Dial> {
        let before = std::mem::replace(&mut self.ticked_at, now);
        let late = now.since(before + self.tick_interval());
        self.strain =
            if late > LATE { self.strain + STRAIN.0 } else { self.strain.saturating_sub(1) };
        if self.strain >= STRAIN.1 {
            (self.strain, self.rests_until) = (0, now + REST);
        }
        if late > BEAT && !self.held.is_empty() {
            // It began at some time between two beats.
            self.pauses.push_back(Pause { at: before + BEAT / 2, length: late + BEAT / 2 });
        }
        for held in &mut self.held {
            self.ended.extend(held.tick(readings, late, now));
            held.dial(&mut self.dials, now);
        }
        self.dials.take()
    }

    /// Takes the result of a dial.
    pub fn handle(&mut self, id: DialId, outcome: Outcome, now: Time) {
        for held in &mut self.held {
            held.handle(id, outcome, &mut self.dials, now);
        }
    }

    /// Whether a connection is still needed.
    pub fn wants(&self, id: DialId) -> bool {
        self.held.iter().any(|held| held.wants(id))
    }

    /// Looks for the idle timeout again, without waiting for the next day.
    pub fn test_idle(&mut self, now: Time) {
        self.held.iter_mut().for_each(|held| held.test_idle(now));
    }

    /// Notes that a counter of the host rose.
    pub fn handle_rise(&mut self, mut rise: Rise) {
        let earlier = self.rises.extract_if(.., |earlier| earlier.counter == rise.counter).last();
        if let Some(earlier) = earlier.filter(|of| rise.since.since(of.until) < SAME_RISE) {
            (rise.since, rise.by) = (earlier.since, rise.by.saturating_add(earlier.by));
        }
        self.rises.push(rise);
    }

    /// The entry for the bot's row.
    pub fn entry(&mut self, now: Now) -> Entry {
        let recently = now.time.back(self.repeated_for);
        let crowded_out = self.pauses.iter().nth_back(PAUSES_MAX).map(|pause| pause.at + BEAT);
        let all = self.held.iter().filter_map(Held::connection).chain(&self.ended);
        let crowded_out = all.filter_map(Connection::crowded_out).chain(crowded_out);
        let since = crowded_out.fold(self.complete_since.max(recently), Time::max);
        self.complete_since = since;
        self.pauses.retain(|pause| pause.at >= since);
        self.rises.retain(|rise| rise.until >= recently);
        self.ended.retain(|connection| connection.until >= since);
        let all = self.held.iter_mut().filter_map(Held::connection_mut);
        let mut connections = Vec::new();
        for connection in all.chain(self.ended.iter_mut().rev()).take(CONNECTIONS_MAX) {
            connection.stalls.retain(|stall| stall.at >= since);
            connections.push(connection.clone());
        }
        self.ended.drain(..self.ended.len().saturating_sub(CONNECTIONS_MAX));
        let decided = self.held.iter().filter_map(Held::connection).map(|held| held.until);
        Entry {
            made: now,
            since,
            until: decided.fold(self.ticked_at, Time::min),
            hindrance: self.hindrance,
            are_counters_hidden: self.are_counters_hidden,
            connections,
            pauses: self.pauses.iter().copied().collect(),
            rises: self.rises.clone(),
        }
    }
}
