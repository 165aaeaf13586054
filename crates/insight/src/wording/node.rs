//! The sentences about causes in the matrix that blame one node.

use canary_core::{Failure, FailureDetail};

use super::rates::{LOOK_AT_FILTER, packets_lost, slow, some_connections};
use super::sentence::Draft;
use crate::format::{count, inflect, list, rounded_latency};
use crate::types::facts::pairs::{BadPairs, FailureSummary, NodeFacts, Reach, Shortage};
use crate::types::finding::Finding;
use crate::types::incident::{Kind, Subkind, Way};

const LOOK_FOR_REFUSER: &str =
    "look at the firewall in front of it, and for another machine with the same address";
const LACKS_RESOURCES: &str = "it lacks descriptors, ports or memory";

pub(super) fn describe(facts: &BadPairs, node: &NodeFacts, finding: &Finding) -> Draft {
    let summary = &facts.summary;
    let name = &node.name;
    match (finding.kind, finding.subkind) {
        (Kind::InboundBroken, Some(Subkind::NoNewConnections)) => Draft::new(
            format!("{name} is alive, but no new connection to or from it has worked"),
            no_new_connections_advice(node, summary),
        ),
        (Kind::BotDown, _) => unreachable(node, bot_down_advice(node, summary)),
        (Kind::NodeUnreachable, _) => unreachable(node, unreachable_advice(node, summary)),
        (Kind::HostCutOff, _) => cut_off(node, summary),
        (Kind::InboundBroken, _) => inbound_broken(node, summary),
        (Kind::OutboundBroken, _) => outbound_broken(node, summary),
        (_, Some(Subkind::AddressConflict)) => Draft::new(
            format!("two machines have answered at {}, the address of {name},", node.host),
            "give one of them another address",
        ),
        (_, Some(Subkind::SomeConnectionsFail)) => some_connections(
            facts,
            &way(node, facts.harmed),
            match facts.harmed {
                Some(_) => LOOK_AT_FILTER,
                None => "its link flaps, or one of several parallel paths to it is broken",
            },
        ),
        (Kind::NodeLossy, _) => {
            let way = way(node, facts.lost);
            let advice = match facts.harmed {
                Some(_) => LOOK_AT_FILTER,
                None => "look at its network interface and uplink",
            };
            packets_lost(facts, &way, &way, advice)
        }
        (Kind::ObserverUnreliable, _) => Draft::new(
            format!("{name} has had too little CPU time"),
            "it answers late, and the network is not to blame; look for a starved or throttled host",
        ),
        _ => slow(facts, &format!("{name} has been slow for all others"), slow_advice(facts, node)),
    }
}

/// Such as `to duck`. `None` stands for both directions.
pub(super) fn way(node: &NodeFacts, direction: Option<Way>) -> String {
    match direction {
        None => format!("to and from {}", node.name),
        Some(Way::From) => format!("from {}", node.name),
        Some(Way::To) => format!("to {}", node.name),
    }
}

fn shortage(shortage: Shortage) -> &'static str {
    match shortage {
        Shortage::Resources => LACKS_RESOURCES,
        Shortage::Stopped => {
            "it has stopped measuring: look at its limit of open files, memory and CPU"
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
        _ if node.refused_while_running || is_refused => LOOK_FOR_REFUSER,
        Some(Failure::Timeout | Failure::Unreachable) => {
            "look at its firewall and its connection tracking table"
        }
        failure => inbound_advice(failure),
    }
}

fn unreachable(node: &NodeFacts, advice: &str) -> Draft {
    let Reach { failing, working } = node.inbound;
    if node.others == 0 {
        return Draft::new(
            format!("{} has been silent", node.name),
            "it only dials out, and its calls have stopped; the host or its bot is down, or cut off",
        );
    }
    let for_which = match working {
        0 if node.others == 1 && node.peers.is_some() => {
            "for the one node that dials it".to_owned()
        }
        0 if node.peers.is_some() => format!("for the {} nodes that dial it", node.others),
        0 if failing <= 1 => "from here".to_owned(),
        0 if failing == node.others && failing == 2 => "for both others".to_owned(),
        0 if failing == node.others => format!("for all {failing} others"),
        0 => format!("for all {failing} others that tried"),
        _ => format!("for {failing} of {} others", failing + working),
    };
    Draft::new(format!("{} has been unreachable {for_which}", node.name), advice)
}

fn bot_down_advice(node: &NodeFacts, summary: &FailureSummary) -> &'static str {
    if node.refused_while_running {
        "the bot is down, or a firewall or another machine with the same address answers"
    } else if summary.main_failure() == Some(Failure::Identity) {
        "another node answers at its address: its bot is gone"
    } else if summary.failure_detail == Some(FailureDetail::Gateway) {
        "the proxy in front of it answers, the bot behind it is down"
    } else if node.is_rejected {
        "a firewall rejects the packets, so the bot may be up or down"
    } else {
        "the bot is down, the host is up"
    }
}

fn unreachable_advice(node: &NodeFacts, summary: &FailureSummary) -> &'static str {
    match (node.shortage, summary.failure_detail) {
        (Some(own), _) => shortage(own),
        (None, Some(FailureDetail::Accepted)) => "the host accepts connections, its bot hangs",
        (None, _) => "the host is down or cut off, or its bot hangs",
    }
}

fn cut_off(node: &NodeFacts, summary: &FailureSummary) -> Draft {
    let name = &node.name;
    if let Some(peers) = &node.peers {
        let label = peers.labels.first().map(|label| format!(" ({label})")).unwrap_or_default();
        let are = inflect(peers.nodes.len(), "that node is", "those nodes are");
        let otherwise = match summary.main_failure() {
            Some(Failure::Refused) => "a firewall refuses its connections",
            _ => "its own network is",
        };
        return Draft::new(
            format!("{name} has been cut off from {}{label}", list(&peers.nodes)),
            format!("{are} down, or {otherwise}; nothing is known of the others"),
        );
    }
    if summary.main_failure() == Some(Failure::Refused) {
        return Draft::new(
            format!("{name} has reached no other node"),
            "all others are down, or a firewall refuses its connections",
        );
    }
    let advice = if node.refused_while_running {
        format!("{LOOK_FOR_REFUSER}; nothing is known of the others")
    } else {
        "it reaches no other node; look at its network first, nothing is known of the others".into()
    };
    Draft::new(format!("{name} has been cut off"), advice)
}

fn inbound_broken(node: &NodeFacts, summary: &FailureSummary) -> Draft {
    let name = &node.name;
    let Reach { failing, working } = node.inbound;
    let all = failing + working;
    let head = match working {
        0 => format!("no other node has been able to connect to {name}"),
        _ => format!("{failing} of {all} others have not been able to connect to {name}"),
    };
    // A forwarder without a bot behind it closes each connection, which looks like a failed handshake.
    let known = if !node.is_alive && summary.main_failure() == Some(Failure::Tls) {
        "its port answers, but the bot may be down behind a proxy or port forwarder"
    } else if !node.is_alive {
        "it answers"
    } else if node.has_tried && node.shortage.is_none() {
        "it is alive and reaches others"
    } else {
        "it is alive"
    };
    let advice = node.shortage.map_or(inbound_advice(summary.main_failure()), shortage);
    Draft::new(head, format!("{known}; {advice}"))
}

fn inbound_advice(failure: Option<Failure>) -> &'static str {
    match failure {
        Some(Failure::Tls) => "look at its certificate, or with shared TLS at its mesh token",
        Some(Failure::Auth) => "look at its mesh token and its certificate authorities",
        Some(Failure::Dns) => "look at the name under which others dial it",
        Some(Failure::Protocol | Failure::Identity) => "something else answers at its address",
        Some(Failure::Refused) => LOOK_FOR_REFUSER,
        _ => "look at the firewall in front of it, and at its join address",
    }
}

fn outbound_broken(node: &NodeFacts, summary: &FailureSummary) -> Draft {
    let failing = node.outbound_failing;
    let unreached = match node.outbound_working {
        Some(0) => "any other node".to_owned(),
        Some(working) => format!("{failing} of {} others", failing + working),
        None => count(failing, "other"),
    };
    let known = if node.has_witness { "others reach it; " } else { "" };
    let advice = match summary.main_failure() {
        Some(Failure::Tls) => {
            "look at its certificate authorities and its clock, or with shared TLS at its mesh token"
        }
        Some(Failure::Auth) => "look at its mesh token and its certificate",
        Some(Failure::Dns) => "look at its resolver",
        Some(Failure::Local) => LACKS_RESOURCES,
        _ => "look at its firewall for outgoing connections and its routes",
    };
    Draft::new(
        format!("{} has not been able to connect to {unreached}", node.name),
        format!("{known}{advice}"),
    )
}

fn slow_advice(facts: &BadPairs, node: &NodeFacts) -> String {
    let Some(delay) = facts.delay else {
        return "look at its load, its network interface and its uplink".to_owned();
    };
    let way = way(node, Some(delay.way));
    let back = if delay.way == Way::From { "to" } else { "from" };
    let longer = rounded_latency(delay.longer_by);
    format!(
        "packets {way} take {longer} longer, packets {back} it do not; \
         look at its network interface and its uplink"
    )
}
