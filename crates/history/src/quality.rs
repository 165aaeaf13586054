//! How good the network between two sets of nodes was in a period.
//!
//! A pair of nodes is **down** in a second if a probe in either direction got no answer, or was
//! refused while the bot of its target ran. It is **up** if it is not down and a direction worked.
//! All other seconds are not measured. Availability is up ÷ (up + down), over all pairs. Short
//! breaks between two probes do not count as available.
//!
//! The path from a node to a service is a pair with one direction, which is down in any failure.
//!
//! A pair counts while both of its nodes are on their sides. The work grows with the pairs that
//! existed, however many nodes came and went.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use canary_core::{LatencyCode, NodeName, Wall};

use crate::answer::{CheckHistory, PAUSE_MARGIN};
use crate::minute::Minute;
use crate::needs::Needs;
use crate::planned::Planned;
use crate::sample::lost_share;
use crate::seconds::{Seconds, minutes};
use crate::spans::{Spans, Times, later, overlap};
use crate::summary::{Counts, SUMMARY_MINUTES, States, Summary};
use crate::totals::Totals;
use crate::worst_pair::{Trouble, WorstPairs};
use crate::zones::{Medians, Zones};

/// A bot that restarts is back in the lists of the nodes within this time.
const RESTART_MAX: Duration = Duration::from_secs(30);

type Runs = Vec<(u32, States)>;

/// A node whose summary a report needs.
#[derive(Clone, Debug)]
pub struct Source {
    /// The node.
    pub name: NodeName,
    /// Its target, if it has only one.
    pub target: Option<NodeName>,
    /// The minutes of a day in which it has pairs.
    pub minutes: RangeInclusive<Minute>,
}

/// Short breaks of the network. Each cuts it into parts, and concerns the pairs between them.
#[derive(Debug, Default)]
pub struct Breaks {
    /// Their times, the earliest first.
    pub times: Vec<Range<Wall>>,
    /// The part of a node in each of them. `None` if none of its pairs is concerned.
    pub parts: BTreeMap<NodeName, Vec<Option<String>>>,
}

impl Breaks {
    /// The breaks of a pair, without overlaps.
    fn of(&self, pair: [&NodeName; 2]) -> Vec<Range<Wall>> {
        let [one, other] = pair.map(|node| self.parts.get(node).into_iter().flatten());
        let (mut times, mut covered) = (Vec::new(), Wall::default());
        for (time, parts) in self.times.iter().zip(one.zip(other)) {
            if matches!(parts, (Some(one), Some(other)) if one != other) && time.end > covered {
                times.push(time.start.max(covered)..time.end);
                covered = time.end;
            }
        }
        times
    }
}

/// Sums up the summaries of all sources, one day after the other.
#[derive(Debug)]
pub struct Quality {
    sides: [Times; 2],
    period: Range<Wall>,
    needs: Needs,
    planned: Planned,
    /// When a node may not have answered, because its machine was paused.
    paused: Times,
    /// The first probe of a new pair is due within this time.
    first_probe: Duration,
    /// Those of the present day.
    breaks: Breaks,
    /// The first minute of the present day.
    day: Minute,
    /// Pairs of which one direction has arrived, by the node whose summary is missing.
    waiting: BTreeMap<NodeName, BTreeMap<NodeName, Runs>>,
    /// The seconds of the day in which any pair was down.
    any_down: Vec<Seconds>,
    /// The seconds of the day in which any pair was measured.
    any_measured: Vec<Seconds>,
    /// When each host was lost as a whole.
    lost_hosts: Times,
    zones: Zones,
    medians: Medians,
    figures: Figures,
    worst_pairs: WorstPairs,
}

/// The figures of a period.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Figures {
    /// The number of pairs. Both directions are one pair.
    pub pairs: u64,
    /// The seconds in which a pair should have been measured, summed over all pairs.
    pub seconds: u64,
    /// The seconds in which a pair was up, summed over all pairs.
    pub up: u64,
    /// The same for down.
    pub down: u64,
    /// The part of `down` in which a host of the pair was lost as a whole.
    pub host_down: u64,
    /// The same for down during planned maintenance. They are not part of `down`.
    pub planned_down: u64,
    /// The part of `up` in which a pair had a short break.
    pub broken: Duration,
    /// The seconds in which at least one pair was down.
    pub any_down: u64,
    /// The seconds in which at least one pair was measured.
    pub any_measured: u64,
    /// The seconds in which at least one pair should have been measured.
    pub any_due: u64,
    /// The median of the hourly medians of all directions.
    pub median: Option<Duration>,
    /// The largest latency.
    pub worst: Option<Duration>,
    /// The probes from the first side to the second, and those of the second side.
    pub ways: [Counts; 2],
}

impl Figures {
    /// The share of the time that was measured.
    ///
    /// A mesh that is still being set up has few pairs, so a long time without any data would weigh
    /// little in a sum over pairs. The share of the time with any data is therefore an upper limit.
    pub fn coverage(&self) -> f64 {
        let measured = self.up + self.down + self.planned_down;
        let of_pairs = measured as f64 / self.seconds.max(1) as f64;
        if self.any_due == 0 {
            return of_pairs;
        }
        of_pairs.min(self.any_measured as f64 / self.any_due as f64)
    }

    /// The packets that were lost on one way, and their share. `None` without an answered probe,
    /// and if no loss has a direction, as in the records of earlier releases.
    /// The probes of both sides use each way, one for requests and the other for answers.
    pub fn lost(&self, way: usize) -> (u64, Option<f64>) {
        let lost = self.ways[way].lost[0] + self.ways[1 - way].lost[1];
        let answered: u64 =
            self.ways.iter().map(|of| of.attempts.saturating_sub(of.failures)).sum();
        let is_known = self.ways.iter().all(|of| of.losses == 0)
            || self.ways.iter().any(|of| of.lost != [0; 2]);
        (lost, lost_share(lost, answered as f64).filter(|_| is_known))
    }
}

impl Quality {
    /// Begins a report about all pairs with one node on each side. The sides may overlap.
    /// Directions that are not required are left out, and so are pairs that have no other.
    pub fn new(sides: [Times; 2], period: Range<Wall>, needs: Needs) -> Self {
        Self {
            sides,
            day: Minute::of(period.start),
            period,
            needs,
            planned: Planned::default(),
            paused: Times::new(),
            first_probe: Duration::ZERO,
            breaks: Breaks::default(),
            waiting: BTreeMap::new(),
            any_down: vec![Seconds::NONE; SUMMARY_MINUTES as usize],
            any_measured: vec![Seconds::NONE; SUMMARY_MINUTES as usize],
            lost_hosts: Times::new(),
            zones: Zones::default(),
            medians: Medians::default(),
            figures: Figures::default(),
            worst_pairs: WorstPairs::default(),
        }
    }

    /// Counts planned downtime apart.
    #[must_use]
    pub fn with_planned(self, planned: Planned) -> Self {
        Self { planned, ..self }
    }

    /// Takes the failures of a pair for not measured while one of its machines was paused.
    #[must_use]
    pub fn with_paused(self, mut paused: Times) -> Self {
        for time in paused.values_mut() {
            *time = Spans::new(time.periods(), PAUSE_MARGIN);
        }
        Self { paused, ..self }
    }

    /// Counts the downtime of pairs apart while one of their hosts was lost.
    #[must_use]
    pub fn with_lost_hosts(self, lost_hosts: Times) -> Self {
        Self { lost_hosts, ..self }
    }

    /// Also sums up each pair of zones.
    #[must_use]
    pub fn with_zones(self, zones: Zones) -> Self {
        Self { zones, ..self }
    }

    /// Their figures, after the last day.
    pub fn zones(&self) -> &Zones {
        &self.zones
    }

    /// Expects the first result of a new pair after this time.
    #[must_use]
    pub fn with_first_probe(self, first_probe: Duration) -> Self {
        Self { first_probe, ..self }
    }

    /// Sets the breaks of the present day.
    pub fn set_breaks(&mut self, breaks: Breaks) {
        self.breaks = breaks;
    }

    /// Whether a node of this side, 0 or 1, must reach a node of the other one.
    pub fn is_required_from(&self, side: usize) -> bool {
        let targets = self.sides[1 - side].keys();
        self.sides[side].keys().any(|from| targets.clone().any(|to| self.is_required(from, to)))
    }

    fn is_required(&self, source: &NodeName, target: &NodeName) -> bool {
        source != target && !self.needs.excludes(source, target)
    }

    /// The time in which the first node is on the first side, and the other one on the second.
    fn time_across(&self, [one, other]: [&NodeName; 2]) -> Option<Spans> {
        let time = self.sides[0].get(one)?.and(self.sides[1].get(other)?);
        (one != other && !time.is_empty()).then_some(time)
    }

    /// The time in which a pair belongs to the report.
    fn time_of(&self, [one, other]: [&NodeName; 2]) -> Spans {
        let ways = [[one, other], [other, one]].map(|way| self.time_across(way));
        ways.iter().flatten().flat_map(Spans::periods).collect()
    }

    /// The part of a period of a pair in which it should have results.
    fn due(&self, time: Range<Wall>) -> Range<Wall> {
        let is_new = time.start > self.period.start;
        if is_new { later(time.start, self.first_probe)..time.end } else { time }
    }

    /// The parts of the period that have one summary each.
    pub fn days(&self) -> Vec<RangeInclusive<Minute>> {
        let (first, last) = minutes(&self.period).into_inner();
        let firsts = (first.0..=last.0).step_by(SUMMARY_MINUTES as usize).map(Minute);
        firsts.map(|first| first..=first.plus(i64::from(SUMMARY_MINUTES) - 1).min(last)).collect()
    }

    /// The nodes whose summaries are needed for one of the [`days`](Self::days).
    pub fn sources(&self, day: &RangeInclusive<Minute>) -> Vec<Source> {
        let day = day.start().start()..day.end().plus(1).start();
        let sides = self.sides.each_ref().map(|side| times_within(side, &day));
        let times = sides.each_ref().map(|side| side.values().flat_map(Spans::periods).collect());
        let names: BTreeSet<_> = sides.iter().flat_map(BTreeMap::keys).collect();
        names.into_iter().filter_map(|name| self.source(name, &sides, &times)).collect()
    }

    /// `times` are those in which each side has any node. `None` if the node has no pair.
    fn source(&self, name: &NodeName, sides: &[Times; 2], times: &[Spans; 2]) -> Option<Source> {
        let mut periods = Vec::new();
        let mut targets = Vec::new();
        for (side, other) in [(0, 1), (1, 0)] {
            let Some(own) = sides[side].get(name) else { continue };
            periods.extend(own.and(&times[other]).periods());
            targets.extend(sides[other].keys().filter(|to| self.is_required(name, to)).take(2));
        }
        let first = *targets.first()?;
        let start = periods.iter().map(|period| period.start).min()?;
        let end = periods.iter().map(|period| period.end).max()?;
        Some(Source {
            name: name.clone(),
            target: targets.iter().all(|other| *other == first).then(|| first.clone()),
            minutes: minutes(&(start..end)),
        })
    }

    /// Adds the summary of a source for its minutes of the present day.
    pub fn add(&mut self, Source { name: source, minutes, .. }: &Source, summary: Summary) {
        let mut backs = self.waiting.remove(source).unwrap_or_default();
        let before = minutes.start().0.saturating_sub(self.day.0);
        for (target, mut pair) in summary.0 {
            if before > 0 {
                pair.runs.insert(0, (before, States::default()));
            }
            let ways = [[source, &target], [&target, source]];
            let Some(way) = ways.iter().position(|of| self.time_across(*of).is_some()) else {
                continue;
            };
            if self.needs.excludes(source, &target) {
                continue;
            }
            self.figures.ways[way].add(pair.counts);
            self.figures.worst = self.figures.worst.max(pair.worst.map(LatencyCode::decode));
            self.medians.add(&pair.medians);
            self.zones.add_counts([source, &target], pair.counts);
            if let Some(zones) = self.zones.of([source, &target]) {
                zones.medians.add(&pair.medians);
            }
            let Counts { failures, losses, .. } = pair.counts;
            let median_max = pair.medians.iter().max().map(|median| median.decode());
            let trouble = Trouble { failures, losses, median_max, ..Trouble::default() };
            self.worst_pairs.add([source, &target], trouble);
            match backs.remove(&target) {
                Some(back) => self.count([source, &target], &pair.runs, &back),
                None => {
                    self.waiting.entry(target).or_default().insert(source.clone(), pair.runs);
                }
            }
        }
        backs.iter().for_each(|(other, back)| self.count([source, other], back, &[]));
    }

    /// Adds one of the [`days`](Self::days) of the paths to a service, and ends it. The service is
    /// the second side, under its `target_name`.
    pub fn add_day_of_paths(&mut self, minutes: &RangeInclusive<Minute>, paths: &[CheckHistory]) {
        for path in paths {
            let source =
                Source { name: path.source.clone(), target: None, minutes: minutes.clone() };
            self.add(&source, Summary::of_service(minutes, path));
        }
        self.end_day();
    }

    /// Ends a day, after the summaries of all sources.
    pub fn end_day(&mut self) {
        for (target, sources) in std::mem::take(&mut self.waiting) {
            sources.iter().for_each(|(source, runs)| self.count([source, &target], runs, &[]));
        }
        self.zones.end_day();
        self.figures.any_down += take_count(&mut self.any_down);
        self.figures.any_measured += take_count(&mut self.any_measured);
        self.day = self.day.plus(SUMMARY_MINUTES.into());
    }

    /// Counts the seconds of both directions of a pair.
    fn count(&mut self, pair: [&NodeName; 2], there: &[(u32, States)], back: &[(u32, States)]) {
        let time = self.time_of(pair);
        let due: Spans = time.periods().map(|period| self.due(period)).collect();
        let restarts = due.pauses(RESTART_MAX + self.first_probe);
        let mut silences = self.planned.begin(pair);
        let planned = silences.time();
        let paused = time_of_either(&self.paused, pair);
        let lost = time_of_either(&self.lost_hosts, pair);
        let breaks = self.breaks.of(pair);
        let before = self.figures;
        // These minutes may belong to one of the times only in part.
        let edges = [&time, &due, &planned, &paused, &lost].into_iter().flat_map(Spans::periods);
        let edges = edges.chain(breaks.iter().cloned());
        let mut edges: Vec<_> = edges.flat_map(|of| [of.start, of.end].map(Minute::of)).collect();
        edges.sort_unstable();
        let last = *minutes(&self.period).end();
        let rest = (SUMMARY_MINUTES, States::default());
        let mut ways = [there, back].map(|runs| runs.iter().copied().chain([rest]));
        let mut runs = [(0, States::default()); 2];
        let (mut minute, end) = (self.day, self.day.plus(SUMMARY_MINUTES.into()).min(last.plus(1)));
        while minute < end {
            for (run, way) in runs.iter_mut().zip(&mut ways).filter(|(run, _)| run.0 == 0) {
                *run = way.next().unwrap_or(rest);
            }
            let [(_, one), (_, other)] = runs;
            let edge = edges.get(edges.partition_point(|edge| *edge < minute));
            let whole = edge.map_or(end, |edge| end.min(*edge)).0 - minute.0;
            let asked = time.seconds(minute);
            // The last result of a bot that is killed stays valid for a moment.
            let ran = |of: States| !(!of.known()).widened(1).widened(-1).widened(-1);
            let refused = one.refused & ran(other) | other.refused & ran(one);
            let silent = one.silent | other.silent;
            // A restart does not interrupt an outage. Its time is down, or else not measured.
            let has_outage = silent & asked != Seconds::NONE;
            let restarting = if has_outage { restarts.seconds(minute) } else { Seconds::NONE };
            let failing = (silent | refused) & asked | silent & restarting;
            let up = (one.works | other.works) & asked & !failing;
            // In equal minutes with both states, each outage has its own begin.
            let is_mixed = up != Seconds::NONE && failing != Seconds::NONE;
            let length = if is_mixed { 1 } else { runs[0].0.min(runs[1].0).min(whole).max(1) };
            let failing = failing & !paused.seconds(minute);
            let unplanned = asked & !silences.for_breaks(minute);
            let down = failing & !silences.downtime(minute, up, failing);
            let early = (up | failing | restarting) & !due.seconds(minute);
            self.figures.seconds += early.count() * u64::from(length);
            self.figures.planned_down += (failing & !down).count() * u64::from(length);
            self.figures.down += down.count() * u64::from(length);
            self.figures.host_down += (down & lost.seconds(minute)).count() * u64::from(length);
            self.figures.up += up.count() * u64::from(length);
            for part in (up & unplanned).periods(minute) {
                for broken in breaks.iter().map(|time| overlap(time, &part)) {
                    self.figures.broken += broken.end.since(broken.start) * length;
                }
            }
            let first = (minute.0 - self.day.0) as usize;
            let run = first..first + length as usize;
            add_to_each(&mut self.any_down[run.clone()], down);
            add_to_each(&mut self.any_measured[run], up | failing);
            runs.iter_mut().for_each(|run| run.0 -= length);
            minute = minute.plus(length.into());
        }
        self.planned.end(pair, &silences);
        let down = Duration::from_secs(self.figures.down - before.down);
        let broken = self.figures.broken.saturating_sub(before.broken);
        self.worst_pairs.add(pair, Trouble { down, broken, ..Trouble::default() });
        if let Some(zones) = self.zones.of(pair) {
            let path_down = down.as_secs() - (self.figures.host_down - before.host_down);
            zones.add_measured(self.figures.up - before.up + path_down);
            zones.unavailable += Duration::from_secs(path_down) + broken;
        }
    }

    /// The sums over the days that have ended.
    pub fn totals(&self) -> Totals {
        let Figures { up, down, broken, ways, .. } = self.figures;
        Totals {
            measured_seconds: up + down,
            covered_seconds: self.figures.any_measured,
            unavailable: Duration::from_secs(down) + broken,
            answered: ways.iter().map(|way| way.attempts.saturating_sub(way.failures)).sum(),
            lost: [0, 1].map(|way| self.figures.lost(way).0),
        }
    }

    /// The pair that was unavailable for longest, after the last day. Among equal ones, that with
    /// the most failed probes and retransmissions, and then the slowest.
    pub fn worst_pair(&self) -> Option<(&[NodeName; 2], &Trouble)> {
        self.worst_pairs.worst()
    }

    /// The figures, after the last day.
    pub fn figures(&self) -> Figures {
        let mut figures = Figures { median: self.medians.median(), ..self.figures };
        let stays = self.stays();
        let mut any_due = Spans::default();
        for (index, (stay, one)) in stays.iter().enumerate() {
            let joined = stays[index + 1..].iter().take_while(|(next, _)| next.start < stay.end);
            for (next, other) in joined {
                if !self.is_required(one, other) && !self.is_required(other, one) {
                    continue;
                }
                // Nodes that come back meet several times.
                let meeting = overlap(stay, next);
                let time = self.time_of([one, other]);
                let first = time.periods().next();
                figures.pairs += u64::from(first.is_some_and(|of| meeting.contains(&of.start)));
                let due = time.within(&meeting).map(|period| self.due(period));
                for period in due.filter(|period| !period.is_empty()) {
                    figures.seconds += whole_seconds(period.clone());
                    if !any_due.cover(&period) {
                        any_due = any_due.periods().chain([period]).collect();
                    }
                }
            }
        }
        figures.any_due = any_due.periods().map(whole_seconds).sum();
        figures
    }

    /// The periods in which a node is on any side, the earliest first.
    fn stays(&self) -> Vec<(Range<Wall>, &NodeName)> {
        let names: BTreeSet<_> = self.sides.iter().flat_map(BTreeMap::keys).collect();
        let mut stays = Vec::new();
        for name in names {
            let times = self.sides.iter().filter_map(|side| side.get(name));
            let time: Spans = times.flat_map(Spans::periods).collect();
            stays.extend(time.periods().map(|period| (period, name)));
        }
        stays.sort_by_key(|(period, _)| period.start);
        stays
    }
}

/// The number of seconds that a period touches.
fn whole_seconds(period: Range<Wall>) -> u64 {
    period.end.unix_millis().div_ceil(1_000) - period.start.unix_millis() / 1_000
}

fn add_to_each(minutes: &mut [Seconds], seconds: Seconds) {
    if seconds == Seconds::NONE {
        return;
    }
    for minute in minutes {
        *minute = *minute | seconds;
    }
}

/// Counts the seconds in `minutes` and clears them.
fn take_count(minutes: &mut [Seconds]) -> u64 {
    minutes.iter_mut().map(|seconds| std::mem::take(seconds).count()).sum()
}

/// The nodes that have a time within a period, each with that time.
fn times_within(times: &Times, period: &Range<Wall>) -> Times {
    let times = times.iter().filter(|(_, time)| time.during(period).is_some());
    times.map(|(name, time)| (name.clone(), time.within(period).collect())).collect()
}

fn time_of_either(times: &Times, pair: [&NodeName; 2]) -> Spans {
    pair.into_iter().filter_map(|node| times.get(node)).flat_map(Spans::periods).collect()
}
