//! Gathers the facts that the sentence about a cause needs. They change no decision.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use canary_core::{Failure, NodeName, Time};
use fixedbitset::FixedBitSet;

use super::Scene;
use crate::find::diagnosis::classify::Classified;
use crate::find::diagnosis::one_way;
use crate::model::Layer;
use crate::model::limits::{ALIVE_AFTER, NAMES_LISTED};
use crate::read::Evidence;
use crate::read::block::Block;
use crate::read::matrix::{Index, NodeState};
use crate::types::facts::pairs::{
    BadPairs, CulpritFacts, FailureSummary, GroupsFacts, NamedSide, NodeFacts, OneWayDelay,
    PairsRemark, PathFacts, Reach, SharedFacts, Shortage,
};
use crate::types::incident::{Culprit, Group, Kind, Way};

impl Scene<'_> {
    /// `None` if the culprit is no part of the matrix.
    pub(super) fn facts(
        &self,
        classified: &Classified,
        summary: &FailureSummary,
    ) -> Option<BadPairs> {
        let Classified { kind, culprit, block } = classified;
        let since = summary.since;
        let (first, culprit) = match culprit {
            Culprit::Node(name) => {
                (name, CulpritFacts::Node(self.node_facts(name, classified, since)?))
            }
            Culprit::Path { source, target, both_ways } => {
                let path = PathFacts {
                    source: source.clone(),
                    target: target.clone(),
                    both_ways: *both_ways,
                    back_works: *kind == Kind::PathFailing && self.back_works(block, since),
                    has_others: self.evidence.all.count_ones(..) > 2,
                };
                (source, CulpritFacts::Path(path))
            }
            Culprit::Groups { from, .. } if culprit.is_shared() => {
                let groups = block.directions().count();
                let shared = SharedFacts { label: from.label.clone(), groups };
                (from.nodes.first()?, CulpritFacts::Shared(shared))
            }
            Culprit::Groups { from, to, .. } => {
                (from.nodes.first()?, CulpritFacts::Groups(self.groups_facts(from, to, classified)))
            }
            Culprit::Nodes(_) | Culprit::Target(_) => return None,
        };
        let first = self.evidence.matrix.index(first)?;
        let lost = one_way::losing_side(block, since, self.evidence);
        let delay = one_way::delayed_side(block, self.evidence);
        Some(BadPairs {
            layer: self.evidence.layer,
            summary: summary.clone(),
            culprit,
            impacted: summary.impacted_source.map(|source| {
                way(first, if block.from.contains(source) { &block.from } else { &block.to })
            }),
            lost: lost.map(|senders| way(first, senders)),
            delay: delay.map(|delay| OneWayDelay {
                way: way(first, delay.senders),
                longer_by: delay.longer_by,
            }),
        })
    }

    fn node_facts(
        &self,
        name: &NodeName,
        Classified { kind, block, .. }: &Classified,
        since: Option<Time>,
    ) -> Option<NodeFacts> {
        let evidence = self.evidence;
        let index = evidence.matrix.index(name)?;
        let node = evidence.matrix.node(index)?;
        let others = evidence.all.ones().filter(|other| *other != index);
        let callers: FixedBitSet =
            others.filter(|other| evidence.matrix.required().has(*other, index)).collect();
        let mut facts = NodeFacts {
            name: name.clone(),
            host: node.record.target.host().to_owned(),
            way: match block.to.count_ones(..) {
                _ if block.both => None,
                1 => Some(Way::To),
                _ => Some(Way::From),
            },
            status: node.status,
            is_heard: node.is_heard,
            is_alive: evidence.is_alive_since(index, since),
            has_tried: since.is_some_and(|since| node.row_data.attempted_at > since + ALIVE_AFTER),
            refused_while_running: node.refused_while_running(since),
            is_rejected: evidence.rejected.contains(index),
            shortage: None,
            others: callers.count_ones(..),
            peers: self.peers(index),
            has_witness: !evidence.witnesses.is_disjoint(&callers),
            inbound: Reach::default(),
            outbound_failing: 0,
            outbound_working: None,
        };
        if self.is_layer(Layer::Failing) {
            facts.shortage = self.shortage(node, *kind);
            facts.inbound = self.inbound(index, since);
            facts.outbound_failing =
                evidence.bad[index].iter().filter(|bad| !bad.is_implied).count();
            facts.outbound_working = evidence.works(index, since).map(|works| works.count_ones(..));
        }
        Some(facts)
    }

    /// The expected nodes with which a node has required pairs. `None` if these are all others.
    fn peers(&self, node: Index) -> Option<NamedSide> {
        let Evidence { matrix, all, .. } = self.evidence;
        let mut peers = matrix.required().peers(node)? & all;
        peers.remove(node);
        if peers.count_ones(..) + 1 >= all.count_ones(..) {
            return None;
        }
        let nodes = self.names(&peers);
        Some(NamedSide { labels: self.exact_labels(&nodes, 1..=1), nodes, is_rest: false })
    }

    fn shortage(&self, node: &NodeState, kind: Kind) -> Option<Shortage> {
        let failing = &node.row_data.failing;
        let local = failing.iter().filter(|pair| pair.kind == Failure::Local).count();
        if local > 0 && local * 2 >= failing.len() {
            return Some(Shortage::Resources);
        }
        let has_stopped = node.is_heard && self.evidence.matrix.has_stopped(node);
        (kind == Kind::InboundBroken && has_stopped).then_some(Shortage::Stopped)
    }

    fn inbound(&self, target: Index, since: Option<Time>) -> Reach {
        let mut reach = Reach::default();
        for source in self.evidence.witnesses.ones().filter(|source| *source != target) {
            let bad = &self.evidence.bad[source];
            let found = bad.binary_search_by_key(&target, |bad| bad.target);
            reach.failing += usize::from(found.is_ok_and(|position| !bad[position].is_implied));
            reach.working += usize::from(self.works(source, target, since));
        }
        reach
    }

    /// Whether a pair is known to have worked since a time.
    fn works(&self, source: Index, target: Index, since: Option<Time>) -> bool {
        self.evidence.works(source, since).is_some_and(|works| works.contains(target))
    }

    fn back_works(&self, path: &Block, since: Option<Time>) -> bool {
        match (path.from.minimum(), path.to.minimum()) {
            (Some(from), Some(to)) => self.works(to, from, since),
            _ => false,
        }
    }

    fn groups_facts(&self, from: &Group, to: &Group, classified: &Classified) -> GroupsFacts {
        let block = &classified.block;
        let mut facts = GroupsFacts {
            from: self.side(from),
            to: self.side(to),
            both_ways: block.both,
            has_way_back: self.evidence.matrix.requires_any(&block.to, &block.from),
            bridges: Vec::new(),
            silent_nodes: None,
            is_to_lost: self.is_lost(to, from),
        };
        if classified.kind == Kind::Partition {
            facts.bridges = block.bridges(self.evidence);
            facts.silent_nodes = block.silent_side(self.evidence).map(|side| side.count_ones(..));
        }
        // "The other nodes" would not say who is lost.
        if facts.is_to_lost && block.both {
            facts.from.is_rest |= facts.to.is_rest;
            facts.to.is_rest = false;
        }
        facts
    }

    /// Whether one side is smaller than the other one, or as large and silent.
    fn is_lost(&self, side: &Group, other: &Group) -> bool {
        let matrix = self.evidence.matrix;
        let nodes = side.nodes.iter().filter_map(|name| matrix.index(name)).collect();
        side.nodes.len() < other.nodes.len()
            || side.nodes.len() == other.nodes.len() && !matrix.hears_any(&nodes)
    }

    fn side(&self, Group { label, is_rest, nodes }: &Group) -> NamedSide {
        let labels = match label {
            Some(label) => vec![label.clone()],
            None if *is_rest => self.exact_labels(nodes, 1..=1),
            None => self.exact_labels(nodes, 2..=NAMES_LISTED),
        };
        NamedSide { nodes: nodes.clone(), labels, is_rest: *is_rest }
    }

    /// So many labels with one key that together name exactly these nodes. Empty if there are none.
    fn exact_labels(&self, names: &[NodeName], number: RangeInclusive<usize>) -> Vec<String> {
        let matrix = self.evidence.matrix;
        let nodes: Vec<_> =
            names.iter().filter_map(|name| matrix.node(matrix.index(name)?)).collect();
        let Some(first) = nodes.first() else { return Vec::new() };
        for (key, _) in first.record.labels.iter() {
            let values: Option<BTreeSet<_>> =
                nodes.iter().map(|node| node.record.labels.value(key)).collect();
            let Some(values) = values else { continue };
            if number.contains(&values.len())
                && values.len() < nodes.len()
                && self.count_labelled(key, &values) == nodes.len()
            {
                return values.iter().map(|value| format!("{key}={value}")).collect();
            }
        }
        Vec::new()
    }

    /// How many expected nodes have one of these values of a label.
    fn count_labelled(&self, key: &str, values: &BTreeSet<&str>) -> usize {
        let nodes = self.evidence.all.ones().filter_map(|index| self.evidence.matrix.node(index));
        let labelled = nodes.filter_map(|node| node.record.labels.value(key));
        labelled.filter(|value| values.contains(value)).count()
    }

    /// A node through which people can log in to a host that only some nodes reach.
    pub(super) fn jump_host(
        &self,
        classified: &Classified,
        summary: &FailureSummary,
    ) -> Option<PairsRemark> {
        let host = match (classified.kind, &classified.culprit) {
            (Kind::NodeUnreachable | Kind::InboundBroken, Culprit::Node(name)) => name,
            (Kind::OneWay, Culprit::Groups { to, .. }) => only_node(to)?,
            (Kind::Partition, Culprit::Groups { from, to, .. }) => {
                only_node(from).or(only_node(to))?
            }
            _ => return None,
        };
        // Other failures leave the network of the host as it was.
        let failure = summary.main_failure()?;
        if !matches!(failure, Failure::Timeout | Failure::Unreachable | Failure::Refused) {
            return None;
        }
        let matrix = self.evidence.matrix;
        let target = matrix.index(host)?;
        let witnesses = self.evidence.witnesses.ones();
        let jumps = witnesses.filter(|jump| self.leads_to(*jump, target, summary.since));
        let names = jumps.filter_map(|jump| matrix.node(jump)).map(NodeState::name);
        let jump = names.filter(|name| is_safe_in_command(name)).min()?;
        is_safe_in_command(host)
            .then(|| PairsRemark::JumpHost { jump: jump.clone(), host: host.clone() })
    }

    /// Whether `jump` reaches `target`, and a third node reaches `jump`, as people outside must.
    fn leads_to(&self, jump: Index, target: Index, since: Option<Time>) -> bool {
        let mut others =
            self.evidence.witnesses.ones().filter(|node| ![jump, target].contains(node));
        jump != target
            && self.works(jump, target, since)
            && others.any(|other| self.works(other, jump, since))
    }
}

/// The direction of the packets of `senders`, seen from a node.
fn way(node: Index, senders: &FixedBitSet) -> Way {
    if senders.contains(node) { Way::From } else { Way::To }
}

fn only_node(group: &Group) -> Option<&NodeName> {
    if let [name] = &group.nodes[..] { Some(name) } else { None }
}

/// People copy the command, and hosts choose their names. So a name must have only the characters
/// of host names, and be no option.
fn is_safe_in_command(name: &NodeName) -> bool {
    let name = name.as_str();
    !name.starts_with('-')
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
}
