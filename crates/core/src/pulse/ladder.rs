//! Finds the idle timeout of a path: several connections are silent, each for another time.

use std::time::Duration;

use super::dial::{DialId, Dials, Outcome, Peer, Purpose};
use super::entry::IdleLimit;
use crate::util::time::Time;

/// The longest silence. It exceeds the common timeout of an hour.
pub const SILENCE_MAX: Duration = Duration::from_secs(65 * 60);
/// The silences in seconds. Common timeouts are 240, 350 and 900 s.
const RUNGS: [u64; 8] = [10, 30, 60, 180, 300, 600, 1200, SILENCE_MAX.as_secs()];
/// The ladder waits so long after a connection was opened or cut, and after the previous request.
const WAIT: Duration = Duration::from_secs(60);
/// Timeouts seldom change.
const INTERVAL: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug)]
pub(super) struct Ladder {
    due: Time,
    begun: Time,
    rungs: Vec<Rung>,
    /// The longest silence that a connection has survived in this run of the ladder.
    survived: Duration,
    limit: IdleLimit,
}

#[derive(Debug)]
struct Rung {
    id: DialId,
    silence: Duration,
    is_repeat: bool,
}

impl Ladder {
    pub(super) fn new(now: Time) -> Self {
        let (survived, limit) = Default::default();
        Self { due: now + WAIT, begun: Time::ZERO, rungs: Vec::new(), survived, limit }
    }

    pub(super) fn limit(&self) -> IdleLimit {
        self.limit
    }

    pub(super) fn wants(&self, id: DialId) -> bool {
        self.rungs.iter().any(|rung| rung.id == id)
    }

    pub(super) fn request(&mut self, now: Time) {
        self.due = now.max(self.begun + WAIT);
    }

    /// Starts again later, because a fault has also ended a connection that was not idle.
    pub(super) fn interrupt(&mut self, now: Time) {
        if !std::mem::take(&mut self.rungs).is_empty() {
            self.due = now + WAIT;
        }
    }

    pub(super) fn dial(&mut self, peer: &Peer, dials: &mut Dials, now: Time) {
        if now >= self.due {
            (self.due, self.begun, self.survived) = (now + INTERVAL, now, Duration::ZERO);
            let rung = |silence| Rung {
                id: dials.add(peer, Purpose::Silence(silence)),
                silence,
                is_repeat: false,
            };
            self.rungs = RUNGS.map(Duration::from_secs).map(rung).into();
        }
    }

    pub(super) fn handle(&mut self, id: DialId, outcome: Outcome, peer: &Peer, dials: &mut Dials) {
        let Some(rung) = self.rungs.extract_if(.., |rung| rung.id == id).next() else { return };
        let silence = rung.silence;
        match outcome {
            _ if silence <= self.survived => {}
            Outcome::Silence { has_survived: true } => {
                self.survived = silence;
                self.limit.survived = self.limit.survived.max(silence);
                self.limit.dropped.take_if(|dropped| *dropped <= silence);
            }
            Outcome::Silence { .. } if rung.is_repeat => {
                self.limit = IdleLimit { survived: self.survived, dropped: Some(silence) };
                self.rungs.retain(|rung| rung.silence < silence);
            }
            // A firewall that loses its state once looks like a timeout.
            Outcome::Silence { .. } => {
                let id = dials.add(peer, Purpose::Silence(silence));
                self.rungs.push(Rung { id, silence, is_repeat: true });
            }
            // The result lacks this rung, so the ladder runs again when all others are done.
            _ => self.due = self.due.min(self.begun + SILENCE_MAX * 3),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::identity::Target;

    /// Runs the ladder once. `survives` gets the seconds of a silence, and whether it is a repeat.
    fn run(ladder: &mut Ladder, survives: fn(u64, bool) -> bool) -> (u64, Option<u64>) {
        let peer = &Peer { target: Target::new("duck", 8081).unwrap(), instance: None };
        let dials = &mut Dials::default();
        ladder.dial(peer, dials, ladder.due);
        while let Some(rung) = ladder.rungs.iter().min_by_key(|rung| rung.silence) {
            let has_survived = survives(rung.silence.as_secs(), rung.is_repeat);
            ladder.handle(rung.id, Outcome::Silence { has_survived }, peer, dials);
        }
        (ladder.limit.survived.as_secs(), ladder.limit.dropped.map(|at| at.as_secs()))
    }

    #[test]
    fn the_limit_follows_the_timeout_and_ignores_a_single_flush() {
        let ladder = &mut Ladder::new(Time::ZERO);
        assert_eq!(run(ladder, |silence, _| silence < 350), (300, Some(600)));
        assert_eq!(run(ladder, |silence, _| silence < 240), (180, Some(300)));
        assert_eq!(run(ladder, |silence, is_repeat| silence < 100 || is_repeat), (3900, None));
    }
}
