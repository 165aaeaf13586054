//! Finds an incident by its id, or by that of its alert.

use std::time::Duration;

use canary_core::{NodeName, Wall};
use canary_history::{Record, when};
use canary_insight::{Confidence, Effect, Id, IncidentState};

use super::{OPEN_BEFORE, events_of, followed, incidents_of, witnesses};
use crate::error::QueryError;
use crate::json::{AlertMessage, Incident, parse_time};
use crate::reading::Reading;
use crate::stored::episodes::{Episode, View};
use crate::stored::events;

/// The latest incident is found if it began at most so many minutes earlier.
const FOUND_WITHIN: i64 = 31 * 24 * 60;
/// Bots differ by less than this in the times of a faint fault.
const NEAR: Duration = Duration::from_secs(120);
/// The sides of a cut give it begins that differ by less than this.
const SAME_BEGIN: Duration = Duration::from_secs(30);

/// The fault of an alert, as its messages describe it.
#[derive(Debug)]
pub struct Fault {
    /// That of the notification.
    pub headline: String,
    /// That of the alert.
    pub severity: String,
    /// When it started.
    pub since: Wall,
    /// When it ended.
    pub until: Option<Wall>,
    /// The ids of its incidents, if they're known.
    pub incidents: Vec<String>,
    /// The bot that sent the notification.
    pub sender: Option<String>,
}

/// Selects one of the incidents that have the same id.
#[derive(Clone, Copy, Debug)]
pub enum Which {
    /// The latest one that had begun at a time.
    Latest(Wall),
    /// The one that was open at about this time, and no other.
    Near(Wall),
}

impl Which {
    /// The time that was asked about.
    pub fn time(self) -> Wall {
        let (Self::Latest(at) | Self::Near(at)) = self;
        at
    }

    /// How badly a fault fits. `None` if it does not.
    pub fn distance(self, since: Wall, until: Option<Wall>) -> Option<Duration> {
        match self {
            // People see times without their fractions.
            Self::Latest(at) => (since.back(Duration::from_secs(1)) <= at).then(|| at.since(since)),
            Self::Near(at) => {
                let distance = since.since(at).max(at.since(until.unwrap_or(at)));
                (distance <= NEAR).then_some(distance)
            }
        }
    }

    /// The events of a bot in which it is looked for, up to so many minutes `after` the time.
    async fn events(self, reading: &Reading, bot: &NodeName, after: i64) -> Vec<Record> {
        let snapshot = reading.source.snapshot();
        let before = if matches!(self, Self::Near(_)) { OPEN_BEFORE } else { FOUND_WITHIN };
        let end = canary_history::Minute::of(self.time()).plus(after + 1).start();
        events_of(reading, bot, (self.time(), end.min(snapshot.now.wall)), before).await
    }
}

/// An incident with its records.
pub struct Found {
    /// The incident.
    pub episode: Episode,
    /// The events in which it was found.
    pub records: Vec<Record>,
    /// The bot that has recorded it.
    pub witness: NodeName,
    /// How many incidents fit.
    pub namesakes: usize,
}

/// Looks in the record of this bot, and then in those of others: this one may have been down.
async fn by_own_id(reading: &Reading, id: &str, which: Which) -> Result<Found, QueryError> {
    let snapshot = reading.source.snapshot();
    for bot in [&snapshot.me.name].into_iter().chain(witnesses(&snapshot)) {
        // Only own records are read on until an incident ends.
        let after = if *bot == snapshot.me.name { 0 } else { OPEN_BEFORE };
        let mut records = which.events(reading, bot, after).await;
        // Parsing all other incidents would take most of the time.
        let is_other = |text: &str| text.contains("\"culprit\":") && !text.contains(id);
        records.retain(|record| !matches!(record, Record::Event(event) if is_other(&event.text)));
        let fits =
            |of: &Episode| of.incident.id == id && which.distance(of.since, of.until).is_some();
        let all = followed(reading, &mut records, which.time(), View::Worst, fits).await;
        let namesakes = all.len();
        if let Some(episode) = all.into_iter().min_by_key(|of| which.distance(of.since, of.until)) {
            return Ok(Found { episode, records, witness: bot.clone(), namesakes });
        }
    }
    let time = if matches!(which, Which::Near(_)) { "at" } else { "in the 31 days before" };
    Err(QueryError::NotFound(format!(
        "this bot has no incident {id:?} {time} {} UTC; canary-bot incidents lists the ids",
        when::date_time(which.time())
    )))
}

/// The id may also be that of an alert, or of an incident that only its sender has seen.
/// `in_ledger` is the last resort, because the notifications of older bots aren't stored as events.
pub async fn find(
    reading: &Reading,
    id: &str,
    which: Which,
    in_ledger: impl FnOnce() -> Option<Fault>,
) -> Result<Found, QueryError> {
    let unknown = match by_own_id(reading, id, which).await {
        Ok(found) => return Ok(found),
        Err(unknown) => unknown,
    };
    let Some(fault) = in_events(reading, id, which).await.or_else(in_ledger) else {
        return Err(unknown);
    };
    let latest = Wall::from_unix_millis(fault.since.unix_millis() + SAME_BEGIN.as_millis() as u64);
    let (episodes, _) = incidents_of(reading, (fault.since, latest), &[]).await;
    let named = episodes.iter().find(|episode| fault.incidents.contains(&episode.incident.id));
    // The sender may have been on the other side of a cut, where the incident has another id.
    let witness = reading.source.snapshot().me.name.clone();
    let simultaneous = episodes.iter().find(|episode| {
        let blamed = episode.incident.blamed_nodes();
        let is_between_both = blamed.is_empty()
            || blamed.contains(&witness.to_string())
            || fault.sender.as_ref().is_none_or(|sender| blamed.contains(sender));
        is_between_both
            && !episode.incident.pairs.sources.is_empty()
            && episode.since >= fault.since.back(SAME_BEGIN)
            && episode.incident.severity == fault.severity
    });
    match named.or(simultaneous) {
        Some(episode) => by_own_id(reading, &episode.incident.id, Which::Near(episode.since)).await,
        None => {
            Ok(Found { episode: fault.episode(id), records: Vec::new(), witness, namesakes: 1 })
        }
    }
}

async fn in_events(reading: &Reading, id: &str, which: Which) -> Option<Fault> {
    let mut records = which.events(reading, &reading.source.snapshot().me.name, OPEN_BEFORE).await;
    records.retain(|record| matches!(record, Record::Event(event) if event.text.contains(id)));
    let mut events: Vec<_> = events::events(&records).collect();
    events.sort_by_key(|(sent_at, _)| *sent_at);
    let mut faults: Vec<Fault> = Vec::new();
    for (sent_at, event) in events {
        let Some(message) = event.alert.filter(|message| message.is_about(id)) else { continue };
        let Some(since) = parse_time(&message.since) else { continue };
        if message.effect == Effect::Ended.as_str() {
            for fault in &mut faults {
                fault.until.get_or_insert(sent_at);
            }
        } else if message.effect != Effect::Reminded.as_str() {
            let AlertMessage { headline, severity, incidents, sender, .. } = *message;
            faults.push(Fault {
                headline,
                severity,
                since,
                until: None,
                incidents,
                sender: Some(sender),
            });
        }
    }
    faults.retain(|fault| which.distance(fault.since, fault.until).is_some());
    faults.into_iter().rev().min_by_key(|fault| which.distance(fault.since, fault.until))
}

impl AlertMessage {
    /// Whether it has this id, or names an incident with it.
    pub fn is_about(&self, id: &str) -> bool {
        self.id == id || self.incidents.iter().any(|named| named == id)
    }
}

impl Fault {
    /// Stands for a fault that no incident of this bot explains.
    fn episode(self, id: &str) -> Episode {
        let Self { headline, severity, since, until, .. } = self;
        let state =
            IncidentState { confidence: Confidence::Low, ..IncidentState::unknown(Id(0), since) };
        let incident = Incident {
            id: id.to_owned(),
            summary: format!("{headline}."),
            evidence: vec!["this bot recorded the alert, but not its incident".to_owned()],
            headline,
            severity,
            ..Incident::of(&state)
        };
        let mut episode = Episode::new(incident, since, until);
        episode.write_times();
        episode
    }
}
