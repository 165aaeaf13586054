//! The reports on all checks that have one label.

use std::collections::BTreeSet;

use canary_core::Snapshot;
use canary_core::check_path::has_path;

use super::whole_mesh::SERVICES_MAX;
use super::{Side, service_check};
use crate::json::NetworkReport;
use crate::reading::Reading;
use crate::service_name::Service;
use crate::stored::layout::Layout;
use crate::stored::silences::PastSilence;

/// A side that is a label of checks.
pub(super) struct Labelled {
    pub(super) label: Side,
    /// The other side.
    pub(super) hosts: Side,
    services: Vec<Service>,
}

impl Labelled {
    pub(super) fn find(
        [one, other]: &[Option<String>; 2],
        layout: &Layout,
        snapshot: &Snapshot,
    ) -> Option<Self> {
        let labels = &snapshot.check_labels;
        for [name, hosts] in [[other, one], [one, other]] {
            let Some(name) = name else { continue };
            let checks = labels.checks().filter(|of| has_path(of) && labels.has_label(name, of));
            let mut services = Vec::new();
            for check in checks {
                services.push(Service { check: check.clone(), is_by_name: check.name().is_some() });
            }
            if !services.is_empty() {
                services.sort_by(|one, other| one.check.title().cmp(other.check.title()));
                // A check may also be in this bot's own settings, in another form.
                services.dedup_by(|one, other| one.was(&other.check));
                let (label, hosts) =
                    (Side::of(Some(name), layout), Side::of(hosts.as_deref(), layout));
                return Some(Self { label, hosts, services });
            }
        }
        None
    }

    /// Adds the services to the report on the `nodes` with the same label, if there are any.
    pub(super) async fn report(
        &self,
        nodes: Option<NetworkReport>,
        reading: &Reading,
        silences: &[PastSilence],
        layout: &Layout,
    ) -> NetworkReport {
        let mut services = Vec::new();
        for service in self.services.iter().take(SERVICES_MAX) {
            services
                .push(service_check::make(reading, &self.hosts, service, silences, layout).await);
        }
        let mut report = nodes.unwrap_or_else(|| self.average(&services));
        let mut listed = BTreeSet::from_iter(
            report.incidents.iter().map(|of| (of.id.clone(), of.since.clone())),
        );
        for incident in services.iter().flat_map(|service| &service.incidents) {
            if listed.insert((incident.id.clone(), incident.since.clone())) {
                report.incidents.push(incident.clone());
            }
        }
        if self.services.len() > SERVICES_MAX {
            let all = self.services.len();
            let note = format!("Only the first {SERVICES_MAX} of {all} services are included.");
            report.note = Some(report.note.map_or(note.clone(), |other| format!("{other} {note}")));
        }
        NetworkReport { services, ..report }
    }

    fn average(&self, services: &[NetworkReport]) -> NetworkReport {
        let first = &services[0];
        NetworkReport {
            source: self.hosts.name.clone(),
            target: self.label.name.clone(),
            from: first.from.clone(),
            to: first.to.clone(),
            counting: first.counting.clone(),
            availability_ratio: mean(services.iter().filter_map(|of| of.availability_ratio)),
            measured_ratio: mean(services.iter().map(|of| of.measured_ratio)).unwrap_or_default(),
            down_seconds: mean(services.iter().map(|of| of.down_seconds)).unwrap_or_default(),
            planned_down_seconds: mean(services.iter().map(|of| of.planned_down_seconds))
                .unwrap_or_default(),
            ..NetworkReport::default()
        }
    }
}

fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let values = Vec::from_iter(values);
    (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
}
