//! The pulse in simulated meshes: which faults are breaks, facts or incidents.

use std::time::Duration;

use canary_core::{Config, Labels};
use canary_insight::{Assessment, Change, Insight};
use canary_sim::generate::Case;
use canary_sim::generate::brief::{self, ShortFaults};
use canary_sim::trial::{Detail, Sample};
use canary_sim::{Clock, Effect, HostId, Impairment, Link, Starvation, World};

const HOSTS: usize = 8;

/// Zones of four hosts, as the first host sees them.
struct Mesh {
    world: World,
    insight: Insight,
}

impl Mesh {
    fn start(link: Link) -> Self {
        Self::start_with(HOSTS, link)
    }

    fn start_with(hosts: usize, link: Link) -> Self {
        let mut world = World::new(1, Config::default(), link);
        world.start_pulses(1);
        for host in 0..hosts {
            let labels =
                Labels::new([("zone".to_owned(), ["a", "b"][host / 4].to_owned())]).unwrap();
            let id = world.add_labelled(&format!("h{host}"), labels, &world.seeds_of(HostId(host)));
            world.set_clock(id, Clock { ahead_micros: 0, drift_ppm: 0 });
        }
        let mut mesh = Self { world, insight: Insight::new() };
        mesh.watch(40);
        mesh
    }

    fn watch(&mut self, seconds: u32) -> Assessment {
        let mut observe = || {
            self.world.run(Duration::from_secs(1));
            self.insight.assess(&self.world.snapshot(HostId(0)).unwrap())
        };
        (1..seconds).for_each(|_| drop(observe()));
        observe()
    }

    fn lose(&mut self, share: f64, is_on_way: impl Fn(usize, usize) -> bool) {
        let packets =
            (0..=HOSTS).map(|from| (0..=HOSTS).map(|to| is_on_way(from, to)).collect()).collect();
        self.world.impair(vec![Impairment { packets, effect: Effect::Drop(share), share: 1.0 }]);
    }

    /// Loses all packets to a host for 300 ms.
    fn interrupt(&mut self, host: usize) {
        self.interrupt_paths(|_, to| to == host);
    }

    fn interrupt_paths(&mut self, is_on_way: impl Fn(usize, usize) -> bool) {
        self.lose(1.0, is_on_way);
        self.world.run(Duration::from_millis(300));
        self.world.impair(Vec::new());
    }

    /// The breaks, other than pauses of bots.
    fn breaks(&self) -> Vec<String> {
        let view = self.insight.pulse();
        view.breaks
            .iter()
            .map(|of| of.text.clone())
            .filter(|text| !text.starts_with("The bot"))
            .collect()
    }
}

fn changes(report: &Assessment) -> Vec<Change> {
    report.events.iter().map(|event| event.change).collect()
}

#[test]
fn generated_breaks_pauses_and_cuts_are_found_where_they_were_planted() {
    let cases = (1..=8).map(Case::draw).filter(|case| case.hosts() <= 20);
    let sample = Sample::new(cases.map(|case| ShortFaults { case, length: None }), brief::scores());
    let mut out = Vec::new();
    assert!(sample.run(Detail::Misses, &mut out).unwrap(), "{}", String::from_utf8_lossy(&out));
}

#[test]
fn the_third_break_opens_one_incident_whatever_the_clocks_say() {
    let mut mesh = Mesh::start(Link::default());
    (1..HOSTS).for_each(|host| mesh.world.step_wall_clock(HostId(host), 500 * host as i64));
    for count in 1..=4 {
        mesh.interrupt(5);
        let report = mesh.watch(30);
        assert_eq!(mesh.breaks().len(), count);
        let is_open =
            report.verdict.starts_with("All connections to and from h5 have stalled repeatedly");
        assert_eq!(is_open, count >= 3, "{}", report.verdict);
    }
    assert!(mesh.breaks()[3].contains("Its bot kept running. This is the 4th time today"));
    assert_eq!(changes(&mesh.watch(70)), [Change::Opened, Change::Closed]);
}

/// Two connections that have just begun to lose many packets stall like this by chance.
#[test]
fn a_few_seconds_of_stalls_on_one_path_are_no_flapping_link() {
    let path: fn(usize, usize) -> bool = |from, to| matches!((from, to), (1, 3) | (3, 1));
    let host: fn(usize, usize) -> bool = |_, to| to == 3;
    for (is_on_way, count, seconds_apart, is_flapping) in
        [(path, 3, 2, false), (path, 7, 2, true), (path, 3, 6, true), (host, 3, 2, true)]
    {
        let mut mesh = Mesh::start_with(4, Link::default());
        for _ in 0..count {
            mesh.interrupt_paths(is_on_way);
            mesh.watch(seconds_apart);
        }
        let verdict = mesh.watch(20).verdict;
        assert_eq!(mesh.breaks().len(), count, "{:#?}", mesh.breaks());
        assert_eq!(verdict.contains("stalled repeatedly"), is_flapping, "{verdict}");
    }
}

#[test]
fn without_a_record_a_low_loss_is_an_incident_on_a_host_and_a_fact_between_zones() {
    let mut mesh = Mesh::start(Link::default());
    mesh.lose(0.005, |_, to| to == 2);
    let verdict = mesh.watch(240).verdict;
    assert!(verdict.contains("of packets to h2 have been lost"), "{verdict}");
    mesh.world.impair(Vec::new());
    assert_eq!(changes(&mesh.watch(150)), [Change::Opened, Change::Closed]);

    mesh.lose(0.008, |from, to| from / 4 != to / 4);
    assert_eq!(changes(&mesh.watch(300)).len(), 2);
    let facts = &mesh.insight.pulse().facts;
    assert!(
        facts.iter().any(|fact| fact.text.contains("between zone a and zone b are being lost")),
        "{facts:?}"
    );
}

#[test]
fn loss_restarts_and_a_starved_host_cause_no_break() {
    let mut mesh = Mesh::start(Link { loss: 0.01, ..Link::default() });
    let [run, every] = [20, 400].map(Duration::from_millis);
    mesh.world.starve(HostId(1), Some(Starvation { run, every }));
    for id in (2..HOSTS).map(HostId) {
        if id.0 % 2 == 0 {
            mesh.world.leave(id);
        } else {
            mesh.world.crash(id);
        }
        mesh.watch(5);
        mesh.world.start(id, &[HostId(0)]);
        mesh.watch(100);
    }
    assert_eq!(mesh.breaks(), [""; 0]);
}

#[test]
fn short_pauses_of_a_bot_are_no_fault_of_its_links() {
    let mut mesh = Mesh::start(Link::default());
    for seconds in [8, 8, 6, 9, 7, 8] {
        mesh.world.pause(HostId(3));
        mesh.watch(seconds);
        mesh.world.resume(HostId(3));
        mesh.watch(20);
    }
    let report = mesh.watch(40);
    let mut incidents = report.events.iter().map(|event| &event.incident);
    assert!(incidents.all(|of| !of.kind.degrades_paths()), "{:?}", report.events);
}

#[test]
fn a_low_loss_is_remembered_without_the_time_after_its_repair() {
    let mut mesh = Mesh::start(Link::default());
    let percent = |text: &str| text.split([' ', '%']).nth(1).unwrap().parse::<f64>().unwrap();
    mesh.lose(0.007, |_, to| to == 2);
    let during = percent(&mesh.watch(200).open[0].text.summary);
    mesh.world.impair(Vec::new());
    let after = percent(&mesh.watch(150).closed[0].text.summary);
    assert!(after >= 0.85 * during, "{during}%, then {after}%");
}

#[test]
fn a_bot_that_often_stands_still_sees_a_fault_of_its_own_host() {
    let mut mesh = Mesh::start(Link::default());
    let mut rng = fastrand::Rng::with_seed(1);
    for second in 1..=120 {
        for from in (1..HOSTS).map(HostId) {
            mesh.world.refuse(from, HostId(0), rng.f64() < 0.2);
        }
        if second % 20 == 0 {
            mesh.world.pause(HostId(0));
            mesh.world.run(Duration::from_secs(6));
            mesh.world.resume(HostId(0));
        }
        mesh.watch(1);
    }
    let report = mesh.watch(1);
    let culprits: Vec<_> = report.open.iter().map(|of| of.culprit.to_string()).collect();
    assert_eq!(culprits, ["h0"], "{}", report.verdict);
}
