//! Tests the limits for clients that use a port without authentication.

#![allow(clippy::unwrap_used)]

use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use canary_net::Live;
use canary_net::accept::{Limits, PortTls, Stats, serve};
use canary_net::arrival::Arrival;
use canary_net::tls::{ClientAuth, Material, Materials, Mode, Set};
use http_body_util::Empty;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

const IDLE: Duration = Duration::from_millis(500);

fn limits() -> Limits {
    Limits {
        coalesced_bytes_max: canary_net::COALESCED_BYTES_MAX,
        connections: 16,
        connections_per_address: 16,
        header_bytes: 16 * 1024,
        headers: 64,
        streams: 16,
        header_time: IDLE,
        idle_time: IDLE,
        pings: true,
        write_timeout: Duration::from_secs(5),
        window_bytes: 64 * 1024,
        drain_time: Duration::ZERO,
        handshakes: 16,
        handshakes_per_address: 16,
        handshake_time: Duration::from_secs(5),
        proxies: Arc::default(),
    }
}

/// An HTTP/2 client that sends requests and then stays connected. Its library answers pings
/// automatically.
async fn ask(address: std::net::SocketAddr, times: usize) -> Result<(), h2::Error> {
    let stream = TcpStream::connect(address).await.unwrap();
    let (mut sender, connection) = h2::client::handshake(stream).await?;
    let asking = async move {
        let mut pace = tokio::time::interval(IDLE / 5);
        for _ in 0..times {
            pace.tick().await;
            let request = http::Request::get("http://bot/").body(()).unwrap();
            sender = sender.ready().await?;
            let (response, _) = sender.send_request(request, true)?;
            response.await?;
        }
        // Keeps the connection open without further requests.
        std::future::pending::<Result<(), h2::Error>>().await
    };
    tokio::select! {
        ended = connection => ended,
        failed = asking => failed,
    }
}

#[tokio::test]
async fn a_connection_that_asks_nothing_more_is_closed_and_one_that_asks_is_not() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (stats, stop) = (Arc::new(Stats::default()), CancellationToken::new());
    let service = |_| async { http::Response::new(Empty::<bytes::Bytes>::new()) };
    let serving = tokio::spawn(serve(
        listener,
        PortTls::Plain,
        limits(),
        Arc::clone(&stats),
        stop.clone(),
        None,
        canary_net::service(service),
    ));
    // The requests take five times as long as a connection may be idle. A pause of this process
    // must be long to look like an idle connection.
    let begun = tokio::time::Instant::now();
    let ended = tokio::time::timeout(Duration::from_secs(10), ask(address, 26)).await;
    assert!(ended.is_ok(), "an idle connection is kept");
    assert!(begun.elapsed() >= IDLE * 5, "a connection that is used was closed: {ended:?}");
    assert_eq!(stats.idle.load(Ordering::Relaxed), 1);
    stop.cancel();
    serving.await.unwrap();
}

#[tokio::test]
async fn an_answer_that_is_not_read_ends_its_connection() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, stats, stop) =
        (listener.local_addr().unwrap(), Arc::new(Stats::default()), CancellationToken::new());
    let limits =
        Limits { write_timeout: IDLE, header_time: IDLE * 5, idle_time: IDLE * 5, ..limits() };
    let answer = |_| async {
        hyper::Response::new(http_body_util::Full::new(bytes::Bytes::from_static(b"some words")))
    };
    let serving = tokio::spawn(serve(
        listener,
        PortTls::Plain,
        limits,
        Arc::clone(&stats),
        stop.clone(),
        None,
        canary_net::service(answer),
    ));
    for window in [0, 1] {
        let stream = TcpStream::connect(address).await.unwrap();
        let mut builder = h2::client::Builder::new();
        let (mut sender, connection) =
            builder.initial_window_size(window).handshake::<_, bytes::Bytes>(stream).await.unwrap();
        let driving = tokio::spawn(connection);
        let request = http::Request::get("http://bot/").body(()).unwrap();
        let (answer, _) = sender.send_request(request, true).unwrap();
        let held = answer.await.unwrap();
        // The client answers pings, but does not read the response.
        assert!(
            tokio::time::timeout(Duration::from_secs(20), driving).await.is_ok(),
            "window {window}: the connection stays"
        );
        drop(held);
    }
    // HTTP/2 buffers the last part of a response itself, so this connection ends because it is
    // idle, and not because the response is unread.
    assert_eq!((stats.unread.load(Ordering::Relaxed), stats.idle.load(Ordering::Relaxed)), (1, 1));
    stop.cancel();
    serving.await.unwrap();
}

/// Sends a request, and reads until the server closes the connection.
async fn said(address: std::net::SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    let reading = stream.read_to_string(&mut answer);
    tokio::time::timeout(Duration::from_secs(20), reading).await.unwrap().unwrap();
    answer
}

#[tokio::test]
async fn known_requests_are_answered_without_http() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, stats, stop) =
        (listener.local_addr().unwrap(), Arc::new(Stats::default()), CancellationToken::new());
    let is_dated = Arc::new(AtomicBool::new(cfg!(not(target_os = "linux"))));
    let dated = Arc::clone(&is_dated);
    let shortcut = move |read: &[u8], arrival: Arrival, _: BorrowedFd<'_>| {
        dated.fetch_or(!arrival.elapsed().is_zero(), Ordering::Relaxed);
        (read == b"known").then(|| b"answer".to_vec())
    };
    let service =
        |_| async { http::Response::new(http_body_util::Full::<bytes::Bytes>::from("http")) };
    let (port_tls, stopped) = (PortTls::Plain, stop.clone());
    let counted = Arc::clone(&stats);
    let serving = tokio::spawn(serve(
        listener,
        port_tls,
        limits(),
        counted,
        stopped,
        Some(Arc::new(shortcut)),
        canary_net::service(service),
    ));
    let idle = || stats.idle.load(Ordering::Relaxed);
    assert_eq!(said(address, "known").await, "answer");
    // The kernel may need a moment before it adds timestamps.
    for _ in 0..1000 {
        said(address, "known").await;
    }
    assert!(is_dated.load(Ordering::Relaxed), "it is not known when requests arrived");
    assert_eq!(idle(), 0, "it ended by itself");
    let answer = said(address, "GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n").await;
    assert!(answer.starts_with("HTTP/1.1 200 OK") && answer.ends_with("http"), "{answer}");
    assert_eq!(said(address, "known\r\n\r\n").await.find("answer"), None);
    let before = idle();
    assert_eq!(said(address, "").await, "");
    assert_eq!(idle() - before, 1, "who says nothing has the time of a header");
    stop.cancel();
    serving.await.unwrap();
}

/// TLS settings for both ports with a self-signed certificate.
fn own_certificate() -> Set {
    let key = rcgen::KeyPair::generate().unwrap();
    let parameters = rcgen::CertificateParams::new(vec!["owl.example".to_owned()]).unwrap();
    let pem = parameters.self_signed(&key).unwrap().pem();
    let inline =
        |pem: &str| Material::Inline { name: "inline".to_owned(), pem: pem.as_bytes().to_vec() };
    let materials = Materials {
        mode: Mode::Mutual,
        client_auth: ClientAuth::Required,
        ca: vec![inline(&pem)],
        certificate: Some(inline(&pem)),
        key: Some(inline(&key.serialize_pem())),
        host: None,
    };
    materials.load().unwrap()
}

#[tokio::test]
async fn plain_http_to_an_api_port_with_tls_gets_a_hint() {
    let set = Live::new(own_certificate());
    let request = "GET / HTTP/1.1\r\nhost: a\r\n\r\n";
    for (port_tls, is_answered) in [(PortTls::Api(set.clone()), true), (PortTls::Mesh(set), false)]
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, stats, stop) =
            (listener.local_addr().unwrap(), Arc::new(Stats::default()), CancellationToken::new());
        let service = canary_net::service(|_| async { http::Response::new(Empty::new()) });
        let (counted, stopped) = (Arc::clone(&stats), stop.clone());
        let serving =
            tokio::spawn(serve(listener, port_tls, limits(), counted, stopped, None, service));
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = Vec::new();
        // A port that does not answer HTTP may reset the connection.
        let _ = stream.read_to_end(&mut answer).await;
        drop(stream);
        let answer = String::from_utf8_lossy(&answer);
        assert_eq!(answer.starts_with("HTTP/1.1 400 "), is_answered, "{answer}");
        if let Some((head, body)) = answer.split_once("\r\n\r\n") {
            assert!(head.contains(&format!("Content-Length: {}\r\n", body.len())), "{answer}");
            assert!(body.contains("https://"), "{answer}");
        }
        stop.cancel();
        serving.await.unwrap();
        assert_eq!(stats.handshakes_failed.load(Ordering::Relaxed), 1);
    }
}
