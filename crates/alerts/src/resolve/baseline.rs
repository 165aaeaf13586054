//! Finds out whether an alert about latency ends only because the bots have got used to it.

use std::time::Duration;

use canary_core::{NodeName, Row, Snapshot, State, check_path};
use canary_insight::{Delay, Impairment, IncidentState};

use crate::notification::wording::reported_delay;

/// A few hosts on each side are enough for a median.
const HOSTS_MAX: usize = 8;

/// The latency now and the former baseline, if it's still closer to what the `incident` reported.
pub(super) fn lasting_delay(incident: &IncidentState, snapshot: &Snapshot) -> Option<Delay> {
    let Delay { took, baseline } =
        reported_delay(incident).filter(|_| incident.network.is_none())?;
    let mut times = match incident.impairment {
        Some(impairment) if !incident.checks.is_empty() => {
            of_checks(incident, impairment, snapshot)
        }
        _ => of_paths(incident, snapshot),
    };
    times.sort_unstable();
    let median = *times.get(times.len() / 2)?;
    (median > (took + baseline) / 2).then_some(Delay { took: median, baseline })
}

fn of_paths(incident: &IncidentState, snapshot: &Snapshot) -> Vec<Duration> {
    let mut times = Vec::new();
    for row in rows(&incident.pairs.sources, snapshot) {
        for cell in incident.pairs.targets.iter().take(HOSTS_MAX).filter_map(|to| row.cell_of(to)) {
            if let State::Ok { request: Some(request), .. } = cell.state {
                times.push(request.decode());
            }
        }
    }
    times
}

fn of_checks(
    incident: &IncidentState,
    impairment: Impairment,
    snapshot: &Snapshot,
) -> Vec<Duration> {
    let mut times = Vec::new();
    for row in rows(&incident.check_hosts, snapshot) {
        let path = check_path::of_check(row, &incident.checks[0], snapshot.now.time);
        for attempt in path.unwrap_or_default().attempts {
            let timed = match impairment {
                Impairment::SlowPath => attempt.round_trip,
                Impairment::SlowLookUp => attempt.look_up,
                _ => attempt.answer,
            };
            times.extend(timed.map(|timed| timed.took.decode()));
        }
    }
    times
}

fn rows<'a>(nodes: &'a [NodeName], snapshot: &'a Snapshot) -> impl Iterator<Item = &'a Row> {
    nodes.iter().take(HOSTS_MAX).filter_map(|name| match snapshot.member(name) {
        Some(member) => member.row.as_deref(),
        None => snapshot.own_row.as_deref().filter(|_| *name == snapshot.me.name),
    })
}
