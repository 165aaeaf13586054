//! The clocks of this host.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use canary_core::{Now, Time, Wall};
use rustix::time::{ClockId, clock_gettime};

/// Keeps the clock's origin further back than any retention, as the core requires.
const ORIGIN: Duration = Duration::from_secs(2 * 366 * 24 * 3600);
/// The clock that includes the time for which the host was suspended.
#[cfg(target_os = "linux")]
const MONOTONIC: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const MONOTONIC: ClockId = ClockId::Monotonic;

/// Reads both clocks: the monotonic one, and the wall clock.
pub fn now() -> Now {
    let time = Time::from_micros((ORIGIN + monotonic()).as_micros() as u64);
    Now { time, wall: wall() }
}

/// Reads the wall clock.
pub fn wall() -> Wall {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Wall::from_unix_millis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// The time of this host's clock that was `ago`, in microseconds modulo 2^32. Only the difference
/// between two such times has a meaning.
pub fn micros_ago(ago: Duration) -> u32 {
    monotonic().saturating_sub(ago).as_micros() as u32
}

/// The CPU time that this thread has used.
pub fn cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}

fn monotonic() -> Duration {
    Duration::try_from(clock_gettime(MONOTONIC)).unwrap_or_default()
}
