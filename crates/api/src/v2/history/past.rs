//! The mesh at an earlier time, and the incidents of a period.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use canary_core::reach::Need;
use canary_core::{
    Failure, LatencyCode, NodeName, Record as Node, Snapshot, Status, Wall, check_path,
};
use canary_history::{
    Change, Minute, NODES_EVERY, Needs, Record, Sample, Seconds, USUAL_MINUTES, Wanted, lost_share,
    state_at, when,
};
use canary_insight::{Kind, Severity, format};
use futures_util::{StreamExt as _, stream};

use super::episodes::{Episode, View, episodes, measured};
use super::layout::Layout;
use super::questions::Reading;
use crate::json::{
    Coverage, Culprit, Gap, IncidentCounts, NodeCounts, OrNewer, PairCounts, Verdict,
};
use crate::pair_matrix::RETRANSMISSION_DELAY;
use crate::v2::Problem;
use crate::v2::views::time;

/// The longest period of one request. A store rarely has more. A month has one more hour if the
/// clocks are set back in it.
const PERIOD_MAX: Duration = Duration::from_secs((31 * 24 + 1) * 3600);
/// Incidents that were opened up to this time before a period may still have been open in it.
pub(crate) const OPEN_BEFORE: i64 = 7 * 24 * 60;
/// An incident is opened some minutes after it began, and most are closed within an hour.
pub(crate) const FOLLOWED_FOR: i64 = 60;
/// How many other bots are asked for the incidents of a time at which this bot did not run.
const ASKED_MAX: usize = 3;
/// The most nodes that are added to a matrix because rows name them. A row may invent names.
const UNLISTED_MAX: usize = 1_000;
/// The most nodes that are gone and whose rows are requested, and how many at the same time.
const GONE_MAX: usize = 256;
const GONE_AT_ONCE: usize = 8;
/// The kinds of incidents in which pairs fail, unless a subkind says more.
pub(super) const FAILING: [Kind; 8] = [
    Kind::BotDown,
    Kind::NodeUnreachable,
    Kind::HostCutOff,
    Kind::InboundBroken,
    Kind::OutboundBroken,
    Kind::Partition,
    Kind::OneWay,
    Kind::PathFailing,
];

/// A time or a period from the query, which must not be in the future.
pub(crate) fn time_of(text: &str, now: Wall) -> Result<Wall, Problem> {
    let refused = |why: String| Problem::bad_request(why);
    let at = when::parse(text, now).map_err(|error| refused(error.to_string()))?;
    if Minute::of(at) > Minute::of(now) {
        return Err(refused(format!("{} UTC is in the future", when::date_time(at))));
    }
    // Clocks differ a little, but the rest of this minute is not measured yet.
    Ok(at.min(now))
}

/// A period from the query. Without a begin, it has the length `usual`. Without an end, it ends
/// now.
pub(crate) fn period_of(
    from: Option<&str>,
    to: Option<&str>,
    usual: Duration,
    now: Wall,
) -> Result<(Wall, Wall), Problem> {
    let refused = |why: String| Problem::bad_request(why);
    let (from, to) =
        when::parse_period(from, to, usual, now).map_err(|error| refused(error.to_string()))?;
    if to.back(PERIOD_MAX) > from {
        return Err(refused("a period has at most 31 days; ask for a part of it".to_owned()));
    }
    Ok((from, to))
}

/// The minutes of a period. A period that ends with a full minute does not include the next one.
pub(crate) fn minutes((from, to): (Wall, Wall)) -> RangeInclusive<Minute> {
    canary_history::minutes(&(from..to))
}

pub(crate) fn unknown(name: &str) -> Problem {
    let groups = if name.contains('=') { ", and canary-bot report compares groups" } else { "" };
    let lists = "canary-bot nodes or /api/v2/nodes lists all";
    Problem::not_found(format!("no node is called {name:?}; {lists}{groups}"))
}

/// A node that this bot knows now.
pub(crate) fn node<'a>(snapshot: &'a Snapshot, name: &NodeName) -> Option<&'a Node> {
    let member = snapshot.member(name).map(|member| &*member.record);
    member.or(Some(&*snapshot.me).filter(|me| me.name == *name))
}

/// Says which of these nodes cannot be asked for their own records. `None` if all can.
pub(crate) fn away<'a>(
    snapshot: &Snapshot,
    names: impl IntoIterator<Item = &'a NodeName>,
) -> Option<String> {
    let is_here = |name| snapshot.member(name).is_some_and(|member| member.status.is_present());
    let away = names.into_iter().filter(|name| **name != snapshot.me.name && !is_here(name));
    let away: Vec<_> = away.map(NodeName::to_string).collect();
    let [verb, whose] = if away.len() == 1 { ["does", "its"] } else { ["do", "their"] };
    (!away.is_empty()).then(|| {
        let names = format::list(&away);
        format!(
            "{names} {verb} not answer now; {whose} figures are from copies, which may have gaps"
        )
    })
}

/// The state of one pair at an earlier time.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct PastCell {
    /// How the pair failed; `Some(None)` if it worked, `None` if there is no record.
    pub(crate) state: Option<Option<Failure>>,
    /// The median latency of the minute.
    pub(crate) median: Option<LatencyCode>,
    /// The share of failed probes in the minute.
    pub(crate) loss: Option<f64>,
    /// The share of the packets of this direction that were lost in the minute.
    pub(crate) lost: Option<f64>,
    /// The usual latency at that time, if the median is slower.
    pub(crate) usual: Option<LatencyCode>,
    /// Whether so many probes waited for a retransmission that the median is one of them.
    pub(crate) has_waited: bool,
}

/// The mesh at an earlier time.
#[derive(Debug)]
pub(crate) struct Past {
    pub(crate) at: Wall,
    /// The nodes of the mesh at that time, sorted by name.
    pub(crate) nodes: Vec<(NodeName, Status)>,
    /// A row for every node with a cell for every node. `None` if there is no record of the row.
    pub(crate) rows: Vec<Option<Vec<PastCell>>>,
    /// For each pair that the rules do not require, what they state. Empty without rules.
    excluded: Vec<Vec<Option<Need>>>,
    /// The incidents that were open.
    pub(crate) open: Vec<Episode>,
    /// Whether a bot that answers has a record of the incidents.
    has_incidents: bool,
}

impl Past {
    /// Collects the records of this bot and of others.
    pub(crate) async fn at(reading: &Reading, at: Wall) -> Self {
        let (mut past, (open, gaps)) =
            tokio::join!(Self::measured(reading, at), reported_at(reading, at));
        (past.open, past.has_incidents) = (past.confirmed(open), gaps.is_empty());
        past
    }

    /// The same without incidents.
    pub(crate) async fn measured(reading: &Reading, at: Wall) -> Self {
        let snapshot = reading.source.snapshot();
        let minute = Minute::of(at);
        // The minute before has the kind of a failure that ends in this one.
        let rows = Wanted { events: false, nodes: false, ..Wanted::all(minute.plus(-1)..=minute) };
        let near = i64::from(NODES_EVERY);
        // A pair of this bot with itself has no measurements.
        let me = Some(snapshot.me.name.clone());
        let nodes = Wanted {
            minutes: minute.plus(-near)..=minute.plus(near),
            source: me.clone(),
            target: me,
            events: false,
            nodes: true,
        };
        let (mut found, nodes) = tokio::join!(reading.recall(rows.clone()), reading.recall(nodes));
        let needs = Layout::read(reading, canary_history::period(at, at)).await.needs();
        let past = Self::of(at, &found.records, &nodes.records);
        // The rows so far are those of present members. Other bots have copies of former ones.
        let is_gone = |name: &&NodeName| {
            **name != snapshot.me.name && !snapshot.member(name).is_some_and(|member| member.known)
        };
        let missing = past.nodes.iter().zip(&past.rows).filter(|(_, row)| row.is_none());
        let gone = missing.map(|((name, _), _)| name).filter(is_gone).take(GONE_MAX);
        let gone: Vec<_> =
            gone.map(|name| Wanted { source: Some(name.clone()), ..rows.clone() }).collect();
        if gone.is_empty() {
            return past.with_needs(&needs);
        }
        let copies = stream::iter(gone).map(|row| reading.recall(row));
        let copies: Vec<_> = copies.buffer_unordered(GONE_AT_ONCE).collect().await;
        found.records.extend(copies.into_iter().flat_map(|copy| copy.records));
        Self::of(at, &found.records, &nodes.records).with_needs(&needs)
    }

    /// Removes the records of pairs that are not required.
    fn with_needs(mut self, needs: &Needs) -> Self {
        if !needs.has_rules() {
            return self;
        }
        for ((source, _), row) in self.nodes.iter().zip(&mut self.rows) {
            let mut excluded = vec![None; self.nodes.len()];
            for (index, (target, _)) in self.nodes.iter().enumerate() {
                let cell = row.as_mut().map(|row| &mut row[index]);
                // The labels of a forgotten node are lost, so only a record shows its pairs.
                let is_recorded = cell.as_ref().is_some_and(|cell| cell.state.is_some());
                let by_record = if is_recorded { Need::Required } else { Need::NotRequired };
                let need = needs.between(source, target).unwrap_or(by_record);
                if need != Need::Required && source != target {
                    excluded[index] = Some(need);
                    if let Some(cell) = cell {
                        *cell = PastCell::default();
                    }
                }
            }
            self.excluded.push(excluded);
        }
        self
    }

    /// The pairs of a source that are forbidden or not required.
    pub(crate) fn excluded_from(&self, source: usize) -> &[Option<Need>] {
        self.excluded.get(source).map_or(&[], Vec::as_slice)
    }

    /// Whether a node had pairs to measure, and there is no record of them.
    pub(crate) fn lacks_row(&self, source: usize) -> bool {
        let excluded = self.excluded_from(source).iter().flatten().count();
        self.rows[source].is_none() && (excluded == 0 || excluded + 1 < self.nodes.len())
    }

    fn count_excluded(&self) -> usize {
        self.excluded.iter().flatten().flatten().count()
    }

    fn of(at: Wall, rows: &[Record], events: &[Record]) -> Self {
        let nodes = events.iter().filter_map(|record| match record {
            Record::Nodes(nodes) => Some(nodes),
            _ => None,
        });
        // Before the first list, the next one is the best that is known.
        let latest = nodes.clone().filter(|nodes| nodes.at <= at).max_by_key(|nodes| nodes.at);
        let nodes = latest.or_else(|| nodes.min_by_key(|nodes| nodes.at));
        // While this bot did not run, the targets of the rows are all that is known.
        let gap_max = 2 * u64::from(NODES_EVERY) * 60_000;
        let is_listed =
            latest.is_some_and(|list| list.at.unix_millis().abs_diff(at.unix_millis()) <= gap_max);
        let mut all: BTreeMap<NodeName, Status> =
            nodes.into_iter().flat_map(|nodes| nodes.nodes.iter().cloned()).collect();
        let mut samples: BTreeMap<(&NodeName, &NodeName), Sample> = BTreeMap::new();
        let mut changes: BTreeMap<(&NodeName, &NodeName), Vec<&Change>> = BTreeMap::new();
        // The pairs that failed at the end of the minute before.
        let mut previous: BTreeMap<(&NodeName, &NodeName), &Sample> = BTreeMap::new();
        // How many rows have each target.
        let mut named: BTreeMap<&NodeName, usize> = BTreeMap::new();
        for record in rows {
            match record {
                Record::Row(row) if row.minute != Minute::of(at) => {
                    let failed = row.samples.iter().filter(|(_, sample)| sample.failure.is_some());
                    previous.extend(failed.map(|(target, sample)| ((&row.source, target), sample)));
                }
                Record::Row(row) => {
                    if !is_listed {
                        all.entry(row.source.clone()).or_insert(Status::Alive);
                    }
                    for (target, sample) in row.samples.iter().filter(|(to, _)| *to != row.source) {
                        // The list lacks a node that came back after it was written.
                        if !is_listed || sample.latency.is_some() && !sample.unmeasured.contains(at)
                        {
                            *named.entry(target).or_default() += 1;
                        }
                        samples
                            .entry((&row.source, target))
                            .and_modify(|before| *before = before.merged(*sample))
                            .or_insert(*sample);
                    }
                }
                Record::Change(change) => {
                    changes.entry((&change.source, &change.target)).or_default().push(change);
                }
                _ => {}
            }
        }
        samples.retain(|_, sample| !sample.unmeasured.contains(at));
        // A node that measured was alive, even if this bot did not know it or did not reach it.
        let sources: BTreeSet<_> = samples.keys().map(|(source, _)| *source).collect();
        all.extend(sources.iter().map(|source| ((*source).clone(), Status::Alive)));
        let mut unlisted: Vec<_> =
            named.into_iter().filter(|(name, _)| !all.contains_key(*name)).collect();
        unlisted.retain(|(name, _)| !check_path::is_of_service(name));
        unlisted.sort_by_key(|(_, rows)| Reverse(*rows));
        unlisted.truncate(UNLISTED_MAX);
        all.extend(unlisted.into_iter().map(|(name, _)| (name.clone(), Status::Alive)));
        let cell = |source: &NodeName, target: &NodeName| {
            let Some(sample) = samples.get(&(source, target)) else { return PastCell::default() };
            let changes = changes.get(&(source, target)).map_or(&[][..], Vec::as_slice);
            let state = state_at(sample, previous.get(&(source, target)).copied(), changes, at);
            let share = f64::from(sample.failures) / f64::from(sample.attempts.max(1));
            let back = samples.get(&(target, source)).copied().unwrap_or_default();
            let answered =
                [sample, &back].map(|of| f64::from(of.attempts.saturating_sub(of.failures)));
            let is_known = sample.losses == 0 || sample.lost != [0; 2];
            let lost = u64::from(sample.lost[0]) + u64::from(back.lost[1]);
            let is_lossy = 2.0 * f64::from(sample.losses) >= answered[0];
            let is_long =
                sample.latency.is_some_and(|of| of.median.decode() > RETRANSMISSION_DELAY);
            PastCell {
                has_waited: is_lossy && is_long,
                lost: lost_share(lost, answered[0] + answered[1])
                    .filter(|_| is_known && state.is_none()),
                state: Some(state),
                median: sample.latency.map(|latency| latency.median).filter(|_| state.is_none()),
                loss: (sample.attempts > 0).then_some(share),
                usual: sample.usual.filter(|_| state.is_none()),
            }
        };
        let mut nodes: Vec<_> = all.into_iter().collect();
        // So was a node that was reached.
        for (target, status) in nodes.iter_mut().filter(|(_, status)| *status != Status::Alive) {
            if sources.iter().any(|source| cell(source, target).state == Some(None)) {
                *status = Status::Alive;
            }
        }
        let row = |(source, _): &(NodeName, Status)| {
            let is_known = sources.contains(source);
            is_known.then(|| nodes.iter().map(|(target, _)| cell(source, target)).collect())
        };
        let rows = nodes.iter().map(row).collect();
        Self { at, nodes, rows, excluded: Vec::new(), open: Vec::new(), has_incidents: false }
    }

    /// The incidents that the measurements do not contradict. A bot estimates when an incident
    /// began, and continues it after a time in which no bot ran.
    fn confirmed(&self, mut open: Vec<Episode>) -> Vec<Episode> {
        let is_unmeasured = self.nodes.len() > 1 && self.rows.iter().all(Option::is_none);
        open.retain(|episode| !is_unmeasured && !self.contradicts(episode));
        open
    }

    /// Whether the incident is about pairs that fail, and all of them with a record worked.
    fn contradicts(&self, Episode { incident, .. }: &Episode) -> bool {
        let is_failing = incident.known_kind().is_some_and(|kind| FAILING.contains(&kind));
        if !is_failing || incident.subkind.is_some() || incident.network.is_some() {
            return false;
        }
        let index =
            |name: &String| self.nodes.binary_search_by(|(known, _)| known.as_str().cmp(name)).ok();
        let pairs = &incident.pairs;
        let indices = |names: &[String]| names.iter().filter_map(index).collect::<Vec<_>>();
        let (mut sources, mut targets) = (indices(&pairs.sources), indices(&pairs.targets));
        // The incident of a node that is missing since a restart may have no pairs.
        if sources.is_empty() {
            sources.extend(0..self.nodes.len());
            if let OrNewer::Known(Culprit::Node { node }) = &incident.culprit {
                targets.extend(index(node));
            }
        }
        let state = |source: usize, target: usize| self.rows[source].as_ref()?[target].state;
        let each = sources.iter().flat_map(|one| targets.iter().map(move |other| (*one, *other)));
        let both =
            |(one, other)| [state(one, other), state(other, one).filter(|_| pairs.both_ways)];
        let mut states = each.flat_map(both).flatten().peekable();
        states.peek().is_some() && states.all(|failure| failure.is_none())
    }

    /// The numbers of required pairs that worked, that failed, and without a record.
    fn counts(&self) -> (usize, usize, usize) {
        let pairs = self.nodes.len() * self.nodes.len().saturating_sub(1) - self.count_excluded();
        let states = self.rows.iter().flatten().flatten().filter_map(|cell| cell.state);
        let (mut ok, mut failed) = (0, 0);
        states.for_each(|state| *(if state.is_none() { &mut ok } else { &mut failed }) += 1);
        (ok, failed, pairs.saturating_sub(ok + failed))
    }

    /// The number of failed pairs that no open incident explains.
    fn unexplained(&self) -> usize {
        let rows = self.nodes.iter().zip(&self.rows);
        let unexplained = rows.flat_map(|((source, _), row)| {
            row.iter().flatten().zip(&self.nodes).filter(move |(cell, (target, _))| {
                let is_of = |episode: &Episode| episode.concerns(source.as_str(), target.as_str());
                matches!(cell.state, Some(Some(_))) && !self.open.iter().any(is_of)
            })
        });
        unexplained.count()
    }

    /// Says which nodes of that time cannot be asked now.
    pub(crate) fn away(&self, snapshot: &Snapshot) -> Option<String> {
        away(snapshot, self.nodes.iter().map(|(name, _)| name))
    }

    /// The verdict of the node that answers.
    pub(crate) fn verdict(&self, snapshot: &Snapshot) -> Verdict {
        let rows = self.nodes.iter().enumerate().filter(|(index, _)| self.lacks_row(*index));
        let unrecorded: Vec<_> = rows.map(|(_, (name, _))| name.to_string()).collect();
        let visible = self.nodes.len() - unrecorded.len();
        let unrecorded = Some(format::list(&unrecorded)).filter(|names| !names.is_empty());
        let notes = unrecorded.map(|names| format!("none of {names}")).into_iter();
        let notes: String = notes.chain(self.away(snapshot)).map(|of| format!("; {of}")).collect();
        let (ok, failed, unknown) = self.counts();
        let (all, measured, known) = (ok + failed + unknown, ok + failed, self.nodes.len());
        let critical = self.open.iter().filter(|open| open.incident.is_critical()).count();
        let worst = if critical > 0 { Severity::Critical } else { Severity::Warning };
        Verdict {
            verdict: self.sentence(),
            healthy: critical == 0 && measured > 0 && self.unexplained() == 0,
            green: Some(ok == all && ok > 0 && self.open.is_empty() && self.has_incidents),
            severity: self.open.first().map(|_| worst.as_str().to_owned()),
            as_of: time(self.at),
            node: snapshot.me.name.to_string(),
            isolated: false,
            nodes: NodeCounts { known, visible },
            pairs: PairCounts { ok, failed, unknown },
            coverage: Some(Coverage {
                expected_nodes: known,
                expected_pairs: all,
                measured_pairs: measured,
                not_measured: BTreeMap::from([("no_record".to_owned(), unknown)]),
                summary: format!("{measured} of {all} pairs have a record{notes}"),
            }),
            incidents: IncidentCounts { critical, warning: self.open.len() - critical },
            left: Some(Vec::new()),
            history_problem: None,
            checks: None,
            reach: None,
            setup_problems: None,
            declared: None,
            network: None,
            networks: Vec::new(),
            quoted_incident: self.open.first().map(|first| first.incident.id.clone()),
            quoted_silence: self.open.first().and_then(Episode::quoted_silence),
        }
    }

    /// The state of the mesh in one sentence.
    fn sentence(&self) -> String {
        let (ok, failed, unknown) = self.counts();
        let pairs = ok + failed + unknown;
        if let Some(first) = self.open.first() {
            let summary = first.sentence();
            return match self.unexplained() {
                0 => summary,
                many => format!("{summary} {many} other failed pairs have no incident."),
            };
        }
        let worked = match (self.count_excluded(), self.nodes.len()) {
            (0, nodes) => format!("All {nodes} nodes reached each other"),
            (_, nodes) if pairs == 1 => format!("The one required pair of {nodes} nodes worked"),
            (_, nodes) => format!("All {pairs} required pairs of {nodes} nodes worked"),
        };
        match (failed, unknown) {
            _ if pairs == 0 || unknown == pairs => "There is no record of this time.".to_owned(),
            (0, 0) if self.has_incidents => {
                format!("{worked}.")
            }
            (0, 0) => {
                format!("{worked}, but there is no record of incidents, such as lost packets.")
            }
            (0, unknown) => {
                let incidents = if self.has_incidents { "" } else { ", and none of incidents" };
                format!(
                    "No fault is known, but there is no record of {unknown} of {pairs} pairs{incidents}."
                )
            }
            (failed, _) => {
                format!("{failed} of {pairs} pairs failed; no incident is recorded here.")
            }
        }
    }
}

/// Collects the notes of a period from a bot's own history, and the minutes that it has.
pub(crate) async fn events_of(
    reading: &Reading,
    bot: &NodeName,
    period: (Wall, Wall),
    before: i64,
) -> Vec<Record> {
    let all = minutes(period);
    let minutes = all.start().plus(-before)..=all.end().plus(FOLLOWED_FOR);
    reading.recall(Wanted::events_of(bot, minutes)).await.records
}

/// The wanted incidents in records that reach [`FOLLOWED_FOR`] beyond `end`. If one of them ended
/// later, this adds later records of this bot.
pub(crate) async fn followed(
    reading: &Reading,
    records: &mut Vec<Record>,
    end: Wall,
    view: View<'_>,
    is_wanted: impl Fn(&Episode) -> bool,
) -> Vec<Episode> {
    let (snapshot, report) = (reading.source.snapshot(), reading.source.report());
    let (now, mut last) = (snapshot.now.wall, Minute::of(end).plus(FOLLOWED_FOR));
    let mut days = [1, 6, 24].into_iter();
    loop {
        let mut found = episodes(records, &report, now, view);
        found.retain(&is_wanted);
        let is_open = |of: &Episode| report.open.iter().any(|open| open.since == of.since);
        let lacks_end = found.iter().any(|episode| episode.until.is_none() && !is_open(episode));
        let Some(days) = days.next().filter(|_| lacks_end && last < Minute::of(now)) else {
            return found;
        };
        let later = last.plus(1)..=last.plus(days * 24 * 60).min(Minute::of(now));
        last = *later.end();
        records
            .append(&mut reading.recall(Wanted::events_of(&snapshot.me.name, later)).await.records);
    }
}

/// The incidents that were open during a part of a period, and the parts of it in which this bot
/// recorded no measurements. The incidents that the `others` have recorded count, too.
pub(crate) async fn incidents_of(
    reading: &Reading,
    period: (Wall, Wall),
    others: &[&NodeName],
) -> (Vec<Episode>, Vec<Gap>) {
    let snapshot = reading.source.snapshot();
    let now = snapshot.now.wall;
    let mut records = events_of(reading, &snapshot.me.name, period, OPEN_BEFORE).await;
    let gaps = gaps(&records, period, now);
    for other in others.iter().filter(|other| ***other != snapshot.me.name) {
        records.append(&mut events_of(reading, other, period, USUAL_MINUTES).await);
    }
    let episodes =
        followed(reading, &mut records, period.1, View::Worst, |of| of.overlaps(period)).await;
    (episodes, gaps)
}

/// The incidents that were open at a time, and a gap if no bot that answers has a record of it.
pub(crate) async fn incidents_at(reading: &Reading, at: Wall) -> (Vec<Episode>, Vec<Gap>) {
    match reported_at(reading, at).await {
        (open, gaps) if open.is_empty() => (open, gaps),
        (open, gaps) => (Past::measured(reading, at).await.confirmed(open), gaps),
    }
}

/// The same as this bot reported them or, if it did not run then, another one.
async fn reported_at(reading: &Reading, at: Wall) -> (Vec<Episode>, Vec<Gap>) {
    let snapshot = reading.source.snapshot();
    let now = snapshot.now.wall;
    let mut records = events_of(reading, &snapshot.me.name, (at, at), OPEN_BEFORE).await;
    let second = Wall::from_unix_millis(at.unix_millis() / 1_000 * 1_000);
    let second = (second, Wall::from_unix_millis(second.unix_millis() + 1_000));
    let mut missing = gaps(&records, second, now);
    for other in witnesses(&snapshot) {
        if missing.is_empty() {
            break;
        }
        let theirs = events_of(reading, other, (at, at), OPEN_BEFORE).await;
        if gaps(&theirs, second, now).is_empty() {
            (records, missing) = (theirs, Vec::new());
        }
    }
    (
        followed(reading, &mut records, at, View::At(at), |episode| episode.was_open(at)).await,
        missing,
    )
}

/// The bots that are asked about a time of which this one has no record.
pub(crate) fn witnesses(snapshot: &Snapshot) -> Vec<&NodeName> {
    let others =
        snapshot.present().filter(|member| member.takes_part && snapshot.dials(&member.record));
    let mut others: Vec<_> = others.map(|member| &member.record).collect();
    // The bots that have run for the longest time most probably have the record.
    others.sort_by_key(|other| other.incarnation);
    others.into_iter().take(ASKED_MAX).map(|other| &other.name).collect()
}

fn gaps(records: &[Record], (from, to): (Wall, Wall), now: Wall) -> Vec<Gap> {
    let measured = measured(records);
    let unmeasured = |minute: Minute| match measured.get(&minute) {
        Some(idle) => *idle,
        // The present minute is not over.
        None if minute >= Minute::of(now) => Seconds::NONE,
        None => Seconds::ALL,
    };
    canary_history::gaps(&canary_history::period(from, to), unmeasured)
        .iter()
        .map(Gap::of)
        .collect()
}
