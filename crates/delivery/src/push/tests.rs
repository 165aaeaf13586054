//! Tests of the requests to receivers, and of the handling of their responses.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;
use std::time::Instant;

use bytes::Bytes;
use canary_net::origin::Origin;
use canary_net::{Live, Tokens};
use canary_rpc::messages::exposition::{Bucket, Distribution, Kind, Label, Metric, Value};
use http::{HeaderMap, HeaderValue, Request, header};
use http_body_util::{BodyExt as _, Full};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::*;
use crate::outbound::{moved_to, retry_after};

const ROUND: Round<'_> = Round { mesh: "", node: "owl", version: "1.2.3", unix_millis: 61_000 };

/// A writer for a bot that started one second after its process.
fn otlp() -> Otlp {
    Otlp::new(0, 1_000)
}

fn family(name: &str, kind: Kind, metrics: Vec<Metric>) -> MetricFamily {
    MetricFamily { name: name.to_owned(), kind: kind.into(), metrics, ..MetricFamily::default() }
}

fn about(target: &str) -> Vec<Label> {
    vec![Label { name: "target".to_owned(), value: target.to_owned() }]
}

fn gauge(target: &str, value: f64) -> Metric {
    Metric { labels: about(target), gauge: Value { value }.into(), ..Metric::default() }
}

fn histogram() -> Metric {
    let bucket = |upper_bound, cumulative_count| Bucket { upper_bound, cumulative_count };
    let buckets = vec![bucket(0.5, 1), bucket(1.0, 4), bucket(f64::INFINITY, 5)];
    let histogram = Distribution { count: 5, sum: 7.5, buckets, ..Distribution::default() }.into();
    Metric { labels: about("fox"), histogram, ..Metric::default() }
}

fn families(targets: &[&str]) -> Vec<MetricFamily> {
    let up = targets.iter().map(|target| gauge(target, 0.0)).collect();
    let counter = Metric { counter: Value { value: 3.0 }.into(), ..Metric::default() };
    vec![
        family("up", Kind::Gauge, up),
        family("done_total", Kind::Counter, vec![counter]),
        family("rtt_seconds", Kind::Histogram, vec![histogram()]),
    ]
}

#[test]
fn a_series_that_ends_is_sent_once() {
    let mut writer = RemoteWrite::default();
    let mut send = |targets: &[&str]| writer.batches(&ROUND, std::iter::once(families(targets)));
    let first = send(&["fox", "hen"]);
    let of = |name: &str| (name.to_owned(), false);
    let names: BTreeSet<_> =
        ["up", "done_total", "rtt_seconds_bucket", "rtt_seconds_sum", "rtt_seconds_count"]
            .map(of)
            .into();
    assert_eq!((remote_write::names(&first), first[0].samples), (names.clone(), 2 + 1 + 3 + 2));
    let second = send(&["fox"]);
    let ended: BTreeSet<_> = [("up".to_owned(), true)].into();
    assert_eq!(
        (remote_write::names(&second[..1]), remote_write::names(&second[1..])),
        (names.clone(), ended)
    );
    assert_eq!(second[1].samples, 1);
    assert_eq!(remote_write::names(&send(&["fox"])), names, "it is sent once");
}

#[test]
fn a_point_that_ends_is_sent_once_by_otlp() {
    let mut otlp = otlp();
    let mut send = |targets: &[&str]| {
        let batches = otlp.batches(&ROUND, std::iter::once(families(targets)));
        let samples: Vec<_> = batches.iter().map(|batch| batch.samples).collect();
        (samples, otlp::shown(&batches).matches("flags: 1").count())
    };
    assert_eq!(send(&["fox", "hen"]), (vec![2 + 1 + 1], 0));
    assert_eq!(send(&["fox"]), (vec![1 + 1 + 1, 1], 1));
    assert_eq!(send(&["fox"]), (vec![3], 0));
    // A bot that leaves ends all its series.
    let last = otlp.batches(&ROUND, std::iter::empty());
    assert_eq!(last.iter().map(|batch| batch.samples).collect::<Vec<_>>(), [3]);
    assert_eq!(otlp::shown(&last).matches("flags: 1").count(), 3);
}

#[test]
fn a_large_mesh_is_sent_in_requests_of_limited_size() {
    let names: Vec<String> = (0..4_500).map(|index| format!("node-{index}")).collect();
    let many: Vec<_> = names.iter().map(String::as_str).collect();
    let sizes = |batches: &[Batch]| batches.iter().map(|batch| batch.samples).collect::<Vec<_>>();
    let families = || {
        std::iter::once(vec![family(
            "up",
            Kind::Gauge,
            many.iter().map(|name| gauge(name, 1.0)).collect(),
        )])
    };
    assert_eq!(sizes(&RemoteWrite::default().batches(&ROUND, families())), [2_000, 2_000, 500]);
    assert_eq!(sizes(&otlp().batches(&ROUND, families())), [2_000, 2_000, 500]);
}

#[test]
fn rejected_points_in_an_answer_are_read() {
    // `ExportMetricsServiceResponse { partial_success: { rejected_data_points: 3, error_message:
    // "old" } }`
    assert_eq!(otlp::refused(&[10, 7, 8, 3, 18, 3, b'o', b'l', b'd']), Some((3, "old".to_owned())));
    // A receiver that accepted everything can send a warning.
    assert_eq!(otlp::refused(&[10, 5, 18, 3, b'o', b'l', b'd']), Some((0, "old".to_owned())));
    for nothing in [&[][..], &[10, 0], &[10, 2, 8, 0], &[255, 255]] {
        assert_eq!(otlp::refused(nothing), None, "{nothing:?}");
    }
}

/// Starts a receiver that sends these responses in order, and returns the requests that it gets.
async fn receiver(answers: &'static [&'static str]) -> (Push, mpsc::Receiver<Vec<u8>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/write?tenant=1", listener.local_addr().unwrap());
    let (sender, got) = mpsc::channel(8);
    tokio::spawn(async move {
        for answer in answers {
            let (mut stream, _) = listener.accept().await.unwrap();
            let service = |request: Request<hyper::body::Incoming>| {
                let sender = sender.clone();
                async move {
                    assert_eq!(
                        (
                            request.uri().path_and_query().unwrap().as_str(),
                            request.method().as_str()
                        ),
                        ("/write?tenant=1", "POST")
                    );
                    assert_eq!(request.headers()[header::AUTHORIZATION], "Basic b3dsOnNlY3JldA==");
                    sender
                        .send(request.into_body().collect().await.unwrap().to_bytes().to_vec())
                        .await
                        .unwrap();
                    let (status, words) = answer.split_once(' ').unwrap();
                    let response = http::Response::builder()
                        .status(status)
                        .header(header::RETRY_AFTER, "1")
                        .header(header::LOCATION, "https://other.example/write?tenant=1")
                        .header(header::CONNECTION, "close");
                    Ok::<_, std::convert::Infallible>(
                        response.body(Full::new(Bytes::from_static(words.as_bytes()))).unwrap(),
                    )
                }
            };
            let io = hyper_util::rt::TokioIo::new(&mut stream);
            let _ = hyper::server::conn::http1::Builder::new()
                .serve_connection(io, hyper::service::service_fn(service))
                .await;
        }
    });
    let credentials = Live::new(Tokens::new([canary_net::Token::new("owl:secret").unwrap()]));
    let (protocol, receiver, interval) =
        (PushProtocol::Otlp, url.parse().unwrap(), Duration::from_secs(1));
    (Push { protocol, receiver, interval, credentials, tls: Live::default() }, got)
}

#[tokio::test]
async fn temporary_failures_are_repeated_and_refused_batches_dropped() {
    let (push, mut got) =
        receiver(&["503 later", "429 not so fast", "400 out of order", "200 "]).await;
    let counts = Arc::new(Counts::new(push.protocol));
    let outbox = Outbox::new(Arc::clone(&counts));
    let batches = [(b"first", 2), (b"other", 3)];
    for (body, samples) in batches {
        outbox.change(|queue| queue.put(Batch { body: Bytes::from_static(body), samples }));
    }
    let seen = async {
        let mut seen = Vec::new();
        while seen.len() < 4 {
            seen.push(got.recv().await.unwrap());
        }
        while counts.sent.load(Relaxed) == 0 {
            tokio::task::yield_now().await;
        }
        seen
    };
    let seen = tokio::select! {
        seen = seen => seen,
        () = deliver(&push, "1.2.3", &outbox) => unreachable!(),
    };
    assert_eq!(seen, [b"first", b"first", b"first", b"other"]);
    let count = |counter: &AtomicU64| counter.load(Relaxed);
    assert_eq!(
        [&counts.sent, &counts.refused, &counts.dropped, &counts.failures, &counts.waiting_bytes]
            .map(count),
        [3, 2, 0, 3, 0]
    );
    assert!(count(&counts.last_success) > 0);
}

#[test]
fn otlp_has_buckets_with_bounds_and_start_times() {
    let text = otlp::shown(&otlp().batches(&ROUND, std::iter::once(families(&["fox"]))));
    for part in [
        "counts: [1, 3, 1], bounds: [0.5, 1.0]",
        "start_unix_nanos: 1000000000, unix_nanos: 61000000000",
        "is_monotonic: true",
        "value: Some(0.0)",
        "text: Some(\"owl\")",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
fn a_counter_that_begins_again_has_a_new_start() {
    let mut otlp = otlp();
    let mut send = |unix_millis, counts: &[(&str, f64)]| {
        let count = |(target, value): &(&str, f64)| Metric {
            labels: about(target),
            counter: Value { value: *value }.into(),
            ..Metric::default()
        };
        let counts = counts.iter().map(count).collect();
        let round = Round { unix_millis, ..ROUND };
        let families = vec![family("done_total", Kind::Counter, counts)];
        otlp::counters(&otlp.batches(&round, std::iter::once(families)))
    };
    let series = |target: &str, since, count| (target.to_owned(), since, count);
    assert_eq!(send(10_000, &[("fox", 5.0)]), [series("fox", 1_000, 5.0)]);
    // A new counter starts at the previous round. A continued counter keeps its start time.
    assert_eq!(
        send(20_000, &[("fox", 5.0), ("hen", 1.0)]),
        [series("fox", 1_000, 5.0), series("hen", 10_001, 1.0)]
    );
    // The fox left and came back between two rounds. The hen is missing for one round.
    assert_eq!(send(30_000, &[("fox", 2.0)]), [series("fox", 20_001, 2.0)]);
    assert_eq!(
        send(40_000, &[("fox", 3.0), ("hen", 4.0)]),
        [series("fox", 20_001, 3.0), series("hen", 30_001, 4.0)]
    );
    // The clock was set back by a long time. No counter starts in the future.
    assert_eq!(send(15_000, &[("fox", 3.0)]), [series("fox", 15_000, 3.0)]);
}

/// When a bot restarts in the same process, its counters restart from zero. The counters of the
/// process continue.
#[test]
fn counters_of_the_process_keep_its_start() {
    let families = ["process_cpu_seconds_total", "canary_probes_total"].map(|name| {
        let counter = Metric { counter: Value { value: 3.0 }.into(), ..Metric::default() };
        family(name, Kind::Counter, vec![counter])
    });
    let series = otlp::counters(&otlp().batches(&ROUND, std::iter::once(families.into())));
    assert_eq!(series.iter().map(|(_, since, _)| *since).collect::<Vec<_>>(), [0, 1_000]);
}

#[test]
fn equal_names_in_two_meshes_are_two_series() {
    let sent = |mesh| {
        let round = Round { mesh, ..ROUND };
        let mut labelled = gauge("fox", 1.0);
        labelled.labels.push(Label { name: "mesh".to_owned(), value: "mine".to_owned() });
        let families = || std::iter::once(vec![family("up", Kind::Gauge, vec![labelled.clone()])]);
        let labels = remote_write::labels(&RemoteWrite::default().batches(&round, families()));
        (labels, otlp::shown(&otlp().batches(&round, families())))
    };
    let (labels, text) = sent("north");
    assert_eq!(
        labels,
        ["__name__=up,exported_mesh=mine,instance=owl,job=canary-bot,mesh=north,target=fox"]
    );
    assert!(text.contains("\"service.namespace\"") && text.contains("\"north\""), "{text}");
    // Without a mesh name, the labels are the same as those of a scrape.
    let (labels, text) = sent("");
    assert_eq!(labels, ["__name__=up,instance=owl,job=canary-bot,mesh=mine,target=fox"]);
    assert!(!text.contains("service.namespace"), "{text}");
}

#[test]
fn timestamps_of_samples_advance_after_the_clock_was_set_back_a_little() {
    let (mut clock, begun) = (clock::Clock::default(), Instant::now());
    let mut at = |seconds, system| clock.next(system, begun + Duration::from_secs(seconds));
    assert_eq!([at(0, 1_000_000), at(10, 1_010_000)], [1_000_000, 1_010_000]);
    // The clock is set back by 20 s. Timestamps advance slowly until the clock has caught up.
    assert_eq!(
        [at(20, 1_000_000), at(30, 1_010_000), at(40, 1_020_000), at(60, 1_040_000)],
        [1_011_000, 1_012_000, 1_020_000, 1_040_000]
    );
    assert_eq!([at(60, 1_040_000), at(60, 1_039_000)], [1_040_001, 1_040_002]);
    // The clock was an hour ahead. No receiver accepted samples with those timestamps.
    assert_eq!([at(70, 4_650_000), at(80, 1_060_000)], [4_650_000, 1_060_000]);
}

#[test]
fn a_receiver_may_give_the_retry_time_in_seconds_or_as_a_date() {
    let wait = |headers: &[(header::HeaderName, &'static str)]| {
        let headers = headers.iter().cloned();
        retry_after(&headers.map(|(name, value)| (name, HeaderValue::from_static(value))).collect())
    };
    let date = (header::DATE, "Wed, 02 Dec 2026 07:26:00 GMT");
    let seconds = |seconds| Some(Duration::from_secs(seconds));
    assert_eq!(wait(&[(header::RETRY_AFTER, "120")]), seconds(120));
    let after = (header::RETRY_AFTER, "Wed, 02 Dec 2026 07:28:00 GMT");
    assert_eq!(wait(&[date.clone(), after]), seconds(120));
    let past = (header::RETRY_AFTER, "Wed, 02 Dec 2020 07:28:00 GMT");
    assert_eq!(wait(&[date, past]), seconds(0));
    assert_eq!((wait(&[]), wait(&[(header::RETRY_AFTER, "soon")])), (None, None));
}

#[tokio::test]
async fn a_redirect_is_reported_and_not_followed() {
    let (push, _got) = receiver(&["308 moved"]).await;
    let batch = Batch { body: Bytes::from_static(b"first"), samples: 1 };
    let problem = send(&push, "1.2.3", &batch, &mut Link::default()).await.err().unwrap();
    assert_eq!(
        problem.why,
        "308 Permanent Redirect: redirects are not followed; if https://other.example/write is the receiver, use that URL"
    );
}

#[test]
fn a_redirect_names_the_url_to_write() {
    let receiver: Origin = "http://metrics.example:9090/write?key=secret".parse().unwrap();
    let moved = |location: &'static str| {
        let headers =
            HeaderMap::from_iter([(header::LOCATION, HeaderValue::from_static(location))]);
        moved_to(&receiver, &headers).map(|moved| moved.to_string())
    };
    for (location, url) in [
        ("https://metrics.example/write?key=secret", "https://metrics.example/write"),
        ("//other.example/write", "http://other.example/write"),
        ("/api/v1/write", "http://metrics.example:9090/api/v1/write"),
    ] {
        assert_eq!(moved(location).as_deref(), Some(url), "{location}");
    }
    assert_eq!((moved("ftp://a"), moved("https://a:secret@b/")), (None, None));
}
