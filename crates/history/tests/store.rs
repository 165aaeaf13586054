//! The store: what was written is read again, after a crash at any byte, with a full disk, and
//! within the limit.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use canary_core::{
    ExpectedNode, Failure, Incarnation, Instance, Labels, LatencyCode, MemberList, MeshName,
    NodeName, Status, Target, Wall,
};
use canary_history::{
    Change, DAY, Files, FormatError, Latency, MAGIC, Members, Minute, Nodes, ReadError,
    RecentFiles, Record, Row, Sample, Seconds, Selection, Store, StoredEvent, Summary, Tally,
    Wanted, Writer, latest_members, packed, packed_latest, read,
};
use std::time::Duration;

use crate::disk::Disk;

/// 2026-12-22 09:00:00 UTC.
const BEGIN: Minute = Minute(29_965_500);

fn name(number: usize) -> NodeName {
    format!("node-{number:03}").parse().unwrap()
}

fn at(minute: u32, seconds: u64) -> Wall {
    Wall::from_unix_millis(BEGIN.plus(minute.into()).start().unix_millis() + seconds * 1_000)
}

/// A minute of a healthy pair with the noise of a network, and sometimes a fault.
fn sample(random: &mut fastrand::Rng) -> Sample {
    let micros = |micros: u64| LatencyCode::encode(Duration::from_micros(micros));
    let median = micros(random.u64(280..330));
    let failed = random.u8(..) == 0;
    Sample {
        attempts: random.u16(19..22),
        failures: if failed { random.u16(1..19) } else { 0 },
        losses: if random.u8(..) < 3 { random.u16(..) } else { 0 },
        lost: if failed { [random.u16(..), random.u16(..3)] } else { [0; 2] },
        latency: Some(Latency { median, worst: median }),
        failure: (failed && random.bool()).then_some(Failure::Timeout),
        is_accepted: false,
        baseline: failed.then(|| micros(100)),
        unmeasured: Seconds::of(BEGIN, &(at(0, 0)..at(0, if failed { 44 } else { 0 }))),
    }
}

/// The records of some minutes of one bot, for `sources` rows of `nodes` nodes.
fn minutes(count: u32, sources: usize, nodes: usize, seed: u64) -> Vec<Vec<Record>> {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut row = |source: usize, minute: u32| {
        let targets = (0..nodes).filter(|target| *target != source);
        let samples = targets.map(|target| (name(target), sample(&mut random))).collect();
        Record::Row(Row { source: name(source), minute: BEGIN.plus(minute.into()), samples })
    };
    (0..count).map(|minute| (0..sources).map(|source| row(source, minute)).collect()).collect()
}

fn all() -> Wanted {
    Wanted::all(Minute(0)..=Minute(u32::MAX))
}

fn records(bytes: &[u8], wanted: &Wanted) -> Vec<Record> {
    let mut records = Vec::new();
    read(bytes, wanted, &mut |record| records.push(record)).unwrap();
    records
}

fn stored(store: &Store, wanted: &Wanted) -> Vec<Record> {
    let mut records = Vec::new();
    let unread = store.read(wanted, &mut |record| records.push(record));
    assert!(unread.is_empty(), "{unread:?}");
    records
}

/// Writes the records of each minute at its end.
fn write_minutes(store: &mut Store, first: u32, minutes: &[Vec<Record>]) {
    (first..).zip(minutes).for_each(|(minute, records)| store.write(at(minute, 59), records));
}

/// The bytes of a file that an earlier release wrote. A new version gets its own file once, from
/// `records`. An existing file is never written again.
fn released_file(name: &str, records: &[Record]) -> Vec<u8> {
    let path = format!("{}/tests/files/{name}.canary-history", env!("CARGO_MANIFEST_DIR"));
    if !std::fs::exists(&path).unwrap() {
        std::fs::write(&path, packed(records, usize::MAX)).unwrap();
    }
    std::fs::read(path).unwrap()
}

#[test]
fn a_segment_returns_what_was_written() {
    let mut expected: Vec<_> = minutes(5, 3, 20, 1).concat();
    let change = |seconds, failure, is_later| {
        let (at, source, target) = (at(2, seconds), name(3), name(90));
        let (failure, is_accepted, failed_before) = (Some(failure), is_later, is_later);
        Record::Change(Change { at, source, target, failure, is_accepted, failed_before })
    };
    let nodes = vec![(name(1), Status::Alive), (name(2), Status::Dead)];
    expected.extend([
        change(13, Failure::Refused, false),
        change(44, Failure::Timeout, true),
        Record::Nodes(Nodes { at: at(3, 0), nodes }),
        Record::Event(StoredEvent { at: at(4, 1), text: r#"{"kind":"mark"}"#.to_owned() }),
    ]);
    let bytes = packed(&expected, usize::MAX);
    assert_eq!(records(&bytes, &all()), expected);

    let wanted = Wanted {
        minutes: BEGIN.plus(1)..=BEGIN.plus(2),
        source: Some(name(1)),
        target: Some(name(7)),
        events: false,
        nodes: false,
    };
    let found = records(&bytes, &wanted);
    assert_eq!(found.len(), 2, "{found:?}");
    for record in found {
        let Record::Row(row) = record else { panic!("{record:?}") };
        assert!(row.source == name(1) && row.samples.len() == 1 && row.samples[0].0 == name(7));
    }
}

#[test]
fn a_segment_that_ends_at_any_byte_loses_only_its_last_records() {
    let written: Vec<_> = minutes(6, 2, 12, 2).concat();
    let mut writer = Writer::default();
    let mut ends = vec![MAGIC.len()];
    let mut bytes = Vec::new();
    for record in &written {
        writer.put(record);
        bytes.extend(writer.take());
        ends.push(bytes.len());
    }
    for len in MAGIC.len()..=bytes.len() {
        let whole = ends.iter().filter(|end| **end <= len).count() - 1;
        assert_eq!(records(&bytes[..len], &all()), written[..whole], "{len}");
    }
    // A changed byte never becomes another measurement.
    for place in MAGIC.len()..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[place] ^= 0x10;
        let found = records(&damaged, &all());
        assert_eq!(found, written[..found.len()], "{place}");
    }
}

#[test]
fn an_event_that_is_too_long_costs_no_other_record() {
    let stored = |len: usize| Record::Event(StoredEvent { at: at(0, 0), text: "x".repeat(len) });
    let bytes = packed(&[stored(1 << 20), stored(3)], usize::MAX);
    assert_eq!(records(&bytes, &all()), [stored(3)]);
}

#[test]
fn files_of_others_and_of_later_releases_are_refused() {
    let refused = |bytes: &[u8]| read(bytes, &all(), &mut |_| {}).unwrap_err();
    // A crash may leave a file with a part of the first bytes.
    assert_eq!(records(b"", &all()), []);
    assert_eq!(records(b"CANA", &all()), []);
    assert_eq!(refused(b"PK\x03\x04 something else"), FormatError::Foreign);
    assert_eq!(refused(b"CANARYH\x02"), FormatError::Later(2));
}

#[test]
fn a_later_run_reads_the_records_of_earlier_ones() {
    let disk = Disk::default();
    let written = minutes(130, 1, 5, 3);
    for (minute, records) in written.iter().enumerate() {
        let second = if minute % 50 == 0 { 59 } else { 30 };
        disk.open().write(at(minute as u32, second), records);
    }
    let store = disk.open();
    assert_eq!(stored(&store, &all()), written.concat());
    let one = Wanted::all(BEGIN.plus(77)..=BEGIN.plus(77));
    assert_eq!(stored(&store, &one), written[77]);
}

/// The files of a process that is killed after it wrote so many bytes.
#[derive(Debug)]
struct Killed(Disk, Arc<Mutex<Option<usize>>>);

impl Killed {
    /// The bytes that reach the disk. `None` if the process is dead.
    fn part<'a>(&self, bytes: &'a [u8]) -> Option<&'a [u8]> {
        let mut left = self.1.lock().unwrap();
        let before = (*left)?;
        *left = before.checked_sub(bytes.len());
        Some(&bytes[..before.min(bytes.len())])
    }
}

impl Files for Killed {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        self.0.list()
    }
    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.0.read(name)
    }
    fn replace(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.part(bytes)
            .filter(|part| *part == bytes)
            .map_or(Ok(()), |_| self.0.replace(name, bytes))
    }
    fn create(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.part(bytes).map_or(Ok(()), |part| self.0.create(name, part))
    }
    fn extend(&mut self, name: &str, len: u64, bytes: &[u8]) -> io::Result<()> {
        self.part(bytes).map_or(Ok(()), |part| self.0.extend(name, len, part))
    }
    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.part(&[]).map_or(Ok(()), |_| self.0.remove(name))
    }
}

#[test]
fn a_store_that_is_killed_at_1000_points_loses_only_the_minute_that_it_writes() {
    let mut random = fastrand::Rng::with_seed(13);
    let written = minutes(400, 2, 5, 13);
    // Each directory outlives ten runs.
    for _ in 0..100 {
        let (disk, mut next, mut complete) = (Disk::default(), 0, Vec::new());
        for _ in 0..10 {
            let left = Arc::new(Mutex::new(Some(random.usize(..1_500))));
            let files = Box::new(Killed(disk.clone(), Arc::clone(&left)));
            let mut store = Store::new(0).with_disk(files, 1 << 20);
            while left.lock().unwrap().is_some() {
                store.write(at(next as u32, 59), &written[next]);
                complete.extend(left.lock().unwrap().map(|_| next));
                next += 1;
            }
            let store = Store::new(0).with_disk(Box::new(disk.clone()), 1 << 20);
            assert_eq!(store.trouble(), None);
            // A record that was written in part is reported as damage.
            let mut found = Vec::new();
            store.read(&all(), &mut |record| found.push(record));
            let mut found = found.into_iter().peekable();
            for (minute, records) in written[..next].iter().enumerate() {
                let kept = records.iter().filter(|record| found.next_if_eq(record).is_some());
                assert!(kept.count() == records.len() || !complete.contains(&minute), "{minute}");
            }
            assert_eq!(found.next(), None, "a record was invented");
        }
    }
}

/// The members that a bot lists: one lives, and one has been silent for an hour.
fn members(by: usize, at: Wall) -> Members {
    let node = |number: usize| {
        canary_core::Record::new(
            "blue".parse::<MeshName>().unwrap(),
            name(number),
            Target::new("fd00::7", 8081).unwrap(),
            Labels::new([("zone".to_owned(), "a".to_owned())]).unwrap(),
            Incarnation(1_797_930_000_000),
            Instance(u64::MAX - number as u64),
        )
    };
    let node = |number, seconds, baseline| ExpectedNode {
        record: Arc::new(node(number)),
        silence: Duration::from_secs(seconds),
        baseline,
    };
    let expected = vec![node(2, 0, LatencyCode::from_raw(700)), node(7, 3600, None)];
    let ended = vec![(Instance(8), Duration::from_secs(86_400))];
    Members { at, by: name(by), list: MemberList { expected, ended } }
}

/// How long the two members had been silent when the next run began.
fn silences(list: &MemberList) -> Vec<u64> {
    list.expected.iter().map(|node| node.silence.as_secs()).collect()
}

#[test]
fn the_next_run_of_a_bot_gets_the_members_back() {
    let disk = Disk::default();
    let written = minutes(5, 1, 5, 9);
    let mut store = disk.open();
    store.write(at(0, 59), &[Record::Members(members(1, at(0, 0)))]);
    write_minutes(&mut store, 0, &written);
    // It ran until the end of minute 4, and starts again in minute 10.
    let store = disk.open();
    let found = store.members(at(10, 0)).unwrap();
    assert_eq!(found.at, at(5, 0));
    assert_eq!(silences(&found.clone().aged(at(10, 0))), [300, 3600 + 600]);
    assert_eq!(silences(&found.aged(at(0, 0))), [0, 3600 + 300], "the clock was set back");
    assert_eq!(store.members(at(4, 30)).unwrap().at, at(4, 30), "it starts at once");
    // Only readers that want the nodes get them.
    assert_eq!(stored(&store, &all())[0], Record::Members(members(1, at(0, 0))));
    assert_eq!(stored(&store, &Wanted { nodes: false, ..all() }), written.concat());
}

#[test]
fn a_list_of_members_is_valid_until_the_last_measurement_in_a_later_file() {
    let disk = Disk::default();
    let mut store = disk.open();
    store.write(at(0, 59), &[Record::Members(members(1, at(0, 0)))]);
    write_minutes(&mut store, 0, &minutes(95, 1, 5, 9));
    assert_eq!(disk.list().unwrap().len(), 2);
    let store = disk.open();
    let found = store.members(at(96, 0)).unwrap();
    assert_eq!(found.at, at(95, 0));
    assert_eq!(silences(&found.aged(at(96, 0))), [60, 3600 + 96 * 60]);
}

#[test]
fn lists_of_members_take_no_memory_if_there_is_no_disk() {
    let mut store = Store::new(1 << 20);
    store.write(at(0, 59), &[Record::Members(members(1, at(0, 0)))]);
    assert_eq!(store.size().memory, 0);
}

#[test]
fn an_answer_that_is_too_long_has_the_latest_marks() {
    let mark =
        |minute| Record::Event(StoredEvent { at: at(minute, 0), text: format!("deploy {minute}") });
    let marks: Vec<_> = (0..100).map(mark).collect();
    let answer = packed_latest(marks, 200);
    assert!(answer.len() <= 200);
    assert_eq!(records(&answer, &all())[..2], [mark(99), mark(98)]);
}

#[test]
fn a_clock_that_ran_ahead_does_not_hide_later_members() {
    let disk = Disk::default();
    for (minute, second) in [(300, 1), (10, 2)] {
        let mut store = disk.open();
        store.write(at(minute, 59), &[Record::Members(members(1, at(minute, second)))]);
    }
    let store = disk.open();
    assert_eq!(store.members(at(12, 0)).unwrap().at, at(10, 2));
    // At the start of a host, its clock may be behind all files.
    assert_eq!(store.members(at(0, 0)).unwrap().at, at(300, 1));
}

#[test]
fn a_full_disk_costs_no_record_while_memory_lasts() {
    let disk = Disk::default();
    let written = minutes(12, 1, 5, 4);
    let mut store = disk.open();
    for (minute, records) in written.iter().enumerate() {
        disk.fail((3..8).contains(&minute).then_some(io::ErrorKind::StorageFull));
        store.write(at(minute as u32, 59), records);
        assert_eq!(store.trouble().is_some(), (3..8).contains(&minute), "{minute}");
    }
    let mut found = stored(&store, &all());
    found.sort_by_key(|record| match record {
        Record::Row(row) => row.minute,
        _ => Minute(0),
    });
    assert_eq!(found, written.concat());
    // Once the disk worked again, it got the records of the time between.
    assert_eq!(store.size().memory, 0);
    let store = disk.open();
    assert_eq!(stored(&store, &all()).len(), 12);
}

#[test]
fn records_of_a_clock_that_ran_ahead_do_not_mix_with_later_ones() {
    let written = minutes(200, 1, 5, 10);
    let mut store = Store::new(1 << 20);
    // For twenty minutes the clock was 100 minutes ahead.
    let is_right = |minute: &u32| !(10..30).contains(minute);
    let mark = |minute| Record::Event(StoredEvent { at: at(minute, 0), text: "ahead".to_owned() });
    for minute in 110..130 {
        store.write(at(minute, 59), &[mark(minute)]);
    }
    for minute in (0..200).filter(is_right) {
        store.write(at(minute, 59), &written[minute as usize]);
    }
    let expected = (0..200).filter(is_right).flat_map(|minute| written[minute as usize].clone());
    assert_eq!(stored(&store, &all()), expected.collect::<Vec<_>>());
}

#[test]
fn a_record_that_arrives_late_is_found_at_its_time() {
    let mut store = Store::new(1 << 20);
    let mark = |minute| Record::Event(StoredEvent { at: at(minute, 0), text: "mark".to_owned() });
    let row = minutes(301, 1, 5, 12).pop().unwrap();
    store.write(at(300, 59), &[row.as_slice(), &[mark(130), mark(20), mark(299)]].concat());
    for minute in [20, 130, 299] {
        let wanted = Wanted::all(BEGIN.plus(minute.into())..=BEGIN.plus(minute.into()));
        assert_eq!(stored(&store, &wanted), [mark(minute)], "{minute}");
    }
    assert_eq!(stored(&store, &all()).len(), 4);
}

#[test]
fn files_of_a_clock_that_ran_ahead_go_first_at_the_limit() {
    let disk = Disk::default();
    let written = minutes(200, 1, 40, 11);
    let open = || Store::new(0).with_disk(Box::new(disk.clone()), 8_000);
    let mut store = open();
    let later = 100 * 24 * 60;
    write_minutes(&mut store, later, &written);
    let mut store = open();
    let full = store.size().disk;
    write_minutes(&mut store, 0, &written);
    let mut files = disk.list().unwrap();
    files.retain(|(file, _)| !file.ends_with(".canary-progress"));
    let ahead = format!("{:014}", BEGIN.plus(later.into()).floor(DAY).start().unix_millis());
    assert!(full > 5_000 && files.iter().all(|(file, _)| *file < ahead), "{files:?}");
}

#[test]
fn the_oldest_records_are_removed_at_the_limit() {
    let mut store = Store::new(100_000);
    let written = minutes(24 * 60, 2, 40, 5);
    for (minute, records) in written.iter().enumerate() {
        store.write(at(minute as u32, 59), records);
        assert!(store.size().memory <= 100_000, "{:?}", store.size());
    }
    let mut minutes = BTreeMap::new();
    for record in stored(&store, &all()) {
        let Record::Row(row) = record else { continue };
        *minutes.entry(row.minute).or_insert(0) += 1;
    }
    // Nothing is missing after the first minute that is left.
    let (first, last) = (*minutes.keys().next().unwrap(), *minutes.keys().last().unwrap());
    assert_eq!(last, BEGIN.plus(24 * 60 - 1));
    assert_eq!(minutes.len() as u32, last.0 - first.0 + 1);
    assert!(minutes.len() > 200 && minutes.values().all(|rows| *rows == 2), "{}", minutes.len());
    // The rest of the room has the hours of all the time.
    let whole = Selection::all(name(0), vec![BEGIN..last.plus(1)]);
    let (summary, _) = store.summary(&whole, (&[], last), &mut RecentFiles::default());
    assert_eq!(summary.ran.measured().length(), Duration::from_secs(24 * 3600));
}

/// 200 hosts have eight keepers each, so a bot writes nine rows a minute.
#[test]
fn a_day_of_200_hosts_has_a_few_megabytes() {
    let mut writer = Writer::default();
    let mut bytes = 0;
    for (minute, records) in minutes(60, 9, 200, 6).iter().enumerate() {
        records.iter().for_each(|record| writer.put(record));
        let written = writer.take().len();
        bytes += if minute == 0 { 0 } else { written };
    }
    let megabytes = bytes as f64 * 24.0 / 1e6;
    assert!((3.0..8.0).contains(&megabytes), "{megabytes}");
}

/// The records in the file of version 1.
fn first_version() -> Vec<Record> {
    let code = |micros| LatencyCode::encode(Duration::from_micros(micros));
    let sample = |minute: u32, failures: u16| Sample {
        attempts: 20 - minute as u16,
        failures,
        losses: 3 * failures,
        latency: (failures < 15).then(|| Latency {
            median: code(300 + 9_000 * u64::from(minute)),
            worst: code(80_000),
        }),
        failure: (failures > 4).then_some(Failure::Timeout),
        is_accepted: failures > 9,
        ..Sample::default()
    };
    let row = |minute: u32| {
        let targets = [(0, 0), (2, 4 * minute as u16), (7, minute as u16)];
        let samples = targets.map(|(target, failures)| (name(target), sample(minute, failures)));
        let minute = BEGIN.plus(minute.into());
        Record::Row(Row { source: name(1), minute, samples: samples.to_vec() })
    };
    let change = |seconds, failure| {
        let (at, source, target, is_accepted) = (at(1, seconds), name(1), name(2), seconds == 13);
        Record::Change(Change { at, source, target, failure, is_accepted, failed_before: false })
    };
    let nodes = vec![
        (name(0), Status::Alive),
        (name(1), Status::Alive),
        (name(2), Status::Dead),
        (name(7), Status::Suspect),
    ];
    let mut records = vec![Record::Nodes(Nodes { at: at(0, 0), nodes })];
    records.extend((0..5).map(row));
    records.extend([change(13, Some(Failure::Timeout)), change(47, None)]);
    let text = r#"{"kind":"mark","text":"déploiement 118"}"#.to_owned();
    records.push(Record::Event(StoredEvent { at: at(2, 1), text }));
    records
}

/// The codes of latencies are a part of the format, so a change of their scale fails here, too.
#[test]
fn files_of_every_version_are_read() {
    let found = records(&released_file("1", &first_version()), &all());
    // The worst latency is stored with 5% of its distance from the median.
    let rounded = records(&packed(&first_version(), usize::MAX), &all());
    assert_eq!(found, rounded);
    assert_eq!(found.len(), first_version().len());
}

#[test]
fn baseline_latencies_of_every_version_are_read() {
    let row = |minute: i64, baseline: [u16; 3]| {
        let median = LatencyCode::from_raw(3_000).unwrap();
        let latency = Some(Latency { median, worst: median });
        let sample = |baseline| Sample { attempts: 20, latency, baseline, ..Sample::default() };
        let samples = baseline.map(LatencyCode::from_raw).map(sample);
        let samples = [0, 2, 7].map(name).into_iter().zip(samples).collect();
        Record::Row(Row { source: name(1), minute: BEGIN.plus(minute), samples })
    };
    let written = [row(0, [40, 0, 700]), row(1, [0, 0, 0]), row(2, [0, 41, 0])];
    assert_eq!(records(&released_file("1-usual", &written), &all()), written);
}

#[test]
fn unmeasured_seconds_of_every_version_are_read() {
    let until = |second| Seconds::of(BEGIN, &(at(0, 0)..at(0, second)));
    let row = |samples| Record::Row(Row { source: name(1), minute: BEGIN, samples });
    let sample = |unmeasured| Sample { unmeasured, ..Sample::default() };
    let slow = Sample { baseline: LatencyCode::from_raw(40), ..sample(until(54)) };
    let written = [row(vec![(name(0), sample(until(20))), (name(7), slow)])];
    let bytes = released_file("1-unmeasured", &written);
    assert_eq!(records(&bytes, &all()), written);
    // The seconds in which the source measured nothing reach another bot, too.
    let itself = Wanted { source: Some(name(1)), target: Some(name(1)), ..all() };
    let answer = packed(&records(&bytes, &itself), usize::MAX);
    assert_eq!(records(&answer, &itself), [row(vec![(name(1), sample(until(20)))])]);
}

#[test]
fn lists_of_members_of_every_version_are_read() {
    let written = members(1, at(0, 0));
    let bytes = released_file("1-members", &[Record::Members(written.clone())]);
    assert_eq!(latest_members(&bytes), Ok(Some(written)));
}

/// The promise for 200 hosts: a bot reads its part of any minute within a second. The other parts
/// come from other bots at the same time. Reading one minute needs one or two files, however many
/// there are, so half a day is enough here. `CANARY_TEST_DAYS=7` fills a week.
#[test]
#[ignore = "full tier: measures time"]
fn any_minute_of_200_hosts_is_read_within_a_second() {
    let days = std::env::var("CANARY_TEST_DAYS").map(|days| days.parse::<u32>().unwrap());
    let count = days.map_or(12 * 60, |days| days * 24 * 60);
    let mut store = Store::new(1 << 30);
    let hour = minutes(60, 9, 200, 7);
    for minute in 0..count {
        let mut records = hour[minute as usize % 60].clone();
        for record in &mut records {
            if let Record::Row(row) = record {
                row.minute = BEGIN.plus(minute.into());
            }
        }
        store.write(at(minute, 59), &records);
    }
    let mut random = fastrand::Rng::with_seed(8);
    let begun = std::time::Instant::now();
    const READS: u32 = 20;
    for _ in 0..READS {
        let minute = BEGIN.plus(random.u32(0..count).into());
        assert_eq!(stored(&store, &Wanted::all(minute..=minute)).len(), 9);
    }
    let each = begun.elapsed() / READS;
    assert!(each < Duration::from_secs(1), "{each:?}");
    // A matrix also needs the incidents of the week before.
    let begun = std::time::Instant::now();
    stored(&store, &Wanted { source: Some(name(0)), target: Some(name(0)), ..all() });
    println!("{:?}: {each:?} for a minute, {:?} for all events", store.size(), begun.elapsed());
    // The whole past of one pair.
    let wanted = Wanted {
        source: Some(name(3)),
        target: Some(name(9)),
        ..Wanted::all(BEGIN..=BEGIN.plus(count.into()))
    };
    assert_eq!(stored(&store, &wanted).len() as u32, count);
}

#[test]
fn lost_packets_of_every_version_are_read() {
    let sample = |lost| Sample {
        attempts: 20,
        lost,
        baseline: LatencyCode::from_raw(40),
        ..Sample::default()
    };
    let samples =
        vec![(name(0), sample([3, 0])), (name(2), sample([0, 0])), (name(7), sample([1, 700]))];
    let written = [Record::Row(Row { source: name(1), minute: BEGIN, samples })];
    assert_eq!(records(&released_file("1-lost", &written), &all()), written);
}

#[test]
fn damage_is_reported_and_later_records_go_into_another_file() {
    let (mut disk, written) = (Disk::default(), minutes(8, 1, 5, 14));
    let mut store = disk.open();
    write_minutes(&mut store, 0, &written[..5]);
    let [file] = &store.files()[..] else { panic!("one file has five minutes") };
    let mut bytes = disk.read(file).unwrap();
    let middle = bytes.len() * 2 / 3;
    bytes[middle] ^= 4;
    disk.remove(file).and_then(|()| disk.create(file, &bytes)).unwrap();
    let error = store.check(file).unwrap_err();
    assert!(matches!(error, ReadError::Damaged { .. }));
    assert!(store.give_up(file, &error).unwrap().contains(&BEGIN.plus(4)));
    write_minutes(&mut store, 5, &written[5..]);
    let found = stored(&store, &all());
    assert!(found.len() < 8 && found.ends_with(&written[5..].concat()), "{}", found.len());
}

#[test]
fn records_follow_a_clock_that_is_corrected() {
    let mark = |minute| Record::Event(StoredEvent { at: at(minute, 5), text: "mark".to_owned() });
    for (wrong, right) in [(12, 10), (10, 400)] {
        let mut store = Disk::default().open();
        store.write(at(wrong, 59), &[mark(wrong)]);
        store.move_own(at(right, 59), (i64::from(right) - i64::from(wrong)) * 60_000);
        assert_eq!(stored(&store, &all()), [mark(right)]);
    }
}

#[test]
fn a_summary_of_recent_files_equals_that_of_their_records_while_the_files_grow() {
    let mut store = Store::new(1 << 20);
    let mut recent = RecentFiles::default();
    let mut random = fastrand::Rng::with_seed(3);
    let day = BEGIN.plus(10)..BEGIN.plus(141);
    for (minute, mut records) in (0..).zip(minutes(150, 3, 6, 1)) {
        for record in &mut records {
            let Record::Row(row) = record else { continue };
            for latency in row.samples.iter_mut().filter_map(|(_, of)| of.latency.as_mut()) {
                latency.worst = LatencyCode::encode(Duration::from_micros(random.u64(330..9_000)));
            }
        }
        store.write(at(minute + 1, 0), &records);
        let selection = Selection::all(name(minute as usize % 3), vec![day.clone()]);
        let (wanted, mut tally) = (selection.wanted(), Tally::new(selection.clone()));
        assert!(store.visit(&wanted, &mut tally, Some(&mut recent)).is_empty());
        let mut stored = Vec::new();
        store.read(&wanted, &mut |record| stored.push(record));
        assert_eq!(tally.finish(), Summary::of(&selection, stored), "{minute}");
    }
}

#[test]
fn services_are_stored_in_a_kind_of_record_that_earlier_releases_skip() {
    let sample = sample(&mut fastrand::Rng::with_seed(1));
    let row = |targets: &[&str]| {
        let samples = targets.iter().map(|target| (target.parse().unwrap(), sample)).collect();
        Record::Row(Row { source: name(0), minute: BEGIN, samples })
    };
    let services = ["check:tcp:db:1#name=db", "server:http://shop/"];
    let segment = packed(&[row(&[services[0], "server:1", services[1]])], usize::MAX);
    let mut records = Vec::new();
    read(&segment, &all(), &mut |record| records.push(record)).unwrap();
    assert_eq!(records, [row(&["server:1"]), row(&services)]);

    let mut kinds = Vec::new();
    let mut rest = &segment[MAGIC.len()..];
    while let Some((length, record)) = rest.split_first_chunk::<4>() {
        kinds.push(record[4]);
        rest = &record[4 + u32::from_le_bytes(*length) as usize..];
    }
    kinds.retain(|kind| matches!(kind, 2 | 10));
    assert_eq!(kinds, [2, 10]);
}
