//! Tests the verdict on the whole mesh, and the counts of its pairs.

use crate::support::{Lab, watch};
use canary_core::{Failure, Target};
use canary_insight::Insight;

#[test]
fn a_healthy_mesh_says_so() {
    let (mut lab, mut insight) = (Lab::new(6, 2), Insight::new());
    let report = watch(&mut lab, &mut insight, 60);
    assert_eq!(report.verdict, "All 6 nodes can reach each other.");
    assert!(report.events.is_empty(), "{:?}", report.events);
    assert_eq!((report.sight.ok, report.sight.failed, report.sight.unknown), (30, 0, 0));
}

#[test]
fn an_outdated_report_counts_no_pair_as_working() {
    let report = watch(&mut Lab::new(6, 2), &mut Insight::new(), 60);
    let report = report.outdated(std::time::Duration::from_secs(20));
    assert!(report.verdict.starts_with("No incidents, but the results are 20 s old. "));
    assert_eq!((report.is_green, report.sight.ok, report.sight.unknown), (false, 0, 30));
    assert_eq!((report.coverage.ok, report.coverage.not_measured()), (0, 30));
}

#[test]
fn it_is_only_green_if_every_pair_is_measured_and_every_target_is_known() {
    type Lack = fn(&mut Lab);
    let lacks: [(Lack, &str); 4] = [
        (|lab| _ = lab.unmeasured.insert((1, 2)), "1 of 12 paths yet."),
        (|lab| _ = lab.busy.insert(2), "3 of 12 paths: the probes on host-0002 are running late."),
        (
            |lab| _ = lab.hasty.insert(2),
            "3 of 12 paths: the results from host-0002 are out of date.",
        ),
        (|lab| _ = lab.late.insert(2), "3 of 12 paths: no results are arriving from host-0002."),
    ];
    for (lack, said) in lacks {
        let (mut lab, mut insight) = (Lab::new(4, 0), Insight::new());
        assert!(watch(&mut lab, &mut insight, 5).is_green);
        lack(&mut lab);
        let seconds = if lab.late.is_empty() { 1 } else { 25 };
        let report = watch(&mut lab, &mut insight, seconds);
        assert_eq!(report.verdict, format!("No incidents, but there's no data for {said}"));
        assert!(!report.is_green);
    }
    let (mut lab, mut insight) = (Lab::new(4, 0), Insight::new());
    let mut snapshot = lab.second();
    snapshot.targets = vec![(Target::new("swan", 8081).unwrap(), false)];
    let report = insight.assess(&snapshot);
    let said = "but this bot hasn't been able to join through swan:8081";
    assert!(report.verdict.contains(said), "{}", report.verdict);
    assert!(!report.is_green);
}

#[test]
fn a_lost_attempt_alone_is_no_incident_and_does_not_count_as_health() {
    let (mut lab, mut insight) = (Lab::new(6, 0), Insight::new());
    watch(&mut lab, &mut insight, 5);
    lab.failing.insert((1, 2, Failure::Timeout));
    let report = watch(&mut lab, &mut insight, 1);
    assert!(report.open.is_empty());
    assert_eq!(report.verdict, "1 of 30 paths is failing, and the cause isn't known yet.");
    lab.failing.clear();
    assert!(watch(&mut lab, &mut insight, 30).events.is_empty());
}
