//! Admission: a joiner is accepted once it has answered at the target that it claims. If
//! this bot need not reach the joiner, its credentials are enough, and its target stays unproven.

use std::sync::Arc;

use super::Membership;
use super::incarnations::RecordSource;
use crate::context::counters::Refusal;
use crate::context::liveness::Status;
use crate::context::member::Member;
use crate::context::members::ME;
use crate::context::output::{CallError, RequestId};
use crate::context::{CallPurpose, Context, CountedCall, IdentifyOutcome};
use crate::identity::{Record, Target};
use crate::limits::{
    IDENTIFY_TIMEOUT, JOINS_PENDING_MAX, VERIFY_AFTER, WATCH_INTERVAL, WAY_BACK_INCARNATION,
    WAY_BACK_NAME,
};
use crate::message::{Heard, JoinAnswer, Request, Response};
use crate::row::cell::Failure;

/// The answer to a joiner at whose target another node, or no bot, answers.
const ANOTHER_ANSWERS: &str = "another answers there";
/// The answer to a joiner that this bot need not reach, in a mesh that anybody may join.
const CREDENTIALS_MISSING: &str = "no connection; an outbound-only host can only join a mesh that \
    uses a mesh token or certificates";

/// The answer to a host that tests its way back, if this bot need not reach it.
const OTHER_RULES: &str =
    "its reachability rules don't require that; use the same --reach and --never on this host";

/// The answer to a joiner after a failed dial-back. It is enough to correct the joiner's set-up,
/// and too little to scan other hosts through this bot.
fn reason_for_joiner(failure: Failure) -> &'static str {
    match failure {
        Failure::Tls | Failure::Auth => {
            "the credentials presented at that address were rejected; compare the certificates and \
             mesh tokens on both nodes"
        }
        Failure::Protocol | Failure::Identity => ANOTHER_ANSWERS,
        Failure::Dns
        | Failure::Refused
        | Failure::Unreachable
        | Failure::Timeout
        | Failure::Reset
        | Failure::Local
        | Failure::PortOpen
        | Failure::TooLarge
        | Failure::Other => "no connection",
    }
}

impl Membership {
    /// Handles a request to join. The claims of the joiner are accepted only once it has answered
    /// at its target.
    pub(crate) fn handle_join(
        &mut self,
        request: RequestId,
        joiner: Arc<Record>,
        cx: &mut Context,
    ) {
        if let Some(answer) = self.answer_without_call(&joiner, cx) {
            return cx.reply(request, Response::Join(answer));
        }
        if !may_check(&joiner, cx) {
            cx.refuse(Refusal::JoinsFull);
            return cx.reply(request, Response::Join(JoinAnswer::Busy));
        }
        match cx.members.member_named(&joiner.name) {
            Some(holder) if is_incumbent(holder, &joiner) => {
                let incumbent = Arc::clone(&holder.record);
                let purpose = CallPurpose::Incumbent { request, joiner };
                cx.call(&incumbent, purpose, Request::Identify, IDENTIFY_TIMEOUT);
            }
            _ => self.verify_joiner(request, joiner, cx),
        }
    }

    /// Calls the target that a joiner claims, unless its credentials admit it.
    fn verify_joiner(&mut self, request: RequestId, joiner: Arc<Record>, cx: &mut Context) {
        if self.needs_no_dial_back(&joiner, cx) {
            cx.dial_limiter.refund_joiner();
            let answer = match joiner.incarnation.0 {
                WAY_BACK_INCARNATION => JoinAnswer::Unreachable(OTHER_RULES.to_owned()),
                _ => self.admit(&joiner, &joiner.target, cx),
            };
            return cx.reply(request, Response::Join(answer));
        }
        let purpose = CallPurpose::DialBack { request, joiner: Arc::clone(&joiner) };
        cx.call(&joiner, purpose, Request::Identify, IDENTIFY_TIMEOUT);
    }

    fn needs_no_dial_back(&self, joiner: &Record, cx: &Context) -> bool {
        self.are_credentials_required && !cx.members.dials(joiner)
    }

    /// The answer to a joiner, if this bot has to call no node for it.
    fn answer_without_call(&mut self, joiner: &Record, cx: &mut Context) -> Option<JoinAnswer> {
        let now = cx.now;
        let me = cx.record();
        if joiner.instance == me.instance || cx.members.formerly(joiner.instance) == Some(ME) {
            return Some(JoinAnswer::Yourself);
        }
        if joiner.mesh != me.mesh {
            let mesh = me.mesh.clone();
            cx.refuse(Refusal::OtherMesh);
            cx.log.other_mesh(joiner, now);
            return Some(JoinAnswer::OtherMesh(mesh));
        }
        if joiner.name == me.name {
            let holder = self.introduction(cx);
            cx.refuse(Refusal::NameTaken);
            cx.log.name_claimed(joiner, &holder.target, now);
            return Some(JoinAnswer::NameTaken(holder));
        }
        if is_healthy_member(joiner, cx) {
            return Some(self.admission(cx));
        }
        let holder = cx.members.member_named(&joiner.name);
        if let Some(holder) = holder.filter(|holder| holds_name_unasked(holder, joiner, cx)) {
            let holder = Arc::clone(&holder.record);
            cx.refuse(Refusal::NameTaken);
            // At the same target, it may be the same host after a crash.
            if holder.target != joiner.target {
                cx.log.name_claimed(joiner, &holder.target, now);
            }
            return Some(JoinAnswer::NameTaken(holder));
        }
        if self.needs_no_dial_back(joiner, cx) {
            return None;
        }
        if let Some(why) = cx.dial_limiter.why_unreachable(&joiner.target, now.time) {
            cx.refuse(Refusal::JoinUnreachable);
            return Some(JoinAnswer::Unreachable(why));
        }
        None
    }

    /// Handles the answer of the node that holds the name which a joiner claims.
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
            _ => self.verify_joiner(request, joiner, cx),
        }
    }

    /// Handles the result of the call to the target that a joiner claims.
    pub(crate) fn dial_back_answered(
        &mut self,
        request: RequestId,
        joiner: Arc<Record>,
        result: Result<Response, CallError>,
        cx: &mut Context,
    ) {
        let answer = match IdentifyOutcome::evaluate(&joiner, result) {
            IdentifyOutcome::Same(record) if record.mesh == joiner.mesh => {
                cx.dial_limiter.refund_joiner();
                cx.dial_limiter.remove(&joiner.target);
                self.admit(&record, &joiner.target, cx)
            }
            // The joiner only tested whether this bot can reach it. That has succeeded, so there is
            // nothing to log.
            IdentifyOutcome::OtherName(record) if record.name.as_str() == WAY_BACK_NAME => {
                JoinAnswer::Unreachable(ANOTHER_ANSWERS.to_owned())
            }
            IdentifyOutcome::Same(record)
            | IdentifyOutcome::OtherIncarnation(record)
            | IdentifyOutcome::OtherName(record) => {
                let detail = format!("a different node responds at that address: {}", record.name);
                report_unreachable(&joiner, &detail, cx);
                JoinAnswer::Unreachable(ANOTHER_ANSWERS.to_owned())
            }
            IdentifyOutcome::Busy => JoinAnswer::Busy,
            IdentifyOutcome::Unexpected => {
                report_unreachable(&joiner, "it sent an unexpected response", cx);
                JoinAnswer::Unreachable(ANOTHER_ANSWERS.to_owned())
            }
            // The answer may have been waiting while the loop of this bot stalled.
            IdentifyOutcome::NoAnswer(error)
                if error.failure == Failure::Timeout && cx.local_health.order_was_stalled() =>
            {
                JoinAnswer::Busy
            }
            IdentifyOutcome::NoAnswer(error) => {
                // Block the address only if nothing answered there. Otherwise anybody could keep a
                // living node out by claiming its address.
                let reason = match cx.members.dials(&joiner) {
                    true => reason_for_joiner(error.failure),
                    false => CREDENTIALS_MISSING,
                };
                cx.dial_limiter.failed(&joiner.target, Some(reason), cx.now.time);
                report_unreachable(&joiner, &error.detail, cx);
                JoinAnswer::Unreachable(reason.to_owned())
            }
        };
        cx.reply(request, Response::Join(answer));
    }

    /// Admits the node that answered at `dialled`. Its own answer counts, not the claims of the
    /// joiner.
    fn admit(&mut self, record: &Arc<Record>, dialled: &Target, cx: &mut Context) -> JoinAnswer {
        if let Some(slot) = cx.members.holder_elsewhere(record)
            && cx.members.get(slot).is_none_or(|member| member.proven)
        {
            // Another node has the same instance. The joiner takes a new one with its next
            // incarnation.
            cx.refuse(Refusal::InstanceTaken);
            return JoinAnswer::Outdated(record.incarnation);
        }
        if let Some(member) = cx.members.member_named(&record.name) {
            let held = &member.record;
            let is_outdated =
                held.succession() > record.succession() && !member.gives_way_at(dialled);
            let has_left =
                held.instance == record.instance && member.liveness.status() == Status::Left;
            if is_outdated || has_left {
                return JoinAnswer::Outdated(held.incarnation);
            }
        }
        let record = if record.target == *dialled {
            Arc::clone(record)
        } else {
            Arc::new(Record { target: dialled.clone(), ..(**record).clone() })
        };
        let heard = Heard::answered(record);
        match self.learn(heard, RecordSource::Succeeds, cx) {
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

/// Whether the joiner needs no dial-back: this very node answered at this very target before, the
/// latest probe of it did not fail, and it is not suspected.
fn is_healthy_member(joiner: &Record, cx: &Context) -> bool {
    let Some(member) = cx.members.member_of_instance(joiner.instance) else { return false };
    *member.record == *joiner
        && member.proven
        && member.can_gossip
        && member.liveness.status() == Status::Alive
        && member.pair.failing_since().is_none()
}

/// Whether the limits allow the calls that check a joiner. Charges them to the budget.
fn may_check(joiner: &Record, cx: &mut Context) -> bool {
    if cx.calls.in_flight(CountedCall::Joiner) >= JOINS_PENDING_MAX {
        return false;
    }
    // The dial-back is free for a node that answered at this very target before. So a flood of
    // unknown joiners cannot keep a member out.
    let holder = cx.members.member_named(&joiner.name);
    let is_known =
        holder.is_some_and(|holder| holder.known && holder.record.target == joiner.target);
    is_known || cx.dial_limiter.may_dial_joiner(cx.now.time)
}

/// Whether the holder of the joiner's name is another node that may still run, and can be asked.
fn is_incumbent(holder: &Member, joiner: &Record) -> bool {
    holder.is_dialled
        && holder.record.instance != joiner.instance
        && holder.record.target != joiner.target
        && holder.liveness.status() != Status::Left
}

/// Whether the holder of the joiner's name is another node that this bot does not dial, and that is
/// known to have run a moment ago.
fn holds_name_unasked(holder: &Member, joiner: &Record, cx: &Context) -> bool {
    !holder.is_dialled
        && holder.record.instance != joiner.instance
        && holder.is_present()
        && holder.liveness.silence(cx.now) <= WATCH_INTERVAL + VERIFY_AFTER
}

/// Counts and logs a failed dial-back. The `detail` is only for this bot: the joiner must not
/// receive it.
fn report_unreachable(joiner: &Record, detail: &str, cx: &mut Context) {
    cx.refuse(Refusal::JoinUnreachable);
    cx.log.joiner_unreachable(joiner, detail, cx.now);
    let entry = format!("{} at {}: {detail}", joiner.name, joiner.target);
    cx.journal.record_joiner(cx.now, entry);
}
