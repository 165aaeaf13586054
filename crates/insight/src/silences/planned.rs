//! Marks the incidents that silences cover.

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::{NodeName, Record, Snapshot, Target, Wall};

use super::Silence;
use crate::Report;
use crate::incident::{Culprit, Group, Id, Incident, Subkind};
use crate::text::clock;

/// Covers the whole mesh.
pub const EVERYTHING: &str = "*";
/// Begins the evidence that marks an incident. [`Incident`] cannot get another field.
const MARK: &str = "planned maintenance: ";

impl Incident {
    /// The reason, the author and the end of the silence that covers it, if there is one.
    pub fn planned(&self) -> Option<&str> {
        self.evidence.last()?.strip_prefix(MARK)
    }
}

/// Whether one entry of a silence covers a node.
pub fn covers_node(entry: &str, node: &Record) -> bool {
    let has = |(key, value)| node.labels.value(key) == Some(value);
    entry == EVERYTHING || entry == node.name.as_str() || entry.split_once('=').is_some_and(has)
}

/// The marks of the incidents of one bot.
#[derive(Debug, Default)]
pub struct Planned(BTreeMap<(Id, Wall), String>);

impl Planned {
    /// Marks the open incidents that active silences cover, and those that ended as planned ones.
    pub fn mark(&mut self, report: &mut Report, silences: &[Silence], snapshot: &Snapshot) {
        let now = report.now;
        let key = |incident: &Incident| (incident.id, incident.opened);
        let active: Vec<_> = silences.iter().filter(|one| one.is_active(now.time)).collect();
        let mut before = std::mem::take(&mut self.0);
        for incident in &report.open {
            let was_planned = before.contains_key(&key(incident));
            let cover = |silences: &[&Silence]| {
                Cover { silences, snapshot, was_planned }.includes(incident)
            };
            let alone = active.iter().find(|one| cover(&[one]));
            if let Some(silence) = alone.or_else(|| active.last().filter(|_| cover(&active))) {
                let left = silence.until.since(now.time).as_millis() as u64;
                let until = clock(Wall::from_unix_millis(now.wall.unix_millis() + left), now.wall);
                // The end is left without seconds, so that the text does not change.
                let until = until.rsplit_once(':').map_or("", |(minute, _)| minute);
                let mark = format!("{} ({}, until {until} UTC)", silence.reason, silence.by);
                self.0.insert(key(incident), mark);
            }
        }
        self.0.extend(report.closed.iter().filter_map(|one| before.remove_entry(&key(one))));
        let events = report.events.iter_mut().map(|event| &mut event.incident);
        for incident in report.open.iter_mut().chain(&mut report.closed).chain(events) {
            if let Some(mark) = self.0.get(&key(incident)) {
                let incident = Arc::make_mut(incident);
                incident.summary.push_str(&format!(" Planned: {mark}."));
                incident.evidence.push(format!("{MARK}{mark}"));
            }
        }
        if let Some(mark) = report.open.first().and_then(|first| first.planned())
            && report.open.iter().all(|incident| incident.planned().is_some())
        {
            report.verdict.push_str(&format!(" Planned: {mark}."));
        }
    }
}

/// The part of the mesh that some silences cover together.
struct Cover<'a> {
    silences: &'a [&'a Silence],
    snapshot: &'a Snapshot,
    was_planned: bool,
}

impl Cover<'_> {
    fn entries(&self) -> impl Iterator<Item = &str> {
        self.silences.iter().flat_map(|silence| &silence.covers).map(String::as_str)
    }

    fn has(&self, node: &Record) -> bool {
        self.entries().any(|entry| covers_node(entry, node))
    }

    fn has_name(&self, name: &NodeName) -> bool {
        match self.snapshot.member(name) {
            _ if *name == self.snapshot.me.name => self.has(&self.snapshot.me),
            Some(member) => self.has(&member.record),
            None => self.entries().any(|entry| entry == name.as_str()),
        }
    }

    /// Whether this name or address is that of a covered node.
    fn has_host(&self, host: &str) -> bool {
        let mut nodes = self.snapshot.nodes().map(|node| &node.record).chain([&self.snapshot.me]);
        nodes.any(|node| node.target.host() == host && self.has(node))
    }

    fn includes(&self, incident: &Incident) -> bool {
        let has_all = |group: &Group| group.nodes.iter().all(|node| self.has_name(node));
        let has_culprit = match &incident.culprit {
            Culprit::Node(node) => self.has_name(node),
            Culprit::Nodes(group) => has_all(group),
            Culprit::Path { source, target, .. } => self.has_name(source) || self.has_name(target),
            Culprit::Groups { from, to, .. } => has_all(from) || has_all(to),
            Culprit::Target(target) => {
                self.entries().any(|entry| entry == target)
                    || target.parse::<Target>().is_ok_and(|target| self.has_host(target.host()))
            }
        };
        // A bot that hears only covered nodes cannot tell their outage from that of all others.
        let mut heard = self.snapshot.present().map(|member| &member.record);
        has_culprit
            || self.entries().any(|entry| entry == EVERYTHING)
            || self.has(&self.snapshot.me) && heard.all(|node| self.has(node))
            || incident.subkind == Some(Subkind::CheckFailed) && self.has_checks(incident)
    }

    /// Whether each check of an incident is covered, runs on a covered node, or fails only for such.
    fn has_checks(&self, incident: &Incident) -> bool {
        let checks = self.snapshot.checks();
        let named = incident.checks().filter_map(|check| checks.get_key_value(&check));
        let mut covered = named.map(|(check, by)| {
            let failed = by.results.iter().filter(|(_, result)| result.state.is_failed());
            let hosts = failed.map(|(host, _)| self.has(host)).reduce(|all, one| all && one);
            self.entries().any(|entry| entry == check.as_str())
                || self.has_host(check.host())
                // An incident stays open for some time after the repair.
                || hosts.unwrap_or(self.was_planned)
        });
        covered.next().unwrap_or(self.was_planned) && covered.all(|is_covered| is_covered)
    }
}
