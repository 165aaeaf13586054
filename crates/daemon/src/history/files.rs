//! The files of the history, in a directory on disk.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

use canary_history::Files;
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

/// The largest file that is read. The files of a history are smaller, whatever its limit is.
const FILE_BYTES_MAX: u64 = 256 << 20;

/// Locks a file, unless another bot holds it.
fn locked(file: &File, how: FlockOperation) -> io::Result<()> {
    flock(file, how).map_err(|error| {
        if error == Errno::WOULDBLOCK {
            return io::Error::other("another bot is using this directory; each bot needs its own");
        }
        error.into()
    })
}

/// A directory that only one bot uses.
#[derive(Debug)]
pub(super) struct Directory {
    path: PathBuf,
    /// Holds the lock of this process. `None` until the directory could be locked.
    lock: Option<File>,
}

impl Directory {
    pub(super) fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), lock: None }
    }

    /// Creates the directory if it is missing, and locks it.
    fn own(&mut self) -> io::Result<()> {
        let path = self.path.join("lock");
        // The file may have been removed with its directory.
        if self.lock.is_some() && path.exists() {
            return Ok(());
        }
        if self.lock.take().is_some() {
            let directory = self.path.display();
            tracing::warn!(
                %directory,
                "the history directory was removed; restart the bot to fetch its records from \
                 other nodes"
            );
        }
        fs::create_dir_all(&self.path)?;
        let writable = OpenOptions::new().create(true).truncate(false).write(true).open(&path)?;
        // A file that is open for writing would keep people from mounting the disk read-only.
        let lock = |file| locked(&file, FlockOperation::NonBlockingLockExclusive).map(|()| file);
        self.lock = Some(match lock(File::open(path)?) {
            // NFS locks only such a file.
            Err(error) if Errno::from_io_error(&error) == Some(Errno::BADF) => lock(writable)?,
            locked => locked?,
        });
        Ok(())
    }
}

impl Files for Directory {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        // The records of another bot would pass for those of this one.
        if self.lock.is_none()
            && let Ok(file) = File::open(self.path.join("lock"))
        {
            locked(&file, FlockOperation::NonBlockingLockShared)?;
        }
        let entries = match fs::read_dir(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let mut files = Vec::new();
        for entry in entries {
            let entry = entry?;
            // A file may be removed at any time.
            let Ok(metadata) = entry.metadata() else { continue };
            if let (true, Ok(name)) = (metadata.is_file(), entry.file_name().into_string()) {
                files.push((name, metadata.len()));
            }
        }
        Ok(files)
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        File::open(self.path.join(name))?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn read_part(&self, name: &str, part: Range<usize>) -> io::Result<Vec<u8>> {
        let mut file = File::open(self.path.join(name))?;
        let len = (part.len() as u64).min(file.metadata()?.len());
        file.seek(SeekFrom::Start(part.start as u64))?;
        let mut bytes = Vec::with_capacity(len as usize);
        file.take(len).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn replace(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.own()?;
        // One name for all, so that a crash leaves at most one such file behind.
        let unfinished = self.path.join("unfinished.canary-new");
        let written = File::create(&unfinished)
            .and_then(|mut file| file.write_all(bytes).and_then(|()| file.sync_all()))
            .and_then(|()| fs::rename(&unfinished, self.path.join(name)));
        if written.is_err() {
            let _ = fs::remove_file(&unfinished);
        }
        written.and_then(|()| File::open(&self.path)?.sync_all())
    }

    fn create(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.own()?;
        let path = self.path.join(name);
        let mut file = OpenOptions::new().write(true).create_new(true).open(&path)?;
        let written = file
            .write_all(bytes)
            .and_then(|()| file.sync_all())
            .and_then(|()| File::open(&self.path)?.sync_all());
        if written.is_err() {
            // The records are stored again elsewhere, and would count twice.
            let _ = fs::remove_file(&path);
        }
        written
    }

    fn extend(&mut self, name: &str, len: u64, bytes: &[u8]) -> io::Result<()> {
        self.own()?;
        let mut file = OpenOptions::new().append(true).open(self.path.join(name))?;
        if file.metadata()?.len() != len {
            return Err(io::ErrorKind::InvalidData.into());
        }
        let written = file.write_all(bytes).and_then(|()| file.sync_data());
        if written.is_err() {
            // The records are stored again elsewhere, and would count twice.
            let _ = file.set_len(len);
        }
        written
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.own()?;
        fs::remove_file(self.path.join(name))
    }

    fn test(&mut self) -> io::Result<()> {
        self.own()
    }
}
