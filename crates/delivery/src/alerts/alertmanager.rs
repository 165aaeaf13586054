//! The messages for the API v2 of Alertmanager. It merges alerts with the same labels, so each bot has
//! to give the same ones.

use std::sync::Arc;

use canary_alerts::{MessageKind, Notification, RoutedAlert};
use canary_core::Wall;
use canary_queries::json::time;
use serde_json::{Value, json};

use super::markup::without_mentions;
use super::message::Reporter;

/// The labels that a check's own must never replace, or pass for.
const RESERVED: [&str; 5] = ["alertname", "severity", "incident", "mesh", "node"];

/// The clock of the Alertmanager is `ahead_millis` ahead of `now`.
pub(super) fn body(
    message: &Notification,
    from: &Reporter<'_>,
    now: Wall,
    ahead_millis: i64,
) -> Value {
    let whole = [RoutedAlert {
        labels: message.labels.clone(),
        incident: Arc::clone(&message.incident),
        is_new: false,
        is_over: false,
    }];
    let starts = message.incident.since.min(now);
    let ends = message.incident.closed.unwrap_or(now).clamp(starts, now);
    let mut alerts = Vec::new();
    for routed in if message.routed.is_empty() { &whole[..] } else { &message.routed } {
        let mut alert = alert(message, routed, from);
        alert["startsAt"] = time_there(starts, ahead_millis);
        // An alert without an end lasts for the `resolve_timeout` of Alertmanager, by its own clock.
        if message.kind == MessageKind::Ended || routed.is_over {
            alert["endsAt"] = time_there(ends, ahead_millis);
        }
        alerts.push(alert.clone());
        // Another severity makes another alert, so that the routes for this severity apply. The former
        // alert would expire, as if the incident were over.
        if let Some(before) = message.severity_before.filter(|_| !routed.is_new) {
            let severity = message.severity.as_str();
            let summary =
                format!("Not resolved, but now {severity}: {}", message.incident.text.summary);
            alert["labels"]["severity"] = json!(before.as_str());
            alert["annotations"]["summary"] = json!(without_mentions(&summary));
            alert["endsAt"] = time_there(now, ahead_millis);
            alerts.push(alert);
        }
    }
    Value::Array(alerts)
}

/// One alert, without its times. Routes and silences match its labels, so those are exact, but
/// templates pass its sentences on to chat tools.
fn alert(message: &Notification, routed: &RoutedAlert, from: &Reporter<'_>) -> Value {
    let RoutedAlert { labels, incident, .. } = routed;
    let mut alert = json!({
        "labels": {
            "alertname": "CanaryIncident",
            "severity": message.severity.as_str(),
            "incident": message.incident.id.to_string(),
        },
        "annotations": {
            "summary": without_mentions(&incident.text.summary),
            "description": without_mentions(&incident.text.evidence.join("; ")),
            "kind": incident.kind_name(),
            "culprit": incident.culprit.to_string(),
        },
    });
    if !from.mesh.as_str().is_empty() {
        alert["labels"]["mesh"] = json!(from.mesh.as_str());
    }
    for (name, value) in [("node", &labels.node), ("zone", &labels.zone)] {
        if !value.is_empty() {
            alert["labels"][name] = json!(value);
        }
    }
    let reserved = RESERVED.into_iter().chain((!labels.zone.is_empty()).then_some("zone"));
    let mut all = Vec::from_iter(reserved.map(|name| (name.to_owned(), String::new())));
    let of_checks = labels.of_checks.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    crate::labels::extend(&mut all, of_checks);
    for (name, value) in all.into_iter().filter(|(_, value)| !value.is_empty()) {
        alert["labels"][name] = json!(value);
    }
    if let Some(link) = from.runbook_url(incident) {
        alert["annotations"]["runbook_url"] = json!(link);
    }
    if let Some(link) = from.link(message) {
        alert["generatorURL"] = json!(link);
    }
    if let Some((command, link)) = from.tunnel(message) {
        alert["annotations"]["dashboard"] = json!(format!("Run {command}, then open {link}"));
    }
    alert
}

fn time_there(at: Wall, ahead_millis: i64) -> Value {
    json!(time(Wall::from_unix_millis(at.unix_millis().saturating_add_signed(ahead_millis))))
}
