//! An older fault, or a silence, holds back no page about a new one.

use std::collections::BTreeSet;

use canary_alerts::MessageKind;
use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Config, Failure, Labels, ServiceCheck, Target};
use canary_sim::bots::{AdditionalNetwork, Behaviour, Bots, Condition, Message, Pager};
use canary_sim::{Effect, HostId, Impairment, Link, World};

use super::{Mesh, check, database, headlines, pager, pages_about_database};

const HOUR_MILLIS: i64 = 3_600_000;
/// The wait, the 30 s of the promise, and the 15 s that a check may need to find its fault.
const CHECK_PAGES_WITHIN: u64 = 75;

/// The clock of a3 has been wrong for two minutes.
fn mesh_with_a_wrong_clock() -> Mesh {
    let mut mesh = Mesh::start("a1 a2 a3", pager(30));
    let host = mesh.host("a3");
    mesh.world.step_wall_clock(host, HOUR_MILLIS);
    assert!(mesh.pass(120).is_empty());
    let open = &mesh.bots.assessment(host).unwrap().open;
    assert!(open.iter().any(|incident| incident.kind_name() == "clock_wrong"));
    mesh
}

#[test]
fn the_last_bot_pages_about_the_others_although_its_clock_is_wrong() {
    let mut mesh = mesh_with_a_wrong_clock();
    mesh.kill("a1 a2");
    assert_eq!(mesh.pass(60).len(), 1);
}

#[test]
fn the_results_of_a_host_with_a_wrong_clock_count() {
    for (failing, pages) in [("a1", 0), ("a1 a3", 1)] {
        let mut mesh = mesh_with_a_wrong_clock();
        mesh.world.set_checks(mesh.host("a2"), Vec::new());
        mesh.pass(30);
        for name in failing.split(' ') {
            mesh.world.fail_service(mesh.host(name), &database(), Some(Failure::Timeout));
        }
        let messages = mesh.pass(CHECK_PAGES_WITHIN);
        assert_eq!(pages_about_database(&messages), pages, "it fails for {failing}");
    }
}

fn lose_large_packets(mesh: &mut Mesh, name: &str) {
    let host = mesh.host(name);
    for other in mesh.world.ids().filter(|other| *other != host) {
        mesh.world.limit_packets(other, host, Some(1000));
        mesh.world.limit_packets(host, other, Some(1000));
    }
}

fn lose_many_packets(mesh: &mut Mesh, name: &str) {
    let host = mesh.host(name).0;
    // The last row and column are those of the services.
    let services = mesh.world.len();
    let mut packets = vec![vec![false; services + 1]; services + 1];
    packets[host][..services].fill(true);
    for row in &mut packets[..services] {
        row[host] = true;
    }
    let loss = Impairment { packets: packets.into(), effect: Effect::Drop(0.3), share: 1.0 };
    mesh.world.impair(vec![loss]);
}

#[test]
fn an_old_page_about_a_loss_covers_no_host_that_dies() {
    for impair in [lose_large_packets, lose_many_packets] {
        for dying in ["a3", "a1 a2"] {
            let mut mesh = Mesh::start("a1 a2 a3", pager(30));
            impair(&mut mesh, "a3");
            let earlier = mesh.pass(600);
            assert_eq!(earlier.len(), 1, "{:?}", headlines(&earlier));
            mesh.kill(dying);
            let messages = mesh.pass(60);
            let pages = messages.iter().filter(|message| message.is_page);
            assert_eq!(pages.count(), 1, "{dying} after {:?}", headlines(&earlier));
        }
    }
}

/// A cluster in which one of two DNS pods has failed for some seconds.
fn cluster_with_a_broken_dns_pod(look_up: &ServiceCheck, seconds: u64) -> Mesh {
    let pods = [check("dns-pod:10.1.0.2/a1"), check("dns-pod:10.1.0.3/a2")];
    let mut mesh = Mesh::start("a1 a2 b1 b2", pager(30));
    for host in mesh.world.ids() {
        mesh.world.set_checks(host, vec![look_up.clone(), pods[0].clone(), pods[1].clone()]);
    }
    assert!(mesh.pass(60).is_empty());
    for host in mesh.world.ids() {
        mesh.world.fail_service(host, &pods[0], Some(Failure::Timeout));
    }
    mesh.pass(seconds);
    mesh
}

fn fail_in_zone_b(mesh: &mut Mesh, look_up: &ServiceCheck) {
    for name in ["b1", "b2"] {
        mesh.world.fail_service(mesh.host(name), look_up, Some(Failure::Timeout));
    }
}

#[test]
fn a_broken_dns_pod_does_not_excuse_a_look_up_that_keeps_failing() {
    let look_up = check("dns:db.example.org");
    let mut mesh = cluster_with_a_broken_dns_pod(&look_up, 600);
    fail_in_zone_b(&mut mesh, &look_up);
    let messages = mesh.pass(CHECK_PAGES_WITHIN);
    let headlines = headlines(&messages);
    assert!(matches!(headlines[..], [only] if only.contains("db.example.org")), "{headlines:?}");
}

#[test]
fn look_ups_that_fail_until_a_lost_dns_pod_is_replaced_get_no_page() {
    let look_up = check("dns:db.example.org");
    let mut mesh = cluster_with_a_broken_dns_pod(&look_up, 0);
    fail_in_zone_b(&mut mesh, &look_up);
    let mut messages = mesh.pass(60);
    mesh.world.repair_services();
    messages.extend(mesh.pass(120));
    let headlines = headlines(&messages);
    assert!(!headlines.iter().any(|headline| headline.contains("db.example.org")), "{headlines:?}");
}

/// A storage network, in which all these hosts take part.
fn storage_network(names: &str) -> AdditionalNetwork {
    let config = Config { mesh_name: "storage".parse().unwrap(), ..Config::default() };
    let mut world = World::new(2, config, Link::default());
    let mut hosts = BTreeSet::new();
    for name in names.split(' ') {
        let host = world.add_stopped(name, Labels::default());
        world.move_to(host, Target::new(&format!("10.200.0.{}", host.0 + 1), 8081).unwrap());
        hosts.insert(host);
    }
    AdditionalNetwork { name: "storage".to_owned(), world, hosts }
}

#[test]
fn a_dead_additional_network_pages_whichever_host_is_silenced() {
    let names = "a1 a2 a3 a4";
    for find_nothing in [false, true] {
        for silenced in ["a1", "a4"] {
            let mut bots = pager(30);
            bots.additional = Some(storage_network(names));
            bots.find_nothing = find_nothing;
            let mut mesh = Mesh::start(names, bots);
            mesh.silence(silenced);
            let storage = &mut mesh.bots.additional.as_mut().unwrap().world;
            for host in 0..4 {
                storage.put_on_island(HostId(host), host as u32 + 1);
            }
            let messages = mesh.pass(60);
            let headlines = headlines(&messages);
            assert_eq!(headlines.len(), 1, "{silenced}, {find_nothing}: {headlines:?}");
        }
    }
}

/// The headlines of the pages, if a1 dies while the receiver is down, and the others are split into
/// `sides` as it returns.
fn pages_after_a_death_and_a_cut(sides: &[&str], gap: u64) -> Vec<String> {
    let mut mesh = Mesh::start(&format!("a1 {}", sides.join(" ")), pager(30));
    mesh.bots.pagers[0].condition = Condition::Down;
    mesh.kill("a1");
    mesh.pass(gap);
    mesh.bots.pagers[0].condition = Condition::Working;
    for (island, side) in (2..).zip(sides) {
        mesh.put_on_island(side, island);
    }
    let mut messages = mesh.pass(90);
    messages.retain(|message| message.is_page);
    messages.iter().map(|page| page.alert.headline.clone()).collect()
}

#[test]
fn a_later_cut_does_not_take_in_a_host_whose_page_is_overdue() {
    let many = Vec::from_iter((2..=20).map(|number| format!("a{number}")));
    let many = Vec::from_iter(many.iter().map(String::as_str));
    let cuts: [&[&str]; 4] =
        [&["a2", "a3", "a4 a5"], &["a2 a3", "a4 a5", "a6 a7"], &["a2", "a3", "a4"], &many];
    for sides in cuts {
        for gap in [40, 65, 200] {
            let pages = pages_after_a_death_and_a_cut(sides, gap);
            let case = format!("{sides:?} after {gap} s: {pages:#?}");
            let about_host = pages.iter().filter(|page| page.starts_with("a1 is unreachable"));
            assert_eq!(about_host.count(), 1, "{case}");
            // A side that has sent that page counts a1 as dead before, and has another shared id.
            assert!((2..=3).contains(&pages.len()), "{case}");
        }
    }
}

#[test]
fn a_lone_bot_does_not_take_the_id_of_a_host_that_died_before_its_cut() {
    let mut mesh = Mesh::start("a1 a2 a3 a4 a5", pager(30));
    mesh.bots.pagers[0].condition = Condition::Down;
    mesh.kill("a1");
    mesh.pass(45);
    mesh.put_on_island("a5", 2);
    mesh.pass(10);
    mesh.repair("a1");
    mesh.pass(20);
    mesh.bots.pagers[0].condition = Condition::Working;
    mesh.pass(200);
    mesh.kill("a1");
    let mut messages = mesh.pass(60);
    messages.retain(|message| message.is_page);
    assert_eq!(messages.len(), 1, "{:?}", headlines(&messages));
}

#[test]
fn a_later_death_does_not_make_a_side_without_the_receiver_blame_the_other() {
    for others in ["a1 a2 a3", "a1 a2 a3 a4 a5"] {
        let mut mesh = Mesh::start(&format!("{others} b1 b2 b3"), pager(30));
        cut_off_branch(&mut mesh);
        assert_eq!(mesh.pass(100).len(), 1, "{others}");
        mesh.kill("b3");
        assert!(mesh.pass(100).is_empty(), "{others}");
        reconnect(&mut mesh, "b1 b2");
        mesh.repair("b3");
        let mut messages = mesh.pass(200);
        messages.retain(|message| message.is_page);
        assert!(messages.is_empty(), "{others}: {:?}", headlines(&messages));
    }
}

/// Cuts b1, b2 and b3 off from the other hosts and from the receiver.
fn cut_off_branch(mesh: &mut Mesh) {
    let branch = ["b1", "b2", "b3"].map(|name| mesh.host(name));
    mesh.bots.pagers[0].unrouted.extend(branch);
    mesh.put_on_island("b1 b2 b3", 2);
}

fn reconnect(mesh: &mut Mesh, names: &str) {
    mesh.bots.pagers[0].unrouted.clear();
    mesh.put_on_island(names, 0);
}

/// The branch reaches only the other hosts, so its bots do not see each other.
fn mesh_with_hubs(hosts: &str) -> Mesh {
    let mut world = World::new(1, Config::default(), Link::default());
    let rule = Rule::parse(RuleKind::Reach, "zone=a<->*").unwrap();
    world.set_rules(Rules::new([rule]).unwrap());
    let mut mesh = Mesh::boot_in(world, hosts, pager(30));
    assert!(mesh.pass(60).is_empty());
    mesh
}

#[test]
fn a_link_that_has_failed_three_times_pages_no_more() {
    let mut mesh = mesh_with_hubs("a1 a2 a3 a4 b1 b2 b3");
    let mut pages = Vec::new();
    for _ in 0..6 {
        cut_off_branch(&mut mesh);
        let mut messages = mesh.pass(60);
        reconnect(&mut mesh, "b1 b2 b3");
        messages.extend(mesh.pass(70));
        pages.push(messages.iter().filter(|message| message.is_page).count());
    }
    assert_eq!(pages[3..], [0, 0, 0], "{pages:?}");
}

#[test]
fn a_host_that_a_cut_leaves_behind_pages_however_often_the_link_has_failed() {
    for hosts in ["a1 a2 b1 b2 b3", "a1 a2 a3 a4 b1 b2 b3"] {
        for earlier_cuts in 0..=3 {
            let mut mesh = mesh_with_hubs(hosts);
            for _ in 0..earlier_cuts {
                cut_off_branch(&mut mesh);
                mesh.pass(60);
                reconnect(&mut mesh, "b1 b2 b3");
                mesh.pass(70);
            }
            cut_off_branch(&mut mesh);
            mesh.pass(60);
            mesh.kill("b3");
            mesh.pass(20);
            reconnect(&mut mesh, "b1 b2");
            let mut messages = mesh.pass(90);
            messages.retain(|message| message.is_page);
            let case = format!("{hosts}, after {earlier_cuts} cuts");
            assert_eq!(headlines(&messages), ["b3 is unreachable"], "{case}");
        }
    }
}

#[test]
fn the_alert_of_a_cut_does_not_end_before_the_page_about_a_host_left_behind() {
    for outage in [60, 100, 175] {
        let mut mesh = mesh_with_hubs("a1 a2 a3 a4 b1 b2 b3");
        cut_off_branch(&mut mesh);
        mesh.pass(60);
        reconnect(&mut mesh, "b1 b2 b3");
        mesh.pass(20);
        cut_off_branch(&mut mesh);
        mesh.pass(20);
        mesh.kill("b3");
        mesh.pass(40);
        reconnect(&mut mesh, "b1 b2");
        mesh.bots.pagers[0].condition = Condition::Down;
        mesh.pass(outage);
        mesh.bots.pagers[0].condition = Condition::Working;
        let messages = mesh.pass(150);
        let all = Vec::from_iter(messages.iter().map(|message| &message.alert.headline));
        assert!(messages[0].is_page, "after {outage} s: {all:?}");
        assert_eq!(all[0], "b3 is unreachable", "after {outage} s: {all:?}");
        let has_ended = messages.iter().any(|message| message.alert.kind == MessageKind::Ended);
        assert!(has_ended, "after {outage} s: {all:?}");
    }
}

/// The host still reaches the database and the receiver.
fn set_cut_off(mesh: &mut Mesh, name: &str, is_cut: bool) {
    let host = mesh.host(name);
    for other in mesh.world.ids().filter(|other| *other != host) {
        mesh.world.cut(host, other, is_cut);
        mesh.world.cut(other, host, is_cut);
    }
}

/// a4 is cut off, and has just paged because the database has failed for these hosts.
fn mesh_with_a_page_from_a_lone_bot(failing: &str) -> Mesh {
    let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
    set_cut_off(&mut mesh, "a4", true);
    mesh.pass(90);
    for name in failing.split(' ') {
        mesh.world.fail_service(mesh.host(name), &database(), Some(Failure::Timeout));
    }
    let lone = mesh.host("a4");
    let has_sent = |messages: Vec<Message>| messages.iter().any(|message| message.sender == lone);
    assert!((0..CHECK_PAGES_WITHIN).any(|_| has_sent(mesh.pass(1))));
    mesh
}

#[test]
fn the_page_of_a_lone_bot_covers_no_check_that_still_worked_for_the_others() {
    for gap in [12, 20, 28, 40] {
        let mut mesh = mesh_with_a_page_from_a_lone_bot("a4");
        mesh.pass(gap);
        mesh.set_database(Some(Failure::Timeout));
        mesh.pass(20);
        set_cut_off(&mut mesh, "a4", false);
        assert_eq!(pages_about_database(&mesh.pass(CHECK_PAGES_WITHIN - 20)), 1, "after {gap} s");
        assert_eq!(pages_about_database(&mesh.pass(300)), 0, "after {gap} s");
    }
}

#[test]
fn a_check_that_has_failed_on_both_sides_of_a_cut_pages_no_more_after_the_repair() {
    let mut mesh = mesh_with_a_page_from_a_lone_bot("a1 a2 a3 a4");
    mesh.pass(20);
    set_cut_off(&mut mesh, "a4", false);
    assert_eq!(pages_about_database(&mesh.pass(300)), 0);
}

#[test]
fn a_check_that_fails_around_the_page_about_a_host_pages_once() {
    for gap in 24..40 {
        let mut mesh = Mesh::start("a1 a2 a3 b1 b2 b3", pager(30));
        mesh.kill("b3");
        let mut messages = mesh.pass(gap);
        mesh.set_database(Some(Failure::Refused));
        messages.extend(mesh.pass(CHECK_PAGES_WITHIN));
        mesh.repair("b3");
        messages.extend(mesh.pass(CHECK_PAGES_WITHIN));
        let pages = pages_about_database(&messages);
        assert_eq!(pages, 1, "after {gap} s: {:?}", headlines(&messages));
    }
}

#[test]
fn a_dead_additional_network_pages_whichever_host_cannot_reach_the_receiver() {
    for unrouted in 0..3 {
        let mut bots = pager(30);
        bots.additional = Some(storage_network("a1 a2 a3"));
        bots.find_nothing = true;
        let mut mesh = Mesh::start("a1 a2 a3", bots);
        mesh.bots.pagers[0].unrouted.insert(HostId(unrouted));
        let storage = &mut mesh.bots.additional.as_mut().unwrap().world;
        for host in 0..3 {
            storage.put_on_island(HostId(host), host as u32 + 1);
        }
        assert!(!mesh.pass(120).is_empty(), "a{} has no route", unrouted + 1);
    }
}

#[test]
fn a_collapse_while_two_pages_are_failing_still_pages() {
    for gap in (0..=24).step_by(6) {
        let bots = Bots::new(vec![Pager::new(0, Behaviour::IgnoresOpen)]);
        let mut mesh = Mesh::start("a1 a2 a3 a4 a5", bots);
        mesh.bots.pagers[0].condition = Condition::Down;
        mesh.kill("a5");
        mesh.pass(gap);
        mesh.set_database(Some(Failure::Timeout));
        mesh.pass(60);
        mesh.kill("a2 a3 a4");
        mesh.pass(120);
        mesh.bots.pagers[0].condition = Condition::Working;
        assert!(pages_about_database(&mesh.pass(150)) > 0, "after {gap} s");
    }
}
