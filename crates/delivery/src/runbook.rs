//! The section of the runbooks for each kind of incident.

use canary_insight::{Cut, Kind, PathSymptom};
use canary_queries::json::{Culprit, Incident, OrNewer};

const TEXT: &str = include_str!("../../../docs/runbooks.md");
/// Where a bot serves the runbooks, on its API port.
pub const PATH: &str = "/runbooks";
/// The section about the kinds without one of their own.
const OTHERS: &str = "Other warnings";

/// One section, by its heading.
#[derive(Clone, Copy, Debug)]
pub struct Runbook(&'static str);

impl Runbook {
    /// The section for an incident.
    pub fn of(incident: &Incident) -> Self {
        let is_of_groups = matches!(incident.culprit, OrNewer::Known(Culprit::Groups { .. }));
        let Some(kind) = incident.known_kind() else { return Self(OTHERS) };
        Self(match kind {
            Kind::NodeRefused => "CanaryNodeRefused",
            Kind::NodeNotBack => "CanaryNodeNotBack",
            Kind::LargePacketsLost(_) => "CanaryLargePacketsLost",
            Kind::CheckFailed => "CanaryCheckFailed",
            Kind::ForbiddenConnection => "CanaryForbiddenConnection",
            Kind::SomeConnectionsFail(_) | Kind::AddressConflict => "CanaryConnectionsFailing",
            Kind::NamesNotResolved if is_of_groups => "CanaryMeshPartitioned",
            Kind::ObserverUnreliable => "CanaryProberOverloaded",
            Kind::CertificateExpiring => "CanaryCertificateExpiring",
            _ => heading(kind.symptom()),
        })
    }

    /// Where a bot serves it.
    pub fn path(self) -> String {
        format!("{PATH}#{}", anchor(self.0))
    }

    /// Its Markdown, without the heading.
    pub fn text(self) -> String {
        let sections = TEXT.split("\n## ").filter_map(|section| section.split_once('\n'));
        let mut own = sections.filter(|(heading, _)| heading.trim() == self.0);
        without_manual_links(own.next().unwrap_or_default().1.trim())
    }
}

/// The Markdown of all sections.
pub fn all() -> String {
    without_manual_links(TEXT)
}

/// The fragment that leads to a heading.
pub fn anchor(heading: &str) -> String {
    heading.to_ascii_lowercase().replace(' ', "-")
}

/// A bot doesn't serve the rest of the manual, so a link to another page becomes that page's name.
fn without_manual_links(markdown: &str) -> String {
    let mut text = String::new();
    let mut rest = markdown;
    while let Some((before, after)) = rest.split_once("](")
        && let Some((prose, label)) = before.rsplit_once('[')
        && let Some((target, after)) = after.split_once(')')
    {
        text += &match target.split('#').next().unwrap_or_default() {
            "" => format!("{prose}[{label}]({target})"),
            page => format!("{prose}{label} (`docs/{page}`)"),
        };
        rest = after;
    }
    text + rest
}

fn heading(symptom: PathSymptom) -> &'static str {
    match symptom {
        PathSymptom::Failing(Cut::Bot | Cut::Node | Cut::Inbound) => "CanaryNodeUnreachable",
        PathSymptom::Failing(Cut::Outbound | Cut::ThisHost) => "CanaryNodeCannotReachOthers",
        PathSymptom::Failing(Cut::Partition | Cut::OneWay) => "CanaryMeshPartitioned",
        PathSymptom::Failing(Cut::Path) => "CanaryPathFailing",
        PathSymptom::Lossy(_) | PathSymptom::Slow(_) => "CanaryPathSlow",
        PathSymptom::Unreliable | PathSymptom::None => OTHERS,
    }
}

#[cfg(test)]
mod tests {
    use canary_core::Wall;
    use canary_insight::{Id, IncidentState};

    use super::*;

    #[test]
    fn each_kind_has_a_section() {
        for kind in Kind::all() {
            let state = IncidentState { kind, ..IncidentState::unknown(Id(1), Wall::default()) };
            let text = Runbook::of(&Incident::of(&state)).text();
            assert!(text.len() > 100 && !text.contains("## "), "{kind:?}: {text}");
        }
    }
}
