//! Tests cuts in which some pairs work, or are repaired before the others.

use std::ops::Range;

use canary_alerts::{AlertFilter, AlertScheduler, MessageKind};
use canary_core::{Failure, stable_hash};
use canary_insight::Insight;

use crate::support::{Lab, watch};

/// Cuts these hosts from these others, in these seconds.
type Cut = (Range<usize>, Range<usize>, Range<u64>);

/// The messages about partitions of twelve hosts in ten minutes. One bot dies in this second.
fn messages(cuts: &[Cut], death: Option<u64>) -> Vec<MessageKind> {
    let (mut lab, mut insight) = (Lab::new(12, 3), Insight::new());
    let (mut scheduler, mut sent) =
        (AlertScheduler::new(1, AlertFilter::AT_ONCE, false), Vec::new());
    watch(&mut lab, &mut insight, 20);
    for second in 0..600 {
        lab.failing.clear();
        for (one, other, _) in cuts.iter().filter(|(.., time)| time.contains(&second)) {
            for (a, b) in one.clone().flat_map(|a| other.clone().map(move |b| (a, b))) {
                lab.failing.extend([(a, b, Failure::Timeout), (b, a, Failure::Timeout)]);
            }
        }
        if death.is_some_and(|at| second >= at) {
            lab.lose(11, Failure::Refused);
        }
        let snapshot = lab.second();
        for message in scheduler.due(&snapshot, &insight.assess(&snapshot)) {
            scheduler.sent(&message, snapshot.now.time);
            sent.extend((message.incident.kind_name() == "partition").then_some(message.kind));
        }
    }
    sent
}

const ALERT: [MessageKind; 2] = [MessageKind::Opened, MessageKind::Ended];

#[test]
fn a_later_fault_does_not_keep_the_alert_of_a_repaired_cut() {
    assert_eq!(messages(&[(0..8, 8..12, 0..80), (0..8, 8..10, 0..180)], Some(150)), ALERT);
}

#[test]
fn a_broken_path_does_not_keep_the_alert_of_a_repaired_cut() {
    let cuts = [(1..2, 9..10, 0..600), (0..8, 8..12, 0..80), (0..8, 8..12, 300..380)];
    assert_eq!(messages(&cuts, None), ALERT.repeat(2));
}

#[test]
fn an_earlier_cut_is_no_remainder_of_a_wider_one() {
    let sent = messages(&[(0..4, 8..10, 0..600), (0..8, 8..12, 200..280)], None);
    assert_eq!(sent, [MessageKind::Opened, MessageKind::Opened, MessageKind::Ended]);
}

#[test]
fn a_cut_without_labels_is_one_incident_although_some_of_its_pairs_work() {
    for nodes in 12..24 {
        let (mut lab, mut insight) = (Lab::new(nodes, 0), Insight::new());
        watch(&mut lab, &mut insight, 20);
        let pairs = (1..5).flat_map(|a| (5..nodes).chain([0]).flat_map(move |b| [(a, b), (b, a)]));
        for (a, b) in pairs {
            let hash = stable_hash([a, b, nodes].into_iter().map(|number| number as u8));
            lab.failing.extend(((hash >> 20) % 12 > 0).then_some((a, b, Failure::Timeout)));
        }
        let report = watch(&mut lab, &mut insight, 70);
        assert_eq!(report.open.len(), 1, "{nodes}: {}", report.verdict);
    }
}
