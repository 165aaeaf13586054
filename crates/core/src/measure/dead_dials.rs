//! Dials dead members. These dials and the seeds heal a partition.

use std::time::Duration;

use crate::context::liveness::Status;
use crate::context::members::Slot;
use crate::context::probes_in_flight::{Full, Lane, Purpose};
use crate::context::{Context, Timer};
use crate::limits::DEAD_DIAL_INTERVAL_OTHERS;

/// Dials a dead member if the limits allow it, and sets the time of its next dial.
pub(crate) fn dial_dead(slot: Slot, cx: &mut Context) {
    let now = cx.now.time;
    let Some(member) = cx.members.get(slot) else { return };
    let is_dead = member.liveness.status() == Status::Dead;
    let may_return = member.removed && !member.is_present();
    if !(is_dead || may_return) || !member.is_dialled {
        return;
    }
    let spread = 0.9 + 0.2 * cx.rng.f64();
    let admitted = cx.probes.admit(Lane::Dial, now);
    let pause = match admitted {
        // Many members are dead. Each waits for the budget, so that living members are still
        // measured. This is too frequent for `dial_interval`, which looks at all members.
        Err(Full::Budget(wait)) => wait.max(Duration::from_millis(10)).mul_f64(1.0 + cx.rng.f64()),
        _ if member.removed => DEAD_DIAL_INTERVAL_OTHERS.mul_f64(spread),
        _ => cx.dial_interval(slot).mul_f64(spread),
    };
    cx.deadlines.timers.set(Timer::Dial(slot), now + pause);
    if admitted.is_err() {
        return;
    }
    if member.proven || cx.dial_limiter.admit(&member.record.target, now).is_ok() {
        cx.order_probe(slot, Purpose::Dial);
    }
}
