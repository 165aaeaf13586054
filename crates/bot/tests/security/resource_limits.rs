//! Tests how many resources clients and members can occupy in a bot. The limits of the bot are 256
//! MB of memory and 1,024 file descriptors. It must survive, the probes of the other bot must stay
//! on time, the resources must be freed, and everything must be counted.

#![cfg(target_os = "linux")]

use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use crate::support::puppet::{
    Message, Puppet, call, fingerprint, frame, heard, join_request, node, packed_roster, refused,
};
use crate::support::{
    Bot, Plan, TOKEN, alone, beside_others, counted, eventually, failures, get, own_address,
    plans_with, runtime, secs, settle, wait,
};
use bytes::Bytes;

const LIMITS: &str = "ulimit -n 1024; ulimit -d 262144";
const SOON: Duration = secs(15);
/// The longest timeout that applies to these attacks is that of API responses, 20 s.
const HELD_FOR: Duration = secs(60);

/// The attacked bot, a second bot, and the mesh port of the first one.
struct Victim {
    bots: Vec<Bot>,
    port: SocketAddr,
}

impl Victim {
    fn begin() -> Self {
        let plans = plans_with(2, &["--probe-interval", "500ms"]);
        let bots = vec![plans[0].start_limited(LIMITS), plans[1].start()];
        settle(&bots);
        let port = plans[0].mesh();
        Self { bots, port }
    }

    /// Runs `attack` until it is counted under `reason`, and checks both bots during the attack and
    /// after it.
    fn endure<T>(
        &mut self,
        what: &str,
        reason: &str,
        attack: impl FnOnce(SocketAddr, SocketAddr) -> T,
    ) {
        let (port, api) = (self.port, self.bots[0].api());
        let series = format!("canary_mesh_refused_total{{reason=\"{reason}\"}}");
        let (probes, failed) =
            (counted(&self.bots[1], "canary_probes_total"), failures(&self.bots[1]));
        let refused = counted(&self.bots[0], &series);
        let begun = Instant::now();
        let held = attack(port, api);
        let counts = wait(HELD_FOR, || counted(&self.bots[0], &series) > refused);
        let on_time = wait(SOON, || counted(&self.bots[1], "canary_probes_total") >= probes + 6.0);
        assert!(self.bots[0].running(), "{what}: it died: {}", self.bots[0].logged());
        assert!(on_time.is_some(), "{what}: nothing is measured");
        let during = self.bots[0].memory_kb("VmRSS:");
        drop(held);
        let back = wait(secs(60), || {
            self.bots[0].memory_kb("VmRSS:") < 110_000
                && get(api, "/livez").is_ok_and(|answer| answer.status == 200)
        });
        let after = self.bots[0].memory_kb("VmRSS:");
        let failed = failures(&self.bots[1]) - failed;
        eprintln!(
            "{what}: {:.1} s, {during} kB during, {after} kB after, {failed} probes failed",
            begun.elapsed().as_secs_f64()
        );
        assert!(back.is_some(), "{what}: {after} kB are not given back");
        assert!(failed < 0.5, "{what}: {failed} probes of it failed");
        assert!(counts.is_some(), "{what}: nothing is counted as {reason}");
    }
}

/// Connects to `to` from one of many loopback addresses.
async fn connect_from(number: u8, to: SocketAddr) -> Option<tokio::net::TcpStream> {
    let socket = tokio::net::TcpSocket::new_v4().ok()?;
    socket.bind(SocketAddr::from((Ipv4Addr::new(127, 201, 0, number + 1), 0))).ok()?;
    tokio::time::timeout(secs(2), socket.connect(to)).await.ok()?.ok()
}

/// Runs an attack in the background until the returned runtime is dropped.
fn beside(attack: impl Future<Output = ()> + Send + 'static) -> tokio::runtime::Runtime {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    runtime.spawn(attack);
    runtime
}

/// Opens connections with requests that send the same bytes repeatedly and never end.
async fn half_uploads(to: SocketAddr, connections: u8, streams: usize, bytes: usize) {
    let mut held = Vec::new();
    for number in 0..connections {
        let Some(stream) = connect_from(number % 20, to).await else { continue };
        let Ok((sender, connection)) =
            h2::client::Builder::new().handshake::<_, Bytes>(stream).await
        else {
            continue;
        };
        tokio::spawn(connection);
        for _ in 0..streams {
            let Ok(mut sender) = sender.clone().ready().await else { break };
            let request = http::Request::post("http://bot/mesh.v2.MeshService/Exchange")
                .header("content-type", "application/grpc");
            let Ok((answer, mut body)) = sender.send_request(request.body(()).unwrap(), false)
            else {
                break;
            };
            let length = u32::try_from(bytes).unwrap().to_be_bytes();
            let _ = body
                .send_data(Bytes::from([&[0][..], &length, &vec![0; bytes - 10]].concat()), false);
            held.push((answer, body, sender));
        }
    }
    std::future::pending::<()>().await;
}

/// Requests `path` on many streams of many connections and reads nothing. The flow-control window
/// has zero bytes or one byte.
async fn unread(to: SocketAddr, connections: u8, streams: usize, path: &'static str, window: u32) {
    let mut held = Vec::new();
    for number in 0..connections {
        let Some(stream) = connect_from(number % 4, to).await else { continue };
        let mut builder = h2::client::Builder::new();
        let Ok((sender, connection)) =
            builder.initial_window_size(window).handshake::<_, Bytes>(stream).await
        else {
            continue;
        };
        tokio::spawn(connection);
        for _ in 0..streams {
            let Ok(mut sender) = sender.clone().ready().await else { break };
            let request = http::Request::get(format!("http://bot{path}"))
                .header("authorization", format!("Bearer {TOKEN}"));
            let Ok((answer, _)) = sender.send_request(request.body(()).unwrap(), true) else {
                break;
            };
            held.push((answer, sender));
        }
    }
    std::future::pending::<()>().await;
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn compressed_requests_are_refused_on_the_mesh_port() {
    let _turn = beside_others();
    let victim = Victim::begin();
    let runtime = runtime();
    let ask = |path: &str, header: Option<(&str, &str)>| {
        runtime.block_on(async {
            let stream = tokio::net::TcpStream::connect(victim.port).await.unwrap();
            let (sender, connection) =
                h2::client::Builder::new().handshake::<_, Bytes>(stream).await.unwrap();
            tokio::spawn(connection);
            let mut request = http::Request::post(format!("http://bot{path}"))
                .header("content-type", "application/grpc");
            if let Some((name, value)) = header {
                request = request.header(name, value);
            }
            let mut sender = sender.ready().await.unwrap();
            let (answer, mut body) = sender.send_request(request.body(()).unwrap(), false).unwrap();
            body.send_data(Bytes::from_static(&[0, 0, 0, 0, 0]), true).unwrap();
            let answer = answer.await.unwrap();
            let early = answer.headers().get("grpc-status").cloned();
            let mut incoming = answer.into_body();
            while incoming.data().await.is_some() {}
            let late = incoming
                .trailers()
                .await
                .unwrap()
                .and_then(|trailers| trailers.get("grpc-status").cloned());
            early.or(late).map(|code| code.to_str().unwrap().to_owned())
        })
    };
    assert_eq!(ask("/mesh.v2.MeshService/Identify", None).as_deref(), Some("0"));
    for coding in ["gzip", "zstd", "br"] {
        assert_eq!(
            ask("/mesh.v2.MeshService/Identify", Some(("grpc-encoding", coding))).as_deref(),
            Some("12"),
            "{coding}"
        );
    }
    assert_eq!(ask("/grpc.health.v1.Health/Check", None).as_deref(), Some("0"));
    assert_eq!(
        ask("/grpc.health.v1.Health/Watch", None).as_deref(),
        Some("12"),
        "a watch never ends"
    );
}

/// Returns the answer of a bot to a join request with a target on another host.
fn join_answer(port: SocketAddr, target: &str) -> String {
    let joiner = node("scanner", target, 1, 77);
    let (_, answer) = call(port, "Join", &join_request(&joiner)).unwrap();
    String::from_utf8_lossy(&answer).into_owned()
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_answer_to_a_joiner_reveals_nothing_about_other_hosts() {
    let _turn = beside_others();
    let victim = Victim::begin();
    let unused = own_address();
    let (closed, unknown) = (
        join_answer(victim.port, &format!("{unused}:9")),
        join_answer(victim.port, "no-such-name.invalid:80"),
    );
    let silent = std::net::TcpListener::bind((unused, 0)).unwrap();
    let open = join_answer(victim.port, &silent.local_addr().unwrap().to_string());
    for answer in [&closed, &unknown, &open] {
        assert!(answer.contains("no connection"), "{answer:?}");
    }
    // A bot with an external address does not connect to loopback for others. This bot does,
    // because its whole mesh is on loopback.
    let plan: &Plan = &victim.bots[0].plan;
    assert!(plan.address.is_loopback());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_bot_without_descriptors_tells_the_others_why_it_does_not_answer() {
    use rustix::process::{Pid, Resource, Rlimit, prlimit};
    let _turn = beside_others();
    let bots = crate::support::mesh(4);
    // Gossip goes on over the connections that are open by then.
    crate::support::keep_measuring(&bots, 6.0, HELD_FOR);
    let none = Rlimit { current: Some(3), maximum: Some(3) };
    prlimit(Pid::from_raw(bots[3].pid()), Resource::Nofile, none).unwrap();
    let is_named = || bots[0].sentence().contains("It has run out of file descriptors");
    eventually!(HELD_FOR, is_named, "{}", bots[0].sentence());
    assert!(
        !bots[3].logged().contains("no longer has the bot's configured address"),
        "{}",
        bots[3].logged()
    );
}

mod exclusive {
    use super::*;

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn half_uploads_take_bounded_memory() {
        let _turn = alone();
        let mut victim = Victim::begin();
        victim.endure(
            "40 connections with 16 half messages of 570 kB each",
            "mesh_overdrawn",
            |port, _| beside(half_uploads(port, 40, 16, 570_000)),
        );
        victim.endure("again", "malformed", |port, _| beside(half_uploads(port, 40, 16, 570_000)));
    }

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn rows_of_ghosts_take_bounded_memory() {
        let _turn = alone();
        let mut victim = Victim::begin();
        victim.endure("800 ghosts with a roster of 4,000 names each", "rows_full", |port, _| {
            let liar = Puppet::start("liar", own_address(), 1);
            assert_eq!(liar.join(port), Some(1));
            let nowhere = own_address();
            for number in 0..800_u64 {
                let ghost =
                    node(&format!("ghost-{number}"), &format!("{nowhere}:9"), 1, 1 << 40 | number);
                let names: Vec<_> =
                    (0..4000).map(|index| format!("{number:03x}{index:03x}")).collect();
                let frame = frame(1, &fingerprint(&names).to_le_bytes(), 1, &refused(4000));
                let row = Message::default().fixed(1, 1 << 40 | number).message(2, &frame);
                let gossip = Message::default().message(5, &heard(&ghost, 1, 0)).message(6, &row);
                let _ = liar.gossip(port, &gossip);
                let _ = liar.gossip(port, &Message::default().bytes(7, &packed_roster(&names)));
            }
            liar
        });
        let nodes = victim.bots[0].nodes().unwrap();
        assert!(
            !nodes.iter().any(|name| name.starts_with("ghost")),
            "names that never answered are listed"
        );
        assert!(
            (counted(&victim.bots[0], "canary_probe_interval_seconds") - 0.5).abs() < 0.01,
            "they stretch the interval"
        );
    }

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn answers_that_are_not_read_end_their_connections() {
        let _turn = alone();
        let mut victim = Victim::begin();
        for (what, path, window) in [
            ("100 connections that read no /livez", "/livez", 0),
            ("100 connections that read no /metrics", "/metrics", 1),
        ] {
            victim.endure(what, "api_unread", |_, api| {
                let attack = beside(unread(api, 100, 16, path, window));
                // The port refuses some clients, and accepts others again after 20 s.
                let lives = || get(api, "/livez").is_ok_and(|answer| answer.status == 200);
                eventually!(secs(60), lives, "{what}");
                attack
            });
        }
    }

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn idle_connections_of_one_address_leave_descriptors_for_all_else() {
        let _turn = alone();
        let mut victim = Victim::begin();
        victim.endure("1,100 idle connections", "mesh_address_full", |port, api| {
            let runtime = runtime();
            let held = runtime.block_on(async {
                let mut held = Vec::new();
                for _ in 0..1100 {
                    held.extend(connect_from(99, port).await);
                }
                held
            });
            assert_eq!(get(api, "/livez").unwrap().status, 200, "the API has no descriptor");
            (held, runtime)
        });
        let warnings = victim.bots[0].logged().matches("cannot accept").count();
        assert!(warnings <= 2, "{warnings} lines of one kind");
    }

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn a_flood_of_joins_keeps_no_newcomer_of_another_address_out() {
        let _turn = alone();
        let mut victim = Victim::begin();
        victim.endure("joins of one address, 100 a second", "joins_limited", |port, _| {
            let unused = own_address();
            beside(async move {
                for number in 0_u64.. {
                    tokio::task::spawn_blocking(move || {
                        let joiner =
                            node(&format!("flood-{number}"), &format!("{unused}:9"), 1, number + 1);
                        let _ = call(port, "Join", &join_request(&joiner));
                    });
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
            })
        });
    }
}
