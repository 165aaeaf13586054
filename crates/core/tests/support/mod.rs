//! Runs one core with simulated inputs.

#![allow(
    dead_code,
    unreachable_pub,
    clippy::unwrap_used,
    reason = "each test file uses a part of it"
)]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Answer, BurstId, CallError, CallId, Config, Core, Entry, Exchange, Failure, Flow, Heard,
    Incarnation, Instance, Labels, Line, Now, Output, OutsideGossip, PortResult, ProbeId,
    ProbeReport, Record, Request, RequestId, Response, Status, Target, Time, Timing, Trace,
    TraceId, Wall,
};

pub fn at(millis: u64) -> Now {
    Now {
        time: Time::from_micros((1 << 50) + millis * 1000),
        wall: Wall::from_unix_millis(1_700_000_000_000 + millis),
    }
}

pub fn record(name: &str) -> Arc<Record> {
    Arc::new(Record {
        mesh: canary_core::MeshName::default(),
        name: name.parse().unwrap(),
        target: Target::new(name, 8081).unwrap(),
        labels: Labels::default(),
        incarnation: Incarnation(1),
        instance: Instance(name.bytes().fold(7, |sum, byte| sum * 31 + u64::from(byte))),
    })
}

pub fn core(config: Config) -> Core {
    Core::new(
        config,
        "me".parse().unwrap(),
        Target::new("me", 8081).unwrap(),
        Labels::default(),
        1,
        at(0),
    )
}

/// A core for which nodes whose names start with `old` take no part in gossip.
pub fn core_with_old(probe_rate_max: f64) -> Core {
    core(Config::default()).with_outside_gossip(OutsideGossip {
        contains: |record| record.name.as_str().starts_with("old"),
        probe_rate_max,
        results_valid_for: |nodes| Duration::from_secs(60 * nodes as u64),
    })
}

/// Lets `joiner` join the core, which can reach it.
pub fn admit(core: &mut Core, joiner: &Arc<Record>, now: Now) {
    core.handle_request(RequestId(1), Request::Join(Arc::clone(joiner)), now);
    let calls: Vec<_> = orders(core).collect();
    for output in calls {
        if let Output::Call { id, request: Request::Identify, .. } = output {
            core.handle_response(id, Ok(Response::Identify(Arc::clone(joiner))), now);
        }
    }
}

/// The result of a probe that is answered immediately.
pub fn answer_of(peer: &Record) -> ProbeReport {
    let (name, incarnation, instance) = (peer.name.clone(), peer.incarnation, peer.instance);
    let millisecond = Duration::from_millis(1);
    let (resolve, connect, first_request) = (Duration::ZERO, millisecond, millisecond);
    let timing = Timing { resolve, connect, first_request, ..Timing::default() };
    ProbeReport::Answered { timing, name, incarnation, instance }
}

/// Passes an exchange from `peer` to the core, and returns the answer of the core.
pub fn answer(core: &mut Core, peer: &Record, exchange: Exchange, now: Now) -> Exchange {
    drain(core);
    say(core, peer, exchange, now);
    let answers = orders(core).filter_map(|output| match output {
        Output::Reply { response: Response::Exchange(answer), .. } => Some(*answer),
        _ => None,
    });
    answers.last().unwrap()
}

/// Gossip with the record of a node that is alive.
pub fn introduction(node: &Arc<Record>) -> Exchange {
    let (record, age) = (Arc::clone(node), Duration::ZERO);
    let heard = Heard { record, changed: 0, heartbeat: 1, age, left: false };
    Exchange { records: vec![heard], ..Exchange::default() }
}

/// The digest entry of a node with this heartbeat, and no row.
pub fn entry(of: &Record, heartbeat: u64) -> Entry {
    Entry { instance: of.instance, line: Line { heartbeat, ..Line::default() } }
}

/// Passes an exchange from `peer` to the core. The outputs of the core stay in its queue.
pub fn say(core: &mut Core, peer: &Record, exchange: Exchange, now: Now) {
    core.handle_request(
        RequestId(2),
        Request::Exchange(Box::new(Exchange { from: Some(peer.instance), ..exchange })),
        now,
    );
}

/// Passes an exchange from `peer` to the core, and discards the outputs of the core.
pub fn tell(core: &mut Core, peer: &Record, exchange: Exchange, now: Now) {
    say(core, peer, exchange, now);
    drain(core);
}

pub fn status(core: &Core, node: &Record, now: Now) -> Status {
    core.snapshot(now).members.iter().find(|member| member.record.name == node.name).unwrap().status
}

/// Takes the pending outputs of the core.
pub fn orders(core: &mut Core) -> impl Iterator<Item = Output> + '_ {
    std::iter::from_fn(|| core.poll_output())
}

pub fn drain(core: &mut Core) {
    orders(core).for_each(drop);
}

/// The answer of a node without new data.
pub fn nothing_new(exchange: &Exchange) -> Response {
    Response::Exchange(Box::new(Exchange {
        from: exchange.to,
        to: exchange.from,
        ..Exchange::default()
    }))
}

/// The result of a probe or a call that a core requested.
#[derive(Clone, Debug)]
pub enum Mock {
    /// There is never an answer.
    Nothing,
    /// The probe ends with this report.
    Probe(ProbeReport),
    /// The call ends with this result.
    Call(Result<Response, CallError>),
    /// The probe times out on a connection with these ports.
    Timeout(Flow),
    /// A router rejects the connection of the probe, which has these ports.
    Unreachable(Flow),
    /// The trace ends with this result.
    Trace(Trace),
    /// The burst ends with these results.
    Burst(Vec<PortResult>),
    /// The result follows after this many milliseconds.
    After(u64, Box<Self>),
}

impl Mock {
    pub fn after(self, millis: u64) -> Self {
        Self::After(millis, Box::new(self))
    }
}

/// The result in a healthy mesh. All nodes answer probes, have no new data, and report success for
/// indirect probes.
pub fn well(output: &Output) -> Mock {
    match output {
        Output::Probe { peer, .. } => Mock::Probe(answer_of(peer)),
        Output::Call { request: Request::Exchange(exchange), .. } => {
            Mock::Call(Ok(nothing_new(exchange)))
        }
        Output::Call { request: Request::IndirectProbe(_), .. } => {
            Mock::Call(Ok(Response::IndirectProbe(Answer::Reached)))
        }
        _ => Mock::Nothing,
    }
}

/// The result of a probe or a call that fails in this way.
pub fn fails(output: &Output, failure: Failure) -> Mock {
    match output {
        Output::Probe { .. } => Mock::Probe(ProbeReport::Failed(failure)),
        Output::Call { .. } => Mock::Call(Err(CallError { failure, detail: String::new() })),
        _ => Mock::Nothing,
    }
}

/// Returns the node that a probe or a call is for.
pub fn peer_of(output: &Output) -> Option<&Arc<Record>> {
    match output {
        Output::Probe { peer, .. } => Some(peer),
        Output::Call { peer, .. } => peer.as_ref(),
        _ => None,
    }
}

/// Drives a core as the real driver does. `mock` returns the result of each request of the core.
pub struct World<F> {
    mock: F,
    /// The pending results, ordered by their time.
    open: BTreeMap<(u64, usize), (Order, Mock)>,
    orders: usize,
}

#[derive(Clone, Copy)]
enum Order {
    Probe(ProbeId),
    Call(CallId),
    Trace(TraceId),
    Burst(BurstId),
}

impl<F: FnMut(&Output, u64) -> Mock> World<F> {
    pub fn new(mock: F) -> Self {
        Self { mock, open: BTreeMap::new(), orders: 0 }
    }

    /// Returns the number of running probes.
    pub fn probes_open(&self) -> usize {
        self.open.values().filter(|(order, _)| matches!(order, Order::Probe(_))).count()
    }

    /// Advances the time to `now` in milliseconds, and passes all due results to the core.
    pub fn step(&mut self, core: &mut Core, now: u64) {
        while let Some(((due, number), (order, mock))) = self.open.pop_first() {
            if due > now {
                self.open.insert((due, number), (order, mock));
                break;
            }
            self.carry_out(core, order, mock, now);
        }
        core.handle_timeout(at(now));
        while let Some(output) = core.poll_output() {
            let order = match &output {
                Output::Probe { id, .. } => Order::Probe(*id),
                Output::Call { id, .. } => Order::Call(*id),
                Output::Trace { id, .. } => Order::Trace(*id),
                Output::Burst { id, .. } => Order::Burst(*id),
                _ => continue,
            };
            let mock = (self.mock)(&output, now);
            self.carry_out(core, order, mock, now);
        }
    }

    fn carry_out(&mut self, core: &mut Core, order: Order, mock: Mock, now: u64) {
        match (order, mock) {
            (Order::Probe(id), Mock::Probe(report)) => core.handle_probe(id, report, at(now)),
            (Order::Probe(id), Mock::Timeout(flow)) => {
                core.handle_failed_connection(id, flow);
                core.handle_probe(id, ProbeReport::Failed(Failure::Timeout), at(now));
            }
            (Order::Probe(id), Mock::Unreachable(flow)) => {
                core.handle_failed_connection(id, flow);
                core.handle_probe(id, ProbeReport::Failed(Failure::Unreachable), at(now));
            }
            (Order::Trace(id), Mock::Trace(trace)) => core.handle_trace(id, Ok(trace), at(now)),
            (Order::Burst(id), Mock::Burst(results)) => core.handle_burst(id, &results, at(now)),
            (Order::Call(id), Mock::Call(result)) => core.handle_response(id, result, at(now)),
            (order, Mock::After(millis, mock)) => {
                self.orders += 1;
                self.open.insert((now + millis, self.orders), (order, *mock));
            }
            (_, Mock::Nothing) => {}
            (_, mock) => panic!("{mock:?} is no end of such an order"),
        }
    }
}

/// Advances the time from `from` to `to` in milliseconds, in steps of 20 ms.
pub fn play(core: &mut Core, from: u64, to: u64, mock: impl FnMut(&Output, u64) -> Mock) {
    let mut world = World::new(mock);
    (from..to).step_by(20).for_each(|now| world.step(core, now));
}
