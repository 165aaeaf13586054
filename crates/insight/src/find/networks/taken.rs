//! The incidents of additional networks that this bot takes over from other bots.

use std::collections::BTreeSet;

use canary_core::{MemberView, Snapshot};

use super::{Candidate, MainNetwork, MeasuredNetwork};
use crate::find::published::PublishedIncident;
use crate::model::limits::{OPEN_MAX, RESUMED_WITHIN};
use crate::read::removals::is_removed;
use crate::types::facts::networks::Origin;
use crate::types::finding::Finding;
use crate::types::incident::{Culprit, IncidentState, Kind};

/// The incidents of the bots whose results this one does not get. It also follows those that it has
/// taken over already, until it has found them itself.
pub(super) fn candidates<'a>(
    published: &[PublishedIncident<'a>],
    additional: &[MeasuredNetwork<'_>],
    main: MainNetwork<'a>,
) -> Vec<Candidate<'a>> {
    let mut all: Vec<_> = published.iter().filter(|one| one.network.is_some()).collect();
    all.sort_by_key(|one| one.is_alone);
    let followed: BTreeSet<_> = main.tracker.taken_over().map(|state| state.id).collect();
    let mut taken = BTreeSet::new();
    let mut candidates = Vec::new();
    for one in all {
        let is_seen =
            additional.iter().any(|own| Some(own.name) == one.network && own.sees(one.by));
        if (followed.contains(&one.id) || !is_seen)
            && taken.len() < OPEN_MAX
            && !taken.contains(&one.id)
            && let Some(state) = one.state()
        {
            taken.insert(one.id);
            let finding = Finding::of_network(state, Origin::OtherBot);
            candidates.push(Candidate { finding, by: one.by, is_alone: one.is_alone });
        }
    }
    for state in main.tracker.taken_over().filter(|state| !taken.contains(&state.id)) {
        if lacks_witness(state, main.snapshot) {
            let finding = Finding::of_network(state.clone(), Origin::OtherBot);
            candidates.push(Candidate { finding, by: &main.snapshot.me.name, is_alone: true });
        }
    }
    candidates
}

/// Whether all bots that can see an incident are away, or have only just come back. A missing row is
/// no repair.
fn lacks_witness(incident: &IncidentState, main: &Snapshot) -> bool {
    let is_breach = incident.kind == Kind::ForbiddenConnection;
    let nodes: Vec<_> = match &incident.culprit {
        Culprit::Path { source, .. } if is_breach => vec![source],
        Culprit::Groups { from, .. } if is_breach => from.nodes.iter().collect(),
        _ => incident.pairs.sources.iter().chain(&incident.pairs.targets).collect(),
    };
    let mut members = nodes.into_iter().filter_map(|name| main.member(name));
    !members.clone().any(|member| is_witness(member, main))
        && members.any(|member| member.known && !is_removed(member, main))
}

fn is_witness(member: &MemberView, main: &Snapshot) -> bool {
    member.status.is_present() && main.now.time.since(member.since) >= RESUMED_WITHIN
}
