//! The recent results of services that fail: columns for the same test as the attempts of pairs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use canary_core::{CheckState, CheckedBy, NodeName, ServiceCheck, Time};

use crate::limits::{CHECK_RESULTS_MAX, CHECKS_EXACT, CHECKS_MISSING_MAX, CLOSE_AFTER_MAX};
use crate::model::MODEL;
use crate::search::fit::Fit;

/// The recent results of each service that has a failure among them.
#[derive(Debug, Default)]
pub(super) struct RecentResults {
    columns: BTreeMap<ServiceCheck, Column>,
    now: Time,
}

#[derive(Debug, Default)]
struct Column {
    /// The time of the latest result of each host.
    latest: BTreeMap<NodeName, Time>,
    /// Each result with its host, and whether it is a failure.
    results: VecDeque<(Time, NodeName, bool)>,
    /// The latest time at which the same hosts had kept failing, and all others had kept working.
    settled_at: Option<Time>,
    /// These hosts, while all of them still fail.
    settled_on: BTreeSet<NodeName>,
}

impl Column {
    /// The test of a fault for the hosts that it `is_of`.
    fn fit(&self, is_of: impl Fn(&NodeName) -> bool, chance: f64, now: Time) -> Fit {
        let results = self.results.iter().filter(|(_, host, _)| is_of(host));
        Fit::of(results.map(|(at, _, failed)| (*at, *failed)), chance, CHECKS_MISSING_MAX, now)
    }

    fn is_over(&self, is_of: impl Fn(&NodeName) -> bool, now: Time) -> bool {
        let fit = self.fit(is_of, MODEL.fails_by_chance.0, now);
        fit.nats <= 0.0 || fit.is_over()
    }

    /// Tests whether the fault has settled on the hosts that fail now. Then earlier failures of
    /// other hosts had another cause, and are forgotten.
    fn settle(&mut self, by: &CheckedBy, now: Time) {
        let failing = by.results.iter().filter(|(_, result)| result.state.is_failed());
        let failing: BTreeSet<_> = failing.map(|(host, _)| &host.name).collect();
        let latest = self.results.iter().rev();
        let alike = latest.take_while(|(_, host, failed)| *failed == failing.contains(host));
        let alike = alike.enumerate().filter(|(_, (.., failed))| *failed);
        // The hosts were chosen because they fail, so the first failure of each is no evidence.
        let failures: Vec<_> = alike.map(|(position, _)| position).collect();
        let bad = failures.len().saturating_sub(failing.len());
        let (bad, all) = (bad as f64, failures.get(bad).map_or(0.0, |position| *position as f64));
        // The evidence against failures that hit all hosts at random.
        let nats = |count: f64| count * (all.max(1.0) / count.max(1.0)).ln();
        if nats(bad) + nats(all - bad) >= MODEL.lead_sure
            && self.is_over(|host| !failing.contains(host), now)
        {
            self.settled_at = Some(now);
            self.settled_on = failing.iter().copied().cloned().collect();
            self.results.retain(|(_, host, failed)| !failed || failing.contains(host));
        } else if !self.settled_on.iter().all(|host| failing.contains(host)) {
            self.settled_on.clear();
        }
    }
}

impl RecentResults {
    pub(super) fn is_empty(&self) -> bool {
        self.columns.is_empty()
    }

    /// Adds the results that are new.
    pub(super) fn read(&mut self, checks: &BTreeMap<ServiceCheck, CheckedBy>, now: Time) {
        let mut before = std::mem::take(&mut self.columns);
        self.now = now;
        for (check, by) in checks {
            let fails = by.results.iter().any(|(_, result)| result.state.is_failed());
            let column = before.remove(check).or_else(|| fails.then(Column::default));
            let Some(Column { mut latest, mut results, settled_at, settled_on }) = column else {
                continue;
            };
            latest.retain(|_, at| now.since(*at) < MODEL.window);
            for (host, result) in &by.results {
                let is_new = |at: &Time| result.at > *at + CHECKS_EXACT / 2;
                if result.state != CheckState::Unmeasured
                    && latest.get(&host.name).is_none_or(is_new)
                {
                    latest.insert(host.name.clone(), result.at);
                    results.push_back((result.at, host.name.clone(), result.state.is_failed()));
                }
            }
            results.retain(|(at, ..)| now.since(*at) < CLOSE_AFTER_MAX);
            results.drain(..results.len().saturating_sub(CHECK_RESULTS_MAX));
            if fails || results.iter().any(|(.., failed)| *failed) {
                let mut column = Column { latest, results, settled_at, settled_on };
                column.settle(by, now);
                self.columns.insert(check.clone(), column);
            }
        }
    }

    /// The test of a fault of a service for the hosts that it `is_of`.
    fn fit(&self, check: &ServiceCheck, is_of: impl Fn(&NodeName) -> bool, chance: f64) -> Fit {
        self.columns
            .get(check)
            .map(|column| column.fit(is_of, chance, self.now))
            .unwrap_or_default()
    }

    fn of(&self, check: &ServiceCheck) -> impl Iterator<Item = &(Time, NodeName, bool)> {
        self.columns.get(check).into_iter().flat_map(|column| &column.results)
    }

    /// The evidence in nats that a service fails for these hosts more often than for the others.
    /// Without hosts, the evidence that it fails more often than a healthy one.
    pub(super) fn evidence(&self, check: &ServiceCheck, hosts: Option<&[&NodeName]>) -> f64 {
        let is_own = |host: &NodeName| hosts.is_none_or(|hosts| hosts.binary_search(&host).is_ok());
        let (bad, all) = self.count(check, |host| !is_own(host));
        let chance = f64::from(bad) / f64::from(all.max(1)) * MODEL.unevenness;
        self.fit(check, is_own, chance.clamp(MODEL.fails_by_chance.0, MODEL.fails_by_chance.1)).nats
    }

    /// The lead in nats of a fault of these hosts over one that hits all hosts alike.
    pub(super) fn lead(&self, check: &ServiceCheck, hosts: &[&NodeName]) -> f64 {
        let nats = |is_own: bool| {
            let is_of = |host: &NodeName| hosts.binary_search(&host).is_ok() == is_own;
            self.fit(check, is_of, MODEL.fails_by_chance.0).nats
        };
        // If the other hosts fail as well, that takes a second cause.
        nats(true) + (nats(false) - MODEL.opens).max(0.0) - self.evidence(check, None)
    }

    /// Whether a host is one of those on which the fault of a service has settled.
    pub(super) fn is_settled_on(&self, check: &ServiceCheck, host: &NodeName) -> bool {
        self.columns.get(check).is_some_and(|column| column.settled_on.contains(host))
    }

    /// Whether the fault of a service was on the same hosts at this time, or later.
    pub(super) fn has_settled(&self, check: &ServiceCheck, since: Time) -> bool {
        self.columns.get(check).is_some_and(|column| column.settled_at >= Some(since))
    }

    /// Whether a service that failed at times has shown some hosts that it is healthy.
    pub(super) fn is_over(&self, check: &ServiceCheck, is_of: impl Fn(&NodeName) -> bool) -> bool {
        self.columns.get(check).is_none_or(|column| column.is_over(is_of, self.now))
    }

    /// The evidence in nats that the fault of a service moves between hosts: one begins to fail
    /// after another has recovered. A single outage never looks like this, wherever it is.
    /// Only hosts that it `is_of` count.
    pub(super) fn moves(&self, check: &ServiceCheck, is_of: impl Fn(&NodeName) -> bool) -> f64 {
        let (mut failing, mut recovered, mut moves) = (BTreeSet::new(), None, 0);
        for (at, host, failed) in self.of(check) {
            if !failed && failing.remove(host) {
                recovered.get_or_insert((at, host));
            } else if *failed && is_of(host) && failing.insert(host) {
                let before = recovered.take_if(|(since, other)| *since < at && *other != host);
                moves += u32::from(before.is_some());
            }
        }
        f64::from(moves) * -MODEL.healthy.0.ln()
    }

    /// How many results of some hosts are failures, and how many they have.
    pub(super) fn count(
        &self,
        check: &ServiceCheck,
        is_of: impl Fn(&NodeName) -> bool,
    ) -> (u32, u32) {
        let results = self.of(check).filter(|(_, host, _)| is_of(host));
        results.fold((0, 0), |(bad, all), (.., failed)| (bad + u32::from(*failed), all + 1))
    }
}
