//! Tests of the settings of checks, and of their measurements.
#![allow(clippy::unwrap_used)]
use std::net::{Ipv4Addr, SocketAddr};

use canary_core::Failure;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::closed::is_closed;
use super::host::ResolverConfig;
use super::problem::allowed;
use super::setting::ChecksError;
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
        ("https://Shop.example:443/a/../ü#/login", "https://Shop.example:443/a/../ü"),
        ("https://bücher.example/#contains=a b", "https://xn--bcher-kva.example/"),
        ("dns:a#answer=b&type=mx&server=10.0.0.2:53", "dns:a#server=10.0.0.2&type=MX"),
        ("dns:a#answer=fd00::1", "dns:a#type=AAAA"),
        ("https://a/#method", "https://a/"),
        ("https://a/#name=b&/login", "https://a/#name=b"),
        ("tls:a:25#starttls=smtp", "tls:a:25"),
        ("grpc:a:1#tls=off&service=b&name=c", "grpc:a:1#service=b&name=c"),
        ("ntp:A:123#offset=1s", "ntp:a"),
    ] {
        assert_eq!(text.parse::<CheckSetting>().unwrap().to_string(), shown, "{text}");
    }
    assert!("Host".parse::<CheckSetting>().unwrap().is_host());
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
        ("https://a/#stauts=401", "unknown option stauts; did you mean status?"),
        ("https://a/#contains=Tom & Jerry", "write & in a value as %26"),
        ("https://a/#contains=", "needs a value"),
        ("https://a/#status:401", "use status=VALUE"),
        ("dns:a#answer=10.0.0.1&answer=fd00::1", "one for IPv4 and one for IPv6"),
        ("dns:10.0.0.9#type=PTR", "dns:9.0.0.10.in-addr.arpa"),
        ("https://a/#matches=(", "invalid regular expression"),
        ("https://a/#method=HEAD&contains=b", "remove method=HEAD"),
        ("tls:a:1#starttls=ftp", "smtp, imap, ldap or postgres"),
        ("dns:a#answer=b", "add its type"),
        ("dns:a#server=169.254.169.254", "link-local or metadata"),
        (&format!("https://a/{}", "b".repeat(2000)), "at most 2000 characters"),
    ] {
        let error = text.parse::<CheckSetting>().unwrap_err().to_string();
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
    let checker = Checker::new(vec!["host".parse().unwrap()], Live::default());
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

#[test]
fn long_urls_have_short_texts_that_differ() {
    let [one, other] = ["a", "b"].map(|end| {
        let url = format!("https://shop.example/{}{end}#name=shop", "x".repeat(1970));
        url.parse::<CheckSetting>().unwrap().check().clone()
    });
    assert_ne!(one, other);
    assert_eq!((one.host(), one.name()), ("shop.example", Some("shop")));
}

#[tokio::test]
async fn a_server_that_asks_for_a_pause_gets_one() {
    for (header, is_paused) in
        [("Retry-After: 600\r\n", true), ("Retry-After: 0\r\n", false), ("", false)]
    {
        let page = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let check = format!("http://{}/", page.local_addr().unwrap());
        tokio::spawn(async move {
            for status in [429, 200] {
                let (mut stream, _) = page.accept().await.unwrap();
                assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
                stream
                    .write_all(format!("HTTP/1.1 {status} A\r\n{header}\r\n").as_bytes())
                    .await
                    .unwrap();
            }
        });
        let checker = Checker::new(vec![check.parse().unwrap()], Live::default());
        checker.replan(HostConfig::default(), Platform::default());
        let check = check.parse().unwrap();
        assert_eq!(checker.measure(&check).await, None);
        assert_eq!(checker.measure(&check).await.is_none(), is_paused, "{header}");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_broken_address_behind_working_ones_is_found_and_followed_until_it_works() {
    let found = [1, 2, 3].map(|number| IpAddr::from([127, 0, 0, number]));
    let second = std::net::TcpListener::bind((found[1], 0)).unwrap();
    let port = second.local_addr().unwrap().port();
    let setting: CheckSetting = format!("tcp:localhost:{port}").parse().unwrap();
    let checker = Checker::new(vec![setting.clone()], Live::default());
    checker.replan(HostConfig::default(), Platform::default());
    let plan = checker.current_plan();
    let given_up = async || {
        let mut attempt = checker.measurer.attempt(setting.check(), &plan);
        attempt.details.measurement.found = found.into();
        attempt.details.measurement.address = Some(found[0]);
        checker.test_spare(&plan.services[setting.check()], &mut attempt).await;
        attempt.details.measurement.given_up
    };
    for _ in 0..6 {
        assert!(given_up().await.is_empty());
    }
    assert_eq!([given_up().await, given_up().await], [[found[2]], [found[2]]]);
    let _third = std::net::TcpListener::bind((found[2], port)).unwrap();
    assert!(given_up().await.is_empty());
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
    let warning = |text: &str| text.parse::<CheckSetting>().unwrap().review().unwrap().pop();
    assert!(warning("tcp:a:1#judge=up&rtt=5ms").unwrap().contains("rtt has no effect"));
    assert_eq!(warning("tcp:a:1#judge=up&every=1m").or(warning("tcp:a:1#loss=1%")), None);
}
