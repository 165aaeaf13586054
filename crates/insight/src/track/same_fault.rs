//! Decides whether two incidents or findings are the same fault.
//!
//! Findings with the same key always are. But the key names the culprit and the layer, and both may
//! change during one fault. [`Link`] lists the ways in which they do.

use canary_core::{ServiceCheck, Wall};

use crate::model::Layer;
use crate::model::limits::REPLACED_WITHIN;
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Id, IncidentState, Pairs, Severity};

/// The opening of a finding that is no incident yet: later than all others.
const NOT_OPENED: Wall = Wall::from_unix_millis(u64::MAX);

/// A way in which a later incident can be the same fault as an earlier one.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Link {
    /// The later one names a better culprit. The earlier one is closed as replaced.
    BetterCulprit,
    /// The later one is the part of an outage that a partial repair has left.
    Remainder,
    /// The later one is a part of a loss of large packets that is being repaired. It does not open.
    Fading,
    /// An outage and a loss of the same culprit are one link that goes up and down. They share one
    /// incident. The caller passes the loss as the later one.
    Flapping,
    /// The probes have found the fault that the pulse found earlier.
    SeenByProbes,
}

/// The facts of an incident or a finding that the decision needs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FaultFacts<'a> {
    pub(crate) id: Id,
    /// `None` for the main network.
    pub(crate) network: Option<&'a str>,
    /// The layer of the matrix that shows it now. Only findings have one.
    pub(crate) layer: Option<Layer>,
    pub(crate) severity: Severity,
    pub(crate) culprit: &'a Culprit,
    pub(crate) pairs: &'a Pairs,
    /// The number of bad pairs at its worst.
    pub(crate) explained_max: usize,
    pub(crate) checks: &'a [ServiceCheck],
    pub(crate) since: Wall,
    pub(crate) opened: Wall,
}

impl<'a> From<&'a IncidentState> for FaultFacts<'a> {
    fn from(incident: &'a IncidentState) -> Self {
        Self {
            id: incident.id,
            network: incident.network.as_deref(),
            layer: None,
            severity: incident.severity,
            culprit: &incident.culprit,
            pairs: &incident.pairs,
            explained_max: incident.pairs.explained,
            checks: &incident.checks,
            since: incident.since,
            opened: incident.opened,
        }
    }
}

impl<'a> From<&'a Finding> for FaultFacts<'a> {
    fn from(finding: &'a Finding) -> Self {
        Self {
            id: finding.key.id(),
            network: finding.network(),
            layer: finding.layer(),
            severity: finding.severity,
            culprit: &finding.culprit,
            pairs: &finding.pairs,
            explained_max: finding.pairs.explained,
            checks: &[],
            since: finding.since.unwrap_or(NOT_OPENED),
            opened: NOT_OPENED,
        }
    }
}

/// Whether `later` is the same fault as `earlier`, in this way.
pub(crate) fn is_same_fault(link: Link, earlier: FaultFacts<'_>, later: FaultFacts<'_>) -> bool {
    if earlier.network != later.network {
        return false;
    }
    match link {
        Link::BetterCulprit => is_better_culprit(earlier, later),
        Link::Remainder => is_remainder(earlier, later),
        Link::Fading => is_fading(earlier, later),
        Link::Flapping => earlier.id == Key::pairs(Layer::Failing, later.culprit).id(),
        // A held connection has no direction.
        Link::SeenByProbes => Pairs { both_ways: true, ..later.pairs.clone() }.cover(earlier.pairs),
    }
}

/// Layers are sorted by how bad they are. A milder fault does not replace a worse one.
fn is_better_culprit(earlier: FaultFacts<'_>, later: FaultFacts<'_>) -> bool {
    let is_as_bad = earlier.layer.is_none() || later.layer <= earlier.layer;
    is_as_bad && overlap(later, earlier)
}

/// A less severe part is another fault. The alert would stay open for it, and hide the next outage.
fn is_remainder(whole: FaultFacts<'_>, part: FaultFacts<'_>) -> bool {
    let beginning = whole.since.back(REPLACED_WITHIN)..=whole.opened;
    whole.layer == Some(Layer::Failing)
        && part.layer == Some(Layer::Failing)
        && part.opened > whole.opened
        && beginning.contains(&part.since)
        && part.severity == whole.severity
        && whole.pairs.cover(part.pairs)
}

/// Rows report one after the other that large packets arrive again. A cause of as many failing
/// pairs is a better culprit instead.
fn is_fading(whole: FaultFacts<'_>, part: FaultFacts<'_>) -> bool {
    whole.layer == Some(Layer::Large)
        && part.layer == Some(Layer::Large)
        && whole.explained_max > part.pairs.explained
        && whole.pairs.cover(part.pairs)
}

/// Whether both have a pair or a check in common.
fn overlap(one: FaultFacts<'_>, other: FaultFacts<'_>) -> bool {
    one.pairs.overlap(other.pairs) || one.checks.iter().any(|check| other.checks.contains(check))
}
