//! Lists the facts of the pulse that hold in one period.
//!
//! A fact that also held in the period before keeps its begin.

use std::collections::BTreeMap;
use std::ops::Range;

use canary_core::Wall;

use super::graph::ConnectionGraph;
use super::idle;
use crate::types::facts::pulse::{Fact, FactKind, LastingFault, Location};
use crate::wording::pulse as wording;

/// The facts of a period. `watched` are the nodes whose breaks would have been found.
pub(super) fn list(
    graph: &ConnectionGraph<'_>,
    watched: &[usize],
    faults: &[LastingFault],
    earlier: &[Fact],
    period: Range<Wall>,
) -> Vec<Fact> {
    let mut list = FactList::new(earlier, period);
    for node in watched {
        list.add(FactKind::Watched, Location::Node(graph.name(*node).clone()), String::new());
    }
    for source in graph.nodes.iter().filter(|source| source.are_counters_hidden) {
        let location = Location::Node(source.record.name.clone());
        list.add(FactKind::CountersHidden, location, String::new());
    }
    for fault in faults {
        list.add(fault.fact_kind(), fault.location.clone(), wording::lasting_fact(fault));
    }
    for timeout in idle::timeouts(graph) {
        let text = wording::idle_timeout(&timeout.routes, timeout.limit);
        let location = Location::Group(None, Vec::from_iter(timeout.nodes));
        list.add(FactKind::IdleTimeout(timeout.dropped_after), location, text);
    }
    // The rise of a counter has its own times.
    let mut facts = list.facts;
    for source in &graph.nodes {
        for dated in source.rises.values() {
            facts.push(Fact {
                kind: FactKind::Counter(dated.rise.counter),
                location: Location::Node(source.record.name.clone()),
                since: dated.since,
                until: dated.until,
                text: wording::counter_fact(&source.record.name, &dated.rise),
            });
        }
    }
    facts
}

struct FactList<'a> {
    /// When each fact of the period before began.
    earlier: BTreeMap<(FactKind, &'a Location), Wall>,
    period: Range<Wall>,
    facts: Vec<Fact>,
}

impl<'a> FactList<'a> {
    fn new(earlier: &'a [Fact], period: Range<Wall>) -> Self {
        let earlier = earlier.iter().map(|fact| ((fact.kind, &fact.location), fact.since));
        Self { earlier: earlier.collect(), period, facts: Vec::new() }
    }

    fn add(&mut self, kind: FactKind, location: Location, text: String) {
        let since = self.earlier.get(&(kind, &location)).copied().unwrap_or(self.period.start);
        self.facts.push(Fact { kind, location, since, until: self.period.end, text });
    }
}
