//! Checks and receivers change while the bots run, and nobody gets a stray notification.

use canary_alerts::MessageKind::{Ended, Opened};
use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Failure, ServiceCheck};
use canary_sim::HostId;

use super::receiver_lists::mesh_lacking;
use super::{Mesh, check, database};

pub(super) const ALL: &[usize] = &[0, 1, 2, 3, 4];
/// The seconds between two hosts that get a change: a mesh file, and somebody who edits each host.
pub(super) const GAPS: [u64; 3] = [0, 1, 20];

/// Five bots with an open alert about the database. Each argument lists the hosts that lack a
/// receiver.
fn alerted(lacking: &[&[usize]], seed: u64) -> Mesh {
    let mut mesh = mesh_lacking(lacking, seed);
    mesh.set_database(Some(Failure::Refused));
    assert_eq!(mesh.kinds_by_receiver(120)[0], [Opened]);
    mesh
}

impl Mesh {
    /// Changes one host after the other. The messages of that time stay with the pagers.
    pub(super) fn roll_out(&mut self, gap: u64, change: impl Fn(&mut Self, HostId)) {
        for host in self.world.ids() {
            change(self, host);
            self.bots.reload(host);
            for _ in 0..gap {
                self.bots.run_second(&mut self.world);
            }
        }
    }

    /// The database works for moments, but never long enough to resolve its alert.
    fn flap(&mut self) {
        for _ in 0..4 {
            self.set_database(None);
            assert!(self.pass(20).is_empty());
            self.set_database(Some(Failure::Refused));
            assert!(self.pass(50).is_empty());
        }
    }

    fn roll_out_rules(&mut self, gap: u64, rules: &Rules) {
        self.roll_out(gap, |mesh, host| {
            mesh.world.tell(host, |core, now| core.handle_rules(rules.clone(), now));
        });
    }

    pub(super) fn roll_out_checks(&mut self, gap: u64, checks: &[ServiceCheck]) {
        self.roll_out(gap, |mesh, host| mesh.world.set_checks(host, checks.to_vec()));
    }
}

#[test]
fn a_new_receiver_hears_of_an_open_fault_once_and_the_old_one_hears_nothing() {
    for (seed, gap) in (1..).zip(GAPS) {
        let mut mesh = alerted(&[&[], ALL], seed);
        mesh.roll_out(gap, |mesh, host| _ = mesh.bots.pagers[1].not_configured.remove(&host));
        assert_eq!(mesh.kinds_by_receiver(300), [vec![], vec![Opened]], "{gap} s apart");
        mesh.set_database(None);
        assert_eq!(mesh.kinds_by_receiver(300), [[Ended], [Ended]], "{gap} s apart");
    }
}

#[test]
fn a_removed_receiver_gets_one_end_after_a_minute_and_the_other_keeps_its_alert() {
    for (seed, gap) in (1..).zip(GAPS) {
        let mut mesh = alerted(&[&[], &[]], seed);
        mesh.roll_out(gap, |mesh, host| _ = mesh.bots.pagers[0].not_configured.insert(host));
        assert!(mesh.pass(55 - gap).is_empty(), "{gap} s apart");
        let [end] = &mesh.pass(300)[..] else { panic!("not one end, {gap} s apart") };
        assert!(end.alert.kind == Ended && end.alert.is_removal, "{gap} s apart");
        assert!(mesh.bots.pagers[1].messages.is_empty(), "{gap} s apart");
        mesh.set_database(None);
        assert_eq!(mesh.kinds_by_receiver(300), [vec![], vec![Ended]], "{gap} s apart");
    }
}

#[test]
fn a_receiver_that_is_back_within_the_minute_notices_nothing() {
    let mut mesh = alerted(&[&[]], 1);
    mesh.roll_out(0, |mesh, host| _ = mesh.bots.pagers[0].not_configured.insert(host));
    assert!(mesh.pass(40).is_empty());
    mesh.roll_out(0, |mesh, host| _ = mesh.bots.pagers[0].not_configured.remove(&host));
    assert!(mesh.pass(300).is_empty());
    mesh.set_database(None);
    assert_eq!(mesh.kinds_by_receiver(300), [[Ended]]);
}

#[test]
fn an_alert_survives_a_move_of_the_secret_and_a_restart_of_all_bots() {
    for (seed, gap) in (1..).zip(GAPS) {
        let mut mesh = alerted(&[&[]], seed);
        mesh.bots.pagers[0].secret_place = 77;
        mesh.roll_out(gap, |_, _| {});
        assert!(mesh.pass(120).is_empty(), "{gap} s apart");
        mesh.restart();
        assert!(mesh.pass(300).is_empty(), "{gap} s apart");
        mesh.set_database(None);
        assert_eq!(mesh.kinds_by_receiver(300), [[Ended]], "{gap} s apart");
    }
}

#[test]
fn an_open_alert_follows_a_named_check_through_an_edit() {
    let edited = [check("tcp:10.0.0.9:5433#name=database")];
    for (seed, gap) in (1..).zip(GAPS) {
        let mut mesh = alerted(&[&[]], seed);
        mesh.set_checks_failing(&edited, Some(Failure::Refused));
        mesh.roll_out_checks(gap, &edited);
        assert_eq!(mesh.kinds_by_receiver(600), [[]], "{gap} s apart");
        mesh.set_checks_failing(&edited, None);
        let [end] = &mesh.pass(300)[..] else { panic!("not one end, {gap} s apart") };
        assert!(end.alert.kind == Ended && !end.alert.is_removal, "{gap} s apart");
    }
}

#[test]
fn an_edit_that_repairs_a_check_resolves_its_alert() {
    for (seed, gap) in (1..).zip(GAPS) {
        let mut mesh = alerted(&[&[]], seed);
        mesh.roll_out_checks(gap, &[check("tcp:10.0.0.9:5433#name=database")]);
        let [end] = &mesh.pass(300)[..] else { panic!("not one end, {gap} s apart") };
        assert!(end.alert.kind == Ended && !end.alert.is_removal, "{gap} s apart");
    }
}

#[test]
fn the_alert_of_a_removed_check_ends_as_removed_after_a_minute() {
    for (seed, gap) in (1..).zip(GAPS) {
        for remaining in [vec![], vec![check("tcp:10.0.0.8:443#name=shop")]] {
            let mut mesh = alerted(&[&[]], seed);
            mesh.roll_out_checks(gap, &remaining);
            assert!(mesh.pass(55 - gap).is_empty(), "{gap} s apart");
            let [end] = &mesh.pass(300)[..] else { panic!("not one end, {gap} s apart") };
            assert!(end.alert.kind == Ended && end.alert.is_removal, "{gap} s apart");
        }
    }
}

#[test]
fn a_removed_check_ends_its_alert_in_time_after_an_edit_a_restart_or_flapping() {
    let edited = [check("tcp:10.0.0.9:5433#name=database")];
    let mut late = Vec::new();
    for story in
        ["edit", "restart edit", "edit restart", "flap", "flap edit", "restart restart restart"]
    {
        let mut mesh = alerted(&[&[]], 1);
        mesh.set_checks_failing(&edited, Some(Failure::Refused));
        for step in story.split(' ') {
            match step {
                "edit" => mesh.roll_out_checks(0, &edited),
                "restart" => mesh.restart(),
                _ => mesh.flap(),
            }
            assert_eq!(
                Vec::from_iter(mesh.pass(75).iter().map(|of| of.alert.details(of.wall))),
                [""; 0],
                "{story}"
            );
        }
        mesh.roll_out_checks(0, &[]);
        let messages = mesh.pass(90);
        if !matches!(&messages[..], [end] if end.alert.is_removal) {
            late.push(story);
        }
    }
    assert_eq!(late, [""; 0]);
}

#[test]
fn a_healthy_check_of_the_same_target_is_not_taken_for_a_removed_one() {
    let sibling = check("tcp:10.0.0.9:5432#name=sibling");
    let mut mesh = mesh_lacking(&[&[]], 1).with_checks(&[database(), sibling.clone()]);
    mesh.set_database(Some(Failure::Refused));
    assert_eq!(mesh.kinds_by_receiver(120), [[Opened]]);
    mesh.roll_out_checks(1, &[sibling]);
    let [end] = &mesh.pass(120)[..] else { panic!("not one end") };
    assert!(end.alert.is_removal && !end.alert.headline.contains("sibling"));
}

#[test]
fn a_check_that_is_back_within_the_minute_keeps_its_alert() {
    for away in [5, 20, 45] {
        let mut mesh = alerted(&[&[]], away);
        mesh.roll_out_checks(0, &[]);
        assert!(mesh.pass(away).is_empty());
        mesh.roll_out_checks(0, &[database()]);
        assert_eq!(mesh.kinds_by_receiver(300), [[]], "away for {away} s");
        mesh.set_database(None);
        assert_eq!(mesh.kinds_by_receiver(300), [[Ended]], "away for {away} s");
    }
}

#[test]
fn other_checks_come_and_go_without_touching_an_open_alert() {
    let mut mesh = alerted(&[&[]], 1);
    let mut many = Vec::from_iter((1..=40).map(|port| check(&format!("tcp:10.0.0.7:{port}"))));
    many.push(database());
    mesh.roll_out_checks(1, &many);
    assert!(mesh.pass(120).is_empty());
    mesh.roll_out_checks(1, &[database()]);
    assert!(mesh.pass(300).is_empty());
    mesh.set_database(None);
    assert_eq!(mesh.kinds_by_receiver(300), [[Ended]]);
}

#[test]
fn new_rules_take_effect_without_a_notification() {
    for (seed, gap) in (1..).zip(GAPS) {
        let mut mesh = mesh_lacking(&[&[]], seed);
        let star = Rules::new([Rule::parse(RuleKind::Reach, "a1<->*").unwrap()]).unwrap();
        mesh.roll_out_rules(gap, &star);
        assert!(mesh.pass(30).is_empty(), "{gap} s apart");
        mesh.world.set_firewall(Some(star));
        assert!(mesh.pass(300).is_empty(), "{gap} s apart");
        mesh.world.set_firewall(None);
        mesh.roll_out_rules(gap, &Rules::NONE);
        assert!(mesh.pass(300).is_empty(), "{gap} s apart");
        mesh.world.cut(HostId(2), HostId(3), true);
        assert_eq!(mesh.kinds_by_receiver(120), [[Opened]], "{gap} s apart");
    }
}
