//! The messages to receivers of alerts.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Wall, rounded_time};
use canary_insight::{
    AlertMessage, Confidence, Culprit, Id, Incident, Kind, MessageKind, Pairs, Severity,
};
use serde_json::{Value, json};

use super::Reporter;
use crate::v2::time;

/// How long an alert stays open at an Alertmanager if it is not repeated. Some repetitions may fail
/// before that.
const OPEN_FOR: Duration = Duration::from_secs(300);
const RUNBOOK: &str =
    "https://github.com/canary-bot/canary-bot/blob/main/docs/runbooks.md#kinds-of-incidents";

/// The alert for the API v2 of Alertmanager. Alertmanager merges alerts with the same labels, so
/// each bot has to give the same ones. The kind and the culprit of an incident may change, so they
/// are no labels.
pub(super) fn for_alertmanager(message: &AlertMessage, from: Reporter<'_>, now: Wall) -> Value {
    let incident = &message.incident;
    let starts = incident.since.min(now);
    let ends = match message.kind {
        MessageKind::Opened | MessageKind::Repeated => {
            Wall::from_unix_millis(now.unix_millis() + OPEN_FOR.as_millis() as u64)
        }
        MessageKind::Ended => incident.closed.unwrap_or(now).clamp(starts, now),
    };
    let alert = |severity: Severity, summary: &str, ends: Wall| {
        let mut labels = json!({
            "alertname": "CanaryIncident",
            "severity": severity.as_str(),
            "incident": incident.id.to_string(),
        });
        if !from.mesh.as_str().is_empty() {
            labels["mesh"] = json!(from.mesh.as_str());
        }
        json!({
            "labels": labels,
            "annotations": {
                "summary": summary,
                "description": incident.evidence.join("; "),
                "kind": incident.kind_name(),
                "culprit": incident.culprit.to_string(),
                "runbook_url": RUNBOOK,
            },
            "startsAt": time(starts),
            "endsAt": time(ends),
        })
    };
    let mut alerts = vec![alert(message.severity, &incident.summary, ends)];
    // Another severity makes another alert, so that the routes for this severity apply. The former
    // alert would expire, as if the incident were over.
    if let Some(before) = message.severity_before {
        let severity = message.severity.as_str();
        let summary = format!("Not over, but {severity} now: {}", incident.summary);
        alerts.push(alert(before, &summary, now));
    }
    json!(alerts)
}

/// The object for a webhook. Chat tools show its `text`.
pub(super) fn for_webhook(message: &AlertMessage, from: Reporter<'_>) -> Value {
    let incident = &message.incident;
    let mesh = from.mesh.as_str();
    let location = if mesh.is_empty() { String::new() } else { format!(" in {mesh}") };
    let (event, state) = match (message.kind, message.severity) {
        (MessageKind::Ended, _) => ("incident_closed", "Over"),
        (_, Severity::Critical) => ("incident_opened", "Critical"),
        (_, Severity::Warning) => ("incident_opened", "Warning"),
    };
    // Chat tools read `<!channel>` as an order to notify everyone, and hosts choose their names.
    let summary = incident.summary.replace('<', "‹").replace('>', "›");
    json!({
        "text": match incident.closed.filter(|closed| *closed > incident.since) {
            Some(closed) => {
                let lasted = rounded_time(closed.since(incident.since));
                format!("{state}{location} after {lasted}. It was: {summary}")
            }
            None => format!("{state}{location}: {summary}"),
        },
        "event": event,
        "mesh": mesh,
        "node": from.node.as_str(),
        "incident": crate::json::Incident::of(incident),
    })
}

/// A message about an incident that does not exist.
pub(super) fn test(kind: MessageKind, node: &NodeName, now: Wall) -> AlertMessage {
    let summary = match kind {
        MessageKind::Ended => format!("The test alert of canary-bot on {node} has ended."),
        _ => format!("This is a test alert of canary-bot on {node}. Nothing is wrong."),
    };
    let incident = Incident {
        id: Id(0),
        kind: Kind::TargetUnanswered,
        subkind: None,
        culprit: Culprit::Target("test".to_owned()),
        since: now,
        opened: now,
        closed: (kind == MessageKind::Ended).then_some(now),
        severity: Severity::Warning,
        confidence: Confidence::High,
        pairs: Pairs::default(),
        evidence: vec!["canary-bot alert test was run".to_owned()],
        summary,
        advice: String::new(),
        reopened: 0,
        is_replaced: false,
    };
    let severity = incident.severity;
    AlertMessage { incident: Arc::new(incident), kind, severity, severity_before: None }
}
