//! Finds the reason why a matrix is red.
//!
//! A single fault can make many pairs of the matrix red. [`Insight::observe`] reads a snapshot and
//! reports the fault as an [`Incident`]: its kind, its culprit, when it began, and a summary in one
//! sentence. This crate is pure: it opens no socket and reads no clock. The same snapshots in the
//! same order give the same report, whichever bot they come from.
//!
//! # The model
//!
//! Every row that advances is a witness. A pair is *bad* if it fails, loses large packets, fails
//! now and then, loses many packets, loses a few for minutes, or is slower than usual. The same
//! model explains these six layers, one after the other:
//!
//! * A **cause** breaks a rectangle of the matrix, from some nodes to some nodes. It is a column
//!   (no other node reaches a node), a row (a node reaches no other node), both, a block (groups
//!   that share a label, or that fail alike), or a single cell.
//! * Under a cause, a pair is bad with a probability near one. Any other pair is bad only by
//!   chance. So each bad pair supports a cause, and weighs more with each failure in a row. Each
//!   good pair contradicts the cause (a noisy-OR model).
//! * Each cause has a price, the length of its description: naming one path of n² costs more than
//!   naming one node of n.
//! * The explanation is the set of causes with the best score. A greedy search finds it and drops
//!   causes that are not needed.
//!
//! A finding becomes an incident when it lasts. The incident is closed when there has been no
//! evidence for it for a while. Its kind also depends on the rows of the nodes concerned. A node
//! that no other node reaches is down if its row is silent. If its row advances, only its incoming
//! connections are broken.

mod alerts;
mod detail;
mod evidence;
mod incident;
pub mod limits;
mod pace;
mod reported;
mod search;
mod service_checks;
mod text;
mod verdict;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Now, Snapshot, Time, Wall};

use crate::evidence::ended::EndedCauses;
use crate::evidence::matrix::Matrix;
use crate::evidence::{Evidence, Layer};
use crate::incident::finding::Finding;
use crate::incident::tracker::Tracker;
use crate::reported::clocks::Clocks;
use crate::search::Search;
use crate::search::cause::Cause;
use crate::search::groups::Groups;
use crate::verdict::Counted;

#[doc(hidden)]
pub use alerts::{AlertMessage, AlertPlanner, MessageKind};
pub use incident::{
    Change, Confidence, Culprit, Event, Group, Id, Incident, Kind, Pairs, Severity, Subkind,
};
pub use pace::pause_after;
pub use text::route::route_text;
pub use verdict::{Coverage, Sight};

/// Explains the snapshots of one bot. It stores which pairs lost packets, and which incidents are
/// open.
#[derive(Debug, Default)]
pub struct Insight {
    matrix: Matrix,
    clocks: Clocks,
    ended: EndedCauses,
    services: service_checks::Services,
    tracker: Tracker,
    /// Layers of degraded pairs in which a search found no cause, and when they are searched again.
    resting: BTreeMap<Layer, Time>,
}

/// The problems that one observation found.
#[derive(Clone, Debug)]
pub struct Report {
    /// When the snapshot was made.
    pub now: Now,
    /// The state of the mesh in one sentence.
    pub verdict: String,
    /// Whether all nodes reach each other: every pair was measured in its latest turns and works,
    /// every target has admitted this bot, and there is no other problem.
    pub is_green: bool,
    /// Open incidents, the most severe first.
    pub open: Vec<Arc<Incident>>,
    /// Closed incidents, newest first.
    pub closed: Vec<Arc<Incident>>,
    /// Changes of incidents, oldest first.
    pub events: Vec<Event>,
    /// How much of the mesh this bot sees.
    pub sight: Sight,
    /// How many pairs are measured, and why others are not.
    pub coverage: Coverage,
}

impl Report {
    /// A green report that should have been replaced long ago. Its pairs count as not measured.
    #[must_use]
    pub fn outdated(&self, age: Duration) -> Self {
        let sight = Sight { ok: 0, unknown: self.sight.unknown + self.sight.ok, ..self.sight };
        let (verdict, coverage) = (verdict::outdated_text(age), self.coverage.outdated());
        Self { is_green: false, verdict, sight, coverage, ..self.clone() }
    }
}

impl Insight {
    /// Creates an instance that has seen no snapshot.
    pub fn new() -> Self {
        Self::default()
    }

    /// Continues with the incidents that were open when this bot stopped, each with the time at which
    /// it began. Call it soon after the start of the bot.
    pub fn resume(&mut self, open: BTreeMap<Id, Wall>, now: Now) {
        self.tracker.resume(open, now.time);
    }

    /// Reads the new data of a snapshot, and reports what is wrong.
    pub fn observe(&mut self, snapshot: &Snapshot) -> Report {
        self.clocks.read(snapshot);
        let now = self.clocks.corrected(snapshot.now);
        if now.wall == snapshot.now.wall {
            self.explain(snapshot)
        } else {
            self.explain(&Snapshot { now, ..snapshot.clone() })
        }
    }

    /// Postpones the next search in layers in which no cause was found.
    fn rest(&mut self, layers: Vec<Layer>, snapshot: &Snapshot) {
        let pause = snapshot.planned_interval / limits::SEARCHES_PER_INTERVAL;
        let until = snapshot.now.time + pause.min(limits::SEARCH_PAUSE_MAX);
        for layer in layers.into_iter().filter(|layer| !self.tracker.follows(*layer)) {
            self.resting.insert(layer, until);
        }
    }

    fn explain(&mut self, snapshot: &Snapshot) -> Report {
        self.matrix.read(snapshot);
        let mut findings = incident::assess::unreliable(&self.matrix);
        findings.extend(self.clocks.findings());
        let mut cut_off: Vec<_> = reported::alone::cut_off(snapshot).into_iter().collect();
        findings.extend(reported::certificates::expiring(&self.matrix, snapshot));
        findings.extend(reported::findings(snapshot, !cut_off.is_empty()));
        if cut_off.is_empty() {
            findings.extend(reported::dns_listings::findings(snapshot));
        }
        // Nodes whose own certificate or configuration is the known reason.
        let mut known = reported::certificates::expired(&self.matrix, snapshot);
        let mut refused = reported::refused_hosts::findings(snapshot);
        reported::refused_hosts::claim(&mut known, &mut refused);
        known.extend(refused);
        reported::refused_hosts::claim(&mut known, &mut cut_off);
        findings.extend(cut_off);
        let mut worse = Vec::new();
        let stated = self.tracker.incumbents(Layer::Failing);
        self.ended.forget(&self.matrix.freed);
        let (mut found_failing, mut unstated, mut fruitless) = (Vec::new(), Vec::new(), Vec::new());
        self.resting.retain(|_, until| snapshot.now.time < *until);
        for layer in Layer::ALL {
            if self.resting.contains_key(&layer) {
                if layer == Layer::Unsteady {
                    worse.append(&mut unstated);
                }
                continue;
            }
            let is_outdated = |source, failing: &_| self.ended.is_outdated(source, failing);
            let Some(evidence) = Evidence::of(&self.matrix, layer, is_outdated) else {
                // Only this layer reads many pairs to find that none is bad.
                if layer == Layer::LowLoss {
                    fruitless.push(layer);
                }
                continue;
            };
            let groups = Groups::of(&evidence);
            let mut incumbents = self.tracker.incumbents(layer);
            // The indexes refer to other nodes now, and a group may have grown. So the search
            // begins again.
            if self.matrix.is_renumbered {
                incumbents.clear();
            }
            incumbents.retain(|cause| layer != Layer::Failing || !self.ended.has_ended(cause));
            let search = Search {
                evidence: &evidence,
                groups: &groups,
                incumbents: &incumbents,
                worse: &worse,
            };
            let mut found = Vec::new();
            let causes = search.explain();
            if causes.is_empty() && !layer.is_hard() {
                fruitless.push(layer);
            }
            for cause in causes {
                if let Some(finding) =
                    incident::assess::finding(&cause, &evidence, &groups, snapshot)
                {
                    let (block, is_stated) =
                        (cause.cause.block(&evidence), incumbents.contains(&cause.cause));
                    let is_fading = match layer {
                        Layer::LowLoss => {
                            !evidence::low_loss::goes_on(&block, &evidence, is_stated)
                        }
                        _ => is_stated && block.is_fading(&evidence),
                    };
                    // An intermittent path sometimes fails completely for a moment. Only a failure
                    // that lasts explains intermittent ones. A path may wait long until it is
                    // stated, and must not end their incident before that.
                    let is_waiting =
                        matches!(cause.cause, Cause::Path { .. }) && !finding.is_due && !is_stated;
                    let lasts =
                        layer != Layer::Failing || finding.lasts(snapshot.now.wall) && !is_waiting;
                    found.extend(Some(finding).filter(|_| !is_fading));
                    if lasts {
                        worse.push(cause.cause);
                    } else {
                        unstated.push(cause.cause);
                    }
                }
            }
            if layer == Layer::Unsteady {
                worse.append(&mut unstated);
            }
            if layer == Layer::Failing {
                let causes = found.iter().filter_map(|finding| finding.cause.clone());
                found_failing =
                    causes.map(|(_, cause)| (cause.clone(), cause.block(&evidence))).collect();
                reported::refused_hosts::claim(&mut known, &mut found);
            }
            // Of two findings with one key, keep the one of the worse layer, which comes first.
            found.retain(|found| findings.iter().all(|finding| finding.key != found.key));
            findings.extend(found);
        }
        self.rest(fruitless, snapshot);
        findings.extend(known);
        self.services.add(snapshot, &mut findings);
        self.ended.update(&self.matrix, &stated, found_failing, snapshot.now.time);
        let is_outdated = |source, failing: &_| self.ended.is_outdated(source, failing);
        let failing = Evidence::of(&self.matrix, Layer::Failing, is_outdated);
        let large = Evidence::of(&self.matrix, Layer::Large, |_, _| false);
        let is_explained = |finding: &Finding| {
            let Some((layer, cause)) = &finding.cause else { return false };
            let evidence = match layer {
                // An intermittent path sometimes fails completely for a moment.
                Layer::Unsteady => return false,
                Layer::Large => &large,
                Layer::Failing | Layer::Lossy | Layer::LowLoss | Layer::Slow => &failing,
            };
            let Some(evidence) = evidence else { return false };
            let score = cause.block(evidence).weigh(evidence, |_, _| false);
            score.bad > score.good
        };
        self.tracker.update(findings, snapshot.now, snapshot.publish_interval, is_explained);
        let open = self.tracker.open();
        let counted = Counted::of(&self.matrix, &self.ended, &open);
        let verdict = verdict::problem_text(&open, &counted, snapshot);
        Report {
            now: snapshot.now,
            is_green: verdict.is_none(),
            verdict: verdict.unwrap_or_else(|| verdict::green_text(&counted)),
            open,
            closed: self.tracker.closed(),
            events: self.tracker.events(),
            sight: counted.sight,
            coverage: counted.coverage,
        }
    }
}
