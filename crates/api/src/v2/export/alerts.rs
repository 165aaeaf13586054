//! Finds the incident of an alert that has an id of its own.

use std::time::Duration;

use canary_core::Wall;
use canary_history::{Record, when};
use canary_insight::{Confidence, Effect, Id, IncidentState};

use crate::json::{AlertMessage, Incident, Problem};
use crate::v2::history::episodes::Episode;
use crate::v2::history::past::{FOUND_WITHIN, events_of, find, incidents_of};
use crate::v2::history::questions::Reading;
use crate::v2::history::stored_events;

/// The sides of a cut give it begins that differ by less than this.
const SAME_BEGIN: Duration = Duration::from_secs(30);

/// The fault of an alert, as its messages describe it.
struct Fault {
    headline: String,
    severity: String,
    since: Wall,
    until: Option<Wall>,
    incidents: Vec<String>,
}

/// As [`find`], but the id may also be that of an alert.
pub(super) async fn find_incident(
    reading: &Reading,
    id: &str,
    at: Wall,
) -> Result<(Episode, Vec<Record>, usize), Problem> {
    let unknown = match find(reading, id, at).await {
        Ok(found) => return Ok(found),
        Err(unknown) => unknown,
    };
    let Some(fault) = in_events(reading, id, at).await.or_else(|| in_ledger(reading, id, at))
    else {
        return Err(unknown);
    };
    let latest = Wall::from_unix_millis(fault.since.unix_millis() + SAME_BEGIN.as_millis() as u64);
    let (episodes, _) = incidents_of(reading, (fault.since, latest), &[]).await;
    let named = episodes.iter().find(|episode| fault.incidents.contains(&episode.incident.id));
    // The sender may have been on the other side of a cut, where the incident has another id.
    let simultaneous = episodes.iter().find(|episode| {
        !episode.incident.pairs.sources.is_empty()
            && episode.since >= fault.since.back(SAME_BEGIN)
            && episode.incident.severity == fault.severity
    });
    match named.or(simultaneous) {
        Some(episode) => find(reading, &episode.incident.id, episode.since).await,
        None => Ok((fault.episode(id), Vec::new(), 1)),
    }
}

async fn in_events(reading: &Reading, id: &str, at: Wall) -> Option<Fault> {
    let me = reading.source.snapshot().me.name.clone();
    let mut records = events_of(reading, &me, (at, at), FOUND_WITHIN).await;
    records.retain(|record| matches!(record, Record::Event(event) if event.text.contains(id)));
    let mut events: Vec<_> = stored_events::events(&records).collect();
    events.sort_by_key(|(sent_at, _)| *sent_at);
    let mut latest: Option<Fault> = None;
    for (sent_at, event) in events {
        let Some(message) = event.alert.filter(|message| message.id == id) else { continue };
        let Some(since) = when::parse(&message.since, at).ok().filter(|of| *of <= at) else {
            continue;
        };
        if message.effect != Effect::Ended.as_str() {
            let AlertMessage { headline, severity, incidents, .. } = message;
            latest = Some(Fault { headline, severity, since, until: None, incidents });
        } else if let Some(fault) = &mut latest {
            fault.until = Some(sent_at);
        }
    }
    latest
}

/// The messages of released bots are no events.
fn in_ledger(reading: &Reading, id: &str, at: Wall) -> Option<Fault> {
    let mut alerts = reading.source.alert_overview().receivers.into_iter().flat_map(|of| of.alerts);
    let alert = alerts.find(|alert| alert.id.to_string() == id && alert.since <= at)?;
    Some(Fault {
        headline: alert.headline,
        severity: alert.severity?.as_str().to_owned(),
        since: alert.since,
        until: alert.until,
        incidents: Vec::new(),
    })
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
            evidence: vec!["this bot has recorded only the alert, and no incident".to_owned()],
            headline,
            severity,
            ..Incident::of(&state)
        };
        Episode::new(incident, since, until)
    }
}
