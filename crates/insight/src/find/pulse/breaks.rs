//! Keeps the breaks: interruptions that are too short for the probes.
//!
//! Three searches find the breaks of a period: [`pauses`] of bots, cuts of connections through the
//! [`service`], and [`stalls`] of many connections at once. This file numbers and counts them.

mod detected;
mod pauses;
mod service;
mod stalls;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::limits::Rate;
use canary_core::{Bucket, NodeName, Now, Time, Wall};

pub(super) use self::detected::AT_ONCE;
use self::detected::DetectedBreak;
use self::stalls::StallSearch;
use super::graph::ConnectionGraph;
use super::locate::Locator;
use super::sources::WINDOW;
use crate::types::clock::wall;
use crate::types::facts::pulse::{Break, BreakKind, Location, Repetition};
use crate::wording::pulse as wording;

/// Pauses of processes are no faults of the network, and must not crowd those out.
const PROCESS_PAUSES: Rate = Rate { per_second: 1.0 / 60.0, burst: 60.0 };
/// The most breaks that are kept in memory, and the most locations whose breaks are counted.
const KEPT_MAX: usize = 512;
const DAY_MILLIS: u64 = 24 * 3600 * 1000;
/// A break remembers so many of its pairs.
const PAIRS_MAX: usize = 16;
/// How long a break explains stalls. With a long publish interval, stalls outlast the window.
const EXPLAINS_STALLS_FOR: Duration = WINDOW.saturating_mul(4);

#[derive(Debug, Default)]
pub(super) struct Breaks {
    /// The oldest comes first.
    recent: VecDeque<Arc<Break>>,
    stalls: StallSearch,
    process_pauses: Option<Bucket>,
    today: DailyCounts,
    /// How many breaks have affected this bot's node.
    own_counts: BTreeMap<BreakKind, u64>,
    /// The number of the latest break that `own_counts` has seen.
    own_counted_until: u64,
}

/// How often each break has happened today.
#[derive(Debug, Default)]
struct DailyCounts {
    /// Midnight, unless the bot started later or the table was full.
    since: Wall,
    counts: BTreeMap<(BreakKind, Location), u32>,
}

impl Breaks {
    pub(super) fn recent(&self) -> impl Iterator<Item = &Arc<Break>> {
        self.recent.iter()
    }

    /// How many breaks have affected this bot's node. A break that names no nodes affects all.
    pub(super) fn own_counts(&mut self, me: &NodeName) -> BTreeMap<BreakKind, u64> {
        for new in self.recent.iter().filter(|one| one.number > self.own_counted_until) {
            let nodes = new.location.nodes();
            let is_own = nodes.is_empty() || nodes.contains(me);
            *self.own_counts.entry(new.kind).or_default() += u64::from(is_own);
        }
        self.own_counted_until = self.latest_number();
        self.own_counts.clone()
    }

    /// Adds the breaks that began in a period. Returns the nodes whose breaks would have been found.
    pub(super) fn find(
        &mut self,
        locator: &Locator<'_>,
        period: &Range<Time>,
        now: Now,
    ) -> Vec<usize> {
        let graph = locator.graph;
        if self.today.since == Wall::default() {
            self.today.since = wall(period.start, now);
        }
        let mut detected = pauses::find(graph, period);
        let allowed =
            self.process_pauses.get_or_insert_with(|| Bucket::new(PROCESS_PAUSES, now.time));
        detected.retain(|one| one.kind != BreakKind::ProcessPaused || allowed.take(1.0, now.time));
        detected.extend(service::find(graph, period));

        let times = self.recent.iter().map(|one| one.time);
        let earlier: BTreeSet<_> =
            times.filter(|at| *at + EXPLAINS_STALLS_FOR > period.start).collect();
        let stalled = self.stalls.find(locator, period, &earlier);
        detected.extend(stalled.breaks);

        detected.sort_by_key(|one| one.at);
        for one in detected {
            self.add(one, graph, now);
        }
        stalled.watched
    }

    /// 0 before the first break.
    fn latest_number(&self) -> u64 {
        self.recent.back().map_or(0, |latest| latest.number)
    }

    fn add(&mut self, detected: DetectedBreak, graph: &ConnectionGraph<'_>, now: Now) {
        let at = wall(detected.at, now);
        let repetition = self.today.add(detected.kind, &detected.location, at);
        let has_bot_run = has_bot_run(&detected, graph);
        let step = detected.pairs.len().div_ceil(PAIRS_MAX).max(1);
        let sample = detected.pairs.iter().step_by(step);
        let pairs = sample.map(|ends| ends.map(|node| graph.name(node).clone())).collect();
        let mut new = Break {
            number: self.latest_number() + 1,
            kind: detected.kind,
            location: detected.location,
            at,
            length: detected.length,
            text: String::new(),
            has_bot_run,
            repetition,
            time: detected.at,
            pairs,
        };
        new.text = wording::break_text(&new);
        self.recent.push_back(Arc::new(new));
        self.recent.drain(..self.recent.len().saturating_sub(KEPT_MAX));
    }
}

impl DailyCounts {
    /// Counts a break, and returns how often it has happened.
    fn add(&mut self, kind: BreakKind, location: &Location, at: Wall) -> Repetition {
        let midnight = Wall::from_unix_millis(at.unix_millis() / DAY_MILLIS * DAY_MILLIS);
        if self.counts.len() >= KEPT_MAX {
            *self = Self { since: at, counts: BTreeMap::new() };
        } else if midnight > self.since {
            *self = Self { since: midnight, counts: BTreeMap::new() };
        }
        let count = self.counts.entry((kind, location.clone())).or_default();
        *count += 1;
        let is_midnight = self.since.unix_millis().is_multiple_of(DAY_MILLIS);
        Repetition { count: *count, since: (!is_midnight).then_some(self.since) }
    }
}

/// Whether a break names one node, and the bot of this node is known to have run all the time.
fn has_bot_run(detected: &DetectedBreak, graph: &ConnectionGraph<'_>) -> bool {
    let [name] = detected.location.nodes() else { return false };
    let Some(source) = graph.nodes.iter().find(|source| source.record.name == *name) else {
        return false;
    };
    let end = detected.at + detected.length;
    let was_paused =
        source.pauses.iter().any(|pause| pause.at < end && detected.at < pause.at + pause.length);
    source.complete.contains(&detected.at) && !was_paused
}
