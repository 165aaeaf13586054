//! Copies summaries from other bots: each hour from the nodes whose keeper this bot is, and for
//! whole days that this bot has lost.
//!
//! A keeper also summarises its own copies of a node's rows. But only the node itself has exact
//! counts and the round trips of its probes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::check_path::is_of_service;
use canary_core::{MemberView, NodeName, Snapshot, Wall};
use canary_history::{
    Candidate, Cell, DAY, HOUR, Minute, Selection, Summary, Wanted, candidates, cell, divided,
    is_keeper,
};
use canary_node::RecallError;

use super::keeper::{Copies, Order};
use super::{Archive, can_ask, must_wait};

const LOOK_INTERVAL: Duration = Duration::from_secs(120);
/// The hour of a node that didn't respond is requested again for so many minutes.
const RETRIED_FOR: u32 = DAY;
/// Lost days are restored with their hours up to the first age, and at all up to the second.
const HOURS_RESTORED: u32 = 35 * DAY;
const DAYS_RESTORED: u32 = 400 * DAY;

/// Those of some nodes whose measurements this bot stores.
fn kept<'a>(names: impl Iterator<Item = &'a NodeName>, snapshot: &Snapshot) -> Vec<NodeName> {
    let (all, rules) = (candidates(snapshot), &snapshot.rules);
    let me = Candidate::new(&snapshot.me, rules);
    let kept = names.filter(|name| {
        **name == me.name || is_keeper(&me, &Candidate::named(name, snapshot), &all, rules)
    });
    kept.cloned().collect()
}

impl Archive {
    /// Copies each hour once it's over. Never returns.
    pub(crate) async fn copy_summaries(self: Arc<Self>) {
        let mut alarm = canary_net::Alarm::default();
        let mut next = Minute::of(self.reader.snapshot().now.wall).floor(HOUR);
        // The hours that are still to be copied, each with its sources.
        let mut due: BTreeMap<Minute, Vec<NodeName>> = BTreeMap::new();
        loop {
            alarm.tick(LOOK_INTERVAL).await;
            let snapshot = self.reader.snapshot();
            // The clock of a source may be a little behind.
            let present = Minute::of(snapshot.now.wall).plus(-1).floor(HOUR);
            let oldest = present.plus(-i64::from(RETRIED_FOR));
            for hour in divided(&(next.max(oldest)..present), HOUR) {
                let others = snapshot.nodes().filter(|member| member.takes_part);
                due.insert(hour.start, kept(others.map(|member| &member.record.name), &snapshot));
            }
            next = present;
            due.retain(|hour, sources| *hour >= oldest && !sources.is_empty());
            for (hour, sources) in due.iter_mut().filter(|_| !must_wait(&snapshot)) {
                self.copy_hour(hour.cell(HOUR), sources, &snapshot).await;
            }
        }
    }

    /// Leaves those of the `sources` that must be tried again.
    async fn copy_hour(&self, hour: Cell, sources: &mut Vec<NodeName>, snapshot: &Snapshot) {
        let mut summaries = Vec::new();
        for source in std::mem::take(sources) {
            let Some(member) = snapshot.member(&source).filter(|of| can_ask(snapshot, of)) else {
                sources.push(source);
                continue;
            };
            let selection = Selection::all(source.clone(), vec![hour.clone()]);
            match self.request_summary(member, &selection).await {
                Ok(summary) => summaries.push((hour.clone(), source, summary)),
                Err(RecallError::Unanswered(..)) => sources.push(source),
                Err(RecallError::None(_) | RecallError::Restricted(_)) => {}
            }
        }
        if !summaries.is_empty() {
            self.order(|reply| Order::Keep(Copies { summaries, events: Vec::new() }, reply)).await;
        }
    }

    /// Fetches the summaries of a lost period, the latest day first, until there's no more room.
    /// Returns the number of days.
    pub(super) async fn restore_days(
        &self,
        period: &Range<Wall>,
        witnesses: &[&MemberView],
    ) -> Result<usize, RecallError> {
        let now = Minute::of(self.reader.snapshot().now.wall);
        let mut lost = cell(period);
        if let Some(first) = self.state().extent.days.filter(|_| period.start == Wall::default()) {
            // The time before the minutes isn't lost if it's summarised.
            lost.end = lost.end.min(first);
        }
        let start = lost.start.max(now.plus(-i64::from(DAYS_RESTORED))).floor(HOUR);
        let lost = start..lost.end.plus(i64::from(HOUR) - 1).floor(HOUR).min(now.floor(HOUR));
        if lost.is_empty() {
            return Ok(0);
        }
        let days = self.days_of(witnesses, &lost).await?;
        for (day, witness) in days.iter().rev() {
            self.give_way().await;
            let copies = self.fetch_day(day.cell(DAY), &lost, witness).await?;
            if self.order(|reply| Order::Keep(copies, reply)).await == Some(true) {
                break;
            }
        }
        Ok(days.len())
    }

    /// The days that have records, each with a witness that measured then.
    async fn days_of<'a>(
        &self,
        witnesses: &[&'a MemberView],
        minutes: &Cell,
    ) -> Result<BTreeMap<Minute, &'a MemberView>, RecallError> {
        let (mut days, mut failure) = (BTreeMap::new(), None);
        for witness in witnesses.iter().rev() {
            // A witness that has replaced another node has that node's days, but none of its own.
            let selection =
                Selection { targets: Vec::new(), ..Selection::of_sources(minutes.clone()) };
            match self.request_summary(witness, &selection).await {
                Ok(summary) => {
                    let times = Vec::from_iter(summary.ran.measured().periods());
                    let parts = times.iter().flat_map(|time| divided(&cell(time), DAY));
                    days.extend(parts.map(|part| (part.start.floor(DAY), *witness)));
                }
                Err(error @ RecallError::Unanswered(..)) => failure = Some(error),
                Err(_) => {}
            }
        }
        failure.filter(|_| days.is_empty()).map_or(Ok(days), Err)
    }

    async fn fetch_day(
        &self,
        day: Cell,
        lost: &Cell,
        witness: &MemberView,
    ) -> Result<Copies, RecallError> {
        let snapshot = self.reader.snapshot();
        let now = Minute::of(snapshot.now.wall);
        let part = day.start.max(lost.start)..day.end.min(lost.end);
        let has_hours = day.end.plus(HOURS_RESTORED.into()) > now;
        let cells = if has_hours { divided(&part, HOUR).collect() } else { vec![day.clone()] };
        let mut copies = Copies::default();
        for source in kept(self.nodes_of(witness, &day).await?.iter(), &snapshot) {
            let mut summary = self.summarize(&Selection::all(source.clone(), cells.clone())).await;
            if summary.coarsest > HOUR {
                let whole = Selection::all(source.clone(), vec![day.clone()]);
                copies.summaries.push((day.clone(), source, self.summarize(&whole).await));
                continue;
            }
            for (index, cell) in cells.iter().enumerate() {
                copies.summaries.push((
                    cell.clone(),
                    source.clone(),
                    summary.take_cell(&cells, index),
                ));
            }
        }
        // The events of the latest hours come with their minutes.
        let older = part.start..=part.end.min(now.plus(-2 * i64::from(HOUR))).plus(-1);
        if !older.is_empty() {
            let name = &witness.record.name;
            let theirs =
                self.request(witness, name, &Wanted::events_of(name, older.clone())).await?;
            let own = self.read(Wanted::events_of(&snapshot.me.name, older)).await;
            copies.events =
                canary_queries::stored::events::lost_events(&own.unwrap_or_default(), theirs, name);
        }
        Ok(copies)
    }

    /// The nodes that a witness has records of, or that those records name.
    async fn nodes_of(
        &self,
        witness: &MemberView,
        day: &Cell,
    ) -> Result<BTreeSet<NodeName>, RecallError> {
        let sources = self.request_summary(witness, &Selection::of_sources(day.clone())).await?;
        let mut nodes = BTreeSet::from_iter(sources.series.into_keys());
        let Some(any) = nodes.first().cloned() else { return Ok(nodes) };
        let Summary { series, .. } =
            self.request_summary(witness, &Selection::all(any, vec![day.clone()])).await?;
        nodes.extend(series.into_keys().filter(|target| !is_of_service(target)));
        nodes.insert(self.reader.snapshot().me.name.clone());
        Ok(nodes)
    }
}
