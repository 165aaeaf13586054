//! The CPU time that bots need, and hosts that have little of it.
//!
//! The costs are chosen so that a bot at rest needs what `docs/reference/figures.md` gives for a real one:
//! 1.8% of a core with 200 hosts, and 2.2% with 1,000. The difference is the cost of the bytes.

use std::time::Duration;

use canary_core::{Request, Response, Time};

use super::input::Input;
use super::{HostId, World};

/// A connection, at each of its ends.
const CONNECTION: Duration = Duration::from_micros(80);
/// A probe, at each of its ends, with its connection.
pub(super) const PROBE: Duration = Duration::from_micros(130);
/// A message, at each of its ends.
pub(super) const MESSAGE: Duration = Duration::from_micros(150);
/// Each byte of a message: to encode, decode and merge the rows, and to show them to readers.
const BYTE: Duration = Duration::from_nanos(30);
/// Expired timers, and a share of the snapshots.
pub(super) const TIMERS: Duration = Duration::from_micros(50);

/// How long an unused connection stays open.
const IDLE_MAX: Duration = Duration::from_secs(50);

/// The CPU of one host.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cpu {
    /// The share of a core that the host gets. `None` if it gets as much as it needs.
    share: Option<f64>,
    /// When the host has finished what it does now.
    free_at: Time,
    /// The CPU time that it has used so far.
    used: Duration,
}

impl Cpu {
    /// When the host can handle the next input.
    pub(super) fn free_at(&self) -> Time {
        self.free_at
    }

    pub(super) fn is_limited(&self) -> bool {
        self.share.is_some()
    }

    pub(super) fn spend(&mut self, cost: Duration, now: Time) {
        self.used += cost;
        if let Some(share) = self.share {
            self.free_at = self.free_at.max(now) + cost.div_f64(share);
        }
    }
}

fn message(bytes: usize) -> Duration {
    MESSAGE + BYTE * bytes as u32
}

/// The cost of receiving an input.
pub(super) fn of_input(input: &Input) -> Duration {
    match input {
        Input::Wake | Input::Thaw => Duration::ZERO,
        Input::Request { request: received, .. } => of_request(received),
        Input::Response { result: Ok(received), .. } => of_response(received),
        Input::Response { result: Err(_), .. } | Input::Probe { .. } => Duration::ZERO,
        Input::ProbeRequest(_) | Input::Trace { .. } | Input::Checked(_) => PROBE,
        Input::Burst { results, .. } => CONNECTION * results.len() as u32,
        Input::Connect { .. } => CONNECTION,
        Input::V1(_) => MESSAGE,
    }
}

/// The cost of sending or receiving a request.
pub(super) fn of_request(request: &Request) -> Duration {
    message(if let Request::Exchange(exchange) = request { exchange.packed_len() } else { 0 })
}

/// The cost of sending or receiving a response.
pub(super) fn of_response(response: &Response) -> Duration {
    message(if let Response::Exchange(exchange) = response { exchange.packed_len() } else { 0 })
}

impl World {
    /// Gives a host only this share of a core. Input waits while the host is busy. `None` gives it
    /// as much CPU time as it needs.
    pub fn limit_cpu(&mut self, id: HostId, share: Option<f64>) {
        self.hosts[id.0].cpu.share = share;
    }

    /// How many requests all hosts have sent so far, without probes.
    pub fn requests_sent(&self) -> u64 {
        self.hosts.iter().map(|host| host.requests_sent).sum()
    }

    /// How many probes all hosts have sent so far.
    pub fn probes_sent(&self) -> u64 {
        self.hosts.iter().map(|host| host.probes_sent).sum()
    }

    /// The CPU time that all hosts have used so far.
    pub fn cpu_used(&self) -> Duration {
        self.hosts.iter().map(|host| host.cpu.used).sum()
    }

    /// The CPU time that one host has used so far.
    pub fn cpu_used_by(&self, id: HostId) -> Duration {
        self.hosts[id.0].cpu.used
    }

    /// How many probes and requests one host has sent or answered so far.
    pub fn messages_sent_by(&self, id: HostId) -> u64 {
        let host = &self.hosts[id.0];
        host.probes_sent + host.requests_sent + host.probes_answered + host.next_request
    }

    pub(super) fn spend(&mut self, id: HostId, cost: Duration) {
        let now = self.now;
        self.hosts[id.0].cpu.spend(cost, now);
    }

    /// Charges both hosts for a connection, unless they have one that was used recently.
    pub(super) fn connect(&mut self, from: HostId, to: HostId) {
        let now = self.now;
        let used = self.hosts[from.0].connections.insert(to, now);
        if used.is_none_or(|used| now.since(used) > IDLE_MAX) {
            self.count_traffic(from, Some(to), |traffic| traffic.connections += 1);
            self.spend(from, CONNECTION);
            self.spend(to, CONNECTION);
        }
    }
}
