//! Where a store keeps its files.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::ops::Range;

/// The most bytes of [`RecentFiles`]: two days of all pairs of 50 nodes.
const RECENT_BYTES_MAX: usize = 16 << 20;

/// The files of a store. An implementation has no rules of its own.
pub trait Files: fmt::Debug + Send {
    /// The names and sizes of all files.
    fn list(&self) -> io::Result<Vec<(String, u64)>>;
    /// The contents of a file.
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;
    /// Some bytes of a file, or fewer if it ends before them.
    fn read_part(&self, name: &str, bytes: Range<usize>) -> io::Result<Vec<u8>> {
        Ok(part(&self.read(name)?, bytes))
    }
    /// Writes a file in place of any other of that name, and returns when it is stored. A crash
    /// leaves one of the two, whole.
    fn replace(&mut self, name: &str, bytes: &[u8]) -> io::Result<()>;
    /// Writes a new file, and returns when it is stored. Fails if the file exists.
    fn create(&mut self, name: &str, bytes: &[u8]) -> io::Result<()>;
    /// Extends a file, and returns when the bytes are stored. Fails if the file does not have
    /// exactly `len` bytes, because then something else changed it.
    fn extend(&mut self, name: &str, len: u64, bytes: &[u8]) -> io::Result<()>;
    /// Removes a file.
    fn remove(&mut self, name: &str) -> io::Result<()>;
    /// Fails if no files can be written now.
    fn test(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn part(all: &[u8], bytes: Range<usize>) -> Vec<u8> {
    all[bytes.start.min(all.len())..bytes.end.min(all.len())].to_vec()
}

/// Files in memory.
#[derive(Debug, Default)]
pub struct Memory(BTreeMap<String, Vec<u8>>);

impl Files for Memory {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        Ok(self.0.iter().map(|(name, bytes)| (name.clone(), bytes.len() as u64)).collect())
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.0.get(name).cloned().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn read_part(&self, name: &str, bytes: Range<usize>) -> io::Result<Vec<u8>> {
        Ok(part(self.0.get(name).ok_or(io::ErrorKind::NotFound)?, bytes))
    }

    fn replace(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.0.insert(name.to_owned(), bytes.to_vec());
        Ok(())
    }

    fn create(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        if self.0.contains_key(name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        self.0.insert(name.to_owned(), bytes.to_vec());
        Ok(())
    }

    fn extend(&mut self, name: &str, len: u64, bytes: &[u8]) -> io::Result<()> {
        let file = self.0.get_mut(name).ok_or(io::ErrorKind::NotFound)?;
        if file.len() as u64 != len {
            return Err(io::ErrorKind::InvalidData.into());
        }
        // Spare room would exceed the limit of the store.
        file.reserve_exact(bytes.len());
        file.extend(bytes);
        Ok(())
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.0.remove(name).map(drop).ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

/// Files that were read without damage. A report reads each one again for every node.
#[derive(Debug, Default)]
pub struct RecentFiles(BTreeMap<String, Vec<u8>>);

impl RecentFiles {
    pub(super) fn get(&self, name: &str) -> Option<&Vec<u8>> {
        self.0.get(name)
    }

    pub(super) fn add(&mut self, name: &str, bytes: Vec<u8>) {
        self.0.insert(name.to_owned(), bytes);
        // Questions go from earlier times to later ones.
        while self.0.values().map(Vec::len).sum::<usize>() > RECENT_BYTES_MAX {
            self.0.pop_first();
        }
    }
}
