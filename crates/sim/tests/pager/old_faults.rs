//! An older fault, or a silence, holds back no page about a new one.

use canary_core::Failure;

use super::{Mesh, database, pager, pages_about_database};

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
