//! Connects a bot with its API.

use std::sync::Arc;
use std::time::Duration;

use canary_alerts::{
    AlertCounts, AlertOverview, Answer, Monitor, Receiver, Request, WatchdogState, Window,
};
use canary_api::{
    Config, Content, DetailFuture, FileReview, HistoryConfig, HistoryState, MeshFileSource,
    Messages, NetworkSource, Removing, Source, Storing, Transport, Unstored,
};
use canary_core::{MemberView, NodeName, NotRemoved, Secret, Snapshot};
use canary_delivery::AlertSource;
use canary_history::{Cell, Extent, Selection, StoredEvent, Summary, Wanted};
use canary_insight::networks::silences_in;
use canary_insight::roll::NETWORKS_MAX;
use canary_insight::setup::DeliveryFailure;
use canary_insight::silences::Silence;
use canary_insight::silences::victims::Victim;
use canary_insight::{Assessment, Id, NotificationRecord};
use canary_net::{Boxed, Guard};
use canary_node::{Direction, Kind, OperatorAction, Reader};
use canary_queries::{
    HistorySource, MeshSource, PeerMark, Recalled, Recalling, Routing, Summarizing,
};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::cluster::state::StateStore;
use crate::configuration::Handle;
use crate::diagnosis::{Explained, explain};
use crate::history::Archive;
use crate::networks::{Additional, call_roll};
use crate::setup::Reviews;
use crate::{kept, stopped_hosts};

/// The access to the settings of a bot that runs as a process.
#[derive(Clone)]
pub struct Configured {
    pub reviews: Reviews,
    pub mesh_file: Arc<Handle>,
}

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
    let config = Config::new(guard, content, env!("CARGO_PKG_VERSION"));
    serve_with_reviews(reader, listener, config, None, Vec::new(), None, stop).await;
}

/// Like [`serve_api`], for a bot that may have configuration files, additional networks and a
/// Kubernetes cluster.
pub(crate) async fn serve_with_reviews(
    reader: Reader,
    listener: std::net::TcpListener,
    config: Config,
    configured: Option<Configured>,
    additional: Vec<Additional>,
    store: Option<StateStore>,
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
    let (explained, explaining) = match explain(reader.clone(), additional, &config, stop.clone()) {
        Ok(started) => started,
        Err(error) => return tracing::error!(%error, "cannot serve the API"),
    };
    if let Some(store) = store {
        let keeping = store.keep(explained.clone(), reader.clone());
        let keeping = stop.clone().run_until_cancelled_owned(keeping);
        canary_net::spawn(async { _ = keeping.await });
    }
    let serving = serve(reader, explained, listener, config, configured, stop.clone());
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
            "stopping the API because mesh analysis failed with an internal error; please report \
             this bug"
        );
    }
}

/// Like [`serve_api`], but other tasks can read the same report.
pub async fn serve(
    reader: Reader,
    explained: Explained,
    listener: TcpListener,
    config: Config,
    configured: Option<Configured>,
    stop: CancellationToken,
) {
    let Config { guard, content, .. } = &config;
    let driver = Arc::clone(&explained.driver);
    let facts = kept::follow(reader.clone(), guard.tls.clone(), driver.files.clone());
    let mut source = ReaderSource::new(reader, explained, &content.history);
    source.configured = configured;
    let (mut archives, mut tasks) = (Vec::from_iter(source.archive.clone()), JoinSet::new());
    for Additional { network, is_main, reader } in driver.additional.clone() {
        let Some(reader) = reader else {
            let of = if is_main { NetworkSource::Main } else { NetworkSource::Absent };
            source.networks.push((network.name, of));
            continue;
        };
        tasks.spawn(call_roll(network.name.clone(), source.reader.clone(), reader.clone()));
        let explained = source.explained.of_network(&network.name);
        let own =
            ReaderSource::new(reader, explained, &history_of(&network.name, &content.history));
        archives.extend(own.archive.clone());
        source.networks.push((network.name, NetworkSource::Own(Arc::new(own))));
    }
    tasks.spawn(facts);
    if let Some(Configured { mesh_file, .. }) = source.configured.clone() {
        let driver = Arc::clone(&driver);
        tasks.spawn(mesh_file.follow_assignments(move |assignments| {
            driver.call(|monitor, _| monitor.set_assignments(assignments));
        }));
    }
    tasks.spawn(stopped_hosts::watch(Arc::clone(&driver)));
    if let Some(archive) = source.archive.clone() {
        tasks.spawn(archive.retire_former_name());
    }
    for archive in &archives {
        tasks.spawn(Arc::clone(archive).follow_marks());
        tasks.spawn(Arc::clone(archive).complete_copies());
        tasks.spawn(Arc::clone(archive).copy_summaries());
        tasks.spawn(Arc::clone(archive).restore());
        tasks.spawn(Arc::clone(archive).resume_open_incidents());
    }
    tokio::select! {
        () = canary_api::serve(listener, config, Arc::new(source), stop) => {}
        // None of them ends unless it fails.
        Some(_) = tasks.join_next() => {}
    }
    drop(tasks);
    // They close together, so that a stalled disk doesn't cost one timeout for each network.
    let closing: JoinSet<_> = archives.into_iter().map(Archive::close).collect();
    closing.join_all().await;
    driver.stop().await;
}

/// The history of an additional network has a folder and a size of its own.
fn history_of(network: &str, main: &HistoryConfig) -> HistoryConfig {
    HistoryConfig {
        directory: main.directory.as_ref().map(|path| path.join(format!("network-{network}"))),
        bytes_max: main.bytes_max / NETWORKS_MAX as u64,
        ..HistoryConfig::default()
    }
}

/// The data of one network.
struct ReaderSource {
    reader: Reader,
    explained: Explained,
    archive: Option<Arc<Archive>>,
    configured: Option<Configured>,
    networks: Vec<(String, NetworkSource)>,
}

impl ReaderSource {
    /// Starts to record the history.
    fn new(reader: Reader, explained: Explained, history: &HistoryConfig) -> Self {
        let archive =
            Archive::start(reader.clone(), history, explained.clone()).inspect_err(|error| {
                tracing::error!(
                    %error,
                    "cannot start the history thread, so no history will be recorded"
                );
            });
        Self { reader, explained, archive: archive.ok(), configured: None, networks: Vec::new() }
    }

    fn store(&self, action: OperatorAction) -> Storing {
        match self.archive.clone() {
            Some(archive) => Box::pin(archive.store(action)),
            None => Box::pin(async { Err(Unstored::NoDirectory) }),
        }
    }
}

impl MeshSource for ReaderSource {
    fn snapshot(&self) -> Arc<Snapshot> {
        self.reader.snapshot()
    }

    fn report(&self) -> Arc<Assessment> {
        self.explained.report()
    }
}

impl HistorySource for ReaderSource {
    fn route(&self, source: NodeName, target: NodeName) -> Routing {
        let reader = self.reader.clone();
        Box::pin(async move { reader.route(source, target).await })
    }

    fn recall(&self, wanted: Wanted, _: &canary_queries::budget::Permit) -> Recalling {
        let archive = self.archive.clone();
        Box::pin(async move {
            let Some(archive) = archive else { return Recalled::default() };
            let (records, unanswered) = archive.recall(wanted).await;
            Recalled { records, unanswered }
        })
    }

    fn summarize(&self, selection: Selection, _: &canary_queries::budget::Permit) -> Summarizing {
        match self.archive.clone() {
            Some(archive) => Box::pin(async move { archive.summarize(&selection).await }),
            None => Box::pin(async { Summary::default() }),
        }
    }

    fn extent(&self) -> Extent {
        self.archive.as_ref().map(|archive| archive.state().extent).unwrap_or_default()
    }

    fn event_bytes(&self, minutes: &Cell) -> u64 {
        self.archive.as_ref().map_or(0, |archive| archive.event_bytes(minutes))
    }

    fn remember(&self, events: Vec<StoredEvent>) {
        if let Some(archive) = &self.archive {
            archive.record_events(events);
        }
    }

    fn silences(&self) -> Vec<Silence> {
        let all = self.explained.driver.call(|monitor, main| monitor.current_silences(main));
        match &self.explained.report().network {
            Some(network) => silences_in(network, &all),
            None => all,
        }
    }

    fn pulse(&self) -> Arc<canary_insight::pulse::View> {
        self.explained.pulse()
    }

    fn peer_marks(&self) -> Vec<PeerMark> {
        self.archive.as_ref().map(|archive| archive.take_marks()).unwrap_or_default()
    }

    fn network_histories(&self) -> Vec<(String, Option<Arc<dyn HistorySource>>)> {
        let histories =
            self.networks.iter().map(|(name, network)| (name.clone(), network.history()));
        histories.collect()
    }
}

impl AlertSource for ReaderSource {
    fn set_receivers(&self, receivers: &[Receiver]) -> Vec<usize> {
        self.explained.driver.call(|monitor, _| monitor.set_receivers(receivers))
    }

    fn take_former_receivers(&self) -> Vec<(usize, Secret)> {
        canary_net::lock(&self.explained.driver.former).take_restored()
    }

    fn store_former_receivers(&self, lines: Vec<Secret>) {
        canary_net::lock(&self.explained.driver.former).store(lines);
    }

    fn set_windows(&self, windows: Vec<Window>) {
        self.explained.driver.call(|monitor, _| monitor.set_windows(windows));
    }

    fn has_receiver(&self, receiver: usize) -> bool {
        self.explained.driver.read(|monitor| monitor.has_receiver(receiver))
    }

    fn remove_watchdog(&self) {
        self.explained.driver.call(|monitor, _| monitor.remove_watchdog());
    }

    fn next_alert_request(&self, receiver: usize) -> Option<Request> {
        self.explained.driver.next_request(receiver)
    }

    fn answer_alert_request(&self, receiver: usize, answer: Answer) {
        self.explained.driver.call(|monitor, main| monitor.answer(receiver, answer, main.now.time));
    }

    fn record_alert_test(&self, receiver: usize, failure: Option<DeliveryFailure>) {
        self.explained
            .driver
            .call(|monitor, main| monitor.record_test(receiver, failure, main.now.time));
    }

    fn is_watchdog_due(&self, url: u64) -> bool {
        self.explained.driver.call(|monitor, main| monitor.is_watchdog_due(url, main))
    }

    fn record_watchdog_call(&self, failure: Option<DeliveryFailure>) {
        self.explained.driver.call(|monitor, main| monitor.record_watchdog_call(failure, main));
    }

    fn watchdog_state(&self) -> WatchdogState {
        self.explained.driver.read(Monitor::watchdog_state)
    }
}

impl Source for ReaderSource {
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

    fn remove(&self, name: NodeName, by: String) -> Removing {
        let reader = self.reader.clone();
        // A bot that started after the goodbye knows the node only from this list.
        let was_expected = self.explained.driver.call(|monitor, _| monitor.forget(&name));
        Box::pin(async move {
            match reader.remove(name, by).await {
                Err(NotRemoved::Unknown) if was_expected => Ok(()),
                result => result,
            }
        })
    }

    fn history(&self) -> HistoryState {
        self.archive.as_ref().map(|archive| archive.state()).unwrap_or_default()
    }

    fn spread_mark(&self, text: &str) {
        if let Some(archive) = &self.archive {
            archive.spread(text);
        }
    }

    fn store_mark(&self, text: String) -> Storing {
        self.store(OperatorAction::Mark(text))
    }

    fn end_round(&self) -> Boxed<()> {
        match self.archive.clone() {
            Some(archive) => Box::pin(archive.end_round()),
            None => Box::pin(std::future::pending()),
        }
    }

    fn test_idle_timeout(&self) {
        self.reader.test_idle_timeout();
    }

    fn networks(&self) -> Vec<(String, NetworkSource)> {
        self.networks.clone()
    }

    fn add_silence(&self, silence: Silence) -> Storing {
        let action = OperatorAction::Silence { id: silence.id, is_ended: silence.ended.is_some() };
        self.explained.driver.call(|monitor, _| monitor.add_silence(silence));
        self.store(action)
    }

    fn has_expired_silence(&self, id: u32) -> bool {
        self.explained.driver.read(|monitor| monitor.has_expired_silence(id))
    }

    fn alert_counts(&self) -> AlertCounts {
        self.explained.driver.read(Monitor::alert_counts)
    }

    fn name_of(&self, address: std::net::IpAddr) -> Boxed<Option<String>> {
        // A look-up cannot be cancelled. Without a name server, only so many threads may wait for one.
        static LOOK_UPS: tokio::sync::Semaphore = tokio::sync::Semaphore::const_new(8);
        Box::pin(async move {
            let permit = LOOK_UPS.acquire().await.ok()?;
            let (sender, name) = tokio::sync::oneshot::channel();
            let look_up = move || {
                let _ = sender.send(dns_lookup::lookup_addr(&address).ok());
                drop(permit);
            };
            std::thread::Builder::new().name("names".to_owned()).spawn(look_up).ok()?;
            name.await.ok()?.filter(|name| *name != address.to_string())
        })
    }

    fn alert_victims(&self, id: Id) -> Vec<(usize, Vec<Victim>)> {
        self.explained.driver.call(|monitor, main| monitor.alert_victims(id, main))
    }

    fn alert_overview(&self) -> AlertOverview {
        self.explained.driver.call(|monitor, main| monitor.alert_overview(main))
    }

    fn new_notifications(&self, cursor: &mut u64) -> Vec<NotificationRecord> {
        self.explained.driver.read(|monitor| monitor.new_notifications(cursor))
    }

    fn review_files(&self) -> Boxed<FileReview> {
        match &self.configured {
            Some(configured) => Box::pin(configured.reviews.clone().fresh()),
            None => Box::pin(async { FileReview::default() }),
        }
    }

    fn mesh_file(&self) -> Option<Arc<dyn MeshFileSource>> {
        self.configured.as_ref().map(|configured| Arc::clone(&configured.mesh_file) as _)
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
            traffic: canary_queries::json::Traffic {
                seconds: stats.meter().elapsed().as_secs_f64(),
                within_zone_bytes: stats.meter().within_zone(),
                between_zones_bytes: stats.meter().between_zones(),
            },
            refused: stats.by_reason(),
            log_lost: crate::log::lost().to_vec(),
        }
    }
}
