//! The silences of the past.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use canary_core::{NodeName, Record, Snapshot, Wall};
use canary_history::{Times, when};
use canary_insight::silences::covers_node;

use super::layout::Layout;
use super::stored_events;

/// The known nodes, and this bot.
pub(crate) fn nodes(snapshot: &Snapshot) -> impl Iterator<Item = &Arc<Record>> {
    snapshot.nodes().map(|member| &member.record).chain([&snapshot.me])
}

/// For each recorded silence, the nodes that it covered in the period of the layout.
pub(super) fn planned(
    records: &[canary_history::Record],
    nodes: &BTreeSet<NodeName>,
    layout: &Layout,
) -> Vec<Times> {
    let period = &layout.period;
    let mut periods: BTreeMap<String, (Range<Wall>, Vec<String>)> = BTreeMap::new();
    for silence in stored_events::events(records).filter_map(|(_, event)| event.silence) {
        let [from, until] = [&silence.from, &silence.until].map(|at| when::parse(at, period.end));
        let (Ok(from), Ok(until)) = (from, until) else { continue };
        let (from, until) = (from.max(period.start), until.min(period.end));
        let (known, _) = periods.entry(silence.id).or_insert((from..until, silence.covers));
        known.end = known.end.min(until);
    }
    let with_nodes = |(range, covers): (Range<Wall>, Vec<String>)| {
        layout.times(nodes, &range, |node| covers.iter().any(|entry| covers_node(entry, node)))
    };
    periods.into_values().filter(|(range, _)| !range.is_empty()).map(with_nodes).collect()
}
