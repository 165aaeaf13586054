//! A disk for the tests of the store.

use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use canary_history::{Files, Memory, Store};

/// Files that outlive their store, on a disk that can fail.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disk(pub(crate) Arc<Mutex<(Memory, Option<io::ErrorKind>)>>);

impl Disk {
    /// The store of a new run of the bot.
    pub(crate) fn open(&self) -> Store {
        Store::new(1 << 20).with_disk(Box::new(self.clone()), 1 << 20)
    }

    pub(crate) fn fail(&self, how: Option<io::ErrorKind>) {
        self.0.lock().unwrap().1 = how;
    }

    fn write<T>(&self, write: impl FnOnce(&mut Memory) -> io::Result<T>) -> io::Result<T> {
        let (files, fails) = &mut *self.0.lock().unwrap();
        match fails {
            Some(kind) => Err((*kind).into()),
            None => write(files),
        }
    }
}

impl Files for Disk {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        self.0.lock().unwrap().0.list()
    }
    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.0.lock().unwrap().0.read(name)
    }
    fn read_part(&self, name: &str, bytes: Range<usize>) -> io::Result<Vec<u8>> {
        self.0.lock().unwrap().0.read_part(name, bytes)
    }
    fn replace(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.write(|files| files.replace(name, bytes))
    }
    fn create(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.write(|files| files.create(name, bytes))
    }
    fn extend(&mut self, name: &str, len: u64, bytes: &[u8]) -> io::Result<()> {
        self.write(|files| files.extend(name, len, bytes))
    }
    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.write(|files| files.remove(name))
    }
}
