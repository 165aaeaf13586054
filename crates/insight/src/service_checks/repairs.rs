//! Remembers recent faults of the network, which explain checks that still fail.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{CheckResult, CheckedBy, NodeName, Record, Snapshot, Time, Wall};

use super::failing::{Failing, is_about};
use super::{Checks, cut_off};
use crate::incident::finding::Finding;
use crate::incident::{Kind, Subkind};
use crate::limits::{CHECK_ATTEMPT, CHECKS_MISSING_MAX, ENDED_KEPT};
use crate::model::{Layer, MODEL};

/// When the network of each host was broken last.
///
/// After a repair, the services of a host still seem to fail until it measures them again.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    pub(super) hosts: BTreeMap<NodeName, Time>,
    /// For each fault in which connections between bots fail: when it began, and was found last.
    faults: BTreeMap<String, (Wall, Time)>,
    /// When connections failed last on something that all paths share.
    shared: Option<Time>,
    /// The latest cut that may separate living hosts from their name server: its key, when it
    /// began, and when it was found last.
    cut: Option<(String, Wall, Time)>,
}

impl Repairs {
    pub(super) fn read(&mut self, findings: &[Finding], now: Time) {
        self.faults.retain(|_, (_, at)| now.since(*at) < ENDED_KEPT);
        for fault in findings {
            let fails = matches!(fault.cause, Some((Layer::Failing, _)))
                || fault.subkind == Some(Subkind::SomeConnectionsFail);
            if fails && fault.culprit.is_shared() {
                self.shared = Some(now);
            }
            if fault.kind != Kind::NodeUnreachable && cut_off(fault).is_some() {
                self.cut = fault.since.map(|since| (fault.key.clone(), since, now));
            }
            if let Some(since) = fault.since.filter(|_| fails && fault.is_due) {
                self.faults.insert(fault.key.clone(), (since, now));
            }
        }
    }

    /// Whether such a fault began at about this time, or shortly before. A service may be behind it.
    pub(super) fn began_about(&self, at: Wall) -> bool {
        self.faults
            .values()
            .any(|(began, _)| is_about(*began, at) || (at.back(MODEL.window)..at).contains(began))
    }

    /// Makes failing look-ups the evidence of a fault that they cross. A bot repeats them some time
    /// after its repair.
    pub(super) fn claim_look_ups(&self, findings: &mut Vec<Finding>, now: Time) {
        let is_of_names = |finding: &Finding| finding.is_of_look_ups();
        let Some(index) = findings.iter().position(is_of_names) else { return };
        let is_recent = |at: Time| now.since(at) < CHECKS_MISSING_MAX;
        let cut = self.cut.as_ref().filter(|(_, began, at)| {
            is_recent(*at) && findings[index].since.is_some_and(|since| is_about(*began, since))
        });
        if cut.is_some() || self.shared.is_some_and(is_recent) {
            findings.remove(index);
            for fault in findings {
                if fault.culprit.is_shared() || cut.is_some_and(|(key, ..)| *key == fault.key) {
                    fault.evidence.push("look-ups of host names fail, too".to_owned());
                }
            }
        }
    }

    pub(super) fn update(&mut self, cut_off: &[BTreeSet<NodeName>], now: Time) {
        self.hosts.retain(|_, at| now.since(*at) < ENDED_KEPT);
        self.hosts.extend(cut_off.iter().flatten().map(|host| (host.clone(), now)));
    }

    /// Whether a service failed for a host in an attempt that began after the latest repair of that
    /// host, or of a service that it needs.
    pub(super) fn fails_after_repair(
        &self,
        failing: &Failing<'_>,
        checks: &Checks,
        snapshot: &Snapshot,
    ) -> bool {
        let needed: Vec<_> = checks.iter().filter(|(check, _)| failing.needs(check)).collect();
        let is_later = |(Record { name: host, .. }, failure): &(&Record, &CheckResult)| {
            // Until this host has measured a needed service again, others show when it came back.
            let recovered = needed.iter().flat_map(|(_, by)| {
                let is_failed = result_of(host, by).is_some_and(|own| own.state.is_failed());
                let results =
                    by.results.iter().filter(move |(of, _)| is_failed || of.name == *host);
                results.map(|(_, result)| result)
            });
            let recovered = recovered.filter(|result| result.has_recovered);
            // This bot may have started after the fault, or have been on the other side of it.
            let returned = snapshot.member(host).map(|member| member.since);
            let repairs = recovered.map(|result| result.since).chain(returned);
            let repaired = repairs.chain(self.hosts.get(host).copied()).max();
            repaired.is_none_or(|at| failure.at > at + CHECK_ATTEMPT)
        };
        failing.failed.iter().any(is_later)
    }
}

fn result_of<'a>(host: &NodeName, by: &'a CheckedBy) -> Option<&'a CheckResult> {
    let index = by.results.binary_search_by(|(record, _)| record.name.cmp(host)).ok()?;
    by.results.get(index).map(|(_, result)| result)
}
