//! The outage of several bots that are alone in a further network.
//!
//! A bot that is alone blames its own host, or its only peer. If several are, each would send an
//! alert. So they leave the fault to the bots that see more, or share one incident if none does.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::{NodeName, Snapshot, Wall, stable_hash};

use super::{is_outage, translate};
use crate::find::roll::contact::Contact;
use crate::find::roll::island::Island;
use crate::types::assessment::Assessment;
use crate::types::incident::{Confidence, Culprit, Group, Id, IncidentState, Kind, Pairs};
use crate::wording::networks as wording;
use crate::wording::silences::add_to_incident;

/// How long the bots that see more may take to list the fault of those that are alone.
const OTHERS_WAIT: Duration = Duration::from_secs(60);
/// How long the incident is listed after its end.
const KEPT: Duration = Duration::from_secs(24 * 3600);

/// The latest such outage of one network.
#[derive(Debug, Default)]
pub(super) struct SharedOutage {
    latest: Option<IncidentState>,
    /// `None` unless that one is open.
    extent: Option<Extent>,
    /// Since when this bot has been alone while others had peers, and listed no incident.
    unreported_since: Option<Wall>,
    /// Whether the own incidents of this bot in that network are left out.
    pub(super) hides_own: bool,
}

#[derive(Clone, Debug)]
enum Extent {
    /// No bot of the island has a peer.
    All,
    /// The same, and all required pairs include this node.
    Hub(NodeName),
    /// The others have peers. A bot that is only called does not miss a caller that it never heard.
    Unheard,
}

impl SharedOutage {
    /// Returns the incident while it is listed. `own` and `report` are those of the network.
    pub(super) fn update(
        &mut self,
        network: &str,
        main: &Snapshot,
        own: &Snapshot,
        report: &Assessment,
    ) -> Option<&IncidentState> {
        let now = report.now.wall;
        let outage = report.open.iter().find(|incident| is_outage(incident));
        let contact = Contact::of(own);
        let island = contact.is_alone().then(|| Island::find(network, main, contact));
        let blames_peer = outage.is_some_and(|outage| !outage.culprit.has_end(&own.me.name));
        // While another bot restarts, it does not say that it is alone.
        let island = island.filter(|island| {
            self.extent.is_some()
                || island.has_others_alone()
                || blames_peer && island.has_connection()
        });
        self.hides_own = island.is_some();

        let Some((island, outage)) = island.zip(outage) else {
            self.unreported_since = None;
            return self.close(now);
        };
        let Some(extent) = self.extent_now(&island, now) else { return self.close(now) };
        self.latest = Some(self.incident(network, &island, &extent, outage, now));
        self.extent = Some(extent);
        self.latest.as_ref()
    }

    /// `None` if the bots that see more report the fault, or may still do so.
    fn extent_now(&mut self, island: &Island<'_>, now: Wall) -> Option<Extent> {
        let is_unreported = island.has_connection() && !island.is_reported;
        let since = self.unreported_since.unwrap_or(now);
        self.unreported_since = is_unreported.then_some(since);
        match &self.extent {
            Some(Extent::Unheard) => Some(Extent::Unheard),
            _ if island.has_connection() => {
                (is_unreported && now.since(since) >= OTHERS_WAIT).then_some(Extent::Unheard)
            }
            Some(former) => Some(former.clone()),
            None => Some(island.hub().cloned().map_or(Extent::All, Extent::Hub)),
        }
    }

    /// The open incident. `own` is how this bot sees the outage.
    fn incident(
        &self,
        network: &str,
        island: &Island<'_>,
        extent: &Extent,
        own: &IncidentState,
        now: Wall,
    ) -> IncidentState {
        let former = self.latest.as_ref().filter(|former| former.is_open());
        let mut hosts: BTreeSet<_> = island.alone().cloned().collect();
        if !matches!(extent, Extent::Unheard) {
            // Hosts that stop during the outage still belong to it.
            hosts.extend(former.iter().flat_map(|former| former.pairs.sources.clone()));
        }
        let hosts = Vec::from_iter(hosts);
        let (kind, culprit, mut text) = match extent {
            Extent::All => {
                let all = Group { label: None, is_rest: true, nodes: hosts.clone() };
                let culprit = Culprit::Groups { from: all.clone(), to: all, both_ways: true };
                (Kind::Partition, culprit, wording::all_alone(network, hosts.len()))
            }
            Extent::Hub(hub) => {
                let text = wording::hub_alone(network, hub, hosts.len());
                (Kind::NodeUnreachable, Culprit::Node(hub.clone()), text)
            }
            Extent::Unheard => {
                let text = wording::unheard(network, &hosts);
                (Kind::NodeUnreachable, Culprit::from_nodes(hosts.clone()), text)
            }
        };
        own.silence.iter().for_each(|silence| add_to_incident(silence, &mut text));
        IncidentState {
            id: former.map_or_else(|| new_id(network, island, extent), |former| former.id),
            kind,
            confidence: Confidence::High,
            culprit,
            opened: former.map_or(now, |former| former.opened),
            pairs: Pairs { sources: hosts.clone(), targets: hosts, ..own.pairs.clone() },
            text,
            ..own.clone()
        }
    }

    fn close(&mut self, now: Wall) -> Option<&IncidentState> {
        self.extent = None;
        let latest = self.latest.as_mut()?;
        let closed = *latest.closed.get_or_insert(now);
        (now.since(closed) < KEPT).then_some(latest)
    }
}

/// The id that all bots of an island give to its outage.
fn new_id(network: &str, island: &Island<'_>, extent: &Extent) -> Id {
    let kind = match extent {
        Extent::All | Extent::Hub(_) => "all alone",
        Extent::Unheard => "unheard",
    };
    let first = island.first_of_several().map_or("", NodeName::as_str);
    let key = format!("{kind} {first}");
    translate(Id(stable_hash(key.bytes())), network)
}
