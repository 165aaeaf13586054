//! Reads the records of the paths to a service.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use canary_core::check_path::{self, server_name, target_name};
use canary_core::{CheckKind, NodeName, ServiceCheck, Site, Snapshot, Wall};
use canary_history::{
    BASELINE_MINUTES, CheckHistory, Minute, Record, Selection, Spans, Times, Wanted, cell, zone,
};

use crate::incidents::FOLLOWED_FOR;
use crate::incidents::concern::times_apart;
use crate::nodes::{node, row_of};
use crate::reading::Reading;
use crate::service_name::Service;
use crate::stored::episodes::Episode;
use crate::stored::layout::Layout;

/// One query reads the records of at most so many other nodes.
const SOURCES_MAX: usize = 12;
/// In a longer period, a node that does not measure now is only read for a time without a record.
const SHORT_PERIOD: Duration = Duration::from_secs(24 * 3600);
/// A shorter gap of a node that measures a service is no sign that it has left this to others.
const RESTART_MAX: Duration = Duration::from_secs(15);
/// A name is followed through so many changes of its address. Each is sought in so many gaps.
const FORMER_MAX: usize = 8;
const GAPS_SEARCHED: usize = 2;
/// The minutes that are read on each side of a time. A restart with a new address takes fewer.
const SEARCHED_AROUND: i64 = 4;

/// The nodes that measure a check now.
pub fn measuring(check: &ServiceCheck, snapshot: &Snapshot) -> Vec<NodeName> {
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

async fn recall(
    reading: &Reading,
    source: &NodeName,
    check: &ServiceCheck,
    period: &Range<Wall>,
) -> CheckHistory {
    // Later changes show when the path joined an incident.
    let last = Minute::of(period.end)
        .plus(FOLLOWED_FOR)
        .min(Minute::of(reading.source.snapshot().now.wall));
    let server = check_path::has_server(check).then(|| server_name(check));
    let targets = [Some(target_name(check)), server, check_path::look_up_name(check)];
    let mut records: Vec<Record> = Vec::new();
    for target in targets.into_iter().flatten() {
        let wanted = Wanted {
            minutes: Minute::of(period.start).plus(-BASELINE_MINUTES)..=last,
            source: Some(source.clone()),
            target: Some(target),
            events: false,
            nodes: false,
        };
        records.append(&mut reading.recall(wanted).await.records);
    }
    CheckHistory::of(&records, source, check)
}

/// The same, with the records of the names and addresses that the service had before.
async fn recall_by_name(
    reading: &Reading,
    source: &NodeName,
    service: &Service,
    period: &Range<Wall>,
    episodes: &[Episode],
) -> CheckHistory {
    let mut history = recall(reading, source, &service.check, period).await;
    let named = episodes.iter().flat_map(|of| &of.affected.checks).filter(|of| service.was(of));
    // The search below finds the forms that have its name.
    let others = service.forms.iter().filter(|form| form.name() != service.check.name());
    let mut named: BTreeMap<_, _> =
        named.chain(others).map(|check| (target_name(check), check)).collect();
    named.remove(&target_name(&service.check));
    for check in named.into_values().take(FORMER_MAX) {
        let former = recall(reading, source, check, period).await;
        if !former.measured(period).is_zero() {
            history.add_former(&former);
        }
    }
    while !service.names.is_empty()
        && history.former.len() < FORMER_MAX
        && let Some(former) = former_check(reading, service, &history, period).await
    {
        history.add_former(&recall(reading, source, &former, period).await);
    }
    history
}

/// A further check of the same name in the longest gaps of a record. Whole rows are large, so only the
/// ends and the middle of a gap are read.
async fn former_check(
    reading: &Reading,
    service: &Service,
    history: &CheckHistory,
    period: &Range<Wall>,
) -> Option<ServiceCheck> {
    let known: Vec<_> = history.former.iter().chain([&history.check]).map(target_name).collect();
    let mut gaps: Vec<_> = history.gaps(period).periods().collect();
    gaps.sort_by_key(|gap| Reverse(gap.end.since(gap.start)));
    for gap in gaps.iter().take(GAPS_SEARCHED) {
        let (first, last) = canary_history::minutes(gap).into_inner();
        for minute in BTreeSet::from([first, Minute(first.0.midpoint(last.0)), last]) {
            let minutes =
                minute.plus(-SEARCHED_AROUND).max(first)..=minute.plus(SEARCHED_AROUND).min(last);
            let wanted = Wanted {
                source: Some(history.source.clone()),
                events: false,
                nodes: false,
                ..Wanted::all(minutes)
            };
            for record in reading.recall(wanted).await.records {
                let Record::Row(row) = record else { continue };
                let others = row.samples.iter().filter(|(name, _)| !known.contains(name));
                let mut checks = others.filter_map(|(name, _)| check_path::of_target(name));
                if let Some(former) = checks.find(|check| service.was(check)) {
                    return Some(former);
                }
            }
        }
    }
    None
}

/// Reads the records of those of the `nodes` that were chosen to measure a service, and not only at
/// their start and during faults.
async fn records_among(
    reading: &Reading,
    nodes: BTreeSet<NodeName>,
    service: &Service,
    period: &Range<Wall>,
) -> Vec<CheckHistory> {
    let now = measuring(&service.check, &reading.source.snapshot());
    let mut nodes = Vec::from_iter(nodes);
    nodes.sort_by_key(|name| !now.contains(name));
    let whole = period.end.since(period.start);
    let mut lacking = Spans::from_iter([period.clone()]);
    let mut read = Vec::new();
    for source in nodes {
        let is_covered = lacking.length() * 2 < whole;
        if read.len() < SOURCES_MAX
            && (whole <= SHORT_PERIOD || !is_covered || now.contains(&source))
        {
            let history = recall_by_name(reading, &source, service, period, &[]).await;
            lacking = lacking.and(&history.gaps(period));
            read.push(history);
        }
    }
    let longest = read.iter().map(|path| path.measured(period)).max().unwrap_or_default();
    read.retain(|path| path.measured(period) * 2 > longest);
    read
}

/// The record of a source. If it left the check to others of its zone, they fill its gaps.
pub async fn record_for(
    reading: &Reading,
    source: &NodeName,
    service: &Service,
    period: &Range<Wall>,
    episodes: &[Episode],
    layout: &Layout,
) -> CheckHistory {
    let snapshot = reading.source.snapshot();
    let mut own = recall_by_name(reading, source, service, period, episodes).await;
    let gaps = own.gaps(period);
    // Its neighbours would have about the same gaps, such as restarts.
    let is_chosen = measuring(&service.check, &snapshot).contains(source)
        && gaps.periods().all(|gap| gap.end.since(gap.start) < RESTART_MAX);
    if is_chosen || gaps.is_empty() {
        return own;
    }
    let near = neighbours(source, &service.check, &snapshot);
    let others = records_among(reading, near, service, period).await;
    let mut apart = Times::new();
    for other in &others {
        let pair = [source, &other.source];
        let unconnected = connected(reading, pair, &gaps, layout).await.gaps(period).and(&gaps);
        let faults = times_apart(episodes, pair, layout);
        apart.insert(other.source.clone(), faults.periods().chain(unconnected.periods()).collect());
    }
    own.add_stand_ins(others, period, &apart);
    own
}

/// When two nodes reached each other, around some `times`. If they have no pair, each must reach any node.
async fn connected(
    reading: &Reading,
    [one, other]: [&NodeName; 2],
    times: &Spans,
    layout: &Layout,
) -> Spans {
    let needs = layout.needs();
    for [source, target] in [[one, other], [other, one]] {
        if !needs.excludes(source, target) {
            return working(reading, source, Some(target), times).await;
        }
    }
    working(reading, one, None, times).await.and(&working(reading, other, None, times).await)
}

/// When the probes of a node worked, to one target or to any.
async fn working(
    reading: &Reading,
    name: &NodeName,
    target: Option<&NodeName>,
    times: &Spans,
) -> Spans {
    let whole = times.periods().reduce(|first, later| first.start..later.end);
    let mut selection = Selection::all(name.clone(), Vec::from_iter(whole.as_ref().map(cell)));
    if let Some(target) = target {
        selection.targets = vec![target.to_string()];
    }
    let all = reading.summarize(selection).await.series.into_iter();
    let of_nodes = all.filter(|(target, _)| !check_path::is_of_service(target));
    of_nodes.flat_map(|(_, series)| Vec::from_iter(series.timeline.working().periods())).collect()
}
