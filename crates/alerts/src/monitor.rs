//! All steps from the snapshots of a bot to its messages. The daemon and the simulator drive them.
//!
//! A driver does this:
//!
//! 1. It passes each of [`Monitor::files`] that exists to [`Monitor::restore`].
//! 2. It calls [`Monitor::observe`] with its [`Observer`] about once a second, and shows the result.
//! 3. Once a second and after each answer, it asks for the [`Monitor::next_request`] of each
//!    receiver. It carries that out, and passes the result to [`Monitor::answer`].
//! 4. If it has a watchdog, it asks [`Monitor::is_watchdog_due`] every few seconds.
//! 5. After each of these calls, it carries out [`Monitor::take_outputs`].

mod baselines;
mod lists;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Now, Snapshot, Time, Wall};
use canary_insight::clock::advanced;
use canary_insight::setup::DeliveryFailure;
use canary_insight::silences::Silence;
use canary_insight::{
    Assessment, Id, NetworkView, NotificationRecord, Observation, Observer, ObserverInput,
    ObserverOutput, Output, Restored, USUAL_LOSS_FILE, WaitingFinding,
};

use self::baselines::{BASELINES_FILE, BaselineFile};
use self::lists::{RESTARTS_FILE, RestartList, SILENCES_FILE, SilenceList};
use crate::audit::overview::AlertOverview;
use crate::delivery::outbox::Receiver;
use crate::delivery::sender::{Answer, Request};
use crate::delivery::watchdog::{Watchdog, WatchdogCall, WatchdogState};
use crate::down::Inputs;
use crate::holds::reason::Decision;
use crate::receivers::{AlertCounts, Alerts, ReleasedAlerts};

/// The silences and the alerts of one bot, for all its networks.
#[derive(Debug)]
pub struct Monitor {
    silences: SilenceList,
    restarts: RestartList,
    baselines: BaselineFile,
    alerts: Alerts,
    watchdog: Option<Watchdog>,
    /// The input of the alerts.
    latest: Option<Arc<Assessment>>,
    /// The observer gets this with its next input.
    restored: Vec<Restored>,
    outputs: Vec<Output>,
}

/// The start.
impl Monitor {
    /// Creates an instance that has seen no snapshot. A receiver is known by its position, and all
    /// bots must give the same receivers in the same order.
    pub fn new(receivers: &[Receiver]) -> Self {
        Self {
            silences: SilenceList::default(),
            restarts: RestartList::default(),
            baselines: BaselineFile::default(),
            alerts: Alerts::new(receivers),
            watchdog: None,
            latest: None,
            restored: Vec::new(),
            outputs: Vec::new(),
        }
    }

    /// The names of the files that it stores.
    pub fn files(&self) -> Vec<String> {
        let lists =
            [SILENCES_FILE, RESTARTS_FILE, USUAL_LOSS_FILE, BASELINES_FILE].map(str::to_owned);
        lists.into_iter().chain(self.alerts.files()).collect()
    }

    /// Continues with a file of the previous run. Returns false if it is damaged. Its readable parts
    /// still count.
    pub fn restore(&mut self, name: &str, text: &str, now: Now) -> bool {
        match name {
            SILENCES_FILE => self.silences.restore(text, now),
            RESTARTS_FILE => self.restarts.restore(text, now),
            USUAL_LOSS_FILE => {
                let Some(usual) = Restored::usual_loss(text) else { return false };
                self.restored.push(usual);
                true
            }
            BASELINES_FILE => self.baselines.restore(text, &mut self.outputs),
            _ => self.alerts.restore(name, text, now),
        }
    }

    /// Continues with the alerts that release 0.2 has stored. They replace those of
    /// [`Self::restore`].
    pub fn restore_released(&mut self, receiver: usize, stored: ReleasedAlerts, now: Now) {
        self.alerts.restore_released(receiver, stored, now);
    }

    /// See [`canary_insight::Insight::resume`]. `network` is `None` for the main one.
    pub fn resume(&mut self, network: Option<&str>, open: BTreeMap<Id, Wall>, now: Now) {
        self.restored.push(Restored::incidents(network, open, now));
    }
}

/// Inputs.
impl Monitor {
    /// Makes a whole observation. A driver that must not wait for it takes these steps by itself.
    pub fn observe(
        &mut self,
        observer: &mut Observer,
        main: &Snapshot,
        additional: &BTreeMap<String, Arc<Snapshot>>,
    ) -> Observation {
        let input = self.begin_observation(main);
        let output = observer.observe(input, main, additional);
        self.end_observation(output, main)
    }

    /// Exchanges the lists with the other bots, and returns the input of the observer.
    pub fn begin_observation(&mut self, main: &Snapshot) -> ObserverInput {
        self.restarts.exchange(main, &mut self.outputs);
        self.outputs.extend(self.silences.exchange(main));
        ObserverInput { silences: self.silences(), restored: std::mem::take(&mut self.restored) }
    }

    /// Takes the output of the observer. The snapshot may be newer than the observed one.
    pub fn end_observation(&mut self, output: ObserverOutput, main: &Snapshot) -> Observation {
        let ObserverOutput { observation, outputs } = output;
        let assessment = &observation.main.assessment;
        let now = advanced(assessment.now, main.now.time);
        self.outputs.extend(outputs);
        self.outputs.extend(self.silences.store(now));
        self.outputs.extend(self.baselines.update(main));
        self.alerts.exchange(main, now, &mut self.outputs);
        self.latest = Some(with_additional_findings(assessment, &observation.further));
        observation
    }

    /// Lets the alerts continue as if the latest observation had found nothing. Drills show with it that
    /// no page depends on the diagnosis.
    pub fn discard_findings(&mut self) {
        if let Some(latest) = &mut self.latest {
            let Assessment { open, closed, waiting, dependent_checks, .. } = Arc::make_mut(latest);
            open.clear();
            closed.clear();
            waiting.clear();
            dependent_checks.clear();
        }
    }

    /// Reads the last snapshot before the bot stops. All hosts may be rebooting together.
    pub fn stop(&mut self, main: &Snapshot) {
        self.store_silences(main);
        self.outputs.extend(self.baselines.write(main));
        self.restarts.exchange(main, &mut self.outputs);
    }

    /// Takes the result of the latest request for a receiver.
    pub fn answer(&mut self, receiver: usize, answer: Answer, now: Time) {
        self.alerts.answer(receiver, answer, now);
    }

    /// Takes the result of a test alert. It counts as the latest delivery.
    pub fn record_test(&mut self, receiver: usize, failure: Option<DeliveryFailure>) {
        self.alerts.record_test(receiver, failure);
    }

    /// Adds a silence, or its end.
    pub fn add_silence(&mut self, silence: Silence) {
        self.silences.silences.add(silence);
    }

    /// For how long a node has been away, if it's expected back from a restart.
    pub fn away_for(&self, node: &NodeName, now: Now) -> Option<Duration> {
        self.restarts.restarts.away_for(node, now.time)
    }

    /// Stops expecting a node back from a restart. Returns whether it was expected.
    pub fn forget(&mut self, node: &NodeName) -> bool {
        self.restarts.restarts.forget(node)
    }
}

/// Outputs.
impl Monitor {
    /// The next thing to do for a receiver. `None` if there is nothing, or if the previous request
    /// has no answer yet. The snapshots may be newer than the latest observation.
    pub fn next_request(
        &mut self,
        receiver: usize,
        main: &Snapshot,
        additional: &BTreeMap<String, Arc<Snapshot>>,
    ) -> Option<Request> {
        let silences = &self.current_silences(main);
        // The last incidents of a diagnosis that hangs would keep their alerts open on all bots.
        if self.latest.as_ref()?.is_outdated(main.now.time) {
            self.discard_findings();
        }
        let assessment = self.latest.as_ref()?;
        // The next observation may be far away.
        if self.alerts.has_new_notifications() {
            self.alerts.exchange(main, advanced(assessment.now, main.now.time), &mut self.outputs);
        }
        self.alerts.next_request(receiver, Inputs { main, additional, silences, assessment })
    }

    /// Why this bot sends a message about each victim to a receiver, or why it does not.
    pub fn decisions(&self, receiver: usize) -> impl Iterator<Item = &Decision> {
        self.alerts.decisions(receiver)
    }

    /// The open alerts of each receiver, the latest messages, and the faults without one.
    pub fn alert_overview(&self, main: &Snapshot) -> AlertOverview {
        self.latest.as_ref().map(|latest| self.alerts.overview(main, latest)).unwrap_or_default()
    }

    /// The messages of all bots that are new since the previous call with the same `cursor`, which
    /// is 0 at first.
    pub fn new_notifications(&self, cursor: &mut u64) -> Vec<NotificationRecord> {
        self.alerts.journal.added_since(cursor)
    }

    /// The entries and the files that have changed since the previous call.
    pub fn take_outputs(&mut self, now: Now) -> Vec<Output> {
        // A row that lists sent alerts and has no entry of silences looks like an older release.
        if self.latest.is_some() {
            self.alerts.write(now.time, &mut self.outputs);
        }
        std::mem::take(&mut self.outputs)
    }

    /// The silences of the main mesh.
    pub fn silences(&self) -> Vec<Silence> {
        self.silences.silences.all()
    }

    /// The same after an exchange with the other bots, if no observation has made one lately. A silence
    /// must not wait for a long search, or for the pause after it.
    pub fn current_silences(&mut self, main: &Snapshot) -> Vec<Silence> {
        if self.silences.is_overdue(main.now.time) {
            self.outputs.extend(self.silences.exchange(main));
            self.store_silences(main);
        }
        self.silences()
    }

    fn store_silences(&mut self, main: &Snapshot) {
        if let Some(latest) = &self.latest {
            self.outputs.extend(self.silences.store(advanced(latest.now, main.now.time)));
        }
    }

    /// The counters of the messages.
    pub fn alert_counts(&self) -> AlertCounts {
        self.alerts.counts()
    }
}

/// The watchdog.
impl Monitor {
    /// Whether this bot has to call the URL now. `url` identifies it among the bots.
    pub fn is_watchdog_due(&mut self, url: u64, main: &Snapshot) -> bool {
        let Some(assessment) = &self.latest else { return false };
        let now = main.now.time;
        let watchdog =
            self.watchdog.get_or_insert_with(|| Watchdog::new(url, now, &mut self.outputs));
        watchdog.is_due(main, assessment, self.alerts.is_overdue(now))
    }

    /// Takes the result of that call.
    pub fn record_watchdog_call(&mut self, failure: Option<DeliveryFailure>, main: &Snapshot) {
        if let Some(watchdog) = &mut self.watchdog {
            let call = WatchdogCall { caller: main.me.name.clone(), at: main.now.time, failure };
            self.outputs.extend(watchdog.record(call));
        }
    }

    /// The calls of all bots with the same URL.
    pub fn watchdog_state(&self) -> WatchdogState {
        self.watchdog.as_ref().map(|watchdog| watchdog.state.clone()).unwrap_or_default()
    }
}

/// Adds the problems of further networks as waiting findings. The main network lists them only after
/// a wait, in which the alert about an earlier form of their fault must stay open.
fn with_additional_findings(
    main: &Arc<Assessment>,
    additional: &BTreeMap<String, NetworkView>,
) -> Arc<Assessment> {
    let mut all = Arc::clone(main);
    for (name, NetworkView { assessment, .. }) in additional {
        let current = assessment.open.iter().filter(|incident| !incident.seems_over);
        let listed = current.map(|incident| WaitingFinding::of(incident));
        for finding in assessment.waiting.iter().cloned().chain(listed) {
            Arc::make_mut(&mut all)
                .waiting
                .push(WaitingFinding { network: Some(name.clone()), ..finding });
        }
    }
    all
}
