//! Traces routes over real routers in network namespaces.
//!
//! This needs root, iproute2 and iptables. Otherwise the tests are skipped.

#![cfg(target_os = "linux")]

use crate::support::kernel;
use crate::support::routers::Routers;
use crate::support::{Bot, beside_others, eventually, get_json, patience, secs, settle, wait};
use serde_json::Value;

/// The route between the duck and the owl, as one bot shows it.
fn route(bot: &Bot) -> Value {
    get_json(bot.api(), "/api/v2/route?source=duck&target=owl").unwrap_or_default()
}

/// The addresses of the routers in a trace, with `-` for one that did not answer.
fn routers(trace: &Value) -> Vec<String> {
    let hops = trace["hops"].as_array().map_or(&[][..], Vec::as_slice);
    hops.iter().map(|hop| hop["address"].as_str().unwrap_or("-").to_owned()).collect()
}

/// A fault of the router in the middle.
struct Fault {
    name: &'static str,
    rule: &'static str,
    rule_ipv6: &'static str,
    /// How the traces in both directions end.
    end: &'static str,
    /// The routers that the trace from the duck names.
    named: &'static [&'static str],
}

const FAULTS: &[Fault] = &[
    Fault {
        name: "a dead hop",
        rule: "PREROUTING -t raw -p tcp -j DROP",
        rule_ipv6: "PREROUTING -t raw -p tcp -j DROP",
        end: "silent",
        named: &["r1"],
    },
    Fault {
        name: "a hop that forwards nothing",
        rule: "FORWARD -p tcp -j DROP",
        rule_ipv6: "FORWARD -p tcp -j DROP",
        end: "silent",
        named: &["r1", "r2"],
    },
    Fault {
        name: "a firewall that rejects",
        rule: "FORWARD -p tcp -j REJECT --reject-with icmp-admin-prohibited",
        rule_ipv6: "FORWARD -p tcp -j REJECT --reject-with icmp6-adm-prohibited",
        end: "rejected",
        named: &["r1", "r2"],
    },
    Fault {
        name: "a silent router",
        rule: "OUTPUT -p icmp --icmp-type time-exceeded -j DROP",
        rule_ipv6: "OUTPUT -p icmpv6 --icmpv6-type time-exceeded -j DROP",
        end: "reached",
        named: &["r1", "-", "r3"],
    },
];

fn trace_faults(is_ipv6: bool) {
    if kernel::lacks(&[if is_ipv6 { kernel::IPV6_FIREWALL } else { kernel::FIREWALL }]) {
        return;
    }
    let Some(lab) = Routers::build(is_ipv6) else { return };
    let bots = ["swan", "duck", "owl"].map(|host| lab.start(host));
    settle(&bots);
    // The addresses of the routers as the duck sees them.
    let address = |router: &&str| match *router {
        "r1" => lab.towards("r1", "duck").to_string(),
        "r2" => lab.towards("r2", "r1").to_string(),
        "r3" => lab.towards("r3", "r2").to_string(),
        silent => silent.to_owned(),
    };
    let whole: Vec<_> = ["r1", "r2", "r3"].iter().map(address).collect();
    let is_whole = || {
        let route = route(&bots[0]);
        routers(&route["there"]["now"]) == whole && route["back"]["now"]["end"] == "reached"
    };
    eventually!(secs(30), is_whole, "{:#}", route(&bots[0]));
    for Fault { name, rule, rule_ipv6, end, named } in FAULTS {
        let rule = if is_ipv6 { rule_ipv6 } else { rule };
        lab.rule("r2", true, rule);
        let named: Vec<_> = named.iter().map(address).collect();
        let is_found = || {
            // The swan reaches both nodes. The duck asks the owl through the swan.
            bots[..2].iter().all(|bot| {
                let route = route(bot);
                let (there, back) = (&route["there"]["now"], &route["back"]["now"]);
                let is_of_failure = |trace: &Value| trace["is_of_failure"] == (*end != "reached");
                there["end"] == *end
                    && back["end"] == *end
                    && routers(there) == named
                    && is_of_failure(there)
                    && is_of_failure(back)
            })
        };
        let found = wait(patience(secs(60)), is_found);
        let route_now = route(&bots[1]);
        eprintln!("{name}: found after {found:.0?}: {}", route_now["answer"]);
        assert!(found.is_some(), "{name}: {route_now:#}");
        if *end != "reached" {
            assert_eq!(routers(&route_now["there"]["before"]), whole, "{name}");
        }
        lab.rule("r2", false, rule);
        eventually!(secs(60), is_whole, "{name} is over: {:#}", route(&bots[0]));
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_lost_packet_of_a_trace_is_no_additional_router() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::TTL_AND_LIMIT_MATCHES]) {
        return;
    }
    let Some(lab) = Routers::build(false) else { return };
    let bots = ["swan", "duck", "owl"].map(|host| lab.start(host));
    settle(&bots);
    // Drops the first packet of the duck that has just enough hops to reach the owl.
    let duck = lab.address("duck");
    let first = "-m ttl --ttl-eq 3 -m limit --limit 1/hour --limit-burst 1";
    lab.rule("r2", true, &format!("PREROUTING -t raw -s {duck} -p tcp {first} -j DROP"));
    let route = route(&bots[0]);
    assert_eq!(route["there"]["now"]["end"], "reached", "{route:#}");
    assert_eq!(routers(&route["there"]["now"]).len(), 3, "{route:#}");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn routers_that_share_an_address_are_a_loop_only_if_packets_expire() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::NFTABLES]) {
        return;
    }
    let Some(lab) = Routers::build(false) else { return };
    let bots = ["swan", "duck", "owl"].map(|host| lab.start(host));
    settle(&bots);
    let shared = lab.towards("r1", "duck").to_string();
    let rules = format!(
        "nft add table ip same; add chain ip same out {{ type filter hook postrouting priority 300; }}; \
        add rule ip same out icmp type time-exceeded ip saddr set {shared}"
    );
    lab.run("r1", &rules);
    let trace = || route(&bots[0])["there"]["now"].clone();
    eventually!(secs(30), || routers(&trace()) == [&*shared; 3], "{}", trace());
    assert_eq!(trace()["end"], "reached");
    let (owl, back) = (lab.address("owl"), lab.towards("r1", "r2"));
    lab.run("r2", &format!("ip route replace {owl}/32 via {back}"));
    eventually!(secs(60), || trace()["end"] == "loop", "{}", trace());
}

#[test]
fn a_trace_names_the_router_behind_which_packets_end() {
    let _turn = beside_others();
    trace_faults(false);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_trace_names_the_router_behind_which_packets_end_with_ipv6() {
    let _turn = beside_others();
    trace_faults(true);
}
