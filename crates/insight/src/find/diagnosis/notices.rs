//! Finds changes of latency that are no incidents: a new route, or a queue that is full for a while.
//!
//! It is the search of the slow layer, with all attempts that were slower than usual.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{Snapshot, Time};

use super::assess::Scene;
use super::summary::summarize_rates;
use crate::find::search::fit::FittedBlock;
use crate::find::search::rates::{FittedCause, RateSearch};
use crate::model::{Layer, MODEL};
use crate::read::Evidence;
use crate::read::block::Block;
use crate::read::counts::{AttemptCounts, SlowAttempts};
use crate::read::groups::LabelGroups;
use crate::read::matrix::Matrix;
use crate::read::outages::KnownOutages;
use crate::track::Tracker;
use crate::types::cause::Cause;
use crate::types::facts::pulse::{Fact, FactKind, Location};
use crate::types::facts::{Hold, Statement};
use crate::types::finding::Finding;
use crate::types::incident::{Culprit, Kind};
use crate::wording;

/// The pause between two searches. Notices are not urgent, and the delay of some lines always varies.
const PAUSE: Duration = Duration::from_secs(10);
/// A shorter change that has no impact is a wave.
const LASTS_MIN: Duration = Duration::from_secs(60);

/// The result of the latest search.
#[derive(Debug, Default)]
pub(super) struct LatencyChanges {
    next_search: Time,
    /// The share of attempts that are slow by chance.
    chance: Option<f64>,
    /// One for each notice.
    causes: Vec<Cause>,
    notices: Vec<Fact>,
}

impl LatencyChanges {
    pub(super) fn notices(&self) -> &[Fact] {
        &self.notices
    }

    /// Searches again after a pause. Outages and the `worse` causes explain some attempts.
    pub(super) fn update(
        &mut self,
        broken: &[Block],
        known: &KnownOutages,
        worse: &[FittedBlock],
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) {
        if matrix.is_renumbered {
            self.causes.clear();
        }
        if snapshot.now.time < self.next_search {
            return;
        }
        self.next_search = snapshot.now.time + PAUSE;
        let incumbents: &BTreeSet<_> = &self.causes.drain(..).collect();
        let began: BTreeMap<_, _> =
            self.notices.drain(..).map(|notice| (notice.location, notice.since)).collect();
        let evidence = &Evidence::without_pairs(matrix, Layer::Slow);
        let counts =
            AttemptCounts::from_flaws(evidence, SlowAttempts::All, Time::ZERO, broken, known);
        let Some(counts) = &counts else { return };
        let groups = &LabelGroups::from_labels(evidence);
        let chance = self.chance.get_or_insert(MODEL.healthy_max);
        let scene = Scene { evidence, groups, snapshot };
        for found in (RateSearch { counts, groups, incumbents, worse }).explain(chance) {
            let summary = summarize_rates(&found, counts);
            let Some(finding) = scene.assess_intermittent(&found, summary, false, counts) else {
                continue;
            };
            let Statement::Pairs(facts) = &finding.statement else { continue };
            let Some(location) = location(&finding.culprit) else { continue };
            let now = snapshot.now.wall;
            let found_since = finding.since.unwrap_or(now);
            // A change that began later is another one. The counts reach back only to their window.
            let before = began.get(&location).copied().filter(|before| {
                found_since.since(now.back(MODEL.window).max(*before)) < LASTS_MIN
            });
            let goes_on = before.is_some() && !found.fit.is_over();
            let is_notice = goes_on || is_new_change(&found, &finding);
            if !is_notice || tracker.open().iter().any(|open| open.pairs.cover(&finding.pairs)) {
                continue;
            }
            let since = before.unwrap_or(found_since);
            let until = finding.last_sign.unwrap_or(now);
            let text = wording::latency_notice(facts, since, now);
            self.notices.push(Fact { kind: FactKind::Latency, location, since, until, text });
            self.causes.push(found.cause);
        }
    }
}

/// Whether the network is the certain cause, and the change is steady or has an impact.
fn is_new_change(FittedCause { fit, .. }: &FittedCause, finding: &Finding) -> bool {
    let is_steady =
        fit.rate >= MODEL.most && fit.activity().active >= LASTS_MIN && !fit.has_returned();
    let mut holds = finding.holds.iter();
    finding.kind != Kind::ObserverUnreliable
        && holds.all(|hold| *hold == Hold::NotLasting || *hold == Hold::TooMild && is_steady)
}

fn location(culprit: &Culprit) -> Option<Location> {
    Some(match culprit {
        Culprit::Node(node) => Location::Node(node.clone()),
        Culprit::Path { source, target, .. } => {
            Location::Path([source.min(target).clone(), source.max(target).clone()])
        }
        Culprit::Groups { from, .. } if culprit.is_shared() => match &from.label {
            Some(label) => Location::Between(label.trim_end_matches("=*").to_owned()),
            None => Location::Everywhere,
        },
        Culprit::Groups { from, to, .. } if to.is_rest => {
            Location::Group(from.label.clone(), from.nodes.clone())
        }
        Culprit::Groups { from, to, .. } => Location::Sides([from.nodes.clone(), to.nodes.clone()]),
        Culprit::Nodes(_) | Culprit::Target(_) => return None,
    })
}
