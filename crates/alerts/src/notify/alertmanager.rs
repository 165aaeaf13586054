//! Chooses the label sets under which Alertmanager gets a new alert.

use canary_core::NodeName;
use canary_insight::cluster::pod_network_id;

use super::candidates::Candidate;
use crate::down::isolation::Isolation;
use crate::down::partition::Cut;
use crate::ledger::label_sets::Places;
use crate::ledger::labels::AlertLabels;
use crate::round::Round;
use crate::round::impact::Impact;
use crate::types::component::{Victim, VictimId};

/// The labels of further hosts follow from the victims of their alert, so they take no room in rows.
const HOSTS_RECORDED_MAX: usize = 16;

/// Those of a bot that is cut off. It cannot tell which side suffers, so it blames no host.
pub(crate) fn of_cut(lost: &[NodeName], round: &Round<'_>) -> Places {
    let mut places = Places::default();
    for name in lost.iter().chain([&round.snapshot.me.name]) {
        let zone = AlertLabels::of_host(name, round.snapshot).zone;
        places.add(AlertLabels { node: String::new(), zone }, []);
    }
    places
}

/// Those of any other news, and of the checks that follow from it.
pub(crate) fn of_news(
    group: &[Candidate],
    consequences: &[VictimId],
    impacts: &[Impact],
    round: &Round<'_>,
) -> Places {
    let mut places = Places::default();
    let incidents = group.iter().filter_map(|one| one.impact).map(|at| &impacts[at].incident);
    // All bots must give this one the same labels.
    if incidents.clone().any(|incident| incident.id == pod_network_id()) {
        return places;
    }
    if let Some(cut) = own_cut(group, round) {
        places = of_cut(&cut.lost, round);
        for incident in incidents {
            places.add(AlertLabels::of(&incident.culprit, round.snapshot), []);
        }
        return places;
    }
    places.names_hosts = true;
    for Candidate { id, case, impact, .. } in group {
        let of_incident =
            impact.map(|at| AlertLabels::of(&impacts[at].incident.culprit, round.snapshot));
        match &case.victim {
            Victim::Host { .. } if places.all.len() >= HOSTS_RECORDED_MAX => {}
            Victim::Host { name, .. } => {
                places.add(AlertLabels::of_host(name, round.snapshot), [*id]);
            }
            Victim::Check { .. } => places.add(of_incident.unwrap_or_default(), [*id]),
            Victim::Pairs(_) => places.add(of_incident.unwrap_or_default(), []),
        }
    }
    for id in consequences {
        places.add(AlertLabels::default(), [*id]);
    }
    places
}

/// The cut in which this bot has lost the hosts of a group, if it is on the smaller side. Raises, and
/// messages without a wait, are not sent under the shared id.
fn own_cut(group: &[Candidate], round: &Round<'_>) -> Option<Cut> {
    let failures = group.iter().filter_map(|one| round.down.failures.get(&one.id));
    let began = failures.filter(|one| one.main_host().is_some()).map(|one| one.began).min()?;
    Some(round.cut_since(began)).filter(|cut| cut.isolation > Isolation::Half)
}
