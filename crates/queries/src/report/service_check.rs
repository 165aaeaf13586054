//! How good the paths from some nodes to a service were.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use canary_core::check_path::target_name;
use canary_core::{ServiceCheck, Wall};
use canary_history::{
    CheckHistory, Counts, History, Needs, Planned, Quality, Spans, Times, minutes, round_trip_loss,
};
use canary_insight::{Impairment, format};

use super::bars::Bars;
use super::{ALL, Side};
use crate::incidents::incidents_of;
use crate::json::{NetworkReport, ReportBar, ReportDirection, ReportTime};
use crate::nodes::away;
use crate::period::around;
use crate::reading::Reading;
use crate::service_check::{Records, record_for, records_among};
use crate::service_name::Service;
use crate::stored::episodes::{AffectedChecks, Episode};
use crate::stored::layout::Layout;
use crate::stored::silences::{PastSilence, planned};

/// A period of up to this length gets a bar for each hour.
const HOURLY_BARS_MAX: Duration = Duration::from_secs(48 * 3600);
const COUNTING: &str = "A service counts as down for a node from a failed check, whatever the \
    reason, until the next scheduled check succeeds. If the retries show that fewer requests fail, \
    each failure counts for less. Availability is the share of measured time that the service was \
    up, for the nodes assigned to check it and any that saw an outage of their own. Planned \
    maintenance (a silence set before the outage) isn't counted.";

pub(crate) async fn make(
    reading: &Reading,
    hosts: &Side,
    service: &Service,
    silences: &[PastSilence],
    layout: &Layout,
) -> NetworkReport {
    let (snapshot, check) = (reading.source.snapshot(), &service.check);
    let ends = (layout.period.start, layout.period.end);
    let period = &canary_history::period(ends.0, ends.1);
    let host = hosts.nodes.first().filter(|_| !hosts.is_label && hosts.name != ALL);
    let (mut incidents, _) = incidents_of(reading, around(ends), host.as_slice()).await;
    let paths = match host {
        Some(host) => vec![record_for(reading, host, service, period, &incidents, layout).await],
        None => {
            let Records { mut chosen, others } =
                records_among(reading, &hosts.times, service, period, &incidents).await;
            CheckHistory::add_victims(&mut chosen, others, period);
            chosen
        }
    };
    let nodes = paths.iter().flat_map(|path| &path.stand_ins).chain(&hosts.nodes);
    incidents.retain(|episode| {
        let AffectedChecks { checks, hosts } = &episode.affected;
        episode.overlaps(ends)
            && checks.iter().any(|check| service.was(check))
            && hosts.as_ref().is_none_or(|hosts| nodes.clone().any(|node| hosts.contains(node)))
    });
    let whole = Spans::from_iter([period.clone()]);
    let planned = planned(silences, &hosts.nodes, &paths, &incidents, layout, &snapshot);
    let (quality, mut bars) = sum_up(check, &paths, period, planned.clone());
    if period.end.since(period.start) <= HOURLY_BARS_MAX {
        bars.clear();
        for hour in hours(period) {
            bars.extend(sum_up(check, &paths, &hour, planned.clone()).1);
        }
    }
    let figures = quality.figures();
    let Counts { attempts, failures, losses, lost: [unanswered, _] } = figures.ways[0];
    let lost_packets = losses + unanswered;
    // The nodes take turns, so only the time that none has measured is missing.
    let lacking = paths.iter().fold(whole.clone(), |common, path| common.and(&path.gaps(period)));
    let mut report = NetworkReport {
        source: hosts.name.clone(),
        target: check.title().to_owned(),
        check: Some(check.to_string()),
        counting: COUNTING.to_owned(),
        measured_ratio: 1.0 - lacking.length().div_duration_f64(whole.length()),
        look_up: time_of(paths.iter().map(|path| &path.look_up), period),
        server: time_of(paths.iter().map(|path| &path.server), period),
        directions: vec![ReportDirection {
            source: hosts.name.clone(),
            target: check.title().to_owned(),
            not_required: false,
            attempts,
            failures,
            retransmissions: losses,
            lost_packets,
            loss_ratio: round_trip_loss(check, lost_packets, attempts.saturating_sub(failures)),
        }],
        away: away(&snapshot, paths.iter().map(CheckHistory::measurer)),
        note: note(&paths, &incidents, period),
        bars,
        ..NetworkReport::of(&figures, incidents, silences, &layout.period)
    };
    // Without round trips, the time until the answer is the latency.
    if let Some(server) = report.server.take_if(|_| figures.median.is_none()) {
        report.median_seconds = Some(server.median_seconds);
        report.worst_seconds = Some(server.worst_seconds);
    }
    report
}

/// The results of a period, and a bar for each of its days.
fn sum_up(
    check: &ServiceCheck,
    paths: &[CheckHistory],
    period: &Range<Wall>,
    planned: Planned,
) -> (Quality, Vec<ReportBar>) {
    let whole = Spans::from_iter([period.clone()]);
    let sources = paths.iter().map(|path| (path.source.clone(), whole.clone())).collect();
    let sides = [sources, Times::from([(target_name(check), whole)])];
    let mut quality = Quality::new(sides, period.clone(), Needs::default()).with_planned(planned);
    let mut days = Bars::default();
    for day in quality.days() {
        quality.add_day_of_paths(&day, paths);
        days.add_day(&quality, &day, period);
    }
    let mut bars = days.take_overall();
    // A check counts its lost packets by round trips, which these sums don't know.
    for bar in &mut bars {
        (bar.lost_packets, bar.loss_ratio) = (0, None);
    }
    (quality, bars)
}

/// Divides a period at each full hour.
fn hours(period: &Range<Wall>) -> impl Iterator<Item = Range<Wall>> {
    const HOUR_MILLIS: u64 = 3_600_000;
    let all =
        period.start.unix_millis() / HOUR_MILLIS..period.end.unix_millis().div_ceil(HOUR_MILLIS);
    all.map(|hour| {
        let [start, end] = [hour, hour + 1].map(|at| Wall::from_unix_millis(at * HOUR_MILLIS));
        start.max(period.start)..end.min(period.end)
    })
}

/// Says whose measurements the figures have, and their limit.
fn note(paths: &[CheckHistory], incidents: &[Episode], period: &Range<Wall>) -> Option<String> {
    let origins: BTreeSet<_> = paths.iter().flat_map(CheckHistory::origins).collect();
    let mut notes = Vec::from_iter(origins);
    let noticeable = paths.iter().filter_map(|path| path.noticeable(period));
    let loss = noticeable.map(|noticeable| noticeable.loss_ratio).fold(1.0, f64::min);
    // That is the limit of one host. An incident has the measurements of all.
    if loss < 1.0 && incidents.iter().all(|of| of.impairment() != Some(Impairment::Loss)) {
        notes.push(format!(
            "There were too few probes to reliably detect packet loss below {}.",
            format::rate(loss, 1.0)
        ));
    }
    (!notes.is_empty()).then(|| notes.join(" "))
}

/// One time of the requests of all hosts.
fn time_of<'a>(
    records: impl Iterator<Item = &'a History> + Clone,
    period: &Range<Wall>,
) -> Option<ReportTime> {
    let minutes = minutes(period);
    let mut medians: Vec<_> = records.clone().filter_map(|of| of.median(&minutes)).collect();
    medians.sort_unstable();
    Some(ReportTime {
        median_seconds: medians.get(medians.len() / 2)?.decode().as_secs_f64(),
        worst_seconds: records.filter_map(|of| of.worst(&minutes)).max()?.decode().as_secs_f64(),
    })
}
