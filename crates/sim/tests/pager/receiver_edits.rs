//! A receiver is edited during an outage, and the bots can't know if it's still the same destination.

use canary_alerts::MessageKind::{Ended, Opened};
use canary_core::Failure;
use canary_sim::HostId;
use canary_sim::bots::{Behaviour, Bots, Condition, Form, Pager};

use super::Mesh;
use super::edits::{ALL, GAPS};

fn form(name: &str, server: u64, url: u64, secret: u64) -> Form {
    Form { name: Some(name.to_owned()), server, url, secret }
}

fn first_form() -> Form {
    form("oncall", 1, 1, 0)
}

/// Five bots that notify the first of two pagers.
fn healthy(seed: u64) -> Mesh {
    let mut pagers = [0, 1].map(|id| Pager::new(id, Behaviour::Chat));
    pagers[0].form = first_form();
    pagers[1].not_configured.extend(ALL.iter().copied().map(HostId));
    let mut mesh = Mesh::boot("a1 a2 a3 a4 a5", Bots::new(pagers.into()), seed);
    assert!(mesh.pass(60).is_empty());
    mesh
}

fn alerted(seed: u64) -> Mesh {
    let mut mesh = healthy(seed);
    mesh.set_database(Some(Failure::Refused));
    assert_eq!(mesh.kinds_by_receiver(120), [vec![Opened], vec![]]);
    mesh
}

impl Mesh {
    /// Replaces the receiver with a form that leads to this pager.
    fn edit_receiver(&mut self, gap: u64, pager: usize, form: Form) {
        self.bots.pagers[pager].form = form;
        self.roll_out(gap, |mesh, host| {
            mesh.bots.pagers[pager].not_configured.remove(&host);
            mesh.bots.pagers[1 - pager].not_configured.insert(host);
        });
    }
}

#[test]
fn a_new_destination_gets_the_open_alert_and_both_get_the_resolution() {
    for edited in [form("oncall", 1, 1, 7), form("oncall", 2, 2, 0), form("renamed", 1, 2, 0)] {
        for (seed, gap) in (1..).zip(GAPS) {
            let case = format!("{edited:?}, {gap} s apart");
            let mut mesh = alerted(seed);
            mesh.edit_receiver(gap, 1, edited.clone());
            // The bots give up on an old form after 15 minutes, but not while its fault lasts.
            let seconds = if gap == 0 { 1000 } else { 120 };
            assert_eq!(mesh.kinds_by_receiver(seconds), [vec![], vec![Opened]], "{case}");
            mesh.set_database(None);
            assert_eq!(mesh.kinds_by_receiver(300), [[Ended], [Ended]], "{case}");
            let mut all = mesh.bots.pagers.iter().flat_map(|pager| &pager.confirmed);
            assert!(all.all(|message| !message.alert.is_removal), "{case}");
        }
    }
}

#[test]
fn the_new_secret_resolves_an_alert_at_the_same_destination_even_if_it_is_silenced() {
    for is_silenced in [false, true] {
        let mut mesh = alerted(1);
        if is_silenced {
            mesh.silence("database");
        }
        mesh.bots.pagers[0].revoked.insert(first_form().identity());
        mesh.edit_receiver(1, 0, form("oncall", 1, 1, 7));
        assert_eq!(mesh.pass(300).len(), usize::from(!is_silenced));
        assert!(mesh.bots.pagers[0].has_open_alert());
        mesh.set_database(None);
        assert_eq!(mesh.kinds_by_receiver(1200), [vec![Ended], vec![]]);
        assert!(!mesh.bots.pagers[0].has_open_alert());
        assert!(!mesh.bots.monitor(HostId(0)).unwrap().has_receiver(0));
    }
}

#[test]
fn a_new_secret_gets_a_page_that_becomes_due_during_the_roll_out() {
    for seed in 1..6 {
        let mut mesh = healthy(seed);
        mesh.set_database(Some(Failure::Refused));
        mesh.edit_receiver(30, 1, form("oncall", 1, 1, 7));
        assert_eq!(mesh.kinds_by_receiver(120)[1], [Opened], "seed {seed}");
    }
}

#[test]
fn a_new_destination_that_is_down_gets_the_alert_after_a_restart_of_all_bots() {
    let mut mesh = alerted(1);
    mesh.bots.pagers[1].condition = Condition::Down;
    mesh.edit_receiver(0, 1, form("oncall", 1, 1, 7));
    assert!(mesh.pass(60).is_empty());
    mesh.restart();
    mesh.bots.pagers[1].condition = Condition::Working;
    assert_eq!(mesh.kinds_by_receiver(180), [vec![], vec![Opened]]);
}

#[test]
fn the_old_destination_gets_its_resolution_after_a_restart_of_all_bots() {
    for edited in [form("oncall", 1, 1, 7), form("renamed", 1, 2, 0)] {
        let mut mesh = alerted(1);
        mesh.edit_receiver(0, 1, edited.clone());
        assert_eq!(mesh.kinds_by_receiver(60), [vec![], vec![Opened]], "{edited:?}");
        mesh.restart();
        assert_eq!(mesh.kinds_by_receiver(1000), [[], []], "{edited:?}");
        mesh.set_database(None);
        assert_eq!(mesh.kinds_by_receiver(300), [[Ended], [Ended]], "{edited:?}");
    }
}

#[test]
fn a_bot_that_skips_a_revision_learns_from_the_others_that_the_receiver_was_only_edited() {
    let mut mesh = alerted(1);
    for (edited, hosts) in [(form("oncall", 2, 2, 0), &ALL[..1]), (form("renamed", 2, 3, 0), ALL)] {
        mesh.bots.pagers[1].form = edited;
        for host in hosts.iter().copied().map(HostId) {
            mesh.bots.pagers[0].not_configured.insert(host);
            mesh.bots.pagers[1].not_configured.remove(&host);
            mesh.bots.reload(host);
        }
        mesh.pass(5);
    }
    mesh.restart();
    mesh.pass(300);
    assert!(mesh.bots.pagers.iter().all(Pager::has_open_alert));
    mesh.set_database(None);
    mesh.pass(300);
    assert!(!mesh.bots.pagers.iter().any(Pager::has_open_alert));
}

#[test]
fn an_edit_that_is_undone_repeats_nothing() {
    for (seed, gap) in (1..).zip(GAPS) {
        let mut mesh = alerted(seed);
        mesh.edit_receiver(gap, 1, form("oncall", 1, 1, 7));
        assert_eq!(mesh.kinds_by_receiver(120), [vec![], vec![Opened]], "{gap} s apart");
        mesh.edit_receiver(gap, 0, first_form());
        assert_eq!(mesh.kinds_by_receiver(120), [[], []], "{gap} s apart");
        mesh.set_database(None);
        assert_eq!(mesh.kinds_by_receiver(300), [[Ended], [Ended]], "{gap} s apart");
    }
}

#[test]
fn a_receiver_that_is_replaced_by_an_unrelated_one_is_told_that_it_was_removed() {
    let mut mesh = alerted(1);
    mesh.edit_receiver(0, 1, form("other", 2, 2, 0));
    let [end] = &mesh.pass(120)[..] else { panic!("not one end") };
    assert!(end.alert.is_removal && mesh.bots.pagers[1].has_open_alert());
}

#[test]
fn a_corrected_receiver_hears_of_the_outage_that_it_missed() {
    let mut mesh = healthy(1);
    mesh.bots.pagers[0].condition = Condition::Down;
    mesh.set_database(Some(Failure::Refused));
    mesh.pass(120);
    mesh.set_database(None);
    mesh.pass(120);
    mesh.edit_receiver(0, 1, form("oncall", 2, 2, 0));
    assert_eq!(mesh.kinds_by_receiver(300), [vec![], vec![Opened, Ended]]);
}

#[test]
fn the_first_form_waits_for_the_repair_however_many_edits_follow() {
    let mut mesh = alerted(1);
    mesh.edit_receiver(0, 0, form("oncall", 2, 2, 0));
    mesh.pass(30);
    mesh.edit_receiver(0, 0, form("renamed", 2, 3, 0));
    assert!(mesh.pass(180).iter().all(|message| message.alert.kind == Opened));
}
