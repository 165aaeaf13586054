//! The responses of the port, and the limits for the memory that clients can make it use.

#![allow(clippy::unwrap_used)]

use canary_core::{Config, Core, Exchange, Instance, Labels, Now, Response as MeshResponse};
use canary_net::{Token, Tokens};
use canary_rpc::client;
use http::HeaderValue;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};

use super::super::pb;
use tokio::net::TcpListener;

use super::*;
use crate::Bot;
use crate::channels::Identity;
use crate::transport::IncomingRequest;

fn grpc_request(path: &str) -> http::Request<()> {
    let request = http::Request::post(format!("http://bot{path}"));
    request.header("content-type", "application/grpc").body(()).unwrap()
}

/// The response to a call without a token: headers together with trailers, and the body.
async fn asked(address: std::net::SocketAddr, path: &str, message: Bytes) -> (HeaderMap, Bytes) {
    let stream = TcpStream::connect(address).await.unwrap();
    let (mut sender, connection) = h2::client::handshake(stream).await.unwrap();
    let driving = tokio::spawn(connection);
    let (answer, mut body) = sender.send_request(grpc_request(path), false).unwrap();
    body.send_data(message, true).unwrap();
    let mut answer = answer.await.unwrap();
    let mut headers = answer.headers().clone();
    let mut message = Vec::new();
    while let Some(part) = answer.body_mut().data().await {
        message.extend(part.unwrap());
    }
    headers.extend(answer.body_mut().trailers().await.unwrap().unwrap_or_default());
    driving.abort();
    (headers, message.into())
}

fn guarded() -> Guard {
    let guard = Guard::default();
    guard.tokens.swap(Tokens::new([Token::new("of-the-mesh").unwrap()]));
    guard
}

#[tokio::test]
async fn a_health_check_needs_no_token_and_shows_which_protocols_are_spoken() {
    let bot = |guard| Bot::builder("owl".parse().unwrap()).guard(guard).start();
    let (open, closed) = (bot(Guard::default()).await.unwrap(), bot(guarded()).await.unwrap());
    const SERVING: u8 = 1;
    const NOT_SERVING: u8 = 2;
    for (bot, service, expected) in [
        (&open, "", SERVING),
        (&open, "mesh.v1.MeshService", SERVING),
        (&closed, "", SERVING),
        (&closed, "mesh.v2.MeshService", SERVING),
        // Old bots do not support tokens.
        (&closed, "mesh.v1.MeshService", NOT_SERVING),
    ] {
        let message =
            canary_rpc::messages::health::HealthCheckRequest { service: service.to_owned() };
        let path = "/grpc.health.v1.Health/Check";
        let (headers, answer) = asked(bot.address(), path, client::framed(&message)).await;
        assert_eq!(headers["grpc-status"], "0", "{service}");
        assert_eq!(client::message_of(&answer), Ok(&[8, expected][..]), "{service}");
    }
    let probe = Bytes::from_static(&client::EMPTY_MESSAGE);
    let (headers, _) = asked(closed.address(), "/mesh.v2.MeshService/Probe", probe).await;
    assert_eq!(headers["grpc-status"], "16", "everything else needs one");
}

#[tokio::test]
async fn a_message_that_is_too_long_is_refused_as_the_protocol_says_it() {
    let bot = Bot::builder("owl".parse().unwrap()).start().await.unwrap();
    let long = Bytes::from(vec![0; 2 * SHORT_REQUEST_BYTES_MAX]);
    let (headers, _) = asked(bot.address(), "/mesh.v2.MeshService/Probe", long).await;
    assert_eq!(headers["grpc-status"], "8");
}

/// A service, and the requests that it passes to its driver. The driver published its last snapshot
/// at the time `shown`, and has room for `capacity` requests.
fn mesh_service(
    shown: Now,
    capacity: usize,
) -> (Arc<MeshService>, mpsc::Receiver<IncomingRequest>) {
    let (name, target) = ("owl".parse().unwrap(), "owl:1".parse().unwrap());
    let core = Core::new(Config::default(), name, target, Labels::default(), 1, shown);
    let me = watch::channel(Identity::of(&core)).1;
    let snapshot = watch::channel(Arc::new(core.snapshot(shown))).1;
    let (driver, arrivals) = mpsc::channel(capacity);
    let (traffic, proxies, clients) = Default::default();
    (MeshService::new(me, snapshot, driver, traffic, proxies, clients), arrivals)
}

/// A service whose driver answers each exchange with 320 kB.
fn talkative(shown: Now) -> Arc<MeshService> {
    let (service, mut arrivals) = mesh_service(shown, 64);
    tokio::spawn(async move {
        while let Some(arrived) = arrivals.recv().await {
            let wants_records = (1..=40_000).map(|number| Instance(u64::MAX - number)).collect();
            let long = Exchange { wants_records, ..Exchange::default() };
            let _ = arrived.reply.send(Ok(MeshResponse::Exchange(Box::new(long))));
        }
    });
    service
}

#[tokio::test]
async fn a_request_that_is_refused_under_load_does_not_count_as_malformed() {
    // The driver accepts one request and never answers.
    let (service, _arrivals) = mesh_service(crate::clock::now(), 1);
    let ask = || {
        let message = Bytes::from_static(&[0, 0, 0, 0, 9, 9, 1, 0, 0, 0, 0, 0, 0, 0]);
        let request = grpc_request("/mesh.v2.MeshService/IndirectProbe");
        services(Arc::clone(&service), None)
            .call(request.map(|()| http_body_util::Full::new(message)))
    };
    let waiting = tokio::spawn(ask());
    tokio::task::yield_now().await;
    let answer = ask().await.unwrap();
    service.counters.count_if_refusal(&answer);
    assert_eq!(answer.headers()["grpc-status"], "8");
    assert_eq!(service.refused(), crate::transport::Refused { busy: 1, ..Default::default() });
    waiting.abort();
}

#[tokio::test]
async fn a_bot_whose_driver_is_stuck_is_not_healthy() {
    let now = crate::clock::now();
    for (ago, expected) in [(1, 1), (60, 2)] {
        let time = now.time.back(Duration::from_secs(ago));
        let service = talkative(Now { time, ..now });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, stop) = (listener.local_addr().unwrap(), CancellationToken::new());
        let (guard, stats) = (Guard::default(), Arc::default());
        tokio::spawn(serve(listener, service, None, None, guard, stats, stop.clone()));
        let request = Bytes::from_static(&client::EMPTY_MESSAGE);
        let (_, answer) = asked(address, "/grpc.health.v1.Health/Check", request).await;
        assert_eq!(client::message_of(&answer), Ok(&[8, expected][..]), "{ago} s");
        stop.cancel();
    }
}

#[tokio::test]
async fn answers_that_wait_to_be_read_take_bounded_memory() {
    const ASKED: u64 = 12;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, service, stop) =
        (listener.local_addr().unwrap(), talkative(crate::clock::now()), CancellationToken::new());
    let (guard, stats) = (Guard::default(), Arc::default());
    tokio::spawn(serve(listener, Arc::clone(&service), None, None, guard, stats, stop.clone()));
    let stream = TcpStream::connect(address).await.unwrap();
    // This client accepts the headers of responses, but none of their data.
    let mut builder = h2::client::Builder::new();
    let (sender, connection) = builder.initial_window_size(0).handshake(stream).await.unwrap();
    tokio::spawn(connection);
    let message = client::framed(&pb::ExchangeRequest { gossip: pb::Gossip::default().into() });
    let (mut held, mut refused) = (Vec::new(), 0);
    for _ in 0..ASKED {
        let request = grpc_request("/mesh.v2.MeshService/Exchange");
        let mut sender = sender.clone().ready().await.unwrap();
        let (answer, mut body) = sender.send_request(request, false).unwrap();
        body.send_data(message.clone(), true).unwrap();
        let answer = answer.await.unwrap();
        let status = answer.headers().get("grpc-status").map(HeaderValue::as_bytes);
        refused += u64::from(status == Some(b"8"));
        held.push(answer);
    }
    // One address may use 2 MiB, which is enough for six responses.
    assert_eq!(refused, ASKED - 6);
    assert_eq!(service.refused().overdrawn, refused);
    drop(held);
    stop.cancel();
}
