//! Follows facts about a bot that change rarely: the services of its host that have worked, which
//! its next run expects, and its addresses and the lifetime of its certificate, which other bots need.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use canary_core::{CheckKind, RowEntry, ServiceCheck};
use canary_net::tls::{Facts, Set};
use canary_net::{Alarm, Live};
use canary_node::Reader;

const FILE: &str = "services";
/// Shorter than the time after which an expiring certificate becomes an incident.
const INTERVAL: Duration = Duration::from_secs(3);
/// The addresses are read once in so many intervals.
const ADDRESS_ROUNDS: u32 = 10;
/// How long a bot that ends waits for its disk.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// More than the alerts of the largest mesh need.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// The services that worked in the previous run.
pub(crate) fn worked(directory: Option<&Path>) -> Vec<ServiceCheck> {
    SmallFiles::new(directory).read(FILE).lines().filter_map(|line| line.parse().ok()).collect()
}

/// Never returns.
pub(crate) async fn follow(reader: Reader, tls: Live<Set>, files: SmallFiles) {
    let (mut stored, mut published) = (worked(files.directory.as_deref()), None);
    let mut alarm = Alarm::default();
    for round in (0..ADDRESS_ROUNDS).cycle() {
        if round == 0 {
            publish_addresses(&reader);
        }
        let lifetime = tls.get().own.as_ref().map(Facts::lifetime);
        let entry = lifetime.filter(|_| lifetime != published).and_then(RowEntry::of_certificate);
        if entry.is_some_and(|entry| reader.publish_entry(entry, false)) {
            published = lifetime;
        }
        // A row lists a service of its host only after that has worked.
        let checks = reader.snapshot().own_row.as_ref().and_then(|row| row.checks());
        let listed = checks.unwrap_or_default().results.into_iter().map(|result| result.check);
        let kinds = [CheckKind::Gateway, CheckKind::NameServer, CheckKind::ApiServer];
        let listed: Vec<_> = listed.filter(|check| kinds.contains(&check.kind())).collect();
        if listed.iter().any(|check| !stored.contains(check)) {
            let text: String = listed.iter().map(|check| format!("{check}\n")).collect();
            files.write(FILE, text);
            stored = listed;
        }
        alarm.tick(INTERVAL).await;
    }
}

/// The kernel answers at once.
fn publish_addresses(reader: &Reader) {
    let own = canary_node::own_addresses().unwrap_or_default();
    let addresses: Vec<_> = own.iter().map(|own| own.network.addr()).collect();
    if let Some(entry) = canary_core::addresses::entry(&addresses) {
        reader.publish_entry(entry, false);
    }
}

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
