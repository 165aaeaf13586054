//! Handles the suspicions of other bots, and helps to refute those that are wrong.

use super::Detector;
use crate::context::liveness::{FailedAttempts, StatusChange};
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::{Context, Fact};
use crate::limits::{DEATH_AFTER_SILENCE, INQUIRERS, INQUIRY_PAUSE};
use crate::message::Suspicion;
use crate::util::time::Time;

impl Detector {
    /// Handles a suspicion that a peer sent, either in a push (`is_pushed`) or with its digest.
    pub(crate) fn suspicion_reported(
        &mut self,
        suspicion: Suspicion,
        is_pushed: bool,
        cx: &mut Context,
    ) {
        let now = cx.now;
        let Some(slot) = cx.members.of_instance(suspicion.instance) else {
            return;
        };
        if slot == ME {
            return cx.add(Fact::Accused);
        }
        if cx.local_health.input_is_stale(now.time) {
            // The message may have waited while our own loop stalled. Its age is unknown, and newer
            // evidence may have refuted it. If the suspicion still holds, peers send it again.
            return;
        }
        // This bot could not refute it in time, and will notice a death by itself.
        let only_calls = |member: &Member| !member.is_dialled && member.is_watched(now.time);
        if cx.members.get(slot).is_some_and(only_calls) {
            return;
        }
        let first_failure = now.time.back(suspicion.age);
        let attempts = FailedAttempts {
            refused: suspicion.refused,
            ..FailedAttempts::unanswered(first_failure, now)
        };
        let change = cx.suspect(slot, attempts);
        // Our own probes are no evidence for other bots. Only a heartbeat that is newer than the
        // first failure is.
        let has_newer_heartbeat =
            cx.members.get(slot).is_some_and(|member| member.liveness.beat_at() > first_failure);
        match change {
            // The answer to the digest carries the latest heartbeat.
            StatusChange::Refuted if !is_pushed => {}
            StatusChange::Refuted if has_newer_heartbeat => self.refute(slot, suspicion, cx),
            StatusChange::Refuted | StatusChange::Suspected => self.inquire(slot, suspicion, cx),
            _ => {}
        }
    }

    /// Requests a heartbeat from a node that another bot suspects, if our own probes of it succeed.
    /// The node may be alive but out of reach for others. Its heartbeat then refutes the suspicion.
    fn inquire(&mut self, slot: Slot, suspicion: Suspicion, cx: &mut Context) {
        if cx.local_health.is_starved(cx.now.time) && !cx.load.keeps_up() {
            return;
        }
        let Some(member) = cx.members.get(slot) else { return };
        let is_reached = member.proven
            && member.pair.main().latest().is_some()
            && member.pair.failing_since().is_none();
        if is_reached
            && self.is_first_reaction(slot, cx.now.time)
            && self.is_inquirer(cx)
            && self.inquiries.take(1.0, cx.now.time)
        {
            cx.add(Fact::SuspectedByPeers(slot, suspicion));
        }
    }

    /// Reports a suspicion that this bot can refute, if the suspicion could still lead to a death.
    fn refute(&mut self, slot: Slot, suspicion: Suspicion, cx: &mut Context) {
        if suspicion.age < DEATH_AFTER_SILENCE * 2 && self.is_first_reaction(slot, cx.now.time) {
            cx.add(Fact::Refuted(slot));
        }
    }

    /// Whether this bot may react to a suspicion of this member: once per [`INQUIRY_PAUSE`],
    /// because peers may repeat the suspicion.
    fn is_first_reaction(&mut self, slot: Slot, now: Time) -> bool {
        let reacted_at = self.reacted_at.get_mut(slot);
        let is_first = now.since(*reacted_at) > INQUIRY_PAUSE;
        if is_first {
            *reacted_at = now;
        }
        is_first
    }

    /// Whether this bot asks a suspected node this time. Usually about [`INQUIRERS`] random bots
    /// do. If many nodes are suspected, the mesh may be cut, and only few bots may reach both
    /// sides. Then every bot asks, unless its host is overloaded.
    fn is_inquirer(&mut self, cx: &mut Context) -> bool {
        let present = cx.members.present_known();
        let may_be_cut = !self.suspects.take(1.0, cx.now.time) && cx.load.keeps_up();
        may_be_cut || present <= INQUIRERS || cx.rng.usize(..present) < INQUIRERS
    }
}
