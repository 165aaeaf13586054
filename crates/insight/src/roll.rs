//! Which nodes belong to a further network. Each bot publishes its networks in its row of the main
//! mesh, so a node is expected even if it has never been reached on a network.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Incarnation, Instance, MemberView, NodeName, Record, RowEntry, Snapshot, Status, Target, Time,
    Topic,
};

use crate::assessment::Assessment;
use crate::wording::networks as wording;

/// The most further networks of a bot.
pub const NETWORKS_MAX: usize = 4;
/// A bot that has run for so long has published its networks.
const PUBLISHED_AFTER: Duration = Duration::from_secs(6);

/// The bot of one node in one network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    network: String,
    target: Target,
    incarnation: Incarnation,
    instance: Instance,
    has_incident: bool,
    is_alone: bool,
}

impl Part {
    /// The part of this bot. `merged` is its report about all networks.
    pub fn new(network: &str, own: &Snapshot, merged: &Assessment) -> Self {
        let (me, mut open) = (&own.me, merged.open.iter());
        Self {
            network: network.to_owned(),
            target: me.target.clone(),
            incarnation: me.incarnation,
            instance: me.instance,
            has_incident: open.any(|of| of.network.as_deref() == Some(network)),
            is_alone: is_alone(own),
        }
    }

    /// The entry of a row: one line for each network. Later releases may add words.
    pub fn pack(parts: &[Self]) -> Option<RowEntry> {
        let line =
            |Self { network, target, incarnation, instance, has_incident, is_alone }: &Self| {
                format!(
                    "{network} {target} {} {} {has_incident} {is_alone}\n",
                    incarnation.0, instance.0
                )
            };
        RowEntry::new(Topic::Networks, parts.iter().map(line).collect::<String>().into_bytes())
    }

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        Some(Self {
            network: words.next()?.to_owned(),
            target: words.next()?.parse().ok()?,
            incarnation: Incarnation(words.next()?.parse().ok()?),
            instance: Instance(words.next()?.parse().ok()?),
            has_incident: words.next()?.parse().ok()?,
            is_alone: words.next()?.parse().ok()?,
        })
    }

    /// The part of a member of the main mesh.
    fn of(member: &MemberView, network: &str) -> Option<Self> {
        let (packed, _) = member.row.as_ref()?.entry(Topic::Networks, Time::ZERO)?;
        let mut lines = std::str::from_utf8(packed).ok()?.lines().take(NETWORKS_MAX);
        Self::parse(lines.find(|line| line.split(' ').next() == Some(network))?)
    }
}

/// Whether a member of the main mesh takes part in a network.
pub(crate) fn takes_part(member: &MemberView, network: &str) -> bool {
    Part::of(member, network).is_some()
}

/// The nodes that run now and take part in a network. `own` is the snapshot of that network.
pub fn present(network: &str, main: &Snapshot, own: &Snapshot) -> Vec<Arc<Record>> {
    let record = |member: &MemberView| {
        let Part { target, incarnation, instance, .. } = Part::of(member, network)?;
        // Its bot could otherwise direct all others to any name or to their own hosts.
        let address: std::net::IpAddr = target.host().parse().ok()?;
        let (mesh, Record { name, labels, .. }) = (own.me.mesh.clone(), (*member.record).clone());
        let record = Record { mesh, name, target, labels, incarnation, instance };
        (!address.is_loopback()).then(|| Arc::new(record))
    };
    main.present().filter(|member| !member.row_is_of_before).filter_map(record).collect()
}

/// Whether a bot has peers in a network, and all of them are dead there.
pub(crate) fn is_alone(own: &Snapshot) -> bool {
    own.present().next().is_none() && own.nodes().any(|node| node.status == Status::Dead)
}

/// Whether the bot of a network has found all nodes that it must reach.
pub(crate) fn is_complete(network: &str, main: &Snapshot, own: &Snapshot) -> bool {
    let is_found = |member: &MemberView| match Part::of(member, network) {
        Some(part) => {
            let held = own.member(&member.record.name).filter(|held| held.is_listed());
            held.is_some_and(|held| held.record.target == part.target)
                || !main.dials(&member.record)
        }
        None => main.now.time.since(member.since) >= PUBLISHED_AFTER,
    };
    main.present().all(is_found)
}

/// The other nodes that run now and take part in a network, each with whether it is alone there.
pub(crate) fn peers<'a>(network: &str, main: &'a Snapshot) -> Vec<(&'a NodeName, bool)> {
    let peer =
        |member: &'a MemberView| Some((&member.record.name, Part::of(member, network)?.is_alone));
    main.present().filter_map(peer).collect()
}

/// The dead nodes of a network that have left the main mesh, or run without that network now.
pub fn gone(network: &str, main: &Snapshot, own: &Snapshot) -> Vec<NodeName> {
    let is_gone = |name: &NodeName| match main.member(name) {
        None => true,
        Some(member) if member.status == Status::Left => true,
        Some(member) => {
            member.status == Status::Alive
                && main.now.time.since(member.since) >= PUBLISHED_AFTER
                && member.row.is_some()
                && !member.row_is_of_before
                && !takes_part(member, network)
        }
    };
    // A bot that has not joined the main mesh knows nothing about it.
    let knows_the_mesh = main.settled && main.present().next().is_some();
    let dead = own.nodes().filter(|node| knows_the_mesh && node.status == Status::Dead);
    dead.map(|node| node.record.name.clone()).filter(is_gone).collect()
}

/// Keeps the verdict from being green if another bot has an incident in a network without this host.
pub fn follow_others(network: &str, main: &Snapshot, report: &mut Assessment) {
    let reports =
        |member: &&MemberView| Part::of(member, network).is_some_and(|of| of.has_incident);
    if let Some(member) = main.present().find(reports).filter(|_| report.is_green) {
        report.is_green = false;
        report.verdict = wording::reported_by(&member.record.name, network);
    }
}
