//! Finds faults of held connections that last: lost beats, and bursts that fail or are slow.
//!
//! Each symptom is searched separately. Its results on all direct connections are the trials, and
//! the locations that explain them are the faults. Results from the time of an incident of the
//! probes do not count. Each fault is shown as a fact, and some also become findings.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::pulse::{BEAT, Bursts};
use canary_core::{Snapshot, Time};

use super::baseline_loss::{self, BaselineLoss, BeatSum};
use super::explanations::Explanations;
use super::findings::finding;
use super::graph::{ConnectionGraph, Edge};
use super::locate::{LocatedCause, Locator, RATE_MAX, Subject, Trials};
use super::sources::{BeatCount, kept_since};
use crate::find::search::fit::{Fit, TimedCount};
use crate::model::MODEL;
use crate::model::impact::{Impact, SAMPLED_PATHS, Tolerance};
use crate::read::matrix::Matrix;
use crate::types::clock::wall;
use crate::types::facts::pulse::{FactKind, LastingFault, Location, PulseSymptom};
use crate::types::facts::{Doubt, Hold, Statement};
use crate::types::finding::Finding;
use crate::types::incident::{Kind, Spread};

/// From this loss on, bursts are not judged: single packets are lost too, and the probes find the
/// cause.
const LOSS_OF_PROBES: f64 = 0.02;
/// A burst is slow if it takes so many times as long as usual.
const SLOW_BURST_FACTOR: u32 = 10;
/// The baseline time of a burst counts as at least this long, so that small delays are never slow.
const BASELINE_BURST_MIN: Duration = Duration::from_micros(500);
/// The most causes of each symptom. Each line that always loses packets is one.
const CAUSES_MAX: usize = 12;
/// The probes say more about a fault that both can see, so they get this time to name it.
const PROBES_FIRST: Duration = Duration::from_secs(20);
/// They also see all paths of a group, and the pulse only a few. So a loss of a group lasts at least
/// this long, and counts as at most of this size.
const GROUP_LASTS_MIN: Duration = Duration::from_secs(40);
const GROUP_SIZE_MAX: f64 = 2.0;

/// The search of one judgement.
pub(super) struct LastingSearch<'a> {
    pub(super) locator: &'a Locator<'a>,
    pub(super) explanations: &'a Explanations,
    /// The faults of the previous judgement. They need less evidence.
    pub(super) before: &'a [LastingFault],
    pub(super) matrix: &'a Matrix,
    pub(super) snapshot: &'a Snapshot,
}

impl LastingSearch<'_> {
    /// The faults that no incident of the probes explains. The record learns the beats of this bot
    /// that no fault has harmed.
    pub(super) fn find(&self, baseline: &mut BaselineLoss) -> Vec<LastingFault> {
        let graph = self.locator.graph;
        let results = UnexplainedResults::new(graph, self.explanations, kept_since(self.snapshot));
        let mut faults = Vec::new();
        for symptom in [PulseSymptom::BurstsFail, PulseSymptom::BurstsSlow] {
            for cause in causes(self.locator, results.burst_trials(symptom), Subject::Connections) {
                faults.extend(self.burst_fault(symptom, &cause));
            }
        }
        let mut impacted = BTreeSet::new();
        for cause in causes(self.locator, results.loss_trials(), Subject::Beats) {
            let Some(fault) = self.loss_fault(&cause, &results) else { continue };
            if fault.has_impact {
                impacted.extend(cause.edges);
            }
            faults.push(fault);
        }
        let now = self.snapshot.now.time;
        for (index, edge) in graph.direct.iter().enumerate() {
            if *graph.name(edge.from) == self.snapshot.me.name {
                let record = baseline.of_path(graph.name(edge.to), now);
                if impacted.contains(&index) {
                    record.skip_until(now);
                }
                record.learn(results.all_counts(index), now);
            }
        }
        faults
    }

    fn burst_fault(&self, symptom: PulseSymptom, cause: &LocatedCause) -> Option<LastingFault> {
        let is_clear = cause.rate >= RATE_MAX && cause.value >= MODEL.opens;
        if !is_clear && !self.before.iter().any(|fault| fault.is_at(symptom, cause)) {
            return None;
        }
        let graph = self.locator.graph;
        let fault = LastingFault::new(symptom, cause, self.tolerance(cause, &cause.edges));
        // The longer a path is, the slower may be its narrowest link.
        let times = cause.edges.iter().filter_map(|edge| burst_time(&graph.direct[*edge]));
        let time = times.max().unwrap_or_default().mul_f64(1.0 - fault.tolerance.length());
        let is_slow_host = self.has_neighbours(cause) && time > slow_burst_time(graph);
        Some(LastingFault {
            has_impact: symptom == PulseSymptom::BurstsFail || is_slow_host,
            ..fault
        })
    }

    fn loss_fault(
        &self,
        cause: &LocatedCause,
        results: &UnexplainedResults<'_>,
    ) -> Option<LastingFault> {
        let recent: Vec<_> = cause.edges.iter().flat_map(|edge| results.counts(*edge)).collect();
        let loss = present_loss(&recent)?;
        let mut lossy = cause.edges.clone();
        lossy.retain(|edge| results.counts(*edge).any(|count| count.lost > 0.0));
        let before = self.before.iter().find(|fault| fault.is_at(PulseSymptom::Loss, cause));
        // An impact keeps its limits, because new connections have no record from before it.
        let tolerance = match before {
            Some(before) if before.has_impact && before.hold.is_none() => before.tolerance,
            _ => self.tolerance(cause, &lossy),
        };
        let is_clear = loss.rate >= tolerance.noticed_loss()
            && cause.lead >= MODEL.lead_sure
            && cause.value >= MODEL.opens;
        if !is_clear && before.is_none() {
            return None;
        }
        let counts = cause.edges.iter().flat_map(|edge| results.all_counts(*edge));
        let fit = fit_loss(counts, cause.rate_elsewhere, self.snapshot);
        let impact = Impact {
            attempts: fit.all / BEAT.as_secs_f64(),
            stalled: fit.bad,
            activity: fit.activity(),
            ..Impact::default()
        };
        let began = self.snapshot.now.time.back(fit.quiet() + impact.activity.span);
        Some(LastingFault {
            share: loss.rate,
            lost: fit.bad,
            since: Some(loss.since.min(began)),
            latest: Some(loss.latest),
            has_impact: !fit.is_over() && !impact.has_faded(tolerance),
            hold: loss_hold(&cause.location, &fit, &impact, tolerance),
            ..LastingFault::new(PulseSymptom::Loss, cause, tolerance)
        })
    }

    /// The limits of a cause, by the records of the connections that `suffer`.
    fn tolerance(&self, cause: &LocatedCause, suffer: &[usize]) -> Tolerance {
        let graph = self.locator.graph;
        let mut paths = Vec::new();
        for edge in suffer.iter().step_by(suffer.len() / SAMPLED_PATHS + 1) {
            paths.push(graph.direct[*edge].ends().map(|node| graph.name(node)));
        }
        let baseline = baseline_loss::published(&paths, self.snapshot);
        let by_length = self.matrix.tolerance(paths.into_iter(), self.snapshot);
        let tolerance = by_length.with_record(baseline.lost, baseline.beats);
        if self.has_neighbours(cause) { tolerance.of_one_host() } else { tolerance }
    }

    /// Whether a cause is one host, and others share its zone.
    fn has_neighbours(&self, cause: &LocatedCause) -> bool {
        matches!(&cause.location, Location::Node(host) if !self.matrix.is_alone_in_zone(host))
    }
}

fn loss_hold(
    location: &Location,
    fit: &Fit,
    impact: &Impact,
    tolerance: Tolerance,
) -> Option<Hold> {
    let size = impact.size(tolerance);
    let lasts_min = match location {
        Location::Node(_) => tolerance.lasting_for(size),
        _ => tolerance.lasting_for(size.min(GROUP_SIZE_MAX)).max(GROUP_LASTS_MIN),
    };
    if !impact.exceeds(tolerance) {
        Some(Hold::TooMild)
    } else if fit.nats < MODEL.opens || !fit.goes_on() {
        Some(Hold::MayBeChance)
    } else {
        (impact.activity.active < lasts_min).then_some(Hold::NotLasting)
    }
}

/// The results of the direct connections, without those that an incident of the probes explains.
struct UnexplainedResults<'a> {
    graph: &'a ConnectionGraph<'a>,
    /// For each direct connection, the end of its latest incident.
    explained_until: Vec<Time>,
    /// Only the results from this time on choose a location.
    recent_since: Time,
}

impl<'a> UnexplainedResults<'a> {
    fn new(
        graph: &'a ConnectionGraph<'a>,
        explanations: &Explanations,
        recent_since: Time,
    ) -> Self {
        let pairs = graph.direct.iter().map(|edge| [graph.name(edge.from), graph.name(edge.to)]);
        let explained_until = pairs.map(|pair| explanations.until(pair)).collect();
        Self { graph, explained_until, recent_since }
    }

    fn counts(&self, edge: usize) -> impl Iterator<Item = &'a BeatCount> {
        self.all_counts(edge).filter(|count| count.period.end >= self.recent_since)
    }

    fn all_counts(&self, edge: usize) -> impl Iterator<Item = &'a BeatCount> {
        let explained_until = self.explained_until[edge];
        let counts = self.graph.direct[edge].counts.iter();
        counts.filter(move |count| count.period.start > explained_until)
    }

    /// Each beat is one trial.
    fn loss_trials(&self) -> Vec<Trials> {
        let chance = MODEL.pulse_by_chance_min;
        let sums = (0..self.graph.direct.len()).map(|edge| BeatSum::new(self.counts(edge)));
        sums.map(|sum| Trials { bad: sum.lost, all: sum.beats, chance }).collect()
    }

    /// The latest bursts of a connection together are one trial.
    fn burst_trials(&self, symptom: PulseSymptom) -> Vec<Trials> {
        let slow_above = slow_burst_time(self.graph);
        let mut trials = vec![Trials::NONE; self.graph.direct.len()];
        for (index, edge) in self.graph.direct.iter().enumerate() {
            let Some(chance) = self.burst_chance(index) else { continue };
            let is_bad = match edge.connection.bursts {
                Bursts::Fail => symptom == PulseSymptom::BurstsFail,
                Bursts::Take(time) => symptom == PulseSymptom::BurstsSlow && time > slow_above,
                _ => false,
            };
            trials[index] = if is_bad { Trials::one_bad(chance) } else { Trials::one_good(chance) };
        }
        trials
    }

    /// The probability that the ordinary loss of a connection spoils all its latest bursts. `None`
    /// if these bursts do not count.
    fn burst_chance(&self, index: usize) -> Option<f64> {
        let edge = &self.graph.direct[index];
        let latest = BeatSum::new(edge.counts.iter().rev().take(Bursts::COUNT));
        let loss = latest.lost / latest.beats.max(1.0);
        // Bursts from the time of an incident belong to it.
        let is_explained = self.all_counts(index).count() < edge.counts.len().min(Bursts::COUNT);
        if !self.graph.is_open(edge) || loss >= LOSS_OF_PROBES || is_explained {
            return None;
        }
        let by_loss = (loss * Bursts::PACKETS as f64).powi(Bursts::COUNT as i32);
        Some(by_loss.max(MODEL.pulse_by_chance_min))
    }
}

/// A slow burst takes longer than this. The lower quartile of all connections is the baseline time: it
/// stays low even if most of them are slow.
fn slow_burst_time(graph: &ConnectionGraph<'_>) -> Duration {
    let mut times: Vec<_> = graph.direct.iter().filter_map(burst_time).collect();
    times.sort_unstable();
    let quartile = times.get(times.len() / 4).copied().unwrap_or_default();
    quartile.max(BASELINE_BURST_MIN) * SLOW_BURST_FACTOR
}

fn burst_time(edge: &Edge<'_>) -> Option<Duration> {
    if let Bursts::Take(excess) = edge.connection.bursts { Some(excess) } else { None }
}

/// The best causes, each given the earlier ones. A cause that fits only some of its connections,
/// such as one of several parallel links, ends the list: any node could be blamed for a part of it.
fn causes(locator: &Locator<'_>, mut trials: Vec<Trials>, subject: Subject) -> Vec<LocatedCause> {
    let mut causes = Vec::new();
    while causes.len() < CAUSES_MAX
        && let Some(cause) = locator.best(&trials, subject)
        && cause.is_even
    {
        // A shared cause is the background of additional ones. The connections of any other cause are
        // left out, because they would hide such a background.
        let is_shared = matches!(cause.location, Location::Everywhere | Location::Between(_));
        for edge in &cause.edges {
            if is_shared {
                trials[*edge].chance = (cause.rate * MODEL.unevenness).min(RATE_MAX);
            } else {
                trials[*edge] = Trials::NONE;
            }
        }
        causes.push(cause);
    }
    causes
}

struct PresentLoss {
    since: Time,
    latest: Time,
    /// The share of the beats that were lost, from the first lost beat to the last one.
    rate: f64,
}

/// The loss in these counts. `None` if it was a single moment, or is over.
fn present_loss(counts: &[&BeatCount]) -> Option<PresentLoss> {
    let counts = counts.iter().copied();
    let lossy = counts.clone().filter(|count| count.lost > 0.0).map(|count| &count.period);
    let first = lossy.clone().min_by_key(|period| period.end)?;
    let last = lossy.max_by_key(|period| period.start)?;
    let since_first = BeatSum::new(counts.clone().filter(|count| count.period.end >= first.end));
    let after_last = BeatSum::new(counts.filter(|count| count.period.start > last.start));
    let rate = since_first.lost / (since_first.beats - after_last.beats);
    let has_lasted = last.start >= first.end + MODEL.lasts;
    // Each beat that arrives is about `rate` nats of evidence for health.
    let is_over = after_last.beats * rate >= MODEL.closes;
    (has_lasted && !is_over).then_some(PresentLoss { since: first.start, latest: last.start, rate })
}

/// When more than `baseline_loss` was lost, by the test of the probes. The beats of one second count as
/// one attempt, so that the rates are those of probes.
fn fit_loss<'a>(
    counts: impl Iterator<Item = &'a BeatCount>,
    baseline_loss: f64,
    snapshot: &Snapshot,
) -> Fit {
    let beat_seconds = BEAT.as_secs_f64();
    let attempts = counts.map(|count| TimedCount {
        at: count.period.end,
        bad: count.lost,
        all: count.beats * beat_seconds,
    });
    let chance = MODEL.pulse_by_chance_max.min(baseline_loss / beat_seconds);
    Fit::from_counts(attempts, chance, snapshot.publish_interval, snapshot.now.time)
}

impl LastingFault {
    fn new(symptom: PulseSymptom, cause: &LocatedCause, tolerance: Tolerance) -> Self {
        Self {
            symptom,
            location: cause.location.clone(),
            labels: cause.labels.clone(),
            direction: cause.direction,
            share: cause.rate,
            lost: 0.0,
            path_count: cause.edges.len(),
            since: None,
            latest: None,
            has_rival: cause.lead < MODEL.lead_sure,
            tolerance,
            has_impact: false,
            hold: None,
        }
    }

    /// Whether it is this symptom at the location of a cause. The nodes of a line may change.
    fn is_at(&self, symptom: PulseSymptom, cause: &LocatedCause) -> bool {
        let is_same_line = self.labels.is_some() && self.labels == cause.labels;
        self.symptom == symptom && (is_same_line || self.location == cause.location)
    }

    pub(super) fn fact_kind(&self) -> FactKind {
        match self.symptom {
            PulseSymptom::Loss => FactKind::Loss,
            PulseSymptom::BurstsFail | PulseSymptom::BurstsSlow => FactKind::Bursts,
        }
    }

    /// `None` if a working path may be as bad. A loss on one path is left to the probes, because its
    /// few connections may all take the same one of several parallel links.
    pub(super) fn finding(&self, snapshot: &Snapshot) -> Option<Finding> {
        if let Location::Node(name) = &self.location
            && *name != snapshot.me.name
            && snapshot.member(name).is_none()
        {
            return None;
        }
        if !self.has_impact {
            return None;
        }
        let (kind, lasts_min): (fn(Spread) -> Kind, _) = match (self.symptom, &self.location) {
            (PulseSymptom::Loss, Location::Path(_)) if snapshot.nodes().count() > 1 => return None,
            (PulseSymptom::Loss, _) => (Kind::BeatsLost, PROBES_FIRST),
            _ => (Kind::TransfersSlow, PROBES_FIRST.max(self.tolerance.lasting_for(1.0))),
        };
        let mut found = Finding {
            since: self.since.map(|since| wall(since, snapshot.now)),
            last_sign: self.latest.map(|latest| wall(latest, snapshot.now)),
            lasts_min,
            holds: Vec::from_iter(self.hold),
            ..finding(kind, &self.location, Statement::LastingPulse(self.clone()), snapshot)
        };
        if self.has_rival {
            found.doubt(Doubt::PossibleCause);
        }
        Some(found)
    }
}
