//! The words for further networks.

use canary_core::NodeName;

use super::headline::{Headline, Tense, on_network as on};
use super::sentence::Draft;
use crate::format::{count, inflect, list};
use crate::types::facts::networks::Extent;
use crate::types::facts::verdict::NetworkPairs;
use crate::types::incident::{Culprit, IncidentState, IncidentText, Kind};

/// Names the network in an incident. The usual sentences about an outage say that a host may be
/// down, which only the main network can show.
pub(crate) fn add_to_incident(network: &str, main_works: bool, incident: &mut IncidentState) {
    let IncidentState { kind, subkind, culprit, text, .. } = incident;
    if !matches!(kind, Kind::NodeUnreachable | Kind::Partition) || subkind.is_some() {
        text.summary = format!("On the network {network}: {}", text.summary);
        return;
    }
    if main_works && text.parts.side_may_be_down {
        text.evidence.push("but the nodes of both sides answer on the main network".to_owned());
    } else if main_works {
        text.evidence.push(format!("all this is about the network {network} alone"));
    }
    text.parts.side_may_be_down = false;
    let headline = Headline { kind: Some(*kind), subkind: None, culprit, parts: &text.parts };
    text.summary = headline.text(Tense::Present).unwrap_or_default() + &on(network);
    text.advice.clear();
    text.parts.detail.clear();
    if main_works {
        let whose = if matches!(culprit, Culprit::Node(_)) { "its" } else { "the" };
        text.advice = format!("{whose} main network works");
    }
    if let Some(found) = &text.parts.found {
        text.advice += &format!("{}{found}", if main_works { "; " } else { "" });
    }
    if !text.advice.is_empty() {
        text.summary += &format!("; {}", text.advice);
    }
    text.summary.push('.');
}

impl IncidentState {
    /// Prepares an incident of a further network for the list of the main one. Its headline then names
    /// that network.
    pub fn set_network(&mut self, network: &str) {
        self.network = Some(network.to_owned());
        self.text.parts.network = Some(network.to_owned());
    }
}

/// The verdict of a further network in which all pairs work.
pub(super) fn green(NetworkPairs { network, coverage }: &NetworkPairs) -> String {
    let on = on(network);
    if coverage.pairs() == 0 {
        format!("This host has no peer{on}.")
    } else if coverage.not_required > 0 {
        format!("All required pairs of {} nodes work{on}.", coverage.nodes)
    } else {
        format!("All {} nodes reach each other{on}.", coverage.nodes)
    }
}

/// The same if some pairs fail without an incident, or are not measured.
pub(super) fn unexplained(NetworkPairs { network, coverage }: &NetworkPairs) -> String {
    let on = on(network);
    let pairs = count(coverage.pairs(), "pair");
    match (coverage.failed, coverage.not_measured()) {
        (0, 0) => format!("Not all nodes or rules are measured{on} yet."),
        (0, unknown) => {
            format!("{unknown} of {pairs} {} not measured{on}.", inflect(unknown, "is", "are"))
        }
        (failed, _) => {
            let fail = inflect(failed, "fails", "fail");
            format!("{failed} of {pairs} {fail}{on}; the cause is not known yet.")
        }
    }
}

pub(super) fn reported_by(node: &NodeName, network: &str) -> String {
    format!("{node} reports an incident{}. This host does not see it; ask that bot.", on(network))
}

/// The text of the outage of these hosts, which are alone.
pub(crate) fn shared_outage(network: &str, extent: &Extent, hosts: &[NodeName]) -> IncidentText {
    let problem = match extent {
        Extent::All => format!("None of {} hosts reaches another", hosts.len()),
        Extent::Hub(hub) => format!("{hub} is unreachable"),
        Extent::Unheard => {
            format!("{} {} no other node", list(hosts), inflect(hosts.len(), "reaches", "reach"))
        }
    };
    let advice = match extent {
        Extent::All => {
            "the main network works; look at the links, the switch and the VLAN between them"
        }
        Extent::Hub(_) => {
            "its main network works; look at its link, and at the switch and the VLAN"
        }
        Extent::Unheard => "the main network works; look at the links and routes from there",
    };
    let bots = count(hosts.len(), "bot");
    let report = inflect(hosts.len(), "reports", "report");
    IncidentText {
        summary: format!("{problem}{}; {advice}.", on(network)),
        advice: advice.to_owned(),
        evidence: vec![format!("{bots} {report} that no other node answers there")],
        ..IncidentText::default()
    }
}

/// Says that a host which seems to be down is not.
pub(super) fn add_host_is_up(network: &str, draft: &mut Draft) {
    draft.correct(format!("the host is up, and answers{}", on(network)));
}
