//! Adds the counters of the blamed hosts to a finding. They say why a host drops packets. They are
//! only evidence, and never open an incident.

use canary_core::Now;
use canary_core::pulse::Counter;

use super::explanations::UNNOTICED;
use super::sources::PulseSources;
use crate::model::limits::NAMES_LISTED;
use crate::types::facts::Remark;
use crate::types::facts::pulse::PulseRemark;
use crate::types::finding::Finding;
use crate::types::incident::Culprit;

/// The counters that rose on the blamed hosts since the fault began.
pub(super) fn remarks(finding: &Finding, sources: &PulseSources, now: Now) -> Vec<Remark> {
    let nodes: Vec<_> = match &finding.culprit {
        _ if finding.pairs.explained == 0 => Vec::new(),
        Culprit::Node(name) => vec![name],
        Culprit::Path { source, target, .. } => vec![source, target],
        Culprit::Groups { from, to, .. } if from.is_rest => to.nodes.iter().collect(),
        Culprit::Groups { from, .. } => from.nodes.iter().collect(),
        Culprit::Nodes(_) | Culprit::Target(_) => Vec::new(),
    };
    let since = finding.since.unwrap_or(now.wall).back(UNNOTICED);
    let mut remarks = Vec::new();
    for source in nodes.iter().filter_map(|name| sources.get(name)) {
        for dated in source.rises.values().filter(|dated| dated.until >= since) {
            // A counter hardly explains the fault if it rose long before.
            let explains =
                nodes.len() == 1 && dated.since >= since && !is_common(dated.rise.counter);
            let node = source.record.name.clone();
            remarks.push(PulseRemark::Counter { node, rise: dated.rise, explains });
        }
    }
    remarks.truncate(NAMES_LISTED);
    if let [name] = nodes[..]
        && sources.get(name).is_some_and(|source| source.are_counters_hidden)
    {
        remarks.push(PulseRemark::CountersHidden(name.clone()));
    }
    remarks.into_iter().map(Remark::Pulse).collect()
}

/// Whether any program on the host can make a counter rise.
fn is_common(counter: Counter) -> bool {
    matches!(counter, Counter::ListenQueue | Counter::ReversePath | Counter::ConntrackRace)
}
