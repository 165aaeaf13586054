//! The present results of the pulse.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use canary_core::pulse::{Connection, Entry, IdleLimit};
use canary_core::{Snapshot, Topic};
use canary_insight::pulse::{FactKind, hindrance_text, idle_text};
use canary_queries::json::{Break, Pulse, PulseFact};
use http::{HeaderMap, StatusCode};

use super::response::{ApiError, answer};
use crate::state::Api;

/// Brief interruptions, low packet loss, idle timeouts and rising host counters.
///
/// Each bot keeps connections open to about three peers. A result appears once all bots have
/// published theirs, which takes up to `--publish-interval`.
#[cfg_attr(test, utoipa::path(get, path = "/api/v2/pulse", responses((status = 200, body = canary_queries::json::Pulse), super::views::Refusals)))]
pub(super) async fn pulse(State(api): State<Arc<Api>>, headers: HeaderMap) -> Response {
    let (snapshot, view) = (api.source.snapshot(), api.source.pulse());
    let held = held(&snapshot);
    let ways = || held.iter().flatten();
    let summary = held.as_ref().map(|_| {
        let ways: Vec<_> = ways().map(|(way, _)| way.as_str()).collect();
        format!("{} has open connections {}.", snapshot.me.name, ways.join(", "))
    });
    let tested = ways().filter(|(_, idle)| *idle != IdleLimit::default());
    let pulse = Pulse {
        is_beating: held.is_ok(),
        summary: summary.unwrap_or_else(Clone::clone),
        counters_problem: own_entry(&snapshot).filter(|entry| entry.are_counters_hidden).map(
            |_| "The host's counters are not visible to a pod without hostNetwork.".to_owned(),
        ),
        idle_tests: tested.map(|(way, idle)| idle_text(way, *idle)).collect(),
        watched_nodes: view.facts.iter().filter(|fact| fact.kind == FactKind::Watched).count(),
        breaks: view.breaks.iter().map(|found| Break::of(found)).collect(),
        facts: view.facts.iter().filter(|fact| !fact.text.is_empty()).map(PulseFact::of).collect(),
    };
    answer(&headers, &pulse)
}

/// Rerun this bot's idle timeout test.
///
/// The test starts within a minute and takes up to 130 minutes. `/api/v2/pulse` shows the results
/// as they arrive.
#[cfg_attr(test, utoipa::path(
    post,
    path = "/api/v2/pulse/idle-test",
    responses(
        (status = 202, description = "The test will start shortly."),
        (status = 409, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The bot has no pulse."),
        super::views::Refusals
    )
))]
pub(super) async fn test_idle(State(api): State<Arc<Api>>) -> Result<StatusCode, ApiError> {
    held(&api.source.snapshot()).map_err(|why| ApiError::new(StatusCode::CONFLICT, why))?;
    api.source.test_idle_timeout();
    Ok(StatusCode::ACCEPTED)
}

fn own_entry(snapshot: &Snapshot) -> Option<Entry> {
    let (packed, _) = snapshot.own_row.as_ref()?.entry(Topic::Pulse, snapshot.now.time)?;
    Entry::unpack(packed).ok()
}

/// Where each connection of this bot leads, or why it has none.
fn held(snapshot: &Snapshot) -> Result<Vec<(String, IdleLimit)>, String> {
    let none = |why: &str| format!("{} has no pulse: {why}.", snapshot.me.name);
    if snapshot.own_row.is_none() {
        return Err(none("it doesn't know any other bots"));
    }
    let entry = own_entry(snapshot).ok_or_else(|| none("it needs Linux and --pulse on"))?;
    let way = |connection: &Connection| {
        let peer = snapshot.members.iter().find(|of| of.record.instance == connection.peer);
        let way = match connection {
            Connection { is_service: true, .. } => "through the Service".to_owned(),
            Connection { is_relayed: true, .. } => {
                format!("to {} (through a proxy or NAT)", peer?.record.name)
            }
            _ => format!("to {}", peer?.record.name),
        };
        Some((way, connection.idle))
    };
    let open: Vec<_> =
        entry.connections.iter().filter(|of| of.until >= entry.until).filter_map(way).collect();
    match open.is_empty() {
        true => {
            Err(none(entry.hindrance.map_or("its peers have not accepted it yet", hindrance_text)))
        }
        false => Ok(open),
    }
}
