//! The paths from hosts to a service that works. Their attempts get the same test and the same
//! measure of harm as those of pairs, for each [`Impairment`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use canary_core::check_path::{self, CheckPath, PathAttempt, Timed};
use canary_core::reach::Limits;
use canary_core::{Instance, LatencyCode, NodeName, Record, ServiceCheck, Time};

use super::failing::common_label;
use super::search::{HostResult, HostSearch, Prior};
use crate::model::MODEL;
use crate::model::harm::{self, Harm, Tolerance};
use crate::model::limits::{CHECKS_MISSING_MAX, EXCESS_LASTS_MIN};
use crate::types::facts::Hold;
use crate::types::facts::service_check::{Delay, ImpairedCheck, Impairment, RecentResults, Scope};

pub(super) const IMPAIRMENTS: [Impairment; 3] =
    [Impairment::Loss, Impairment::SlowPath, Impairment::SlowAnswer];
/// A round trip can lose the request or the answer.
const PACKETS: i32 = 2;
/// A check has failed after two measurements, each of which sends its first packet three times.
const TRIES_OF_FAILURE: i32 = 6;
/// A host measures a service seldom, so one break of a second spoils a large share of its attempts.
/// A cause must show at so many times that are further apart than a measurement takes.
const SIGNS_MIN: usize = 4;

/// The recent attempts of all hosts for a check that has had a flaw.
#[derive(Debug)]
pub(super) struct Paths {
    pub(super) check: ServiceCheck,
    limits: Limits,
    sources: BTreeMap<NodeName, Source>,
    searches: BTreeMap<Impairment, HostSearch>,
    has_round_trip: bool,
}

/// The latest path of one host.
#[derive(Debug)]
struct Source {
    instance: Instance,
    count: u8,
    usual: Option<Duration>,
}

/// The best cause of one impairment of one check.
#[derive(Debug)]
pub(super) struct Cause {
    pub(super) facts: ImpairedCheck,
    pub(super) since: Time,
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
            limits: check_path::limits(check)?,
            sources: BTreeMap::new(),
            searches: BTreeMap::new(),
            has_round_trip: false,
        })
    }

    /// Whether an attempt of a path went wrong.
    pub(super) fn finds_flaw(&self, host: &Arc<Record>, path: &CheckPath) -> bool {
        path.attempts.iter().any(|attempt| {
            let mut results = IMPAIRMENTS.iter().filter_map(|of| self.result(*of, host, attempt));
            results.any(|result| result.is_bad())
        })
    }

    /// Adds the new attempts of a host that began `after` a time.
    pub(super) fn add(&mut self, host: &Arc<Record>, path: &CheckPath, after: Time) {
        let usual = path.usual.map(LatencyCode::decode);
        let source = Source { instance: host.instance, count: path.count, usual };
        let before = self.sources.insert(host.name.clone(), source);
        let read = before.filter(|before| before.instance == host.instance).map(|of| of.count);
        for attempt in path.since(read).iter().filter(|attempt| attempt.at > after) {
            self.has_round_trip |= attempt.round_trip.is_some();
            for impairment in IMPAIRMENTS {
                let Some(result) = self.result(impairment, host, attempt) else { continue };
                let search = self.searches.entry(impairment).or_default();
                search.add_host(host, attempt.at);
                search.add(result);
            }
        }
    }

    /// An attempt as evidence about one impairment. `None` if it shows nothing about that.
    fn result(
        &self,
        impairment: Impairment,
        host: &Arc<Record>,
        attempt: &PathAttempt,
    ) -> Option<HostResult> {
        if attempt.failure.is_some() {
            return None;
        }
        let good = HostResult::new(host, attempt.at, false);
        let round_trips = check_path::round_trips(&self.check);
        let slow = match (impairment, self.limits.rtt) {
            (Impairment::Loss, _) => {
                let bad = attempt.lost.min(round_trips).into();
                return Some(HostResult { bad, all: round_trips.into(), ..good });
            }
            (Impairment::SlowPath, Some(limit)) => {
                let took = total(attempt, round_trips)?;
                (took > limit).then_some(Delay { took, usual: limit })
            }
            (Impairment::SlowPath, None) => delay(attempt.round_trip?),
            (Impairment::SlowAnswer, Some(_)) => return None,
            (Impairment::SlowAnswer, None) => delay(attempt.answer?)
                .filter(|delay| harm::answer_slowness(delay.took, delay.usual) >= 1.0),
        };
        Some(HostResult { bad: slow.is_some().into(), slow, ..good })
    }

    /// Tests the causes again. Returns whether any flaw is left.
    pub(super) fn update(&mut self, now: Time) -> bool {
        let limit = self.limits.loss();
        for (impairment, search) in &mut self.searches {
            search.forget_old(now);
            let chance = match (impairment, limit) {
                (Impairment::Loss, Some(limit)) => stalled_share(limit).max(MODEL.lossy_min),
                _ => MODEL.healthy_min,
            };
            if has_signs(search) {
                search.update(suspects(search), Prior::Neither, chance, now);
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

    /// Whether this host suffers from a loss that makes more results fail than chance does. Only recent
    /// attempts count, because none is answered in an outage.
    pub(super) fn explains_timeouts(&self, host: &NodeName, now: Time) -> bool {
        let Some(search) = self.searches.get(&Impairment::Loss) else { return false };
        let recent = search.blamed_results().filter(|one| now.since(one.at) <= CHECKS_MISSING_MAX);
        let lost: f64 = recent.clone().map(|result| result.bad).sum();
        let all: f64 = recent.map(|result| result.all).sum();
        let failing = (lost / all.max(1.0)).powi(TRIES_OF_FAILURE);
        search.fit.nats >= MODEL.opens
            && search.blames(host)
            && failing >= MODEL.fails_by_chance_min
    }

    /// Forgets the attempts, because another fault explains them.
    pub(super) fn clear(&mut self, impairment: Impairment) {
        self.searches.entry(impairment).and_modify(HostSearch::clear);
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
            results: RecentResults { failed: fit.bad, all: fit.all },
            delay: delays.get(delays.len() / 2).copied(),
            has_limit: match impairment {
                Impairment::Loss => self.limits.loss().is_some(),
                _ => self.limits.rtt.is_some(),
            },
            has_round_trip: self.has_round_trip,
        };
        let mut cause = Cause {
            facts,
            since,
            last_sign,
            nats: fit.nats,
            lead: search.lead,
            witnesses: bad.iter().map(|result| Arc::clone(&result.host)).collect(),
            hold: None,
            has_faded: false,
        };
        self.weigh(impairment, search, &delays, &mut cause);
        let steps = bad.chunk_by(|one, next| next.at.since(one.at) < MODEL.step / 2).count();
        let is_spread = steps >= SIGNS_MIN || bad.len() >= SIGNS_MIN * cause.facts.measured;
        if fit.nats < MODEL.opens || !is_spread || last_sign.since(since) < CHECKS_MISSING_MAX {
            cause.hold = Some(Hold::MayBeChance);
        } else if !fit.goes_on() {
            cause.hold = Some(Hold::MayBeOver);
        }
        Some(cause)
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
        // A service or a device that is slow now and then still works.
        let share = if impairment == Impairment::Loss { 1.0 } else { fit.bad / fit.all };
        if share < MODEL.most {
            cause.hold = Some(Hold::TooMild);
            cause.has_faded = share < MODEL.most / 2.0;
            return;
        }
        let has_limit = cause.facts.has_limit;
        if has_limit || impairment == Impairment::SlowAnswer {
            let lasts_min = match cause.facts.delay.filter(|_| !has_limit) {
                Some(Delay { took, usual }) => harm::answer_lasting(took, usual),
                None => EXCESS_LASTS_MIN,
            };
            let lasted = MODEL.step * fit.latest_episode().len() as u32;
            cause.hold = (lasted < lasts_min).then_some(Hold::NotLasting);
            return;
        }
        let harm = Harm {
            attempts: fit.all,
            stalled: if impairment == Impairment::Loss { fit.bad } else { 0.0 },
            slowness: delays.iter().map(|delay| harm::slowness(delay.took, delay.usual)).sum(),
            packets: PACKETS.into(),
            activity: fit.activity(),
            ..Harm::default()
        };
        let blamed = self.sources.iter().filter(|(host, _)| search.blames(host));
        let tolerance = Tolerance::new(blamed.filter_map(|(_, source)| source.usual));
        cause.hold = Hold::for_harm(&harm, tolerance);
        cause.has_faded = harm.has_faded(tolerance);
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

fn scope(blamed: &[&Record], spared: &[&Record]) -> Scope {
    if spared.is_empty() {
        return Scope::Service;
    }
    if blamed.len() == 1 {
        return Scope::Host;
    }
    let [blamed, spared] =
        [blamed, spared].map(|hosts| Vec::from_iter(hosts.iter().map(|host| &host.labels)));
    common_label(&blamed, &spared).map_or(Scope::Way, Scope::Label)
}

fn delay(timed: Timed) -> Option<Delay> {
    Some(Delay { took: timed.took.decode(), usual: timed.exceeded?.decode() })
}

/// The time until the answer. `None` if the attempt waited for a lost packet.
fn total(attempt: &PathAttempt, round_trips: u8) -> Option<Duration> {
    let of_network = attempt.round_trip.map(|timed| timed.took.decode() * round_trips.into());
    let of_server = attempt.answer.map(|timed| timed.took.decode());
    let parts = of_network.into_iter().chain(of_server);
    parts.reduce(|one, other| one + other).filter(|_| attempt.lost == 0)
}

/// The share of the round trips that suffer from this share of lost packets.
fn stalled_share(loss: f64) -> f64 {
    1.0 - (1.0 - loss).powi(PACKETS)
}
