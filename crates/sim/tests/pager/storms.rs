//! Storms are batched, and a page that can't get out is noticed.

use std::ops::Range;
use std::time::Duration;

use canary_alerts::{MessageKind, Reason, Wait};
use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Config, Failure, Labels};
use canary_insight::{Effect, Severity};
use canary_sim::bots::Bots;
use canary_sim::{HostId, Link, World};

use super::{Mesh, alertmanager, database, pager, text, texts};

const HOSTS: &str = "a1 a2 a3 a4 a5 a6 a7 a8 b1 b2 b3 b4 b5 b6";

/// b1, b2 and b3 have died a minute apart. Returns when the third page arrived.
fn storm(bots: Bots) -> (Mesh, Duration) {
    let mut mesh = Mesh::start(HOSTS, bots);
    let mut pages = Vec::new();
    for name in ["b1", "b2", "b3"] {
        mesh.kill(name);
        pages.extend(mesh.pass(60));
    }
    pages.retain(|message| message.is_page);
    assert_eq!(pages.len(), 3, "{:?}", texts(&pages));
    (mesh, pages[2].arrived)
}

#[test]
fn additional_failures_go_out_together_five_minutes_after_the_third_page() {
    let (mut mesh, paged_at) = storm(pager(30));
    mesh.watchdog();
    mesh.kill("b4");
    mesh.set_database(Some(Failure::Refused));
    assert!(mesh.pass(70).is_empty());
    let unsent = mesh.overview("a1").receivers.remove(0).unsent;
    assert!(unsent.iter().any(|of| matches!(of.reason, Reason::WaitingUntil(_, Wait::Batch))));
    mesh.set_database(None);
    mesh.kill("b5");
    let pages = mesh.pass(600);
    let [batch] = &pages[..] else { panic!("{:?}", texts(&pages)) };
    assert!((299..=303).contains(&(batch.arrived - paged_at).as_secs()), "{:?}", batch.arrived);
    assert!(
        text(batch).contains("b4 and b5. Also failed, but since recovered: database."),
        "{}",
        text(batch)
    );
    let calls = &mesh.watchdog().calls;
    assert!(calls.windows(2).all(|two| (two[1].0 - two[0].0).as_secs() < 120), "{calls:?}");
}

#[test]
fn warnings_and_resolutions_are_not_held_and_the_end_of_the_storm_releases_the_batch() {
    let (mut mesh, _) = storm(Bots::with_chat());
    mesh.kill("b4");
    mesh.world.fail_service(mesh.host("a2"), &database(), Some(Failure::Refused));
    let sent = mesh.pass(90);
    assert_eq!(Vec::from_iter(sent.iter().map(|of| of.alert.severity)), [Severity::Warning]);
    mesh.repair("b1");
    let sent = mesh.pass(60);
    let kinds = Vec::from_iter(sent.iter().map(|message| message.alert.kind));
    assert_eq!(kinds, [MessageKind::Ended, MessageKind::Opened], "{:?}", texts(&sent));
}

#[test]
fn a_batch_in_which_nothing_is_still_down_is_a_late_report() {
    for bots in [Bots::with_chat(), pager(30)] {
        let (mut mesh, _) = storm(bots);
        mesh.kill("b4");
        assert!(mesh.pass(70).is_empty());
        mesh.repair("b4");
        let mut sent = mesh.pass(600);
        sent.retain(|message| message.is_page);
        assert_eq!(sent.len(), 1, "{:?}", texts(&sent));
        for report in &sent {
            assert_eq!(report.alert.severity, Severity::Warning);
            assert!(text(report).starts_with("b4 was unreachable."), "{}", text(report));
        }
        let listed = mesh.overview("a1").notifications;
        assert!(listed.iter().all(|message| message.effect != Effect::Dropped));
    }
}

#[test]
fn a_warning_about_the_same_host_does_not_stand_in_for_its_outage_during_the_wait() {
    let (mut mesh, _) = storm(Bots::with_chat());
    mesh.kill("b4");
    assert!(mesh.pass(50).is_empty());
    mesh.repair("b4");
    mesh.pass(45);
    mesh.world.set_way_of(mesh.host("b4"), Some(Link { loss: 0.06, ..Link::default() }));
    let sent = texts(&mesh.pass(400));
    assert!(sent.iter().any(|text| text.starts_with("b4 was unreachable.")), "{sent:?}");
}

#[test]
fn alertmanager_and_receivers_without_a_wait_get_no_batches() {
    for bots in [alertmanager(), pager(0)] {
        let (mut mesh, _) = storm(bots);
        mesh.kill("b4");
        assert_eq!(mesh.pass(60).iter().filter(|message| message.is_page).count(), 1);
    }
}

#[test]
fn pages_older_than_half_an_hour_make_no_storm() {
    let (mut mesh, _) = storm(pager(30));
    mesh.pass(1800);
    for name in ["b4", "b5"] {
        mesh.kill(name);
        assert_eq!(mesh.pass(60).len(), 1, "{name}");
    }
}

fn numbered(zone: char, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{zone}{number:03}")).collect()
}

/// All these hosts run a core, and join the first. Only those that are `whole` diagnose and alert,
/// because 300 of those take minutes to simulate.
fn large_mesh(names: &[String], whole: Range<usize>, rules: Rules, mut bots: Bots) -> Mesh {
    let mut world = World::new(1, Config::default(), Link::default());
    world.set_rules(rules);
    for name in names {
        let labels = Labels::new([("zone".to_owned(), name[..1].to_owned())]).unwrap();
        let host = world.add_stopped(name, labels);
        world.start(host, &[HostId(0)]);
    }
    world.run(Duration::from_secs(30));
    for host in whole {
        bots.attach(&world, HostId(host));
    }
    Mesh { world, bots }
}

#[test]
#[ignore = "full tier: simulates 300 hosts"]
fn the_last_survivor_of_300_stops_the_watchdog_and_posts_within_half_an_hour() {
    let names = numbered('a', 300);
    let mut mesh = large_mesh(&names, 299..300, Rules::default(), Bots::with_chat());
    assert!(!mesh.callers(20).is_empty());
    mesh.kill(&names[..299].join(" "));
    assert!(mesh.pass(400).is_empty());
    assert_eq!(mesh.callers(600), []);
    let sent = texts(&mesh.pass(800));
    assert!(matches!(&sent[..], [page] if page.starts_with("a299 ")), "{sent:?}");
    assert!(!mesh.callers(120).is_empty());
}

#[test]
#[ignore = "full tier: simulates 300 hosts"]
fn hosts_of_300_that_die_one_by_one_page_three_times_and_then_together() {
    let names = numbered('a', 300);
    let mut mesh = large_mesh(&names, 0..3, Rules::default(), pager(30));
    let mut pages = mesh.pass(15);
    for name in &names[292..] {
        mesh.kill(name);
        pages.extend(mesh.pass(45));
    }
    pages.extend(mesh.pass(90));
    let pages = texts(&pages);
    assert_eq!(pages.len(), 4, "{pages:#?}");
    for name in &names[292..] {
        assert!(pages.iter().any(|page| page.contains(name)), "{name}: {pages:#?}");
    }
}

#[test]
#[ignore = "full tier: simulates 300 hosts"]
fn a_dead_hub_with_300_spokes_posts_at_most_40_times_in_15_minutes() {
    // Every spoke must alert, so they work less often than a real bot.
    const STEP: Duration = Duration::from_secs(12);
    let names = [numbered('a', 1), numbered('b', 300)].concat();
    let rules = Rules::new([Rule::parse(RuleKind::Reach, "zone=a<->*").unwrap()]).unwrap();
    let mut mesh = large_mesh(&names, 0..301, rules, Bots::with_chat());
    for step in 0..2 + 900 / STEP.as_secs() {
        if step == 2 {
            mesh.kill("a000");
        }
        mesh.world.run(STEP);
        mesh.bots.observe(&mut mesh.world);
    }
    let posts = mesh.pass(0).len();
    assert!((30..=40).contains(&posts), "{posts}");
}
