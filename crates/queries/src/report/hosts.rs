//! The outages of single hosts. They say nothing about the paths between the others.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use canary_core::{NodeName, Wall};
use canary_history::{Figures, Spans, Times};
use canary_insight::Kind;

use crate::json::ReportHost;
use crate::stored::episodes::{Episode, parse_all};
use crate::stored::layout::Layout;
use crate::stored::silences::PastSilence;

/// The pairs of a host fail for up to so much longer than its incident lasts, at both ends.
const MARGIN: Duration = Duration::from_secs(10);

/// The hosts that incidents call down or cut off.
pub(crate) struct Lost(BTreeMap<NodeName, Outages>);

#[derive(Default)]
struct Outages {
    all: Vec<Range<Wall>>,
    planned: Vec<Range<Wall>>,
}

impl Lost {
    pub(crate) fn new(
        episodes: &[&Episode],
        nodes: &BTreeSet<NodeName>,
        silences: &[PastSilence],
        layout: &Layout,
    ) -> Self {
        let mut hosts: BTreeMap<NodeName, Outages> = BTreeMap::new();
        for episode @ Episode { incident, .. } in episodes.iter().copied() {
            // A host whose bot refuses connections is up.
            if !matches!(incident.known_kind(), Some(Kind::NodeUnreachable | Kind::HostCutOff)) {
                continue;
            }
            let time = Spans::from_iter([layout.period.clone()]).within(&episode.span()).collect();
            for name in parse_all(incident.blamed_nodes()).intersection(nodes) {
                let outages = hosts.entry(name.clone()).or_default();
                outages.all.extend(Spans::periods(&time));
                let Some(node) = layout.node(name, episode.since) else { continue };
                for silence in
                    silences.iter().filter(|of| of.precedes(episode) && of.plans_downtime_of(node))
                {
                    outages.planned.extend(silence.whole.time.and(&time).periods());
                }
            }
        }
        Self(hosts)
    }

    /// When the pairs of each may have failed because of it.
    pub(crate) fn times(&self) -> Times {
        self.0
            .iter()
            .map(|(name, of)| (name.clone(), Spans::new(of.all.iter().cloned(), MARGIN)))
            .collect()
    }

    /// `None` if no host was lost, or nothing else was measured.
    pub(crate) fn path_availability(&self, figures: &Figures) -> Option<f64> {
        let measured = figures.up + figures.down - figures.host_down;
        let available = figures.up as f64 - figures.broken.as_secs_f64();
        (!self.0.is_empty() && measured > 0).then(|| available / measured as f64)
    }

    /// The longest downtime comes first.
    pub(crate) fn rows(self) -> Vec<ReportHost> {
        let mut rows = Vec::new();
        for (name, Outages { all, planned }) in self.0 {
            let [all, planned] = [all, planned].map(seconds);
            rows.push(ReportHost {
                node: name.to_string(),
                down_seconds: all - planned,
                planned_down_seconds: planned,
            });
        }
        rows.sort_by(|one, other| other.down_seconds.total_cmp(&one.down_seconds));
        rows
    }
}

/// The length of some times by their whole seconds, as that of an incident.
fn seconds(times: Vec<Range<Wall>>) -> f64 {
    let times = Spans::from_iter(times);
    times
        .periods()
        .map(|of| of.end.unix_millis() / 1000 - of.start.unix_millis() / 1000)
        .sum::<u64>() as f64
}
