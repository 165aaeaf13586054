//! The recent results of one check: a column for the same test as the attempts of pairs.
//!
//! Its causes are sets of hosts: all, those with a label, or any others. Each has a price. The
//! service itself is blamed until a smaller set explains the results clearly better.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use canary_core::{CheckResult, CheckState, CheckedBy, Failure, NodeName, Record, Snapshot, Time};

use crate::limits::{
    CHECK_ATTEMPT, CHECK_RESULTS_MAX, CHECKS_MISSING_MAX, CLOSE_AFTER_MAX, TIME_ERROR,
};
use crate::model::MODEL;
use crate::search::fit::{Fit, TimedCount};

/// The hosts that a cause affects; `None` for all.
type Hosts = Option<BTreeSet<NodeName>>;

fn has(hosts: &Hosts, host: &NodeName) -> bool {
    hosts.as_ref().is_none_or(|hosts| hosts.contains(host))
}

#[derive(Debug)]
struct Host {
    record: Arc<Record>,
    /// The time of its latest result.
    measured: Time,
    /// Its latest failure.
    failure: Option<CheckResult>,
}

/// The results of a check that has failed lately, and their best cause.
#[derive(Debug, Default)]
pub(super) struct Column {
    hosts: BTreeMap<NodeName, Host>,
    /// Each result with its host, and whether it is a failure. The oldest comes first.
    results: Vec<(Time, NodeName, bool)>,
    blamed: Hosts,
    /// When the next search is due.
    due: Time,
    /// The first failure that the test counts.
    began: Option<Time>,
    /// When the fault last spread to further hosts.
    spread: Time,
    pub(super) fit: Fit,
    /// By how many nats the cause is better than that of any other hosts.
    pub(super) lead: f64,
    /// Whether one of its hosts began to fail after one had recovered. No single outage does this.
    pub(super) comes_and_goes: bool,
}

impl Column {
    /// Adds the new results, and tests the causes again. `None` if no fault is left.
    /// `is_flaky` is whether any check of the same server fails at times.
    pub(super) fn read(
        mut self,
        by: &CheckedBy,
        is_flaky: bool,
        snapshot: &Snapshot,
    ) -> Option<Self> {
        let now = snapshot.now.time;
        let fails = by.results.iter().any(|(_, result)| result.state.is_failed());
        if !fails && self.results.iter().all(|(.., failed)| !failed) {
            return None;
        }
        self.hosts.retain(|_, host| now.since(host.measured) < MODEL.window);
        for (record, result) in &by.results {
            let known = self.hosts.get_mut(&record.name);
            if known.as_ref().is_none_or(|host| result.at > host.measured + TIME_ERROR / 2) {
                let failed = result.state.is_failed();
                let failure = failed.then(|| result.clone()).or_else(|| known?.failure.take());
                let host = Host { record: Arc::clone(record), measured: result.at, failure };
                self.hosts.insert(record.name.clone(), host);
                // A host that was lost may have failed for the same reason.
                if snapshot.member(&record.name).is_none_or(|member| result.at > member.since) {
                    self.results.push((result.at, record.name.clone(), failed));
                }
            }
        }
        self.results.sort_by_key(|(at, ..)| *at);
        let old = self.results.partition_point(|(at, ..)| now.since(*at) >= MODEL.window);
        self.results.drain(..old.max(self.results.len().saturating_sub(CHECK_RESULTS_MAX)));
        if now >= self.due {
            // The pause grows with the results, so that the cost does not.
            self.due = now + MODEL.step * self.results.len() as u32 / CHECK_RESULTS_MAX as u32;
            self.search(self.candidates(by, is_flaky), now);
        }
        self.fit = self.test(&self.select(&self.blamed), 0..self.results.len(), now);
        let first = now.back(MODEL.window - MODEL.step * self.fit.steps().start as u32);
        let counts = |(at, host, failed): &&(Time, _, bool)| {
            *failed && *at >= first && has(&self.blamed, host)
        };
        self.began = self.results.iter().find(counts).map(|(at, ..)| *at);
        self.comes_and_goes = self.has_returned();
        // The evidence of an ended fault must not choose the culprit of the next one.
        let has_ended = self.fit.nats >= MODEL.opens
            && self.fit.is_over()
            && self.fit.quiet() >= MODEL.forgotten_after;
        (fails || !has_ended).then_some(self)
    }

    /// Forgets the results that it has read, because another fault explains them.
    pub(super) fn clear(&mut self) {
        *self = Self { hosts: std::mem::take(&mut self.hosts), ..Self::default() };
    }

    /// Whether the cause is the service itself, and not the network of some hosts.
    pub(super) fn blames_service(&self) -> bool {
        self.blamed.is_none()
    }

    /// Whether the service fails for one host after the other.
    pub(super) fn is_flaky(&self) -> bool {
        self.blames_service() && self.comes_and_goes
    }

    /// The hosts that have shown the cause, each with its latest failure. Empty if it is over.
    pub(super) fn failures(&self, by: &CheckedBy) -> Vec<(&Record, &CheckResult)> {
        let mut own =
            by.results.iter().filter(|(host, _)| has(&self.blamed, &host.name)).peekable();
        // Hosts whose latest results were good may leave the check to others.
        let since = if self.comes_and_goes && own.peek().is_some() && !self.fit.is_over() {
            self.began
        } else {
            let failing = own.map(|(_, result)| result).filter(|result| result.state.is_failed());
            failing.map(|result| result.since.back(TIME_ERROR)).min()
        };
        let heard = by.results.iter().map(|(host, _)| host).chain(&by.others);
        let heard: BTreeSet<_> = heard.map(|host| &host.name).collect();
        let own = heard.into_iter().filter(|host| has(&self.blamed, host));
        let own = own.filter_map(|host| self.hosts.get(host));
        let own = own.filter_map(|host| Some((&*host.record, host.failure.as_ref()?)));
        own.filter(|(_, failure)| since.is_some_and(|since| failure.at >= since)).collect()
    }

    /// When the cause began, if its hosts have failed in a row since this time.
    pub(super) fn since(&self, in_a_row: Time) -> Time {
        let earlier = self.began.filter(|_| self.comes_and_goes);
        earlier.map_or(in_a_row, |began| began.min(in_a_row)).max(self.spread)
    }

    /// Blames the best cause if it is clearly better than the present one. If the new cause began
    /// later, the earlier results are forgotten.
    fn search(&mut self, prices: BTreeMap<Hosts, f64>, now: Time) {
        let (all, present) = (self.results.len(), self.select(&self.blamed));
        let change = MODEL.episode + prices.get(&self.blamed).copied().unwrap_or_default();
        let causes: Vec<_> =
            prices.into_iter().map(|(hosts, price)| (self.select(&hosts), hosts, price)).collect();
        let is_outside = |own: &[bool], index: usize| self.results[index].2 && !own[index];
        let narrowed = causes.iter().map(|(own, ..)| (0..all).rfind(|at| is_outside(own, *at)));
        let widened = (0..all).find(|index| is_outside(&present, *index));
        let changes: BTreeSet<_> = narrowed.flatten().map(|last| last + 1).chain(widened).collect();
        let before = |start| self.test(&present, 0..start, now).nats - change;
        let starts: Vec<_> =
            changes.into_iter().map(|start| (start, before(start))).chain([(0, 0.0)]).collect();
        let rate = |(own, hosts, price): (Vec<bool>, Hosts, f64)| {
            let values = starts.iter().map(|(start, before)| {
                (before + self.test(&own, *start..all, now).nats - price, *start)
            });
            Some((hosts, values.max_by(|a, b| a.0.total_cmp(&b.0))?))
        };
        let mut rated: BTreeMap<_, _> = causes.into_iter().filter_map(rate).collect();
        let (value, _) = rated.remove(&self.blamed).unwrap_or_default();
        let rival = rated.into_iter().max_by(|(_, a), (_, b)| a.0.total_cmp(&b.0));
        self.lead = value - rival.as_ref().map_or(0.0, |(_, (value, _))| *value);
        if let Some((hosts, (_, start))) = rival.filter(|_| self.lead <= -MODEL.lead) {
            if let Some(first) = (start..all).find(|at| start > 0 && is_outside(&present, *at)) {
                self.spread = self.results[first].0;
            }
            (self.blamed, self.lead) = (hosts, -self.lead);
            self.results.drain(..start);
        }
    }

    /// The causes with their prices: all hosts, those that are blamed, fail now or have failed, and
    /// the groups of their labels.
    fn candidates(&self, by: &CheckedBy, is_flaky: bool) -> BTreeMap<Hosts, f64> {
        let failing = by.results.iter().filter(|(_, result)| result.state.is_failed());
        let failed = self.results.iter().filter(|(.., failed)| *failed);
        let sets: [BTreeSet<_>; 3] = [
            failing.map(|(host, _)| host.name.clone()).collect(),
            failed.map(|(_, host, _)| host.clone()).collect(),
            self.blamed.clone().unwrap_or_default(),
        ];
        let mut causes = BTreeMap::new();
        for hosts in sets.into_iter().filter(|hosts| !hosts.is_empty()) {
            let (some, all) = (hosts.len() as f64, self.hosts.len().max(hosts.len()) as f64);
            let first = hosts.iter().find_map(|host| self.hosts.get(host));
            for (key, value) in first.iter().flat_map(|host| host.record.labels.iter()) {
                let group = self.hosts.values().map(|host| &host.record);
                let group = group.filter(|host| host.labels.value(key) == Some(value));
                let group: BTreeSet<_> = group.map(|host| host.name.clone()).collect();
                if some > 1.0 && group.is_superset(&hosts) {
                    let price = 1.0 + (all / group.len() as f64).ln();
                    causes.insert(Some(group), price);
                }
            }
            // The number of hosts, and then which of them.
            let which = [some, all - some].map(|part| part * (all / part.max(1.0)).ln());
            let price = all.ln() + if some > 1.0 { which.iter().sum() } else { 0.0 };
            causes.entry(Some(hosts)).or_insert(price);
        }
        causes.retain(|hosts, _| {
            *hosts == self.blamed || !self.hosts.keys().all(|host| has(hosts, host))
        });
        // A server that answers with errors does so for any client. Otherwise a service rarely fails
        // for some hosts while it works for others, unless it has shown that it comes and goes.
        let mut since_failure = self.results.iter().skip_while(|(.., failed)| !failed);
        if is_flaky || self.is_answered() {
            causes.values_mut().for_each(|price| *price += MODEL.flaky_service);
        } else if since_failure.any(|(.., failed)| !failed) {
            causes.insert(None, MODEL.flaky_service);
        }
        causes.entry(None).or_default();
        causes
    }

    /// Whether the server itself has answered the latest failed attempt.
    pub(super) fn is_answered(&self) -> bool {
        let failures = self.hosts.values().filter_map(|host| host.failure.as_ref());
        failures.max_by_key(|result| result.at).is_some_and(|result| {
            result.status.is_some()
                || matches!(result.state, CheckState::Failed(Failure::Tls | Failure::Protocol))
        })
    }

    /// Whether one of the blamed hosts began to fail soon after one had recovered, and not long before
    /// the latest failure.
    fn has_returned(&self) -> bool {
        let (mut failing, mut recovered, mut returned) = (BTreeSet::new(), Vec::new(), None);
        for (at, host, failed) in self.results.iter().filter(|(_, host, _)| has(&self.blamed, host))
        {
            if !failed {
                recovered.extend(failing.remove(host).then_some(*at));
                continue;
            }
            let is_before = |end: &Time| (CHECK_ATTEMPT..CLOSE_AFTER_MAX).contains(&at.since(*end));
            returned = match failing.insert(host) && recovered.iter().rev().any(is_before) {
                true => Some(*at),
                false => returned.filter(|returned| at.since(*returned) < CLOSE_AFTER_MAX),
            };
        }
        returned.is_some()
    }

    /// For each result, whether it is of one of these hosts.
    fn select(&self, hosts: &Hosts) -> Vec<bool> {
        self.results.iter().map(|(_, host, _)| has(hosts, host)).collect()
    }

    /// Tests the selected results in a range.
    fn test(&self, selected: &[bool], range: Range<usize>, now: Time) -> Fit {
        let results = range.filter(|index| selected[*index]).map(|index| &self.results[index]);
        let results = results.map(|(at, _, failed)| TimedCount {
            at: *at,
            bad: f64::from(*failed),
            all: 1.0,
        });
        Fit::from_counts(results, MODEL.fails_by_chance_min, CHECKS_MISSING_MAX, now)
    }
}
