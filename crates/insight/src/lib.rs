//! Finds the reason why a matrix is red.
//!
//! A single fault can make many pairs of the matrix red. [`Insight::observe`] reads a snapshot and
//! reports the fault as an [`Incident`]: its kind, its culprit, when it began, and a summary in one
//! sentence. This crate is pure: it opens no socket and reads no clock. The same snapshots in the
//! same order give the same report, whichever bot they come from.
//!
//! # The model
//!
//! A **cause** breaks a rectangle of the matrix, from some nodes to some nodes. It is a column (no
//! other node reaches a node), a row (a node reaches no other node), both, a block (groups that
//! share a label, or that fail alike), a single cell, or what all of them share. Each cause has a
//! price, the length of its description: naming one path of n² costs more than naming one node of n.
//! The explanation is the set of causes with the most evidence beyond their prices.
//!
//! There are two kinds of evidence:
//!
//! * **Pairs that fail each time**, or lose all large packets. Sources publish this at once. Each
//!   failure in a row supports a cause, and each working pair contradicts it.
//! * **Attempts that go wrong now and then**: they lose packets, fail, or are slow. Sources count
//!   them. A cause has a rate and one or more episodes, and its evidence is the likelihood of these
//!   counts against that of a healthy mesh with the other causes.
//!
//! An incident opens when its cause has enough evidence against chance, and leads all its rivals.
//! That lead is its confidence. It closes when the same test shows health. `model.rs` has the
//! parameters.
//!
//! The kind of an incident also depends on the rows of the nodes concerned. A node that no other node
//! reaches is down if its row is silent. If its row advances, only its incoming connections are
//! broken.

mod alerts;
#[doc(hidden)]
pub mod cluster;
mod departures;
mod detail;
mod diagnosis;
mod evidence;
#[doc(hidden)]
pub mod expiry;
mod incident;
pub mod limits;
mod model;
mod pace;
#[doc(hidden)]
pub mod pulse;
#[doc(hidden)]
pub mod recorded;
mod reported;
mod search;
mod service_checks;
#[doc(hidden)]
pub mod silences;
mod text;
mod verdict;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Now, Snapshot, Wall};

use crate::diagnosis::Diagnosis;
use crate::evidence::matrix::Matrix;
use crate::incident::tracker::{Fate, Tracker};
use crate::reported::clocks::Clocks;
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
    unheard: reported::unheard::Unheard,
    diagnosis: Diagnosis,
    services: service_checks::Services,
    clusters: cluster::Clusters,
    departures: departures::Departures,
    pulses: pulse::Pulses,
    tracker: Tracker,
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

    /// The breaks and facts that the pulse has shown up to the latest observation.
    #[doc(hidden)]
    pub fn pulse(&self) -> Arc<pulse::View> {
        self.pulses.view()
    }

    fn explain(&mut self, snapshot: &Snapshot) -> Report {
        self.matrix.read(snapshot);
        self.diagnosis.forget_explained(&mut self.matrix, snapshot);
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
        let mut found = self.diagnosis.findings(&self.matrix, &self.tracker, snapshot);
        reported::refused_hosts::claim(&mut known, &mut found.failing);
        // Of two findings with one key, keep the first.
        for finding in found.failing.drain(..).chain(found.others.drain(..)) {
            if findings.iter().all(|first| first.key != finding.key) {
                findings.push(finding);
            }
        }
        findings.extend(known);
        self.unheard.hold(snapshot, &self.clocks, &self.tracker.open(), &mut findings);
        self.services.add(snapshot, &mut findings);
        self.clusters.read(snapshot);
        self.clusters.explain(snapshot, &mut findings);
        self.pulses.explain(snapshot, &self.tracker.open(), &mut findings);
        self.departures.hold(snapshot, &self.tracker.open(), &mut findings);
        let turn = snapshot.pair_interval + limits::ATTEMPT;
        let (pulses, services, fate) =
            (&self.pulses, &self.services, self.diagnosis.fate(&self.matrix));
        let fate = move |gone: &_, incident: &_| match pulses.is_replaced(gone)
            || services.is_replaced(incident)
        {
            true => Fate::Replaced,
            false => fate(gone),
        };
        self.tracker.update(findings, snapshot.now, turn, fate);
        self.diagnosis.record_opened(&self.matrix, &self.tracker);
        let open = self.tracker.open();
        let counted = Counted::of(&self.matrix, self.diagnosis.ended(), &open);
        let verdict = verdict::problem_text(&open, &counted, snapshot);
        let is_calm = open.is_empty() && (verdict.is_none() || self.clusters.excuses(snapshot));
        let verdict = self.clusters.lacking_text(snapshot).filter(|_| is_calm).or(verdict);
        let green = || verdict::green_text(&counted) + &departures::text(snapshot);
        Report {
            now: snapshot.now,
            is_green: verdict.is_none(),
            verdict: verdict.unwrap_or_else(green) + self.clusters.problem_text(),
            open,
            closed: self.tracker.closed(),
            events: self.tracker.events(),
            sight: counted.sight,
            coverage: counted.coverage,
        }
    }
}
