//! Which side of a partition has the majority of a quorum, such as the members of etcd.
//!
//! The label `quorum` names the quorums of a host. A member only counts for a majority if it is
//! known to be alive. The bots know nothing of the service itself.

use std::collections::BTreeMap;

use canary_core::{NodeName, Snapshot, Time};

use super::classify::Classified;
use crate::model::limits::QUORUMS_LISTED;
use crate::model::{Layer, MODEL};
use crate::read::Evidence;
use crate::read::matrix::{Index, Matrix};
use crate::types::facts::pairs::PairsRemark;
use crate::types::facts::quorum::{Majority, Quorum, QuorumSide};
use crate::types::incident::{Culprit, Kind};

/// The key of the label.
const LABEL: &str = "quorum";
/// Separates the quorums of one host. A comma separates labels.
const SEPARATOR: char = '+';

/// One side of a cut.
struct CutSide<'a> {
    /// The label of its nodes, if they have one.
    label: Option<&'a str>,
    /// Sorted by name.
    nodes: &'a [NodeName],
}

/// Two sides that do not reach each other.
struct QuorumCut<'a> {
    sides: [CutSide<'a>; 2],
    /// Nodes that reach both sides, sorted by name.
    bridges: Vec<NodeName>,
    began: Option<Time>,
    evidence: &'a Evidence<'a>,
}

/// The members of one quorum, by their position in a cut.
#[derive(Debug, Default)]
struct DividedMembers {
    /// By side: members that are alive and reach each other.
    alive: [Vec<Index>; 2],
    /// By side: members that have been silent since the cut.
    silent: [Vec<Index>; 2],
    /// Members that reach both sides.
    bridges: usize,
    /// Members that were down before the cut, or whose side is unknown.
    unknown: Vec<Index>,
}

/// Finds for each quorum which side of a cut has its majority. `None` if there is no cut or no quorum.
pub(super) fn majorities(
    Classified { kind, culprit, block }: &Classified,
    since: Option<Time>,
    evidence: &Evidence<'_>,
    snapshot: &Snapshot,
) -> Option<PairsRemark> {
    let matrix = evidence.matrix;
    if evidence.layer != Layer::Failing || culprit.is_shared() || !knows_all(snapshot) {
        return None;
    }
    let mut quorums = quorums(matrix);
    let others: Vec<_>;
    let sides = match (kind, culprit) {
        (Kind::Partition, Culprit::Groups { from, to, .. }) => {
            [from, to].map(|group| CutSide { label: group.label.as_deref(), nodes: &group.nodes })
        }
        // One host against all others is a cut, too. It only concerns the quorums of that host.
        (Kind::NodeUnreachable | Kind::HostCutOff, Culprit::Node(name)) => {
            let host = matrix.index(name)?;
            quorums.retain(|_, members| members.contains(&host));
            others = matrix.sorted_names(evidence.all.ones().filter(|index| *index != host));
            [std::slice::from_ref(name), &others].map(|nodes| CutSide { label: None, nodes })
        }
        _ => return None,
    };
    if quorums.is_empty() {
        return None;
    }
    let began = block.began(evidence).or(since);
    let cut = QuorumCut { sides, bridges: block.bridges(evidence), began, evidence };
    let mut listed = Vec::new();
    for (name, members) in quorums.iter().take(QUORUMS_LISTED) {
        let majority = cut.majority(members);
        listed.push(Quorum { name: (*name).to_owned(), size: members.len(), majority });
    }
    Some(PairsRemark::Quorums { more: quorums.len() - listed.len(), listed })
}

/// A bot that does not know all nodes would take a minority for all members.
fn knows_all(snapshot: &Snapshot) -> bool {
    snapshot.settled && snapshot.unconfirmed == 0
}

/// The members of each quorum.
fn quorums(matrix: &Matrix) -> BTreeMap<&str, Vec<Index>> {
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
    quorums
}

impl QuorumCut<'_> {
    fn majority(&self, members: &[Index]) -> Majority {
        let needed = members.len() / 2 + 1;
        let DividedMembers { alive, silent, bridges, unknown } = self.divide(members);
        let reached = [0, 1].map(|side| alive[side].len() + bridges);
        if bridges > 0 && reached.contains(&members.len()) {
            return Majority::NotSeparated;
        }
        if let Some(side) = (0..2).find(|side| alive[*side].len() >= needed) {
            return Majority::Held(self.side(side, &alive[side], alive[side].len()));
        }
        if reached.iter().all(|members| *members >= needed) {
            return Majority::ReachedByBoth;
        }
        if let Some(side) = (0..2).find(|side| reached[*side] >= needed) {
            return Majority::Reached(self.side(side, &alive[side], reached[side]));
        }
        if let Some(side) = (0..2).find(|side| silent[*side].len() >= needed) {
            return Majority::Possible(self.side(side, &silent[side], silent[side].len()));
        }
        let placed = [0, 1].map(|side| reached[side] + silent[side].len());
        if placed[0].max(placed[1]) + unknown.len() < needed {
            return Majority::Lost { members: placed };
        }
        let unsure = if unknown.is_empty() { silent.concat() } else { unknown };
        let unknown = self.evidence.matrix.sorted_names(unsure.into_iter());
        Majority::Unknown { members: placed, unknown }
    }

    fn divide(&self, members: &[Index]) -> DividedMembers {
        let matrix = self.evidence.matrix;
        // The latest evidence of a node may be a turn older than the cut.
        let before = self.began.map(|began| began.back(matrix.pair_interval() + MODEL.together));
        let mut divided = DividedMembers::default();
        for &index in members {
            let Some(node) = matrix.node(index) else { continue };
            let side =
                self.sides.iter().position(|side| side.nodes.binary_search(node.name()).is_ok());
            let is_alive =
                node.status.is_present() && self.evidence.is_alive_since(index, self.began);
            let was_alive = before.is_some_and(|before| node.evidence_at >= before);
            match side {
                Some(side) if is_alive && self.reaches_all(index, &divided.alive[side]) => {
                    divided.alive[side].push(index);
                }
                Some(side) if !is_alive && was_alive && !self.is_visible(side) => {
                    divided.silent[side].push(index);
                }
                None if is_alive && self.bridges.binary_search(node.name()).is_ok() => {
                    divided.bridges += 1;
                }
                _ => divided.unknown.push(index),
            }
        }
        divided
    }

    /// Whether no pair of a node with one of the `others` fails.
    fn reaches_all(&self, node: Index, others: &[Index]) -> bool {
        others.iter().all(|other| !self.fails(node, *other) && !self.fails(*other, node))
    }

    fn fails(&self, source: Index, target: Index) -> bool {
        self.evidence.bad[source].binary_search_by_key(&target, |bad| bad.target).is_ok()
    }

    /// Whether any node of a side is known to be alive. Then a silent node there has its own fault.
    fn is_visible(&self, side: usize) -> bool {
        let mut nodes =
            self.sides[side].nodes.iter().filter_map(|name| self.evidence.matrix.index(name));
        nodes.any(|index| self.evidence.is_alive_since(index, self.began))
    }

    /// A side for which so many `members` count. Without a label, the nodes that are `shown` name it.
    fn side(&self, side: usize, shown: &[Index], members: usize) -> QuorumSide {
        let CutSide { label, nodes } = self.sides[side];
        let location = label.filter(|label| label.split('=').next() != Some(LABEL));
        let nodes = match shown {
            [] => nodes.to_vec(),
            _ => self.evidence.matrix.sorted_names(shown.iter().copied()),
        };
        QuorumSide { label: location.map(str::to_owned), nodes, members }
    }
}
