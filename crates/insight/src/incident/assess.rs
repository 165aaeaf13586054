//! Turns causes into findings: the kind of problem, how sure it is, how long it must last, and the
//! sentence about it.

use canary_core::{NodeName, Snapshot, Status};
use fixedbitset::FixedBitSet;

use crate::detail::quorum::majorities;
use crate::detail::router;
use crate::evidence::matrix::{Index, Matrix, Node};
use crate::evidence::{Evidence, Layer, Results};
use crate::incident::finding::{Finding, wall};
use crate::incident::kind::{classify, is_last_witness_of, subkind_of};
use crate::incident::summary::{FailureSummary, summarize};
use crate::incident::{Culprit, Kind, Pairs, Severity, Subkind};
use crate::limits::{CONTRADICTED, HOLD_QUALITY};
use crate::search::ScoredCause;
use crate::search::block::{Block, Score};
use crate::search::cause::Cause;
use crate::search::groups::Groups;
use crate::text::Sentence;
use crate::text::sentence::Case;

mod confidence;
mod wait;

/// The input of the rules about the confidence and the waiting time of a finding.
struct Facts<'a> {
    found: &'a ScoredCause,
    evidence: &'a Evidence<'a>,
    /// The pairs of the cause, with both directions of a cut.
    block: &'a Block,
    score: Score,
    summary: &'a FailureSummary,
    kind: Kind,
    /// Whether a label names the smaller side.
    is_labelled: bool,
    /// Which nodes have measured their pairs since it began.
    results: Results,
}

/// Builds the finding of one cause.
pub(crate) fn finding(
    found: &ScoredCause,
    evidence: &Evidence<'_>,
    groups: &Groups,
    snapshot: &Snapshot,
) -> Option<Finding> {
    let mut block = found.cause.block(evidence);
    let summary = summarize(&block, evidence);
    let (kind, culprit) = classify(&found.cause, &mut block, &summary, evidence, groups, snapshot)?;
    let subkind = subkind_of(&found.cause, kind, &summary, evidence);
    let score = block.weigh(evidence, |_, _| false);
    let pairs = Pairs {
        sources: names(&block.from, evidence.matrix),
        targets: names(&block.to, evidence.matrix),
        both_ways: block.both,
        explained: score.bad,
        contradicting: score.good,
    };
    let case = Case { kind, subkind, block: &block, summary: &summary, pairs: &pairs, evidence };
    let (mut sentence, words) = case.say(&culprit);
    if let Some(text) = majorities(kind, &culprit, &block, summary.since, evidence, snapshot) {
        sentence.insert(&text);
    }
    let facts = Facts {
        found,
        evidence,
        block: &block,
        score,
        summary: &summary,
        kind,
        is_labelled: groups.has_name(block.sides().0),
        results: evidence.results_since(summary.since),
    };
    let (confidence, unsure_because) = confidence::of(&facts);
    let lasting = summary.since.map(|began| snapshot.now.time.since(began)).unwrap_or_default();
    // The node may have been declared dead before the next attempt to measure a pair.
    let died = match &culprit {
        Culprit::Node(name) => snapshot.member(name).filter(|node| node.status == Status::Dead),
        _ => None,
    };
    let since = summary.since.map(|first| died.map_or(first, |node| first.min(node.since)));
    let since = since.map(|at| wall(at, snapshot.now));
    let severity = match subkind {
        Some(Subkind::SomeConnectionsFail | Subkind::AddressConflict)
            if !matches!(found.cause, Cause::Path { .. }) =>
        {
            Severity::Critical
        }
        _ => kind.severity(),
    };
    let layer = match evidence.layer {
        Layer::Failing => "failing",
        Layer::Large => "large",
        // The more packets are lost, the more connections fail: it is the same problem.
        Layer::Unsteady | Layer::Lossy | Layer::LowLoss => "lossy",
        Layer::Slow => "slow",
    };
    // Store a two-way cut as one, even if only one direction is visible.
    let cause = match &found.cause {
        Cause::Block(_) if block.both => Cause::Block(block.clone()),
        cause => cause.clone(),
    };
    let mut finding = Finding {
        key: format!("{layer} {culprit}"),
        cause: Some((evidence.layer, cause)),
        kind,
        subkind,
        severity,
        confidence,
        unsure_because,
        culprit,
        since,
        pairs,
        evidence: words,
        sentence,
        unchanged_for: wait::unchanged(&facts),
        is_due: lasting >= wait::lasting(&facts),
    };
    if evidence.layer == Layer::Failing || subkind == Some(Subkind::SomeConnectionsFail) {
        router::add(&mut finding, summary.main(), snapshot);
    }
    Some(finding)
}

impl Facts<'_> {
    fn is_path(&self) -> bool {
        matches!(self.found.cause, Cause::Path { .. })
    }

    fn is_one_way_block(&self) -> bool {
        matches!(self.found.cause, Cause::Block(_)) && !self.block.both
    }

    /// Whether it is a failing path, and other connections of one of its ends fail for moments.
    fn is_path_of_unsteady_node(&self) -> bool {
        let Cause::Path { from, to, .. } = self.found.cause else { return false };
        self.evidence.layer == Layer::Failing
            && (self.evidence.is_unsteady(from, to) || self.evidence.is_unsteady(to, from))
    }

    /// Whether it is a failing block, and connections of a node on its smaller side fail for moments.
    fn is_block_of_unsteady_node(&self) -> bool {
        let is_unsteady = |node| self.evidence.is_unsteady(node, node);
        self.evidence.layer == Layer::Failing
            && matches!(self.found.cause, Cause::Block(_))
            && self.block.sides().0.ones().any(is_unsteady)
    }

    /// Whether the failures alone show the cause, so that no other result can contradict it.
    fn is_clear(&self) -> bool {
        match (self.evidence.layer, &self.found.cause) {
            (Layer::Unsteady | Layer::Lossy | Layer::LowLoss | Layer::Slow, _) => true,
            (Layer::Failing, Cause::Path { to, .. }) => is_last_witness_of(*to, self.evidence),
            (_, Cause::Path { .. } | Cause::Block(_)) => false,
            _ => self.score.good * CONTRADICTED <= self.score.bad,
        }
    }

    /// Whether nearly all results that could contradict the cause are known. If most rows are
    /// missing, failures seem to have a pattern that they do not have. That this pattern is exactly
    /// a group with a label is unlikely.
    fn is_known(&self) -> bool {
        self.is_clear()
            || (self.results.are_nearly_complete()
                && (self.results.are_of_half() || self.is_labelled))
    }
}

fn names(nodes: &FixedBitSet, matrix: &Matrix) -> Vec<NodeName> {
    let mut names: Vec<_> =
        nodes.ones().filter_map(|index| Some(matrix.node(index)?.name().clone())).collect();
    names.sort_unstable();
    names
}

/// Findings about nodes that have no time to measure. The shape of the matrix does not show this.
pub(crate) fn unreliable(matrix: &Matrix) -> Vec<Finding> {
    let behind = matrix.nodes().filter(|(_, node)| node.is_behind && node.expected);
    let finding = |(_, node): (Index, &Node)| {
        let name = node.name();
        let evidence =
            format!("most results of {name} are several probe intervals old, although it is alive");
        let sentence = Sentence::new(
            format!("{name} has had no time to measure"),
            "look for a starved or throttled host; its results are shown, but not used",
        );
        let culprit = Culprit::Node(name.clone());
        let mut finding = Finding::reported(
            Kind::ObserverUnreliable,
            culprit,
            None,
            sentence,
            vec![evidence],
            HOLD_QUALITY,
        );
        finding.key = format!("observer {name}");
        finding
    };
    behind.map(finding).collect()
}
