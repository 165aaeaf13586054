//! The latest revision of the mesh file in the data directory.

use std::path::Path;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_insight::rollout::Stamp;
use canary_mesh_file::{Replica, Revision};
use tracing::warn;

use crate::small_files::SmallFiles;

/// Has the signed bytes in Base64.
const NAME: &str = "mesh-file.secret";
/// A revision normally reaches the disk before it takes effect, but a stalled disk mustn't hold it
/// up.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
const WRITE_POLL_INTERVAL: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub(super) struct StoredFile {
    files: SmallFiles,
    has_directory: bool,
    /// The revision that's in the file, or on its way there.
    stamp: Option<Stamp>,
}

impl StoredFile {
    pub(super) fn new(directory: Option<&Path>) -> Self {
        Self { files: SmallFiles::new(directory), has_directory: directory.is_some(), stamp: None }
    }

    /// Gives the replica the revision that's `in_memory`, or else the stored one. This blocks.
    pub(super) fn restore(&mut self, replica: &mut Replica, in_memory: Option<&Revision>) {
        let bytes = match in_memory {
            Some(revision) => revision.reveal().to_vec(),
            None => match self.files.read_existing(NAME) {
                Some(text) => STANDARD.decode(text.trim()).unwrap_or_default(),
                None => return,
            },
        };
        if let Err(why) = replica.restore(&bytes) {
            warn!(file = NAME, %why, "cannot use the stored mesh file; waiting to get it from a \
             peer");
        }
        if replica.revision().is_some_and(|revision| revision.is_foreign()) {
            warn!(
                "the mesh has been renamed; this bot keeps running its mesh file, but new nodes \
                 won't get it until you apply it again"
            );
        }
        self.stamp = replica.entry().stamp.filter(|_| in_memory.is_none());
    }

    /// Writes the revision, unless that has been done. A failed write is repeated in the
    /// background.
    pub(super) async fn keep(&mut self, revision: &Revision) {
        if self.stamp.replace(revision.stamp()) == self.stamp || !self.has_directory {
            return;
        }
        self.files.write(NAME, STANDARD.encode(revision.reveal()) + "\n");
        let begun = Instant::now();
        while self.is_behind() && begun.elapsed() < WRITE_TIMEOUT {
            tokio::time::sleep(WRITE_POLL_INTERVAL).await;
        }
    }

    /// Whether the bot would start without its latest revision.
    pub(super) fn is_behind(&self) -> bool {
        self.stamp.is_some() && !self.files.is_written(NAME)
    }

    pub(super) async fn close(&self) {
        self.files.close().await;
    }
}
