//! Tests hosts that come back and are refused. Every bot must report which node is refused and why,
//! and so must the refused node. Unrelated clients must not be reported. The bots run on separate
//! hosts.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::support::lab::Lab;
use crate::support::pki::{Authority, Directory, GOOD, flags};
use crate::support::puppet::{call, join_request, node};
use crate::support::{
    Bot, TOKEN, assert_exit, beside_others, bot_command, eventually, mesh_of, plans_with, secs,
    settle, trust, trust_exactly, wait,
};
use serde_json::Value;

/// The maximum time from the first refusal to the incident at every bot, on a busy machine.
const REPORTED_WITHIN: Duration = secs(60);

fn words(text: &[&str]) -> Vec<String> {
    text.iter().map(|word| (*word).to_owned()).collect()
}

/// Waits until the verdict of a bot has all these texts and this value of `healthy`.
fn says(bot: &Bot, healthy: bool, expected: &[&str]) {
    let is_reported = || {
        let verdict = bot.verdict();
        let text = verdict["verdict"].as_str().unwrap_or_default();
        verdict["healthy"] == healthy && expected.iter().all(|part| text.contains(part))
    };
    let said = wait(REPORTED_WITHIN, is_reported);
    assert!(said.is_some(), "{} says {:#} {:#?}", bot.name(), bot.verdict(), bot.incidents());
}

fn ids(bots: &[Bot], kind: &str) -> Vec<String> {
    let of = |bot: &Bot| {
        let incidents = bot.incidents();
        let [one] = &incidents[..] else { panic!("{} says {incidents:#?}", bot.name()) };
        assert_eq!((&one["kind"], &one["severity"]), (&kind.into(), &"critical".into()));
        one["id"].as_str().unwrap().to_owned()
    };
    bots.iter().map(of).collect()
}

#[test]
fn a_host_that_restarts_with_an_old_mesh_token_is_reported_by_every_bot_and_by_itself() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(4) else { return };
    let token = |token| words(&["--tls", "none", "--mesh-token", token]);
    let mut bots: Vec<_> =
        (1..=4).map(|number| lab.start_with(number, &token("new-token"))).collect();
    settle(&bots);
    // The third host is not a join target. The fourth host leaves, and comes back with an old
    // token.
    let mut gone = bots.pop().unwrap();
    gone.signal("TERM");
    assert!(gone.ended(REPORTED_WITHIN).is_some());
    let refused = lab.start_with(4, &token("old-token"));
    says(&refused, true, &["host-4 is waiting for its first peer"]);
    let address = lab.address(4).to_string();
    for bot in &bots {
        let expected = [
            "host-4 left at",
            &address,
            "has been unable to join the mesh since",
            "mesh token is wrong",
        ];
        says(bot, false, &expected);
    }
    let ids = ids(&bots, "node_refused");
    assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
    says(&refused, false, &["host-4 hasn't reached any other node since", "mesh token"]);
    let (directory, server) = (Directory::new(), refused.api().to_string());
    let status = ["status", "--server", &server, "--token-file", &directory.write("token", TOKEN)];
    assert_exit(&bot_command().args(status).output().unwrap(), 3, &[]);
    drop(refused);
    bots.push(lab.start_with(4, &token("new-token")));
    for bot in &bots {
        says(bot, true, &["All 4 nodes can reach each other."]);
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_host_with_another_token_for_shared_tls_is_reported_with_that_reason() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(2) else { return };
    let flags = |token: &str| {
        words(&["--tls", "shared", "--join-interval", "1s", "--mesh-token", &token.repeat(8)])
    };
    let (member, refused) = (lab.start_with(1, &flags("ours")), lab.start_with(2, &flags("mine")));
    refused.wait_for_log(REPORTED_WITHIN, "it has a different mesh token");
    let is_reported = || {
        let text = format!("{:?}", member.incidents());
        ["node_refused", "mesh token is wrong", &lab.address(2).to_string()]
            .iter()
            .all(|part| text.contains(part))
    };
    eventually!(REPORTED_WITHIN, is_reported, "{:#?}", member.incidents());
}

/// Writes the certificate of a host, trusts its API, and returns its flags.
fn secured(
    lab: &Lab,
    directory: &Directory,
    number: u8,
    ca: &str,
    own: &(String, String),
) -> Vec<String> {
    trust(SocketAddr::new(lab.address(number), 8080), ca);
    flags(directory, &format!("host-{number}"), ca, own)
}

fn names(lab: &Lab, number: u8) -> (String, String) {
    (format!("host-{number}"), lab.address(number).to_string())
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_certificate_that_expires_is_named_first_by_every_bot() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let start = |number: u8| {
        let (name, address) = names(&lab, number);
        let hosts = [&*name, &*address];
        let own = match number {
            3 => authority.issue_for(&name, &hosts, 25),
            _ => authority.issue(&name, &hosts, GOOD),
        };
        let flags = secured(&lab, &directory, number, &authority.pem(), &own);
        // The API also uses the expired certificate, so the client has to trust exactly this one.
        trust_exactly(SocketAddr::new(lab.address(number), 8080), &own.0);
        lab.start_with(number, &flags)
    };
    let bots: Vec<_> = (1..=3).map(start).collect();
    settle(&bots);
    for bot in &bots {
        says(bot, false, &["The certificate for host-3 has expired"]);
    }
    // The report must stay when the node is silent.
    let silent = || bots[..2].iter().all(|bot| bot.incidents().len() == 1);
    eventually!(REPORTED_WITHIN, silent, "{:#?}", bots[0].incidents());
    let (name, address) = names(&lab, 3);
    let own = authority.issue(&name, &[&name, &address], GOOD);
    secured(&lab, &directory, 3, &authority.pem(), &own);
    for bot in &bots {
        says(bot, true, &["All 3 nodes can reach each other."]);
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_host_that_restarts_with_a_certificate_of_another_authority_is_reported() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let start = |number: u8, authority: &Authority| {
        let (name, address) = names(&lab, number);
        let own = authority.issue(&name, &[&name, &address], GOOD);
        lab.start_with(number, &secured(&lab, &directory, number, &authority.pem(), &own))
    };
    let mut bots: Vec<_> = (1..=3).map(|number| start(number, &authority)).collect();
    settle(&bots);
    let mut gone = bots.pop().unwrap();
    gone.signal("TERM");
    assert!(gone.ended(REPORTED_WITHIN).is_some());
    let refused = start(3, &Authority::new("another authority"));
    for bot in &bots {
        says(
            bot,
            false,
            &["host-3 left at", "has been unable to join the mesh since", "--ca-cert-path"],
        );
    }
    says(&refused, false, &["host-3 hasn't reached any other node since", "--ca-cert-path"]);
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn an_unknown_client_opens_at_most_one_incident_that_is_not_critical() {
    let _turn = beside_others();
    let plans = plans_with(2, &["--mesh-token", "of-the-mesh"]);
    let bots = mesh_of(&plans);
    let port = plans[0].mesh();
    // Simulates port scans, health checks and browsers.
    let low_impact = || {
        drop(TcpStream::connect(port));
        let asked = call(port, "Identify", &[]);
        assert!([401, 429].contains(&asked.unwrap().0));
        false
    };
    // A node that joined within the last minute might be the client, admitted at last. So this also
    // lets both nodes grow older than that.
    assert!(wait(secs(60), low_impact).is_none());
    for bot in &bots {
        assert_eq!(bot.incidents(), Vec::<Value>::new());
    }
    let mut number = 0;
    let reported = || {
        number += 1;
        let name = format!("buy-now-{number}");
        let join = join_request(&node(&name, "127.0.0.1:9", 1, number));
        let _ = call(port, "Join", &join);
        bots.iter().all(|bot| !bot.incidents().is_empty())
    };
    eventually!(REPORTED_WITHIN, reported);
    for bot in &bots {
        let [incident] = &bot.incidents()[..] else { panic!("{:#?}", bot.incidents()) };
        assert_eq!(
            (&incident["kind"], &incident["severity"]),
            (&"node_refused".into(), &"warning".into())
        );
        assert!(!incident.to_string().contains("buy-now"), "{incident:#}");
        assert_eq!(bot.verdict()["healthy"], true);
    }
    let is_marked = |bot: &Bot| match &bot.incidents()[..] {
        [incident] => incident.to_string().contains("It has stopped trying"),
        _ => false,
    };
    eventually!(REPORTED_WITHIN, || bots.iter().all(is_marked), "{:#?}", bots[0].incidents());
}
