//! The histories of all bots. They are recorded and asked through the same code as in a real bot.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use canary_core::{NodeName, Snapshot};
use canary_history::{Minute, Record, Recorder, Store, StoredEvent, Wanted, add, missing};
use canary_insight::silences::Silence;
use canary_insight::{Assessment, NetworkView, pulse};
use canary_queries::budget::Permit;
use canary_queries::record::EventRecorder;
use canary_queries::record::event_log::EventLog;
use canary_queries::{HistorySource, MeshSource, Recalled, Recalling};

/// More than any drill records.
const BYTES_MAX: u64 = 64 << 20;

/// The files of all hosts for one network. They outlast restarts.
#[derive(Clone, Debug, Default)]
pub(super) struct Stores(Arc<Mutex<BTreeMap<NodeName, Store>>>);

impl Stores {
    fn write(&self, snapshot: &Snapshot, records: &[Record]) {
        let mut all = lock(&self.0);
        let store = all.entry(snapshot.me.name.clone()).or_insert_with(|| Store::new(BYTES_MAX));
        store.write(snapshot.now.wall, records);
    }

    fn read(&self, host: &NodeName, wanted: &Wanted) -> Vec<Record> {
        let mut records = Vec::new();
        if let Some(store) = lock(&self.0).get(host) {
            store.read(wanted, &mut |record| records.push(record));
        }
        records
    }
}

/// The recording of one run of a bot on one network. A crash loses its last minute.
#[derive(Debug)]
pub(super) struct Recording {
    recorder: Recorder,
    log: EventLog,
    events: EventRecorder,
    pub(super) latest: BotState,
}

impl Recording {
    pub(super) fn new(stores: Stores, snapshot: Arc<Snapshot>, view: NetworkView) -> Self {
        let latest = BotState {
            stores,
            snapshot,
            view,
            silences: Vec::new(),
            networks: Vec::new(),
            waiting: Arc::default(),
        };
        Self {
            recorder: Recorder::default(),
            log: EventLog::default(),
            events: EventRecorder::default(),
            latest,
        }
    }

    pub(super) fn observe(
        &mut self,
        snapshot: Arc<Snapshot>,
        view: NetworkView,
        silences: Vec<Silence>,
    ) {
        let is_new_minute =
            Minute::of(snapshot.now.wall) != Minute::of(self.latest.snapshot.now.wall);
        lock(&self.latest.waiting).extend(self.recorder.observe(&snapshot));
        self.latest = BotState { snapshot, view, silences, ..self.latest.clone() };
        self.record_events();
        if is_new_minute {
            self.write();
        }
    }

    fn record_events(&mut self) {
        let source: Arc<dyn HistorySource> = Arc::new(self.latest.clone());
        let (snapshot, report) = (source.snapshot(), source.report());
        self.log.read_changes(&snapshot, &report);
        for event in self.events.new_events(&*source, &snapshot, &report) {
            self.log.add(event, snapshot.now.wall);
        }
        let unstored = self.log.after(self.events.latest_stored());
        self.events.store(&unstored, &source, &snapshot, &report);
    }

    pub(super) fn finish(&mut self) {
        self.events.finish(&self.latest);
        lock(&self.latest.waiting).extend(self.recorder.finish(&self.latest.snapshot));
        self.write();
    }

    fn write(&self) {
        let BotState { stores, snapshot, waiting, .. } = &self.latest;
        stores.write(snapshot, &std::mem::take(&mut *lock(waiting)));
    }
}

/// All that a query reads of one bot and network.
#[derive(Clone, Debug)]
pub(super) struct BotState {
    stores: Stores,
    snapshot: Arc<Snapshot>,
    view: NetworkView,
    silences: Vec<Silence>,
    pub(super) networks: Vec<(String, Option<Arc<dyn HistorySource>>)>,
    /// The records that are not written yet.
    waiting: Arc<Mutex<Vec<Record>>>,
}

impl BotState {
    /// As in the daemon, the source comes first, and only it has its events. Copies fill the rest.
    fn records_of(&self, source: &NodeName, wanted: &Wanted) -> Vec<Record> {
        let (snapshot, me) = (&self.snapshot, &self.snapshot.me.name);
        let dialled = snapshot.present().filter(|member| snapshot.dials(&member.record));
        let mut holders: Vec<_> = dialled.map(|member| &member.record.name).chain([me]).collect();
        holders.retain(|holder| *holder == source || wanted.target.as_ref() != Some(source));
        holders.sort_by_key(|holder| (*holder != source, *holder != me));
        let mut records = Vec::new();
        for holder in holders {
            if holder == me || missing(&records, source, &wanted.minutes) > 0 {
                let events = wanted.events && (holder == source || holder == me);
                let nodes = wanted.nodes && holder == me;
                let wanted =
                    Wanted { source: Some(source.clone()), events, nodes, ..wanted.clone() };
                add(&mut records, self.stores.read(holder, &wanted));
            }
        }
        records
    }
}

impl MeshSource for BotState {
    fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.snapshot)
    }

    fn report(&self) -> Arc<Assessment> {
        Arc::clone(&self.view.assessment)
    }
}

impl HistorySource for BotState {
    fn recall(&self, wanted: Wanted, _permit: &Permit) -> Recalling {
        let all = self.snapshot.nodes().map(|of| &of.record.name).chain([&self.snapshot.me.name]);
        let records = match &wanted.source {
            Some(source) => self.records_of(source, &wanted),
            None => all.flat_map(|source| self.records_of(source, &wanted)).collect(),
        };
        Box::pin(async { Recalled { records, unanswered: Vec::new() } })
    }

    fn remember(&self, events: Vec<StoredEvent>) {
        lock(&self.waiting).extend(events.into_iter().map(Record::Event));
    }

    fn silences(&self) -> Vec<Silence> {
        self.silences.clone()
    }

    fn pulse(&self) -> Arc<pulse::View> {
        Arc::clone(&self.view.pulse)
    }

    fn network_histories(&self) -> Vec<(String, Option<Arc<dyn HistorySource>>)> {
        self.networks.clone()
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().expect("only one thread uses it")
}
