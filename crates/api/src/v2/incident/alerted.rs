//! Finds the alerts about an incident, and the other times that it came back while they were open.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{NodeName, Wall};
use canary_history::Record;
use canary_insight::Effect;
use canary_insight::clock::later;
use canary_queries::incidents::{OPEN_BEFORE, events_of, followed};
use canary_queries::json::{AlertMessage, parse_time};
use canary_queries::reading::Reading;
use canary_queries::stored::episodes::{Episode, View};
use canary_queries::stored::events as stored_events;

use crate::source::Source;

/// Another bot may send the first message so long before this one dates the begin.
const MESSAGE_MARGIN: Duration = Duration::from_secs(20);
/// An alert is followed for at most this long after the occurrence that was asked for.
const FOLLOWED_MAX: Duration = Duration::from_secs(24 * 3600);

/// What the receivers were told about an incident.
pub(super) struct Alerted {
    /// Oldest first.
    pub(super) messages: Vec<AlertMessage>,
    /// All occurrences that these alerts cover, oldest first. Empty unless there are several.
    pub(super) occurrences: Vec<Episode>,
}

/// One alert at one receiver, or a notification that opened none.
struct Alert {
    messages: Vec<AlertMessage>,
    /// When the fault began.
    since: Wall,
    /// The time of its latest notification, or the present if it's still open.
    until: Wall,
}

impl Alerted {
    /// `asked_id` may be that of an alert. The `witness` has recorded the incident.
    pub(super) async fn read(
        asked_id: &str,
        episode: &Episode,
        witness: &NodeName,
        reading: &Reading,
        bot: &dyn Source,
    ) -> Self {
        let (now, id) = (reading.source.snapshot().now.wall, episode.incident.id.as_str());
        let end = episode.until.map_or(now, |until| later(until, FOLLOWED_MAX).min(now));
        let mut records = events_of(reading, witness, (episode.since, end), OPEN_BEFORE).await;
        // Parsing all other incidents would take most of the time.
        records.retain(|record| {
            !matches!(record, Record::Event(of) if of.text.contains("\"culprit\":") && !of.text.contains(id))
        });
        let mut alerts = alerts(&records, [asked_id, id], bot, now);
        alerts.retain(|alert| alert.covers(episode));
        let mut occurrences = followed(reading, &mut records, end, View::Worst, |other| {
            other.incident.id == id && alerts.iter().any(|alert| alert.covers(other))
        })
        .await;
        occurrences.sort_by_key(|occurrence| occurrence.since);
        if occurrences.len() < 2 {
            occurrences.clear();
        }
        let mut messages = Vec::from_iter(alerts.into_iter().flat_map(|alert| alert.messages));
        messages.sort_by_key(|message| parse_time(&message.at));
        Self { messages, occurrences }
    }
}

impl Alert {
    fn covers(&self, episode: &Episode) -> bool {
        self.until >= episode.since.back(MESSAGE_MARGIN)
            && episode.until.is_none_or(|until| self.since <= until)
    }
}

/// The alerts whose notifications have named one of the `ids`.
fn alerts(records: &[Record], ids: [&str; 2], bot: &dyn Source, now: Wall) -> Vec<Alert> {
    let events = stored_events::events(records);
    let mut all: Vec<_> = events.filter_map(|(at, event)| Some((at, *event.alert?))).collect();
    all.sort_by_key(|(at, _)| *at);
    let mut open: BTreeMap<_, Alert> = BTreeMap::new();
    let mut alerts = Vec::new();
    for (sent_at, message) in all {
        let key = (message.id.clone(), message.receiver.clone());
        let is_end = message.effect == Effect::Ended.as_str();
        let leaves_open =
            [Effect::Opened, Effect::Raised].iter().any(|of| of.as_str() == message.effect);
        let mut alert = match open.remove(&key) {
            Some(alert) if is_end || message.effect == Effect::Raised.as_str() => alert,
            earlier => {
                // The record of its resolution may never have arrived.
                alerts.extend(earlier);
                if is_end || !ids.iter().any(|id| message.is_about(id)) {
                    continue;
                }
                let began = parse_time(&message.since)
                    .filter(|_| message.effect != Effect::Reminded.as_str());
                Alert { messages: Vec::new(), since: began.unwrap_or(sent_at), until: sent_at }
            }
        };
        alert.until = sent_at;
        alert.messages.push(message);
        if leaves_open {
            open.insert(key, alert);
        } else {
            alerts.push(alert);
        }
    }
    let ledger =
        Vec::from_iter(bot.alert_overview().receivers.into_iter().flat_map(|of| of.alerts));
    for ((id, _), mut alert) in open {
        if ledger.iter().any(|known| known.until.is_none() && known.id.to_string() == id) {
            alert.until = now;
        }
        alerts.push(alert);
    }
    alerts
}
