//! Tests of the settings of checks, and of their measurements.
#![allow(clippy::unwrap_used)]
use std::net::{Ipv4Addr, SocketAddr};

use canary_core::Failure;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::closed::is_closed;
use super::host::ResolverConfig;
use super::measure::is_mysql;
use super::problem::allowed;
use super::service::Service;
use super::setting::{Check, ChecksError};
use super::*;
use crate::netlink;

#[test]
fn a_check_is_read_and_its_text_has_no_secrets() {
    for (text, shown) in [
        ("dns:DB.example", "dns:db.example"),
        ("tcp:db.example:5432", "tcp:db.example:5432"),
        ("TCP:[fd00::1]:5432", "tcp:[fd00::1]:5432"),
        ("closed:10.0.0.9:23", "closed:10.0.0.9:23"),
        ("https://pay.example/health?key=secret", "https://pay.example/health"),
        ("http://127.0.0.1:8000", "http://127.0.0.1:8000/"),
    ] {
        let check: Check = text.parse().unwrap();
        assert_eq!(Service::Given(check).text(), shown, "{text}");
    }
    assert_eq!("Host".parse(), Ok(Check::Host));
    for (text, why) in [
        ("db.example", "use host, dns:NAME"),
        ("udp:db:53", "use host, dns:NAME"),
        ("dns:db:53", "use dns:NAME"),
        ("dns:", "use dns:NAME"),
        ("tcp:db", "port"),
        ("https://user:secret@a", "must not contain a user"),
        ("http://169.254.169.254/latest", "link-local or metadata"),
        ("tcp:[::ffff:169.254.169.254]:80", "link-local or metadata"),
        ("tcp:0.0.0.0:80", "not a host address"),
    ] {
        let error = text.parse::<Check>().unwrap_err().to_string();
        assert!(error.contains(why), "{text}: {error}");
    }
}

#[test]
fn a_setting_may_be_a_ping_and_have_a_name() {
    for (text, shown, title, host) in [
        ("PING:Printer.example", "ping:printer.example", "ping:printer.example", "printer.example"),
        ("ping:[FD00:0::1]#name=a#size=1452", "ping:fd00::1#size=1452&name=a", "a", "fd00::1"),
        ("tcp:[fd00::1]:22#name=Büro", "tcp:[fd00::1]:22#name=Büro", "Büro", "fd00::1"),
        ("tcp:a:1#name=b&rtt=5ms&loss=2%", "tcp:a:1#loss=2%&rtt=5ms&name=b", "b", "a"),
        ("closed:a:1#name=b&every=1m30s", "closed:a:1#every=90s&name=b", "b", "a"),
        ("https://a/#judge=up&name=b", "https://a/#judge=up&name=b", "b", "a"),
        ("https://a/b?key=1#name=pay&status=401", "https://a/b#name=pay", "pay", "a"),
    ] {
        let check = text.parse::<CheckSetting>().unwrap().to_string();
        let check: ServiceCheck = check.parse().unwrap();
        assert_eq!((check.as_str(), check.title(), check.host()), (shown, title, host));
    }
    for (text, why) in [
        ("ping:", "use ping:HOST"),
        ("ping:10.0.0.9:80", "and no port"),
        ("ping:224.0.0.1", "not a host address"),
        ("ping:a#size=70000", "#size=1472"),
        ("ping:a#name=a,b", "#name=printer-2"),
        ("tcp:a:1#size=1", "unknown option"),
        ("tcp:a:1#rtt=fast", "rtt=20ms"),
        ("ping:a#loss=100%", "loss=1%"),
        ("https://a/#judge=no", "judge=up"),
        ("closed:a:1#rtt=5ms", "unknown option"),
        ("tcp:a:1#every=1s", "2s to 5m"),
        ("https://a/#every=30", "every=30s"),
        ("host#name=a", "unknown option"),
    ] {
        let error = text.parse::<CheckSetting>().unwrap_err().to_string();
        assert!(error.contains(why), "{text}: {error}");
    }
}

#[tokio::test]
async fn only_planned_checks_are_measured() {
    let checker = Checker::new(vec!["tcp:localhost:1".parse().unwrap()], Live::default());
    let planned = checker.replan(HostConfig::default(), Platform::default());
    assert_eq!(planned.len(), 1);
    assert!(!planned[0].is_implied);
    let foreign = "tcp:127.0.0.1:1".parse().unwrap();
    assert_eq!(checker.measure(&foreign).await, None);
}

#[tokio::test]
async fn a_name_that_leads_to_no_host_fails_and_shows_nothing_about_a_closed_port() {
    for address in ["0.0.0.0:80", "[::]:80"] {
        let found = [address.parse().unwrap()];
        let refused = allowed(&found, "pay.example");
        assert!(matches!(refused, Err(MeasureError::Explained(Failure::Dns, _))), "{address}");
        let closed = is_closed(&found, "pay.example").await;
        assert!(matches!(closed, Err(MeasureError::Misconfigured(_))), "{address}");
    }
}

#[test]
fn checks_that_would_be_dropped_are_refused() {
    let verify = |texts: &[String]| {
        CheckSetting::verify_all(
            &texts.iter().map(|text| text.parse().unwrap()).collect::<Vec<_>>(),
        )
    };
    let ports = |count: usize| (1..=count).map(|port| format!("tcp:db:{port}"));
    let host = || std::iter::once("host".to_owned());
    assert_eq!(verify(&ports(256).chain(ports(1)).collect::<Vec<_>>()), Ok(()));
    assert_eq!(verify(&ports(251).chain(host()).collect::<Vec<_>>()), Ok(()));
    let many = Err(ChecksError::Many { count: 257 });
    assert_eq!(verify(&ports(257).collect::<Vec<_>>()), many);
    assert_eq!(verify(&ports(252).chain(host()).collect::<Vec<_>>()), many);
    let url = |query| format!("https://pay.example/health?{query}");
    let alike = Err(ChecksError::Alike("https://pay.example/health".to_owned()));
    assert_eq!(verify(&[url("a"), url("b")]), alike);
    assert_eq!(verify(&[url("a"), url("a")]), Ok(()));
}

#[tokio::test]
async fn a_host_that_loses_its_gateway_and_name_servers_reports_them_as_failed() {
    let checker = Checker::new(vec![Check::Host.into()], Live::default());
    let plan = |gateway: Option<Ipv4Addr>, server: Option<&str>| {
        let resolver = ResolverConfig::parse(&format!("nameserver {}", server.unwrap_or_default()));
        let route = |gateway: Ipv4Addr| {
            let next_hops = vec![(gateway.into(), 2)];
            netlink::Route { is_v6: false, metric: 0, delivers: true, next_hops }
        };
        let routes = gateway.map(route).into_iter().collect();
        let host = HostConfig { resolver, routes, api_server: None };
        let planned = checker.replan(host, Platform::default()).into_iter();
        planned.map(|planned| planned.check.to_string()).collect::<Vec<_>>()
    };
    let both = ["name-server:10.0.0.2", "gateway:10.0.0.1"];
    assert_eq!(plan(Some(Ipv4Addr::new(10, 0, 0, 1)), Some("10.0.0.2")), both);
    // Without a name server, the system asks this host.
    assert_eq!(plan(None, None), ["name-server:127.0.0.1", both[1], both[0]]);
    for check in both {
        let report = checker.measure(&check.parse().unwrap()).await.unwrap();
        assert_eq!(report.outcome, Err(Failure::Unreachable), "{check}");
    }
    // Another one replaces them. The host itself answers at a link-local gateway.
    let link_local = Some(Ipv4Addr::new(169, 254, 1, 1));
    assert_eq!(plan(link_local, Some("10.0.0.3")), ["name-server:10.0.0.3"]);
}

#[tokio::test]
async fn the_status_of_a_page_shows_whether_it_works() {
    for (status, expected) in
        [(204, Some(true)), (302, Some(true)), (503, Some(false)), (429, None)]
    {
        let page = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let text = format!("http://{}/", page.local_addr().unwrap());
        tokio::spawn(async move {
            let (mut stream, _) = page.accept().await.unwrap();
            let head = format!("HTTP/1.1 {status} Test\r\nContent-Length: 0\r\n\r\n");
            assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
            stream.write_all(head.as_bytes()).await.unwrap();
        });
        let checker = Checker::new(vec![text.parse().unwrap()], Live::default());
        checker.replan(HostConfig::default(), Platform::default());
        let report = checker.measure(&text.parse().unwrap()).await;
        assert_eq!(report.map(|report| report.outcome.is_ok()), expected, "{status}");
    }
}

#[tokio::test]
async fn a_check_of_mysql_is_warned_of_by_its_port_or_by_its_greeting() {
    let warnings = |text: &str| text.parse::<Check>().unwrap().review().unwrap().concat();
    assert!(warnings("tcp:db:3306").contains("max_connect_errors"));
    assert_eq!(warnings("tcp:db:5432"), "");
    for (greeting, expected) in
        [(&b"\x09\0\0\0\x0a10.11.0\0"[..], true), (b"SSH-2.0-x\r\n", false), (b"", false)]
    {
        let server = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(server.local_addr().unwrap()).await.unwrap();
        server.accept().await.unwrap().0.write_all(greeting).await.unwrap();
        assert_eq!(is_mysql(client).await, expected);
    }
}

#[tokio::test]
async fn connections_to_services_are_measured() {
    let open = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    // This socket has a port and does not listen.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let outcome = async |kind: &str, address: SocketAddr| {
        let text = format!("{kind}:{address}");
        let checker = Checker::new(vec![text.parse().unwrap()], Live::default());
        checker.replan(HostConfig::default(), Platform::default());
        checker.measure(&text.parse().unwrap()).await.unwrap().outcome
    };
    let (open, closed) = (open.local_addr().unwrap(), closed.local_addr().unwrap());
    assert!(outcome("tcp", open).await.unwrap().is_some());
    assert_eq!(outcome("closed", open).await, Err(Failure::PortOpen));
    assert_eq!(outcome("tcp", closed).await, Err(Failure::Refused));
    assert_eq!(outcome("closed", closed).await, Ok(None));
}

#[test]
fn a_limit_without_an_effect_gets_a_warning() {
    let warning = |text: &str| text.parse::<CheckSetting>().unwrap().ignored_limit();
    assert!(warning("tcp:a:1#judge=up&rtt=5ms").unwrap().contains("rtt has no effect"));
    assert_eq!(warning("tcp:a:1#judge=up&every=1m").or(warning("tcp:a:1#loss=1%")), None);
}
