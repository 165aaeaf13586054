//! The words for further networks.

use std::sync::Arc;

use canary_core::NodeName;

use super::headline::{Headline, Tense, on_network as on};
use super::phrase::{count, inflect, list};
use super::verdict::worst_of;
use crate::types::facts::coverage::Coverage;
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

/// Lets the headline of an incident name its network.
pub(crate) fn add_to_headline(network: &str, incident: &mut IncidentState) {
    incident.text.parts.network = Some(network.to_owned());
}

/// The state of one further network.
pub(crate) fn verdict(
    network: &str,
    open: &[Arc<IncidentState>],
    is_green: bool,
    coverage: &Coverage,
) -> String {
    let (nodes, on) = (coverage.nodes, on(network));
    match open {
        [first, more @ ..] => worst_of(first, more.len()),
        [] if !is_green => unexplained(network, coverage),
        [] if coverage.pairs() == 0 => format!("This host has no peer{on}."),
        [] if coverage.not_required > 0 => format!("All required pairs of {nodes} nodes work{on}."),
        [] => format!("All {nodes} nodes reach each other{on}."),
    }
}

/// The verdict if only a further network has a problem, and none of its `open` incidents is shown.
pub(crate) fn without_incident(
    network: &str,
    open: &[Arc<IncidentState>],
    coverage: &Coverage,
) -> String {
    match open.first() {
        Some(first) if coverage.failed == 0 => first.text.summary.clone(),
        _ => format!("The main network works. {}", unexplained(network, coverage)),
    }
}

fn unexplained(network: &str, coverage: &Coverage) -> String {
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

/// Why this bot does not list an incident of a network.
#[derive(Clone, Copy)]
pub(crate) enum Sight {
    NoAddress,
    OtherPairs,
    Alone,
}

pub(crate) fn reported_by(node: &NodeName, network: &str, sight: Sight) -> String {
    let why = match sight {
        Sight::NoAddress => "has no address",
        Sight::OtherPairs => "measures other pairs",
        Sight::Alone => "reaches no node",
    };
    format!("{node} reports an incident{}. This host {why} there; ask that bot.", on(network))
}

/// The text of an outage in which each host is alone.
pub(crate) fn all_alone(network: &str, hosts: usize) -> IncidentText {
    let advice = "the main network works; look at the links, the switch and the VLAN between them";
    alone(&format!("None of {hosts} hosts reaches another{}", on(network)), advice, hosts)
}

/// The same if all pairs include one host.
pub(crate) fn hub_alone(network: &str, hub: &NodeName, hosts: usize) -> IncidentText {
    let advice = "its main network works; look at its link, and at the switch and the VLAN";
    alone(&format!("{hub} is unreachable{}", on(network)), advice, hosts)
}

/// The text about hosts that are alone while the others miss none.
pub(crate) fn unheard(network: &str, hosts: &[NodeName]) -> IncidentText {
    let (names, reach) = (list(hosts), inflect(hosts.len(), "reaches", "reach"));
    let advice = "the main network works; look at the links and routes from there";
    alone(&format!("{names} {reach} no other node{}", on(network)), advice, hosts.len())
}

fn alone(problem: &str, advice: &str, hosts: usize) -> IncidentText {
    let (bots, report) = (count(hosts, "bot"), inflect(hosts, "reports", "report"));
    IncidentText {
        summary: format!("{problem}; {advice}."),
        advice: advice.to_owned(),
        evidence: vec![format!("{bots} {report} that no other node answers there")],
        ..IncidentText::default()
    }
}

/// Corrects the text about a host that seems to be down, and the verdict that quotes it.
pub(crate) fn add_host_is_up(network: &str, text: &mut IncidentText, verdict: &mut String) {
    let advice = format!("the host is up, and answers{}", on(network));
    if !text.advice.is_empty() {
        let summary = text.summary.replace(&text.advice, &advice);
        *verdict = verdict.replace(&text.summary, &summary);
        (text.summary, text.advice) = (summary, advice);
    }
}
