//! Estimates which nodes are on the wrong side of a block.
//!
//! The smaller side of the block is the *side*, and all other nodes are the *rest*. A node belongs
//! on the side if its pairs with the rest are broken, and in the rest if its pairs with the side
//! are. Summing up the pairs of each node once is far cheaper than scoring a block for each node.

use std::ops;

use fixedbitset::FixedBitSet;

use crate::read::block::Block;
use crate::read::matrix::Index;
use crate::read::{Evidence, contradiction};

/// A node that should change sides.
#[derive(Clone, Copy)]
pub(super) struct Move {
    pub(super) node: Index,
    /// By about how many nats the score would improve.
    pub(super) gain: f64,
}

#[derive(Clone, Copy)]
enum Half {
    Rest,
    Side,
}

impl Half {
    fn containing(node: Index, side: &FixedBitSet) -> Self {
        if side.contains(node) { Self::Side } else { Self::Rest }
    }
}

/// One number for the pairs of a node with the rest, and one for its pairs with the side.
#[derive(Clone, Copy, Default)]
struct ByHalf {
    rest: f64,
    side: f64,
}

impl ops::Index<Half> for ByHalf {
    type Output = f64;

    fn index(&self, half: Half) -> &f64 {
        match half {
            Half::Rest => &self.rest,
            Half::Side => &self.side,
        }
    }
}

impl ops::IndexMut<Half> for ByHalf {
    fn index_mut(&mut self, half: Half) -> &mut f64 {
        match half {
            Half::Rest => &mut self.rest,
            Half::Side => &mut self.side,
        }
    }
}

/// The moves that would improve the score of a block. `explained` has for each source the targets
/// whose pairs other causes explain.
pub(super) fn promising_moves(
    block: &Block,
    evidence: &Evidence<'_>,
    explained: &[FixedBitSet],
) -> Vec<Move> {
    let side = block.smaller_side();
    let broken = broken_pairs(block, evidence, explained);
    // Each node on the side adds to the price.
    let price = evidence.name_price() / 2.0;
    let mut moves = Vec::new();
    for node in evidence.all.ones() {
        let gain_on_side = broken[node].rest - broken[node].side - price;
        let gain = if side.contains(node) { -gain_on_side } else { gain_on_side };
        if gain > 0.0 {
            moves.push(Move { node, gain });
        }
    }
    moves
}

/// By node: the evidence in nats that its pairs with each half are broken, in the directions of the
/// block.
fn broken_pairs(block: &Block, evidence: &Evidence<'_>, explained: &[FixedBitSet]) -> Vec<ByHalf> {
    let side = block.smaller_side();
    let rest: FixedBitSet = evidence.all.difference(side).collect();
    let began = block.began(evidence);
    // These factors are 1 for a direction that the block has, and 0 otherwise.
    let side_to_rest = f64::from(block.both || *side == block.from);
    let rest_to_side = f64::from(block.both || *side == block.to);
    let counts_to = ByHalf { rest: side_to_rest, side: rest_to_side };
    let counts_from = ByHalf { rest: rest_to_side, side: side_to_rest };
    let good_weight = contradiction();
    let mut broken = vec![ByHalf::default(); evidence.len()];
    // All pairs to a node are first assumed to be good, so only the bad ones have to be visited.
    // Each bad pair takes its part of this sum back.
    let mut all_assumed = ByHalf::default();
    for source in evidence.witnesses.ones() {
        let source_half = Half::containing(source, side);
        let assumed = if evidence.works(source, began).is_some() { good_weight } else { 0.0 };
        all_assumed[source_half] += assumed * counts_from[source_half];
        let good_to_rest = evidence.contradicting(source, &rest, began) as f64;
        let good_to_side = evidence.contradicting(source, side, began) as f64;
        broken[source].rest -= good_to_rest * good_weight * counts_to.rest;
        broken[source].side -= good_to_side * good_weight * counts_to.side;
        for bad in &evidence.bad[source] {
            let target_half = Half::containing(bad.target, side);
            let weight = if explained[source].contains(bad.target) { 0.0 } else { bad.weight };
            broken[source][target_half] += weight * counts_to[target_half];
            broken[bad.target][source_half] += (weight + assumed) * counts_from[source_half];
        }
    }
    for node in &mut broken {
        node.rest -= all_assumed.rest;
        node.side -= all_assumed.side;
    }
    broken
}
