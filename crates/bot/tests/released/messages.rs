//! The mesh protocol: this version answers the recorded requests of released bots and understands
//! their recorded answers.
//!
//! The files in `messages` come from a mesh of three released bots: owl, duck and swan. Here the
//! owl is a bot of this version, and doubles replay the messages of the duck and the swan. The
//! files of the first release have no prefix. Those of a later release begin with its commit.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use canary_history::{Minute, Record, Wanted};
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use crate::support::old_bot::call_now;
use crate::support::puppet::{Message, call, packed_roster};
use crate::support::{Bot, Plan, counted, free_ports, get_json, wait};

/// The instance of the recorded owl, as its bytes in messages.
const OWL: &[u8] = b"65\x93UZ\x1cO\x9b";
/// The same in the messages of `ca1d42b`.
const OWL_CA1D42B: &[u8] = b"\x1d\x0e\x84\xae\x16\xe2\xffD";
const DUCK_CA1D42B: &[u8; 8] = b"IN\xc1\xa8\xe9\x92\xc8\x81";
/// The same in the messages of `79a596d5`.
const OWL_79A596D5: &[u8] = b"896\xbd\x88n\x85\xcc";
const DUCK_79A596D5: &[u8; 8] = b"\xcb\xc7 rG\x1e.e";
/// The recorded targets of owl, duck and swan.
const TARGETS: [&str; 3] =
    ["127.111.111.111:22001", "127.111.111.111:22002", "127.111.111.111:22003"];
/// The HTTP/2 setting that marks a fast probe: one packet, answered by one packet.
const MARK: &[u8] = &[0xf0, 0xcb, 0, 0, 0, 1];

/// Far more than any step takes, even on a busy machine.
const LIMIT: Duration = Duration::from_secs(20);

/// Reads recorded messages, and replaces recorded bytes by those of this test. Both have the same
/// length, so that the messages stay valid.
struct Messages(Vec<(Vec<u8>, Vec<u8>)>);

impl Messages {
    fn at(targets: [SocketAddr; 3]) -> Self {
        let targets = TARGETS.iter().zip(targets);
        Self(
            targets.map(|(then, now)| (then.as_bytes().to_vec(), now.to_string().into())).collect(),
        )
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

fn shows(bot: &Bot, path: &str, is_shown: fn(&Value) -> bool) {
    let mut shown = Value::Null;
    let found = wait(LIMIT, || {
        shown = get_json(bot.api(), path).unwrap_or_default();
        is_shown(&shown)
    });
    assert!(found.is_some(), "{path}: {shown:#}\n{}", bot.logged());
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

/// All answers of the duck. Its gossip has no news.
fn duck(messages: &Messages) -> Answers {
    BTreeMap::from([
        ("flight", messages.all("flight-answer")),
        ("Probe", messages.all("probe-answer")),
        ("Identify", messages.all("identify-answer")),
        ("Exchange", messages.all("exchange-answer-entries")),
        ("IndirectProbe", messages.all("indirect-probe-answer")),
        ("Describe", messages.all("describe-answer")),
    ])
}

#[test]
fn a_present_bot_lives_with_released_ones() {
    let owl = started(&plan("owl", &[], &[]));
    let ((duck_port, duck_at), (swan_port, swan_at)) = (listener(), listener());
    let mut messages = Messages::at([owl.plan.mesh(), duck_at, swan_at]);
    messages.0.push((OWL.to_vec(), instance(&owl)));
    let mut of_swan = duck(&messages);
    of_swan.insert("flight", messages.all("swan-flight-answer"));
    of_swan.insert("Identify", messages.all("swan-identify-answer"));
    let (duck, swan) =
        (Double::start(duck_port, duck(&messages)), Double::start(swan_port, of_swan));

    let ask = |method: &str, name: &str| messages.send(&owl, method, name);
    // The first byte is the field that is set: gossip.
    let exchange = |name: &str| {
        assert_eq!(ask("Exchange", name)[0], 0x0a, "{name} is not answered by gossip");
    };

    assert_eq!(ask("Join", "join-request")[..2], [8, 1], "the duck is not admitted");
    let mut requests = Messages::names("exchange-request");
    let goodbye = requests.pop().unwrap();
    requests.iter().for_each(|name| exchange(name));
    assert_understood(&owl);
    shows(&owl, "/api/v2/pairs/duck/owl", |pair| {
        pair["rtt_seconds"].is_f64() && pair["detail"]["successes"] == 4
    });
    shows(&owl, "/api/v2/nodes/duck", |node| {
        node["version"] == "0.1.0" && node["certificate_expires_at"].is_string()
    });
    shows(&owl, "/api/v2/nodes/swan", |node| node["reached"]["state"] == "ok");
    ask("Describe", "describe-request");
    ask("IndirectProbe", "indirect-probe-request");
    assert_understood(&owl);

    let answers = messages.all("exchange-answer");
    let all = duck.calls("Exchange") + answers.len();
    duck.answers.lock().unwrap().insert("Exchange", answers);
    // The owl can no longer reach the swan, and requests an indirect probe from the duck.
    drop(swan);
    let asked = wait(LIMIT, || duck.calls("Exchange") > all && duck.calls("IndirectProbe") > 0);
    assert!(asked.is_some(), "{:?}\n{}", duck.calls.lock().unwrap(), owl.logged());
    assert_understood(&owl);
    exchange(&goodbye);
    shows(&owl, "/api/v2/nodes/duck", |node| node["state"] == "left");
}

/// The recorded owl had the roster of the recorded rows already. This one may still lack it.
fn send_roster(owl: &Bot, duck: &[u8; 8]) {
    let roster = packed_roster(&["duck", "owl", "swan"].map(str::to_owned));
    let gossip = Message::default().fixed(1, u64::from_le_bytes(*duck));
    let gossip = gossip.fixed(2, u64::from_le_bytes(instance(owl).try_into().unwrap()));
    let request = Message::default().message(1, &gossip.bytes(7, &roster));
    assert_eq!(call(owl.plan.mesh(), "Exchange", &request.0).unwrap().0, 200);
}

/// The rows have the sections 7 to 14, and 272.
#[test]
fn the_calls_and_sections_that_ca1d42b_added_are_understood() {
    let owl = started(&plan("owl", &[], &[]));
    let ((duck_port, duck_at), (swan_port, swan_at)) = (listener(), listener());
    let mut messages = Messages::at([owl.plan.mesh(), duck_at, swan_at]);
    messages.0.push((OWL_CA1D42B.to_vec(), instance(&owl)));
    let of_duck = [
        ("Identify", "ca1d42b-identify-answer"),
        ("Probe", "ca1d42b-probe-answer"),
        ("Exchange", "ca1d42b-exchange-answer"),
        ("Trace", "ca1d42b-trace-answer"),
    ];
    let of_swan =
        [("Identify", "ca1d42b-swan-identify-answer"), ("Probe", "ca1d42b-swan-probe-answer")];
    let recorded = |(method, name)| (method, messages.all(name));
    let duck = Double::start(duck_port, of_duck.map(recorded).into());
    let _swan = Double::start(swan_port, of_swan.map(recorded).into());
    let ask = |method: &str, name: &str| messages.send(&owl, method, name);

    assert_eq!(ask("Join", "ca1d42b-join-request")[..2], [8, 1], "the duck is not admitted");
    assert!(wait(LIMIT, || duck.calls("Exchange") > 1).is_some(), "{}", owl.logged());
    for name in Messages::names("ca1d42b-exchange-request") {
        assert_eq!(ask("Exchange", &name)[0], 0x0a, "{name} is not answered by gossip");
    }
    send_roster(&owl, DUCK_CA1D42B);
    shows(&owl, "/api/v2/checks", |checks| {
        let check = &checks["checks"][0];
        check["check"] == "tcp:127.0.0.1:24000" && check["results"][0]["node"] == "duck"
    });
    ask("Mark", "ca1d42b-mark-request");
    shows(&owl, "/api/v2/events", |events| events.to_string().contains("deploy 118"));
    shows(&owl, "/api/v2/route?source=duck&target=swan", |route| {
        route["there"]["now"]["source_port"] == 47226
    });
    ask("Trace", "ca1d42b-trace-request");
    ask("Recall", "ca1d42b-recall-request");
    assert_understood(&owl);
}

/// The row has the extension, with the entries 274, 277, 512, 514, 515, 517, 521, 525, 529 and 530.
/// The answers have the address of the caller.
#[test]
fn the_entries_that_79a596d5_publishes_are_understood() {
    let owl = started(&plan("owl", &[], &[]));
    let ((duck_port, duck_at), (swan_port, swan_at)) = (listener(), listener());
    let mut messages = Messages::at([owl.plan.mesh(), duck_at, swan_at]);
    messages.0.push((OWL_79A596D5.to_vec(), instance(&owl)));
    let of_duck = [
        ("Identify", "79a596d5-identify-answer"),
        ("Probe", "79a596d5-probe-answer"),
        ("Exchange", "79a596d5-exchange-answer"),
    ];
    let of_swan =
        [("Identify", "79a596d5-swan-identify-answer"), ("Probe", "79a596d5-swan-probe-answer")];
    let recorded = |(method, name)| (method, messages.all(name));
    let duck = Double::start(duck_port, of_duck.map(recorded).into());
    let _swan = Double::start(swan_port, of_swan.map(recorded).into());
    let ask = |method: &str, name: &str| messages.send(&owl, method, name);

    assert_eq!(ask("Join", "79a596d5-join-request")[..2], [8, 1], "the duck is not admitted");
    assert!(wait(LIMIT, || duck.calls("Exchange") > 1).is_some(), "{}", owl.logged());
    for name in Messages::names("79a596d5-exchange-request") {
        assert_eq!(ask("Exchange", &name)[0], 0x0a, "{name} is not answered by gossip");
    }
    send_roster(&owl, DUCK_79A596D5);
    shows(&owl, "/api/v2/nodes/duck", |node| node["version"] == "0.3.0");
    shows(&owl, "/api/v2/silences", |all| {
        let silence = &all["silences"][0];
        silence["covers"][0] == "swan" && silence["reason"] == "new disks" && silence["by"] == "ann"
    });
    assert_understood(&owl);
}

/// A bot asks only for minutes by its own clock, so this answer cannot be replayed to it.
#[test]
fn the_history_that_ca1d42b_answers_with_is_read() {
    let answer = Messages(Vec::new()).read("ca1d42b-recall-answer");
    // The number and the length of the only field take three bytes.
    let segment = &answer[3..];
    let minute = |unix_millis| Minute::of(canary_core::Wall::from_unix_millis(unix_millis));
    let mut pairs = Vec::new();
    canary_history::read(segment, &Wanted::all(minute(0)..=minute(1 << 41)), &mut |record| {
        if let Record::Row(row) = record {
            pairs.extend(row.samples.iter().map(|(target, _)| format!("{} {target}", row.source)));
        }
    })
    .unwrap();
    pairs.dedup();
    assert_eq!(pairs, ["duck swan"]);
}

#[test]
fn a_joiner_understands_every_answer() {
    let join = |name: &str| {
        let (listener, at) = listener();
        let messages = Messages::at([at; 3]);
        let mut answers = duck(&messages);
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
    holder.answers.lock().unwrap().insert("Identify", Messages::at([at; 3]).all("swan-identify"));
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
    let mut messages = Messages::at([owl.plan.mesh(), heron, heron]);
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
