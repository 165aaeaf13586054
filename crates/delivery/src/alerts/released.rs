//! Reads the file in which release 0.2 has stored the open alerts of one receiver.

use std::collections::BTreeMap;

use canary_alerts::{RECEIVERS_MAX, Receiver, ReleasedAlerts};
use canary_core::Wall;
use canary_insight::setup::DeliveryFailure;
use canary_insight::{Id, IncidentState};
use canary_queries::json::Incident;
use serde::Deserialize;

#[derive(Debug, Default, Deserialize)]
struct File {
    /// The incident of each open alert, if the bot has seen it. With several receivers, the last
    /// bits of a key name the receiver.
    open: BTreeMap<u64, Option<Incident>>,
    /// The whole ids of these incidents.
    #[serde(default)]
    ids: Vec<u64>,
    /// The code of the failure of the latest delivery, or 0.
    #[serde(default)]
    failure: u16,
}

/// The name of that file.
pub fn released_alerts_file(receiver: &Receiver) -> String {
    format!("alerts-{:016x}", receiver.file_id)
}

/// A damaged file has no alerts.
pub fn read_released_alerts(text: &str, now: Wall) -> ReleasedAlerts {
    let file: File = serde_json::from_str(text).unwrap_or_default();
    let mut incidents = Vec::new();
    for (key, described) in &file.open {
        let whole = file.ids.iter().find(|whole| *whole ^ key < RECEIVERS_MAX as u64);
        let mut incident = IncidentState::unknown(Id(*whole.unwrap_or(key)), now);
        if let Some(described) = described {
            described.describe(&mut incident);
        }
        incidents.push(incident);
    }
    ReleasedAlerts { incidents, failure: DeliveryFailure::of_code(file.failure) }
}

#[cfg(test)]
mod tests {
    use canary_insight::{Culprit, Severity};

    use super::*;

    #[test]
    fn a_stored_alert_keeps_its_whole_id_and_its_description() {
        let text = r#"{"witnesses":[7],"ids":[163,261],"failure":404,"open":{"162":null,"258":{
            "id":"0000000000000105","kind":"node_unreachable","subkind":null,"severity":"critical",
            "confidence":"high","state":"open","since":"2023-11-14T22:13:20.000Z",
            "opened_at":"2023-11-14T22:13:28.000Z","closed_at":null,
            "culprit":{"type":"target","target":"seed:8081"},"evidence":[],"summary":"","reopened":0,
            "pairs":{"sources":["owl"],"targets":["wren"],"both_ways":false,"explained":1,"contradicting":0}
        }}}"#;
        let now = Wall::from_unix_millis(1_800_000_000_000);
        let ReleasedAlerts { incidents, failure } = read_released_alerts(text, now);
        assert_eq!(failure, Some(DeliveryFailure::Refused(404)));
        assert_eq!(Vec::from_iter(incidents.iter().map(|one| one.id)), [Id(163), Id(261)]);
        let described = &incidents[1];
        assert_eq!(described.culprit, Culprit::Target("seed:8081".to_owned()));
        assert_eq!(described.severity, Severity::Critical);
        assert_eq!(described.since.unix_millis(), 1_700_000_000_000);
        assert_eq!(described.pairs.targets.len(), 1);
        assert!(read_released_alerts(&text[1..], now).incidents.is_empty());
    }
}
