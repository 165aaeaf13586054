//! Reads the recorded events that a bot needs to continue after a restart or a partition.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{NodeName, Wall, is_invisible};
use canary_history::Record;
use canary_insight::Id;
use serde_json::Value;

use super::past::Episode;
use crate::PeerMark;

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
pub(super) fn events(records: &[Record]) -> impl Iterator<Item = (Wall, Value)> {
    records.iter().filter_map(|record| match record {
        Record::Event(stored) => Some((stored.at, serde_json::from_str(&stored.text).ok()?)),
        _ => None,
    })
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
    for (at, mut event) in events {
        let sequence = event["sequence"].as_u64().unwrap_or_default();
        if sequence.abs_diff(last) > RUN_SEQUENCES {
            if has_lasted(begun, at) {
                former.clear();
            }
            former.append(&mut open);
            begun = at;
        }
        last = sequence;
        let Some(episode) = Episode::read(event["incident"].take(), now) else { continue };
        let Ok(id) = u64::from_str_radix(episode.text("id"), 16) else { continue };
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
    let mark = |(at, event): (Wall, Value)| {
        let text =
            event["text"].as_str().filter(|text| event["kind"] == "mark" && is_label(text))?;
        // A mark that was set at the bot itself has no node.
        let node = event["node"].as_str().and_then(|node| node.parse().ok());
        let node = node.unwrap_or_else(|| bot.clone());
        Some(PeerMark { at, node, text: text.to_owned() })
    };
    events(records).filter_map(mark).collect()
}
