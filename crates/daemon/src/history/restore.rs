//! Fetches the records that this bot has lost from the copies of other bots: after a start without
//! its files, for the time in which it did not run, and for a damaged file.
//!
//! Many nodes of an autoscaled fleet live for minutes. So a bot that has just started leaves the
//! records of nodes that are gone to older bots, if enough of those have them.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::time::{Duration, Instant};

use canary_core::{MemberView, NodeName, Snapshot, Wall, check_path, rendezvous};
use canary_history::{
    Candidate, Minute, Record, Wanted, add, candidates, is_keeper, minutes, missing,
};
use canary_node::RecallError;
use tracing::{info, warn};

use super::answerer::{REQUEST_MINUTES_MAX, ROW_MINUTES_MAX};
use super::keeper::{Order, RECORD_INTERVAL};
use super::{Archive, KEEPERS_ASKED, can_ask, copies, is_gone, must_wait};

/// How often to look for lost records: until the bot is ready, and later.
const LOOK_INTERVALS: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(10));
/// A rolling upgrade replaces the next bot when this one is ready. So it is not ready while it
/// fetches, but at most for this time.
const UNREADY_MAX: Duration = Duration::from_secs(60);
/// How long after its start a bot waits for the rows that say which peers have summaries.
const ROWS_WAIT_MAX: Duration = Duration::from_secs(3);
/// So many bots are asked for the hours that have records.
const WITNESSES: usize = 3;
/// For so long after its start, a bot puts off the records that it need not have yet. It is short,
/// because an upgrade may replace all other keepers within minutes.
const YOUNG_FOR: Duration = Duration::from_secs(60);
/// It need not have those of a node that is gone while so many other bots have copies.
const COPIES_MIN: usize = 3;
/// How often a period is requested if bots do not answer.
const TRIES: usize = 5;

/// The periods that are still to be fetched.
#[derive(Debug, Default)]
struct Backlog {
    /// Each with the number of its tries.
    lost: Vec<(Range<Wall>, usize)>,
    /// Those in which records were put off. `None` once the bot is no longer young.
    put_off: Option<Vec<Range<Wall>>>,
}

/// The result of fetching a period.
#[derive(Debug, Default)]
struct Fetched {
    may_put_off: bool,
    has_put_off: bool,
    records: usize,
    /// The latest request that failed.
    error: Option<RecallError>,
    /// Whether this bot stores the measurements of a node.
    is_kept: BTreeMap<NodeName, bool>,
}

impl Fetched {
    fn of(&mut self, answer: Result<Vec<Record>, RecallError>) -> Vec<Record> {
        answer.map_err(|error| self.error = Some(error)).unwrap_or_default()
    }
}

/// The nodes that these rows name, each with the first and the last minute in which they do.
fn named(records: &[Record]) -> BTreeMap<NodeName, RangeInclusive<Minute>> {
    let mut named = BTreeMap::new();
    for record in records {
        let Record::Row(row) = record else { continue };
        for node in row.samples.iter().map(|(target, _)| target).chain([&row.source]) {
            let known = named.entry(node.clone()).or_insert(row.minute..=row.minute);
            *known = row.minute.min(*known.start())..=row.minute.max(*known.end());
        }
    }
    named.retain(|name, _| !check_path::is_of_service(name));
    named
}

fn lacks_rows(snapshot: &Snapshot) -> bool {
    snapshot.nodes().any(|member| can_ask(snapshot, member) && member.row.is_none())
}

impl Archive {
    /// Fetches lost records whenever there are some. Never returns.
    pub(crate) async fn restore(self: Arc<Self>) {
        let started = Instant::now();
        let mut alarm = canary_net::Alarm::default();
        let mut backlog = Backlog { put_off: Some(Vec::new()), ..Backlog::default() };
        let first = async {
            while !self.reader.snapshot().settled || !canary_net::lock(&self.shared).is_open {
                alarm.after(LOOK_INTERVALS.0).await;
            }
            while started.elapsed() < ROWS_WAIT_MAX && lacks_rows(&self.reader.snapshot()) {
                alarm.after(LOOK_INTERVALS.0).await;
            }
            self.fetch_lost(&mut backlog).await;
        };
        let ready = || canary_net::lock(&self.shared).state.is_restoring = false;
        {
            let mut first = std::pin::pin!(first);
            let is_late = tokio::time::timeout(UNREADY_MAX, &mut first).await.is_err();
            ready();
            if is_late {
                first.await;
            }
        }
        loop {
            alarm.tick(LOOK_INTERVALS.1).await;
            let due = backlog.put_off.take_if(|_| started.elapsed() > YOUNG_FOR);
            backlog.lost.extend(due.into_iter().flatten().map(|period| (period, 0)));
            self.fetch_lost(&mut backlog).await;
        }
    }

    /// Waits until this bot can afford further requests.
    pub(super) async fn give_way(&self) {
        while must_wait(&self.reader.snapshot()) {
            tokio::time::sleep(RECORD_INTERVAL).await;
        }
    }

    /// Fetches each lost period once. Those that must be tried again stay, with their tries.
    async fn fetch_lost(&self, Backlog { lost, put_off }: &mut Backlog) {
        self.give_way().await;
        let snapshot = self.reader.snapshot();
        let mut witnesses: Vec<_> =
            snapshot.present().filter(|of| can_ask(&snapshot, of)).collect();
        if witnesses.is_empty() {
            return;
        }
        // The bots that have run for the longest time most probably have the record. In a large
        // mesh many bots start at once, so they ask different ones.
        witnesses.sort_by_key(|member| member.record.incarnation);
        witnesses.truncate(WITNESSES.max(witnesses.len() / 4));
        witnesses.sort_by_key(|member| rendezvous(&snapshot.me.name, &member.record.name));
        witnesses.truncate(WITNESSES);
        lost.extend(canary_net::lock(&self.shared).lost.drain(..).map(|period| (period, 0)));
        for (period, tries) in std::mem::take(lost) {
            let mut fetched = Fetched { may_put_off: put_off.is_some(), ..Fetched::default() };
            // Summaries come first, because they say the most for their size.
            match self.restore_days(&period, &witnesses).await {
                Ok(0) => {}
                Ok(days) => info!(days, "fetched missing history summaries from other nodes"),
                Err(error) => fetched.error = Some(error),
            }
            self.fetch(&period, &witnesses, &snapshot, &mut fetched).await;
            let Fetched { records, error, has_put_off, .. } = fetched;
            if has_put_off && let Some(put_off) = put_off {
                put_off.push(period.clone());
            }
            if records > 0 {
                info!(records, "fetched missing history records from other nodes");
            }
            match error {
                Some(RecallError::Unanswered(..)) if tries + 1 < TRIES => {
                    lost.push((period, tries + 1));
                }
                Some(error @ RecallError::Unanswered(..)) => {
                    warn!(%error, "cannot fetch some of the missing history records");
                }
                _ => {}
            }
        }
    }

    /// Fetches a period, the latest hour first, until the store is full or a week has no record.
    async fn fetch(
        &self,
        period: &Range<Wall>,
        witnesses: &[&MemberView],
        snapshot: &Snapshot,
        fetched: &mut Fetched,
    ) {
        let (first, mut last) = minutes(period).into_inner();
        loop {
            let week = last.plus(1 - i64::from(REQUEST_MINUTES_MAX)).max(first)..=last;
            // For each hour, the witness that measured the most minutes of it.
            let mut hours: BTreeMap<u32, (usize, &MemberView)> = BTreeMap::new();
            for witness in witnesses.iter().rev() {
                let name = &witness.record.name;
                let wanted = Wanted { events: false, ..Wanted::events_of(name, week.clone()) };
                let rows = fetched.of(self.request(witness, name, &wanted).await);
                let mut known: Vec<_> =
                    rows.iter().map(|row| row.minute().0 / ROW_MINUTES_MAX).collect();
                known.sort_unstable();
                for hour in known.chunk_by(PartialEq::eq) {
                    let best = hours.entry(hour[0]).or_insert((0, witness));
                    *best =
                        std::cmp::max_by_key(*best, (hour.len(), *witness), |(count, _)| *count);
                }
            }
            for (hour, (_, witness)) in hours.iter().rev() {
                let begin = Minute(hour * ROW_MINUTES_MAX);
                let hour =
                    begin.max(*week.start())..=begin.plus(i64::from(ROW_MINUTES_MAX) - 1).min(last);
                let records = self.fetch_hour(hour, period.end, witness, snapshot, fetched).await;
                fetched.records += records.len();
                let is_full = self.order(|reply| Order::Write(records, reply)).await;
                if is_full == Some(true) && first == Minute(0) {
                    return;
                }
            }
            if hours.is_empty() || *week.start() == first {
                return;
            }
            last = week.start().plus(-1);
        }
    }

    /// The records of at most an hour before `end` that this bot should have, and does not.
    async fn fetch_hour(
        &self,
        hour: RangeInclusive<Minute>,
        end: Wall,
        witness: &MemberView,
        snapshot: &Snapshot,
        fetched: &mut Fetched,
    ) -> Vec<Record> {
        let (me, first) = (&snapshot.me.name, &witness.record.name);
        let near = hour.start().plus(-1)..=hour.end().plus(1);
        let busy =
            || RecallError::Unanswered(me.clone(), "it is handling too many requests".to_owned());
        let Some(own) = self.read(Wanted { nodes: false, ..Wanted::all(near) }).await else {
            return fetched.of(Err(busy()));
        };
        let events =
            fetched.of(self.request(witness, first, &Wanted::events_of(first, hour.clone())).await);
        let marks = (
            canary_queries::stored::events::marks(&events, first),
            canary_queries::stored::events::marks(&own, me),
        );
        canary_net::lock(&self.marks).add_missed(marks.0, marks.1);
        let mut new = canary_queries::stored::events::missing_events(&own, events);
        let mut held: BTreeMap<_, Vec<_>> = BTreeMap::new();
        own.into_iter()
            .for_each(|record| held.entry(record.source().cloned()).or_default().push(record));
        // The row of the witness names the nodes of that time.
        let wanted = Wanted { events: false, nodes: false, ..Wanted::all(hour.clone()) };
        let mut of_witness = Some(fetched.of(self.request(witness, first, &wanted).await));
        let mut sources = named(of_witness.as_deref().unwrap_or_default());
        if !snapshot.rules.requires(&witness.record, &snapshot.me) {
            // The witness does not measure this bot, and may still have its row.
            sources.entry(me.clone()).or_insert(hour.clone());
        }
        let last_over = Minute::of(snapshot.now.wall).plus(-1).min(*hour.end());
        // The bot may know more nodes by now, and so be the keeper of fewer.
        self.give_way().await;
        let all = candidates(&self.reader.snapshot());
        for (source, named) in sources {
            // No bot has the time before a node joined, or after it left. Asking all keepers for it
            // would take many requests.
            let began = *named.start();
            let expected = began..=last_over.min(*named.end());
            if source != *me && began > *hour.start() && expected.is_empty() {
                continue;
            }
            let member = snapshot.member(&source);
            let is_kept = || {
                let kept = Candidate::named(&source, snapshot);
                let own = all.iter().find(|candidate| candidate.name == *me);
                source == *me || own.is_some_and(|own| is_keeper(own, &kept, &all, &snapshot.rules))
            };
            if !*fetched.is_kept.entry(source.clone()).or_insert_with(is_kept) {
                continue;
            }
            let keepers = copies(snapshot, &source);
            let older = keepers
                .iter()
                .filter(|of| of.record.incarnation.0 < began.plus(1).start().unix_millis());
            if fetched.may_put_off && is_gone(snapshot, &source) && older.count() >= COPIES_MIN {
                fetched.has_put_off = true;
                continue;
            }
            let mut records = held.remove(&Some(source.clone())).unwrap_or_default();
            let known = records.len();
            self.give_way().await;
            let origin = member.filter(|member| can_ask(snapshot, member));
            for holder in origin.into_iter().chain(keepers).take(KEEPERS_ASKED) {
                if missing(&records, &source, &hour) == 0 {
                    break;
                }
                let theirs = match of_witness.take_if(|_| source == *first) {
                    Some(theirs) => theirs,
                    None => fetched.of(self.request(holder, &source, &wanted).await),
                };
                add(&mut records, theirs);
                let is_complete = expected.is_empty() || missing(&records, &source, &expected) == 0;
                if source != *me && records.len() > known && is_complete {
                    break;
                }
            }
            new.extend(records.drain(known..));
        }
        // The present minute is not over, and this bot has recorded the time after the end itself.
        new.retain(|record| match record {
            Record::Row(row) => row.minute < Minute::of(snapshot.now.wall),
            Record::Change(change) => change.at < end,
            Record::Event(event) => event.at < end,
            _ => false,
        });
        new
    }
}
