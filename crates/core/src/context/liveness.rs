//! The liveness of one member, derived from evidence that it runs and from failed attempts to reach
//! it. It is a plain state machine, tested as a truth table.

use std::time::Duration;

use crate::limits::{DEATH_AFTER_REFUSAL, DEATH_AFTER_SILENCE, LATE_SUSPICION_TIME};
use crate::row::Version;
use crate::util::time::{ActiveTime, Moment, Time};

/// The state of a member, as this bot sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Status {
    /// There is evidence that it runs.
    Alive,
    /// Attempts to reach it failed, and there is no newer evidence yet.
    Suspect,
    /// It was suspected, and no newer evidence arrived in time.
    Dead,
    /// It announced that it leaves.
    Left,
}

impl Status {
    /// Whether the member counts as present: it is alive, or suspected and not yet dead.
    pub const fn is_present(self) -> bool {
        matches!(self, Self::Alive | Self::Suspect)
    }

    /// The lower-case name, as in metrics and APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Suspect => "suspect",
            Self::Dead => "dead",
            Self::Left => "left",
        }
    }
}

/// The state of one incarnation of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Liveness {
    status: Status,
    /// When the status began.
    since: Time,
    /// The highest heartbeat received.
    heartbeat: u64,
    /// When that heartbeat was made, estimated from its age on arrival.
    beat_at: Time,
    /// The version of its row in which a pair last changed its state, as of that heartbeat.
    changed: Version,
    /// When the latest evidence of any kind happened.
    evidence_at: Time,
    /// The same on the active clock of this bot.
    evidence_at_active: ActiveTime,
    /// When the status began, on the active clock.
    since_active: ActiveTime,
    /// The failures that made it suspect or dead. A dead member keeps them, because only newer
    /// evidence revives it.
    failed_attempts: Option<FailedAttempts>,
}

/// Failed attempts to reach a member: the reason for a suspicion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailedAttempts {
    /// When the first of them failed or became overdue.
    pub first_failure: Time,
    /// The same on the active clock of this bot.
    pub first_failure_active: ActiveTime,
    /// Whether every attempt was refused. `false` if any attempt got no answer at all.
    pub refused: bool,
    /// Whether this bot keeps the suspicion to itself, because it has received nothing from any
    /// node since then. Its own network may have failed.
    pub is_private: bool,
}

impl FailedAttempts {
    /// The reason for a shared suspicion: attempts have got no answer since `first_failure`.
    pub fn unanswered(first_failure: Time, now: Moment) -> Self {
        let first_failure_active = now.active_at(first_failure);
        Self { first_failure, first_failure_active, refused: false, is_private: false }
    }

    /// Adds the attempts of another suspicion of the same member.
    fn merge(&mut self, other: Self) {
        self.first_failure = self.first_failure.min(other.first_failure);
        self.first_failure_active = self.first_failure_active.min(other.first_failure_active);
        self.refused &= other.refused;
    }

    /// Time from the first failure until the member is considered dead.
    pub fn death_after(&self) -> Duration {
        if self.refused { DEATH_AFTER_REFUSAL } else { DEATH_AFTER_SILENCE }
    }
}

/// How an input changed the status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusChange {
    /// Nothing that peers have to learn.
    None,
    /// It is suspect now.
    Suspected,
    /// It is dead now.
    Died,
    /// It is alive again.
    Revived,
    /// It has left.
    Left,
    /// The suspicion is wrong: this bot already has newer evidence.
    Refuted,
}

impl Liveness {
    /// The state of a new incarnation, whose first known heartbeat was made `age` ago.
    pub fn new(heartbeat: u64, age: Duration, now: Moment) -> Self {
        let at = now.time.back(age);
        Self {
            status: Status::Alive,
            since: now.time,
            heartbeat,
            beat_at: at,
            changed: 0,
            evidence_at: at,
            evidence_at_active: now.active_at(at),
            since_active: now.active,
            failed_attempts: None,
        }
    }

    /// The state of a missing node: peers expect it and consider it dead. Its latest heartbeat was
    /// made `age` ago.
    pub fn missing(heartbeat: u64, age: Duration, now: Moment) -> Self {
        let silent = Self::new(heartbeat, age, now);
        // Only evidence that is newer than its silence revives it.
        let attempts = FailedAttempts::unanswered(silent.evidence_at, now);
        Self {
            status: Status::Dead,
            since: silent.evidence_at,
            failed_attempts: Some(attempts),
            ..silent
        }
    }

    /// The current status.
    pub fn status(&self) -> Status {
        self.status
    }

    /// When the status began.
    pub fn since(&self) -> Time {
        self.since
    }

    /// The highest heartbeat received.
    pub fn heartbeat(&self) -> u64 {
        self.heartbeat
    }

    /// When that heartbeat was made.
    pub fn beat_at(&self) -> Time {
        self.beat_at
    }

    /// The version of its row in which a pair last changed its state, as of its highest heartbeat.
    /// 0 if none did.
    pub fn changed(&self) -> Version {
        self.changed
    }

    /// When the latest evidence happened.
    pub fn evidence_at(&self) -> Time {
        self.evidence_at
    }

    /// Time without evidence. For a present member the active clock measures it: time in which
    /// this bot did not run does not count as silence of the member.
    pub fn silence(&self, now: Moment) -> Duration {
        if self.status.is_present() { self.unheard(now) } else { now.time.since(self.evidence_at) }
    }

    /// Time without evidence, measured on the active clock.
    pub fn unheard(&self, now: Moment) -> Duration {
        now.active.since(self.evidence_at_active)
    }

    /// The failures that made it suspect or dead.
    pub fn failed_attempts(&self) -> Option<FailedAttempts> {
        self.failed_attempts
    }

    /// When a suspect is considered dead unless newer evidence arrives. If a bot learns of a
    /// suspicion late, it may have missed the refutation too. So the deadline always leaves time to
    /// ask the node.
    pub fn deadline(&self) -> Option<ActiveTime> {
        if self.status != Status::Suspect {
            return None;
        }
        let attempts = self.failed_attempts?;
        let regular = attempts.first_failure_active + attempts.death_after();
        Some(regular.max(self.since_active + LATE_SUSPICION_TIME))
    }

    /// Handles a heartbeat that was made `age` ago, and the `changed` version that came with it.
    /// Only a higher heartbeat is evidence. Otherwise two peers could keep a dead member alive by
    /// repeating the same heartbeat to each other.
    pub fn handle_heartbeat(
        &mut self,
        heartbeat: u64,
        changed: Version,
        age: Duration,
        now: Moment,
    ) -> StatusChange {
        if heartbeat == self.heartbeat {
            self.changed = self.changed.max(changed);
        }
        if heartbeat <= self.heartbeat {
            return StatusChange::None;
        }
        self.heartbeat = heartbeat;
        self.changed = changed;
        // Heartbeats are made in order, so a newer one never gets an earlier time, whatever age is
        // reported.
        self.beat_at = self.beat_at.max(now.time.back(age));
        self.evidence(self.beat_at, now)
    }

    /// Handles evidence that the member ran at `at`: an attempt was answered, or its heartbeat
    /// advanced.
    pub fn evidence(&mut self, at: Time, now: Moment) -> StatusChange {
        if at > self.evidence_at {
            self.evidence_at = at;
            self.evidence_at_active = self.evidence_at_active.max(now.active_at(at));
        }
        let is_too_old =
            self.failed_attempts.is_some_and(|attempts| self.evidence_at <= attempts.first_failure);
        if self.status == Status::Left || is_too_old {
            return StatusChange::None;
        }
        self.failed_attempts = None;
        if self.status == Status::Alive {
            return StatusChange::None;
        }
        self.enter(Status::Alive, now);
        StatusChange::Revived
    }

    /// Handles a suspicion: attempts failed, and no bot that was asked could reach the member.
    pub fn suspect(&mut self, attempts: FailedAttempts, now: Moment) -> StatusChange {
        if !self.status.is_present() {
            return StatusChange::None;
        }
        if self.evidence_at > attempts.first_failure {
            return StatusChange::Refuted;
        }
        if self.status == Status::Suspect {
            if attempts.is_private {
                return StatusChange::None;
            }
            let Some(held) = &mut self.failed_attempts else { return StatusChange::None };
            if !held.is_private {
                held.merge(attempts);
                return StatusChange::None;
            }
            // A shared suspicion replaces a private one.
        }
        self.failed_attempts = Some(attempts);
        self.enter(Status::Suspect, now);
        StatusChange::Suspected
    }

    /// Marks a suspect as dead if its deadline has passed.
    pub fn expire(&mut self, now: Moment) -> StatusChange {
        if self.deadline().is_none_or(|deadline| deadline > now.active) {
            return StatusChange::None;
        }
        self.enter(Status::Dead, now);
        StatusChange::Died
    }

    /// Marks a member as dead since its latest evidence, without the wait of a suspicion.
    pub(crate) fn go_missing(&mut self, now: Moment) -> StatusChange {
        if !self.status.is_present() {
            return StatusChange::None;
        }
        *self = Self::missing(self.heartbeat, now.time.since(self.evidence_at), now);
        StatusChange::Died
    }

    /// Handles a goodbye of the member. After that only a new incarnation is alive again.
    pub fn leave(&mut self, now: Moment) -> StatusChange {
        if self.status == Status::Left {
            return StatusChange::None;
        }
        self.enter(Status::Left, now);
        StatusChange::Left
    }

    /// Handles the report of a peer that the member left. The last evidence of it is `silent_for`
    /// old.
    pub(crate) fn left(&mut self, silent_for: Duration, now: Moment) -> StatusChange {
        let change = self.leave(now);
        if change == StatusChange::Left {
            self.since = now.time.back(silent_for);
        }
        change
    }

    /// Call this when an attempt fails that began after this bot received messages from other nodes
    /// again. The death of the member is then no longer explained by a failure of our own network,
    /// so it can be shared. Returns whether it was not shared before.
    pub fn confirm(&mut self) -> bool {
        match &mut self.failed_attempts {
            Some(attempts) if attempts.is_private && self.status == Status::Dead => {
                attempts.is_private = false;
                true
            }
            _ => false,
        }
    }

    fn enter(&mut self, status: Status, now: Moment) {
        self.status = status;
        self.since = now.time;
        self.since_active = now.active;
    }
}
