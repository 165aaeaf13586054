//! Finds the faults of one direction of a pair: failures, lost packets and slowness.

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use canary_core::{Failure, Wall, is_slow};

use super::{Answer, History, Incident, IncidentKind, Question};
use crate::minute::Minute;
use crate::sample::Sample;
use crate::seconds::minutes;
use crate::segment::Change;
use crate::when::length;

/// A pair is slow if this many minutes are slower than usual. A busy host can make one minute slow.
const SLOW_MINUTES: usize = 2;
/// Lost packets are a fault if at least this many are lost, and at least one of this many probes
/// had to send a packet again. Now and then a packet is lost on every network.
pub(super) const LOSSES_MIN: u64 = 3;
pub(super) const LOSSES_SHARE: u64 = 50;
/// So many losses within so many minutes are a fault, however long the period is. A month has many
/// such parts, so the number is larger than [`LOSSES_MIN`].
const BURST_LOSSES_MIN: u64 = 10;
const BURST_MINUTES: i64 = 15;
/// A bot ran during a whole minute if it sent at least this many probes to a node, and nearly as
/// many as in the minutes next to it.
const RAN_ATTEMPTS_MIN: u16 = 4;
/// Other pairs may show the begin of an incident this much earlier.
const INCIDENT_EARLIER: Duration = Duration::from_secs(10);
/// The probes of different pairs begin at different times. This long after one pair failed, the
/// others with the same fault have failed, too.
const OTHERS_WITHIN: Duration = Duration::from_secs(15);

/// A fault of the pair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) words: String,
    pub(super) cause: Answer,
    /// A moment of the first break. `None` if it is no break.
    pub(super) at: Option<Wall>,
}

/// How a pair failed. Without a `failure`, the kind is not in the record.
#[derive(Clone, Copy, Debug, Default)]
struct How {
    failure: Option<Failure>,
    is_accepted: bool,
}

impl How {
    fn of_change(change: &Change) -> Option<Self> {
        let Change { failure, is_accepted, .. } = *change;
        failure.map(|_| Self { failure, is_accepted })
    }

    fn of_sample(sample: &Sample) -> Option<Self> {
        let Sample { failure, is_accepted, .. } = *sample;
        failure.map(|_| Self { failure, is_accepted })
    }

    /// The cause outside the network. `None` if nothing shows one.
    fn other_cause(self, Question { source, target, .. }: &Question<'_>) -> Option<String> {
        let answered = match self.failure? {
            _ if self.is_accepted => "accepted connections, but its bot did not answer",
            Failure::Refused => "refused the connection: its bot did not run",
            Failure::Auth => "did not accept the credentials",
            Failure::Identity => "was another node",
            Failure::Protocol => "did not answer, but another server or a proxy did (protocol)",
            Failure::Tls => "did not agree on TLS",
            Failure::Local => {
                return Some(format!(
                    "{source} could not measure, because it lacked descriptors, ports, memory or CPU time"
                ));
            }
            _ => return None,
        };
        Some(format!("{target} {answered}"))
    }
}

/// A time in which a pair failed without a success. It may have failed in several ways.
#[derive(Clone, Debug)]
struct Break {
    /// Each way with its begin. `None` if it began before the period, or before the record.
    ways: Vec<(Option<Wall>, How)>,
    /// `None` if no recovery is recorded.
    ended: Option<Wall>,
    /// The first and the last minute of the period in which it is known to have lasted.
    first: Minute,
    last: Minute,
}

/// The breaks of a period, in the order of time.
fn breaks(period: &Range<Wall>, history: &History) -> Vec<Break> {
    let breaks = breaks_of_minutes(&minutes(period), history).into_iter();
    breaks.filter_map(|known| known.within(period, history)).collect()
}

fn breaks_of_minutes(minutes: &RangeInclusive<Minute>, history: &History) -> Vec<Break> {
    let mut breaks: Vec<Break> = Vec::new();
    let earlier = history.changes.partition_point(|change| change.at < minutes.start().start());
    let mut changes = history.changes[earlier..].iter().peekable();
    let at_begin = history.changes[..earlier].last().and_then(How::of_change);
    let mut is_failing = false;
    for minute in (minutes.start().0..=minutes.end().0).map(Minute) {
        let mut has_changed = false;
        while let Some(change) = changes.next_if(|change| Minute::of(change.at) == minute) {
            let how = How::of_change(change);
            if !is_failing && (how.is_none() || change.failed_before) && breaks.is_empty() {
                let before = history.samples.get(&minute.plus(-1)).and_then(How::of_sample);
                breaks.push(Break::new(minute, None, at_begin.or(before).unwrap_or_default()));
                is_failing = true;
            }
            let goes_on = |open: &&mut Break| {
                open.ended.is_none() && (is_failing || how.is_none() || change.failed_before)
            };
            match (breaks.last_mut().filter(goes_on), how) {
                (Some(open), Some(how)) => {
                    open.ways.push((Some(change.at), how));
                    open.last = minute;
                }
                (Some(open), None) => (open.ended, open.last) = (Some(change.at), minute),
                (None, Some(how)) => breaks.push(Break::new(minute, Some(change.at), how)),
                (None, None) => {}
            }
            (is_failing, has_changed) = (how.is_some(), true);
        }
        let Some(sample) = history.samples.get(&minute) else { continue };
        match (breaks.last_mut().filter(|_| is_failing), How::of_sample(sample)) {
            (Some(open), Some(how)) => {
                open.last = minute;
                if open.ways.iter().all(|(_, known)| known.failure != how.failure) {
                    open.ways.push((None, how));
                }
            }
            // The result of a recovery may arrive after the end of its minute.
            (None, Some(how)) if !has_changed => {
                breaks.push(Break::new(minute, None, how));
                is_failing = true;
            }
            // A source that was restarted records no recovery.
            (Some(_), None) if !has_changed => is_failing = false,
            _ => {}
        }
    }
    breaks
}

/// When and for how long the pair failed. Each break is given with the begin that counts.
fn spell(question: &Question<'_>, breaks: &[(Option<Wall>, &Break)]) -> Option<String> {
    let ((begun, first), (_, last)) = (breaks.first()?, breaks.last()?);
    let since = match begun {
        Some(at) => format!("from {}", question.time(*at, true)),
        None => format!("since before {}", question.time(first.first.start(), false)),
    };
    let until = match last.ended {
        Some(at) => format!("to {}", question.time(at, true)),
        None if last.last >= *minutes(&question.period).end() => {
            "and was not over at the end of this time".to_owned()
        }
        None => format!("to {}", question.time(last.last.plus(1).start(), false)),
    };
    let millis = breaks.iter().map(|(begun, known)| {
        Some(known.ended?.unix_millis().saturating_sub(begun.as_ref()?.unix_millis()))
    });
    let lasted = millis.sum::<Option<u64>>().map(|millis| length(Duration::from_millis(millis)));
    Some(match (breaks.len(), lasted) {
        (1, None) => format!("{since} {until}"),
        (1, Some(lasted)) => format!("{since} {until}, for {lasted}"),
        (times, None) => format!("{times} times {since} {until}"),
        (times, Some(lasted)) => format!("{times} times {since} {until}, for {lasted} in total"),
    })
}

impl Fault {
    /// Finds failed probes. `back` is the record of the opposite direction.
    pub(super) fn of_failures(
        question: &Question<'_>,
        history: &History,
        back: &History,
        incidents: &[Incident],
    ) -> Option<Self> {
        let Question { source, target, period, .. } = question;
        let breaks = breaks(period, history);
        // The breaks with such a way of failing, and the first of these ways.
        let select = |is_wanted: &dyn Fn(&Break, How) -> bool| {
            let way =
                |known: &Break| known.ways.iter().find(|way| is_wanted(known, way.1)).copied();
            let how = breaks.iter().find_map(way)?.1;
            let found: Vec<_> =
                breaks.iter().filter_map(|known| Some((way(known)?.0, known))).collect();
            let (begun, first) = found.first()?;
            Some((how, spell(question, &found)?, Some(first.moment(*begun).max(period.start))))
        };
        let network = |words: String, at| Self {
            words: format!("{source} did not reach {target} {words}"),
            cause: Answer::Network,
            at,
        };
        // A host that starts again refuses connections only for a part of the time.
        if let Some((how, time, at)) = select(&|_, how| how.other_cause(question).is_none()) {
            let why = how.failure.map(|failure| format!("({}) ", failure.as_str()));
            return Some(network(format!("{}{time}", why.unwrap_or_default()), at));
        }
        if let Some((_, time, at)) = select(&|known, _| known.is_rejected(history, back, incidents))
        {
            return Some(network(format!("(refused, although its bot ran) {time}"), at));
        }
        // No change is recorded if the first probe of a pair fails, and the pair recovers before the
        // next snapshot.
        let is_unexplained = |(minute, sample): &(&Minute, &Sample)| {
            let (from, to) = (minute.plus(-1).start(), minute.plus(2).start());
            let next = history.changes.partition_point(|change| change.at < from);
            sample.failures > 0
                && sample.failure.is_none()
                && history.changes.get(next).is_none_or(|change| change.at >= to)
        };
        if let Some((minute, sample)) = history.samples.range(minutes(period)).find(is_unexplained)
        {
            let (Sample { failures, attempts, .. }, time) =
                (sample, between(question, &(*minute..=*minute)));
            return Some(network(format!("in {failures} of {attempts} probes {time}"), None));
        }
        // A proxy answers with an error if it does not reach the target, whatever the reason is.
        let is_open = |how: How| how.failure == Some(Failure::Protocol);
        let (how, time, at) = select(&|_, how| is_open(how)).or_else(|| select(&|_, _| true))?;
        let cause = if is_open(how) { Answer::Unknown } else { Answer::NotNetwork };
        Some(Self { words: format!("{}, {time}", how.other_cause(question)?), cause, at })
    }

    /// Finds lost packets: in the whole period, during an incident, or in a short part.
    pub(super) fn of_losses(
        question: &Question<'_>,
        history: &History,
        incidents: &[Incident],
    ) -> Option<Self> {
        let Question { source, target, period, .. } = question;
        let minutes = &counted(period, history);
        if minutes.is_empty() {
            return None;
        }
        let (begun, ended) = (*minutes.start(), *minutes.end());
        let of_incidents = incidents.iter().map(|incident| {
            let until = incident.until.map_or(ended, Minute::of);
            (Minute::of(incident.since).max(begun)..=until.min(ended), LOSSES_MIN)
        });
        let lossy = history.samples.range(minutes.clone()).filter(|(_, sample)| sample.losses > 0);
        let bursts = lossy.map(|(first, _)| {
            (*first..=first.plus(BURST_MINUTES - 1).min(ended), BURST_LOSSES_MIN)
        });
        let parts = [(minutes.clone(), LOSSES_MIN)].into_iter().chain(of_incidents).chain(bursts);
        parts.filter(|(part, _)| !part.is_empty()).find_map(|(part, losses_min)| {
            let sum = |count: fn(&Sample) -> u16| -> u64 {
                history.samples.range(part.clone()).map(|(_, sample)| u64::from(count(sample))).sum()
            };
            let (attempts, losses) = (sum(|sample| sample.attempts), sum(|sample| sample.losses));
            if losses < losses_min || losses * LOSSES_SHARE < attempts {
                return None;
            }
            let time = match whole(&part) == *period {
                true => String::new(),
                false => format!(" {}", between(question, &part)),
            };
            let words = format!(
                "packets between {source} and {target} were lost: {losses} were sent again during {attempts} probes{time}"
            );
            Some(Self { words, cause: Answer::Network, at: None })
        })
    }

    /// Finds minutes that were slower than usual.
    pub(super) fn of_slowness(question: &Question<'_>, history: &History) -> Option<Self> {
        let Question { source, target, period, usual } = question;
        let minutes = &minutes(period);
        // A new record has no day before. Its faster part is the next best.
        let normal = usual.or_else(|| history.fast(minutes));
        let is_slower = |(_, sample): &(&Minute, &Sample)| {
            let compared = sample.latency.zip(normal);
            sample.usual.is_some()
                || compared.is_some_and(|(latency, normal)| is_slow(latency.median, normal))
        };
        let slow = history.samples.range(minutes.clone()).filter(is_slower).count();
        (slow >= SLOW_MINUTES).then(|| Self {
            words: format!("{source} → {target} was slower than usual for {slow} min"),
            cause: Answer::Network,
            at: None,
        })
    }
}

impl Break {
    fn new(minute: Minute, begun: Option<Wall>, how: How) -> Self {
        Self { ways: vec![(begun, how)], ended: None, first: minute, last: minute }
    }

    /// The break with those of its ways that lasted into a period. `None` if it was at another time.
    fn within(mut self, period: &Range<Wall>, history: &History) -> Option<Self> {
        // Without a recovery, the pair is known to have failed for as long as it was measured.
        let ended = self.ended.or_else(|| Some(history.measured(self.last).last()?.end));
        let begun = self.ways.first()?.0;
        if ended.is_some_and(|at| at <= period.start) || begun.is_some_and(|at| at >= period.end) {
            return None;
        }
        self.ways.retain(|(begun, _)| begun.is_none_or(|at| at < period.end));
        let has_begun =
            |(begun, _): &(Option<Wall>, How)| begun.is_some_and(|at| at <= period.start);
        self.ways.drain(..self.ways.iter().rposition(has_begun).unwrap_or_default());
        Some(self)
    }

    /// A moment after `begun` at which the pair failed, and others with the same fault, too.
    fn moment(&self, begun: Option<Wall>) -> Wall {
        let begun = begun.unwrap_or(self.first.start()).unix_millis();
        let middle = self.ended.map_or(u64::MAX, |ended| begun.midpoint(ended.unix_millis()));
        Wall::from_unix_millis(middle.min(begun + OTHERS_WITHIN.as_millis() as u64))
    }

    /// Whether connections were refused while the bot of the target ran. A firewall does that.
    fn is_rejected(&self, history: &History, back: &History, incidents: &[Incident]) -> bool {
        if self.ways.iter().any(|(_, how)| how.failure != Some(Failure::Refused)) {
            return false;
        }
        let sent = |minute: Minute| back.samples.get(&minute).map_or(0, |sample| sample.attempts);
        let has_run = |(minute, sample): (&Minute, &Sample)| {
            let most = sent(minute.plus(-1)).max(sent(minute.plus(1)));
            sample.is_failed() && sent(*minute) >= RAN_ATTEMPTS_MIN.max(most - most / 4)
        };
        // An incident that began earlier may have ended with a restart of the bot.
        let is_of_it = |incident: &Incident| {
            let begun = self.ways.first().and_then(|(begun, _)| *begun);
            incident.kind == IncidentKind::TargetRuns
                && begun.is_some_and(|begun| incident.since >= begun.back(INCIDENT_EARLIER))
                && self.ended.is_none_or(|ended| incident.since < ended)
                && Minute::of(incident.since) <= self.last
        };
        history.samples.range(self.first..=self.last).any(has_run) || incidents.iter().any(is_of_it)
    }
}

/// The minutes whose losses count for a period. Losses have no time within their minute. If the pair
/// began or ceased to fail in the part of a minute that is outside, they belong to that break.
fn counted(period: &Range<Wall>, history: &History) -> RangeInclusive<Minute> {
    let (first, last) = minutes(period).into_inner();
    let has_changed = |minute: Minute| {
        let mut times = history.changes.iter().map(|change| change.at);
        let is_outside = |at: Wall| at <= period.start || at >= period.end;
        i64::from(times.any(|at| Minute::of(at) == minute && is_outside(at)))
    };
    first.plus(has_changed(first))..=last.plus(-has_changed(last))
}

fn whole(minutes: &RangeInclusive<Minute>) -> Range<Wall> {
    minutes.start().start()..minutes.end().plus(1).start()
}

fn between(question: &Question<'_>, minutes: &RangeInclusive<Minute>) -> String {
    question.between(&whole(minutes))
}
