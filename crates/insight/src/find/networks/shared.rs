//! The outage of several bots that are alone in an additional network.
//!
//! A bot that is alone blames its own host, or its only peer. If several are, each would have another
//! incident. So they leave the fault to the bots that see more, or share one incident if none does.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::NodeName;

use super::{MainNetwork, MeasuredNetwork, OUTAGE_WAIT};
use crate::find::roll::island::Island;
use crate::types::facts::networks::{Extent, Origin};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Confidence, Course, Culprit, Group, Id, IncidentState, Kind, Pairs};
use crate::wording;

/// How long the bots that see more may take to list the fault of those that are alone.
const OTHERS_WAIT: Duration = Duration::from_secs(60);

/// The shared outage of the previous observation.
#[derive(Clone, Copy)]
struct Former<'a> {
    state: &'a IncidentState,
    extent: &'a Extent,
    is_open: bool,
}

impl<'a> Former<'a> {
    /// `None` also while it waits for the bots that see more.
    fn find(network: &str, main: MainNetwork<'a>) -> Option<Self> {
        let mut of_network = main.tracker.previous().filter(|one| one.network() == Some(network));
        of_network.find_map(|finding| {
            let incident = finding.network_incident()?;
            let Origin::Shared(extent) = &incident.origin else { return None };
            let is_open = main.tracker.is_open(&finding.key);
            let former = Self { state: &incident.state, extent, is_open };
            (is_open || *extent != Extent::Unheard).then_some(former)
        })
    }
}

impl<'a> MainNetwork<'a> {
    /// The open incident that this bot shares with others that are alone in an additional network.
    pub(crate) fn shared_outage(self, network: &str) -> Option<&'a IncidentState> {
        Former::find(network, self).filter(|former| former.is_open).map(|former| former.state)
    }
}

/// The island of this bot, if it is alone, and its own view of the outage does not count.
pub(super) fn island<'a>(
    network: &MeasuredNetwork<'_>,
    main: MainNetwork<'a>,
) -> Option<Island<'a>> {
    if !network.contact.is_alone() {
        return None;
    }
    let island = Island::find(network.name, main.snapshot, network.contact);
    let me = &main.snapshot.me.name;
    let blames_peer = own_outage(network).is_some_and(|outage| !outage.culprit.has_end(me));
    // While another bot restarts, it does not say that it is alone.
    let was_shared = Former::find(network.name, main).is_some();
    (was_shared || island.has_others_alone() || blames_peer && island.has_connection())
        .then_some(island)
}

/// `None` if the bots that see more report the fault, or if the main network explains it.
pub(super) fn finding(
    network: &MeasuredNetwork<'_>,
    island: &Island<'_>,
    main: MainNetwork<'_>,
) -> Option<Finding> {
    let own = own_outage(network)?;
    let former = Former::find(network.name, main);
    let extent = extent(island, former.map(|former| former.extent))?;
    let former = former.filter(|former| *former.extent == extent);
    let mut hosts: BTreeSet<_> = island.alone().cloned().collect();
    if let Some(former) = former.filter(|_| extent != Extent::Unheard) {
        // Hosts that stop during the outage still belong to it.
        hosts.extend(former.state.pairs.sources.iter().cloned());
    }
    let hosts = Vec::from_iter(hosts);
    let mut state = IncidentState {
        id: former.map_or_else(|| new_id(network.name, island, &extent), |former| former.state.id),
        kind: if extent == Extent::All { Kind::Partition } else { Kind::NodeUnreachable },
        confidence: Confidence::High,
        culprit: culprit(&extent, &hosts),
        opened: network.assessment.now.wall,
        text: wording::networks::shared_outage(
            network.name,
            &extent,
            &hosts,
            [own.since, network.assessment.now.wall],
        ),
        pairs: Pairs { sources: hosts.clone(), targets: hosts, ..own.pairs.clone() },
        ..own.clone()
    };
    if !former.is_some_and(|former| former.is_open) && main.explains(&state, network.name) {
        return None;
    }
    if let Some(silence) = &own.silence {
        wording::silences::add_to_incident(silence, &mut state.text);
    }
    state.set_network(network.name);
    let lasts_min = if extent == Extent::Unheard { OTHERS_WAIT } else { OUTAGE_WAIT };
    Some(Finding { lasts_min, ..Finding::of_network(state, Origin::Shared(extent)) })
}

/// The incident in which no packet passes, as this bot sees it.
fn own_outage<'a>(network: &'a MeasuredNetwork<'_>) -> Option<&'a IncidentState> {
    let mut open = network.assessment.open.iter().map(|incident| &**incident);
    open.find(|incident| incident.course == Course::Outage && incident.kind.is_plain())
}

/// `None` if the bots that see more report the fault.
fn extent(island: &Island<'_>, former: Option<&Extent>) -> Option<Extent> {
    match former {
        Some(Extent::Unheard) => Some(Extent::Unheard),
        _ if island.has_connection() => (!island.is_reported).then_some(Extent::Unheard),
        Some(former) => Some(former.clone()),
        None => Some(island.hub().cloned().map_or(Extent::All, Extent::Hub)),
    }
}

fn culprit(extent: &Extent, hosts: &[NodeName]) -> Culprit {
    match extent {
        Extent::All => {
            let all = Group { label: None, is_rest: true, nodes: hosts.to_vec() };
            Culprit::Groups { from: all.clone(), to: all, both_ways: true }
        }
        Extent::Hub(hub) => Culprit::Node(hub.clone()),
        Extent::Unheard => Culprit::from_nodes(hosts.to_vec()),
    }
}

/// The id that all bots of an island give to its outage.
fn new_id(network: &str, island: &Island<'_>, extent: &Extent) -> Id {
    Key::island(extent, island.first_of_several()).id().translate(network)
}
