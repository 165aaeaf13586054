//! Connects a bot with its API.

use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use canary_api::{
    Content, DetailFuture, FileReview, HistoryState, Messages, PeerMark, Recalled, Recalling,
    Removing, Routing, Source, Summarizing, Transport,
};
use canary_core::{MemberView, NodeName, NotRemoved, RowEntry, SentAlerts, Snapshot};
use canary_history::{Minute, StoredEvent, Summary, Wanted};
use canary_insight::Assessment;
use canary_insight::restarts::Restarts;
use canary_insight::silences::Silence;
use canary_net::{Boxed, Guard};
use canary_node::{Direction, Kind, Reader};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::daemon::diagnosis::{Explained, explain};
use crate::daemon::history::Archive;
use crate::daemon::kept::{self, SmallFiles};
use crate::daemon::restarts;
use crate::daemon::setup::Reviews;

/// Serves the API of the bot behind `reader` on `listener` until `stop`: REST, `/metrics` and the
/// health paths. Clients present one of the tokens of `guard`. `content` selects what the API
/// shows. The API may run on another runtime than the bot.
pub async fn serve_api(
    reader: Reader,
    listener: std::net::TcpListener,
    guard: Guard,
    content: Content,
    stop: CancellationToken,
) {
    serve_with_reviews(reader, listener, guard, content, None, stop).await;
}

/// Like [`serve_api`], for a bot that may have configuration files.
pub(crate) async fn serve_with_reviews(
    reader: Reader,
    listener: std::net::TcpListener,
    guard: Guard,
    content: Content,
    reviews: Option<Reviews>,
    stop: CancellationToken,
) {
    // A listener belongs to the runtime that polls it. So it is registered here, no matter where it
    // was bound.
    let listener =
        match listener.set_nonblocking(true).and_then(|()| TcpListener::from_std(listener)) {
            Ok(listener) => listener,
            Err(error) => {
                tracing::error!(%error, "cannot serve the API");
                return;
            }
        };
    let (explained, explaining) = explain(reader.clone(), stop.clone());
    let serving = serve(reader, explained, listener, guard, content, reviews, stop.clone());
    tokio::pin!(serving);
    tokio::select! {
        () = &mut serving => return,
        _ = explaining => {}
    }
    if stop.is_cancelled() {
        serving.await;
    } else {
        // No answer is better than an outdated one that looks current.
        tracing::error!(
            "the API stops, because the analysis of the mesh failed with an internal error; please report it"
        );
    }
}

/// Like [`serve_api`], but other tasks can read the same report.
pub(crate) async fn serve(
    reader: Reader,
    explained: Explained,
    listener: TcpListener,
    guard: Guard,
    content: Content,
    reviews: Option<Reviews>,
    stop: CancellationToken,
) {
    let files = SmallFiles::new(content.history.directory.as_deref());
    canary_net::lock(&explained.maintenance).keep_in(files.clone());
    let archive = match Archive::start(reader.clone(), &content.history, explained.clone()) {
        Ok(archive) => Some(archive),
        Err(error) => {
            tracing::error!(%error, "no history is recorded, because its thread cannot be started");
            None
        }
    };
    let facts = kept::follow(reader.clone(), guard.tls.clone(), files.clone());
    let facts = stop.clone().run_until_cancelled_owned(facts);
    canary_net::spawn(async { facts.await.unwrap_or_default() });
    let restarts = Arc::<Mutex<Restarts>>::default();
    let following =
        restarts::follow(reader.clone(), Arc::clone(&restarts), files.clone(), stop.clone());
    let following = tokio::spawn(following);
    let config = canary_api::Config { guard, content, version: crate::VERSION };
    let source = ReaderSource {
        reader,
        explained,
        archive: archive.clone(),
        restarts,
        reviews,
        files: files.clone(),
    };
    let serving = canary_api::serve(listener, config, Arc::new(source), stop);
    match archive.clone() {
        None => serving.await,
        Some(archive) => tokio::select! {
            () = serving => {}
            () = Arc::clone(&archive).follow_marks() => {}
            () = Arc::clone(&archive).complete_copies() => {}
            () = archive.restore() => {}
        },
    }
    if let Some(archive) = archive {
        archive.close().await;
    }
    let _ = following.await;
    files.flush().await;
}

struct ReaderSource {
    reader: Reader,
    explained: Explained,
    archive: Option<Arc<Archive>>,
    restarts: Arc<Mutex<Restarts>>,
    reviews: Option<Reviews>,
    files: SmallFiles,
}

impl Source for ReaderSource {
    fn snapshot(&self) -> Arc<Snapshot> {
        self.reader.snapshot()
    }

    fn report(&self) -> Arc<Assessment> {
        self.explained.report()
    }

    fn snapshot_age(&self) -> Duration {
        self.reader.snapshot_age()
    }

    fn describe(&self, source: MemberView, target: NodeName) -> DetailFuture {
        let reader = self.reader.clone();
        Box::pin(async move {
            let described =
                reader.describe(&source, &target).await.map_err(|error| error.to_string())?;
            Ok((described.detail, described.age))
        })
    }

    fn route(&self, source: NodeName, target: NodeName) -> Routing {
        let reader = self.reader.clone();
        Box::pin(async move { reader.route(source, target).await })
    }

    fn remove(&self, name: NodeName, by: String) -> Removing {
        let reader = self.reader.clone();
        // A bot that started after the goodbye knows the node only from this list.
        let was_expected = canary_net::lock(&self.restarts).forget(&name);
        Box::pin(async move {
            match reader.remove(name, by).await {
                Err(NotRemoved::Unknown) if was_expected => Ok(()),
                result => result,
            }
        })
    }

    fn recall(&self, wanted: Wanted, _: &canary_api::Permit) -> Recalling {
        let archive = self.archive.clone();
        Box::pin(async move {
            let Some(archive) = archive else { return Recalled::default() };
            let (records, unanswered) = archive.recall(wanted).await;
            Recalled { records, unanswered }
        })
    }

    fn summarize(
        &self,
        source: NodeName,
        minutes: RangeInclusive<Minute>,
        _: &canary_api::Permit,
    ) -> Summarizing {
        match self.archive.clone() {
            Some(archive) => Box::pin(archive.summarize(source, minutes)),
            None => Box::pin(async { Summary::default() }),
        }
    }

    fn remember(&self, events: Vec<StoredEvent>) {
        if let Some(archive) = &self.archive {
            archive.record_events(events);
        }
    }

    fn history(&self) -> HistoryState {
        self.archive.as_ref().map(|archive| archive.state()).unwrap_or_default()
    }

    fn spread_mark(&self, text: &str) {
        if let Some(archive) = &self.archive {
            archive.spread(text);
        }
    }

    fn peer_marks(&self) -> Vec<PeerMark> {
        self.archive.as_ref().map(|archive| archive.take_marks()).unwrap_or_default()
    }

    fn pulse(&self) -> Arc<canary_insight::pulse::View> {
        self.explained.pulse()
    }

    fn test_idle_timeout(&self) {
        self.reader.test_idle_timeout();
    }

    fn read_file(&self, name: &str) -> String {
        self.files.read(name)
    }

    fn write_file(&self, name: &str, text: String) {
        self.files.write(name, text);
    }

    fn silences(&self) -> Vec<Silence> {
        canary_net::lock(&self.explained.maintenance).silences.all()
    }

    fn add_silence(&self, silence: Silence) {
        canary_net::lock(&self.explained.maintenance).silences.add(silence);
    }

    fn publish_sent_alerts(&self, alerts: SentAlerts) -> bool {
        self.reader.publish_sent_alerts(alerts)
    }

    fn publish(&self, entry: RowEntry) -> bool {
        self.reader.publish_entry(entry, true)
    }

    fn review_files(&self) -> Boxed<FileReview> {
        match self.reviews.clone() {
            Some(reviews) => Box::pin(reviews.fresh()),
            None => Box::pin(async { FileReview::default() }),
        }
    }

    fn transport(&self) -> Transport {
        let stats = self.reader.stats();
        let each = |kind: Kind| {
            Direction::ALL.map(|direction| Messages {
                kind: kind.as_str(),
                direction: direction.as_str(),
                count: stats.traffic.messages(kind, direction),
                bytes: stats.traffic.bytes(kind, direction),
            })
        };
        Transport {
            messages: Kind::ALL.iter().flat_map(|kind| each(*kind)).collect(),
            refused: stats.by_reason(),
            log_lost: crate::daemon::log::lost().to_vec(),
        }
    }
}
