//! Decides whether the bad results of a check are a fault of its service, or of some of its hosts.
//!
//! The recent results of all hosts get the same test as the attempts of pairs. A cause is a set of
//! hosts: all, those with a label, or any others. Its *value* is its evidence in nats, minus its
//! price. The cause with all hosts is the service itself. It is blamed until a smaller set explains
//! the results clearly better.
//!
//! A host is blamed for the errors of a server only if the other hosts get none.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Record, Time};

use crate::find::search::fit::{Fit, TimedCount};
use crate::model::MODEL;
use crate::model::limits::{CHECK_RESULTS_MAX, CHECKS_MISSING_MAX};
use crate::types::incident::Delay;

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

/// One measurement of one host.
#[derive(Debug)]
pub(super) struct HostResult {
    pub(super) at: Time,
    pub(super) host: Arc<Record>,
    /// Its attempts that went wrong, and all.
    pub(super) bad: f64,
    pub(super) all: f64,
    /// Its time, if it was too long.
    pub(super) slow: Option<Delay>,
}

impl HostResult {
    pub(super) fn new(host: &Arc<Record>, at: Time, is_bad: bool) -> Self {
        Self { at, host: Arc::clone(host), bad: is_bad.into(), all: 1.0, slow: None }
    }

    pub(super) fn is_bad(&self) -> bool {
        self.bad > 0.0
    }
}

/// The causes that are more probable before any result is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Prior {
    Service,
    Hosts,
    Neither,
}

#[derive(Debug)]
struct KnownHost {
    record: Arc<Record>,
    /// The time of its latest result.
    measured: Time,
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

/// The recent results of all hosts for one check, and their best cause.
#[derive(Debug, Default)]
pub(super) struct HostSearch {
    /// Its window and its steps are so many times as long as those of pairs. At least 1.
    stretch: u32,
    hosts: BTreeMap<NodeName, KnownHost>,
    /// The oldest comes first.
    results: Vec<HostResult>,
    /// The share of the attempts that go wrong without a cause.
    chance: f64,
    blamed: AffectedHosts,
    search_due: Time,
    /// When the fault last spread to further hosts.
    pub(super) spread_at: Time,
    pub(super) fit: Fit,
    /// By how many nats the cause is better than that of any other hosts.
    pub(super) lead: f64,
}

impl HostSearch {
    pub(super) fn new(stretch: u32) -> Self {
        Self { stretch, ..Self::default() }
    }

    /// How far back results count.
    pub(super) fn window(&self) -> Duration {
        MODEL.window * self.stretch
    }

    /// The length of so many steps of its fit.
    pub(super) fn length_of(&self, steps: usize) -> Duration {
        MODEL.step * self.stretch * steps as u32
    }

    /// Notes that a host measures the check, even if its result does not count.
    pub(super) fn add_host(&mut self, record: &Arc<Record>, measured: Time) {
        self.hosts.insert(record.name.clone(), KnownHost { record: Arc::clone(record), measured });
    }

    pub(super) fn add(&mut self, result: HostResult) {
        self.results.push(result);
    }

    /// Sorts the results, and forgets those outside the window.
    pub(super) fn forget_old(&mut self, now: Time) {
        let window = self.window();
        self.hosts.retain(|_, host| now.since(host.measured) < window);
        self.results.sort_by_key(|result| result.at);
        let old = self.results.partition_point(|result| now.since(result.at) >= window);
        let excess = self.results.len().saturating_sub(CHECK_RESULTS_MAX);
        self.results.drain(..old.max(excess));
    }

    /// Tests the causes again. The hosts that are `suspects` now are one of them.
    pub(super) fn update(
        &mut self,
        suspects: BTreeSet<NodeName>,
        prior: Prior,
        chance: f64,
        now: Time,
    ) {
        self.chance = chance;
        if now >= self.search_due {
            // The pause grows with the results, so that the cost does not.
            let pause = MODEL.step * self.results.len() as u32 / CHECK_RESULTS_MAX as u32;
            self.search_due = now + pause;
            self.search(self.prices(suspects, prior), now);
        }
        self.fit = self.test(&self.select(&self.blamed), 0..self.results.len(), now);
    }

    /// Forgets the results, because another fault explains them.
    pub(super) fn clear(&mut self) {
        *self = Self { hosts: std::mem::take(&mut self.hosts), ..Self::new(self.stretch) };
    }

    /// The same for the results of one host.
    pub(super) fn forget_host(&mut self, host: &NodeName) {
        self.results.retain(|result| result.host.name != *host);
    }

    /// Whether a fault is over. Its evidence must not choose the culprit of the next one.
    pub(super) fn has_ended(&self) -> bool {
        self.fit.nats >= MODEL.opens
            && self.fit.is_over()
            && self.fit.quiet() >= MODEL.forgotten_after
    }

    /// Whether the cause is the service itself, and not the network of some hosts.
    pub(super) fn blames_service(&self) -> bool {
        self.blamed == AffectedHosts::All
    }

    pub(super) fn blames(&self, host: &NodeName) -> bool {
        self.blamed.contains(host)
    }

    /// The hosts that have measured lately, sorted by name.
    pub(super) fn hosts(&self) -> impl Iterator<Item = &Record> + Clone {
        self.hosts.values().map(|host| &*host.record)
    }

    pub(super) fn results(&self) -> &[HostResult] {
        &self.results
    }

    /// The results of the blamed hosts.
    pub(super) fn blamed_results(&self) -> impl Iterator<Item = &HostResult> + Clone {
        self.results.iter().filter(|result| self.blamed.contains(&result.host.name))
    }

    /// The first bad result of the blamed hosts since the step in which their cause began.
    pub(super) fn first_bad(&self, now: Time) -> Option<Time> {
        let start = now.back(self.window() - self.length_of(self.fit.steps().start));
        Some(self.blamed_results().find(|one| one.is_bad() && one.at >= start)?.at)
    }

    /// The causes with their prices: all hosts, the suspects, those that have had bad results or are
    /// blamed, and the groups of their labels.
    fn prices(&self, suspects: BTreeSet<NodeName>, prior: Prior) -> BTreeMap<AffectedHosts, f64> {
        let mut prices = BTreeMap::new();
        self.add_prices(suspects, &mut prices);
        let bad = self.results.iter().filter(|result| result.is_bad());
        self.add_prices(bad.map(|result| result.host.name.clone()).collect(), &mut prices);
        if let AffectedHosts::Only(blamed) = &self.blamed {
            self.add_prices(blamed.clone(), &mut prices);
        }
        // A set of all hosts is the service itself.
        prices.retain(|hosts, _| {
            *hosts == self.blamed || !self.hosts.keys().all(|host| hosts.contains(host))
        });
        if prior == Prior::Service {
            prices.values_mut().for_each(|price| *price += MODEL.flaky_service);
        }
        let of_service = if prior == Prior::Hosts { MODEL.flaky_service } else { 0.0 };
        prices.insert(AffectedHosts::All, of_service);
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
        indexes.filter(|index| self.results[*index].is_bad() && !cause.selected[*index])
    }

    /// For each result, whether it is of one of these hosts.
    fn select(&self, hosts: &AffectedHosts) -> Vec<bool> {
        self.results.iter().map(|result| hosts.contains(&result.host.name)).collect()
    }

    /// Tests the selected results in a range.
    fn test(&self, selected: &[bool], range: Range<usize>, now: Time) -> Fit {
        let results = range.filter(|index| selected[*index]).map(|index| &self.results[index]);
        let attempts = results.map(|result| TimedCount {
            at: self.shrink(result.at),
            bad: result.bad,
            all: result.all,
        });
        Fit::from_counts(attempts, self.chance, CHECKS_MISSING_MAX, self.shrink(now))
    }

    /// A time on the clock of the test, which runs more slowly.
    fn shrink(&self, time: Time) -> Time {
        Time::ZERO + time.since(Time::ZERO) / self.stretch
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
