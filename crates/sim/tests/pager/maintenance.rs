//! Every bot works out the recurring maintenance windows by itself.

use std::time::Duration;

use canary_alerts::MessageKind::{Ended, Opened};
use canary_alerts::{MessageKind, Window};
use canary_core::{Failure, ServiceCheck, Wall};
use canary_history::when;
use canary_insight::Severity;
use canary_insight::Severity::{Critical, Warning};
use canary_insight::clock::later;
use canary_insight::silences::Silence;
use canary_sim::HostId;
use canary_sim::bots::{Bots, Message};

use super::teams::printer;
use super::{Mesh, check, database, headlines};

/// A window for the database starts in one to two minutes, and lasts for ten.
fn before_window() -> Mesh {
    with_window(|now| later(now, Duration::from_secs(120)))
}

fn with_window(start: fn(Wall) -> Wall) -> Mesh {
    let mut mesh =
        Mesh::start("a1 a2 a3 b1 b2", Bots::with_chat()).with_checks(&[database(), printer()]);
    mesh.give_to(&database(), "dba");
    let start = when::date_time(start(mesh.world.wall()));
    let every = format!("day {}", &start["2027-01-08 ".len().."2027-01-08 02:00".len()]);
    let window = Window {
        covers: vec!["team=dba".to_owned()],
        reason: "patching".to_owned(),
        starts: every.parse().unwrap(),
        every,
        length: Duration::from_secs(600),
        applied_at: mesh.world.wall(),
    };
    for host in mesh.world.ids() {
        mesh.bots.monitor(host).unwrap().set_windows(vec![window.clone()]);
    }
    mesh
}

#[test]
fn a_window_silences_what_it_covers_and_a_fault_that_outlasts_it_pages() {
    let mut mesh = before_window();
    // One bot's clock is an hour behind.
    mesh.world.step_wall_clock(HostId(3), -3_600_000);
    mesh.pass(125);
    mesh.set_database(Some(Failure::Timeout));
    mesh.pass(100);
    mesh.set_checks_failing(&[printer()], Some(Failure::Timeout));
    let during = mesh.pass(420);
    assert!(headlines(&during).iter().all(|of| !of.contains("database")));
    assert!(headlines(&during).contains(&"printer is down"), "{:?}", headlines(&during));
    assert_eq!(headlines(&mesh.pass(120)), ["database is down"]);
    let next = mesh.bots.monitor(HostId(0)).unwrap().silences();
    let now = mesh.world.snapshot(HostId(0)).unwrap().now.time;
    assert!(matches!(&next[..], [next] if next.from.since(now) > Duration::from_secs(23 * 3600)));
}

#[test]
fn a_new_window_does_not_reach_into_the_past() {
    let mut mesh = with_window(|now| now.back(Duration::from_secs(300)));
    mesh.pass(10);
    let now = mesh.world.snapshot(HostId(0)).unwrap().now.time;
    let active = mesh.bots.monitor(HostId(0)).unwrap().silences().remove(0);
    assert!(active.is_active(now));
    assert!(now.since(active.from) < Duration::from_secs(12), "{active:?}");
}

#[test]
fn a_window_stays_planned_from_its_first_file_until_it_is_edited() {
    let mut mesh = Mesh::start("a1 a2", Bots::with_chat());
    let first = mesh.world.wall();
    for (covers, is_planned_from_first) in [("a1", true), ("a1", true), ("a2", false)] {
        let window = Window {
            covers: vec![covers.to_owned()],
            reason: "closed".to_owned(),
            starts: "Sat, Sun 00:00".parse().unwrap(),
            every: "Sat, Sun 00:00".to_owned(),
            length: Duration::from_secs(24 * 3600),
            applied_at: mesh.world.wall(),
        };
        mesh.bots.monitor(HostId(0)).unwrap().set_windows(vec![window]);
        mesh.pass(10);
        let next = mesh.bots.monitor(HostId(0)).unwrap().silences().remove(0);
        assert_eq!(next.every.unwrap().applied_at == first, is_planned_from_first, "{covers}");
    }
}

#[test]
fn ending_an_occurrence_on_one_bot_ends_it_on_all() {
    let mut mesh = before_window();
    mesh.pass(125);
    mesh.set_database(Some(Failure::Timeout));
    assert!(mesh.pass(100).is_empty());
    let now = mesh.world.snapshot(HostId(0)).unwrap().now.time;
    let monitor = mesh.bots.monitor(HostId(0)).unwrap();
    let active = monitor.silences().remove(0);
    monitor.add_silence(Silence { ended: Some((now, "an operator".to_owned())), ..active });
    assert_eq!(headlines(&mesh.pass(60)), ["database is down"]);
    for host in mesh.world.ids() {
        assert!(mesh.bots.monitor(host).unwrap().silences().iter().all(|of| of.ended.is_some()));
    }
}

/// The database is silenced and down, and its server drops the large pings of another check.
fn with_warning_beside_silenced_outage() -> (Mesh, ServiceCheck) {
    let large = check("ping:10.0.0.9#name=large&size=5000");
    let mut mesh = Mesh::start("a1 a2 a3 b1 b2", Bots::with_chat());
    mesh = mesh.with_checks(&[database(), large.clone()]);
    mesh.silence_for("database", Duration::from_secs(600));
    mesh.set_database(Some(Failure::Refused));
    mesh.set_checks_failing(std::slice::from_ref(&large), Some(Failure::TooLarge));
    let messages = mesh.pass(120);
    assert_eq!(kinds_and_severities(&messages), [(Opened, Warning)]);
    assert!(headlines(&messages)[0].contains("large"), "{:?}", headlines(&messages));
    (mesh, large)
}

fn kinds_and_severities(messages: &[Message]) -> Vec<(MessageKind, Severity)> {
    messages.iter().map(|message| (message.alert.kind, message.alert.severity)).collect()
}

#[test]
fn a_warning_beside_a_silenced_outage_of_its_server_resolves_by_itself() {
    let (mut mesh, large) = with_warning_beside_silenced_outage();
    mesh.set_checks_failing(&[large], None);
    assert_eq!(kinds_and_severities(&mesh.pass(120)), [(Ended, Warning)]);
    assert_eq!(headlines(&mesh.pass(450)), ["database is down"]);
}

#[test]
fn an_outage_that_outlasts_its_silence_pages_beside_a_warning_about_its_server() {
    let (mut mesh, _) = with_warning_beside_silenced_outage();
    assert!(mesh.pass(450).is_empty());
    assert_eq!(kinds_and_severities(&mesh.pass(120)), [(Opened, Critical)]);
}
