//! The way from a fault to a person, with whole bots.

#![allow(clippy::unwrap_used)]

use std::time::Duration;

use canary_core::{Config, Failure, Labels, ServiceCheck};
use canary_insight::silences::Silence;
use canary_sim::bots::{Behaviour, Bots, Message, Pager};
use canary_sim::{HostId, Link, World};

/// Bots that check a database, and have one receiver.
struct Mesh {
    world: World,
    bots: Bots,
}

fn database() -> ServiceCheck {
    "tcp:10.0.0.9:5432#name=database".parse().unwrap()
}

fn pager(wait: u64) -> Bots {
    let mut pager = Pager::new(0, Behaviour::CriticalOnly);
    pager.wait = Duration::from_secs(wait);
    Bots::new(vec![pager])
}

impl Mesh {
    /// The first letter of each name is its zone.
    fn start(names: &str, mut bots: Bots) -> Self {
        let mut world = World::new(1, Config::default(), Link::default());
        for name in names.split(' ') {
            let labels = Labels::new([("zone".to_owned(), name[..1].to_owned())]).unwrap();
            let host = world.add_stopped(name, labels);
            world.set_checks(host, vec![database()]);
            bots.give_directory(host);
            bots.start(&mut world, host, &[HostId(0)]);
        }
        let mut mesh = Self { world, bots };
        assert!(mesh.pass(60).is_empty());
        mesh
    }

    /// The messages of the next seconds.
    fn pass(&mut self, seconds: u64) -> Vec<Message> {
        for _ in 0..seconds {
            self.bots.run_second(&mut self.world);
        }
        std::mem::take(&mut self.bots.pagers[0].messages)
    }

    fn host(&self, name: &str) -> HostId {
        self.world.ids().find(|host| self.world.name(*host).as_str() == name).unwrap()
    }

    /// The hosts lose their power.
    fn kill(&mut self, names: &str) {
        for name in names.split(' ') {
            let host = self.host(name);
            self.bots.kill(&mut self.world, host);
            self.world.put_on_island(host, 1);
        }
    }

    fn set_database(&mut self, failure: Option<Failure>) {
        for host in self.world.ids() {
            self.world.fail_service(host, &database(), failure);
        }
    }

    fn silence(&mut self, covers: &str) {
        let from = self.world.snapshot(HostId(0)).unwrap().now.time;
        self.bots.monitor(HostId(0)).unwrap().add_silence(Silence {
            id: 1,
            covers: vec![covers.to_owned()],
            reason: "planned work".to_owned(),
            by: "an operator".to_owned(),
            from,
            until: from + Duration::from_secs(3600),
            ended: None,
        });
        self.pass(5);
    }
}

fn pages_about_database(messages: &[Message]) -> usize {
    let pages = messages.iter().filter(|message| message.is_page);
    pages.filter(|page| page.alert.incident.text.summary.contains("database")).count()
}

#[test]
fn a_page_names_a_check_that_fails_at_any_time_after_a_cut() {
    for hosts in ["a1 b1 b2", "a1 a2 a3 b1 b2"] {
        for (wait, failure) in
            [(10, Failure::Refused), (10, Failure::Timeout), (30, Failure::Timeout)]
        {
            for gap in (0..40).step_by(3) {
                let mut mesh = Mesh::start(hosts, pager(wait));
                mesh.kill("b1 b2");
                mesh.pass(gap);
                mesh.set_database(Some(failure));
                let case = format!("{hosts}: {failure:?} after {gap} s, with a wait of {wait} s");
                // The check may need 15 s to find the fault.
                assert_eq!(pages_about_database(&mesh.pass(15 + wait + 30)), 1, "{case}");
                assert!(mesh.pass(60).is_empty(), "{case}");
            }
        }
    }
}

#[test]
fn the_silence_of_a_site_covers_a_check_only_if_it_has_not_worked_since_the_cut() {
    for (gap, pages) in [(0, 0), (18, 1), (22, 1), (26, 1), (30, 1)] {
        let mut mesh = Mesh::start("a1 a2 a3 b1 b2", pager(30));
        mesh.silence("zone=b");
        mesh.kill("b1 b2");
        mesh.pass(gap);
        mesh.set_database(Some(Failure::Timeout));
        assert_eq!(pages_about_database(&mesh.pass(75)), pages, "after {gap} s");
    }
}

#[test]
fn an_alert_keeps_its_length_and_ends_in_time_if_the_clock_is_set() {
    const HOUR_MILLIS: i64 = 3_600_000;
    for (hosts, hours) in [("a1", -2), ("a1", 240), ("a1 a2 a3", -2), ("a1 a2 a3", 240)] {
        let mut mesh = Mesh::start(hosts, pager(30));
        mesh.set_database(Some(Failure::Refused));
        assert_eq!(mesh.pass(60).len(), 1);
        for host in mesh.world.ids() {
            mesh.world.step_wall_clock(host, hours * HOUR_MILLIS);
        }
        assert!(mesh.pass(60).is_empty(), "{hosts}, {hours} h");
        mesh.set_database(None);
        let ends = mesh.pass(60);
        assert_eq!(ends.len(), 1, "{hosts}, {hours} h");
        let incident = &ends[0].alert.incident;
        let lasted = incident.closed.unwrap().since(incident.since).as_secs();
        assert!((100..140).contains(&lasted), "{hosts}, {hours} h: {lasted} s");
    }
}
