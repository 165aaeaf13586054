//! Describes a cause in one sentence, and the evidence for it.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use canary_core::{Failure, FailureDetail, NodeName, PortShare};

use crate::detail::one_way::{self, losing_side};
use crate::evidence::matrix::{Index, Node};
use crate::evidence::quality::ONE_WAY_FACTOR;
use crate::evidence::{Evidence, Layer};
use crate::incident::summary::FailureSummary;
use crate::incident::{Culprit, Group, Kind, Pairs, Subkind};
use crate::limits::{ALIVE_AFTER, NAMES_LISTED};
use crate::search::block::Block;
use crate::text::{Sentence, count, grouped, list, rounded_latency};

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
    format!("about {} instead of {}", rounded_latency(summary.slow), rounded_latency(summary.usual))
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

/// Whether a name has only the characters of host names, and is no option of a command.
fn is_plain(name: &NodeName) -> bool {
    let name = name.as_str();
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
    !name.starts_with('-') && name.bytes().all(is_plain)
}

/// Advice if incoming connections fail in this way.
fn inbound_advice(kind: Option<Failure>) -> &'static str {
    match kind {
        Some(Failure::Tls) => "look at its certificate",
        Some(Failure::Auth) => "look at its mesh token and its certificate authorities",
        Some(Failure::Dns) => "look at the name under which others dial it",
        Some(Failure::Protocol | Failure::Identity) => "something else answers at its address",
        Some(Failure::Refused) => {
            "look at the firewall in front of it, and for another machine with its address"
        }
        _ => "look at the firewall in front of it, and at its join address",
    }
}

fn outbound_advice(kind: Option<Failure>) -> &'static str {
    match kind {
        Some(Failure::Tls) => "look at its certificate authorities and its clock",
        Some(Failure::Auth) => "look at its mesh token and its certificate",
        Some(Failure::Dns) => "look at its resolver",
        Some(Failure::Local) => "it lacks descriptors, ports or memory",
        _ => "look at its firewall for outgoing connections and its routes",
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
            summary.same_ports.filter(|_| self.subkind == Some(Subkind::SomeConnectionsFail));
        let sentence = match culprit {
            _ if evidence.layer == Layer::Large => self.large_lost(culprit),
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

    /// How to log in to a host that only some nodes reach: through one of them. People copy this
    /// command, and hosts choose their names, so a name must be plain.
    fn way_in(&self, culprit: &Culprit) -> Option<String> {
        let alone = |group: &Group| match &group.nodes[..] {
            [name] => Some(name.clone()),
            _ => None,
        };
        let host = match (self.kind, culprit) {
            (Kind::NodeUnreachable | Kind::InboundBroken, Culprit::Node(name)) => name.clone(),
            (Kind::OneWay, Culprit::Groups { to, .. }) => alone(to)?,
            (Kind::Partition, Culprit::Groups { from, to, .. }) => alone(from).or(alone(to))?,
            _ => return None,
        };
        let Self { evidence, summary, .. } = self;
        // Other failures leave the network of the host as it was.
        let is_cut = matches!(
            summary.main(),
            Some(Failure::Timeout | Failure::Unreachable | Failure::Refused)
        );
        let index = evidence.matrix.index(&host).filter(|_| is_cut && is_plain(&host))?;
        let reaches = |source: &Index| {
            *source != index
                && evidence.works(*source, summary.since).is_some_and(|works| works.contains(index))
        };
        // A person outside must be able to log in to the first host.
        let is_reached = |jump: &Index| {
            evidence.witnesses.ones().any(|other| {
                other != index
                    && other != *jump
                    && evidence
                        .works(other, summary.since)
                        .is_some_and(|works| works.contains(*jump))
            })
        };
        let name = |source: Index| Some(evidence.matrix.node(source)?.name());
        let jump = evidence.witnesses.ones().filter(reaches).filter(is_reached).filter_map(name);
        let jump = jump.filter(|name| is_plain(name)).min()?;
        Some(format!("log in by `ssh -J {jump} {host}`"))
    }

    fn node(&self, name: &NodeName) -> Sentence {
        let (main, summary) = (self.summary.main(), self.summary);
        let index = self.evidence.matrix.index(name).unwrap_or_default();
        let own = self.own_trouble(index);
        match (self.kind, self.subkind) {
            (Kind::InboundBroken, Some(Subkind::NoNewConnections)) => {
                let advice = own.unwrap_or_else(|| match main {
                    Some(Failure::Timeout | Failure::Unreachable | Failure::Refused) => {
                        "look at its firewall and its table of connections"
                    }
                    _ => inbound_advice(main),
                });
                Sentence::new(
                    format!("{name} is alive, but no new connection to or from it has worked"),
                    advice,
                )
            }
            (Kind::BotDown | Kind::NodeUnreachable, _) => {
                let why = match (self.kind, main) {
                    (Kind::BotDown, Some(Failure::Identity)) => {
                        "another node answers at its address: its bot is gone"
                    }
                    (Kind::BotDown, _)
                        if summary.failure_detail == Some(FailureDetail::Gateway) =>
                    {
                        "the proxy in front of it answers, the bot behind it is down"
                    }
                    (Kind::BotDown, _) => "the bot is down, the host is up",
                    _ => own.unwrap_or(match summary.failure_detail {
                        Some(FailureDetail::Accepted) => {
                            "the host accepts connections, its bot hangs"
                        }
                        _ => "the host is down or cut off, or its bot hangs",
                    }),
                };
                Sentence::new(
                    format!("{name} has been unreachable {}", self.for_which_nodes(index)),
                    why,
                )
            }
            (Kind::HostCutOff, _) if main == Some(Failure::Refused) => Sentence::new(
                format!("{name} has reached no other node"),
                "all others are down, or a firewall refuses its connections",
            ),
            (Kind::HostCutOff, _) => Sentence::new(
                format!("{name} has been cut off"),
                "it reaches no other node; look at its network first, nothing is known of the others",
            ),
            (Kind::InboundBroken, _) => {
                let is_heard = self.evidence.is_alive_since(index, summary.since);
                let has_tried = self.evidence.matrix.node(index).is_some_and(|node| {
                    summary
                        .since
                        .is_some_and(|since| node.row_data.attempted_at > since + ALIVE_AFTER)
                });
                let known = match (is_heard, own) {
                    (true, None) if has_tried => "it is alive and reaches others",
                    (true, _) => "it is alive",
                    (false, _) => "it answers",
                };
                let (failing, working) = self.reached_by(index);
                let head = match working {
                    0 => format!("no other node has been able to connect to {name}"),
                    _ => format!(
                        "{failing} of {} others have not been able to connect to {name}",
                        failing + working
                    ),
                };
                Sentence::new(
                    head,
                    format!("{known}; {}", own.unwrap_or_else(|| inbound_advice(main))),
                )
            }
            (Kind::OutboundBroken, _) => {
                let is_reached = self.evidence.witnesses.ones().any(|other| other != index);
                let known = if is_reached { "others reach it; " } else { "" };
                let failing = self.evidence.bad[index].len();
                let unreached = match self.evidence.works(index, summary.since) {
                    Some(works) if works.is_clear() => "any other node".to_owned(),
                    Some(works) => {
                        format!("{failing} of {} others", failing + works.count_ones(..))
                    }
                    None => count(failing, "other"),
                };
                Sentence::new(
                    format!("{name} has not been able to connect to {unreached}"),
                    format!("{known}{}", outbound_advice(main)),
                )
            }
            (_, Some(Subkind::AddressConflict)) => {
                let target = self.evidence.matrix.node(index).map(|node| node.record.target.host());
                Sentence::new(
                    format!(
                        "two machines have answered at {}, the address of {name},",
                        target.unwrap_or_default()
                    ),
                    "give one of them another address",
                )
            }
            (_, Some(Subkind::SomeConnectionsFail)) => Sentence::new(
                format!("{} to and from {name} have failed", self.some_connections()),
                "its link goes up and down, or one of several ways to it is broken",
            ),
            (Kind::NodeLossy, _) => {
                let way = match self.loses_what_it_sends(name) {
                    Some(true) => "from",
                    Some(false) => "to",
                    None => "to and from",
                };
                Sentence::new(
                    format!("{} {way} {name} have been lost", self.some_packets()),
                    "look at its network interface and uplink",
                )
            }
            (Kind::ObserverUnreliable, _) => Sentence::new(
                format!("{name} has been slow to measure"),
                "look for a starved or throttled host; its results are not used",
            ),
            _ => {
                let tail = match self.delay_of(name) {
                    Some((is_sender, longer)) => {
                        let (way, back) = if is_sender { ("from", "to") } else { ("to", "from") };
                        format!(
                            "packets {way} {name} take {longer} longer, packets {back} it do not; \
                             look at its network interface and its uplink"
                        )
                    }
                    None => "look at its load, its network interface and its uplink".to_owned(),
                };
                Sentence::new(
                    format!("{name} has been slow for all others, {},", slowness(summary)),
                    tail,
                )
            }
        }
    }

    /// Describes that small packets arrive and large ones do not.
    fn large_lost(&self, culprit: &Culprit) -> Sentence {
        let packets = match self.summary.packet_bytes_max {
            Some(bytes_max) => format!("Packets above {} bytes", grouped(bytes_max)),
            None => "Large packets".to_owned(),
        };
        let location = match culprit {
            Culprit::Node(_) => "its network interface and its uplink",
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

    /// How many other nodes fail to reach a node, and how many reach it.
    fn reached_by(&self, index: Index) -> (usize, usize) {
        let Self { evidence, summary, .. } = self;
        let others = || evidence.witnesses.ones().filter(|other| *other != index);
        let fails = |source: &Index| {
            evidence.bad[*source].binary_search_by_key(&index, |bad| bad.target).is_ok()
        };
        let works = |source: &Index| {
            evidence.works(*source, summary.since).is_some_and(|works| works.contains(index))
        };
        (others().filter(fails).count(), others().filter(works).count())
    }

    /// For which nodes a node is unreachable. Only nodes that are known to have tried count.
    fn for_which_nodes(&self, index: Index) -> String {
        let others = self.evidence.all.count_ones(..).saturating_sub(1);
        match self.reached_by(index) {
            (0 | 1, 0) => "from here".to_owned(),
            (failing, 0) if failing == others => format!("for all {others} others"),
            (failing, 0) => format!("for all {failing} others that tried"),
            (failing, working) => format!("for {failing} of {} others", failing + working),
        }
    }

    /// The problem that a node last reported about itself, if it explains why its connections fail.
    fn own_trouble(&self, index: Index) -> Option<&'static str> {
        let node = self.evidence.matrix.node(index)?;
        let own = node.row_data.failing.iter().filter(|pair| pair.kind == Failure::Local).count();
        if own > 0 && own * 2 >= node.row_data.failing.len() {
            return Some("it lacks descriptors, ports or memory");
        }
        if self.kind == Kind::InboundBroken
            && node.is_heard
            && self.evidence.matrix.has_stopped(node)
        {
            return Some(
                "it has stopped measuring: look at its limit of open files, memory and CPU",
            );
        }
        None
    }

    /// A share of connections, such as `about 50 % of the connections`.
    fn some_connections(&self) -> String {
        let tenths = (self.summary.fails * 10.0).round().clamp(1.0, 9.0);
        format!("about {} % of the connections", tenths * 10.0)
    }

    /// A share of packets, such as `about 5 % of the packets`.
    fn some_packets(&self) -> String {
        let is_one_way = losing_side(self.block, self.evidence).is_some();
        let factor = if is_one_way { ONE_WAY_FACTOR } else { 1.0 };
        let percent = self.summary.lost * factor * 100.0;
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
        Some(losing_side(self.block, self.evidence)?.contains(index))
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
                "the other direction works; look at the firewall between them",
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
        let value = |node: &Node, key: &str| node.record.labels.value(key).map(str::to_owned);
        let first = node(nodes.first()?)?;
        first.record.labels.iter().find_map(|(key, _)| {
            let values: Option<BTreeSet<_>> =
                nodes.iter().map(|name| value(node(name)?, key)).collect();
            let values = values?;
            let is_one = |node: &&Node| value(node, key).is_some_and(|of| values.contains(&of));
            let is_exact = number.contains(&values.len())
                && values.len() < nodes.len()
                && expected().filter(is_one).count() == nodes.len();
            let labels: Vec<_> = values.iter().map(|value| format!("{key}={value}")).collect();
            is_exact.then(|| labels.join(" and "))
        })
    }
}
