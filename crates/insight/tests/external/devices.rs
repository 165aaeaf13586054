//! Tests incidents about devices that answer ping.

use canary_insight::Id;

use super::*;

/// The device drops large packets.
const LOSSY: CheckState = CheckState::Failed(Failure::TooLarge);

/// The open incidents after so many seconds, in which each check has one state on all hosts.
fn open_after<const N: usize>(
    outside: &mut Outside,
    seconds: u64,
    checks: [&str; N],
    states: [CheckState; N],
) -> BTreeSet<Id> {
    let position = |text: &str| checks.iter().position(|check| *check == text).unwrap();
    let report = outside.watch(seconds, &checks, |_, text| states[position(text)]);
    report.open.iter().map(|incident| incident.id).collect()
}

#[test]
fn devices_that_fail_together_stay_one_incident_while_they_return_one_by_one() {
    let checks = ["ping:10.0.0.51", "ping:10.0.0.52", "ping:10.0.0.53"];
    let mut outside = Outside::new(3, 0);
    outside.watch(10, &checks, |_, _| WORKS);
    let id = only(&outside.watch(40, &checks, |_, _| TIMEOUT)).id;
    for back in 1..checks.len() {
        let state = |_, text: &str| if checks[..back].contains(&text) { WORKS } else { TIMEOUT };
        let report = outside.watch(200, &checks, state);
        assert_eq!(only(&report).id, id);
        assert!(!only(&report).text.summary.contains("10.0.0.51"), "{}", report.verdict);
    }
}

#[test]
fn a_device_that_stays_dead_hides_no_later_fault_of_those_that_failed_with_it() {
    const REFUSED: CheckState = CheckState::Failed(Failure::Refused);
    let checks = ["ping:10.0.0.51", "ping:10.0.0.52", "ping:10.0.0.53"];
    for later in [[TIMEOUT, TIMEOUT], [TIMEOUT, WORKS], [WORKS, TIMEOUT], [REFUSED, WORKS]] {
        let mut outside = Outside::new(3, 0);
        let mut watch = |seconds, states| open_after(&mut outside, seconds, checks, states);
        watch(10, [WORKS; 3]);
        let first = watch(40, [TIMEOUT; 3]);
        assert_eq!(watch(100, [WORKS, WORKS, TIMEOUT]), first);
        let both = watch(40, [later[0], later[1], TIMEOUT]);
        assert!(both.len() == 2 && both.is_superset(&first), "{later:?}: {both:?}");
        assert_eq!(watch(100, [later[0], later[1], WORKS]), &both - &first, "{later:?}");
    }
}

#[test]
fn a_device_that_stays_dead_hides_no_fault_of_a_service_on_one_that_failed_with_it() {
    let checks = ["ping:10.0.0.51", "ping:10.0.0.52", "tcp:10.0.0.51:22"];
    let mut outside = Outside::new(3, 0);
    let mut watch = |seconds, states| open_after(&mut outside, seconds, checks, states);
    watch(10, [WORKS; 3]);
    watch(40, [TIMEOUT; 3]);
    assert_eq!(watch(100, [WORKS, TIMEOUT, WORKS]).len(), 1);
    assert_eq!(watch(40, [WORKS, TIMEOUT, CheckState::Failed(Failure::Refused)]).len(), 2);
}

#[test]
fn the_second_outage_of_a_device_keeps_its_incident_after_a_restart() {
    let checks = ["ping:10.0.0.51", "ping:10.0.0.52"];
    let mut outside = Outside::new(3, 0);
    open_after(&mut outside, 10, checks, [WORKS; 2]);
    open_after(&mut outside, 40, checks, [TIMEOUT; 2]);
    let first = open_after(&mut outside, 100, checks, [WORKS, TIMEOUT]);
    let before = outside.watch(40, &checks, |_, _| TIMEOUT).open;
    let second = before.iter().find(|incident| !first.contains(&incident.id)).unwrap();

    let mut outside = Outside::new(3, 0);
    let open = before.iter().map(|incident| (incident.id, incident.since));
    outside.insight.resume(open.collect(), outside.lab.second().now);
    assert!(open_after(&mut outside, 40, checks, [TIMEOUT; 2]).contains(&second.id));
}

#[test]
fn devices_behind_one_lossy_link_are_one_incident_and_hide_no_other_fault() {
    let checks = ["ping:10.0.0.51", "ping:10.0.0.52", "ping:10.0.0.53", "ping:10.0.0.54"];
    let mut outside = Outside::new(3, 0);
    let mut watch = |seconds, states| open_after(&mut outside, seconds, checks, states);
    watch(10, [WORKS; 4]);
    watch(20, [WORKS, LOSSY, WORKS, WORKS]);
    watch(20, [LOSSY, LOSSY, WORKS, WORKS]);
    let first = watch(60, [LOSSY, LOSSY, LOSSY, WORKS]);
    assert_eq!(first.len(), 1);
    watch(100, [LOSSY, LOSSY, WORKS, WORKS]);
    assert_eq!(watch(60, [LOSSY, LOSSY, LOSSY, WORKS]), first, "its loss is back");
    watch(100, [LOSSY, LOSSY, LOSSY, WORKS]);
    assert_eq!(watch(60, [LOSSY; 4]).len(), 2, "another device loses packets much later");
}

#[test]
fn a_device_behind_a_lossy_link_is_not_blamed_even_before_the_loss_is_an_incident() {
    let checks = ["ping:10.0.0.51"];
    let mut outside = Outside::new(6, 2);
    outside.watch(10, &checks, |_, _| WORKS);
    outside.lab.lossy.extend((0..3).flat_map(|a| (3..6).flat_map(move |b| [(a, b), (b, a)])));
    let report = outside.watch(120, &checks, |host, _| if host >= 3 { LOSSY } else { WORKS });
    assert_eq!(only(&report).kind, Kind::GroupLossy);
    assert!(report.closed.is_empty(), "{:?}", report.closed);
}

#[test]
fn a_restart_does_not_join_the_incidents_of_devices_that_failed_apart() {
    let checks = ["ping:10.0.0.51", "ping:10.0.0.52"];
    let mut outside = Outside::new(3, 0);
    outside.watch(10, &checks, |_, _| WORKS);
    outside.watch(60, &checks, |_, text| if text == checks[1] { TIMEOUT } else { WORKS });
    let before = outside.watch(60, &checks, |_, _| TIMEOUT);
    assert_eq!(before.open.len(), 2);

    let mut outside = Outside::new(3, 0);
    let open = before.open.iter().map(|incident| (incident.id, incident.since));
    outside.insight.resume(open.collect(), outside.lab.second().now);
    assert_eq!(outside.watch(40, &checks, |_, _| TIMEOUT).open.len(), 2);
}
