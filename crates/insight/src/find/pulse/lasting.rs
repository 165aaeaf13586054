//! Finds faults of held connections that last: lost beats, and bursts that fail or are slow.
//!
//! Each symptom is searched separately. Its results on all direct connections are the trials, and
//! the locations that explain them are the faults. Results from the time of an incident of the
//! probes do not count. Each fault is shown as a fact, and some also become findings.

use std::time::Duration;

use canary_core::pulse::{BEAT, Bursts};
use canary_core::{Snapshot, Time};

use super::explanations::Explanations;
use super::findings::finding;
use super::graph::{ConnectionGraph, Edge};
use super::locate::{LocatedCause, Locator, OneWay, RATE_MAX, Trials};
use super::sources::BeatCount;
use crate::find::search::fit::{Fit, TimedCount};
use crate::model::MODEL;
use crate::model::harm::{SAMPLED_PATHS, Tolerance};
use crate::read::matrix::Matrix;
use crate::types::facts::pulse::{FactKind, LastingFault, Location, PulseSymptom};
use crate::types::facts::{Doubt, Hold, Statement};
use crate::types::finding::{Finding, wall};
use crate::types::incident::Subkind;

/// A lower loss is not reported: it harms no path, and the window is too short for it.
const LOSS_MIN: f64 = Tolerance::OWN_LINK.loss;
/// A lower loss is usual on a WAN, and not worth a notice.
const WAN_LOSS_MIN: f64 = Tolerance::WAN.loss / 2.0;
/// From this loss on, bursts are not judged: single packets are lost too, and the probes find the
/// cause.
const LOSS_OF_PROBES: f64 = 0.02;
/// A burst is slow if it takes so many times as long as usual.
const SLOW_BURST_FACTOR: u32 = 10;
/// The usual time of a burst counts as at least this long, so that small delays are never slow.
const USUAL_BURST_MIN: Duration = Duration::from_micros(500);
/// The most causes of each symptom.
const CAUSES_MAX: usize = 4;
/// The probes say more about a fault that both can see, so they get this time to name it.
const PROBES_FIRST: Duration = Duration::from_secs(20);

/// The faults that no incident of the probes explains. Those found `before` need less evidence.
pub(super) fn find(
    locator: &Locator<'_>,
    explanations: &Explanations,
    before: &[LastingFault],
    matrix: &Matrix,
    snapshot: &Snapshot,
) -> Vec<LastingFault> {
    let results = UnexplainedResults::new(locator.graph, explanations);
    let mut faults = Vec::new();
    for symptom in [PulseSymptom::BurstsFail, PulseSymptom::BurstsSlow] {
        for cause in causes(locator, results.burst_trials(symptom)) {
            let is_clear = cause.rate >= RATE_MAX && cause.value >= MODEL.opens;
            if is_clear || is_among(before, symptom, &cause.location) {
                let tolerance = tolerance(&cause, locator.graph, matrix, snapshot);
                faults.push(LastingFault::new(symptom, cause, tolerance));
            }
        }
    }
    for cause in causes(locator, results.loss_trials()) {
        let counts: Vec<_> = cause.edges.iter().flat_map(|edge| results.counts(*edge)).collect();
        let Some(loss) = present_loss(&counts) else { continue };
        let tolerance = tolerance(&cause, locator.graph, matrix, snapshot);
        let loss_min = if tolerance == Tolerance::WAN { WAN_LOSS_MIN } else { LOSS_MIN };
        let is_clear =
            loss.rate >= loss_min && cause.lead >= MODEL.lead_sure && cause.value >= MODEL.opens;
        if is_clear || is_among(before, PulseSymptom::Loss, &cause.location) {
            faults.push(LastingFault {
                share: loss.rate,
                since: Some(loss.since),
                latest: Some(loss.latest),
                hold: loss_hold(&cause, &counts, snapshot),
                ..LastingFault::new(PulseSymptom::Loss, cause, tolerance)
            });
        }
    }
    faults
}

fn tolerance(
    cause: &LocatedCause,
    graph: &ConnectionGraph<'_>,
    matrix: &Matrix,
    snapshot: &Snapshot,
) -> Tolerance {
    let sample = cause.edges.iter().step_by(cause.edges.len() / SAMPLED_PATHS + 1);
    let pairs = sample.map(|edge| [graph.direct[*edge].from, graph.direct[*edge].to]);
    let host = if let Location::Node(host) = &cause.location { Some(host) } else { None };
    matrix.tolerance(pairs.map(|pair| pair.map(|node| graph.name(node))), host, snapshot)
}

fn loss_hold(cause: &LocatedCause, counts: &[&BeatCount], snapshot: &Snapshot) -> Option<Hold> {
    // A healthy network may lose as much on all connections.
    if cause.contrast < MODEL.opens {
        Some(Hold::TooMild)
    } else if !goes_on(counts, cause.rate_elsewhere, snapshot) {
        Some(Hold::MayBeChance)
    } else {
        None
    }
}

fn is_among(faults: &[LastingFault], symptom: PulseSymptom, location: &Location) -> bool {
    faults.iter().any(|fault| fault.symptom == symptom && fault.location == *location)
}

/// The results of the direct connections, without those that an incident of the probes explains.
struct UnexplainedResults<'a> {
    graph: &'a ConnectionGraph<'a>,
    /// For each direct connection, the end of its latest incident.
    explained_until: Vec<Time>,
}

impl<'a> UnexplainedResults<'a> {
    fn new(graph: &'a ConnectionGraph<'a>, explanations: &Explanations) -> Self {
        let pairs = graph.direct.iter().map(|edge| [graph.name(edge.from), graph.name(edge.to)]);
        Self { graph, explained_until: pairs.map(|pair| explanations.until(pair)).collect() }
    }

    fn counts(&self, edge: usize) -> impl Iterator<Item = &'a BeatCount> {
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
        let slow_above = usual_burst_time(self.graph) * SLOW_BURST_FACTOR;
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
        let is_explained = self.counts(index).count() < edge.counts.len().min(Bursts::COUNT);
        if !self.graph.is_open(edge) || loss >= LOSS_OF_PROBES || is_explained {
            return None;
        }
        let by_loss = (loss * Bursts::PACKETS as f64).powi(Bursts::COUNT as i32);
        Some(by_loss.max(MODEL.pulse_by_chance_min))
    }
}

/// The lower quartile of all connections, which stays low even if most of them are slow.
fn usual_burst_time(graph: &ConnectionGraph<'_>) -> Duration {
    let mut times: Vec<_> = graph.direct.iter().filter_map(burst_time).collect();
    times.sort_unstable();
    let quartile = times.get(times.len() / 4).copied().unwrap_or_default();
    quartile.max(USUAL_BURST_MIN)
}

fn burst_time(edge: &Edge<'_>) -> Option<Duration> {
    if let Bursts::Take(excess) = edge.connection.bursts { Some(excess) } else { None }
}

/// The beats of several counts together.
struct BeatSum {
    lost: f64,
    beats: f64,
}

impl BeatSum {
    fn new<'a>(counts: impl Iterator<Item = &'a BeatCount>) -> Self {
        let mut sum = Self { lost: 0.0, beats: 0.0 };
        for count in counts {
            sum.lost += count.lost;
            sum.beats += count.beats;
        }
        sum
    }
}

/// The best causes, each given the earlier ones. A cause that fits only some of its connections,
/// such as one of several parallel links, ends the list: any node could be blamed for a part of it.
fn causes(locator: &Locator<'_>, mut trials: Vec<Trials>) -> Vec<LocatedCause> {
    let mut causes = Vec::new();
    while causes.len() < CAUSES_MAX
        && let Some(cause) = locator.best(&trials, OneWay::Possible)
        && cause.is_even
    {
        // A shared cause is the background of further ones. The connections of any other cause are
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

/// Whether the test of the probes finds a loss beyond `usual_loss` that goes on. The beats of one
/// second count as one attempt, so that the rates are those of probes.
fn goes_on(counts: &[&BeatCount], usual_loss: f64, snapshot: &Snapshot) -> bool {
    let beat_seconds = BEAT.as_secs_f64();
    let attempts = counts.iter().map(|count| TimedCount {
        at: count.period.end,
        bad: count.lost,
        all: count.beats * beat_seconds,
    });
    let chance = MODEL.pulse_by_chance_max.min(usual_loss / beat_seconds);
    let fit = Fit::from_counts(attempts, chance, snapshot.publish_interval, snapshot.now.time);
    fit.nats >= MODEL.opens && fit.goes_on()
}

impl LastingFault {
    fn new(symptom: PulseSymptom, cause: LocatedCause, tolerance: Tolerance) -> Self {
        Self {
            symptom,
            location: cause.location,
            direction: cause.direction,
            share: cause.rate,
            path_count: cause.edges.len(),
            since: None,
            latest: None,
            has_rival: cause.lead < MODEL.lead_sure,
            tolerance,
            hold: None,
        }
    }

    pub(super) fn fact_kind(&self) -> FactKind {
        match self.symptom {
            PulseSymptom::Loss => FactKind::Loss,
            PulseSymptom::BurstsFail | PulseSymptom::BurstsSlow => FactKind::Bursts,
        }
    }

    /// `None` if a working path may be as bad. A loss on other paths than those of one host is left to
    /// the probes, which see all of them.
    pub(super) fn finding(&self, snapshot: &Snapshot) -> Option<Finding> {
        if let Location::Node(name) = &self.location
            && *name != snapshot.me.name
            && snapshot.member(name).is_none()
        {
            return None;
        }
        let is_host = matches!(self.location, Location::Node(_));
        let is_own_link = self.tolerance == Tolerance::OWN_LINK;
        let size =
            if self.symptom == PulseSymptom::Loss { self.share / self.tolerance.loss } else { 1.0 };
        let subkind = match self.symptom {
            PulseSymptom::Loss if is_own_link || is_host && size >= 1.0 => Subkind::BeatsLost,
            PulseSymptom::BurstsSlow if is_own_link => Subkind::TransfersSlow,
            PulseSymptom::BurstsFail => Subkind::TransfersSlow,
            PulseSymptom::Loss | PulseSymptom::BurstsSlow => return None,
        };
        let mut found = Finding {
            since: self.since.map(|since| wall(since, snapshot.now)),
            last_sign: self.latest.map(|latest| wall(latest, snapshot.now)),
            lasts_min: PROBES_FIRST.max(self.tolerance.lasting_for(size)),
            holds: Vec::from_iter(self.hold),
            ..finding(subkind, &self.location, Statement::LastingPulse(self.clone()), snapshot)
        };
        if self.has_rival {
            found.doubt(Doubt::PossibleCause);
        }
        Some(found)
    }
}
