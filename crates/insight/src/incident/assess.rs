//! Turns causes into findings: the kind of problem, how sure it is, whether it is due to become an
//! incident, and the sentence about it.

use std::time::Duration;

use canary_core::{NodeName, Snapshot, Status};
use fixedbitset::FixedBitSet;

use crate::detail::quorum::majorities;
use crate::detail::router;
use crate::evidence::Evidence;
use crate::evidence::block::Block;
use crate::evidence::matrix::{Index, Matrix, NodeState};
use crate::incident::finding::{Finding, key, wall};
use crate::incident::kind::{classify, subkind_of};
use crate::incident::summary::FailureSummary;
use crate::incident::{Confidence, Culprit, Kind, Pairs, Severity, Subkind};
use crate::limits::HOLD_REPORTED;
use crate::model::Layer;
use crate::search::cause::Cause;
use crate::search::groups::LabelGroups;
use crate::text::Sentence;
use crate::text::sentence::Case;

pub(crate) mod failing;
pub(crate) mod rated;

/// The inputs for the findings of one layer.
#[derive(Clone, Copy)]
pub(crate) struct Scene<'a> {
    pub(crate) evidence: &'a Evidence<'a>,
    pub(crate) groups: &'a LabelGroups,
    pub(crate) snapshot: &'a Snapshot,
}

impl Scene<'_> {
    /// The kind, the culprit and the pairs of a cause. The pairs have both directions of a cut.
    fn classify(&self, cause: &Cause, summary: &FailureSummary) -> Option<(Kind, Culprit, Block)> {
        let mut block = cause.block(self.evidence);
        let (kind, culprit) =
            classify(cause, &mut block, summary, self.evidence, self.groups, self.snapshot)?;
        Some((kind, culprit, block))
    }

    /// The finding of a cause with so many bad and good pairs. It is due at once.
    fn finding(
        &self,
        cause: &Cause,
        (kind, culprit, block): (Kind, Culprit, &Block),
        summary: &FailureSummary,
        (explained, contradicting): (usize, usize),
    ) -> Finding {
        let Self { evidence, snapshot, .. } = *self;
        let subkind = subkind_of(cause, kind, summary, evidence);
        let pairs = Pairs {
            sources: names(&block.from, evidence.matrix),
            targets: names(&block.to, evidence.matrix),
            both_ways: block.both || culprit.is_shared(),
            explained,
            contradicting,
        };
        let case = Case { kind, subkind, block, summary, pairs: &pairs, evidence };
        let (mut sentence, words) = case.say(&culprit);
        let is_exhausted = evidence.layer == Layer::Failing
            && matches!(kind, Kind::InboundBroken | Kind::OutboundBroken)
            && cause.node().is_some_and(|node| case.own_trouble(node).is_some());
        let subkind = subkind.or(is_exhausted.then_some(Subkind::HostExhausted));
        if let Some(text) = majorities(kind, &culprit, block, summary.since, evidence, snapshot) {
            sentence.insert(&text);
        }
        // The node may have been declared dead before the next attempt to measure a pair.
        let died = match &culprit {
            Culprit::Node(name) => snapshot.member(name).filter(|node| node.status == Status::Dead),
            _ => None,
        };
        let since = summary.since.map(|first| died.map_or(first, |node| first.min(node.since)));
        let some_fail =
            matches!(subkind, Some(Subkind::SomeConnectionsFail | Subkind::AddressConflict));
        let is_critical = some_fail && !matches!(cause, Cause::Path { .. });
        let is_unnamed = cause.is_between_unnamed_groups();
        // Store a two-way cut as one, even if only one direction is visible.
        let cause = match cause {
            Cause::Block(_) if block.both => Cause::Block(block.clone()),
            cause => cause.clone(),
        };
        let mut finding = Finding {
            key: key(evidence.layer, &culprit),
            cause: Some((evidence.layer, cause)),
            failure: summary.main(),
            kind,
            subkind,
            severity: if is_critical { Severity::Critical } else { kind.severity() },
            confidence: Confidence::High,
            unsure_because: Vec::new(),
            culprit,
            since: since.map(|at| wall(at, snapshot.now)),
            pairs,
            evidence: words,
            sentence,
            unchanged_for: Duration::ZERO,
            is_due: true,
        };
        if is_unnamed {
            finding.doubt(
                Confidence::Medium,
                "several faults can look the same, and no label names these groups",
            );
        }
        if evidence.layer == Layer::Failing || subkind == Some(Subkind::SomeConnectionsFail) {
            router::add(&mut finding, summary.main(), snapshot);
        }
        finding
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
    let finding = |(_, node): (Index, &NodeState)| {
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
            HOLD_REPORTED,
        );
        finding.key = observer_key(name);
        finding
    };
    behind.map(finding).collect()
}

fn observer_key(name: &NodeName) -> String {
    format!("observer {name}")
}
