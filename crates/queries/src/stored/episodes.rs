//! Joins the recorded states of incidents.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use canary_core::{NodeName, ServiceCheck, Wall};
use canary_history::{Minute, Record, Spans, StoredEvent, when};
use canary_insight::{Assessment, Impairment, Kind, PathSymptom};
use serde::{Deserialize, Serialize};

use crate::json::{AffectedServices, Event, Incident, NodeRoute, parse_time};

/// Two bots report the same incident with start times that differ by fewer milliseconds.
const SAME_INCIDENT: u64 = 60_000;
/// A pair may have a fault for so long before its incident includes it.
const INCLUDED_AFTER: Duration = Duration::from_secs(120);

/// An incident goes on if the next run finds it within this time, as its alert does.
const FOUND_AGAIN_WITHIN: Duration = Duration::from_secs(300);

/// Whether the probes of an incident's paths fail. Small probes pass if only large packets are lost.
pub(crate) fn fails_probes(kind: Kind) -> bool {
    matches!(kind.symptom(), PathSymptom::Failing(_)) && !matches!(kind, Kind::LargePacketsLost(_))
}

/// Which state of an incident is wanted.
#[derive(Clone, Copy, Debug)]
pub enum View<'a> {
    /// As it was at a time.
    At(Wall),
    /// The most severe and widespread one.
    Worst,
    /// The worst one that includes this pair.
    Of([&'a str; 2]),
}

/// The state of an open incident between its events. It is stored like an event, but has none of
/// its fields, so that no release lists it.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Note {
    pub(crate) state: Incident,
    /// The route of one of its pairs.
    pub(crate) route: Option<NodeRoute>,
}

/// The incident in an event or a note.
pub(crate) fn state_of(stored: &StoredEvent) -> Option<Incident> {
    // Most events are about something else, and need not be parsed.
    if !stored.text.contains("\"culprit\"") {
        return None;
    }
    match serde_json::from_str::<Event>(&stored.text) {
        Ok(event) => Some(*event.incident?),
        Err(_) => Some(serde_json::from_str::<Note>(&stored.text).ok()?.state),
    }
}

/// An incident from its begin to its end.
#[derive(Debug)]
pub struct Episode {
    /// When it started.
    pub since: Wall,
    /// When it ended. `None` while it's open.
    pub until: Option<Wall>,
    /// Its description, in the state that the [`View`] selects.
    pub incident: Incident,
    /// When the pair of [`View::Of`] joined the incident and left it, if that was while it was open.
    pub(crate) included: [Option<Wall>; 2],
    /// Those of all its states.
    pub affected: AffectedChecks,
    /// Whether a silence covered its first state.
    pub began_silenced: bool,
    /// Whether its end is only that of the run which recorded it.
    is_cut_short: bool,
}

impl Episode {
    /// `None` if its start is malformed.
    pub(crate) fn of(incident: Incident) -> Option<Self> {
        let since = parse_time(&incident.since)?;
        let until = incident.closed_at.as_deref().and_then(parse_time);
        Some(Self::new(incident, since, until))
    }

    pub(crate) fn new(incident: Incident, since: Wall, until: Option<Wall>) -> Self {
        Self {
            since,
            until,
            included: [None; 2],
            affected: AffectedChecks::of(&incident),
            began_silenced: incident.planned.is_some(),
            is_cut_short: false,
            incident,
        }
    }

    /// Takes the times of a later state, and its description too if that `replaces` the current one.
    fn follow(&mut self, later: Self, replaces: bool) {
        self.since = later.since;
        self.until = later.until;
        self.affected.add(later.affected);
        if replaces {
            self.incident = later.incident;
        }
    }

    /// Extends it to the end of an episode that began during it, and keeps the more severe state.
    fn absorb(&mut self, later: &Self) {
        self.affected.add(later.affected.clone());
        if later.incident.is_critical() && !self.incident.is_critical() {
            self.incident = later.incident.clone();
        }
        if self.until.is_some_and(|until| later.until.is_none_or(|end| end > until)) {
            self.until = later.until;
            self.is_cut_short = later.is_cut_short;
            self.included[1] = later.included[1];
        }
    }

    /// Brings the times in its JSON up to date, once all states are joined.
    pub(crate) fn write_times(&mut self) {
        self.incident.set_times(self.since, self.until);
    }

    /// The incident in one sentence: as the diagnosis wrote it while it is open, and then in the
    /// past tense, without the doubts and the advice of that time.
    pub fn sentence(&self) -> String {
        let Self { since, until, incident, .. } = self;
        let Some(until) = *until else { return incident.summary.clone() };
        let is_same_day = when::date(until) == when::date(*since);
        let end = if is_same_day { when::clock(until, true) } else { when::date_time(until) };
        let found = incident.summary_parts().found;
        let found =
            found.map(|found| format!(" Diagnosis at the time: {found}.")).unwrap_or_default();
        let (what, since) = (incident.headline.trim_end_matches('.'), when::date_time(*since));
        format!("{what} ({since} to {end} UTC).{found}")
    }

    /// The silence that its sentence names.
    pub fn quoted_silence(&self) -> Option<String> {
        if self.until.is_some() { None } else { self.incident.planned.clone() }
    }

    /// Its time, which has no end while it is open.
    pub(crate) fn span(&self) -> Range<Wall> {
        self.since..self.until.unwrap_or(Wall::from_unix_millis(u64::MAX))
    }

    /// How its services were bad, if they worked. Incidents stored before 0.5.0 have only the loss or the latency.
    pub(crate) fn impairment(&self) -> Option<Impairment> {
        let parts = self.incident.summary_parts();
        let of_released =
            parts.loss.map(|_| Impairment::Loss).or(parts.latency.map(|_| Impairment::SlowPath));
        parts.impairment.or(of_released)
    }

    /// Whether it was open at a time.
    pub(crate) fn was_open(&self, at: Wall) -> bool {
        self.since <= at && self.until.is_none_or(|until| until > at)
    }

    /// Whether it was open during a part of a period.
    pub(crate) fn overlaps(&self, (from, to): (Wall, Wall)) -> bool {
        self.since <= to && self.until.is_none_or(|until| until >= from)
    }

    /// Its kind, if its sources and targets also enclose pairs that it is not about.
    pub(crate) fn scattered(&self) -> Option<Kind> {
        let kind = self.incident.known_kind()?;
        if !matches!(kind, Kind::NeverWorked | Kind::ManyPairsFail) && !kind.exceeds_limit() {
            return None;
        }
        let pairs = &self.incident.pairs;
        let targets: BTreeSet<_> = pairs.targets.iter().collect();
        let shared = pairs.sources.iter().filter(|source| targets.contains(source)).count();
        (pairs.explained + shared < pairs.sources.len() * targets.len()).then_some(kind)
    }

    /// Whether it explains the pair of these nodes, in any direction.
    pub(crate) fn concerns(&self, one: &str, other: &str) -> bool {
        let has = |names: &[String], name: &str| names.iter().any(|known| known == name);
        let pairs = &self.incident.pairs;
        let explains = |source, target| has(&pairs.sources, source) && has(&pairs.targets, target);
        explains(one, other) || explains(other, one)
    }
}

/// The recorded incidents and those that this bot still knows, the most severe and the oldest
/// first.
pub fn episodes(
    records: &[Record],
    report: &Assessment,
    now: Wall,
    view: View<'_>,
) -> Vec<Episode> {
    let mut stored: Vec<_> = events(records).collect();
    stored.sort_unstable();
    stored.dedup();
    // The sequence numbers of a run begin with the time of its start.
    let sequence = |event: &&StoredEvent| serde_json::from_str::<Sequence>(&event.text).ok();
    let starts: BTreeSet<_> =
        stored.iter().filter_map(sequence).map(|of| of.sequence / 1000).collect();
    let recorded = stored.into_iter().filter_map(|event| Some((event.at, state_of(event)?)));
    let known = report.closed.iter().rev().chain(&report.open);
    let known = known.map(|known| (now, Incident::of(known)));
    // Each with the time of its latest state.
    let mut episodes: Vec<(Episode, Wall)> = Vec::new();
    let (mut by_opening, mut by_begin) = (BTreeMap::new(), BTreeMap::new());
    for (seen, incident) in recorded.chain(known) {
        let Some(later) = Episode::of(incident) else { continue };
        let (id, since) = (&later.incident.id, later.since.unix_millis());
        let opening = (id.clone(), later.incident.opened_at.clone());
        let near =
            (id.clone(), since.saturating_sub(SAME_INCIDENT))..(id.clone(), since + SAME_INCIDENT);
        let is_same = |index: &usize| {
            let earlier = &episodes[*index].0;
            earlier.until.is_none_or(|until| until > later.since)
                && later.until.is_none_or(|until| until > earlier.since)
        };
        let of_other_bot = || by_begin.range(near).rev().map(|(_, index)| *index).find(is_same);
        let index =
            by_opening.get(&opening).copied().or_else(of_other_bot).unwrap_or(episodes.len());
        by_opening.insert(opening, index);
        by_begin.insert((id.clone(), since), index);
        let includes = |of: &Episode| matches!(view, View::Of([a, b]) if of.concerns(a, b));
        let Some((episode, latest)) = episodes.get_mut(index) else {
            episodes.push((later, seen));
            continue;
        };
        // A closed incident is at its worst, so only open states tell when it had a pair.
        match (includes(episode), includes(&later)) {
            (_, true) if later.until.is_some() => {}
            (false, true) if seen < now => {
                let late = INCLUDED_AFTER + seen.since(later.since) / 16;
                episode.included[0] = Some(seen.back(late).max(later.since));
            }
            (true, true) => episode.included[1] = None,
            (true, false) if later.until.is_none() => {
                episode.included[1] = episode.included[1].or(Some(seen));
            }
            _ => {}
        }
        let extent = |of: &Episode| {
            let impacted =
                of.incident.pairs.explained + AffectedChecks::of(&of.incident).checks.len();
            (includes(of), of.incident.is_critical(), of.incident.lossy_part.is_some(), impacted)
        };
        let replaces = match view {
            View::At(at) => seen <= at && later.until.is_none(),
            View::Worst | View::Of(_) => extent(&later) >= extent(episode),
        };
        episode.follow(later, replaces);
        *latest = seen;
    }
    // The end of an incident is missing if its run crashed, or its file is damaged. It then ended
    // at an unknown time after the last measurement.
    let measured = measured(records);
    let gaps = measured.periods().zip(measured.periods().skip(1)).filter_map(|(one, next)| {
        let end = Minute::at_or_after(one.end);
        (end < Minute::of(next.start)).then(|| end.start())
    });
    let ends: BTreeSet<_> = gaps.map(Wall::unix_millis).chain(starts).collect();
    for (episode, latest) in &mut episodes {
        let end = ends.range(latest.unix_millis().saturating_add(1)..).next();
        if let Some(end) = end.filter(|_| episode.until.is_none() && *latest < now) {
            episode.until = Some(Wall::from_unix_millis(*end));
            episode.is_cut_short = true;
        }
    }
    let mut episodes = joined(episodes.into_iter().map(|(episode, _)| episode).collect());
    for episode in &mut episodes {
        episode.write_times();
        episode.incident.write_headline(false);
    }
    episodes.sort_by_key(|episode| (!episode.incident.is_critical(), episode.since));
    episodes
}

/// Joins the episodes of one incident that overlap. Bots may differ by minutes in when a faint fault
/// began, and in whether it had a pause.
fn joined(mut episodes: Vec<Episode>) -> Vec<Episode> {
    episodes.sort_by(|a, b| (&a.incident.id, a.since).cmp(&(&b.incident.id, b.since)));
    episodes.dedup_by(|later, earlier| {
        let pause = if earlier.is_cut_short { FOUND_AGAIN_WITHIN } else { Duration::ZERO };
        let overlaps = later.incident.id == earlier.incident.id
            && earlier.until.is_none_or(|until| until > later.since.back(pause));
        if overlaps {
            earlier.absorb(later);
        }
        overlaps
    });
    episodes
}

#[derive(Deserialize)]
struct Sequence {
    sequence: u64,
}

/// The checks of an incident, and the hosts for which they were bad.
#[derive(Clone, Debug, Default)]
pub struct AffectedChecks {
    /// The checks.
    pub checks: BTreeSet<ServiceCheck>,
    /// `None` if the record does not say.
    pub hosts: Option<BTreeSet<NodeName>>,
}

impl AffectedChecks {
    fn of(incident: &Incident) -> Self {
        if incident.known_kind() != Some(Kind::CheckFailed) {
            return Self::default();
        }
        if let Some(AffectedServices { checks, nodes }) = &incident.services {
            return Self { checks: parse_all(checks), hosts: Some(parse_all(nodes)) };
        }
        // In incidents stored before 0.5.0, each line of the evidence begins with a check.
        let words = incident.evidence.iter().filter_map(|line| line.split(' ').next());
        let blamed = Some(incident.blamed_nodes()).filter(|nodes| !nodes.is_empty());
        Self {
            checks: parse_all(words.filter(|word| word.contains(':'))),
            hosts: blamed.map(parse_all),
        }
    }

    fn add(&mut self, other: Self) {
        self.checks.extend(other.checks);
        if let Some(hosts) = other.hosts {
            self.hosts.get_or_insert_default().extend(hosts);
        }
    }
}

/// The valid ones of some stored names.
pub fn parse_all<T: FromStr + Ord>(
    texts: impl IntoIterator<Item = impl AsRef<str>>,
) -> BTreeSet<T> {
    texts.into_iter().filter_map(|text| text.as_ref().parse().ok()).collect()
}

/// The events and notes among records.
pub(crate) fn events(records: &[Record]) -> impl Iterator<Item = &StoredEvent> {
    records.iter().filter_map(|record| match record {
        Record::Event(event) => Some(event),
        _ => None,
    })
}

/// When the bot of some records measured.
pub fn measured(records: &[Record]) -> Spans {
    let mut measured = Spans::default();
    for record in records {
        match record {
            Record::Row(row) => {
                let each = row.samples.iter().map(|(_, sample)| sample.unmeasured);
                let idle = each.reduce(|one, other| one & other).unwrap_or_default();
                (!idle).periods(row.minute).for_each(|period| measured.insert(period));
            }
            Record::Ran(ran) => measured.insert(ran.time.clone()),
            _ => {}
        }
    }
    measured
}
