//! The sentences about causes in the matrix. Those that blame one node are in `node.rs`.

use canary_core::{Failure, FailureDetail, PortShare, Wall};

use super::doubt::rival;
use super::rates::{LOOK_AT_FILTER, latency, packets_lost, slow, some_connections};
use super::sentence::{Clause, Draft};
use super::{node, quorum, route};
use crate::format::{clock, count, grouped, inflect, list, rounded_latency};
use crate::model::Layer;
use crate::types::facts::pairs::{
    BadPairs, CulpritFacts, FailureCount, GroupsFacts, NamedSide, PairsRemark, PathFacts,
    SharedFacts,
};
use crate::types::finding::Finding;
use crate::types::incident::{Kind, Pairs, Subkind, Way};

const LOOK_AT_LINK: &str = "look at the link between them";

pub(super) fn describe(facts: &BadPairs, finding: &Finding) -> Draft {
    let some_fail = finding.subkind == Some(Subkind::SomeConnectionsFail);
    let mut draft = match (&facts.culprit, facts.summary.rates.same_ports) {
        (_, Some(ports)) if some_fail => parallel_link(facts, ports),
        _ if facts.layer == Layer::Large => large_lost(facts),
        (CulpritFacts::Shared(shared), _) => describe_shared(facts, shared, finding),
        (CulpritFacts::Node(node), _) => node::describe(facts, node, finding),
        (CulpritFacts::Path(path), _) => describe_path(facts, path, finding),
        (CulpritFacts::Groups(groups), _) => describe_groups(facts, groups, finding),
    };
    let detail = match (&facts.culprit, facts.summary.failure_detail) {
        (CulpritFacts::Path(_), Some(FailureDetail::Accepted)) => "connected, and no answer",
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
            draft.append(format!("log in by `ssh -J {jump} {host}`"));
        }
        PairsRemark::Quorums { listed, more } => draft.insert(quorum::majorities(listed, *more)),
        PairsRemark::Route(faulty) => route::add(faulty, draft),
        PairsRemark::Counts { layer, bad, all, comes_and_goes } => {
            let flaw = match layer {
                Layer::Slow => "were slow",
                Layer::Large => "lost large packets after earlier ones had arrived",
                Layer::Failing | Layer::Lossy => "lost a packet or failed",
            };
            let when = if *comes_and_goes { ", without the calm times in between" } else { "" };
            draft.evidence.push(format!("{bad} of {all:.0} probes {flaw}{when}"));
        }
        PairsRemark::Rival(other) => {
            draft.insert(format!("it may be {} instead", rival(other.as_ref())));
        }
    }
}

/// A change of latency that is no incident.
pub(crate) fn latency_notice(facts: &BadPairs, since: Wall, now: Wall) -> String {
    let way = way(&facts.culprit);
    format!("The round trip {way} has been {} since {}.", latency(facts), clock(since, now))
}

fn evidence(facts: &BadPairs, finding: &Finding) -> Vec<String> {
    let summary = &facts.summary;
    let Pairs { explained, contradicting, .. } = finding.pairs;
    let mut lines = vec![match explained + contradicting {
        1 => "the pair is bad".to_owned(),
        all => format!("{explained} of {all} pairs are bad"),
    }];
    if !summary.failures.is_empty() {
        lines.push(how_they_fail(&summary.failures));
    }
    let is_broken = matches!(finding.kind, Kind::InboundBroken | Kind::OutboundBroken);
    if let CulpritFacts::Node(node) = &facts.culprit
        && (is_broken || finding.kind.is_down())
    {
        let row = if node.is_heard { "its results arrive" } else { "no results arrive from it" };
        lines.push(format!("{row}; the mesh considers it {}", node.status.as_str()));
    }
    if summary.streak > 1 && !summary.failures.is_empty() {
        lines.push(format!("up to {} attempts in a row failed", summary.streak));
    }
    lines
}

pub(super) fn how_they_fail(failures: &[FailureCount]) -> String {
    let counts = failures.iter().map(|one| format!("{} {}", one.count, one.failure.as_str()));
    format!("how they fail: {}", counts.collect::<Vec<_>>().join(", "))
}

fn failure(kind: Failure) -> &'static str {
    match kind {
        Failure::Dns => "name not resolved",
        Failure::Refused => "connection refused",
        Failure::Unreachable => "network unreachable",
        Failure::Timeout => "timeout",
        Failure::Tls => "TLS handshake failed",
        Failure::Reset => "connection reset",
        Failure::Protocol => "not our protocol",
        Failure::Auth => "not admitted",
        Failure::Identity => "another node answers",
        Failure::Local => "the source could not try",
        Failure::Other => "failed",
    }
}

/// Where to look if the failures are not those of a network.
fn outside_network(facts: &BadPairs) -> Option<&'static str> {
    match facts.summary.main_failure()? {
        Failure::Dns => Some("the name servers and the records of these hosts"),
        Failure::Local => Some("the free ports, descriptors and memory of these hosts"),
        Failure::Auth => Some("the mesh tokens and the certificate authorities"),
        _ => None,
    }
}

/// Small packets arrive, and large ones do not.
fn large_lost(facts: &BadPairs) -> Draft {
    let packets = match facts.summary.packet_bytes_max {
        Some(bytes_max) => format!("Packets above {} bytes", grouped(bytes_max.into())),
        None => "Large packets".to_owned(),
    };
    let location = match facts.culprit {
        _ if facts.summary.rates.bad_share > 0.0 => "each parallel link, as some connections work",
        CulpritFacts::Node(_) => "its network interface and its uplink",
        CulpritFacts::Shared(_) => "what these paths share, such as a tunnel or an overlay",
        CulpritFacts::Path(_) | CulpritFacts::Groups(_) => "the links between them",
    };
    let mut draft = Draft::new(
        format!("{packets} {} have been lost", way(&facts.culprit)),
        format!(
            "small ones arrive: an MTU black hole, in which TLS and databases hang. Look at the MTU of {location}"
        ),
    );
    draft.separator = ';';
    draft
}

/// The connections from the same source ports fail every time.
fn parallel_link(facts: &BadPairs, PortShare { tried, failed }: PortShare) -> Draft {
    let way = way(&facts.culprit);
    let have = inflect(failed.into(), "has", "have");
    let ones = inflect(failed.into(), "one", "ones");
    Draft::new(
        format!("{failed} of {tried} connections {way} {have} failed, always the same {ones},"),
        "one of several parallel links is broken (ECMP or LAG)",
    )
}

fn describe_shared(facts: &BadPairs, shared: &SharedFacts, finding: &Finding) -> Draft {
    let way = way(&facts.culprit);
    let part = if shared.groups > 1 { "the core of the network" } else { "what all hosts share" };
    let advice = format!("look at {}", outside_network(facts).unwrap_or(part));
    match finding.kind {
        Kind::Partition => Draft::new(format!("new connections {way} have failed"), advice),
        Kind::GroupSlow => slow(facts, &format!("the network {way} has been slow"), advice),
        _ if finding.subkind.is_some() => some_connections(facts, &way, advice),
        _ => packets_lost(facts, &way, &way, advice),
    }
}

fn describe_path(facts: &BadPairs, path: &PathFacts, finding: &Finding) -> Draft {
    let PathFacts { source, target, both_ways, .. } = path;
    let ends = Ends::of_path(path);
    let advice = if path.has_others { "their other paths work" } else { LOOK_AT_LINK };
    match finding.kind {
        Kind::PathFailing if *both_ways => {
            let others = if path.has_others { "both reach others; " } else { "" };
            Draft::new(
                format!("{source} and {target} have not been able to reach each other"),
                format!("{others}look at the path between them"),
            )
        }
        Kind::PathFailing => {
            let back = if path.back_works {
                "the other direction works"
            } else {
                "nothing is known of the other direction"
            };
            let others = if path.has_others { ", and both reach others" } else { "" };
            Draft::new(
                format!("{source} has not been able to connect to {target}"),
                format!("{back}{others}"),
            )
        }
        Kind::PathLossy if finding.subkind == Some(Subkind::SomeConnectionsFail) => {
            some_connections(facts, &ends.way(None), advice)
        }
        Kind::PathLossy => {
            let way = ends.way(facts.lost);
            packets_lost(facts, &way, &way, advice)
        }
        _ => slow_between(facts, "the way", &ends, advice),
    }
}

fn describe_groups(facts: &BadPairs, groups: &GroupsFacts, finding: &Finding) -> Draft {
    let ends = Ends::of_groups(groups, side);
    match finding.kind {
        Kind::Partition => partition(facts, groups, &finding.pairs),
        Kind::OneWay => {
            let location = outside_network(facts).unwrap_or("the firewall between them");
            let back = if groups.has_way_back { "the other direction works; " } else { "" };
            Draft::new(
                format!("no connection from {} to {} has worked", ends.from, ends.to),
                format!("{back}look at {location}"),
            )
        }
        Kind::GroupLossy if finding.subkind == Some(Subkind::SomeConnectionsFail) => {
            let advice = match facts.harmed {
                Some(_) => LOOK_AT_FILTER,
                None => "one of several parallel paths is broken, or a link flaps",
            };
            some_connections(facts, &ends.way(None), advice)
        }
        Kind::GroupLossy => {
            let advice = if facts.harmed.is_some() { LOOK_AT_FILTER } else { LOOK_AT_LINK };
            let short_way = Ends::of_groups(groups, short_side).way(facts.lost);
            packets_lost(facts, &ends.way(facts.lost), &short_way, advice)
        }
        _ => slow_between(facts, "the network", &ends, LOOK_AT_LINK),
    }
}

fn slow_between(facts: &BadPairs, subject: &str, ends: &Ends, advice: &str) -> Draft {
    let between = format!("{subject} between {} has been slow", ends.both);
    match facts.delay {
        Some(delay) => {
            let way = ends.way(Some(delay.way));
            let longer = rounded_latency(delay.longer_by);
            let direction =
                format!("the path {way} takes {longer} longer, the return path does not");
            let mut draft = slow(facts, &between, direction);
            draft.append(advice);
            draft
        }
        None if ends.both_ways => slow(facts, &between, advice),
        // Only one side measures it. This does not show in which direction packets are slow.
        None => slow(facts, &format!("connections {} have been slow", ends.way(None)), advice),
    }
}

fn partition(facts: &BadPairs, groups: &GroupsFacts, pairs: &Pairs) -> Draft {
    let both = Ends::of_groups(groups, side).both;
    let is_complete = groups.bridges.is_empty() && pairs.contradicting == 0;
    if is_complete && let Some(silent_nodes) = groups.silent_nodes {
        let head = format!("{both} have not reached each other");
        return Draft::new(head, silent_side(facts, silent_nodes));
    }
    let all = pairs.explained + pairs.contradicting;
    let mut advice = match groups.bridges.len() {
        0 if is_complete => "nothing passes between them".to_owned(),
        0 => format!("{} of {all} pairs work", pairs.contradicting),
        1 => format!("1 node still reaches both: {}", list(&groups.bridges)),
        many => format!("{many} nodes still reach both: {}", list(&groups.bridges)),
    };
    if let Some(location) = outside_network(facts) {
        advice += &format!("; look at {location}");
    }
    // A node that is cut from whole groups, but reaches its neighbours, probably has a wrong route
    // or netmask.
    if let ([alone], [_, _, ..]) | ([_, _, ..], [alone]) =
        (&groups.from.nodes[..], &groups.to.nodes[..])
    {
        advice += &format!("; look at the routes and the netmask of {alone}");
    }
    Draft::new(format!("{both} have been cut off from each other"), advice)
}

/// The advice about a cut if no results arrive from the nodes of one side.
fn silent_side(facts: &BadPairs, silent_nodes: usize) -> Clause {
    let down = match silent_nodes {
        1 => "the silent node is down".to_owned(),
        many => format!("the {many} silent nodes are down"),
    };
    let advice = match facts.summary.main_failure() {
        Some(Failure::Refused) => format!("{down}, or a firewall refuses"),
        _ => format!("the path between them is cut, or {down}"),
    };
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
        CulpritFacts::Node(node) => node::way(node, node.way),
        CulpritFacts::Path(path) => Ends::of_path(path).way(None),
        CulpritFacts::Groups(groups) => Ends::of_groups(groups, side).way(None),
        CulpritFacts::Shared(SharedFacts { label: None, .. }) => "on all paths".to_owned(),
        CulpritFacts::Shared(SharedFacts { label: Some(label), groups }) => {
            match label.trim_end_matches("=*") {
                "group" => format!("between all {groups} groups of hosts"),
                key @ ("zone" | "rack" | "region" | "site") => {
                    format!("between all {groups} {key}s")
                }
                key => format!("between all {groups} groups of the label {key}"),
            }
        }
    }
}

/// Such as `zone=a (3 nodes)`.
fn side(side: &NamedSide) -> String {
    let nodes = count(side.nodes.len(), "node");
    match &side.labels[..] {
        [label] => format!("{label} ({nodes})"),
        [_, ..] => format!("the {nodes} of {}", side.labels.join(" and ")),
        [] if side.is_rest => format!("the other {nodes}"),
        [] if side.nodes.len() == 1 => list(&side.nodes),
        [] => format!("{nodes} ({})", list(&side.nodes)),
    }
}

/// The same for a headline, such as `zone a`.
fn short_side(named: &NamedSide) -> String {
    let labels: Vec<_> = named.labels.iter().map(|label| label.replacen('=', " ", 1)).collect();
    match &labels[..] {
        [label] => label.clone(),
        _ => side(&NamedSide { labels, ..named.clone() }),
    }
}
