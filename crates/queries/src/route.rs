//! Traces the route between two nodes, or to a service.

pub mod recorded;

use canary_core::{
    DatedTrace, NoTrace, NodeName, Route, ServiceCheck, Snapshot, TraceEnd, Wall, check_path,
};
use canary_insight::{Assessment, Pairs, route_text};

use crate::json::{NodeRoute, RouteHop, RouteTrace, RouteWay, time};
use crate::nodes::node;
use crate::source::HistorySource;

/// A route has the published traces of so many sources, and at most so many of each.
const ALIKE_MAX: usize = 8;

impl RouteTrace {
    fn of(DatedTrace { target, age, trace }: &DatedTrace, now: Wall) -> Self {
        let (end, by) = match trace.end {
            TraceEnd::Reached => ("reached", None),
            TraceEnd::Refused => ("refused", None),
            TraceEnd::Rejected(by) => ("rejected", Some(by)),
            TraceEnd::Unreachable(by) => ("unreachable", Some(by)),
            TraceEnd::Loop => ("loop", None),
            TraceEnd::Silent => ("silent", None),
        };
        let hops = trace.hops.iter().map(|hop| RouteHop {
            address: hop.map(|hop| hop.address.to_string()),
            rtt_seconds: hop.map(|hop| hop.rtt.as_secs_f64()),
        });
        Self {
            at: time(now.back(*age)),
            target: target.to_string(),
            target_address: trace.flow.target.to_string(),
            source_port: trace.flow.source_port,
            is_of_failure: trace.is_of_failure,
            others_work: trace.others_work,
            hops: hops.collect(),
            end: end.to_owned(),
            end_address: by.map(|by| by.to_string()),
        }
    }
}

impl RouteWay {
    fn of(route: Option<&Route>, problem: Option<String>, now: Wall) -> Self {
        Self {
            now: route.map(|route| RouteTrace::of(&route.now, now)),
            before: route
                .and_then(|route| route.before.as_ref())
                .map(|trace| RouteTrace::of(trace, now)),
            problem,
        }
    }
}

/// Traces the way from a node to a service.
pub async fn to_service(
    bot: &dyn HistorySource,
    source: &NodeName,
    check: &ServiceCheck,
) -> NodeRoute {
    let name = check_path::target_name(check);
    let mut route = bot.route(source.clone(), name.clone()).await;
    let target = check.title().parse().unwrap_or(name);
    if let Ok(route) = &mut route {
        route.now.target = NodeName::clone(&target);
    }
    let problem = route.as_ref().err().map(|why| match why {
        NoTrace::UnknownTarget => {
            "its bot doesn't have this check, or runs an older version".to_owned()
        }
        why => why.to_string(),
    });
    let route = route.ok();
    NodeRoute {
        answer: route_text(source, &target, route.as_ref(), None)
            + " The return route from a service can't be traced.",
        source: source.to_string(),
        target: target.to_string(),
        check: Some(check.to_string()),
        there: RouteWay::of(route.as_ref(), problem, bot.snapshot().now.wall),
        ..NodeRoute::default()
    }
}

/// Traces both directions.
pub async fn between(bot: &dyn HistorySource, source: &NodeName, target: &NodeName) -> NodeRoute {
    let (there, back) = tokio::join!(
        bot.route(source.clone(), target.clone()),
        bot.route(target.clone(), source.clone()),
    );
    let snapshot = bot.snapshot();
    let (there, why_there) = or_published(there, source, target, &snapshot);
    let (back, why_back) = or_published(back, target, source, &snapshot);
    let now = snapshot.now.wall;
    NodeRoute {
        answer: route_text(source, target, there.as_ref(), back.as_ref()),
        loss: loss(source, target, &bot.report()),
        source: source.to_string(),
        target: target.to_string(),
        check: None,
        there: RouteWay::of(there.as_ref(), why_there, now),
        back: RouteWay::of(back.as_ref(), why_back, now),
        alike: alike([source, target], &snapshot),
    }
}

/// The result of the search for the loss of a pair, in either direction.
fn loss(source: &NodeName, target: &NodeName, report: &Assessment) -> Option<String> {
    let mut own = report.open.iter().filter(|incident| {
        let Pairs { sources, targets, .. } = &incident.pairs;
        sources.contains(source) && targets.contains(target)
            || sources.contains(target) && targets.contains(source)
    });
    own.find_map(|incident| incident.text.parts.loss_search.clone())
}

fn alike([source, target]: [&NodeName; 2], snapshot: &Snapshot) -> Vec<RouteTrace> {
    let zone = |name: &NodeName| canary_history::zone(&node(snapshot, name)?.labels);
    let is_like = |name: &NodeName, end: &NodeName| {
        name == end
            || zone(source) != zone(target) && zone(end).is_some() && zone(name) == zone(end)
    };
    let others = snapshot.present().map(|member| (&member.record.name, &member.row));
    let rows = others.chain([(&snapshot.me.name, &snapshot.own_row)]);
    let rows = rows.filter(|(name, _)| is_like(name, source)).filter_map(|(_, row)| row.as_ref());
    let of_rows = rows.map(|row| {
        let traces = row.routes(snapshot.now.time).into_iter();
        let traces = traces.filter(|trace| is_like(&trace.target, target)).take(ALIKE_MAX);
        traces.map(|trace| RouteTrace::of(&trace, snapshot.now.wall)).collect::<Vec<_>>()
    });
    of_rows.filter(|traces| !traces.is_empty()).take(ALIKE_MAX).flatten().collect()
}

/// If the source could not be asked, its row may have a trace.
fn or_published(
    route: Result<Route, NoTrace>,
    source: &NodeName,
    target: &NodeName,
    snapshot: &Snapshot,
) -> (Option<Route>, Option<String>) {
    let why = match route {
        Ok(route) => return (Some(route), None),
        Err(why) => why,
    };
    let row = snapshot.member(source).and_then(|member| member.row.as_ref());
    let routes = row.map(|row| row.routes(snapshot.now.time)).unwrap_or_default();
    let now = routes.into_iter().find(|trace| trace.target == *target);
    (now.map(|now| Route { now, before: None }), Some(why.to_string()))
}
