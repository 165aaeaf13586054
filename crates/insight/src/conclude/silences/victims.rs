//! Works out what a fault affects, which is exactly what its acknowledgement covers.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{CheckedBy, NodeName, Record, ServiceCheck, Snapshot, Status, ZONE};

use super::entries::{self, Entry, Fault};
use super::marker::{affected_hosts, record_of};
use super::{covers_node, networks};
use crate::types::clock::wall;
use crate::types::incident::{Course, Culprit, Group, IncidentState, Severity};

/// More nodes than this are listed by their label, if they have one, so that the silence fits.
/// They then only recover together.
const NAMES_MAX: usize = 100;

/// Something that can be acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A node, and its additional network if the fault is only there.
    Node(NodeName, Option<String>),
    /// A service check.
    Check(ServiceCheck),
    /// Any other culprit, such as a join target.
    Target(String),
}

/// A node or check, and its fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Victim {
    /// What is affected.
    pub subject: Subject,
    /// What is wrong with it.
    pub fault: Fault,
    /// The nodes that see the fault. Empty if that doesn't matter.
    pub from: Vec<NodeName>,
}

impl Victim {
    /// A node whose paths are affected, whoever is at their other end.
    pub fn of_node(name: &NodeName, network: Option<&str>, fault: Fault) -> Self {
        let subject = Subject::Node(name.clone(), network.map(str::to_owned));
        Self { subject, fault, from: Vec::new() }
    }

    /// Adds the same problem of the same subject, as other nodes see it.
    fn add(&mut self, other: Self) {
        self.fault = self.fault.max(other.fault);
        if self.from.is_empty() || other.from.is_empty() {
            self.from.clear();
        } else {
            self.from.extend(other.from);
            self.from.sort_unstable();
            self.from.dedup();
        }
    }
}

/// Finds victims in one snapshot.
pub struct Victims<'a> {
    snapshot: &'a Snapshot,
    checks: BTreeMap<ServiceCheck, CheckedBy>,
}

impl<'a> Victims<'a> {
    /// This reads the checks in every row.
    pub fn new(snapshot: &'a Snapshot) -> Self {
        Self { snapshot, checks: snapshot.checks() }
    }

    /// An incident's checks, or else its culprit, without whatever works again. A fault that all
    /// paths share has no victims.
    pub fn of_incident(&self, incident: &IncidentState) -> Vec<Victim> {
        let fault = Fault::new(incident.kind, incident.severity);
        if !incident.checks.is_empty() {
            let checks = incident.checks.iter();
            return checks.filter_map(|check| self.of_listed(check, incident, fault)).collect();
        }
        let (nodes, from) = match &incident.culprit {
            Culprit::Target(target) => {
                let subject = Subject::Target(target.clone());
                return vec![Victim { subject, fault, from: Vec::new() }];
            }
            Culprit::Node(_) | Culprit::Nodes(_) => (incident.culprit.nodes(), &[][..]),
            Culprit::Path { source, target, .. } => {
                (std::slice::from_ref(target), std::slice::from_ref(source))
            }
            Culprit::Groups { from, to, .. } if from.nodes == to.nodes => return Vec::new(),
            Culprit::Groups { from, to, .. } => {
                // A side that is heard may be healthy, and must still page for its own faults.
                let mut sides = [to, from];
                sides.sort_by_key(|side| (self.is_heard(side), side.nodes.len()));
                (&sides[0].nodes[..], if sides[1].is_rest { &[][..] } else { &sides[1].nodes[..] })
            }
        };
        // A host that's down counts as down for everyone.
        let from = if incident.severity == Severity::Critical { &[][..] } else { from };
        let mut victims = Vec::new();
        for node in nodes.iter().filter(|node| !self.is_back(node, incident)) {
            let victim = Victim::of_node(node, incident.network.as_deref(), fault);
            victims.push(Victim { from: from.to_vec(), ..victim });
        }
        victims
    }

    /// A check that fails in one zone, or has just done so.
    pub fn of_check(&self, check: &ServiceCheck, zone: &str, severity: Severity) -> Victim {
        let mut results = Vec::from_iter(self.checks.get(check).iter().flat_map(|by| &by.results));
        results.retain(|(host, _)| host.labels.value(ZONE).unwrap_or_default() == zone);
        if results.iter().any(|(_, result)| result.state.is_failed()) {
            results.retain(|(_, result)| result.state.is_failed());
        }
        let from = results.iter().map(|(host, _)| host.name.clone()).collect();
        Victim { subject: Subject::Check(check.clone()), fault: Fault::of_check(severity), from }
    }

    fn of_listed(
        &self,
        check: &ServiceCheck,
        incident: &IncidentState,
        fault: Fault,
    ) -> Option<Victim> {
        let by = self.checks.get(check).filter(|by| !by.results.is_empty());
        let from = match (by, incident.course) {
            (None, _) | (_, Course::Setup) => Vec::new(),
            // Any node may be the next one to meet an unreliable service.
            (_, Course::Impairment) if incident.culprit.nodes().is_empty() => Vec::new(),
            (_, Course::Impairment) => incident.check_hosts.clone(),
            (Some(by), Course::Outage) => {
                Some(affected_hosts(incident, by)).filter(|hosts| !hosts.is_empty())?
            }
        };
        Some(Victim { subject: Subject::Check(check.clone()), fault, from })
    }

    fn is_back(&self, node: &NodeName, incident: &IncidentState) -> bool {
        let member = self.snapshot.member(node).filter(|member| member.status == Status::Alive);
        incident.course == Course::Outage
            && member.is_some_and(|of| wall(of.since, self.snapshot.now) > incident.last_sign)
    }

    fn is_heard(&self, group: &Group) -> bool {
        let present = self.snapshot.present().map(|member| &member.record);
        present.chain([&self.snapshot.me]).any(|node| group.nodes.contains(&node.name))
    }

    /// Whether the outage that an entry has acknowledged is visibly over. A bot that has never seen
    /// it needn't wait to be sure then.
    pub(super) fn works(&self, entry: Entry<'_>, has_incidents: bool) -> bool {
        if entry.severity != Some(Severity::Critical) || !self.snapshot.settled {
            return false;
        }
        let mut results = Vec::new();
        for (check, by) in &self.checks {
            if self.snapshot.check_labels.matches(entry.name, check) {
                results.extend(by.results.iter().filter(|(host, _)| entry.has_source(host)));
            }
        }
        if !results.is_empty() {
            return results.iter().all(|(_, result)| !result.state.is_failed());
        }
        // A node may be alive, and yet cut off from some of the others.
        let member = entry.name.parse().ok().and_then(|name| self.snapshot.member(&name));
        !has_incidents && member.is_some_and(|member| member.status == Status::Alive)
    }

    /// Whether a victim still has the fault that an entry has acknowledged, or a worse one.
    pub(super) fn is_fault_of(&self, victim: &Victim, entry: Entry<'_>) -> bool {
        let is_named = match &victim.subject {
            Subject::Node(name, network) => {
                let suffix = network.as_ref().map(|network| networks::only_in(network, ""));
                entry.name.strip_suffix(&suffix.unwrap_or_default()).is_some_and(|bare| {
                    let record = record_of(name, self.snapshot);
                    bare == name.as_str() || record.is_some_and(|node| covers_node(bare, node))
                })
            }
            Subject::Check(check) => self.snapshot.check_labels.matches(entry.name, check),
            Subject::Target(target) => entry.name == target,
        };
        let mut sources = victim.from.iter().filter_map(|name| record_of(name, self.snapshot));
        is_named
            && entry.problem == Some(victim.fault.problem)
            && entry.severity <= Some(victim.fault.severity)
            && (victim.from.is_empty() || sources.any(|node| entry.has_source(node)))
    }
}

/// The entries of an acknowledgement.
impl Victims<'_> {
    /// The `covers` of a silence for exactly these victims, whatever their order.
    pub fn covers(&self, victims: impl IntoIterator<Item = Victim>) -> Vec<String> {
        let mut merged: BTreeMap<_, Victim> = BTreeMap::new();
        for victim in victims {
            let key = (victim.subject.clone(), victim.fault.problem);
            merged.entry(key).or_insert_with(|| victim.clone()).add(victim);
        }
        let mut groups: BTreeMap<_, Vec<Subject>> = BTreeMap::new();
        for victim in merged.into_values() {
            groups.entry((victim.fault, self.sources(&victim))).or_default().push(victim.subject);
        }
        let mut covers = Vec::new();
        for ((fault, from), subjects) in groups {
            covers.extend(entries::limits(fault, &from));
            covers.extend(self.names(subjects));
        }
        covers
    }

    /// A check that works nowhere is covered from every node, including those that start later.
    fn sources(&self, Victim { subject, from, .. }: &Victim) -> Vec<String> {
        if let Subject::Check(check) = subject
            && let Some(by) = self.checks.get(check)
            && by.results.iter().all(|(host, _)| from.contains(&host.name))
        {
            return Vec::new();
        }
        self.node_entries(from)
    }

    fn names(&self, subjects: Vec<Subject>) -> Vec<String> {
        let mut names = Vec::new();
        let mut by_network: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for subject in subjects {
            match subject {
                Subject::Node(name, network) => by_network.entry(network).or_default().push(name),
                Subject::Check(check) => names.push(self.title(&check)),
                Subject::Target(target) => names.push(target),
            }
        }
        for (network, nodes) in by_network {
            names.extend(self.node_entries(&nodes).into_iter().map(|entry| match &network {
                Some(network) => networks::only_in(network, &entry),
                None => entry,
            }));
        }
        names
    }

    /// A check's name, unless a node or another check has that too.
    fn title(&self, check: &ServiceCheck) -> String {
        let title = check.title();
        let is_taken = self.checks.keys().any(|other| other != check && other.is_called(title))
            || self.nodes().any(|node| covers_node(title, node));
        if is_taken { check.to_string() } else { title.to_owned() }
    }

    fn node_entries(&self, nodes: &[NodeName]) -> Vec<String> {
        match self.common_label(nodes) {
            Some(label) => vec![label],
            None => nodes.iter().map(NodeName::to_string).collect(),
        }
    }

    /// The label that exactly these nodes have, if they're too many to list.
    fn common_label(&self, nodes: &[NodeName]) -> Option<String> {
        let sample = record_of(nodes.get(NAMES_MAX)?, self.snapshot)?;
        let wanted = BTreeSet::from_iter(nodes);
        sample.labels.iter().map(|(key, value)| format!("{key}={value}")).find(|label| {
            let labelled = self.nodes().filter(|node| covers_node(label, node));
            BTreeSet::from_iter(labelled.map(|node| &node.name)) == wanted
        })
    }

    fn nodes(&self) -> impl Iterator<Item = &Record> {
        let members = self.snapshot.nodes().filter(|member| member.status != Status::Left);
        members.map(|member| &*member.record).chain([&*self.snapshot.me])
    }
}
