//! Tries fixed source ports again and again, because routers choose one of several parallel links by
//! them. The ports that lose packets then show which link does.
//!
//! If a probe of a living node fails, its packets may have been lost by chance, the whole way may
//! be down, or the probe took one of several parallel links that is broken. Only in the last case
//! do the same source ports fail every time while others work. So this bot tries the port that
//! failed once more. If it still fails, a burst of other ports follows. Those that fail are tried
//! again, each time together with a port that works.
//!
//! A link that loses only some packets needs hundreds of such bursts, and those of several bots. So
//! the diagnosis orders them during an incident (`search.rs`), and compares their counts.

pub(crate) mod flows;
pub(crate) mod search;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use self::search::{Search, SearchOrder};
use crate::context::liveness::Status;
use crate::context::member::Member;
use crate::context::members::Slot;
use crate::context::output::{BurstId, Output};
use crate::context::probes_in_flight::Probing;
use crate::context::{Context, Fact};
use crate::identity::Target;
use crate::limits::{
    BURST_PORTS, BURST_REPEATS, PORTS_CONFIRMED_EVERY, PORTS_SUSPECTED_MAX, VERIFY_AFTER,
};
use crate::route::wanted::{FlowId, WantedTrace};
use crate::row::cell::Failure;
use crate::row::entries::RowEntry;
use crate::row::latency_code::LatencyCode;
use crate::row::route::ecmp_ports::{PortResult, PortShare, SortedFlows};
use crate::row::route::flow_counts::SearchCounts;
use crate::row::route::trace::{Flow, Trace};
use crate::util::time::Time;

/// The shortest time that a node gets to answer. A slow pair gets twice the time of its probes.
const PATIENCE_MIN: Duration = Duration::from_millis(300);
/// How many ports of a burst may fail once and work later. With more, packets are lost by chance.
const RECOVERED_MAX: u8 = 1;
/// Failing ports are forgotten if this many confirmations in a row had no result.
const UNCONFIRMED_MAX: u32 = 3;
/// A suspect is forgotten if none of its ports was tried for this long. This is also the pause
/// after a burst without a result, so that a pair that fails often causes few of them.
const KEPT: Duration = Duration::from_secs(20);
/// A source port that the kernel chooses. Firewalls may allow only the ports of its range.
const ANY_PORT: u16 = 0;

/// A connection that failed although its node is alive.
#[derive(Debug)]
struct Suspect {
    flow: Flow,
    /// The target of its node. At another one, the ports say nothing.
    target: Target,
    /// When its probe was ordered.
    since: Time,
    stage: Stage,
    /// The attempts that are under way.
    sent: Option<BurstId>,
    /// When attempts were last ordered.
    tried_at: Time,
    /// When attempts were last ordered of which one was answered.
    answered_at: Time,
}

/// The next attempts for a suspect.
#[derive(Debug)]
enum Stage {
    /// Its port alone. Most suspicions end here.
    Retry,
    /// Its port and many others.
    Burst,
    /// The ports that failed, and one that works.
    Repeat { found: Found, repeats: u8, recovered: u8 },
    /// Its port and one that works, now and then, until the link is repaired.
    Confirm { found: Found, unconfirmed: u32 },
    /// None: all ports failed, or they failed by chance.
    Rest,
}

/// The result of a burst.
#[derive(Debug)]
struct Found {
    /// The flow of the suspect is the first one that fails. At least one works.
    flows: SortedFlows,
    /// Ports that were tried, without that of the suspect.
    tried: u8,
}

/// The pairs whose ports are being tried, or are known to fail.
#[derive(Debug, Default)]
pub(crate) struct Ecmp {
    is_on: bool,
    suspects: BTreeMap<Slot, Suspect>,
    search: Option<Search>,
}

impl Ecmp {
    /// Allows bursts.
    pub(crate) fn enable(&mut self) {
        self.is_on = true;
    }

    /// Handles the result of a scheduled probe. `failure` is `None` if it was answered.
    pub(crate) fn recorded(&mut self, probing: &Probing, failure: Option<Failure>, cx: &Context) {
        // Any other failure is an answer of the target, so the links work.
        let is_of_path = matches!(failure, Some(Failure::Timeout | Failure::Unreachable));
        // A pair that keeps failing was examined after its first failure.
        let is_new = |member: &&Member| {
            is_fit(member) && !member.pair.failed_again() && !member.pair.hangs()
        };
        if let Some(flow) = probing.flow
            && self.is_on
            && is_of_path
            && self.suspects.len() < PORTS_SUSPECTED_MAX
            && let Some(member) = cx.members.get(probing.slot).filter(is_new)
        {
            self.suspects.entry(probing.slot).or_insert_with(|| Suspect {
                flow,
                target: member.record.target.clone(),
                since: probing.ordered_at,
                stage: Stage::Retry,
                sent: None,
                tried_at: cx.now.time,
                answered_at: Time::ZERO,
            });
        }
    }

    /// Whether a node answered an attempt of a burst that was ordered after this time.
    pub(crate) fn was_answered_after(&self, slot: Slot, at: Time) -> bool {
        self.suspects.get(&slot).is_some_and(|suspect| suspect.answered_at > at)
    }

    /// Orders the next attempts, with at most one burst. Call it once a second.
    pub(crate) fn send(&mut self, cx: &mut Context) {
        let now = cx.now.time;
        let is_over = |(slot, suspect): &(&Slot, &Suspect)| {
            let has_moved =
                cx.members.get(**slot).is_none_or(|member| member.record.target != suspect.target);
            has_moved || now.since(suspect.tried_at) > KEPT
        };
        let over: Vec<_> = self.suspects.iter().filter(is_over).map(|(slot, _)| *slot).collect();
        over.into_iter().for_each(|slot| self.forget(slot, cx));
        if !cx.load.keeps_up() {
            return;
        }
        if let Some(search) = &mut self.search {
            search.send(cx);
        }
        let mut may_burst = true;
        for (slot, suspect) in &mut self.suspects {
            let Some(member) = cx.members.get(*slot).filter(|member| is_fit(member)) else {
                continue;
            };
            let Some(source_ports) = suspect.next_ports(member, &mut may_burst, now) else {
                continue;
            };
            suspect.sent = order_burst(*slot, suspect.flow.target, source_ports, cx);
            suspect.tried_at = now;
        }
    }

    /// Handles the results of the attempts. A port that this host could not use has none.
    pub(crate) fn ended(&mut self, id: BurstId, results: &[PortResult], cx: &mut Context) {
        if let Some(search) = &mut self.search {
            search.ended(id, results);
        }
        let slot = self.suspects.iter().find(|(_, suspect)| suspect.sent == Some(id));
        let slot = slot.map(|(slot, _)| *slot);
        let Some((slot, suspect)) = slot.and_then(|slot| self.suspects.remove_entry(&slot)) else {
            return;
        };
        let was_known = suspect.known().is_some();
        if let Some(suspect) = suspect.after(results) {
            self.suspects.insert(slot, suspect);
        }
        if self.flows(slot).is_some() != was_known {
            cx.add(Fact::PortsChanged(slot));
        }
    }

    /// The connections to a node that fail and that work, if the same ones fail every time.
    pub(crate) fn flows(&self, slot: Slot) -> Option<&SortedFlows> {
        Some(&self.suspects.get(&slot)?.known()?.flows)
    }

    /// One of the pairs in which the same ports fail every time.
    pub(crate) fn any(&self) -> Option<(Slot, &SortedFlows)> {
        self.suspects.keys().find_map(|slot| Some((*slot, self.flows(*slot)?)))
    }

    /// The pairs in which the same ports fail every time, and since when, for the own row.
    pub(crate) fn published(&self) -> Vec<(Slot, Time, PortShare)> {
        let published = |(slot, suspect): (&Slot, &Suspect)| {
            let Found { flows, tried } = suspect.known()?;
            let failed = u8::try_from(flows.failing.len() - 1).unwrap_or(u8::MAX);
            Some((*slot, suspect.since, PortShare { tried: *tried, failed }))
        };
        self.suspects.iter().filter_map(published).collect()
    }

    /// Begins, changes or ends the search for a lossy link.
    pub(crate) fn order_search(&mut self, order: Option<&SearchOrder>, cx: &Context) {
        let present = self.search.take();
        self.search = order.filter(|_| self.is_on).map(|order| Search::new(order, present, cx));
    }

    /// The next flow to trace. Report its result by [`Self::traced`].
    pub(crate) fn next_trace(&mut self, cx: &Context) -> Option<WantedTrace> {
        self.search.as_mut()?.next_trace(cx)
    }

    /// Handles the trace of a flow. `None` if it could not be made.
    pub(crate) fn traced(&mut self, id: FlowId, trace: Option<&Trace>) {
        if let Some(search) = &mut self.search {
            search.traced(id, trace);
        }
    }

    /// The entry of the own row with the counts of the search. Without any, it only shows that this
    /// bot can take part in one.
    pub(crate) fn entry(&self, cx: &Context) -> Option<RowEntry> {
        if !self.is_on {
            return None;
        }
        let counts = self.search.as_ref().and_then(|search| search.counts(cx).entry());
        counts.or_else(|| SearchCounts { search: 0, pairs: Vec::new() }.entry())
    }

    /// Drops everything about a node.
    pub(crate) fn forget(&mut self, slot: Slot, cx: &mut Context) {
        if self.suspects.remove(&slot).is_some_and(|suspect| suspect.known().is_some()) {
            cx.add(Fact::PortsChanged(slot));
        }
    }
}

/// Whether a node may get bursts. Nodes outside gossip have a limit of connections. An address must
/// be proven to get any packets. A node that no bot reaches may be overloaded.
fn is_fit(member: &Member) -> bool {
    member.is_gossip_partner() && member.liveness.status() == Status::Alive
}

/// Orders one attempt from each port. `None` if the node may get none.
fn order_burst(
    slot: Slot,
    target: SocketAddr,
    source_ports: Vec<u16>,
    cx: &mut Context,
) -> Option<BurstId> {
    let member = cx.members.get(slot).filter(|member| is_fit(member))?;
    let patience = patience(member).min(cx.config.probe_timeout);
    let peer = Arc::clone(&member.record);
    let id = BurstId(cx.outbox.number());
    cx.outbox.push(Output::Burst { id, peer, target, source_ports, patience });
    Some(id)
}

fn patience(member: &Member) -> Duration {
    let baseline = member.pair.baseline().latency().map(LatencyCode::decode);
    baseline.map_or(VERIFY_AFTER, |baseline| PATIENCE_MIN.max(baseline * 2))
}

impl Suspect {
    /// The result, once the same ports have failed every time.
    fn known(&self) -> Option<&Found> {
        match &self.stage {
            Stage::Confirm { found, .. } => Some(found),
            _ => None,
        }
    }

    /// The source ports to try now. `None` if it has to wait.
    fn next_ports(&self, member: &Member, may_burst: &mut bool, now: Time) -> Option<Vec<u16>> {
        let own = self.flow.source_port;
        match &self.stage {
            _ if self.sent.is_some() => None,
            Stage::Rest => None,
            Stage::Retry => Some(vec![own]),
            Stage::Burst => std::mem::take(may_burst)
                .then(|| [own].into_iter().chain([ANY_PORT; BURST_PORTS]).collect()),
            Stage::Repeat { found, .. } => {
                let flows = found.flows.failing.iter().chain(found.flows.working.first());
                Some(flows.map(|flow| flow.source_port).collect())
            }
            Stage::Confirm { found, .. } => {
                let control = found.flows.working.first()?.source_port;
                // While probes fail, this shows at once whether the whole way is down.
                let is_due = member.pair.failing_since().is_some()
                    || now.since(self.tried_at) >= PORTS_CONFIRMED_EVERY;
                is_due.then(|| vec![own, control])
            }
        }
    }

    /// The suspect after these results. `None` if its port works.
    fn after(self, results: &[PortResult]) -> Option<Self> {
        let is_answered = |flow: &Flow| {
            let result = results.iter().find(|result| result.source_port == flow.source_port);
            result.map(|result| result.is_answered)
        };
        let own = is_answered(&self.flow);
        // Without an answer to another port, the whole way may have been down.
        let is_any_answered = results.iter().any(|result| result.is_answered);
        let still_fails = own == Some(false) && is_any_answered;
        let stage = match self.stage {
            Stage::Retry if own == Some(false) => Stage::Burst,
            Stage::Retry => return None,
            Stage::Burst if still_fails => Found::of(self.flow, results)
                .map_or(Stage::Rest, |found| Stage::Repeat { found, repeats: 0, recovered: 0 }),
            Stage::Repeat { mut found, repeats, recovered } if still_fails => {
                let SortedFlows { failing, working } = &mut found.flows;
                let before = failing.len();
                failing.retain(|flow| is_answered(flow) != Some(true));
                let recovered = recovered + (before - failing.len()) as u8;
                // The port that was just used may not be free yet.
                working.rotate_left(1);
                match repeats + 1 {
                    // A firewall or its table of connections may block one single port.
                    _ if recovered > RECOVERED_MAX || failing.len() == 1 => Stage::Rest,
                    BURST_REPEATS => Stage::Confirm { found, unconfirmed: 0 },
                    repeats => Stage::Repeat { found, repeats, recovered },
                }
            }
            Stage::Confirm { mut found, unconfirmed } => {
                let unconfirmed = if still_fails { 0 } else { unconfirmed + 1 };
                if own == Some(true) || unconfirmed >= UNCONFIRMED_MAX {
                    return None;
                }
                found.flows.working.rotate_left(1);
                Stage::Confirm { found, unconfirmed }
            }
            Stage::Burst | Stage::Repeat { .. } | Stage::Rest => Stage::Rest,
        };
        let answered_at = if is_any_answered { self.tried_at } else { self.answered_at };
        Some(Self { stage, sent: None, answered_at, ..self })
    }
}

impl Found {
    /// `None` if no other port works. The kernel may have chosen that of the suspect once more.
    fn of(suspect: Flow, results: &[PortResult]) -> Option<Self> {
        let others = results.iter().filter(|result| result.source_port != suspect.source_port);
        let mut flows = SortedFlows { failing: vec![suspect], working: Vec::new() };
        let mut tried = 0;
        for PortResult { source_port, is_answered } in others.take(BURST_PORTS) {
            let list = if *is_answered { &mut flows.working } else { &mut flows.failing };
            list.push(Flow { source_port: *source_port, ..suspect });
            tried += 1;
        }
        (!flows.working.is_empty()).then_some(Self { flows, tried })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_burst_in_which_only_the_suspected_port_works_shows_no_broken_link() {
        let suspect = Suspect {
            flow: Flow { source_port: 40_000, target: "192.0.2.1:8081".parse().unwrap() },
            target: Target::new("duck", 8081).unwrap(),
            since: Time::ZERO,
            stage: Stage::Burst,
            sent: None,
            tried_at: Time::ZERO,
            answered_at: Time::ZERO,
        };
        let results = [(40_000, false), (40_001, false), (40_000, true)]
            .map(|(source_port, is_answered)| PortResult { source_port, is_answered });
        assert!(matches!(suspect.after(&results).unwrap().stage, Stage::Rest));
    }
}
