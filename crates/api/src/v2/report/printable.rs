//! The report about all networks and services, as one page to print.

use axum::response::Response;
use canary_core::{Snapshot, Wall};
use canary_history::when;
use canary_insight::format;
use canary_queries::reading::Reading;
use canary_queries::report::whole_mesh::WholeMeshReport;
use canary_queries::words::{lasted, time};
use http::HeaderMap;

use super::{progress_channel, with_progress};
use crate::html::{self, element, table};
use crate::json::{NetworkReport, Problem};
use crate::v2::live::spell;
use crate::v2::response::{EVENT_STREAM, preferred};

/// The most rows of a table. The worst ones are listed.
const ROWS_MAX: usize = 200;

pub(super) async fn respond(
    reading: Reading,
    period: (Wall, Wall),
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let (progress, latest) = progress_channel();
    let making = async move {
        let report = WholeMeshReport::read(&reading, period, ROWS_MAX, &progress).await;
        Sheet(report).html(&reading.source.snapshot())
    };
    if preferred(&headers, &[EVENT_STREAM]) == EVENT_STREAM {
        return Ok(with_progress(latest, async { spell("html", None, &making.await) }));
    }
    Ok(html::download(&format!("report-{}", when::date(period.0)), making.await))
}

/// The page.
struct Sheet(WholeMeshReport);

impl Sheet {
    fn html(mut self, snapshot: &Snapshot) -> String {
        self.0.notes.extend(left_out(self.0.services_found, "services"));
        let main = &self.0.networks[0].1;
        let mut body = element("p", &main.period());
        if !main.incident_gaps.is_empty() {
            self.0.notes.push(
                "This bot did not record the whole period, so incidents may be missing.".to_owned(),
            );
        }
        self.0.notes.extend(main.away.iter().map(|away| format!("{away}.")));
        self.0.notes.extend(left_out(self.0.incidents.len(), "incidents"));
        for (name, report) in &self.0.networks {
            self.0.notes.extend(left_out(report.zones.len(), &format!("pairs of zones of {name}")));
            self.0.notes.extend(left_out(report.hosts.len(), &format!("hosts of {name}")));
        }
        body.extend(self.0.notes.iter().map(|note| element("p", note)));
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
        let of_services = self.0.services.first().map(|report| report.counting.as_str());
        for text in [&main.counting, paths].into_iter().chain(of_services).chain([&*author]) {
            body += &format!("<p>{}</p>", element("small", text));
        }
        match snapshot.me.mesh.as_str() {
            "" => html::document("Network report", &body),
            mesh => html::document(&format!("Network report of {mesh}"), &body),
        }
    }

    fn networks(&self) -> String {
        let rows = self.0.networks.iter().map(|(name, report)| {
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
        for (name, report) in &self.0.networks {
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
        for (name, report) in &self.0.networks {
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
        let rows = self.0.services.iter().map(|report| {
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
        if self.0.incidents.is_empty() {
            return element("h2", "Incidents") + &element("p", "None is recorded.");
        }
        let mut worst: Vec<_> = self.0.incidents.iter().take(ROWS_MAX).collect();
        worst.sort_by_key(|incident| &incident.since);
        let rows = worst.into_iter().map(|of| {
            let lasted = lasted(&of.since, of.closed_at.as_deref());
            [time(&of.since), lasted, of.level().to_owned(), format!("{} ({})", of.headline, of.id)]
        });
        section("Incidents", ["Began (UTC)", "Lasted", "Severity", "Incident"], rows.collect())
    }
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
