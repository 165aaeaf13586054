//! The routes and silences of a real Alertmanager must work for each victim.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpListener};
use std::process::Command;
use std::time::Duration;

use super::delivery::configure;
use crate::support::pki::Directory;
use crate::support::tools::{Running, program, said};
use crate::support::webhook::Webhook;
use crate::support::{
    Bot, beside_others, eventually, get_with, mesh_of, own_address, plans_with, secs, throughout,
};

const NOTIFIED_WITHIN: Duration = secs(90);

/// The default of Alertmanager.
const GROUP_WAIT: &str = "30s";

struct Alertmanager {
    address: SocketAddr,
    notified: Webhook,
    _process: Running,
    _directory: Directory,
}

impl Alertmanager {
    fn start() -> Option<Self> {
        let mut command = program("prometheus-alertmanager")?;
        let (directory, notified) = (Directory::new(), Webhook::start());
        let address = configure(&mut command, own_address(), &directory, &notified, GROUP_WAIT);
        let process = Running::start(&mut command);
        eventually!(secs(60), || get_with(address, "/-/ready", "").is_ok());
        Some(Self { address, notified, _process: process, _directory: directory })
    }

    /// Starts a bot for each letter, which is its zone.
    fn mesh(&self, zones: &str, flags: &[&str]) -> Vec<Bot> {
        let mut plans = plans_with(zones.len(), flags);
        let url = format!("--alert-url=http://{}#severity=critical", self.address);
        for (plan, zone) in plans.iter_mut().zip(zones.chars()) {
            plan.add(&[&url, &format!("--label=zone={zone}")]);
        }
        mesh_of(&plans)
    }

    /// The labels `node/zone` of the alerts in each notification with this status.
    fn notifications(&self, status: &str) -> Vec<Vec<String>> {
        let mut all = Vec::new();
        for notification in self.notified.got.lock().unwrap().iter() {
            let mut places = Vec::new();
            for alert in notification["alerts"]
                .as_array()
                .unwrap()
                .iter()
                .filter(|of| of["status"] == status)
            {
                let labels =
                    ["node", "zone"].map(|name| alert["labels"][name].as_str().unwrap_or(""));
                places.push(labels.join("/"));
            }
            places.sort();
            all.extend((!places.is_empty()).then_some(places));
        }
        all
    }

    fn first(&self, status: &str) -> Vec<String> {
        eventually!(NOTIFIED_WITHIN, || !self.notifications(status).is_empty());
        self.notifications(status).remove(0)
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_silence_of_a_host_does_not_mute_a_database_that_fails_with_it() {
    let _turn = beside_others();
    let Some(alertmanager) = Alertmanager::start() else { return };
    let database = TcpListener::bind((own_address(), 0)).unwrap();
    let check = format!("--check=tcp:{}#name=database", database.local_addr().unwrap());
    let mut bots = alertmanager.mesh("aaa", &[&check]);
    let url = format!("--alertmanager.url=http://{}", alertmanager.address);
    let words = "silence add node=bot-02 --author=test --comment=work".split(' ');
    let (is_muted, text) = said(Command::new("amtool").arg(url).args(words));
    assert!(is_muted, "{text}");
    bots[2].kill();
    throughout(secs(3), || assert!(alertmanager.notifications("firing").is_empty()));
    drop(database);
    assert_eq!(alertmanager.first("firing"), ["/"]);
    let notes = alertmanager.notified.got.lock().unwrap()[0]["commonAnnotations"].clone();
    assert!(notes["culprit"].to_string().contains("database"), "{notes}");
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn each_dead_host_has_its_own_node_and_zone_until_its_end() {
    let _turn = beside_others();
    let Some(alertmanager) = Alertmanager::start() else { return };
    let mut bots = alertmanager.mesh("aaabc", &[]);
    bots[3..].iter_mut().for_each(Bot::kill);
    assert_eq!(alertmanager.first("firing"), ["bot-03/b", "bot-04/c"]);
    let _back = [3, 4].map(|number| bots[number].plan.start());
    let ends = || BTreeSet::from_iter(alertmanager.notifications("resolved").concat());
    eventually!(NOTIFIED_WITHIN * 2, || ends().len() == 2, "{:?}", ends());
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_rack_of_ten_dead_hosts_is_one_notification() {
    let _turn = beside_others();
    let Some(alertmanager) = Alertmanager::start() else { return };
    let mut bots =
        alertmanager.mesh("aaaaaaaaaaabbbbbbbbbb", &["--probe-interval=5s", "--pulse=off"]);
    bots[11..].iter_mut().for_each(Bot::kill);
    assert_eq!(
        alertmanager.first("firing"),
        Vec::from_iter((11..21).map(|n| format!("bot-{n}/b")))
    );
    // Two further bots have their turns in this time.
    throughout(secs(35), || assert_eq!(alertmanager.notifications("firing").len(), 1));
}
