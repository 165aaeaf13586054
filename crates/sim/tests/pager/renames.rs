//! A renamed check keeps its alert, its silences and its baseline, however a bot learns of the edit.

use std::time::Duration;

use canary_alerts::MessageKind::{Ended, Opened};
use canary_core::{Failure, ServiceCheck};
use canary_sim::HostId;
use canary_sim::bots::Bots;

use super::{Mesh, check, database, headlines, texts};

const HOSTS: &str = "a1 a2 a3 b1 b2";

#[derive(Clone, Copy, Debug)]
enum Rollout {
    AtOnce,
    HostByHost,
    /// Every bot is down during the edit.
    WhileAllAreDown,
    ThenRestart,
    /// Each bot is replaced by one that has the new check and an empty data directory.
    NewPods,
    /// The same, after the edit.
    ThenNewPods,
}

const ROLLOUTS: [Rollout; 6] = [
    Rollout::AtOnce,
    Rollout::HostByHost,
    Rollout::WhileAllAreDown,
    Rollout::ThenRestart,
    Rollout::NewPods,
    Rollout::ThenNewPods,
];

fn orders() -> ServiceCheck {
    check("tcp:10.0.0.9:5432#name=orders")
}

impl Mesh {
    /// The messages of that time stay with the pagers.
    fn edit(&mut self, rollout: Rollout, checks: &[ServiceCheck]) {
        match rollout {
            Rollout::AtOnce => self.roll_out_checks(0, checks),
            Rollout::HostByHost => self.roll_out_checks(40, checks),
            Rollout::WhileAllAreDown => {
                self.roll_out_checks(0, checks);
                self.restart();
            }
            Rollout::ThenRestart => {
                self.roll_out_checks(1, checks);
                self.restart();
            }
            Rollout::NewPods => self.replace_pods(checks),
            Rollout::ThenNewPods => {
                self.roll_out_checks(1, checks);
                self.replace_pods(checks);
            }
        }
    }

    fn replace_pods(&mut self, checks: &[ServiceCheck]) {
        for host in self.world.ids() {
            self.bots.stop(&mut self.world, host);
            self.wait(2);
            self.world.set_checks(host, checks.to_vec());
            self.bots.give_directory(host);
            self.bots.start(&mut self.world, host, &[HostId(0), HostId(1)]);
            self.wait(15);
        }
    }

    fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.bots.run_second(&mut self.world);
        }
    }
}

#[test]
fn a_silence_follows_a_renamed_check_until_it_ends() {
    for rollout in ROLLOUTS {
        let mut mesh = Mesh::start(HOSTS, Bots::with_chat());
        mesh.silence_for("database", Duration::from_secs(500));
        mesh.set_checks_failing(&[database(), orders()], Some(Failure::Refused));
        assert!(mesh.pass(60).is_empty());
        mesh.edit(rollout, &[orders()]);
        assert_eq!(headlines(&mesh.pass(200)), [""; 0], "{rollout:?}");
        assert_eq!(headlines(&mesh.pass(320)), ["orders is down"], "{rollout:?}");
    }
}

#[test]
fn a_silence_follows_a_check_that_only_some_hosts_have_in_their_settings() {
    let mut mesh = Mesh::start(HOSTS, Bots::with_chat()).with_checks(&[]);
    mesh.silence("database");
    mesh.set_checks_failing(&[database(), orders()], Some(Failure::Refused));
    for form in [database(), orders()] {
        mesh.world.set_checks(HostId(4), vec![form]);
        assert_eq!(headlines(&mesh.pass(120)), [""; 0]);
    }
}

#[test]
fn a_silence_does_not_pass_to_another_check() {
    let other = check("tcp:10.0.0.8:5432#name=orders");
    let moved = check("tcp:10.0.0.8:5432#name=database");
    for checks in [vec![other], vec![orders(), moved], vec![orders(), database()]] {
        let mut mesh = Mesh::start(HOSTS, Bots::with_chat());
        mesh.silence("database");
        mesh.edit(Rollout::AtOnce, &checks);
        mesh.set_checks_failing(&checks[..1], Some(Failure::Refused));
        assert_eq!(headlines(&mesh.pass(120)), ["orders is down"], "{checks:?}");
    }
}

#[test]
fn an_alert_follows_a_renamed_check_and_the_next_outage_pages_again() {
    for rollout in ROLLOUTS {
        let mut mesh = Mesh::start(HOSTS, Bots::with_chat());
        mesh.set_checks_failing(&[database(), orders()], Some(Failure::Refused));
        assert_eq!(mesh.kinds_by_receiver(90), [[Opened]]);
        mesh.edit(rollout, &[orders()]);
        assert_eq!(headlines(&mesh.pass(240)), [""; 0], "{rollout:?}");
        mesh.set_checks_failing(&[orders()], None);
        let [end] = &mesh.pass(150)[..] else { panic!("not one end: {rollout:?}") };
        assert!(end.alert.kind == Ended && !end.alert.is_removal, "{rollout:?}");
        mesh.set_checks_failing(&[orders()], Some(Failure::Refused));
        assert_eq!(headlines(&mesh.pass(90)), ["orders is down"], "{rollout:?}");
    }
}

#[test]
fn a_slow_service_stays_slow_under_its_new_name_and_another_host_gets_its_own_baseline() {
    let shop = check("http://10.0.0.9/#name=shop");
    for (rollout, edited, expected) in [
        (Rollout::AtOnce, "http://10.0.0.9/#name=store", vec![Opened]),
        (Rollout::WhileAllAreDown, "http://10.0.0.9/#name=store", vec![Opened]),
        (Rollout::AtOnce, "http://10.0.0.8/#name=shop", vec![]),
    ] {
        let mut mesh = Mesh::start(HOSTS, Bots::with_chat());
        mesh = mesh.with_checks(std::slice::from_ref(&shop));
        assert!(mesh.pass(300).is_empty());
        mesh.world.slow_service(&check(edited), Some(Duration::from_secs(3)));
        mesh.edit(rollout, &[check(edited)]);
        assert_eq!(mesh.kinds_by_receiver(420), [expected], "{rollout:?} {edited}");
    }
}

#[test]
fn a_resolution_counts_a_renamed_check_once() {
    let mut mesh = Mesh::start(HOSTS, Bots::with_chat());
    mesh.set_checks_failing(&[database(), orders()], Some(Failure::Refused));
    assert_eq!(mesh.kinds_by_receiver(240), [[Opened]]);
    mesh.edit(Rollout::AtOnce, &[orders()]);
    assert!(mesh.pass(240).is_empty());
    mesh.set_checks_failing(&[orders()], None);
    let [end] = &texts(&mesh.pass(150))[..] else { panic!("not one end") };
    assert!(!end.contains("Not all were down"), "{end}");
}
