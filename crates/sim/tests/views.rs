//! The incident, the live state and the report give the same numbers for the same fault.

use std::ops::{Range, RangeInclusive};
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use canary_core::{Config, Failure, Labels, ServiceCheck, Wall, check_path};
use canary_queries::json::NetworkReport;
use canary_queries::reading::Reading;
use canary_queries::words::ReportWords;
use canary_sim::bots::Bots;
use canary_sim::{Clock, HostId, Link, OneWay, Server, World};

const NODES: [&str; 6] = ["a1", "a2", "a3", "b1", "b2", "b3"];
const FAULT_SECONDS: u64 = 600;

/// Two zones of three nodes that check a database.
struct Mesh {
    world: World,
    bots: Bots,
}

fn database() -> ServiceCheck {
    "tcp:10.0.0.9:5432#name=db".parse().unwrap()
}

impl Mesh {
    fn start(seed: u64) -> Self {
        let mut world = World::new(seed, Config::default(), Link::default());
        world.start_pulses(seed);
        let mut bots = Bots::with_chat();
        bots.record_history();
        for name in NODES {
            let labels = Labels::new([("zone".to_owned(), name[..1].to_owned())]).unwrap();
            let host = world.add_stopped(name, labels);
            // Simulated probes only show the direction of a loss between hosts with a clock.
            world.set_clock(host, Clock { ahead_micros: 0, drift_ppm: 0 });
            world.set_checks(host, vec![database()]);
            bots.start(&mut world, host, &[HostId(0)]);
        }
        let mut mesh = Self { world, bots };
        mesh.pass(120);
        mesh
    }

    /// Returns the period that has passed.
    fn pass(&mut self, seconds: u64) -> Range<Wall> {
        let start = self.world.wall();
        for _ in 0..seconds {
            self.bots.run_second(&mut self.world);
        }
        start..self.world.wall()
    }

    /// The summary of the only open incident.
    fn incident(&self) -> String {
        let assessment = self.bots.assessment(HostId(0)).unwrap();
        let [incident] = &assessment.open[..] else { panic!("{}", assessment.verdict) };
        incident.text.summary.clone()
    }

    /// The error rate that `canary-bot checks` shows, in percent.
    fn live_error_rate(&self) -> f64 {
        let mut rates = Vec::new();
        for snapshot in self.world.snapshots() {
            let row = snapshot.own_row.as_ref().unwrap();
            let path = check_path::of_check(row, &database(), snapshot.now.time);
            rates.extend(path.and_then(|path| path.error_ratio()));
        }
        100.0 * rates.iter().sum::<f64>() / rates.len() as f64
    }

    /// The text of a report for each two sides. This ends the recording.
    fn reports<const N: usize>(
        &mut self,
        sides: [[Option<&str>; 2]; N],
        period: &Range<Wall>,
    ) -> [String; N] {
        let reading = Reading::alone(self.bots.close_histories().remove(0));
        sides.map(|sides| ReportWords::new(&report(&reading, sides, period)).lines().join("\n"))
    }
}

fn report(reading: &Reading, sides: [Option<&str>; 2], period: &Range<Wall>) -> NetworkReport {
    let names = sides.map(|side| side.map(str::to_owned));
    let request = canary_queries::report::Request::new(names, (period.start, period.end));
    let mut making = pin!(canary_queries::report::make(reading, &request, &drop));
    loop {
        if let Poll::Ready(report) = making.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return report;
        }
    }
}

/// Asserts that the percentage in front of some words is within a range.
#[track_caller]
fn assert_percent(text: &str, words: &str, expected: &RangeInclusive<f64>) {
    let Some((before, _)) = text.split_once(&format!("% {words}")) else {
        panic!("no \"{words}\" in: {text}");
    };
    let percent: f64 = before.rsplit(' ').next().unwrap().parse().unwrap();
    assert!(expected.contains(&percent), "{expected:?}% {words}: {text}");
}

#[test]
fn a_steady_one_way_loss_is_the_same_in_the_incident_and_the_reports() {
    for (loss, expected) in [(0.05, 4.0..=6.0), (0.08, 6.0..=10.0), (0.15, 12.0..=18.0)] {
        let mut mesh = Mesh::start(1);
        for (from, to) in (0..3).flat_map(|from| (3..6).map(move |to| (from, to))) {
            let fault = OneWay { delay: Duration::ZERO, loss };
            mesh.world.set_one_way(HostId(from), HostId(to), Some(fault));
        }
        let period = mesh.pass(FAULT_SECONDS);

        assert_percent(&mesh.incident(), "of packets from zone a", &expected);
        let [zones, whole] = mesh.reports([[Some("zone=a"), Some("zone=b")], [None; 2]], &period);
        assert_percent(&zones, "of packets from zone=a to zone=b were lost", &expected);
        assert_percent(&whole, "of packets from zone a to zone b were lost", &expected);
    }
}

#[test]
fn an_error_rate_is_the_same_in_the_incident_the_live_state_and_the_report() {
    let in_turns = |turns| Server { refuses_one_in: Some(turns), ..Server::default() };
    let at_random = Server { errors: Some((0.25, Failure::Refused)), ..Server::default() };
    for (server, percent) in [(in_turns(2), 50.0), (in_turns(3), 33.0), (at_random, 25.0)] {
        let mut mesh = Mesh::start(1);
        *mesh.world.server(&database()) = server;
        let period = mesh.pass(FAULT_SECONDS);

        let failing = percent - 7.0..=percent + 7.0;
        assert_percent(&mesh.incident(), "of requests", &failing);
        assert!(failing.contains(&mesh.live_error_rate()), "{}", mesh.live_error_rate());
        let [report] = mesh.reports([[Some("db"), None]], &period);
        let available = 100.0 - failing.end()..=100.0 - failing.start();
        assert_percent(&report, "of the measured time", &available);
    }
}

#[test]
fn a_report_covers_only_the_time_in_which_the_mesh_ran() {
    let mut mesh = Mesh::start(1);
    let end = mesh.pass(23 * 60).end;
    let day = end.back(Duration::from_secs(24 * 3600))..end;
    // 25 minutes are 1.7% of a day.
    for report in mesh.reports([[None; 2], [Some("a1"), Some("b1")], [Some("db"), None]], &day) {
        assert_percent(&report, "of the period", &(1.6..=1.8));
    }
}
