//! Real bots must page about a new fault, whatever else is broken.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::time::Duration;

use crate::support::webhook::Webhook;
use crate::support::{
    Bot, beside_others, eventually, free_port_at, mesh_of, own_address, patience, plans_with, secs,
    throughout,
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
        eventually!(patience(PAGED_WITHIN), is_paged, "{words}: {:#?}", self.pager.texts());
    }
}

#[test]
fn the_survivor_of_three_hosts_pages_about_them_and_later_about_the_database() {
    let _turn = beside_others();
    let mut company = Company::start(3);
    company.expect_page("reaches none of the other 2 nodes", |company| {
        company.bots[1..].iter_mut().for_each(Bot::kill);
    });
    company.expect_page("database", |company| company.database.kill());
}

#[test]
fn an_open_alert_about_one_port_hides_neither_another_nor_its_second_failure() {
    let _turn = beside_others();
    let mut company = Company::start(2);
    company.expect_page("exporter", |company| company.exporter.kill());
    company.expect_page("new: database", |company| company.database.kill());
    company.database.repair();
    throughout(RECOVERED_WITHIN, || assert_eq!(company.pages().len(), 2));
    company.expect_page("new: database", |company| company.database.kill());
}
