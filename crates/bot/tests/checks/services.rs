//! Tests checks of services outside the mesh, with real servers in network namespaces. The default
//! route of each host ends in another namespace, so no packet leaves this machine.

#![cfg(target_os = "linux")]

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use crate::support::kernel;
use crate::support::lab::{Lab, NameServer, ResolverFile, inside, ip};
use crate::support::pki::{Authority, Directory, GOOD, Kind};
use crate::support::web::{secured, serve};
use crate::support::{
    Bot, Plan, beside_others, counted, eventually, free_port_at, get, get_json, own_address,
    patience, plans_with, secs, settle, wait,
};

const MINUTE: Duration = secs(60);

/// The state of each check, and for how many hosts the service works, as a bot reports it.
fn states(bot: &Bot) -> BTreeMap<String, String> {
    let answer = get_json(bot.api(), "/api/v2/checks").unwrap_or_default();
    let checks = answer["checks"].as_array().cloned().unwrap_or_default();
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    let state = |check: &serde_json::Value| format!("{} {}", text(&check["state"]), check["ok"]);
    checks.iter().map(|check| (text(&check["check"]), state(check))).collect()
}

/// The summaries of all open incidents.
fn incidents(bot: &Bot) -> Vec<String> {
    bot.incidents().iter().map(|open| open["summary"].as_str().unwrap().to_owned()).collect()
}

/// Waits until each bot has exactly these open incidents. A timeout counts as "failing".
fn only(bots: &[Bot], heads: &[String]) {
    let is_so = |bot: &Bot| {
        let open = incidents(bot);
        let open = Vec::from_iter(open.iter().map(|one| one.replace("timing out", "failing")));
        open.len() == heads.len()
            && heads.iter().all(|head| open.iter().any(|summary| summary.starts_with(head)))
    };
    let said = wait(patience(MINUTE * 3), || bots.iter().all(is_so));
    assert!(said.is_some(), "{heads:#?}: {:#?}\n{:#?}", incidents(&bots[0]), states(&bots[0]));
}

#[test]
fn services_outside_the_mesh_are_measured_and_the_place_of_a_fault_is_named() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(4) else { return };
    let (outside, gateway) = (SocketAddr::new(lab.address(254), 0), lab.address(4));
    let at = |port| SocketAddr::new(outside.ip(), port);
    let mut resolvers = Vec::new();
    for host in &lab.hosts[..3] {
        assert!(ip(&format!("-n {host} route add default via {gateway}")));
        resolvers.push(ResolverFile::write(&lab, host, "search lab.example\n"));
    }
    let name_server = NameServer::start(&lab, |name| match name {
        "web.lab.example" | "db.lab.example" => vec![254],
        _ => Vec::new(),
    });
    let (directory, authority) = (Directory::new(), Authority::new("checks"));
    let tls = secured(&authority.issue("web", &["web.lab.example"], GOOD));
    let (status, well) = (Arc::new(AtomicU16::new(200)), Arc::new(AtomicU16::new(204)));
    serve(at(8000), None, &status);
    serve(at(8443), Some(tls), &well);
    // The system's authorities are trusted as well.
    let public = Authority::new("public");
    let tls = secured(&public.issue("web", &["web.lab.example"], GOOD));
    serve(at(8444), Some(tls), &well);
    let system = directory.write("system.pem", &public.pem());
    let given = [
        "host".to_owned(),
        "dns:db.lab.example".to_owned(),
        format!("tcp:{}", at(8000)),
        format!("http://{}/health", at(8000)),
        "https://web.lab.example:8443/".to_owned(),
        "https://web.lab.example:8444/".to_owned(),
        format!("closed:{}", at(2323)),
    ];
    let ca = directory.write("ca.pem", &authority.pem());
    let start = |number: u8| {
        let mut plan = Plan::at(&format!("host-{number}"), lab.address(number));
        plan.seeds = vec![format!("{}:8081", lab.address(1))];
        plan.add(&["--check", &given.join(","), "--push-ca-cert-path", &ca]);
        let mut command = lab.command(number);
        // As in a container of Kubernetes.
        command.env("KUBERNETES_SERVICE_HOST", outside.ip().to_string());
        command.env("KUBERNETES_SERVICE_PORT", "8000");
        command.env("SSL_CERT_FILE", &system);
        plan.start_by(command)
    };
    let bots: Vec<_> = (1..=3).map(start).collect();
    settle(&bots);

    let implied = [
        format!("gateway:{gateway}"),
        format!("name-server:{}", outside.ip()),
        format!("api-server:{}", at(8000)),
    ];
    let expected: BTreeMap<_, _> =
        given[1..].iter().chain(&implied).map(|check| (check.clone(), "ok 3".to_owned())).collect();
    let all_work = || bots.iter().all(|bot| states(bot) == expected);
    eventually!(MINUTE, all_work, "{:#?}", states(&bots[0]));
    let (works, text) = bots[0].ask(&["status"]);
    assert!(works && text.contains("checks     9 ok\n"), "{text}");
    let (works, text) = bots[0].ask(&["checks"]);
    assert!(works && text.contains("name-server:") && text.contains("3 of 3"), "{text}");
    for arguments in [&["matrix"][..], &["top", "--once"]] {
        let (works, text) = bots[0].ask(arguments);
        let has_columns = text.contains("from \\ check") && text.contains("[9] ");
        assert!(works && has_columns && text.contains(&given[1]), "{text}");
    }
    let is_ok = format!("canary_check_ok{{check=\"{}\"}}", given[4]);
    assert!((counted(&bots[0], &is_ok) - 1.0).abs() < f64::EPSILON);
    only(&bots, &[]);

    // A service answers with an error, and a port is open that must be closed.
    status.store(503, Ordering::Relaxed);
    let open = TcpListener::bind(at(2323)).unwrap();
    only(
        &bots,
        &[
            format!("Requests to http://{}/health have been failing from all 3 nodes", at(8000)),
            format!("Connections to {} have been getting through from all 3 nodes", at(2323)),
        ],
    );
    status.store(200, Ordering::Relaxed);
    drop(open);
    only(&bots, &[]);

    // Only one host does not reach the name server.
    let rule = "OUTPUT -p udp --dport 53 -j DROP";
    let server = format!("Queries to the DNS server {}", outside.ip());
    lab.iptables(3, &format!("-A {rule}"));
    only(&bots, &[format!("{server} have been failing from host-3, but no other node")]);
    lab.iptables(3, &format!("-D {rule}"));
    only(&bots, &[]);
    // One host loses its default route.
    let route = format!("default via {gateway}");
    assert!(ip(&format!("-n {} route del {route}", lab.hosts[1])));
    let probes = format!("Probes to the gateway {gateway}");
    only(&bots, &[format!("{probes} have been failing from host-2, but no other node")]);
    assert!(ip(&format!("-n {} route add {route}", lab.hosts[1])));
    only(&bots, &[]);
    name_server.fall_silent();
    only(&bots, &[format!("{server} have been failing from all 3 nodes")]);
    // Applications do not find a service without its name, so it does not count as working.
    let fails = || states(&bots[0]).get(&given[4]).is_some_and(|state| state.starts_with("failed"));
    eventually!(MINUTE * 2, fails, "{:#?}", states(&bots[0]));
    only(&bots, &[format!("{server} have been failing from all 3 nodes")]);
    lab.cut(4, true);
    // The name server has failed before the gateway, and still does.
    let both = [server, probes];
    only(&bots, &both.map(|check| format!("{check} have been failing from all 3 nodes")));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn each_next_hop_is_checked_also_for_ipv6_and_still_expected_after_a_restart() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    let (host, one, other) = (&lab.hosts[0], lab.address(2), lab.address(3));
    let link = |number: u8| format!("{}i{number}", host.strip_suffix("h1").unwrap());
    let _resolver = ResolverFile::write(&lab, host, "");
    assert!(ip(&format!("-n {host} route add default nexthop via {one} nexthop via {other}")));
    assert!(ip(&format!("-n {host} route add blackhole default metric 900")));
    let mut expected = vec![format!("gateway:{one}"), format!("gateway:{other}")];
    if ip(&format!("-n {} addr add fe80::2/64 dev {} nodad", lab.hosts[1], link(2))) {
        assert!(ip(&format!("-n {host} addr add fe80::1/64 dev {} nodad", link(1))));
        assert!(ip(&format!("-n {host} -6 route add default via fe80::2 dev {}", link(1))));
        expected.push("gateway:fe80::2".to_owned());
    }
    let directory = Directory::new();
    let services = directory.write("services", "");
    let data = format!("--data-dir={}", services.strip_suffix("services").unwrap());
    let start = || lab.start_with(1, &["--check=host".to_owned(), data.clone()]);
    let bot = start();
    let expected: BTreeMap<_, _> =
        expected.into_iter().map(|one| (one, "ok 1".to_owned())).collect();
    eventually!(MINUTE, || states(&bot) == expected, "{:#?}", states(&bot));

    let stored = || std::fs::read_to_string(&services).unwrap();
    eventually!(MINUTE, || stored().lines().count() == expected.len(), "{}", stored());
    drop(bot);
    lab.cut(3, true);
    assert!(ip(&format!("-n {host} neigh flush all")));
    let bot = start();
    eventually!(MINUTE, || states(&bot).keys().eq(expected.keys()), "{:#?}", states(&bot));
}

/// The hosts that have a recent result of a check.
fn measuring(bot: &Bot, check: &str) -> Vec<String> {
    let answer = get_json(bot.api(), "/api/v2/checks").unwrap_or_default();
    let checks = answer["checks"].as_array().into_iter().flatten();
    let results =
        checks.filter(|one| one["check"] == check).flat_map(|one| one["results"].as_array());
    let mut hosts: Vec<_> =
        results.flatten().map(|result| result["node"].as_str().unwrap().to_owned()).collect();
    hosts.sort();
    hosts
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn three_bots_of_a_zone_measure_a_service_and_all_do_when_it_fails_for_another_zone() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(7) else { return };
    let service = SocketAddr::new(lab.address(254), 8000);
    serve(service, None, &Arc::new(AtomicU16::new(200)));
    let check = format!("tcp:{service}");
    // No name server runs in this lab, and no host has a gateway.
    let _resolvers: Vec<_> =
        lab.hosts.iter().map(|host| ResolverFile::write(&lab, host, "")).collect();
    let start = |number: u8| {
        let zone = if number <= 4 { "zone=a" } else { "zone=b" };
        let more = ["--label", zone, "--check", &check, "--check", "host"].map(str::to_owned);
        lab.start_with(number, if number == 7 { &[] } else { &more })
    };
    let bots: Vec<_> = (1..=7).map(start).collect();
    settle(&bots);
    // The first result of the fourth bot of zone a expires.
    let counts = |state: &str| {
        let series = format!("canary_mesh_check_nodes{{check=\"{check}\",state=\"{state}\"}} ");
        let text =
            get(bots[6].api(), "/metrics/mesh").map(|answer| answer.body).unwrap_or_default();
        text.lines().find_map(|line| line.strip_prefix(&series).map(str::to_owned))
    };
    let is_shared = || {
        let hosts = measuring(&bots[6], &check);
        hosts.len() == 5
            && hosts[3..] == ["host-5", "host-6"]
            && counts("not_measuring").is_some_and(|count| count == "1.0")
    };
    eventually!(MINUTE * 3, is_shared, "{:?}", measuring(&bots[6], &check));
    // The services of `host` never worked, so they are left out.
    assert_eq!(states(&bots[0]).into_keys().collect::<Vec<_>>(), [check.as_str()]);

    for host in [5, 6] {
        lab.iptables(host, "-A OUTPUT -p tcp --dport 8000 -j REJECT");
    }
    let sources = "zone b (2 nodes), but nowhere else";
    only(&bots, &[format!("Connections to {service} have been failing from {sources}")]);
    // The last bot was started without checks, and takes none from the mesh.
    let all: Vec<_> = bots[..6].iter().map(Bot::name).collect();
    let measured = wait(patience(MINUTE), || measuring(&bots[6], &check) == all);
    assert!(measured.is_some(), "{:?}", measuring(&bots[6], &check));
    assert_eq!(bots[6].series("canary_check_"), []);

    // The check takes the place of a node, also at a bot that does not have it.
    for (command, words) in [
        (&["history", "host-5", &check][..], "failed: refused"),
        (&["report", "zone=b", &check], "was reachable from zone=b for"),
        (&["route", "host-1", &check], "with no router in between"),
        (&["export", &check], "is one check of"),
    ] {
        eventually!(
            MINUTE,
            || bots[6].ask(command).1.contains(words),
            "{}",
            bots[6].ask(command).1
        );
    }
    let (_, earlier) = bots[6].ask(&["matrix", "--at=-2s"]);
    assert!(earlier.contains("host-1") && !earlier.contains("check:"), "{earlier}");
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_certificate_that_expires_soon_and_one_that_has_expired_are_reported() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("checks"));
    let address = own_address();
    let page = |days| {
        let at = free_port_at(address);
        let certificate = authority.issue("web", &[&address.to_string()], Kind { days, ..GOOD });
        serve(at, Some(secured(&certificate)), &Arc::new(AtomicU16::new(200)));
        format!("https://{at}/")
    };
    let (expiring, expired) = (page((-85, 5)), page((-9, -1)));
    let ca = directory.write("ca.pem", &authority.pem());
    let plans =
        plans_with(2, &["--check", &expiring, "--check", &expired, "--push-ca-cert-path", &ca]);
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    only(
        &bots,
        &[
            format!("The certificate for {expiring} expires at"),
            format!("Requests to {expired} have been failing from bot-00 and bot-01"),
        ],
    );
}

#[test]
#[ignore = "full tier: waits for minutes"]
fn devices_answer_ping_by_name_and_those_that_fail_together_are_one_incident() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL, kernel::STATISTIC_MATCH, kernel::LENGTH_MATCH]) {
        return;
    }
    let Some(lab) = Lab::build(4) else { return };
    let mut checks = vec![format!("ping:{}#size=1472&name=switch", lab.address(4))];
    for number in 101..=140 {
        let (host, address) = (&lab.hosts[3], lab.address(number));
        assert!(ip(&format!("-n {host} addr add {address}/24 dev {}i4", lab.bridge)));
        checks.push(format!("ping:{address}#name=camera-{number}"));
    }
    let start = |number| lab.start_with(number, &["--check".to_owned(), checks.join(",")]);
    let bots: Vec<_> = (1..=3).map(start).collect();
    let is_forbidden = || bots[0].ask(&["checks"]).1.contains("the kernel doesn't allow ping");
    eventually!(MINUTE, is_forbidden, "{}", bots[0].ask(&["checks"]).1);
    only(&bots, &["No node has been able to check camera-101".to_owned()]);

    for host in &lab.hosts[..3] {
        let script = "echo 0 0 > /proc/sys/net/ipv4/ping_group_range";
        let mut shell = std::process::Command::new("ip");
        assert!(
            shell.args(["netns", "exec", host, "sh", "-c", script]).status().unwrap().success()
        );
    }
    let all_work = || states(&bots[0]).values().filter(|state| *state == "ok 3").count() == 41;
    eventually!(MINUTE, all_work, "{:#?}", states(&bots[0]));
    assert!(bots[0].ask(&["checks"]).1.contains("camera-140"));
    only(&bots, &[]);

    // The device rejects one request in ten, which is loss and no failure.
    let every_tenth = "-m statistic --mode nth --every 10 --packet 0";
    let path = format!("-s {} -d {}", lab.address(1), lab.address(140));
    let rule = format!("INPUT -p icmp {path} {every_tenth} -j REJECT");
    assert!(inside(&lab.hosts[3], &format!("iptables -A {rule}")));
    let has_loss = || bots[0].series("canary_check_loss_ratio").iter().any(|(_, loss)| *loss > 0.0);
    eventually!(MINUTE, has_loss, "{}", bots[0].ask(&["checks"]).1);
    assert!(inside(&lab.hosts[3], &format!("iptables -D {rule}")));

    lab.cut(4, true);
    // The summary names three of the 41 checks.
    let has_all = |bot: &Bot| incidents(bot).iter().any(|one| one.contains(" and 38 more have "));
    eventually!(MINUTE * 3, || bots.iter().all(has_all), "{:#?}", incidents(&bots[0]));
    only(&bots, &["Checks of ".to_owned()]);
    lab.cut(4, false);
    for host in 1..=3 {
        lab.narrow(host, 4, 1400, true);
    }
    only(
        &bots,
        &[format!("Pings to switch ({}) have been failing from all 3 nodes", lab.address(4))],
    );
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_script_of_the_debian_package_lets_the_service_measure_by_ping() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(2) else { return };
    let postinst = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/deb/postinst");
    // `ip netns exec` makes a mount namespace. The group is one of the dynamic users of systemd.
    let script = format!(
        "mount -t tmpfs none /run && mkdir -p /run/systemd/system && mount -t tmpfs none /etc && \
         mkdir /etc/canary-bot && touch /etc/canary-bot/api-token && /bin/sh {postinst} configure 0.1 && \
         umount /etc && exec setpriv --regid 61184 --clear-groups \"$@\""
    );
    let mut command = std::process::Command::new("ip");
    command.args(["netns", "exec", &lab.hosts[0], "sh", "-c", &script, "sh"]);
    command.arg(env!("CARGO_BIN_EXE_canary-bot"));
    let mut plan = Plan::at("host-1", lab.address(1));
    plan.add(&["--check", &format!("ping:{}", lab.address(2))]);
    let bot = plan.start_by(command);
    let works = || states(&bot).values().any(|state| state == "ok 1");
    eventually!(MINUTE, works, "{}", bot.ask(&["checks"]).1);
}

#[test]
fn a_device_answers_ping_if_any_address_of_its_name_does() {
    use crate::support::lab::{NameServer, ResolverFile};
    let _turn = beside_others();
    let Some(lab) = Lab::build(2) else { return };
    let _server = NameServer::start(&lab, |_| vec![3, 4, 2]);
    let _file = ResolverFile::write(&lab, &lab.hosts[0], "");
    let script = "echo 0 0 > /proc/sys/net/ipv4/ping_group_range";
    let mut shell = std::process::Command::new("ip");
    shell.args(["netns", "exec", &lab.hosts[0], "sh", "-c", script]);
    assert!(shell.status().unwrap().success());
    let bot = lab.start_with(1, &["--check=ping:nas.example.net".to_owned()]);
    let works = || states(&bot).values().any(|state| state == "ok 1");
    eventually!(MINUTE, works, "{}", bot.ask(&["checks"]).1);
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_slow_service_has_one_state_in_all_views_and_shows_its_phases() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(1) else { return };
    let _server = NameServer::start(&lab, |_| vec![254]);
    let _file = ResolverFile::write(&lab, &lab.hosts[0], "");
    serve(SocketAddr::new(lab.address(254), 8000), None, &Arc::new(AtomicU16::new(200)));
    let bot = lab.start_with(
        1,
        &["--check=http://shop.example:8000/#every=2s&rtt=0.001ms&name=shop".to_owned()],
    );
    let check = || get_json(bot.api(), "/api/v2/checks").unwrap_or_default()["checks"][0].clone();
    let is_slow = || check()["impairment"] == "slow";
    eventually!(MINUTE * 3, is_slow, "{}", check());
    assert_eq!(check()["state"], "degraded");
    assert_eq!(check()["results"][0]["address"], lab.address(254).to_string());
    for (command, words) in [
        (&["checks"][..], " slow "),
        (&["checks", "--plain"], "\tdegraded\t"),
        (&["status"], "checks     1 slow\n"),
    ] {
        let said = bot.ask(command).1;
        assert!(said.contains(words), "{said}");
    }
    let phases = || bot.series("canary_check_phase_seconds").len() == 3;
    eventually!(MINUTE, phases, "{}", check());
}
