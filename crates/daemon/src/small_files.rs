//! Reads and writes the small files of the data directory.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex};
use std::time::{Duration, Instant};

/// How long a bot that ends waits for its disk.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause after a failed write. A full disk may have room again at any time.
const RETRIED_AFTER: Duration = Duration::from_secs(5);
/// More than the alerts of the largest mesh need.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// The small files of the data directory. Threads of their own write them, so that a stalled disk
/// stops neither the API nor the alerts.
#[derive(Clone, Debug, Default)]
pub(crate) struct SmallFiles {
    directory: Option<PathBuf>,
    writes: Arc<Mutex<Writes>>,
    /// Ends the pauses after failed writes.
    wake: Arc<Condvar>,
}

#[derive(Debug, Default)]
struct Writes {
    /// The files that a thread is writing, each with its next text.
    next: BTreeMap<PathBuf, Option<String>>,
    /// For a file, the name of an older one that it replaces.
    predecessors: BTreeMap<PathBuf, String>,
    /// Why the latest attempt to write a file failed.
    failures: BTreeMap<PathBuf, String>,
    /// From then on, no write is repeated. It could replace a file of the next run.
    is_closed: bool,
}

impl SmallFiles {
    pub(crate) fn new(directory: Option<&Path>) -> Self {
        Self { directory: directory.map(Path::to_owned), ..Self::default() }
    }

    /// The text of a file. It is empty if the file cannot be read. This blocks, so call it only at
    /// the start.
    pub(crate) fn read(&self, name: &str) -> String {
        self.read_existing(name).unwrap_or_default()
    }

    /// The same, but `None` if the file cannot be read.
    pub(crate) fn read_existing(&self, name: &str) -> Option<String> {
        let path = Some(self.directory.as_ref()?.join(name)).filter(|path| path.exists())?;
        match canary_net::files::read(&path, FILE_BYTES_MAX) {
            Ok(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
            Err(error) => {
                tracing::warn!(
                    path = %path.display(),
                    %error,
                    "cannot read a file from the previous run; check --data-dir"
                );
                None
            }
        }
    }

    /// Empties the file `old` once the file `new` has been written.
    pub(crate) fn supersede(&self, old: String, new: &str) {
        let Some(directory) = &self.directory else { return };
        canary_net::lock(&self.writes).predecessors.insert(directory.join(new), old);
    }

    /// Replaces a file soon. If several texts wait, only the latest is written.
    pub(crate) fn write(&self, name: &str, text: String) {
        let Some(directory) = &self.directory else { return };
        let path = directory.join(name);
        if canary_net::lock(&self.writes).next.insert(path.clone(), Some(text)).is_some() {
            return;
        }
        let (files, file) = (self.clone(), path.clone());
        let thread = std::thread::Builder::new().name("files".to_owned());
        if let Err(error) = thread.spawn(move || files.write_until_done(&file)) {
            canary_net::lock(&self.writes).next.remove(&path);
            tracing::warn!(name, %error, "cannot start a thread to write a file");
        }
    }

    /// Whether the latest text of a file is on the disk.
    pub(crate) fn is_written(&self, name: &str) -> bool {
        let path = self.directory.as_ref().map(|directory| directory.join(name));
        path.is_some_and(|path| !canary_net::lock(&self.writes).next.contains_key(&path))
    }

    /// Why a file can't be written. `None` if there's no problem.
    pub(crate) fn trouble(&self) -> Option<String> {
        canary_net::lock(&self.writes).failures.values().next().cloned()
    }

    /// Repeats any failed writes now.
    pub(crate) fn retry(&self) {
        self.wake.notify_all();
    }

    /// Gives each file a last attempt, and waits for that unless the disk stalls.
    pub(crate) async fn close(&self) {
        canary_net::lock(&self.writes).is_closed = true;
        self.wake.notify_all();
        let begun = Instant::now();
        while !canary_net::lock(&self.writes).next.is_empty() && begun.elapsed() < FLUSH_TIMEOUT {
            tokio::time::sleep(FLUSH_TIMEOUT / 100).await;
        }
    }

    fn write_until_done(&self, path: &Path) {
        while let Some(text) = self.next_text(path) {
            if let Err(error) = try_replace(path, &text) {
                let why = error.to_string();
                if canary_net::lock(&self.writes).failures.insert(path.to_owned(), why).is_none() {
                    log_failure(path, &error);
                }
                self.retry_later(path, text);
                continue;
            }
            if canary_net::lock(&self.writes).failures.remove(path).is_some() {
                tracing::info!(path = %path.display(), "the file is writable again");
            }
            let predecessor = canary_net::lock(&self.writes).predecessors.remove(path);
            if let Some(name) = predecessor {
                self.write(&name, String::new());
            }
        }
    }

    fn retry_later(&self, path: &Path, text: String) {
        let mut writes = canary_net::lock(&self.writes);
        if !writes.is_closed {
            writes.next.entry(path.to_owned()).or_default().get_or_insert(text);
            drop(self.wake.wait_timeout(writes, RETRIED_AFTER));
        }
    }

    /// `None` ends the thread of this file.
    fn next_text(&self, path: &Path) -> Option<String> {
        let mut writes = canary_net::lock(&self.writes);
        let text = writes.next.get_mut(path)?.take();
        if text.is_none() {
            writes.next.remove(path);
        }
        text
    }
}

/// Makes one attempt to replace a file. This blocks.
pub(crate) fn replace(path: &Path, text: &str) {
    if let Err(error) = try_replace(path, text) {
        log_failure(path, &error);
    }
}

/// A crash leaves the old or the new text. Only the bot can read a file that ends in `.secret`.
fn try_replace(path: &Path, text: &str) -> io::Result<()> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    let new = path.with_extension("new");
    let mode = if path.extension().is_some_and(|end| end == "secret") { 0o600 } else { 0o666 };
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.write(true).create(true).truncate(true).mode(mode).open(&new)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    std::fs::rename(new, path)?;
    path.parent().map_or(Ok(()), |directory| std::fs::File::open(directory)?.sync_all())
}

fn log_failure(path: &Path, error: &io::Error) {
    let path = path.display();
    tracing::warn!(
        %path,
        %error,
        "cannot write a file needed for the next start; check --data-dir"
    );
}
