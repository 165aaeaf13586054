//! The report about all networks and services, as one page to print.

use std::collections::BTreeMap;

use axum::response::Response;
use canary_core::check_path::{has_path, target_name};
use canary_core::{CheckKind, ServiceCheck, Snapshot, Wall};
use canary_history::when;
use canary_insight::format;
use http::HeaderMap;
use tokio::sync::watch;

use super::{Side, brief, make, service_check, with_progress};
use crate::html::{self, element, table};
use crate::json::{NetworkReport, Problem, ReportIncident};
use crate::v2::history::around;
use crate::v2::history::episodes::Episode;
use crate::v2::history::layout::Layout;
use crate::v2::history::networks::bot_in;
use crate::v2::history::past::{OPEN_BEFORE, events_of, incidents_of};
use crate::v2::history::questions::Reading;
use crate::v2::history::service_name::Service;
use crate::v2::history::silences::PastSilence;
use crate::v2::live::spell;
use crate::v2::response::{EVENT_STREAM, preferred};
use crate::words::{lasted, time};

/// The most rows of a table. The worst ones are listed.
const ROWS_MAX: usize = 200;

pub(super) async fn respond(
    reading: Reading,
    period: (Wall, Wall),
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let (progress, latest) = watch::channel(String::new());
    let making = async move {
        Sheet::read(&reading, period, &progress).await.html(&reading.source.snapshot())
    };
    if preferred(&headers, &[EVENT_STREAM]) == EVENT_STREAM {
        return Ok(with_progress(latest, async { spell("html", None, &making.await) }));
    }
    Ok(html::download(&format!("report-{}", when::date(period.0)), making.await))
}

/// The figures of the page.
struct Sheet {
    /// With their names. The first one is that of the request.
    networks: Vec<(String, NetworkReport)>,
    services: Vec<NetworkReport>,
    /// The most severe come first.
    incidents: Vec<ReportIncident>,
    /// Say which parts are missing.
    notes: Vec<String>,
}

impl Sheet {
    async fn read(
        reading: &Reading,
        period: (Wall, Wall),
        progress: &watch::Sender<String>,
    ) -> Self {
        let snapshot = reading.source.snapshot();
        let name = reading.source.report().network.clone().unwrap_or_else(|| "main".to_owned());
        let mut networks = vec![(name, make(reading, &[None, None], period, progress).await)];
        let mut notes = Vec::new();
        for (name, _) in reading.source.networks() {
            if let Some(own) = reading.in_network(&name) {
                networks.push((name, make(&own, &[None, None], period, progress).await));
            } else {
                let other =
                    bot_in(&name, &[], &snapshot).map_or("a host in it", |bot| bot.as_str());
                notes.push(format!(
                    "The figures of the network {name} are missing; make this report on {other}."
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
        notes.extend(left_out(all.len(), "services"));
        for service in all.iter().take(ROWS_MAX) {
            services.push(service_check::make(reading, &hosts, service, &silences, &layout).await);
        }
        services.sort_by(|one, other| one.target.cmp(&other.target));
        let incidents = episodes.into_iter().map(|episode| brief(episode, &silences)).collect();
        Self { networks, services, incidents, notes }
    }

    fn html(mut self, snapshot: &Snapshot) -> String {
        let main = &self.networks[0].1;
        let mut body = element("p", &main.period());
        if !main.incident_gaps.is_empty() {
            self.notes.push(
                "This bot did not record the whole period, so incidents may be missing.".to_owned(),
            );
        }
        self.notes.extend(main.away.iter().map(|away| format!("{away}.")));
        self.notes.extend(left_out(self.incidents.len(), "incidents"));
        for (name, report) in &self.networks {
            self.notes.extend(left_out(report.zones.len(), &format!("pairs of zones of {name}")));
            self.notes.extend(left_out(report.hosts.len(), &format!("hosts of {name}")));
        }
        body.extend(self.notes.iter().map(|note| element("p", note)));
        body.extend([
            self.networks(),
            self.zones(),
            self.hosts(),
            self.services(),
            self.incidents(),
        ]);
        body += &element("h2", "Method");
        let paths = "The figures of paths and zones leave out the time in which a single host of a pair was unreachable. Latencies are medians.";
        let author = format!(
            "Written by canary-bot on {} at {} UTC.",
            snapshot.me.name,
            when::date_time(snapshot.now.wall)
        );
        let of_services = self.services.first().map(|report| report.counting.as_str());
        for text in [&main.counting, paths].into_iter().chain(of_services).chain([&*author]) {
            body += &format!("<p>{}</p>", element("small", text));
        }
        match snapshot.me.mesh.as_str() {
            "" => html::document("Network report", &body),
            mesh => html::document(&format!("Network report of {mesh}"), &body),
        }
    }

    fn networks(&self) -> String {
        let rows = self.networks.iter().map(|(name, report)| {
            [
                name.clone(),
                share(report.path_availability_ratio.or(report.availability_ratio)),
                share(report.availability_ratio),
                latency(report.median_seconds),
                loss(report),
                format::share(report.measured_ratio, 1),
            ]
        });
        section(
            "Networks",
            [
                "Network",
                "Paths available",
                "Paths and hosts",
                "Latency",
                "Lost packets",
                "Measured",
            ],
            rows.collect(),
        )
    }

    fn zones(&self) -> String {
        let mut rows = Vec::new();
        for (name, report) in &self.networks {
            rows.extend(report.worst_zones(ROWS_MAX).into_iter().map(|of| {
                [
                    of.name(),
                    name.clone(),
                    share(of.availability_ratio),
                    latency(of.median_seconds),
                    share(of.loss_ratio),
                ]
            }));
        }
        section("Zones", ["Zones", "Network", "Paths available", "Latency", "Lost packets"], rows)
    }

    fn hosts(&self) -> String {
        let mut rows = Vec::new();
        for (name, report) in &self.networks {
            rows.extend(report.hosts.iter().take(ROWS_MAX).map(|host| {
                [
                    host.node.clone(),
                    name.clone(),
                    format::downtime(host.down_seconds),
                    format::downtime(host.planned_down_seconds),
                ]
            }));
        }
        section(
            "Single hosts that were unreachable",
            ["Host", "Network", "Unplanned", "Planned"],
            rows,
        )
    }

    fn services(&self) -> String {
        let rows = self.services.iter().map(|report| {
            [
                report.target.clone(),
                share(report.availability_ratio),
                latency(report.median_seconds),
                latency(report.server.as_ref().map(|server| server.median_seconds)),
                loss(report),
                format::share(report.measured_ratio, 1),
            ]
        });
        section(
            "Services",
            ["Service", "Available", "Latency", "Server", "Lost packets", "Measured"],
            rows.collect(),
        )
    }

    fn incidents(&self) -> String {
        if self.incidents.is_empty() {
            return element("h2", "Incidents") + &element("p", "None is recorded.");
        }
        let mut worst: Vec<_> = self.incidents.iter().take(ROWS_MAX).collect();
        worst.sort_by_key(|incident| &incident.since);
        let rows = worst.into_iter().map(|of| {
            let lasted = lasted(&of.since, of.closed_at.as_deref());
            [time(&of.since), lasted, of.level().to_owned(), format!("{} ({})", of.headline, of.id)]
        });
        section("Incidents", ["Began (UTC)", "Lasted", "Severity", "Incident"], rows.collect())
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
    let harmed: Vec<_> = episodes.iter().flat_map(|of| &of.victims.checks).collect();
    for check in harmed.iter().copied().filter(|check| has_path(check)) {
        if !services.values().any(|service| service.was(check)) {
            services
                .insert(target_name(check), Service { check: check.clone(), is_by_name: false });
        }
    }
    let mut services = Vec::from_iter(services.into_values());
    services.sort_by_cached_key(|service| !harmed.iter().any(|check| service.was(check)));
    services
}

fn is_set_by_people(check: &ServiceCheck) -> bool {
    matches!(check.kind(), CheckKind::Http | CheckKind::Tcp | CheckKind::Ping | CheckKind::Dns)
}

/// Empty without rows.
fn section<const N: usize>(title: &str, head: [&str; N], rows: Vec<[String; N]>) -> String {
    if rows.is_empty() { String::new() } else { element("h2", title) + &table(Some(head), rows) }
}

fn left_out(count: usize, things: &str) -> Option<String> {
    (count > ROWS_MAX).then(|| format!("Of {count} {things}, the worst {ROWS_MAX} are listed."))
}

fn share(ratio: Option<f64>) -> String {
    ratio.map_or_else(|| "–".to_owned(), |ratio| format::share(ratio, 3))
}

fn latency(seconds: Option<f64>) -> String {
    seconds.map_or_else(|| "–".to_owned(), format::latency)
}

fn loss(report: &NetworkReport) -> String {
    share(report.directions.first().and_then(|way| report.loss(way)))
}
