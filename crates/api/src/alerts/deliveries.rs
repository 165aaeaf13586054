//! The state of the deliveries to each receiver, which this bot publishes in its row.

use std::collections::BTreeMap;
use std::sync::Mutex;

use canary_insight::Id;
use canary_insight::setup::{DeliveryEntry, DeliveryFailure};
use tokio::sync::Semaphore;

use super::receiver::AlertReceiver;
use crate::source::Source;

/// Receivers are known by the numbers of their shares.
#[derive(Debug)]
pub(crate) struct Deliveries {
    pub(crate) receivers: Option<AlertReceiver>,
    /// Allows one test alert at a time.
    pub(crate) tests: Semaphore,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    failures: BTreeMap<u8, DeliveryFailure>,
    waiting: u16,
    incidents: BTreeMap<u8, Vec<Id>>,
    published: DeliveryEntry,
}

impl Deliveries {
    pub(crate) fn new(receivers: Option<AlertReceiver>) -> Self {
        Self { receivers, tests: Semaphore::new(1), state: Mutex::default() }
    }

    /// Why the latest delivery to a receiver failed.
    pub(super) fn failure(&self, receiver: u8) -> Option<DeliveryFailure> {
        canary_net::lock(&self.state).failures.get(&receiver).copied()
    }

    pub(super) fn set_failure(&self, receiver: u8, failure: Option<DeliveryFailure>) {
        let failures = &mut canary_net::lock(&self.state).failures;
        failures.remove(&receiver);
        failures.extend(failure.map(|failure| (receiver, failure)));
    }

    /// Notes whether this bot waits for the answer of a receiver.
    pub(super) fn set_waiting(&self, receiver: u8, is_waiting: bool) {
        let waiting = &mut canary_net::lock(&self.state).waiting;
        *waiting = *waiting & !(1 << receiver) | u16::from(is_waiting) << receiver;
    }

    /// Notes the incidents of the open alerts that this bot publishes for a receiver.
    pub(super) fn set_incidents(&self, receiver: u8, incidents: Vec<Id>) {
        canary_net::lock(&self.state).incidents.insert(receiver, incidents);
    }

    /// Publishes the state if it has changed.
    pub(super) fn publish(&self, source: &dyn Source) {
        let state = &mut *canary_net::lock(&self.state);
        let failure = state.failures.values().next().copied();
        let incidents = state.incidents.values().flatten().copied().collect();
        let entry = DeliveryEntry { failure, waiting: state.waiting, incidents };
        if entry != state.published && entry.pack().is_some_and(|packed| source.publish(packed)) {
            state.published = entry;
        }
    }
}
