//! Tests faults of a service whose hosts change.

use canary_alerts::{AlertFilter, AlertScheduler};
use canary_core::Status;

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
fn play(outside: &mut Outside, seconds: u64, fails: Fails) -> Vec<Assessment> {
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
        let (mut outside, mut scheduler) =
            (mesh(9), AlertScheduler::new(1, AlertFilter::AT_ONCE, false));
        let (snapshot, mut sent) = (outside.lab.second(), Vec::new());
        for report in play(&mut outside, 400, fails) {
            for message in scheduler.due(&snapshot, &report) {
                scheduler.sent(&message, report.now.time);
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
    let head = "2 checks of db.test (http://db.test/ and tcp:db.test:1) have been timing out";
    assert!(closed[0].text.summary.starts_with(head), "{closed:?}");
}

#[test]
fn a_closed_incident_has_all_its_checks_although_one_failed_at_times_later() {
    let (mut outside, checks) = (mesh(5), ["http://db.test/", DB[0]]);
    outside.watch(30, &checks, |_, _| TIMEOUT);
    for turn in 0..6 {
        let fails = |host: usize, check: &str| check == DB[0] && (host + turn).is_multiple_of(2);
        outside.watch(10, &checks, |host, check| if fails(host, check) { TIMEOUT } else { WORKS });
    }
    let closed = outside.watch(120, &checks, |_, _| WORKS).closed;
    assert!(closed.iter().any(|one| one.text.summary.starts_with("2 checks of")), "{closed:?}");
}

#[test]
fn a_mild_loss_on_all_paths_explains_only_rare_failures_of_a_service() {
    fn one_in(times: u64, at: u64, host: usize) -> bool {
        (stable_hash([at as u8, host as u8].into_iter()) >> 20).is_multiple_of(times)
    }
    let table: [(Fails, &[&str]); 4] = [
        (|at, host| one_in(12, at, host), &[]),
        (|at, host| one_in(2, at, host), DB),
        (|_, host| host < 3, &["zone=0"]),
        (|_, host| host == 4, &["host-0004"]),
    ];
    for (fails, expected) in table {
        let mut outside = mesh(9);
        outside.lab.lossy.extend((0..9).flat_map(|a| (0..9).map(move |b| (a, b))));
        assert!(only(&outside.watch(60, DB, |_, _| WORKS)).culprit.is_shared());
        let last = play(&mut outside, 200, fails).pop().unwrap();
        let all = last.open.iter().chain(&last.closed);
        let of_checks = all.filter(|incident| incident.kind == Kind::CheckFailed);
        let culprits: Vec<_> = of_checks.map(|incident| incident.culprit.to_string()).collect();
        assert_eq!(culprits, expected);
    }
}

#[test]
fn the_dead_bot_of_the_only_peer_does_not_hide_a_service_that_keeps_refusing() {
    let mut outside = mesh(2);
    outside.lab.lose(1, Failure::Refused);
    let open = outside.watch(150, DB, |_, _| CheckState::Failed(Failure::Refused)).open;
    assert!(open.iter().any(|incident| incident.kind == Kind::CheckFailed));
}
