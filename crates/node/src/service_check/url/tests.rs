//! Tests of checks of URLs, with servers and proxies on loopback.
#![allow(clippy::unwrap_used)]

use std::cell::RefCell;
use std::net::{IpAddr, SocketAddr};
use std::time::SystemTime;

use canary_core::check_path::Phase;
use canary_net::Stream;
use canary_net::tls::{Material, Materials, Mode, Set};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::*;
use crate::service_check::measure::Measurer;
use crate::service_check::plan::Plan;
use crate::service_check::probe::Details;

const DAY: Duration = Duration::from_secs(24 * 3600);
const OK: &str = "HTTP/1.1 200 OK\r\n\r\n";

type Certificate = CertifiedIssuer<'static, KeyPair>;

async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

async fn answer(stream: &mut dyn Stream, answer: &str) -> String {
    let mut request = vec![0; 4096];
    let len = stream.read(&mut request).await.unwrap_or(0);
    let _ = stream.write_all(answer.as_bytes()).await;
    String::from_utf8_lossy(&request[..len]).into_owned()
}

/// A server that answers one request, and returns it.
async fn serve(text: &str) -> (SocketAddr, JoinHandle<String>) {
    let ((listener, address), text) = (listen().await, text.to_owned());
    (
        address,
        tokio::spawn(async move { answer(&mut listener.accept().await.unwrap().0, &text).await }),
    )
}

thread_local! {
    static PROXY: RefCell<Option<String>> = const { RefCell::new(None) };
}

fn page(text: &str) -> Result<Page, String> {
    let (url, options) = canary_net::definition::split(text);
    Page::parse(url, &Options::new(&options, KIND.options, true)?, |_| {
        let any: Origin = "http://a.example".parse().unwrap();
        Proxy::chosen(&any, |name| PROXY.with_borrow(Clone::clone).filter(|_| name == "http_proxy"))
    })
}

async fn request(url: &str, trust: &Arc<Set>) -> (Outcome, Details) {
    let measurer = Measurer::new(canary_net::Live::default());
    let (check, plan) = ("http://a/".parse().unwrap(), Plan::default());
    let mut attempt = measurer.attempt(&check, &plan);
    attempt.trust = Arc::clone(trust);
    (page(url).unwrap().request(&mut attempt).await, attempt.details)
}

async fn measure(url: &str, proxy: Option<String>, trust: &Arc<Set>) -> Outcome {
    PROXY.set(proxy);
    request(url, trust).await.0
}

#[tokio::test]
async fn every_answer_that_curl_reads_is_read() {
    let many = format!("HTTP/1.1 200 OK\r\n{}\r\n", "A: b\r\n".repeat(500));
    for (text, options, expected) in [
        ("HTTP/1.1 200 OK\r\nA: b;\r\n c\r\n\r\n", "", Some(true)),
        ("HTTP/1.1 200 OK\r\nSet-Cookie: \x01\r\nno colon\r\n\r\n", "", Some(true)),
        ("HTTP/1.0 204\n\n", "", Some(true)),
        (&many, "", Some(true)),
        ("HTTP/1.1 103 Hints\r\nA: b\r\n\r\nHTTP/1.1 503 No\r\n\r\n", "", Some(false)),
        ("HTTP/1.1 401 No\r\n\r\n", "#status=401", Some(true)),
        ("HTTP/1.1 429 No\r\n\r\n", "#status=200-299&status=429", Some(true)),
        (OK, "#status=401", Some(false)),
        ("HTTP/1.1 200 OK\r\nA: b", "", None),
        ("SSH-2.0-x\r\n", "", None),
    ] {
        let (address, _) = serve(text).await;
        let report = measure(&format!("http://{address}/{options}"), None, &Arc::default()).await;
        assert_eq!(report.ok().map(|report| report.outcome.is_ok()), expected, "{text:.40}");
    }
    let (_silent, address) = listen().await;
    let late = measure(&format!("http://{address}#timeout=50ms"), None, &Arc::default()).await;
    assert_eq!(late, Err(MeasureError::Failed(Failure::Timeout)));
}

#[tokio::test]
async fn a_request_has_the_default_headers_and_those_of_its_files() {
    let path =
        |name: &str| std::env::temp_dir().join(format!("canary-{}-{name}", std::process::id()));
    let (token, headers) = (path("token"), path("headers"));
    std::fs::write(&token, "# of the shop\nme:secret\r\n").unwrap();
    std::fs::write(&headers, "X-Key: a:b\nhost: shop.example\n").unwrap();
    let (address, request) = serve(OK).await;
    let url = format!(
        "http://{address}?probe=1#token-file={}&header-file={}",
        token.display(),
        headers.display()
    );
    measure(&url, None, &Arc::default()).await.unwrap();
    let request = request.await.unwrap();
    for line in [
        "GET /?probe=1 HTTP/1.1",
        "accept: */*",
        "authorization: Basic bWU6c2VjcmV0",
        "x-key: a:b",
        "host: shop.example",
    ] {
        assert!(request.lines().any(|sent| sent == line), "{line}: {request}");
    }
    assert_eq!(request.matches("host:").count(), 1);
    std::fs::write(&headers, "a secret without a name").unwrap();
    let error = page(&url).unwrap().review().unwrap_err();
    assert!(error.contains("NAME: VALUE") && !error.contains("secret"), "{error}");
    for path in [token, headers] {
        std::fs::remove_file(path).unwrap();
    }
    for option in [
        "status=ok",
        "status=300-200",
        "status=",
        "timeout=5",
        "timeout=1m",
        "timeout=0s",
        "token-file=/",
    ] {
        let reviewed = page(&format!("http://a/#{option}")).and_then(|page| page.review());
        assert!(reviewed.is_err(), "{option}");
    }
}

/// A certificate for 127.0.0.1 or an authority, valid between two days that are counted from today.
fn issue(name: &str, issuer: Option<&Certificate>, days: (i32, i32)) -> Certificate {
    let is_server = name.parse::<IpAddr>().is_ok();
    let mut params = CertificateParams::new([name.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = if is_server { IsCa::NoCa } else { IsCa::Ca(BasicConstraints::Unconstrained) };
    let day = |day: i32| {
        let (now, distance) = (SystemTime::now(), DAY * day.unsigned_abs());
        if day < 0 { now - distance } else { now + distance }
    };
    (params.not_before, params.not_after) = (day(days.0).into(), day(days.1).into());
    let key = KeyPair::generate().unwrap();
    match issuer {
        Some(issuer) => CertifiedIssuer::signed_by(params, key, issuer).unwrap(),
        None => CertifiedIssuer::self_signed(params, key).unwrap(),
    }
}

fn trusting(root: &Certificate) -> Arc<Set> {
    let ca = vec![Material::Inline { name: "root".to_owned(), pem: root.pem().into_bytes() }];
    Materials { mode: Mode::Edge, ca, ..Materials::default() }.load().unwrap().into()
}

async fn serve_tls(chain: &[&Certificate]) -> SocketAddr {
    let key = rustls::pki_types::PrivatePkcs8KeyDer::from(chain[0].key().serialize_der());
    let chain = chain.iter().map(|certificate| certificate.der().clone()).collect();
    let config =
        rustls::ServerConfig::builder().with_no_client_auth().with_single_cert(chain, key.into());
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config.unwrap()));
    let (listener, address) = listen().await;
    tokio::spawn(async move {
        if let Ok(mut stream) = acceptor.accept(listener.accept().await.unwrap().0).await {
            answer(&mut stream, OK).await;
        }
    });
    address
}

#[tokio::test]
async fn a_failure_of_tls_has_its_reason_and_only_a_bad_certificate_is_blamed() {
    let root = issue("root", None, (-900, 900));
    let middle = issue("middle", Some(&root), (-900, 900));
    let server = async |name, issuer, days| serve_tls(&[&issue(name, Some(issuer), days)]).await;
    for (address, kind, reason) in [
        (server("127.0.0.1", &root, (-9, -1)).await, Failure::Tls, "has expired"),
        (server("127.0.0.1", &root, (1, 9)).await, Failure::Tls, "not valid yet"),
        (server("127.0.0.2", &root, (-1, 9)).await, Failure::Tls, "a different name"),
        (server("127.0.0.1", &middle, (-1, 9)).await, Failure::Tls, "intermediate"),
        (serve("HTTP/1.1 400 No\r\n\r\n").await.0, Failure::Protocol, "does not use TLS"),
    ] {
        let result = measure(&format!("https://{address}/"), None, &trusting(&root)).await;
        let is_so = matches!(&result, Err(MeasureError::Tls { failure, reason: why, .. }) if *failure == kind && why.contains(reason));
        assert!(is_so, "{reason}: {result:?}");
    }
}

#[tokio::test]
async fn the_expiry_is_that_of_the_needed_chain() {
    let root = issue("root", None, (-900, 900));
    for (own, of_middle, of_spare, days_left) in [
        ((-1, 300), (-900, 800), (-900, 800), Some(300)),
        ((-1, 300), (-900, 3), (-900, 800), Some(3)),
        ((-1, 300), (-900, 800), (-900, 2), Some(300)),
        ((-1, 300), (-900, 800), (-900, -2), Some(300)),
        ((-80, 10), (-900, 800), (-900, 800), Some(10)),
        ((-1, 5), (-900, 800), (-900, 800), Some(5)),
        ((-1, 5), (-900, 3), (-900, 800), Some(3)),
        ((-5, 1), (-900, 800), (-900, 800), Some(1)),
    ] {
        let middle = issue("middle", Some(&root), of_middle);
        let chain = [
            &issue("127.0.0.1", Some(&middle), own),
            &middle,
            &issue("spare", Some(&root), of_spare),
        ];
        let url = format!("https://{}/", serve_tls(&chain).await);
        let expires = request(&url, &trusting(&root)).await.1.certificate.map(|first| first.at);
        let left = expires
            .map(|at| (at.since(canary_net::clock::wall()) + DAY / 2).as_secs() / DAY.as_secs());
        assert_eq!(left, days_left, "{own:?} {of_middle:?} {of_spare:?}");
    }
}

#[tokio::test]
async fn a_url_is_requested_through_the_proxy_and_never_around_it() {
    let root = issue("root", None, (-900, 900));
    let (server, trust) =
        (serve_tls(&[&issue("127.0.0.1", Some(&root), (-1, 90))]).await, trusting(&root));
    let (listener, proxy) = listen().await;
    let tunnel = tokio::spawn(async move {
        let (mut near, _) = listener.accept().await.unwrap();
        let request = answer(&mut near, OK).await;
        let _ = tokio::io::copy_bidirectional(
            &mut near,
            &mut TcpStream::connect(server).await.unwrap(),
        )
        .await;
        request
    });
    let login = Some(format!("http://me:se%63ret@{proxy}"));
    assert!(measure(&format!("https://{server}/"), login, &trust).await.unwrap().outcome.is_ok());
    let expected = format!(
        "CONNECT {server} HTTP/1.1\r\nHost: {server}\r\nProxy-Authorization: Basic bWU6c2VjcmV0\r\n\r\n"
    );
    assert_eq!(tunnel.await.unwrap(), expected);

    let ((server, _), (proxy, request)) = (serve(OK).await, serve("HTTP/1.1 403 No\r\n\r\n").await);
    let report = measure(&format!("http://{server}/a"), Some(proxy.to_string()), &trust).await;
    assert_eq!(report.unwrap().status, Some(403));
    assert!(request.await.unwrap().starts_with(&format!("GET http://{server}/a HTTP/1.1\r\n")));
}

#[tokio::test]
async fn a_request_records_the_phases_that_it_completes_and_the_one_that_fails() {
    use Phase::{Answer, Connection, LookUp, Tls};
    let root = issue("root", None, (-900, 900));
    let secure = serve_tls(&[&issue("127.0.0.1", Some(&root), (-1, 90))]).await;
    let (plain, _) = serve(OK).await;
    let (_hanging, silent) = listen().await;
    for (url, completed, failed) in [
        (format!("https://{secure}"), &[Connection, Tls, Answer][..], None),
        (format!("http://localhost:{}", plain.port()), &[LookUp, Connection, Answer], None),
        (format!("http://{silent}#timeout=1s"), &[Connection], Some(Answer)),
        (format!("https://{silent}#timeout=1s"), &[Connection], Some(Tls)),
    ] {
        let (outcome, details) = request(&url, &trusting(&root)).await;
        let phases = details.measurement.phases;
        let timed = Vec::from_iter(Phase::ALL.into_iter().filter(|of| phases.time(*of).is_some()));
        assert_eq!(
            (&timed[..], phases.failed.filter(|_| outcome.is_err())),
            (completed, failed),
            "{url}"
        );
    }
}

#[tokio::test]
async fn a_body_must_arrive_unless_it_is_a_stream() {
    let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n";
    let page = "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n\r\n<html>";
    let sized = "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nab";
    for (text, stays_open, reason) in [
        (sized, false, Some("it responds, but the response breaks off")),
        (chunked, false, Some("it responds, but the response breaks off")),
        (sized, true, Some("it responds, but the response hangs halfway")),
        (page, true, Some("it responds, but the response hangs halfway")),
        (chunked, true, None),
        (OK, true, None),
    ] {
        let (listener, address) = listen().await;
        let serving = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            answer(&mut stream, text).await;
            stays_open.then_some(stream)
        });
        let outcome =
            measure(&format!("http://{address}/#timeout=1s"), None, &Arc::default()).await;
        assert_eq!(outcome.err(), reason.map(MeasureError::unexpected), "{text} {stays_open}");
        drop(serving);
    }
}

#[tokio::test]
async fn credentials_follow_no_redirect_to_another_origin() {
    let path = std::env::temp_dir().join(format!("canary-{}-redirected", std::process::id()));
    std::fs::write(&path, "X-Key: secret\n").unwrap();
    let (other, received) = serve(OK).await;
    let redirect =
        format!("HTTP/1.1 307 A\r\nSet-Cookie: a=secret\r\nLocation: //{other}/ü\r\n\r\n");
    let url = format!("http://{}/#header-file={}", serve(&redirect).await.0, path.display());
    assert_eq!(measure(&url, None, &Arc::default()).await.unwrap().status, Some(200));
    let received = received.await.unwrap();
    assert!(received.starts_with("GET /%C3%BC ") && !received.contains("secret"), "{received}");

    let url = format!("http://{}/#body-file={}", serve(&redirect).await.0, path.display());
    let refusal = MeasureError::unexpected("it redirects the request's body to another origin");
    assert_eq!(measure(&url, None, &Arc::default()).await, Err(refusal));
    std::fs::remove_file(path).unwrap();
}

#[tokio::test]
async fn the_test_of_a_spare_address_never_takes_that_for_the_proxy() {
    let (proxy, received) = serve(OK).await;
    PROXY.set(Some(proxy.to_string()));
    let measurer = Measurer::new(canary_net::Live::default());
    let (check, plan) = ("http://a/".parse().unwrap(), Plan::default());
    let mut spare = measurer.attempt(&check, &plan).fork(Some([127, 0, 0, 2].into()));
    assert!(page("http://localhost/").unwrap().request(&mut spare).await.is_ok());
    assert!(received.await.unwrap().starts_with("GET http://localhost/ "));
}
