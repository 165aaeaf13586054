//! The mesh protocol: this version answers the recorded requests of 0.6.0 and understands its
//! recorded answers.
//!
//! Each file in `messages` is the body of one call, captured in a mesh of four bots: owl, duck,
//! swan and wren. Here the owl is a bot of this version, and doubles replay the others. Files
//! without a bot's name come from the duck. The README beside them says what happened during the
//! recording, and how to make a new one.
//!
//! The rows have the sections 2, 3, 5 to 10, 13, 14, 272 and 273, and the entries 274, 276, 277,
//! 512, 514, 515, 517 to 521, 523, 525 to 527, 529 to 534, 536 and 537. The `v1-` files are the
//! protocol of the Go program.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::pulse;
use canary_history::{Minute, Record, Selection, Stats, Summary, Wanted};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use super::assert_serves;
use crate::support::old_bot::call_now;
use crate::support::pki::Directory;
use crate::support::puppet::{Message, call, packed_roster};
use crate::support::{Bot, Plan, counted, free_ports, get_json, wait};

/// The instances of the recorded owl and duck, as their bytes in messages.
const OWL: &[u8] = b"\xd7\x6f\xed\x27\x8d\xbe\x53\x4d";
const DUCK: &[u8; 8] = b"\x2e\x39\x0f\x6b\xe6\x80\xac\x6a";
/// The recorded targets of owl, duck, swan and wren.
const TARGETS: [&str; 4] = [
    "127.111.111.111:22001",
    "127.111.111.112:22001",
    "127.111.111.113:22001",
    "127.111.111.114:22001",
];
/// The recorded targets in the `v1-` files.
const V1_TARGETS: [&str; 3] =
    ["127.111.111.111:22001", "127.111.111.111:22002", "127.111.111.111:22003"];
/// Settings of the recorded bots that a bot must share to read their alerts, watchdog calls and
/// rule results. No service uses these ports.
const SHARED_SETTINGS: [&str; 4] = [
    "--label=zone=a",
    "--never=zone=a->zone=b:8",
    "--alert-url=http://127.111.111.254:4/hook",
    "--watchdog-url=http://127.111.111.254:4/watchdog",
];
/// Makes a bot trust the key that signed the recorded mesh file.
const ADMIN_KEY: &str =
    "--admin-public-key=canary_public1_jjJJ0lr9k8RoPE1FKaZ2OYwA9JyX_P7ScbLoJwAuXSCQ0KKu";
/// The HTTP/2 setting that marks a fast probe: one packet, answered by one packet.
const MARK: &[u8] = &[0xf0, 0xcb, 0, 0, 0, 1];

/// Far more than any step takes, even on a busy machine.
const LIMIT: Duration = Duration::from_secs(20);

/// Reads recorded messages, and replaces recorded bytes by those of this test. Both have the same
/// length, so that the messages stay valid.
struct Messages(Vec<(Vec<u8>, Vec<u8>)>);

impl Messages {
    fn moved(recorded: &[&str], targets: &[SocketAddr]) -> Self {
        let pairs = recorded.iter().zip(targets);
        Self(pairs.map(|(then, now)| (then.as_bytes().to_vec(), now.to_string().into())).collect())
    }

    /// The files whose names begin like this, in the order in which the messages were sent.
    fn names(start: &str) -> Vec<String> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/messages");
        let files = std::fs::read_dir(folder).unwrap();
        let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<_> = names.filter(|name| name.starts_with(start)).collect();
        names.sort();
        assert!(!names.is_empty(), "{start}");
        names
    }

    fn all(&self, start: &str) -> Vec<Vec<u8>> {
        Self::names(start).iter().map(|name| self.read(name)).collect()
    }

    fn read(&self, name: &str) -> Vec<u8> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/messages");
        let mut message = std::fs::read(folder.join(name)).unwrap();
        for (then, now) in &self.0 {
            assert_eq!(then.len(), now.len());
            for at in 0..message.len() {
                if message[at..].starts_with(then) {
                    message[at..at + now.len()].copy_from_slice(now);
                }
            }
        }
        message
    }

    /// Sends a recorded request to a bot, and returns its answer.
    fn send(&self, bot: &Bot, method: &str, name: &str) -> Vec<u8> {
        let (status, answer) = call(bot.plan.mesh(), method, &self.read(name)).unwrap();
        assert_eq!(status, 200, "{name}: {}", String::from_utf8_lossy(&answer));
        answer
    }
}

/// A loopback address whose text is as long as that of the recorded one.
fn address() -> IpAddr {
    let number = std::process::id();
    let part = |shift: u32| 100 + (number / shift % 150) as u8;
    Ipv4Addr::new(127, part(1), part(150), part(150 * 150)).into()
}

fn plan(name: &str, seeds: &[SocketAddr], more: &[&str]) -> Plan {
    let ports = free_ports(address(), 2);
    let fast =
        ["--gossip-interval", "100ms", "--probe-interval", "100ms", "--join-interval", "100ms"];
    Plan {
        name: name.to_owned(),
        address: address(),
        mesh_port: ports[0],
        api_port: ports[1],
        seeds: seeds.iter().map(ToString::to_string).collect(),
        more: fast.iter().chain(more).map(|&text| text.to_owned()).collect(),
    }
}

fn started(plan: &Plan) -> Bot {
    let mut bot = plan.start();
    wait(LIMIT, || bot.nodes().is_some() || !bot.running());
    assert!(bot.running(), "{}", bot.logged());
    bot
}

/// The instance of a bot, as its bytes in messages.
fn instance(bot: &Bot) -> Vec<u8> {
    let (_, identity) = call(bot.plan.mesh(), "Identify", &[]).unwrap();
    let start = identity.windows(9).rposition(|window| window[0] == 0x29).unwrap() + 1;
    identity[start..start + 8].to_vec()
}

/// The bot could read all messages and all their parts.
fn assert_understood(bot: &Bot) {
    for reason in ["malformed", "unreadable"] {
        let series = format!("canary_mesh_refused_total{{reason=\"{reason}\"}}");
        assert_eq!(counted(bot, &series), 0.0, "{reason}: {}", bot.logged());
    }
}

/// The answers to each method, given in turn.
type Answers = BTreeMap<&'static str, Vec<Vec<u8>>>;

/// Replays recorded answers until it is dropped.
struct Double {
    answers: Arc<Mutex<Answers>>,
    /// How often each method was called.
    calls: Arc<Mutex<BTreeMap<String, usize>>>,
    serving: tokio::task::JoinHandle<()>,
}

impl Double {
    fn start(listener: TcpListener, answers: Answers) -> Self {
        static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());
        let answers = Arc::new(Mutex::new(answers));
        let calls = Arc::new(Mutex::new(BTreeMap::new()));
        let (given, counted) = (Arc::clone(&answers), Arc::clone(&calls));
        let answer = Arc::new(move |method: &str| {
            let mut calls = counted.lock().unwrap();
            let count: &mut usize = calls.entry(method.to_owned()).or_default();
            *count += 1;
            let answers = given.lock().unwrap();
            answers.get(method).map(|answers| answers[(*count - 1) % answers.len()].clone())
        });
        listener.set_nonblocking(true).unwrap();
        let serving = RUNTIME.spawn(async move {
            let listener = tokio::net::TcpListener::from_std(listener).unwrap();
            // Dropped with this task, which ends them.
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(serve(stream, Arc::clone(&answer)));
            }
        });
        Self { answers, calls, serving }
    }

    fn calls(&self, method: &str) -> usize {
        self.calls.lock().unwrap().get(method).copied().unwrap_or_default()
    }
}

impl Drop for Double {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

async fn serve(
    mut stream: tokio::net::TcpStream,
    answer: Arc<impl Fn(&str) -> Option<Vec<u8>>>,
) -> Option<()> {
    let mut start = [0; 2048];
    let read = stream.peek(&mut start).await.ok()?;
    if start[..read].windows(MARK.len()).any(|bytes| bytes == MARK) {
        stream.read_exact(&mut start[..read]).await.ok()?;
        return stream.write_all(&answer("flight")?).await.ok();
    }
    let mut connection = h2::server::handshake(stream).await.ok()?;
    while let Some(Ok((request, mut respond))) = connection.accept().await {
        let answer = answer(request.uri().path().rsplit('/').next()?);
        let head = http::Response::builder().header("content-type", "application/grpc");
        let mut send = respond.send_response(head.body(()).unwrap(), false).ok()?;
        let mut trailers = http::HeaderMap::new();
        // 12 is "not implemented".
        trailers.insert("grpc-status", if answer.is_some() { 0 } else { 12 }.into());
        if let Some(answer) = answer {
            let length = u32::try_from(answer.len()).unwrap().to_be_bytes();
            send.send_data([&[0], &length[..], &answer].concat().into(), false).ok()?;
        }
        send.send_trailers(trailers).ok()?;
    }
    None
}

fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind((address(), 0)).unwrap();
    let target = listener.local_addr().unwrap();
    (listener, target)
}

/// The answers of the bot whose files begin with `prefix`. Its gossip has no news.
fn answers_of(prefix: &str, messages: &Messages) -> Answers {
    BTreeMap::from([
        ("flight", messages.all(&format!("{prefix}flight-answer"))),
        ("Probe", messages.all(&format!("{prefix}probe-answer"))),
        ("Identify", messages.all(&format!("{prefix}identify-answer"))),
        ("Exchange", messages.all("exchange-answer-entries")),
        ("IndirectProbe", messages.all("indirect-probe-answer-failed")),
        ("Describe", messages.all("describe-answer")),
        ("Trace", messages.all("trace-answer")),
    ])
}

/// An owl of this version, and the doubles of the recorded bots.
struct Mesh {
    owl: Bot,
    messages: Messages,
    duck: Double,
    _swan: Double,
    wren: Option<Double>,
}

impl Mesh {
    /// Lets the duck join and introduce the others.
    fn start(flags: &[&str]) -> Self {
        let owl = started(&plan("owl", &[], flags));
        let (duck, swan, wren) = (listener(), listener(), listener());
        let mut messages = Messages::moved(&TARGETS, &[owl.plan.mesh(), duck.1, swan.1, wren.1]);
        messages.0.push((OWL.to_vec(), instance(&owl)));
        let mesh = Self {
            duck: Double::start(duck.0, answers_of("", &messages)),
            _swan: Double::start(swan.0, answers_of("swan-", &messages)),
            wren: Some(Double::start(wren.0, answers_of("wren-", &messages))),
            owl,
            messages,
        };
        assert_eq!(mesh.ask("Join", "join-request")[..2], [8, 1], "the duck is not admitted");
        for name in Messages::names("exchange-request") {
            mesh.exchange(&name);
        }
        for node in ["duck", "swan", "wren"] {
            mesh.shows(&format!("nodes/{node}"), json!({ "reached": { "state": "ok" } }));
        }
        mesh
    }

    fn ask(&self, method: &str, name: &str) -> Vec<u8> {
        self.messages.send(&self.owl, method, name)
    }

    fn exchange(&self, name: &str) {
        // The first byte is the field that is set: gossip.
        assert_eq!(self.ask("Exchange", name)[0], 0x0a, "{name} is not answered by gossip");
        self.send_roster();
    }

    /// The recorded owl already had the roster of the recorded rows. A bot only accepts one after a
    /// row that needs it.
    fn send_roster(&self) {
        let roster = packed_roster(&["duck", "owl", "swan", "wren"].map(str::to_owned));
        let gossip = Message::default().fixed(1, u64::from_le_bytes(*DUCK));
        let gossip = gossip.fixed(2, u64::from_le_bytes(instance(&self.owl).try_into().unwrap()));
        let request = Message::default().message(1, &gossip.bytes(7, &roster));
        assert_eq!(call(self.owl.plan.mesh(), "Exchange", &request.0).unwrap().0, 200);
    }

    #[track_caller]
    fn shows(&self, path: &str, expected: Value) {
        assert_serves(&self.owl, &format!("/api/v2/{path}"), &expected);
    }
}

#[test]
fn every_part_of_a_released_row_is_shown() {
    let mesh = Mesh::start(&SHARED_SETTINGS);
    mesh.exchange("exchange-row-outage");

    let (loss, outage, refusal) = ("0af366e57c8d40d5", "54c5bae0a4fcab6a", "c016b88e83f0a8c6");
    // This owl has no mesh file, so it can't name the file's receiver.
    let other = "another receiver (e51e)";
    let alerts = json!({
        "receivers": [
            { "open": [
                { "id": loss, "severity": "warning" },
                { "id": outage, "severity": "critical" },
                { "id": refusal, "severity": "warning" },
            ] },
            { "receiver": other, "open": [{ "id": outage }] },
        ],
        "messages": [
            { "id": outage, "effect": "opened", "receiver": other },
            { "id": loss, "effect": "opened", "sender": "duck" },
            { "id": outage, "effect": "opened", "headline": "wren is unreachable and db is down" },
            { "id": refusal, "effect": "opened", "sender": "duck" },
        ],
        "watchdog": { "state": "ok", "caller": "duck" },
    });
    let checks = json!({ "checks": [
        { "name": "db", "results": [{ "node": "duck", "failure": "timeout" }] },
        { "name": "router", "kind": "ping", "results": [{ "rtt_seconds": 0.000_055 }] },
        { "name": "shop", "results": [{ "status": 204, "address": "127.111.111.254" }] },
    ] });
    let silences = json!({ "silences": [
        { "id": "8d47442a", "covers": ["shop"], "reason": "new disks", "by": "ann" },
        { "id": "17a2b600", "covers": ["duck"], "severity_limits": { "duck": "warning" } },
    ] });
    let addresses = ["127.111.111.112", "192.0.2.112"];
    for (path, expected) in [
        ("alerts", alerts),
        ("checks", checks),
        ("silences", silences),
        // The owl tests two of these paths itself, and the duck has a result for one more.
        ("reach", json!({ "rules": [{ "kind": "never", "pairs": 4, "holding": 3 }] })),
        ("nodes/duck", json!({ "version": "0.6.0", "revision": 6, "addresses": addresses })),
        ("pairs/duck/owl", json!({ "state": "ok", "detail": { "successes": 48 } })),
        ("pairs/duck/wren", json!({ "failure": "timeout", "failure_note": "accepted" })),
    ] {
        mesh.shows(path, expected);
    }
    assert_understood(&mesh.owl);
}

#[test]
fn a_patch_changes_the_released_row_before_it() {
    let mesh = Mesh::start(&[]);
    mesh.exchange("swan-exchange-row");
    mesh.shows("pairs/swan/wren", json!({ "failure": "timeout" }));
    mesh.exchange("swan-exchange-patch");
    mesh.shows("pairs/swan/wren", json!({ "failure": "reset" }));
    assert_understood(&mesh.owl);
}

#[test]
fn released_answers_to_gossip_are_understood() {
    let mesh = Mesh::start(&[]);
    let answers = mesh.messages.all("exchange-answer");
    let count = answers.len();
    mesh.duck.answers.lock().unwrap().insert("Exchange", answers);
    let all = mesh.duck.calls("Exchange") + count;
    assert!(wait(LIMIT, || mesh.duck.calls("Exchange") > all).is_some(), "{}", mesh.owl.logged());
    mesh.send_roster();

    mesh.shows("nodes/wren", json!({ "certificate_expires_at": "9999-01-01T00:00:00.000Z" }));
    mesh.shows("pairs/wren/duck", json!({ "lost_to_target": 1, "lost_to_source": 0 }));
    assert_understood(&mesh.owl);
}

#[test]
fn the_other_calls_of_a_released_bot_are_understood() {
    let mesh = Mesh::start(&[]);
    mesh.exchange("swan-exchange-wanted-record");
    for (method, name) in [
        ("Describe", "describe-request"),
        ("IndirectProbe", "indirect-probe-request"),
        ("Mark", "mark-request"),
        ("Recall", "recall-request"),
        ("Summarize", "summarize-request"),
        ("Trace", "trace-request"),
    ] {
        mesh.ask(method, name);
    }
    let events = || get_json(mesh.owl.api(), "/api/v2/events").unwrap_or_default().to_string();
    assert!(wait(LIMIT, || events().contains("deploy 118")).is_some(), "{}", events());
    let route = json!({ "there": { "now": { "source_port": 34690, "end": "reached" } } });
    mesh.shows("route?source=duck&target=swan", route);
    assert_understood(&mesh.owl);
}

#[test]
fn the_mesh_file_that_a_released_bot_offers_is_put_into_force() {
    let mesh = Mesh::start(&[ADMIN_KEY]);
    for step in ["1-offer", "2-revision"] {
        let answer = mesh.ask("SyncFile", &format!("sync-file-request-{step}"));
        assert_eq!(answer, mesh.messages.read(&format!("owl-sync-file-answer-{step}")), "{step}");
    }
    mesh.shows("config", json!({ "revision": { "number": 1, "id": "17f82f38" }, "problems": [] }));
    assert_understood(&mesh.owl);
}

#[test]
fn the_mesh_file_that_a_released_row_announces_is_fetched() {
    let mesh = Mesh::start(&[ADMIN_KEY]);
    mesh.duck.answers.lock().unwrap().insert("SyncFile", mesh.messages.all("sync-file-answer"));
    mesh.exchange("exchange-row-outage");

    let revision = json!({ "number": 6, "id": "8cb968d5", "by": "ann at vm" });
    mesh.shows("config", json!({ "revision": revision, "problems": [] }));
    // Each check is listed once, so both versions give it the same identity.
    let checks = json!([
        { "name": "db", "check": "tcp:127.111.111.254:6#every=2s", "labels": { "team": "dba" } },
        { "name": "router", "check": "ping:127.111.111.254" },
        { "name": "shop", "check": "http://127.111.111.254:10/" },
    ]);
    mesh.shows("checks", json!({ "checks": checks }));
    // The owl finds the alert of the file's receiver in the duck's row.
    let open = json!([{ "id": "54c5bae0a4fcab6a", "sender": "duck" }]);
    let receiver = json!({ "receiver": "dba (http://127.111.111.254:4)", "open": open });
    mesh.shows("alerts", json!({ "receivers": [receiver, { "options": null }] }));
    let silences = json!([
        { "id": "59818c2b", "covers": ["router"], "every": "Sunday 02:00" },
        { "covers": ["shop"] },
        { "covers": ["duck"] },
    ]);
    mesh.shows("silences", json!({ "silences": silences }));
    assert_understood(&mesh.owl);
}

#[test]
fn rules_are_listed_as_a_released_bot_lists_them() {
    let owl = started(&plan("owl", &[], &SHARED_SETTINGS));
    let released = Messages(Vec::new()).read("list-rules-answer");
    assert_eq!(call(owl.plan.mesh(), "ListRules", &[]).unwrap(), (200, released));
}

#[test]
fn a_mark_and_a_silence_are_stored_for_a_released_bot() {
    let directory = Directory::new();
    let mesh = Mesh::start(&["--data-dir", &directory.path("owl")]);
    mesh.ask("Mark", "mark-request");
    mesh.exchange("exchange-row-outage");
    for name in Messages::names("store-request") {
        assert_eq!(mesh.ask("Store", &name), mesh.messages.read("owl-store-answer"), "{name}");
    }
    assert_understood(&mesh.owl);
}

#[test]
fn nodes_die_are_removed_and_leave_as_released_bots_say() {
    let mut mesh = Mesh::start(&[]);
    mesh.wren = None;
    mesh.exchange("exchange-suspicion");
    mesh.shows("nodes/wren", json!({ "state": "dead" }));
    mesh.exchange("exchange-row-removal");
    mesh.shows("nodes/wren", json!({ "state": "left" }));
    mesh.ask("Exchange", "exchange-goodbye");
    mesh.shows("nodes/duck", json!({ "state": "left" }));
    assert_understood(&mesh.owl);
}

#[test]
fn every_answer_to_an_indirect_probe_is_understood() {
    for name in Messages::names("indirect-probe-answer") {
        let mut mesh = Mesh::start(&[]);
        mesh.duck.answers.lock().unwrap().insert("IndirectProbe", mesh.messages.all(&name));
        let before = mesh.duck.calls("IndirectProbe");
        mesh.wren = None;
        let is_asked = || mesh.duck.calls("IndirectProbe") > before;
        assert!(wait(LIMIT, is_asked).is_some(), "{name}: {}", mesh.owl.logged());
        assert_understood(&mesh.owl);
    }
}

/// A bot learns of a restart from the node's goodbye, or from the list of another bot.
#[test]
fn a_released_bot_that_restarts_is_expected_back() {
    for name in ["swan-exchange-goodbye", "exchange-row-restarts"] {
        let directory = Directory::new();
        let mesh = Mesh::start(&["--data-dir", &directory.path("owl")]);
        mesh.exchange(name);
        // No endpoint lists these nodes.
        let is_expected = || {
            let text = std::fs::read(directory.path("owl/restarts")).unwrap_or_default();
            STANDARD.decode(text).unwrap().ends_with(b"swan")
        };
        assert!(wait(LIMIT, is_expected).is_some(), "{name}: {}", mesh.owl.logged());
        assert_understood(&mesh.owl);
    }
}

/// A brief interruption only shows if several rows arrive at the right moments, so this reads the
/// entry from `exchange-answer-row-with-stall` by itself.
#[test]
fn the_pulse_of_a_released_bot_is_read() {
    let entry = pulse::Entry::unpack(&Messages(Vec::new()).read("pulse-entry")).unwrap();
    let owl = u64::from_le_bytes(OWL.try_into().unwrap());
    let to_owl = entry.connections.iter().find(|connection| connection.peer.0 == owl).unwrap();
    let stalls: Vec<_> = to_owl.stalls.iter().map(|stall| stall.length.as_secs()).collect();
    assert_eq!((entry.connections.len(), stalls), (3, vec![1]), "{entry:#?}");
}

/// A bot asks only for minutes by its own clock, so these answers cannot be replayed to it.
#[test]
fn the_history_that_released_bots_answer_with_is_read() {
    let minute = |unix_millis| Minute::of(canary_core::Wall::from_unix_millis(unix_millis));
    let wanted = Wanted::all(minute(0)..=minute(1 << 41));
    for (name, expected) in [("ca1d42b-recall-answer", "duck swan"), ("recall-answer", "duck duck")]
    {
        let answer = Messages(Vec::new()).read(name);
        // The number and the length of the only field take three bytes.
        let segment = &answer[3..];
        let mut pairs = Vec::new();
        canary_history::read(segment, &wanted, &mut |record| {
            if let Record::Row(row) = record {
                for (target, _) in &row.samples {
                    pairs.push(format!("{} {target}", row.source));
                }
            }
        })
        .unwrap();
        pairs.dedup();
        assert_eq!(pairs, [expected], "{name}");
    }
}

/// Like the history, this answer is about minutes that a bot would no longer ask for.
#[test]
fn the_summary_that_a_released_bot_answers_with_is_read() {
    let request = Messages(Vec::new()).read("summarize-request");
    // The selection follows two instances, and its own number and length.
    let selection = Selection::unpack(&request[21..21 + 137]).unwrap();
    assert_eq!((selection.source.as_str(), selection.cells.len()), ("owl", 61));

    let answer = Messages(Vec::new()).read("owl-summarize-answer");
    let summary = Summary::unpack(&answer[3..], &selection.cells).unwrap();
    let (target, series) = summary.series.first_key_value().unwrap();
    let answered: u64 = series.cells.iter().map(|cell| cell.counts.answered()).sum();
    assert_eq!((target.as_str(), answered), ("swan", 75), "{summary:#?}");
    assert!(series.cells.iter().any(Stats::has_spread), "{summary:#?}");
}

#[test]
fn a_joiner_understands_every_answer() {
    let join = |name: &str| {
        let (listener, at) = listener();
        let messages = Messages::moved(&TARGETS, &[at; 4]);
        let mut answers = answers_of("", &messages);
        answers.insert("Join", messages.all(name));
        (Double::start(listener, answers), at)
    };
    let answers = ["admitted", "yourself", "busy", "other-mesh", "outdated", "unreachable"];
    let (doubles, seeds): (Vec<_>, Vec<_>) =
        answers.iter().map(|answer| join(&format!("join-answer-{answer}"))).unzip();
    let bot = started(&plan("wren", &seeds, &[]));
    let mut mesh = Value::Null;
    let understood = wait(LIMIT, || {
        mesh = get_json(bot.api(), "/api/v2/mesh").unwrap_or_default();
        let target = |place: usize| &mesh["targets"][place];
        [0, 1].iter().all(|place| target(*place)["joined"] == true)
            && [2, 3, 5].iter().all(|place| target(*place)["problem"].is_string())
    });
    assert!(understood.is_some(), "{answers:?}: {:#}", mesh["targets"]);
    let refusals = Messages(Vec::new()).all("exchange-refusal");
    let all = doubles[0].calls("Exchange") + refusals.len();
    doubles[0].answers.lock().unwrap().insert("Exchange", refusals);
    assert!(wait(LIMIT, || doubles[0].calls("Exchange") > all).is_some(), "{}", bot.logged());
    assert_understood(&bot);

    let (holder, at) = join("join-answer-name-taken");
    let identity = Messages::moved(&TARGETS, &[at; 4]).all("twin-identify-answer");
    holder.answers.lock().unwrap().insert("Identify", identity);
    let mut twin = plan("swan", &[at], &[]).start();
    let code = twin.ended(LIMIT).and_then(|status| status.code());
    assert_eq!(code, Some(4), "the name is taken: {}", twin.logged());
}

#[test]
fn probes_in_one_packet_are_answered_in_one() {
    let answer = Messages(Vec::new()).read("flight-answer");
    // These bytes do not depend on the answering bot or on the time.
    let same = 15..59;
    for (request, more) in [
        ("flight-request", &[][..]),
        ("flight-request-with-token", &["--mesh-token", "a-mesh-token"]),
    ] {
        let bot = started(&plan("owl", &[], more));
        let mut stream = TcpStream::connect(bot.plan.mesh()).unwrap();
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        stream.write_all(&Messages(Vec::new()).read(request)).unwrap();
        let mut now = Vec::new();
        stream.read_to_end(&mut now).unwrap();
        assert_eq!(now.get(same.clone()), answer.get(same.clone()), "{request}: {now:?}");
        assert_understood(&bot);
    }
}

#[test]
fn the_protocol_of_the_original_is_spoken_as_released() {
    let owl = started(&plan("owl", &[], &[]));
    let (port, heron) = listener();
    let mut messages = Messages::moved(&V1_TARGETS, &[owl.plan.mesh(), heron, heron]);
    // Samples with a time in the future are refused.
    let unix = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    messages.0.push((b"\xc4\xe4\xa5\xd9\x06".to_vec(), Message::default().raw_varint(unix).0));
    let ask = |method: &str, name: &str| {
        call_now(owl.plan.mesh(), method, &messages.read(name))
            .unwrap_or_else(|error| panic!("{name}: {error}"))
    };
    let joined = messages.read("v1-join-mesh-answer");
    assert_eq!(ask("JoinMesh", "v1-join-mesh-request"), joined);
    for (method, name) in [
        ("Ping", "v1-ping-request"),
        ("NodeDiscovery", "v1-node-discovery-request"),
        ("PushSamples", "v1-push-samples-request"),
    ] {
        assert!(ask(method, name).is_empty(), "{name}");
    }
    assert_understood(&owl);

    let empty = vec![Vec::new()];
    let answers = [("JoinMesh", vec![joined]), ("Ping", empty.clone()), ("Rtt", empty)];
    let _double = Double::start(port, answers.into());
    let guest = started(&plan("heron", &[heron], &["--mesh-protocol", "v1"]));
    let knows = wait(LIMIT, || guest.nodes().is_some_and(|nodes| nodes.contains("owl")));
    assert!(knows.is_some(), "{}", guest.logged());
    assert_understood(&guest);
}
