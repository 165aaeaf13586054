//! The sentences about causes in the matrix. Those that blame one node are in `node.rs`.

use canary_core::{Failure, FailureDetail, PortShare, Wall};

use super::doubt::rival;
use super::rates::{CHECK_FILTER, latency, packets_lost, slow, some_connections};
use super::sentence::{Clause, Draft};
use super::{node, quorum, route};
use crate::format::{clock, count, grouped, inflect, list, rounded_latency};
use crate::model::Layer;
use crate::types::facts::pairs::{
    BadPairs, CulpritFacts, FailureCount, GroupsFacts, NamedSide, PairsRemark, PathFacts,
    SharedFacts,
};
use crate::types::finding::Finding;
use crate::types::incident::{Cut, Kind, Pairs, PathSymptom, Way};

const CHECK_LINK: &str = "Check the link between them";

pub(super) fn describe(facts: &BadPairs, finding: &Finding) -> Draft {
    let some_fail = matches!(finding.kind, Kind::SomeConnectionsFail(_));
    let mut draft = match (&facts.culprit, facts.summary.rates.same_ports) {
        (_, Some(ports)) if some_fail => parallel_link(facts, ports),
        _ if facts.layer == Layer::Large => large_lost(facts),
        (CulpritFacts::Shared(shared), _) => describe_shared(facts, shared, finding),
        (CulpritFacts::Node(node), _) => node::describe(facts, node, finding),
        (CulpritFacts::Path(path), _) => describe_path(facts, path, finding),
        (CulpritFacts::Groups(groups), _) => describe_groups(facts, groups, finding),
    };
    let detail = match (&facts.culprit, facts.summary.failure_detail) {
        (CulpritFacts::Path(_), Some(FailureDetail::Accepted)) => "connected, but no response",
        _ => facts.summary.main_failure().map(failure).unwrap_or_default(),
    };
    detail.clone_into(&mut draft.detail);
    draft.evidence = evidence(facts, finding);
    if let CulpritFacts::Groups(groups) = &facts.culprit
        && groups.both_ways
    {
        draft.sides = Some(Ends::of_groups(groups, short_side).both);
    }
    draft
}

pub(super) fn add_remark(remark: &PairsRemark, draft: &mut Draft) {
    match remark {
        PairsRemark::JumpHost { jump, host } => {
            draft.append(format!("You can still log in with `ssh -J {jump} {host}`"));
        }
        PairsRemark::Quorums { listed, more } => draft.insert(quorum::majorities(listed, *more)),
        PairsRemark::Route(faulty) => route::add(faulty, draft),
        PairsRemark::Counts { layer, bad, all, comes_and_goes } => {
            let flaw = match layer {
                Layer::Slow => "were slow",
                Layer::Large => "lost large packets after smaller ones had arrived",
                Layer::Failing | Layer::Lossy => "lost a packet or failed",
            };
            let when =
                if *comes_and_goes { ", not counting the quiet periods in between" } else { "" };
            draft.evidence.push(format!("{bad} of {all:.0} probes {flaw}{when}"));
        }
        PairsRemark::Rival(other) => {
            draft.insert(format!("It could also be {}", rival(other.as_ref())));
        }
    }
}

/// A change of latency that is no incident.
pub(crate) fn latency_notice(facts: &BadPairs, since: Wall, now: Wall) -> String {
    let way = way(&facts.culprit);
    format!("Round trips {way} have been taking {} since {}.", latency(facts), clock(since, now))
}

fn evidence(facts: &BadPairs, finding: &Finding) -> Vec<String> {
    let summary = &facts.summary;
    let Pairs { explained, contradicting, .. } = finding.pairs;
    let mut lines = vec![match explained + contradicting {
        1 => "one path is affected".to_owned(),
        all => format!("{explained} of {all} paths are affected"),
    }];
    if !summary.failures.is_empty() {
        lines.push(how_they_fail(&summary.failures));
    }
    let is_broken =
        matches!(finding.kind.symptom(), PathSymptom::Failing(Cut::Inbound | Cut::Outbound));
    if let CulpritFacts::Node(node) = &facts.culprit
        && (is_broken || finding.kind.is_down())
    {
        let row = if node.is_heard {
            "the node's results still arrive"
        } else {
            "no results arrive from the node"
        };
        lines.push(format!("{row}, and the mesh lists it as {}", node.status.as_str()));
    }
    if summary.streak > 1 && !summary.failures.is_empty() {
        lines.push(format!("up to {} probes in a row have failed", summary.streak));
    }
    lines
}

pub(super) fn how_they_fail(failures: &[FailureCount]) -> String {
    let counts = failures
        .iter()
        .map(|one| format!("{} ({})", failure(one.failure), count(one.count, "path")));
    format!("errors: {}", counts.collect::<Vec<_>>().join(", "))
}

pub(super) fn failure(kind: Failure) -> &'static str {
    match kind {
        Failure::Dns => "DNS lookup failed",
        Failure::Refused => "connection refused",
        Failure::Unreachable => "network unreachable",
        Failure::Timeout => "timeout",
        Failure::Tls => "TLS handshake failed",
        Failure::Reset => "connection reset",
        Failure::Protocol => "unexpected protocol",
        Failure::Auth => "authentication failed",
        Failure::Identity => "a different node responded",
        Failure::Local => "local error",
        Failure::PortOpen => "the port is open, but should be closed",
        Failure::TooLarge => "large packets are dropped",
        _ => "unknown error",
    }
}

/// Where to look if the failures are not those of a network.
fn outside_network(facts: &BadPairs) -> Option<&'static str> {
    match facts.summary.main_failure()? {
        Failure::Dns => Some("the DNS servers and the records for these hosts"),
        Failure::Local => Some("these hosts for exhausted ports, file descriptors or memory"),
        Failure::Auth => Some("the mesh tokens and the CA certificates"),
        _ => None,
    }
}

/// Small packets arrive, and large ones do not.
fn large_lost(facts: &BadPairs) -> Draft {
    let packets = match facts.summary.packet_bytes_max {
        Some(bytes_max) => format!("Packets larger than {} bytes", grouped(bytes_max.into())),
        None => "Large packets".to_owned(),
    };
    let location = match facts.culprit {
        _ if facts.summary.rates.bad_share > 0.0 => {
            "each parallel link, because some connections work"
        }
        CulpritFacts::Node(_) => "its network interface and its uplink",
        CulpritFacts::Shared(_) => "what these paths share, such as a tunnel or an overlay",
        CulpritFacts::Path(_) | CulpritFacts::Groups(_) => "the links between them",
    };
    Draft::new(
        format!("{packets} {} have been dropped", way(&facts.culprit)),
        format!(
            "Small packets get through, so this is an MTU black hole, which makes TLS and database \
             connections hang. Check the MTU of {location}"
        ),
    )
}

/// The connections from the same source ports fail every time.
fn parallel_link(facts: &BadPairs, PortShare { tried, failed }: PortShare) -> Draft {
    let way = way(&facts.culprit);
    let have = inflect(failed.into(), "has", "have");
    Draft::new(
        format!("{failed} of {tried} test connections {way} {have} been failing"),
        "The same source ports fail every time, so one of several parallel links is broken (ECMP \
         or LAG)",
    )
}

fn describe_shared(facts: &BadPairs, shared: &SharedFacts, finding: &Finding) -> Draft {
    let way = way(&facts.culprit);
    let part = if shared.groups > 1 {
        "the network core"
    } else {
        "what all hosts share, such as a switch or an overlay"
    };
    let advice = format!("Check {}", outside_network(facts).unwrap_or(part));
    match finding.kind {
        Kind::Partition | Kind::PathsNotResolved(_) => {
            Draft::new(format!("New connections {way} have been failing"), advice)
        }
        Kind::GroupSlow => slow(facts, &way, advice),
        Kind::SomeConnectionsFail(_) => some_connections(facts, &way, advice),
        _ => packets_lost(facts, &way, &way, advice),
    }
}

fn describe_path(facts: &BadPairs, path: &PathFacts, finding: &Finding) -> Draft {
    let PathFacts { source, target, both_ways, .. } = path;
    let ends = Ends::of_path(path);
    let advice = if path.has_others {
        "Their other paths are fine, so check the route between them"
    } else {
        CHECK_LINK
    };
    match finding.kind {
        Kind::PathFailing if *both_ways => {
            let others = if path.has_others { "Both can reach other nodes. " } else { "" };
            Draft::new(
                format!("{source} and {target} have been unable to reach each other"),
                format!("{others}Check the firewalls and routes between them"),
            )
        }
        Kind::PathFailing => {
            let back = if path.back_works {
                "The other direction works"
            } else {
                "The other direction hasn't been measured"
            };
            let others = if path.has_others { ", and both can reach other nodes" } else { "" };
            Draft::new(
                format!("{source} has been unable to connect to {target}"),
                format!("{back}{others}. Check the firewall between them"),
            )
        }
        Kind::SomeConnectionsFail(_) => some_connections(facts, &ends.way(None), advice),
        Kind::PathLossy => {
            let way = ends.way(facts.lost);
            packets_lost(facts, &way, &way, advice)
        }
        _ => slow_between(facts, &ends, advice),
    }
}

fn describe_groups(facts: &BadPairs, groups: &GroupsFacts, finding: &Finding) -> Draft {
    let ends = Ends::of_groups(groups, side);
    match finding.kind {
        Kind::Partition | Kind::PathsNotResolved(Cut::Partition) => {
            partition(facts, groups, &finding.pairs)
        }
        Kind::OneWay | Kind::PathsNotResolved(_) => {
            let location = outside_network(facts).unwrap_or("the firewall between them");
            let back = if groups.has_way_back { "The other direction works. " } else { "" };
            Draft::new(
                format!("No connection from {} to {} has worked", ends.from, ends.to),
                format!("{back}Check {location}"),
            )
        }
        Kind::SomeConnectionsFail(_) => {
            let advice = match facts.impacted {
                Some(_) => CHECK_FILTER,
                None => "Check for a flapping link, or a broken one among parallel paths",
            };
            some_connections(facts, &ends.way(None), advice)
        }
        Kind::GroupLossy => {
            let advice = if facts.impacted.is_some() { CHECK_FILTER } else { CHECK_LINK };
            let short_way = Ends::of_groups(groups, short_side).way(facts.lost);
            packets_lost(facts, &ends.way(facts.lost), &short_way, advice)
        }
        _ => slow_between(facts, &ends, CHECK_LINK),
    }
}

fn slow_between(facts: &BadPairs, ends: &Ends, advice: &str) -> Draft {
    let Some(delay) = facts.delay else {
        // If only one side measures it, nothing shows in which direction packets are slow.
        return slow(facts, &ends.way(None), advice);
    };
    let way = ends.way(Some(delay.way));
    let longer = rounded_latency(delay.longer_by);
    let direction = format!("Only packets {way} are delayed, by {longer}");
    let mut draft = slow(facts, &format!("between {}", ends.both), direction);
    draft.append(advice);
    draft
}

fn partition(facts: &BadPairs, groups: &GroupsFacts, pairs: &Pairs) -> Draft {
    let both = Ends::of_groups(groups, side).both;
    let head = format!("Connections between {both} have been failing");
    let is_complete = groups.bridges.is_empty() && pairs.contradicting == 0;
    if is_complete && let Some(silent_nodes) = groups.silent_nodes {
        return Draft::new(head, silent_side(facts, silent_nodes));
    }
    let all = pairs.explained + pairs.contradicting;
    let extent = match groups.bridges.len() {
        0 if is_complete => "Nothing gets through in either direction".to_owned(),
        0 => {
            let work = inflect(pairs.contradicting, "works", "work");
            format!("{} of {all} paths still {work}", pairs.contradicting)
        }
        1 => format!("{} can still reach both sides", list(&groups.bridges)),
        many => format!("{many} nodes can still reach both sides: {}", list(&groups.bridges)),
    };
    let mut suspects = Vec::from_iter(outside_network(facts).map(str::to_owned));
    // A node that is cut off from whole groups, but reaches its neighbours, probably has a wrong
    // route or netmask.
    if let ([alone], [_, _, ..]) | ([_, _, ..], [alone]) =
        (&groups.from.nodes[..], &groups.to.nodes[..])
    {
        suspects.push(format!("the routes and netmask on {alone}"));
    }
    if suspects.is_empty() {
        suspects.push("the links and firewalls between the two sides".to_owned());
    }
    Draft::new(head, format!("{extent}. Check {}", suspects.join(", and ")))
}

/// The advice about a partition if no results arrive from the nodes of one side.
fn silent_side(facts: &BadPairs, silent_nodes: usize) -> Clause {
    let (down, hosts) = match silent_nodes {
        1 => ("the node that stopped reporting is down".to_owned(), "that host is"),
        many => (format!("the {many} nodes that stopped reporting are down"), "those hosts are"),
    };
    let either = match facts.summary.main_failure() {
        Some(Failure::Refused) => format!("Either {down}, or a firewall is refusing connections"),
        _ => format!("Either the link between them is down, or {down}"),
    };
    let advice = format!("{either}. Start by checking whether {hosts} up");
    if silent_nodes == 1 { Clause::Plain(advice) } else { Clause::SideMayBeDown(advice) }
}

/// The names of the two ends of the bad pairs.
struct Ends {
    from: String,
    to: String,
    /// Such as `owl and duck`. The lost side comes first.
    both: String,
    both_ways: bool,
}

impl Ends {
    fn of_groups(groups: &GroupsFacts, name: fn(&NamedSide) -> String) -> Self {
        let from = name(&groups.from);
        let to = name(&groups.to);
        let both =
            if groups.is_to_lost { format!("{to} and {from}") } else { format!("{from} and {to}") };
        Self { from, to, both, both_ways: groups.both_ways }
    }

    fn of_path(PathFacts { source, target, both_ways, .. }: &PathFacts) -> Self {
        let both = format!("{source} and {target}");
        Self { from: source.to_string(), to: target.to_string(), both, both_ways: *both_ways }
    }

    /// Such as `from duck to owl`. Without a direction, it is that of the bad pairs.
    fn way(&self, direction: Option<Way>) -> String {
        let Self { from, to, both, .. } = self;
        match direction {
            None if self.both_ways => format!("between {both}"),
            None | Some(Way::From) => format!("from {from} to {to}"),
            Some(Way::To) => format!("from {to} to {from}"),
        }
    }
}

/// Where the bad pairs are, such as `from duck to owl`.
fn way(culprit: &CulpritFacts) -> String {
    match culprit {
        CulpritFacts::Node(node) => node::way(&node.name, node.way),
        CulpritFacts::Path(path) => Ends::of_path(path).way(None),
        CulpritFacts::Groups(groups) => Ends::of_groups(groups, side).way(None),
        CulpritFacts::Shared(SharedFacts { label: None, .. }) => "on all paths".to_owned(),
        CulpritFacts::Shared(SharedFacts { label: Some(label), groups }) => {
            match label.trim_end_matches("=*") {
                "group" => format!("between all {groups} groups of hosts"),
                key @ ("zone" | "rack" | "region" | "site") => {
                    format!("between all {groups} {key}s")
                }
                key => format!("between all {groups} groups of the {key} label"),
            }
        }
    }
}

/// Such as `zone a (3 nodes)`.
fn side(side: &NamedSide) -> String {
    let nodes = count(side.nodes.len(), "node");
    let labels = Vec::from_iter(side.labels.iter().map(|label| crate::format::label(label)));
    match &labels[..] {
        [label] => format!("{label} ({nodes})"),
        [_, ..] => format!("the {nodes} of {}", labels.join(" and ")),
        [] if side.is_rest => format!("the other {nodes}"),
        [] if side.nodes.len() == 1 => list(&side.nodes),
        [] => format!("{nodes} ({})", list(&side.nodes)),
    }
}

/// The same for a headline, such as `zone a`.
fn short_side(named: &NamedSide) -> String {
    match &named.labels[..] {
        [label] => crate::format::label(label),
        _ => side(named),
    }
}
