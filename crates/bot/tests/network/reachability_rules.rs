//! Tests meshes with rules behind real firewalls, between hosts in network namespaces.
//!
//! This needs root, iproute2 and iptables. Otherwise the tests are skipped.

#![cfg(target_os = "linux")]

use crate::support::kernel;
use crate::support::lab::{Lab, inside};
use crate::support::{Bot, beside_others, eventually, secs};

const MESH_TOKEN: &str = "--mesh-token=a-mesh-token-for-tests-that-is-long-enough";

fn start(lab: &Lab, number: u8, flags: &[&str]) -> Bot {
    lab.start_with(number, &flags.iter().map(ToString::to_string).collect::<Vec<_>>())
}

/// Waits until the verdict of each bot has these words.
#[track_caller]
fn all_say(bots: &[Bot], words: &str, within: u64) {
    let sentences = || bots.iter().map(Bot::sentence).collect::<Vec<_>>();
    let is_said = || sentences().iter().all(|sentence| sentence.contains(words));
    eventually!(secs(within), is_said, "{words}: {:#?}", sentences());
}

#[test]
fn hosts_that_only_dial_out_are_never_dialled_and_their_death_is_named() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(5) else { return };
    lab.iptables(3, "-A INPUT -p tcp --dport 8081 -j DROP");
    let common = [MESH_TOKEN, "--tls=shared", "--reach=*->role=hub"];
    let behind_nat: &[&str] = &["--join-address=192.168.1.10:8081"];
    let own: [&[&str]; 5] =
        [&["--label=role=hub"], &["--label=role=hub"], &[], behind_nat, behind_nat];
    let mut bots: Vec<_> =
        (1..).zip(own).map(|(number, own)| start(&lab, number, &[&common, own].concat())).collect();
    all_say(&bots, "All 8 required paths among 5 nodes work", 60);

    lab.cut(5, true);
    all_say(&bots[..4], "has been silent", 25);
    all_say(&bots[..4], "host-5 ", 5);
    lab.cut(5, false);
    all_say(&bots, "All 8 required paths among 5 nodes work", 90);

    bots[..2].iter_mut().for_each(Bot::kill);
    all_say(&bots[2..], "cut off from", 60);
    assert_eq!(lab.dropped(3), 0);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_flushed_firewall_is_critical_until_it_is_back() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(3) else { return };
    let wall = format!("-A INPUT -s {} -p tcp --syn -j DROP", lab.address(1));
    lab.iptables(3, &wall);
    let flags = [MESH_TOKEN, "--tls=none", "--never=host-1->host-3"];
    let bots: Vec<_> = (1..=3).map(|number| start(&lab, number, &flags)).collect();
    let closed = "All 5 required paths among 3 nodes work, and 1 forbidden path is blocked";
    all_say(&bots, closed, 60);

    lab.iptables(3, "-F INPUT");
    all_say(&bots, "host-1 has been able to connect to host-3", 30);
    assert!(bots.iter().all(|bot| bot.incidents()[0]["severity"] == "critical"));
    lab.iptables(3, &wall);
    all_say(&bots, closed, 60);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_firewall_that_only_answers_handshakes_is_no_breach() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(3) else { return };
    // Only the handshake passes, and no data.
    let wall =
        format!("-A INPUT -s {} -p tcp --dport 8081 --tcp-flags PSH PSH -j DROP", lab.address(1));
    lab.iptables(3, &wall);
    let flags = [MESH_TOKEN, "--tls=none", "--never=host-1->host-3"];
    let bots: Vec<_> = (1..=3).map(|number| start(&lab, number, &flags)).collect();
    all_say(&bots, "and 1 forbidden path is blocked", 60);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_private_address_behind_another_nat_is_not_tested() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::NAT]) {
        return;
    }
    let Some(lab) = Lab::build(3) else { return };
    // host-2 has the private address of host-3 at its own site.
    assert!(inside(&lab.hosts[1], "ip addr add 192.168.1.23/32 dev lo"));
    let public = lab.address(33);
    // The hub gets the connections of host-3 from another address.
    lab.iptables(1, &format!("-t nat -A INPUT -s {} -j SNAT --to-source {public}", lab.address(3)));
    // host-2 is a join target, and should not be the one that admits host-3.
    lab.iptables(2, &format!("-A INPUT -s {} -j DROP", lab.address(3)));
    let common = [MESH_TOKEN, "--tls=none", "--reach=*->host-1", "--never=host-2->host-3:22"];
    let own: [&[&str]; 3] = [&[], &[], &["--join-address=192.168.1.23:8081"]];
    let bots: Vec<_> =
        (1..).zip(own).map(|(number, own)| start(&lab, number, &[&common, own].concat())).collect();
    all_say(&bots, "1 forbidden path can't be tested", 60);
}
