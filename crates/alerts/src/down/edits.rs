//! Notices when a check that's in trouble is edited or removed.
//!
//! Rows only list the checks that a bot has now. A check has changed if a live host that used to
//! list it no longer does. A host that has died shows nothing either way.
//!
//! Its successor is its later form. A bot of 0.6.0 publishes no edits, so failing that, it's a check
//! that has taken its place in the same row.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{CheckTarget, CheckedBy, Kept, NodeName, Record, ServiceCheck, Snapshot, Time};
use canary_insight::Severity;
use canary_insight::limits::{CHECKS_READ, REOPENED_WITHIN};
use canary_insight::rollout::awaiting_upgrade;

use super::checks::zone;
use crate::types::component::ComponentId;

/// A check that has been in trouble lately.
#[derive(Clone, Debug, Default)]
pub(crate) struct Followed {
    /// The zone of each host that has had it.
    hosts: BTreeMap<NodeName, String>,
    /// The similar checks that a host has had at the same time, which therefore aren't edits of it.
    siblings: BTreeSet<ServiceCheck>,
    troubled_at: Time,
    /// Whether any host still has it.
    pub(crate) is_listed: bool,
    /// What it has become, and since when.
    pub(crate) successor: Option<(ServiceCheck, Time)>,
    /// The zones whose hosts have all dropped it without a successor, and since when.
    pub(crate) removed: BTreeMap<String, Time>,
}

impl Followed {
    pub(crate) fn zones(&self) -> BTreeSet<&str> {
        self.hosts.values().map(String::as_str).collect()
    }

    /// Whether it was still in trouble at that time.
    pub(crate) fn was_troubled_at(&self, time: Time) -> bool {
        time <= self.troubled_at + CHECKS_READ * 2
    }

    fn read(
        &mut self,
        check: &ServiceCheck,
        all: &BTreeMap<ServiceCheck, CheckedBy>,
        main: &Snapshot,
    ) {
        let now = main.now.time;
        let current = Vec::from_iter(all.get(check).into_iter().flat_map(hosts));
        let names: BTreeSet<_> = current.iter().map(|host| &host.name).collect();
        let zones: BTreeSet<_> = current.iter().map(|host| zone(host)).collect();
        self.is_listed = !current.is_empty();
        let mut dropped = self.hosts.clone();
        dropped.retain(|name, _| !names.contains(name) && is_heard(name, main));
        for host in current {
            self.hosts.insert(host.name.clone(), zone(host).to_owned());
        }
        let similar = all.iter().filter(|(other, _)| Kept::between(check, other).is_some());
        let beside = similar.clone().filter(|(_, by)| hosts(by).any(|of| names.contains(&of.name)));
        self.siblings.extend(beside.map(|(other, _)| other.clone()));
        let in_its_place = similar.filter(|(other, by)| {
            !self.siblings.contains(other) && hosts(by).any(|host| dropped.contains_key(&host.name))
        });
        // A row doesn't show a check's query, so two targets may only look alike.
        let in_its_place = in_its_place.map(|(other, _)| other).filter(|other| {
            Kept::between(check, other) == Some(Kept::Name) || !awaiting_upgrade(main).is_empty()
        });
        let mut later = main.check_labels.later_forms(check).into_iter();
        let successor = later
            .find(|form| !dropped.is_empty() && all.contains_key(form))
            .or_else(|| in_its_place.min_by_key(|other| Kept::between(check, other)));
        let edited_at = self.successor.as_ref().map_or(now, |(_, at)| *at);
        self.successor = successor.map(|other| (other.clone(), edited_at));
        let before = std::mem::take(&mut self.removed);
        if self.successor.is_some() {
            return;
        }
        for zone in dropped.into_values().filter(|zone| !zones.contains(zone.as_str())) {
            let since = before.get(&zone).copied().unwrap_or(now);
            self.removed.insert(zone, since);
        }
    }
}

/// The checks that are in trouble, or were until recently.
#[derive(Clone, Debug, Default)]
pub(crate) struct Edits(BTreeMap<ServiceCheck, Followed>);

impl Edits {
    /// Starts to follow the `troubled` checks, and compares all followed ones with the rows.
    pub(super) fn read<'a>(
        &mut self,
        troubled: impl Iterator<Item = &'a ServiceCheck>,
        all: &BTreeMap<ServiceCheck, CheckedBy>,
        main: &Snapshot,
    ) {
        let now = main.now.time;
        // A host's gateways and DNS servers come and go without anybody editing a check.
        let configured = troubled.filter(|check| check.kind().target() != CheckTarget::Discovered);
        for check in configured.filter(|check| all.contains_key(check)) {
            self.0.entry(check.clone()).or_default().troubled_at = now;
        }
        self.0.retain(|_, followed| now.since(followed.troubled_at) < REOPENED_WITHIN);
        for (check, followed) in &mut self.0 {
            followed.read(check, all, main);
        }
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = (&ServiceCheck, &Followed)> {
        self.0.iter()
    }

    /// Each component of an edited check, with the one that takes its place.
    pub(crate) fn replacements(&self) -> Vec<Replacement<'_>> {
        let mut all = Vec::new();
        for (check, followed) in &self.0 {
            let Some((successor, _)) = &followed.successor else { continue };
            for zone in followed.zones() {
                all.extend(Severity::ALL.map(|severity| Replacement {
                    old: ComponentId::of_check(check, zone, severity),
                    new: ComponentId::of_check(successor, zone, severity),
                    successor,
                    is_complete: !followed.is_listed,
                }));
            }
        }
        all
    }
}

pub(crate) struct Replacement<'a> {
    pub(crate) old: ComponentId,
    pub(crate) new: ComponentId,
    pub(crate) successor: &'a ServiceCheck,
    /// Whether no host has the old check any more.
    pub(crate) is_complete: bool,
}

fn hosts(by: &CheckedBy) -> impl Iterator<Item = &Record> {
    by.results.iter().map(|(host, _)| host).chain(&by.others).map(|host| &**host)
}

/// Whether the host's current row arrives.
fn is_heard(name: &NodeName, main: &Snapshot) -> bool {
    let member = main.member(name).filter(|of| of.status.is_present() && of.row.is_some());
    *name == main.me.name || member.is_some_and(|member| main.row_state(member).is_heard())
}
