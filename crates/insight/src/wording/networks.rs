//! The sentences about additional networks.

use canary_core::{NodeName, Wall};

use super::headline::{Headline, Tense, on_network as on};
use super::sentence::Draft;
use crate::format::{capitalized, clock, count, inflect, list};
use crate::types::facts::networks::Extent;
use crate::types::facts::verdict::NetworkPairs;
use crate::types::incident::{IncidentState, IncidentText, Kind};

/// Names the network in an incident. The normal sentences about an outage say that a host may be
/// down, which only the main network can show.
pub(crate) fn add_to_incident(
    network: &str,
    main_works: bool,
    now: Wall,
    incident: &mut IncidentState,
) {
    let IncidentState { kind, culprit, since, text, .. } = incident;
    // It doesn't name the network, and hosts outside the network get the incident without it.
    text.parts.lead.clear();
    if !matches!(kind, Kind::NodeUnreachable | Kind::Partition) {
        text.summary = format!("On the {network} network: {}", text.summary);
        return;
    }
    if main_works && text.parts.side_may_be_down {
        text.evidence.push("the nodes on both sides respond on the main network".to_owned());
    } else if main_works {
        text.evidence.push(format!("only the {network} network is affected"));
    }
    text.parts.side_may_be_down = false;
    let headline = Headline { kind: *kind, culprit, parts: &text.parts };
    let lead = lead(&headline.text(Tense::Present), network, *since, now);
    let mut advice = Vec::from_iter(text.parts.found.clone().map(capitalized));
    if main_works {
        advice.insert(0, "The main network is fine".to_owned());
    }
    advice.push(format!("Check the links, the switch and the VLAN of the {network} network"));
    text.advice = advice.join(". ");
    text.summary = format!("{lead} {}.", text.advice);
}

/// The first sentence about an outage on an additional network.
fn lead(problem: &str, network: &str, since: Wall, now: Wall) -> String {
    format!("{problem}{} (since {}).", on(network), clock(since, now))
}

impl IncidentState {
    /// Prepares an incident of an additional network for the list of the main one. Its headline then names
    /// that network.
    pub fn set_network(&mut self, network: &str) {
        self.network = Some(network.to_owned());
        self.text.parts.network = Some(network.to_owned());
    }
}

/// The verdict of an additional network in which all pairs work.
pub(super) fn green(NetworkPairs { network, coverage }: &NetworkPairs) -> String {
    let on = on(network);
    if coverage.pairs() == 0 {
        format!("This node has no peers{on}.")
    } else if coverage.not_required > 0 {
        format!("All required paths among {} nodes work{on}.", coverage.nodes)
    } else {
        format!("All {} nodes can reach each other{on}.", coverage.nodes)
    }
}

/// The same if some pairs fail without an incident, or are not measured.
pub(super) fn unexplained(NetworkPairs { network, coverage }: &NetworkPairs) -> String {
    let on = on(network);
    let pairs = count(coverage.pairs(), "path");
    match (coverage.failed, coverage.not_measured()) {
        (0, 0) => format!("Some nodes or reachability rules haven't been measured{on} yet."),
        (0, unknown) => {
            format!("There's no data for {unknown} of {pairs}{on}.")
        }
        (failed, _) => {
            let fail = inflect(failed, "is failing", "are failing");
            format!("{failed} of {pairs} {fail}{on}, and the cause isn't known yet.")
        }
    }
}

pub(super) fn reported_by(node: &NodeName, network: &str) -> String {
    format!(
        "{node} reports an incident{} that this node can't see. Ask {node} for details.",
        on(network)
    )
}

/// The text of the outage of these hosts, which are alone.
pub(crate) fn shared_outage(
    network: &str,
    extent: &Extent,
    hosts: &[NodeName],
    [since, now]: [Wall; 2],
) -> IncidentText {
    let problem = match extent {
        Extent::All => format!("None of the {} nodes can reach each other", hosts.len()),
        Extent::Hub(hub) => format!("{hub} is unreachable"),
        Extent::Unheard => {
            format!("{} can't reach any other node", list(hosts))
        }
    };
    let advice = match extent {
        Extent::All => {
            "The main network is fine. Check the links, the switch and the VLAN between them"
        }
        Extent::Hub(_) => "The main network is fine. Check its link, the switch and the VLAN",
        Extent::Unheard => "The main network is fine. Check the links and routes from there",
    };
    let bots = count(hosts.len(), "bot");
    let report = inflect(hosts.len(), "reports", "report");
    IncidentText {
        summary: format!("{} {advice}.", lead(&problem, network, since, now)),
        advice: advice.to_owned(),
        evidence: vec![format!("{bots} {report} that no other node responds there")],
        ..IncidentText::default()
    }
}

/// Says that a host which seems to be down is not.
pub(super) fn add_host_is_up(network: &str, draft: &mut Draft) {
    draft.correct(format!("The host is up, and still responds{}", on(network)));
}
