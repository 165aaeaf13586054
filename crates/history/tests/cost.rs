//! Tests the memory of the history at 200 hosts, and the size of its answers. It is the only test
//! of its process, because it reads the memory of the whole process.

#![allow(clippy::unwrap_used, clippy::print_stdout, missing_docs)]

#[path = "../../insight/tests/support/mod.rs"]
mod support;

use canary_history::{Minute, Record, Recorder, Store, Wanted, packed};
use support::{Lab, name};

/// The default of `--history-size` without a directory.
const BYTES_MAX: u64 = 8 << 20;

/// A figure about the memory of this process, in bytes. `None` if the system does not tell it.
fn memory(figure: &str) -> Option<u64> {
    let figures = std::fs::read_to_string("/proc/self/smaps_rollup").ok()?;
    let line = figures.lines().find_map(|line| line.strip_prefix(figure))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? * 1_024)
}

#[test]
fn a_full_history_of_200_hosts_needs_10_megabytes_and_its_answers_are_short() {
    let mut lab = Lab::new(200, 4);
    (lab.published_every, lab.measured_every) = (10, 3);
    // The lab has its own memory after every node has published.
    (0..30).for_each(|_| drop(lab.second()));
    let Some(before) = memory("Anonymous:") else { return };

    let (mut recorder, mut rows) = (Recorder::default(), Vec::new());
    for _ in 0..140 {
        let records = recorder.observe(&lab.second());
        if records.iter().any(|record| matches!(record, Record::Row(_))) {
            rows = records;
        }
    }
    let (mut store, mut last) = (Store::new(BYTES_MAX), Minute::of(lab.now().wall));
    for _ in 0..48 * 60 {
        last = last.plus(1);
        for record in &mut rows {
            if let Record::Row(row) = record {
                row.minute = last;
            }
        }
        store.write(last.plus(1).start(), &rows);
    }
    let (stored, needed) =
        (store.size().memory, memory("Anonymous:").unwrap().saturating_sub(before));
    println!("{stored} bytes of records need {needed} bytes of memory");
    assert!(stored > BYTES_MAX / 8 * 7, "{stored}");
    // Huge pages also count memory that was never used.
    assert!(needed < 10 << 20 || memory("AnonHugePages:") > Some(0), "{needed}");

    // Recording sends nothing. A bot that is asked adds a minute at each end.
    let answer = |minutes: i64, target: Option<usize>| {
        let (source, target) = (rows.iter().find_map(Record::source).cloned(), target.map(name));
        let wanted =
            Wanted { source, target, nodes: false, ..Wanted::all(last.plus(-minutes - 1)..=last) };
        let mut records = Vec::new();
        store.read(&wanted, &mut |record| records.push(record));
        packed(&records, usize::MAX).len()
    };
    let (row, day) = (answer(2, None), answer(24 * 60, Some(199)));
    println!("a row of an earlier matrix has {row} bytes, and a day of a pair {day}");
    assert!((1_000..10_000).contains(&row) && (10_000..40_000).contains(&day), "{row} {day}");
}
