//! Resolved means that it works now, and names only what has recovered.

use canary_alerts::MessageKind;
use canary_core::{Failure, Labels, ServiceCheck};
use canary_sim::bots::{Bots, Condition};
use canary_sim::{Effect, Impairment};

use super::{Mesh, check, database, headlines, pager, texts};

fn ports(numbers: std::ops::RangeInclusive<u16>) -> Vec<ServiceCheck> {
    numbers.map(|port| check(&format!("tcp:10.0.0.9:{port}#name=db{port}"))).collect()
}

#[test]
fn a_check_that_never_works_for_30_seconds_has_one_alert() {
    for hosts in ["a1", "a1 a2 a3", "a1 a2 b1 b2 c1"] {
        for failure in [Failure::Timeout, Failure::Refused] {
            for seed in 0..6 {
                let mut mesh = Mesh::boot(hosts, pager(30), seed);
                mesh.pass(60 + seed);
                let mut messages = Vec::new();
                for _ in 0..3 {
                    mesh.set_database(Some(failure));
                    messages.extend(mesh.pass(55));
                    mesh.set_database(None);
                    messages.extend(mesh.pass(18));
                }
                let case = format!("{hosts}, {failure:?}, seed {seed}");
                assert_eq!(messages.len(), 1, "{case}: {:?}", texts(&messages));
                assert_eq!(mesh.pass(330).len(), 1, "{case}");
            }
        }
    }
}

#[test]
fn a_slow_check_proves_its_recovery_without_waiting_for_its_interval() {
    let slow = [check("tcp:10.0.0.9:5432#every=300s")];
    for seed in 0..8 {
        let mut mesh = Mesh::boot("a1 a2 a3", pager(30), seed).with_checks(&slow);
        mesh.set_checks_failing(&slow, Some(Failure::Timeout));
        assert_eq!(mesh.pass(360 + 4 * seed).len(), 1, "seed {seed}");
        mesh.set_checks_failing(&slow, None);
        assert_eq!(mesh.pass(75).len(), 1, "seed {seed}");
    }
}

#[test]
fn a_check_that_goes_on_failing_for_one_host_resolves_its_page() {
    let mut mesh = Mesh::start("a1 a2 a3", pager(30));
    mesh.set_database(Some(Failure::Timeout));
    assert_eq!(mesh.pass(70).len(), 1);
    for name in ["a1", "a2"] {
        mesh.world.fail_service(mesh.host(name), &database(), None);
    }
    assert_eq!(mesh.pass(120).len(), 1);
}

#[test]
fn a_check_that_is_removed_before_or_after_its_repair_ends_its_alert() {
    // A removal takes one row to arrive, and must then last for a minute.
    for (repaired_for, seconds, is_removal) in [(0, 70, true), (15, 80, true), (25, 70, false)] {
        let mut mesh = Mesh::start("a1 a2 a3", pager(30));
        mesh.set_database(Some(Failure::Refused));
        assert_eq!(mesh.pass(60).len(), 1);
        mesh.set_database(None);
        mesh.pass(repaired_for);
        for host in mesh.world.ids() {
            mesh.world.set_checks(host, Vec::new());
        }
        let ends = texts(&mesh.pass(seconds));
        assert!(
            matches!(&ends[..], [end] if end.contains("was removed") == is_removal),
            "after {repaired_for} s: {ends:?}"
        );
    }
}

#[test]
fn each_alert_of_a_server_resolves_with_only_its_own_checks() {
    for (first, second) in [(1..=2, 3..=4), (3..=4, 1..=2)] {
        let mut mesh = Mesh::start("a1 a2 a3", Bots::with_chat()).with_checks(&ports(1..=4));
        for failing in [ports(1..=2), ports(3..=4)] {
            mesh.set_checks_failing(&failing, Some(Failure::Refused));
            assert_eq!(mesh.pass(70).len(), 1);
        }
        for recovering in [ports(first), ports(second)] {
            mesh.set_checks_failing(&recovering, None);
            let ends = texts(&mesh.pass(80));
            let [end] = &ends[..] else { panic!("{ends:?}") };
            for check in ports(1..=4) {
                assert_eq!(end.contains(check.title()), recovering.contains(&check), "{end}");
            }
        }
    }
}

#[test]
fn the_end_names_all_hosts_of_its_alert_and_no_other() {
    let mut mesh = Mesh::start("a1 a2 a3 a4 a5 b1 b2 b3", pager(30));
    for hosts in ["b1", "b2 b3"] {
        mesh.kill(hosts);
        assert_eq!(mesh.pass(70).len(), 1);
    }
    mesh.repair("b2");
    assert!(mesh.pass(60).is_empty());
    mesh.repair("b3");
    let ends = texts(&mesh.pass(60));
    let [end] = &ends[..] else { panic!("{ends:?}") };
    assert!(end.contains("b2") && end.contains("b3"), "{end}");
    assert!(!end.contains("b1") && !end.contains("one b"), "{end}");
}

#[test]
fn every_fault_that_ended_while_the_receiver_was_down_is_reported() {
    for seed in 0..6 {
        for is_any_left in [false, true] {
            let checks = [ports(1..=2), vec![check("tcp:10.0.0.8:80#name=web")]].concat();
            let mut mesh =
                Mesh::boot("a1 a2 a3 a4 a5 a6", Bots::with_chat(), seed).with_checks(&checks);
            mesh.bots.pagers[0].condition = Condition::Down;
            for (failing, host) in checks.chunks(1).zip(["a4", "a5", "a6"]) {
                mesh.set_checks_failing(failing, Some(Failure::Refused));
                mesh.pass(20);
                mesh.kill(host);
                mesh.pass(50);
                mesh.set_checks_failing(failing, None);
                mesh.pass(20);
                if host != "a6" || !is_any_left {
                    mesh.repair(host);
                }
            }
            mesh.pass(20);
            mesh.bots.pagers[0].condition = Condition::Working;
            let mut reports = mesh.pass(120);
            reports.retain(|message| message.alert.kind == MessageKind::Opened);
            let all = texts(&reports).join("\n");
            for name in ["db1", "db2", "web", "a4", "a5", "a6"] {
                assert!(all.contains(name), "seed {seed}: {name} is missing in\n{all}");
            }
        }
    }
}

#[test]
fn one_host_that_keeps_failing_now_and_then_does_not_hold_the_page_open() {
    let mut mesh = Mesh::start("a1 a2 a3", pager(30));
    mesh.set_database(Some(Failure::Refused));
    assert_eq!(mesh.pass(70).len(), 1);
    let mut sent = Vec::new();
    for _ in 0..12 {
        mesh.set_database(None);
        sent.extend(mesh.pass(20));
        mesh.world.fail_service(mesh.host("a2"), &database(), Some(Failure::Refused));
        sent.extend(mesh.pass(18));
    }
    assert_eq!(Vec::from_iter(sent.iter().map(|of| of.alert.kind)), [MessageKind::Ended]);
}

#[test]
fn a_dns_server_that_stays_dead_is_not_resolved_with_the_one_that_returns() {
    let servers = ["name-server:10.0.0.2", "name-server:10.0.0.3"].map(check);
    let mut mesh = Mesh::start("a1 a2 a3", pager(30)).with_checks(&servers);
    mesh.set_checks_failing(&servers, Some(Failure::Timeout));
    assert_eq!(mesh.pass(70).len(), 1);
    mesh.set_checks_failing(&servers[..1], None);
    let ends = texts(&mesh.pass(120));
    let [end] = &ends[..] else { panic!("{ends:?}") };
    assert!(end.contains("10.0.0.2") && !end.contains("10.0.0.3"), "{end}");
}

#[test]
fn an_end_that_the_receiver_delayed_does_not_name_a_check_that_is_down_again() {
    for (repaired_for, down_for) in [(60, 15), (90, 60), (400, 15), (400, 60)] {
        let mut mesh = Mesh::start("a1 a2 a3", pager(30));
        mesh.set_database(Some(Failure::Refused));
        assert_eq!(mesh.pass(70).len(), 1);
        mesh.bots.pagers[0].condition = Condition::Down;
        mesh.set_database(None);
        mesh.pass(repaired_for);
        mesh.set_database(Some(Failure::Refused));
        mesh.pass(down_for);
        mesh.bots.pagers[0].condition = Condition::Working;
        let mut ends = mesh.pass(120);
        ends.retain(|message| message.alert.kind == MessageKind::Ended);
        let ends = texts(&ends);
        assert!(ends.iter().all(|end| !end.contains("database")), "{ends:?}");
        mesh.set_database(None);
        mesh.pass(120);
        let alerts = mesh.overview("a1").receivers.remove(0).alerts;
        assert!(alerts.iter().all(|alert| alert.until.is_some()), "{alerts:?}");
    }
}

#[test]
fn dead_dns_servers_are_not_named_when_a_new_one_resolves_their_page() {
    let servers = [2, 3, 4].map(|last| check(&format!("name-server:10.0.0.{last}")));
    let mut mesh = Mesh::start("a1 a2 a3", pager(30)).with_checks(&servers[..2]);
    mesh.set_checks_failing(&servers[..2], Some(Failure::Timeout));
    assert_eq!(mesh.pass(70).len(), 1);
    for host in mesh.world.ids() {
        mesh.world.set_checks(host, servers.to_vec());
    }
    let ends = texts(&mesh.pass(120));
    let [end] = &ends[..] else { panic!("{ends:?}") };
    assert!(end.starts_with("An earlier outage has ended.") && !end.contains("10.0.0."), "{end}");
}

#[test]
fn a_removed_host_ends_as_removed_even_if_the_sender_never_saw_it() {
    let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
    mesh.kill("a4");
    assert_eq!(mesh.pass(60).len(), 1);
    mesh.world.remove(mesh.host("a1"), mesh.host("a4"));
    assert!(mesh.pass(10).is_empty());
    // A clean stop stores the removal. If every bot crashed now, a4 would still count as down.
    for name in ["a1", "a2", "a3"] {
        let host = mesh.host(name);
        mesh.bots.stop(&mut mesh.world, host);
    }
    mesh.pass(3);
    mesh.kill("a1 a2 a3");
    mesh.repair("a1 a2 a3");
    let ends = mesh.pass(600);
    assert!(matches!(&ends[..], [end] if end.alert.is_removal), "{:?}", texts(&ends));
}

#[test]
fn a_removed_check_ends_as_removed_even_if_the_sender_never_saw_it_fail() {
    let mut notes = String::new();
    for name in ["a1", "a2", "a3"] {
        let mut mesh = Mesh::start("a1 a2 a3", pager(30));
        mesh.set_database(Some(Failure::Refused));
        assert_eq!(mesh.pass(60).len(), 1);
        for host in mesh.world.ids() {
            mesh.world.set_checks(host, Vec::new());
        }
        assert!(mesh.pass(5).is_empty());
        mesh.kill(name);
        mesh.repair(name);
        let ends = mesh.pass(600);
        assert!(matches!(&ends[..], [end] if end.alert.is_removal), "{name}: {:?}", texts(&ends));
        notes += &ends[0].alert.details(ends[0].wall);
    }
    assert!(notes.contains("No bot runs this alert's checks any more."), "{notes}");
}

/// After lost packets, bots measure faster. A timeout then looks like a rate limit, so they pause.
#[test]
fn a_relapse_that_leaves_no_results_for_a_while_is_not_resolved() {
    let to_service = (0..4).map(|from| (0..4).map(|to| from.max(to) == 3).collect());
    let loss = Impairment { packets: to_service.collect(), effect: Effect::Drop(0.3), share: 1.0 };
    for seed in 0..30 {
        let mut mesh = Mesh::boot("a1 a2 a3", pager(30), seed);
        mesh.pass(40);
        mesh.set_database(Some(Failure::Timeout));
        assert_eq!(mesh.pass(50).len(), 1, "seed {seed}");
        mesh.set_database(None);
        mesh.world.impair(vec![loss.clone()]);
        let mut ends = mesh.pass(27);
        mesh.set_database(Some(Failure::Timeout));
        ends.extend(mesh.pass(120));
        assert_eq!(texts(&ends), [""; 0], "seed {seed}");
    }
}

#[test]
fn the_alert_of_a_check_stays_open_while_its_only_node_is_stopped() {
    let mut mesh = Mesh::start("a1 a2 a3", Bots::with_chat()).with_checks(&[]);
    let (runner, checks) = (mesh.host("a3"), [database()]);
    mesh.world.set_checks(runner, checks.to_vec());
    mesh.world.label_check(&checks[0], &Labels::default());
    mesh.set_checks_failing(&checks, Some(Failure::Refused));
    assert_eq!(headlines(&mesh.pass(90)), ["database is down"]);
    mesh.bots.stop(&mut mesh.world, runner);
    assert!(mesh.pass(720).iter().all(|message| message.alert.kind != MessageKind::Ended));
    mesh.set_checks_failing(&checks, None);
    mesh.repair("a3");
    assert!(headlines(&mesh.pass(240)).contains(&"database is back up"));
}
