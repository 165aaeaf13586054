//! Marks the incidents that silences cover.

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::{CheckedBy, NodeName, Now, Record, ServiceCheck, Snapshot, Target, Wall};

use super::Silence;
use crate::assessment::Assessment;
use crate::incident::{Culprit, Group, Id, IncidentState, Subkind};
use crate::wording::silences as wording;

/// Covers the whole mesh.
pub const EVERYTHING: &str = "*";

/// Whether one entry of a silence covers a node.
pub fn covers_node(entry: &str, node: &Record) -> bool {
    let label = entry.split_once('=');
    let has_label = label.is_some_and(|(key, value)| node.labels.value(key) == Some(value));
    entry == EVERYTHING || entry == node.name.as_str() || has_label
}

/// Remembers which incidents of one bot were planned.
#[derive(Debug, Default)]
pub struct SilenceMarker {
    /// The description of the silence of each such incident.
    marks: BTreeMap<Opening, String>,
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
    /// Marks the open incidents that active silences cover, and those that ended as planned ones.
    pub fn mark(&mut self, assessment: &mut Assessment, silences: &[Silence], snapshot: &Snapshot) {
        self.update(assessment, silences, snapshot);
        let Assessment { open, closed, events, verdict, .. } = assessment;
        let of_events = events.iter_mut().map(|event| &mut event.incident);
        for incident in open.iter_mut().chain(closed).chain(of_events) {
            if let Some(silence) = self.marks.get(&Opening::new(incident)) {
                let incident = Arc::make_mut(incident);
                incident.silence = Some(silence.clone());
                wording::add_to_incident(silence, &mut incident.text);
            }
        }
        if let Some(silence) = open.first().and_then(|first| first.silence.as_ref())
            && open.iter().all(|incident| incident.silence.is_some())
        {
            wording::add_to_sentence(silence, verdict);
            assessment.silence = Some(silence.clone());
        }
    }

    fn update(&mut self, assessment: &Assessment, silences: &[Silence], snapshot: &Snapshot) {
        let now = assessment.now;
        let active: Vec<_> = silences.iter().filter(|one| one.is_active(now.time)).collect();
        let mut before = std::mem::take(&mut self.marks);
        for incident in &assessment.open {
            let opening = Opening::new(incident);
            let was_planned = before.contains_key(&opening);
            let all = SilencedPart { silences: &active, snapshot, was_planned };
            if let Some(silence) = all.silence_of(incident) {
                self.marks.insert(opening, describe(silence, now));
            }
        }
        for incident in &assessment.closed {
            self.marks.extend(before.remove_entry(&Opening::new(incident)));
        }
    }
}

fn describe(silence: &Silence, now: Now) -> String {
    let left_millis = silence.until.since(now.time).as_millis() as u64;
    let until = Wall::from_unix_millis(now.wall.unix_millis() + left_millis);
    wording::silence(&silence.reason, &silence.by, until, now.wall)
}

/// The part of the mesh that some silences cover together.
#[derive(Clone, Copy)]
struct SilencedPart<'a> {
    silences: &'a [&'a Silence],
    snapshot: &'a Snapshot,
    /// Whether the incident was planned in the observation before.
    was_planned: bool,
}

impl<'a> SilencedPart<'a> {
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
        // A bot that hears only covered nodes cannot tell their outage from that of all others.
        let mut heard = self.snapshot.present().map(|member| &member.record);
        self.has_culprit(&incident.culprit)
            || self.has_entry(EVERYTHING)
            || self.has_node(&self.snapshot.me) && heard.all(|node| self.has_node(node))
            || incident.subkind == Some(Subkind::CheckFailed) && self.has_checks(&incident.checks)
    }

    fn has_culprit(&self, culprit: &Culprit) -> bool {
        match culprit {
            Culprit::Node(node) => self.has_name(node),
            Culprit::Nodes(group) => self.has_group(group),
            Culprit::Path { source, target, .. } => self.has_name(source) || self.has_name(target),
            Culprit::Groups { from, to, .. } => self.has_group(from) || self.has_group(to),
            Culprit::Target(target) => {
                self.has_entry(target)
                    || target.parse::<Target>().is_ok_and(|target| self.has_host(target.host()))
            }
        }
    }

    /// Whether all of these checks that still exist are covered.
    fn has_checks(&self, checks: &[ServiceCheck]) -> bool {
        let all = self.snapshot.checks();
        let existing: Vec<_> = checks.iter().filter(|check| all.contains_key(check)).collect();
        if existing.is_empty() {
            return self.was_planned;
        }
        existing.into_iter().all(|check| self.has_check(check, &all[check]))
    }

    /// Whether a check is covered, runs on a covered node, or fails only for such nodes.
    fn has_check(&self, check: &ServiceCheck, by: &CheckedBy) -> bool {
        if self.has_entry(check.as_str()) || self.has_host(check.host()) {
            return true;
        }
        let failed: Vec<_> = by.results.iter().filter(|(_, one)| one.state.is_failed()).collect();
        if failed.is_empty() {
            // An incident stays open for some time after the repair.
            return self.was_planned;
        }
        failed.iter().all(|(host, _)| self.has_node(host))
    }

    fn entries(&self) -> impl Iterator<Item = &str> {
        self.silences.iter().flat_map(|silence| &silence.covers).map(String::as_str)
    }

    fn has_entry(&self, text: &str) -> bool {
        self.entries().any(|entry| entry == text)
    }

    fn has_node(&self, node: &Record) -> bool {
        self.entries().any(|entry| covers_node(entry, node))
    }

    fn has_group(&self, group: &Group) -> bool {
        group.nodes.iter().all(|node| self.has_name(node))
    }

    fn has_name(&self, name: &NodeName) -> bool {
        if *name == self.snapshot.me.name {
            return self.has_node(&self.snapshot.me);
        }
        match self.snapshot.member(name) {
            Some(member) => self.has_node(&member.record),
            None => self.has_entry(name.as_str()),
        }
    }

    /// Whether this name or address is that of a covered node.
    fn has_host(&self, host: &str) -> bool {
        let mut nodes = self.snapshot.nodes().map(|node| &node.record).chain([&self.snapshot.me]);
        nodes.any(|node| node.target.host() == host && self.has_node(node))
    }
}
