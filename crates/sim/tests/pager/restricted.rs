//! In a mesh without credentials, a bot takes no silences or removals from its peers. The stranger
//! is always a1.

use canary_core::{Core, Status};

use super::{Mesh, pager};

fn restricted_mesh() -> Mesh {
    let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
    mesh.restart_with("a2 a3 a4", Core::restricted);
    mesh
}

impl Mesh {
    fn status_at(&self, observer: &str, name: &str) -> Status {
        let snapshot = self.world.snapshot(self.host(observer)).unwrap();
        snapshot.member(&name.parse().unwrap()).unwrap().status
    }
}

#[test]
fn a_strangers_silence_stays_with_the_stranger() {
    let mut mesh = restricted_mesh();
    mesh.silence("a4");
    mesh.pass(30);
    for (name, silences) in [("a1", 1), ("a2", 0), ("a3", 0)] {
        let host = mesh.host(name);
        assert_eq!(mesh.bots.monitor(host).unwrap().silences().len(), silences, "{name}");
    }
}

#[test]
fn a_dead_node_that_a_stranger_removes_is_still_missing() {
    let mut mesh = restricted_mesh();
    mesh.kill("a4");
    mesh.pass(60);
    mesh.world.tell(mesh.host("a1"), |core, now| {
        core.remove_node(&"a4".parse().unwrap(), "a stranger", now).unwrap();
    });
    mesh.pass(900);
    assert_eq!(mesh.status_at("a1", "a4"), Status::Left);
    assert_eq!(["a2", "a3"].map(|observer| mesh.status_at(observer, "a4")), [Status::Dead; 2]);
    mesh.repair("a4");
    mesh.pass(30);
    assert_eq!(mesh.status_at("a2", "a4"), Status::Alive);
}

#[test]
fn a_goodbye_also_reaches_a_bot_that_was_cut_off_at_the_time() {
    let mut mesh = restricted_mesh();
    mesh.put_on_island("a2", 1);
    mesh.pass(30);
    mesh.world.leave(mesh.host("a4"));
    mesh.pass(30);
    assert_eq!(mesh.status_at("a3", "a4"), Status::Left);
    assert_eq!(mesh.status_at("a2", "a4"), Status::Dead);
    mesh.put_on_island("a2", 0);
    mesh.pass(90);
    assert_eq!(mesh.status_at("a2", "a4"), Status::Left);
}

#[test]
fn a_stranger_that_disappears_after_a_removal_has_removed_nothing() {
    for seconds in [1, 2, 4] {
        let mut mesh = restricted_mesh();
        mesh.kill("a4");
        mesh.pass(60);
        mesh.world.tell(mesh.host("a1"), |core, now| {
            core.remove_node(&"a4".parse().unwrap(), "a stranger", now).unwrap();
        });
        mesh.pass(seconds);
        mesh.world.leave(mesh.host("a1"));
        mesh.pass(120);
        let statuses = ["a2", "a3"].map(|observer| mesh.status_at(observer, "a4"));
        assert_eq!(statuses, [Status::Dead; 2], "{seconds}");
    }
}
