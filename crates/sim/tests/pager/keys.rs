//! A pager never mistakes a new outage for an old one, or one mesh for another.

use std::collections::BTreeSet;

use canary_alerts::MessageKind;

use super::{Mesh, pager};

impl Mesh {
    /// The key prefixes of the only notification in the next two minutes.
    fn next_keys(&mut self, kind: MessageKind) -> BTreeSet<String> {
        let mut messages = self.pass(120);
        assert_eq!(Vec::from_iter(messages.iter().map(|message| message.alert.kind)), [kind]);
        messages.remove(0).alert.key_prefixes
    }

    /// The key prefixes of a host's outage, which must be the same in its page and its resolution.
    fn keys_of_outage(&mut self, name: &str) -> BTreeSet<String> {
        self.kill(name);
        let keys = self.next_keys(MessageKind::Opened);
        self.repair(name);
        assert_eq!(self.next_keys(MessageKind::Ended), keys);
        keys
    }

    fn erase_disks(&mut self, names: &str) {
        for name in names.split(' ') {
            self.bots.give_directory(self.host(name));
        }
    }
}

#[test]
fn all_bots_of_a_mesh_use_one_id_and_no_other_mesh_does() {
    let mut ids = BTreeSet::new();
    for seed in 0..4 {
        let mut mesh = Mesh::boot("a1 a2 a3 a4", pager(30), seed);
        mesh.pass(60);
        let keys = ["a2", "a3", "a4"].map(|name| mesh.keys_of_outage(name));
        assert!(keys.iter().all(|other| *other == keys[0]), "seed {seed}: {keys:?}");
        ids.extend(keys[0].clone());
    }
    assert_eq!(ids.len(), 4, "{ids:?}");
}

#[test]
fn the_id_survives_a_restart_of_all_bots_and_the_loss_of_one_disk() {
    let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
    let before = mesh.keys_of_outage("a4");
    mesh.erase_disks("a2");
    mesh.restart();
    mesh.pass(60);
    assert_eq!(mesh.keys_of_outage("a4"), before);
}

#[test]
fn a_mesh_that_has_lost_an_open_alert_does_not_reuse_its_key() {
    // The dead host never learned of its alert, so its disk mustn't bring the old ID back.
    for erased in ["a1 a2 a3", "a1 a2"] {
        let mut mesh = Mesh::start("a1 a2 a3", pager(30));
        mesh.kill("a3");
        let lost = mesh.next_keys(MessageKind::Opened);
        mesh.kill("a1 a2");
        mesh.erase_disks(erased);
        mesh.repair("a1 a2 a3");
        assert!(mesh.pass(60).is_empty());
        assert!(mesh.keys_of_outage("a3").is_disjoint(&lost), "{erased}");
    }
}

#[test]
fn an_alert_is_resolved_by_its_own_key_after_the_id_has_changed() {
    let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
    mesh.kill("a4");
    let first = mesh.next_keys(MessageKind::Opened);
    mesh.erase_disks("a2 a3");
    mesh.restart();
    assert!(mesh.pass(90).is_empty());
    mesh.repair("a4");
    assert_eq!(mesh.next_keys(MessageKind::Ended), first);
    assert_ne!(mesh.keys_of_outage("a4"), first);
}

#[test]
fn a_new_bot_uses_the_id_although_nobody_has_the_row_of_a_dead_node() {
    let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
    mesh.kill("a4");
    assert_ne!(mesh.next_keys(MessageKind::Opened), BTreeSet::from([String::new()]));
    mesh.erase_disks("a3");
    mesh.restart();
    mesh.pass(90);
    mesh.kill("a1 a2");
    assert_ne!(mesh.next_keys(MessageKind::Opened), BTreeSet::from([String::new()]));
}
