//! Simulates how probes, calls and answers travel between hosts.

use std::sync::Arc;
use std::time::Duration;

use canary_core::limits::CONNECT_TIMEOUT;
use canary_core::{
    CallId, Exchange, Failure, FailureDetail, KernelTiming, Packets, ProbeId, ProbeReport, Record,
    Request, RequestId, Response, Target, Time, Timing,
};

use super::cpu;
use super::input::{Input, ProbeRequest, Waiting};
use super::{HostId, Link, REORDERED_BY, Release, World};

/// How long the kernel waits before it sends a lost SYN again (RFC 6298 section 2).
const SYN_RETRY: Duration = Duration::from_secs(1);
/// How long the kernel waits before it sends lost data again on a fast link.
const DATA_RETRY: Duration = Duration::from_millis(200);
/// How often the kernel sends a packet again. Every timeout has passed long before.
const RETRANSMISSIONS_MAX: u32 = 15;
/// Segments of a prober's connection without any loss.
const SEGMENTS: u32 = 3;
/// How long a prober waits for a large packet to arrive.
const LARGE_PATIENCE: Duration = Duration::from_millis(700);
/// How long a host takes to answer.
const SERVICE_TIME: Duration = Duration::from_micros(100);

impl World {
    /// Whether packets travel between two hosts in both directions.
    pub(super) fn linked(&self, a: HostId, b: HostId) -> bool {
        self.linked_at(a, b, self.now)
    }

    /// The same at a later time, if no other fault begins or ends until then.
    fn linked_at(&self, a: HostId, b: HostId, at: Time) -> bool {
        self.is_wired(a, b, at) && !self.drops_all(a, b)
    }

    /// The same without impairments.
    pub(super) fn is_wired(&self, a: HostId, b: HostId, at: Time) -> bool {
        let (here, there) = (&self.hosts[a.0], &self.hosts[b.0]);
        let cut =
            !self.cuts.is_empty() && (self.cuts.contains(&(a, b)) || self.cuts.contains(&(b, a)));
        let interrupted = self.breaks.get(&(a.min(b), a.max(b))).is_some_and(|end| at < *end);
        !here.silent && !there.silent && here.island == there.island && !cut && !interrupted
    }

    /// Whether a call from one host gets an answer from the bot of another.
    pub(crate) fn connects(&self, from: HostId, to: HostId) -> bool {
        self.linked(from, to) && self.denied(from, to).is_none() && !self.is_paused(to)
    }

    /// How a connection fails; `None` if it works. Either no process listens, or a firewall blocks
    /// the connection.
    pub(super) fn denied(&self, from: HostId, to: HostId) -> Option<Failure> {
        let (here, there) = (&self.hosts[from.0], &self.hosts[to.0]);
        let dead = || (!there.runs()).then_some(Failure::Refused);
        let walled_off = || self.is_walled_off(from, to).then_some(Failure::Timeout);
        here.outbound
            .or_else(walled_off)
            .or_else(dead)
            .or(there.inbound)
            .or_else(|| self.denials.get(&(from, to)).copied())
            .or_else(|| self.blocked(from, to))
    }

    /// The link from one host to another.
    pub(super) fn way(&self, a: HostId, b: HostId) -> Link {
        let of_pair = || self.ways.get(&(a.min(b), a.max(b))).copied();
        let link = self.hosts[a.0].way.or(self.hosts[b.0].way).or_else(of_pair);
        let link = self.uplinks.apply(link.unwrap_or(self.link), a, b, self.now);
        self.impaired(self.directions.apply(link, a, b), a, b)
    }

    /// How long a message takes from one host to another.
    pub(super) fn way_once(&mut self, from: HostId, to: HostId) -> Duration {
        let link = self.way(from, to);
        SERVICE_TIME + self.travel(link, DATA_RETRY)
    }

    /// How long a packet takes in one direction. It is sent again while it is lost.
    fn travel(&mut self, link: Link, retry: Duration) -> Duration {
        self.carry(link, retry).0
    }

    /// The same, with the number of retransmissions.
    fn carry(&mut self, link: Link, retry: Duration) -> (Duration, u32) {
        let jitter = link.jitter.mul_f64(self.rng.f64());
        let mut taken = link.delay + jitter;
        let mut pause = retry;
        let mut retransmissions = 0;
        while self.rng.f64() < link.loss && retransmissions < RETRANSMISSIONS_MAX {
            retransmissions += 1;
            taken += pause;
            pause *= 2;
        }
        if link.reorder > 0.0 && self.rng.f64() < link.reorder {
            taken += REORDERED_BY.mul_f64(self.rng.f64());
        }
        (taken, retransmissions)
    }

    /// The note of a probe with large packets, and how much longer the probe takes.
    fn large(
        &self,
        from: HostId,
        to: HostId,
        packets: Packets,
    ) -> (Option<FailureDetail>, Duration) {
        let lost = self.size_limit(from, to).map(|_| FailureDetail::LargeLost(None));
        match packets {
            Packets::Full if lost.is_some() => (lost, LARGE_PATIENCE * 2),
            Packets::Again if lost.is_some() => (lost, LARGE_PATIENCE),
            _ => (None, Duration::ZERO),
        }
    }

    /// Whether a message is too large for a link. Then its packets never arrive.
    fn hangs(&self, from: HostId, to: HostId, exchange: &Exchange) -> bool {
        self.size_limit(from, to)
            .is_some_and(|bytes_max| exchange.packed_len() > usize::from(bytes_max))
    }

    /// Whether a bot calls another one with small packets, because its probes lose large ones.
    fn calls_with_small(&self, caller: HostId, called: HostId) -> bool {
        let [caller, called] = [caller, called].map(|id| self.hosts[id.0].core.as_ref());
        let member = caller.zip(called).and_then(|(own, other)| own.member(&other.record().name));
        member.and_then(|member| member.pair.note()).is_some_and(FailureDetail::is_large_lost)
    }

    pub(super) fn probe(
        &mut self,
        from: HostId,
        probe: ProbeId,
        packets: Packets,
        target: &Target,
    ) {
        self.hosts[from.0].probes_sent += 1;
        self.spend(from, cpu::PROBE);
        let timeout = self.config.probe_timeout;
        let to = self.listening.get(target).copied();
        self.count_dropped(from, to);
        self.count_traffic(from, to, |traffic| traffic.probes += 1);
        if packets == Packets::Largest {
            let found = to.and_then(|to| self.size_limit(from, to));
            let detail = found.map(|bytes_max| FailureDetail::LargeLost(Some(bytes_max)));
            let report = ProbeReport::Discarded.with_detail(detail);
            self.hosts[from.0].open_probes.insert(probe, None);
            let ended = Input::Probe { probe, report, from: None };
            return self.schedule(self.now + timeout, from, ended);
        }
        let link = to.map_or(self.link, |to| self.way(from, to));
        let link_back = to.map_or(self.link, |to| self.way(to, from));
        let ((there, lost_there), (back, lost_back)) =
            (self.carry(link, SYN_RETRY), self.carry(link_back, SYN_RETRY));
        let connect = there + back;
        let fail = |failure: Failure| Input::Probe {
            probe,
            report: ProbeReport::Failed(failure),
            from: None,
        };
        let (flow, at_routers) = to.and_then(|to| self.open_flow(from, to)).unzip();
        self.hosts[from.0].open_probes.insert(probe, flow);
        self.schedule(self.now + timeout, from, fail(Failure::Timeout));
        let Some(to) = to else {
            return self.schedule(self.now + connect, from, fail(Failure::Refused));
        };
        let is_lost = link.broken_ways > 0.0 && self.rng.f64() < link.broken_ways;
        let is_linked = self.linked(from, to);
        let is_delayed = !is_linked && self.linked_at(from, to, self.now + SYN_RETRY);
        let connect = if is_delayed { connect + SYN_RETRY } else { connect };
        if !is_linked && !is_delayed || connect > timeout || is_lost {
            return;
        }
        let barred = self.hosts[from.0].barred.or(self.hosts[to.0].barred);
        match at_routers.flatten().or(self.denied(from, to)).or(barred) {
            Some(Failure::Timeout) => {}
            Some(failure) => self.schedule(self.now + connect, from, fail(failure)),
            None => {
                let prober_run = self.hosts[from.0].run;
                let (detail, hung) = self.large(from, to, packets);
                let sent = self.now + hung + connect;
                let (there, lost) = self.carry(link, DATA_RETRY);
                let retransmissions = lost_there + lost_back + lost + u32::from(is_delayed);
                let handshake = [lost_there + u32::from(is_delayed), lost_back];
                let both_ends =
                    self.directions.both_ends((from, sent), (to, sent + there), handshake);
                let request = ProbeRequest {
                    prober: from,
                    prober_run,
                    probe,
                    sent,
                    connect,
                    retransmissions,
                    detail,
                    both_ends,
                };
                self.schedule(sent + there, to, Input::ProbeRequest(request));
            }
        }
    }

    /// Answers the request of a probe.
    pub(super) fn answer_probe(&mut self, id: HostId, request: ProbeRequest, record: &Record) {
        let ProbeRequest {
            prober,
            prober_run,
            probe,
            sent,
            connect,
            retransmissions,
            detail,
            both_ends,
        } = request;
        if self.hosts[prober.0].run != prober_run
            || !self.hosts[prober.0].open_probes.contains_key(&probe)
        {
            return;
        }
        let link = self.way(id, prober);
        let (back, lost) = self.carry(link, DATA_RETRY);
        let answered = self.now + SERVICE_TIME + back;
        // The answer acknowledges the request, so the prober retransmits too. Only hosts that find
        // directions count this.
        let retransmissions = retransmissions + both_ends.map_or(0, |_| lost);
        let taken = answered.since(sent);
        let mut timing = Timing::new(connect, taken);
        timing.request = Some(taken.saturating_sub(SERVICE_TIME));
        timing.kernel = Some(KernelTiming {
            rtt: link.delay * 2,
            retransmissions,
            segments: SEGMENTS + retransmissions,
        });
        timing.both_ends = both_ends;
        let report = ProbeReport::Answered {
            timing,
            name: record.name.clone(),
            incarnation: record.incarnation,
            instance: record.instance,
        };
        let report = report.with_detail(detail);
        self.schedule(answered, prober, Input::Probe { probe, report, from: Some(id) });
    }

    /// The process for which the probe was sent has ended, so the kernel refuses the connection.
    pub(super) fn reset_probe(&mut self, request: ProbeRequest) {
        let ProbeRequest { prober, prober_run, probe, .. } = request;
        let at = self.now + self.travel(self.link, DATA_RETRY);
        let report = ProbeReport::Failed(Failure::Refused);
        self.schedule_for(at, prober, prober_run, Input::Probe { probe, report, from: None });
    }

    /// An exchange in the form in which it arrives. This depends on the releases of both hosts.
    fn translated(&self, from: HostId, to: HostId, exchange: Box<Exchange>) -> Box<Exchange> {
        let speaker = &self.hosts[from.0];
        match (speaker.release, &speaker.core) {
            (Release::This, _) | (_, None) => exchange,
            (release, Some(core)) => Box::new(release.translated(
                *exchange,
                core.record().instance,
                self.hosts[to.0].release,
            )),
        }
    }

    pub(super) fn call(
        &mut self,
        from: HostId,
        call: CallId,
        (target, peer): (&Target, Option<Arc<Record>>),
        request: Request,
        timeout: Duration,
    ) {
        let to = self.listening.get(target).copied();
        self.count_dropped(from, to.filter(|_| !matches!(request, Request::Join(_))));
        let old_bot = to.filter(|to| self.hosts[to.0].old_bot.is_some());
        if let Request::Exchange(exchange) = &request {
            let bytes = exchange.packed_len() as u64;
            self.hosts[from.0].gossip_sent += bytes;
            self.count_traffic(from, to, |traffic| traffic.gossip_bytes += bytes);
        }
        self.count_traffic(from, to, |traffic| traffic.calls += 1);
        let request = match (request, to) {
            (Request::Exchange(exchange), Some(to)) => {
                Request::Exchange(self.translated(from, to, exchange))
            }
            (request, _) => request,
        };
        self.hosts[from.0].requests_sent += 1;
        self.spend(from, cpu::of_request(&request));
        self.hosts[from.0].open_calls.insert(call, to);
        let caller_run = self.hosts[from.0].run;
        let failed =
            |failure: Failure| Input::Response { call, result: Err(failure.into()), from: None };
        self.schedule(self.now + timeout, from, failed(Failure::Timeout));
        if old_bot.is_some() {
            return self.call_old_bot(from, call, target, peer, request);
        }
        let link = to.map_or(self.link, |to| self.way(from, to));
        let unconnected = |world: &mut Self| {
            if timeout > CONNECT_TIMEOUT {
                world.schedule(world.now + CONNECT_TIMEOUT, from, failed(Failure::Timeout));
            }
        };
        if to.is_some_and(|to| !self.linked(from, to)) {
            return unconnected(self);
        }
        // A connection that is open keeps its link.
        let new = to.filter(|to| !self.hosts[from.0].connections.contains_key(to));
        let at_routers = new.and_then(|to| self.open_flow(from, to)?.1);
        match (to, at_routers.or(to.map_or(Some(Failure::Refused), |to| self.denied(from, to)))) {
            (Some(to), None) => {
                self.connect(from, to);
                if matches!(&request, Request::Exchange(exchange) if self.hangs(from, to, exchange))
                    && !self.calls_with_small(from, to)
                {
                    return;
                }
                let waiting = Waiting { caller: from, caller_run, call };
                if link.duplicate > 0.0 && self.rng.f64() < link.duplicate {
                    let again = self.now + self.travel(link, DATA_RETRY);
                    let request = request.clone();
                    self.schedule(again, to, Input::Request { request, from: waiting });
                }
                let at = self.now + self.travel(link, DATA_RETRY);
                self.schedule(at, to, Input::Request { request, from: waiting });
            }
            (_, Some(Failure::Timeout)) => unconnected(self),
            (_, failure) => {
                let at = self.now + self.travel(link, SYN_RETRY) + self.travel(link, SYN_RETRY);
                self.schedule(at, from, failed(failure.unwrap_or(Failure::Refused)));
            }
        }
    }

    pub(super) fn reply(&mut self, from: HostId, to: RequestId, response: Response) {
        if let Some(own) = self.hosts[from.0].own.remove(&to) {
            return self.own_answered(from, own, response);
        }
        let Some(waiting) = self.hosts[from.0].waiting.remove(&to) else { return };
        let Waiting { caller, caller_run, call } = waiting;
        let response = match response {
            Response::Exchange(exchange)
                if self.hangs(from, caller, &exchange) && !self.calls_with_small(caller, from) =>
            {
                return;
            }
            Response::Exchange(exchange) => {
                let bytes = exchange.packed_len() as u64;
                self.hosts[from.0].gossip_sent += bytes;
                self.count_traffic(from, Some(caller), |traffic| traffic.gossip_bytes += bytes);
                Response::Exchange(self.translated(from, caller, exchange))
            }
            response => response,
        };
        self.spend(from, cpu::of_response(&response));
        if self.linked(from, caller) && self.hosts[caller.0].run == caller_run {
            let link = self.way(from, caller);
            let at = self.now + SERVICE_TIME + self.travel(link, DATA_RETRY);
            let result = Ok(response);
            self.schedule(at, caller, Input::Response { call, result, from: Some(from) });
        }
    }
}
