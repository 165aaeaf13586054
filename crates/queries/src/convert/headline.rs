//! Gives the JSON shape of an incident its headline, so that stored incidents get one, too.

use canary_core::NodeName;
use canary_insight::{
    Headline, Id, Impairment, IncidentState, ServiceSymptom, Severity, SummaryParts, Tense,
};

use crate::json::{Culprit, FailingService, Group, Incident, OrNewer, parse_time};
use crate::sentences;

impl Incident {
    /// The parts of its summary, also if it was stored without them.
    pub fn summary_parts(&self) -> SummaryParts {
        let Some(parts) = self.parts.clone() else {
            return sentences::summary_parts(self.known_kind(), &self.summary, &self.advice);
        };
        SummaryParts {
            loss: parts.loss,
            latency: parts.latency,
            sides: parts.sides,
            side_may_be_down: parts.side_may_be_down,
            impairment: Impairment::ALL
                .into_iter()
                .find(|one| parts.service_fault.as_deref() == Some(one.as_str())),
            service: parts.service.and_then(FailingService::parse),
            found: parts.found,
            summary_without_silence: parts.summary_without_silence,
            network: self.network.clone(),
            ..SummaryParts::default()
        }
    }

    /// Writes the headline: in the past tense if the incident is over, or if `is_past` is set. With
    /// a kind or a culprit of a newer release, it stays as it is, or is the summary.
    pub fn write_headline(&mut self, is_past: bool) {
        let tense = if is_past || self.closed_at.is_some() { Tense::Past } else { Tense::Present };
        match self.new_headline(tense) {
            Some(headline) => self.headline = headline,
            None if self.headline.is_empty() => self.headline.clone_from(&self.summary),
            None => {}
        }
    }

    /// Gives an incident the identity and the description of this one.
    pub fn describe(&self, incident: &mut IncidentState) -> Option<()> {
        let OrNewer::Known(culprit) = &self.culprit else { return None };
        incident.id = Id(u64::from_str_radix(&self.id, 16).ok()?);
        incident.culprit = culprit.parse()?;
        incident.kind = self.known_kind().unwrap_or(incident.kind);
        incident.severity = if self.is_critical() { Severity::Critical } else { Severity::Warning };
        incident.since = parse_time(&self.since)?;
        incident.pairs.sources = parse_names(&self.pairs.sources)?;
        incident.pairs.targets = parse_names(&self.pairs.targets)?;
        incident.text.summary.clone_from(&self.summary);
        incident.text.parts = self.summary_parts();
        incident.network.clone_from(&self.network);
        Some(())
    }

    fn new_headline(&self, tense: Tense) -> Option<String> {
        let OrNewer::Known(culprit) = &self.culprit else { return None };
        let headline = Headline {
            kind: self.known_kind()?,
            culprit: &culprit.parse()?,
            parts: &self.summary_parts(),
        };
        Some(headline.text(tense))
    }
}

impl Culprit {
    /// `None` if a name is invalid.
    fn parse(&self) -> Option<canary_insight::Culprit> {
        use canary_insight::Culprit as Typed;
        Some(match self {
            Self::Node { node } => Typed::Node(node.parse().ok()?),
            Self::Nodes { group } => Typed::Nodes(group.parse()?),
            Self::Path { source, target, both_ways } => Typed::Path {
                source: source.parse().ok()?,
                target: target.parse().ok()?,
                both_ways: *both_ways,
            },
            Self::Groups { from, to, both_ways } => {
                Typed::Groups { from: from.parse()?, to: to.parse()?, both_ways: *both_ways }
            }
            Self::Target { target } => Typed::Target(target.clone()),
        })
    }
}

impl FailingService {
    /// `None` if the symptom comes from a newer release.
    fn parse(self) -> Option<canary_insight::FailingService> {
        let symptom = ServiceSymptom::ALL.into_iter().find(|one| one.as_str() == self.symptom)?;
        Some(canary_insight::FailingService { name: self.name, count: self.count, symptom })
    }
}

fn parse_names(names: &[String]) -> Option<Vec<NodeName>> {
    names.iter().map(|name| name.parse().ok()).collect()
}

impl Group {
    fn parse(&self) -> Option<canary_insight::Group> {
        let nodes = parse_names(&self.nodes)?;
        Some(canary_insight::Group { label: self.label.clone(), is_rest: self.is_rest, nodes })
    }
}
