//! The pulses of all bots, over a small model of TCP that advances once in each beat.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use canary_core::pulse::{
    BEAT, Bursts, Dial, DialId, Outcome, Pulse, Purpose, Reading, SocketState,
};
use canary_core::{RowEntry, Time, Topic};
use fastrand::Rng;

use super::{HostId, World};

/// Hosts take turns, so that their beats are not in step.
const TURNS: u32 = 4;
/// The first pause before a retransmission. It doubles each time.
const RETRY: Duration = Duration::from_millis(240);

#[derive(Debug)]
pub(super) struct Pulses {
    pub(super) due: Time,
    turn: usize,
    rng: Rng,
    drivers: BTreeMap<HostId, Driver>,
}

#[derive(Debug)]
struct Driver {
    run: u64,
    pulse: Pulse,
    sockets: BTreeMap<DialId, Socket>,
    follow_at: Time,
    entry_at: Time,
}

#[derive(Debug)]
struct Socket {
    to: HostId,
    run: u64,
    port: u16,
    is_forgotten: bool,
    state: SocketState,
    answered_at: Time,
    /// When the answers arrive that wait in a queue, the earliest first.
    queued: VecDeque<Time>,
    /// Beats in a row without an answer, and whether one of them did not arrive.
    unanswered: (u32, bool),
    retry_at: Time,
}

impl Socket {
    /// Lets the answer to a beat wait so long in a queue. It does not overtake earlier ones.
    fn answer(&mut self, queueing: Duration, now: Time) {
        let previous = self.queued.back().copied().unwrap_or(now).max(now);
        let at = now + queueing;
        // A sudden delay looks like a loss to the kernel, which then sends the beat again.
        if at.since(previous) >= RETRY {
            self.state.retransmitted += 1;
            self.state.duplicates += 1;
        }
        self.queued.push_back(at.max(previous));
    }
}

impl World {
    /// Gives every bot a pulse from now on. Hosts need a [`Clock`](super::Clock) for it.
    pub fn start_pulses(&mut self, seed: u64) {
        self.pulses = Some(Pulses {
            due: self.now,
            turn: 0,
            rng: Rng::with_seed(seed),
            drivers: BTreeMap::new(),
        });
    }

    /// A firewall forgets the held connections between the hosts for which `is_between` is true.
    pub fn forget_connections(&mut self, is_between: impl Fn(HostId, HostId) -> bool) {
        for (from, driver) in self.pulses.iter_mut().flat_map(|pulses| &mut pulses.drivers) {
            driver.sockets.values_mut().for_each(|of| of.is_forgotten |= is_between(*from, of.to));
        }
    }

    /// Bursts to and from a host take this much longer, as on a link with little bandwidth. Single
    /// packets are as fast as before.
    pub fn slow_bursts(&mut self, id: HostId, excess: Duration) {
        self.hosts[id.0].burst_excess = excess;
    }

    /// Lets the hosts beat whose turn it is.
    pub(super) fn beat(&mut self) {
        let Some(mut pulses) = self.pulses.take() else { return };
        for id in self.ids().skip(pulses.turn).step_by(TURNS as usize) {
            let (now, run) = (self.now, self.run_of(id));
            if self.hosts[id.0].core.is_none()
                || self.runs_at(id, now).is_none_or(|at| at >= now + BEAT)
            {
                continue;
            }
            let new = || Driver {
                run,
                pulse: Pulse::new(false, now),
                sockets: BTreeMap::new(),
                follow_at: now,
                entry_at: now,
            };
            let driver = pulses.drivers.entry(id).or_insert_with(new);
            if driver.run != run {
                *driver = new();
            }
            self.drive(id, driver, &mut pulses.rng);
        }
        (pulses.due, pulses.turn) = (self.now + BEAT / TURNS, (pulses.turn + 1) % TURNS as usize);
        self.pulses = Some(pulses);
    }

    fn drive(&mut self, id: HostId, driver: &mut Driver, rng: &mut Rng) {
        let (now, Driver { pulse, sockets, .. }) = (self.now, &mut *driver);
        let readings: Vec<_> = sockets
            .iter_mut()
            .map(|(dial, socket)| (*dial, self.send_beat(id, socket, rng)))
            .collect();
        for dial in pulse.tick(&readings, now) {
            let outcome = self.dial(id, &dial, sockets, rng);
            pulse.handle(dial.id, outcome.unwrap_or(Outcome::Failed), now);
        }
        sockets.retain(|dial, _| pulse.wants(*dial));
        if now >= driver.follow_at
            && let Some(snapshot) = self.snapshot(id)
        {
            driver.follow_at = driver.pulse.follow(&snapshot, None, now);
        }
        if now >= driver.entry_at && self.runs_at(id, now) == Some(now) {
            driver.entry_at = now + Duration::from_secs(1);
            let packed = driver.pulse.entry(self.now_of(id)).pack();
            let entry = RowEntry::new(Topic::Pulse, packed).expect("its lists are limited");
            self.tell(id, |core, now| core.handle_entry(entry, false, now));
        }
    }

    /// Whether a packet of a connection arrives, and whether its answer does.
    fn delivers(&self, from: HostId, socket: &Socket, rng: &mut Rng) -> [bool; 2] {
        let (to, port) = (socket.to, socket.port);
        let is_up = !socket.is_forgotten
            && self.is_wired(from, to, self.now)
            && self.routes(from, to, port);
        let [there, back] =
            [(from, to), (to, from)].map(|(from, to)| rng.f64() >= self.loss_of(from, to, port));
        [is_up && there, is_up && there && back]
    }

    fn send_beat(&self, from: HostId, socket: &mut Socket, rng: &mut Rng) -> Reading {
        while let Some(&at) = socket.queued.front().filter(|at| **at <= self.now) {
            socket.answered_at = at;
            socket.queued.pop_front();
        }
        let before =
            SocketState { answered_ago: self.now.since(socket.answered_at), ..socket.state };
        if self.now < socket.retry_at {
            return Reading::Open(before);
        }
        let [has_arrived, is_answered] = self.delivers(from, socket, rng);
        let (count, has_lost) = socket.unanswered;
        let is_repeated = count >= 2 || is_answered && has_lost;
        socket.state.retransmitted += u32::from(is_repeated);
        socket.state.duplicates += u32::from(is_repeated && is_answered && !has_lost);
        if !is_answered {
            socket.unanswered = (count + 1, has_lost || !has_arrived);
            socket.retry_at = self.now + RETRY * (1 << count.min(10) >> 2);
        } else if self.run_of(socket.to) == socket.run && self.hosts[socket.to.0].runs() {
            socket.unanswered = (0, false);
            socket.answer(self.queueing(from, socket.to), self.now);
        } else {
            return Reading::Reset;
        }
        Reading::Open(before)
    }

    fn dial(
        &self,
        from: HostId,
        dial: &Dial,
        sockets: &mut BTreeMap<DialId, Socket>,
        rng: &mut Rng,
    ) -> Option<Outcome> {
        let to = *self.listening.get(&dial.peer.target)?;
        let peer = self.hosts[to.0].core.as_ref()?.record().instance;
        let socket = Socket {
            to,
            run: self.run_of(to),
            port: rng.u16(32_768..),
            is_forgotten: false,
            state: SocketState::default(),
            answered_at: self.now,
            queued: VecDeque::new(),
            unanswered: (0, false),
            retry_at: self.now,
        };
        let accepts = dial.peer.instance == Some(peer)
            && !self.hosts[to.0].paused
            && self.denied(from, to).is_none();
        (accepts && self.delivers(from, &socket, rng)[1]).then_some(())?;
        match dial.purpose {
            Purpose::Beats => {
                sockets.insert(dial.id, socket);
                Some(Outcome::Held { peer, is_relayed: false })
            }
            Purpose::Burst if self.size_limit(from, to).is_none() => {
                let has_lost = (0..Bursts::PACKETS).any(|_| !self.delivers(from, &socket, rng)[0]);
                let excess = self.hosts[from.0].burst_excess.max(self.hosts[to.0].burst_excess);
                Some(Outcome::Burst { has_lost, excess })
            }
            Purpose::Burst | Purpose::Silence(_) => None,
        }
    }
}
