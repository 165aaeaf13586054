//! The steps of one observation.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::{Now, SearchOrder, Snapshot, Wall};

use crate::conclude::networks::name_incidents;
use crate::conclude::silences::{Silence, SilenceMarker};
use crate::conclude::verdict::PairTally;
use crate::conclude::{reboots, rollout, verdict};
use crate::find::cluster::Clusters;
use crate::find::diagnosis::Diagnosis;
use crate::find::links::Links;
use crate::find::networks::{MainNetwork, MeasuredNetwork};
use crate::find::published::PublishedIncident;
use crate::find::pulse::Pulses;
use crate::find::pulse::baseline_loss::BaselineLoss;
use crate::find::reach::Reach;
use crate::find::reported::alone::Goodbyes;
use crate::find::reported::clocks::Clocks;
use crate::find::reported::{silent_joiners, unheard};
use crate::find::service_check::ServiceFaults;
use crate::find::unassigned::{Assignments, Unassigned};
use crate::find::{networks, reported, restarts, service_check};
use crate::model::limits::ATTEMPT;
use crate::read::matrix::Matrix;
use crate::refine::{agreement, departures, living_hosts};
use crate::track::{Fate, Tracker};
use crate::types::assessment::Assessment;
use crate::types::facts::pulse::View;
use crate::types::finding::Findings;
use crate::types::incident::Id;

/// Explains the snapshots of one bot. It stores which pairs lost packets, and which incidents are
/// open.
#[derive(Debug, Default)]
pub struct Insight {
    matrix: Matrix,
    clocks: Clocks,
    diagnosis: Diagnosis,
    reach: Reach,
    services: ServiceFaults,
    unassigned: Unassigned,
    clusters: Clusters,
    pulses: Pulses,
    links: Links,
    tracker: Tracker,
    goodbyes: Goodbyes,
    marker: SilenceMarker,
}

/// All that an observation needs beside the snapshot of its network.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Surroundings<'a> {
    pub(crate) silences: &'a [Silence],
    pub(crate) assignments: Option<&'a Assignments>,
    /// The open incidents that other bots list.
    pub(crate) published: &'a [PublishedIncident<'a>],
    /// The names of the additional networks of this bot.
    pub(crate) names: &'a [&'a str],
    /// Those in which this host takes part. They are assessed before the main network.
    pub(crate) additional: &'a [MeasuredNetwork<'a>],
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

    /// Reads the new data of a snapshot, and finds the problems.
    pub fn assess(&mut self, snapshot: &Snapshot) -> Assessment {
        self.assess_main(snapshot, Surroundings::default())
    }

    /// The breaks and facts that the pulse has shown up to the latest observation, and the changes of
    /// latency that are no incidents.
    pub fn pulse(&self) -> Arc<View> {
        let mut view = self.pulses.view();
        if !self.diagnosis.notices().is_empty() {
            Arc::make_mut(&mut view).facts.extend_from_slice(self.diagnosis.notices());
        }
        view
    }

    /// The time by the clock that most nodes agreed on in the latest observation.
    pub(crate) fn corrected(&self, now: Now) -> Now {
        self.clocks.corrected(now)
    }

    /// The findings and incidents up to the latest observation.
    pub(crate) fn tracker(&self) -> &Tracker {
        &self.tracker
    }

    /// The baseline loss of the paths of this bot.
    pub(crate) fn baseline_loss(&mut self) -> &mut BaselineLoss {
        &mut self.pulses.baseline_loss
    }

    /// The flows that this bot has to measure, to find a lossy link.
    pub(crate) fn search_order(&self) -> Option<&SearchOrder> {
        self.links.order()
    }

    /// Finds the problems of the main network, and adds those of all others.
    pub(crate) fn assess_main(
        &mut self,
        snapshot: &Snapshot,
        around: Surroundings<'_>,
    ) -> Assessment {
        let snapshot = &*self.read(snapshot);
        let mut findings = self.find(snapshot);
        if let Some(assigned) = around.assignments {
            let (earlier, tracker) = (findings.all(), &self.tracker);
            findings.add(self.unassigned.findings(
                assigned,
                is_file_agreed,
                earlier,
                tracker,
                snapshot,
            ));
        }
        self.refine(snapshot, &mut findings, None, around);
        let main = MainNetwork { snapshot, tracker: &self.tracker, present: findings.all() };
        findings.carry_over(networks::findings(around.additional, around.published, main));
        self.track(snapshot, findings);
        self.conclude_main(snapshot, around)
    }

    /// Finds the problems of the additional network with this name.
    pub(crate) fn assess_additional(
        &mut self,
        network: &str,
        snapshot: &Snapshot,
        main: MainNetwork<'_>,
        around: Surroundings<'_>,
    ) -> Assessment {
        let snapshot = &*self.read(snapshot);
        let mut findings = self.find(snapshot);
        self.refine(snapshot, &mut findings, Some(network), around);
        self.track(snapshot, findings);
        self.conclude_additional(network, snapshot, main, around)
    }

    /// Step 1: brings the evidence up to date. Returns the snapshot with the clock of most nodes.
    fn read<'a>(&mut self, snapshot: &'a Snapshot) -> Cow<'a, Snapshot> {
        self.clocks.read(snapshot);
        let now = self.clocks.corrected(snapshot.now);
        self.tracker.follow_clock(now);
        let mut snapshot = Cow::Borrowed(snapshot);
        if now.wall != snapshot.now.wall {
            snapshot.to_mut().now = now;
        }
        self.matrix.read(&snapshot);
        self.diagnosis.forget_explained(&mut self.matrix, &self.pulses.bot_pauses(), &snapshot);
        self.clusters.read(&snapshot);
        self.goodbyes.read(&snapshot);
        snapshot
    }

    /// Step 2: each source returns its findings, and `add` removes those that others absorb.
    ///
    /// A source may read the findings of earlier sources, but cannot change them. So the network
    /// comes first: its faults make checks fail, and keep the bots of a cluster from joining.
    fn find(&mut self, snapshot: &Snapshot) -> Findings {
        let mut findings = Findings::default();
        findings.add(reported::findings(&self.matrix, &self.clocks, &self.goodbyes, snapshot));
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
    fn refine(
        &mut self,
        snapshot: &Snapshot,
        findings: &mut Findings,
        network: Option<&str>,
        around: Surroundings<'_>,
    ) {
        let published = around.published.iter().filter(|one| one.network == network);
        let ids = published.map(|one| network.map_or(one.id, |name| one.id.translate(name)));
        agreement::follow_others(findings.all_mut(), ids, snapshot);
        self.clusters.refine(findings.all_mut(), snapshot);
        self.pulses.refine(findings.all_mut(), snapshot.now);
        self.links.refine(findings.all_mut(), &self.tracker, snapshot);
        living_hosts::add_remarks(findings.all_mut(), around.additional, snapshot.now);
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

    /// Step 5: applies the silences, and then gives the verdict about all networks.
    fn conclude_main(&mut self, snapshot: &Snapshot, around: Surroundings<'_>) -> Assessment {
        let tally = self.tally();
        let mut assessment = self.without_verdict(&tally, snapshot);
        reboots::add_notes(&mut assessment.open, snapshot);
        self.marker.mark(&mut assessment, around.silences, snapshot);
        let Assessment { open, reach, .. } = &assessment;
        let mut verdict = verdict::decide(open, &tally, reach, &self.clusters, snapshot);
        if verdict.is_green() {
            verdict = verdict::networks::problem(around.names, around.additional, snapshot)
                .unwrap_or(verdict);
        }
        assessment.write_verdict(&verdict, &self.clusters.blind_spots(snapshot));
        assessment
    }

    /// The same for the verdict about only one additional network.
    fn conclude_additional(
        &mut self,
        network: &str,
        snapshot: &Snapshot,
        main: MainNetwork<'_>,
        around: Surroundings<'_>,
    ) -> Assessment {
        let mut assessment = self.without_verdict(&self.tally(), snapshot);
        name_incidents(&mut assessment, network, main);
        // A rule may match no node of this network, and this bot may be the only one in it.
        Arc::make_mut(&mut assessment.reach).problems.clear();
        self.marker.mark(&mut assessment, around.silences, snapshot);
        let verdict = verdict::networks::decide(network, &assessment, snapshot, main);
        assessment.write_verdict(&verdict, &[]);
        assessment
    }

    fn tally(&self) -> PairTally {
        PairTally::count(&self.matrix, self.diagnosis.ended(), &self.tracker.open())
    }

    fn without_verdict(&self, tally: &PairTally, snapshot: &Snapshot) -> Assessment {
        Assessment {
            now: snapshot.now,
            verdict: String::new(),
            quoted: None,
            silence: None,
            is_green: false,
            open: self.tracker.open_in_all_networks(),
            closed: self.tracker.closed(),
            waiting: self.tracker.waiting(snapshot.now),
            dependent_checks: self.services.dependent_checks().to_vec(),
            events: self.tracker.events(),
            sight: tally.sight,
            coverage: tally.coverage,
            reach: self.reach.state(&self.matrix, snapshot),
            network: None,
            networks: Vec::new(),
        }
    }
}

/// Whether this bot knows the mesh and has its newest file, and every bot judges by that file. A 0.6.0
/// bot doesn't, so it would resolve an alert about a check that no node runs.
fn is_file_agreed(snapshot: &Snapshot) -> bool {
    let own = snapshot.own_row.as_deref();
    snapshot.settled
        && rollout::newest(snapshot).is_none_or(|newest| rollout::lag(own, true, newest).is_none())
        && rollout::awaiting_upgrade(snapshot).is_empty()
}
