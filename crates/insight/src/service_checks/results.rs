//! Counts the recent results of services that fail, so that a pattern can be told from chance.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use canary_core::{CheckState, CheckedBy, NodeName, ServiceCheck, Time};

use crate::limits::{CHECK_RESULTS_MAX, CHECKS_EXACT, CLOSE_AFTER_MAX};
use crate::model::MODEL;

/// The recent results of each service that has a failure among them.
#[derive(Debug, Default)]
pub(super) struct RecentResults(BTreeMap<ServiceCheck, Column>);

#[derive(Debug, Default)]
struct Column {
    /// The time of the latest result of each host.
    latest: BTreeMap<NodeName, Time>,
    /// Each result with its host, and whether it is a failure.
    results: VecDeque<(Time, NodeName, bool)>,
}

impl RecentResults {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the results that are new.
    pub(super) fn read(&mut self, checks: &BTreeMap<ServiceCheck, CheckedBy>, now: Time) {
        let mut before = std::mem::take(&mut self.0);
        for (check, by) in checks {
            let fails = by.results.iter().any(|(_, result)| result.state.is_failed());
            let column = before.remove(check).or_else(|| fails.then(Column::default));
            let Some(Column { mut latest, mut results }) = column else { continue };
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
                self.0.insert(check.clone(), Column { latest, results });
            }
        }
    }

    /// The evidence in nats that a service fails for these hosts more often than for the others.
    /// Without hosts, the evidence that it fails more often than a healthy one.
    pub(super) fn evidence(&self, check: &ServiceCheck, hosts: Option<&[&NodeName]>) -> f64 {
        let (mut own, mut others) = (0_u32, (0_u32, 0_u32));
        for (_, host, failed) in self.0.get(check).iter().flat_map(|column| &column.results) {
            if hosts.is_none_or(|hosts| hosts.binary_search(&host).is_ok()) {
                own += u32::from(*failed);
            } else {
                others = (others.0 + u32::from(*failed), others.1 + 1);
            }
        }
        let chance = f64::from(others.0) / f64::from(others.1.max(1)) * MODEL.unevenness;
        f64::from(own) * -chance.clamp(MODEL.healthy.0, MODEL.fails_by_chance.1).ln()
    }

    /// The evidence in nats that the fault of a service moves between hosts: one begins to fail
    /// after another has recovered. A single outage never looks like this, wherever it is.
    /// Only hosts that it `is_of` count.
    pub(super) fn moves(&self, check: &ServiceCheck, is_of: impl Fn(&NodeName) -> bool) -> f64 {
        let (mut failing, mut recovered, mut moves) = (BTreeSet::new(), None, 0);
        for (at, host, failed) in self.0.get(check).iter().flat_map(|column| &column.results) {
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
        let results = self.0.get(check).into_iter().flat_map(|column| &column.results);
        let results = results.filter(|(_, host, _)| is_of(host));
        results.fold((0, 0), |(bad, all), (.., failed)| (bad + u32::from(*failed), all + 1))
    }

    /// The evidence in nats that the failures did not hit these hosts by chance, however often the
    /// service fails (Fisher's exact test).
    pub(super) fn contrast(&self, check: &ServiceCheck, hosts: &[&NodeName]) -> f64 {
        let ways = |(bad, all): (u32, u32)| -> f64 {
            (0..bad).map(|taken| (f64::from(all - taken) / f64::from(taken + 1)).ln()).sum()
        };
        let all = self.count(check, |_| true);
        let own = self.count(check, |host| hosts.binary_search(&host).is_ok());
        ways(all) - ways(own) - ways((all.0 - own.0, all.1 - own.1))
    }
}
