//! The silences of the past.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use canary_core::{NodeName, Record, Snapshot, Wall};
use canary_history::when;
use canary_insight::silences::{LENGTH_MAX, covers_node};

use super::{past, stored_events};
use crate::state::Api;

/// The known nodes, and this bot.
pub(crate) fn nodes(snapshot: &Snapshot) -> impl Iterator<Item = &Arc<Record>> {
    snapshot.nodes().map(|member| &member.record).chain([&snapshot.me])
}

/// The recorded silences of a period, each with the nodes that it covers.
pub(super) async fn planned_of(
    api: &Api,
    period: (Wall, Wall),
) -> Vec<(Range<Wall>, BTreeSet<NodeName>)> {
    let snapshot = api.source.snapshot();
    let before = i64::try_from(LENGTH_MAX.as_secs() / 60).unwrap_or_default();
    let records = past::events_of(api, &snapshot.me.name, period, before).await;
    let mut periods: BTreeMap<String, (Range<Wall>, Vec<String>)> = BTreeMap::new();
    for silence in stored_events::events(&records).filter_map(|(_, event)| event.silence) {
        let [from, until] = [&silence.from, &silence.until].map(|at| when::parse(at, period.1));
        let (Ok(from), Ok(until)) = (from, until) else { continue };
        let (known, _) = periods.entry(silence.id).or_insert((from..until, silence.covers));
        known.end = known.end.min(until);
    }
    let with_nodes = |(range, covers): (Range<Wall>, Vec<String>)| {
        let is_covered = |node: &&Arc<Record>| covers.iter().any(|one| covers_node(one, node));
        (range, nodes(&snapshot).filter(is_covered).map(|node| node.name.clone()).collect())
    };
    periods.into_values().filter(|(range, _)| !range.is_empty()).map(with_nodes).collect()
}
