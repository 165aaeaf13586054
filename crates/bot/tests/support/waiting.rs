//! Waits for a state by polling it.

use std::time::{Duration, Instant};

use super::{pace, patience};

/// How often a test checks the state that it waits for.
const LOOK: Duration = Duration::from_millis(50);
/// In a long wait, the pause grows to this part of the time so far, because the checks take more CPU
/// time than the bots. It ends at the interval in which a bot publishes its state.
const LOOKS_PER_WAIT: u32 = 40;
const LOOK_MAX: Duration = Duration::from_millis(250);

/// Waits until `done` returns true, but at most `limit`. Returns how long it took.
pub fn wait(limit: Duration, done: impl FnMut() -> bool) -> Option<Duration> {
    wait_at_rest(limit, 0, done)
}

/// Like [`wait`], but scales the limit to the speed of this machine. Other tests and a compiler may
/// have started since [`patience`] measured that speed, so it's measured again before giving up.
pub fn wait_patiently(limit: Duration, mut done: impl FnMut() -> bool) -> Option<Duration> {
    let begun = Instant::now();
    if let Some(taken) = wait(patience(limit), &mut done) {
        return Some(taken);
    }
    let rest = limit.mul_f64(pace::slowness()).checked_sub(begun.elapsed())?;
    wait(rest, done).map(|_| begun.elapsed())
}

/// Like [`wait`], but pauses after each check for `rest` times its duration. This is for checks
/// that load the machine.
pub fn wait_at_rest(
    limit: Duration,
    rest: u32,
    mut done: impl FnMut() -> bool,
) -> Option<Duration> {
    let begun = Instant::now();
    loop {
        let looked = Instant::now();
        if done() {
            return Some(begun.elapsed());
        }
        if begun.elapsed() >= limit {
            return None;
        }
        let rest_of_limit = limit.saturating_sub(begun.elapsed());
        let pause = (begun.elapsed() / LOOKS_PER_WAIT).min(rest_of_limit).clamp(LOOK, LOOK_MAX);
        #[expect(
            clippy::disallowed_methods,
            reason = "the pause between two looks at a state that is waited for"
        )]
        std::thread::sleep(pause.max(looked.elapsed() * rest));
    }
}

/// Repeats `check` for the whole of `duration`. This is for claims about a span of time.
pub fn throughout(duration: Duration, mut check: impl FnMut()) {
    wait(duration, || {
        check();
        false
    });
}
