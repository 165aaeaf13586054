//! Pushes the metric families of `/metrics` to receivers, in the protocol of each receiver. This is
//! for networks where nothing scrapes the bot.
//!
//! Each receiver has its own queue, which is bounded in bytes. If a delivery fails, it is retried
//! with a growing delay. Samples that the receiver rejects are dropped. Metrics count all of this.

mod clock;
pub mod counts;
mod otlp;
mod queue;
mod receiver;
mod remote_write;
#[cfg(test)]
mod tests;

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use canary_net::LogThrottle;
use canary_rpc::messages::exposition::MetricFamily;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use self::counts::Counts;
use self::otlp::Otlp;
use self::queue::{Batch, Queue};
use self::remote_write::RemoteWrite;
use crate::outbound::{FailureThrottle, Link, Post, PostError, words};
use crate::source::MetricSource;
pub use counts::PushProtocol;
pub use receiver::Push;

/// The job name of these metrics, which a scrape would take from its configuration.
const JOB: &str = "canary-bot";

/// The timeout of one delivery.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The first and the longest delay before a retry.
const PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));
/// The longest delay that a receiver may request. Without this bound, a wrong date could stop the
/// metrics for a day.
const PAUSE_ASKED_MAX: Duration = Duration::from_secs(3600);
/// How long a stopping bot continues to send.
const FAREWELL: Duration = Duration::from_secs(1);

/// The origin and the time of one set of metrics.
#[derive(Clone, Copy, Debug)]
struct Round<'a> {
    /// Empty if the mesh has no name.
    mesh: &'a str,
    node: &'a str,
    version: &'a str,
    unix_millis: i64,
}

/// Encodes the metrics of each round in the protocol of the receiver.
enum Writer {
    RemoteWrite(RemoteWrite),
    Otlp(Otlp),
}

impl Writer {
    fn new(protocol: PushProtocol, source: &dyn MetricSource) -> Self {
        match protocol {
            PushProtocol::RemoteWrite => Self::RemoteWrite(RemoteWrite::default()),
            PushProtocol::Otlp => Self::Otlp(Otlp::new(clock::process_began(source), clock::now())),
        }
    }

    fn batches(
        &mut self,
        source: &dyn MetricSource,
        version: &str,
        families: impl Iterator<Item = Vec<MetricFamily>>,
    ) -> Vec<Batch> {
        let me = source.me();
        let round = Round {
            mesh: me.mesh.as_str(),
            node: me.name.as_str(),
            version,
            unix_millis: clock::now(),
        };
        match self {
            Self::RemoteWrite(writer) => writer.batches(&round, families),
            Self::Otlp(writer) => writer.batches(&round, families),
        }
    }
}

/// Formats a bucket bound as in OpenMetrics. Prometheus stores the bounds of scraped histograms in
/// this form.
fn bound(seconds: f64) -> String {
    if seconds.is_infinite() { "+Inf".to_owned() } else { format!("{seconds:?}") }
}

/// Reads the metrics regularly and sends them until `stop`. It then marks its series as ended, if
/// the receiver accepts that immediately.
pub async fn run(
    source: Arc<dyn MetricSource>,
    version: &'static str,
    push: Push,
    counts: Arc<Counts>,
    stop: CancellationToken,
) {
    let outbox = Outbox::new(counts);
    let mut writer = Writer::new(push.protocol, &*source);
    let delivering = deliver(&push, version, &outbox);
    tokio::pin!(delivering);
    tokio::select! {
        () = stop.cancelled() => {}
        () = collect(&*source, version, &push, &mut writer, &outbox) => {}
        () = &mut delivering => {}
    }
    let farewell = writer.batches(&*source, version, std::iter::empty());
    let mut left =
        outbox.change(|queue| farewell.into_iter().map(|batch| queue.put(batch)).sum::<u64>());
    outbox.news.notify_one();
    let _ = tokio::time::timeout(FAREWELL, async {
        tokio::select! {
            () = &mut delivering => {}
            () = outbox.emptied() => {}
        }
    })
    .await;
    left += outbox.under_way.load(Relaxed)
        + outbox.change(|queue| {
            std::iter::from_fn(|| queue.take()).map(|batch| batch.samples).sum::<u64>()
        });
    outbox.counts.dropped.fetch_add(left, Relaxed);
    if left > 0 {
        tracing::warn!(
            receiver = %push.receiver, samples = left,
            "shutting down with samples that the metrics receiver has not accepted"
        );
    }
}

/// The batches between reading and sending.
struct Outbox {
    queue: Mutex<Queue>,
    /// Notifies the sender about a new batch.
    news: Notify,
    /// The number of samples in the batch that is being sent.
    under_way: AtomicU64,
    /// Notifies that the queue may be empty.
    emptied: Notify,
    counts: Arc<Counts>,
}

impl Outbox {
    fn new(counts: Arc<Counts>) -> Self {
        Self {
            queue: Mutex::default(),
            news: Notify::new(),
            under_way: AtomicU64::new(0),
            emptied: Notify::new(),
            counts,
        }
    }

    /// Waits until all batches are delivered.
    async fn emptied(&self) {
        while self.under_way.load(Relaxed) > 0 || self.change(|queue| queue.bytes()) > 0 {
            self.emptied.notified().await;
        }
    }

    fn change<T>(&self, change: impl FnOnce(&mut MutexGuard<'_, Queue>) -> T) -> T {
        let mut queue = canary_net::lock(&self.queue);
        let result = change(&mut queue);
        self.counts.waiting_bytes.store(queue.bytes() as u64, Relaxed);
        result
    }
}

async fn collect(
    source: &dyn MetricSource,
    version: &str,
    push: &Push,
    writer: &mut Writer,
    outbox: &Outbox,
) {
    // A random delay spreads the requests of bots that started at the same time.
    let begin = tokio::time::Instant::now() + push.interval.mul_f64(fastrand::f64());
    let mut turn = tokio::time::interval_at(begin, push.interval);
    turn.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        turn.tick().await;
        let batches = writer.batches(source, version, source.families());
        let lost: u64 =
            outbox.change(|queue| batches.into_iter().map(|batch| queue.put(batch)).sum());
        give_up(push, outbox, lost);
        outbox.news.notify_one();
    }
}

fn give_up(push: &Push, outbox: &Outbox, lost: u64) {
    outbox.counts.dropped.fetch_add(lost, Relaxed);
    static LINES: LogThrottle = LogThrottle::new();
    if lost > 0
        && let Some(left_out) = LINES.allows()
    {
        let receiver = push.receiver.to_string();
        tracing::warn!(
            receiver,
            samples = lost,
            left_out,
            "dropped the oldest samples: the metrics receiver isn't keeping up"
        );
    }
}

async fn deliver(push: &Push, version: &str, outbox: &Outbox) {
    let counts = &outbox.counts;
    let (mut is_failing, mut throttle, mut pause) = (false, FailureThrottle::default(), PAUSES.0);
    let mut link = Link::default();
    loop {
        let Some(batch) = outbox.change(|queue| queue.take()) else {
            link.close();
            outbox.under_way.store(0, Relaxed);
            outbox.emptied.notify_one();
            outbox.news.notified().await;
            continue;
        };
        outbox.under_way.store(batch.samples, Relaxed);
        let problem = match send(push, version, &batch, &mut link).await {
            Ok(refused) => {
                counts.sent.fetch_add(batch.samples.saturating_sub(refused), Relaxed);
                counts.refused.fetch_add(refused, Relaxed);
                if refused < batch.samples {
                    counts
                        .last_success
                        .store(u64::try_from(clock::system()).unwrap_or_default(), Relaxed);
                }
                if std::mem::take(&mut is_failing) {
                    tracing::info!(
                        receiver = %push.receiver,
                        "the metrics receiver is accepting samples again"
                    );
                }
                pause = PAUSES.0;
                continue;
            }
            Err(problem) => problem,
        };
        counts.failures.fetch_add(1, Relaxed);
        if let Some(left_out) = throttle.allows(&problem.kind) {
            tracing::warn!(
                receiver = %push.receiver, why = problem.why,
                tried_again = problem.is_temporary, left_out,
                "the metrics receiver isn't accepting samples"
            );
        }
        if !problem.is_temporary {
            counts.refused.fetch_add(batch.samples, Relaxed);
            continue;
        }
        is_failing = true;
        outbox.under_way.store(0, Relaxed);
        let lost = outbox.change(|queue| queue.put_back(batch));
        give_up(push, outbox, lost);
        // A random delay spreads the requests of many bots after their receiver recovers. The delay
        // is never shorter than the one that the receiver requested.
        let wait = match problem.wait {
            Some(asked) => {
                let asked = asked.clamp(PAUSES.0, PAUSE_ASKED_MAX);
                asked + (asked / 2).min(PAUSES.1).mul_f64(fastrand::f64())
            }
            None => pause.mul_f64(0.5 + fastrand::f64()),
        };
        tokio::time::sleep(wait).await;
        pause = (pause * 2).min(PAUSES.1);
    }
}

/// Sends a batch, and reuses the previous connection if it is still open. Returns how many samples
/// the receiver rejected although it accepted the request.
async fn send(
    push: &Push,
    version: &str,
    batch: &Batch,
    link: &mut Link,
) -> Result<u64, PostError> {
    let Push { receiver, credentials, tls, protocol, .. } = push;
    let mut post = Post {
        method: http::Method::POST,
        receiver,
        credentials: &credentials.get(),
        other_token: None,
        tls,
        version,
        headers: http::HeaderMap::new(),
        body: batch.body.clone(),
        timeout: TIMEOUT,
        is_temporary: &|status| protocol.is_temporary(status),
        is_for_all: false,
    };
    protocol.describe(&mut post.headers);
    let answer = post.send(link).await?;
    let refused = if *protocol == PushProtocol::Otlp { otlp::refused(&answer.body) } else { None };
    let Some((refused, why)) = refused else {
        return Ok(0);
    };
    static LINES: LogThrottle = LogThrottle::new();
    if let Some(left_out) = LINES.allows() {
        let said = if refused > 0 {
            "rejected some samples"
        } else {
            "accepted all samples, but sent a warning"
        };
        tracing::warn!(
            %receiver, refused, why = words(&post.without_secrets(&why)), left_out,
            "the metrics receiver {said}"
        );
    }
    Ok(refused.min(batch.samples))
}
