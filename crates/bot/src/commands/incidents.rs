//! `canary-bot incidents`: open and recent incidents, one per line.

use canary_client::{AskError, Client, Reply};
use canary_net::url::query;
use canary_queries::json::{Incident, Incidents};
use canary_queries::words::{lasted, time};

use crate::render::list::{List, entries};

/// The period that is listed unless the user gives one.
const DEFAULT_FROM: &str = "-24h";
const COLUMNS: [&str; 5] = ["ID", "STARTED (UTC)", "DURATION", "SEVERITY", "WHAT"];

/// The incidents that were open at some time in a period.
pub(crate) struct IncidentList {
    /// Open incidents come first, and within each state the newest.
    pub(crate) list: List,
    /// Whether the bot has no record of part of the period, so that incidents may be missing.
    pub(crate) has_gaps: bool,
}

impl IncidentList {
    pub(crate) async fn fetch(
        server: &Client,
        state: Option<&str>,
        [from, to]: [Option<&str>; 2],
    ) -> Result<Self, AskError> {
        let from = if to.is_none() { from.or(Some(DEFAULT_FROM)) } else { from };
        let path = query("/api/v2/incidents", &[("state", state), ("from", from), ("to", to)]);
        let Reply { shape: Incidents { incidents, gaps, .. }, json } = server.reply(&path).await?;

        let mut listed: Vec<_> = incidents.into_iter().zip(entries(json, "incidents")).collect();
        // All timestamps have the same format, so they sort correctly as text.
        listed.sort_by_key(|(incident, _)| (incident.closed_at.is_none(), incident.since.clone()));
        let (incidents, entries): (Vec<_>, _) = listed.into_iter().rev().unzip();
        Ok(Self {
            list: List::of(&COLUMNS, incidents.into_iter().map(row), entries),
            has_gaps: gaps.is_some_and(|gaps| !gaps.is_empty()),
        })
    }
}

fn row(incident: Incident) -> Vec<String> {
    // Early releases send no headline.
    let mut what = if incident.headline.is_empty() { incident.summary } else { incident.headline };
    if incident.planned.is_some() {
        what += " (silenced)";
    }
    let duration = lasted(&incident.since, incident.closed_at.as_deref());
    vec![incident.id, time(&incident.since), duration, incident.severity, what]
}
