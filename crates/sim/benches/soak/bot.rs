//! The parts of a bot beside its core: diagnosis, alerts and history.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use canary_core::{SentAlerts, Snapshot, Time};
use canary_history::{Files, Minute, Record, Recorder, Store};
use canary_insight::{AlertFilter, AlertScheduler, Assessment, DueAlert, Insight, assess};
use canary_sim::{HostId, World};

/// The smallest history that a bot accepts. It is full after some days.
pub(crate) const HISTORY_BYTES: u64 = 1_000_000;
/// How long a real bot that was cut off waits before it sends alerts again.
const REJOIN_PAUSE: Duration = Duration::from_secs(30);

/// A data directory. It outlives the process, and takes no more heap than its files have bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disk(Arc<Mutex<BTreeMap<String, Vec<u8>>>>);

impl Disk {
    fn files(&self) -> MutexGuard<'_, BTreeMap<String, Vec<u8>>> {
        self.0.lock().unwrap()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.files().values().map(Vec::len).sum()
    }
}

impl Files for Disk {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        Ok(self.files().iter().map(|(name, bytes)| (name.clone(), bytes.len() as u64)).collect())
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.files().get(name).cloned().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn create(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.files().insert(name.to_owned(), bytes.to_vec());
        Ok(())
    }

    fn extend(&mut self, name: &str, _: u64, bytes: &[u8]) -> io::Result<()> {
        let extended = [self.read(name)?.as_slice(), bytes].concat();
        self.create(name, &extended)
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.files().remove(name);
        Ok(())
    }
}

pub(crate) struct Bot {
    host: HostId,
    pub(crate) disk: Disk,
    pub(crate) store: Store,
    pub(crate) assessment: Assessment,
    insight: Insight,
    scheduler: AlertScheduler,
    published: Option<SentAlerts>,
    /// No message arrives before this time.
    muted_until: Time,
    recorder: Recorder,
    /// The records of the present minute.
    waiting: Vec<Record>,
    minute: Minute,
}

impl Bot {
    /// Continues with the files of the host, whose core has just started.
    pub(crate) fn start(world: &mut World, host: HostId, disk: Disk) -> Self {
        let store = Store::new(HISTORY_BYTES).with_disk(Box::new(disk.clone()), HISTORY_BYTES);
        let members = store.members(world.name(host), world.wall());
        let members = members.map(|members| members.aged(world.wall())).unwrap_or_default();
        world.tell(host, |core, now| core.handle_stored(members, now));
        let mut insight = Insight::new();
        Self {
            host,
            disk,
            store,
            assessment: assess(&mut insight, &world.snapshot(host).unwrap()),
            insight,
            scheduler: AlertScheduler::new(1, false).with_filter(AlertFilter::default()),
            published: None,
            muted_until: Time::ZERO,
            recorder: Recorder::default(),
            waiting: Vec::new(),
            minute: Minute::of(world.wall()),
        }
    }

    /// Looks at the snapshot, and returns the messages that reach the receiver.
    pub(crate) fn observe(&mut self, world: &mut World, is_cut_off: bool) -> Vec<DueAlert> {
        let snapshot = world.snapshot(self.host).unwrap();
        let now = snapshot.now.time;
        self.assessment = assess(&mut self.insight, &snapshot);
        self.record(&snapshot);

        if is_cut_off {
            self.muted_until = now + REJOIN_PAUSE;
        }
        let mut messages = self.scheduler.due(&snapshot, &self.assessment);
        if now < self.muted_until {
            for message in messages.drain(..) {
                self.scheduler.failed(&message, self.muted_until);
            }
        }
        messages.iter().for_each(|message| self.scheduler.sent(message, now));
        let sent = self.scheduler.published(&snapshot);
        if !self.published.as_ref().is_some_and(|before| before.says_the_same(&sent)) {
            self.published = Some(sent.clone());
            world.tell(self.host, |core, now| core.handle_sent_alerts(sent, now));
        }
        messages
    }

    pub(crate) fn record(&mut self, snapshot: &Snapshot) {
        self.waiting.extend(self.recorder.observe(snapshot));
        let minute = Minute::of(snapshot.now.wall);
        if std::mem::replace(&mut self.minute, minute) != minute {
            self.store.write(snapshot.now.wall, &std::mem::take(&mut self.waiting));
        }
    }
}
