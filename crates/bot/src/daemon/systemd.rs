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

/// Whether the supervisor shows a status that must be cleared.
static IS_WAITING: AtomicBool = AtomicBool::new(false);

/// Reports that the bot listens on both ports.
pub(crate) fn ready() {
    notify(&[NotifyState::Ready]);
    if IS_WAITING.swap(false, Relaxed) {
        notify(&[NotifyState::Status("")]);
    }
}

/// Shows in `systemctl status` what the bot is waiting for.
pub(crate) fn waiting(why: &str) {
    IS_WAITING.store(true, Relaxed);
    notify(&[NotifyState::Status(why)]);
}

/// Reports that the bot is leaving the mesh.
pub(crate) fn stopping() {
    notify(&[NotifyState::Stopping]);
}

/// Whether the bot stops for a restart or a reboot. The unit then creates this entry before it sends
/// the signal. Only root can ask systemd at that time, because D-Bus may have stopped.
pub(crate) fn will_return() -> bool {
    let directory = std::env::var_os("RUNTIME_DIRECTORY");
    directory.is_some_and(|directory| Path::new(&directory).join("returning").exists())
}

/// Notifies the watchdog, if there is one, while the loop of the bot runs. If the bot hangs, the
/// notifications stop, and the supervisor restarts it.
pub(crate) async fn feed(reader: Reader, stop: CancellationToken) {
    let Some(limit) = sd_notify::watchdog_enabled() else {
        return stop.cancelled().await;
    };
    // Notify three times within the limit.
    let mut turn = tokio::time::interval((limit / 3).max(Duration::from_millis(10)));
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

fn notify(state: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(state) {
        tracing::debug!(%error, "cannot notify the supervisor");
    }
}
