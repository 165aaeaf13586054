//! Runs one core with simulated inputs.

#![allow(unreachable_pub)]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Answer, BurstId, CallError, CallId, Cell, Config, Core, Entry, Exchange, Failure, Flow, Frame,
    Heard, Incarnation, Instance, Labels, LatencyCode, Line, Now, Output, OutsideGossip,
    PortResult, ProbeId, ProbeReport, Record, Refusal, Request, RequestId, Response, Roster,
    RowNews, State, Status, Suspicion, Target, Time, Timing, Trace, TraceId, Wall,
};

pub fn at(millis: u64) -> Now {
    Now {
        time: Time::from_micros((1 << 50) + millis * 1000),
        wall: Wall::from_unix_millis(1_700_000_000_000 + millis),
    }
}

pub fn record(name: &str) -> Arc<Record> {
    Arc::new(Record::new(
        canary_core::MeshName::default(),
        name.parse().unwrap(),
        Target::new(name, 8081).unwrap(),
        Labels::default(),
        Incarnation(1),
        Instance(name.bytes().fold(7, |sum, byte| sum * 31 + u64::from(byte))),
    ))
}

/// A copy of a record, with a change.
pub fn edited(record: &Record, edit: impl FnOnce(&mut Record)) -> Record {
    let mut new = record.clone();
    edit(&mut new);
    new
}

/// The core of the bot with this name.
pub fn core_of(name: &str, config: Config, seed: u64) -> Core {
    let target = Target::new(name, 8081).unwrap();
    Core::new(config, name.parse().unwrap(), target, Labels::default(), seed, at(0))
}

pub fn core(config: Config) -> Core {
    core_of("me", config, 1)
}

/// A core for which nodes whose names start with `old` take no part in gossip.
pub fn core_with_old(probe_rate_max: f64) -> Core {
    core(Config::default()).with_outside_gossip(OutsideGossip {
        contains: |record| record.name.as_str().starts_with("old"),
        probe_rate_max,
        results_valid_for: |nodes| Duration::from_secs(60 * nodes as u64),
    })
}

/// A core that admitted nodes with these names, and their records.
pub fn with_members<const N: usize>(names: [&str; N]) -> (Core, [Arc<Record>; N]) {
    let (mut core, members) = (core(Config::default()), names.map(record));
    members.iter().for_each(|member| admit(&mut core, member, at(0)));
    (core, members)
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
    answer_timed(peer, |_| {})
}

/// The result of a probe that is answered. `change` gets the timing of an immediate answer.
pub fn answer_timed(peer: &Record, change: impl FnOnce(&mut Timing)) -> ProbeReport {
    let (name, incarnation, instance) = (peer.name.clone(), peer.incarnation, peer.instance);
    let millisecond = Duration::from_millis(1);
    let mut timing = Timing::new(millisecond, millisecond);
    change(&mut timing);
    ProbeReport::Answered { timing, name, incarnation, instance }
}

/// Passes an exchange from `peer` to the core, and returns the answer of the core.
pub fn answer(core: &mut Core, peer: &Record, exchange: Exchange, now: Now) -> Exchange {
    drain(core);
    deliver_undrained(core, peer, exchange, now);
    let answers = orders(core).filter_map(|output| match output {
        Output::Reply { response: Response::Exchange(answer), .. } => Some(*answer),
        _ => None,
    });
    answers.last().unwrap()
}

/// The report that a node has just made this heartbeat.
pub fn news_of(node: &Record, heartbeat: u64) -> Heard {
    Heard {
        record: Arc::new(node.clone()),
        changed: 0,
        heartbeat,
        age: Duration::ZERO,
        left: false,
    }
}

/// Gossip with these reports about nodes.
pub fn with_records(records: impl IntoIterator<Item = Heard>) -> Exchange {
    Exchange { records: records.into_iter().collect(), ..Exchange::default() }
}

/// Gossip with the record of a node that is alive.
pub fn introduction(node: &Record) -> Exchange {
    with_records([news_of(node, 1)])
}

/// Gossip that an attempt to reach a node failed this many milliseconds ago.
pub fn suspicion(node: &Record, age_millis: u64, refused: bool) -> Exchange {
    let age = Duration::from_millis(age_millis);
    let suspicions = vec![Suspicion { instance: node.instance, age, refused }];
    Exchange { suspicions, ..Exchange::default() }
}

/// Gossip with a new frame of `source`.
pub fn with_frame(source: &Record, frame: impl Into<Arc<Frame>>) -> Exchange {
    let (source, age) = (source.instance, Duration::ZERO);
    let row = RowNews { source, frame: Some((frame.into(), age)), patches: Vec::new(), age };
    Exchange { rows: vec![row], ..Exchange::default() }
}

/// Gossip with a roster.
pub fn with_roster(roster: &Roster) -> Exchange {
    Exchange { rosters: vec![roster.pack()], ..Exchange::default() }
}

/// The cell of a pair that was just reached in one millisecond.
pub fn reached() -> Cell {
    let total = LatencyCode::encode(Duration::from_millis(1));
    Cell { state: State::Ok { total, request: None, jitter: None }, ..Cell::default() }
}

/// The digest entry of a node with this heartbeat, and no row.
pub fn entry(of: &Record, heartbeat: u64) -> Entry {
    Entry { instance: of.instance, line: Line { heartbeat, ..Line::default() } }
}

/// Passes an exchange from `peer` to the core. The outputs of the core stay in its queue.
pub fn deliver_undrained(core: &mut Core, peer: &Record, exchange: Exchange, now: Now) {
    let exchange = Box::new(Exchange { from: Some(peer.instance), ..exchange });
    core.handle_request(RequestId(2), Request::Exchange(exchange), now);
}

/// Passes an exchange from `peer` to the core, and discards the outputs of the core.
pub fn deliver(core: &mut Core, peer: &Record, exchange: Exchange, now: Now) {
    deliver_undrained(core, peer, exchange, now);
    drain(core);
}

/// Passes a row of `peer` with these cells to the core, and then its roster.
pub fn deliver_row(core: &mut Core, peer: &Record, roster: &Roster, cells: &[Cell], now: Now) {
    let frame = Frame::new(1, roster.id(), Wall::from_unix_millis(1), cells);
    deliver(core, peer, with_frame(peer, frame), now);
    deliver(core, peer, with_roster(roster), now);
}

/// How often the core refused something for this reason.
pub fn refusals(core: &Core, refusal: Refusal) -> u64 {
    core.snapshot(at(0)).refusals.of(refusal)
}

/// Wakes the core at these times in milliseconds. It gets no answers.
pub fn idle(core: &mut Core, times: impl IntoIterator<Item = u64>) {
    for now in times {
        core.handle_timeout(at(now));
        drain(core);
    }
}

pub fn status(core: &Core, node: &Record, now: Now) -> Status {
    core.snapshot(now).member(&node.name).unwrap().status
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
pub fn run(core: &mut Core, from: u64, to: u64, mock: impl FnMut(&Output, u64) -> Mock) {
    let mut world = World::new(mock);
    (from..to).step_by(20).for_each(|now| world.step(core, now));
}
