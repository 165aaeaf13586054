//! Publishes the settings that a bot runs with, and whether its files have changed.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use canary_api::FileReview;
use canary_config::Settings;
use canary_insight::setup::{Fingerprints, SettingsEntry};
use canary_net::token::fingerprints;
use canary_net::{Alarm, Tokens};
use canary_node::Reader;
use tokio::sync::{Notify, watch};
use tracing::warn;

use crate::configuration::Configuration;
use crate::published::Published;
use crate::reloader::Reloader;
use crate::secrets::Guards;
use crate::small_files::SmallFiles;

/// The file with the fingerprint of the latest API token that was the only one of this bot.
const SOLE_TOKEN: &str = "api-token-fingerprint";
/// The bot keeps its old secrets in this case, so it would only fail at its next start.
const FAILED_RELOAD: &str =
    "a changed certificate, key or token file doesn't work; see the bot's log for the reason";
/// How often the files are read again.
const INTERVAL: Duration = Duration::from_secs(5);
/// How long a request waits for a new review. A lost mount may block it.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(3);

/// Requests reviews of the files. Any number of requests share one review.
#[derive(Clone, Debug)]
pub struct Reviews {
    wanted: Arc<Notify>,
    latest: watch::Receiver<FileReview>,
}

impl Reviews {
    /// Those of a bot without configuration files.
    pub fn none() -> Self {
        Self { wanted: Arc::default(), latest: watch::channel(FileReview::default()).1 }
    }

    /// The state of the files now, or the latest known one if they cannot be read in time.
    pub(crate) async fn fresh(mut self) -> FileReview {
        self.latest.mark_unchanged();
        self.wanted.notify_one();
        let _ = tokio::time::timeout(REVIEW_TIMEOUT, self.latest.changed()).await;
        self.latest.borrow().clone()
    }
}

/// Returns a task that never ends. It reads files, so it needs a thread of its own.
pub(crate) fn follow(
    reader: Reader,
    settings: &Settings,
    guards: Guards,
    configuration: &Configuration,
    mut files: Option<Reloader>,
) -> (Reviews, impl Future<Output = ()> + use<>) {
    let (reviewed, latest) = watch::channel(FileReview::default());
    let reviews = Reviews { wanted: Arc::default(), latest };
    let wanted = Arc::clone(&reviews.wanted);
    let in_force = configuration.in_force.clone();
    let lacks_directory = settings.content.history.directory.is_none();
    let stored = SmallFiles::new(settings.content.history.directory.as_deref());
    let task = async move {
        let mut published = Published::default();
        let mut is_urgent = false;
        let mut sole_token = stored.read(SOLE_TOKEN).parse().unwrap_or(0);
        let mut alarm = Alarm::default();
        loop {
            let mut review = files.as_mut().map(Reloader::review).unwrap_or_default();
            let running = in_force.get();
            if review.errors.is_empty() && guards.api.reloads.broken.load(Relaxed) {
                review.errors.push(FAILED_RELOAD.to_owned());
            }
            let needs_restart = review.needs_restart;
            let would_not_start = !review.errors.is_empty();
            let entry = SettingsEntry {
                checks: running.applied.local_checks,
                receivers: running.applied.receivers,
                needs_restart,
                would_not_start,
                has_named_checks: running.applied.has_named_checks,
                lacks_directory,
                mesh_tokens: Fingerprints::new(&fingerprints(&guards.mesh.tokens.get())),
                api_tokens: api_tokens(&guards.api.tokens.get(), &mut sole_token, &stored),
            };
            // A bot without peers may publish no further frame.
            is_urgent |= needs_restart || would_not_start;
            if published.update(&reader, entry.pack(), is_urgent) {
                // Only the first entry can wait for the next frame.
                is_urgent = true;
                log(&review);
            }
            reviewed.send_replace(review);
            tokio::select! {
                () = alarm.tick(INTERVAL) => {}
                () = wanted.notified() => {}
                _ = in_force.other_than(&running) => {}
                () = changed(files.as_mut()) => {}
            }
        }
    };
    (reviews, task)
}

async fn changed(files: Option<&mut Reloader>) {
    match files {
        Some(files) => files.changed().await,
        None => std::future::pending().await,
    }
}

/// Other bots ignore a first token that only this host has, because a package makes one. A token
/// that has been the `sole` one here is none of those, so it goes last.
fn api_tokens(tokens: &Tokens, sole: &mut u32, stored: &SmallFiles) -> Option<Fingerprints> {
    let mut all = fingerprints(tokens);
    if all.first() == Some(sole) {
        all.rotate_left(1);
    } else if let [only] = all[..] {
        *sole = only;
        stored.write(SOLE_TOKEN, only.to_string());
    }
    Fingerprints::new(&all)
}

fn log(review: &FileReview) {
    if !review.errors.is_empty() {
        let errors = review.errors.join("; ");
        warn!(
            errors,
            "the settings have changed, and this bot would not start with them; keeping the \
             previous ones until you fix them"
        );
    } else if review.needs_restart {
        warn!("the settings have changed; restart this bot to apply them");
    }
}
