//! Finds an incident by its id, or by that of an alert in the ledger.

use canary_queries::incidents::search::{self, Fault, Found, Which};
use canary_queries::reading::Reading;

use crate::source::Source;
use crate::v2::ApiError;

pub(crate) async fn find(
    reading: &Reading,
    bot: &dyn Source,
    id: &str,
    which: Which,
) -> Result<Found, ApiError> {
    Ok(search::find(reading, id, which, || in_ledger(bot, id, which)).await?)
}

fn in_ledger(bot: &dyn Source, id: &str, which: Which) -> Option<Fault> {
    let mut alerts = bot.alert_overview().receivers.into_iter().flat_map(|of| of.alerts);
    let alert = alerts.find(|alert| {
        alert.id.to_string() == id && which.distance(alert.since, alert.until).is_some()
    })?;
    Some(Fault {
        headline: alert.headline,
        severity: alert.severity?.as_str().to_owned(),
        since: alert.since,
        until: alert.until,
        incidents: Vec::new(),
        sender: alert.sender.as_ref().map(ToString::to_string),
    })
}

/// Finds an incident in the history of its own network, which is the only one that has its paths.
/// Returns the reading of that network too.
pub(crate) async fn find_in_own_network(
    reading: Reading,
    bot: &dyn Source,
    id: &str,
    which: Which,
) -> Result<(Reading, Found), ApiError> {
    let found = find(&reading, bot, id, which).await?;
    let Some(network) = &found.episode.incident.network else { return Ok((reading, found)) };
    let own = reading.in_network(network).ok_or_else(|| {
        ApiError::not_found(format!(
            "this incident is on the {network} network; ask a bot on that network"
        ))
    })?;
    let near = Which::Near(found.episode.since);
    let Found { episode, records, .. } = find(&own, bot, &found.episode.incident.id, near).await?;
    Ok((own, Found { episode, records, ..found }))
}
