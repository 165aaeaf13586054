//! Tests additional networks with real packets. Each host has a second address, and its firewall cuts
//! that network alone.

#![cfg(target_os = "linux")]

use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::support::kernel;
use crate::support::lab::{Lab, inside, ip};
use crate::support::pki::Directory;
use crate::support::tools::{node_with, program, said};
use crate::support::webhook::Webhook;
use crate::support::{
    Bot, TOKEN, assert_contains, beside_others, eventually, get_json, secs, without_settings,
};

const LIMIT: Duration = secs(90);
const STORAGE: &str = "storage=198.19.5.0/24";

fn set_address(lab: &Lab, number: u8, action: &str, prefix: &str) {
    let (host, device) = (&lab.hosts[usize::from(number) - 1], format!("{}i{number}", lab.bridge));
    let length = if prefix.contains(':') { "64 nodad" } else { "24" };
    assert!(ip(&format!("-n {host} addr {action} {prefix}{number}/{length} dev {device}")));
}

fn start(lab: &Lab, number: u8, flags: &[&str]) -> Bot {
    lab.start_with(number, &Vec::from_iter(flags.iter().map(ToString::to_string)))
}

fn summaries(bot: &Bot) -> Vec<String> {
    bot.incidents().iter().map(|open| open["summary"].as_str().unwrap().to_owned()).collect()
}

/// Waits until all these bots have one open incident, with this summary.
fn wait_for_incident(bots: &[Bot], summary: &str) {
    wait_for_incidents(bots, &[summary]);
}

/// Waits until the open incidents of all these bots have these summaries.
fn wait_for_incidents(bots: &[Bot], wanted: &[&str]) {
    let has_all = |bot: &Bot| {
        let open = summaries(bot);
        open.len() == wanted.len()
            && wanted.iter().all(|summary| open.iter().any(|one| one.starts_with(summary)))
    };
    eventually!(
        LIMIT,
        || bots.iter().all(has_all),
        "{:?}",
        Vec::from_iter(bots.iter().map(summaries))
    );
}

/// Waits until all these bots are green, and measure so many nodes on a network.
fn wait_for_green(bots: &[Bot], network: &str, nodes: usize) {
    let is_green = |bot: &Bot| {
        let own = get_json(bot.api(), &format!("/api/v2/verdict?network={network}"));
        own.is_some_and(|own| own["pairs"]["ok"] == nodes * (nodes - 1))
            && bot.verdict()["green"] == true
    };
    eventually!(LIMIT, || bots.iter().all(is_green), "{}", bots[0].verdict());
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_lost_address_is_a_fault_of_its_network_even_after_a_restart() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(4) else { return };
    (1..=3).for_each(|number| set_address(&lab, number, "add", "198.19.5."));
    let directory = Directory::new();
    let start = |number: u8| {
        start(
            &lab,
            number,
            &["--network", STORAGE, "--data-dir", &directory.path(&number.to_string())],
        )
    };
    let mut bots: Vec<_> = (1..=4).map(start).collect();
    wait_for_green(&bots[..3], "storage", 3);
    let (works, text) = bots[3].ask(&["matrix", "--network", "storage"]);
    assert!(!works && text.contains("has no address on the storage network"), "{text}");
    let probe = |network: &str| {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &lab.hosts[0], env!("CARGO_BIN_EXE_canary-bot")]);
        without_settings(&mut command);
        command.env("MESH_API_ADDRESS", lab.address(1).to_string()).env("MESH_TOKEN", TOKEN);
        said(command.args(["probe", "--size", "host-2", "--network", network]))
    };
    let (works, text) = probe("Storage");
    assert!(works && text.contains("198.19.5.2:8081: packets of 1500 bytes arrive"), "{text}");
    let (works, text) = probe("backup");
    assert!(!works && text.contains("backup"), "{text}");

    set_address(&lab, 3, "del", "198.19.5.");
    let summary = "host-3 is unreachable on the storage network (since ";
    wait_for_incident(&bots[..3], summary);
    assert_eq!(bots[0].verdict()["pairs"]["failed"], 0, "the main network is as before");
    let infos = bots[0].series("canary_incident_info");
    assert!(infos.iter().any(|(labels, _)| labels.contains("host-3 on the network storage")));
    assert!(infos.iter().all(|(labels, _)| !labels.contains("further_network")));
    let metrics = crate::support::get(bots[0].api(), "/metrics?network=storage").unwrap().body;
    assert!(metrics.contains("further_network=\"storage\""), "{metrics}");
    assert!(bots[0].ask(&["pairs", "--network", "storage"]).1.contains("failed"));
    wait_for_incident(&bots, summary);
    for field in ["id", "severity", "culprit", "network"] {
        assert_eq!(bots[3].incidents()[0][field], bots[0].incidents()[0][field]);
    }
    let (is_healthy, text) = bots[3].ask(&["status"]);
    assert!(!is_healthy && text.contains(summary), "{text}");
    let question = ["history", "host-1", "host-3", "--from", "-5s"];
    let (is_acquitted, text) = bots[0].ask(&question);
    assert!(!is_acquitted && text.starts_with("It was the network"), "{text}");
    assert!(text.contains("That was on the storage network"), "{text}");
    let (_, text) = bots[0].ask(&[&question[..], &["--network", "main"]].concat());
    assert!(!text.contains("storage"), "{text}");
    let past =
        get_json(bots[3].api(), "/api/v2/history?source=host-1&target=host-3&from=-5s").unwrap();
    assert_ne!(past["cause"], "not_network");
    assert!(
        past["networks"][0]["answer"].as_str().unwrap().ends_with("Ask host-1 instead."),
        "{past}"
    );

    bots[2].signal("TERM");
    assert!(bots[2].ended(LIMIT).is_some());
    bots[2] = start(3);
    wait_for_incident(&bots[..3], summary);
    let events = get_json(bots[0].api(), "/api/v2/events").unwrap().to_string();
    assert!(!events.contains("incident_closed"), "a goodbye is no repair: {events}");

    // The bots that start later have never reached it there.
    for bot in &mut bots {
        bot.signal("TERM");
        assert!(bot.ended(LIMIT).is_some());
    }
    std::fs::remove_dir_all(directory.path("1")).unwrap();
    let bots: Vec<_> = (1..=4).map(start).collect();
    wait_for_incident(&bots[..3], summary);
    set_address(&lab, 3, "add", "198.19.5.");
    wait_for_green(&bots[..3], "storage", 3);
    eventually!(LIMIT, || bots[3].verdict()["green"] == true, "{}", bots[3].verdict());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn counts_name_their_network_and_the_page_shows_the_one_with_the_fault() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(4) else { return };
    (1..=3).for_each(|number| set_address(&lab, number, "add", "198.19.5."));
    let bots: Vec<_> = (1..=4).map(|number| start(&lab, number, &["--network", STORAGE])).collect();
    wait_for_green(&bots[..3], "storage", 3);
    let cases: [(&[&str], &str); 7] = [
        (&["status"], "(main network)\ncoverage"),
        (&["status", "--at", "now"], "(main network)\ncoverage"),
        (&["status", "--network", "storage"], "paths      6 ok (storage network)"),
        (&["matrix"], "Paths on the main network"),
        (&["matrix", "--network", "storage", "--at", "now"], "Paths on the storage network"),
        (&["top", "--once"], "main network: host-1 sees 4 of 4"),
        (&["top", "--once", "--network", "storage"], "storage network: host-1 sees 3 of 3"),
    ];
    for (command, words) in cases {
        assert_contains(&bots[0].ask(command).1, &[words]);
    }

    let (Some(node), Some(chrome)) = (node_with("playwright-core"), program("chromium")) else {
        return;
    };
    let pictures = std::env::temp_dir().join(format!("canary-page-{}", std::process::id()));
    std::fs::create_dir_all(&pictures).unwrap();
    let address = format!("198.19.5.3/24 dev {}i3", lab.bridge);
    let urls = bots.iter().map(|bot| json!({ "url": format!("http://{}", bot.api()) }));
    let plan = json!({
        "bots": Vec::from_iter(urls),
        "token": TOKEN,
        "chrome": chrome.get_program().to_str().unwrap(),
        "pictures": pictures,
        "fault": format!("ip -n {} addr del {address}", lab.hosts[2]),
        "repair": format!("ip -n {} addr add {address}", lab.hosts[2]),
    });
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/dashboard/networks.mjs");
    // Chromium ends all requests when an address of its host changes. Other tests change those of
    // this machine all the time, and none changes those of host-4.
    let mut browser = Command::new("ip");
    browser.args(["netns", "exec", &lab.hosts[3]]).arg(node.get_program());
    let (has_passed, text) = said(browser.args([script, &plan.to_string()]));
    assert!(has_passed, "{text}\npictures: {}", pictures.display());
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_network_that_has_never_worked_fails_the_acceptance_test_and_is_one_incident() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(3) else { return };
    for (number, host) in (1..).zip(&lab.hosts) {
        set_address(&lab, number, "add", "198.19.5.");
        assert!(inside(host, "iptables -A INPUT -s 198.19.5.0/24 -j DROP"));
    }
    let bots: Vec<_> = (1..=3).map(|number| start(&lab, number, &["--network", STORAGE])).collect();
    let (has_passed, text) = bots[0].ask(&["status", "--wait", "8s", "--nodes", "3"]);
    assert!(!has_passed && text.contains("storage network"), "{text}");
    wait_for_incident(&bots, "None of the 3 nodes can reach each other on the storage network");
    let ids: BTreeSet<_> = bots.iter().map(|bot| bot.incidents()[0]["id"].to_string()).collect();
    assert_eq!(ids.len(), 1);
    lab.hosts.iter().for_each(|host| assert!(inside(host, "iptables -F INPUT")));
    wait_for_green(&bots, "storage", 3);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn with_rules_each_part_of_a_network_that_dies_is_one_incident_that_outlasts_a_restart() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(6) else { return };
    (2..=6).for_each(|number| set_address(&lab, number, "add", "198.19.5."));
    // Without host-1, there is a hub with two spokes, and apart from them a pair.
    let rules = "host-1<->*,host-2<->host-3,host-2<->host-4,host-5<->host-6";
    let start = |number| start(&lab, number, &["--network", STORAGE, "--reach", rules]);
    let mut bots: Vec<_> = (1..=6).map(start).collect();
    let all_green = |bots: &[Bot]| bots.iter().all(|bot| bot.verdict()["green"] == true);
    eventually!(LIMIT, || all_green(&bots), "{}", bots[1].verdict());

    set_address(&lab, 2, "del", "198.19.5.");
    let of_hub = "host-2 is unreachable on the storage network (since ";
    wait_for_incident(&bots, of_hub);

    set_address(&lab, 5, "del", "198.19.5.");
    bots[2].signal("TERM");
    assert!(bots[2].ended(LIMIT).is_some());
    bots[2] = start(3);
    let of_pair = "None of the 2 nodes can reach each other on the storage network";
    wait_for_incidents(&bots, &[of_hub, of_pair]);
    let ids: Vec<_> =
        bots.iter().flat_map(Bot::incidents).map(|one| one["id"].to_string()).collect();
    assert_eq!(BTreeSet::from_iter(&ids).len(), 2, "{ids:?}");
    let events = get_json(bots[1].api(), "/api/v2/events").unwrap().to_string();
    assert!(!events.contains("incident_closed"), "{events}");
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn callers_that_have_never_reached_their_hub_on_a_network_report_that_themselves() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(4) else { return };
    (1..=4).for_each(|number| set_address(&lab, number, "add", "198.19.5."));
    for host in &lab.hosts[2..] {
        assert!(inside(host, "iptables -A OUTPUT -d 198.19.5.0/24 -j DROP"));
    }
    let flags = ["--network", STORAGE, "--reach", "*->host-1"];
    let bots: Vec<_> = (1..=4).map(|number| start(&lab, number, &flags)).collect();
    eventually!(LIMIT * 2, || !bots[0].incidents().is_empty(), "{}", bots[0].verdict());
    wait_for_incident(&bots, "host-3 and host-4 can't reach any other node on the storage network");
    assert_eq!(bots[2].incidents()[0]["id"], bots[3].incidents()[0]["id"]);
}

#[test]
fn a_host_that_dies_on_all_networks_is_one_incident_and_one_alert() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    (1..=3).for_each(|number| set_address(&lab, number, "add", "fd00:5::"));
    let webhook = Webhook::start_at(lab.address(254), None);
    let (directory, url) = (Directory::new(), format!("http://{}/hook#wait=0s", webhook.address));
    let token = directory.write("mesh-token", "0123456789abcdef0123456789abcdef");
    // One listener serves both networks.
    let flags = ["--network", "ipv6=::/0", "--listen-address", "::", "--alert-url", &url];
    let start = |number: u8| {
        let address = lab.address(number).to_string();
        let more = ["--tls", "shared", "--mesh-token-file", &token, "--join-address", &address];
        start(&lab, number, &[&flags[..], &more].concat())
    };
    let bots: Vec<_> = (1..=3).map(start).collect();
    wait_for_green(&bots, "ipv6", 3);

    lab.cut(3, true);
    wait_for_incident(&bots[..2], &format!("host-3 ({}) has been unreachable", lab.address(3)));
    // A fault of only the additional network takes longer, so the first one would show by then.
    assert!(inside(&lab.hosts[1], "ip -6 route add prohibit fd00:5::1/128"));
    let of_ipv6 = |open: &Value| open["network"] == "ipv6";
    eventually!(LIMIT, || bots[0].incidents().iter().any(of_ipv6), "{}", bots[0].verdict());
    assert_eq!(bots[0].incidents().len(), 2, "{:?}", summaries(&bots[0]));
    let about_host = |text: &&String| text.contains("host-3");
    eventually!(
        LIMIT,
        || webhook.texts().iter().any(|text| text.contains("ipv6 network")),
        "no alert"
    );
    assert_eq!(webhook.texts().iter().filter(about_host).count(), 1, "{:?}", webhook.texts());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_second_address_in_one_subnet_is_an_address_of_the_host() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(1) else { return };
    assert!(ip(&format!(
        "-n {} addr add {}/24 dev {}i1",
        lab.hosts[0],
        lab.address(7),
        lab.bridge
    )));
    for (number, is_own) in [(7, true), (8, false)] {
        let address = lab.address(number).to_string();
        let (_, text) = said(lab.command(1).args(["doctor", "--listen-address", &address]));
        assert_eq!(!text.contains("is not one of this host's addresses"), is_own, "{text}");
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn addresses_that_all_hosts_share_or_that_are_for_containers_are_not_measured() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(4) else { return };
    (1..=2).for_each(|number| set_address(&lab, number, "add", "198.19.5."));
    for host in &lab.hosts[..3] {
        assert!(ip(&format!("-n {host} addr add 198.19.5.100/32 dev lo")));
    }
    assert!(inside(&lab.hosts[3], "ip link add docker0 up type bridge"));
    assert!(inside(&lab.hosts[3], "ip addr add 198.19.5.253/30 dev docker0"));
    let bots: Vec<_> = (1..=4).map(|number| start(&lab, number, &["--network", STORAGE])).collect();
    let address_of =
        || Vec::from_iter(bots.iter().map(|bot| bot.verdict()["networks"][0]["address"].clone()));
    let expected = ["198.19.5.1".into(), "198.19.5.2".into(), Value::Null, Value::Null];
    let verdict_of_third = || get_json(bots[2].api(), "/api/v2/verdict").unwrap_or_default();
    eventually!(
        LIMIT,
        || verdict_of_third()["networks"][0]["summary"].to_string().contains("no address"),
        "{}",
        verdict_of_third()
    );
    wait_for_green(&bots[..2], "storage", 2);
    assert_eq!(address_of(), expected);
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_forbidden_pair_is_tested_from_its_network_even_if_no_required_pair_is_there() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(3) else { return };
    set_address(&lab, 3, "add", "198.19.5.");
    set_address(&lab, 2, "add", "198.19.5.");
    // The kernel would send from the main address, which the firewall drops.
    let route = format!("ip route add 198.19.5.3 dev {}i2 src {}", lab.bridge, lab.address(2));
    assert!(inside(&lab.hosts[1], &route));
    assert!(inside(&lab.hosts[2], &format!("iptables -A INPUT -s {} -j DROP", lab.address(2))));
    let flags = ["--network", STORAGE, "--reach=host-1<->*", "--never=host-2->host-3"];
    let mut bots: Vec<_> = (1..=3).map(|number| start(&lab, number, &flags)).collect();
    let summary = "On the storage network: host-2 has been able to connect to host-3";
    wait_for_incident(&bots, summary);
    assert_eq!(bots[1].incidents()[0]["network"], "storage");
    let (has_passed, text) = bots[2].ask(&["status", "--nodes", "3"]);
    assert!(!has_passed && text.contains("storage"), "{text}");

    bots[1].signal("TERM");
    assert!(bots[1].ended(LIMIT).is_some());
    bots[1] = start(&lab, 2, &flags);
    wait_for_incident(&bots, summary);
    let events = get_json(bots[0].api(), "/api/v2/events").unwrap().to_string();
    assert!(!events.contains("incident_closed"), "a restart is no repair: {events}");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_network_or_check_that_measures_nothing_fails_the_acceptance_test() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(2) else { return };
    let front = format!("--network=front={}/24", lab.address(0));
    let ping = format!("--check=ping:{}", lab.address(254));
    let flags = ["--network", STORAGE, &front, &ping];
    let bots: Vec<_> = (1..=2).map(|number| start(&lab, number, &flags)).collect();
    let reasons = [
        "The storage network isn't being tested: no host has a usable address in 198.19.5.0/24",
        "The front network isn't being tested: its prefix only contains main-network addresses",
        "the kernel doesn't allow ping",
    ];
    let test = || bots[0].ask(&["status", "--nodes", "2"]);
    let has_reasons =
        || matches!(test(), (false, text) if reasons.iter().all(|reason| text.contains(reason)));
    eventually!(LIMIT, has_reasons, "{}", test().1);
}
