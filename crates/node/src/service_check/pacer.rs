//! Keeps the pings of all checks apart.

use std::sync::Mutex;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// The shortest pause between any two requests to devices, because limits allow only small bursts.
/// With it, the most devices of a bot can all be dead, and still have recent results.
const PAUSE_MIN: Duration = Duration::from_millis(30);

/// Spreads the requests of a bot over time.
#[derive(Debug, Default)]
pub(super) struct Pacer {
    /// The earliest time of the next request.
    free_at: Mutex<Option<Instant>>,
}

impl Pacer {
    pub(super) async fn turn(&self) {
        let now = Instant::now();
        let turn = {
            let mut free_at = canary_net::lock(&self.free_at);
            let turn = free_at.map_or(now, |at| at.max(now));
            *free_at = Some(turn + PAUSE_MIN);
            turn
        };
        if turn > now {
            sleep_until(turn).await;
        }
    }
}
