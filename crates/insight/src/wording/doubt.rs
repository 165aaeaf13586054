//! Why the confidence is not high.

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
        Doubt::BetterCause => "another cause explains it better now",
        Doubt::ManyResultsMissing => "the results of many nodes are missing",
        Doubt::PossibleCause => "another cause is possible, but less likely",
        Doubt::FewMeasurements => "only few measurements show it",
        Doubt::FewTurns => "these pairs have been measured only a few times",
        Doubt::SomePairsWork => "some of its pairs work",
        Doubt::OwnResultsMissing => "the results of these nodes are missing",
        Doubt::UnnamedNodes => "no label names these nodes, so it may be a part of a wider fault",
        Doubt::UnnamedGroups => "several faults can look the same, and no label names these groups",
        Doubt::HiddenZones => "without labels, a fault between zones looks the same at first",
        Doubt::PartOfWiderFault => "it may be a part of a wider fault",
        Doubt::SilentSide => "no results arrive from one side, so its nodes may be down instead",
        Doubt::RefusedWhileRunning => {
            "its address has also refused connections while the bot was running"
        }
        Doubt::RefusedByAll => "connections are refused, so all other nodes may be down instead",
        Doubt::SimultaneousFault => {
            "another fault began at the same time, so both may have one cause"
        }
        Doubt::NetworkFaultNearby => "another fault began at about that time",
        Doubt::HostsUnclear => "it is not clear yet for which hosts it fails",
        Doubt::AllNodesLookAlike => "a fault on all nodes looks the same from here",
    };
    reason.to_owned()
}

/// Another possible culprit, or chance.
pub(super) fn rival(culprit: Option<&Culprit>) -> String {
    let Some(culprit) = culprit else { return "chance".to_owned() };
    match culprit {
        Culprit::Groups { from, .. } if culprit.is_shared() => {
            match from.label.as_deref().and_then(|label| label.strip_suffix("=*")) {
                Some("group") => "a fault between some groups of nodes".to_owned(),
                Some(key) => format!("a fault between all {key}s"),
                None => "a fault of all paths".to_owned(),
            }
        }
        _ => format!("a fault of {culprit}"),
    }
}
