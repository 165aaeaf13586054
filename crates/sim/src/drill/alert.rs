//! Reads the messages of a receiver as a pager does, and finds the fault that each alert is about.

use std::time::Duration;

use canary_alerts::{MessageKind, Notification};
use canary_core::NodeName;
use canary_insight::{Culprit, Group, Id, IncidentState, Kind};

use super::company::Company;
use super::record::{Fault, Record};
use super::wiring::{Path, Paths};
use crate::bots::Message;
use crate::world::{HostId, target_of};

/// For so many seconds after its repair, a fault can still cause failed attempts.
const AFTERMATH: usize = 10;

/// An id at a pager, from its opening to its end.
#[derive(Debug)]
pub(super) struct Alert<'a> {
    /// Empty if an end came without any opening.
    pub(super) openings: Vec<&'a Message>,
    /// The first one closes the alert.
    pub(super) ends: Vec<&'a Message>,
    /// The paths that its openings blame.
    pub(super) paths: Paths,
    /// The number of the fault that it is about.
    pub(super) fault: Option<usize>,
}

pub(super) fn second(elapsed: Duration) -> usize {
    elapsed.as_secs() as usize
}

impl Alert<'_> {
    fn first(&self) -> &Message {
        self.openings.iter().chain(&self.ends).next().expect("an alert has a message")
    }

    pub(super) fn id(&self) -> Id {
        self.first().alert.incident.id
    }

    pub(super) fn sender(&self) -> usize {
        self.first().sender.0
    }

    /// The second in which its first message left the bot.
    pub(super) fn sent(&self) -> usize {
        second(self.first().sent)
    }

    pub(super) fn opened(&self) -> usize {
        second(self.first().arrived)
    }

    /// The largest number if it never ends.
    pub(super) fn closed(&self) -> usize {
        self.ends.first().map_or(usize::MAX, |end| second(end.arrived))
    }

    /// Whether all its openings say that their fault was over before this second.
    pub(super) fn is_about_time_before(&self, at: usize) -> bool {
        self.openings.iter().all(|opening| {
            let age = opening.alert.incident.closed.map(|closed| opening.wall.since(closed));
            age.is_some_and(|age| second(opening.sent.saturating_sub(age)) < at)
        })
    }

    pub(super) fn title(&self, company: &Company) -> String {
        describe(self.first(), company)
    }
}

/// A message in one line.
pub(super) fn describe(message: &Message, company: &Company) -> String {
    format!("{} (from {})", message.describe(), company.name(message.sender.0))
}

/// The alerts of a receiver, in the order of their openings.
pub(super) fn read_alerts<'a>(
    company: &Company,
    record: &'a Record,
    receiver: usize,
) -> Vec<Alert<'a>> {
    let mut alerts: Vec<Alert<'_>> = Vec::new();
    for message in &record.messages[receiver] {
        let id = message.alert.incident.id;
        let is_end = message.alert.kind == MessageKind::Ended;
        let latest = alerts.iter().rposition(|alert| alert.id() == id);
        let index = latest.filter(|index| is_end || alerts[*index].ends.is_empty());
        let index = index.unwrap_or_else(|| {
            let fault = if is_end { None } else { fault_of(message, company, record) };
            alerts.push(Alert {
                openings: Vec::new(),
                ends: Vec::new(),
                paths: Paths::new(),
                fault,
            });
            alerts.len() - 1
        });
        let alert = &mut alerts[index];
        if is_end {
            alert.ends.push(message);
        } else {
            alert.openings.push(message);
            alert.paths.extend(blamed_paths(&message.alert, company));
        }
    }
    alerts
}

/// The fault whose paths are most like those that a message blames. A fault that was over before
/// the incident began counts only if no other one fits, and so does one that the sender cannot see
/// in those paths. An incident that began with a fault outside any silence is not about a silenced one.
fn fault_of(message: &Message, company: &Company, record: &Record) -> Option<usize> {
    let blamed = blamed_paths(&message.alert, company);
    let sent = second(message.sent);
    let began = sent.saturating_sub(second(message.wall.since(message.alert.incident.since)));
    let faults = record.faults.iter().enumerate();
    let candidates =
        faults.filter(|(_, fault)| fault.began <= sent && !fault.paths.is_disjoint(&blamed));
    let is_of_new_fault = candidates
        .clone()
        .any(|(_, fault)| sent >= fault.silenced_until && fault.began.abs_diff(began) <= AFTERMATH);
    let candidates =
        candidates.filter(|(_, fault)| !is_of_new_fault || sent >= fault.silenced_until);
    let best = candidates.max_by_key(|(_, fault)| {
        let is_current = began <= fault.repaired + AFTERMATH;
        let mut common = blamed.intersection(&fault.paths);
        let is_seen = common.any(|path| record.moment(sent).shows(*path, message.sender.0));
        (is_current, is_seen, likeness_percent(&blamed, fault), fault.repaired)
    });
    best.map(|(number, _)| number)
}

/// The share of the paths that both have. Checks count only for a message without any pair.
fn likeness_percent(blamed: &Paths, fault: &Fault) -> usize {
    let is_about_checks = blamed.iter().all(|path| path.is_check());
    let all = blamed.union(&fault.paths).filter(|path| path.is_check() == is_about_checks);
    let both = blamed.intersection(&fault.paths).filter(|path| path.is_check() == is_about_checks);
    100 * both.count() / all.count().max(1)
}

/// The paths for which the culprits of a message stand.
pub(super) fn blamed_paths(alert: &Notification, company: &Company) -> Paths {
    let mut paths = Path::all(company);
    paths.retain(|path| {
        let mut incidents = alert.members.iter().chain([&alert.incident]);
        incidents.any(|incident| blames(incident, *path, company))
    });
    paths
}

fn blames(incident: &IncidentState, path: Path, company: &Company) -> bool {
    let is_about_checks = incident.kind == Kind::CheckFailed;
    let is_about_storage = incident.network.is_some();
    match path {
        Path::Main(one, other) => {
            !is_about_checks && !is_about_storage && blames_pair(incident, one, other, company)
        }
        Path::Storage(one, other) => is_about_storage && blames_pair(incident, one, other, company),
        Path::Check(host, service) => {
            let is_source = match &incident.culprit {
                Culprit::Node(node) => company.host(node) == Some(host),
                Culprit::Nodes(group) => has(&group.nodes, host, company),
                _ => true,
            };
            let address = service.address();
            // The record of an alert has no list of checks. Then its culprit names them.
            let culprit = incident.culprit.to_string();
            let is_named = incident.checks.is_empty()
                && (culprit.contains(&*address) || service.has_name_in(&culprit));
            is_source && (is_named || incident.checks.iter().any(|check| service.has_check(check)))
        }
    }
}

fn blames_pair(incident: &IncidentState, one: usize, other: usize, company: &Company) -> bool {
    let pair = [Some(one), Some(other)];
    match &incident.culprit {
        Culprit::Node(node) => pair.contains(&company.host(node)),
        // Either side of a cut stands for the same pairs.
        Culprit::Nodes(group) => {
            has(&group.nodes, one, company) != has(&group.nodes, other, company)
        }
        Culprit::Path { source, target, .. } => {
            pair.contains(&company.host(source)) && pair.contains(&company.host(target))
        }
        Culprit::Groups { from, to, .. } => {
            let leads_there = has(&from.nodes, one, company) && has(&to.nodes, other, company);
            let leads_back = has(&to.nodes, one, company) && has(&from.nodes, other, company);
            (leads_there || leads_back) && !is_within(from, one, other, company)
        }
        // A join target that does not answer stands for its host.
        Culprit::Target(target) => {
            pair.iter().flatten().any(|host| *target == target_of(HostId(*host)).to_string())
        }
    }
}

/// A group such as `zone=*` stands for the pairs between all zones, and spares those within one.
fn is_within(group: &Group, one: usize, other: usize, company: &Company) -> bool {
    let key = group.label.as_deref().and_then(|label| label.strip_suffix("=*"));
    key.is_some_and(|key| company.labels(one).value(key) == company.labels(other).value(key))
}

fn has(names: &[NodeName], host: usize, company: &Company) -> bool {
    let name = company.name(host);
    names.iter().any(|listed| listed.as_str() == name)
}
