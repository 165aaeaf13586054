//! How good the paths from some nodes to a service were.

use std::ops::Range;
use std::time::Duration;

use canary_core::{ServiceCheck, Wall, check_path};
use canary_history::{History, Minute};

use super::{ALL, Side, brief};
use crate::json::{NetworkReport, ReportDirection, ReportTime};
use crate::v2::history::past::away;
use crate::v2::history::questions::Reading;
use crate::v2::history::service_check::{
    incidents_about, length, measured, record_for, records_among, substitute, unmeasured,
};
use crate::v2::views::time;

const COUNTING: &str = "A service is down for a node from a measurement that fails until the next regular one that works, for any reason and also during a silence. \
    Availability is the share of the measured seconds in which it was not down, for the nodes that were chosen to measure it. \
    The loss is that of round trips, because a check shows no direction.";

pub(super) async fn make(
    reading: &Reading,
    hosts: &Side,
    check: &ServiceCheck,
    (from, to): (Wall, Wall),
) -> NetworkReport {
    let period = canary_history::period(from, to);
    let mut notes = String::new();
    let records = match hosts.nodes.first().filter(|_| !hosts.is_label && hosts.name != ALL) {
        Some(host) => {
            let history = record_for(reading, host, check, &period).await;
            notes += &substitute(host, &history);
            vec![history]
        }
        None => records_among(reading, &hosts.times, check, &period).await,
    };
    let findings: Vec<_> =
        records.iter().map(|history| history.judge(period.clone(), &[])).collect();
    let seconds: f64 = records.iter().map(|of| measured(of, &period).as_secs_f64()).sum();
    let lacking = length(unmeasured(&records, &period).periods());
    let failing = findings.iter().map(|finding| finding.failing);
    let down = failing.clone().sum::<Duration>().as_secs_f64();
    let mut medians: Vec<_> = findings.iter().filter_map(|finding| finding.median).collect();
    medians.sort_unstable();
    let attempts: u64 = findings.iter().map(|finding| finding.attempts).sum();
    let failures: u64 = findings.iter().map(|finding| finding.failures).sum();
    let losses: u64 = findings.iter().map(|finding| finding.losses).sum();
    let answered = attempts.saturating_sub(failures) * u64::from(check_path::round_trips(check));
    let noticeable = findings.iter().filter_map(|finding| finding.noticeable);
    if let Some(loss) = noticeable.map(|noticeable| noticeable.loss_ratio).reduce(f64::min) {
        notes += &format!(
            " At this rate, a loss under {:.1} % cannot be told from chance.",
            loss * 100.0
        );
    }
    let mut samples = records.iter().flat_map(|history| history.network.samples.values());
    let has_round_trip = samples.any(|sample| sample.latency.is_some());
    let incidents = incidents_about(reading, check, (from, to)).await;
    NetworkReport {
        source: hosts.name.clone(),
        target: check.title().to_owned(),
        check: Some(check.to_string()),
        pairs: records.len() as u64,
        from: time(from),
        to: time(to),
        availability_ratio: (seconds > 0.0).then(|| (1.0 - down / seconds).max(0.0)),
        counting: COUNTING.to_owned(),
        down_seconds: down / records.len().max(1) as f64,
        any_down_seconds: failing.max().unwrap_or_default().as_secs(),
        measured_ratio: 1.0 - lacking.div_duration_f64(period.end.since(period.start)),
        median_seconds: medians.get(medians.len() / 2).map(Duration::as_secs_f64),
        worst_seconds: findings.iter().filter_map(|of| of.worst).max().map(|of| of.as_secs_f64()),
        look_up: time_of(records.iter().map(|history| &history.look_up), &period),
        server: time_of(records.iter().map(|history| &history.server), &period)
            .filter(|_| has_round_trip),
        directions: vec![ReportDirection {
            source: hosts.name.clone(),
            target: check.title().to_owned(),
            not_required: false,
            attempts,
            failures,
            retransmissions: losses,
            lost_packets: losses,
            loss_ratio: (answered > 0).then(|| losses as f64 / (answered + losses) as f64),
        }],
        incidents: incidents.into_iter().map(brief).collect(),
        away: away(&reading.source.snapshot(), records.iter().map(|history| &history.source)),
        note: Some(notes.trim().to_owned()).filter(|note| !note.is_empty()),
        ..NetworkReport::default()
    }
}

/// One time of the requests of all hosts.
fn time_of<'a>(
    records: impl Iterator<Item = &'a History> + Clone,
    period: &Range<Wall>,
) -> Option<ReportTime> {
    let last = period.end.back(Duration::from_millis(1)).max(period.start);
    let minutes = Minute::of(period.start)..=Minute::of(last);
    let mut medians: Vec<_> = records.clone().filter_map(|of| of.median(&minutes)).collect();
    medians.sort_unstable();
    Some(ReportTime {
        median_seconds: medians.get(medians.len() / 2)?.decode().as_secs_f64(),
        worst_seconds: records.filter_map(|of| of.worst(&minutes)).max()?.decode().as_secs_f64(),
    })
}
