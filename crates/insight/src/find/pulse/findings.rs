//! Turns the results of the pulse into findings.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Snapshot, Time};

use super::explanations::{Explanations, REPEATS_WITHIN};
use crate::model::impact::{Activity, Impact, REPEATS_MIN};
use crate::model::{Layer, MODEL};
use crate::read::matrix::Matrix;
use crate::types::facts::pulse::{Break, BreakKind, Location, PulseRemark};
use crate::types::facts::{Remark, Statement};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Group, Kind, Pairs, Spread};

/// After this time, a connection with heavy loss has counted some, or has stalled by itself.
const LOSS_SHOWS_WITHIN: Duration = Duration::from_secs(10);

/// A finding with the key that the probes give to a loss there, so that both are one incident.
pub(super) fn finding(
    kind: fn(Spread) -> Kind,
    location: &Location,
    statement: Statement,
    snapshot: &Snapshot,
) -> Finding {
    let named = location.nodes();
    let rest = other_nodes(named, snapshot);
    let (spread, culprit, pairs) = match location {
        Location::Node(name) => (Spread::Node, Culprit::Node(name.clone()), between(named, &rest)),
        Location::Path([source, target]) => {
            let path =
                Culprit::Path { source: source.clone(), target: target.clone(), both_ways: true };
            (Spread::Path, path, between(&named[..1], &named[1..]))
        }
        Location::Sides(sides) => {
            let pairs = between(&sides[0], &sides[1]);
            (Spread::Group, line(sides, &statement), pairs)
        }
        Location::Group(..) => {
            let from = Group { label: location.label(), is_rest: false, nodes: named.to_vec() };
            let to = Group { label: None, is_rest: true, nodes: rest.clone() };
            (Spread::Group, Culprit::Groups { from, to, both_ways: true }, between(named, &rest))
        }
        Location::Between(_) | Location::Everywhere => {
            let label = location.label();
            let all = Group { is_rest: label.is_none(), label, nodes: rest.clone() };
            let shared = Culprit::Groups { from: all.clone(), to: all, both_ways: true };
            (Spread::Group, shared, between(&rest, &rest))
        }
    };
    Finding {
        key: Key::pairs(Layer::Lossy, &culprit),
        pairs,
        ..Finding::new(kind(spread), culprit, statement)
    }
}

/// The line between two groups.
fn line(sides: &[Vec<NodeName>; 2], statement: &Statement) -> Culprit {
    let mut groups = sides.clone().map(|nodes| Group { label: None, is_rest: false, nodes });
    if let Statement::LastingPulse(fault) = statement {
        for (group, label) in groups.iter_mut().zip(fault.labels.iter().flatten()) {
            group.label = Some(label.clone());
        }
    }
    let [from, to] = groups;
    Culprit::Groups { from, to, both_ways: true }
}

/// The expected nodes that are not in a sorted list, sorted by name.
fn other_nodes(named: &[NodeName], snapshot: &Snapshot) -> Vec<NodeName> {
    let expected = snapshot.nodes().filter(|node| node.expected).map(|node| &node.record.name);
    let mut others: Vec<_> = expected.chain([&snapshot.me.name]).cloned().collect();
    others.retain(|name| named.binary_search(name).is_err());
    others.sort_unstable();
    others
}

/// All pairs between two sides, which are equal or have no node in common.
fn between(sources: &[NodeName], targets: &[NodeName]) -> Pairs {
    let explained = if sources == targets {
        sources.len() * sources.len().saturating_sub(1)
    } else {
        2 * sources.len() * targets.len()
    };
    Pairs {
        sources: sources.to_vec(),
        targets: targets.to_vec(),
        both_ways: true,
        explained,
        contradicting: 0,
    }
}

/// Breaks with the same key are repetitions of one fault.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SeriesKey<'a> {
    kind: BreakKind,
    /// The nodes of a label may change, so the label is enough if there is one.
    label: Option<String>,
    unlabelled: Option<&'a Location>,
}

/// The findings about breaks that repeat. One lasts until two further breaks are overdue at the
/// time that is `judged`.
pub(super) fn repeated_breaks<'a>(
    breaks: impl Iterator<Item = &'a Arc<Break>>,
    explanations: &Explanations,
    judged: Time,
    matrix: &Matrix,
    snapshot: &Snapshot,
) -> Vec<Finding> {
    let mut all: BTreeMap<SeriesKey<'_>, Vec<Arc<Break>>> = BTreeMap::new();
    for one in breaks.filter(|one| judged.since(one.time) < REPEATS_WITHIN * 2) {
        let label = one.location.label();
        let unlabelled = label.is_none().then_some(&one.location);
        all.entry(SeriesKey { kind: one.kind, label, unlabelled })
            .or_default()
            .push(Arc::clone(one));
    }
    let going_on = all.into_values().filter(|series| goes_on(series, judged));
    going_on
        .filter_map(|series| series_finding(series, explanations, judged, matrix, snapshot))
        .collect()
}

/// `series` has the oldest break first.
fn series_finding(
    mut series: Vec<Arc<Break>>,
    explanations: &Explanations,
    judged: Time,
    matrix: &Matrix,
    snapshot: &Snapshot,
) -> Option<Finding> {
    let latest = Arc::clone(series.last()?);
    let kind = match latest.kind {
        BreakKind::Stalled => Kind::ShortBreaks,
        BreakKind::Cut | BreakKind::ServiceCut => Kind::ConnectionsCut,
        BreakKind::MachinePaused => Kind::MachinePaused,
        BreakKind::Partial | BreakKind::ProcessPaused => return None,
    };
    let statement = Statement::RepeatedBreaks(Arc::clone(&latest));
    let mut finding = finding(kind, &latest.location, statement, snapshot);
    // Breaks continue an incident about the same culprit, and are the evidence of any other.
    let outage = Key::pairs(Layer::Failing, &finding.culprit);
    let own = [outage.id(), finding.key.id()];
    series.retain(|one| {
        latest.time.since(one.time) <= REPEATS_WITHIN
            && explanations.incidents_of(one).all(|id| own.contains(&id))
    });
    if !goes_on(&series, judged) || may_be_loss(&series) || !has_impact(&series, matrix, snapshot) {
        return None;
    }
    if series.iter().flat_map(|one| explanations.incidents_of(one)).any(|id| id == outage.id()) {
        finding.key = outage;
    }
    finding.since = Some(series.first()?.at);
    finding.last_sign = Some(latest.at);
    let shown = series.into_iter().rev().take(REPEATS_MIN).collect();
    finding.remarks.push(Remark::Pulse(PulseRemark::Breaks(shown)));
    Some(finding)
}

/// Whether a series may be the start of heavy packet loss, which stalls the two connections of one
/// path together by chance. A connection counts no losses around a stall, so it looks steady at first.
fn may_be_loss(series: &[Arc<Break>]) -> bool {
    let [first, .., last] = series else { return false };
    last.kind == BreakKind::Stalled
        && matches!(last.location, Location::Path(_))
        && last.time.since(first.time) < LOSS_SHOWS_WITHIN
}

/// Whether the latest breaks of a series have a lasting impact. On a short path, any series does.
fn has_impact(series: &[Arc<Break>], matrix: &Matrix, snapshot: &Snapshot) -> bool {
    let Some(latest) = series.last() else { return false };
    if latest.kind != BreakKind::Stalled {
        return true;
    }
    let tolerance = matrix.tolerance(latest.pairs.iter().map(<[_; 2]>::each_ref), snapshot);
    let mut activity = Activity::default();
    series.iter().rev().any(|one| {
        activity.active += one.length;
        activity.span = (latest.time + latest.length).since(one.time);
        activity.episodes += 1;
        Impact::of_breaks(activity).has_lasted(tolerance)
    })
}

fn goes_on(series: &[Arc<Break>], judged: Time) -> bool {
    let Some([first, .., last]) = series.last_chunk::<REPEATS_MIN>() else { return false };
    let span = last.time.since(first.time);
    span <= REPEATS_WITHIN && judged.since(last.time) < span.max(MODEL.lasts)
}

/// Adds repeated breaks to the evidence of each fault of the matrix with the same culprit.
pub(super) fn share_breaks(own: &Finding, all: &mut [Finding]) {
    if !matches!(own.statement, Statement::RepeatedBreaks(_)) {
        return;
    }
    for other in
        all.iter_mut().filter(|other| other.cause.is_some() && other.culprit == own.culprit)
    {
        other.remarks.extend_from_slice(&own.remarks);
    }
}
