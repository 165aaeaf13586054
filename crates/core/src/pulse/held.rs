//! The connection to one peer: opens it, replaces it if it was cut, and tests its path.

use std::collections::VecDeque;
use std::time::Duration;

use super::beats::{BEAT, Beats, Reading};
use super::dial::{DialId, Dials, Outcome, Peer, Purpose};
use super::entry::{Bursts, Connection, Stall, StallKind};
use super::ladder::Ladder;
use crate::identity::Instance;
use crate::util::time::Time;

/// After this silence, a second connection tests whether only the first one is broken.
const SPARE_AFTER: Duration = Duration::from_millis(500);
/// After a break, a new connection often works before the old one has retransmitted. If the old one
/// retransmits so many more times, the first of them was not answered either.
const CUT_RETRANSMISSIONS: u32 = 2;
/// A longer silence is an outage, which the probes report.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// The pause after a failed dial doubles from the first time to the second.
const REDIAL: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(30));
/// The pause between two bursts, which take 0.7 kB/s. One that loses packets is repeated sooner.
const BURST_PAUSE: (Duration, Duration) = (Duration::from_secs(20), Duration::from_secs(3));

#[derive(Debug)]
pub(super) struct Held {
    peer: Peer,
    open: Option<Open>,
    /// The connection that will be used if none is open, or if the open one was cut.
    spare: Option<(DialId, Option<Accepted>)>,
    dial_at: Time,
    failures: u32,
    burst: Option<DialId>,
    burst_at: Time,
    /// The excess time of the latest bursts. `None` for one that lost packets.
    bursts: VecDeque<Option<Duration>>,
    ladder: Ladder,
    has_ladder: bool,
}

#[derive(Debug)]
struct Open {
    id: DialId,
    beats: Beats,
    is_reset: bool,
    connection: Connection,
}

#[derive(Clone, Copy, Debug)]
struct Accepted {
    peer: Instance,
    is_relayed: bool,
    /// The retransmissions of the open connection at that time.
    retransmitted: u32,
}

impl Open {
    fn is_silent(&self, now: Time) -> bool {
        self.is_reset || self.beats.waiting_since().is_some_and(|at| now.since(at) >= SPARE_AFTER)
    }
}

impl Held {
    pub(super) fn new(peer: Peer, now: Time) -> Self {
        // Bursts that are sent together would fill each other's queues.
        let turn = peer.instance.map_or(0, |instance| instance.0) ^ now.micros();
        Self {
            peer,
            open: None,
            spare: None,
            dial_at: now,
            failures: 0,
            burst: None,
            burst_at: now + BURST_PAUSE.0 * (turn % 199) as u32 / 199,
            bursts: VecDeque::new(),
            ladder: Ladder::new(now),
            has_ladder: false,
        }
    }

    pub(super) fn peer(&self) -> &Peer {
        &self.peer
    }

    pub(super) fn connection(&self) -> Option<&Connection> {
        self.open.as_ref().map(|open| &open.connection)
    }

    pub(super) fn connection_mut(&mut self) -> Option<&mut Connection> {
        self.open.as_mut().map(|open| &mut open.connection)
    }

    /// Whether the connection is in a stall of which the end is not known yet.
    pub(super) fn is_undecided(&self) -> bool {
        self.open.is_some() && (self.spare.is_some() || self.failures > 0)
    }

    pub(super) fn set_ladder(&mut self, has_ladder: bool) {
        self.has_ladder = has_ladder;
    }

    pub(super) fn test_idle(&mut self, now: Time) {
        self.ladder.request(now);
    }

    pub(super) fn wants(&self, id: DialId) -> bool {
        let open = self.open.as_ref().map(|open| open.id);
        [open, self.spare.map(|(id, _)| id), self.burst].contains(&Some(id))
            || self.ladder.wants(id)
    }

    /// Closes the connection, and returns its record.
    pub(super) fn end(&mut self) -> Option<Connection> {
        let connection = self.open.take()?.connection;
        self.bursts.clear();
        self.ladder.interrupt(connection.until);
        Some(connection)
    }

    /// Reads the socket, `late` after its time. Returns the record of a connection that has ended.
    pub(super) fn tick(
        &mut self,
        readings: &[(DialId, Reading)],
        late: Duration,
        now: Time,
    ) -> Option<Connection> {
        let Some(open) = &mut self.open else { return self.use_spare(now) };
        if late > BEAT {
            open.beats.resume();
        }
        match readings.iter().find(|(id, _)| *id == open.id).map(|(_, reading)| *reading) {
            // The peer may have given up during so long a pause.
            _ if late >= SILENCE_MAX => return self.end(),
            _ if open.is_reset => {}
            Some(Reading::Open(state)) => open.beats.read(state, &mut open.connection, now),
            Some(Reading::Reset) => open.is_reset = true,
            Some(Reading::Closed) | None => return self.end(),
        }
        if !open.is_silent(now) {
            (self.spare, self.failures) = (None, 0);
            return None;
        }
        let at = open.beats.waiting_since().unwrap_or(open.connection.until);
        let length = now.since(at);
        let Some((_, Some(spare))) = self.spare else {
            return if length >= SILENCE_MAX { self.end() } else { None };
        };
        let repeated = open.beats.retransmitted().saturating_sub(spare.retransmitted);
        let kind = match open.is_reset || repeated >= CUT_RETRANSMISSIONS {
            true => StallKind::Cut,
            false if length >= SILENCE_MAX => StallKind::Dropped,
            false => return None,
        };
        open.connection.stalls.push(Stall { at, length, kind });
        open.connection.until = now;
        self.ladder.interrupt(now);
        self.use_spare(now)
    }

    /// Goes on with the spare connection, if it is ready. Its record continues the earlier one,
    /// unless another bot answered. Then the earlier one is returned.
    fn use_spare(&mut self, now: Time) -> Option<Connection> {
        let Some((id, Some(Accepted { peer, is_relayed, .. }))) = self.spare else { return None };
        let mut earlier = self.open.take().map(|open| open.connection);
        let connection = earlier.take_if(|earlier| earlier.peer == peer).unwrap_or(Connection {
            is_service: self.peer.instance.is_none(),
            is_relayed,
            idle: self.ladder.limit(),
            ..Connection::new(peer, now)
        });
        self.open = Some(Open { id, beats: Beats::default(), is_reset: false, connection });
        (self.spare, self.failures) = (None, 0);
        earlier
    }

    /// Adds the dials that are due.
    pub(super) fn dial(&mut self, dials: &mut Dials, now: Time) {
        if self.open.as_ref().is_none_or(|open| open.is_silent(now)) {
            if self.spare.is_none() && now >= self.dial_at {
                self.spare = Some((dials.add(&self.peer, Purpose::Beats), None));
                self.dial_at = now + REDIAL.0;
            }
            return;
        }
        if now >= self.burst_at && self.peer.instance.is_some() {
            self.burst = Some(dials.add(&self.peer, Purpose::Burst));
            self.burst_at = now + BURST_PAUSE.0;
        }
        if self.has_ladder {
            self.ladder.dial(&self.peer, dials, now);
        }
    }

    pub(super) fn handle(&mut self, id: DialId, outcome: Outcome, dials: &mut Dials, now: Time) {
        if self.spare.take_if(|(spare, _)| *spare == id).is_some() {
            if let Outcome::Held { peer, is_relayed } = outcome {
                let retransmitted = self.open.as_ref().map_or(0, |open| open.beats.retransmitted());
                self.spare = Some((id, Some(Accepted { peer, is_relayed, retransmitted })));
            } else {
                self.dial_at = now + (REDIAL.0 * (1 << self.failures.min(8))).min(REDIAL.1);
                self.failures += 1;
            }
        } else if self.burst.take_if(|burst| *burst == id).is_some() {
            self.add_burst(outcome, now);
        } else {
            self.ladder.handle(id, outcome, &self.peer, dials);
        }
        if let Some(Open { connection, .. }) = &mut self.open {
            connection.idle = self.ladder.limit();
            connection.bursts = match self.bursts.iter().flatten().min() {
                _ if self.bursts.len() < Bursts::COUNT => Bursts::Unknown,
                Some(best) => Bursts::Take(*best),
                None => Bursts::Fail,
            };
        }
    }

    fn add_burst(&mut self, outcome: Outcome, now: Time) {
        let Outcome::Burst { has_lost, excess } = outcome else {
            // If no connection or no large packet gets through, the probes report that.
            return self.bursts.clear();
        };
        self.bursts.push_front((!has_lost).then_some(excess));
        self.bursts.truncate(Bursts::COUNT);
        let is_known =
            self.bursts.len() == Bursts::COUNT && self.bursts.iter().all(Option::is_none);
        if has_lost && !is_known {
            self.burst_at = now + BURST_PAUSE.1;
        }
    }
}
