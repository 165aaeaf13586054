//! Describes a cause in one sentence, and the evidence for it.

mod node;

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use canary_core::{Failure, FailureDetail, NodeName, PortShare};

use crate::detail::one_way::{self, losing_side};
use crate::evidence::Evidence;
use crate::evidence::block::Block;
use crate::evidence::matrix::NodeState;
use crate::incident::summary::{FailureSummary, Rates};
use crate::incident::{Culprit, Group, Kind, Pairs, Subkind};
use crate::limits::NAMES_LISTED;
use crate::model::{Layer, MODEL};
use crate::text::{Sentence, count, grouped, list, rounded_latency};

/// If a smaller share of the probes is slow, the sentence names it.
const MOSTLY: f64 = 0.6;

/// The input of a sentence.
pub(crate) struct Case<'a> {
    pub(crate) kind: Kind,
    pub(crate) subkind: Option<Subkind>,
    pub(crate) block: &'a Block,
    pub(crate) summary: &'a FailureSummary,
    pub(crate) pairs: &'a Pairs,
    pub(crate) evidence: &'a Evidence<'a>,
}

/// How slow it is, such as `about 80 ms instead of 1.5 ms`.
fn slowness(summary: &FailureSummary) -> String {
    let Rates { slow, usual, bad, .. } = summary.rates;
    let at_times =
        if bad < MOSTLY { format!(" in {} of the probes", tenths(bad)) } else { String::new() };
    format!("about {} instead of {}{at_times}", rounded_latency(slow), rounded_latency(usual))
}

/// A share in steps of a tenth, such as `about 50 %`.
fn tenths(share: f64) -> String {
    format!("about {} %", (share * 10.0).round().clamp(1.0, 9.0) * 10.0)
}

/// The text for a kind of failure.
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

/// The groups of a label such as `zone=*` in words.
fn plural(label: &str) -> String {
    match label.trim_end_matches("=*") {
        "group" => "groups of hosts".to_owned(),
        key @ ("zone" | "rack" | "region" | "site") => format!("{key}s"),
        key => format!("groups of the label {key}"),
    }
}

impl Case<'_> {
    /// The sentence of a finding, and the evidence for it.
    pub(crate) fn say(&self, culprit: &Culprit) -> (Sentence, Vec<String>) {
        let Self { kind, summary, pairs, evidence, .. } = self;
        let main = self.summary.main();
        let how = match (culprit, summary.failure_detail) {
            (Culprit::Path { .. }, Some(FailureDetail::Accepted)) => "connected, and no answer",
            _ => main.map(failure).unwrap_or_default(),
        };
        let how = how.to_owned();
        let same_ports =
            summary.rates.same_ports.filter(|_| self.subkind == Some(Subkind::SomeConnectionsFail));
        let sentence = match culprit {
            _ if evidence.layer == Layer::Large => self.large_lost(culprit),
            _ if culprit.is_shared() => self.shared(culprit),
            Culprit::Node(name) => self.node(name),
            Culprit::Nodes(nodes) => {
                Sentence::new(format!("{} have failed", list(&nodes.nodes)), "look at them")
            }
            Culprit::Path { source, target, both_ways } => self.path(source, target, *both_ways),
            Culprit::Groups { from, to, .. } => self.groups(from, to),
            Culprit::Target(target) => {
                Sentence::new(format!("{target} has not answered"), "look at it")
            }
        };
        let sentence = same_ports.map_or(sentence, |share| self.parallel_link(culprit, share));
        let all = pairs.explained + pairs.contradicting;
        let mut words = vec![if all == 1 {
            "the pair is bad".to_owned()
        } else {
            format!("{} of {all} pairs are bad", pairs.explained)
        }];
        if !summary.kinds.is_empty() {
            let kinds: Vec<_> = summary
                .kinds
                .iter()
                .map(|(kind, count)| format!("{count} {}", kind.as_str()))
                .collect();
            words.push(format!("how they fail: {}", kinds.join(", ")));
        }
        if let Culprit::Node(name) = culprit
            && let Some(node) =
                evidence.matrix.index(name).and_then(|index| evidence.matrix.node(index))
            && matches!(
                kind,
                Kind::BotDown | Kind::NodeUnreachable | Kind::InboundBroken | Kind::OutboundBroken
            )
        {
            let row =
                if node.is_heard { "its results arrive" } else { "no results arrive from it" };
            words.push(format!("{row}; the mesh considers it {}", node.status.as_str()));
        }
        if summary.streak > 1 && main.is_some() {
            words.push(format!("up to {} attempts in a row failed", summary.streak));
        }
        let sentence = match self.way_in(culprit) {
            Some(way_in) => sentence.and(&way_in),
            None => sentence,
        };
        (sentence.with_detail(how), words)
    }

    /// Describes a cause that all paths share, or all paths between groups.
    fn shared(&self, culprit: &Culprit) -> Sentence {
        let way = self.way(culprit);
        let head = match (self.kind, self.subkind) {
            (Kind::Partition, _) => format!("new connections {way} have failed"),
            (Kind::GroupSlow, _) => {
                format!("the network {way} has been slow, {},", slowness(self.summary))
            }
            (_, Some(_)) => format!("{} {way} have failed", self.some_connections()),
            (_, None) => format!("{} {way} have been lost", self.some_packets()),
        };
        let shared = if self.block.directions().count() > 1 {
            "the core of the network"
        } else {
            "what all hosts share"
        };
        Sentence::new(head, format!("look at {}", self.outside().unwrap_or(shared)))
    }

    /// The advice for failures that are not those of a network.
    fn outside(&self) -> Option<&'static str> {
        match self.summary.main()? {
            Failure::Dns => Some("the name servers and the records of these hosts"),
            Failure::Local => Some("the free ports, descriptors and memory of these hosts"),
            Failure::Auth => Some("the mesh tokens and the certificate authorities"),
            _ => None,
        }
    }

    /// Describes that small packets arrive and large ones do not.
    fn large_lost(&self, culprit: &Culprit) -> Sentence {
        let packets = match self.summary.packet_bytes_max {
            Some(bytes_max) => format!("Packets above {} bytes", grouped(bytes_max.into())),
            None => "Large packets".to_owned(),
        };
        let location = match culprit {
            _ if self.summary.rates.bad > 0.0 => "each parallel link, as some connections work",
            Culprit::Node(_) => "its network interface and its uplink",
            _ if culprit.is_shared() => "what these paths share, such as a tunnel or an overlay",
            _ => "the links between them",
        };
        let tail =
            format!("small ones arrive, so TLS and databases hang. Look at the MTU of {location}");
        Sentence::new(format!("{packets} {} have been lost", self.way(culprit)), tail)
            .joined_by(";")
    }

    /// Describes that the connections from the same source ports fail every time.
    fn parallel_link(&self, culprit: &Culprit, PortShare { tried, failed }: PortShare) -> Sentence {
        let way = self.way(culprit);
        let (have, ones) = if failed == 1 { ("has", "one") } else { ("have", "ones") };
        Sentence::new(
            format!("{failed} of {tried} connections {way} {have} failed, always the same {ones},"),
            "one of several parallel links is broken",
        )
    }

    /// The ends of the bad pairs, such as `from duck to owl`.
    fn way(&self, culprit: &Culprit) -> String {
        let way = |both: bool, from: &str, to: &str| match both {
            true => format!("between {from} and {to}"),
            false => format!("from {from} to {to}"),
        };
        match culprit {
            Culprit::Path { source, target, both_ways } => {
                way(*both_ways, source.as_str(), target.as_str())
            }
            Culprit::Groups { from, .. } if culprit.is_shared() => match &from.label {
                None => "on all paths".to_owned(),
                Some(label) => {
                    format!("between all {} {}", self.block.directions().count(), plural(label))
                }
            },
            Culprit::Groups { from, to, both_ways } => {
                way(*both_ways, &self.group(from), &self.group(to))
            }
            Culprit::Node(name) => match (self.block.both, self.block.to.count_ones(..)) {
                (true, _) => format!("to and from {name}"),
                (false, 1) => format!("to {name}"),
                (false, _) => format!("from {name}"),
            },
            Culprit::Nodes(nodes) => format!("to {}", list(&nodes.nodes)),
            Culprit::Target(target) => format!("to {target}"),
        }
    }

    /// A share of connections, such as `about 50 % of the connections`.
    fn some_connections(&self) -> String {
        format!("{} of the connections", tenths(self.summary.rates.failed))
    }

    /// A share of packets, such as `about 5 % of the packets`.
    fn some_packets(&self) -> String {
        let is_one_way = losing_side(self.block, self.summary.since, self.evidence).is_some();
        let packets = if is_one_way { MODEL.packets_one_way } else { MODEL.packets_both_ways };
        let percent = 100.0 * (1.0 - (1.0 - self.summary.rates.bad.min(0.99)).powf(1.0 / packets));
        let steps = [1.0, 2.0, 3.0, 5.0, 10.0, 15.0, 20.0, 30.0, 40.0, 50.0, 75.0];
        let distance = |step: &f64| (step.ln() - percent.max(0.1).ln()).abs();
        let nearest =
            steps.into_iter().min_by(|one, other| distance(one).total_cmp(&distance(other)));
        format!("about {} % of the packets", nearest.unwrap_or(percent))
    }

    /// Whether packets are lost that this node sends to the other side, and not those that it
    /// receives. `None` if both are lost, or if this is not clear.
    fn loses_what_it_sends(&self, name: &NodeName) -> Option<bool> {
        let index = self.evidence.matrix.index(name)?;
        Some(losing_side(self.block, self.summary.since, self.evidence)?.contains(index))
    }

    /// Whether the packets that this node sends to the other side take longer, and not those that it
    /// receives, and by how much. `None` if both take longer, or if this is not clear.
    fn delay_of(&self, name: &NodeName) -> Option<(bool, String)> {
        let index = self.evidence.matrix.index(name)?;
        let delay = one_way::delay(self.block, self.evidence)?;
        Some((delay.senders.contains(index), rounded_latency(delay.longer_by)))
    }

    /// Describes a slow `subject` between two sides. `member` is a node of the first side.
    fn slow_between(
        &self,
        subject: &str,
        way: &str,
        [one, other]: [&str; 2],
        member: Option<&NodeName>,
        advice: &str,
    ) -> Sentence {
        let head =
            |way: &str| format!("{subject} {way} has been slow, {},", slowness(self.summary));
        let Some((is_sender, longer)) = member.and_then(|member| self.delay_of(member)) else {
            if way.starts_with("between ") {
                return Sentence::new(head(way), advice);
            }
            // Only one side measures it. This does not show in which direction packets are slow.
            let slow = slowness(self.summary);
            return Sentence::new(format!("connections {way} have been slow, {slow},"), advice);
        };
        let (from, to) = if is_sender { (one, other) } else { (other, one) };
        // `way` shows which side measures. That may be the opposite of the slow direction.
        Sentence::new(
            head(&format!("between {one} and {other}")),
            format!("the way from {from} to {to} takes {longer} longer, the way back does not"),
        )
        .and(advice)
    }

    fn path(&self, source: &NodeName, target: &NodeName, both_ways: bool) -> Sentence {
        let Self { block, evidence, summary, .. } = self;
        let way = if both_ways {
            format!("between {source} and {target}")
        } else {
            format!("from {source} to {target}")
        };
        let back = || {
            let (Some(from), Some(to)) = (block.from.ones().next(), block.to.ones().next()) else {
                return false;
            };
            evidence.works(to, summary.since).is_some_and(|works| works.contains(from))
        };
        // Two nodes alone have no others to compare with.
        let has_others = evidence.all.count_ones(..) > 2;
        let others_fine = if has_others {
            "other ways of both are fine"
        } else {
            "look at the link between them"
        };
        match self.kind {
            Kind::PathFailing if both_ways => Sentence::new(
                format!("{source} and {target} have not been able to reach each other"),
                if has_others {
                    "both reach others; look at the way between them"
                } else {
                    "look at the way between them"
                },
            ),
            Kind::PathFailing => {
                let back = if back() {
                    "the other direction works"
                } else {
                    "nothing is known of the other direction"
                };
                Sentence::new(
                    format!("{source} has not been able to connect to {target}"),
                    if has_others {
                        format!("{back}, and both reach others")
                    } else {
                        back.to_owned()
                    },
                )
            }
            Kind::PathLossy if self.subkind == Some(Subkind::SomeConnectionsFail) => {
                Sentence::new(format!("{} {way} have failed", self.some_connections()), others_fine)
            }
            Kind::PathLossy => {
                let way = match self.loses_what_it_sends(source) {
                    Some(true) => format!("from {source} to {target}"),
                    Some(false) => format!("from {target} to {source}"),
                    None => way,
                };
                Sentence::new(format!("{} {way} have been lost", self.some_packets()), others_fine)
            }
            _ => {
                let sides = [source.as_str(), target.as_str()];
                self.slow_between("the way", &way, sides, Some(source), others_fine)
            }
        }
    }

    fn groups(&self, from: &Group, to: &Group) -> Sentence {
        let (one, other) = (self.group(from), self.group(to));
        let way = if self.block.both {
            format!("between {one} and {other}")
        } else {
            format!("from {one} to {other}")
        };
        match self.kind {
            Kind::Partition => self.partition(from, to),
            Kind::OneWay => Sentence::new(
                format!("no connection from {one} to {other} has worked"),
                format!(
                    "the other direction works; look at {}",
                    self.outside().unwrap_or("the firewall between them")
                ),
            ),
            Kind::GroupLossy if self.subkind == Some(Subkind::SomeConnectionsFail) => {
                Sentence::new(
                    format!("{} {way} have failed", self.some_connections()),
                    "one of several parallel ways is broken, or a link goes up and down",
                )
            }
            Kind::GroupLossy => {
                let first = from.nodes.first();
                let way = match first.and_then(|first| self.loses_what_it_sends(first)) {
                    Some(true) => format!("from {one} to {other}"),
                    Some(false) => format!("from {other} to {one}"),
                    None => way,
                };
                Sentence::new(
                    format!("{} {way} have been lost", self.some_packets()),
                    "look at the link between them",
                )
            }
            _ => {
                let advice = "look at the link between them";
                self.slow_between("the network", &way, [&one, &other], from.nodes.first(), advice)
            }
        }
    }

    fn partition(&self, from: &Group, to: &Group) -> Sentence {
        let Self { block, summary, pairs, evidence, .. } = self;
        let (one, other) = (self.group(from), self.group(to));
        let bridges = block.bridges(evidence);
        let all = pairs.explained + pairs.contradicting;
        let silent = block.silent_side(evidence).map(|side| side.count_ones(..));
        let mut tail = match (bridges.len(), silent) {
            (0, Some(silent)) if pairs.contradicting == 0 => {
                let nodes = match silent {
                    1 => "the silent node is".to_owned(),
                    many => format!("the {many} silent nodes are"),
                };
                return Sentence::new(
                    format!("{one} and {other} have not reached each other"),
                    if summary.main() == Some(Failure::Refused) {
                        format!("{nodes} down, or a firewall refuses")
                    } else {
                        format!("the way between them is cut, or {nodes} down")
                    },
                );
            }
            (0, _) if pairs.contradicting == 0 => "nothing passes between them".to_owned(),
            (0, _) => format!("{} of {all} pairs work", pairs.contradicting),
            (1, _) => format!("1 node still reaches both: {}", list(&bridges)),
            (many, _) => format!("{many} nodes still reach both: {}", list(&bridges)),
        };
        tail.extend(self.outside().map(|outside| format!("; look at {outside}")));
        // A node that is cut from whole groups, but reaches its neighbours, probably has a wrong
        // route or netmask.
        if let [alone] = [from, to]
            .map(|group| &group.nodes[..])
            .into_iter()
            .filter(|nodes| nodes.len() == 1)
            .collect::<Vec<_>>()[..]
        {
            tail.push_str(&format!("; look at the routes and the netmask of {}", list(alone)));
        }
        Sentence::new(format!("{one} and {other} have been cut from each other"), tail)
    }

    fn group(&self, group: &Group) -> String {
        let nodes = count(group.nodes.len(), "node");
        match (&group.label, group.is_rest) {
            (Some(label), _) => format!("{label} ({nodes})"),
            (None, true) => match self.labels(&group.nodes, 1..=1) {
                Some(label) => format!("{label} ({nodes})"),
                None => format!("the other {nodes}"),
            },
            (None, false) if group.nodes.len() == 1 => list(&group.nodes),
            (None, false) => match self.labels(&group.nodes, 2..=NAMES_LISTED) {
                Some(labels) => format!("the {nodes} of {labels}"),
                None => format!("{nodes} ({})", list(&group.nodes)),
            },
        }
    }

    /// So many labels that together name exactly these nodes, such as `zone=a and zone=b`.
    fn labels(&self, nodes: &[NodeName], number: RangeInclusive<usize>) -> Option<String> {
        let matrix = self.evidence.matrix;
        let node = |name: &NodeName| matrix.node(matrix.index(name)?);
        let expected = || self.evidence.all.ones().filter_map(|index| matrix.node(index));
        let value = |node: &NodeState, key: &str| node.record.labels.value(key).map(str::to_owned);
        let first = node(nodes.first()?)?;
        first.record.labels.iter().find_map(|(key, _)| {
            let values: Option<BTreeSet<_>> =
                nodes.iter().map(|name| value(node(name)?, key)).collect();
            let values = values?;
            let is_one =
                |node: &&NodeState| value(node, key).is_some_and(|of| values.contains(&of));
            let is_exact = number.contains(&values.len())
                && values.len() < nodes.len()
                && expected().filter(is_one).count() == nodes.len();
            let labels: Vec<_> = values.iter().map(|value| format!("{key}={value}")).collect();
            is_exact.then(|| labels.join(" and "))
        })
    }
}
