//! Samples of old bots. They are decoded, stored by their own time, and converted to rows and
//! back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Cell, Failure, Frame, LatencyCode, NodeName, Roster, Row, Snapshot, State, Version, Wall,
};

use crate::old_bot::is_old_bot;

/// The Go program's numbers for the kinds of samples.
const RTT_TOTAL: i64 = 2;
const RTT_REQUEST: i64 = 3;
/// A sample with a time further in the future is false, or comes from an unusable clock. It would
/// hide all later samples.
const AHEAD_MAX: Duration = Duration::from_secs(60);
/// A sample that is older than this is ignored. The Go program has the same limit.
const AGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// How long a sample is forwarded to the hosts of its old bot. The old bot itself sends all its
/// samples to every node, sooner or later.
const FRESH: Duration = Duration::from_secs(300);
/// Ticks of a row's ages are an eighth of a second.
const TICKS_PER_SECOND: u64 = 8;

/// One measured value of a pair, or a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Reading {
    /// `None` after a failure.
    latency: Option<Duration>,
    /// When it was measured, in Unix seconds by the clock of the source.
    unix: u64,
}

/// The measurements of an old bot for one pair.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Pair {
    total: Option<Reading>,
    request: Option<Reading>,
}

/// A valid sample of an old bot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample {
    from: NodeName,
    to: NodeName,
    kind: i64,
    reading: Reading,
}

impl Sample {
    /// Reads a sample of an old bot: the source and the target, the Go program's number for its
    /// kind, nanoseconds or `NaN`, and Unix seconds. `None` if it is too old to be useful. A value
    /// above `timeout` counts as a failure: no probe takes that long, but the Go program reports an
    /// outage as such a latency.
    ///
    /// # Errors
    ///
    /// A description of the problem.
    pub fn read(
        (from, to): (&str, &str),
        (key, value, ts): (i64, &str, i64),
        timeout: Duration,
        now: Wall,
    ) -> Result<Option<Self>, &'static str> {
        let name = |text: &str| text.parse::<NodeName>().map_err(|_| "a sample has no valid name");
        let (from, to) = (name(from)?, name(to)?);
        if !matches!(key, RTT_TOTAL | RTT_REQUEST) {
            return Err("a sample is of an unknown kind");
        }
        let unix = u64::try_from(ts).map_err(|_| "a sample has an implausible timestamp")?;
        let seconds = now.unix_millis() / 1000;
        if unix > seconds + AHEAD_MAX.as_secs() {
            return Err("a sample has an implausible timestamp");
        }
        if unix + AGE_MAX.as_secs() < seconds {
            // The Go program keeps the samples of hosts that are long gone, and sends them with
            // every push.
            return Ok(None);
        }
        let latency = match value {
            "NaN" => None,
            digits => {
                let nanos = digits
                    .parse()
                    .map_err(|_| "a sample's value is not a number of nanoseconds")?;
                Some(Duration::from_nanos(nanos)).filter(|latency| *latency <= timeout)
            }
        };
        Ok(Some(Self { from, to, kind: key, reading: Reading { latency, unix } }))
    }

    fn new(
        (from, to): (&NodeName, &NodeName),
        kind: i64,
        latency: Option<Duration>,
        wall: Wall,
    ) -> Self {
        let reading = Reading { latency, unix: wall.unix_millis() / 1000 };
        Self { from: from.clone(), to: to.clone(), kind, reading }
    }

    /// A measurement as an old bot reports it: the total time and that of the request alone, or a
    /// failure.
    pub fn measured(
        (from, to): (&NodeName, &NodeName),
        latency: Option<(Duration, Duration)>,
        wall: Wall,
    ) -> [Self; 2] {
        [
            Self::new((from, to), RTT_TOTAL, latency.map(|(total, _)| total), wall),
            Self::new((from, to), RTT_REQUEST, latency.map(|(_, request)| request), wall),
        ]
    }

    /// The source of the measurement.
    pub fn from(&self) -> &NodeName {
        &self.from
    }

    /// The target of the measurement.
    pub fn to(&self) -> &NodeName {
        &self.to
    }

    /// The Go program's number for the kind of the sample.
    pub fn key(&self) -> i64 {
        self.kind
    }

    /// Nanoseconds, or `NaN` after a failure.
    pub fn value(&self) -> String {
        self.reading
            .latency
            .map_or_else(|| "NaN".to_owned(), |latency| latency.as_nanos().to_string())
    }

    /// When it was measured, in Unix seconds by the clock of the source.
    pub fn unix(&self) -> u64 {
        self.reading.unix
    }

    /// Whether it was measured recently.
    pub fn is_fresh(&self, now: Wall) -> bool {
        self.reading.unix >= fresh_since(now)
    }

    /// The same sample, with names shared with the snapshot. `None` unless an old bot measured it,
    /// and the target is a known node. New bots publish their own rows, and samples of unknown
    /// nodes are not kept.
    pub fn of(self, snapshot: &Snapshot) -> Option<Self> {
        let from = snapshot
            .member(&self.from)
            .filter(|member| member.status.is_present() && is_old_bot(&member.record))?;
        let to = if self.to == snapshot.me.name {
            &snapshot.me
        } else {
            &snapshot.member(&self.to)?.record
        };
        Some(Self { from: from.record.name.clone(), to: to.name.clone(), ..self })
    }
}

/// The newest measurements of old bots, by pair.
#[derive(Debug, Default)]
pub struct Measured(BTreeMap<NodeName, BTreeMap<NodeName, Pair>>);

impl Measured {
    /// Stores a sample if it is newer than the stored one. Returns whether it was.
    pub fn take(&mut self, sample: &Sample) -> bool {
        let pair =
            self.0.entry(sample.from.clone()).or_default().entry(sample.to.clone()).or_default();
        let held = if sample.kind == RTT_TOTAL { &mut pair.total } else { &mut pair.request };
        if held.is_some_and(|held| held.unix >= sample.reading.unix) {
            return false;
        }
        *held = Some(sample.reading);
        true
    }

    /// Stores the measurements that another host published for an old bot, if they are newer and
    /// not from the future.
    pub fn take_row(&mut self, from: &NodeName, row: &Row, timeout: Duration, now: Wall) {
        let latest = now.unix_millis().saturating_add(AHEAD_MAX.as_millis() as u64);
        for view in row.cells().into_iter().filter(|view| view.wall.unix_millis() <= latest) {
            let (total, request) = match view.cell.state {
                State::Unknown => continue,
                State::Failed(_) => (None, None),
                State::Ok { total, .. } if total.decode() > timeout => (None, None),
                State::Ok { total, request, .. } => {
                    (Some(total.decode()), request.map(LatencyCode::decode))
                }
            };
            let unix = view.wall.unix_millis() / 1000;
            for (kind, latency) in [(RTT_TOTAL, total), (RTT_REQUEST, request)] {
                self.take(&Sample {
                    from: from.clone(),
                    to: view.target.clone(),
                    kind,
                    reading: Reading { latency, unix },
                });
            }
        }
    }

    /// When the latest measurement of an old bot was made, in Unix seconds by its own clock.
    pub fn newest(&self, from: &NodeName) -> Option<u64> {
        self.0.get(from)?.values().filter_map(|pair| Some(pair.total?.unix)).max()
    }

    /// The number of pairs.
    pub(crate) fn len(&self) -> usize {
        self.0.values().map(BTreeMap::len).sum()
    }

    /// Drops the pairs without a measurement since this time.
    pub fn forget_before(&mut self, unix: u64) {
        self.0.values_mut().for_each(|pairs| {
            pairs.retain(|_, pair| {
                [pair.total, pair.request].into_iter().flatten().any(|reading| reading.unix >= unix)
            });
        });
        self.0.retain(|_, pairs| !pairs.is_empty());
    }

    /// Drops the rows of nodes that are no longer old bots, and pairs with unknown nodes.
    pub fn retain(
        &mut self,
        is_old_bot: impl Fn(&NodeName) -> bool,
        is_known: impl Fn(&NodeName) -> bool,
    ) {
        self.0.retain(|from, _| is_old_bot(from));
        self.0.values_mut().for_each(|pairs| pairs.retain(|to, _| is_known(to)));
    }

    /// The row of an old bot over `roster`, as the old bot would publish it itself.
    pub fn frame(&self, from: &NodeName, version: Version, roster: &Roster) -> Frame {
        // The times of an old bot are whole seconds of its own clock. The frame gets the newest of
        // them, so that none of the times changes.
        let pairs = self.0.get(from);
        let label = pairs
            .into_iter()
            .flat_map(BTreeMap::values)
            .filter_map(|pair| Some(pair.total?.unix))
            .max()
            .unwrap_or_default();
        let cell = |name: &NodeName| {
            pairs.and_then(|pairs| pairs.get(name)).map(|pair| pair.cell(label)).unwrap_or_default()
        };
        let cells: Vec<_> = roster.names().iter().map(cell).collect();
        Frame::new(version, roster.id(), Wall::from_unix_millis(label * 1000), &cells)
    }
}

impl Pair {
    fn cell(&self, label: u64) -> Cell {
        let Some(total) = self.total else {
            return Cell::default();
        };
        let state = match total.latency {
            None => State::Failed(Failure::Timeout),
            Some(latency) => {
                // A request from another second belongs to another probe.
                let request = self
                    .request
                    .filter(|request| request.unix.abs_diff(total.unix) <= 1)
                    .and_then(|request| request.latency);
                State::Ok {
                    total: LatencyCode::encode(latency),
                    request: request.map(LatencyCode::encode),
                    jitter: None,
                }
            }
        };
        let ticks = label.saturating_sub(total.unix) * TICKS_PER_SECOND;
        Cell {
            state,
            age_ticks: u32::try_from(ticks).unwrap_or(u32::MAX),
            loss: 0,
            retransmissions: 0,
        }
    }
}

/// Whether a time is so far in the future that it must be false.
pub(crate) fn is_ahead(unix: u64, now: Wall) -> bool {
    unix > now.unix_millis() / 1000 + AHEAD_MAX.as_secs()
}

/// Samples that are older than this second are not forwarded any more: they were forwarded when
/// they were new.
pub(crate) fn fresh_since(now: Wall) -> u64 {
    (now.unix_millis() / 1000).saturating_sub(FRESH.as_secs())
}

/// How far an old bot has each row: the time of the latest sample, and the version that was checked
/// last.
pub type Progress = BTreeMap<NodeName, (u64, Version)>;

/// Samples of old bots reach a host on several paths, and so can be this much out of order.
const OLD_BOTS_ORDER: Duration = Duration::from_secs(15);

/// Returns the changes of one row since `progress`, and updates `progress`. Row 0 is this bot's, and
/// the others follow by name. Only one row is read at once, because a whole matrix could take
/// hundreds of megabytes.
pub fn news_of(
    row: usize,
    old_bot: &NodeName,
    snapshot: &Snapshot,
    progress: &mut Progress,
) -> Vec<Sample> {
    let mut news = Vec::new();
    let is_there = |name: &NodeName| {
        *name == snapshot.me.name
            || snapshot.member(name).is_some_and(|member| member.status.is_present())
    };
    let mut tell = |from: &NodeName,
                    to: &NodeName,
                    total: Option<Duration>,
                    request: Option<Duration>,
                    wall: Wall| {
        news.push(Sample::new((from, to), RTT_TOTAL, total, wall));
        // A failed probe has neither value. A request with an unknown round trip has no value
        // either.
        news.push(Sample::new((from, to), RTT_REQUEST, request, wall));
    };
    let Some(index) = row.checked_sub(1) else {
        let (sent_until, _) = progress.get(&snapshot.me.name).copied().unwrap_or_default();
        let mut newest = sent_until;
        for member in snapshot.present() {
            let Some((attempt, wall)) =
                member.pair.main().latest().filter(|(_, wall)| wall.unix_millis() > sent_until)
            else {
                continue;
            };
            newest = newest.max(wall.unix_millis());
            let total = attempt.timing().map(|timing| timing.total());
            let request = attempt.timing().and_then(|timing| timing.request);
            tell(&snapshot.me.name, &member.record.name, total, request, wall);
        }
        progress.insert(snapshot.me.name.clone(), (newest, 0));
        return news;
    };
    let there = snapshot
        .members
        .get(index)
        .filter(|member| member.status.is_present() && member.record.name != *old_bot);
    let Some((member, row)) = there.and_then(|member| Some((member, member.row.as_ref()?))) else {
        return news;
    };
    let from = &member.record.name;
    let (sent_until, looked_at) = progress.get(from).copied().unwrap_or_default();
    if looked_at == row.version() {
        return news;
    }
    let order = if is_old_bot(&member.record) { OLD_BOTS_ORDER.as_millis() as u64 } else { 0 };
    // An old bot would keep a sample from the future, and ignore all later ones.
    let latest = snapshot.now.wall.unix_millis().saturating_add(AHEAD_MAX.as_millis() as u64);
    let is_news = |wall: Wall| {
        wall.unix_millis().saturating_add(order) > sent_until && wall.unix_millis() <= latest
    };
    for view in row.cells().iter().filter(|view| is_there(view.target) && is_news(view.wall)) {
        match view.cell.state {
            State::Unknown => {}
            State::Failed(_) => tell(from, view.target, None, None, view.wall),
            State::Ok { total, request, .. } => {
                tell(
                    from,
                    view.target,
                    Some(total.decode()),
                    request.map(LatencyCode::decode),
                    view.wall,
                );
            }
        }
    }
    // A patch omits measurements without a change. They follow with the next frame.
    progress.insert(from.clone(), (row.frame().wall().unix_millis(), row.version()));
    news
}

/// The roster of all members, which is the same on every node.
pub fn roster(snapshot: &Snapshot) -> Arc<Roster> {
    let others = snapshot.members.iter().map(|member| member.record.name.clone());
    Roster::new(others.chain([snapshot.me.name.clone()]))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use canary_core::Time;

    const TIMEOUT: Duration = Duration::from_secs(3);
    const NOW: u64 = 1_700_000_000;

    fn read_sample(key: i64, value: &str, ts: i64) -> Result<Option<Sample>, &'static str> {
        let now = Wall::from_unix_millis(NOW * 1000);
        Sample::read(("old", "owl"), (key, value, ts), TIMEOUT, now)
    }

    fn state(measured: &Measured) -> State {
        let (old, owl) = ("old".parse::<NodeName>().unwrap(), "owl".parse::<NodeName>().unwrap());
        let roster = Roster::new([old.clone(), owl]);
        let frame = measured.frame(&old, 1, &roster);
        let mut row = Row::new(Arc::new(frame), None, Duration::ZERO, Time::ZERO);
        row.supply(&roster).unwrap();
        let cells = row.cells();
        cells.iter().find(|view| view.target.as_str() == "owl").unwrap().cell.state
    }

    #[test]
    fn only_plausible_samples_of_an_old_bot_are_accepted() {
        let now = NOW as i64;
        assert!(read_sample(RTT_TOTAL, "1234567", now).unwrap().is_some());
        // In the Go program, a sample from the future hid all later ones.
        assert!(
            read_sample(RTT_TOTAL, "1", now + 61).is_err()
                && read_sample(RTT_TOTAL, "1", i64::MAX).is_err()
                && read_sample(RTT_TOTAL, "1", -1).is_err()
        );
        assert_eq!(read_sample(RTT_TOTAL, "1", now - 25 * 3600), Ok(None));
        for value in ["", "-1", "1.5", "1e9", "nan", "99999999999999999999"] {
            assert!(read_sample(RTT_TOTAL, value, now).is_err(), "{value:?}");
        }
        assert!(read_sample(1, "1", now).is_err() && read_sample(99, "1", now).is_err());
        // In the Go program an outage was published as a latency.
        assert_eq!(
            read_sample(RTT_TOTAL, "248000000000", now).unwrap().unwrap().reading.latency,
            None
        );
        assert_eq!(read_sample(RTT_TOTAL, "NaN", now).unwrap().unwrap().reading.latency, None);
    }

    #[test]
    fn samples_are_ordered_by_their_own_time_and_make_a_row() {
        let now = NOW as i64;
        let take = |measured: &mut Measured, key, value: &str, ts| {
            measured.take(&read_sample(key, value, ts).unwrap().unwrap())
        };
        let mut measured = Measured::default();
        assert_eq!(state(&measured), State::Unknown);
        assert!(take(&mut measured, RTT_TOTAL, "2000000", now - 5));
        assert!(!take(&mut measured, RTT_TOTAL, "9000000", now - 5), "the same second again");
        assert!(!take(&mut measured, RTT_TOTAL, "9000000", now - 9), "an older one");
        assert!(take(&mut measured, RTT_REQUEST, "1000000", now - 5));
        let State::Ok { total, request, .. } = state(&measured) else {
            panic!("{:?}", state(&measured))
        };
        let near = |code: LatencyCode, millis: f64| {
            (code.decode().as_secs_f64() * 1000.0 - millis).abs() < 0.005
        };
        assert!(near(total, 2.0) && near(request.unwrap(), 1.0));
        assert!(take(&mut measured, RTT_TOTAL, "NaN", now));
        assert_eq!(state(&measured), State::Failed(Failure::Timeout), "a failure is no latency");
    }
}
