//! Tests incidents about pairs that work badly: slow ones, and ones that lose packets.

use std::time::Duration;

use crate::support::{Lab, watch};
use canary_core::Delay;
use canary_insight::{Assessment, Change, Culprit, IncidentEvent, Insight, Kind};

fn kinds(report: &Assessment) -> Vec<Kind> {
    report.open.iter().map(|incident| incident.kind).collect()
}

#[test]
fn a_pair_is_slow_compared_to_its_own_baseline_latency() {
    let (mut lab, mut insight) = (Lab::new(6, 0), Insight::new());
    watch(&mut lab, &mut insight, 20);
    lab.slow.extend((0..6).filter(|other| *other != 4).flat_map(|other| [(other, 4), (4, other)]));
    let report = watch(&mut lab, &mut insight, 15);
    assert_eq!(kinds(&report), [Kind::NodeSlow]);
    let head = "Round trips to host-0004 (host-4) from all other nodes have been taking \
                about 11 ms instead of 1 ms";
    assert!(report.verdict.contains(head), "{}", report.verdict);
}

#[test]
fn a_slow_pair_without_a_cause_does_not_hide_a_slow_node_in_a_mesh_with_long_intervals() {
    let (mut lab, mut insight) = (Lab::new(12, 0), Insight::new());
    lab.measured_every = 30;
    watch(&mut lab, &mut insight, 60);
    lab.slow.insert((1, 2));
    watch(&mut lab, &mut insight, 2);
    lab.slow.extend((0..12).filter(|other| *other != 4).flat_map(|other| [(other, 4), (4, other)]));
    let report = watch(&mut lab, &mut insight, 120);
    assert!(kinds(&report).contains(&Kind::NodeSlow), "{}", report.verdict);
}

#[test]
fn a_restarted_bot_knows_the_baseline_latencies_and_reopens_no_incident() {
    let mut lab = Lab::new(6, 0);
    lab.published_every = 5;
    watch(&mut lab, &mut Insight::new(), 20);
    lab.slow.extend((0..6).filter(|other| *other != 4).flat_map(|other| [(other, 4), (4, other)]));
    watch(&mut lab, &mut Insight::new(), 20);
    let report = watch(&mut lab, &mut Insight::new(), 15);
    assert_eq!(kinds(&report), [Kind::NodeSlow], "{}", report.verdict);
    assert!(report.verdict.contains("about 12 ms instead of 1 ms"), "{}", report.verdict);
    lab.slow.clear();
    watch(&mut lab, &mut Insight::new(), 10);
    let report = watch(&mut lab, &mut Insight::new(), 60);
    assert!(report.events.is_empty(), "{:?}", report.events);
}

#[test]
fn a_lossy_link_is_no_partition_even_if_some_of_its_pairs_always_fail() {
    let mut lab = Lab::new(60, 4);
    lab.published_every = 8;
    let mut insight = Insight::new();
    watch(&mut lab, &mut insight, 30);
    for (one, other) in (45..60).flat_map(|one| (0..45).map(move |other| (one, other))) {
        lab.lossy.extend([(one, other), (other, one)]);
    }
    lab.hasty = (45..60).collect();
    watch(&mut lab, &mut insight, 30);
    for _ in 0..60 {
        let report = watch(&mut lab, &mut insight, 1);
        assert_eq!(kinds(&report), [Kind::GroupLossy], "{}", report.verdict);
        assert!(report.verdict.contains("between zone 3"), "{}", report.verdict);
    }
    // Some rows show the repair later than others.
    lab.lossy.retain(|(source, _)| *source < 45);
    watch(&mut lab, &mut insight, 40);
    lab.lossy.clear();
    let report = watch(&mut lab, &mut insight, 240);
    assert!(report.open.is_empty(), "{}", report.verdict);
    let opened: Vec<_> =
        report.events.iter().filter(|event| event.change == Change::Opened).collect();
    assert_eq!(opened.len(), 1, "{opened:#?}");
}

#[test]
fn packet_loss_between_groups_without_labels_is_blamed_on_no_single_node() {
    for (nodes, side, measured_every, seconds) in
        [(5, 2, 5, 60), (6, 2, 5, 60), (10, 4, 10, 45), (16, 8, 10, 45), (200, 100, 10, 45)]
    {
        let mut lab = Lab::new(nodes, 0);
        (lab.published_every, lab.measured_every) = (10, measured_every);
        let mut insight = Insight::new();
        watch(&mut lab, &mut insight, 51);
        let rest = nodes - side;
        for (one, other) in (rest..nodes).flat_map(|one| (0..rest).map(move |other| (one, other))) {
            lab.lossy.extend([(one, other), (other, one)]);
        }
        let report = watch(&mut lab, &mut insight, seconds);
        let opened: Vec<_> = report.events.iter().map(|event| event.incident.kind).collect();
        assert_eq!(opened, [Kind::GroupLossy], "{nodes} nodes: {}", report.verdict);
        let culprit = &report.open[0].culprit;
        let is_named = matches!(culprit, Culprit::Groups { from, .. } if from.nodes.len() == side);
        assert!(is_named, "{nodes} nodes: {culprit:?}");
    }
}

#[test]
fn packets_that_are_lost_in_one_direction_are_named_with_it() {
    let node = |host: usize| (0..8).filter(move |other| *other != host).map(move |one| (one, host));
    let zones = || (0..4).flat_map(|one| (4..8).map(move |other| (one, other)));
    let all_but = |host: usize| (0..8).filter(|other| *other != host).collect::<Vec<_>>();
    let table: [(Vec<_>, Vec<usize>, &str); 9] = [
        (node(3).collect(), vec![3], "of packets from host-0003 (host-3) have"),
        (node(3).collect(), all_but(3), "of packets to host-0003 (host-3) have"),
        (node(3).collect(), vec![], "of packets to and from host-0003 (host-3) have"),
        (vec![(1, 6)], vec![1], "of packets from host-0001 to host-0006 have"),
        (vec![(1, 6)], vec![6], "of packets from host-0006 to host-0001 have"),
        (vec![(1, 6)], vec![], "of packets between host-0001 and host-0006 have"),
        (zones().collect(), (0..4).collect(), "from zone 0 (4 nodes) to"),
        (zones().collect(), (4..8).collect(), "to zone 0 (4 nodes) have"),
        (zones().collect(), vec![], "of packets between"),
    ];
    for (pairs, losing, sentence) in table {
        let (mut lab, mut insight) = (Lab::new(8, 2), Insight::new());
        watch(&mut lab, &mut insight, 5);
        lab.lossy =
            pairs.into_iter().flat_map(|(one, other)| [(one, other), (other, one)]).collect();
        lab.losing = losing.into_iter().collect();
        let report = watch(&mut lab, &mut insight, 90);
        let [incident] = &report.open[..] else { panic!("{sentence}: {:?}", report.open) };
        assert!(incident.text.summary.contains(sentence), "{sentence}: {}", incident.text.summary);
    }
}

/// The additional delay of a slow pair, in milliseconds: to the target, and back.
type Known = fn(usize, usize) -> Option<(u32, u32)>;

/// Returns the summary of the incident about these slow pairs and their opposite ones.
fn slow_summary(pairs: &[(usize, usize)], known: Known) -> String {
    let (mut lab, mut insight) = (Lab::new(8, 2), Insight::new());
    watch(&mut lab, &mut insight, 5);
    lab.slow = pairs.iter().flat_map(|&(one, other)| [(one, other), (other, one)]).collect();
    let delay = |&(source, target): &(usize, usize)| {
        let (there, back) = known(source, target)?;
        let delay = Delay { to_target_micros: there * 1000, to_source_micros: back * 1000 };
        Some(((source, target), delay))
    };
    lab.delays = lab.slow.iter().filter_map(delay).collect();
    let report = watch(&mut lab, &mut insight, 40);
    let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
    incident.text.summary.clone()
}

#[test]
fn a_delay_is_named_with_its_direction_only_if_the_pairs_agree() {
    fn there(is_there: bool) -> (u32, u32) {
        if is_there { (10, 0) } else { (0, 10) }
    }
    let node: Vec<_> = (0..8).filter(|other| *other != 3).map(|other| (other, 3)).collect();
    let zones: Vec<_> = (0..4).flat_map(|one| (4..8).map(move |other| (one, other))).collect();
    let (node, zones, path) = (&node[..], &zones[..], &[(1, 6)][..]);
    let named: [(_, Known, _); 7] = [
        (
            node,
            |source, _| Some(there(source == 3)),
            "Only packets from host-0003 are delayed, by 10 ms",
        ),
        (
            node,
            |_, target| Some(there(target == 3)),
            "Only packets to host-0003 are delayed, by 10 ms",
        ),
        (
            path,
            |source, _| Some(there(source == 1)),
            "Only packets from host-0001 to host-0006 are delayed, by 10 ms",
        ),
        (
            path,
            |source, _| Some(there(source == 6)),
            "from host-0006 to host-0001 are delayed, by 10 ms",
        ),
        (
            path,
            |source, _| (source == 1).then_some((0, 10)),
            "from host-0006 to host-0001 are delayed",
        ),
        (zones, |source, _| Some(there(source < 4)), "Only packets from zone 0 (4 nodes) to"),
        (zones, |source, _| Some(there(source >= 4)), "to zone 0 (4 nodes) are delayed, by 10 ms"),
    ];
    for (pairs, known, sentence) in named {
        let summary = slow_summary(pairs, known);
        assert!(summary.contains(sentence), "{sentence}: {summary}");
    }
    let unnamed: [(_, Known, _); 5] = [
        (node, |_, _| None, "no pair knows the direction"),
        (node, |_, _| Some((5, 5)), "both ways take longer"),
        (path, |_, _| Some((10, 0)), "the two sources contradict each other"),
        (zones, |source, _| (source == 0).then_some((10, 0)), "few pairs know the direction"),
        (zones, |source, _| Some(there(source < 3)), "one source contradicts the others"),
    ];
    for (pairs, known, case) in unnamed {
        let summary = slow_summary(pairs, known);
        assert!(!summary.contains("delayed"), "{case}: {summary}");
    }
}

#[test]
fn a_group_that_is_slow_now_and_then_is_one_incident() {
    let (mut lab, mut insight) = (Lab::new(12, 3), Insight::new());
    lab.published_every = 5;
    watch(&mut lab, &mut insight, 60);
    let mut report = None;
    for _ in 0..6 {
        lab.slow.extend(
            (0..8).flat_map(|one| (8..12).flat_map(move |other| [(one, other), (other, one)])),
        );
        watch(&mut lab, &mut insight, 20);
        lab.slow.clear();
        report = Some(watch(&mut lab, &mut insight, 30));
    }
    let report = report.unwrap();
    let is_of_zone =
        |event: &IncidentEvent| event.incident.culprit.to_string() == "zone=2 <-> rest";
    assert!(report.events.iter().all(is_of_zone), "{:#?}", report.events);
    // It may close after the first episode, but then it is known to come back.
    assert!(report.open.len() == 1 && report.events.len() <= 3, "{:#?}", report.events);
}

#[test]
fn an_outage_that_ended_while_this_bot_was_paused_is_no_present_loss() {
    let (mut lab, mut insight) = (Lab::new(6, 0), Insight::new());
    (lab.published_every, lab.counted) = (20, Some(Vec::new()));
    watch(&mut lab, &mut insight, 40);
    let failed = |second| [(1, 2, second * 1000), (2, 1, second * 1000)];
    lab.counted = Some((lab.seconds..lab.seconds + 40).flat_map(failed).collect());
    (0..40).for_each(|_| drop(lab.second()));
    let report = watch(&mut lab, &mut insight, 40);
    assert!(report.events.is_empty(), "{:?}", report.events);
}

/// Two far zones with so many pairs that a bot can store only half a minute of slow attempts.
fn far_zones() -> (Lab, Insight) {
    let (mut lab, mut insight) = (Lab::new(100, 2), Insight::new());
    lab.published_every = 5;
    lab.baseline = Duration::from_millis(30);
    watch(&mut lab, &mut insight, 20);
    (lab, insight)
}

fn slow_down_zones(lab: &mut Lab, insight: &mut Insight, seconds: usize) -> Assessment {
    for (one, other) in (0..50).flat_map(|one| (50..100).map(move |other| (one, other))) {
        lab.slow.extend([(one, other), (other, one)]);
    }
    let report = watch(lab, insight, seconds);
    lab.slow.clear();
    report
}

#[test]
fn a_fault_lasts_even_if_a_bot_has_room_only_for_its_latest_attempts() {
    let (mut lab, mut insight) = far_zones();
    let began = lab.now().wall;
    let report = slow_down_zones(&mut lab, &mut insight, 130);
    assert_eq!(kinds(&report), [Kind::GroupSlow], "{}", report.verdict);
    assert!(report.open[0].since.since(began) < Duration::from_secs(10));
    let report = watch(&mut lab, &mut insight, 60);
    assert!(report.open.is_empty(), "{}", report.verdict);
}

#[test]
fn the_pause_between_two_such_faults_is_no_impact_and_a_third_makes_a_series() {
    let (mut lab, mut insight) = far_zones();
    for _ in 0..2 {
        slow_down_zones(&mut lab, &mut insight, 35);
        let report = watch(&mut lab, &mut insight, 55);
        assert!(report.events.is_empty(), "{:?}", report.events);
    }
    let report = slow_down_zones(&mut lab, &mut insight, 45);
    assert_eq!(kinds(&report), [Kind::GroupSlow], "{}", report.verdict);
}
