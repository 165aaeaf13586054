//! Answers whether the network between two nodes was the cause of a problem at some time.
//!
//! The answer is "not the network" only if the pair was measured the whole time. It also says how
//! small a fault may have been without being noticed.

mod fault;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use canary_core::{Failure, LatencyCode, NodeName, Wall, is_slow};

use self::fault::{Fault, LOSSES_MIN, LOSSES_SHARE};
use crate::minute::Minute;
use crate::sample::Sample;
use crate::seconds::{self, Seconds};
use crate::segment::{Change, Record};
use crate::when;

/// The usual latency is the median of this many minutes before the period.
pub const USUAL_MINUTES: i64 = 24 * 60;
/// The share of a normal distribution below this value is 95 %.
const NORMAL_95: f64 = 1.645;
/// A probe sends at least this many packets whose loss is counted: the first one of the connection,
/// and the request. Losses of the large packets in every 20th probe are not counted.
const PACKETS: f64 = 2.0 * 19.0 / 20.0;
/// The kernel repeats the first packet of a connection after this time. A shorter break only delays
/// the probe.
const RETRY: Duration = Duration::from_secs(1);

/// The stop of a bot explains a gap that began at most this much earlier.
const STOP_WITHIN: Duration = Duration::from_secs(30);

/// Everything that was recorded about one pair.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The samples by minute. A minute without a sample is unknown.
    pub samples: BTreeMap<Minute, Sample>,
    /// The changes of its state, in the order of time.
    pub changes: Vec<Change>,
    /// When the bot of the target was stopped. No node measures it until it is back.
    pub stops: Vec<Wall>,
}

/// When a pair was recorded first. `None` if it was not, or if the opposite direction
/// was recorded earlier: then the source did not run, or its record is lost.
pub fn first_record(there: &History, back: &History) -> Option<Wall> {
    let first = |history: &History| history.samples.keys().next().copied();
    // Two nodes that begin to measure each other do not do it at the same moment.
    let begun =
        first(there).filter(|begun| first(back).is_none_or(|other| other.plus(1) >= *begun))?;
    Some(there.measured(begun).next().map_or(begun.plus(1).start(), |part| part.start))
}

impl History {
    /// Selects the records of one pair.
    pub fn of(records: &[Record], source: &NodeName, target: &NodeName) -> Self {
        let mut history = Self::default();
        for record in records {
            match record {
                Record::Row(row) if row.source == *source => {
                    let found = row.samples.binary_search_by(|(name, _)| name.cmp(target));
                    if let Some((_, sample)) = found.ok().and_then(|index| row.samples.get(index)) {
                        let merged = |before: &Sample| before.merged(*sample);
                        let sample = history.samples.get(&row.minute).map_or(*sample, merged);
                        history.samples.insert(row.minute, sample);
                    }
                }
                Record::Change(change) if change.source == *source && change.target == *target => {
                    history.changes.push(change.clone());
                }
                _ => {}
            }
        }
        history.changes.sort_unstable();
        history.changes.dedup();
        history
    }

    /// The usual latency for a period: the median of the day before it.
    pub fn usual(&self, minutes: &RangeInclusive<Minute>) -> Option<LatencyCode> {
        self.median(&(minutes.start().plus(-USUAL_MINUTES)..=minutes.start().plus(-1)))
    }

    /// The parts of a minute in which the pair was measured.
    fn measured(&self, minute: Minute) -> impl Iterator<Item = Range<Wall>> {
        self.samples.get(&minute).map_or(Seconds::NONE, |sample| !sample.unmeasured).periods(minute)
    }

    /// The latency that the fastest quarter of the minutes does not exceed.
    fn fast(&self, minutes: &RangeInclusive<Minute>) -> Option<LatencyCode> {
        let latencies =
            self.samples.range(minutes.clone()).filter_map(|(_, sample)| sample.latency);
        let mut medians: Vec<_> = latencies.map(|latency| latency.median).collect();
        medians.sort_unstable();
        medians.get(medians.len() / 4).copied()
    }

    /// The median of the minutes' medians.
    pub fn median(&self, minutes: &RangeInclusive<Minute>) -> Option<LatencyCode> {
        let latencies =
            self.samples.range(minutes.clone()).filter_map(|(_, sample)| sample.latency);
        let mut medians: Vec<_> = latencies.map(|latency| latency.median).collect();
        medians.sort_unstable();
        medians.get(medians.len() / 2).copied()
    }
}

/// An incident that concerns the pair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incident {
    /// Its meaning for the pair.
    pub kind: IncidentKind,
    /// When the problem began.
    pub since: Wall,
    /// When it ended. `None` while it is open.
    pub until: Option<Wall>,
    /// The incident in one sentence.
    pub summary: String,
}

/// The kinds of incidents that lead to different answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IncidentKind {
    /// A host is up, and its bot does not run.
    BotDown,
    /// A host is silent. It may be down or cut off.
    NodeUnreachable,
    /// The bot that reports the incident reaches no other node.
    HostCutOff,
    /// Connections fail, and the bot of the target is known to run.
    TargetRuns,
    /// Any other problem.
    Other,
}

impl Incident {
    fn overlaps(&self, from: Wall, to: Option<Wall>) -> bool {
        to.is_none_or(|to| self.since < to) && self.until.is_none_or(|until| until > from)
    }

    /// Whether its sentence can stand for the cause. A bot that is cut off cannot know whether all
    /// others are cut off as well. But its report shows that its silent host was not down.
    fn names_cause(&self, all: &[Self]) -> bool {
        let is_cut_off = |incident: &Self| incident.kind == IncidentKind::HostCutOff;
        let was_cut_off =
            || all.iter().any(|other| is_cut_off(other) && other.overlaps(self.since, self.until));
        !(is_cut_off(self) || self.kind == IncidentKind::NodeUnreachable && was_cut_off())
    }
}

/// The answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The pair was measured the whole time, and worked as usual.
    NotNetwork,
    /// The pair failed, lost packets or was slow.
    Network,
    /// There is no record of a part of the time, and no fault in the rest.
    Unknown,
}

impl Answer {
    /// The lower-case name, as in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NotNetwork => "not_network",
            Self::Network => "network",
            Self::Unknown => "unknown",
        }
    }
}

/// The answer with its numbers.
#[derive(Clone, Debug, PartialEq)]
pub struct Finding {
    /// The answer.
    pub cause: Answer,
    /// The answer in a sentence. If it is not known, a second one names a fault of a host.
    pub sentence: String,
    /// Periods without a record.
    pub gaps: Vec<Range<Wall>>,
    /// A moment of the first break at which other pairs with the same fault had failed, too. It may
    /// be after the period. `None` if the pair did not fail.
    pub failed_at: Option<Wall>,
    /// The sum over all minutes that the period touches.
    pub attempts: u64,
    /// Probes that failed.
    pub failures: u64,
    /// TCP segments that were sent again.
    pub losses: u64,
    /// The median latency.
    pub median: Option<Duration>,
    /// The largest latency.
    pub worst: Option<Duration>,
    /// The usual latency: the median of the day before. If that day was slow, too, it is the one
    /// that the source knew. `None` if it is not known.
    pub usual: Option<Duration>,
    /// The smallest fault that would have been noticed. `None` if nothing was measured.
    pub noticeable: Option<Noticeable>,
}

/// The smallest fault that is noticed in 95 of 100 cases.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Noticeable {
    /// A break of the connection of this length.
    pub break_of: Duration,
    /// This share of lost packets during the whole time, from 0 to 1.
    pub loss_ratio: f64,
}

/// The question: the pair and the time.
#[derive(Clone, Debug)]
pub struct Question<'a> {
    /// One node.
    pub source: &'a NodeName,
    /// The other node.
    pub target: &'a NodeName,
    /// The time.
    pub period: Range<Wall>,
    /// The usual latency. `None` if it is not known.
    pub usual: Option<LatencyCode>,
}

impl Question<'_> {
    /// A time in words. It has the date if the period has several days.
    fn time(&self, at: Wall, with_seconds: bool) -> String {
        let (first, last) = seconds::minutes(&self.period).into_inner();
        let clock = when::clock(at, with_seconds);
        let is_of_day = |at: Wall| when::date(at) == when::date(first.start());
        // The end of a day is written as 00:00.
        match is_of_day(last.start()) && (is_of_day(at) || at == last.plus(1).start()) {
            true => clock,
            false => format!("{} {clock}", when::date(at)),
        }
    }

    /// A period in words.
    fn between(&self, period: &Range<Wall>) -> String {
        let ends = [period.start, period.end];
        let with_seconds = ends.iter().any(|at| Minute::of(*at).start() != *at);
        let [from, to] = ends.map(|at| self.time(at, with_seconds));
        format!("between {from} and {to}")
    }

    /// The sentence of an incident. It is about the time in which the incident was open.
    fn words(&self, Incident { summary, until, .. }: &Incident) -> String {
        match until {
            Some(until) => format!("{summary} It ended at {}.", self.time(*until, true)),
            None => summary.clone(),
        }
    }
}

/// Answers a question. `there` and `back` are the records of the pair in both directions. A fault
/// of either one counts. Only `there` shows that the pair worked, because connections may fail in
/// one direction alone.
pub fn answer(
    question: &Question<'_>,
    there: &History,
    back: &History,
    incidents: &[Incident],
) -> Finding {
    let Question { source, target, period, usual } = question;
    let minutes = &seconds::minutes(period);
    let samples = || there.samples.range(minutes.clone()).map(|(_, sample)| sample);
    let sum = |part: fn(&Sample) -> u16| samples().map(|sample| u64::from(part(sample))).sum();
    let (attempts, failures, losses): (u64, u64, u64) =
        (sum(|sample| sample.attempts), sum(|sample| sample.failures), sum(|sample| sample.losses));
    let gaps = gaps(period, there);
    let turned =
        Question { source: target, target: source, usual: back.usual(minutes), ..question.clone() };
    let faults = [
        Fault::of_failures(question, there, back, incidents),
        Fault::of_failures(&turned, back, there, incidents),
        Fault::of_losses(question, there, incidents),
        Fault::of_slowness(question, there),
        Fault::of_losses(&turned, back, incidents),
        Fault::of_slowness(&turned, back),
    ];
    let faults: Vec<_> = faults.into_iter().flatten().collect();
    // The restart of a bot must not hide a fault of the network.
    let with = |cause: Answer| faults.iter().find(|fault| fault.cause == cause);
    let fault = with(Answer::Network).or(with(Answer::Unknown)).or(faults.first());
    let incident = incidents.iter().find(|incident| {
        incident.overlaps(period.start, Some(period.end)) && incident.names_cause(incidents)
    });
    let (cause, sentence) = match (fault, incident) {
        (None, _) if !gaps.is_empty() => {
            (Answer::Unknown, format!("Unknown: {}.", unmeasured(question, there, &gaps)))
        }
        (Some(Fault { cause, words, .. }), _) if *cause != Answer::Network && !gaps.is_empty() => {
            let unmeasured = unmeasured(question, there, &gaps);
            (Answer::Unknown, format!("Unknown: {unmeasured}. {words}."))
        }
        (Some(Fault { cause: Answer::Unknown, words, .. }), _) => {
            (Answer::Unknown, format!("Unknown: {words}."))
        }
        (Some(Fault { cause: Answer::NotNetwork, .. }), Some(incident))
            if incident.kind == IncidentKind::BotDown =>
        {
            (Answer::NotNetwork, format!("Not the network: {}", question.words(incident)))
        }
        (Some(Fault { cause: Answer::NotNetwork, words, .. }), _) => {
            (Answer::NotNetwork, format!("Not the network: {words}."))
        }
        // A silent host looks the same from outside, whether it is down or cut off.
        (Some(_), Some(incident)) if incident.kind == IncidentKind::NodeUnreachable => (
            Answer::Network,
            format!("It was the network or the host: {}", question.words(incident)),
        ),
        // This incident is about the end of the problem. Before that, the host was silent.
        (Some(Fault { words, .. }), Some(incident)) if incident.kind == IncidentKind::BotDown => {
            (Answer::Network, format!("It was the network or the host: {words}."))
        }
        (Some(_), Some(incident)) => {
            (Answer::Network, format!("It was the network: {}", question.words(incident)))
        }
        (Some(Fault { words, .. }), None) => {
            (Answer::Network, format!("It was the network: {words}."))
        }
        (None, _) => (Answer::NotNetwork, "Not the network.".to_owned()),
    };
    let latencies = samples().filter_map(|sample| sample.latency);
    let recorded = samples().filter_map(|sample| sample.usual).min();
    let recorded = recorded.filter(|recorded| usual.is_none_or(|usual| is_slow(usual, *recorded)));
    Finding {
        cause,
        sentence,
        gaps,
        failed_at: fault.into_iter().chain(&faults).find_map(|fault| fault.at),
        attempts,
        failures,
        losses,
        median: there.median(minutes).map(LatencyCode::decode),
        worst: latencies.map(|latency| latency.worst).max().map(LatencyCode::decode),
        usual: recorded.or(*usual).map(LatencyCode::decode),
        noticeable: Noticeable::of(minutes, there),
    }
}

impl Noticeable {
    fn of(minutes: &RangeInclusive<Minute>, history: &History) -> Option<Self> {
        // The first and the last minute may be measured in part.
        let counts = history.samples.range(minutes.clone()).map(|(_, sample)| sample.attempts);
        let counts: Vec<_> = counts.filter(|attempts| *attempts > 0).collect();
        let fewest = match counts.as_slice() {
            [_, inner @ .., _] if !inner.is_empty() => inner.iter().min(),
            all => all.iter().min(),
        }?;
        let attempts: f64 = counts.iter().map(|attempts| f64::from(*attempts)).sum();
        // A pair may be measured less than once a minute.
        let known = history.samples.range(minutes.clone()).count() as f64;
        let interval = Duration::from_secs(60).div_f64(f64::from(*fewest).min(attempts / known));
        let fault = (attempts / LOSSES_SHARE as f64).ceil().max(LOSSES_MIN as f64);
        let loss_ratio = expected_for(fault) / (PACKETS * attempts);
        Some(Self {
            break_of: Duration::from_secs((interval + RETRY).as_secs() + 1),
            // People see a tenth of a percent.
            loss_ratio: ((loss_ratio * 1_000.0).ceil() / 1_000.0).min(1.0),
        })
    }
}

/// How many losses must be expected, so that at least `count` occur in 95 of 100 cases. This is the
/// approximation of Wilson and Hilferty for a Poisson distribution, and exact to 0.3 %.
fn expected_for(count: f64) -> f64 {
    count * (1.0 - 1.0 / (9.0 * count) + NORMAL_95 / (3.0 * count.sqrt())).powi(3)
}

/// Periods in which the pair was not measured.
fn gaps(period: &Range<Wall>, there: &History) -> Vec<Range<Wall>> {
    // The source may measure again before the minute is over.
    let unable = there.changes.iter().filter(|change| change.failure == Some(Failure::Local));
    let unable: BTreeSet<_> = unable.map(|change| Minute::of(change.at)).collect();
    seconds::gaps(period, |minute| {
        let is_measured =
            |sample: &&Sample| sample.failure != Some(Failure::Local) && !unable.contains(&minute);
        there
            .samples
            .get(&minute)
            .filter(is_measured)
            .map_or(Seconds::ALL, |sample| sample.unmeasured)
    })
}

/// Says which part of the time has no record, and why.
fn unmeasured(question: &Question<'_>, there: &History, gaps: &[Range<Wall>]) -> String {
    let Question { source, target, .. } = question;
    let stop_before = |gap: &Range<Wall>| {
        // A gap begins with the last probe, which is before the stop.
        let is_before = |at: &&Wall| at.back(STOP_WITHIN) <= gap.start;
        let stop = there.stops.iter().filter(is_before).max()?;
        let minutes = there.samples.range(Minute::of(*stop).min(Minute::of(gap.start))..);
        let parts = minutes.flat_map(|(minute, _)| there.measured(*minute));
        let mut earlier = parts.take_while(|part| part.start < gap.start);
        (!earlier.any(|part| part.start > *stop)).then_some(*stop)
    };
    let stops: Option<Vec<_>> = gaps.iter().map(stop_before).collect();
    match stops.and_then(|stops| stops.last().copied()) {
        Some(stop) => format!(
            "{source} did not measure {target} {}, because the bot of {target} was stopped at {}",
            spell(question, gaps),
            question.time(stop, true)
        ),
        None => format!("no record of {source} {}", spell(question, gaps)),
    }
}

/// The most periods that a sentence lists.
const GAPS_NAMED_MAX: usize = 3;

fn spell(question: &Question<'_>, gaps: &[Range<Wall>]) -> String {
    let mut parts: Vec<_> =
        gaps.iter().take(GAPS_NAMED_MAX).map(|gap| question.between(gap)).collect();
    if gaps.len() > GAPS_NAMED_MAX {
        parts.push(format!("in {} more periods", gaps.len() - GAPS_NAMED_MAX));
    }
    match parts.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
        None => String::new(),
    }
}

/// How a pair failed at one moment. `None` if it worked. `sample` is that of the minute, and
/// `previous` that of the minute before. `changes` are the changes of the pair in both minutes.
pub fn state_at(
    sample: &Sample,
    previous: Option<&Sample>,
    changes: &[&Change],
    at: Wall,
) -> Option<Failure> {
    let before = changes.iter().filter(|change| change.at <= at).max_by_key(|change| change.at);
    let after = changes.iter().filter(|change| change.at > at).min_by_key(|change| change.at);
    match (before, after) {
        (Some(before), _) if Minute::of(before.at) == Minute::of(at) => before.failure,
        // The pair failed already. Its failure may be known only after the end of the minute in
        // which it began, and then that sample does not have it.
        (_, Some(after)) if after.failure.is_none() || after.failed_before => {
            let earlier = before.and_then(|before| before.failure);
            let earlier = earlier.or(previous.and_then(|previous| previous.failure));
            Some(earlier.or(sample.failure).unwrap_or(Failure::Other))
        }
        // If no probe of the minute was answered, nothing shows that the pair worked.
        (_, Some(_)) => sample.failure.filter(|_| sample.is_failed()),
        (_, None) => sample.failure,
    }
}
