//! Timestamps of samples. Receivers require that the timestamps of a series increase.

use std::sync::{LazyLock, Mutex, OnceLock};
use std::time::{Duration, Instant};

use crate::source::MetricSource;

/// How far timestamps may be ahead of the clock after it was set back. Prometheus rejects samples
/// that are further in the future, so it has none from a clock that was wrong by more than this.
const AHEAD_MAX_MILLIS: i64 = 10 * 60 * 1000;
/// While timestamps are ahead of the clock, they advance this many times slower than real time.
/// Readers see no new samples until the clock has caught up, so this phase should be short.
const SLOWER: u32 = 10;

/// One clock for the whole process, because a bot that restarts in it continues the same series.
static CLOCK: LazyLock<Mutex<Clock>> = LazyLock::new(Mutex::default);

/// The start time of this process, in milliseconds since the epoch.
static PROCESS_BEGAN: OnceLock<i64> = OnceLock::new();

/// Returns the timestamp for samples that are read now, in milliseconds since the epoch.
pub(super) fn now() -> i64 {
    canary_net::lock(&CLOCK).next(system(), Instant::now())
}

pub(super) fn process_began(source: &dyn MetricSource) -> i64 {
    *PROCESS_BEGAN.get_or_init(|| {
        // The system reports the start time relative to its boot time, which has a resolution of
        // seconds.
        let seconds = source.process_started();
        seconds.map_or(i64::MAX, |seconds| (seconds * 1000.0) as i64).min(system())
    })
}

/// Returns the system time in milliseconds since the epoch. The system clock can be set back.
pub(super) fn system() -> i64 {
    i64::try_from(canary_net::clock::wall().unix_millis()).unwrap_or(i64::MAX)
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// The latest timestamp, and when it was returned.
#[derive(Debug, Default)]
pub(super) struct Clock(Option<(i64, Instant)>);

impl Clock {
    /// Returns the system time, but always more than the previous timestamp. After the clock was
    /// set back, timestamps advance slowly until it has caught up.
    pub(super) fn next(&mut self, system: i64, now: Instant) -> i64 {
        let next = match self.0 {
            Some((latest, given)) if latest.saturating_sub(system) <= AHEAD_MAX_MILLIS => {
                system.max(latest + millis(now.duration_since(given) / SLOWER).max(1))
            }
            _ => system,
        };
        self.0 = Some((next, now));
        next
    }
}
