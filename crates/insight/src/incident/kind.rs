//! Finds the kind of problem, and the culprit, from the shape of a cause and from the rows of the
//! nodes concerned.

use canary_core::{Failure, FailureDetail, Snapshot};
use fixedbitset::FixedBitSet;

use crate::evidence::block::Block;
use crate::evidence::matrix::Index;
use crate::evidence::{BadPair, Evidence};
use crate::incident::summary::FailureSummary;
use crate::incident::{Culprit, Group, Kind, Subkind};
use crate::model::Layer;
use crate::search::cause::Cause;
use crate::search::groups::{LabelGroups, SideName};

/// Finds the kind of problem from the shape of the cause and from the rows of the nodes concerned.
pub(crate) fn classify(
    cause: &Cause,
    block: &mut Block,
    summary: &FailureSummary,
    evidence: &Evidence<'_>,
    groups: &LabelGroups,
    snapshot: &Snapshot,
) -> Option<(Kind, Culprit)> {
    let matrix = evidence.matrix;
    let name = |index: Index| matrix.node(index).map(|node| node.name().clone());
    let main = summary.main();
    let by_layer = |lossy: Kind, slow: Kind, failing: Kind| match evidence.layer {
        Layer::Failing | Layer::Large => failing,
        Layer::Lossy => lossy,
        Layer::Slow => slow,
    };
    let node_kind = |failing: Kind| by_layer(Kind::NodeLossy, Kind::NodeSlow, failing);
    match cause {
        Cause::To(index) => {
            let is_alive =
                evidence.layer == Layer::Large || evidence.is_alive_since(*index, summary.since);
            let failing = unreachable(main, summary.failure_detail, is_alive);
            Some((node_kind(failing), Culprit::Node(name(*index)?)))
        }
        Cause::From(index) => {
            let is_alone = snapshot.isolated
                || !matrix
                    .nodes()
                    .any(|(other, node)| other != matrix.me && node.status.is_present());
            let is_cut_off = *index == matrix.me
                && is_alone
                && main.is_some_and(|main| is_silence(main) || main == Failure::Refused);
            let failing = if is_cut_off { Kind::HostCutOff } else { Kind::OutboundBroken };
            Some((node_kind(failing), Culprit::Node(name(*index)?)))
        }
        Cause::Node(index) => {
            let is_alive = evidence.layer == Layer::Large || is_alive(*index, summary, evidence);
            let failing = match unreachable(main, summary.failure_detail, is_alive) {
                _ if *index == matrix.me && !is_alive => Kind::HostCutOff,
                // Its own connections fail too, so more than its bot is down.
                Kind::BotDown => Kind::NodeUnreachable,
                kind => kind,
            };
            Some((node_kind(failing), Culprit::Node(name(*index)?)))
        }
        // With one witness left, a broken path looks like a broken node. Blame the node, because it
        // is dead.
        Cause::Path { to, .. } if is_last_witness_of(*to, evidence) => {
            Some((unreachable(main, summary.failure_detail, false), Culprit::Node(name(*to)?)))
        }
        Cause::Path { from, to, both } => {
            let kind = by_layer(Kind::PathLossy, Kind::PathSlow, Kind::PathFailing);
            let (source, target) = (name(*from)?, name(*to)?);
            let (source, target) =
                if *both && target < source { (target, source) } else { (source, target) };
            Some((kind, Culprit::Path { source, target, both_ways: *both }))
        }
        Cause::Shared { label, parts } => {
            let mut nodes: Vec<_> = evidence.all.ones().filter_map(name).collect();
            nodes.sort_unstable();
            let label =
                (!parts.is_empty()).then(|| format!("{}=*", label.as_deref().unwrap_or("group")));
            let all = Group { is_rest: label.is_none(), label, nodes };
            let kind = by_layer(Kind::GroupLossy, Kind::GroupSlow, Kind::Partition);
            Some((kind, Culprit::Groups { from: all.clone(), to: all, both_ways: true }))
        }
        Cause::Block(given) => {
            let cut = cut(given, evidence);
            let is_cut = cut.is_some();
            *block = cut.unwrap_or_else(|| given.clone());
            let group = |side: &FixedBitSet, named: SideName| {
                let mut nodes: Vec<_> = side.ones().filter_map(name).collect();
                nodes.sort_unstable();
                let (label, is_rest) = match named {
                    SideName::Label(label) | SideName::LabelBut(label, _) => (Some(label), false),
                    SideName::Rest => (None, true),
                    SideName::Nodes => (None, false),
                };
                Group { label, is_rest, nodes }
            };
            let sides = with_ended_bots(block, evidence);
            let described = groups.describe(&sides, evidence.name_price());
            let (mut from, mut to) =
                (group(&sides.from, described.from), group(&sides.to, described.to));
            if is_cut {
                (from, to) = in_order(from, to);
            }
            let failing = if is_cut { Kind::Partition } else { Kind::OneWay };
            let kind = by_layer(Kind::GroupLossy, Kind::GroupSlow, failing);
            Some((kind, Culprit::Groups { from, to, both_ways: is_cut }))
        }
    }
}

/// Whether there is evidence of a node since its connections failed, through connections that were
/// opened before. This bot itself has such connections if it has evidence of any other node.
fn is_alive(index: Index, summary: &FailureSummary, evidence: &Evidence<'_>) -> bool {
    let is_alive = |index| evidence.is_alive_since(index, summary.since);
    if index == evidence.matrix.me {
        evidence.all.ones().any(|other| other != index && is_alive(other))
    } else {
        is_alive(index)
    }
}

/// The exact problem, if the kind is not specific enough.
pub(crate) fn subkind_of(
    cause: &Cause,
    kind: Kind,
    summary: &FailureSummary,
    evidence: &Evidence<'_>,
) -> Option<Subkind> {
    let fails = summary.rates.fails_often || summary.rates.same_ports.is_some();
    match (evidence.layer, cause) {
        (Layer::Failing, Cause::Node(_)) if kind == Kind::InboundBroken => {
            Some(Subkind::NoNewConnections)
        }
        (Layer::Failing, Cause::Block(_) | Cause::Shared { .. })
            if summary.main() == Some(Failure::Dns) =>
        {
            Some(Subkind::NamesNotResolved)
        }
        // A host that refuses has no such bot, but the same process answers again later. So another
        // host at the same address refuses.
        (Layer::Lossy, Cause::Node(_))
            if fails && summary.main().is_some_and(Failure::is_refusal) =>
        {
            Some(Subkind::AddressConflict)
        }
        (Layer::Large, _) => Some(Subkind::LargePacketsLost),
        (Layer::Lossy, _) if fails => Some(Subkind::SomeConnectionsFail),
        _ => None,
    }
}

/// Turns a block into a cut in both directions; `None` if only one direction is broken. The other
/// direction works only if at least half of its sources are known to reach a node on the other
/// side. If only a few do, they are bridges.
fn cut(given: &Block, evidence: &Evidence<'_>) -> Option<Block> {
    if given.both || !evidence.layer.is_hard() {
        return given.both.then(|| given.clone());
    }
    let began = given.began(evidence);
    let reaches = |source: &Index| {
        evidence.works(*source, began).is_some_and(|works| !works.is_disjoint(&given.from))
    };
    let mut bridges = FixedBitSet::with_capacity(evidence.len());
    bridges.extend(given.to.intersection(&evidence.witnesses).filter(reaches));
    let is_one_way =
        bridges.count_ones(..) * 2 >= given.to.count_ones(..) || !given.from.is_disjoint(&given.to);
    (!is_one_way).then(|| Block::between(given.from.clone(), &given.to ^ &bridges))
}

/// Adds the nodes whose bots ended during a complete cut to the side that their hosts still answer.
/// The other side lost them with the cut, and both sides must compute the same id.
fn with_ended_bots(block: &Block, evidence: &Evidence<'_>) -> Block {
    let mut sides = block.clone();
    let is_cut = block.both && evidence.layer == Layer::Failing;
    let silent = block.silent_side(evidence).filter(|_| is_cut);
    let (Some(silent), Some(began)) = (silent, block.began(evidence)) else { return sides };
    let visible = if *silent == block.from { &mut sides.to } else { &mut sides.from };
    let pairs = visible.ones().flat_map(|source| &evidence.bad[source]);
    let has_ended = |bad: &&BadPair| {
        bad.kind == Some(Failure::Refused) && bad.first >= began && !silent.contains(bad.target)
    };
    let ended: Vec<_> = pairs.filter(has_ended).map(|bad| bad.target).collect();
    visible.extend(ended);
    sides
}

/// The kind of problem of a node that no other node reaches. It depends on the failure, and on
/// whether the rows of the node arrive.
fn unreachable(main: Option<Failure>, detail: Option<FailureDetail>, is_heard: bool) -> Kind {
    match main {
        _ if is_heard => Kind::InboundBroken,
        _ if detail == Some(FailureDetail::Gateway) => Kind::BotDown,
        Some(Failure::Refused | Failure::Identity) => Kind::BotDown,
        // Something answers there, but the TLS handshake, the admission or the protocol fails.
        Some(Failure::Auth | Failure::Tls | Failure::Protocol) => Kind::InboundBroken,
        _ => Kind::NodeUnreachable,
    }
}

/// Whether there was no response at all, although the host was able to try.
fn is_silence(kind: Failure) -> bool {
    matches!(kind, Failure::Timeout | Failure::Unreachable)
}

/// Sorts the two sides of a cut, because bots on both sides must compute the same id. A side with a
/// label comes first, then the smaller side.
fn in_order(one: Group, other: Group) -> (Group, Group) {
    let rank =
        |group: &Group| (group.label.is_none(), group.nodes.len(), group.nodes.first().cloned());
    let (mut first, mut second) =
        if rank(&one) <= rank(&other) { (one, other) } else { (other, one) };
    // If no side has a label, the smaller one is named by its nodes, and the other one is the rest.
    // This is the same on every bot.
    if first.label.is_none() && (first.is_rest || second.is_rest) {
        (first.is_rest, second.is_rest) = (false, true);
    }
    (first, second)
}

/// Whether a node is dead and only one witness is left.
pub(crate) fn is_last_witness_of(index: Index, evidence: &Evidence<'_>) -> bool {
    let is_dead =
        evidence.matrix.node(index).is_some_and(|node| !node.is_heard && !node.status.is_present());
    evidence.layer == Layer::Failing && is_dead && evidence.witnesses.count_ones(..) == 1
}
