//! Reads a running bot's configuration file again, and passes on the settings that can change.

use std::sync::Arc;
use std::time::{Duration, Instant};

use canary_api::FileReview;
use canary_config::changes::{ConfigFiles, Stamps};
use canary_config::local::Local;
use canary_net::{Alarm, Live};
use tokio::signal::unix::Signal;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A program that writes the file in place empties it first, and an empty file is valid.
const SETTLED_AFTER: Duration = Duration::from_secs(2);

pub(crate) struct Reloader {
    files: Arc<ConfigFiles>,
    local: Live<Local>,
    hangup: Signal,
    alarm: Alarm,
    stamps: Stamps,
    /// When the files last changed, until they've settled.
    changed_at: Option<Instant>,
}

impl Reloader {
    pub(crate) fn new(files: Arc<ConfigFiles>, local: Live<Local>, hangup: Signal) -> Self {
        // The files may have changed since the bot read them, so the first look counts as a change.
        let stamps = Stamps::default();
        Self { files, local, hangup, alarm: Alarm::default(), stamps, changed_at: None }
    }

    /// Waits for a signal, or until the files have changed and settled.
    pub(crate) async fn changed(&mut self) {
        loop {
            let is_signal = tokio::select! {
                _ = self.hangup.recv() => true,
                () = self.alarm.tick(POLL_INTERVAL) => false,
            };
            self.look();
            if is_signal || self.changed_at.is_some_and(|at| at.elapsed() >= SETTLED_AFTER) {
                self.changed_at = None;
                return;
            }
        }
    }

    /// Reads the files, and applies them if they're valid and have settled. This blocks.
    pub(crate) fn review(&mut self) -> FileReview {
        let (review, local) = self.files.review(&self.local.get());
        self.look();
        if let Some(local) = local.filter(|_| self.changed_at.is_none()) {
            self.local.swap(local);
        }
        review
    }

    fn look(&mut self) {
        let stamps = self.files.stamps();
        if std::mem::replace(&mut self.stamps, stamps) != stamps {
            self.changed_at = Some(Instant::now());
        }
    }
}
