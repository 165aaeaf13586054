//! Reads one attempt of a check as evidence about each [`Impairment`].

use std::sync::Arc;
use std::time::Duration;

use canary_core::check_path::{self, OUTAGE_FAILURES, PathAttempt, Timed};
use canary_core::reach::Limits;
use canary_core::{Record, ServiceCheck};

use super::search::HostResult;
use crate::model::recorded::is_slow_answer;
use crate::types::incident::{Delay, Impairment};

/// How the attempts of one check are judged.
#[derive(Debug)]
pub(super) struct Standard {
    pub(super) limits: Limits,
    round_trips: u8,
}

impl Standard {
    /// `None` if only the outages of the check count.
    pub(super) fn of(check: &ServiceCheck) -> Option<Self> {
        Some(Self {
            limits: check_path::limits(check)?,
            round_trips: check_path::round_trips(check),
        })
    }

    /// Whether a limit of the check decides, and not the baseline.
    pub(super) fn has_limit(&self, impairment: Impairment) -> bool {
        match impairment {
            Impairment::Loss => self.limits.loss().is_some(),
            _ => impairment.is_delay() && self.limits.rtt.is_some(),
        }
    }

    /// `None` if the attempt shows nothing about this impairment. A failure counts with the next
    /// success, which shows that it was no outage.
    pub(super) fn result(
        &self,
        impairment: Impairment,
        host: &Arc<Record>,
        attempt: &PathAttempt,
    ) -> Option<HostResult> {
        if attempt.failure.is_some() {
            return None;
        }
        let mut result = HostResult::new(host, attempt.at, false);
        match (impairment, self.limits.rtt) {
            // The packets that it has lost belong to the outage before it.
            (Impairment::Loss | Impairment::Errors, _)
                if attempt.failed_before >= OUTAGE_FAILURES =>
            {
                return None;
            }
            (Impairment::Loss, _) => {
                result.bad = attempt.lost.min(self.round_trips).into();
                result.all = self.round_trips.into();
            }
            (Impairment::Errors, _) => {
                result.bad = attempt.failed_before.into();
                result.all += result.bad;
            }
            (Impairment::DeadAddress, _) => result.bad = attempt.has_dead_address.into(),
            (Impairment::SlowPath, None) => result.slow = delay(attempt.round_trip?),
            (Impairment::SlowAnswer, None) => result.slow = felt_delay(attempt.answer?),
            (Impairment::SlowLookUp, None) => result.slow = felt_delay(attempt.look_up?),
            (Impairment::SlowPath, Some(limit)) => {
                let took = self.time_after_look_up(attempt)?;
                result.slow = (took > limit).then_some(Delay { took, baseline: limit });
            }
            (Impairment::SlowAnswer, Some(_)) => return None,
            (Impairment::SlowLookUp, Some(limit)) => {
                // A limit for the round trip may be shorter than any look-up.
                let took = attempt.look_up?.took.decode();
                let left = limit.checked_sub(self.time_after_look_up(attempt)?)?;
                let is_slow = took > left && is_slow_answer(took, Duration::ZERO);
                result.slow = is_slow.then_some(Delay { took, baseline: left });
            }
        }
        result.bad += f64::from(result.slow.is_some());
        Some(result)
    }

    /// `None` if the attempt waited for a lost packet.
    fn time_after_look_up(&self, attempt: &PathAttempt) -> Option<Duration> {
        let of_network =
            attempt.round_trip.map(|timed| timed.took.decode() * self.round_trips.into());
        let of_server = attempt.answer.map(|timed| timed.took.decode());
        let parts = of_network.into_iter().chain(of_server);
        parts.reduce(|one, other| one + other).filter(|_| attempt.lost == 0)
    }
}

fn delay(timed: Timed) -> Option<Delay> {
    Some(Delay { took: timed.took.decode(), baseline: timed.exceeded?.decode() })
}

/// Programs vary far more than networks do.
fn felt_delay(timed: Timed) -> Option<Delay> {
    delay(timed).filter(|delay| is_slow_answer(delay.took, delay.baseline))
}
