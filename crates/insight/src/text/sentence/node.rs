//! The sentences that blame one node.

use canary_core::{Failure, FailureDetail, NodeName};

use super::{Case, slowness};
use crate::evidence::matrix::Index;
use crate::incident::{Culprit, Group, Kind, Subkind};
use crate::limits::ALIVE_AFTER;
use crate::text::{Sentence, count};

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
            "look at the firewall in front of it, and for another machine with the same address"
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
    /// How to log in to a host that only some nodes reach: through one of them. People copy this
    /// command, and hosts choose their names, so a name must be plain.
    pub(super) fn way_in(&self, culprit: &Culprit) -> Option<String> {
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

    pub(super) fn node(&self, name: &NodeName) -> Sentence {
        let (main, summary) = (self.summary.main(), self.summary);
        let index = self.evidence.matrix.index(name).unwrap_or_default();
        let own = self.own_trouble(index);
        let node = self.evidence.matrix.node(index);
        let refused_while_running =
            node.is_some_and(|node| node.refused_while_running(summary.since));
        match (self.kind, self.subkind) {
            (Kind::InboundBroken, Some(Subkind::NoNewConnections)) => {
                // Only half of its pairs lead to it. A full table drops connections, and refuses none.
                let is_refused = |(kind, pairs): &(Failure, usize)| {
                    *kind == Failure::Refused && 4 * pairs > summary.pairs
                };
                let advice = own.unwrap_or_else(|| match main {
                    _ if refused_while_running || summary.kinds.iter().any(is_refused) => {
                        inbound_advice(Some(Failure::Refused))
                    }
                    Some(Failure::Timeout | Failure::Unreachable) => {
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
                    (Kind::BotDown, _) if refused_while_running => {
                        "the bot is down, or a firewall or another machine with the same address answers"
                    }
                    (Kind::BotDown, Some(Failure::Identity)) => {
                        "another node answers at its address: its bot is gone"
                    }
                    (Kind::BotDown, _)
                        if summary.failure_detail == Some(FailureDetail::Gateway) =>
                    {
                        "the proxy in front of it answers, the bot behind it is down"
                    }
                    (Kind::BotDown, _) if self.evidence.rejected.contains(index) => {
                        "a firewall rejects the packets, so the bot may be up or down"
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
            (Kind::HostCutOff, _) if refused_while_running => Sentence::new(
                format!("{name} has been cut off"),
                format!(
                    "{}; nothing is known of the others",
                    inbound_advice(Some(Failure::Refused))
                ),
            ),
            (Kind::HostCutOff, _) => Sentence::new(
                format!("{name} has been cut off"),
                "it reaches no other node; look at its network first, nothing is known of the others",
            ),
            (Kind::InboundBroken, _) => {
                let is_heard = self.evidence.is_alive_since(index, summary.since);
                let has_tried = node.is_some_and(|node| {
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
                let target = node.map(|node| node.record.target.host());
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
                format!("{name} has had too little CPU time"),
                "it answers late, and the network is not to blame; look for a starved or throttled host",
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
    pub(crate) fn own_trouble(&self, index: Index) -> Option<&'static str> {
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
}
