//! Tests failures with notes, and the reports about them.

use std::ops::Range;

use crate::support::{Lab, watch};
use canary_core::{Failure, FailureDetail};
use canary_insight::{Change, Cut, Insight, Kind};

/// Drops packets larger than 1,400 bytes from the hosts in `from` to those in `to`.
fn lose_large(lab: &mut Lab, from: Range<usize>, to: Range<usize>) {
    for (source, target) in from.flat_map(|one| to.clone().map(move |other| (one, other))) {
        if source != target {
            lab.failing.insert((source, target, Failure::Timeout));
            lab.notes.insert((source, target), FailureDetail::LargeLost(Some(1400)));
        }
    }
}

#[test]
fn large_packets_that_are_lost_are_one_incident_with_their_size() {
    type Break = fn(&mut Lab);
    let table: [(Break, Kind, &str); 5] = [
        (
            |lab| lose_large(lab, 1..2, 4..5),
            Kind::LargePacketsLost(Cut::Path),
            "Packets larger than 1,400 bytes from host-0001 to host-0004 have been dropped since",
        ),
        (
            |lab| {
                lose_large(lab, 1..2, 4..5);
                lose_large(lab, 4..5, 1..2);
            },
            Kind::LargePacketsLost(Cut::Path),
            "Packets larger than 1,400 bytes between host-0001 and host-0004 have been dropped \
             since",
        ),
        (
            |lab| lose_large(lab, 0..8, 5..6),
            Kind::LargePacketsLost(Cut::Inbound),
            "Packets larger than 1,400 bytes to host-0005 have been dropped since",
        ),
        (
            |lab| {
                lose_large(lab, 0..8, 5..6);
                lose_large(lab, 5..6, 0..8);
            },
            Kind::LargePacketsLost(Cut::Inbound),
            "Packets larger than 1,400 bytes to and from host-0005 have been dropped since",
        ),
        (
            |lab| {
                lose_large(lab, 0..4, 4..8);
                lose_large(lab, 4..8, 0..4);
            },
            Kind::LargePacketsLost(Cut::Partition),
            "Packets larger than 1,400 bytes between zone 0 (4 nodes) and",
        ),
    ];
    for (breaks, kind, sentence) in table {
        let (mut lab, mut insight) = (Lab::new(8, 2), Insight::new());
        watch(&mut lab, &mut insight, 5);
        breaks(&mut lab);
        let report = watch(&mut lab, &mut insight, 2);
        assert!(!report.verdict.contains("reach each other"), "{}", report.verdict);
        let report = watch(&mut lab, &mut insight, 40);
        let [incident] = &report.open[..] else { panic!("{sentence}: {:?}", report.open) };
        assert_eq!((incident.kind, incident.kind_name()), (kind, "large_packets_lost"));
        assert!(incident.text.summary.starts_with(sentence), "{}", incident.text.summary);
        assert!(
            incident.text.summary.contains(". Small packets get through"),
            "{}",
            incident.text.summary
        );
        assert!(report.events.iter().all(|event| event.change == Change::Opened));
        (lab.failing, lab.notes) = Default::default();
        let report = watch(&mut lab, &mut insight, 20);
        assert_eq!(report.verdict, "All 8 nodes can reach each other.");
    }
}

#[test]
fn a_host_or_proxy_that_answers_for_a_hanging_bot_is_named() {
    for (kind, note, named, words) in [
        (
            Failure::Timeout,
            None,
            Kind::NodeUnreachable,
            "The host may be down or cut off, or its bot may be hung",
        ),
        (
            Failure::Timeout,
            Some(FailureDetail::Accepted),
            Kind::NodeUnreachable,
            "The host accepts connections, but its bot is hung",
        ),
        (
            Failure::Protocol,
            Some(FailureDetail::Gateway),
            Kind::BotDown,
            "The proxy in front of it responds, but the bot behind it is down",
        ),
    ] {
        for nodes in [2, 6] {
            let (mut lab, mut insight) = (Lab::new(nodes, 0), Insight::new());
            watch(&mut lab, &mut insight, 5);
            let lost = nodes / 2;
            lab.lose(lost, kind);
            let from_all = |note| (0..nodes).map(move |from| ((from, lost), note));
            lab.notes.extend(note.into_iter().flat_map(from_all));
            let report = watch(&mut lab, &mut insight, 12);
            let [incident] = &report.open[..] else { panic!("{nodes}: {:?}", report.open) };
            assert_eq!(incident.kind, named);
            assert!(
                incident.text.summary.ends_with(&format!("{words}.")),
                "{}",
                incident.text.summary
            );
        }
    }
}

#[test]
fn a_node_is_no_longer_blamed_once_only_one_path_to_it_fails() {
    for (nodes, is_large) in [3, 4, 8].into_iter().flat_map(|nodes| [(nodes, true), (nodes, false)])
    {
        let (mut lab, mut insight) = (Lab::new(nodes, 0), Insight::new());
        watch(&mut lab, &mut insight, 5);
        lose_large(&mut lab, 0..nodes, 2..3);
        if !is_large {
            lab.notes.clear();
        }
        let report = watch(&mut lab, &mut insight, 40);
        assert_eq!(report.open.len(), 1, "{}", report.verdict);
        lab.failing.retain(|(source, ..)| *source == 1);
        lab.notes.retain(|(source, _), _| *source == 1);
        let report = watch(&mut lab, &mut insight, 60);
        let [incident] = &report.open[..] else { panic!("{nodes} {is_large}: {:?}", report.open) };
        let kind = if is_large { Kind::LargePacketsLost(Cut::Path) } else { Kind::PathFailing };
        assert_eq!(incident.kind, kind, "{nodes} {is_large}: {}", report.verdict);
    }
}

#[test]
fn a_path_that_accepts_connections_is_not_blamed_before_large_packets_are_tried() {
    let (mut lab, mut insight) = (Lab::new(8, 0), Insight::new());
    lab.measured_every = 3;
    watch(&mut lab, &mut insight, 5);
    lab.failing.insert((1, 4, Failure::Timeout));
    lab.notes.insert((1, 4), FailureDetail::Accepted);
    watch(&mut lab, &mut insight, 15);
    lose_large(&mut lab, 1..2, 4..5);
    let report = watch(&mut lab, &mut insight, 30);
    let [event] = &report.events[..] else { panic!("{:#?}", report.events) };
    assert_eq!(event.incident.kind, Kind::LargePacketsLost(Cut::Path));
}

#[test]
fn a_cut_that_turns_out_to_be_narrower_is_replaced() {
    let (mut lab, mut insight) = (Lab::new(12, 3), Insight::new());
    watch(&mut lab, &mut insight, 5);
    lose_large(&mut lab, 0..4, 4..12);
    lose_large(&mut lab, 4..12, 0..4);
    assert_eq!(watch(&mut lab, &mut insight, 30).open[0].culprit.to_string(), "zone=0 <-> rest");
    let stays = |source: usize, target: usize| !(4..8).contains(&source.max(target));
    lab.failing.retain(|(source, target, _)| stays(*source, *target));
    lab.notes.retain(|(source, target), _| stays(*source, *target));
    let report = watch(&mut lab, &mut insight, 60);
    let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
    assert_eq!(incident.culprit.to_string(), "zone=0 <-> zone=2");
}

#[test]
fn a_cut_is_not_named_before_the_pairs_that_could_contradict_it_are_measured() {
    for lead in 0..10 {
        let (mut lab, mut insight) = (Lab::new(12, 3), Insight::new());
        lab.measured_every = 3;
        watch(&mut lab, &mut insight, 20);
        // The first loss makes all bots try large packets.
        lose_large(&mut lab, 1..2, 9..10);
        watch(&mut lab, &mut insight, lead);
        lose_large(&mut lab, 0..4, 8..12);
        lose_large(&mut lab, 8..12, 0..4);
        let report = watch(&mut lab, &mut insight, 20);
        let [event] = &report.events[..] else { panic!("{lead}: {:#?}", report.events) };
        assert_eq!(event.incident.culprit.to_string(), "zone=0 <-> zone=2");
    }
}
