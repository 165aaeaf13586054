//! Gives a [`Monitor`] its inputs, and carries out its outputs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use canary_alerts::{Monitor, Request};
use canary_api::Config;
use canary_core::Snapshot;
use canary_delivery::alerts::receiver_settings;
use canary_delivery::alerts::released::{read_released_alerts, released_alerts_file};
use canary_insight::{NetworkSetting, Observation, Observer, Output};
use canary_net::clock;
use canary_node::Reader;

use super::former_receivers::FormerReceivers;
use crate::networks::Additional;
use crate::small_files::SmallFiles;

/// The monitor of one bot, which several tasks share.
#[derive(Debug)]
pub(crate) struct Driver {
    reader: Reader,
    pub(crate) additional: Vec<Additional>,
    pub(crate) files: SmallFiles,
    pub(crate) former: Mutex<FormerReceivers>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    monitor: Monitor,
    /// The outputs that the bot was too busy to take, the oldest first.
    unpublished: Vec<Output>,
    /// The latest text of each of [`Monitor::shared_files`] that exists.
    shared_files: BTreeMap<String, String>,
    is_stopped: bool,
}

impl Driver {
    /// Continues with the files of the data directory. This blocks.
    pub(super) fn new(reader: Reader, additional: Vec<Additional>, config: &Config) -> Self {
        let files = SmallFiles::new(config.content.history.directory.as_deref());
        let receivers = receiver_settings(config.destinations.get().receivers.as_ref());
        let mut monitor = Monitor::new(&receivers);
        let former = Mutex::new(FormerReceivers::restore(&files, &mut monitor));
        let now = clock::now();
        let mut shared_files = BTreeMap::new();
        for name in monitor.files() {
            let Some(text) = files.read_existing(&name) else { continue };
            if monitor.restore(&name, &text, now) {
                if monitor.shared_files().contains(&name) {
                    shared_files.insert(name, text);
                }
            } else {
                tracing::warn!(
                    file = name,
                    "a file in the data directory is corrupt; check the disk, and check that \
                     `alert list` and `silence list` show what you expect"
                );
            }
        }
        for (position, receiver) in receivers.iter().enumerate() {
            let name = released_alerts_file(receiver);
            let text = files.read(&name);
            // It is emptied, so it has contents only if that release has run last.
            if !text.is_empty() {
                monitor.restore_released(position, read_released_alerts(&text, now.wall), now);
                files.supersede(name, &receiver.ledger_file());
            }
        }
        let state = State { monitor, unpublished: Vec::new(), shared_files, is_stopped: false };
        Self { reader, additional, files, former, state: Mutex::new(state) }
    }

    pub(super) fn new_observer(&self) -> Observer {
        Observer::new(self.additional.iter().map(setting).collect())
    }

    /// This can take seconds. The monitor is not locked in that time.
    pub(super) fn observe(&self, observer: &mut Observer) -> Observation {
        let additional = self.additional_snapshots();
        let (input, main) =
            self.call(|monitor, main| (monitor.begin_observation(main), Arc::clone(main)));
        let output = observer.observe(input, &main, &additional);
        self.call(|monitor, newer| monitor.end_observation(output, newer))
    }

    /// See [`Monitor::next_request`].
    pub(crate) fn next_request(&self, receiver: usize) -> Option<Request> {
        let additional = self.additional_snapshots();
        self.call(|monitor, main| monitor.next_request(receiver, main, &additional))
    }

    fn additional_snapshots(&self) -> BTreeMap<String, Arc<Snapshot>> {
        let mut snapshots = BTreeMap::new();
        for Additional { network, reader, .. } in &self.additional {
            snapshots.extend(reader.as_ref().map(|own| (network.name.clone(), own.snapshot())));
        }
        snapshots
    }

    /// The current text of each of [`Monitor::shared_files`] that exists.
    pub(crate) fn shared_files(&self) -> BTreeMap<String, String> {
        canary_net::lock(&self.state).shared_files.clone()
    }

    /// Asks the monitor without changing it.
    pub(crate) fn read<T>(&self, question: impl FnOnce(&Monitor) -> T) -> T {
        question(&canary_net::lock(&self.state).monitor)
    }

    /// Calls the monitor with the snapshot of the main network, and carries out its outputs.
    pub(crate) fn call<T>(&self, input: impl FnOnce(&mut Monitor, &Arc<Snapshot>) -> T) -> T {
        let State { monitor, unpublished, shared_files, is_stopped } =
            &mut *canary_net::lock(&self.state);
        let result = input(monitor, &self.reader.snapshot());
        if *is_stopped {
            return result;
        }
        for output in monitor.take_outputs(clock::now()) {
            match output {
                Output::File { name, text } => {
                    if monitor.shared_files().contains(&name) {
                        shared_files.insert(name.clone(), text.clone());
                    }
                    self.files.write(&name, text);
                }
                output => unpublished.push(output),
            }
        }
        let published = unpublished.iter().take_while(|output| self.publish(output)).count();
        unpublished.drain(..published);
        result
    }

    /// Writes the files for the last time. A search that ends later must not replace those of the
    /// next run.
    pub(crate) async fn stop(&self) {
        self.call(|monitor, main| monitor.stop(main));
        canary_net::lock(&self.state).is_stopped = true;
        self.files.close().await;
    }

    /// Returns false if the bot is too busy.
    fn publish(&self, output: &Output) -> bool {
        match output.clone() {
            Output::Entry { entry, is_urgent } => self.reader.publish_entry(entry, is_urgent),
            Output::SentAlerts(alerts) => self.reader.publish_sent_alerts(alerts),
            Output::Search { network: None, order } => self.reader.order_search(order),
            Output::Search { network: Some(name), order } => {
                let additional =
                    self.additional.iter().find(|additional| additional.network.name == name);
                let reader = additional.and_then(|additional| additional.reader.as_ref());
                reader.is_none_or(|reader| reader.order_search(order))
            }
            Output::Baselines(stored) => self.reader.resume_baselines(stored),
            Output::CheckEdits(edits) => self.reader.set_check_edits(edits),
            Output::File { .. } => true,
        }
    }
}

fn setting(additional: &Additional) -> NetworkSetting {
    NetworkSetting {
        name: additional.network.name.clone(),
        prefix: additional.network.prefix.to_string(),
        is_main: additional.is_main,
    }
}
