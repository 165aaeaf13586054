//! Decides whether a failing check is a fault of its service, or of some hosts that measure it.
//!
//! The recent results of all hosts for one check are a *column*. They get the same test as the
//! attempts of pairs. A cause is a set of hosts: all, those with a label, or any others. Its *value*
//! is its evidence in nats, minus its price. The cause with all hosts is the service itself. It is
//! blamed until a smaller set explains the results clearly better.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use canary_core::{CheckResult, CheckState, CheckedBy, Failure, NodeName, Record, Snapshot, Time};

use crate::find::search::fit::{Fit, TimedCount};
use crate::model::MODEL;
use crate::model::harm::Harm;
use crate::model::limits::{
    CHECK_ATTEMPT, CHECK_RESULTS_MAX, CHECKS_MISSING_MAX, CLOSE_AFTER_MAX, TIME_ERROR,
};

/// The price in nats of describing hosts by a label, before the choice of its value.
const LABEL_PRICE: f64 = 1.0;

/// The hosts that a cause affects.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum AffectedHosts {
    #[default]
    All,
    Only(BTreeSet<NodeName>),
}

impl AffectedHosts {
    fn contains(&self, host: &NodeName) -> bool {
        match self {
            Self::All => true,
            Self::Only(hosts) => hosts.contains(host),
        }
    }
}

/// A host that has measured the check recently.
#[derive(Debug)]
struct MeasuringHost {
    record: Arc<Record>,
    /// The time of its latest result.
    measured: Time,
    /// Its latest failure.
    failure: Option<CheckResult>,
}

#[derive(Debug)]
struct HostResult {
    at: Time,
    host: NodeName,
    is_failed: bool,
}

/// A cause that the search tests.
struct HostCause {
    hosts: AffectedHosts,
    price: f64,
    /// For each result, whether it is of one of these hosts.
    selected: Vec<bool>,
}

/// A result from which another cause may apply. The present cause then explains the earlier ones.
struct CauseStart {
    index: usize,
    /// The evidence of the earlier results, minus the price of a second cause.
    value_before: f64,
}

/// A cause with its best start.
struct RatedHosts {
    hosts: AffectedHosts,
    value: f64,
    /// The index of its first result.
    start: usize,
}

/// The results of a check that has failed lately, and their best cause.
#[derive(Debug, Default)]
pub(super) struct CheckColumn {
    hosts: BTreeMap<NodeName, MeasuringHost>,
    /// The oldest comes first.
    results: Vec<HostResult>,
    blamed: AffectedHosts,
    search_due: Time,
    /// The first failure that the test counts.
    began: Option<Time>,
    /// When the fault last spread to further hosts.
    spread_at: Time,
    pub(super) fit: Fit,
    /// By how many nats the cause is better than that of any other hosts.
    pub(super) lead: f64,
    /// Whether one of its hosts began to fail after one had recovered. No single outage does this.
    pub(super) comes_and_goes: bool,
}

impl CheckColumn {
    /// Adds the new results, and tests the causes again. `None` if no fault is left.
    /// `is_server_flaky` is whether any check of the same server fails at times.
    pub(super) fn read(
        mut self,
        by: &CheckedBy,
        is_server_flaky: bool,
        snapshot: &Snapshot,
    ) -> Option<Self> {
        let now = snapshot.now.time;
        let fails_now = by.results.iter().any(|(_, result)| result.state.is_failed());
        if !fails_now && !self.results.iter().any(|result| result.is_failed) {
            return None;
        }
        self.hosts.retain(|_, host| now.since(host.measured) < MODEL.window);
        for (record, result) in &by.results {
            self.add(record, result, snapshot);
        }
        self.results.sort_by_key(|result| result.at);
        let old = self.results.partition_point(|result| now.since(result.at) >= MODEL.window);
        let excess = self.results.len().saturating_sub(CHECK_RESULTS_MAX);
        self.results.drain(..old.max(excess));
        if now >= self.search_due {
            // The pause grows with the results, so that the cost does not.
            let pause = MODEL.step * self.results.len() as u32 / CHECK_RESULTS_MAX as u32;
            self.search_due = now + pause;
            self.search(self.prices(by, is_server_flaky), now);
        }
        self.fit = self.test(&self.select(&self.blamed), 0..self.results.len(), now);
        self.began = self.first_counted_failure(now);
        self.comes_and_goes = self.has_returned();
        // The evidence of an ended fault must not choose the culprit of the next one.
        let has_ended = self.fit.nats >= MODEL.opens
            && self.fit.is_over()
            && self.fit.quiet() >= MODEL.forgotten_after;
        (fails_now || !has_ended).then_some(self)
    }

    /// Forgets the results that it has read, because another fault explains them.
    pub(super) fn clear(&mut self) {
        *self = Self { hosts: std::mem::take(&mut self.hosts), ..Self::default() };
    }

    /// Whether the cause is the service itself, and not the network of some hosts.
    pub(super) fn blames_service(&self) -> bool {
        self.blamed == AffectedHosts::All
    }

    /// The effect of the cause on the requests of its hosts.
    pub(super) fn harm(&self) -> Harm {
        let Fit { all, bad, .. } = self.fit;
        Harm { attempts: all, failed: bad, activity: self.fit.activity(), ..Harm::default() }
    }

    /// Whether the service fails for one host after the other.
    pub(super) fn is_flaky(&self) -> bool {
        self.blames_service() && self.comes_and_goes
    }

    /// Whether the server itself has answered the latest failed attempt.
    pub(super) fn is_answered(&self) -> bool {
        let failures = self.hosts.values().filter_map(|host| host.failure.as_ref());
        let Some(latest) = failures.max_by_key(|failure| failure.at) else { return false };
        latest.status.is_some()
            || matches!(latest.state, CheckState::Failed(Failure::Tls | Failure::Protocol))
    }

    /// The hosts that have shown the cause, each with its latest failure. Empty if it is over.
    pub(super) fn failures(&self, by: &CheckedBy) -> Vec<(&Record, &CheckResult)> {
        let Some(since) = self.failures_count_since(by) else { return Vec::new() };
        let records = by.results.iter().map(|(record, _)| record).chain(&by.others);
        let names: BTreeSet<_> = records.map(|record| &record.name).collect();
        let mut failures = Vec::new();
        for name in names {
            if self.blamed.contains(name)
                && let Some(host) = self.hosts.get(name)
                && let Some(failure) = &host.failure
                && failure.at >= since
            {
                failures.push((&*host.record, failure));
            }
        }
        failures
    }

    /// When the cause began, if its hosts have failed in a row since this time.
    pub(super) fn since(&self, in_a_row: Time) -> Time {
        let began = match self.began {
            Some(began) if self.comes_and_goes => began.min(in_a_row),
            _ => in_a_row,
        };
        began.max(self.spread_at)
    }

    /// Adds the latest result of a host, unless it is already known.
    fn add(&mut self, record: &Arc<Record>, result: &CheckResult, snapshot: &Snapshot) {
        let known = self.hosts.get_mut(&record.name);
        if known.as_ref().is_some_and(|host| result.at <= host.measured + TIME_ERROR / 2) {
            return;
        }
        let is_failed = result.state.is_failed();
        let failure = if is_failed {
            Some(result.clone())
        } else {
            known.and_then(|host| host.failure.take())
        };
        let host = MeasuringHost { record: Arc::clone(record), measured: result.at, failure };
        self.hosts.insert(record.name.clone(), host);
        // If the host was unreachable, its check may have failed for the same reason.
        if snapshot.member(&record.name).is_none_or(|member| result.at > member.since) {
            self.results.push(HostResult { at: result.at, host: record.name.clone(), is_failed });
        }
    }

    /// The results of the blamed hosts.
    fn blamed_results(&self) -> impl Iterator<Item = &HostResult> {
        self.results.iter().filter(|result| self.blamed.contains(&result.host))
    }

    /// The first failure of the blamed hosts since the step in which their cause began.
    fn first_counted_failure(&self, now: Time) -> Option<Time> {
        let start = now.back(MODEL.window - MODEL.step * self.fit.steps().start as u32);
        let mut failures = self.results.iter().filter(|result| result.is_failed);
        let first = failures.find(|one| one.at >= start && self.blamed.contains(&one.host))?;
        Some(first.at)
    }

    /// Failures since this time show the cause. `None` if it is over.
    fn failures_count_since(&self, by: &CheckedBy) -> Option<Time> {
        let blamed = by.results.iter().filter(|(host, _)| self.blamed.contains(&host.name));
        let mut latest = blamed.map(|(_, result)| result).peekable();
        // Hosts whose latest results were good may leave the check to others.
        if self.comes_and_goes && latest.peek().is_some() && !self.fit.is_over() {
            return self.began;
        }
        let failing = latest.filter(|result| result.state.is_failed());
        failing.map(|result| result.since.back(TIME_ERROR)).min()
    }

    /// Whether one of the blamed hosts began to fail soon after one had recovered, and not long before
    /// the latest failure.
    fn has_returned(&self) -> bool {
        let mut failing = BTreeSet::new();
        let mut recoveries = Vec::new();
        let mut returned_at = None;
        for HostResult { at, host, is_failed } in self.blamed_results() {
            if !is_failed {
                if failing.remove(host) {
                    recoveries.push(*at);
                }
                continue;
            }
            let begins_to_fail = failing.insert(host);
            let mut pauses = recoveries.iter().rev().map(|recovery| at.since(*recovery));
            if begins_to_fail
                && pauses.any(|pause| (CHECK_ATTEMPT..CLOSE_AFTER_MAX).contains(&pause))
            {
                returned_at = Some(*at);
            } else if returned_at.is_some_and(|returned| at.since(returned) >= CLOSE_AFTER_MAX) {
                returned_at = None;
            }
        }
        returned_at.is_some()
    }

    /// The causes with their prices: all hosts, those that fail now, have failed or are blamed, and
    /// the groups of their labels.
    fn prices(&self, by: &CheckedBy, is_server_flaky: bool) -> BTreeMap<AffectedHosts, f64> {
        let mut prices = BTreeMap::new();
        let failing = by.results.iter().filter(|(_, result)| result.state.is_failed());
        self.add_prices(failing.map(|(host, _)| host.name.clone()).collect(), &mut prices);
        let failed = self.results.iter().filter(|result| result.is_failed);
        self.add_prices(failed.map(|result| result.host.clone()).collect(), &mut prices);
        if let AffectedHosts::Only(blamed) = &self.blamed {
            self.add_prices(blamed.clone(), &mut prices);
        }
        // A set of all hosts is the service itself.
        prices.retain(|hosts, _| {
            *hosts == self.blamed || !self.hosts.keys().all(|host| hosts.contains(host))
        });

        // A server that answers with errors does so for any client. Otherwise a service rarely fails
        // for some hosts while it works for others, unless it has shown that it comes and goes.
        let mut since_failure = self.results.iter().skip_while(|result| !result.is_failed);
        let mut service_price = 0.0;
        if is_server_flaky || self.is_answered() {
            for price in prices.values_mut() {
                *price += MODEL.flaky_service;
            }
        } else if since_failure.any(|result| !result.is_failed) {
            service_price = MODEL.flaky_service;
        }
        prices.insert(AffectedHosts::All, service_price);
        prices
    }

    /// Adds some hosts as a cause, and each group with a label that they all have.
    fn add_prices(&self, hosts: BTreeSet<NodeName>, prices: &mut BTreeMap<AffectedHosts, f64>) {
        if hosts.is_empty() {
            return;
        }
        let host_count = self.hosts.len().max(hosts.len()) as f64;
        if hosts.len() > 1
            && let Some(first) = hosts.iter().find_map(|host| self.hosts.get(host))
        {
            for (key, value) in first.record.labels.iter() {
                let group = self.hosts_with_label(key, value);
                if group.is_superset(&hosts) {
                    let price = LABEL_PRICE + (host_count / group.len() as f64).ln();
                    prices.insert(AffectedHosts::Only(group), price);
                }
            }
        }
        let price = list_price(hosts.len() as f64, host_count);
        prices.entry(AffectedHosts::Only(hosts)).or_insert(price);
    }

    fn hosts_with_label(&self, key: &str, value: &str) -> BTreeSet<NodeName> {
        let records = self.hosts.values().map(|host| &host.record);
        let group = records.filter(|record| record.labels.value(key) == Some(value));
        group.map(|record| record.name.clone()).collect()
    }

    /// Blames the best cause if it is clearly better than the present one. If the new cause began
    /// later, the earlier results are forgotten.
    fn search(&mut self, prices: BTreeMap<AffectedHosts, f64>, now: Time) {
        let present = HostCause {
            hosts: self.blamed.clone(),
            price: prices.get(&self.blamed).copied().unwrap_or_default(),
            selected: self.select(&self.blamed),
        };
        let mut causes = Vec::with_capacity(prices.len());
        for (hosts, price) in prices {
            causes.push(HostCause { selected: self.select(&hosts), hosts, price });
        }
        let starts = self.starts(&present, &causes, now);
        let mut present_value = 0.0;
        let mut rivals = Vec::new();
        for cause in causes {
            let Some(rated) = self.rate(cause, &starts, now) else { continue };
            if rated.hosts == present.hosts {
                present_value = rated.value;
            } else {
                rivals.push(rated);
            }
        }
        let rival = rivals.into_iter().max_by(|a, b| a.value.total_cmp(&b.value));
        self.lead = present_value - rival.as_ref().map_or(0.0, |rival| rival.value);
        if let Some(rival) = rival
            && self.lead <= -MODEL.lead
        {
            let first_unexplained = self.unexplained(&present).find(|index| *index >= rival.start);
            if rival.start > 0
                && let Some(first) = first_unexplained
            {
                self.spread_at = self.results[first].at;
            }
            self.blamed = rival.hosts;
            self.lead = -self.lead;
            self.results.drain(..rival.start);
        }
    }

    /// Where the cause may have changed. The last start is the first result, which means no change.
    fn starts(&self, present: &HostCause, causes: &[HostCause], now: Time) -> Vec<CauseStart> {
        let mut indexes = BTreeSet::new();
        // The fault may have shrunk to the hosts of a cause after the last failure of any other host.
        for cause in causes {
            if let Some(last) = self.unexplained(cause).next_back() {
                indexes.insert(last + 1);
            }
        }
        // It may have spread with the first failure of a host that is not blamed.
        indexes.extend(self.unexplained(present).next());

        let change_price = MODEL.episode + present.price;
        let mut starts = Vec::new();
        for index in indexes {
            let value_before = self.test(&present.selected, 0..index, now).nats - change_price;
            starts.push(CauseStart { index, value_before });
        }
        starts.push(CauseStart { index: 0, value_before: 0.0 });
        starts
    }

    /// Finds the start with which a cause has its highest value. `None` without starts.
    fn rate(&self, cause: HostCause, starts: &[CauseStart], now: Time) -> Option<RatedHosts> {
        let values = starts.iter().map(|start| {
            let fit = self.test(&cause.selected, start.index..self.results.len(), now);
            (start.index, start.value_before + fit.nats - cause.price)
        });
        let (start, value) = values.max_by(|(_, a), (_, b)| a.total_cmp(b))?;
        Some(RatedHosts { hosts: cause.hosts, value, start })
    }

    /// The indexes of the failures of hosts that a cause does not include.
    fn unexplained(&self, cause: &HostCause) -> impl DoubleEndedIterator<Item = usize> {
        let indexes = 0..self.results.len();
        indexes.filter(|index| self.results[*index].is_failed && !cause.selected[*index])
    }

    /// For each result, whether it is of one of these hosts.
    fn select(&self, hosts: &AffectedHosts) -> Vec<bool> {
        self.results.iter().map(|result| hosts.contains(&result.host)).collect()
    }

    /// Tests the selected results in a range.
    fn test(&self, selected: &[bool], range: Range<usize>, now: Time) -> Fit {
        let results = range.filter(|index| selected[*index]).map(|index| &self.results[index]);
        let attempts = results.map(|result| TimedCount {
            at: result.at,
            bad: f64::from(result.is_failed),
            all: 1.0,
        });
        Fit::from_counts(attempts, MODEL.fails_by_chance_min, CHECKS_MISSING_MAX, now)
    }
}

/// The price in nats of listing some of all hosts. One host costs its name. Several cost their
/// number, and then for each host whether it is one of them.
fn list_price(listed: f64, all: f64) -> f64 {
    if listed <= 1.0 {
        return all.ln();
    }
    let others = all - listed;
    let which = listed * (all / listed).ln() + others * (all / others.max(1.0)).ln();
    all.ln() + which
}
