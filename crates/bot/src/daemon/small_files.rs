//! Reads and writes the small files of the data directory.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// How long a bot that ends waits for its disk.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// More than the alerts of the largest mesh need.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// The small files of the data directory. Threads of their own write them, so that a stalled disk
/// stops neither the API nor the alerts.
#[derive(Clone, Debug, Default)]
pub(crate) struct SmallFiles {
    directory: Option<PathBuf>,
    /// The files that a thread is writing, each with its next text.
    writing: Arc<Mutex<BTreeMap<PathBuf, Option<String>>>>,
}

impl SmallFiles {
    pub(crate) fn new(directory: Option<&Path>) -> Self {
        Self { directory: directory.map(Path::to_owned), writing: Arc::default() }
    }

    /// The text of a file. It is empty if the file cannot be read. This blocks, so call it only at
    /// the start.
    pub(crate) fn read(&self, name: &str) -> String {
        let Some(directory) = &self.directory else { return String::new() };
        let bytes = canary_net::files::read(&directory.join(name), FILE_BYTES_MAX);
        String::from_utf8(bytes.unwrap_or_default()).unwrap_or_default()
    }

    /// Replaces a file soon. If several texts wait, only the latest is written.
    pub(crate) fn write(&self, name: &str, text: String) {
        let Some(directory) = &self.directory else { return };
        let path = directory.join(name);
        if canary_net::lock(&self.writing).insert(path.clone(), Some(text)).is_some() {
            return;
        }
        let (files, file) = (self.clone(), path.clone());
        let write = move || {
            while let Some(text) = files.next_text(&file) {
                replace(&file, &text);
            }
        };
        if let Err(error) = std::thread::Builder::new().name("files".to_owned()).spawn(write) {
            canary_net::lock(&self.writing).remove(&path);
            tracing::warn!(name, %error, "cannot start the thread that writes a file");
        }
    }

    /// Waits until all files are written, unless the disk stalls.
    pub(crate) async fn flush(&self) {
        let begun = Instant::now();
        while !canary_net::lock(&self.writing).is_empty() && begun.elapsed() < FLUSH_TIMEOUT {
            tokio::time::sleep(FLUSH_TIMEOUT / 100).await;
        }
    }

    /// `None` ends the thread of this file.
    fn next_text(&self, path: &Path) -> Option<String> {
        let mut writing = canary_net::lock(&self.writing);
        let text = writing.get_mut(path)?.take();
        if text.is_none() {
            writing.remove(path);
        }
        text
    }
}

/// Replaces a file, so that a crash leaves the old or the new text.
pub(super) fn replace(path: &Path, text: &str) {
    let write = || -> io::Result<()> {
        let new = path.with_extension("new");
        let mut file = std::fs::File::create(&new)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        std::fs::rename(new, path)
    };
    if let Err(error) = write() {
        let path = path.display();
        tracing::warn!(%path, %error, "cannot write a file that the next start needs; check --data-dir");
    }
}
