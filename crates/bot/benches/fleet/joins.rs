//! A steady mesh of eight, beside one in which four bots stay and a node joins every three seconds.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::support::webhook::Webhook;
use crate::support::{Bot, Plan, get_json, own_address, plans, plans_with, secs, unix_now, wait};
use crate::{check, start};

const JOIN_EVERY: Duration = secs(3);
/// So many of the nodes that join run at the same time.
const VISITORS: usize = 4;
/// The CPU time of a start is not measured.
const FORMING: Duration = secs(30);

pub(crate) fn run(seconds: u32) -> bool {
    println!(
        "{seconds} s of a node that joins every {JOIN_EVERY:?}, beside a steady mesh of eight"
    );
    let receiver = Webhook::start();
    let url = format!("http://{}/", receiver.address);
    let begun = unix_now().as_secs();
    let steady: Vec<_> = plans(8).into_iter().map(start).collect();
    let lasting = plans_with(4, &["--alert-url", &url]);
    let mut fleet = Fleet {
        template: lasting[0].clone(),
        lasting: lasting.into_iter().map(start).collect(),
        visitors: VecDeque::new(),
        joined: 0,
    };
    fleet.change_for(FORMING);
    let before = [cpu_of_each(&steady), cpu_of_each(&fleet.lasting)];
    fleet.change_for(secs(seconds.into()));
    let in_steady = cpu_of_each(&steady) - before[0];
    let in_fleet = cpu_of_each(&fleet.lasting) - before[1];
    for (mesh, cpu) in [("steady", in_steady), ("changing", in_fleet)] {
        println!("         {mesh}: {:.2}% of a core", 100.0 * cpu / f64::from(seconds));
    }
    let path = format!("/api/v2/report?from={begun}");
    let report = get_json(fleet.lasting[0].api(), &path).unwrap();
    println!(
        "         {} nodes joined, and the report has {} pairs",
        fleet.joined, report["pairs"]
    );
    check("CPU time against the steady mesh", in_fleet / in_steady, 2.0)
        & check("share that is not measured", 1.0 - report["measured_ratio"].as_f64().unwrap(), 0.3)
        & check("messages", receiver.texts().len() as f64, 0.0)
}

fn cpu_of_each(bots: &[Bot]) -> f64 {
    bots.iter().map(Bot::cpu).sum::<f64>() / bots.len() as f64
}

struct Fleet {
    /// It has the targets and the flags of the nodes that join.
    template: Plan,
    lasting: Vec<Bot>,
    /// The oldest comes first.
    visitors: VecDeque<Bot>,
    joined: usize,
}

impl Fleet {
    fn change_for(&mut self, time: Duration) {
        let begun = Instant::now();
        while begun.elapsed() < time {
            let next = Instant::now() + JOIN_EVERY;
            self.joined += 1;
            self.visitors.push_back(start(Plan {
                name: format!("visitor-{}", self.joined),
                address: own_address(),
                ..self.template.clone()
            }));
            if self.visitors.len() > VISITORS {
                let mut oldest = self.visitors.pop_front().unwrap();
                oldest.signal("TERM");
                oldest.ended(secs(10)).unwrap();
            }
            wait(next.saturating_duration_since(Instant::now()), || false);
        }
    }
}
