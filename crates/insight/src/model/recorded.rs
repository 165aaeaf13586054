//! The test of the diagnosis, for counts of attempts that were recorded earlier. It compares the
//! observed share of bad attempts with the share that chance explains.

use std::time::Duration;

use crate::model::{MODEL, impact, nats};

/// The largest share that is tested. The evidence is not defined for a share of 1.
const SHARE_MAX: f64 = 0.99;

/// The result of the test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weight {
    /// Chance explains the counts.
    Chance,
    /// A cause explains them better, but would not become an incident.
    Suspect,
    /// A cause would become an incident.
    Fault,
}

/// The evidence that more than the share `chance` of all attempts go wrong.
fn excess(bad: f64, all: f64, chance: f64) -> f64 {
    let share = (bad / all.max(1.0)).min(SHARE_MAX);
    if share > chance { nats(bad.min(all), all, share, chance) } else { 0.0 }
}

/// Tests `bad` attempts among `all`. `baseline` is the share that goes wrong at other times, and
/// `tries` the number of periods from which the caller chooses the worst.
pub fn weigh(bad: f64, all: f64, baseline: f64, tries: f64) -> Weight {
    let chance = baseline.clamp(MODEL.healthy_min, MODEL.healthy_max);
    let value = excess(bad, all, chance) - tries.ln();
    if value >= MODEL.opens && excess(bad, all, MODEL.healthy_max) >= MODEL.lead {
        Weight::Fault
    } else if value >= MODEL.explains {
        Weight::Suspect
    } else {
        Weight::Chance
    }
}

/// Whether people feel that a server `took` longer than `baseline`.
pub fn is_slow_answer(took: Duration, baseline: Duration) -> bool {
    impact::answer_slowness(took, baseline) >= 1.0
}

/// Whether chance explains that some attempts timed out, if the share `lossy` of the others lost a
/// packet. An attempt times out if its first packet is lost twice.
pub fn fail_by_chance(failed: f64, all: f64, lossy: f64) -> bool {
    let first_lost = lossy.min(MODEL.healthy_max) / 2.0;
    lossy > 0.0 && excess(failed, all, first_lost.powi(2)) < MODEL.opens_failing
}
