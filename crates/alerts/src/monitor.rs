//! Runs every step from a bot's snapshots to its notifications, for the daemon and the simulator.
//!
//! A driver does the following:
//!
//! 1. Pass each of [`Monitor::files`] that exists to [`Monitor::restore`].
//! 2. Call [`Monitor::observe`] with an [`Observer`] about once a second, and show the result.
//! 3. Once a second and after each response, ask for each receiver's [`Monitor::next_request`].
//!    Run the request, and pass the result to [`Monitor::answer`].
//! 4. If there's a watchdog, call [`Monitor::is_watchdog_due`] every few seconds.
//! 5. After each of these calls, apply the outputs from [`Monitor::take_outputs`].

mod baselines;
mod check_edits;
mod lists;
pub(crate) mod windows;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Instance, NodeName, Now, RowEntry, Snapshot, Target, Time, Topic, Wall};
use canary_insight::clock::advanced;
use canary_insight::setup::DeliveryFailure;
use canary_insight::silences::Silence;
use canary_insight::silences::victims::{Victim, Victims};
use canary_insight::{
    Assessment, Assignments, BASELINE_LOSS_FILE, Id, NetworkView, NotificationRecord, Observation,
    Observer, ObserverInput, ObserverOutput, Output, Restored, WaitingFinding,
};

use self::baselines::{BASELINES_FILE, BaselineFile};
use self::check_edits::{CHECK_EDITS_FILE, EditLog};
use self::lists::{RESTARTS_FILE, RestartList, SILENCES_FILE, STOPS_FILE, SilenceList};
use self::windows::{Window, Windows};
use crate::audit::overview::AlertOverview;
use crate::audit::victims::Faults;
use crate::delivery::forms;
use crate::delivery::outbox::Receiver;
use crate::delivery::sender::{Answer, Request};
use crate::delivery::watchdog::{Watchdog, WatchdogCall, WatchdogState};
use crate::down::Inputs;
use crate::holds::reason::Decision;
use crate::receivers::{AlertCounts, Alerts, ReleasedAlerts};

/// One bot's silences and alerts, across all its networks.
#[derive(Debug)]
pub struct Monitor {
    silences: SilenceList,
    windows: Windows,
    assignments: Arc<Assignments>,
    restarts: RestartList,
    baselines: BaselineFile,
    check_edits: EditLog,
    alerts: Alerts,
    watchdog: Option<Watchdog>,
    /// The assessment that alerting works from.
    latest: Option<Arc<Assessment>>,
    /// The observer gets this with its next input.
    restored: Vec<Restored>,
    outputs: Vec<Output>,
}

/// Startup.
impl Monitor {
    /// Creates a monitor that hasn't seen a snapshot yet. Its methods take a receiver's number,
    /// which is its position in this list.
    pub fn new(receivers: &[Receiver]) -> Self {
        Self {
            silences: SilenceList::default(),
            windows: Windows::default(),
            assignments: Arc::default(),
            restarts: RestartList::default(),
            baselines: BaselineFile::default(),
            check_edits: EditLog::default(),
            alerts: Alerts::new(receivers),
            watchdog: None,
            latest: None,
            restored: Vec::new(),
            outputs: Vec::new(),
        }
    }

    /// Adds one of the previous run's [`Self::former_receivers`], before any files are restored.
    /// Returns its number, unless it's in the settings again or there's no room.
    pub fn add_former_receiver(&mut self, receiver: Receiver) -> Option<usize> {
        self.alerts.add_former(receiver)
    }

    /// The names of the files that the monitor stores.
    pub fn files(&self) -> Vec<String> {
        let first = [SILENCES_FILE, RESTARTS_FILE, BASELINE_LOSS_FILE, BASELINES_FILE];
        // The fuzzer's corpus refers to files by position, so new ones go at the end.
        let last = [CHECK_EDITS_FILE, STOPS_FILE, forms::FILE].map(str::to_owned);
        first.map(str::to_owned).into_iter().chain(self.alerts.files()).chain(last).collect()
    }

    /// Restores a file from the previous run. Returns false if the file is damaged, but still uses
    /// the readable parts.
    pub fn restore(&mut self, name: &str, text: &str, now: Now) -> bool {
        match name {
            SILENCES_FILE => self.silences.restore(text, now),
            RESTARTS_FILE => self.restarts.restore(text, now),
            STOPS_FILE => self.restarts.restore_stops(text, now),
            BASELINE_LOSS_FILE => {
                let Some(baseline) = Restored::baseline_loss(text) else { return false };
                self.restored.push(baseline);
                true
            }
            BASELINES_FILE => self.baselines.restore(text, &mut self.outputs),
            CHECK_EDITS_FILE => self.check_edits.restore(text, &mut self.outputs),
            _ => self.alerts.restore(name, text, now),
        }
    }

    /// The files that are the same on every bot, and that a mesh needs after losing all its disks.
    ///
    /// The mesh ID isn't among them. If a stored ledger lacks the latest alert, a new ID keeps the
    /// next one from reusing its key.
    pub fn shared_files(&self) -> Vec<String> {
        self.alerts.ledger_files().chain([SILENCES_FILE.to_owned()]).collect()
    }

    /// Adds the contents of one of [`Self::shared_files`] that another bot has written. This works
    /// at any time.
    pub fn merge(&mut self, name: &str, text: &str, now: Now) {
        match name {
            SILENCES_FILE => _ = self.silences.silences.restore(text, now),
            _ => self.alerts.merge(name, text, now),
        }
    }

    /// Restores the alerts that release 0.2 stored. They replace any from [`Self::restore`].
    pub fn restore_released(&mut self, receiver: usize, stored: ReleasedAlerts, now: Now) {
        self.alerts.restore_released(receiver, stored, now);
    }

    /// See [`canary_insight::Insight::resume`]. `network` is `None` for the main network.
    pub fn resume(&mut self, network: Option<&str>, open: BTreeMap<Id, Wall>, now: Now) {
        self.restored.push(Restored::incidents(network, open, now));
    }
}

/// Inputs.
impl Monitor {
    /// Runs a whole observation. A driver that can't afford to block runs these steps itself.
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

    /// Exchanges silences and restarts with the other bots, and returns the observer's input.
    pub fn begin_observation(&mut self, main: &Snapshot) -> ObserverInput {
        self.restarts.exchange(main, &mut self.outputs);
        self.exchange_silences(main);
        ObserverInput {
            silences: self.silences(),
            assignments: Arc::clone(&self.assignments),
            restored: std::mem::take(&mut self.restored),
        }
    }

    /// Processes the observer's output. `main` may be newer than the snapshot that was observed.
    pub fn end_observation(&mut self, output: ObserverOutput, main: &Snapshot) -> Observation {
        let ObserverOutput { observation, outputs } = output;
        let assessment = &observation.main.assessment;
        let now = advanced(assessment.now, main.now.time);
        self.outputs.extend(outputs);
        self.silences.end_recovered(assessment, &self.alerts.down, main);
        self.outputs.extend(self.silences.store(now));
        self.outputs.extend(self.baselines.update(main));
        self.alerts.exchange(main, now, &mut self.outputs);
        self.latest = Some(with_additional_findings(assessment, &observation.additional));
        observation
    }

    /// Makes alerting continue as if the latest observation had found nothing. Drills use this to
    /// show that no page depends on the diagnosis.
    pub fn discard_findings(&mut self) {
        if let Some(latest) = &mut self.latest {
            let Assessment { open, closed, waiting, dependent_checks, .. } = Arc::make_mut(latest);
            open.clear();
            closed.clear();
            waiting.clear();
            dependent_checks.clear();
        }
    }

    /// Reads a final snapshot before the bot stops, because all hosts may be rebooting together.
    pub fn stop(&mut self, main: &Snapshot) {
        self.store_silences(main);
        self.outputs.extend(self.baselines.write(main));
        self.restarts.exchange(main, &mut self.outputs);
    }

    /// Records the result of the latest request for a receiver.
    pub fn answer(&mut self, receiver: usize, answer: Answer, now: Time) {
        self.alerts.answer(receiver, answer, now);
    }

    /// Records the result of a test alert, which counts as the latest delivery.
    pub fn record_test(&mut self, receiver: usize, failure: Option<DeliveryFailure>, now: Time) {
        self.alerts.record_test(receiver, failure, now);
    }

    /// Replaces the receivers, and returns their numbers. Those that stay keep their numbers and
    /// alerts. A removed one still needs its requests carried out, until its open alerts have
    /// ended.
    pub fn set_receivers(&mut self, receivers: &[Receiver]) -> Vec<usize> {
        self.alerts.set_receivers(receivers, &mut self.outputs)
    }

    /// The removed receivers that may still get requests, with their numbers. The driver stores
    /// them, because the monitor has neither their addresses nor their secrets.
    pub fn former_receivers(&self) -> impl Iterator<Item = (usize, &Receiver)> {
        self.alerts.removed().map(|outbox| (outbox.number, &outbox.receiver))
    }

    /// Whether the receiver with this number may still get requests.
    pub fn has_receiver(&self, receiver: usize) -> bool {
        self.alerts.has_receiver(receiver)
    }

    /// Replaces the maintenance windows. They apply from the next observation on.
    pub fn set_windows(&mut self, windows: Vec<Window>) {
        self.windows.replace(windows);
    }

    /// Replaces the checks that only other nodes run, so that this bot notices when none does.
    pub fn set_assignments(&mut self, assignments: Arc<Assignments>) {
        self.assignments = assignments;
    }

    /// Adds a silence, or records that one has ended.
    pub fn add_silence(&mut self, silence: Silence) {
        self.silences.silences.add(silence);
    }

    /// Whether a silence with this id has expired.
    pub fn has_expired_silence(&self, id: u32) -> bool {
        self.silences.silences.has_expired(id)
    }

    /// Publishes and stores any changes of the silences now. If the latest text of a file has this
    /// silence, or its end, it returns the name of that file.
    pub fn file_with_silence(
        &mut self,
        id: u32,
        is_ended: bool,
        main: &Snapshot,
    ) -> Option<&'static str> {
        self.exchange_silences(main);
        self.store_silences(main);
        self.silences.has_stored(id, is_ended).then_some(SILENCES_FILE)
    }

    /// How long a node has been away, if it's expected back from a restart.
    pub fn away_for(&self, node: &NodeName, now: Now) -> Option<Duration> {
        self.restarts.restarts.away_for(node, now.time)
    }

    /// Stops expecting a node back from a restart or a stop. Returns whether it was expected.
    pub fn forget(&mut self, node: &NodeName) -> bool {
        let RestartList { restarts, stops, .. } = &mut self.restarts;
        let was_watched = stops.forget(node, restarts);
        restarts.forget(node) || was_watched
    }

    /// The addresses of stopped bots, to which a driver should connect now and then.
    pub fn stopped_hosts(&self) -> Vec<(Instance, Target)> {
        self.restarts.stops.targets()
    }

    /// Records how a connection to one of [`Self::stopped_hosts`] ended.
    pub fn record_knock(&mut self, run: Instance, is_refused: bool) {
        self.restarts.stops.record_knock(run, is_refused);
    }
}

/// Outputs.
impl Monitor {
    /// The next request for a receiver. `None` if there's nothing to do, or if the previous request
    /// is still in flight. The snapshots may be newer than the latest observation.
    pub fn next_request(
        &mut self,
        receiver: usize,
        main: &Snapshot,
        additional: &BTreeMap<String, Arc<Snapshot>>,
    ) -> Option<Request> {
        let silences = &self.current_silences(main);
        // If the diagnosis hangs, its last incidents would keep their alerts open on every bot.
        if self.latest.as_ref()?.is_outdated(main.now.time) {
            self.discard_findings();
        }
        let assessment = self.latest.as_ref()?;
        // The next observation may be a long way off.
        if self.alerts.has_new_notifications() {
            self.alerts.exchange(main, advanced(assessment.now, main.now.time), &mut self.outputs);
        }
        self.alerts.next_request(receiver, Inputs { main, additional, silences, assessment })
    }

    /// For each component, why this bot is or isn't notifying the receiver.
    pub fn decisions(&self, receiver: usize) -> impl Iterator<Item = &Decision> {
        self.alerts.decisions(receiver)
    }

    /// Each receiver's open alerts, the recent notifications, and the faults that didn't get one.
    pub fn alert_overview(&self, main: &Snapshot) -> AlertOverview {
        self.latest.as_ref().map(|latest| self.alerts.overview(main, latest)).unwrap_or_default()
    }

    /// The number of each receiver at which this alert is open, and what the alert names there.
    pub fn alert_victims(&self, id: Id, main: &Snapshot) -> Vec<(usize, Vec<Victim>)> {
        let Some(assessment) = &self.latest else { return Vec::new() };
        let victims = &Victims::new(main);
        let faults = Faults { down: &self.alerts.down, assessment, snapshot: main, victims };
        let mut named = Vec::new();
        for outbox in self.alerts.outboxes.iter().filter(|outbox| !outbox.is_removed()) {
            for alert in outbox.scheduler.ledger.alerts().filter(|of| of.id == id && of.is_open) {
                named.push((outbox.number, faults.named_by(alert, &outbox.receiver.selection)));
            }
        }
        named
    }

    /// All bots' notifications that are new since the last call with the same `cursor`. Start with 0.
    pub fn new_notifications(&self, cursor: &mut u64) -> Vec<NotificationRecord> {
        self.alerts.journal.added_since(cursor)
    }

    /// The row entries and files that have changed since the last call.
    pub fn take_outputs(&mut self, now: Now) -> Vec<Output> {
        // A bot can't send before its first observation, so it mustn't claim a turn yet.
        if self.latest.is_some() {
            self.alerts.write(now.time, &mut self.outputs);
        }
        std::mem::take(&mut self.outputs)
    }

    /// The silences of the main mesh, including the next occurrence of each maintenance window.
    pub fn silences(&self) -> Vec<Silence> {
        let mut all = self.silences.silences.in_force();
        self.windows.add_to(&mut all);
        all
    }

    /// Like [`Self::silences`], but first exchanges them with the other bots if no recent
    /// observation has. A silence mustn't wait for a slow diagnosis, or for the pause that follows
    /// one.
    pub fn current_silences(&mut self, main: &Snapshot) -> Vec<Silence> {
        if self.silences.is_overdue(main.now.time) {
            self.exchange_silences(main);
            self.store_silences(main);
        }
        self.silences()
    }

    fn exchange_silences(&mut self, main: &Snapshot) {
        // A silence needs these to find a renamed check.
        self.check_edits.exchange(main, &mut self.outputs);
        self.outputs.extend(self.silences.exchange(main));
        let latest = self.latest.as_ref();
        self.windows.update(latest.map_or(main.now, |of| advanced(of.now, main.now.time)));
    }

    fn store_silences(&mut self, main: &Snapshot) {
        if let Some(latest) = &self.latest {
            self.outputs.extend(self.silences.store(advanced(latest.now, main.now.time)));
        }
    }

    /// This bot's notification counters.
    pub fn alert_counts(&self) -> AlertCounts {
        self.alerts.counts()
    }
}

/// The watchdog.
impl Monitor {
    /// Whether this bot should call the watchdog now. `url` identifies the watchdog across bots.
    pub fn is_watchdog_due(&mut self, url: u64, main: &Snapshot) -> bool {
        let Some(assessment) = &self.latest else { return false };
        let now = main.now.time;
        self.watchdog.take_if(|watchdog| watchdog.url != url);
        let watchdog =
            self.watchdog.get_or_insert_with(|| Watchdog::new(url, now, &mut self.outputs));
        watchdog.is_due(main, assessment, self.alerts.is_overdue(now))
    }

    /// Tells the other bots that this one no longer takes turns to call a watchdog.
    pub fn remove_watchdog(&mut self) {
        if self.watchdog.take().is_some() {
            self.outputs.extend(Output::entry(RowEntry::new(Topic::Watchdog, Vec::new()), true));
        }
    }

    /// Records the result of a call to the watchdog.
    pub fn record_watchdog_call(&mut self, failure: Option<DeliveryFailure>, main: &Snapshot) {
        if let Some(watchdog) = &mut self.watchdog {
            let call = WatchdogCall { caller: main.me.name.clone(), at: main.now.time, failure };
            self.outputs.extend(watchdog.record(call));
        }
    }

    /// The calls of all bots with the same watchdog URL.
    pub fn watchdog_state(&self) -> WatchdogState {
        self.watchdog.as_ref().map(|watchdog| watchdog.state.clone()).unwrap_or_default()
    }
}

/// Adds the problems on additional networks as waiting findings. The main network only lists them
/// after a delay, during which the alert about an earlier symptom of the same fault must stay open.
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
