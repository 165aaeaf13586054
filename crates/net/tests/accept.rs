//! Tests the limits for clients that use a port without authentication.

#![allow(clippy::unwrap_used)]

use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use canary_net::accept::{Limits, PortTls, Stats, serve};
use canary_net::arrival::Arrival;
use canary_net::tls::{ClientAuth, Material, Materials, Mode, PlainText, Set};
use canary_net::{Live, Shortcut, Token};
use http_body_util::Full;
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

/// A port that answers every request with the text "http".
struct Port {
    address: std::net::SocketAddr,
    stats: Arc<Stats>,
    stop: CancellationToken,
    serving: tokio::task::JoinHandle<()>,
}

impl Port {
    async fn open(tls: PortTls, limits: Limits, shortcut: Option<Shortcut>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (stats, stop) = (Arc::new(Stats::default()), CancellationToken::new());
        let answer = |_| async { http::Response::new(Full::<bytes::Bytes>::from("http")) };
        let (counted, service) = (Arc::clone(&stats), canary_net::service(answer));
        let serving = serve(listener, tls, limits, counted, stop.clone(), shortcut, service);
        Self { address, stats, stop, serving: tokio::spawn(serving) }
    }

    fn idle(&self) -> u64 {
        self.stats.idle.load(Ordering::Relaxed)
    }

    /// Stops the port, and returns its counters.
    async fn close(self) -> Arc<Stats> {
        self.stop.cancel();
        self.serving.await.unwrap();
        self.stats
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
    let port = Port::open(PortTls::Plain, limits(), None).await;
    // The requests take five times as long as a connection may be idle. A pause of this process
    // must be long to look like an idle connection.
    let begun = tokio::time::Instant::now();
    let ended = tokio::time::timeout(Duration::from_secs(10), ask(port.address, 26)).await;
    assert!(ended.is_ok(), "an idle connection is kept");
    assert!(begun.elapsed() >= IDLE * 5, "a connection that is used was closed: {ended:?}");
    assert_eq!(port.idle(), 1);
    port.close().await;
}

#[tokio::test]
async fn an_answer_that_is_not_read_ends_its_connection() {
    let limits =
        Limits { write_timeout: IDLE, header_time: IDLE * 5, idle_time: IDLE * 5, ..limits() };
    let port = Port::open(PortTls::Plain, limits, None).await;
    for window in [0, 1] {
        let stream = TcpStream::connect(port.address).await.unwrap();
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
    assert_eq!((port.stats.unread.load(Ordering::Relaxed), port.idle()), (1, 1));
    port.close().await;
}

/// Sends a request, and reads until the server closes the connection.
async fn answer_to(address: std::net::SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    let reading = stream.read_to_string(&mut answer);
    tokio::time::timeout(Duration::from_secs(20), reading).await.unwrap().unwrap();
    answer
}

#[tokio::test]
async fn known_requests_are_answered_without_http() {
    let is_dated = Arc::new(AtomicBool::new(cfg!(not(target_os = "linux"))));
    let dated = Arc::clone(&is_dated);
    let shortcut = move |read: &[u8], arrival: Arrival, _: BorrowedFd<'_>, _: bool| {
        dated.fetch_or(!arrival.elapsed().is_zero(), Ordering::Relaxed);
        (read == b"known").then(|| b"answer".to_vec())
    };
    let port = Port::open(PortTls::Plain, limits(), Some(Arc::new(shortcut))).await;
    let address = port.address;
    assert_eq!(answer_to(address, "known").await, "answer");
    // The kernel may need a moment before it adds timestamps.
    for _ in 0..1000 {
        answer_to(address, "known").await;
    }
    assert!(is_dated.load(Ordering::Relaxed), "it is not known when requests arrived");
    assert_eq!(port.idle(), 0, "it ended by itself");
    let answer = answer_to(address, "GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n").await;
    assert!(answer.starts_with("HTTP/1.1 200 OK") && answer.ends_with("http"), "{answer}");
    assert_eq!(answer_to(address, "known\r\n\r\n").await.find("answer"), None);
    let before = port.idle();
    assert_eq!(answer_to(address, "").await, "");
    assert_eq!(port.idle() - before, 1, "a silent client has the time limit of a header");
    port.close().await;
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
        ..Materials::default()
    };
    materials.load().unwrap()
}

#[tokio::test]
async fn plain_http_to_an_api_port_with_tls_gets_a_hint() {
    let set = Live::new(own_certificate());
    let request = "GET / HTTP/1.1\r\nhost: a\r\n\r\n";
    for (port_tls, is_answered) in [(PortTls::Api(set.clone()), true), (PortTls::Mesh(set), false)]
    {
        let port = Port::open(port_tls, limits(), None).await;
        let mut stream = TcpStream::connect(port.address).await.unwrap();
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
        assert_eq!(port.close().await.handshakes_failed.load(Ordering::Relaxed), 1);
    }
}

#[tokio::test]
async fn a_client_that_leaves_during_its_handshake_is_no_refusal() {
    let port = Port::open(PortTls::Mesh(Live::new(own_certificate())), limits(), None).await;
    for begun in [&[][..], &[22, 3, 1, 0, 200, 1]] {
        let mut stream = TcpStream::connect(port.address).await.unwrap();
        stream.write_all(begun).await.unwrap();
        stream.shutdown().await.unwrap();
        // The port closes the connection when it has judged it.
        let _ = stream.read_to_end(&mut Vec::new()).await;
    }
    assert_eq!(port.close().await.handshakes_failed.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn removing_a_token_ends_its_connections_and_no_others() {
    let set = |tokens: &[&str]| {
        let tokens: Vec<_> =
            tokens.iter().map(|text| Token::new(&text.repeat(8)).unwrap()).collect();
        Set::shared(&tokens, PlainText::Refuse).unwrap()
    };
    let live = Live::new(set(&["old-", "new-"]));
    let long = Duration::from_secs(60);
    let limits = Limits { header_time: long, idle_time: long, ..limits() };
    let port = Port::open(PortTls::Mesh(live.clone()), limits, None).await;
    let connect = async |tokens| {
        let stream = TcpStream::connect(port.address).await.unwrap();
        let connector = tokio_rustls::TlsConnector::from(set(tokens).client.unwrap());
        let stream = connector.connect("owl".try_into().unwrap(), stream).await.unwrap();
        let (caller, connection) = h2::client::handshake(stream).await.unwrap();
        (caller, tokio::spawn(connection))
    };
    let is_answered = async |caller: &mut h2::client::SendRequest<bytes::Bytes>| {
        let request = http::Request::get("https://owl/").body(()).unwrap();
        caller.send_request(request, true).unwrap().0.await.is_ok()
    };
    let (mut old, mut new) = (connect(&["old-"]).await, connect(&["new-", "old-"]).await);
    assert!(is_answered(&mut old.0).await && is_answered(&mut new.0).await);
    live.swap(set(&["new-"]));
    assert!(tokio::time::timeout(Duration::from_secs(10), old.1).await.is_ok(), "it is still open");
    assert!(is_answered(&mut new.0).await);
}
