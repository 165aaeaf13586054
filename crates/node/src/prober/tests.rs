//! Fast probes against a real mesh port, and obstacles on the way to it.

#![allow(clippy::unwrap_used)]

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};

use canary_core::Labels;
use canary_net::Token;
use canary_net::tls::{ClientAuth, Material, Materials, Mode};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};

use super::fallback::FALLBACK_PROBES;
use super::*;
use crate::connect::tcp_info;
use crate::transport::probe_codec::{ParsedResponse, ProbeRequest, parse_response};
use crate::{Bot, Kind};

const NAME: &str = "answers";
const TIMEOUT: Duration = Duration::from_secs(10);

async fn bot(guard: Guard) -> Bot {
    Bot::builder(NAME.parse().unwrap()).guard(guard).start().await.unwrap()
}

fn guard(token: &str) -> Guard {
    let guard = Guard::default();
    guard.tokens.swap(canary_net::Tokens::new([Token::new(token).unwrap()]));
    guard
}

fn prober(guard: Guard, timeout: Duration) -> Prober {
    let stalls = Arc::new(StallWatch::new());
    let watching = Arc::clone(&stalls);
    tokio::spawn(async move { watching.watch().await });
    Prober::of_bot(timeout, guard, Resolver::for_operator(), stalls)
}

/// A member at this address.
fn peer(address: SocketAddr) -> Record {
    Record::new(
        canary_core::MeshName::default(),
        NAME.parse().unwrap(),
        address.to_string().parse().unwrap(),
        Labels::default(),
        Incarnation(1),
        Instance(1),
    )
}

/// The report of a probe. Repeats the probe if this host was too slow for it.
async fn reported(prober: &Prober, peer: &Record) -> ProbeReport {
    loop {
        let report = prober.probe(peer, false, Packets::Normal).await.report;
        if !matches!(report, ProbeReport::Discarded) {
            return report;
        }
        canary_net::lock(&prober.http2_fallback.0).clear();
    }
}

/// The measurement, if the bot itself answered.
async fn answered(prober: &Prober, peer: &Record) -> Option<Timing> {
    match reported(prober, peer).await {
        ProbeReport::Answered { timing, name, .. } if name.as_str() == NAME => Some(timing),
        _ => None,
    }
}

/// Measures, and returns whether the fast probe was enough: HTTP/2 was not needed.
async fn is_fast_probe_enough(prober: &Prober, peer: &Record) -> bool {
    let timing = answered(prober, peer).await.unwrap();
    assert!(timing.request.is_some());
    assert!(timing.kernel.is_some() || cfg!(not(target_os = "linux")));
    canary_net::lock(&prober.http2_fallback.0).is_empty()
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_time_that_a_request_waits_in_the_target_is_not_counted() {
    let bot = bot(Guard::default()).await;
    let (prober, peer) = (prober(Guard::default(), TIMEOUT), peer(bot.address()));
    // The kernel begins to record arrival times a moment after the first socket asks for them.
    let corrected = async {
        loop {
            let timing = answered(&prober, &peer).await.unwrap();
            if timing.request.unwrap() < timing.first_request {
                break;
            }
        }
    };
    tokio::time::timeout(TIMEOUT, corrected).await.expect("a probe has the kernel's arrival time");
}

/// A guard for mutual TLS, with one certificate for all bots.
fn mutual() -> Guard {
    let key = rcgen::KeyPair::generate().unwrap();
    let params = rcgen::CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    let pem = params.self_signed(&key).unwrap().pem();
    let inline = |pem: &str| Material::Inline { name: "test".to_owned(), pem: pem.into() };
    let materials = Materials {
        mode: Mode::Mutual,
        client_auth: ClientAuth::Required,
        ca: vec![inline(&pem)],
        certificate: Some(inline(&pem)),
        key: Some(inline(&key.serialize_pem())),
        host: Some("127.0.0.1".to_owned()),
        ..Materials::default()
    };
    let guard = Guard::default();
    guard.tls.swap(materials.load().unwrap());
    guard
}

/// Sends these bytes, ends the stream, and reads until the other side closes.
async fn sent(address: SocketAddr, bytes: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(bytes).await.unwrap();
    // Fails if the other side has closed the connection already.
    let _ = stream.shutdown().await;
    let mut answer = Vec::new();
    // Fails if the other side rejected the bytes and reset the connection.
    let _ = tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut answer))
        .await
        .expect("the connection is closed");
    answer
}

/// All shorter prefixes of `encoded`, and copies of it in which one bit of one byte is flipped.
fn damaged(encoded: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let cut = (1..encoded.len()).map(|end| encoded[..end].to_vec());
    let flipped = (0..encoded.len()).map(|at| {
        let mut other = encoded.to_vec();
        other[at] ^= 1 << (at % 8);
        other
    });
    cut.chain(flipped)
}

/// A proxy in front of a bot. `first` can change or answer the first bytes of each connection. The
/// proxy forwards everything else, and counts connections.
async fn before<F>(bot: SocketAddr, first: F) -> (SocketAddr, Arc<AtomicUsize>)
where
    F: Fn(usize, &mut Vec<u8>) -> Option<Vec<u8>> + Send + Sync + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, count) = (listener.local_addr().unwrap(), Arc::<AtomicUsize>::default());
    let (counted, first) = (Arc::clone(&count), Arc::new(first));
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            let number = counted.fetch_add(1, Ordering::Relaxed);
            let first = Arc::clone(&first);
            tokio::spawn(async move {
                let mut read = Vec::with_capacity(1 << 14);
                let _ = near.read_buf(&mut read).await;
                if let Some(answer) = first(number, &mut read) {
                    let _ = near.write_all(&answer).await;
                    return;
                }
                // The test may be over.
                let Ok(mut far) = TcpStream::connect(bot).await else { return };
                let _ = far.write_all(&read).await;
                let _ = tokio::io::copy_bidirectional(&mut near, &mut far).await;
            });
        }
    });
    (address, count)
}

/// Whether the first bytes of a connection have the mark of a fast probe.
fn is_fast_probe(first: &[u8]) -> bool {
    first.windows(2).any(|pair| pair == [0xf0, 0xcb])
}

#[tokio::test]
async fn a_fast_probe_is_answered_and_what_deviates_is_left_to_http2() {
    let bot = bot(Guard::default()).await;
    let (peer, prober) = (peer(bot.address()), prober(Guard::default(), TIMEOUT));
    assert!(is_fast_probe_enough(&prober, &peer).await);

    let target = peer.target.to_string();
    let request = ProbeRequest { https: false, authority: &target, token: None, filling: 0 };
    let request = request.write().unwrap();
    let is_answer = |answer: &[u8]| matches!(parse_response(answer), ParsedResponse::Whole { .. });
    assert!(is_answer(&sent(bot.address(), &request).await));
    for other in damaged(&request) {
        let answer = sent(bot.address(), &other).await;
        assert_eq!(is_answer(&answer), ProbeRequest::read(&other).is_some(), "{other:?}");
    }
    for more in [&b"\0"[..], &request] {
        let answer = sent(bot.address(), &[&request, more].concat()).await;
        assert!(!is_answer(&answer), "HTTP/2 answers what is longer than a fast probe");
    }
    assert!(is_fast_probe_enough(&prober, &peer).await, "it lives on");
}

#[tokio::test]
#[ignore = "full tier: measures time"]
async fn what_the_other_host_takes_is_not_the_networks() {
    const BUSY: Duration = Duration::from_millis(200);
    // The bot has only one thread, which is busy with other work.
    let (address, given) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let bot = bot(Guard::default()).await;
            address.send(bot.address()).unwrap();
            loop {
                let begun = Instant::now();
                while begun.elapsed() < BUSY {
                    std::hint::spin_loop();
                }
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        });
    });
    let peer = peer(given.recv().unwrap());
    let prober = prober(Guard::default(), TIMEOUT);
    // The kernel may need a moment before it adds timestamps to arriving packets.
    answered(&prober, &peer).await.unwrap();
    let mut longest = Duration::ZERO;
    while longest < BUSY / 2 {
        let timing = answered(&prober, &peer).await.unwrap();
        longest = longest.max(timing.first_request);
        let request = timing.request.unwrap();
        assert!(request < BUSY / 4 || cfg!(not(target_os = "linux")), "{timing:?}");
    }
}

/// Without this, the direction of packet loss would be unknown.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_answer_tells_when_the_request_arrived() {
    for guard in [Guard::default(), mutual()] {
        let bot = bot(guard.clone()).await;
        let (peer, prober) = (peer(bot.address()), prober(guard, TIMEOUT));
        // The kernel may need a moment before it adds timestamps to arriving packets.
        let (both_ends, taken) = loop {
            let timing = answered(&prober, &peer).await.unwrap();
            if let Some(both_ends) = timing.both_ends {
                break (both_ends, timing.first_request);
            }
        };
        // Both ends use the same clock here.
        let transit = Duration::from_micros(both_ends.transit_micros.into());
        assert!(transit <= taken, "{transit:?} of {taken:?}");
        assert_eq!((both_ends.handshake_retransmissions, both_ends.peer_retransmissions), (0, 0));
    }
}

#[tokio::test]
async fn fast_probes_work_over_tls() {
    let guard = mutual();
    let bot = bot(guard.clone()).await;
    let (peer, prober) = (peer(bot.address()), prober(guard, TIMEOUT));
    for _ in 0..3 {
        assert!(is_fast_probe_enough(&prober, &peer).await);
    }
    assert!(answered(&prober, &peer).await.unwrap().tls.is_some());
}

#[tokio::test]
async fn a_busy_target_with_tls_does_not_look_like_lost_packets() {
    let guard = mutual();
    let bot = bot(guard.clone()).await;
    let target = peer(bot.address()).target;
    let peer = ProbeTarget::at(&target, vec![bot.address()], &Resolver::for_operator());
    let mut dialled = peer.dial(&guard, &mut Progress::Dialling).await.unwrap();
    dialled.stream.write_all(b"a request").await.unwrap();
    dialled.stream.flush().await.unwrap();
    // The bot has the same thread, so it does not run during this time.
    #[expect(clippy::disallowed_methods, reason = "the thread must be blocked")]
    std::thread::sleep(Duration::from_millis(100));
    assert_eq!(tcp_info::timing(dialled.socket()).map_or(0, |kernel| kernel.retransmissions), 0);
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_ticket_of_a_resumed_probe_shares_a_packet_with_its_answer() {
    let guard = mutual();
    let bot = bot(guard.clone()).await;
    let (peer, prober) = (peer(bot.address()), prober(guard.clone(), TIMEOUT));
    answered(&prober, &peer).await.unwrap();
    let peer = ProbeTarget::at(&peer.target, vec![bot.address()], &Resolver::for_operator());
    let dialled = peer.dial(&guard, &mut Progress::Dialling).await.unwrap();
    let socket = socket2::SockRef::from(dialled.socket()).try_clone().unwrap();
    let request = fast_probe::encode_request(&peer, &guard, &dialled, None).unwrap();
    assert!(fast_probe::exchange(&peer, dialled, request).await.unwrap().is_some());
    // The first packet with data is the server's part of the handshake.
    assert_eq!(tcp_info::info(&socket).unwrap().tcpi_data_segs_in, 2);
}

#[tokio::test]
async fn a_refusal_by_tls_is_a_failure_without_another_attempt() {
    let bot = bot(mutual()).await;
    let (address, connections) = before(bot.address(), |_, _| None).await;
    let prober = prober(mutual(), TIMEOUT);
    let report = reported(&prober, &peer(address)).await;
    assert!(matches!(report, ProbeReport::Failed(Failure::Tls)), "{report:?}");
    assert_eq!(connections.load(Ordering::Relaxed), 1);
}

#[tokio::test]
async fn a_fast_probe_needs_the_token_of_the_mesh() {
    let bot = bot(guard("right")).await;
    let peer = peer(bot.address());
    assert!(is_fast_probe_enough(&prober(guard("right"), TIMEOUT), &peer).await);
    for stranger in [guard("wrong"), Guard::default()] {
        let report = reported(&prober(stranger, TIMEOUT), &peer).await;
        assert!(matches!(report, ProbeReport::Failed(Failure::Auth)), "{report:?}");
    }
    let counts = bot.reader().stats().by_reason();
    let tokenless = counts.iter().find(|(reason, _)| reason == "mesh_token").unwrap().1;
    // Each prober counts twice: its fast probe gets no answer in kind, so HTTP/2 refuses and counts
    // it, and then the prober tries again by HTTP/2.
    assert!(tokenless >= 4, "{tokenless}");
}

#[tokio::test]
async fn fast_probes_are_counted_as_probes() {
    let bot = bot(Guard::default()).await;
    let reader = bot.reader();
    let sent = || reader.stats().traffic.messages(Kind::Probe, crate::Direction::Out);
    let (before, peer) = (sent(), peer(bot.address()));
    let prober = prober(Guard::default(), TIMEOUT);
    for _ in 0..3 {
        prober.probe(&peer, false, Packets::Normal).await;
    }
    assert_eq!(sent() - before, 3);
}

/// The bot behaves like a release that does not support fast probes.
#[tokio::test]
async fn http2_replaces_unsupported_fast_probes_at_once_and_for_a_while() {
    let bot = bot(Guard::default()).await;
    let (address, connections) = before(bot.address(), |_, first| {
        // Change the value of the mark.
        if let Some(mark) = first.windows(2).position(|pair| pair == [0xf0, 0xcb]) {
            first[mark + 5] ^= 1;
        }
        None
    })
    .await;
    let (peer, prober) = (peer(address), prober(Guard::default(), TIMEOUT));
    assert!(!is_fast_probe_enough(&prober, &peer).await);
    assert!(connections.swap(0, Ordering::Relaxed) >= 2, "a fast probe, and HTTP/2 at once");
    let report = prober.probe(&peer, false, Packets::Normal).await.report;
    assert!(matches!(report, ProbeReport::Answered { .. } | ProbeReport::Discarded), "{report:?}");
    assert_eq!(connections.load(Ordering::Relaxed), 1, "HTTP/2 alone");
    let left =
        (1..=FALLBACK_PROBES).find(|_| prober.http2_fallback.may_use_fast_probe(&peer.target));
    assert_eq!(left, Some(FALLBACK_PROBES), "it may have learned by now");
}

#[tokio::test]
async fn a_damaged_answer_is_no_measurement() {
    let bot = bot(Guard::default()).await;
    let request = ProbeRequest { https: false, authority: "x:1", token: None, filling: 0 };
    let answer = sent(bot.address(), &request.write().unwrap()).await;
    let ParsedResponse::Whole { body, .. } = parse_response(&answer) else { unreachable!() };
    let at = answer.windows(body.len()).position(|part| part == body).unwrap();
    let message = at + 5..at + body.len();
    // Skip changes of the identity in the message, which the core checks, and of the waiting time,
    // which nothing can check.
    let told: Vec<_> = message.chain(11..15).collect();
    let others: Vec<_> = damaged(&answer)
        .filter(|other| {
            other.len() < answer.len() || told.iter().all(|at| other[*at] == answer[*at])
        })
        .collect();
    let count = others.len();
    let (address, connections) = before(bot.address(), move |number, _| {
        (number % 2 == 0).then(|| others[number / 2].clone())
    })
    .await;
    let (peer, prober) = (peer(address), prober(Guard::default(), TIMEOUT));
    while connections.load(Ordering::Relaxed) < 2 * count {
        canary_net::lock(&prober.http2_fallback.0).clear();
        let before = connections.load(Ordering::Relaxed);
        let report = prober.probe(&peer, false, Packets::Normal).await.report;
        assert!(
            matches!(report, ProbeReport::Answered { .. } | ProbeReport::Discarded),
            "{report:?}"
        );
        assert_eq!(connections.load(Ordering::Relaxed), before + 2, "HTTP/2 asks at once");
    }
}

#[tokio::test]
async fn a_reset_is_a_failure_and_http2_asks_the_next_time_and_then_for_longer() {
    let bot = bot(Guard::default()).await;
    // A firewall that closes connections with fast probes.
    let (address, connections) =
        before(bot.address(), |_, first| is_fast_probe(first).then(Vec::new)).await;
    let (peer, prober) = (peer(address), prober(Guard::default(), TIMEOUT));
    for asked_by_http2 in [1, 2, 4] {
        let report = prober.probe(&peer, false, Packets::Normal).await.report;
        assert!(!matches!(report, ProbeReport::Answered { .. }), "{report:?}");
        assert_eq!(
            connections.swap(0, Ordering::Relaxed),
            1,
            "it is not hidden by another attempt"
        );
        for _ in 0..asked_by_http2 {
            let report = prober.probe(&peer, false, Packets::Normal).await.report;
            assert!(matches!(report, ProbeReport::Answered { .. } | ProbeReport::Discarded));
        }
        connections.store(0, Ordering::Relaxed);
    }
}

/// A probe with a full packet counts as one probe as well.
#[tokio::test]
async fn a_full_packet_does_not_shorten_the_time_of_http2() {
    let bot = bot(Guard::default()).await;
    let (address, _) = before(bot.address(), |_, first| is_fast_probe(first).then(Vec::new)).await;
    let (peer, prober) = (peer(address), prober(Guard::default(), TIMEOUT));
    assert!(matches!(reported(&prober, &peer).await, ProbeReport::Failed(_)));
    let report = prober.probe(&peer, false, Packets::Full).await.report;
    assert!(is_answered(&report), "{report:?}");
}

/// The command `canary-bot probe` measures as a bot does.
#[tokio::test]
async fn a_measurement_outside_of_a_mesh_is_a_fast_probe_too() {
    let bot = bot(Guard::default()).await;
    let prober = Prober::new(TIMEOUT, Guard::default());
    let (address, connections) =
        before(bot.address(), |_, first| (!is_fast_probe(first)).then(Vec::new)).await;
    let once = prober.measure(&address.to_string().parse().unwrap()).await.unwrap();
    assert!(once.name.as_str() == NAME && once.timing.request.is_some());
    assert_eq!(connections.load(Ordering::Relaxed), 1);
}

/// Whether the target accepted the connection and did not answer.
fn is_hang(report: ProbeReport) -> bool {
    matches!(report.apart(), (ProbeReport::Failed(Failure::Timeout), Some(FailureDetail::Accepted)))
}

#[tokio::test]
async fn silence_after_a_connection_is_a_timeout_of_the_bot() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peer = peer(silent.local_addr().unwrap());
    let prober = prober(Guard::default(), Duration::from_millis(300));
    let report = reported(&prober, &peer).await;
    assert!(is_hang(report.clone()), "{report:?}");
    assert!(!prober.http2_fallback.may_use_fast_probe(&peer.target), "HTTP/2 asks the next time");
    assert!(prober.http2_fallback.may_use_fast_probe(&peer.target));
}

#[tokio::test]
async fn silence_behind_a_proxy_that_answers_is_a_timeout() {
    let hangs = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, _) = before(hangs.local_addr().unwrap(), |_, first| {
        // SETTINGS of another server.
        is_fast_probe(first).then(|| vec![0, 0, 0, 4, 0, 0, 0, 0, 0])
    })
    .await;
    let (peer, prober) = (peer(address), prober(Guard::default(), Duration::from_millis(300)));
    let report = reported(&prober, &peer).await;
    assert!(is_hang(report.clone()), "{report:?}");
}

/// Whether the target answered, without any further finding.
fn is_answered(report: &ProbeReport) -> bool {
    matches!(report, ProbeReport::Answered { .. } | ProbeReport::Discarded)
}

#[tokio::test]
async fn a_request_that_fills_a_packet_is_answered_on_its_own_connection() {
    for guard in [Guard::default(), mutual()] {
        let bot = bot(guard.clone()).await;
        let (address, connections) = before(bot.address(), |_, _| None).await;
        let (peer, prober) = (peer(address), prober(guard, TIMEOUT));
        for packets in [Packets::Full, Packets::Again, Packets::Small] {
            // On a busy machine, a handshake may take so long that the packet seems to be lost.
            let mut reports = Vec::new();
            while reports.len() < 5 && !matches!(reports.last(), Some((1, _))) {
                connections.store(0, Ordering::Relaxed);
                let report = prober.probe(&peer, false, packets).await.report;
                reports.push((connections.load(Ordering::Relaxed), report));
            }
            let is_good = |(dialled, report): &(_, _)| *dialled == 1 && is_answered(report);
            assert!(reports.last().is_some_and(is_good), "{packets:?}: {reports:?}");
        }
        let found = prober.probe(&peer, false, Packets::Largest).await.report;
        assert!(matches!(found, ProbeReport::Discarded), "all sizes arrive: {found:?}");
    }
}

/// A proxy in front of a bot that passes everything on after `delay`, and counts connections.
async fn far_away(bot: SocketAddr, delay: Duration) -> (SocketAddr, Arc<AtomicUsize>) {
    async fn pass_on(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, delay: Duration) {
        let mut read = Vec::new();
        while matches!(from.read_buf(&mut read).await, Ok(1..)) {
            tokio::time::sleep(delay).await;
            while matches!(from.try_read_buf(&mut read), Ok(1..)) {}
            if to.write_all(&read).await.is_err() {
                return;
            }
            read.clear();
        }
    }
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, count) = (listener.local_addr().unwrap(), Arc::<AtomicUsize>::default());
    let counted = Arc::clone(&count);
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            counted.fetch_add(1, Ordering::Relaxed);
            // The test may be over.
            let Ok(far) = TcpStream::connect(bot).await else { return };
            let ((from_near, to_near), (from_far, to_far)) = (near.into_split(), far.into_split());
            tokio::spawn(pass_on(from_near, to_far, delay));
            tokio::spawn(pass_on(from_far, to_near, delay));
        }
    });
    (address, count)
}

#[tokio::test]
#[ignore = "full tier: measures time"]
async fn a_full_packet_costs_a_target_with_a_long_round_trip_no_probe() {
    // Two round trips fit into the timeout, and a third of it is shorter than one.
    let (delay, timeout) = (Duration::from_millis(225), Duration::from_millis(1300));
    let guard = mutual();
    let bot = bot(guard.clone()).await;
    let (address, _) = far_away(bot.address(), delay).await;
    let peer = peer(address);
    for (needs_http2, packets) in [(false, Packets::Full), (true, Packets::Again)] {
        let report = loop {
            let prober = prober(guard.clone(), timeout);
            if needs_http2 {
                prober.http2_fallback.record(&peer.target);
            }
            let report = prober.probe(&peer, false, packets).await.report;
            if !matches!(report, ProbeReport::Discarded) {
                break report;
            }
        };
        assert!(is_answered(&report), "{packets:?}: {report:?}");
    }
}

#[tokio::test]
async fn a_bot_with_slow_handshakes_is_not_asked_for_more_of_them() {
    let guard = mutual();
    let bot = bot(guard.clone()).await;
    let (address, connections) = far_away(bot.address(), Duration::from_millis(400)).await;
    let (peer, prober) = (peer(address), prober(guard, TIMEOUT));
    let report = loop {
        connections.store(0, Ordering::Relaxed);
        let report = prober.probe(&peer, false, Packets::Full).await.report;
        if !matches!(report, ProbeReport::Discarded) {
            break report;
        }
    };
    assert!(is_answered(&report), "{report:?}");
    assert_eq!(connections.load(Ordering::Relaxed), 2, "a large probe and a small one");
}

#[tokio::test]
async fn a_release_that_answers_a_full_packet_by_http2_still_gets_fast_probes() {
    let bot = bot(Guard::default()).await;
    let (address, connections) = before(bot.address(), |_, first| {
        // Change the version of the format to one that the bot does not support.
        let mark = first.windows(6).position(|part| part == [0xf0, 0xcb, 0, 0, 0, 1]);
        if let Some(mark) = mark.filter(|_| first.len() > 2048) {
            first[mark + 5] = 2;
        }
        None
    })
    .await;
    let (peer, prober) = (peer(address), prober(Guard::default(), TIMEOUT));
    let report = prober.probe(&peer, false, Packets::Full).await.report;
    assert!(is_answered(&report), "{report:?}");
    assert_eq!(connections.load(Ordering::Relaxed), 2, "{report:?}");
    assert!(prober.http2_fallback.may_use_fast_probe(&peer.target));
}

#[tokio::test]
async fn a_proxy_that_does_not_reach_its_bot_is_distinguished_from_a_bot() {
    for status in [429, 502, 503, 504] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let peer = peer(listener.local_addr().unwrap());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(async move {
                    let Ok(mut proxy) = h2::server::handshake(stream).await else { return };
                    while let Some(Ok((_, mut respond))) = proxy.accept().await {
                        let answer = http::Response::builder().status(status).body(()).unwrap();
                        respond.send_response(answer, true).unwrap();
                    }
                });
            }
        });
        let report = reported(&prober(Guard::default(), TIMEOUT), &peer).await.apart();
        assert!(
            matches!(
                report,
                (ProbeReport::Failed(Failure::Protocol), Some(FailureDetail::Gateway))
            ),
            "{status}: {report:?}"
        );
        let once = Prober::new(TIMEOUT, Guard::default()).measure(&peer.target).await.unwrap_err();
        assert!(once.detail.contains("the bot behind it is down"), "{}", once.detail);
    }
}
