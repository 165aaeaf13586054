//! The reports about every network of a mesh.

use std::collections::BTreeSet;

use super::{Progress, Request, make};
use crate::json::{NetworkReport, ReportIncident};
use crate::networks::bot_in;
use crate::reading::Reading;

/// The reports about every network.
#[derive(Debug)]
pub struct WholeMeshReport {
    /// With their names. The first one is that of the request, and has the services.
    pub networks: Vec<(String, NetworkReport)>,
    /// Those of all networks.
    pub incidents: Vec<ReportIncident>,
    /// Say which parts are missing.
    pub notes: Vec<String>,
}

impl WholeMeshReport {
    /// Makes the reports. A request that names a side is only about its own network.
    pub async fn read(reading: &Reading, request: &Request, progress: Progress<'_>) -> Self {
        let snapshot = reading.source.snapshot();
        let name = reading.source.report().network.clone().unwrap_or_else(|| "main".to_owned());
        let mut networks = vec![(name, make(reading, request, progress).await)];
        let mut notes = Vec::new();
        let others = reading.source.network_histories().into_iter();
        for (name, _) in others.filter(|_| request.names == [None, None]) {
            if let Some(own) = reading.in_network(&name) {
                networks.push((name, make(&own, request, progress).await));
            } else {
                let other = bot_in(&name, &[], &snapshot)
                    .map_or("a host on that network", |bot| bot.as_str());
                notes.push(format!(
                    "This bot has no data for the {name} network. To include it, run this report on {other}."
                ));
            }
        }
        let mut listed = BTreeSet::new();
        let incidents = networks.iter().flat_map(|(_, report)| &report.incidents);
        let incidents =
            incidents.filter(|of| listed.insert((&of.id, &of.since))).cloned().collect();
        Self { networks, incidents, notes }
    }
}
