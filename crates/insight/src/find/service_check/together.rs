//! Devices that fall silent together, or begin to lose packets together. They share a gateway or a
//! switch, so they are one finding.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::limits::CHECK_INTERVAL;
use canary_core::{CheckKind, ServiceCheck, Time};

use super::CheckResults;
use super::failing::FailingCheck;
use crate::model::limits::{CHECK_ATTEMPT, TIME_ERROR};
use crate::types::facts::service_check::CheckLocation;
use crate::types::finding::Key;

/// Devices behind one lossy link pass the limit of their loss within this time of each other.
const LOSS_SHOWN_WITHIN: Duration = Duration::from_secs(60);
/// After a restart, a bot knows only the ids of its incidents, so it tries the keys up to this one.
const OUTAGE_RESUMED_MAX: usize = 3;

/// The checks that began to fail together with a device.
#[derive(Debug, Default)]
pub(super) struct Groups {
    /// For each, the check whose key its finding has.
    leaders: BTreeMap<ServiceCheck, Leader>,
    /// Those whose device was impaired at its latest failure.
    impaired: BTreeSet<ServiceCheck>,
}

/// The check that gives a finding its key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Leader {
    pub(super) check: ServiceCheck,
    /// Above 0 if it fails again while other checks still have its earlier key.
    pub(super) outage: usize,
}

impl Leader {
    /// This check as a leader, if it had an incident before a restart.
    fn resumed(check: &ServiceCheck, is_resumed: impl Fn(&Key) -> bool) -> Option<Self> {
        let outage = (0..=OUTAGE_RESUMED_MAX).rfind(|outage| is_resumed(&key(check, *outage)))?;
        Some(Self { check: check.clone(), outage })
    }
}

/// The key of the checks whose leader has this check and this [`Leader::outage`].
pub(super) fn key(check: &ServiceCheck, outage: usize) -> Key {
    match outage {
        0 => Key::checks(check),
        _ => Key::checks(format_args!("{check} {outage}")),
    }
}

impl Groups {
    pub(super) fn leader(&self, check: &ServiceCheck) -> Option<&Leader> {
        self.leaders.get(check)
    }

    /// A check that `was_due` keeps its leader, even if that one works again. One that had an
    /// incident of its own before a restart stays a leader.
    pub(super) fn update(
        &mut self,
        failing: &[FailingCheck<'_>],
        was_due: impl Fn(&ServiceCheck) -> bool,
        is_resumed: impl Fn(&Key) -> bool,
    ) {
        self.forget(failing, &was_due);
        let silent = failing.iter().filter(|one| {
            one.may_be_behind_switch()
                && matches!(one.scope, CheckLocation::Service | CheckLocation::Way)
        });
        let impaired = failing.iter().filter(|one| one.is_impaired());
        self.impaired.extend(impaired.clone().map(|one| one.check.clone()));
        // Each check is measured at its own moment.
        let mut groups = near(silent, CHECK_INTERVAL + CHECK_ATTEMPT);
        groups.extend(near(impaired, LOSS_SHOWN_WITHIN));
        for group in groups {
            if group.iter().all(|check| check.kind() != CheckKind::Ping) {
                continue;
            }
            let known = group.iter().filter_map(|check| self.leader(check)).min().cloned();
            let resumed = group.iter().filter_map(|check| Leader::resumed(check, &is_resumed));
            let earlier = known.or_else(|| resumed.min());
            let first = earlier.or_else(|| group.iter().min().map(|check| self.new_leader(check)));
            let Some(first) = first else { continue };
            for check in group {
                let leader = Leader::resumed(check, &is_resumed).unwrap_or_else(|| first.clone());
                self.leaders.entry(check.clone()).or_insert(leader);
            }
        }
        for one in failing.iter().filter(|one| !was_due(one.check)) {
            let resumed = Leader::resumed(one.check, &is_resumed);
            let leader = resumed.unwrap_or_else(|| self.new_leader(one.check));
            if leader.outage > 0 {
                self.leaders.entry(one.check.clone()).or_insert(leader);
            }
        }
    }

    /// An impaired device fails and works in turn, so it keeps its leader while others have it.
    fn forget(&mut self, failing: &[FailingCheck<'_>], was_due: impl Fn(&ServiceCheck) -> bool) {
        for one in failing.iter().filter(|one| !one.is_impaired()) {
            self.impaired.remove(one.check);
        }
        let due = self.leaders.iter().filter(|(check, _)| was_due(check));
        let in_use: BTreeSet<_> = due.map(|(_, leader)| leader.clone()).collect();
        self.leaders.retain(|check, leader| {
            was_due(check) || self.impaired.contains(check) && in_use.contains(leader)
        });
        self.impaired.retain(|check| self.leaders.contains_key(check));
    }

    /// Makes a leader of a check. All checks of a host have one key, so its key must not be one that
    /// only other hosts still have.
    fn new_leader(&self, check: &ServiceCheck) -> Leader {
        let outage = (0..).take_while(|outage| self.is_taken(check.host(), *outage)).count();
        Leader { check: check.clone(), outage }
    }

    fn is_taken(&self, host: &str, outage: usize) -> bool {
        let leaders = self.leaders.iter();
        let holders =
            leaders.filter(|(_, held)| held.outage == outage && held.check.host() == host);
        let mut holders = holders.peekable();
        holders.peek().is_some() && holders.all(|(holder, _)| holder.host() != host)
    }
}

/// Splits checks into groups in which each began to fail at most `gap` after another.
fn near<'a>(
    failing: impl Iterator<Item = &'a FailingCheck<'a>>,
    gap: Duration,
) -> Vec<Vec<&'a ServiceCheck>> {
    let mut failing: Vec<_> = failing.collect();
    failing.sort_by_key(|one| one.since);
    let groups = failing.chunk_by(|one, next| next.since.since(one.since) <= gap);
    groups.map(|group| group.iter().map(|one| one.check).collect()).collect()
}

impl FailingCheck<'_> {
    /// Whether other devices may yet show the same loss.
    pub(super) fn awaits_loss(&self, checks: &CheckResults, now: Time) -> bool {
        let mut others = checks.keys().filter(|other| other.host() != self.check.host());
        self.is_impaired()
            && now.since(self.since) < LOSS_SHOWN_WITHIN / 2
            && others.any(|other| other.kind() == CheckKind::Ping)
    }

    fn may_be_behind_switch(&self) -> bool {
        self.kind().reaches_host() && self.is_silent() && !self.lacks_name()
    }

    /// Whether a device has not been measured since this check began to fail. It may follow.
    pub(super) fn awaits_devices(&self, checks: &CheckResults) -> bool {
        let mut devices = checks.iter().filter(|(check, _)| check.kind() == CheckKind::Ping);
        self.may_be_behind_switch()
            && devices.any(|(_, by)| {
                let mut results = by.results.iter().map(|(_, result)| result);
                !by.results.is_empty()
                    && results.all(|of| !of.state.is_failed() && of.at <= self.since + TIME_ERROR)
            })
    }
}
