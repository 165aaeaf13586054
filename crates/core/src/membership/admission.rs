//! Admission: a joiner is accepted once it has answered at the target that it claims.

use std::sync::Arc;

use super::Membership;
use super::incarnations::Source;
use crate::context::counters::Refusal;
use crate::context::members::ME;
use crate::context::output::{CallError, RequestId};
use crate::context::{CallPurpose, Context, Counted, IdentifyOutcome};
use crate::detector::liveness::Status;
use crate::gossip::message::{Heard, JoinAnswer, Request, Response};
use crate::limits::{IDENTIFY_TIMEOUT, JOINS_PENDING_MAX, WAY_BACK_NAME};
use crate::membership::identity::{Record, Target};
use crate::row::cell::Failure;

/// The answer to a joiner at whose target another node, or no bot, answers.
const ANOTHER_ANSWERS: &str = "another answers there";

/// The answer to a joiner after a failed dial-back. It is enough to correct the joiner's set-up,
/// and too little to scan other hosts through this bot.
fn reason_for_joiner(failure: Failure) -> &'static str {
    match failure {
        Failure::Tls | Failure::Auth => {
            "it presents no credentials there that are accepted; compare certificates and mesh tokens of both"
        }
        Failure::Protocol | Failure::Identity => ANOTHER_ANSWERS,
        Failure::Dns
        | Failure::Refused
        | Failure::Unreachable
        | Failure::Timeout
        | Failure::Reset
        | Failure::Local
        | Failure::Other => "no connection",
    }
}

impl Membership {
    /// Handles a request to join. The claims of the joiner are accepted only once it has answered
    /// at its target.
    pub(crate) fn handle_join(&mut self, id: RequestId, joiner: Arc<Record>, cx: &mut Context) {
        let now = cx.now;
        let me = cx.record();
        if joiner.instance == me.instance || cx.members.formerly(joiner.instance) == Some(ME) {
            return cx.reply(id, Response::Join(JoinAnswer::Yourself));
        }
        if joiner.mesh != me.mesh {
            let mesh = me.mesh.clone();
            cx.refuse(Refusal::OtherMesh);
            cx.log.other_mesh(&joiner, now);
            return cx.reply(id, Response::Join(JoinAnswer::OtherMesh(mesh)));
        }
        if joiner.name == me.name {
            let holder = self.introduction(cx);
            cx.refuse(Refusal::NameTaken);
            cx.log.name_claimed(&joiner, &holder.target, now);
            return cx.reply(id, Response::Join(JoinAnswer::NameTaken(holder)));
        }
        if self.is_in(&joiner, cx) {
            let answer = self.admission(cx);
            return cx.reply(id, Response::Join(answer));
        }
        if let Some(why) = cx.dial_limiter.why_unreachable(&joiner.target, now.time) {
            cx.refuse(Refusal::JoinUnreachable);
            return cx.reply(id, Response::Join(JoinAnswer::Unreachable(why)));
        }
        // The dial-back is free for a node that answered us at this very target before. So a flood
        // of unknown joiners cannot keep a member out.
        let held = cx.members.named(&joiner.name).and_then(|slot| cx.members.get(slot));
        let is_known = held.is_some_and(|held| held.known && held.record.target == joiner.target);
        let full = cx.calls.in_flight(Counted::Joiner) >= JOINS_PENDING_MAX;
        if full || (!is_known && !cx.dial_limiter.may_dial_joiner(now.time)) {
            cx.refuse(Refusal::JoinsFull);
            return cx.reply(id, Response::Join(JoinAnswer::Busy));
        }
        let incumbent =
            cx.members.named(&joiner.name).and_then(|slot| cx.members.get(slot)).filter(|member| {
                let other = member.record.instance != joiner.instance
                    && member.record.target != joiner.target;
                other && member.liveness.status() != Status::Left
            });
        match incumbent.map(|member| Arc::clone(&member.record)) {
            Some(incumbent) => {
                let purpose = CallPurpose::Incumbent { request: id, joiner };
                cx.call(&incumbent, purpose, Request::Identify, IDENTIFY_TIMEOUT);
            }
            None => self.dial_back(id, joiner, cx),
        }
    }

    /// Whether the joiner needs no dial-back: this very node answered us at this very target
    /// before, our latest probe of it did not fail, and it is not suspected.
    fn is_in(&self, joiner: &Record, cx: &mut Context) -> bool {
        let held = cx.members.of_instance(joiner.instance).and_then(|slot| cx.members.get(slot));
        held.is_some_and(|held| {
            let is_healthy = held.proven
                && held.liveness.status() == Status::Alive
                && held.pair.failing_since().is_none();
            is_healthy && *held.record == *joiner && held.can_gossip
        })
    }

    pub(crate) fn incumbent_answered(
        &mut self,
        request: RequestId,
        joiner: Arc<Record>,
        result: Result<Response, CallError>,
        cx: &mut Context,
    ) {
        let now = cx.now;
        match IdentifyOutcome::evaluate(&joiner, result) {
            IdentifyOutcome::OtherIncarnation(record) if record.instance != joiner.instance => {
                cx.refuse(Refusal::NameTaken);
                cx.dial_limiter.refund_joiner();
                cx.log.name_claimed(&joiner, &record.target, now);
                cx.reply(request, Response::Join(JoinAnswer::NameTaken(record)));
            }
            // The holder of the name is alive but busy.
            IdentifyOutcome::Busy => cx.reply(request, Response::Join(JoinAnswer::Busy)),
            _ => self.dial_back(request, joiner, cx),
        }
    }

    fn dial_back(&mut self, request: RequestId, joiner: Arc<Record>, cx: &mut Context) {
        let peer = Arc::clone(&joiner);
        cx.call(
            &peer,
            CallPurpose::DialBack { request, joiner },
            Request::Identify,
            IDENTIFY_TIMEOUT,
        );
    }

    pub(crate) fn dial_back_answered(
        &mut self,
        request: RequestId,
        joiner: Arc<Record>,
        result: Result<Response, CallError>,
        cx: &mut Context,
    ) {
        let now = cx.now;
        // The joiner receives only what it needs. The details are for our own log.
        let (unreachable, reason) = match IdentifyOutcome::evaluate(&joiner, result) {
            IdentifyOutcome::Same(record) if record.mesh == joiner.mesh => {
                cx.dial_limiter.refund_joiner();
                cx.dial_limiter.remove(&joiner.target);
                let answer = self.admit(&record, &joiner.target, cx);
                return cx.reply(request, Response::Join(answer));
            }
            // The test has succeeded, so there is nothing to report.
            IdentifyOutcome::OtherName(record) if record.name.as_str() == WAY_BACK_NAME => {
                let answer = JoinAnswer::Unreachable(ANOTHER_ANSWERS.to_owned());
                return cx.reply(request, Response::Join(answer));
            }
            IdentifyOutcome::Same(record)
            | IdentifyOutcome::OtherIncarnation(record)
            | IdentifyOutcome::OtherName(record) => {
                (format!("another node answers there: {}", record.name), ANOTHER_ANSWERS)
            }
            IdentifyOutcome::Busy => return cx.reply(request, Response::Join(JoinAnswer::Busy)),
            IdentifyOutcome::Unexpected => {
                ("it gives an unexpected answer".to_owned(), ANOTHER_ANSWERS)
            }
            // The answer may have been waiting for this bot.
            IdentifyOutcome::NoAnswer(error)
                if error.failure == Failure::Timeout && cx.local_health.order_was_stalled() =>
            {
                return cx.reply(request, Response::Join(JoinAnswer::Busy));
            }
            IdentifyOutcome::NoAnswer(error) => {
                // Block the address only if nothing answered there. Otherwise anybody could keep a
                // living node out by claiming its address.
                let reason = reason_for_joiner(error.failure);
                cx.dial_limiter.failed(&joiner.target, Some(reason), now.time);
                (error.detail, reason)
            }
        };
        cx.refuse(Refusal::JoinUnreachable);
        cx.log.joiner_unreachable(&joiner, &unreachable, now);
        let who = format!("{} at {}: {unreachable}", joiner.name, joiner.target);
        cx.journal.record_joiner(now, who);
        cx.reply(request, Response::Join(JoinAnswer::Unreachable(reason.to_owned())));
    }

    /// Admits the node that answered at `dialled`. Its own answer counts, not the claims of the
    /// joiner.
    fn admit(&mut self, record: &Arc<Record>, dialled: &Target, cx: &mut Context) -> JoinAnswer {
        if cx
            .members
            .holder_elsewhere(record)
            .is_some_and(|slot| cx.members.get(slot).is_none_or(|member| member.proven))
        {
            // Another node has the same instance. The joiner takes a new one with its next
            // incarnation.
            cx.refuse(Refusal::InstanceTaken);
            return JoinAnswer::Outdated(record.incarnation);
        }
        if let Some(member) = cx.members.named(&record.name).and_then(|slot| cx.members.get(slot)) {
            let (held, left) = (&member.record, member.liveness.status() == Status::Left);
            let outdated = held.succession() > record.succession() && !member.gives_way_at(dialled);
            if outdated || (left && held.instance == record.instance) {
                return JoinAnswer::Outdated(held.incarnation);
            }
        }
        let record = if record.target == *dialled {
            Arc::clone(record)
        } else {
            Arc::new(Record { target: dialled.clone(), ..(**record).clone() })
        };
        let heard = Heard::answered(record);
        match self.learn(heard, Source::Succeeds, cx) {
            Some(_) => self.admission(cx),
            None => JoinAnswer::Busy,
        }
    }

    /// Admits a joiner. A bot that admits others is a member itself.
    fn admission(&mut self, cx: &mut Context) -> JoinAnswer {
        self.naming.become_member();
        JoinAnswer::Admitted(Arc::clone(cx.record()))
    }
}
