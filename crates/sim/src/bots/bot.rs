//! Drives the monitor of one bot, as the tasks of the daemon do.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_alerts::Monitor;
use canary_core::{Now, Snapshot};
use canary_history::Minute;
use canary_insight::{Observation, Observer, Output, roll};
use canary_queries::HistorySource;

use super::additional::AdditionalNetwork;
use super::archive::{Recording, Stores};
use super::directory::DataDirectory;
use super::pager::{Call, Pager};
use crate::pace::pause_after;
use crate::world::{HostId, World};

/// Where one of a bot's receivers leads.
#[derive(Clone, Copy, Debug)]
pub(super) struct Route {
    /// The index among all pagers.
    pub(super) pager: usize,
    /// See [`Form::identity`](super::Form::identity).
    pub(super) identity: u64,
}

#[derive(Debug)]
pub(super) struct Bot {
    host: HostId,
    /// The number of its process on the host.
    pub(super) run: u64,
    pub(super) monitor: Monitor,
    observer: Observer,
    pub(super) observation: Option<Observation>,
    /// Whether its alerts get no findings of its diagnosis.
    pub(super) finds_nothing: bool,
    started: Duration,
    observation_due: Duration,
    /// The history is written when this minute is over.
    minute: Minute,
    /// By the number of the receiver.
    pub(super) pagers: BTreeMap<usize, Route>,
    /// By the number of the receiver.
    calls: BTreeMap<usize, Call>,
    /// Those of the main network and of the additional one. `None` if no history is recorded.
    pub(super) stores: Option<[Stores; 2]>,
    /// By the name of the network, which is `None` for the main one.
    recordings: BTreeMap<Option<String>, Recording>,
}

impl Bot {
    pub(super) fn new(host: HostId, monitor: Monitor, observer: Observer, world: &World) -> Self {
        Self {
            host,
            run: world.run_of(host),
            monitor,
            observer,
            observation: None,
            finds_nothing: false,
            started: world.elapsed(),
            observation_due: Duration::ZERO,
            minute: Minute::of(world.wall()),
            pagers: BTreeMap::new(),
            calls: BTreeMap::new(),
            stores: None,
            recordings: BTreeMap::new(),
        }
    }

    /// Does the work of one second.
    pub(super) fn work(
        &mut self,
        world: &mut World,
        mut additional: Option<&mut AdditionalNetwork>,
        pagers: &mut [Pager],
        mut directory: Option<&mut DataDirectory>,
    ) {
        if world.is_paused(self.host) {
            return;
        }
        let Some(main) = world.snapshot(self.host) else { return };
        let mut snapshots = BTreeMap::new();
        if let Some(additional) = &mut additional
            && let Some(own) = additional.world.snapshot(self.host)
        {
            self.call_roll(additional, &main, &own);
            snapshots.insert(additional.name.clone(), Arc::new(own));
        }
        if world.elapsed() >= self.observation_due {
            let observation = self.monitor.observe(&mut self.observer, &main, &snapshots);
            self.observation_due = world.elapsed() + pause_after(observation.main.assessment.sight);
            self.observation = Some(observation);
            if self.finds_nothing {
                self.monitor.discard_findings();
            }
        }
        self.pagers.retain(|number, _| self.monitor.has_receiver(*number));
        for (number, route) in self.pagers.clone() {
            self.send(number, &mut pagers[route.pager], &main, &snapshots, world);
        }
        self.carry_out(world, main.now, directory.as_deref_mut());
        let minute = Minute::of(main.now.wall);
        if std::mem::replace(&mut self.minute, minute) != minute
            && let Some(directory) = directory
        {
            self.record(world, additional.as_deref(), directory);
        }
        self.record_history(main, &snapshots);
    }

    fn record_history(&mut self, main: Snapshot, additional: &BTreeMap<String, Arc<Snapshot>>) {
        let (Some(stores), Some(observation)) = (&self.stores, &self.observation) else { return };
        let mut networks = vec![(None, Arc::new(main), &observation.main)];
        for (name, view) in &observation.additional {
            networks.extend(
                additional.get(name).map(|own| (Some(name.clone()), Arc::clone(own), view)),
            );
        }
        for (name, snapshot, view) in networks {
            let stores = stores[usize::from(name.is_some())].clone();
            let new = || Recording::new(stores, Arc::clone(&snapshot), view.clone());
            let recording = self.recordings.entry(name).or_insert_with(new);
            recording.observe(snapshot, view.clone(), self.monitor.silences());
        }
    }

    /// Ends its history, and returns it for questions. `None` if it records none.
    pub(super) fn close_history(&mut self) -> Option<Arc<dyn HistorySource>> {
        let mut recordings = std::mem::take(&mut self.recordings);
        recordings.values_mut().for_each(Recording::finish);
        let mut main = recordings.remove(&None)?.latest;
        for (name, recording) in recordings {
            main.networks.push((name?, Some(Arc::new(recording.latest))));
        }
        Some(Arc::new(main))
    }

    /// Does the last work before an orderly stop.
    pub(super) fn stop(
        &mut self,
        world: &mut World,
        additional: Option<&AdditionalNetwork>,
        mut directory: Option<&mut DataDirectory>,
    ) {
        let Some(main) = world.snapshot(self.host) else { return };
        self.close_history();
        self.monitor.stop(&main);
        self.carry_out(world, main.now, directory.as_deref_mut());
        if let Some(directory) = directory {
            self.record(world, additional, directory);
        }
    }

    /// Lets the members of an additional network follow those of the main mesh.
    fn call_roll(&self, additional: &mut AdditionalNetwork, main: &Snapshot, own: &Snapshot) {
        let present = roll::present(&additional.name, main, own);
        additional.world.tell(self.host, |core, now| core.handle_roll(present, now));
        for node in roll::gone(&additional.name, main, own) {
            // It may be back by now.
            additional.world.tell(self.host, |core, now| {
                _ = core.remove_node(&node, "the main mesh", now);
            });
        }
    }

    /// Carries out the requests for one receiver, until one of them takes time.
    fn send(
        &mut self,
        number: usize,
        pager: &mut Pager,
        main: &Snapshot,
        additional: &BTreeMap<String, Arc<Snapshot>>,
        world: &World,
    ) {
        loop {
            // While a call is under way, the monitor only notes that it still waits.
            if let Some(request) = self.monitor.next_request(number, main, additional) {
                let identity = self.pagers[&number].identity;
                self.calls.insert(number, Call::new(request, self.host, identity, world));
            }
            let Some(call) = self.calls.get_mut(&number) else { return };
            let Some(answer) = pager.serve(call, world.elapsed()) else { return };
            self.calls.remove(&number);
            self.monitor.answer(number, answer, main.now.time);
        }
    }

    fn carry_out(
        &mut self,
        world: &mut World,
        now: Now,
        mut directory: Option<&mut DataDirectory>,
    ) {
        if let Some(directory) = &mut directory {
            let former = self.monitor.former_receivers();
            directory.former =
                former.map(|(number, of)| (self.pagers[&number].pager, of.clone())).collect();
        }
        for output in self.monitor.take_outputs(now) {
            match output {
                Output::Entry { entry, is_urgent } => {
                    world.tell(self.host, |core, now| core.handle_entry(entry, is_urgent, now));
                }
                Output::SentAlerts(alerts) => {
                    world.tell(self.host, |core, now| core.handle_sent_alerts(alerts, now));
                }
                Output::Search { network: None, order } => {
                    world.tell(self.host, |core, now| core.handle_search(order.as_ref(), now));
                }
                Output::Baselines(stored) => {
                    world.tell(self.host, |core, _| core.handle_baselines(stored));
                }
                Output::CheckEdits(edits) => {
                    world.tell(self.host, |core, _| core.set_check_edits(edits));
                }
                // Additional networks have no routers here.
                Output::Search { network: Some(_), .. } => {}
                Output::File { name, text } => {
                    if let Some(directory) = &mut directory {
                        directory.files.insert(name, text);
                    }
                }
            }
        }
    }

    fn record(
        &self,
        world: &World,
        additional: Option<&AdditionalNetwork>,
        directory: &mut DataDirectory,
    ) {
        let Some(observation) = &self.observation else { return };
        let uptime = world.elapsed() - self.started;
        if let Some(main) = world.snapshot(self.host) {
            directory.record(None, &main, &observation.main.assessment, uptime);
        }
        if let Some(additional) = additional
            && let Some(own) = additional.world.snapshot(self.host)
            && let Some(view) = observation.additional.get(&additional.name)
        {
            directory.record(Some(&additional.name), &own, &view.assessment, uptime);
        }
    }
}
