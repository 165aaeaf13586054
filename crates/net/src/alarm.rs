//! A timer of the kernel for code that waits all the time.
//!
//! If a timer of the runtime is half a second ahead, it wakes the process two or three times before
//! it is due, and once when it is set. For an idle bot, that would be most of its work.

use std::os::fd::OwnedFd;
use std::sync::LazyLock;
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe::Receiver;
use tokio::time::Instant;

/// The timer may fire this much too early. It is then set again.
const SLACK: Duration = Duration::from_millis(1);

/// The first multiple of `period` after `at`. All tasks of a process count from the same instant, so
/// that one wake-up serves all that are due.
pub(crate) fn aligned(at: Instant, period: Duration) -> Instant {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    let into = at.saturating_duration_since(*START).as_nanos() % period.as_nanos().max(1);
    at + period.saturating_sub(Duration::from_nanos(u64::try_from(into).unwrap_or(u64::MAX)))
}

/// Wakes one task at a time that can change.
#[derive(Debug)]
pub struct Alarm {
    /// `None` if the kernel has no such timers; the runtime's timers are used then. A timer is read
    /// like a pipe, and returns how often it fired.
    timer: Option<Receiver>,
    /// When the timer fires. `None` after it has fired.
    set_for: Option<Instant>,
}

impl Default for Alarm {
    fn default() -> Self {
        Self {
            timer: timer().and_then(|timer| Receiver::from_owned_fd_unchecked(timer).ok()),
            set_for: None,
        }
    }
}

impl Alarm {
    /// Waits for `pause`.
    pub async fn after(&mut self, pause: Duration) {
        self.wait(Instant::now() + pause).await;
    }

    /// Waits for the next multiple of `period`, together with other regular tasks of this process.
    pub async fn tick(&mut self, period: Duration) {
        self.wait(aligned(Instant::now(), period)).await;
    }

    /// The same, but earlier than the other tasks by `lead`.
    pub async fn tick_ahead(&mut self, period: Duration, lead: Duration) {
        self.wait(aligned(Instant::now() + lead, period) - lead).await;
    }

    /// When the timer of the kernel fires, if it is set.
    pub fn set_for(&self) -> Option<Instant> {
        self.set_for
    }

    /// Waits until `at`.
    pub async fn wait(&mut self, at: Instant) {
        let Some(timer) = &mut self.timer else {
            return tokio::time::sleep_until(at).await;
        };
        loop {
            // Setting the timer again costs less than waking up without need.
            if self.set_for.is_none_or(|set_for| at < set_for || at > set_for + SLACK) {
                let pause = at.saturating_duration_since(Instant::now());
                if pause.is_zero() || !set(timer, pause) {
                    return;
                }
                self.set_for = Some(at);
            }
            // A timer returns 8 bytes. The short read tells tokio that nothing is left.
            if timer.read(&mut [0; 16]).await.is_err() {
                return;
            }
            self.set_for = None;
        }
    }
}

#[cfg(target_os = "linux")]
fn timer() -> Option<OwnedFd> {
    use rustix::time::{TimerfdClockId, TimerfdFlags, timerfd_create};
    let flags = TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC;
    timerfd_create(TimerfdClockId::Monotonic, flags).ok()
}

#[cfg(not(target_os = "linux"))]
fn timer() -> Option<OwnedFd> {
    None
}

/// Sets the timer to fire after `pause`, which must not be zero. This also clears an earlier
/// expiry.
#[cfg(target_os = "linux")]
fn set(timer: &Receiver, pause: Duration) -> bool {
    use rustix::time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_settime};
    let once = Timespec { tv_sec: 0, tv_nsec: 0 };
    let Ok(it_value) = Timespec::try_from(pause) else { return false };
    let new = Itimerspec { it_interval: once, it_value };
    timerfd_settime(timer, TimerfdTimerFlags::empty(), &new).is_ok()
}

#[cfg(not(target_os = "linux"))]
fn set(_: &Receiver, _: Duration) -> bool {
    false
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[tokio::test]
    async fn it_wakes_in_time_however_often_it_is_moved() {
        let mut alarm = Alarm::default();
        let begun = Instant::now();
        let after = |ms| begun + Duration::from_millis(ms);
        // Another event comes first, even if this process was stopped for a while.
        for (at, event) in [(after(60), after(10)), (after(30), after(15))] {
            tokio::select! {
                biased;
                () = tokio::time::sleep_until(event) => {}
                () = alarm.wait(at) => panic!("too soon"),
            }
        }
        for at in [after(40), after(20), after(90)] {
            alarm.wait(at).await;
            assert!(Instant::now() >= at, "{:?} after the start", begun.elapsed());
        }
        assert!(tokio::time::timeout(Duration::from_secs(5), alarm.wait(after(120))).await.is_ok());
    }
}
