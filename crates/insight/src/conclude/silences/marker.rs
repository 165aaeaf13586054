//! Marks the incidents that silences cover.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    CheckedBy, NodeName, Now, Record, Row, ServiceCheck, Snapshot, Target, Wall, addresses,
};

use super::entries::{EVERYTHING, Fault, covers_node};
use super::{KEPT_MAX, Silence};
use crate::find::service_check::is_called;
use crate::model::limits::{CHECK_ATTEMPT, RESOLVING_HOSTS_MAX};
use crate::types::assessment::Assessment;
use crate::types::clock::wall;
use crate::types::incident::{Course, Culprit, Group, Id, IncidentState, Kind, Severity};
use crate::wording::silences as wording;

/// No incident stays open for longer after the last sign of its fault.
const LINGERS_MAX: Duration = Duration::from_secs(3600);

/// Whether the entries of a silence name a check, or the nodes on which its service runs now.
pub fn covers_service(entries: &[String], check: &ServiceCheck, snapshot: &Snapshot) -> bool {
    let silence = Silence {
        id: 0,
        covers: entries.to_vec(),
        reason: String::new(),
        by: String::new(),
        from: snapshot.now.time,
        until: snapshot.now.time,
        ended: None,
        every: None,
    };
    let silences = [&silence];
    let part = SilencedPart::new(&silences, Fault::of_check(Severity::Critical), snapshot);
    part.has_service(check, &snapshot.checks().remove(check).unwrap_or_default())
}

pub(super) fn record_of<'a>(name: &NodeName, snapshot: &'a Snapshot) -> Option<&'a Record> {
    if *name == snapshot.me.name {
        return Some(&snapshot.me);
    }
    Some(&snapshot.member(name)?.record)
}

/// The nodes on which one of an incident's checks has that incident's problem now.
pub(super) fn affected_hosts(incident: &IncidentState, by: &CheckedBy) -> Vec<NodeName> {
    if incident.impairment.is_some() || incident.course == Course::Setup {
        return incident.check_hosts.clone();
    }
    let failed = by.results.iter().filter(|(_, result)| result.state.is_failed());
    failed.map(|(host, _)| host.name.clone()).collect()
}

/// Remembers which incidents of one bot were planned.
#[derive(Debug, Default)]
pub struct SilenceMarker {
    /// The description of the silence of each such incident.
    marks: BTreeMap<Opening, String>,
    /// The silences that are active, and then those that were lately. Each of these lasts `until` the
    /// time at which it was found to be over.
    recent: Vec<Silence>,
}

/// An incident from one opening to its end. If it comes back, it may not be planned.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Opening {
    id: Id,
    at: Wall,
}

impl Opening {
    fn new(incident: &IncidentState) -> Self {
        Self { id: incident.id, at: incident.opened }
    }
}

impl SilenceMarker {
    /// Marks the open incidents that silences cover, and those that ended as planned ones. An
    /// incident stays planned after its silence, until there is a new sign of its fault.
    pub fn mark(&mut self, assessment: &mut Assessment, silences: &[Silence], snapshot: &Snapshot) {
        self.update(assessment, silences, snapshot);
        let Assessment { open, closed, events, .. } = assessment;
        let of_events = events.iter_mut().map(|event| &mut event.incident);
        for incident in open.iter_mut().chain(closed).chain(of_events) {
            if let Some(silence) = self.marks.get(&Opening::new(incident)) {
                let incident = Arc::make_mut(incident);
                incident.silence = Some(silence.clone());
                wording::add_to_incident(silence, &mut incident.text);
            }
        }
        // A planned incident must not hide another one.
        open.sort_by_key(|incident| incident.silence.is_some());
    }

    fn update(&mut self, assessment: &Assessment, silences: &[Silence], snapshot: &Snapshot) {
        let now = assessment.now;
        self.remember(silences, now);
        let mut before = std::mem::take(&mut self.marks);
        // An incident of an additional network has its mark from there.
        for incident in assessment.open.iter().filter(|incident| incident.network.is_none()) {
            let opening = Opening::new(incident);
            let was_planned = before.contains_key(&opening);
            let silences: Vec<_> =
                self.recent.iter().filter(|one| has_no_later_sign(incident, one, now)).collect();
            let hidden = &assessment.reach.hidden;
            let fault = Fault::new(incident.kind, incident.severity);
            let all = SilencedPart {
                hidden,
                was_planned,
                ..SilencedPart::new(&silences, fault, snapshot)
            };
            if let Some(silence) = all.silence_of(incident) {
                self.marks.insert(opening, describe(silence, now));
            }
        }
        for incident in &assessment.closed {
            self.marks.extend(before.remove_entry(&Opening::new(incident)));
        }
    }

    fn remember(&mut self, silences: &[Silence], now: Now) {
        let active = silences.iter().filter(|one| one.is_active(now.time)).cloned().collect();
        for mut former in std::mem::replace(&mut self.recent, active) {
            former.until = former.until.min(now.time);
            let is_listed = self.recent.iter().any(|one| one.id == former.id);
            if !is_listed && now.time.since(former.until) < LINGERS_MAX {
                self.recent.push(former);
            }
        }
        self.recent.truncate(KEPT_MAX);
    }
}

/// Whether all signs of a fault are from before the end of a silence. An attempt that began before
/// the end may fail after it.
fn has_no_later_sign(incident: &IncidentState, silence: &Silence, now: Now) -> bool {
    now.time < silence.until || incident.last_sign.since(wall(silence.until, now)) <= CHECK_ATTEMPT
}

fn describe(silence: &Silence, now: Now) -> String {
    if silence.lasts_until_recovery() {
        return wording::acknowledgement(&silence.reason, &silence.by);
    }
    let left_millis = silence.until.since(now.time).as_millis() as u64;
    let until = Wall::from_unix_millis(wall(silence.until, now).unix_millis() + left_millis);
    wording::silence(&silence.reason, &silence.by, until, now.wall)
}

/// The active silences, as they apply to one fault. Each method returns the description
/// of the one that applies.
pub struct ActiveSilences<'a> {
    silences: Vec<&'a Silence>,
    fault: Fault,
    snapshot: &'a Snapshot,
    /// With the clock of the mesh.
    now: Now,
}

impl<'a> ActiveSilences<'a> {
    /// Selects those that are active now.
    pub fn new(all: &'a [Silence], fault: Fault, snapshot: &'a Snapshot, now: Now) -> Self {
        let silences = all.iter().filter(|one| one.is_active(snapshot.now.time)).collect();
        Self { silences, fault, snapshot, now }
    }

    /// The silence that covers a node.
    pub fn of_node(&self, node: &Record) -> Option<String> {
        let found = self.silences.chunks(1).find(|one| self.part(one).has_node(node))?;
        Some(describe(found[0], self.now))
    }

    /// That of the check itself, or of the nodes on which its service runs.
    pub fn of_check(&self, check: &ServiceCheck, by: &CheckedBy) -> Option<String> {
        let last = self.silences.last()?;
        let own = self.silences.chunks(1).find(|one| self.part(one).has_service(check, by));
        let is_covered = self.part(&self.silences).has_service(check, by);
        is_covered.then(|| describe(own.map_or(last, |one| one[0]), self.now))
    }

    /// The silence that covers a check's failure on one node.
    pub fn of_result(&self, check: &ServiceCheck, node: &Record) -> Option<String> {
        let found = self.silences.chunks(1).find(|one| self.part(one).has_result(check, node))?;
        Some(describe(found[0], self.now))
    }

    /// Whether this bot hears only nodes that are covered. It does not hear the `hidden` ones.
    pub fn cover_side(&self, hidden: &[NodeName]) -> bool {
        SilencedPart { hidden, ..self.part(&self.silences) }.has_side()
    }

    fn part<'b>(&'b self, silences: &'b [&'b Silence]) -> SilencedPart<'b> {
        SilencedPart::new(silences, self.fault, self.snapshot)
    }
}

/// The part of the mesh that some silences cover together.
#[derive(Clone, Copy)]
struct SilencedPart<'a> {
    silences: &'a [&'a Silence],
    fault: Fault,
    /// The only nodes that see the fault. Empty if any node may.
    seen_from: &'a [&'a Record],
    snapshot: &'a Snapshot,
    /// The nodes that only dead ones connect with this bot, sorted.
    hidden: &'a [NodeName],
    /// Whether the incident was planned in the observation before.
    was_planned: bool,
}

impl<'a> SilencedPart<'a> {
    fn new(silences: &'a [&'a Silence], fault: Fault, snapshot: &'a Snapshot) -> Self {
        Self { silences, fault, seen_from: &[], snapshot, hidden: &[], was_planned: false }
    }

    /// The first silence that covers an incident alone. If only all together do, it is the last.
    fn silence_of(self, incident: &IncidentState) -> Option<&'a Silence> {
        for one in self.silences.chunks(1) {
            if (Self { silences: one, ..self }).includes(incident) {
                return Some(one[0]);
            }
        }
        let last = self.silences.last()?;
        self.includes(incident).then_some(last)
    }

    fn includes(&self, incident: &IncidentState) -> bool {
        self.has_culprit(&incident.culprit)
            || self.has_entry(EVERYTHING)
            || self.has_side()
            || incident.kind == Kind::CheckFailed && self.has_checks(incident)
    }

    /// A bot that hears only covered nodes cannot tell their outage from that of all others.
    fn has_side(&self) -> bool {
        let present = self.snapshot.present().map(|member| &member.record);
        let mut heard = present.filter(|node| self.hidden.binary_search(&node.name).is_err());
        self.has_node(&self.snapshot.me) && heard.all(|node| self.has_node(node))
    }

    fn has_culprit(&self, culprit: &Culprit) -> bool {
        match culprit {
            Culprit::Node(node) => self.has_name(node),
            Culprit::Nodes(group) => self.has_group(group),
            Culprit::Path { source, target, .. } => self
                .has_either_end(&Group::of(vec![source.clone()]), &Group::of(vec![target.clone()])),
            Culprit::Groups { from, to, .. } => self.has_either_end(from, to),
            Culprit::Target(target) => {
                self.has_entry(target)
                    || target.parse::<Target>().is_ok_and(|target| self.has_host(target.host()))
            }
        }
    }

    /// Whether one end of some paths is covered, as the other end sees it.
    fn has_either_end(&self, one: &Group, other: &Group) -> bool {
        [(one, other), (other, one)].into_iter().any(|(end, far)| {
            let far = far.nodes.iter().filter_map(|name| record_of(name, self.snapshot));
            SilencedPart { seen_from: &Vec::from_iter(far), ..*self }.has_group(end)
        })
    }

    /// Whether all of an incident's checks that still exist are covered.
    fn has_checks(&self, incident: &IncidentState) -> bool {
        let mut all = self.snapshot.checks();
        if incident.course == Course::Setup {
            // No row lists a check that has no node to run it.
            for check in &incident.checks {
                all.entry(check.clone()).or_default();
            }
        }
        let existing = Vec::from_iter(incident.checks.iter().filter(|of| all.contains_key(of)));
        if existing.is_empty() {
            return self.was_planned;
        }
        existing.into_iter().all(|check| self.has_check(check, &all[check], incident))
    }

    /// Whether a check is covered, or runs on a covered node.
    fn has_service(&self, check: &ServiceCheck, by: &CheckedBy) -> bool {
        let hosts = by.results.iter().map(|(host, _)| host).chain(&by.others);
        self.entries().any(|entry| self.snapshot.check_labels.matches(entry, check))
            || self.has_host(check.host())
            || hosts.take(RESOLVING_HOSTS_MAX).any(|host| self.resolves_to_covered(host, check))
    }

    /// The same, or whether it's covered on every node where it fails.
    fn has_check(&self, check: &ServiceCheck, by: &CheckedBy, incident: &IncidentState) -> bool {
        if self.has_service(check, by) {
            return true;
        }
        let hosts = affected_hosts(incident, by);
        if hosts.is_empty() {
            // An incident stays open for some time after the repair.
            return self.was_planned && incident.course != Course::Setup;
        }
        let mut records = hosts.iter().map(|host| record_of(host, self.snapshot));
        records.all(|host| host.is_some_and(|host| self.has_result(check, host)))
    }

    fn has_result(&self, check: &ServiceCheck, node: &Record) -> bool {
        let part = SilencedPart { seen_from: &[node], ..*self };
        let labels = &self.snapshot.check_labels;
        part.entries().any(|entry| covers_node(entry, node) || labels.matches(entry, check))
    }

    fn entries(&self) -> impl Iterator<Item = &str> {
        let all = self.silences.iter().flat_map(|silence| silence.entries());
        all.filter(|entry| entry.covers(self.fault, self.seen_from)).map(|entry| entry.name)
    }

    fn has_entry(&self, text: &str) -> bool {
        self.entries().any(|entry| entry == text)
    }

    fn has_node(&self, node: &Record) -> bool {
        self.entries().any(|entry| covers_node(entry, node))
    }

    /// The nodes that are hidden behind covered ones may be healthy. After the repair they are heard
    /// again, a moment before the incident ends.
    fn has_group(&self, group: &Group) -> bool {
        let mut seen = group.nodes.iter().filter(|node| self.hidden.binary_search(node).is_err());
        group.nodes.iter().any(|node| self.has_name(node))
            && (self.was_planned || seen.all(|node| self.has_name(node)))
    }

    fn has_name(&self, name: &NodeName) -> bool {
        match record_of(name, self.snapshot) {
            Some(node) => self.has_node(node),
            None => self.has_entry(name.as_str()),
        }
    }

    /// Whether a host has found only addresses of covered nodes for a check.
    fn resolves_to_covered(&self, host: &Record, check: &ServiceCheck) -> bool {
        let found = self.row(host).map(|row| addresses::of_check(row, check)).unwrap_or_default();
        !found.is_empty() && found.iter().all(|address| self.has_host(&address.to_string()))
    }

    /// Whether this name or address is that of a covered node.
    fn has_host(&self, host: &str) -> bool {
        let mut owners: Vec<_> = self.nodes().filter(|node| is_called(node, host)).collect();
        if !owners.is_empty() {
            return owners.iter().any(|node| self.has_node(node));
        }
        let Ok(address) = host.parse::<IpAddr>() else { return false };
        owners.extend(self.nodes().filter(|node| self.has_address(node, address)));
        // Many hosts may have the same address, such as that of a bridge for containers.
        !owners.is_empty() && owners.iter().all(|node| self.has_node(node))
    }

    fn has_address(&self, node: &Record, address: IpAddr) -> bool {
        self.row(node).is_some_and(|row| addresses::of_host(row).contains(&address))
    }

    fn nodes(&self) -> impl Iterator<Item = &Record> {
        self.snapshot.nodes().map(|node| &*node.record).chain([&*self.snapshot.me])
    }

    fn row(&self, node: &Record) -> Option<&Row> {
        if node.name == self.snapshot.me.name {
            return self.snapshot.own_row.as_deref();
        }
        self.snapshot.member(&node.name)?.row.as_deref()
    }
}
