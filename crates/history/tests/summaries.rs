//! Summaries give the answers of their minutes, outlast them, and survive a crash at any point.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use canary_core::{
    ExpectedNode, Failure, Incarnation, Instance, Labels, LatencyCode, MemberList, MeshName,
    NodeName, Target, Wall,
};
use canary_history::{
    Breaks, Cell, Change, DAY, Figures, Files, HOUR, Latency, Members, Minute, Needs, Quality,
    RecentFiles, Record, Row, Sample, Selection, Spans, Spread, Spreads, Store, StoredEvent,
    Summary, Times, Wanted, divided,
};
use fastrand::Rng;

use crate::disk::Disk;

/// 2026-12-22 00:00:00 UTC.
const BEGIN: Minute = Minute(29_964_960);
const NEVER: Minute = Minute(u32::MAX);

fn name(number: usize) -> NodeName {
    format!("node-{number}").parse().unwrap()
}

/// The records of a mesh with outages, packet loss, restarts and two routes.
struct Mesh {
    nodes: usize,
    /// Those of each minute from [`BEGIN`] on.
    minutes: Vec<Vec<Record>>,
    /// The round trips from the first node to the second, by minute.
    probes: BTreeMap<Minute, Vec<Duration>>,
}

impl Mesh {
    fn draw(seed: u64, nodes: usize, count: u32) -> Self {
        let mut rng = Rng::with_seed(seed);
        let mut mesh = Self { nodes, minutes: Vec::new(), probes: BTreeMap::new() };
        let mut failures = BTreeMap::new();
        for minute in (0..count).map(|later| BEGIN.plus(later.into())) {
            let mut records = Vec::new();
            for source in 0..nodes {
                if rng.u8(..) > 1 {
                    mesh.add_row(source, minute, &mut failures, &mut records, &mut rng);
                }
            }
            if minute.0 % 97 == 0 {
                let text = format!("{{\"minute\":{}}}", minute.0);
                records.push(Record::Event(StoredEvent { at: minute.start(), text }));
            }
            mesh.minutes.push(records);
        }
        mesh
    }

    fn add_row(
        &mut self,
        from: usize,
        minute: Minute,
        failures: &mut BTreeMap<[usize; 2], Option<Failure>>,
        records: &mut Vec<Record>,
        rng: &mut Rng,
    ) {
        let (source, mut samples, mut all) = (name(from), Vec::new(), Vec::new());
        for to in (0..self.nodes).filter(|to| *to != from) {
            let failure = failures.entry([from, to]).or_default();
            if rng.u8(..) < if failure.is_some() { 60 } else { 2 } {
                *failure = failure.xor(rng.choice([Failure::Timeout, Failure::Refused]));
                records.push(Record::Change(Change {
                    at: Wall::from_unix_millis(minute.start().unix_millis() + rng.u64(..60_000)),
                    source: source.clone(),
                    target: name(to),
                    failure: *failure,
                    is_accepted: false,
                    failed_before: false,
                }));
            }
            let route = if (minute.0 / 500).is_multiple_of(2) { 300.0 } else { 18_000.0 };
            let answered = if failure.is_some() { 0 } else { 12 };
            let probes = (0..answered).map(|_| route / (0.02 + rng.f64()).powf(0.4) / 1e6);
            let probes = Vec::from_iter(probes.map(Duration::from_secs_f64));
            let mut spread = Spread::default();
            for (index, probe) in probes.iter().enumerate() {
                spread.count(*probe, index.checked_sub(1).map(|before| probes[before]));
            }
            let code = probes.first().map(|probe| LatencyCode::encode(*probe * 3));
            let lost = [rng.u16(..9) / 8, rng.u16(..20) / 19].map(|lost| lost.min(answered));
            let sample = Sample {
                attempts: 12,
                failures: 12 - answered,
                losses: lost[0] + lost[1],
                lost,
                latency: code.map(|code| Latency { median: code, worst: code }),
                failure: *failure,
                ..Sample::default()
            };
            samples.push((name(to), sample));
            all.extend((answered > 0).then(|| (name(to), spread)));
            if [from, to] == [0, 1] {
                self.probes.insert(minute, probes);
            }
        }
        records.push(Record::Row(Row { source: source.clone(), minute, samples }));
        records.push(Record::Spreads(Spreads { source, minute, all }));
    }

    fn end(&self) -> Minute {
        BEGIN.plus(self.minutes.len() as i64)
    }

    fn write_to(&self, store: &mut Store) {
        for (later, records) in (1..).zip(&self.minutes) {
            store.write(BEGIN.plus(later).start(), records);
        }
    }

    fn of_minutes(&self, selection: &Selection) -> Summary {
        let all = self.minutes.iter().flatten();
        let own = all.filter(|record| record.source() == Some(&selection.source));
        Summary::of(selection, own.cloned().collect())
    }

    fn events(&self) -> Vec<Record> {
        self.minutes.iter().flatten().filter(|of| of.source().is_none()).cloned().collect()
    }

    fn figures(&self, cell: &Cell, summary: impl Fn(&Selection) -> Summary) -> Figures {
        let period = cell.start.start()..cell.end.start();
        let side = (0..self.nodes).map(|node| (name(node), Spans::from_iter([period.clone()])));
        let side = Times::from_iter(side);
        let mut quality = Quality::new([side.clone(), side], period, Needs::default());
        quality.begin_part(cell.clone(), Breaks::default());
        for source in (0..self.nodes).map(name) {
            for (target, series) in
                summary(&Selection::all(source.clone(), vec![cell.clone()])).series
            {
                quality.add([&source, &target], &series.timeline, &series.cells[0]);
            }
        }
        quality.end_part();
        quality.figures()
    }
}

fn stored(store: &Store, selection: &Selection) -> Summary {
    let (summary, unread) = store.summary(selection, (&[], NEVER), &mut RecentFiles::default());
    assert!(unread.is_empty(), "{unread:?}");
    Summary::unpack(&summary.pack(), &selection.cells).unwrap()
}

fn stored_events(store: &Store) -> Vec<Record> {
    let mut events = Vec::new();
    store.read(&Wanted::events_of(&name(9), Minute(0)..=NEVER), &mut |event| events.push(event));
    events
}

/// Summarises all files of a disk, as a new run does.
fn summarised(disk: &Disk, now: Minute) -> Store {
    let mut store = Store::new(0).with_disk(Box::new(disk.clone()), 1 << 30);
    while store.summarise_next(now.start()).unwrap() {}
    store
}

fn written(mesh: &Mesh) -> Disk {
    let disk = Disk::default();
    mesh.write_to(&mut Store::new(0).with_disk(Box::new(disk.clone()), 1 << 30));
    disk
}

fn without(mut disk: Disk, suffixes: &[&str]) -> Store {
    for (name, _) in disk.list().unwrap() {
        if suffixes.iter().any(|suffix| name.ends_with(suffix)) {
            disk.remove(&name).unwrap();
        }
    }
    Store::new(0).with_disk(Box::new(disk), 1 << 30)
}

#[test]
fn whole_hours_give_the_answers_of_their_minutes_and_the_percentiles_of_their_probes() {
    for seed in 0..6 {
        let (mesh, mut rng) = (Mesh::draw(seed, 3, 50 * HOUR), Rng::with_seed(seed));
        let disk = written(&mesh);
        summarised(&disk, mesh.end());
        let store = without(disk, &[".canary-history"]);
        for _ in 0..8 {
            let first = rng.u32(..50);
            let cell =
                [first, rng.u32(first + 1..=50)].map(|hour| BEGIN.plus((hour * HOUR).into()));
            let cell = cell[0]..cell[1];
            let of_minutes = mesh.figures(&cell, |selection| mesh.of_minutes(selection));
            assert_eq!(mesh.figures(&cell, |of| stored(&store, of)), of_minutes, "{seed} {cell:?}");

            let summary = stored(&store, &Selection::all(name(0), vec![cell.clone()]));
            let spread = &summary.series[&name(1)].cells[0].spread;
            let mut probes = Vec::from_iter(mesh.probes.range(cell).flat_map(|(_, all)| all));
            probes.sort_unstable();
            for share in [0.05, 0.25, 0.5, 0.75, 0.95, 0.99, 1.0] {
                let exact = probes[(probes.len() as f64 * share).ceil() as usize - 1];
                let ratio = spread.percentile(share).unwrap().div_duration_f64(*exact);
                assert!((0.95..1.05).contains(&ratio), "{seed} {share}: {ratio}");
            }
        }
    }
}

#[test]
fn days_keep_outages_to_the_second_and_their_counts_add_up_however_they_are_divided() {
    let mesh = Mesh::draw(7, 3, 2 * DAY);
    let disk = written(&mesh);
    summarised(&disk, mesh.end());
    let store = without(disk, &[".canary-history", ".canary-hours"]);
    let cell = BEGIN.plus(433)..BEGIN.plus(2_011);
    let of_days = mesh.figures(&cell, |selection| stored(&store, selection));
    let of_minutes = mesh.figures(&cell, |selection| mesh.of_minutes(selection));
    assert!(of_minutes.down > 0);
    assert_eq!((of_days.up, of_days.down), (of_minutes.up, of_minutes.down));

    let selection = Selection::all(name(0), divided(&(BEGIN..mesh.end()), 7 * HOUR).collect());
    let [divided, exact] = [stored(&store, &selection), mesh.of_minutes(&selection)];
    assert_eq!(divided.coarsest, DAY);
    assert_eq!(divided.series[&name(1)].total().counts, exact.series[&name(1)].total().counts);
    assert_eq!(stored_events(&store), mesh.events());
}

#[test]
fn records_from_a_summary_sum_up_to_the_same_states_and_counts() {
    let mesh = Mesh::draw(11, 3, 10 * HOUR);
    let selection = Selection::all(name(0), divided(&(BEGIN..mesh.end()), HOUR).collect());
    let summary = mesh.of_minutes(&selection);
    let records = (0..10).flat_map(|hour| summary.records(&name(0), &selection.cells, hour));
    let again = Summary::of(&selection, records.collect());
    for (target, series) in &summary.series {
        assert_eq!(again.series[target].timeline.failing(), series.timeline.failing());
        assert_eq!(again.series[target].total().counts, series.total().counts);
    }
}

#[test]
fn a_full_store_drops_minutes_only_after_summarising_them() {
    let mesh = Mesh::draw(3, 3, 5 * DAY);
    let (disk, limit) = (Disk::default(), 300_000);
    let mut store = Store::new(0).with_disk(Box::new(disk.clone()), limit);
    mesh.write_to(&mut store);
    assert!(store.size().disk <= limit);
    let extent = store.extent();
    assert!(extent.minutes > Some(BEGIN.plus((3 * DAY).into())), "{extent:?}");
    assert_eq!((extent.hours, extent.days), (Some(BEGIN), Some(BEGIN)));
    let all = BEGIN..mesh.end();
    let of_minutes = mesh.figures(&all, |selection| mesh.of_minutes(selection));
    assert_eq!(mesh.figures(&all, |selection| stored(&store, selection)), of_minutes);
    assert_eq!(stored_events(&store), mesh.events());
}

#[test]
fn every_file_of_a_store_counts_towards_its_limit() {
    let mesh = Mesh::draw(3, 3, DAY);
    let (disk, limit) = (Disk::default(), 100_000);
    let open = || Store::new(0).with_disk(Box::new(disk.clone()), limit);
    let on_disk = || disk.list().unwrap().iter().map(|(_, size)| size).sum::<u64>();
    let mut store = open();
    for (later, records) in (1..).zip(&mesh.minutes) {
        store.write(BEGIN.plus(later).start(), records);
        assert_eq!(store.size().disk, on_disk(), "minute {later}");
        assert!(on_disk() <= limit, "minute {later}");
    }
    assert!(store.extent().minutes > Some(BEGIN.plus(HOUR.into())), "the store never filled");
    assert_eq!(open().size().disk, on_disk());
}

#[test]
fn a_lower_limit_removes_no_more_than_it_must() {
    let disk = Disk::default();
    let open = |limit| Store::new(0).with_disk(Box::new(disk.clone()), limit);
    let write = |store: &mut Store, hour: u32| {
        let minute = BEGIN.plus((hour * HOUR).into());
        let samples = vec![(name(1), Sample { attempts: 12, ..Sample::default() })];
        let row = Record::Row(Row { source: name(0), minute, samples });
        store.write(minute.plus(1).start(), &[row]);
    };
    let (mut store, hours) = (open(u64::MAX), 20 * 24);
    (0..hours).for_each(|hour| write(&mut store, hour));
    while store.summarise_next(BEGIN.plus((hours * HOUR).into()).start()).unwrap() {}

    let limit = store.size().disk * 2 / 3;
    let mut store = open(limit);
    write(&mut store, hours);
    let size = store.size().disk;
    assert!(size > limit / 100 * 98, "{size} of {limit}");
    // The room goes to records, and not to the names of removed files, which take 32 bytes each.
    let progress = disk.read("summarised.canary-progress").unwrap().len();
    assert!(progress < 35 * store.files().len(), "{progress} for {} files", store.files().len());
}

#[test]
fn a_full_store_whose_clock_is_behind_keeps_the_minutes_that_it_has_not_summarised() {
    let mesh = Mesh::draw(3, 3, 6 * HOUR);
    let disk = written(&mesh);
    let size = summarised(&disk, BEGIN.plus((4 * HOUR).into())).size().disk;
    let mut store = Store::new(0).with_disk(Box::new(disk.clone()), size);
    let wrong = BEGIN.plus((4 * HOUR - 30).into());
    let row = Record::Row(Row { source: name(5), minute: wrong, samples: Vec::new() });
    store.write(wrong.start(), &[row]);
    let (store, all) = (summarised(&disk, mesh.end()), BEGIN..mesh.end());
    let of_minutes = mesh.figures(&all, |selection| mesh.of_minutes(selection));
    assert_eq!(mesh.figures(&all, |selection| stored(&store, selection)), of_minutes);
}

#[test]
fn a_full_store_summarises_its_minutes_before_it_drops_them_whatever_its_clock_says() {
    let mesh = Mesh::draw(3, 3, 3 * DAY);
    let all = BEGIN..mesh.end();
    let of_minutes = mesh.figures(&all, |selection| mesh.of_minutes(selection));
    for days in [-365, 1, 365] {
        let disk = Disk::default();
        let mut store = Store::new(0).with_disk(Box::new(disk.clone()), 1 << 30);
        for (records, later) in mesh.minutes.iter().zip(1..) {
            store.write(BEGIN.plus(later).start(), records);
        }
        let limit = store.size().disk * 9 / 10;
        let mut store = Store::new(0).with_disk(Box::new(disk.clone()), limit);
        for later in 0..200 {
            let minute = BEGIN.plus(days * i64::from(DAY) + later * 3);
            let row = Row { source: name(5), minute, samples: Vec::new() };
            store.write(minute.start(), &[Record::Row(row)]);
        }
        assert!(store.size().disk <= limit, "{days}");
        let store = summarised(&disk, mesh.end());
        assert_eq!(mesh.figures(&all, |selection| stored(&store, selection)), of_minutes, "{days}");
    }
}

#[test]
fn days_whose_files_are_gone_are_found_and_a_summary_is_built_again_from_its_hours() {
    let mesh = Mesh::draw(9, 2, 7 * DAY);
    let day = |number: u32| BEGIN.plus((number * DAY).into());
    let selection = Selection::all(name(1), vec![day(1).cell(DAY)]);
    let mut disk = written(&mesh);
    let whole = stored(&summarised(&disk, mesh.end()), &selection);
    let now = mesh.end().start();
    // The first file may have had late records, so the day before it has empty summaries.
    let eve = BEGIN.plus(-i64::from(DAY)).start().unix_millis();
    let surplus = [".canary-history", &format!("{eve}.canary-hours"), &format!("{eve}.canary-day")];
    assert_eq!(without(disk.clone(), &surplus).find_missing(now), []);

    let gone = [(0, "hours"), (1, "day"), (2, "events"), (4, "hours")];
    for (number, kind) in gone.into_iter().chain([(5, "hours"), (5, "day"), (5, "events")]) {
        disk.remove(&format!("{:014}.canary-{kind}", day(number).start().unix_millis())).unwrap();
    }
    let mut store = without(disk, &[]);
    // The oldest hours may have gone to make room.
    assert_eq!(store.find_missing(now), [day(1)..day(3), day(4)..day(6)]);
    assert_eq!(stored(&store, &selection), whole);
}

#[test]
fn a_large_mesh_keeps_its_services_and_some_paths_to_every_zone_rather_than_losing_days() {
    let service: NodeName = "check:tcp:db.example:5432".parse().unwrap();
    let (disk, limit, days) = (Disk::default(), 800_000, 30);
    let mut store = Store::new(0).with_disk(Box::new(disk), limit);
    let expected = (1..=1_000).map(|number| {
        let zone = if number == 1_000 { "tiny" } else { "large" };
        let record = canary_core::Record::new(
            MeshName::default(),
            name(number),
            Target::new("10.0.0.1", 8081).unwrap(),
            Labels::new([("zone".to_owned(), zone.to_owned())]).unwrap(),
            Incarnation(1),
            Instance(number as u64),
        );
        ExpectedNode { record: Arc::new(record), silence: Duration::ZERO, baseline: None }
    });
    let list = MemberList { expected: expected.collect(), ended: Vec::new() };
    for minute in (0..days).map(|day| BEGIN.plus((day * DAY + HOUR).into())) {
        let sample = Sample { attempts: 12, ..Sample::default() };
        let targets = (1..=1_000).map(name).chain([service.clone()]);
        let samples = targets.map(|target| (target, sample)).collect();
        let members = Members { at: minute.start(), by: name(0), list: list.clone() };
        let row = Record::Row(Row { source: name(0), minute, samples });
        store.write(minute.plus(1).start(), &[Record::Members(members), row]);
        while store.summarise_next(minute.plus(1).start()).unwrap() {}
    }
    assert_eq!(store.extent().days, Some(BEGIN));
    let first = stored(&store, &Selection::all(name(0), vec![BEGIN.cell(DAY)])).series;
    assert!((150..250).contains(&first.len()), "{}", first.len());
    for target in [service, name(1_000)] {
        assert_eq!(first[&target].total().counts.attempts, 12);
    }
}

#[test]
fn minutes_that_arrive_late_are_added_to_their_hour() {
    let mut mesh = Mesh::draw(5, 3, 6 * HOUR);
    let late = Vec::from_iter(mesh.minutes[70..100].iter_mut().map(std::mem::take));
    let disk = written(&mesh);
    summarised(&disk, mesh.end()).write(mesh.end().start(), &late.concat());
    mesh.minutes.splice(70..100, late);
    summarised(&disk, mesh.end());
    let (store, all) = (without(disk, &[".canary-history"]), BEGIN..mesh.end());
    let of_minutes = mesh.figures(&all, |selection| mesh.of_minutes(selection));
    assert_eq!(mesh.figures(&all, |selection| stored(&store, selection)), of_minutes);
}

#[test]
fn a_damaged_summary_is_reported_and_built_again_from_its_minutes() {
    let mesh = Mesh::draw(9, 3, 30 * HOUR);
    let selection = Selection::all(name(2), vec![BEGIN.cell(DAY)]);
    let mut disk = written(&mesh);
    let whole = stored(&summarised(&disk, mesh.end()), &selection);
    let file = format!("{:014}.canary-day", BEGIN.start().unix_millis());
    let bytes = disk.read(&file).unwrap();
    for place in [0, 9, 13, 20, bytes.len() - 1] {
        let mut damaged = bytes.clone();
        damaged[place] ^= 0x40;
        disk.replace(&file, &damaged).unwrap();
        let mut store = summarised(&disk, mesh.end());
        let (_, unread) = store.summary(&selection, (&[], NEVER), &mut RecentFiles::default());
        let [(name, error)] = &unread[..] else { panic!("{place}: {unread:?}") };
        assert!(store.give_up(name, error).is_some());
        assert_eq!(stored(&summarised(&disk, mesh.end()), &selection), whole, "{place}");
    }
}

#[test]
fn a_damaged_day_is_built_again_from_its_hours_and_damaged_events_from_their_minutes() {
    let mesh = Mesh::draw(9, 3, 30 * HOUR);
    let selection = Selection::all(name(2), vec![BEGIN.cell(DAY)]);
    let mut disk = written(&mesh);
    let whole = stored(&summarised(&disk, mesh.end()), &selection);
    let [day, events] =
        ["day", "events"].map(|of| format!("{:014}.canary-{of}", BEGIN.start().unix_millis()));
    disk.replace(&events, b"CANARYE\x01 damaged events").unwrap();
    let mut store = summarised(&disk, mesh.end());
    store.keep_events(mesh.events()[..1].to_vec()).unwrap();
    assert_eq!(store.take_repaired(), [(events, BEGIN.cell(DAY))]);
    assert_eq!(stored_events(&summarised(&disk, mesh.end())), mesh.events());

    disk.replace(&day, b"CANARYD\x01 a damaged day").unwrap();
    let mut store = without(disk, &[".canary-history"]);
    let (_, unread) = store.summary(&selection, (&[], NEVER), &mut RecentFiles::default());
    store.give_up(&unread[0].0, &unread[0].1);
    assert_eq!(stored(&store, &selection), whole);
}

#[test]
fn a_day_of_a_later_release_is_left_alone_and_holds_up_no_other() {
    let mesh = Mesh::draw(9, 2, 60 * HOUR);
    let mut disk = written(&mesh);
    let later = format!("{:014}.canary-hours", BEGIN.start().unix_millis());
    disk.replace(&later, b"CANARYD\x02 from the future").unwrap();
    let store = summarised(&disk, mesh.end());
    assert_eq!(disk.read(&later).unwrap(), b"CANARYD\x02 from the future");
    assert_eq!(store.backlog(mesh.end().start()), 0);
    let third = Selection::all(name(0), vec![BEGIN.plus(2 * i64::from(DAY)).cell(DAY)]);
    assert_eq!(
        stored(&without(disk, &[".canary-history"]), &third).ran,
        mesh.of_minutes(&third).ran
    );
}

#[test]
fn a_corrected_clock_moves_the_round_trips_of_its_run_and_keeps_the_rest_of_the_day() {
    let mesh = Mesh::draw(4, 2, 8 * HOUR);
    let disk = written(&Mesh { minutes: mesh.minutes[..180].to_vec(), ..Mesh::draw(4, 2, 0) });
    summarised(&disk, mesh.end());
    let mut store = without(disk, &[".canary-history"]);
    for (later, records) in (1..).zip(&mesh.minutes).skip(300) {
        store.write(BEGIN.plus(later).start(), records);
        while store.summarise_next(BEGIN.plus(later).start()).unwrap() {}
    }
    let selection = Selection::all(name(0), vec![BEGIN.cell(DAY)]);
    let before = stored(&store, &selection).series[&name(1)].total();
    store.move_own(mesh.end().plus(60).start(), 3_600_000);
    while store.summarise_next(mesh.end().plus(60).start()).unwrap() {}
    let after = stored(&store, &selection).series[&name(1)].total();
    assert_eq!((after.counts, after.spread), (before.counts, before.spread));
}

/// The files of a process that dies after so many changes.
#[derive(Debug)]
struct Dying(Disk, Arc<AtomicUsize>);

impl Dying {
    fn step(&mut self) -> io::Result<&mut Disk> {
        let left = self.1.fetch_update(Relaxed, Relaxed, |left| left.checked_sub(1));
        left.map(|_| &mut self.0).map_err(|_| io::ErrorKind::Interrupted.into())
    }
}

impl Files for Dying {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        self.0.list()
    }
    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.0.read(name)
    }
    fn replace(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.step()?.replace(name, bytes)
    }
    fn create(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.step()?.create(name, bytes)
    }
    fn extend(&mut self, name: &str, len: u64, bytes: &[u8]) -> io::Result<()> {
        self.step()?.extend(name, len, bytes)
    }
    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.step()?.remove(name)
    }
}

#[test]
fn a_crash_after_any_change_of_a_file_loses_nothing_of_a_history_that_is_converted() {
    let mesh = Mesh::draw(13, 2, 27 * HOUR);
    let all = BEGIN..mesh.end();
    let of_minutes = mesh.figures(&all, |selection| mesh.of_minutes(selection));
    let now = mesh.end().plus(1);
    let row = [Record::Row(Row { source: name(5), minute: now, samples: Vec::new() })];
    for steps in 0.. {
        let (disk, left) = (written(&mesh), Arc::new(AtomicUsize::new(steps)));
        let files = Box::new(Dying(disk.clone(), Arc::clone(&left)));
        // The limit is so low that this removes most minutes.
        Store::new(1 << 20).with_disk(files, 20_000).write(now.start(), &row);
        let store = summarised(&disk, now);
        assert_eq!(mesh.figures(&all, |of| stored(&store, of)), of_minutes, "{steps}");
        assert_eq!(stored_events(&store), mesh.events(), "{steps}");
        if left.load(Relaxed) > 0 {
            assert!(store.extent().minutes > Some(BEGIN.plus((20 * HOUR).into())));
            break;
        }
    }
}

#[test]
fn the_better_of_two_summaries_of_an_hour_is_kept() {
    let mesh = Mesh::draw(15, 2, HOUR);
    let selection = Selection::all(name(0), vec![BEGIN.cell(HOUR)]);
    let whole = mesh.of_minutes(&selection);
    let half = Mesh { minutes: mesh.minutes[..30].to_vec(), ..mesh }.of_minutes(&selection);
    for order in [[&whole, &half], [&half, &whole]] {
        let mut store = Disk::default().open();
        for summary in order {
            store.keep_summaries(&[(BEGIN.cell(HOUR), name(0), summary.clone())]).unwrap();
        }
        assert_eq!(stored(&store, &selection), whole);
        let of_day = stored(&store, &selection.with_cells(vec![BEGIN.cell(DAY)]));
        assert_eq!(of_day, whole);
    }
}
