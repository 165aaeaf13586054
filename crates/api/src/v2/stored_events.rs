//! Reads the recorded events, and the incidents and marks in them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{NodeName, Wall, is_invisible};
use canary_history::{Record, when};
use canary_insight::Id;

use crate::PeerMark;
use crate::json::{Event, Incident};

/// The sequence numbers of two runs differ by more than this. They begin with the time of the start
/// in microseconds.
const RUN_SEQUENCES: u64 = 1_000_000;

/// A run that lasted longer than this has found the incidents of the run before again, if they were
/// not over.
const FOUND_AGAIN_WITHIN: Duration = Duration::from_secs(60);

/// The maximum length of a mark in characters. A mark is a label in a graph, not a report.
pub(super) const MARK_CHARS_MAX: usize = 200;

/// Whether a text can be a mark.
pub(super) fn is_label(text: &str) -> bool {
    (1..=MARK_CHARS_MAX).contains(&text.chars().count()) && !text.chars().any(is_invisible)
}

/// The recorded events with their times.
pub(super) fn events(records: &[Record]) -> impl Iterator<Item = (Wall, Event)> {
    records.iter().filter_map(|record| {
        let Record::Event(stored) = record else { return None };
        let mut event: Event = serde_json::from_str(&stored.text).ok()?;
        // Older releases store no headline.
        event.incident.iter_mut().for_each(|incident| incident.write_headline(false));
        Some((stored.at, event))
    })
}

/// An incident, as a bot reported it last.
#[derive(Debug)]
pub(super) struct Episode {
    pub(super) since: Wall,
    pub(super) until: Option<Wall>,
    pub(super) incident: Incident,
}

impl Episode {
    pub(super) fn of(incident: Incident, now: Wall) -> Option<Self> {
        let time = |text: &str| when::parse(text, now).ok();
        let until = incident.closed_at.as_deref().and_then(time);
        Some(Self { since: time(&incident.since)?, until, incident })
    }

    /// Whether it was open at a time.
    pub(super) fn was_open(&self, at: Wall) -> bool {
        self.since <= at && self.until.is_none_or(|until| until > at)
    }

    /// Whether it was open during a part of a period.
    pub(super) fn overlaps(&self, (from, to): (Wall, Wall)) -> bool {
        self.since <= to && self.until.is_none_or(|until| until >= from)
    }

    /// Whether it explains the pair of these nodes, in any direction.
    pub(super) fn concerns(&self, one: &str, other: &str) -> bool {
        let has = |names: &[String], name: &str| names.iter().any(|known| known == name);
        let pairs = &self.incident.pairs;
        let explains = |source, target| has(&pairs.sources, source) && has(&pairs.targets, target);
        explains(one, other) || explains(other, one)
    }
}

/// The incidents that were open when the last run of this bot ended, and when each began. `records`
/// are those of this bot alone.
pub fn open_at_end(records: &[Record], now: Wall) -> BTreeMap<Id, Wall> {
    let mut events: Vec<_> = events(records).collect();
    events.sort_by_key(|(at, _)| *at);
    // A run without events has measurements, too.
    let measured = records.iter().filter_map(|record| match record {
        Record::Row(row) => Some(row.minute.start()),
        _ => None,
    });
    let active: BTreeSet<Wall> = measured.chain(events.iter().map(|(at, _)| *at)).collect();
    let has_lasted = |begun: Wall, until: Wall| {
        let last = active.range(..until).next_back();
        last.is_some_and(|last| last.back(FOUND_AGAIN_WITHIN) > begun)
    };
    let (mut open, mut last) = (BTreeMap::new(), 0);
    // The incidents of the run before, and when the present one began.
    let (mut former, mut begun) = (BTreeMap::new(), Wall::default());
    for (at, event) in events {
        if event.sequence.abs_diff(last) > RUN_SEQUENCES {
            if has_lasted(begun, at) {
                former.clear();
            }
            former.append(&mut open);
            begun = at;
        }
        last = event.sequence;
        let Some(episode) = event.incident.and_then(|incident| Episode::of(incident, now)) else {
            continue;
        };
        let Ok(id) = u64::from_str_radix(&episode.incident.id, 16) else { continue };
        former.remove(&Id(id));
        match episode.until {
            None => open.insert(Id(id), episode.since),
            Some(_) => open.remove(&Id(id)),
        };
    }
    if !has_lasted(begun, now) {
        open.append(&mut former);
    }
    open
}

/// The marks among the records of a bot.
pub fn marks(records: &[Record], bot: &NodeName) -> Vec<PeerMark> {
    let mark = |(at, event): (Wall, Event)| {
        let text = event.text.filter(|text| event.kind == "mark" && is_label(text))?;
        // A mark that was set at the bot itself has no node.
        let node = event.node.and_then(|node| node.parse().ok());
        let node = node.unwrap_or_else(|| bot.clone());
        Some(PeerMark { at, node, text })
    };
    events(records).filter_map(mark).collect()
}
