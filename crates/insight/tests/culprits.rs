//! Tests faults that look like another one. The report must name the correct cause.

use std::time::Duration;

use crate::support::{Lab, name, watch};
use canary_core::{Failure, FailureDetail, Secured, Status};
use canary_insight::{Assessment, Confidence, Culprit, Cut, Insight, Kind, PathSymptom, Severity};

/// Returns a healthy mesh after its start.
fn settled(nodes: usize, zones: usize) -> (Lab, Insight) {
    let (mut lab, mut insight) = (Lab::new(nodes, zones), Insight::new());
    watch(&mut lab, &mut insight, 10);
    (lab, insight)
}

/// Makes new connections to and from a host fail. Gossip continues.
fn bar(lab: &mut Lab, host: usize, inbound: Failure, outbound: Failure) {
    for other in (0..lab.nodes).filter(|other| *other != host) {
        lab.failing.extend([(other, host, inbound), (host, other, outbound)]);
    }
}

fn contains(report: &Assessment, words: &[&str]) {
    for said in words {
        assert!(report.verdict.contains(said), "{said:?} in {:?}", report.verdict);
    }
}

#[test]
fn a_host_that_still_sends_heartbeats_is_not_called_down() {
    let cases = [
        (Failure::Timeout, Failure::Timeout, "Check its firewall and its conntrack table"),
        (Failure::Tls, Failure::Tls, "Check its certificate"),
        (Failure::Refused, Failure::Timeout, "another host with the same address"),
        (Failure::Timeout, Failure::Local, "It has run out of file descriptors, ports or memory"),
    ];
    // Host 0 is the observer, so the cases with host 0 test faults of the observer itself.
    for ((inbound, outbound, advice), host) in
        cases.into_iter().flat_map(|case| [(case, 7), (case, 0)])
    {
        let (mut lab, mut insight) = settled(12, 3);
        bar(&mut lab, host, inbound, outbound);
        let report = watch(&mut lab, &mut insight, 15);
        let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
        assert_eq!(incident.kind, Kind::NoNewConnections, "{}", report.verdict);
        let who = format!("{} (host-{host})", name(host));
        let head = format!("{who} is up, but no new connection to or from it has worked");
        contains(&report, &[&head, advice]);
    }
}

#[test]
fn a_host_that_cannot_open_connections_for_lack_of_ports_is_exhausted() {
    let (mut lab, mut insight) = settled(6, 0);
    lab.failing.extend([0, 1, 2, 3, 5].map(|target| (4, target, Failure::Local)));
    let report = watch(&mut lab, &mut insight, 15);
    let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
    assert_eq!(incident.kind, Kind::HostExhausted(Cut::Outbound), "{}", report.verdict);
}

#[test]
fn a_host_that_reports_a_lack_of_ports_is_exhausted_although_it_wakes_up_late() {
    let cases = [
        (Some(FailureDetail::Exhausted), Kind::HostExhausted(Cut::Outbound)),
        // Its probes were too late, or its release does not publish the detail.
        (None, Kind::ObserverUnreliable),
    ];
    for (detail, kind) in cases {
        let (mut lab, mut insight) = (Lab::new(6, 0), Insight::new());
        lab.counted = Some(Vec::new());
        lab.loaded.insert(4);
        watch(&mut lab, &mut insight, 10);
        for target in [0, 1, 2, 3, 5] {
            lab.failing.insert((4, target, Failure::Local));
            lab.notes.extend(detail.map(|detail| ((4, target), detail)));
        }
        let report = watch(&mut lab, &mut insight, 15);
        let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
        assert_eq!(incident.kind, kind, "{}", report.verdict);
    }
}

#[test]
fn an_expired_certificate_is_named_as_the_cause() {
    let (mut lab, mut insight) = settled(6, 0);
    let expires = lab.now().wall.unix_millis() / 1000;
    lab.secured_of = vec![None; 6];
    lab.secured_of[4] = Some(Secured { version: 0x0304, group: 0, expires });
    bar(&mut lab, 4, Failure::Tls, Failure::Tls);
    let report = watch(&mut lab, &mut insight, 15);
    assert_eq!(report.open.len(), 1, "{:?}", report.open);
    contains(&report, &["The certificate for host-0004 has expired", "Renew it"]);
}

#[test]
fn only_nodes_that_tried_are_counted_as_unable_to_reach_a_node() {
    let (mut lab, mut insight) = settled(12, 0);
    lab.lose(5, Failure::Timeout);
    // Three nodes have not measured it since it died.
    lab.failing.retain(|(source, ..)| *source < 9);
    let report = watch(&mut lab, &mut insight, 10);
    assert_eq!(report.sight.failed, 8);
    contains(&report, &["host-0005 (host-5) has been unreachable from all 8 nodes that tried"]);
}

#[test]
fn a_node_that_reaches_some_others_is_not_said_to_reach_none() {
    let (mut lab, mut insight) = settled(12, 3);
    lab.failing.extend((0..8).map(|target| (9, target, Failure::Unreachable)));
    let report = watch(&mut lab, &mut insight, 30);
    assert!(!report.verdict.contains("any other node"), "{}", report.verdict);
    contains(&report, &["host-0009"]);
}

#[test]
fn bots_that_died_independently_are_no_partition() {
    // In some cases, another node has taken the address of a dead one.
    for failures in [
        [Failure::Refused; 2],
        [Failure::Refused, Failure::Identity],
        [Failure::Timeout, Failure::Identity],
    ] {
        let (mut lab, mut insight) = settled(7, 0);
        lab.lose(4, failures[0]);
        lab.lose(5, failures[1]);
        let report = watch(&mut lab, &mut insight, 20);
        let kinds: Vec<_> = report.events.iter().map(|event| event.incident.kind_name()).collect();
        assert_eq!(kinds.len(), 2, "{failures:?}: {:?}", report.events);
        assert!(!kinds.contains(&"partition"), "{}", report.verdict);
        contains(&report, &["2 nodes are down", "host-0004 and host-0005"]);
    }
}

#[test]
fn connections_that_fail_at_times_are_critical_and_shown_in_per_cent() {
    for (nodes, zones, culprit) in [(12, 3, "zone=2 <-> rest"), (12, 0, "host-0005")] {
        let (mut lab, mut insight) = settled(nodes, zones);
        let inside = if zones > 0 { 8..12 } else { 5..6 };
        let is_inside = |host: &usize| inside.contains(host);
        for one in inside.clone() {
            for other in (0..nodes).filter(|other| !is_inside(other)) {
                lab.half.extend([(one, other), (other, one)]);
            }
        }
        let report = watch(&mut lab, &mut insight, 45);
        let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
        assert_eq!(incident.culprit.to_string(), culprit, "{}", report.verdict);
        assert!(matches!(incident.kind, Kind::SomeConnectionsFail(_)), "{incident:?}");
        assert_eq!(incident.severity, Severity::Critical);
        let (share, _) = report.verdict.split_once("% of connections").unwrap();
        let percent: f64 = share.strip_prefix("About ").unwrap().parse().unwrap();
        assert!((45.0..=55.0).contains(&percent), "{}", report.verdict);
        lab.half.clear();
        let report = watch(&mut lab, &mut insight, 60);
        assert!(report.open.is_empty(), "{}", report.verdict);
        assert_eq!(report.events.len(), 2, "{:#?}", report.events);
    }
}

#[test]
fn a_wrong_clock_is_reported_and_changes_no_other_times() {
    // Host 0 is the observer.
    for host in [3, 0] {
        let (mut lab, mut insight) = settled(6, 0);
        let expected = lab.now().wall.unix_millis();
        lab.ahead[host] = 3600;
        lab.lose(5, Failure::Refused);
        let report = watch(&mut lab, &mut insight, 15);
        let found = |kind: Kind| report.open.iter().find(|incident| incident.kind == kind).unwrap();
        let clock = found(Kind::ClockWrong);
        assert_eq!(clock.severity, Severity::Warning);
        let head = format!("The clock on {} has been 1 h ahead", name(host));
        assert!(clock.text.summary.starts_with(&head), "{}", clock.text.summary);
        let since = found(Kind::BotDown).since.unix_millis();
        assert!(since.abs_diff(expected) < 3000, "{since} {expected}");
    }
}

#[test]
fn two_machines_at_one_address_are_named_as_such() {
    let (mut lab, mut insight) = settled(12, 3);
    // The other machine has the address for 4 of every 6 s, and runs no bot.
    let mut said = Vec::new();
    for second in 0..60 {
        lab.failing.clear();
        if second % 6 < 4 {
            bar(&mut lab, 4, Failure::Refused, Failure::Timeout);
        }
        let report = watch(&mut lab, &mut insight, 1);
        said.extend(report.open.iter().map(|incident| incident.kind));
    }
    said.dedup();
    assert_eq!(said, [Kind::AddressConflict]);
}

#[test]
fn a_bot_that_has_just_outlived_refusals_may_be_alive_behind_the_next_ones() {
    for (pause, may_be_alive) in [(2, true), (120, false)] {
        let (mut lab, mut insight) = settled(12, 3);
        bar(&mut lab, 4, Failure::Refused, Failure::Timeout);
        watch(&mut lab, &mut insight, 3);
        lab.failing.clear();
        watch(&mut lab, &mut insight, pause);
        lab.lose(4, Failure::Refused);
        let report = watch(&mut lab, &mut insight, 200);
        assert_eq!(report.verdict.contains("same address"), may_be_alive, "{}", report.verdict);
        assert_eq!(report.open[0].confidence < Confidence::High, may_be_alive);
    }
}

#[test]
fn refusals_are_remembered_while_only_timeouts_of_their_node_are_known() {
    let (mut lab, mut insight) = settled(12, 3);
    bar(&mut lab, 0, Failure::Refused, Failure::Timeout);
    watch(&mut lab, &mut insight, 3);
    lab.failing.clear();
    watch(&mut lab, &mut insight, 2);
    bar(&mut lab, 0, Failure::Timeout, Failure::Timeout);
    contains(&watch(&mut lab, &mut insight, 20), &["no new connection", "same address"]);
}

#[test]
fn groups_are_named_by_all_their_labels() {
    let (mut lab, mut insight) = settled(12, 3);
    lab.failing.extend(
        (0..8).flat_map(|other| [(8, other, Failure::Timeout), (other, 8, Failure::Timeout)]),
    );
    let report = watch(&mut lab, &mut insight, 20);
    contains(
        &report,
        &[
            "host-0008",
            "the 8 nodes of zone 0 and zone 1",
            "Check the routes and netmask on host-0008",
        ],
    );
    assert!(report.open[0].confidence >= Confidence::Medium);
    assert_eq!(lab.status[8], Status::Alive);
}

#[test]
fn names_that_are_not_resolved_are_reported_though_every_pair_works() {
    let cases = [
        (vec![2], "on host-0002 since", "Check its DNS resolver"),
        (vec![2, 3], "on 2 of 6 nodes (host-0002 and host-0003) since", "Check their DNS server"),
        ((0..6).collect(), "on all 6 nodes since", "Check the DNS server"),
    ];
    for (hosts, place, advice) in cases {
        let (mut lab, mut insight) = settled(6, 0);
        lab.unresolved = hosts.into_iter().map(|host| (host, Duration::from_secs(20))).collect();
        let report = watch(&mut lab, &mut insight, 12);
        assert_eq!(report.open[0].kind_name(), "names_not_resolved", "{}", report.verdict);
        contains(&report, &["DNS lookups have been failing", place, advice]);
        lab.unresolved.clear();
        assert!(watch(&mut lab, &mut insight, 40).open.is_empty());
    }
}

#[test]
fn the_survivors_are_not_blamed_when_most_nodes_die() {
    for seconds_apart in [0, 1, 2] {
        let (mut lab, mut insight) = settled(8, 0);
        for host in 3..8 {
            lab.lose(host, Failure::Refused);
            if seconds_apart > 0 {
                watch(&mut lab, &mut insight, seconds_apart);
            }
        }
        for _ in 0..40 {
            let report = watch(&mut lab, &mut insight, 1);
            for incident in &report.open {
                let is_survivor = matches!(&incident.culprit, Culprit::Node(node) if (0..3).any(|host| name(host) == *node));
                assert!(!is_survivor, "{}", report.verdict);
            }
        }
    }
}

#[test]
fn the_evidence_says_why_the_confidence_is_not_high() {
    type Break = fn(&mut Lab);
    let cases: [(usize, Break, Confidence, &[&str]); 4] = [
        // One host has not measured the dead one since. Broken paths from the others do not explain
        // why nothing arrives from it.
        (
            5,
            |lab| {
                lab.lose(3, Failure::Refused);
                lab.failing.retain(|(source, ..)| *source != 4);
            },
            Confidence::High,
            &[],
        ),
        // Either of two nodes may be the broken one.
        (
            2,
            |lab| lab.lose(1, Failure::Timeout),
            Confidence::Low,
            &["low confidence: another cause explains the failures almost as well"],
        ),
        (
            12,
            |lab| (8..12).for_each(|host| lab.lose(host, Failure::Timeout)),
            Confidence::Medium,
            &[
                "medium confidence: no results arrive from one side, so its nodes may be down instead",
            ],
        ),
        (
            12,
            |lab| (1..12).for_each(|host| lab.lose(host, Failure::Refused)),
            Confidence::Medium,
            &["medium confidence: connections are refused, so all other nodes may be down instead"],
        ),
    ];
    for (nodes, breaks, confidence, reasons) in cases {
        let (mut lab, mut insight) = settled(nodes, 3);
        breaks(&mut lab);
        let report = watch(&mut lab, &mut insight, 30);
        let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
        assert_eq!(incident.confidence, confidence, "{incident:?}");
        let named = incident.text.evidence.iter().filter(|text| text.contains("confidence"));
        assert_eq!(named.collect::<Vec<_>>(), reasons, "{incident:?}");
    }
}

#[test]
fn among_pairs_that_fail_at_times_a_path_is_named_only_if_it_keeps_failing() {
    let paths = |report: &Assessment| {
        let opened = report.events.iter().map(|event| &event.incident);
        let paths =
            opened.filter(|incident| incident.kind.symptom() == PathSymptom::Failing(Cut::Path));
        paths.map(|incident| incident.culprit.to_string()).collect::<Vec<_>>()
    };
    // The path fails from the start, or after it has failed at times like the others.
    for seconds_before in [0, 20] {
        let (mut lab, mut insight) = settled(30, 6);
        lab.measured_every = 3;
        for (one, other) in (0..5).flat_map(|one| (5..10).map(move |other| (one, other))) {
            lab.half.extend([(one, other), (other, one)]);
        }
        watch(&mut lab, &mut insight, seconds_before);
        lab.failing.insert((1, 6, Failure::Timeout));
        let report = watch(&mut lab, &mut insight, 60);
        assert_eq!(paths(&report), [""; 0], "{seconds_before}");
        let report = watch(&mut lab, &mut insight, 45);
        assert_eq!(paths(&report), ["host-0001 -> host-0006"], "{seconds_before}");
    }
}

#[test]
fn a_path_is_named_late_and_with_low_confidence_if_most_rows_are_missing() {
    let (mut lab, mut insight) = settled(12, 0);
    // The missing rows would show that only one node reaches the host.
    lab.late.extend(2..12);
    lab.failing.extend([0].into_iter().chain(3..12).map(|host| (host, 2, Failure::Timeout)));
    assert_eq!(watch(&mut lab, &mut insight, 100).open.len(), 0);
    let report = watch(&mut lab, &mut insight, 30);
    let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
    let why = "low confidence: results from many nodes are missing";
    let reasons = incident.text.evidence.iter().filter(|text| text.contains("confidence"));
    assert_eq!(reasons.collect::<Vec<_>>(), [why], "{incident:?}");
}

#[test]
fn two_paths_of_a_node_that_fail_at_times_and_then_for_good_are_never_green() {
    let (mut lab, mut insight) = settled(12, 3);
    lab.measured_every = 3;
    lab.half.extend([(1, 6), (1, 9)]);
    watch(&mut lab, &mut insight, 20);
    lab.failing.extend([(1, 6, Failure::Timeout), (1, 9, Failure::Timeout)]);
    watch(&mut lab, &mut insight, 5);
    for second in 5..110 {
        assert!(!watch(&mut lab, &mut insight, 1).is_green, "after {second} s");
    }
    let report = watch(&mut lab, &mut insight, 1);
    let failing = report.open.iter().filter(|incident| incident.kind_name() != "path_lossy");
    let pairs: usize = failing.map(|incident| incident.pairs.explained).sum();
    assert_eq!(pairs, 2, "{:?}", report.open);
}

#[test]
fn a_host_whose_rows_are_held_up_is_not_called_exhausted() {
    let (mut lab, mut insight) = settled(6, 0);
    lab.failing.extend([0, 1, 2, 3, 5].map(|source| (source, 4, Failure::Refused)));
    watch(&mut lab, &mut insight, 10);
    lab.late.insert(4);
    for _ in 0..30 {
        let report = watch(&mut lab, &mut insight, 1);
        assert!(!report.verdict.contains("stopped measuring"), "{}", report.verdict);
    }
}

#[test]
fn the_rounded_time_of_a_first_failure_does_not_make_an_outage_look_like_a_loss() {
    let (mut lab, mut insight) = settled(12, 3);
    lab.failing.extend((0..8).map(|target| (9, target, Failure::Unreachable)));
    // Cells give each attempt an age of 250 ms, and the counts one tick more.
    let times = (11..40).map(|second| second * 1000 - 375);
    lab.counted = Some(times.flat_map(|at| (0..8).map(move |target| (9, target, at))).collect());
    let report = watch(&mut lab, &mut insight, 15);
    contains(&report, &["host-0009", "firewall"]);
}

#[test]
fn names_that_groups_of_hosts_cannot_resolve_are_no_partition() {
    for (sources, targets) in [(0..12, 0..12), (0..8, 8..12), (4..8, 8..12)] {
        let (mut lab, mut insight) = settled(12, 3);
        for source in sources {
            lab.failing.extend(targets.clone().map(|target| (source, target, Failure::Dns)));
        }
        let report = watch(&mut lab, &mut insight, 30);
        let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
        assert_eq!(incident.kind_name(), "names_not_resolved");
        assert_eq!(incident.severity, Severity::Critical);
    }
}

#[test]
fn the_renewal_of_a_certificate_opens_no_incident_about_its_failures() {
    let (mut lab, mut insight) = settled(12, 0);
    let expires = lab.now().wall.unix_millis() / 1000;
    lab.secured_of = vec![None; 12];
    lab.secured_of[4] = Some(Secured { version: 0x0304, group: 0, expires });
    bar(&mut lab, 4, Failure::Tls, Failure::Tls);
    watch(&mut lab, &mut insight, 60);
    lab.secured_of.clear();
    // Recoveries arrive at once, the counts of the good attempts with later frames.
    let pairs = std::mem::take(&mut lab.failing).into_iter();
    let counted = pairs.flat_map(|(from, to, _)| (71..74).map(move |at| (from, to, at * 1000)));
    lab.counted = Some(counted.collect());
    watch(&mut lab, &mut insight, 3);
    lab.published_every = 1_000;
    let report = watch(&mut lab, &mut insight, 10);
    let is_expiry = |kind| matches!(kind, Kind::CertificateExpired | Kind::CertificateExpiring);
    assert!(report.events.iter().all(|event| is_expiry(event.incident.kind)), "{report:#?}");
}
