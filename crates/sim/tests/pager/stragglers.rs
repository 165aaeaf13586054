//! A check that the same fault broke joins the open alert, and a second fault still pages.

use canary_core::{Failure, ServiceCheck};
use canary_sim::bots::Message;

use super::{Mesh, alertmanager, check, pager, places, texts};

fn dns_servers() -> [ServiceCheck; 2] {
    ["name-server:10.0.0.2", "name-server:10.0.0.3"].map(check)
}

fn pages(mut messages: Vec<Message>) -> Vec<String> {
    messages.retain(|message| message.is_page);
    texts(&messages)
}

/// DNS has been dead for three minutes, and `db` has failed because of that.
fn mesh_without_dns(db: &ServiceCheck, seed: u64) -> Mesh {
    let checks = [&dns_servers()[..], std::slice::from_ref(db)].concat();
    let mut mesh = Mesh::boot("a1 a2 b1 b2", pager(30), seed).with_checks(&checks);
    mesh.pass(40);
    mesh.set_checks_failing(&dns_servers(), Some(Failure::Timeout));
    let sent = pages(mesh.pass(180));
    assert_eq!(sent.len(), 1, "seed {seed}: {sent:?}");
    mesh
}

#[test]
fn a_slow_check_behind_dead_dns_joins_its_alert_and_its_end() {
    for seed in 0..4 {
        let mut mesh = mesh_without_dns(&check("tcp:db.test:5432#every=120s&name=db"), seed);
        let alerts = mesh.overview("b2").receivers.remove(0).alerts;
        assert_eq!(Vec::from_iter(&alerts[0].joined), ["db"], "seed {seed}");
        mesh.set_checks_failing(&dns_servers(), None);
        let ends = texts(&mesh.pass(120));
        assert!(matches!(&ends[..], [end] if end.contains("db")), "seed {seed}: {ends:?}");
    }
}

#[test]
fn a_database_that_dies_during_a_dns_outage_pages_once_dns_is_back() {
    for db in ["tcp:db.test:5432#name=db", "tcp:db.test:5432#every=120s&name=db"].map(check) {
        // One server is enough for lookups.
        for returning in [&dns_servers()[..], &dns_servers()[..1]] {
            let mut mesh = mesh_without_dns(&db, 1);
            mesh.set_checks_failing(std::slice::from_ref(&db), Some(Failure::Timeout));
            assert!(mesh.pass(60).is_empty());
            mesh.set_checks_failing(returning, None);
            let (pages, ends): (Vec<_>, Vec<_>) =
                mesh.pass(120).into_iter().partition(|of| of.is_page);
            let (pages, ends) = (texts(&pages), texts(&ends));
            assert!(matches!(&pages[..], [page] if page.contains(" db")), "{db}: {pages:?}");
            assert!(matches!(&ends[..], [end] if !end.contains("db")), "{db}: {ends:?}");
        }
    }
}

fn server() -> [ServiceCheck; 3] {
    [
        "tcp:10.0.0.9:9100#name=exporter",
        "tcp:10.0.0.9:8080#every=60s&name=admin",
        "tcp:10.0.0.9:5432#every=300s&name=db",
    ]
    .map(check)
}

#[test]
fn a_dead_server_pages_once_whatever_the_intervals_of_its_checks() {
    for wait in [10, 30] {
        for age in (0..300).step_by(50) {
            let mut mesh = Mesh::start("a1 a2 a3", pager(wait)).with_checks(&server());
            mesh.pass(age);
            mesh.set_checks_failing(&server(), Some(Failure::Timeout));
            let sent = pages(mesh.pass(400));
            assert_eq!(sent.len(), 1, "wait {wait} s, age {age} s: {sent:?}");
            mesh.restart();
            assert_eq!(texts(&mesh.pass(120)), [""; 0], "wait {wait} s, age {age} s");
            mesh.set_checks_failing(&server(), None);
            let ends = texts(&mesh.pass(90));
            let has_all = |end: &String| server().iter().all(|check| end.contains(check.title()));
            assert!(matches!(&ends[..], [end] if has_all(end)), "age {age} s: {ends:?}");
        }
    }
}

#[test]
fn a_slow_database_that_dies_after_another_check_of_its_server_has_paged_pages_too() {
    for failure in [Failure::Timeout, Failure::Refused] {
        for age in (0..300).step_by(25) {
            let mut mesh = Mesh::start("a1 a2 a3", pager(30)).with_checks(&server());
            mesh.pass(age);
            mesh.set_checks_failing(&server()[..1], Some(failure));
            assert!((0..60).any(|_| !mesh.pass(1).is_empty()));
            mesh.set_checks_failing(&server()[2..], Some(failure));
            let sent = pages(mesh.pass(400));
            assert!(matches!(&sent[..], [page] if page.contains("db")), "age {age} s: {sent:?}");
        }
    }
}

#[test]
fn a_slow_check_joins_the_alert_of_a_partition_only_if_it_failed_with_it() {
    for (delay, count) in [(0, 1), (50, 2)] {
        for age in (0..300).step_by(50) {
            let db = &server()[2..];
            let mut mesh = Mesh::start("a1 a2 a3 b1 b2", pager(30)).with_checks(db);
            mesh.pass(age);
            mesh.kill("b1 b2");
            let mut sent = pages(mesh.pass(delay));
            mesh.set_checks_failing(db, Some(Failure::Timeout));
            sent.extend(pages(mesh.pass(400)));
            assert_eq!(sent.len(), count, "{delay} s after the cut, age {age} s: {sent:?}");
        }
    }
}

#[test]
fn a_new_check_joins_only_an_alert_that_names_it() {
    let [typo, other] = ["tcp:10.0.0.7:1#name=typo", "tcp:10.0.0.7:2#name=other"].map(check);
    let mut mesh = Mesh::start("a1 a2 b1 b2 c1 c2", pager(30));
    mesh.set_checks_failing(&[typo.clone(), other.clone()], Some(Failure::Refused));
    let mut sent = Vec::new();
    for host in mesh.world.ids() {
        mesh.world.set_checks(host, vec![typo.clone()]);
        sent.extend(pages(mesh.pass(25)));
    }
    sent.extend(pages(mesh.pass(60)));
    assert_eq!(sent.len(), 1, "{sent:?}");
    for name in ["c1", "c2"] {
        mesh.world.set_checks(mesh.host(name), vec![typo.clone(), other.clone()]);
    }
    let sent = pages(mesh.pass(60));
    assert!(matches!(&sent[..], [page] if page.contains("other")), "{sent:?}");
}

#[test]
fn a_new_check_does_not_join_an_alert_that_has_it_only_as_a_straggler() {
    let db = check("tcp:db.test:5432#every=120s&name=db");
    let with_db = [&dns_servers()[..], std::slice::from_ref(&db)].concat();
    let mut mesh = Mesh::start("a1 a2 b1 b2", pager(30)).with_checks(&dns_servers());
    let add_db = |mesh: &mut Mesh, names: [&str; 2]| {
        for name in names {
            mesh.world.set_checks(mesh.host(name), with_db.clone());
        }
    };
    add_db(&mut mesh, ["a1", "a2"]);
    mesh.pass(130);
    mesh.set_checks_failing(&dns_servers(), Some(Failure::Timeout));
    assert_eq!(pages(mesh.pass(180)).len(), 1);
    for name in ["b1", "b2"] {
        mesh.world.fail_service(mesh.host(name), &db, Some(Failure::Timeout));
    }
    add_db(&mut mesh, ["b1", "b2"]);
    let mut sent = pages(mesh.pass(180));
    mesh.set_checks_failing(&dns_servers(), None);
    sent.extend(pages(mesh.pass(240)));
    assert!(sent.iter().any(|page| page.contains(" db")), "{sent:?}");
}

#[test]
fn a_straggler_gives_an_alertmanager_no_new_labels() {
    let slow = [check("tcp:a3:5432#every=300s&name=db")];
    for age in (0..300).step_by(100) {
        let mut mesh = Mesh::start("a1 a2 a3 a4", alertmanager()).with_checks(&slow);
        mesh.pass(age);
        mesh.kill("a3");
        mesh.set_checks_failing(&slow, Some(Failure::Timeout));
        let sent = mesh.pass(420);
        assert_eq!(sent.len(), 1, "age {age} s: {:?}", texts(&sent));
        assert_eq!(places(mesh.bots.pagers[0].confirmed.last().unwrap()), places(&sent[0]));
    }
}

#[test]
fn a_check_whose_cached_address_outlasts_the_dns_servers_joins_only_if_its_lookups_fail() {
    // The simulator has no cache, so this check gets an address and its failure is planted.
    let db = [check("tcp:10.0.0.9:5432#name=db")];
    for (failure, count) in [(Failure::Dns, 1), (Failure::Refused, 2)] {
        let checks = [&dns_servers()[..], &db].concat();
        let mut mesh = Mesh::start("a1 a2 b1 b2", pager(30)).with_checks(&checks);
        mesh.set_checks_failing(&dns_servers(), Some(Failure::Timeout));
        let mut sent = pages(mesh.pass(40));
        mesh.set_checks_failing(&db, Some(failure));
        sent.extend(pages(mesh.pass(120)));
        assert_eq!(sent.len(), count, "{failure:?}: {sent:?}");
    }
}
