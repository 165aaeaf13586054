//! Tests nodes without a bot, and nodes that leave during a fault.

use crate::support::{Lab, name, watch};
use canary_core::{End, Failure, Instance, RowEntry, SilentAddress, Status, Target, Topic};
use canary_insight::cluster::{Census, Entry, Missing, Phase, Problem, State};
use canary_insight::{Assessment, Insight, Severity};

/// Lets all hosts be in a cluster of so many nodes. Host 0 publishes that these have no bot.
fn publish(lab: &mut Lab, expected: usize, missing: &[(usize, Phase)], problem: Option<Problem>) {
    let mut census = Census::default();
    (census.expected, census.lacking, census.problem) = (expected, missing.len(), problem);
    census.namespace = "canary".to_owned();
    let state = (State::Pending, "ImagePullBackOff");
    let one = |(host, phase): &_| Missing::new(name(*host), lab.now().wall, *phase, state);
    census.missing = missing.iter().map(one).collect();
    for host in 0..lab.nodes {
        let mut entry = Entry::default();
        entry.census = (host == 0).then(|| census.clone());
        lab.entries.insert(host, RowEntry::new(Topic::Cluster, entry.pack()).unwrap());
    }
}

fn state(report: &Assessment) -> (bool, usize) {
    (report.is_green, report.open.len())
}

#[test]
fn a_node_without_a_bot_is_never_green_and_an_incident_once_it_is_overdue() {
    let many = [4, 5, 6].map(|host| (host, Phase::Overdue));
    for (missing, problem, expected, words) in [
        (&[][..], None, (true, 0), "All 4 nodes can reach each other."),
        (&[], Some(Problem::Forbidden), (true, 0), "aren't allowed to list the cluster's nodes"),
        (&[(4, Phase::Waiting)], None, (false, 0), "only 4 of 5 nodes have a bot"),
        (&[(4, Phase::Overdue)], None, (false, 1), "hasn't started (ImagePullBackOff)"),
        (&[(4, Phase::Overdue)], Some(Problem::Unavailable), (false, 1), "isn't listing nodes"),
        (&many, None, (false, 1), "running on host-0004, host-0005 and host-0006"),
    ] {
        let mut lab = Lab::new(4, 0);
        publish(&mut lab, 4 + missing.len(), missing, problem);
        let report = watch(&mut lab, &mut Insight::new(), 20);
        assert_eq!(state(&report), expected, "{}", report.verdict);
        assert!(report.verdict.contains(words), "{}", report.verdict);
        let count = format!("4 of {} nodes have a bot", 4 + missing.len());
        assert!(
            report.open.iter().all(|one| one.text.evidence.contains(&count)),
            "{:?}",
            report.open
        );
    }
}

#[test]
fn a_dead_node_is_an_incident_unless_it_was_drained_before() {
    let (mut lab, mut insight) = (Lab::new(4, 0), Insight::new());
    publish(&mut lab, 4, &[], None);
    watch(&mut lab, &mut insight, 5);
    lab.lose(3, Failure::Timeout);
    for (phase, open) in [(Phase::Excused, 0), (Phase::Waiting, 1), (Phase::Excused, 1)] {
        publish(&mut lab, 4, &[(3, phase)], None);
        let report = watch(&mut lab, &mut insight, 60);
        assert_eq!(state(&report), (false, open), "{}", report.verdict);
        assert!(!report.verdict.contains("CNI"), "the node does not answer: {}", report.verdict);
    }
}

#[test]
fn a_drained_node_is_no_incident_between_its_return_and_the_recovery_of_its_paths() {
    let (mut lab, mut insight) = (Lab::new(4, 0), Insight::new());
    publish(&mut lab, 4, &[], None);
    watch(&mut lab, &mut insight, 5);
    lab.lose(3, Failure::Timeout);
    publish(&mut lab, 4, &[(3, Phase::Excused)], None);
    watch(&mut lab, &mut insight, 60);
    (lab.status[3], lab.changed[3]) = (Status::Alive, Some(lab.seconds));
    publish(&mut lab, 4, &[], None);
    let report = watch(&mut lab, &mut insight, 2);
    assert!(report.open.is_empty(), "{}", report.verdict);
    assert_eq!(watch(&mut lab, &mut insight, 30).open.len(), 1, "the paths have stayed broken");
}

#[test]
fn a_delayed_node_is_a_warning_until_it_is_overdue() {
    for node in [3, 4] {
        let (mut lab, mut insight) = (Lab::new(4, 0), Insight::new());
        publish(&mut lab, 4, &[], None);
        watch(&mut lab, &mut insight, 5);
        // The other node has never had a bot.
        if node == 3 {
            lab.lose(node, Failure::Timeout);
        }
        for (phase, severity) in
            [(Phase::Delayed, Severity::Warning), (Phase::Overdue, Severity::Critical)]
        {
            publish(&mut lab, node + 1, &[(node, phase)], None);
            let report = watch(&mut lab, &mut insight, 60);
            let open: Vec<_> = report.open.iter().map(|incident| incident.severity).collect();
            assert_eq!(open, [severity], "{}", report.verdict);
        }
    }
}

#[test]
fn a_cluster_with_two_identities_counts_once_and_says_its_blind_spot_once() {
    for (aliases, is_green) in [(vec![], false), (vec![0], true)] {
        let mut lab = Lab::new(4, 0);
        let mut census = Census::default();
        (census.expected, census.hides_dns_pods) = (4, true);
        for host in 0..4 {
            let mut entry = Entry::default();
            entry.census = Some(census.clone());
            if host == 3 {
                (entry.cluster, entry.aliases) = (1, aliases.clone());
            }
            lab.entries.insert(host, RowEntry::new(Topic::Cluster, entry.pack()).unwrap());
        }
        let report = watch(&mut lab, &mut Insight::new(), 20);
        assert_eq!(state(&report), (is_green, 0), "{}", report.verdict);
        assert_eq!(report.verdict.matches("Cluster DNS").count(), 1, "{}", report.verdict);
    }
}

#[test]
fn the_pod_of_a_stopped_node_is_no_missing_target_if_the_nodes_are_known() {
    for (problem, is_green) in [(None, true), (Some(Problem::Forbidden), false)] {
        let (mut lab, mut insight) = (Lab::new(4, 0), Insight::new());
        publish(&mut lab, 4, &[], problem);
        watch(&mut lab, &mut insight, 20);
        let mut snapshot = lab.second();
        let address: Target = "10.244.5.3:8081".parse().unwrap();
        let source = "peers.canary.svc:8081".parse().unwrap();
        let since = snapshot.now.time;
        snapshot.targets.push((address.clone(), false));
        snapshot.silent_addresses.push(SilentAddress { address, source, since, left: None });
        let report = insight.assess(&snapshot);
        assert_eq!(report.is_green, is_green, "{}", report.verdict);
    }
}

#[test]
fn a_goodbye_does_not_end_an_incident_about_the_node_but_a_removal_does() {
    let (mut lab, mut insight) = (Lab::new(5, 0), Insight::new());
    watch(&mut lab, &mut insight, 5);
    lab.failing.extend((0..4).map(|source| (source, 4, Failure::Timeout)));
    let id = watch(&mut lab, &mut insight, 20).open[0].id;
    lab.failing.clear();
    (lab.status[4], lab.changed[4]) = (Status::Left, Some(lab.seconds));
    let report = watch(&mut lab, &mut insight, 120);
    assert!(report.open.len() == 1 && report.open[0].id == id, "{}", report.verdict);
    assert!(report.verdict.contains("left the mesh before any recovery"), "{}", report.verdict);
    lab.ends.push(End { instance: Instance(5), why: "removed by owl".into() });
    let verdict = watch(&mut lab, &mut insight, 20).verdict;
    assert_eq!(verdict, "All 4 nodes can reach each other. host-0004 left in the last hour.");
}

#[test]
fn nodes_that_vanish_together_are_an_incident_unless_all_were_drained() {
    for (second, open) in [(Phase::Excused, 0), (Phase::Waiting, 1)] {
        let (mut lab, mut insight) = (Lab::new(12, 0), Insight::new());
        publish(&mut lab, 12, &[], None);
        watch(&mut lab, &mut insight, 5);
        (3..6).for_each(|host| lab.lose(host, Failure::Timeout));
        publish(&mut lab, 12, &[(3, Phase::Excused), (4, second), (5, Phase::Excused)], None);
        let report = watch(&mut lab, &mut insight, 60);
        assert_eq!(state(&report), (false, open), "{}", report.verdict);
    }
}
