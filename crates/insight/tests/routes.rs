//! Incidents name the router behind which packets end, if several traces agree.

use std::time::Duration;

use crate::support::{Lab, watch};
use canary_core::{Failure, Flow, Hop, PortShare, Trace, TraceEnd};
use canary_insight::{IncidentState, Insight};

/// A trace from a source port. The routers are the last parts of their addresses, and 0 for one that
/// does not answer.
fn trace(source_port: u16, routers: &[u8], end: TraceEnd) -> Trace {
    let hop = |last: &u8| Hop { address: [10, 4, 0, *last].into(), rtt: Duration::from_millis(1) };
    let hops = routers.iter().map(|last| (*last != 0).then(|| hop(last))).collect();
    let flow = Flow { source_port, target: "10.9.9.9:8081".parse().unwrap() };
    Trace { flow, is_of_failure: true, others_work: false, hops, end }
}

fn ends(routers: &[u8]) -> Trace {
    trace(1, routers, TraceEnd::Silent)
}

fn rejected(by: u8) -> Trace {
    trace(1, &[1], TraceEnd::Rejected([10, 4, 0, by].into()))
}

fn no_way(from: u8) -> Trace {
    trace(1, &[], TraceEnd::Unreachable([10, 4, 0, from].into()))
}

fn crossing() -> impl Iterator<Item = (usize, usize)> {
    (0..4).flat_map(|one| (4..8).map(move |other| (one, other)))
}

/// The incident of a fault between two zones. Each list of traces is that of one source.
fn incident(traces: Vec<Vec<Trace>>, fault: impl Fn(&mut Lab)) -> IncidentState {
    let (mut lab, mut insight) = (Lab::new(8, 2), Insight::new());
    watch(&mut lab, &mut insight, 5);
    fault(&mut lab);
    lab.traces.extend(traces.into_iter().enumerate().map(|(source, traces)| ((source, 4), traces)));
    let report = watch(&mut lab, &mut insight, 40);
    let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
    IncidentState::clone(incident)
}

fn place(incident: &IncidentState) -> Option<&str> {
    incident.text.evidence.iter().find_map(|line| line.strip_prefix("from zone 0, "))
}

#[test]
fn a_cut_names_a_router_only_if_several_traces_agree() {
    let each = |traces: &[Trace]| traces.iter().map(|trace| vec![trace.clone()]).collect();
    let thrice = |traces: &[Trace]| vec![traces.to_vec(); 3];
    let before = |routers: &[u8]| trace(1, routers, TraceEnd::Reached);
    #[rustfmt::skip]
    let table: [(_, Vec<Vec<Trace>>, _); 12] = [
        ("three agree", thrice(&[ends(&[1])]),
            Some("all 3 traced failing paths stop after 10.4.0.1")),
        ("two are too few", each(&[ends(&[1]), ends(&[1])]), None),
        ("they end on different routes", each(&[ends(&[1]), ends(&[1]), ends(&[2]), ends(&[2])]), None),
        ("the last router did not answer one", each(&[ends(&[1, 2]), ends(&[1, 2]), ends(&[1, 2]), ends(&[1])]),
            Some("3 of 4 traced failing paths stop after 10.4.0.2")),
        ("the last router answered only one", each(&[ends(&[1]), ends(&[1]), ends(&[1]), ends(&[1, 2])]), None),
        ("routers of the same route answered others", [thrice(&[ends(&[0, 0, 3])]), vec![vec![before(&[1, 2, 3, 4]), ends(&[1]), ends(&[0, 2])]]].concat(),
            Some("3 of 5 traced failing paths stop after 10.4.0.3")),
        ("a nearer router reports that there is no way", [thrice(&[ends(&[0, 0, 3])]), vec![[vec![before(&[1, 2, 3, 4])], vec![no_way(1); 4]].concat()]].concat(), None),
        ("the same ports arrived before", thrice(&[before(&[1, 2, 3]), ends(&[1])]),
            Some("all 3 traced failing paths stop after 10.4.0.1, \
                  and previously went on to 10.4.0.2")),
        ("the later routers never answer", thrice(&[before(&[1, 0, 0]), ends(&[1])]), None),
        ("the next router never answers", thrice(&[before(&[1, 0, 3]), ends(&[1])]),
            Some("all 3 traced failing paths stop after 10.4.0.1 \
                  or after the next router, which doesn't respond")),
        ("a firewall", thrice(&[rejected(2)]), Some("10.4.0.2 rejects all 3 traced failing paths")),
        ("a firewall with two addresses", each(&[rejected(2), rejected(2), rejected(6)]),
            Some("10.4.0.2 and 10.4.0.6 reject all 3 traced failing paths")),
    ];
    for (name, traces, expected) in table {
        let incident = incident(traces, |lab| {
            for (one, other) in crossing() {
                lab.failing
                    .extend([(one, other, Failure::Timeout), (other, one, Failure::Timeout)]);
            }
        });
        assert_eq!(place(&incident), expected, "{name}");
        assert_eq!(incident.text.summary.contains("10.4.0."), expected.is_some(), "{name}");
    }
}

#[test]
fn traces_without_an_answer_do_not_place_a_firewall_that_refuses() {
    let table = [
        (vec![ends(&[1])], None),
        (vec![ends(&[1]), rejected(2)], Some("10.4.0.2 rejects all 3 traced failing paths")),
    ];
    for (traces, expected) in table {
        let incident = incident(vec![traces; 3], |lab| {
            lab.failing.extend(crossing().map(|(one, other)| (one, other, Failure::Refused)));
        });
        assert_eq!(place(&incident), expected);
    }
}

/// A trace with ports that fail every time.
fn failing(port: u16, routers: &[u8]) -> Trace {
    Trace { others_work: true, ..trace(port, routers, TraceEnd::Silent) }
}

fn working(port: u16, link: u8) -> Trace {
    trace(port, &[1, link, 3], TraceEnd::Reached)
}

/// The incident of a broken link, of which each source has these traces. Port 1 of the first
/// source worked before, by link 9.
fn broken_link(traces: &[Trace]) -> IncidentState {
    let mut traces = vec![[&[failing(2, &[1])], traces].concat(); 4];
    traces[0].extend([working(1, 9), failing(1, &[1])]);
    incident(traces, |lab| {
        let share = PortShare { tried: 16, failed: 2 };
        lab.failing_ports.extend(crossing().map(|pair| (pair, share)));
    })
}

#[test]
fn ports_that_fail_every_time_are_a_broken_link_although_no_probe_happens_to_fail() {
    // The answer to port 3 is lost on the way back.
    let incident = broken_link(&[failing(3, &[1, 5, 3]), working(4, 5)]);
    let (head, tail) = incident.text.summary.split_once(" since ").unwrap();
    let (from, to) = ("zone 0 (4 nodes)", "zone 1 (4 nodes)");
    assert_eq!(head, format!("2 of 16 test connections from {from} to {to} have been failing"));
    let advice = "Packets from zone 0 stop after 10.4.0.1. The same source ports fail every time, \
                  so one of several parallel links is broken (ECMP or LAG).";
    assert!(tail.ends_with(advice), "{tail}");
    let traced = "5 of 9 traced failing paths stop after 10.4.0.1";
    let expected =
        format!("{traced}, and the 4 working ones avoid 10.4.0.9, which used to be the next hop");
    assert_eq!(place(&incident), Some(&*expected));
}

#[test]
fn a_link_is_named_only_if_many_traces_get_further_and_none_takes_it() {
    let table = [
        ("few traces get further", vec![working(4, 5)]),
        ("failing traces take it", vec![failing(3, &[1, 9, 3]), working(4, 5)]),
    ];
    for (name, traces) in table {
        let incident = broken_link(&traces);
        let place = place(&incident).unwrap();
        assert!(
            place.ends_with("10.4.0.1, while working paths go on to 10.4.0.5"),
            "{name}: {place}"
        );
    }
}

#[test]
fn in_a_large_zone_the_traces_of_one_source_name_no_router() {
    for (sources, is_named) in [(1, false), (3, true)] {
        let (mut lab, mut insight) = (Lab::new(24, 2), Insight::new());
        watch(&mut lab, &mut insight, 5);
        for (one, other) in (0..12).flat_map(|one| (12..24).map(move |other| (one, other))) {
            lab.failing.extend([(one, other, Failure::Timeout), (other, one, Failure::Timeout)]);
        }
        lab.traces.extend((0..sources).map(|source| ((source, 12), vec![ends(&[1]); 3])));
        let report = watch(&mut lab, &mut insight, 20);
        assert_eq!(place(&report.open[0]).is_some(), is_named, "{sources}");
    }
}

#[test]
fn a_firewall_in_front_of_several_hosts_is_one_incident_and_dead_bots_are_one_each() {
    let refused = trace(1, &[1, 2], TraceEnd::Refused);
    for (trace, arrives_after, expected) in [
        (rejected(2), 1, &["partition"][..]),
        (rejected(2), 15, &["partition"]),
        (refused, 1, &["bot_down"; 3]),
    ] {
        let (mut lab, mut insight) = (Lab::new(10, 0), Insight::new());
        watch(&mut lab, &mut insight, 5);
        (7..10).for_each(|host| lab.lose(host, Failure::Refused));
        watch(&mut lab, &mut insight, arrives_after);
        lab.traces.extend((0..3).map(|source| ((source, 7), vec![trace.clone()])));
        let report = watch(&mut lab, &mut insight, 30);
        let kinds: Vec<_> = report.open.iter().map(|incident| incident.kind_name()).collect();
        assert_eq!(kinds, expected, "{}", report.verdict);
        assert!(report.closed.iter().all(|incident| incident.is_replaced), "{:?}", report.closed);
    }
}
