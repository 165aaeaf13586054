//! Tests of the API within one process: a constructed mesh and the real router.
#![allow(clippy::unwrap_used)]

mod absence;
mod calls;
mod changes;
mod dashboard_types;
mod history;
mod known;
mod metrics;
mod reach;
mod refusals;
mod reports;
mod route;
mod service_check;
mod service_past;
mod tasks;
mod v1;
mod v2;
mod web;

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use canary_core::{
    Attempt, Cell, Detail, Failure, Frame, Incarnation, Instance, JitterCode, Labels, LatencyCode,
    MemberView, MeshName, NodeName, Now, Pair, Record, Release, Roster, Row, Slower, Snapshot,
    State, Status, Target, Time, Timing, Wall,
};
use canary_delivery::AlertSource;
use canary_delivery::push::counts::Counts;
use canary_delivery::push::{Push, PushProtocol};
use canary_insight::silences::Silence;
use canary_insight::silences::victims::Victim;
use canary_insight::{Assessment, Insight};
use canary_net::{Guard, Live, Token, Tokens};
use canary_queries::{HistorySource, MeshSource};
use http::{Method, Request, Response, StatusCode, header};
use serde_json::Value;
use tower::ServiceExt as _;

use crate::server::parts::Parts;
use crate::server::routes;
use crate::v2::live::Live as Journal;
use crate::{Config, Content, DetailFuture, HistoryState, Messages, Source, Transport};

const TOKEN: &str = "a-token-for-tests";
const PROXIES: &str = "198.51.100.0/24";
/// The names in the order of the mesh. The first node answers the requests. The last name tests
/// that pages escape names.
const NAMES: [&str; 4] = ["owl", "duck", "goose", "<img src=x onerror=alert(1)>"];

/// A mesh that tests can change.
struct Mesh {
    state: Mutex<(Arc<Snapshot>, Arc<Assessment>, Insight)>,
    is_wedged: AtomicBool,
    /// The records of all bots.
    past: Mutex<Vec<canary_history::Record>>,
    /// Bots that lost their own records. Others have copies of the measurements, but not of events.
    replaced: Mutex<Vec<&'static str>>,
    silences: Mutex<Vec<Silence>>,
    expired_silences: Mutex<Vec<Silence>>,
    /// What the one open alert names at each receiver.
    told: Mutex<Vec<(usize, Vec<Victim>)>>,
    has_broken_disk: AtomicBool,
}

impl MeshSource for Mesh {
    fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.state.lock().unwrap().0)
    }

    fn report(&self) -> Arc<Assessment> {
        Arc::clone(&self.state.lock().unwrap().1)
    }
}

impl HistorySource for Mesh {
    fn silences(&self) -> Vec<Silence> {
        self.silences.lock().unwrap().clone()
    }

    fn route(&self, source: NodeName, target: NodeName) -> canary_queries::Routing {
        Box::pin(async move { route::of(&source, target) })
    }

    fn recall(
        &self,
        wanted: canary_history::Wanted,
        _: &canary_queries::budget::Permit,
    ) -> canary_queries::Recalling {
        let segment = canary_history::packed(&self.past.lock().unwrap(), usize::MAX);
        let mut records = Vec::new();
        canary_history::read(&segment, &wanted, &mut |record| records.push(record)).unwrap();
        let is_replaced = |name: &NodeName| self.replaced.lock().unwrap().contains(&name.as_str());
        if wanted.source == wanted.target && wanted.source.as_ref().is_some_and(is_replaced) {
            records.retain(|record| matches!(record, canary_history::Record::Nodes(_)));
        }
        let silent = ("goose".parse().unwrap(), "it is down".to_owned());
        Box::pin(async { canary_queries::Recalled { records, unanswered: vec![silent] } })
    }
}

impl AlertSource for Mesh {}

impl Source for Mesh {
    fn snapshot_age(&self) -> Duration {
        if self.is_wedged.load(Ordering::Relaxed) {
            Duration::from_secs(60)
        } else {
            Duration::ZERO
        }
    }

    fn add_silence(&self, silence: Silence) -> crate::source::Storing {
        let mut all = self.silences.lock().unwrap();
        all.retain(|other| other.id != silence.id);
        all.push(silence);
        Box::pin(async { Ok(()) })
    }

    fn alert_victims(&self, _id: canary_insight::Id) -> Vec<(usize, Vec<Victim>)> {
        self.told.lock().unwrap().clone()
    }

    fn has_expired_silence(&self, id: u32) -> bool {
        self.expired_silences.lock().unwrap().iter().any(|silence| silence.id == id)
    }

    fn store_mark(&self, _text: String) -> crate::source::Storing {
        let is_broken = self.has_broken_disk.load(Ordering::Relaxed);
        let outcome =
            if is_broken { Err(crate::Unstored::Failed("it's full".to_owned())) } else { Ok(()) };
        Box::pin(async { outcome })
    }

    fn transport(&self) -> Transport {
        let messages = Messages { kind: "probe", direction: "out", count: 7, bytes: 700 };
        let log_lost = vec![("unread", 0)];
        Transport { messages: vec![messages], log_lost, ..Transport::default() }
    }

    /// Accepts the removal of the goose, which is dead. All other nodes are alive.
    fn remove(&self, name: NodeName, by: String) -> crate::Removing {
        let removed = match name.as_str() {
            "goose" if by == "ops" => Ok(()),
            "nobody" => Err(canary_core::NotRemoved::Unknown),
            _ => Err(canary_core::NotRemoved::Lives),
        };
        Box::pin(async move { removed })
    }

    /// All nodes except the goose answer.
    fn describe(&self, source: MemberView, _target: NodeName) -> DetailFuture {
        let timing = Timing::new(Duration::from_micros(300), Duration::from_micros(700));
        let detail = Detail { latest: Some(timing), successes: 17, ..Detail::default() };
        let is_silent = source.record.name.as_str() == "goose";
        Box::pin(async move {
            if is_silent {
                Err("could not query goose: no response within 2 s".to_owned())
            } else {
                Ok((detail, Duration::from_secs(1)))
            }
        })
    }
}

impl Mesh {
    fn new(snapshot: Snapshot) -> Arc<Self> {
        let mut insight = Insight::new();
        let report = Arc::new(insight.assess(&snapshot));
        let state = Mutex::new((Arc::new(snapshot), report, insight));
        let (past, replaced) = (Mutex::default(), Mutex::default());
        Arc::new(Self {
            state,
            is_wedged: AtomicBool::new(false),
            past,
            replaced,
            silences: Mutex::default(),
            expired_silences: Mutex::default(),
            told: Mutex::default(),
            has_broken_disk: AtomicBool::new(false),
        })
    }

    /// Simulates a bot whose main loop is stuck.
    fn stall(&self) {
        self.is_wedged.store(true, Ordering::Relaxed);
    }

    fn show(&self, snapshot: Snapshot) {
        let mut held = self.state.lock().unwrap();
        held.1 = Arc::new(held.2.assess(&snapshot));
        held.0 = Arc::new(snapshot);
    }
}

fn record(name: &str) -> Arc<Record> {
    let zone = if name.len() == 4 { "east" } else { "west" };
    Arc::new(Record::new(
        MeshName::default(),
        name.parse().unwrap(),
        Target::new("192.0.2.1", 8081).unwrap(),
        Labels::new([("zone".to_owned(), zone.to_owned())]).unwrap(),
        Incarnation(7),
        Instance(3),
    ))
}

/// The rows that other nodes have published at a given second. The duck reaches all nodes except
/// the goose, which is dead, and the last node more slowly than usual. The row of the last node is
/// old.
fn snapshot(second: u64, duck_to_goose: State) -> Snapshot {
    let now = Now {
        time: Time::ZERO + Duration::from_secs(1_000 + second),
        wall: Wall::from_unix_millis(1_700_000_000_000 + second * 1_000),
    };
    let roster = Roster::new(NAMES.iter().map(|name| name.parse().unwrap()));
    let ok = |micros: u64| State::Ok {
        total: LatencyCode::encode(Duration::from_micros(micros)),
        request: Some(LatencyCode::encode(Duration::from_micros(micros / 4))),
        jitter: Some(JitterCode::encode(Duration::from_micros(micros / 10))),
    };
    let row = |source: &str, age: Duration| {
        let cell = |(index, target): (usize, &NodeName)| {
            let (state, loss, retransmissions) = match (source, target.as_str()) {
                (source, target) if source == target => return Cell::default(),
                ("duck", "goose") => (duck_to_goose, 51, 0),
                ("duck", target) if target == NAMES[3] => (ok(12_000), 0, 1),
                _ => (ok(400 * (index as u64 + 1)), 0, 1),
            };
            Cell { state, age_ticks: 8, loss, retransmissions }
        };
        let cells: Vec<_> = roster.names().iter().enumerate().map(cell).collect();
        let frame = Frame::new(second + 1, roster.id(), now.wall.back(age), &cells)
            .with_release(Release::new("1.2.3"));
        // The way from the duck to the owl was slow, but its latest probe was fast.
        let slower = |index| Slower {
            place: index,
            suspicion: 60,
            baseline: LatencyCode::encode(Duration::from_millis(2)),
            delay: Some(canary_core::Delay { to_target_micros: 5000, to_source_micros: 0 }),
        };
        let frame =
            if source == "duck" { frame.with_slower(Some(&[0, 3].map(slower))) } else { frame };
        Arc::new(Row::new(Arc::new(frame), Some(Arc::clone(&roster)), age, now.time))
    };
    let member = |name: &str, status, row: Option<Arc<Row>>| {
        let mut member = MemberView::alive(record(name), now.time);
        member.status = status;
        member.since = now.time.back(Duration::from_secs(60));
        member.evidence_at = now.time.back(Duration::from_secs(2));
        member.expected = status != Status::Left;
        member.version = row.as_ref().map_or(0, |row| row.version());
        member.row = row;
        member
    };
    let mut members = vec![
        member("duck", Status::Alive, Some(row("duck", Duration::from_secs(1)))),
        member("goose", Status::Dead, Some(row("goose", Duration::from_secs(90)))),
        member("heron", Status::Left, None),
        member(NAMES[3], Status::Alive, Some(row(NAMES[3], Duration::from_secs(300)))),
    ];
    members.sort_by(|a, b| a.record.name.cmp(&b.record.name));
    for member in &mut members {
        // The results of the owl itself. It has never reached the last node.
        let ok = |connect| {
            let mut timing =
                Timing::new(Duration::from_micros(connect), Duration::from_micros(700));
            timing.request = Some(Duration::from_micros(250));
            Attempt::Ok(timing)
        };
        let attempts = match member.record.name.as_str() {
            "duck" => vec![ok(300), Attempt::Failed(Failure::Timeout), ok(500)],
            "goose" => vec![Attempt::Failed(Failure::Refused)],
            _ => continue,
        };
        member.pair = Arc::new(Pair::measured(attempts.into_iter().map(|attempt| (attempt, now))));
    }
    let mut snapshot = Snapshot::settled(record("owl"), members, now);
    snapshot.targets = vec![(Target::new("seed.example", 8081).unwrap(), false)];
    snapshot.unproven = 1;
    snapshot.join_problems =
        vec![(Target::new("seed.example", 8081).unwrap(), "no answer".to_owned())];
    snapshot.publish_interval = Duration::from_secs(2);
    snapshot
}

const REFUSED: State = State::Failed(Failure::Refused);

struct Api {
    mesh: Arc<Mesh>,
    journal: Arc<Journal>,
    pushes: Arc<[Arc<Counts>]>,
    router: Router,
}

impl Api {
    fn new() -> Self {
        Self::showing(Content::default())
    }

    fn showing(content: Content) -> Self {
        let mesh = Mesh::new(snapshot(0, REFUSED));
        let guard = Guard {
            tokens: Live::new(Tokens::new([Token::new(TOKEN).unwrap()])),
            proxies: Arc::new([PROXIES.parse().unwrap()]),
            ..Guard::default()
        };
        let config = Config::new(guard, content, "1.2.3");
        let journal = Arc::new(Journal::default());
        let source = Arc::clone(&mesh) as Arc<dyn Source>;
        let parts = Parts::new(config, source, Arc::clone(&journal), Arc::default());
        let pushes = Arc::clone(&parts.exporter.pushes);
        let router = routes::router(parts);
        Self { mesh, journal, pushes, router }
    }

    fn update(&self) {
        self.journal.update(&self.mesh.snapshot(), &self.mesh.report(), HistoryState::default());
    }

    async fn ask(&self, request: Request<Body>) -> Response<Body> {
        self.router.clone().oneshot(request).await.unwrap()
    }

    /// Sends a request without a body.
    async fn send(&self, request: http::request::Builder) -> Response<Body> {
        self.ask(request.body(Body::empty()).unwrap()).await
    }

    async fn text(&self, path: &str) -> String {
        let response = self.send(request(path)).await;
        assert_eq!(response.status(), StatusCode::OK, "{path}");
        text_of(response).await
    }

    async fn get(&self, path: &str) -> Value {
        serde_json::from_str(&self.text(path).await).unwrap()
    }

    /// The packed form of a matrix.
    async fn packed(&self, path: &str) -> Vec<u8> {
        bytes(self.send(request(path).header(header::ACCEPT, "application/octet-stream")).await)
            .await
    }

    /// Asserts that a request is refused with this status, and that the reason has these words.
    async fn refuses(&self, path: &str, status: u16, words: &str) {
        let response = self.send(request(path)).await;
        assert_eq!(response.status().as_u16(), status, "{path}");
        let problem = json_of(response).await;
        assert!(problem["detail"].as_str().unwrap().contains(words), "{path}: {problem}");
    }
}

fn request(path: &str) -> http::request::Builder {
    Request::get(path).header(header::AUTHORIZATION, format!("Bearer {TOKEN}"))
}

fn post(path: &str, content_type: &str, body: impl Into<Body>) -> Request<Body> {
    let request = request(path).method(Method::POST).header(header::CONTENT_TYPE, content_type);
    request.body(body.into()).unwrap()
}

/// The request that sets a mark.
fn mark(text: &str) -> Request<Body> {
    post("/api/v2/marks", "application/json", serde_json::json!({ "text": text }).to_string())
}

async fn text_of(response: Response<Body>) -> String {
    String::from_utf8(bytes(response).await).unwrap()
}

async fn json_of(response: Response<Body>) -> Value {
    serde_json::from_slice(&bytes(response).await).unwrap()
}

async fn bytes(response: Response<Body>) -> Vec<u8> {
    axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap().to_vec()
}

/// Compares a value with a file in `tests/golden`. `UPDATE_GOLDEN=1` updates the file.
fn golden(name: &str, value: &Value) {
    golden_text(name, format!("{value:#}\n"));
}

pub(crate) fn golden_text(name: &str, text: String) {
    let file = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name);
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(&file, &text).unwrap();
    }
    assert_eq!(
        std::fs::read_to_string(&file).unwrap_or_default(),
        text,
        "{name}; UPDATE_GOLDEN=1 writes it again"
    );
}
