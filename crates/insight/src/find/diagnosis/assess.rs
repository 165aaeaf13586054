//! Turns the causes of the search into findings.
//!
//! This file has what all layers share. `failing.rs` and `intermittent.rs` add the holds and the doubts,
//! and `facts.rs` gathers the facts for the sentence.

mod facts;
pub(super) mod failing;
mod intermittent;

use canary_core::{NodeName, Snapshot, Status, Time};
use fixedbitset::FixedBitSet;

use super::classify::{Classified, exact_kind};
use super::quorum::majorities;
use crate::find::route;
use crate::model::Layer;
use crate::read::Evidence;
use crate::read::groups::LabelGroups;
use crate::types::cause::Cause;
use crate::types::clock::wall;
use crate::types::facts::pairs::{CulpritFacts, FailureSummary, PairsRemark};
use crate::types::facts::{Doubt, Remark, Statement};
use crate::types::finding::{Finding, Key, MatrixCause};
use crate::types::incident::{Culprit, Kind, Pairs, Severity};

/// The inputs for the findings of one layer.
#[derive(Clone, Copy)]
pub(super) struct Scene<'a> {
    pub(super) evidence: &'a Evidence<'a>,
    pub(super) groups: &'a LabelGroups,
    pub(super) snapshot: &'a Snapshot,
}

/// How many pairs of a cause are bad, and how many are good.
#[derive(Clone, Copy)]
struct PairCounts {
    bad: usize,
    good: usize,
}

impl Scene<'_> {
    fn classify(&self, cause: &Cause, summary: &FailureSummary) -> Option<Classified> {
        Classified::new(cause, summary, self.evidence, self.groups, self.snapshot)
    }

    /// The finding of a cause, without holds.
    fn finding(
        &self,
        cause: &Cause,
        classified: &Classified,
        summary: &FailureSummary,
        counts: PairCounts,
    ) -> Option<Finding> {
        let Classified { kind, culprit, block } = classified;
        let layer = self.evidence.layer;
        let facts = self.facts(classified, summary)?;
        let has_shortage =
            matches!(&facts.culprit, CulpritFacts::Node(node) if node.shortage.is_some());
        let kind = exact_kind(cause, *kind, summary, layer, has_shortage);
        // Store a two-way cut as one, even if only one direction is visible.
        let stored = match cause {
            Cause::Block(_) if block.both => Cause::Block(block.clone()),
            _ => cause.clone(),
        };
        let mut finding = Finding {
            key: Key::pairs(layer, culprit),
            cause: Some(MatrixCause { layer, cause: stored }),
            since: self.began(culprit, summary).map(|at| wall(at, self.snapshot.now)),
            pairs: Pairs {
                sources: self.names(&block.from),
                targets: self.names(&block.to),
                both_ways: block.both || culprit.is_shared(),
                explained: counts.bad,
                contradicting: counts.good,
            },
            ..Finding::new(kind, culprit.clone(), Statement::Pairs(Box::new(facts)))
        };
        let some_fail = matches!(kind, Kind::SomeConnectionsFail(_) | Kind::AddressConflict);
        if some_fail && summary.impact.is_critical() && !matches!(cause, Cause::Path { .. }) {
            finding.severity = Severity::Critical;
        }
        if cause.is_between_unnamed_groups() {
            finding.doubt(Doubt::UnnamedGroups);
        }
        finding.remarks = self.remarks(&finding, classified, summary);
        Some(finding)
    }

    fn remarks(
        &self,
        finding: &Finding,
        classified: &Classified,
        summary: &FailureSummary,
    ) -> Vec<Remark> {
        let mut remarks = Vec::new();
        remarks.extend(self.jump_host(classified, summary));
        remarks.extend(majorities(classified, summary.since, self.evidence, self.snapshot));
        if finding.is_outage() || matches!(finding.kind, Kind::SomeConnectionsFail(_)) {
            remarks
                .extend(route::locate(finding, self.snapshot).into_iter().map(PairsRemark::Route));
        }
        remarks.into_iter().map(Remark::Pairs).collect()
    }

    /// A node may have been declared dead before the next attempt to measure a pair.
    fn began(&self, culprit: &Culprit, summary: &FailureSummary) -> Option<Time> {
        let first_failure = summary.since?;
        if let Culprit::Node(name) = culprit
            && let Some(node) = self.snapshot.member(name)
            && node.status == Status::Dead
        {
            return Some(first_failure.min(node.since));
        }
        Some(first_failure)
    }

    fn names(&self, nodes: &FixedBitSet) -> Vec<NodeName> {
        self.evidence.matrix.sorted_names(nodes.ones())
    }

    fn is_layer(&self, layer: Layer) -> bool {
        self.evidence.layer == layer
    }
}
