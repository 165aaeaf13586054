//! Finds lost packets and slowness in one direction of a pair, by the test of the diagnosis.

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use canary_core::{LatencyCode, Wall, is_slow, is_unusual};
use canary_insight::recorded::{Weight, weigh};

use super::record::{Answer, Fault, History, Question};
use crate::minute::Minute;
use crate::sample::Sample;
use crate::seconds::{Seconds, minutes};

/// The share of a normal distribution below this value is 95%.
const NORMAL_95: f64 = 1.645;
/// The kernel repeats the first packet of a connection after this time. A shorter break only delays
/// the probe.
const RETRY: Duration = Duration::from_secs(1);

/// The smallest fault that prevents "not the network" in 95 of 100 cases.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Noticeable {
    /// A break of the connection of this length.
    pub break_of: Duration,
    /// This share of lost packets during the whole time, from 0 to 1.
    pub loss_ratio: f64,
}

impl Noticeable {
    /// Each attempt shows the loss of so many `packets` in each direction.
    pub(super) fn of(
        minutes: &RangeInclusive<Minute>,
        history: &History,
        packets: f64,
    ) -> Option<Self> {
        // The first and the last minute may be measured in part.
        let counts = history.samples.range(minutes.clone()).map(|(_, sample)| sample.attempts);
        let counts: Vec<_> = counts.filter(|attempts| *attempts > 0).collect();
        let fewest = match counts.as_slice() {
            [_, inner @ .., _] if !inner.is_empty() => inner.iter().min(),
            all => all.iter().min(),
        }?;
        // The pace may have changed after the first minute, or before the last one.
        let samples = history.samples.range(minutes.clone()).map(|(_, sample)| sample);
        let whole = samples.filter(|of| of.attempts > 0 && of.unmeasured == Seconds::NONE);
        let fewest = whole.map(|sample| sample.attempts).fold(*fewest, u16::min);
        let attempts: f64 = counts.iter().map(|attempts| f64::from(*attempts)).sum();
        // A pair may be measured less than once a minute.
        let known = history.samples.range(minutes.clone()).count() as f64;
        let interval = Duration::from_secs(60).div_f64(f64::from(fewest).min(attempts / known));
        Some(Self {
            break_of: Duration::from_secs((interval + RETRY).as_secs() + 1),
            loss_ratio: Self::loss(attempts, baseline_loss(minutes, history), packets),
        })
    }

    /// The smallest packet loss that so many `attempts` show, beside a `baseline` share of attempts
    /// that lose one anyway.
    pub fn loss(attempts: f64, baseline: f64, packets: f64) -> f64 {
        let is_noticed = |lost: &f64| weigh(*lost, attempts, baseline, 1.0) > Weight::Chance;
        let fault = (1..attempts as u32).map(f64::from).find(is_noticed).unwrap_or(attempts);
        // People see a tenth of a percent.
        ((expected_for(fault) / (packets * attempts) * 1_000.0).ceil() / 1_000.0).min(1.0)
    }
}

/// How many losses must be expected, so that at least `count` occur in 95 of 100 cases. This is the
/// approximation of Wilson and Hilferty for a Poisson distribution, and exact to 0.3%.
fn expected_for(count: f64) -> f64 {
    count * (1.0 - 1.0 / (9.0 * count) + NORMAL_95 / (3.0 * count.sqrt())).powi(3)
}

/// The share of the probes that lost a packet on the day before, at most.
fn baseline_loss(minutes: &RangeInclusive<Minute>, history: &History) -> f64 {
    let (lost, all) = history.before(minutes).fold((0.0, 0.0), |(lost, all), sample| {
        (lost + f64::from(sample.losses), all + f64::from(sample.attempts))
    });
    (lost + NORMAL_95 * f64::sqrt(lost)) / f64::max(all, 1.0)
}

/// A part of a period in which more probes went wrong than chance explains.
struct BadPeriod {
    weight: Weight,
    time: Range<Wall>,
    bad: u64,
    all: u64,
}

/// Tests the whole period, its halves, their halves and so on, so that a long period hides nothing.
/// Returns the longest part with the greatest weight.
fn worst(
    minutes: &RangeInclusive<Minute>,
    history: &History,
    baseline: f64,
    bad: impl Fn(&Sample) -> u16,
) -> Option<BadPeriod> {
    let samples: Vec<_> = history.samples.range(minutes.clone()).collect();
    let mut sums = vec![(0, 0)];
    for (at, (_, sample)) in samples.iter().enumerate() {
        sums.push((sums[at].0 + u64::from(bad(sample)), sums[at].1 + u64::from(sample.attempts)));
    }
    let count = samples.len();
    let lengths = std::iter::successors(Some(count), |length| (*length > 1).then(|| length / 2));
    let parts = lengths.filter(|length| *length > 0).flat_map(|length| {
        // Parts overlap, so that no fault is cut in two.
        let firsts = (0..count - length).step_by(length.div_ceil(2)).chain([count - length]);
        firsts.map(move |first| first..first + length)
    });
    let mut worst: Option<BadPeriod> = None;
    for part in parts {
        let (before, after) = (sums[part.start], sums[part.end]);
        let (bad, all) = (after.0 - before.0, after.1 - before.1);
        let weight = weigh(bad as f64, all as f64, baseline, count as f64 / part.len() as f64);
        if weight > worst.as_ref().map_or(Weight::Chance, |worst| worst.weight) {
            let time = samples[part.start].0.start()..samples[part.end - 1].0.plus(1).start();
            worst = Some(BadPeriod { weight, time, bad, all });
        }
    }
    worst
}

/// Finds lost packets.
pub(super) fn losses(question: &Question<'_>, history: &History) -> Option<Fault> {
    let Question { source, target, period, .. } = question;
    // Losses have no time within their minute. If the pair began or ceased to fail in the part of a
    // minute that is outside, they belong to that break.
    let has_changed = |minute: Minute| {
        let mut times = history.changes_in(&(minute..=minute)).iter().map(|change| change.at);
        i64::from(times.any(|at| at <= period.start || at >= period.end))
    };
    let (first, last) = minutes(period).into_inner();
    let counted = first.plus(has_changed(first))..=last.plus(-has_changed(last));
    let baseline = baseline_loss(&(first..=last), history);
    let counted = Some(counted).filter(|counted| !counted.is_empty())?;
    let BadPeriod { weight, time, bad, all } =
        worst(&counted, history, baseline, |sample| sample.losses)?;
    let time =
        if time == *period { String::new() } else { format!(" {}", question.between(&time)) };
    let words = format!(
        "packets between {source} and {target} were lost, with {bad} retransmissions in {all} probes{time}"
    );
    Some(match weight {
        Weight::Fault => Fault::counted(words, Answer::Network),
        _ => {
            let words = format!("{words}. That's more than normal, but not enough for an incident");
            Fault::counted(words, Answer::Unknown)
        }
    })
}

/// The baseline latency of a pair, and the mean distance of its minutes from it.
fn normal(question: &Question<'_>, history: &History) -> Option<(LatencyCode, Duration)> {
    let minutes = &minutes(&question.period);
    // A new record has no day before. Its faster part is the next best.
    let baseline = question.baseline.or_else(|| history.fast(minutes))?;
    let medians = history.before(minutes).filter_map(|sample| sample.latency);
    let medians =
        medians.map(|latency| latency.median).filter(|median| !is_slow(*median, baseline));
    let distances: Vec<_> =
        medians.map(|median| median.decode().abs_diff(baseline.decode())).collect();
    Some((baseline, distances.iter().sum::<Duration>() / distances.len().max(1) as u32))
}

/// Finds minutes that were slower than usual.
pub(super) fn slowness(question: &Question<'_>, history: &History) -> Option<Fault> {
    let Question { source, target, period, .. } = question;
    let (minutes, (baseline, spread)) = (&minutes(period), normal(question, history)?);
    let exceeds = |median: Duration| is_unusual(median, baseline.decode(), spread);
    let is_slower =
        |sample: &Sample| sample.baseline.is_some() || sample.median().is_some_and(exceeds);
    // At least half of the probes took as long as their median.
    let slow = |sample: &Sample| if is_slower(sample) { sample.attempts / 2 } else { 0 };
    let is_fault =
        worst(minutes, history, 0.0, slow).is_some_and(|part| part.weight == Weight::Fault);
    let samples = history.samples.range(minutes.clone()).map(|(_, sample)| sample);
    let slower: Vec<_> = samples.filter(|sample| is_slower(sample)).collect();
    // A busy host can make a whole minute slow.
    let is_fault = is_fault && slower.len() > 1;
    if !is_fault && !history.median(minutes).is_some_and(|median| exceeds(median.decode())) {
        return None;
    }
    let words = format!("{source} → {target} was slower than normal for {} min", slower.len());
    // If the source knew that it was slow, the diagnosis has judged these probes, and it also knew
    // whether a host was busy.
    let is_unjudged = |sample: &&&Sample| {
        sample.baseline.is_none() && sample.latency.is_some_and(|now| is_slow(now.median, baseline))
    };
    let unjudged = slower.iter().filter(is_unjudged).count();
    Some(match is_fault && unjudged > 1 && 2 * unjudged > slower.len() {
        true => Fault::counted(words, Answer::Network),
        false => {
            let words =
                format!("{words}, but no incident explains it. A busy host would look the same");
            Fault::counted(words, Answer::Unknown)
        }
    })
}

/// Whether any probe of the period lost a packet or was slow. Minutes with a break do not count,
/// because the break has its own times and its own cause.
pub(super) fn has_flaw(question: &Question<'_>, history: &History) -> bool {
    let baseline = normal(question, history).map(|(baseline, _)| baseline.decode());
    let samples = history.samples.range(minutes(&question.period)).map(|(_, sample)| sample);
    samples.filter(|sample| sample.failures == 0).any(|sample| {
        let worst = sample.latency.map(|latency| latency.worst.decode());
        sample.losses > 0
            || sample.baseline.is_some()
            || worst
                .zip(baseline)
                .is_some_and(|(worst, baseline)| is_unusual(worst, baseline, Duration::ZERO))
    })
}
