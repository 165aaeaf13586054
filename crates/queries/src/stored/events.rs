//! Reads the recorded events, and the marks in them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::joiners::is_unprintable;
use canary_core::{NodeName, Wall};
use canary_history::{Record, StoredEvent, cell, divided};
use canary_insight::Id;
use canary_insight::clock::apart;

use super::episodes::{Episode, measured, state_of};
use super::{check_labels, coverage, layout};
use crate::PeerMark;
use crate::convert::event::EventType;
use crate::json::Event;

/// The sequence numbers of two runs differ by more than this. They begin with the time of the start
/// in microseconds.
const RUN_SEQUENCES: u64 = 1_000_000;

/// A run that lasted longer than this has found the incidents of the run before again, if they were
/// not over.
const FOUND_AGAIN_WITHIN: Duration = Duration::from_secs(60);

/// Two bots notice the same event within this time.
const SAME_EVENT: Duration = Duration::from_secs(20);

/// The maximum length of a mark in characters. A mark is a label in a graph, not a report.
pub const MARK_CHARS_MAX: usize = 200;

/// Whether a text can be a mark.
pub fn is_label(text: &str) -> bool {
    (1..=MARK_CHARS_MAX).contains(&text.chars().count()) && !text.chars().any(is_unprintable)
}

/// The recorded events with their times.
pub fn events(records: &[Record]) -> impl Iterator<Item = (Wall, Event)> {
    records.iter().filter_map(|record| {
        let Record::Event(stored) = record else { return None };
        let mut event: Event = serde_json::from_str(&stored.text).ok()?;
        // Older releases store no headline.
        event.incident.iter_mut().for_each(|incident| incident.write_headline(false));
        event.r#break = event.r#break.map(|found| Box::new(found.completed()));
        Some((stored.at, event))
    })
}

/// The incidents that were open when the last run of this bot ended, and when each began. `records`
/// are those of this bot alone.
pub fn open_at_end(records: &[Record], now: Wall) -> BTreeMap<Id, Wall> {
    let mut events: Vec<_> = events(records).collect();
    events.sort_by_key(|(at, _)| *at);
    // A run without events has measurements, too.
    let ran = measured(records);
    let minutes = ran.periods().flat_map(|period| divided(&cell(&period), 1));
    let measured = minutes.map(|minute| minute.start.start());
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
        let Some(episode) = event.incident.and_then(|incident| Episode::of(*incident)) else {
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
        let is_mark = event.is(EventType::Mark);
        let text = event.text.filter(|text| is_mark && is_label(text))?;
        // A mark that was set at the bot itself has no node.
        let node = event.node.and_then(|node| node.parse().ok());
        let node = node.unwrap_or_else(|| bot.clone());
        Some(PeerMark { at, node, text })
    };
    events(records).filter_map(mark).collect()
}

/// Like [`missing_events`], with the marks too. They are no news, so they're only stored.
pub fn lost_events(own: &[Record], theirs: Vec<Record>, bot: &NodeName) -> Vec<Record> {
    let known = marks(own, bot);
    let mut lost = Vec::new();
    for (at, mut event) in events(&theirs).filter(|(_, event)| event.is(EventType::Mark)) {
        let mut alike = known.iter().filter(|mark| Some(&mark.text) == event.text.as_ref());
        if !alike.any(|mark| apart(mark.at, at) < SAME_EVENT) {
            event.node.get_or_insert_with(|| bot.to_string());
            let text = serde_json::to_string(&event).expect("an event is texts and numbers");
            lost.push(Record::Event(StoredEvent { at, text }));
        }
    }
    lost.extend(missing_events(own, theirs));
    lost
}

/// The events of incidents and nodes, and the layouts, that another bot has recorded and this one
/// has not. Events about that bot itself, and marks, are left out.
pub fn missing_events(own: &[Record], theirs: Vec<Record>) -> Vec<Record> {
    let key = |record: &Record| {
        let Record::Event(stored @ StoredEvent { at, text }) = record else { return None };
        let subject = match serde_json::from_str(text) {
            Ok(Event { kind, incident: Some(incident), .. }) => (kind, incident.id),
            Ok(Event { kind, silence: Some(silence), .. }) => (kind, silence.id),
            Ok(Event { kind, node: Some(node), .. }) if kind.starts_with("node_") => (kind, node),
            Ok(Event { kind, r#break: Some(found), .. }) => (kind, found.location.nodes.join(" ")),
            Ok(_) => return None,
            Err(_) if is_about_settings(text) => (String::new(), text.clone()),
            Err(_) => (String::new(), state_of(stored)?.id),
        };
        Some((subject, *at))
    };
    let known: BTreeSet<_> = own.iter().filter_map(key).collect();
    let is_missing = |record: &Record| {
        key(record).is_some_and(|(subject, at)| {
            let next = known.range((subject.clone(), at.back(SAME_EVENT))..).next();
            next.is_none_or(|(of, then)| *of != subject || then.back(SAME_EVENT) > at)
        })
    };
    theirs.into_iter().filter(is_missing).collect()
}

fn is_about_settings(note: &str) -> bool {
    layout::is_note(note) || check_labels::is_note(note) || coverage::is_note(note)
}
