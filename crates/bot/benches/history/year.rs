//! Writes the files that a bot has after 13 months in a mesh of 40 nodes with 200 TCP checks.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use canary_core::{Failure, LatencyCode, NodeName, Wall};
use canary_history::{
    Change, DAY, Files, HOUR, Latency, Memory, Minute, Record, Row, Sample, Selection, Spread,
    Spreads, Store, StoredEvent, Summary, divided,
};
use fastrand::Rng;
use serde_json::json;

const NODES: usize = 40;
const CHECKS: usize = 200;
const ZONES: usize = 3;
/// The days that have summaries, hourly ones, and minutes.
const DAYS: i64 = 397;
const DAYS_OF_HOURS: i64 = 35;
const DAYS_OF_MINUTES: i64 = 3;

/// The names and contents of the files. `running` are the names of the first nodes.
pub(crate) fn files(running: &[&str]) -> Vec<(String, Vec<u8>)> {
    let others = (running.len()..NODES).map(|number| format!("node-{number}"));
    let names = running.iter().map(|name| (*name).to_owned()).chain(others);
    let mut mesh =
        Mesh { nodes: names.map(|name| name.parse().unwrap()).collect(), rng: Rng::with_seed(1) };
    let disk = Shared::default();
    let mut store = Store::new(0).with_disk(Box::new(disk.clone()), u64::MAX / 2);
    let now = Minute::of(Wall::from_unix_millis(crate::support::unix_now().as_millis() as u64));
    let first = now.floor(DAY).plus(-DAYS * i64::from(DAY));
    // One day stands for all.
    let hours = Vec::from_iter(divided(&first.cell(DAY), HOUR));
    let model = Vec::from_iter((0..NODES).map(|source| mesh.day(source, &hours)));
    for later in 0..=DAYS {
        let day = first.plus(later * i64::from(DAY));
        let mut all = Vec::new();
        for (source, of_hours) in mesh.nodes.iter().zip(&model).filter(|_| later < DAYS) {
            let mut of_hours = of_hours.clone();
            of_hours.shift(later * 86_400);
            let hours = Vec::from_iter(divided(&day.cell(DAY), HOUR));
            if later < DAYS - DAYS_OF_HOURS {
                let mut whole = Summary::default();
                whole.add(&[day.cell(DAY)], of_hours, &hours);
                all.push((day.cell(DAY), source.clone(), whole));
                continue;
            }
            for (index, hour) in hours.iter().enumerate() {
                all.push((hour.clone(), source.clone(), of_hours.take_cell(&hours, index)));
            }
        }
        store.keep_summaries(&all).unwrap();
        store.keep_events(mesh.events(day)).unwrap();
    }
    for minute in (now.plus(-DAYS_OF_MINUTES * i64::from(DAY)).0..now.0).map(Minute) {
        let mut records = Vec::from_iter((0..NODES).flat_map(|source| mesh.minute(source, minute)));
        records.retain(|of| !matches!(of, Record::Spreads(of) if of.source != mesh.nodes[0]));
        store.write(minute.plus(1).start(), &records);
    }
    while store.summarise_next(now.start()).unwrap() {}
    let names = disk.list().unwrap().into_iter();
    names.map(|(name, _)| (name.clone(), disk.read(&name).unwrap())).collect()
}

struct Mesh {
    nodes: Vec<NodeName>,
    rng: Rng,
}

impl Mesh {
    fn day(&mut self, source: usize, hours: &[std::ops::Range<Minute>]) -> Summary {
        let minutes = (hours[0].start.0..hours[23].end.0).map(Minute);
        let records = minutes.flat_map(|minute| self.minute(source, minute)).collect();
        Summary::of(&Selection::all(self.nodes[source].clone(), hours.to_vec()), records)
    }

    /// Three nodes of each zone run each check. Each node has one outage of a path a day.
    fn minute(&mut self, from: usize, minute: Minute) -> Vec<Record> {
        let source = self.nodes[from].clone();
        let mut targets = Vec::from_iter((0..NODES).filter(|to| *to != from).map(|to| {
            (self.nodes[to].clone(), 20, if to % ZONES == from % ZONES { 250.0 } else { 1_500.0 })
        }));
        let in_zone = (NODES - from % ZONES).div_ceil(ZONES);
        for check in (0..CHECKS).filter(|check| (from / ZONES + check) % in_zone < 3) {
            targets.push((
                format!("check:tcp:192.0.2.{check}:443#name=s{check}").parse().unwrap(),
                6,
                900.0,
            ));
        }
        let (mut records, mut samples, mut all) = (Vec::new(), Vec::new(), Vec::new());
        if minute.0 % DAY == from as u32 * 30 {
            for (second, failure) in [(10, Some(Failure::Timeout)), (30, None)] {
                records.push(Record::Change(Change {
                    at: Wall::from_unix_millis(minute.start().unix_millis() + second * 1_000),
                    source: source.clone(),
                    target: targets[0].0.clone(),
                    failure,
                    is_accepted: false,
                    failed_before: false,
                }));
            }
        }
        for (target, attempts, micros) in targets {
            let mut probes = Vec::from_iter((0..attempts).map(|_| self.round_trip(micros)));
            let mut spread = Spread::default();
            probes.iter().for_each(|probe| spread.count(*probe, Some(probes[0])));
            probes.sort_unstable();
            let [median, worst] =
                [probes.len() / 2, probes.len() - 1].map(|at| LatencyCode::encode(probes[at]));
            let sample =
                Sample { attempts, latency: Some(Latency { median, worst }), ..Sample::default() };
            samples.push((target.clone(), sample));
            all.push((target, spread));
        }
        records.push(Record::Row(Row { source: source.clone(), minute, samples }));
        records.push(Record::Spreads(Spreads { source, minute, all }));
        records
    }

    /// One probe in a hundred takes more than three times the least time.
    fn round_trip(&mut self, micros: f64) -> Duration {
        Duration::from_secs_f64(micros / 1e6 / self.rng.f64().max(1e-6).powf(0.25))
    }

    /// The layout, and a mark for each hour.
    fn events(&self, day: Minute) -> Vec<Record> {
        let groups = (0..ZONES).map(|zone| {
            let nodes = self.nodes.iter().skip(zone).step_by(ZONES).map(NodeName::as_str);
            json!({"labels": {"zone": format!("z{zone}")}, "port": 8081, "nodes": Vec::from_iter(nodes)})
        });
        let rules = json!({"reach": [], "never": []});
        let layout =
            json!({"layout": {"groups": Vec::from_iter(groups), "gone": [], "rules": rules}});
        let mut events = vec![StoredEvent { at: day.start(), text: layout.to_string() }];
        for at in divided(&day.cell(DAY), HOUR).map(|hour| hour.start.start()) {
            let (sequence, time) = (at.unix_millis() * 1_000, canary_queries::json::time(at));
            let mark = json!({"sequence": sequence, "at": time, "kind": "mark", "text": "deploy"});
            events.push(StoredEvent { at, text: mark.to_string() });
        }
        events.into_iter().map(Record::Event).collect()
    }
}

/// Files that can still be read once a store has them.
#[derive(Clone, Debug, Default)]
struct Shared(Arc<Mutex<Memory>>);

impl Files for Shared {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        self.0.lock().unwrap().list()
    }
    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.0.lock().unwrap().read(name)
    }
    fn replace(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.0.lock().unwrap().replace(name, bytes)
    }
    fn create(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.0.lock().unwrap().create(name, bytes)
    }
    fn extend(&mut self, name: &str, len: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.lock().unwrap().extend(name, len, bytes)
    }
    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.0.lock().unwrap().remove(name)
    }
}
