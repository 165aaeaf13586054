//! An older fault, or a silence, holds back no page about a new one.

use canary_core::Failure;
use canary_sim::{Effect, Impairment};

use super::{Mesh, database, headlines, pager, pages_about_database};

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
