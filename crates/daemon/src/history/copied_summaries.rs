//! Copies summaries from other bots: each hour from the nodes whose keeper this bot is, and for
//! whole days that this bot has lost.
//!
//! A keeper also summarises its own copies of a node's rows. But only the node itself has exact
//! counts and the round trips of its probes.
//!
//! All times here are those of the store, whose hours may not be those of this host's clock.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::check_path::is_of_service;
use canary_core::{MemberView, NodeName, Snapshot, Wall};
use canary_history::{
    Candidate, Cell, DAY, DAYS_RESTORED, HOUR, HOURS_RESTORED, Minute, Record, Selection, Summary,
    Wanted, candidates, cell, divided, is_keeper, moved_cell,
};
use canary_node::RecallError;
use canary_queries::stored::events::lost_events;

use super::answerer::ANSWER_BYTES_MAX;
use super::keeper::{Copies, Order};
use super::{Archive, can_ask, must_wait};

const LOOK_INTERVAL: Duration = Duration::from_secs(120);
/// The hour of a node that didn't respond is requested again for so many minutes.
const RETRIED_FOR: u32 = DAY;
/// More days at once would need fewer requests, but too much memory.
const DAYS_AT_ONCE: usize = 8;

/// The days that have records, each with a witness that has them.
type Witnessed<'a> = Vec<(Cell, &'a MemberView)>;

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
        let mut next = self.minute_of_store().floor(HOUR);
        // The hours that are still to be copied, each with its sources.
        let mut due: BTreeMap<Minute, Vec<NodeName>> = BTreeMap::new();
        loop {
            alarm.tick(LOOK_INTERVAL).await;
            let snapshot = self.reader.snapshot();
            // The clock of a source may be a little behind.
            let present = self.minute_of_store().plus(-1).floor(HOUR);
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
        let (mut copies, mut done) = (Copies::default(), BTreeSet::new());
        for source in sources.iter() {
            let Some(member) = snapshot.member(source).filter(|of| can_ask(snapshot, of)) else {
                continue;
            };
            match self
                .fetch_summary(Some(member), &Selection::all(source.clone(), vec![hour.clone()]))
                .await
            {
                Ok(summary) => copies.summaries.push((hour.clone(), source.clone(), summary)),
                Err(RecallError::Unanswered(..)) => continue,
                Err(RecallError::None(_) | RecallError::Restricted(_)) => {}
            }
            done.insert(source.clone());
        }
        if copies.summaries.is_empty() || self.keep(copies).await.is_ok() {
            sources.retain(|source| !done.contains(source));
        }
    }

    /// Fetches the summaries and events of a lost period, the latest first: whole days, and then
    /// the hours of the recent ones. Returns the number of days that it has stored anything of.
    pub(super) async fn restore_days(
        &self,
        period: &Range<Wall>,
        witnesses: &[&MemberView],
    ) -> Result<usize, RecallError> {
        let (now, extent) = (self.minute_of_store(), self.state().extent);
        let Range { start, end } = cell(period);
        let start = start.max(now.plus(-i64::from(DAYS_RESTORED))).floor(HOUR);
        let end = end.plus(-1).cell(HOUR).end.min(now.floor(HOUR));
        // The time before all minutes isn't lost if it's summarised, and is only fetched while
        // there is room. A gap is always filled.
        let is_earliest = period.start == Wall::default();
        let [days_end, hours_end] = [extent.days, extent.hours]
            .map(|first| first.filter(|_| is_earliest).map_or(end, |first| end.min(first)));
        let with_hours = now.plus(-i64::from(HOURS_RESTORED)).floor(DAY);
        let days = self.days_of(witnesses, &(start..days_end.max(hours_end))).await?;
        let mut restored = BTreeSet::new();

        let mut whole = days.clone();
        whole.retain(|(day, _)| {
            let is_all_lost = start <= day.start && day.end <= days_end;
            is_all_lost || day.start < with_hours.min(days_end)
        });
        for batch in whole.rchunks(DAYS_AT_ONCE) {
            let is_full = self.restore_whole_days(batch).await?;
            restored.extend(batch.iter().map(|(day, _)| day.start));
            if is_full && is_earliest {
                return Ok(restored.len());
            }
        }
        for (day, witness) in days.iter().rev().filter(|(day, _)| day.start >= with_hours) {
            let part = day.start.max(start)..day.end.min(hours_end);
            let needs_events = restored.insert(day.start);
            if self.restore_hours(&part, witness, needs_events).await? && is_earliest {
                break;
            }
        }
        Ok(restored.len())
    }

    async fn days_of<'a>(
        &self,
        witnesses: &[&'a MemberView],
        minutes: &Cell,
    ) -> Result<Witnessed<'a>, RecallError> {
        let (mut days, mut failure) = (BTreeMap::new(), None);
        // A witness that has replaced another node has that node's days, but none of its own.
        let selection = Selection { targets: Vec::new(), ..Selection::of_sources(minutes.clone()) };
        for witness in witnesses.iter().rev().filter(|_| !minutes.is_empty()) {
            match self.fetch_summary(Some(witness), &selection).await {
                Ok(summary) => {
                    let times = Vec::from_iter(summary.ran.measured().periods());
                    let parts = times.iter().flat_map(|time| divided(&cell(time), DAY));
                    days.extend(parts.map(|part| (part.start.floor(DAY), *witness)));
                }
                Err(error @ RecallError::Unanswered(..)) => failure = Some(error),
                Err(_) => {}
            }
        }
        let days = Vec::from_iter(days.into_iter().map(|(day, witness)| (day.cell(DAY), witness)));
        failure.filter(|_| days.is_empty()).map_or(Ok(days), Err)
    }

    /// Returns whether there's no room for more.
    async fn restore_whole_days(&self, days: &[(Cell, &MemberView)]) -> Result<bool, RecallError> {
        let cells = Vec::from_iter(days.iter().map(|(day, _)| day.clone()));
        let mut sources = BTreeSet::new();
        for same in days.chunk_by(|(_, one), (_, other)| one.record.name == other.record.name) {
            let minutes = same[0].0.start..same[same.len() - 1].0.end;
            sources.append(&mut self.nodes_of(same[0].1, minutes).await?);
        }
        // Events are stored first, because a day that has a summary isn't fetched again.
        for (day, witness) in days {
            let events = self.fetch_events(day, witness).await?;
            self.keep(Copies { events, ..Copies::default() }).await?;
        }
        self.keep(self.fetch_cells(&sources, &cells).await?).await
    }

    /// Returns whether there's no room for more.
    async fn restore_hours(
        &self,
        minutes: &Cell,
        witness: &MemberView,
        needs_events: bool,
    ) -> Result<bool, RecallError> {
        if minutes.is_empty() {
            return Ok(false);
        }
        let sources = self.nodes_of(witness, minutes.clone()).await?;
        let mut copies =
            self.fetch_cells(&sources, &Vec::from_iter(divided(minutes, HOUR))).await?;
        // The events of the latest hours come with their minutes.
        let older =
            minutes.start..minutes.end.min(self.minute_of_store().plus(-2 * i64::from(HOUR)));
        if needs_events && !older.is_empty() {
            copies.events = self.fetch_events(&older, witness).await?;
        }
        self.keep(copies).await
    }

    /// Fetches a summary of each cell, for those of some nodes that this bot keeps.
    async fn fetch_cells(
        &self,
        nodes: &BTreeSet<NodeName>,
        cells: &[Cell],
    ) -> Result<Copies, RecallError> {
        let mut copies = Copies::default();
        for source in kept(nodes.iter(), &self.reader.snapshot()) {
            self.give_way().await;
            let mut summary =
                self.fetch_summary(None, &Selection::all(source.clone(), cells.to_vec())).await?;
            for (index, cell) in cells.iter().enumerate() {
                // Hours that were worked out from a whole day would pass for exact.
                if summary.coarsest <= cell.end.0 - cell.start.0 {
                    copies.summaries.push((
                        cell.clone(),
                        source.clone(),
                        summary.take_cell(cells, index),
                    ));
                }
            }
        }
        Ok(copies)
    }

    /// The events that a witness has, and this bot lacks.
    async fn fetch_events(
        &self,
        minutes: &Cell,
        witness: &MemberView,
    ) -> Result<Vec<Record>, RecallError> {
        let Range { start, end } = moved_cell(minutes, -self.behind());
        let (name, mut last) = (&witness.record.name, end.plus(-1));
        let mut theirs = Vec::new();
        // A response that would be too long only has the latest events.
        while start <= last {
            let mut found =
                self.request(witness, name, &Wanted::events_of(name, start..=last)).await?;
            found.retain(|record| record.source().is_none());
            let is_complete =
                canary_history::packed(&found, usize::MAX).len() < ANSWER_BYTES_MAX / 2;
            let oldest = found.iter().map(Record::minute).min().filter(|_| !is_complete);
            let next = oldest.map(|oldest| oldest.min(last.plus(-1)));
            theirs.extend(found.into_iter().filter(|record| Some(record.minute()) > next));
            let Some(next) = next else { break };
            last = next;
        }
        let own = Wanted::events_of(&self.reader.snapshot().me.name, start..=end);
        Ok(lost_events(&self.read(own).await.ok_or_else(|| self.busy())?, theirs, name))
    }

    /// The nodes that a witness has records of, or that those records name.
    async fn nodes_of(
        &self,
        witness: &MemberView,
        minutes: Cell,
    ) -> Result<BTreeSet<NodeName>, RecallError> {
        let sources =
            self.fetch_summary(Some(witness), &Selection::of_sources(minutes.clone())).await?;
        let mut nodes = BTreeSet::from_iter(sources.series.into_keys());
        let Some(any) = nodes.first().cloned() else { return Ok(nodes) };
        let Summary { series, .. } =
            self.fetch_summary(Some(witness), &Selection::all(any, vec![minutes])).await?;
        nodes.extend(series.into_keys().filter(|target| !is_of_service(target)));
        nodes.insert(self.reader.snapshot().me.name.clone());
        Ok(nodes)
    }

    /// Requests a summary from one member, or else from whoever has it.
    async fn fetch_summary(
        &self,
        member: Option<&MemberView>,
        selection: &Selection,
    ) -> Result<Summary, RecallError> {
        let behind = self.behind();
        let cells = selection.cells.iter().map(|cell| moved_cell(cell, -behind));
        let selection = selection.with_cells(cells.collect());
        let mut summary = match member {
            Some(member) => self.request_summary(member, &selection).await?,
            None => self.try_summarize(&selection).await?,
        };
        summary.shift(behind / 1_000);
        Ok(summary)
    }

    /// Returns whether there's no room for more days.
    async fn keep(&self, copies: Copies) -> Result<bool, RecallError> {
        self.order(|reply| Order::Keep(copies, reply)).await.ok_or_else(|| self.busy())
    }

    fn busy(&self) -> RecallError {
        let me = self.reader.snapshot().me.name.clone();
        RecallError::Unanswered(me, "it is handling too many requests".to_owned())
    }

    fn behind(&self) -> i64 {
        canary_net::lock(&self.shared).behind
    }

    fn minute_of_store(&self) -> Minute {
        let now = self.reader.snapshot().now.wall.unix_millis();
        Minute::of(Wall::from_unix_millis(now.saturating_add_signed(self.behind())))
    }
}
