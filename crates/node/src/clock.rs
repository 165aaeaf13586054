//! The host's clocks, and a check whether this process was able to run.

use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

pub(crate) use canary_net::clock::{micros_ago, now};
use tokio::sync::Notify;

/// How often the watch checks the event loop.
const WATCH_TICK: Duration = Duration::from_millis(50);
/// On a busy host, timers are normally late by up to this much. This lateness is not added up,
/// because long probes would then be discarded before short ones.
const WATCH_SLACK: Duration = Duration::from_millis(50);

/// Adds up the time by which this process's event loop was late, so that a measurement does not
/// count it as network latency. The watch runs only during long measurements, and on the thread
/// that measures.
#[derive(Debug)]
pub(crate) struct StallWatch {
    late_micros: AtomicU64,
    ticked_at: AtomicU64,
    /// Number of long measurements under way.
    measuring: AtomicU64,
    began: Notify,
}

impl StallWatch {
    pub(crate) fn new() -> Self {
        Self {
            late_micros: AtomicU64::new(0),
            ticked_at: AtomicU64::new(now().time.micros()),
            measuring: AtomicU64::new(0),
            began: Notify::new(),
        }
    }

    /// Never returns.
    pub(crate) async fn watch(&self) {
        loop {
            if self.measuring.load(Ordering::Relaxed) == 0 {
                self.began.notified().await;
            }
            tokio::time::sleep(WATCH_TICK).await;
            let at = now().time.micros();
            let late = lateness(self.ticked_at.swap(at, Ordering::Relaxed), at);
            self.late_micros.fetch_add(late, Ordering::Relaxed);
        }
    }

    /// Runs a measurement, and returns how late the event loop was during it.
    pub(crate) async fn over<T>(
        &self,
        mut measuring: Pin<&mut impl Future<Output = T>>,
    ) -> (T, Duration) {
        let begun = now().time;
        // Most measurements end before the first check of the watch, and do not wake it.
        let ended = tokio::time::timeout(WATCH_TICK, measuring.as_mut()).await;
        let late = now().time.since(begun).saturating_sub(WATCH_TICK);
        if let Ok(measured) = ended {
            return (measured, late);
        }
        let watched = self.begin();
        let measured = measuring.await;
        (measured, late + watched.late())
    }

    fn begin(&self) -> Watched<'_> {
        if self.measuring.fetch_add(1, Ordering::Relaxed) == 0 {
            // The watch did not run before this moment.
            self.ticked_at.store(now().time.micros(), Ordering::Relaxed);
            self.began.notify_one();
        }
        Watched { watch: self, before: self.late() }
    }

    /// All lateness so far, up to this moment. After this process was stopped, the watch itself may
    /// not have run yet.
    fn late(&self) -> Duration {
        let current = lateness(self.ticked_at.load(Ordering::Relaxed), now().time.micros());
        Duration::from_micros(self.late_micros.load(Ordering::Relaxed) + current)
    }
}

/// A measurement that is under way.
#[derive(Debug)]
struct Watched<'a> {
    watch: &'a StallWatch,
    before: Duration,
}

impl Watched<'_> {
    /// How late the event loop was since the measurement began.
    fn late(&self) -> Duration {
        self.watch.late().saturating_sub(self.before)
    }
}

impl Drop for Watched<'_> {
    fn drop(&mut self) {
        self.watch.measuring.fetch_sub(1, Ordering::Relaxed);
    }
}

fn lateness(from: u64, to: u64) -> u64 {
    to.saturating_sub(from).saturating_sub((WATCH_TICK + WATCH_SLACK).as_micros() as u64)
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    #[tokio::test]
    async fn a_measurement_knows_how_long_its_thread_stood_still() {
        const STOP: Duration = Duration::from_millis(300);
        let stop = || {
            let begun = std::time::Instant::now();
            while begun.elapsed() < STOP {
                std::hint::spin_loop();
            }
        };
        let watch = StallWatch::new();
        let short = async { stop() };
        let long = async {
            tokio::time::sleep(WATCH_TICK * 3).await;
            stop();
        };
        let least = STOP.saturating_sub(WATCH_TICK + WATCH_SLACK);
        assert!(watch.over(pin!(short)).await.1 >= least);
        let long = pin!(long);
        let late = tokio::select! {
            (_, late) = watch.over(long) => late,
            () = watch.watch() => Duration::ZERO,
        };
        assert!(late >= least, "{late:?}");
    }
}
