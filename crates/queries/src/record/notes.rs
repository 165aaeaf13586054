//! Records how open incidents change between their events, and the routes of their pairs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Snapshot, Time};
use canary_history::StoredEvent;
use canary_insight::{Assessment, Id, IncidentState as Open};
use futures_util::future::BoxFuture;

use crate::json::{Incident, NodeRoute};
use crate::route::recorded::{ROUTE_AFTER, example, is_of_path};
use crate::route::{between, to_service};
use crate::source::HistorySource;
use crate::stored::episodes::Note;

/// The least time between two notes of an incident. It grows by a share of the incident's age, so
/// that one whose extent changes all the time has few notes.
const PAUSE_MIN: Duration = Duration::from_secs(3);
const PAUSE_SHARE: u32 = 16;
/// An answer reads a day before its period, so it finds a note of each incident that is open.
const PAUSE_MAX: Duration = Duration::from_secs(6 * 3600);
/// The extent has changed if it differs by more than this share.
const CHANGE_SHARE: usize = 16;
/// Besides the two ends of a route, so many bots record it.
const ROUTE_COPIES: usize = 2;

/// The open incidents, as they were recorded last.
#[derive(Debug, Default)]
pub(crate) struct Notes(BTreeMap<Id, Noted>);

#[derive(Debug)]
struct Noted {
    opened: Time,
    at: Time,
    state: Arc<Open>,
    has_route: bool,
}

impl Notes {
    /// Returns the tasks that trace and record routes.
    pub(crate) fn observe(
        &mut self,
        source: &Arc<dyn HistorySource>,
        snapshot: &Snapshot,
        report: &Assessment,
    ) -> Vec<BoxFuture<'static, ()>> {
        let mut traces: Vec<BoxFuture<'static, ()>> = Vec::new();
        let now = snapshot.now.time;
        self.0.retain(|id, _| report.open.iter().any(|open| open.id == *id));
        for open in &report.open {
            let first =
                || Noted { opened: now, at: now, state: Arc::clone(open), has_route: false };
            let noted = self.0.entry(open.id).or_insert_with(first);
            let age = now.since(noted.opened);
            let pause = now.since(noted.at);
            if pause >= PAUSE_MAX
                || pause >= PAUSE_MIN + age / PAUSE_SHARE && differ(&noted.state, open)
            {
                (noted.at, noted.state) = (now, Arc::clone(open));
                remember(&**source, open, None);
            }
            if age >= ROUTE_AFTER
                && !std::mem::replace(&mut noted.has_route, true)
                && let Some(trace) = trace(source, open, snapshot)
            {
                let (source, id) = (Arc::clone(source), open.id);
                traces.push(Box::pin(async move {
                    let route = trace.await;
                    let report = source.report();
                    if let Some(state) =
                        report.open.iter().chain(&report.closed).find(|of| of.id == id)
                    {
                        remember(&*source, state, Some(route));
                    }
                }));
            }
        }
        traces
    }
}

fn differ(before: &Open, now: &Open) -> bool {
    let [few, many] = [before, now].map(|state| state.pairs.explained);
    few.abs_diff(many) > few.max(many) / CHANGE_SHARE
        || (&before.pairs.sources, &before.pairs.targets)
            != (&now.pairs.sources, &now.pairs.targets)
        || before.silence != now.silence
        || before.lossy_part != now.lossy_part
        // The first estimate of a loss rests on few packets.
        || before.text.parts.loss != now.text.parts.loss
        || (&before.checks, &before.check_hosts) != (&now.checks, &now.check_hosts)
        || (before.confidence, before.kind.detail(), &before.culprit)
            != (now.confidence, now.kind.detail(), &now.culprit)
}

/// Traces the route of an incident, if this bot is one of the few that record it.
fn trace(
    source: &Arc<dyn HistorySource>,
    open: &Open,
    snapshot: &Snapshot,
) -> Option<BoxFuture<'static, NodeRoute>> {
    let source = Arc::clone(source);
    let me = snapshot.me.name.clone();
    if is_of_path(open.impairment) && open.check_hosts.first() == Some(&me) {
        let check = open.checks.first()?.clone();
        return Some(Box::pin(async move { to_service(&*source, &me, &check).await }));
    }
    let before_me = snapshot.present().filter(|member| member.record.name < me).count();
    let pair = example(&Incident::of(open), snapshot);
    let [from, to] = pair.filter(|pair| pair.contains(&me) || before_me < ROUTE_COPIES)?;
    Some(Box::pin(async move { between(&*source, &from, &to).await }))
}

fn remember(source: &dyn HistorySource, state: &Open, route: Option<NodeRoute>) {
    let note = Note { state: Incident::of(state), route };
    let text = serde_json::to_string(&note).expect("a note is texts and numbers");
    source.remember(vec![StoredEvent { at: source.snapshot().now.wall, text }]);
}
