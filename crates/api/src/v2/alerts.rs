//! Says who was notified about each fault, and why others were not.

mod reasons;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::{Extension, Json};
use canary_alerts::{AlertFilter, AlertOverview, AlertState, ReceiverState, WatchdogState};
use canary_core::Now;
use canary_delivery::alerts::Receivers;
use canary_delivery::alerts::watchdog::Watchdog;
use canary_insight::clock::wall;
use canary_insight::format::length;
use canary_insight::setup::is_ledger_volatile;
use canary_insight::{Effect, NotificationRecord};
use canary_queries::convert::event::EventType;
use canary_queries::json::{
    AlertMessage, Alerts, Event, FailedDelivery, OpenAlert, ReceiverAlerts, WatchdogCalls, time,
};

use crate::source::Source;
use crate::state::Api;

/// By then another bot should have taken over the calls of the watchdog.
const CALL_LATE: Duration = Duration::from_secs(180);

/// Open alerts, recent notifications, and why any were held back.
///
/// The list includes every bot's notifications, but only this bot's reasons for holding one back.
#[cfg_attr(test, utoipa::path(get, path = "/api/v2/alerts", responses((status = 200, body = Alerts), super::views::Refusals)))]
pub(super) async fn alerts(
    State(api): State<Arc<Api>>,
    Extension(own): Extension<Arc<Receivers>>,
) -> Json<Alerts> {
    let overview = api.source.alert_overview();
    let snapshot = api.source.snapshot();
    let names = own.names();
    let mut receivers = Vec::new();
    for state in &overview.receivers {
        let messages =
            overview.notifications.iter().filter(|message| message.receiver == state.key);
        let failures = state.failures.iter().map(|(node, (failure, at))| FailedDelivery {
            node: node.to_string(),
            failure: failure.describe(),
            at: at.map(|at| time(wall(at, snapshot.now))),
        });
        receivers.push(ReceiverAlerts {
            receiver: receiver_name(state.key, &overview, &names),
            options: options(state),
            open: state.alerts.iter().filter(|of| of.until.is_none()).map(open_alert).collect(),
            unsent: state.unsent.iter().map(|of| reasons::unsent(of, snapshot.now.time)).collect(),
            failures: failures.collect(),
            dropped: messages.filter(|message| message.effect == Effect::Dropped).count(),
        });
    }
    receivers.sort_by_key(|of| (of.options.is_none(), of.receiver.clone()));
    let configured = own.configured.get();
    let has_directory = configured.receivers.as_ref().map(|_| api.source.history().is_on_disk);
    Json(Alerts {
        receivers,
        messages: overview.notifications.iter().map(|of| message(of, &overview, &names)).collect(),
        is_volatile: is_ledger_volatile(&snapshot, has_directory),
        watchdog: configured
            .watchdog
            .as_ref()
            .map(|of| calls(of, api.source.watchdog_state(), snapshot.now)),
    })
}

fn options(state: &ReceiverState) -> Option<String> {
    let ReceiverState { filter, selection, remind, .. } = state;
    let AlertFilter { severity_min, wait } = (*filter)?;
    let mut text = format!("severity={}&wait={}s", severity_min.as_str(), wait.as_secs());
    text.extend(selection.only.iter().map(|entry| format!("&only={entry}")));
    text.extend(selection.except.iter().map(|entry| format!("&except={entry}")));
    text.extend(remind.map(|interval| format!("&remind={}", length(interval).replace(' ', ""))));
    Some(text)
}

/// The events of the messages that are new since the previous call with the same `cursor`.
pub(crate) fn events(source: &dyn Source, own: &Receivers, cursor: &mut u64) -> Vec<Event> {
    let records = source.new_notifications(cursor);
    if records.is_empty() {
        return Vec::new();
    }
    let overview = source.alert_overview();
    let names = own.names();
    let mut events = Vec::new();
    for record in records {
        let message = message(&record, &overview, &names);
        let AlertMessage { id, effect, severity, headline, receiver, .. } = &message;
        let (kind, text) = match record.effect {
            Effect::Dropped => (
                EventType::AlertDropped,
                format!("{receiver} never received the {severity} alert {id}"),
            ),
            Effect::Reminded => (EventType::AlertSent, format!("reminded {receiver}")),
            Effect::Tested => (EventType::AlertSent, format!("tested {receiver}")),
            Effect::Opened | Effect::Raised | Effect::Ended => {
                (EventType::AlertSent, format!("{effect} the {severity} alert {id} at {receiver}"))
            }
        };
        events.push(Event {
            node: Some(message.sender.clone()),
            text: Some(format!("{text}: {headline}")),
            alert: Some(Box::new(message)),
            ..Event::new(record.at, kind)
        });
    }
    events
}

/// Bots publish no URL, so they know the `names` of only their own receivers.
fn receiver_name(key: u64, overview: &AlertOverview, names: &BTreeMap<usize, String>) -> String {
    let own = overview.receivers.iter().find(|state| state.key == key);
    let name = own.and_then(|state| names.get(&state.number?)).cloned();
    name.unwrap_or_else(|| format!("another receiver ({:04x})", key as u16))
}

fn open_alert(alert: &AlertState) -> OpenAlert {
    OpenAlert {
        id: alert.id.to_string(),
        severity: alert.severity.map(|severity| severity.as_str().to_owned()),
        headline: alert.headline.clone(),
        joined: alert.joined.iter().cloned().collect(),
        since: time(alert.since),
        sent_at: time(alert.sent_at),
        sender: alert.sender.as_ref().map(ToString::to_string),
    }
}

fn message(
    record: &NotificationRecord,
    overview: &AlertOverview,
    names: &BTreeMap<usize, String>,
) -> AlertMessage {
    AlertMessage {
        id: record.alert.to_string(),
        effect: record.effect.as_str().to_owned(),
        severity: record.severity.as_str().to_owned(),
        headline: record.headline.clone(),
        receiver: receiver_name(record.receiver, overview, names),
        sender: record.sender.to_string(),
        at: time(record.at),
        since: time(record.since),
        incidents: record.incidents.iter().map(ToString::to_string).collect(),
    }
}

fn calls(Watchdog { url, .. }: &Watchdog, calls: WatchdogState, now: Now) -> WatchdogCalls {
    let (state, summary) = match (&calls.stopped_by, &calls.latest) {
        (Some(node), _) => (
            "stopped",
            format!(
                "{url} isn't being pinged, because a page from {node} has been due for five \
                 minutes and no bot has delivered it"
            ),
        ),
        (None, None) => ("starting", format!("no bot has pinged {url} yet")),
        (None, Some(call)) => {
            let text =
                format!("{} pinged {url} {} s ago", call.caller, now.time.since(call.at).as_secs());
            match call.failure {
                Some(failure) => {
                    ("failing", format!("{text}, but the ping failed ({})", failure.describe()))
                }
                None if now.time.since(call.at) > CALL_LATE => ("failing", text),
                None => ("ok", text),
            }
        }
    };
    WatchdogCalls {
        url: url.to_string(),
        state: state.to_owned(),
        summary,
        caller: calls.latest.as_ref().map(|call| call.caller.to_string()),
        called_at: calls.latest.map(|call| time(now.wall.back(now.time.since(call.at)))),
    }
}
