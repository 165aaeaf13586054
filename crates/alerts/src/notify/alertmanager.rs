//! Chooses the label sets under which Alertmanager gets a new alert.

use canary_core::NodeName;
use canary_insight::cluster::pod_network_id;

use super::candidates::Candidate;
use crate::down::isolation::Isolation;
use crate::down::partition::Partition;
use crate::ledger::label_sets::LabelSets;
use crate::ledger::labels::AlertLabels;
use crate::round::Round;
use crate::round::impact::Impact;
use crate::types::component::{Component, ComponentId};

/// The labels of any other hosts are derived from the alert's components, to save room in rows.
const HOSTS_RECORDED_MAX: usize = 16;

/// The label sets from a bot that's cut off. It can't tell which side is at fault, so it blames no host.
pub(crate) fn of_partition(lost: &[NodeName], round: &Round<'_>) -> LabelSets {
    let mut label_sets = LabelSets::default();
    for name in lost.iter().chain([&round.snapshot.me.name]) {
        let zone = AlertLabels::of_host(name, round.snapshot).zone;
        label_sets.add(AlertLabels { zone, ..AlertLabels::default() }, []);
    }
    label_sets
}

/// The label sets for any other new failure, and for the checks that fail because of it.
pub(crate) fn of_failures(
    group: &[Candidate],
    consequences: &[ComponentId],
    impacts: &[Impact],
    round: &Round<'_>,
) -> LabelSets {
    let mut label_sets = LabelSets::default();
    let incidents = group.iter().filter_map(|one| one.impact).map(|at| &impacts[at].incident);
    // All bots must give this incident the same labels.
    if incidents.clone().any(|incident| incident.id == pod_network_id()) {
        return label_sets;
    }
    if let Some(partition) = own_partition(group, round) {
        label_sets = of_partition(&partition.lost, round);
        for incident in incidents {
            label_sets.add(AlertLabels::of(&incident.culprit, round.snapshot), []);
        }
        return label_sets;
    }
    label_sets.names_hosts = true;
    for Candidate { id, facts, impact, .. } in group {
        let of_incident =
            impact.map(|at| AlertLabels::of(&impacts[at].incident.culprit, round.snapshot));
        match &facts.component {
            Component::Host { .. } if label_sets.all.len() >= HOSTS_RECORDED_MAX => {}
            Component::Host { name, .. } => {
                label_sets.add(AlertLabels::of_host(name, round.snapshot), [*id]);
            }
            Component::Check { check, .. } => {
                let labels = of_incident.unwrap_or_default().with_check(check, round.snapshot);
                label_sets.add(labels, [*id]);
            }
            Component::Paths(_) => {
                let incident = impact.iter().map(|at| &impacts[*at].incident);
                for labels in incident.flat_map(|of| AlertLabels::of_incident(of, round.snapshot)) {
                    label_sets.add(labels, []);
                }
            }
        }
    }
    for id in consequences {
        label_sets.add(of_check(*id, round), [*id]);
    }
    label_sets
}

/// Only the labels that a failing check has itself.
pub(crate) fn of_check(id: ComponentId, round: &Round<'_>) -> AlertLabels {
    match round.down.component(id) {
        Some(Component::Check { check, .. }) => {
            AlertLabels::default().with_check(check, round.snapshot)
        }
        _ => AlertLabels::default(),
    }
}

/// The partition in which this bot lost the group's hosts, if it's on the smaller side. Raises, and
/// notifications without a `wait`, aren't sent under the shared id.
fn own_partition(group: &[Candidate], round: &Round<'_>) -> Option<Partition> {
    let failures = group.iter().filter_map(|one| round.down.failures.get(&one.id));
    let began = failures.filter(|one| one.main_host().is_some()).map(|one| one.began).min()?;
    Some(round.partition_since(began)).filter(|partition| partition.isolation > Isolation::Half)
}
