//! Finds the kind of problem, and the culprit, from the shape of a cause and from the rows of the
//! nodes concerned.

use canary_core::{Failure, FailureDetail, NodeName, Snapshot};
use fixedbitset::FixedBitSet;

use crate::model::Layer;
use crate::read::Evidence;
use crate::read::block::Block;
use crate::read::groups::{LabelGroups, SideName};
use crate::read::matrix::Index;
use crate::types::cause::Cause;
use crate::types::facts::pairs::FailureSummary;
use crate::types::incident::{Culprit, Cut, Group, Kind, PathSymptom};

/// A cause in the terms of incidents.
pub(super) struct Classified {
    /// A plain kind, which [`exact_kind`] may refine.
    pub(super) kind: Kind,
    pub(super) culprit: Culprit,
    /// Its pairs. Those of a cut have both directions, even if only one is visible.
    pub(super) block: Block,
}

impl Classified {
    /// `None` if a node of the cause is gone.
    pub(super) fn new(
        cause: &Cause,
        summary: &FailureSummary,
        evidence: &Evidence<'_>,
        groups: &LabelGroups,
        snapshot: &Snapshot,
    ) -> Option<Self> {
        let classifier = Classifier { summary, evidence };
        let block = cause.block(evidence);
        match *cause {
            Cause::To(node) => classifier.node(node, classifier.inbound_kind(node), block),
            Cause::From(node) => {
                classifier.node(node, classifier.outbound_kind(node, snapshot), block)
            }
            Cause::Node(node) => classifier.node(node, classifier.both_ways_kind(node), block),
            // With one witness left, a broken path looks like a broken node. Blame the node, because
            // it is dead.
            Cause::Path { to, .. } if is_last_witness_of(to, evidence) => {
                classifier.node(to, classifier.silent_kind(), block)
            }
            Cause::Path { from, to, both } => {
                let mut ends = [classifier.name(from)?, classifier.name(to)?];
                if both {
                    ends.sort_unstable();
                }
                let [source, target] = ends;
                let kind = classifier.by_layer(Kind::PathFailing, Kind::PathLossy, Kind::PathSlow);
                Some(Self {
                    kind,
                    culprit: Culprit::Path { source, target, both_ways: both },
                    block,
                })
            }
            Cause::Shared { ref label, ref parts } => {
                let key = label.as_deref().unwrap_or("group");
                let label = if parts.is_empty() { None } else { Some(format!("{key}=*")) };
                Some(classifier.shared(label, block))
            }
            Cause::Block(ref given) => Some(classifier.between_groups(given, groups)),
        }
    }
}

struct Classifier<'a> {
    summary: &'a FailureSummary,
    evidence: &'a Evidence<'a>,
}

impl Classifier<'_> {
    fn by_layer(&self, failing: Kind, lossy: Kind, slow: Kind) -> Kind {
        match self.evidence.layer {
            Layer::Failing | Layer::Large => failing,
            Layer::Lossy => lossy,
            Layer::Slow => slow,
        }
    }

    fn name(&self, node: Index) -> Option<NodeName> {
        Some(self.evidence.matrix.node(node)?.name().clone())
    }

    /// Blames a node. It has the kind `failing` if its pairs fail each time.
    fn node(&self, node: Index, failing: Kind, block: Block) -> Option<Classified> {
        let kind = self.by_layer(failing, Kind::NodeLossy, Kind::NodeSlow);
        Some(Classified { kind, culprit: Culprit::Node(self.name(node)?), block })
    }

    /// Other nodes fail to connect to this one.
    fn inbound_kind(&self, node: Index) -> Kind {
        if self.is_alive(node) { Kind::InboundBroken } else { self.silent_kind() }
    }

    /// This node fails to connect to the others.
    fn outbound_kind(&self, node: Index, snapshot: &Snapshot) -> Kind {
        let matrix = self.evidence.matrix;
        let mut others = matrix.nodes().filter(|(other, _)| *other != matrix.me);
        let is_alone = snapshot.isolated || !others.any(|(_, other)| other.status.is_present());
        let is_cut = matches!(
            self.summary.main_failure(),
            None | Some(Failure::Timeout | Failure::Unreachable | Failure::Refused)
        );
        if node == matrix.me && is_alone && is_cut {
            Kind::HostCutOff
        } else {
            Kind::OutboundBroken
        }
    }

    /// Connections to and from this node fail.
    fn both_ways_kind(&self, node: Index) -> Kind {
        if node == self.evidence.matrix.me {
            // This bot still has connections from before, if it has evidence of any other node.
            let mut others = self.evidence.all.ones().filter(|other| *other != node);
            let is_connected =
                self.evidence.layer == Layer::Large || others.any(|other| self.is_alive(other));
            return if is_connected { Kind::InboundBroken } else { Kind::HostCutOff };
        }
        match self.inbound_kind(node) {
            // Its own connections fail too, so more than its bot is down.
            Kind::BotDown => Kind::NodeUnreachable,
            kind => kind,
        }
    }

    /// Whether small packets reach a node, or there is evidence of it since its connections failed.
    fn is_alive(&self, node: Index) -> bool {
        self.evidence.layer == Layer::Large
            || self.evidence.is_alive_since(node, self.summary.since)
    }

    /// No other node reaches a node, and there is no evidence of it.
    fn silent_kind(&self) -> Kind {
        match self.summary.main_failure() {
            _ if self.summary.failure_detail == Some(FailureDetail::Gateway) => Kind::BotDown,
            Some(Failure::Refused | Failure::Identity) => Kind::BotDown,
            // Something answers there, but the TLS handshake, the admission or the protocol fails.
            Some(Failure::Auth | Failure::Tls | Failure::Protocol) => Kind::InboundBroken,
            _ => Kind::NodeUnreachable,
        }
    }

    /// Blames something that all paths share, or all paths between the groups of a label.
    fn shared(&self, label: Option<String>, block: Block) -> Classified {
        let nodes = self.evidence.matrix.sorted_names(self.evidence.all.ones());
        let all = Group { is_rest: label.is_none(), label, nodes };
        Classified {
            kind: self.by_layer(Kind::Partition, Kind::GroupLossy, Kind::GroupSlow),
            culprit: Culprit::Groups { from: all.clone(), to: all, both_ways: true },
            block,
        }
    }

    fn between_groups(&self, given: &Block, groups: &LabelGroups) -> Classified {
        let measured = self.evidence.required_part(given);
        let given = measured.as_ref().unwrap_or(given);
        let cut = as_cut(given, self.evidence);
        let both_ways = cut.is_some();
        let block = cut.unwrap_or_else(|| given.clone());
        let sides = with_ended_bots(&block, self.evidence);
        let names = match measured {
            Some(_) => groups.name_both(&sides, self.evidence.name_price()),
            None => groups.describe(&sides, self.evidence.name_price()),
        };
        let mut from = self.group(&sides.from, names.from);
        let mut to = self.group(&sides.to, names.to);
        if both_ways {
            sort_sides(&mut from, &mut to);
        }
        let failing = if both_ways { Kind::Partition } else { Kind::OneWay };
        let kind = self.by_layer(failing, Kind::GroupLossy, Kind::GroupSlow);
        Classified { kind, culprit: Culprit::Groups { from, to, both_ways }, block }
    }

    fn group(&self, side: &FixedBitSet, name: SideName) -> Group {
        let nodes = self.evidence.matrix.sorted_names(side.ones());
        match name {
            SideName::Label(label) | SideName::LabelBut(label, _) => {
                Group { label: Some(label), is_rest: false, nodes }
            }
            SideName::Rest => Group { label: None, is_rest: true, nodes },
            SideName::Nodes => Group { label: None, is_rest: false, nodes },
        }
    }
}

/// The kind that says most about a cause that was classified as `plain`.
pub(super) fn exact_kind(
    cause: &Cause,
    plain: Kind,
    summary: &FailureSummary,
    layer: Layer,
    has_shortage: bool,
) -> Kind {
    let failure = summary.main_failure();
    let some_fail = summary.impact.fails_often() || summary.rates.same_ports.is_some();
    match (plain.symptom(), cause) {
        (PathSymptom::Failing(cut), _) if layer == Layer::Large => Kind::LargePacketsLost(cut),
        (PathSymptom::Failing(Cut::Inbound), Cause::Node(_)) => Kind::NoNewConnections,
        (PathSymptom::Failing(cut), Cause::Block(_) | Cause::Shared { .. })
            if failure == Some(Failure::Dns) =>
        {
            Kind::PathsNotResolved(cut)
        }
        (PathSymptom::Failing(cut @ (Cut::Inbound | Cut::Outbound)), _)
            if has_shortage && cause.node().is_some() =>
        {
            Kind::HostExhausted(cut)
        }
        // A host that refuses has no such bot, but the same process answers again later. So another
        // host at the same address refuses.
        (PathSymptom::Lossy(_), Cause::Node(_))
            if some_fail && failure.is_some_and(Failure::is_refusal) =>
        {
            Kind::AddressConflict
        }
        (PathSymptom::Lossy(spread), _) if some_fail => Kind::SomeConnectionsFail(spread),
        _ => plain,
    }
}

/// Turns a block into a cut in both directions; `None` if only one direction is broken. The other
/// direction works only if at least half of its sources are known to reach a node on the other
/// side. If only a few do, they are bridges.
fn as_cut(given: &Block, evidence: &Evidence<'_>) -> Option<Block> {
    if given.both {
        return Some(given.clone());
    }
    if !evidence.layer.is_hard() || !given.from.is_disjoint(&given.to) {
        return None;
    }
    // Nothing measures the other direction. Rows still arrive, so it is no cut.
    let matrix = evidence.matrix;
    if !matrix.requires_any(&given.to, &given.from) && given.silent_side(evidence).is_none() {
        return None;
    }
    let began = given.began(evidence);
    let mut bridges = FixedBitSet::with_capacity(evidence.len());
    for source in given.to.intersection(&evidence.witnesses) {
        if evidence.works(source, began).is_some_and(|works| !works.is_disjoint(&given.from)) {
            bridges.insert(source);
        }
    }
    if bridges.count_ones(..) * 2 >= given.to.count_ones(..) {
        return None;
    }
    Some(Block::between(given.from.clone(), &given.to ^ &bridges))
}

/// Adds the nodes whose bots ended during a complete cut to the side that their hosts still answer.
/// The other side lost them with the cut, and both sides must compute the same id.
fn with_ended_bots(block: &Block, evidence: &Evidence<'_>) -> Block {
    let mut sides = block.clone();
    if !block.both || evidence.layer != Layer::Failing {
        return sides;
    }
    let Some(silent) = block.silent_side(evidence) else { return sides };
    let Some(began) = block.began(evidence) else { return sides };
    let visible = if *silent == block.from { &mut sides.to } else { &mut sides.from };
    let mut ended = Vec::new();
    for bad in visible.ones().flat_map(|source| &evidence.bad[source]) {
        if bad.kind == Some(Failure::Refused) && bad.first >= began && !silent.contains(bad.target)
        {
            ended.push(bad.target);
        }
    }
    visible.extend(ended);
    sides
}

/// Sorts the two sides of a cut, because bots on both sides must compute the same id.
fn sort_sides(first: &mut Group, second: &mut Group) {
    if order(first) > order(second) {
        std::mem::swap(first, second);
    }
    // If no side has a label, the smaller one is named by its nodes, and the other one is the rest.
    if first.label.is_none() && (first.is_rest || second.is_rest) {
        first.is_rest = false;
        second.is_rest = true;
    }
}

/// A side with a label comes first, then the smaller side.
fn order(side: &Group) -> impl PartialOrd {
    (side.label.is_none(), side.nodes.len(), side.nodes.first())
}

/// Whether a node is dead and only one witness is left.
pub(super) fn is_last_witness_of(index: Index, evidence: &Evidence<'_>) -> bool {
    let is_dead =
        evidence.matrix.node(index).is_some_and(|node| !node.is_heard && !node.status.is_present());
    evidence.layer == Layer::Failing && is_dead && evidence.witnesses.count_ones(..) == 1
}
