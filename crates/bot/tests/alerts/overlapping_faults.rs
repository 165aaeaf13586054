//! Real bots must page about a new fault, whatever else is broken.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::time::Duration;

use serde_json::Value;

use crate::support::kernel;
use crate::support::lab::{Lab, inside, one_packet_in};
use crate::support::pki::Directory;
use crate::support::tools::said;
use crate::support::webhook::Webhook;
use crate::support::{
    Bot, TOKEN, assert_contains, beside_others, bot_command, eventually, free_port_at, mesh_of,
    own_address, plans_with, secs, settle, throughout,
};

/// With a `wait` of 10 s, this leaves room for the turns of two bots.
const PAGED_WITHIN: Duration = secs(60);
/// The next measurement shows a repair, and a check has recovered 30 s later.
const RECOVERED_WITHIN: Duration = secs(50);

/// A port that bots check. Its queue has room for all their connections.
struct Service {
    address: SocketAddr,
    listener: Option<TcpListener>,
}

impl Service {
    fn start(server: IpAddr) -> Self {
        let mut service = Self { address: free_port_at(server), listener: None };
        service.repair();
        service
    }

    fn repair(&mut self) {
        self.listener = Some(TcpListener::bind(self.address).unwrap());
    }

    fn kill(&mut self) {
        self.listener = None;
    }
}

/// Bots that check two ports of one server, and a pager.
struct Company {
    bots: Vec<Bot>,
    database: Service,
    exporter: Service,
    pager: Webhook,
}

impl Company {
    fn start(hosts: usize) -> Self {
        let server = own_address();
        let (database, exporter) = (Service::start(server), Service::start(server));
        let pager = Webhook::start();
        let flags = [
            &format!("--alert-url=http://{}/hook#severity=critical&wait=10s", pager.address)[..],
            &format!("--check=tcp:{}#name=database", database.address),
            &format!("--check=tcp:{}#name=exporter", exporter.address),
        ];
        Self { bots: mesh_of(&plans_with(hosts, &flags)), database, exporter, pager }
    }

    /// The texts of the messages that open an id which is not open.
    fn pages(&self) -> Vec<String> {
        let mut open = BTreeSet::new();
        let mut pages = Vec::new();
        for message in self.pager.got.lock().unwrap().iter() {
            let id = message["incident"]["id"].to_string();
            if message["event"] == "incident_closed" {
                open.remove(&id);
            } else if open.insert(id) {
                pages.push(message["text"].to_string());
            }
        }
        pages
    }

    /// Causes a fault, and waits for a further page with these words.
    fn expect_page(&mut self, words: &str, fault: impl FnOnce(&mut Self)) {
        let before = self.pages().len();
        fault(self);
        let is_paged = || self.pages()[before..].iter().any(|page| page.contains(words));
        eventually!(PAGED_WITHIN, is_paged, "{words}: {:#?}", self.pager.texts());
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_survivor_of_three_hosts_pages_about_them_and_later_about_the_database() {
    let _turn = beside_others();
    let mut company = Company::start(3);
    company.expect_page("has lost contact with bot-01 and bot-02", |company| {
        company.bots[1..].iter_mut().for_each(Bot::kill);
    });
    company.expect_page("database", |company| company.database.kill());
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn an_open_alert_about_one_port_hides_neither_another_nor_its_second_failure() {
    let _turn = beside_others();
    let mut company = Company::start(2);
    company.expect_page("exporter", |company| company.exporter.kill());
    company.expect_page("new: database", |company| company.database.kill());
    company.database.repair();
    throughout(RECOVERED_WITHIN, || assert_eq!(company.pages().len(), 2));
    company.expect_page("new: database", |company| company.database.kill());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_device_pages_if_it_fails_for_the_only_host_that_may_ping() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    let mut shell = std::process::Command::new("ip");
    let allow_ping = "echo 0 0 > /proc/sys/net/ipv4/ping_group_range";
    shell.args(["netns", "exec", &lab.hosts[0], "sh", "-c", allow_ping]);
    assert!(shell.status().unwrap().success());
    let pager = Webhook::start_at(lab.address(254), None);
    let flags = [
        format!("--alert-url=http://{}/hook#severity=critical&wait=10s", pager.address),
        format!("--check=ping:{}#name=printer", lab.address(3)),
    ];
    let bots = [1, 2].map(|number| lab.start_with(number, &flags));
    settle(&bots);
    let works = || bots[1].ask(&["checks", "--plain"]).1.contains("\tok\t");
    eventually!(PAGED_WITHIN, works, "{}", bots[1].ask(&["checks"]).1);

    lab.cut(3, true);
    let is_paged = || pager.texts().iter().any(|text| text.contains("printer"));
    eventually!(PAGED_WITHIN, is_paged, "{}", bots[0].ask(&["status"]).1);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn every_bot_says_who_was_notified_and_exports_the_alert_of_a_cut() {
    let _turn = beside_others();
    let mut company = Company::start(3);
    company.expect_page("has lost contact", |company| {
        company.bots[1..].iter_mut().for_each(Bot::kill);
    });
    let id = company.pager.got.lock().unwrap()[0]["incident"]["id"].as_str().unwrap().to_owned();
    // It was off while the message was sent.
    company.bots[1] = company.bots[1].plan.start();
    for bot in &company.bots[..2] {
        let listed = || bot.ask(&["alert", "list", "--plain"]).1;
        let line = format!("\t{id}\tcritical\tbot-00\t");
        let is_open = || listed().lines().any(|one| one.starts_with("open") && one.contains(&line));
        eventually!(PAGED_WITHIN, is_open, "{}", listed());
        let event =
            format!("bot-00: opened the critical alert {id} at http://{}:", company.pager.address);
        eventually!(PAGED_WITHIN, || bot.ask(&["events", "--plain"]).1.contains(&event));
        assert!(!listed().contains("/hook"), "{}", listed());
        let (_, file) = bot.ask(&["export", &id]);
        assert_contains(&file, &["<h1>", "bot-0"]);
    }
    let (_, findings) = said(
        bot_command().env("MESH_TOKEN", TOKEN).arg("doctor").args(company.bots[0].plan.flags()),
    );
    assert_contains(&findings, &["no node with a receiver has a data directory"]);
}

#[test]
#[ignore = "full tier: waits for minutes"]
fn a_host_that_dies_after_a_warning_triggers_a_new_key_at_pagerduty() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::STATISTIC_MATCH]) {
        return;
    }
    let Some(lab) = Lab::build(4) else { return };
    let (pager, directory) = (Webhook::start_at(lab.address(254), None), Directory::new());
    let key = directory.write("key", "an-integration-key\n");
    let url = format!(
        "--alert-url=http://{}/v2/enqueue#format=pagerduty&token-file={key}",
        pager.address
    );
    let _bots = super::delivery::in_zones(&lab, 4, |_| vec![url.clone()]);
    lab.iptables(4, &format!("-A INPUT ! -i lo {} -j DROP", one_packet_in(11)));
    // A busy machine may cause further warnings.
    let warning = || {
        let got = pager.got.lock().unwrap();
        let is_of_loss = |event: &&Value| {
            event["payload"]["source"] == "host-4" && event["payload"]["class"] == "node_lossy"
        };
        Some(got.iter().find(is_of_loss)?["dedup_key"].as_str()?.to_owned())
    };
    eventually!(secs(240), || warning().is_some(), "{:?}", pager.got);
    let old = warning().unwrap();
    let events = || {
        let mut events = Vec::new();
        for event in pager.got.lock().unwrap().iter() {
            let Some(suffix) = event["dedup_key"].as_str().unwrap().strip_prefix(&old) else {
                continue;
            };
            let key = if suffix.is_empty() { "old" } else { "new" };
            events.push(format!("{} {key}", event["event_action"].as_str().unwrap()));
        }
        events
    };
    assert!(inside(&lab.hosts[3], "iptables -w -I INPUT -j DROP"));
    eventually!(secs(120), || events().len() >= 3, "{:?}", pager.got);
    assert!(inside(&lab.hosts[3], "iptables -w -F INPUT"));
    eventually!(secs(400), || events().len() >= 5, "{:?}", events());
    assert_eq!(
        events(),
        ["trigger old", "trigger new", "resolve old", "resolve new", "resolve old"]
    );
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn the_record_is_written_once_the_disk_works_again_and_its_damage_is_logged() {
    let _turn = beside_others();
    let (pager, directory) = (Webhook::start(), Directory::new());
    let mut database = Service::start(own_address());
    let (data, away) = (directory.path("data"), directory.path("away"));
    let url = format!("--alert-url=http://{}/hook#wait=0s&severity=critical", pager.address);
    let check = format!("--check=tcp:{}", database.address);
    let mut bot = mesh_of(&plans_with(1, &[&url, &check, "--data-dir", &data])).remove(0);
    eventually!(PAGED_WITHIN, || std::fs::rename(&data, &away).is_ok());
    std::fs::write(&data, "no directory").unwrap();
    database.kill();
    bot.wait_for_log(PAGED_WITHIN, "alerts-ledger-");

    std::fs::remove_file(&data).unwrap();
    std::fs::create_dir_all(&data).unwrap();
    let ledger = || {
        let mut files = std::fs::read_dir(&data).unwrap().flatten().map(|file| file.path());
        files.find(|path| {
            path.extension().is_none() && path.to_string_lossy().contains("alerts-ledger-")
        })
    };
    eventually!(PAGED_WITHIN, || ledger().is_some(), "{}", bot.logged());
    bot.kill();
    database.repair();
    bot = bot.plan.start();
    let has_ended = || pager.texts().iter().any(|text| text.starts_with("Resolved"));
    eventually!(PAGED_WITHIN * 2, has_ended, "{}", bot.logged());
    assert!(!bot.logged().contains("data directory is corrupt"), "{}", bot.logged());

    bot.kill();
    let text = std::fs::read_to_string(ledger().unwrap()).unwrap();
    std::fs::write(ledger().unwrap(), &text[..32]).unwrap();
    bot.plan.start().wait_for_log(PAGED_WITHIN, "data directory is corrupt");
}
