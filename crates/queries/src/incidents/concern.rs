//! Reads the facts of a recorded incident, from which an inquiry decides its meaning.

use std::time::Duration;

use canary_core::NodeName;
use canary_history::{Concern, IncidentKind, Inquiry, Spans};

use crate::json::{Culprit, OrNewer};
use crate::stored::episodes::Episode;
use crate::stored::layout::Layout;

/// A check shows a fault of the mesh for so much longer than its incident lasts, at both ends.
const CHECK_MARGIN: Duration = Duration::from_secs(20);

/// `None` if the incident does not concern the pair.
pub(crate) fn meaning(
    episode: &Episode,
    inquiry: &Inquiry,
    layout: &Layout,
) -> Option<IncidentKind> {
    inquiry.meaning(&concern(episode, inquiry.names(), layout)?)
}

/// `None` if the incident is on another network.
fn concern(episode: &Episode, names: [&NodeName; 2], layout: &Layout) -> Option<Concern> {
    let incident = Some(&episode.incident).filter(|incident| incident.network.is_none())?;
    let pair = names.map(NodeName::as_str);
    let mut encloses_pair = episode.concerns(pair[0], pair[1]);
    // A cause between all groups of a label lists all nodes, and spares the pairs within a group.
    if let OrNewer::Known(Culprit::Groups { from, .. }) = &incident.culprit
        && let Some(key) = from.label.as_deref().and_then(|label| label.strip_suffix("=*"))
    {
        let [one, other] = names.map(|name| layout.node(name, episode.since)?.labels.value(key));
        encloses_pair &= one.is_none() || one != other;
    }
    Some(Concern {
        kind: incident.known_kind(),
        blames_party: incident.blamed_nodes().iter().any(|node| pair.contains(&node.as_str())),
        blames_address: matches!(incident.culprit, OrNewer::Known(Culprit::Target { .. })),
        encloses_pair,
        is_scattered: episode.scattered().is_some(),
        checks: episode.affected.checks.iter().cloned().collect(),
        hosts: episode.affected.hosts.clone(),
        impairment: episode.impairment(),
    })
}

/// The times in which a fault lay between two nodes, or on one of them. The path of one to a service then
/// says nothing about that of the other.
pub(crate) fn times_apart(episodes: &[Episode], names: [&NodeName; 2], layout: &Layout) -> Spans {
    let apart = episodes.iter().filter(|episode| sets_apart(episode, names, layout));
    Spans::new(apart.map(Episode::span), CHECK_MARGIN)
}

fn sets_apart(episode: &Episode, names: [&NodeName; 2], layout: &Layout) -> bool {
    let Some(concern) = concern(episode, names, layout) else { return false };
    let side = match &episode.incident.culprit {
        OrNewer::Known(Culprit::Groups { from, .. }) => &from.nodes,
        _ => episode.incident.blamed_nodes(),
    };
    let [one, other] = names.map(|name| side.iter().any(|node| node == name.as_str()));
    concern.kind.is_some_and(|kind| IncidentKind::of(kind) != IncidentKind::Other)
        && (concern.encloses_pair || concern.blames_party || one != other)
}
