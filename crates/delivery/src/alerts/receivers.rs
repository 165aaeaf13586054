//! The receivers and the watchdog of a running bot, which may change at any time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use canary_alerts::Window;
use canary_net::{Live, lock};
use futures_util::future::OptionFuture;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::former;
use super::receiver::{AlertReceiver, receiver_label, receiver_name, receiver_settings};
use super::watchdog::Watchdog;
use crate::source::AlertSource;

/// Where a bot sends notifications and pings.
#[derive(Clone, Debug, Default)]
pub struct Destinations {
    /// `None` if it has no receiver.
    pub receivers: Option<AlertReceiver>,
    /// Its dead man's switch.
    pub watchdog: Option<Watchdog>,
    /// When it holds notifications back.
    pub windows: Vec<Window>,
}

impl Destinations {
    /// Whether there's nowhere to send anything.
    pub fn is_empty(&self) -> bool {
        self.receivers.is_none() && self.watchdog.is_none()
    }
}

/// A receiver that the [`Monitor`](canary_alerts::Monitor) knows.
#[derive(Clone, Debug)]
pub(super) struct Numbered {
    pub(super) receiver: Arc<AlertReceiver>,
    /// Its place in the settings. `None` if it was removed, and only its open alerts are left to
    /// end.
    pub(super) place: Option<usize>,
}

/// The destinations of the running bot.
#[derive(Debug)]
pub struct Receivers {
    /// Those of the settings.
    pub configured: Live<Destinations>,
    /// Allows one test at a time.
    pub tests: Semaphore,
    numbered: Mutex<BTreeMap<usize, Numbered>>,
}

impl Receivers {
    /// It has no numbered receivers until [`Self::update`].
    pub fn new(configured: Live<Destinations>) -> Self {
        Self { configured, tests: Semaphore::new(1), numbered: Mutex::default() }
    }

    /// Makes the calls of this bot to whichever watchdog it has, until `stop`.
    pub async fn call_watchdog(
        self: Arc<Self>,
        source: Arc<dyn AlertSource>,
        version: &'static str,
        stop: CancellationToken,
    ) {
        let mut settings = self.configured.get();
        loop {
            if settings.watchdog.is_none() {
                source.remove_watchdog();
            }
            let calls = settings.watchdog.as_ref().map(|of| of.call_in_turn(&*source, version));
            settings = tokio::select! {
                () = stop.cancelled() => return,
                changed = self.configured.other_than(&settings) => changed,
                Some(()) = OptionFuture::from(calls) => return,
            };
        }
    }

    /// Gives the monitor the receivers of these settings, and returns the numbers of the new ones.
    pub(super) fn update(&self, settings: &Destinations, source: &dyn AlertSource) -> Vec<usize> {
        let mut numbered = lock(&self.numbered);
        source.set_windows(settings.windows.clone());
        let numbers = source.set_receivers(&receiver_settings(settings.receivers.as_ref()));
        for known in numbered.values_mut() {
            known.place = None;
        }
        let mut new = Vec::new();
        for (number, line) in source.take_former_receivers() {
            let Some(receiver) = former::read(line.reveal()) else { continue };
            let tls = settings.receivers.as_ref().map(|first| first.tls.clone());
            let receiver = Arc::new(receiver.trusting(tls.unwrap_or_default()));
            numbered.insert(number, Numbered { receiver, place: None });
            new.push(number);
        }
        if let Some(all) = &settings.receivers {
            for (number, receiver) in numbers.into_iter().zip(all.in_order()) {
                let place = all.all().position(|other| std::ptr::eq(other, receiver));
                let receiver = Arc::new(receiver.clone());
                if numbered.insert(number, Numbered { receiver, place }).is_none() {
                    new.push(number);
                }
            }
        }
        store_former(&numbered, source);
        new
    }

    /// The current settings of a receiver. `None` once the monitor has no more use for it.
    pub(super) fn get(&self, number: usize, source: &dyn AlertSource) -> Option<Numbered> {
        let mut numbered = lock(&self.numbered);
        if numbered.get(&number)?.place.is_none() && !source.has_receiver(number) {
            numbered.remove(&number);
            store_former(&numbered, source);
        }
        numbered.get(&number).cloned()
    }

    pub(super) fn numbered(&self) -> BTreeMap<usize, Numbered> {
        lock(&self.numbered).clone()
    }

    /// The label of each, by its number. Receivers that would look the same are numbered in the
    /// order of the settings.
    pub fn names(&self) -> BTreeMap<usize, String> {
        let all = self.numbered();
        let labels = Vec::from_iter(all.values().map(|known| receiver_label(&known.receiver)));
        let mut names = BTreeMap::new();
        for ((number, known), label) in all.iter().zip(&labels) {
            let alike = all.values().zip(&labels).filter(|(_, other)| *other == label);
            let is_ambiguous = alike.filter(|(other, _)| other.place.is_some()).count() > 1;
            let name = match known.place {
                None if has_successor(known, &all) => format!("{label} (before the edit)"),
                None => format!("{label} (removed)"),
                Some(place) if is_ambiguous => format!("{label} (receiver {})", place + 1),
                Some(_) => label.clone(),
            };
            names.insert(*number, name);
        }
        names
    }
}

fn store_former(all: &BTreeMap<usize, Numbered>, source: &dyn AlertSource) {
    let mut lines = Vec::new();
    for (number, Numbered { receiver, place }) in all {
        if place.is_none() && source.has_receiver(*number) {
            lines.push(former::line(receiver));
        }
    }
    source.store_former_receivers(lines);
}

fn has_successor(old: &Numbered, all: &BTreeMap<usize, Numbered>) -> bool {
    let Some(name) = receiver_name(&old.receiver) else { return false };
    let configured = all.values().filter(|other| other.place.is_some());
    configured.filter_map(|other| receiver_name(&other.receiver)).any(|other| other == name)
}
