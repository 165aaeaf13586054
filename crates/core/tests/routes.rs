//! Which routes a bot traces, and who gets the traces.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Answer, CallId, Config, Core, Exchange, Failure, Flow, Hop, Instance, Labels, NoTrace,
    NodeName, Output, Record, Request, RequestId, Response, Roster, Route, Status, Trace, TraceEnd,
};

use crate::support::{
    Mock, World, admit, answer_timed, at, core, deliver, deliver_row, drain, edited, entry,
    introduction, orders, reached, record, run, status, well,
};

const PORT: u16 = 41234;

fn flow() -> Flow {
    Flow { source_port: PORT, target: "10.0.0.1:8081".parse().unwrap() }
}

fn trace(end: TraceEnd) -> Trace {
    let hop = Hop { address: "10.4.0.1".parse().unwrap(), rtt: Duration::from_millis(1) };
    Trace { flow: flow(), is_of_failure: true, others_work: false, hops: vec![Some(hop)], end }
}

/// A bot that traces routes, with these members.
fn tracer(nodes: &[Arc<Record>]) -> Core {
    let mut core = core(Config::default()).with_routes();
    nodes.iter().for_each(|node| admit(&mut core, node, at(0)));
    core
}

fn named(count: usize) -> Vec<Arc<Record>> {
    (0..count).map(|number| record(&format!("node-{number}"))).collect()
}

/// Runs a mesh in which the nodes that `fails` accepts do not answer probes. Returns when each node
/// was traced, and with which ports.
fn traces(
    core: &mut Core,
    (from, to): (u64, u64),
    fails: impl Fn(&Record, u64) -> bool,
) -> Vec<(u64, String, Option<Flow>)> {
    let mut traced = Vec::new();
    run(core, from, to, |output, now| match output {
        Output::Trace { peer, flow, .. } => {
            traced.push((now, peer.name.to_string(), *flow));
            let end = if fails(peer, now) { TraceEnd::Silent } else { TraceEnd::Reached };
            Mock::Trace(trace(end)).after(100)
        }
        Output::Probe { peer, .. } if fails(peer, now) => Mock::Timeout(flow()),
        output => well(output),
    });
    traced
}

#[test]
fn a_pair_that_fails_for_a_moment_is_traced_with_the_ports_that_failed() {
    let nodes = named(3);
    let mut core = tracer(&nodes);
    // The first traces are for comparison.
    traces(&mut core, (0, 40_000), |_, _| false);
    let traced = traces(&mut core, (40_000, 100_000), |node, _| node.name.as_str() == "node-1");
    let [(when, node, Some(used))] = &traced[..] else { panic!("{traced:?}") };
    assert_eq!((node.as_str(), *used), ("node-1", flow()));
    assert!((41_000..46_000).contains(when), "{when}");
    // A single lost probe is no reason for a trace.
    let mut core = tracer(&nodes);
    traces(&mut core, (0, 40_000), |_, _| false);
    let mut lost = BTreeSet::new();
    run(&mut core, 40_000, 60_000, |output, _| match output {
        Output::Probe { peer, .. } if lost.insert(peer.name.clone()) => Mock::Timeout(flow()),
        Output::Trace { .. } => panic!("{output:?}"),
        output => well(output),
    });
}

#[test]
fn a_bot_starts_at_most_one_trace_a_second_and_few_for_one_fault() {
    let nodes = named(40);
    let mut core = tracer(&nodes);
    traces(&mut core, (0, 40_000), |_, _| false);
    let mut traced = Vec::new();
    // Probes fail, while gossip shows that all nodes are alive.
    run(&mut core, 40_000, 160_000, |output, now| match output {
        Output::Trace { .. } => {
            traced.push(now);
            Mock::Trace(trace(TraceEnd::Silent)).after(100)
        }
        Output::Probe { .. } => Mock::Timeout(flow()),
        Output::Call { request: Request::Exchange(exchange), .. } => {
            let entries = nodes.iter().map(|node| entry(node, now)).collect();
            let (from, to) = (exchange.to, exchange.from);
            let answer = Exchange { from, to, entries, ..Exchange::default() };
            Mock::Call(Ok(Response::Exchange(Box::new(answer))))
        }
        output => well(output),
    });
    assert!(nodes.iter().all(|node| status(&core, node, at(160_000)) != Status::Dead));
    assert!((10..=16).contains(&traced.len()), "{traced:?}");
    assert!(traced.windows(2).all(|two| two[1] - two[0] >= 1000), "{traced:?}");
}

#[test]
fn while_all_is_well_one_node_of_each_zone_is_traced_every_hour() {
    let in_zone = |(number, node): (usize, Arc<Record>)| {
        let zone = ["a", "b"][number % 2].to_owned();
        let labels = Labels::new([("zone".to_owned(), zone)]).unwrap();
        Arc::new(edited(&node, |new| new.labels = labels))
    };
    let nodes: Vec<_> = named(10).into_iter().enumerate().map(in_zone).collect();
    let mut core = tracer(&nodes);
    let traced = traces(&mut core, (0, 60_000), |_, _| false);
    let zone = |(_, name, _): &(u64, String, Option<Flow>)| {
        let node = nodes.iter().find(|node| node.name.as_str() == name).unwrap();
        node.labels.value("zone").unwrap().to_owned()
    };
    let zones: Vec<_> = traced.iter().map(zone).collect();
    assert_eq!(zones.len(), 2, "{traced:?}");
    assert_ne!(zones[0], zones[1]);
    assert!(traces(&mut core, (60_000, 120_000), |_, _| false).is_empty());
}

fn answers(core: &mut Core) -> Vec<Result<Box<Route>, NoTrace>> {
    let route = |output| match output {
        Output::Reply { response: Response::Route(route), .. } => Some(route),
        _ => None,
    };
    orders(core).filter_map(route).collect()
}

#[test]
fn a_person_gets_a_new_trace_or_the_reason_why_there_is_none() {
    let nodes = named(2);
    let me = "me".parse().unwrap();
    let ask = |core: &mut Core, target: &str| {
        drain(core);
        core.find_route(RequestId(9), &me, target.parse().unwrap(), at(1000));
    };
    let mut off = core(Config::default());
    admit(&mut off, &nodes[0], at(0));
    ask(&mut off, "node-0");
    assert_eq!(answers(&mut off), [Err(NoTrace::Off)]);

    let mut core = tracer(&nodes);
    run(&mut core, 0, 1000, |output, _| well(output));
    ask(&mut core, "node-7");
    assert_eq!(answers(&mut core), [Err(NoTrace::UnknownTarget)]);
    ask(&mut core, "node-0");
    assert_eq!(answers(&mut core), []);
    core.handle_timeout(at(1000));
    assert_eq!(core.snapshot(at(1000)).stalled, Duration::ZERO);
    let id = orders(&mut core).find_map(|output| match output {
        Output::Trace { id, .. } => Some(id),
        _ => None,
    });
    core.handle_trace(id.unwrap(), Ok(trace(TraceEnd::Reached)), at(1100));
    let [Ok(route)] = &answers(&mut core)[..] else { panic!("no route") };
    assert_eq!((&route.now.trace, &route.before), (&trace(TraceEnd::Reached), &None));
    // The next request gets the same trace.
    core.find_route(RequestId(9), &me, "node-0".parse().unwrap(), at(2000));
    assert_eq!(answers(&mut core).len(), 1);
}

#[test]
fn a_request_for_the_route_of_another_node_is_passed_on_to_it() {
    let nodes = named(2);
    let mut core = tracer(&nodes);
    drain(&mut core);
    let (source, target) = (nodes[0].instance, nodes[1].name.clone());
    let request = Request::Route { source, target: target.clone() };
    core.handle_request(RequestId(9), request, at(1000));
    let (id, peer) = asked(&mut core).unwrap();
    assert_eq!(peer, nodes[0].name);
    core.handle_response(id, Ok(Response::Route(Err(NoTrace::Busy))), at(1100));
    assert_eq!(answers(&mut core), [Err(NoTrace::Busy)]);
}

#[test]
fn the_trace_of_a_failing_pair_is_published() {
    let nodes = named(4);
    let mut core = tracer(&nodes);
    let mut world = World::new(|output: &Output, now| match output {
        Output::Trace { .. } => Mock::Trace(trace(TraceEnd::Silent)),
        Output::Probe { peer, .. } if now > 20_000 && peer.name.as_str() == "node-1" => {
            Mock::Timeout(flow())
        }
        output => well(output),
    });
    (0..60_000).step_by(20).for_each(|now| world.step(&mut core, now));
    let snapshot = core.snapshot(at(60_000));
    let routes = snapshot.own_row.unwrap().routes(at(60_000).time);
    let [published] = &routes[..] else { panic!("{routes:?}") };
    assert_eq!((published.target.as_str(), &published.trace), ("node-1", &trace(TraceEnd::Silent)));
    assert!(published.age < Duration::from_secs(45), "{published:?}");
}

/// Counts the traces of a pair whose probes end with `failure` for two minutes. `result` gets the
/// number of each trace, from 1.
fn count_traces(failure: &Mock, result: impl Fn(usize) -> Mock) -> usize {
    let mut core = tracer(&named(3));
    traces(&mut core, (0, 40_000), |_, _| false);
    let mut traced = 0;
    run(&mut core, 40_000, 160_000, |output, _| match output {
        Output::Trace { .. } => {
            traced += 1;
            result(traced)
        }
        Output::Probe { peer, .. } if peer.name.as_str() == "node-1" => failure.clone(),
        output => well(output),
    });
    traced
}

#[test]
fn a_pair_that_times_out_is_traced_once_whatever_the_trace_shows() {
    // A proxy that accepts each connection, routers that are silent, and a trace without a result.
    let ends = [TraceEnd::Reached, TraceEnd::Silent].map(|end| Mock::Trace(trace(end)));
    for result in ends.into_iter().chain([Mock::Nothing]) {
        assert_eq!(count_traces(&Mock::Timeout(flow()), |_| result.clone()), 1, "{result:?}");
    }
}

#[test]
fn a_rejected_pair_is_traced_again_a_few_times_until_the_router_answers() {
    let router = "10.4.0.2".parse().unwrap();
    for answer in [TraceEnd::Rejected(router), TraceEnd::Unreachable(router)] {
        for (unanswered, expected) in [(0, 1), (3, 4), (usize::MAX, 6)] {
            let end = |number| if number > unanswered { answer } else { TraceEnd::Silent };
            let result = |number| Mock::Trace(trace(end(number)));
            assert_eq!(count_traces(&Mock::Unreachable(flow()), result), expected, "{answer:?}");
        }
    }
}

#[test]
fn dead_nodes_are_traced_once_and_do_not_displace_the_trace_of_a_new_fault() {
    let nodes = named(24);
    let mut core = tracer(&nodes);
    traces(&mut core, (0, 40_000), |_, _| false);
    let (dead, newly) = (&nodes[..20], &nodes[22]);
    let is_dead = |node: Instance| dead.iter().any(|dead| dead.instance == node);
    let mut traced = Vec::new();
    let mut world = World::new(|output: &Output, now| match output {
        Output::Trace { peer, .. } => {
            traced.push((now, peer.name.to_string()));
            Mock::Trace(trace(TraceEnd::Silent))
        }
        Output::Probe { peer, .. } if is_dead(peer.instance) => Mock::Timeout(flow()),
        Output::Probe { peer, .. } if now > 700_000 && peer.name == newly.name => {
            Mock::Timeout(flow())
        }
        Output::Call { request: Request::IndirectProbe(about), .. } if is_dead(*about) => {
            Mock::Call(Ok(Response::IndirectProbe(Answer::Failed(Failure::Timeout))))
        }
        output => well(output),
    });
    (40_000..720_000).step_by(20).for_each(|now| world.step(&mut core, now));
    drop(world);
    assert!(dead.iter().all(|node| status(&core, node, at(720_000)) == Status::Dead));
    let of_dead: Vec<_> = traced.iter().filter(|(_, name)| *name != newly.name.as_str()).collect();
    let different: BTreeSet<_> = of_dead.iter().map(|(_, name)| name).collect();
    assert_eq!(of_dead.len(), different.len(), "{traced:?}");
    assert!(traced.iter().any(|(_, name)| *name == newly.name.as_str()), "{traced:?}");
    let row = core.snapshot(at(720_000)).own_row.unwrap();
    let published = row.routes(at(720_000).time);
    assert!(published.iter().any(|trace| trace.target == newly.name), "{published:?}");
}

/// Reports to the core that `peer` reaches `node`.
fn vouch(core: &mut Core, peer: &Record, node: &Arc<Record>) {
    deliver(core, peer, introduction(node), at(0));
    deliver_row(core, peer, &Roster::new([node.name.clone()]), &[reached()], at(1));
}

#[test]
fn a_node_that_only_others_reach_is_traced() {
    let (nodes, hidden) = (named(2), record("hidden"));
    let mut core = tracer(&nodes);
    vouch(&mut core, &nodes[0], &hidden);
    let traced = traces(&mut core, (0, 40_000), |node, _| node.name == hidden.name);
    let of_hidden = traced.iter().find(|(_, name, _)| name == "hidden");
    assert!(matches!(of_hidden, Some((.., Some(_)))), "{traced:?}");
}

/// The nodes that the core asks for a route.
fn asked(core: &mut Core) -> Option<(CallId, NodeName)> {
    orders(core).find_map(|output| match output {
        Output::Call { id, peer, request: Request::Route { .. }, .. } => {
            Some((id, peer.unwrap().name.clone()))
        }
        _ => None,
    })
}

#[test]
fn no_request_for_a_route_goes_to_an_address_where_no_node_answered() {
    let (nodes, invented) = (named(2), record("invented"));
    let mut core = tracer(&nodes);
    deliver(&mut core, &nodes[0], introduction(&invented), at(0));
    let (source, target) = (invented.instance, nodes[1].name.clone());
    for source in [source, Instance(77)] {
        core.handle_request(RequestId(9), Request::Route { source, target: target.clone() }, at(1));
        let outputs: Vec<_> = orders(&mut core).collect();
        let calls = |output: &Output| matches!(output, Output::Call { .. });
        assert!(!outputs.iter().any(calls), "{outputs:?}");
        let fails = |output: &Output| {
            matches!(
                output,
                Output::Reply { response: Response::Route(Err(NoTrace::Failed(_))), .. }
            )
        };
        assert!(outputs.iter().any(fails), "{outputs:?}");
    }
    core.find_route(RequestId(9), &invented.name, target, at(1));
    assert!(matches!(&answers(&mut core)[..], [Err(NoTrace::Failed(_))]));
}

#[test]
fn a_node_that_left_is_not_traced() {
    let nodes = named(2);
    let mut core = tracer(&nodes);
    run(&mut core, 0, 1000, |output, _| well(output));
    let mut exchange = introduction(&nodes[1]);
    (exchange.records[0].left, exchange.records[0].heartbeat) = (true, 1000);
    deliver(&mut core, &nodes[1], exchange, at(1000));
    assert_eq!(status(&core, &nodes[1], at(1000)), Status::Left);
    core.find_route(RequestId(9), &"me".parse().unwrap(), nodes[1].name.clone(), at(1000));
    assert!(matches!(&answers(&mut core)[..], [Err(NoTrace::Failed(_))]));
}

#[test]
fn a_node_of_an_earlier_release_in_between_does_not_hide_the_source() {
    let (nodes, hidden) = (named(3), record("hidden"));
    let mut core = tracer(&nodes);
    nodes[..2].iter().for_each(|node| vouch(&mut core, node, &hidden));
    core.find_route(RequestId(9), &hidden.name, nodes[2].name.clone(), at(10));
    let (first, one) = asked(&mut core).unwrap();
    core.handle_response(first, Ok(Response::Unknown), at(20));
    let (second, other) = asked(&mut core).unwrap();
    let both = BTreeSet::from([one, other]);
    assert_eq!(both, nodes[..2].iter().map(|node| node.name.clone()).collect());
    core.handle_response(second, Ok(Response::Unknown), at(30));
    assert!(matches!(&answers(&mut core)[..], [Err(NoTrace::Failed(_))]));
}

#[test]
fn a_slow_pair_leaves_time_for_routers_that_do_not_answer() {
    let mut core = tracer(&named(2));
    let mut last = Duration::ZERO;
    let slow = Duration::from_millis(700);
    run(&mut core, 0, 100_000, |output, now| match output {
        Output::Trace { patience, .. } => {
            last = *patience;
            Mock::Nothing
        }
        Output::Probe { .. } if now > 90_000 => Mock::Timeout(flow()),
        Output::Probe { peer, .. } => {
            Mock::Probe(answer_timed(peer, |timing| timing.connect = slow)).after(701)
        }
        output => well(output),
    });
    assert_eq!(last, Duration::from_millis(600));
}
