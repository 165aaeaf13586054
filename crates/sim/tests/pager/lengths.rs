//! A resolution has the hosts and the length of its own fault.

use std::time::Duration;

use canary_alerts::MessageKind::Ended;
use canary_core::Failure;
use canary_sim::bots::{Bots, Message};
use canary_sim::{Effect, Impairment};

use super::teams::printer;
use super::{Mesh, database, pager, texts};

const HOSTS: &str = "a1 a2 a3 b1 b2 c1 c2";

impl Mesh {
    /// Drops this share of the packets on the uplink of zone b.
    fn lose_at_b(&mut self, share: f64, has_services: bool) {
        let mut is_in_b = Vec::from_iter(
            self.world.ids().map(|of| self.world.name(of).as_str().starts_with('b')),
        );
        is_in_b.push(has_services);
        let packets = is_in_b.iter().map(|one| is_in_b.iter().map(|other| one != other).collect());
        let loss =
            Impairment { packets: packets.collect(), effect: Effect::Drop(share), share: 1.0 };
        self.world.impair(Vec::from_iter((share > 0.0).then_some(loss)));
    }
}

fn start(seed: u64) -> Mesh {
    let mut mesh = Mesh::boot(HOSTS, Bots::with_chat(), seed).with_checks(&[database(), printer()]);
    mesh.pass(120);
    mesh
}

/// The headline, the text and the seconds of each resolution.
fn resolutions(messages: &[Message]) -> Vec<(&str, String, u64)> {
    let mut all = Vec::new();
    for Message { alert, wall, .. } in messages.iter().filter(|of| of.alert.kind == Ended) {
        let length = alert.incident.closed.unwrap().since(alert.incident.since);
        all.push((&*alert.headline, alert.details(*wall), length.as_secs()));
    }
    all
}

#[test]
fn a_partition_resolves_with_its_own_hosts_and_length_between_packet_loss_and_a_dead_host() {
    for seed in 1..3 {
        let mut mesh = start(seed);
        let mut messages = Vec::new();
        for (share, seconds) in [(0.08, 270), (0.0, 240), (1.0, 284), (0.0, 90)] {
            mesh.lose_at_b(share, false);
            messages.extend(mesh.pass(seconds));
        }
        mesh.kill("c2");
        messages.extend(mesh.pass(300));
        let ends = resolutions(&messages);
        let [(headline, text, 280..=295)] = &ends[..] else { panic!("{ends:?}") };
        assert!(headline.starts_with("Zone b"), "{headline}");
        assert!(text.ends_with("Working again: b1 and b2."), "{text}");
    }
}

#[test]
fn a_service_and_packet_loss_that_start_together_resolve_separately() {
    for seed in [1, 4] {
        let mut mesh = start(seed);
        mesh.set_database(Some(Failure::Refused));
        mesh.lose_at_b(0.08, false);
        assert_eq!(mesh.pass(65).len(), 2);
        mesh.set_database(None);
        let messages = mesh.pass(90);
        let ends = resolutions(&messages);
        assert!(matches!(&ends[..], [(of, _, 55..=80)] if of.contains("database")), "{ends:?}");
        mesh.lose_at_b(0.0, false);
        let messages = mesh.pass(300);
        let ends = resolutions(&messages);
        assert!(matches!(&ends[..], [(of, _, 140..=170)] if of.contains("loss")), "{ends:?}");
    }
}

#[test]
fn a_device_that_fails_after_packet_loss_neither_prolongs_nor_rewords_that_warning() {
    for is_only_to_services in [false, true] {
        let mut mesh = start(1);
        if is_only_to_services {
            let to_services =
                (0..8).map(|one| Vec::from_iter((0..8).map(|other| one == 7 || other == 7)));
            let loss = Impairment {
                packets: to_services.collect(),
                effect: Effect::Drop(0.1),
                share: 1.0,
            };
            mesh.world.impair(vec![loss]);
        } else {
            mesh.lose_at_b(0.05, true);
        }
        assert!(!mesh.pass(360).is_empty());
        mesh.world.impair(Vec::new());
        mesh.pass(40);
        mesh.set_checks_failing(&[printer()], Some(Failure::Timeout));
        let messages = mesh.pass(600);
        let ends = resolutions(&messages);
        assert!(
            matches!(&ends[..], [(of, _, 300..=400)] if of.contains("loss") || of.contains("lost")),
            "{ends:?}"
        );
    }
}

#[test]
fn services_that_recover_one_by_one_each_get_their_own_length() {
    let mut mesh = start(1);
    mesh.set_checks_failing(&[database(), printer()], Some(Failure::Timeout));
    mesh.pass(100);
    mesh.set_database(None);
    mesh.pass(200);
    mesh.set_checks_failing(&[printer()], None);
    let text = texts(&mesh.pass(100)).concat();
    assert!(
        text.contains("database for 1 minute") && text.contains("printer for 5 minutes"),
        "{text}"
    );
}

#[test]
fn a_length_says_so_if_no_bot_ran_for_a_part_of_it() {
    for (stopped, is_repaired, has_gap) in
        [("a1 a2 a3", true, true), ("a1 a2 a3", false, true), ("a1", false, false)]
    {
        let mut mesh = Mesh::start("a1 a2 a3", pager(30));
        mesh.set_database(Some(Failure::Refused));
        assert_eq!(mesh.pass(60).len(), 1);
        for name in stopped.split(' ') {
            let host = mesh.host(name);
            mesh.bots.stop(&mut mesh.world, host);
        }
        mesh.pass(600);
        mesh.set_database(Some(Failure::Refused).filter(|_| !is_repaired));
        mesh.repair(stopped);
        let mut messages = mesh.pass(100);
        mesh.set_database(None);
        messages.extend(mesh.pass(200));
        let ends = resolutions(&messages);
        let [(_, text, _)] = &ends[..] else { panic!("{stopped}: {ends:?}") };
        assert_eq!(text.contains("includes time with no data"), has_gap, "{text}");
    }
}

#[test]
fn latency_that_becomes_the_baseline_is_not_called_repaired() {
    for is_repaired in [false, true] {
        let mut mesh = Mesh::start("a1 a2 a3", Bots::with_chat()).with_checks(&[]);
        let packets = (0..4).map(|one| Vec::from_iter((0..4).map(|other| one == 2 && other < 2)));
        let effect = Effect::Delay(Duration::from_millis(40));
        mesh.world.impair(vec![Impairment { packets: packets.collect(), effect, share: 1.0 }]);
        assert_eq!(mesh.pass(300).len(), 1);
        if is_repaired {
            mesh.world.impair(Vec::new());
        }
        let messages = mesh.pass(if is_repaired { 600 } else { 3 * 3600 });
        let ends = resolutions(&messages);
        let [(headline, text, _)] = &ends[..] else { panic!("{ends:?}") };
        assert_eq!(headline.contains("still high"), !is_repaired, "{headline}");
        assert_eq!(text.contains("lasted"), is_repaired, "{text}");
    }
}

#[test]
fn a_host_that_is_not_back_from_a_reboot_stays_open_when_all_other_bots_restart() {
    let mut mesh = Mesh::start("a1 a2 a3 b1 b2", Bots::with_chat());
    let rebooted = mesh.host("b2");
    mesh.bots.stop(&mut mesh.world, rebooted);
    assert_eq!(mesh.pass(1000).len(), 1);
    mesh.restart();
    for seconds in [20, 400] {
        assert!(mesh.pass(seconds).is_empty());
        assert_eq!(mesh.bots.assessment(mesh.host("a1")).unwrap().open.len(), 1);
    }
}
