//! The verdicts about additional networks.

use std::sync::Arc;

use canary_core::Snapshot;

use crate::find::networks::{MainNetwork, MeasuredNetwork};
use crate::find::roll::{self, Participant};
use crate::types::assessment::Assessment;
use crate::types::facts::verdict::{NetworkPairs, OpenIncidents, Verdict, Worst};
use crate::types::incident::IncidentState;

/// The verdict of one additional network. `snapshot` and `assessment` are its own.
pub(crate) fn decide(
    network: &str,
    assessment: &Assessment,
    snapshot: &Snapshot,
    main: MainNetwork<'_>,
) -> Verdict {
    let Assessment { open, coverage, reach, .. } = assessment;
    if let Some(first) = open.first() {
        return match main.shared_outage(network) {
            Some(shared) => quote(Arc::new(shared.clone()), 0),
            None => quote(Arc::clone(first), open.len() - 1),
        };
    }
    let pairs = NetworkPairs { network: network.to_owned(), coverage: *coverage };
    let is_green = coverage.ok == coverage.pairs()
        && reach.rules.iter().all(|rule| rule.broken + rule.not_measured() == 0)
        && roll::is_complete(network, main.snapshot, snapshot);
    if is_green { Verdict::NetworkGreen(pairs) } else { Verdict::NetworkUnexplained(pairs) }
}

/// The verdict of a bot whose main network works, and which lists no incident. `None` if all additional
/// networks with these `names` work, too.
pub(crate) fn problem(
    names: &[&str],
    additional: &[MeasuredNetwork<'_>],
    main: &Snapshot,
) -> Option<Verdict> {
    let faulty = additional.iter().find(|network| !network.assessment.is_green);
    if faulty.is_none_or(|network| network.contact.is_alone())
        && let Some(reported) = names.iter().find_map(|name| reported(name, additional, main))
    {
        return Some(reported);
    }
    let MeasuredNetwork { name, assessment, .. } = faulty?;
    let coverage = assessment.coverage;
    Some(match assessment.open.first() {
        Some(first) if coverage.failed == 0 => Verdict::NetworkIncident(Arc::clone(first)),
        _ => Verdict::OnlyMainWorks(NetworkPairs { network: (*name).to_owned(), coverage }),
    })
}

/// Names a bot that has an incident in a network, and that this one does not see there. The
/// verdict mustn't be green until this bot has adopted that incident.
fn reported(network: &str, additional: &[MeasuredNetwork<'_>], main: &Snapshot) -> Option<Verdict> {
    let own = additional.iter().find(|own| own.name == network);
    let mut unseen = main.present().filter(|one| own.is_none_or(|own| !own.sees(&one.record.name)));
    let reporter = unseen.find(|one| {
        Participant::of(one, network).is_some_and(|participant| participant.has_incident)
    })?;
    Some(Verdict::ReportedBy { node: reporter.record.name.clone(), network: network.to_owned() })
}

fn quote(first: Arc<IncidentState>, more: usize) -> Verdict {
    let worst = Worst::One(first);
    Verdict::Incidents(OpenIncidents {
        worst,
        more,
        unexplained: 0,
        not_measured: 0,
        partial_sight: None,
    })
}
