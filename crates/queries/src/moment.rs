//! The whole mesh at an earlier time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::reach::Need;
use canary_core::{LatencyCode, NodeName, Outcome, Snapshot, Status, Wall, check_path};
use canary_history::{
    Change, Minute, NODES_EVERY, Needs, Record, Sample, Wanted, lost_share, state_at,
};
use futures_util::{StreamExt as _, stream};

use crate::incidents::reported_at;
use crate::json::{Culprit, Gap, OrNewer};
use crate::nodes::away;
use crate::reading::Reading;
use crate::stored::episodes::{Episode, fails_probes};
use crate::stored::layout::Layout;

/// TCP waits at least 200 ms before it sends a segment again. Part of that may be hidden in jitter.
pub const RETRANSMISSION_DELAY: Duration = Duration::from_millis(150);
/// The most nodes that are added to a matrix because rows name them. A row may invent names.
const UNLISTED_MAX: usize = 1_000;
/// The most nodes that are gone and whose rows are requested, and how many at the same time.
const GONE_MAX: usize = 256;
const GONE_AT_ONCE: usize = 8;

/// The state of one pair at an earlier time.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct PastCell {
    /// `Unknown` if there is no record.
    pub state: Outcome,
    /// The median latency of the minute.
    pub median: Option<LatencyCode>,
    /// The share of failed probes in the minute.
    pub loss: Option<f64>,
    /// The share of the packets of this direction that were lost in the minute.
    pub lost: Option<f64>,
    /// The baseline latency at that time, if the median is slower.
    pub baseline: Option<LatencyCode>,
    /// Whether so many probes waited for a retransmission that the median is one of them.
    pub has_waited: bool,
}

/// The mesh at an earlier time.
#[derive(Debug)]
pub struct Past {
    /// The time.
    pub at: Wall,
    /// The nodes of the mesh at that time, sorted by name.
    pub nodes: Vec<(NodeName, Status)>,
    /// A row for every node with a cell for every node. `None` if there is no record of the row.
    pub rows: Vec<Option<Vec<PastCell>>>,
    /// For each pair that the rules do not require, what they state. Empty without rules.
    excluded: Vec<Vec<Option<Need>>>,
    /// The incidents that were open.
    pub open: Vec<Episode>,
    /// Whether a bot that answers has a record of the incidents.
    pub has_incidents: bool,
}

impl Past {
    /// Collects the records of this bot and of others.
    pub async fn at(reading: &Reading, at: Wall) -> Self {
        let (mut past, (open, gaps)) =
            tokio::join!(Self::measured(reading, at), reported_at(reading, at));
        (past.open, past.has_incidents) = (past.confirmed(open), gaps.is_empty());
        past
    }

    /// The same without incidents.
    pub async fn measured(reading: &Reading, at: Wall) -> Self {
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
                let is_recorded = cell.as_ref().is_some_and(|cell| cell.state != Outcome::Unknown);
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
    pub fn excluded_from(&self, source: usize) -> &[Option<Need>] {
        self.excluded.get(source).map_or(&[], Vec::as_slice)
    }

    /// Whether a node had pairs to measure, and there is no record of them.
    pub fn lacks_row(&self, source: usize) -> bool {
        let excluded = self.excluded_from(source).iter().flatten().count();
        self.rows[source].is_none() && (excluded == 0 || excluded + 1 < self.nodes.len())
    }

    /// How many paths the reachability rules leave out.
    pub fn count_excluded(&self) -> usize {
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
                state: state.map_or(Outcome::Ok, Outcome::Failed),
                median: sample.latency.map(|latency| latency.median).filter(|_| state.is_none()),
                loss: (sample.attempts > 0).then_some(share),
                baseline: sample.baseline.filter(|_| state.is_none()),
            }
        };
        let mut nodes: Vec<_> = all.into_iter().collect();
        // So was a node that was reached.
        for (target, status) in nodes.iter_mut().filter(|(_, status)| *status != Status::Alive) {
            if sources.iter().any(|source| cell(source, target).state == Outcome::Ok) {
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
        let is_failing = incident.known_kind().is_some_and(fails_probes);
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
        let state = |source: usize, target: usize| Some(self.rows[source].as_ref()?[target].state);
        let each = sources.iter().flat_map(|one| targets.iter().map(move |other| (*one, *other)));
        let both =
            |(one, other)| [state(one, other), state(other, one).filter(|_| pairs.both_ways)];
        let mut states =
            each.flat_map(both).flatten().filter(|state| *state != Outcome::Unknown).peekable();
        states.peek().is_some() && states.all(|state| state == Outcome::Ok)
    }

    /// The numbers of required pairs that worked, that failed, and without a record.
    pub fn counts(&self) -> (usize, usize, usize) {
        let pairs = self.nodes.len() * self.nodes.len().saturating_sub(1) - self.count_excluded();
        let (mut ok, mut failed) = (0, 0);
        for cell in self.rows.iter().flatten().flatten() {
            match cell.state {
                Outcome::Ok => ok += 1,
                Outcome::Failed(_) => failed += 1,
                Outcome::Unknown => {}
            }
        }
        (ok, failed, pairs.saturating_sub(ok + failed))
    }

    /// The number of failed pairs that no open incident explains.
    pub fn unexplained(&self) -> usize {
        let rows = self.nodes.iter().zip(&self.rows);
        let unexplained = rows.flat_map(|((source, _), row)| {
            row.iter().flatten().zip(&self.nodes).filter(move |(cell, (target, _))| {
                let is_of = |episode: &Episode| episode.concerns(source.as_str(), target.as_str());
                matches!(cell.state, Outcome::Failed(_)) && !self.open.iter().any(is_of)
            })
        });
        unexplained.count()
    }

    /// How many paths worked, but had an incident for packet loss or latency.
    pub fn count_degraded(&self) -> usize {
        let mut count = 0;
        for ((source, _), row) in self.nodes.iter().zip(&self.rows) {
            for (cell, (target, _)) in row.iter().flatten().zip(&self.nodes) {
                let is_of = |of: &Episode| of.incident.degrades(source.as_str(), target.as_str());
                count += usize::from(cell.state == Outcome::Ok && self.open.iter().any(is_of));
            }
        }
        count
    }

    /// Says which nodes of that time cannot be asked now.
    pub fn away(&self, snapshot: &Snapshot) -> Option<String> {
        away(snapshot, self.nodes.iter().map(|(name, _)| name))
    }
}

/// The incidents that were open at a time, and a gap if no bot that answers has a record of it.
pub async fn incidents_at(reading: &Reading, at: Wall) -> (Vec<Episode>, Vec<Gap>) {
    match reported_at(reading, at).await {
        (open, gaps) if open.is_empty() => (open, gaps),
        (open, gaps) => (Past::measured(reading, at).await.confirmed(open), gaps),
    }
}
