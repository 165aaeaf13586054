//! Why the confidence is not high.

use crate::format::list;
use crate::types::facts::Doubt;
use crate::types::incident::Culprit;

/// The line of evidence about a doubt.
pub(super) fn evidence(doubt: &Doubt) -> String {
    format!("{} confidence: {}", doubt.confidence_max().as_str(), reason(doubt))
}

fn reason(doubt: &Doubt) -> String {
    let reason = match doubt {
        Doubt::CloseRival(other) => {
            return format!("{} explains it almost as well", rival(other.as_ref()));
        }
        Doubt::PossibleRival(other) => {
            return format!("{} is possible, but less likely", rival(other.as_ref()));
        }
        Doubt::CloseCause => "another cause explains the failures almost as well",
        Doubt::BetterCause => "another cause now explains it better",
        Doubt::ManyResultsMissing => "results from many nodes are missing",
        Doubt::PossibleCause => "another cause is possible, but less likely",
        Doubt::FewMeasurements => "only a few measurements show it",
        Doubt::FewTurns => "these paths have only been measured a few times",
        Doubt::SomePairsWork => "some of its paths still work",
        Doubt::OwnResultsMissing => "results from these nodes are missing",
        Doubt::UnnamedNodes => "these nodes share no label, so this may be part of a wider fault",
        Doubt::UnnamedGroups => {
            "several faults can look the same, and these groups have no labels to tell them apart"
        }
        Doubt::HiddenZones => "without labels, a fault between zones looks the same at first",
        Doubt::PartOfWiderFault => "it may be part of a wider fault",
        Doubt::SilentSide => "no results arrive from one side, so its nodes may be down instead",
        Doubt::RefusedWhileRunning => {
            "its address has also refused connections while the bot was running"
        }
        Doubt::RefusedByAll => "connections are refused, so all other nodes may be down instead",
        Doubt::SimultaneousFault => {
            "another fault started at the same time, so they may share a cause"
        }
        Doubt::NetworkFaultNearby => "another fault started at about the same time",
        Doubt::HostsUnclear => "it isn't clear yet which nodes it fails from",
        Doubt::AllNodesLookAlike => "a fault on all nodes would look the same from this node",
    };
    reason.to_owned()
}

/// Another possible culprit, or chance.
pub(super) fn rival(culprit: Option<&Culprit>) -> String {
    let Some(culprit) = culprit else { return "random noise".to_owned() };
    match culprit {
        Culprit::Groups { from, .. } if culprit.is_shared() => {
            match from.label.as_deref().and_then(|label| label.strip_suffix("=*")) {
                Some("group") => "a fault between some groups of nodes".to_owned(),
                Some(key) => format!("a fault between all {key}s"),
                None => "a fault on all paths".to_owned(),
            }
        }
        // "Between a and b and the other 5 nodes" wouldn't say where one side ends.
        Culprit::Groups { from, to, both_ways: true }
            if from.label.is_none() && from.nodes.len() == 2 && to.is_rest =>
        {
            format!("a fault on the paths to and from {}", list(&from.nodes))
        }
        Culprit::Path { .. } | Culprit::Groups { .. } => {
            format!("a fault on the paths {}", super::headline::way(culprit))
        }
        _ => format!("a fault on {culprit}"),
    }
}
