//! Announced reboots, spare DNS servers and silenced warnings wake nobody, and hide no outage.

use std::time::Duration;

use canary_core::Failure;
use canary_insight::Severity;
use canary_insight::silences::entries;
use canary_sim::bots::{Bots, Message};
use canary_sim::{HostId, Link};

use super::{Mesh, check, database, pager, texts};

impl Mesh {
    fn reboot(&mut self, names: &str) {
        for name in names.split(' ') {
            let host = self.host(name);
            self.bots.stop(&mut self.world, host);
        }
        self.pass(3);
        self.kill(names);
    }

    fn silence_up_to(&mut self, limit: Severity, entry: &str) {
        let covers = vec![entries::up_to(limit), entry.to_owned()];
        self.add_silence(covers, Duration::from_secs(3600));
    }
}

fn severities(messages: &[Message]) -> Vec<Severity> {
    messages.iter().map(|message| message.alert.severity).collect()
}

#[test]
fn a_bot_whose_peers_all_reboot_is_not_cut_off() {
    for (hosts, rebooting) in [("a1 a2", "a1"), ("a1 a2 a3", "a1 a2")] {
        let mut mesh = Mesh::start(hosts, Bots::with_chat());
        mesh.reboot(rebooting);
        assert_eq!(texts(&mesh.pass(300)), [""; 0], "{hosts}");
        mesh.restart();
        assert!(!severities(&mesh.pass(300)).contains(&Severity::Critical), "{hosts}");
    }
}

#[test]
fn a_bot_whose_only_peer_dies_after_its_reboot_pages() {
    let mut mesh = Mesh::start("a1 a2", pager(30));
    mesh.reboot("a1");
    mesh.pass(60);
    mesh.repair("a1");
    assert!(mesh.pass(60).is_empty());
    mesh.kill("a1");
    assert_eq!(mesh.pass(60).len(), 1);
}

#[test]
fn a_reboot_that_is_long_overdue_does_not_excuse_a_bot_that_is_alone() {
    let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
    mesh.reboot("a4");
    mesh.pass(1200);
    mesh.kill("a1 a2 a3");
    mesh.repair("a2");
    let pages = texts(&mesh.pass(120));
    assert!(pages.iter().any(|page| page.starts_with("a2 ")), "{pages:?}");
}

#[test]
fn a_check_of_a_rebooting_host_pages_and_says_why() {
    let app = [check("tcp:a3:7000#name=app")];
    let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30)).with_checks(&app);
    mesh.reboot("a3");
    mesh.set_checks_failing(&app, Some(Failure::Timeout));
    let pages = texts(&mesh.pass(75));
    assert!(matches!(&pages[..], [page] if page.contains("a3 announced a reboot")), "{pages:?}");
}

#[test]
fn a_dead_dns_server_is_a_warning_until_the_last_one_fails_too() {
    let servers = ["name-server:10.0.0.2", "name-server:10.0.0.3"].map(check);
    for hosts in ["a1", "a1 a2 a3"] {
        for [first, second] in [[0, 1], [1, 0]] {
            let mut mesh = Mesh::start(hosts, Bots::with_chat()).with_checks(&servers);
            mesh.set_checks_failing(&servers[first..=first], Some(Failure::Timeout));
            assert_eq!(severities(&mesh.pass(120)), [Severity::Warning], "{hosts}");
            mesh.set_checks_failing(&servers[second..=second], Some(Failure::Timeout));
            assert_eq!(texts(&mesh.pass(25)), [""; 0], "{hosts}");
            assert_eq!(severities(&mesh.pass(45)), [Severity::Critical], "{hosts}");
        }
    }
}

#[test]
fn the_silence_of_a_warning_about_a_host_lets_its_death_page_also_after_a_restart() {
    for (limit, pages) in [(Severity::Warning, 1), (Severity::Critical, 0)] {
        let mut mesh = Mesh::start("a1 a2 a3 a4", Bots::with_chat());
        mesh.silence_up_to(limit, "a4");
        mesh.restart();
        mesh.pass(60);
        mesh.world.set_way_of(HostId(3), Some(Link { loss: 0.06, ..Link::default() }));
        assert_eq!(texts(&mesh.pass(180)), [""; 0], "{limit:?}");
        mesh.kill("a4");
        assert_eq!(severities(&mesh.pass(60)), vec![Severity::Critical; pages], "{limit:?}");
    }
}

#[test]
fn the_silence_of_a_warning_about_a_check_lets_its_outage_page() {
    let mut mesh = Mesh::start("a1 a2 a3", Bots::with_chat());
    mesh.silence_up_to(Severity::Warning, "database");
    mesh.world.fail_service(HostId(1), &database(), Some(Failure::Refused));
    assert_eq!(texts(&mesh.pass(120)), [""; 0]);
    mesh.set_database(Some(Failure::Refused));
    assert_eq!(severities(&mesh.pass(60)), [Severity::Critical]);
}
