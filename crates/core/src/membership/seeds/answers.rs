//! Acts on the answers to the join requests of this bot.

use std::sync::Arc;

use crate::context::members::Slot;
use crate::context::output::{CallError, Output};
use crate::context::{Context, Fact, IdentifyOutcome};
use crate::identity::{Record, Target};
use crate::limits::{BUSY_TARGET_WAIT, JOIN_BACKOFF_MIN, NEIGHBOURS_MAX};
use crate::membership::Membership;
use crate::membership::incarnations::RecordSource;
use crate::message::{Heard, JoinAnswer, Response};
use crate::util::time::Time;

impl Membership {
    /// Handles the result of a join request. `target` is `None` if the request went to no seed.
    pub(crate) fn join_answered(
        &mut self,
        target: Option<Target>,
        sent_at: Time,
        result: Result<Response, CallError>,
        cx: &mut Context,
    ) {
        let index = target.as_ref().and_then(|target| self.seeds.find(target));
        if let Some(seed) = self.seeds.asked_mut(index) {
            seed.asking = false;
        }
        match result {
            Ok(Response::Join(answer)) => self.follow_join_answer(target, sent_at, answer, cx),
            Ok(Response::Busy) => self.follow_join_answer(target, sent_at, JoinAnswer::Busy, cx),
            Ok(_) => self.not_admitted(index, "it sent an unexpected response".to_owned(), cx),
            Err(error) => {
                self.not_admitted(index, error.detail, cx);
                if let Some(seed) = self.seeds.asked_mut(index) {
                    seed.failure = Some(error.failure);
                }
            }
        }
    }

    fn follow_join_answer(
        &mut self,
        target: Option<Target>,
        sent_at: Time,
        answer: JoinAnswer,
        cx: &mut Context,
    ) {
        let index = target.as_ref().and_then(|target| self.seeds.find(target));
        match answer {
            JoinAnswer::Admitted(record) => {
                if let Some(slot) = self.admitted_by(index, record, target.as_ref(), cx) {
                    cx.add(Fact::Admitted { slot, waited: cx.now.time.since(sent_at) });
                }
            }
            JoinAnswer::Yourself => {
                self.seed_answered(index, cx.record().instance, cx);
            }
            JoinAnswer::NameTaken(holder) => {
                let reason = format!(
                    "the name {} is already used by a running node at {}",
                    holder.name, holder.target
                );
                self.not_admitted(index, reason, cx);
                if !cx.members.dials(&holder) {
                    // This bot cannot check the claim. It asks again, until the name is free.
                } else if self.naming.starts() {
                    self.ask_holder(target, holder, cx);
                } else {
                    self.identify_claimant(holder, cx);
                }
            }
            JoinAnswer::Outdated(incarnation) => {
                // Several seeds may reject the same incarnation, and only the first such answer
                // counts. Do not outdo an implausible incarnation: peers would reject the next one,
                // too.
                let own = cx.record().incarnation;
                if incarnation >= own && incarnation.can_be_outdone_by(own) {
                    self.reincarnate(incarnation, cx);
                }
                self.set_seed_timer(index, JOIN_BACKOFF_MIN, cx);
            }
            JoinAnswer::Unreachable(why) => {
                let reason = format!("it cannot reach this bot at {}: {why}", cx.record().target);
                self.not_admitted(index, reason, cx);
            }
            JoinAnswer::Busy => {
                let longest = cx.config.join_interval.max(BUSY_TARGET_WAIT);
                self.back_off(index, "it is too busy".to_owned(), longest, cx);
            }
            JoinAnswer::Deferred { why, pause } => {
                self.not_admitted(index, why.to_owned(), cx);
                if let Some(seed) = self.seeds.asked_mut(index) {
                    seed.is_deferred = true;
                }
                if let Some(pause) = pause {
                    self.set_seed_timer(index, cx.config.join_interval.max(pause), cx);
                }
            }
            JoinAnswer::Unknown(number) => {
                let reason = format!(
                    "it sent a response that only a newer version understands (code {number})"
                );
                self.not_admitted(index, reason, cx);
            }
            JoinAnswer::OtherMesh(theirs) => {
                let theirs = theirs.as_str();
                let ours = cx.record().mesh.as_str();
                let reason = format!(
                    "it belongs to the mesh {theirs:?} and this bot to {ours:?}; set the same \
                     --mesh-name on both"
                );
                self.not_admitted(index, reason, cx);
            }
        }
    }

    /// Handles the answer of the node that has our name according to a peer. Only its own answer
    /// ends this bot.
    pub(crate) fn holder_answered(
        &mut self,
        seed: Option<Target>,
        holder: &Record,
        result: Result<Response, CallError>,
        cx: &mut Context,
    ) {
        if !self.naming.starts() {
            return;
        }
        match IdentifyOutcome::evaluate(cx.record(), result) {
            IdentifyOutcome::OtherIncarnation(record)
                if record.instance != cx.record().instance =>
            {
                cx.outbox.push(Output::NameTaken(record));
            }
            _ => {
                let index = seed.as_ref().and_then(|target| self.seeds.find(target));
                let reason = format!(
                    "it says that a node at {} is using this bot's name, but nothing responds \
                     there under that name",
                    holder.target
                );
                self.not_admitted(index, reason, cx);
            }
        }
    }

    /// Handles the admission of this bot by the node of `record`. Returns that member if it may
    /// know nodes that gossip does not bring.
    fn admitted_by(
        &mut self,
        index: Option<u32>,
        record: Arc<Record>,
        dialled: Option<&Target>,
        cx: &mut Context,
    ) -> Option<Slot> {
        self.naming.become_member();
        self.seed_answered(index, record.instance, cx);
        if let Some(seed) = self.seeds.asked_mut(index) {
            seed.held_by = Some(record.name.clone());
        }
        if record.name == cx.record().name {
            return None;
        }
        // A node that answered at its own target is proven. Behind another address, its record is
        // only a report.
        let source = if dialled == Some(&record.target) {
            RecordSource::Answered
        } else {
            RecordSource::Reported(record.instance)
        };
        let held = cx.members.member_of_instance(record.instance);
        let is_news = held.is_none_or(|member| !member.is_present())
            || cx.members.present_gossipers() <= NEIGHBOURS_MAX;
        let slot = self.learn(Heard::answered(record), source, cx)?;
        is_news.then_some(slot)
    }
}
