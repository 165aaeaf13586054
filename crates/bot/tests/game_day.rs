//! A short game day with real packets. It judges only the messages that the pager gets.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;

use crate::alerts::{cut, in_zones};
use crate::support::lab::{Lab, inside};
use crate::support::webhook::Webhook;
use crate::support::{Bot, beside_others, eventually, patience, secs, wait_at_rest};

const MINUTE: Duration = secs(60);

/// Five hosts in one zone, and a pager with the default options. No fault cuts off the pager.
struct Company {
    _bots: Vec<Bot>,
    pager: Webhook,
    lab: Lab,
}

impl Company {
    fn start() -> Option<Self> {
        let lab = Lab::build(5)?;
        let pager = Webhook::start_at(lab.address(254), None);
        let bots =
            in_zones(&lab, 5, |_| vec![format!("--alert-url=http://{}/hook", pager.address)]);
        Some(Self { _bots: bots, pager, lab })
    }

    /// The messages of each alert that was critical. A busy machine may cause warnings.
    fn alerts(&self) -> Vec<Vec<Value>> {
        let mut alerts: BTreeMap<String, Vec<Value>> = BTreeMap::new();
        for message in self.pager.got.lock().unwrap().iter() {
            alerts.entry(message["incident"]["id"].to_string()).or_default().push(message.clone());
        }
        alerts.retain(|_, all| all.iter().any(|one| one["incident"]["severity"] == "critical"));
        alerts.into_values().collect()
    }

    /// The texts of the ends of these alerts.
    fn ends(&self) -> Vec<String> {
        let ends =
            self.alerts().concat().into_iter().filter(|one| one["event"] == "incident_closed");
        ends.map(|end| end["text"].to_string()).collect()
    }

    fn has_text(&self, start: &str) -> bool {
        self.pager.texts().iter().any(|text| text.starts_with(start))
    }

    fn run_on(&self, host: usize, command: &str) {
        assert!(inside(&self.lab.hosts[host - 1], command), "{command}");
    }

    fn repair(&self, hosts: &[usize]) {
        for host in hosts {
            self.run_on(*host, "iptables -w -F INPUT");
        }
    }
}

#[test]
fn a_dead_switch_is_one_page_and_its_hosts_share_one_more() {
    let _turn = beside_others();
    let Some(company) = Company::start() else { return };
    let lab = &company.lab;
    if !(cut(lab, &[4], &[5]) && cut(lab, &[4, 5], &[1, 2, 3])) {
        return;
    }
    let have_told = || {
        let messages = company.alerts().concat();
        ["host-4", "host-5"].iter().all(|host| messages.iter().any(|one| one["node"] == *host))
    };
    eventually!(patience(MINUTE * 3), have_told, "{:#?}", company.pager.texts());
    company.repair(&[1, 2, 3, 4, 5]);
    eventually!(patience(MINUTE * 2), || company.ends().len() >= 2, "{:#?}", company.pager.texts());

    let texts = company.pager.texts();
    assert_eq!(company.alerts().len(), 2, "{texts:#?}");
    let names_both = |text: &String| {
        let headline = text.split(". ").next().unwrap_or_default();
        headline.starts_with("Critical")
            && headline.contains("host-4")
            && headline.contains("host-5")
    };
    assert!(texts.iter().any(names_both), "{texts:#?}");
    assert!(company.ends().iter().all(|end| end.contains("It lasted")), "{texts:#?}");
}

#[test]
fn an_outage_that_heals_to_a_loss_is_one_alert_until_the_repair() {
    let _turn = beside_others();
    let Some(company) = Company::start() else { return };
    if !cut(&company.lab, &[5], &[1, 2, 3, 4]) {
        return;
    }
    let is_reported = || company.has_text("Critical: host-5");
    eventually!(patience(MINUTE), is_reported, "{:#?}", company.pager.texts());
    let loss = "iptables -w -R INPUT 1 -m statistic --mode random --probability 0.2 -j DROP";
    let source = company.lab.address(5);
    for host in 1..=4 {
        company.run_on(host, &format!("{loss} -s {source}"));
    }
    company.run_on(5, loss);
    (2..=4).for_each(|_| company.run_on(5, "iptables -w -D INPUT 2"));
    // The alert of a repaired outage would end within this time.
    let ended = wait_at_rest(secs(50), 1, || !company.ends().is_empty());
    assert!(ended.is_none(), "{:#?}", company.pager.texts());

    company.repair(&[1, 2, 3, 4, 5]);
    let has_ended = || company.has_text("Resolved: host-5");
    eventually!(patience(MINUTE * 3), has_ended, "{:#?}", company.pager.texts());
    let texts = company.pager.texts();
    assert!(
        !texts.iter().any(|text| text.starts_with("Warning") && text.contains("host-5")),
        "{texts:#?}"
    );
}
