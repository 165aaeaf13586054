//! Floods bots in mutual TLS mode from loopback. Other clients must still be served, the bots must
//! continue to measure, and they must free the used resources.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use crate::support::old_bot::OldBot;
use crate::support::pki::{Authority, Directory, mutual};
use crate::support::puppet::{Message, join_request, node, post};
use crate::support::{
    Bot, alone, counted, eventually, failures, get, mesh_of, plans_with, runtime, secs, tls_client,
    tls_stream, unix_now, wait,
};

const SOON: Duration = secs(10);
/// The maximum memory of a bot during a flood. It normally uses about 15 MB.
const RESIDENT_KB_MAX: u64 = 128 * 1024;

/// Starts two bots with mutual TLS that measure each other every 500 ms.
fn secured_mesh(directory: &Directory, authority: &Authority) -> Vec<Bot> {
    let mut plans = mutual(directory, authority, 2);
    for plan in &mut plans {
        // Its silent connections open after a minute, and would look like leaked descriptors.
        plan.add(&["--pulse", "off"]);
        plan.add(&["--probe-interval", "500ms", "--log-level", "warn"]);
    }
    mesh_of(&plans)
}

fn descriptors(bot: &Bot) -> usize {
    std::fs::read_dir(format!("/proc/{}/fd", bot.pid())).unwrap().count()
}

/// Checks both bots while `flood` holds its resources, and after it has released them.
fn endure<T>(bots: &[Bot], what: &str, flood: impl FnOnce() -> T) {
    let (probes, failed) = (counted(&bots[1], "canary_probes_total"), failures(&bots[1]));
    let before = (bots[0].memory_kb("VmRSS:"), descriptors(&bots[0]));
    let begun = Instant::now();
    let held = flood();
    // Both bots continue to measure in their interval, and the API serves other clients.
    eventually!(
        SOON,
        || counted(&bots[1], "canary_probes_total") >= probes + 6.0,
        "{what}: nothing is measured"
    );
    let asked = Instant::now();
    assert_eq!(get(bots[1].api(), "/api/v1/nodes").unwrap().status, 200);
    let during = (bots[0].memory_kb("VmRSS:"), descriptors(&bots[0]));
    assert!((failures(&bots[1]) - failed).abs() < 0.5, "{what}: a probe of the flooded bot failed");
    drop(held);
    assert!(during.0 < RESIDENT_KB_MAX, "{what}: {} kB resident", during.0);
    let given_back = wait(secs(30), || descriptors(&bots[0]) <= before.1 + 16);
    assert!(
        given_back.is_some(),
        "{what}: {} descriptors, {} before",
        descriptors(&bots[0]),
        before.1
    );
    eprintln!(
        "{what}: {:.1} s, resident {} to {} kB, descriptors {} to {}, an answer of the other in {:.0} ms, given back after {:.1} s",
        begun.elapsed().as_secs_f64(),
        before.0,
        during.0,
        before.1,
        during.1,
        asked.elapsed().as_secs_f64() * 1000.0,
        given_back.unwrap().as_secs_f64()
    );
}

/// Connects to `to` from one of many loopback addresses.
fn connect_from(number: usize, to: SocketAddr) -> Option<TcpStream> {
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).ok()?;
    let from = Ipv4Addr::new(127, 200, (number / 250) as u8, (number % 250) as u8 + 1);
    socket.bind(&SocketAddr::from((from, 0)).into()).ok()?;
    socket.connect_timeout(&to.into(), secs(2)).ok()?;
    Some(socket.into())
}

/// Reads until this many responses have begun.
fn read_answers(stream: &mut impl Read, count: usize) {
    let (mut buffer, mut answers) = (vec![0; 1 << 16], 0);
    while answers < count {
        let read = stream.read(&mut buffer).unwrap();
        assert!(read > 0, "the connection was closed");
        answers += buffer[..read].windows(8).filter(|window| window == b"HTTP/1.1").count();
    }
}

/// A push of nearly 4 MB in the protocol of old (Go) bots. It has as many samples as fit, either
/// all of one pair or of unknown nodes.
fn longest_push(round: usize) -> Vec<u8> {
    let now = unix_now().as_secs();
    let mut samples = Message::default();
    for number in 0.. {
        let to = if round == 0 {
            "bot-01".to_owned()
        } else {
            format!("{:x}", round * 1_000_000 + number)
        };
        let sample = Message::default().bytes(1, b"swan").bytes(2, to.as_bytes());
        samples = samples.message(1, &sample.varint(3, 2).bytes(4, b"1").varint(5, now));
        if samples.0.len() > 4 * 1024 * 1024 - 64 {
            break;
        }
    }
    post("mesh.v1.MeshService/PushSamples", "close", &samples.0)
}

/// Opens streams and resets each of them immediately, on as many connections as necessary.
fn reset_streams(to: SocketAddr, client: std::sync::Arc<rustls::ClientConfig>, count: usize) {
    let mut client = (*client).clone();
    client.alpn_protocols = vec![b"h2".to_vec()];
    let connector = tokio_rustls::TlsConnector::from(std::sync::Arc::new(client));
    let runtime = runtime();
    let mut done = 0;
    let mut connections = 0;
    while done < count {
        connections += 1;
        assert!(connections < count / 10, "hardly a stream is opened");
        runtime.block_on(async {
            let Ok(stream) = tokio::net::TcpStream::connect(to).await else { return };
            let Ok(stream) = connector.connect(to.ip().into(), stream).await else { return };
            let Ok((mut sender, connection)) = h2::client::handshake(stream).await else { return };
            let driving = tokio::spawn(connection);
            while done < count {
                let Ok(ready) = sender.ready().await else { break };
                sender = ready;
                let request = http::Request::post("https://bot/mesh.v2.MeshService/Identify")
                    .body(())
                    .unwrap();
                let Ok((_, mut body)) = sender.send_request(request, false) else { break };
                // Waits until the headers are sent. Otherwise the client would drop the stream
                // without sending anything.
                tokio::task::yield_now().await;
                body.send_reset(h2::Reason::CANCEL);
                done += 1;
            }
            driving.abort();
        });
    }
    eprintln!("{count} resets on {connections} connections");
}

fn raise_file_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
}

mod exclusive {
    use super::*;

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn floods_do_not_affect_other_clients() {
        let _turn = alone();
        raise_file_limit();
        let (directory, authority) = (Directory::new(), Authority::new("the authority"));
        let bots = secured_mesh(&directory, &authority);
        let mesh_port = bots[0].plan.mesh();
        // The connections come from one address, and then from a hundred. They send nothing, and the
        // bot closes them after the handshake timeout of five seconds.
        endure(&bots, "5,000 half-open connections of one address", || {
            (0..5000).filter_map(|_| connect_from(0, mesh_port)).collect::<Vec<_>>()
        });
        endure(&bots, "5,000 half-open connections of a hundred addresses", || {
            (0..5000).filter_map(|number| connect_from(number % 100, mesh_port)).collect::<Vec<_>>()
        });
        let ca = authority.pem();
        let api = bots[0].api();
        let session = || tls_stream(api, tls_client(&ca, None)).unwrap();
        endure(&bots, "50 slow headers and 50 slow bodies", || {
            let begin = |text: &str| {
                let mut stream = session();
                stream.write_all(text.as_bytes()).ok()?;
                Some(stream)
            };
            let headers = (0..50).filter_map(|_| begin("GET /metrics HTTP/1.1\r\nHost: b"));
            headers
                .chain((0..50).filter_map(|_| {
                    begin("POST /x HTTP/1.1\r\nHost: bot\r\nContent-Length: 1000000\r\n\r\nx")
                }))
                .collect::<Vec<_>>()
        });
        endure(&bots, "100,000 wrong tokens", || {
            let mut stream = session();
            let request =
                "GET /api/v1/nodes HTTP/1.1\r\nHost: bot\r\nAuthorization: Bearer wrong\r\n\r\n"
                    .repeat(50);
            for _ in 0..2000 {
                stream.write_all(request.as_bytes()).unwrap();
                read_answers(&mut stream, 50);
            }
        });
        assert!(bots[0].refusals("mesh_handshakes_full") > 0.0);
        assert!(bots[0].refusals("auth_limited") > 90_000.0);
        endure(&bots, "100,000 stream resets on the API port", || {
            reset_streams(api, tls_client(&ca, None), 100_000);
        });
        let member = |file: &str| std::fs::read_to_string(directory.path(file)).unwrap();
        let own = (
            member(&format!("{}.pem", bots[1].name())),
            member(&format!("{}-key.pem", bots[1].name())),
        );
        let client = || tls_client(&ca, Some(&own));
        endure(&bots, "100,000 stream resets on the mesh port, by a member", || {
            reset_streams(mesh_port, client(), 100_000);
        });
        endure(&bots, "10,000 joins with hostile targets, by a member", || {
            let hostile =
                ["unix:/x", "http://a", "a\x7f:1", "127.0.0.1:1", "", "0.0.0.0:1", ":0", "[::1"];
            let mut stream = tls_stream(mesh_port, client()).unwrap();
            for round in 0..200_u64 {
                let joins = (round * 50..(round + 1) * 50).flat_map(|number| {
                    let target = hostile[number as usize % hostile.len()];
                    let joiner = node(&format!("victim-{number}"), target, 1, number + 1);
                    post("mesh.v2.MeshService/Join", "keep-alive", &join_request(&joiner))
                });
                stream.write_all(&joins.collect::<Vec<_>>()).unwrap();
                read_answers(&mut stream, 50);
            }
        });
        assert_eq!(bots[0].nodes().unwrap().len(), 1, "a hostile joiner was admitted");
    }

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn pushes_of_unknown_clients_take_bounded_memory() {
        let _turn = alone();
        let plans = plans_with(2, &["--probe-interval", "500ms"]);
        let bots = mesh_of(&plans);
        let mesh_port = plans[0].mesh();
        let swan = OldBot::start_on("swan", plans[0].address, &[plans[0].target()]);
        let listed = || bots.iter().all(|bot| bot.lists("swan"));
        eventually!(secs(30), listed);
        let pushes: Vec<_> = (0..4).map(longest_push).collect();
        endure(&bots, "400 pushes of 4 MB of forty addresses", || {
            std::thread::scope(|scope| {
                for number in 0..40 {
                    let pushes = &pushes;
                    scope.spawn(move || {
                        for push in pushes.iter().cycle().take(10) {
                            let Some(mut stream) = connect_from(number, mesh_port) else {
                                continue;
                            };
                            stream.set_read_timeout(Some(SOON)).unwrap();
                            stream.set_write_timeout(Some(SOON)).unwrap();
                            // The bot may close the connection before it has received the whole
                            // request.
                            let _ = stream.write_all(push);
                            let _ = stream.read_to_end(&mut Vec::new());
                        }
                    });
                }
            });
        });
        endure(&bots, "64 pushes of sixteen addresses that stop half-way", || {
            let begin = |number: usize| {
                let mut stream = connect_from(number % 16, mesh_port)?;
                stream.set_write_timeout(Some(Duration::from_millis(200))).ok()?;
                let _ = stream.write_all(&pushes[0][..3 * 1024 * 1024]);
                Some(stream)
            };
            (0..64).filter_map(begin).collect::<Vec<_>>()
        });
        let peak = bots[0].memory_kb("VmHWM:");
        eprintln!("{peak} kB at the peak");
        assert!(peak < RESIDENT_KB_MAX, "{peak} kB at the peak");
        swan.assert_well();
        // The bot accepts the samples of the real old bot again.
        let bot = &bots[0];
        let arrived =
            || bot.measured_pairs().iter().filter(|(from, _)| from == "swan").count() == 2;
        eventually!(secs(60), arrived, "the old bot's own samples are lost");
    }
}
