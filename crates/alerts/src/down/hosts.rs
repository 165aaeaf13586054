//! Finds the hosts that are down: expected in the mesh, but dead as seen from this bot's side.

use canary_core::{MemberView, NodeName, Snapshot, Status};
use canary_insight::cluster::Clusters;
use canary_insight::limits::{CHECKS_READ, REPAIR_KNOWN_WITHIN};
use canary_insight::networks::silences_in;
use canary_insight::roll::Participant;
use canary_insight::silences::entries::Fault;
use canary_insight::silences::{ActiveSilences, Silence};
use canary_insight::{DeliveryEntry, Pairs, Severity};

use super::isolation::{Isolation, side};
use super::{EVIDENCE_AGE_MAX, Exception, Failing, Inputs, Readings, Suppression, Working};
use crate::types::component::Component;

/// One of this bot's networks.
struct Network<'a> {
    /// `None` for the main network.
    name: Option<&'a str>,
    snapshot: &'a Snapshot,
    silences: &'a [Silence],
    /// The nodes that are only reachable through dead ones, sorted.
    hidden: &'a [NodeName],
    /// Identifies this bot's receivers.
    receivers: u64,
}

/// Adds a reading for each host on each network.
pub(super) fn read(inputs: Inputs<'_>, receivers: u64, readings: &mut Readings) {
    let Inputs { main, silences, assessment, .. } = inputs;
    let hidden = &assessment.reach.hidden;
    Network { name: None, snapshot: main, silences, hidden, receivers }.read(inputs, readings);
    for (name, snapshot) in inputs.additional {
        let silences = &silences_in(name, silences);
        let state = assessment.networks.iter().find(|state| state.name == *name);
        let hidden = state.map_or(&[][..], |state| &state.hidden);
        Network { name: Some(name), snapshot, silences, hidden, receivers }.read(inputs, readings);
    }
}

impl Network<'_> {
    fn read(&self, inputs: Inputs<'_>, readings: &mut Readings) {
        let now = self.snapshot.now.time;
        let mut lost = Vec::new();
        let mut working = Vec::new();
        for node in self.snapshot.nodes().filter(|node| node.expected) {
            if node.status == Status::Dead || self.is_hidden(node) {
                lost.push(node);
            } else if node.status == Status::Alive
                && now.since(node.evidence_at) <= EVIDENCE_AGE_MAX
            {
                // The evidence must be recent: a bot that was cut off may have missed a host's death.
                let component = self.component(node);
                working.push(Working { component, evidence_at: node.evidence_at, attempts: None });
            }
        }
        if lost.is_empty() {
            return readings.working.extend(working);
        }
        let silences = ActiveSilences::new(
            self.silences,
            Fault::of_paths(Severity::Critical),
            self.snapshot,
            inputs.assessment.now,
        );
        let of_all = self.exception_of_all(&lost, &silences, inputs);
        // The hosts on this side may be down as seen from the side that counts.
        if of_all.is_none() {
            readings.working.extend(working);
        }
        let mut clusters = Clusters::default();
        clusters.read(inputs.main);
        for node in lost {
            let name = &node.record.name;
            let since = if node.status == Status::Dead { node.evidence_at } else { now };
            let is_removed = clusters.may_remove(name, now.since(since), inputs.main);
            let exception = if self.is_hidden(node) || self.is_lost_on_main(name, inputs.main) {
                Some(Exception::Hidden)
            } else if is_removed {
                Some(Exception::NodeMayBeRemoved)
            } else {
                of_all
            };
            let silence = silences.of_node(&node.record).map(Suppression::Silence);
            readings.failing.push(Failing {
                component: self.component(node),
                failed: since..now.back(REPAIR_KNOWN_WITHIN),
                shows_within: CHECKS_READ,
                is_total: true,
                worked_at: None,
                zone_worked_at: None,
                unanswered_since: node.pair.failing_since(),
                suppression: exception.map(Suppression::Exception).or(silence),
            });
        }
    }

    fn component(&self, node: &MemberView) -> Component {
        Component::Host { name: node.record.name.clone(), network: self.name.map(str::to_owned) }
    }

    /// Whether a node on the main network has the same receivers as this bot, and no delivery failure.
    fn can_notify(&self, node: &MemberView) -> bool {
        let Some(row) = &node.row else { return false };
        let delivery = DeliveryEntry::of(row, self.snapshot.now.time).unwrap_or_default();
        row.sent_alerts().is_some_and(|list| list.receiver == self.receivers)
            && delivery.failure.is_none()
    }

    fn is_hidden(&self, node: &MemberView) -> bool {
        self.hidden.binary_search(&node.record.name).is_ok()
    }

    /// A dead host fails on all its networks, but only counts once.
    fn is_lost_on_main(&self, node: &NodeName, main: &Snapshot) -> bool {
        self.name.is_some() && main.member(node).is_none_or(|member| !member.status.is_present())
    }

    /// Why this bot's view doesn't count, if it doesn't.
    fn exception_of_all(
        &self,
        lost: &[&MemberView],
        silences: &ActiveSilences<'_>,
        inputs: Inputs<'_>,
    ) -> Option<Exception> {
        let is_alone = self.snapshot.present().next().is_none();
        if silences.cover_side(self.hidden) {
            Some(Exception::SilencedSide)
        } else if is_alone && inputs.is_starved(&self.snapshot.me.name) {
            Some(Exception::Unreliable)
        } else if self.has_better_witness(lost, silences, inputs) {
            Some(Exception::OtherSide)
        } else {
            None
        }
    }

    /// The sides of a partition on an additional network still hear each other over the main one,
    /// so a smaller side leaves the notification to the incident. Without an incident, a side with
    /// several nodes sends it, and names break the tie. A node that's silenced or can't reach the
    /// receivers sends nothing.
    fn has_better_witness(
        &self,
        lost: &[&MemberView],
        silences: &ActiveSilences<'_>,
        inputs: Inputs<'_>,
    ) -> bool {
        let Some(network) = self.name else { return false };
        let on_main = lost.iter().filter_map(|node| inputs.main.member(&node.record.name));
        let heard: Vec<_> = on_main.filter(|member| member.status.is_present()).collect();
        let names = heard.iter().map(|member| &member.record.name);
        if Isolation::new(names, self.snapshot, self.hidden) == Isolation::None {
            return false;
        }
        let own_side = side(self.snapshot, self.hidden);
        let is_alone = own_side.len() == 1;
        let mut open = inputs.assessment.open.iter();
        let has_incident = open.any(|incident| {
            let Pairs { sources, targets, .. } = &incident.pairs;
            incident.network.as_deref() == self.name
                && incident.severity == Severity::Critical
                && [sources, targets].iter().any(|side| side.binary_search(&own_side[0]).is_ok())
        });
        let mut witnesses = heard
            .iter()
            .filter(|one| silences.of_node(&one.record).is_none() && self.can_notify(one));
        witnesses.any(|member| {
            let is_first = member.record.name < own_side[0];
            match Participant::of(member, network).map(|participant| participant.is_alone()) {
                Some(true) => is_alone && is_first,
                Some(false) => is_alone || is_first || has_incident,
                None => false,
            }
        })
    }
}
