//! Tests causes that all paths share, or all paths between zones.

use crate::support::{Lab, watch};
use canary_core::Failure;
use canary_insight::{Assessment, Insight, Kind};

/// Breaks the pairs for which `is_broken` holds, and returns the report of a minute later.
fn after(
    (nodes, zones): (usize, usize),
    is_broken: impl Fn(usize, usize) -> bool,
    breaks: impl Fn(&mut Lab, (usize, usize)) -> bool,
) -> Assessment {
    let (mut lab, mut insight) = (Lab::new(nodes, zones), Insight::new());
    (lab.published_every, lab.measured_every) = (6, 3);
    watch(&mut lab, &mut insight, 30);
    let pairs = (0..nodes).flat_map(|one| (0..nodes).map(move |other| (one, other)));
    for pair in pairs.filter(|(one, other)| one != other && is_broken(*one, *other)) {
        breaks(&mut lab, pair);
    }
    watch(&mut lab, &mut insight, 60)
}

fn is_only(report: &Assessment, kind: Kind, words: &str) {
    let [event] = &report.events[..] else { panic!("{:#?}", report.events) };
    assert_eq!(event.incident.kind, kind, "{}", report.verdict);
    assert!(event.incident.culprit.is_shared(), "{}", report.verdict);
    assert!(report.verdict.contains(words), "{}", report.verdict);
}

#[test]
fn a_loss_on_all_paths_is_one_incident_that_blames_no_host() {
    for mesh in [(5, 0), (14, 0), (30, 3)] {
        let report = after(mesh, |_, _| true, |lab, pair| lab.lossy.insert(pair));
        is_only(&report, Kind::GroupLossy, "of packets on all paths have been lost");
    }
}

#[test]
fn almost_half_of_the_bots_that_die_together_are_no_fault_of_all_paths() {
    for (nodes, dead) in [(5, 2), (7, 3), (9, 4)] {
        let (mut lab, mut insight) = (Lab::new(nodes, 0), Insight::new());
        watch(&mut lab, &mut insight, 10);
        (1..=dead).for_each(|host| lab.lose(host, Failure::Refused));
        let report = watch(&mut lab, &mut insight, 15);
        let kinds: Vec<_> = report.events.iter().map(|event| event.incident.kind).collect();
        assert_eq!(kinds, vec![Kind::BotDown; dead], "{}", report.verdict);
    }
}

#[test]
fn a_fault_between_all_zones_is_one_incident() {
    let crosses = |one, other| one / 4 != other / 4;
    let report = after((12, 3), crosses, |lab, pair| lab.lossy.insert(pair));
    is_only(&report, Kind::GroupLossy, "between all 3 zones");
    let report = after((12, 3), crosses, |lab, pair| lab.slow.insert(pair));
    is_only(&report, Kind::GroupSlow, "between all 3 zones");
}

#[test]
fn without_labels_the_groups_between_which_packets_are_lost_are_found() {
    let report =
        after((12, 0), |one, other| one % 3 != other % 3, |lab, pair| lab.lossy.insert(pair));
    is_only(&report, Kind::GroupLossy, "between all 3 groups");
}

#[test]
fn look_ups_that_fail_during_an_outage_between_all_zones_are_its_evidence() {
    let report = after(
        (12, 3),
        |one, other| one / 4 != other / 4,
        |lab, pair| {
            lab.unresolved.insert(pair.0, std::time::Duration::from_secs(20));
            lab.half.insert(pair)
        },
    );
    let [incident] = &report.open[..] else { panic!("{:#?}", report.open) };
    assert!(
        incident.text.evidence.iter().any(|line| line.starts_with("DNS lookups")),
        "{incident:#?}"
    );
}

#[test]
fn a_closed_incident_does_not_choose_the_culprit_of_the_next_fault() {
    let (mut lab, mut insight) = (Lab::new(12, 3), Insight::new());
    (lab.published_every, lab.measured_every) = (6, 3);
    let pairs = || (0..12).flat_map(|one| (0..12).map(move |other| (one, other)));
    watch(&mut lab, &mut insight, 30);
    lab.lossy.extend(pairs().filter(|(one, other)| one / 4 != other / 4));
    watch(&mut lab, &mut insight, 120);
    lab.lossy.clear();
    let earlier = watch(&mut lab, &mut insight, 90).events.len();
    lab.lossy.extend(pairs().filter(|(one, other)| (*one < 4) != (*other < 4)));
    let report = watch(&mut lab, &mut insight, 45);
    let [event] = &report.events[earlier..] else { panic!("{:#?}", report.events) };
    assert!(!event.incident.culprit.is_shared(), "{}", report.verdict);
}

#[test]
fn a_host_that_was_cut_off_during_a_wider_fault_is_watched_after_its_repair() {
    let (mut lab, mut insight) = (Lab::new(10, 0), Insight::new());
    watch(&mut lab, &mut insight, 30);
    let pairs = || (0..100).map(|pair| (pair / 10, pair % 10)).filter(|(from, to)| from != to);
    lab.lossy.extend(pairs());
    watch(&mut lab, &mut insight, 40);
    lab.failing.extend((0..9).map(|source| (source, 9, Failure::Timeout)));
    assert_eq!(watch(&mut lab, &mut insight, 40).open.len(), 2);
    lab.failing.clear();
    lab.lossy.retain(|(from, to)| *from == 9 || *to == 9);
    let report = watch(&mut lab, &mut insight, 50);
    let culprits: Vec<_> = report.open.iter().map(|open| open.culprit.to_string()).collect();
    assert_eq!(culprits, ["host-0009"], "{}", report.verdict);
}
