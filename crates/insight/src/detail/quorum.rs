//! Which side of a partition has the majority of a quorum, such as the members of etcd.
//!
//! The label `quorum` names the quorums of a host. A member only counts for a majority if it is
//! known to be alive. The bots know nothing of the service itself.

use std::collections::BTreeMap;

use canary_core::{NodeName, Snapshot, Time};

use crate::evidence::Evidence;
use crate::evidence::block::Block;
use crate::evidence::matrix::{Index, NodeState};
use crate::incident::{Culprit, Kind};
use crate::limits::QUORUMS_LISTED;
use crate::model::{Layer, MODEL};
use crate::text::{count, list};

/// The key of the label.
const LABEL: &str = "quorum";
/// Separates the quorums of one host. A comma separates labels.
const SEPARATOR: char = '+';

/// One side of a cut.
struct Side<'a> {
    /// The label of its nodes, if they have one.
    label: Option<&'a str>,
    /// Sorted by name.
    nodes: &'a [NodeName],
}

/// Two sides that do not reach each other.
struct Cut<'a> {
    sides: [Side<'a>; 2],
    /// Nodes that reach both sides, sorted by name.
    bridges: Vec<NodeName>,
    began: Option<Time>,
    evidence: &'a Evidence<'a>,
}

/// The members of one quorum, by their place in a cut.
#[derive(Debug, Default)]
struct Members {
    /// By side: members that are alive and reach each other.
    alive: [Vec<Index>; 2],
    /// By side: members that have been silent since the cut.
    silent: [Vec<Index>; 2],
    /// Members that reach both sides.
    bridges: usize,
    /// Members that were down before the cut, or whose side is unknown.
    unknown: Vec<Index>,
}

/// Says for each quorum which side of a cut has its majority. `None` if there is no cut or no quorum.
pub(crate) fn majorities(
    kind: Kind,
    culprit: &Culprit,
    block: &Block,
    since: Option<Time>,
    evidence: &Evidence<'_>,
    snapshot: &Snapshot,
) -> Option<String> {
    let matrix = evidence.matrix;
    // A bot that does not know all nodes would take a minority for all members. Of some missing nodes
    // it only knows the name.
    let has_labels = |(_, node): (Index, &NodeState)| !node.record.target.is_unknown();
    let knows_all = snapshot.settled && snapshot.unconfirmed == 0 && matrix.nodes().all(has_labels);
    if evidence.layer != Layer::Failing || culprit.is_shared() || !knows_all {
        return None;
    }
    let mut quorums: BTreeMap<&str, Vec<Index>> = BTreeMap::new();
    for (index, node) in matrix.nodes() {
        let names = node.record.labels.value(LABEL).unwrap_or_default().split(SEPARATOR);
        for name in names.map(str::trim).filter(|name| !name.is_empty()) {
            let members = quorums.entry(name).or_default();
            if members.last() != Some(&index) {
                members.push(index);
            }
        }
    }
    let others: Vec<_>;
    let sides = match (kind, culprit) {
        _ if quorums.is_empty() => return None,
        (Kind::Partition, Culprit::Groups { from, to, .. }) => {
            [from, to].map(|group| Side { label: group.label.as_deref(), nodes: &group.nodes })
        }
        // One host against all others is a cut, too. It only concerns the quorums of that host.
        (Kind::NodeUnreachable | Kind::HostCutOff, Culprit::Node(name)) => {
            let host = matrix.index(name)?;
            quorums.retain(|_, members| members.contains(&host));
            others = names(evidence.all.ones().filter(|index| *index != host), evidence);
            [std::slice::from_ref(name), &others].map(|nodes| Side { label: None, nodes })
        }
        _ => return None,
    };
    let began = block.began(evidence).or(since);
    let cut = Cut { sides, bridges: block.bridges(evidence), began, evidence };
    let listed = quorums.iter().take(QUORUMS_LISTED);
    let mut parts: Vec<_> = listed.map(|(name, members)| cut.majority(name, members)).collect();
    if quorums.len() > parts.len() {
        parts.push(format!("{} not listed", count(quorums.len() - parts.len(), "more quorum")));
    }
    (!parts.is_empty()).then(|| parts.join("; "))
}

fn names(nodes: impl Iterator<Item = Index>, evidence: &Evidence<'_>) -> Vec<NodeName> {
    let name = |index| Some(evidence.matrix.node(index)?.name().clone());
    let mut names: Vec<_> = nodes.filter_map(name).collect();
    names.sort_unstable();
    names
}

impl Cut<'_> {
    /// Says which side has the majority of one quorum.
    fn majority(&self, quorum: &str, members: &[Index]) -> String {
        let all = members.len();
        let is_majority = |number: usize| number * 2 > all;
        let share = |number: usize| format!("{number} of {}", count(all, "member"));
        let Members { alive, silent, bridges, unknown } = self.sides(members);
        if bridges > 0 && alive.iter().any(|side| side.len() + bridges == all) {
            return format!("the cut separates no members of {quorum}");
        }
        if let Some(side) = (0..2).find(|side| is_majority(alive[*side].len())) {
            let (name, share) = (self.name(side, &alive[side]), share(alive[side].len()));
            return format!("{name} has the majority of {quorum} ({share})");
        }
        let reached = [0, 1].map(|side| alive[side].len() + bridges);
        match reached.map(is_majority) {
            [true, true] => return format!("both sides still reach a majority of {quorum}"),
            [false, false] => {}
            [is_first, _] => {
                let side = usize::from(!is_first);
                let (name, share) = (self.name(side, &alive[side]), share(reached[side]));
                return format!("{name} still reaches a majority of {quorum} ({share})");
            }
        }
        if let Some(side) = (0..2).find(|side| is_majority(silent[*side].len())) {
            let (name, share) = (self.name(side, &silent[side]), share(silent[side].len()));
            return format!(
                "only {name} can have the majority of {quorum} ({share}), and it is not known from here whether it does"
            );
        }
        let placed = [0, 1].map(|side| reached[side] + silent[side].len());
        let split = format!("{} and {}", placed[0], share(placed[1]));
        if !is_majority(placed[0].max(placed[1]) + unknown.len()) {
            return format!("no side has the majority of {quorum} ({split})");
        }
        let unsure = if unknown.is_empty() { silent.concat() } else { unknown };
        let unsure = list(&names(unsure.into_iter(), self.evidence));
        format!("no side is known to have the majority of {quorum} ({split}; unknown: {unsure})")
    }

    /// Finds the place of each member.
    fn sides(&self, members: &[Index]) -> Members {
        let Self { sides, bridges, began, evidence } = self;
        let matrix = evidence.matrix;
        // The latest evidence of a node may be a turn older than the cut.
        let before = began.map(|began| began.back(matrix.pair_interval() + MODEL.together));
        let fails = |source: Index, target: Index| {
            evidence.bad[source].binary_search_by_key(&target, |bad| bad.target).is_ok()
        };
        let mut placed = Members::default();
        for (index, node) in members.iter().filter_map(|at| Some((*at, matrix.node(*at)?))) {
            let side = sides.iter().position(|side| side.nodes.binary_search(node.name()).is_ok());
            let is_alive = node.status.is_present() && evidence.is_alive_since(index, *began);
            let is_apart = |other: &Index| fails(index, *other) || fails(*other, index);
            let was_alive = before.is_some_and(|before| node.evidence_at >= before);
            match side {
                Some(side) if is_alive && !placed.alive[side].iter().any(is_apart) => {
                    placed.alive[side].push(index);
                }
                Some(side) if !is_alive && was_alive && !self.is_visible(side) => {
                    placed.silent[side].push(index);
                }
                None if is_alive && bridges.binary_search(node.name()).is_ok() => {
                    placed.bridges += 1;
                }
                _ => placed.unknown.push(index),
            }
        }
        placed
    }

    /// Whether any node of a side is known to be alive. Then a silent node there has its own fault.
    fn is_visible(&self, side: usize) -> bool {
        let Self { sides, began, evidence, .. } = self;
        let mut nodes = sides[side].nodes.iter().filter_map(|name| evidence.matrix.index(name));
        nodes.any(|index| evidence.is_alive_since(index, *began))
    }

    /// Names a side by its label, or by these members.
    fn name(&self, side: usize, members: &[Index]) -> String {
        let Side { label, nodes } = self.sides[side];
        let is_of_place = |label: &&str| label.split('=').next() != Some(LABEL);
        match (label.filter(is_of_place), members) {
            (Some(label), _) => label.to_owned(),
            (None, []) => format!("the side of {}", list(nodes)),
            (None, _) => {
                format!("the side of {}", list(&names(members.iter().copied(), self.evidence)))
            }
        }
    }
}
