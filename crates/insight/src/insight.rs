//! The steps of one observation.

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::{Now, Snapshot, Wall};

use crate::conclude::verdict;
use crate::conclude::verdict::PairTally;
use crate::find::cluster::Clusters;
use crate::find::diagnosis::Diagnosis;
use crate::find::pulse::Pulses;
use crate::find::reach::Reach;
use crate::find::reported::clocks::Clocks;
use crate::find::reported::{silent_joiners, unheard};
use crate::find::service_check::ServiceFaults;
use crate::find::{reported, restarts, service_check};
use crate::model::limits::ATTEMPT;
use crate::read::matrix::Matrix;
use crate::refine::{agreement, departures};
use crate::released::Report;
use crate::track::{Fate, Tracker};
use crate::types::assessment::Assessment;
use crate::types::facts::pulse::View;
use crate::types::facts::verdict::{OpenIncidents, Verdict, Worst};
use crate::types::finding::Findings;
use crate::types::incident::Id;
use crate::wording;

/// Explains the snapshots of one bot. It stores which pairs lost packets, and which incidents are
/// open.
#[derive(Debug, Default)]
pub struct Insight {
    matrix: Matrix,
    clocks: Clocks,
    diagnosis: Diagnosis,
    reach: Reach,
    services: ServiceFaults,
    clusters: Clusters,
    pulses: Pulses,
    tracker: Tracker,
}

/// Reads the new data of a snapshot, and finds the problems. It is no method, because the library
/// exports all methods of [`Insight`].
pub fn assess(insight: &mut Insight, snapshot: &Snapshot) -> Assessment {
    insight.clocks.read(snapshot);
    let now = insight.clocks.corrected(snapshot.now);
    if now.wall == snapshot.now.wall {
        insight.explain(snapshot)
    } else {
        insight.explain(&Snapshot { now, ..snapshot.clone() })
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
        Report::from_assessment(&assess(self, snapshot))
    }

    /// The breaks and facts that the pulse has shown up to the latest observation, and the changes of
    /// latency that are no incidents.
    #[doc(hidden)]
    pub fn pulse(&self) -> Arc<View> {
        let mut view = self.pulses.view();
        if !self.diagnosis.notices().is_empty() {
            Arc::make_mut(&mut view).facts.extend_from_slice(self.diagnosis.notices());
        }
        view
    }

    fn explain(&mut self, snapshot: &Snapshot) -> Assessment {
        self.read(snapshot);
        let mut findings = self.find(snapshot);
        self.refine(snapshot, &mut findings);
        self.track(snapshot, findings);
        self.conclude(snapshot)
    }

    /// Step 1: brings the evidence up to date.
    fn read(&mut self, snapshot: &Snapshot) {
        self.matrix.read(snapshot);
        self.diagnosis.forget_explained(&mut self.matrix, snapshot);
        self.clusters.read(snapshot);
    }

    /// Step 2: each source returns its findings, and `add` removes those that others absorb.
    ///
    /// A source may read the findings of earlier sources, but cannot change them. So the network
    /// comes first: its faults make checks fail, and keep the bots of a cluster from joining.
    fn find(&mut self, snapshot: &Snapshot) -> Findings {
        let mut findings = Findings::default();
        findings.add(reported::findings(&self.matrix, &self.clocks, snapshot));
        // Together, so that a known reason takes over the pairs of every cause that it explains.
        let mut of_pairs = self.diagnosis.findings(&self.matrix, &self.tracker, snapshot);
        of_pairs.extend(reported::known_reasons(&self.matrix, snapshot));
        findings.add(of_pairs);
        findings.add(unheard::findings(findings.all(), &self.tracker, &self.clocks, snapshot));
        findings.add(silent_joiners::findings(findings.all(), &self.tracker, snapshot));
        findings.add(restarts::findings(findings.all(), snapshot));
        findings.add(self.reach.findings(findings.all(), &self.matrix, &self.tracker, snapshot));
        findings.add(self.services.findings(findings.all(), &self.tracker, snapshot));
        findings.add(self.clusters.findings(findings.all(), snapshot));
        findings.add(self.pulses.findings(&self.matrix, &self.tracker, snapshot));
        findings
    }

    /// Step 3: adds holds and remarks that concern the findings of all sources.
    fn refine(&mut self, snapshot: &Snapshot, findings: &mut Findings) {
        agreement::follow_others(findings.all_mut(), snapshot);
        self.clusters.refine(findings.all_mut(), snapshot);
        self.pulses.refine(findings.all_mut(), snapshot.now);
        // Last, because these findings have their remarks already.
        let departed = departures::findings(findings.all(), &self.matrix, &self.tracker, snapshot);
        findings.carry_over(departed);
    }

    /// Step 4: opens, changes and closes incidents. Their sentences are made now.
    fn track(&mut self, snapshot: &Snapshot, findings: Findings) {
        let turn = snapshot.pair_interval + ATTEMPT;
        let failing = service_check::due_checks(findings.all());
        self.tracker.update(findings.into_vec(), snapshot.now, turn, |gone, incident| {
            let has_other_culprit = incident.checks.iter().any(|check| failing.contains(check));
            if has_other_culprit || self.pulses.is_replaced(gone) {
                return Fate::Replaced;
            }
            self.diagnosis.fate(gone, &self.matrix)
        });
        self.diagnosis.record_opened(&self.matrix, &self.tracker);
    }

    /// Step 5: gives the verdict.
    fn conclude(&self, snapshot: &Snapshot) -> Assessment {
        let open = self.tracker.open();
        let tally = PairTally::count(&self.matrix, self.diagnosis.ended(), &open);
        let reach = self.reach.state(&self.matrix, snapshot);
        let verdict = verdict::decide(&open, &tally, &reach, &self.clusters, snapshot);
        let quoted = match &verdict {
            Verdict::Incidents(OpenIncidents { worst: Worst::One(first), .. }) => Some(first.id),
            _ => None,
        };
        Assessment {
            now: snapshot.now,
            verdict: wording::verdict::describe(
                &verdict,
                &self.clusters.blind_spots(snapshot),
                reach.problems.first(),
                snapshot.now.wall,
            ),
            quoted,
            silence: None,
            is_green: matches!(verdict, Verdict::Green { .. }),
            open,
            closed: self.tracker.closed(),
            waiting: self.tracker.waiting(snapshot.now),
            events: self.tracker.events(),
            sight: tally.sight,
            coverage: tally.coverage,
            reach,
            network: None,
            networks: Vec::new(),
        }
    }
}
