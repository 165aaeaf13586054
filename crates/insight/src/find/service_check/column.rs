//! The recent results of all hosts for a check that has failed, and whether they come and go.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use canary_core::limits::CHECK_INTERVAL;
use canary_core::{
    CheckResult, CheckState, CheckedBy, Failure, NodeName, Record, ServiceCheck, Snapshot, Time,
    check_path,
};

use super::search::{HostResult, HostSearch, Prior};
use crate::find::search::fit::Fit;
use crate::model::MODEL;
use crate::model::impact::Impact;
use crate::model::limits::{
    CHECK_ATTEMPT, CHECKS_MISSING_MAX, CLOSE_AFTER_MAX, RECOVERY_TIME, TIME_ERROR,
};

/// A host that has measured the check recently.
#[derive(Debug)]
struct MeasuringHost {
    record: Arc<Record>,
    /// The time of its latest result.
    measured: Time,
    /// Its latest failure.
    failure: Option<CheckResult>,
}

/// The results of a check that has failed lately, and their best cause.
#[derive(Debug)]
pub(super) struct CheckColumn {
    hosts: BTreeMap<NodeName, MeasuringHost>,
    pub(super) search: HostSearch,
    /// The first failure that the test counts.
    began: Option<Time>,
    /// Whether one of its hosts began to fail after one had recovered. No single outage does this.
    pub(super) comes_and_goes: bool,
    /// When another fault last explained its failures.
    explained_at: Option<Time>,
}

impl CheckColumn {
    pub(super) fn new(check: &ServiceCheck) -> Self {
        let search = HostSearch::new(check_path::stretch(check));
        Self {
            hosts: BTreeMap::new(),
            search,
            began: None,
            comes_and_goes: false,
            explained_at: None,
        }
    }

    /// Adds the new results, and tests the causes again. `None` if no fault is left.
    /// `is_server_flaky` is whether any check of the same server fails at times.
    pub(super) fn read(
        mut self,
        by: &CheckedBy,
        is_server_flaky: bool,
        snapshot: &Snapshot,
    ) -> Option<Self> {
        let now = snapshot.now.time;
        if self.has_recovered(by, now) {
            self.hosts.clear();
            self.search.clear();
        }
        let fails_now = by.results.iter().any(|(_, result)| result.state.is_failed());
        if !fails_now && !self.search.results().iter().any(HostResult::is_bad) {
            return None;
        }
        self.hosts.retain(|_, host| now.since(host.measured) < self.search.window());
        for (record, result) in &by.results {
            self.add(record, result, snapshot);
        }
        let failing = by.results.iter().filter(|(_, result)| result.state.is_failed());
        let failing = failing.map(|(host, _)| host.name.clone()).collect();
        self.search.forget_old(now);
        self.search.update(failing, self.prior(is_server_flaky), MODEL.fails_by_chance_min, now);
        self.began = self.search.first_bad(now);
        self.comes_and_goes = self.has_returned();
        (fails_now || !self.search.has_ended()).then_some(self)
    }

    /// Whether one lasting outage is over for so long that its alert ends.
    fn has_recovered(&self, by: &CheckedBy, now: Time) -> bool {
        let mut failures = self.hosts.values().filter_map(|host| host.failure.as_ref());
        let Some(last) = failures.clone().map(|failure| failure.at).max() else { return false };
        // The hosts measure in turn, so each sees a little less than the whole outage.
        let was_down =
            failures.any(|of| of.at.since(of.since) + CHECK_INTERVAL >= CHECKS_MISSING_MAX);
        let goes_on = by.results.iter().any(|(_, of)| of.state.is_failed() && of.since <= last);
        was_down && !goes_on && !self.comes_and_goes && now.since(last) >= RECOVERY_TIME
    }

    /// Forgets the results that it has read, because another fault explains them.
    pub(super) fn clear(&mut self, now: Time) {
        self.explained_at = Some(now);
        self.search.clear();
        self.began = None;
        self.comes_and_goes = false;
    }

    /// The effect of the cause on the requests of its hosts.
    pub(super) fn impact(&self) -> Impact {
        let Fit { all, bad, .. } = self.search.fit;
        Impact {
            attempts: all,
            failed: bad,
            activity: self.search.fit.activity(),
            ..Impact::default()
        }
    }

    /// Whether the service fails for one host after the other.
    pub(super) fn is_flaky(&self) -> bool {
        self.search.blames_service() && self.comes_and_goes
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
            if self.search.blames(name)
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
        began.max(self.search.spread_at)
    }

    /// Adds the latest result of a host, unless it is already known.
    fn add(&mut self, record: &Arc<Record>, result: &CheckResult, snapshot: &Snapshot) {
        let known = self.hosts.get_mut(&record.name);
        if known.as_ref().is_some_and(|host| result.at <= host.measured + TIME_ERROR / 2) {
            return;
        }
        let is_failed = result.state.is_failed();
        let mut failure = if is_failed {
            Some(result.clone())
        } else {
            known.and_then(|host| host.failure.take())
        };
        if !is_failed && failure.as_ref().is_some_and(|last| self.ends_explained_outage(last)) {
            // Otherwise the next fault would look like its return.
            failure = None;
            self.search.forget_host(&record.name);
        }
        let host = MeasuringHost { record: Arc::clone(record), measured: result.at, failure };
        self.hosts.insert(record.name.clone(), host);
        self.search.add_host(record, result.at);
        // If the host was unreachable, its check may have failed for the same reason.
        if snapshot.member(&record.name).is_none_or(|member| result.at > member.since) {
            self.search.add(HostResult::new(record, result.at, is_failed));
        }
    }

    /// Whether the last failure of a host still belongs to another fault. Attempts go on failing for a
    /// moment after a repair.
    fn ends_explained_outage(&self, last: &CheckResult) -> bool {
        self.explained_at
            .is_some_and(|at| last.since <= at && last.at.since(at) < CHECKS_MISSING_MAX)
    }

    /// Failures since this time show the cause. `None` if it is over.
    fn failures_count_since(&self, by: &CheckedBy) -> Option<Time> {
        let blamed = by.results.iter().filter(|(host, _)| self.search.blames(&host.name));
        let mut latest = blamed.map(|(_, result)| result).peekable();
        // Hosts whose latest results were good may leave the check to others.
        if self.comes_and_goes && latest.peek().is_some() && !self.search.fit.is_over() {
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
        for result in self.search.blamed_results() {
            let at = &result.at;
            let host = &result.host.name;
            if !result.is_bad() {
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

    /// A server that answers with errors does so for any client. Otherwise a service rarely fails
    /// for some hosts while it works for others, unless it has shown that it comes and goes.
    fn prior(&self, is_server_flaky: bool) -> Prior {
        let mut since_failure = self.search.results().iter().skip_while(|result| !result.is_bad());
        if is_server_flaky || self.is_answered() {
            Prior::Service
        } else if since_failure.any(|result| !result.is_bad()) {
            Prior::Hosts
        } else {
            Prior::Neither
        }
    }
}
