//! One reminder lists everything that's still open and isn't silenced.

use std::time::Duration;

use canary_alerts::MessageKind::{Ended, Opened, Reminder};
use canary_core::Failure;
use canary_sim::bots::{Behaviour, Bots, Condition, Pager};

use super::teams::printer;
use super::{Mesh, check, database, headlines, texts};

/// The first receiver wants a reminder every ten minutes. The database and the printer are down.
fn alerted() -> Mesh {
    let mut chat = Pager::new(0, Behaviour::Chat);
    chat.remind = Some(Duration::from_secs(600));
    let bots = Bots::new(vec![chat, Pager::new(1, Behaviour::Chat)]);
    let mut mesh = Mesh::start("a1 a2 a3 b1 b2", bots).with_checks(&[database(), printer()]);
    mesh.set_checks_failing(&[database(), printer()], Some(Failure::Timeout));
    assert_eq!(mesh.kinds_by_receiver(60), [[Opened], [Opened]]);
    mesh
}

#[test]
fn all_open_alerts_share_one_reminder_per_interval_until_they_resolve() {
    let mut mesh = alerted();
    mesh.pass(60);
    mesh.kill("b2");
    assert_eq!(mesh.kinds_by_receiver(500), [[Opened], [Opened]]);
    for _ in 0..3 {
        let reminders = texts(&mesh.pass(600));
        let [text] = &reminders[..] else { panic!("{reminders:?}") };
        assert!(["database", "printer", "b2"].iter().all(|name| text.contains(name)), "{text}");
    }
    mesh.repair("b2");
    mesh.set_checks_failing(&[database(), printer()], None);
    mesh.pass(100);
    assert_eq!(mesh.kinds_by_receiver(1300), [vec![], vec![Ended, Ended]]);
}

#[test]
fn a_reminder_names_every_check_of_an_alert() {
    let all = Vec::from_iter((1..=6).map(|n| check(&format!("tcp:10.0.0.{n}:5432#name=pg{n}"))));
    let mut chat = Pager::new(0, Behaviour::Chat);
    chat.remind = Some(Duration::from_secs(600));
    let mut mesh = Mesh::start("a1 a2 a3", Bots::new(vec![chat])).with_checks(&all);
    mesh.set_checks_failing(&all, Some(Failure::Timeout));
    mesh.pass(100);
    let reminder = texts(&mesh.pass(600)).remove(0);
    assert!(all.iter().all(|check| reminder.contains(check.title())), "{reminder}");
}

#[test]
fn a_reminder_leaves_out_what_has_recovered_or_is_silenced() {
    let mut mesh = alerted();
    mesh.set_checks_failing(&[printer()], None);
    assert_eq!(headlines(&mesh.pass(620)), ["database is failing"]);
    mesh.silence_for("database", Duration::from_secs(1500));
    assert!(mesh.pass(1480).is_empty());
    assert_eq!(mesh.kinds_by_receiver(300)[0], [Reminder]);
}

#[test]
fn restarts_and_the_death_of_the_sender_neither_repeat_nor_lose_a_reminder() {
    let mut mesh = alerted();
    let sender = mesh.pass(620).remove(0).sender;
    mesh.restart();
    assert!(mesh.pass(500).is_empty());
    let name = mesh.world.name(sender).to_string();
    mesh.kill(&name);
    assert_eq!(mesh.kinds_by_receiver(200)[0], [Opened, Reminder]);
}

#[test]
fn a_receiver_that_was_down_gets_one_reminder_and_no_bot_still_calls_it_failing() {
    let mut mesh = alerted();
    mesh.bots.pagers[0].condition = Condition::Failing;
    assert!(mesh.pass(1500).is_empty());
    assert!(!mesh.overview("a1").receivers[0].failures.is_empty());
    mesh.bots.pagers[0].condition = Condition::Working;
    assert_eq!(mesh.kinds_by_receiver(300)[0], [Reminder]);
    assert!(mesh.overview("a1").receivers[0].failures.is_empty());
}
