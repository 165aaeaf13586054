//! A report about a month of 50 nodes, with and without 200 that are replaced each day. One bot has
//! the records of all nodes and gets no help, which is the worst case. And a question about a month of
//! one service.

use std::time::{Duration, Instant};

use canary_core::check_path::target_name;
use canary_core::{LatencyCode, NodeName, Wall};
use canary_history::{Latency, Minute, Record, Row, Sample, StoredEvent, packed};
use serde_json::{Value, json};

use crate::support::pki::Directory;
use crate::support::{Bot, Plan, eventually, get_json, plans, secs, unix_now};
use crate::{check, megabytes, start};

const NODES: usize = 50;
const SERVICES: usize = 200;
const DAY: u32 = 24 * 60;

struct Cost {
    seconds: f64,
    megabytes: f64,
}

pub(crate) fn run(days: u32) -> bool {
    println!("a report about {days} days of {NODES} nodes");
    let steady = report(days, 0);
    let changing = report(days, 200);
    check("seconds", changing.seconds, 10.0)
        & check("peak of resident MB", changing.megabytes, 150.0)
        & check("time against the steady mesh", changing.seconds / steady.seconds, 3.0)
        & check("memory against it", changing.megabytes / steady.megabytes, 3.0)
}

/// Asks about one of the 200 services that each of three nodes has measured.
pub(crate) fn of_service(days: u32) -> bool {
    println!("a question about {days} days of one of {SERVICES} services");
    let plan = Plan { seeds: Vec::new(), ..plans(1).remove(0) };
    let me = plan.name.clone();
    let sources = [me.parse().unwrap(), name(1), name(2)];
    let checks: Vec<_> = (0..SERVICES).map(|port| format!("tcp:192.0.2.1:{}", 1 + port)).collect();
    let targets: Vec<_> = checks.iter().map(|text| target_name(&text.parse().unwrap())).collect();
    let past = Past::new(plan, days, |minute| {
        sources.iter().map(|source| row(source, targets.iter(), minute)).collect()
    });
    let [from, to] = &past.period;
    let begun = Instant::now();
    let (_, output) = past.bot.ask(&["history", &me, &checks[7], "--from", from, "--to", to]);
    assert!(output.starts_with("Not the network"), "{output}");
    check("seconds", begun.elapsed().as_secs_f64(), 2.0)
}

/// A bot with the records of some days.
struct Past {
    bot: Bot,
    /// Its ends, as arguments.
    period: [String; 2],
    _directory: Directory,
}

impl Past {
    fn new(mut plan: Plan, days: u32, mut records: impl FnMut(Minute) -> Vec<Record>) -> Self {
        let directory = Directory::new();
        plan.add(&["--data-dir", &directory.path(""), "--history-size", "1GB"]);
        let end = Minute::of(Wall::from_unix_millis(unix_now().as_millis() as u64)).plus(-120);
        let first = end.plus(-i64::from(days * DAY));
        for hour in (first.0..end.0).step_by(60) {
            let records: Vec<_> = (hour..hour + 60).flat_map(|at| records(Minute(at))).collect();
            let file = format!("{:014}.canary-history", Minute(hour + 1).start().unix_millis());
            std::fs::write(directory.path(&file), packed(&records, usize::MAX)).unwrap();
        }
        let bot = start(plan);
        eventually!(secs(60), || get_json(bot.api(), "/api/v2/verdict").is_some());
        let period = [first, end].map(|at| at.start().unix_millis().to_string());
        Self { bot, period, _directory: directory }
    }
}

fn report(days: u32, replaced_a_day: u32) -> Cost {
    let plan = Plan { seeds: Vec::new(), ..plans(1).remove(0) };
    let others = (1..NODES).map(name);
    let nodes = others.chain([plan.name.parse().unwrap()]).collect();
    let mut fleet = Fleet { nodes, passed: 0, replaced_a_day, replaced: 0 };
    let past = Past::new(plan, days, |minute| fleet.minute(minute));
    let Past { bot, period: [from, to], .. } = &past;
    let begun = Instant::now();
    let cpu_before = bot.cpu();
    let (is_made, output) = bot.ask(&["report", "--from", from, "--to", to, "--json"]);
    let seconds = begun.elapsed().as_secs_f64();
    assert!(is_made, "{output}");
    let report: Value = serde_json::from_str(&output).unwrap();
    let cost = Cost { seconds, megabytes: megabytes(bot, "VmHWM") };
    println!(
        "         {replaced_a_day} replaced a day: {seconds:.1} s, {:.1} s of CPU, {:.0} MB, {} pairs",
        bot.cpu() - cpu_before,
        cost.megabytes,
        report["pairs"],
    );
    assert_eq!(report["measured_ratio"], 1.0);
    cost
}

fn name(number: usize) -> NodeName {
    let address = fastrand::Rng::with_seed(number as u64).u8(..);
    format!("ip-10-{address}-{number}.compute.internal").parse().unwrap()
}

struct Fleet {
    /// The bot that is asked is the last one, and stays.
    nodes: Vec<NodeName>,
    /// The minutes so far.
    passed: u32,
    replaced_a_day: u32,
    replaced: usize,
}

impl Fleet {
    /// The records of a minute, at whose begin the oldest node may be replaced.
    fn minute(&mut self, minute: Minute) -> Vec<Record> {
        let passed = self.passed;
        self.passed += 1;
        let mut layouts = Vec::new();
        if self.replaced < (passed * self.replaced_a_day / DAY) as usize {
            let new = name(NODES + self.replaced);
            let old = std::mem::replace(&mut self.nodes[self.replaced % (NODES - 1)], new.clone());
            layouts.push(json!({ "groups": [group(&[new])], "gone": [old.as_str()] }));
            self.replaced += 1;
        }
        if passed.is_multiple_of(DAY) {
            let rules = json!({ "reach": [], "never": [] });
            layouts.push(json!({ "groups": [group(&self.nodes)], "gone": [], "rules": rules }));
        }
        let notes = layouts.into_iter().map(|layout| {
            let text = json!({ "layout": layout }).to_string();
            Record::Event(StoredEvent { at: minute.start(), text })
        });
        let rows = self.nodes.iter().map(|source| {
            row(source, self.nodes.iter().filter(|target| *target != source), minute)
        });
        notes.chain(rows).collect()
    }
}

fn row<'a>(
    source: &NodeName,
    targets: impl Iterator<Item = &'a NodeName>,
    minute: Minute,
) -> Record {
    let latencies = [400, 410, 420, 450].map(Duration::from_micros).map(LatencyCode::encode);
    let samples = targets.map(|target| {
        let median = latencies[fastrand::usize(..3)];
        let latency = Some(Latency { median, worst: latencies[3] });
        (target.clone(), Sample { attempts: 20, latency, ..Sample::default() })
    });
    Record::Row(Row { source: source.clone(), minute, samples: samples.collect() })
}

fn group(nodes: &[NodeName]) -> Value {
    let nodes: Vec<_> = nodes.iter().map(NodeName::as_str).collect();
    json!({ "labels": {}, "port": 8081, "nodes": nodes })
}
