//! Which nodes belong to a further network. Each bot publishes its networks in its row of the main
//! mesh, so a node is expected even if it has never been reached on a network.

pub(crate) mod contact;
pub(crate) mod island;

use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Incarnation, Instance, MemberView, NodeName, Record, Row, RowEntry, Snapshot, Status, Target,
    Time, Topic,
};

use self::contact::Contact;
use crate::read::removals::is_removed;
use crate::types::assessment::Assessment;
use crate::wording::networks::{self as wording, Sight};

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
    pub(crate) contact: Contact,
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
            contact: Contact::of(own),
        }
    }

    /// The entry of a row: one line for each network. Later releases may add words.
    pub fn pack(parts: &[Self]) -> Option<RowEntry> {
        let line =
            |Self { network, target, incarnation, instance, has_incident, contact }: &Self| {
                let (incarnation, instance, contact) = (incarnation.0, instance.0, contact.word());
                format!("{network} {target} {incarnation} {instance} {has_incident} {contact}\n")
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
            contact: Contact::parse(words.next()?),
        })
    }

    /// The part of a member of the main mesh.
    pub(crate) fn of(member: &MemberView, network: &str) -> Option<Self> {
        Self::in_row(member.row.as_ref()?, network)
    }

    /// The part that this bot has published.
    pub(crate) fn own(main: &Snapshot, network: &str) -> Option<Self> {
        Self::in_row(main.own_row.as_ref()?, network)
    }

    fn in_row(row: &Row, network: &str) -> Option<Self> {
        let (packed, _) = row.entry(Topic::Networks, Time::ZERO)?;
        let mut lines = std::str::from_utf8(packed).ok()?.lines().take(NETWORKS_MAX);
        Self::parse(lines.find(|line| line.split(' ').next() == Some(network))?)
    }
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

/// The dead nodes of a network that have left the main mesh, or run without that network now. A
/// goodbye is no repair, so a node that has failed before it stays while its incident is open.
pub fn gone(network: &str, main: &Snapshot, own: &Snapshot) -> Vec<NodeName> {
    let has_incident = || {
        let parts = main.present().filter_map(|member| Part::of(member, network));
        parts.chain(Part::own(main, network)).any(|part| part.has_incident)
    };
    let is_gone = |dead: &&MemberView| match main.member(&dead.record.name) {
        // It may have left before this bot started.
        None => !has_incident(),
        Some(member) if member.status == Status::Left => {
            member.since < dead.since || is_removed(member, main) || !has_incident()
        }
        Some(member) => {
            member.status == Status::Alive
                && main.now.time.since(member.since) >= PUBLISHED_AFTER
                && member.row.is_some()
                && !member.row_is_of_before
                && Part::of(member, network).is_none()
        }
    };
    // A bot that has not joined the main mesh knows nothing about it.
    let knows_the_mesh = main.settled && main.present().next().is_some();
    let dead = own.nodes().filter(|node| knows_the_mesh && node.status == Status::Dead);
    dead.filter(is_gone).map(|node| node.record.name.clone()).collect()
}

/// Lets the verdict name a bot that has an incident in a network, if this one cannot list it. `own`
/// is the snapshot of that network, if this host has an address there.
pub fn follow_others(
    network: &str,
    main: &Snapshot,
    own: Option<&Snapshot>,
    report: &mut Assessment,
) {
    let sight = match own {
        None if report.is_green => Sight::NoAddress,
        Some(_) if report.is_green => Sight::OtherPairs,
        Some(own) if report.open.is_empty() && Contact::of(own).is_alone() => Sight::Alone,
        _ => return,
    };
    let is_unseen = |member: &&MemberView| {
        let seen = own.and_then(|own| own.member(&member.record.name));
        seen.is_none_or(|seen| !seen.status.is_present())
    };
    let reports =
        |member: &&MemberView| Part::of(member, network).is_some_and(|of| of.has_incident);
    if let Some(member) = main.present().filter(is_unseen).find(reports) {
        report.is_green = false;
        report.verdict = wording::reported_by(&member.record.name, network, sight);
    }
}
