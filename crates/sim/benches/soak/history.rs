//! The history of a bot, and its files.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use canary_core::{Snapshot, Wall};
use canary_history::{Files, Minute, Record, Recorder, Store};

/// The smallest history that a bot accepts. It is full after some days.
pub(crate) const HISTORY_BYTES: u64 = 1_000_000;

/// The files of a history. They outlive the process, and take no more heap than they have bytes.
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

    fn replace(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.create(name, bytes)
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

pub(crate) struct Archive {
    pub(crate) disk: Disk,
    pub(crate) store: Store,
    recorder: Recorder,
    /// The records of the present minute.
    waiting: Vec<Record>,
    minute: Minute,
}

impl Archive {
    /// Continues with the files of a host.
    pub(crate) fn open(disk: Disk, now: Wall) -> Self {
        Self {
            store: Store::new(HISTORY_BYTES).with_disk(Box::new(disk.clone()), HISTORY_BYTES),
            disk,
            recorder: Recorder::default(),
            waiting: Vec::new(),
            minute: Minute::of(now),
        }
    }

    pub(crate) fn record(&mut self, snapshot: &Snapshot) {
        self.waiting.extend(self.recorder.observe(snapshot));
        let minute = Minute::of(snapshot.now.wall);
        if std::mem::replace(&mut self.minute, minute) != minute {
            self.store.write(snapshot.now.wall, &std::mem::take(&mut self.waiting));
        }
    }
}
