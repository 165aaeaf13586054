//! The parts of a question about the past: the record of a pair, its incidents, and the answers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use canary_core::{Failure, LatencyCode, NodeName, Wall};
use canary_insight::{Cut, Kind, PathSymptom};

use crate::minute::Minute;
use crate::partial_minutes::PartialMinutes;
use crate::sample::Sample;
use crate::seconds::{self, Seconds};
use crate::segment::{Change, Record};
use crate::when;

/// The baseline latency is the median of this many minutes before the period.
pub const BASELINE_MINUTES: i64 = 24 * 60;
/// It is known after so many probes, as in the matrix of the present.
const BASELINE_ATTEMPTS_MIN: u64 = 15;

/// Everything that was recorded about one pair.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The samples by minute. A minute without a sample is unknown.
    pub samples: BTreeMap<Minute, Sample>,
    /// The changes of its state, in the order of time.
    pub changes: Vec<Change>,
    /// When the bot of the target was stopped. No node measures it until it is back.
    pub stops: Vec<Wall>,
    /// When a new run of that bot was noticed. Both lists are in the order of time.
    pub starts: Vec<Wall>,
}

/// When both directions were recorded first. `None` if it was not, or if the opposite direction
/// was recorded earlier: then the source did not run, or its record is lost.
pub fn first_record(there: &History, back: &History) -> Option<Wall> {
    let first = |history: &History| history.samples.keys().next().copied();
    // Two nodes that begin to measure each other do not do it at the same moment.
    let begun =
        first(there).filter(|begun| first(back).is_none_or(|other| other.plus(1) >= *begun))?;
    let first = there.measured(begun).next().map_or(begun.plus(1).start(), |part| part.start);
    // A copy has the changes of a minute, even if it lacks its sample.
    let first = there.changes.first().map_or(first, |change| change.at.min(first));
    let other = back.samples.keys().next().filter(|other| **other <= begun.plus(1));
    let other = other.and_then(|other| back.measured(*other).next());
    Some(other.map_or(first, |part| part.start.max(first)))
}

impl History {
    /// Selects the records of one pair.
    pub fn of(records: &[Record], source: &NodeName, target: &NodeName) -> Self {
        let mut history = Self::default();
        let mut partial = PartialMinutes::default();
        for record in records {
            match record {
                Record::Row(row) if row.source == *source => {
                    let found = row.samples.binary_search_by(|(name, _)| name.cmp(target));
                    if let Some((_, sample)) = found.ok().and_then(|index| row.samples.get(index)) {
                        partial.add(row.minute, sample);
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
        partial.complete(source, target, &mut history.changes);
        history.changes.dedup();
        history
    }

    /// The baseline latency for a period: the median of the day before it.
    pub fn baseline(&self, minutes: &RangeInclusive<Minute>) -> Option<LatencyCode> {
        let attempts: u64 = self.before(minutes).map(|sample| u64::from(sample.attempts)).sum();
        let baseline =
            |sample: &Sample| sample.baseline.or(sample.latency.map(|latency| latency.median));
        let mut medians: Vec<_> = self.before(minutes).filter_map(baseline).collect();
        medians.sort_unstable();
        medians.get(medians.len() / 2).copied().filter(|_| attempts >= BASELINE_ATTEMPTS_MIN)
    }

    /// The samples of the day before a period.
    pub(super) fn before(&self, minutes: &RangeInclusive<Minute>) -> impl Iterator<Item = &Sample> {
        let first = *minutes.start();
        self.samples.range(first.plus(-BASELINE_MINUTES)..first).map(|(_, sample)| sample)
    }

    /// The parts of a period in which the pair was not measured.
    pub(super) fn gaps(&self, period: &Range<Wall>) -> Vec<Range<Wall>> {
        // The source may measure again before the minute is over.
        let unable = self.changes_in(&seconds::minutes(period)).iter();
        let unable = unable.filter(|change| change.failure == Some(Failure::Local));
        let unable: BTreeSet<_> = unable.map(|change| Minute::of(change.at)).collect();
        seconds::gaps(period, |minute| match self.samples.get(&minute) {
            Some(sample) if sample.failure != Some(Failure::Local) && !unable.contains(&minute) => {
                sample.unmeasured
            }
            _ => Seconds::ALL,
        })
    }

    /// Whether the pair has a result for each second of a period, even if it is a local failure.
    pub(super) fn has_probes(&self, period: &Range<Wall>) -> bool {
        let unmeasured =
            |minute| self.samples.get(&minute).map_or(Seconds::ALL, |of| of.unmeasured);
        seconds::gaps(period, unmeasured).is_empty()
    }

    /// Whether the pair began or ceased to fail during an incident.
    pub(super) fn has_changed_in(&self, incident: &Incident) -> bool {
        let next = self.changes.partition_point(|change| change.at < incident.since);
        self.changes.get(next).is_some_and(|next| next.at <= incident.span().end)
    }

    pub(crate) fn changes_in(&self, minutes: &RangeInclusive<Minute>) -> &[Change] {
        let before = |at: Minute| self.changes.partition_point(|change| change.at < at.start());
        &self.changes[before(*minutes.start())..before(minutes.end().plus(1))]
    }

    /// The parts of a minute in which the pair was measured.
    pub(super) fn measured(&self, minute: Minute) -> impl Iterator<Item = Range<Wall>> {
        self.samples.get(&minute).map_or(Seconds::NONE, |sample| !sample.unmeasured).periods(minute)
    }

    /// The latency that the fastest quarter of the minutes does not exceed.
    pub(super) fn fast(&self, minutes: &RangeInclusive<Minute>) -> Option<LatencyCode> {
        let latencies =
            self.samples.range(minutes.clone()).filter_map(|(_, sample)| sample.latency);
        let mut medians: Vec<_> = latencies.map(|latency| latency.median).collect();
        medians.sort_unstable();
        medians.get(medians.len() / 4).copied()
    }

    /// The largest latency.
    pub fn worst(&self, minutes: &RangeInclusive<Minute>) -> Option<LatencyCode> {
        let samples = self.samples.range(minutes.clone());
        samples.filter_map(|(_, sample)| Some(sample.latency?.worst)).max()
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
    /// The incident in one sentence, with its times.
    pub summary: String,
}

/// The kinds of incidents that lead to different answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IncidentKind {
    /// A host is up, and its bot does not run.
    BotDown,
    /// The cause is on a host: its certificate, its token, or an old bot that is stuck.
    Host,
    /// A host lacks CPU time.
    Busy,
    /// A host is silent. It may be down or cut off.
    NodeUnreachable,
    /// The bot that reports the incident reaches no other node.
    HostCutOff,
    /// The connections to or from a node fail, and its bot runs.
    NodeFailing,
    /// The connections between some nodes fail, and others work.
    PathsFailing,
    /// Packets are lost or late, or some connections fail.
    Degraded,
    /// Large packets are lost, or held connections show a fault that small probes may miss.
    LargeLost,
    /// A single break of all held connections at a location that includes the pair.
    Break,
    /// A single break of some of them.
    PartialBreak,
    /// Held connections at such a location lose packets, perhaps too few for an incident.
    LowLoss,
    /// A single pause of a whole machine of the pair.
    Paused,
    /// A single pause of a bot of the pair, while its host went on accepting connections.
    BotPaused,
    /// One host of the pair does not reach a checked service that may be on the other one. Or the
    /// service of the question has a fault that may be its own.
    Check,
    /// The round trips to the service of the question are longer than usual.
    SlowCheck,
    /// A problem that says nothing about the network between the two nodes.
    Other,
}

impl IncidentKind {
    /// The meaning of an incident of the diagnosis for its pairs. Whether a check concerns a pair
    /// depends on its address, so the caller decides that.
    pub fn of(kind: Kind) -> Self {
        match kind {
            Kind::NodeRefused | Kind::CertificateExpired | Kind::HostExhausted(_) => Self::Host,
            Kind::MachinePaused(_) | Kind::OriginalStuck => Self::Host,
            Kind::LargePacketsLost(_) | Kind::BeatsLost(_) | Kind::TransfersSlow(_) => {
                Self::LargeLost
            }
            Kind::ObserverUnreliable => Self::Busy,
            Kind::PathsNotResolved(_) => Self::Other,
            _ => match kind.symptom() {
                PathSymptom::Failing(Cut::Bot) => Self::BotDown,
                PathSymptom::Failing(Cut::Node) => Self::NodeUnreachable,
                PathSymptom::Failing(Cut::ThisHost) => Self::HostCutOff,
                PathSymptom::Failing(Cut::Inbound | Cut::Outbound) => Self::NodeFailing,
                PathSymptom::Failing(Cut::Path | Cut::OneWay | Cut::Partition) => {
                    Self::PathsFailing
                }
                PathSymptom::Lossy(_) | PathSymptom::Slow(_) => Self::Degraded,
                PathSymptom::Unreliable | PathSymptom::None => Self::Other,
            },
        }
    }
}

impl Incident {
    pub(super) fn span(&self) -> Range<Wall> {
        self.since..self.until.unwrap_or(Wall::from_unix_millis(u64::MAX))
    }

    pub(super) fn overlaps(&self, period: &Range<Wall>) -> bool {
        self.since < period.end && self.until.is_none_or(|until| until > period.start)
    }
}

/// The answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The pair was measured the whole time, and worked as usual.
    NotNetwork,
    /// The pair failed, lost packets or was slow.
    Network,
    /// There is no record of a part of the time, or the record allows both answers.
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

/// The question: the pair and the time.
#[derive(Clone, Debug)]
pub struct Question<'a> {
    /// One node.
    pub source: &'a NodeName,
    /// The other node.
    pub target: &'a NodeName,
    /// The time.
    pub period: Range<Wall>,
    /// The baseline latency. `None` if it is not known.
    pub baseline: Option<LatencyCode>,
    /// The port at which the target is measured. `None` if it is not known.
    pub port: Option<u16>,
    /// Nodes of the pair that all other nodes reached at a time.
    pub reached: Vec<(NodeName, Wall)>,
    /// For both nodes, the times in which the pulse would have found a short break.
    pub watched: [Vec<Range<Wall>>; 2],
    /// Whether the rules leave out the opposite direction.
    pub is_one_way: bool,
}

impl<'a> Question<'a> {
    /// A question without further knowledge.
    pub fn new(source: &'a NodeName, target: &'a NodeName, period: Range<Wall>) -> Self {
        Self {
            source,
            target,
            period,
            baseline: None,
            port: None,
            reached: Vec::new(),
            watched: Default::default(),
            is_one_way: false,
        }
    }

    /// A time in words. It has the date if the period has several days.
    pub(super) fn time(&self, at: Wall, with_seconds: bool) -> String {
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
    pub(super) fn between(&self, period: &Range<Wall>) -> String {
        let ends = [period.start, period.end];
        let with_seconds = ends.iter().any(|at| Minute::of(*at).start() != *at);
        let [from, to] = ends.map(|at| self.time(at, with_seconds));
        format!("between {from} and {to}")
    }
}

/// A fault of the pair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) words: String,
    pub(super) cause: Answer,
    /// A moment of the first break. `None` if it is no break.
    pub(super) at: Option<Wall>,
    /// The times of its breaks.
    pub(super) spans: Vec<Range<Wall>>,
}

impl Fault {
    /// A fault that shows in the counts of whole minutes.
    pub(super) fn counted(words: String, cause: Answer) -> Self {
        Self { words, cause, at: None, spans: Vec::new() }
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
