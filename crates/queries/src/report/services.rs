//! The services in a report.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::check_path::{has_path, target_name};
use canary_core::{NodeName, Snapshot};
use canary_history::{Figures, Selection, Spans, cell};
use futures_util::{StreamExt as _, stream};

use super::Progress;
use super::past::Past;
use super::scope::{ALL_SERVICES, Scope, Services, Side};
use super::service_check::{self, Measured};
use crate::json::{NetworkReport, ReportProgress};
use crate::reading::Reading;
use crate::service_name::Service;
use crate::service_paths::{AT_ONCE, ServicePaths, all_targets};
use crate::stored::check_labels::LabelHolders;
use crate::stored::episodes::Episode;

/// The incidents of each check, by their positions.
#[derive(Default)]
struct ByCheck<'a> {
    by_target: BTreeMap<NodeName, BTreeSet<usize>>,
    by_name: BTreeMap<&'a str, BTreeSet<usize>>,
    episodes: &'a [Episode],
}

impl<'a> ByCheck<'a> {
    fn new(episodes: &'a [Episode]) -> Self {
        let mut all = Self { episodes, ..Self::default() };
        for (position, episode) in episodes.iter().enumerate() {
            for check in &episode.affected.checks {
                all.by_target.entry(target_name(check)).or_default().insert(position);
                if let Some(name) = check.name() {
                    all.by_name.entry(name).or_default().insert(position);
                }
            }
        }
        all
    }

    fn of(&self, service: &Service) -> Vec<&'a Episode> {
        let by_name = service.names.iter().filter_map(|name| self.by_name.get(name.as_str()));
        let by_target = service.targets.iter().filter_map(|target| self.by_target.get(target));
        let positions = BTreeSet::from_iter(by_name.chain(by_target).flatten());
        let episodes = positions.into_iter().map(|position| &self.episodes[*position]);
        episodes.filter(|of| of.affected.checks.iter().any(|check| service.was(check))).collect()
    }
}

/// Adds the services of a scope to the report on its `network`, which has read their `paths`.
pub(super) async fn complete(
    network: Option<NetworkReport>,
    mut paths: ServicePaths,
    reading: &Reading,
    (Scope { services, hosts, .. }, past): (&Scope, &Past),
    progress: Progress<'_>,
) -> NetworkReport {
    let (snapshot, episodes) = (reading.source.snapshot(), ByCheck::new(&past.episodes));
    // A node that was asked about by name gets an answer even if it left a check to others.
    let host = hosts.host().filter(|_| !matches!(services, Services::All));
    match services {
        _ if host.is_some() => {}
        Services::One(service) => {
            let (nodes, cells) = (hosts.nodes.iter(), [cell(&past.period())]);
            paths = ServicePaths::of(reading, service, nodes, &cells, &episodes.of(service)).await;
        }
        Services::None => {}
        // Without pairs, that report has asked no node.
        _ if network.as_ref().is_some_and(|network| network.pairs > 0) => {}
        _ => paths = read(reading, hosts, progress).await,
    }
    let found;
    let (name, all) = match services {
        Services::None => (ALL_SERVICES, &[][..]),
        Services::One(service) => (ALL_SERVICES, std::slice::from_ref(service)),
        Services::Labelled(label, holders) => {
            found = labelled(holders, &paths, past, &snapshot);
            (label.as_str(), found.as_slice())
        }
        Services::All => {
            found = paths.services(&past.episodes, &snapshot);
            (ALL_SERVICES, found.as_slice())
        }
    };
    let mut reports = Vec::new();
    for service in all {
        let measured = match host {
            Some(host) => Measured::of_host(reading, host, service, past).await,
            None => Measured::among(&paths, hosts, service),
        };
        let counted = match services {
            Services::Labelled(_, holders) => time_with_label(holders, service, &paths),
            _ => None,
        };
        let counted = counted.unwrap_or_else(|| Spans::from_iter([past.period()]));
        let about = (service, episodes.of(service));
        reports.push(service_check::make(measured, hosts, about, &counted, past, &snapshot));
    }
    match services {
        Services::One(_) => return reports.remove(0),
        // Other nodes may have measured services that these never did.
        Services::All => reports.retain(|of| of.availability_ratio.is_some() || of.has_news()),
        _ => {}
    }
    let mut report = network.unwrap_or_else(|| average(&reports, hosts, name, past));
    let listed = report.incidents.iter().map(|of| (of.id.clone(), of.since.clone()));
    let mut listed = BTreeSet::from_iter(listed);
    for incident in reports.iter().flat_map(|service| &service.incidents) {
        if listed.insert((incident.id.clone(), incident.since.clone())) {
            report.incidents.push(incident.clone());
        }
    }
    NetworkReport { services: reports, ..report }
}

/// The services that had a label, including those that have since been removed.
fn labelled(
    holders: &LabelHolders,
    paths: &ServicePaths,
    past: &Past,
    snapshot: &Snapshot,
) -> Vec<Service> {
    let mut services = Vec::new();
    for check in snapshot.check_labels.checks().filter(|check| has_path(check)) {
        services.push(Service::new(check, check.name().is_some(), snapshot));
    }
    services.extend(paths.services(&past.episodes, snapshot));
    services.sort_by(|one, other| one.check.title().cmp(other.check.title()));
    // A check may also be in this bot's own settings, in another form.
    services.dedup_by(|one, other| other.was(&one.check));
    services.retain(|service| time_with_label(holders, service, paths).is_some());
    services
}

fn time_with_label(
    holders: &LabelHolders,
    service: &Service,
    paths: &ServicePaths,
) -> Option<Spans> {
    holders.time_of(&[service.forms.clone(), paths.former(service)].concat())
}

impl NetworkReport {
    fn has_news(&self) -> bool {
        !self.incidents.is_empty() || self.planned_down_seconds > 0.0
    }
}

async fn read(reading: &Reading, hosts: &Side, progress: Progress<'_>) -> ServicePaths {
    let mut selections = Vec::new();
    for (source, time) in &hosts.times {
        let stay = time.periods().reduce(|first, later| first.start..later.end);
        let cells = Vec::from_iter(stay.as_ref().map(cell));
        selections.push(Selection::new(source.clone(), all_targets(), cells));
    }
    let (mut done, all) = (0, selections.len());
    let asking = stream::iter(selections)
        .map(|of| async { (of.source.clone(), reading.summarize(of).await) });
    let (mut asking, mut paths) = (asking.buffer_unordered(AT_ONCE), ServicePaths::default());
    while let Some((source, mut summary)) = asking.next().await {
        paths.take_totals(&source, &mut summary);
        done += 1;
        progress(ReportProgress { done, all });
    }
    paths
}

fn average(services: &[NetworkReport], hosts: &Side, name: &str, past: &Past) -> NetworkReport {
    let best =
        services.iter().max_by(|one, other| one.measured_ratio.total_cmp(&other.measured_ratio));
    NetworkReport {
        source: hosts.name.clone(),
        target: name.to_owned(),
        counting: best.map(|best| best.counting.clone()).unwrap_or_default(),
        missing: best.map(|best| best.missing.clone()).unwrap_or_default(),
        availability_ratio: mean(services.iter().filter_map(|of| of.availability_ratio)),
        measured_ratio: mean(services.iter().map(|of| of.measured_ratio)).unwrap_or_default(),
        down_seconds: mean(services.iter().map(|of| of.down_seconds)).unwrap_or_default(),
        planned_down_seconds: mean(services.iter().map(|of| of.planned_down_seconds))
            .unwrap_or_default(),
        ..NetworkReport::of(&Figures::default(), &[], past)
    }
}

fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let values = Vec::from_iter(values);
    (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
}
