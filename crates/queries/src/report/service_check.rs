//! How good the paths from some nodes to a service were.

use std::collections::BTreeSet;
use std::ops::Range;

use canary_core::check_path::{round_trips, target_name};
use canary_core::{NodeName, ServiceCheck, Snapshot, Wall};
use canary_history::{
    Breaks, Cell, Counts, DAY, Needs, Noticeable, Planned, Quality, Series, Spans, Stats, Summary,
    Times, cell, divided, former_address, round_trip_loss,
};
use canary_insight::{Impairment, format};

use super::bars::{self, Bars};
use super::past::Past;
use super::scope::Side;
use crate::json::{NetworkReport, ReportBar, ReportDirection, ReportTime};
use crate::nodes::away;
use crate::reading::Reading;
use crate::service_check::record_for;
use crate::service_name::Service;
use crate::service_paths::{Path, Paths, ServicePaths};
use crate::stored::episodes::{AffectedChecks, Episode};
use crate::stored::silences::planned;

/// The minutes of one node's path are read for at most so many at a time.
const READ_AT_ONCE: u32 = 32 * DAY;
const COUNTING: &str = "A service counts as down for a node from a failed check, whatever the \
    reason, until the next scheduled check succeeds. If the retries show that fewer requests fail, \
    each failure counts for less. Availability is the share of measured time that the service was \
    up, for the nodes assigned to check it and any that saw an outage of their own. Planned \
    maintenance (a silence set before the outage) isn't counted.";

/// The measurements behind a report on a service.
pub(super) struct Measured {
    paths: Vec<Path>,
    former: Vec<ServiceCheck>,
    /// The nodes that took the measurements.
    measurers: Vec<NodeName>,
    /// Sentences about measurements that came from elsewhere.
    origins: BTreeSet<String>,
}

impl Measured {
    /// Takes those of a group of nodes.
    pub(super) fn among(all: &ServicePaths, hosts: &Side, service: &Service) -> Self {
        let mut paths = all.to(service, &hosts.times);
        paths.add_victims(&service.check);
        let Paths { chosen, former, .. } = paths;
        Self {
            measurers: chosen.iter().map(|path| path.source.clone()).collect(),
            origins: former.iter().map(|former| former_address(&service.check, former)).collect(),
            paths: chosen,
            former,
        }
    }

    /// Reads those of one node. Where it left the check to others, they stand in for it.
    pub(super) async fn of_host(
        reading: &Reading,
        host: &NodeName,
        service: &Service,
        past: &Past,
    ) -> Self {
        let period = &past.period();
        let (mut all, mut former) = (ServicePaths::default(), BTreeSet::new());
        let (mut measurers, mut origins) = (BTreeSet::new(), BTreeSet::new());
        let minutes = cell(period);
        let is_short = minutes.end.0 - minutes.start.0 <= READ_AT_ONCE;
        for part in divided(&minutes, if is_short { u32::MAX } else { READ_AT_ONCE }) {
            let time = part.start.start().max(period.start)..part.end.start().min(period.end);
            let history =
                record_for(reading, host, service, &time, &past.episodes, &past.layout).await;
            all.take_totals(host, &mut Summary::of_service(&part, &history));
            origins.extend(history.origins());
            measurers.insert(history.measurer().clone());
            measurers.extend(history.stand_ins);
            former.extend(history.former);
        }
        let whole = Times::from([(host.clone(), Spans::from_iter([period.clone()]))]);
        let Paths { mut chosen, others, .. } = all.to(service, &whole);
        chosen.extend(others);
        Self {
            paths: chosen,
            former: Vec::from_iter(former),
            measurers: Vec::from_iter(measurers),
            origins,
        }
    }
}

/// `episodes` are those about the service. Only the `counted` part of the period is reported.
pub(super) fn make(
    measured: Measured,
    hosts: &Side,
    (service, mut episodes): (&Service, Vec<&Episode>),
    counted: &Spans,
    past: &Past,
    snapshot: &Snapshot,
) -> NetworkReport {
    let Measured { paths, former, measurers, origins } = measured;
    let (check, period) = (&service.check, &past.period());
    episodes.retain(|episode| counted.periods().any(|of| episode.overlaps((of.start, of.end))));
    episodes.retain(|Episode { affected: AffectedChecks { hosts: affected, .. }, .. }| {
        let mut nodes = measurers.iter().chain(&hosts.nodes);
        affected.as_ref().is_none_or(|affected| nodes.any(|node| affected.contains(node)))
    });
    let sources = paths.iter().map(|path| path.source.clone()).collect();
    let checks = [service.forms.clone(), former].concat();
    let planned = planned(&past.silences, &sources, &checks, &episodes, &past.layout, snapshot);
    let (quality, bars) =
        sum_up(check, &paths, period, counted, &bars::of_service(period, &past.calendar), planned);
    let figures = quality.figures();
    let counts @ Counts { attempts, failures, losses, lost: [unanswered, _] } = figures.ways[0];
    let lost_packets = losses + unanswered;
    // The nodes take turns, so only the time that none has measured is missing.
    let lacking = quality.measured().gaps(period).and(counted);
    let mut report = NetworkReport {
        source: hosts.name.clone(),
        target: check.title().to_owned(),
        check: Some(check.to_string()),
        counting: COUNTING.to_owned(),
        measured_ratio: 1.0 - lacking.length().div_duration_f64(counted.length()),
        missing: past.missing(&lacking),
        look_up: time_of(paths.iter().map(|path| &path.look_up)),
        server: time_of(paths.iter().map(|path| &path.server)),
        directions: vec![ReportDirection {
            source: hosts.name.clone(),
            target: check.title().to_owned(),
            not_required: false,
            attempts,
            failures,
            retransmissions: losses,
            lost_packets,
            loss_ratio: round_trip_loss(check, lost_packets, counts.answered()),
        }],
        away: away(snapshot, &measurers),
        note: note(check, &paths, origins, &episodes),
        whole_probes: false,
        bars,
        ..NetworkReport::of(&figures, &episodes, past)
    };
    // Without round trips, the time until the answer is the latency.
    if let Some(server) = report.server.take_if(|_| figures.median.is_none()) {
        report.median_seconds = Some(server.median_seconds);
        report.worst_seconds = Some(server.worst_seconds);
    }
    report
}

/// The results of a period, and a bar for each of its `parts`.
fn sum_up(
    check: &ServiceCheck,
    paths: &[Path],
    period: &Range<Wall>,
    counted: &Spans,
    parts: &[Cell],
    planned: Planned,
) -> (Quality, Vec<ReportBar>) {
    let (whole, target) = (Spans::from_iter([period.clone()]), target_name(check));
    let sources = paths.iter().map(|path| (path.source.clone(), whole.clone())).collect();
    let sides = [sources, Times::from([(target.clone(), counted.clone())])];
    let mut quality = Quality::new(sides, period.clone(), Needs::default()).with_planned(planned);
    let mut rest = Vec::new();
    for Path { source, network, .. } in paths {
        rest.push((source, network.timeline.with_equal_failures(), network.total()));
    }
    let mut all = Bars::default();
    for part in parts {
        quality.begin_part(part.clone(), Breaks::default());
        // The bars show no counts, so those of the whole period go into the first part.
        for (source, timeline, stats) in &mut rest {
            quality.add([source, &target], timeline, &std::mem::take(stats));
        }
        quality.end_part();
        all.add(&quality, part, period);
    }
    let mut bars = all.take_overall();
    for bar in &mut bars {
        (bar.lost_packets, bar.loss_ratio) = (0, None);
    }
    (quality, bars)
}

/// Says whose measurements the figures have, and their limit.
fn note(
    check: &ServiceCheck,
    paths: &[Path],
    origins: BTreeSet<String>,
    episodes: &[&Episode],
) -> Option<String> {
    let mut notes = Vec::from_iter(origins);
    let attempts = paths.iter().map(|path| path.network.total().counts.attempts).max();
    let attempts = attempts.filter(|attempts| *attempts > 0);
    let loss =
        attempts.map_or(1.0, |of| Noticeable::loss(of as f64, 0.0, round_trips(check).into()));
    // That is the limit of one host. An incident has the measurements of all.
    if loss < 1.0 && episodes.iter().all(|of| of.impairment() != Some(Impairment::Loss)) {
        notes.push(format!(
            "There were too few probes to reliably detect packet loss below {}.",
            format::rate(loss, 1.0)
        ));
    }
    (!notes.is_empty()).then(|| notes.join(" "))
}

/// One time of the requests of all hosts.
fn time_of<'a>(all: impl Iterator<Item = &'a Series>) -> Option<ReportTime> {
    let mut sum = Stats::default();
    all.for_each(|series| sum.add(&series.total()));
    Some(ReportTime {
        median_seconds: sum.median()?.as_secs_f64(),
        worst_seconds: sum.worst()?.as_secs_f64(),
    })
}
