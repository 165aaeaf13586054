//! The past of the path to a service, whose check takes the place of a node in a question.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use canary_core::check_path::{self, server_name, target_name};
use canary_core::{CheckKind, NodeName, ServiceCheck, Site, Snapshot, Wall};
use canary_history::{
    CheckHistory, Incident as Known, IncidentKind, Minute, Record, Spans, Times, USUAL_MINUTES,
    Wanted, first_record, zone,
};

use super::episodes::{Episode, checks_of};
use super::past::{incidents_of, node};
use super::questions::Reading;
use crate::v2::service_check::row_of;

/// One question reads the records of at most so many nodes, and for so many times its period.
const SOURCES_MAX: usize = 64;
const PERIODS_MAX: u32 = 12;
/// In a longer period, a node that does not measure now is only read for a time without a record.
const SHORT_PERIOD: Duration = Duration::from_secs(24 * 3600);

/// The check that people mean by a name. Of several, one that the `source` has goes first. A check
/// that no bot has any more is found by its whole text.
pub(crate) fn check_called(
    name: &str,
    source: Option<&NodeName>,
    snapshot: &Snapshot,
) -> Option<ServiceCheck> {
    if name.parse().is_ok_and(|name| node(snapshot, &name).is_some()) {
        return None;
    }
    let called = snapshot.checks().into_iter().filter(|(check, _)| is_called(check, name));
    let best = called.min_by_key(|(_, by)| {
        let mut hosts = by.results.iter().map(|(host, _)| host).chain(&by.others);
        !hosts.any(|host| Some(&host.name) == source)
    });
    best.map(|(check, _)| check).or_else(|| name.parse().ok().filter(check_path::has_path))
}

fn is_called(check: &ServiceCheck, name: &str) -> bool {
    check_path::has_path(check) && (check.is_called(name) || check.service() == name)
}

/// The incidents about a check in a period.
pub(crate) async fn incidents_about(
    reading: &Reading,
    check: &ServiceCheck,
    period: (Wall, Wall),
) -> Vec<Episode> {
    let (mut episodes, _) = incidents_of(reading, period, &[]).await;
    let name = target_name(check);
    episodes
        .retain(|episode| checks_of(&episode.incident).iter().any(|of| target_name(of) == name));
    episodes
}

/// An incident as the judge of the past takes it.
pub(super) fn known(episode: &Episode) -> Known {
    let is_loss = episode.incident.summary_parts().loss.is_some();
    let kind = if is_loss { IncidentKind::Degraded } else { IncidentKind::Check };
    Known { kind, since: episode.since, until: episode.until, summary: episode.sentence() }
}

/// The nodes that measure a check now.
pub(crate) fn measuring(check: &ServiceCheck, snapshot: &Snapshot) -> Vec<NodeName> {
    let by = snapshot.checks().remove(check).unwrap_or_default();
    by.results.into_iter().map(|(host, _)| host.name.clone()).collect()
}

/// The nodes that may measure a check for a source: those of its zone and its site.
fn neighbours(source: &NodeName, check: &ServiceCheck, snapshot: &Snapshot) -> BTreeSet<NodeName> {
    let is_own = matches!(check.kind(), CheckKind::Gateway | CheckKind::NameServer)
        || check.is_of_one_host();
    let Some(source) = node(snapshot, source).filter(|_| !is_own) else { return BTreeSet::new() };
    let site = row_of(source, snapshot).map(|row| Site::of(source, row, check));
    let all = snapshot.nodes().map(|member| &member.record).chain([&snapshot.me]);
    let near = all.filter(|other| {
        other.name != source.name
            && zone(&other.labels) == zone(&source.labels)
            && row_of(other, snapshot).map(|row| Site::of(other, row, check)) == site
    });
    near.map(|other| other.name.clone()).collect()
}

pub(super) fn length(periods: impl IntoIterator<Item = Range<Wall>>) -> Duration {
    periods.into_iter().map(|period| period.end.since(period.start)).sum()
}

/// How long the path was measured in a period.
pub(super) fn measured(history: &CheckHistory, period: &Range<Wall>) -> Duration {
    period.end.since(period.start).saturating_sub(length(history.gaps(period)))
}

/// The parts of a period in which none of the paths was measured.
pub(super) fn unmeasured(records: &[CheckHistory], period: &Range<Wall>) -> Spans {
    let gaps = records.iter().map(|history| Spans::from_iter(history.gaps(period)));
    gaps.fold(Spans::from_iter([period.clone()]), |common, own| common.and(&own))
}

async fn recall(
    reading: &Reading,
    source: &NodeName,
    check: &ServiceCheck,
    period: &Range<Wall>,
) -> CheckHistory {
    // Attempts are recorded with the next frame, which may be in the next minute.
    let last = Minute::of(period.end).plus(1).min(Minute::of(reading.source.snapshot().now.wall));
    let server = check_path::has_server(check).then(|| server_name(check));
    let targets = [Some(target_name(check)), server, check_path::look_up_name(check)];
    let mut records: Vec<Record> = Vec::new();
    for target in targets.into_iter().flatten() {
        let wanted = Wanted {
            minutes: Minute::of(period.start).plus(-USUAL_MINUTES)..=last,
            source: Some(source.clone()),
            target: Some(target),
            events: false,
            nodes: false,
        };
        records.append(&mut reading.recall(wanted).await.records);
    }
    CheckHistory::of(&records, source, check)
}

/// The record of one node, with the time that it was in the mesh and the time that it measured.
struct Candidate {
    history: CheckHistory,
    stayed: Duration,
    measured: Duration,
}

/// The records of those `nodes` that were chosen to measure a check. The others did so only at
/// their start and during faults, which would distort the figures.
pub(super) async fn records_among(
    reading: &Reading,
    nodes: &Times,
    check: &ServiceCheck,
    period: &Range<Wall>,
) -> Vec<CheckHistory> {
    let now = measuring(check, &reading.source.snapshot());
    let (present, others): (Vec<_>, Vec<_>) = nodes.iter().partition(|(of, _)| now.contains(of));
    let whole = period.end.since(period.start);
    let mut budget = whole * PERIODS_MAX;
    let mut lacking = Spans::from_iter([period.clone()]);
    let mut read = Vec::new();
    for (source, time) in present.into_iter().chain(others) {
        let Some(stay) = time.periods().reduce(|first, later| first.start..later.end) else {
            continue;
        };
        let stayed = stay.end.since(stay.start);
        let is_covered = length(lacking.within(&stay)) * 2 < stayed;
        if whole > SHORT_PERIOD && is_covered && !now.contains(source) {
            continue;
        }
        if stayed > budget || read.len() == SOURCES_MAX {
            break;
        }
        budget -= stayed;
        let history = recall(reading, source, check, &stay).await;
        lacking = lacking.and(&Spans::from_iter(history.gaps(period)));
        read.push(Candidate { measured: measured(&history, period), stayed, history });
    }
    let longest = read.iter().map(|node| node.measured).max().unwrap_or_default();
    read.retain(|node| node.measured * 2 > longest.min(node.stayed));
    read.into_iter().map(|node| node.history).collect()
}

/// The record of a source. If it has gaps, a longer one of its zone takes its place.
pub(super) async fn record_for(
    reading: &Reading,
    source: &NodeName,
    check: &ServiceCheck,
    period: &Range<Wall>,
) -> CheckHistory {
    let snapshot = reading.source.snapshot();
    let own = recall(reading, source, check, period).await;
    let length = measured(&own, period);
    // Its neighbours would have about the same gaps, such as the time before the check was added.
    let is_chosen =
        measuring(check, &snapshot).contains(source) && length * 2 > period.end.since(period.start);
    if is_chosen || own.gaps(period).is_empty() {
        return own;
    }
    let near = neighbours(source, check, &snapshot).into_iter();
    let near = near.map(|node| (node, Spans::from_iter([period.clone()]))).collect();
    let others = records_among(reading, &near, check, period).await;
    let longer = others.into_iter().filter(|other| measured(other, period) > length + length / 4);
    longer.max_by_key(|other| measured(other, period)).unwrap_or(own)
}

/// Leaves out the time before a new check was measured, if that is at most half of the period.
pub(super) fn from_first_record(history: &CheckHistory, period: Range<Wall>) -> Range<Wall> {
    let middle = period.end.back(period.end.since(period.start) / 2);
    let first = first_record(&history.network, &Default::default());
    first.filter(|first| (period.start..=middle).contains(first)).unwrap_or(period.start)
        ..period.end
}

/// Says whose record an answer has in place of that of the `source`. Empty if it has its own.
pub(super) fn substitute(source: &NodeName, history: &CheckHistory) -> String {
    if history.source == *source {
        return String::new();
    }
    format!(
        " {source} left the check to others, so this is the record of {} in its zone.",
        history.source
    )
}
