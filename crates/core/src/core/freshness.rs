//! Decides whether the current state of a pair is known. All readers use this rule, from the API to
//! the verdict.
//!
//! A row is current while it arrives and no newer result is known to be missing
//! ([`Snapshot::row_state`]). In a current row, a failure is valid until the source publishes a
//! successful attempt. A success is valid if the source measured the pair in one of its latest
//! turns before it published the row ([`Snapshot::success_valid_for`], [`unmeasured`]). So no
//! reader needs a timer for each pair.

use std::time::Duration;

use crate::core::{MemberView, Snapshot};
use crate::pair::series::Outcome;

/// A source is silent if its row is older than this, unless rows of this mesh are published less
/// often.
const SILENT_AFTER: Duration = Duration::from_secs(20);
/// The same, in publish intervals: two rows in sequence may be lost.
const SILENT_AFTER_ROWS: u32 = 3;
/// A source that is not overloaded measures a pair at least once in this many turns: one probe may
/// be discarded, and one may be late.
const TURNS: u32 = 3;
/// The longest duration of an attempt, plus the time for which a turn may wait for capacity.
const TURN_MARGIN: Duration = Duration::from_secs(5);

/// Why the current state of a pair is not known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Unmeasured {
    /// Its source is dead.
    SourceDead,
    /// Its source is alive, but its rows do not arrive.
    SourceSilent,
    /// The rows of its source arrive, but the source had no time to measure the pair in its latest
    /// turns.
    SourceBusy,
    /// Its source has not measured it yet.
    Never,
    /// Its latest result is out of date: a newer one has not arrived, or the target has died since.
    Old,
}

impl Unmeasured {
    /// All of them, in order.
    pub const ALL: [Self; 5] =
        [Self::SourceDead, Self::SourceSilent, Self::SourceBusy, Self::Never, Self::Old];

    /// The lower-case name, as in metrics and APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::SourceDead => "source_dead",
            Self::SourceSilent => "source_silent",
            Self::SourceBusy => "source_busy",
            Self::Never => "never",
            Self::Old => "old",
        }
    }
}

/// Whether the row of a node shows the current state of its pairs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowState {
    /// It does.
    Current,
    /// It arrives, but a newer result has been missing for too long.
    Outdated,
    /// No recent row has arrived.
    Silent,
    /// Its source is dead or left.
    Dead,
}

impl RowState {
    /// Whether rows of the node arrive.
    pub const fn is_heard(self) -> bool {
        matches!(self, Self::Current | Self::Outdated)
    }

    /// Why the current state of all pairs of this source is unknown. `None` if its row is current.
    pub const fn unmeasured(self) -> Option<Unmeasured> {
        match self {
            Self::Current => None,
            Self::Outdated => Some(Unmeasured::Old),
            Self::Silent => Some(Unmeasured::SourceSilent),
            Self::Dead => Some(Unmeasured::SourceDead),
        }
    }
}

/// Why the state of a pair is unknown although its row is current. `None` if it is known. `age` is
/// the time from the attempt to the publication of the row, and `age_max` its limit.
pub fn unmeasured(
    latest: Outcome,
    age: Duration,
    age_max: Duration,
    target_is_present: bool,
) -> Option<Unmeasured> {
    match latest {
        Outcome::Unknown => Some(Unmeasured::Never),
        // A dead node is probed rarely, so its failure is valid until the node is alive again.
        Outcome::Failed(_) => None,
        Outcome::Ok if !target_is_present => Some(Unmeasured::Old),
        Outcome::Ok if age > age_max => Some(Unmeasured::SourceBusy),
        Outcome::Ok => None,
    }
}

impl Snapshot {
    /// Whether the row of another node shows the current state of its pairs.
    pub fn row_state(&self, member: &MemberView) -> RowState {
        let now = self.now.time;
        let silent_after = SILENT_AFTER.max(self.publish_interval * SILENT_AFTER_ROWS);
        let has_recent_row = member.row.as_ref().is_some_and(|row| row.age(now) < silent_after);
        if !member.status.is_present() {
            RowState::Dead
        } else if member.row_is_of_before || !has_recent_row {
            RowState::Silent
        } else if member.takes_part
            && !member.row_holds
            && now.since(member.row_holds_at) >= SILENT_AFTER
        {
            RowState::Outdated
        } else {
            RowState::Current
        }
    }

    /// The largest age of a valid success of a pair at the time when its row is published. `None`
    /// stands for this bot, or for any node that takes part in gossip.
    pub fn success_valid_for(
        &self,
        source: Option<&MemberView>,
        target: Option<&MemberView>,
    ) -> Duration {
        if let Some(valid_for) = source.and_then(|source| source.results_valid_for) {
            return valid_for;
        }
        let interval = match target {
            // A node outside gossip may be measured less often than others.
            Some(target) if !target.takes_part => target.interval,
            _ => {
                // A row may be from a time in which the mesh was calm.
                let calm = self.own_row.as_ref().and_then(|row| row.calm_entry());
                self.planned_interval.max(calm.map_or(Duration::ZERO, |calm| calm.interval))
            }
        };
        interval * TURNS + TURN_MARGIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::row::cell::Failure;

    #[test]
    fn a_success_expires_after_some_turns_and_a_failure_does_not() {
        let (ok, failed) = (Outcome::Ok, Outcome::Failed(Failure::Timeout));
        let (here, gone) = (true, false);
        for (latest, age, target_is_present, expected) in [
            (ok, 14, here, None),
            (ok, 15, here, Some(Unmeasured::SourceBusy)),
            (ok, 0, gone, Some(Unmeasured::Old)),
            (failed, 0, here, None),
            (failed, 900, here, None),
            (failed, 900, gone, None),
            (Outcome::Unknown, 0, here, Some(Unmeasured::Never)),
            (Outcome::Unknown, 0, gone, Some(Unmeasured::Never)),
        ] {
            let (age, age_max) = (Duration::from_secs(age), Duration::from_secs(14));
            let found = unmeasured(latest, age, age_max, target_is_present);
            assert_eq!(found, expected, "{latest:?} {age:?} {target_is_present}");
        }
    }
}
