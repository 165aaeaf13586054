//! The sentences about causes in the matrix that blame one node.

use std::fmt::Display;

use canary_core::{Failure, FailureDetail};

use super::rates::{CHECK_FILTER, packets_lost, slow, some_connections};
use super::sentence::Draft;
use crate::format::{count, inflect, list, rounded_latency};
use crate::types::facts::pairs::{BadPairs, FailureSummary, NodeFacts, Reach, Shortage};
use crate::types::finding::Finding;
use crate::types::incident::{Cut, Kind, Way};

const CHECK_REFUSER: &str = "Check its firewall, and look for another host with the same address";
const LACKS_RESOURCES: &str =
    "It has run out of file descriptors, ports or memory. Check those limits on the host";
const OTHERS_UNKNOWN: &str = "The state of the other nodes is unknown";

pub(super) fn describe(facts: &BadPairs, node: &NodeFacts, finding: &Finding) -> Draft {
    let summary = &facts.summary;
    let name = &node.name;
    let who = with_address(node);
    match finding.kind {
        Kind::NoNewConnections => Draft::new(
            format!("{who} is up, but no new connection to or from it has worked"),
            no_new_connections_advice(node, summary),
        ),
        Kind::BotDown => unreachable(node, bot_down_advice(node, summary)),
        Kind::NodeUnreachable => unreachable(node, unreachable_advice(node, summary)),
        Kind::HostCutOff => cut_off(node, summary),
        Kind::InboundBroken | Kind::HostExhausted(Cut::Inbound) => inbound_broken(node, summary),
        Kind::OutboundBroken | Kind::HostExhausted(_) => outbound_broken(node, summary),
        Kind::AddressConflict => Draft::new(
            format!("Two hosts have been responding at the address of {who}"),
            "Give one of them a different address",
        ),
        Kind::SomeConnectionsFail(_) => some_connections(
            facts,
            &way(&who, facts.impacted),
            match facts.impacted {
                Some(_) => CHECK_FILTER,
                None => "Check for a flapping link, or a broken one among parallel paths to it",
            },
        ),
        Kind::NodeLossy => {
            let advice = match facts.impacted {
                Some(_) => CHECK_FILTER,
                None => "Check its network interface and uplink",
            };
            packets_lost(facts, &way(&who, facts.lost), &way(name, facts.lost), advice)
        }
        Kind::ObserverUnreliable => Draft::new(
            format!("{who} has been starved of CPU"),
            "It responds late, but the network isn't the cause. Check the host's load and CPU limits",
        ),
        _ => slow(facts, &format!("to {who} from all other nodes"), slow_advice(facts, node)),
    }
}

/// Such as `duck (10.0.0.1)`.
fn with_address(NodeFacts { name, host, .. }: &NodeFacts) -> String {
    if host == name.as_str() { name.to_string() } else { format!("{name} ({host})") }
}

/// Such as `to duck`. `None` stands for both directions.
pub(super) fn way(node: impl Display, direction: Option<Way>) -> String {
    match direction {
        None => format!("to and from {node}"),
        Some(Way::From) => format!("from {node}"),
        Some(Way::To) => format!("to {node}"),
    }
}

fn shortage(shortage: Shortage) -> &'static str {
    match shortage {
        Shortage::Resources => LACKS_RESOURCES,
        Shortage::Stopped => {
            "Its bot has stopped measuring. Check its limits for open files, memory and CPU"
        }
    }
}

fn no_new_connections_advice(node: &NodeFacts, summary: &FailureSummary) -> &'static str {
    if let Some(own) = node.shortage {
        return shortage(own);
    }
    // Only half of its pairs lead to it. A full table drops connections, and refuses none.
    let mut failures = summary.failures.iter();
    let is_refused =
        failures.any(|one| one.failure == Failure::Refused && 4 * one.count > summary.pairs);
    match summary.main_failure() {
        _ if node.refused_while_running || is_refused => CHECK_REFUSER,
        Some(Failure::Timeout | Failure::Unreachable) => {
            "Check its firewall and its conntrack table"
        }
        failure => inbound_advice(failure),
    }
}

fn unreachable(node: &NodeFacts, advice: &str) -> Draft {
    let Reach { failing, working } = node.inbound;
    let who = with_address(node);
    if node.others == 0 {
        return Draft::new(
            format!("{who} has been silent"),
            "It only makes outbound connections, and those have stopped. The host or its bot may \
             be down or cut off",
        );
    }
    let sources = match working {
        0 if node.others == 1 && node.peers.is_some() => {
            "the only node that connects to it".to_owned()
        }
        0 if node.peers.is_some() => format!("the {} nodes that connect to it", node.others),
        0 if failing <= 1 => "this node".to_owned(),
        0 if failing == node.others && failing == 2 => "both other nodes".to_owned(),
        0 if failing == node.others => format!("all {failing} other nodes"),
        0 if failing == 2 => "both nodes that tried".to_owned(),
        0 => format!("all {failing} nodes that tried"),
        _ => format!("{failing} of {} other nodes", failing + working),
    };
    Draft::new(format!("{who} has been unreachable from {sources}"), advice)
}

fn bot_down_advice(node: &NodeFacts, summary: &FailureSummary) -> &'static str {
    if node.refused_while_running {
        "Either its bot is down, or a firewall or another host with the same address is responding"
    } else if summary.main_failure() == Some(Failure::Identity) {
        "Its bot is gone, and a different node now responds at its address"
    } else if summary.failure_detail == Some(FailureDetail::Gateway) {
        "The proxy in front of it responds, but the bot behind it is down"
    } else if node.is_rejected {
        "A firewall is rejecting the packets, so the bot itself may still be running"
    } else {
        "The host is up, but its bot isn't running. Check the canary-bot service there"
    }
}

fn unreachable_advice(node: &NodeFacts, summary: &FailureSummary) -> &'static str {
    match (node.shortage, summary.failure_detail) {
        (Some(own), _) => shortage(own),
        (None, Some(FailureDetail::Accepted)) => {
            "The host accepts connections, but its bot is hung"
        }
        (None, _) => "The host may be down or cut off, or its bot may be hung",
    }
}

fn cut_off(node: &NodeFacts, summary: &FailureSummary) -> Draft {
    let name = &node.name;
    let who = with_address(node);
    let is_refused = summary.main_failure() == Some(Failure::Refused);
    let firewall = format!("a firewall is refusing connections from {name}");
    if let Some(peers) = &node.peers {
        let label = peers.labels.first().map(|label| crate::format::label(label));
        let label = label.map(|label| format!(" ({label})")).unwrap_or_default();
        let are = inflect(peers.nodes.len(), "that node is", "those nodes are");
        let otherwise = if is_refused { firewall } else { format!("{name} has lost its network") };
        return Draft::new(
            format!("{who} has been cut off from {}{label}", list(&peers.nodes)),
            format!("Either {are} down, or {otherwise}. {OTHERS_UNKNOWN}"),
        );
    }
    let advice = if is_refused {
        format!("Either all other bots are down, or {firewall}")
    } else if node.refused_while_running {
        format!("{CHECK_REFUSER}. {OTHERS_UNKNOWN}")
    } else {
        format!("Either {name} is cut off or the others are down. Check {name}'s network first")
    };
    Draft::new(format!("{who} hasn't reached any other node"), advice)
}

fn inbound_broken(node: &NodeFacts, summary: &FailureSummary) -> Draft {
    let who = with_address(node);
    let Reach { failing, working } = node.inbound;
    let all = failing + working;
    let head = match working {
        0 => format!("No other node has been able to connect to {who}"),
        _ => format!("{failing} of {all} other nodes have been unable to connect to {who}"),
    };
    // A forwarder without a bot behind it closes each connection, which looks like a failed handshake.
    let known = if !node.is_alive && summary.main_failure() == Some(Failure::Tls) {
        "Its port is open, but the bot may be down behind a proxy or port forwarder"
    } else if !node.is_alive {
        "The host responds"
    } else if node.has_tried && node.shortage.is_none() {
        "The node is up, and its outbound connections work"
    } else {
        "The node is up"
    };
    let advice = node.shortage.map_or(inbound_advice(summary.main_failure()), shortage);
    Draft::new(head, format!("{known}. {advice}"))
}

fn inbound_advice(failure: Option<Failure>) -> &'static str {
    match failure {
        Some(Failure::Tls) => "Check its certificate, or its mesh token if you use --tls shared",
        Some(Failure::Auth) => "Check its mesh token and its CA certificates",
        Some(Failure::Dns) => "Check the DNS name that other nodes use for it",
        Some(Failure::Protocol | Failure::Identity) => {
            "Something else is responding at its address"
        }
        Some(Failure::Refused) => CHECK_REFUSER,
        _ => "Check its inbound firewall rules and its --join-address",
    }
}

fn outbound_broken(node: &NodeFacts, summary: &FailureSummary) -> Draft {
    let failing = node.outbound_failing;
    let unreached = match node.outbound_working {
        Some(0) => "any other node".to_owned(),
        Some(working) => format!("{failing} of {} other nodes", failing + working),
        None => count(failing, "other node"),
    };
    let known = if node.has_witness { "Other nodes can still reach it. " } else { "" };
    let advice = match summary.main_failure() {
        Some(Failure::Tls) => {
            "Check its CA certificates and its clock, or its mesh token if you use --tls shared"
        }
        Some(Failure::Auth) => "Check its mesh token and its certificate",
        Some(Failure::Dns) => "Check its DNS resolver",
        Some(Failure::Local) => LACKS_RESOURCES,
        _ => "Check its outbound firewall rules and its routes",
    };
    Draft::new(
        format!("{} has been unable to connect to {unreached}", with_address(node)),
        format!("{known}{advice}"),
    )
}

fn slow_advice(facts: &BadPairs, node: &NodeFacts) -> String {
    let Some(delay) = facts.delay else {
        return "Check its load, its network interface and its uplink".to_owned();
    };
    let way = way(&node.name, Some(delay.way));
    let longer = rounded_latency(delay.longer_by);
    format!(
        "Only packets {way} are delayed, by {longer}. Check its network interface and its uplink"
    )
}
