//! Requests for routes, and the results of traces and bursts.

use std::sync::Arc;

use super::Core;
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::output::{BurstId, CallError, ProbeId, RequestId, TraceId};
use crate::context::{CallPurpose, Context, CountedCall, RelayedRoute};
use crate::identity::{Instance, NodeName};
use crate::limits::{ROUTE_RELAYS_MAX, ROUTE_TIMEOUTS, ROUTES_PASSED_ON_MAX};
use crate::message::{Request, Response};
use crate::route::ecmp::search::SearchOrder;
use crate::row::cell::State;
use crate::row::route::ecmp_ports::PortResult;
use crate::row::route::trace::{Flow, NoTrace, Trace};
use crate::util::time::Now;

impl Core {
    /// Sets the connection of a probe that failed. Call this before [`Core::handle_probe`], so that
    /// the route can be traced with the same ports.
    pub fn handle_failed_connection(&mut self, id: ProbeId, flow: Flow) {
        if let Some(probing) = self.cx.probes.get_mut(id) {
            probing.flow = Some(flow);
            self.tracer.connection_failed(probing.slot, flow);
        }
    }

    /// Handles the result of a trace that [`Output::Trace`](crate::Output::Trace) ordered, or the
    /// reason why there is none.
    pub fn handle_trace(&mut self, id: TraceId, result: Result<Trace, String>, now: Now) {
        self.take_input(None, now);
        if let Some(flow) = self.tracer.flow_of(id) {
            self.ecmp.traced(flow, result.as_ref().ok());
        }
        self.tracer.traced(id, result, &mut self.cx);
    }

    /// Begins or changes the part of this bot in the search for a lossy link. `None` ends it.
    pub fn handle_search(&mut self, order: Option<&SearchOrder>, now: Now) {
        self.take_input(None, now);
        self.ecmp.order_search(order, &self.cx);
    }

    /// Gives the tracer the next flow that needs a trace.
    pub(super) fn queue_flow_trace(&mut self) {
        self.tracer.want(|cx| self.ecmp.next_trace(cx), &mut self.cx);
    }

    /// Handles the results of a burst that [`Output::Burst`](crate::Output::Burst) ordered. Leave
    /// out the ports that this host could not use.
    pub fn handle_burst(&mut self, id: BurstId, results: &[PortResult], now: Now) {
        self.take_input(None, now);
        self.ecmp.ended(id, results, &mut self.cx);
        self.follow();
    }

    /// Finds the route from one node to another, for a user of this bot. The answer is an
    /// [`Output::Reply`](crate::Output::Reply) with [`Response::Route`].
    pub fn find_route(&mut self, id: RequestId, source: &NodeName, target: NodeName, now: Now) {
        self.take_input(None, now);
        let cx = &mut self.cx;
        let refuse = |why, cx: &mut Context| cx.reply(id, Response::Route(Err(why)));
        let Some(slot) = cx.members.named(source) else {
            return refuse(NoTrace::Failed("no node has this name".to_owned()), cx);
        };
        if slot == ME {
            return self.tracer.requested(id, &target, cx);
        }
        let Some(member) = cx.members.get(slot) else { return };
        if !member.can_gossip {
            return refuse(NoTrace::Unsupported, cx);
        }
        let (peer, is_proven) = (Arc::clone(&member.record), member.proven);
        let (source, relays) = (peer.instance, self.relays_to(slot));
        let cx = &mut self.cx;
        // A peer must not be able to direct calls at an address where no node answered.
        if relays.is_empty() && is_proven {
            let purpose = CallPurpose::Route { request: id, relayed: None };
            cx.call(&peer, purpose, Request::Route { source, target }, ROUTE_TIMEOUTS[0]);
        } else {
            relay(id, RelayedRoute { source, target, relays }, cx);
        }
    }

    /// The nodes that can ask a member for this bot, because they reach it. None if this bot
    /// reaches it itself.
    fn relays_to(&self, slot: Slot) -> Vec<Slot> {
        let cx = &self.cx;
        let is_reached =
            |member: &Member| member.is_gossip_partner() && member.pair.failing_since().is_none();
        let Some(member) = cx.members.get(slot).filter(|member| !is_reached(member)) else {
            return Vec::new();
        };
        let reaches = |other: Slot| {
            let cell = self.gossip.rows.row(other).and_then(|row| row.cell_of(&member.record.name));
            cell.is_some_and(|cell| matches!(cell.state, State::Ok { .. }))
        };
        let others = cx.members.others().filter(|(_, member)| is_reached(member));
        let relays = others.map(|(other, _)| other).filter(|other| reaches(*other));
        relays.take(ROUTE_RELAYS_MAX).collect()
    }

    /// Handles the request of a peer for a route. It is passed on to the source at most once.
    pub(super) fn route_requested(&mut self, id: RequestId, source: Instance, target: NodeName) {
        let cx = &mut self.cx;
        if cx.is_restricted {
            let why = "bots don't share routes in a mesh without credentials; run the command on \
                the source's host";
            return cx.reply(id, Response::Route(Err(NoTrace::Failed(why.to_owned()))));
        }
        if source == cx.record().instance {
            return self.tracer.requested(id, &target, cx);
        }
        let member = cx.members.of_instance(source).and_then(|slot| cx.members.get(slot));
        let why = match member {
            Some(member) if !member.can_gossip => NoTrace::Unsupported,
            Some(_) if cx.calls.in_flight(CountedCall::Route) >= ROUTES_PASSED_ON_MAX => {
                NoTrace::Busy
            }
            Some(member) if member.proven => {
                let (peer, request) =
                    (Arc::clone(&member.record), Request::Route { source, target });
                let purpose = CallPurpose::Route { request: id, relayed: None };
                cx.call(&peer, purpose, request, ROUTE_TIMEOUTS[0]);
                return;
            }
            _ => NoTrace::Failed("the relaying bot doesn't know the source node".to_owned()),
        };
        cx.reply(id, Response::Route(Err(why)));
    }
}

/// Asks the next node to pass a request on to the source.
fn relay(id: RequestId, mut relayed: RelayedRoute, cx: &mut Context) {
    let source = cx.members.member_of_instance(relayed.source);
    let why = match source.is_none_or(|source| source.is_dialled) {
        true => "this bot can't reach the source's bot, and no other bot can relay the request",
        false => {
            "the reachability rules don't let this bot query the source's bot; run the command \
             there"
        }
    };
    let relays = std::iter::from_fn(|| relayed.relays.pop());
    let mut relays = relays.filter_map(|slot| cx.members.get(slot));
    let relay = relays.find(|member| member.is_gossip_partner());
    let Some(peer) = relay.map(|member| Arc::clone(&member.record)) else {
        return cx.reply(id, Response::Route(Err(NoTrace::Failed(why.to_owned()))));
    };
    let request = Request::Route { source: relayed.source, target: relayed.target.clone() };
    let purpose = CallPurpose::Route { request: id, relayed: Some(relayed) };
    cx.call(&peer, purpose, request, ROUTE_TIMEOUTS[1]);
}

/// Passes the answer of a peer on.
pub(super) fn answered(
    id: RequestId,
    relayed: Option<RelayedRoute>,
    result: Result<Response, CallError>,
    cx: &mut Context,
) {
    let route = match (result, relayed) {
        (Ok(Response::Route(route)), _) => route,
        (Ok(Response::Busy), _) => Err(NoTrace::Busy),
        // This says nothing about the release of the source.
        (Ok(_), Some(relayed)) => return relay(id, relayed, cx),
        (Ok(_), None) => Err(NoTrace::Unsupported),
        (Err(error), Some(relayed)) if error.failure.is_refusal() => {
            return relay(id, relayed, cx);
        }
        (Err(error), _) => {
            Err(NoTrace::Failed(format!("its bot didn't respond: {}", error.detail)))
        }
    };
    cx.reply(id, Response::Route(route));
}
