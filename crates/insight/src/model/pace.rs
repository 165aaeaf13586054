//! How often a bot observes. The program and the simulator use the same rule.

use std::time::Duration;

/// A pause is this many times as long as the analysis, which so uses 1% of a CPU.
const PAUSE_FACTOR: u32 = 100;
/// The longest pause between two observations.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(30);
/// On an overloaded host, the time in which the analysis waited for the CPU counts as well. But the
/// verdict is needed most at such a time. So waiting extends the pause to at most this many times
/// the CPU time.
const OVERLOADED_FACTOR_MAX: u32 = 2_000;
/// The longest pause that waiting causes after a cheap analysis.
const OVERLOADED_CHEAP_PAUSE_MAX: Duration = Duration::from_secs(4);
/// The longest pause that waiting causes after any analysis.
const OVERLOADED_PAUSE_MAX: Duration = Duration::from_secs(10);

/// The pause after an observation that used so much CPU time, and took so long in all.
#[doc(hidden)]
pub fn pause_after(used: Duration, took: Duration) -> Duration {
    let overloaded_max =
        (used * OVERLOADED_FACTOR_MAX).clamp(OVERLOADED_CHEAP_PAUSE_MAX, OVERLOADED_PAUSE_MAX);
    let overloaded = (took * PAUSE_FACTOR).min(overloaded_max);
    (used * PAUSE_FACTOR).max(overloaded).min(PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_for_the_cpu_does_not_leave_an_old_verdict_for_long() {
        let ms = Duration::from_millis;
        for (used, took, pause) in [
            (1, 2, 200),
            (1, 300, 4_000),
            (3, 900, 6_000),
            (20, 900, 10_000),
            (150, 900, 15_000),
            (900, 900, 30_000),
        ] {
            assert_eq!(pause_after(ms(used), ms(took)), ms(pause), "{used} ms in {took} ms");
        }
    }
}
