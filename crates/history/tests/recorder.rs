//! Tests the records that a recorder makes from the snapshots of a bot.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::support::{Lab, name};
use canary_core::{Attempt, Failure, LatencyCode, Pair, Status, Timing, Wall};
use canary_history::{
    Answer, Change, History, Minute, Question, Record, Recorder, Row, Sample, Seconds, Wanted,
    answer, gaps, lacking, packed, read,
};

/// Records some minutes. The lab begins in the middle of a minute.
fn record(lab: &mut Lab, recorder: &mut Recorder, seconds: u64) -> Vec<Record> {
    (0..seconds).flat_map(|_| recorder.observe(&lab.second())).collect()
}

fn of_pair(records: &[Record], source: usize, target: usize) -> History {
    History::of(records, &name(source), &name(target))
}

/// The records after they were packed and read again.
fn repacked(written: &[Record]) -> Vec<Record> {
    let mut records = Vec::new();
    let all = Wanted::all(Minute(0)..=Minute(u32::MAX));
    read(&packed(written, usize::MAX), &all, &mut |record| records.push(record)).unwrap();
    records
}

#[test]
fn the_rows_of_a_small_mesh_are_recorded_with_each_change() {
    let mut lab = Lab::new(5, 2);
    let mut recorder = Recorder::default();
    let mut records = record(&mut lab, &mut recorder, 130);
    lab.failing.insert((2, 3, Failure::Timeout));
    let broken_at = lab.now().wall.unix_millis();
    records.extend(record(&mut lab, &mut recorder, 90));
    lab.failing.clear();
    records.extend(record(&mut lab, &mut recorder, 120));

    let history = of_pair(&records, 2, 3);
    let states: Vec<_> = history.changes.iter().map(|Change { failure, .. }| *failure).collect();
    assert_eq!(states, [Some(Failure::Timeout), None]);
    let at = history.changes[0].at.unix_millis();
    assert!(at.abs_diff(broken_at) <= 2_000, "{at} {broken_at}");
    let failures: u16 = history.samples.values().map(|sample| sample.failures).sum();
    assert!((85..=92).contains(&failures), "{failures}");

    let healthy = of_pair(&records, 4, 1);
    assert!(healthy.changes.is_empty());
    // The first minute began before this bot did, so only the other node knows all of it.
    assert_eq!(healthy.samples.len(), 5);
    for sample in healthy.samples.values() {
        assert!(sample.failures == 0 && sample.failure.is_none());
        let millis = sample.median().unwrap().as_secs_f64() * 1e3;
        assert!((2.0..2.5).contains(&millis), "{millis}");
    }
    let nodes = records.iter().find_map(|record| match record {
        Record::Nodes(nodes) => Some(nodes),
        _ => None,
    });
    assert_eq!(nodes.unwrap().nodes.len(), 5);
}

#[test]
fn a_bot_that_was_cut_off_copies_no_more_rows_than_before() {
    let mut lab = Lab::new(100, 0);
    let mut recorder = Recorder::default();
    // Returns how many rows a minute has, while all pairs to one host fail for a moment.
    let sources = |lab: &mut Lab, recorder: &mut Recorder| {
        record(lab, recorder, 2);
        lab.failing.extend((2..100).map(|source| (source, 1, Failure::Timeout)));
        record(lab, recorder, 2);
        lab.failing.clear();
        let changes = recorder.so_far(&lab.second()).into_iter();
        let sources = changes.filter_map(|record| record.source().cloned());
        sources.collect::<BTreeSet<_>>().len()
    };
    let before = sources(&mut lab, &mut recorder);
    lab.status[1..].fill(Status::Dead);
    record(&mut lab, &mut recorder, 60);
    lab.status.fill(Status::Alive);
    let after = sources(&mut lab, &mut recorder);
    assert!((8..=before).contains(&after) && before < 30, "{before} rows before, {after} after");
}

#[test]
fn another_kind_of_failure_has_its_own_time() {
    let mut lab = Lab::new(5, 2);
    let mut recorder = Recorder::default();
    let mut records = record(&mut lab, &mut recorder, 130);
    let mut begun = Vec::new();
    for failure in [Failure::Refused, Failure::Timeout, Failure::Refused] {
        lab.failing.clear();
        lab.failing.insert((2, 3, failure));
        begun.push(lab.now().wall.unix_millis());
        records.extend(record(&mut lab, &mut recorder, 200));
    }
    let changes = of_pair(&records, 2, 3).changes;
    assert_eq!(changes.len(), 3, "{changes:?}");
    for (change, begun) in changes.iter().zip(&begun) {
        assert!(change.at.unix_millis().abs_diff(*begun) <= 2_000, "{change:?} {begun}");
    }
    let before: Vec<_> = changes.iter().map(|change| change.failed_before).collect();
    assert_eq!(before, [false, true, true]);
}

#[test]
fn a_row_that_does_not_arrive_is_a_gap() {
    let mut lab = Lab::new(5, 0);
    let mut recorder = Recorder::default();
    let mut records = record(&mut lab, &mut recorder, 120);
    lab.late.insert(2);
    records.extend(record(&mut lab, &mut recorder, 300));
    lab.late.clear();
    records.extend(record(&mut lab, &mut recorder, 120));
    let history = of_pair(&records, 2, 3);
    let (first, last) =
        (*history.samples.keys().next().unwrap(), *history.samples.keys().last().unwrap());
    let missing: Vec<_> = (first.0..=last.0)
        .filter(|minute| !history.samples.contains_key(&Minute(*minute)))
        .collect();
    // The five minutes begin and end in the middle of a minute.
    assert_eq!(missing.len(), 6, "{missing:?}");
    // The others were recorded the whole time.
    assert!(of_pair(&records, 1, 3).samples.len() >= 8);
}

#[test]
fn a_minute_that_this_bot_saw_only_in_part_has_no_copy() {
    let restart: fn(&mut Lab) = |lab| lab.status[2] = Status::Dead;
    let stall: fn(&mut Lab) = |lab| lab.seconds += 30;
    for interrupt in [restart, stall] {
        let mut lab = Lab::new(5, 0);
        let mut recorder = Recorder::default();
        // The lab begins 20 s after a full minute.
        let mut records = record(&mut lab, &mut recorder, 105);
        let minute = Minute::of(lab.now().wall);
        interrupt(&mut lab);
        records.extend(record(&mut lab, &mut recorder, 10));
        lab.status[2] = Status::Alive;
        assert!(recorder.missed(&lab.second()).any(|source| *source == name(2)));
        records.extend(record(&mut lab, &mut recorder, 120));
        assert_eq!(recorder.missed(&lab.second()).count(), 0);
        let samples = of_pair(&records, 2, 3).samples;
        let is_copied = [-1, 0, 1].map(|later| samples.contains_key(&minute.plus(later)));
        assert_eq!(is_copied, [true, false, true]);
    }
}

#[test]
fn a_copy_has_the_last_minute_of_a_node_that_leaves_or_dies() {
    for status in [Status::Left, Status::Dead] {
        let mut lab = Lab::new(5, 0);
        let mut recorder = Recorder::default();
        // The lab begins 20 s after a full minute.
        let mut records = record(&mut lab, &mut recorder, 110);
        let minute = Minute::of(lab.now().wall);
        lab.failing.insert((2, 3, Failure::Timeout));
        records.extend(record(&mut lab, &mut recorder, 20));
        lab.status[2] = status;
        lab.late.insert(2);
        records.extend(record(&mut lab, &mut recorder, 120));
        let samples = of_pair(&records, 2, 3).samples;
        let (last, sample) = samples.last_key_value().unwrap();
        assert_eq!((*last, sample.failure), (minute, Some(Failure::Timeout)), "{status:?}");
        let unmeasured: Vec<_> = sample.unmeasured.periods(minute).collect();
        let [rest] = &unmeasured[..] else { panic!("{unmeasured:?}") };
        assert!((29..=31).contains(&rest.end.since(rest.start).as_secs()), "{rest:?}");
    }
}

#[test]
fn a_source_completes_a_part_of_a_minute_and_no_probe_counts_twice() {
    let minute = Minute(1_000);
    let part = Seconds::of(minute, &(minute.start()..Wall::from_unix_millis(60_020_000)));
    let whole = Sample { attempts: 20, failures: 9, ..Sample::default() };
    let copied = Sample { attempts: 7, failures: 1, unmeasured: !part, ..whole };
    let [own, mut copy] = [whole, copied].map(|sample| {
        vec![Record::Row(Row { source: name(0), minute, samples: vec![(name(1), sample)] })]
    });
    for _ in 0..2 {
        copy.extend(lacking(copy.clone(), own.clone()));
        assert_eq!(of_pair(&copy, 0, 1).samples[&minute], whole);
    }
}

#[test]
fn a_dead_node_that_was_removed_no_longer_fails() {
    let mut lab = Lab::new(5, 0);
    let mut recorder = Recorder::default();
    let mut records = record(&mut lab, &mut recorder, 70);
    lab.lose(3, Failure::Timeout);
    records.extend(record(&mut lab, &mut recorder, 60));
    lab.status[3] = Status::Left;
    lab.unmeasured.insert((2, 3));
    let removed = Minute::of(lab.now().wall);
    records.extend(record(&mut lab, &mut recorder, 180));
    assert_eq!(of_pair(&records, 2, 3).samples.keys().last(), Some(&removed));
}

#[test]
fn a_failure_between_two_snapshots_is_recorded_with_its_kind() {
    let mut lab = Lab::new(2, 0);
    let mut recorder = Recorder::default();
    let ok = Attempt::Ok(Timing::new(Duration::from_millis(2), Duration::ZERO));
    let (mut attempts, mut records) = (Vec::new(), Vec::new());
    // The probe after a timeout is due at once.
    let timeout = Attempt::Failed(Failure::Timeout);
    for (seconds, results) in [(1, &[ok][..]), (4, &[timeout, ok]), (60, &[ok])] {
        lab.seconds += seconds - 1;
        let mut snapshot = lab.second();
        attempts.extend(results.iter().map(|attempt| (*attempt, snapshot.now)));
        snapshot.members[0].pair = Arc::new(Pair::measured(attempts.clone()));
        records.extend(recorder.observe(&snapshot));
    }
    let changes = of_pair(&records, 0, 1).changes;
    let begun = attempts[0].1.wall.unix_millis();
    let state = |change: &Change| (change.at.unix_millis() - begun, change.failure);
    let states: Vec<_> = changes.iter().map(state).collect();
    assert_eq!(states, [(2_000, Some(Failure::Timeout)), (4_000, None)]);
}

#[test]
fn a_pair_is_slow_by_the_baseline_that_its_source_knew() {
    let mut lab = Lab::new(5, 0);
    lab.slow.insert((2, 3));
    let records = repacked(&record(&mut lab, &mut Recorder::default(), 300));
    let last = Minute::of(lab.now().wall).plus(-1);
    // Only an incident tells a slow network from a busy host.
    for (target, cause) in [(3, Answer::Unknown), (4, Answer::NotNetwork)] {
        // The pair was slow in all of its record.
        let history = of_pair(&records, 2, target);
        let minutes = last.plus(-2)..=last;
        let baseline = history.median(&minutes);
        let period = minutes.start().start()..last.plus(1).start();
        let (source, target) = (&name(2), &name(target));
        let question = Question { baseline, ..Question::new(source, target, period) };
        let finding = answer(&question, &history, &History::default(), &[]);
        assert_eq!(finding.cause, cause, "{}", finding.sentence);
        assert!(finding.baseline < Some(LatencyCode::encode(Duration::from_millis(3)).decode()));
    }
}

#[test]
fn a_dead_target_stays_failed_although_it_is_probed_seldom() {
    let mut lab = Lab::new(5, 0);
    let mut recorder = Recorder::default();
    let mut records = record(&mut lab, &mut recorder, 70);
    lab.lose(3, Failure::Timeout);
    records.extend(record(&mut lab, &mut recorder, 300));
    let history = of_pair(&records, 2, 3);
    let last = history.samples.values().last().unwrap();
    assert_eq!(last.failure, Some(Failure::Timeout));
    // A dead node measures nothing.
    let dead = of_pair(&records, 3, 2);
    assert!(dead.samples.len() <= 3, "{}", dead.samples.len());
    let is_dead = |record: &Record| match record {
        Record::Nodes(nodes) => nodes.nodes.contains(&(name(3), Status::Dead)),
        _ => false,
    };
    assert!(records.iter().any(is_dead));
}

#[test]
fn a_large_mesh_that_changes_all_the_time_is_not_listed_in_every_minute() {
    let is_list = |record: &Record| matches!(record, Record::Members(_));
    for (nodes, expected) in [(5, 20), (500, 10)] {
        let mut lab = Lab::new(nodes, 0);
        lab.published_every = 3_600;
        lab.second();
        let mut recorder = Recorder::default();
        // One node is dead in each minute, and always another one.
        let mut minute = |number: usize, status: Status| {
            lab.status = vec![Status::Alive; nodes];
            lab.status[1 + number % 3] = status;
            lab.seconds += 59;
            let mut snapshot = lab.second();
            let silent = snapshot.now.time.back(Duration::from_secs(30));
            snapshot.members.iter_mut().for_each(|member| member.evidence_at = silent);
            snapshot
        };
        let mut listed = 0;
        for number in 0..20 {
            let records = recorder.observe(&minute(number, Status::Dead));
            listed += usize::from(records.iter().any(is_list));
        }
        assert_eq!(listed, expected, "{nodes} nodes");
        let left = recorder.observe(&minute(20, Status::Left));
        assert!(left.iter().any(is_list), "the next run must not expect a node that left");
        let last = recorder.finish(&minute(21, Status::Dead));
        assert!(last.iter().any(is_list), "the bot stops");
    }
}

/// The fault that a test causes for a bot that measures its only peer every 3 s.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Pause {
    Restart,
    Stall,
    TargetStops,
    /// Only the thread of the history waits. The probes go on.
    SlowDisk,
}

/// The seconds without a record, of the first 240 in the lab.
fn unrecorded(pause: Pause, during: std::ops::Range<u64>) -> Vec<u64> {
    let mut lab = Lab::new(2, 0);
    let ok = Attempt::Ok(Timing::new(Duration::from_millis(2), Duration::ZERO));
    let (mut recorder, mut attempts, mut written) = (Recorder::default(), Vec::new(), Vec::new());
    let begun = lab.now().wall.unix_millis() + 1_000;
    for second in 0..300 {
        let is_paused = during.contains(&second);
        let has_left = is_paused && pause == Pause::TargetStops;
        lab.status[1] = if has_left { Status::Left } else { Status::Alive };
        let mut snapshot = lab.second();
        if second % 3 == 0 && (!is_paused || pause == Pause::SlowDisk) {
            attempts.push((ok, snapshot.now));
        }
        snapshot.members[0].pair = Arc::new(Pair::measured(attempts.clone()));
        snapshot.members[0].interval = Duration::from_secs(3);
        snapshot.planned_interval = Duration::from_secs(3);
        if pause == Pause::Restart && second == during.start {
            written.extend(recorder.observe(&snapshot));
            written.extend(std::mem::take(&mut recorder).finish(&snapshot));
            attempts.clear();
        } else if !is_paused || has_left {
            written.extend(recorder.observe(&snapshot));
        }
    }
    let samples = of_pair(&repacked(&written), 0, 1).samples;
    let wall = |second: u64| Wall::from_unix_millis(begun + second * 1_000);
    let gaps = gaps(&(wall(0)..wall(240)), |minute| {
        samples.get(&minute).map_or(Seconds::ALL, |sample| sample.unmeasured)
    });
    (0..240).filter(|second| gaps.iter().any(|gap| gap.contains(&wall(*second)))).collect()
}

#[test]
fn the_seconds_in_which_a_bot_did_not_run_have_no_record() {
    for pause in [Pause::Restart, Pause::Stall, Pause::TargetStops] {
        for (from, to) in (60..120).flat_map(|from| [(from, from + 12), (from, from + 70)]) {
            let found = unrecorded(pause, from..to);
            // A result holds for the time between two probes.
            let is_whole = (from + 3..to).all(|second| found.contains(&second));
            let is_near = found.iter().all(|second| (from - 3..to + 3).contains(second));
            assert!(is_whole && is_near, "{pause:?} from {from} to {to}: {found:?}");
        }
    }
}

#[test]
fn a_disk_that_delays_the_recording_makes_no_gap() {
    // The lab begins 20 s after a full minute, so this is right after a write.
    assert_eq!(unrecorded(Pause::SlowDisk, 101..131), [0; 0]);
}

/// CPU time of this thread in nanoseconds. `None` if the system does not tell it.
fn cpu() -> Option<u64> {
    std::fs::read_to_string("/proc/thread-self/schedstat").ok()?.split(' ').next()?.parse().ok()
}

#[test]
fn recording_200_hosts_needs_at_most_a_thousandth_of_a_core() {
    const SECONDS: u64 = 180;
    let mut lab = Lab::new(200, 4);
    (lab.published_every, lab.measured_every) = (10, 3);
    let mut recorder = Recorder::default();
    let (mut spent, mut records) = (0, 0);
    for _ in 0..SECONDS {
        let snapshot = lab.second();
        let Some(before) = cpu() else {
            return crate::skip::missing_feature("needs /proc/thread-self/schedstat");
        };
        records += recorder.observe(&snapshot).len();
        spent += cpu().unwrap() - before;
    }
    // Nine rows a minute, and the list of nodes.
    assert!(records >= 18, "{records}");
    let share = spent as f64 / 1e9 / SECONDS as f64;
    assert!(share < 0.001, "{share}");
}
