//! A host, its process, and the input that waits while the process does not run.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use canary_core::{
    CallId, Core, Failure, Flow, Incarnation, Instance, Labels, MeshName, NodeName, Output,
    ProbeId, ProbeReport, Record, RequestId, Target, Time,
};

use super::cpu::{self, Cpu};
use super::input::{Input, Waiting};
use super::old_bots::{Hosts, OldBot, Then};
use super::{HostId, Link, Release, World};

/// If a prober is later than this, its measurement shows its own delay rather than that of the
/// network.
const LATE_MAX: Duration = Duration::from_millis(100);

/// Limits a process to short periods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Starvation {
    /// How long it runs in each period.
    pub run: Duration,
    /// The time from one period to the next.
    pub every: Duration,
}

impl Starvation {
    /// The process runs for a tenth of the time.
    pub const TENTH: Self =
        Self { run: Duration::from_millis(20), every: Duration::from_millis(200) };
    /// It runs for a twentieth of the time.
    pub const TWENTIETH: Self = Self { every: Duration::from_millis(400), ..Self::TENTH };
}

#[derive(Debug)]
pub(super) struct Host {
    pub(super) name: NodeName,
    pub(super) target: Target,
    pub(super) labels: Labels,
    /// `None` while no new bot runs here.
    pub(super) core: Option<Core>,
    /// `None` while no old bot runs here.
    pub(super) old_bot: Option<OldBot>,
    /// The state for hosting old bots, if the process does this.
    pub(super) hosting: Option<Hosts>,
    /// Requests to the core from tasks of its own process, with the numbers by which the tasks
    /// wait.
    pub(super) own: BTreeMap<RequestId, u64>,
    /// Calls of `mesh.v1` that have not ended, by their numbers.
    pub(super) open_v1: BTreeMap<u64, Then>,
    pub(super) next_v1: u64,
    /// The release of its process.
    pub(super) release: Release,
    /// The number of processes so far. Events for an earlier process are dropped.
    pub(super) run: u64,
    /// Whether the process is stopped. Then connections are accepted, but not answered.
    pub(super) paused: bool,
    /// Whether all packets to and from it are lost.
    pub(super) silent: bool,
    /// How connections to the host fail, and how those fail that it opens.
    pub(super) inbound: Option<Failure>,
    pub(super) outbound: Option<Failure>,
    /// How new connections to and from the host fail. Existing connections remain.
    pub(super) barred: Option<Failure>,
    /// The link for packets to and from the host, if it differs from the default.
    pub(super) way: Option<Link>,
    /// How much longer the pulse's bursts to and from the host take.
    pub(super) burst_excess: Duration,
    /// The island that the host is on.
    pub(super) island: u32,
    /// Set if the process only runs for short periods.
    pub(super) starved: Option<Starvation>,
    /// The CPU time that it gets and uses.
    pub(super) cpu: Cpu,
    /// Other hosts to which it has a connection, and when it last used it.
    pub(super) connections: BTreeMap<HostId, Time>,
    /// By how many milliseconds its wall clock is ahead.
    pub(super) wall_ahead: i64,
    /// The input that arrived while the process did not run, with the times.
    pub(super) inbox: VecDeque<(Time, Input)>,
    /// Whether a wake-up is queued for the time when the process may run again.
    pub(super) thawing: bool,
    /// Bytes of gossip that it sent.
    pub(super) gossip_sent: u64,
    /// Requests that it sent.
    pub(super) requests_sent: u64,
    /// Probes that it sent.
    pub(super) probes_sent: u64,
    pub(super) probes_answered: u64,
    pub(super) next_request: u64,
    /// The callers that wait for the replies to requests.
    pub(super) waiting: BTreeMap<RequestId, Waiting>,
    /// Calls that have not ended, with the host that was called. The answer or the timeout ends
    /// them, whichever comes first.
    pub(super) open_calls: BTreeMap<CallId, Option<HostId>>,
    /// Probes that have not ended, with their ports if there are routers. They end in the same way.
    pub(super) open_probes: BTreeMap<ProbeId, Option<Flow>>,
    /// Whether the bot ended because its name was taken.
    pub(super) refused_name: bool,
    pub(super) left: bool,
    /// The earliest wake-up that is queued.
    pub(super) wake_at: Option<Time>,
}

impl Host {
    /// A host that runs no process yet.
    pub(super) fn new(name: NodeName, target: Target) -> Self {
        Self {
            name,
            target,
            labels: Labels::default(),
            core: None,
            old_bot: None,
            hosting: None,
            own: BTreeMap::new(),
            open_v1: BTreeMap::new(),
            next_v1: 0,
            release: Release::This,
            run: 0,
            paused: false,
            silent: false,
            inbound: None,
            outbound: None,
            barred: None,
            way: None,
            burst_excess: Duration::ZERO,
            island: 0,
            starved: None,
            cpu: Cpu::default(),
            connections: BTreeMap::new(),
            wall_ahead: 0,
            inbox: VecDeque::new(),
            thawing: false,
            gossip_sent: 0,
            requests_sent: 0,
            probes_sent: 0,
            probes_answered: 0,
            next_request: 0,
            waiting: BTreeMap::new(),
            open_calls: BTreeMap::new(),
            open_probes: BTreeMap::new(),
            refused_name: false,
            left: false,
            wake_at: None,
        }
    }

    /// Its description, without that of a process.
    pub(super) fn record(&self) -> Record {
        Record::new(
            MeshName::default(),
            self.name.clone(),
            self.target.clone(),
            self.labels.clone(),
            Incarnation(0),
            Instance(0),
        )
    }

    /// Whether a process runs. Without one, connections are refused.
    pub(super) fn runs(&self) -> bool {
        self.core.is_some() || self.old_bot.is_some()
    }

    /// Removes the process, if one runs.
    pub(super) fn end_run(&mut self) {
        (self.core, self.old_bot, self.hosting) = (None, None, None);
        self.run += 1;
        self.waiting.clear();
        self.own.clear();
        self.open_v1.clear();
        self.connections.clear();
    }

    /// Prepares the host for a new process.
    pub(super) fn begin_run(&mut self) {
        self.end_run();
        self.paused = false;
        self.refused_name = false;
        self.left = false;
        self.wake_at = None;
        self.inbox.clear();
        self.thawing = false;
        self.open_calls.clear();
        self.open_probes.clear();
    }

    pub(super) fn next_request_id(&mut self) -> RequestId {
        self.next_request += 1;
        RequestId(self.next_request)
    }
}

impl World {
    /// When a process may run next; `None` while it is paused.
    pub(super) fn runs_at(&self, id: HostId, at: Time) -> Option<Time> {
        let host = &self.hosts[id.0];
        if host.paused {
            return None;
        }
        let at = at.max(host.cpu.free_at());
        let Some(Starvation { run, every }) = host.starved else { return Some(at) };
        let into = Duration::from_micros(at.micros() % (every.as_micros() as u64).max(1));
        Some(if into < run { at } else { at + (every - into) })
    }

    pub(super) fn give(&mut self, id: HostId, input: Input) {
        let runs = |world: &Self| world.runs_at(id, world.now) == Some(world.now);
        if runs(self) {
            if matches!(input, Input::Thaw) {
                return self.thaw(id);
            }
            self.catch_up(id);
            // Handling the earlier input may take all the CPU time of the host.
            if runs(self) {
                return self.take(id, input);
            }
        }
        let host = &mut self.hosts[id.0];
        match input {
            Input::Wake => host.wake_at = None,
            Input::Thaw => host.thawing = false,
            input => host.inbox.push_back((self.now, input)),
        }
        self.thaw_later(id);
    }

    /// Wakes the process when it may run again.
    fn thaw_later(&mut self, id: HostId) {
        if let Some(at) = self.runs_at(id, self.now)
            && !std::mem::replace(&mut self.hosts[id.0].thawing, true)
        {
            self.schedule(at, id, Input::Thaw);
        }
    }

    /// Lets the process run after a time in which it did not.
    pub(super) fn thaw(&mut self, id: HostId) {
        self.catch_up(id);
        // As in an event loop, timers wait for the input that arrived before they were due.
        let host = &mut self.hosts[id.0];
        let due = host.core.as_ref().and_then(Core::poll_timeout);
        if host.inbox.front().is_some_and(|(arrived, _)| Some(*arrived) < due) {
            host.thawing = false;
        } else {
            self.take(id, Input::Thaw);
        }
        if !self.hosts[id.0].inbox.is_empty() {
            self.thaw_later(id);
        }
    }

    /// Handles the input that arrived while the process did not run, as far as the CPU time of the
    /// host allows.
    fn catch_up(&mut self, id: HostId) {
        let run = self.hosts[id.0].run;
        while self.hosts[id.0].cpu.free_at() <= self.now
            && let Some((arrived, input)) = self.hosts[id.0].inbox.pop_front()
        {
            // If a prober did not run when its probe ended, it knows that the result only shows its
            // own delay.
            let input = match input {
                Input::Probe { probe, from, .. } if self.now.since(arrived) > LATE_MAX => {
                    Input::Probe { probe, report: ProbeReport::Discarded, from }
                }
                // A bot that is behind skips the requests of peers that have given up.
                Input::Request { from, request }
                    if self.hosts[id.0].cpu.is_limited()
                        && !request.has_goodbye()
                        && !self.hosts[from.caller.0].open_calls.contains_key(&from.call) =>
                {
                    self.spend(id, cpu::MESSAGE);
                    continue;
                }
                input => input,
            };
            if self.hosts[id.0].run == run {
                self.take(id, input);
            }
        }
    }

    pub(super) fn take(&mut self, id: HostId, input: Input) {
        self.spend(id, cpu::of_input(&input));
        let input = match input {
            Input::V1(input) => return self.take_v1(id, input),
            Input::ProbeRequest(request) => {
                let record = match &self.hosts[id.0].core {
                    Some(core) => std::sync::Arc::clone(core.record()),
                    None => self.old_bot_for(id, request.prober),
                };
                self.hosts[id.0].probes_answered += 1;
                return self.answer_probe(id, request, &record);
            }
            input => input,
        };
        let now = self.now_of(id);
        let host = &mut self.hosts[id.0];
        let Some(core) = &mut host.core else { return };
        match input {
            Input::Wake | Input::Thaw => {
                // Ignore a wake-up if an earlier one came first: that one has set the next.
                let due = host.wake_at.is_none_or(|at| at <= now.time);
                if matches!(input, Input::Thaw) {
                    host.thawing = false;
                } else if !due {
                    return;
                }
                host.wake_at = host.wake_at.filter(|at| *at > now.time);
                if core.poll_timeout().is_some_and(|at| at <= now.time) {
                    host.cpu.spend(cpu::TIMERS, now.time);
                    core.handle_timeout(now);
                }
            }
            Input::Request { request, from } => {
                let request_id = RequestId(host.next_request + 1);
                host.next_request += 1;
                host.waiting.insert(request_id, from);
                core.handle_request(request_id, request, now);
            }
            Input::Response { call, result, .. } => {
                if let Some(called) = host.open_calls.remove(&call) {
                    if let Some(called) = called.filter(|_| result.is_err()) {
                        host.connections.remove(&called);
                    }
                    core.handle_response(call, result, now);
                    self.call_ended(id, call);
                }
            }
            Input::Probe { probe, report, .. } => {
                if let Some(flow) = host.open_probes.remove(&probe) {
                    if let (Some(flow), ProbeReport::Failed(_)) = (flow, &report) {
                        core.handle_failed_connection(probe, flow);
                    }
                    core.handle_probe(probe, report, now);
                }
            }
            Input::Trace { id, result } => core.handle_trace(id, result, now),
            Input::Burst { id, results } => core.handle_burst(id, &results, now),
            Input::Connect { id, is_open } => core.handle_connect(id, Some(is_open), now),
            Input::Checked(checked) => core.handle_check(&checked.check, checked.report, now),
            // These were handled above.
            Input::ProbeRequest(_) | Input::V1(_) => {}
        }
        self.drain(id);
    }

    pub(super) fn drain(&mut self, id: HostId) {
        loop {
            let host = &mut self.hosts[id.0];
            let Some(core) = &mut host.core else { return };
            let Some(output) = core.poll_output() else { break };
            if let Some(outputs) = &mut self.outputs {
                outputs.add_number(id.0 as u64);
                outputs.add_output(&output);
            }
            match output {
                Output::Probe { id: probe, peer, packets, .. } => {
                    self.probe(id, probe, packets, &peer.target);
                }
                Output::Call { id: call, target, peer, request, timeout } => {
                    self.call(id, call, (&target, peer), request, timeout);
                }
                Output::Trace { id: trace, peer, flow, .. } => {
                    self.trace(id, trace, &peer.target, flow);
                }
                Output::Burst { id: burst, peer, source_ports, patience, .. } => {
                    self.burst(id, burst, &peer.target, &source_ports, patience);
                }
                Output::Reply { to, response } => self.reply(id, to, response),
                Output::Check(check) => self.check(id, check),
                Output::Connect { id: connect, target, .. } => self.try_port(id, connect, &target),
                Output::NameTaken(_) => host.refused_name = true,
                Output::Left => host.left = true,
            }
        }
        let host = &mut self.hosts[id.0];
        if host.left || host.refused_name {
            host.end_run();
            return;
        }
        let wake = host.core.as_ref().and_then(Core::poll_timeout).map(|at| at.max(self.now));
        if let Some(at) = wake
            && host.wake_at.is_none_or(|queued| queued > at)
        {
            host.wake_at = Some(at);
            self.schedule(at, id, Input::Wake);
        }
    }
}
