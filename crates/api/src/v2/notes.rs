//! Records how open incidents change between their events, and the routes of their pairs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Snapshot, Time};
use canary_history::StoredEvent;
use canary_insight::{Id, Incident as Open, Pairs, Report};

use super::episodes::Note;
use super::route::between;
use crate::Source;
use crate::json::{Incident, NodeRoute};

/// The least time between two notes of an incident. It grows by a share of the incident's age, so
/// that one whose extent changes all the time has few notes.
const PAUSE_MIN: Duration = Duration::from_secs(3);
const PAUSE_SHARE: u32 = 16;
/// An answer reads a day before its period, so it finds a note of each incident that is open.
const PAUSE_MAX: Duration = Duration::from_secs(6 * 3600);
/// The extent has changed if it differs by more than this share.
const CHANGE_SHARE: usize = 16;
/// The route is recorded so long after an incident was opened. The bots have made their own traces
/// of the fault by then.
const ROUTE_AFTER: Duration = Duration::from_secs(8);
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

/// The pair that stands for all pairs of an incident. Distant names are mostly in different groups.
pub(super) fn example<'a, T: PartialEq>(sources: &'a [T], targets: &'a [T]) -> Option<[&'a T; 2]> {
    let with = |source| Some([source, targets.iter().rev().find(|target| *target != source)?]);
    sources.iter().find_map(with)
}

impl Notes {
    pub(crate) fn observe(
        &mut self,
        source: &Arc<dyn Source>,
        snapshot: &Snapshot,
        report: &Report,
    ) {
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
                && let Some([from, to]) = traced(&open.pairs, snapshot)
            {
                let (source, id) = (Arc::clone(source), open.id);
                canary_net::spawn(async move {
                    let route = between(&*source, &from, &to).await;
                    let report = source.report();
                    if let Some(state) =
                        report.open.iter().chain(&report.closed).find(|of| of.id == id)
                    {
                        remember(&*source, state, Some(route));
                    }
                });
            }
        }
    }
}

fn differ(before: &Open, now: &Open) -> bool {
    let [few, many] = [before, now].map(|state| state.pairs.explained);
    few.abs_diff(many) > few.max(many) / CHANGE_SHARE
        || (before.confidence, before.subkind, &before.culprit)
            != (now.confidence, now.subkind, &now.culprit)
}

/// The pair whose route this bot records, if it is one of the few that do.
fn traced(pairs: &Pairs, snapshot: &Snapshot) -> Option<[NodeName; 2]> {
    let (pair, me) = (example(&pairs.sources, &pairs.targets)?, &snapshot.me.name);
    let before_me = snapshot.present().filter(|member| member.record.name < *me).count();
    (pair.contains(&me) || before_me < ROUTE_COPIES).then(|| pair.map(NodeName::clone))
}

fn remember(source: &dyn Source, state: &Open, route: Option<NodeRoute>) {
    let note = Note { state: Incident::of(state), route };
    let text = serde_json::to_string(&note).expect("a note is texts and numbers");
    source.remember(vec![StoredEvent { at: source.snapshot().now.wall, text }]);
}
