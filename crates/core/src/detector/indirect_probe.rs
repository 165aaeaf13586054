//! Probes that this bot sends for the verifications of other bots.

use crate::context::counters::Refusal;
use crate::context::members::{ME, Slot};
use crate::context::output::RequestId;
use crate::context::probes_in_flight::{Lane, Purpose};
use crate::context::{Context, PeerDeadline};
use crate::identity::Instance;
use crate::limits::WATCH_INTERVAL;
use crate::message::{Answer, Response};

/// Probes a node for a peer that failed to reach it. For a node that this bot does not dial, its
/// latest call is the answer.
pub(crate) fn probe_for_peer(id: RequestId, about: Instance, cx: &mut Context) {
    if let Some(member) = cx.members.member_of_instance(about).filter(|member| !member.is_dialled) {
        let has_called = member.called_at.is_some_and(|at| cx.now.time.since(at) <= WATCH_INTERVAL);
        let answer = if has_called { Answer::Reached } else { Answer::Unknown };
        return cx.reply(id, Response::IndirectProbe(answer));
    }
    match cx.members.of_instance(about) {
        Some(ME) => cx.reply(id, Response::IndirectProbe(Answer::Reached)),
        Some(slot) if may_probe_for_peers(slot, cx) => order_probe_for_peer(id, slot, cx),
        _ => {
            cx.refuse(Refusal::IndirectProbesFull);
            cx.reply(id, Response::IndirectProbe(Answer::Unknown));
        }
    }
}

/// The peer gets its answer when the probe ends or is overdue.
fn order_probe_for_peer(id: RequestId, slot: Slot, cx: &mut Context) {
    let Some(member) = cx.members.get(slot) else { return };
    let overdue_at = cx.now.active + member.pair.verify_after(cx.config.probe_timeout);
    if let Some(probe) = cx.order_probe(slot, Purpose::IndirectProbe(id)) {
        cx.deadlines.peers.set(PeerDeadline::SlowProbe(probe), overdue_at);
    }
}

fn may_probe_for_peers(slot: Slot, cx: &mut Context) -> bool {
    cx.members.get(slot).is_some_and(|member| member.proven)
        && cx.probes.admit(Lane::IndirectProbe, cx.now.time).is_ok()
}
