//! Lays out an exported incident: the summary first, then the evidence.

use canary_core::Snapshot;
use canary_insight::format;
use canary_queries::json::{ChartMetric, Culprit, IncidentChart, NodeRoute, OrNewer, PairChanged};
use canary_queries::nodes::node;
use canary_queries::stored::episodes::Episode;

use super::routers::{self, Trace};
use super::{chart, utc, wall};
use crate::html::{self, element, table, text};

/// The most state changes, and the most hosts of each side, that are listed.
const LISTED_MAX: usize = 50;
const PROBES_AND_PACKETS: &str = "A probe has several packets in each direction. That's why one-way \
    loss affects the probes from both sides, and why a larger share of probes than of packets is affected.";

/// Everything that the file shows.
pub(super) struct Sheet<'a> {
    pub(super) episode: &'a Episode,
    pub(super) chart: &'a IncidentChart,
    pub(super) changes: &'a [PairChanged],
    pub(super) route: Option<&'a NodeRoute>,
    pub(super) traces: &'a [Trace<'a>],
    /// HTML.
    pub(super) router_names: &'a str,
    pub(super) snapshot: &'a Snapshot,
}

impl Sheet<'_> {
    pub(super) fn html(&self) -> String {
        let incident = &self.episode.incident;
        let mut body = format!("<p class=\"lead\">{}</p>\n", text(&self.episode.sentence()));
        body += &self.facts();
        body += &self.addresses();
        body += &chart::section(self.chart, self.episode);
        body += &self.changes();
        body.extend(incident.lossy_part.as_ref().map(routers::losses));
        body += &routers::section(self.traces, self.route, self.is_about_loss());
        body += self.router_names;
        body += "<h2>Evidence</h2><ul>";
        body.extend(incident.evidence.iter().map(|line| element("li", line)));
        body += "</ul>\n";
        if self.is_about_loss() {
            body += &element("p", PROBES_AND_PACKETS);
        }
        body += &self.method();
        html::document(&incident.headline, &body)
    }

    fn is_about_loss(&self) -> bool {
        self.chart.metrics.first() == Some(&ChartMetric::Loss)
    }

    fn facts(&self) -> String {
        let Episode { since, until, incident, .. } = self.episode;
        let mut facts = vec![
            ("Started", utc(*since)),
            ("Ended", until.map_or_else(|| "still ongoing".to_owned(), utc)),
            ("Duration", format::lasted(*since, until.unwrap_or(self.snapshot.now.wall))),
        ];
        if let Some(loss) = incident.parts.as_ref().and_then(|parts| parts.loss.as_ref()) {
            facts.push(("Packet loss", format!("about {loss}")));
        } else if let Some(line) = self.chart.chart.lines.first().filter(|_| self.chart.paths > 0) {
            let is_mutual = incident.pairs.both_ways && self.chart.chart.lines.len() > 1;
            let is_of_node = matches!(incident.culprit, OrNewer::Known(Culprit::Node { .. }));
            let reverse = if is_mutual && !is_of_node { ", and the reverse" } else { "" };
            facts.push(("Direction", format!("{}{reverse}", line.label)));
        }
        if let Some(part) = &incident.lossy_part {
            facts.push(("Location", format!("the {} {}", part.kind, part.addresses.join(" – "))));
        }
        facts.push((
            "Severity",
            format!("{}, with {} confidence", incident.severity, incident.confidence),
        ));
        facts.push(("Incident ID", incident.id.clone()));
        table(None, facts.into_iter().map(|(label, value)| [label.to_owned(), value]))
    }

    fn addresses(&self) -> String {
        let incident = &self.episode.incident;
        let mut sides = [&incident.pairs.sources, &incident.pairs.targets];
        if self.chart.is_reversed {
            sides.reverse();
        }
        let mut rows = Vec::new();
        if let Some(services) = &incident.services {
            rows.extend(services.checks.iter().map(|check| {
                [
                    "Service".to_owned(),
                    String::new(),
                    canary_core::one_line::address(check).to_owned(),
                ]
            }));
            rows.extend(self.hosts("Checked from", &services.nodes));
        } else if let OrNewer::Known(Culprit::Node { node }) = &incident.culprit {
            rows.extend(self.hosts("Affected host", std::slice::from_ref(node)));
            let others = sides.into_iter().find(|side| !side.contains(node));
            rows.extend(self.hosts("Measured from", others.map_or(&[], |names| names)));
        } else if sides[0] == sides[1] {
            rows.extend(self.hosts("Affected host", sides[0]));
        } else if self.chart.is_direction_unknown {
            rows.extend(sides.iter().flat_map(|side| self.hosts("Affected host", side)));
        } else {
            rows.extend(self.hosts("Source", sides[0]));
            rows.extend(self.hosts("Destination", sides[1]));
        }
        if rows.is_empty() {
            return String::new();
        }
        element("h2", "Affected addresses") + &table(Some(["Role", "Host", "Address"]), rows)
    }

    fn hosts(&self, role: &str, names: &[String]) -> Vec<[String; 3]> {
        let mut rows = Vec::new();
        for name in names.iter().take(LISTED_MAX) {
            let known = name.parse().ok().and_then(|name| node(self.snapshot, &name));
            let address =
                known.map_or_else(|| "no longer known".to_owned(), |node| node.target.to_string());
            rows.push([role.to_owned(), name.clone(), address]);
        }
        if names.len() > LISTED_MAX {
            let more = format!("and {} more", names.len() - LISTED_MAX);
            rows.push([role.to_owned(), more, String::new()]);
        }
        rows
    }

    fn changes(&self) -> String {
        if self.changes.is_empty() || self.is_about_loss() {
            return String::new();
        }
        let rows = self.changes.iter().take(LISTED_MAX).map(|change| {
            let state =
                change.failure.as_ref().map_or("up".to_owned(), |how| format!("down ({how})"));
            [utc(wall(&change.at)), format!("{} → {}", change.source, change.target), state]
        });
        element("h3", "Exact times for one of the paths")
            + &table(Some(["Time", "Direction", "State"]), rows)
    }

    fn method(&self) -> String {
        let probes = match &self.chart.chart.check {
            Some(_) => {
                "Each measurement is one check of the service, which can't show the direction of a fault."
            }
            None => "Each probe is a new TCP connection with one request.",
        };
        let (name, now) = (&self.snapshot.me.name, utc(self.snapshot.now.wall));
        let note = format!(
            "{probes} Addresses are the current ones. Generated by Canary Bot on {name} at {now}."
        );
        format!("<p>{}</p>", element("small", &note))
    }
}
