//! The incidents of a period, or of a moment, as the bots have recorded them.

pub(crate) mod concern;
pub mod search;

use canary_core::{NodeName, Snapshot, Wall};
use canary_history::{BASELINE_MINUTES, Minute, Record, Wanted};

use crate::json::Gap;
use crate::period::minutes;
use crate::reading::Reading;
use crate::stored::episodes::{Episode, View, episodes, measured};

/// Incidents that were opened up to this time before a period may still have been open in it.
pub const OPEN_BEFORE: i64 = 7 * 24 * 60;
/// An incident is opened some minutes after it began, and most are closed within an hour.
pub const FOLLOWED_FOR: i64 = 60;
/// How many other bots are asked for the incidents of a time at which this bot did not run.
const ASKED_MAX: usize = 3;

/// Collects the notes of a period from a bot's own history, and the minutes that it has.
pub async fn events_of(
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
pub async fn followed(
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
pub async fn incidents_of(
    reading: &Reading,
    period: (Wall, Wall),
    others: &[&NodeName],
) -> (Vec<Episode>, Vec<Gap>) {
    let records = events_of(reading, &reading.source.snapshot().me.name, period, OPEN_BEFORE).await;
    incidents_in(reading, records, period, others).await
}

/// The same from this bot's `records`, which start [`OPEN_BEFORE`] the period.
pub(crate) async fn incidents_in(
    reading: &Reading,
    mut records: Vec<Record>,
    period: (Wall, Wall),
    others: &[&NodeName],
) -> (Vec<Episode>, Vec<Gap>) {
    let snapshot = reading.source.snapshot();
    let now = snapshot.now.wall;
    let gaps = gaps(&records, period, now);
    for other in others.iter().filter(|other| ***other != snapshot.me.name) {
        records.append(&mut events_of(reading, other, period, BASELINE_MINUTES).await);
    }
    let episodes =
        followed(reading, &mut records, period.1, View::Worst, |of| of.overlaps(period)).await;
    (episodes, gaps)
}

/// The same as this bot reported them or, if it did not run then, another one.
pub(crate) async fn reported_at(reading: &Reading, at: Wall) -> (Vec<Episode>, Vec<Gap>) {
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
pub fn witnesses(snapshot: &Snapshot) -> Vec<&NodeName> {
    let others =
        snapshot.present().filter(|member| member.takes_part && snapshot.dials(&member.record));
    let mut others: Vec<_> = others.map(|member| &member.record).collect();
    // The bots that have run for the longest time most probably have the record.
    others.sort_by_key(|other| other.incarnation);
    others.into_iter().take(ASKED_MAX).map(|other| &other.name).collect()
}

fn gaps(records: &[Record], (from, to): (Wall, Wall), now: Wall) -> Vec<Gap> {
    let mut measured = measured(records);
    // The present minute is not over.
    let present = Minute::of(now).start()..Wall::from_unix_millis(u64::MAX);
    if measured.within(&present).next().is_none() {
        measured.insert(present);
    } else {
        measured.insert(Minute::of(now).plus(1).start()..present.end);
    }
    measured.gaps(&canary_history::period(from, to)).periods().map(|gap| Gap::of(&gap)).collect()
}
