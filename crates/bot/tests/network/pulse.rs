//! Tests the pulse with real packets. Most tests need root, iproute2 and iptables.

#![cfg(target_os = "linux")]

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::Value;

use crate::support::kernel;
use crate::support::lab::{Lab, inside};
use crate::support::{
    Bot, assert_contains, beside_others, eventually, get_json, mesh_of, plans_with, secs, settle,
    throughout, wait,
};

/// Results arrive with the next rows.
const FLAGS: [&str; 2] = ["--publish-interval", "2s"];
/// On a busy machine the pulse may rest for a minute, and then sees no fault.
const LIMIT: Duration = Duration::from_secs(300);

fn pulse(bot: &Bot) -> Value {
    get_json(bot.api(), "/api/v2/pulse").unwrap_or_default()
}

fn mesh(lab: &Lab) -> Vec<Bot> {
    let bots: Vec<_> =
        (1..=4).map(|number| lab.start_with(number, &FLAGS.map(String::from))).collect();
    settle(&bots);
    bots
}

/// Plays a fault while all nodes are watched, and returns the break that names its node.
fn play(bots: &[Bot], kind: &str, node: &str, fault: impl Fn()) -> Value {
    let is_it = |of: &&Value| of["kind"] == kind && of["location"]["nodes"] == Value::from([node]);
    let found = || pulse(&bots[0])["breaks"].as_array()?.iter().find(is_it).cloned();
    let is_named = || {
        pulse(&bots[0])["watched_nodes"] == bots.len() && {
            fault();
            wait(secs(25), || found().is_some()).is_some()
        }
    };
    eventually!(LIMIT, is_named, "no break {kind}: {:#}", pulse(&bots[0]));
    found().unwrap()
}

#[test]
fn breaks_pauses_and_cut_connections_are_distinguished_and_recorded() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(4) else { return };
    let bots = mesh(&lab);
    let iptables =
        |host: usize, rule: &str| assert!(inside(&lab.hosts[host], &format!("iptables {rule}")));
    let last = |millis| throughout(Duration::from_millis(millis), || ());

    play(&bots, "process_paused", "host-2", || {
        bots[1].signal("STOP");
        last(700);
        bots[1].signal("CONT");
    });
    let stalled = play(&bots, "stalled", "host-3", || {
        lab.cut(3, true);
        last(500);
        lab.cut(3, false);
    });
    assert_contains(
        stalled["summary"].as_str().unwrap(),
        &["All connections to and from host-3 stalled for"],
    );
    let past = |target| {
        let path = format!(
            "/api/v2/history?source=host-1&target={target}&from={}",
            stalled["at"].as_str().unwrap()
        );
        get_json(bots[0].api(), &path).unwrap_or_default()
    };
    let answer = || past("host-3")["answer"].to_string();
    eventually!(secs(60), || answer().contains("host-3: its link went down"), "{}", answer());
    assert_contains(&answer(), &["It was the network"]);
    assert!(past("host-3")["breaks"].as_array().unwrap().contains(&stalled));
    assert!(!past("host-4")["breaks"].as_array().unwrap().contains(&stalled));
    let events = || get_json(bots[0].api(), "/api/v2/events?from=-1h").unwrap_or_default();
    let is_recorded = || {
        events()["events"].as_array().is_some_and(|all| all.iter().any(|of| of["break"] == stalled))
    };
    eventually!(secs(30), is_recorded, "{:#}", events());

    play(&bots, "cut", "host-4", || {
        iptables(3, "-A INPUT -p tcp -j REJECT --reject-with tcp-reset");
        last(300);
        iptables(3, "-F INPUT");
    });
    let all = pulse(&bots[0]);
    let blames_paused =
        |of: &Value| of["kind"] == "stalled" && of["location"]["nodes"] == Value::from(["host-2"]);
    assert!(!all["breaks"].as_array().unwrap().iter().any(blames_paused), "{all:#}");

    // Both ends have recorded the break by now, each with its own estimate of the time.
    for bot in &bots {
        let own = pulse(bot)["breaks"].as_array().unwrap().clone();
        let past = get_json(bot.api(), "/api/v2/history?source=host-1&target=host-3&from=-1h");
        let past = past.unwrap()["breaks"].as_array().unwrap().clone();
        for found in own.iter().filter(|of| of["location"] == stalled["location"]) {
            assert!(past.contains(found), "{}: {found:#} is not in {past:#?}", bot.name());
        }
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_bot_without_a_pulse_is_left_alone_and_a_stranger_is_refused() {
    let _turn = beside_others();
    let mut plans = plans_with(3, &FLAGS);
    plans[2].add(&["--pulse", "off"]);
    let bots = mesh_of(&plans);
    let held = format!("{} has open connections to {}.", bots[0].name(), bots[1].name());
    eventually!(LIMIT, || pulse(&bots[0])["summary"] == held, "{:#}", pulse(&bots[0]));
    assert_contains(&pulse(&bots[2]).to_string(), &["has no pulse", "--pulse on"]);

    let before = bots[0].refusals("mesh_pulse");
    let mut stranger = TcpStream::connect(plans[0].mesh()).unwrap();
    stranger.write_all(b"CANARY-PULSE/1\r\n\r\n\0\0\0stranger").unwrap();
    assert_eq!(stranger.read(&mut [0; 16]).unwrap(), 0);
    eventually!(secs(30), || bots[0].refusals("mesh_pulse") > before, "it was not counted");
}
