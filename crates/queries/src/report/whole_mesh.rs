//! The reports about every network and service of a mesh.

use std::collections::BTreeMap;

use canary_core::check_path::{has_path, target_name};
use canary_core::{CheckTarget, ServiceCheck, Snapshot, Wall};

use super::{Progress, Side, brief, make, service_check};
use crate::incidents::{OPEN_BEFORE, events_of, incidents_of};
use crate::json::{NetworkReport, ReportIncident};
use crate::networks::bot_in;
use crate::period::around;
use crate::reading::Reading;
use crate::service_name::Service;
use crate::stored::episodes::Episode;
use crate::stored::layout::Layout;
use crate::stored::silences::PastSilence;

/// The most services in one report.
pub const SERVICES_MAX: usize = 200;

/// The reports about every network and service.
#[derive(Debug)]
pub struct WholeMeshReport {
    /// With their names. The first one is that of the request.
    pub networks: Vec<(String, NetworkReport)>,
    /// Those with incidents are kept if there are too many.
    pub services: Vec<NetworkReport>,
    /// How many services there are, including those that were left out.
    pub services_found: usize,
    /// The most severe come first.
    pub incidents: Vec<ReportIncident>,
    /// Say which parts are missing.
    pub notes: Vec<String>,
}

impl WholeMeshReport {
    /// Only has one report, and its services.
    pub fn of(report: NetworkReport, name: String) -> Self {
        let incidents = report.incidents.clone();
        Self {
            networks: vec![(name, report)],
            services: Vec::new(),
            services_found: 0,
            incidents,
            notes: Vec::new(),
        }
    }

    /// Makes the reports.
    pub async fn read(reading: &Reading, period: (Wall, Wall), progress: Progress<'_>) -> Self {
        let snapshot = reading.source.snapshot();
        let name = reading.source.report().network.clone().unwrap_or_else(|| "main".to_owned());
        let mut networks = vec![(name, make(reading, &[None, None], period, progress).await)];
        let mut notes = Vec::new();
        for (name, _) in reading.source.network_histories() {
            if let Some(own) = reading.in_network(&name) {
                networks.push((name, make(&own, &[None, None], period, progress).await));
            } else {
                let other = bot_in(&name, &[], &snapshot)
                    .map_or("a host on that network", |bot| bot.as_str());
                notes.push(format!(
                    "This bot has no data for the {name} network. To include it, run this report on {other}."
                ));
            }
        }
        let records = events_of(reading, &snapshot.me.name, period, OPEN_BEFORE).await;
        let layout = Layout::of(reading, &records, period.0..period.1).await;
        let silences = PastSilence::all(&records, &layout.period);
        drop(records);
        let (mut episodes, _) = incidents_of(reading, around(period), &[]).await;
        episodes.retain(|episode| episode.overlaps(period));
        let hosts = Side::of(None, &layout);
        let mut services = Vec::new();
        let all = services_of(&episodes, &snapshot);
        for service in all.iter().take(SERVICES_MAX) {
            services.push(service_check::make(reading, &hosts, service, &silences, &layout).await);
        }
        services.sort_by(|one, other| one.target.cmp(&other.target));
        let incidents = episodes.into_iter().map(|episode| brief(episode, &silences)).collect();
        Self { networks, services, services_found: all.len(), incidents, notes }
    }
}

/// The checks that people have set, and all that had an incident. Those come first.
fn services_of(episodes: &[Episode], snapshot: &Snapshot) -> Vec<Service> {
    let present: Vec<_> = snapshot.checks().into_keys().filter(is_set_by_people).collect();
    let mut services = BTreeMap::new();
    for check in &present {
        let namesakes = present.iter().filter(|other| other.name() == check.name()).count();
        let is_by_name = check.name().is_some() && namesakes == 1;
        services.insert(target_name(check), Service { check: check.clone(), is_by_name });
    }
    let impacted: Vec<_> = episodes.iter().flat_map(|of| &of.affected.checks).collect();
    for check in impacted.iter().copied().filter(|check| has_path(check)) {
        if !services.values().any(|service| service.was(check)) {
            services
                .insert(target_name(check), Service { check: check.clone(), is_by_name: false });
        }
    }
    let mut services = Vec::from_iter(services.into_values());
    services.sort_by_cached_key(|service| !impacted.iter().any(|check| service.was(check)));
    services
}

fn is_set_by_people(check: &ServiceCheck) -> bool {
    check.kind().reaches_host() || check.kind().target() == CheckTarget::Name
}
