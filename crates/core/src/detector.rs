//! Failure detection. When an attempt fails, this bot verifies at once whether the cause is the
//! node, the path to it, or this bot itself.
//!
//! [`Detector`] owns the running verifications. A verification ends with a suspicion, or without a
//! verdict if there is newer evidence that the node is alive.

pub(crate) mod indirect_probe;
mod peer_suspicions;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::context::counters::Refusal;
use crate::context::liveness::{FailedAttempts, Liveness, Status, StatusChange};
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::output::Order;
use crate::context::per_member::PerMember;
use crate::context::probes_in_flight::{Lane, Purpose};
use crate::context::{CallPurpose, Context, Fact, PeerDeadline};
use crate::identity::Instance;
use crate::limits::{
    FEW_SUSPECTS, FLAP_PAUSE, FLAP_PAUSE_MAX, INDIRECT_PROBE_TIMEOUT, INDIRECT_PROBES, INQUIRIES,
    NODES_PER_VERIFICATION, REPEAT_DELAY, SILENCE_MAX, VERIFICATION_TIME, VERIFICATIONS_MAX,
    VERIFICATIONS_MIN, WATCHED_SILENCE_MAX,
};
use crate::message::{Answer, Request};
use crate::row::cell::Failure;
use crate::util::time::{ActiveTime, Time};
use crate::util::token_bucket::Bucket;

/// A verification of a member that failed to answer: this bot and a few peers probe it again.
#[derive(Debug)]
pub(crate) struct Verification {
    /// Identifies this verification. Answers to an earlier verification of the same member are
    /// ignored.
    number: Order,
    /// The overdue probe or call that started this verification, while nothing else has failed. If
    /// it is answered after all, the verification is dropped.
    raised_by: Option<Order>,
    first_failure: Time,
    /// `first_failure` on the active clock, which stops while this bot's loop does not run.
    first_failure_active: ActiveTime,
    /// Every attempt so far was refused.
    refused: bool,
    /// Own probes without a result, including those that are not sent yet.
    probes_open: u8,
    /// Peers that have not answered yet.
    indirect_open: u8,
    /// Own probes that this host could not carry out in time. They are no evidence about the
    /// member.
    discarded: u8,
    /// A peer could not reach the member either, or the member's address refused a probe.
    confirmed: bool,
}

impl Verification {
    /// Whether all own probes have ended and all peers have answered.
    fn is_complete(&self) -> bool {
        self.probes_open == 0 && self.indirect_open == 0
    }
}

/// Why a member is verified.
#[derive(Clone, Copy, Debug)]
enum VerificationTrigger {
    /// An attempt to reach it failed.
    Failed(Failure),
    /// The probe or call with this number is overdue.
    Overdue(Order),
    /// There has been no evidence of it for a long time.
    Silence,
}

impl VerificationTrigger {
    fn is_refusal(self) -> bool {
        matches!(self, Self::Failed(failure) if failure.is_refusal())
    }

    fn overdue_order(self) -> Option<Order> {
        match self {
            Self::Overdue(order) => Some(order),
            Self::Failed(_) | Self::Silence => None,
        }
    }
}

/// The open verifications, and the rate limit for heartbeat requests to nodes that other bots
/// suspect.
#[derive(Debug)]
pub(crate) struct Detector {
    open: BTreeMap<Slot, Verification>,
    /// When this bot last asked other members to probe each member.
    verified_at: PerMember<Time>,
    /// When this bot last reacted to a peer's suspicion of each member.
    reacted_at: PerMember<Time>,
    /// Limits the heartbeat requests to suspected nodes.
    inquiries: Bucket,
    /// Empty while peers suspect many nodes.
    suspects: Bucket,
}

impl Detector {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            open: BTreeMap::new(),
            verified_at: PerMember::default(),
            reacted_at: PerMember::default(),
            inquiries: Bucket::new(INQUIRIES, now),
            suspects: Bucket::new(FEW_SUSPECTS, now),
        }
    }

    /// Handles a failed attempt to reach a member.
    pub(crate) fn attempt_failed(&mut self, slot: Slot, failure: Failure, cx: &mut Context) {
        self.verify(slot, VerificationTrigger::Failed(failure), cx);
    }

    /// Handles an overdue probe or call, which was ordered under this number.
    pub(crate) fn attempt_overdue(&mut self, slot: Slot, order: Order, cx: &mut Context) {
        if !cx.local_health.is_starved(cx.now.time) {
            self.verify(slot, VerificationTrigger::Overdue(order), cx);
        }
    }

    /// Starts a verification of a member if one is needed, or adds to the one that is open.
    fn verify(&mut self, slot: Slot, trigger: VerificationTrigger, cx: &mut Context) {
        if let Some(verification) = self.open.get_mut(&slot) {
            verification.refused &= trigger.is_refusal();
            if verification.raised_by != trigger.overdue_order() {
                verification.raised_by = None;
            }
            return;
        }
        let Some(member) = cx.members.get(slot) else { return };
        if slot == ME || !needs_verification(member, trigger, cx) {
            return;
        }
        if self.is_pausing(slot, member, cx) || !self.has_room(cx) {
            return cx.refuse(Refusal::ChecksFull);
        }
        self.start(slot, member.record.instance, trigger, cx);
    }

    /// Whether a member that flaps was verified too recently for a host that does not keep up.
    fn is_pausing(&self, slot: Slot, member: &Member, cx: &Context) -> bool {
        let now = cx.now.time;
        let pause = (FLAP_PAUSE * cx.members.present() as u32).min(FLAP_PAUSE_MAX);
        !cx.load.keeps_up() && member.flaps(now) && now.since(self.verified_at.get(slot)) < pause
    }

    /// Whether the limits allow one more verification.
    fn has_room(&self, cx: &Context) -> bool {
        let open_max = (cx.members.present() / NODES_PER_VERIFICATION)
            .clamp(VERIFICATIONS_MIN, VERIFICATIONS_MAX);
        // Keep room for the second probe of every open verification, and two for the new one. The
        // probes of a verification that ended early hold their room until they time out.
        let probes_needed = self.open.len() + 2;
        self.open.len() < open_max && cx.probes.free(Lane::Verification) >= probes_needed
    }

    /// Orders the first own probe of a verification, and asks peers to probe the member.
    fn start(
        &mut self,
        slot: Slot,
        about: Instance,
        trigger: VerificationTrigger,
        cx: &mut Context,
    ) {
        let now = cx.now;
        // If no node answers at all, a few verifications are enough to find out that peers do not
        // answer either.
        let is_futile = self.open.len() >= VERIFICATIONS_MIN && cx.receives_nothing();
        let peers = if is_futile { Vec::new() } else { self.peers_to_ask(slot, cx) };
        let number = cx.outbox.number();
        let is_dialled = cx.members.get(slot).is_some_and(|member| member.is_dialled);
        let verification = Verification {
            number,
            raised_by: trigger.overdue_order(),
            first_failure: now.time,
            first_failure_active: now.active,
            refused: trigger.is_refusal(),
            probes_open: if is_dialled { 2 } else { 0 },
            indirect_open: peers.len() as u8,
            discarded: 0,
            confirmed: false,
        };
        self.open.insert(slot, verification);
        *self.verified_at.get_mut(slot) = now.time;
        cx.order_probe(slot, Purpose::Verification(number));
        cx.deadlines.peers.set(PeerDeadline::Repeat(slot), now.active + REPEAT_DELAY);
        let ends_at = now.active + VERIFICATION_TIME;
        cx.deadlines.peers.set(PeerDeadline::VerificationTimeout(slot), ends_at);
        for peer in peers {
            let Some(peer) = cx.members.get(peer) else { continue };
            let peer = Arc::clone(&peer.record);
            let purpose =
                CallPurpose::IndirectProbe { about, verification: number, sent_at: now.time };
            cx.call(&peer, purpose, Request::IndirectProbe(about), INDIRECT_PROBE_TIMEOUT);
        }
    }

    /// Chooses random peers that will probe the member `about`, or that it calls.
    fn peers_to_ask(&self, about: Slot, cx: &mut Context) -> Vec<Slot> {
        let mut peers = Vec::new();
        let Some(suspect) = cx.members.get(about) else { return peers };
        for (slot, member) in cx.members.others() {
            let is_in_touch =
                || cx.members.requires(member, suspect) || cx.members.requires(suspect, member);
            let may_be_down =
                member.liveness.status() != Status::Alive || self.open.contains_key(&slot);
            if slot != about && member.is_gossip_partner() && !may_be_down && is_in_touch() {
                peers.push(slot);
            }
        }
        let chosen = INDIRECT_PROBES.min(peers.len());
        for index in 0..chosen {
            let other = cx.rng.usize(index..peers.len());
            peers.swap(index, other);
        }
        peers.truncate(chosen);
        peers
    }

    /// Sends the second own probe of a verification.
    pub(crate) fn repeat(&self, slot: Slot, cx: &mut Context) {
        if let Some(verification) = self.open.get(&slot) {
            cx.order_probe(slot, Purpose::Verification(verification.number));
        }
    }

    /// The open verification of a member, if it has this number.
    fn verification_mut(&mut self, slot: Slot, number: Order) -> Option<&mut Verification> {
        self.open.get_mut(&slot).filter(|verification| verification.number == number)
    }

    /// Handles the result of an own probe for the verification with this number. `failure` is
    /// `None` if the probe shows nothing about the member.
    pub(crate) fn probed(
        &mut self,
        slot: Slot,
        number: Order,
        failure: Option<Failure>,
        cx: &mut Context,
    ) {
        let Some(verification) = self.verification_mut(slot, number) else { return };
        verification.probes_open = verification.probes_open.saturating_sub(1);
        match failure {
            Some(kind) => {
                verification.refused &= kind.is_refusal();
                verification.confirmed |= kind.is_refusal();
                verification.raised_by = None;
            }
            None => verification.discarded += 1,
        }
        self.conclude_if_complete(slot, cx);
    }

    /// Handles the answer of a peer that was asked to probe the member.
    pub(crate) fn peer_answered(
        &mut self,
        about: Instance,
        number: Order,
        asked_at: Time,
        answer: Answer,
        cx: &mut Context,
    ) {
        let Some(slot) = cx.members.of_instance(about) else {
            return;
        };
        if answer == Answer::Reached {
            return cx.reached_since(slot, asked_at);
        }
        let Some(verification) = self.verification_mut(slot, number) else { return };
        verification.indirect_open = verification.indirect_open.saturating_sub(1);
        if let Answer::Failed(kind) = answer {
            verification.refused &= kind.is_refusal();
            verification.confirmed = true;
            verification.raised_by = None;
        }
        self.conclude_if_complete(slot, cx);
    }

    /// An overdue probe or call was answered. Drops the verification that it started, unless
    /// another attempt has failed.
    pub(crate) fn overdue_answered(&mut self, slot: Slot, order: Order, cx: &mut Context) {
        if self.open.get(&slot).is_some_and(|verification| verification.raised_by == Some(order)) {
            self.cancel(slot, cx);
        }
    }

    fn conclude_if_complete(&mut self, slot: Slot, cx: &mut Context) {
        if self.open.get(&slot).is_some_and(Verification::is_complete) {
            self.conclude(slot, cx);
        }
    }

    /// Ends a verification in which no bot reached the member, and suspects the member. Newer
    /// evidence can refute the suspicion until its deadline. The suspicion is shared unless our own
    /// network may be at fault.
    pub(crate) fn conclude(&mut self, slot: Slot, cx: &mut Context) {
        let now = cx.now;
        let Some(verification) = self.cancel(slot, cx) else {
            return;
        };
        if verification.discarded > 0 {
            // This host could not probe the member properly. Other bots will verify it, and this
            // bot will try again.
            return;
        }
        let is_unconfirmed = !verification.confirmed && cx.members.present() >= 2;
        if is_unconfirmed && cx.local_health.was_silent_after(verification.first_failure) {
            // The cause may have been our own network: until some time after the failure, this bot
            // received nothing. Probe the member again, now that other nodes can be reached.
            return cx.add(Fact::Unclear(slot));
        }
        let is_private =
            is_unconfirmed && cx.local_health.received_nothing_since(verification.first_failure);
        let attempts = FailedAttempts {
            // If our own loop stalled, the first failure counts as that much later. Other bots then
            // have as long to refute the suspicion as without the stall.
            first_failure: now.time.back(now.active.since(verification.first_failure_active)),
            first_failure_active: verification.first_failure_active,
            refused: verification.refused && verification.is_complete(),
            is_private,
        };
        cx.suspect(slot, attempts);
    }

    /// Ends the verification of a member without a verdict.
    pub(crate) fn cancel(&mut self, slot: Slot, cx: &mut Context) -> Option<Verification> {
        cx.deadlines.peers.cancel(PeerDeadline::Repeat(slot));
        cx.deadlines.peers.cancel(PeerDeadline::VerificationTimeout(slot));
        self.open.remove(&slot)
    }

    /// Ends the verifications of members that are alive according to newer evidence.
    pub(crate) fn settle(&mut self, cx: &mut Context) {
        let mut settled = Vec::new();
        for (&slot, verification) in &self.open {
            let Some(member) = cx.members.get(slot) else { continue };
            if member.liveness.evidence_at() > verification.first_failure {
                settled.push(slot);
            }
        }
        for slot in settled {
            self.cancel(slot, cx);
        }
    }

    /// Verifies or suspects a member that has given no evidence for too long, although no probe of
    /// it failed. Runs once a second.
    pub(crate) fn check_silence(&mut self, slot: Slot, cx: &mut Context) {
        let now = cx.now;
        let is_alive = |member: &&Member| member.liveness.status() == Status::Alive;
        let Some(member) = cx.members.get(slot).filter(is_alive) else { return };
        let is_watched = member.is_watched(now.time);
        let mut silence = member.liveness.silence(now);
        if !member.is_dialled && !member.is_caller {
            // Its heartbeats come through others, so they wait while this bot is cut off.
            silence = silence.min(cx.local_health.receiving_for(now.time));
        }
        let silence_max = match member.is_dialled {
            _ if is_watched => WATCHED_SILENCE_MAX,
            true => SILENCE_MAX,
            false => SILENCE_MAX + cx.members.heartbeat_delay(),
        };
        // The probes of a bot that is cut off find that out.
        if silence <= silence_max || member.is_dialled && cx.local_health.is_isolated() {
            return;
        }
        if member.proven || is_watched && !member.is_dialled {
            self.verify(slot, VerificationTrigger::Silence, cx);
        } else {
            cx.suspect_silent(slot);
        }
    }
}

/// Whether a verification of a member can tell this bot anything new.
fn needs_verification(member: &Member, trigger: VerificationTrigger, cx: &Context) -> bool {
    let is_silent_caller = !member.is_dialled && matches!(trigger, VerificationTrigger::Silence);
    if !(member.is_partner() || is_silent_caller) || member.is_spared(cx.now.time) {
        return false;
    }
    if member.liveness.status() == Status::Suspect {
        // A suspect is verified again only to replace a private suspicion, once this bot receives
        // messages again.
        let may_replace = member.liveness.failed_attempts().is_some_and(|attempts| {
            attempts.is_private && !cx.local_health.received_nothing_since(attempts.first_failure)
        });
        if !may_replace {
            return false;
        }
    }
    // If only our own path to this member is broken, our failures are no news. Bots that can reach
    // the member will suspect it if it dies. In a mesh of two there is no other bot.
    let has_other_peers = cx.members.present() >= 2;
    !(has_other_peers && member.is_behind_a_broken_path(cx.now))
}

/// Handles the deadline of a suspicion.
pub(crate) fn death_due(slot: Slot, cx: &mut Context) {
    let Some(member) = cx.members.get(slot) else { return };
    if let Some(attempts) = member.liveness.failed_attempts()
        && let Some(deadline) = member.liveness.deadline()
        && cx.receives_nothing()
        && !attempts.refused
    {
        // This bot receives nothing from any node, so the fault is probably its own. Extend the
        // deadline once, by the same time again.
        let extended = deadline + attempts.death_after();
        if extended > cx.now.active {
            cx.deadlines.peers.set(PeerDeadline::Death(slot), extended);
            return;
        }
    }
    if cx.change_life(slot, Liveness::expire) == StatusChange::None
        && let Some(deadline) = cx.members.get(slot).and_then(|member| member.liveness.deadline())
    {
        cx.deadlines.peers.set(PeerDeadline::Death(slot), deadline);
    }
}

/// Handles a failed probe that was ordered at `ordered_at`. If this bot had contact with other
/// nodes before and after it, the fault is not its own, and it may share a death that it kept
/// private.
pub(crate) fn confirm_death(slot: Slot, ordered_at: Time, cx: &mut Context) {
    if cx.local_health.received_around(ordered_at)
        && let Some(member) = cx.members.get_mut(slot)
        && member.liveness.confirm()
    {
        member.changed_at = cx.now.time;
    }
}
