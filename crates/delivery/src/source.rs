//! Where this crate gets what it sends.

use std::sync::Arc;

use canary_alerts::{Answer, Receiver, Request, WatchdogState, Window};
use canary_core::{Record, Secret};
use canary_insight::setup::DeliveryFailure;
use canary_queries::MeshSource;
use canary_rpc::messages::exposition::MetricFamily;

/// The [`Monitor`](canary_alerts::Monitor) of a running bot. By default, there's nothing to send.
pub trait AlertSource: MeshSource {
    /// See [`canary_alerts::Monitor::set_receivers`].
    fn set_receivers(&self, receivers: &[Receiver]) -> Vec<usize> {
        (0..receivers.len()).collect()
    }

    /// The removed receivers that the previous run has left, each with its number and its stored
    /// line. Only the first call returns them.
    fn take_former_receivers(&self) -> Vec<(usize, Secret)> {
        Vec::new()
    }

    /// Stores the lines of the removed receivers that still have alerts to end.
    fn store_former_receivers(&self, _lines: Vec<Secret>) {}

    /// See [`canary_alerts::Monitor::set_windows`].
    fn set_windows(&self, _windows: Vec<Window>) {}

    /// See [`canary_alerts::Monitor::has_receiver`].
    fn has_receiver(&self, _receiver: usize) -> bool {
        true
    }

    /// See [`canary_alerts::Monitor::remove_watchdog`].
    fn remove_watchdog(&self) {}

    /// See [`canary_alerts::Monitor::next_request`].
    fn next_alert_request(&self, _receiver: usize) -> Option<Request> {
        None
    }

    /// See [`canary_alerts::Monitor::answer`].
    fn answer_alert_request(&self, _receiver: usize, _answer: Answer) {}

    /// See [`canary_alerts::Monitor::record_test`].
    fn record_alert_test(&self, _receiver: usize, _failure: Option<DeliveryFailure>) {}

    /// See [`canary_alerts::Monitor::is_watchdog_due`].
    fn is_watchdog_due(&self, _url: u64) -> bool {
        false
    }

    /// See [`canary_alerts::Monitor::record_watchdog_call`].
    fn record_watchdog_call(&self, _failure: Option<DeliveryFailure>) {}

    /// See [`canary_alerts::Monitor::watchdog_state`].
    fn watchdog_state(&self) -> WatchdogState {
        WatchdogState::default()
    }
}

/// The metrics of a running bot.
pub trait MetricSource: Send + Sync + 'static {
    /// The bot itself.
    fn me(&self) -> Arc<Record>;

    /// When its process started, in seconds since the epoch.
    fn process_started(&self) -> Option<f64>;

    /// The current metrics, a few nodes at a time. Each item is made when it's needed.
    fn families(&self) -> Box<dyn Iterator<Item = Vec<MetricFamily>> + Send>;
}
