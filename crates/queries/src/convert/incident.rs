//! Converts incidents to their JSON shapes.

use canary_core::{NodeName, Wall};
use canary_insight::{Culprit as Blamed, Group as Nodes, Kind, Severity, SummaryParts};

use crate::json::{
    AffectedServices, Culprit, ExplainedPairs, FailingService, Gap, Group, Incident, IncidentParts,
    LossyPart, OrNewer, RouteLoss, WaitingFinding, time,
};

fn has(sorted: &[String], name: &str) -> bool {
    sorted.binary_search_by(|of| of.as_str().cmp(name)).is_ok()
}

impl Incident {
    /// Whether it says that this path is lossy or slow.
    pub fn degrades(&self, source: &str, target: &str) -> bool {
        let ExplainedPairs { sources, targets, both_ways, .. } = &self.pairs;
        let leads = |from, to| has(sources, from) && has(targets, to);
        self.known_kind().is_some_and(Kind::degrades_paths)
            && (leads(source, target) || *both_ways && leads(target, source))
    }

    /// The shape of a current incident.
    pub fn of(incident: &canary_insight::IncidentState) -> Self {
        let network = incident.network.clone();
        // Clients would take them for pairs of the main network.
        let none = canary_insight::Pairs::default();
        let pairs = if network.is_some() { &none } else { &incident.pairs };
        let mut shape = Self {
            id: incident.id.to_string(),
            kind: incident.kind_name().to_owned(),
            subkind: incident.kind.listed_subkind().map(str::to_owned),
            severity: incident.severity.as_str().to_owned(),
            confidence: incident.confidence.as_str().to_owned(),
            state: state(incident.closed),
            since: time(incident.since),
            opened_at: time(incident.opened),
            closed_at: incident.closed.map(time),
            culprit: OrNewer::Known(Culprit::of(&incident.culprit)),
            pairs: ExplainedPairs {
                sources: names(&pairs.sources),
                targets: names(&pairs.targets),
                both_ways: pairs.both_ways,
                explained: pairs.explained,
                contradicting: pairs.contradicting,
            },
            evidence: incident.text.evidence.clone(),
            headline: String::new(),
            summary: incident.text.summary.clone(),
            advice: incident.text.advice.clone(),
            reopened: incident.reopened,
            planned: incident.silence.clone(),
            network,
            parts: Some(IncidentParts::new(&incident.text.parts)),
            services: (!incident.checks.is_empty()).then(|| AffectedServices {
                checks: incident.checks.iter().map(ToString::to_string).collect(),
                nodes: names(&incident.check_hosts),
            }),
            lossy_part: incident.lossy_part.as_ref().map(|part| LossyPart {
                kind: part.kind().to_owned(),
                addresses: part.addresses().iter().map(ToString::to_string).collect(),
                routes: incident.routes.iter().map(RouteLoss::of).collect(),
            }),
        };
        shape.write_headline(false);
        shape
    }

    /// `None` if a newer release has added its kind.
    pub fn known_kind(&self) -> Option<Kind> {
        Kind::from_names(&self.kind, self.subkind.as_deref().unwrap_or_default())
    }

    pub(crate) fn set_times(&mut self, since: Wall, until: Option<Wall>) {
        self.since = time(since);
        self.closed_at = until.map(time);
        self.state = state(until);
    }

    /// Whether its severity is critical.
    pub fn is_critical(&self) -> bool {
        self.severity == Severity::Critical.as_str()
    }
}

fn state(closed_at: Option<Wall>) -> String {
    if closed_at.is_some() { "closed" } else { "open" }.to_owned()
}

impl RouteLoss {
    fn of(route: &canary_insight::links::RouteLoss) -> Self {
        Self {
            source: route.ends[0].to_string(),
            target: route.ends[1].to_string(),
            hops: route.hops.iter().map(|hop| hop.map(|address| address.to_string())).collect(),
            passes: route.passes,
            sent: route.sent,
            lost: route.lost,
        }
    }
}

impl IncidentParts {
    fn new(parts: &SummaryParts) -> Self {
        Self {
            loss: parts.loss.clone(),
            latency: parts.latency.clone(),
            sides: parts.sides.clone(),
            side_may_be_down: parts.side_may_be_down,
            service_fault: parts.impairment.map(|impairment| impairment.as_str().to_owned()),
            service: parts.service.as_ref().map(|service| FailingService {
                name: service.name.clone(),
                count: service.count,
                symptom: service.symptom.as_str().to_owned(),
            }),
            found: parts.found.clone(),
            summary_without_silence: parts.summary_without_silence.clone(),
            breaks: parts.breaks.iter().copied().map(time).collect(),
        }
    }
}

impl WaitingFinding {
    /// The shape of a finding.
    pub fn new(finding: &canary_insight::WaitingFinding) -> Self {
        Self {
            id: finding.id.to_string(),
            kind: finding.kind_name().to_owned(),
            culprit: OrNewer::Known(Culprit::of(&finding.culprit)),
            found_at: time(finding.found_at),
            reasons: finding.holds.iter().map(|hold| hold.as_str().to_owned()).collect(),
            summary: finding.summary(),
        }
    }
}

impl Culprit {
    fn of(culprit: &Blamed) -> Self {
        match culprit {
            Blamed::Node(node) => Self::Node { node: node.as_str().to_owned() },
            Blamed::Nodes(nodes) => Self::Nodes { group: Group::of(nodes) },
            Blamed::Path { source, target, both_ways } => Self::Path {
                source: source.as_str().to_owned(),
                target: target.as_str().to_owned(),
                both_ways: *both_ways,
            },
            Blamed::Groups { from, to, both_ways } => {
                Self::Groups { from: Group::of(from), to: Group::of(to), both_ways: *both_ways }
            }
            Blamed::Target(target) => Self::Target { target: target.clone() },
        }
    }
}

impl Group {
    fn of(group: &Nodes) -> Self {
        Self { label: group.label.clone(), is_rest: group.is_rest, nodes: names(&group.nodes) }
    }
}

impl Gap {
    pub(crate) fn of(period: &std::ops::Range<Wall>) -> Self {
        Self { from: time(period.start), to: time(period.end) }
    }
}

/// The shape of a list of nodes.
pub fn names(names: &[NodeName]) -> Vec<String> {
    names.iter().map(|name| name.as_str().to_owned()).collect()
}

impl Incident {
    /// Empty unless its culprit is one node or several.
    pub(crate) fn blamed_nodes(&self) -> &[String] {
        match &self.culprit {
            OrNewer::Known(Culprit::Node { node }) => std::slice::from_ref(node),
            OrNewer::Known(Culprit::Nodes { group }) => &group.nodes,
            _ => &[],
        }
    }

    /// Whether the culprit is this node, a group with it, or a path that starts or ends there.
    pub fn culprit_includes(&self, name: &str) -> bool {
        match &self.culprit {
            OrNewer::Known(Culprit::Path { source, target, .. }) => {
                source == name || target == name
            }
            OrNewer::Known(Culprit::Groups { from, to, .. }) => {
                from.nodes.iter().chain(&to.nodes).any(|node| node == name)
            }
            _ => self.blamed_nodes().iter().any(|node| node == name),
        }
    }
}
