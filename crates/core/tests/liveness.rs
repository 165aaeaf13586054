//! Tests the liveness of a member with a truth table: each status with each input, and the result.

use std::time::Duration;

use canary_core::liveness::{FailedAttempts, Liveness, Status, StatusChange};
use canary_core::{ActiveTime, Moment, Time, Wall};

const fn time(seconds: u64) -> Time {
    Time::from_micros(seconds * 1_000_000)
}

const fn active(seconds: u64) -> ActiveTime {
    ActiveTime::starting_at(time(seconds))
}

/// A moment of a bot whose main loop was never delayed.
fn at(seconds: u64) -> Moment {
    at_micros(seconds * 1_000_000)
}

fn at_micros(micros: u64) -> Moment {
    let time = Time::from_micros(micros);
    Moment { time, wall: Wall::default(), active: ActiveTime::starting_at(time) }
}

const NONE: Duration = Duration::ZERO;

/// Failed attempts, the first of which was at 100 s.
const SILENT: FailedAttempts = FailedAttempts {
    first_failure: time(100),
    first_failure_active: active(100),
    refused: false,
    is_private: false,
};
const REFUSED: FailedAttempts = FailedAttempts { refused: true, ..SILENT };

fn refused_since(seconds: u64) -> FailedAttempts {
    FailedAttempts { refused: true, ..FailedAttempts::unanswered(time(seconds), at(102)) }
}

fn alive() -> Liveness {
    Liveness::new(7, NONE, at(90))
}

fn suspect() -> Liveness {
    let mut liveness = alive();
    assert_eq!(liveness.suspect(SILENT, at(101)), StatusChange::Suspected);
    liveness
}

fn dead() -> Liveness {
    let mut liveness = suspect();
    assert_eq!(liveness.expire(at(103)), StatusChange::Died);
    liveness
}

fn left() -> Liveness {
    let mut liveness = alive();
    assert_eq!(liveness.leave(at(101)), StatusChange::Left);
    liveness
}

type Input = fn(&mut Liveness) -> StatusChange;

/// An input, and its result for the states alive, suspect, dead and left.
type Line = (&'static str, Input, [(StatusChange, Status); 4]);

/// Inputs after the first failure at 100 s.
const TABLE: &[Line] = {
    use Status::{Alive, Dead, Left, Suspect};
    use StatusChange as C;
    &[
        (
            "a heartbeat that was known",
            |liveness| liveness.handle_heartbeat(7, 0, Duration::ZERO, at(104)),
            [(C::None, Alive), (C::None, Suspect), (C::None, Dead), (C::None, Left)],
        ),
        (
            "a new heartbeat made before the first failure",
            |liveness| liveness.handle_heartbeat(8, 0, Duration::from_secs(5), at(104)),
            [(C::None, Alive), (C::None, Suspect), (C::None, Dead), (C::None, Left)],
        ),
        (
            "a new heartbeat made in the instant of the first failure",
            |liveness| liveness.handle_heartbeat(8, 0, Duration::from_secs(4), at(104)),
            [(C::None, Alive), (C::None, Suspect), (C::None, Dead), (C::None, Left)],
        ),
        (
            "a new heartbeat made after the first failure",
            |liveness| liveness.handle_heartbeat(8, 0, Duration::from_secs(1), at(104)),
            [(C::None, Alive), (C::Revived, Alive), (C::Revived, Alive), (C::None, Left)],
        ),
        (
            "an attempt that succeeded after the first failure",
            |liveness| liveness.evidence(time(104), at(104)),
            [(C::None, Alive), (C::Revived, Alive), (C::Revived, Alive), (C::None, Left)],
        ),
        (
            "a suspicion with newer failures than evidence",
            |liveness| liveness.suspect(SILENT, at(102)),
            [(C::Suspected, Suspect), (C::None, Suspect), (C::None, Dead), (C::None, Left)],
        ),
        (
            "a suspicion with older failures than evidence",
            |liveness| liveness.suspect(refused_since(80), at(102)),
            [(C::Refuted, Alive), (C::Refuted, Suspect), (C::None, Dead), (C::None, Left)],
        ),
        (
            "the deadline, a moment early",
            |liveness| liveness.expire(at_micros(102_999_999)),
            [(C::None, Alive), (C::None, Suspect), (C::None, Dead), (C::None, Left)],
        ),
        (
            "the deadline",
            |liveness| liveness.expire(at(103)),
            [(C::None, Alive), (C::Died, Dead), (C::None, Dead), (C::None, Left)],
        ),
        (
            "a goodbye",
            |liveness| liveness.leave(at(104)),
            [(C::Left, Left), (C::Left, Left), (C::Left, Left), (C::None, Left)],
        ),
    ]
};

#[test]
fn the_truth_table_of_liveness() {
    for (input, act, expected) in TABLE {
        for (mut liveness, expected) in
            [alive(), suspect(), dead(), left()].into_iter().zip(expected)
        {
            let before = liveness.status();
            let change = act(&mut liveness);
            assert_eq!((change, liveness.status()), *expected, "{input} on {before:?}");
        }
    }
}

#[test]
fn a_larger_heartbeat_is_never_older_than_the_one_before() {
    let mut liveness = alive();
    liveness.handle_heartbeat(8, 0, NONE, at(95));
    liveness.handle_heartbeat(9, 0, Duration::from_secs(10), at(100));
    assert_eq!((liveness.heartbeat(), liveness.beat_at()), (9, time(95)));
    assert_eq!(liveness.evidence_at(), time(95));
}

#[test]
fn a_suspicion_with_refusals_alone_lasts_half_as_long() {
    let mut liveness = alive();
    liveness.suspect(REFUSED, at(100));
    assert_eq!(liveness.deadline(), Some(at_micros(101_500_000).active));
    // After one attempt without an answer, the failures are no longer all refusals.
    liveness.suspect(SILENT, at(100));
    assert_eq!(liveness.deadline(), Some(active(103)));
}

#[test]
fn a_late_suspicion_leaves_time_to_check_the_node() {
    let mut liveness = alive();
    liveness.suspect(SILENT, at(110));
    assert_eq!(liveness.deadline(), Some(at_micros(110_500_000).active));
    assert_eq!(liveness.failed_attempts(), Some(SILENT), "it is passed on as old as it is");
}

#[test]
fn a_suspicion_of_others_replaces_a_private_one() {
    let private = FailedAttempts { is_private: true, ..SILENT };
    let theirs = refused_since(102);
    let mut liveness = alive();
    assert_eq!(liveness.suspect(private, at(102)), StatusChange::Suspected);
    assert_eq!(
        liveness.deadline(),
        Some(active(103)),
        "it is for us alone, and kills as any other"
    );
    assert_eq!(liveness.suspect(theirs, at(103)), StatusChange::Suspected);
    assert_eq!(liveness.failed_attempts(), Some(theirs));
    assert_eq!(
        liveness.since(),
        time(103),
        "it leaves as much time to ask as if it were the first"
    );
    assert_eq!(liveness.suspect(private, at(102)), StatusChange::None);
    assert_eq!(liveness.failed_attempts(), Some(theirs));
}

#[test]
fn a_private_death_is_confirmed_once() {
    let private = FailedAttempts { is_private: true, ..SILENT };
    let mut liveness = alive();
    liveness.suspect(private, at(102));
    assert!(!liveness.confirm(), "a suspect is asked about");
    liveness.expire(at(103));
    assert!(liveness.confirm());
    assert_eq!(liveness.failed_attempts(), Some(SILENT));
    for mut liveness in [liveness, alive(), suspect(), dead(), left()] {
        assert!(!liveness.confirm());
    }
}

#[test]
fn a_pause_of_this_bot_does_not_count_as_silence_of_a_node() {
    // The loop did not run for 5 s.
    let now = |seconds| Moment { active: active(seconds - 5), ..at(seconds) };
    let mut liveness = suspect();
    assert_eq!(liveness.expire(now(107)), StatusChange::None);
    assert_eq!(liveness.silence(now(110)), Duration::from_secs(15));
    assert_eq!(liveness.evidence_at(), time(90), "what others hold against it stands as it is");
    assert_eq!(liveness.clone().expire(now(108)), StatusChange::Died);
    assert_eq!(liveness.evidence(time(105), now(110)), StatusChange::Revived);
    assert_eq!(liveness.silence(now(110)), Duration::from_secs(5));
}
