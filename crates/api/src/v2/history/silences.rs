//! The silences of the past.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use canary_core::{NodeName, Record, Snapshot, Wall};
use canary_history::{Spans, Times, when};
use canary_insight::silences::covers_node;

use super::layout::Layout;
use super::stored_events;

/// The known nodes, and this bot.
pub(crate) fn nodes(snapshot: &Snapshot) -> impl Iterator<Item = &Arc<Record>> {
    snapshot.nodes().map(|member| &member.record).chain([&snapshot.me])
}

/// The times in which a recorded silence covered each of these nodes, in the period of the layout.
pub(super) fn planned(
    records: &[canary_history::Record],
    nodes: &BTreeSet<NodeName>,
    layout: &Layout,
) -> Times {
    let period = &layout.period;
    let mut periods: BTreeMap<String, (Range<Wall>, Vec<String>)> = BTreeMap::new();
    for silence in stored_events::events(records).filter_map(|(_, event)| event.silence) {
        let [from, until] = [&silence.from, &silence.until].map(|at| when::parse(at, period.end));
        let (Ok(from), Ok(until)) = (from, until) else { continue };
        let (from, until) = (from.max(period.start), until.min(period.end));
        let (known, _) = periods.entry(silence.id).or_insert((from..until, silence.covers));
        known.end = known.end.min(until);
    }
    let mut planned = Times::new();
    for (range, covers) in periods.into_values() {
        let time = Spans::from_iter([range]);
        let all = nodes.iter().map(|node| (node.clone(), time.clone())).collect();
        let covered =
            layout.passing(&all, |node| covers.iter().any(|entry| covers_node(entry, node)));
        for (node, time) in covered {
            let known = planned.entry(node).or_default();
            *known = known.periods().chain(time.periods()).collect();
        }
    }
    planned
}
