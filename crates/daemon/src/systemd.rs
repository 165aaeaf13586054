//! Notifies a supervisor such as systemd (sd_notify) that the bot is ready, that its loop runs, and
//! that it stops. Without a supervisor, this does nothing.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use canary_node::Reader;
use sd_notify::NotifyState;
use tokio_util::sync::CancellationToken;

/// A loop that has published no snapshot for this long hangs: it publishes one every second.
const HANGS: Duration = Duration::from_secs(5);

/// Whether the bot is waiting to start, so that the supervisor shows a status that must be cleared.
static IS_WAITING: AtomicBool = AtomicBool::new(false);

/// Reports that the bot listens on both ports.
pub(crate) fn ready() {
    notify(&[NotifyState::Ready]);
    if IS_WAITING.swap(false, Relaxed) {
        notify(&[NotifyState::Status("")]);
    }
}

/// Shows in `systemctl status` what the bot is waiting for. It reports that it's ready, because the
/// boot would otherwise wait with it, and then feeds the watchdog that this starts.
pub fn waiting(why: &str) {
    notify(&[NotifyState::Ready, NotifyState::Status(why)]);
    let was_waiting = IS_WAITING.swap(true, Relaxed);
    let Some(interval) = feeding_interval().filter(|_| !was_waiting) else { return };
    // An attempt to start can block on DNS for longer than the watchdog allows.
    let feeding = std::thread::Builder::new().name("waiting".to_owned()).spawn(move || {
        while IS_WAITING.load(Relaxed) {
            notify(&[NotifyState::Watchdog]);
            #[expect(clippy::disallowed_methods, reason = "the watchdog needs a regular beat")]
            std::thread::sleep(interval);
        }
    });
    if let Err(error) = feeding {
        tracing::warn!(%error, "cannot feed the watchdog while waiting; systemd will restart the bot");
    }
}

/// Reports that the bot is leaving the mesh.
pub(crate) fn stopping() {
    notify(&[NotifyState::Stopping]);
}

/// Whether the bot stops for a restart or a reboot. The unit then creates this entry before it sends
/// the signal. Only root can ask systemd at that time, because D-Bus may have stopped.
pub(crate) fn will_return() -> bool {
    has_runtime_entry("returning")
}

/// Whether the bot stops because its package is being removed, whose script creates this entry.
pub(crate) fn is_removed() -> bool {
    has_runtime_entry("removed")
}

fn has_runtime_entry(name: &str) -> bool {
    let directory = std::env::var_os("RUNTIME_DIRECTORY");
    directory.is_some_and(|directory| Path::new(&directory).join(name).exists())
}

/// Notifies the watchdog, if there is one, while the loop of the bot runs. If the bot hangs, the
/// notifications stop, and the supervisor restarts it.
pub(crate) async fn feed(reader: Reader, stop: CancellationToken) {
    let Some(interval) = feeding_interval() else {
        return stop.cancelled().await;
    };
    let mut turn = tokio::time::interval(interval);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = turn.tick() => {}
        }
        if reader.snapshot_age() < HANGS {
            notify(&[NotifyState::Watchdog]);
        }
    }
}

/// A third of the watchdog's limit, if there is a watchdog.
fn feeding_interval() -> Option<Duration> {
    Some((sd_notify::watchdog_enabled()? / 3).max(Duration::from_millis(10)))
}

fn notify(state: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(state) {
        tracing::debug!(%error, "cannot notify the supervisor");
    }
}
