//! The paths from hosts to a service that works. Their attempts get the same test and the same
//! measure of impact as those of pairs, for each [`Impairment`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use canary_core::check_path::{self, CheckPath};
use canary_core::{LatencyCode, NodeName, Record, ServiceCheck, Time};

use super::evidence::Standard;
use super::failing::common_label;
use super::search::{HostResult, HostSearch, Prior};
use crate::model::MODEL;
use crate::model::impact::{self, Impact, Tolerance};
use crate::model::limits::{CHECKS_MISSING_MAX, EXCESS_LASTS_MIN};
use crate::types::facts::Hold;
use crate::types::facts::service_check::{
    CheckLocation, ImpairedCheck, PathSigns, RecentResults, RequestError,
};
use crate::types::incident::{Delay, Impairment};

/// A round trip can lose the request or the answer.
const PACKETS: i32 = 2;
/// A check has failed after two measurements, each of which sends its first packet three times.
const TRIES_OF_FAILURE: i32 = 6;
/// A host measures a service seldom, so one break of a second spoils a large share of its attempts.
/// A cause must show at so many times that are further apart than a measurement takes.
const SIGNS_MIN: usize = 4;
/// A young baseline needs so many slow round trips. If every other one goes to a far server, one path
/// in a thousand begins like that.
const YOUNG_SIGNS_MIN: usize = 10;
/// Errors do not raise the rate of a check, which could cause more. So they count for so many windows,
/// in which a single host makes enough requests.
const ERRORS_STRETCH: u32 = 4;
/// The share of the requests that a working service fails.
const ERRORS_BY_CHANCE: f64 = 0.005;
/// The share that is a warning. A service that fails a tenth rarely shows less. With three hosts,
/// that takes about four minutes to show.
const ERRORS_HIGH_IMPACT: f64 = 0.06;
/// With more errors than this, they are outages that come and go.
const ERRORS_MAX: f64 = 0.3;

/// The recent attempts of all hosts for a check that has had a flaw.
#[derive(Debug)]
pub(super) struct Paths {
    pub(super) check: ServiceCheck,
    standard: Standard,
    sources: BTreeMap<NodeName, Source>,
    searches: BTreeMap<Impairment, HostSearch>,
    has_round_trip: bool,
    /// When the incident of a failure last stood for its errors.
    failed_at: Time,
}

/// The latest path of one host.
#[derive(Debug)]
struct Source {
    host: Arc<Record>,
    count: u8,
    baseline: Option<Duration>,
    /// Its second baseline round trip.
    second: Option<LatencyCode>,
    is_young: bool,
    signs: PathSigns,
}

/// The best cause of one impairment of one check.
#[derive(Clone, Debug)]
pub(super) struct Cause {
    pub(super) impairment: Impairment,
    pub(super) facts: ImpairedCheck,
    pub(super) since: Time,
    /// The latest good result of its hosts before that.
    pub(super) worked_at: Option<Time>,
    pub(super) last_sign: Time,
    pub(super) nats: f64,
    /// By how many nats it is better than one of other hosts.
    pub(super) lead: f64,
    /// The host of each attempt that went wrong.
    pub(super) witnesses: Vec<Arc<Record>>,
    /// `None` if it is a reason for an incident.
    pub(super) hold: Option<Hold>,
    /// Whether it is too small to keep an incident open.
    pub(super) has_faded: bool,
}

impl Paths {
    /// `None` if only the failures of the check count.
    pub(super) fn new(check: &ServiceCheck) -> Option<Self> {
        Some(Self {
            check: check.clone(),
            standard: Standard::of(check)?,
            sources: BTreeMap::new(),
            searches: BTreeMap::new(),
            has_round_trip: false,
            failed_at: Time::ZERO,
        })
    }

    /// Whether an attempt of a path went wrong.
    pub(super) fn finds_flaw(&self, host: &Arc<Record>, path: &CheckPath) -> bool {
        path.attempts.iter().any(|attempt| {
            let mut results =
                Impairment::ALL.iter().filter_map(|of| self.standard.result(*of, host, attempt));
            results.any(|result| result.is_bad())
        })
    }

    /// Adds the new attempts of a host that began `after` a time.
    pub(super) fn add(&mut self, host: &Arc<Record>, path: &CheckPath, after: Time) {
        let before = self.sources.remove(&host.name).filter(|of| of.host.instance == host.instance);
        let attempts = path.since(before.as_ref().map(|before| before.count));
        let signs = latest_signs(path, before.map(|before| before.signs).unwrap_or_default());
        for attempt in attempts.iter().filter(|attempt| attempt.at > after) {
            self.has_round_trip |= attempt.round_trip.is_some();
            let mut attempt = *attempt;
            if let Some(timed) = attempt.round_trip.as_mut().filter(|_| path.is_young) {
                timed.exceeded =
                    timed.exceeded.filter(|_| !self.is_baseline_nearby(host, timed.took));
            }
            for impairment in Impairment::ALL {
                if self.can_judge(impairment, path)
                    && let Some(result) = self.standard.result(impairment, host, &attempt)
                {
                    let search = self.search(impairment);
                    search.add_host(host, attempt.at);
                    search.add(result);
                }
            }
        }
        let source = Source {
            host: Arc::clone(host),
            count: path.count,
            baseline: path.baseline.map(LatencyCode::decode),
            second: path.baselines.round_trip.second,
            is_young: path.is_young,
            signs,
        };
        self.sources.insert(host.name.clone(), source);
    }

    /// Whether a path would show an impairment. Otherwise its attempts would look like a repair.
    fn can_judge(&self, impairment: Impairment, path: &CheckPath) -> bool {
        match impairment {
            Impairment::Loss => true,
            // A path without recent requests says nothing about them.
            Impairment::Errors | Impairment::DeadAddress => path.requests > 0,
            _ => path.baseline.is_some() || self.standard.has_limit(impairment),
        }
    }

    fn search(&mut self, impairment: Impairment) -> &mut HostSearch {
        let stretch = if impairment == Impairment::Errors { ERRORS_STRETCH } else { 1 };
        self.searches
            .entry(impairment)
            .or_insert_with(|| HostSearch::new(stretch * check_path::stretch(&self.check)))
    }

    /// Whether a host of the same zone knows a round trip as its second usual one.
    fn is_baseline_nearby(&self, host: &Record, round_trip: LatencyCode) -> bool {
        let zone = host.labels.value("zone");
        let near = self.sources.values().filter(|other| other.host.labels.value("zone") == zone);
        let mut seconds = near.filter_map(|other| other.second);
        seconds.any(|second| check_path::times_like(second).contains(&round_trip))
    }

    /// Tests the causes again. Returns whether any flaw is left.
    pub(super) fn update(&mut self, now: Time) -> bool {
        let limit = self.standard.limits.loss();
        for (impairment, search) in &mut self.searches {
            search.forget_old(now);
            let chance = match (impairment, limit) {
                (Impairment::Loss, Some(limit)) => stalled_share(limit).max(MODEL.lossy_min),
                (Impairment::Errors, _) => ERRORS_BY_CHANCE,
                _ => MODEL.healthy_min,
            };
            if has_signs(search) {
                let prior =
                    if *impairment == Impairment::Errors { Prior::Service } else { Prior::Neither };
                search.update(suspects(search), prior, chance, now);
            }
            if search.has_ended() {
                search.clear();
            }
        }
        self.sources.retain(|name, _| {
            self.searches.values().any(|search| search.hosts().any(|host| host.name == *name))
        });
        self.searches.values().any(|search| search.results().iter().any(HostResult::is_bad))
    }

    /// Whether a cause may be about to become an incident, or is one.
    pub(super) fn is_suspect(&self) -> bool {
        self.searches.values().any(|search| has_signs(search) && !search.fit.is_over())
    }

    /// Whether this host has lately lost packets.
    pub(super) fn has_loss(&self, host: &NodeName) -> bool {
        let search = self.searches.get(&Impairment::Loss);
        search.is_some_and(|search| search.fit.nats >= MODEL.opens && search.blames(host))
    }

    /// Whether the loss makes more results fail than chance does. Only recent attempts count, because
    /// none is answered in an outage.
    pub(super) fn has_heavy_loss(&self, now: Time) -> bool {
        let Some(search) = self.searches.get(&Impairment::Loss) else { return false };
        // The loss may just have grown.
        let recent = [CHECKS_MISSING_MAX, CHECKS_MISSING_MAX / 2]
            .map(|time| results_since(search, now.back(time)));
        let shares = recent.map(|results| results.failed / results.all.max(1.0));
        shares[0].max(shares[1]).powi(TRIES_OF_FAILURE) >= MODEL.fails_by_chance_min
    }

    /// Whether so many requests fail that several in a row do by chance.
    pub(super) fn explains_failures(&self, now: Time) -> bool {
        let Some(search) = self.searches.get(&Impairment::Errors) else { return false };
        let recent = now.back(search.window() / ERRORS_STRETCH);
        let RecentResults { failed, all } = results_since(search, recent);
        let has_single = search.blamed_results().any(|one| one.at >= recent && one.bad == 1.0);
        has_single && failed < ERRORS_MAX * all
    }

    /// Notes that the check has the incident of a failure. Its errors count again if they outlast that.
    pub(super) fn note_failure(&mut self, impairment: Impairment, now: Time) {
        match impairment {
            Impairment::Errors => self.failed_at = now,
            _ => self.clear(impairment),
        }
    }

    /// Forgets the attempts, because another fault explains them.
    pub(super) fn clear(&mut self, impairment: Impairment) {
        self.searches.entry(impairment).and_modify(HostSearch::clear);
    }

    /// The same for the attempts of one host.
    pub(super) fn forget_host(&mut self, impairment: Impairment, host: &NodeName) {
        self.searches.entry(impairment).and_modify(|search| search.forget_host(host));
    }

    /// `None` if chance explains the attempts, or their cause is over.
    pub(super) fn cause(&self, impairment: Impairment, now: Time) -> Option<Cause> {
        let search = self.searches.get(&impairment).filter(|search| has_signs(search))?;
        let fit = &search.fit;
        if fit.nats < MODEL.explains || fit.is_over() {
            return None;
        }
        let since = search.first_bad(now)?;
        let bad: Vec<_> = search
            .blamed_results()
            .filter(|result| result.is_bad() && result.at >= since)
            .collect();
        let last_sign = bad.last()?.at;
        let mut delays: Vec<_> = bad.iter().filter_map(|result| result.slow).collect();
        delays.sort_unstable();
        let (blamed, spared): (Vec<_>, Vec<_>) =
            search.hosts().partition(|host| search.blames(&host.name));
        let facts = ImpairedCheck {
            check: self.check.clone(),
            hosts: blamed.iter().map(|host| host.name.clone()).collect(),
            measured: blamed.len() + spared.len(),
            scope: scope(&blamed, &spared),
            is_of_site: false,
            results: match impairment {
                Impairment::Errors => results_since(search, since),
                _ => RecentResults { failed: fit.bad, all: fit.all },
            },
            delay: delays.get(delays.len() / 2).copied(),
            has_limit: self.standard.has_limit(impairment),
            signs: self.sources.get(&bad.last()?.host.name)?.signs,
            has_round_trip: self.has_round_trip,
        };
        let good = search.blamed_results().filter(|result| !result.is_bad() && result.at < since);
        let mut cause = Cause {
            impairment,
            facts,
            since,
            worked_at: good.map(|result| result.at).max(),
            last_sign,
            nats: fit.nats,
            lead: search.lead,
            witnesses: bad.iter().map(|result| Arc::clone(&result.host)).collect(),
            hold: None,
            has_faded: false,
        };
        self.weigh(impairment, search, &delays, &mut cause);
        let is_spread = self.is_spread(impairment, &bad, &cause.facts);
        if fit.nats < MODEL.opens || !is_spread || last_sign.since(since) < CHECKS_MISSING_MAX {
            cause.hold = Some(Hold::MayBeChance);
        } else if !fit.goes_on() || last_sign < self.failed_at {
            cause.hold = Some(Hold::MayBeOver);
        }
        Some(cause)
    }

    /// Whether bad results are too many, and too far apart, for one or two short events.
    fn is_spread(
        &self,
        impairment: Impairment,
        bad: &[&HostResult],
        facts: &ImpairedCheck,
    ) -> bool {
        if impairment == Impairment::Errors {
            // Within one step, all hosts meet the same short outage.
            let step = self.searches[&impairment].length_of(1);
            let mut times: Vec<_> = bad.iter().map(|result| result.at).collect();
            times.dedup_by(|next, first| next.since(*first) < step);
            return times.len() >= SIGNS_MIN;
        }
        let is_young =
            facts.hosts.iter().filter_map(|host| self.sources.get(host)).all(|of| of.is_young);
        let needs_more = is_young && impairment == Impairment::SlowPath && !facts.has_limit;
        let steps = bad.chunk_by(|one, next| next.at.since(one.at) < MODEL.step / 2).count();
        (steps >= SIGNS_MIN || bad.len() >= SIGNS_MIN * facts.measured)
            && (!needs_more || bad.len() >= YOUNG_SIGNS_MIN)
    }

    /// Adds to a cause whether applications feel it.
    fn weigh(
        &self,
        impairment: Impairment,
        search: &HostSearch,
        delays: &[Delay],
        cause: &mut Cause,
    ) {
        let fit = &search.fit;
        let share = cause.facts.results.failed / cause.facts.results.all;
        let share_min = match impairment {
            Impairment::Loss => 0.0,
            Impairment::Errors | Impairment::DeadAddress => ERRORS_HIGH_IMPACT,
            // A service or a device that is slow now and then still works.
            Impairment::SlowPath | Impairment::SlowAnswer | Impairment::SlowLookUp => MODEL.most,
        };
        if share < share_min {
            cause.hold = Some(Hold::TooMild);
            cause.has_faded = share < share_min / 2.0;
            return;
        }
        let has_limit = cause.facts.has_limit;
        if has_limit || !matches!(impairment, Impairment::Loss | Impairment::SlowPath) {
            let lasts_min = match cause.facts.delay.filter(|_| !has_limit) {
                Some(Delay { took, baseline }) => impact::answer_lasting(took, baseline),
                None => EXCESS_LASTS_MIN,
            };
            let lasted = search.length_of(fit.latest_episode().len());
            cause.hold = (lasted < lasts_min).then_some(Hold::NotLasting);
            return;
        }
        let impact = Impact {
            attempts: fit.all,
            stalled: if impairment == Impairment::Loss { fit.bad } else { 0.0 },
            slowness: delays.iter().map(|delay| impact::slowness(delay.took, delay.baseline)).sum(),
            packets: PACKETS.into(),
            activity: fit.activity(),
            ..Impact::default()
        };
        let blamed = self.sources.iter().filter(|(host, _)| search.blames(host));
        let tolerance = Tolerance::new(blamed.filter_map(|(_, source)| source.baseline));
        cause.hold = Hold::for_impact(&impact, tolerance);
        cause.has_faded = impact.has_faded(tolerance);
    }
}

/// The signs of a path. Those that its attempts lack stay as they were `before`.
fn latest_signs(path: &CheckPath, before: PathSigns) -> PathSigns {
    let error = path.attempts.iter().rev().find_map(|attempt| {
        let is_accepted = attempt.is_accepted;
        Some(RequestError { failure: attempt.failure?, status: path.error_status, is_accepted })
    });
    PathSigns {
        error: error.or(before.error),
        dead_address: path.dead_address.or(before.dead_address),
        new_address: path.new_address(),
        may_hide_loss: path.attempts.iter().any(|attempt| attempt.may_hide_loss),
    }
}

/// A single flaw is not worth a search.
fn has_signs(search: &HostSearch) -> bool {
    search.results().iter().filter(|result| result.is_bad()).nth(1).is_some()
}

/// The hosts that have far more bad results than the others. Each host has some by chance.
fn suspects(search: &HostSearch) -> BTreeSet<NodeName> {
    let mut counts: BTreeMap<&NodeName, f64> = BTreeMap::new();
    for result in search.results() {
        *counts.entry(&result.host.name).or_default() += result.bad;
    }
    let least = counts.values().copied().fold(0.0, f64::max) * (1.0 - MODEL.most);
    counts.into_iter().filter(|(_, bad)| *bad > least).map(|(host, _)| host.clone()).collect()
}

fn scope(blamed: &[&Record], spared: &[&Record]) -> CheckLocation {
    if spared.is_empty() {
        return CheckLocation::Service;
    }
    if blamed.len() == 1 {
        return CheckLocation::Host;
    }
    let [blamed, spared] =
        [blamed, spared].map(|hosts| Vec::from_iter(hosts.iter().map(|host| &host.labels)));
    common_label(&blamed, &spared).map_or(CheckLocation::Way, CheckLocation::Label)
}

/// The share of bad results since a time, also those between the episodes of a cause.
fn results_since(search: &HostSearch, since: Time) -> RecentResults {
    let results = search.blamed_results().filter(|result| result.at >= since);
    RecentResults {
        failed: results.clone().map(|one| one.bad).sum(),
        all: results.map(|one| one.all).sum(),
    }
}

/// The share of the round trips that suffer from this share of lost packets.
fn stalled_share(loss: f64) -> f64 {
    1.0 - (1.0 - loss).powi(PACKETS)
}
