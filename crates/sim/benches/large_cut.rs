//! Cuts off a quarter of 1,000 simulated hosts. One bot on each side observes at the pace that its
//! real cost allows. Exits with 1 if one of them is wrong, late or too costly.

#![allow(clippy::unwrap_used, clippy::print_stdout, missing_docs)]

use std::process::ExitCode;
use std::time::{Duration, Instant};

use canary_core::{Config, Labels};
use canary_insight::limits::OBSERVE_INTERVAL;
use canary_insight::{Insight, Kind, pause_after};
use canary_sim::{HostId, Link, World};

const HOSTS: usize = 1_000;
const ZONE_HOSTS: usize = HOSTS / 4;
/// By then every bot has every pair.
const CUT_AT: Duration = Duration::from_secs(90);
const WATCHED: Duration = Duration::from_secs(70);
const NAMED_WITHIN: Duration = Duration::from_secs(35);
const CORE_PERCENT_MAX: f64 = 2.0;

#[derive(Default)]
struct Observer {
    insight: Insight,
    due: Duration,
    /// The time that observations have taken since the cut.
    used: Duration,
    named_after: Option<Duration>,
    wrong: Option<String>,
}

impl Observer {
    fn observe(&mut self, host: HostId, world: &World) {
        let snapshot = world.snapshot(host).unwrap();
        let begun = Instant::now();
        let report = self.insight.assess(&snapshot);
        let used = begun.elapsed();
        self.due = world.elapsed() + pause_after(used, used);
        let Some(after) = world.elapsed().checked_sub(CUT_AT) else { return };
        self.used += used;
        for incident in &report.open {
            if incident.kind == Kind::Partition && incident.text.summary.contains("zone=3") {
                self.named_after.get_or_insert(after + used);
            } else {
                self.wrong = Some(incident.text.summary.clone());
            }
        }
    }

    /// Prints the results, and returns whether they are within the limits.
    fn check(&self, side: &str) -> bool {
        let percent = 100.0 * self.used.div_duration_f64(self.due - CUT_AT);
        let named = self.named_after.map_or("never".to_owned(), |at| format!("after {at:.0?}"));
        println!("the {side} side names the cut {named}, with {percent:.1}% of a core");
        self.wrong.iter().for_each(|summary| println!("  wrong: {summary}"));
        self.named_after.is_some_and(|after| after <= NAMED_WITHIN)
            && percent <= CORE_PERCENT_MAX
            && self.wrong.is_none()
    }
}

fn main() -> ExitCode {
    let mut world = World::new(1, Config::default(), Link::default());
    for host in 0..HOSTS {
        let labels = Labels::new([("zone".to_owned(), (host / ZONE_HOSTS).to_string())]).unwrap();
        let targets: Vec<_> = (0..host.min(3)).map(HostId).collect();
        world.add_labelled(&format!("bot-{host:03}"), labels, &targets);
    }
    let mut observers = [("larger", ZONE_HOSTS), ("smaller", HOSTS - 1)]
        .map(|(side, host)| (side, HostId(host), Observer::default()));
    while world.elapsed() < CUT_AT + WATCHED {
        if world.elapsed() == CUT_AT {
            (HOSTS - ZONE_HOSTS..HOSTS).for_each(|host| world.put_on_island(HostId(host), 1));
        }
        world.run(OBSERVE_INTERVAL);
        for (_, host, observer) in &mut observers {
            if world.elapsed() >= observer.due {
                observer.observe(*host, &world);
            }
        }
    }
    let kept = observers.map(|(side, _, observer)| observer.check(side));
    if kept == [true; 2] { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
