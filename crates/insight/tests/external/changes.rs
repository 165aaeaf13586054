//! Tests faults of a service whose hosts change.

use canary_core::Status;
use canary_insight::AlertPlanner;

use super::*;

const DB: &[&str] = &["tcp:db.test:1"];

/// Whether the service fails in a second for a host.
type Fails = fn(u64, usize) -> bool;

fn mesh(hosts: usize) -> Outside {
    let mut outside = Outside { seldom: Some("tcp"), ..Outside::new(hosts, 3) };
    outside.watch(20, DB, |_, _| WORKS);
    outside
}

/// The report of each second.
fn play(outside: &mut Outside, seconds: u64, fails: Fails) -> Vec<Report> {
    let second = |at| outside.watch(1, DB, |host, _| if fails(at, host) { TIMEOUT } else { WORKS });
    (0..seconds).map(second).collect()
}

#[test]
fn an_incident_is_open_as_long_as_any_host_fails() {
    let table: [(_, Fails, _); 4] = [
        ("all but one fail", |_, host| host != 2, DB[0]),
        ("one of two recovers", |at, host| host == 2 || host == 11 && at < 100, "host-0002"),
        ("all but one recover", |at, host| host == 2 || at < 100, "host-0002"),
        ("most of a zone recovers", |at, host| host == 2 || host < 10 && at < 100, "host-0002"),
    ];
    for (case, fails, culprit) in table {
        let reports = play(&mut mesh(30), 200, fails);
        assert!(reports[20..].iter().all(|report| !report.open.is_empty()), "{case}");
        assert_eq!(only(&reports[199]).culprit.to_string(), culprit, "{case}");
    }
}

#[test]
fn a_host_that_left_is_not_counted() {
    let mut outside = mesh(6);
    play(&mut outside, 60, |_, host| host >= 4);
    outside.lab.status[4] = Status::Left;
    let reports = play(&mut outside, 30, |_, host| host >= 4);
    assert_eq!(only(&reports[29]).culprit, Culprit::Node(name(5)));
}

#[test]
fn a_flaky_host_stays_the_culprit_until_it_works_and_leaves_the_check_to_others() {
    let mut outside = mesh(12);
    let reports = play(&mut outside, 160, |at, host| host == 7 && at / 10 % 3 != 0);
    assert!(reports[70..].iter().all(|report| only(report).culprit == Culprit::Node(name(7))));
    let state = |host, _: &str| if host < 3 { WORKS } else { CheckState::Unmeasured };
    assert_eq!(outside.watch(60, DB, state).open, []);
}

#[test]
fn a_fault_that_spreads_is_a_new_alert_and_one_that_shrinks_is_none() {
    let table: [(Fails, &[&str]); 2] = [
        (|at, host| host < 3 || at > 200, &["zone=0", DB[0]]),
        (|at, host| host < 3 || at < 200, DB),
    ];
    for (fails, expected) in table {
        let (mut outside, mut planner) = (mesh(9), AlertPlanner::new(1, false));
        let (snapshot, mut sent) = (outside.lab.second(), Vec::new());
        for report in play(&mut outside, 400, fails) {
            for message in planner.due(&snapshot, &report) {
                planner.sent(&message, report.now.time);
                sent.push(message.incident.culprit.to_string());
            }
        }
        assert_eq!(sent, expected);
    }
}

#[test]
fn a_closed_incident_has_all_its_checks_although_they_recovered_one_by_one() {
    let (mut outside, checks) = (mesh(5), ["http://db.test/", DB[0]]);
    outside.watch(30, &checks, |_, _| TIMEOUT);
    outside.watch(10, &checks, |_, check| if check == DB[0] { TIMEOUT } else { WORKS });
    let closed = outside.watch(30, &checks, |_, _| WORKS).closed;
    assert!(closed[0].summary.starts_with("2 checks of db.test have failed"), "{closed:?}");
}
